//! The properties that chaos must preserve (`keep`), checked against the current state before each fault.
//!
//! Users expect `"keep": { "min_isr": true }` to mean that no record acknowledged under `acks=all` and
//! `min.insync.replicas` is lost, and that no partition becomes unavailable for lack of replicas. A fault is
//! therefore allowed only if `min.insync.replicas` members of every ISR stay unharmed, whatever follows from
//! it and from the faults that are already active:
//!
//! - A member is *good* if it is in both the committed ISR and the leader's, is not about to be removed by a
//!   reassignment, has all records below the high watermark, is running and unfenced, and can reach every
//!   controller. A broker that was killed, stopped, paused or powered off becomes good again only by
//!   rejoining the ISR. This also makes power losses harmless: the guaranteed number of members have all
//!   acknowledged records and never lost them.
//! - A leader removes followers that stop fetching from the ISR after `replica.lag.time.max.ms`. A cut or
//!   slow link that would last that long counts against every possible leader, current or future.
//! - The quorum is preserved if a majority of the voters is running, pairwise connected, and has all
//!   committed records. A voter that lost power may have lost unflushed data, and is good again once it has
//!   caught up.
//!
//! Chaos is not responsible for what was already broken: a fault is rejected only if it makes something
//! worse. Chaos never destroys a disk that may hold the last copy of a record. If an ISR is already too
//! small, that includes the replicas that left it last.
//!
//! Apache Kafka's nodes show their metadata and the ends of their logs, but not how long a follower has lagged. Their
//! followers count as caught up when a fault begins, which holds unless one has lagged for half of the allowed time.

use account::withheld::KeepRule;
use broker_core::event::PartitionState;
use broker_core::metadata::MetadataImage;
use broker_core::node::NodeState;
use broker_core::raft::ReplicaKey;
use broker_core::replica::ReplicaView;
use scenario::Keep;
use wire::sans_io::Instant;
use wire::sorted::{SortedMap, SortedSet};
use world::{NodeView, ProcState, QuorumMember, World};

use crate::runner::ScenarioRunner;

/// Two nodes, the lower id first.
pub type Pair = (i32, i32);

pub fn pair(a: i32, b: i32) -> Pair {
    (a.min(b), a.max(b))
}

/// The ids of a sender and a receiver.
pub type Route = (i32, i32);

/// The effects of a fault that matter for `keep`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FaultImpact {
    /// Nodes that are down.
    pub down: SortedSet<i32>,
    /// Pairs of nodes that cannot communicate, or only slowly.
    pub separated: SortedSet<Pair>,
    /// The routes between separated nodes on which no packet arrives.
    pub blocked: SortedSet<Route>,
    /// In nanoseconds.
    pub duration: u64,
}

/// The state of a partition that matters for `keep`.
#[derive(Clone, Debug, Default)]
pub struct PartitionHealth {
    /// Current leader, or -1 if there is none.
    pub leader: i32,
    /// ISR members that are unharmed so far and are not about to be removed.
    pub members: SortedSet<i32>,
    /// Replicas that may hold the only copies of committed records: the ISR and the ELR, or all replicas if
    /// none of those is known to have its data.
    pub holders: SortedSet<i32>,
    /// Time since each follower was last caught up according to the leader, in nanoseconds.
    pub lag: SortedMap<i32, u64>,
    /// `min.insync.replicas`, capped at the number of replicas.
    pub min: usize,
}

/// The state of the cluster that matters for `keep`.
#[derive(Clone, Debug, Default)]
pub struct ClusterHealth {
    /// For each broker id, true if the broker is running and unfenced.
    pub brokers: SortedMap<i32, bool>,
    /// For each voter id, true if the voter is running and has all committed records.
    pub voters: SortedMap<i32, bool>,
    /// Number of voters that commands in progress may still remove.
    pub pending_removals: usize,
    pub partitions: Vec<PartitionHealth>,
    /// Pairs that are already separated, with the remaining time in nanoseconds.
    pub separated: SortedMap<Pair, u64>,
    /// The routes that are already blocked.
    pub blocked: SortedSet<Route>,
    /// Half of `replica.lag.time.max.ms`, in nanoseconds. A longer fault may remove a follower from the ISR.
    pub lag_limit: u64,
    /// Time after which a broker that reaches no controller is certain to be fenced, in nanoseconds.
    pub fenced_after: u64,
}

