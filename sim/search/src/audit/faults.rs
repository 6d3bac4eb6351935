//! The faults of an audit, as steps of a scenario.

use std::collections::BTreeMap;

use scenario::{Duration, Scenario};
use serde_json::{Value, json};

/// How long a node is away when it is restarted, with its disk or with a new one.
const RESTART_TIME: &str = "5s";
/// How long an operator waits for a node to return and for its replicas to catch up.
const RECOVERY_TIME: &str = "2m";
/// How long all topics together get to catch up after the last start. One that never does would cost each run minutes.
const CATCH_UP_MS: usize = 30_000;

/// One thing that goes wrong.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault {
    /// A node is killed, and stays away for longer than an outage may last.
    NodeDies(String),
    /// The same happens to all nodes of a rack.
    RackDies { rack: String, nodes: Vec<String> },
    /// A node is killed and returns with an empty disk.
    DiskIsLost(String),
    /// Each node is stopped and started in turn, after the ISRs have recovered.
    RollingRestart,
}

impl Fault {
    /// Returns the faults that a cluster can have.
    pub fn all(scenario: &Scenario) -> Vec<Fault> {
        let nodes = &scenario.cluster.nodes;
        let mut racks: BTreeMap<&String, Vec<String>> = BTreeMap::new();
        for node in nodes {
            if let Some(rack) = &node.rack {
                racks.entry(rack).or_default().push(node.name.clone());
            }
        }
        // The loss of the only rack is the loss of the cluster, and a rack of one node is that node.
        racks.retain(|_, members| members.len() > 1 && members.len() < nodes.len());
        let mut all: Vec<Fault> = nodes.iter().map(|node| Fault::NodeDies(node.name.clone())).collect();
        all.extend(racks.into_iter().map(|(rack, nodes)| Fault::RackDies { rack: rack.clone(), nodes }));
        all.extend(nodes.iter().map(|node| Fault::DiskIsLost(node.name.clone())));
        all.push(Fault::RollingRestart);
        all
    }

    /// Returns the name for the command line.
    pub fn name(&self) -> String {
        match self {
            Fault::NodeDies(node) => format!("kill-{node}"),
            Fault::RackDies { rack, .. } => format!("kill-rack-{rack}"),
            Fault::DiskIsLost(node) => format!("wipe-{node}"),
            Fault::RollingRestart => "rolling-restart".to_owned(),
        }
    }

    /// Describes the fault, to follow "when".
    pub fn description(&self) -> String {
        match self {
            Fault::NodeDies(node) => format!("{node} dies"),
            Fault::RackDies { rack, .. } => format!("rack {rack} dies"),
            Fault::DiskIsLost(node) => format!("{node} loses its disk"),
            Fault::RollingRestart => "the nodes are restarted in turn".to_owned(),
        }
    }

    /// Returns the steps from the fault to the recovery. A node that dies is `away` for that long.
    pub(crate) fn steps(&self, scenario: &Scenario, away: Duration) -> Vec<Value> {
        let share = format!("{}ms", CATCH_UP_MS.div_ceil(scenario.topics.len().max(1)));
        let die = |nodes: &[String]| {
            let steps = vec![json!({ "kill": nodes }), json!({ "wait": away.to_string() })];
            [steps, start(nodes, scenario, &share)].concat()
        };
        let restart = |down: Vec<Value>, node: &String, catch_up: &str| {
            [
                down,
                vec![json!({ "wait": RESTART_TIME })],
                start(std::slice::from_ref(node), scenario, catch_up),
            ]
            .concat()
        };
        match self {
            Fault::NodeDies(node) => die(std::slice::from_ref(node)),
            Fault::RackDies { nodes, .. } => die(nodes),
            Fault::DiskIsLost(node) => {
                restart(vec![json!({ "kill": node }), json!({ "wipe": node })], node, &share)
            }
            Fault::RollingRestart => {
                let nodes = scenario.cluster.nodes.iter();
                let stop = |name: &String| restart(vec![json!({ "stop": name })], name, RECOVERY_TIME);
                nodes.flat_map(|node| stop(&node.name)).collect()
            }
        }
    }
}

/// Returns the steps that start nodes, and wait up to `catch_up` for each topic to have its full ISRs.
fn start(nodes: &[String], scenario: &Scenario, catch_up: &str) -> Vec<Value> {
    let wait_for =
        |condition: Value, within: &str| json!({ "expect": condition, "within": within, "optional": true });
    let mut steps = vec![json!({ "start": nodes })];
    steps.extend(
        nodes.iter().map(|node| wait_for(json!({ "node": node, "state": "running" }), RECOVERY_TIME)),
    );
    for topic in &scenario.topics {
        let replicas = crate::remedy::replicas(scenario, &topic.name).expect("the topic is declared");
        // A single replica has nothing to catch up with.
        if replicas > 1 {
            steps.push(wait_for(
                json!({ "topic": topic.name, "isr_size": { "at_least": replicas } }),
                catch_up,
            ));
        }
    }
    steps
}
