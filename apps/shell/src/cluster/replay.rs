//! Keeps a lab without its simulated cluster, and gets the cluster back by repeating what was done to it.

use std::sync::{Arc, Mutex};

use scenario::Step;
use sim::observer::session_log::SessionLog;
use sim::observer::{Consoles, Observer};
use sim::runner::ScenarioRunner;
use world::{SimTime, Simulation, World};

use super::lab::Lab;

/// Everything that has happened to a cluster. A run repeats from its seed, so this determines its state.
#[derive(Clone, Default)]
pub(super) struct Journal {
    /// The cluster before the first entry. All copies of a lab share it.
    start: Option<Arc<Mutex<(World, ScenarioRunner)>>>,
    entries: Vec<Entry>,
}

#[derive(Clone)]
enum Entry {
    Step(Arc<Step>),
    RunUntil(SimTime),
}

impl Journal {
    pub fn starting_at(start: (World, ScenarioRunner)) -> Journal {
        Journal { start: Some(Arc::new(Mutex::new(start))), entries: Vec::new() }
    }

    pub fn add_step(&mut self, step: Step) {
        self.entries.push(Entry::Step(Arc::new(step)));
    }

    pub fn add_run_until(&mut self, time: SimTime) {
        self.entries.pop_if(|last| matches!(last, Entry::RunUntil(_)));
        self.entries.push(Entry::RunUntil(time));
    }

    fn copy_of_start(&self) -> Option<Box<(World, ScenarioRunner)>> {
        Some(Box::new(self.start.as_ref()?.lock().expect("cloning a run does not panic").clone()))
    }

    fn has_same_start(&self, other: &Journal) -> bool {
        self.start.as_ref().zip(other.start.as_ref()).is_some_and(|(own, other)| Arc::ptr_eq(own, other))
    }
}

/// The output that the session had not shown yet. A replay would bring back all that was ever printed.
#[derive(Clone)]
pub struct PendingOutput {
    consoles: Consoles,
    session_log: Option<Box<SessionLog>>,
}

impl Lab {
    /// Frees the memory of the cluster. The lab cannot be used until [`Lab::replay`].
    pub fn drop_cluster(&mut self) -> Option<PendingOutput> {
        let (_, runner) = *self.sim.take()?;
        let Observer { consoles, session_log, .. } = runner.observer;
        Some(PendingOutput { consoles, session_log })
    }

    /// Restores the cluster. `earlier` has earlier states of the session, the latest first.
    pub fn replay<'a>(&mut self, output: PendingOutput, mut earlier: impl Iterator<Item = &'a Lab>) {
        let journal = &self.journal;
        let base = earlier.find(|lab| !lab.is_lost() && lab.journal.has_same_start(journal));
        let done = match base.map(|lab| &lab.journal.entries[..]) {
            // That wait may have been extended since.
            Some([done @ .., Entry::RunUntil(_)]) => done.len(),
            Some(done) => done.len(),
            None => 0,
        };
        let entries = journal.entries[done..].to_vec();
        self.sim = base.map_or_else(|| journal.copy_of_start(), |lab| lab.sim.clone());

        // Whatever fails here has failed before, and the user has seen it. A crash leaves the lab lost.
        _ = self.run_in_sim(async move |runner: &mut ScenarioRunner, stage: &mut Simulation| {
            for entry in entries {
                match entry {
                    Entry::Step(step) => {
                        runner.add_step(Step::clone(&step));
                        _ = runner.step(stage).await;
                    }
                    Entry::RunUntil(time) => {
                        let span = time.since(stage.world().now());
                        _ = runner.run_for(stage, span.0);
                    }
                }
            }
            runner.observer.consoles = output.consoles;
            runner.observer.session_log = output.session_log;
        });
    }
}
