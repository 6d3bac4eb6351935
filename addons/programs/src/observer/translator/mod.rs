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

use client::ClientEvent;
use history::outage::Inference;
use history::wait::RunView;
use scenario::{ClusterId, Scenario};
use sim::observer::follower::Seen;
use sim::observer::translation::OutageInput;
use world::{ProcEvent, ProcId, ProcState, SimEventKind, SimTime, World};

use crate::verdict::traffic::Traffic;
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
        outages: &mut OutageInput<'_>,
        scenario: &Scenario,
        (proc, name): (ProcId, &Arc<str>),
        event: &Seen<'_>,
        traffic: &[Traffic],
    ) {
        let Some(world) = event.world else { return };
        let now = event.sim_event.at;
        let program = self.0.entry(proc).or_insert_with(|| ProgramProcess {
            name: name.clone(),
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
    pub fn sample(&mut self, outages: &mut OutageInput<'_>, run: &dyn RunView, world: &World) {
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

    /// Returns true if one of these processes has been seen to write or to read.
    pub fn has_traffic(&self, processes: &[String]) -> bool {
        self.named(processes).any(|program| program.fetches.has_read() || program.sends.has_written())
    }

    /// Returns the groups of these processes.
    pub fn groups(&self, processes: &[String]) -> Vec<String> {
        self.named(processes).flat_map(|program| program.fetches.groups()).collect()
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

fn deliver(outages: &mut OutageInput<'_>, now: SimTime, proc: ProcId, translation: Vec<Output>) {
    for output in translation {
        match output {
            Output::Event(event) => outages.on_event(now, proc, &event),
            Output::PastEvent(at, event) => outages.on_event(at, proc, &event),
            Output::Inference(inference) => outages.on_inference(now, proc, &inference),
        }
    }
}
