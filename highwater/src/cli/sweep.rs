//! `highwater sweep`: scenarios over many seeds, all their variants and a matrix of options, on several cores.

use std::io::{BufWriter, IsTerminal, Write};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use reports::Verdict;
use reports::ci::{Suite, invalid_scenario_suite};
use reports::plain::escape_workflow_commands_in_json;
use serde_json::{Value, json};

use super::apache::KafkaArgs;
use super::changes::Changes;
use super::ci::CiArgs;
use super::pages::{self, Page};
use super::sweep_inputs::{self, Inputs, Refusals};
use super::verbosity::VerbosityArgs;
use super::{INTERRUPTED, UNFINISHED, files, out, overview};
use crate::{Error, ErrorKind};
use scenario::{ScenarioFile, units};
use search::sweep::merge::{self, Merged};
use search::sweep::plan::{self, Plan};
use search::sweep::pool::{self, StopReason};
use search::sweep::show::{self, SweepInfo};
use search::sweep::summary::RunSummary;
use search::sweep::totals::SweepTotals;
use sim::runner;

pub const DEFAULT_SEEDS: &str = "1..100";
/// The key of what only the merge of a test needs. It can have secrets, so the JSON document omits it.
pub const MERGE_KEY: &str = "test";

/// Options of `highwater sweep`.
#[derive(Args, Debug)]
pub struct SweepArgs {
    /// Scenario files, names of built-in scenarios, or folders, which stand for all scenarios in and below them
    #[arg(required = true, value_name = "SCENARIO")]
    pub scenarios: Vec<PathBuf>,
    /// Range of seeds, inclusive: 1..1000 is a thousand seeds
    #[arg(long, value_name = "A..B", value_parser = parse_seeds, default_value = DEFAULT_SEEDS)]
    pub seeds: Seeds,
    /// Number of parallel runs [default: the number of cores]
    #[arg(long, value_name = "N", default_value_t = 0, hide_default_value = true)]
    pub jobs: usize,
    /// Run only this variant, which each scenario must have; `none` is the scenario without a variant
    #[arg(long)]
    pub variant: Option<String>,
    #[command(flatten)]
    pub changes: Changes,
    #[command(flatten)]
    pub kafka: KafkaArgs,
    /// Run with each of several values for a key; if repeated, with every combination
    #[arg(long, value_name = "POINTER=V1,V2", value_parser = plan::parse_axis)]
    pub matrix: Vec<(String, Vec<String>)>,
    /// Run only every Nth seed: 2/5 is the second of five shards
    #[arg(long, value_name = "I/N", value_parser = parse_shard)]
    pub shard: Option<(u64, u64)>,
    /// Stop at the first run that does not pass
    #[arg(long)]
    pub until_violation: bool,
    /// Start no new run after this much real time, such as 30s, 10m or 2h (exits with 7 if runs remain,
    /// except with --until-violation)
    #[arg(long, value_name = "TIME", value_parser = parse_budget)]
    pub budget: Option<f64>,
    /// Write one line of JSON per run, in seed order; `-` is standard output
    #[arg(long, value_name = "FILE")]
    pub jsonl: Option<PathBuf>,
    /// Write an overview, index.html, and pages of failed runs to this directory
    #[arg(long, value_name = "DIR")]
    pub html: Option<PathBuf>,
    /// Maximum number of pages of runs for --html, from 1 to 10 for each scenario; each kind of failure gets one first
    #[arg(long, value_name = "N", requires = "html", default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=10))]
    pub html_runs: u8,
    /// Run nothing; merge the --jsonl files of all shards of this sweep
    #[arg(long, value_name = "FILE", num_args = 1.., conflicts_with_all = ["shard", "jsonl", "until_violation", "budget"])]
    pub merge: Vec<PathBuf>,
    /// Print only a JSON document
    #[arg(long, conflicts_with_all = ["verbose", "quiet"])]
    pub json: bool,
    #[command(flatten)]
    pub verbosity: VerbosityArgs,
    #[command(flatten)]
    ci: CiArgs,
}

/// An inclusive range of seeds.
#[derive(Clone, Copy, Debug)]
pub struct Seeds(u64, u64);

impl Seeds {
    /// Returns the first and the last seed.
    pub fn bounds(self) -> (u64, u64) {
        (self.0, self.1)
    }
}

