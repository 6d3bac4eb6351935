//! `highwater up` and `highwater ctl`: run a real cluster on this machine and inject faults into it.

use std::net::TcpListener;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

use broker_core::event::Event;
use server::control::{self, Control};
use server::metrics::{Metrics, Source};
use server::{Clock, Cluster, ClusterSpec, Observer};
use sim::runner::narrator;

use super::out;

/// Exit code if the cluster did not start or a command failed.
const FAILED: u8 = 1;
/// Maximum number of lines waiting to be printed. Further ones are dropped, so that a blocked terminal cannot
/// stall the cluster.
const MAX_QUEUED_LINES: usize = 10_000;

/// Options of `highwater up`.
#[derive(clap::Args, Debug)]
pub struct UpArgs {
    /// Number of brokers [default: those in DIR, or 3]
    #[arg(long, value_name = "N")]
    brokers: Option<u32>,
    /// Number of controllers [default: those in DIR, or 1]
    #[arg(long, value_name = "N")]
    controllers: Option<u32>,
    /// Directory for the cluster's files [default: a temporary one, removed on exit]
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Port of the first broker; the other nodes use the following ports, and 0 picks free ones
    #[arg(long, value_name = "PORT", default_value_t = 9092)]
    port: u16,
    /// A server.properties setting for all nodes; may be repeated
    #[arg(long = "set", value_name = "NAME=VALUE")]
    settings: Vec<String>,
    /// Serve /metrics for Prometheus and /health on this local port; 0 picks a free one
    #[arg(long, value_name = "PORT")]
    metrics: Option<u16>,
    /// Print only the list of nodes, not their events
    #[arg(long, short)]
    quiet: bool,
}

/// Options of `highwater ctl`.
#[derive(clap::Args, Debug)]
pub struct CtlArgs {
    /// The port of the cluster's first broker
    #[arg(long, value_name = "PORT", default_value_t = 9092)]
    port: u16,
    /// The action to perform
    #[arg(value_parser = control::VERBS)]
    verb: String,
    /// The nodes, such as broker-1. cut and heal apply to the links from the first node to the others; slow
    /// takes a duration as its last argument, such as 200ms
    #[arg(value_name = "NODE")]
    nodes: Vec<String>,
}

/// A message to the thread that prints.
enum PrinterMessage {
    Line(String),
    /// A signal has requested a shutdown.
    Stop,
    Stopped,
}

/// Runs a cluster until it receives a termination signal.
pub fn up(args: &UpArgs) -> u8 {
    let clock = Clock::default();
    let (sender, receiver) = sync_channel(MAX_QUEUED_LINES);
    let ready = Arc::new(AtomicBool::new(false));
    let mut spec = ClusterSpec {
        brokers: args.brokers,
        controllers: args.controllers,
        dir: args.dir.clone(),
        port: args.port,
        observer: (!args.quiet).then(|| observer(clock, ready.clone(), sender.clone())),
        collects_metrics: args.metrics.is_some(),
        ..ClusterSpec::default()
    };
    for setting in &args.settings {
        let Some((name, value)) = setting.split_once('=') else {
            out::eprintln(&format!("error: --set {setting}: expected NAME=VALUE, such as num.partitions=3"));
            return super::USAGE;
        };
        spec.settings.insert(name.trim().to_owned(), value.trim().to_owned());
    }
    let metrics_listener = match metrics_port(args.metrics) {
        Ok(port) => port,
        Err(error) => return fail(&error),
    };
    let cluster = match Cluster::up(spec) {
        Ok(cluster) => Arc::new(cluster),
        Err(error) => return fail(&error),
    };
    let metrics = match serve_metrics(metrics_listener, cluster.clone()) {
        Ok(metrics) => metrics,
        Err(error) => return fail(&error),
    };
    install_signal_handler(&cluster, sender.clone());
    if let Err(error) = cluster.wait_ready() {
        return fail(&error);
    }
    // The cluster works without the control socket.
    let control = Control::listen(cluster.clone())
        .map_err(|e| out::eprintln(&format!("warning: `highwater ctl` is unavailable: {e}")));
    out::print(&control::status(&cluster));
    if let Some(metrics) = &metrics {
        out::print(&format!("metrics  http://localhost:{}/metrics\n", metrics.port));
    }
    let dir_note = if args.dir.is_some() { "" } else { " (removed on exit)" };
    let seconds = clock.mono().0 as f64 / 1e9;
    out::plain(&format!(
        "ready in {seconds:.2} s; files in {}{dir_note}; ^C stops it\n",
        cluster.dir().display()
    ));
    ready.store(true, Ordering::Relaxed);
    print_until_stopped(&cluster, &sender, &receiver);
    drop((control, metrics));
    0
}

