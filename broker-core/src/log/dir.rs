//! A log directory: its partition directories and its checkpoint files.
//!
//! Startup begins with [`LogDir::open`], as in Kafka's `LogManager`. It reads the checkpoints and removes the
//! clean-shutdown marker, so that a crash during loading is not mistaken for a clean shutdown. A missing
//! checkpoint is treated as empty, which only causes more recovery than necessary. A damaged one takes a broker's
//! directory offline: see [`LogDir::check_checkpoints`].

use alloc::string::{String, ToString};
use alloc::vec::Vec;
use bytes::Bytes;
use wire::Uuid;
use wire::sorted::SortedMap;

use super::segment::disk_error_at;
use super::{Compaction, LoadState, LogError, checkpoint, remove_if_exists};
use crate::disk::{Disk, DiskError, Ticket};
use crate::mutant::{Mutant, Mutants};

/// Maximum length of a directory name on common file systems.
const MAX_NAME_BYTES: usize = 255;

/// Kind of a partition directory, given by the suffix of its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartitionDirKind {
    /// `TOPIC-PARTITION`.
    Current,
    /// `TOPIC-PARTITION.UUID-delete`: to be removed after `file.delete.delay.ms`.
    Deleted,
    /// `TOPIC-PARTITION.UUID-future`: being filled from another log directory.
    Future,
    /// `TOPIC-PARTITION.UUID-stray`: no longer assigned to this broker.
    Stray,
}

/// One partition's directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionDir {
    /// For example `data/purchases-0`.
    pub path: String,
    pub topic: String,
    pub partition: i32,
    /// Topic id from `partition.metadata`, if that file exists.
    pub topic_id: Option<Uuid>,
    pub kind: PartitionDirKind,
}

/// State of a log directory at startup. Also writes the directory's checkpoints.
#[derive(Clone, Debug, Default)]
pub struct LogDir {
    pub path: String,
    /// Contents of `meta.properties`; empty if the file is missing.
    pub meta: SortedMap<String, String>,
    /// True if the clean-shutdown marker existed. [`LogDir::open`] removes it.
    pub clean: bool,
    /// Broker epoch in the clean-shutdown marker.
    pub clean_broker_epoch: Option<i64>,
    /// Sync that makes the marker's removal durable. Until it completes, a power loss may restore the marker,
    /// and unsynced data would then be trusted.
    pub marker_removal: Option<Ticket>,
    recovery_points: checkpoint::Offsets,
    high_watermarks: checkpoint::Offsets,
    log_starts: checkpoint::Offsets,
    cleaner_offsets: checkpoint::Offsets,
    /// The checkpoints that could not be parsed, by file name.
    damaged: Vec<(&'static str, checkpoint::CheckpointError)>,
}

/// Parses the topic, partition and kind from a directory name.
pub fn parse_dir_name(name: &str) -> Option<(&str, i32, PartitionDirKind)> {
    let suffixes = [
        ("-delete", PartitionDirKind::Deleted),
        ("-future", PartitionDirKind::Future),
        ("-stray", PartitionDirKind::Stray),
    ];
    for (suffix, kind) in suffixes {
        // TOPIC-PARTITION.UUID-SUFFIX; topic names may contain dots themselves.
        if let Some((rest, unique)) = name.strip_suffix(suffix).and_then(|rest| rest.rsplit_once('.'))
            && !unique.is_empty()
        {
            let (topic, partition) = parse_current(rest)?;
            return Some((topic, partition, kind));
        }
    }
    let (topic, partition) = parse_current(name)?;
    Some((topic, partition, PartitionDirKind::Current))
}

fn parse_current(name: &str) -> Option<(&str, i32)> {
    let (topic, partition) = name.rsplit_once('-')?;
    let partition: i32 = partition.parse().ok()?;
    (!topic.is_empty() && partition >= 0).then_some((topic, partition))
}

/// Returns `purchases-0.UUID-delete` for `purchases-0`.
pub(super) fn delete_name(name: &str, unique: Uuid) -> String {
    let (topic, partition) = name.rsplit_once('-').unwrap_or((name, "0"));
    capped_name(topic, partition, unique, "delete")
}

/// Returns `TOPIC-PARTITION.UUID-stray`.
pub(crate) fn stray_name(topic: &str, partition: i32, unique: Uuid) -> String {
    capped_name(topic, &partition.to_string(), unique, "stray")
}

/// Returns `TOPIC-PARTITION.UUID-future`.
pub(crate) fn future_name(topic: &str, partition: i32, unique: Uuid) -> String {
    capped_name(topic, &partition.to_string(), unique, "future")
}

/// Shortens the topic so that file systems accept the name (`LocalLog.logDirNameWithSuffixCappedLength`).
fn capped_name(topic: &str, partition: &str, unique: Uuid, kind: &str) -> String {
    let hex: String = unique.0.iter().map(|byte| alloc::format!("{byte:02x}")).collect();
    let suffix = alloc::format!("-{partition}.{hex}-{kind}");
    // A directory found on disk may have any name, including a non-ASCII one.
    let max_len = MAX_NAME_BYTES.saturating_sub(suffix.len());
    let prefix = (0..=max_len).rev().find_map(|end| topic.get(..end)).unwrap_or_default();
    alloc::format!("{prefix}{suffix}")
}

fn read_meta(path: &str, disk: &mut dyn Disk) -> Result<SortedMap<String, String>, LogError> {
    let path = alloc::format!("{path}/{}", checkpoint::META_PROPERTIES);
    let Some(bytes) = read_optional(disk, &path)? else { return Ok(SortedMap::new()) };
    wire::properties::load(&bytes)
        .map_err(|parse_error| LogError::Malformed { path, reason: parse_error.to_string() })
}

impl LogDir {
    /// Reads only `meta.properties`, without modifying the directory.
    pub fn inspect(path: &str, disk: &mut dyn Disk) -> Result<LogDir, LogError> {
        Ok(LogDir { path: path.to_string(), meta: read_meta(path, disk)?, ..LogDir::default() })
    }

