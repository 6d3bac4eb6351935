//! How long clients may take until they get on once everything is healed. It follows from their settings: whoever waits
//! for an answer, for a member that died or for a transaction that nobody ends does so for as long as these say.

use broker_core::config::NODE_KEYS;
use client::config::SETTINGS;

use crate::runner::ScenarioRunner;
use crate::scenario::{Client, ClientKind, Duration, DurationRange, Scenario};

/// What elections, metadata and the first connections take, in milliseconds.
const CLUSTER: u64 = 30_000;
/// What a transaction takes on average in a network that loses one packet in twenty, in milliseconds.
const COMMIT: u64 = 2_000;
/// So many messages follow one another until a transaction is over.
const MESSAGES_OF_COMMIT: f64 = 60.0;

/// Knows the settings of a run.
pub struct Patience<'a> {
    scenario: &'a Scenario,
    /// A group that was given partitions, or a transaction that began, under a clock that was ahead waits for the right
    /// one to get there.
    leapt: u64,
}

impl<'a> Patience<'a> {
    /// For the clients of a run.
    pub fn of(player: &'a ScenarioRunner) -> Patience<'a> {
        Patience { scenario: &player.scenario, leapt: player.max_clock_skew() / 1_000_000 }
    }

    /// Until a message gets through: those before it may have to be given up.
    pub fn of_producer(&self, client: &Client) -> Duration {
        let times = ["delivery.timeout.ms", "max.block.ms", "request.timeout.ms", "linger.ms"];
        told(CLUSTER + times.iter().map(|name| of_client(client, name)).sum::<u64>())
    }

    /// Until a consumer that is no member has committed for its group.
    pub fn of_committer(&self, client: &Client) -> Duration {
        let times = ["auto.commit.interval.ms", "default.api.timeout.ms", "request.timeout.ms"];
        told(CLUSTER + times.iter().map(|name| of_client(client, name)).sum::<u64>())
    }

    /// Until a group is stable: who died is out after its session, who is busy comes after `max.poll.interval.ms`, and a
    /// commit before that may be tried for `default.api.timeout.ms`.
    pub fn of_group(&self, group: &str) -> Duration {
        told(self.stable(group))
    }

    /// Until nothing of the past can make a group rebalance: its members hear of new partitions with new metadata only.
    pub fn until_calm(&self, group: &str) -> Duration {
        let metadata = self.longest(|client| joins(client, group), "metadata.max.age.ms");
        let leaders = 1_000 * self.of_node("leader.imbalance.check.interval.seconds");
        told(self.stable(group).max(2 * CLUSTER + metadata.max(leaders) + self.leapt))
    }

    /// Until the longest timer of a rebalance has run out.
    pub fn of_rebalance(&self, group: &str) -> Duration {
        told(CLUSTER + self.longest(|client| joins(client, group), "max.poll.interval.ms"))
    }

    /// Until a group has read and committed so many records: transactions that nobody ends hide what is behind them.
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
            // What is aborted is copied once more: with every second transaction, everything.
            let again = if aborted > 1 { aborted / (aborted - 1) } else { 1 };
            (lag * processing / 1_000_000 + lag / together * commit) * again
        };
        let members = self.scenario.clients.iter().filter(|client| joins(client, group));
        told(self.stable(group) + open + members.map(records).max().unwrap_or(0))
    }

    /// What a transaction takes on average.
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

/// Whether a client is a member of a group.
pub fn joins(client: &Client, group: &str) -> bool {
    match &client.kind {
        ClientKind::Consumer { group: Some(of), topics, .. } => of == group && !topics.is_empty(),
        ClientKind::Transactional { group: of, .. } => of == group,
        _ => false,
    }
}

/// A number among the settings of a client.
pub fn of_client(client: &Client, name: &str) -> u64 {
    let default = || SETTINGS.iter().find(|setting| setting.name == name)?.default;
    let given = client.config.get(name).map(String::as_str);
    given.or_else(default).and_then(|text| text.parse().ok()).unwrap_or(0)
}

fn told(ms: u64) -> Duration {
    Duration(ms * 1_000_000)
}
