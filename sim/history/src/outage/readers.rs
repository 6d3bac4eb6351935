//! Finds the outages of consumers: records that stay unread for a second or more, and positions that are lost.
//!
//! A reader is a group, or a consumer that assigns its partitions itself. Each scan compares its positions with the ends
//! of the leaders' logs, and notes when each end was first seen. That gives the age of the oldest unread record. A reader
//! that has no process is not watched, unless one is waiting for its restart.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::sync::Arc;

use client::consumer::Consumer;
use client::{ClientEvent, Polled, ResetReason, TopicPartition};
use reports::{OutageKind, OutageReport};
use scenario::{ClientKind, ClusterId};
use wire::ErrorCode;
use wire::sans_io::Nanos;
use world::{ProcId, SimTime};

use super::MIN_OUTAGE;
use super::cause::{Backlog, Chain, Diagnosis, LostPosition, Unread};
use super::interval::{Interval, Log, Pace, Subject};
use super::view::Sources;

/// The pause between scans, unless there are few partitions and something is happening.
const SCAN_INTERVAL: Nanos = Nanos::from_millis(990);
const FEW_PARTITIONS: usize = 64;
/// The age of its oldest record from which a consumer that keeps working has an outage.
const MIN_LAG: Nanos = Nanos::from_secs(5);
/// The time that a new group may take for its first rebalances.
const STARTUP: Nanos = Nanos::from_secs(12);

#[derive(Clone, Default)]
pub(super) struct Readers {
    readers: Vec<Reader>,
    logs: Logs,
    last_scan: SimTime,
}

/// The log end offsets of the topics that are read, by cluster and topic in ascending order.
#[derive(Clone, Default)]
struct Logs(Vec<(TopicKey, Vec<i64>)>);

type TopicKey = (ClusterId, Arc<str>);

#[derive(Clone)]
struct Reader {
    cluster: ClusterId,
    group: Option<Arc<str>>,
    subject: (String, Option<String>),
    /// Each process, with the topics that the scenario has it subscribe to.
    members: Vec<(ProcId, Vec<Arc<str>>)>,
    topics: Vec<ReadTopic>,
    first_seen: SimTime,
    is_active: bool,
    /// The value of `is_active` in the scan before.
    was_active: bool,
    /// The last time at which records piled up for a known reason.
    backlog: Option<Backlog>,
    /// Records wait although their consumer has nothing else to do.
    stalled: Option<Box<Open>>,
    /// Records wait while their consumer processes earlier ones.
    behind: Option<Box<Open>>,
    resets: Vec<LostPosition>,
    /// The group's first positions beyond offset 0, since the last sample.
    first_positions: Vec<LostPosition>,
}

#[derive(Clone)]
struct ReadTopic {
    name: Arc<str>,
    /// The last scan in which a member subscribed to it.
    subscribed_at: SimTime,
    slots: Vec<Slot>,
}

#[derive(Clone, Default)]
struct Slot {
    position: Option<i64>,
    /// The last scan in which a process had the partition, and that process.
    owner: Option<(SimTime, ProcId)>,
    /// The last scan in which its owner was processing records.
    worked_at: SimTime,
    /// The last scan in which the position had advanced.
    advanced_at: Option<SimTime>,
    /// Log end offsets beyond the position in ascending order, each with the scan that found it.
    ends: VecDeque<(i64, SimTime)>,
}

#[derive(Clone)]
struct Open {
    interval: Interval,
    client: String,
    /// Late records that were not read yet.
    unread: u64,
    /// The most that there were at once.
    most_unread: u64,
    /// The offsets that were late in each partition. A record that is read twice is still one message.
    late: BTreeMap<SlotKey, Range<i64>>,
    scans: u32,
    /// The number of scans after which late records were read, and the last of them.
    progress: (u32, u32),
    /// False if the group's first rebalances cannot be the cause, even if no other cause is known.
    may_be_startup: bool,
}

/// The oldest unread record of one kind: its time, the index of its topic, and its partition.
type Oldest = Option<(SimTime, usize, usize)>;

/// The index of a reader's topic, and a partition.
type SlotKey = (usize, usize);

/// The unread offsets of the partitions that have late records.
type Late = Vec<(SlotKey, Range<i64>)>;

impl Open {
    fn add_late(&mut self, slot: SlotKey, offsets: Range<i64>) {
        let known = self.late.entry(slot).or_insert(offsets.clone());
        *known = known.start.min(offsets.start)..known.end.max(offsets.end);
    }
}

