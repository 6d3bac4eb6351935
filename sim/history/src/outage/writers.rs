//! Finds the outages of a producer: messages that fail, or wait for their acknowledgement for a second or more.

use client::producer::Producer;
use client::{ClientEvent, FailureOutcome, SubmittedMessage, TopicPartition};
use reports::{OutageKind, OutageReport};
use wire::ErrorCode;
use wire::sans_io::Nanos;
use world::{ProcId, SimTime};

use super::cause::Diagnosis;
use super::interval::{Interval, Pace, Subject};
use super::{MIN_OUTAGE, SAMPLE_INTERVAL};
use crate::run::{FailedBatch, ProcessHistory, is_vague};

/// The age at which a batch opens an outage, so that no wait of [`MIN_OUTAGE`] falls between two samples.
const OVERDUE: Nanos = Nanos(MIN_OUTAGE.0 - SAMPLE_INTERVAL.0);

#[derive(Clone, Default)]
pub(super) struct Writer {
    open: Option<Box<Open>>,
}

#[derive(Clone)]
struct Open {
    interval: Interval,
    /// `linger.ms`, which is no outage.
    linger: Nanos,
    /// Messages without an outcome.
    pending: u64,
    /// Their partitions, when the cause was last looked up.
    pending_partitions: Vec<TopicPartition>,
    /// For each error since the last sample: its first batch, and the number of messages that failed with it.
    failures: Vec<(FailedBatch, u64)>,
    /// True if a batch was overdue in the last sample.
    is_overdue: bool,
    last_ack: Option<SimTime>,
}

/// Returns the time since which a producer has been waiting, and the partition if one was chosen.
fn oldest_wait(producer: &Producer, now: SimTime) -> Option<(SimTime, Option<&TopicPartition>)> {
    let (since, partition) = match producer.oldest_batch() {
        Some((created, partition)) => (created + producer.config().linger, Some(partition)),
        None => (producer.blocked_since()?, None),
    };
    (since + OVERDUE <= now.mono()).then_some((SimTime(since.0), partition))
}

impl Writer {
    pub(crate) fn is_open(&self) -> bool {
        self.open.is_some()
    }

    pub fn is_quiet(&self, producer: Option<&Producer>, now: SimTime) -> bool {
        self.open.is_none() && producer.is_none_or(|producer| oldest_wait(producer, now).is_none())
    }

    /// Counts the messages of an open outage. Returns true if a failure has opened one.
    pub fn on_event(&mut self, at: SimTime, event: &ClientEvent, past: &ProcessHistory) -> bool {
        let was_open = self.is_open();
        match (event, &mut self.open) {
            (ClientEvent::MessagesMade { count, .. }, Some(open)) => open.pending += u64::from(*count),
            (ClientEvent::BatchAcked { partition, records, .. }, Some(open)) => {
                open.on_ack(at, partition, records)
            }
            (ClientEvent::BatchFailed { topic, partition, error, fate, records, .. }, _) => {
                let since = records.first().map_or(at, |first| SimTime(first.at.0));
                let open = self.open.get_or_insert_with(|| Open::new(since));
                let batch = FailedBatch { at, topic: topic.clone(), partition: *partition, error: *error };

                let chosen = partition.map(|partition| TopicPartition { topic: topic.clone(), partition });
                let refusal = past.error_behind(chosen.as_ref(), &(since..=at));
                let refusal = refusal.filter(|refusal| is_vague(*error) && !is_vague(*refusal));
                open.on_failure(batch, refusal, *fate, records.len() as u64);
                open.interval.longest_wait = open.interval.longest_wait.max(at.since(since));
            }
            _ => {}
        }
        !was_open && self.is_open()
    }

