//! Reduces a run to what does not depend on its exact timing, and compares that with many other runs.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use history::film::Film;
use history::film::format::Kind;
use reports::RunReport;
use scenario::Checker;
use sim::runner::Outcome;
use sim::runner::experiment::Ending;

/// An outage may be this many seconds shorter or longer than all of the core's. Failures are noticed only at a
/// heartbeat, which a broker sends every two seconds and a consumer every three.
const OUTAGE_TOLERANCE: f64 = 3.0;

const HOLDS: &str = "holds";
const FAILS: &str = "fails";
/// The value of a subject that a run does not have.
const NONE: &str = "none";

const MIN_PLACED_SEEDS: usize = 10;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    Verdict,
    /// Indexes begin again in each `repeat`. The line is that of the fixed scenario, which has one step on each at most.
    Step {
        line: usize,
        index: usize,
        verb: &'static str,
    },
    FinalChecks,
    /// Of a node.
    Halt(String),
    Acknowledged(String),
    Failed(String),
    Lost(String),
    Duplicated(String),
    Finding(String),
    /// Of a client or a group.
    Outage(String),
    Partition(String),
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Subject::Verdict => f.write_str("the verdict, apart from expectations"),
            Subject::Step { line, index, verb } => {
                write!(f, "step {index} ({verb}), line {line} of the file of --save")
            }
            Subject::FinalChecks => f.write_str("a failed check after the last step"),
            Subject::Halt(node) => write!(f, "a halt of {node}"),
            Subject::Acknowledged(client) => write!(f, "acknowledged messages of {client}"),
            Subject::Failed(client) => write!(f, "failed messages of {client}"),
            Subject::Lost(client) => write!(f, "lost messages of {client}"),
            Subject::Duplicated(client) => write!(f, "duplicated messages of {client}"),
            Subject::Finding(checker) => write!(f, "the guarantee {checker}"),
            Subject::Outage(name) => write!(f, "the longest outage of {name}"),
            Subject::Partition(name) => write!(f, "leader, ISR and ELR of {name}"),
        }
    }
}

/// The order of an ISR or an ELR is that in which replicas joined, and means nothing.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct State {
    leader: i32,
    isr: BTreeSet<i32>,
    elr: BTreeSet<i32>,
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list = |ids: &BTreeSet<i32>| Vec::from_iter(ids.iter().map(i32::to_string)).join(",");
        let leader = if self.leader < 0 { NONE.to_owned() } else { self.leader.to_string() };
        write!(f, "{leader} [{}]", list(&self.isr))?;
        if self.elr.is_empty() { Ok(()) } else { write!(f, " ELR [{}]", list(&self.elr)) }
    }
}

/// The states that a partition has passed through.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Sequence {
    first_replicas: Vec<i32>,
    states: Vec<State>,
}

impl Sequence {
    /// Sequences are compared by their changes. With several faults, whole ones hardly ever repeat.
    fn changes(&self) -> BTreeSet<(&State, &State)> {
        self.states.windows(2).map(|pair| (&pair[0], &pair[1])).collect()
    }
}

impl fmt::Display for Sequence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&Vec::from_iter(self.states.iter().map(State::to_string)).join(" -> "))
    }
}

#[derive(Clone, Debug, Default)]
pub struct Outcomes {
    /// The compared value, and a detail for display only.
    values: BTreeMap<Subject, (String, String)>,
    /// In seconds.
    outages: BTreeMap<String, f64>,
    partitions: BTreeMap<String, Sequence>,
}

impl Outcomes {
    pub fn of(outcome: &Outcome) -> Outcomes {
        let report = &outcome.report;
        let film = outcome.film.as_ref().expect("a compared run is filmed");
        let mut outcomes = Outcomes { partitions: sequences(film), ..Outcomes::default() };
        outcomes.set(Subject::Verdict, report.verdict.name(), report.reason.as_deref().unwrap_or(""));
        if let Some(failure) = &outcome.ignored_failure {
            let check = match outcome.steps.ending {
                Ending::FinalExpectation(index) => format!("finally.expect[{index}]"),
                _ => "an intercept or a results command".to_owned(),
            };
            outcomes.set(Subject::FinalChecks, &check, &failure.to_string());
        }
        outcomes.add_halts(film);
        outcomes.add_steps(report);
        outcomes.add_harm(report);
        outcomes
    }

