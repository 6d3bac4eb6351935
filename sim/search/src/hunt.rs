//! Searches for a mutant by running general scenarios, seed after seed, until one of its expected checkers
//! fires.
//!
//! The search is blind: the scenarios contain no step that targets a mutant.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

use reports::{RunReport, Verdict};
use scenario::mutants::catalogue::{CATALOGUE, Entry, UNPROVEN};
use scenario::mutants::{Mutant, add_override};
use scenario::{Cluster, Scenario};
use sim::runner::{self, RunOptions};

/// The exploration scenarios, in the order in which they are tried.
pub const SCENARIOS: [&str; 10] = [
    "replication",
    "transactions",
    "chaos",
    "quorum",
    "groups",
    "unclean",
    "late",
    "elections",
    "mirror",
    "acls",
];

/// The scenarios in which no finding is exempt: no disk loses data, and only one topic allows unclean
/// elections.
const STRICT: [&str; 2] = ["replication", "transactions"];

/// Subject prefix of the one topic that may lose records in those scenarios (`acks=1` and unclean elections).
const LOSSY_PREFIX: &str = "scrap-";

/// The target and the budget of a search.
#[derive(Clone, Copy, Debug)]
pub struct Hunt {
    /// With `None`, no checker is expected to fire.
    pub mutant: Option<Mutant>,
    /// Wall-clock seconds.
    pub budget_seconds: f64,
    /// The number of parallel runs.
    pub jobs: usize,
}

/// The first run in which an expected checker fired.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Caught {
    pub checker: String,
    /// The scenario's name.
    pub scenario: &'static str,
    pub seed: u64,
}

/// The result of a search.
#[derive(Clone, Debug)]
pub struct HuntResult {
    pub mutant: Option<Mutant>,
    /// The run in which an expected checker fired, if any.
    pub caught: Option<Caught>,
    /// The number of runs.
    pub runs: u64,
    /// Elapsed wall-clock seconds.
    pub seconds: f64,
    /// All findings by name, each with the number of runs and the scenario and seed of the first.
    pub found: BTreeMap<String, (u64, &'static str, u64)>,
}

impl HuntResult {
    /// Returns a one-line summary.
    pub fn summary(&self) -> String {
        let name = self.mutant.map_or("(none)", Mutant::name);
        let caught = match &self.caught {
            Some(c) => format!("{} in {} seed {}", c.checker, c.scenario, c.seed),
            None => "NOT CAUGHT".to_owned(),
        };
        let found: Vec<String> = self
            .found
            .iter()
            .map(|(name, (runs, at, seed))| format!("{name} {runs}x ({at} {seed})"))
            .collect();
        format!("{name}: {caught}; {} runs, {:.1} s; {}", self.runs, self.seconds, found.join(", "))
    }
}

/// Returns the path of an exploration scenario.
pub fn path(name: &str) -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"))
        .ancestors()
        .nth(2)
        .expect("the crate's directory is inside the workspace");
    root.join(format!("scenarios/explore/{name}.json"))
}

/// Loads an exploration scenario, optionally with a mutant.
pub fn scenario(name: &str, mutant: Option<Mutant>) -> Scenario {
    let file = scenario::load(&path(name)).expect("the scenarios in scenarios/explore are valid");
    let names: Vec<String> = mutant.iter().map(|m| m.name().to_owned()).collect();
    let clusters = file.variant(None).expect("the scenarios in scenarios/explore are valid");
    let enable =
        |cluster: &Cluster| Some(add_override(&[], &names)?.replacen("/cluster", &cluster.pointer(), 1));
    let changes: Vec<String> = clusters.clusters().filter_map(enable).collect();
    file.with_overrides(None, &changes).expect("the name of an existing mutant is a valid override")
}

/// Runs one seed. Returns the names of the checkers with non-exempt findings, and of any other kind of
/// failure.
pub fn findings(scenario: &Scenario, seed: u64) -> Vec<String> {
    let options = RunOptions::of_seed(seed);
    match runner::run(scenario, &options) {
        Ok(outcome) => names(&outcome.report, STRICT.contains(&scenario.name.as_str())),
        Err(reason) => vec![format!("error: {reason}")],
    }
}

fn names(report: &RunReport, strict: bool) -> Vec<String> {
    // In a strict scenario, an unclean election is no exemption, because the configuration rules it out.
    let counts =
        report.violations.iter().filter(|v| v.guaranteed || strict && !v.subject.starts_with(LOSSY_PREFIX));
    let mut names: Vec<String> = counts.map(|v| v.name.clone()).collect();
    match report.verdict {
        Verdict::Crash => names.push("assertion".to_owned()),
        Verdict::Liveness => names.push("liveness".to_owned()),
        Verdict::Expectation => names.push(format!("step: {}", report.reason.as_deref().unwrap_or(""))),
        Verdict::Pass | Verdict::Violation | Verdict::Nondeterministic | Verdict::Interrupted => {}
    }
    names.sort();
    names.dedup();
    names
}

/// Returns the catalogue entry of a mutant.
pub fn entry(mutant: Mutant) -> Option<&'static Entry> {
    CATALOGUE.iter().find(|e| e.mutant == mutant.name())
}

