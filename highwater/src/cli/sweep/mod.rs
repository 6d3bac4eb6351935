//! `highwater sweep`: scenarios over many seeds, all their variants and a matrix of options, on several cores.
//!
//! With `--max-faults`, [`super::plans`] runs plans of faults in place of each seed's one run.

pub mod json;
pub mod show;

use std::io::IsTerminal;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use account::Verdict;
use account::plain::{escape_workflow_commands_in_json, sanitize};
use account::suite::Suite;
use clap::Args;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use serde_json::{Value, json};

use super::forecast::Forecast;
use super::groups::changes::Changes;
use super::groups::nodes::KafkaArgs;
use super::groups::reports::ReportArgs;
use super::groups::seeds::{ManySeeds, Shard, Stopping};
use super::input::{self, Expected, Input};
use super::pages::{self, Page};
use super::plans::args::{self, PlanArgs};
use super::plans::{self, CaseFiles, Request, accepted};
use super::sweep_inputs::{self, Inputs, Refusals};
use super::{files, out, overview};
use crate::write::{Kind, Lines, Output, Readers};
use crate::{Error, ErrorKind};
use search::plans::Entrance;
use search::sweep::checks;
use search::sweep::explanation::Reruns;
use search::sweep::info::SweepInfo;
use search::sweep::merge::{self, MergeError, Merged};
use search::sweep::plan::{self, Case, Plan};
use search::sweep::pool::{self, StopReason};
use search::sweep::seeds::SeedSet;
use search::sweep::summary::RunSummary;
use search::sweep::totals::SweepTotals;
use sim::runner;

/// The key of what only the merge of a test needs. It can have secrets, so the JSON document omits it.
pub const MERGE_KEY: &str = "test";

/// Options of `highwater sweep`.
#[derive(Args, Clone, Debug)]
#[command(mut_group("PlanArgs", |group| group.requires("max_faults").conflicts_with("html_runs")))]
#[command(mut_arg("against", |arg| arg.conflicts_with("shard")))]
#[command(mut_arg("faults", |arg| args::faults_of(Entrance::Sweep, arg)))]
#[command(mut_arg("variant", |arg| arg.help("Run only this variant, which each scenario must have; `none` is the scenario without a variant")))]
#[command(mut_arg("budget", |arg| arg.help("Start no new run after this much real time, such as 30s, 10m or 2h (exits with 7 if runs remain)")))]
pub struct SweepArgs {
    /// Scenario files, names of built-in scenarios, or folders, which stand for all scenarios in and below them
    #[arg(required = true, value_name = "SCENARIO")]
    pub scenarios: Vec<PathBuf>,
    #[command(flatten)]
    pub changes: Changes,
    /// Run with each of several values for a key of --set, such as acks=1,all; if repeated, with every combination
    #[arg(long, value_name = "KEY=V1,V2", value_parser = plan::parse_axis)]
    pub matrix: Vec<(String, Vec<String>)>,
    #[command(flatten)]
    pub seeds: ManySeeds,
    #[command(flatten)]
    pub shard: Shard,
    #[command(flatten)]
    pub stopping: Stopping,
    /// Like --fail-fast, but pass if --budget ends a sweep of seeds without a failure
    #[arg(long, conflicts_with = "keep_going")]
    pub until_violation: bool,
    #[command(flatten)]
    pub plans: PlanArgs,
    #[command(flatten)]
    pub kafka: KafkaArgs,
    #[command(flatten)]
    pub reports: ReportArgs,
    /// Write one line of JSON per run, in seed order; `-` is standard output
    #[arg(long, value_name = "FILE")]
    pub jsonl: Option<PathBuf>,
    /// Write an overview, index.html, and pages of failed runs to this directory
    #[arg(long, value_name = "DIR")]
    pub html: Option<PathBuf>,
    /// Maximum number of pages of runs for --html, from 1 to 10 for each scenario; each kind of failure gets one first
    #[arg(long, value_name = "N", requires = "html", default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=10))]
    pub html_runs: u8,
    /// Merge the --jsonl files of all shards of this sweep, in place of making its runs
    #[arg(long, value_name = "FILE", num_args = 1.., conflicts_with_all = ["shard", "jsonl", "until_violation", "fail_fast", "budget"])]
    pub merge: Vec<PathBuf>,
}

impl SweepArgs {
    /// Returns the most kinds of failure whose explanation any output shows. Each costs a few runs.
    fn failures_explained(&self) -> usize {
        if self.reports.ci.any() || self.html.is_some() {
            usize::MAX
        } else if self.reports.json {
            0
        } else {
            show::failures_shown(self.reports.verbosity.level())
        }
    }
}

