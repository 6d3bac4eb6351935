//! The sum of a test's runs, whether they were made here or read from the files of shards.

pub mod advice;
pub mod record;
pub mod saved;
pub mod shared_state;

use std::collections::{BTreeMap, BTreeSet};

use search::sweep::plan::Plan;
use search::sweep::summary::RunSummary;
use search::sweep::totals::SweepTotals;

use crate::faults::ServiceFaultKind;
use crate::faults::episode::Episode;
use crate::results::record::{AcceptedRun, Basis, Counts, CrashRecord, RUN_WARNING, RunRecord};
use crate::results::saved::SavedRun;

/// The number of different warnings that are kept, and that of different crashes.
const MAX_WARNINGS: usize = 20;
const MAX_CRASHES: usize = 100;
pub const MAX_NAMED_KINDS: u64 = ServiceFaultKind::KillAtWrite as u64;

#[derive(Debug, Default)]
pub struct Results {
    pub totals: SweepTotals,
    /// The seeds that were run, of those that can belong to the first round of named faults.
    pub first_seeds: BTreeSet<u64>,
    pub basis: Basis,
    pub counts: Counts,
    pub warnings: Vec<Warning>,
    pub crashes: Vec<CrashGroup>,
    /// By the name of the kind.
    pub kinds: BTreeMap<String, FaultCount>,
    /// By point and outcome.
    pub combinations: BTreeMap<String, FaultCount>,
    /// For each client that achieved nothing, the text that says so and the number of such runs.
    pub idle: BTreeMap<String, u64>,
    pub libraries: BTreeSet<String>,
    /// The reports of the runs that have reached the limit of processor time, by seed.
    pub unfinished: BTreeMap<u64, String>,
    /// By seed.
    pub saved: BTreeMap<u64, SavedRun>,
    /// The number of runs that have failed only with accepted findings. They are not among the totals.
    pub accepted_runs: u64,
    /// The first such run and its seed for each entry, by the entry's position.
    pub accepted: BTreeMap<usize, (u64, AcceptedRun)>,
    /// The positions of the entries whose faults some run has had.
    pub tried_entries: BTreeSet<usize>,
    /// The number of saved failures that the gate has repeated.
    pub saved_failures: u64,
    /// The faults that have missed in every attempt, although the program makes their requests without faults.
    pub missed: Vec<Episode>,
    /// Sentences on the targets of a gate that has reached its end.
    pub coverage: Vec<String>,
    /// Sentences on what was left out, and on the runs without faults.
    pub notes: Vec<String>,
}

/// A kind of warning, in the words of the first seed that had it.
#[derive(Debug)]
pub struct Warning {
    pub name: String,
    pub text: String,
    pub seed: u64,
}

/// The runs with one crash.
#[derive(Debug)]
pub struct CrashGroup {
    /// From the first run that shows it best: one with only retriable faults, and one that is saved.
    pub first: CrashRecord,
    pub seed: u64,
    pub runs: u64,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct FaultCount {
    pub tried: u64,
    pub fired: u64,
}

impl Results {
    pub fn add(&mut self, plan: &Plan, line: &RunSummary, record: RunRecord) {
        match (record.unfinished, record.accepted) {
            (Some(reason), _) => {
                self.totals.add_time(line);
                self.unfinished.insert(line.seed, reason);
            }
            (None, Some(run)) => {
                self.totals.add_time(line);
                self.accepted_runs += 1;
                for entry in &run.entries {
                    self.accepted.entry(*entry).or_insert_with(|| (line.seed, run.clone()));
                }
            }
            (None, None) => {
                self.totals.add(plan, line);
                self.counts.add(&record.counts);
            }
        }
        self.tried_entries.extend(record.tried_entries);
        self.first_seeds.extend((line.seed <= MAX_NAMED_KINDS).then_some(line.seed));
        for fault in record.faults {
            let of_combination = fault.combination.map(|label| self.combinations.entry(label).or_default());
            for count in of_combination.into_iter().chain([self.kinds.entry(fault.kind).or_default()]) {
                count.tried += 1;
                count.fired += u64::from(fault.has_fired);
            }
        }
        record.idle.into_iter().for_each(|text| *self.idle.entry(text).or_default() += 1);
        record
            .warnings
            .into_iter()
            .for_each(|(name, text)| self.add_warning(Warning { name, text, seed: line.seed }));
        self.libraries.extend(record.libraries);
        self.saved.extend(record.saved.map(|saved| (line.seed, saved)));
        record.crashes.into_iter().for_each(|crash| self.add_crash(crash, line.seed));
        if let Some(basis) = record.basis {
            self.set_basis(basis);
        }
    }

