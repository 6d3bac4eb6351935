//! `highwater test`: tests a user's program without a scenario file.
//!
//! [`setup`] turns the options into a scenario for each seed, with faults from [`faults`]. The seeds run as a sweep that
//! stops at the first failure. That run is shrunk and saved, and the reports of a sweep then refer to the saved file.

mod args;
mod dependencies;
mod document;
mod faults;
mod http;
mod input;
mod jvm;
mod part;
mod runs;
mod schemas;
mod setup;
mod summary;

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use reports::Verdict;
use reports::terminal::Verbosity;
use scenario::{Scenario, ScenarioFile};
use search::sweep::plan::{Case, Plan};
use search::sweep::pool::{self, PoolError, StopReason};
use search::sweep::show::{self, SweepInfo};
use search::sweep::summary::RunSummary;
use search::sweep::totals::SweepTotals;
use serde_json::Map;
use sim::runner;

use super::sweep::{RunWriter, exit_code, progress_bar};
use super::{files, out, overview, pages};
pub use args::TestArgs;
use runs::{ExecuteError, Executor, Run};
use setup::Setup;
use summary::Observations;

/// Tests a program over many seeds. On ^C, reports the results so far.
pub fn test(args: &TestArgs) -> u8 {
    let result = Test::new(args).and_then(|test| match args.print {
        Some(seed) => {
            out::json(&search::shrink::write::text(&test.setup.document(&test.setup.faults(seed))));
            Ok(0)
        }
        None => test.run(),
    });
    result.unwrap_or_else(|error| {
        let executable = scenario::secrets::hide_in_executable(&args.command[0]);
        args.ci.report_error(Path::new(&executable), &error, args.json_on_stdout())
    })
}

/// A test in progress. Its errors are complete messages for the user.
struct Test<'a> {
    args: &'a TestArgs,
    setup: Arc<Setup>,
    executor: Arc<Executor>,
    /// Has one case. It describes the first seed's scenario, and after a failure the saved one.
    plan: Plan,
    totals: SweepTotals,
    seen: Observations,
}

/// The first run that did not pass, after shrinking.
struct Failure {
    run: Run,
    /// The saved scenario, or the message that says why it could not be written.
    file: Result<ScenarioFile, String>,
}

