//! The terms of a partition's leaders, which show whether a record has outlived the leader that had it.

use wire::TopicPartition;
use world::SimTime;

/// A broker has begun to act as the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Term {
    pub at: SimTime,
    pub broker: i32,
    pub epoch: i32,
    /// The end of the broker's log at that time.
    pub start: i64,
}

/// A broker's statement that a record is at an offset: the response to a Produce or to a Fetch request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Acknowledgement {
    pub partition: TopicPartition,
    pub offset: i64,
    pub broker: i32,
    /// The time of the response.
    pub at: SimTime,
}

/// `terms` are in the order of their epochs.
impl Acknowledgement {
    /// Returns the last term of the broker before its statement. The record is from that epoch or an earlier one.
    pub fn term<'a>(&self, terms: &'a [Term]) -> Option<&'a Term> {
        terms.iter().rfind(|term| term.broker == self.broker && term.at <= self.at)
    }

    /// Returns the first later leader whose log ended before the record.
    pub fn leader_without<'a>(&self, terms: &'a [Term]) -> Option<&'a Term> {
        let epoch = self.term(terms)?.epoch;
        terms.iter().find(|term| term.epoch > epoch && term.start <= self.offset)
    }
}
