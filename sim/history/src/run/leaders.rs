//! The leaders and elections of each partition.

use std::collections::BTreeMap;

use broker_core::event::Event;
use checkers::evidence::terms::{Acknowledgement, Term};
use world::SimTime;

/// The leaders of one partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Leaders {
    /// In the order of their epochs.
    pub terms: Vec<Term>,
    /// By the leader epoch that each has started.
    elections: BTreeMap<i32, Election>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Election {
    controller: i32,
    /// The winner was neither in the ISR nor an eligible leader replica.
    is_unclean: bool,
}

impl Leaders {
    /// Applies an event about the partition from the node with the id `node`.
    pub fn on_event(&mut self, at: SimTime, node: i32, event: &Event) {
        match *event {
            Event::BecameLeader { epoch, start_offset: start, .. } => {
                let position = self.terms.partition_point(|term| term.epoch <= epoch);
                self.terms.insert(position, Term { at, broker: node, epoch, start });
            }
            Event::PartitionChanged { before: Some(ref before), ref after, .. }
                if before.leader != after.leader =>
            {
                let was_eligible = before.isr.contains(&after.leader) || before.elr.contains(&after.leader);
                let is_unclean = after.leader >= 0 && !was_eligible;
                self.elections.insert(after.leader_epoch, Election { controller: node, is_unclean });
            }
            _ => {}
        }
    }

    /// Returns the first later leader whose log ended before the record.
    pub fn leader_without(&self, record: &Acknowledgement) -> Option<&Term> {
        record.leader_without(&self.terms)
    }

    pub fn is_unclean(&self, term: &Term) -> bool {
        self.elections.get(&term.epoch).is_some_and(|election| election.is_unclean)
    }

    /// Returns the ids of a term's leader and of the controller that has elected it.
    pub fn nodes_of(&self, term: &Term) -> impl Iterator<Item = i32> {
        let controller = self.elections.get(&term.epoch).map(|election| election.controller);
        [term.broker].into_iter().chain(controller)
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
