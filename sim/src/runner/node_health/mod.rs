//! Finds nodes that have failed in ways that no client need notice.
//!
//! `failures` reports the halts, uncaught exceptions and lost log directories that no fault explains. The other checks are
//! about work in the background, which `metadata`, `retries` and `retention` inspect at the end of a run:
//!
//! 1. They list the [`UndoneWork`] of each node that no fault disturbs.
//! 2. If none of it is overdue, the run ends. So a sound run takes no longer.
//! 3. Otherwise the run goes on for as long as the settings can delay that work. If the node has then made no progress
//!    at all, that is a finding.

mod failures;
mod metadata;
mod registration;
mod retention;
mod retries;

use bytes::Bytes;
use checkers::{Checker, Observation, Subject, Violation};
use history::run::{Fault, How};
use scenario::{Duration, NodeDef};
use wire::Rope;
use wire::batch::{Batch, Batches};
use wire::sans_io::Nanos;
use world::disk::Files;
use world::{NodeView, ProcId, ProcState, SimTime, Simulation, World};

use super::{RunFailure, ScenarioRunner};
use crate::observer::node_lives::NodeStart;

/// The time that work itself may take, once its timers have expired.
const WORKING_TIME: Nanos = Nanos::from_secs(5);
/// A healthy node needs far less than this to fetch a record, or to get a request through.
const USUAL_DELAY: Nanos = Nanos::from_secs(2);
/// The number of inspections while the run waits for one piece of work.
const INSPECTIONS: u64 = 100;

/// Something that a node has to do by itself, and has not done yet.
struct UndoneWork {
    proc: ProcId,
    /// The finding that it becomes. Its offset, if any, changes when the node makes progress.
    violation: Violation,
    /// The longest time for which the settings can delay the work.
    patience: Nanos,
    is_overdue: bool,
}

impl UndoneWork {
    fn identity(&self) -> (ProcId, Checker, &Subject, Option<i64>) {
        (self.proc, self.violation.checker, &self.violation.subject, self.violation.offset)
    }
}

/// The result of one look at the nodes of a cluster.
#[derive(Default)]
struct Inspection {
    undone: Vec<UndoneWork>,
    /// The checkers that had something to check.
    checkers: Vec<Checker>,
}

/// A running node.
struct InspectedNode<'a> {
    def: &'a NodeDef,
    proc: ProcId,
    view: &'a dyn NodeView,
    start: &'a NodeStart,
}

impl ScenarioRunner {
    /// Reports the background work that has stopped in any cluster.
    pub(super) fn check_background_work(&mut self, sim: &mut Simulation) -> Result<(), RunFailure> {
        self.cluster_ids().try_for_each(|id| self.in_cluster(id, |runner| runner.await_overdue_work(sim)))
    }

    fn await_overdue_work(&mut self, sim: &mut Simulation) -> Result<(), RunFailure> {
        let began = sim.world().now();
        let changed_at = self.observer.node_lives.changed_at;
        let Inspection { undone: mut overdue, checkers } = self.inspect_nodes(sim.world());
        self.background_checkers.extend(checkers);
        overdue.retain(|work| work.is_overdue);

        while let Some(patience) = overdue.iter().map(|work| work.patience).min() {
            assert!(patience >= WORKING_TIME, "each round lets time pass");
            let interval = patience.0 / INSPECTIONS;
            // The scenario has not asked for this wait, so its limit does not count it.
            self.time_limit = Duration(self.time_limit.0.saturating_add(interval));
            self.run_for(sim, interval)?;

            // A change during this wait, such as a preferred election, does not excuse work that was overdue before.
            self.observer.node_lives.changed_at = changed_at;
            let now = sim.world().now();
            let undone = self.inspect_nodes(sim.world()).undone;
            overdue.retain(|work| undone.iter().any(|still| still.identity() == work.identity()));
            for mut work in overdue.extract_if(.., |work| now.since(began) >= work.patience) {
                let seconds = work.patience.as_millis() / 1_000;
                work.violation.text +=
                    &format!(" Another {seconds} s without a fault have not changed that.");
                self.observer.report_broken_guarantee(now, now, work.violation);
            }
        }
        Ok(())
    }