impl Readers {
    /// Adds a process that consumes, and returns the index of its reader. A command has none until it has subscribed.
    pub fn add(&mut self, diagnosis: &Diagnosis<'_>, proc: ProcId) -> Option<usize> {
        let consumer = diagnosis.world.client(proc)?.consumer()?;
        let topics: Vec<Arc<str>> = match diagnosis.client_of(proc).map(|client| &client.kind) {
            Some(ClientKind::Consumer { topics, .. }) => {
                topics.iter().map(|name| name.as_str().into()).collect()
            }
            Some(ClientKind::Transactional { from, .. }) => vec![from.as_str().into()],
            _ if consumer.is_subscribed() || consumer.assignment().next().is_some() => Vec::new(),
            _ => return None,
        };
        let group =
            consumer.config().group.clone().filter(|_| !topics.is_empty() || consumer.is_subscribed());
        let cluster = diagnosis.scenario.cluster.id;
        self.readers.iter_mut().for_each(|reader| reader.members.retain(|(member, _)| *member != proc));
        let known =
            self.readers.iter().position(|r| group.is_some() && (r.cluster, &r.group) == (cluster, &group));
        let index = known.unwrap_or_else(|| {
            self.readers.push(Reader {
                cluster,
                subject: (
                    diagnosis.name(proc).to_owned(),
                    group.as_deref().map(|name| diagnosis.qualify(name)),
                ),
                group,
                members: Vec::new(),
                topics: Vec::new(),
                first_seen: diagnosis.now,
                is_active: true,
                was_active: true,
                backlog: None,
                stalled: None,
                behind: None,
                resets: Vec::new(),
                first_positions: Vec::new(),
            });
            self.readers.len() - 1
        });
        self.readers[index].members.push((proc, topics));
        Some(index)
    }

    pub(crate) fn group_name(&self, reader: usize) -> Option<String> {
        self.readers[reader].subject.1.clone()
    }

    pub(crate) fn has_open(&self) -> bool {
        self.readers.iter().any(|reader| reader.stalled.is_some() || reader.behind.is_some())
    }

    /// Handles a poll or a new position. Returns true if a position was lost.
    pub fn on_event(&mut self, reader: usize, at: SimTime, proc: ProcId, event: &ClientEvent) -> bool {
        let reader = &mut self.readers[reader];
        match *event {
            ClientEvent::Polled(ref polled) => reader.on_poll(at, polled),
            ClientEvent::PositionReset { ref partition, from, to, reason } => {
                let from = match reason {
                    ResetReason::OutOfRange => from,
                    ResetReason::Start if reader.group.is_some() => {
                        slot_of(&reader.topics, partition).and_then(|slot| slot.position)
                    }
                    _ => None,
                };
                if from.is_none() && reason == ResetReason::Start && reader.group.is_some() && to > 0 {
                    let partition = partition.clone();
                    reader.first_positions.push(LostPosition { at, proc, partition, from: 0, to, reason });
                }
                let lost = from.filter(|from| *from != to);
                let partition = partition.clone();
                reader.resets.extend(lost.map(|from| LostPosition { at, proc, partition, from, to, reason }));
            }
            _ => {}
        }
        !reader.resets.is_empty()
    }

    pub fn sample(&mut self, sources: Sources<'_>, pace: Pace, log: &mut Log) {
        let now = sources.world.now();
        for reader in self.readers.iter_mut().filter(|reader| !reader.resets.is_empty()) {
            log.add(reader.take_resets(&Diagnosis::new(sources, reader.cluster)));
        }
        for reader in self.readers.iter_mut().filter(|reader| !reader.first_positions.is_empty()) {
            log.add(reader.take_first_positions(&Diagnosis::new(sources, reader.cluster)));
        }
        let is_small = self.logs.0.iter().map(|(_, ends)| ends.len()).sum::<usize>() <= FEW_PARTITIONS;
        let is_eventful = self.has_open() || sources.history.is_eventful(now);
        if self.readers.is_empty()
            || (now.since(self.last_scan) < SCAN_INTERVAL && !(is_small && is_eventful))
        {
            return;
        }
        self.last_scan = now;
        for reader in &mut self.readers {
            reader.read_positions(&Diagnosis::new(sources, reader.cluster), &mut self.logs);
        }
        self.logs.update(sources);
        for reader in &mut self.readers {
            reader.scan(&Diagnosis::new(sources, reader.cluster), &self.logs, pace, log);
        }
    }

