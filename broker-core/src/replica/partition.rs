//! One replica on this broker: its log, its role and its waiting requests.
//!
//! This module has the state and those transitions that need only the log and the disk. The replica manager
//! handles their consequences, such as completing requests and starting or stopping fetchers. Follows Kafka's
//! `Partition`.

use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec::Vec;
use smallvec::SmallVec;
use wire::sans_io::{Instant, Nanos};
use wire::{ErrorCode, Uuid};

use super::isr::{Brokers, Follower, IsrState, LeaderView, PendingIsr};
use super::session::ContextIx;
use crate::disk::Disk;
use crate::event::TopicPartition;
use crate::log::Log;
use crate::metadata::{PartitionRegistration, Replicas};
use crate::mutant::Mutant;
use crate::quota::replication::Throttled;

/// Index of a replica in the replica manager's table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct PartitionIx(pub u32);

/// State that only a partition's leader has.
#[derive(Clone, Debug, Default)]
pub(super) struct LeaderState {
    /// Log end offset at the start of the leader epoch.
    pub epoch_start_offset: i64,
    /// The other replicas, in assignment order.
    pub followers: Vec<Follower>,
    pub isr: IsrState,
    /// Sequence number of the latest ISR proposal, used to recognise responses to older ones.
    pub proposal: u64,
}

impl LeaderState {
    pub(super) fn follower(&self, id: i32) -> Option<&Follower> {
        self.followers.iter().find(|f| f.id == id)
    }

    pub(super) fn follower_mut(&mut self, id: i32) -> Option<&mut Follower> {
        self.followers.iter_mut().find(|f| f.id == id)
    }
}

/// A produce request that waits for `required_offset` to be committed or flushed.
#[derive(Clone, Copy, Debug)]
pub(super) struct ProduceWaiter {
    pub required_offset: i64,
    pub op: u32,
}

/// Result of `make_leader`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct LeaderTransition {
    /// True if a new leader epoch started.
    pub new_epoch: bool,
    /// The previous ISR, if this broker was already the leader.
    pub isr_before: Option<Vec<i32>>,
}

/// One replica of this broker.
#[derive(Clone, Debug)]
pub(super) struct Partition {
    pub topic: Arc<str>,
    pub topic_id: Uuid,
    pub index: i32,
    /// Index of the replica's log directory.
    pub dir: usize,
    /// `None` while the log directory is offline.
    pub log: Option<Log>,
    /// Set while this broker is the leader.
    pub leader_state: Option<LeaderState>,
    /// Leader id, or -1 for none.
    pub leader: i32,
    /// -1 before the first registration.
    pub leader_epoch: i32,
    pub partition_epoch: i32,
    pub replicas: Replicas,
    pub min_insync_replicas: i32,
    /// The roles in which the topic's lists throttle this replica.
    pub throttled: Throttled,
    /// True for partitions of a coordinator topic.
    pub internal: bool,
    /// True until `partition.metadata` is durable, and while a move to another log directory holds appends back.
    pub creating: bool,
    /// End offset of a pending flush required by `flush.messages`. Until it completes, nothing is
    /// acknowledged and the high watermark does not advance.
    pub flush_barrier: Option<i64>,
    /// Fetch contexts to notify of changes, each with this partition's entry in it.
    pub watchers: SmallVec<(ContextIx, u32), 4>,
    /// Requests with acks=all, ordered by offset.
    pub produce_waiters: VecDeque<ProduceWaiter>,
    /// Requests without acks=all that wait for a flush, in the order of their offsets.
    pub flush_waiters: VecDeque<ProduceWaiter>,
    /// DeleteRecords requests that wait for the low watermark.
    pub delete_waiters: Vec<u32>,
    /// The log's deadline, as registered with the replica manager.
    pub log_timer: Option<Instant>,
}

impl Partition {
    pub(super) fn new(topic: Arc<str>, topic_id: Uuid, index: i32, dir: usize, log: Log) -> Partition {
        Partition {
            internal: wire::topic_name::is_internal(&topic),
            topic,
            topic_id,
            index,
            dir,
            log: Some(log),
            leader_state: None,
            leader: -1,
            leader_epoch: -1,
            partition_epoch: -1,
            replicas: Replicas::new(),
            min_insync_replicas: 1,
            throttled: Throttled::default(),
            creating: false,
            flush_barrier: None,
            watchers: SmallVec::new(),
            produce_waiters: VecDeque::new(),
            flush_waiters: VecDeque::new(),
            delete_waiters: Vec::new(),
            log_timer: None,
        }
    }

