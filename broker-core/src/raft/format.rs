//! Formatting of a node's log directories before its first start (`kafka-storage format`, `Formatter`).
//!
//! Each log directory gets `meta.properties` and `bootstrap.checkpoint`, which holds the feature levels that
//! the first active controller writes to the metadata log. A dynamic quorum (KIP-853) also gets a metadata
//! snapshot at offset 0 and epoch 0 with the initial voters.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;
use bytes::Bytes;
use wire::calendar::DateTime;
use wire::records::{
    BeginTransactionRecord, ConfigRecord, EndTransactionRecord, FeatureLevelRecord, MetadataRecord,
};
use wire::{Codecs, Uuid};

use super::log::PARTITION_DIR;
use super::snapshot::{SnapshotName, build, load};
use super::state::OffsetAndEpoch;
use super::voters::VoterSet;
use crate::config::Release;
use crate::disk::{Disk, DiskError, Ticket};

/// The name of the file with the bootstrap records.
pub const BOOTSTRAP_FILE: &str = "bootstrap.checkpoint";

/// Resource type of a broker in a ConfigRecord. An empty name means the cluster-wide default.
const BROKER_RESOURCE: i8 = 4;

/// Identity and directories of the node to format.
#[derive(Clone, Debug)]
pub struct FormatOptions {
    pub cluster_id: String,
    /// `node.id`.
    pub node_id: i32,
    /// The log directories, each with its id.
    pub log_dirs: Vec<(String, Uuid)>,
    /// The directory that holds the metadata log.
    pub metadata_dir: String,
    /// Initial voters of a dynamic quorum (kraft.version 1); `None` with `controller.quorum.voters`.
    pub voters: Option<VoterSet>,
    /// The bootstrap records: [`bootstrap_records`], unless features are set otherwise.
    pub records: Vec<MetadataRecord>,
    /// Wall-clock time in milliseconds.
    pub now_ms: i64,
}

/// The bootstrap records of a new cluster: its feature levels.
pub fn bootstrap_records(release: &Release) -> Vec<MetadataRecord> {
    let record = |(name, feature_level): (&str, i16)| {
        MetadataRecord::FeatureLevel(FeatureLevelRecord { name: name.to_string(), feature_level })
    };
    release.feature_levels().map(record).collect()
}

/// Returns the first append of a cluster's first active controller: the bootstrap records in a metadata
/// transaction. With eligible leader replicas, it also sets `min.insync.replicas` as a cluster-wide dynamic
/// default.
pub fn activation_records(bootstrap: &[MetadataRecord], min_insync_replicas: &str) -> Vec<MetadataRecord> {
    let elr = bootstrap.iter().any(|record| {
        matches!(record, MetadataRecord::FeatureLevel(it)
            if it.name == "eligible.leader.replicas.version" && it.feature_level > 0)
    });
    let begin = BeginTransactionRecord { name: Some("Bootstrap records".to_string()) };
    let mut records = vec![MetadataRecord::BeginTransaction(begin)];
    records.extend_from_slice(bootstrap);
    if elr {
        records.push(MetadataRecord::Config(ConfigRecord {
            resource_type: BROKER_RESOURCE,
            resource_name: String::new(),
            name: "min.insync.replicas".to_string(),
            value: Some(min_insync_replicas.to_string()),
        }));
    }
    records.push(MetadataRecord::EndTransaction(EndTransactionRecord::default()));
    records
}

/// Formats a new node's directories. The files are durable once all returned tickets have completed.
pub fn format(
    disk: &mut dyn Disk,
    codecs: &dyn Codecs,
    options: &FormatOptions,
) -> Result<Vec<Ticket>, DiskError> {
    let mut tickets = Vec::new();
    for (dir, directory_id) in &options.log_dirs {
        disk.mkdir(dir)?;
        let meta = format!(
            "#\n#{}\nnode.id={}\ndirectory.id={directory_id}\nversion=1\ncluster.id={}\n",
            java_date(options.now_ms),
            options.node_id,
            options.cluster_id
        );
        tickets.push(disk.replace(&format!("{dir}/meta.properties"), meta.into_bytes().into()));
        let bootstrap = concat(build(codecs, 0, options.now_ms, 0, None, &options.records));
        tickets.push(disk.replace(&format!("{dir}/{BOOTSTRAP_FILE}"), bootstrap));
    }
    if let Some(voters) = &options.voters {
        let dir = format!("{}/{PARTITION_DIR}", options.metadata_dir);
        disk.mkdir(&dir)?;
        let (path, snapshot) = initial_snapshot(codecs, &options.metadata_dir, voters, options.now_ms);
        tickets.push(disk.replace(&path, snapshot));
        tickets.push(disk.sync_dir(&options.metadata_dir));
    }
    Ok(tickets)
}

/// Returns the path and the content of the snapshot that holds the initial voters of a dynamic quorum.
pub fn initial_snapshot(
    codecs: &dyn Codecs,
    metadata_dir: &str,
    voters: &VoterSet,
    now_ms: i64,
) -> (String, Bytes) {
    let name = SnapshotName::complete(OffsetAndEpoch::new(0, 0));
    let content = concat(build(codecs, 0, now_ms, 0, Some((1, voters)), &[]));
    (name.path(&format!("{metadata_dir}/{PARTITION_DIR}")), content)
}

/// Reads the bootstrap records of a formatted directory. Returns none if the file is missing.
pub fn read_bootstrap(
    disk: &mut dyn Disk,
    codecs: &dyn Codecs,
    metadata_dir: &str,
) -> Result<Vec<MetadataRecord>, String> {
    let path = format!("{metadata_dir}/{BOOTSTRAP_FILE}");
    if !disk.exists(&path) {
        return Ok(Vec::new());
    }
    load(disk, codecs, &path).map(|loaded| loaded.records).map_err(|reason| format!("{path}: {reason}"))
}

fn concat(batches: Vec<Bytes>) -> Bytes {
    batches.concat().into()
}

/// Formats a time as in the header comment of a Java properties file: `Fri Nov 20 21:24:05 UTC 2026`.
fn java_date(ms: i64) -> String {
    let DateTime { year, month_name, day, weekday, hour, minute, second, .. } = DateTime::from_unix_ms(ms);
    format!("{weekday:.3} {month_name:.3} {day:02} {hour:02}:{minute:02}:{second:02} UTC {year}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_match_javas_format() {
        for (ms, text) in [
            (0, "Thu Jan 01 00:00:00 UTC 1970"),
            (1_795_209_845_999, "Fri Nov 20 21:24:05 UTC 2026"),
            (951_825_599_000, "Tue Feb 29 11:59:59 UTC 2000"),
            (-1, "Wed Dec 31 23:59:59 UTC 1969"),
        ] {
            assert_eq!(java_date(ms), text);
        }
    }
}
