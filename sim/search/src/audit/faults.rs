//! The faults of an audit, as steps of a scenario.

use scenario::{Duration, Scenario};
use serde_json::{Value, json};

use crate::audit::settings::TopicDefaults;
use crate::plans::FaultKind;
use crate::plans::fault::{self, Zone, wait_for};

/// How long a node is away when it is restarted, with its disk or with a new one.
const RESTART_TIME: &str = "5s";
/// How long an operator waits for a node to return and for its replicas to catch up.
const RECOVERY_TIME: &str = "2m";
/// How long all topics together get to catch up after the last start. One that never does would cost each run minutes.
const CATCH_UP_MS: usize = 30_000;
/// The default of `request.timeout.ms`, in seconds.
const REQUEST_TIMEOUT_S: u64 = 30;
/// The default of `socket.connection.setup.timeout.ms` with its greatest jitter, in seconds.
const SETUP_TIMEOUT_S: u64 = 12;
/// The longest time that Kafka's Java clients wait for a silent host, whatever the cluster does:
///
/// 1. A request waits for almost `request.timeout.ms`, and then a new batch wakes the producer's sender.
/// 2. The sender sleeps for another `request.timeout.ms` before it notices the timeout.
/// 3. The request for new metadata waits for a connection to the same host. The sender does not sleep meanwhile.
pub const CLIENT_TIMEOUTS: Duration = Duration((2 * REQUEST_TIMEOUT_S + SETUP_TIMEOUT_S) * 1_000_000_000);

/// One thing that goes wrong.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault {
    /// A node is killed, and stays away for longer than an outage may last.
    NodeDies(String),
    /// All nodes of a zone are killed for that long.
    ZoneDies(Zone),
    /// A broker falls silent, and loses what it had not flushed.
    PowerIsLost(String),
    /// A node is killed and returns with an empty disk.
    DiskIsLost(String),
    /// Each node is stopped and started in turn, after the ISRs have recovered.
    RollingRestart,
    /// The nodes with ephemeral storage are stopped and started together.
    PodsAreReplaced(Vec<String>),
    /// The leader of a topic's first partition dies while its only follower is being restarted.
    UncleanElection(String),
}

impl Fault {
    /// Returns the faults that a cluster can have.
    pub fn all(scenario: &Scenario) -> Vec<Fault> {
        let nodes = running(scenario);
        let kinds = [FaultKind::Kill, FaultKind::Rack, FaultKind::Wipe];
        let mut all = kinds.map(|kind| Fault::select(kind, scenario, &nodes)).concat();
        all.push(Fault::RollingRestart);
        // The deaths show what depends on which broker, so one is enough to show what silence and lost writes add.
        let first_broker = nodes.iter().copied().find(|node| node.broker);
        all.extend(Fault::select(FaultKind::PowerOff, scenario, first_broker.as_slice()));
        let ephemeral: Vec<String> =
            nodes.iter().filter(|node| node.is_ephemeral).map(|node| node.name.clone()).collect();
        all.extend((!ephemeral.is_empty()).then_some(Fault::PodsAreReplaced(ephemeral)));

        let defaults = TopicDefaults::new(scenario);
        let pairs = scenario.topics.iter().filter(|topic| topic.replication_factor == 2);
        let unclean =
            pairs.filter(|topic| scenario.cluster.release.elects_uncleanly && defaults.allows_unclean(topic));
        all.extend(unclean.map(|topic| Fault::UncleanElection(topic.name.clone())));
        all
    }

    pub(super) fn of_zones(scenario: &Scenario) -> Vec<Fault> {
        Fault::select(FaultKind::Rack, scenario, &running(scenario))
    }

    /// Returns those faults of a kind that the audit tries, from the list that plans use.
    fn select(kind: FaultKind, scenario: &Scenario, nodes: &[&scenario::NodeDef]) -> Vec<Fault> {
        let audited = |fault: fault::Fault| match fault {
            fault::Fault::Kill(node) => Some(Fault::NodeDies(node)),
            fault::Fault::PowerOff(node) => Some(Fault::PowerIsLost(node)),
            fault::Fault::Wipe(node) => Some(Fault::DiskIsLost(node)),
            // The loss of the only zone is the loss of the cluster, and a zone of one node is that node.
            fault::Fault::Rack(zone) if (2..nodes.len()).contains(&zone.nodes.len()) => {
                Some(Fault::ZoneDies(zone))
            }
            _ => None,
        };
        fault::Fault::all(kind, scenario, nodes).into_iter().filter_map(audited).collect()
    }

    /// Returns the name for the command line.
    pub fn name(&self) -> String {
        match self {
            Fault::NodeDies(node) => format!("kill-{node}"),
            Fault::ZoneDies(zone) => format!("kill-{}-{}", zone.noun(), zone.name),
            Fault::PowerIsLost(node) => format!("power-off-{node}"),
            Fault::DiskIsLost(node) => format!("wipe-{node}"),
            Fault::RollingRestart => "rolling-restart".to_owned(),
            Fault::PodsAreReplaced(_) => "replace-pods".to_owned(),
            Fault::UncleanElection(topic) => format!("unclean-election-{topic}"),
        }
    }

