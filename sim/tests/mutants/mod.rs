//! Every mutant of the catalogue is caught by its designated checker, and no checker fires without a mutant.
//!
//! To keep the test fast, each mutant uses one run that undirected exploration has found
//! (`sim/scenario/src/mutants/catalogue.rs`). The example `mutants` performs the exploration itself, starting at seed
//! 1 and for at most a minute per mutant: `cargo run --release -p highwater-sim --example mutants -- --budget
//! 60`.
#![cfg(feature = "mutants")]

mod unrelated;

use std::path::Path;
use std::sync::Mutex;

use account::{Verdict, ViolationReport};
use scenario::Scenario;
use scenario::mutants::Mutant;
use scenario::mutants::catalogue::{CATALOGUE, Entry, UNPROVEN};
use search::hunt;
use sim::runner::{self, Setup};
use unrelated::ProvingRun;
use wire::sorted::{SortedMap, SortedSet};

use crate::sweeps;

/// Maps `work` over `items` on all cores, and returns the results in order.
pub fn parallel_map<T: Send + Sync, R: Send>(items: &[T], work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let next = Mutex::new(0);
    let done = Mutex::new(SortedMap::new());
    let jobs = std::thread::available_parallelism().map_or(2, usize::from);
    std::thread::scope(|scope| {
        for _ in 0..jobs {
            scope.spawn(|| {
                loop {
                    let at = {
                        let mut next = next.lock().unwrap();
                        *next += 1;
                        *next - 1
                    };
                    let Some(item) = items.get(at) else { return };
                    let result = work(item);
                    done.lock().unwrap().insert(at, result);
                }
            });
        }
    });
    done.into_inner().unwrap().into_values().collect()
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn mutants_are_each_caught_by_the_checker_named_for_it() {
    let missed: Vec<String> = parallel_map(CATALOGUE, |entry| {
        let mutant = Mutant::find(entry.mutant).expect("a mutant of the catalogue exists");
        let (name, seed) = entry.run;
        let found = hunt::findings(&hunt::scenario(name, Some(mutant)), seed);
        let caught = found.iter().any(|f| entry.is_caught_by(f));
        (!caught).then(|| {
            format!("{mutant} in {name} seed {seed}: expected one of {:?}, found {found:?}", entry.checkers)
        })
    })
    .into_iter()
    .flatten()
    .collect();
    assert!(missed.is_empty(), "not caught:\n{}", missed.join("\n"));
}

/// Number of draws of unrelated faults for each mutant, in a full sweep.
const DRAWS: u64 = 20;
/// Maximum number of draws for a mutant. A draw changes the timing, so a mutant that needs a race shows in
/// few of them.
const MAX_DRAWS: u64 = 3_000;

/// Two topics lose records by design, and the mirror to dc2 has no exactly-once mode, so it copies records again.
fn occurs_without_a_mutant(violation: &ViolationReport) -> bool {
    let partition = violation.subject.rsplit(['/', '.']).next().unwrap();
    ["scrap-", unrelated::SIDE_TOPIC].iter().any(|topic| partition.starts_with(topic))
        || (violation.name == "mirror-duplicate" && violation.subject.starts_with("dc2/"))
}

/// Runs a mutant's scenario with unrelated faults. Returns whether the bug showed, or how it was exempted.
fn shows_despite_unrelated_faults(entry: &Entry, proving: &ProvingRun, draw: u64) -> Result<bool, String> {
    let (document, seed) = (proving.with_unrelated(draw), proving.seed);
    let Ok(outcome) = runner::run(&proving.scenario(&document), &Setup::of_seed(seed)) else {
        return Ok(false);
    };
    let by_checker = outcome.report.violations.iter().filter(|v| entry.is_caught_by(&v.name));
    let broken = by_checker.clone().any(|v| v.guaranteed);
    match by_checker.filter(|v| !occurs_without_a_mutant(v)).find(|v| !v.guaranteed) {
        _ if broken && outcome.report.verdict != Verdict::Pass => Ok(true),
        None if !broken => Ok(false),
        exempt => Err(format!("{}, seed {}: {exempt:?}\n{document}", entry.mutant, seed)),
    }
}

#[expect(clippy::disallowed_methods, reason = "the number of draws is no part of a run")]
pub fn count_from_environment(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |count| count.parse().unwrap())
}

