//! An outage as the union of the waits of late messages, and its comparison with the report.

use std::collections::BTreeSet;

use serde_json::Value;
use wire::sans_io::Nanos;
use world::SimTime;

/// A message that waits this long is late.
pub const LATE: Nanos = Nanos::from_secs(1);

/// The report rounds its times to milliseconds.
pub const TOLERANCE_SECONDS: f64 = 0.002;

/// The wait of one late message, or the union of several.
#[derive(Clone, Debug, Default)]
pub struct Outage {
    pub from: SimTime,
    pub to: SimTime,
    /// The time at which the first message became late.
    pub late_at: SimTime,
    pub longest_wait: Nanos,
    pub messages: u64,
    pub failed: u64,
    pub indefinite: u64,
    /// The messages that are late only because their consumer was processing others.
    pub behind: u64,
    pub partitions: BTreeSet<i32>,
    /// True if no event shows the partition of some message, so that the report may name further partitions.
    pub has_unknown_partition: bool,
}

/// Merges the waits that overlap or touch.
pub fn union(mut waits: Vec<Outage>) -> Vec<Outage> {
    waits.sort_by_key(|wait| wait.from);
    let mut outages: Vec<Outage> = Vec::new();
    for wait in waits {
        match outages.last_mut().filter(|last| wait.from <= last.to) {
            Some(last) => last.add(wait),
            None => outages.push(wait),
        }
    }
    outages
}

pub fn seconds(time: Nanos) -> f64 {
    time.0 as f64 / 1e9
}

impl Outage {
    fn add(&mut self, wait: Outage) {
        self.to = self.to.max(wait.to);
        self.late_at = self.late_at.min(wait.late_at);
        self.longest_wait = self.longest_wait.max(wait.longest_wait);
        self.messages += wait.messages;
        self.failed += wait.failed;
        self.indefinite += wait.indefinite;
        self.behind += wait.behind;
        self.partitions.extend(wait.partitions);
        self.has_unknown_partition |= wait.has_unknown_partition;
    }

    pub fn kind(&self) -> &'static str {
        if self.failed + self.indefinite > 0 {
            "refused"
        } else if 2 * self.behind > self.messages {
            "behind"
        } else {
            "stalled"
        }
    }

    pub fn overlaps(&self, reported: &Value, origin: SimTime) -> bool {
        let time = |key: &str| reported[key].as_f64().unwrap();
        time("from_seconds") <= seconds(self.to - origin) + TOLERANCE_SECONDS
            && seconds(self.from - origin) <= time("to_seconds") + TOLERANCE_SECONDS
    }

    /// Returns each key that is wrong in an outage of the report, with its right value.
    pub fn differences(&self, reported: &Value, origin: SimTime) -> Vec<(&'static str, String)> {
        let mut wrong = Vec::new();
        for (key, time) in [
            ("from_seconds", self.from - origin),
            ("to_seconds", self.to - origin),
            ("longest_wait_seconds", self.longest_wait),
        ] {
            if (reported[key].as_f64().unwrap() - seconds(time)).abs() > TOLERANCE_SECONDS {
                wrong.push((key, seconds(time).to_string()));
            }
        }
        for (key, count) in
            [("messages", self.messages), ("failed", self.failed), ("indefinite", self.indefinite)]
        {
            if reported[key] != count {
                wrong.push((key, count.to_string()));
            }
        }
        if reported["kind"] != self.kind() {
            wrong.push(("kind", self.kind().to_owned()));
        }

        let names = reported["partitions"].as_array().unwrap().iter().map(|name| name.as_str().unwrap());
        let named: BTreeSet<i32> =
            names.map(|name| name.rsplit_once('-').unwrap().1.parse().unwrap()).collect();
        let is_right = if self.has_unknown_partition {
            named.is_superset(&self.partitions)
        } else {
            named == self.partitions
        };
        if !is_right {
            wrong.push(("partitions", format!("{:?}", self.partitions)));
        }
        wrong
    }
}
