//! Derives the keys of messages. A producer cycles through its keys, so they need not be recorded; a copy has
//! the key of its original.

use std::collections::BTreeMap;

use client::MessageId;
use scenario::Scenario;

use super::Film;

/// Computes the key of any message of a film.
pub(super) struct Keys<'a> {
    /// The number of keys of each producer; 0 if it uses none.
    producers: Vec<u64>,
    /// The producer index of each process.
    producer_indexes: BTreeMap<u32, usize>,
    copies: &'a BTreeMap<(u32, u64), MessageId>,
}

impl Film {
    pub(super) fn keys(&self, scenario: &Scenario) -> Keys<'_> {
        let names = scenario.producer_names();
        let index = |name: &str| names.iter().position(|producer| producer == name);
        let processes = self.processes.iter().enumerate();
        Keys {
            producers: scenario.producer_keys(),
            producer_indexes: processes
                .filter_map(|(proc, name)| Some((proc as u32, index(name)?)))
                .collect(),
            copies: &self.copies,
        }
    }
}

impl Keys<'_> {
    /// Returns `3` for the key `k3`; -1 if the message has no key or it is unknown.
    pub(crate) fn key_of(&self, proc: u32, number: u64) -> i64 {
        let copied = || self.copies.get(&(proc, number)).map(|id| (id.client as usize, u64::from(id.number)));
        let original = self.producer_indexes.get(&proc).map(|index| (*index, number)).or_else(copied);
        let keys = original.and_then(|(index, number)| Some((number, *self.producers.get(index)?)));
        keys.filter(|(_, keys)| *keys > 0).map_or(-1, |(number, keys)| (number % keys) as i64)
    }
}
