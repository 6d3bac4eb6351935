//! Why a partition cannot be read or written, or its records are not committed.

use account::{CauseKind, Setting};
use broker_core::coordinator::{GROUP_TOPIC, TRANSACTION_TOPIC, partition_for};
use broker_core::event::PartitionState;
use broker_core::replica::isr::Follower;
use broker_core::replica::{ReplicaRole, ReplicaView};
use client::TopicPartition;
use wire::ApiKey;
use wire::sans_io::Nanos;
use world::{ProcId, SimTime};

use super::{Chain, Diagnosis, RECENT};
use crate::run::{Invocation, NodeTraffic};

/// A follower that was caught up within this time is not the reason for an outage.
pub(super) const USUAL_LAG: Nanos = Nanos::from_millis(600);
/// The time after a fault in which the cluster's timeouts can still be its consequence.
const AFTERMATH: Nanos = Nanos::from_secs(45);
/// The size of a batch with one empty record. Any record satisfies a fetch that waits for no more bytes than this.
pub(super) const SMALLEST_BATCH: i64 = 68;
const UNCLEAN_ELECTIONS: &str = "unclean.leader.election.enable";

impl<'a> Diagnosis<'a> {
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

    pub(super) fn aftermath(&self) -> SimTime {
        self.ago(AFTERMATH)
    }

    /// Explains a partition whose leader does not serve it.
    pub(super) fn unavailable(&self, at: &TopicPartition) -> Option<Chain> {
        let Some(state) = self.partition_state(at) else {
            return Some(self.missing(&at.topic, Some(at.partition)));
        };
        let Some(leader) = self.node_proc(state.leader) else { return Some(self.leaderless(at, state)) };
        if let Some(reason) = self.not_serving(leader) {
            return Some(self.not_replaced(at, state, leader, reason));
        }
        let (partition, name) = (self.partition_name(at), self.name(leader));
        let observed = || self.world.node_view(leader)?.log(&at.topic, at.partition)?.leads_in;
        match self.replica(leader, at).map(|replica| replica.role) {
            Some(ReplicaRole::Leader) => None,
            None if observed().is_some() => None,
            role => Some(match self.offline_dir(leader).filter(|_| role != Some(ReplicaRole::Follower)) {
                Some(reason) => Chain::new(
                    CauseKind::LeaderOffline,
                    format!("the log of {partition} is offline on its leader"),
                )
                .because(reason),
                None => Chain::new(
                    CauseKind::StaleLeader,
                    format!("{name} does not know yet that it leads {partition}"),
                )
                .about(name)
                .because_of(self.stale_metadata(leader)),
            }),
        }
    }

    /// Like [`Diagnosis::unavailable`], for a client that waits for the high watermark. An unclean election would not
    /// help it while fewer replicas than `min.insync.replicas` could be in sync.
    fn unavailable_for_commits(&self, at: &TopicPartition) -> Option<Chain> {
        let chain = self.unavailable(at)?;
        let Some(state) = self.partition_state(at).filter(|state| self.node_proc(state.leader).is_none())
        else {
            return Some(chain);
        };

        let min_isr = self.topic_value(&at.topic, "min.insync.replicas").and_then(|value| value.parse().ok());
        let needed = state.replicas.len().min(min_isr.unwrap_or(1));
        let running = state.replicas.iter().filter(|id| self.could_lead(**id)).count();
        Some(if running < needed { chain.futile_setting(UNCLEAN_ELECTIONS) } else { chain })
    }

    /// Like [`Diagnosis::unavailable`], for a consumer. Any leader could serve it up to the high watermark that it knows.
    pub(super) fn unavailable_from(&self, at: &TopicPartition, position: Option<i64>) -> Option<Chain> {
        let has_more = |id: &i32| {
            let replica = self.node_proc(*id).and_then(|proc| self.replica(proc, at));
            replica.is_some_and(|replica| position < Some(replica.high_watermark)) && self.could_lead(*id)
        };
        let has_backlog = self.partition_state(at).is_some_and(|state| state.replicas.iter().any(has_more));
        if has_backlog { self.unavailable(at) } else { self.unavailable_for_commits(at) }
    }

    pub(super) fn stale_metadata(&self, broker: ProcId) -> Option<Chain> {
        self.slow_takeover(broker)
            .or_else(|| self.no_controller_for(broker))
            .or_else(|| self.disturbed_controller_link(broker, self.aftermath()))
    }

