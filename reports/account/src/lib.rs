//! The account of a run: its verdict and findings as data, with the sentences that all outputs share.
//!
//! The simulator fills in a [`RunReport`], and the crate `reports` renders it. Every command lists what it was asked
//! for as [`Check`]s, which give its [`Verdict`].
//!
//! This crate is internal to Highwater and has no stable API. The crate `highwater` has the library API.

mod answer;
mod cause;
mod check;
pub mod condense;
pub mod coverage;
mod finding;
mod invariant;
pub mod ledger;
pub mod logged_errors;
mod mirror;
pub mod outage;
pub mod plain;
mod problem;
mod program;
pub mod proof;
pub mod related;
pub mod replay;
mod run_checks;
pub mod scope;
pub mod snapshot;
mod spans;
pub mod suite;
mod unsettled;
mod verb;
mod verdict;
mod verdict_line;
mod what_if;
pub mod withheld;

use std::collections::BTreeMap;

pub use answer::Answer;
pub use cause::{Cause, CauseKind, CausingStep, Setting};
pub use check::{Check, Remark, UNFINISHED};
pub use finding::{Finding, Fix, OUTAGE, Severity, leading_outage};
pub use invariant::{
    Extreme, INVARIANT, InvariantCounts, InvariantKind, InvariantOutcome, InvariantReport, OutcomeKind, Side,
    Watched, invariant_title,
};
pub use mirror::{CopyCounts, FailoverReads, FailoverReport, GroupFailover, MirrorReport, MissedRecords};
pub use outage::{OutageKind, OutagePhase, OutageReport};
pub use problem::{Problem, ProblemKind};
pub use program::{
    Crash, DeliveryReport, FinalState, InputOutcome, InputTimes, Outcomes, PlaceRole, ProgramReport,
    ProgramWarning, ResultContent,
};
pub use proof::{Proof, Unproved};
pub use run_checks::warning_check;
pub use spans::{Leadership, ReplicaPhase, RibbonRow, Spans};
pub use unsettled::Unsettled;
pub use verb::VerbKind;
pub use verdict::Verdict;
pub use verdict_line::Declared;
pub use what_if::{ComparedRow, FinalCheck, SideBySide, WhatIfReport};

/// The `actor` of the timeline entries and decisive events that report a violation.
pub const CHECKER: &str = "checker";

/// The complete result of a run.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct RunReport {
    /// The scenario's file name without `.json`.
    pub scenario: String,
    /// The path of that file, if the user has named one.
    pub file: Option<String>,
    pub variant: Option<String>,
    pub title: String,
    /// The question that the scenario answers.
    pub about: Option<String>,
    pub seed: u64,
    /// The run's digest (`b3…`); empty for real nodes.
    pub digest: String,
    /// The worst verdict of [`RunReport::checks`].
    pub verdict: Verdict,
    /// The reason for a verdict other than `pass`, unless a violation explains it. One sentence or a few
    /// lines.
    pub reason: Option<String>,
    /// What the cluster was still waiting for when the run ended.
    pub unsettled: Unsettled,
    /// The cause of an unmet expectation, or of a cluster that did not recover.
    pub proof: Option<Proof>,
    /// The reason why a finding, an outage or the verdict has no proof, or an incomplete one.
    pub unproved: Option<Unproved>,
    pub what_if: Option<WhatIfReport>,
    /// Virtual duration of the run.
    pub virtual_seconds: f64,
    /// Wall-clock duration of the run.
    pub wall_seconds: f64,
    /// Number of events processed.
    pub events: u64,
    /// Number of frames delivered.
    pub frames: u64,
    /// Total size of the delivered frames.
    pub frame_bytes: u64,
    /// The names of the clusters, if the scenario has `clusters`.
    pub clusters: Vec<String>,
    pub steps: Vec<StepReport>,
    pub violations: Vec<ViolationReport>,
    /// The scenario's own invariants, in the order of the file, and then the closures.
    pub invariants: Vec<InvariantReport>,
    /// In the order of their start. Empty with real nodes.
    pub outages: Vec<OutageReport>,
    pub ledger: ledger::LedgerReport,
    pub scope: scope::Scope,
    /// By client name.
    pub clients: BTreeMap<String, ClientReport>,
    /// The programs that were started, by client name. A run that did not reach its end has only those that crashed.
    pub programs: BTreeMap<String, ProgramReport>,
    /// The groups that a coordinator knew at the end, by name.
    pub groups: BTreeMap<String, GroupReport>,
    /// The topics that mirrors copy, without the mirrors' own.
    pub mirrors: Vec<MirrorReport>,
    /// Every effective option, by name.
    pub options: BTreeMap<String, String>,
    /// The events of the run in human-readable form.
    pub timeline: Vec<TimelineEntry>,
    /// The leaders and ISRs over time, for the terminal's ribbons. JSON output omits them.
    pub spans: Spans,
    /// The partition that shows the run best: that of its first finding, or else the first that has changed.
    pub pictured: Option<String>,
    /// The final state of the partitions.
    pub partitions: Vec<PartitionReport>,
    pub coverage: coverage::Coverage,
    /// Warnings about the scenario file, such as likely misspellings.
    pub warnings: Vec<String>,
    /// The command that reproduces the run.
    pub reproduce: String,
    /// The steps that `chaos` generated, in order.
    pub schedule: Vec<ScheduledStep>,
}

