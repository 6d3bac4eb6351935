//! `highwater test`: tests a user's program without a scenario file.
//!
//! [`setup`] checks the options, and [`document`] turns them into a scenario for each seed, with faults from [`faults`]
//! and the results that the [`mod@reference`] has shown. The seeds run as a sweep that stops at the first failure. That run
//! is shrunk and saved, and the reports of a sweep then refer to the saved file.

mod args;
mod connection;
mod dependencies;
mod dependency_faults;
mod document;
mod faults;
mod http;
mod input;
mod jvm;
pub mod options_file;
mod part;
mod reference;
mod runs;
mod schemas;
mod server_url;
mod setup;
mod summary;

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use indicatif::ProgressBar;
use reports::Verdict;
use reports::terminal::Verbosity;
use scenario::{Scenario, ScenarioFile};
use search::sweep::plan::{Case, Plan};
use search::sweep::pool::StopReason;
use search::sweep::show::{self, SweepInfo};
use search::sweep::summary::RunSummary;
use search::sweep::totals::SweepTotals;
use serde_json::Map;
use sim::runner;

use super::sweep::{RunWriter, exit_code, progress_bar};
use super::{files, out, overview, pages};
pub use args::LazyTestArgs;
use args::TestArgs;
use reference::Reference;
use runs::{Executor, Run, Stop};
use setup::Setup;
use summary::{Observations, Summary};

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
            out::json(&search::shrink::write::text(&test.setup.document(&test.setup.faults(seed))));
            if test.setup.has_input() {
                out::eprintln(summary::print_note(&test.setup));
            }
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

