//! Deadlines for progress after all faults have healed. They follow from the settings, which bound
//! the waits for a response, for a dead member and for an abandoned transaction.

use broker_core::config::NODE_KEYS;
use client::config::SETTINGS;
use scenario::{Client, ClientKind, Duration, DurationRange, Scenario, SettingChanges};
use wire::sans_io::Nanos;
use world::World;

use super::pending::{Pending, Reason};
use crate::runner::ScenarioRunner;

/// Allowance for elections, metadata propagation and the first connections, in milliseconds.
const RECOVERY_MS: u64 = 30_000;
/// Average duration of a transaction on a network with 5% packet loss, in milliseconds.
const TRANSACTION_MS: u64 = 2_000;
/// The number of sequential network messages in one transaction.
const MESSAGES_PER_TRANSACTION: f64 = 60.0;
/// Larger values of a setting mean "forever", and would overflow a sum.
const MAX_SETTING: u64 = u32::MAX as u64;

/// The longest backoff of Kafka's `ControllerRegistrationManager`, in milliseconds.
const MAX_REGISTRATION_BACKOFF_MS: u64 = 120_000;

/// The timers that can run in turn before a node knows the leader of the quorum.
const QUORUM_TIMERS: [&str; 4] = [
    "controller.quorum.fetch.timeout.ms",
    "controller.quorum.election.timeout.ms",
    "controller.quorum.election.backoff.max.ms",
    "controller.quorum.request.timeout.ms",
];
/// The timers that can then run in turn before a broker is registered and its replicas are in sync.
const NODE_TIMERS: [&str; 10] = [
    "broker.session.timeout.ms",
    "broker.heartbeat.interval.ms",
    "initial.broker.registration.timeout.ms",
    "socket.connection.setup.timeout.max.ms",
    "request.timeout.ms",
    "controller.socket.timeout.ms",
    "replica.socket.timeout.ms",
    "replica.fetch.backoff.ms",
    "replica.fetch.wait.max.ms",
    "replica.lag.time.max.ms",
];
/// The timers that can run in turn before a consumer has found a partition or a broker, and has its response.
const CONSUMER_TIMERS: [&str; 6] = [
    "metadata.max.age.ms",
    "request.timeout.ms",
    "socket.connection.setup.timeout.max.ms",
    "reconnect.backoff.max.ms",
    "retry.backoff.max.ms",
    "fetch.max.wait.ms",
];

/// Computes liveness deadlines from the settings of a run.
pub struct LivenessBounds<'a> {
    scenario: &'a Scenario,
    setting_changes: &'a [(String, SettingChanges)],
    /// The largest clock skew so far, in milliseconds. An assignment or a transaction that was timestamped by
    /// a fast clock waits until the correct clock catches up.
    max_clock_skew_ms: u64,
}

