//! Why a disk, a host's network interface or a load balancer keeps a process waiting.

use account::plain::byte_size;
use account::{CauseKind, Setting};
use broker_core::node::Node;
use wire::ApiKey;
use wire::sans_io::Nanos;
use world::{FaultKind, ProcId, SimTime};

use super::{Chain, Diagnosis, span};
use crate::run::{Fault, How, LinkFaultKind, Recovery};

/// The length from which a queue can be the reason for an outage.
const LONG_QUEUE: Nanos = Nanos::from_millis(20);
/// A disk with less room than this has refused a write of the usual maximum size.
const NO_ROOM: u64 = 1 << 20;

impl Diagnosis<'_> {
    pub(super) fn slow_disk(&self, proc: ProcId) -> Option<Chain> {
        let disk = self.world.disk(self.world.host_of(proc));
        self.slow_disk_faults(proc).filter(|it| it.until.is_none()).find_map(|fault| {
            let (name, started) =
                (self.name(proc), disk.started_faults().find(|it| How::Disk(it.kind) == fault.how)?);
            let chain = Chain::new(CauseKind::SlowDisk, format!("on the disk of {name}, {}", started.kind))
                .about(name);
            Some(chain.because_of(self.step_if(fault.step)))
        })
    }

    /// Explains a broker that applies new metadata late, because it syncs a file for each partition that it takes over.
    pub(super) fn slow_takeover(&self, broker: ProcId) -> Option<Chain> {
        if !self.world.node(broker)?.replicas()?.is_taking_over() {
            return None;
        }

        let name = self.name(broker);
        let text = format!("{name} takes over its partitions one by one, and waits for its disk each time");
        let chain = Chain::new(CauseKind::LeaderDisk, text).about(name);
        Some(match self.slow_disk(broker) {
            Some(reason) => chain.because(reason),
            None => chain
                .setting(Setting::new("cluster.host.fsync", self.scenario.cluster.host.fsync.to_string())),
        })
    }

    /// Explains the slowest of two nodes' disks and the network between them.
    pub(super) fn slowest_part(&self, a: ProcId, b: ProcId) -> Option<Chain> {
        let write_time = |fault: Fault| match fault.how {
            How::Disk(FaultKind::Slow(time)) if fault.until.is_none() => Some(time.high),
            _ => None,
        };
        let disk = |proc| (self.slow_disk_faults(proc).find_map(write_time), self.slow_disk(proc));
        let delay =
            self.history.faults_between(a, b).filter(|it| it.until.is_none()).map(|it| it.delay).max();

        let parts = [(delay, self.slow_network(a, b)), disk(b), disk(a)];
        parts.into_iter().filter(|(_, chain)| chain.is_some()).max_by_key(|(delay, _)| *delay)?.1
    }

    pub(super) fn disk_slow_since(&self, proc: ProcId, since: SimTime) -> Option<Chain> {
        Some(self.fault(self.slow_disk_faults(proc).find(|it| it.until >= Some(since))?))
    }

    fn slow_disk_faults(&self, proc: ProcId) -> impl Iterator<Item = Fault> {
        self.history.faults_of(proc).rev().filter(|it| matches!(it.how, How::Disk(_)) && it.is_harmful())
    }

    pub(super) fn full_disk(&self, proc: ProcId) -> Option<Chain> {
        let (name, cluster, disk) =
            (self.name(proc), &self.scenario.cluster, self.world.disk(self.world.host_of(proc)));
        let dirs = cluster.log_dirs(cluster.nodes.iter().find(|node| node.name == name)?);
        let space =
            dirs.iter().filter_map(|dir| disk.space(dir)).find(|it| it.usable < NO_ROOM.min(it.total / 2))?;
        let chain = Chain::new(
            CauseKind::DiskFull,
            format!("the logs of {name} have filled its disk of {}", size(space.total)),
        )
        .about(name);
        Some(match self.past(proc).disk_size {
            Some(step) => chain.because(self.step(step)),
            None => chain
                .setting(Setting::new("cluster.host.disk", size(space.total)))
                .perhaps_because(self.running_reassignment()),
        })
    }

    pub(super) fn log_recovery(&self, proc: ProcId, node: &Node) -> Option<Chain> {
        let (name, replicas) = (self.name(proc), node.replicas()?);
        let text = match replicas.recovery() {
            Some(recovery) => {
                format!(
                    "{name} is unavailable while it recovers {} of logs after an unclean shutdown",
                    size(recovery.bytes)
                )
            }
            None if replicas.is_loading() => format!("{name} is loading its logs"),
            None => return None,
        };
        let repeated = self.past(proc).recovery.filter(|it| it.attempt > 1 && replicas.recovery().is_some());
        let Some(Recovery { attempt, duration, .. }) = repeated else {
            return Some(self.after_restart(proc, CauseKind::LogRecovery, text));
        };

        let again = format!(
            "the recovery takes {} and begins anew with each start, and {name} was ended during it {}",
            span(duration),
            if attempt == 2 { "once".to_owned() } else { format!("{} times", attempt - 1) }
        );
        let reason = self.after_restart(proc, CauseKind::RecoveryRestarted, again);
        Some(Chain::new(CauseKind::LogRecovery, text).about(name).because(reason))
    }

    pub(super) fn saturated_host(&self, proc: ProcId) -> Option<Chain> {
        let (name, wait) = (self.name(proc), self.world.bandwidth_wait(self.world.host_of(proc))?);
        let (queue, verb) = (wait.sending, "send").max((wait.receiving, "receive"));
        (queue >= LONG_QUEUE).then(|| {
            let text = format!(
                "{name} has more to {verb} than its bandwidth allows, and its traffic queues for {}",
                span(queue)
            );
            let chain = Chain::new(CauseKind::Bandwidth, text).about(name);
            let load = self.running_reassignment().or_else(|| self.returning_broker());
            chain
                .setting(Setting::new("cluster.host.bandwidth", format!("{}/s", size(wait.bytes_per_second))))
                .perhaps_because(load)
        })
    }

    fn running_reassignment(&self) -> Option<Chain> {
        let mut partitions = self.image()?.topics.iter().flat_map(|topic| topic.partitions.values());
        let step = partitions
            .any(|it| it.is_reassigning())
            .then(|| self.command(ApiKey::AlterPartitionReassignments))??;
        Some(
            Chain::new(CauseKind::Reassignment, "a reassignment is copying replicas".to_owned())
                .because(step),
        )
    }

    /// Explains a broker that is copying what it has missed while it was away.
    fn returning_broker(&self) -> Option<Chain> {
        let states = self.cluster.partitions.values();
        let mut absent = states.flat_map(|state| state.replicas.iter().filter(|id| !state.isr.contains(id)));
        absent.find_map(|id| {
            let proc = self
                .node_proc(*id)
                .filter(|proc| self.past(*proc).end().is_some_and(|end| end.until.is_some()))?;
            let text = format!("{} is copying the records that it lacks", self.name(proc));
            self.not_running(proc).is_none().then(|| self.after_restart(proc, CauseKind::CatchingUp, text))
        })
    }

    pub(super) fn forgotten_connection(&self, from: ProcId, to: ProcId) -> Option<Chain> {
        let connection = self.world.forgotten_connections(from).into_iter().find(|it| it.peer == to)?;
        let (name, timeout) = (self.name(from), connection.idle_timeout);
        let text = format!(
            "a load balancer has forgotten the idle connection of {name} to {}, and drops its data silently",
            self.name(to)
        );
        let chain = Chain::new(CauseKind::IdleTimeout, text)
            .about(name)
            .setting(Setting::new("idle_timeout", scenario::Duration(timeout.0)));
        let step = [(from, to), (to, from)].into_iter().find_map(|(from, to)| {
            let ((a, b), links) = (self.hosts(from, to), self.world.links());
            let is_changed = links.spec(a, b).idle_timeout != links.initial(a, b).idle_timeout;
            self.link_step(from, to, LinkFaultKind::Changed).filter(|_| is_changed)
        });
        Some(chain.perhaps_because(step))
    }

    /// Explains a node whose requests wait for its processor.
    pub(super) fn busy_node(&self, proc: ProcId) -> Option<Chain> {
        let (name, cost) = (self.name(proc), &self.scenario.cluster.host);
        let waiting = self.world.waiting_inputs(proc);
        (waiting as u64 * (cost.request.0 + cost.per_kib.0) >= LONG_QUEUE.0).then(|| {
            let text = format!("{waiting} requests wait for {name}, which needs {} for each", cost.request);
            Chain::new(CauseKind::BusyNode, text)
                .about(name)
                .setting(Setting::new("cluster.host.request", cost.request))
        })
    }
}

/// Formats a number of bytes as a scenario does.
fn size(bytes: u64) -> String {
    byte_size(bytes).replace(' ', "")
}
