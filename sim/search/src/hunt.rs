//! Searches for a mutant by running general scenarios, seed after seed, until one of its expected checkers
//! fires.
//!
//! The search is blind: the scenarios contain no step that targets a mutant.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use account::{RunReport, Verdict};
use scenario::mutants::catalogue::{CATALOGUE, Entry, UNPROVEN};
use scenario::mutants::{Mutant, add_override};
use scenario::{Cluster, Scenario};
use sim::runner::{self, Setup};

use crate::sweep::pool;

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
    let options = Setup::of_seed(seed);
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
        Verdict::Undecided => names.push(Verdict::Undecided.name().to_owned()),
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
    let (entry, elapsed) = (hunt.mutant.and_then(entry), runner::stopwatch());
    let mut result =
        HuntResult { mutant: hunt.mutant, caught: None, runs: 0, seconds: 0.0, found: BTreeMap::new() };
    sweep(&SCENARIOS, hunt, u64::MAX, &mut |scenario, seed, found| {
        result.runs += 1;
        for checker in found {
            result.found.entry(checker.clone()).or_insert((0, scenario, seed)).0 += 1;
            if entry.is_some_and(|entry| entry.is_caught_by(&checker)) {
                result.caught.get_or_insert(Caught { checker, scenario, seed });
            }
        }
        if result.caught.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    HuntResult { seconds: elapsed(), ..result }
}

/// Runs the named scenarios (all, if `names` is empty) without a mutant for the seeds 1 to `seeds`. Returns
/// their findings, which should be none.
pub fn false_alarms(names: &[&str], seeds: u64, jobs: usize) -> Vec<String> {
    let mut alarms = Vec::new();
    let hunt = Hunt { mutant: None, budget_seconds: f64::INFINITY, jobs };
    for name in SCENARIOS.into_iter().filter(|name| names.is_empty() || names.contains(name)) {
        sweep(&[name], &hunt, seeds, &mut |name, seed, found| {
            alarms.extend((!found.is_empty()).then(|| format!("{name} seed {seed}: {found:?}")));
            ControlFlow::Continue(())
        });
    }
    alarms
}

/// Makes up to `runs` runs, of the scenarios in turn from seed 1. Passes on the name, the seed and the findings of
/// each, in that order of runs.
fn sweep(
    names: &[&'static str],
    hunt: &Hunt,
    runs: u64,
    on_run: &mut dyn FnMut(&'static str, u64, Vec<String>) -> ControlFlow<()>,
) {
    let scenarios: Vec<_> = names.iter().map(|name| (*name, scenario(name, hunt.mutant))).collect();
    let execute = move |number: u64| {
        let (name, scenario) = &scenarios[(number % scenarios.len() as u64) as usize];
        let seed = number / scenarios.len() as u64 + 1;
        Ok::<_, Infallible>((*name, seed, findings(scenario, seed)))
    };
    let budget = Some(hunt.budget_seconds);
    pool::run(runs, execute, hunt.jobs.max(1), budget, |(name, seed, found)| on_run(name, seed, found))
        .expect("the threads of a search can be started");
}

/// Returns the reason why no checker is required to catch a mutant, if there is one.
pub fn unproven(mutant: Mutant) -> Option<&'static str> {
    UNPROVEN.iter().find(|(name, _)| *name == mutant.name()).map(|(_, reason)| *reason)
}

/// Renders `docs/reference/mutants.md`.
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
`highwater run` and `sweep`. Some were once bugs of Kafka, and the others are synthetic. A mutant is refused if the
scenario's `cluster.version` lacks the mechanism that the mutant breaks, such as pre-vote before 4.0.

The scenarios in `scenarios/explore` target no particular mutant. They are swept in turn, from seed 1, until the checker
that is expected for the mutant fires. Without a mutant, no checker fires.
`cargo run --release -p highwater-sim --example mutants -- --write` does this and generates this page.

| mutant | what it does | origin | found by | scenario and seed |
| --- | --- | --- | --- | --- |
";