/// Parses a range of seeds such as `1..1000`.
pub fn parse_seeds(text: &str) -> Result<Seeds, String> {
    let expected = "expected the first and the last seed, such as 1..1000";
    let (a, b) = text.split_once("..").ok_or(expected)?;
    let b = b.strip_prefix('=').unwrap_or(b);
    let (a, b): (u64, u64) = (a.parse().map_err(|_| expected)?, b.parse().map_err(|_| expected)?);
    if a > b { Err(format!("the first seed {a} is greater than the last, {b}")) } else { Ok(Seeds(a, b)) }
}

pub fn parse_shard(text: &str) -> Result<(u64, u64), String> {
    let expected = "expected a shard number and the number of shards, such as 2/5";
    let (i, n) = text.split_once('/').ok_or(expected)?;
    let (i, n): (u64, u64) = (i.parse().map_err(|_| expected)?, n.parse().map_err(|_| expected)?);
    if i == 0 || i > n { Err(expected.to_owned()) } else { Ok((i, n)) }
}

/// Parses a duration of real time into seconds.
pub fn parse_budget(text: &str) -> Result<f64, String> {
    let time = units::duration(text).map(units::Duration::as_secs_f64);
    time.filter(|s| *s > 0.0).ok_or_else(|| "expected a duration such as 30s, 10m or 2h".to_owned())
}

/// Runs all seeds of all cases, or merges the results of shards. On ^C, reports the results so far.
pub fn sweep(args: &SweepArgs) -> u8 {
    let inputs = sweep_inputs::find(&args.scenarios);
    let scenarios = inputs.as_ref().map_or(&args.scenarios, |inputs| &inputs.paths);
    let reads: Vec<&Path> = scenarios.iter().chain(&args.merge).map(PathBuf::as_path).collect();

    let prepared = inputs.as_ref().map_err(Refusals::clone).and_then(|inputs| prepare(args, inputs, &reads));
    let (files, plan) = match prepared {
        Ok(prepared) => prepared,
        Err(refusals) => return args.ci.report_all_invalid(&reads, &refusals, json_on_stdout(args)),
    };
    let code =
        if args.merge.is_empty() { run(args, &files, &Arc::new(plan)) } else { merge(args, &files, &plan) };
    code.unwrap_or_else(|error| super::usage_error(&error))
}

/// Loads the scenarios, and checks that the outputs can be written without harm to the files in `reads`.
fn prepare(
    args: &SweepArgs,
    inputs: &Inputs,
    reads: &[&Path],
) -> Result<(Vec<ScenarioFile>, Plan), Refusals> {
    let refuse = |error: String| vec![(inputs.paths[0].clone(), Error::new(ErrorKind::Invalid, error))];
    args.html.as_ref().map_or(Ok(()), |dir| pages::prepare(dir)).map_err(refuse)?;
    let loaded = sweep_inputs::load(args, inputs)?;

    let jsonl = args.jsonl.as_ref();
    let writes =
        [("--jsonl", jsonl), ("--junit", args.ci.junit.as_ref()), ("--sarif", args.ci.sarif.as_ref())];
    files::check(reads, &writes).map_err(refuse)?;
    Ok(loaded)
}

