//! The configuration of a session, and what a scenario file contributes to it.

use scenario::{BOOTSTRAP_SERVERS, LinkSettings, Scenario};
use server::ClusterSpec;

use super::SessionError;

/// The settings of `--fast`, with which a test sees failures and rebalances in about a second.
///
/// A killed broker is fenced after its session timeout, plus at most an eighth of it. That timeout is as long as a
/// failover within 1.5 s allows, because a broker that gets no processor for so long is fenced too. The other timeouts
/// that report a failure are no shorter.
pub const FAST_SETTINGS: &[(&str, &str)] = &[
    ("broker.session.timeout.ms", "1000"),
    ("broker.heartbeat.interval.ms", "100"),
    ("controller.quorum.fetch.timeout.ms", "1000"),
    ("controller.quorum.election.timeout.ms", "500"),
    ("controller.quorum.election.backoff.max.ms", "250"),
    ("controller.quorum.append.linger.ms", "5"),
    ("replica.lag.time.max.ms", "2000"),
    // A follower adds the partitions of a new leader to its next fetch, so acks=all waits this long after a failover.
    ("replica.fetch.wait.max.ms", "100"),
    ("replica.fetch.backoff.ms", "50"),
    ("group.initial.rebalance.delay.ms", "0"),
    // Classic consumers choose their own session timeout.
    ("group.min.session.timeout.ms", "100"),
    ("group.consumer.session.timeout.ms", "3000"),
    ("group.consumer.min.session.timeout.ms", "100"),
    ("group.consumer.heartbeat.interval.ms", "200"),
    ("group.consumer.min.heartbeat.interval.ms", "50"),
    ("group.consumer.assignment.interval.ms", "0"),
    ("transaction.abort.timed.out.transaction.cleanup.interval.ms", "500"),
    ("offsets.topic.num.partitions", "3"),
    ("transaction.state.log.num.partitions", "3"),
];

/// The id of the first controller, in a scenario with a count of them and in `highwater up`.
const FIRST_CONTROLLER_ID: i32 = 101;

/// The configuration of a [`Session`](super::Session).
#[derive(Clone, Default)]
pub struct SessionSpec {
    /// Its settings take precedence over those of the scenario and of `fast`.
    pub cluster: ClusterSpec,
    /// Provides the nodes, their settings and the topics. Its clients and steps do not run.
    pub scenario: Option<Scenario>,
    /// Applies [`FAST_SETTINGS`], where the scenario has no value.
    pub fast: bool,
    /// The memory for the recording that a check needs, in bytes. With 0, nothing is recorded.
    pub history_limit: u64,
    /// Counts the records of outside producers, for [`Session::overview`](super::Session::overview).
    pub counts_producers: bool,
}

impl SessionSpec {
    pub(super) fn cluster_spec(&self) -> Result<ClusterSpec, SessionError> {
        let fast = FAST_SETTINGS.iter().filter(|_| self.fast);
        let settings = fast.map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        let mut spec = ClusterSpec { settings, ..self.cluster.clone() };
        if let Some(Scenario { name, cluster, .. }) = &self.scenario {
            self.apply(cluster, &mut spec)
                .map_err(|problem| SessionError::Scenario(format!("{name}: {problem}")))?;
        }
        spec.settings.extend(self.cluster.settings.clone());
        Ok(spec)
    }