    pub(crate) fn open_outages(&self, now: SimTime) -> Vec<OutageReport> {
        let mut outages = Vec::new();
        for reader in &self.readers {
            for mut open in [&reader.stalled, &reader.behind].into_iter().flatten().cloned() {
                open.interval.to = now;
                outages.extend(reader.finish(*open, false));
            }
        }
        outages
    }
}

impl Logs {
    fn find(&self, cluster: ClusterId, topic: &str) -> Result<usize, usize> {
        self.0.binary_search_by(|((id, name), _)| (*id, &**name).cmp(&(cluster, topic)))
    }

    fn update(&mut self, sources: Sources<'_>) {
        for cluster in (0..sources.run.cluster_count()).map(ClusterId) {
            let nodes = sources.run.state_of(cluster).nodes.values();
            for node in nodes.filter_map(|proc| sources.world.node_view(*proc)) {
                let mut recent: Option<(&Arc<str>, Option<usize>)> = None;
                node.visit_led_logs(&mut |topic, partition, end| {
                    let index = match recent {
                        Some((name, index)) if Arc::ptr_eq(name, topic) => index,
                        _ => recent.insert((topic, self.find(cluster, topic).ok())).1,
                    };
                    let Some((_, ends)) = index.map(|index| &mut self.0[index]) else { return };
                    ends.resize(ends.len().max(partition as usize + 1), 0);
                    ends[partition as usize] = end;
                });
            }
        }
    }
}

fn slot_of<'a>(topics: &'a [ReadTopic], partition: &TopicPartition) -> Option<&'a Slot> {
    topics.iter().find(|topic| topic.name == partition.topic)?.slots.get(partition.partition as usize)
}

impl Slot {
    /// Notes the log end offset, and returns the time since which the oldest unread record is known.
    fn update(&mut self, end: i64, now: SimTime) -> Option<SimTime> {
        let position = self.position.unwrap_or(0);
        if end <= position {
            self.ends.clear();
            return None;
        }
        while self.ends.front().is_some_and(|(known, _)| *known <= position) {
            self.ends.pop_front();
        }
        while self.ends.back().is_some_and(|(known, _)| *known > end) {
            self.ends.pop_back();
        }
        // The entries thin out as the backlog ages.
        let pause = self.ends.front().map_or(0, |(_, oldest)| now.since(*oldest).0 / 32);
        if self.ends.back().is_none_or(|(known, at)| *known < end && now.since(*at).0 >= pause) {
            self.ends.push_back((end, now));
        }
        self.ends.front().map(|(_, at)| *at)
    }
}

impl Reader {
    fn topic_index(&mut self, name: &Arc<str>, logs: &mut Logs) -> usize {
        self.topics.iter().position(|topic| topic.name == *name).unwrap_or_else(|| {
            if let Err(index) = logs.find(self.cluster, name) {
                logs.0.insert(index, ((self.cluster, name.clone()), Vec::new()));
            }
            self.topics.push(ReadTopic {
                name: name.clone(),
                subscribed_at: SimTime::ZERO,
                slots: Vec::new(),
            });
            self.topics.len() - 1
        })
    }

    fn read_positions(&mut self, diagnosis: &Diagnosis<'_>, logs: &mut Logs) {
        let members = std::mem::take(&mut self.members);
        self.was_active = std::mem::replace(&mut self.is_active, false);
        for (proc, topics) in &members {
            let consumer = diagnosis.world.client(*proc).and_then(client::Process::consumer);
            if consumer.is_none() && !diagnosis.will_run(*proc) {
                continue;
            }
            if !self.was_active && !self.is_active {
                let backlog = |chain| Backlog { from: SimTime::ZERO, until: diagnosis.now, chain };
                self.backlog = diagnosis.absence(*proc).map(backlog);
            }
            self.is_active = true;
            let subscribed =
                consumer.filter(|_| topics.is_empty()).into_iter().flat_map(Consumer::subscribed_topics);
            for name in topics.iter().chain(subscribed) {
                let index = self.topic_index(name, logs);
                self.topics[index].subscribed_at = diagnosis.now;
            }
            if let Some(consumer) = consumer {
                self.read_member(diagnosis, *proc, consumer, logs);
            }
        }
        self.members = members;
    }

