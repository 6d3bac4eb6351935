//! Turns the options of `highwater run` into a scenario and a seed that can run.

use scenario::text::quote_path;
use scenario::{Implementation, Scenario, ScenarioFile};
use service_test::saved_failure::{SavedFailure, Timing};
use sim::runner::RunError;

use super::{Abort, RunArgs};
use crate::cli::changes::Changes;
use crate::cli::{apache, files, live, load_file, out, record};
use crate::source;

/// A scenario and a seed that have passed all checks.
pub(super) struct PreparedRun {
    pub file: ScenarioFile,
    pub scenario: Scenario,
    pub overrides: Vec<String>,
    pub failure: Option<SavedFailure>,
    pub seed: u64,
    /// Identifies the run in the folder of `--keep-disks`.
    pub mark: String,
    pub reproduce: String,
}

/// Loads the scenario, chooses the seed, and refuses what cannot run.
pub(super) fn prepare(args: &RunArgs, timing: Option<&Timing>) -> Result<PreparedRun, Abort> {
    let mut changes = args.changes.clone();
    changes.overrides.extend(timing.and_then(|timing| timing.delay.clone()));
    // Real nodes are set up from the settings as the core reads them, also if they are Apache Kafka's.
    let implementation = if args.live.live { Implementation::Core } else { args.kafka.implementation() };
    let mut file = args.changes.programs.grant(load_file(&args.scenario, implementation)?);
    let (mut scenario, overrides) = changes.apply(&file, args.variant.as_deref(), &changes.overrides)?;

    let failure = SavedFailure::of(&scenario)
        .map_err(|problem| format!("error: {}: {problem}", args.scenario.display()))?;
    let seed =
        timing.map(|timing| timing.seed).or(args.seed).or(failure.as_ref().map(|failure| failure.seed));
    let seed = seed.unwrap_or_else(source::random_seed);

    let build = record::build() + &args.kafka.arguments() + &args.experiment.arguments();
    let mark = files::run_mark(&file.text, &overrides, args.variant.as_deref(), seed, &build);
    check_output_paths(args, &mark)?;
    if let Ok(drawn) = scenario.drawn(seed) {
        drawn.check_programs_allowed().map_err(|refusal| format!("error: {}", RunError::from(refusal)))?;
        args.stacks.check(&drawn)?;
    }
    if args.live.live {
        live::check(args, &scenario, &file)?;
    }

    if !args.live.live {
        file.observed_nodes = args.kafka.nodes_with(&file, &overrides)?;
        scenario.observed_nodes.clone_from(&file.observed_nodes);
    }
    if let Ok(drawn) = scenario.drawn(seed) {
        apache::check(&drawn, &file)?;
    }

    let is_on_core = !args.live.live && scenario.distribution().is_none();
    if is_on_core && timing.is_none() && failure.as_ref().is_some_and(SavedFailure::was_on_kafka) {
        out::eprintln("note: this failure was found on Apache Kafka, and may need --kafka to repeat.");
    }

    let reproduce = reproduce(args, &changes, &scenario, seed);
    Ok(PreparedRun { file, scenario, overrides, failure, seed, mark, reproduce })
}

/// Validates the output paths before the run starts.
fn check_output_paths(args: &RunArgs, mark: &str) -> Result<(), String> {
    let writes = [
        ("--record", args.record.as_ref()),
        ("--edn", args.edn.as_ref()),
        ("--output", args.output.as_ref()),
        ("--film", args.film.as_ref()),
        ("--html", args.html.as_ref()),
        ("--svg", args.svg.as_ref()),
        ("--pcap", args.pcap.as_ref()),
        ("--trace", args.trace.as_ref()),
        ("--junit", args.ci.junit.as_ref()),
        ("--sarif", args.ci.sarif.as_ref()),
    ];
    files::check(&[args.scenario.as_path()], &writes)?;
    args.kafka_logs.as_ref().map_or(Ok(()), |dir| apache::write_logs(dir, &[]))?;
    args.keep_disks.as_ref().map_or(Ok(()), |dir| files::check_disks(dir, mark))
}

/// Returns the command that reproduces a run.
fn reproduce(args: &RunArgs, changes: &Changes, scenario: &Scenario, seed: u64) -> String {
    let mut line = format!("highwater run {} --seed {seed}", quote_path(&args.scenario));
    line += &changes.arguments(scenario, args.variant.as_deref());
    if args.check_determinism {
        line.push_str(" --check-determinism");
    }
    if args.live.live {
        line.push_str(" --live");
    }
    line += &args.kafka.arguments();
    line += &args.experiment.arguments();
    line
}
