//! The timers that have expired on nodes, and the faults behind them.
//!
//! A node reports when it began to wait for a peer, and when it gave up. Only a fault between those two processes in that
//! time can be the reason. The report, the film and `ctl check` all ask here.

use std::collections::VecDeque;

use broker_core::coordinator::GROUP_TOPIC;
use broker_core::event::Peer;
use scenario::ClusterId;
use wire::ApiKey;
use wire::sans_io::Nanos;
use wire::timer::Timer;
use world::{ProcId, SimTime};

use super::{Fault, How, NodeTraffic, Period, RECENT, RunHistory, before};

/// Beyond this number, the oldest expiries are dropped. A voter that is cut off adds one every few seconds.
const MAX_EXPIRIES: usize = 1 << 14;
/// The time that an election can take if no voter has reported a timer, as after a resignation or on Apache Kafka.
const ELECTION_TIME: Nanos = Nanos::from_secs(10);
/// The time in which a new coordinator loads its groups.
const LOADING_TIME: Nanos = Nanos::from_millis(100);
const MEMBER_REQUESTS: [ApiKey; 4] =
    [ApiKey::Heartbeat, ApiKey::ConsumerGroupHeartbeat, ApiKey::JoinGroup, ApiKey::SyncGroup];

/// A node's `broker.session.timeout.ms` and `replica.lag.time.max.ms`. They stand in for the timers of Apache Kafka's
/// nodes, which report none, and for those of real nodes, which have their own clocks.
#[derive(Clone, Copy, Debug, Default)]
pub struct Timeouts {
    pub session: Nanos,
    pub lag: Nanos,
}

#[derive(Clone, Debug)]
pub(crate) struct Expiry {
    at: SimTime,
    node: ProcId,
    peer: Peer,
    timer: Timer,
}

impl Expiry {
    /// Returns the time in which the node has not heard from its peer.
    pub fn silence(&self) -> Period {
        SimTime(self.timer.started.0)..=self.at
    }
}

/// In the order of their times.
#[derive(Clone, Debug, Default)]
pub(super) struct Expiries(VecDeque<Expiry>);

impl Expiries {
    pub fn add(&mut self, at: SimTime, node: ProcId, peer: &Peer, timer: Timer) {
        // A follower lags in all its partitions at once.
        if self.last(at..=at, |it| it.node == node && it.peer == *peer).is_some() {
            return;
        }
        if self.0.len() == MAX_EXPIRIES {
            self.0.pop_front();
        }
        self.0.push_back(Expiry { at, node, peer: peer.clone(), timer });
    }

    fn last(&self, period: Period, selects: impl Fn(&Expiry) -> bool) -> Option<&Expiry> {
        let earlier = self.0.range(..self.0.partition_point(|it| it.at <= *period.end()));
        earlier.rev().take_while(|it| it.at >= *period.start()).find(|it| selects(it))
    }
}

impl RunHistory {
    /// Returns the last expiry in a period with which one node has given up on another one in a role.
    fn expiry(&self, node: ProcId, other: ProcId, role: fn(i32) -> Peer, period: Period) -> Option<&Expiry> {
        let (_, id) = self.process(other).node?;
        self.expiries.last(period, |it| it.node == node && it.peer == role(id))
    }

    /// Returns the session that a controller has ended by `at`, from the broker's last heartbeat on.
    pub(crate) fn last_session(&self, broker: ProcId, controller: ProcId, at: SimTime) -> Period {
        let configured = before(at, self.process(controller).timeouts.session)..=at;
        self.expiry(controller, broker, Peer::Broker, configured.clone()).map_or(configured, Expiry::silence)
    }

    /// Returns the fault that has kept a broker's heartbeats from a controller in the session before `at`.
    pub(crate) fn behind_silence(&self, broker: ProcId, controller: ProcId, at: SimTime) -> Option<Fault> {
        // A controller that starts gives each broker a new session.
        let faults = self.faults_on_traffic(broker, controller, NodeTraffic::Session);
        let faults = faults.filter(|it| it.proc == broker || !it.ends_process());
        Fault::behind(self.last_session(broker, controller, at), faults)
    }

