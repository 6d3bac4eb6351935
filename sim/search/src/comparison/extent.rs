//! Finds an outage again in another run of its seed, and measures it in both.

use account::ledger::UnreadReason;
use account::plain::{counted, thousands};
use account::{OutageKind, OutageReport, RunReport};

use crate::proof::symptom::{NO_TIME, is_event, may_be_same};

/// A change helps if at most this share of the time and of the failed messages is left.
const HELPFUL_SHARE: f64 = 2.0 / 3.0;
/// An outage has not moved if it differs by less than this share, and by less than these seconds. Any change shifts the
/// retries and heartbeats that end a wait.
const NOISE_SHARE: f64 = 0.1;
const NOISE_SECONDS: f64 = 1.0;

/// Returns the outages of a trial that have taken the place of `outage`.
pub fn remains<'a>(
    outage: &OutageReport,
    original: &RunReport,
    trial: &'a RunReport,
) -> Vec<&'a OutageReport> {
    let was_there = |kind: OutageKind| {
        original.outages.iter().any(|it| it.kind == kind && may_be_same(outage, it, original))
    };
    let is_related = |other: &&OutageReport| match outage.kind {
        OutageKind::Reset => is_event(other),
        // A crash or a reset counts against the remedy for a wait only if it is new.
        _ if is_event(other) && !is_event(outage) => !was_there(other.kind),
        // A consumer may be behind for a reason of its own, which a remedy for its stall does not address.
        kind => other.kind != OutageKind::Behind || kind == OutageKind::Behind,
    };
    let origin = |it: &OutageReport| (it.onsets().first().copied(), it.limiting_setting().cloned());
    let is_same = |other: &&OutageReport| {
        let from_seconds = original_time(other.from_seconds, original, trial);
        let other =
            OutageReport { from_seconds, to_seconds: from_seconds + other.seconds(), ..(*other).clone() };

        let is_at = |known: &OutageReport| {
            known.kind == other.kind
                && known.from_seconds <= other.to_seconds
                && from_seconds <= known.to_seconds
        };
        let is_neighbour = |known: &OutageReport| {
            known.client == other.client && is_at(known) && origin(known) != origin(outage)
        };
        may_be_same(outage, &other, original) && (is_at(outage) || !original.outages.iter().any(is_neighbour))
    };
    trial.outages.iter().filter(is_related).filter(is_same).collect()
}

/// Returns the time at which the original run had come as far in its steps as a trial has at `seconds`. A quicker
/// failover ends the step that waits for it sooner, and so moves all later faults.
fn original_time(seconds: f64, original: &RunReport, trial: &RunReport) -> f64 {
    let pairs = original.steps.iter().zip(&trial.steps);
    let mut old_start = 0.0;
    let mut new_start = 0.0;
    for (old, new) in
        pairs.take_while(|(old, new)| old.index == new.index && old.held.and(new.held).is_some())
    {
        if (new_start..new.at_seconds).contains(&seconds) {
            let share = (seconds - new_start) / (new.at_seconds - new_start);
            return old_start + share * (old.at_seconds - old_start);
        }
        old_start = old.at_seconds;
        new_start = new.at_seconds;
    }
    old_start + seconds - new_start
}

/// Returns the time that at least one of these outages covers. A change that only interrupts an outage has not shortened it.
fn covered_seconds(outages: &[&OutageReport]) -> f64 {
    let mut by_start = outages.to_vec();
    by_start.sort_by(|a, b| a.from_seconds.total_cmp(&b.from_seconds));

    let mut seconds = 0.0;
    let mut counted_until = 0.0;
    for outage in by_start {
        seconds += (outage.to_seconds - outage.from_seconds.max(counted_until)).max(0.0);
        counted_until = outage.to_seconds.max(counted_until);
    }
    seconds
}

/// How bad an outage is in one run.
#[derive(Clone, Copy)]
pub struct Extent {
    seconds: f64,
    /// The messages that failed or were skipped.
    failed: u64,
    /// True for a crash or a reset, whose length says nothing.
    pub has_event: bool,
    pub has_ended: bool,
    /// The acknowledged messages that the whole run has lost, or that retention has removed unread.
    lost: u64,
}

