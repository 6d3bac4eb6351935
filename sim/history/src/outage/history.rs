//! The past events that explain a present wait: which step ended a process, cut a link or broke a disk, and what each
//! client and group saw last. Its size depends on the number of steps and processes, not on the traffic.

use std::sync::Arc;

use broker_core::coordinator::{GROUP_TOPIC, TRANSACTION_TOPIC};
use broker_core::denial::Denial;
use broker_core::event::{ChangeReason, Event};
use client::event::TransactionEnd;
use client::{ClientEvent, ReportedError, TopicPartition};
use reports::VerbKind;
use scenario::{ClusterId, Step, Verb};
use wire::sans_io::Nanos;
use wire::sorted::SortedMap;
use wire::{ApiKey, ErrorCode};
use world::intercept::Action;
use world::{FaultKind, ProcEvent, ProcId, SimEventKind, SimTime, World};

use super::cause::Chain;
use super::interval::is_vague;

/// The number of link faults from which old ones are forgotten, and the number of denials that are kept.
const MAX_LINK_FAULTS: usize = 128;
const MAX_DENIALS: usize = 32;
/// The numbers of present and former members that are kept for a group.
const MAX_MEMBERS: usize = 256;
const MAX_DEPARTURES: usize = 16;
/// The time after a step or a rebalance in which an outage is likely to begin.
const EVENTFUL: Nanos = Nanos::from_secs(2);

/// Index in [`History::steps`].
pub(super) type StepId = usize;

#[derive(Clone, Default)]
pub struct History {
    /// The steps that changed something.
    pub(super) steps: Vec<StepRecord>,
    /// Indexed by process id.
    processes: Vec<ProcessHistory>,
    nobody: ProcessHistory,
    pub(super) links: Vec<LinkFault>,
    pub(super) groups: SortedMap<ClusterId, SortedMap<Arc<str>, GroupHistory>>,
    /// The transactional id of each producer id.
    pub(super) transactional_ids: SortedMap<(ClusterId, i64), Arc<str>>,
    pub(super) denials: Vec<Denial>,
    /// The quota that each client id has exceeded.
    pub(super) quotas: SortedMap<Arc<str>, &'static str>,
    /// Whether it was retention that last deleted records of a partition.
    pub(super) deletions: SortedMap<(ClusterId, TopicPartition), bool>,
    /// The last deletion of each topic.
    pub(super) deleted_topics: SortedMap<(ClusterId, Arc<str>), SimTime>,
    /// The last time at which each partition of the coordinators' topics lost its leader.
    pub(super) coordinator_changes: SortedMap<(ClusterId, TopicPartition), CoordinatorChange>,
    /// The last unclean election in each partition.
    pub(super) unclean_elections: SortedMap<(ClusterId, TopicPartition), SimTime>,
    /// The step of each intercept, by its rule's id.
    intercepts: Vec<StepId>,
    last_hit: Option<(SimTime, StepId)>,
    /// Processes whose failure has no causes yet.
    new_failures: Vec<ProcId>,
    last_change: SimTime,
    is_finishing: bool,
}

#[derive(Clone)]
pub(super) struct StepRecord {
    pub index: usize,
    pub label: String,
    /// See [`reports::CausingStep::path`].
    pub path: Vec<usize>,
    pub at: SimTime,
    pub verb: VerbKind,
    /// Its line in the timeline.
    pub text: String,
    /// The arguments of a command.
    pub words: Vec<String>,
    /// The settings that a `start` changes.
    pub settings: Vec<String>,
    /// Whether a `start` gives its process another address.
    pub has_address: bool,
}

