//! The times in which messages may have waited inside a program's client.
//!
//! A client sends nothing for a partition without a leader. If its messages expire meanwhile, or have timestamps of their
//! own, the frames are those of a program that had nothing to send.

use client::TopicPartition;
use history::outage::MIN_OUTAGE;
use wire::sans_io::Nanos;
use world::SimTime;

/// A time throughout which a program's messages did wait, or would have waited.
#[derive(Clone, Debug)]
pub struct UnseenWait {
    /// The first partition that was affected.
    pub partition: TopicPartition,
    pub from: SimTime,
    pub to: SimTime,
}

impl UnseenWait {
    pub fn length(&self) -> Nanos {
        self.to.since(self.from)
    }

    pub fn seconds(&self) -> f64 {
        self.length().0 as f64 / 1e9
    }

    /// Describes the wait, with times that count from `origin`.
    pub fn describe(&self, program: &str, origin: SimTime) -> String {
        format!(
            "{program} may have waited up to {:.1} s for {} from {:.1} s, with messages inside its client library",
            self.seconds(),
            self.partition,
            self.from.since(origin).0 as f64 / 1e9
        )
    }
}

#[derive(Clone, Default)]
pub(super) struct UnseenWaits {
    latest: Option<UnseenWait>,
    longest: Option<UnseenWait>,
}

impl UnseenWaits {
    /// Adds a time that ends now, and merges it with the previous one if they touch.
    pub fn add(&mut self, partition: &TopicPartition, from: SimTime, now: SimTime) {
        if now.since(from) < MIN_OUTAGE {
            return;
        }
        let wait = match self.latest.take().filter(|latest| from <= latest.to) {
            Some(latest) => UnseenWait { from: from.min(latest.from), to: now, ..latest },
            None => UnseenWait { partition: partition.clone(), from, to: now },
        };

        if self.longest.as_ref().is_none_or(|longest| longest.length() < wait.length()) {
            self.longest = Some(wait.clone());
        }
        self.latest = Some(wait);
    }

    pub fn longest(&self) -> Option<&UnseenWait> {
        self.longest.as_ref()
    }
}