/// Sweeps the scenarios in turn until an expected checker fires or the budget is spent.
pub fn explore(hunt: &Hunt) -> HuntResult {
    let entry = hunt.mutant.and_then(entry);
    let scenarios: Vec<(&'static str, Scenario)> =
        SCENARIOS.iter().map(|name| (*name, scenario(name, hunt.mutant))).collect();
    let elapsed = runner::stopwatch();
    // `first` is the number of the first run that caught the mutant. Earlier runs are still awaited, so the
    // result does not depend on thread timing.
    let (next, runs, first) = (AtomicU64::new(0), AtomicU64::new(0), AtomicU64::new(u64::MAX));
    let results = Mutex::new((BTreeMap::new(), BTreeMap::new()));
    let work = || {
        loop {
            let n = next.fetch_add(1, Ordering::SeqCst);
            if n > first.load(Ordering::SeqCst) || elapsed() >= hunt.budget_seconds {
                return;
            }
            let (name, scenario) = &scenarios[(n % scenarios.len() as u64) as usize];
            let seed = n / scenarios.len() as u64 + 1;
            let found = findings(scenario, seed);
            runs.fetch_add(1, Ordering::SeqCst);
            let mut results = results.lock().expect("no worker panics while holding the results lock");
            for checker in found {
                results.1.entry(checker.clone()).or_insert((0, *name, seed)).0 += 1;
                if entry.is_some_and(|e| e.is_caught_by(&checker)) {
                    first.fetch_min(n, Ordering::SeqCst);
                    results.0.entry(n).or_insert(Caught { checker, scenario: name, seed });
                }
            }
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..hunt.jobs.max(1) {
            scope.spawn(work);
        }
    });
    let (mut caught, found): (BTreeMap<u64, Caught>, _) =
        results.into_inner().expect("no worker panicked while holding the results lock");
    let caught = caught.pop_first().map(|(_, caught)| caught);
    HuntResult { mutant: hunt.mutant, caught, runs: runs.into_inner(), seconds: elapsed(), found }
}

/// Runs the named scenarios (all, if `names` is empty) without a mutant for the seeds 1 to `seeds`. Returns
/// their findings, which should be none.
pub fn false_alarms(names: &[&str], seeds: u64, jobs: usize) -> Vec<String> {
    let wanted = SCENARIOS.into_iter().filter(|name| names.is_empty() || names.contains(name));
    let scenarios: Vec<(&'static str, Scenario)> = wanted.map(|name| (name, scenario(name, None))).collect();
    let (next, alarms) = (AtomicU64::new(0), Mutex::new(BTreeMap::new()));
    let work = || {
        loop {
            let n = next.fetch_add(1, Ordering::SeqCst);
            let (seed, at) = (n / scenarios.len() as u64 + 1, n % scenarios.len() as u64);
            if seed > seeds {
                return;
            }
            let (name, scenario) = &scenarios[at as usize];
            let found = findings(scenario, seed);
            if !found.is_empty() {
                alarms
                    .lock()
                    .expect("no worker panics while holding the results lock")
                    .insert((at, seed), (*name, found));
            }
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..jobs.max(1) {
            scope.spawn(work);
        }
    });
    let alarms = alarms.into_inner().expect("no worker panicked while holding the results lock");
    alarms.into_iter().map(|((_, seed), (name, found))| format!("{name} seed {seed}: {found:?}")).collect()
}

/// Returns the reason why no checker is required to catch a mutant, if there is one.
pub fn unproven(mutant: Mutant) -> Option<&'static str> {
    UNPROVEN.iter().find(|(name, _)| *name == mutant.name()).map(|(_, reason)| *reason)
}

/// Renders `docs/mutants.md`.
pub fn document(results: &[HuntResult]) -> String {
    let mut text = String::from(HEAD);
    for result in results {
        let Some(mutant) = result.mutant.filter(|mutant| unproven(*mutant).is_none()) else { continue };
        let (checker, run) = match &result.caught {
            Some(c) => (format!("`{}`", c.checker), format!("{} {}", c.scenario, c.seed)),
            None => ("not caught".to_owned(), "-".to_owned()),
        };
        text.push_str(&format!(
            "| `{}` | {} | {} | {checker} | {run} |\n",
            mutant.name(),
            mutant.description(),
            mutant.origin()
        ));
    }
    text.push_str(UNPROVEN_HEAD);
    for mutant in Mutant::all() {
        let Some(reason) = unproven(mutant) else { continue };
        text.push_str(&format!(
            "| `{}` | {} | {} | {reason} |\n",
            mutant.name(),
            mutant.description(),
            mutant.origin()
        ));
    }
    text
}

const UNPROVEN_HEAD: &str = "
These can be switched on as well, but no checker is required to catch them:

| mutant | what it does | origin | why not |
| --- | --- | --- | --- |
";

const HEAD: &str = "\
# Mutants

Mutants are bugs that can be switched on to test the checkers: `cluster.mutants` in a scenario, or `--mutant NAME` of
`highwater run` and `sweep`. Some were once bugs of Kafka, and the others are synthetic.

The scenarios in `scenarios/explore` target no particular mutant. They are swept in turn, from seed 1, until the checker
that is expected for the mutant fires. Without a mutant, no checker fires.
`cargo run --release -p highwater-sim --example mutants -- --write` does this and generates this page.

| mutant | what it does | origin | found by | scenario and seed |
| --- | --- | --- | --- | --- |
";