    /// Reads a log directory, creating it if needed, and removes its clean-shutdown marker.
    pub fn open(path: &str, disk: &mut dyn Disk) -> Result<LogDir, LogError> {
        LogDir::open_with(path, disk, Mutants::NONE)
    }

    /// Like [`LogDir::open`], with mutants enabled.
    pub fn open_with(path: &str, disk: &mut dyn Disk, mutants: Mutants) -> Result<LogDir, LogError> {
        disk.mkdir(path).map_err(disk_error_at(path))?;
        let file = |name: &str| alloc::format!("{path}/{name}");
        let marker = read_optional(disk, &file(checkpoint::CLEAN_SHUTDOWN))?;
        if !mutants.has(Mutant::CleanMarkKept) {
            remove_if_exists(disk, &file(checkpoint::CLEAN_SHUTDOWN))?;
        }
        let meta = read_meta(path, disk)?;
        let mut damaged = Vec::new();
        let mut offsets = |name: &'static str| -> Result<checkpoint::Offsets, LogError> {
            let bytes = read_optional(disk, &file(name))?.unwrap_or_default();
            Ok(checkpoint::parse_offsets(&bytes)
                .inspect_err(|parse_error| damaged.push((name, *parse_error)))
                .unwrap_or_default())
        };
        let recovery_points = offsets(checkpoint::RECOVERY_POINTS)?;
        let high_watermarks = offsets(checkpoint::HIGH_WATERMARKS)?;
        let log_starts = offsets(checkpoint::LOG_STARTS)?;
        let cleaner_offsets = offsets(checkpoint::CLEANER_OFFSETS)?;
        Ok(LogDir {
            recovery_points,
            high_watermarks,
            log_starts,
            cleaner_offsets,
            damaged,
            path: path.to_string(),
            meta,
            clean: marker.is_some(),
            marker_removal: marker.is_some().then(|| disk.sync_dir(path)),
            clean_broker_epoch: marker.and_then(|bytes| checkpoint::parse_clean_shutdown(&bytes)),
        })
    }

