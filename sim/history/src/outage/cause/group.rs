//! Why a group has no coordinator, is rebalancing, or keeps a partition from its running members.

use account::{CauseKind, Setting};
use broker_core::coordinator::GROUP_TOPIC;
use broker_core::coordinator::group::{AwaitedMember, RebalanceWait};
use broker_core::node::Node;
use client::Process;
use scenario::{ClientKind, Commit};
use wire::sans_io::Nanos;
use wire::{ApiKey, ErrorCode};
use world::{ProcId, SimTime};

use super::connection::Connections;
use super::{Chain, Diagnosis, Unread, before, span};
use crate::run::{BLOCKS, GroupHistory, RECENT};

impl<'a> Diagnosis<'a> {
    pub(super) fn group_history(&self, group: &str) -> Option<&'a GroupHistory> {
        self.history.groups.get(&self.scenario.cluster.id)?.get(group)
    }

    pub(super) fn coordinator(&self, group: &str) -> Option<(ProcId, &'a Node)> {
        let proc = self.leader_of(&self.coordinator_partition(GROUP_TOPIC, group))?;
        Some((proc, self.world.node(proc)?))
    }

    /// Explains a group whose coordinator is missing, or cannot write.
    pub(super) fn no_group_coordinator(&self, group: &str) -> Option<Chain> {
        let at = self.coordinator_partition(GROUP_TOPIC, group);
        let name = self.qualify(group);
        // A consumer that only fetches its offsets needs no more than a leader.
        let reason = self.not_writable(&at)?;
        // Every first group waits for a moment until the topic is created.
        if self.partition_state(&at).is_none() && !reason.is_explained() {
            return None;
        }
        let text = match self.unavailable(&at) {
            Some(_) => format!("group {name} has no coordinator"),
            None => format!("the coordinator of group {name} cannot store offsets or assignments"),
        };
        Some(Chain::new(CauseKind::NoCoordinator, text).because(reason))
    }

    /// Explains why a member's requests to the coordinator of its group do not succeed.
    pub(super) fn no_coordinator_for(&self, proc: ProcId, group: &str, since: SimTime) -> Option<Chain> {
        let of_group = self.no_group_coordinator(group).or_else(|| self.held_by_intercept(proc, since));
        Chain::later(of_group, || {
            let consumer = self.world.client(proc)?.consumer()?;
            let client = Connections::of_consumer(proc, consumer, since);
            let (name, at) = (self.name(proc), self.coordinator_partition(GROUP_TOPIC, group));
            let Some(connection) = consumer.coordinator_connection() else {
                let direct = self.coordinator(group).and_then(|(coordinator, node)| {
                    let advertised = node.config().advertised.iter().find(|it| !it.controller)?;
                    self.unreachable(proc, coordinator)
                        .or_else(|| self.wrong_address(proc, coordinator, &advertised.endpoint))
                });
                let text = format!("{name} does not reach the coordinator of group {}", self.qualify(group));
                return Some(
                    Chain::new(CauseKind::CoordinatorUnknown, text).about(name).because(
                        direct
                            .or_else(|| {
                                self.pausing(proc, [client.backoff], || self.past_fault(&client, &at))
                            })
                            .or_else(|| self.uninformed(&client))
                            .or_else(|| self.coordinator_moved(&client, &at))?,
                    ),
                );
            };
            let is_parked =
                matches!(connection.oldest_request, Some(wire::ApiKey::JoinGroup | wire::ApiKey::SyncGroup))
                    && !self.is_awaited(proc, group);
            // The coordinator holds these requests back on purpose, so they show a fault only while it lasts.
            (!is_parked || self.broken(proc, &connection).is_some())
                .then(|| self.waiting_on(&client, &connection))
                .flatten()
                .or_else(|| {
                    self.former_leader(&at, self.node_behind(proc, &connection)?, "group's coordinator")
                })
                .or_else(|| self.coordinator_moved(&client, &at))
        })
    }

    /// Returns true unless the coordinator waits for something other than this process.
    fn is_awaited(&self, proc: ProcId, group: &str) -> bool {
        let is_it = |member: &AwaitedMember| {
            self.member_process(&member.id, Some(&member.client_id)) == Some((proc, true))
        };
        match self.coordinator(group).and_then(|(_, node)| node.rebalance_wait(group)) {
            None => true,
            Some(RebalanceWait::Join(awaited)) => awaited.iter().any(is_it),
            Some(RebalanceWait::Assignment(leader)) => is_it(&leader),
            Some(_) => false,
        }
    }

    /// Explains a partition that no running member has.
    pub(super) fn unassigned(&self, unread: &Unread<'_>, group: &str) -> Option<Chain> {
        let running = || unread.members.iter().copied().filter(|proc| self.world.client(*proc).is_some());
        let since = unread.since;
        if running().next().is_none() {
            let last =
                unread.members.iter().max_by_key(|proc| self.past(**proc).end().map(|end| end.from))?;
            return self.not_running(*last);
        }
        (self.no_group_coordinator(group))
            .or_else(|| self.rebalance(group, unread.members, since))
            .or_else(|| self.assigned_to_absent_member(unread, group))
            .or_else(|| running().find_map(|proc| self.not_joining(proc, group, since)))
            .or_else(|| self.unknown_partition(unread))
            .or_else(|| self.outdated_coordinator(group))
            .or_else(|| {
                unread
                    .members
                    .iter()
                    .filter(|proc| self.will_run(**proc))
                    .find_map(|proc| self.not_running(*proc))
            })
            .or_else(|| {
                let text = format!("the members of group {} are joining it again", self.qualify(group));
                Some(Chain::new(CauseKind::Rebalance, text).because(self.rebalance_trigger(group, since)?))
            })
    }

    /// Explains a coordinator that assigns partitions by outdated metadata.
    fn outdated_coordinator(&self, group: &str) -> Option<Chain> {
        let (coordinator, node) = self.coordinator(group)?;
        let reason =
            (node.image().offset < self.image()?.offset).then(|| self.no_controller_for(coordinator))??;
        let text = format!("the coordinator of group {} has outdated metadata", self.qualify(group));
        Some(Chain::new(CauseKind::StaleMetadata, text).about(self.name(coordinator)).because(reason))
    }

    /// Explains a running process that is not a working member of its group.
    fn not_joining(&self, proc: ProcId, group: &str, since: SimTime) -> Option<Chain> {
        (self.exceeded_poll_interval(proc, self.now))
            .or_else(|| self.not_running(proc))
            .or_else(|| self.blocked_in_transaction(proc, since))
            .or_else(|| self.commit_for_deleted_topic(proc))
            .or_else(|| self.no_coordinator_for(proc, group, since))
            .or_else(|| self.rejection(proc, self.error_since(proc, since)?))
    }

    /// Explains a partition of a stable group whose member does not read it.
    fn assigned_to_absent_member(&self, unread: &Unread<'_>, group: &str) -> Option<Chain> {
        let (_, view) = self.coordinator(group)?.1.group(group)?;
        let member = view.members.iter().find(|member| member.partitions.contains(&unread.partition))?;
        let Some((proc, is_current)) = self.member_process(&member.member, Some(&member.client_id)) else {
            let partition = self.partition_name(&unread.partition);
            let text = format!("group {} keeps {partition} for {}", self.qualify(group), member.client_id);
            return self.until_removed(&text, group, &member.member);
        };
        if !is_current || self.not_running(proc).is_some() {
            return self.kept_by(unread, group, proc, &member.member);
        }
        let name = self.name(proc);
        let text = format!(
            "{} is assigned to {name}, which has not taken it yet",
            self.partition_name(&unread.partition)
        );
        let chain = Chain::new(CauseKind::RebalanceHeartbeat, text).about(name);
        let not_polling = || self.not_polling(proc, self.awaited_since(group, unread.since));
        match self.not_joining(proc, group, unread.since).or_else(not_polling) {
            Some(reason) => Some(chain.because(reason)),
            None => self.next_heartbeat(chain, proc, group, unread.since),
        }
    }

    /// Returns the time from which a group has been waiting for its members, in a wait that began at `since`.
    fn awaited_since(&self, group: &str, since: SimTime) -> SimTime {
        let rebalanced_at = self.group_history(group).and_then(|history| history.rebalanced_at);
        rebalanced_at.map_or(since, |at| at.max(since))
    }

    /// Explains `chain` by a member's heartbeat interval, if that accounts for the group's wait.
    fn next_heartbeat(&self, chain: Chain, proc: ProcId, group: &str, since: SimTime) -> Option<Chain> {
        let setting = self.heartbeat_interval(proc);
        // The settings of a command are not known.
        let interval = setting.number().map_or(BLOCKS, Nanos::from_millis);

        // Each member that joins or leaves can begin another round of heartbeats.
        let changed_at = self.group_history(group).and_then(|history| Some(history.change.as_ref()?.at));
        let round = self.awaited_since(group, changed_at.map_or(since, |at| at.max(since)));

        self.accounts_for((round, interval), round)
            .then(|| chain.setting(setting).perhaps_because(self.rebalance_trigger(group, since)))
    }

    /// Explains a partition that stays with a member which is gone.
    pub(super) fn kept_by(
        &self,
        unread: &Unread<'_>,
        group: &str,
        proc: ProcId,
        member: &str,
    ) -> Option<Chain> {
        let name = self.name(proc);
        let partition = self.partition_name(&unread.partition);
        let text = format!("group {} keeps {partition} for {name}", self.qualify(group));
        let reason = self.not_running(proc).or_else(|| self.abandoned_member(proc, group))?;
        // The end of the session matters only if someone can take over then.
        if unread.members.iter().all(|it| self.not_running(*it).is_some()) {
            return Some(reason);
        }
        Some(self.until_removed(&text, group, member)?.about(name).because(reason))
    }

    /// Describes something that lasts until the coordinator gives up on a silent member.
    fn until_removed(&self, text: &str, group: &str, member: &str) -> Option<Chain> {
        let timers = self.member_timers(group, member)?;
        let end = if timers.first() == timers.session {
            "its session has expired"
        } else {
            "the rebalance times out"
        };
        Some(
            self.node_timer(
                Chain::new(CauseKind::MemberSession, format!("{text} until {end}")),
                timers.first(),
            ),
        )
    }

    /// Explains a partition that was added after the members last fetched metadata.
    fn unknown_partition(&self, unread: &Unread<'_>) -> Option<Chain> {
        let at = &unread.partition;
        let proc = unread.members.iter().copied().find(|proc| {
            self.world.client(*proc).and_then(Process::consumer).is_some_and(|consumer| {
                let metadata = consumer.metadata();
                metadata
                    .topic_by_name(&at.topic)
                    .is_some_and(|topic| metadata.partition(topic, at.partition).is_none())
            })
        })?;
        let text = format!("{} has not noticed yet that {} exists", self.name(proc), self.partition_name(at));
        let chain = Chain::new(CauseKind::NewPartition, text).about(self.name(proc));
        Some(
            chain
                .setting(self.client_setting(proc, "metadata.max.age.ms"))
                .perhaps_because(self.command_on(ApiKey::CreatePartitions, &at.topic)),
        )
    }

    pub(super) fn uses_consumer_protocol(&self, proc: ProcId) -> bool {
        self.client_value(proc, "group.protocol")
            .is_some_and(|protocol| protocol.eq_ignore_ascii_case("consumer"))
    }

    fn heartbeat_interval(&self, proc: ProcId) -> Setting {
        match self.uses_consumer_protocol(proc) {
            true => self.node_setting(None, "group.consumer.heartbeat.interval.ms"),
            false => self.client_setting(proc, "heartbeat.interval.ms"),
        }
    }

    /// Explains what the coordinator waits for before a rebalance completes.
    pub(super) fn rebalance(&self, group: &str, members: &[ProcId], since: SimTime) -> Option<Chain> {
        let (coordinator, node) = self.coordinator(group)?;
        let rebalance = format!("the rebalance of group {}", self.qualify(group));
        if let Some(chain) = self.postponed_assignment(group) {
            return Some(chain);
        }
        let (awaited, action) = match node.rebalance_wait(group)? {
            RebalanceWait::InitialDelay => {
                let chain = Chain::new(
                    CauseKind::InitialRebalanceDelay,
                    format!("{rebalance} waits for more members, since the group was empty"),
                );
                let setting = self.node_setting(Some(coordinator), "group.initial.rebalance.delay.ms");
                return Some(chain.setting(setting).perhaps_because(
                    self.departure(self.group_history(group).and_then(|it| it.departures.last()), group),
                ));
            }
            RebalanceWait::PendingJoin => {
                let reason = members.iter().filter_map(|proc| {
                    self.not_joining(*proc, group, since)
                        .or_else(|| self.interrupted_since(*proc, self.aftermath()))
                });
                let text = format!(
                    "{rebalance} waits for a client that has asked for a member id, until it joins or that id has expired"
                );
                let past = || {
                    Chain::gravest(
                        members
                            .iter()
                            .filter_map(|proc| self.disturbed_since(*proc, coordinator, self.aftermath())),
                    )
                };
                let chain = Chain::new(CauseKind::Rebalance, text)
                    .setting(self.client_setting(*members.first()?, "session.timeout.ms"));
                return Some(chain.perhaps_because(Chain::gravest(reason).or_else(past)));
            }
            RebalanceWait::Write => return self.no_group_coordinator(group),
            RebalanceWait::Join(awaited) => (awaited, "has not joined again"),
            RebalanceWait::Assignment(leader) => (vec![leader], "has not sent the assignment"),
            RebalanceWait::Revocation(awaited) => (awaited, "has not released its partitions"),
            RebalanceWait::Heartbeat(awaited) => (awaited, "has not fetched its new assignment"),
        };
        let waits_for = |name: &str| format!("{rebalance} waits for {name}, which {action}");
        let blocked =
            awaited.iter().take(16).find_map(|member| self.awaited_member(member, group, since, &waits_for));
        blocked.or_else(|| {
            let member = awaited.first()?;
            let Some((proc, _)) = self.member_process(&member.id, Some(&member.client_id)) else {
                return self.until_removed(&format!("{},", waits_for(&member.client_id)), group, &member.id);
            };
            let text = format!("{} and finds out with its next heartbeat", waits_for(self.name(proc)));
            let chain = Chain::new(CauseKind::RebalanceHeartbeat, text).about(self.name(proc));
            self.next_heartbeat(chain, proc, group, since)
        })
    }

    /// Explains a coordinator that may not compute a new assignment yet, although the last one is outdated (KIP-848).
    fn postponed_assignment(&self, group: &str) -> Option<Chain> {
        let (coordinator, node) = self.coordinator(group)?;
        let setting = self.node_setting(Some(coordinator), "group.consumer.assignment.interval.ms");
        let interval: i64 = setting.number().filter(|interval| *interval > 0)?;
        let age = self.world.wall_ms(self.world.host_of(coordinator)) - node.outdated_target(group)?;
        let text = format!(
            "group {} gets a new assignment only when the last one is old enough",
            self.qualify(group)
        );
        let chain =
            (age < interval).then(|| Chain::new(CauseKind::AssignmentInterval, text).setting(setting))?;
        if age >= 0 {
            return Some(chain);
        }
        // An earlier coordinator may have set the time.
        let at = self.coordinator_partition(GROUP_TOPIC, group);
        let change = |proc| {
            let was_wrong = self.past(proc).wrong_clock.is_some() || self.wrong_clock(proc).is_some();
            self.step_if(self.past(proc).clock.filter(|_| was_wrong))
        };
        let clocks = self.replicas_of(&at).filter_map(change);
        let step = change(coordinator).or_else(|| Chain::gravest(clocks));
        let ahead = span(Nanos::from_millis(age.unsigned_abs()));
        let text = format!("its timestamp is {ahead} ahead of the clock of {}", self.name(coordinator));
        Some(chain.perhaps_because(Some(Chain::new(CauseKind::WrongClock, text).because_of(step))))
    }

    /// Explains a member that cannot do what a rebalance waits for.
    fn awaited_member(
        &self,
        member: &AwaitedMember,
        group: &str,
        since: SimTime,
        waits_for: &dyn Fn(&str) -> String,
    ) -> Option<Chain> {
        let (proc, is_current) = self.member_process(&member.id, Some(&member.client_id))?;
        let name = self.name(proc);
        let silence = (self.not_running(proc))
            .or_else(|| (!is_current).then(|| self.abandoned_member(proc, group))?)
            .or_else(|| self.cut(proc, self.coordinator(group)?.0));
        if let Some(reason) = silence {
            let text = format!("{},", waits_for(name));
            return Some(self.until_removed(&text, group, &member.id)?.about(name).because(reason));
        }

        if let Some(reason) = self.not_polling(proc, self.awaited_since(group, since)) {
            let text = format!("{} and does so only when it polls", waits_for(name));
            let chain = Chain::new(CauseKind::MemberBusy, text).about(name);
            return Some(
                self.node_timer(chain, self.member_timers(group, &member.id)?.rebalance).because(reason),
            );
        }
        let reason =
            self.commit_before_revocation(proc).or_else(|| self.no_coordinator_for(proc, group, since))?;
        Some(Chain::new(CauseKind::Rebalance, waits_for(name)).about(name).because(reason))
    }

    /// Explains a member that keeps its partitions until its commit for them has succeeded or timed out.
    pub(super) fn commit_before_revocation(&self, proc: ProcId) -> Option<Chain> {
        let consumer = self.world.client(proc)?.consumer()?;
        consumer.assignment().find(|at| consumer.is_revoking(at))?;
        let (name, reason) = (self.name(proc), self.commit_for_deleted_topic(proc)?);
        let text = format!("{name} retries its commit before it releases its partitions");
        let chain = Chain::new(CauseKind::RevocationCommit, text).about(name);
        Some(chain.setting(self.client_setting(proc, "max.poll.interval.ms")).because(reason))
    }

    /// Explains a consumer that has a partition, but not its group's offset for it.
    pub(super) fn no_offsets(&self, proc: ProcId, group: &str, since: SimTime) -> Option<Chain> {
        let is_unstable = self.error_since(proc, since) == Some(ErrorCode::UNSTABLE_OFFSET_COMMIT);
        let pending = || self.open_transaction(&self.coordinator_partition(GROUP_TOPIC, group));
        let reason = (is_unstable.then(pending).flatten())
            .or_else(|| self.no_coordinator_for(proc, group, since))
            .or_else(pending)?;
        let text =
            format!("{} waits for the committed offsets of group {}", self.name(proc), self.qualify(group));
        Some(Chain::new(CauseKind::NoOffsets, text).about(self.name(proc)).because(reason))
    }

    /// Explains a group that has no offset for a partition which it has read before.
    pub(super) fn no_committed_offset(&self, proc: ProcId, group: &str) -> Chain {
        let name = self.qualify(group);
        if let Some(has_expired) = self.group_history(group).and_then(|history| history.offsets_expired) {
            if !has_expired {
                let command = self
                    .command_on(ApiKey::DeleteGroups, group)
                    .or_else(|| self.command_on(ApiKey::OffsetDelete, group))
                    .or_else(|| self.command(ApiKey::DeleteTopics));
                return Chain::new(
                    CauseKind::OffsetsDeleted,
                    format!("the offsets of group {name} were deleted"),
                )
                .because_of(command);
            }
            let chain = Chain::new(
                CauseKind::OffsetsExpired,
                format!("the offsets of group {name} expired while it did not use them"),
            );
            let reason = self
                .coordinator(group)
                .and_then(|(it, _)| self.wrong_clock(it))
                .or_else(|| self.interrupted_since(proc, SimTime::ZERO));
            return chain
                .setting(self.node_setting(None, "offsets.retention.minutes"))
                .perhaps_because(reason);
        }
        let chain =
            Chain::new(CauseKind::NoCommittedOffset, format!("group {name} has no committed offset for it"));
        match self.client_of(proc).map(|client| &client.kind) {
            Some(ClientKind::Consumer { commit: Commit::None, .. }) => {
                chain.setting(Setting::new("commit", "none"))
            }
            _ => {
                let lost = self.lost_records(&self.coordinator_partition(GROUP_TOPIC, group));
                let departure = || self.departure(self.group_history(group)?.departures.last(), group);
                let reason = lost.or_else(departure).or_else(|| self.no_group_coordinator(group));
                chain.because_of(reason.or_else(|| self.rebalance_trigger(group, self.aftermath())))
            }
        }
    }

    /// Explains why a consumer's commits have been failing since `since`.
    pub(crate) fn commit_failure(&self, proc: ProcId, since: SimTime) -> Chain {
        let group = self.world.client(proc).and_then(Process::group);
        let group = group.or(self.past(proc).commit_group.as_deref());
        // A commit that has timed out was sent long before it failed.
        let timeout = self.past(proc).last_timeout.filter(|it| it.deadline + RECENT >= since.mono());
        let sent = before(timeout.map_or(since, |it| since.min(SimTime(it.started.0))), RECENT);
        let chain = group.and_then(|group| {
            (self.commit_for_deleted_topic(proc))
                .or_else(|| self.not_joining(proc, group, since))
                .or_else(|| self.lost_membership(proc, group, self.recent_refusal(proc)?.error))
                .or_else(|| self.rebalance(group, &[proc], since))
                .or_else(|| self.rebalance_trigger(group, since))
                .or_else(|| self.disturbed_since(proc, self.coordinator(group)?.0, sent))
                .or_else(|| self.coordinator_change(&self.coordinator_partition(GROUP_TOPIC, group), sent))
                .or_else(|| self.interrupted_since(proc, sent))
                .or_else(|| self.foreign_group(proc, group))
        });
        chain.unwrap_or_else(Chain::unknown)
    }

    /// Explains a consumer that assigns its partitions itself, and commits for a group that has members.
    pub(super) fn foreign_group(&self, proc: ProcId, group: &str) -> Option<Chain> {
        let ClientKind::Consumer { topics, .. } = &self.client_of(proc)?.kind else { return None };
        let (_, view) = self.coordinator(group)?.1.group(group)?;
        (topics.is_empty() && !view.members.is_empty()).then(|| {
            let text = format!(
                "{} is no member of group {}, which has members",
                self.name(proc),
                self.qualify(group)
            );
            Chain::new(CauseKind::NotAMember, text)
                .about(self.name(proc))
                .setting(Setting::new("group", group))
        })
    }
}
