//! Folds similar lines of the timeline. When a broker that leads a hundred partitions dies, two lines and a
//! count are enough.

use account::condense::template;
use account::{TimelineEntry, Tone};

/// Minimum number of similar lines that are folded.
const MIN_FOLDED: usize = 4;
/// Number of lines that are shown of a folded group.
const SHOWN: usize = 2;

/// A line of the printed timeline.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Line<'a> {
    Entry(&'a TimelineEntry),
    /// The number of omitted entries that resemble the previous line, and the first of them.
    More(usize, &'a TimelineEntry),
}

/// Returns the lines to print for a timeline.
pub fn lines(timeline: &[TimelineEntry]) -> Vec<Line<'_>> {
    let together = |a: &TimelineEntry, b: &TimelineEntry| {
        is_event(a) && is_event(b) && a.actor == b.actor && (a.at_seconds - b.at_seconds).abs() < 0.0005
    };
    timeline.chunk_by(together).flat_map(fold_block).collect()
}

/// True if the entry is an event, as opposed to a step, a note or command output.
pub(crate) fn is_event(entry: &TimelineEntry) -> bool {
    matches!(entry.tone, Tone::Plain | Tone::Good | Tone::Bad)
}

/// Folds the entries of one node at one instant, grouping similar ones.
fn fold_block(block: &[TimelineEntry]) -> Vec<Line<'_>> {
    let mut kinds: Vec<(String, Vec<&TimelineEntry>)> = Vec::new();
    for entry in block {
        let template = template(&entry.text);
        match kinds.iter_mut().find(|(known, _)| *known == template) {
            Some((_, similar)) => similar.push(entry),
            None => kinds.push((template, vec![entry])),
        }
    }
    if kinds.iter().all(|(_, similar)| similar.len() < MIN_FOLDED) {
        return block.iter().map(Line::Entry).collect();
    }
    let mut lines = Vec::new();
    for (_, similar) in kinds {
        let shown = if similar.len() < MIN_FOLDED { similar.len() } else { SHOWN };
        lines.extend(similar[..shown].iter().map(|entry| Line::Entry(entry)));
        if shown < similar.len() {
            lines.push(Line::More(similar.len() - shown, similar[shown]));
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(at_seconds: f64, text: &str, tone: Tone) -> TimelineEntry {
        TimelineEntry {
            at_seconds,
            actor: "controller-101".to_owned(),
            text: text.to_owned(),
            tone,
            kind: account::EntryKind::Other,
        }
    }

    #[test]
    fn forty_leader_changes_fold_to_three_lines() {
        let mut timeline = vec![entry(1.0, "broker-1 fenced: its session expired", Tone::Bad)];
        timeline.extend((0..40).map(|p| {
            entry(1.0, &format!("orders-{p}: ISR 1,2,3 -> {},3 (broker fenced)", p % 2), Tone::Bad)
        }));
        timeline.push(entry(2.0, "orders-7: ISR 2,3 -> 1,2,3 (asked for by the leader)", Tone::Good));
        let lines = lines(&timeline);
        assert_eq!(lines.len(), 5);
        assert_eq!(lines[3], Line::More(38, &timeline[3]));
    }

    #[test]
    fn short_groups_and_command_output_keep_their_order() {
        let mut timeline: Vec<_> = (0..3).map(|p| entry(1.0, &format!("orders-{p} a"), Tone::Bad)).collect();
        timeline.insert(1, entry(1.0, "something else", Tone::Good));
        timeline.extend((0..9).map(|p| entry(1.0, &format!("orders {p}"), Tone::Output)));
        let shown: Vec<_> = timeline.iter().map(Line::Entry).collect();
        assert_eq!(lines(&timeline), shown);
    }
}