    /// Returns the sorted names of partition directories, excluding `__cluster_metadata-0`.
    pub fn names(&self, disk: &mut dyn Disk) -> Result<Vec<String>, LogError> {
        let mut names = disk.list(&self.path).map_err(disk_error_at(&self.path))?;
        names.retain(|name| parse_dir_name(name).is_some_and(|(topic, ..)| topic != "__cluster_metadata"));
        Ok(names)
    }

    /// Reads the named partition directories. As in Kafka, it is an error if a directory is unreadable, or if
    /// a log that may still be used has a corrupt `partition.metadata`.
    pub fn partitions(&self, names: &[String], disk: &mut dyn Disk) -> Result<Vec<PartitionDir>, LogError> {
        let mut found = Vec::new();
        for name in names {
            let Some((topic, partition, kind)) = parse_dir_name(name) else { continue };
            let path = alloc::format!("{}/{name}", self.path);
            match disk.list(&path) {
                Ok(_) => {}
                // The name may belong to a regular file.
                Err(DiskError::NotFound) => continue,
                Err(error) => return Err(disk_error_at(&path)(error)),
            }
            let file = alloc::format!("{path}/{}", checkpoint::PARTITION_METADATA);
            let parsed =
                read_optional(disk, &file)?.map(|bytes| checkpoint::parse_partition_metadata(&bytes));
            let topic_id = match parsed.transpose() {
                Ok(topic_id) => topic_id,
                Err(_) if matches!(kind, PartitionDirKind::Deleted | PartitionDirKind::Stray) => None,
                Err(parse_error) => {
                    return Err(LogError::Malformed { path: file, reason: parse_error.into() });
                }
            };
            found.push(PartitionDir { topic: topic.to_string(), path, partition, topic_id, kind });
        }
        Ok(found)
    }

    /// Returns the checkpointed offsets of a partition.
    pub fn load_state(&self, topic: &str, partition: i32) -> LoadState {
        let key = (topic.to_string(), partition);
        let from = |offsets: &checkpoint::Offsets| offsets.get(&key).copied().unwrap_or(0).max(0);
        LoadState {
            clean: self.clean,
            recovery_point: from(&self.recovery_points),
            log_start_offset: from(&self.log_starts),
            high_watermark: from(&self.high_watermarks),
        }
    }

    /// Returns a partition's first dirty offset from `cleaner-offset-checkpoint`.
    pub fn cleaner_offset(&self, topic: &str, partition: i32) -> Option<i64> {
        self.cleaner_offsets.get(&(topic.to_string(), partition)).copied()
    }

    /// Returns which gaps in a partition's log are acceptable, according to the checkpoints.
    pub(crate) fn compaction(&self, topic: &str, partition: i32) -> Compaction {
        // Without a recovery point the entire log is recovered, including long-synced segments that may
        // contain gaps.
        let up_to = match self.damaged.iter().any(|(name, _)| *name == checkpoint::RECOVERY_POINTS) {
            true => i64::MAX,
            false => self.cleaner_offset(topic, partition).unwrap_or(0),
        };
        Compaction { possible: false, up_to }
    }

    /// Fails if a checkpoint is damaged, as Kafka's `CheckpointFileWithFailureHandler` does. Otherwise returns a warning
    /// for each checkpoint that is ignored.
    ///
    /// Kafka's handler does not catch a `NumberFormatException`, so the broker goes on without such a checkpoint. But
    /// without the high watermarks it cannot start the directory's replicas (`Partition.createLog`).
    pub fn check_checkpoints(&self) -> Result<Vec<String>, LogError> {
        let check = |&(name, error): &(&str, checkpoint::CheckpointError)| {
            let path = alloc::format!("{}/{name}", self.path);
            if error == checkpoint::CheckpointError::Number && name != checkpoint::HIGH_WATERMARKS {
                Ok(alloc::format!("{path} is damaged and is ignored: {error}"))
            } else {
                Err(LogError::Malformed { path, reason: error.into() })
            }
        };
        self.damaged.iter().map(check).collect()
    }

