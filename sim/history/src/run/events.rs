//! Enters the events of processes, nodes and clients in the history of a run.

use std::sync::Arc;

use account::VerbKind;
use broker_core::coordinator::{GROUP_TOPIC, TRANSACTION_TOPIC};
use broker_core::event::Event;
use client::event::{TransactionEnd, WarningKind};
use client::{ClientEvent, ReportedError};
use scenario::ClusterId;
use wire::sans_io::Nanos;
use wire::{ApiKey, ErrorCode};
use world::intercept::{Action, Api, Receiver};
use world::{ProcEvent, ProcId, SimEventKind, SimTime};

use super::members::Member;
use super::{
    ABORT_DELAY, BLOCKS, CommittedTransaction, ErrorSeen, FailedBatch, Failure, Fault, GroupHistory,
    HARMFUL_DELAY, Hit, How, MAX_DENIALS, RECENT, RunHistory, StepId, Work, is_vague,
};

impl RunHistory {
    /// Returns true if a process has failed.
    pub fn on_event(&mut self, at: SimTime, proc: ProcId, cluster: ClusterId, kind: &SimEventKind) -> bool {
        match kind {
            SimEventKind::Proc(event) => self.on_process_event(at, proc, event),
            SimEventKind::Node(event) => self.on_node_event(at, proc, cluster, event),
            SimEventKind::Intercept(hit) => self.on_hit(at, hit.client, hit),
            SimEventKind::ObstructionEnded(obstruction) => self.on_obstruction_ended(at, obstruction),
            _ => {}
        }
        !self.new_failures.is_empty()
    }

    pub fn on_hit(&mut self, at: SimTime, client: ProcId, hit: &world::intercept::Hit) {
        let delay = if let Action::Delay { by, .. } = hit.action { by } else { BLOCKS };
        let Some(&step) = self.intercepts.get(hit.rule.0 as usize).filter(|_| delay >= HARMFUL_DELAY) else {
            return;
        };
        let at = at.max(self.steps[step].at);
        self.last_hit = Some((at, step));
        if let Receiver::Node(receiver) = hit.receiver {
            return self.on_node_hit(at, step, hit, receiver);
        }

        let process = self.process_mut(client);
        let how = How::Intercepted(hit.api);
        let error = match &hit.action {
            Action::Error(codes) => codes.first().copied(),
            Action::ErrorAfterApplying(code) => Some(*code),
            _ => None,
        };
        if let (Api::Kafka(api), Receiver::Broker(broker)) = (hit.api, hit.receiver) {
            let fails_at_once = error.is_some() || matches!(hit.action, Action::Drop { close: true, .. });
            let holds = if fails_at_once { RECENT } else { delay };
            process.hit = Some(Hit { at, api, broker, step, error, holds });
        }
        match process.faults.iter_mut().rfind(|it| it.step == Some(step) && it.how == how) {
            Some(fault) => fault.until = Some(at),
            None => process.faults.push(Fault {
                delay,
                until: Some(at),
                ..Fault::new(how, client, at, Some(step))
            }),
        }
    }

    /// Returns the step that has caused an event of a process: the one that is executing, or an intercept.
    fn step_behind(&self, at: SimTime, event: &ProcEvent) -> Option<StepId> {
        let verbs: &[VerbKind] = match event {
            ProcEvent::Started { .. } => &[VerbKind::Start, VerbKind::Command, VerbKind::RemoveMember],
            ProcEvent::Killed => &[VerbKind::Kill],
            ProcEvent::AskedToStop => &[VerbKind::Stop],
            ProcEvent::PowerLost { .. } => &[VerbKind::PowerOff],
            ProcEvent::Paused => &[VerbKind::Pause],
            ProcEvent::Resumed => &[VerbKind::Resume],
            ProcEvent::Wiped | ProcEvent::Restored { .. } => &[VerbKind::Wipe, VerbKind::Restore],
            _ => return None,
        };
        let executing = self.steps.iter().enumerate().rev();
        let mut executing =
            executing.take_while(|(_, it)| self.has_real_nodes || it.at == at && !self.is_finishing);
        let own = executing.find(|(_, it)| verbs.contains(&it.verb)).map(|(id, _)| id);
        own.or(self.last_hit.filter(|(hit, _)| *hit == at).map(|(_, step)| step))
    }

    fn on_process_event(&mut self, at: SimTime, proc: ProcId, event: &ProcEvent) {
        let step = self.step_behind(at, event);
        let process = self.process_mut(proc);
        let how = match event {
            ProcEvent::Started { .. } => {
                process.start = Some((at, step));
                process.offline_dir = None;
                process.work = None;
                process.committed = None;
                process.blocked = None;
                process.previous_member = process.member.take().or(process.previous_member.take());
                return process.end_faults(at, |how| !matches!(how, How::Disk(_)));
            }
            ProcEvent::Resumed => return process.end_faults(at, |how| how == How::Paused),
            ProcEvent::Halted { reason } | ProcEvent::OpenFailed { reason } => {
                return self.on_failure(at, proc, None, reason);
            }
            ProcEvent::Killed => How::Killed,
            ProcEvent::PowerLost { .. } => How::PowerLost,
            ProcEvent::AskedToStop => How::Stopped,
            ProcEvent::Paused => How::Paused,
            ProcEvent::Wiped | ProcEvent::Restored { .. } => How::NewDisk,
            ProcEvent::Exited { .. } if process.end().is_none_or(|end| end.until.is_some()) => {
                // A client that runs a command again and again would add one for each run.
                process.faults.retain(|it| it.how != How::Exited);
                How::Exited
            }
            ProcEvent::Running | ProcEvent::Exited { .. } => return,
        };
        process.failure.take_if(|_| matches!(how, How::Killed | How::PowerLost | How::Stopped));
        process.faults.push(Fault::new(how, proc, at, step));
    }

