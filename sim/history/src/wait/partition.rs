//! The state of a partition: whether it exists, has a leader, and commits its records.

use std::sync::Arc;

use account::plain::counted;
use account::{CauseKind, Setting, condense};
use broker_core::coordinator::{GROUP_TOPIC, TRANSACTION_TOPIC, partition_for};
use broker_core::event::PartitionState;
use broker_core::replica::isr::Follower;
use broker_core::replica::{ReplicaRole, ReplicaView};
use client::TopicPartition;
use wire::sans_io::{Instant, Nanos};
use wire::timer::Timer;
use world::{ProcId, SimTime};

use super::network::LONG_QUEUE;
use super::{Chain, Inspector};
use crate::run::NodeTraffic;

/// A healthy follower was caught up within this time.
pub(super) const USUAL_LAG: Nanos = Nanos::from_millis(600);
/// The size of a batch with one empty record. Any record satisfies a fetch that waits for no more bytes than this.
pub(super) const SMALLEST_BATCH: i64 = 68;
const AUTO_CREATE: &str = "auto.create.topics.enable";

impl<'a> Inspector<'a> {
    pub(super) fn partition_state(&self, at: &TopicPartition) -> Option<&'a PartitionState> {
        self.cluster.partitions.get(&(at.topic.to_string(), at.partition))
    }

    pub(super) fn partition_count(&self, topic: &str) -> i32 {
        self.cluster.partitions.range((topic.to_owned(), 0)..=(topic.to_owned(), i32::MAX)).len() as i32
    }

    pub(super) fn partitions_of(&self, topic: &str) -> impl Iterator<Item = TopicPartition> {
        (0..self.partition_count(topic)).map(move |index| TopicPartition::new(topic, index))
    }

    pub(super) fn leader_of(&self, at: &TopicPartition) -> Option<ProcId> {
        self.node_proc(self.partition_state(at)?.leader)
    }

    pub(super) fn replica(&self, broker: ProcId, at: &TopicPartition) -> Option<ReplicaView<'a>> {
        self.world.node(broker)?.replicas()?.partition(&at.topic, at.partition)
    }

    /// Returns the partition of a coordinator's topic for a group or a transactional id.
    pub(super) fn coordinator_partition(&self, topic: &str, key: &str) -> TopicPartition {
        TopicPartition::new(topic, partition_for(key, self.partition_count(topic).max(1)))
    }

    // --- topics

    /// Describes a topic or a partition that does not exist.
    pub(super) fn missing(&self, topic: &str, partition: Option<i32>) -> Chain {
        let name = self.qualify(topic);
        let count = self.partition_count(topic);
        if let Some(partition) = partition.filter(|_| count > 0) {
            let chain =
                Chain::new(CauseKind::NoPartition, format!("topic {name} has no partition {partition}"));
            return chain.setting(Setting::new("partitions", count)).because(self.recreated(topic));
        }
        if let Some(deleted) = self.deleted_at(topic) {
            return Chain::new(CauseKind::NoTopic, format!("topic {name} was deleted")).since(deleted);
        }

        let chain = Chain::new(CauseKind::NoTopic, format!("topic {name} does not exist"));
        let auto_create = self.node_setting(None, AUTO_CREATE);
        match replication_setting(topic) {
            None if auto_create.is("false") => chain.setting(auto_create).because(self.lost_metadata()),
            replicas => chain.because(self.not_created(replicas.unwrap_or("default.replication.factor"))),
        }
    }

    /// Describes what keeps brokers from creating a topic whose replication factor is the setting `replicas`.
    fn not_created(&self, replicas: &str) -> Option<Chain> {
        let setting = self.node_setting(None, replicas);
        let needed = setting.number().unwrap_or(1);
        let brokers = self.scenario.cluster.brokers();
        let absent = Vec::from_iter(brokers.iter().filter_map(|id| self.not_eligible(*id)));

        let available = brokers.len() - absent.len();
        if available >= needed {
            return self.lost_metadata().or_else(|| self.brokers().find_map(|it| self.no_controller_for(it)));
        }
        let text = format!("it needs {needed} brokers to be created, and the cluster has {available}");
        let reason = Chain::latest(absent).filter(|_| brokers.len() >= needed);
        Some(Chain::new(CauseKind::TooFewBrokers, text).setting(setting).because(reason))
    }

    pub(super) fn deleted_at(&self, topic: &str) -> Option<SimTime> {
        self.history.deleted_topics.get(&(self.scenario.cluster.id, Arc::from(topic)))?.last().copied()
    }

    /// Describes a topic that exists, but has replaced another one of its name.
    pub(super) fn recreated(&self, topic: &str) -> Option<Chain> {
        let partitions = counted(self.partition_count(topic) as u64, "partition");
        let text = format!("topic {} was deleted, and created again with {partitions}", self.qualify(topic));
        let chain = Chain::new(CauseKind::Recreated, text).about(topic).since(self.deleted_at(topic)?);

        let auto_create = self.node_setting(None, AUTO_CREATE);
        Some(if auto_create.is("true") { chain.setting(auto_create) } else { chain })
    }

    // --- leaders

    /// Describes a partition whose leader does not serve it.
    pub(super) fn unavailable(&self, at: &TopicPartition) -> Option<Chain> {
        let Some(state) = self.partition_state(at) else {
            return Some(self.missing(&at.topic, Some(at.partition)));
        };
        let Some(leader) = self.node_proc(state.leader) else { return Some(self.leaderless(at, state)) };
        if let Some(reason) = self.not_serving(leader) {
            return Some(self.not_replaced(at, state, leader, reason));
        }

        let role = self.replica(leader, at).map(|replica| replica.role);
        let observed = || self.world.node_view(leader)?.log(&at.topic, at.partition)?.leads_in;
        if role == Some(ReplicaRole::Leader) || (role.is_none() && observed().is_some()) {
            return None;
        }

        let name = self.name(leader);
        let partition = self.partition_name(at);
        if let Some(reason) = self.offline_dir(leader).filter(|_| role != Some(ReplicaRole::Follower)) {
            let text = format!("the log of {partition} is offline on its leader");
            return Some(Chain::new(CauseKind::LeaderOffline, text).because(reason));
        }
        let text = format!("{name} does not know yet that it leads {partition}");
        Some(Chain::new(CauseKind::StaleLeader, text).about(name).because(self.stale_metadata(leader)))
    }

    pub(super) fn stale_metadata(&self, broker: ProcId) -> Option<Chain> {
        (self.slow_takeover(broker))
            .or_else(|| self.no_controller_for(broker))
            .or_else(|| self.slow_network(broker, self.quorum_leader()?))
    }

    /// Describes a broker that still acts as the leader of a partition, although another one has been elected.
    pub(super) fn former_leader(&self, at: &TopicPartition, broker: ProcId, role: &str) -> Option<Chain> {
        let name = self.name(broker);
        (self.leader_of(at) != Some(broker) && self.replica(broker, at)?.role == ReplicaRole::Leader).then(
            || {
                let chain =
                    Chain::new(CauseKind::StaleLeader, format!("{name} still takes itself for the {role}"));
                chain.naming([name.to_owned()]).because(self.stale_metadata(broker))
            },
        )
    }

    /// Describes a leader that is out of service and still leads.
    fn not_replaced(
        &self,
        at: &TopicPartition,
        state: &PartitionState,
        leader: ProcId,
        reason: Chain,
    ) -> Chain {
        let partition = self.partition_name(at);
        let name = self.name(leader);
        if state.replicas.len() == 1 {
            return self.only_replica(at, name).because(reason);
        }

        let others = if self.unclean_elections(&at.topic).is("true") { &state.replicas } else { &state.elr };
        let mut successors = state.isr.iter().chain(others).filter(|id| **id != state.leader);
        if successors.all(|id| self.not_eligible(*id).is_some()) {
            let text = format!("{partition} has no running replica in sync that could replace {name}");
            return Chain::new(CauseKind::LeaderNotReplaced, text).about(name).because(reason);
        }
        if let Some(quorum) = self.no_quorum() {
            let text = format!("{partition} gets no new leader, although {}", reason.summary());
            return Chain::new(CauseKind::LeaderNotReplaced, text).about(name).because(quorum);
        }

        let text = format!("{partition} gets a new leader only when the session of {name} has expired");
        Chain::new(CauseKind::LeaderSession, text)
            .about(name)
            .until(self.expiring_session(leader))
            .because(reason)
    }

    /// Returns the session of a broker whose heartbeats do not reach the active controller.
    fn expiring_session(&self, broker: ProcId) -> Option<Timer> {
        let controller = self.quorum_leader()?;
        self.not_serving(broker).or_else(|| self.cut(broker, controller))?;

        let (_, id) = self.past(broker).node?;
        self.world.node(controller)?.controller()?.session(id)
    }

    /// Returns true if a broker may be elected, and would learn of it.
    pub(super) fn could_lead(&self, id: i32) -> bool {
        self.not_eligible(id).or_else(|| self.no_controller_for(self.node_proc(id)?)).is_none()
    }

    /// Returns the setting that lets any replica of a topic lead. While no node runs, only the scenario can tell it.
    fn unclean_elections(&self, topic: &str) -> Setting {
        const NAME: &str = "unclean.leader.election.enable";
        let mut setting = self.topic_setting(topic, NAME);
        if setting.value.is_none() {
            let declared = self.scenario.topics.iter().find(|declared| declared.name == topic);
            let own = declared.and_then(|declared| declared.config.get(NAME));
            setting.value = own.or_else(|| self.scenario.cluster.config.get(NAME)).cloned();
        }
        setting
    }

    fn only_replica(&self, at: &TopicPartition, broker: &str) -> Chain {
        let setting = Setting::new(replication_setting(&at.topic).unwrap_or("replication_factor"), 1);
        let text = format!("{} has its only replica on {broker}", self.partition_name(at));
        Chain::new(CauseKind::OnlyReplica, text).about(&at.topic).naming([broker.to_owned()]).setting(setting)
    }

    fn leaderless(&self, at: &TopicPartition, state: &PartitionState) -> Chain {
        let sets = [&state.isr, &state.elr, &state.last_known_elr];
        let candidates: &[i32] = sets.into_iter().find(|ids| !ids.is_empty()).map_or(&[], |ids| ids);
        let names = || candidates.iter().map(|id| self.node_name(*id));

        let no_leader = |rest: String| {
            let text = format!("{} has no leader, and {rest}", self.partition_name(at));
            Chain::new(CauseKind::NoLeader, text).about(&at.topic).naming(names())
        };
        let unclean = self.unclean_elections(&at.topic);
        let waits = format!("waits for {}", condense::list(names(), " or "));
        let chain = match (state.replicas.as_slice(), candidates) {
            ([only], _) => self.only_replica(at, &self.node_name(*only)),
            (all, _) if unclean.is("true") && !all.iter().any(|id| self.could_lead(*id)) => {
                let text = format!("{} has no leader, and waits for any replica", self.partition_name(at));
                let replicas = all.iter().map(|id| self.node_name(*id));
                Chain::new(CauseKind::NoLeader, text).about(&at.topic).naming(replicas).setting(unclean)
            }
            (_, []) => {
                no_leader("no replica is known to have all committed records".to_owned()).setting(unclean)
            }
            (all, _) if all.iter().any(|id| !candidates.contains(id) && self.could_lead(*id)) => {
                no_leader(format!("{waits}: the other replicas may lack committed records")).setting(unclean)
            }
            _ => no_leader(waits),
        };

        let awaited = if candidates.is_empty() { &state.replicas[..] } else { candidates };
        let absence = |id: &i32| self.not_eligible(*id).or_else(|| self.offline_dir(self.node_proc(*id)?));
        chain.because(Chain::together(awaited.iter().filter_map(absence)).or_else(|| self.no_quorum()))
    }

    /// Describes a leader whose disk or processor delays requests.
    pub(super) fn slow_leader(&self, at: &TopicPartition, leader: ProcId) -> Option<Chain> {
        let partition = self.partition_name(at);
        if let Some(reason) = self.slow_disk(leader) {
            let text = format!("{partition} waits for the disk of its leader");
            return Some(Chain::new(CauseKind::LeaderDisk, text).because(reason));
        }

        let fsync = self.scenario.cluster.host.fsync;
        if fsync.high.0 >= LONG_QUEUE.0
            && self.world.node(leader)?.replicas()?.awaits_sync(&at.topic, at.partition)
        {
            let text = format!("{partition} waits for a sync on {}, which takes {fsync}", self.name(leader));
            let setting = self.topic_setting(&at.topic, "flush.messages");
            return Some(Chain::new(CauseKind::Flush, text).about(&at.topic).setting(setting));
        }
        self.busy_node(leader)
    }

    // --- followers

    /// Describes a partition whose leader does not serve it, or does not commit its records.
    pub(super) fn not_committing(&self, at: &TopicPartition) -> Option<Chain> {
        self.unavailable(at).or_else(|| self.below_min_isr(at)).or_else(|| {
            let leader = self.leader_of(at)?;
            let replicas = self.world.node(leader)?.replicas()?;
            let awaited = replicas.awaited_follower(&at.topic, at.partition, self.now.mono());
            awaited.and_then(|it| self.held_by(at, leader, it)).or_else(|| self.slow_leader(at, leader))
        })
    }

    pub(super) fn below_min_isr(&self, at: &TopicPartition) -> Option<Chain> {
        let leader = self.leader_of(at)?;
        let replica = self.replica(leader, at).filter(|it| it.role == ReplicaRole::Leader)?;
        let size = replica.isr.len();
        if size >= replica.effective_min_isr {
            return None;
        }

        let absent = replica.followers.iter().filter(|follower| !replica.isr.contains(&follower.id));
        let reason = Chain::together(absent.filter_map(|follower| self.not_rejoining(at, leader, follower)));
        let all = replica.followers.len() + 1;
        let text = format!("{} has only {size} of {all} replicas in sync", self.partition_name(at));
        let chain = Chain::new(CauseKind::BelowMinIsr, text).shortfall(size, replica.effective_min_isr);
        Some(
            chain
                .about(&at.topic)
                .setting(self.topic_setting(&at.topic, "min.insync.replicas"))
                .because(reason),
        )
    }

    /// Describes what keeps a follower out of the ISR.
    pub(super) fn not_rejoining(
        &self,
        at: &TopicPartition,
        leader: ProcId,
        follower: &Follower,
    ) -> Option<Chain> {
        let no_controller = || {
            let text = format!("{} cannot change the ISR without the controller", self.name(leader));
            let reason = self.no_controller_response(leader, NodeTraffic::IsrChanges)?;
            Some(Chain::new(CauseKind::IsrChange, text).because(reason))
        };
        (self.not_fetching(at, leader, follower))
            .or_else(|| self.not_eligible(follower.id))
            .or_else(no_controller)
            .or_else(|| self.catching_up(at, leader, follower))
    }

    fn is_overdue(&self, last: Option<Instant>) -> bool {
        last.is_none_or(|at| self.now.mono().since(at) > USUAL_LAG)
    }

    /// Describes a follower that keeps the high watermark back.
    fn held_by(&self, at: &TopicPartition, leader: ProcId, follower: &Follower) -> Option<Chain> {
        let proc = self.node_proc(follower.id)?;
        let reason = self.not_fetching(at, leader, follower).or_else(|| {
            self.is_overdue(follower.last_caught_up_at).then(|| self.catching_up(at, leader, follower))?
        })?;
        let name = self.name(proc);
        let waits = format!("the high watermark of {} waits for {name}", self.partition_name(at));

        // Whichever timer expires first removes it.
        let lag = follower.lag_timer(self.world.node(leader)?.config().replica.lag_time_max);
        let session = self.expiring_session(proc);
        let timer = [session, lag].into_iter().flatten().min_by_key(|timer| timer.deadline);

        // The controller matters once the removal is due, if no session runs that would make it due, or if the leader has
        // lost it together with the follower.
        let is_gone = self.not_serving(proc).is_some();
        let is_due = timer.is_none_or(|it| it.deadline <= self.now.mono()) || (is_gone && session.is_none());
        let no_controller = self.no_controller_response(leader, NodeTraffic::IsrChanges);
        if let Some(controller) = no_controller.filter(|it| is_due || it.onset() == reason.onset()) {
            let state = reason.summary();
            let text =
                format!("{waits}, which only the controller can remove from the ISR, although {state}");
            return Some(Chain::new(CauseKind::IsrChange, text).about(name).because(controller));
        }

        let (kind, state) = match (self.replica(leader, at)?.isr.contains(&follower.id), timer == lag) {
            (true, false) => (CauseKind::FollowerSession, "stays in the ISR until its session has expired"),
            (true, true) => (CauseKind::FollowerLag, "stays in the ISR until it has lagged for too long"),
            (false, _) => (CauseKind::FollowerLag, "is out of the ISR, but still counts as caught up"),
        };
        Some(Chain::new(kind, format!("{waits}, which {state}")).about(name).until(timer).because(reason))
    }

    /// Describes a follower that cannot fetch at all.
    fn not_fetching(&self, at: &TopicPartition, leader: ProcId, follower: &Follower) -> Option<Chain> {
        let proc = self.node_proc(follower.id)?;
        if let Some(reason) = self.not_replicating(proc).or_else(|| self.cut(proc, leader)) {
            return Some(reason);
        }

        let replica = self.replica(proc, at);
        let is_offline = replica.is_none_or(|replica| replica.role == ReplicaRole::Offline);
        let own_epoch = replica.map(|replica| replica.leader_epoch);
        let epoch = Some(self.replica(leader, at)?.leader_epoch);
        let stale = || {
            let behind = if own_epoch < epoch { proc } else { leader };
            let reason = self.no_controller_for(behind)?;
            let text =
                format!("{} has outdated metadata about {}", self.name(behind), self.partition_name(at));
            Some(Chain::new(CauseKind::StaleMetadata, text).about(self.name(behind)).because(reason))
        };
        let address = || {
            let config = self.world.node(leader)?.config();
            let name = &config.broker_listener()?.name;
            self.wrong_address(proc, leader, &config.advertised.iter().find(|it| it.name == *name)?.endpoint)
        };

        let is_silent = self.is_overdue(follower.last_fetch_at);
        (self.offline_dir(proc).filter(|_| is_offline))
            .or_else(|| (own_epoch != epoch).then(stale)?)
            .or_else(|| is_silent.then(|| self.unreachable(proc, leader).or_else(address))?)
            .or_else(|| self.obstructed(proc, leader, NodeTraffic::Replication, Nanos::ZERO))
            .or_else(|| self.is_recent(self.past(proc).fetch_denied_at?).then(|| self.denied(proc)))
    }

    /// Describes a follower that can fetch, but is slow or has not caught up yet.
    fn catching_up(&self, at: &TopicPartition, leader: ProcId, follower: &Follower) -> Option<Chain> {
        let proc = self.node_proc(follower.id)?;
        let name = self.name(proc);
        let slow = [self.slow_network(proc, leader), self.slow_disk(leader), self.slow_disk(proc)];

        let state = Chain::together(slow.into_iter().flatten())
            .or_else(|| self.throttled_replica(at, leader, proc))
            .or_else(|| self.busy_node(proc))
            .or_else(|| self.slow_fetcher(proc));
        state.or_else(|| {
            let chain =
                Chain::new(CauseKind::CatchingUp, format!("{name} has not caught up yet")).about(name);
            Some(chain.because(self.stale_metadata(proc).or_else(|| self.broken_disk(proc))))
        })
    }

    /// Describes a partition whose followers keep up, but take long for each round.
    pub(super) fn slow_followers(&self, at: &TopicPartition) -> Option<Chain> {
        let leader = self.leader_of(at)?;
        let followers = self.partition_state(at)?.isr.iter().filter_map(|id| self.node_proc(*id));
        let reason = followers.filter(|follower| *follower != leader).find_map(|it| {
            self.slow_disk(it).or_else(|| self.slow_network(it, leader)).or_else(|| self.slow_fetcher(it))
        })?;

        let text = format!("the high watermark of {} waits for slow followers", self.partition_name(at));
        Some(Chain::new(CauseKind::SlowReplication, text).because(reason))
    }

    /// Describes a follower whose settings let its fetches wait for longer than Kafka's defaults do.
    fn slow_fetcher(&self, follower: ProcId) -> Option<Chain> {
        const LIMITS: [(&str, i64, &str); 3] = [
            ("replica.fetch.min.bytes", SMALLEST_BATCH, "wait for more data"),
            ("replica.fetch.backoff.ms", 1_000, "pause after an error"),
            (
                "replica.fetch.wait.max.ms",
                600,
                "include a new partition only when the previous one has returned",
            ),
        ];
        let name = self.name(follower);
        let config = self.world.node(follower)?.config();

        let (setting, _, text) =
            LIMITS.iter().find(|(setting, limit, _)| config.static_number(setting) > *limit)?;
        let chain = Chain::new(CauseKind::SlowFetcher, format!("the fetches of {name} {text}")).about(name);
        Some(chain.setting(self.node_setting(Some(follower), setting)))
    }

    fn throttled_replica(&self, at: &TopicPartition, leader: ProcId, follower: ProcId) -> Option<Chain> {
        let roles = |proc| Some(self.world.node(proc)?.replicas()?.throttled_roles(&at.topic, at.partition));
        let setting = match (roles(leader)?.leader, roles(follower)?.follower) {
            (_, true) => self.node_setting(Some(follower), "follower.replication.throttled.rate"),
            (true, _) => self.node_setting(Some(leader), "leader.replication.throttled.rate"),
            _ => return None,
        };

        let text = format!("the replication to {} is throttled", self.name(follower));
        Some(Chain::new(CauseKind::ReplicationThrottle, text).setting(setting))
    }
}

/// Returns the setting with the replication factor of a coordinator's topic.
fn replication_setting(topic: &str) -> Option<&'static str> {
    match topic {
        GROUP_TOPIC => Some("offsets.topic.replication.factor"),
        TRANSACTION_TOPIC => Some("transaction.state.log.replication.factor"),
        _ => None,
    }
}
