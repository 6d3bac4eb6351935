//! `nonmonotonic-send`: a process's later sends to a key must come after its earlier ones in the log.

use wire::sorted::{SortedMap, SortedSet};

use super::Case;
use super::analysis::{Analysis, sends};
use super::ops::{F, Key, Kind};

/// For each key: a process's last operation that sent to it, and the last value.
type LastSends = SortedMap<Key, (usize, i64)>;

/// Returns every send that precedes the process's previous send in the log.
pub fn find(analysis: &Analysis<'_>) -> Vec<Case> {
    let mut processes: SortedMap<i64, LastSends> = SortedMap::new();
    let mut cases = Vec::new();
    let ops = analysis.history.ops.iter().enumerate();
    for (index, op) in ops.filter(|(_, op)| matches!(op.kind, Kind::Ok | Kind::Info)) {
        let last = processes.entry(op.process).or_default();
        match op.f {
            F::Assign | F::Subscribe => {
                let kept: SortedSet<Key> = op.keys.iter().copied().collect();
                last.retain(|key, _| kept.contains(key));
            }
            F::Send | F::Txn => {
                for (key, pairs) in sends(op) {
                    let (first, end) = (pairs[0].1, pairs[pairs.len() - 1].1);
                    let order = analysis.orders.get(&key);
                    if let (Some((before, sent)), Some(order)) = (last.get(&key), order)
                        && order.distance(Some(sent), Some(&first)) < 1
                    {
                        let text = format!(
                            "Process {} sent {sent} to key {} and later {first}, which {}.",
                            op.process,
                            analysis.name(key),
                            order.describe_regression(*sent, first)
                        );
                        cases.push(Case::new(text, vec![*before, index]));
                    }
                    last.insert(key, (index, end));
                }
            }
            _ => {}
        }
    }
    cases
}
