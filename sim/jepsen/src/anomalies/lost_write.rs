//! `lost-write`: an acknowledged value was never polled, although a later value was.
//!
//! A value that was just sent need not have been polled yet, but every value before the highest polled value
//! of its key must have been. If values appear at several offsets, the bound uses the first index of each
//! value and the check uses the last one, so the ambiguity cannot produce a false loss.

use std::collections::BTreeMap;

use super::Case;
use super::analysis::{Analysis, VersionOrder};
use super::ops::Key;

/// Returns every value that should have been polled and was not.
pub fn find(analysis: &Analysis<'_>) -> Vec<Case> {
    let mut cases = Vec::new();
    for (key, order) in &analysis.orders {
        let Some((bound, bound_value)) = highest_polled(analysis, *key, order) else { continue };
        let mut last_index: BTreeMap<i64, usize> = BTreeMap::new();
        for (index, values) in order.log.values().enumerate() {
            last_index.extend(values.iter().map(|value| (*value, index)));
        }
        for (value, _) in last_index.into_iter().filter(|(_, last)| *last <= bound) {
            let message = (*key, value);
            if analysis.read.contains(&message) {
                continue;
            }
            // The order also contains values of failed and indeterminate sends.
            let writer = analysis.writer.get(&message).copied();
            let Some(writer) = writer.filter(|at| analysis.took_effect(&analysis.history.ops[*at])) else {
                continue;
            };
            let reader = analysis.readers.get(&(*key, bound_value)).and_then(|readers| readers.first());
            let name = analysis.name(*key);
            let text = format!(
                "The value {value} of key {name} was written, but never polled. {bound_value}, which comes after it, was polled."
            );
            let ops = std::iter::once(writer).chain(reader.copied()).collect();
            cases.push(Case::new(text, ops));
        }
    }
    cases
}

/// Returns the highest polled index of a key, and the value there.
fn highest_polled(analysis: &Analysis<'_>, key: Key, order: &VersionOrder) -> Option<(usize, i64)> {
    let mut first: BTreeMap<i64, usize> = BTreeMap::new();
    for (index, values) in order.log.values().enumerate() {
        for value in values {
            first.entry(*value).or_insert(index);
        }
    }
    let read = first.into_iter().filter(|(value, _)| analysis.read.contains(&(key, *value)));
    read.map(|(value, index)| (index, value)).max()
}
