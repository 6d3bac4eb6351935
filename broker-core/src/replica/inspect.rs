//! Read-only views of the replicas, which explain what clients wait for.

use wire::sans_io::Instant;

use super::ReplicaManager;
use super::isr::Follower;
use super::partition::Partition;
use super::session::TopicRef;
use crate::quota::replication::Throttled;

impl ReplicaManager {
    /// Returns the follower that keeps the high watermark of a partition that this broker leads below the log end.
    pub fn awaited_follower(&self, topic: &str, partition: i32, now: Instant) -> Option<&Follower> {
        let view = self.replica_named(topic, partition)?.view(&self.brokers, self.settings.lag_time_max)?;
        let counts = |follower: &&Follower| {
            view.isr.maximal_contains(follower.id)
                || (follower.is_caught_up(view.log_end_offset, now, view.max_lag)
                    && self.brokers.isr_eligible(follower))
        };
        let slowest = view.followers.iter().filter(counts).min_by_key(|follower| follower.log_end_offset)?;
        (slowest.log_end_offset < view.log_end_offset).then_some(slowest)
    }

    /// Returns the time at which this broker next looks for followers whose lag timer has expired.
    pub fn next_isr_check(&self) -> Instant {
        self.schedule.shrink
    }

    /// Returns true if a replica acknowledges nothing until a sync has finished.
    pub fn awaits_sync(&self, topic: &str, partition: i32) -> bool {
        self.replica_named(topic, partition).is_some_and(|p| p.flush_barrier.is_some() || !p.may_append())
    }

    /// Returns true while changes of the metadata wait, because this broker takes over partitions on a slow disk.
    pub fn is_taking_over(&self) -> bool {
        self.backlog.is_paused()
    }

    /// Returns the roles in which a replica is subject to the replication quotas.
    pub fn throttled_roles(&self, topic: &str, partition: i32) -> Throttled {
        self.replica_named(topic, partition).map(|p| p.throttled).unwrap_or_default()
    }

    fn replica_named(&self, topic: &str, partition: i32) -> Option<&Partition> {
        Some(self.table.get(self.table.find(TopicRef::Name(topic), partition)?))
    }
}
