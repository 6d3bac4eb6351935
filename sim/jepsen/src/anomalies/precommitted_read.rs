//! `precommitted-read`: an operation polled a value that it had sent itself. In Kafka, a transaction's writes
//! are invisible until it commits, even to its own consumer.

use std::collections::BTreeSet;

use super::Case;
use super::analysis::{Analysis, polls, sends};

/// Returns every such operation, once for each key.
pub fn find(analysis: &Analysis<'_>) -> Vec<Case> {
    let mut cases = Vec::new();
    for (index, op) in analysis.completions() {
        let polled = polls(op);
        for (key, pairs) in sends(op) {
            let sent: BTreeSet<i64> = pairs.iter().map(|(_, value)| *value).collect();
            let own = polled.get(&key).into_iter().flatten().find(|(_, value)| sent.contains(value));
            if let Some((_, value)) = own {
                let name = analysis.name(key);
                let text = format!("One operation sent the value {value} to key {name} and polled it.");
                cases.push(Case::new(text, vec![index]));
            }
        }
    }
    cases
}
