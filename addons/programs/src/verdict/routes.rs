//! Decides whether a program has returned to the routes of its inputs after the faults.
//!
//! A *detour* is an input with a dead letter, or with a result in a place, that its route does not have. Detours are
//! allowed during a fault and for a while after it, since a circuit breaker stays open on purpose. So the runner sends
//! more input as long as the last inputs have detours, and only those after `finally.within` are violations.

use std::collections::{BTreeMap, BTreeSet};

use checkers::history::Message;
use scenario::program::Delivery;
use wire::sans_io::Nanos;

use super::Programs;
use super::names::{MessageNames, SentInputs};
use super::progress::Progress;

/// A program has recovered once this many inputs of a producer have followed its last detour. `highwater test` has as
/// many keys, so these inputs reach every partition and every instance.
pub const RECOVERED_INPUTS: usize = 12;

/// The end of a program's time to return to its routes.
#[derive(Clone, Debug)]
pub struct Overdue {
    /// The time that the program has had.
    pub waited: Nanos,
    /// The inputs that may still have detours.
    pub sent: SentInputs,
}

/// Returns the index of an input's route, and the first of its `places` that the route does not have.
pub fn compare<'a>(
    delivery: &Delivery,
    names: &MessageNames,
    message: Message,
    places: &'a [String],
) -> Option<(usize, Option<&'a String>)> {
    let route = delivery.route_of(names.producer(message), message.number)?;
    Some((route, places.iter().find(|place| !delivery.routes[route].places.contains(place))))
}

impl Programs {
    /// Returns whether the last inputs from one of these producers leave it open that a program has recovered.
    pub fn has_recent_detour(&self, program: usize, producers: &[String]) -> bool {
        if self.journals[program].delivery.as_ref().is_none_or(|delivery| delivery.routes.is_empty()) {
            return false;
        }
        let progress = Progress::new(&self.journals, program, &self.shared, BTreeMap::new());
        let inputs: BTreeSet<Message> = progress.inputs().collect();
        let names = &self.shared.names;

        producers.iter().any(|producer| {
            // Inputs that go to a fallback topic anyway do not show that the others have stopped going there.
            let mut resumed_routes = BTreeSet::new();
            let latest_first = inputs.iter().rev().filter(|message| names.producer(**message) == producer);
            for (later_inputs, message) in latest_first.enumerate() {
                let places = progress.places_of(*message);
                match compare(progress.delivery, names, *message, &places) {
                    Some((route, Some(_))) => {
                        return later_inputs < RECOVERED_INPUTS || !resumed_routes.contains(&route);
                    }
                    Some((route, None)) if !places.is_empty() => _ = resumed_routes.insert(route),
                    _ => {}
                }
            }
            false
        })
    }

    /// Records that all further inputs of a program must take their routes.
    pub fn require_routes(&mut self, program: usize, waited: Nanos) {
        self.journals[program].overdue = Some(Overdue { waited, sent: self.shared.names.sent.clone() });
    }

    /// Returns the number of inputs that all producers have sent.
    pub fn inputs_sent(&self) -> u64 {
        self.shared.names.sent.total()
    }
}