#[derive(Clone, Default)]
pub(super) struct ProcessHistory {
    /// The last start, with its step unless it was a restart or the start of the scenario.
    pub start: Option<(SimTime, Option<StepId>)>,
    pub end: Option<Interruption>,
    /// The last step that ended it.
    pub previous_end: Option<StepId>,
    pub pause: Option<Interruption>,
    /// Set if the process ended with an error of its own, until a step ends it.
    pub failure: Option<Failure>,
    /// The last `start` that changed its address.
    pub new_address: Option<StepId>,
    /// The last `wipe` or `restore`.
    pub new_disk: Option<StepId>,
    /// The last step that gave its disk each kind of fault.
    pub disk_faults: Vec<(FaultKind, StepId)>,
    /// The last step that resized its disk.
    pub disk_size: Option<StepId>,
    /// The last time at which its disk was known to be slow.
    pub slow_disk_at: Option<SimTime>,
    /// The reason why a log directory went offline in this incarnation.
    pub offline_dir: Option<String>,
    pub clock: Option<StepId>,
    /// The last time at which a leader has denied a fetch of this follower.
    pub fetch_denied_at: Option<SimTime>,
    pub last_error: Option<ErrorSeen>,
    /// The last error other than a timeout or a lost connection.
    pub last_refusal: Option<ErrorSeen>,
    pub failed_batch: Option<FailedBatch>,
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
    /// The last time at which its application was held up in a call, and the reason.
    pub blocked: Option<(SimTime, Chain)>,
    /// The last time at which its clock was known to be wrong, and by how much.
    pub wrong_clock: Option<(SimTime, Nanos)>,
}

#[derive(Clone, Copy)]
pub(super) struct CoordinatorChange {
    pub at: SimTime,
    /// The id of the broker that was the coordinator until then.
    pub previous: i32,
    pub reason: ChangeReason,
}

#[derive(Clone, Copy)]
pub(super) struct CommittedTransaction {
    pub at: SimTime,
    pub duration: Nanos,
    pub records: usize,
}

/// A time in which a process did not run.
#[derive(Clone, Copy)]
pub(super) struct Interruption {
    pub how: How,
    pub from: SimTime,
    pub until: Option<SimTime>,
    pub step: Option<StepId>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum How {
    Killed,
    Stopped,
    PowerLost,
    Paused,
    /// See [`ProcessHistory::failure`].
    Failed,
    /// It finished its work.
    Exited,
}

#[derive(Clone)]
pub(super) struct Failure {
    pub at: SimTime,
    pub error: Option<ReportedError>,
    pub message: String,
    pub causes: Option<Chain>,
}

#[derive(Clone, Copy)]
pub(super) struct ErrorSeen {
    pub at: SimTime,
    pub api: ApiKey,
    pub error: ErrorCode,
}

#[derive(Clone)]
pub(super) struct FailedBatch {
    pub at: SimTime,
    pub topic: Arc<str>,
    pub partition: Option<i32>,
    pub error: ErrorCode,
}

/// The last request of a client on which an intercept acted.
#[derive(Clone, Copy)]
pub(super) struct Hit {
    pub at: SimTime,
    pub api: ApiKey,
    pub broker: i32,
    pub step: StepId,
    /// The error that it has injected.
    pub error: Option<ErrorCode>,
}

/// The processing of the records of one poll.
#[derive(Clone, Copy)]
pub(super) struct Work {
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

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum LinkFaultKind {
    Cut,
    Reset,
    Changed,
    Unresolved,
}

#[derive(Clone)]
pub(super) struct LinkFault {
    pub kind: LinkFaultKind,
    sides: [Vec<u32>; 2],
    pub step: StepId,
    pub until: Option<SimTime>,
}

impl LinkFault {
    pub(crate) fn is_between(&self, a: u32, b: u32) -> bool {
        let [one, other] = &self.sides;
        (one.contains(&a) && other.contains(&b)) || (one.contains(&b) && other.contains(&a))
    }