    pub(super) fn name(&self) -> TopicPartition {
        TopicPartition { topic: self.topic.clone(), partition: self.index }
    }

    pub(super) fn is_leader(&self) -> bool {
        self.leader_state.is_some()
    }

    /// The log of a replica that is online.
    pub(super) fn log(&self) -> &Log {
        self.log.as_ref().expect("the caller checked that the replica is online")
    }

    pub(super) fn log_mut(&mut self) -> &mut Log {
        self.log.as_mut().expect("the caller checked that the replica is online")
    }

    /// Returns true once `partition.metadata` and the leader epoch are durable, which the first append of an
    /// epoch requires.
    pub(super) fn may_append(&self) -> bool {
        !self.creating && self.log.as_ref().is_none_or(Log::epochs_durable)
    }

    /// Validates the leader epoch in a request. -1 skips the check.
    pub(super) fn check_epoch(&self, current_leader_epoch: i32) -> Result<(), ErrorCode> {
        if self.log.as_ref().is_some_and(|log| log.config().mutants.has(Mutant::StaleFetchAccepted)) {
            return Ok(());
        }
        match current_leader_epoch {
            -1 => Ok(()),
            epoch if epoch < self.leader_epoch => Err(ErrorCode::FENCED_LEADER_EPOCH),
            epoch if epoch > self.leader_epoch => Err(ErrorCode::UNKNOWN_LEADER_EPOCH),
            _ => Ok(()),
        }
    }

    /// Returns the log after validating the leader epoch and, with `leader_only`, leadership.
    pub(super) fn local_log(&self, current_leader_epoch: i32, leader_only: bool) -> Result<&Log, ErrorCode> {
        let log = self.log.as_ref().ok_or(ErrorCode::KAFKA_STORAGE_ERROR)?;
        self.check_epoch(current_leader_epoch)?;
        if leader_only && self.leader_state.is_none() {
            return Err(ErrorCode::NOT_LEADER_OR_FOLLOWER);
        }
        Ok(log)
    }

    /// The leader's view, for the rules of [`super::isr`].
    pub(super) fn view<'a>(&'a self, brokers: &'a Brokers, max_lag: Nanos) -> Option<LeaderView<'a>> {
        let (leader_state, log) = (self.leader_state.as_ref()?, self.log.as_ref()?);
        Some(LeaderView {
            log_end_offset: log.log_end_offset(),
            followers: &leader_state.followers,
            isr: &leader_state.isr,
            min_insync_replicas: self.min_insync_replicas,
            max_lag,
            brokers,
            mutants: log.config().mutants,
        })
    }

    /// Advances the leader's high watermark as far as possible. Returns the old and new values if it moved.
    pub(super) fn advance_high_watermark(
        &mut self,
        now: Instant,
        brokers: &Brokers,
        max_lag: Nanos,
    ) -> Option<(i64, i64)> {
        if self.flush_barrier.is_some() {
            return None;
        }
        let to = self.view(brokers, max_lag)?.high_watermark(now)?;
        let log = self.log_mut();
        let from = log.high_watermark();
        (to > from && log.update_high_watermark(to)).then(|| (from, log.high_watermark()))
    }

    /// The smallest log start offset among this leader and the followers that are alive.
    pub(super) fn low_watermark(&self, brokers: &Brokers) -> Option<i64> {
        let (leader_state, log) = (self.leader_state.as_ref()?, self.log.as_ref()?);
        let alive =
            leader_state.followers.iter().filter(|f| brokers.is_alive(f.id)).map(|f| f.log_start_offset);
        Some(alive.fold(log.log_start_offset(), i64::min))
    }

