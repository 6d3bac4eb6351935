//! Voters whose disks lost metadata or votes, and the elections in which they took part.
//!
//! Raft assumes that a voter keeps what it has synced. Every majority of an election overlaps the majority that committed
//! a record, so a record can be lost only if a voter that held it lost it, and then voted. A power loss takes nothing that
//! was synced. It counts only for a quorum of one, which commits before its flush (`scenarios/anomalies/A11.json`).

use std::collections::VecDeque;

use broker_core::event::Event;
use wire::sorted::SortedMap;
use world::SimTime;

use super::Exemption;
use super::clock::Clock;
use super::copies::{DiskFault, FaultKind};

/// The number of affected elections that are kept. Findings follow their election closely.
const KEPT_ELECTIONS: usize = 32;

/// The metadata and votes that a fault may have destroyed on a node.
#[derive(Clone, Copy, Debug)]
struct Damage {
    node: i32,
    fault: DiskFault,
    /// Records below this offset may be lost.
    log_end: i64,
    /// Votes up to this epoch may be lost; -1 if none can be.
    epoch: i32,
}

#[derive(Clone, Debug, Default)]
struct Node {
    log_end: i64,
    epoch: i32,
    /// The latest fault of each kind.
    damage: Vec<Damage>,
}

/// An election that was won with the vote of a damaged voter.
#[derive(Clone, Copy, Debug)]
struct Election {
    epoch: i32,
    at: SimTime,
    damage: Damage,
}

/// The evidence for findings about the quorum.
#[derive(Clone, Debug, Default)]
pub struct Voters {
    nodes: SortedMap<i32, Node>,
    /// The highest high watermark of a quorum of one.
    committed_alone: i64,
    elections: VecDeque<Election>,
}

impl Voters {
    /// Tracks a node's log end offset and epoch, and records elections.
    pub fn on_event(&mut self, id: i32, event: &Event, now: SimTime) {
        match event {
            Event::MetadataAppended { batches } => {
                if let Some(last) = batches.last() {
                    self.nodes.get_or_default(id).log_end = last.last_offset + 1;
                }
            }
            Event::MetadataCommitted { high_watermark } => {
                let node = self.nodes.get_or_default(id);
                node.log_end = node.log_end.max(*high_watermark);
                // A flipped bit stays in its file; anything else has been fetched again.
                let repaired =
                    |d: &&mut Damage| d.fault.kind != FaultKind::Flipped && d.log_end <= *high_watermark;
                node.damage.iter_mut().filter(repaired).for_each(|damage| damage.log_end = 0);
            }
            Event::RaftRoleChanged { epoch, .. } | Event::VoteGranted { epoch, pre_vote: false, .. } => {
                let node = self.nodes.get_or_default(id);
                node.epoch = node.epoch.max(*epoch);
            }
            Event::ElectionWon { epoch, granting, .. } => {
                let damaged =
                    granting.iter().filter_map(|id| self.nodes.get(id)).flat_map(|node| &node.damage);
                let relevant = damaged.filter(|damage| damage.log_end > 0 || *epoch <= damage.epoch);
                self.elections.extend(relevant.map(|damage| Election {
                    epoch: *epoch,
                    at: now,
                    damage: *damage,
                }));
                self.elections.drain(..self.elections.len().saturating_sub(KEPT_ELECTIONS));
            }
            _ => {}
        }
    }

    /// Records that the only voter has committed up to an offset.
    pub(crate) fn committed_alone(&mut self, high_watermark: i64) {
        self.committed_alone = self.committed_alone.max(high_watermark);
    }

    /// Records a fault of the disk that holds a node's metadata log.
    pub fn fault(&mut self, id: i32, fault: DiskFault) {
        if fault.covered {
            return;
        }
        let node = self.nodes.get_or_default(id);
        let (mut log_end, epoch) = match fault.kind {
            FaultKind::PowerLoss | FaultKind::Failed => (node.log_end.min(self.committed_alone), -1),
            _ => (node.log_end, node.epoch),
        };
        if let Some(earlier) = node.damage.iter().position(|damage| damage.fault.kind == fault.kind) {
            log_end = log_end.max(node.damage.remove(earlier).log_end);
        }
        node.damage.push(Damage { node: id, fault, log_end, epoch });
    }

    /// Returns why the committed record at `offset` may be lost.
    pub(crate) fn lost_record_exemption(&self, offset: i64, clock: &Clock) -> Option<Exemption> {
        let election = self.elections.iter().rfind(|election| offset < election.damage.log_end)?;
        let lost = election.exemption(&format!("offset {offset} of the metadata log"), clock);
        Some(match election.damage.epoch {
            -1 => lost.and("It was the only voter, and had committed the record before its flush."),
            _ => lost,
        })
    }

    /// Returns why metadata that was committed before `since` may be lost.
    pub(crate) fn lost_since_exemption(&self, since: SimTime, clock: &Clock) -> Option<Exemption> {
        let election = self.elections.iter().rfind(|election| election.damage.fault.at >= since)?;
        Some(election.exemption("a committed change of this partition", clock))
    }

