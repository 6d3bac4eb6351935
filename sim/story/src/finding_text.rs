//! The wording of programs' mistakes, and of the steps in a lane.

use history::film::format::{Action, DependencyFault, Mistake};
use scenario::Checker;
use serde::Serialize;

use crate::run::Lane;
use crate::spans::Micros;

/// Returns what has become of a message, as a predicate.
pub(crate) fn harm(checker: Option<Checker>, is_input: bool) -> &'static str {
    match (checker, is_input) {
        (Some(Checker::MissingResult), true) => "has no result",
        (Some(Checker::MissingResult), false) => "is lost",
        (Some(Checker::DuplicateResult), true) => "has a duplicate result",
        (Some(Checker::DuplicateResult), false) => "is duplicated",
        (Some(Checker::ReorderedResult), _) => "is out of order",
        (Some(Checker::WrongResult), _) => "has a wrong result",
        (Some(Checker::WrongRoute), _) => "took the wrong route",
        (Some(Checker::AbortedInput), _) => "was aborted, yet processed",
        (Some(Checker::NoProgress), _) => "is never finished",
        _ => "was handled wrongly",
    }
}

/// Returns what a program did wrong, as a predicate.
pub(crate) fn mistake(mistake: Mistake) -> Option<&'static str> {
    Some(match mistake {
        Mistake::CommitBeyondFetched => "committed an offset beyond what it had fetched",
        Mistake::StartedAtLatest => "began to read at the end of the log",
        Mistake::AbortWithoutRewind => "aborted a transaction and did not rewind",
        Mistake::AssumedAbort => "took a committed transaction for aborted",
        Mistake::OffsetsOutsideTransaction => "left its offsets out of the transaction",
        Mistake::WeakAcks => "wrote without acks=all",
        Mistake::FailureIgnored => "ignored a failed send",
        Mistake::ExitWithoutFlush => "exited without flushing its producer",
        Mistake::CommitBeforeResult => "committed the offset too early",
        Mistake::AcknowledgedBeforeResult => "acknowledged the input too early",
        Mistake::PartialResults => "made only some of its results",
        Mistake::CommitDespiteFault => "committed despite a fault of a dependency",
        Mistake::Parked => "left the input in an undeclared topic",
        Mistake::DualWrite => "completed only one of two writes",
        Mistake::AnsweredBeforeResult => "accepted the request before its result was safe",
        Mistake::AcceptedDespiteFault => "accepted the request despite a fault of a dependency",
        Mistake::StatedBeforeAck => "did not wait for the acknowledgement",
        Mistake::ReadUncommitted => "reads with read_uncommitted",
        Mistake::RetryWithoutIdempotence => "retried a send without idempotence",
        Mistake::SentAgain => "sent a record again as a new one",
        Mistake::RetryRefused => "wrote a record again after its retry was refused",
        Mistake::SequenceReused => "reused a sequence number",
        Mistake::CommitOneShort => "committed an offset that is one too low",
        Mistake::FormerOwner => "kept working on a revoked partition",
        Mistake::CommitWentBack => "committed an older offset",
        Mistake::Redelivery | Mistake::NotIdempotent => "processed a redelivered input again",
        Mistake::NotRetried => "never retried a failed request",
        Mistake::NoTimeout => "waits for a call without a timeout",
        Mistake::CrashLoop => "crashes in a loop",
        Mistake::Exited => "exited and was not started again",
        Mistake::PollInterval => "exceeds max.poll.interval.ms",
        Mistake::Slow => "is too slow to catch up",
        Mistake::Behind => "has not caught up",
        Mistake::Cluster | Mistake::Unknown => return None,
    })
}

/// Says what a step shows, for a finding whose cause the frames do not prove.
pub(crate) fn observation(checker: Option<Checker>, decisive: Option<&Action>) -> Option<&'static str> {
    Some(match (checker?, decisive) {
        (Checker::NoProgress, Some(Action::Refused { .. })) => "stalled after a refused send",
        (Checker::NoProgress, _) => "stalled",
        (Checker::MissingResult, Some(Action::Committed { .. })) => "committed its offset anyway",
        _ => return None,
    })
}

/// Returns what happens to a dependency, as a predicate.
fn dependency_fault(fault: DependencyFault) -> String {
    match fault {
        DependencyFault::Down => "goes down".to_owned(),
        DependencyFault::Paused => "is paused".to_owned(),
        DependencyFault::CutOff => "is cut off".to_owned(),
        DependencyFault::CommitResponseLost => "commits, but its response is lost".to_owned(),
        DependencyFault::ResponseLost => "responds, but the response is lost".to_owned(),
        DependencyFault::RequestLost => "misses a request".to_owned(),
        DependencyFault::Hung => "never answers a request".to_owned(),
        DependencyFault::StatementFailed => "aborts a statement".to_owned(),
        DependencyFault::Status(status) => format!("answers a request with {status}"),
    }
}

/// The rows of a lane, from top to bottom.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, strum::IntoStaticStr)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
pub enum Row {
    Input,
    Result,
    Response,
    Commit,
    Process,
}

/// A step as pictures show it.
#[derive(Clone, Debug, Serialize)]
pub struct Mark {
    pub at: Micros,
    pub who: String,
    pub row: Row,
    /// A long and a short one.
    pub labels: [String; 2],
    /// The predicate of `who`.
    pub text: String,
    pub bad: bool,
    pub decisive: bool,
}

