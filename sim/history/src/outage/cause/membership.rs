//! Which process is behind a member of a group, and why members have joined or left.

use account::{CauseKind, Setting, VerbKind};
use broker_core::coordinator::GROUP_TOPIC;
use client::workload::PoisonEffect;
use scenario::ClientKind;
use wire::sans_io::Nanos;
use wire::{ApiKey, ErrorCode};
use world::{ProcId, SimTime};

use super::{Chain, Diagnosis, before, span};
use crate::run::{MemberChange, RECENT, StepRecord};

/// The time for which a group may keep a member of a process that has ended: a rebalance, and then a session.
const LONGEST_SESSION: Nanos = Nanos::from_secs(345);
/// The time for which a change of a group can be the reason for what its members see.
const REBALANCE_TIME: Nanos = Nanos::from_secs(10);
/// The time that a `remove_member` step can take to reach the coordinator.
const REMOVAL_TIME: Nanos = Nanos::from_secs(5);

impl Diagnosis<'_> {
    /// Returns the process behind a member, and whether the member belongs to its present incarnation.
    pub(super) fn member_process(&self, id: &str, client_id: Option<&str>) -> Option<(ProcId, bool)> {
        let own_id = |proc| Some(self.world.client(proc)?.consumer()?.group_metadata()?.member);
        let known = self.history.processes().find_map(|(proc, past)| {
            let ids = [past.member.as_deref(), past.previous_member.as_deref()];
            let index = ids.iter().position(|known| *known == Some(id));
            index.map(|index| (proc, index == 0)).or_else(|| (*own_id(proc)? == *id).then_some((proc, true)))
        });
        let (proc, is_current) = known.or_else(|| Some((self.world.proc(client_id?)?, true)))?;
        Some((
            proc,
            is_current && (own_id(proc).is_some_and(|own| *own == *id) || !self.is_superseded(id, proc)),
        ))
    }

    /// Returns true if the process behind a member has started again since that joined, or has joined under another id.
    fn is_superseded(&self, id: &str, proc: ProcId) -> bool {
        let mut groups =
            self.history.groups.get(&self.scenario.cluster.id).into_iter().flat_map(|it| it.values());
        groups.any(|group| {
            let mut members = group.members.iter().skip_while(|member| *member.member != *id);
            members.next().is_some_and(|joined| {
                self.past(proc).start.is_some_and(|(at, _)| at > joined.at)
                    || members.any(|later| later.client_id.as_deref() == Some(self.name(proc)))
            })
        })
    }

    /// Explains a member that no longer belongs to the running process which has created it.
    pub(super) fn abandoned_member(&self, proc: ProcId, group: &str) -> Option<Chain> {
        let (name, end) = (self.name(proc), self.past(proc).end());
        let restart = end.filter(|end| end.until.is_none_or(|until| until >= self.ago(LONGEST_SESSION)));
        restart.map(|end| self.interruption(proc, end)).or_else(|| {
            let reason = (self.interrupted_since(proc, self.aftermath()))
                .or_else(|| self.exceeded_poll_interval(proc, self.now))
                .or_else(|| self.disturbed_since(proc, self.coordinator(group)?.0, self.aftermath()))
                .or_else(|| Some(self.interruption(proc, end?)))?;
            let text = format!("{name} has given up that member id without leaving the group");
            Some(Chain::new(CauseKind::AbandonedMember, text).about(name).because(reason))
        })
    }

    /// Explains a consumer that gets `error` because its group has removed it.
    pub(super) fn lost_membership(&self, proc: ProcId, group: &str, error: ErrorCode) -> Option<Chain> {
        // A group of the consumer protocol becomes a classic one when only classic members are left.
        if !matches!(
            error,
            ErrorCode::UNKNOWN_MEMBER_ID
                | ErrorCode::GROUP_ID_NOT_FOUND
                | ErrorCode::FENCED_MEMBER_EPOCH
                | ErrorCode::STALE_MEMBER_EPOCH
                | ErrorCode::ILLEGAL_GENERATION
        ) {
            return None;
        }
        let (history, past) = (self.group_history(group)?, self.past(proc));
        let own = history.departures.iter().rfind(|change| past.member.as_ref() == Some(&change.member));
        let lost = || {
            let is_known = history.members.iter().any(|joined| past.member.as_ref() == Some(&joined.member));
            let at = self.coordinator_partition(GROUP_TOPIC, group);
            let reason = self.lost_records(&at).or_else(|| self.coordinator_change(&at, self.aftermath()));
            let text =
                format!("the coordinator of group {} does not know {}", self.qualify(group), self.name(proc));
            (is_known && matches!(error, ErrorCode::UNKNOWN_MEMBER_ID | ErrorCode::GROUP_ID_NOT_FOUND))
                .then_some(Chain::new(CauseKind::MemberUnknown, text).because(reason?))
        };
        // A member that was paused finds out only now.
        (self.departure(own, group))
            .or_else(|| self.interrupted_since(proc, self.ago(REBALANCE_TIME)))
            .or_else(|| self.foreign_group(proc, group))
            .or_else(|| self.rebalance_trigger(group, self.now))
            .or_else(lost)
    }

    /// Explains why a group has begun to rebalance, if that was not long before `since`.
    pub(super) fn rebalance_trigger(&self, group: &str, since: SimTime) -> Option<Chain> {
        let (history, since) = (self.group_history(group)?, before(since, REBALANCE_TIME));
        let is_recent = |change: &&MemberChange| change.at >= since;
        let mut departures = history.departures.iter().rev().filter(is_recent);
        (departures.find_map(|change| self.departure(Some(change), group)))
            .or_else(|| self.arrival(history.change.as_ref().filter(is_recent)?))
            .or_else(|| {
                history.rebalanced_at.filter(|at| *at >= since)?;
                let partition = self.coordinator_partition(GROUP_TOPIC, group);
                self.coordinator_change(&partition, since).or_else(|| self.changed_topics(group))
            })
    }

    fn arrival(&self, change: &MemberChange) -> Option<Chain> {
        let (proc, _) = self
            .member_process(&change.member, change.client_id.as_deref())
            .filter(|_| change.reason.is_none())?;
        let name = self.name(proc);
        let reason = (self.exceeded_poll_interval(proc, change.at))
            .or_else(|| self.interrupted_since(proc, self.aftermath()))
            .or_else(|| self.last_start(proc));
        let chain = Chain::new(CauseKind::MemberJoined, format!("{name} has joined the group")).about(name);
        Some(match reason {
            Some(reason) => chain.because(reason),
            None => chain.setting(Setting::named(format!("clients.{}", self.client_of(proc)?.name))),
        })
    }

    /// Explains a rebalance without a change of members by the last change of a topic that they subscribe to.
    fn changed_topics(&self, group: &str) -> Option<Chain> {
        let topics = self.scenario.clients.iter().flat_map(|client| match &client.kind {
            ClientKind::Consumer { group: Some(own), topics, .. } if own == group => topics.as_slice(),
            ClientKind::Transactional { group: own, from, .. } if own == group => std::slice::from_ref(from),
            _ => &[],
        });
        let changes =
            topics.flat_map(|topic| [self.deletion(topic), self.command_on(ApiKey::CreatePartitions, topic)]);
        let text = format!("the partitions that group {} subscribes to have changed", self.qualify(group));
        Some(Chain::new(CauseKind::TopicsChanged, text).because(Chain::gravest(changes.flatten())?))
    }

    /// Explains why a member has left its group, or was removed.
    pub(super) fn departure(&self, change: Option<&MemberChange>, group: &str) -> Option<Chain> {
        let change = change?;
        let (proc, _) = self.member_process(&change.member, change.client_id.as_deref())?;
        let membership = change.joined..=change.at;
        let expiry = self.history.member_expiry(&change.member, membership.clone());
        let fault = self.history.behind_departure(&change.member, proc, membership);

        let is_removal = |step: &StepRecord| {
            step.verb == VerbKind::RemoveMember && (step.at..=step.at + REMOVAL_TIME).contains(&change.at)
        };
        let removal = self.history.steps.iter().rposition(is_removal).filter(|_| expiry.is_none());
        let reason = (self.step_if(removal))
            .or_else(|| fault.map(|it| self.interruption(it.proc, it)).filter(Chain::is_explained))
            .or_else(|| self.exceeded_poll_interval(proc, change.at))
            .or_else(|| self.asked_to_stop(proc).filter(|_| self.client_of(proc).is_none()))
            .or_else(|| {
                let since = before(change.at, REBALANCE_TIME);
                let limit = self.client_duration(proc, "max.poll.interval.ms");
                let blocked = self.blocked_since(proc, since)?;
                let is_overdue =
                    blocked.step_time().zip(limit).is_some_and(|(at, limit)| at + limit <= change.at);
                match expiry.is_none() && is_overdue {
                    false => Some(blocked),
                    true => Some(
                        self.poll_interval(proc)?
                            .perhaps_because(Some(self.blocked_by_one_fault(proc, since)?)),
                    ),
                }
            })
            .or_else(|| {
                // A new coordinator starts each session anew, and the member may not have found it in time.
                let since = before(*expiry?.silence().start(), RECENT);
                (self.coordinator_change(&self.coordinator_partition(GROUP_TOPIC, group), since))
                    .or_else(|| self.intercepted(proc, since))
                    .or_else(|| self.slow_network(proc, self.coordinator(group)?.0))
            })?;

        let name = self.name(proc);
        let text = format!("{name} is out of the group: {}", change.reason.as_deref().unwrap_or_default());
        Some(Chain::new(CauseKind::MemberLeft, text).about(name).because(reason))
    }

    fn poll_interval(&self, proc: ProcId) -> Option<Chain> {
        let name = self.name(proc);
        let limit = self.client_duration(proc, "max.poll.interval.ms")?;
        let text = format!("{name} leaves its group whenever it does not poll for {}", span(limit));
        Some(
            Chain::new(CauseKind::PollInterval, text)
                .about(name)
                .setting(self.client_setting(proc, "max.poll.interval.ms")),
        )
    }

    /// Explains a member whose poll, in progress at `at` or just before, takes longer than it may.
    pub(super) fn exceeded_poll_interval(&self, proc: ProcId, at: SimTime) -> Option<Chain> {
        let (name, past) = (self.name(proc), self.past(proc));
        let limit = self.client_duration(proc, "max.poll.interval.ms")?;
        let is_excessive = |from: SimTime, took: Nanos| {
            took > limit && from + limit <= at && at <= from + took + Nanos::from_secs(10)
        };
        let polls = [past.work, past.longest_work]
            .into_iter()
            .flatten()
            .map(|work| (work.from, work.duration(), work.records));
        let transaction = self.transaction_in_work(proc).zip(past.transaction.as_ref());
        let transaction =
            transaction.map(|((records, each), (_, from))| (*from, Nanos(each.0 * records as u64), records));
        let (_, took, records) =
            polls.chain(transaction).find(|(from, took, _)| is_excessive(*from, *took))?;
        let chain = self.poll_interval(proc)?;
        let each = self.processing_time(proc)?;
        Some(chain.because(self.poisoned_poll(proc, took, records).unwrap_or_else(|| {
            let text = format!(
                "it needs {} for the {records} records of one poll, {} for each",
                span(took),
                span(each)
            );
            let setting = match records {
                1 => Setting::new("processing", scenario::Duration(each.0)),
                _ => self.client_setting(proc, "max.poll.records"),
            };
            Chain::new(CauseKind::LongPoll, text).about(name).setting(setting)
        })))
    }

    /// Explains a poll that has taken long because one of its records does.
    fn poisoned_poll(&self, proc: ProcId, took: Nanos, records: usize) -> Option<Chain> {
        let usual = self.processing_time(proc)?.0.saturating_mul(records as u64);
        self.client_of(proc)?.poison.iter().find_map(|(message, effect)| match effect {
            PoisonEffect::Slow(time) if usual < took.0 && *time <= took => {
                let text = format!("it needs {} to process {message}", span(*time));
                Some(
                    Chain::new(CauseKind::SlowRecord, text)
                        .about(self.name(proc))
                        .setting(Setting::named(format!("poison.{message}"))),
                )
            }
            _ => None,
        })
    }
}