/// Runs all seeds of all cases, or merges the results of shards. On ^C, reports the results so far.
pub fn sweep(args: &SweepArgs) -> u8 {
    let inputs = sweep_inputs::find(&args.scenarios);
    let scenarios = inputs.as_ref().map_or(&args.scenarios, |inputs| &inputs.paths);
    let reads: Vec<&Path> =
        scenarios.iter().chain(&args.merge).chain(&args.plans.against).map(PathBuf::as_path).collect();

    let prepared = inputs.as_ref().map_err(Refusals::clone).and_then(|inputs| prepare(args, inputs, &reads));
    let (files, plan) = match prepared {
        Ok(prepared) => prepared,
        Err(refusals) => return args.reports.ci.report_all_invalid(&reads, &refusals, json_on_stdout(args)),
    };
    let code = match args.plans.max_faults {
        Some(_) => search_plans(args, &files, &reads, &plan),
        None if args.merge.is_empty() => run(args, &files, &Arc::new(plan)),
        None => merge(args, &files, &plan),
    };
    code.unwrap_or_else(|error| super::usage_error(&error))
}

/// Loads the scenarios, and checks that the outputs can be written without harm to the files in `reads`.
fn prepare(args: &SweepArgs, inputs: &Inputs, reads: &[&Path]) -> Result<(Vec<Input>, Plan), Refusals> {
    let refuse = |error: String| vec![(inputs.paths[0].clone(), Error::new(ErrorKind::Invalid, error))];
    args.html.as_ref().map_or(Ok(()), |dir| pages::prepare(dir)).map_err(refuse)?;
    let loaded = sweep_inputs::load(args, inputs)?;

    let [junit, sarif] = args.reports.ci.files();
    files::check(reads, &[("--jsonl", args.jsonl.as_ref(), Kind::Lines), junit, sarif]).map_err(refuse)?;
    Ok(loaded)
}

fn search_plans(args: &SweepArgs, files: &[Input], reads: &[&Path], sweep: &Plan) -> Result<u8, String> {
    let of_case = |case: &Case| {
        let input = input_of(files, case);
        let files = std::slice::from_ref(&input.argument);
        let choice =
            accepted::Choice { files, found_as: None, cluster: None, variant: case.variant.as_deref() };
        let accepted = accepted::read(&choice, &case.scenario)?;
        Ok(CaseFiles { input, path: &input.file.path, imported: None, accepted })
    };
    let files = match sweep.cases.iter().map(of_case).collect::<Result<_, String>>() {
        Ok(files) => files,
        Err(error) => {
            return Ok(args.reports.ci.report_error(&args.scenarios[0], &error, json_on_stdout(args)));
        }
    };

    let load_earlier = |path: &Path| {
        let args = SweepArgs { scenarios: vec![path.to_owned()], merge: Vec::new(), ..args.clone() };
        let loaded =
            sweep_inputs::find(&args.scenarios).and_then(|inputs| sweep_inputs::load(&args, &inputs));
        loaded.map(|(_, plan)| plan).map_err(|mut refusals| refusals.remove(0).1.message)
    };
    plans::search(&Request {
        sweep,
        files,
        reads,
        load_earlier: &load_earlier,
        plans: &args.plans,
        options: args.plans.options(Entrance::Sweep),
        seeds: &args.seeds,
        stops_at_finding: args.stopping.fail_fast || args.until_violation,
        merge: &args.merge,
        reports: &args.reports,
        jsonl: args.jsonl.as_deref(),
        html: args.html.as_deref(),
        kafka_arguments: args.kafka.arguments(),
        commands: Default::default(),
    })
}

