//! Translates the frames of users' programs into the events of simulated clients, from which their outages are found.
//!
//! What happens inside a client library cannot be seen, so an outage has only the waits that the frames prove. `unseen`
//! keeps how long it can have been.

mod fetches;
mod sends;
mod timestamps;
mod unseen;

use std::collections::BTreeMap;
use std::sync::Arc;

use checkers::program::traffic::Traffic;
use client::ClientEvent;
use history::outage::{Inference, Outages};
use history::wait::RunView;
use scenario::{ClusterId, Scenario};
use world::{ProcEvent, ProcId, ProcState, SimEventKind, SimTime, World};

use super::subscriber::Observed;
use fetches::Fetches;
use sends::Sends;
use unseen::UnseenWait;

#[derive(Clone, Default)]
pub(crate) struct Translator(BTreeMap<ProcId, ProgramProcess>);

/// One instance of a program, across its restarts.
#[derive(Clone)]
struct ProgramProcess {
    name: Arc<str>,
    cluster: ClusterId,
    sends: Sends,
    fetches: Fetches,
}

/// One item of a translation.
enum Output {
    Event(ClientEvent),
    /// An event that has become known only after its time.
    PastEvent(SimTime, ClientEvent),
    Inference(Inference),
}

impl Translator {
    /// Handles an event of a program, in which its journal has found `traffic`. `scenario` is seen from its cluster.
    pub(super) fn on_event(
        &mut self,
        outages: &mut Outages,
        scenario: &Scenario,
        event: &Observed<'_>,
        traffic: &[Traffic],
    ) {
        let Some(world) = event.world else { return };
        let now = event.sim_event.at;
        let proc = event.proc;
        let program = self.0.entry(proc).or_insert_with(|| ProgramProcess {
            name: event.process.name.clone(),
            cluster: scenario.cluster.id,
            sends: Sends::new(proc),
            fetches: Fetches::new(proc, scenario),
        });

        let mut out = Vec::new();
        match event.original {
            SimEventKind::Proc(ProcEvent::Started { .. }) => program.sends.on_start(world),
            SimEventKind::Proc(change) if change.ends_client() => program.fetches.on_exit(&mut out),
            _ => {}
        }
        for fact in traffic {
            program.fetches.on_traffic(event.cluster, now, fact, &mut out);
            program.sends.on_traffic(world, now, fact, &mut out);
        }
        deliver(outages, now, proc, out);
    }

    /// Notes which partitions are out of each program's reach. Frames cannot show that, because none is sent to them.
    pub fn sample(&mut self, outages: &mut Outages, run: &dyn RunView, world: &World) {
        for (proc, program) in &mut self.0 {
            if matches!(world.state(*proc), ProcState::Down | ProcState::Halted) {
                continue;
            }
            let view = outages.outside_view(run, world, program.cluster);
            let mut out = Vec::new();
            program.fetches.sample(world, &view, &mut out);
            program.sends.sample(world, &view);
            program.sends.fail_abandoned(world.now(), &mut out);
            deliver(outages, world.now(), *proc, out);
        }
    }

    pub fn follows(&self, proc: ProcId) -> bool {
        self.0.contains_key(&proc)
    }

    /// Returns true if one of these processes has been seen to write or to read.
    pub fn has_traffic(&self, processes: &[String]) -> bool {
        self.named(processes).any(|program| program.fetches.has_read() || program.sends.has_written())
    }

    /// Returns the groups of the programs whose process `selects` accepts.
    pub fn groups(&self, selects: impl Fn(&str) -> bool) -> Vec<String> {
        let selected = self.0.values().filter(|program| selects(&program.name));
        selected.flat_map(|program| program.fetches.groups()).collect()
    }

    /// Returns the longest outage that one of these processes can have had as a producer.
    pub fn longest_unseen_wait(&self, processes: &[String]) -> Option<&UnseenWait> {
        let waits = self.named(processes).filter_map(|program| program.sends.unseen.longest());
        waits.max_by_key(|wait| wait.length())
    }

    fn named<'a>(&'a self, processes: &[String]) -> impl Iterator<Item = &'a ProgramProcess> {
        self.0.values().filter(move |program| processes.iter().any(|name| **name == *program.name))
    }
}

fn deliver(outages: &mut Outages, now: SimTime, proc: ProcId, translation: Vec<Output>) {
    for output in translation {
        let (at, event) = match output {
            Output::Event(event) => (now, event),
            Output::PastEvent(at, event) => (at, event),
            Output::Inference(inference) => {
                outages.on_inference(now, proc, &inference);
                continue;
            }
        };
        // The journal counts the messages for the statistics.
        outages.on_producer_event(at, proc, &event, |_, _| {});
        if outages.wants(&event) {
            outages.on_client_event(at, proc, &event);
        }
    }
}
