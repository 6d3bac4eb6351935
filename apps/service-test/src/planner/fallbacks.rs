//! Finds the targets that a service uses only during a fault, such as a topic for dead letters, and plans their faults.
//!
//! Such a target gets the rows of its class like any other, each during the fault that has led to it.

use std::collections::BTreeMap;

use programs::CensusEntry;

use super::trace::RunTrace;
use crate::faults::episode::Episode;
use crate::faults::fault::{Ending, Extent, ServiceFault};
use crate::faults::table::{Class, InGate, TABLE};
use crate::faults::target::Target;
use crate::script::writer::REQUEST_WAIT;
use crate::setup::Setup;
use crate::setup::targets::{MAX_FURTHER_TARGETS, calls_at, subjects};

/// The seed of the first of these faults. It is above those of all other runs of the gate.
const FIRST_SEED: u64 = 100_001;
/// The factor by which the way to a target may take longer than when it was found.
const WAIT_MARGIN: f64 = 1.25;
const CLASSES: [Class; 4] = [Class::Writes, Class::Stubs, Class::DatabaseCommits, Class::SqlWrites];

/// A fault that leads to a target.
#[derive(Debug)]
struct Cause {
    fault: ServiceFault,
    seed: u64,
    /// The calls that have followed it, and the time at which it began.
    calls: Vec<CensusEntry>,
    start: f64,
}

#[derive(Debug, Default)]
pub struct Fallbacks {
    /// All calls of the runs without faults, also those of the program's start.
    usual: Vec<CensusEntry>,
    causes: BTreeMap<Target, Cause>,
}

impl Fallbacks {
    pub fn new(usual: Vec<CensusEntry>) -> Fallbacks {
        Fallbacks { usual, causes: BTreeMap::new() }
    }

    /// Learns from a run whose episodes have one fault each. `starts` has the times at which the program started.
    pub fn observe(&mut self, setup: &Setup, run: &RunTrace, starts: &[f64]) {
        for (episode, outcome) in run.trial.episodes.iter().zip(&run.outcomes) {
            let [fault] = &episode.faults[..] else { continue };
            if outcome.fired != [true] || fault.kind.runs_apart() || self.usual.is_empty() {
                continue;
            }

            let calls = calls_at(run.calls.iter(), |at| outcome.seconds.contains(&at));
            // A new process repeats the calls of its start, such as a health check, which handle no fault.
            let has_restarted = starts.iter().any(|at| outcome.seconds.contains(at));
            let usual = if has_restarted { &self.usual[..] } else { &setup.observed.calls };
            for target in Self::new_targets(setup, &calls, usual) {
                let cause = Cause {
                    fault: fault.clone(),
                    seed: episode.stream.0,
                    calls: calls.clone(),
                    start: outcome.seconds.start,
                };
                if self.causes.get(&target).is_none_or(|known| cause.rank() < known.rank()) {
                    self.causes.insert(target, cause);
                }
            }
        }
    }

    fn new_targets(setup: &Setup, calls: &[CensusEntry], usual: &[CensusEntry]) -> Vec<Target> {
        let topics =
            subjects(calls, &Target::Writes(None)).into_iter().map(|topic| Target::Writes(Some(topic)));
        let named = CLASSES
            .into_iter()
            .filter(|class| *class != Class::Writes)
            .flat_map(|class| setup.targets(class));
        let is_in =
            |census, target: &Target| faults(setup, target).any(|it| !setup.chances(&it, census).is_empty());
        topics.chain(named).filter(|target| is_in(calls, target) && !is_in(usual, target)).collect()
    }

    /// Returns the targets that get faults, and those that are too many for that.
    pub fn targets(&self) -> (Vec<&Target>, Vec<&Target>) {
        let mut taken: Vec<&Target> = self.causes.keys().collect();
        let left_out = taken.split_off(taken.len().min(MAX_FURTHER_TARGETS));
        (taken, left_out)
    }

    pub fn episodes(&self, setup: &Setup) -> Vec<Episode> {
        let mut episodes = Vec::new();
        for (target, cause) in self.causes.iter().take(MAX_FURTHER_TARGETS) {
            // With two brokers down, no write can succeed.
            let fits = |fault: &ServiceFault| !(fault.kind.stops_broker() && cause.fault.kind.stops_broker());
            for fault in faults(setup, target).filter(fits) {
                let Some(first) = setup.chances(&fault, &cause.calls).into_iter().reduce(f64::min) else {
                    continue;
                };
                let wait = ((first - cause.start) * WAIT_MARGIN).ceil() + REQUEST_WAIT;
                let faults = vec![cause.fault.clone(), ServiceFault { wait, in_batch: false, ..fault }];
                let stream = (FIRST_SEED + episodes.len() as u64, 0);
                episodes.push(Episode { is_nested: true, ..Episode::new(faults, false, stream) });
            }
        }
        episodes
    }
}

impl Cause {
    /// Prefers a cause that leaves the program running, is quick, and leads to the target for as long as it lasts.
    fn rank(&self) -> (bool, bool, bool, u64) {
        let fault = &self.fault;
        (fault.restarts_program(), fault.is_long(), !matches!(fault.extent, Extent::Seconds(_)), self.seed)
    }
}

/// Returns the faults that the gate has for each target like this one.
fn faults<'a>(setup: &'a Setup, target: &'a Target) -> impl Iterator<Item = ServiceFault> + 'a {
    let rows = TABLE.iter().filter(|row| CLASSES.contains(&row.class) && row.class.admits(target));
    let rows = rows.filter(|row| row.in_gate == InGate::Each && setup.allows(row));
    // The cause decides when the target is used, and may lead to a single request.
    let rows = rows.filter(|row| row.skip == 0 && row.ending != Ending::Rebalance);
    rows.map(|row| row.at(target.clone()))
        .filter(|fault| setup.selects(fault.kind) && !setup.skips_like(fault))
}