fn run(args: &SweepArgs, files: &[Input], plan: &Arc<Plan>) -> Result<u8, String> {
    let jobs = match Forecast::of_plan(plan).admit(args.seeds.threads(), args.seeds.budget) {
        Ok(jobs) => jobs,
        Err(error) => {
            return Ok(args.reports.ci.report_error(&args.scenarios[0], &error, json_on_stdout(args)));
        }
    };

    let mut lines =
        RunWriter::open(args.jsonl.as_deref(), Readers::Usual, args.reports.json, plan, plan.len())?;
    let (bar, elapsed) =
        (progress_bar(args.reports.json || args.reports.verbosity.quiet, plan.len()), runner::stopwatch());
    let (mut totals, mut failed) = (SweepTotals::default(), None);
    let work = plan.clone();
    let ended = pool::run(
        plan.len(),
        move |number| work.run(number),
        jobs,
        args.seeds.budget,
        |line| {
            bar.inc(1);
            totals.add(plan, &line);
            if let Err(why) = lines.write(plan, &line, serde_json::Map::new()) {
                failed = Some(why);
                return ControlFlow::Break(());
            }
            // The sweep of a record looks for its failure, and not for any. A saved failure is a test like any scenario.
            let is_recorded_failure = line.same_failure.filter(|_| !plan.cases[line.case].is_saved_failure);
            let is_sought = is_recorded_failure.unwrap_or(line.verdict.is_failure());
            let should_stop =
                args.stopping.fail_fast && line.verdict.is_failure() || args.until_violation && is_sought;
            if should_stop || out::closed() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        },
    );
    bar.finish_and_clear();

    // Results arrive in order, so a run that cannot be made is the one after the last result.
    let unmade = ended.as_ref().err().map(|error| {
        let file = &input_of(files, &plan.cases[plan.seed_and_case(totals.runs).1]).file;
        Suite::of_invalid_scenario(&file.path.display().to_string(), &error.to_string(), None)
    });
    let ended = match ended.map_err(|error| error.to_string()) {
        Ok(StopReason::Stopped) if out::closed() => StopReason::OutputClosed,
        Ok(ended) => ended,
        Err(error) if totals.runs == 0 => {
            return args.reports.ci.write(unmade.as_slice(), json_on_stdout(args)).and(Err(error));
        }
        Err(error) => {
            failed = Some(error);
            StopReason::Stopped
        }
    };
    let info =
        SweepInfo { planned: plan.len(), ended, search: args.until_violation, wall_seconds: elapsed() };
    let (pages, page_error) = write_pages(args, files, plan, &totals, &info);
    failed = failed.or(page_error).or(lines.finish().err());
    // A shard leaves the explanations to the merge. Hundreds of shards would each make their own.
    let will_be_merged = plan.shard.1 > 1 && args.jsonl.is_some() && args.html.is_none();
    let limit = if will_be_merged { 0 } else { args.failures_explained() };
    let reruns = pages::reruns(plan, &totals, &pages, limit);
    let info = SweepInfo { ended: unless_interrupted(info.ended), ..info };
    let mut suites = checks::suites(plan, &totals, &info, &reruns, &first_path(files));
    suites.extend(unmade);
    lines.end(tail(args, plan, &totals, &info, &pages, &suites));
    let code = report(args, plan, &totals, &info, &pages, &reruns, suites)?;
    failed.map_or(Ok(code), Err)
}

/// Returns why a sweep has ended. ^C also counts after the last run, while failures are explained.
pub(super) fn unless_interrupted(ended: StopReason) -> StopReason {
    if pool::interrupted() { StopReason::Interrupted } else { ended }
}

fn input_of<'a>(files: &'a [Input], case: &Case) -> &'a Input {
    &files[case.member.as_ref().map_or(0, |member| member.index)]
}

fn merge(args: &SweepArgs, files: &[Input], plan: &Plan) -> Result<u8, String> {
    let elapsed = runner::stopwatch();
    let Merged { totals, missing, repeated, .. } = match merge::merge(plan, &args.merge) {
        Ok(merged) => merged,
        Err(error) => {
            let message = merge_refusal(&args.merge, &error);
            return Ok(args.reports.ci.report_error(&args.scenarios[0], &message, json_on_stdout(args)));
        }
    };
    let info = SweepInfo {
        planned: plan.total_runs(),
        ended: StopReason::Done,
        search: false,
        wall_seconds: elapsed(),
    };
    let (pages, page_error) = write_pages(args, files, plan, &totals, &info);
    let reruns = pages::reruns(plan, &totals, &pages, args.failures_explained());
    let info = SweepInfo { ended: unless_interrupted(info.ended), ..info };
    let suites = checks::suites(plan, &totals, &info, &reruns, &first_path(files));
    if args.reports.json {
        let mut document = head(plan, &info);
        document.extend(tail(args, plan, &totals, &info, &pages, &suites));
        out::json(&(Value::Object(document).to_string() + "\n"));
    }
    let code = report(args, plan, &totals, &info, &pages, &reruns, suites)?;
    page_error.map_or(Ok(()), Err)?;
    note_repeated(repeated);
    match missing {
        Some((count, seed, case)) if totals.worst() != Verdict::Nondeterministic => Err(format!(
            "error: {count} of {} runs are missing from these files; the first is seed {seed}{}\n  = help: run the shard that contains it (--shard) and merge again",
            plan.total_runs(),
            plan.cases[case].member_name().map_or(String::new(), |name| format!(" of {name}"))
        )),
        _ => Ok(code),
    }
}

