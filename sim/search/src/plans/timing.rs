//! The few times that plans need besides events. They follow from the scenario's timers and invariants.

use std::sync::Arc;

use scenario::condition::{ClientFigure, Figure, FigureUnit, Named, Test};
use scenario::{Duration, Scenario};
use serde_json::{Value, json};
use sim::runner::ScenarioRunner;
use sim::runner::recovery::bounds::{LivenessBounds, client_setting, node_setting};

const MILLISECOND: u64 = 1_000_000;
const SECOND: u64 = 1_000 * MILLISECOND;
/// A timer that is longer than this means "never".
const MAX_SETTLING: u64 = 3_600 * SECOND;
/// The news of a change gets at most this part of a broker's session, so that the next change is a moment of its own.
const SPREADS_PER_SESSION: u64 = 4;

#[derive(Clone, Copy, Debug)]
pub struct Timing {
    /// The time after which a fault has shown all its effects.
    pub settling: Duration,
    /// The time in which nodes and clients learn of a change, and act on it.
    pub spreading: Duration,
    /// The longest grace of an invariant. A plan lasts that much longer than its recovery, so that each is decided.
    pub grace: Duration,
}

impl Timing {
    pub fn of(scenario: &Scenario) -> Timing {
        let runner = ScenarioRunner::new(Arc::new(scenario.clone()), 0);
        let timers = LivenessBounds::of(&runner).until_settled().0;

        // A fault that ends before an invariant's patience does would let that invariant pass untested.
        let stated = scenario.invariants.iter().map(|invariant| &invariant.condition);
        let atoms = stated.chain(&scenario.finally.expect).flat_map(|condition| condition.atoms());
        let patience = atoms.map(|(atom, _)| patience(atom, scenario)).max().unwrap_or(0);
        let grace =
            scenario.invariants.iter().filter_map(|invariant| invariant.grace).max().unwrap_or_default();
        let settling = timers.saturating_add(patience).saturating_add(grace.0).min(MAX_SETTLING);

        let session = node_setting(scenario, "broker.session.timeout.ms");
        Timing {
            settling: Duration(settling.next_multiple_of(SECOND)),
            spreading: Duration(SECOND.min(session.div_ceil(SPREADS_PER_SESSION) * MILLISECOND)),
            grace: Duration(grace.0.min(MAX_SETTLING)),
        }
    }

    /// Returns a step that waits for a condition, at most until the run has settled.
    pub fn wait_for(&self, condition: Value) -> Value {
        super::fault::wait_for(condition, &self.settling.to_string())
    }
}

pub fn wait(time: Duration) -> Value {
    json!({ "wait": time.to_string() })
}

/// Returns for how many nanoseconds an outage can last before a test notices it.
fn patience(atom: &Test, scenario: &Scenario) -> u64 {
    match atom {
        Test::Number(Figure::Rate(_, window), _) => window.0,
        Test::Number(figure, bounds) if figure.unit() == FigureUnit::Milliseconds => {
            (bounds.high.or(bounds.low).unwrap_or(0.0) * MILLISECOND as f64) as u64
        }
        Test::Number(Figure::Client(ClientFigure::Failed | ClientFigure::Indefinite), _)
        | Test::Name(Named::LastError, _) => {
            let timeouts =
                scenario.clients.iter().map(|client| client_setting(client, "delivery.timeout.ms"));
            timeouts.max().unwrap_or(0) * MILLISECOND
        }
        _ => 0,
    }
}
