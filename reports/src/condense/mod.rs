//! Keeps the text of a large run short: it shows the rows and lines that matter, and counts the others.
//!
//! Nothing here changes the text of a small run, or the JSON document.

mod timeline;

use std::collections::BTreeSet;

pub(crate) use timeline::{Line, timeline};

use account::condense::MAX_ITEMS;
use account::{ClientReport, GroupReport, PartitionReport, RunReport};

/// A table of partitions is shown in full up to this many rows.
pub const MAX_PARTITIONS: usize = 50;
/// The most rows that a longer table shows.
const SHOWN_ROWS: usize = 12;
/// Ordinary rows fill a longer table up to this many rows, as a sample.
const SAMPLE_ROWS: usize = 4;

/// The rows of a table that are shown, and a line that counts the others.
#[derive(Debug)]
pub struct Selection<'a, T> {
    /// The rows to show, in their original order.
    pub shown: Vec<&'a T>,
    /// For example "988 more partitions: 3 without a leader, 985 in sync". `None` if all rows are shown.
    pub omitted: Option<String>,
}

/// Selects all `rows` if there are at most `limit`, and otherwise the most important ones.
///
/// `classes` describes the states of a row, the most important first and the ordinary state last. `class_of` returns an
/// index into it. Rows for which `is_named` holds come before all others, and each class that occurs is represented.
pub fn select<'a, T>(
    rows: &'a [T],
    limit: usize,
    noun: &str,
    classes: &[&str],
    class_of: impl Fn(&T) -> usize,
    is_named: impl Fn(&T) -> bool,
) -> Selection<'a, T> {
    if rows.len() <= limit {
        return Selection { shown: rows.iter().collect(), omitted: None };
    }
    let ordinary = classes.len() - 1;
    let mut counts = vec![0; classes.len()];
    let rank = |(index, row): (usize, &T)| {
        let class = class_of(row);
        counts[class] += 1;
        let first_of_class = class != ordinary && counts[class] == 1;
        (!first_of_class, !is_named(row), class, index)
    };
    let mut ranked: Vec<_> = rows.iter().enumerate().map(rank).collect();
    ranked.sort_unstable();
    let notable = ranked.iter().filter(|(_, unnamed, class, _)| !unnamed || *class != ordinary).count();
    ranked.truncate(notable.clamp(SAMPLE_ROWS, SHOWN_ROWS));
    ranked.sort_unstable_by_key(|(.., index)| *index);
    ranked.iter().for_each(|(_, _, class, _)| counts[*class] -= 1);
    let parts: Vec<_> = counts.iter().zip(classes).filter(|(count, _)| **count > 0).collect();
    let summary = match parts[..] {
        [(_, class)] => format!("all {class}"),
        _ => parts.iter().map(|(count, class)| format!("{count} {class}")).collect::<Vec<_>>().join(", "),
    };
    Selection {
        shown: ranked.iter().map(|(.., index)| &rows[*index]).collect(),
        omitted: Some(format!("{} more {noun}: {summary}", rows.len() - ranked.len())),
    }
}

/// The words in the steps, the first violations and the reason of the verdict. Partitions, groups and clients with these
/// names matter, whatever their state.
pub(crate) fn named(report: &RunReport) -> BTreeSet<&str> {
    let findings = report.violations.iter().take(MAX_ITEMS).map(|finding| &finding.subject);
    let texts = report.steps.iter().map(|step| &step.text).chain(findings).chain(&report.reason);
    texts.flat_map(|text| words(text)).collect()
}

/// Splits a text at everything that cannot be part of a name. `dc1/orders-0` is a name, and so are its parts.
pub(crate) fn words(text: &str) -> impl Iterator<Item = &str> {
    let parts = text.split(|c: char| !c.is_alphanumeric() && !matches!(c, '.' | '_' | '-' | '/'));
    let parts = parts.flat_map(|part| part.split('/').chain(part.contains('/').then_some(part)));
    parts.map(|word| word.trim_end_matches('.')).filter(|word| !word.is_empty())
}

