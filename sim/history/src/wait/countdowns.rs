//! The timers that are running out, as opposed to those that healthy traffic keeps renewing.

use client::{Process, TopicPartition};
use serde::{Deserialize, Serialize};
use wire::ApiKey;
use wire::sans_io::{Instant, Nanos};
use wire::timer::Timer;
use world::{ProcId, ProcState};

use super::partition::USUAL_LAG;
use super::{Inspector, MIN_OUTAGE};
use crate::run::NodeTraffic;

/// A healthy cluster acknowledges a batch within this time.
const USUAL_RESPONSE: Nanos = Nanos::from_millis(50);
/// A healthy member learns of a rebalance within this time, from its next heartbeat.
const USUAL_REJOIN: Nanos = Nanos::from_secs(6);

/// What a timer of a film waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TimerKind {
    BrokerSession,
    ReplicaLag,
    GroupSession,
    Rebalance,
    QuorumFetch,
    QuorumElection,
    Request,
    Delivery,
    /// A kind that a later build has added. It is never written.
    #[serde(other)]
    Unread,
}

/// A timer that will expire unless something is repaired.
pub(crate) struct Countdown {
    pub kind: TimerKind,
    /// The process that runs the timer.
    pub owner: ProcId,
    /// The process whose time runs out.
    pub process: ProcId,
    pub partition: Option<TopicPartition>,
    /// `None` if the timer has a random length, of which its owner keeps only the end.
    pub started: Option<Instant>,
    pub deadline: Instant,
    pub setting: &'static str,
}

impl Countdown {
    fn new(kind: TimerKind, owner: ProcId, process: ProcId, timer: Timer) -> Countdown {
        let Timer { started, deadline, setting } = timer;
        Countdown {
            kind,
            owner,
            process,
            partition: None,
            started: Some(started),
            deadline,
            setting: setting.name(),
        }
    }

    fn until(kind: TimerKind, owner: ProcId, deadline: Instant, setting: &'static str) -> Countdown {
        Countdown { kind, owner, process: owner, partition: None, started: None, deadline, setting }
    }
}