    fn read_member(&mut self, diagnosis: &Diagnosis<'_>, proc: ProcId, consumer: &Consumer, logs: &mut Logs) {
        let (now, is_working) = (diagnosis.now, diagnosis.is_working(proc));
        let mut recent: Option<(&Arc<str>, usize)> = None;
        for (partition, position) in consumer.assigned_positions() {
            let index = match recent {
                Some((name, index)) if *name == partition.topic => index,
                _ => recent.insert((&partition.topic, self.topic_index(&partition.topic, logs))).1,
            };
            let (slots, Ok(number)) = (&mut self.topics[index].slots, usize::try_from(partition.partition))
            else {
                continue;
            };
            if slots.len() <= number {
                slots.resize_with(number + 1, Slot::default);
            }
            let slot = &mut slots[number];
            // A member that was removed from its group may not have noticed. Its successor is further.
            if slot.owner.is_some_and(|(at, _)| at == now) && position <= slot.position {
                continue;
            }
            if slot.position.is_some() && position > slot.position {
                slot.advanced_at = Some(now);
            }
            (slot.owner, slot.position) = (Some((now, proc)), position.or(slot.position));
            if is_working {
                slot.worked_at = now;
            }
        }
    }

    /// Returns the oldest record of each kind of outage, and the late records of that kind.
    fn oldest_unread(&mut self, logs: &Logs, now: SimTime) -> [(Oldest, Late); 2] {
        let [mut stalled, mut behind]: [(Oldest, Late); 2] = Default::default();
        for (index, topic) in self.topics.iter_mut().enumerate() {
            let Ok(log) = logs.find(self.cluster, &topic.name) else { continue };
            let ends = &logs.0[log].1;
            topic.slots.resize_with(topic.slots.len().max(ends.len()), Slot::default);
            for (number, (slot, end)) in topic.slots.iter_mut().zip(ends).enumerate() {
                let is_wanted = topic.subscribed_at == now || slot.owner.is_some_and(|(at, _)| at == now);
                let Some(since) = slot.update(if is_wanted { *end } else { 0 }, now) else { continue };
                let (found, since) = match slot.worked_at.max(since) {
                    idle_since if now.since(idle_since) >= MIN_OUTAGE => (&mut stalled, idle_since),
                    _ if now.since(since) >= MIN_OUTAGE => (&mut behind, since),
                    _ => continue,
                };
                found.0 =
                    Some(found.0.map_or((since, index, number), |known| known.min((since, index, number))));
                found.1.push(((index, number), slot.position.unwrap_or(0)..*end));
            }
        }
        [stalled, behind]
    }

    fn scan(&mut self, diagnosis: &Diagnosis<'_>, logs: &Logs, pace: Pace, log: &mut Log) {
        // A scan can fall between the steps that kill a stalled consumer and start it again. The outage goes on then.
        let is_stalled = self.stalled.as_ref().is_some_and(|open| open.progress.1 != open.scans);
        if is_stalled && self.was_active && !self.is_active && pace.may_open {
            return;
        }

        let now = diagnosis.now;
        for (kind, (oldest, late)) in
            [OutageKind::Stalled, OutageKind::Behind].into_iter().zip(self.oldest_unread(logs, now))
        {
            let open = if kind == OutageKind::Stalled { self.stalled.take() } else { self.behind.take() };
            let open = match (open, oldest) {
                (None, Some((since, ..))) if pace.may_open => Some(self.open(diagnosis, kind, since)),
                (open, _) => open,
            };
            let Some(mut open) = open else { continue };
            let Some(oldest) = oldest else {
                // One poll may take the whole backlog, which is then still to be processed.
                if kind == OutageKind::Behind
                    && self.members.iter().any(|(proc, _)| diagnosis.has_long_work(*proc))
                {
                    (open.interval.to, open.unread) = (now, 0);
                    self.behind = Some(open);
                } else {
                    self.close(*open, now, log);
                }
                continue;
            };
            let unread = late.iter().map(|(_, offsets)| offsets.end.abs_diff(offsets.start)).sum();
            late.into_iter().for_each(|(slot, offsets)| open.add_late(slot, offsets));
            (open.unread, open.most_unread) = (unread, open.most_unread.max(unread));
            self.update(diagnosis, &mut open, oldest, pace);
            *(if kind == OutageKind::Stalled { &mut self.stalled } else { &mut self.behind }) = Some(open);
        }
    }