    /// The cluster's id in `meta.properties`.
    pub fn cluster_id(&self) -> Option<&str> {
        self.meta.get("cluster.id").map(String::as_str)
    }

    /// The node's id in `meta.properties`.
    pub fn node_id(&self) -> Option<i32> {
        self.meta.get("node.id").or_else(|| self.meta.get("broker.id"))?.trim().parse().ok()
    }

    /// The directory's id in `meta.properties`.
    pub fn directory_id(&self) -> Option<Uuid> {
        Uuid::parse(self.meta.get("directory.id")?)
    }

    /// Writes `meta.properties`, as `kafka-storage format` does.
    pub fn write_meta(
        &mut self,
        disk: &mut dyn Disk,
        cluster_id: &str,
        node_id: i32,
        directory_id: Uuid,
    ) -> Ticket {
        let text = checkpoint::meta_properties_text(cluster_id, node_id, directory_id);
        self.meta = wire::properties::load(text.as_bytes()).expect("generated meta.properties is valid");
        self.write(disk, checkpoint::META_PROPERTIES, text)
    }

    /// Writes `recovery-point-offset-checkpoint` for all logs of this directory: topic, partition, recovery point.
    pub fn write_recovery_points<'a>(
        &self,
        disk: &mut dyn Disk,
        entries: impl Iterator<Item = (&'a str, i32, i64)>,
    ) -> Ticket {
        self.write(disk, checkpoint::RECOVERY_POINTS, checkpoint::offsets_text(entries))
    }

    /// Writes `replication-offset-checkpoint` for all logs of this directory: topic, partition, high watermark.
    pub fn write_high_watermarks<'a>(
        &self,
        disk: &mut dyn Disk,
        entries: impl Iterator<Item = (&'a str, i32, i64)>,
    ) -> Ticket {
        self.write(disk, checkpoint::HIGH_WATERMARKS, checkpoint::offsets_text(entries))
    }

    /// Writes `log-start-offset-checkpoint`. Pass only logs that start above [`Log::first_segment_base`].
    ///
    /// [`Log::first_segment_base`]: super::Log::first_segment_base
    pub fn write_log_starts<'a>(
        &self,
        disk: &mut dyn Disk,
        entries: impl Iterator<Item = (&'a str, i32, i64)>,
    ) -> Ticket {
        self.write(disk, checkpoint::LOG_STARTS, checkpoint::offsets_text(entries))
    }

    /// Writes `cleaner-offset-checkpoint` for all logs of this directory that were ever cleaned.
    pub fn write_cleaner_offsets<'a>(
        &self,
        disk: &mut dyn Disk,
        entries: impl Iterator<Item = (&'a str, i32, i64)>,
    ) -> Ticket {
        self.write(disk, checkpoint::CLEANER_OFFSETS, checkpoint::offsets_text(entries))
    }

    /// Writes the clean-shutdown marker. Call this only after all logs in the directory are closed and their
    /// syncs and checkpoints have completed.
    pub fn mark_clean(&self, disk: &mut dyn Disk, broker_epoch: i64) -> Ticket {
        self.write(disk, checkpoint::CLEAN_SHUTDOWN, checkpoint::clean_shutdown_text(broker_epoch))
    }

    /// Writes a partition's `partition.metadata`, before its first append.
    pub fn write_partition_metadata(disk: &mut dyn Disk, partition_dir: &str, topic_id: Uuid) -> Ticket {
        let path = [partition_dir, "/", checkpoint::PARTITION_METADATA].concat();
        disk.replace(&path, Bytes::from(checkpoint::partition_metadata_text(topic_id).into_bytes()))
    }

