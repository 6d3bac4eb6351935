//! The ledger of a run on real nodes, which show their leaders but not what these drop.
//!
//! Every change of the leader may have dropped the open records. Until one is found in a log again, its removal cannot
//! be distinguished from a loss, so it counts as unchecked.

use broker_core::event::Event;
use scenario::Scenario;
use wire::TopicPartition;
use world::SimTime;

use super::Checkers;
use crate::evidence::real_nodes::ReadLog;
use crate::history::{FinalRead, PartitionIndex};
use crate::ledger::{Entry, KnownLeader, WriterKind};

impl Checkers {
    /// Creates the checkers for a recording of clients that the scenario does not have.
    pub fn of_recording(scenario: &Scenario) -> Checkers {
        let mut checkers = Checkers::new(&Scenario { clients: Vec::new(), ..scenario.clone() });
        checkers.groups.check_only([]);

        let nodes = checkers.real_nodes.get_or_insert_default();
        nodes.has_events = true;
        nodes.is_recording = true;
        checkers
    }

    pub(crate) fn is_recording(&self) -> bool {
        self.real_nodes.as_ref().is_some_and(|nodes| nodes.is_recording)
    }

    /// Records how far the files of a partition were read, after the last frame of a recording.
    pub fn on_log_read(&mut self, partition: &TopicPartition, read: FinalRead, log: ReadLog) {
        let at = self.history.partition(&partition.topic, partition.partition);
        self.final_reads.insert(self.history.name(at), read);
        self.history.cleaned(at, log.cleaned);
        // The winner may have had other records at the offsets that it has removed since.
        if let Some(elected) = log.last_unclean_election {
            self.ledger.book_mut(at).entries.mark_possibly_dropped(elected);
        }
        self.real_nodes.get_or_insert_default().logs.insert(partition.clone(), log);
    }

    pub(in crate::suite) fn read_log(&self, partition: &TopicPartition) -> Option<&ReadLog> {
        self.real_nodes.as_ref()?.logs.get(partition)
    }

    /// Returns whether [`on_real_node_event`](Self::on_real_node_event) uses an event.
    pub fn needs_from_real_nodes(event: &Event) -> bool {
        matches!(
            event,
            Event::BecameLeader { .. } | Event::LogCleaningBegan { .. } | Event::TopicDeleted { .. }
        )
    }

    /// Handles an event of one of Highwater's real nodes. Apache Kafka's have none.
    pub fn on_real_node_event(&mut self, node: i32, event: &Event) {
        self.real_nodes.get_or_insert_default().has_events = true;
        match event {
            Event::BecameLeader { partition, epoch, .. } => self.on_real_leader(partition, node, *epoch),
            Event::LogCleaningBegan { partition, up_to } => {
                let at = self.history.partition(&partition.topic, partition.partition);
                self.history.cleaned(at, *up_to);
            }
            Event::TopicDeleted { topic, .. } => {
                self.incarnations.on_event(node, event);
                self.on_topic_deleted(topic, None);
            }
            _ => {}
        }
    }

    /// Handles a leader from an event or from polled metadata, whichever comes first.
    pub(in crate::suite) fn on_real_leader(&mut self, partition: &TopicPartition, broker: i32, epoch: i32) {
        let at = self.history.partition(&partition.topic, partition.partition);
        let book = self.ledger.book_mut(at);
        if book.topic.leader.is_some_and(|known| known.epoch >= epoch) {
            return;
        }
        book.topic.leader = Some(KnownLeader { broker, epoch, is_contested: false });
        if epoch > 0 {
            book.entries.mark_possibly_dropped(SimTime::END);
        }
    }

    /// Forgets the partitions that the polled metadata no longer has.
    pub fn retain_real_partitions(&mut self, exists: impl Fn(&(String, i32)) -> bool) {
        self.real_nodes.get_or_insert_default().replicas.retain(|partition, _| exists(partition));
    }

    /// Returns whether the log of a polled leader should have every record that has been acknowledged.
    pub fn is_uncontested_leader(&self, topic: &str, partition: i32, broker: i32) -> bool {
        let leader = self.history.find(topic, partition).and_then(|at| self.ledger.book(at)?.topic.leader);
        leader.is_some_and(|leader| leader.broker == broker && !leader.is_contested)
    }

    #[inline(never)]
    pub(super) fn enter_on_real_nodes(&mut self, at: PartitionIndex, mut entry: Entry, broker: i32) {
        if let Some(leader) = &mut self.ledger.book_mut(at).topic.leader {
            leader.is_contested = leader.broker != broker;
            entry.may_be_dropped = leader.is_contested;
        }
        // Apache Kafka does not show how far its cleaner has come.
        let has_events = self.real_nodes.as_ref().is_some_and(|nodes| nodes.has_events);
        if !has_events && self.settings.may_compact(self.history.topic_and_number(at).0) {
            self.history.cleaned(at, entry.offsets.end);
        }
        // The records of commands have no names, so only the reuse of an offset shows their loss.
        if !self.is_recording() && self.ledger.book_mut(at).entries.overlaps(&entry.offsets) {
            for old in self.ledger.book_mut(at).entries.take(entry.offsets.clone()) {
                match self.ledger.kind(old.writer) {
                    WriterKind::Tool => self.ledger.book_mut(at).overwritten.push(old),
                    _ => self.ledger.book_mut(at).entries.add(Entry { may_be_dropped: true, ..old }),
                }
            }
        }
        self.ledger.book_mut(at).entries.add(entry);
    }
}
