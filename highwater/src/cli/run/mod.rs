//! `highwater run` and `highwater replay`: runs a scenario once, prints the report and writes the requested files.

mod args;
mod prepare;

use std::fmt::Write;
use std::path::Path;
use std::sync::Arc;

use account::{Answer, RunReport, Unproved, Verdict};
use reports::terminal::Verbosity;

pub use self::args::RunArgs;
use self::prepare::{PreparedRun, prepare};
use super::replay::Repetition;
use super::run_output::RunOutput;
use super::saved_failure::{self, Retrial};
use super::{apache, files, film, live, out, record, wait, what_if};
use crate::write::{self, Kind, Output, Readers};
use crate::{Error, ErrorKind};
use scenario::Scenario;
use search::Effort;
use search::sweep::failure_id::FailureId;
use sim::runner::experiment::Experiment;
use sim::runner::handle::Handle;
use sim::runner::{self, Filming, Outcome, Recorders, RunError, Setup};

/// Runs a scenario once.
pub fn run(args: &RunArgs) -> u8 {
    match run_in_timing(args, None) {
        Ok(code) => code,
        Err(Abort::Interrupted) => super::INTERRUPTED,
        Err(Abort::Refused(error)) => {
            args.reports.ci.report_invalid(&args.scenario, &error, args.reports.json)
        }
    }
}

/// The reason why `run` ends without a report.
enum Abort {
    Refused(Error),
    Interrupted,
}

impl From<Error> for Abort {
    fn from(error: Error) -> Abort {
        Abort::Refused(error)
    }
}

impl From<String> for Abort {
    fn from(message: String) -> Abort {
        Abort::Refused(Error::new(ErrorKind::Invalid, message))
    }
}

impl From<(u8, String)> for Abort {
    fn from((exit_code, message): (u8, String)) -> Abort {
        if exit_code == super::INTERRUPTED { Abort::Interrupted } else { message.into() }
    }
}

/// `retrial` is set if a saved failure is run in another timing than the recorded one.
fn run_in_timing(args: &RunArgs, retrial: Option<&Retrial>) -> Result<u8, Abort> {
    let mut run = prepare(args, retrial.and_then(|retrial| retrial.timing.as_ref()))?;
    let PreparedRun { scenario, seed, .. } = &run;
    if !args.reports.json {
        let drawn = scenario.drawn(*seed).map_err(|problem| format!("error: with seed {seed}: {problem}"))?;
        announce(&drawn, *seed, run.is_seed_drawn, args.reports.verbosity.level());
    }

    let handle = Arc::new(Handle::default());
    let mut output = RunOutput::new(args.reports.json, args.reports.verbosity.level());
    if args.live.live {
        let mut report = live::run(args, scenario, &run.input.addons, *seed, run.reproduce.clone(), &handle)?;
        report.file = Some(run.input.file.path.display().to_string());
        report.unproved = report.has_symptom().then_some(Unproved::RealNodes);
        return Ok(publish_report(args, &run.input.file.path, &output, &report, None));
    }

    let original = args.what_if.run_original(
        &mut run.scenario,
        &run.input.addons,
        run.seed,
        &handle,
        args.reports.json,
    )?;
    let PreparedRun { input, scenario, overrides, seed, .. } = &run;
    let file = &input.file;

    let experiment = original.as_ref().and_then(|original| original.experiment.clone());
    let mut setup = setup_of(args, &run, experiment, &handle);
    output.extend_setup(scenario, &mut setup);
    let mut outcome = simulate(args, &run, &setup, &handle)?;
    outcome.report.file = Some(file.path.display().to_string());
    run.repetition.judge(input, scenario, &args.kafka.arguments(), &mut outcome);
    if args.is_replay {
        run.repetition.require_reproduction(&mut outcome.report);
    }
    outcome.report.what_if = match original {
        Some(original) => original.beside(scenario, &outcome.report),
        None => what_if::offer(run.as_what_if.as_ref(), scenario, &outcome.report),
    };

    // A saved failure may yet be run in another timing, and gets warnings that belong above its timeline.
    if input.saved_failure().is_none() {
        output.print_opening(&outcome.report);
    }
    let answer = output.during_experiments(&handle, &mut outcome, |outcome| {
        investigate(args, &run, &setup, &output, outcome)
    })?;

    let report = &mut outcome.report;
    let may_retry = run.repetition == Repetition::Scenario && args.keep_disks.is_none();
    match (input.saved_failure(), retrial) {
        (_, Some(retrial)) => report.warnings.push(retrial.note.clone()),
        (Some(failure), None) if *seed == failure.seed && may_retry => {
            match saved_failure::retry(failure, input, scenario, report, &handle)? {
                Some(Retrial { is_interrupted: true, .. }) => return Err(Abort::Interrupted),
                Some(retrial @ Retrial { timing: Some(_), .. }) => {
                    return run_in_timing(args, Some(&retrial));
                }
                retrial => report.warnings.extend(retrial.map(|retrial| retrial.note)),
            }
        }
        (Some(failure), None) if report.verdict == Verdict::Pass => {
            report.warnings.push(saved_failure::note_on_other_run(failure));
        }
        _ => {}
    }

    let film_overrides = args.what_if.changes().film_overrides(overrides, &outcome.report);
    film::write(args, scenario, &file.text, &film_overrides, &outcome)?;
    write_files(args, &run, &outcome)?;
    let exit_code = publish_report(args, &file.path, &output, &outcome.report, answer.as_ref());
    if !args.reports.json {
        run.repetition.print_digest_note(input, &outcome, args.reports.verbosity.quiet);
    }
    Ok(exit_code)
}

