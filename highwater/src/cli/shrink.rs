//! `highwater shrink`: reduces a failed run to a scenario of a few fixed steps.

use std::fmt::Write;
use std::io::IsTerminal;
use std::path::{Path, PathBuf};

use account::plain::sanitize;
use account::replay::ReplayReport;
use clap::Args;
use clap::builder::ArgPredicate;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use serde_json::Value;

use super::apache;
use super::forecast::Forecast;
use super::groups::changes::{Changes, warn_of_overrides};
use super::groups::nodes::KafkaArgs;
use super::groups::reports::HEADING as REPORTS;
use super::groups::seeds::{OneSeed, parse_budget};
use super::input::Input;
use super::replay::Repetition;
use super::{INTERRUPTED, files, json, out, programs, replay};
use crate::write::{self, Kind, Output, RESULTS_FOLDER, Readers};
use scenario::Scenario;
use scenario::text::quote_path;
use search::shrink::{FailedRun, Goal, Limits, Progress, Shrunk, ShrunkFile, Target};
use search::sweep::pool;
use sim::runner::{self, Addons, Setup};

/// A result with more steps than this is hard to read, so a hint is printed.
const MAX_READABLE_STEPS: usize = 10;

/// The default time for shrinking on Apache Kafka, where one candidate takes about half a minute.
pub const KAFKA_BUDGET: [(&str, ArgPredicate, &str); 2] =
    [("kafka", ArgPredicate::IsPresent, "30m"), ("kafka_home", ArgPredicate::IsPresent, "30m")];

/// Options of `highwater shrink`.
#[derive(Args, Debug)]
#[command(mut_arg("seed", |arg| arg.help("The seed [default: that of a record, session or saved failure]")))]
pub struct ShrinkArgs {
    /// A record, a saved session or failure, or a scenario together with --seed
    pub what: PathBuf,
    /// The checker or the invariant whose violation to preserve [default: the one that decided the verdict]
    #[arg(long, value_name = "NAME")]
    pub violation: Option<String>,
    /// The file to write [default: highwater-results/NAME-seed-N.json]
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    /// Real time after which the smallest result so far is written [default: 110s, or 30m on Apache Kafka]
    #[arg(long, value_name = "TIME", value_parser = parse_budget, default_value = "110s")]
    #[arg(default_value_ifs = KAFKA_BUDGET, hide_default_value = true)]
    pub budget: f64,
    /// Number of candidates to run in parallel [default: the number of cores]
    #[arg(long, value_name = "N", default_value_t = 0, hide_default_value = true)]
    pub jobs: usize,
    #[command(flatten)]
    pub changes: Changes,
    #[command(flatten)]
    pub seed: OneSeed,
    #[command(flatten)]
    pub kafka: KafkaArgs,
    /// Print only a JSON document
    #[arg(long, help_heading = REPORTS)]
    pub json: bool,
}

/// The run to shrink.
pub struct Origin {
    pub name: String,
    pub document: Value,
    pub seed: u64,
    pub reproduce: String,
    pub addons: Addons,
}

impl Origin {
    fn failed_run(&self) -> FailedRun<'_> {
        let target = Target { addons: self.addons.clone(), ..Target::of_seed(self.seed) };
        FailedRun { name: &self.name, document: &self.document, target, reproduce: &self.reproduce }
    }
}

/// Shrinks a run and writes the scenario.
pub fn shrink(args: &ShrinkArgs) -> Result<u8, String> {
    let input = args
        .kafka
        .load_input(&args.what, args.changes.programs, &args.changes.edits.overrides)
        .map_err(|error| error.message)?;
    let (origin, scenario, overrides) = origin(args, &input)?;
    files::check(&[args.what.as_path()], &[("--out", args.out.as_ref(), Kind::Scenario)])?;
    // Only the budget limits the number of candidates.
    let jobs = Forecast::default()
        .on(&input.addons)
        .runs_like(&scenario, origin.seed, u64::MAX)
        .admit(args.jobs, Some(args.budget))?;
    if input.failure().is_some() && replay::is_stored_scenario(&input, &scenario, &overrides) {
        warn_unless_reproduced(args, &input, &scenario, origin.seed);
    }

    pool::install_interrupt_handler();
    let limits = Limits { seconds: args.budget, jobs };
    let (goal, shrunk) = minimize(&origin, args.violation.as_deref(), limits, &progress_bar(args.json))?;
    write(args, &origin, &goal, shrunk)?;
    Ok(if pool::interrupted() { INTERRUPTED } else { 0 })
}

/// Says if the run lacks the stored failure, since the result would otherwise be taken for that one.
fn warn_unless_reproduced(args: &ShrinkArgs, input: &Input, scenario: &Scenario, seed: u64) {
    // The shrinker reports a run that cannot be made.
    let Ok(mut outcome) = runner::run(scenario, &Setup::new(seed, &input.addons)) else { return };
    Repetition::Scenario.judge(input, scenario, &args.kafka.arguments(), &mut outcome);

    if let Some(ReplayReport { recorded_failure: Some(failure), sweep: Some(sweep), .. }) =
        outcome.report.scope.replay.as_deref()
    {
        out::eprintln(&sanitize(&format!(
            "warning: not reproduced: the recorded run failed with {failure}, and this run does not\n  \
             = help: to shrink that failure, find a --seed that has it: {sweep}"
        )));
    }
}

