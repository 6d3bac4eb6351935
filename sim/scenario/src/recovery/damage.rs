//! What error recovery has changed in a tree, and which later errors can be a result of that.

use std::ops::Range;

use wire::sorted::SortedSet;

use crate::syntax::tree::{Entry, Kind, Tree};

/// The keys whose value defines a name that other parts of the file use.
const DEFINING_KEYS: [&str; 7] = ["as", "background", "name", "rack", "broker.rack", "log.dirs", "log.dir"];
/// The parts of a cluster without which it has the same nodes and users.
const CLUSTER_DETAILS: [&str; 7] = ["config", "network", "host", "mutants", "restart", "topics", "rack"];

#[derive(Clone, Default)]
pub(super) struct Damage {
    /// The offsets of the values that were removed.
    removed: Vec<usize>,
    /// The objects that have lost a key, and the values that were replaced.
    unreliable: Vec<Range<usize>>,
    /// The names whose definition may be lost.
    names: SortedSet<String>,
    has_lost_topics: bool,
    /// True if the nodes or users are not known, so that no reference can be checked.
    pub has_lost_nodes: bool,
    pub has_changed_timing: bool,
    /// True if a list has lost an element, so that a JSON pointer may lead to another one.
    pub has_shifted_list: bool,
    /// True if the scenario itself has an unknown key.
    pub has_unknown_section: bool,
}

/// A value with its key, which is empty for the root and in a list.
type Level<'t> = (&'t str, &'t Tree);

impl Damage {
    pub fn has_removals(&self) -> bool {
        !self.removed.is_empty()
    }

    /// Returns true if an error at `offset` can be the result of an earlier change.
    pub fn explains(&self, root: &Tree, offset: usize) -> bool {
        let [.., (parent_key, parent), (_, value)] = path_to(root, offset)[..] else {
            return self.has_unknown_section
                || root.field("cluster").or(root.field("clusters")).is_some() && self.has_removals();
        };
        // An instance is `shop.2`, and a rack of a named cluster `dc1/a`.
        let is_lost = |text: &str| {
            self.names.contains(text) || text.split(['.', '/']).any(|part| self.names.contains(part))
        };
        // The rows of an assignment must have the same length.
        let whole = if parent_key == "assignment" { parent } else { value };
        self.unreliable.iter().any(|span| span.contains(&offset))
            || self.removed.iter().any(|removed| whole.span.contains(removed))
            || value.text().is_some_and(is_lost)
            // These name the messages of a producer.
            || !self.names.is_empty() && path_to(root, offset).iter().any(|(key, _)| *key == "poison")
    }

    pub fn reliable_warnings(&self, warnings: Vec<String>) -> Vec<String> {
        if self.has_lost_topics || self.has_unknown_section { Vec::new() } else { warnings }
    }

    /// Removes the innermost entry or element at `offset`. Returns false if there is none.
    pub fn remove(&mut self, root: &mut Tree, offset: usize) -> bool {
        let path = path_to(root, offset);
        let [.., (_, parent), (_, value)] = path[..] else { return false };
        let keys: Vec<&str> = path[1..].iter().map(|(key, _)| *key).collect();
        self.record_removal(&keys, parent.span.clone(), value);
        if let ["steps", "", key] = keys[..]
            && key != "repeat"
        {
            self.lose_definitions("", parent);
        }
        remove_at(root, offset)
    }

