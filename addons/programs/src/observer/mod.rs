//! Follows the programs of one run: their frames, their output and their health. Nothing here changes the world.

mod crashes;
pub(crate) mod dependencies;
mod last_error;
pub(crate) mod liveness_probes;
mod missing_feature;
mod missing_file;
pub mod program_health;
pub(crate) mod program_output;
mod programs;
pub(crate) mod result_commands;
pub(crate) mod stack_dumps;
mod stack_traces;
mod stand_ins;
pub(crate) mod transcript;
mod translator;

use std::any::Any;

use checkers::ledger::ProgramWrites;
use checkers::translation::CheckerInput;
use client::WholeRecord;
use history::wait::RunView;
use scenario::Scenario;
use sim::observer::Observer;
use sim::observer::follower::{ClientFacts, FinalTopics, Follower, Judgement, Seen, Sender};
use sim::observer::translation::{OutageInput, Translation};
use sim::runner::{ScenarioRunner, Setup};
use wire::TopicPartition;
use world::{SimTime, World};

use crate::runner::dependencies::NotReady;
use crate::runner::finish::leave_down::LeftDown;
use crate::runner::finish::routes::Feeders;
use crate::runner::snapshots::Snapshots;
use crate::servers::Servers;
use liveness_probes::LivenessProbes;
use program_health::ProgramHealth;
use programs::ProgramVerdicts;
use result_commands::ResultCommand;
use stand_ins::StandIns;
use transcript::Transcript;
use translator::Translator;

/// All that the add-on knows of one run.
#[derive(Clone)]
pub(crate) struct ProgramRun {
    // What the events show.
    pub verdicts: ProgramVerdicts,
    pub health: ProgramHealth,
    pub translator: Translator,
    stand_ins: StandIns,
    pub liveness_probes: LivenessProbes,
    pub result_commands: Vec<ResultCommand>,
    /// The output of programs, if requested.
    pub transcript: Option<Transcript>,
    /// Whether the clients' history is requested.
    pub lists_operations: bool,

    // What one turn of the add-on leaves for a later one, or for the report.
    pub servers: Servers,
    /// The results commands that ran before any input was sent.
    pub initial_results: Vec<ResultCommand>,
    /// The dependency because of which the run could not begin.
    pub not_ready: Option<NotReady>,
    pub left_down: LeftDown,
    pub feeders: Feeders,
    pub snapshots: Snapshots,
    /// See [`Activity::is_cut_off`](crate::Activity::is_cut_off).
    pub is_cut_off: bool,
}

impl ProgramRun {
    pub fn new(scenario: &Scenario, setup: &Setup, servers: Servers) -> ProgramRun {
        ProgramRun {
            verdicts: ProgramVerdicts::new(scenario),
            health: ProgramHealth::new(scenario, setup.addons.distribution().is_some()),
            translator: Translator::default(),
            stand_ins: StandIns::new(scenario),
            liveness_probes: LivenessProbes::new(scenario),
            result_commands: Vec::new(),
            transcript: setup.recorders.output.then(|| Transcript::new(scenario)),
            lists_operations: setup.recorders.history,
            servers,
            initial_results: Vec::new(),
            not_ready: None,
            left_down: LeftDown::default(),
            feeders: Feeders::default(),
            snapshots: Snapshots::default(),
            is_cut_off: false,
        }
    }

    /// Returns the add-on's state in a run that has programs.
    pub fn of(runner: &ScenarioRunner) -> &ProgramRun {
        let follower: &dyn Any = runner.observer.follower().expect("the run has programs");
        follower.downcast_ref().expect("the add-on has made the follower")
    }

    /// Returns the different crashes of a program, each with the first sentence of its text.
    pub fn crashes(&self, observer: &Observer, client: &str) -> Vec<(account::Crash, String)> {
        self.health.crashes(client, &|at| observer.seconds(at))
    }
}

impl Follower for ProgramRun {
    fn on_event(&mut self, seen: &Seen<'_>, mut translation: Option<Translation<'_>>) {
        match seen.sender {
            Sender::Client(process) => {
                if let Some(transcript) = &mut self.transcript {
                    transcript.record(process, seen.sim_event);
                }
                self.liveness_probes.record(process, seen.sim_event);
                self.health.record(process, seen.sim_event, seen.original, seen.world);
                if let Some(translation) = &mut translation {
                    translation.report(self.stand_ins.record(seen.sim_event.at, process, seen.original));
                }
            }
            Sender::Other => {
                self.liveness_probes.record_check(seen.sim_event);
                let secrets = &self.verdicts.scenario.secrets;
                self.result_commands.iter_mut().for_each(|command| command.record(seen.sim_event, secrets));
            }
            Sender::Node => {}
        }

        if seen.selected == self.verdicts.scenario.cluster.id {
            self.verdicts.on_event(&mut self.translator, seen, translation);
        }
    }

    fn on_messages_made(&mut self, process: &str, total: u64) {
        self.verdicts.programs.on_inputs_sent(process, total);
    }

    fn sample(&mut self, mut outages: OutageInput<'_>, run: &dyn RunView, world: &World) {
        self.translator.sample(&mut outages, run, world);
    }

    fn facts(&self, name: &str, origin: SimTime) -> ClientFacts {
        let client = self.verdicts.scenario.clients.iter().find(|client| client.name == name);
        let processes = client.map_or_else(|| vec![name.to_owned()], scenario::Client::processes);
        let unseen = self.translator.longest_unseen_wait(&processes);

        ClientFacts {
            starts: self.verdicts.programs.starts(name).count() as u64,
            groups: self.translator.groups(&processes),
            uses_kafka: self.health.uses_kafka(name),
            has_traffic: self.translator.has_traffic(&processes),
            is_unused: self.health.dependencies.is_unused(name),
            unseen_wait: unseen.map(|wait| (wait.seconds(), wait.describe(name, origin))),
        }
    }

    fn position(&self, process: &str, partition: &TopicPartition) -> Option<i64> {
        self.stand_ins.position(process, partition)
    }

    fn topics(&self) -> FinalTopics {
        let programs = &self.verdicts.programs;
        let written = Vec::from_iter(programs.topics().into_iter().map(str::to_owned));
        // The verdict compares their records with the frames.
        let in_full = written.iter().cloned().chain(programs.fetched_topics().into_iter().map(str::to_owned));
        FinalTopics { in_full: in_full.collect(), written }
    }

    fn on_final_records(&mut self, partition: &TopicPartition, records: &[WholeRecord]) {
        records.iter().for_each(|record| self.verdicts.programs.on_final_record(partition, record));
    }

    fn writes(&self, checkers: CheckerInput<'_>) -> ProgramWrites {
        self.verdicts.programs.writes(checkers)
    }

    fn judge(&mut self, observer: &Observer, now: SimTime) -> Judgement {
        let verdict = self.judge_programs(observer);
        self.keep_reports(verdict, now)
    }

    fn box_clone(&self) -> Box<dyn Follower> {
        Box::new(self.clone())
    }
}
