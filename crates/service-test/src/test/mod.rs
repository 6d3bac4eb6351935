//! A test as a whole: what it runs, and the results so far.

pub mod search_loop;
mod shrink;

use std::sync::Arc;

use scenario::program::ProgramHost;
use search::sweep::plan::{Case, Plan};
use search::sweep::pool::StopReason;
use search::sweep::summary::RunSummary;
use serde_json::Map;

use crate::options::given::GivenOptions;
use crate::results::record::RunRecord;
use crate::results::{MAX_NAMED_KINDS, Results};
use crate::runs::Executor;
use crate::setup::Setup;
use crate::test::search_loop::SearchLoop;

const DEFAULT_SEEDS: u64 = 100;
/// The last seed of a search that only its budget ends.
const LAST_SEED: u64 = 1_000_000_000;

/// The options that say which runs are made, and not what each of them checks.
#[derive(Clone, Copy, Debug)]
pub struct Schedule {
    pub seeds: Option<(u64, u64)>,
    /// In seconds of real time.
    pub budget: Option<f64>,
    pub jobs: Option<usize>,
    pub shard: (u64, u64),
    pub keep_going: bool,
}

/// Gets the runs of a test as they end, to show its progress and write its files.
pub trait Listener {
    /// Tells it the number of runs, once the runs without faults have shown which faults apply.
    fn on_plan(&mut self, runs: u64);

    /// An error is a complete message for the user, and ends the test.
    fn on_run(&mut self, test: &Test, line: &RunSummary, record: &RunRecord) -> Result<(), String>;

    /// Saves the scenario in which an assertion of Highwater has failed, and returns the message for the user.
    fn on_bug(&mut self, test: &Test, seed: u64, error: &str, scenario: &str) -> String;

    /// Returns true if nobody reads the results any more.
    fn is_closed(&self) -> bool;
}

/// A test in progress. Its errors are complete messages for the user.
pub struct Test {
    pub schedule: Schedule,
    pub setup: Setup,
    pub executor: Executor,
    /// Has one case, which describes the first seed's scenario.
    pub plan: Plan,
    pub results: Results,
}

impl Test {
    pub fn new(given: GivenOptions, schedule: Schedule, host: Arc<ProgramHost>) -> Result<Test, String> {
        let setup = Setup::new(&given).map_err(|error| format!("error: {error}"))?;
        let seeds = schedule.seeds(&setup);
        let executor = Executor::new(host, given.live.then(live::Options::default), schedule.budget);
        let (file, scenario) = executor
            .load(&setup.options.file_name(seeds.0), &setup.document(&setup.named_episodes(seeds.0)))
            .map_err(|error| format!("error: {error}"))?;

        let arguments = format!("{}{}", scenario.allow_flag(), if given.live { " --live" } else { "" });
        let case = Case {
            member: None,
            scenario: Arc::new(scenario),
            variant: None,
            matrix: Map::new(),
            cell: Vec::new(),
            arguments,
        };
        let kinds: Vec<String> = setup
            .observed
            .kinds
            .iter()
            .map(|kind| kind.name().to_owned())
            .chain(setup.options.exclusions.iter().map(ToString::to_string))
            .collect();
        let plan = Plan {
            scenario: setup.options.name.clone(),
            seeds,
            cases: vec![case],
            shard: schedule.shard,
            fingerprint: file.fingerprint(&kinds),
            skipped: Vec::new(),
        };
        Ok(Test { schedule, setup, executor, plan, results: Results::default() })
    }

    /// Runs the test to its end, and returns the reason for that.
    pub fn run(&mut self, listener: &mut dyn Listener) -> Result<StopReason, String> {
        SearchLoop::run(self, listener)
    }

    /// Adds a run that was made here or by a shard.
    pub fn add(
        &mut self,
        line: &RunSummary,
        record: RunRecord,
        listener: &mut dyn Listener,
    ) -> Result<(), String> {
        listener.on_run(self, line, &record)?;
        self.results.add(&self.plan, line, record);
        Ok(())
    }

    /// Returns true if only the budget ends the test.
    pub fn is_open_ended(&self) -> bool {
        self.schedule.seeds.is_none() && self.plan.seeds.1 == LAST_SEED
    }

    /// Returns the number of verdicts that a PASS needs. With a budget alone, each named fault must have been tried.
    pub fn planned(&self) -> u64 {
        let results = &self.results;
        if !self.is_open_ended() {
            return self.plan.len().saturating_sub(results.unfinished.len() as u64);
        }
        let first_round =
            Plan { seeds: (1, results.basis.named_kinds.clamp(1, MAX_NAMED_KINDS)), ..self.plan.clone() };
        let seeds = (0..first_round.len()).map(|number| first_round.seed_and_case(number).0);
        results.totals.runs + seeds.filter(|seed| !results.first_seeds.contains(seed)).count() as u64
    }
}

impl Schedule {
    /// Returns the first and the last seed.
    pub fn seeds(&self, setup: &Setup) -> (u64, u64) {
        let last = match self.budget {
            _ if setup.options.is_live => setup.observed.kinds.len() as u64,
            Some(_) => LAST_SEED,
            None if setup.searches() => DEFAULT_SEEDS,
            None => DEFAULT_SEEDS / 2,
        };
        self.seeds.unwrap_or((1, last))
    }
}
