//! `inconsistent-offsets`: acknowledgements and polls report several values at one offset of a key.

use super::analysis::{Analysis, abbreviate};
use super::ops::Key;
use super::{Case, analysis};

/// Returns every offset that held several values.
pub fn find(analysis: &Analysis<'_>) -> Vec<Case> {
    let mut cases = Vec::new();
    for (key, order) in &analysis.orders {
        for (offset, values) in order.log.iter().filter(|(_, values)| values.len() > 1) {
            let name = analysis.name(*key);
            let text = format!("Offset {offset} of key {name} held the values {}.", abbreviate(values));
            cases.push(Case::new(text, witnesses(analysis, *key, *offset, values)));
        }
    }
    cases
}

/// Returns the first operation that reported each value at this offset.
fn witnesses(analysis: &Analysis<'_>, key: Key, offset: i64, values: &[i64]) -> Vec<usize> {
    let mut witnesses: Vec<usize> = values
        .iter()
        .filter_map(|value| {
            let message = (key, *value);
            let pair = (Some(offset), *value);
            let wrote = analysis.writer.get(&message).copied().filter(|index| {
                analysis::sends(&analysis.history.ops[*index])
                    .get(&key)
                    .is_some_and(|all| all.contains(&pair))
            });
            let read = analysis.readers.get(&message).into_iter().flatten().copied().find(|index| {
                analysis::polls(&analysis.history.ops[*index])
                    .get(&key)
                    .is_some_and(|all| all.contains(&pair))
            });
            wrote.or(read)
        })
        .collect();
    witnesses.sort_unstable();
    witnesses.dedup();
    witnesses
}
