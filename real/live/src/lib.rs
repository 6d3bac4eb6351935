//! Runs a scenario live: on real nodes, in real time.
//!
//! The steps, clients, checkers and report are those of [`sim::runner`]. This crate provides its
//! [`Environment`] over nodes with sockets and files: Highwater's own ([`server::Cluster`]), whose state is
//! read from the nodes themselves, or Apache Kafka's, which are polled with admin requests. [`check`] refuses
//! what they do not support before anything starts.
//!
//! A user's program runs natively, as a child process. Its frames pass through a [proxy](server::proxy), which shows them
//! to the checkers and applies link faults and intercepts.
//!
//! A [`session`] runs steps in the same environment as they arrive, on a cluster whose clients are not part
//! of a scenario.
//!
//! This crate is internal to Highwater and has no stable API. The crate `highwater` has the library API.

mod admin;
mod capabilities;
mod clients;
mod cluster;
pub mod describe;
mod environment;
mod error;
mod filter;
mod highwater;
mod inbox;
mod inspection;
mod kafka;
mod links;
mod nodes;
mod outside;
mod poller;
mod polling;
mod probe;
mod processes;
mod program;
mod segments;
pub mod session;
mod snapshot;
mod traffic;
mod view;

use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use account::RunReport;
use scenario::Scenario;
use sim::runner::environment::capabilities::{Capabilities, Capability};
use sim::runner::environment::{ConditionInputs, Environment};
use sim::runner::handle::Handle;
use sim::runner::{Addons, Recorders, RunError, RunLimits, ScenarioRunner, Setup};

pub use capabilities::{NodeKind, check};
use clients::ClientContext;
use cluster::RealCluster;
use environment::Turn;
pub use error::{KafkaError, LiveError, StartError};
use highwater::HighwaterNodes;
use inbox::Inbox;
use kafka::KafkaNodes;
use nodes::Nodes;
pub use program::{DefaultPorts, PortWarning};
use traffic::Traffic;

/// The options of a run on real nodes.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// Decides the scenario's random values. It does not make the run repeatable.
    pub seed: u64,
    /// The directory in which Apache Kafka is installed. Without it, Highwater's nodes run.
    pub kafka_home: Option<PathBuf>,
    /// The command line that runs the scenario again, for the report.
    pub reproduce: String,
    /// What runs the scenario's programs. Their `nodes` are ignored.
    pub addons: Addons,
    /// Fills [`Outcome::edn`].
    pub history: bool,
    /// Fills [`Outcome::output`].
    pub output: bool,
    /// Publishes the progress of the run, and lets another thread interrupt it.
    pub handle: Option<Arc<Handle>>,
    /// The listeners at `localhost:9092` and after it. Concurrent runs must have clones of one value.
    pub default_ports: DefaultPorts,
}

/// The result of a run on real nodes.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The report. It has no digest, since no two runs are equal.
    pub report: RunReport,
    /// The data of each violation of the report.
    pub findings: Vec<checkers::suite::Finding>,
    /// The clients' history as EDN, if [`Options::history`] is set.
    pub edn: Option<String>,
    /// All that programs have printed, if [`Options::output`] is set.
    pub output: Option<String>,
}

/// Runs a scenario on a new cluster, which is removed at the end.
pub fn run(scenario: &Scenario, options: &Options) -> Result<Outcome, LiveError> {
    let setup = Setup {
        recorders: Recorders { history: options.history, output: options.output, ..Recorders::default() },
        limits: RunLimits { handle: options.handle.clone(), ..RunLimits::default() },
        addons: Addons { nodes: None, ..options.addons.clone() },
        ..Setup::of_seed(options.seed)
    };
    let scenario = Arc::new(sim::runner::drawn(scenario, &setup)?);
    let port_warning = options.default_ports.open(&scenario).err();
    let kind = if options.kafka_home.is_some() { NodeKind::ApacheKafka } else { NodeKind::Highwater };
    sim::runner::environment::capabilities::check(&scenario, &kind)?;

    let real = start(ScenarioRunner::with_setup(scenario.clone(), &setup).map_err(RunError::from)?, options)?;
    let Turn { runner, env } = &mut Turn::take(&real);
    let result = runner.run_blocking(env);
    if let Some(error) = env.core_mut().processes.take_start_error() {
        return Err(error.into());
    }
    runner.check_clients_have_run()?;

    env.refresh(runner, &ConditionInputs::consumption(&scenario));
    let mut report = runner.report(env, &result, &options.reproduce);
    report.wall_seconds = report.virtual_seconds;
    report.warnings.extend(port_warning.map(|warning| warning.to_string()));
    report.events = env.core().event_count;
    report.options.insert("nodes".to_owned(), real.nodes.description());
    if env.supports(Capability::LogEndOffsets).is_err() {
        report.partitions.iter_mut().for_each(|partition| partition.log_end = None);
    }
    let findings = runner.observer.findings().into_iter().map(|(_, finding)| finding.clone()).collect();
    let (edn, records) = runner.take_records(None);
    Ok(Outcome { report, findings, edn, output: options.output.then_some(records.output) })
}

/// Starts the nodes of a run, and the proxy of its clients.
fn start(runner: ScenarioRunner, options: &Options) -> Result<RealCluster, LiveError> {
    let (scenario, inbox) = (&runner.scenario, Arc::<Inbox>::default());
    let nodes: Arc<dyn Nodes> = match &options.kafka_home {
        Some(home) => Arc::new(KafkaNodes::start(home, scenario, inbox.clock)?),
        None => Arc::new(HighwaterNodes::start(highwater::spec_of_run(scenario), &inbox)?),
    };
    let network = nodes.network().clone();
    let (traffic, rules) =
        Traffic::start(scenario, network.clone(), inbox.sender()).map_err(LiveError::Proxy)?;
    let context = ClientContext {
        seed: options.seed,
        network,
        events: inbox.sender(),
        traffic: Some(traffic),
        default_ports: options.default_ports.clone(),
        command_settings: Default::default(),
    };
    Ok(RealCluster::new(runner, nodes, inbox, context, rules, None))
}

/// Locks a mutex even if a thread has panicked with it. That panic ends the run, which must still be cleaned up.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
