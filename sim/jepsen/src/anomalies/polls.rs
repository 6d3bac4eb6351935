//! `poll-skip` and `nonmonotonic-poll`: a process must continue where its last poll of a key ended, without
//! skipping or repeating values.
//!
//! A process's position comes from its last successful poll of the key. Failed and indeterminate polls are
//! checked but do not advance the position, because the same consumer must repeat them. An assignment without
//! the key clears the position.

use wire::sorted::{SortedMap, SortedSet};

use super::Case;
use super::analysis::{Analysis, abbreviate, polls};
use super::ops::{F, Key, Kind, Op};

/// A process's consumer.
#[derive(Default)]
struct Consumer {
    /// For each key: the last operation that polled it, and the last value received.
    last: SortedMap<Key, (usize, Option<i64>)>,
    /// True if a group assigns its partitions.
    subscribed: bool,
}

/// Returns the skips and the nonmonotonic polls.
pub fn find(analysis: &Analysis<'_>) -> (Vec<Case>, Vec<Case>) {
    let mut consumers: SortedMap<i64, Consumer> = SortedMap::new();
    let (mut skips, mut backward) = (Vec::new(), Vec::new());
    for (index, op) in analysis.history.ops.iter().enumerate() {
        let consumer = consumers.entry(op.process).or_default();
        match op.f {
            F::Assign | F::Subscribe => consumer.on_assignment(op),
            F::Poll | F::Txn if op.kind != Kind::Invoke => {
                consumer.on_poll(analysis, index, op, &mut skips, &mut backward);
            }
            _ => {}
        }
    }
    (skips, backward)
}

impl Consumer {
    fn on_assignment(&mut self, op: &Op) {
        if matches!(op.kind, Kind::Ok | Kind::Info) {
            let kept: SortedSet<Key> = op.keys.iter().copied().collect();
            self.last.retain(|key, _| kept.contains(key));
            self.subscribed = op.f == F::Subscribe;
        }
    }

    fn on_poll(
        &mut self,
        analysis: &Analysis<'_>,
        index: usize,
        op: &Op,
        skips: &mut Vec<Case>,
        backward: &mut Vec<Case>,
    ) {
        for (key, pairs) in polls(op) {
            let first = pairs.first().map(|(_, value)| value);
            if let (Some((before, Some(last))), Some(first), Some(order)) =
                (self.last.get(&key), first, analysis.orders.get(&key))
            {
                let step = order.distance(Some(last), Some(first));
                let (process, name) = (op.process, analysis.name(key));
                let case = |text| Case { text, ops: vec![*before, index], subscribed: self.subscribed };
                if step > 1 {
                    let skipped = abbreviate(order.between(*last, *first));
                    skips.push(case(format!(
                        "Process {process} polled {last} of key {name} last, then {first}, and skipped {skipped}."
                    )));
                } else if step < 1 {
                    backward.push(case(format!(
                        "Process {process} polled {last} of key {name} last, then {first}, which {}.",
                        order.describe_regression(*last, *first)
                    )));
                }
            }
            if op.kind == Kind::Ok {
                self.last.insert(key, (index, pairs.last().map(|(_, value)| *value)));
            }
        }
    }
}
