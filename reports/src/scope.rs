//! What a verdict covers: the messages that were checked, the faults that took effect, and what was not tested.

use crate::RunReport;
use crate::ledger::{Balance, Reader, Removal};
use crate::plain::thousands;

/// The parts of a run that did not test what its scenario describes. Messages are in the ledger.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Scope {
    /// The number of faults that took effect. Each round of `repeat` and each fault of `chaos` counts.
    pub applied_faults: u64,
    pub unapplied_faults: Vec<UnappliedFault>,
    pub idle: Vec<IdleClient>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnappliedFault {
    /// The label of the step in the timeline, such as `4.2 #3`.
    pub step: String,
    pub verb: crate::VerbKind,
    pub reason: Unapplied,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Unapplied {
    /// An intercept matched no request, the delay of a disk fault did not pass, or chaos drew nothing.
    NeverFired,
    AlreadyDown,
    Failed,
    NotReached,
}

/// A client, program or mirror that achieved nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IdleClient {
    pub name: String,
    pub work: Work,
    /// A clause, if the reason is known.
    pub reason: Option<String>,
}

/// What a client is there for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Work {
    Write,
    Read,
    Process,
    Copy,
}

impl Scope {
    pub fn faults(&self) -> u64 {
        self.applied_faults + self.unapplied_faults.len() as u64
    }
}

impl IdleClient {
    pub(crate) fn summary(&self) -> String {
        let verb = match self.work {
            Work::Write => "wrote",
            Work::Read => "read",
            Work::Process => "processed",
            Work::Copy => "copied",
        };
        format!("{} {verb} nothing", self.name)
    }
}

impl Reader {
    /// Returns `mirror` or `group`, and the name.
    pub(crate) fn parts(&self) -> (&'static str, &str) {
        match self {
            Reader::Mirror(name) => ("mirror", name),
            Reader::Group(name) => ("group", name),
        }
    }
}

impl Balance {
    /// Returns `2,817 acknowledged, all present`, or else the count of each state.
    pub fn summary(&self) -> String {
        let acknowledged = thousands(self.acknowledged);
        match self.acknowledged {
            0 => return "no message acknowledged".to_owned(),
            all if all == self.present => return format!("{acknowledged} acknowledged, all present"),
            _ => {}
        }
        let removed = self.removed.iter().map(|(removal, count)| match removal {
            Removal::Retention => (*count, "expired"),
            Removal::Compaction => (*count, "compacted"),
            Removal::Deletion => (*count, "deleted"),
        });
        let states = [(self.lost, "lost"), (self.unchecked.values().sum(), "not checked")];
        let states = states.into_iter().chain(removed).chain([(self.present, "present")]);
        let states: Vec<String> = states.filter_map(counted).collect();
        format!("{acknowledged} acknowledged, {}", states.join(", "))
    }
}

impl RunReport {
    /// Returns the text beside the verdict: `2,817 acknowledged, all present; 1 of 1 faults applied`.
    pub fn summary(&self) -> String {
        let mut parts = vec![self.ledger.total().summary()];
        let missed = self.ledger.missed.iter().map(|missed| missed.records).sum();
        let behind = self.mirrors.iter().map(|mirror| mirror.counts.missing - mirror.counts.missed).sum();
        parts.extend([(missed, "missed"), (behind, "not mirrored")].into_iter().filter_map(counted));
        match self.scope.idle.as_slice() {
            [] => {}
            [only] => parts.push(only.summary()),
            several => parts.push(format!("{} clients achieved nothing", several.len())),
        }
        parts.push(match self.scope.faults() {
            0 => "no faults".to_owned(),
            all => format!("{} of {} faults applied", thousands(self.scope.applied_faults), thousands(all)),
        });
        parts.join("; ")
    }
}

fn counted((count, state): (u64, &str)) -> Option<String> {
    (count > 0).then(|| format!("{} {state}", thousands(count)))
}
