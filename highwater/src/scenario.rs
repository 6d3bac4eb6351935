//! A loaded scenario with the options of its run.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use scenario::ScenarioFile;
use scenario::text::{quote_argument, quote_path};
use serde_json::Value;
use sim::runner::{Addons, CustomInvariant};
use world::program::ProgramHost;
use world::program::function::Function;

use crate::function::{self, Context};
use crate::prepared::Prepared;
use crate::seeds;
use crate::{ClusterView, Error, ErrorKind, Report, ScenarioBuilder, ShrunkScenario, Sweep, source};

/// The default of `highwater shrink --budget`.
const SHRINK_BUDGET: Duration = Duration::from_secs(110);

/// A validated scenario, with the seed, variant and overrides to run it with.
///
/// The file format is described in `docs/scenarios.md`.
///
/// ```
/// let lab = highwater::Scenario::builtin("kill-broker-1")?.seed(7);
/// let first = lab.run()?;
/// assert_eq!(first.digest(), lab.run()?.digest());
/// assert_eq!(first.command(), "highwater run kill-broker-1 --seed 7");
/// # Ok::<(), highwater::Error>(())
/// ```
#[derive(Clone)]
pub struct Scenario {
    file: Arc<ScenarioFile>,
    /// The argument that makes `highwater run` load the same scenario, quoted. `None` if it exists only in memory.
    argument: Option<String>,
    seed: Option<u64>,
    variant: Option<String>,
    overrides: Vec<String>,
    mutants: Vec<String>,
    /// The permission to run programs.
    host: Option<Arc<ProgramHost>>,
    functions: BTreeMap<String, Function>,
    invariants: Vec<CustomInvariant>,
}

impl Scenario {
    /// Loads a scenario file. In `cargo test`, a relative path starts at the directory of the package.
    pub fn from_file(path: impl AsRef<Path>) -> Result<Scenario, Error> {
        let path = path.as_ref();
        Ok(Scenario::new(scenario::load(path).map_err(Error::from_load)?, Some(quote_path(path))))
    }

    /// Parses the text of a scenario file.
    pub fn from_json(text: &str) -> Result<Scenario, Error> {
        let file = scenario::parse(Path::new("scenario.json"), text.to_owned());
        Ok(Scenario::new(file.map_err(Error::from_load)?, None))
    }

    /// Loads one of the scenarios that `highwater scenarios --all` lists.
    pub fn builtin(name: &str) -> Result<Scenario, Error> {
        let (path, text) = source::by_name(name).ok_or_else(|| {
            let help = source::help_for_unknown(Path::new(name));
            let message = format!("error: there is no built-in scenario \"{name}\"\n  = help: {help}");
            Error::new(ErrorKind::Unreadable, message)
        })?;
        let file = scenario::parse(Path::new(&path), text).map_err(Error::from_load)?;
        Ok(Scenario::new(file, Some(quote_argument(name).into_owned())))
    }

    /// Starts building a scenario in code.
    pub fn builder(title: &str) -> ScenarioBuilder {
        ScenarioBuilder::new(title)
    }

    fn new(file: ScenarioFile, argument: Option<String>) -> Scenario {
        let file = Arc::new(file);
        Scenario {
            file,
            argument,
            seed: None,
            variant: None,
            overrides: Vec::new(),
            mutants: Vec::new(),
            host: None,
            functions: BTreeMap::new(),
            invariants: Vec::new(),
        }
    }

    /// Sets the seed. Without one, [`run`](Scenario::run) reads `MADSIM_TEST_SEED`, or else draws a new seed.
    #[must_use]
    pub fn seed(mut self, seed: u64) -> Scenario {
        self.seed = Some(seed);
        self
    }

    /// Selects one of the scenario's variants, like `--variant`.
    #[must_use]
    pub fn variant(mut self, name: &str) -> Scenario {
        self.variant = Some(name.to_owned());
        self
    }