    fn is_in_effect(&self, world: &World) -> bool {
        let links = world.links();
        let is_faulty = |a: u32, b: u32| match self.kind {
            LinkFaultKind::Cut => links.blocked(a, b),
            LinkFaultKind::Reset => false,
            LinkFaultKind::Changed => links.spec(a, b) != links.initial(a, b),
            LinkFaultKind::Unresolved => world.is_unresolved(a, b),
        };
        self.sides[0].iter().any(|a| self.sides[1].iter().any(|b| is_faulty(*a, *b) || is_faulty(*b, *a)))
    }
}

#[derive(Clone, Default)]
pub(super) struct GroupHistory {
    /// The last member that joined or left.
    pub change: Option<MemberChange>,
    /// The last members that left, in that order.
    pub departures: Vec<MemberChange>,
    /// The start of the last rebalance.
    pub rebalanced_at: Option<SimTime>,
    /// The members in the order in which they joined.
    pub members: Vec<MemberChange>,
    /// Set once offsets were removed: true if they expired, false if they were deleted.
    pub offsets_expired: Option<bool>,
}

#[derive(Clone)]
pub(super) struct MemberChange {
    pub at: SimTime,
    pub member: Arc<str>,
    pub client_id: Option<Arc<str>>,
    /// The coordinator's reason for a member that left.
    pub reason: Option<Arc<str>>,
}

impl History {
    pub(super) fn process(&self, proc: ProcId) -> &ProcessHistory {
        self.processes.get(proc.0 as usize).unwrap_or(&self.nobody)
    }

    fn process_mut(&mut self, proc: ProcId) -> &mut ProcessHistory {
        let index = proc.0 as usize;
        if self.processes.len() <= index {
            self.processes.resize_with(index + 1, ProcessHistory::default);
        }
        &mut self.processes[index]
    }

    pub(super) fn processes(&self) -> impl Iterator<Item = (ProcId, &ProcessHistory)> {
        (0..).map(ProcId).zip(&self.processes)
    }

    pub(super) fn is_finishing(&self) -> bool {
        self.is_finishing
    }

    pub(super) fn is_eventful(&self, now: SimTime) -> bool {
        now.since(self.last_change) < EVENTFUL
    }

    pub(super) fn take_new_failures(&mut self) -> Vec<ProcId> {
        std::mem::take(&mut self.new_failures)
    }

    pub(super) fn set_failure_causes(&mut self, proc: ProcId, causes: Chain) {
        if let Some(failure) = &mut self.process_mut(proc).failure {
            failure.causes = Some(causes);
        }
    }

    pub(super) fn set_blocked(&mut self, proc: ProcId, at: SimTime, causes: Chain) {
        self.process_mut(proc).blocked = Some((at, causes));
    }

    // --- steps

    /// Records a step that is about to take effect.
    pub fn add_step(&mut self, at: SimTime, step: &Step, path: &[usize], label: &str, text: &str) {
        let words = match &step.verb {
            Verb::Wait(_) | Verb::Expect(_) | Verb::Chaos(_) | Verb::Type(_) | Verb::Roll(_) => return,
            Verb::Command(command) => command.words.clone(),
            _ => Vec::new(),
        };
        let settings = step.setting_changes.iter().flat_map(|it| it.set.keys().chain(&it.unset)).cloned();
        if matches!(step.verb, Verb::Intercept(_)) {
            self.intercepts.push(self.steps.len());
        }
        self.steps.push(StepRecord {
            index: step.index,
            label: label.to_owned(),
            path: path.to_vec(),
            at,
            verb: step.verb.kind(),
            text: text.to_owned(),
            words,
            settings: settings.collect(),
            has_address: step.address.is_some(),
        });
        self.last_change = at;
    }

    /// Records that the steps are over. What happens to processes from now on is the runner's doing.
    pub fn finish(&mut self) {
        self.is_finishing = true;
    }

    fn last_step(&self) -> Option<StepId> {
        self.steps.len().checked_sub(1).filter(|_| !self.is_finishing)
    }

    pub fn add_link_fault(&mut self, kind: LinkFaultKind, sides: [Vec<u32>; 2]) {
        let Some(step) = self.last_step() else { return };
        if self.links.len() >= MAX_LINK_FAULTS
            && let Some(index) = self.links.iter().position(|fault| fault.until.is_some())
        {
            self.links.remove(index);
        }
        self.links.push(LinkFault { kind, sides, step, until: None });
    }

    /// Notes the end of the link faults that are no longer in effect.
    pub fn update_link_faults(&mut self, world: &World) {
        for fault in self.links.iter_mut().filter(|fault| fault.until.is_none()) {
            fault.until = (!fault.is_in_effect(world)).then_some(world.now());
        }
    }

