//! Reads the subject of a condition.

use super::{EventFilter, SUBJECTS, Subject, mirror};
use crate::diagnostic::Diagnostic;
use crate::format::names::{Names, intercept_name, target};
use crate::format::values::parse_partition;
use crate::syntax::read;
use crate::syntax::tree::Tree;

/// Returns the one of [`SUBJECTS`] that a condition is about. Beside `mirror`, `node` or `event`, some others are
/// filters.
pub(super) fn key(tree: &Tree) -> Result<&str, Diagnostic> {
    if let Some(entry) = tree.entries().iter().find(|entry| entry.key == "node" || entry.key == "mirror") {
        return Ok(&entry.key);
    }
    let is_part_of_event = |key: &str| matches!(key, "event" | "partition" | "topic");
    if tree.field("event").is_some() && tree.entries().iter().all(|entry| is_part_of_event(&entry.key)) {
        return Ok("node");
    }

    let mut found = tree.entries().iter().filter(|entry| SUBJECTS.contains(&entry.key.as_str()));
    match (found.next(), found.next()) {
        (Some(first), None) => Ok(&first.key),
        (Some(first), Some(second)) => Err(second
            .key_error(format!(
                "this expectation is on both a {} and a {}, but can check only one",
                first.key, second.key
            ))
            .help("write two steps: without a wait between them, both are checked at the same moment")),
        (None, _) => Err(tree
            .error_at_start("this expectation does not say what to check")
            .help(format!("add one of these keys: {}", SUBJECTS.join(", ")))),
    }
}

pub(super) fn read(tree: &Tree, key: &str, names: &mut Names<'_>) -> Result<Subject, Diagnostic> {
    let Some(value) = tree.field(key) else { return Ok(Subject::AnyNode) };
    Ok(match key {
        "partition" => {
            let (topic, partition) = names.partition(value)?;
            Subject::Partition(topic, partition)
        }
        "topic" => Subject::Topic(names.topic(value)?),
        "client" => Subject::Client(client(value, names)?),
        "group" => Subject::Group(names.qualified(read::text(value)?, &value.span)?),
        "quorum" if value.boolean() == Some(false) => {
            return Err(value.error("found false, expected \"quorum\": true"));
        }
        "quorum" => Subject::Quorum,
        "intercept" => Subject::Intercept(intercept_name(value, names)?),
        "node" => Subject::Node(target(value, names)?),
        "mirror" => Subject::Mirror(mirror::subject(tree, names)?),
        "violation" => Subject::Violation,
        other => unreachable!("{other} is not one of the subjects"),
    })
}

fn client(value: &Tree, names: &Names<'_>) -> Result<String, Diagnostic> {
    let name = read::text(value)?;
    let known: Vec<&str> = names.clients.iter().chain(&names.background).map(String::as_str).collect();
    if !known.contains(&name) && names.outside_clients.is_none() {
        return Err(value.error(format!("there is no client \"{name}\"")).suggest(name, &known));
    }
    Ok(name.to_owned())
}

/// Reads the `partition` or `topic` beside an event, and the cluster of its prefix. The prefix is optional, since a
/// node already implies its cluster.
pub(super) fn event_filter(
    tree: &Tree,
    names: &mut Names<'_>,
) -> Result<(Option<EventFilter>, Option<String>), Diagnostic> {
    let value = match (tree.field("partition"), tree.field("topic")) {
        (None, None) => return Ok((None, None)),
        (Some(value), None) | (None, Some(value)) => value,
        (Some(_), Some(topic)) => {
            return Err(topic
                .error("found both a partition and a topic, expected one")
                .help("remove \"topic\""));
        }
    };

    let text = read::text(value)?;
    let prefixed =
        text.split_once('/').filter(|(prefix, _)| names.clusters.iter().any(|it| it.name == *prefix));
    let name = prefixed.map_or(text, |(_, name)| name);
    let filter = if tree.field("partition").is_some() {
        let (topic, partition) = parse_partition(name, &value.span)?;
        EventFilter { topic, partition: Some(partition) }
    } else {
        EventFilter { topic: name.to_owned(), partition: None }
    };

    names.check_topic(&filter.topic, &value.span)?;
    Ok((Some(filter), prefixed.map(|(cluster, _)| cluster.to_owned())))
}
