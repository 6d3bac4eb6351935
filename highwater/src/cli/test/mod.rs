//! `highwater test`: tests a user's program without a scenario file.
//!
//! [`setup`] checks the options. The [`mod@reference`] runs the program without faults, which shows its results and the
//! [`point`]s at which it can fail. The [`planner`] chooses each seed's faults, and [`document`] writes its scenario.
//! [`search_loop`] runs the seeds, and shrinks and saves what fails. Each run becomes a [`record`], from which alone the
//! [`report`] is made, so that shards can be merged.

mod advice;
mod args;
mod connection;
mod dependencies;
mod dependency_faults;
mod document;
mod episode;
mod faults;
mod http;
mod input;
mod jvm;
mod merge;
pub mod options_file;
mod part;
mod planner;
mod point;
mod record;
mod reference;
mod report;
mod results;
mod rhythm;
mod runs;
mod saved;
mod schemas;
mod search_loop;
mod server_url;
mod setting;
mod setup;
mod shrink;
mod summary;

use std::path::Path;
use std::sync::Arc;

use search::sweep::plan::{Case, Plan};
use search::sweep::pool::StopReason;
use search::sweep::show::SweepInfo;
use search::sweep::summary::RunSummary;
use serde_json::{Map, Value};
use sim::runner;

use super::sweep::{MERGE_KEY, RunWriter, progress_bar};
use super::write::{self, Readers};
use super::{files, out, pages};
pub use args::LazyTestArgs;
use args::TestArgs;
use record::RunRecord;
use results::{MAX_NAMED_KINDS, Results};
use runs::Executor;
use search_loop::SearchLoop;
use setup::Setup;
use summary::Summary;

const DEFAULT_SEEDS: u64 = 100;
/// The last seed of a search that only its budget ends.
const LAST_SEED: u64 = 1_000_000_000;

/// Tests a program over many seeds. On ^C, reports the results so far.
pub fn test(args: &TestArgs) -> u8 {
    match &args.options {
        _ if args.verbosity.quiet => {}
        Some(path) => out::eprintln(&format!("Options were read from {}.", path.display())),
        None if Path::new(options_file::DEFAULT_PATH).exists() => {
            out::eprintln(&format!(
                "{} was not read, since the command line is complete.",
                options_file::DEFAULT_PATH
            ));
        }
        None => {}
    }
    let result = Test::new(args).and_then(|test| match args.print {
        Some(seed) => {
            print(&test.setup, seed);
            Ok(0)
        }
        None => test.run(),
    });
    result.unwrap_or_else(|error| {
        let executable =
            scenario::secrets::hide_in_executable(args.command.first().map_or("test", String::as_str));
        args.ci.report_error(Path::new(&executable), &error, args.json_on_stdout())
    })
}

fn print(setup: &Setup, seed: u64) {
    out::json(&search::shrink::write::text(&setup.document(&setup.named_episodes(seed))));
    if setup.has_input() {
        out::eprintln(advice::print_note(setup));
    }
    let named = setup.named_kinds().len() as u64;
    if !(1..=named).contains(&seed) {
        let others = if setup.searches() { "its faults and its setting" } else { "its setting" };
        out::eprintln(&format!(
            "note: after seed {named}, a test chooses {others} otherwise, and saves the runs that fail."
        ));
    }
}

/// A test in progress. Its errors are complete messages for the user.
struct Test<'a> {
    args: &'a TestArgs,
    setup: Setup,
    executor: Executor,
    /// Has one case, which describes the first seed's scenario.
    plan: Plan,
    results: Results,
    /// Opened with the first result, so that a program that cannot start leaves no incomplete JSON.
    lines: Option<RunWriter>,
    /// The seeds whose scenarios could not be written, and the reasons.
    unwritten: Vec<(u64, String)>,
}