    fn set(&mut self, subject: Subject, value: &str, detail: &str) {
        self.values.insert(subject, (value.to_owned(), detail.to_owned()));
    }

    fn value(&self, subject: &Subject) -> &str {
        self.values.get(subject).map_or(NONE, |(value, _)| value)
    }

    /// A run ends at the first failed check after its last step.
    pub fn has_skipped_final_checks(&self) -> bool {
        self.values.contains_key(&Subject::FinalChecks)
    }

    fn add_steps(&mut self, report: &RunReport) {
        for step in &report.steps {
            let subject = Subject::Step { line: step.line, index: step.index, verb: step.verb.word() };
            // A step in a `repeat` fails if it does so once.
            match step.held.filter(|_| self.value(&subject) != FAILS) {
                Some(true) => self.set(subject, HOLDS, ""),
                Some(false) => self.set(subject, FAILS, &step.detail),
                None => {}
            }
        }
    }

    fn add_halts(&mut self, film: &Film) {
        for fact in &film.facts {
            if let (Kind::Process { event, state }, Some(proc)) = (&fact.kind, fact.proc)
                && state == "halted"
            {
                self.set(Subject::Halt(film.processes[proc as usize].to_string()), "halts", event);
            }
        }
    }

    fn add_harm(&mut self, report: &RunReport) {
        for (name, client) in &report.clients {
            let counts = [
                (Subject::Acknowledged(name.clone()), client.acked),
                (Subject::Failed(name.clone()), client.failed),
                (Subject::Lost(name.clone()), client.lost),
                (Subject::Duplicated(name.clone()), client.duplicated),
            ];
            for (subject, count) in counts.into_iter().filter(|(_, count)| *count > 0) {
                self.set(subject, "some", &format!("{count} of {} sent", client.sent));
            }
        }
        let is_skipped = |name: &str| Checker::NEED_INNER_STATE.iter().any(|checker| checker.name() == name);
        // Which checker is first to see an allowed loss depends on the order in which brokers open their logs.
        for finding in
            report.violations.iter().filter(|finding| finding.guaranteed && !is_skipped(&finding.name))
        {
            let detail = format!("on {} at {:.1} s", finding.subject, finding.at_seconds);
            self.set(Subject::Finding(finding.name.clone()), "broken", &detail);
        }
        for outage in &report.outages {
            // Which member of a group has a partition is a matter of chance.
            let name =
                outage.group.as_ref().map_or_else(|| outage.client.clone(), |group| format!("group {group}"));
            let longest = self.outages.entry(name).or_default();
            *longest = longest.max(outage.seconds());
        }
    }

    pub fn has_failed_expectation(&self) -> bool {
        self.values.contains_key(&Subject::FinalChecks)
            || self.values.values().any(|(value, _)| value == FAILS)
    }

    pub fn describe(&self, subject: &Subject) -> String {
        let described = match subject {
            Subject::Outage(name) => self.outages.get(name).map(|seconds| format!("{seconds:.1} s")),
            Subject::Partition(name) => self.partitions.get(name).map(Sequence::to_string),
            _ => self.values.get(subject).map(|(value, detail)| match detail.as_str() {
                "" => value.clone(),
                _ => format!("{value} ({detail})"),
            }),
        };
        described.unwrap_or_else(|| NONE.to_owned())
    }
}

fn sequences(film: &Film) -> BTreeMap<String, Sequence> {
    let mut sequences = BTreeMap::new();
    for fact in &film.facts {
        let Kind::Partition { partition, leader, replicas, isr, elr, .. } = &fact.kind else { continue };
        let cluster = film.clusters.get(film.partition_clusters[*partition].index());
        let name = format!(
            "{}{}",
            cluster.map_or(String::new(), |name| format!("{name}/")),
            film.partitions[*partition]
        );
        let new = || Sequence { first_replicas: replicas.clone(), states: Vec::new() };
        let Sequence { states, .. } = sequences.entry(name).or_insert_with(new);
        states.push(State {
            leader: *leader,
            isr: isr.iter().copied().collect(),
            elr: elr.iter().copied().collect(),
        });
        states.dedup();
    }
    sequences
}

