//! The state of a group: its coordinator, its rebalance, and the members that have its partitions.

use account::CauseKind;
use broker_core::coordinator::GROUP_TOPIC;
use broker_core::coordinator::group::{AwaitedMember, RebalanceWait};
use broker_core::node::Node;
use client::{Process, TopicPartition};
use wire::{ApiKey, ErrorCode};
use world::{ProcId, ProcState, SimTime};

use super::connection::Connections;
use super::{Chain, Inspector, Unread};
use crate::run::GroupHistory;

/// The number of a rebalance's awaited members that are looked at.
const MAX_AWAITED: usize = 16;

impl<'a> Inspector<'a> {
    pub(super) fn group_history(&self, group: &str) -> Option<&'a GroupHistory> {
        self.history.groups.get(&self.scenario.cluster.id)?.get(group)
    }

    pub(super) fn coordinator(&self, group: &str) -> Option<(ProcId, &'a Node)> {
        let proc = self.leader_of(&self.coordinator_partition(GROUP_TOPIC, group))?;
        Some((proc, self.world.node(proc)?))
    }

    /// Describes a coordinator's partition that commits nothing. The first client of an internal topic waits for a moment
    /// until that topic is created, which does not count.
    pub(super) fn coordinator_not_committing(&self, at: &TopicPartition) -> Option<Chain> {
        self.not_committing(at).filter(|it| it.has_reason() || self.partition_state(at).is_some())
    }

    /// Describes a group whose coordinator is missing, or cannot write.
    pub(super) fn no_group_coordinator(&self, group: &str) -> Option<Chain> {
        let at = self.coordinator_partition(GROUP_TOPIC, group);
        let reason = self.coordinator_not_committing(&at)?;

        let name = self.qualify(group);
        let text = match self.unavailable(&at) {
            Some(_) => format!("group {name} has no coordinator"),
            None => format!("the coordinator of group {name} cannot store offsets or assignments"),
        };
        Some(Chain::new(CauseKind::NoCoordinator, text).because(reason))
    }

    /// Describes what keeps a member's requests to the coordinator of its group from succeeding.
    pub(super) fn no_coordinator_for(&self, proc: ProcId, group: &str, since: SimTime) -> Option<Chain> {
        let of_group = self.no_group_coordinator(group).or_else(|| self.intercepted(proc, since));
        Chain::later(of_group, || {
            let consumer = self.world.client(proc)?.consumer()?;
            let client = Connections::of_consumer(proc, consumer);
            let Some(connection) = consumer.coordinator_connection() else {
                return self.coordinator_unknown(&client, group);
            };

            // The coordinator holds these requests back on purpose while it waits for something else.
            let is_parked = matches!(connection.oldest_request, Some(ApiKey::JoinGroup | ApiKey::SyncGroup))
                && !self.is_awaited(proc, group);
            let at = self.coordinator_partition(GROUP_TOPIC, group);
            let former =
                || self.former_leader(&at, self.node_behind(proc, &connection)?, "group's coordinator");
            match self.broken(proc, &connection) {
                None if is_parked => former(),
                None => former().or_else(|| self.waiting_on(&client, &connection)),
                Some(_) => self.waiting_on(&client, &connection).or_else(former),
            }
        })
    }

    fn coordinator_unknown(&self, client: &Connections<'_>, group: &str) -> Option<Chain> {
        let direct = self.coordinator(group).and_then(|(coordinator, node)| {
            let advertised = node.config().advertised.iter().find(|it| !it.controller)?;
            self.unreachable(client.proc, coordinator)
                .or_else(|| self.wrong_address(client.proc, coordinator, &advertised.endpoint))
        });
        let reason = direct
            .or_else(|| self.pausing(client.proc, &[client.backoff]))
            .or_else(|| self.uninformed(client))?;

        let name = self.name(client.proc);
        let text = format!("{name} does not reach the coordinator of group {}", self.qualify(group));
        Some(Chain::new(CauseKind::CoordinatorUnknown, text).about(name).because(reason))
    }

    /// Returns true unless the coordinator waits for something other than this process.
    fn is_awaited(&self, proc: ProcId, group: &str) -> bool {
        let is_it = |it: &AwaitedMember| self.member_process(&it.id, &it.client_id) == Some((proc, true));
        match self.coordinator(group).and_then(|(_, node)| node.rebalance_wait(group)) {
            None => true,
            Some(RebalanceWait::Join(awaited)) => awaited.iter().any(is_it),
            Some(RebalanceWait::Assignment(leader)) => is_it(&leader),
            Some(_) => false,
        }
    }

    /// Describes a consumer that has a partition, but not its group's offset for it.
    pub(super) fn no_offsets(&self, proc: ProcId, group: &str, since: SimTime) -> Option<Chain> {
        let is_unstable = self.recent_refusal(proc) == Some(ErrorCode::UNSTABLE_OFFSET_COMMIT);
        let pending = || self.open_transaction(&self.coordinator_partition(GROUP_TOPIC, group));
        let reason = (is_unstable.then(pending).flatten())
            .or_else(|| self.no_coordinator_for(proc, group, since))
            .or_else(pending)?;

        let name = self.name(proc);
        let text = format!("{name} waits for the committed offsets of group {}", self.qualify(group));
        Some(Chain::new(CauseKind::NoOffsets, text).about(name).because(reason))
    }

    /// Describes a partition that no running member has.
    pub(super) fn unassigned(&self, unread: &Unread<'_>, group: &str) -> Option<Chain> {
        let members = || unread.members.iter().copied();
        let running = || members().filter(|proc| self.world.client(*proc).is_some());
        if running().next().is_none() {
            return self
                .not_running(members().max_by_key(|proc| self.past(*proc).end().map(|end| end.from))?);
        }

        let will_run = |proc: &ProcId| {
            self.world.state(*proc) == ProcState::Starting || self.run.restart_is_pending(self.name(*proc))
        };
        (self.no_group_coordinator(group))
            .or_else(|| self.rebalance(group, unread.members, unread.since))
            .or_else(|| self.assigned_to_absent_member(unread, group))
            .or_else(|| running().find_map(|proc| self.not_joining(proc, group, unread.since)))
            .or_else(|| self.unknown_partition(unread))
            .or_else(|| members().filter(will_run).find_map(|proc| self.not_running(proc)))
            .or_else(|| {
                let text = format!("no member of group {} has {}", self.qualify(group), unread.partition);
                let coordinator = self.coordinator(group)?.0;
                Some(Chain::new(CauseKind::Rebalance, text).because(self.no_controller_for(coordinator)))
            })
    }

    /// Describes a partition of a stable group whose member does not read it.
    fn assigned_to_absent_member(&self, unread: &Unread<'_>, group: &str) -> Option<Chain> {
        let (_, view) = self.coordinator(group)?.1.group(group)?;
        let member = view.members.iter().find(|member| member.partitions.contains(&unread.partition))?;
        let partition = self.partition_name(&unread.partition);
        let Some((proc, is_current)) = self.member_process(&member.member, &member.client_id) else {
            let text = format!("group {} keeps {partition} for {}", self.qualify(group), member.client_id);
            return self.until_removed(&text, group, &member.member);
        };
        if self.silent_member(proc, is_current).is_some() {
            return self.kept_by(unread, group, proc, &member.member);
        }

        let text = format!("{partition} is assigned to {}, which has not taken it yet", self.name(proc));
        let reason =
            self.not_joining(proc, group, unread.since).or_else(|| self.not_polling(proc, unread.since));
        Some(match reason {
            Some(reason) => {
                Chain::new(CauseKind::RebalanceHeartbeat, text).about(self.name(proc)).because(reason)
            }
            None => self.until_heartbeat(text, proc),
        })
    }

    /// Describes something of which a member learns with its next heartbeat.
    fn until_heartbeat(&self, text: String, proc: ProcId) -> Chain {
        let interval = match self.uses_consumer_protocol(proc) {
            true => self.node_setting(None, "group.consumer.heartbeat.interval.ms"),
            false => self.client_setting(proc, "heartbeat.interval.ms"),
        };
        Chain::new(CauseKind::RebalanceHeartbeat, text).about(self.name(proc)).setting(interval)
    }

    /// Describes a partition that stays with a member which is gone.
    pub(super) fn kept_by(
        &self,
        unread: &Unread<'_>,
        group: &str,
        proc: ProcId,
        member: &str,
    ) -> Option<Chain> {
        let reason = self.silent_member(proc, false)?;
        // The end of the session matters only if someone can take over then.
        if unread.members.iter().all(|it| self.not_running(*it).is_some()) {
            return Some(reason);
        }

        let name = self.name(proc);
        let text = format!(
            "group {} keeps {} for {name}",
            self.qualify(group),
            self.partition_name(&unread.partition)
        );
        Some(self.until_removed(&text, group, member)?.about(name).because(reason))
    }

    /// Describes something that lasts until the coordinator gives up on a silent member.
    fn until_removed(&self, text: &str, group: &str, member: &str) -> Option<Chain> {
        let timers = self.coordinator(group)?.1.member_timers(group, member)?;
        let end = if timers.first() == timers.session {
            "its session has expired"
        } else {
            "the rebalance times out"
        };
        Some(Chain::new(CauseKind::MemberSession, format!("{text} until {end}")).until(timers.first()))
    }

    /// Describes a partition that was added after the members last fetched metadata.
    fn unknown_partition(&self, unread: &Unread<'_>) -> Option<Chain> {
        let at = &unread.partition;
        let proc = unread.members.iter().copied().find(|proc| {
            let metadata = self.world.client(*proc).and_then(Process::consumer).map(|it| it.metadata());
            let topic = metadata.and_then(|it| Some((it, it.topic_by_name(&at.topic)?)));
            topic.is_some_and(|(metadata, topic)| metadata.partition(topic, at.partition).is_none())
        })?;

        let name = self.name(proc);
        let text = format!("{name} has not noticed yet that {} exists", self.partition_name(at));
        let age = self.client_setting(proc, "metadata.max.age.ms");
        Some(Chain::new(CauseKind::NewPartition, text).about(name).setting(age))
    }

    /// Describes what the coordinator waits for before a rebalance completes.
    pub(super) fn rebalance(&self, group: &str, members: &[ProcId], since: SimTime) -> Option<Chain> {
        let (coordinator, node) = self.coordinator(group)?;
        if let Some(chain) = self.postponed_assignment(group) {
            return Some(chain);
        }

        let rebalance = format!("the rebalance of group {}", self.qualify(group));
        let (awaited, action) = match node.rebalance_wait(group)? {
            RebalanceWait::InitialDelay => {
                let text = format!("{rebalance} waits for more members, since the group was empty");
                let delay = self.node_setting(Some(coordinator), "group.initial.rebalance.delay.ms");
                return Some(Chain::new(CauseKind::InitialRebalanceDelay, text).setting(delay));
            }
            RebalanceWait::PendingJoin => {
                let text = format!(
                    "{rebalance} waits for a client that has a new member id, until that joins or expires"
                );
                let session = self.client_setting(*members.first()?, "session.timeout.ms");
                let reason =
                    Chain::latest(members.iter().filter_map(|proc| self.not_joining(*proc, group, since)));
                return Some(Chain::new(CauseKind::Rebalance, text).setting(session).because(reason));
            }
            RebalanceWait::Write => return self.no_group_coordinator(group),
            RebalanceWait::Join(awaited) => (awaited, "has not joined again"),
            RebalanceWait::Assignment(leader) => (vec![leader], "has not sent the assignment"),
            RebalanceWait::Revocation(awaited) => (awaited, "has not released its partitions"),
            RebalanceWait::Heartbeat(awaited) => (awaited, "has not fetched its new assignment"),
        };

        let waits_for = |name: &str| format!("{rebalance} waits for {name}, which {action}");
        let mut first_members = awaited.iter().take(MAX_AWAITED);
        first_members.find_map(|member| self.blocked_member(member, group, since, &waits_for)).or_else(|| {
            let member = awaited.first()?;
            let Some((proc, _)) = self.member_process(&member.id, &member.client_id) else {
                return self.until_removed(&format!("{},", waits_for(&member.client_id)), group, &member.id);
            };
            let text = format!("{} and finds out with its next heartbeat", waits_for(self.name(proc)));
            Some(self.until_heartbeat(text, proc))
        })
    }

    /// Describes a coordinator that may not compute a new assignment yet, although the last one is outdated (KIP-848).
    fn postponed_assignment(&self, group: &str) -> Option<Chain> {
        let (coordinator, node) = self.coordinator(group)?;
        let age = self.world.wall_ms(self.world.host_of(coordinator)) - node.outdated_target(group)?;
        let setting = self.node_setting(Some(coordinator), "group.consumer.assignment.interval.ms");
        setting.number().filter(|interval: &i64| *interval > 0 && age < *interval)?;

        let text = format!(
            "group {} gets a new assignment only when the last one is old enough",
            self.qualify(group)
        );
        Some(
            Chain::new(CauseKind::AssignmentInterval, text)
                .setting(setting)
                .because(self.wrong_clock(coordinator)),
        )
    }

    /// Describes a member that cannot do what a rebalance waits for.
    fn blocked_member(
        &self,
        member: &AwaitedMember,
        group: &str,
        since: SimTime,
        waits_for: &dyn Fn(&str) -> String,
    ) -> Option<Chain> {
        let (proc, is_current) = self.member_process(&member.id, &member.client_id)?;
        let (coordinator, node) = self.coordinator(group)?;
        let name = self.name(proc);
        if let Some(reason) = self.silent_member(proc, is_current).or_else(|| self.cut(proc, coordinator)) {
            let text = format!("{},", waits_for(name));
            return Some(self.until_removed(&text, group, &member.id)?.about(name).because(reason));
        }

        if let Some(reason) = self.not_polling(proc, since) {
            let text = format!("{} and does so only when it polls", waits_for(name));
            let timer = node.member_timers(group, &member.id)?.rebalance;
            return Some(Chain::new(CauseKind::MemberBusy, text).about(name).until(timer).because(reason));
        }
        let reason =
            self.commit_before_revocation(proc).or_else(|| self.no_coordinator_for(proc, group, since))?;
        Some(Chain::new(CauseKind::Rebalance, waits_for(name)).about(name).because(reason))
    }
}
