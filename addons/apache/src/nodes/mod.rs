//! Plugs Apache Kafka's nodes into the simulator, with their capabilities, start-up errors, logs and warnings.

mod settings;

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt::Write;
use std::sync::Arc;

use account::logged_errors::LoggedErrors;
use guest::protocol::Notice;
use scenario::diagnostic::Diagnostic;
use scenario::{Scenario, Topic};
use sim::runner::addons::{AddonError, NodeAddon, NodeRemarks};
use sim::runner::environment::capabilities::{self, Capability, Support, Unsupported};
use world::{ObservedNodes, ProcState, SimTime, World};

/// The width of the time with which each line of a node's log begins, with the space after it.
pub const LOG_PREFIX_CHARS: usize = 12;

/// The capabilities of the simulator when its nodes are Apache Kafka's.
pub const SUPPORT: Support = supports;

fn supports(capability: Capability) -> Result<(), Unsupported> {
    use Capability::*;
    Err(Unsupported(match capability {
        Mutants => "Apache Kafka has no bugs that can be switched on",
        Security => "Apache Kafka's nodes are formatted without users",
        HostileClients => "hostile clients run only against Highwater's nodes",
        DiskFaults => {
            "the disks of Apache Kafka's nodes can lose power or be replaced, but have no other faults or limits"
        }
        InnerNodeEvents => "the traffic and files of Apache Kafka's nodes do not show this event",
        InnerCheckers => "this checker needs the inner state of nodes, which Apache Kafka's do not show",
        NamedClusters | Programs | BuiltinPrograms | Dependencies | ResultCommands | BrokerAddresses
        | ThreadDelays | LivenessProbes | Cut | Jam | ConnectionReset | FixedLatency | LinkModel
        | LinksBetweenNodes | LinksBetweenPrograms | NameResolution | Intercepts | WriteIntercepts
        | SignalsToReceiver | PowerLoss | DiskReplacement | ClockFaults | SettingChanges | ReleaseChanges
        | Addresses | LateNodes | BrokersLeftDown | CpuLimit | RollWithKill | LogEndOffsets
        | RebalanceCounts | NodeEvents | Outages | Reactions | Chaos | CoveredLoss | DeletionCauses
        | DynamicQuorum | NodeCheckers | NodeIntercepts => return Ok(()),
    }))
}

/// Returns the add-on that runs a scenario on these nodes.
pub fn addon(nodes: ObservedNodes) -> Arc<dyn NodeAddon> {
    Arc::new(ApacheNodes(nodes))
}

/// Without a release, the nodes are Highwater's and only seen from outside, which tests the observer.
#[derive(Debug)]
struct ApacheNodes(ObservedNodes);

impl NodeAddon for ApacheNodes {
    fn nodes(&self) -> &ObservedNodes {
        &self.0
    }

    fn support(&self) -> Option<Support> {
        self.0.distribution.is_some().then_some(SUPPORT)
    }

    fn check(&self, scenario: &Scenario, text: &str) -> Result<(), Diagnostic> {
        let Some(support) = self.support() else { return Ok(()) };

        let on_core = "Highwater's own nodes support it: leave out --kafka and --kafka-home";
        capabilities::check(scenario, &support).map_err(|feature| feature.diagnostic(text).help(on_core))?;
        settings::check(scenario, &self.0, text)
    }

    fn topics<'a>(&self, scenario: &'a Scenario) -> Cow<'a, [Topic]> {
        settings::topics(scenario, &self.0)
    }

    fn failed_start(&self, world: &World) -> Option<AddonError> {
        Some(halted_node(world)?.into())
    }

    fn remarks(&self, world: &World, scenario: &Scenario, origin: SimTime) -> NodeRemarks {
        let mut warnings = warnings(world);
        warnings.extend(ignored_settings(world, &self.0));
        warnings.extend(settings::warnings(scenario, &self.0));
        NodeRemarks { warnings, errors: logged_errors(world, scenario, origin) }
    }

    fn logs(&self, world: &World, scenario: &Scenario, origin: SimTime) -> Vec<(String, String)> {
        logs(world, scenario, origin)
    }

    fn scope_note(&self, later_versions: &[String]) -> Option<String> {
        let first = self.0.distribution.as_ref()?;
        let scope = account::scope::Scope {
            kafka_version: Some(first.version().to_owned()),
            later_kafka_versions: later_versions.to_vec(),
            kafka_jars: first.added_jars().to_vec(),
            ..account::scope::Scope::default()
        };

        let releases = scope.kafka_releases()?;
        let skipped = scenario::Checker::NEED_INNER_STATE.len();
        Some(format!("The nodes were those of Apache Kafka {releases}, so {skipped} checkers did not run."))
    }
}

