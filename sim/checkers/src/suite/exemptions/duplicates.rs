//! Exemptions for a message that is in a topic more than once.
//!
//! A second copy comes from the message's producer, from a command or program, or from a transactional client that copies it again.
//! A duplicate in a source topic is also copied, so all topics upstream count.

use broker_core::coordinator::TRANSACTION_TOPIC;
use wire::TopicPartition;
use wire::sans_io::Nanos;
use world::SimTime;

use super::PartitionView;
use crate::evidence::Exemption;
use crate::evidence::drops::Dropped;
use crate::history::Message;
use crate::suite::Checkers;
use crate::transactions::Fate;
use crate::{Detail, ExemptionKind, Subject};

impl PartitionView<'_> {
    pub(super) fn duplicate(self, message: Message, offset: i64) -> Option<Exemption> {
        let checkers = self.checkers;
        let producer = checkers.settings.producers.get(message.client as usize)?;
        let upstream = checkers.topology.upstream(self.topic);
        let in_own_topic = (producer.topic == self.topic).then_some(self);
        let resent =
            || checkers.resent(message, in_own_topic).filter(|_| upstream.contains(&&*producer.topic));
        // The topics that the message passes on its way here.
        let route = || upstream.iter().filter(|topic| checkers.topology.routes(&producer.topic, topic) > 0);
        resent()
            .or_else(|| checkers.several_routes(&producer.topic, self.topic))
            .or_else(|| {
                upstream
                    .iter()
                    .find_map(|topic| checkers.sent_by_command(topic, message, *topic != self.topic))
            })
            .or_else(|| upstream.iter().find_map(|topic| checkers.sent_by_program(topic, message)))
            .or_else(|| {
                let mut sources = upstream.iter().filter(|topic| **topic != self.topic);
                sources.find_map(|topic| checkers.mirrored_twice(topic, message))
            })
            .or_else(|| route().find_map(|topic| checkers.copied_again(topic, message)))
            .or_else(|| self.corrupt_on_leader(offset))
    }

    /// Exempts the second copy of a batch of the idempotent producer of a program or a command.
    pub(in crate::suite) fn batch_written_again(
        self,
        producer_id: i64,
        first_sent: SimTime,
        last_sent: SimTime,
    ) -> Option<Exemption> {
        let refused = self.checkers.resends.unrecognized_batch((self.index()?, producer_id), first_sent);
        let exemption = (refused.cloned())
            .or_else(|| self.forgotten_producer(producer_id))
            .or_else(|| self.committed_loss(|dropped| dropped.until.at >= first_sent))?;

        // No request shows delivery.timeout.ms, but it is above the time for which the producer has retried.
        let partition = TopicPartition::new(self.topic, self.partition);
        let outlasted = self.checkers.expiries.of_partition(&partition).any(|expiry| {
            expiry.producer_id == producer_id
                && first_sent + Nanos::from_millis(expiry.expiration_ms) < last_sent
        });
        Some(match exemption.kind {
            ExemptionKind::IdleProducerExpired if outlasted => {
                let retried =
                    format!("The producer still retried the batch at {}.", self.clock().format(last_sent));
                ExemptionKind::ProducerIdExpired.because(exemption.evidence).and(&retried)
            }
            _ => exemption,
        })
    }

    /// Returns why a leader may have appended a batch of an idempotent producer twice, with the same sequence number.
    pub(in crate::suite) fn forgotten_producer(self, producer_id: i64) -> Option<Exemption> {
        // Such a batch does not continue its producer's previous one, which was judged when it was appended.
        let subject = Subject::Partition(self.topic.to_owned(), self.partition);
        self.checkers.findings.iter().find_map(|finding| {
            let is_producer = matches!(finding.violation.detail, Detail::Batch { producer_id: id, .. } if id == producer_id);
            let kind = finding.exemption_kind.filter(|_| is_producer && finding.violation.subject == subject)?;
            Some(kind.because(finding.evidence.clone()?))
        })
    }
}