    pub fn add_disk_fault(&mut self, proc: ProcId, kind: FaultKind) {
        let Some(step) = self.last_step() else { return };
        let faults = &mut self.process_mut(proc).disk_faults;
        faults.retain(|(known, _)| std::mem::discriminant(known) != std::mem::discriminant(&kind));
        faults.push((kind, step));
    }

    /// Notes which disks are slow and which clocks are wrong, before a step that may repair them.
    pub fn note_host_faults(&mut self, world: &World) {
        for (proc, process) in (0..).map(ProcId).zip(&mut self.processes) {
            if world.slow_disk(world.host_of(proc)).is_some() {
                process.slow_disk_at = Some(world.now());
            }
            let skew = world.clock_skew(world.host_of(proc)).unsigned_abs();
            if skew > 0 {
                process.wrong_clock = Some((world.now(), Nanos(skew)));
            }
        }
    }

    pub fn add_disk_size(&mut self, proc: ProcId) {
        self.process_mut(proc).disk_size = self.last_step();
    }

    pub fn add_clock_change(&mut self, proc: ProcId) {
        self.process_mut(proc).clock = self.last_step();
    }

    // --- events

    /// Returns true if a process has failed.
    pub(super) fn on_event(
        &mut self,
        at: SimTime,
        proc: ProcId,
        cluster: ClusterId,
        kind: &SimEventKind,
    ) -> bool {
        match kind {
            SimEventKind::Proc(event) => self.on_process_event(at, proc, event),
            SimEventKind::Node(event) => self.on_node_event(at, proc, cluster, event),
            SimEventKind::Intercept(hit) => {
                if let Some(&step) = self.intercepts.get(hit.rule.0 as usize) {
                    self.last_hit = Some((at, step));
                    let error = match &hit.action {
                        Action::Error(codes) => codes.first().copied(),
                        Action::ErrorAfterApplying(code) => Some(*code),
                        _ => None,
                    };
                    self.process_mut(hit.client).hit =
                        Some(Hit { at, api: hit.api, broker: hit.broker, step, error });
                }
            }
            _ => {}
        }
        !self.new_failures.is_empty()
    }

    fn on_process_event(&mut self, at: SimTime, proc: ProcId, event: &ProcEvent) {
        let own_step = self.last_step().filter(|step| self.steps[*step].at == at);
        let step = self.last_hit.filter(|(hit, _)| *hit == at).map(|(_, step)| step).or(own_step);
        let moves = |step: &StepRecord| {
            step.has_address || step.settings.iter().any(|name| name == "advertised.listeners")
        };
        let new_address = own_step.filter(|step| moves(&self.steps[*step]));
        let process = self.process_mut(proc);
        let interruption = |how| Some(Interruption { how, from: at, until: None, step });
        let is_ending = process.end.is_some_and(|end| end.until.is_none());
        match event {
            ProcEvent::Started { .. } => {
                (process.start, process.offline_dir, process.work) = (Some((at, own_step)), None, None);
                (process.new_address, process.committed) = (new_address.or(process.new_address), None);
                process.blocked = None;
                process.previous_end = process.end.and_then(|end| end.step).or(process.previous_end);
                process.previous_member = process.member.take().or(process.previous_member.take());
                for interruption in [&mut process.end, &mut process.pause].into_iter().flatten() {
                    interruption.until.get_or_insert(at);
                }
            }
            ProcEvent::Killed => (process.end, process.failure) = (interruption(How::Killed), None),
            ProcEvent::PowerLost { .. } => {
                (process.end, process.failure) = (interruption(How::PowerLost), None)
            }
            ProcEvent::AskedToStop => (process.end, process.failure) = (interruption(How::Stopped), None),
            ProcEvent::Exited { .. } if !is_ending => process.end = interruption(How::Exited),
            ProcEvent::Halted { reason } | ProcEvent::OpenFailed { reason } => {
                self.on_failure(at, proc, None, reason)
            }
            ProcEvent::Paused => process.pause = interruption(How::Paused),
            ProcEvent::Resumed => process.pause.iter_mut().for_each(|pause| pause.until = Some(at)),
            ProcEvent::Wiped | ProcEvent::Restored { .. } => process.new_disk = own_step,
            ProcEvent::Running | ProcEvent::Exited { .. } => {}
        }
        self.last_change = at;
    }