impl ClusterHealth {
    /// Returns the first rule that a fault would break, or `None` if the fault is allowed.
    pub(crate) fn broken_by(&self, keep: &Keep, impact: &FaultImpact) -> Option<KeepRule> {
        let mut after = self.clone();
        for id in &impact.down {
            after.brokers.entry(*id).and_modify(|healthy| *healthy = false);
            after.voters.entry(*id).and_modify(|healthy| *healthy = false);
        }
        for nodes_pair in &impact.separated {
            let duration = after.separated.entry(*nodes_pair).or_insert(0);
            *duration = (*duration).max(impact.duration);
        }
        after.blocked.extend(impact.blocked.iter().copied());

        let fewer = |before: usize, now: usize, needed: usize| now < needed && now < before;
        let running = |health: &ClusterHealth| health.brokers.values().filter(|healthy| **healthy).count();
        if fewer(running(self), running(&after), keep.brokers) {
            return Some(KeepRule::Brokers);
        }
        let majority = self.majority();
        if keep.quorum && fewer(self.connected_voters(), after.connected_voters(), majority) {
            return Some(KeepRule::Quorum);
        }
        if !keep.min_isr {
            return None;
        }
        // One leader may already remove all others. That risk must not hide what the fault does under another leader.
        let is_worse = |p: &PartitionHealth| {
            let loses_under = |leader| fewer(self.kept_by(p, leader), after.kept_by(p, leader), p.min);
            after.good(p) < p.min
                && (after.good(p) < self.good(p) || self.unharmed(p).iter().copied().any(loses_under))
        };
        self.partitions.iter().any(is_worse).then_some(KeepRule::MinIsr)
    }

    /// Returns true if the data on these nodes' disks has enough copies elsewhere: on `min.insync.replicas`
    /// good members of each partition that has them in its ISR or ELR, and on a majority of the voters.
    /// Connectivity is irrelevant here.
    pub fn covers(&self, losing: &SortedSet<i32>) -> bool {
        self.broken_by_loss_of(losing).is_none()
    }

    /// Returns the first rule that lacks copies without the data on these nodes' disks.
    pub(crate) fn broken_by_loss_of(&self, losing: &SortedSet<i32>) -> Option<KeepRule> {
        let held = |partition: &PartitionHealth| {
            let others = partition.members.iter().filter(|m| !losing.contains(m) && self.runs(**m)).count();
            others >= partition.min || partition.holders.is_disjoint(losing)
        };
        let healthy = self.voters.iter().filter(|(id, healthy)| **healthy && !losing.contains(id)).count();
        let votes = self.voters.keys().any(|id| losing.contains(id));
        if votes && healthy < self.majority() {
            return Some(KeepRule::Quorum);
        }
        (!self.partitions.iter().all(held)).then_some(KeepRule::MinIsr)
    }

    /// Returns the number of good voters that form a majority both now and after the pending removals.
    fn majority(&self) -> usize {
        let pending_removals = self.pending_removals.min(self.voters.len());
        (self.voters.len() - pending_removals) / 2 + 1 + pending_removals
    }

    /// Returns the size of the largest set of good voters that are pairwise connected.
    fn connected_voters(&self) -> usize {
        let healthy: Vec<i32> =
            self.voters.iter().filter(|(_, healthy)| **healthy).map(|(id, _)| *id).collect();
        // Up to 12 voters, try all subsets. Beyond that, count the voters that reach all others.
        if healthy.len() > 12 {
            let reaches_all = |a: &&i32| healthy.iter().all(|b| !self.separated.contains_key(&pair(**a, *b)));
            return healthy.iter().filter(reaches_all).count();
        }
        let connected = |set: &u32| {
            let members: Vec<i32> =
                (0..healthy.len()).filter(|i| set >> i & 1 == 1).map(|i| healthy[i]).collect();
            members
                .iter()
                .all(|a| members.iter().all(|b| a == b || !self.separated.contains_key(&pair(*a, *b))))
        };
        (0..1u32 << healthy.len()).filter(connected).map(|set| set.count_ones() as usize).max().unwrap_or(0)
    }

    fn runs(&self, broker: i32) -> bool {
        self.brokers.get(&broker).copied().unwrap_or(false)
    }

    /// Returns the ISR members that run and reach every controller.
    fn unharmed(&self, partition: &PartitionHealth) -> SortedSet<i32> {
        let reaches = |id: &i32| self.voters.keys().all(|v| !self.separated.contains_key(&pair(*v, *id)));
        partition.members.iter().copied().filter(|m| self.runs(*m) && reaches(m)).collect()
    }

