//! Finds the outages of a producer in the history of its messages.
//!
//! A message waits from when it is due, plus `linger.ms`, until its outcome. It is late if that takes [`MIN_OUTAGE`] or
//! more, or if it fails. An outage is the union of the waits of late messages. A failure also leaves its partition
//! [out](FailedPartition), so that the next late message continues the outage.
//!
//! If a step kills a producer, its outage ends there. Its waiting messages are late only if they had already waited
//! [`MIN_OUTAGE`]. After the last step, an outage can go on, but a new one begins only if the cluster is slow to recover.

mod events;
mod sample;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use account::OutageReport;
use client::{FailureOutcome, SubmittedMessage, TopicPartition};
use wire::sans_io::Nanos;
use world::{ProcId, SimTime};

use super::interval::{Interval, Log, Subject};
use super::waits::{LateWait, MergedWaits};
use super::{MIN_OUTAGE, PastWait};
use crate::messages::{MessageHistory, WaitingMessage, numbers_of};
use crate::run::{FailedBatch, ProcessHistory, is_vague};
use sample::CauseSearch;

/// A process keeps this many outages, which a later wait can still join. Older ones go to the run's log.
const MAX_KEPT_OUTAGES: usize = 64;

/// The writer of each process, by its id.
#[derive(Clone, Default)]
pub(super) struct Writers(Vec<Writer>);

impl Writers {
    pub fn get(&self, proc: ProcId) -> Option<&Writer> {
        self.0.get(proc.0 as usize)
    }

    #[inline]
    pub fn of(&mut self, proc: ProcId) -> &mut Writer {
        let index = proc.0 as usize;
        if self.0.len() <= index {
            self.0.resize_with(index + 1, Writer::default);
        }
        &mut self.0[index]
    }

    pub fn iter(&self) -> impl Iterator<Item = &Writer> {
        self.0.iter()
    }
}

/// The messages of a process and its outages as a producer, across its restarts.
#[derive(Clone, Default)]
pub(super) struct Writer {
    messages: MessageHistory,
    /// `None` for a client of real nodes, whose messages are only counted.
    pub subject: Option<Subject>,
    outages: WriteOutages,
    causes: CauseSearch,
}

/// A topic and a partition. A message that fails before it has a partition counts for its topic, with `None`.
type Place = (Arc<str>, Option<i32>);

#[derive(Clone, Default)]
struct WriteOutages {
    waits: MergedWaits,
    /// The late waits that would begin an outage after the last step. They count if an earlier outage grows over them.
    after_steps: MergedWaits,
    /// The last failure in each place.
    failed: BTreeMap<Place, FailedPartition>,
    /// Failures that one in a later outage has replaced in `failed`. An older message can still continue them.
    replaced: Vec<(Place, FailedPartition)>,
    /// A time in each outage that was open when the process ended. A later acknowledgement shows that they are over.
    interrupted: Vec<SimTime>,
}

/// A partition on which a message has failed.
///
/// 1. The only replica of orders-0 dies, and 15 s later the producer gives up on its batch.
/// 2. orders-1 acknowledges a message.
/// 3. The next message for orders-0 is due, and waits for another 12 s.
///
/// No message waits between 1 and 3, but orders-0 is out all the time.
#[derive(Clone, Copy)]
struct FailedPartition {
    at: SimTime,
    /// The first acknowledgement since.
    acked: Option<SimTime>,
}

impl FailedPartition {
    /// A partition that refuses every other message is out all the time too, so a failure lasts at least a second.
    fn is_out_at(self, time: SimTime) -> bool {
        self.acked.is_none_or(|acked| time <= acked.max(self.at + MIN_OUTAGE))
    }
}

impl WriteOutages {
    /// Returns the time of the failure whose outage a late wait continues, or else `from`, when that wait began.
    fn continued_from(&self, topic: &Arc<str>, partition: Option<i32>, from: SimTime) -> SimTime {
        let places = [partition, None].map(|it| (topic.clone(), it));
        let last = places.iter().filter_map(|place| self.failed.get(place));
        let replaced = self.replaced.iter().filter(|(place, _)| places.contains(place));
        let failures = last.chain(replaced.map(|(_, failure)| failure));
        failures.filter(|failure| failure.is_out_at(from)).fold(from, |from, failure| from.min(failure.at))
    }

    /// Continues the outage of each partition of a topic that is out, for a message that has failed without a partition.
    fn continue_topic(&mut self, topic: &Arc<str>, from: SimTime, to: SimTime) {
        let places = self.failed.keys().filter(|(failed, _)| failed == topic);
        let earliest = places.map(|(_, partition)| self.continued_from(topic, *partition, from)).min();
        if let Some(earliest) = earliest.filter(|earliest| *earliest < from) {
            self.cover(earliest, to);
        }
    }