    fn on_failure(&mut self, at: SimTime, proc: ProcId, error: Option<ReportedError>, message: &str) {
        let process = self.process_mut(proc);
        process.end = Some(Interruption { how: How::Failed, from: at, until: None, step: None });
        self.add_failure(proc, Failure { at, error, message: message.to_owned(), causes: None });
    }

    pub(super) fn add_failure(&mut self, proc: ProcId, failure: Failure) {
        self.process_mut(proc).failure = Some(failure);
        self.new_failures.push(proc);
    }

    fn on_node_event(&mut self, at: SimTime, proc: ProcId, cluster: ClusterId, event: &Event) {
        match event {
            Event::LogDirOffline { dir, reason } => {
                self.process_mut(proc).offline_dir = Some(format!("{dir} is offline ({reason})"));
            }
            Event::GroupMemberJoined { group, member, client_id, .. } => {
                let (member, client_id) = (member.clone(), Some(client_id.clone()));
                self.group_mut(at, cluster, group).on_join(MemberChange {
                    at,
                    member,
                    client_id,
                    reason: None,
                });
            }
            Event::GroupMemberLeft { group, member, reason } => {
                self.group_mut(at, cluster, group).on_leave(at, member, reason)
            }
            Event::GroupStateChanged {
                group,
                to: "PreparingRebalance" | "Assigning" | "Reconciling",
                ..
            } => {
                self.groups.entry(cluster).or_default().entry(group.clone()).or_default().rebalanced_at =
                    Some(at)
            }
            Event::FetchFailed { error, .. } if error.is_denial() => {
                self.process_mut(proc).fetch_denied_at = Some(at)
            }
            Event::TopicDeleted { topic, .. } => _ = self.deleted_topics.insert((cluster, topic.clone()), at),
            Event::OffsetsRemoved { group, expired, .. } => {
                self.group_mut(at, cluster, group).offsets_expired = Some(*expired)
            }
            Event::GroupDeleted { group } => {
                _ = self.group_mut(at, cluster, group).offsets_expired.get_or_insert(false)
            }
            Event::TransactionStateChanged { transactional_id, producer_id, .. } => {
                self.transactional_ids
                    .entry((cluster, *producer_id))
                    .or_insert_with(|| transactional_id.clone());
            }
            Event::LogStartOffsetAdvanced { partition, expired, .. } => {
                self.deletions.insert((cluster, partition.clone()), *expired);
            }
            Event::PartitionChanged { partition, before: Some(before), after, reason }
                if before.leader != after.leader =>
            {
                if after.leader >= 0
                    && !before.isr.contains(&after.leader)
                    && !before.elr.contains(&after.leader)
                {
                    self.unclean_elections.insert((cluster, partition.clone()), at);
                }
                if before.leader >= 0 && matches!(&*partition.topic, GROUP_TOPIC | TRANSACTION_TOPIC) {
                    let change = CoordinatorChange { at, previous: before.leader, reason: *reason };
                    self.coordinator_changes.insert((cluster, partition.clone()), change);
                }
            }
            Event::ClientThrottled { client_id, quota, .. } => {
                _ = self.quotas.insert(client_id.clone(), quota)
            }
            Event::AuthorizationDenied(denial) => {
                if self.denials.len() == MAX_DENIALS {
                    self.denials.remove(0);
                }
                self.denials.push((**denial).clone());
            }
            _ => {}
        }
    }

    fn group_mut(&mut self, at: SimTime, cluster: ClusterId, group: &Arc<str>) -> &mut GroupHistory {
        self.last_change = at;
        self.groups.entry(cluster).or_default().entry(group.clone()).or_default()
    }