    /// Returns the number of ISR members that stay in the ISR in the worst case.
    fn good(&self, partition: &PartitionHealth) -> usize {
        let good = self.unharmed(partition);
        let losses = self.possible_leaders(partition).map(|leader| self.lost_by(partition, leader, &good));
        good.len() - losses.max().unwrap_or(0)
    }

    /// Returns the number of ISR members that stay in the ISR if `leader` leads.
    fn kept_by(&self, partition: &PartitionHealth, leader: i32) -> usize {
        let good = self.unharmed(partition);
        good.len() - self.lost_by(partition, leader, &good)
    }

    /// Returns every current or future leader that could remove followers from the ISR.
    fn possible_leaders(&self, partition: &PartitionHealth) -> impl Iterator<Item = i32> {
        partition.members.iter().copied().filter(|member| self.runs(*member) && self.may_shrink(*member))
    }

    /// Returns true if `leader` could change the ISR: it reaches a controller, or will before it is fenced. The
    /// controller applies an AlterPartition request even if its response cannot arrive.
    fn may_shrink(&self, leader: i32) -> bool {
        let duration = |v: &i32| self.separated.get(&pair(*v, leader)).copied().unwrap_or(0);
        self.voters.keys().any(|v| duration(v) < self.fenced_after || !self.blocked.contains(&(leader, *v)))
    }

    /// Returns the number of good members that `leader` would remove from the ISR.
    fn lost_by(&self, partition: &PartitionHealth, leader: i32, good: &SortedSet<i32>) -> usize {
        let lost = |member: &&i32| {
            let Some(duration) = self.separated.get(&pair(leader, **member)) else { return false };
            let known = if leader == partition.leader { partition.lag.get(*member).copied() } else { None };
            **member != leader && known.unwrap_or(0).saturating_add(*duration) >= self.lag_limit
        };
        good.iter().filter(lost).count()
    }
}

// --- inspecting the cluster

/// Reads a cluster-wide setting in milliseconds and converts it to nanoseconds.
fn millis(runner: &ScenarioRunner, name: &str, default: u64) -> u64 {
    let set = runner.scenario.cluster.config.get(name);
    set.and_then(|text| text.parse().ok()).unwrap_or(default) * 1_000_000
}

/// Returns half of `replica.lag.time.max.ms`, in nanoseconds.
pub(crate) fn lag_limit(runner: &ScenarioRunner) -> u64 {
    millis(runner, "replica.lag.time.max.ms", 30_000) / 2
}

/// Returns the time after which a broker that reaches no controller is certain to be fenced, in nanoseconds.
pub(crate) fn fenced_after(runner: &ScenarioRunner) -> u64 {
    millis(runner, "broker.session.timeout.ms", 9_000) / 2 * 3
}

/// Returns the newest metadata image of any running node.
pub fn newest_image<'a>(runner: &ScenarioRunner, world: &'a World) -> Option<&'a MetadataImage> {
    let nodes = runner.scenario.cluster.nodes.iter();
    let images = nodes.filter_map(|n| Some(world.node_view(world.proc(&n.name)?)?.image()));
    images.max_by_key(|image| image.offset)
}

/// Returns the most advanced Raft state of any node. The voter set can change, and this node has the latest.
pub(crate) fn latest_raft<'a>(runner: &ScenarioRunner, world: &'a World) -> Option<QuorumMember<'a>> {
    let nodes = runner.scenario.cluster.nodes.iter();
    let rafts = nodes.filter_map(|n| Some(world.node_view(world.proc(&n.name)?)?.quorum_member()));
    rafts.max_by_key(|raft| (raft.epoch, raft.log_end))
}

/// Returns a topic's `min.insync.replicas`, capped at its number of replicas.
pub fn min_isr(
    runner: &ScenarioRunner,
    image: Option<&MetadataImage>,
    topic: &str,
    replicas: usize,
) -> usize {
    let name = "min.insync.replicas";
    let topic_value = image.and_then(|i| i.configs.topic_value(topic, name)).and_then(|n| n.parse().ok());
    let node_value = || runner.scenario.cluster.config.get(name).and_then(|n| n.parse().ok());
    topic_value.or_else(node_value).unwrap_or(1).min(replicas)
}

/// A partition's state, merged from the views of its replicas.
#[derive(Default)]
struct MergedView {
    /// Epoch, high watermark and ISR of the leader with the highest epoch.
    leader_state: Option<(i32, i64, SortedSet<i32>)>,
    lag: SortedMap<i32, u64>,
    log_end_offsets: SortedMap<i32, i64>,
}

