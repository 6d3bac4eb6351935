//! Indexes that all history checkers share: the writer and the readers of each value, and the order of each
//! key's values.
//!
//! Offsets come from sends that definitely took effect and from all polls, whatever their outcome: Kafka
//! returns only records that are safe to read, whether or not the reading transaction commits. Offsets have
//! gaps (markers, aborted records), so a [`VersionOrder`] assigns dense indexes to the occupied offsets, and
//! all comparisons use these.

use std::collections::{BTreeMap, BTreeSet};

use super::ops::{History, Key, KeyName, Kind, Mop, Op, Pair};

/// A message, identified by its key and value.
pub type KeyValue = (Key, i64);

/// The known order of the values in a key's log.
#[derive(Clone, Debug, Default)]
pub struct VersionOrder {
    /// The values reported at each offset, in the order of the reports. More than one value is itself an
    /// anomaly.
    pub log: BTreeMap<i64, Vec<i64>>,
    /// The value at each dense index; the first one reported if there are several.
    pub values: Vec<i64>,
    /// The dense index of each value; the last one if it has several. Values share an index where a log was
    /// truncated and rewritten.
    pub index_of: BTreeMap<i64, usize>,
}

impl VersionOrder {
    fn build_indexes(&mut self) {
        self.values = self.log.values().map(|values| values[0]).collect();
        let indexed = self.log.values().enumerate();
        self.index_of =
            indexed.flat_map(|(index, values)| values.iter().map(move |value| (*value, index))).collect();
    }

    /// Returns the signed distance in the log from one value to another; 1 if it is unknown.
    pub fn distance(&self, from: Option<&i64>, to: Option<&i64>) -> i64 {
        let index = |value: Option<&i64>| self.index_of.get(value?).map(|index| *index as i64);
        index(from).zip(index(to)).map_or(1, |(from, to)| to - from)
    }

    /// Describes how `to` fails to come after `from`.
    pub(crate) fn describe_regression(&self, from: i64, to: i64) -> &'static str {
        match self.distance(Some(&from), Some(&to)) {
            _ if from == to => "is the same value again",
            0 => "has the same offset",
            _ => "comes before it",
        }
    }

    /// Returns the values strictly between two values.
    pub fn between(&self, from: i64, to: i64) -> &[i64] {
        match (self.index_of.get(&from), self.index_of.get(&to)) {
            (Some(from), Some(to)) if from < to => &self.values[from + 1..*to],
            _ => &[],
        }
    }
}

/// A history with the indexes derived from it.
#[derive(Debug)]
pub struct Analysis<'h> {
    pub history: &'h History,
    /// For each message: the completion of the operation that sent it.
    pub writer: BTreeMap<KeyValue, usize>,
    /// For each message: the completions of the operations that polled it, in order. An operation that polled
    /// it twice appears twice.
    pub readers: BTreeMap<KeyValue, Vec<usize>>,
    /// The messages that an `:ok` poll returned.
    pub read: BTreeSet<KeyValue>,
    pub orders: BTreeMap<Key, VersionOrder>,
    /// Polls of values that no operation sent, as (operation, key, value).
    pub unknown: Vec<(usize, Key, i64)>,
}

/// The values that one operation sent or polled, grouped by key and in order.
pub type ByKey<T> = BTreeMap<Key, Vec<T>>;

/// Returns the values that an operation sent.
pub fn sends(op: &Op) -> ByKey<Pair> {
    let mut all = ByKey::new();
    for mop in &op.mops {
        if let Mop::Send { key, offset, value } = *mop {
            all.entry(key).or_default().push((offset, value));
        }
    }
    all
}

/// Returns the values that an operation polled. A key for which the poll returned nothing has an empty list.
pub fn polls(op: &Op) -> ByKey<Pair> {
    let mut all = ByKey::new();
    for mop in &op.mops {
        let Mop::Poll(polled) = mop else { continue };
        for (key, pairs) in polled {
            all.entry(*key).or_default().extend(pairs);
        }
    }
    all
}

impl<'h> Analysis<'h> {
    pub fn new(history: &'h History) -> Analysis<'h> {
        let mut analysis = Analysis {
            history,
            writer: BTreeMap::new(),
            readers: BTreeMap::new(),
            read: BTreeSet::new(),
            orders: BTreeMap::new(),
            unknown: Vec::new(),
        };
        for (index, op) in analysis.completions() {
            analysis.index_operation(index, op);
        }
        for (_, op) in analysis.completions() {
            let took_effect = analysis.took_effect(op);
            analysis.record_offsets(op, took_effect);
        }
        analysis.orders.values_mut().for_each(VersionOrder::build_indexes);
        analysis.find_unknown();
        analysis
    }

    /// Returns the name of a key.
    pub fn name(&self, key: Key) -> &'h KeyName {
        &self.history.keys[key]
    }

    /// Returns the completions of sends, polls and transactions, with their indexes in the history.
    pub fn completions(&self) -> impl DoubleEndedIterator<Item = (usize, &'h Op)> + use<'h> {
        let all = self.history.ops.iter().enumerate();
        all.filter(|(_, op)| op.is_data() && op.kind != Kind::Invoke)
    }

    /// Returns true if an operation definitely took effect: it completed with `:ok`, or one of its values was
    /// read.
    pub(crate) fn took_effect(&self, op: &Op) -> bool {
        let seen = |(key, pairs): (&Key, &Vec<Pair>)| {
            pairs.iter().any(|(_, value)| self.read.contains(&(*key, *value)))
        };
        match op.kind {
            Kind::Ok => true,
            Kind::Info => sends(op).iter().any(seen),
            Kind::Invoke | Kind::Fail => false,
        }
    }

    fn index_operation(&mut self, index: usize, op: &Op) {
        for (key, pairs) in sends(op) {
            self.writer.extend(pairs.iter().map(|(_, value)| ((key, *value), index)));
        }
        for (key, pairs) in polls(op) {
            for (_, value) in pairs {
                self.readers.entry((key, value)).or_default().push(index);
                if op.kind == Kind::Ok {
                    self.read.insert((key, value));
                }
            }
        }
    }

    /// Records the offsets that an operation reports.
    fn record_offsets(&mut self, op: &Op, took_effect: bool) {
        let sent = if took_effect { sends(op) } else { ByKey::new() };
        for (key, pairs) in sent.into_iter().chain(polls(op)) {
            let order = self.orders.entry(key).or_default();
            for (offset, value) in pairs {
                let Some(offset) = offset else { continue };
                let values = order.log.entry(offset).or_default();
                if !values.contains(&value) {
                    values.push(value);
                }
            }
        }
    }

    fn find_unknown(&mut self) {
        let unsent = self.readers.iter().filter(|(message, _)| !self.writer.contains_key(message));
        self.unknown = unsent.map(|((key, value), readers)| (readers[0], *key, *value)).collect();
        self.unknown.sort_unstable();
    }
}

/// Formats a list of values, abbreviated if it is long.
pub(crate) fn abbreviate(values: &[i64]) -> String {
    const MAX_SHOWN: usize = 8;
    let shown: Vec<String> = values.iter().take(MAX_SHOWN).map(i64::to_string).collect();
    match values.len() {
        n if n > MAX_SHOWN => format!("{} and {} more", shown.join(", "), n - MAX_SHOWN),
        _ => shown.join(", "),
    }
}
