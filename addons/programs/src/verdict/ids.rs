//! Ties the results of outside clients to their inputs, which have none of the simulator's names.
//!
//! An [`IdSource`] picks the id of each input. A result belongs to the input whose id it has in the same place, or else
//! to those whose ids it contains as whole words.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

use checkers::history::Message;
use client::WholeRecord;
use scenario::program::IdSource;
use wire::TopicPartition;

use super::journal::quotation;
use super::names::{Words, fields};

/// The length of the beginning of a value that identifies it in a report, in bytes.
const EXCERPT_BYTES: usize = 60;

/// The ids of the inputs of one delivery. The default has none.
#[derive(Clone, Debug, Default)]
pub struct InputIds {
    /// Without one, the id is the value, and equal inputs are different messages.
    source: Option<IdSource>,
    result_source: Option<IdSource>,
    /// By the number of the message.
    ids: Vec<Arc<[u8]>>,
    exact: Words,
    /// `None` while no id has a capital letter, so that it would equal `exact`.
    lowercase: Option<Words>,
    /// The second copies that retries have written.
    retries: BTreeSet<(TopicPartition, i64)>,
    /// The inputs that had a result in a topic which was deleted since.
    with_deleted_result: BTreeSet<Message>,
}

impl InputIds {
    pub fn new(
        source: Option<IdSource>,
        result_source: Option<IdSource>,
        retries: BTreeSet<(TopicPartition, i64)>,
    ) -> InputIds {
        InputIds { source, result_source, retries, ..InputIds::default() }
    }

    fn source(&self) -> &IdSource {
        self.source.as_ref().unwrap_or(&IdSource::Value)
    }

    /// Adds the id of an input. Returns false if it has none.
    pub fn add(&mut self, input: &WholeRecord) -> bool {
        let Some(id) = self.source().pick(input).into_iter().next() else { return false };
        if self.exact.get(&id).is_none() {
            let (id, index) = (Arc::<[u8]>::from(&*id), self.ids.len());
            let has_capitals = id.iter().any(u8::is_ascii_uppercase);
            if has_capitals {
                let lowercase = self.lowercase.get_or_insert_with(|| self.exact.clone());
                lowercase.insert(id.to_ascii_lowercase().into(), index);
            } else if let Some(lowercase) = &mut self.lowercase {
                lowercase.insert(id.clone(), index);
            }
            self.exact.insert(id.clone(), index);
            self.ids.push(id);
        }
        true
    }

    /// Frees spare memory, after the last id was added.
    pub(super) fn repack(&mut self) {
        self.exact.repack();
        self.lowercase.iter_mut().for_each(Words::repack);
    }

    pub(crate) fn add_deleted_result(&mut self, result: &WholeRecord) {
        let inputs = self.in_result(result);
        self.with_deleted_result.extend(inputs);
    }

    pub(crate) fn has_deleted_result(&self, input: Message) -> bool {
        self.with_deleted_result.contains(&input)
    }

    pub(crate) fn is_distinct(&self, partition: &TopicPartition, offset: i64) -> bool {
        self.source.is_none() && !self.retries.contains(&(partition.clone(), offset))
    }

    pub fn format(&self, message: Message) -> String {
        format!("\"{}\"", excerpt(&self.ids[message.number as usize]))
    }

    pub(crate) fn in_input(&self, record: &WholeRecord) -> Option<Message> {
        self.exact.get(self.source().pick(record).first()?).map(message)
    }

    /// Returns the inputs of a result, sorted and each once.
    pub(crate) fn in_result(&self, record: &WholeRecord) -> Vec<Message> {
        if self.ids.is_empty() {
            return Vec::new();
        }
        let picked = self.result_source.as_ref().unwrap_or(self.source()).pick(record);
        let lowercase = self.lowercase.as_ref().unwrap_or(&self.exact);
        let known =
            |id: &Cow<'_, [u8]>| self.exact.get(id).or_else(|| lowercase.get(&id.to_ascii_lowercase()));
        let mut found: Vec<usize> = picked.iter().filter_map(known).collect();
        if found.is_empty() && self.result_source.is_none() {
            // The first field that has any ids decides: a key may equal the value of another input by chance.
            let in_field = |field: &[u8]| {
                let exact = Some(self.exact.in_fields([field])).filter(|found| !found.is_empty());
                exact.unwrap_or_else(|| lowercase.in_fields([&field.to_ascii_lowercase()[..]]))
            };
            found = fields(record).map(in_field).find(|found| !found.is_empty()).unwrap_or_default();
        }
        found.sort_unstable();
        found.dedup();
        found.into_iter().map(message).collect()
    }
}

