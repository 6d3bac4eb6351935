//! Starts a broker's replicas from the metadata. Follows `BrokerServer.startup` and `BrokerMetadataPublisher`.
//!
//! Kafka does not wait for the broker's registration with this. That matters after a quick restart, when the controller
//! refuses the registration for seconds. Meanwhile the broker recovers its logs, and its followers fetch with the broker
//! epoch -1, which leaders accept. Its listeners stay closed.
//!
//! A registration that succeeds takes only milliseconds, so here the replicas wait that long for it, and start only once.

use super::Core;
use crate::ctx::Ctx;
use crate::metadata::ImageDelta;

impl Core {
    /// Returns true if the followers should start, although the controller has not accepted the broker yet.
    #[inline]
    pub(super) fn may_follow_early(&self) -> bool {
        let Some(broker) = &self.broker else { return false };
        if broker.follows_metadata || !broker.lifecycle.is_start_delayed() || self.halted {
            return false;
        }

        // With an older image, the logs of newer replicas would be set aside as strays.
        let has_caught_up = self.raft.leader_high_watermark().is_some_and(|end| self.image.offset + 1 >= end);
        has_caught_up && !self.image.is_empty()
    }

    /// Applies the whole image to the replicas, if it has caught up and all logs are loaded. After a delayed
    /// registration that happens twice: first for the followers, and then for all replicas.
    pub(super) fn follow_metadata(&mut self, ctx: &mut Ctx<'_>) {
        let is_early = self.may_follow_early();
        let Some(broker) = &mut self.broker else { return };
        if !(is_early || broker.lifecycle.awaits_replicas()) || broker.replicas.is_loading() {
            return;
        }

        if !broker.follows_metadata {
            if broker.replicas.start_recovery(ctx, &self.image) {
                return;
            }
            if let Err(reason) = broker.replicas.reconcile_logs(ctx, &self.image) {
                return self.halt(ctx, reason);
            }
            // Logs are about to be created, and the next start recovers them with the settings in the metadata log.
            self.raft.flush_observer_log(ctx);
            broker.follows_metadata = true;
        }

        broker.update_coordinator_topics(ctx, &self.image);
        broker.replicas.set_may_lead(!is_early);
        let everything = ImageDelta { everything: true, ..ImageDelta::default() };
        broker.replicas.on_metadata(ctx, &self.image, &everything);
        broker.transactions.on_metadata(ctx, &mut broker.replicas, &self.image);
        broker.replicas.on_metadata_caught_up(ctx);

        if !is_early {
            broker.lifecycle.set_ready_to_unfence(ctx.now.mono);
        }
    }
}