/// Binds the metrics port, if one is given, before any node starts.
pub fn metrics_port(port: Option<u16>) -> Result<Option<TcpListener>, String> {
    let bind = |port| {
        Metrics::bind(port).map_err(|e| format!("--metrics {port}: cannot listen on localhost:{port}: {e}"))
    };
    port.map(bind).transpose()
}

/// Serves metrics on the bound port.
pub fn serve_metrics(port: Option<TcpListener>, source: Arc<dyn Source>) -> Result<Option<Metrics>, String> {
    port.map(|port| Metrics::listen(port, source))
        .transpose()
        .map_err(|e| format!("cannot serve metrics: {e}"))
}

fn fail(message: &dyn std::fmt::Display) -> u8 {
    out::eprintln(&format!("error: {message}"));
    FAILED
}

/// Returns an observer that prints events as a run's timeline would, starting when the cluster is ready.
fn observer(clock: Clock, ready: Arc<AtomicBool>, sender: SyncSender<PrinterMessage>) -> Observer {
    Arc::new(move |node: &str, event: &Event| {
        if !ready.load(Ordering::Relaxed) && !matches!(event, Event::Warning { .. }) {
            return;
        }
        let Some(text) = describe_event(event) else { return };
        let seconds = clock.mono().0 as f64 / 1e9;
        // Drop the line if the queue is full.
        sender.try_send(PrinterMessage::Line(format!("{seconds:>9.3} s  {node:<14}  {text}\n"))).ok();
    })
}

/// Describes an event as the timeline does. Returns `None` for events that are not shown.
pub fn describe_event(event: &Event) -> Option<String> {
    match event {
        Event::Warning { text } => Some(text.clone()),
        _ => narrator::node_event(event).map(|(text, _)| text),
    }
}

/// The first signal shuts the cluster down gracefully, and a second one stops it immediately.
fn install_signal_handler(cluster: &Arc<Cluster>, sender: SyncSender<PrinterMessage>) {
    let cluster = Arc::downgrade(cluster);
    let signal_count = AtomicU32::new(0);
    let handler = move || match (signal_count.fetch_add(1, Ordering::Relaxed), cluster.upgrade()) {
        // This may block until the printing thread has drained the queue.
        (0, _) => drop(sender.send(PrinterMessage::Stop)),
        (_, Some(cluster)) => cluster.force_stop(),
        (_, None) => {}
    };
    if let Err(error) = ctrlc::set_handler(handler) {
        out::eprintln(&format!("warning: ^C will not shut the cluster down gracefully: {error}"));
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "a real cluster is not simulated, and its events are printed while it stops"
)]
fn print_until_stopped(
    cluster: &Arc<Cluster>,
    sender: &SyncSender<PrinterMessage>,
    messages: &Receiver<PrinterMessage>,
) {
    while let Ok(messages) = messages.recv() {
        match messages {
            PrinterMessage::Line(line) => out::plain(&line),
            PrinterMessage::Stop => {
                let (cluster, sender) = (cluster.clone(), sender.clone());
                std::thread::spawn(move || {
                    cluster.stop_all();
                    drop(cluster);
                    sender.send(PrinterMessage::Stopped)
                });
            }
            PrinterMessage::Stopped => return,
        }
    }
}

/// Sends a command to a running cluster.
pub fn ctl(args: &CtlArgs) -> u8 {
    let words: Vec<String> = std::iter::once(&args.verb).chain(&args.nodes).cloned().collect();
    match control::send_request(args.port, &words) {
        Ok(text) => {
            out::plain(&text);
            0
        }
        Err(error) => fail(&error),
    }
}