impl<'a> Test<'a> {
    fn new(args: &'a TestArgs) -> Result<Test<'a>, String> {
        let setup = Setup::new(args).map_err(|error| format!("error: {error}"))?;
        let seeds = seeds(args, &setup);
        let executor = Executor::new(args.live.then(live::Options::default), args.budget);
        let (file, scenario) = executor
            .load(&setup.file_name(seeds.0), &setup.document(&setup.named_episodes(seeds.0)))
            .map_err(|error| format!("error: {error}"))?;
        let arguments = format!("{}{}", scenario.allow_flag(), if args.live { " --live" } else { "" });
        let case = Case {
            member: None,
            scenario: Arc::new(scenario),
            variant: None,
            matrix: Map::new(),
            cell: Vec::new(),
            arguments,
        };
        let kinds: Vec<String> = setup
            .kinds
            .iter()
            .map(|kind| kind.name())
            .chain(setup.exclusions.iter().map(ToString::to_string))
            .collect();
        let (shard, fingerprint) = (args.shard.unwrap_or((1, 1)), file.fingerprint(&kinds));
        let plan = Plan {
            scenario: setup.name.clone(),
            seeds,
            cases: vec![case],
            shard,
            fingerprint,
            skipped: Vec::new(),
        };
        Ok(Test {
            args,
            setup,
            executor,
            plan,
            results: Results::default(),
            lines: None,
            unwritten: Vec::new(),
        })
    }

    fn run(mut self) -> Result<u8, String> {
        let args = self.args;
        let writes = [("--jsonl", &args.jsonl), ("--junit", &args.ci.junit), ("--sarif", &args.ci.sarif)];
        let reads: Vec<&Path> = args.command.iter().map(Path::new).chain(self.setup.files()).collect();
        let given = args.options.iter().chain(&args.merge).map(|path| path.as_path());
        let reads: Vec<&Path> = reads.into_iter().chain(given).filter(|path| path.is_file()).collect();
        files::check(&reads, &writes.map(|(option, path)| (option, path.as_ref())))?;
        args.html.as_deref().map_or(Ok(()), pages::prepare)?;

        let elapsed = runner::stopwatch();
        let ended = if args.merge.is_empty() { self.search() } else { self.merge() }?;
        let lines = self.lines.take().map_or_else(|| self.open_lines(), Ok)?;
        let info = SweepInfo { planned: self.planned(), ended, search: false, wall_seconds: elapsed() };
        let (unwritten, errors): (Vec<u64>, Vec<String>) = self.unwritten.iter().cloned().unzip();
        let summary = Summary {
            setup: &self.setup,
            plan: &self.plan,
            results: &self.results,
            info,
            unwritten: &unwritten,
        };
        let code = report::write(args, &summary, &self.executor, lines)?;
        errors.iter().for_each(|error| out::eprintln(error));
        Ok(code)
    }

    fn search(&mut self) -> Result<StopReason, String> {
        let bar = progress_bar(self.args.json || self.args.verbosity.quiet, self.plan.len());
        if self.is_open_ended() {
            let style = indicatif::ProgressStyle::with_template("{spinner} {pos} seeds in {elapsed}");
            bar.set_style(style.expect("the progress template is valid"));
        }
        bar.tick();
        let ended = SearchLoop::run(self, &bar);
        bar.finish_and_clear();
        ended
    }

    fn merge(&mut self) -> Result<StopReason, String> {
        for (line, record) in merge::read(&self.plan, &self.args.merge)? {
            self.add(&line, record)?;
        }
        Ok(if self.args.budget.is_some() { StopReason::OutOfTime } else { StopReason::Done })
    }

    fn is_open_ended(&self) -> bool {
        self.args.seeds.is_none() && self.plan.seeds.1 == LAST_SEED
    }

    /// Returns the number of verdicts that a PASS needs. With a budget alone, each named fault must have been tried.
    fn planned(&self) -> u64 {
        let results = &self.results;
        if !self.is_open_ended() {
            return self.plan.len().saturating_sub(results.unfinished.len() as u64);
        }
        let first_round =
            Plan { seeds: (1, results.basis.named_kinds.clamp(1, MAX_NAMED_KINDS)), ..self.plan.clone() };
        let seeds = (0..first_round.len()).map(|number| first_round.seed_and_case(number).0);
        results.totals.runs + seeds.filter(|seed| !results.first_seeds.contains(seed)).count() as u64
    }

    fn open_lines(&self) -> Result<RunWriter, String> {
        // The lines of a shard have the scenarios of its failures. The writer keeps the permissions of this file.
        let file = self.args.jsonl.as_deref().filter(|path| *path != Path::new("-"));
        if let Some(path) =
            file.filter(|path| self.args.shard.is_some() && (path.is_file() || !path.exists()))
        {
            write::file(path, b"", Readers::Owner)
                .map_err(|error| format!("error: {} cannot be written: {error}", path.display()))?;
        }
        RunWriter::open(self.args.jsonl.as_deref(), self.args.json, &self.plan)
    }

    /// Adds a run to the results and the lines. Its scenario goes to the current directory, where its program starts.
    fn add(&mut self, line: &RunSummary, record: RunRecord) -> Result<(), String> {
        let path = self.setup.file_name(line.seed);
        let written = record.saved.as_ref().map(|saved| saved.write(&path));
        let own_plan = Plan { scenario: path.display().to_string(), ..self.plan.clone() };
        let is_written = written.as_ref().is_some_and(Result::is_ok);
        self.unwritten.extend(written.and_then(Result::err).map(|error| (line.seed, error)));

        let mut more = Map::new();
        more.insert("reproduce".to_owned(), is_written.then(|| own_plan.reproduce(line.seed, 0)).into());
        let aimed: Vec<Value> =
            record.faults.iter().filter_map(|it| it.combination.clone()).map(Value::from).collect();
        more.extend((!aimed.is_empty()).then(|| ("aimed".to_owned(), aimed.into())));
        more.extend(self.args.shard.map(|_| (MERGE_KEY.to_owned(), reports::json::to_value(&record))));
        let lines = self.lines.take().map_or_else(|| self.open_lines(), Ok)?;
        self.lines.insert(lines).write(&self.plan, line, more)?;
        self.results.add(&self.plan, line, record);
        Ok(())
    }
}

fn seeds(args: &TestArgs, setup: &Setup) -> (u64, u64) {
    let last = match args.budget {
        _ if args.live => setup.kinds.len() as u64,
        Some(_) => LAST_SEED,
        None if setup.searches() => DEFAULT_SEEDS,
        None => DEFAULT_SEEDS / 2,
    };
    args.seeds.map_or((1, last), |seeds| seeds.bounds())
}