    fn inspect_nodes(&self, world: &World) -> Inspection {
        let running = self.scenario.cluster.nodes.iter().filter_map(|def| {
            let proc = *self.observer.cluster.nodes.get(&def.id)?;
            let view = world.node_view(proc).filter(|_| world.state(proc) == ProcState::Running)?;
            Some(InspectedNode { def, proc, view, start: self.observer.node_lives.start(proc, world.now())? })
        });
        let nodes: Vec<InspectedNode<'_>> = running.collect();

        let mut inspection = Inspection::default();
        metadata::inspect(self, world, &nodes, &mut inspection);
        for node in &nodes {
            retention::inspect(self, world, node, &mut inspection);
        }
        inspection
    }

    /// Returns the time since the last of these faults or of the cluster's changes, unless a fault still lasts.
    fn calm_time(&self, world: &World, mut faults: impl Iterator<Item = Fault>) -> Option<Nanos> {
        let end = |fault: Fault| match fault.how {
            // It lasts until the next response, which a stuck node never gets. But no intercept outlasts the steps.
            How::Obstructed(..) => fault.until.or(Some(world.now())),
            _ => fault.until,
        };

        let changed_at = self.observer.node_lives.changed_at;
        let since = faults.try_fold(changed_at, |last: SimTime, fault| Some(last.max(end(fault)?)))?;
        Some(world.now().since(since))
    }

    /// Returns true if the quorum has lost or contradicted its metadata by a time. Kafka's nodes cannot cope with that.
    pub(super) fn is_metadata_broken(&self, at: SimTime) -> bool {
        let mut findings = self.observer.checkers.findings.iter();
        findings.any(|finding| finding.violation.subject == Subject::Quorum && finding.at <= at)
    }

    /// Returns true if the controllers can refuse a node, since a step may have changed its password or its ACLs.
    fn may_refuse_nodes(&self, world: &World) -> bool {
        let mut configs = self.observer.cluster.nodes.values().filter_map(|proc| world.node_config(*proc));
        self.scenario.cluster.security.is_some()
            || configs.any(|config| config.given.contains_key("authorizer.class.name"))
    }

    /// Returns true if a step has given a node another address or listener.
    fn may_have_moved(&self, name: &str) -> bool {
        let changes = self.setting_changes.iter().filter(|(node, _)| node == name);
        let mut settings = changes.flat_map(|(_, changes)| changes.set.keys().chain(&changes.unset));
        self.addresses.contains_key(name) || settings.any(|setting| setting.contains("listener"))
    }
}

fn on_node(observation: Observation, node: &NodeDef) -> Violation {
    observation.on(if node.broker { Subject::Node(node.id) } else { Subject::Controller(node.id) })
}

/// Returns the base offset and the path of each segment of a log, the oldest first.
fn segments(files: Files<'_>, dir: &str) -> Vec<(i64, String)> {
    let names = files.list(dir).into_iter().flatten();
    names
        .filter_map(|name| Some((name.strip_suffix(".log")?.parse().ok()?, format!("{dir}/{name}"))))
        .collect()
}

fn batches(files: Files<'_>, segment: &str) -> Vec<Batch> {
    let content = Rope::from(Bytes::from(files.read(segment, 0).unwrap_or_default()));
    Batches::new(&content).map_while(Result::ok).collect()
}

/// Returns the age of a timestamp by the clock of a node, or zero if it is in the future.
fn age(world: &World, proc: ProcId, timestamp_ms: i64) -> Nanos {
    let millis = world.wall_ms(world.host_of(proc)).saturating_sub(timestamp_ms);
    Nanos(u64::try_from(millis).unwrap_or(0).saturating_mul(1_000_000))
}