    /// Overrides the value at a JSON pointer, or a setting in every layer that has it, like `--set`. Overrides apply in
    /// order, after the variant. One that can have no effect is an error of [`run`](Scenario::run).
    ///
    /// ```
    /// use highwater::{ErrorKind, Scenario};
    ///
    /// let lab = Scenario::builtin("kill-broker-1")?.seed(7);
    /// lab.clone().set("/topics/0/config/min.insync.replicas", 1).run()?.assert_passed();
    /// assert_eq!(lab.set("/cluster/brokers", "many").run().unwrap_err().kind(), ErrorKind::Invalid);
    /// # Ok::<(), highwater::Error>(())
    /// ```
    #[must_use]
    pub fn set(mut self, pointer: &str, value: impl Into<Value>) -> Scenario {
        self.overrides.push(format!("{pointer}={}", value.into()));
        self
    }

    /// Enables a known bug from `docs/reference/mutants.md`, like `--mutant`. This shows whether a scenario would detect it.
    #[must_use]
    pub fn mutant(mut self, name: &str) -> Scenario {
        self.mutants.push(name.to_owned());
        self
    }

    /// Lets the scenario execute its clients of the kind `program`, like `--allow-programs`. They run with the rights of
    /// this process and without a sandbox.
    ///
    /// `highwater` is the path of the `highwater` executable, of the same version as this library, which supervises them.
    #[must_use]
    pub fn allow_programs(mut self, highwater: impl AsRef<Path>) -> Scenario {
        self.host = Some(Arc::new(programs::host(highwater.as_ref(), &self.file.dir())));
        self
    }

    /// Supplies the code of the client `name`, which has the kind `function`. It replaces any earlier one for that name.
    ///
    /// `main` is called for each start of each instance. The process exits with code 0 if it returns `Ok`, and crashes
    /// if it returns `Err` or one of its tasks panics. The module [`function`] has the rules.
    #[must_use]
    pub fn function<F, R, E>(mut self, name: &str, main: F) -> Scenario
    where
        F: Fn(Context) -> R + Send + Sync + 'static,
        R: Future<Output = Result<(), E>> + 'static,
        E: fmt::Display,
    {
        self.functions.insert(name.to_owned(), function::wrap(main));
        self
    }

