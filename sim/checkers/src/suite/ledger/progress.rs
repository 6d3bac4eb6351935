//! Follows how far each group has come, so that it has a lag and an account while its coordinator or a leader is down.
//!
//! Most commits are events. Those of transactions are not, and neither are those that take effect after their request has
//! timed out. They show in the events of clients, and in the state of a coordinator that has just loaded or committed them.

use std::ops::Range;
use std::sync::Arc;

use broker_core::coordinator::{GROUP_TOPIC, partition_for};
use broker_core::event::Event;
use client::TopicEpoch;
use wire::TopicPartition;
use wire::sorted::SortedMap;

use super::Checkers;
use crate::history::PartitionIndex;
use crate::ledger::{Reader, Records};
use crate::suite::Nodes;

impl Checkers {
    /// Handles an event of a node that may change committed offsets.
    pub(in crate::suite) fn follow_commits(&mut self, nodes: Nodes<'_>, id: i32, event: &Event) {
        match event {
            // Its successor has loaded this commit, and may have later ones.
            Event::OffsetsCommitted { group, .. } if self.replicas.is_deposed_coordinator(id, group) => {}
            Event::OffsetsCommitted { group, offsets } => self.note_commits(group, offsets),
            Event::OffsetsRemoved { group, partitions, .. } => {
                for partition in partitions {
                    if let Some(at) = self.history.find(&partition.topic, partition.partition) {
                        self.ledger.book_mut(at).topic.committed.remove(group);
                    }
                }
            }
            Event::GroupDeleted { group } => self.replace_commits(group, &SortedMap::new()),
            Event::CoordinatorLoaded { partition, .. } if *partition.topic == *GROUP_TOPIC => {
                self.copy_commits(nodes, id, Some(partition.partition));
            }
            // The scenario's own clients report the offsets of their transactions.
            Event::TransactionStateChanged { transactional_id, to: "CompleteCommit", .. }
                if !self.transactional_ids.values().any(|own| own.contains(transactional_id)) =>
            {
                nodes.procs.keys().for_each(|node| self.copy_commits(nodes, *node, None));
            }
            _ => {}
        }
    }

    /// Takes over the offsets of the groups that a node coordinates, in one partition of the offsets topic or in all.
    fn copy_commits(&mut self, nodes: Nodes<'_>, id: i32, partition: Option<i32>) {
        let Some(node) = nodes.view(id) else { return };
        let count = self.replicas.partitions(GROUP_TOPIC).len() as i32;
        for group in node.group_ids() {
            let is_elsewhere = partition.is_some_and(|it| count > 0 && it != partition_for(group, count));
            if is_elsewhere || self.replicas.is_deposed_coordinator(id, group) {
                continue;
            }
            if let Some((_, view)) = node.group(group) {
                self.replace_commits(group, &view.committed);
            }
        }
    }

    /// Records committed offsets. A transaction lists a partition once for each record, and the last entry counts.
    pub(in crate::suite) fn note_commits(&mut self, group: &Arc<str>, offsets: &[(TopicPartition, i64)]) {
        for (partition, offset) in offsets.chunk_by(|one, next| one.0 == next.0).filter_map(<[_]>::last) {
            let Some(at) = self.history.find(&partition.topic, partition.partition) else { continue };
            let committed = &mut self.ledger.book_mut(at).topic.committed;
            match committed.get_mut(group) {
                Some(known) => *known = *offset,
                None => _ = committed.insert(group.clone(), *offset),
            }
        }
    }

    /// Records all offsets that the coordinator of a group has.
    pub fn replace_commits(&mut self, group: &str, offsets: &SortedMap<TopicPartition, i64>) {
        for at in self.ledger.partitions() {
            self.ledger.book_mut(at).topic.committed.remove(group);
        }
        let offsets: Vec<_> =
            offsets.iter().map(|(partition, offset)| (partition.clone(), *offset)).collect();
        self.note_commits(&group.into(), &offsets);
    }

