//! Applies metadata changes: creates and deletes replicas, and makes them leaders or followers.
//!
//! Follows Kafka's `ReplicaManager.applyDelta`: deletions first, then leaders, then followers.

use alloc::sync::Arc;
use alloc::vec::Vec;
use wire::ErrorCode;
use wire::sorted::Cursor;

use super::ReplicaManager;
use super::backlog::Step;
use super::isr::BrokerStatus;
use super::partition::{Partition, PartitionIx};
use super::session::TopicRef;
use crate::config::Dynamic;
use crate::ctx::Ctx;
use crate::event::Event;
use crate::metadata::{
    ImageDelta, MetadataImage, NO_LEADER, PartitionRegistration, ResourceType, TopicIdPartition, TopicImage,
};

/// A partition with a replica on this broker.
struct LocalPartition<'i> {
    topic: &'i Arc<TopicImage>,
    index: i32,
    registration: &'i PartitionRegistration,
}

impl ReplicaManager {
    /// Applies a metadata update. `image` is the state after the changes in `delta`.
    pub fn on_metadata(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage, delta: &ImageDelta) {
        // Kafka's broker also stops applying metadata before it closes its logs.
        if self.stopping {
            return;
        }
        self.last_settings = None;
        if delta.everything || !delta.brokers.is_empty() {
            self.update_brokers(image);
        }
        self.apply_partition_changes(ctx, image, delta);
        if delta.everything || delta.configs.iter().any(|c| c.resource_type != ResourceType::Group) {
            self.apply_config_changes(ctx, image, delta);
        }
        if delta.everything || !delta.brokers.is_empty() {
            self.recheck_low_watermarks(ctx, image);
        }
        self.finish_input(ctx, image);
    }

    fn apply_partition_changes(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage, delta: &ImageDelta) {
        let (removed, leading, following) = self.local_changes(image, delta);
        for ix in removed {
            self.delete_replica(ctx, image, ix);
        }

        let mut step = Step::default();
        for local in leading.iter().chain(&following) {
            // A log that was found at startup must be claimed now, or it would be set aside as a stray.
            let must_wait = (self.backlog.is_paused() || step.is_full())
                && !self.storage.has_unclaimed(&local.topic.name, local.index);
            if must_wait {
                let id = TopicIdPartition { topic_id: local.topic.id, partition: local.index };
                self.backlog.push(id, local.registration.leader == self.node_id);
            } else {
                self.apply_change(ctx, image, local, &mut step);
            }
        }
        self.backlog.end_step(ctx.now.mono, step);
    }

    /// Once the pause has ended, applies the next changes as the metadata has them now.
    pub(super) fn apply_backlog(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage) {
        if self.backlog.pause.continue_pause(ctx.now.mono, ctx.disk) {
            return;
        }

        let mut step = Step::default();
        while !step.is_full()
            && let Some(id) = self.backlog.pop()
        {
            // The replica may have been deleted meanwhile.
            if let Some(topic) = image.topics.topic(id.topic_id)
                && let Some(registration) = topic.partitions.get(&id.partition)
                && registration.replicas.contains(&self.node_id)
            {
                let local = LocalPartition { topic, index: id.partition, registration };
                self.apply_change(ctx, image, &local, &mut step);
            }
        }

        self.backlog.end_step(ctx.now.mono, step);
        self.notify_durable_state_leaders();
    }

    /// Gives a replica the role that it has in the metadata, and creates it if necessary.
    fn apply_change(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        local: &LocalPartition<'_>,
        step: &mut Step,
    ) {
        let LocalPartition { topic, index, registration } = *local;
        let has_log = self.table.find(TopicRef::Id(topic.id), index).is_some()
            || self.storage.has_unclaimed(&topic.name, index);
        step.new_logs += usize::from(!has_log);

        let Some(ix) = self.get_or_create_replica(ctx, image, topic, index, registration) else { return };
        self.check_assignment(ctx, ix, registration);
        if registration.leader == self.node_id {
            self.become_leader(ctx, image, ix, registration, step);
        } else {
            self.become_follower(ctx, image, ix, registration);
        }
    }

    /// Records that controlled shutdown is in progress, so replicas outside of the ISR stop fetching.
    pub fn start_controlled_shutdown(&mut self) {
        self.in_controlled_shutdown = true;
    }

    /// Sets whether later metadata can make a replica the leader. If not, that replica keeps its log and does nothing.
    ///
    /// Kafka's broker resumes the leader epochs of its previous process, with logs that may have lost records. Its
    /// listeners are closed until those epochs have ended, so no client or follower reaches such a leader.
    pub(crate) fn set_may_lead(&mut self, may_lead: bool) {
        self.may_lead = may_lead;
    }

