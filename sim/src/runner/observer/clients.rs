//! What clients and the reader at the end tell, in numbers and for the checkers.

use client::event::TransactionEnd;
use client::{ClientEvent, Fate};

use super::super::narrator;
use super::super::stats::ClientStats;
use super::{ClientRole, Observer};
use crate::world::SimTime;

impl Observer {
    #[inline(always)]
    pub(super) fn each_stats(&mut self, role: ClientRole, mut change: impl FnMut(&mut ClientStats)) {
        if role.who.place != role.of {
            change(&mut self.clients[role.who.place].stats);
        }
        change(&mut self.clients[role.of].stats);
    }

    pub(super) fn client_event(&mut self, at: SimTime, name: &str, role: ClientRole, event: &ClientEvent) {
        self.check_and_count(at, role, event);
        if let Some((text, tone)) = narrator::client_event(event)
            && self.warned.insert((name.to_owned(), text.clone()))
        {
            self.tell(at, name, text, tone);
        }
        self.settle(at);
    }

    #[inline(always)]
    pub(super) fn check_and_count(&mut self, at: SimTime, role: ClientRole, event: &ClientEvent) {
        if let Some(export) = &mut self.export {
            export.hear(at.0, role.who.place, event);
        }
        self.coverage.client(event);
        self.judge.client_event(role.who, event);
        self.count(at, role, event);
    }

    /// What a client did, in numbers.
    #[inline(always)]
    pub(super) fn count(&mut self, at: SimTime, role: ClientRole, event: &ClientEvent) {
        let own = role.who.place;
        match event {
            ClientEvent::MessagesMade { first, count, .. } => {
                self.clients[own].made = first + u64::from(*count);
                self.each_stats(role, |s| s.sent += u64::from(*count));
            }
            ClientEvent::TransactionBegan { number, .. } => self.clients[own].transactions = number + 1,
            ClientEvent::TransactionEnded { end, messages, .. } => {
                let messages = messages.len() as u64;
                self.each_stats(role, |s| match end {
                    TransactionEnd::Committed => {
                        s.committed += 1;
                        s.ack(at.0, messages);
                    }
                    TransactionEnd::Aborted => s.aborted += 1,
                    TransactionEnd::Indefinite => s.indefinite += messages,
                });
            }
            ClientEvent::BatchAcked { records, .. } if !role.who.transactional => {
                self.each_stats(role, |s| {
                    s.ack(at.0, records.len() as u64);
                    for together in records.chunk_by(|one, next| one.at == next.at) {
                        let taken = at.0.saturating_sub(together[0].at.0);
                        s.latency(at.0, taken, together.len() as u64);
                    }
                });
            }
            ClientEvent::BatchFailed { error, fate, records, .. } => {
                let (count, error) = (records.len() as u64, *error);
                self.each_stats(role, |s| {
                    match fate {
                        Fate::Failed => s.failed += count,
                        Fate::Indefinite => s.indefinite += count,
                    }
                    s.last_error = Some(error);
                });
            }
            ClientEvent::BatchSent { .. } => self.each_stats(role, |s| s.has_sent_batch = true),
            ClientEvent::BatchRetried { error, .. } => {
                let error = *error;
                self.each_stats(role, |s| s.last_error = Some(error));
            }
            ClientEvent::ConsumerFailed { message, .. } | ClientEvent::ProducerFailed { message, .. } => {
                self.each_stats(role, |s| s.ended = Some(message.clone()));
            }
            ClientEvent::Polled(polled) => {
                self.each_stats(role, |s| s.read(at.0, polled.records.len() as u64));
                let place = self.judge.place(&polled.partition.topic, polled.partition.partition);
                if self.processing.do_at_once(own, place, polled, at.0) {
                    self.each_stats(role, |s| s.processed += polled.records.len() as u64);
                } else {
                    self.processing.begin(own, place, polled);
                }
            }
            ClientEvent::PartitionsAssigned { owned, .. } => {
                let places = owned.iter().map(|p| self.judge.place(&p.topic, p.partition)).collect();
                self.clients[own].owned = places;
            }
            ClientEvent::PartitionsRevoked { partitions, .. }
            | ClientEvent::PartitionsLost { partitions, .. } => {
                for p in partitions {
                    let place = self.judge.place(&p.topic, p.partition);
                    self.clients[own].owned.remove(&place);
                }
            }
            _ => {}
        }
    }

    pub(super) fn reader_event(&mut self, at: SimTime, event: &ClientEvent) {
        if let Some(export) = &mut self.export {
            export.hear_reader(at.0, event);
        }
        self.judge.reader_event(event);
    }
}