    fn apply(&self, cluster: &scenario::Cluster, spec: &mut ClusterSpec) -> Result<(), Unusable> {
        if !cluster.name.is_empty() {
            return Err(Unusable::NamedClusters);
        }
        if !cluster.mutants.is_empty() {
            return Err(Unusable::Mutants);
        }
        if cluster.security.is_some() {
            return Err(Unusable::Security);
        }
        if cluster.config.contains_key(BOOTSTRAP_SERVERS) {
            return Err(Unusable::DynamicQuorum);
        }
        if cluster.nodes.iter().any(|node| node.broker && node.controller) {
            return Err(Unusable::CombinedNodes);
        }
        spec.brokers = Some(count("brokers", &cluster.brokers(), 1, spec.brokers)?);
        spec.controllers =
            Some(count("controllers", &cluster.controllers(), FIRST_CONTROLLER_ID, spec.controllers)?);
        // The default of a scenario, unlike Kafka's.
        spec.settings.insert("auto.create.topics.enable".to_owned(), "false".to_owned());
        spec.settings.extend(cluster.config.clone());
        for node in &cluster.nodes {
            let rack = node.rack.clone().map(|rack| ("broker.rack".to_owned(), rack));
            let own = rack.into_iter().chain(node.config.clone());
            let own = own.filter(|(name, _)| !self.cluster.settings.contains_key(name));
            spec.node_settings.entry(node.name.clone()).or_default().extend(own);
        }
        Ok(())
    }

    /// Describes the parts of the scenario that are not used.
    pub(super) fn notes(&self) -> Vec<String> {
        let Some(scenario) = &self.scenario else { return Vec::new() };
        let name = &scenario.name;
        let runs =
            !scenario.clients.is_empty() || !scenario.steps.is_empty() || !scenario.finally.expect.is_empty();
        let cluster = &scenario.cluster;
        let notes = [
            (runs, "its clients, steps and expectations do not run; `highwater run --live` runs them"),
            (
                cluster.network != LinkSettings::default(),
                "its \"network\" is not applied; a \"link\" step adds latency",
            ),
            (
                cluster.host != bare_scenario(&[1], &[FIRST_CONTROLLER_ID]).cluster.host,
                "its \"host\" is not applied; real nodes are as fast as this machine",
            ),
            (scenario.swarm.is_some(), "its \"swarm\" draws no values; those written in the file apply"),
        ];
        notes.into_iter().filter(|(applies, _)| *applies).map(|(_, note)| format!("{name}: {note}")).collect()
    }
}

/// The reason why the cluster of a scenario cannot be started.
#[derive(Debug, thiserror::Error)]
enum Unusable {
    #[error("real nodes run one cluster: replace \"clusters\" by \"cluster\", or use `highwater run`")]
    NamedClusters,
    #[error("\"mutants\" cannot be enabled in this cluster: remove them, or use `highwater run --live`")]
    Mutants,
    #[error("its \"security\" exists only in the simulator: remove it, and use --user and --authorizer")]
    Security,
    #[error("this cluster has a fixed quorum: remove \"{BOOTSTRAP_SERVERS}\", or use `highwater run --live`")]
    DynamicQuorum,
    #[error(
        "this cluster has no \"combined\" nodes: give a number of \"controllers\", or use `highwater run --live`"
    )]
    CombinedNodes,
    #[error(
        "the {role} have the ids {ids:?}, but this cluster numbers them from {first}: give their number instead"
    )]
    Ids { role: &'static str, ids: Vec<i32>, first: i32 },
    #[error("it has {count} {role}, not {requested}: omit --{role}")]
    Count { role: &'static str, count: u32, requested: u32 },
}

/// Returns the number of nodes with a role, whose ids must be consecutive.
fn count(role: &'static str, ids: &[i32], first: i32, requested: Option<u32>) -> Result<u32, Unusable> {
    let count = ids.len() as u32;
    if !ids.iter().copied().eq((first..).take(ids.len())) {
        return Err(Unusable::Ids { role, ids: ids.to_vec(), first });
    }
    match requested {
        Some(requested) if requested != count => Err(Unusable::Count { role, count, requested }),
        _ => Ok(count),
    }
}

/// Returns a scenario that has nothing but these nodes.
pub(super) fn bare_scenario(brokers: &[i32], controllers: &[i32]) -> Scenario {
    let cluster = format!(r#"{{ "brokers": {brokers:?}, "controllers": {controllers:?} }}"#);
    let text = format!(r#"{{ "title": "Outside clients", "cluster": {cluster}, "steps": [] }}"#);
    let scenario = scenario::parse("up".as_ref(), text).and_then(|file| file.variant(None));
    scenario.expect("a cluster has brokers and controllers with distinct ids")
}
