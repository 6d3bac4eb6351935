//! The faults that an operator would count as one, for plans and for the audit.
//!
//! The list depends on the nodes and clients alone, and not on the settings under test.

use std::collections::BTreeMap;

use scenario::{ClientKind, NodeDef, Scenario};
use serde_json::{Value, json};

use super::options::FaultKind;

/// The requests of a broker that can be late.
const BROKER_REQUESTS: [&str; 3] = ["Fetch", "AlterPartition", "BrokerHeartbeat"];

/// A fault with the name of its node or client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault {
    Kill(String),
    Stop(String),
    Pause(String),
    Cut(String, CutFrom),
    /// The node loses all that it has not flushed.
    PowerOff(String),
    /// The node is killed, and gets an empty disk.
    Wipe(String),
    Rack(Zone),
    /// The next response to a Produce request of this client is lost.
    LostResponse(String),
    /// The next request of this kind from a broker waits for the repair.
    LateRequest(String, &'static str),
}

/// The other side of a cut.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CutFrom {
    Brokers(Vec<String>),
    Controllers(Vec<String>),
    Everybody,
}

/// The nodes that fail together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Zone {
    pub name: String,
    /// True if `broker.rack` names the zone.
    pub is_rack: bool,
    pub nodes: Vec<String>,
}

impl Zone {
    /// Returns the zones of these nodes, by name.
    pub fn all(scenario: &Scenario, nodes: &[&NodeDef]) -> Vec<Zone> {
        let mut zones: BTreeMap<&str, Zone> = BTreeMap::new();
        for node in nodes {
            let Some(name) = scenario.cluster.zone_of(node) else { continue };
            let empty = || Zone { name: name.to_owned(), is_rack: false, nodes: Vec::new() };
            let zone = zones.entry(name).or_insert_with(empty);
            zone.is_rack |= scenario.cluster.rack_of(node) == Some(name);
            zone.nodes.push(node.name.clone());
        }
        zones.into_values().collect()
    }

    pub fn noun(&self) -> &'static str {
        if self.is_rack { "rack" } else { "zone" }
    }
}

impl Fault {
    /// Returns the faults of one kind that can strike these nodes or the scenario's clients, in their order.
    pub fn all(kind: FaultKind, scenario: &Scenario, nodes: &[&NodeDef]) -> Vec<Fault> {
        let names = nodes.iter().map(|node| node.name.clone());
        match kind {
            FaultKind::Kill => names.map(Fault::Kill).collect(),
            FaultKind::Stop => names.map(Fault::Stop).collect(),
            FaultKind::Pause => names.map(Fault::Pause).collect(),
            FaultKind::Cut => nodes.iter().flat_map(|node| cuts_of(node, scenario)).collect(),
            FaultKind::PowerOff => names.map(Fault::PowerOff).collect(),
            FaultKind::Wipe => names.map(Fault::Wipe).collect(),
            FaultKind::Rack => Zone::all(scenario, nodes).into_iter().map(Fault::Rack).collect(),
            FaultKind::RequestDrop => {
                let writers = scenario.clients.iter().filter(|client| may_write(&client.kind));
                writers.map(|client| Fault::LostResponse(client.name.clone())).collect()
            }
            FaultKind::NodeRequestDelay => {
                let late =
                    |node: &&NodeDef| BROKER_REQUESTS.map(|api| Fault::LateRequest(node.name.clone(), api));
                nodes.iter().filter(|node| node.broker).flat_map(late).collect()
            }
        }
    }

    pub fn kind(&self) -> FaultKind {
        match self {
            Fault::Kill(_) => FaultKind::Kill,
            Fault::Stop(_) => FaultKind::Stop,
            Fault::Pause(_) => FaultKind::Pause,
            Fault::Cut(..) => FaultKind::Cut,
            Fault::PowerOff(_) => FaultKind::PowerOff,
            Fault::Wipe(_) => FaultKind::Wipe,
            Fault::Rack(_) => FaultKind::Rack,
            Fault::LostResponse(_) => FaultKind::RequestDrop,
            Fault::LateRequest(..) => FaultKind::NodeRequestDelay,
        }
    }

    /// Returns a key that tells faults of one kind on the same nodes apart.
    pub fn variant(&self) -> &str {
        match self {
            Fault::Cut(_, CutFrom::Brokers(_)) => "brokers",
            Fault::Cut(_, CutFrom::Controllers(_)) => "controllers",
            Fault::LostResponse(client) => client,
            Fault::LateRequest(_, api) => api,
            _ => "",
        }
    }

