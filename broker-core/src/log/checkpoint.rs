//! Kafka's small text files: checkpoints, `meta.properties`, `partition.metadata` and the clean-shutdown
//! marker.
//!
//! This module only parses and formats. [`LogDir`](super::LogDir) and [`Log`](super::Log) do the I/O, and
//! write each file atomically with `Disk::replace`.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{NumBuffer, Write};
use wire::Uuid;
use wire::sorted::SortedMap;

use super::epoch_cache::EpochEntry;

/// Leader epoch checkpoint, one per partition directory.
pub const LEADER_EPOCHS: &str = "leader-epoch-checkpoint";
/// Topic id file, one per partition directory.
pub const PARTITION_METADATA: &str = "partition.metadata";
/// Recovery points, below which logs are synced. One file per log directory.
pub const RECOVERY_POINTS: &str = "recovery-point-offset-checkpoint";
/// High watermarks, one file per log directory.
pub const HIGH_WATERMARKS: &str = "replication-offset-checkpoint";
/// Log start offsets that are above the first segment's base offset. One file per log directory.
pub const LOG_STARTS: &str = "log-start-offset-checkpoint";
/// First dirty offset of each cleaned log, one file per log directory.
pub const CLEANER_OFFSETS: &str = "cleaner-offset-checkpoint";
/// Cluster, node and directory ids, one file per log directory.
pub const META_PROPERTIES: &str = "meta.properties";
/// Marker written to each log directory on a clean shutdown.
pub const CLEAN_SHUTDOWN: &str = ".kafka_cleanshutdown";

/// Error in the format of a checkpoint file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CheckpointError {
    #[error("not UTF-8")]
    Encoding,
    /// The first line is not version 0.
    #[error("unrecognized version of the checkpoint")]
    Version,
    /// An entry is malformed, or the number of entries differs from the count on the second line.
    #[error("malformed line in checkpoint")]
    Malformed,
    /// An entry of an offset checkpoint has three fields, but its partition or offset is not a number.
    #[error("malformed number in checkpoint")]
    Number,
}

impl From<CheckpointError> for String {
    fn from(error: CheckpointError) -> String {
        alloc::format!("{error}")
    }
}

/// Returns the lines after the version and the count, by the rules of Kafka's `CheckpointReadBuffer`. A file that ends
/// before the count has none.
fn entries(bytes: &[u8]) -> Result<Vec<&str>, CheckpointError> {
    let text = core::str::from_utf8(bytes).map_err(|_| CheckpointError::Encoding)?;
    let mut lines = text.lines();
    if lines.next().is_some_and(|version| version != "0") {
        return Err(CheckpointError::Version);
    }
    let Some(count) = lines.next() else { return Ok(Vec::new()) };

    let entries: Vec<&str> = lines.collect();
    if count.parse() == Ok(entries.len()) { Ok(entries) } else { Err(CheckpointError::Malformed) }
}

fn text(count: usize, mut write_entries: impl FnMut(&mut String)) -> String {
    let mut text = alloc::format!("0\n{count}\n");
    write_entries(&mut text);
    text
}

/// Parses `leader-epoch-checkpoint`.
pub fn parse_epochs(bytes: &[u8]) -> Result<Vec<EpochEntry>, CheckpointError> {
    let parse = |line: &str| {
        let (epoch, start) = line.split_once(' ')?;
        let entry = EpochEntry { epoch: epoch.parse().ok()?, start_offset: start.trim().parse().ok()? };
        (entry.epoch >= 0 && entry.start_offset >= 0).then_some(entry)
    };
    entries(bytes)?.into_iter().map(|line| parse(line).ok_or(CheckpointError::Malformed)).collect()
}

/// Formats `leader-epoch-checkpoint`.
pub fn epochs_text(epochs: &[EpochEntry]) -> String {
    text(epochs.len(), |text| {
        for entry in epochs {
            writeln!(text, "{} {}", entry.epoch, entry.start_offset)
                .expect("writing to a String cannot fail");
        }
    })
}

/// Offsets of partitions, by topic and partition.
pub type Offsets = SortedMap<(String, i32), i64>;

/// Parses an offset checkpoint file.
pub fn parse_offsets(bytes: &[u8]) -> Result<Offsets, CheckpointError> {
    let parse = |line: &str| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let [topic, partition, offset] = fields[..] else { return Err(CheckpointError::Malformed) };
        match (partition.parse(), offset.parse()) {
            (Ok(partition), Ok(offset)) => Ok(((String::from(topic), partition), offset)),
            _ => Err(CheckpointError::Number),
        }
    };
    entries(bytes)?.into_iter().map(parse).collect()
}

/// Formats an offset checkpoint file.
pub fn offsets_text<'a>(offsets: impl Iterator<Item = (&'a str, i32, i64)>) -> String {
    let mut lines = String::new();
    let mut count = 0;
    for (topic, partition, offset) in offsets {
        // This runs every few seconds for every partition. With `write!` it was much of an idle broker's CPU
        // time.
        lines.extend([
            topic,
            " ",
            partition.format_into(&mut NumBuffer::new()),
            " ",
            offset.format_into(&mut NumBuffer::new()),
            "\n",
        ]);
        count += 1;
    }
    text(count, |text| text.push_str(&lines))
}

