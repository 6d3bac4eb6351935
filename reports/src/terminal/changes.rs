//! The timeline of the default report: the steps with their notes and output, and the changes between them.

use std::collections::{BTreeMap, BTreeSet};

use account::condense::template;
use account::plain::counted;
use account::{CHECKER, EntryKind, Finding, NodeChange, RunReport, TimelineEntry, Tone, VerbKind, Verdict};

use super::selection::{self, Rank, Relevance, Row};
use super::{DIM, Page, command_output, style_of, tidy, wrapped};
use crate::fold::is_event;

pub(super) const INDENT: &str = "         ";
const NOTE_INDENT: &str = "       | ";
/// The most lines of one command's output and, in a story, of the changes between two steps and of the whole timeline.
const MAX_OUTPUT_LINES: usize = 24;
const MAX_CHANGE_LINES: usize = 20;
const MAX_LINES: usize = 250;
/// Equal changes of different partitions share a line if they are at most this many seconds apart.
const SAME_TIME_SECONDS: f64 = 1.0;
/// Other changes that differ only in their numbers share a line from this many on. Equal ones need fewer.
const MIN_SIMILAR: usize = 4;
const MIN_EQUAL: usize = 3;

/// The rows of a timeline, in blocks: a step, a note, the output of a command, or the changes between two steps.
pub(super) struct Timeline {
    blocks: Vec<Vec<Row>>,
}

impl Timeline {
    /// `findings` are those that the report explains.
    pub fn new(report: &RunReport, findings: &[&Finding], width: usize) -> Timeline {
        let is_story = has_notes(report);
        let shows_layout = shows_layout(report);
        // Only where no checker has found anything may a client's log be the best clue.
        let shows_logs = report.verdict != Verdict::Pass && report.violations.is_empty();

        let mut entries = report.timeline.clone();
        tidy::move_fencing_before_its_effects(&mut entries);
        entries.retain(|entry| match entry.kind {
            // Notes tell a lab's story, and its expectations only test that story.
            _ if is_met_expectation(entry) => !is_story,
            EntryKind::Layout => shows_layout,
            EntryKind::ClientWarning => shows_logs,
            _ => is_shown(entry),
        });

        let is_same_block = |a: &TimelineEntry, b: &TimelineEntry| {
            is_change(a) && is_change(b) || a.tone == Tone::Output && b.tone == Tone::Output
        };
        // Nothing is cut from a story, so no line of it matters more than another.
        let relevance = Relevance::new(report, if is_story { &[] } else { findings });
        let mut previous_seconds = f64::NAN;
        let mut blocks = Vec::new();
        for entries in entries.chunk_by(is_same_block) {
            blocks.push(match entries[0].tone {
                Tone::Output => vec![output(entries, width)],
                Tone::Note => vec![note(&entries[0], previous_seconds, width)],
                _ => rows(report, entries, &relevance, width),
            });
            previous_seconds = entries[entries.len() - 1].at_seconds;
        }
        Timeline { blocks }
    }

    /// Returns all rows, unless there are very many.
    pub fn whole(self) -> String {
        let block =
            |rows: Vec<Row>| without_middle(rows.into_iter().map(|row| row.text).collect(), MAX_CHANGE_LINES);
        without_middle(self.blocks.into_iter().map(block).collect(), MAX_LINES)
    }

    /// Returns true if all rows but the minor ones fit into this many lines.
    pub fn fits(&self, lines: usize) -> bool {
        selection::fits(&self.major_rows(), lines)
    }

    /// Returns the rows that matter most, in at most this many lines.
    pub fn within(self, lines: usize) -> String {
        let all = self.blocks.concat();
        selection::within(&if selection::fits(&all, lines) { all } else { self.major_rows() }, lines)
    }

    fn major_rows(&self) -> Vec<Row> {
        self.blocks.iter().flatten().filter(|row| row.rank != Rank::Minor).cloned().collect()
    }
}

pub(super) fn has_notes(report: &RunReport) -> bool {
    report.timeline.iter().any(|entry| entry.tone == Tone::Note)
}

/// Returns false if the header has the size of the cluster.
pub(super) fn shows_layout(report: &RunReport) -> bool {
    has_notes(report) || !report.clusters.is_empty()
}

/// Returns false for an optional expectation that gave up, which is a step of the same kind.
fn is_met_expectation(entry: &TimelineEntry) -> bool {
    entry.kind == EntryKind::Step(VerbKind::Expect) && entry.text.starts_with("as expected")
}

fn is_change(entry: &TimelineEntry) -> bool {
    is_event(entry) && entry.kind != EntryKind::FailedStep
}