/// A node of Apache Kafka has ended before the scenario began.
#[derive(Debug, thiserror::Error)]
#[error("{node} does not start on Apache Kafka {version}: {reason}")]
struct NodeDidNotStart {
    node: String,
    version: String,
    /// In Kafka's words.
    reason: String,
}

/// Returns the first node of Apache Kafka that has halted.
fn halted_node(world: &World) -> Option<NodeDidNotStart> {
    world.procs().filter(|proc| world.state(*proc) == ProcState::Halted).find_map(|proc| {
        let (node, version) =
            (world.name(proc).to_string(), world.distribution_of(proc)?.version().to_owned());
        Some(NodeDidNotStart { node, version, reason: world.last_error_of(proc)? })
    })
}

/// Returns the name and the log of each node of Apache Kafka. A line begins with its time in the report.
fn logs(world: &World, scenario: &Scenario, origin: SimTime) -> Vec<(String, String)> {
    let log_of = |proc| {
        let mut text = String::new();
        for line in &world.node_log(proc)?.lines {
            let seconds = (line.at.0 as f64 - origin.0 as f64) / 1e9;
            let _ = write!(text, "{seconds:11.6} {}", scenario.secrets.hide_known(&line.text));
        }
        Some((world.name(proc).to_string(), text))
    };
    world.procs().filter_map(log_of).collect()
}

/// Counts the errors in the logs by node and logger.
fn logged_errors(world: &World, scenario: &Scenario, origin: SimTime) -> Vec<LoggedErrors> {
    let mut all: Vec<LoggedErrors> = Vec::new();
    for proc in world.procs() {
        let first_of_node = all.len();
        for error in world.logged_errors(proc) {
            match all[first_of_node..].iter_mut().find(|known| known.logger == error.logger) {
                Some(known) => known.count += 1,
                None => all.push(LoggedErrors {
                    node: world.name(proc).to_string(),
                    logger: error.logger,
                    count: 1,
                    first_at_seconds: ((error.at.0 as f64 - origin.0 as f64) / 1e6).round() / 1e3,
                    first_message: scenario.secrets.hide_known(&error.message).into_owned(),
                }),
            }
        }
    }

    all.sort_by(|one, other| one.first_at_seconds.total_cmp(&other.first_at_seconds));
    all
}

/// Returns a warning for each limit of the supervisor that can have changed what a node did.
fn warnings(world: &World) -> Vec<String> {
    // A JVM asks the name server for the name of each address, and for names that a fault has hidden.
    let matters =
        |notice: &&Notice| !matches!(notice, Notice::UnknownHost { .. } | Notice::DatagramsDiscarded);
    let mut warnings = Vec::new();
    for proc in world.procs() {
        let notices = world.node_log(proc).into_iter().flat_map(|log| &log.notices).filter(matters);
        warnings.extend(notices.map(|notice| format!("{} {notice}", world.name(proc))));
    }
    warnings.dedup();
    warnings
}

/// Returns a warning for each setting that a node had while it ran a release without that setting. Real upgrades pass
/// through this state, so it is not refused.
fn ignored_settings(world: &World, nodes: &ObservedNodes) -> BTreeSet<String> {
    let launches = world.procs().filter_map(|proc| world.node_log(proc)).flat_map(|log| &log.launches);

    let mut warnings = BTreeSet::new();
    for (version, config) in launches {
        let release = nodes.distribution_named(version).expect("a node runs a release of its scenario");
        for name in config.given.keys().filter(|name| !release.has_setting(name)) {
            // A setting that no release has belongs to a plugin.
            if let Some(other) = nodes.distributions().find(|other| other.has_setting(name)) {
                let other = other.version();
                warnings
                    .insert(format!("Apache Kafka {version} ignores the setting \"{name}\", unlike {other}"));
            }
        }
    }
    warnings
}