    /// Explains a broker that still acts as the leader of a partition, although another one has been elected.
    pub(super) fn former_leader(&self, at: &TopicPartition, broker: ProcId, role: &str) -> Option<Chain> {
        let is_deposed =
            self.leader_of(at) != Some(broker) && self.replica(broker, at)?.role == ReplicaRole::Leader;
        let text = format!("{} still takes itself for the {role}", self.name(broker));
        is_deposed.then(|| {
            Chain::new(CauseKind::StaleLeader, text)
                .naming([self.name(broker).to_owned()])
                .because_of(self.stale_metadata(broker))
        })
    }

    /// Explains a leader that is out of service and still leads.
    fn not_replaced(
        &self,
        at: &TopicPartition,
        state: &PartitionState,
        leader: ProcId,
        reason: Chain,
    ) -> Chain {
        let (partition, name) = (self.partition_name(at), self.name(leader));
        if state.replicas.len() == 1 {
            return self.only_replica(at, name).because(reason);
        }
        let mut successors = state.isr.iter().chain(&state.elr).filter(|id| **id != state.leader);
        if successors.all(|id| self.not_eligible(*id).is_some()) {
            let text = format!("{partition} has no running replica in sync that could replace {name}");
            return Chain::new(CauseKind::LeaderNotReplaced, text).about(name).because(reason);
        }
        if let Some(quorum) = self.no_quorum() {
            let text = format!("{partition} gets no new leader, although {}", reason.brief());
            return Chain::new(CauseKind::LeaderNotReplaced, text).about(name).because(quorum);
        }

        let text = format!("{partition} gets a new leader only when the session of {name} has expired");
        let chain = Chain::new(CauseKind::LeaderSession, text).about(name);
        self.node_timer(chain, self.expiring_session(leader)).because(reason)
    }

    /// Returns true if a broker may be elected, and would learn of it.
    pub(super) fn could_lead(&self, id: i32) -> bool {
        self.not_eligible(id).or_else(|| self.no_controller_for(self.node_proc(id)?)).is_none()
    }

    fn only_replica(&self, at: &TopicPartition, broker: &str) -> Chain {
        let setting = match &*at.topic {
            GROUP_TOPIC => "offsets.topic.replication.factor",
            TRANSACTION_TOPIC => "transaction.state.log.replication.factor",
            _ => "replication_factor",
        };
        let text = format!("{} has its only replica on {broker}", self.partition_name(at));
        Chain::new(CauseKind::OnlyReplica, text)
            .about(&at.topic)
            .naming([broker.to_owned()])
            .setting(Setting::new(setting, 1))
    }

    fn leaderless(&self, at: &TopicPartition, state: &PartitionState) -> Chain {
        let partition = self.partition_name(at);
        let sets = [&state.isr, &state.elr, &state.last_known_elr];
        let candidates: &[i32] = sets.into_iter().find(|ids| !ids.is_empty()).map_or(&[], |ids| ids);
        let unclean = self.topic_setting(&at.topic, UNCLEAN_ELECTIONS);
        let chain = match (state.replicas.as_slice(), candidates) {
            ([only], _) => self.only_replica(at, &self.node_name(*only)),
            (_, []) => {
                let text = format!(
                    "{partition} has no leader, and no replica is known to have all committed records"
                );
                Chain::new(CauseKind::NoLeader, text).about(&at.topic).setting(unclean)
            }
            (replicas, ids) => {
                let text = format!(
                    "{partition} has no leader, and waits for {}",
                    account::condense::list(ids.iter().map(|id| self.node_name(*id)), " or ")
                );
                match replicas.iter().any(|id| !ids.contains(id) && self.could_lead(*id)) {
                    true => Chain::new(
                        CauseKind::NoLeader,
                        format!("{text}: the other replicas may lack committed records"),
                    )
                    .about(&at.topic)
                    .setting(unclean),
                    false => Chain::new(CauseKind::NoLeader, text).about(&at.topic),
                }
            }
        };
        let ids = if candidates.is_empty() { &state.replicas[..] } else { candidates };
        let procs = || ids.iter().filter_map(|id| self.node_proc(*id));
        let absent = ids
            .iter()
            .filter_map(|id| self.not_eligible(*id).or_else(|| self.offline_dir(self.node_proc(*id)?)));
        let stranded = self.cluster.stranded.contains(&(at.topic.to_string(), at.partition));
        let reason = (stranded.then(|| self.change_of("min.insync.replicas", Some(&at.topic))).flatten())
            .or_else(|| Chain::together(absent.collect()))
            .or_else(|| self.no_quorum())
            .or_else(|| Chain::gravest(procs().filter_map(|proc| self.replaced_disk(proc))))
            // A broker that was not shut down cleanly has left the ELR.
            .or_else(|| {
                Chain::gravest(
                    procs().filter_map(|proc| Some(self.interruption(proc, self.past(proc).end()?))),
                )
            });
        let awaited = if state.replicas.len() == 1 { ids } else { candidates };
        chain.naming(awaited.iter().map(|id| self.node_name(*id))).because_of(reason)
    }

