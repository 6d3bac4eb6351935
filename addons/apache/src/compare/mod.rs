//! Runs a scenario on Highwater's core and on releases of Apache Kafka, and finds what differs.
//!
//! One seed does not give the same history on both, because elections and timers draw differently. So Kafka runs once,
//! the core runs with many seeds, and an outcome of Kafka differs only if none of them has it. More seeds can only
//! remove a difference, so they end as soon as none is left.
//!
//! `report`, `film` and `output` reduce a run to its `outcomes`. `seeds` judges those, with the `tolerances` and
//! the `workload`. `timeline` shows where a difference begins, and `java` gives a release its own client.

mod film;
mod fixing;
mod java;
mod outcomes;
mod output;
mod report;
mod seeds;
mod timeline;
mod tolerances;
mod workload;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use account::{RunReport, Verdict};
use rayon::prelude::*;
use scenario::Scenario;
use serde::{Deserialize, Serialize};
use sim::runner::handle::Handle;
use sim::runner::{self, Addons, RunError, Setup};

pub use fixing::{FixError, fix};
pub use java::{JavaClientRefusal, check_java_client, with_java_client};
pub use outcomes::ClientLibrary;
use outcomes::{Outcomes, Subject};
use seeds::{Mismatch, Seeds};
use timeline::ComparedTimeline;
pub use timeline::{Divergence, TimelineLine};
pub use tolerances::Tolerances;
use workload::Workload;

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
    /// Each pair of releases.
    pub between_releases: Vec<ReleasePair>,
    pub tolerances: Tolerances,
    /// Subjects that the seeds cannot decide, parts of the report, and checkers that cannot judge Kafka.
    pub not_compared: Vec<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Run {
    pub verdict: String,
    pub summary: String,
    pub digest: String,
    pub failed_steps: Vec<String>,
    pub client: ClientLibrary,
}

#[derive(Clone, Debug, Serialize)]
pub struct ReleaseRun {
    pub version: String,
    #[serde(flatten)]
    pub run: Run,
    pub differences: usize,
    /// The number of subjects that the seeds can neither confirm nor refute.
    pub undecided: usize,
    /// The first seed of the core with the same verdict, failed steps and kinds of harm.
    pub matching_seed: Option<u64>,
    /// `None` without a difference.
    pub timelines: Option<Divergence>,
}

#[derive(Clone, Debug, Serialize)]
pub struct ReleasePair {
    pub versions: [String; 2],
    /// Those subjects of [`Comparison::differences`] in which the two differ from each other.
    pub subjects: Vec<String>,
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

/// A scenario with the add-ons that run it on a release.
#[derive(Clone, Debug)]
pub struct OnRelease {
    pub scenario: Scenario,
    pub addons: Addons,
}

pub struct Options {
    /// Those of the runs on the core.
    pub addons: Addons,
    /// The first seed of the core.
    pub seed: u64,
    pub seed_of_releases: u64,
    /// The most seeds of the core.
    pub max_seeds: u64,
    pub handle: Arc<Handle>,
}

/// The run of a release, reduced to what a comparison needs. It can be stored, and compared later without Java, but
/// then without its timeline.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Observation {
    version: String,
    run: Run,
    outcomes: Outcomes,
}

impl Observation {
    pub fn of(
        scenario: &Scenario,
        addons: &Addons,
        seed: u64,
        options: &Options,
    ) -> Result<Observation, RunError> {
        let (report, outcomes) = run(scenario, addons, seed, options, java::has_java_client(scenario))?;
        let version = report.scope.kafka_version.clone().unwrap_or_default();
        Ok(Observation { version, run: Run::of(&report, &outcomes), outcomes })
    }

    /// Returns how many seconds each step took.
    pub fn step_seconds(&self) -> &[f64] {
        &self.outcomes.workload.step_seconds
    }
}

