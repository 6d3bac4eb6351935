//! Finds out which partitions a program wants to read, and when it receives their messages.
//!
//! A group wants the topics that it subscribes to. A consumer without a group announces nothing, not even its end, so it
//! wants a partition for as long as it keeps fetching. Kafka Streams restores its state with such a consumer.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use client::{ClientEvent, ResetReason, TopicPartition};
use history::ClusterState;
use history::outage::{Inference, MIN_OUTAGE, SAMPLE_INTERVAL, Subscription};
use history::wait::OutsideView;
use scenario::Scenario;
use wire::sans_io::{ConnId, Nanos};
use world::{ProcId, ProcState, SimTime, World};

use super::Output;
use crate::verdict::traffic::{SentFetch, Traffic};

/// A consumer that has not come back after this time has been closed.
const MAX_PAUSE: Nanos = Nanos::from_millis(600);
// A sample must notice that before a message is late for it.
const _: () = assert!(MAX_PAUSE.0 + SAMPLE_INTERVAL.0 < MIN_OUTAGE.0);

#[derive(Clone)]
pub(super) struct Fetches {
    proc: ProcId,
    groups: BTreeMap<Arc<str>, GroupMember>,
    /// The process as a consumer without a group. It has the keys of `own_partitions` as its partitions.
    own: Subscription,
    has_read_alone: bool,
    own_partitions: BTreeMap<TopicPartition, FetchState>,
    /// The partitions that the last Fetch on each connection has asked for.
    sessions: BTreeMap<ConnId, BTreeSet<TopicPartition>>,
}

/// All consumers of the process in one group. A Fetch does not say whose it is.
#[derive(Clone)]
struct GroupMember {
    subscription: Subscription,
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
    pub fn new(proc: ProcId, scenario: &Scenario) -> Fetches {
        Fetches {
            proc,
            groups: BTreeMap::new(),
            own: Subscription::new(scenario.cluster.id, scenario.cluster.qualify("")),
            has_read_alone: false,
            own_partitions: BTreeMap::new(),
            sessions: BTreeMap::new(),
        }
    }

    pub fn has_read(&self) -> bool {
        self.has_read_alone || self.groups.values().any(|member| member.has_subscribed)
    }

    /// Returns the names in reports of the groups for which it reads, or has read.
    pub fn groups(&self) -> impl Iterator<Item = String> {
        let reading = self.groups.iter().filter(|(_, member)| member.has_subscribed);
        reading.map(|(group, _)| format!("{}{group}", self.own.cluster_prefix))
    }

    pub fn on_traffic(
        &mut self,
        cluster: &ClusterState,
        now: SimTime,
        traffic: &Traffic,
        out: &mut Vec<Output>,
    ) {
        match traffic {
            Traffic::Joining { group, topics } => {
                let member = self.member(group);
                member.left_at = None;
                member.is_joining = true;
                member.subscribe(topics.iter(), out);
            }
            Traffic::Assigned { group, partitions } => {
                let member = self.member(group);
                member.is_joining = false;
                member.must_rejoin = false;

                let owned = std::mem::take(&mut member.owned);
                let revoked = owned.into_iter().filter(|it| !partitions.contains(it)).collect();
                out.push(Output::Event(ClientEvent::PartitionsRevoked {
                    group: group.clone(),
                    partitions: revoked,
                }));
                // A subscription by pattern names no topic.
                member.subscribe(partitions.iter().map(|it| &it.topic), out);
                out.extend(member.assign(cluster, group, partitions.iter()));
            }
            Traffic::Membership { group, must_rejoin } => {
                // A consumer that assigns its partitions itself can commit for a group without being a member.
                if let Some(member) = self.groups.get_mut(group) {
                    member.must_rejoin = *must_rejoin;
                    if member.update_rebalance() {
                        out.push(subscribed(&member.subscription));
                    }
                }
            }
            Traffic::Left(group) => self.member(group).left_at = Some(now),
            Traffic::Fetching(fetch) => self.on_fetch(cluster, fetch, out),
            Traffic::Fetched { conn, refused, received } => {
                self.end_fetch(now, *conn);
                for partition in refused {
                    self.own_partitions.entry(partition.clone()).and_modify(|it| *it = FetchState::Hindered);
                }
                out.extend(received.iter().cloned().map(Output::Event));
            }
            Traffic::Closed(conn) => {
                self.end_fetch(now, *conn);
                self.sessions.remove(conn);
            }
            _ => {}
        }
    }

