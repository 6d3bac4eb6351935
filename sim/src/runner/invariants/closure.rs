//! An invariant that is a Rust closure.

use std::fmt;
use std::sync::Arc;

use account::{InvariantKind, InvariantOutcome, InvariantReport};

use crate::runner::ScenarioRunner;
use crate::runner::environment::ClusterProbe;
use crate::runner::steps::evaluate::View;

/// Returns what it has found, as an error, if the invariant is broken.
type Predicate = dyn Fn(&dyn View) -> Result<(), String> + Send + Sync;

/// Its inputs are not known, so it is called after each event, from time 0 until the last step has ended.
#[derive(Clone)]
pub struct CustomInvariant {
    pub name: String,
    pub holds: Arc<Predicate>,
}

impl fmt::Debug for CustomInvariant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("CustomInvariant").field(&self.name).finish()
    }
}

#[derive(Clone)]
pub(super) struct WatchedClosure {
    invariant: CustomInvariant,
    outcome: InvariantOutcome,
    is_watched: bool,
}

impl WatchedClosure {
    pub fn new(invariant: CustomInvariant) -> WatchedClosure {
        let outcome = InvariantOutcome::NeverMeasured { reason: "the cluster has not started".to_owned() };
        WatchedClosure { invariant, outcome, is_watched: true }
    }

    pub fn examine(&mut self, runner: &mut ScenarioRunner, probe: &impl ClusterProbe) {
        if !self.is_watched {
            return;
        }
        let Err(found) = (self.invariant.holds)(&probe.view(runner)) else {
            self.outcome = InvariantOutcome::Held;
            return;
        };

        let at_seconds = runner.observer.seconds(probe.now());
        runner.observer.report_broken_invariant(probe.now(), &self.invariant.name, None, found.clone());
        self.outcome =
            InvariantOutcome::Broken { at_seconds, since_seconds: at_seconds, found, causes: Vec::new() };
        self.end();
    }

    pub fn end(&mut self) {
        self.is_watched = false;
    }

    pub fn report(&self) -> InvariantReport {
        InvariantReport {
            name: self.invariant.name.clone(),
            kind: InvariantKind::Always,
            condition: "a closure".to_owned(),
            line: 0,
            watched: None,
            outcome: self.outcome.clone(),
            must_break: false,
            closest: Vec::new(),
            grace_seconds: None,
            longest_breach_seconds: 0.0,
            unmeasured_seconds: 0.0,
            unmeasured_reason: None,
        }
    }
}
