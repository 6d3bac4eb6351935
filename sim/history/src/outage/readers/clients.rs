//! Follows the events of consumers, and finds the subscriptions of the scenario's consumers and of Kafka's tools.

use std::ops::Range;
use std::sync::Arc;

use client::config::Isolation;
use client::consumer::Consumer;
use client::{ClientEvent, Polled, Process, TopicEpoch, TopicPartition};
use scenario::ClientKind;
use wire::sans_io::Nanos;
use world::{ProcId, ProcState, SimTime, World};

use super::cursor::{Delivery, ReadCursor, overlap};
use super::reader::{Member, Reader};
use super::{MemberId, Readers};
use crate::outage::Subscription;
use crate::wait::{Inspector, LostPosition, Sources};

impl Readers {
    /// Returns the member that a process with exactly one consumer is.
    #[inline(always)]
    pub fn member_of(&self, proc: ProcId) -> Option<MemberId> {
        *self.clients.get(proc.0 as usize)?
    }

    pub fn group_name(&self, proc: ProcId) -> Option<String> {
        self.readers[self.member_of(proc)?.reader].group_name()
    }

    /// Adds a process that has just started, if the scenario declares it as a consumer.
    pub(super) fn add_client(&mut self, inspector: &Inspector<'_>, proc: ProcId, at: SimTime) {
        let kind = inspector.client_of(proc).map(|client| client.kind.declared());
        let (topics, group, partitions) = match kind {
            Some(ClientKind::Consumer { topics, group, partitions, .. }) => {
                (&topics[..], group.as_deref(), &partitions[..])
            }
            Some(ClientKind::Transactional { from, group, .. }) => {
                (std::slice::from_ref(from), Some(group.as_str()), &[][..])
            }
            _ => return,
        };
        let subscription = Subscription {
            group: group.filter(|_| !topics.is_empty()).map(Arc::from),
            topics: topics.iter().map(|topic| topic.as_str().into()).collect(),
            partitions: partitions
                .iter()
                .map(|(topic, number)| TopicPartition::new(topic.as_str(), *number))
                .collect(),
            ..Subscription::new(inspector.scenario.cluster.id, inspector.qualify(""))
        };
        let member = self.add_consumer(at, proc, inspector.name(proc), &subscription);
        // A transactional client reports a poll only when it has processed the records.
        member.awaits_polled = matches!(kind, Some(ClientKind::Consumer { .. }));
    }

    /// Takes from a running consumer what no event tells: its isolation level, and what a tool has chosen to read.
    pub fn inspect(&mut self, sources: Sources<'_>, proc: ProcId, consumer: &Consumer) {
        let known = self.member_of(proc);
        let Some(member) = known.or_else(|| self.add_command(sources, proc, consumer)) else { return };
        let reader = &mut self.readers[member.reader];
        reader.reads_committed |= consumer.config().isolation == Isolation::ReadCommitted;
        if !reader.members[member.index].is_command {
            return;
        }

        let started = sources.history.process(proc).start.filter(|_| known.is_none());
        let at = started.map_or(sources.world.now(), |(at, _)| at);
        // Events tell a group's later assignments.
        if known.is_none() || reader.group.is_none() {
            consumer.assignment().for_each(|partition| self.assign(member, at, partition));
        }
        consumer.subscribed_topics().for_each(|topic| self.subscribe(member, at, topic));
    }

    /// Adds a tool, once it has subscribed or has partitions.
    fn add_command(&mut self, sources: Sources<'_>, proc: ProcId, consumer: &Consumer) -> Option<MemberId> {
        if !consumer.is_subscribed() && consumer.assignment().next().is_none() {
            return None;
        }
        let (started, _) = sources.history.process(proc).start?;
        let inspector = Inspector::new(sources, sources.run.cluster_of(proc));
        let group = consumer.config().group.clone().filter(|_| consumer.is_subscribed());
        let subscription =
            Subscription { group, ..Subscription::new(inspector.scenario.cluster.id, inspector.qualify("")) };

        let member = self.add_consumer(started, proc, inspector.name(proc), &subscription);
        member.is_command = true;
        member.awaits_polled = true;
        self.member_of(proc)
    }

    /// Adds a process that has exactly one consumer.
    fn add_consumer(
        &mut self,
        at: SimTime,
        proc: ProcId,
        name: &str,
        subscription: &Subscription,
    ) -> &mut Member {
        let member = self.on_subscription(at, proc, name, subscription);
        let index = proc.0 as usize;
        self.clients.resize(self.clients.len().max(index + 1), None);
        self.clients[index] = Some(member);
        &mut self.readers[member.reader].members[member.index]
    }

    #[inline(never)]
    pub fn on_poll(&mut self, at: SimTime, proc: ProcId, polled: &Polled) {
        let Some(member) = self.member_of(proc) else { return };
        let Some((last, (_, epoch))) = polled.records.last().zip(polled.epochs.last()) else { return };
        let cluster = self.readers[member.reader].cluster;
        let log = self.logs.log(&mut self.readers, cluster, &polled.partition);
        let reader = &mut self.readers[member.reader];

        let mut processed_at = at;
        if polled.per_record.0 > 0 {
            let from = SimTime(polled.processing_from.0);
            processed_at = from + Nanos(polled.per_record.0.saturating_mul(polled.records.len() as u64));
            reader.members[member.index].process(from, processed_at);
        }

        let count = |offsets: &Range<i64>| {
            let below = |offset| polled.records.partition_point(|record| record.offset < offset) as u64;
            below(offsets.end) - below(offsets.start)
        };
        let delivery = Delivery { end: last.offset + 1, count: &count, processed_at };
        log.deliver(&mut self.readers, member, at, &polled.partition, epoch, delivery);
    }

