//! Tracks, in virtual time, which records the consumers and their groups have processed.
//!
//! A record counts once its processing has finished: record `i` of a poll counts at `processing_from +
//! (i + 1) · per_record`, if its process is still alive then. Records that a killed consumer had polled but
//! not processed do not count, regardless of what it had committed. That lets `processed`, `reprocessed` and
//! `missed` distinguish at-most-once from at-least-once delivery. The finished records go to the group's account in the
//! ledger.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use broker_core::coordinator::{GROUP_TOPIC, TRANSACTION_TOPIC, partition_for};
use checkers::history::PartitionIndex;
use checkers::ledger::{Ledger, Records};
use client::{Polled, PolledRecord, TopicEpoch, TopicPartition};
use scenario::{ClientKind, Scenario};
use wire::sorted::{SortedMap, SortedSet};

/// The records of one poll, partition and epoch, while they are being processed.
#[derive(Clone, Debug)]
struct PendingRecords {
    partition: PartitionIndex,
    epoch: TopicEpoch,
    records: Vec<PolledRecord>,
    /// Number of records that are finished.
    done: usize,
    /// Start time of the first record, in nanoseconds, like `per_record`.
    from: u64,
    per_record: u64,
}

impl PendingRecords {
    /// Returns the time at which the next record is finished.
    fn next(&self) -> u64 {
        self.from.saturating_add(self.per_record.saturating_mul(self.done as u64 + 1))
    }
}

/// The numbers of records that a group, or one of its members, has processed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Processed {
    /// Including repeats.
    pub records: u64,
    /// Those that the group had processed before.
    pub reprocessed: u64,
}

/// A consumer process's group and its unfinished records.
#[derive(Clone, Debug, Default)]
struct Worker {
    group: Option<Arc<str>>,
    is_running: bool,
    processed: Processed,
    pending: VecDeque<PendingRecords>,
    /// The records that it has polled ahead of their processing. Those that it has processed since are not taken out.
    buffered: SortedMap<PartitionIndex, Records>,
}

impl Processed {
    /// Counts finished records, and enters them in the account of the group.
    #[inline]
    fn add(
        &mut self,
        ledger: &mut Ledger,
        group: &Arc<str>,
        at: PartitionIndex,
        epoch: TopicEpoch,
        records: &[PolledRecord],
    ) {
        self.records += records.len() as u64;
        for_each_range(records, |offsets| self.reprocessed += ledger.processed(at, group, epoch, offsets));
    }
}

/// Calls `visit` with each run of consecutive offsets.
#[inline]
fn for_each_range(records: &[PolledRecord], mut visit: impl FnMut(Range<i64>)) {
    match records {
        [] => {}
        // The offsets of a poll ascend, so this means that there is no gap.
        [first, .., last] if last.offset - first.offset + 1 == records.len() as i64 => {
            visit(first.offset..last.offset + 1);
        }
        _ => {
            for run in records.chunk_by(|one, next| one.offset + 1 == next.offset) {
                visit(run[0].offset..run[0].offset + run.len() as i64);
            }
        }
    }
}

/// Processing state of all consumers.
#[derive(Clone, Debug, Default)]
pub struct Processing {
    /// Keyed by client index.
    workers: SortedMap<usize, Worker>,
    /// Earliest time at which a record is finished.
    due: Option<u64>,
}

impl Processing {
    /// Registers a consumer process with its group, if it has one.
    pub fn register(&mut self, client_index: usize, group: Option<&str>) {
        self.workers.entry(client_index).or_default().group = group.map(Arc::from);
    }

    pub(super) fn set_running(&mut self, client_index: usize, is_running: bool) {
        if let Some(worker) = self.workers.get_mut(&client_index) {
            worker.is_running = is_running;
        }
    }

    /// Returns the group of a process, if none of that group's processes is running.
    pub(super) fn abandoned_group(&self, client_index: usize) -> Option<&Arc<str>> {
        let group = self.workers.get(&client_index)?.group.as_ref()?;
        self.members(group).all(|member| !member.is_running).then_some(group)
    }

    pub fn group(&self, group: &str) -> Processed {
        self.members(group).fold(Processed::default(), |sum, member| Processed {
            records: sum.records + member.processed.records,
            reprocessed: sum.reprocessed + member.processed.reprocessed,
        })
    }

    /// Returns the records of a partition that live members of a group hold. Some may be processed already.
    pub(crate) fn held(&self, group: &str, at: PartitionIndex) -> Records {
        let mut records = Records::default();
        for buffered in self.members(group).filter_map(|member| member.buffered.get(&at)) {
            records.insert_all(buffered);
        }
        for pending in self.members(group).flat_map(|member| &member.pending).filter(|it| it.partition == at)
        {
            for_each_range(&pending.records[pending.done..], |offsets| {
                _ = records.insert(pending.epoch, offsets)
            });
        }
        records
    }

