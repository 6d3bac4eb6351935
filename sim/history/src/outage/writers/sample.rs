//! Looks up what a producer's late messages wait for. When it does so changes no time and no count.

use account::OutageKind;
use client::producer::Producer;
use client::{FailureOutcome, TopicPartition};
use wire::sans_io::Nanos;
use world::{ProcId, SimTime};

use super::Writer;
use crate::messages::WaitingMessage;
use crate::outage::interval::{Interval, Log, Pace};
use crate::outage::waits::MergedWaits;
use crate::outage::{MIN_OUTAGE, SAMPLE_INTERVAL};
use crate::run::FailedBatch;
use crate::wait::Inspector;

/// The wait at which its cause is first looked up, so that no wait of [`MIN_OUTAGE`] falls between two samples.
const OVERDUE: Nanos = Nanos(MIN_OUTAGE.0 - SAMPLE_INTERVAL.0);

/// The start of the longest wait that goes on, and its partition.
type OverdueWait<'a> = (SimTime, Option<&'a TopicPartition>);

#[derive(Clone, Default)]
pub(super) struct CauseSearch {
    pub last_ack: Option<SimTime>,
    /// For each error and outage since the last sample: its first batch, and the number of messages that failed with it.
    failures: Vec<(FailedBatch, u64)>,
    /// A wait that was overdue and not yet late, with its cause.
    early: Option<Box<Interval>>,
}

impl CauseSearch {
    /// Notes messages that have failed in the outage that began at `outage_from`.
    pub fn on_failure(
        &mut self,
        batch: &FailedBatch,
        fate: FailureOutcome,
        count: u64,
        outage_from: SimTime,
    ) {
        if fate == FailureOutcome::Failed {
            match self
                .failures
                .iter_mut()
                .find(|(known, _)| known.error == batch.error && known.at >= outage_from)
            {
                Some((_, total)) => *total += count,
                None => self.failures.push((batch.clone(), count)),
            }
        }
    }

    /// Gives the cause of an overdue wait to the outage that it has become, if any.
    pub fn apply_early_cause(&mut self, waits: &mut MergedWaits) {
        let Some(early) = self.early.take() else { return };
        if waits.outages().iter().any(|it| !it.has_cause() && (it.from..=it.to).contains(&early.to)) {
            waits.cover(early.to, early.to).adopt_causes(*early);
        }
    }

    fn add_refusals(&mut self, inspector: &Inspector<'_>, proc: ProcId, waits: &mut MergedWaits) {
        for (batch, count) in self.failures.drain(..) {
            if let Some(chain) = inspector.own_error(proc, &batch) {
                waits.cover(batch.at, batch.at).add_refusal(inspector.now, chain, count);
            }
        }
    }

    fn find_cause(
        &self,
        inspector: &Inspector<'_>,
        proc: ProcId,
        producer: Option<&Producer>,
        overdue: Option<OverdueWait<'_>>,
        outage: &mut Interval,
    ) {
        let now = inspector.now;
        let (since, partition) = overdue.unwrap_or((outage.from, None));
        let affected =
            partition.or(outage.partitions().last().filter(|_| inspector.is_declared_program(proc)));
        let mut chain = match (producer, affected) {
            (None, Some(affected)) => inspector.opaque_wait(proc, affected, since),
            _ => inspector.producer_wait(proc, producer, (since, partition)),
        };
        if chain.is_unknown() && self.last_ack.is_some_and(|at| now.since(at) < MIN_OUTAGE) {
            chain = inspector.sending_backlog(proc).unwrap_or(chain);
        }

        outage.cluster_prefix = inspector.qualify("");
        outage.add_error(now, |period| inspector.history.process(proc).error_behind(partition, period));
        outage.add_cause(now, chain);
    }
}

impl Writer {
    fn overdue(&self, now: SimTime) -> Option<WaitingMessage<'_>> {
        self.messages
            .oldest_waiting()
            .filter(|oldest| now.since(oldest.due + self.messages.linger) >= OVERDUE)
    }

    pub(super) fn lacks_cause(&self) -> bool {
        self.outages.waits.outages().last().is_some_and(|last| !last.has_cause())
    }

    /// Returns true if a sample has nothing to do.
    pub fn is_quiet(&self, now: SimTime) -> bool {
        self.outages.failed.is_empty()
            && self.outages.interrupted.is_empty()
            && self.causes.failures.is_empty()
            && self.overdue(now).is_none()
            && !self.lacks_cause()
    }

    /// Looks up what the process waits for. `producer` is `None` if it has exited, or cannot be inspected.
    pub fn sample(
        &mut self,
        inspector: &Inspector<'_>,
        proc: ProcId,
        producer: Option<&Producer>,
        pace: Pace,
        log: &mut Log,
    ) {
        let now = inspector.now;
        // An event names the partition of a batch only when it is sent, which it is not while there is no leader. The
        // partition never changes, and is known in this way before a message of the batch is late.
        if let Some(producer) = producer.filter(|_| self.overdue(now).is_some()) {
            for (partition, number) in producer.first_queued_messages() {
                self.messages.set_partition(number, partition);
            }
        }
        self.extend_open_outage(now, pace.may_open);
        self.causes.apply_early_cause(&mut self.outages.waits);

        let oldest = self.overdue(now);
        let partition = oldest.and_then(|oldest| oldest.topic_partition());
        let overdue = oldest.map(|oldest| (oldest.due + self.messages.linger, partition.as_ref()));
        let is_in_outage = overdue.is_some_and(|(since, _)| self.outages.reaches_outage(since));

        if let Some(outage) = self.outages.waits.last_mut() {
            let goes_on = is_in_outage && outage.needs_cause(now, pace);
            if goes_on || outage.has_new_failure(now, pace) || !outage.has_cause() {
                self.causes.find_cause(inspector, proc, producer, overdue, outage);
            }
            self.causes.add_refusals(inspector, proc, &mut self.outages.waits);
        }
        if let Some((since, _)) = overdue.filter(|_| !is_in_outage && pace.may_open) {
            let mut early = Interval::new(OutageKind::Stalled, since);
            early.to = now;
            self.causes.find_cause(inspector, proc, producer, overdue, &mut early);
            self.causes.early = Some(Box::new(early));
        }

        // A message that is seen only when it leaves its process can have been due long ago.
        if producer.is_some() || !inspector.is_declared_program(proc) {
            self.forget_failures(now);
        }
        self.log_oldest_outages(log);
    }
}
