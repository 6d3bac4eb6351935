//! Finds out which partitions a program wants to read, and when it receives their messages.
//!
//! A group wants the topics that it subscribes to. A consumer without a group announces nothing, not even its end, so it
//! wants a partition for as long as it keeps fetching. Kafka Streams restores its state with such a consumer.
//!
//! In a rebalance, a library may discard what arrives, so a wait then ends only when it asks for later messages.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use checkers::program::traffic::{FetchAnswer, SentFetch, Traffic};
use client::TopicPartition;
use scenario::{ClusterId, Scenario};
use wire::sans_io::{ConnId, Nanos};
use world::{ProcId, ProcState, SimTime};

use crate::outage::cause::Diagnosis;
use crate::outage::readers::{MemberId, Membership, Readers};
use crate::outage::{MIN_OUTAGE, SAMPLE_INTERVAL};

/// A consumer that has not come back after this time has been closed.
const MAX_PAUSE: Nanos = Nanos::from_millis(600);
// A sample must notice that before a message is late for it.
const _: () = assert!(MAX_PAUSE.0 + SAMPLE_INTERVAL.0 < MIN_OUTAGE.0);

#[derive(Clone)]
pub(super) struct Fetches {
    proc: ProcId,
    name: Arc<str>,
    cluster: ClusterId,
    cluster_prefix: String,
    groups: BTreeMap<Arc<str>, GroupMember>,
    /// The process as a consumer without a group, and its partitions.
    own: Option<MemberId>,
    own_partitions: BTreeMap<TopicPartition, FetchState>,
    /// The partitions that the last Fetch on each connection has asked for.
    sessions: BTreeMap<ConnId, BTreeSet<TopicPartition>>,
}

/// All consumers of the process in one group. A Fetch does not say whose it is.
#[derive(Clone)]
struct GroupMember {
    id: MemberId,
    topics: BTreeSet<Arc<str>>,
    owned: BTreeSet<TopicPartition>,
    has_subscribed: bool,
    is_joining: bool,
    /// A library gives up its partitions as soon as it is told this, and may send its JoinGroup much later.
    must_rejoin: bool,
    /// If the process exits right after this, its messages go on waiting for its restart.
    left_at: Option<SimTime>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum FetchState {
    InFlight {
        conn: ConnId,
        broker: i32,
    },
    Idle {
        since: SimTime,
        /// The receiver of the last Fetch.
        broker: i32,
    },
    /// The consumer has a reason not to fetch.
    Hindered,
}

impl Fetches {
    pub fn new(proc: ProcId, name: Arc<str>, scenario: &Scenario) -> Fetches {
        Fetches {
            proc,
            name,
            cluster: scenario.cluster.id,
            cluster_prefix: scenario.cluster.qualify(""),
            groups: BTreeMap::new(),
            own: None,
            own_partitions: BTreeMap::new(),
            sessions: BTreeMap::new(),
        }
    }

    pub fn has_read(&self) -> bool {
        self.own.is_some() || self.groups.values().any(|member| member.has_subscribed)
    }

    /// Returns the names in reports of the groups for which it reads, or has read.
    pub fn groups(&self) -> impl Iterator<Item = String> {
        let reading = self.groups.iter().filter(|(_, member)| member.has_subscribed);
        reading.map(|(group, _)| format!("{}{group}", self.cluster_prefix))
    }

    pub fn on_traffic(&mut self, readers: &mut Readers, now: SimTime, traffic: &Traffic) {
        match traffic {
            Traffic::Joining { group, topics } => {
                let member = self.member(readers, now, group);
                member.left_at = None;
                member.is_joining = true;
                topics.iter().for_each(|topic| member.subscribe(readers, now, topic));
            }
            Traffic::Assigned { group, partitions } => {
                let member = self.member(readers, now, group);
                member.is_joining = false;
                member.must_rejoin = false;
                for partition in
                    std::mem::take(&mut member.owned).iter().filter(|it| !partitions.contains(it))
                {
                    readers.revoke(member.id, now, partition);
                }
                partitions.iter().for_each(|partition| member.assign(readers, now, partition));
            }
            Traffic::Membership { group, must_rejoin } => {
                // A consumer that assigns its partitions itself can commit for a group without being a member.
                if let Some(member) = self.groups.get_mut(group) {
                    member.must_rejoin = *must_rejoin;
                }
            }
            Traffic::Left(group) => self.member(readers, now, group).left_at = Some(now),
            Traffic::Fetching(fetch) => self.on_fetch(readers, now, fetch),
            Traffic::Fetched { conn, partitions } => {
                self.end_fetch(now, *conn);
                partitions.iter().for_each(|answer| self.on_answer(readers, now, answer));
            }
            Traffic::Closed(conn) => {
                self.end_fetch(now, *conn);
                self.sessions.remove(conn);
            }
            _ => {}
        }
    }