impl MergedView {
    /// Returns what the files and frames of observed nodes show. The committed ISR stands in for the leader's.
    fn observed(
        runner: &ScenarioRunner,
        world: &World,
        (topic, number): (&str, i32),
        state: &PartitionState,
    ) -> MergedView {
        let mut view = MergedView::default();
        for (id, proc) in &runner.observer.cluster.nodes {
            let Some(log) = world.node_view(*proc).and_then(|node| node.log(topic, number)) else { continue };
            view.log_end_offsets.insert(*id, log.end);
            if log.leads_in == Some(state.leader_epoch) {
                view.leader_state =
                    Some((state.leader_epoch, log.high_watermark, state.isr.iter().copied().collect()));
            }
        }
        view
    }

    /// Merges in one node's view of the partition.
    fn merge(&mut self, node: i32, view: &ReplicaView<'_>, now: Instant) {
        let Some(log) = view.log else { return };
        self.log_end_offsets.insert(node, log.log_end_offset());
        if view.leader != node
            || self.leader_state.as_ref().is_some_and(|(epoch, ..)| *epoch >= view.leader_epoch)
        {
            return;
        }
        self.leader_state =
            Some((view.leader_epoch, view.high_watermark, view.isr.iter().copied().collect()));
        let lag = |since: Option<Instant>| since.map_or(0, |at| now.0.saturating_sub(at.0));
        self.lag = view.followers.iter().map(|f| (f.id, lag(f.last_caught_up_at))).collect();
    }
}

/// Captures the cluster's current state. `separated` holds the pairs that chaos has separated, with the
/// remaining time.
pub(crate) fn cluster_health(
    runner: &ScenarioRunner,
    world: &World,
    separated: &SortedMap<Pair, u64>,
) -> ClusterHealth {
    let nodes = &runner.scenario.cluster.nodes;
    let image = newest_image(runner, world);
    let mut health = ClusterHealth {
        separated: separated.clone(),
        lag_limit: lag_limit(runner),
        fenced_after: fenced_after(runner),
        pending_removals: runner.observer.pending_voter_removals(world),
        ..ClusterHealth::default()
    };
    let mut known: SortedMap<(i32, &str), MergedView> = SortedMap::new();
    let rafts = || nodes.iter().filter_map(|n| Some(world.node(world.proc(&n.name)?)?.raft()));
    let committed = rafts().filter_map(|raft| raft.high_watermark()).max();
    // The image of an observed node has all records that the node knows to be committed.
    let committed = if world.has_observed_nodes() { image.map(|image| image.offset + 1) } else { committed };
    let latest = latest_raft(runner, world).map(|raft| raft.voters);
    for def in nodes {
        let proc = world.proc(&def.name).expect("every node of the scenario has a process");
        let runs = world.state(proc) == ProcState::Running;
        let node = world.node_view(proc).filter(|_| runs);
        if def.broker {
            let fenced = image.and_then(|i| i.broker(def.id)).is_none_or(|b| b.fenced);
            let healthy = node.is_some_and(|n| n.state() == NodeState::Running) && !fenced;
            health.brokers.insert(def.id, healthy);
        }
        if latest.map_or(def.voter, |voters| voters.node(def.id).is_some()) {
            // With a different directory id, the node is a different replica and has no vote.
            let votes =
                |directory| latest.is_none_or(|voters| voters.is_voter(ReplicaKey::new(def.id, directory)));
            let member = node.map(NodeView::quorum_member);
            let healthy =
                member.is_some_and(|it| votes(it.directory_id) && it.log_end >= committed.unwrap_or(0));
            health.voters.insert(def.id, healthy);
        }
        let replicas = world.node(proc).filter(|_| runs).and_then(|n| n.replicas());
        for view in replicas.into_iter().flat_map(|r| r.partitions()) {
            known.entry((view.partition, view.topic)).or_default().merge(def.id, &view, world.now().mono());
        }
    }
    add_existing_cuts(runner, world, &mut health);
    for ((topic, number), state) in &runner.observer.cluster.partitions {
        let min = min_isr(runner, image, topic, state.replicas.len());
        let mut members: SortedSet<i32> = state.isr.iter().copied().collect();
        let registered = image.and_then(|i| i.topics.topic_named(topic)?.partitions.get(number));
        if let Some(registered) = registered {
            members.retain(|m| !registered.removing_replicas().contains(m));
        }
        let known = match world.has_observed_nodes() {
            true => MergedView::observed(runner, world, (topic, *number), state),
            false => known.get_mut(&(*number, topic.as_str())).map(std::mem::take).unwrap_or_default(),
        };
        if let Some((epoch, high_watermark, isr)) = known.leader_state
            && epoch == state.leader_epoch
        {
            members.retain(|m| {
                isr.contains(m) && known.log_end_offsets.get(m).is_none_or(|end| *end >= high_watermark)
            });
        }
        // A removed replica can stay in the ELR, but has deleted its log (anomaly A51).
        let eligible = state.elr.iter().filter(|id| state.replicas.contains(id));
        let mut holders: SortedSet<i32> = state.isr.iter().chain(eligible).copied().collect();
        // The controller learns that a broker has lost data only when the broker registers again.
        let is_doubtful = |id: &i32| {
            runner.damaged.contains(&(runner.selected(), *id)) && health.brokers.get(id) != Some(&true)
        };
        if holders.iter().all(is_doubtful) {
            // No eligible replica is known to have the committed records, so any replica may have the last
            // copy.
            holders.extend(state.replicas.iter().copied());
        }
        health.partitions.push(PartitionHealth {
            leader: state.leader,
            members,
            holders,
            lag: known.lag,
            min,
        });
    }
    health
}

