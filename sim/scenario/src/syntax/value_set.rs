//! The names that a key takes, for the reference page and the JSON Schema.
//!
//! A set validates nothing. The reader of the key does that, with a better message than the schema could give, and
//! the set gets its names from the same table.

use serde_json::{Value, json};

/// The names that a string can be.
#[derive(Clone, Copy)]
pub(crate) struct ValueSet {
    pub names: fn() -> Vec<&'static str>,
    pub listing: Listing,
}

/// The place where the manual lists a [`ValueSet`]. A `noun` has its article, as in "an event".
#[derive(Clone, Copy)]
pub(crate) enum Listing {
    /// The names are beside the key.
    InTable,
    /// The names are in a section at the end of the reference page.
    Section { noun: &'static str, title: &'static str },
    /// The names are on another generated page.
    Page { noun: &'static str, path: &'static str },
}

impl ValueSet {
    /// Defines a set that fits in a cell of a table.
    pub(crate) const fn short(names: fn() -> Vec<&'static str>) -> ValueSet {
        ValueSet::long(names, Listing::InTable)
    }

    /// Defines a set to which the tables link.
    pub(crate) const fn long(names: fn() -> Vec<&'static str>, listing: Listing) -> ValueSet {
        ValueSet { names, listing }
    }
}

/// Adds the names to each string in a key's JSON Schema as `examples`, which editors offer as completions.
pub(super) fn add_suggestions(schema: &mut Value, sets: &[ValueSet]) {
    if sets.is_empty() {
        return;
    }

    if schema["type"] == "string" {
        let names: Vec<&str> = sets.iter().flat_map(|set| (set.names)()).collect();
        schema["examples"] = json!(names);
    }
    if let Some(items) = schema.get_mut("items") {
        add_suggestions(items, sets);
    }
    if let Some(Value::Array(alternatives)) = schema.get_mut("anyOf") {
        alternatives.iter_mut().for_each(|alternative| add_suggestions(alternative, sets));
    }
}
