//! Nodes that neither emit events nor show their state. An observer derives both from their frames and files.
//!
//! Apache Kafka's nodes are such nodes. Highwater's can be treated in the same way, which tests the observer.
//!
//! A scenario or a record names only versions of Kafka. The caller supplies the releases in [`ObservedNodes`], so a file
//! alone downloads and executes nothing.

use std::fmt;
use std::sync::Arc;

use broker_core::config::NodeConfig;
use broker_core::disk::Disk;
use broker_core::event::Event;
use broker_core::io::{Input, Output, Outputs};
use broker_core::node::Node;
use wire::Rope;
use wire::sans_io::{ConnId, Now};

use super::World;
use super::node_view::NodeView;
use super::process::ProcessFactory;
use super::program::node::Distribution;
use crate::disk::{FileChange, Files};
use crate::{ProcId, SimEventKind, SimTime};

/// Something that can be seen of a node from outside. Frames have no size prefix.
#[derive(Clone, Copy, Debug)]
pub enum Observation<'a> {
    /// A process begins, with whatever is on its disk now.
    Started(&'a Arc<NodeConfig>),
    Received(ConnId, &'a Rope),
    Sent(ConnId, &'a Rope),
    FilesChanged(&'a [FileChange]),
    /// The true event of one of Highwater's nodes. Only a test of the observer may use it.
    Reported(&'a Event),
}

/// Derives the events and the state of the nodes of one cluster. It cannot change them.
pub trait ClusterObserver: Send {
    /// Returns the events of `node` that follow from an observation. `files` are those of its disk.
    fn observe(
        &mut self,
        at: SimTime,
        node: i32,
        observation: Observation<'_>,
        files: Files<'_>,
    ) -> Vec<Event>;

    /// Returns the view of a node that has started.
    fn node(&self, id: i32) -> &dyn NodeView;

    fn box_clone(&self) -> Box<dyn ClusterObserver>;
}

impl Clone for Box<dyn ClusterObserver> {
    fn clone(&self) -> Box<dyn ClusterObserver> {
        self.box_clone()
    }
}

/// The request to run a scenario on observed nodes. It is no part of a scenario file.
#[derive(Clone)]
pub struct ObservedNodes {
    /// The release on which the nodes begin, or `None` for Highwater's own nodes.
    pub distribution: Option<Arc<dyn Distribution>>,
    /// The other releases, on which steps can start a node.
    pub later_distributions: Vec<Arc<dyn Distribution>>,
    /// Creates the observer of a cluster.
    pub new_observer: Arc<dyn Fn() -> Box<dyn ClusterObserver> + Send + Sync>,
}

impl ObservedNodes {
    /// Returns all releases, beginning with the one on which the nodes begin.
    pub fn distributions(&self) -> impl Iterator<Item = &Arc<dyn Distribution>> {
        self.distribution.iter().chain(&self.later_distributions)
    }

    pub fn distribution_named(&self, version: &str) -> Option<&Arc<dyn Distribution>> {
        self.distributions().find(|distribution| distribution.version() == version)
    }
}

impl fmt::Debug for ObservedNodes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("ObservedNodes")
            .field(&Vec::from_iter(self.distributions().map(|it| it.version())))
            .finish()
    }
}

/// The place of a process among the observers of the world.
#[derive(Clone, Copy, Debug)]
pub(super) struct ObservedAs {
    pub observer: usize,
    pub node_id: i32,
}

/// Lets an observed node of Highwater handle an input. Returns the input if it was a frame.
#[cold]
#[inline(never)]
pub(super) fn handle(
    node: &mut Node,
    now: Now,
    input: Option<Input>,
    disk: &mut dyn Disk,
    out: &mut Outputs,
) -> Option<Box<(ConnId, Rope)>> {
    let input = input?;
    let received =
        if let Input::Frame { conn, frame } = &input { Some(Box::new((*conn, frame.clone()))) } else { None };
    node.handle(now, input, disk, out);
    received
}

impl World {
    /// Hides the nodes of one cluster, none of which has started, behind an observer.
    pub fn add_observer(&mut self, observer: Box<dyn ClusterObserver>, nodes: &[ProcId]) {
        for node in nodes {
            let node_id = self.node_config(*node).expect("only a node can be observed").node_id;
            self.procs[node.0 as usize].observed_as =
                Some(ObservedAs { observer: self.observers.len(), node_id });
        }
        self.observers.push(observer);
    }

    pub fn has_observed_nodes(&self) -> bool {
        !self.observers.is_empty()
    }

    /// Returns the settings with which a node starts.
    pub fn node_config(&self, proc: ProcId) -> Option<&Arc<NodeConfig>> {
        match &self.procs[proc.0 as usize].spec.factory {
            ProcessFactory::Node(setup) => Some(&setup.config),
            _ => None,
        }
    }

    /// Tells the observer that a process of a node begins.
    pub(super) fn observe_start(&mut self, p: u32) {
        let proc = &self.procs[p as usize];
        let (Some(_), Some(config)) = (proc.observed_as, self.node_config(ProcId(p)).cloned()) else {
            return;
        };
        self.hosts[proc.host as usize].disk.take_changes();
        self.observe(p, Observation::Started(&config));
    }

    /// Shows the observer what has changed on a node's disk.
    pub(super) fn observe_disk(&mut self, p: u32) {
        let changes = self.hosts[self.procs[p as usize].host as usize].disk.take_changes();
        if !changes.is_empty() {
            self.observe(p, Observation::FilesChanged(&changes));
        }
    }

    /// Shows the observer the step that one of Highwater's nodes has taken, and removes the node's own events.
    #[cold]
    #[inline(never)]
    pub(super) fn observe_step(&mut self, p: u32, received: Option<Box<(ConnId, Rope)>>) {
        if let Some((conn, frame)) = received.as_deref() {
            self.observe(p, Observation::Received(*conn, frame));
        }
        self.observe_disk(p);
        let mut outputs = std::mem::take(&mut self.procs[p as usize].out.items);
        for output in &outputs {
            match output {
                Output::Event(event) => self.observe(p, Observation::Reported(event)),
                Output::Send { conn, frame } if frame.len() >= 4 => {
                    let mut body = frame.clone();
                    body.advance(4);
                    self.observe(p, Observation::Sent(*conn, &body));
                }
                _ => {}
            }
        }
        outputs.retain(|output| !matches!(output, Output::Event(_)));
        self.procs[p as usize].out.items = outputs;
    }

    /// Does nothing for a process without an observer.
    pub(super) fn observe(&mut self, p: u32, observation: Observation<'_>) {
        let proc = &self.procs[p as usize];
        let Some(ObservedAs { observer, node_id }) = proc.observed_as else { return };
        let files = Files { disk: &self.hosts[proc.host as usize].disk, chunks: &self.chunks };
        for event in self.observers[observer].observe(self.now, node_id, observation, files) {
            self.emit(Some(ProcId(p)), SimEventKind::Node(event));
        }
    }
}
