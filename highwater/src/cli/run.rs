//! `highwater run`: runs a scenario once, prints the report and writes the requested files.

use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use reports::terminal::Verbosity;
use reports::{Answer, RunReport, Unproved, Verdict};

use super::apache::{self, KafkaArgs};
use super::changes::Changes;
use super::ci::CiArgs;
use super::experiment::ExperimentArgs;
use super::live::{self, LiveArgs};
use super::run_output::RunOutput;
use super::saved_failure::{self, Retrial};
use super::stacks::StacksArgs;
use super::verbosity::VerbosityArgs;
use super::write::{self, Readers};
use super::{files, film, load_file, out, record, wait};
use crate::{Error, ErrorKind, source};
use render::svg;
use scenario::text::quote_path;
use scenario::{Implementation, Scenario, ScenarioFile};
use search::{Effort, RemedyTrials};
use service_test::saved_failure::{SavedFailure, Timing};
use sim::runner::experiment::Experiment;
use sim::runner::handle::Handle;
use sim::runner::{self, Outcome, RunError, RunOptions};

/// Options of `highwater run`.
#[derive(Args, Debug)]
pub struct RunArgs {
    /// A scenario file or the name of a built-in scenario
    pub scenario: PathBuf,
    /// The seed [default: random, and printed; for a saved failure of `highwater test`, its own]
    #[arg(long)]
    pub seed: Option<u64>,
    /// Run this variant of the scenario
    #[arg(long)]
    pub variant: Option<String>,
    #[command(flatten)]
    pub changes: Changes,
    /// Print only a JSON document
    #[arg(long, conflicts_with_all = ["verbose", "quiet"])]
    pub json: bool,
    #[command(flatten)]
    pub verbosity: VerbosityArgs,
    /// Write a record of the run, for `highwater replay`
    #[arg(long, value_name = "FILE")]
    pub record: Option<PathBuf>,
    /// Write the final state of the nodes' disks to this directory, which must be new or empty
    #[arg(long, value_name = "DIR")]
    pub keep_disks: Option<PathBuf>,
    /// Write the client history in EDN, for Jepsen's Kafka checker or `highwater check`
    #[arg(long, value_name = "FILE")]
    pub edn: Option<PathBuf>,
    /// Write all that programs print, with the time, process and stream of each line
    #[arg(long, value_name = "FILE")]
    pub output: Option<PathBuf>,
    #[command(flatten)]
    stacks: StacksArgs,
    /// Write a film of the run: all events as JSON, compressed if the name ends in .gz
    #[arg(long, value_name = "FILE")]
    pub film: Option<PathBuf>,
    /// Write the run as a single HTML page that works offline
    #[arg(long, value_name = "FILE")]
    pub html: Option<PathBuf>,
    /// Write an SVG picture for slides and papers
    #[arg(long, value_name = "FILE")]
    pub svg: Option<PathBuf>,
    /// Subject of the picture: orders-0 for the ISR, logs:orders-0 for the replicas' logs, group:billing for
    /// a group's assignments [default: the most informative]
    ///
    /// transactions:orders-0 adds the last stable offset to the logs, and quorum:controllers shows the quorum's
    /// leader, voters and observers. program:billing follows an input through a program.
    #[arg(long, value_name = "WHAT", requires = "svg", value_parser = svg::parse_selection)]
    pub svg_of: Option<svg::Selection>,
    /// The time that the picture shows, such as 19.3s [default: the turning point of the run]
    #[arg(long, value_name = "TIME", requires = "svg", value_parser = svg::parse_time)]
    pub svg_at: Option<i64>,
    /// Write Kafka's requests and responses as a capture for Wireshark (pcapng)
    #[arg(long, value_name = "FILE")]
    pub pcap: Option<PathBuf>,
    /// Write one line for each item of the digest to this file
    #[arg(long, value_name = "FILE")]
    pub trace: Option<PathBuf>,
    /// Run the seed twice, and name the first event or system call that differs (exits with 5)
    #[arg(long)]
    pub check_determinism: bool,
    /// Prove the causes of all violations and outages and try remedies with the same seed, however long that takes
    #[arg(long)]
    pub verify_remedy: bool,
    #[command(flatten)]
    experiment: ExperimentArgs,
    #[command(flatten)]
    pub kafka: KafkaArgs,
    /// Write the logs of Apache Kafka's nodes to this directory, with the times of the report
    #[arg(long, value_name = "DIR", requires = "KafkaArgs")]
    pub kafka_logs: Option<PathBuf>,
    #[command(flatten)]
    pub live: LiveArgs,
    #[command(flatten)]
    ci: CiArgs,
}