impl<'a> LivenessBounds<'a> {
    pub fn of(runner: &'a ScenarioRunner) -> LivenessBounds<'a> {
        LivenessBounds {
            scenario: &runner.scenario,
            setting_changes: &runner.setting_changes,
            max_clock_skew_ms: runner.max_clock_skew() / 1_000_000,
        }
    }

    /// Returns the longest time for which the settings can keep all of `pending` from making progress.
    pub(super) fn for_progress(&self, pending: &[Reason], world: &World) -> Duration {
        let nodes_ms = self.nodes_ms();
        let bounds = pending.iter().map(|reason| match &reason.on {
            Pending::Node(id) => nodes_ms + self.log_recovery_ms(*id, world),
            Pending::Quorum | Pending::Partition(_) => nodes_ms,
            Pending::Transaction(..) => nodes_ms + self.abort_ms() + self.max_clock_skew_ms,
            Pending::Group(group) => self.next_poll_ms(Some(group)),
            // An open transaction on a group's offsets keeps its members from fetching them.
            Pending::Position(_, group) => self.next_poll_ms(group.as_deref()) + self.abort_ms(),
        });
        from_millis(bounds.max().expect("only a cluster that waits for something needs a bound"))
    }

    /// Returns what is left of a user's deadline after `within` has passed. Two faults outlast their healing, and the
    /// deadline does not count that time:
    ///
    /// 1. A topic is deleted. A consumer whose metadata still has it retries a commit until `max.poll.interval.ms`.
    /// 2. A clock is ahead. The transactions and assignments that it has stamped wait until the right clock catches up.
    pub(super) fn rest_of_deadline(&self, within: Duration, pending: &[Reason], world: &World) -> Duration {
        let processes = self.scenario.clients.iter().flat_map(Client::processes);
        let retries = processes.filter_map(|name| match world.client(world.proc(&name)?)? {
            client::Process::Consumer(process) => process.consumer().revocation_commit_deadline(),
            _ => None,
        });
        let last_retry = retries.filter_map(|until| until.0.checked_sub(world.now().0)).max();

        let uses_clock = |reason: &Reason| matches!(reason.on, Pending::Transaction(..) | Pending::Group(_));
        let skew_ms = if pending.iter().any(uses_clock) { self.max_clock_skew_ms } else { 0 };
        Duration(last_retry.map_or(0, |left| left + within.0) + from_millis(skew_ms).0)
    }

    /// Returns the deadline for nodes to run and to replicate, without the time that their data takes.
    pub(super) fn for_nodes(&self) -> Duration {
        from_millis(self.nodes_ms())
    }

    /// Returns the deadline for the next metadata of a node that has had none for `lag`. The waits between its attempts
    /// to connect double, so the next one is no longer than all earlier ones.
    pub(crate) fn for_metadata_fetch(&self, lag: Nanos) -> Duration {
        let connecting_ms = lag.as_millis().min(self.node_setting("socket.connection.setup.timeout.max.ms"));
        from_millis(self.quorum_ms() + connecting_ms)
    }

    /// Returns the deadline for a controller that has tried to register for `uptime`. Its backoff doubles too.
    pub(crate) fn for_controller_registration(&self, uptime: Nanos) -> Duration {
        let request_ms =
            self.node_setting("request.timeout.ms").max(self.node_setting("controller.socket.timeout.ms"));
        from_millis(self.quorum_ms() + request_ms + uptime.as_millis().min(MAX_REGISTRATION_BACKOFF_MS))
    }

    /// Returns the time that a broker may need to register with a quorum that nothing disturbs. The session of its
    /// earlier process must expire first, and an election begins that session again.
    pub(crate) fn for_registration(&self) -> Duration {
        let session_ms = self.node_setting("broker.session.timeout.ms");
        from_millis(self.quorum_ms() + 2 * session_ms + self.node_setting("broker.heartbeat.interval.ms"))
    }

    /// Returns the time after which a broker has the metadata that makes its refused request right or needless.
    pub(crate) fn for_end_of_refusals(&self) -> Duration {
        from_millis(RECOVERY_MS + self.quorum_ms() + self.node_setting("broker.session.timeout.ms"))
    }

    /// Returns the time after which nodes and clients have noticed a fault, and have acted on it.
    pub fn until_settled(&self) -> Duration {
        let session = self.node_setting("broker.session.timeout.ms");
        let election = self.node_setting("controller.quorum.fetch.timeout.ms")
            + self.node_setting("controller.quorum.election.timeout.ms");
        let failover = election + session + self.node_setting("broker.heartbeat.interval.ms");

        // A leader looks for lagging followers twice in `replica.lag.time.max.ms`.
        let isr_shrink = self.node_setting("replica.lag.time.max.ms") * 3 / 2;
        let is_consumer = |client: &Client| matches!(client.kind.declared(), ClientKind::Consumer { .. });
        let is_transactional = |client: &Client| matches!(client.kind, ClientKind::Transactional { .. });
        let member = self.longest(is_consumer, "session.timeout.ms");
        let transaction = self.longest(is_transactional, "transaction.timeout.ms");

        // A sleeping sender notices a lost request only after up to twice the timeout.
        let of_nodes = self.node_setting("controller.socket.timeout.ms");
        let request = 2 * self.longest(|_| true, "request.timeout.ms").max(of_nodes);
        from_millis(request.max(failover + isr_shrink.max(member).max(transaction)))
    }

    /// Returns the deadline for a producer's next acknowledgement. Earlier messages may have to time out
    /// first.
    ///
    /// A sleeping sender notices a lost request only after up to twice `request.timeout.ms`. The sum covers that,
    /// because `delivery.timeout.ms` is never less than `request.timeout.ms`.
    pub fn for_producer(&self, client: &Client) -> Duration {
        let settings = ["delivery.timeout.ms", "max.block.ms", "request.timeout.ms", "linger.ms"];
        from_millis(RECOVERY_MS + settings.iter().map(|name| client_setting(client, name)).sum::<u64>())
    }

    /// Returns the deadline for a consumer with manual assignment to commit for its group.
    pub fn for_committer(&self, client: &Client) -> Duration {
        let settings = ["auto.commit.interval.ms", "default.api.timeout.ms", "request.timeout.ms"];
        from_millis(RECOVERY_MS + settings.iter().map(|name| client_setting(client, name)).sum::<u64>())
    }

    /// Returns the deadline for a group to become stable. A dead member is removed after its session timeout,
    /// a busy one rejoins within `max.poll.interval.ms`, and a commit before that may be retried for
    /// `default.api.timeout.ms`.
    pub fn for_stable_group(&self, group: &str) -> Duration {
        from_millis(self.stabilization_ms(group))
    }

    /// Returns the time after which no past event can cause a rebalance. Members learn of new partitions only
    /// with a metadata refresh.
    pub fn until_quiet(&self, group: &str) -> Duration {
        let metadata = self.longest(|client| is_member(client, group), "metadata.max.age.ms");
        let leaders = 1_000 * self.node_setting("leader.imbalance.check.interval.seconds");
        from_millis(
            self.stabilization_ms(group)
                .max(2 * RECOVERY_MS + metadata.max(leaders) + self.max_clock_skew_ms),
        )
    }

    /// Returns the time after which the longest rebalance timer has expired.
    pub fn for_rebalance(&self, group: &str) -> Duration {
        from_millis(RECOVERY_MS + self.longest(|client| is_member(client, group), "max.poll.interval.ms"))
    }

    /// Returns the deadline for a group to read and commit `lag` records. Abandoned transactions hide the
    /// records after them until they time out.
    pub fn for_lag(&self, group: &str, lag: i64) -> Duration {
        let lag = u64::try_from(lag).unwrap_or(0);
        let open =
            self.abort_ms() + self.longest(|client| is_member(client, group), "auto.commit.interval.ms");
        let commit = self.transaction_ms();
        let records = |client: &Client| {
            let polled = client_setting(client, "max.poll.records").max(1);
            let (processing, batch_size, aborted) = match client.kind.declared() {
                ClientKind::Consumer { processing, .. } => (processing.0, polled, 0),
                ClientKind::Transactional { processing, transaction_size, abort_every, .. } => {
                    (processing.0, polled.min(u64::from(*transaction_size)).max(1), u64::from(*abort_every))
                }
                _ => (0, 1, 0),
            };
            // Aborted records are copied again: if every second transaction aborts, the work doubles.
            let repetitions = if aborted > 1 { aborted / (aborted - 1) } else { 1 };
            (lag * processing / 1_000_000 + lag / batch_size * commit) * repetitions
        };
        let members = self.scenario.clients.iter().filter(|client| is_member(client, group));
        from_millis(self.stabilization_ms(group) + open + members.map(records).max().unwrap_or(0))
    }

    fn quorum_ms(&self) -> u64 {
        QUORUM_TIMERS.iter().map(|name| self.node_setting(name)).sum()
    }

    fn nodes_ms(&self) -> u64 {
        let start = self.scenario.cluster.host.start.high.0 / 1_000_000;
        RECOVERY_MS
            + start
            + self.takeover_ms()
            + self.quorum_ms()
            + NODE_TIMERS.iter().map(|name| self.node_setting(name)).sum::<u64>()
    }

    /// Returns the time in which one broker takes over all partitions, with two syncs for each. `RECOVERY_MS` covers
    /// the fraction of a second.
    fn takeover_ms(&self) -> u64 {
        let declared: u64 = self.scenario.topics.iter().map(|topic| topic.partitions as u64).sum();
        let internal = self.node_setting("offsets.topic.num.partitions")
            + self.node_setting("transaction.state.log.num.partitions");
        let sync = self.scenario.cluster.host.fsync.high.0;
        1_000 * (sync.saturating_mul(2 * (declared + internal)) / 1_000_000_000)
    }

    /// Returns the time in which one thread checks all files of a node.
    fn log_recovery_ms(&self, id: i32, world: &World) -> u64 {
        let cluster = &self.scenario.cluster;
        let host = cluster.nodes.iter().find(|node| node.id == id).and_then(|node| world.host(&node.name));
        let bytes = host.map_or(0, |host| world.disk(host).used());
        1_000 * bytes / cluster.host.recovery.unwrap_or(world::disk::DEFAULT_RECOVERY_RATE).max(1)
    }

    /// Returns the time in which a coordinator aborts an abandoned transaction.
    fn abort_ms(&self) -> u64 {
        // The settings of programs and commands are not known, but the coordinator limits them.
        let sets_timeout = |words: &[String]| words.iter().any(|word| word.contains("transaction"));
        let is_unknown =
            self.scenario.programs().next().is_some() || self.scenario.any_command(&sets_timeout);
        let of_others = if is_unknown { self.node_setting("transaction.max.timeout.ms") } else { 0 };

        self.longest(|_| true, "transaction.timeout.ms").max(of_others)
            + self.node_setting("transaction.abort.timed.out.transaction.cleanup.interval.ms")
    }

    /// Returns the time in which the consumers of a group, or those without one, process their records and get new ones.
    fn next_poll_ms(&self, group: Option<&str>) -> u64 {
        let consumers = self.scenario.clients.iter().filter_map(|client| match client.kind.declared() {
            ClientKind::Consumer { group: own, processing, .. } if own.as_deref() == group => {
                let batch = processing.0.saturating_mul(client_setting(client, "max.poll.records"));
                let timers: u64 = CONSUMER_TIMERS.iter().map(|name| client_setting(client, name)).sum();
                Some(timers + (batch / 1_000_000).min(MAX_SETTING))
            }
            _ => None,
        });
        group.map_or(RECOVERY_MS, |group| self.stabilization_ms(group)) + consumers.max().unwrap_or(0)
    }

    /// Returns the average duration of a transaction, in milliseconds.
    fn transaction_ms(&self) -> u64 {
        let late = |(share, latency): (f64, DurationRange)| share * (latency.high.0 / 1_000_000) as f64;
        let late = self.scenario.cluster.network.tail.map_or(0.0, late);
        TRANSACTION_MS + (MESSAGES_PER_TRANSACTION * late) as u64
    }

    fn stabilization_ms(&self, group: &str) -> u64 {
        let longest = |name: &str| self.longest(|client| is_member(client, group), name);
        let session =
            longest("session.timeout.ms").max(self.node_setting("group.consumer.session.timeout.ms"));
        let requests = longest("default.api.timeout.ms") + longest("request.timeout.ms");
        RECOVERY_MS + session + longest("max.poll.interval.ms") + requests + self.max_clock_skew_ms
    }

    fn longest(&self, selected: impl Fn(&Client) -> bool, name: &str) -> u64 {
        let clients = self.scenario.clients.iter().filter(|client| selected(client));
        clients.map(|client| client_setting(client, name)).max().unwrap_or(0)
    }

    /// Returns the largest value with which any node may have started.
    fn node_setting(&self, name: &str) -> u64 {
        let of_nodes = self.scenario.cluster.nodes.iter().filter_map(|node| node.config.get(name));
        let of_steps = self.setting_changes.iter().filter_map(|(_, changes)| changes.set.get(name));
        of_nodes.chain(of_steps).map(|text| number(text)).fold(node_setting(self.scenario, name), u64::max)
    }
}

/// Returns a numeric node setting or its default; 0 if it has neither.
pub fn node_setting(scenario: &Scenario, name: &str) -> u64 {
    let default = || NODE_KEYS.iter().find(|key| key.name == name)?.default;
    let given = scenario.cluster.config.get(name).map(String::as_str);
    given.or_else(default).map_or(0, number)
}

/// Returns true if a client is a member of the group.
pub fn is_member(client: &Client, group: &str) -> bool {
    match client.kind.declared() {
        ClientKind::Consumer { group: Some(own_group), topics, .. } => {
            own_group == group && !topics.is_empty()
        }
        ClientKind::Transactional { group: own_group, .. } => own_group == group,
        _ => false,
    }
}

/// Returns a numeric setting of a client, or its default.
pub fn client_setting(client: &Client, name: &str) -> u64 {
    let default = || SETTINGS.iter().find(|setting| setting.name == name)?.default;
    client.given_setting(name).or_else(default).map_or(0, number)
}

fn number(text: &str) -> u64 {
    text.parse().unwrap_or(0).min(MAX_SETTING)
}

fn from_millis(ms: u64) -> Duration {
    Duration(ms * 1_000_000)
}