/// The outcomes of the core, one for each seed.
pub struct CoreOutcomes(Vec<Outcomes>);

impl CoreOutcomes {
    pub fn new(first: Outcomes) -> CoreOutcomes {
        CoreOutcomes(vec![first])
    }

    pub fn extend(&mut self, more: Vec<Outcomes>) {
        self.0.extend(more);
    }

    pub fn seeds(&self) -> u64 {
        self.0.len() as u64
    }

    /// Returns each subject in which `other` is like no seed, with what the seeds have.
    pub fn differences(&self, other: &Outcomes) -> BTreeMap<Subject, String> {
        let all = || self.0.iter().chain([other]);
        let mut found = BTreeMap::new();
        for subject in BTreeSet::from_iter(all().flat_map(|run| run.values.keys())) {
            let values = BTreeSet::from_iter(self.0.iter().map(|run| run.value(subject)));
            // The verdict says why a run has ended early.
            let is_not_reached = matches!(subject, Subject::Step { .. }) && other.value(subject) == NONE;
            if !values.contains(other.value(subject)) && !is_not_reached {
                found.insert(subject.clone(), Vec::from_iter(values).join(" or "));
            }
        }
        for name in BTreeSet::from_iter(all().flat_map(|run| run.outages.keys())) {
            found.extend(
                self.outage_difference(name, other).map(|range| (Subject::Outage(name.clone()), range)),
            );
        }
        for (name, sequence) in other.partitions.iter().filter(|(name, it)| self.is_placed_often(name, it)) {
            found.extend(
                self.sequence_difference(name, sequence).map(|text| (Subject::Partition(name.clone()), text)),
            );
        }
        let is_missing = |name: &&String| {
            !other.partitions.contains_key(*name)
                && self.0.iter().all(|run| run.partitions.contains_key(*name))
        };
        for (name, sequence) in self.0[0].partitions.iter().filter(|(name, _)| is_missing(name)) {
            found.insert(Subject::Partition(name.clone()), sequence.to_string());
        }
        found
    }

    fn outage_difference(&self, name: &str, other: &Outcomes) -> Option<String> {
        let seconds = |run: &Outcomes| run.outages.get(name).copied().unwrap_or(0.0);
        let shortest = self.0.iter().map(seconds).fold(f64::INFINITY, f64::min);
        let longest = self.0.iter().map(seconds).fold(0.0, f64::max);
        let is_like = self.0.iter().any(|run| (seconds(run) - seconds(other)).abs() <= OUTAGE_TOLERANCE);
        let gap = if (shortest..longest).contains(&seconds(other)) { ", but never near Kafka's" } else { "" };
        (!is_like).then(|| {
            if longest == 0.0 { NONE.to_owned() } else { format!("{shortest:.1} s to {longest:.1} s{gap}") }
        })
    }

    /// Returns the sequences of the seeds that have placed a partition as `other` has.
    fn placed_like(&self, name: &str, other: &Sequence) -> Vec<&Sequence> {
        let sequences = self.0.iter().filter_map(|run| run.partitions.get(name));
        sequences.filter(|sequence| sequence.first_replicas == other.first_replicas).collect()
    }

    /// Returns whether enough seeds have this placement. With too few, a chance transition would look mandatory.
    fn is_placed_often(&self, name: &str, other: &Sequence) -> bool {
        self.placed_like(name, other).len() >= MIN_PLACED_SEEDS.min(self.0.len())
    }

    fn sequence_difference(&self, name: &str, other: &Sequence) -> Option<String> {
        let sequences = self.placed_like(name, other);
        let example = sequences.first()?;
        let (changes, of_seeds) = (other.changes(), Vec::from_iter(sequences.iter().map(|it| it.changes())));
        let is_unknown = |change: &&(&State, &State)| of_seeds.iter().all(|known| !known.contains(*change));
        let is_missing = |change: &&(&State, &State)| {
            !changes.contains(*change) && of_seeds.iter().all(|known| known.contains(*change))
        };
        let unknown = changes.iter().find(is_unknown).map(|(from, to)| format!("never {from} -> {to}"));
        let missing =
            || of_seeds[0].iter().find(is_missing).map(|(from, to)| format!("always {from} -> {to}"));
        let last =
            other.states.last().filter(|last| sequences.iter().all(|it| it.states.last() != Some(last)));
        let ending = || last.map(|last| format!("never ends with {last}"));
        Some(format!("{example}; {}", unknown.or_else(missing).or_else(ending)?))
    }

