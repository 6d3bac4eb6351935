//! The last value for each key of the topics whose final state is checked.

use std::collections::BTreeMap;

use account::FinalState;
use client::WholeRecord;
use wire::TopicPartition;

/// The last record by topic, key and partition.
#[derive(Clone, Debug, Default)]
pub struct LastValues {
    topics: BTreeMap<String, BTreeMap<Vec<u8>, BTreeMap<i32, WholeRecord>>>,
    /// The number of records that have changed a value.
    pub changes: u64,
}

impl LastValues {
    pub fn track(&mut self, topic: &str) {
        self.topics.entry(topic.to_owned()).or_default();
    }

    pub fn is_tracked(&self, topic: &str) -> bool {
        self.topics.contains_key(topic)
    }

    /// Adds the next record of a partition.
    pub fn add(&mut self, partition: &TopicPartition, record: &WholeRecord) {
        let Some(keys) = self.topics.get_mut(&*partition.topic) else { return };
        let before = keys.entry(record.key.clone()).or_default().insert(partition.partition, record.clone());
        self.changes += u64::from(before.is_none_or(|before| before.value != record.value));
    }

    /// Returns the state of a tracked topic. If a key is in several partitions, the timestamps decide.
    pub fn state(&self, topic: &str) -> Option<FinalState> {
        let keys = self.topics.get(topic)?.values();
        let last = keys.filter_map(|partitions| partitions.values().max_by_key(|record| record.create_time));
        let present = last.filter(|record| !record.value.is_empty());
        Some(FinalState::LastValues(present.map(|record| (text(&record.key), text(&record.value))).collect()))
    }
}

/// Returns different texts for different bytes.
fn text(bytes: &[u8]) -> String {
    let is_binary = |c: char| c.is_control() && !matches!(c, '\n' | '\r' | '\t');
    match std::str::from_utf8(bytes) {
        Ok(text) if !text.contains(is_binary) && !text.starts_with("0x") => text.to_owned(),
        _ => bytes.iter().fold("0x".to_owned(), |text, byte| text + &format!("{byte:02x}")),
    }
}

/// Returns the bytes of a key or a value of a final state, or `None` if no bytes have that text.
pub fn bytes_of(written: &str) -> Option<Vec<u8>> {
    let bytes = match written.strip_prefix("0x") {
        Some(digits) => {
            let byte = |start: usize| u8::from_str_radix(digits.get(start..start + 2)?, 16).ok();
            (0..digits.len()).step_by(2).map(byte).collect::<Option<_>>()?
        }
        None => written.as_bytes().to_vec(),
    };
    (text(&bytes) == written).then_some(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_leads_back_to_its_bytes() {
        for bytes in [&b""[..], b"k", b"0x", b"0x6b", b"\x00\x01", b"\xff", "größe".as_bytes()] {
            assert_eq!(bytes_of(&text(bytes)).as_deref(), Some(bytes));
        }
        for written in ["0x6b", "0x0", "0xzz", "0x+1", "0xö", "0x0ö", "\u{1}"] {
            assert_eq!(bytes_of(written), None, "{written}");
        }
    }
}
