//! The few times that plans need besides events. They follow from the scenario's timers and invariants.

use std::sync::Arc;

use scenario::condition::{ClientFigure, Figure, FigureUnit, Named, Test};
use scenario::fault::{Action, Until};
use scenario::{ClientKind, Duration, Scenario};
use sim::runner::ScenarioRunner;
use sim::runner::recovery::bounds::{LivenessBounds, client_setting, node_setting};

pub const MILLISECOND: u64 = 1_000_000;
pub const SECOND: u64 = 1_000 * MILLISECOND;
/// A timer that is longer than this means "never".
const MAX_SETTLING: u64 = 3_600 * SECOND;
/// The news of a change gets at most this part of a broker's session, so that the next change is a moment of its own.
const SPREADS_PER_SESSION: u64 = 4;
/// What a healthy cluster does in this time, it keeps doing.
const CALM: u64 = 60 * SECOND;
/// A run is not settled before its producers have written again, unless they write more rarely than this.
const MAX_AWAITED_INTERVAL: u64 = 2 * SECOND;

#[derive(Clone, Copy, Debug)]
pub struct Timing {
    /// The time after which any fault has shown all its effects.
    pub settling: Duration,
    /// Takes the place of `settling` where no fault has started a timer.
    pub calm: Duration,
    /// The time for which a settled run has not changed.
    pub quiet: Duration,
    /// True if the file's checks notice an outage only after some time.
    pub is_patient: bool,
    /// The time in which nodes and clients learn of a change, and act on it.
    pub spreading: Duration,
    /// `broker.session.timeout.ms`.
    pub session: Duration,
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
        let spreading = SECOND.min(session.div_ceil(SPREADS_PER_SESSION) * MILLISECOND);
        let interval = intervals(scenario).map(|(_, it)| it.0).max().unwrap_or(0).min(MAX_AWAITED_INTERVAL);
        let calm = CALM.saturating_add(patience).saturating_add(grace.0).min(settling);
        Timing {
            settling: Duration(settling.next_multiple_of(SECOND)),
            calm: Duration(calm.next_multiple_of(SECOND)),
            quiet: Duration((spreading + interval).saturating_add(grace.0)),
            is_patient: patience > 0 || grace.0 > 0,
            spreading: Duration(spreading),
            session: Duration(session * MILLISECOND),
            grace: Duration(grace.0.min(MAX_SETTLING)),
        }
    }

    /// Returns a step that waits for a state, at most until the run has settled.
    pub fn wait_for(&self, state: Until) -> Action {
        Action::Await(state, self.settling)
    }
}

/// Returns the name of each producer that sends by itself from the start, and the time between two of its messages.
pub fn intervals(scenario: &Scenario) -> impl Iterator<Item = (&String, Duration)> {
    scenario.clients.iter().filter(|client| !client.starts_later).filter_map(|client| match client.kind {
        ClientKind::Producer { rate, count: None | Some(1..), .. } if rate > 0.0 => {
            Some((&client.name, Duration((1_000.0 / rate).ceil() as u64 * MILLISECOND)))
        }
        _ => None,
    })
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