    /// Returns what cannot be compared with these seeds: partitions that too few have placed on the same brokers.
    pub fn unplaced<'a>(&'a self, other: &'a Outcomes) -> impl Iterator<Item = String> {
        let is_open = |(name, it): &(&String, &Sequence)| {
            let has_match =
                !self.placed_like(name, it).is_empty() && self.sequence_difference(name, it).is_none();
            !has_match && !self.is_placed_often(name, it)
        };
        other.partitions.iter().filter(is_open).map(|(name, _)| name.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A run whose partition has these leaders, and whose client has this outage and has lost this many messages.
    fn run(leaders: &[i32], outage: f64, lost: u64) -> Outcomes {
        let state = |leader: &i32| State { leader: *leader, isr: [*leader].into(), elr: BTreeSet::new() };
        let sequence =
            Sequence { first_replicas: vec![leaders[0]], states: leaders.iter().map(state).collect() };
        let mut run = Outcomes {
            partitions: [("t-0".to_owned(), sequence)].into(),
            outages: [("shop".to_owned(), outage)].into(),
            ..Outcomes::default()
        };
        if lost > 0 {
            run.set(Subject::Lost("shop".to_owned()), "some", &lost.to_string());
        }
        run
    }

    fn differences(core: &CoreOutcomes, other: &Outcomes) -> Vec<String> {
        core.differences(other).iter().map(|(subject, core)| format!("{subject}: {core}")).collect()
    }

    #[test]
    fn only_what_no_seed_has_is_a_difference() {
        let mut core = CoreOutcomes::new(run(&[1, 2], 9.0, 0));
        let other = run(&[1, 2, 3], 13.0, 5);
        assert_eq!(
            differences(&core, &other),
            [
                "lost messages of shop: none",
                "the longest outage of shop: 9.0 s to 9.0 s",
                "leader, ISR and ELR of t-0: 1 [1] -> 2 [2]; never 2 [2] -> 3 [3]"
            ]
        );
        core.extend(vec![run(&[1, 2, 3, 1], 10.5, 70)]);
        assert!(differences(&core, &other)[0].ends_with("never ends with 3 [3]"));
        core.extend(vec![run(&[1, 3], 9.0, 0)]);
        assert_eq!(differences(&core, &other), [""; 0]);
    }

    #[test]
    fn the_lack_of_what_every_seed_has_is_a_difference() {
        let core = CoreOutcomes(vec![run(&[1, 2], 9.0, 1), run(&[1, 2, 3], 9.0, 2)]);
        let found = differences(&core, &run(&[1], 0.0, 0));
        assert_eq!(found.len(), 3);
        assert!(found[2].ends_with("always 1 [1] -> 2 [2]"), "{found:?}");
    }

    #[test]
    fn an_outage_between_those_of_the_seeds_is_a_difference() {
        let core = CoreOutcomes(vec![run(&[1], 0.0, 0), run(&[1], 30.0, 0)]);
        let expected = "the longest outage of shop: 0.0 s to 30.0 s, but never near Kafka's";
        assert_eq!(differences(&core, &run(&[1], 15.0, 0)), [expected]);
    }

    #[test]
    fn a_few_seeds_with_the_same_brokers_can_confirm_a_sequence_but_not_refute_it() {
        let core = CoreOutcomes(vec![run(&[1, 2], 0.0, 0), run(&[2, 3], 0.0, 0)]);
        assert_eq!(core.unplaced(&run(&[2, 3], 0.0, 0)).count(), 0);
        assert_eq!(differences(&core, &run(&[2, 1], 0.0, 0)), [""; 0]);
        assert_eq!(core.unplaced(&run(&[2, 1], 0.0, 0)).count(), 1);
    }

    #[test]
    fn a_partition_on_other_brokers_is_not_compared() {
        let (core, other) = (CoreOutcomes::new(run(&[1, 2], 0.0, 0)), run(&[2, 3], 0.0, 0));
        assert_eq!(differences(&core, &other), [""; 0]);
        assert_eq!(Vec::from_iter(core.unplaced(&other)), ["t-0"]);
    }
}
