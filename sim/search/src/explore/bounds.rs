//! Deadlines for progress after all faults have healed. They follow from the clients' settings, which bound
//! the waits for a response, for a dead member and for an abandoned transaction.

use broker_core::config::NODE_KEYS;
use client::config::SETTINGS;
use scenario::{Client, ClientKind, Duration, DurationRange, Scenario};
use sim::runner::ScenarioRunner;

/// Allowance for elections, metadata propagation and the first connections, in milliseconds.
const RECOVERY_MS: u64 = 30_000;
/// Average duration of a transaction on a network with 5% packet loss, in milliseconds.
const TRANSACTION_MS: u64 = 2_000;
/// The number of sequential network messages in one transaction.
const MESSAGES_PER_TRANSACTION: f64 = 60.0;

/// Computes liveness deadlines from the settings of a run.
pub struct LivenessBounds<'a> {
    scenario: &'a Scenario,
    /// The largest clock skew so far, in milliseconds. An assignment or a transaction that was timestamped by
    /// a fast clock waits until the correct clock catches up.
    max_clock_skew_ms: u64,
}

impl<'a> LivenessBounds<'a> {
    pub fn of(runner: &'a ScenarioRunner) -> LivenessBounds<'a> {
        LivenessBounds { scenario: &runner.scenario, max_clock_skew_ms: runner.max_clock_skew() / 1_000_000 }
    }

    /// Returns the deadline for a producer's next acknowledgement. Earlier messages may have to time out
    /// first.
    pub(crate) fn for_producer(&self, client: &Client) -> Duration {
        let settings = ["delivery.timeout.ms", "max.block.ms", "request.timeout.ms", "linger.ms"];
        from_millis(RECOVERY_MS + settings.iter().map(|name| client_setting(client, name)).sum::<u64>())
    }

    /// Returns the deadline for a consumer with manual assignment to commit for its group.
    pub(crate) fn for_committer(&self, client: &Client) -> Duration {
        let settings = ["auto.commit.interval.ms", "default.api.timeout.ms", "request.timeout.ms"];
        from_millis(RECOVERY_MS + settings.iter().map(|name| client_setting(client, name)).sum::<u64>())
    }

    /// Returns the deadline for a group to become stable. A dead member is removed after its session timeout,
    /// a busy one rejoins within `max.poll.interval.ms`, and a commit before that may be retried for
    /// `default.api.timeout.ms`.
    pub(crate) fn for_stable_group(&self, group: &str) -> Duration {
        from_millis(self.stabilization_ms(group))
    }

    /// Returns the time after which no past event can cause a rebalance. Members learn of new partitions only
    /// with a metadata refresh.
    pub(crate) fn until_quiet(&self, group: &str) -> Duration {
        let metadata = self.longest(|client| is_member(client, group), "metadata.max.age.ms");
        let leaders = 1_000 * self.node_setting("leader.imbalance.check.interval.seconds");
        from_millis(
            self.stabilization_ms(group)
                .max(2 * RECOVERY_MS + metadata.max(leaders) + self.max_clock_skew_ms),
        )
    }

    /// Returns the time after which the longest rebalance timer has expired.
    pub(crate) fn for_rebalance(&self, group: &str) -> Duration {
        from_millis(RECOVERY_MS + self.longest(|client| is_member(client, group), "max.poll.interval.ms"))
    }

    /// Returns the deadline for a group to read and commit `lag` records. Abandoned transactions hide the
    /// records after them until they time out.
    pub(crate) fn for_lag(&self, group: &str, lag: i64) -> Duration {
        let lag = u64::try_from(lag).unwrap_or(0);
        let open = self.longest(|_| true, "transaction.timeout.ms")
            + self.node_setting("transaction.abort.timed.out.transaction.cleanup.interval.ms")
            + self.longest(|client| is_member(client, group), "auto.commit.interval.ms");
        let commit = self.transaction_ms();
        let records = |client: &Client| {
            let polled = client_setting(client, "max.poll.records").max(1);
            let (processing, batch_size, aborted) = match &client.kind {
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

    fn node_setting(&self, name: &str) -> u64 {
        node_setting(self.scenario, name)
    }
}

/// Returns a numeric node setting or its default; 0 if it has neither.
pub(crate) fn node_setting(scenario: &Scenario, name: &str) -> u64 {
    let default = || NODE_KEYS.iter().find(|key| key.name == name)?.default;
    let given = scenario.cluster.config.get(name).map(String::as_str);
    given.or_else(default).and_then(|text| text.parse().ok()).unwrap_or(0)
}

/// Returns true if a client is a member of the group.
pub fn is_member(client: &Client, group: &str) -> bool {
    match &client.kind {
        ClientKind::Consumer { group: Some(own_group), topics, .. } => {
            own_group == group && !topics.is_empty()
        }
        ClientKind::Transactional { group: own_group, .. } => own_group == group,
        _ => false,
    }
}

/// Returns a numeric setting of a client, or its default.
pub(crate) fn client_setting(client: &Client, name: &str) -> u64 {
    let default = || SETTINGS.iter().find(|setting| setting.name == name)?.default;
    let given = client.config.get(name).map(String::as_str);
    given.or_else(default).and_then(|text| text.parse().ok()).unwrap_or(0)
}

fn from_millis(ms: u64) -> Duration {
    Duration(ms * 1_000_000)
}