fn simulate(
    args: &RunArgs,
    run: &PreparedRun,
    setup: &Setup,
    handle: &Arc<Handle>,
) -> Result<Outcome, Abort> {
    if let Some(dir) = &args.keep_disks {
        // The metadata log has the keys that are derived from SCRAM passwords.
        write::directory(dir, Readers::of_run(&run.input.file.text, &run.overrides))
            .map_err(|error| format!("error: --keep-disks {}: {}", dir.display(), error.cause))?;
    }

    let simulated = wait::for_run(handle, args.reports.json, || {
        let mut outcome = runner::run(&run.scenario, setup)?;
        if args.check_determinism && outcome.report.verdict != Verdict::Interrupted {
            check_determinism(&run.scenario, setup, &mut outcome)?;
        }
        Ok(outcome)
    });
    Ok(simulated.map_err(|error: RunError| format!("error: {error}"))?)
}

fn setup_of(
    args: &RunArgs,
    run: &PreparedRun,
    experiment: Option<Experiment>,
    handle: &Arc<Handle>,
) -> Setup {
    let film = if args.pcap.is_some() {
        Filming::WithBytes
    } else if args.film.is_some() || args.html.is_some() || args.svg.is_some() {
        Filming::Whole
    } else {
        Filming::Off
    };
    let recorders = Recorders {
        trace: args.trace.is_some() || args.check_determinism,
        film,
        history: args.edn.is_some(),
        output: args.output.is_some() || args.kafka_logs.is_some(),
        disks: args.keep_disks.clone(),
        ..Recorders::default()
    };

    let setup = Setup::new(run.seed, &run.input.addons).stoppable(handle);
    Setup { reproduce: run.reproduce.clone(), recorders, experiment, ..setup }
}

/// Prints the report, writes the CI output, and returns the exit code.
fn publish_report(
    args: &RunArgs,
    path: &Path,
    output: &RunOutput,
    report: &RunReport,
    answer: Option<&Answer>,
) -> u8 {
    output.finish(report, answer);
    let suite = account::suite::Suite::of_run(report, path.display().to_string());
    let code = args.reports.ci.write(&[suite], args.reports.json);
    code.unwrap_or_else(|error| args.reports.ci.report_error(&args.scenario, &error, args.reports.json))
}

/// Adds causes and remedies to the report. Returns the answer to the scenario's question.
fn investigate(
    args: &RunArgs,
    run: &PreparedRun,
    setup: &Setup,
    output: &RunOutput,
    outcome: &mut Outcome,
) -> Result<Option<Answer>, String> {
    let scenario = &run.scenario;
    let message = |error: RunError| format!("error: {error}");
    match effort(args, run) {
        Some(effort) => search::investigate(scenario, setup, outcome, effort).map_err(message)?,
        // The file of --output has the stacks of stalled programs. Without them, the verdict still stands.
        None if args.output.is_some() => _ = search::stacks::add_to_stalls(scenario, setup, outcome),
        None => {}
    }

    args.stacks.add(scenario, setup, outcome)?;
    Ok(output.answer(scenario, outcome))
}

