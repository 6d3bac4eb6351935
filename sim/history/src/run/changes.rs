//! Which step has changed the leader or the ISR of a partition.

use account::Cause;
use broker_core::event::{ChangeReason, PartitionState};
use wire::ApiKey;
use wire::sans_io::Nanos;
use world::{ProcId, SimTime};

use super::{Fault, NodeTraffic, Period, RunHistory, StepId};

/// The time that `kafka-leader-election` can take to start, and to reach the controller.
const TOOL_TIME: Nanos = Nanos::from_secs(10);

/// A controller has committed another leader or ISR.
#[derive(Clone, Copy, Debug)]
pub(super) struct Change {
    at: SimTime,
    controller: ProcId,
    reason: ChangeReason,
    leader: i32,
    /// The broker that has left or joined the ISR, or else lost or gained the lead.
    broker: i32,
    has_left: bool,
}

impl Change {
    /// Returns `None` if neither the leader nor the members of the ISR differ.
    pub fn between(
        at: SimTime,
        controller: ProcId,
        before: &PartitionState,
        after: &PartitionState,
        reason: ChangeReason,
    ) -> Option<Change> {
        let removed = before.isr.iter().copied().find(|id| !after.isr.contains(id));
        let removed = removed.or((after.leader < 0 && before.leader >= 0).then_some(before.leader));
        let added = after.isr.iter().copied().find(|id| !before.isr.contains(id));
        let broker = removed.or(added).or((after.leader != before.leader).then_some(after.leader))?;
        Some(Change { at, controller, reason, leader: after.leader, broker, has_left: removed.is_some() })
    }
}

impl RunHistory {
    /// Returns the step behind the last change of a partition that is not internal.
    pub fn behind_last_change(&self) -> Option<Cause> {
        let Change { at, controller, reason, leader, broker, has_left } = self.last_partition_change?;
        let (cluster, _) = self.process(controller).node?;
        let broker = self.node(cluster, broker)?;
        let leader = self.node(cluster, leader);
        let repair = |peer: ProcId| self.repair(broker, peer, SimTime::ZERO..=at);

        let step = match reason {
            ChangeReason::PreferredElection => self.election_command(at),
            ChangeReason::Reassignment => self.command(at, ApiKey::AlterPartitionReassignments),
            ChangeReason::LogDirFailure => self.broken_disk(broker, at)?.step,
            ChangeReason::UncleanElection | ChangeReason::ConfigChange => {
                let setting = self.command(at, ApiKey::IncrementalAlterConfigs);
                self.election_command(at).max(setting).max(repair(controller))
            }
            ChangeReason::AlterPartition if has_left => self.behind_lag(broker, leader?, at)?.step,
            _ if has_left => self.behind_silence(broker, controller, at)?.step,
            _ => repair(controller).max(leader.and_then(repair)),
        };
        Some(self.steps[step?].cause())
    }

    /// Returns the command that has asked for an election of a partition's leader at `at`.
    pub(crate) fn election_command(&self, at: SimTime) -> Option<StepId> {
        self.command(at, ApiKey::ElectLeaders).filter(|step| self.steps[*step].at + TOOL_TIME >= at)
    }

    /// Returns the step that has removed the last obstacle between two processes during a wait.
    pub(crate) fn repair(&self, from: ProcId, to: ProcId, wait: Period) -> Option<StepId> {
        let faults = self.faults_on_traffic(from, to, NodeTraffic::Any);
        let ended = faults.filter(|it| it.is_harmful() && it.until.is_some_and(|at| wait.contains(&at)));
        ended.max_by_key(|it| it.until)?.ended_by
    }

    /// Returns the fault that makes operations on a node's disk fail at a time.
    pub(crate) fn broken_disk(&self, node: ProcId, at: SimTime) -> Option<Fault> {
        self.faults_of(node).rfind(|it| it.breaks_disk() && it.overlaps(&(at..=at)))
    }
}
