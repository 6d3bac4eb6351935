//! `int-poll-skip` and `int-nonmonotonic-poll`: the values of a key that one operation polls must be
//! contiguous in the log and in order, unless a rebalance during the operation involved the key.

use super::Case;
use super::analysis::{Analysis, abbreviate, polls};

/// Returns the skips and the nonmonotonic polls.
pub fn find(analysis: &Analysis<'_>) -> (Vec<Case>, Vec<Case>) {
    let (mut skips, mut backward) = (Vec::new(), Vec::new());
    for (index, op) in analysis.completions() {
        for (key, pairs) in polls(op) {
            let Some(order) = analysis.orders.get(&key) else { continue };
            if op.rebalanced.binary_search(&key).is_ok() {
                continue;
            }
            let name = analysis.name(key);
            for pair in pairs.windows(2) {
                let (first, second) = (pair[0].1, pair[1].1);
                let step = order.distance(Some(&first), Some(&second));
                if step > 1 {
                    let skipped = abbreviate(order.between(first, second));
                    let text = format!(
                        "One operation polled {first} and then {second} of key {name}, and skipped {skipped}."
                    );
                    skips.push(Case::new(text, vec![index]));
                } else if step < 1 {
                    let text = format!(
                        "One operation polled {first} and then {second} of key {name}, which {}.",
                        order.describe_regression(first, second)
                    );
                    backward.push(Case::new(text, vec![index]));
                }
            }
        }
    }
    (skips, backward)
}
