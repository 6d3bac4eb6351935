//! Who has led each partition, and which faults have made it lose or repeat a record.

use broker_core::event::{ChangeReason, Event};
use checkers::evidence::terms::{Acknowledgement, Term};
use scenario::ClusterId;
use wire::ApiKey;
use world::{ProcId, SimTime};

use super::{Fault, How, NodeTraffic, Period, RunHistory};

/// The leaders of one partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Leaders {
    /// In the order of their epochs.
    pub terms: Vec<Term>,
    pub(crate) elections: Vec<Election>,
}

/// A controller has committed another leader, or none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Election {
    pub at: SimTime,
    controller: i32,
    epoch: i32,
    /// The leader until then, or -1.
    pub previous: i32,
    pub reason: ChangeReason,
    /// The winner was neither in the ISR nor an eligible leader replica.
    pub is_unclean: bool,
}

impl Leaders {
    /// Applies an event about the partition from the node with the id `node`.
    pub fn on_event(&mut self, at: SimTime, node: i32, event: &Event) {
        match *event {
            Event::BecameLeader { epoch, start_offset: start, .. } => {
                let position = self.terms.partition_point(|term| term.epoch <= epoch);
                self.terms.insert(position, Term { at, broker: node, epoch, start });
            }
            Event::PartitionChanged { before: Some(ref before), ref after, reason, .. }
                if before.leader != after.leader =>
            {
                let was_eligible = before.isr.contains(&after.leader) || before.elr.contains(&after.leader);
                let is_unclean = after.leader >= 0 && !was_eligible;
                let (epoch, previous) = (after.leader_epoch, before.leader);
                self.elections.push(Election { at, controller: node, epoch, previous, reason, is_unclean });
            }
            _ => {}
        }
    }

    /// Returns the first later leader whose log ended before the record.
    pub fn leader_without(&self, record: &Acknowledgement) -> Option<&Term> {
        record.leader_without(&self.terms)
    }

    pub fn is_unclean(&self, term: &Term) -> bool {
        self.elections.iter().any(|election| election.epoch == term.epoch && election.is_unclean)
    }

    /// Returns the sentence on the election of a leader that lacked a record. `origin` is 0 s.
    pub fn describe(&self, term: &Term, origin: SimTime) -> String {
        let Term { broker, epoch, start, .. } = term;
        let at = super::seconds(term.at) - super::seconds(origin);
        let manner = if self.is_unclean(term) {
            "an unclean election: it was not in the ISR"
        } else {
            "a clean election"
        };
        format!(
            "broker-{broker} was elected for epoch {epoch} at {at:.3} s with a log that ended at {start}; {manner}."
        )
    }
}

impl RunHistory {
    /// Returns the faults that have taken part in the loss of a record, in the order of their starts. `followers` had
    /// copies of it, and by `gone` it was lost.
    pub fn behind_loss(
        &self,
        (cluster, leaders): (ClusterId, &Leaders),
        record: &Acknowledgement,
        followers: &[ProcId],
        gone: SimTime,
    ) -> Vec<Fault> {
        let Some(leader) = self.node(cluster, record.broker) else { return Vec::new() };
        let successor = leaders.leader_without(record).filter(|term| term.at <= gone);
        let next = successor.and_then(|term| self.node(cluster, term.broker));
        let end = successor.map_or(gone, |term| term.at);
        // A deposed leader can acknowledge a record after the election.
        let period = record.at.min(end)..=record.at.max(end);
        let copies = followers.iter().chain([&leader]).chain(&next).flat_map(|proc| self.faults_of(*proc));
        let mut faults: Vec<Fault> = copies.filter(|it| it.destroys_data() && it.overlaps(&period)).collect();
        if let Some(next) = next.filter(|next| *next != leader) {
            // What kept the record from the next leader, and the other copies from being elected.
            let own = self.faults_of(next).filter(|it| !matches!(it.how, How::Obstructed(..)));
            let fetches = self.obstructions(next, leader, NodeTraffic::Replication);
            let obstacles = self.faults_between(leader, next).chain(own).chain(fetches);
            let obstacles = obstacles.filter(|it| it.overlaps(&(record.at..=record.at)) && it.is_harmful());
            faults.extend(obstacles.max_by_key(|it| it.delay));
            let absences = followers.iter().flat_map(|proc| self.faults_of(*proc));
            faults.extend(absences.filter(|it| it.ends_process() && it.overlaps(&(end..=end))));
            let epoch = record.term(&leaders.terms).map(|term| term.epoch);
            let deposition = leaders.elections.iter().find(|it| Some(it.epoch) > epoch);
            faults.extend(deposition.and_then(|it| self.behind_deposition(cluster, it)));
        }
        faults.sort_by_key(|fault| (fault.from, fault.step, fault.proc));
        faults.dedup();
        faults
    }

    /// Returns the fault for which an election has replaced a leader.
    pub(crate) fn behind_deposition(&self, cluster: ClusterId, election: &Election) -> Option<Fault> {
        use ChangeReason::{BrokerFenced, BrokerRegistered, ControlledShutdown, UncleanElection};
        let is_forced =
            matches!(election.reason, BrokerFenced | BrokerRegistered | ControlledShutdown | UncleanElection);
        let (leader, controller) =
            (self.node(cluster, election.previous)?, self.node(cluster, election.controller)?);
        self.behind_silence(leader, controller, election.at).filter(|_| is_forced)
    }

    /// Returns the fault that has kept a leader's response from a producer.
    pub fn behind_retry(&self, producer: ProcId, leader: ProcId, wait: Period) -> Option<Fault> {
        Fault::behind(wait, self.faults_on_path(producer, leader, &[ApiKey::Produce]))
    }
}