    fn write(&self, disk: &mut dyn Disk, name: &str, text: String) -> Ticket {
        disk.replace(&alloc::format!("{}/{name}", self.path), Bytes::from(text.into_bytes()))
    }
}

fn read_optional(disk: &mut dyn Disk, path: &str) -> Result<Option<Bytes>, LogError> {
    match disk.read_file(path) {
        Ok(bytes) => Ok(Some(bytes)),
        Err(DiskError::NotFound) => Ok(None),
        Err(error) => Err(disk_error_at(path)(error)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{MemDisk, Unsynced};

    #[test]
    fn partition_directory_names_parse_and_format() {
        let unique = Uuid([0xab; 16]);
        let deleted = delete_name("a.b-c-7", unique);
        assert_eq!(deleted, alloc::format!("a.b-c-7.{}-delete", "ab".repeat(16)));
        assert_eq!(parse_dir_name(&deleted), Some(("a.b-c", 7, PartitionDirKind::Deleted)));
        let long = delete_name(&alloc::format!("{}-12", "t".repeat(249)), unique);
        assert_eq!(long.len(), 255);
        assert_eq!(parse_dir_name(&long).unwrap().1, 12);
        for topic in ["t".repeat(249), "ü".repeat(124), alloc::format!("t{}", "ü".repeat(124))] {
            let stray = stray_name(&topic, 12, unique);
            assert!((254..=255).contains(&stray.len()), "{stray}");
            assert!(matches!(parse_dir_name(&stray), Some((_, 12, PartitionDirKind::Stray))));
        }
        assert_eq!(stray_name("t", 0, unique), alloc::format!("t-0.{}-stray", "ab".repeat(16)));
        assert_eq!(parse_dir_name("purchases-0"), Some(("purchases", 0, PartitionDirKind::Current)));
        for other in ["meta.properties", "-0", "x", "x-"] {
            assert_eq!(parse_dir_name(other), None, "{other}");
        }
    }

    #[test]
    fn open_removes_clean_shutdown_marker_and_reads_checkpoints() {
        let mut disk = MemDisk::new();
        let mut dir = LogDir::open("data", &mut disk).unwrap();
        assert!(!dir.clean && dir.meta.is_empty());
        dir.write_meta(&mut disk, "cluster", 3, Uuid([7; 16]));
        dir.write_recovery_points(&mut disk, [("t", 0, 5), ("t", 1, 6)].into_iter());
        dir.write_high_watermarks(&mut disk, [("t", 1, 4)].into_iter());
        dir.write_log_starts(&mut disk, [("t", 1, 2)].into_iter());
        disk.put("data/cleaner-offset-checkpoint", "0\n0\n");
        disk.mkdir("data/t-1").unwrap();
        LogDir::write_partition_metadata(&mut disk, "data/t-1", Uuid([9; 16]));
        disk.mkdir("data/__cluster_metadata-0").unwrap();
        dir.mark_clean(&mut disk, 42);
        disk.power_loss(Unsynced::Lost);

        let dir = LogDir::open("data", &mut disk).unwrap();
        assert!(dir.clean);
        assert_eq!(dir.clean_broker_epoch, Some(42));
        assert_eq!((dir.cluster_id(), dir.node_id()), (Some("cluster"), Some(3)));
        assert_eq!(dir.directory_id(), Some(Uuid([7; 16])));
        let state = dir.load_state("t", 1);
        assert_eq!(
            state,
            LoadState { clean: true, recovery_point: 6, log_start_offset: 2, high_watermark: 4 }
        );
        let names = dir.names(&mut disk).unwrap();
        let found = dir.partitions(&names, &mut disk).unwrap();
        assert_eq!(found.len(), 1);
        assert_eq!((found[0].path.as_str(), found[0].topic_id), ("data/t-1", Some(Uuid([9; 16]))));
        assert!(!LogDir::open("data", &mut disk).unwrap().clean, "opening removes the clean shutdown marker");
    }
}