fn is_shown(entry: &TimelineEntry) -> bool {
    match entry.kind {
        _ if entry.tone == Tone::Closing || entry.actor == CHECKER => false,
        EntryKind::Routine | EntryKind::Step(VerbKind::Wait) => false,
        // The step tells that a node starts or stops, and the ISR that it is back.
        EntryKind::Node(_) => entry.tone == Tone::Bad,
        // Only the changes of internal topics are neither good nor bad.
        EntryKind::Partition { .. } => entry.tone != Tone::Plain,
        _ => true,
    }
}

/// A note has its own time if that is not the time of the line above it.
fn note(note: &TimelineEntry, previous_seconds: f64, width: usize) -> Row {
    let [time, previous] = [note.at_seconds, previous_seconds].map(|seconds| format!("{seconds:>7.1}| "));
    let mut page = Page::new(width);
    wrapped(
        &mut page,
        if time == previous { NOTE_INDENT } else { &time },
        NOTE_INDENT,
        &note.text,
        style_of(note.tone),
    );
    Row { text: page.text, rank: Rank::Step, is_step: false, distance: f64::INFINITY }
}

fn output(entries: &[TimelineEntry], width: usize) -> Row {
    let mut page = Page::new(width);
    command_output(&mut page, &Vec::from_iter(entries.iter().map(|entry| entry.text.clone())));
    let text = without_middle(page.text.split_inclusive('\n').map(str::to_owned).collect(), MAX_OUTPUT_LINES);
    Row { text, rank: Rank::Output, is_step: false, distance: f64::INFINITY }
}

fn rows(report: &RunReport, entries: &[TimelineEntry], relevance: &Relevance<'_>, width: usize) -> Vec<Row> {
    let row = |entry: TimelineEntry| {
        let mut page = Page::new(width);
        let style = style_of(entry.tone);
        if entry.tone == Tone::Section {
            wrapped(&mut page, "\n", "", &entry.text, style);
        } else {
            let time = format!("{:>7.1}  ", entry.at_seconds);
            let text = text(report, &entry, width.saturating_sub(time.len()));
            wrapped(&mut page, &time, &" ".repeat(time.len()), &text, style);
        }

        let is_minor = is_met_expectation(&entry) || entry.kind == EntryKind::ClientWarning;
        let rank = if is_minor { Rank::Minor } else { relevance.rank(&entry) };
        let is_step = matches!(entry.kind, EntryKind::Step(_));
        Row { text: page.text, rank, is_step, distance: relevance.distance(&entry) }
    };
    merged(entries, &|partition| relevance.concerns(partition)).into_iter().map(row).collect()
}

/// Returns the text of an entry, after its source unless the text names its own subject.
fn text(report: &RunReport, entry: &TimelineEntry, columns: usize) -> String {
    let full = format!("{}: {}", entry.actor, entry.text);
    match entry.kind {
        EntryKind::Layout => entry.text.clone(),
        // Its finding has the reason.
        EntryKind::FailedStep if entry.tone == Tone::Bad => format!("{} does not hold", entry.actor),
        // Only the names of nodes tell clusters apart.
        _ if !report.clusters.is_empty() => full,
        EntryKind::Cluster | EntryKind::Partition { .. } | EntryKind::Node(NodeChange::Fenced) => {
            entry.text.clone()
        }
        EntryKind::Step(VerbKind::Command) if report.verdict == Verdict::Pass && full.len() > columns => {
            without_bootstrap_server(&full).unwrap_or(full)
        }
        _ => full,
    }
}

fn without_bootstrap_server(command: &str) -> Option<String> {
    let (before, rest) = command.split_once(" --bootstrap-server ")?;
    let (_, after) = rest.split_once(' ')?;
    Some(format!("{before} … {after}"))
}

/// Returns the partition that an entry is about, and its change.
fn partition_change(entry: &TimelineEntry) -> Option<(&str, &str)> {
    entry.text.split_once(": ").filter(|_| matches!(entry.kind, EntryKind::Partition { .. }))
}

/// Replaces each set of similar changes by its first one, with their number. A partition that `matters` stays named.
fn merged(entries: &[TimelineEntry], matters: &dyn Fn(&str) -> bool) -> Vec<TimelineEntry> {
    let mut lines: Vec<Option<TimelineEntry>> = entries.iter().cloned().map(Some).collect();
    for set in similar(entries) {
        let (first, others) = (&entries[set[0]], set.len() - 1);
        let are_equal = set.iter().all(|index| entries[*index].text == first.text);
        let min_count = if are_equal { MIN_EQUAL } else { MIN_SIMILAR };
        let text = match partition_change(first) {
            Some((_, change)) if others > 0 => {
                let names = set.iter().filter_map(|index| Some(partition_change(&entries[*index])?.0));
                format!("{}: {change}", describe_partitions(&names.collect(), matters))
            }
            None if set.len() >= min_count => {
                format!(
                    "{} ({} like this, until {:.1})",
                    first.text,
                    set.len(),
                    entries[set[others]].at_seconds
                )
            }
            _ => continue,
        };
        set.iter().for_each(|index| lines[*index] = None);
        lines[set[0]] = Some(TimelineEntry { text, ..first.clone() });
    }
    lines.into_iter().flatten().collect()
}

