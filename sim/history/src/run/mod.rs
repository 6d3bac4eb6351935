//! The history of a run: its steps, faults, processes, leaders and members. Waits, films, the explanations of findings and
//! `ctl check` read it. It needs no world, and its size does not depend on the traffic.

mod chain;
mod events;
mod faults;
mod leaders;
mod members;
mod obstructions;
mod share;

use std::collections::BTreeMap;
use std::sync::Arc;

use account::{Cause, CauseKind, CausingStep, VerbKind};
use broker_core::denial::Denial;
use client::{ReportedError, TopicPartition};
use scenario::{ClusterId, Step};
use wire::sans_io::Nanos;
use wire::sorted::SortedMap;
use wire::timer::Timer;
use wire::{ApiKey, ErrorCode};
use world::{FaultKind, ProcId, SimTime, World};

pub(crate) use chain::Chain;
pub use faults::{BLOCKS, Fault, HARMFUL_DELAY, How, LinkChange, LinkFaultKind, Period};
pub(crate) use faults::{GRAVE, a_request};
pub use leaders::Leaders;
pub(crate) use members::GroupHistory;
pub(crate) use obstructions::NodeTraffic;
use share::ErrorStreaks;
pub(crate) use share::{ErrorShares, RECENT};

const MAX_DENIALS: usize = 32;
/// The time after a refusal in which the abort of its transaction fails the other batches.
const ABORT_DELAY: Nanos = Nanos::from_secs(2);

/// Index in [`RunHistory::steps`].
pub(crate) type StepId = usize;

