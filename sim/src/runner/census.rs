//! The requests and writes of a run's programs, for a search that aims faults at them.

use std::collections::BTreeMap;

use scenario::Scenario;
use wire::ErrorCode;
use world::intercept::Api;
use world::{ProcId, SimTime, World};

use crate::observer::Observer;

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

pub(super) fn entries(world: &World, scenario: &Scenario, origin: SimTime) -> Vec<CensusEntry> {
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

/// Returns the times of the report at which each program was started.
pub(super) fn starts(observer: &Observer, scenario: &Scenario) -> BTreeMap<String, Vec<f64>> {
    let seconds = |at: SimTime| at.since(observer.origin).0 as f64 / 1e9;
    let of_program = |name: &String| (name.clone(), observer.program_starts(name).map(seconds).collect());
    scenario.programs().map(|(client, _)| of_program(&client.name)).collect()
}
