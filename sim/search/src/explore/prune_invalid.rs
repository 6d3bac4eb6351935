//! Removes the parts of a generated scenario that validation rejects, until it is valid.
//!
//! The rules for combining keys exist only in the scenario parser. A generated file is parsed like any other,
//! and the part that an error points at is removed.

use scenario::tree::{self, Kind, Tree};
use scenario::{LoadError, Scenario};
use serde_json::Value;
use sim::runner::Addons;

use crate::shrink::write;

/// Maximum number of parts removed from one file.
const MAX_REMOVALS: usize = 200;

/// Returns the pruned document and its scenario; `None` if it cannot be made valid.
pub(crate) fn prune(document: Value) -> Option<(Value, Scenario)> {
    prune_on(document, &Addons::default())
}

/// Like [`prune`], and also removes what the nodes of `addons` do not support.
pub(crate) fn prune_on(mut document: Value, addons: &Addons) -> Option<(Value, Scenario)> {
    for _ in 0..MAX_REMOVALS {
        let text = write::text(&document);
        let file = addons.parse_generated("drawn.json".as_ref(), text.clone());
        match file.and_then(|file| addons.checked_scenario(&file)) {
            Ok(scenario) => return Some((document, scenario)),
            Err(LoadError::Invalid { diagnostic, .. }) => {
                let root = tree::parse(&text).expect("the text was serialized from a JSON value");
                if !remove_at(&mut document, &root, diagnostic.span.start) {
                    return None;
                }
            }
            Err(LoadError::Unreadable { .. }) => return None,
        }
    }
    None
}

/// Removes the innermost element that contains the byte offset `at`. Returns false if there is none.
fn remove_at(value: &mut Value, tree: &Tree, at: usize) -> bool {
    match (value, &tree.kind) {
        (Value::Object(map), Kind::Map(entries)) => {
            let contains = |entry: &&tree::Entry| (entry.key_span.start..entry.value.span.end).contains(&at);
            let Some(entry) = entries.iter().find(contains) else { return false };
            let inner = map.get_mut(&entry.key).is_some_and(|inner| remove_at(inner, &entry.value, at));
            inner || map.shift_remove(&entry.key).is_some()
        }
        (Value::Array(list), Kind::List(items)) => {
            let Some(index) = items.iter().position(|item| item.span.contains(&at)) else { return false };
            if !remove_at(&mut list[index], &items[index], at) {
                list.remove(index);
            }
            true
        }
        _ => false,
    }
}