    /// Returns the nodes at which the fault is aimed.
    pub fn nodes(&self) -> &[String] {
        match self {
            Fault::Kill(node)
            | Fault::Stop(node)
            | Fault::Pause(node)
            | Fault::Cut(node, _)
            | Fault::PowerOff(node)
            | Fault::Wipe(node)
            | Fault::LateRequest(node, _) => std::slice::from_ref(node),
            Fault::Rack(zone) => &zone.nodes,
            Fault::LostResponse(_) => &[],
        }
    }

    /// Returns the steps that inject the fault. `target` selects its nodes.
    pub fn steps(&self, target: &Value) -> Vec<Value> {
        let intercept = |api: &str, from: &str, action: &str| json!({ "intercept": { "api": api, "from": from, "do": action, "optional": true } });
        match self {
            Fault::Kill(_) => vec![json!({ "kill": target })],
            Fault::Stop(_) => vec![json!({ "stop": target })],
            Fault::Pause(_) => vec![json!({ "pause": target })],
            Fault::Cut(_, CutFrom::Brokers(others) | CutFrom::Controllers(others)) => {
                vec![json!({ "cut": { "between": [target, others] } })]
            }
            Fault::Cut(_, CutFrom::Everybody) => vec![json!({ "cut": { "between": [target, "rest"] } })],
            Fault::PowerOff(_) | Fault::Rack(_) => vec![json!({ "power_off": target, "unsynced": "lost" })],
            Fault::Wipe(_) => vec![json!({ "kill": target }), json!({ "wipe": target })],
            Fault::LostResponse(client) => vec![intercept("Produce", client, "drop_response")],
            Fault::LateRequest(node, api) => vec![intercept(api, node, "hold")],
        }
    }

    /// Describes the fault in the imperative. `subject` stands for its nodes.
    pub fn describe(&self, subject: &str) -> String {
        match self {
            Fault::Kill(_) => format!("kill {subject}"),
            Fault::Stop(_) => format!("stop {subject}"),
            Fault::Pause(_) => format!("pause {subject}"),
            Fault::Cut(_, CutFrom::Brokers(_)) => format!("cut {subject} off from the other brokers"),
            Fault::Cut(_, CutFrom::Controllers(_)) => format!("cut {subject} off from the controllers"),
            Fault::Cut(_, CutFrom::Everybody) => format!("cut {subject} off from everybody"),
            Fault::PowerOff(_) | Fault::Rack(_) => format!("power {subject} off"),
            Fault::Wipe(_) => format!("kill {subject} and wipe its disk"),
            Fault::LostResponse(client) => format!("lose the response to a write of {client}"),
            Fault::LateRequest(_, api) => format!("hold the next {api} of {subject}"),
        }
    }

    /// Returns the step that ends the fault, with its description. `target` selects its nodes, or names its intercept.
    pub fn repair(&self, target: &Value, subject: &str) -> Option<(Value, String)> {
        Some(match self {
            Fault::Kill(_) | Fault::Stop(_) | Fault::PowerOff(_) | Fault::Wipe(_) | Fault::Rack(_) => {
                (json!({ "start": target }), format!("start {subject}"))
            }
            Fault::Pause(_) => (json!({ "resume": target }), format!("resume {subject}")),
            // Two cuts can share a link, so one cannot end without the other.
            Fault::Cut(..) => (json!({ "heal": "all" }), "heal the network".to_owned()),
            Fault::LateRequest(_, api) => {
                (json!({ "release": target }), format!("deliver the {api} of {subject}"))
            }
            Fault::LostResponse(_) => return None,
        })
    }
}

fn may_write(client: &ClientKind) -> bool {
    match client {
        ClientKind::Producer { .. } | ClientKind::Transactional { .. } | ClientKind::Program(_) => true,
        ClientKind::Admin { words, .. } => words.first().is_some_and(|tool| tool.contains("producer")),
        _ => false,
    }
}

fn cuts_of(node: &NodeDef, scenario: &Scenario) -> Vec<Fault> {
    let others = |has_role: fn(&NodeDef) -> bool| -> Vec<String> {
        let nodes = scenario.cluster.nodes.iter().filter(|other| has_role(other) && other.id != node.id);
        nodes.map(|other| other.name.clone()).collect()
    };
    let brokers = others(|other| other.broker);
    let controllers = others(|other| other.controller);

    let mut sides = Vec::new();
    if node.broker && !brokers.is_empty() {
        sides.push(CutFrom::Brokers(brokers.clone()));
    }
    if node.broker && !controllers.is_empty() && controllers != brokers {
        sides.push(CutFrom::Controllers(controllers));
    }
    sides.push(CutFrom::Everybody);
    sides.into_iter().map(|side| Fault::Cut(node.name.clone(), side)).collect()
}

/// Returns a step that waits for a condition, but does not end the run without it.
pub fn wait_for(condition: Value, within: &str) -> Value {
    json!({ "expect": condition, "within": within, "optional": true })
}