fn run(args: &SweepArgs, files: &[ScenarioFile], plan: &Arc<Plan>) -> Result<u8, String> {
    let mut lines = RunWriter::open(args.jsonl.as_deref(), args.json, plan, plan.len())?;
    let (bar, elapsed) = (progress_bar(args.json || args.verbosity.quiet, plan.len()), runner::stopwatch());
    let (mut totals, mut failed) = (SweepTotals::default(), None);
    let work = plan.clone();
    let ended = pool::run(
        plan.len(),
        move |number| work.run(number),
        args.jobs,
        args.budget,
        |line| {
            bar.inc(1);
            totals.add(plan, &line);
            if let Err(why) = lines.write(plan, &line, serde_json::Map::new()) {
                failed = Some(why);
                return ControlFlow::Break(());
            }
            let should_stop = args.until_violation && line.verdict != Verdict::Pass;
            if should_stop || out::closed() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        },
    );
    bar.finish_and_clear();

    // Results arrive in order, so a run that cannot be made is the one after the last result.
    let unmade = ended.as_ref().err().map(|error| {
        let member = plan.cases[plan.seed_and_case(totals.runs).1].member.as_ref();
        let file = &files[member.map_or(0, |member| member.index)];
        invalid_scenario_suite(&file.path.display().to_string(), &error.to_string(), None)
    });
    let ended = match ended.map_err(|error| error.to_string()) {
        Ok(StopReason::Stopped) if out::closed() => StopReason::OutputClosed,
        Ok(ended) => ended,
        Err(error) if totals.runs == 0 => {
            return args.ci.write(unmade.as_slice(), json_on_stdout(args)).and(Err(error));
        }
        Err(error) => {
            failed = Some(error);
            StopReason::Stopped
        }
    };
    let info =
        SweepInfo { planned: plan.len(), ended, search: args.until_violation, wall_seconds: elapsed() };
    let (pages, page_error) = write_pages(args, files, plan, &totals, &info);
    failed = failed.or(page_error);
    lines.end(tail(args, plan, &totals, &info, &pages));
    let suites = suites(files, plan, &totals, &info).into_iter().chain(unmade).collect();
    report(args, plan, &totals, &info, &pages, suites)?;
    failed.map_or_else(|| Ok(exit_code(&totals, &info)), Err)
}

/// Returns the exit code of a sweep that has ended.
pub(super) fn exit_code(totals: &SweepTotals, info: &SweepInfo) -> u8 {
    match info.verdict(totals) {
        _ if info.ended == StopReason::Interrupted => INTERRUPTED,
        Verdict::Pass if info.lacks_runs(totals) => UNFINISHED,
        worst => worst.exit_code(),
    }
}

fn merge(args: &SweepArgs, files: &[ScenarioFile], plan: &Plan) -> Result<u8, String> {
    let elapsed = runner::stopwatch();
    let Merged { totals, missing, repeated, builds } =
        merge::merge(plan, &args.merge).map_err(|error| error.to_string())?;
    let info = SweepInfo {
        planned: plan.total_runs(),
        ended: StopReason::Done,
        search: false,
        wall_seconds: elapsed(),
    };
    let (pages, page_error) = write_pages(args, files, plan, &totals, &info);
    if args.json {
        let mut document = head(plan, &info);
        document.extend(tail(args, plan, &totals, &info, &pages));
        out::json(&(Value::Object(document).to_string() + "\n"));
    }
    report(args, plan, &totals, &info, &pages, suites(files, plan, &totals, &info))?;
    page_error.map_or(Ok(()), Err)?;
    warn_of_builds(&builds);
    if repeated > 0 {
        out::eprintln(&format!("{repeated} runs appear in more than one file and are counted once"));
    }
    match missing {
        Some((count, seed, case)) if totals.worst() != Verdict::Nondeterministic => Err(format!(
            "error: {count} of {} runs are missing from these files; the first is seed {seed}{}\n  = help: run the shard that contains it (--shard) and merge again",
            plan.total_runs(),
            plan.cases[case].member_name().map_or(String::new(), |name| format!(" of {name}"))
        )),
        _ => Ok(info.verdict(&totals).exit_code()),
    }
}

pub(super) fn warn_of_builds(builds: &[String]) {
    if builds.len() > 1 {
        out::eprintln(&format!(
            "warning: the shards were run by different builds:\n  {}",
            builds.join("\n  ")
        ));
    }
}

/// Writes the pages for `--html`, unless the sweep was interrupted. Also returns the error if that fails.
fn write_pages(
    args: &SweepArgs,
    files: &[ScenarioFile],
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
) -> serde_json::Map<String, Value> {
    let mut tail = search::sweep::json::tail(plan, totals, info);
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
    args.json || args.jsonl.as_deref() == Some(Path::new("-"))
}

fn suites(files: &[ScenarioFile], plan: &Plan, totals: &SweepTotals, info: &SweepInfo) -> Vec<Suite> {
    show::suites(plan, totals, info, &files[0].path.display().to_string())
}

