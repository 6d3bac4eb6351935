//! Runs a scenario on Highwater's core and on releases of Apache Kafka, and finds what differs.
//!
//! One seed does not give the same history on both, because elections and timers draw differently. So Kafka runs once,
//! the core runs with many seeds, and an outcome of Kafka differs only if none of them has it. More seeds can only
//! remove a difference, so they end as soon as none is left.

mod fixing;
mod outcomes;

use std::collections::BTreeMap;
use std::sync::Arc;

use rayon::prelude::*;
use reports::{RunReport, Verdict};
use scenario::Scenario;
use serde::Serialize;
use sim::runner::handle::Handle;
use sim::runner::{self, RunError, RunOptions};
use world::ObservedNodes;

pub use fixing::{FixError, Fixed, fix};
use outcomes::{CoreOutcomes, Outcomes};

/// The result of a comparison. The names of the fields are those of its JSON.
#[derive(Clone, Debug, Serialize)]
pub struct Comparison {
    pub scenario: String,
    pub seed: u64,
    /// The number of seeds with which the core has run, from `seed` upwards.
    pub core_seeds: u64,
    /// The run of the core with `seed`.
    pub core: Run,
    pub releases: Vec<ReleaseRun>,
    pub differences: Vec<Difference>,
    /// Such as checkers that cannot judge Kafka, and partitions that too few seeds have placed on the same brokers.
    pub not_compared: Vec<String>,
}

#[derive(Clone, Debug, Serialize)]
pub struct Run {
    pub verdict: &'static str,
    pub summary: String,
    pub digest: String,
}

#[derive(Clone, Debug, Serialize)]
pub struct ReleaseRun {
    pub version: String,
    #[serde(flatten)]
    pub run: Run,
    pub differences: usize,
}

/// Something in which at least one release differs from the core.
#[derive(Clone, Debug, Serialize)]
pub struct Difference {
    pub subject: String,
    /// The values seen in the core's seeds.
    pub core: String,
    /// In the order of [`Comparison::releases`].
    pub releases: Vec<Observed>,
}

#[derive(Clone, Debug, Serialize)]
pub struct Observed {
    pub version: String,
    pub value: String,
    pub differs: bool,
}

pub struct Options {
    pub seed: u64,
    /// The most seeds of the core.
    pub max_seeds: u64,
    pub handle: Arc<Handle>,
}

/// Compares the outcomes of a scenario. The runs use the current thread pool. Returns `None` if it is interrupted.
pub fn compare(
    fixed: &Fixed,
    releases: &[ObservedNodes],
    options: &Options,
) -> Result<Option<Comparison>, RunError> {
    let on_core = fixed.file.variant(None).expect("a parsed file is valid without a variant");
    let on = |nodes: &ObservedNodes| Scenario { observed_nodes: Some(nodes.clone()), ..on_core.clone() };
    let run_release = |nodes: &ObservedNodes| run(&on(nodes), options.seed, options);
    let of_releases: Vec<(RunReport, Outcomes)> =
        releases.par_iter().map(run_release).collect::<Result<_, _>>()?;
    let (first, outcomes) = run(&on_core, options.seed, options)?;
    let mut core = CoreOutcomes::new(outcomes);
    let is_open = |core: &CoreOutcomes| {
        let mut all = of_releases.iter().map(|(_, outcomes)| outcomes);
        all.any(|outcomes| !core.differences(outcomes).is_empty() || core.unplaced(outcomes).next().is_some())
    };
    while core.seeds() < options.max_seeds && is_open(&core) && !options.handle.is_stopped() {
        // The batches do not depend on the number of threads, and so neither does the result.
        let batch = core.seeds()..(2 * core.seeds()).min(options.max_seeds);
        let run_core = |index: u64| {
            run(&on_core, options.seed.wrapping_add(index), options).map(|(_, outcomes)| outcomes)
        };
        core.extend(batch.into_par_iter().map(run_core).collect::<Result<Vec<_>, _>>()?);
    }
    let mut comparison = summarize(&first, &core, &of_releases);
    if fixed.was_covered {
        comparison.not_compared.insert(0, "\"covered\", which was removed from the steps".to_owned());
    }
    Ok((!options.handle.is_stopped()).then_some(comparison))
}

fn run(scenario: &Scenario, seed: u64, options: &Options) -> Result<(RunReport, Outcomes), RunError> {
    // Continue after a failed expectation, so that later steps are compared too.
    let handle = Some(options.handle.clone());
    let run =
        RunOptions { film: true, ignore_failed_expectations: true, handle, ..RunOptions::of_seed(seed) };
    let mut outcome = runner::run(scenario, &run)?;
    let outcomes = Outcomes::of(&outcome);
    if outcome.report.verdict == Verdict::Pass && outcomes.has_failed_expectation() {
        outcome.report.verdict = Verdict::Expectation;
    }
    Ok((outcome.report, outcomes))
}

fn summarize(first: &RunReport, core: &CoreOutcomes, of_releases: &[(RunReport, Outcomes)]) -> Comparison {
    let version = |report: &RunReport| report.scope.kafka_version.clone().unwrap_or_default();
    let run = |report: &RunReport| Run {
        verdict: report.verdict.name(),
        summary: report.counts().summary(&report.scope.idle),
        digest: report.digest.clone(),
    };
    let found: Vec<BTreeMap<_, String>> =
        of_releases.iter().map(|(_, outcomes)| core.differences(outcomes)).collect();
    let subjects: BTreeMap<_, &String> = found.iter().flatten().collect();
    let difference = |(subject, on_core): (&outcomes::Subject, &String)| Difference {
        subject: subject.to_string(),
        core: on_core.clone(),
        releases: (of_releases.iter().zip(&found))
            .map(|((report, outcomes), found)| Observed {
                version: version(report),
                value: outcomes.describe(subject),
                differs: found.contains_key(subject),
            })
            .collect(),
    };
    let skipped = scenario::Checker::NEED_INNER_STATE.map(|checker| checker.name().to_owned());
    let mut unplaced: Vec<String> =
        of_releases.iter().flat_map(|(_, outcomes)| core.unplaced(outcomes)).collect();
    unplaced.sort();
    unplaced.dedup();
    let ends_early = of_releases.iter().any(|(_, outcomes)| outcomes.has_skipped_final_checks());
    let final_checks = ends_early.then(|| "the checks after the first failed one of \"finally\"".to_owned());
    Comparison {
        scenario: first.scenario.clone(),
        seed: first.seed,
        core_seeds: core.seeds(),
        core: run(first),
        releases: (of_releases.iter().zip(&found))
            .map(|((report, _), found)| ReleaseRun {
                version: version(report),
                run: run(report),
                differences: found.len(),
            })
            .collect(),
        differences: subjects.into_iter().map(difference).collect(),
        not_compared: final_checks.into_iter().chain(unplaced).chain(skipped).collect(),
    }
}