impl<'a> Test<'a> {
    fn new(args: &'a TestArgs) -> Result<Test<'a>, String> {
        let setup = Setup::new(args).map_err(|error| format!("error: {error}"))?;
        let default_seeds = (1, if args.live { setup.kinds.len() as u64 } else { 50 });
        let seeds = args.seeds.map_or(default_seeds, |seeds| seeds.bounds());
        let executor = Executor::new(args.live.then(live::Options::default));
        let (file, scenario) = executor
            .load(&setup.file_name(seeds.0), &setup.document(&setup.faults(seeds.0)))
            .map_err(|error| format!("error: {error}"))?;
        let arguments = format!("{}{}", scenario.allow_flag(), if args.live { " --live" } else { "" });
        let case = Case {
            scenario: Arc::new(scenario),
            variant: None,
            matrix: Map::new(),
            cell: Vec::new(),
            arguments,
        };
        let fingerprint = file.fingerprint(&[]);
        let plan =
            Plan { scenario: setup.name.clone(), seeds, cases: vec![case], shard: (1, 1), fingerprint };
        let (totals, seen) = Default::default();
        Ok(Test { args, setup: Arc::new(setup), executor: Arc::new(executor), plan, totals, seen })
    }

    fn run(mut self) -> Result<u8, String> {
        let args = self.args;
        let writes = [("--jsonl", &args.jsonl), ("--junit", &args.ci.junit), ("--sarif", &args.ci.sarif)];
        let reads: Vec<&Path> = args.command.iter().map(Path::new).chain(self.setup.files()).collect();
        let reads: Vec<&Path> = reads.into_iter().filter(|path| path.is_file()).collect();
        files::check(&reads, &writes.map(|(option, path)| (option, path.as_ref())))?;
        args.html.as_deref().map_or(Ok(()), pages::prepare)?;

        let elapsed = runner::stopwatch();
        let mut lines = None;
        let (ended, failed) = self.sweep(&mut lines)?;
        let mut lines = lines.map_or_else(|| self.open_lines(), Ok)?;
        let failure = failed.map(|run| self.save(if args.live { run } else { runs::shrink(run) }));
        if let Some(failure) = &failure {
            self.add(&failure.run, &mut lines)?;
        }
        let info = SweepInfo { planned: self.plan.len(), ended, search: false, wall_seconds: elapsed() };
        self.report(failure.as_ref(), &info, lines)?;
        if let Some(Failure { file: Err(error), .. }) = failure {
            out::eprintln(&error);
        }
        Ok(exit_code(&self.totals, &info))
    }

    /// Runs seeds until one does not pass, and returns that run. `lines` is opened with the first result, so that a
    /// program that cannot start leaves no incomplete JSON.
    fn sweep(&mut self, lines: &mut Option<RunWriter>) -> Result<(StopReason, Option<Run>), String> {
        let (args, count, first) = (self.args, self.plan.len(), self.plan.seeds.0);
        let (setup, executor) = (self.setup.clone(), self.executor.clone());
        let execute = move |number: u64| {
            let seed = first + number;
            executor.run(&setup, setup.faults(seed), seed).map_err(|error| (seed, Box::new(error)))
        };
        let bar = progress_bar(args.json || args.verbosity.quiet, count);
        bar.tick();
        let (mut failed, mut write_error) = (None, None);
        let jobs = args.jobs.unwrap_or(usize::from(args.live));
        let ended = pool::run(count, execute, jobs, args.budget, |run: Run| {
            bar.inc(1);
            if run.result.report.verdict != Verdict::Pass {
                failed.get_or_insert(run);
                return ControlFlow::Break(());
            }
            let opened = lines.take().map_or_else(|| self.open_lines(), Ok);
            write_error = opened.and_then(|opened| self.add(&run, lines.insert(opened))).err();
            if write_error.is_some() || out::closed() {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        });
        self.executor.cancel();
        bar.finish_and_clear();
        match (ended, write_error) {
            (_, Some(error)) => Err(error),
            (Ok(StopReason::Stopped), _) if failed.is_none() => Ok((StopReason::OutputClosed, None)),
            // A program on real nodes may have received the ^C too.
            (Ok(StopReason::Interrupted), _) => Ok((StopReason::Interrupted, None)),
            (Ok(ended), _) => Ok((ended, failed)),
            (Err(PoolError::Run((seed, error))), _)
                if matches!(*error, ExecuteError::Simulator(runner::RunError::Crash(_))) =>
            {
                Err(format!(
                    "error: seed {seed}: {error}\n  = help: this is a bug in Highwater; --print {seed} shows the scenario"
                ))
            }
            (Err(PoolError::Run((_, error))), _) => Err(format!("error: {error}")),
            (Err(PoolError::Threads(error)), _) => Err(format!("error: {error}")),
        }
    }

    fn open_lines(&self) -> Result<RunWriter, String> {
        RunWriter::open(self.args.jsonl.as_deref(), self.args.json, &self.plan)
    }

    fn add(&mut self, run: &Run, lines: &mut RunWriter) -> Result<(), String> {
        let faults = run.faults.iter().map(|fault| fault.kind.name()).collect();
        let line = RunSummary { faults, ..RunSummary::from_report(0, &run.result.report) };
        self.totals.add(&self.plan, &line);
        self.seen.add(&run.result.report);
        lines.write(&self.plan, &line)
    }

    /// Writes the scenario of a failed run to the current directory, where its program starts.
    fn save(&mut self, run: Run) -> Failure {
        let path = run.setup.file_name(run.result.report.seed);
        self.plan.scenario = path.display().to_string();
        let loaded = self.executor.load(&path, &run.setup.document(&run.faults));
        let file = loaded.map_err(|error| format!("error: {error}")).and_then(|(file, scenario)| {
            // Pages add the seed to this name.
            self.plan.cases[0].scenario = Arc::new(Scenario { name: run.setup.name.clone(), ..scenario });
            std::fs::write(&path, &file.text).map(|()| file).map_err(|error| {
                let seed = run.result.report.seed;
                format!(
                    "error: {} cannot be written: {error}\n  = help: --print {seed} prints the scenario",
                    path.display()
                )
            })
        });
        Failure { run, file }
    }

    fn report(
        &self,
        failure: Option<&Failure>,
        info: &SweepInfo,
        mut lines: RunWriter,
    ) -> Result<(), String> {
        let (args, plan, totals) = (self.args, &self.plan, &self.totals);
        let file = failure.and_then(|failure| failure.file.as_ref().ok());
        let pages = match args.html.as_ref().zip(file) {
            Some((dir, file)) => pages::write(dir, 1, (file, &[], &[]), plan, totals),
            None => Ok(Vec::new()),
        };
        let (pages, page_error) =
            pages.map_or_else(|error| (Vec::new(), Err(error)), |pages| (pages, Ok(())));

        let mut tail = search::sweep::json::tail(plan, totals, info);
        if args.html.is_some() {
            tail.insert("pages".to_owned(), pages.iter().map(|page| page.to_json(plan)).collect());
        }
        tail.insert("file".to_owned(), file.map(|_| plan.scenario.clone()).into());
        tail.insert("warnings".to_owned(), self.seen.warnings_json());
        lines.end(tail);

        let index = args.html.as_ref().map(|dir| self.save_overview(dir, failure, info, &pages)).transpose();
        let mut text = self.text(failure, info);
        if !args.verbosity.quiet {
            text += &pages::list(&pages, index.as_ref().ok().and_then(Option::as_deref));
        }
        if !args.json_on_stdout() {
            out::plain(&text);
        } else if !args.json {
            out::eprintln(&reports::plain::sanitize(&text));
        }
        if args.ci.any() {
            let mut suite = show::suite(plan, totals, info, plan.scenario.clone());
            suite.name.clone_from(&self.setup.name);
            suite.cases[0].name = self.setup.promise();
            pages::link_from_failures(&pages, &mut suite);
            args.ci.write(&suite, args.json_on_stdout())?;
        }
        page_error.and(index.map(drop))
    }

    /// Returns the text for the terminal, up to the verdict.
    fn text(&self, failure: Option<&Failure>, info: &SweepInfo) -> String {
        let verbosity = self.args.verbosity.level();
        let mut text = self.seen.warnings_text();
        if let Some(Failure { run, file }) = failure {
            let report = &run.result.report;
            let reproduce = file.is_ok().then(|| self.plan.reproduce(report.seed, 0));
            if verbosity == Verbosity::Verbose {
                let styled = reports::terminal::render_with_width(report, out::width());
                text.extend(anstream::adapter::strip_str(&styled));
            }
            match verbosity {
                Verbosity::Quiet => text.extend(reproduce.map(|command| command + "\n")),
                _ => text += &summary::failure(run, reproduce.as_deref()),
            }
        }
        text + &summary::footer(&self.setup, &self.seen, &self.totals, info)
    }

    fn save_overview(
        &self,
        dir: &Path,
        failure: Option<&Failure>,
        info: &SweepInfo,
        pages: &[pages::Page],
    ) -> Result<PathBuf, String> {
        let mut overview = overview::sweep::overview(&self.plan, &self.totals, info, pages);
        overview.title = format!("Test of {}: {}", self.setup.name, self.setup.promise());
        overview.scope.extend(summary::scope(&self.setup, &self.seen));
        if let Some((group, failure)) = overview.groups.first_mut().zip(failure) {
            group.title = summary::title(&failure.run);
            if failure.file.is_err() {
                group.runs.clear();
            }
        }
        overview.save(dir)
    }
}
