//! Records what the checks of `runner::node_health` need to know of each node's past.

use std::collections::BTreeMap;

use broker_core::event::Event;
use wire::{TopicPartition, Uuid};
use world::{ProcEvent, ProcId, SimEventKind, SimTime};

use super::Role;
use super::subscriber::{Observed, Subscriber};

#[derive(Clone, Debug, Default)]
pub(crate) struct NodeLives {
    /// In the order of their times.
    starts: Vec<NodeStart>,
    /// The log directories that Highwater's nodes have given up, each as a clause with the reason.
    pub lost_dirs: Vec<(ProcId, SimTime, String)>,
    /// The last time at which a replica has deleted records.
    pub deletions: BTreeMap<(ProcId, TopicPartition), SimTime>,
    /// The last change of a setting, a partition or the active controller.
    pub changed_at: SimTime,
}

/// The start of one process of a node.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NodeStart {
    proc: ProcId,
    pub at: SimTime,
    /// A broker is unfenced once it has caught up with the metadata and loaded its logs.
    pub unfenced_at: Option<SimTime>,
    /// The incarnation id with which an earlier process of a controller has registered.
    pub stale_registration: Option<Uuid>,
}

impl NodeLives {
    /// Returns the last start of a node up to a time.
    pub fn start(&self, proc: ProcId, at: SimTime) -> Option<&NodeStart> {
        self.starts.iter().rfind(|start| start.proc == proc && start.at <= at)
    }

    fn on_start(&mut self, id: i32, event: &Observed<'_>) {
        let views = event.cluster.nodes.values().filter_map(|proc| event.world?.node_view(*proc));
        let newest = views.map(|view| view.image()).max_by_key(|image| image.offset);
        let stale_registration = newest.and_then(|image| Some(image.controllers.get(&id)?.incarnation_id));

        let at = event.sim_event.at;
        self.starts.push(NodeStart { proc: event.proc, at, unfenced_at: None, stale_registration });
    }

    #[inline]
    fn on_node_event(&mut self, node_event: &Event, event: &Observed<'_>) {
        let at = event.sim_event.at;
        match node_event {
            Event::BrokerUnfenced { broker } => {
                let proc = event.cluster.nodes.get(broker);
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
            SimEventKind::Node(node_event) => self.on_node_event(node_event, event),
            _ => {}
        }
    }
}
