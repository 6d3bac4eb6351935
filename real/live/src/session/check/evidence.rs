//! Evidence about partitions from logs and node events, for the verdict on the clients.

use std::collections::BTreeMap;
use std::ops::Range;

use account::condense;
use account::ledger::Removal;
use checkers::evidence::real_nodes::ReadLog;
use checkers::history::FinalRead;
use checkers::suite::Checkers;
use programs::verdict::outside::{Logs, PartitionRecords, SentBatches};
use server::Cluster;
use wire::TopicPartition;

use super::history::{ClusterHistory, Liveness, PartitionHistory};
use super::logs::ReplicaLog;

pub(super) struct Evidence<'a> {
    history: &'a ClusterHistory,
    /// `None` for a partition whose files could not be read.
    read: BTreeMap<TopicPartition, Option<ReadPartition>>,
}

/// The facts about the log that was read for a partition.
#[derive(Default)]
struct ReadPartition {
    broker: i32,
    offsets: Range<i64>,
    /// The first offset of the oldest open transaction, or the log end offset.
    stable_end: i64,
    log: ReadLog,
}

impl<'a> Evidence<'a> {
    pub(super) fn new(history: &'a ClusterHistory) -> Evidence<'a> {
        Evidence { history, read: BTreeMap::new() }
    }

    /// Reads the partitions of a topic. Without `sent`, segments from before the first start are left out, and so is
    /// the content of the records.
    pub(super) fn read_topic(
        &mut self,
        cluster: &Cluster,
        liveness: &Liveness,
        topic: &str,
        sent: Option<&SentBatches<'_>>,
        logs: &mut Logs,
    ) {
        let history = self.history;
        for (partition, known) in history.topic(topic) {
            let brokers =
                known.acting_leader(liveness).map_or_else(|| known.candidates(), |leader| [leader].into());
            let from = if sent.is_some() { 0 } else { known.first_new_offset() };
            let read = |broker: i32| match known.replicas.get(&broker) {
                // The directory may not exist yet, or be that of a deleted topic.
                None => Some((broker, ReplicaLog::default())),
                Some(replica) if replica.end == 0 => Some((broker, ReplicaLog::default())),
                Some(_) => {
                    let log_dirs = cluster.log_dirs(history.node_name(broker));
                    let dir = log_dirs
                        .iter()
                        .map(|dir| dir.join(partition.to_string()))
                        .find(|dir| dir.is_dir())?;
                    Some((broker, ReplicaLog::read(&dir, from, sent).ok()?))
                }
            };
            // Without a leader, a record is not lost while any broker that can be elected has it.
            let newest = brokers.into_iter().filter_map(read).max_by_key(|(_, log)| log.position());
            let (facts, records) = newest.map(|(broker, log)| self.split(known, broker, log)).unzip();
            self.read.insert(partition.clone(), facts);
            logs.insert(partition.clone(), records.unwrap_or_default());
        }
    }

    fn split(
        &self,
        known: &PartitionHistory,
        broker: i32,
        log: ReplicaLog,
    ) -> (ReadPartition, PartitionRecords) {
        let ReplicaLog { offsets, epochs, committed: mut batches, open } = log;
        let observed = known.first_new_offset()..known.replicas.get(&broker).map_or(0, |replica| replica.end);
        for (producer_id, transaction) in open {
            // A client learns that its transaction is committed before the markers are written.
            let is_committed = self.history.committing.contains(&producer_id);
            for mut batch in transaction {
                batch.is_undecided = !is_committed || batch.base_offset >= observed.end;
                batches.push(batch);
            }
        }
        batches.sort_by_key(|batch| batch.base_offset);
        let stable_end =
            batches.iter().find(|batch| batch.is_undecided).map_or(offsets.end, |it| it.base_offset);
        let records = PartitionRecords { start: 0, batches };
        let leaders = &known.leaders;
        let log = ReadLog {
            observed,
            epochs,
            terms: leaders.terms.clone(),
            last_unclean_election: leaders
                .terms
                .iter()
                .rfind(|term| leaders.is_unclean(term))
                .map(|term| term.at),
            ..ReadLog::default()
        };
        (ReadPartition { broker, offsets, stable_end, log }, records)
    }

    /// Applies what retention and compaction had done by the time of `later`, which is after the logs were read.
    /// Returns false if a leader or a topic has changed by then.
    pub(super) fn catch_up(&mut self, later: &ClusterHistory, logs: &mut Logs) -> bool {
        let mut is_unchanged = later.deleted == self.history.deleted;
        for (partition, read) in &mut self.read {
            let Some((read, now)) = read.as_mut().zip(later.partitions.get(partition)) else { continue };
            is_unchanged &= now.leaders.terms == self.history.partitions[partition].leaders.terms;
            // A follower that was behind has copied what its leader had left of the log.
            read.log.cleaned = now.replicas.values().map(|replica| replica.cleaned).max().unwrap_or(0);
            // Followers adopt the start offset without its reason, so retention sorts first among equal ones.
            let starts = now.replicas.values().flat_map(|replica| &replica.starts);
            let removal = |expired| if expired { Removal::Retention } else { Removal::Deletion };
            read.log.starts = starts.map(|&(start, expired)| (start, removal(expired))).collect();
            read.log.starts.sort_unstable();
            let start =
                now.replicas.get(&read.broker).map_or(0, |replica| replica.start).max(read.offsets.start);
            read.offsets = start..read.offsets.end.max(start);
            if let Some(records) = logs.get_mut(partition) {
                records.start = start;
            }
        }
        is_unchanged
    }

    fn partition(&self, partition: &TopicPartition) -> Option<&ReadPartition> {
        self.read.get(partition)?.as_ref()
    }

    pub(super) fn log_ends(&self) -> BTreeMap<TopicPartition, i64> {
        self.read.iter().filter_map(|(at, read)| Some((at.clone(), read.as_ref()?.offsets.end))).collect()
    }

    /// Returns the log end offset of each partition of a topic.
    pub(super) fn ends(&self, topic: &str) -> BTreeMap<i32, i64> {
        let partitions = self.history.topic(topic);
        partitions.filter_map(|(at, _)| Some((at.partition, self.partition(at)?.offsets.end))).collect()
    }

    /// Names the partitions whose records may still be lost by an election that has not taken place.
    pub(super) fn warnings(&self, liveness: &Liveness) -> Vec<String> {
        let undecided = self.read.keys().filter(|at| self.history.partitions[*at].is_undecided(liveness));
        let undecided: Vec<&TopicPartition> = undecided.collect();
        let list = condense::list(undecided.iter(), ", ");
        let text = format!(
            "no leader was elected for {list}. The longest log was checked, and the next leader may lack records of it"
        );
        (!undecided.is_empty()).then_some(text).into_iter().collect()
    }

    /// Passes the extent and the history of each log to the checkers.
    pub(super) fn report(&self, checkers: &mut Checkers) {
        for (partition, read) in &self.read {
            let unread = ReadPartition::default();
            let ReadPartition { offsets, stable_end, log, .. } = read.as_ref().unwrap_or(&unread);
            let extent = FinalRead { start: offsets.start, end: *stable_end, complete: read.is_some() };
            checkers.on_log_read(partition, extent, log.clone());
        }
        if self.history.has_commands {
            checkers.groups.on_unseen_reset();
        }
    }
}