/// Says why files cannot be merged. If one is of another kind, that is the better reason.
pub(super) fn merge_refusal(files: &[PathBuf], error: &MergeError) -> String {
    let refusal = files.iter().find_map(|path| input::refusal(path, Expected::SweepLines));
    refusal.unwrap_or_else(|| error.to_string())
}

pub(super) fn note_repeated(repeated: u64) {
    if repeated > 0 {
        out::eprintln(&format!("{repeated} runs appear in more than one file and are counted once"));
    }
}

/// Writes the pages for `--html`, unless the sweep was interrupted. Also returns the error if that fails.
fn write_pages(
    args: &SweepArgs,
    files: &[Input],
    plan: &Plan,
    totals: &SweepTotals,
    info: &SweepInfo,
) -> (Vec<Page>, Option<String>) {
    let Some(dir) = args.html.as_ref().filter(|_| info.ended != StopReason::Interrupted) else {
        return (Vec::new(), None);
    };
    match pages::write(dir, args.html_runs.into(), (files, &args.changes), plan, totals) {
        Ok(pages) => (pages, None),
        Err(error) => (Vec::new(), Some(error)),
    }
}

/// Returns the closing fields of the JSON document.
fn tail(
    args: &SweepArgs,
    plan: &Plan,
    totals: &SweepTotals,
    info: &SweepInfo,
    pages: &[Page],
    suites: &[Suite],
) -> serde_json::Map<String, Value> {
    let mut tail = json::tail(plan, totals, info);
    tail.extend(json::verdict_keys(suites));
    if args.html.is_some() {
        tail.insert("pages".to_owned(), pages.iter().map(|page| page.to_json(plan)).collect());
    }
    tail
}

/// Returns a bar for `len` runs, which is hidden unless a person can see it.
pub(super) fn progress_bar(json: bool, len: u64) -> ProgressBar {
    let bar = if std::io::stderr().is_terminal() && !json {
        ProgressBar::new(len)
    } else {
        ProgressBar::with_draw_target(None, ProgressDrawTarget::hidden())
    };
    bar.set_style(
        ProgressStyle::with_template("{wide_bar} {pos}/{len} {per_sec} {eta}")
            .expect("the progress template is valid"),
    );
    bar
}

/// True if standard output is reserved for JSON.
fn json_on_stdout(args: &SweepArgs) -> bool {
    args.reports.json || args.jsonl.as_deref() == Some(Path::new("-"))
}

/// Returns the path of the only scenario. Of several, each has its own in the plan.
fn first_path(files: &[Input]) -> String {
    files[0].file.path.display().to_string()
}

/// Prints the summary, and writes the overview and the CI output. Returns the exit code.
fn report(
    args: &SweepArgs,
    plan: &Plan,
    totals: &SweepTotals,
    info: &SweepInfo,
    pages: &[Page],
    reruns: &Reruns,
    suites: Vec<Suite>,
) -> Result<u8, String> {
    let save = |dir| overview::sweep::overview(plan, totals, info, pages, reruns, &suites).save(dir);
    let index = args.html.as_deref().map(save).transpose();

    let verbosity = args.reports.verbosity.level();
    let mut page = show::page(verbosity, plan, totals, info, reruns, &suites[0].file);
    if !args.reports.verbosity.quiet {
        page += &sanitize(&pages::list(pages, index.as_ref().ok().and_then(Option::as_deref)));
    }
    page += &sanitize(&show::footer(verbosity, plan, totals, info, &suites));
    let code = publish(&args.reports, args.jsonl.as_deref(), &page, pages, suites)?;
    index.and(Ok(code))
}

/// Prints a sanitized summary where it does not disturb JSON, and writes the CI output. Returns the exit code.
pub(super) fn publish(
    reports: &ReportArgs,
    jsonl: Option<&Path>,
    summary: &str,
    pages: &[Page],
    mut suites: Vec<Suite>,
) -> Result<u8, String> {
    let has_lines_on_stdout = jsonl == Some(Path::new("-"));
    if has_lines_on_stdout {
        out::eprintln(summary);
    } else if !reports.json {
        out::styled(summary);
    }

    suites.iter_mut().for_each(|suite| pages::link_from_failures(pages, suite));
    reports.ci.write(&suites, reports.json || has_lines_on_stdout)
}