impl RunReport {
    /// True if the run used real nodes. Such a run has no frame counts, and no digest because it is not
    /// repeatable.
    pub fn is_live(&self) -> bool {
        self.digest.is_empty()
    }
}

/// A step generated by `chaos`, in the form of the scenario format.
#[derive(Clone, Debug, PartialEq)]
pub struct ScheduledStep {
    /// Index of the generating `chaos` step in the file's list of steps.
    pub chaos: usize,
    /// The number of `chaos` steps that had ended before, which tells the rounds of a `repeat` apart. It is in no JSON.
    pub chaos_number: u32,
    /// Virtual seconds since the `chaos` step started; exact to the nanosecond.
    pub at_seconds: f64,
    pub step: serde_json::Value,
}

#[derive(Clone, Debug, PartialEq, Default)]
pub struct StepReport {
    /// Index of the step in the file.
    pub index: usize,
    pub verb: VerbKind,
    /// Time at which the step ended, in virtual seconds.
    pub at_seconds: f64,
    /// Whether the step succeeded; `None` if it was not run.
    pub held: Option<bool>,
    /// True for an optional expectation whose condition did not hold. It is in no JSON.
    pub gave_up: bool,
    /// True for a step of a what-if that did not hold, and did not have to.
    pub is_set_aside: bool,
    /// The observed state, or the reason for the failure.
    pub detail: String,
    /// A command's output.
    pub output: Option<CommandOutput>,
    /// Line of the step in the file.
    pub line: usize,
    /// Description for the timeline.
    pub text: String,
    /// The scenario's explanatory note on the step.
    pub note: Option<String>,
    /// The section heading above the step.
    pub section: Option<String>,
}

impl StepReport {
    pub fn fails_run(&self) -> bool {
        self.held == Some(false) && !self.is_set_aside
    }
}

/// The output of a command.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct CommandOutput {
    pub stdout: String,
    pub stderr: String,
    /// Exit status; `None` while the command is running in the background.
    pub exit: Option<i32>,
}

/// A violation found by a checker.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ViolationReport {
    /// Name of the checker.
    pub name: String,
    /// The violation in plain words, as a clause.
    pub claim: String,
    /// True if `finally.violations` requires it, or another violation of the same event.
    pub is_expected: bool,
    /// True if the configuration guarantees that this cannot happen.
    pub guaranteed: bool,
    /// The exemption, if the guarantee does not apply.
    pub reason: Option<String>,
    /// The events that show `reason` for the first of the records, as sentences.
    pub evidence: Option<String>,
    /// Time of detection, in virtual seconds.
    pub at_seconds: f64,
    /// The affected partition or client, the quorum, or the name of a broken invariant.
    pub subject: String,
    /// The name of its cluster, if the scenario has `clusters`.
    pub cluster: Option<String>,
    /// At most five sentences that name the message, offset, epoch and nodes.
    pub explanation: String,
    /// Number of occurrences of this kind on this subject.
    pub count: u64,
    /// The key events and a remedy, if the violation was analyzed.
    pub analysis: Option<ExplanationReport>,
    pub proof: Option<Proof>,
}

impl ViolationReport {
    /// The predicate of a violation that fails a run because nothing allows it.
    pub const BROKEN_GUARANTEE: &str = "violates a guarantee of this configuration";

    /// Says whether Kafka rules the violation out, and otherwise why not.
    pub fn guarantee(&self) -> String {
        match (&self.reason, self.guaranteed) {
            (_, true) => "guarantee broken".to_owned(),
            (Some(reason), false) => format!("not guaranteed: {reason}"),
            (None, false) => "not guaranteed".to_owned(),
        }
    }
}

/// The explanation of a violation.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ExplanationReport {
    /// What happened, in one or two sentences.
    pub summary: String,
    /// The time at which a lost message went, which a checker may see only at the end of the run.
    pub lost_at_seconds: Option<f64>,
    /// The key events in chronological order.
    pub rows: Vec<KeyEventRow>,
    /// A change that would have prevented the violation.
    pub remedy: Option<RemedyReport>,
}

