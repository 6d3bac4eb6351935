//! A read-only view of a rebalance, which explains what its members wait for.

use alloc::sync::Arc;
use alloc::vec::Vec;

use wire::sans_io::Nanos;
use wire::timer::{Timer, TimerSetting};

use super::GroupCoordinator;
use super::classic::{ClassicGroup, State};
use super::consumer::session_timeout;
use super::consumer::state::{ConsumerGroup, Member, MemberState};
use crate::config::NodeConfig;
use crate::metadata::MetadataImage;

/// What keeps a rebalance from completing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RebalanceWait {
    /// The first rebalance of an empty group waits for `group.initial.rebalance.delay.ms`.
    InitialDelay,
    /// These members have not sent JoinGroup.
    Join(Vec<AwaitedMember>),
    /// Member ids were issued to clients that have not used them yet.
    PendingJoin,
    /// The group's leader has not sent the assignment.
    Assignment(AwaitedMember),
    /// The assignment is being written to `__consumer_offsets`.
    Write,
    /// These members have not released partitions that belong to others now (KIP-848).
    Revocation(Vec<AwaitedMember>),
    /// The target assignment is outdated, or members have not fetched theirs with a heartbeat yet (KIP-848).
    Heartbeat(Vec<AwaitedMember>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AwaitedMember {
    pub id: Arc<str>,
    pub client_id: Arc<str>,
}

/// The timers at whose end a coordinator stops waiting for a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemberTimers {
    /// Each heartbeat starts it again.
    pub session: Option<Timer>,
    /// Runs while a rebalance waits for the member.
    pub rebalance: Option<Timer>,
}

impl MemberTimers {
    /// Returns the timer that expires first if the member stays silent.
    pub fn first(self) -> Option<Timer> {
        [self.session, self.rebalance].into_iter().flatten().min_by_key(|timer| timer.deadline)
    }
}

impl GroupCoordinator {
    pub fn member_timers(
        &self,
        config: &NodeConfig,
        image: &MetadataImage,
        partition: i32,
        id: &str,
        member: &str,
    ) -> Option<MemberTimers> {
        let shard = self.runtime.shard(partition)?;
        if let Some(group) = shard.consumer.get(id) {
            let session = session_timeout(config, image, id);
            return Some(consumer_member_timers(group, group.members.get(member)?, session));
        }

        let group = shard.classic.get(id)?;
        let member = group.members.get(member)?;
        let session = (!member.is_parked()).then(|| member.session());
        Some(MemberTimers { session, rebalance: group.rebalance_timer(member) })
    }

    /// Returns `None` if the group is stable or empty, or this broker does not coordinate `partition`.
    pub fn rebalance_wait(&self, partition: i32, id: &str) -> Option<RebalanceWait> {
        let shard = self.runtime.shard(partition)?;
        match shard.consumer.get(id) {
            Some(group) => consumer_group_wait(group),
            None => classic_group_wait(shard.classic.get(id)?),
        }
    }

    /// Returns the wall-clock time in milliseconds at which a group's target assignment was computed, if it is outdated.
    pub fn outdated_target(&self, partition: i32, id: &str) -> Option<i64> {
        let group = self.runtime.shard(partition)?.consumer.get(id)?;
        (group.target_epoch < group.epoch).then_some(group.target_ms)
    }
}

/// `session` is the group's session timeout. A member that uses the classic protocol has its own.
pub(super) fn consumer_member_timers(group: &ConsumerGroup, member: &Member, session: Nanos) -> MemberTimers {
    let millis = |ms: i32| Nanos::from_millis(ms.max(0) as u64);
    let (length, setting) = match &member.classic {
        Some(classic) => (millis(classic.session_timeout_ms), TimerSetting::ClassicSession),
        None => (session, TimerSetting::ConsumerSession),
    };

    let timers = &group.transient;
    let revocation = timers.revocations.get(&member.id).filter(|_| member.state == MemberState::Unrevoked);
    let deadlines =
        [timers.joins.get(&member.id), timers.syncs.get(&member.id), revocation.map(|(_, at)| at)];
    let rebalance = deadlines.into_iter().flatten().min();

    MemberTimers {
        session: timers.sessions.get(&member.id).map(|at| Timer::ending(*at, length, setting)),
        rebalance: rebalance
            .map(|at| Timer::ending(*at, millis(member.rebalance_timeout_ms), TimerSetting::MaxPollInterval)),
    }
}

fn classic_group_wait(group: &ClassicGroup) -> Option<RebalanceWait> {
    let awaited = |member: &super::classic::Member| AwaitedMember {
        id: member.id.clone(),
        client_id: member.client_id.clone(),
    };
    match group.state {
        State::PreparingRebalance if group.initial_delay.is_some() => Some(RebalanceWait::InitialDelay),
        State::PreparingRebalance => {
            let absent: Vec<_> =
                group.members.values().filter(|m| m.joining.is_none()).map(awaited).collect();
            Some(if absent.is_empty() { RebalanceWait::PendingJoin } else { RebalanceWait::Join(absent) })
        }
        State::CompletingRebalance => {
            let leader = group.members.get(group.leader.as_ref()?)?;
            Some(
                leader
                    .syncing
                    .map_or_else(|| RebalanceWait::Assignment(awaited(leader)), |_| RebalanceWait::Write),
            )
        }
        State::Empty | State::Stable | State::Dead => None,
    }
}

fn consumer_group_wait(group: &ConsumerGroup) -> Option<RebalanceWait> {
    let awaited =
        |member: &Member| AwaitedMember { id: member.id.clone(), client_id: member.client_id.clone() };
    let revoking: Vec<_> =
        group.members.values().filter(|m| m.state == MemberState::Unrevoked).map(awaited).collect();
    if !revoking.is_empty() {
        return Some(RebalanceWait::Revocation(revoking));
    }
    let mut behind: Vec<_> = group.members.values().filter(|m| !m.is_reconciled_to(group.epoch)).collect();
    // A member that waits for partitions is not the reason why others still have them.
    behind.sort_by_key(|member| member.state == MemberState::Unreleased);
    (!behind.is_empty()).then(|| RebalanceWait::Heartbeat(behind.into_iter().map(awaited).collect()))
}
