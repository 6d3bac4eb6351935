//! Reads a condition, and refuses the fields that its subject does not have.

use super::schema::filters_of;
use super::values::ValueReader;
use super::{ClientClass, Condition, FieldCheck, FieldType, Input, Measurable, Subject, subject};
use crate::diagnostic::Diagnostic;
use crate::format::names::Names;
use crate::syntax::tree::{Entry, Tree};

/// When a condition is evaluated.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Usage {
    /// In a step, or as an invariant.
    DuringRun,
    /// In `finally`, when the clients have stopped.
    AtEnd,
}

pub(crate) fn condition(tree: &Tree, usage: Usage, names: &mut Names<'_>) -> Result<Condition, Diagnostic> {
    let key = subject::key(tree)?;
    let subject = subject::read(tree, key, names)?;
    let (filter, cluster) = match subject {
        Subject::Node(_) | Subject::AnyNode => subject::event_filter(tree, names)?,
        Subject::Quorum => {
            let value = tree.required(key)?;
            (None, names.quorum_cluster(value, value.text().is_none())?)
        }
        _ => (None, None),
    };

    let known: Vec<&str> = Measurable::of_subject(key).map(|field| field.key).collect();
    let mut checks = Vec::new();
    for entry in tree.entries() {
        let Some(field) = Measurable::of_subject(key).find(|field| field.key == entry.key) else {
            if entry.key == key || filters_of(key).contains(&entry.key.as_str()) {
                continue;
            }
            let diagnostic = entry.key_error(format!("\"{}\" is not a field of a {key}", entry.key));
            return Err(diagnostic.suggest(&entry.key, &known));
        };
        if let Subject::Client(name) = &subject {
            check_client_has(name, field, entry, usage, names)?;
        }
        let test = ValueReader { names, usage, filter: filter.as_ref() }.read(field.value, &entry.value)?;
        checks.push(FieldCheck { field, test });
    }
    if checks.is_empty() {
        return Err(tree
            .error(format!("this expectation on a {key} has no field"))
            .help(format!("fields: {}", known.join(", "))));
    }

    if checks.iter().all(FieldCheck::names_no_value) {
        let key = checks[0].field.key;
        let diagnostic = tree.required(key)?.error(format!("\"{key}\" names no value, so it checks nothing"));
        return Err(diagnostic.help(format!("write what \"{key}\" must have, or remove this condition")));
    }
    Ok(Condition { subject, cluster, checks })
}

/// Refuses a field that is not measured for this client, or not at this time. Its count would always be 0.
fn check_client_has(
    name: &str,
    field: &Measurable,
    entry: &Entry,
    usage: Usage,
    names: &Names<'_>,
) -> Result<(), Diagnostic> {
    let key = field.key;
    if matches!(field.value, FieldType::Rate(_) | FieldType::Reactions) && usage == Usage::AtEnd {
        let text = format!("{key} cannot be measured at the end: all clients have stopped");
        return Err(entry.key_error(text).help("move the expectation to the steps"));
    }
    // A cluster with outside clients refuses their fields itself.
    if names.outside_clients.is_some() {
        return Ok(());
    }

    let class = names.client_classes.get(name).copied().unwrap_or(ClientClass::Command);
    if !field.clients.contains(&class) {
        let noun = class.noun();
        let own = Measurable::of_subject("client").filter(|field| field.clients.contains(&class));
        let own: Vec<&str> = own.map(|field| field.key).collect();
        let owners: Vec<&str> = field.clients.iter().map(|class| class.noun()).collect();

        let mut help = format!("name a {} in \"client\"", owners.join(" or a "));
        if !own.is_empty() {
            help += &format!(", or use a field of a {noun}: {}", own.join(", "));
        }
        let text = format!("{name} is a {noun}, and \"{key}\" is not measured for a {noun}");
        return Err(entry.key_error(text).help(help));
    }

    if field.value == FieldType::Reactions && !names.services.iter().any(|service| service == name) {
        let text = format!("\"{key}\" needs a program whose \"delivery\" has \"from\", and {name} is none");
        return Err(entry.key_error(text).help("name such a program, and not one of its instances"));
    }
    if class == ClientClass::Program && field.inputs.contains(&Input::WholeLogs) && usage != Usage::AtEnd {
        let text = format!("{name} is a program, and only the end of the run shows \"{key}\"");
        return Err(entry.key_error(text).help("move the expectation to \"finally\""));
    }
    Ok(())
}