/// The run of a release, and where it is unlike the seeds so far.
struct JudgedRun {
    version: String,
    run: Run,
    outcomes: Outcomes,
    mismatches: BTreeMap<Subject, Mismatch>,
}

impl JudgedRun {
    fn differs_in(&self, subject: &Subject) -> bool {
        self.mismatches.get(subject) == Some(&Mismatch::Differs)
    }

    fn differences(&self) -> impl Iterator<Item = &Subject> {
        self.mismatches.keys().filter(|subject| self.differs_in(subject))
    }
}

/// Compares a scenario from [`fix`] with the same scenario on other nodes. The runs use the current thread pool.
/// Returns `None` if it is interrupted.
pub fn compare(
    on_core: &Scenario,
    on_releases: &[OnRelease],
    options: &Options,
) -> Result<Option<Comparison>, RunError> {
    let observe =
        |it: &OnRelease| Observation::of(&it.scenario, &it.addons, options.seed_of_releases, options);
    let observations = on_releases.par_iter().map(observe).collect::<Result<_, _>>()?;
    compare_with(on_core, observations, options)
}

/// Like [`compare`], for releases that have already run.
pub fn compare_with(
    on_core: &Scenario,
    observations: Vec<Observation>,
    options: &Options,
) -> Result<Option<Comparison>, RunError> {
    let compares_java_client = observations.iter().any(|it| it.run.client == ClientLibrary::Java);
    let run =
        |scenario: &Scenario, seed: u64| run(scenario, &options.addons, seed, options, compares_java_client);

    let (first, outcomes) = run(on_core, options.seed)?;
    let mut core = Seeds { runs: vec![outcomes], tolerances: Tolerances::of(on_core, &first) };
    let mut releases =
        Vec::from_iter(observations.into_iter().map(|Observation { version, run, outcomes }| JudgedRun {
            mismatches: core.mismatches(&outcomes),
            version,
            run,
            outcomes,
        }));

    while !options.handle.is_stopped() {
        let seeds = core.runs.len() as u64;
        if seeds >= options.max_seeds || releases.iter().all(|release| release.mismatches.is_empty()) {
            return Ok(Some(summarize(&first, &core, &releases)));
        }

        // The batches do not depend on the number of threads, and so neither does the result.
        let batch = seeds..(2 * seeds).min(options.max_seeds);
        let run_core =
            |index: u64| run(on_core, options.seed.wrapping_add(index)).map(|(_, outcomes)| outcomes);
        core.runs.extend(batch.into_par_iter().map(run_core).collect::<Result<Vec<_>, _>>()?);
        for release in &mut releases {
            release.mismatches = core.mismatches(&release.outcomes);
        }
    }
    Ok(None)
}

fn run(
    scenario: &Scenario,
    addons: &Addons,
    seed: u64,
    options: &Options,
    compares_java_client: bool,
) -> Result<(RunReport, Outcomes), RunError> {
    // Continue after a failed expectation, so that later steps are compared too.
    let setup = Setup::new(seed, addons).filmed().ignoring_failed_expectations().stoppable(&options.handle);
    let mut outcome = runner::run(scenario, &setup)?;

    let mut outcomes = Outcomes {
        client: if java::has_java_client(scenario) { ClientLibrary::Java } else { ClientLibrary::Highwater },
        workload: Workload::of(scenario, &outcome.report),
        ..Outcomes::default()
    };
    if compares_java_client {
        outcomes.leave_out_client_internals(&mut outcome.report, scenario);
    }

    outcomes.timeline = ComparedTimeline::of(&outcome.report);
    outcomes.add_film(outcome.film.as_ref().expect("the run was filmed"), scenario);
    outcomes.add_report(&outcome.report);
    outcomes.add_final_checks(&outcome);
    Ok((outcome.report, outcomes))
}

