//! The state of the controllers' quorum, and of a broker's path to the active controller.

use account::CauseKind;
use broker_core::net::{ChannelId, Peer};
use broker_core::raft::ReplicaKey;
use checkers::Checker;
use world::{ProcId, ProcState};

use super::{Chain, Inspector};
use crate::run::NodeTraffic;

impl Inspector<'_> {
    pub(super) fn controllers(&self) -> impl Iterator<Item = ProcId> + Clone {
        let controllers = self.scenario.cluster.nodes.iter().filter(|node| node.controller);
        controllers.filter_map(|node| self.node_proc(node.id))
    }

    /// Returns the leader of the highest epoch that has one, unless it is paused.
    pub(super) fn quorum_leader(&self) -> Option<ProcId> {
        let rafts = self.controllers().filter_map(|proc| Some((proc, self.world.node(proc)?.raft())));
        let (leader, _) = rafts.filter(|(_, raft)| raft.is_leader()).max_by_key(|(_, raft)| raft.epoch())?;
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

    /// Describes a voter that cannot vote at all.
    fn absent_voter(&self, proc: ProcId, key: Option<ReplicaKey>) -> Option<Chain> {
        self.not_running(proc).or_else(|| {
            let node = self.world.node(proc)?;
            let own = ReplicaKey::new(node.config().node_id, node.raft().directory_id());
            let state = "has a new directory id, and is no voter with it";
            (!key?.matches(own)).then(|| self.since_its_end(proc, CauseKind::NotAVoter, state))
        })
    }

    /// Describes a quorum that commits nothing.
    pub(super) fn no_quorum(&self) -> Option<Chain> {
        let voters = self.voters();
        let majority = voters.len() / 2 + 1;
        let absent = Vec::from_iter(voters.iter().map(|(proc, key)| self.absent_voter(*proc, *key)));
        let missing_for = |center: ProcId| -> Vec<Chain> {
            let each = voters.iter().zip(&absent);
            each.filter_map(|((voter, _), absent)| {
                absent.clone().or_else(|| self.unreachable_for(*voter, center, NodeTraffic::Quorum))
            })
            .collect()
        };
        if self.quorum_leader().is_some_and(|leader| voters.len() - missing_for(leader).len() >= majority) {
            return None;
        }

        let missing = voters.iter().map(|(proc, _)| missing_for(*proc)).min_by_key(Vec::len)?;
        let present = voters.len() - missing.len();
        if present >= majority {
            let election = Chain::new(CauseKind::QuorumElection, "the controllers are electing a leader");
            return Some(election.because(Chain::latest(missing)));
        }
        let text = match voters.len() {
            1 => "there is no active controller".to_owned(),
            all => format!("the controller quorum needs {majority} of its {all} voters, and has {present}"),
        };
        Some(
            Chain::new(CauseKind::NoQuorum, text)
                .shortfall(present, majority)
                .because(Chain::together(missing)),
        )
    }

    /// Describes what keeps metadata from a broker.
    pub(super) fn no_controller_for(&self, broker: ProcId) -> Option<Chain> {
        self.no_controller_response(broker, NodeTraffic::Quorum)
    }

    /// Describes what keeps the active controller's responses to some traffic from a broker.
    pub(super) fn no_controller_response(&self, broker: ProcId, traffic: NodeTraffic) -> Option<Chain> {
        self.no_quorum().or_else(|| {
            let leader = self.quorum_leader()?;
            self.unreachable_for(broker, leader, traffic)
                .or_else(|| self.foreign_metadata(broker, leader))
                .or_else(|| self.awaits_former_controller(broker, leader, traffic))
        })
    }

    /// Describes a request that has gone to another controller, because its channel remembered that one.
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

        let text = format!(
            "{} still waits for {}, the former active controller",
            self.name(broker),
            self.name(former)
        );
        let reason = self.not_running(former).or_else(|| self.unreachable(broker, former));
        Some(Chain::new(CauseKind::ControllerRequest, text).because(reason))
    }

    /// Describes a broker whose metadata log does not belong to that of the controller.
    fn foreign_metadata(&self, broker: ProcId, leader: ProcId) -> Option<Chain> {
        let own = self.world.node(broker)?;
        let theirs = self.world.node(leader)?;
        if own.cluster_id() != theirs.cluster_id() {
            let name = self.name(broker);
            let text = format!("{name} has another cluster id than {}", self.name(leader));
            return Some(Chain::new(CauseKind::ClusterId, text).about(name));
        }
        self.lost_metadata().filter(|_| own.image().offset >= theirs.raft().log_end_offset())
    }

    /// Describes a quorum that a checker has seen lose committed metadata.
    pub(super) fn lost_metadata(&self) -> Option<Chain> {
        let mut findings = self.run.checkers_of(self.scenario.cluster.id).findings.iter();
        (findings.any(|found| found.violation.checker == Checker::CommittedMetadataNeverLost))
            .then(|| Chain::new(CauseKind::MetadataLost, "the controllers have lost the cluster's metadata"))
    }
}
