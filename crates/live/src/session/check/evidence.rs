//! Evidence about partitions from logs and node events, for the verdict on the clients.

use std::collections::BTreeMap;
use std::ops::Range;

use checkers::ExemptionKind;
use checkers::evidence::Exemption;
use checkers::history::FinalRead;
use checkers::program::outside::{Logs, PartitionRecords, SentBatches};
use checkers::program::{AckedRecord, Acknowledgement, ClusterEvidence};
use reports::condense;
use reports::ledger::Removal;
use server::Cluster;
use wire::TopicPartition;
use wire::sans_io::Nanos;
use world::SimTime;

use super::causes::format_time;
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
    /// The offsets that were written between the first start of the nodes and the end of the recording.
    observed: Range<i64>,
    cleaned: i64,
    /// The log start offsets of all replicas in order, with what has moved them there.
    starts: Vec<(i64, Removal)>,
    epochs: Vec<(Range<i64>, i32)>,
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
        (
            ReadPartition { broker, offsets, stable_end, observed, cleaned: 0, starts: Vec::new(), epochs },
            records,
        )
    }

    /// Applies what retention and compaction had done by the time of `later`, which is after the logs were read.
    /// Returns false if a leader or a topic has changed by then.
    pub(super) fn catch_up(&mut self, later: &ClusterHistory, logs: &mut Logs) -> bool {
        let mut is_unchanged = later.deleted == self.history.deleted;
        for (partition, read) in &mut self.read {
            let Some((read, now)) = read.as_mut().zip(later.partitions.get(partition)) else { continue };
            is_unchanged &= now.leaders.terms == self.history.partitions[partition].leaders.terms;
            // A follower that was behind has copied what its leader had left of the log.
            read.cleaned = now.replicas.values().map(|replica| replica.cleaned).max().unwrap_or(0);
            // Followers adopt the start offset without its reason, so retention sorts first among equal ones.
            let starts = now.replicas.values().flat_map(|replica| &replica.starts);
            let removal = |expired| if expired { Removal::Retention } else { Removal::Deletion };
            read.starts = starts.map(|&(start, expired)| (start, removal(expired))).collect();
            read.starts.sort_unstable();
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
}

/// Nothing that the cluster does is exempt: the user asks whether records were lost, and not whether Kafka may lose them.
impl ClusterEvidence for Evidence<'_> {
    fn format_time(&self, time: SimTime) -> String {
        format_time(time)
    }

    fn output_delay(&self) -> Nanos {
        Nanos::ZERO
    }

    fn final_read(&self, partition: &TopicPartition) -> Option<FinalRead> {
        Some(match self.read.get(partition)? {
            Some(read) => FinalRead { start: read.offsets.start, end: read.stable_end, complete: true },
            None => FinalRead { start: 0, end: 0, complete: false },
        })
    }

    fn unread_partition(&self, topic: &str) -> Option<TopicPartition> {
        self.history.topic(topic).map(|(at, _)| at).find(|at| self.partition(at).is_none()).cloned()
    }

    fn may_compact(&self, topic: &str) -> bool {
        self.history.topic(topic).any(|(at, _)| self.partition(at).is_some_and(|read| read.cleaned > 0))
    }

    fn has_simulated_writer(&self, _: &str) -> bool {
        false
    }

    fn loss(&self, _: &TopicPartition, _: i64, _: SimTime) -> Option<Exemption> {
        None
    }

    /// Real nodes do not show whether the record was committed. This selects the advice, and exempts nothing.
    fn lost_write(&self, _: &TopicPartition, record: AckedRecord<'_>, _: SimTime) -> Option<Exemption> {
        (record.acks == 1).then(|| ExemptionKind::AcksOne.because(String::new()))
    }

    fn offsets_loss(&self, _: &str, _: Range<SimTime>) -> Option<Exemption> {
        None
    }

    fn forgotten_producer(&self, _: &TopicPartition, _: i64) -> Option<Exemption> {
        None
    }

    fn sees_all_commits(&self, _: &str) -> bool {
        !self.history.has_commands
    }

    fn observed_offsets(&self, partition: &TopicPartition) -> Range<i64> {
        self.partition(partition).map_or(0..0, |read| read.observed.clone())
    }

    fn was_cleaned(&self, partition: &TopicPartition, offset: i64) -> bool {
        self.partition(partition).is_some_and(|read| offset < read.cleaned)
    }

    fn removal(&self, record: &Acknowledgement) -> Option<Removal> {
        let Acknowledgement { ref partition, offset, .. } = *record;
        let leaders = &self.history.partitions.get(partition)?.leaders;
        let own = leaders.term_of(record)?;
        // The winner of an unclean election may have had other records at the offsets below its log end.
        if leaders.terms.iter().any(|term| term.epoch > own.epoch && leaders.is_unclean(term)) {
            return None;
        }
        let ReadPartition { offsets, starts, cleaned, .. } = self.partition(partition)?;
        let passed = starts.get(starts.partition_point(|(start, _)| *start <= offset));
        let passed = passed.filter(|_| offset < offsets.start).map(|(_, removal)| *removal);
        passed.or((offset < *cleaned).then_some(Removal::Compaction))
    }

    fn was_dropped(&self, record: &Acknowledgement) -> bool {
        let Some((known, read)) =
            self.history.partitions.get(&record.partition).zip(self.partition(&record.partition))
        else {
            return false;
        };
        // A second unclean election can bring the record back.
        let is_back = || {
            let epoch = read.epochs.iter().find(|(offsets, _)| offsets.contains(&record.offset));
            epoch.zip(known.leaders.term_of(record)).is_some_and(|((_, epoch), term)| *epoch <= term.epoch)
        };
        known.leaders.leader_without(record).is_some() && !is_back()
    }

    fn cause_of_loss(&self, record: &Acknowledgement) -> String {
        self.history.cause_of_loss(record)
    }
}
