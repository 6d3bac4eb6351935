//! `int-send-skip` and `int-nonmonotonic-send`: the values that one operation sends to a key must be in the
//! log in that order. Interleaving with other operations' values is normal in Kafka and always allowed.

use super::Case;
use super::analysis::{Analysis, abbreviate, sends};

/// Returns the skips and the nonmonotonic sends.
pub fn find(analysis: &Analysis<'_>) -> (Vec<Case>, Vec<Case>) {
    let (mut skips, mut backward) = (Vec::new(), Vec::new());
    for (index, op) in analysis.completions() {
        for (key, pairs) in sends(op) {
            let Some(order) = analysis.orders.get(&key) else { continue };
            let name = analysis.name(key);
            for pair in pairs.windows(2) {
                let (first, second) = (pair[0].1, pair[1].1);
                let step = order.distance(Some(&first), Some(&second));
                if step > 1 {
                    let between = abbreviate(order.between(first, second));
                    let text = format!(
                        "One operation sent {first} and then {second} to key {name}. Between them is {between}."
                    );
                    skips.push(Case::new(text, vec![index]));
                } else if step < 1 {
                    let text = format!(
                        "One operation sent {first} and then {second} to key {name}, which {}.",
                        order.describe_regression(first, second)
                    );
                    backward.push(Case::new(text, vec![index]));
                }
            }
        }
    }
    (skips, backward)
}
