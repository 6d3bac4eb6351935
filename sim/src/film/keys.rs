//! Derives the keys of messages. A producer cycles through its keys, so they need not be recorded; a copy has
//! the key of its original.

use std::collections::BTreeMap;

use client::MessageId;

use super::Film;
use crate::scenario::Scenario;

/// Computes the key of any message of a film.
pub(super) struct Keys<'a> {
    /// The number of keys of each producer; 0 if it uses none.
    producers: Vec<u64>,
    /// The producer index of each process.
    places: BTreeMap<u32, usize>,
    copies: &'a BTreeMap<(u32, u64), MessageId>,
}

impl Film {
    pub(super) fn keys(&self, scenario: &Scenario) -> Keys<'_> {
        let names = scenario.producer_names();
        let place = |name: &str| names.iter().position(|producer| producer == name);
        let processes = self.processes.iter().enumerate();
        Keys {
            producers: scenario.producer_keys(),
            places: processes.filter_map(|(proc, name)| Some((proc as u32, place(name)?))).collect(),
            copies: &self.copies,
        }
    }
}

impl Keys<'_> {
    /// Returns `3` for the key `k3`; -1 if the message has no key or it is unknown.
    pub fn of(&self, proc: u32, number: u64) -> i64 {
        let copied = || self.copies.get(&(proc, number)).map(|id| (id.client as usize, u64::from(id.number)));
        let original = self.places.get(&proc).map(|place| (*place, number)).or_else(copied);
        let keys = original.and_then(|(place, number)| Some((number, *self.producers.get(place)?)));
        keys.filter(|(_, keys)| *keys > 0).map_or(-1, |(number, keys)| (number % keys) as i64)
    }
}
