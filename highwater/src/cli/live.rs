//! `highwater run --live`: runs a scenario on real nodes.

use std::sync::Arc;

use account::RunReport;
use live::NodeKind;
use scenario::{Scenario, ScenarioFile};
use sim::runner::Addons;
use sim::runner::handle::Handle;

use super::run::RunArgs;
use super::wait;
use crate::Error;
use crate::write::{Kind, Output};

/// Options of `highwater run` for real nodes.
#[derive(clap::Args, Debug)]
pub struct LiveArgs {
    /// Run on real nodes on this machine, in real time
    #[arg(
        long,
        conflicts_with_all = ["record", "keep_disks", "film", "html", "svg", "pcap", "trace", "verify_remedy", "check_determinism", "kafka", "kafka_jar", "later_kafka_home", "kafka_logs", "kafka_log_level", "stacks_at"]
    )]
    pub live: bool,
}

/// Checks that real nodes support everything that the scenario uses.
pub fn check(args: &RunArgs, scenario: &Scenario, file: &ScenarioFile) -> Result<(), Error> {
    let nodes = if args.kafka.kafka_home.is_some() { NodeKind::ApacheKafka } else { NodeKind::Highwater };
    live::check(scenario, nodes, &file.text).map_err(|problem| super::apache::refusal(&problem, file))
}

/// Warns if a program that connects to `localhost:9092` would reach something other than the cluster under test.
pub fn warn_of_taken_ports(options: &live::Options, scenario: &Scenario) {
    if let Err(warning) = options.default_ports.open(scenario) {
        super::out::eprintln(&format!("warning: {warning}"));
    }
}

/// Runs a scenario on real nodes.
pub fn run(
    args: &RunArgs,
    scenario: &Scenario,
    addons: &Addons,
    seed: u64,
    reproduce: String,
    handle: &Arc<Handle>,
) -> Result<RunReport, String> {
    let kafka_home = args.kafka.kafka_home.clone();
    let history = args.edn.is_some();
    let options = live::Options {
        seed,
        kafka_home,
        addons: addons.clone(),
        reproduce,
        history,
        output: args.output.is_some(),
        handle: Some(handle.clone()),
        ..Default::default()
    };
    warn_of_taken_ports(&options, scenario);
    let outcome = wait::for_run(handle, args.reports.json, || live::run(scenario, &options))
        .map_err(|error| format!("error: {error}"))?;
    for (path, kind, text) in
        [(&args.edn, Kind::History, outcome.edn), (&args.output, Kind::Log, outcome.output)]
    {
        if let (Some(path), Some(text)) = (path, text) {
            Output::new(path, kind).write(text)?;
        }
    }
    Ok(outcome.report)
}
