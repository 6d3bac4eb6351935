//! The requests and writes of a run's programs, for a search that aims faults at them.

use std::collections::BTreeMap;

use scenario::Scenario;
use sim::runner::{Outcome, ScenarioRunner};
use wire::ErrorCode;
use world::intercept::Api;
use world::{ProcId, SimTime, World};

use crate::observer::ProgramRun;

/// What the programs of a simulated run have done, besides what its report has.
#[derive(Clone, Debug, Default)]
pub struct Activity {
    /// Empty unless the add-on [takes a census](crate::ProgramsAddon::takes_census).
    pub census: Vec<CensusEntry>,
    /// The times of the report at which each program was started.
    pub starts: BTreeMap<String, Vec<f64>>,
    /// True if the [cutoff](crate::ProgramsAddon::catch_up_cutoff) has stopped a program. The run then shows its speed,
    /// but has no verdict.
    pub is_cut_off: bool,
}

impl Activity {
    pub(crate) fn new(runner: &ScenarioRunner, world: &World) -> Activity {
        Activity {
            census: entries(world, &runner.scenario, runner.observer.origin),
            starts: starts(runner),
            is_cut_off: ProgramRun::of(runner).is_cut_off,
        }
    }

    /// Returns the default for a run without programs.
    pub fn of(outcome: &Outcome) -> Activity {
        outcome.of_addon.as_ref().and_then(|own| own.downcast_ref().cloned()).unwrap_or_default()
    }
}

/// The calls of one kind that one instance of a program has made.
#[derive(Clone, Debug, PartialEq)]
pub struct CensusEntry {
    /// The name of the program, without the number of the instance.
    pub client: String,
    pub api: Api,
    /// The program that has received them.
    pub receiver: Option<String>,
    /// The times of the report, in ascending order. Not empty.
    pub seconds: Vec<f64>,
    /// The errors that Kafka could have returned to at least one of them.
    pub errors: Vec<ErrorCode>,
    /// The times of Produce requests by their topic, and those of commits and heartbeats by their group.
    pub subjects: BTreeMap<String, Vec<f64>>,
    /// False if all of them were Produce requests with acks=0.
    pub has_response: bool,
}

fn entries(world: &World, scenario: &Scenario, origin: SimTime) -> Vec<CensusEntry> {
    let program_of = |proc: ProcId| {
        let mut programs = scenario.programs().map(|(client, _)| client);
        let program =
            programs.find(|client| client.processes().iter().any(|name| **name == **world.name(proc)));
        program.map(|client| client.name.clone())
    };
    let seconds =
        |times: &[SimTime]| -> Vec<f64> { times.iter().map(|at| at.since(origin).0 as f64 / 1e9).collect() };

    let mut entries = Vec::new();
    for (kind, calls) in world.census().into_iter().flat_map(|census| census.iter()) {
        let receiver = kind.receiver.map(program_of);
        // A results command is a process of no program.
        let Some(client) = program_of(kind.client).filter(|_| receiver != Some(None)) else { continue };
        entries.push(CensusEntry {
            client,
            api: kind.api,
            receiver: receiver.flatten(),
            seconds: seconds(&calls.times),
            errors: calls.errors.clone(),
            subjects: calls.subjects.iter().map(|(name, times)| (name.clone(), seconds(times))).collect(),
            has_response: calls.has_response,
        });
    }
    entries
}

fn starts(runner: &ScenarioRunner) -> BTreeMap<String, Vec<f64>> {
    let programs = &ProgramRun::of(runner).verdicts.programs;
    let seconds = |at: SimTime| at.since(runner.observer.origin).0 as f64 / 1e9;
    let of_program = |name: &String| (name.clone(), programs.starts(name).map(seconds).collect());
    runner.scenario.programs().map(|(client, _)| of_program(&client.name)).collect()
}
