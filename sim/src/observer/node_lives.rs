//! Records what the checks of `runner::node_health` need to know of each node's past.

use std::collections::BTreeMap;
use std::sync::Arc;

use broker_core::config::NodeConfig;
use broker_core::event::Event;
use wire::{TopicPartition, Uuid};
use world::{NodeView, ProcEvent, ProcId, SimEventKind, SimTime};

use super::Role;
use super::subscriber::{Observed, Subscriber};

/// More free space than any single write of a node needs, in bytes.
const AMPLE_SPACE: u64 = 64 << 20;

#[derive(Clone, Debug, Default)]
pub(crate) struct NodeLives {
    /// In the order of their times.
    starts: Vec<NodeStart>,
    /// The log directories that Highwater's nodes have given up, each as a clause with the reason.
    pub lost_dirs: Vec<(ProcId, SimTime, String)>,
    pub halts: Vec<NodeHalt>,
    /// The last time at which a replica has deleted records.
    pub deletions: BTreeMap<(ProcId, TopicPartition), SimTime>,
    /// The last change of a setting, a partition or the active controller.
    pub changed_at: SimTime,
}

/// The start of one process of a node.
#[derive(Clone, Debug)]
pub(crate) struct NodeStart {
    proc: ProcId,
    pub at: SimTime,
    /// `None` for a real node.
    pub config: Option<Arc<NodeConfig>>,
    /// The time at which the process has opened its disk and its ports.
    pub running_at: Option<SimTime>,
    /// A broker is unfenced once it has caught up with the metadata and loaded its logs.
    pub unfenced_at: Option<SimTime>,
    /// The incarnation id with which an earlier process of a controller has registered.
    pub stale_registration: Option<Uuid>,
}

/// The end of a process that no step has ended.
#[derive(Clone, Debug)]
pub(crate) struct NodeHalt {
    pub proc: ProcId,
    pub at: SimTime,
    /// In the words of the node.
    pub reason: String,
    /// True if one of its disks has a size, and was nearly full.
    pub lacked_space: bool,
}

impl NodeLives {
    /// Returns the last start of a node up to a time.
    pub fn start(&self, proc: ProcId, at: SimTime) -> Option<&NodeStart> {
        self.starts_of(proc).rfind(|start| start.at <= at)
    }

    /// Returns the starts of a node, the earliest first.
    pub fn starts_of(&self, proc: ProcId) -> impl DoubleEndedIterator<Item = &NodeStart> {
        self.starts.iter().filter(move |start| start.proc == proc)
    }

    fn on_start(&mut self, id: i32, event: &Observed<'_>) {
        let views = event.cluster.nodes.values().filter_map(|proc| event.world?.node_view(*proc));
        let newest = views.map(|view| view.image()).max_by_key(|image| image.offset);
        let stale_registration = newest.and_then(|image| Some(image.controllers.get(&id)?.incarnation_id));

        let at = event.sim_event.at;
        let config = event.world.and_then(|world| world.node_config(event.proc)).cloned();
        self.starts.push(NodeStart {
            proc: event.proc,
            at,
            config,
            running_at: None,
            unfenced_at: None,
            stale_registration,
        });
    }

    fn on_halt(&mut self, reason: &str, event: &Observed<'_>) {
        let Some(world) = event.world else { return };
        let Some(config) = world.node_config(event.proc) else { return };
        let disk = world.disk(world.host_of(event.proc));
        let dirs = config.log_dirs.iter().chain([&config.metadata.dir]);
        let lacked_space = dirs.filter_map(|dir| disk.space(dir)).any(|space| space.usable < AMPLE_SPACE);

        let at = event.sim_event.at;
        self.halts.push(NodeHalt { proc: event.proc, at, reason: reason.to_owned(), lacked_space });
    }

    #[inline]
    fn on_node_event(&mut self, node_event: &Event, event: &Observed<'_>) {
        let at = event.sim_event.at;
        match node_event {
            Event::BrokerUnfenced { broker } => {
                // The controller may have unfenced a process that has ended meanwhile.
                let is_registered = |proc: &&ProcId| {
                    event.world.and_then(|world| world.node_view(**proc)).is_some_and(NodeView::is_registered)
                };
                let proc = event.cluster.nodes.get(broker).filter(is_registered);
                if let Some(start) = self.starts.iter_mut().rfind(|start| Some(&start.proc) == proc) {
                    start.unfenced_at.get_or_insert(at);
                }
            }
            Event::LogDirOffline { dir, reason } => {
                self.lost_dirs.push((event.proc, at, format!("{dir}: {reason}")));
            }
            Event::LogStartOffsetAdvanced { partition, .. } => {
                self.deletions.insert((event.proc, partition.clone()), at);
            }
            Event::ConfigChanged { .. }
            | Event::PartitionChanged { .. }
            | Event::ControllerActivated { .. } => {
                self.changed_at = at;
            }
            _ => {}
        }
    }
}

impl Subscriber for NodeLives {
    #[inline]
    fn on_event(&mut self, event: &Observed<'_>) {
        let Role::Node(id) = event.process.role else { return };
        match &event.sim_event.kind {
            SimEventKind::Proc(ProcEvent::Started { .. }) => self.on_start(id, event),
            SimEventKind::Proc(ProcEvent::Running) => {
                if let Some(start) = self.starts.iter_mut().rfind(|start| start.proc == event.proc) {
                    start.running_at = Some(event.sim_event.at);
                }
            }
            SimEventKind::Proc(ProcEvent::Halted { reason } | ProcEvent::OpenFailed { reason }) => {
                self.on_halt(reason, event);
            }
            SimEventKind::Node(node_event) => self.on_node_event(node_event, event),
            _ => {}
        }
    }
}