    /// Describes the fault, to follow "when".
    pub fn description(&self) -> String {
        match self {
            Fault::NodeDies(node) => format!("{node} dies"),
            Fault::ZoneDies(zone) => format!("{} {} dies", zone.noun(), zone.name),
            Fault::PowerIsLost(node) => format!("{node} loses power"),
            Fault::DiskIsLost(node) => format!("{node} loses its disk"),
            Fault::RollingRestart => "the nodes are restarted in turn".to_owned(),
            Fault::PodsAreReplaced(_) => "the pods with ephemeral storage are replaced together".to_owned(),
            Fault::UncleanElection(topic) => {
                format!("the leader of {topic}-0 dies while its follower restarts")
            }
        }
    }

    /// Returns the longest outage that is no finding, or `None` if no cluster could stay available.
    pub(super) fn allowed_outage(&self, max_outage: Duration) -> Option<Duration> {
        match self {
            Fault::PowerIsLost(_) => Some(Duration(max_outage.0 + CLIENT_TIMEOUTS.0)),
            Fault::PodsAreReplaced(_) | Fault::UncleanElection(_) => None,
            _ => Some(max_outage),
        }
    }

    /// Returns the nodes that stay away for twice the longest allowed outage.
    pub(super) fn dead_nodes(&self) -> &[String] {
        match self {
            Fault::NodeDies(node) => std::slice::from_ref(node),
            Fault::ZoneDies(zone) => &zone.nodes,
            _ => &[],
        }
    }

    /// Returns the steps from the fault to the recovery. The `checks` run when dead nodes have been away for `max_outage`.
    pub(super) fn steps(&self, scenario: &Scenario, max_outage: Duration, checks: Vec<Value>) -> Vec<Value> {
        let share = format!("{}ms", CATCH_UP_MS.div_ceil(scenario.topics.len().max(1)));
        let wait = |time: Duration| json!({ "wait": time.to_string() });
        let pause = json!({ "wait": RESTART_TIME });
        let then_start =
            |steps: Vec<Value>, nodes: &[String]| [steps, start(nodes, scenario, &share)].concat();
        match self {
            Fault::NodeDies(_) | Fault::ZoneDies(_) => {
                let kill = vec![json!({ "kill": self.dead_nodes() }), wait(max_outage)];
                then_start([kill, checks, vec![wait(max_outage)]].concat(), self.dead_nodes())
            }
            Fault::PowerIsLost(node) => {
                let away = Duration(CLIENT_TIMEOUTS.0 + max_outage.0 + max_outage.0 / 5);
                then_start(
                    [fault::Fault::PowerOff(node.clone()).steps(&json!(node)), vec![wait(away)]].concat(),
                    std::slice::from_ref(node),
                )
            }
            Fault::DiskIsLost(node) => then_start(
                [fault::Fault::Wipe(node.clone()).steps(&json!(node)), vec![pause]].concat(),
                std::slice::from_ref(node),
            ),
            Fault::RollingRestart => {
                let restart = |name: &String| {
                    [
                        vec![json!({ "stop": name }), pause.clone()],
                        start(std::slice::from_ref(name), scenario, RECOVERY_TIME),
                    ]
                    .concat()
                };
                running(scenario).into_iter().flat_map(|node| restart(&node.name)).collect()
            }
            Fault::PodsAreReplaced(nodes) => {
                let ephemeral = running(scenario).into_iter().filter(|node| node.is_ephemeral);
                let wipes = ephemeral.map(|node| json!({ "wipe": node.name }));
                then_start(
                    [json!({ "kill": nodes })].into_iter().chain(wipes).chain([pause]).collect(),
                    nodes,
                )
            }
            Fault::UncleanElection(topic) => {
                let partition = format!("{topic}-0");
                let steps = vec![
                    json!({ "stop": { "follower_of": partition }, "as": "follower" }),
                    pause.clone(),
                    json!({ "kill": { "leader_of": partition }, "as": "leader" }),
                    json!({ "start": "follower" }),
                    wait_for(json!({ "partition": partition, "leader": "follower" }), "1m"),
                    pause,
                ];
                then_start(steps, &["leader".to_owned()])
            }
        }
    }
}

/// Returns the nodes that run in an audit, which starts no further ones.
fn running(scenario: &Scenario) -> Vec<&scenario::NodeDef> {
    scenario.cluster.nodes.iter().filter(|node| !node.starts_later).collect()
}

/// Returns the steps that start nodes, and wait up to `catch_up` for each topic to have its full ISRs.
fn start(nodes: &[String], scenario: &Scenario, catch_up: &str) -> Vec<Value> {
    let mut steps = vec![json!({ "start": nodes })];
    steps.extend(
        nodes.iter().map(|node| wait_for(json!({ "node": node, "state": "running" }), RECOVERY_TIME)),
    );
    for topic in &scenario.topics {
        let replicas = topic.replication_factor;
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
