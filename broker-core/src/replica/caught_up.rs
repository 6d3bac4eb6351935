//! Fast path for a Fetch at the log end: updates the follower's offset and parks the request without reading.
//!
//! In a healthy cluster nearly all fetches take this path. Any other fetch takes the general path
//! ([`ReplicaManager::read_partitions`]), which gives the same result.

use super::ReplicaManager;
use super::fetch::FetchOp;
use super::session::{CachedPartition, ContextIx, FetchContext};
use crate::ctx::Ctx;
use crate::metadata::MetadataImage;
use crate::mutant::Mutants;

impl ReplicaManager {
    /// Returns true if a read would return neither records nor an error, so the request must wait.
    #[inline(always)]
    pub(super) fn is_caught_up(&self, ctx: &Ctx<'_>, context_ix: ContextIx, op: &FetchOp) -> bool {
        let context = self.fetch_contexts.get(context_ix);
        op.min_bytes > 0
            && !context.is_empty()
            && context.rack.is_none()
            && context
                .follower
                .is_none_or(|follower| !self.brokers.is_stale(follower.id, follower.broker_epoch))
            && context
                .dirty()
                .iter()
                .all(|entry| self.is_entry_caught_up(context, context.entry(*entry), op, ctx.config.mutants))
    }

    #[inline(always)]
    fn is_entry_caught_up(
        &self,
        context: &FetchContext,
        entry: &CachedPartition,
        op: &FetchOp,
        mutants: Mutants,
    ) -> bool {
        let (Some(ix), requested) = (entry.partition_ix, &entry.requested) else { return false };
        let partition = self.table.get(ix);
        let (Some(log), Some(leader_state)) = (&partition.log, &partition.leader_state) else { return false };
        requested.current_leader_epoch == partition.leader_epoch
            && requested.fetch_offset == op.isolation.with_mutants(mutants).end_offset(log)
            && (requested.last_fetched_epoch < 0 || Some(requested.last_fetched_epoch) == log.latest_epoch())
            && context.follower.is_none_or(|follower| leader_state.follower(follower.id).is_some())
    }

    /// Parks a request that [is caught up](ReplicaManager::is_caught_up).
    #[inline(always)]
    pub(super) fn park_caught_up(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        context_ix: ContextIx,
        op: FetchOp,
    ) {
        let context = self.fetch_contexts.get_mut(context_ix);
        context.sort_dirty();
        let follower = context.follower;
        for position in 0..context.dirty().len() {
            let context = self.fetch_contexts.get_mut(context_ix);
            let entry = context.entry_mut(context.dirty()[position]);
            (entry.available, entry.withheld) = (0, 0);
            if let (Some(follower), Some(ix), requested) = (follower, entry.partition_ix, entry.requested) {
                self.update_follower_state(ctx, image, ix, follower, &requested, requested.fetch_offset);
            }
        }
        self.complete_ready(ctx, image);
        self.park(context_ix, op, &[]);
    }
}
