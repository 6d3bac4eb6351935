//! Records which requests and writes each client makes, and when, so that a search knows where it can inject faults.

use wire::ErrorCode;
use wire::sorted::SortedMap;

use super::request::Request;
use super::rule::Api;
use crate::{ProcId, SimTime};

/// The most times that are kept for one kind of call.
const MAX_TIMES: usize = 50_000;
/// The most topics or groups that are kept for one kind of call.
const MAX_SUBJECTS: usize = 1_000;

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
    /// The times of writes by their topic, and those of commits and heartbeats by their group.
    pub subjects: SortedMap<String, Vec<SimTime>>,
    /// The number of times in `subjects`.
    subject_times: usize,
    /// False if all of them were Produce requests with acks=0.
    pub has_response: bool,
}

impl Calls {
    /// A subject that appears after [`MAX_TIMES`] still gets its first time.
    fn add_subject(&mut self, now: SimTime, subject: &str) {
        let has_room = self.subjects.len() < MAX_SUBJECTS;
        match self.subjects.get_mut(subject) {
            Some(times) if self.subject_times < MAX_TIMES => times.push(now),
            None if has_room => _ = self.subjects.insert(subject.to_owned(), vec![now]),
            _ => return,
        }
        self.subject_times += 1;
    }
}

pub type Census = SortedMap<CallKind, Calls>;

impl super::Shared {
    /// Records a call if a census is being taken. Returns the errors of its kind if they should be completed for it.
    /// Only a call to Kafka has a `request`.
    pub(super) fn count_call(
        &mut self,
        now: SimTime,
        kind: CallKind,
        request: Option<&Request<'_>>,
    ) -> Option<&mut Vec<ErrorCode>> {
        let calls = self.census.as_mut()?.get_or_default(kind);
        if calls.times.len() < MAX_TIMES {
            calls.times.push(now);
        }
        calls.has_response |= request.is_none_or(|request| request.header.has_response);
        for subject in request.map_or_else(Vec::new, |request| request.subjects(&self.topics)) {
            calls.add_subject(now, subject);
        }

        // The first calls differ the most, as a member joins its group or a fetch session begins.
        let count = calls.times.len();
        (count <= 4 || count.is_power_of_two()).then_some(&mut calls.errors)
    }
}
