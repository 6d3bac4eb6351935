//! `unseen`: an acknowledged value was not polled before the end of the history.
//!
//! If the history ends with a final read of all keys, these values are no longer readable. Otherwise they may
//! just not have been read yet.

use super::Case;
use super::analysis::{Analysis, sends};
use super::ops::Kind;

/// Returns every acknowledged value that no poll returned.
pub fn find(analysis: &Analysis<'_>) -> Vec<Case> {
    let mut cases = Vec::new();
    for (index, op) in analysis.completions().filter(|(_, op)| op.kind == Kind::Ok) {
        for (key, pairs) in sends(op) {
            for (offset, value) in pairs.into_iter().filter(|(_, v)| !analysis.read.contains(&(key, *v))) {
                let at_offset = offset.map_or(String::new(), |offset| format!(" at offset {offset}"));
                let name = analysis.name(key);
                let text = format!(
                    "The value {value} was acknowledged{at_offset} in key {name}, and no poll ever returned it."
                );
                cases.push(Case::new(text, vec![index]));
            }
        }
    }
    cases
}