    /// Returns true if a wait that lasts from a time until now is part of a known outage.
    fn reaches_outage(&self, from: SimTime) -> bool {
        self.waits.outages().last().is_some_and(|last| from <= last.to)
    }

    /// Adds a late wait that ends now. Returns its outage, and whether that will be reported.
    fn add(&mut self, topic: &Arc<str>, wait: LateWait<'_>, may_open: bool) -> (&mut Interval, bool) {
        let from = self.continued_from(topic, wait.partition.map(|at| at.partition), wait.from);
        if may_open || self.reaches_outage(from) {
            self.cover(from, wait.to);
            return (self.waits.add(wait), true);
        }

        if self.after_steps.outages().len() > MAX_KEPT_OUTAGES {
            self.after_steps.take_before(self.after_steps.outages()[1].from);
        }
        (self.after_steps.add(wait), false)
    }

    fn cover(&mut self, from: SimTime, to: SimTime) {
        self.waits.adopt(&mut self.after_steps, from, to);
        self.waits.cover(from, to);
    }

    /// Counts the late messages that still wait, as if their waits ended now.
    fn add_waiting(&mut self, messages: &MessageHistory, now: SimTime, may_open: bool) {
        if self.open_since(messages, now, may_open).is_none() {
            return;
        }
        for message in messages.waiting().filter(|message| is_late(messages, message.due, now)) {
            let partition = message.topic_partition();
            let from = message.due + messages.linger;
            self.add(
                message.topic,
                LateWait { partition: partition.as_ref(), from, to: now, messages: 1 },
                true,
            );
        }
        self.interrupted.push(now);
    }

    /// Returns the time since which the late messages that still wait have kept an outage open.
    fn open_since(&self, messages: &MessageHistory, now: SimTime, may_open: bool) -> Option<SimTime> {
        let oldest = messages.oldest_waiting().filter(|oldest| is_late(messages, oldest.due, now))?;
        let start =
            |it: WaitingMessage<'_>| self.continued_from(it.topic, it.partition, it.due + messages.linger);
        let outages = self.waits.outages();
        let joined =
            |from: SimTime| outages.iter().find(|it| from <= it.to).map_or(from, |it| from.min(it.from));
        let mut from = joined(start(oldest));

        // The younger messages matter only if one of them can continue an earlier outage.
        let mut failures = self.failed.values().chain(self.replaced.iter().map(|(_, failure)| failure));
        if failures.any(|failure| failure.at < from && failure.is_out_at(from)) {
            let late = messages.waiting().filter(|message| is_late(messages, message.due, now));
            from = joined(late.map(start).fold(from, SimTime::min));
        }
        (may_open || self.reaches_outage(from)).then_some(from)
    }

    fn unrecovered_failures(&self) -> impl Iterator<Item = SimTime> {
        self.failed.values().filter(|failure| failure.acked.is_none()).map(|failure| failure.at)
    }

    fn finish(&self, outage: Interval, subject: &Subject) -> Option<OutageReport> {
        let mut open_at = self.unrecovered_failures().chain(self.interrupted.iter().copied());
        let is_open = open_at.any(|at| (outage.from..=outage.to).contains(&at));
        outage.finish(subject, !is_open)
    }
}

#[inline(always)]
fn is_late(messages: &MessageHistory, due: SimTime, now: SimTime) -> bool {
    now.since(due + messages.linger) >= MIN_OUTAGE
}

impl Writer {
    /// Returns true if the acknowledgement that the history has just taken begins, prolongs or ends an outage.
    #[inline(always)]
    fn is_ack_eventful(&self, at: SimTime) -> bool {
        self.messages.ended_waits().iter().any(|wait| is_late(&self.messages, wait.due, at))
            || !self.outages.failed.is_empty()
            || !self.outages.interrupted.is_empty()
    }

    #[cold]
    fn add_ack(&mut self, at: SimTime, partition: &TopicPartition, may_open: bool) {
        if self.subject.is_none() {
            return;
        }
        for wait in self.messages.ended_waits().iter().filter(|wait| is_late(&self.messages, wait.due, at)) {
            let from = wait.due + self.messages.linger;
            let wait = LateWait { partition: Some(partition), from, to: at, messages: wait.count };
            self.outages.add(&partition.topic, wait, may_open);
        }

        self.outages.interrupted.clear();
        for place in [Some(partition.partition), None] {
            if let Some(failure) = self.outages.failed.get_mut(&(partition.topic.clone(), place)) {
                failure.acked.get_or_insert(at);
            }
        }
    }