    /// Becomes or remains the leader. Returns `None` if the registration is stale.
    pub(super) fn make_leader(
        &mut self,
        now: Instant,
        node: i32,
        registration: &PartitionRegistration,
        disk: &mut dyn Disk,
    ) -> Option<LeaderTransition> {
        if registration.partition_epoch < self.partition_epoch {
            return None;
        }
        let before = self.leader_state.take();
        let new_leader = before.is_none();
        let isr_before = before.as_ref().map(|l| l.isr.committed.to_vec());
        let mut leader_state = before.unwrap_or_default();
        let known = core::mem::take(&mut leader_state.followers);
        leader_state.followers = (registration.replicas.iter().filter(|id| **id != node))
            .map(|id| known.iter().find(|f| f.id == *id).cloned().unwrap_or_else(|| Follower::new(*id)))
            .collect();
        let new_epoch = registration.leader_epoch > self.leader_epoch;
        // A metadata update may repeat what an AlterPartition response already reported. A change proposed
        // since then is still pending, and a joining follower must still count. (Kafka drops the proposal and
        // may commit without that follower.)
        let is_newer = new_leader || new_epoch || registration.partition_epoch > self.partition_epoch;
        if is_newer || leader_state.isr.pending.is_none() {
            leader_state.isr = IsrState::committed(&registration.isr);
        }

        if new_epoch {
            let log = self.log.as_mut().expect("only an online replica becomes leader");
            let start = log.log_end_offset();
            // Assign the epoch even if nothing is written in it: a follower with records from an intermediate
            // epoch needs the end offset of the previous epoch instead of "unknown" (KIP-279).
            log.assign_epoch(disk, registration.leader_epoch, start);
            for follower in &mut leader_state.followers {
                let in_isr = registration.isr.contains(&follower.id);
                follower.reset(now, start, new_leader, in_isr);
            }
            leader_state.epoch_start_offset = start;
            self.leader_epoch = registration.leader_epoch;
        }
        self.leader_state = Some(leader_state);
        self.replicas = registration.replicas.clone();
        self.partition_epoch = registration.partition_epoch;
        self.leader = node;
        Some(LeaderTransition { new_epoch, isr_before })
    }

    /// Becomes or remains a follower, possibly without a leader. Returns whether a new leader epoch started,
    /// or `None` if the registration is stale.
    pub(super) fn make_follower(&mut self, registration: &PartitionRegistration) -> Option<bool> {
        if registration.partition_epoch < self.partition_epoch {
            return None;
        }
        let new_epoch = registration.leader_epoch > self.leader_epoch;
        self.leader_state = None;
        self.leader = registration.leader;
        self.leader_epoch = registration.leader_epoch;
        self.partition_epoch = registration.partition_epoch;
        self.replicas = registration.replicas.clone();
        Some(new_epoch)
    }

    /// Proposes an ISR change and returns its sequence number. For the high watermark, an expansion takes
    /// effect immediately and a shrink only once it is committed.
    pub(super) fn propose(&mut self, change: PendingIsr) -> u64 {
        let leader_state = self.leader_state.as_mut().expect("only a leader proposes ISR changes");
        assert!(
            leader_state.isr.pending.is_none(),
            "an ISR change of {}-{} is already pending",
            self.topic,
            self.index
        );
        leader_state.isr.pending = Some(change);
        leader_state.proposal += 1;
        leader_state.proposal
    }

    pub(super) fn unwatch(&mut self, context_ix: ContextIx, entry: u32) {
        let index = self.watchers.iter().position(|w| *w == (context_ix, entry));
        self.watchers.swap_remove(index.expect("the fetch context is among the partition's watchers"));
    }

    /// Checks the invariants that must hold after each input.
    pub(super) fn check_invariants(&self, node: i32) {
        let Some(log) = &self.log else { return };
        let (start, hw, end) = (log.log_start_offset(), log.high_watermark(), log.log_end_offset());
        assert!(start <= hw && hw <= end, "{}-{}: start {start}, hw {hw}, end {end}", self.topic, self.index);
        if let Some(leader_state) = &self.leader_state {
            assert_eq!(self.leader, node, "a leader's own id must be the leader id");
            assert!(
                leader_state.followers.iter().all(|f| f.id != node),
                "a leader must not be its own follower"
            );
            assert!(
                leader_state.epoch_start_offset <= end,
                "the leader epoch must not start past the log end"
            );
        } else {
            assert!(self.produce_waiters.is_empty(), "only a leader may have produce waiters");
        }
    }
}
