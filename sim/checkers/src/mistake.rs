//! The mistakes that a program's frames can prove, and the way to avoid each.

use crate::Checker;

pub const MORE_TIME: &str = "If it needs more time, raise finally.within, or --within of `highwater test`.";
pub const NEEDS_TIMEOUT: &str = "The call needs a timeout, or a shorter one.";

/// The cause of a finding about a program. Films have these names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mistake {
    /// An HTTP request has a result in one place and none in another.
    DualWrite,
    /// A service ended after it had accepted an HTTP request, and before the result was complete.
    AnsweredBeforeResult,
    /// A service accepted an HTTP request during a fault of a dependency, and made no result.
    AcceptedDespiteFault,
    CommitBeyondFetched,
    StartedAtLatest,
    AbortWithoutRewind,
    /// A transaction was committed without a response, and its inputs were processed again.
    AssumedAbort,
    OffsetsOutsideTransaction,
    WeakAcks,
    /// A record was refused or got no response, and was not sent again.
    FailureIgnored,
    ExitWithoutFlush,
    CommitBeforeResult,
    /// The consumer of a share group accepted an input whose result was not complete.
    AcknowledgedBeforeResult,
    /// An input was committed with results in some places and without those in others.
    PartialResults,
    /// An input without a result was committed, and a dependency had a fault since its fetch.
    CommitDespiteFault,
    /// After a failed send, the input went to a topic that the delivery does not name and the program does not read.
    Parked,
    /// A producer stated that a message was sent before it was acknowledged.
    StatedBeforeAck,
    ReadUncommitted,
    RetryWithoutIdempotence,
    /// The application itself sent a record again whose outcome it did not know.
    SentAgain,
    /// A leader refused the retry of a batch that it had, and the idempotent producer wrote it again in a new epoch.
    RetryRefused,
    /// An idempotent producer gave two different batches one sequence number, so the second was never appended.
    SequenceReused,
    CommitOneShort,
    /// Work on a partition went on after the partition was revoked.
    FormerOwner,
    CommitWentBack,
    /// An input was fetched again because its offset was not committed, and its result was repeated.
    Redelivery,
    /// As `Redelivery`, for results that a Kafka transaction may not cover.
    NotIdempotent,
    /// A program has stalled after a request whose failure was retriable, and that was never repeated.
    NotRetried,
    /// A program still waits for a dependency that will never respond.
    NoTimeout,
    CrashLoop,
    Exited,
    PollInterval,
    /// The program was still working when the time was over.
    Slow,
    /// An outside client has not reached an input yet.
    Behind,
    /// The cluster is the cause, and not the program.
    Cluster,
    /// The frames prove no cause.
    #[serde(other)]
    Unknown,
}

impl Mistake {
    /// Returns the condition under which the library may be at fault, if the frames look the same in both cases.
    pub fn library_is_suspect_if(self, checker: Checker) -> Option<&'static str> {
        use Mistake::*;
        match self {
            RetryWithoutIdempotence if checker == Checker::ReorderedResult => {
                Some("the program allows only one request in flight, which also keeps the order")
            }
            CommitBeyondFetched | CommitWentBack => {
                Some("the program does that already, or leaves the offsets to its library")
            }
            StartedAtLatest
            | AbortWithoutRewind
            | AssumedAbort
            | FailureIgnored
            | ExitWithoutFlush
            | CommitBeforeResult
            | AcknowledgedBeforeResult
            | StatedBeforeAck
            | SentAgain
            | FormerOwner => Some("the program does that already"),
            _ => None,
        }
    }

    /// Returns the sentence that follows the facts in a report.
    pub fn advice(self) -> Option<&'static str> {
        Some(match self {
            Mistake::DualWrite => {
                "Writes to two places are not atomic: store the second in an outbox, in the transaction of the first, and keep it there until it is acknowledged."
            }
            Mistake::AnsweredBeforeResult => {
                "Accept a request only once its result is acknowledged, or is in an outbox that keeps it until then."
            }
            Mistake::AcceptedDespiteFault => {
                "If a call to a dependency fails, repeat it, or answer with an error."
            }
            Mistake::CommitBeyondFetched => {
                "Commit the offset of the last processed record plus one, and no more."
            }
            Mistake::StartedAtLatest => "Set auto.offset.reset=earliest.",
            Mistake::AbortWithoutRewind => "After an abort, seek back to the committed offsets.",
            Mistake::AssumedAbort => {
                "A commit without a response may have succeeded: repeat it, or continue at the offsets that the coordinator returns."
            }
            Mistake::OffsetsOutsideTransaction => {
                "Commit the offsets in the transaction that has the results, with sendOffsetsToTransaction."
            }
            Mistake::WeakAcks => "Set acks=all.",
            Mistake::FailureIgnored => {
                "Check the outcome of every send; if one has failed, send it again or stop."
            }
            Mistake::ExitWithoutFlush => {
                "Flush the producer and check the outcome of every send before the last commit and before exiting."
            }
            Mistake::CommitBeforeResult => {
                "Commit or store an offset only after the results of all records before it are complete."
            }
            Mistake::AcknowledgedBeforeResult => {
                "Acknowledge a record only after its results are complete. With implicit acknowledgement, the next poll, commit or close accepts all records of the last poll."
            }
            Mistake::PartialResults => {
                "Writes to two places are not atomic: after a failure or a redelivery, make every result that may be missing, or use an outbox."
            }
            Mistake::CommitDespiteFault => {
                "If a call to a dependency fails, repeat it, or stop without committing the offset."
            }
            Mistake::Parked => "If the topic is for retries, the program must consume it.",
            Mistake::NotIdempotent => {
                "Kafka delivers such records again: make the handler idempotent, for example with a unique key."
            }
            Mistake::StatedBeforeAck => "Consider a message sent only after its acknowledgement.",
            Mistake::ReadUncommitted => "Set isolation.level=read_committed.",
            Mistake::RetryWithoutIdempotence => "Set enable.idempotence=true.",
            Mistake::SentAgain => {
                "A send without an acknowledgement may have succeeded: leave retries to an idempotent producer."
            }
            Mistake::RetryRefused => {
                "Use transactions. If the leader had restarted, this is Kafka's bug A52, which max.in.flight.requests.per.connection=1 avoids too."
            }
            Mistake::SequenceReused => {
                "Try another version of the library, and report this run to its authors."
            }
            Mistake::CommitOneShort => "Commit the offset of the last processed record plus one.",
            Mistake::FormerOwner => {
                "When partitions are revoked or lost, finish or drop their records; only a transaction with the consumer's group metadata fences an instance that has not noticed."
            }
            Mistake::CommitWentBack => {
                "Commit only the partitions that the instance owns, and never an older offset."
            }
            Mistake::Redelivery => {
                "Kafka delivers such records again: make the handler idempotent, or commit results and offsets in one transaction."
            }
            Mistake::NotRetried => {
                "Unless the library has reported the failure to the program, try another version, and report this run to its authors."
            }
            Mistake::NoTimeout => NEEDS_TIMEOUT,
            Mistake::CrashLoop => "Handle the error, or set aside a record that cannot be processed.",
            Mistake::Exited => {
                "Keep the program running, or exit with a code other than 0: a program that exits with 0 is never \
                 restarted."
            }
            Mistake::PollInterval => "Process fewer records between polls, or raise max.poll.interval.ms.",
            Mistake::Slow => MORE_TIME,
            Mistake::Behind => "Raise \"within\" if it needs more time.",
            Mistake::Cluster | Mistake::Unknown => return None,
        })
    }
}
