//! Turns the options of `highwater run` into a scenario and a seed that can run.

use scenario::text::quote_path;
use scenario::{Implementation, Scenario};
use search::what_if::WhatIf;
use service_test::saved_failure::{SavedFailure, Timing};
use sim::runner::RunError;

use super::{Abort, RunArgs};
use crate::cli::forecast::Forecast;
use crate::cli::groups::changes::Changes;
use crate::cli::input::Input;
use crate::cli::replay::Repetition;
use crate::cli::{apache, files, live, out};
use crate::source;
use crate::write::Kind;

/// A scenario and a seed that have passed all checks.
pub(super) struct PreparedRun {
    pub input: Input,
    pub scenario: Scenario,
    /// Those of a record, and then those of the options.
    pub overrides: Vec<String>,
    pub repetition: Repetition,
    pub seed: u64,
    /// True if neither an option nor the file has named the seed.
    pub is_seed_drawn: bool,
    pub reproduce: String,
    /// The command with `--what-if` in place of each `--set`, if there is any.
    pub as_what_if: Option<String>,
}

/// Loads the scenario, chooses the seed, and refuses what cannot run.
pub(super) fn prepare(args: &RunArgs, timing: Option<&Timing>) -> Result<PreparedRun, Abort> {
    let mut changes = args.changes.clone();
    changes.edits.overrides.extend(timing.and_then(|timing| timing.delay.clone()));
    // Real nodes are set up from the settings as the core reads them, also if they are Apache Kafka's.
    let implementation = if args.live.live { Implementation::Core } else { args.kafka.implementation() };
    let mut input = Input::load(&args.scenario, implementation, args.changes.programs)?;
    input.require_kafka(&args.kafka)?;
    if args.is_replay && input.seed().is_none() {
        let path = args.scenario.display();
        out::eprintln(&format!("note: {path} is a scenario and no record, so this is `highwater run`"));
    }

    if args.live.live && args.kafka.source().is_some() {
        // What the core ignores has an effect on these nodes.
        input.file = input.file.accepting(&changes.edits.overrides);
    }

    let variant = input.variant(args.changes.edits.variant.as_deref());
    let (scenario, mut overrides) =
        changes.apply(&input.file, variant, &input.overrides(&changes.edits.overrides))?;
    let seed = timing.map(|timing| timing.seed).or(args.seed.given).or(input.seed());
    args.what_if.check_seed(seed)?;
    let is_seed_drawn = seed.is_none();
    let seed = seed.unwrap_or_else(source::random_seed);

    let changed = args.what_if.preview(&scenario, seed)?;
    let what_if = args.what_if.arguments(changed.as_ref().unwrap_or(&scenario));
    overrides.extend(args.what_if.overrides());

    check_output_paths(args)?;
    if let Ok(drawn) = scenario.drawn(seed) {
        input
            .addons
            .check_allowed(&drawn)
            .map_err(|refusal| format!("error: {}", RunError::from(refusal)))?;
        args.stacks.check(&drawn)?;
    }
    if args.live.live {
        live::check(args, &scenario, &input.file)?;
    }

    if !args.live.live {
        input.addons.nodes = args.kafka.nodes_with(&input.file, &overrides)?;
    }
    if let Ok(drawn) = scenario.drawn(seed) {
        apache::check(&drawn, &input.addons, &input.file)?;
    }
    if let Some(changed) = &changed {
        apache::check(changed, &input.addons, &input.file)?;
    }
    if !args.live.live && timing.is_none() {
        forecast(args, &input, &scenario, changed.as_ref(), seed).admit_serial()?;
    }

    let is_on_core = !args.live.live && input.addons.distribution().is_none();
    if is_on_core && timing.is_none() && input.saved_failure().is_some_and(SavedFailure::was_on_kafka) {
        out::eprintln("note: this failure was found on Apache Kafka, and may need --kafka to repeat.");
    }

    let repetition = match timing {
        Some(_) => Repetition::Scenario,
        None if args.live.live || args.what_if.is_given() => Repetition::None,
        None => Repetition::of(&input, &scenario, &overrides, seed),
    };
    let as_what_if = as_what_if(args, &scenario, seed);
    let reproduce = reproduce(args, &changes, &scenario, seed, repetition) + &what_if;
    Ok(PreparedRun { input, scenario, overrides, repetition, seed, is_seed_drawn, reproduce, as_what_if })
}

/// `changed` is the scenario of a what-if, which runs after the original one.
fn forecast(
    args: &RunArgs,
    input: &Input,
    scenario: &Scenario,
    changed: Option<&Scenario>,
    seed: u64,
) -> Forecast {
    let recordings = [&args.film, &args.html, &args.svg, &args.pcap, &args.trace];
    let is_recorded = args.check_determinism || recordings.iter().any(|path| path.is_some());
    let forecast = Forecast::new(is_recorded).on(&input.addons).runs(
        scenario,
        seed,
        1 + u64::from(args.check_determinism),
    );
    match changed {
        Some(changed) => forecast.runs(changed, seed, 1),
        None => forecast,
    }
}

/// Validates the output paths before the run starts.
fn check_output_paths(args: &RunArgs) -> Result<(), String> {
    let [junit, sarif] = args.reports.ci.files();
    let writes = [
        ("--record", args.record.as_ref(), Kind::Record),
        ("--edn", args.edn.as_ref(), Kind::History),
        ("--output", args.output.as_ref(), Kind::Log),
        ("--film", args.film.as_ref(), Kind::Film),
        ("--html", args.html.as_ref(), Kind::Page),
        ("--svg", args.svg.as_ref(), Kind::Picture),
        ("--pcap", args.pcap.as_ref(), Kind::Capture),
        ("--trace", args.trace.as_ref(), Kind::Trace),
        junit,
        sarif,
    ];
    files::check(&[args.scenario.as_path()], &writes)?;
    args.kafka_logs.as_ref().map_or(Ok(()), |dir| apache::write_logs(dir, &[]))?;
    args.keep_disks.as_ref().map_or(Ok(()), |dir| files::check_disks(dir))
}

fn as_what_if(args: &RunArgs, scenario: &Scenario, seed: u64) -> Option<String> {
    if args.changes.edits.overrides.is_empty() {
        return None;
    }
    let mut others = args.changes.clone();
    let what_if = WhatIf { changes: std::mem::take(&mut others.edits.overrides) };
    Some(reproduce(args, &others, scenario, seed, Repetition::None) + &what_if.arguments(scenario))
}

/// Returns the command that reproduces a run, without the options of a what-if.
fn reproduce(
    args: &RunArgs,
    changes: &Changes,
    scenario: &Scenario,
    seed: u64,
    repetition: Repetition,
) -> String {
    let file = quote_path(&args.scenario);
    // The page takes the seed from this command, since JavaScript would round a large number.
    let has_film = args.html.is_some() || args.film.is_some();
    let mut line = match args.is_replay && repetition.is_of_recorded_run() && !has_film {
        true => format!("highwater replay {file}"),
        false => format!("highwater run {file} --seed {seed}"),
    };
    line += &changes.arguments(scenario);
    if args.check_determinism {
        line.push_str(" --check-determinism");
    }
    if args.live.live {
        line.push_str(" --live");
    }
    line += &args.kafka.arguments();
    line
}
