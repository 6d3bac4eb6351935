//! Delayed requests: Produce waits for the high watermark, DeleteRecords for the low watermark, and Fetch for
//! data.
//!
//! Kafka's purgatories register each operation under all of its partitions and check all of those whenever
//! one changes. Here each partition lists its own waiters, with produce requests ordered by required offset,
//! so an advance touches only the requests that it completes.

use alloc::collections::VecDeque;
use wire::sans_io::Instant;
use wire::sorted::{DueSet, SortedMap};

use super::append::DelayedProduce;
use super::delete_records::DelayedDelete;
use super::produce::HeldProduce;
use super::session::ContextIx;
use super::slab::Slab;
use super::verify::{CoordinatorQueue, PendingVerification};

/// A delayed operation with a deadline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum DelayedOp {
    /// The request parked in this fetch context.
    Fetch(ContextIx),
    Produce(u32),
    DeleteRecords(u32),
    /// A transaction verification that waits for its retry.
    Verify(u32),
}

/// Delayed operations and their deadlines.
#[derive(Clone, Debug, Default)]
pub(super) struct Purgatory {
    pub produces: Slab<DelayedProduce>,
    pub deletes: Slab<DelayedDelete>,
    /// Requests that wait for the verification of their transaction.
    pub verifications: Slab<PendingVerification>,
    pub verification_queues: SortedMap<i32, CoordinatorQueue>,
    pub timeouts: DueSet<(Instant, DelayedOp)>,
    /// Produce requests that arrived before a new leader's epoch was durable, in order.
    pub held: VecDeque<HeldProduce>,
}