impl Lane {
    pub fn marks(&self) -> Vec<Mark> {
        (0..self.steps.len()).map(|index| self.mark(index)).collect()
    }

    /// Returns a clause such as `shop-7 has no result`.
    pub fn harm(&self) -> String {
        format!(
            "{} {}",
            self.message.as_deref().unwrap_or("A record"),
            if self.is_partial {
                "lacks a result"
            } else {
                harm(self.violation.checker(), self.is_of_input())
            }
        )
    }

    pub(crate) fn mark(&self, index: usize) -> Mark {
        let step = &self.steps[index];
        let (row, short, addition, text) = self.words(index);
        let bad = matches!(
            step.action,
            Action::Skipped { .. }
                | Action::Refused { .. }
                | Action::Lost
                | Action::TransactionAborted
                | Action::CommitFailed { .. }
                | Action::Killed
                | Action::Dependency { .. }
                | Action::Exited { .. }
        );
        let labels = [format!("{short}{addition}"), short.to_owned()];
        Mark {
            at: step.at,
            who: step.process.clone(),
            row,
            labels,
            text,
            bad,
            decisive: self.decisive == Some(index),
        }
    }

    /// Returns the row of a step, its short label, the rest of its long label, and its predicate.
    fn words(&self, index: usize) -> (Row, &'static str, String, String) {
        use Action::*;
        let step = &self.steps[index];
        let message = self.message.as_deref().unwrap_or("the record");
        let result = if self.is_of_input() { "the result" } else { message };
        let again = if self.is_repetition(index) { " again" } else { "" };
        let has_peers = self
            .steps
            .iter()
            .any(|it| it.process != step.process && !matches!(it.action, Lost | Called | Dependency { .. }));
        let by = if has_peers { format!(" by {}", step.process) } else { again.to_owned() };
        let plain = |row, label, text: &str| (row, label, String::new(), text.to_owned());
        match &step.action {
            Assigned => (
                Row::Process,
                "assigned",
                format!(" to {}", step.process),
                "is assigned the partition".to_owned(),
            ),
            Fetched => (Row::Input, "fetched", by, format!("fetches {message}{again}")),
            Requested => (Row::Input, "requested", String::new(), format!("is sent the request {message}")),
            Answered { status } => {
                (Row::Commit, "answered", format!(" {status}"), format!("answers with the status {status}"))
            }
            Skipped { to } => (
                Row::Input,
                "skipped",
                format!(": starts at offset {to}"),
                format!("starts at offset {to}, beyond {message}"),
            ),
            Sent { acks: acks @ (0 | 1) } => (
                Row::Result,
                "sent",
                format!("{again} with acks={acks}"),
                format!("sends {result}{again} with acks={acks}"),
            ),
            Sent { .. } => (Row::Result, "sent", by, format!("sends {result}{again}")),
            Printed => (Row::Result, "printed", by, format!("prints {result}{again}")),
            Overtaken { by } => (
                Row::Result,
                "overtaken",
                format!(" by {by}"),
                format!("writes the result for {by}, a later input"),
            ),
            Refused { error } => (Row::Response, "refused", format!(": {error}"), format!("gets {error}")),
            Acknowledged { topic, partition, offset, .. } => (
                Row::Response,
                "acked",
                format!(" at offset {offset}"),
                format!("gets an ack: offset {offset} of {topic}-{partition}"),
            ),
            Lost => (Row::Response, "lost", format!(" by {}", step.process), format!("loses {result}")),
            Stated => {
                (Row::Commit, "stated", " as sent".to_owned(), format!("states that {message} is sent"))
            }
            TransactionCommitted => (
                Row::Result,
                "committed",
                " in a transaction".to_owned(),
                "commits the transaction".to_owned(),
            ),
            TransactionAborted => (
                Row::Result,
                "aborted",
                " with its transaction".to_owned(),
                "aborts the transaction".to_owned(),
            ),
            Committed { offset } => {
                (Row::Commit, "committed", format!(" offset {offset}"), format!("commits offset {offset}"))
            }
            CommitFailed { offset, error } => {
                let outcome = error.as_deref().unwrap_or("not confirmed");
                (
                    Row::Commit,
                    "tried",
                    format!(" offset {offset}: {outcome}"),
                    format!("tries to commit offset {offset}: {outcome}"),
                )
            }
            ShareAcknowledged { how, confirmed } => {
                let doubt = if *confirmed { "" } else { ": not confirmed" };
                let how = how.past_tense();
                (Row::Commit, how, doubt.to_owned(), format!("acknowledges the input as {how}{doubt}"))
            }
            Called => (
                Row::Result,
                "called",
                format!(" {}{again}", step.process),
                format!("accepts a request for {message}{again}"),
            ),
            Dependency { fault } => {
                let text = dependency_fault(*fault);
                (Row::Process, "fault", format!(": {} {text}", step.process), text)
            }
            AskedToStop => plain(Row::Process, "SIGTERM", "gets SIGTERM"),
            Killed => plain(Row::Process, "killed", "is killed"),
            Exited { code } => {
                (Row::Process, "exited", format!(" with code {code}"), format!("exits with code {code}"))
            }
            Other => plain(Row::Process, "other", "takes a step that this version does not know"),
        }
    }
}
