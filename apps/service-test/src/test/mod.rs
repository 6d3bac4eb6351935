//! A test as a whole: what it runs, and the results so far.

mod coverage;
mod gate;
mod search;
mod session;
mod shrink;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use ::search::sweep::plan::{Case, Plan};
use ::search::sweep::pool::StopReason;
use ::search::sweep::seeds::SeedSet;
use ::search::sweep::summary::RunSummary;
use scenario::format::saved_failure::FOLDER_SUFFIX;
use serde_json::Map;
use sim::runner::addons::{Addons, NodeAddon};
use world::program::ProgramHost;

use crate::findings;
use crate::findings::entry::{self, Entry};
use crate::options::given::GivenOptions;
use crate::results::record::RunRecord;
use crate::results::{MAX_NAMED_KINDS, Results, shared_state};
use crate::runs::{Executor, Run};
use crate::saved_failure::folder::{self, StoredFailure};
use crate::setup::Setup;
pub use session::MAX_SAVED_FAILURES;
use session::Session;

const DEFAULT_SEEDS: u64 = 100;
/// The last seed of a search that only its budget ends.
const LAST_SEED: u64 = 1_000_000_000;

/// The options that say which runs are made, and not what each of them checks.
#[derive(Clone, Debug)]
pub struct Schedule {
    pub seeds: Option<SeedSet>,
    /// In seconds of real time.
    pub budget: Option<f64>,
    pub jobs: Option<usize>,
    /// Set by `--shard`, and to 1/1 by `--merge`.
    pub shard: Option<(u64, u64)>,
    pub keep_going: bool,
}

/// Gets the runs of a test as they end, to show its progress and write its files.
pub trait Listener {
    /// The search counts its seeds, and the gate its saved failures and named faults.
    fn on_progress(&mut self, done: u64, total: u64);

    /// An error is a complete message for the user, and ends the test.
    fn on_run(&mut self, test: &Test, line: &RunSummary, record: &RunRecord) -> Result<(), String>;

    /// Saves the scenario in which an assertion of Highwater has failed, and returns the message for the user.
    fn on_bug(&mut self, test: &Test, seed: u64, error: &str, scenario: &str) -> String;

    /// Returns true if nobody reads the results any more.
    fn is_closed(&self) -> bool;
}

/// The saved failures and accepted findings beside an options file.
#[derive(Clone, Debug, Default)]
pub struct TeamFiles {
    pub failures_folder: PathBuf,
    pub failures: Vec<StoredFailure>,
    pub accepted_file: PathBuf,
    pub accepted: Vec<Entry>,
}

/// The release of Apache Kafka on which a test runs.
pub struct KafkaChoice {
    pub nodes: Arc<dyn NodeAddon>,
    /// The options of `highwater run` that select it, with a leading space.
    pub arguments: String,
}

/// A test in progress. Its errors are complete messages for the user.
pub struct Test {
    pub schedule: Schedule,
    pub setup: Setup,
    pub executor: Executor,
    /// Has one case, which describes the first seed's scenario.
    pub plan: Plan,
    pub results: Results,
    /// True for the gate, and false for a search.
    pub is_gate: bool,
    pub team: TeamFiles,
    /// The number of runs that the gate has made, and one more if it has ended early.
    gate_runs: u64,
}

impl TeamFiles {
    /// Returns the paths that belong to an options file, and reads nothing. Each options file of a folder has its own.
    pub fn beside(options: &Path) -> TeamFiles {
        let stem = options.file_stem().unwrap_or_default().to_string_lossy();
        TeamFiles {
            failures_folder: options.with_file_name(format!("{stem}{FOLDER_SUFFIX}")),
            accepted_file: options.with_file_name(format!("{stem}{}", entry::FILE_SUFFIX)),
            ..TeamFiles::default()
        }
    }
}

