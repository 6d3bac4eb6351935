//! Who has led each partition.

use broker_core::event::Event;
use checkers::evidence::terms::{Acknowledgement, Term};
use world::SimTime;

/// The leaders of one partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Leaders {
    /// In the order of their epochs.
    pub terms: Vec<Term>,
    /// The epochs whose leader was neither in the ISR nor an eligible leader replica.
    unclean_epochs: Vec<i32>,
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
                self.unclean_epochs
                    .extend((after.leader >= 0 && !was_eligible).then_some(after.leader_epoch));
            }
            _ => {}
        }
    }

    /// Returns the first later leader whose log ended before the record.
    pub fn leader_without(&self, record: &Acknowledgement) -> Option<&Term> {
        record.leader_without(&self.terms)
    }

    pub fn is_unclean(&self, term: &Term) -> bool {
        self.unclean_epochs.contains(&term.epoch)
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