    fn open(&self, diagnosis: &Diagnosis<'_>, kind: OutageKind, since: SimTime) -> Box<Open> {
        // The time in which the reader was stalled is part of another outage.
        let stalled_until = match (kind, &self.stalled) {
            (OutageKind::Behind, Some(_)) => Some(SimTime(diagnosis.now.0.saturating_sub(MIN_OUTAGE.0))),
            (OutageKind::Behind, None) => self.backlog.as_ref().map(|backlog| backlog.until),
            _ => None,
        };
        let mut interval = Interval::new(kind, since.max(stalled_until.unwrap_or(since)));
        interval.cluster_prefix = diagnosis.qualify("");
        Box::new(Open {
            interval,
            client: self.subject.0.clone(),
            unread: 0,
            most_unread: 0,
            late: BTreeMap::new(),
            scans: 0,
            progress: (0, 0),
            may_be_startup: true,
        })
    }

    fn update(
        &self,
        diagnosis: &Diagnosis<'_>,
        open: &mut Open,
        (since, topic, number): (SimTime, usize, usize),
        pace: Pace,
    ) {
        let (now, interval, topic) = (diagnosis.now, &mut open.interval, &self.topics[topic]);
        open.scans += 1;
        (interval.to, interval.longest_wait) = (now, interval.longest_wait.max(now.since(since)));
        if !interval.needs_cause(now, pace) {
            return;
        }
        let slot = &topic.slots[number];
        let members: Vec<ProcId> = self.members.iter().map(|(proc, _)| *proc).collect();
        let is_advancing = slot.advanced_at.is_some_and(|at| now.since(at) <= MIN_OUTAGE);
        let earlier_phase = interval.backlog(since, now);
        // What piles up during a group's first rebalances is no outage, which `finish` tells by these causes.
        let is_starting = now.since(self.first_seen) < STARTUP;
        let backlog =
            self.backlog.as_ref().filter(|backlog| match is_starting && backlog.chain.is_startup() {
                true => since <= backlog.until,
                false => backlog.accounts_for(since, now),
            });
        let unread = Unread {
            partition: TopicPartition { topic: topic.name.clone(), partition: number as i32 },
            since,
            owner: slot.owner.filter(|(at, _)| *at == now).map(|(_, proc)| proc),
            group: self.group.as_deref(),
            members: &members,
            backlog,
            earlier_phase: earlier_phase.as_ref(),
            is_advancing,
        };
        if let Some((_, owner)) = slot.owner.filter(|_| open.scans == 1) {
            open.client = diagnosis.name(owner).to_owned();
        }
        // Apache Kafka's nodes show no causes. There, a group has started once it has read from the partition.
        if open.scans == 1 && diagnosis.world.has_observed_nodes() {
            open.may_be_startup = slot.position.is_none_or(|position| position == 0);
        }
        interval.add_partition(&unread.partition);
        let mut chain = diagnosis.consumer_wait(&unread);
        if let Some(proc) = unread.owner.or(members.first().copied()) {
            chain = diagnosis.with_last_requests(proc, chain);
        }
        let waiting = unread.owner.as_ref().map_or(&members[..], std::slice::from_ref);
        interval.add_error(now, |period| {
            waiting.iter().find_map(|proc| diagnosis.history.process(*proc).error_behind(None, period))
        });
        interval.add_cause(now, chain);
    }

    fn close(&mut self, mut open: Open, now: SimTime, log: &mut Log) {
        if open.interval.kind == OutageKind::Stalled {
            let backlog =
                |chain: &Chain| Backlog { from: open.interval.from, until: now, chain: chain.clone() };
            self.backlog = open.interval.main_cause().map(backlog);
        }
        // A consumer may catch up and exit between two scans.
        let has_resumed = open.interval.kind == OutageKind::Stalled && open.progress.1 == open.scans;
        let ended = self.is_active || has_resumed;
        if ended {
            open.unread = 0;
        }
        log.add(self.finish(open, ended));
    }

