//! Exemptions for what producers and consumers saw: reused offsets, wrong order, positions that jump.

use std::borrow::Cow;

use client::ResetReason;
use world::SimTime;

use super::PartitionView;
use crate::ExemptionKind;
use crate::evidence::Exemption;
use crate::evidence::drops::Dropped;
use crate::evidence::resends::Reset;
use crate::evidence::settings::Producer;
use crate::history::Message;
use crate::suite::Checkers;

impl Checkers {
    /// Returns the settings with which a message was sent.
    pub(super) fn producer_of(&self, message: Message) -> Option<Cow<'_, Producer>> {
        let declared = self.settings.producers.get(message.client as usize)?;
        let acks = self.history.named.get(&message).and_then(|named| named.acks);
        Some(acks.map_or(Cow::Borrowed(declared), |acks| Cow::Owned(declared.with_acks(acks))))
    }
}

impl<'a> PartitionView<'a> {
    /// Returns the settings of a message's producer, unless a transaction copied the message into this topic.
    pub(super) fn producer(self, message: Message) -> Option<Cow<'a, Producer>> {
        self.checkers.producer_of(message).filter(|producer| producer.topic == self.topic)
    }

    pub(super) fn reused_offset(self, offset: i64, messages: [Message; 2]) -> Option<Exemption> {
        messages.into_iter().find_map(|message| self.record_gone(offset, Some(message)))
    }

    /// Exempts two acknowledged messages of one producer whose offsets are in the wrong order.
    pub(super) fn wrong_order(self, records: [(Message, i64); 2]) -> Option<Exemption> {
        // The older message has the higher offset: either it was dropped there, or it was appended after the newer one.
        let (older, offset) = records[0].min(records[1]);
        let overtaken = || {
            // Sequence numbers keep two messages in order only if both have them.
            let mut senders = records.iter().filter_map(|(message, _)| self.producer(*message));
            let producer = senders.find(|producer| !producer.idempotent && producer.pipelined)?;
            let resends = &self.checkers.resends;
            (resends.was_retried(older) || resends.was_split(older)).then(|| {
                ExemptionKind::NotIdempotent.because(format!(
                    "{} retried message {} without idempotence, with more than one request in flight.",
                    producer.name, older.number
                ))
            })
        };
        // A drop that removed an earlier record at this offset has not removed this message.
        let was_dropped = self.drops().any(|dropped| dropped.messages.contains(&(offset, older)));
        let gone = || self.record_gone(offset, Some(older));
        let of_older = if was_dropped { gone().or_else(overtaken) } else { overtaken().or_else(gone) };

        // 1. A leader is paused, and its successor acknowledges the older message.
        // 2. The producer gets stale metadata from the first leader, which has resumed.
        // 3. That leader acknowledges the newer message at the end of its shorter log, and then drops it.
        of_older.or_else(|| {
            let (newer, offset) = records[0].max(records[1]);
            let mut drops = self.drops().filter(|dropped| !dropped.committed().contains(&offset));
            drops.find_map(|dropped| self.dropped_message_exemption(dropped, offset, Some(newer)))
        })
    }

    /// Exempts a consumer that received `next` after `last`, and so skipped or repeated `offset`. `client` is the
    /// consumer if its position can have been reset between the two.
    pub(super) fn jump(self, client: Option<usize>, last: i64, next: i64, offset: i64) -> Option<Exemption> {
        let resets = client
            .zip(self.index())
            .into_iter()
            .flat_map(|(client, at)| self.checkers.resends.resets(client, at));
        let mut resets =
            resets.filter(|reset| (reset.from.min(reset.to)..reset.from.max(reset.to)).contains(&offset));
        // A step back is explained by the last record that was read, a skip by the record that was skipped.
        let missing = if next <= last { last } else { offset };
        let aborted = || {
            let outcome =
                self.checkers.transactions.outcome(self.index()?, offset).filter(|_| next > last)?;
            self.wrong_end(offset, &outcome)
        };
        (self.record_gone(missing, self.message_at(missing)))
            .or_else(|| resets.find_map(|reset| self.reset_exemption(reset)))
            .or_else(aborted)
            .or_else(|| self.corrupt_on_leader(last.min(next)))
    }

    fn reset_exemption(self, reset: &Reset) -> Option<Exemption> {
        let Reset { from, to, reason, at } = *reset;
        let moved =
            format!("The consumer's position moved from {from} to {to} at {}", self.clock().format(at));
        let dropped = self.committed_loss_at(from - 1).map(|loss| loss.and(&format!("{moved}.")));
        let out_of_range =
            || ExemptionKind::OutOfRange.because(format!("{moved}, after OFFSET_OUT_OF_RANGE."));
        dropped.or_else(|| (reason == ResetReason::OutOfRange).then(out_of_range))
    }

    /// Returns why the committed record that was at `offset` at the time `since` may no longer be there.
    pub(super) fn committed_record_gone(self, offset: i64, since: SimTime) -> Option<Exemption> {
        let mut drops = self.drops().filter(|dropped| dropped.until.at >= since);
        drops
            .find_map(|dropped| self.drop_exemption(dropped, offset))
            .or_else(|| self.in_deleted_topic(offset, |deletion| deletion.may_have_existed(since)))
            .or_else(|| self.missing_without_drop(offset, None))
    }

    /// Returns why a committed record of any writer, which was at `offset` at the time `since`, may have been lost.
    pub(in crate::suite) fn committed_record_lost(self, offset: i64, since: SimTime) -> Option<Exemption> {
        // The ledger also knows of records that were destroyed without a drop.
        let losses = self.index().into_iter().flat_map(|at| self.checkers.losses_of_programs_at(at, offset));
        let mut exemptions = losses
            .filter(|loss| loss.entry.retry_at >= Some(since))
            .filter_map(|loss| loss.exemption.clone());
        let of_committed = exemptions.find(|exemption| exemption.kind != ExemptionKind::AcksOne);
        of_committed.or_else(|| self.committed_record_gone(offset, since))
    }

    /// Returns why committed records beyond `offset` may be gone, such as the marker of the transaction there.
    pub(super) fn loss_after(self, offset: i64) -> Option<Exemption> {
        self.committed_loss(|dropped| dropped.offsets.end > offset)
    }

    /// Returns why a record that a client saw at `offset` may no longer be there.
    fn record_gone(self, offset: i64, message: Option<Message>) -> Option<Exemption> {
        let mut drops = self.drops().filter(|dropped| dropped.offsets.contains(&offset));
        let dropped = drops.find_map(|dropped| self.dropped_message_exemption(dropped, offset, message));
        dropped.or_else(|| self.missing_without_drop(offset, message))
    }

    fn dropped_message_exemption(
        self,
        dropped: &Dropped,
        offset: i64,
        message: Option<Message>,
    ) -> Option<Exemption> {
        if dropped.committed().contains(&offset) {
            return self.drop_exemption(dropped, offset);
        }
        let message = message.filter(|message| dropped.messages.contains(&(offset, *message)))?;
        let (producer, takeover) = (self.producer(message)?, &dropped.takeover);
        producer.weak_acks.map(|acks| {
            acks.because(format!(
                "{} sent it with {acks}. Offset {offset} was never committed, and broker-{} led epoch {} without it.",
                producer.name, takeover.leader, takeover.epoch
            ))
        })
    }

    pub(super) fn missing_without_drop(self, offset: i64, message: Option<Message>) -> Option<Exemption> {
        // The simulator shows in which topic a record was acknowledged or polled, and real nodes do not.
        let deleted = self.in_deleted_topic(offset, |deletion| {
            self.checkers.real_nodes.is_some()
                && message.is_none_or(|message| deletion.may_have_held(self.partition, offset, message))
        });
        deleted.or_else(|| self.corrupt_on_leader(offset)).or_else(|| self.missing_on_real_nodes(message))
    }

    /// Decides from what a client can observe on real nodes: its own settings, and the leaders in the
    /// metadata.
    fn missing_on_real_nodes(self, message: Option<Message>) -> Option<Exemption> {
        let real_nodes = self.checkers.real_nodes.as_ref()?;
        let weak_acks = message.and_then(|message| self.producer(message)).and_then(|producer| {
            producer.weak_acks.map(|acks| acks.because(format!("{} sent it with {acks}.", producer.name)))
        });
        weak_acks
            .or_else(|| real_nodes.power_loss(self.topic, self.partition, message, &self.checkers.settings))
            .or_else(|| {
                let seen = real_nodes.unclean_elections.get(&(self.topic.to_owned(), self.partition))?;
                let at = self.clock().format(seen.at);
                let evidence =
                    format!("At {at}, the partition had a new leader that had not been in the ISR.");
                message
                    .is_none_or(|message| seen.follows(message))
                    .then(|| ExemptionKind::UncleanElection.because(evidence))
            })
    }
}