    fn on_failure(&mut self, at: SimTime, proc: ProcId, error: Option<ReportedError>, message: &str) {
        self.process_mut(proc).faults.push(Fault::new(How::Failed, proc, at, None));
        self.add_failure(proc, Failure { at, error, message: message.to_owned(), state: None });
    }

    pub(crate) fn add_failure(&mut self, proc: ProcId, failure: Failure) {
        self.process_mut(proc).failure = Some(failure);
        self.new_failures.push(proc);
    }

    fn on_node_event(&mut self, at: SimTime, proc: ProcId, cluster: ClusterId, event: &Event) {
        match event {
            Event::LogDirOffline { dir, reason } => {
                self.process_mut(proc).offline_dir = Some(format!("{dir} is offline ({reason})"));
            }
            Event::GroupMemberJoined { group, member, client_id, .. } => {
                let member = Member { id: member.clone(), client_id: client_id.clone(), joined_at: at };
                self.group_mut(cluster, group).on_join(member);
            }
            Event::GroupMemberLeft { group, member, reason } => {
                self.group_mut(cluster, group).on_leave(member, reason)
            }
            Event::FetchFailed { error, .. } if error.is_denial() => {
                self.process_mut(proc).fetch_denied_at = Some(at)
            }
            Event::TopicDeleted { topic, .. } => {
                self.deleted_topics.entry((cluster, topic.clone())).or_default().push(at)
            }
            Event::OffsetsRemoved { group, expired, .. } => {
                self.group_mut(cluster, group).offsets_expired = Some(*expired)
            }
            Event::GroupDeleted { group } => {
                _ = self.group_mut(cluster, group).offsets_expired.get_or_insert(false)
            }
            Event::TransactionStateChanged { transactional_id, producer_id, .. } => {
                self.transactional_ids
                    .entry((cluster, *producer_id))
                    .or_insert_with(|| transactional_id.clone());
            }
            Event::LogStartOffsetAdvanced { partition, expired, .. } => {
                self.deletions.insert((cluster, partition.clone()), *expired);
            }
            // No finding is about a record of an internal topic, and those have many partitions.
            Event::BecameLeader { partition, .. } | Event::PartitionChanged { partition, .. }
                if matches!(&*partition.topic, GROUP_TOPIC | TRANSACTION_TOPIC) => {}
            Event::PartitionChanged { before: Some(before), after, .. } if before.leader == after.leader => {}
            Event::BecameLeader { partition, .. }
            | Event::PartitionChanged { partition, before: Some(_), .. } => {
                let Some((_, node)) = self.process(proc).node else { return };
                let key = self.leaders_key(cluster, partition, at);
                self.leaders.entry(key).or_default().on_event(at, node, event);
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

    fn group_mut(&mut self, cluster: ClusterId, group: &Arc<str>) -> &mut GroupHistory {
        self.groups.entry(cluster).or_default().entry(group.clone()).or_default()
    }

    pub(crate) fn on_client_event(&mut self, at: SimTime, proc: ProcId, event: &ClientEvent) {
        let process = self.process_mut(proc);
        match *event {
            ClientEvent::BatchRetried { ref partition, error, .. } => {
                process.on_error(Some(partition), ErrorSeen { at, api: ApiKey::Produce, error })
            }
            ClientEvent::RequestFailed { api, error } => process.on_error(None, ErrorSeen { at, api, error }),
            ClientEvent::CommitFailed { ref group, error, .. } => {
                process.commit_group = Some(group.clone());
                process.on_error(None, ErrorSeen { at, api: ApiKey::OffsetCommit, error })
            }
            // The abort that follows a refusal fails the other batches of the transaction with a mere `KafkaException`.
            ClientEvent::BatchFailed { error: ErrorCode::UNKNOWN_SERVER_ERROR, .. }
                if process
                    .failed_batch
                    .as_ref()
                    .is_some_and(|it| !is_vague(it.error) && at.since(it.at) < ABORT_DELAY) => {}
            ClientEvent::BatchFailed { ref topic, partition, error, .. } => {
                process.failed_batch = Some(FailedBatch { at, topic: topic.clone(), partition, error });
                process.failed_transaction = process.transaction.as_ref().map(|(_, began)| *began..=at);
            }
            ClientEvent::Polled(ref polled) if polled.per_record.0 > 0 => {
                let from = SimTime(polled.processing_from.0);
                let records = polled.records.len();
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
            ClientEvent::Warning { kind: WarningKind::TimedOut { ref timer, .. }, .. } => {
                process.last_timeout = Some(**timer)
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