/// A key event in the explanation of a violation.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct KeyEventRow {
    pub at_seconds: f64,
    /// The node or client concerned.
    pub actor: String,
    pub event: String,
    /// The offsets concerned; empty if there are none.
    pub offsets: String,
}

/// A change that would have prevented a violation.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct RemedyReport {
    /// Description of the change.
    pub text: String,
    /// The changed settings, such as `topic purchases: flush.messages=1`.
    pub settings: Vec<String>,
    /// What the change costs or endangers, as a clause without a capital or a full stop.
    pub risk: Option<String>,
    /// Whether the violation disappears, or the outage is much shorter, when the same seed runs with these settings;
    /// `None` if that was not tried.
    pub helps: Option<bool>,
    /// The command that repeats the trial, if a command repeats the original run.
    pub command: Option<String>,
}

/// Statistics of one client.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ClientReport {
    /// Messages produced.
    pub sent: u64,
    pub acked: u64,
    /// Messages that were definitely not written.
    pub failed: u64,
    /// Messages that may or may not have been written.
    pub indefinite: u64,
    /// Messages that were acknowledged and then lost.
    pub lost: u64,
    /// Copies beyond the first.
    pub duplicated: u64,
    /// Records received.
    pub received: u64,
    /// Records that were fully processed.
    pub processed: u64,
    /// Transactions committed.
    pub committed: u64,
    /// Transactions aborted.
    pub aborted: u64,
    /// The name of the error of the last failed attempt to send, or of the one that ended the client.
    pub last_error: Option<String>,
    /// Median, 99th percentile and highest latency of acknowledgements, in milliseconds.
    pub latency_ms: Option<[f64; 3]>,
    /// Acknowledged messages in each second of the steps.
    pub acked_each_second: Vec<u64>,
}

/// The final state and statistics of a consumer group.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct GroupReport {
    /// Kafka's name for the group state.
    pub state: String,
    pub members: u64,
    /// Number of generations since the group was created.
    pub rebalances: u64,
    /// Committed offsets by partition.
    pub committed: BTreeMap<String, i64>,
    /// Records between the committed offsets and the high watermarks.
    pub lag: i64,
    /// Records processed.
    pub processed: u64,
    /// Records processed more than once.
    pub reprocessed: u64,
    /// Records that the group will never process, except those that were deleted on purpose.
    pub missed: u64,
}

/// A line of the timeline.
#[derive(Clone, Debug, PartialEq)]
pub struct TimelineEntry {
    pub at_seconds: f64,
    /// The source of the entry: a node, a client or a step (`step 3`).
    pub actor: String,
    pub text: String,
    pub tone: Tone,
    pub kind: EntryKind,
}

/// What a timeline entry reports, for code that selects or orders entries. It is in no output.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryKind {
    Step(VerbKind),
    FailedStep,
    Node(NodeChange),
    /// A change of one partition, or of several of an internal topic.
    Partition {
        /// False for an internal topic, whose entry does not tell.
        changes_leader_or_isr: bool,
        cause: Option<NodeChange>,
    },
    /// The nodes and topics with which a cluster starts.
    Layout,
    /// A change of the quorum, topic, group or transaction that the text names, whichever node reports it.
    Cluster,
    /// A line that a client logs while it keeps trying.
    ClientWarning,
    /// A detail of the protocol, a line that a program prints, or what a step implies.
    Routine,
    Other,
}

/// A change of whether a node serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeChange {
    Started,
    Unfenced,
    Fenced,
    ShuttingDown,
}

/// The style of a timeline entry in a terminal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tone {
    /// A step of the scenario.
    Step,
    /// An explanatory note from the scenario.
    Note,
    /// A heading.
    Section,
    /// A line that a command printed.
    Output,
    /// A routine event.
    Plain,
    /// The orderly exit of a client after the last step, and what that does to its group.
    Closing,
    /// An improvement, such as a leader election or an ISR expansion.
    Good,
    /// A degradation, such as a fenced broker, an ISR shrink or a rejected request.
    Bad,
}

/// The state of a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionReport {
    /// Topic and index, such as `purchases-0`.
    pub partition: String,
    /// `None` if the partition has no leader.
    pub leader: Option<i32>,
    pub leader_epoch: i32,
    /// In assignment order.
    pub replicas: Vec<i32>,
    pub isr: Vec<i32>,
    /// Eligible leader replicas.
    pub elr: Vec<i32>,
    /// The leader's log end offset.
    pub log_end: Option<i64>,
    /// The leader's high watermark.
    pub high_watermark: Option<i64>,
}