    /// Returns the last offsets that a group is known to have committed.
    pub fn committed_offsets(&self, group: &str) -> SortedMap<TopicPartition, i64> {
        let offset_in = |at| Some(*self.ledger.book(at)?.topic.committed.get(group)?);
        let offsets = self.ledger.partitions().filter_map(|at| Some((at, offset_in(at)?)));
        offsets.map(|(at, offset)| (self.partition_of(at), offset)).collect()
    }

    /// Returns whether a group has had a position or a committed offset.
    pub fn has_progress(&self, group: &str) -> bool {
        let mut books = self.ledger.partitions().filter_map(|at| self.ledger.book(at));
        books.any(|book| book.readers.get(group).is_some() || book.topic.committed.contains_key(group))
    }

    /// Handles the end of a group's last running member. A group that has no position yet has begun to read by now, or else this would pass:
    ///
    /// 1. The only member joins, and is killed before the first rebalance ends.
    /// 2. Messages are sent while it is down.
    /// 3. It returns, and starts at the end of the log.
    pub fn on_last_member_ended(&mut self, group: &Arc<str>) {
        if self.has_progress(group) || self.ledger.interrupted_starts.contains_key(group) {
            return;
        }
        let ends =
            self.ledger.partitions().map(|at| (at, self.last_readable_offsets(&self.partition_of(at)).end));
        let ends = ends.collect();
        self.ledger.interrupted_starts.insert(group.clone(), ends);
    }

    /// Records the log start offset and the high watermark of a real leader.
    pub fn on_polled_offsets(&mut self, partition: &TopicPartition, offsets: Range<i64>) {
        if let Some(at) = self.history.find(&partition.topic, partition.partition) {
            self.ledger.book_mut(at).topic.polled = offsets;
        }
    }

    /// Returns the offsets from the log start to the high watermark, as the last leader of a partition had them.
    pub fn last_readable_offsets(&self, partition: &TopicPartition) -> Range<i64> {
        let model = self.replicas.partitions(&partition.topic).get(partition.partition as usize);
        if let Some(model) = model.filter(|model| model.newest().is_some()) {
            return model.log_start..model.committed.end;
        }

        // Real nodes may have acknowledged more since they were polled.
        let at = self.history.find(&partition.topic, partition.partition);
        let Some(book) = at.and_then(|at| self.ledger.book(at)) else { return 0..0 };
        let acknowledged = book.entries.iter().map(|entry| entry.offsets.end);
        book.topic.polled.start..acknowledged.fold(book.topic.polled.end, i64::max)
    }

    /// Returns the messages at these offsets that the last leader had, and that a group has not read. Unlike that
    /// leader's log, this lacks the messages that compaction may have removed, and on real nodes the unacknowledged ones.
    pub fn unread_without_leader(&self, at: PartitionIndex, reader: &Reader, offsets: Range<i64>) -> Records {
        let removed_below = self.ledger.book(at).map_or(0, |book| book.topic.removed_below);
        let offsets = offsets.start.max(self.leader_log_start(at)).max(removed_below)..offsets.end;
        let mut messages = Records::default();
        if let Some(model) = self.model(at).filter(|model| model.newest().is_some()) {
            // What no replica has any more is lost, and not missed.
            let held = model.held_by_any();
            let (readable, undecided) =
                self.split_by_outcome(at, offsets.start..held.min(offsets.end).max(offsets.start));
            messages = readable;
            undecided.into_iter().for_each(|(_, epoch, offsets)| messages.remove(epoch, offsets));
        } else if let Some(book) = self.ledger.book(at) {
            let entries = book.entries.iter().filter(|entry| !entry.may_be_dropped);
            let parts = entries.filter_map(|entry| entry.part(offsets.clone()));
            messages.extend(TopicEpoch::UNKNOWN, parts.map(|entry| entry.offsets));
        }

        let compaction = self.history.compaction();
        let mut unread = Records::default();
        for (epoch, offsets) in messages.iter() {
            let offsets = reader.unread(epoch, offsets.clone());
            let kept = offsets.ranges().flatten().filter(|offset| !compaction.may_have_removed(at, *offset));
            unread.extend(epoch, kept.map(|offset| offset..offset + 1));
        }

        // A record is counted once, for the reason that took it first.
        unread.remove_all(&reader.expired);
        unread.remove_all(&reader.deleted);
        unread
    }
}