    /// Like [`Diagnosis::not_committing`], if it is not known whether the client waits for the high watermark.
    pub(super) fn not_writable(&self, at: &TopicPartition) -> Option<Chain> {
        self.unavailable(at).or_else(|| self.not_committing(at))
    }

    /// Explains a partition whose leader does not serve it, or does not commit its records.
    pub(super) fn not_committing(&self, at: &TopicPartition) -> Option<Chain> {
        self.unavailable_for_commits(at).or_else(|| self.below_min_isr(at)).or_else(|| {
            let leader = self.leader_of(at)?;
            let replica = self.replica(leader, at)?;
            let replicas = self.world.node(leader)?.replicas()?;
            let awaited = replicas.awaited_follower(&at.topic, at.partition, self.now.mono());
            let held = awaited.and_then(|follower| self.held_by(at, leader, &replica, follower));
            held.or_else(|| self.slow_leader(at, leader))
        })
    }

    /// Explains a leader whose disk or processor delays requests.
    pub(super) fn slow_leader(&self, at: &TopicPartition, leader: ProcId) -> Option<Chain> {
        let (partition, name) = (self.partition_name(at), self.name(leader));
        if let Some(reason) = self.slow_disk(leader) {
            return Some(
                Chain::new(CauseKind::LeaderDisk, format!("{partition} waits for the disk of its leader"))
                    .because(reason),
            );
        }
        let (fsync, replicas) = (self.scenario.cluster.host.fsync, self.world.node(leader)?.replicas()?);
        if fsync.high.0 >= Nanos::from_millis(20).0 && replicas.awaits_sync(&at.topic, at.partition) {
            let chain = Chain::new(
                CauseKind::Flush,
                format!("{partition} waits for a sync on {name}, which takes {fsync}"),
            );
            return Some(chain.about(&at.topic).setting(self.topic_setting(&at.topic, "flush.messages")));
        }
        self.busy_node(leader)
    }

    pub(super) fn below_min_isr(&self, at: &TopicPartition) -> Option<Chain> {
        let leader = self.leader_of(at)?;
        let replica = self
            .replica(leader, at)
            .filter(|it| it.role == ReplicaRole::Leader && it.isr.len() < it.effective_min_isr)?;
        let absent = replica.followers.iter().filter(|follower| !replica.isr.contains(&follower.id));
        let reasons: Vec<Chain> =
            absent.filter_map(|follower| self.not_rejoining(at, leader, follower)).collect();
        let (partition, size, all) =
            (self.partition_name(at), replica.isr.len(), replica.followers.len() + 1);
        let text = format!("{partition} has only {size} of {all} replicas in sync");
        let chain = Chain::new(CauseKind::BelowMinIsr, text).shortfall(size, replica.effective_min_isr);
        let setting = self.topic_setting(&at.topic, "min.insync.replicas");
        Some(chain.about(&at.topic).setting(setting).because_of(Chain::together(reasons)))
    }

    fn no_isr_change(&self, leader: ProcId) -> Option<Chain> {
        self.no_controller_response(leader, NodeTraffic::IsrChanges)
    }

    /// Explains why a follower is not in the ISR.
    pub(super) fn not_rejoining(
        &self,
        at: &TopicPartition,
        leader: ProcId,
        follower: &Follower,
    ) -> Option<Chain> {
        let now = self.not_fetching(at, leader, follower).or_else(|| self.not_eligible(follower.id));
        now.or_else(|| {
            let text = format!("{} cannot change the ISR without the controller", self.name(leader));
            Some(Chain::new(CauseKind::IsrChange, text).because(self.no_isr_change(leader)?))
        })
        .or_else(|| self.catching_up(at, leader, follower))
    }

