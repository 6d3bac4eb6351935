//! Fast path for a Fetch at the log end: updates the follower's offset and parks the request without reading.
//!
//! In a healthy cluster nearly all fetches take this path. Any other fetch takes the general path
//! ([`ReplicaManager::read_partitions`]), which gives the same result.

use super::ReplicaManager;
use super::fetch::FetchOp;
use super::session::{Entry, FetchSet, SetIx};
use crate::ctx::Ctx;
use crate::metadata::MetadataImage;
use crate::mutant::Mutants;

impl ReplicaManager {
    /// Returns true if a read would return neither records nor an error, so the request must wait.
    #[inline(always)]
    pub(super) fn is_caught_up(&self, ctx: &Ctx<'_>, at: SetIx, op: &FetchOp) -> bool {
        let set = self.sets.get(at);
        op.min_bytes > 0
            && !set.is_empty()
            && set.rack.is_none()
            && set.follower.is_none_or(|follower| !self.brokers.is_stale(follower.id, follower.broker_epoch))
            && set
                .dirty()
                .iter()
                .all(|entry| self.has_everything(set, set.entry(*entry), op, ctx.config.mutants))
    }

    #[inline(always)]
    fn has_everything(&self, set: &FetchSet, entry: &Entry, op: &FetchOp, mutants: Mutants) -> bool {
        let (Some(ix), wanted) = (entry.at, &entry.wanted) else { return false };
        let partition = self.table.get(ix);
        let (Some(log), Some(leading)) = (&partition.log, &partition.leading) else { return false };
        wanted.current_leader_epoch == partition.leader_epoch
            && wanted.fetch_offset == op.isolation.with(mutants).end_of(log)
            && (wanted.last_fetched_epoch < 0 || Some(wanted.last_fetched_epoch) == log.latest_epoch())
            && set.follower.is_none_or(|follower| leading.follower(follower.id).is_some())
    }

    /// Parks a request that [is caught up](ReplicaManager::is_caught_up).
    #[inline(always)]
    pub(super) fn wait_caught_up(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        at: SetIx,
        op: FetchOp,
    ) {
        let set = self.sets.get_mut(at);
        set.sort_dirty();
        let follower = set.follower;
        for place in 0..set.dirty().len() {
            let set = self.sets.get_mut(at);
            let entry = set.entry_mut(set.dirty()[place]);
            (entry.available, entry.withheld) = (0, 0);
            if let (Some(follower), Some(ix), wanted) = (follower, entry.at, entry.wanted) {
                self.follower_advanced(ctx, image, ix, follower, &wanted, wanted.fetch_offset);
            }
        }
        self.complete_ready(ctx, image);
        self.park(at, op, &[]);
    }
}