    /// Returns the outage if it is over, and whether the producer has recovered. `producer` is `None` if it has exited.
    pub fn sample(
        &mut self,
        diagnosis: &Diagnosis<'_>,
        proc: ProcId,
        producer: Option<&Producer>,
        pace: Pace,
    ) -> Option<(Interval, bool)> {
        let now = diagnosis.now;
        let overdue = producer.and_then(|producer| oldest_wait(producer, now));
        if self.open.is_none() {
            let (since, _) = overdue.filter(|_| pace.may_open)?;
            self.open = Some(Open::new(since));
        }
        let open = self.open.as_mut()?;
        let is_new = open.interval.has_only_causes(|_| false);
        if is_new && !pace.may_open {
            self.open = None;
            return None;
        }
        if let Some(producer) = producer.filter(|_| is_new) {
            (open.linger, open.pending) = (producer.config().linger, producer.pending_messages());
        }
        let interval = &mut open.interval;
        // A `send` that was blocked and has failed since is over.
        let overdue =
            overdue.filter(|(since, partition)| partition.is_some() || interval.last_failure <= Some(*since));
        if let Some((since, partition)) = overdue {
            (interval.to, interval.longest_wait) = (now, interval.longest_wait.max(now.since(since)));
            partition.into_iter().for_each(|partition| interval.add_partition(partition));
        }
        if interval.has_new_failure(now, pace) || (overdue.is_some() && interval.needs_cause(now, pace)) {
            open.find_cause(diagnosis, proc, producer, overdue);
        }
        for (batch, count) in std::mem::take(&mut open.failures) {
            if let Some(chain) = diagnosis.own_error(proc, &batch) {
                open.interval.add_refusal(now, chain, count);
            }
        }
        if producer.is_none() {
            let open = self.open.take()?;
            let has_recovered = open.has_recovered();
            return Some((open.count_pending(), has_recovered));
        }
        open.is_overdue = overdue.is_some();
        let is_calm = open.interval.last_failure.is_none_or(|at| now.since(at) >= MIN_OUTAGE);
        (is_calm && open.has_recovered())
            .then(|| self.open.take())
            .flatten()
            .map(|open| (open.interval, true))
    }

    pub(crate) fn open_outage(&self, subject: &Subject, now: SimTime) -> Option<OutageReport> {
        let mut open = self.open.clone()?;
        if open.is_overdue && open.pending > 0 {
            open.interval.to = now;
        }
        let has_recovered = open.has_recovered();
        open.count_pending().finish(subject, has_recovered)
    }
}

impl Open {
    fn new(since: SimTime) -> Box<Open> {
        let interval = Interval::new(OutageKind::Stalled, since);
        Box::new(Open {
            interval,
            linger: Nanos::ZERO,
            pending: 0,
            pending_partitions: Vec::new(),
            failures: Vec::new(),
            is_overdue: false,
            last_ack: None,
        })
    }

    fn find_cause(
        &mut self,
        diagnosis: &Diagnosis<'_>,
        proc: ProcId,
        producer: Option<&Producer>,
        overdue: Option<(SimTime, Option<&TopicPartition>)>,
    ) {
        if let Some(producer) = producer {
            // Tools do not report the messages that they create.
            self.pending = producer.pending_messages();
            self.pending_partitions =
                producer.pending_partitions().take(OutageReport::MAX_PARTITIONS).cloned().collect();
        }
        let (now, interval) = (diagnosis.now, &mut self.interval);
        let wait = overdue.unwrap_or((interval.from, None));
        interval.cluster_prefix = diagnosis.qualify("");
        let mut chain = diagnosis.producer_wait(proc, producer, wait);
        if !chain.is_explained() && self.last_ack.is_some_and(|at| now.since(at) < MIN_OUTAGE) {
            let backlog = interval.backlog(wait.0, now);
            chain = diagnosis.sending_backlog(proc, backlog.as_ref()).unwrap_or(chain);
        }
        interval.add_error(now, |period| diagnosis.history.process(proc).error_behind(wait.1, period));
        interval.add_cause(now, diagnosis.with_last_requests(proc, chain));
    }

    fn on_failure(
        &mut self,
        batch: FailedBatch,
        refusal: Option<ErrorCode>,
        fate: FailureOutcome,
        count: u64,
    ) {
        self.pending = self.pending.saturating_sub(count);
        self.interval.on_failed_messages(&batch, refusal, fate, count);
        if let Some(partition) = batch.partition {
            self.interval.add_partition(&TopicPartition { topic: batch.topic.clone(), partition });
        }
        if fate == FailureOutcome::Failed {
            match self.failures.iter_mut().find(|(known, _)| known.error == batch.error) {
                Some((_, total)) => *total += count,
                None => self.failures.push((batch, count)),
            }
        }
    }

    fn on_ack(&mut self, at: SimTime, partition: &TopicPartition, records: &[SubmittedMessage]) {
        self.pending = self.pending.saturating_sub(records.len() as u64);
        self.last_ack = Some(at);
        let Some(first) = records.first().filter(|first| first.at + self.linger + OVERDUE <= at.mono())
        else {
            return;
        };
        let interval = &mut self.interval;
        interval.longest_wait = interval.longest_wait.max(at.mono().since(first.at + self.linger));
        interval.add_partition(partition);
        (interval.to, interval.messages) = (at, interval.messages + records.len() as u64);
    }

    fn has_recovered(&self) -> bool {
        (!self.is_overdue || self.pending == 0) && self.last_ack > self.interval.last_failure
    }

    /// Counts the messages that are still waiting.
    fn count_pending(mut self) -> Interval {
        if self.is_overdue && self.pending > 0 {
            self.interval.messages += self.pending;
            self.pending_partitions.iter().for_each(|partition| self.interval.add_partition(partition));
        }
        self.interval
    }
}
