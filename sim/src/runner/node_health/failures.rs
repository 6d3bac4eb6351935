//! `NoUnexplainedHalt`, `NoUncaughtException` and `LogDirStaysOnline`: a node, or a part of it, fails only because of a
//! fault that it has suffered. The rules use the faults and the times, and never the words of a node.

use checkers::{Checker, Observation};
use history::run::{Fault, How, LinkFaultKind};
use scenario::{NodeDef, parse_kafka_version};
use wire::sans_io::Nanos;
use world::program::node::NodeFailure;
use world::{FaultKind, ProcId, SimTime, World};

use super::on_node;
use crate::observer::node_lives::NodeStart;
use crate::runner::ScenarioRunner;

/// The time after a fault in which a request can still fail: the default of `request.timeout.ms`.
pub(super) const AFTERMATH: Nanos = Nanos::from_secs(30);
/// The time in which a controller reads its disk and joins the quorum. No event marks the end of that.
const CONTROLLER_STARTUP: Nanos = Nanos::from_secs(10);

/// A failure, with what its node was doing.
#[derive(Clone, Copy, Debug)]
pub(super) struct Incident {
    failure: NodeFailure,
    pub at: SimTime,
    /// The start of the process that has failed.
    pub started_at: SimTime,
    pub is_starting: bool,
    /// The last earlier start that has succeeded, or zero.
    good_start_at: SimTime,
}

impl ScenarioRunner {
    /// Reports the failures in the selected cluster that no fault explains.
    pub(in crate::runner) fn check_node_failures(&mut self, world: &World) {
        let lives = &self.observer.node_lives;
        if !world.has_observed_nodes() && lives.lost_dirs.is_empty() && lives.halts.is_empty() {
            return;
        }

        let scenario = self.scenario.clone();
        for node in &scenario.cluster.nodes {
            let Some(proc) = world.proc(&node.name) else { continue };
            for (incident, message) in self.incidents(world, node, proc) {
                if self.is_explained(world, node, proc, incident) {
                    continue;
                }

                let (checker, action) = match incident.failure {
                    NodeFailure::Halt => (Checker::NoUnexplainedHalt, "halted"),
                    NodeFailure::LostLogDir => (Checker::LogDirStaysOnline, "took a log directory offline"),
                    NodeFailure::Uncaught { .. } => {
                        (Checker::NoUncaughtException, "had an uncaught exception")
                    }
                };
                let message = scenario.secrets.hide_known(&message);
                let text =
                    format!("{} {action}, and no fault of that node explains it: {message}", node.name);
                let violation = on_node(Observation::new(checker, text), node);
                let at = incident.at.max(self.observer.origin);
                self.observer.report_broken_guarantee(at, world.now(), violation);
            }
        }
    }

    /// Returns true if healing the faults and starting a node need not bring it back.
    pub(in crate::runner) fn is_left_broken(&self, world: &World, node: &NodeDef) -> bool {
        if self.not_joined.contains(&node.name)
            || self.addresses.contains_key(&node.name)
            || self.is_reconfigured(node)
            || self.may_refuse_nodes(world)
        {
            return true;
        }

        // A broker that an operator has unregistered does not register again while it runs.
        let Some(proc) = world.proc(&node.name) else { return true };
        if world.node_view(proc).is_some_and(|it| it.is_registered() && it.image().broker(node.id).is_none())
        {
            return true;
        }

        // A node that cannot start halts again after each restart.
        let mut incidents = self.incidents(world, node, proc).into_iter().map(|(incident, _)| incident);
        let last_halt = incidents.rfind(|incident| incident.failure == NodeFailure::Halt);
        self.is_starting(node, proc, world.now())
            && last_halt.is_some_and(|halt| self.is_explained(world, node, proc, halt))
    }