fn message(index: usize) -> Message {
    Message { client: 0, number: index as u32 }
}

/// Returns the beginning of a value as text for a message.
pub fn excerpt(bytes: &[u8]) -> String {
    match bytes.split_at_checked(EXCERPT_BYTES) {
        Some((start, [_, ..])) => quotation(start) + "…",
        _ => quotation(bytes),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Parses `KEY=VALUE` or `VALUE`. The key is also the header `ref`.
    fn record(text: &str) -> WholeRecord {
        let (key, value) = text.split_once('=').unwrap_or(("", text));
        let headers = vec![("ref".to_owned(), key.into())];
        WholeRecord { offset: 0, create_time: None, key: key.into(), value: value.into(), headers }
    }

    fn ids(sources: &str, inputs: &[&str]) -> InputIds {
        let mut sources = sources.split_whitespace().map(|source| source.parse().unwrap());
        let mut ids = InputIds::new(sources.next(), sources.next(), BTreeSet::new());
        inputs.iter().for_each(|input| assert!(ids.add(&record(input))));
        ids
    }

    #[test]
    fn a_result_belongs_to_the_inputs_whose_ids_it_has() {
        let (one, two) = (r#"{"id":1,"user":{"name":"ann"}}"#, r#"{"id":2,"user":{"name":"bob"}}"#);
        let cases: &[(&str, &[&str], &str, &[u32])] = &[
            ("", &["order 1", "order 12", "order"], "paid order 12.", &[1]),
            ("", &["order 1", "order 12"], "order 123", &[]),
            ("", &["a", "A", "b"], "A", &[1]),
            ("", &["Ann", "bob"], "DEAR ANN AND BOB", &[0, 1]),
            ("", &["1", "2"], "2=done 1", &[0]),
            ("", &["1", "2"], "2=done", &[1]),
            ("", &[one, two], &format!("seen{two}twice"), &[1]),
            ("key", &["1=x", "2=y"], "2=1", &[1]),
            ("header:ref", &["a=x", "b=y"], "for b", &[1]),
            ("json:id", &[one, two], r#"{"id":2,"amount":1}"#, &[1]),
            ("json:id", &[one, two], r#"{"id":[2,1]}"#, &[0, 1]),
            ("json:id json:order", &[one, two], r#"{"id":1,"order":"2"}"#, &[1]),
            ("json:id json:order", &[one, two], r#"{"id":1}"#, &[]),
            ("json:/user/name", &[one, two], r#"{"id":1,"to":"bob"}"#, &[1]),
            (r"regex:#(\d+)", &["order #7", "order #8"], "8 items for #7", &[0]),
        ];
        for (sources, inputs, result, expected) in cases {
            let found: Vec<u32> =
                ids(sources, inputs).in_result(&record(result)).iter().map(|m| m.number).collect();
            assert_eq!(found, *expected, "{sources}: {result}");
        }
    }

    #[test]
    fn a_malformed_source_is_refused() {
        for text in ["", "Value", "json", "json:", "header:", "regex:("] {
            assert!(text.parse::<IdSource>().is_err(), "{text}");
        }
    }

    proptest! {
        #[test]
        fn the_words_of_a_result_are_its_inputs(
            inputs in proptest::collection::btree_set("[ab1]{1,4}", 1..20),
            words in proptest::collection::vec("[ab1]{1,5}", 0..6),
        ) {
            let inputs: Vec<&str> = inputs.iter().map(String::as_str).collect();
            let expected = (0..inputs.len()).filter(|index| words.iter().any(|word| word == inputs[*index]));
            let found = ids("", &inputs).in_result(&record(&words.join(" ")));
            prop_assert_eq!(found, expected.map(message).collect::<Vec<_>>());
        }
    }
}
