//! The state of a process, and of a node's registration, disk, processor and clock.

use account::{CauseKind, Setting};
use broker_core::node::{Node, NodeState};
use wire::ErrorCode;
use wire::sans_io::Nanos;
use world::{FaultKind, ProcId, ProcState};

use super::network::{LONG_QUEUE, size};
use super::{Chain, Inspector, span};
use crate::run::{How, NodeTraffic};

/// A disk with less room than this has refused a write of the usual maximum size.
const NO_ROOM: u64 = 1 << 20;
/// The error of a clock below which it is not worth a mention.
const USUAL_SKEW: Nanos = Nanos::from_secs(1);

impl Inspector<'_> {
    /// Describes a process that is down, paused or launching.
    pub(super) fn not_running(&self, proc: ProcId) -> Option<Chain> {
        let name = self.name(proc);
        let past = self.past(proc);
        let state = |kind, state: &str| Chain::new(kind, format!("{name} {state}")).about(name);

        Some(match (self.world.state(proc), past.end().map(|end| end.how)) {
            (ProcState::Running | ProcState::Stopping, _) => return None,
            (ProcState::Paused, _) => state(CauseKind::Paused, "is paused").since(past.paused_at()),
            (ProcState::Starting, _) => self.since_its_end(proc, CauseKind::Starting, "is starting"),
            (_, None) => {
                state(CauseKind::NotStarted, "has not been started").setting(Setting::new("start", "later"))
            }
            (_, Some(How::Exited)) => state(CauseKind::Exited, "has finished its work and exited"),
            (_, Some(How::Failed))
                if let Some(chain) = past.failure.as_ref().and_then(|it| it.state.clone()) =>
            {
                chain
            }
            _ => self.since_its_end(proc, CauseKind::Down, "is down"),
        })
    }

    /// Describes a state through which a process passes between its last end and its next full service.
    pub(super) fn since_its_end(&self, proc: ProcId, kind: CauseKind, state: &str) -> Chain {
        let name = self.name(proc);
        Chain::new(kind, format!("{name} {state}"))
            .about(name)
            .since(self.past(proc).end().map(|end| end.from))
    }

    /// Describes a node that does not handle requests.
    pub(super) fn not_serving(&self, proc: ProcId) -> Option<Chain> {
        self.not_running(proc).or_else(|| {
            let node = self.world.node(proc)?;
            let is_listening = node.listeners().any(|(_, listener)| !listener.controller);
            match node.state() {
                NodeState::Starting => Some(self.startup(proc, node)),
                NodeState::Stopping if node.replicas().is_none() || !is_listening => {
                    Some(self.since_its_end(proc, CauseKind::Stopping, "is shutting down"))
                }
                _ => None,
            }
        })
    }

    /// Describes a broker whose followers do not run. They do not wait for its registration.
    pub(super) fn not_replicating(&self, proc: ProcId) -> Option<Chain> {
        let Some(node) = self.world.node(proc).filter(|node| node.state() == NodeState::Starting) else {
            return self.not_serving(proc);
        };
        self.not_running(proc).or_else(|| match node.has_started_replicas() {
            true => None,
            false => self.log_recovery(proc, node).or_else(|| self.not_serving(proc)),
        })
    }

    /// Describes a broker that may neither lead nor be in an ISR.
    pub(super) fn not_eligible(&self, id: i32) -> Option<Chain> {
        let proc = self.node_proc(id)?;
        let name = self.name(proc);
        self.not_serving(proc).or_else(|| match self.image()?.broker(id) {
            None => Some(Chain::new(CauseKind::Unregistered, format!("{name} is not registered"))),
            Some(broker) if broker.fenced => {
                let reason = (self.no_controller_response(proc, NodeTraffic::Session))
                    .or_else(|| self.refused_by_controller(proc))
                    .or_else(|| self.short_session(proc));
                Some(Chain::new(CauseKind::Fenced, format!("{name} is fenced")).about(name).because(reason))
            }
            Some(broker) => (broker.in_controlled_shutdown)
                .then(|| self.since_its_end(proc, CauseKind::Stopping, "is in controlled shutdown")),
        })
    }

    /// Describes what a broker's lifecycle waits for before the broker is unfenced.
    fn startup(&self, proc: ProcId, node: &Node) -> Chain {
        let awaits_controller = || {
            let no_session = self.no_controller_response(proc, NodeTraffic::Session);
            let reason = no_session.or_else(|| self.no_controller_for(proc))?;
            let state = "cannot finish its start without the controller";
            Some(self.since_its_end(proc, CauseKind::AwaitsController, state).because(reason))
        };
        (self.refused_by_controller(proc))
            .or_else(awaits_controller)
            .or_else(|| self.log_recovery(proc, node))
            .unwrap_or_else(|| {
                self.since_its_end(proc, CauseKind::Starting, "is starting, and is still fenced")
            })
    }

    /// Describes the error in the controller's last response to a broker.
    fn refused_by_controller(&self, proc: ProcId) -> Option<Chain> {
        let error = self.world.node(proc)?.lifecycle_error()?;
        let refusal = format!("is refused by the controller with {}", error.name());
        if error != ErrorCode::DUPLICATE_BROKER_REGISTRATION {
            return Some(self.since_its_end(proc, CauseKind::RegistrationRefused, &refusal));
        }

        let state = format!("{refusal} until the session of its previous process has expired");
        Some(self.since_its_end(proc, CauseKind::OldSession, &state).setting(self.session_timeout()))
    }

    fn session_timeout(&self) -> Setting {
        self.node_setting(self.quorum_leader(), "broker.session.timeout.ms")
    }

    fn short_session(&self, proc: ProcId) -> Option<Chain> {
        let config = self.world.node(proc)?.config();
        let text = "its heartbeats are further apart than its session lasts";
        (config.lifecycle.heartbeat_interval >= config.controller.session_timeout)
            .then(|| Chain::new(CauseKind::ShortSession, text).setting(self.session_timeout()))
    }

    fn log_recovery(&self, proc: ProcId, node: &Node) -> Option<Chain> {
        let replicas = node.replicas()?;
        let state = match replicas.recovery() {
            Some(it) => format!(
                "is unavailable while it recovers {} of logs after an unclean shutdown",
                size(it.bytes)
            ),
            None if replicas.is_loading() => "is loading its logs".to_owned(),
            None => return None,
        };
        Some(self.since_its_end(proc, CauseKind::LogRecovery, &state))
    }

    /// Describes a log directory that has failed in a node's present or last incarnation.
    pub(super) fn offline_dir(&self, proc: ProcId) -> Option<Chain> {
        let name = self.name(proc);
        let reason = self.past(proc).offline_dir.as_ref()?;
        let chain = Chain::new(CauseKind::LogDirOffline, format!("on {name}, {reason}"));
        Some(chain.about(name).because(self.broken_disk(proc)))
    }

    /// Describes a disk on which operations fail.
    pub(super) fn broken_disk(&self, proc: ProcId) -> Option<Chain> {
        let mut faults = self.history.faults_of(proc).filter(|it| it.breaks_disk() && it.until.is_none());
        let Some(fault) = faults.rfind(|it| it.how != How::Disk(FaultKind::LyingSync)) else {
            return self.full_disk(proc);
        };
        let chain = Chain::new(CauseKind::DiskFault, self.history.describe(&fault));
        Some(chain.about(self.name(proc)).since(fault.from))
    }

    fn full_disk(&self, proc: ProcId) -> Option<Chain> {
        let name = self.name(proc);
        let cluster = &self.scenario.cluster;
        let disk = self.world.disk(self.world.host_of(proc));
        let dirs = cluster.log_dirs(cluster.nodes.iter().find(|node| node.name == name)?);

        let mut spaces = dirs.iter().filter_map(|dir| disk.space(dir));
        let total = size(spaces.find(|it| it.usable < NO_ROOM.min(it.total / 2))?.total);
        let text = format!("the logs of {name} have filled its disk of {total}");
        Some(
            Chain::new(CauseKind::DiskFull, text)
                .about(name)
                .setting(Setting::new("cluster.host.disk", total)),
        )
    }

    pub(super) fn slow_disk(&self, proc: ProcId) -> Option<Chain> {
        let name = self.name(proc);
        let disk = self.world.disk(self.world.host_of(proc));
        let faults = self.history.faults_of(proc).rev().filter(|it| it.until.is_none() && it.is_harmful());

        faults.into_iter().find_map(|fault| {
            let started = disk.started_faults().find(|it| How::Disk(it.kind) == fault.how)?;
            let text = format!("on the disk of {name}, {}", started.kind);
            Some(Chain::new(CauseKind::SlowDisk, text).about(name).since(fault.from))
        })
    }

    /// Describes a broker that applies new metadata late, because it syncs a file for each partition that it takes over.
    pub(super) fn slow_takeover(&self, broker: ProcId) -> Option<Chain> {
        let name = self.name(broker);
        self.world.node(broker)?.replicas()?.is_taking_over().then(|| {
            let text =
                format!("{name} takes over its partitions one by one, and waits for its disk each time");
            let fsync = Setting::new("cluster.host.fsync", self.scenario.cluster.host.fsync);
            Chain::new(CauseKind::LeaderDisk, text).about(name).setting(fsync).because(self.slow_disk(broker))
        })
    }

    /// Describes a node whose requests wait for its processor.
    pub(super) fn busy_node(&self, proc: ProcId) -> Option<Chain> {
        let name = self.name(proc);
        let cost = &self.scenario.cluster.host;
        let waiting = self.world.waiting_inputs(proc);

        (waiting as u64 * (cost.request.0 + cost.per_kib.0) >= LONG_QUEUE.0).then(|| {
            let text = format!("{waiting} requests wait for {name}, which needs {} for each", cost.request);
            let setting = Setting::new("cluster.host.request", cost.request);
            Chain::new(CauseKind::BusyNode, text).about(name).setting(setting)
        })
    }

    pub(super) fn clock_skew(&self, proc: ProcId) -> i64 {
        self.world.clock_skew(self.world.host_of(proc))
    }

    pub(super) fn wrong_clock(&self, proc: ProcId) -> Option<Chain> {
        let name = self.name(proc);
        let skew = self.clock_skew(proc);
        let side = if skew > 0 { "ahead" } else { "behind" };

        (skew.unsigned_abs() >= USUAL_SKEW.0).then(|| {
            let text = format!("the clock of {name} is {} {side}", span(Nanos(skew.unsigned_abs())));
            Chain::new(CauseKind::WrongClock, text).about(name).since(self.past(proc).clock_set_at)
        })
    }
}
