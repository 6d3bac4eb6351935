//! One `__transaction_state` partition that this broker leads: its transactional ids and their pending
//! writes.
//!
//! A change is appended first; it takes effect and is acknowledged when it is committed. A commit or abort
//! decision is acknowledged as soon as it is committed, and its markers follow. Transactions that were
//! decided but not completed when the partition was loaded are completed by this coordinator. Follows Kafka's
//! `TransactionCoordinator` and `TransactionStateManager`.

mod completion;
mod load;
mod requests;
mod timers;
mod writes;

use alloc::collections::{BTreeMap, VecDeque};
use alloc::sync::Arc;
use alloc::vec::Vec;
use wire::ErrorCode;
use wire::sans_io::Instant;

use super::AddResult;
use super::decide::Entry;
use super::markers::Markers;
use super::state::{Transaction, TransactionState};
use crate::ctx::Ctx;
use crate::metadata::{MetadataImage, TRANSACTION_TOPIC};
use crate::net::RequestToken;
use crate::producer_ids::ProducerIds;
use crate::replica::{ReplicaManager, StatePartition};

/// Context of a call into a shard.
pub(super) struct Cx<'c, 'a> {
    pub ctx: &'c mut Ctx<'a>,
    pub image: &'c MetadataImage,
    pub replicas: &'c mut ReplicaManager,
    /// Results for requests that span several shards.
    pub added: &'c mut Vec<AddResult>,
}

impl Cx<'_, '_> {
    /// Returns the cluster's finalized `transaction.version`.
    fn server_version(&self) -> i16 {
        self.image.features.level("transaction.version")
    }
}

/// Source of new producer ids.
pub(super) struct IdSource<'i> {
    pub ids: &'i mut ProducerIds,
    pub broker_epoch: i64,
}

/// The request that waits for partitions to be added.
#[derive(Clone, Copy, Debug)]
pub(super) enum AddWaiter {
    /// AddOffsetsToTxn.
    Offsets(RequestToken),
    /// One transaction of an AddPartitionsToTxn request, by request id and index.
    Partitions { request: u64, index: usize },
}

/// The request that waits for a commit or abort decision.
#[derive(Clone, Copy, Debug)]
enum EndWaiter {
    Producer(RequestToken),
    /// InitProducerId, which the producer retries afterwards.
    Init(RequestToken),
    /// No request: the transaction timed out.
    None,
}

/// Continuation of a write.
#[derive(Clone, Debug)]
enum DeferredEvent {
    Init { token: RequestToken, id: Arc<str>, next: Transaction },
    Add { waiter: AddWaiter, id: Arc<str>, next: Transaction },
    End { waiter: EndWaiter, id: Arc<str>, next: Transaction },
    Complete { id: Arc<str>, next: Transaction },
    Expire { ids: Vec<Arc<str>> },
}

#[derive(Clone, Debug)]
struct Write {
    required_offset: i64,
    deadline: Instant,
    deferred: DeferredEvent,
}

/// The transactional ids of one partition.
#[derive(Clone, Debug)]
pub struct TransactionShard {
    pub(super) partition: i32,
    /// The leader epoch, used as coordinator epoch to fence the markers of earlier coordinators.
    pub(super) epoch: i32,
    pub(super) entries: BTreeMap<Arc<str>, Entry>,
    writes: VecDeque<Write>,
    markers: Markers,
    /// Completion records whose write failed. See [`TransactionShard::retry_completions`].
    incomplete: Vec<(Arc<str>, Transaction)>,
    retry_at: Option<Instant>,
    abort_check: Instant,
    expiry_check: Instant,
    /// Number of ongoing transactions.
    open: usize,
}

impl TransactionShard {
    fn log(&self) -> StatePartition<'static> {
        StatePartition { topic: TRANSACTION_TOPIC, partition: self.partition }
    }

    /// Panics if the shard holds work that would never be completed.
    pub(super) fn check_invariants(&self) {
        let mut open = 0;
        for (id, entry) in &self.entries {
            open += usize::from(entry.current.state == TransactionState::Ongoing);
            if entry.current.state.is_prepared() {
                assert!(
                    entry.pending.is_some(),
                    "{id}: a decided transaction must have a pending completion"
                );
            }
        }
        assert_eq!(
            self.open, open,
            "the count of open transactions must be exact, or they would not time out"
        );
        for write in &self.writes {
            let (DeferredEvent::Init { id, next, .. }
            | DeferredEvent::Add { id, next, .. }
            | DeferredEvent::End { id, next, .. }
            | DeferredEvent::Complete { id, next }) = &write.deferred
            else {
                continue;
            };
            let pending = self.entries.get(id).and_then(|entry| entry.pending);
            assert_eq!(pending, Some(next.state), "{id}: the pending state must match the write in flight");
        }
    }
}

fn respond_added(cx: &mut Cx<'_, '_>, waiter: AddWaiter, error: ErrorCode) {
    match waiter {
        AddWaiter::Offsets(token) => super::respond_add_offsets(cx.ctx, token, error),
        AddWaiter::Partitions { request, index } => cx.added.push(AddResult { request, index, error }),
    }
}
