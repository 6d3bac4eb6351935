//! Parsers for values that occur in several parts of a file: settings, partitions, directions and links.

use std::ops::Range;

use super::build::topic_name;
use super::read;
use super::shape::{Object, ObjectId, Shape, req};
use super::tree::{Kind, Tree};
use super::{Direction, LinkSettings};
use crate::problem::Problem;

pub(super) fn texts_of(tree: Option<&Tree>) -> Vec<String> {
    tree.map_or_else(Vec::new, |t| {
        t.one_or_many().iter().filter_map(|t| t.text().map(str::to_owned)).collect()
    })
}

pub(super) fn scalar_of(tree: &Tree) -> String {
    match &tree.kind {
        Kind::Text(t) | Kind::Number(t) => t.clone(),
        Kind::Bool(b) => b.to_string(),
        _ => String::new(),
    }
}

pub(super) fn direction_of(tree: Option<&Tree>) -> Direction {
    match tree.and_then(Tree::text) {
        Some("forth") => Direction::Forth,
        Some("back") => Direction::Back,
        _ => Direction::Both,
    }
}

/// Parses `purchases-0` into a topic and a partition.
pub(super) fn partition_of(text: &str, span: &Range<usize>) -> Result<(String, i32), Problem> {
    let parts = text.rsplit_once('-').and_then(|(topic, n)| Some((topic, n.parse::<i32>().ok()?)));
    match parts.filter(|(topic, n)| !topic.is_empty() && *n >= 0) {
        Some((topic, n)) => {
            topic_name(topic).map_err(|why| Problem::new(span.clone(), why))?;
            Ok((topic.to_owned(), n))
        }
        None => {
            let why = format!("\"{text}\" is not a partition, expected one such as \"purchases-0\"");
            Err(Problem::new(span.clone(), why))
        }
    }
}

pub(super) const TAIL: Shape = Shape::Object(&Object {
    id: ObjectId::LatencyTail,
    name: "a tail of latencies",
    doc: "Tail latency: a different latency for a fraction of the messages.",
    fields: &[
        req("share", Shape::Share, "The fraction of messages that are affected."),
        req("latency", Shape::DurationRange, "The latency of these messages."),
    ],
});

pub(super) fn link_settings(tree: Option<&Tree>) -> Result<LinkSettings, Problem> {
    let Some(tree) = tree else { return Ok(LinkSettings::default()) };
    Ok(LinkSettings {
        latency: tree.maybe("latency", read::durations)?,
        bandwidth: tree.maybe("bandwidth", read::bandwidth)?,
        loss: tree.maybe("loss", read::share)?,
        tail: tree
            .maybe("tail", |t| Ok((read::share(t.need("share")?)?, read::durations(t.need("latency")?)?)))?,
        connect: tree.maybe("connect", read::durations)?,
    })
}