/// Returns the reruns whose results an output shows.
fn effort(args: &RunArgs, run: &PreparedRun) -> Option<Effort> {
    let has_film = args.html.is_some() || args.film.is_some() || args.svg.is_some();
    // Scripts check their records with `replay --json`, which costs only the one run.
    let is_check = args.is_replay && run.repetition.is_of_recorded_run();

    match (args.reports.json, args.reports.verbosity.level()) {
        _ if args.verify_remedy => Some(Effort::Unlimited),
        _ if has_film => Some(Effort::Budgeted),
        (true, _) if !is_check => Some(Effort::Budgeted),
        (false, Verbosity::Verbose) => Some(Effort::Budgeted),
        (false, Verbosity::Normal) => Some(Effort::Brief),
        _ => args.reports.ci.any().then_some(Effort::Brief),
    }
}

/// Runs the seed again, and changes the verdict if the two runs differ.
fn check_determinism(scenario: &Scenario, setup: &Setup, first: &mut Outcome) -> Result<(), RunError> {
    let mut again = Setup { experiment: setup.experiment.clone(), ..setup.for_rerun() };
    again.recorders.trace = true;
    let second = runner::run(scenario, &again)?;
    if second.report.verdict == Verdict::Interrupted {
        first.report.overrule(Verdict::Interrupted, String::new());
    } else if let Some(difference) = runner::determinism::first_difference(first, &second) {
        first.report.overrule(Verdict::Nondeterministic, difference);
    }
    Ok(())
}

/// Prints what a run that never ends would leave unknown: a seed that was drawn and, if verbose, all options that differ
/// from their defaults.
fn announce(scenario: &Scenario, seed: u64, is_seed_drawn: bool, verbosity: Verbosity) {
    match verbosity {
        Verbosity::Normal if is_seed_drawn => out::eprintln(&format!("seed {seed}")),
        Verbosity::Quiet | Verbosity::Normal => {}
        Verbosity::Verbose => {
            let variant = scenario.variant.as_ref().map_or(String::new(), |v| format!(", variant {v}"));
            let mut page = format!("seed {seed}{variant}\n");
            for line in super::options::lines(scenario) {
                let _ = writeln!(page, "  {line}");
            }
            out::plain(&(page + "\n"));
        }
    }
}

fn record_of(args: &RunArgs, run: &PreparedRun, outcome: &Outcome) -> record::Record {
    record::Record {
        build: record::build(),
        path: run.input.record().map_or_else(|| files::portable_name(&args.scenario), |it| it.path.clone()),
        dir: run.input.addons.host.as_ref().map(|host| host.working_dir.display().to_string()),
        text: run.input.file.text.to_string(),
        variant: run.scenario.variant.clone(),
        overrides: run.overrides.clone(),
        overrides_of_format_1: None,
        seed: outcome.report.seed,
        kafka: run.input.addons.observed_nodes().and_then(record::RecordedKafka::of),
        trail: outcome.trail.clone(),
        verdict: Some(outcome.report.verdict.name().to_owned()),
        finding: FailureId::all_of(outcome).into_iter().next(),
    }
}

fn write_files(args: &RunArgs, run: &PreparedRun, outcome: &Outcome) -> Result<(), String> {
    match &args.record {
        // A replay would go on where this run has stopped, and take that for a difference.
        Some(path) if outcome.report.verdict == Verdict::Interrupted => {
            out::eprintln(&format!(
                "note: {} was not written, since the run was interrupted",
                path.display()
            ));
        }
        Some(path) => {
            let record = record_of(args, run, outcome);
            let readers = Readers::of_run(&record.text, &record.overrides);
            Output::new(path, Kind::Record).for_readers(readers).write(record.to_text())?;
        }
        None => {}
    }
    if let Some(dir) = &args.kafka_logs {
        apache::write_logs(dir, &outcome.node_logs)?;
    }
    for (path, kind, text) in
        [(&args.edn, Kind::History, &outcome.edn), (&args.output, Kind::Log, &outcome.output)]
    {
        if let (Some(path), Some(text)) = (path, text) {
            Output::new(path, kind).write(text)?;
        }
    }
    if let Some(path) = &args.trace {
        Output::new(path, Kind::Trace).write(outcome.trace.join("\n") + "\n")?;
    }
    Ok(())
}
