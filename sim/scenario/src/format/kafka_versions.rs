//! The key `kafka` of `start` and `roll`: the release of Apache Kafka that a node runs from then on.
//!
//! A file names only versions. The caller supplies the releases, so a file alone neither fetches nor executes anything.

use std::collections::BTreeSet;

use super::names::{Names, only_nodes};
use crate::Verb;
use crate::diagnostic::Diagnostic;
use crate::syntax::schema::{Field, Schema, opt};
use crate::syntax::tree::{Kind, Tree};

/// The core takes this setting for nodes too, and Kafka only for topics.
pub const SMALL_SEGMENTS: &str = "internal.segment.bytes";
/// Earlier releases lack [`SMALL_SEGMENTS`], and allow such sizes in a topic's `segment.bytes`.
pub const SMALL_SEGMENTS_SINCE: (u32, u32) = (4, 1);

pub(crate) const STEP_KEY: Field = opt(
    "kafka",
    Schema::Text,
    "start, roll: The version of Apache Kafka that the nodes run from now on, such as `\"4.3.1\"`. They keep \
     their disks. Such an [upgrade](../apache-kafka.md#rehearse-an-upgrade) needs `--kafka` or `--kafka-home`.",
);

/// Returns the major and minor number of a complete version of Apache Kafka, such as `4.3.1`.
pub fn parse_kafka_version(version: &str) -> Option<[u32; 2]> {
    // The text becomes a part of paths, and of a project for Maven.
    if !version.chars().all(|c| c.is_ascii_alphanumeric() || ".-".contains(c)) {
        return None;
    }

    // A vendor's or a candidate's version has a suffix, such as `-rc1`.
    let numbers = version.split_once('-').map_or(version, |(numbers, _)| numbers);
    let numbers: Vec<u32> = numbers.split('.').map(|number| number.parse().ok()).collect::<Option<_>>()?;
    match numbers[..] {
        [major, minor, _, ..] => Some([major, minor]),
        _ => None,
    }
}

/// Parses `kafka` of a step.
pub(crate) fn of_step(step: &Tree, verb: &Verb, names: &Names<'_>) -> Result<Option<String>, Diagnostic> {
    let Some(tree) = step.field(STEP_KEY.name) else { return Ok(None) };
    let Some(version) = tree.text().filter(|text| parse_kafka_version(text).is_some()) else {
        let text = format!("found {}, expected a version of Apache Kafka", tree.describe());
        return Err(tree.error(text).help("give all three numbers, such as \"4.3.1\""));
    };

    only_nodes(verb.started_targets().to_vec(), step.required(verb.word())?, names)?;
    Ok(Some(version.to_owned()))
}

/// Returns the versions that the steps of a file name, with any values of its `swarm`.
pub(crate) fn in_file(root: &Tree) -> BTreeSet<String> {
    let mut found = Vec::new();
    if let Some(steps) = root.field("steps") {
        find_in_steps(steps, &mut found);
    }

    let parameters = root.field("swarm").map_or(&[][..], Tree::entries);
    for parameter in parameters.iter().filter(|parameter| parameter.key.starts_with("/steps")) {
        if parameter.key.ends_with("/kafka") {
            found.extend(parameter.value.one_or_many());
        } else {
            find_in_steps(&parameter.value, &mut found);
        }
    }

    let versions = found.into_iter().filter_map(Tree::text);
    versions.filter(|text| parse_kafka_version(text).is_some()).map(str::to_owned).collect()
}

fn find_in_steps<'t>(tree: &'t Tree, found: &mut Vec<&'t Tree>) {
    if let Kind::List(items) = &tree.kind {
        return items.iter().for_each(|item| find_in_steps(item, found));
    }

    found.extend(tree.field(STEP_KEY.name));
    for inner in ["repeat", "steps"].into_iter().filter_map(|key| tree.field(key)) {
        find_in_steps(inner, found);
    }
}
