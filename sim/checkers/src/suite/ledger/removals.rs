//! Follows the records that retention and deletions remove, for the ledger and for the accounts of the groups.
//!
//! Each replica moves its own log start offset, and a record counts as removed when the leader has done so. The election
//! of a replica that was away at that time brings it back. So does a crash of the leader before its next checkpoint of the
//! log start offsets, as in Kafka.

use std::ops::Range;

use broker_core::event::BatchMark;
use client::TopicEpoch;
use reports::ledger::Removal;
use wire::{TopicPartition, Uuid};

use super::{Checkers, Names};
use crate::evidence::Exemption;
use crate::history::PartitionIndex;
use crate::ledger::{Entry, LogChange, Offsets, Records, Removed, State};
use crate::replicas::state::{BatchSummary, Partition};
use crate::replicas::terms::epoch_at;

/// The number of removed ranges that a partition keeps whatever the disks have, since a crash can undo a recent removal.
const RECENT_REMOVALS: usize = 1_024;

impl Checkers {
    /// Handles a new log start offset of a broker, before the other checkers forget the records below it.
    pub(in crate::suite) fn on_log_start(
        &mut self,
        broker: i32,
        partition: &TopicPartition,
        to: i64,
        expired: bool,
    ) {
        let at = self.history.partition(&partition.topic, partition.partition);
        self.keep_duplicates_below(at, to);
        self.note_expiring(at, to);
        let own_start = to;

        let is_leader = !self.replicas.is_deposed(broker, partition);
        // A former leader removes records of its own.
        let to = self.model(at).filter(|_| !is_leader).map_or(to, |model| to.min(model.held_by(broker)));
        let leads = self.model(at).and_then(|model| model.replicas.get(&broker)?.leader_epoch).is_some();
        let book = self.ledger.book_mut(at);
        let removal = match book.removal {
            _ if expired => Removal::Retention,
            // A follower adopts its leader's log start offset without the reason.
            Some((_, known)) if !leads => known,
            _ => Removal::Deletion,
        };
        book.log_starts.insert(broker, (own_start, removal));
        if book.removal.is_none_or(|(start, _)| start < to) {
            book.removal = Some((to, removal));
        }

        if is_leader {
            self.remove_below(at, to, removal);
        }
    }

    /// Handles a log start offset that retention has moved on real nodes. In the simulator, `on_log_start` has seen it.
    pub fn on_records_expired(&mut self, partition: &TopicPartition, to: i64) {
        if self.real_nodes.is_some() {
            let at = self.history.partition(&partition.topic, partition.partition);
            self.remove_below(at, to, Removal::Retention);
        }
    }

    /// Closes the books of a topic that is gone, before the other checkers forget it. `metadata_loss` is the reason if
    /// nobody has deleted it.
    pub(in crate::suite) fn close_topic(&mut self, topic: &str, metadata_loss: Option<&Exemption>) {
        for at in self.ledger.partitions() {
            if self.history.topic_and_number(at).0 != topic {
                continue;
            }
            self.lose_unreachable(at);
            match metadata_loss {
                Some(exemption) => self.lose_with_metadata(at, exemption),
                None => {
                    self.close_all_unplaced(at, State::Removed(Removal::Deletion));
                    self.note_expiring(at, i64::MAX);
                    self.remove_below(at, i64::MAX, Removal::Deletion);
                }
            }

            let is_id_unknown = self.topic_id(at).is_zero();
            let book = self.ledger.book_mut(at);
            if is_id_unknown {
                book.readers.forget_processed();
            }
            book.readers.truncated(0);
            book.removal = None;
            book.leader = None;
            book.log_starts.clear();
            book.removed.clear();
            book.removed_records = Records::default();
            book.expiring = Records::default();
            book.dropped = Records::default();
            book.undecided.clear();
            book.cleaned.clear();
        }
    }