    /// Returns the fault for which a broker's session has last expired.
    pub(crate) fn behind_fencing(&self, broker: ProcId, now: SimTime) -> Option<Fault> {
        let (cluster, id) = self.process(broker).node?;
        let (started, _) = self.process(broker).start?;
        let is_it = |it: &Expiry| it.peer == Peer::Broker(id) && self.is_in(cluster, it.node);

        let expiry = self.expiries.last(started..=now, is_it)?;
        self.behind_silence(broker, expiry.node, expiry.at)
    }

    /// Returns the fault for which a leader has had a follower removed from an ISR at `at`.
    pub(crate) fn behind_lag(&self, follower: ProcId, leader: ProcId, at: SimTime) -> Option<Fault> {
        let configured = before(at, self.process(leader).timeouts.lag)..=at;
        let expiry = self.expiry(leader, follower, Peer::Follower, SimTime::ZERO..=at);
        let faults = self.faults_on_traffic(follower, leader, NodeTraffic::Replication);
        Fault::behind(expiry.map_or(configured, Expiry::silence), faults)
    }

    /// Returns the part of a quorum's `term` in which a fault can have caused the election at its end.
    pub(crate) fn before_election(&self, cluster: ClusterId, term: Period) -> Period {
        let is_it = |it: &Expiry| matches!(it.peer, Peer::QuorumLeader(_)) && self.is_in(cluster, it.node);
        let unreported = before(*term.end(), ELECTION_TIME).max(*term.start());
        let expiry = self.expiries.last(term.clone(), is_it);
        expiry.map_or(unreported, |it| *it.silence().start())..=*term.end()
    }

    /// Returns the fault for which `voters` have replaced the quorum's leader at the end of its term.
    pub(crate) fn behind_election(
        &self,
        leader: ProcId,
        voters: impl Iterator<Item = ProcId>,
        term: Period,
    ) -> Option<Fault> {
        let (cluster, _) = self.process(leader).node?;
        let faults = voters.flat_map(|voter| self.faults_on_traffic(voter, leader, NodeTraffic::Quorum));
        Fault::behind(self.before_election(cluster, term), faults)
    }

    /// Returns the timer that has ended a membership, if one has.
    pub(crate) fn member_expiry(&self, member: &str, membership: Period) -> Option<&Expiry> {
        self.expiries.last(membership, |it| matches!(&it.peer, Peer::Member(id) if **id == *member))
    }

    /// Returns the fault for which the member of the process `client` has left its group, or was removed.
    pub(crate) fn behind_departure(&self, member: &str, client: ProcId, membership: Period) -> Option<Fault> {
        // The process may have been started again since.
        let end = self.faults_of(client).find(|it| it.ends_process() && it.overlaps(&membership));
        let left = *membership.end();
        let Some(expiry) = self.member_expiry(member, membership) else {
            // After a pause, a consumer finds that it has not polled in time, and leaves.
            let pauses = self.faults_of(client).filter(|it| it.how == How::Paused);
            return end.or_else(|| Fault::behind(before(left, RECENT)..=left, pauses));
        };

        // A client that has been asked to stop sends heartbeats until it has closed, or fails.
        let fails_in = |end: Fault| {
            self.faults_of(client)
                .find(|it| it.how == How::Failed && it.from <= left && end.overlaps(&(it.from..=it.from)))
        };
        let silent_from = *expiry.silence().start();
        if let Some(end) = end.filter(|it| it.from <= silent_from) {
            return fails_in(end).or(Some(end));
        }

        // A new coordinator starts each session anew. A member that it has never heard from was silent from the start.
        let is_inherited =
            self.has_moved_groups(expiry.node, before(silent_from, LOADING_TIME)..=silent_from);
        let faults = self.faults_on_path(client, expiry.node, &MEMBER_REQUESTS);
        Fault::behind(expiry.silence(), faults.filter(|it| !is_inherited || it.from <= silent_from))
    }

    /// Returns true if groups in the cluster of `node` have got another coordinator in a period.
    fn has_moved_groups(&self, node: ProcId, period: Period) -> bool {
        let partitions = self
            .leaders
            .iter()
            .filter(|((cluster, at, _), _)| *at.topic == *GROUP_TOPIC && self.is_in(*cluster, node));
        partitions.flat_map(|(_, leaders)| &leaders.elections).any(|election| period.contains(&election.at))
    }

    fn is_in(&self, cluster: ClusterId, node: ProcId) -> bool {
        self.process(node).node.is_some_and(|(own, _)| own == cluster)
    }
}
