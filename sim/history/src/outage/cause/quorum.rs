//! Why there is no active controller, or a broker does not reach it.

use account::CauseKind;
use broker_core::net::{ChannelId, Peer};
use broker_core::raft::{Raft, ReplicaKey};
use checkers::Checker;
use world::{ProcId, ProcState, SimTime};

use super::{Chain, Diagnosis};
use crate::run::NodeTraffic;

impl Diagnosis<'_> {
    pub(super) fn controllers(&self) -> impl Iterator<Item = ProcId> + Clone {
        let controllers = self.scenario.cluster.nodes.iter().filter(|node| node.controller);
        controllers.filter_map(|node| self.node_proc(node.id))
    }

    fn rafts(&self) -> impl Iterator<Item = (ProcId, &Raft)> {
        self.controllers().filter_map(|proc| Some((proc, self.world.node(proc)?.raft())))
    }

    /// Returns the leader of the highest epoch that has one, unless it is paused.
    pub(super) fn quorum_leader(&self) -> Option<ProcId> {
        let leaders = self.rafts().filter(|(_, raft)| raft.is_leader());
        let (leader, _) = leaders.max_by_key(|(_, raft)| raft.epoch())?;
        (self.world.state(leader) != ProcState::Paused).then_some(leader)
    }

    fn voters(&self) -> Vec<(ProcId, Option<ReplicaKey>)> {
        let rafts =
            self.running_nodes().map(|(_, node)| node.raft()).filter(|raft| !raft.voters().is_empty());
        match rafts.max_by_key(|raft| (raft.epoch(), raft.log_end_offset())) {
            Some(raft) => {
                let voters = raft.voters().nodes().iter();
                voters.filter_map(|voter| Some((self.node_proc(voter.key.id)?, Some(voter.key)))).collect()
            }
            None => self.controllers().map(|proc| (proc, None)).collect(),
        }
    }

    /// Explains a voter that cannot vote at all.
    fn absent_voter(&self, proc: ProcId, key: Option<ReplicaKey>) -> Option<Chain> {
        self.not_running(proc).or_else(|| {
            let (name, node) = (self.name(proc), self.world.node(proc)?);
            let own = ReplicaKey::new(node.config().node_id, node.raft().directory_id());
            key.filter(|key| !key.matches(own)).map(|_| {
                let text = format!("{name} has a new directory id, and is no voter with it");
                Chain::new(CauseKind::NotAVoter, text)
                    .about(name)
                    .because_of(self.step_if(self.past(proc).new_disk()))
            })
        })
    }

    /// Explains why the quorum commits nothing.
    pub(super) fn no_quorum(&self) -> Option<Chain> {
        let (voters, leader) = (self.voters(), self.quorum_leader());
        let majority = voters.len() / 2 + 1;
        let absent: Vec<Option<Chain>> =
            voters.iter().map(|(proc, key)| self.absent_voter(*proc, *key)).collect();
        let missing_for = |center: ProcId| -> Vec<Chain> {
            let each = voters.iter().zip(&absent);
            each.filter_map(|((voter, _), absent)| {
                absent.clone().or_else(|| self.unreachable_for(*voter, center, NodeTraffic::Quorum))
            })
            .collect()
        };
        if leader.is_some_and(|leader| voters.len() - missing_for(leader).len() >= majority) {
            return None;
        }
        let missing = voters.iter().map(|(proc, _)| missing_for(*proc)).min_by_key(Vec::len)?;
        let present = voters.len() - missing.len();
        if present >= majority {
            return Some(self.election(missing));
        }
        let text = match voters.len() {
            1 => "there is no active controller".to_owned(),
            all => format!("the controller quorum needs {majority} of its {all} voters, and has {present}"),
        };
        Some(
            Chain::new(CauseKind::NoQuorum, text)
                .shortfall(present, majority)
                .because_of(Chain::together(missing)),
        )
    }

    /// Explains a quorum that has a majority but no leader.
    fn election(&self, missing: Vec<Chain>) -> Chain {
        let cluster = self.scenario.cluster.id;
        let activated = self.history.failovers.get(&cluster).copied().flatten().unwrap_or(SimTime::ZERO);
        let since = *self.history.before_election(cluster, activated..=self.now).start();
        let pairs = || self.controllers().flat_map(|a| self.controllers().map(move |b| (a, b)));
        let past = pairs().filter_map(|(a, b)| self.disturbed_since(a, b, since));
        let slow = || pairs().find_map(|(a, b)| self.slow_disk(a).or_else(|| self.slow_network(a, b)));
        let reason = Chain::gravest(missing.into_iter().chain(past)).or_else(slow);
        Chain::new(CauseKind::QuorumElection, "the controllers are electing a leader".to_owned())
            .because_of(reason)
    }

    /// Explains why a broker gets no metadata.
    pub(super) fn no_controller_for(&self, broker: ProcId) -> Option<Chain> {
        self.no_controller_response(broker, NodeTraffic::Quorum)
    }

    /// Explains why some traffic of a broker gets no response from the active controller.
    pub(super) fn no_controller_response(&self, broker: ProcId, traffic: NodeTraffic) -> Option<Chain> {
        if let Some(quorum) = self.no_quorum() {
            // A quorum would not help a broker that an earlier fault has cut off from all other controllers.
            let others = self.controllers().filter(|it| *it != broker);
            let cuts: Option<Vec<Chain>> = others.map(|it| self.cut(broker, it)).collect();
            let isolation = cuts.and_then(Chain::gravest).filter(|it| it.step_order() < quorum.step_order());
            return isolation.or(Some(quorum));
        }

        let leader = self.quorum_leader()?;
        self.unreachable_for(broker, leader, traffic)
            .or_else(|| self.foreign_metadata(broker, leader))
            .or_else(|| self.awaits_former_controller(broker, leader, traffic))
    }

    /// Explains a request that has gone to a silent controller, because its channel remembered that one.
    fn awaits_former_controller(
        &self,
        broker: ProcId,
        leader: ProcId,
        traffic: NodeTraffic,
    ) -> Option<Chain> {
        let channel = match traffic {
            NodeTraffic::IsrChanges => ChannelId::AlterPartition,
            NodeTraffic::Session => ChannelId::Heartbeat,
            _ => return None,
        };
        let Peer::Controller(id) = self.world.node(broker)?.awaited_controller(channel)? else { return None };
        let former = self.node_proc(id).filter(|former| *former != leader)?;

        let fault = self.out_of_touch(broker, [former].into_iter(), self.aftermath())?;
        let text = format!(
            "{} still waits for {}, the former active controller",
            self.name(broker),
            self.name(former)
        );
        Some(Chain::new(CauseKind::ControllerRequest, text).because(fault))
    }

    /// Explains a broker whose metadata log does not belong to that of the controller.
    fn foreign_metadata(&self, broker: ProcId, leader: ProcId) -> Option<Chain> {
        let (own, theirs) = (self.world.node(broker)?, self.world.node(leader)?);
        let (name, controller) = (self.name(broker), self.name(leader));
        if own.cluster_id() != theirs.cluster_id() {
            let text = format!("{name} has another cluster id than {controller}");
            let disks = [broker, leader].into_iter().filter_map(|proc| self.replaced_disk(proc));
            return Some(
                Chain::new(CauseKind::ClusterId, text).about(name).because_of(Chain::gravest(disks)),
            );
        }
        self.lost_metadata().filter(|_| own.image().offset >= theirs.raft().log_end_offset())
    }

    /// Explains a quorum that has lost committed metadata.
    pub(super) fn lost_metadata(&self) -> Option<Chain> {
        let mut findings = self.sources.run.checkers_of(self.scenario.cluster.id).findings.iter();
        findings
            .any(|found| found.violation.checker == Checker::CommittedMetadataNeverLost)
            .then(|| self.replaced_controllers())?
    }

    pub(super) fn replaced_controllers(&self) -> Option<Chain> {
        let disks =
            Chain::together(self.controllers().filter_map(|proc| self.replaced_disk(proc)).collect())?;
        Some(
            Chain::new(
                CauseKind::MetadataLost,
                "the controllers have lost the cluster's metadata".to_owned(),
            )
            .because(disks),
        )
    }

    /// Explains a request for the controller that a fault has swallowed, so that it waits for its timeout.
    pub(super) fn lost_controller_request(&self) -> Option<Chain> {
        let brokers = self.running_nodes().filter(|(_, node)| node.replicas().is_some());
        let faults =
            brokers.filter_map(|(broker, _)| self.out_of_touch(broker, self.controllers(), self.aftermath()));
        let text = "the brokers have not had the controller's response yet".to_owned();
        Some(Chain::new(CauseKind::ControllerRequest, text).because(Chain::gravest(faults)?))
    }

    /// Explains why a broker's exchange with the controllers was interrupted since `since`, or is slow.
    pub(super) fn disturbed_controller_link(&self, broker: ProcId, since: SimTime) -> Option<Chain> {
        // Brokers turn to a standby only when they look for a new active controller.
        let has_failed_over = self.history.failovers.get(&self.scenario.cluster.id) >= Some(&Some(since));
        let only = self.quorum_leader().filter(|_| !has_failed_over);
        let asked = self.controllers().filter(|it| only.is_none_or(|active| active == *it));
        let past = asked.filter_map(|controller| self.disturbed_since(broker, controller, since));
        let own = [self.interrupted_since(broker, since), self.disk_slow_since(broker, since)];
        Chain::gravest(past.chain(own.into_iter().flatten())).or_else(|| {
            let leader = self.quorum_leader()?;
            self.slow_network(broker, leader)
                .or_else(|| self.slow_disk(leader))
                .or_else(|| self.slow_disk(broker))
        })
    }
}