    /// Explains a follower that keeps the high watermark back.
    fn held_by(
        &self,
        at: &TopicPartition,
        leader: ProcId,
        replica: &ReplicaView<'_>,
        follower: &Follower,
    ) -> Option<Chain> {
        let is_late = follower.last_caught_up_at.is_none_or(|at| self.now.mono().since(at) > USUAL_LAG);
        let reason = match self.not_fetching(at, leader, follower) {
            None if !is_late => return None,
            reason => reason.or_else(|| self.catching_up(at, leader, follower)),
        };
        let name = self.node_name(follower.id);
        let waits = format!("the high watermark of {} waits for {name}", self.partition_name(at));

        // Whichever timer expires first removes it.
        let lag = follower.lag_timer(self.world.node(leader)?.config().replica.lag_time_max);
        let session = self.expiring_session(self.node_proc(follower.id)?);
        let timer = [session, lag].into_iter().flatten().min_by_key(|timer| timer.deadline);

        // The controller matters once the removal is due, or if no session runs that would make it due.
        let is_gone = self.node_proc(follower.id).is_some_and(|proc| self.not_serving(proc).is_some());
        let is_due = timer.is_none_or(|it| it.deadline <= self.now.mono()) || (is_gone && session.is_none());
        let is_same_fault =
            |other: &Chain| reason.as_ref().is_none_or(|it| it.step_order() == other.step_order());
        if let Some(controller) = self.no_isr_change(leader).filter(|it| is_due || is_same_fault(it)) {
            let state = reason.map_or(String::new(), |reason| format!(", although {}", reason.brief()));
            let text = format!("{waits}, which only the controller can remove from the ISR{state}");
            return Some(Chain::new(CauseKind::IsrChange, text).about(&name).because(controller));
        }

        let (kind, text) = match (replica.isr.contains(&follower.id), timer == lag) {
            (true, false) => (CauseKind::FollowerSession, "stays in the ISR until its session has expired"),
            (true, true) => (CauseKind::FollowerLag, "stays in the ISR until it has lagged for too long"),
            (false, _) => (CauseKind::FollowerLag, "is out of the ISR, but still counts as caught up"),
        };
        let chain = Chain::new(kind, format!("{waits}, which {text}")).about(&name);
        // Below the minimum, the high watermark stands still without the follower too.
        let is_in_isr = replica.isr.contains(&follower.id);
        let timer = timer.filter(|_| !is_in_isr || replica.isr.len() > replica.effective_min_isr);
        let is_futile =
            !is_in_isr || self.no_isr_change(leader).is_some() || too_few_would_remain(replica, follower);
        Some(self.node_timer(chain, timer).futile_if(is_futile).because_of(reason))
    }

    /// Explains a follower that cannot fetch at all.
    fn not_fetching(&self, at: &TopicPartition, leader: ProcId, follower: &Follower) -> Option<Chain> {
        let proc = self.node_proc(follower.id)?;
        if let Some(reason) = self.not_replicating(proc).or_else(|| self.cut(proc, leader)) {
            return Some(reason);
        }
        let replica = self.replica(proc, at);
        let is_offline = replica.is_none_or(|replica| replica.role == ReplicaRole::Offline);
        let epoch = self.replica(leader, at)?.leader_epoch;
        let stale = || {
            let behind =
                if replica.is_none_or(|replica| replica.leader_epoch < epoch) { proc } else { leader };
            let text =
                format!("{} has outdated metadata about {}", self.name(behind), self.partition_name(at));
            Some(
                Chain::new(CauseKind::StaleMetadata, text)
                    .about(self.name(behind))
                    .because(self.no_controller_for(behind)?),
            )
        };
        let is_silent = follower.last_fetch_at.is_none_or(|at| self.now.mono().since(at) > USUAL_LAG);
        let address = || {
            let config = self.world.node(leader)?.config();
            let listener = config
                .advertised
                .iter()
                .find(|it| Some(&it.name) == config.broker_listener().map(|it| &it.name))?;
            self.wrong_address(proc, leader, &listener.endpoint)
        };
        (self.offline_dir(proc).filter(|_| is_offline))
            .or_else(|| replica.is_none_or(|replica| replica.leader_epoch != epoch).then(stale).flatten())
            .or_else(|| is_silent.then(|| self.unreachable(proc, leader).or_else(address)).flatten())
            .or_else(|| self.obstructed(proc, leader, NodeTraffic::Replication))
            .or_else(|| {
                (self.past(proc).fetch_denied_at >= Some(self.ago(RECENT))).then(|| self.denied(proc))
            })
    }