impl Test {
    /// `build` names this build of Highwater.
    pub fn new(
        given: GivenOptions,
        schedule: Schedule,
        mut host: ProgramHost,
        kafka: Option<KafkaChoice>,
        build: &str,
    ) -> Result<Test, String> {
        let setup = Setup::new(&given).map_err(|error| format!("error: {error}"))?;
        let seeds = schedule.seeds(&setup);
        let mut results = Results::default();
        host.given = given.env.iter().map(|(name, value)| (name.clone(), value.as_str().into())).collect();
        let variables: Vec<String> =
            host.given.iter().map(|(name, value)| format!("{name}={}", value.expose())).collect();
        let nodes = kafka.as_ref().map(|kafka| kafka.nodes.clone());
        let addons = Addons { nodes, ..programs::addons(Some(Arc::new(host))) };
        results.notes.extend(addons.scope_note(&[]));
        let executor =
            Executor::new(addons.clone(), build, given.live.then(live::Options::default), schedule.budget);
        let (file, scenario) = executor
            .load(
                &setup.options.file_name(seeds.first()),
                &setup.document(&setup.named_episodes(seeds.first())),
            )
            .map_err(|error| format!("error: {error}"))?;

        let mut arguments =
            format!("{}{}", addons.allow_flag(&scenario), if given.live { " --live" } else { "" });
        arguments.extend(kafka.map(|kafka| kafka.arguments));
        let case = Case {
            member: None,
            recorded_failure: None,
            is_saved_failure: false,
            scenario: Arc::new(scenario),
            addons: addons.clone(),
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
            shard: schedule.shard.unwrap_or((1, 1)),
            // Shards with other values are runs of another test.
            fingerprint: file.fingerprint(&[kinds, variables].concat(), addons.observed_nodes()),
            skipped: Vec::new(),
        };
        Ok(Test {
            is_gate: !schedule.searches(&setup),
            schedule,
            setup,
            executor,
            plan,
            results,
            team: TeamFiles::default(),
            gate_runs: 0,
        })
    }

    /// Reads the accepted findings, and for the gate the saved failures.
    pub fn read_team_files(&mut self) -> Result<(), String> {
        let team = &mut self.team;
        team.accepted = entry::read(&team.accepted_file)?;
        if self.is_gate {
            team.failures = folder::read(&team.failures_folder)?;
        } else if team.failures_folder.exists() {
            let folder = team.failures_folder.display();
            self.results
                .notes
                .push(format!("This test was a search. Only the gate runs the saved failures in {folder}."));
        }
        Ok(())
    }

    /// Returns true if a run has failed only with accepted findings.
    fn accepts(&self, run: &Run) -> bool {
        findings::accepting(&self.team.accepted, run).is_some()
    }

    /// Returns the number of parallel runs, or 0 for one on each core.
    fn jobs(&self) -> usize {
        self.schedule.jobs.unwrap_or(usize::from(self.setup.options.is_live))
    }

    /// Returns the number of runs with which the JSON document begins.
    pub fn announced_runs(&self) -> u64 {
        if self.is_gate { self.gate_runs } else { self.plan.len() }
    }

    /// Runs the test to its end, and returns the reason for that.
    pub fn run(&mut self, listener: &mut dyn Listener) -> Result<StopReason, String> {
        let ended = Session::run(self, listener);
        let note = shared_state::note(self.executor.host());
        self.results.notes.extend(note.clone());
        ended.map_err(|error| error + &note.map_or(String::new(), |note| format!("\n  = note: {note}")))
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
        !self.is_gate && self.schedule.seeds.is_none() && self.plan.seeds.last() == LAST_SEED
    }

    /// Returns the number of verdicts that a PASS needs. With a budget alone, each named fault must have been tried.
    pub fn planned(&self) -> u64 {
        let results = &self.results;
        if !self.is_open_ended() {
            return self.announced_runs().saturating_sub(results.runs() - results.totals.runs);
        }
        let first_round = Plan {
            seeds: SeedSet::range(1, results.basis.named_kinds.clamp(1, MAX_NAMED_KINDS)),
            ..self.plan.clone()
        };
        let seeds = (0..first_round.len()).map(|number| first_round.seed_and_case(number).0);
        results.totals.runs + seeds.filter(|seed| !results.first_seeds.contains(seed)).count() as u64
    }
}

impl Schedule {
    /// Returns true if some option has a meaning only for the search. On real nodes, each seed has one named fault.
    fn searches(&self, setup: &Setup) -> bool {
        let options = &setup.options;
        self.seeds.is_some()
            || self.budget.is_some()
            || self.shard.is_some()
            || options.is_live
            || !options.exclusions.is_empty()
            || options.chosen.iter().chain(&options.added).any(|kind| !kind.is_named())
            || setup.named_kinds().is_empty()
    }

    /// Returns the given seeds, or else the default for this test.
    pub fn seeds(&self, setup: &Setup) -> SeedSet {
        let last = match self.budget {
            _ if setup.options.is_live => setup.observed.kinds.len() as u64,
            Some(_) => LAST_SEED,
            None if setup.searches() => DEFAULT_SEEDS,
            None => DEFAULT_SEEDS / 2,
        };
        self.seeds.clone().unwrap_or_else(|| SeedSet::range(1, last.max(1)))
    }
}
