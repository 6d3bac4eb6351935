//! The configuration of a session, and what a scenario file contributes to it.

use broker_core::config::PATH_SETTINGS;
use scenario::{
    ADMIN_USER, BOOTSTRAP_SERVERS, BROKER_USER, LOG_DIR, LinkSettings, NODE_USER, NodeDef, Scenario,
};
use server::{Cluster, ClusterSpec};
use wire::security::{Secret, SecurityProtocol};
use wire::sorted::SortedMap;

use super::{SessionError, TopicOverrides};
use crate::highwater::with_nodes_of;

type Settings = SortedMap<String, String>;

/// The settings of `--fast`, with which a test sees failures and rebalances in about a second.
///
/// A killed broker is fenced after its session timeout, plus at most an eighth of it. That timeout is as long as a
/// failover within 1.5 s allows, because a broker that gets no processor for so long is fenced too. The other timeouts
/// that report a failure are no shorter.
pub const FAST_SETTINGS: &[(&str, &str)] = &[
    ("broker.session.timeout.ms", "1000"),
    // A broker waits only this long for the controller to commit its registration.
    ("broker.heartbeat.interval.ms", "300"),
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

/// Only a controller may have this setting.
const AUTO_JOIN: &str = "controller.quorum.auto.join.enable";

/// The configuration of a [`Session`](super::Session).
#[derive(Clone, Default)]
pub struct SessionSpec {
    /// Its settings take precedence over those of the scenario and of `fast`.
    pub cluster: ClusterSpec,
    /// Its `cluster` provides the nodes, their settings, users and ACLs, and the topics. Its clients and
    /// steps do not run.
    pub scenario: Option<Scenario>,
    pub topic_overrides: TopicOverrides,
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
        let default_settings = fast.map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        let mut spec = ClusterSpec { default_settings, ..self.cluster.clone() };
        if let Some(Scenario { name, cluster, .. }) = &self.scenario {
            for (role, ids, requested) in [
                ("brokers", cluster.brokers(), spec.brokers),
                ("controllers", cluster.controllers(), spec.controllers),
            ] {
                if let Some(requested) = requested.filter(|count| *count as usize != ids.len()) {
                    let text = format!("{name}: it has {} {role}, not {requested}: omit --{role}", ids.len());
                    return Err(SessionError::Scenario(text));
                }
            }
            spec = with_nodes_of(cluster, spec, |node| node_settings(cluster, node));
            // The default of a scenario, unlike Kafka's.
            spec.default_settings.insert("auto.create.topics.enable".to_owned(), "false".to_owned());
            let common = cluster
                .config
                .iter()
                .filter(|(name, _)| !is_for_each_node(name) && *name != BOOTSTRAP_SERVERS);
            spec.base_settings.extend(common.map(|(name, value)| (name.clone(), value.clone())));
            if cluster.security.as_ref().is_some_and(|security| security.authorization.is_some()) {
                spec.security.authorizer = true;
                let others =
                    cluster.config.get("super.users").map(|users| format!(";{users}")).unwrap_or_default();
                spec.base_settings.insert("super.users".to_owned(), format!("User:{ADMIN_USER}{others}"));
            }
        }
        spec.security.users = self.users();
        Ok(spec)
    }

    /// Returns the users of the scenario, `admin` first, and then those of `cluster`, whose passwords take
    /// precedence. The nodes log in as a user of their own, so those that a scenario has for them are left
    /// out.
    pub(super) fn users(&self) -> Vec<(String, Secret)> {
        let given = &self.cluster.security.users;
        let declared = self.security().into_iter().flat_map(scenario::Security::passwords);
        let is_kept =
            |name: &str| ![BROKER_USER, NODE_USER].contains(&name) && given.iter().all(|(it, _)| it != name);
        let declared =
            declared.filter(|(name, _)| is_kept(name)).map(|(name, it)| (name.to_owned(), it.clone()));
        let mut users: Vec<_> = declared.chain(given.iter().cloned()).collect();
        if self.security().is_some() {
            users.sort_by_key(|(name, _)| name != ADMIN_USER);
        }
        users
    }

    fn security(&self) -> Option<&scenario::Security> {
        self.scenario.as_ref()?.cluster.security.as_ref()
    }

    /// Returns the scenario against which steps are read: the nodes of a cluster, in its order, and nothing
    /// else.
    pub(super) fn scenario_of(&self, cluster: &Cluster) -> Scenario {
        let mut scenario = bare_scenario();
        let template = scenario.cluster.nodes.remove(0);
        let nodes = cluster.nodes().map(|(node, _)| NodeDef {
            name: node.name(),
            id: node.id,
            broker: node.broker,
            controller: node.controller,
            voter: node.controller && !node.is_observer,
            config: node.settings.clone(),
            ..template.clone()
        });
        scenario.cluster.nodes = nodes.collect();
        scenario.cluster.config = cluster.settings();
        // Commands can log in as the file's users only if no option has added TLS or changed a password.
        let is_as_declared = cluster.security().protocol() == SecurityProtocol::SaslPlaintext
            && self.cluster.security.users.is_empty();
        scenario.cluster.security = self.security().filter(|_| is_as_declared).cloned();
        scenario
    }

    /// Describes the parts of the scenario that are not used.
    pub(super) fn notes(&self) -> Vec<String> {
        let Some(scenario) = &self.scenario else { return Vec::new() };
        let name = &scenario.name;
        let runs =
            !scenario.clients.is_empty() || !scenario.steps.is_empty() || !scenario.finally.expect.is_empty();
        let cluster = &scenario.cluster;
        let has_default_password = self.users().first().is_some_and(|(name, password)| {
            name == ADMIN_USER && password.expose() == format!("{ADMIN_USER}-secret")
        });
        let notes = [
            (runs, "its clients, steps and expectations do not run; `highwater run --live` runs them"),
            (
                !scenario.invariants.is_empty(),
                "its invariants are not checked; `highwater run --live` checks them",
            ),
            (
                cluster.network != LinkSettings::default(),
                "its \"network\" is not applied; a \"link\" step adds latency",
            ),
            (
                cluster.host != bare_scenario().cluster.host,
                "its \"host\" is not applied; real nodes are as fast as this machine",
            ),
            (
                cluster
                    .nodes
                    .iter()
                    .any(|node| node.starts_later || node.address.is_some() || node.restart.is_some()),
                "\"start\", \"restart\" and \"address\" of its nodes are not applied; all start now, on localhost",
            ),
            (
                has_default_password,
                "the user admin has the default password of all scenarios; give it another in \"users\"",
            ),
            (scenario.swarm.is_some(), "its \"swarm\" draws no values; those written in the file apply"),
        ];
        notes.into_iter().filter(|(applies, _)| *applies).map(|(_, note)| format!("{name}: {note}")).collect()
    }
}

/// Returns those settings of a scenario's node that not all nodes have.
fn node_settings(cluster: &scenario::Cluster, node: &NodeDef) -> Settings {
    let mut settings = cluster.config.clone();
    settings.retain(|name, _| is_for_each_node(name) && (node.controller || name != AUTO_JOIN));
    settings.extend(node.rack.clone().map(|rack| ("broker.rack".to_owned(), rack)));
    settings.extend(node.config.clone());
    if settings.contains_key("metadata.log.dir") && !settings.contains_key("log.dir") {
        settings.entry("log.dirs".to_owned()).or_insert_with(|| LOG_DIR.to_owned());
    }
    settings
}

/// Returns true for a setting that cannot be given to all nodes alike.
fn is_for_each_node(setting: &str) -> bool {
    PATH_SETTINGS.contains(&setting) || setting == AUTO_JOIN
}

/// Returns a scenario that has nothing but a broker and a controller.
fn bare_scenario() -> Scenario {
    let text = r#"{ "title": "Outside clients", "cluster": { "brokers": 1 }, "steps": [] }"#;
    let scenario = scenario::parse("up".as_ref(), text.to_owned()).and_then(|file| file.variant(None));
    scenario.expect("the text is a scenario")
}