    /// Explains a follower that can fetch, but is slow or has not caught up yet.
    fn catching_up(&self, at: &TopicPartition, leader: ProcId, follower: &Follower) -> Option<Chain> {
        let proc = self.node_proc(follower.id)?;
        let slow = self.slowest_part(proc, leader);
        slow.or_else(|| self.throttled_replica(at, leader, proc)).or_else(|| self.busy_node(proc)).or_else(
            || {
                let since = follower.last_caught_up_at.map_or(self.aftermath(), |at| SimTime(at.0));
                let faults = [
                    self.disturbed_since(leader, proc, since),
                    self.interrupted_since(leader, since),
                    self.reassignment(at),
                ];
                let reason = Chain::gravest(faults.into_iter().flatten())
                    .or_else(|| {
                        Chain::gravest([proc, leader].into_iter().filter_map(|it| self.stale_metadata(it)))
                    })
                    .or_else(|| self.broken_disk(leader).or_else(|| self.broken_disk(proc)));
                let chain =
                    Chain::new(CauseKind::CatchingUp, format!("{} has not caught up yet", self.name(proc)))
                        .about(self.name(proc));
                reason.map(|reason| chain.because(reason)).or_else(|| self.slow_fetcher(proc))
            },
        )
    }

    /// Explains a follower whose settings let its fetches wait.
    pub(super) fn slow_fetcher(&self, follower: ProcId) -> Option<Chain> {
        let (name, config) = (self.name(follower), self.world.node(follower)?.config());
        let is_long = |setting| config.static_number(setting) > USUAL_LAG.as_millis() as i64;
        let (text, setting) = if config.static_number("replica.fetch.min.bytes") > SMALLEST_BATCH {
            ("wait for more data", "replica.fetch.min.bytes")
        } else if config.static_number("replica.fetch.backoff.ms") > 1_000 {
            ("pause after an error", "replica.fetch.backoff.ms")
        } else if is_long("replica.fetch.wait.max.ms") {
            ("include a new partition only when the previous one has returned", "replica.fetch.wait.max.ms")
        } else {
            return None;
        };
        let chain = Chain::new(CauseKind::SlowFetcher, format!("the fetches of {name} {text}")).about(name);
        Some(chain.setting(self.node_setting(Some(follower), setting)))
    }

    fn throttled_replica(&self, at: &TopicPartition, leader: ProcId, follower: ProcId) -> Option<Chain> {
        let roles = |proc| Some(self.world.node(proc)?.replicas()?.throttled_roles(&at.topic, at.partition));
        let (proc, setting) = match (roles(leader)?.leader, roles(follower)?.follower) {
            (_, true) => (follower, "follower.replication.throttled.rate"),
            (true, _) => (leader, "leader.replication.throttled.rate"),
            _ => return None,
        };
        let chain = Chain::new(
            CauseKind::ReplicationThrottle,
            format!("the replication to {} is throttled", self.name(follower)),
        );
        let throttles_move = |it: Invocation<'_>| {
            it.has_sent(ApiKey::AlterPartitionReassignments) && it.has_sent(ApiKey::IncrementalAlterConfigs)
        };
        let step = self.command_where(self.now, throttles_move).or_else(|| self.change_of(setting, None));
        Some(chain.setting(self.node_setting(Some(proc), setting)).perhaps_because(step))
    }

    fn reassignment(&self, at: &TopicPartition) -> Option<Chain> {
        let topic = self.image()?.topics.topic_named(&at.topic)?;
        topic
            .partitions
            .get(&at.partition)?
            .is_reassigning()
            .then(|| self.command(ApiKey::AlterPartitionReassignments))?
    }
}

/// Returns true if the ISR would be below its minimum without `follower` and those that have lagged for as long.
fn too_few_would_remain(replica: &ReplicaView<'_>, follower: &Follower) -> bool {
    let lags_as_long = |other: &&Follower| {
        let caught_up = other.last_caught_up_at.zip(follower.last_caught_up_at);
        // The time of a follower at the log's end is not kept up to date.
        replica.log.is_some_and(|log| other.log_end_offset < log.log_end_offset())
            && caught_up.is_none_or(|(theirs, own)| theirs <= own + USUAL_LAG)
    };
    let leaving =
        replica.followers.iter().filter(|other| replica.isr.contains(&other.id)).filter(lags_as_long);
    replica.isr.len() < replica.effective_min_isr + leaving.count()
}