    /// Closes all open records as lost. Brokers may still have their files, but no client can get at them.
    fn lose_with_metadata(&mut self, at: PartitionIndex, exemption: &Exemption) {
        self.close_all_unplaced(at, State::Lost);
        let entries = self.ledger.book_mut(at).entries.take(0..i64::MAX);
        let end = entries.iter().map(|entry| entry.offsets.end).max().unwrap_or(0);
        let names = self.names(at, self.history.start(at)..end);
        for entry in entries {
            self.lose_with_topic(at, &entry, &names, exemption);
        }
    }

    pub(super) fn lose_with_topic(
        &mut self,
        at: PartitionIndex,
        entry: &Entry,
        names: &Names,
        exemption: &Exemption,
    ) {
        let sign = "the controllers have lost its topic";
        for loss in self.losses(at, entry, names, sign, |_| Some(exemption.clone())) {
            self.ledger.lose(at, loss);
        }
    }

    /// Notes the records below an offset, while the model still has their batches. That includes dropped ones, which an
    /// election may bring back.
    pub(in crate::suite) fn note_expiring(&mut self, at: PartitionIndex, offset: i64) {
        let Some(model) = self.model(at) else { return };
        let in_log = |batch: &&BatchSummary| model.leader_has(batch.base_offset, batch.epoch);
        let mut records = Records::default();
        let mut transactions = Vec::new();
        for batch in model.batches.iter().take_while(|batch| batch.base_offset < offset) {
            let epoch = TopicEpoch { topic_id: model.topic_id, leader_epoch: batch.epoch };
            if self.transactions.id_of(batch.producer_id).is_none() {
                records.insert(epoch, batch.offsets());
            } else if !batch.is_marker {
                transactions.push((batch, epoch));
            }
        }

        let mut undecided = Vec::new();
        for (batch, epoch) in transactions {
            let mut later =
                model.batches.after(batch.last_offset).filter(|it| it.producer_id == batch.producer_id);
            let marker = later
                .find(|it| it.is_marker && in_log(it))
                .filter(|_| in_log(&batch))
                .map(|marker| marker.base_offset);
            if marker.is_none() {
                undecided.push((batch.producer_id, Records::of(epoch, batch.offsets())));
            }
            if marker.is_none_or(|marker| !self.transactions.is_abort_marker(at, batch.producer_id, marker)) {
                records.insert(epoch, batch.offsets());
            }
        }

        let book = self.ledger.book_mut(at);
        book.expiring.insert_all(&records);
        for (producer_id, records) in undecided {
            book.undecided.get_or_default(producer_id).insert_all(&records);
        }
    }

    /// Handles the end of a transaction. If it aborts, nobody has missed those of its records that are removed already.
    pub(in crate::suite) fn on_marker(&mut self, at: PartitionIndex, producer_id: i64, commits: bool) {
        let book = self.ledger.book_mut(at);
        let Some(mut dropped) = book.undecided.remove(&producer_id) else { return };

        // The marker does not follow the records that this leader lacks.
        let mut ended = dropped.clone();
        ended.remove_all(&book.dropped);
        dropped.remove_all(&ended);
        if !dropped.is_empty() {
            book.undecided.insert(producer_id, dropped);
        }

        if !commits {
            book.expiring.remove_all(&ended);
            self.ledger.publish(at, LogChange::NotMissed(ended));
        }
    }

    /// Handles what a leader appends to a topic of whose deletion it has yet to learn.
    pub(in crate::suite) fn on_append_to_deleted_topic(
        &mut self,
        partition: &TopicPartition,
        batches: &[BatchMark],
    ) {
        let Some(deletion) = self.deletions.get(&partition.topic).filter(|it| it.metadata_loss().is_none())
        else {
            return;
        };
        let mut records = Records::default();
        // The markers of a deleted topic are not followed, so the outcome of its transactions is not known.
        for batch in batches.iter().filter(|batch| self.transactions.id_of(batch.producer_id).is_none()) {
            let epoch = TopicEpoch { topic_id: deletion.topic_id, leader_epoch: batch.epoch };
            records.insert(epoch, batch.base_offset..batch.last_offset + 1);
        }
        let at = self.history.partition(&partition.topic, partition.partition);
        self.ledger.publish(at, LogChange::Deleted(records));
    }