    fn update_brokers(&mut self, image: &MetadataImage) {
        self.brokers.0.clear();
        self.brokers.0.extend(image.brokers.values().map(|b| BrokerStatus {
            id: b.id,
            epoch: b.epoch,
            fenced: b.fenced,
            in_controlled_shutdown: b.in_controlled_shutdown,
        }));
    }

    /// Re-evaluates waiting DeleteRecords requests, since the low watermark depends on which brokers are
    /// alive.
    fn recheck_low_watermarks(&mut self, ctx: &mut Ctx<'_>, _image: &MetadataImage) {
        let waiting: Vec<PartitionIx> =
            self.table.iter().filter(|(_, p)| !p.delete_waiters.is_empty()).map(|(ix, _)| ix).collect();
        for ix in waiting {
            self.check_low_watermark(ctx, ix);
        }
    }

    fn local_changes<'i>(
        &self,
        image: &'i MetadataImage,
        delta: &ImageDelta,
    ) -> (Vec<PartitionIx>, Vec<LocalPartition<'i>>, Vec<LocalPartition<'i>>) {
        let (mut removed, mut leading, mut following) = (Vec::new(), Vec::new(), Vec::new());
        let mut changed =
            |topic: &'i Arc<TopicImage>, index: i32, registration: &'i PartitionRegistration| {
                let hosted = self.table.find(TopicRef::Id(topic.id), index);
                let local = LocalPartition { topic, index, registration };
                if !registration.replicas.contains(&self.node_id) {
                    removed.extend(hosted);
                } else if registration.leader == self.node_id {
                    leading.push(local);
                } else {
                    following.push(local);
                }
            };
        if delta.everything {
            for topic in image.topics.iter() {
                for (index, registration) in &topic.partitions {
                    changed(topic, *index, registration);
                }
            }
            let known = |p: &Partition| {
                image.partition(TopicIdPartition { topic_id: p.topic_id, partition: p.index }).is_some()
            };
            removed.extend(self.table.iter().filter(|(_, p)| !known(p)).map(|(ix, _)| ix));
        } else {
            for (topic_id, partitions) in delta.partitions.by_topic() {
                let Some(topic) = image.topics.topic(topic_id) else { continue };
                let mut cursor = Cursor::default();
                for index in partitions {
                    if let Some(registration) = topic.partitions.get_from(&mut cursor, index) {
                        changed(topic, *index, registration);
                    }
                }
            }
            for (id, topic) in &delta.topics_deleted {
                removed
                    .extend(topic.partitions.keys().filter_map(|p| self.table.find(TopicRef::Id(*id), *p)));
            }
        }
        (removed, leading, following)
    }

    fn become_leader(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        ix: PartitionIx,
        registration: &PartitionRegistration,
        step: &mut Step,
    ) {
        self.stop_fetching(ix);
        if !self.may_lead {
            return;
        }

        // A leader has no other copy to compare with, so its gaps stay, as in Kafka.
        self.table.get_mut(ix).log_mut().take_unexplained_gap();
        // Follower fetches up to now belong to the previous epoch.
        self.notify_changed(ix, false);
        let partition = self.table.get_mut(ix);
        let Some(transition) = partition.make_leader(ctx.now.mono, self.node_id, registration, ctx.disk)
        else {
            return;
        };
        self.after_log_change(ix);
        if transition.new_epoch {
            let partition = self.table.get(ix);
            step.wait_for_epoch(ctx.disk, partition.log().dir());
            let start_offset = partition
                .leader_state
                .as_ref()
                .expect("the replica was made leader above")
                .epoch_start_offset;
            ctx.out.event(|| Event::BecameLeader {
                partition: partition.name(),
                epoch: partition.leader_epoch,
                start_offset,
                high_watermark: partition.log().high_watermark(),
            });
            self.notify_changed(ix, true);
            self.notify_state_leader(ix);
        }
        // The high watermark may advance, for example if this broker is the only ISR member.
        let before = transition.isr_before.unwrap_or_else(|| registration.isr.to_vec());
        self.on_isr_committed(ctx, image, ix, &before);
        self.check_low_watermark(ctx, ix);
        self.table.get(ix).check_invariants(self.node_id);
    }

    fn become_follower(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        ix: PartitionIx,
        registration: &PartitionRegistration,
    ) {
        let was_leader = self.table.get(ix).is_leader();
        let Some(new_epoch) = self.table.get_mut(ix).make_follower(registration) else { return };
        if was_leader || new_epoch {
            self.fail_produces(ctx, image, ix, ErrorCode::NOT_LEADER_OR_FOLLOWER);
            self.fail_deletes(ctx, ix, ErrorCode::NOT_LEADER_OR_FOLLOWER);
            if was_leader {
                self.notify_state_lost(ix);
            }
            let partition = self.table.get(ix);
            ctx.out.event(|| Event::BecameFollower {
                partition: partition.name(),
                epoch: partition.leader_epoch,
                leader: partition.leader,
                log_end_offset: partition.log().log_end_offset(),
            });
        }
        if self.in_controlled_shutdown
            && (registration.leader == NO_LEADER || !registration.isr.contains(&self.node_id))
        {
            self.stop_fetching(ix);
        } else if new_epoch {
            self.stop_fetching(ix);
            if image.broker(registration.leader).is_some() && self.truncate_at_gap(ctx, ix, registration) {
                self.start_fetching(ctx, ix);
            }
        }
        if was_leader || new_epoch {
            self.notify_changed(ix, true);
        }
    }

    /// Truncates a compacted log at a gap that a power loss may have left, so that the rest is fetched again. Otherwise
    /// the replica would rejoin the ISR without committed records. Returns whether the replica is still online.
    fn truncate_at_gap(
        &mut self,
        ctx: &mut Ctx<'_>,
        ix: PartitionIx,
        registration: &PartitionRegistration,
    ) -> bool {
        let Some(gap) = self.table.get_mut(ix).log_mut().take_unexplained_gap() else { return true };
        // A replica that can be elected must keep all of its records.
        let is_eligible =
            registration.isr.contains(&self.node_id) || registration.elr().contains(&self.node_id);
        is_eligible || self.truncate(ctx, ix, gap).is_ok()
    }

    /// Applies the topic's current configuration to the log and to replication.
    pub(super) fn configure(&mut self, ctx: &Ctx<'_>, image: &MetadataImage, ix: PartitionIx) {
        let topic = self.table.get(ix).topic.clone();
        let settings = self.topic_settings(ctx.config, image, &topic);
        let partition = self.table.get_mut(ix);
        partition.min_insync_replicas = settings.min_insync_replicas;
        partition.throttled = settings.throttled(partition.index, self.node_id);
        if partition.throttled.leader {
            self.quotas.leader.mark_used();
        }
        if let Some(log) = &mut partition.log {
            log.set_config(settings.log.clone());
        }
    }

    fn apply_config_changes(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage, delta: &ImageDelta) {
        let all_topics =
            delta.everything || delta.configs.iter().any(|c| c.resource_type == ResourceType::Broker);
        if all_topics {
            self.set_quotas(Dynamic::for_broker(&image.configs, self.node_id));
        }
        for ix in self.table.indexes() {
            let topic = &self.table.get(ix).topic;
            let affected = all_topics
                || delta.configs.iter().any(|c| c.resource_type == ResourceType::Topic && *c.name == **topic);
            if affected {
                self.configure(ctx, image, ix);
                self.after_log_change(ix);
                self.track_follower_throttle(ix);
                // A lower min.insync.replicas may let the high watermark move.
                self.advance_high_watermark(ctx, image, ix);
            }
        }
    }

    /// Removes a replica from this broker. Its log is renamed, and deleted after `file.delete.delay.ms`.
    fn delete_replica(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage, ix: PartitionIx) {
        let partition = self.table.get(ix);
        let id = TopicIdPartition { topic_id: partition.topic_id, partition: partition.index };
        let error = match image.partition(id) {
            Some(_) => ErrorCode::NOT_LEADER_OR_FOLLOWER,
            None => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
        };
        self.stop_fetching(ix);
        self.fail_produces(ctx, image, ix, error);
        self.fail_deletes(ctx, ix, error);
        self.detach_watchers(ix);
        if self.table.get(ix).is_leader() {
            self.notify_state_lost(ix);
        }
        self.cancel_move(ctx, ix);
        let partition = self.table.remove(ix);
        self.unregister_log(ctx.now.mono, ix, &partition);
        self.delete_log(ctx, partition);
    }
}

/// Looks up a topic by id or name.
pub(super) fn find_topic<'i>(image: &'i MetadataImage, topic: TopicRef<'_>) -> Option<&'i Arc<TopicImage>> {
    match topic {
        TopicRef::Id(id) => image.topics.topic(id),
        TopicRef::Name(name) => image.topics.topic_named(name),
    }
}

/// Returns the error for a request to a partition without a replica on this broker.
pub(super) fn not_hosted_error(image: &MetadataImage, topic: TopicRef<'_>, partition: i32) -> ErrorCode {
    match (find_topic(image, topic), topic) {
        (Some(found), _) if found.partitions.contains_key(&partition) => ErrorCode::NOT_LEADER_OR_FOLLOWER,
        (None, TopicRef::Id(_)) => ErrorCode::UNKNOWN_TOPIC_ID,
        _ => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
    }
}