    /// Returns why a topic that existed at the time `since` may be missing from the metadata, although nobody has deleted it.
    pub(crate) fn lost_topic_exemption(
        &self,
        topic: &str,
        since: SimTime,
        clock: &Clock,
    ) -> Option<Exemption> {
        let election =
            self.elections.iter().rfind(|election| election.damage.log_end > 0 && election.at >= since)?;
        Some(election.exemption(&format!("the metadata of topic {topic}"), clock))
    }

    /// Returns why an epoch may have two leaders.
    pub(crate) fn double_election_exemption(&self, epoch: i32, clock: &Clock) -> Option<Exemption> {
        let election = self.elections.iter().rfind(|e| e.epoch == epoch && epoch <= e.damage.epoch)?;
        Some(election.exemption("its epoch and its vote", clock))
    }

    /// Returns why a node may have forgotten its vote in an epoch.
    pub(crate) fn lost_vote_exemption(&self, id: i32, epoch: i32, clock: &Clock) -> Option<Exemption> {
        let Damage { fault, .. } =
            self.nodes.get(&id)?.damage.iter().rfind(|damage| epoch <= damage.epoch)?;
        Some(
            fault
                .exemption_kind()
                .because(format!("Node {id} lost its vote through {}.", fault.describe(clock))),
        )
    }

    /// Returns why the batch at `offset` may differ between nodes although one leader wrote it.
    pub(crate) fn corruption_exemption(&self, offset: i64, clock: &Clock) -> Option<Exemption> {
        let mut all = self.nodes.values().flat_map(|node| &node.damage);
        let Damage { node, fault, .. } =
            all.find(|d| d.fault.kind == FaultKind::Flipped && offset < d.log_end)?;
        let fault_text = fault.describe(clock);
        Some(
            fault
                .exemption_kind()
                .because(format!("The metadata log of node {node} had offset {offset} and {fault_text}.")),
        )
    }
}

impl Election {
    fn exemption(&self, lost: &str, clock: &Clock) -> Exemption {
        let Damage { node, fault, .. } = self.damage;
        fault.exemption_kind().because(format!(
            "Node {node} lost {lost} through {}, and its vote counted for epoch {} at {}.",
            fault.describe(clock),
            self.epoch,
            clock.format(self.at)
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ExemptionKind;

    /// Node 1 has 10 records in epoch 3 when `faulty` gets a fault. Then nodes 1 and 2 elect the leader of `epoch`.
    fn after(faulty: i32, kind: FaultKind, between: &[Event], epoch: i32) -> Voters {
        let mut voters = Voters::default();
        for id in [1, 9] {
            voters.on_event(id, &Event::MetadataCommitted { high_watermark: 10 }, SimTime(0));
            voters.on_event(id, &Event::VoteGranted { epoch: 3, candidate: 3, pre_vote: false }, SimTime(0));
        }
        voters.committed_alone(4);
        voters.fault(faulty, DiskFault { kind, at: SimTime(1), covered: false });
        between.iter().for_each(|event| voters.on_event(faulty, event, SimTime(2)));
        voters.on_event(2, &Event::ElectionWon { epoch, granting: vec![1, 2], start_offset: 0 }, SimTime(3));
        voters
    }

    fn lost(voters: &Voters, offset: i64) -> Option<ExemptionKind> {
        voters.lost_record_exemption(offset, &Clock::default()).map(|exemption| exemption.kind)
    }

    #[test]
    fn a_loss_needs_the_vote_of_a_node_that_lost_the_record() {
        assert_eq!(lost(&after(1, FaultKind::Wiped, &[], 4), 9), Some(ExemptionKind::WipedDisk));
        assert_eq!(lost(&after(1, FaultKind::Wiped, &[], 4), 10), None, "the node never had this record");
        assert_eq!(lost(&after(9, FaultKind::Wiped, &[], 4), 9), None, "the wiped node did not vote");
        let fetched_again = [Event::MetadataCommitted { high_watermark: 10 }];
        assert_eq!(lost(&after(1, FaultKind::Wiped, &fetched_again, 4), 9), None);
    }

    #[test]
    fn a_power_loss_takes_only_what_one_voter_committed_alone() {
        let voters = after(1, FaultKind::PowerLoss, &[], 3);
        assert_eq!((lost(&voters, 3), lost(&voters, 4)), (Some(ExemptionKind::PowerLoss), None));
        assert_eq!(voters.double_election_exemption(3, &Clock::default()), None);
        assert_eq!(voters.lost_vote_exemption(1, 3, &Clock::default()), None);
    }

    #[test]
    fn only_epochs_that_a_voter_forgot_may_have_two_leaders() {
        let twice = |epoch| {
            after(1, FaultKind::Stale, &[], epoch).double_election_exemption(epoch, &Clock::default())
        };
        assert!(twice(3).is_some() && twice(4).is_none());
    }
}
