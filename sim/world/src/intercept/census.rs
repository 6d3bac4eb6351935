//! Records which requests and writes each client makes, and when, so that a search knows where it can inject faults.

use wire::ErrorCode;
use wire::sorted::SortedMap;

use super::rule::Api;
use crate::{ProcId, SimTime};

/// The most times that are kept for one kind of call.
const MAX_TIMES: usize = 50_000;

/// A kind of call of one process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CallKind {
    pub client: ProcId,
    pub api: Api,
    /// Set if a program receives it.
    pub receiver: Option<ProcId>,
}

#[derive(Clone, Debug, Default)]
pub struct Calls {
    pub times: Vec<SimTime>,
    /// The errors that Kafka could have returned to at least one of them.
    pub errors: Vec<ErrorCode>,
}

pub type Census = SortedMap<CallKind, Calls>;

impl super::Shared {
    /// Records a call if a census is being taken. Returns the errors of its kind if they should be completed for it.
    pub(super) fn count_call(&mut self, now: SimTime, kind: CallKind) -> Option<&mut Vec<ErrorCode>> {
        let calls = self.census.as_mut()?.get_or_default(kind);
        if calls.times.len() < MAX_TIMES {
            calls.times.push(now);
        }
        // The first calls differ the most, as a member joins its group or a fetch session begins.
        let count = calls.times.len();
        (count <= 4 || count.is_power_of_two()).then_some(&mut calls.errors)
    }
}
