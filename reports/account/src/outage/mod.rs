//! Outages: intervals in which a client was refused, stalled or fell behind, and what it waited for.

mod text;

pub use text::{because, clauses, concerns, describe, grouped, observed, others, subject, summary};

use crate::{Cause, Proof, RemedyReport, Setting};

/// The number of groups of outages that a report shows in full.
pub const MAX_SHOWN: usize = 5;

/// Returns true if `part` is more than half of `whole`.
///
/// A report names a wait, an error or the reason under a headline only if it accounts for most of the time or
/// of the messages that it explains. This function is that rule.
pub fn is_most(part: u64, whole: u64) -> bool {
    part > whole / 2
}

/// An interval in which a producer, a group or a consumer without one did not get its work done.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct OutageReport {
    pub kind: OutageKind,
    /// The process, such as `shop` or `billing.2`. For a group, the member that had the first partition last.
    pub client: String,
    /// The consumer group of the client.
    pub group: Option<String>,
    /// The affected partitions, such as `orders-0`; at most 64.
    pub partitions: Vec<String>,
    pub from_seconds: f64,
    pub to_seconds: f64,
    /// False if the outage lasted until the end of the run, which `to_seconds` then is.
    pub ended: bool,
    /// Messages that were late, failed or skipped.
    pub messages: u64,
    /// Those of `messages` that failed, or that a consumer will never read.
    pub failed: u64,
    /// `failed` of a producer, by Kafka's name of the error.
    pub failed_by_error: Vec<(&'static str, u64)>,
    /// Those of `messages` that the producer gave up on, and that may be in the log all the same.
    pub indefinite: u64,
    /// The longest time for which one message waited.
    pub longest_wait_seconds: f64,
    /// Kafka's name for the error behind most of the failed messages, or else behind most of the time.
    pub error: Option<String>,
    /// The different things that the client waited for, in the order in which they first appeared.
    pub phases: Vec<OutagePhase>,
    pub proof: Option<Proof>,
    /// The changes with which the same seed was run again: those of the settings that its waits have met, whatever their
    /// result, and then another one that has helped.
    pub tried: Vec<RemedyReport>,
}

impl OutageReport {
    pub fn seconds(&self) -> f64 {
        self.to_seconds - self.from_seconds
    }

    /// Returns the first change that has helped.
    pub fn remedy(&self) -> Option<&RemedyReport> {
        self.tried.iter().find(|change| change.helps == Some(true))
    }

    /// The number of `partitions` that are kept.
    pub const MAX_PARTITIONS: usize = 64;

    /// Returns the number of messages that failed, or whose outcome is unknown.
    pub fn unsuccessful(&self) -> u64 {
        self.failed + self.indefinite
    }

    /// Returns the phase with the error of most failed messages, or else the longest one whose wait is known.
    pub fn main_phase(&self) -> Option<&OutagePhase> {
        self.phases_by_weight().first().copied()
    }

    /// Returns the phases, beginning with the main one.
    pub fn phases_by_weight(&self) -> Vec<&OutagePhase> {
        let class = |phase: &OutagePhase| (is_most(phase.refused, self.failed), phase.is_known());
        let mut phases = Vec::from_iter(&self.phases);
        phases.sort_by(|a, b| class(b).cmp(&class(a)).then(b.total_seconds.total_cmp(&a.total_seconds)));
        phases
    }

    /// Returns what the client waited for in the main phase.
    pub fn causes(&self) -> &[Cause] {
        self.main_phase().map_or(&[], |phase| &phase.causes)
    }

    /// Returns [`OutageReport::causes`], followed by the last step that reruns have shown to be necessary.
    pub fn causes_with_step(&self) -> Vec<Cause> {
        crate::proof::with_step(self.causes(), self.proof.as_ref())
    }

    /// Returns the time of the main phase, unless it has nearly all of the time or most of the failed messages.
    pub fn partial_seconds(&self) -> Option<f64> {
        /// A fault passes through short states of its own, as while a broker starts and catches up.
        const NEARLY_ALL: f64 = 0.8;
        let main = self.main_phase().filter(|main| !is_most(main.refused, self.failed))?;
        let all: f64 = self.phases.iter().map(|phase| phase.total_seconds).sum();
        (main.total_seconds < NEARLY_ALL * all).then_some(main.total_seconds)
    }

    /// Returns the seconds at which the faults began that the client has waited for, those of the main phase first.
    pub fn onsets(&self) -> Vec<f64> {
        let links = self.phases_by_weight().into_iter().flat_map(|phase| phase.causes.iter().rev());
        links.flat_map(|link| link.onsets.clone()).collect()
    }

    /// Returns the setting that the client has waited for, if it has waited for no fault. Such an outage may recur.
    pub fn limiting_setting(&self) -> Option<&Setting> {
        self.causes().last()?.setting.as_ref().filter(|_| self.onsets().is_empty())
    }

    /// Returns true if the run shows what the client waited for, or reruns have shown a cause.
    pub fn is_explained(&self) -> bool {
        self.main_phase().is_some_and(OutagePhase::is_known) || self.proof.is_some()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Default, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum OutageKind {
    /// Messages failed.
    Refused,
    /// Messages waited for their acknowledgement, or for a consumer that read nothing.
    #[default]
    Stalled,
    /// A consumer kept reading, but old messages.
    Behind,
    /// A consumer's commits kept failing.
    Uncommitted,
    /// The process had ended with an error.
    Crashed,
    /// A consumer lost its position, and skipped messages or read them again.
    Reset,
}

impl OutageKind {
    /// Returns the kind's name in JSON.
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// The parts of an outage in which the client waited for one thing.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct OutagePhase {
    pub from_seconds: f64,
    pub to_seconds: f64,
    /// Less than the time from `from_seconds` to `to_seconds` if other phases came in between.
    pub total_seconds: f64,
    /// The failed messages whose own error has these causes.
    pub refused: u64,
    /// The first is what the client waited for, and each further one is what held up the one before it.
    pub causes: Vec<Cause>,
}

impl OutagePhase {
    /// Returns false if nothing was found that held the client up.
    pub fn is_known(&self) -> bool {
        self.causes.first().is_some_and(|cause| !cause.is_unknown())
    }
}