#[derive(Clone, Debug, Default)]
pub struct RunHistory {
    /// The steps that changed something.
    pub(crate) steps: Vec<StepRecord>,
    /// Indexed by process id.
    processes: Vec<ProcessHistory>,
    nobody: ProcessHistory,
    links: Vec<(SimTime, Option<StepId>, LinkChange)>,
    pub(crate) groups: SortedMap<ClusterId, SortedMap<Arc<str>, GroupHistory>>,
    /// The transactional id of each producer id.
    pub(crate) transactional_ids: SortedMap<(ClusterId, i64), Arc<str>>,
    pub(crate) denials: Vec<Denial>,
    /// The quota that each client id has exceeded.
    pub(crate) quotas: SortedMap<Arc<str>, &'static str>,
    /// Whether it was retention that last deleted records of a partition.
    pub(crate) deletions: SortedMap<(ClusterId, TopicPartition), bool>,
    /// The deletions of each topic.
    pub(crate) deleted_topics: SortedMap<(ClusterId, Arc<str>), Vec<SimTime>>,
    /// The last part of a key is the number of earlier topics of the same name.
    leaders: BTreeMap<(ClusterId, TopicPartition, usize), Leaders>,
    /// The step of each intercept, by its rule's id.
    intercepts: Vec<StepId>,
    last_hit: Option<(SimTime, StepId)>,
    /// Processes whose failure has not been inspected yet.
    new_failures: Vec<ProcId>,
    is_finishing: bool,
    /// True while the final recovery takes so long that whatever still waits is an outage, although the steps are over.
    pub is_recovery_slow: bool,
    /// Real nodes report what a step has done to them some time after the step.
    has_real_nodes: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct StepRecord {
    place: CausingStep,
    pub at: SimTime,
    pub verb: VerbKind,
    /// Its line in the timeline.
    pub text: String,
}

impl StepRecord {
    pub fn cause(&self) -> Cause {
        let step = CausingStep { at_seconds: seconds(self.at), ..self.place.clone() };
        Cause { kind: CauseKind::Step, text: self.text.clone(), step: Some(step), ..Cause::default() }
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct ProcessHistory {
    name: Arc<str>,
    host: Option<u32>,
    pub node: Option<(ClusterId, i32)>,
    /// A node's `broker.session.timeout.ms`.
    pub session_timeout: Nanos,
    faults: Vec<Fault>,
    /// The last start, with its step unless it was a restart or the start of the scenario.
    pub start: Option<(SimTime, Option<StepId>)>,
    /// Set if the process ended with an error of its own, until a step ends it.
    pub failure: Option<Failure>,
    /// The reason why a log directory went offline in this incarnation.
    pub offline_dir: Option<String>,
    /// The last time at which a step has changed its clock.
    pub clock_set_at: Option<SimTime>,
    /// The last time at which a leader has denied a fetch of this follower.
    pub fetch_denied_at: Option<SimTime>,
    /// The last timer at whose end a client has closed a connection.
    pub last_timeout: Option<Timer>,
    pub last_error: Option<ErrorSeen>,
    /// The last error other than a timeout or a lost connection.
    pub last_refusal: Option<ErrorSeen>,
    /// The errors of each partition's batches, and under `None` those of all other requests.
    streaks: BTreeMap<Option<TopicPartition>, ErrorStreaks>,
    pub failed_batch: Option<FailedBatch>,
    /// From the start of the last transaction in which a batch has failed, to that failure.
    pub failed_transaction: Option<Period>,
    pub hit: Option<Hit>,
    /// The last poll whose records take time.
    pub work: Option<Work>,
    /// The longest of these polls.
    pub longest_work: Option<Work>,
    /// Its id in its group, in this incarnation.
    pub member: Option<Arc<str>>,
    pub previous_member: Option<Arc<str>>,
    /// The group of its last commit that has failed.
    pub commit_group: Option<Arc<str>>,
    /// Its transactional id, and the start of its last transaction.
    pub transaction: Option<(Arc<str>, SimTime)>,
    /// The last transaction that it has committed in this incarnation.
    pub committed: Option<CommittedTransaction>,
    /// The last time at which its application was held up in a call, and what it waited for.
    pub blocked: Option<(SimTime, Chain)>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct CommittedTransaction {
    pub at: SimTime,
    pub duration: Nanos,
    pub records: usize,
}

#[derive(Clone, Debug)]
pub(crate) struct Failure {
    pub at: SimTime,
    pub error: Option<ReportedError>,
    pub message: String,
    /// The failure and the state that was found right after it.
    pub state: Option<Chain>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct ErrorSeen {
    pub at: SimTime,
    pub api: ApiKey,
    pub error: ErrorCode,
}

#[derive(Clone, Debug)]
pub struct FailedBatch {
    pub at: SimTime,
    pub topic: Arc<str>,
    pub partition: Option<i32>,
    pub error: ErrorCode,
}

impl FailedBatch {
    pub(crate) fn topic_partition(&self) -> Option<TopicPartition> {
        Some(TopicPartition { topic: self.topic.clone(), partition: self.partition? })
    }
}

/// The last request of a client to a broker on which an intercept acted.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Hit {
    pub at: SimTime,
    pub api: ApiKey,
    pub broker: i32,
    pub step: StepId,
    /// The error that it has injected.
    pub error: Option<ErrorCode>,
    /// The longest time for which it holds the client up.
    pub holds: Nanos,
}

/// The processing of the records of one poll.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Work {
    poll: u64,
    pub from: SimTime,
    pub until: SimTime,
    pub records: usize,
}

impl Work {
    pub fn duration(&self) -> Nanos {
        self.until.since(self.from)
    }
}

impl RunHistory {
    pub fn of_real_nodes() -> RunHistory {
        RunHistory { has_real_nodes: true, ..RunHistory::default() }
    }

    /// Records who a process is, before its first event.
    pub fn add_process(&mut self, proc: ProcId, name: &Arc<str>, host: u32, node: Option<(ClusterId, i32)>) {
        let process = self.process_mut(proc);
        (process.name, process.host, process.node) = (name.clone(), Some(host), node);
    }

    pub fn set_session_timeout(&mut self, node: ProcId, timeout: Nanos) {
        self.process_mut(node).session_timeout = timeout;
    }

    pub fn name(&self, proc: ProcId) -> &str {
        &self.process(proc).name
    }

    pub fn named(&self, name: &str) -> Option<ProcId> {
        self.processes().find(|(_, it)| *it.name == *name).map(|(proc, _)| proc)
    }

    pub fn node(&self, cluster: ClusterId, id: i32) -> Option<ProcId> {
        self.processes().find(|(_, it)| it.node == Some((cluster, id))).map(|(proc, _)| proc)
    }

    /// Returns the leaders of the partition that had this name at a time.
    pub fn leaders(&self, cluster: ClusterId, partition: &TopicPartition, at: SimTime) -> Option<&Leaders> {
        self.leaders.get(&self.leaders_key(cluster, partition, at))
    }

    fn leaders_key(
        &self,
        cluster: ClusterId,
        partition: &TopicPartition,
        at: SimTime,
    ) -> (ClusterId, TopicPartition, usize) {
        let deletions = self.deleted_topics.get(&(cluster, partition.topic.clone()));
        (cluster, partition.clone(), deletions.map_or(0, |times| times.partition_point(|it| *it <= at)))
    }

    pub(crate) fn process(&self, proc: ProcId) -> &ProcessHistory {
        self.processes.get(proc.0 as usize).unwrap_or(&self.nobody)
    }

    fn process_mut(&mut self, proc: ProcId) -> &mut ProcessHistory {
        let index = proc.0 as usize;
        if self.processes.len() <= index {
            self.processes.resize_with(index + 1, ProcessHistory::default);
        }
        &mut self.processes[index]
    }

    pub(crate) fn processes(&self) -> impl Iterator<Item = (ProcId, &ProcessHistory)> {
        (0..).map(ProcId).zip(&self.processes)
    }

    pub(crate) fn is_finishing(&self) -> bool {
        self.is_finishing
    }

    pub(crate) fn take_new_failures(&mut self) -> Vec<ProcId> {
        std::mem::take(&mut self.new_failures)
    }

    pub(crate) fn set_failure_state(&mut self, proc: ProcId, state: Chain) {
        if let Some(failure) = &mut self.process_mut(proc).failure {
            failure.state = Some(state);
        }
    }

    pub(crate) fn set_blocked(&mut self, proc: ProcId, at: SimTime, wait: Chain) {
        self.process_mut(proc).blocked = Some((at, wait));
    }

    // --- steps

    /// Records a step that is about to take effect.
    pub fn add_step(&mut self, at: SimTime, step: &Step, path: &[usize], label: &str, text: &str) {
        let Some(record) = self.push_step(at, step.verb.kind(), text) else { return };
        record.place = CausingStep {
            index: step.index,
            label: label.to_owned(),
            path: path.to_vec(),
            ..CausingStep::default()
        };
    }

    /// Records a step of a session, which has no place in a file.
    pub fn add_session_step(&mut self, at: SimTime, verb: VerbKind, text: &str) {
        self.push_step(at, verb, text);
    }

    /// Returns true if steps with this verb act on the cluster. Only those are kept.
    pub fn keeps(verb: VerbKind) -> bool {
        use VerbKind::*;
        !matches!(verb, Wait | Expect | Show | Chaos | Type | Send | Roll)
    }

    fn push_step(&mut self, at: SimTime, verb: VerbKind, text: &str) -> Option<&mut StepRecord> {
        if !RunHistory::keeps(verb) {
            return None;
        }
        self.intercepts.extend((verb == VerbKind::Intercept).then_some(self.steps.len()));
        self.steps.push(StepRecord { place: CausingStep::default(), at, verb, text: text.to_owned() });
        self.steps.last_mut()
    }

    /// Records that the steps are over. What happens to processes from now on is the runner's doing.
    pub fn finish(&mut self) {
        self.is_finishing = true;
    }

    fn last_step(&self) -> Option<StepId> {
        self.steps.len().checked_sub(1).filter(|_| !self.is_finishing)
    }

    pub fn add_disk_fault(&mut self, at: SimTime, proc: ProcId, kind: FaultKind) {
        let fault = Fault::new(How::Disk(kind), proc, at, self.last_step());
        self.process_mut(proc).faults.push(fault);
    }

    /// Notes the end of the faults that disks no longer have.
    pub fn update_disk_faults(&mut self, world: &World) {
        for fault in self.processes.iter_mut().flat_map(|it| &mut it.faults).filter(|it| it.until.is_none()) {
            let How::Disk(kind) = fault.how else { continue };
            if world.disk(world.host_of(fault.proc)).faults().all(|it| it.kind != kind) {
                fault.until = Some(world.now());
            }
        }
    }

    pub fn add_clock_change(&mut self, at: SimTime, proc: ProcId) {
        self.process_mut(proc).clock_set_at = Some(at);
    }
}

impl ProcessHistory {
    pub fn end(&self) -> Option<Fault> {
        self.faults.iter().copied().rfind(Fault::ends_process)
    }

    pub fn paused_at(&self) -> Option<SimTime> {
        self.faults.iter().rfind(|it| it.how == How::Paused).map(|pause| pause.from)
    }

    fn end_faults(&mut self, at: SimTime, ends: impl Fn(How) -> bool) {
        for fault in self.faults.iter_mut().filter(|it| it.until.is_none() && ends(it.how)) {
            fault.until = Some(at);
        }
    }

    /// Returns the error that the client kept getting for most of a wait: for a partition's batches, or else for its other
    /// requests.
    pub fn error_behind(&self, partition: Option<&TopicPartition>, wait: &Period) -> Option<ErrorCode> {
        let error_of = |key: Option<TopicPartition>| self.streaks.get(&key)?.behind(wait);
        error_of(partition.cloned()).or_else(|| error_of(None))
    }

    fn on_error(&mut self, partition: Option<&TopicPartition>, seen: ErrorSeen) {
        // Clients get these in response to their first request in a healthy cluster too.
        if matches!(
            (seen.api, seen.error),
            (_, ErrorCode::MEMBER_ID_REQUIRED)
                | (ApiKey::InitProducerId, ErrorCode::COORDINATOR_LOAD_IN_PROGRESS)
        ) {
            return;
        }
        self.streaks.entry(partition.cloned()).or_default().add(seen.at, seen.error);
        self.last_error = Some(seen);
        if !is_vague(seen.error) {
            self.last_refusal = Some(seen);
        }
    }
}

/// Returns true for an error that says only that an attempt did not succeed.
pub(crate) fn is_vague(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::REQUEST_TIMED_OUT | ErrorCode::NETWORK_EXCEPTION | ErrorCode::UNKNOWN_SERVER_ERROR
    )
}

/// Returns `at - span`, saturating at zero.
pub(crate) fn before(at: SimTime, span: Nanos) -> SimTime {
    SimTime(at.0.saturating_sub(span.0))
}

pub(crate) fn seconds(at: SimTime) -> f64 {
    at.0 as f64 / 1e9
}
