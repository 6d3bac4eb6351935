//! Read-only views of a node, which explain what clients wait for.

use wire::ErrorCode;

use super::Node;
use crate::coordinator::group::{MemberTimers, RebalanceWait};

impl Node {
    /// Returns what keeps a group that this node coordinates from becoming stable.
    pub fn rebalance_wait(&self, group: &str) -> Option<RebalanceWait> {
        let broker = self.core.broker.as_ref()?;
        broker.groups.rebalance_wait(broker.coordinators.group_partition(group)?, group)
    }

    /// Returns the timers of a member of a group that this node coordinates.
    pub fn member_timers(&self, group: &str, member: &str) -> Option<MemberTimers> {
        let broker = self.core.broker.as_ref()?;
        let partition = broker.coordinators.group_partition(group)?;
        broker.groups.member_timers(self.config(), self.image(), partition, group, member)
    }

    /// Returns the wall-clock time in milliseconds at which a group's target assignment was computed, if it is outdated
    /// (KIP-848).
    pub fn outdated_target(&self, group: &str) -> Option<i64> {
        let broker = self.core.broker.as_ref()?;
        broker.groups.outdated_target(broker.coordinators.group_partition(group)?, group)
    }

    /// Returns true if a client that is throttled or has disconnected still has queued requests.
    pub fn has_request_backlog(&self) -> bool {
        self.net.has_backlog()
    }

    /// Returns true once the broker's followers fetch, which can be before it has registered.
    pub fn has_started_replicas(&self) -> bool {
        self.core.broker.as_ref().is_some_and(|broker| broker.follows_metadata)
    }

    /// Returns the error with which the controller refused the broker's last registration or heartbeat.
    pub fn lifecycle_error(&self) -> Option<ErrorCode> {
        self.core.broker.as_ref()?.lifecycle.last_error()
    }
}