/// Returns true if the data on these nodes' disks currently has enough copies elsewhere.
pub fn covers(runner: &ScenarioRunner, world: &World, losing: &SortedSet<i32>) -> bool {
    cluster_health(runner, world, &SortedMap::new()).covers(losing)
}

/// Adds the cuts that chaos did not make, and treats them as permanent. Adds the blocked routes of all cuts.
fn add_existing_cuts(runner: &ScenarioRunner, world: &World, health: &mut ClusterHealth) {
    let nodes = &runner.scenario.cluster.nodes;
    for (at, a) in nodes.iter().enumerate() {
        for b in &nodes[at + 1..] {
            let (Some(x), Some(y)) = (world.host(&a.name), world.host(&b.name)) else { continue };
            for (route, from, to) in [((a.id, b.id), x, y), ((b.id, a.id), y, x)] {
                if world.links().blocked(from, to) {
                    health.separated.entry(pair(a.id, b.id)).or_insert(u64::MAX);
                    health.blocked.insert(route);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEEP: Keep = Keep { quorum: true, min_isr: true, brokers: 0 };
    const S: u64 = 1_000_000_000;

    /// Three brokers, three controllers, one partition that needs two of its three replicas.
    fn healthy() -> ClusterHealth {
        ClusterHealth {
            pending_removals: 0,
            brokers: [1, 2, 3].map(|id| (id, true)).into(),
            voters: [101, 102, 103].map(|id| (id, true)).into(),
            partitions: vec![PartitionHealth {
                leader: 1,
                members: [1, 2, 3].into(),
                holders: [1, 2, 3].into(),
                lag: SortedMap::new(),
                min: 2,
            }],
            separated: SortedMap::new(),
            blocked: SortedSet::new(),
            lag_limit: 15 * S,
            fenced_after: 14 * S,
        }
    }

    fn down(ids: &[i32]) -> FaultImpact {
        FaultImpact { down: ids.iter().copied().collect(), ..FaultImpact::default() }
    }

    fn separated(pairs: &[(i32, i32)], seconds: u64) -> FaultImpact {
        FaultImpact {
            separated: pairs.iter().map(|(a, b)| pair(*a, *b)).collect(),
            duration: seconds * S,
            ..FaultImpact::default()
        }
    }

    #[test]
    fn faults_are_rejected_only_if_they_break_a_kept_property() {
        let mut one_down = healthy();
        one_down.brokers.insert(3, false);
        let mut shrunk = healthy();
        shrunk.partitions[0].members.remove(&3);
        let mut voter_behind = healthy();
        voter_behind.voters.insert(101, false);
        let mut slow = healthy();
        slow.separated.insert((1, 2), 5 * S);
        let mut lags = healthy();
        lags.partitions[0].lag.insert(2, 12 * S);
        lags.partitions[0].members.remove(&3);
        let cases: [(&str, &ClusterHealth, FaultImpact, bool); 17] = [
            ("one of three", &healthy(), down(&[1]), true),
            ("two of three", &healthy(), down(&[1, 2]), false),
            ("a second one", &one_down, down(&[2]), false),
            ("one who is down already", &one_down, down(&[3]), true),
            ("one of an ISR of two", &shrunk, down(&[1]), false),
            ("who is not in the ISR", &shrunk, down(&[3]), true),
            ("one voter", &healthy(), down(&[102]), true),
            ("a second voter, while the first lacks what is committed", &voter_behind, down(&[102]), false),
            ("a broker from a controller: it will be fenced", &healthy(), separated(&[(1, 101)], 1), true),
            ("two brokers from controllers", &healthy(), separated(&[(1, 101), (2, 102)], 1), false),
            ("a pair for a while", &healthy(), separated(&[(1, 2), (1, 3)], 5), true),
            ("a leader from both followers, too long", &healthy(), separated(&[(1, 2), (1, 3)], 16), false),
            (
                "a follower that could lead, from the others",
                &healthy(),
                separated(&[(3, 2), (3, 1)], 16),
                false,
            ),
            ("a pair, too long: each may lead with the third", &healthy(), separated(&[(1, 2)], 16), true),
            ("the third of a pair that is apart for a while", &slow, down(&[3]), true),
            ("a follower that lags already", &lags, separated(&[(1, 2)], 5), false),
            ("two voters from each other", &healthy(), separated(&[(101, 102)], 60), true),
        ];
        for (name, health, impact, may) in cases {
            let broken = health.broken_by(&KEEP, &impact);
            assert_eq!(broken.is_none(), may, "{name}: {broken:?}");
            let nothing_kept = Keep { quorum: false, min_isr: false, brokers: 0 };
            assert_eq!(health.broken_by(&nothing_kept, &impact), None, "{name}");
        }
    }

    /// Slow links got every broker fenced before chaos started, so a broker that is already down has all
    /// acknowledged records.
    #[test]
    fn disk_that_may_hold_the_last_copy_is_protected() {
        let mut stopped = healthy();
        stopped.partitions[0].members.clear();
        stopped.partitions[0].holders = [2].into();
        assert_eq!(stopped.broken_by(&KEEP, &down(&[2])), None, "killing the process is allowed");
        assert!(!stopped.covers(&[2].into()));
        assert!(stopped.covers(&[3].into()), "broker 3 does not hold the last copy");
        let others = [(1, true), (101, true)];
        others.iter().for_each(|(id, covered)| assert_eq!(healthy().covers(&[*id].into()), *covered));
        assert!(!healthy().covers(&[101, 102].into()));
    }

    #[test]
    fn a_leader_that_may_shrink_the_isr_does_not_allow_faults_of_its_followers() {
        let mut health = healthy();
        health.lag_limit = 2 * S;
        health.separated.extend([2, 3, 101, 102, 103].map(|other| (pair(1, other), 5 * S)));
        assert_eq!(health.good(&health.partitions[0]), 0);

        assert!(health.broken_by(&KEEP, &down(&[2])).is_some());
        assert!(health.broken_by(&KEEP, &separated(&[(2, 3)], 16)).is_some());
        assert_eq!(health.broken_by(&KEEP, &down(&[1])), None);
    }

    #[test]
    fn an_isolated_leader_may_shrink_the_isr_only_if_its_requests_arrive() {
        let outgoing = [2, 3, 101, 102, 103].map(|other| (1, other));
        let incoming = outgoing.map(|(leader, other)| (other, leader));
        let is_allowed = |blocked: SortedSet<Route>| {
            healthy().broken_by(&KEEP, &FaultImpact { blocked, ..separated(&outgoing, 60) }).is_none()
        };

        assert!(is_allowed(outgoing.into()));
        assert!(!is_allowed(incoming.into()));
        assert!(!is_allowed(SortedSet::new()), "a slow link delivers the requests");
    }

    #[test]
    fn quorum_needs_a_pairwise_connected_majority() {
        let triangle = separated(&[(101, 102), (102, 103), (101, 103)], 1);
        assert_eq!(healthy().broken_by(&KEEP, &triangle), Some(KeepRule::Quorum));
        let mut health = healthy();
        health.separated.insert((101, 102), S);
        assert_eq!(
            health.broken_by(&KEEP, &separated(&[(101, 103)], 1)),
            None,
            "102 and 103 still form a majority"
        );
        assert!(health.broken_by(&KEEP, &down(&[103])).is_some());
    }

    #[test]
    fn minimum_number_of_brokers_keeps_running() {
        let keep = Keep { quorum: false, min_isr: false, brokers: 2 };
        assert_eq!(healthy().broken_by(&keep, &down(&[1])), None);
        assert_eq!(healthy().broken_by(&keep, &down(&[1, 2])), Some(KeepRule::Brokers));
    }
}