/// A test in progress. Its errors are complete messages for the user.
struct Test<'a> {
    args: &'a TestArgs,
    setup: Setup,
    executor: Executor,
    /// `None` for a program without input, and if a run without faults has failed.
    reference: Option<Reference>,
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
        let seeds = seeds(args, &setup);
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
        Ok(Test { args, setup, executor, reference: None, plan, totals, seen })
    }

    fn run(mut self) -> Result<u8, String> {
        let args = self.args;
        let writes = [("--jsonl", &args.jsonl), ("--junit", &args.ci.junit), ("--sarif", &args.ci.sarif)];
        let reads: Vec<&Path> = args.command.iter().map(Path::new).chain(self.setup.files()).collect();
        let reads: Vec<&Path> =
            reads.into_iter().chain(args.options.as_deref()).filter(|path| path.is_file()).collect();
        files::check(&reads, &writes.map(|(option, path)| (option, path.as_ref())))?;
        args.html.as_deref().map_or(Ok(()), pages::prepare)?;

        let elapsed = runner::stopwatch();
        let mut lines = None;
        let bar = progress_bar(args.json || args.verbosity.quiet, self.plan.len());
        bar.tick();
        let result = self.sweep(&mut lines, &bar);
        bar.finish_and_clear();
        let (ended, failed) = match result {
            Ok(()) => (StopReason::Done, None),
            Err(Stop::Failed(run)) => (StopReason::Stopped, Some(*run)),
            Err(Stop::Early(reason)) => (reason, None),
            Err(Stop::Error(message)) => return Err(message),
        };
        let mut lines = lines.map_or_else(|| self.open_lines(), Ok)?;
        let failure = failed.map(|run| {
            self.setup.to.clone_from(&run.setup.to);
            let is_final = args.live || run.faults.is_empty();
            self.save(if is_final { run } else { runs::shrink(run, &self.executor, self.reference.as_ref()) })
        });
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

    /// Runs the reference, and then seeds until one does not pass.
    ///
    /// The reference changes only between two seeds, and later seeds then start again, so that `--jobs` has no effect
    /// on the results.
    fn sweep(&mut self, lines: &mut Option<RunWriter>, bar: &ProgressBar) -> Result<(), Stop> {
        let (args, elapsed) = (self.args, runner::stopwatch());
        if self.setup.has_input() {
            let mut reference = Reference::establish(&self.setup, &self.executor, self.plan.seeds.0)?;
            let kinds = reference.setup.chosen_kinds(args);
            reference.setup.kinds = kinds.map_err(|error| Stop::Error(format!("error: {error}")))?;
            self.adopt(reference);
            self.plan.seeds = seeds(args, &self.setup);
            bar.set_length(self.plan.len());
        }
        while self.totals.runs < self.plan.len() {
            let budget = args.budget.map(|budget| budget - elapsed());
            if self.totals.runs > 0 && budget.is_some_and(|left| left <= 0.0) {
                return Err(Stop::Early(StopReason::OutOfTime));
            }
            let Some(run) = self.run_passing_seeds(lines, bar, budget)? else { break };
            let run = self.confirm(run)?.passed()?;
            self.add_passed(&run, lines, bar)?;
        }
        Ok(())
    }

    fn adopt(&mut self, reference: Reference) {
        self.setup = reference.setup.clone();
        self.reference = Some(reference);
    }

    /// Runs the remaining seeds, and returns the first run that fails or that needs a longer reference.
    fn run_passing_seeds(
        &mut self,
        lines: &mut Option<RunWriter>,
        bar: &ProgressBar,
        budget: Option<f64>,
    ) -> Result<Option<Run>, Stop> {
        let seeds = (self.plan.seeds.0 + self.totals.runs, self.plan.len() - self.totals.runs);
        let jobs = self.args.jobs.unwrap_or(usize::from(self.args.live));
        let mut outcome = Ok(None);
        let ended = self.executor.fork().run_seeds(self.setup.clone(), seeds, jobs, budget, |run| {
            if matches!(outcome, Ok(None)) {
                let is_supported = self.reference.as_ref().is_none_or(|reference| reference.supports(&run));
                outcome = match is_supported && run.result.report.verdict == Verdict::Pass {
                    true => self.add_passed(&run, lines, bar).map(|()| None),
                    false => Ok(Some(run)),
                };
            }
            if matches!(outcome, Ok(None)) { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
        match outcome {
            Ok(None) if ended != StopReason::Done => Err(Stop::Early(ended)),
            outcome => outcome,
        }
    }

    /// Extends the reference until it supports a run's verdict, and repeats the seed if that changes its scenario.
    fn confirm(&mut self, mut run: Run) -> Result<Run, Stop> {
        while let Some(mut reference) = self.reference.take_if(|reference| !reference.supports(&run)) {
            reference.extend(&self.executor, &run)?;
            self.adopt(reference);
            if self.setup.document(&run.faults) != run.setup.document(&run.faults) {
                run = self.executor.run_alone(self.setup.clone(), run.result.report.seed)?;
            }
        }
        Ok(run)
    }

    /// `lines` is opened with the first result, so that a program that cannot start leaves no incomplete JSON.
    fn add_passed(
        &mut self,
        run: &Run,
        lines: &mut Option<RunWriter>,
        bar: &ProgressBar,
    ) -> Result<(), Stop> {
        bar.inc(1);
        let opened = lines.take().map_or_else(|| self.open_lines(), Ok);
        opened.and_then(|opened| self.add(run, lines.insert(opened))).map_err(Stop::Error)?;
        if out::closed() { Err(Stop::Early(StopReason::OutputClosed)) } else { Ok(()) }
    }

    fn summary(&self) -> Summary<'_> {
        Summary { setup: &self.setup, reference: self.reference.as_ref(), seen: &self.seen }
    }

    fn open_lines(&self) -> Result<RunWriter, String> {
        RunWriter::open(self.args.jsonl.as_deref(), self.args.json, &self.plan)
    }

    fn add(&mut self, run: &Run, lines: &mut RunWriter) -> Result<(), String> {
        let faults = run.faults.iter().map(|fault| fault.kind.name()).collect();
        let mut line = RunSummary { faults, ..RunSummary::from_report(0, &run.result.report) };
        line.reason.extend(summary::advice(run).iter().map(|advice| format!("\n{advice}")));
        self.totals.add(&self.plan, &line);
        self.seen.add(run);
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
        tail.insert(
            "options_file".to_owned(),
            args.options.as_ref().map(|path| path.to_string_lossy()).into(),
        );
        tail.insert("test".to_owned(), self.summary().to_json());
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
            let summary: Vec<String> =
                suite.summary.take().into_iter().chain(self.summary().lines()).collect();
            suite.summary = Some(summary.join("\n"));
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
        text + &self.summary().footer(&self.totals, info)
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
        overview.scope.extend(self.summary().scope());
        if let Some((group, failure)) = overview.groups.first_mut().zip(failure) {
            group.title = summary::title(&failure.run);
            if failure.file.is_err() {
                group.runs.clear();
            }
        }
        overview.save(dir)
    }
}

fn seeds(args: &TestArgs, setup: &Setup) -> (u64, u64) {
    let last = if args.live { setup.kinds.len() as u64 } else { 50 };
    args.seeds.map_or((1, last), |seeds| seeds.bounds())
}