/// Returns the opening fields of the JSON document.
pub(super) fn head(plan: &Plan, info: &SweepInfo) -> serde_json::Map<String, Value> {
    let mut head = serde_json::Map::from_iter([("scenario".to_owned(), json!(plan.scenario))]);
    head.extend(seed_keys(info.planned, &plan.seeds, plan.shard));

    let members = plan.members();
    if !members.is_empty() {
        head.insert("scenarios".to_owned(), members.iter().map(|member| member.name.as_str()).collect());
    }
    if !plan.skipped.is_empty() {
        let paths = plan.skipped.iter().map(|skipped| skipped.path.display().to_string());
        head.insert("skipped".to_owned(), paths.collect());
    }
    head
}

/// Returns the keys of a JSON document that say which runs were planned.
pub(super) fn seed_keys(planned: u64, seeds: &SeedSet, shard: (u64, u64)) -> serde_json::Map<String, Value> {
    let keys = json!({ "planned": planned, "seeds": [seeds.first(), seeds.last()], "shard": shard });
    let Value::Object(mut keys) = keys else { unreachable!("the value is built as a JSON object") };
    keys.extend(seeds.ranges_if_several().map(|ranges| ("seed_ranges".to_owned(), json!(ranges))));
    keys
}

/// Streams the result of each run to the `--jsonl` file or standard output, and to the `runs` array of the
/// JSON document.
pub(super) struct RunWriter {
    file: Option<Lines>,
    to_stdout: bool,
    document: bool,
    has_runs: bool,
}

impl RunWriter {
    pub(super) fn open(
        jsonl: Option<&Path>,
        readers: Readers,
        json: bool,
        plan: &Plan,
        planned: u64,
    ) -> Result<RunWriter, String> {
        let to_stdout = jsonl == Some(Path::new("-"));
        check_one_stdout(json, to_stdout)?;
        let output =
            jsonl.filter(|_| !to_stdout).map(|path| Output::new(path, Kind::Lines).for_readers(readers));
        let file = output.map(Output::open_lines).transpose()?;
        if json {
            let info = SweepInfo { planned, ended: StopReason::Done, search: false, wall_seconds: 0.0 };
            let head = Value::Object(head(plan, &info)).to_string();
            out::json(&format!("{},\"runs\":[", head.trim_end_matches('}')));
        }
        Ok(RunWriter { file, to_stdout, document: json, has_runs: false })
    }

    /// Writes a line, with further keys or other values for its own.
    pub(super) fn write(
        &mut self,
        plan: &Plan,
        line: &RunSummary,
        more: serde_json::Map<String, Value>,
    ) -> Result<(), String> {
        if self.file.is_none() && !self.to_stdout && !self.document {
            return Ok(());
        }
        let mut value = line.to_json(plan);
        value["build"] = super::record::build().into();
        more.into_iter().for_each(|(key, own)| value[key] = own);
        self.write_line(&value)?;
        if self.document {
            if let Some(line) = value.as_object_mut() {
                line.shift_remove(MERGE_KEY);
            }
            out::json(&format!("{}{value}", if self.has_runs { "," } else { "" }));
            self.has_runs = true;
        }
        Ok(())
    }

    /// Writes a line for `--jsonl` alone.
    pub(super) fn write_line(&mut self, value: &Value) -> Result<(), String> {
        if self.to_stdout {
            out::json(&format!("{value}\n"));
        }
        if let Some(file) = &mut self.file {
            file.write(&escape_workflow_commands_in_json(&value.to_string()))?;
        }
        Ok(())
    }

    /// Puts the file of `--jsonl` in the place of an earlier one.
    pub(super) fn finish(&mut self) -> Result<(), String> {
        Ok(self.file.take().map_or(Ok(()), Lines::finish)?)
    }

    /// Ends the JSON document.
    pub(super) fn end(&mut self, tail: serde_json::Map<String, Value>) {
        if self.document {
            let tail = Value::Object(tail).to_string();
            out::json(&format!("],{}\n", tail.trim_start_matches('{')));
        }
    }
}

pub(super) fn check_one_stdout(json: bool, lines_on_stdout: bool) -> Result<(), String> {
    if json && lines_on_stdout {
        return Err(
                "error: --json and --jsonl - both write to standard output\n  = help: pass a file name to --jsonl"
                    .to_owned(),
            );
    }
    Ok(())
}
