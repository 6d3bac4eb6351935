//! Handles the quorum's signals (commits, snapshots, leader changes), updates the image, and publishes it to
//! the other components.

use wire::records::MetadataRecord;
use wire::sans_io::Endpoint;

use super::Core;
use crate::coordinator::BrokerParts;
use crate::ctx::Ctx;
use crate::metadata::PartitionRun;
use crate::metadata::{ImageDelta, MetadataImage};
use crate::net::Peer;
use crate::raft::{Signal, SnapshotError};

impl Core {
    /// Processes the quorum's pending signals. Returns true if there were any.
    pub(super) fn process_raft_signals(&mut self, ctx: &mut Ctx<'_>) -> bool {
        let signals = self.raft.take_signals();
        if signals.is_empty() {
            return false;
        }
        for signal in signals {
            match signal {
                Signal::Committed { base_offset, last_offset, epoch, records, partitions, .. } => {
                    self.on_committed(ctx, base_offset..=last_offset, epoch, &records, partitions);
                }
                Signal::LoadSnapshot { end_offset, epoch, records, .. } => {
                    self.load_snapshot(ctx, end_offset, epoch, &records);
                }
                Signal::LeaderChanged { leader, epoch } => self.on_leader_changed(ctx, leader, epoch),
                Signal::Fatal { why } => self.halt(ctx, why),
            }
            if self.halted {
                return true;
            }
        }
        self.acls_loaded = self.acls_loaded
            || (self.raft.high_watermark().is_some_and(|end| self.image.offset + 1 >= end)
                && !self.image.is_empty());
        self.publish(ctx);
        self.snapshot_if_needed(ctx);
        true
    }

    fn on_committed(
        &mut self,
        ctx: &mut Ctx<'_>,
        offsets: core::ops::RangeInclusive<i64>,
        epoch: i32,
        records: &[MetadataRecord],
        partitions: alloc::vec::Vec<PartitionRun>,
    ) {
        let (base_offset, last_offset) = offsets.into_inner();
        let is_control = records.is_empty() && partitions.is_empty();
        if let Err((offset, e)) = self.image.apply_batch(base_offset, records, partitions, &mut self.delta) {
            return self
                .halt(ctx, alloc::format!("Error replaying metadata log record at offset {offset}: {e}"));
        }
        // Control batches also advance the offset.
        self.image.offset = last_offset;
        self.image_epoch = epoch;
        if let Some(role) = &mut self.controller {
            if is_control {
                role.controller.on_quorum_append(last_offset);
            }
            role.controller.on_commit(ctx, last_offset);
        }
    }

    fn load_snapshot(&mut self, ctx: &mut Ctx<'_>, end_offset: i64, epoch: i32, records: &[MetadataRecord]) {
        match MetadataImage::from_snapshot(records, end_offset) {
            Ok(image) => {
                self.image = image;
                self.image_epoch = epoch;
                self.delta = ImageDelta { everything: true, ..ImageDelta::default() };
            }
            Err(e) => self.halt(ctx, alloc::format!("Error loading snapshot {end_offset}-{epoch}: {e}")),
        }
    }

    fn on_leader_changed(&mut self, ctx: &mut Ctx<'_>, leader: Option<i32>, epoch: i32) {
        ctx.net.set_active_controller(leader);
        let Some(role) = &mut self.controller else { return };
        let is_local = leader == Some(ctx.config.node_id);
        if role.controller.epoch().is_some_and(|active| !is_local || active != epoch) {
            role.controller.resign(ctx);
        }
        if is_local && !role.controller.is_active() && self.raft.is_leader() {
            role.controller.activate(ctx, &mut self.raft, &self.image, epoch);
        }
    }

    /// Publishes the image's changes to the components that follow it.
    fn publish(&mut self, ctx: &mut Ctx<'_>) {
        if self.delta.is_empty() {
            return;
        }
        let delta = core::mem::take(&mut self.delta);
        let node_id = ctx.config.node_id;
        if delta.everything {
            for id in self.image.brokers.keys() {
                set_endpoint(ctx, &self.image, *id);
            }
        }
        for id in &delta.brokers {
            set_endpoint(ctx, &self.image, *id);
        }
        if delta.everything || delta.client_quotas {
            ctx.net.set_client_quotas(&self.image.client_quotas);
        }
        if let Some(role) = &mut self.controller
            && (delta.everything || delta.features || delta.controllers.contains(&node_id))
        {
            role.registrar.on_metadata(ctx.now.mono, node_id, &self.image);
        }
        if let Some(broker) = &mut self.broker
            && broker.follows_metadata
        {
            if delta.everything || !delta.topics_created.is_empty() || !delta.configs.is_empty() {
                // The next start recovers the logs with these settings, also after a power loss.
                self.raft.flush_observer_log(ctx);
            }
            broker.update_coordinator_topics(ctx, &self.image);
            broker.replicas.on_metadata(ctx, &self.image, &delta);
            broker.transactions.on_metadata(ctx, &mut broker.replicas, &self.image);
            let mut parts = BrokerParts { ctx, image: &self.image, replicas: &mut broker.replicas };
            broker.groups.on_metadata(&mut parts, &delta);
        }
    }

    fn snapshot_if_needed(&mut self, ctx: &mut Ctx<'_>) {
        if !self.raft.snapshot_needed(ctx.now) || self.image.in_transaction() || self.image.is_empty() {
            return;
        }
        let records = self.image.to_records();
        match self.raft.write_snapshot(ctx, self.image.offset + 1, self.image_epoch, &records) {
            Ok(()) | Err(SnapshotError::NotNeeded) => {}
            Err(e @ SnapshotError::Disk(_)) => {
                self.halt(ctx, alloc::format!("Error writing a snapshot: {e}"))
            }
        }
    }
}

/// Updates the inter-broker endpoint of a broker from the image.
fn set_endpoint(ctx: &mut Ctx<'_>, image: &MetadataImage, id: i32) {
    let name = ctx.config.broker_listener().map_or("PLAINTEXT", |l| l.name.as_str());
    match image.broker(id).and_then(|b| b.listener(name)) {
        Some(listener) => {
            ctx.net.set_endpoint(Peer::Broker(id), Endpoint::new(listener.host.clone(), listener.port));
        }
        None => ctx.net.remove_endpoint(Peer::Broker(id)),
    }
}
