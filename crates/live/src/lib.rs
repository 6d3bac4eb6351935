//! The third world: a scenario file on real nodes, in real time.
//!
//! The file, its clients, its checkers and its report are those of the simulator. The nodes are processes with sockets
//! and files: Highwater's own ([`server::Cluster`]), or Apache Kafka's. What is known of them is what any client can ask
//! a cluster, so both are judged in the same way, and what nobody can ask is refused before anything starts ([`able`]).
//!
//! - [`run`] tells the whole story; `play.rs` has the steps, `expect.rs` the expectations, `finish.rs` the end.
//! - `nodes.rs` says what a world of nodes can do, `ours.rs` and `kafka.rs` are the two.
//! - `survey.rs` asks the cluster how it stands, and `look.rs` answers expectations with it.

pub mod able;
mod ask;
mod begin;
mod cast;
mod command;
mod expect;
mod finish;
mod kafka;
mod look;
mod nodes;
mod ours;
mod play;
mod report;
mod survey;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::channel;

use reports::RunReport;
use server::Clock;
use sim::runner::handle::Handle;
use sim::scenario::Scenario;

use nodes::Nodes;

/// What a run is asked for besides its scenario.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// What is drawn by chance in the file is drawn from it. Nothing else in a real world can be had again.
    pub seed: u64,
    /// Apache Kafka's directory, if its nodes are to run.
    pub kafka_home: Option<PathBuf>,
    /// The line that runs it again.
    pub reproduce: String,
    /// Whether the clients' history is kept.
    pub history: bool,
    /// For whoever waits for the run.
    pub handle: Option<Arc<Handle>>,
}

/// What a run gives.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// What is told of it.
    pub report: RunReport,
    /// The clients' history as EDN, if that was asked for.
    pub edn: Option<String>,
}

/// Runs a scenario that [`able::check`] has let pass. `Err`: in words, why there is no cluster to run it on.
pub fn run(scenario: &Scenario, options: &Options) -> Result<Outcome, String> {
    let scenario = Arc::new(scenario.drawn(options.seed).map_err(|problem| problem.to_string())?);
    let (tell, told) = channel();
    let clock = Clock::default();
    let nodes: Arc<dyn Nodes> = match &options.kafka_home {
        Some(home) => Arc::new(kafka::Kafka::start(home, &scenario)?),
        None => Arc::new(ours::Ours::start(&scenario, options.seed, clock, &tell)?),
    };
    let mut live = play::Live::new(scenario, nodes, clock, options, (tell, told));
    if options.history {
        live.player.keep_history();
    }
    let ended = live.tell();
    let report = report::of(&mut live, ended, options);
    Ok(Outcome { report, edn: live.player.observer.take_history() })
}
