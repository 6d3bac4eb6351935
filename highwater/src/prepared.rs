//! Runs, films and shrinks a scenario whose options have been applied.

use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use scenario::ScenarioFile;
use search::shrink::{FailedRun, Limits, Shrunk, ShrunkFile, Target};
use sim::runner::{self, Addons, Outcome, Setup};

use crate::seeds::SeedNote;
use crate::write::{self, Kind, Output, Readers, Unwritable};
use crate::{Error, ErrorKind, Report, film};

/// The folder for the pages of failed tests, in `target/PROFILE`.
const PAGES_FOLDER: &str = "highwater-pages";
/// The length of a test's name in that of its page. Most file systems allow 255 bytes in all.
const MAX_NAME_CHARS: usize = 100;

/// A scenario with all options applied, ready to run with any seed.
pub(crate) struct Prepared {
    pub scenario: scenario::Scenario,
    pub file: Arc<ScenarioFile>,
    pub variant: Option<String>,
    /// These include the overrides that enable mutants.
    pub overrides: Vec<String>,
    pub addons: Addons,
    /// The parts of the command line before and after `--seed`.
    pub program: String,
    pub arguments: String,
}

impl Prepared {
    /// Returns true if `highwater run` can repeat a run, because the scenario needs no Rust code.
    pub(crate) fn has_command(&self) -> bool {
        self.scenario.functions.is_empty() && self.addons.invariants.is_empty()
    }

    /// Runs once, without the further runs that explain violations.
    pub(crate) fn unexplained_report(&self, seed: u64) -> Result<account::RunReport, Error> {
        Ok(self.simulate(&self.setup(seed))?.report)
    }

    pub(crate) fn report(self: &Arc<Self>, seed: u64) -> Result<Report, Error> {
        let setup = self.setup(seed);
        let outcome = self.explain(&setup, self.simulate(&setup)?)?;
        Ok(Report::new(outcome.report).with_page_source(self))
    }

    /// Runs the seeds of a test that names none. As in madsim, they run in order until one fails.
    pub(crate) fn first_failure_or_last(
        self: &Arc<Self>,
        seeds: RangeInclusive<u64>,
    ) -> Result<Report, Error> {
        let last = *seeds.end();
        for seed in seeds {
            let with_note = |error: Error| {
                let message = format!("{error}\n{}", SeedNote::new(seed).show());
                Error { message, ..error }
            };

            let setup = self.setup(seed);
            let outcome = self.simulate(&setup).map_err(with_note)?;
            if seed == last || outcome.report.verdict != account::Verdict::Pass {
                let outcome = self.explain(&setup, outcome).map_err(with_note)?;
                return Ok(Report::new(outcome.report).with_page_source(self).with_seed_note());
            }
        }
        unreachable!("a test has at least one seed")
    }

    /// Writes the page of a failed test among Cargo's outputs, and returns its path.
    pub(crate) fn write_page_of_test(&self, report: &Report) -> Result<PathBuf, Error> {
        // Cargo names its target directory only at compile time, but it puts each test in `target/PROFILE/deps`.
        let mut folder = std::env::current_exe().map_err(|error| {
            Error::new(ErrorKind::Unwritable, format!("error: {PAGES_FOLDER} cannot be written: {error}"))
        })?;
        folder.pop();
        if folder.ends_with("deps") {
            folder.pop();
        }

        // A test's thread has the name of the test. The digest tells apart the scenarios of one test.
        let thread = std::thread::current();
        let name = thread.name().unwrap_or(&self.file.name).chars().take(MAX_NAME_CHARS);
        let name: String = name.map(|c| if c.is_ascii_alphanumeric() { c } else { '_' }).collect();
        let path = folder.join(PAGES_FOLDER).join(format!(
            "{name}-seed-{}-{:.8}.html",
            report.seed(),
            report.digest()
        ));

        self.write_page(report, &path)?;
        Ok(path)
    }

    /// Repeats a run with a film, and writes its page.
    pub(crate) fn write_page(&self, report: &Report, path: &Path) -> Result<(), Error> {
        create_folder_of(path)?;
        let setup = self.setup(report.seed()).filmed();
        let mut outcome = self.explain(&setup, self.repeat(report, &setup)?)?;

        let page = film::render_page(&self.scenario, &self.file.text, &self.overrides, &mut outcome)
            .map_err(|message| Error::new(ErrorKind::Internal, message))?;
        Output::new(path, Kind::Page).write(page).map_err(unwritable)
    }

    /// Shrinks a failed run, and writes the small scenario.
    pub(crate) fn write_shrunk(
        &self,
        report: &Report,
        path: &Path,
        budget: Duration,
    ) -> Result<(Shrunk, ShrunkFile), Error> {
        let invalid = |message: String| Error::new(ErrorKind::Invalid, message);
        let seed = report.seed();
        if report.passed() {
            let help = "choose a seed that fails, such as one of `Sweep::failed_seeds`";
            return Err(invalid(format!(
                "error: seed {seed} passes: there is nothing to shrink\n  = help: {help}"
            )));
        }
        create_folder_of(path)?;
        self.repeat(report, &self.setup(seed))?;

        let document =
            self.file.document(self.variant.as_deref(), &self.overrides).map_err(Error::from_options)?;
        let target = Target { seed, addons: self.addons.clone(), functions: self.scenario.functions.clone() };
        let run =
            FailedRun { name: &self.file.name, document: &document, target, reproduce: report.command() };
        let limits = Limits { seconds: budget.as_secs_f64(), jobs: 0 };
        let (goal, shrunk) = run.minimize(None, limits, &mut |_| {}).map_err(invalid)?;

        let file = run.file_for(path, shrunk.document.clone(), &goal).map_err(invalid)?;
        Output::scenario(path, &file.text).write(&file.text).map_err(unwritable)?;
        Ok((shrunk, file))
    }

    /// Simulates a run again. Fails if it differs, since its page or its small scenario would show another run.
    fn repeat(&self, report: &Report, setup: &Setup) -> Result<Outcome, Error> {
        let outcome = self.simulate(setup)?;
        let passed = outcome.report.verdict == account::Verdict::Pass;
        if outcome.report.digest != report.digest() || passed != report.passed() {
            let help = "your code must follow the rules under \"Keep runs repeatable\" in docs/library.md";
            let message = format!("error: seed {} does not repeat its run\n  = help: {help}", report.seed());
            return Err(Error::new(ErrorKind::Invalid, message));
        }
        Ok(outcome)
    }

    fn simulate(&self, setup: &Setup) -> Result<Outcome, Error> {
        runner::run(&self.scenario, setup).map_err(|error| Error::from_run(&error, &setup.reproduce))
    }

    fn explain(&self, setup: &Setup, mut outcome: Outcome) -> Result<Outcome, Error> {
        search::investigate(&self.scenario, setup, &mut outcome, search::Effort::Budgeted)
            .map_err(|error| Error::from_run(&error, &setup.reproduce))?;
        Ok(outcome)
    }

    fn setup(&self, seed: u64) -> Setup {
        let reproduce = match self.has_command() {
            true => format!("{} --seed {seed}{}", self.program, self.arguments),
            false => format!("scenario.seed({seed}).run()"),
        };
        Setup { reproduce, ..Setup::new(seed, &self.addons) }
    }
}

fn create_folder_of(path: &Path) -> Result<(), Error> {
    path.parent().map_or(Ok(()), |folder| write::directory(folder, Readers::Usual)).map_err(unwritable)
}

fn unwritable(error: Unwritable) -> Error {
    Error::new(ErrorKind::Unwritable, error.to_string())
}
