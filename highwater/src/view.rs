//! What the closure of an invariant can see. These types copy from the internal view, so that the internal one can change.

use std::fmt;
use std::time::Duration;

use sim::runner::steps::evaluate::View;

use crate::ClientStats;

/// A read-only view of a simulated cluster at one moment, for [`Scenario::invariant`](crate::Scenario::invariant).
///
/// If the scenario has several clusters, the partitions and groups are those of the first.
#[derive(Clone, Copy)]
pub struct ClusterView<'a>(pub(crate) &'a dyn View);

/// The state of a partition, as the controllers have committed it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PartitionView {
    /// The partition's number in its topic.
    pub index: i32,
    /// The id of the leader, if there is one. A dead broker stays the leader until it is fenced.
    pub leader: Option<i32>,
    /// Increases with each change of the leader.
    pub leader_epoch: i32,
    /// The ids of all replicas, the preferred leader first.
    pub replicas: Vec<i32>,
    /// The ids of the in-sync replicas.
    pub isr: Vec<i32>,
    /// The leader's log end offset, if the leader is running.
    pub log_end: Option<i64>,
    /// The leader's high watermark, if the leader is running.
    pub high_watermark: Option<i64>,
}

/// The state of a consumer group, as its coordinator has it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct GroupView {
    /// Kafka's name for the state, such as `Stable`.
    pub state: String,
    /// The number of members.
    pub members: usize,
    /// The records between the committed offsets and the high watermarks. It is never `None`.
    pub lag: Option<i64>,
}

impl ClusterView<'_> {
    /// Returns the virtual time since the clients started.
    pub fn time(&self) -> Duration {
        Duration::from_nanos(self.0.now().saturating_sub(self.0.runner().observer.origin.0))
    }

    /// Returns a partition, or `None` if it does not exist.
    pub fn partition(&self, topic: &str, index: i32) -> Option<PartitionView> {
        let state = self.0.partition(topic, index)?;
        let (log_end, high_watermark) = self.0.leader_log(topic, index).unzip();
        Some(PartitionView {
            index,
            leader: (state.leader >= 0).then_some(state.leader),
            leader_epoch: state.leader_epoch,
            replicas: state.replicas,
            isr: state.isr,
            log_end,
            high_watermark,
        })
    }

    /// Returns the partitions of a topic in order, or `None` if the topic does not exist.
    pub fn partitions(&self, topic: &str) -> Option<Vec<PartitionView>> {
        let indexes = Some(self.0.partitions(topic)).filter(|indexes| !indexes.is_empty())?;
        indexes.into_iter().map(|index| self.partition(topic, index)).collect()
    }

    /// Returns a group, or `None` if it does not exist or its coordinator is not running.
    pub fn group(&self, name: &str) -> Option<GroupView> {
        let group =
            self.0.group(name).ok().filter(|group| group.state != "Dead" || !group.committed.is_empty())?;
        Some(GroupView { state: group.state, members: group.members, lag: Some(group.lag) })
    }

    /// Returns the counts of a client so far, or `None` if the scenario has no client with this name.
    ///
    /// `lost` and `duplicated` are complete only in the [`Report`](crate::Report), after the logs were read.
    pub fn client(&self, name: &str) -> Option<ClientStats> {
        self.0.client(name).map(|client| ClientStats {
            sent: client.sent,
            acked: client.acked,
            failed: client.failed,
            indefinite: client.indefinite,
            lost: client.lost,
            duplicated: client.duplicated,
            received: client.received,
        })
    }
}

impl fmt::Debug for ClusterView<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClusterView").field("time", &self.time()).finish_non_exhaustive()
    }
}