impl Extent {
    pub fn of(outages: &[&OutageReport], run: &RunReport) -> Extent {
        let expired = run.ledger.unread.iter().filter(|it| it.reason == UnreadReason::Expired);
        Extent {
            seconds: covered_seconds(outages),
            failed: outages.iter().map(|it| it.unsuccessful()).sum(),
            has_event: outages.iter().any(|it| is_event(it)),
            has_ended: outages.iter().all(|it| it.ended),
            lost: run.clients.values().map(|client| client.lost).chain(expired.map(|it| it.records)).sum(),
        }
    }

    /// Measures only the length of a run's longest outage.
    pub fn of_longest(run: &RunReport) -> Extent {
        let seconds = run.outages.iter().map(OutageReport::seconds).fold(0.0, f64::max);
        Extent { seconds, failed: 0, has_event: false, ..Extent::of(&Vec::from_iter(&run.outages), run) }
    }

    pub fn is_longer_than(self, other: Extent) -> bool {
        self.seconds > other.seconds || !self.has_ended
    }

    pub fn is_gone(self) -> bool {
        self.seconds < NO_TIME && self.failed == 0 && !self.has_event
    }

    pub fn improves_on(self, other: Extent) -> bool {
        let is_milder = self.seconds <= HELPFUL_SHARE * other.seconds
            && self.failed as f64 <= HELPFUL_SHARE * other.failed as f64;
        // An outage that has not ended is shorter only because its run is.
        let is_better =
            self.is_gone() || (is_milder && self.has_ended && !(self.has_event && other.has_event));
        is_better && self.lost <= other.lost
    }

    pub fn is_about(self, other: Extent) -> bool {
        let is_as_long =
            (self.seconds - other.seconds).abs() <= NOISE_SECONDS.min(NOISE_SHARE * other.seconds);
        let fails_as_many = self.failed.abs_diff(other.failed) as f64 <= NOISE_SHARE * other.failed as f64;
        is_as_long && fails_as_many
    }

    /// Returns the figures of [`Self::compared_with`] for a table.
    pub fn cell(self) -> String {
        if self.is_gone() {
            return "none".to_owned();
        }
        let bound = if self.has_ended { "" } else { "over " };
        let failed =
            if self.failed > 0 { format!(", {} failed", thousands(self.failed)) } else { String::new() };
        format!("{bound}{:.1} s{failed}", self.seconds)
    }

    pub fn compared_with(self, before: Extent) -> String {
        let mut text = if self.is_gone() && before.failed == 0 && before.seconds >= 1.0 {
            format!("there is no outage, instead of one of {:.1} s", before.seconds)
        } else if self.is_gone() {
            "there is no outage".to_owned()
        } else if self.has_event && before.has_event {
            "it still happens".to_owned()
        } else if !self.has_ended {
            "the outage lasts until the end of the run".to_owned()
        } else if self.is_about(before) {
            format!("still {:.1} s", self.seconds)
        } else {
            format!("{:.1} s instead of {:.1} s", self.seconds, before.seconds)
        };

        if !self.is_gone() && self.failed != before.failed {
            let messages = counted(
                self.failed,
                if self.has_event { "skipped or failed message" } else { "failed message" },
            );
            text += &format!(", and {messages} instead of {}", before.failed);
        }
        if self.lost > before.lost {
            text += &format!(
                ", but {} instead of {} acknowledged messages are lost or expire unread",
                self.lost, before.lost
            );
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outage_that_is_split_or_shared_counts_each_second_once() {
        let outage =
            |from_seconds, to_seconds| OutageReport { from_seconds, to_seconds, ..Default::default() };
        assert_eq!(covered_seconds(&[&outage(53.0, 84.0), &outage(10.0, 52.0)]), 73.0);
        assert_eq!(covered_seconds(&[&outage(10.0, 30.0), &outage(12.0, 20.0), &outage(25.0, 35.0)]), 25.0);
    }
}