/// Runs a scenario once.
pub fn run(args: &RunArgs) -> u8 {
    match run_in_timing(args, None) {
        Ok(code) => code,
        Err(Abort::Interrupted) => super::INTERRUPTED,
        Err(Abort::Refused(error)) => args.ci.report_invalid(&args.scenario, &error, args.json),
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

/// A scenario and a seed that have passed all checks.
struct PreparedRun {
    file: ScenarioFile,
    scenario: Scenario,
    overrides: Vec<String>,
    failure: Option<SavedFailure>,
    seed: u64,
    /// Identifies the run in the folder of `--keep-disks`.
    mark: String,
    reproduce: String,
}

/// `retrial` is set if a saved failure is run in another timing than the recorded one.
fn run_in_timing(args: &RunArgs, retrial: Option<&Retrial>) -> Result<u8, Abort> {
    let run = prepare(args, retrial.and_then(|retrial| retrial.timing.as_ref()))?;
    let PreparedRun { file, scenario, overrides, seed, .. } = &run;
    if !args.json {
        let drawn = scenario.drawn(*seed).map_err(|problem| format!("error: with seed {seed}: {problem}"))?;
        announce(&drawn, *seed, args.verbosity.level());
    }

    let handle = Arc::new(Handle::default());
    let mut output = RunOutput::new(args.json, args.verbosity.level());
    if args.live.live {
        let mut report = live::run(args, scenario, *seed, run.reproduce.clone(), &handle)
            .map_err(|error| format!("error: {error}"))?;
        report.unproved = report.has_symptom().then_some(Unproved::RealNodes);
        return Ok(publish_report(args, &file.path, &output, &report, None));
    }

    let experiment = args.experiment.prepare(scenario, *seed, &handle, args.json)?;
    let mut options = run_options(args, &run, experiment, &handle);
    output.extend_options(scenario, &mut options);
    let mut outcome = simulate(args, &run, &options, &handle)?;

    // A saved failure may yet be run in another timing, and gets warnings that belong above its timeline.
    if run.failure.is_none() {
        output.print_opening(&outcome.report);
    }
    let answer = output.during_experiments(&handle, &mut outcome, |outcome| {
        investigate(args, scenario, &options, &output, outcome)
    })?;

    let report = &mut outcome.report;
    match (&run.failure, retrial) {
        (_, Some(retrial)) => report.warnings.push(retrial.note.clone()),
        (Some(failure), None) if *seed == failure.seed && is_unchanged(args, failure) => {
            match saved_failure::retry(failure, file, scenario, report, &handle)? {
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

    if let Some(dir) = &args.keep_disks {
        files::mark_disks(dir, &run.mark)?;
    }
    film::write(args, scenario, &file.text, overrides, &outcome)?;
    write_files(args, &run, &outcome)?;
    Ok(publish_report(args, &file.path, &output, &outcome.report, answer.as_ref()))
}

/// Loads the scenario, chooses the seed, and refuses what cannot run.
fn prepare(args: &RunArgs, timing: Option<&Timing>) -> Result<PreparedRun, Abort> {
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

fn simulate(
    args: &RunArgs,
    run: &PreparedRun,
    options: &RunOptions,
    handle: &Arc<Handle>,
) -> Result<Outcome, Abort> {
    if let Some(dir) = &args.keep_disks {
        // The metadata log has the keys that are derived from SCRAM passwords.
        write::directory(dir, Readers::of_run(&run.file.text, &run.overrides))
            .map_err(|error| format!("error: --keep-disks {}: {error}", dir.display()))?;
    }

    let simulated = wait::for_run(handle, args.json, || {
        let mut outcome = runner::run(&run.scenario, options)?;
        if args.check_determinism && outcome.report.verdict != Verdict::Interrupted {
            check_determinism(&run.scenario, options, &mut outcome)?;
        }
        Ok(outcome)
    });
    Ok(simulated.map_err(|error: RunError| format!("error: {error}"))?)
}

fn run_options(
    args: &RunArgs,
    run: &PreparedRun,
    experiment: Option<Experiment>,
    handle: &Arc<Handle>,
) -> RunOptions {
    RunOptions {
        seed: run.seed,
        experiment,
        keep_disks: args.keep_disks.clone(),
        trace: args.trace.is_some() || args.check_determinism,
        film: args.film.is_some() || args.html.is_some() || args.svg.is_some(),
        checkpoint: effort(args) >= Effort::Interactive,
        frame_bytes: args.pcap.is_some(),
        reproduce: run.reproduce.clone(),
        handle: Some(handle.clone()),
        history: args.edn.is_some(),
        output: args.output.is_some(),
        node_logs: args.kafka_logs.is_some(),
        ..RunOptions::default()
    }
}

/// Returns true if the options leave the scenario as its file has it, and allow further runs.
fn is_unchanged(args: &RunArgs, failure: &SavedFailure) -> bool {
    let Changes { overrides, mutants, .. } = &args.changes;
    overrides.is_empty()
        && mutants.is_empty()
        && args.variant.is_none()
        && args.keep_disks.is_none()
        && args.kafka.source().is_some() == failure.was_on_kafka()
        && args.experiment.arguments().is_empty()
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
    if args.ci.any() {
        let suite = reports::ci::run_suite(report, path.display().to_string());
        if let Err(error) = args.ci.write(&[suite], args.json) {
            return args.ci.report_error(&args.scenario, &error, args.json);
        }
    }
    report.verdict.exit_code()
}

/// Adds causes and remedies to the report. Returns the answer to the scenario's question.
fn investigate(
    args: &RunArgs,
    scenario: &Scenario,
    options: &RunOptions,
    output: &RunOutput,
    outcome: &mut Outcome,
) -> Result<Option<Answer>, String> {
    let message = |error: RunError| format!("error: {error}");
    let remedy_trials = search::find_causes(scenario, options, outcome, effort(args)).map_err(message)?;
    let answer = output.answer(scenario, outcome);

    // A remedy takes up to four runs, so none is tried that nobody would see.
    let has_other_reader = args.html.is_some() || args.film.is_some() || args.ci.any();
    let causes = match remedy_trials {
        RemedyTrials::Few if !has_other_reader => output.remedies_shown(&outcome.report, answer.as_ref()),
        _ => reports::outage::MAX_SHOWN,
    };
    remedy_trials.run(scenario, options, &mut outcome.report, causes).map_err(message)?;

    args.stacks.add(scenario, options, outcome)?;
    Ok(answer)
}

/// Remedies for outages are worth their runs without being asked for only if a person reads the result.
fn effort(args: &RunArgs) -> Effort {
    if args.verify_remedy {
        Effort::Unlimited
    } else if (args.json || args.verbosity.quiet) && args.html.is_none() {
        Effort::Causes
    } else if std::io::IsTerminal::is_terminal(&std::io::stdout()) {
        Effort::Interactive
    } else {
        Effort::Remedies
    }
}

/// Runs the seed again, and changes the verdict if the two runs differ.
fn check_determinism(scenario: &Scenario, options: &RunOptions, first: &mut Outcome) -> Result<(), RunError> {
    let again = RunOptions {
        trace: true,
        handle: options.handle.clone(),
        experiment: options.experiment.clone(),
        ..RunOptions::of_seed(options.seed)
    };
    let second = runner::run(scenario, &again)?;
    if second.report.verdict == Verdict::Interrupted {
        (first.report.verdict, first.report.reason) = (Verdict::Interrupted, None);
    } else if let Some(difference) = runner::determinism::first_difference(first, &second) {
        (first.report.verdict, first.report.reason) = (Verdict::Nondeterministic, Some(difference));
    }
    Ok(())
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

/// Prints the seed and, if verbose, all options that differ from their defaults.
fn announce(scenario: &Scenario, seed: u64, verbosity: Verbosity) {
    if verbosity == Verbosity::Quiet {
        return;
    }
    let variant = scenario.variant.as_ref().map_or(String::new(), |v| format!(", variant {v}"));
    let mut page = format!("seed {seed}{variant}\n");
    if verbosity == Verbosity::Verbose {
        for line in super::options::lines(scenario) {
            let _ = writeln!(page, "  {line}");
        }
        page.push('\n');
    }
    out::plain(&page);
}

fn record_of(args: &RunArgs, run: &PreparedRun, outcome: &Outcome) -> record::Record {
    record::Record {
        build: record::build(),
        path: super::files::portable_name(&args.scenario),
        dir: run.scenario.program_host.as_ref().map(|host| host.working_dir.display().to_string()),
        text: run.file.text.to_string(),
        variant: args.variant.clone(),
        overrides: run.overrides.clone(),
        seed: outcome.report.seed,
        kafka: run.scenario.observed_nodes.as_ref().and_then(record::RecordedKafka::of),
        trail: outcome.trail.clone(),
    }
}

fn write_files(args: &RunArgs, run: &PreparedRun, outcome: &Outcome) -> Result<(), String> {
    let fail = |path: &PathBuf| {
        let path = path.display().to_string();
        move |e: std::io::Error| format!("error: {path} cannot be written: {e}")
    };
    if let Some(path) = &args.record {
        let record = record_of(args, run, outcome);
        let readers = Readers::of_run(&record.text, &record.overrides);
        write::file(path, record.to_text().as_bytes(), readers).map_err(fail(path))?;
    }
    if let Some(dir) = &args.kafka_logs {
        apache::write_logs(dir, &outcome.node_logs)?;
    }
    for (path, text) in [(&args.edn, &outcome.edn), (&args.output, &outcome.output)] {
        if let (Some(path), Some(text)) = (path, text) {
            write::log(path, text).map_err(fail(path))?;
        }
    }
    if let Some(path) = &args.trace {
        write::log(path, &(outcome.trace.join("\n") + "\n")).map_err(fail(path))?;
    }
    Ok(())
}
