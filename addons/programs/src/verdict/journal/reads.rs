//! The part of a journal about the records that Fetch responses had, in any topic.
//!
//! Libraries prefetch, discard and seek, so neither the order of these records nor their repetition means anything. Each
//! is kept once, as a broker's statement about one offset.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use checkers::history::{Content, Message};
use checkers::suite::TransactionalFetch;
use checkers::translation::Translated;
use wire::TopicPartition;

use super::{Exchange, Shared, fingerprint};
use crate::verdict::frames::{FetchedPartition, whole_records};

#[derive(Clone, Debug, Default)]
pub struct Reads {
    /// The topics that Fetch requests have named.
    pub topics: BTreeSet<Arc<str>>,
    pub all: Vec<Read>,
    /// The timestamps of the records in `all`, whether a producer or a broker has set them.
    pub(super) create_times: BTreeSet<i64>,
    /// The offset, the fingerprint and the isolation level of each record in `all`.
    known: BTreeMap<TopicPartition, BTreeSet<(i64, u64, bool)>>,
    ignores_records: bool,
}

/// Records that follow each other in one response, and that no earlier response had.
#[derive(Clone, Debug)]
pub struct Read {
    pub exchange: Exchange,
    pub partition: TopicPartition,
    /// Not empty.
    pub records: Vec<ReadRecord>,
}

#[derive(Clone, Debug)]
pub struct ReadRecord {
    pub offset: i64,
    pub fingerprint: u64,
    pub create_time: Option<i64>,
    /// The message that the record is, if it is exactly one.
    pub name: Option<Message>,
}

impl Reads {
    /// Frees the records, and keeps none from now on.
    pub fn forget_records(&mut self) {
        self.ignores_records = true;
        (self.all, self.known) = Default::default();
        self.create_times.clear();
    }

    /// Frees what only further responses would need.
    pub fn close(&mut self) {
        self.known.clear();
        self.create_times.clear();
    }

    pub(super) fn on_fetch(&mut self, offsets: &[(TopicPartition, i64)]) {
        self.topics.extend(offsets.iter().map(|(partition, _)| partition.topic.clone()));
    }

    pub(super) fn on_fetched(
        &mut self,
        shared: &mut Shared,
        exchange: Exchange,
        read_committed: bool,
        data: &FetchedPartition,
    ) {
        if self.ignores_records || data.error.is_error() || data.batches.is_empty() {
            return;
        }
        let (known, mut continues) = (self.known.entry(data.partition.clone()).or_default(), false);
        for batch in data.visible_batches(read_committed) {
            let mut records = Vec::new();
            for record in whole_records(&batch) {
                let (offset, fingerprint) = (record.offset, fingerprint(&record));
                let is_new = known.insert((offset, fingerprint, read_committed));
                if is_new && !continues {
                    let partition = data.partition.clone();
                    self.all.push(Read { exchange, partition, records: Vec::new() });
                }
                continues = is_new;
                let Some(read) = self.all.last_mut().filter(|_| is_new) else { continue };
                let name = if let [name] = shared.names.in_input(&record)[..] { Some(name) } else { None };
                let create_time = record.create_time;
                self.create_times.insert(create_time.unwrap_or(batch.header.max_timestamp));
                read.records.push(ReadRecord { offset, fingerprint, create_time, name });
                records.push((offset, Content { fingerprint, create_time }));
            }

            let leader_epoch = batch.header.partition_leader_epoch;
            let transactional = batch
                .header
                .is_transactional()
                .then_some(TransactionalFetch { leader_epoch, read_committed });
            let partition = data.partition.clone();
            shared.report(Translated::Fetched { partition, broker: exchange.broker, transactional, records });
        }
    }
}
