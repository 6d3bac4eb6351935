//! `highwater broker` and `highwater storage`: a single node configured by Kafka's `server.properties`.

use std::path::PathBuf;
use std::sync::Arc;

use broker_core::event::Event;
use server::Phase;
use server::single::{self, InitialVoters, Properties, SingleNode};

use super::printer::{self, Printer};
use super::{out, up};

const FAILED: u8 = 1;

/// Options of `highwater broker`.
#[derive(clap::Args, Debug)]
pub struct BrokerArgs {
    /// Kafka's server.properties
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// Allow listening on addresses that other machines can reach, although there is no authentication or
    /// encryption
    #[arg(long)]
    insecure_listen: bool,
    /// Serve /metrics for Prometheus and /health on this local port
    #[arg(long, value_name = "PORT")]
    metrics: Option<u16>,
}

/// Subcommands of `highwater storage`.
#[derive(clap::Subcommand, Debug)]
pub enum StorageCommand {
    /// Format the log directories of a node
    Format {
        /// Kafka's server.properties
        #[arg(long, short, value_name = "FILE")]
        config: PathBuf,
        /// The cluster ID, which must be the same on all nodes
        #[arg(long, short = 't', value_name = "ID")]
        cluster_id: String,
        /// Initialize this controller as the only voter of a new quorum
        #[arg(long, short, conflicts_with = "no_initial_controllers")]
        standalone: bool,
        /// Initialize this controller to join an existing quorum
        #[arg(long, short = 'N')]
        no_initial_controllers: bool,
    },
    /// Describe the log directories of a node and report any problems
    Info {
        /// Kafka's server.properties
        #[arg(long, short, value_name = "FILE")]
        config: PathBuf,
    },
    /// Generate an ID for a new cluster
    RandomUuid,
}

fn fail(message: &dyn std::fmt::Display) -> u8 {
    out::eprintln(&format!("error: {message}"));
    FAILED
}

/// Runs a node until it is stopped by a signal or exits by itself.
pub fn broker(args: &BrokerArgs) -> u8 {
    let properties = match Properties::read(&args.config) {
        Ok(properties) => properties,
        Err(message) => return fail(&message),
    };
    properties.warnings.iter().for_each(|text| out::eprintln(&format!("warning: {text}")));
    let metrics_port = match up::metrics_port(args.metrics) {
        Ok(port) => port,
        Err(message) => return fail(&message),
    };
    let printer = match Printer::start() {
        Ok(printer) => printer,
        Err(message) => return fail(&message),
    };
    let log = printer.clone();
    let observer = Some(Arc::new(move |_: &str, event: &Event| log_event(&log, event)) as _);
    let node = match SingleNode::start(properties, args.insecure_listen, observer, args.metrics.is_some()) {
        Ok(node) => Arc::new(node),
        Err(message) => return fail(&message),
    };
    let _metrics = match up::serve_metrics(metrics_port, node.clone()) {
        Ok(metrics) => metrics,
        Err(message) => return fail(&message),
    };
    let signal_node = node.clone();
    if let Err(error) = ctrlc::set_handler(move || signal_node.stop()) {
        out::eprintln(&format!("warning: ^C will not shut the node down gracefully: {error}"));
    }
    if node.wait_ready() == Phase::Running {
        printer.print(out::print, "ready; ^C stops it\n".to_owned());
    }
    let code = match node.wait_ended() {
        Phase::Failed(message) => {
            printer.print(out::eprintln, format!("error: {message}"));
            FAILED
        }
        _ => 0,
    };
    printer.flush(if code == 0 { printer::LOG_TIMEOUT } else { printer::ERROR_TIMEOUT });
    code
}

/// Logs an event to standard error.
fn log_event(printer: &Printer, event: &Event) {
    if let Some(text) = up::describe_event(event) {
        printer.log(out::eprintln, reports::plain::sanitize_line(&text).into_owned());
    }
}

/// Runs a `storage` subcommand.
pub fn storage(command: &StorageCommand) -> u8 {
    let result = match command {
        StorageCommand::Info { config } => match Properties::read(config) {
            Ok(properties) => {
                let (text, is_valid) = single::info(&properties);
                out::plain(&text);
                return if is_valid { 0 } else { FAILED };
            }
            Err(error) => return fail(&error),
        },
        StorageCommand::RandomUuid => Ok(single::random_id() + "\n"),
        StorageCommand::Format { config, cluster_id, standalone, no_initial_controllers } => {
            let first = match (standalone, no_initial_controllers) {
                (true, _) => InitialVoters::Standalone,
                (_, true) => InitialVoters::Join,
                _ => InitialVoters::Unspecified,
            };
            match Properties::read(config) {
                Ok(properties) => single::format(&properties, cluster_id, first),
                Err(error) => return fail(&error),
            }
        }
    };
    match result {
        Ok(text) => {
            out::plain(&text);
            0
        }
        Err(error) => fail(&error),
    }
}
