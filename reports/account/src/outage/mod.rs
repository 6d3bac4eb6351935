//! Outages: intervals in which a client was refused, stalled or fell behind, with their causes.

mod text;

pub use text::{because, clauses, concerns, describe, grouped, observed, others, proof, subject, summary};

use crate::{Cause, CauseKind, Proof, RemedyReport};

/// The number of groups of outages that a report shows in full.
pub const MAX_SHOWN: usize = 5;

/// Returns true if `part` is more than half of `whole`.
///
/// A report names a link of a chain, an error or the reason under a headline only if it accounts for most of the time or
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
    /// The changes with which the same seed was run again: those of the settings that the causes name, whatever their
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

    /// Returns `failed` without the messages whose errors belong to another phase than the main one.
    pub fn failed_of_main_phase(&self) -> u64 {
        let refused: u64 = self.phases.iter().map(|phase| phase.refused).sum();
        self.failed - refused + self.main_phase().map_or(0, |phase| phase.refused)
    }

    /// Returns the phase that explains the errors of most messages, or else the longest one with the most certain cause.
    pub fn main_phase(&self) -> Option<&OutagePhase> {
        if let Some(phase) = self.phases.iter().find(|phase| is_most(phase.refused, self.unsuccessful())) {
            return Some(phase);
        }
        let is_proved = |phase: &OutagePhase| phase.causes.last().is_some_and(|root| root.is_proved);
        let key = |phase: &&OutagePhase| ((is_proved(phase), phase.is_explained()), phase.total_seconds);
        let order =
            |a: &&OutagePhase, b: &&OutagePhase| key(a).0.cmp(&key(b).0).then(key(a).1.total_cmp(&key(b).1));
        let longest = self.phases.iter().rev().max_by(order)?;

        // The wait for a follower's removal decides nothing if the ISR is too small afterwards.
        let is_decisive = |phase: &&OutagePhase| {
            phase.causes.last() == longest.causes.last()
                && phase.causes.first().is_some_and(|cause| cause.kind == CauseKind::BelowMinIsr)
                && longest.causes.first().is_some_and(|cause| {
                    matches!(cause.kind, CauseKind::FollowerSession | CauseKind::FollowerLag)
                })
                && longest.causes.iter().all(|cause| cause.setting.is_none())
        };
        self.phases.iter().filter(is_decisive).max_by(order).or(Some(longest))
    }

    /// Returns the chain of causes of the main phase.
    pub fn causes(&self) -> &[Cause] {
        self.main_phase().map_or(&[], |phase| &phase.causes)
    }

    /// Returns the time of the main phase, if its chain accounts for neither most of the time nor most of the messages.
    pub fn partial_seconds(&self) -> Option<f64> {
        let main = self.main_phase().filter(|main| !is_most(main.refused, self.unsuccessful()))?;
        // A wait for one fault passes through several phases, as while a broker is down, starts and catches up.
        let has_root = |phase: &&OutagePhase| {
            phase.causes.last().zip(main.causes.last()).is_some_and(|(root, own)| root.is_like(own))
        };
        let millis = |phase: &OutagePhase| (phase.total_seconds * 1e3) as u64;
        let of_root = self.phases.iter().filter(has_root).map(millis).sum();
        let all = self.phases.iter().map(millis).sum();

        let is_partial = all > 0 && !is_most(of_root, all);
        is_partial.then_some(main.total_seconds)
    }

    /// Returns the one cause to name: the last fault that is proved necessary, or else the end of the chain.
    pub fn root(&self) -> Option<&Cause> {
        let end = self.causes().last();
        let last_steps = self.proof.as_ref().map(Proof::last_steps).unwrap_or_default();
        match end {
            Some(end) if last_steps.iter().any(|step| step.is_same_step(end)) => Some(end),
            _ => last_steps.last().copied().or(end),
        }
    }

    /// Returns true if the phases whose causes end at a step or a setting cover at least half of the outage.
    pub fn is_explained(&self) -> bool {
        let seconds = |explained: bool| -> f64 {
            self.phases
                .iter()
                .filter(|phase| phase.is_explained() == explained)
                .map(|phase| phase.total_seconds)
                .sum()
        };
        self.phases.iter().any(OutagePhase::is_explained) && seconds(true) >= seconds(false)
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
    /// The first is what the client waited for, and each further one is the reason for the one before it.
    pub causes: Vec<Cause>,
}

impl OutagePhase {
    /// Returns true if the chain ends at a step or a setting.
    pub fn is_explained(&self) -> bool {
        self.causes.last().is_some_and(Cause::is_root)
    }
}