    /// Returns the failures of a node, each with its message.
    fn incidents(&self, world: &World, node: &NodeDef, proc: ProcId) -> Vec<(Incident, String)> {
        let lives = &self.observer.node_lives;
        let lost_dirs = lives.lost_dirs.iter().filter(|(own, ..)| *own == proc);
        let lost_dirs = lost_dirs.map(|(_, at, text)| (NodeFailure::LostLogDir, *at, text.clone()));
        let logged = world.logged_errors(proc).into_iter();
        let logged = logged.filter_map(|error| Some((error.failure?, error.at, error.message)));

        // A cluster that does not start has a failure of its own.
        let has_begun = self.observer.origin > SimTime::ZERO;
        let halts = lives.halts.iter().filter(|halt| halt.proc == proc && has_begun);
        let halts = halts.map(|halt| (NodeFailure::Halt, halt.at, halt.reason.clone()));

        let incident = |(failure, at, message)| {
            let started_at = lives.start(proc, at).map_or(SimTime::ZERO, |start| start.at);
            let good_start_at =
                self.good_start_before(node, proc, started_at).map_or(SimTime::ZERO, |it| it.at);
            let is_starting = self.is_starting(node, proc, at);
            (Incident { failure, at, started_at, is_starting, good_start_at }, message)
        };
        lost_dirs.chain(logged).chain(halts).map(incident).collect()
    }

    fn is_starting(&self, node: &NodeDef, proc: ProcId, at: SimTime) -> bool {
        let start = self.observer.node_lives.start(proc, at);
        start.and_then(|start| end_of_startup(node, start)).is_none_or(|end| at <= end)
    }

    /// Returns the last start before a time whose process has outlived its startup.
    fn good_start_before(&self, node: &NodeDef, proc: ProcId, time: SimTime) -> Option<&NodeStart> {
        let is_cut_short = |start: &NodeStart, end: SimTime| {
            let mut faults = self.observer.outages.history.faults_of(proc);
            faults.any(|fault| fault.ends_process() && start.at < fault.from && fault.from <= end)
        };
        let mut earlier = self.observer.node_lives.starts_of(proc).filter(|start| start.at < time);
        earlier.rfind(|start| end_of_startup(node, start).is_some_and(|end| !is_cut_short(start, end)))
    }

    /// Returns true if a step has given a process other settings than those with which its node last ran.
    fn has_new_settings(&self, node: &NodeDef, proc: ProcId, incident: Incident) -> bool {
        let own = self.observer.node_lives.start(proc, incident.at).and_then(|start| start.config.as_ref());
        let good = self.good_start_before(node, proc, incident.started_at).and_then(|it| it.config.as_ref());
        self.is_reconfigured(node) && own.zip(good).is_none_or(|(own, good)| own.given != good.given)
    }

    fn is_reconfigured(&self, node: &NodeDef) -> bool {
        self.setting_changes.iter().any(|(name, changes)| *name == node.name && !changes.is_empty())
    }

    fn is_explained(&self, world: &World, node: &NodeDef, proc: ProcId, incident: Incident) -> bool {
        let history = &self.observer.outages.history;
        let of_links = world.procs().flat_map(|peer| history.faults_between(proc, peer));
        if history.faults_of(proc).chain(of_links).any(|fault| explains(&fault, incident)) {
            return true;
        }

        // A node may refuse the settings or the release that a step has given it.
        if incident.is_starting
            && (self.has_new_settings(node, proc, incident) || was_downgraded(world, proc))
        {
            return true;
        }

        match incident.failure {
            NodeFailure::Uncaught { .. } => self.is_metadata_broken(incident.at),
            // A disk with a size can be full.
            NodeFailure::LostLogDir => {
                let disk = world.disk(world.host_of(proc));
                let mut dirs = world.node_config(proc).into_iter().flat_map(|config| &config.log_dirs);
                dirs.any(|dir| disk.space(dir).is_some())
            }
            NodeFailure::Halt => {
                let mut halts = self.observer.node_lives.halts.iter();
                halts.any(|halt| (halt.proc, halt.at) == (proc, incident.at) && halt.lacked_space)
                    // A node can notice that the quorum has lost metadata shortly before the checkers do.
                    || self.is_metadata_broken(incident.at + AFTERMATH)
                    || self.was_kept_from_registering(world, (node, proc), incident)
            }
        }
    }
}

/// Returns `None` for a process that has not come that far.
fn end_of_startup(node: &NodeDef, start: &NodeStart) -> Option<SimTime> {
    if node.broker { start.unfenced_at } else { Some(start.running_at? + CONTROLLER_STARTUP) }
}

