//! Records what a client waits for: its request, its timer, its last error, and the state of what it needs.
//!
//! Each function looks at one thing, such as a partition or a connection, and returns `None` if that is in order.
//! Otherwise it returns a [`Chain`] of conditions that hold at this moment, each of which needs the next one to end:
//!
//! 1. orders-0 gets a new leader only when the session of broker-1 has expired (`broker.session.timeout.ms`).
//! 2. broker-1 is down.
//!
//! A chain blames no step, and does not say that its timers have decided anything. Only reruns show that: `search` first
//! leaves out the steps at which the conditions began, and changes the settings that the chain has met.
//!
//! Nodes and clients report their timeouts and backoffs, so no function guesses which one runs. A new timeout or backoff
//! must be reported too, as a `Timer` with its start, its deadline and its setting.

mod awaited;
mod connection;
mod consumer;
mod countdowns;
mod errors;
mod group;
mod member;
mod network;
mod node;
mod outside;
mod partition;
mod position;
mod present;
mod producer;
mod quorum;
mod transaction;
mod view;

use std::borrow::Cow;

use account::Setting;
use broker_core::config::Dynamic;
use broker_core::metadata::MetadataImage;
use broker_core::node::Node;
use client::TopicPartition;
use scenario::{Client, ClientKind, ClusterId, Scenario};
use wire::ErrorCode;
use wire::sans_io::Nanos;
use world::{ProcId, SimTime, World};

use crate::ClusterState;
pub(crate) use crate::run::Chain;
use crate::run::{ProcessHistory, RECENT, RunHistory, before};
pub use awaited::Awaited;
pub(crate) use consumer::Unread;
pub(crate) use countdowns::Countdown;
pub use countdowns::TimerKind;
pub use outside::{OutsideView, WaitTrail};
pub(crate) use position::LostPosition;
pub(crate) use present::PresentWait;
pub use present::WaitKind;
pub use view::RunView;
pub(crate) use view::Sources;

/// The shortest wait that is an outage.
pub const MIN_OUTAGE: Nanos = Nanos::from_secs(1);

/// A read-only view of one cluster and its clients.
pub(crate) struct Inspector<'a> {
    pub world: &'a World,
    /// Seen from the cluster.
    pub scenario: &'a Scenario,
    pub history: &'a RunHistory,
    pub now: SimTime,
    run: &'a dyn RunView,
    cluster: &'a ClusterState,
}

impl<'a> Inspector<'a> {
    pub fn new(Sources { run, world, history }: Sources<'a>, cluster: ClusterId) -> Inspector<'a> {
        let scenario = run.scenario_of(cluster);
        Inspector { world, scenario, history, now: world.now(), run, cluster: run.state_of(cluster) }
    }

    pub fn name(&self, proc: ProcId) -> &'a str {
        self.world.name(proc)
    }

    /// Prefixes the name of a topic or a group with its cluster, if there are several.
    pub fn qualify(&self, name: &str) -> String {
        self.scenario.cluster.qualify(name)
    }

    fn partition_name(&self, partition: &TopicPartition) -> String {
        self.qualify(&partition.to_string())
    }