    fn on_fetch(&mut self, cluster: &ClusterState, fetch: &SentFetch, out: &mut Vec<Output>) {
        let mut session = self.sessions.remove(&fetch.conn).unwrap_or_default();
        session.retain(|partition| fetch.forgotten.as_ref().is_some_and(|it| !it.contains(partition)));
        session.extend(fetch.offsets.iter().map(|(partition, _)| partition.clone()));

        for (group, member) in &mut self.groups {
            let fetched = Vec::from_iter(session.iter().filter(|it| member.reads(it)));
            if fetch.read_committed && !fetched.is_empty() && !member.subscription.reads_committed {
                member.subscription.reads_committed = true;
                out.push(subscribed(&member.subscription));
            }
            out.extend(member.assign(cluster, group, fetched.into_iter()));
        }

        let read_committed_before = self.own.reads_committed;
        let in_flight = FetchState::InFlight { conn: fetch.conn, broker: fetch.broker };
        for partition in session.iter().filter(|it| !self.groups.values().any(|member| member.reads(it))) {
            self.own_partitions.insert(partition.clone(), in_flight);
            self.own.reads_committed |= fetch.read_committed;
            self.has_read_alone = true;
        }
        self.update_own_subscription(out);
        if self.own.reads_committed != read_committed_before {
            out.push(subscribed(&self.own));
        }
        self.sessions.insert(fetch.conn, session);

        // The reason for an offset cannot be seen. With `Committed`, no jump is reported as a `reset` outage.
        let reason = ResetReason::Committed;
        for (partition, to) in fetch.offsets.iter().filter(|(_, offset)| *offset >= 0).cloned() {
            out.push(Output::Event(ClientEvent::PositionReset { partition, from: None, to, reason }));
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

    /// Ends the waits for the consumers that have been closed.
    pub fn sample(&mut self, world: &World, view: &OutsideView<'_>, out: &mut Vec<Output>) {
        let now = world.now();
        for member in self.groups.values_mut() {
            if member.left_at.take_if(|at| now.since(*at) >= MAX_PAUSE).is_some() {
                member.subscription.topics.clear();
                member.owned.clear();
                out.push(subscribed(&member.subscription));
            }
        }

        let is_paused = world.state(self.proc) == ProcState::Paused;
        self.own_partitions.retain(|partition, state| {
            // After a controlled shutdown, the new leader is within reach, but the consumer may not know of it yet.
            let has_lost_its_broker =
                matches!(*state, FetchState::Idle { broker, .. } if !view.is_serving(broker));
            if is_paused || has_lost_its_broker || view.is_out_of_reach(self.proc, partition) {
                *state = FetchState::Hindered;
            }
            !matches!(*state, FetchState::Idle { since, .. } if now.since(since) >= MAX_PAUSE)
        });
        self.update_own_subscription(out);
    }

    pub fn on_exit(&mut self, out: &mut Vec<Output>) {
        self.sessions.clear();
        for member in self.groups.values_mut() {
            member.owned.clear();
            member.left_at = None;
        }
        self.own_partitions.clear();
        self.update_own_subscription(out);
    }

    fn update_own_subscription(&mut self, out: &mut Vec<Output>) {
        if !self.own.partitions.iter().eq(self.own_partitions.keys()) {
            self.own.partitions = self.own_partitions.keys().cloned().collect();
            out.push(subscribed(&self.own));
        }
    }

    fn member(&mut self, group: &Arc<str>) -> &mut GroupMember {
        self.groups.entry(group.clone()).or_insert_with(|| GroupMember {
            subscription: Subscription {
                group: Some(group.clone()),
                ..Subscription::new(self.own.cluster, self.own.cluster_prefix.clone())
            },
            owned: BTreeSet::new(),
            has_subscribed: false,
            is_joining: false,
            must_rejoin: false,
            left_at: None,
        })
    }
}

impl GroupMember {
    fn reads(&self, partition: &TopicPartition) -> bool {
        self.subscription.topics.contains(&partition.topic)
    }

    fn subscribe<'a>(&mut self, topics: impl Iterator<Item = &'a Arc<str>>, out: &mut Vec<Output>) {
        for topic in topics {
            if !self.subscription.topics.contains(topic) {
                self.subscription.topics.push(topic.clone());
            }
            self.has_subscribed = true;
        }
        self.update_rebalance();
        out.push(subscribed(&self.subscription));
    }

    /// Returns true if a rebalance has begun or ended.
    fn update_rebalance(&mut self) -> bool {
        let is_rebalancing = self.is_joining || self.must_rejoin;
        std::mem::replace(&mut self.subscription.may_discard, is_rebalancing) != is_rebalancing
    }

    /// Adds partitions to those that it owns. A program can name any number, so only those that exist count.
    fn assign<'a>(
        &mut self,
        cluster: &ClusterState,
        group: &Arc<str>,
        named: impl Iterator<Item = &'a TopicPartition>,
    ) -> Option<Output> {
        let exists =
            |it: &TopicPartition| cluster.partitions.contains_key(&(it.topic.to_string(), it.partition));
        let partitions = Vec::from_iter(named.filter(|it| !self.owned.contains(*it) && exists(it)).cloned());
        if partitions.is_empty() {
            return None;
        }

        self.owned.extend(partitions.iter().cloned());
        let owned = self.owned.iter().cloned().collect();
        Some(Output::Event(ClientEvent::PartitionsAssigned {
            group: group.clone(),
            partitions,
            owned,
            outdated: Vec::new(),
        }))
    }
}

fn subscribed(subscription: &Subscription) -> Output {
    Output::Inference(Inference::Subscribed(subscription.clone()))
}