/// Parses `partition.metadata`: the topic's id.
pub fn parse_partition_metadata(bytes: &[u8]) -> Result<Uuid, CheckpointError> {
    let text = core::str::from_utf8(bytes).map_err(|_| CheckpointError::Encoding)?;
    let mut lines = text.lines();
    // Kafka reads later versions too, so that a downgrade is possible.
    let version = lines.next().and_then(|line| line.strip_prefix("version:"));
    if version.is_none_or(|version| version.trim().parse::<u32>().is_err()) {
        return Err(CheckpointError::Version);
    }
    let id = lines.next().and_then(|line| line.strip_prefix("topic_id:")).map(str::trim);
    id.and_then(Uuid::parse).filter(|id| !id.is_zero()).ok_or(CheckpointError::Malformed)
}

/// Formats `partition.metadata`.
pub fn partition_metadata_text(topic_id: Uuid) -> String {
    alloc::format!("version: 0\ntopic_id: {topic_id}")
}

/// Formats `.kafka_cleanshutdown`. `broker_epoch` is -1 if unknown, as on a controller.
pub fn clean_shutdown_text(broker_epoch: i64) -> String {
    alloc::format!("{{\"version\":0,\"brokerEpoch\":{broker_epoch}}}")
}

/// Parses the broker epoch from `.kafka_cleanshutdown`. In 3.x the file is empty: the shutdown was clean, but
/// the epoch is unknown.
pub fn parse_clean_shutdown(bytes: &[u8]) -> Option<i64> {
    let text = core::str::from_utf8(bytes).ok()?;
    let (_, after) = text.split_once("\"brokerEpoch\"")?;
    let value = after.trim_start().strip_prefix(':')?.trim_start();
    let end = value.find(|c: char| c != '-' && !c.is_ascii_digit()).unwrap_or(value.len());
    value[..end].parse().ok()
}

/// Formats `meta.properties` (version 1).
pub fn meta_properties_text(cluster_id: &str, node_id: i32, directory_id: Uuid) -> String {
    // The file is ISO-8859-1, in which Java writes other characters as escapes.
    let escape = |unit: u16| match u8::try_from(unit) {
        Ok(byte @ (b'\\' | b'=' | b':')) => alloc::format!("\\{}", char::from(byte)),
        Ok(byte) if byte.is_ascii() => String::from(char::from(byte)),
        _ => alloc::format!("\\u{unit:04X}"),
    };
    let cluster_id: String = cluster_id.encode_utf16().map(escape).collect();
    alloc::format!("#\nnode.id={node_id}\ndirectory.id={directory_id}\nversion=1\ncluster.id={cluster_id}\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::ToString;
    use alloc::vec;

    #[test]
    fn epoch_checkpoint_round_trips_in_kafka_format() {
        let golden = b"0\n2\n2 3\n5 224\n";
        let entries = parse_epochs(golden).unwrap();
        assert_eq!(entries[1], EpochEntry { epoch: 5, start_offset: 224 });
        assert_eq!(epochs_text(&entries).as_bytes(), golden);
        assert_eq!(parse_epochs(b"").unwrap(), vec![]);
        assert_eq!(parse_epochs(b"0\n").unwrap(), vec![]);
        for (bad, case) in [
            (&b"1\n0\n"[..], CheckpointError::Version),
            (b"0\n1\n\n1 2\n", CheckpointError::Malformed),
            (b"0\n2\n1 2\n", CheckpointError::Malformed),
            (b"0\n1\n1\n", CheckpointError::Malformed),
            (b"0\n1\n-1 5\n", CheckpointError::Malformed),
            (b"0\n1\n\xff 5\n", CheckpointError::Encoding),
        ] {
            assert_eq!(parse_epochs(bad), Err(case));
        }
    }

    #[test]
    fn offset_checkpoint_round_trips_in_kafka_format() {
        let golden = b"0\n2\n__consumer_offsets 11 1680\npurchases 0 672\n";
        let offsets = parse_offsets(golden).unwrap();
        assert_eq!(offsets[&("purchases".to_string(), 0)], 672);
        let text =
            offsets_text(offsets.iter().map(|((topic, partition), &at)| (topic.as_str(), *partition, at)));
        assert_eq!(text.as_bytes(), golden);
        assert_eq!(parse_offsets(b"0\n1\na 0 1 2\n"), Err(CheckpointError::Malformed));
        assert_eq!(parse_offsets(b"0\n1\na 0 q\n"), Err(CheckpointError::Number));
    }

    #[test]
    fn metadata_files_match_kafka_format() {
        let golden = b"version: 0\ntopic_id: A4KVwXePTNqMm_FxtPoFyw";
        let id = parse_partition_metadata(golden).unwrap();
        assert_eq!(partition_metadata_text(id).as_bytes(), golden);
        assert_eq!(parse_partition_metadata(b"version: -1\n"), Err(CheckpointError::Version));

        assert_eq!(parse_clean_shutdown(b"{\"version\":0,\"brokerEpoch\":714}"), Some(714));
        assert_eq!(parse_clean_shutdown(clean_shutdown_text(-1).as_bytes()), Some(-1));
        assert_eq!(parse_clean_shutdown(b""), None);

        let from_kafka = b"#\n#Fri Nov 20 21:24:03 UTC 2026\nnode.id=1\ndirectory.id=wsvgy2wu-yYpHLVo713HPQ\nversion=1\ncluster.id=a\\=b\n";
        let properties = wire::properties::load(from_kafka).unwrap();
        assert_eq!(properties["node.id"], "1");
        assert_eq!(properties["cluster.id"], "a=b");
        let directory = Uuid::parse(&properties["directory.id"]).unwrap();
        assert_eq!(
            wire::properties::load(meta_properties_text("a=b", 1, directory).as_bytes()).unwrap(),
            properties
        );
    }
}
