//! Finds the outages of consumers, from the times at which messages are appended and received.
//!
//! A **reader** is a group, or a consumer that assigns its partitions itself. A message waits for a reader from its append
//! to the leader's log, or from the start of the reader, until a member first receives it. The wait also ends if the
//! reader skips the message, or if the message is lost or aborted. An outage is a union of the waits of late messages.
//!
//! A message does not wait again if it is read again, or if a later election undoes its loss. A stall and the backlog
//! after it can form one outage, which has the kind of most of its messages. While a group is stalled on one partition
//! and behind on another, the chain of causes explains the stall. If a reader never gets the messages from before its
//! first start, their offsets are counted, which can include transaction markers and compacted messages.
//!
//! This file follows what each member wants to read, and `clients` follows its events.
//! `logs` begins the waits, and `cursor` ends them and decides which are late. `sample` looks up their causes.

mod clients;
mod cursor;
mod lifecycle;
mod logs;
mod queue;
mod reader;
mod resets;
mod sample;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use account::OutageReport;
use client::TopicPartition;
use world::{ProcId, SimTime};

use super::Subscription;
use super::interval::Log;
use logs::LeaderLogs;
use reader::{Member, Reader};

#[derive(Clone, Default)]
pub(super) struct Readers {
    readers: Vec<Reader>,
    logs: LeaderLogs,
    /// The member that each process with exactly one consumer is, by its id.
    clients: Vec<Option<MemberId>>,
    /// The processes that have started since the last sample, and still run.
    started: Vec<(ProcId, SimTime)>,
    /// No wait that is going on began before this time.
    oldest_wait: SimTime,
    /// The time after which no outage begins, once the steps have ended.
    watched_until: Option<SimTime>,
}

/// A process as a part of one reader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct MemberId {
    reader: usize,
    index: usize,
}

impl Readers {
    /// Sets what a process wants to read for one reader. Returns its member.
    pub fn on_subscription(
        &mut self,
        at: SimTime,
        proc: ProcId,
        name: &str,
        subscription: &Subscription,
    ) -> MemberId {
        let Subscription { topics, partitions, reads_committed, .. } = subscription;
        let id = self.join(at, proc, name, subscription);
        let reader = &mut self.readers[id.reader];
        reader.reads_committed |= reads_committed;

        let member = &mut reader.members[id.index];
        member.awaits_polled = subscription.may_discard;
        let wants_less = member.topics.iter().any(|topic| !topics.contains(topic))
            || member.partitions.iter().any(|partition| !partitions.contains(partition));
        member.topics.retain(|topic| topics.contains(topic));
        member.partitions.clone_from(partitions);
        if wants_less {
            self.release_unwanted(id, at);
        }

        topics.iter().for_each(|topic| self.subscribe(id, at, topic));
        partitions.iter().for_each(|partition| self.assign(id, at, partition));
        id
    }

    /// Adds a process to its reader, unless it is a member already.
    fn join(&mut self, at: SimTime, proc: ProcId, name: &str, subscription: &Subscription) -> MemberId {
        let is_its_own = |reader: &Reader| {
            reader.cluster == subscription.cluster
                && reader.group == subscription.group
                && (reader.group.is_some() || reader.members[0].proc == proc)
        };
        let reader = self.readers.iter().position(is_its_own).unwrap_or_else(|| {
            self.readers.push(Reader::new(at, subscription));
            self.readers.len() - 1
        });

        let members = &mut self.readers[reader].members;
        if let Some(index) = members.iter().position(|member| member.proc == proc) {
            return MemberId { reader, index };
        }
        let member = MemberId { reader, index: members.len() };
        members.push(Member::new(proc, name));
        self.start(member, at);
        member
    }

    /// Lets the messages of all partitions of a topic wait for a member's reader, whoever has those partitions.
    fn subscribe(&mut self, member: MemberId, at: SimTime, topic: &Arc<str>) {
        let reader = &mut self.readers[member.reader];
        let topics = &mut reader.members[member.index].topics;
        if topics.contains(topic) {
            return;
        }
        topics.push(topic.clone());

        for (number, log) in (0..).zip(self.logs.of_topic(reader.cluster, topic)) {
            let partition = TopicPartition { topic: topic.clone(), partition: number };
            log.cursor(member.reader, &partition).set_wanted(reader, at, true);
        }
    }

    /// Makes a member the owner of a partition, if that exists.
    fn assign(&mut self, member: MemberId, at: SimTime, partition: &TopicPartition) {
        let reader = &mut self.readers[member.reader];
        let Some(log) = self.logs.existing(reader.cluster, partition) else { return };
        let cursor = log.cursor(member.reader, partition);
        if cursor.owner == Some(member.index) {
            return;
        }

        reader.was_assigned = true;
        cursor.set_owner(reader, at, Some(member.index));
        cursor.set_wanted(reader, at, true);
        if reader.is_starting(at) {
            cursor.restart(reader, at);
        }
    }

    fn revoke(&mut self, member: MemberId, at: SimTime, partition: &TopicPartition) {
        let reader = &mut self.readers[member.reader];
        let Some(log) = self.logs.existing(reader.cluster, partition) else { return };
        let cursor = log.cursor(member.reader, partition);
        // A member that was removed from its group may notice that only after its successor has taken over.
        if cursor.owner != Some(member.index) {
            return;
        }

        let is_wanted = reader.subscribes_to(&partition.topic);
        cursor.set_wanted(reader, at, is_wanted);
        cursor.set_owner(reader, at, None);
    }

    /// Notes the end of the last step. What the runner then does to clients and nodes begins no outage.
    pub fn end_steps(&mut self, at: SimTime) {
        self.watched_until = Some(at);
    }

    /// Returns the start of the longest wait among the messages that only a process which has ended would have read.
    pub fn abandoned_since(&self, proc: ProcId) -> Option<SimTime> {
        let member = self.member_of(proc)?;
        let topics = &self.readers[member.reader].members[member.index].topics;
        let cursors = self.logs.cursors().filter(|cursor| cursor.reader == member.reader);
        let own = cursors.filter(|cursor| topics.contains(&cursor.partition.topic));
        own.filter_map(cursor::ReadCursor::unwanted_since).min()
    }

    /// Returns the outages that are not in the log yet, as if the run ended now.
    pub fn open_outages(&self, now: SimTime) -> Vec<OutageReport> {
        let is_late = |cursor: &&cursor::ReadCursor| {
            cursor.waiting_since().is_some() && cursor.is_late_at(&self.readers[cursor.reader], now)
        };
        let late: Vec<_> = self.logs.cursors().filter(is_late).collect();

        let mut outages = Vec::new();
        for (index, reader) in self.readers.iter().enumerate() {
            let mut own = late.iter().copied().filter(|cursor| cursor.reader == index).peekable();
            if own.peek().is_none() && reader.waits.outages().is_empty() && reader.interrupted.is_empty() {
                continue;
            }

            let mut reader = reader.clone();
            let mut log = Log::default();
            let watched_until = self.watched_until.unwrap_or(SimTime::END);
            reader.note_recovery(&mut log);
            own.for_each(|cursor| cursor.clone().set_wanted(&mut reader, now, false));
            reader.cut_processing_short(now.min(reader.until));
            reader.close_outages(SimTime::END, watched_until, &mut log);
            outages.extend(log.iter().chain(reader.interrupted.iter()).cloned());
        }
        outages
    }
}