    fn on_fetch(&mut self, readers: &mut Readers, now: SimTime, fetch: &SentFetch) {
        let mut session = self.sessions.remove(&fetch.conn).unwrap_or_default();
        session.retain(|partition| fetch.forgotten.as_ref().is_some_and(|it| !it.contains(partition)));
        session.extend(fetch.offsets.iter().map(|(partition, _)| partition.clone()));

        let in_flight = FetchState::InFlight { conn: fetch.conn, broker: fetch.broker };
        for partition in &session {
            let mut has_group = false;
            for member in self.groups.values_mut().filter(|member| member.topics.contains(&partition.topic)) {
                member.assign(readers, now, partition);
                has_group = true;
            }
            if !has_group && self.own_partitions.insert(partition.clone(), in_flight).is_none() {
                let own = readers.join(now, self.membership(None));
                readers.assign(own, now, partition);
                self.own = Some(own);
            }
        }
        self.sessions.insert(fetch.conn, session);

        for (partition, offset) in fetch.offsets.iter().filter(|(_, offset)| *offset >= 0) {
            for member in self.readers_of(partition) {
                if fetch.read_committed {
                    readers.read_committed(member);
                }
                readers.seek(member, now, partition, *offset);
            }
        }
    }

    fn end_fetch(&mut self, now: SimTime, conn: ConnId) {
        for state in self.own_partitions.values_mut() {
            if let FetchState::InFlight { conn: own, broker } = *state
                && own == conn
            {
                *state = FetchState::Idle { since: now, broker };
            }
        }
    }

    fn on_answer(&mut self, readers: &mut Readers, now: SimTime, answer: &FetchAnswer) {
        if let Some(offsets) = &answer.offsets {
            // In a rebalance, a library may discard what arrives. If it does not, its next Fetch ends the waits.
            let is_rebalancing = |id: &MemberId| {
                self.groups.values().any(|it| it.id == *id && (it.is_joining || it.must_rejoin))
            };
            for member in self.readers_of(&answer.partition).filter(|id| !is_rebalancing(id)) {
                readers.receive(member, now, &answer.partition, offsets.clone());
            }
        }
        if let Some(state) =
            self.own_partitions.get_mut(&answer.partition).filter(|_| answer.error.is_error())
        {
            *state = FetchState::Hindered;
        }
    }

    /// Ends the waits for the consumers that have been closed.
    pub fn sample(&mut self, readers: &mut Readers, diagnosis: &Diagnosis<'_>) {
        let now = diagnosis.now;
        for member in self.groups.values_mut() {
            if member.left_at.take_if(|at| now.since(*at) >= MAX_PAUSE).is_some() {
                member.topics.clear();
                member.owned.clear();
                readers.leave(member.id, now);
            }
        }

        let Some(own) = self.own else { return };
        let is_paused = diagnosis.world.state(self.proc) == ProcState::Paused;
        self.own_partitions.retain(|partition, state| {
            // After a controlled shutdown, the new leader is within reach, but the consumer may not know of it yet.
            let has_lost_its_broker =
                matches!(*state, FetchState::Idle { broker, .. } if !diagnosis.is_serving(broker));
            if is_paused || has_lost_its_broker || diagnosis.is_out_of_reach(self.proc, partition) {
                *state = FetchState::Hindered;
            }
            let is_closed = matches!(*state, FetchState::Idle { since, .. } if now.since(since) >= MAX_PAUSE);
            if is_closed {
                readers.revoke(own, now, partition);
            }
            !is_closed
        });
    }

    pub fn on_exit(&mut self, readers: &mut Readers, now: SimTime) {
        self.sessions.clear();
        for member in self.groups.values_mut() {
            member.owned.clear();
            member.left_at = None;
        }
        if let Some(own) = self.own {
            self.own_partitions.clear();
            readers.leave(own, now);
        }
    }

    fn readers_of(&self, partition: &TopicPartition) -> impl Iterator<Item = MemberId> {
        let groups = self.groups.values().filter(|member| member.topics.contains(&partition.topic));
        groups.map(|member| member.id).chain(self.own.filter(|_| self.own_partitions.contains_key(partition)))
    }

    fn member(&mut self, readers: &mut Readers, now: SimTime, group: &Arc<str>) -> &mut GroupMember {
        let id = readers.join(now, self.membership(Some(group.clone())));
        self.groups.entry(group.clone()).or_insert_with(|| GroupMember {
            id,
            topics: BTreeSet::new(),
            owned: BTreeSet::new(),
            has_subscribed: false,
            is_joining: false,
            must_rejoin: false,
            left_at: None,
        })
    }

    fn membership(&self, group: Option<Arc<str>>) -> Membership<'_> {
        Membership {
            proc: self.proc,
            name: &self.name,
            cluster: self.cluster,
            cluster_prefix: &self.cluster_prefix,
            group,
        }
    }
}

impl GroupMember {
    fn subscribe(&mut self, readers: &mut Readers, now: SimTime, topic: &Arc<str>) {
        self.has_subscribed = true;
        self.topics.insert(topic.clone());
        readers.subscribe(self.id, now, topic);
    }

    fn assign(&mut self, readers: &mut Readers, now: SimTime, partition: &TopicPartition) {
        if self.owned.insert(partition.clone()) {
            // A subscription by pattern names no topic.
            self.subscribe(readers, now, &partition.topic);
            readers.assign(self.id, now, partition);
        }
    }
}
