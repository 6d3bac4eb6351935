//! Shortens a timeline that does not fit: keeps what leads to the findings, and counts the rest.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use account::plain::{self, counted};
use account::{CausingStep, EntryKind, Finding, NodeChange, RunReport, TimelineEntry, Tone};

use super::DIM;
use super::changes::INDENT;
use crate::condense::words;

/// Without a cause, this many seconds before a finding count as leading to it. They cover a default session and lag time.
const LEAD_SECONDS: f64 = 40.0;
/// The seconds after a finding in which its effects appear, such as a truncation.
const EFFECT_SECONDS: f64 = 1.0;

/// How much a row matters, the most first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rank {
    /// A step that a finding needs, or one that has failed.
    Cause,
    /// What may have led to a finding: a change of what it concerns, shortly before it.
    Lead,
    Step,
    Output,
    Change,
    /// An expectation that has held, or a line of a client's log. It is shown only if everything fits.
    Minor,
}

/// One or more whole lines of the timeline.
#[derive(Clone, Debug)]
pub(super) struct Row {
    pub text: String,
    pub rank: Rank,
    pub is_step: bool,
    /// The seconds between it and the nearest finding.
    pub distance: f64,
}

impl Row {
    fn height(&self) -> usize {
        self.text.lines().count()
    }
}

/// The times and the names with which the findings of a report are concerned.
pub(super) struct Relevance<'a> {
    leads: Vec<Lead<'a>>,
}

struct Lead<'a> {
    finding: &'a Finding,
    /// When the harm began.
    onset: f64,
    seconds: RangeInclusive<f64>,
    /// The words of its cause, among which are the nodes that the steps have hit.
    cause: BTreeSet<&'a str>,
}

impl<'a> Relevance<'a> {
    pub fn new(report: &RunReport, findings: &[&'a Finding]) -> Relevance<'a> {
        let lead = |finding: &&'a Finding| {
            let first_cause = finding.causing_steps.iter().map(|(at, _)| *at).reduce(f64::min);
            let outage = finding.outages.first().map(|index| &report.outages[*index]);
            let onset = outage.map_or(finding.at_seconds, |outage| outage.from_seconds);
            let start = first_cause.unwrap_or(onset - LEAD_SECONDS);
            let end = outage.map_or(finding.at_seconds, |outage| outage.to_seconds) + EFFECT_SECONDS;

            Lead {
                finding,
                onset,
                seconds: start..=end,
                cause: finding.cause.iter().flat_map(|it| words(it)).collect(),
            }
        };
        Relevance { leads: findings.iter().map(lead).collect() }
    }

    pub fn concerns(&self, name: &str) -> bool {
        self.leads.iter().any(|lead| lead.concerns(name))
    }

    pub fn distance(&self, entry: &TimelineEntry) -> f64 {
        self.leads.iter().map(|lead| (lead.onset - entry.at_seconds).abs()).fold(f64::INFINITY, f64::min)
    }

    pub fn rank(&self, entry: &TimelineEntry) -> Rank {
        match entry.kind {
            EntryKind::FailedStep if entry.tone == Tone::Bad => Rank::Cause,
            EntryKind::Step(_) if self.leads.iter().any(|lead| lead.is_cause(entry)) => Rank::Cause,
            EntryKind::Step(_) if self.leads.iter().any(|lead| lead.may_need(entry)) => Rank::Lead,
            EntryKind::Step(_) | EntryKind::FailedStep => Rank::Step,
            _ if self.leads.iter().any(|lead| lead.has(entry)) => Rank::Lead,
            _ => Rank::Change,
        }
    }
}

impl Lead<'_> {
    fn concerns(&self, name: &str) -> bool {
        self.finding.subjects.iter().any(|subject| subject.strip_prefix("group ").unwrap_or(subject) == name)
    }

    fn is_cause(&self, step: &TimelineEntry) -> bool {
        let is_at = |at: f64| (at - step.at_seconds).abs() < CausingStep::ROUNDING;
        self.finding.causing_steps.iter().any(|(at, text)| is_at(*at) && *text == step.text)
    }