    /// Returns the indexes among the clients of a group's processes.
    pub(super) fn member_indexes(&self, group: &str) -> impl Iterator<Item = usize> {
        self.workers
            .iter()
            .filter(move |(_, worker)| worker.group.as_deref() == Some(group))
            .map(|(index, _)| *index)
    }

    fn members(&self, group: &str) -> impl Iterator<Item = &Worker> {
        self.workers.values().filter(move |worker| worker.group.as_deref() == Some(group))
    }

    /// Notes records that a process holds until a commit has ended, or until a transaction takes them.
    pub(crate) fn buffer(
        &mut self,
        client_index: usize,
        at: PartitionIndex,
        epoch: TopicEpoch,
        offsets: Range<i64>,
    ) {
        self.workers.get_or_default(client_index).buffered.get_or_default(at).insert(epoch, offsets);
    }

    /// Discards the records of a partition that a transactional client has buffered.
    pub(crate) fn drop_buffered(&mut self, client_index: usize, at: PartitionIndex) {
        self.workers.get_or_default(client_index).buffered.remove(&at);
    }

    /// Starts processing the result of a poll.
    pub fn start(&mut self, client_index: usize, partition: PartitionIndex, polled: &Polled) {
        let per_record = polled.per_record.0;
        let mut from = polled.processing_from.0;
        for (epoch, records) in polled.by_epoch() {
            let pending =
                PendingRecords { partition, epoch, records: records.to_vec(), done: 0, from, per_record };
            from = from.saturating_add(per_record.saturating_mul(records.len() as u64));
            self.due = Some(self.due.map_or(pending.next(), |due| due.min(pending.next())));
            self.workers.entry(client_index).or_default().pending.push_back(pending);
        }
    }

    /// Fast path: counts a poll's records immediately if processing takes no time and no other records are
    /// pending. Returns false if that does not apply.
    #[inline]
    pub(crate) fn try_process_immediately(
        &mut self,
        ledger: &mut Ledger,
        client_index: usize,
        partition: PartitionIndex,
        polled: &Polled,
        now: u64,
    ) -> bool {
        if polled.per_record.0 > 0 || polled.processing_from.0 > now || self.due.is_some() {
            return false;
        }
        if let Some(Worker { group: Some(group), processed, .. }) = self.workers.get_mut(&client_index) {
            for (epoch, records) in polled.by_epoch() {
                processed.add(ledger, group, partition, epoch, records);
            }
        }
        true
    }

    /// Advances to `now` and counts the finished records. Calls `done` with each client index and its number
    /// of newly finished records.
    pub fn advance_to(&mut self, ledger: &mut Ledger, now: u64, mut done: impl FnMut(usize, u64)) {
        if self.due.is_none_or(|due| due > now) {
            return;
        }
        self.due = None;
        for (client_index, Worker { group, processed, pending, .. }) in &mut self.workers {
            let mut counted = 0;
            while let Some(batch) = pending.front_mut() {
                let first = batch.done;
                while batch.done < batch.records.len() && batch.next() <= now {
                    batch.done += 1;
                }
                counted += (batch.done - first) as u64;
                if let Some(group) = group {
                    processed.add(
                        ledger,
                        group,
                        batch.partition,
                        batch.epoch,
                        &batch.records[first..batch.done],
                    );
                }

                if batch.done < batch.records.len() {
                    let next = batch.next();
                    self.due = Some(self.due.map_or(next, |due| due.min(next)));
                    break;
                }
                pending.pop_front();
            }
            if counted > 0 {
                done(*client_index, counted);
            }
        }
    }

    /// Returns the time at which the next record is due to be finished, in nanoseconds.
    pub fn due(&self) -> Option<u64> {
        self.due
    }

    /// Discards the unfinished records of a process that has exited.
    pub(crate) fn client_exited(&mut self, client_index: usize) {
        if let Some(worker) = self.workers.get_mut(&client_index) {
            worker.pending.clear();
            worker.buffered.clear();
        }
    }
}

/// The groups and transactional ids of a scenario, each of which has a coordinator.
#[derive(Clone, Debug, Default)]
pub struct CoordinatorKeys {
    groups: SortedSet<String>,
    transactional_ids: SortedSet<String>,
}

impl CoordinatorKeys {
    pub fn new(scenario: &Scenario) -> CoordinatorKeys {
        let mut all = CoordinatorKeys::default();
        for client in &scenario.clients {
            match client.kind.declared() {
                ClientKind::Consumer { group: Some(group), .. } | ClientKind::Transactional { group, .. } => {
                    all.groups.insert(group.clone());
                }
                _ => {}
            }
            all.transactional_ids.extend(client.config.get("transactional.id").cloned());
        }
        all
    }