pub(crate) fn partitions<'a>(
    all: &'a [PartitionReport],
    named: &BTreeSet<&str>,
) -> Selection<'a, PartitionReport> {
    let classes = [
        "without a leader",
        "whose leader does not respond",
        "under-replicated",
        "with a leader and a full ISR",
    ];
    // A live run knows no log ends, so a missing one means nothing there.
    let knows_logs = all.iter().any(|p| p.log_end.is_some());
    let class_of = |p: &PartitionReport| match p.leader {
        None => 0,
        Some(_) if knows_logs && p.log_end.is_none() => 1,
        Some(_) if p.isr.len() < p.replicas.len() => 2,
        Some(_) => 3,
    };
    select(all, MAX_PARTITIONS, "partitions", &classes, class_of, |p| named.contains(&*p.partition))
}

pub(crate) fn clients<'a, 'r>(
    all: &'a [(&'r String, &'r ClientReport)],
    named: &BTreeSet<&str>,
) -> Selection<'a, (&'r String, &'r ClientReport)> {
    let classes =
        ["with lost messages", "with failed or indefinite messages", "with errors", "without errors"];
    let class_of = |(_, client): &(&String, &ClientReport)| match client {
        ClientReport { lost: 1.., .. } => 0,
        ClientReport { failed: 1.., .. } | ClientReport { indefinite: 1.., .. } => 1,
        ClientReport { last_error: Some(_), .. } => 2,
        _ => 3,
    };
    select(all, MAX_ITEMS, "clients", &classes, class_of, |(name, _)| named.contains(name.as_str()))
}

pub(crate) fn groups<'a, 'r>(
    all: &'a [(&'r String, &'r GroupReport)],
    named: &BTreeSet<&str>,
) -> Selection<'a, (&'r String, &'r GroupReport)> {
    let classes = ["that missed records", "with lag", "that processed records again", "up to date"];
    let class_of = |(_, group): &(&String, &GroupReport)| match group {
        GroupReport { missed: 1.., .. } => 0,
        GroupReport { lag: 1.., .. } => 1,
        GroupReport { reprocessed: 1.., .. } => 2,
        _ => 3,
    };
    select(all, MAX_ITEMS, "groups", &classes, class_of, |(name, _)| named.contains(name.as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn healthy(count: usize) -> Vec<PartitionReport> {
        let partition = |number| PartitionReport {
            partition: format!("t-{number}"),
            leader: Some(1),
            leader_epoch: 0,
            replicas: vec![1, 2],
            isr: vec![1, 2],
            elr: Vec::new(),
            log_end: Some(0),
            high_watermark: Some(0),
        };
        (0..count).map(partition).collect()
    }

    fn names(selection: &Selection<'_, PartitionReport>) -> Vec<String> {
        selection.shown.iter().map(|p| p.partition.clone()).collect()
    }

    #[test]
    fn a_table_is_complete_up_to_its_limit() {
        let all = healthy(MAX_PARTITIONS + 1);
        let short = partitions(&all[1..], &BTreeSet::new());
        assert_eq!((short.shown.len(), short.omitted), (MAX_PARTITIONS, None));
        let long = partitions(&all, &BTreeSet::new());
        assert_eq!(names(&long), ["t-0", "t-1", "t-2", "t-3"]);
        assert_eq!(long.omitted.unwrap(), "47 more partitions: all with a leader and a full ISR");
    }

    #[test]
    fn named_partitions_and_each_kind_of_problem_are_shown() {
        let mut all = healthy(1000);
        all[100..200].iter_mut().for_each(|p| p.leader = None);
        all[700..702].iter_mut().for_each(|p| p.isr = vec![1]);
        let selection = partitions(&all, &BTreeSet::from(["t-999"]));
        assert_eq!(names(&selection)[9..], ["t-109", "t-700", "t-999"]);
        assert_eq!(
            selection.omitted.unwrap(),
            "988 more partitions: 90 without a leader, 1 under-replicated, 897 with a leader and a full ISR"
        );
    }
}