/// Shrinks a scenario generated by `explore`, and writes it under the name of `path`. Returns the file and its final size.
pub fn shrink_generated(origin: &Origin, path: &Path, limits: Limits) -> Result<(PathBuf, Progress), String> {
    let (goal, shrunk) = minimize(origin, None, limits, &progress_bar(false))?;
    let ShrunkFile { text, .. } = origin.failed_run().file_for(path, shrunk.document, &goal)?;
    Ok((Output::scenario(path, &text).write_numbered(&text)?, shrunk.after))
}

fn minimize(
    origin: &Origin,
    violation: Option<&str>,
    limits: Limits,
    progress_bar: &ProgressBar,
) -> Result<(Goal, Shrunk), String> {
    let mut on_progress = |p: &Progress| {
        progress_bar.set_position(p.attempts);
        progress_bar.set_message(progress_message(p));
    };
    let result = origin.failed_run().minimize(violation, limits, &mut on_progress);
    progress_bar.finish_and_clear();
    result
}

/// Also returns the scenario of the run, and all its overrides.
fn origin(args: &ShrinkArgs, input: &Input) -> Result<(Origin, Scenario, Vec<String>), String> {
    let changes = &args.changes;
    let seed = args.seed.given.or(input.seed()).ok_or_else(|| {
        let shown = args.what.display();
        format!("error: {shown} is a scenario, so a seed is required\n  = help: add --seed N, as in the command that reproduces the run")
    })?;
    if let Some(record) = input.record().filter(|record| record.kafka.is_some()) {
        replay::compare_builds(record, input);
    }

    let (scenario, overrides) = changes.apply_to(input)?;
    let file = &input.file;
    apache::check(&scenario, &input.addons, file).map_err(|error| error.message)?;
    warn_of_overrides(&scenario);

    let document = file.document(scenario.variant.as_deref(), &overrides).map_err(|e| e.to_string())?;
    let options = changes.arguments(&scenario) + &args.kafka.arguments();
    let origin = Origin {
        name: file.name.clone(),
        document,
        seed,
        reproduce: format!("highwater run {} --seed {seed}{options}", quote_path(&args.what)),
        addons: input.addons.clone(),
    };
    Ok((origin, scenario, overrides))
}

fn progress_bar(json: bool) -> ProgressBar {
    let progress_bar = if std::io::stderr().is_terminal() && !json {
        ProgressBar::new_spinner()
    } else {
        ProgressBar::with_draw_target(None, ProgressDrawTarget::hidden())
    };
    let style = ProgressStyle::with_template("{spinner} {elapsed} {pos} runs, {msg}");
    progress_bar.set_style(style.expect("the progress template is valid"));
    progress_bar
}

fn progress_message(p: &Progress) -> String {
    format!(
        "{} steps, {} nodes, {} clients, {:.1} virtual seconds; trying {}",
        p.steps, p.nodes, p.clients, p.virtual_seconds, p.phase
    )
}

/// Runs the shrunk scenario once more, and writes it. The figures of that run differ from those of the original one.
fn save(
    args: &ShrinkArgs,
    document: Value,
    origin: &Origin,
    goal: &Goal,
) -> Result<(PathBuf, ShrunkFile), String> {
    if let Some(path) = &args.out {
        let file = origin.failed_run().file_for(path, document, goal)?;
        Output::scenario(path, &file.text).write(&file.text)?;
        return Ok((path.clone(), file));
    }

    // The way from the file to its programs can be found only if its folder exists.
    let folder = Path::new(RESULTS_FOLDER);
    write::directory(folder, Readers::Usual)?;
    let path = folder.join(format!("{}-seed-{}.json", origin.name, origin.seed));
    let file = origin.failed_run().file_for(&path, document, goal)?;
    Ok((Output::scenario(path, &file.text).write_numbered(&file.text)?, file))
}

fn write(args: &ShrinkArgs, origin: &Origin, goal: &Goal, shrunk: Shrunk) -> Result<(), String> {
    let flag = programs::flag_for(&shrunk.document);
    let (path, ShrunkFile { report, shows, .. }) = save(args, shrunk.document, origin, goal)?;
    let reproduce =
        format!("highwater run {} --seed {}{flag}{}", quote_path(&path), origin.seed, args.kafka.arguments());
    let (before, after) = (&shrunk.before, &shrunk.after);
    if args.json {
        let document = json::Shrink {
            file: path.display().to_string(),
            seed: origin.seed,
            shows,
            verdict: report.verdict.name(),
            violations: report.violations.iter().map(|violation| violation.name.as_str()).collect(),
            before: before.into(),
            after: after.into(),
            attempts: after.attempts,
            finished: shrunk.finished,
            reproduce: &reproduce,
        };
        out::json(&(json::to_line(&document) + "\n"));
        return Ok(());
    }
    let mut page = String::new();
    let _ = writeln!(page, "{:<18}{:>12}{:>12}", "", "before", "after");
    let rows = [
        ("steps", before.steps, after.steps),
        ("nodes", before.nodes, after.nodes),
        ("clients", before.clients, after.clients),
        ("virtual seconds", before.virtual_seconds.round() as usize, after.virtual_seconds.round() as usize),
    ];
    for (name, before, after) in rows {
        let _ = writeln!(page, "{name:<18}{before:>12}{after:>12}");
    }
    let reason = if shrunk.finished { "nothing smaller was found" } else { "the time budget ran out" };
    let _ = writeln!(page, "\n{} shows {shows}; {} runs, {reason}.", path.display(), after.attempts);
    if after.steps > MAX_READABLE_STEPS {
        let _ = writeln!(
            page,
            "More than {MAX_READABLE_STEPS} steps are left: try a longer --budget, or another seed."
        );
    }
    let _ = writeln!(page, "{reproduce}");
    out::plain(&page);
    Ok(())
}
