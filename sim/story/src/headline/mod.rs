//! Selects the claims about a subject at a time, and finds the times at which they change or matter most.

mod change;
mod group;
mod mirror;
mod partition;
mod program;
mod quorum;
mod transactions;

use history::film::format::Link;

use crate::Subject;
use crate::claim::Claim;
use crate::run::{Process, Run, Status, Violation};
use crate::spans::Micros;

/// The claims above a picture.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Headline {
    /// Normal state.
    pub summary: Vec<Claim>,
    /// Abnormal state.
    pub warning: Vec<Claim>,
    /// Reasons and circumstances.
    pub detail: Vec<Claim>,
}

impl Headline {
    pub fn claims(&self) -> impl Iterator<Item = &Claim> {
        self.summary.iter().chain(&self.warning).chain(&self.detail)
    }

    /// Returns the texts of summary, warning and detail.
    pub fn texts(&self, run: &Run, at: Micros) -> [String; 3] {
        let text = |claims: &Vec<Claim>| {
            claims.iter().map(|claim| claim.text(run, at)).collect::<Vec<_>>().join(" ")
        };
        [&self.summary, &self.warning, &self.detail].map(text)
    }
}

/// What makes a moment worth opening the page at, from the least to the most important.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Point {
    Nothing,
    Readers,
    Share,
    Keys,
    Fault,
    Queue,
    Election,
    Lag,
    StartedLate,
    Unread,
    Down,
    Resent,
    FollowerRead,
    Deleted,
    Compacted,
    KeysMoved,
    Shrunk,
    CatchingUp,
    LeaderLost,
    Preferred,
    StaleLeader,
    Repeated,
    Spare,
    Failed,
    Coordinator,
    Missed,
    NoMajority,
    Voters,
    TornTransaction,
    PartitionFinding,
    GroupFinding,
    TransactionFinding,
    LogFinding,
    Mirror,
    Lost,
    ProgramFinding,
    BrokenGuarantee,
}

/// The claims about one subject.
pub(crate) trait Narrator {
    fn headline(&self, at: Micros) -> Headline;

    /// Returns the times at which the picture changes its shape.
    fn turns(&self) -> Vec<Micros>;

    /// Returns the other times at which something begins that the arrow keys should stop at.
    fn onsets(&self) -> Vec<Micros>;

    /// Returns the remaining times at which the headline may change.
    fn changes(&self) -> Vec<Micros>;

    /// Returns true if the time should get more room on the axis. It may change only at turns.
    fn is_abnormal(&self, at: Micros) -> bool;

    fn points(&self) -> Vec<(Point, Micros)>;
}

pub(crate) fn narrator(run: &Run, subject: Subject) -> Box<dyn Narrator + '_> {
    match subject {
        Subject::Isr(index) => Box::new(partition::Replicas::new(run, &run.partitions[index], false)),
        Subject::Logs(index) => Box::new(partition::Replicas::new(run, &run.partitions[index], true)),
        Subject::Transactions(index) => Box::new(transactions::Records::new(run, &run.partitions[index])),
        Subject::Group(index) => Box::new(group::Readers::new(run, &run.groups[index])),
        Subject::Program(index) => Box::new(&run.lanes[index]),
        Subject::Quorum(index) => Box::new(quorum::Controllers { run, quorum: &run.quorums[index] }),
    }
}

/// A duration is named only from this length on.
const NOTICEABLE: Micros = 1_000_000;

/// A time this much before a change is clear of the requests that make it.
const JUST_BEFORE: Micros = 10_000;

/// Returns the status of a process, and since when it has had it, unless that is a moment ago.
fn status_since(process: &Process, at: Micros) -> (Status, Option<Micros>) {
    let span = process.at(at);
    (span.value, Some(span.from).filter(|from| at - from >= NOTICEABLE))
}

/// Returns the times at which [`status_since`] changes.
fn status_changes(process: &Process) -> impl Iterator<Item = Micros> {
    process.changes().flat_map(|at| [at, at + NOTICEABLE])
}

fn cut_claims<'a>(cuts: &'a [&Link], at: Micros) -> impl Iterator<Item = Claim> + 'a {
    let claim = |cut: &&Link| Claim::Cut { from: cut.from.clone(), to: cut.to.clone(), one_way: cut.one_way };
    cuts.iter().filter(move |cut| cut.holds_at(at)).take(2).map(claim)
}

/// Returns the headline for the last violation, until the subject's next turn.
fn violation_headline(violations: &[&Violation], turns: &[Micros], at: Micros) -> Option<Headline> {
    let found =
        violations.iter().filter(|found| found.at <= at).max_by_key(|found| (found.at, found.guaranteed))?;
    if turns.iter().any(|turn| found.at < *turn && *turn <= at) {
        return None;
    }
    let [warning, detail] = violation_claims(found);
    Some(Headline { summary: Vec::new(), warning: vec![warning], detail: vec![detail] })
}

/// Returns a violation in plain words, and the beginning of its explanation.
pub(crate) fn violation_claims(found: &Violation) -> [Claim; 2] {
    let mut sentences = found.explanation.split_inclusive(". ");
    let mut quote = sentences.next().unwrap_or_default().to_owned();
    quote.extend(sentences.next().filter(|second| quote.len() + second.len() <= 200));
    [
        Claim::Finding { name: found.name.clone(), subject: found.subject.clone() },
        Claim::Explanation { name: found.name.clone(), quote: quote.trim_end().to_owned() },
    ]
}

/// Returns the point of the first violation. One that breaks a guarantee comes before all else.
fn violation_point(violations: &[&Violation], point: Point) -> Option<(Point, Micros)> {
    let broken =
        violations.iter().find(|found| found.guaranteed).map(|found| (Point::BrokenGuarantee, found.at));
    broken.or_else(|| violations.first().map(|found| (point, found.at)))
}
