//! Records, partitions and offsets. These types copy from the internal ones, so that those can change.

use std::collections::BTreeMap;
use std::fmt;

use client::consumer::OffsetAndMetadata;

use super::KafkaError;

/// A record for [`Producer::send`](super::Producer::send).
///
/// ```
/// let record = highwater::function::Record::to("invoices").key("k1").value("shop-12").header("source", "billing");
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub struct Record {
    pub(super) topic: String,
    pub(super) partition: Option<i32>,
    pub(super) key: Option<Vec<u8>>,
    pub(super) value: Option<Vec<u8>>,
    pub(super) headers: Vec<(String, Vec<u8>)>,
}

impl Record {
    /// Creates a record without a key or a value.
    pub fn to(topic: &str) -> Record {
        Record { topic: topic.to_owned(), partition: None, key: None, value: None, headers: Vec::new() }
    }

    /// Sets the partition, which the partitioner chooses otherwise.
    pub fn partition(mut self, partition: i32) -> Record {
        self.partition = Some(partition);
        self
    }

    /// Sets the key.
    pub fn key(mut self, key: impl Into<Vec<u8>>) -> Record {
        self.key = Some(key.into());
        self
    }

    /// Sets the value. A record without one is a tombstone.
    pub fn value(mut self, value: impl Into<Vec<u8>>) -> Record {
        self.value = Some(value.into());
        self
    }

    /// Appends a header.
    pub fn header(mut self, name: &str, value: impl Into<Vec<u8>>) -> Record {
        self.headers.push((name.to_owned(), value.into()));
        self
    }

    /// Returns roughly the memory that the record takes.
    pub(super) fn size(&self) -> u64 {
        let headers = self.headers.iter().map(|(name, value)| name.len() + value.len());
        let data = self.key.iter().chain(&self.value).map(Vec::len).chain(headers);
        (size_of::<Record>() + data.sum::<usize>()) as u64
    }
}

/// The place of a record that the cluster has acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RecordMetadata {
    /// The partition of the record's topic.
    pub partition: i32,
    /// `None` if the producer was not told, as with `acks=0`.
    pub offset: Option<i64>,
}

/// A record that [`Consumer::poll`](super::Consumer::poll) has returned.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ConsumerRecord {
    /// The topic and partition of the record.
    pub partition: TopicPartition,
    /// The position of the record in its partition.
    pub offset: i64,
    /// Milliseconds since 1970.
    pub timestamp_ms: i64,
    /// The key, if the record has one.
    pub key: Option<Vec<u8>>,
    /// `None` for a tombstone.
    pub value: Option<Vec<u8>>,
    /// Names and values, in order. A name may occur several times.
    pub headers: Vec<(String, Option<Vec<u8>>)>,
}

impl ConsumerRecord {
    pub(super) fn new(partition: &wire::TopicPartition, record: &wire::batch::Record<'_>) -> ConsumerRecord {
        let headers =
            record.headers.map(|header| (header.key.into_owned(), header.value.map(<[u8]>::to_vec)));
        ConsumerRecord {
            partition: TopicPartition::from_client(partition),
            offset: record.offset,
            timestamp_ms: record.timestamp,
            key: record.key.map(<[u8]>::to_vec),
            value: record.value.map(<[u8]>::to_vec),
            headers: headers.collect(),
        }
    }
}

/// A partition of a topic, displayed as `orders-0`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicPartition {
    /// The name of the topic.
    pub topic: String,
    /// The number of the partition, from 0.
    pub partition: i32,
}

impl TopicPartition {
    /// Creates the name of a partition.
    pub fn new(topic: &str, partition: i32) -> TopicPartition {
        TopicPartition { topic: topic.to_owned(), partition }
    }

    pub(super) fn from_client(partition: &wire::TopicPartition) -> TopicPartition {
        TopicPartition::new(&partition.topic, partition.partition)
    }

    pub(super) fn to_client(&self) -> Result<wire::TopicPartition, KafkaError> {
        KafkaError::check_topic(&self.topic)?;
        if self.partition < 0 {
            return Err(KafkaError::usage(format!(
                "found the partition {}, expected 0 or more",
                self.partition
            )));
        }
        Ok(wire::TopicPartition::new(self.topic.as_str(), self.partition))
    }
}

impl fmt::Display for TopicPartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.partition)
    }
}

/// For each partition, the offset of the next record to read: one more than that of the last record processed.
pub type Offsets = BTreeMap<TopicPartition, i64>;

pub(super) type ClientOffsets = Vec<(wire::TopicPartition, OffsetAndMetadata)>;

pub(super) fn client_offsets(offsets: &Offsets) -> Result<ClientOffsets, KafkaError> {
    let convert = |(partition, &offset): (&TopicPartition, &i64)| {
        check_offset(offset)?;
        Ok((
            partition.to_client()?,
            OffsetAndMetadata { offset, leader_epoch: None, metadata: String::new() },
        ))
    };
    offsets.iter().map(convert).collect()
}

pub(super) fn check_offset(offset: i64) -> Result<(), KafkaError> {
    if offset < 0 {
        Err(KafkaError::usage(format!("found the offset {offset}, expected 0 or more")))
    } else {
        Ok(())
    }
}
