//! The records that each partition has at the end of a run.
//!
//! They are those of its leader's log. The final reader has usually fetched exactly these, so its copy is kept. Any other
//! copy is replaced as a whole. Only then are the records passed on, and the same ones for every kind of client.

use std::collections::BTreeMap;

use checkers::history::FinalRead;
use client::workload::Names;
use client::{ClientEvent, PolledRecord, WholeRecord};
use wire::TopicPartition;
use world::SimEventKind;

use super::logs::LogContent;
use super::subscriber::{Observed, Subscriber};
use super::{Observer, Role};

/// What the final reader has fetched from the selected cluster.
#[derive(Clone, Default)]
pub(super) struct ReaderCopies(BTreeMap<TopicPartition, FinalRecords>);

/// The committed records of one partition.
#[derive(Clone, Default)]
struct FinalRecords {
    messages: Vec<PolledRecord>,
    /// The same records, if an add-on needs them.
    whole: Vec<WholeRecord>,
    /// The leader epoch of the last record that was fetched.
    last_epoch: Option<i32>,
}

impl Subscriber for ReaderCopies {
    #[inline(always)]
    fn on_event(&mut self, event: &Observed<'_>) {
        if let (Role::Reader, SimEventKind::Client(event)) = (event.process.role, event.original) {
            self.add(event);
        }
    }
}

impl ReaderCopies {
    fn add(&mut self, event: &ClientEvent) {
        match event {
            ClientEvent::Polled(polled) => {
                let copy = self.0.entry(polled.partition.clone()).or_default();
                copy.messages.extend_from_slice(&polled.records);
                copy.last_epoch = polled.by_epoch().last().map(|(epoch, _)| epoch.leader_epoch);
            }
            ClientEvent::RecordRead { partition, record } => {
                self.0.entry(partition.clone()).or_default().whole.push((**record).clone());
            }
            _ => {}
        }
    }
}

impl Observer {
    /// Returns true if the final reader has fetched records from a former leader that the present one lacks.
    pub(crate) fn has_read_dropped_records(&self, partition: &TopicPartition) -> bool {
        let Some(copy) = self.reader_copies.0.get(partition) else { return false };
        let last = copy.messages.last().zip(copy.last_epoch);
        last.is_some_and(|(record, epoch)| self.checkers.leader_lacks(partition, record.offset, epoch))
    }

    /// Takes the final reader's copy for the final contents of a partition.
    pub(crate) fn settle_with_copy(&mut self, partition: &TopicPartition) {
        let copy = self.reader_copies.0.remove(partition).unwrap_or_default();
        if let Some(extent) = self.checkers.final_read_progress(&partition.topic, partition.partition) {
            self.set_final_contents(partition, &copy, extent);
        }
    }

    /// Takes the leader's log for the final contents of a partition.
    pub(crate) fn settle_with_log(&mut self, partition: &TopicPartition, log: &LogContent, names: &Names) {
        self.reader_copies.0.remove(partition);

        let whole = if self.topics_of_addon().in_full.iter().any(|topic| **topic == *partition.topic) {
            log.whole_records()
        } else {
            Vec::new()
        };
        let records = FinalRecords { messages: log.messages(names), whole, last_epoch: None };
        self.set_final_contents(partition, &records, log.extent());
    }

    /// Returns the partitions of which the final reader has fetched records.
    pub(crate) fn copied_partitions(&self) -> Vec<TopicPartition> {
        self.reader_copies.0.keys().cloned().collect()
    }

    fn set_final_contents(&mut self, partition: &TopicPartition, records: &FinalRecords, extent: FinalRead) {
        self.checkers.set_final_contents(&partition.topic, partition.partition, &records.messages, extent);
        if let Some(following) = self.following.as_mut().filter(|it| it.cluster == self.selected) {
            following.follower.on_final_records(partition, &records.whole);
        }
    }
}