impl Inspector<'_> {
    /// Returns the countdowns of the brokers' sessions and of the quorum.
    pub(crate) fn node_countdowns(&self) -> Vec<Countdown> {
        let active = self.quorum_leader();
        let sessions =
            self.cluster.nodes.iter().filter_map(|(id, proc)| self.session_countdown(active?, *id, *proc));
        sessions.chain(self.controllers().filter_map(|voter| self.voter_countdown(voter))).collect()
    }

    fn session_countdown(&self, controller: ProcId, id: i32, broker: ProcId) -> Option<Countdown> {
        let node = self.world.node(controller)?;
        let timer = node.controller()?.session(id).filter(|_| node.image().is_active(id))?;
        // A broker that has restarted cannot renew the session of its earlier process.
        let has_restarted = self.past(broker).end().is_some_and(|end| end.from.mono() >= timer.started);
        let runs_out = has_restarted
            || self.is_silent(broker, controller, NodeTraffic::Session)
            || self.is_nearly_over(timer);
        runs_out.then(|| Countdown::new(TimerKind::BrokerSession, controller, broker, timer))
    }

    fn voter_countdown(&self, voter: ProcId) -> Option<Countdown> {
        let raft = self.world.node(voter)?.raft();
        if let Some(deadline) = raft.election_deadline() {
            let setting = "controller.quorum.election.timeout.ms";
            return Some(Countdown::until(TimerKind::QuorumElection, voter, deadline, setting));
        }

        let timer = raft.fetch_timer()?;
        let leader = self.node_proc(raft.leader_and_epoch().0?)?;
        let is_alone = match leader == voter {
            true => self.no_quorum().is_some(),
            false => self.is_silent(voter, leader, NodeTraffic::Quorum),
        };
        (is_alone || self.is_nearly_over(timer))
            .then(|| Countdown::new(TimerKind::QuorumFetch, voter, voter, timer))
    }

    /// Returns the countdowns of the followers in a partition's ISR that lack records.
    pub(crate) fn lag_countdowns(&self, at: &TopicPartition) -> Option<Vec<Countdown>> {
        let leader = self.leader_of(at)?;
        let node = self.world.node(leader)?;
        let replica = self.replica(leader, at)?;
        let end = replica.log?.log_end_offset();
        let max_lag = node.config().replica.lag_time_max;
        let next_check = node.replicas()?.next_isr_check();

        let behind =
            replica.followers.iter().filter(|it| it.log_end_offset < end && replica.isr.contains(&it.id));
        let countdowns = behind.filter_map(|follower| {
            let proc = self.node_proc(follower.id)?;
            let timer = follower.lag_timer(max_lag)?;
            let is_stuck =
                self.age(timer) > USUAL_LAG || self.is_silent(proc, leader, NodeTraffic::Replication);
            let deadline = first_check_after(timer, next_check);
            let countdown = Countdown::new(TimerKind::ReplicaLag, leader, proc, timer);
            is_stuck.then(|| Countdown { partition: Some(at.clone()), deadline, ..countdown })
        });
        Some(countdowns.collect())
    }

    /// Returns the countdown at whose end a coordinator removes a member.
    pub(crate) fn member_countdown(&self, group: &str, member: &str, client_id: &str) -> Option<Countdown> {
        let (coordinator, node) = self.coordinator(group)?;
        let timers = node.member_timers(group, member)?;
        let (proc, is_current) = self.member_process(member, client_id)?;
        let is_silent = !is_current || self.is_silent(proc, coordinator, NodeTraffic::Any);

        let session = timers.session.filter(|timer| is_silent || self.is_nearly_over(*timer));
        let rebalance = timers.rebalance.filter(|timer| is_silent || self.age(*timer) > USUAL_REJOIN);
        [(TimerKind::GroupSession, session), (TimerKind::Rebalance, rebalance)]
            .into_iter()
            .filter_map(|(kind, timer)| Some(Countdown::new(kind, coordinator, proc, timer?)))
            .min_by_key(|countdown| countdown.deadline)
    }

    /// Returns the countdowns of each producer's oldest batch and oldest Produce request.
    pub(crate) fn producer_countdowns(&self) -> Vec<Countdown> {
        let mut all = Vec::new();
        for (proc, producer) in self.local_clients(Process::producer) {
            let Some((created, at)) = producer.oldest_batch() else { continue };
            if self.now.mono().since(created) <= producer.config().linger.max(USUAL_RESPONSE) {
                continue;
            }

            let deadline = created + producer.config().delivery_timeout;
            let delivery = Countdown::until(TimerKind::Delivery, proc, deadline, "delivery.timeout.ms");
            all.push(Countdown { partition: Some(at.clone()), started: Some(created), ..delivery });

            let requests = producer.connections().filter(|it| it.oldest_request == Some(ApiKey::Produce));
            let late = requests.filter_map(|it| it.timeout).filter(|timer| self.age(*timer) > USUAL_RESPONSE);
            let first = late.min_by_key(|timer| timer.deadline);
            all.extend(first.map(|timer| Countdown::new(TimerKind::Request, proc, proc, timer)));
        }
        all
    }

    /// Returns true if the periodic requests of one process to another get no timely response.
    fn is_silent(&self, from: ProcId, to: ProcId, traffic: NodeTraffic) -> bool {
        let (a, b) = self.hosts(from, to);
        let links = self.world.links();
        [from, to]
            .into_iter()
            .any(|proc| !matches!(self.world.state(proc), ProcState::Running | ProcState::Stopping))
            || links.blocked(a, b)
            || links.blocked(b, a)
            || self.obstructed(from, to, traffic, Nanos::ZERO).is_some()
            || links.spec(a, b).latency.low.max(links.spec(b, a).latency.low) >= MIN_OUTAGE
    }

    /// Returns true in the last third of a timer, which healthy heartbeats and fetches do not let it reach.
    fn is_nearly_over(&self, timer: Timer) -> bool {
        self.age(timer).0 > timer.length().0 / 3 * 2
    }

    fn age(&self, timer: Timer) -> Nanos {
        self.now.mono().since(timer.started)
    }
}

/// Returns the time at which a leader notices that a lag timer has expired. It checks twice in each length of the timer.
fn first_check_after(lag: Timer, next_check: Instant) -> Instant {
    let interval = (lag.length().0 / 2).max(1);
    let phase = next_check.0 % interval;
    Instant(
        (lag.deadline.0.saturating_sub(phase) / interval + 1).saturating_mul(interval).saturating_add(phase),
    )
}