/// Prints the summary, and writes the overview and the CI output.
fn report(
    args: &SweepArgs,
    plan: &Plan,
    totals: &SweepTotals,
    info: &SweepInfo,
    pages: &[Page],
    mut suites: Vec<Suite>,
) -> Result<(), String> {
    let save = |dir| overview::sweep::overview(plan, totals, info, pages).save(dir);
    let index = args.html.as_deref().map(save).transpose();
    let verbosity = args.verbosity.level();
    let mut page = show::page(verbosity, plan, totals, info);
    if !args.verbosity.quiet {
        page += &pages::list(pages, index.as_ref().ok().and_then(Option::as_deref));
    }
    page += &show::footer(verbosity, plan, totals, info);
    if args.jsonl.as_deref() == Some(Path::new("-")) {
        out::eprintln(&reports::plain::sanitize(&page));
    } else if !args.json {
        out::plain(&page);
    }
    if args.ci.any() {
        suites.iter_mut().for_each(|suite| pages::link_from_failures(pages, suite));
        args.ci.write(&suites, json_on_stdout(args))?;
    }
    index.map(drop)
}

/// Returns the opening fields of the JSON document.
fn head(plan: &Plan, info: &SweepInfo) -> serde_json::Map<String, Value> {
    let head = json!({ "scenario": plan.scenario, "planned": info.planned, "seeds": [plan.seeds.0, plan.seeds.1], "shard": [plan.shard.0, plan.shard.1] });
    let Value::Object(mut head) = head else { unreachable!("the value is built as a JSON object") };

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

/// Streams the result of each run to the `--jsonl` file or standard output, and to the `runs` array of the
/// JSON document.
pub(super) struct RunWriter {
    file: Option<(PathBuf, BufWriter<std::fs::File>)>,
    to_stdout: bool,
    document: bool,
    has_runs: bool,
}

impl RunWriter {
    pub(super) fn open(
        jsonl: Option<&Path>,
        json: bool,
        plan: &Plan,
        planned: u64,
    ) -> Result<RunWriter, String> {
        let to_stdout = jsonl == Some(Path::new("-"));
        if to_stdout && json {
            return Err(
                "error: --json and --jsonl - both write to standard output\n  = help: pass a file name to --jsonl"
                    .to_owned(),
            );
        }
        let file = match jsonl {
            Some(path) if !to_stdout => {
                let file = std::fs::File::create(path).map_err(|e| cannot_write(path, &e))?;
                Some((path.to_owned(), BufWriter::new(file)))
            }
            _ => None,
        };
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
        if self.to_stdout {
            out::json(&format!("{value}\n"));
        }
        if let Some((path, file)) = &mut self.file {
            // Flush each line, so that readers see it immediately and a killed process leaves only complete
            // lines.
            let line = escape_workflow_commands_in_json(&value.to_string());
            let written = writeln!(file, "{line}").and_then(|()| file.flush());
            written.map_err(|e| cannot_write(path, &e))?;
        }
        if self.document {
            if let Some(line) = value.as_object_mut() {
                line.shift_remove(MERGE_KEY);
            }
            out::json(&format!("{}{value}", if self.has_runs { "," } else { "" }));
            self.has_runs = true;
        }
        Ok(())
    }

    pub(super) fn end(&mut self, tail: serde_json::Map<String, Value>) {
        if self.document {
            let tail = Value::Object(tail).to_string();
            out::json(&format!("],{}\n", tail.trim_start_matches('{')));
        }
    }
}

fn cannot_write(path: &Path, e: &std::io::Error) -> String {
    format!(
        "error: {} cannot be written: {e}\n  = help: choose a file in an existing directory",
        path.display()
    )
}

#[cfg(test)]
mod tests {
    use super::{parse_budget, parse_seeds, parse_shard};

    #[test]
    fn seed_ranges_and_shards_are_parsed() {
        assert_eq!(parse_seeds("1..1000").map(|s| (s.0, s.1)), Ok((1, 1000)));
        assert_eq!(parse_seeds("1..=5").map(|s| (s.0, s.1)), Ok((1, 5)));
        assert!(parse_seeds("5..1").is_err());
        assert!(parse_seeds("7").is_err());
        assert_eq!(parse_shard("2/5"), Ok((2, 5)));
        assert!(parse_shard("0/5").is_err());
        assert!(parse_shard("6/5").is_err());
        assert_eq!(parse_budget("10m"), Ok(600.0));
        assert!(parse_budget("10").is_err());
        assert!(parse_budget("0s").is_err());
    }
}