    /// Without a rerun, any step of that time is worth a look.
    fn may_need(&self, step: &TimelineEntry) -> bool {
        self.finding.cause.is_none() && self.seconds.contains(&step.at_seconds)
    }

    fn has(&self, change: &TimelineEntry) -> bool {
        let is_fencing = change.kind == EntryKind::Node(NodeChange::Fenced);
        let matters = |word: &str| {
            self.concerns(word) || (is_fencing && word.contains('-') && self.cause.contains(word))
        };
        change.tone != Tone::Good
            && self.seconds.contains(&change.at_seconds)
            && words(&change.text).chain([&*change.actor]).any(matters)
    }
}

pub(super) fn fits(rows: &[Row], lines: usize) -> bool {
    rows.iter().map(Row::height).sum::<usize>() <= lines
}

/// Returns as many rows as fit into `lines`, rank by rank, and a line that counts the others.
pub(super) fn within(rows: &[Row], lines: usize) -> String {
    if fits(rows, lines) {
        return rows.iter().map(|row| row.text.as_str()).collect();
    }

    let mut is_kept = vec![false; rows.len()];
    let mut room = lines - 1;
    for rank in BTreeSet::from_iter(rows.iter().map(|row| row.rank)) {
        let mut indexes = Vec::from_iter((0..rows.len()).filter(|index| rows[*index].rank == rank));
        let height: usize = indexes.iter().map(|index| rows[*index].height()).sum();

        // A small part of the other steps or changes would only distract from those that matter.
        if rank > Rank::Lead && height > 2 * room && is_kept.contains(&true) {
            continue;
        }
        if rank == Rank::Lead {
            indexes.sort_by(|a, b| rows[*a].distance.total_cmp(&rows[*b].distance));
        }
        for index in indexes {
            let Some(rest) = room.checked_sub(rows[index].height()) else { break };
            room = rest;
            is_kept[index] = true;
        }
    }

    let (kept, omitted): (Vec<_>, Vec<_>) = rows.iter().zip(is_kept).partition(|(_, is_kept)| *is_kept);
    let text: String = kept.iter().map(|(row, _)| row.text.as_str()).collect();
    text + &count(&Vec::from_iter(omitted.into_iter().map(|(row, _)| row)))
}

fn count(omitted: &[&Row]) -> String {
    let steps = omitted.iter().filter(|row| row.is_step).count();
    let outputs = omitted.iter().filter(|row| row.rank == Rank::Output).count();
    let counts =
        [(steps, "more step"), (omitted.len() - steps - outputs, "more change"), (outputs, "output")];

    let parts =
        counts.into_iter().filter(|(count, _)| *count > 0).map(|(count, noun)| counted(count as u64, noun));
    format!("{INDENT}{DIM}... {} (-v){DIM:#}\n", plain::list(&Vec::from_iter(parts)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(ranks: &[Rank], lines: usize) -> String {
        let row = |(index, rank): (usize, &Rank)| Row {
            text: format!("{index}\n"),
            rank: *rank,
            is_step: matches!(rank, Rank::Cause | Rank::Step),
            distance: (ranks.len() - index) as f64,
        };
        let text = within(&Vec::from_iter(ranks.iter().enumerate().map(row)), lines);
        Vec::from_iter(anstream::adapter::strip_str(&text).to_string().split_whitespace()).join(" ")
    }

    #[test]
    fn a_timeline_that_fits_is_whole() {
        assert_eq!(shown(&[Rank::Minor, Rank::Step, Rank::Change], 3), "0 1 2");
    }

    #[test]
    fn a_long_timeline_keeps_the_causes_and_the_changes_nearest_to_a_finding() {
        let ranks = [&[Rank::Step; 9][..], &[Rank::Cause], &[Rank::Lead; 4], &[Rank::Change; 9]].concat();

        assert_eq!(shown(&ranks, 4), "9 12 13 ... 9 more steps and 11 more changes (-v)");
        assert_eq!(shown(&ranks, 8), "9 10 11 12 13 ... 9 more steps and 9 more changes (-v)");
    }
}
