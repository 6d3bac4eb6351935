//! The state in which `auto.offset.reset` has given a consumer its position.

use account::{CauseKind, Setting};
use client::{ResetReason, TopicPartition};
use scenario::{ClientKind, Commit};
use world::{ProcId, SimTime};

use super::{Chain, Inspector};

#[derive(Clone)]
pub(crate) struct LostPosition {
    pub at: SimTime,
    pub proc: ProcId,
    pub partition: TopicPartition,
    pub from: i64,
    pub to: i64,
    pub reason: ResetReason,
}

impl Inspector<'_> {
    /// Describes a position that `auto.offset.reset` has replaced.
    pub fn lost_position(&self, lost: &LostPosition, group: Option<&str>) -> Chain {
        let name = self.name(lost.proc);
        let partition = self.partition_name(&lost.partition);
        let shorter = || {
            let text = format!("the log of {partition} no longer reaches that offset");
            Chain::new(CauseKind::LogShorter, text).because(self.recreated(&lost.partition.topic))
        };
        let reason = match (lost.reason, group) {
            (ResetReason::Start, Some(group)) => self.no_committed_offset(lost.proc, group),
            _ => self.deleted_records(&lost.partition, Some(lost.from)).unwrap_or_else(shorter),
        };

        let text = format!("{name} moves from offset {} to {} of {partition}", lost.from, lost.to);
        let setting = self.client_setting(lost.proc, "auto.offset.reset");
        Chain::new(CauseKind::OffsetReset, text).about(name).setting(setting).because(reason)
    }

    /// Describes the deletion of a partition's first records, unless `offset` is beyond them.
    pub(super) fn deleted_records(&self, at: &TopicPartition, offset: Option<i64>) -> Option<Chain> {
        let leader = self.leader_of(at);
        let log = leader.and_then(|leader| self.replica(leader, at)?.log);
        let is_deleted = log.zip(offset).is_none_or(|(log, offset)| offset < log.log_start_offset());
        let by_retention =
            self.history.deletions.get(&(self.scenario.cluster.id, at.clone())).filter(|_| is_deleted)?;

        let partition = self.partition_name(at);
        if !by_retention {
            let text = format!("records of {partition} were deleted before they were read");
            return Some(Chain::new(CauseKind::RecordsDeleted, text));
        }

        let by_size = log.is_some_and(|log| log.config().retention_bytes >= 0);
        let limit = self.topic_setting(&at.topic, if by_size { "retention.bytes" } else { "retention.ms" });
        let clock = || leader.and_then(|it| self.wrong_clock(it)).or_else(|| self.old_timestamps(&at.topic));
        let text = format!("retention has deleted records of {partition} before they were read");
        let chain = Chain::new(CauseKind::Retention, text).about(&at.topic).setting(limit);
        Some(chain.because((!by_size).then(clock).flatten()))
    }

    /// Describes a producer of a topic whose clock is behind.
    fn old_timestamps(&self, topic: &str) -> Option<Chain> {
        let writes =
            |kind: &ClientKind| matches!(kind, ClientKind::Producer { topic: own, .. } if own == topic);
        let producers = self.scenario.local_clients().filter(|client| writes(&client.kind));
        let processes =
            producers.flat_map(|client| client.processes()).filter_map(|name| self.world.proc(&name));
        let behind =
            processes.filter(|proc| self.clock_skew(*proc) < 0).min_by_key(|proc| self.clock_skew(*proc))?;

        let text = format!("retention goes by the timestamps that {} gives its records", self.name(behind));
        Some(Chain::new(CauseKind::OldTimestamps, text).about(topic).because(self.wrong_clock(behind)?))
    }

    /// Describes a group that has no offset for a partition which it has read before.
    fn no_committed_offset(&self, proc: ProcId, group: &str) -> Chain {
        let name = self.qualify(group);
        match self.group_history(group).and_then(|history| history.offsets_expired) {
            Some(true) => {
                let text = format!("the offsets of group {name} expired while it did not use them");
                let clock =
                    self.coordinator(group).and_then(|(coordinator, _)| self.wrong_clock(coordinator));
                let retention = self.node_setting(None, "offsets.retention.minutes");
                Chain::new(CauseKind::OffsetsExpired, text).setting(retention).because(clock)
            }
            Some(false) => {
                Chain::new(CauseKind::OffsetsDeleted, format!("the offsets of group {name} were deleted"))
            }
            None => {
                let text = format!("group {name} has no committed offset for it");
                let chain = Chain::new(CauseKind::NoCommittedOffset, text);
                match self.client_of(proc).map(|client| &client.kind) {
                    Some(ClientKind::Consumer { commit: Commit::None, .. }) => {
                        chain.setting(Setting::new("commit", "none"))
                    }
                    _ => chain.because(self.past(proc).failure.as_ref().and_then(|it| it.state.clone())),
                }
            }
        }
    }

    /// Returns true if a step has started a process, as opposed to the start of the scenario.
    pub fn is_started_by_step(&self, proc: ProcId) -> bool {
        // The first step has the same time as the start of the scenario's clients.
        let past = self.past(proc);
        let starts_at_once = self.client_of(proc).is_some_and(|it| !it.starts_later);
        past.start.is_some_and(|(_, step)| step.is_some()) && (!starts_at_once || past.end().is_some())
    }

    /// Returns the number of records that a first position leaves unread: those that `auto.offset.reset` has passed
    /// over, or else those that retention has deleted.
    pub fn records_before(&self, first: &LostPosition) -> u64 {
        let key = (self.scenario.cluster.id, first.partition.clone());
        match self.records_passed_over(first) {
            Some(0) if self.history.deletions.get(&key) == Some(&true) => first.to as u64,
            passed => passed.unwrap_or(0),
        }
    }

    fn records_passed_over(&self, first: &LostPosition) -> Option<u64> {
        let leader = self.world.node_view(self.leader_of(&first.partition)?)?;
        let log = leader.log(&first.partition.topic, first.partition.partition)?;
        Some((first.to - log.start).max(0) as u64)
    }

    /// Describes a first position with records before it.
    pub fn first_position(&self, first: &LostPosition, group: &str) -> Chain {
        let name = self.name(first.proc);
        let partition = self.partition_name(&first.partition);
        if self.records_passed_over(first) == Some(0) {
            let text = format!("{partition} begins at offset {} when {name} first reads it", first.to);
            let reason = self.deleted_records(&first.partition, Some(0));
            return Chain::new(CauseKind::FirstPosition, text).about(name).because(reason);
        }

        let group = self.qualify(group);
        let text = format!(
            "group {group} has no committed offset for {partition}, so {name} starts at offset {}",
            first.to
        );
        let start = self.past(first.proc).start.filter(|_| self.is_started_by_step(first.proc));
        Chain::new(CauseKind::FirstPosition, text)
            .about(name)
            .since(start.map(|(at, _)| at))
            .setting(self.client_setting(first.proc, "auto.offset.reset"))
    }
}