fn describe_partitions(names: &BTreeSet<&str>, matters: &dyn Fn(&str) -> bool) -> String {
    if let Some(name) = names.iter().find(|name| names.len() > 1 && matters(name)) {
        return format!("{name} and {}", counted(names.len() as u64 - 1, "more partition"));
    }

    let topics: BTreeSet<&str> = names.iter().filter_map(|name| Some(name.rsplit_once('-')?.0)).collect();
    let partitions = counted(names.len() as u64, "partition");
    match topics.first() {
        Some(topic) if topics.len() == 1 => format!("{partitions} of {topic}"),
        _ => format!("{partitions} of {} topics", topics.len()),
    }
}

/// Returns the indexes of each set of similar entries.
fn similar(entries: &[TimelineEntry]) -> Vec<Vec<usize>> {
    let mut sets: Vec<Vec<usize>> = Vec::new();
    let mut latest: BTreeMap<(String, String), usize> = BTreeMap::new();
    for (index, entry) in entries.iter().enumerate() {
        let (key, max_seconds) = match partition_change(entry) {
            Some((_, change)) => ((entry.actor.clone(), change.to_owned()), SAME_TIME_SECONDS),
            None => ((template(&entry.actor), template(&entry.text)), f64::INFINITY),
        };
        let is_recent = |set: &usize| entry.at_seconds - entries[sets[*set][0]].at_seconds <= max_seconds;
        match latest.get(&key).copied().filter(is_recent) {
            Some(set) => sets[set].push(index),
            None => {
                latest.insert(key, sets.len());
                sets.push(vec![index]);
            }
        }
    }
    sets
}

/// Joins parts that consist of whole lines. If they exceed `max_lines`, a count replaces those in the middle. The first and
/// the last part always stay.
fn without_middle(parts: Vec<String>, max_lines: usize) -> String {
    let heights: Vec<usize> = parts.iter().map(|part| part.lines().count()).collect();
    if parts.len() <= 2 || heights.iter().sum::<usize>() <= max_lines {
        return parts.concat();
    }
    let fits = |heights: &[usize]| heights.iter().sum::<usize>() <= max_lines / 3;
    let last = parts.len() - 1;
    let start = (1..last).take_while(|start| fits(&heights[..*start])).last().unwrap_or(1);
    let end = (start + 1..last).rev().take_while(|end| fits(&heights[*end..])).last().unwrap_or(last);
    let omitted: usize = heights[start..end].iter().sum();
    let (head, tail) = (parts[..start].concat(), parts[end..].concat());
    format!("{head}{INDENT}{DIM}... {omitted} more lines (-v shows them){DIM:#}\n{tail}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_is_complete_up_to_its_limit() {
        let shown = |count: usize| {
            let text = without_middle((1..=count).map(|n| format!("{n}\n")).collect(), 6);
            anstream::adapter::strip_str(&text).to_string()
        };
        assert_eq!(shown(6), "1\n2\n3\n4\n5\n6\n");
        assert_eq!(shown(7), "1\n2\n         ... 3 more lines (-v shows them)\n6\n7\n");
    }

    #[test]
    fn only_equal_changes_at_the_same_time_share_a_line() {
        let changes = [
            (1.0, "t-0: ISR 1,2 -> 1"),
            (1.0, "t-1: ISR 2,3 -> 3"),
            (1.5, "u-0: ISR 1,2 -> 1"),
            (9.0, "t-2: ISR 1,2 -> 1"),
        ];
        let entries = changes.map(|(at_seconds, text)| TimelineEntry {
            at_seconds,
            actor: "controller-101".to_owned(),
            text: text.to_owned(),
            tone: Tone::Bad,
            kind: EntryKind::Partition { changes_leader_or_isr: true, cause: None },
        });
        let texts: Vec<String> = merged(&entries, &|_| false).into_iter().map(|entry| entry.text).collect();
        assert_eq!(texts, ["2 partitions of 2 topics: ISR 1,2 -> 1", changes[1].1, changes[3].1]);
    }
}