/// Returns true if a fault of a node, or of one of its links, can have caused its failure.
fn explains(fault: &Fault, incident: Incident) -> bool {
    let ended_within = |span: Nanos| fault.until.is_none_or(|until| incident.at <= until + span);
    let has_hit_process = ended_within(incident.at.since(incident.started_at));
    let is_halt = incident.failure == NodeFailure::Halt;
    // A start that has succeeded since shows that the files do not halt the node.
    let reads_remains =
        |left_at: SimTime| incident.is_starting && (!is_halt || incident.good_start_at < left_at);

    fault.from <= incident.at
        && match fault.how {
            // A shutdown closes files and interrupts threads that are still at work.
            How::Stopped => ended_within(Nanos::ZERO),
            // Each later start reads what these have left on the disk.
            How::PowerLost | How::NewDisk => reads_remains(fault.from),
            // Damaged bytes can be read at any later time.
            How::Disk(FaultKind::BitFlip(..) | FaultKind::LyingSync) => true,
            // An IO error halts the process that gets it, or the start that finds its half-written files.
            How::Disk(_) => {
                fault.destroys_data()
                    && (!is_halt || has_hit_process || fault.until.is_some_and(reads_remains))
            }
            // A node resolves the names in its settings when it starts.
            How::Link(LinkFaultKind::Unresolved, _) if is_halt => incident.is_starting && has_hit_process,
            How::Paused | How::Link(..) | How::Intercepted(_) | How::Obstructed(..) => {
                incident.failure == NodeFailure::Uncaught { is_of_network: true } && ended_within(AFTERMATH)
            }
            // Kafka promises to recover from the end of its process.
            How::Killed | How::Failed | How::Exited => false,
        }
}

fn was_downgraded(world: &World, proc: ProcId) -> bool {
    let launches = world.node_log(proc).into_iter().flat_map(|log| &log.launches);
    !launches.map(|(version, _)| parse_kafka_version(version)).is_sorted()
}

#[cfg(test)]
mod tests {
    use history::RunHistory;
    use scenario::ClusterId;
    use world::{ProcEvent, SimEventKind};

    use super::*;

    #[test]
    fn a_fault_explains_only_its_kind_of_failure_at_its_time() {
        let second = |seconds| SimTime::ZERO + Nanos::from_secs(seconds);
        let mut history = RunHistory::default();
        history.on_event(second(10), ProcId(0), ClusterId::FIRST, &SimEventKind::Proc(ProcEvent::Paused));
        history.on_event(second(20), ProcId(0), ClusterId::FIRST, &SimEventKind::Proc(ProcEvent::Resumed));
        let mut fault = history.faults_of(ProcId(0)).next().unwrap();

        let timeout = NodeFailure::Uncaught { is_of_network: true };
        let bug = NodeFailure::Uncaught { is_of_network: false };
        for (how, failure, at, is_starting, expected) in [
            (How::Paused, timeout, 9, false, false),
            (How::Paused, timeout, 21, false, true),
            (How::Paused, timeout, 51, false, false),
            (How::Paused, bug, 21, false, false),
            (How::Paused, NodeFailure::LostLogDir, 21, false, false),
            (How::Stopped, bug, 11, false, true),
            (How::Stopped, bug, 21, true, false),
            (How::PowerLost, NodeFailure::LostLogDir, 21, true, true),
            (How::PowerLost, NodeFailure::LostLogDir, 21, false, false),
            (How::Killed, NodeFailure::LostLogDir, 21, true, false),
            (How::Killed, NodeFailure::Halt, 21, true, false),
            (How::Paused, NodeFailure::Halt, 21, false, false),
            (How::PowerLost, NodeFailure::Halt, 21, true, true),
            (How::PowerLost, NodeFailure::Halt, 51, true, false),
            (How::Disk(FaultKind::WriteError), NodeFailure::Halt, 21, false, true),
            (How::Disk(FaultKind::WriteError), NodeFailure::Halt, 51, false, false),
        ] {
            fault.how = how;
            // The node has started well at 0 s and at 30 s.
            let good_start_at = second(if at < 30 { 0 } else { 30 });
            let started_at = second(at - 5);
            let incident = Incident { failure, at: second(at), started_at, is_starting, good_start_at };
            assert_eq!(explains(&fault, incident), expected, "{how:?}, {incident:?}");
        }
    }
}