    fn past(&self, proc: ProcId) -> &'a ProcessHistory {
        self.history.process(proc)
    }

    /// Returns true if something has happened since the last attempt but one of a client that keeps trying.
    fn is_recent(&self, at: SimTime) -> bool {
        at >= before(self.now, RECENT)
    }

    /// Returns the client of the scenario of which a process is an instance.
    pub fn client_of(&self, proc: ProcId) -> Option<&'a Client> {
        let name = self.name(proc);
        let parent = name.rsplit_once('.').map(|(parent, _)| parent);
        let mut clients = self.scenario.clients.iter();
        clients.find(|client| client.name == name || (client.instances > 1 && Some(&*client.name) == parent))
    }

    /// Returns the error with which a broker has refused a client's last attempt.
    fn recent_refusal(&self, proc: ProcId) -> Option<ErrorCode> {
        self.past(proc).last_refusal.filter(|seen| self.is_recent(seen.at)).map(|seen| seen.error)
    }

    // --- nodes

    fn node_proc(&self, id: i32) -> Option<ProcId> {
        self.cluster.nodes.get(&id).copied()
    }

    fn node_name(&self, id: i32) -> String {
        self.node_proc(id).map_or_else(|| format!("broker {id}"), |proc| self.name(proc).to_owned())
    }

    fn brokers(&self) -> impl Iterator<Item = ProcId> + Clone {
        self.scenario.cluster.brokers().into_iter().filter_map(|id| self.node_proc(id))
    }

    fn running_nodes(&self) -> impl Iterator<Item = (ProcId, &'a Node)> + use<'a> {
        let world = self.world;
        self.cluster.nodes.values().filter_map(move |proc| Some((*proc, world.node(*proc)?)))
    }

    fn running_brokers(&self) -> impl Iterator<Item = ProcId> + use<'a> {
        self.running_nodes().filter(|(_, node)| node.replicas().is_some()).map(|(proc, _)| proc)
    }

    /// Returns the running node with the newest metadata.
    fn best_informed(&self) -> Option<&'a Node> {
        self.running_nodes().map(|(_, node)| node).max_by_key(|node| node.image().offset)
    }

    fn image(&self) -> Option<&'a MetadataImage> {
        self.best_informed().map(Node::image)
    }

    // --- settings

    /// Prefers the value on the node `on`.
    fn node_setting(&self, on: Option<ProcId>, name: &str) -> Setting {
        let node = on.and_then(|proc| self.world.node(proc)).or_else(|| Some(self.running_nodes().next()?.1));
        let value = match node {
            Some(node) => {
                let dynamic = Dynamic::for_broker(&node.image().configs, node.config().node_id);
                node.config().node_value(dynamic, name)
            }
            None => self.scenario.cluster.config.get(name).map(String::as_str),
        };
        let value = value.or_else(|| broker_core::config::node_key(name)?.default);
        Setting { name: name.to_owned(), value: value.map(str::to_owned) }
    }

    fn topic_setting(&self, topic: &str, name: &str) -> Setting {
        let leader = self.leader_of(&TopicPartition::new(topic, 0)).and_then(|proc| self.world.node(proc));
        let value = leader.or_else(|| self.best_informed()).map(|node| {
            let dynamic = Dynamic::for_topic(&node.image().configs, node.config().node_id, topic);
            node.config().topic_value(dynamic, name)
        });
        Setting { name: name.to_owned(), value: value.map(Cow::into_owned) }
    }

    /// A command's settings are not kept, so it gets only the name.
    fn client_setting(&self, proc: ProcId, name: &str) -> Setting {
        Setting { name: name.to_owned(), value: self.client_value(proc, name).map(str::to_owned) }
    }

    fn client_value(&self, proc: ProcId, name: &str) -> Option<&'a str> {
        use client::config::ClientKind::{Consumer, Producer};
        let client = self.client_of(proc)?;
        let is_consumer = matches!(client.kind, ClientKind::Consumer { .. });
        let kinds = if is_consumer { [Consumer; 2] } else { [Producer, Consumer] };

        let default = || kinds.into_iter().find_map(|kind| client::config::setting(kind, name))?.default;
        client.config.get(name).map(String::as_str).or_else(default)
    }
}

/// Formats a duration for a sentence.
fn span(nanos: Nanos) -> String {
    const TWO_DAYS: u64 = Nanos::from_secs(2 * 24 * 3600).0;
    match nanos.0 {
        ..1_000_000_000 => format!("{} ms", (nanos.0 as f64 / 1e5).round() / 10.0),
        TWO_DAYS.. => format!("{} days", (nanos.0 as f64 / 8.64e12).round() / 10.0),
        _ => format!("{} s", (nanos.0 as f64 / 1e8).round() / 10.0),
    }
}