impl Checkers {
    /// Returns why a producer's retry was appended again, in the given partition or in any of its topic.
    fn resent(&self, message: Message, partition: Option<PartitionView<'_>>) -> Option<Exemption> {
        if !self.resends.was_retried(message) {
            return None;
        }
        let producer = self.producer_of(message)?;
        let retried = format!("{} retried message {}", producer.name, message.number);
        if !producer.idempotent {
            return Some(ExemptionKind::NotIdempotent.because(format!("{retried} without idempotence.")));
        }
        let unrecognized =
            self.resends.unrecognized_exemption(message, partition.and_then(PartitionView::index));
        // A leader that lacks committed records also lacks the producer state that was built from them.
        let state_lost = || match partition {
            Some(partition) => partition.committed_loss(|dropped| dropped.until.follows(message)),
            None => self.topic_loss_after(&producer.topic, message),
        };
        unrecognized.cloned().or_else(state_lost).map(|exemption| exemption.and(&format!("{retried}.")))
    }

    fn several_routes(&self, origin: &str, topic: &str) -> Option<Exemption> {
        let routes = self.topology.routes(origin, topic);
        let groups = self.topology.copies_into(topic).filter(|(from, _)| *from == origin).count();
        let kind = if groups > 1 { ExemptionKind::CopiedTwice } else { ExemptionKind::MultipleRoutes };
        (routes > 1).then(|| {
            kind.because(format!("The clients copy each message of {origin} to {topic} more than once."))
        })
    }

    /// Returns the exemption for a message that a command sent as well. A copy in an `upstream` topic may be deleted by now.
    fn sent_by_command(&self, topic: &str, message: Message, upstream: bool) -> Option<Exemption> {
        let ranges = self.resends.command_offsets().filter(|(at, _)| self.history.name(*at).0 == topic);
        for (at, mut offsets) in ranges {
            let deleted = upstream && offsets.start < self.history.start(at);
            let found =
                offsets.find(|offset| deleted || self.history.message_at(at, *offset) == Some(message));
            if let Some(offset) = found {
                let partition = self.history.name(at).1;
                return Some(
                    ExemptionKind::SentByCommand
                        .because(format!("A command wrote offset {offset} of {topic}-{partition}.")),
                );
            }
        }
        let without_offsets =
            || format!("A command wrote to {topic} without an acknowledgement, so its offsets are unknown.");
        self.resends
            .has_command_records_without_offsets(topic)
            .then(|| ExemptionKind::SentByCommand.because(without_offsets()))
    }

    /// Returns the exemption for a duplicate of a message that a program has sent to a topic.
    fn sent_by_program(&self, topic: &str, message: Message) -> Option<Exemption> {
        let is_sent = self.program_writes.get(topic)?.contains(&message);
        is_sent.then(|| {
            ExemptionKind::SentByProgram.because(format!("A program sent a record with its name to {topic}."))
        })
    }

    /// Returns why a transactional client may have copied a message into `topic` twice.
    fn copied_again(&self, topic: &str, message: Message) -> Option<Exemption> {
        let mut copies = self.topology.copies_into(topic).peekable();
        copies.peek()?;
        let consumed_again = copies.find_map(|(from, group)| {
            self.group_went_back(group, from, Some(message)).or_else(|| self.topic_loss_after(from, message))
        });
        // A lost abort marker lets the next commit marker end the aborted records.
        consumed_again.or_else(|| self.topic_loss_after(topic, message)).or_else(|| {
            self.history.positions(topic, message).find_map(|(at, offset)| {
                let outcome = self
                    .transactions
                    .outcome(at, offset)
                    .filter(|outcome| outcome.fate != Fate::Committed)?;
                self.view(topic, self.history.name(at).1).wrong_end(offset, &outcome)
            })
        })
    }

    /// Returns why a group of transactional clients may have consumed a message of `topic` again.
    pub(super) fn group_went_back(
        &self,
        group: &str,
        topic: &str,
        message: Option<Message>,
    ) -> Option<Exemption> {
        let existed = |dropped: &Dropped| message.is_none_or(|message| dropped.until.follows(message));
        let mut ids = self.transactional_ids.get(group).into_iter().flatten();
        (self.resends.reread_exemptions(group, topic, message).next().cloned())
            .or_else(|| self.offsets_loss(group, existed))
            .or_else(|| ids.find_map(|id| self.coordinator_loss(TRANSACTION_TOPIC, id, existed)))
    }

    /// Returns a loss of committed records in any partition of a topic, after the message was created.
    fn topic_loss_after(&self, topic: &str, message: Message) -> Option<Exemption> {
        (0..self.replicas.partitions(topic).len() as i32).find_map(|partition| {
            let loss =
                self.view(topic, partition).committed_loss(|dropped| dropped.until.follows(message))?;
            Some(loss.and(&format!("This was in {topic}-{partition}, after the message had been sent.")))
        })
    }
}