    /// Handles an event other than a poll. Returns true if a position was lost, whose cause must be looked up at once.
    pub fn on_client_event(&mut self, at: SimTime, proc: ProcId, event: &ClientEvent) -> bool {
        if let Some(member) = self.member_of(proc) {
            return self.on_member_event(at, proc, member, event);
        }
        let mut is_lost = false;
        for member in self.members_concerned(proc, event) {
            is_lost |= self.on_member_event(at, proc, member, event);
        }
        is_lost
    }

    /// Returns the members that an event is about, if its process can have any number of consumers.
    fn members_concerned(&self, proc: ProcId, event: &ClientEvent) -> Vec<MemberId> {
        let is_concerned: &dyn Fn(&Reader, &Member) -> bool = match event {
            ClientEvent::PartitionsAssigned { group, .. } | ClientEvent::PartitionsRevoked { group, .. } => {
                &move |reader, _| reader.group.as_ref() == Some(group)
            }
            ClientEvent::RecordsBuffered { partition, .. } | ClientEvent::PositionReset { partition, .. } => {
                &move |_, member| member.wants(partition)
            }
            _ => return Vec::new(),
        };
        let members = self.readers.iter().enumerate().filter_map(|(number, reader)| {
            let index = reader.members.iter().position(|it| it.proc == proc && is_concerned(reader, it))?;
            Some(MemberId { reader: number, index })
        });
        members.collect()
    }

    fn on_member_event(&mut self, at: SimTime, proc: ProcId, member: MemberId, event: &ClientEvent) -> bool {
        match event {
            ClientEvent::RecordsBuffered { partition, epoch, offsets }
                if !self.readers[member.reader].members[member.index].awaits_polled =>
            {
                self.receive(member, at, partition, epoch, offsets);
            }
            ClientEvent::RecordsPrinted { partition, offsets } => {
                for run in offsets.chunk_by(|a, b| a + 1 == *b) {
                    self.receive(
                        member,
                        at,
                        partition,
                        &TopicEpoch::UNKNOWN,
                        &(run[0]..run[run.len() - 1] + 1),
                    );
                }
            }
            ClientEvent::PartitionsAssigned { partitions, .. } => {
                let cluster = self.readers[member.reader].cluster;
                for partition in partitions {
                    // The partition exists, even if no broker has opened its log yet.
                    self.logs.log(&mut self.readers, cluster, partition);
                    self.assign(member, at, partition);
                }
            }
            ClientEvent::PartitionsRevoked { partitions, .. }
            | ClientEvent::PartitionsLost { partitions, .. } => {
                partitions.iter().for_each(|partition| self.revoke(member, at, partition));
            }
            &ClientEvent::PositionReset { ref partition, from, to, reason } => {
                // The partition may not have had a log when the member got it.
                if self.readers[member.reader].group.is_none() {
                    self.assign(member, at, partition);
                }
                let partition = partition.clone();
                return self.on_reset(
                    member,
                    LostPosition { at, proc, partition, from: from.unwrap_or(to), to, reason },
                );
            }
            _ => {}
        }
        false
    }

    fn receive(
        &mut self,
        member: MemberId,
        at: SimTime,
        partition: &TopicPartition,
        epoch: &TopicEpoch,
        offsets: &Range<i64>,
    ) {
        let cluster = self.readers[member.reader].cluster;
        let log = self.logs.log(&mut self.readers, cluster, partition);
        let count = |within: &Range<i64>| overlap(within, offsets);
        let delivery = Delivery { end: offsets.end, count: &count, processed_at: at };
        log.deliver(&mut self.readers, member, at, partition, epoch, delivery);
    }
}

/// Brings a cursor up to date with what its owner does without an event.
pub(super) fn follow_owner(world: &World, reader: &mut Reader, cursor: &mut ReadCursor) {
    let Some(owner) = cursor.owner else { return };
    let proc = reader.members[owner].proc;
    let Some(process) = world.client(proc) else { return };
    let Some(consumer) = process.consumer() else { return };
    let now = world.now();

    // A transactional client reports its work on a record only afterwards.
    if let Process::Transactional(client) = process
        && let Some(work) = client.record_in_work()
    {
        reader.members[owner].process(SimTime(work.start.0), SimTime(work.end.0));
    }

    // The position is ahead of the events while a poll waits for its commit, or has a fatal record still to come.
    let is_between_polls = consumer.is_committing()
        || reader.members[owner].is_busy(now)
        || world.state(proc) == ProcState::Paused;
    if matches!(process, Process::Consumer(_)) && is_between_polls && cursor.position.is_some() {
        return;
    }

    // A consumer seeks silently, and passes over offsets that have no record for it.
    if let Some(end) = consumer.position(&cursor.partition).filter(|end| Some(*end) > cursor.position) {
        cursor.pass_over(reader, now, end);
    }
}
