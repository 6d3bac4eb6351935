//! A process as the member of a group: which member it is, and what keeps it from joining or committing.

use account::{CauseKind, Setting};
use client::Process;
use scenario::ClientKind;
use wire::ErrorCode;
use wire::sans_io::Nanos;
use world::{ProcId, SimTime};

use super::{Chain, Inspector, span};

/// The time after a long poll in which its consumer still fails to commit, and joins its group again.
const REJOIN_TIME: Nanos = Nanos::from_secs(10);

impl Inspector<'_> {
    /// Returns the process behind a member, and whether that process still uses the member's id.
    pub(super) fn member_process(&self, id: &str, client_id: &str) -> Option<(ProcId, bool)> {
        let has_id = |proc| {
            let own = self.world.client(proc).and_then(|it| it.consumer()?.group_metadata());
            own.is_some_and(|own| *own.member == *id)
        };
        let known = self.history.processes().find_map(|(proc, past)| {
            let ids = [past.member.as_deref(), past.previous_member.as_deref()];
            let index = ids.iter().position(|known| *known == Some(id));
            index.map(|index| (proc, index == 0)).or_else(|| has_id(proc).then_some((proc, true)))
        });

        let (proc, is_latest) = known.or_else(|| Some((self.world.proc(client_id)?, true)))?;
        Some((proc, is_latest && (has_id(proc) || !self.is_superseded(id, proc))))
    }

    /// Returns true if the process behind a member has started again since that joined, or has joined under another id.
    fn is_superseded(&self, id: &str, proc: ProcId) -> bool {
        let mut groups =
            self.history.groups.get(&self.scenario.cluster.id).into_iter().flat_map(|it| it.values());
        groups.any(|group| {
            let mut members = group.members.iter().skip_while(|member| *member.id != *id);
            members.next().is_some_and(|member| {
                self.past(proc).start.is_some_and(|(at, _)| at > member.joined_at)
                    || members.any(|later| *later.client_id == *self.name(proc))
            })
        })
    }

    /// Describes a member that sends no heartbeats, because its process does not run or has another id by now.
    pub(super) fn silent_member(&self, proc: ProcId, is_current: bool) -> Option<Chain> {
        let state = "no longer uses that member id, and has not left the group with it";
        let abandoned = || self.since_its_end(proc, CauseKind::AbandonedMember, state);
        self.not_running(proc).or_else(|| (!is_current).then(abandoned))
    }

    pub(super) fn uses_consumer_protocol(&self, proc: ProcId) -> bool {
        self.client_value(proc, "group.protocol").is_some_and(|it| it.eq_ignore_ascii_case("consumer"))
    }

    /// Describes a running process that is not a working member of its group.
    pub(super) fn not_joining(&self, proc: ProcId, group: &str, since: SimTime) -> Option<Chain> {
        (self.exceeded_poll_interval(proc))
            .or_else(|| self.not_running(proc))
            .or_else(|| self.blocked_in_transaction(proc, since))
            .or_else(|| self.commit_for_deleted_topic(proc))
            .or_else(|| self.no_coordinator_for(proc, group, since))
            .or_else(|| self.rejection(proc, self.recent_refusal(proc)?))
    }

    /// Describes a consumer whose commits have been failing since `since`.
    pub fn commit_failure(&self, proc: ProcId, since: SimTime) -> Chain {
        let group = self.world.client(proc).and_then(Process::group);
        let chain = group.or(self.past(proc).commit_group.as_deref()).and_then(|group| {
            (self.commit_for_deleted_topic(proc))
                .or_else(|| self.not_joining(proc, group, since))
                .or_else(|| self.lost_membership(proc, group))
                .or_else(|| self.foreign_group(proc, group))
                .or_else(|| self.rebalance(group, &[proc], since))
        });
        chain.unwrap_or_else(|| self.last_attempt(proc, since))
    }

    /// Describes a consumer whose group has removed it, with the coordinator's reason.
    pub(super) fn lost_membership(&self, proc: ProcId, group: &str) -> Option<Chain> {
        let member = self.past(proc).member.as_ref()?;
        let (_, reason) = self.group_history(group)?.departures.iter().rfind(|(id, _)| id == member)?;

        let name = self.name(proc);
        Some(Chain::new(CauseKind::MemberLeft, format!("{name} is out of the group: {reason}")).about(name))
    }

    /// Describes a member whose present or last long poll takes longer than it may.
    pub(super) fn exceeded_poll_interval(&self, proc: ProcId) -> Option<Chain> {
        let past = self.past(proc);
        let setting = self.client_setting(proc, "max.poll.interval.ms");
        let limit = Nanos::from_millis(setting.number()?);
        let each = self.processing_time(proc)?;

        let polls = [past.work, past.longest_work].into_iter().flatten();
        let transaction = self.transaction_in_work(proc).zip(past.transaction.as_ref());
        let transaction = transaction
            .map(|(records, (_, from))| (*from, Nanos(each.0.saturating_mul(records as u64)), records));
        let mut all = polls.map(|work| (work.from, work.duration(), work.records)).chain(transaction);
        let (_, took, records) =
            all.find(|(from, took, _)| *took > limit && self.now <= *from + *took + REJOIN_TIME)?;

        let name = self.name(proc);
        let long_poll = || {
            let text = format!("it needs {} for the {records} records of one poll", span(took));
            let setting = match records {
                1 => Setting::new("processing", scenario::Duration(each.0)),
                _ => self.client_setting(proc, "max.poll.records"),
            };
            Chain::new(CauseKind::LongPoll, text).about(name).setting(setting)
        };
        let text = format!("{name} leaves its group whenever it does not poll for {}", span(limit));
        let chain = Chain::new(CauseKind::PollInterval, text).about(name).setting(setting);
        Some(chain.because(self.slow_record(proc).unwrap_or_else(long_poll)))
    }

    /// Describes a member that keeps its partitions until its commit for them has succeeded or timed out.
    pub(super) fn commit_before_revocation(&self, proc: ProcId) -> Option<Chain> {
        let consumer = self.world.client(proc)?.consumer()?;
        consumer.assignment().find(|at| consumer.is_revoking(at))?;
        let reason = self.commit_for_deleted_topic(proc)?;

        let name = self.name(proc);
        let text = format!("{name} retries its commit before it releases its partitions");
        let chain = Chain::new(CauseKind::RevocationCommit, text).about(name);
        Some(chain.setting(self.client_setting(proc, "max.poll.interval.ms")).because(reason))
    }

    /// Describes a client whose commits are refused, and retried, because they name a partition that no longer exists.
    pub(super) fn commit_for_deleted_topic(&self, proc: ProcId) -> Option<Chain> {
        let error = self.recent_refusal(proc)?;
        if !matches!(error, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION | ErrorCode::UNKNOWN_TOPIC_ID) {
            return None;
        }
        let consumer = self.world.client(proc)?.consumer()?;
        if let Some(at) = consumer.assignment().find(|at| self.partition_state(at).is_none()) {
            return Some(self.missing(&at.topic, Some(at.partition)));
        }

        // The partition may have been revoked since the commit began.
        let topic =
            &consumer.metadata().topics().iter().find(|topic| self.deleted_at(&topic.name).is_some())?.name;
        match self.partition_count(topic) {
            0 => Some(self.missing(topic, None)),
            _ => self.recreated(topic),
        }
    }

    /// Describes a consumer that assigns its partitions itself, and commits for a group that has members.
    pub(super) fn foreign_group(&self, proc: ProcId, group: &str) -> Option<Chain> {
        let ClientKind::Consumer { topics, .. } = &self.client_of(proc)?.kind else { return None };
        let (_, view) = self.coordinator(group)?.1.group(group)?;

        let name = self.name(proc);
        (topics.is_empty() && !view.members.is_empty()).then(|| {
            let text = format!("{name} is no member of group {}, which has members", self.qualify(group));
            Chain::new(CauseKind::NotAMember, text).about(name).setting(Setting::new("group", group))
        })
    }
}
