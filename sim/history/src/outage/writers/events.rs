//! Follows messages through the events of their producers.

use client::{ClientEvent, FailureOutcome, TopicPartition};
use world::{ProcId, SimTime};

use crate::messages::{EndedWait, MessageCounts, MessageHistory, numbers_of};
use crate::outage::Outages;
use crate::outage::interval::Subject;
use crate::run::FailedBatch;

impl Outages {
    /// Returns the history of the messages of a process.
    pub fn messages(&self, proc: ProcId) -> Option<&MessageHistory> {
        self.detector.writers.get(proc).map(|writer| &writer.messages)
    }

    /// Makes the late messages of a process outages. Otherwise they are only counted.
    pub(crate) fn watch_messages(&mut self, proc: ProcId, name: &str) {
        let subject = &mut self.detector.writers.of(proc).subject;
        subject.get_or_insert_with(|| Subject { client: name.to_owned(), group: None });
    }

    /// Handles an event of a client or a tool. If messages change their state, `count` gets their numbers, and
    /// the waits that have ended with an acknowledgement.
    #[inline(always)]
    pub fn on_producer_event(
        &mut self,
        at: SimTime,
        proc: ProcId,
        event: &ClientEvent,
        mut count: impl FnMut(MessageCounts, &[EndedWait]),
    ) {
        match event {
            ClientEvent::MessagesMade { topic, first, count: made, due, linger } => {
                let messages = &self.detector.writers.of(proc).messages;
                // Each command of an admin client has a producer of its own, which numbers its messages from 0.
                if *first != messages.next_number() && !messages.is_transactional {
                    count(self.abandon_messages(at, proc), &[]);
                }

                let messages = &mut self.detector.writers.of(proc).messages;
                messages.linger = *linger;
                let sent = messages.add(topic, *first..first + u64::from(*made), SimTime(due.0));
                count(MessageCounts { sent, ..MessageCounts::default() }, &[]);
            }
            ClientEvent::BatchSent { partition, records, .. } => {
                self.detector.writers.of(proc).messages.on_sent(records, partition.partition);
            }
            ClientEvent::BatchAcked { partition, records, .. } => {
                let counts = self.acknowledge(at, proc, partition, numbers_of(records));
                if counts.acked > 0 {
                    count(counts, self.detector.writers.of(proc).messages.ended_waits());
                }
            }
            ClientEvent::Polled(_) => {}
            _ => count(self.on_rare_producer_event(at, proc, event), &[]),
        }
    }

    #[inline(never)]
    fn on_rare_producer_event(&mut self, at: SimTime, proc: ProcId, event: &ClientEvent) -> MessageCounts {
        let may_open = self.may_open();
        let writer = self.detector.writers.of(proc);
        let messages = &mut writer.messages;
        let mut counts = MessageCounts::default();

        match event {
            ClientEvent::TransactionBegan { .. } => messages.is_transactional = true,
            ClientEvent::SendBlocked { topic, number, linger } => {
                messages.linger = *linger;
                counts.sent = messages.add(topic, *number..number + 1, at);
            }
            ClientEvent::BatchRetried { records, maybe_appended, .. } => {
                messages.on_requeued(records, *maybe_appended)
            }
            ClientEvent::BatchSplit { records } => messages.on_requeued(records, false),
            ClientEvent::BatchFailed { topic, partition, error, fate, records, .. } => {
                let is_new = records.iter().all(|record| !messages.is_known(record.number));
                counts = match messages.is_transactional && is_new {
                    true => messages.on_rejected(at),
                    false => messages.on_failed(numbers_of(records), *fate),
                };
                let batch = FailedBatch { at, topic: topic.clone(), partition: *partition, error: *error };
                self.add_failure(proc, &batch, *fate);
            }
            ClientEvent::TransactionEnded { end, .. } if messages.is_transactional => {
                writer.cut_waits_short(at, may_open);
                counts = writer.messages.on_transaction_end(*end);
            }
            ClientEvent::ClientClosed => counts = self.abandon_messages(at, proc),
            _ => {}
        }
        counts
    }

    /// Handles the end of a process, and returns the outcomes that this gives to its pending messages.
    pub fn on_producer_exit(&mut self, at: SimTime, proc: ProcId) -> MessageCounts {
        let counts = self.abandon_messages(at, proc);

        // A client that does not run has no outage, so its successor continues none.
        let outages = &mut self.detector.writers.of(proc).outages;
        let open_at: Vec<SimTime> = outages.unrecovered_failures().collect();
        outages.interrupted.extend(open_at);
        outages.failed.clear();
        outages.replaced.clear();
        counts
    }

    #[cold]
    fn abandon_messages(&mut self, at: SimTime, proc: ProcId) -> MessageCounts {
        let may_open = self.may_open();
        let writer = self.detector.writers.of(proc);
        writer.cut_waits_short(at, may_open);
        writer.messages.on_exit()
    }

    /// Marks the end of the last step. From here on, a late message only prolongs an outage that has begun.
    pub fn finish_steps(&mut self, now: SimTime) {
        self.detector.readers.end_steps(now);
        self.detector.writers.0.iter_mut().for_each(|writer| writer.extend_open_outage(now, true));
        self.history.finish();
    }

    #[inline]
    fn acknowledge(
        &mut self,
        at: SimTime,
        proc: ProcId,
        partition: &TopicPartition,
        numbers: impl Iterator<Item = u64>,
    ) -> MessageCounts {
        let writer = self.detector.writers.of(proc);
        let counts = writer.messages.on_acked(numbers);
        writer.causes.last_ack = Some(at);
        if writer.is_ack_eventful(at) {
            let may_open = self.may_count_wait(at, proc);
            self.detector.writers.of(proc).add_ack(at, partition, may_open);
            self.sample_new_outage(at, proc);
        }
        counts
    }

    fn add_failure(&mut self, proc: ProcId, batch: &FailedBatch, fate: FailureOutcome) {
        let may_open = self.may_count_wait(batch.at, proc);
        self.detector.writers.of(proc).add_failure(batch, fate, self.history.process(proc), may_open);
        self.sample_new_outage(batch.at, proc);
    }

    /// Returns true if outages may begin, or if other late messages of the process keep one open.
    fn may_count_wait(&mut self, at: SimTime, proc: ProcId) -> bool {
        let may_open = self.may_open();
        let writer = self.detector.writers.of(proc);
        may_open || writer.outages.open_since(&writer.messages, at, false).is_some()
    }

    /// Asks for a sample if an outage has no cause yet, because the cause may soon be gone.
    fn sample_new_outage(&mut self, at: SimTime, proc: ProcId) {
        if self.detector.writers.of(proc).lacks_cause() {
            self.next_sample = Some(at);
        }
    }
}