    /// Adds the messages whose failure the history has just taken.
    fn add_failure(
        &mut self,
        batch: &FailedBatch,
        fate: FailureOutcome,
        past: &ProcessHistory,
        may_open: bool,
    ) {
        let waits = self.messages.ended_waits();
        let Some(due) = waits.iter().map(|wait| wait.due).min().filter(|_| self.subject.is_some()) else {
            return;
        };
        let count = waits.iter().map(|wait| wait.count).sum();
        let from = batch.at.min(due + self.messages.linger);
        let partition =
            batch.partition.map(|partition| TopicPartition { topic: batch.topic.clone(), partition });

        if partition.is_none() {
            self.outages.continue_topic(&batch.topic, from, batch.at);
        }
        let wait = LateWait { partition: partition.as_ref(), from, to: batch.at, messages: count };
        let (outage, is_reported) = self.outages.add(&batch.topic, wait, may_open);
        let refusal = past.error_behind(partition.as_ref(), &(from..=batch.at));
        let refusal = refusal.filter(|refusal| is_vague(batch.error) && !is_vague(*refusal));
        outage.on_failed_messages(batch, refusal, fate, count);
        if !is_reported {
            return;
        }
        self.causes.on_failure(batch, fate, count, outage.from);

        let outage_from = outage.from;
        let place = (batch.topic.clone(), batch.partition);
        let previous =
            self.outages.failed.insert(place.clone(), FailedPartition { at: batch.at, acked: None });
        if let Some(previous) = previous.filter(|it| it.at < outage_from) {
            self.outages.replaced.push((place, previous));
        }
    }

    pub fn withdraw(&mut self, records: &[SubmittedMessage]) {
        self.messages.withdraw(numbers_of(records));
    }

    pub fn add_past_wait(&mut self, wait: &PastWait) {
        let PastWait { partition, period, messages, causes } = wait;
        let wait = LateWait { partition: Some(partition), from: period.start, to: period.end, messages: 0 };
        let outage = self.outages.waits.add(wait);
        // The outage that has counted a withdrawn message may have gone to the log.
        outage.messages = outage.messages.saturating_add_signed(*messages);
        outage.add_past_causes(&causes.0);
    }

    /// Extends the outage of the late messages that still wait until now. They are counted when their waits end.
    fn extend_open_outage(&mut self, now: SimTime, may_open: bool) {
        if let Some(from) = self.outages.open_since(&self.messages, now, may_open) {
            self.outages.cover(from, now);
        }
    }

    /// Ends the waits of all messages, because their transaction or their producer ends.
    fn cut_waits_short(&mut self, at: SimTime, may_open: bool) {
        if self.subject.is_some() {
            self.outages.add_waiting(&self.messages, at, may_open);
        }
    }

    /// Forgets the failures that no wait can continue.
    fn forget_failures(&mut self, now: SimTime) {
        let oldest_due = self.messages.oldest_waiting().map_or(now, |oldest| oldest.due);
        self.outages.failed.retain(|_, failure| failure.is_out_at(oldest_due));
        self.outages.replaced.retain(|(_, failure)| failure.is_out_at(oldest_due));
    }

    fn log_oldest_outages(&mut self, log: &mut Log) {
        let outages = &mut self.outages;
        let excess = outages.waits.outages().len().saturating_sub(MAX_KEPT_OUTAGES);
        if let Some(subject) = self.subject.as_ref().filter(|_| excess > 0) {
            let kept_from = outages.waits.outages()[excess].from;
            for outage in outages.waits.take_before(kept_from) {
                log.add(outages.finish(outage, subject));
            }
            outages.failed.retain(|_, failure| failure.at >= kept_from);
            outages.replaced.retain(|(_, failure)| failure.at >= kept_from);
            outages.interrupted.retain(|at| *at >= kept_from);
        }
    }

    /// Returns the outages that are not in the log. One that is open lasts until `now`.
    pub fn reports(&self, now: SimTime, may_open: bool) -> Vec<OutageReport> {
        let Some(subject) = &self.subject else { return Vec::new() };
        let mut outages = self.outages.clone();
        outages.add_waiting(&self.messages, now, may_open);
        self.causes.clone().apply_early_cause(&mut outages.waits);

        let all = outages.waits.take_before(SimTime::END);
        all.into_iter().filter_map(|outage| outages.finish(outage, subject)).collect()
    }

    /// Returns the length of the longest of [`Writer::reports`], cheaply enough for an invariant.
    pub fn longest(&self, now: SimTime, may_open: bool) -> Nanos {
        let open = self.outages.open_since(&self.messages, now, may_open).map(|from| now.since(from));
        let known = self.outages.waits.outages().iter().map(|outage| outage.to.since(outage.from));
        known.chain(open).max().unwrap_or(Nanos::ZERO)
    }
}
