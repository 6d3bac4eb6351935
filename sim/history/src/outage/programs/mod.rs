//! Follows the messages of users' programs through their requests and responses.
//!
//! `writers` and `readers` then find the outages, as they do for simulated clients. What happens inside a client library
//! cannot be seen, so an outage has only the waits that the frames prove. `unseen` keeps how long it can have been.

mod fetches;
mod sends;
mod timestamps;
mod unseen;

use std::collections::BTreeMap;
use std::sync::Arc;

use checkers::program::traffic::Traffic;
use scenario::{ClusterId, Scenario};
use world::{ProcEvent, ProcId, ProcState, SimTime, World};

use super::cause::Diagnosis;
use super::view::Sources;
use super::{Outages, RunView};
use fetches::Fetches;
use sends::Sends;
pub use unseen::UnseenWait;

#[derive(Clone, Default)]
pub(super) struct ProgramProcesses(BTreeMap<ProcId, ProgramProcess>);

/// One instance of a program, across its restarts.
#[derive(Clone)]
struct ProgramProcess {
    name: Arc<str>,
    cluster: ClusterId,
    sends: Sends,
    fetches: Fetches,
}

impl Outages {
    /// Handles an event in the lifecycle of a program. `scenario` is seen from its cluster.
    pub fn on_program_lifecycle(
        &mut self,
        world: &World,
        scenario: &Scenario,
        proc: ProcId,
        event: &ProcEvent,
    ) {
        let name = world.name(proc);
        let program = self.programs.0.entry(proc).or_insert_with(|| ProgramProcess {
            name: name.clone(),
            cluster: scenario.cluster.id,
            sends: Sends::new(proc),
            fetches: Fetches::new(proc, name.clone(), scenario),
        });

        if event.ends_client() {
            program.fetches.on_exit(&mut self.detector.readers, world.now());
        }
        if let ProcEvent::Started { .. } = event {
            program.sends.on_start(world);
        }
    }

    /// Handles what one frame of a program shows.
    pub fn on_program_traffic(&mut self, world: &World, at: SimTime, proc: ProcId, traffic: &[Traffic]) {
        // A program's messages enter through the methods of `self`, as those of any other client do.
        let mut programs = std::mem::take(&mut self.programs);
        if let Some(program) = programs.0.get_mut(&proc) {
            for fact in traffic {
                program.fetches.on_traffic(&mut self.detector.readers, at, fact);
                program.sends.on_traffic(self, world, at, fact);
            }
        }
        self.programs = programs;
    }

    /// Notes which partitions are out of each program's reach. Frames cannot show that, because none is sent to them.
    pub(super) fn sample_programs(&mut self, run: &dyn RunView, world: &World) {
        if self.programs.0.is_empty() {
            return;
        }

        let mut programs = std::mem::take(&mut self.programs);
        for (proc, program) in &mut programs.0 {
            if matches!(world.state(*proc), ProcState::Down | ProcState::Halted) {
                continue;
            }
            let diagnosis = Diagnosis::new(Sources { run, world, history: &self.history }, program.cluster);
            program.fetches.sample(&mut self.detector.readers, &diagnosis);
            program.sends.sample(&diagnosis, self.may_open());
            program.sends.fail_abandoned(self, world.now());
        }
        self.programs = programs;
    }

    /// Returns true if one of these processes has been seen to write or to read.
    pub fn has_program_traffic(&self, processes: &[String]) -> bool {
        self.programs_named(processes)
            .any(|program| program.fetches.has_read() || program.sends.has_written())
    }

    /// Returns the groups of the programs whose process `selects` accepts.
    pub fn program_groups(&self, selects: impl Fn(&str) -> bool) -> Vec<String> {
        let selected = self.programs.0.values().filter(|program| selects(&program.name));
        selected.flat_map(|program| program.fetches.groups()).collect()
    }

    /// Returns the longest outage that one of these processes can have had as a producer.
    pub fn longest_unseen_wait(&self, processes: &[String]) -> Option<&UnseenWait> {
        let waits = self.programs_named(processes).filter_map(|program| program.sends.unseen.longest());
        waits.max_by_key(|wait| wait.length())
    }

    fn programs_named<'a>(&'a self, processes: &[String]) -> impl Iterator<Item = &'a ProgramProcess> {
        self.programs.0.values().filter(move |program| processes.iter().any(|name| **name == *program.name))
    }
}
