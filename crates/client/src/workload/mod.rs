//! The clients of a scenario: a producer that sends at a regular rate, a consumer, a program that copies
//! in transactions, and a reader that reads to the end.
//!
//! A message of client `NAME` has the value `NAME-0`, `NAME-1`, …, padded with spaces to the wanted size, and the key
//! `k0`, `k1`, … in turn. Message `i` is due at start + i / rate, so two runs make the same messages at the same
//! times. A process that is started again goes on with the number that it is given.

mod admin;
mod consumer;
mod polled;
mod producer;
mod reader;
mod transactional;

use alloc::string::ToString;
use alloc::sync::Arc;
use alloc::vec::Vec;

use wire::drive::Nanos;

use crate::config::{ClientKind, ConfigError, ConsumerConfig, ProducerConfig, Settings, setting};
use crate::event::TopicPartition;
use crate::metadata::Metadata;

pub use admin::{AdminClient, AdminSpec};
pub use consumer::{Assignment, Commit, ConsumerClient, ConsumerSpec, From};
pub use polled::message_of;
pub use producer::{ProducerClient, ProducerSpec};
pub use reader::{ReaderClient, ReaderSpec};
pub use transactional::{TransactionalClient, TransactionalSpec};

/// So many messages in so much time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rate {
    /// Messages.
    pub messages: u64,
    /// Time, not zero.
    pub per: Nanos,
}

/// The names of a scenario's producers, in an order that the driver chooses: [`crate::MessageId::client`] is an index
/// into it.
#[derive(Clone, Debug, Default)]
pub struct Names(pub Arc<[Arc<str>]>);

impl Names {
    /// From a list.
    pub fn new(names: Vec<Arc<str>>) -> Names {
        Names(names.into())
    }
}

/// What a scenario's consumer is set to: what its settings say, and what follows from the rest of the scenario.
pub fn consumer_config(
    given: &Settings,
    group: Option<&str>,
    commits_by_itself: bool,
) -> Result<ConsumerConfig, ConfigError> {
    let mut settings = given.clone();
    if let Some(group) = group {
        settings.insert("group.id".into(), group.to_string());
    }
    if !commits_by_itself {
        settings.insert("enable.auto.commit".into(), "false".into());
    }
    ConsumerConfig::parse(&settings)
}

/// The same for both sides of a program that copies in transactions: each setting goes to the side that knows it.
pub fn transactional_config(
    given: &Settings,
    name: &str,
    group: &str,
    transaction_size: u32,
) -> Result<(ProducerConfig, ConsumerConfig), ConfigError> {
    let known = |kind| {
        let known = given.iter().filter(move |(name, _)| setting(kind, name).is_some());
        known.map(|(name, value)| (name.clone(), value.clone())).collect::<Settings>()
    };
    let mut settings = known(ClientKind::Producer);
    settings.entry("transactional.id".into()).or_insert_with(|| name.to_string());
    let producer = ProducerConfig::parse(&settings)?;
    let mut settings = known(ClientKind::Consumer);
    settings.insert("isolation.level".into(), "read_committed".into());
    settings.insert("max.poll.records".into(), transaction_size.max(1).to_string());
    Ok((producer, consumer_config(&settings, Some(group), false)?))
}

/// The partitions of a topic that are known.
fn partitions_of(metadata: &Metadata, topic: &Arc<str>) -> Vec<TopicPartition> {
    let count = metadata.topic_named(topic).map_or(0, |index| metadata.topic(index).partitions.len());
    (0..count as i32).map(|partition| TopicPartition { topic: topic.clone(), partition }).collect()
}