#[expect(clippy::disallowed_methods, reason = "the choice of mutants is no part of a run")]
fn chosen_mutants() -> Vec<&'static Entry> {
    match std::env::var("MUTANT") {
        Ok(name) => vec![entry_of(&name)],
        Err(_) => sweeps::one_in(10, CATALOGUE),
    }
}

fn entry_of(mutant: &str) -> &'static Entry {
    let entry = CATALOGUE.iter().find(|entry| entry.mutant == mutant);
    entry.unwrap_or_else(|| panic!("the catalogue has no mutant {mutant}"))
}

/// By default, a few mutants get a few draws. A full sweep takes all, and draws until each bug has shown.
/// `MUTANT_DRAWS` is the least number of draws, and `MUTANTS_SHOWN` how often each bug must show. `MUTANT` chooses one.
#[test]
#[ignore = "slow: cargo slow-tests"]
fn unrelated_faults_and_clients_exempt_no_mutant() {
    let least = count_from_environment("MUTANT_DRAWS", sweeps::size(2, DRAWS));
    let wanted = count_from_environment("MUTANTS_SHOWN", sweeps::size(0, 1));

    let results = parallel_map(&chosen_mutants(), |entry| {
        let mut proving = ProvingRun::of(entry, entry.run.1);
        let (mut draws, mut shown) = (0, 0);
        while draws < least || shown < wanted {
            if draws == MAX_DRAWS {
                return Err(format!("{} showed in only {shown} of {draws} draws", entry.mutant));
            }
            // A race of milliseconds does not survive any draw, and other seeds have other races.
            if draws >= DRAWS && shown * DRAWS <= draws {
                proving = ProvingRun::of(entry, entry.run.1 + draws);
            }
            shown += u64::from(shows_despite_unrelated_faults(entry, &proving, draws)?);
            draws += 1;
        }
        println!("{}: a broken guarantee in {shown} of {draws} draws, never exempt", entry.mutant);
        Ok(shown)
    });

    let shown: u64 = results.iter().flatten().sum();
    let failed: Vec<String> = results.into_iter().filter_map(Result::err).collect();
    assert!(failed.is_empty(), "{}", failed.join("\n"));
    assert!(shown > 0, "no bug has shown, so none could have been exempt");
}

/// The bug shows while the leader has restarted and is cut off from the controller: first in the ISR, then in the ELR.
#[test]
fn a_restarted_leader_without_metadata_exempts_no_mutant() {
    let text = include_str!("restarted-leader.json").to_owned();
    let file = scenario::parse(Path::new("restarted-leader.json"), text);
    let scenario = file.and_then(|file| file.variant(None)).unwrap_or_else(|error| panic!("{error}"));
    let report = runner::run(&scenario, &Setup::of_seed(1)).unwrap().report;

    let found: Vec<_> = report.violations.iter().map(|v| (v.name.as_str(), v.guaranteed)).collect();
    assert_eq!(found, [("LeaderCandidateCompleteness", true)]);
    assert_eq!(report.verdict, Verdict::Violation);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn no_checker_fires_without_a_mutant() {
    let scenarios: SortedMap<&str, Scenario> =
        hunt::SCENARIOS.iter().map(|name| (*name, hunt::scenario(name, None))).collect();
    // Use the same runs in which the mutants are caught.
    let runs: SortedSet<(&str, u64)> = CATALOGUE.iter().map(|entry| entry.run).collect();
    let runs = sweeps::one_in(5, runs);
    let false_alarms: Vec<String> = parallel_map(&runs, |(name, seed)| {
        let found = hunt::findings(&scenarios[name], *seed);
        (!found.is_empty()).then(|| format!("{name} seed {seed}: {found:?}"))
    })
    .into_iter()
    .flatten()
    .collect();
    assert!(false_alarms.is_empty(), "found without a mutant:\n{}", false_alarms.join("\n"));
}

#[test]
fn mutants_are_each_in_one_list_and_thirty_are_proven() {
    let proven = CATALOGUE.iter().map(|entry| entry.mutant);
    let mut listed: Vec<&str> = proven.chain(UNPROVEN.iter().map(|(name, _)| *name)).collect();
    listed.sort_unstable();
    let mut all: Vec<&str> = Mutant::all().map(Mutant::name).collect();
    all.sort_unstable();
    assert_eq!(listed, all);
    assert!(CATALOGUE.len() >= 30);
}
