//! `highwater up` and `highwater ctl`: a real cluster on this machine, and breaking it.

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

/// It did not start, or could not do what it was asked for.
const FAILED: u8 = 1;
/// So many lines may wait to be printed. A terminal that stands still must not let the cluster stand still.
const WAITING: usize = 10_000;

/// What `highwater up` takes.
#[derive(clap::Args, Debug)]
pub struct UpArgs {
    /// How many brokers [default: those in DIR, or 3]
    #[arg(long, value_name = "N")]
    brokers: Option<u32>,
    /// How many controllers [default: those in DIR, or 1]
    #[arg(long, value_name = "N")]
    controllers: Option<u32>,
    /// Where to keep its files; without it, they are removed at the end
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// The first broker's port, the other nodes' follow; 0 takes any free ones
    #[arg(long, value_name = "PORT", default_value_t = 9092)]
    port: u16,
    /// A setting of server.properties for all nodes; can be given again
    #[arg(long = "set", value_name = "NAME=VALUE")]
    settings: Vec<String>,
    /// Serve /metrics for Prometheus, and /health, at this port of this machine; 0 takes any free one
    #[arg(long, value_name = "PORT")]
    metrics: Option<u16>,
    /// Print the nodes only, and not what happens in them
    #[arg(long, short)]
    quiet: bool,
}

/// What `highwater ctl` takes.
#[derive(clap::Args, Debug)]
pub struct CtlArgs {
    /// The port of the cluster's first broker
    #[arg(long, value_name = "PORT", default_value_t = 9092)]
    port: u16,
    /// What to do
    #[arg(value_parser = control::VERBS)]
    verb: String,
    /// To which nodes, for example broker-1. cut and heal: the links from the first to the others. slow: the last
    /// word is a time, such as 200ms
    #[arg(value_name = "NODE")]
    nodes: Vec<String>,
}

/// What the thread that prints is told.
enum Told {
    Line(String),
    /// Somebody wants the cluster to end.
    Stop,
    Stopped,
}

/// Runs a cluster until it is told to end.
pub fn up(args: &UpArgs) -> u8 {
    let clock = Clock::default();
    let (tell, told) = sync_channel(WAITING);
    let ready = Arc::new(AtomicBool::new(false));
    let mut spec = ClusterSpec {
        brokers: args.brokers,
        controllers: args.controllers,
        dir: args.dir.clone(),
        port: args.port,
        observer: (!args.quiet).then(|| observer(clock, ready.clone(), tell.clone())),
        measured: args.metrics.is_some(),
        ..ClusterSpec::default()
    };
    for setting in &args.settings {
        let Some((name, value)) = setting.split_once('=') else {
            out::tell(&format!("error: --set {setting}: expected NAME=VALUE, such as num.partitions=3"));
            return super::USAGE;
        };
        spec.settings.insert(name.trim().to_owned(), value.trim().to_owned());
    }
    let metrics_port = match metrics_port(args.metrics) {
        Ok(port) => port,
        Err(why) => return failed(&why),
    };
    let cluster = match Cluster::up(spec) {
        Ok(cluster) => Arc::new(cluster),
        Err(why) => return failed(&why),
    };
    let metrics = match metrics(metrics_port, cluster.clone()) {
        Ok(metrics) => metrics,
        Err(why) => return failed(&why),
    };
    listen_to_signals(&cluster, tell.clone());
    if let Err(why) = cluster.wait_ready() {
        return failed(&why);
    }
    // Without it the cluster serves all the same.
    let control =
        Control::listen(cluster.clone()).map_err(|e| out::tell(&format!("warning: no `highwater ctl`: {e}")));
    out::print(&control::status(&cluster));
    if let Some(metrics) = &metrics {
        out::print(&format!("metrics  http://localhost:{}/metrics\n", metrics.port));
    }
    let kept = if args.dir.is_some() { "" } else { ", which goes with it" };
    let seconds = clock.mono().0 as f64 / 1e9;
    out::plain(&format!(
        "ready in {seconds:.2} s; files in {}{kept}; ^C stops it\n",
        cluster.dir().display()
    ));
    ready.store(true, Ordering::Relaxed);
    print_until_stopped(&cluster, &tell, &told);
    drop((control, metrics));
    0
}

/// Takes the port for metrics, if one is given, before anything is started.
pub fn metrics_port(port: Option<u16>) -> Result<Option<TcpListener>, String> {
    let bind = |port| {
        Metrics::bind(port).map_err(|e| format!("--metrics {port}: cannot listen on localhost:{port}: {e}"))
    };
    port.map(bind).transpose()
}

/// Serves metrics at that port.
pub fn metrics(port: Option<TcpListener>, source: Arc<dyn Source>) -> Result<Option<Metrics>, String> {
    port.map(|port| Metrics::listen(port, source)).transpose().map_err(|e| format!("no metrics: {e}"))
}

fn failed(why: &dyn std::fmt::Display) -> u8 {
    out::tell(&format!("error: {why}"));
    FAILED
}

/// Tells what happens in the words of the timeline of a run, from the moment at which the cluster is ready.
fn observer(clock: Clock, ready: Arc<AtomicBool>, tell: SyncSender<Told>) -> Observer {
    Arc::new(move |node: &str, event: &Event| {
        if !ready.load(Ordering::Relaxed) && !matches!(event, Event::Warning { .. }) {
            return;
        }
        let Some(text) = words(event) else { return };
        let seconds = clock.mono().0 as f64 / 1e9;
        // Who does not read misses lines.
        tell.try_send(Told::Line(format!("{seconds:>9.3} s  {node:<14}  {text}\n"))).ok();
    })
}

/// An event in the words of the timeline; `None` for what is not told.
pub fn words(event: &Event) -> Option<String> {
    match event {
        Event::Warning { text } => Some(text.clone()),
        _ => narrator::node_event(event).map(|(text, _)| text),
    }
}

/// The first signal stops the cluster in order, a second one ends it at once.
fn listen_to_signals(cluster: &Arc<Cluster>, tell: SyncSender<Told>) {
    let cluster = Arc::downgrade(cluster);
    let heard = AtomicU32::new(0);
    let handler = move || match (heard.fetch_add(1, Ordering::Relaxed), cluster.upgrade()) {
        // The thread that prints makes room.
        (0, _) => drop(tell.send(Told::Stop)),
        (_, Some(cluster)) => cluster.hurry(),
        (_, None) => {}
    };
    if let Err(error) = ctrlc::set_handler(handler) {
        out::tell(&format!("warning: ^C will not stop the cluster in order: {error}"));
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "a real cluster is no simulated run; it is printed while it stops"
)]
fn print_until_stopped(cluster: &Arc<Cluster>, tell: &SyncSender<Told>, told: &Receiver<Told>) {
    while let Ok(told) = told.recv() {
        match told {
            Told::Line(line) => out::plain(&line),
            Told::Stop => {
                let (cluster, tell) = (cluster.clone(), tell.clone());
                std::thread::spawn(move || {
                    cluster.stop_all();
                    drop(cluster);
                    tell.send(Told::Stopped)
                });
            }
            Told::Stopped => return,
        }
    }
}

/// Asks a cluster that runs.
pub fn ctl(args: &CtlArgs) -> u8 {
    let words: Vec<String> = std::iter::once(&args.verb).chain(&args.nodes).cloned().collect();
    match control::ask(args.port, &words) {
        Ok(text) => {
            out::plain(&text);
            0
        }
        Err(why) => failed(&why),
    }
}
