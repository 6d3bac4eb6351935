//! Describes the value of a key for the column "takes", in Markdown.
//!
//! These descriptions are shorter than those of `Schema::expected`, because the page explains units and objects once.

use crate::syntax::description::line_for;
use crate::syntax::schema::{Field, Schema};
use crate::syntax::value_set::{Listing, ValueSet};

/// Describes what a key takes when it belongs to `owner`, which is a verb, a subject, or empty.
pub(super) fn takes(field: &Field, owner: &str) -> String {
    if let Some(text) = field.takes {
        return line_for(text, owner).to_owned();
    }

    either(&singular(&field.schema, field.values.first()))
}

/// Returns the anchor of a heading, with its `#`.
pub(super) fn anchor(title: &str) -> String {
    format!("#{}", title.to_lowercase().replace('`', "").replace(' ', "-"))
}

/// Returns the alternatives for one value, such as "a string".
fn singular(schema: &Schema, set: Option<&ValueSet>) -> Vec<String> {
    let text = match (schema, set) {
        (Schema::Text, Some(set)) => return names_of(set, link_to_one),
        (Schema::Words(words), _) => return quoted(words),
        (Schema::Either(alternatives, _), _) => return any_of(alternatives, set),
        (Schema::NameOrId, _) => return vec!["a name".to_owned(), "an id".to_owned()],
        (Schema::Bool, _) => return vec!["`true`".to_owned(), "`false`".to_owned()],
        (Schema::Int(0, i64::MAX), _) => "a whole number".to_owned(),
        (Schema::Duration, _) => "a duration".to_owned(),
        (Schema::DurationRange, _) => "a duration or a range".to_owned(),
        (Schema::Rate, _) => "a rate".to_owned(),
        (Schema::Size, _) => "a size".to_owned(),
        (Schema::Bandwidth, _) => "a bandwidth".to_owned(),
        (Schema::Share, _) => "a number from 0 to 1".to_owned(),
        (Schema::Scalar, _) => "a string or a number".to_owned(),
        (Schema::Json, _) => "any value".to_owned(),
        (Schema::List(inner), _) => format!("a list of {}", either(&plural(inner, set))),
        (Schema::Pair(inner), _) => format!("a list of two {}", either(&plural(inner, set))),
        (Schema::Map(inner @ Schema::Object(_)), _) => {
            format!("an object of {}", either(&plural(inner, set)))
        }
        (Schema::Object(object), _) => link_to_one(object.name, &anchor(object.name)),
        (Schema::Text | Schema::Int(..) | Schema::Number | Schema::Map(_), _) => schema.expected(),
    };
    vec![text]
}

/// Returns the alternatives for the elements of a list, such as "strings".
fn plural(schema: &Schema, set: Option<&ValueSet>) -> Vec<String> {
    let text = match (schema, set) {
        (Schema::Text, Some(set)) => return names_of(set, link_to_many),
        (Schema::Words(words), _) => return quoted(words),
        (Schema::Either(all, _), _) => return all.iter().flat_map(|schema| plural(schema, set)).collect(),
        (Schema::NameOrId, _) => return vec!["names".to_owned(), "ids".to_owned()],
        (Schema::Text, None) => "strings".to_owned(),
        (Schema::Int(..), _) => "whole numbers".to_owned(),
        (Schema::List(inner), _) => format!("lists of {}", either(&plural(inner, set))),
        (Schema::Map(_), _) => "objects".to_owned(),
        (Schema::Object(object), _) => link_to_many(object.name, &anchor(object.name)),
        _ => "values".to_owned(),
    };
    vec![text]
}

/// Returns the descriptions of alternatives. A list of the alternatives before it does not repeat them.
fn any_of(alternatives: &[Schema], set: Option<&ValueSet>) -> Vec<String> {
    let mut texts = Vec::new();
    for schema in alternatives {
        match schema {
            Schema::List(inner) if singular(inner, set) == texts => texts.push("a list of these".to_owned()),
            _ => texts.extend(singular(schema, set)),
        }
    }
    texts
}

fn names_of(set: &ValueSet, link: fn(&str, &str) -> String) -> Vec<String> {
    match set.listing {
        Listing::InTable => quoted(&(set.names)()),
        Listing::Section { noun, title } => vec![link(noun, &anchor(title))],
        Listing::Page { noun, path } => vec![link(noun, path)],
    }
}

fn quoted(words: &[&str]) -> Vec<String> {
    words.iter().map(|word| format!("`\"{word}\"`")).collect()
}

fn link_to_one(noun: &str, target: &str) -> String {
    format!("[{noun}]({target})")
}

/// Makes a regular plural. A key with an irregular one describes itself with `Field::taking`.
fn link_to_many(noun: &str, target: &str) -> String {
    let bare = noun.trim_start_matches("an ").trim_start_matches("a ");
    link_to_one(&format!("{bare}s"), target)
}

/// Joins alternatives as "a, b or c".
pub(super) fn either(alternatives: &[String]) -> String {
    match alternatives {
        [others @ .., last] if !others.is_empty() => format!("{} or {last}", others.join(", ")),
        _ => alternatives.concat(),
    }
}