    /// Describes the groups or transactional ids that the leader of `partition` coordinates. `count` is the
    /// number of partitions of its internal topic.
    pub(crate) fn describe_for(&self, partition: &TopicPartition, count: i32) -> Vec<String> {
        let (kind, ids) = match &*partition.topic {
            GROUP_TOPIC => ("group", &self.groups),
            TRANSACTION_TOPIC => ("transactional id", &self.transactional_ids),
            _ => return Vec::new(),
        };
        let is_coordinated_here = |id: &&String| count > 0 && partition_for(id, count) == partition.partition;
        ids.iter()
            .filter(is_coordinated_here)
            .map(|id| format!("is the coordinator of {kind} {id}"))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use checkers::history::History;

    use super::*;

    fn polled(from_ms: u64, per_record_ms: u64, offsets: Range<i64>) -> Polled {
        let message = client::MessageId { client: client::MessageId::FOREIGN, number: 0 };
        Polled {
            partition: client::TopicPartition::new("t", 0),
            poll: 1,
            records: offsets.map(|offset| PolledRecord { offset, message }).collect(),
            epochs: [(0, EPOCH)].into(),
            foreign: Vec::new(),
            processing_from: wire::sans_io::Instant(from_ms * 1_000_000),
            per_record: wire::sans_io::Nanos::from_millis(per_record_ms),
        }
    }

    const EPOCH: TopicEpoch = TopicEpoch { topic_id: wire::Uuid([1; 16]), leader_epoch: 0 };

    fn count(processing: &mut Processing, ledger: &mut Ledger, ms: u64) -> u64 {
        let mut counted = 0;
        processing.advance_to(ledger, ms * 1_000_000, |_, n| counted += n);
        counted
    }

    #[test]
    fn record_counts_only_if_its_process_survives_the_processing() {
        let partition = History::default().partition("t", 0);
        let mut ledger = Ledger::default();
        let mut processing = Processing::default();
        processing.register(0, Some("billing"));
        processing.start(0, partition, &polled(1_000, 20, 0..100));
        assert_eq!([1_019, 1_020, 1_999].map(|ms| count(&mut processing, &mut ledger, ms)), [0, 1, 48]);
        assert_eq!(processing.held("billing", partition).count_from(0), 51);

        processing.client_exited(0);
        assert_eq!(count(&mut processing, &mut ledger, 9_000), 0);
        assert_eq!(processing.group("billing"), Processed { records: 49, reprocessed: 0 });
        let unread =
            ledger.reader(partition, "billing").unwrap().unread(EPOCH, Some(0..100).into_iter().collect());
        assert_eq!(unread.count(), 51);
    }

    #[test]
    fn only_the_same_record_is_processed_again() {
        let partition = History::default().partition("t", 0);
        let new_leader = TopicEpoch { leader_epoch: 1, ..EPOCH };
        let new_topic = TopicEpoch { topic_id: wire::Uuid([2; 16]), ..EPOCH };
        for (epochs, reprocessed) in
            [(vec![(0, EPOCH)], 6), (vec![(0, EPOCH), (2, new_leader)], 2), (vec![(0, new_topic)], 0)]
        {
            let mut processing = Processing::default();
            processing.register(0, Some("billing"));
            processing.register(1, Some("billing"));
            processing.start(0, partition, &polled(0, 0, 0..70));
            processing.start(1, partition, &Polled { epochs: epochs.into(), ..polled(0, 0, 64..130) });
            assert_eq!(count(&mut processing, &mut Ledger::default(), 0), 136);
            assert_eq!(processing.group("billing"), Processed { records: 136, reprocessed });
        }
    }

    #[test]
    fn partition_leader_coordinates_the_groups_that_hash_to_it() {
        let all = CoordinatorKeys {
            groups: ["billing".to_owned(), "shipping".to_owned()].into(),
            transactional_ids: ["billing".to_owned()].into(),
        };
        let at = |topic: &str, partition| all.describe_for(&TopicPartition::new(topic, partition), 50);
        let of_billing = partition_for("billing", 50);
        assert_ne!(of_billing, partition_for("shipping", 50));
        assert_eq!(at(GROUP_TOPIC, of_billing), ["is the coordinator of group billing"]);
        assert_eq!(at(TRANSACTION_TOPIC, of_billing), ["is the coordinator of transactional id billing"]);
        assert_eq!(at(TRANSACTION_TOPIC, partition_for("shipping", 50)), [""; 0]);
        assert_eq!(at("purchases", of_billing), [""; 0]);
        assert_eq!(all.describe_for(&TopicPartition::new(GROUP_TOPIC, 0), 0), [""; 0]);
    }
}