    /// Records the loss of the value to which `keys` lead.
    pub fn record_removal(&mut self, keys: &[&str], parent: Range<usize>, value: &Tree) {
        let key = keys.last().copied().unwrap_or_default();
        self.removed.push(value.span.start);
        self.lose_definitions(key, value);
        self.has_shifted_list |= key.is_empty();
        self.has_lost_topics |= keys.contains(&"topics") && matches!(key, "" | "topics");
        match keys {
            ["cluster" | "clusters", rest @ ..] => {
                self.has_lost_nodes |= !rest.iter().any(|key| CLUSTER_DETAILS.contains(key));
            }
            ["clients" | "variants"] => self.lose_all_names(value),
            ["clients", name, ..] | ["variants", name] => _ = self.names.insert((*name).to_owned()),
            ["steps" | "limit", ..] => self.has_changed_timing = true,
            _ => {}
        }
        // The keys of an object depend on each other. Sections, clients and the elements of a list do not.
        if !key.is_empty() && !matches!(keys, [_] | ["clients" | "variants", _]) {
            self.unreliable.push(parent);
        }
    }

    /// Records the removal of an unknown key, which may have been meant to define any name in its value.
    pub fn record_unknown(&mut self, keys: &[&str], value: &Tree) {
        self.removed.push(value.span.start);
        self.lose_all_names(value);
        self.has_unknown_section |= keys.is_empty() && value.text().is_none();
        self.has_changed_timing |= matches!(keys, [] | ["steps", ..]);
        if let ["clients", name, ..] = keys {
            self.names.insert((*name).to_owned());
        }
    }

    /// Records the correction of a misspelt key. If the guess is wrong, the key may not go with the others.
    pub fn record_renaming(&mut self, entry: &Entry) {
        self.unreliable.push(entry.key_span.clone());
        // The readers know only the variants that the file has under the right key.
        if entry.key == "variants" {
            self.lose_all_names(&entry.value);
        }
    }

    /// Records that a value was replaced by an arbitrary one of the right type.
    pub fn record_replacement(&mut self, value: &Tree) {
        self.unreliable.push(value.span.clone());
        self.removed.push(value.span.start);
        self.has_changed_timing = true;
    }

    fn lose_definitions(&mut self, key: &str, value: &Tree) {
        if DEFINING_KEYS.contains(&key) {
            self.lose_all_names(value);
        }
        children(value).for_each(|(key, _, child)| self.lose_definitions(key, child));
    }

    fn lose_all_names(&mut self, value: &Tree) {
        let names = value.text().or(value.number()).into_iter().flat_map(|text| text.split(','));
        self.names.extend(names.map(str::to_owned));
        self.names.extend(value.entries().iter().map(|entry| entry.key.clone()));
        children(value).for_each(|(_, _, child)| self.lose_all_names(child));
    }
}

/// Returns the key, the span of the key and the value of each entry or element.
fn children(tree: &Tree) -> impl Iterator<Item = (&str, Range<usize>, &Tree)> {
    let items = if let Kind::List(items) = &tree.kind { &items[..] } else { &[] };
    let entries =
        tree.entries().iter().map(|entry| (entry.key.as_str(), entry.key_span.clone(), &entry.value));
    entries.chain(items.iter().map(|item| ("", 0..0, item)))
}

/// Returns the index of the child in which `offset` lies. The value of a variant is outside the span of its new parent,
/// so all descendants are searched.
fn child_at(tree: &Tree, offset: usize) -> Option<usize> {
    children(tree).position(|(_, key_span, child)| {
        key_span.contains(&offset) || child.span.contains(&offset) || child_at(child, offset).is_some()
    })
}

/// Returns the values from the root to the innermost one at `offset`.
fn path_to(root: &Tree, offset: usize) -> Vec<Level<'_>> {
    std::iter::successors(Some(("", root)), |&(_, tree)| {
        children(tree).nth(child_at(tree, offset)?).map(|(key, _, child)| (key, child))
    })
    .collect()
}

fn remove_at(tree: &mut Tree, offset: usize) -> bool {
    let Some(index) = child_at(tree, offset) else { return false };
    match &mut tree.kind {
        Kind::List(items) => {
            if !remove_at(&mut items[index], offset) {
                items.remove(index);
            }
        }
        Kind::Map(entries) => {
            if !remove_at(&mut entries[index].value, offset) {
                entries.remove(index);
            }
        }
        _ => unreachable!("only lists and objects have children"),
    }
    true
}
