//! Feeds the readers from the scenario's simulated consumers and from Kafka's tools.

use std::ops::Range;
use std::sync::Arc;

use client::config::Isolation;
use client::consumer::Consumer;
use client::{ClientEvent, Polled, Process, TopicPartition};
use scenario::ClientKind;
use wire::sans_io::Nanos;
use world::{ProcId, ProcState, SimTime, World};

use super::cursor::{Delivery, ReadCursor, overlap};
use super::reader::Reader;
use super::{MemberId, Membership, Readers};
use crate::outage::cause::{Diagnosis, LostPosition};
use crate::outage::view::Sources;

impl Readers {
    /// Returns the member that a simulated client or a tool is.
    #[inline(always)]
    pub fn member_of(&self, proc: ProcId) -> Option<MemberId> {
        *self.clients.get(proc.0 as usize)?
    }

    pub fn group_name(&self, proc: ProcId) -> Option<String> {
        self.readers[self.member_of(proc)?.reader].group_name()
    }

    /// Adds a process that has just started, if the scenario declares it as a consumer.
    pub(super) fn add_client(&mut self, diagnosis: &Diagnosis<'_>, proc: ProcId, at: SimTime) {
        let kind = diagnosis.client_of(proc).map(|client| client.kind.declared());
        let (topics, group, partitions) = match kind {
            Some(ClientKind::Consumer { topics, group, partitions, .. }) => {
                (&topics[..], group.as_deref(), &partitions[..])
            }
            Some(ClientKind::Transactional { from, group, .. }) => {
                (std::slice::from_ref(from), Some(group.as_str()), &[][..])
            }
            _ => return,
        };
        let member =
            self.join_as_client(diagnosis, proc, at, group.filter(|_| !topics.is_empty()).map(Arc::from));
        self.readers[member.reader].members[member.index].is_transactional =
            matches!(kind, Some(ClientKind::Transactional { .. }));
        for topic in topics {
            self.subscribe(member, at, &topic.as_str().into());
        }
        for (topic, number) in partitions {
            self.assign(member, at, &TopicPartition::new(topic.as_str(), *number));
        }
    }

    /// Takes from a running consumer what no event tells: its isolation level, and what a tool has chosen to read.
    pub fn inspect(&mut self, sources: Sources<'_>, proc: ProcId, consumer: &Consumer) {
        let known = self.member_of(proc);
        let Some(member) = known.or_else(|| self.add_command(sources, proc, consumer)) else { return };
        if consumer.config().isolation == Isolation::ReadCommitted {
            self.read_committed(member);
        }
        let reader = &self.readers[member.reader];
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
        let diagnosis = Diagnosis::new(sources, sources.run.cluster_of(proc));
        let group = consumer.config().group.clone().filter(|_| consumer.is_subscribed());
        let member = self.join_as_client(&diagnosis, proc, started, group);
        self.readers[member.reader].members[member.index].is_command = true;
        Some(member)
    }

    fn join_as_client(
        &mut self,
        diagnosis: &Diagnosis<'_>,
        proc: ProcId,
        at: SimTime,
        group: Option<Arc<str>>,
    ) -> MemberId {
        let cluster = diagnosis.scenario.cluster.id;
        let cluster_prefix = &diagnosis.qualify("");
        let member =
            self.join(at, Membership { proc, name: diagnosis.name(proc), cluster, cluster_prefix, group });

        let index = proc.0 as usize;
        self.clients.resize(self.clients.len().max(index + 1), None);
        self.clients[index] = Some(member);
        member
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
        let Some(member) = self.member_of(proc) else { return false };
        match event {
            // The messages of a consumer that commits first go on waiting during that commit.
            ClientEvent::RecordsBuffered { partition, epoch, offsets }
                if self.readers[member.reader].members[member.index].is_transactional =>
            {
                let cluster = self.readers[member.reader].cluster;
                let log = self.logs.log(&mut self.readers, cluster, partition);
                let count = |within: &Range<i64>| overlap(within, offsets);
                let delivery = Delivery { end: offsets.end, count: &count, processed_at: at };
                log.deliver(&mut self.readers, member, at, partition, epoch, delivery);
            }
            ClientEvent::RecordsPrinted { partition, offsets } => {
                for run in offsets.chunk_by(|a, b| a + 1 == *b) {
                    self.receive(member, at, partition, run[0]..run[run.len() - 1] + 1);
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