    fn finish(&self, open: Open, ended: bool) -> Option<OutageReport> {
        let Open {
            mut interval,
            client,
            unread,
            most_unread,
            late,
            scans,
            progress: (progress, _),
            may_be_startup,
        } = open;
        let is_startup = may_be_startup
            && interval.to.since(self.first_seen) < STARTUP
            && interval.has_only_causes(Chain::is_startup);
        if progress * 2 > scans && scans > 4 {
            interval.kind = OutageKind::Behind;
        }
        if is_startup || (interval.kind == OutageKind::Behind && interval.longest_wait < MIN_LAG) {
            return None;
        }
        for &(topic, number) in late.keys() {
            interval.add_partition(&TopicPartition {
                topic: self.topics[topic].name.clone(),
                partition: number as i32,
            });
        }
        let different = late.values().map(|offsets| offsets.end.abs_diff(offsets.start)).sum();
        interval.messages = most_unread.max(interval.messages + unread).min(different);
        interval.finish(&Subject { client, group: self.subject.1.clone() }, ended)
    }

    /// Counts the late records of a poll.
    fn on_poll(&mut self, at: SimTime, polled: &Polled) {
        let Some(slot) = slot_of(&self.topics, &polled.partition) else { return };
        let is_late = |since: SimTime| at.since(since) >= MIN_OUTAGE;
        let Some((end, _)) = slot.ends.iter().rfind(|(_, since)| is_late(*since)) else { return };
        let open = if is_late(slot.worked_at) { &mut self.stalled } else { &mut self.behind };
        let (Some(open), late @ 1..) = (open, polled.records.partition_point(|record| record.offset < *end))
        else {
            return;
        };
        open.interval.add_partition(&polled.partition);
        if let Some(topic) = self.topics.iter().position(|topic| topic.name == polled.partition.topic) {
            open.add_late((topic, polled.partition.partition as usize), polled.records[0].offset..*end);
        }
        (open.interval.to, open.interval.messages) = (at, open.interval.messages + late as u64);
        open.unread = open.unread.saturating_sub(late as u64);
        open.progress = (open.progress.0 + u32::from(open.progress.1 != open.scans), open.scans);
    }

    fn why_late(&self) -> Option<&Chain> {
        let open =
            [&self.behind, &self.stalled].into_iter().flatten().find_map(|open| open.interval.main_cause());
        open.or(self.backlog.as_ref().map(|backlog| &backlog.chain))
    }

    /// Reports the records before a group's first positions as one outage.
    fn take_first_positions(&mut self, diagnosis: &Diagnosis<'_>) -> Option<OutageReport> {
        let mut positions = std::mem::take(&mut self.first_positions);
        // A console consumer is meant to start at the end, and one that starts with the producers cannot help it.
        positions.retain(|first| {
            diagnosis.client_of(first.proc).is_some()
                && (diagnosis.is_started_by_step(first.proc) || first.at.since(self.first_seen) >= STARTUP)
                && diagnosis.records_before(first) > 0
        });
        let first = positions.first().filter(|_| !diagnosis.history.is_finishing())?;
        let mut interval = Interval::new(OutageKind::Reset, first.at);
        interval.cluster_prefix = diagnosis.qualify("");
        for position in &positions {
            interval.add_partition(&position.partition);
            interval.failed += diagnosis.records_before(position);
        }
        interval.messages = interval.failed;
        interval
            .add_cause(first.at, diagnosis.first_position(first, self.group.as_deref()?, self.why_late()));
        let subject =
            Subject { client: diagnosis.name(first.proc).to_owned(), group: self.subject.1.clone() };
        interval.finish(&subject, true)
    }

    /// Reports the positions that were lost since the last sample as one outage.
    fn take_resets(&mut self, diagnosis: &Diagnosis<'_>) -> Option<OutageReport> {
        let resets = std::mem::take(&mut self.resets);
        let first = resets.first().filter(|_| !diagnosis.history.is_finishing())?;
        let mut interval = Interval::new(OutageKind::Reset, first.at);
        interval.cluster_prefix = diagnosis.qualify("");
        if first.reason == ResetReason::OutOfRange {
            interval.error = Some(client::ReportedError::Code(ErrorCode::OFFSET_OUT_OF_RANGE));
        }
        for reset in &resets {
            interval.add_partition(&reset.partition);
            interval.messages += reset.to.abs_diff(reset.from);
            interval.failed += (reset.to - reset.from).max(0) as u64;
        }
        interval.add_cause(first.at, diagnosis.lost_position(first, self.group.as_deref(), self.why_late()));
        let subject =
            Subject { client: diagnosis.name(first.proc).to_owned(), group: self.subject.1.clone() };
        interval.finish(&subject, true)
    }
}