    /// Adds an invariant that must always hold. `holds` returns `Err` with what it has found if the invariant is broken.
    /// The run then ends with [`Verdict::Violation`](crate::Verdict::Violation).
    ///
    /// `holds` is called after each event, from time 0 until the last step has ended. It must not keep state, because
    /// the runs of a sweep and of a proof share it. Each invariant needs a name of its own.
    ///
    /// ```
    /// let lab = highwater::Scenario::builtin("kill-broker-1")?.invariant("broker-3 stays in sync", |cluster| {
    ///     let partition = cluster.partition("purchases", 0).ok_or("there is no purchases-0")?;
    ///     if partition.isr.contains(&3) { Ok(()) } else { Err(format!("ISR {:?}", partition.isr)) }
    /// });
    /// lab.seed(7).run()?.assert_passed();
    /// # Ok::<(), highwater::Error>(())
    /// ```
    #[must_use]
    pub fn invariant<F>(mut self, name: &str, holds: F) -> Scenario
    where
        F: Fn(ClusterView<'_>) -> Result<(), String> + Send + Sync + 'static,
    {
        self.invariants.push(CustomInvariant {
            name: name.to_owned(),
            holds: Arc::new(move |view| holds(ClusterView(view))),
        });
        self
    }

    /// Simulates the scenario, and returns the report of the run.
    ///
    /// Unless a [`seed`](Scenario::seed) is set, madsim's environment variables choose the seeds:
    ///
    /// - `MADSIM_TEST_SEED` is the first seed. By default it is random.
    /// - `MADSIM_TEST_NUM` is the number of consecutive seeds to try, by default 1. The report is that of the first run
    ///   that does not pass, or else that of the last run.
    ///
    /// madsim's other variables are not read. The first run installs a panic hook in this process. Panics outside a run
    /// still reach your own hook.
    ///
    /// # Errors
    ///
    /// Fails if the variant, an override, a mutant or one of these variables is invalid, or if a function is missing or
    /// blocks its thread. A run that does not pass is not an error: see [`Report::assert_passed`].
    pub fn run(&self) -> Result<Report, Error> {
        self.run_prepared(&self.prepare()?)
    }

    /// Like [`run`](Scenario::run), and writes the HTML page of the reported run, whatever its verdict.
    ///
    /// # Errors
    ///
    /// Fails like `run`, and also if the seed does not repeat its run or `path` cannot be written.
    pub fn run_with_page(&self, path: impl AsRef<Path>) -> Result<Report, Error> {
        let prepared = self.prepare()?;
        let report = self.run_prepared(&prepared)?;
        prepared.write_page(&report, path.as_ref())?;
        Ok(report)
    }

    /// Reduces a failing run to a small scenario with the same failure, and writes it to `path`, like `highwater shrink`.
    ///
    /// The seed is chosen as by [`run`](Scenario::run). Shrinking uses all cores, and stops after 110 seconds.
    ///
    /// If the scenario has a function, its nodes, topics and settings stay, because correct code could fail without
    /// them. A broken closure returns the same error in the small scenario, apart from its numbers.
    ///
    /// ```no_run
    /// let scenario = highwater::Scenario::from_file("tests/failover.json")?;
    /// let shrunk = scenario.seed(5).shrink("tests/small.json")?;
    /// println!("{shrunk}");
    /// assert!(!shrunk.scenario().run()?.passed());
    /// # Ok::<(), highwater::Error>(())
    /// ```
    ///
    /// # Errors
    ///
    /// Fails like `run`, and also if the run passes, its failure does not repeat, or `path` cannot be written. A file
    /// with other content is never replaced, since it may be an edited test.
    pub fn shrink(&self, path: impl AsRef<Path>) -> Result<ShrunkScenario, Error> {
        self.shrink_within(path, SHRINK_BUDGET)
    }

    /// Like [`shrink`](Scenario::shrink), but writes the smallest scenario so far once `budget` of real time is spent.
    pub fn shrink_within(&self, path: impl AsRef<Path>, budget: Duration) -> Result<ShrunkScenario, Error> {
        let path = path.as_ref();
        let prepared = self.prepare()?;
        let report = self.run_prepared(&prepared)?;
        let (shrunk, saved) = prepared.write_shrunk(&report, path, budget)?;

        // The variant, the overrides and the mutants are in the file by now.
        let file = scenario::parse(path, saved.text).map_err(Error::from_load)?;
        let mut small = Scenario::new(file, Some(quote_path(path))).seed(report.seed());
        small.functions.clone_from(&self.functions);
        small.invariants.clone_from(&self.invariants);
        small.host = self
            .host
            .as_ref()
            .map(|host| Arc::new(ProgramHost::new(host.launcher.clone(), &small.file.dir())));
        Ok(ShrunkScenario::new(small, path, &shrunk, &saved.shows))
    }

    /// Simulates the scenario once for each seed, on all cores.
    ///
    /// Unlike `highwater sweep`, this runs only the selected variant. madsim's variables do not change its seeds.
    /// It does not report which events of the scenario's list `sometimes` never occurred, but an invariant with
    /// `sometimes` that no run reaches fails the sweep.
    ///
    /// # Errors
    ///
    /// Fails like [`run`](Scenario::run), and also if `seeds` is empty or a single seed was set.
    pub fn sweep(&self, seeds: RangeInclusive<u64>) -> Result<Sweep, Error> {
        let invalid = |message: String| Err(Error::new(ErrorKind::Invalid, message));
        if let Some(seed) = self.seed {
            return invalid(format!("error: a sweep has its own seeds\n  = help: remove `.seed({seed})`"));
        }
        if seeds.is_empty() {
            return invalid(format!("error: the range {seeds:?} has no seeds\n  = help: write first..=last"));
        }
        Sweep::run(&self.prepare()?, seeds)
    }

    fn run_prepared(&self, prepared: &Arc<Prepared>) -> Result<Report, Error> {
        match self.seed {
            Some(seed) => prepared.report(seed),
            None => prepared.first_failure_or_last(seeds::from_environment()?),
        }
    }

    fn prepare(&self) -> Result<Arc<Prepared>, Error> {
        #[cfg(madsim)]
        check_threads_allowed()?;

        let addons = Addons { invariants: self.invariants.clone(), ..programs::addons(self.host.clone()) };
        let file = addons.with_secrets(ScenarioFile::clone(&self.file));
        let variant = self.variant.as_deref();
        let (mut scenario, overrides) = source::apply(&file, variant, &self.overrides, &self.mutants)?;
        scenario.functions.extend(self.functions.clone());
        let (program, arguments) = if let Some(argument) = &self.argument {
            (
                format!("highwater run {argument}"),
                source::arguments(&scenario, variant, &self.overrides, &self.mutants),
            )
        } else {
            // The command carries the scenario itself, so that it works when copied from a CI log.
            let document = self.file.document(variant, &overrides).map_err(Error::from_options)?.to_string();
            (source::command_with_document(&scenario.secrets.hide(&document)), String::new())
        };
        addons.check_allowed(&scenario).map_err(|refusal| {
            let help = refusal.help("if you trust them, call `Scenario::allow_programs`");
            Error::new(ErrorKind::Invalid, format!("error: {refusal}\n  = help: {help}"))
        })?;
        let is_function = |name: &str| {
            scenario.programs().any(|(client, program)| client.name == name && program.is_function())
        };
        if let Some(name) = self.functions.keys().find(|name| !is_function(name)) {
            let help = format!("add `{name:?}: {{ \"function\": {{}} }}` to its \"clients\"");
            let message = format!("error: the scenario has no function {name:?}\n  = help: {help}");
            return Err(Error::new(ErrorKind::Invalid, message));
        }
        let arguments = arguments + addons.allow_flag(&scenario);
        self.check_invariant_names(&scenario)?;
        Ok(Arc::new(Prepared {
            scenario,
            file: self.file.clone(),
            variant: self.variant.clone(),
            overrides,
            addons,
            program,
            arguments,
        }))
    }

    /// Reports and proofs tell invariants apart by their names.
    fn check_invariant_names(&self, scenario: &scenario::Scenario) -> Result<(), Error> {
        let mut names = BTreeSet::from_iter(scenario.invariants.iter().map(|invariant| &invariant.name));
        let Some(repeated) = self.invariants.iter().find(|invariant| !names.insert(&invariant.name)) else {
            return Ok(());
        };
        let message =
            format!("error: two invariants are named {:?}\n  = help: rename one of them", repeated.name);
        Err(Error::new(ErrorKind::Invalid, message))
    }
}

/// A run needs a thread, which a test inside madsim's runtime may usually not start. Only an attempt shows whether it may.
#[cfg(madsim)]
fn check_threads_allowed() -> Result<(), Error> {
    let start_thread = || std::thread::Builder::new().spawn(|| ()).is_ok();
    if madsim::runtime::Handle::try_current().is_err()
        || std::panic::catch_unwind(start_thread).unwrap_or(false)
    {
        return Ok(());
    }

    let help = "write `#[test] fn` in place of `#[madsim::test] async fn`, and pass async code to `Scenario::function`";
    let message = format!("error: a scenario cannot run inside madsim's runtime\n  = help: {help}");
    Err(Error::new(ErrorKind::Invalid, message))
}

impl fmt::Debug for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Scenario")
            .field("path", &self.file.path)
            .field("seed", &self.seed)
            .field("variant", &self.variant)
            .field("overrides", &self.overrides)
            .field("mutants", &self.mutants)
            .field("functions", &self.functions.keys())
            .field("invariants", &self.invariants)
            .finish()
    }
}