    pub(super) fn on_client_event(&mut self, at: SimTime, proc: ProcId, event: &ClientEvent) {
        let process = self.process_mut(proc);
        match *event {
            ClientEvent::BatchRetried { error, .. } => {
                process.on_error(ErrorSeen { at, api: ApiKey::Produce, error })
            }
            ClientEvent::RequestFailed { api, error } => process.on_error(ErrorSeen { at, api, error }),
            ClientEvent::CommitFailed { ref group, error, .. } => {
                process.commit_group = Some(group.clone());
                process.on_error(ErrorSeen { at, api: ApiKey::OffsetCommit, error })
            }
            // The abort that follows a refusal fails the other batches of the transaction with a mere `KafkaException`.
            ClientEvent::BatchFailed { error: ErrorCode::UNKNOWN_SERVER_ERROR, .. }
                if process
                    .failed_batch
                    .as_ref()
                    .is_some_and(|it| !is_vague(it.error) && at.since(it.at) < EVENTFUL) => {}
            ClientEvent::BatchFailed { ref topic, partition, error, .. } => {
                process.failed_batch = Some(FailedBatch { at, topic: topic.clone(), partition, error });
            }
            ClientEvent::Polled(ref polled) if polled.per_record.0 > 0 => {
                let (from, records) = (SimTime(polled.processing_from.0), polled.records.len());
                let until =
                    SimTime(from.0.saturating_add(polled.per_record.0.saturating_mul(records as u64)));
                let work = match process.work.filter(|work| work.poll == polled.poll) {
                    Some(work) => Work { until, records: work.records + records, ..work },
                    None => Work { poll: polled.poll, from, until, records },
                };
                process.work = Some(work);
                if process.longest_work.is_none_or(|longest| longest.duration() <= work.duration()) {
                    process.longest_work = Some(work);
                }
            }
            ClientEvent::GroupJoined { ref member, .. } if process.member.as_ref() != Some(member) => {
                process.previous_member =
                    process.member.replace(member.clone()).or(process.previous_member.take());
            }
            ClientEvent::TransactionBegan { ref transactional_id, .. } => {
                process.transaction = Some((transactional_id.clone(), at));
            }
            ClientEvent::TransactionEnded { end: TransactionEnd::Committed, ref messages, .. } => {
                let duration =
                    process.transaction.as_ref().map_or(Nanos::ZERO, |(_, began)| at.since(*began));
                process.committed = Some(CommittedTransaction { at, duration, records: messages.len() });
            }
            ClientEvent::ConsumerFailed { error, ref message }
            | ClientEvent::ProducerFailed { error, ref message, .. } => {
                self.on_failure(at, proc, Some(error), message);
            }
            _ => {}
        }
    }
}

impl GroupHistory {
    fn on_join(&mut self, change: MemberChange) {
        if self.members.len() == MAX_MEMBERS {
            self.members.remove(0);
        }
        if self.members.iter().all(|known| known.member != change.member) {
            self.members.push(change.clone());
        }
        self.change = Some(change);
    }

    fn on_leave(&mut self, at: SimTime, member: &Arc<str>, reason: &Arc<str>) {
        let index = self.members.iter().position(|known| known.member == *member);
        let client_id = index.and_then(|index| self.members.remove(index).client_id);
        let change = MemberChange { at, member: member.clone(), client_id, reason: Some(reason.clone()) };
        if self.departures.len() == MAX_DEPARTURES {
            self.departures.remove(0);
        }
        self.departures.push(change.clone());
        self.change = Some(change);
    }
}

impl ProcessHistory {
    fn on_error(&mut self, seen: ErrorSeen) {
        // Clients get these in response to their first request in a healthy cluster too.
        if matches!(
            (seen.api, seen.error),
            (_, ErrorCode::MEMBER_ID_REQUIRED)
                | (ApiKey::InitProducerId, ErrorCode::COORDINATOR_LOAD_IN_PROGRESS)
        ) {
            return;
        }
        self.last_error = Some(seen);
        if !is_vague(seen.error) {
            self.last_refusal = Some(seen);
        }
    }
}
