//! Deadlines for progress after all faults have healed. They follow from the clients' settings, which bound
//! the waits for a response, for a dead member and for an abandoned transaction.

use broker_core::config::NODE_KEYS;
use client::config::SETTINGS;

use crate::runner::ScenarioRunner;
use crate::scenario::{Client, ClientKind, Duration, DurationRange, Scenario};

/// Allowance for elections, metadata propagation and the first connections, in milliseconds.
const CLUSTER: u64 = 30_000;
/// Average duration of a transaction on a network with 5% packet loss, in milliseconds.
const COMMIT: u64 = 2_000;
/// The number of sequential network messages in one transaction.
const MESSAGES_OF_COMMIT: f64 = 60.0;

/// Computes liveness deadlines from the settings of a run.
pub struct Patience<'a> {
    scenario: &'a Scenario,
    /// The largest clock skew so far, in milliseconds. An assignment or a transaction that was timestamped by
    /// a fast clock waits until the correct clock catches up.
    leapt: u64,
}

impl<'a> Patience<'a> {
    pub fn of(player: &'a ScenarioRunner) -> Patience<'a> {
        Patience { scenario: &player.scenario, leapt: player.max_clock_skew() / 1_000_000 }
    }

    /// Returns the deadline for a producer's next acknowledgement. Earlier messages may have to time out
    /// first.
    pub fn of_producer(&self, client: &Client) -> Duration {
        let times = ["delivery.timeout.ms", "max.block.ms", "request.timeout.ms", "linger.ms"];
        told(CLUSTER + times.iter().map(|name| of_client(client, name)).sum::<u64>())
    }

    /// Returns the deadline for a consumer with manual assignment to commit for its group.
    pub fn of_committer(&self, client: &Client) -> Duration {
        let times = ["auto.commit.interval.ms", "default.api.timeout.ms", "request.timeout.ms"];
        told(CLUSTER + times.iter().map(|name| of_client(client, name)).sum::<u64>())
    }

    /// Returns the deadline for a group to become stable. A dead member is removed after its session timeout,
    /// a busy one rejoins within `max.poll.interval.ms`, and a commit before that may be retried for
    /// `default.api.timeout.ms`.
    pub fn of_group(&self, group: &str) -> Duration {
        told(self.stable(group))
    }

    /// Returns the time after which no past event can cause a rebalance. Members learn of new partitions only
    /// with a metadata refresh.
    pub fn until_calm(&self, group: &str) -> Duration {
        let metadata = self.longest(|client| joins(client, group), "metadata.max.age.ms");
        let leaders = 1_000 * self.of_node("leader.imbalance.check.interval.seconds");
        told(self.stable(group).max(2 * CLUSTER + metadata.max(leaders) + self.leapt))
    }

    /// Returns the time after which the longest rebalance timer has expired.
    pub fn of_rebalance(&self, group: &str) -> Duration {
        told(CLUSTER + self.longest(|client| joins(client, group), "max.poll.interval.ms"))
    }

    /// Returns the deadline for a group to read and commit `lag` records. Abandoned transactions hide the
    /// records after them until they time out.
    pub fn of_lag(&self, group: &str, lag: i64) -> Duration {
        let lag = u64::try_from(lag).unwrap_or(0);
        let open = self.longest(|_| true, "transaction.timeout.ms")
            + self.of_node("transaction.abort.timed.out.transaction.cleanup.interval.ms")
            + self.longest(|client| joins(client, group), "auto.commit.interval.ms");
        let commit = self.of_commit();
        let records = |client: &Client| {
            let polled = of_client(client, "max.poll.records").max(1);
            let (processing, together, aborted) = match &client.kind {
                ClientKind::Consumer { processing, .. } => (processing.0, polled, 0),
                ClientKind::Transactional { processing, transaction_size, abort_every, .. } => {
                    (processing.0, polled.min(u64::from(*transaction_size)).max(1), u64::from(*abort_every))
                }
                _ => (0, 1, 0),
            };
            // Aborted records are copied again: if every second transaction aborts, the work doubles.
            let again = if aborted > 1 { aborted / (aborted - 1) } else { 1 };
            (lag * processing / 1_000_000 + lag / together * commit) * again
        };
        let members = self.scenario.clients.iter().filter(|client| joins(client, group));
        told(self.stable(group) + open + members.map(records).max().unwrap_or(0))
    }

    /// Returns the average duration of a transaction, in milliseconds.
    fn of_commit(&self) -> u64 {
        let late = |(share, latency): (f64, DurationRange)| share * (latency.high.0 / 1_000_000) as f64;
        let late = self.scenario.cluster.network.tail.map_or(0.0, late);
        COMMIT + (MESSAGES_OF_COMMIT * late) as u64
    }

    fn stable(&self, group: &str) -> u64 {
        let longest = |name: &str| self.longest(|client| joins(client, group), name);
        let session = longest("session.timeout.ms").max(self.of_node("group.consumer.session.timeout.ms"));
        let asks = longest("default.api.timeout.ms") + longest("request.timeout.ms");
        CLUSTER + session + longest("max.poll.interval.ms") + asks + self.leapt
    }

    fn longest(&self, of: impl Fn(&Client) -> bool, name: &str) -> u64 {
        let clients = self.scenario.clients.iter().filter(|client| of(client));
        clients.map(|client| of_client(client, name)).max().unwrap_or(0)
    }

    fn of_node(&self, name: &str) -> u64 {
        let default = || NODE_KEYS.iter().find(|key| key.name == name)?.default;
        let given = self.scenario.cluster.config.get(name).map(String::as_str);
        given.or_else(default).and_then(|text| text.parse().ok()).unwrap_or(0)
    }
}

/// Returns true if a client is a member of the group.
pub fn joins(client: &Client, group: &str) -> bool {
    match &client.kind {
        ClientKind::Consumer { group: Some(of), topics, .. } => of == group && !topics.is_empty(),
        ClientKind::Transactional { group: of, .. } => of == group,
        _ => false,
    }
}

/// Returns a numeric setting of a client, or its default.
pub fn of_client(client: &Client, name: &str) -> u64 {
    let default = || SETTINGS.iter().find(|setting| setting.name == name)?.default;
    let given = client.config.get(name).map(String::as_str);
    given.or_else(default).and_then(|text| text.parse().ok()).unwrap_or(0)
}

fn told(ms: u64) -> Duration {
    Duration(ms * 1_000_000)
}
