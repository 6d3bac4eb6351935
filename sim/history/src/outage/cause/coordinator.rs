//! Why a group or a transactional id has another coordinator than before, and what waits because of that.

use account::CauseKind;
use broker_core::coordinator::TRANSACTION_TOPIC;
use broker_core::event::ChangeReason;
use client::TopicPartition;
use wire::sans_io::Nanos;
use wire::{ApiKey, ErrorCode};
use world::SimTime;

use super::connection::Connections;
use super::{Chain, Diagnosis, before};
use crate::run::Election;

/// The time after a change in which clients may still turn to the previous coordinator: two periodic commits.
const DISCOVERY: Nanos = Nanos::from_secs(10);

impl Diagnosis<'_> {
    pub(super) fn elections(&self, at: &TopicPartition) -> &[Election] {
        self.history.leaders(self.scenario.cluster.id, at, self.now).map_or(&[], |it| &it.elections)
    }

    fn last_change(&self, at: &TopicPartition) -> Option<Election> {
        self.elections(at).iter().rfind(|it| it.previous >= 0).copied()
    }

    /// Explains why the coordinators' partition `at` has lost its leader, if it has since `since`.
    pub(super) fn coordinator_change(&self, at: &TopicPartition, since: SimTime) -> Option<Chain> {
        let change = self.last_change(at).filter(|change| change.at >= since)?;
        let previous = self.node_proc(change.previous)?;
        let text = format!("{} has ceased to be the coordinator", self.name(previous));
        let chain = Chain::new(CauseKind::CoordinatorMoved, text).about(self.name(previous));
        let command = |request| self.command_where(change.at, |it| it.has_sent(request));
        Some(match change.reason {
            ChangeReason::PreferredElection => {
                let is_its_step =
                    |step: &Chain| step.step_time().is_none_or(|at| at + DISCOVERY >= change.at);
                match command(ApiKey::ElectLeaders).filter(is_its_step) {
                    Some(step) => chain.because(step),
                    None => chain.setting(self.node_setting(None, "auto.leader.rebalance.enable")),
                }
            }
            ChangeReason::Reassignment => chain.because(command(ApiKey::AlterPartitionReassignments)?),
            ChangeReason::LogDirFailure => chain.because(self.offline_dir(previous)?),
            _ => {
                // The broker may have had other faults since.
                let fault = self.history.behind_deposition(self.scenario.cluster.id, &change);
                let fault = fault
                    .map(|it| self.interruption(it.proc, it))
                    .or_else(|| self.not_eligible(change.previous));
                let link = || self.disturbed_controller_link(previous, before(change.at, DISCOVERY));
                chain.because(fault.filter(Chain::is_explained).or_else(link)?)
            }
        })
    }

    /// Explains the latest change of any transaction coordinator since `since`.
    pub(super) fn transaction_coordinator_change(&self, since: SimTime) -> Option<Chain> {
        let partitions = self.partitions_of(TRANSACTION_TOPIC);
        Chain::gravest(partitions.filter_map(|at| self.coordinator_change(&at, since)))
    }

    /// Explains a client that the coordinator of the partition `at` has just refused, because it is new in that role.
    pub(super) fn coordinator_moved(&self, client: &Connections<'_>, at: &TopicPartition) -> Option<Chain> {
        let error = self.recent_refusal(client.proc)?.error;
        if !matches!(
            error,
            ErrorCode::NOT_COORDINATOR
                | ErrorCode::COORDINATOR_NOT_AVAILABLE
                | ErrorCode::COORDINATOR_LOAD_IN_PROGRESS
        ) {
            return None;
        }
        (self.coordinator_change(at, self.ago(DISCOVERY)))
            .or_else(|| self.uninformed(client))
            .or_else(|| self.backing_off(client, at))
    }

    /// Explains a request that its broker holds until the transaction's coordinator has verified it.
    pub(super) fn unverified(&self, client: &Connections<'_>, id: &str) -> Option<Chain> {
        let at = self.coordinator_partition(TRANSACTION_TOPIC, id);
        client.all.iter().find_map(|connection| {
            let api = connection
                .oldest_request
                .filter(|api| matches!(api, ApiKey::Produce | ApiKey::TxnOffsetCommit))?;
            let (broker, sent) =
                (self.node_behind(client.proc, connection)?, SimTime(connection.timeout?.started.0));
            // The broker has asked the one that was the coordinator when the request arrived.
            let coordinator = match self.last_change(&at).filter(|change| change.at >= sent) {
                Some(change) => self.node_proc(change.previous)?,
                None => self.leader_of(&at)?,
            };
            let reason = (self.not_serving(coordinator))
                .or_else(|| self.unreachable(broker, coordinator))
                .or_else(|| self.disturbed_since(broker, coordinator, sent))
                .or_else(|| self.delayed_frame(broker, coordinator))
                .filter(|_| broker != coordinator)?;
            let (name, coordinator) = (self.name(broker), self.name(coordinator));
            let text =
                format!("{name} holds the {api} request until {coordinator} has verified its transaction");
            Some(Chain::new(CauseKind::Unverified, text).about(name).because(reason))
        })
    }
}
