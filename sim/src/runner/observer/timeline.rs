//! The timeline: what a class is told, with what comes again and again told once.

use std::cmp::Ordering;

use broker_core::event::Event;
use reports::{TimelineEntry, Tone};

use super::Observer;
use crate::world::SimTime;

/// Partitions of a coordinators' topic that changed at one instant for one reason, and their line in the timeline.
#[derive(Clone, Debug)]
pub(super) struct InternalChanges {
    at: SimTime,
    topic: String,
    reason: &'static str,
    count: u32,
    line: usize,
}

/// So many commits of a transactional id are lines of the timeline.
const COMMITS_TOLD: u32 = 200;

/// The longest text of the timeline, in characters: a hostile client has names of many KiB.
const LONGEST_TEXT: usize = 400;

fn shortened(mut text: String) -> String {
    if let Some((cut, _)) = text.char_indices().nth(LONGEST_TEXT) {
        text.truncate(cut);
        text.push('…');
    }
    text
}

impl Observer {
    /// A line of the timeline.
    pub fn tell(&mut self, at: SimTime, who: &str, text: String, tone: Tone) {
        if self.told {
            if let Some(reel) = self.camera.reel() {
                reel.line(at, who, tone, self.timeline.len());
            }
            self.timeline.push(TimelineEntry {
                at_seconds: self.seconds(at),
                who: shortened(who.to_owned()),
                text: if matches!(tone, Tone::Plain | Tone::Bad) { shortened(text) } else { text },
                tone,
            });
        }
    }

    /// A program that copies for a day commits a transaction each second: the first ones are told.
    pub(super) fn tell_unless_routine(
        &mut self,
        at: SimTime,
        who: &str,
        event: &Event,
        mut text: String,
        tone: Tone,
    ) {
        if let Event::TransactionStateChanged { transactional_id, to: "CompleteCommit", .. } = event {
            let commits = self.commits.entry(transactional_id.clone()).or_default();
            *commits += 1;
            match (*commits).cmp(&COMMITS_TOLD) {
                Ordering::Less => {}
                Ordering::Equal => text.push_str("; later commits of it are not told here"),
                Ordering::Greater => return,
            }
        }
        self.tell(at, who, text, tone);
    }

    /// A coordinators' topic has many partitions that change together: they are one line of the timeline.
    pub(super) fn tell_internal(&mut self, at: SimTime, who: &str, topic: &str, reason: &'static str) {
        if !self.told {
            return;
        }
        let text = |count: u32| {
            let partitions = if count == 1 { "partition" } else { "partitions" };
            format!("{topic}: {count} {partitions} changed ({reason})")
        };
        self.internal.retain(|known| known.at == at);
        let known = self.internal.iter_mut().find(|known| known.topic == topic && known.reason == reason);
        if let Some(known) = known {
            known.count += 1;
            self.timeline[known.line].text = text(known.count);
            return;
        }
        let line = self.timeline.len();
        self.internal.push(InternalChanges { at, topic: topic.to_owned(), reason, count: 1, line });
        self.tell(at, who, text(1), Tone::Plain);
    }

    /// From here on a warning that was told before is news again.
    pub fn forget_warnings(&mut self) {
        self.warned.clear();
    }

    /// What checkers have found since the last call is told.
    #[inline]
    pub(super) fn settle(&mut self, at: SimTime) {
        if self.judge.is_broken() {
            let known = self.judge.settle(at);
            self.tell_findings(at, known);
        }
    }

    /// The findings from one on are new: each is a line of the timeline.
    #[cold]
    #[inline(never)]
    pub(super) fn tell_findings(&mut self, at: SimTime, from: usize) {
        for new in from..self.judge.findings.len() {
            let text = self.judge.findings[new].headline();
            self.tell(at, "checker", text, Tone::Bad);
        }
    }
}