    /// Closes the newest leader's records below an offset as removed on purpose.
    fn remove_below(&mut self, at: PartitionIndex, offset: i64, removal: Removal) {
        let end = self.model(at).map_or(offset, |model| model.leader_log.end.min(offset));
        let parts = self.by_epoch(at, 0..end);
        let taken = self.take_expiring(at, &parts);
        let book = self.ledger.book_mut(at);
        let entries = book.entries.take(0..offset);
        entries.iter().for_each(|entry| book.close_entry(entry, State::Removed(removal)));

        let is_modelled = taken.is_some();
        let mut records = taken.unwrap_or_default();
        for (epoch, part) in parts {
            let entries: Vec<Entry> = entries.iter().filter_map(|entry| entry.part(part.clone())).collect();
            // Real nodes do not show their appends, so there only acknowledged records are known.
            if !is_modelled {
                records.extend(epoch, entries.iter().map(|entry| entry.offsets.clone()));
            }
            book.removed.extend(entries.into_iter().map(|entry| Removed { entry, epoch, removal }));
        }
        if book.removed_records.ranges() > RECENT_REMOVALS {
            book.removed_records = Records::default();
        }
        book.removed_records.insert_all(&records);

        if self.ledger.has_readers(at) && !records.is_empty() {
            // No group was meant to get what compaction has replaced.
            records.remove_all(&self.compacted_by_leader(at));
            let is_expired = removal == Removal::Retention;
            self.ledger.publish(
                at,
                if is_expired { LogChange::Expired(records) } else { LogChange::Deleted(records) },
            );
        }
        self.forget_removed_without_copy(at);
    }

    /// Takes the noted records that are in these parts of the newest leader's log. Returns `None` on real nodes.
    fn take_expiring(&mut self, at: PartitionIndex, parts: &[(TopicEpoch, Range<i64>)]) -> Option<Records> {
        let model = self.model(at)?;
        let mut own = Records::default();
        for (noted, offsets) in self.ledger.book(at)?.expiring.iter() {
            for (epoch, part) in parts.iter().filter(|(epoch, _)| epoch.may_be(noted)) {
                // Below the epochs that the leader still knows, its lineage tells its records from dropped ones.
                let end = if epoch.leader_epoch < 0 {
                    model.fork_from_leader(noted.leader_epoch)
                } else {
                    i64::MAX
                };
                own.extend(noted, offsets.within(part.start..part.end.min(end)));
            }
        }
        let book = self.ledger.book_mut(at);
        own.remove_all(&book.dropped);
        book.expiring.remove_all(&own);
        Some(own)
    }

    /// Returns the records that the newest leader has replaced by later ones with their keys.
    fn compacted_by_leader(&self, at: PartitionIndex) -> Records {
        let leader = self.model(at).and_then(Partition::newest);
        let cleaned = leader.and_then(|(_, leader)| self.ledger.book(at)?.cleaned.get(&leader).copied());
        let replaced = self.history.replaced_below(at, cleaned.unwrap_or(0));

        let mut records = Records::default();
        records.extend(TopicEpoch::UNKNOWN, replaced.into_iter().map(|offset| offset..offset + 1));
        records
    }

    /// Keeps only the recent removals and those that some disk has not made, so that memory follows the logs.
    fn forget_removed_without_copy(&mut self, at: PartitionIndex) {
        let book = self.ledger.book(at).expect("a removal has opened the book");
        if book.removed.len() < 2 * RECENT_REMOVALS {
            return;
        }
        let replicas = self.model(at).into_iter().flat_map(|model| &model.replicas);
        let on_disks: Offsets =
            replicas.map(|(broker, replica)| book.log_start(*broker)..replica.log_end).collect();

        let removed = &mut self.ledger.book_mut(at).removed;
        let recent = removed.split_off(removed.len() - RECENT_REMOVALS);
        removed.retain(|removed| on_disks.count_within(removed.entry.offsets.clone()) > 0);
        removed.extend(recent);
    }