impl Run {
    fn of(report: &RunReport, outcomes: &Outcomes) -> Run {
        let has_ignored_failure = report.verdict == Verdict::Pass && !outcomes.failed_steps.is_empty();
        let verdict = if has_ignored_failure { Verdict::Expectation } else { report.verdict };
        Run {
            verdict: verdict.name().to_owned(),
            summary: report.counts().summary(&report.scope.idle),
            digest: report.digest.clone(),
            failed_steps: outcomes.failed_steps.clone(),
            client: outcomes.client,
        }
    }
}

fn summarize(first: &RunReport, core: &Seeds, releases: &[JudgedRun]) -> Comparison {
    let divergence = |release: &JudgedRun| {
        let seeds = (0..).zip(&core.runs).map(|(index, run)| (first.seed.wrapping_add(index), &run.timeline));
        release.outcomes.timeline.divergence(seeds, &core.tolerances)
    };
    let release_run = |release: &JudgedRun| ReleaseRun {
        version: release.version.clone(),
        run: release.run.clone(),
        differences: release.differences().count(),
        undecided: release.mismatches.len() - release.differences().count(),
        matching_seed: core
            .with_result_of(&release.outcomes)
            .map(|index| first.seed.wrapping_add(index as u64)),
        timelines: release.differences().next().map(|_| divergence(release)),
    };
    let subjects = BTreeSet::from_iter(releases.iter().flat_map(JudgedRun::differences));
    Comparison {
        scenario: first.scenario.clone(),
        seed: first.seed,
        core_seeds: core.runs.len() as u64,
        core: Run::of(first, &core.runs[0]),
        releases: releases.iter().map(release_run).collect(),
        differences: subjects.into_iter().map(|subject| difference(subject, core, releases)).collect(),
        between_releases: pairs(core, releases),
        tolerances: core.tolerances,
        not_compared: not_compared(core, releases),
    }
}

fn difference(subject: &Subject, core: &Seeds, releases: &[JudgedRun]) -> Difference {
    let differing = releases.iter().find(|release| release.differs_in(subject)).expect("a release differs");
    let observed = |release: &JudgedRun| Observed {
        version: release.version.clone(),
        value: core.describe(subject, &release.outcomes),
        differs: release.differs_in(subject),
    };
    Difference {
        subject: subject.name.clone(),
        core: core.describe_seeds(subject, &differing.outcomes),
        releases: releases.iter().map(observed).collect(),
    }
}

/// Each release runs once, so only the seeds tell what is chance. Two values that are both like the seeds are equal.
fn pairs(core: &Seeds, releases: &[JudgedRun]) -> Vec<ReleasePair> {
    let mut pairs = Vec::new();
    for (index, first) in releases.iter().enumerate() {
        for second in &releases[index + 1..] {
            let mut subjects = BTreeSet::from_iter(first.differences().chain(second.differences()));
            subjects.retain(|subject| core.separates(subject, &first.outcomes, &second.outcomes));
            pairs.push(ReleasePair {
                versions: [first.version.clone(), second.version.clone()],
                subjects: subjects.into_iter().map(|subject| subject.name.clone()).collect(),
            });
        }
    }
    pairs
}

fn not_compared(core: &Seeds, releases: &[JudgedRun]) -> Vec<String> {
    let mismatches = BTreeSet::from_iter(releases.iter().flat_map(|release| &release.mismatches));
    let undecided = mismatches.into_iter().filter_map(|(subject, mismatch)| {
        let reason = match mismatch {
            Mismatch::Differs => return None,
            Mismatch::FewPeers => "too few seeds are comparable",
            Mismatch::Erratic => "the seeds vary too much",
            Mismatch::NoValue => "Kafka's run has no value",
        };
        Some(format!("{} ({reason})", subject.name))
    });

    let runs = releases.iter().map(|release| &release.outcomes).chain(core.runs.first());
    let left_out = BTreeSet::from_iter(runs.flat_map(|run| run.left_out.iter().copied()));
    let checkers = scenario::Checker::NEED_INNER_STATE.map(|checker| checker.name());
    undecided.chain(left_out.into_iter().chain(checkers).map(str::to_owned)).collect()
}
