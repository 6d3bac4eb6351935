//! The results that an input needs, and where they may be. The wait and the judgement both decide by this.

use std::collections::{BTreeMap, BTreeSet};

use account::PlaceRole;
use checkers::history::Message;
use scenario::program::{Counts, Delivery, Expected};

use super::journal::{Journal, RunId};
use super::names::MessageNames;

#[derive(Clone, Debug, Default)]
pub struct Needs {
    /// The sinks whose results are counted for each input. Of the others, only the final state matters.
    pub counted: Vec<usize>,
    /// The highest number of results that an input needs in one sink, and at least 1.
    pub most: u64,
    /// True if an input that has enough results may still get more.
    pub has_optional_results: bool,
    rules: Vec<Expected>,
    /// The alternatives without a rule: one result in any counted sink.
    default: Vec<Counts>,
}

impl Needs {
    pub fn new(delivery: &Delivery) -> Needs {
        let sinks = 0..delivery.to.len();
        let counted: Vec<usize> = sinks.clone().filter(|sink| delivery.is_counted(*sink)).collect();
        let one_in = |sink: &usize| sinks.clone().map(|other| u64::from(other == *sink)).collect();
        let default = match counted.is_empty() {
            true => vec![vec![0; sinks.len()]],
            false => counted.iter().map(one_in).collect(),
        };
        let most =
            delivery.expected.iter().flat_map(|rule| &rule.results).flatten().copied().fold(1, u64::max);
        let has_optional_results = delivery.expected.iter().any(|rule| {
            rule.results
                .iter()
                .any(|fewer| rule.results.iter().any(|more| more != fewer && meets(more, fewer)))
        });
        Needs { counted, most, has_optional_results, rules: delivery.expected.clone(), default }
    }

    /// Returns the alternatives that a rule gives for a message.
    pub fn declared(&self, names: &MessageNames, message: Message) -> Option<&[Counts]> {
        let rule = self.rules.iter().rfind(|rule| rule.matches(names.producer(message), message.number))?;
        Some(&rule.results[..]).filter(|alternatives| !alternatives.is_empty())
    }

    /// Returns the alternatives of which a message must meet one. There is at least one.
    pub fn of(&self, names: &MessageNames, message: Message) -> &[Counts] {
        self.declared(names, message).unwrap_or(&self.default)
    }
}

pub fn meets(found: &[u64], needed: &[u64]) -> bool {
    assert_eq!(found.len(), needed.len(), "both have a count for each sink");
    found.iter().zip(needed).all(|(found, needed)| found >= needed)
}

/// Returns whether the records of the program `writer` in a topic are outcomes of the program `index`. A program may
/// hand its work to another one that has no guarantee of its own for that topic.
pub fn writes_results_of(journals: &[Journal], writer: usize, index: usize, topic: &str) -> bool {
    let other = &journals[writer];
    writer == index
        || other.delivery.is_none()
        || journals[index].is_result_topic(topic) && !other.is_result_topic(topic)
}

impl Journal {
    pub fn role_of(&self, topic: &str) -> PlaceRole {
        if self.is_result_topic(topic) {
            PlaceRole::Results
        } else if self.delivery.as_ref().is_some_and(|delivery| delivery.is_dead_letter_topic(topic)) {
            PlaceRole::DeadLetters
        } else if self.reads.topics.contains(topic) {
            PlaceRole::Retries
        } else {
            PlaceRole::Other
        }
    }

    /// Returns how many results for a message only repeat those of another run that had fetched it too. Each result is
    /// given by its run and its fingerprint.
    ///
    /// An order needs the results A and B. One run writes A and is killed; the next writes A, commits and is killed.
    /// The second A must not pass for B. Equal results of one run may be intended, so they all count.
    pub fn redelivered(&self, message: Message, results: impl Iterator<Item = (RunId, u64)>) -> u64 {
        let has_fetched = |run: RunId| {
            self.input.copies(message).any(|(.., copy)| copy.acts.iter().any(|act| act.run == run))
        };
        let mut counts: BTreeMap<u64, BTreeMap<RunId, u64>> = BTreeMap::new();
        for (run, fingerprint) in results.filter(|(run, _)| has_fetched(*run)) {
            *counts.entry(fingerprint).or_default().entry(run).or_default() += 1;
        }
        counts.values().map(|runs| runs.values().sum::<u64>() - runs.values().max().unwrap_or(&0)).sum()
    }
}

/// Returns how many results equal an earlier one.
pub fn count_copies(fingerprints: impl Iterator<Item = u64>) -> u64 {
    let mut seen = BTreeSet::new();
    fingerprints.filter(|fingerprint| !seen.insert(*fingerprint)).count() as u64
}