    /// Handles a new leader, whose log may start above or below that of its predecessor.
    pub(super) fn adopt_log_start(&mut self, at: PartitionIndex) {
        self.restore_removed(at, self.leader_log_start(at));
        self.remove_below_leader_start(at);
    }

    pub(super) fn remove_below_leader_start(&mut self, at: PartitionIndex) {
        let Some((_, leader)) = self.model(at).and_then(Partition::newest) else { return };
        let own = self.ledger.book_mut(at).log_starts.get(&leader).copied();
        if let Some((start, removal)) = own.filter(|(start, _)| *start > 0) {
            self.remove_below(at, start, removal);
        }
    }

    /// Opens the removed records again that a new leader has.
    fn restore_removed(&mut self, at: PartitionIndex, log_start: i64) {
        let book = self.ledger.book_mut(at);
        if book.removal.is_none() && book.dropped.is_empty() {
            return;
        }
        let log = self.model(at).expect("a partition with a leader has a model").leader_log.clone();
        let parts = self.by_epoch(at, log_start..log.end);
        let book = self.ledger.book_mut(at);

        let mut kept = Records::default();
        for (epoch, offsets) in parts {
            book.expiring.insert_all(&book.removed_records.take(epoch, offsets.clone()));
            kept.insert(epoch, offsets);
        }
        book.dropped.remove_all(&kept);
        self.ledger.publish(at, LogChange::NotMissed(kept));

        let book = self.ledger.book_mut(at);
        for Removed { entry, epoch, removal } in std::mem::take(&mut book.removed) {
            let is_back = |offset: &i64| {
                let leader_epoch = epoch_at(&log.epochs, *offset).unwrap_or(-1);
                (log_start..log.end).contains(offset) && epoch.may_be(TopicEpoch { leader_epoch, ..epoch })
            };
            let mut offsets = entry.offsets.start.max(log_start)..entry.offsets.end;
            let start = offsets.find(is_back).unwrap_or(entry.offsets.end);
            let end = offsets.find(|offset| !is_back(offset)).unwrap_or(entry.offsets.end);

            if start < end {
                book.reopen(Entry { offsets: start..end, ..entry }, removal);
            }
            let rest = [0..start, end..i64::MAX].into_iter().filter_map(|range| entry.part(range));
            book.removed.extend(rest.map(|entry| Removed { entry, epoch, removal }));
        }
    }

    /// Returns the id of the topic that a partition belongs to now; zero if the nodes do not show it.
    pub fn topic_id(&self, at: PartitionIndex) -> Uuid {
        self.model(at).map_or(Uuid::ZERO, |model| model.topic_id)
    }

    /// Splits the newest leader's log below `end` by the epoch of its records.
    pub fn leader_epochs(&self, at: PartitionIndex, end: i64) -> Vec<(TopicEpoch, Range<i64>)> {
        self.by_epoch(at, self.leader_log_start(at)..end)
    }

    pub(super) fn leader_log_start(&self, at: PartitionIndex) -> i64 {
        let leader = self.model(at).and_then(Partition::newest).map(|(_, leader)| leader);
        leader.zip(self.ledger.book(at)).map_or(0, |(leader, book)| book.log_start(leader))
    }

    fn by_epoch(&self, at: PartitionIndex, offsets: Range<i64>) -> Vec<(TopicEpoch, Range<i64>)> {
        match self.model(at) {
            Some(model) => model.by_epoch(offsets),
            None => vec![(TopicEpoch::UNKNOWN, offsets)],
        }
    }
}