    /// Keeps the points and kinds that only another shard has found.
    pub fn set_basis(&mut self, basis: Basis) {
        let old = std::mem::replace(&mut self.basis, basis);
        self.basis.unsupported_partitions = self.basis.unsupported_partitions.or(old.unsupported_partitions);
        self.basis.needs_equal_partitions |= old.needs_equal_partitions;
        for (name, point) in old.points {
            let known = self.basis.points.entry(name).or_insert(point);
            known.outcomes = known.outcomes.max(point.outcomes);
        }
        let is_known = |kind: &String| self.basis.kinds.contains(kind);
        let others: Vec<String> = old.kinds.into_iter().filter(|kind| !is_known(kind)).collect();
        self.basis.kinds.extend(others);
    }

    fn add_warning(&mut self, new: Warning) {
        let is_known = |known: &Warning| {
            known.name == new.name && (new.name != RUN_WARNING || wording(&known.text).eq(wording(&new.text)))
        };
        if self.warnings.len() < MAX_WARNINGS && !self.warnings.iter().any(is_known) {
            self.warnings.push(new);
        }
    }

    fn add_crash(&mut self, crash: CrashRecord, seed: u64) {
        let has_room = self.crashes.len() < MAX_CRASHES;
        // The gate adds its runs by seed, and not in the order in which it has made and saved them.
        let rank = |crash: &CrashRecord, seed: u64| {
            let is_saved =
                self.saved.get(&seed).is_some_and(|saved| saved.crashes.contains_key(&crash.signature));
            (crash.is_retriable, is_saved)
        };
        match self.crashes.iter_mut().find(|group| group.first.signature == crash.signature) {
            Some(group) if rank(&crash, seed) > rank(&group.first, group.seed) => {
                *group = CrashGroup { first: crash, seed, runs: group.runs + 1 };
            }
            Some(group) => group.runs += 1,
            None if has_room => self.crashes.push(CrashGroup { first: crash, seed, runs: 1 }),
            None => {}
        }
    }

    /// Returns the number of runs, including the accepted ones and those without a verdict.
    pub fn runs(&self) -> u64 {
        self.totals.runs + self.unfinished.len() as u64 + self.accepted_runs
    }

    pub fn has_failure(&self) -> bool {
        self.totals.worst().is_failure()
    }

    /// Returns true if all runs have passed, but none has had a fault.
    pub fn is_untested(&self) -> bool {
        self.totals.runs > 0 && !self.has_failure() && self.kinds.values().all(|count| count.fired == 0)
    }

    /// Returns the text of a crash. A run is shrunk before it is saved, and then crashes at other times.
    pub fn text_of<'a>(&'a self, group: &'a CrashGroup) -> &'a str {
        let saved = self.saved.get(&group.seed).and_then(|saved| saved.crashes.get(&group.first.signature));
        saved.unwrap_or(&group.first.text)
    }

    pub fn serious_crashes(&self) -> impl Iterator<Item = &CrashGroup> {
        self.crashes.iter().filter(|group| group.first.is_serious())
    }
}

/// Returns the first line of a text without its digits, which differ between runs.
fn wording(text: &str) -> impl Iterator<Item = char> {
    text.chars().take_while(|c| *c != '\n').filter(|c| !c.is_ascii_digit())
}
