//! Highwater's own nodes, as threads of this process.

use std::path::Path;
use std::sync::Arc;

use broker_core::event::Event;
use broker_core::node::NewCluster;
use scenario::Scenario;
use server::network::Network;
use server::{Cluster, NodeError, NodeFailure, NodeSpec, Observer, Phase};
use sim::build;
use sim::observer::narrator;
use sim::runner::environment::EnvironmentError;
use world::{ProcId, SimEventKind};

use crate::nodes::{NodeState, Nodes};
use crate::processes::EventSender;
use crate::{LiveError, NodeKind};

pub(crate) struct HighwaterNodes(pub Arc<Cluster>);

impl HighwaterNodes {
    /// Starts the scenario's nodes, with the configuration that they have in the simulator.
    pub(crate) fn start(
        scenario: &Scenario,
        seed: u64,
        events: &EventSender,
    ) -> Result<HighwaterNodes, LiveError> {
        let (id, voters) = (build::cluster_id(seed).to_text(), build::initial_voters(scenario, seed));
        let mut nodes = Vec::new();
        for node in &scenario.cluster.nodes {
            nodes.push(NodeSpec {
                name: node.name.clone(),
                broker: node.broker,
                config: build::parsed_config(scenario, node)?,
                cluster: NewCluster { id: id.clone(), voters: voters.clone().filter(|_| node.voter) },
            });
        }
        let names = nodes.iter().map(|node| node.name.clone()).collect();
        let cluster = Cluster::from_nodes(nodes, events.clock, Some(forward_events(names, events.clone())))?;
        Ok(HighwaterNodes(Arc::new(cluster)))
    }
}

/// Forwards the events that the timeline and expectations use, but not frequent ones such as appends.
fn forward_events(names: Vec<String>, events: EventSender) -> Observer {
    Arc::new(move |name: &str, event: &Event| {
        let is_used = narrator::node_event(event).is_some()
            || narrator::event_name(event).is_some()
            || narrator::internal_change(event).is_some();
        if let Some(index) = names.iter().position(|known| known == name).filter(|_| is_used) {
            events.send(ProcId(index as u32), SimEventKind::Node(event.clone()));
        }
    })
}

fn process_error(error: NodeError) -> EnvironmentError {
    EnvironmentError::Process(Box::new(error))
}

impl Nodes for HighwaterNodes {
    fn kind(&self) -> NodeKind {
        NodeKind::Highwater
    }

    fn description(&self) -> String {
        "real nodes of Highwater".to_owned()
    }

    fn start(&self, name: &str) -> Result<(), EnvironmentError> {
        self.0.start_no_wait(name).map_err(process_error)
    }

    fn kill(&self, name: &str) -> Result<(), EnvironmentError> {
        self.0.kill(name).map_err(process_error)
    }

    fn power_off(&self, name: &str) -> Result<(), EnvironmentError> {
        self.0.power_off(name).map_err(process_error)
    }

    fn stop(&self, name: &str) -> Result<(), EnvironmentError> {
        self.0.stop(name).map_err(process_error)
    }

    fn pause(&self, name: &str) -> Result<(), EnvironmentError> {
        self.0.pause(name).map_err(process_error)
    }

    fn resume(&self, name: &str) -> Result<(), EnvironmentError> {
        self.0.resume(name).map_err(process_error)
    }

    fn state(&self, name: &str) -> NodeState {
        let status = self.0.status().into_iter().find(|node| *node.name == *name);
        match status.map(|node| node.phase) {
            None | Some(Phase::Down) => NodeState::Down,
            Some(Phase::Starting) => NodeState::Starting,
            Some(Phase::Running | Phase::Fenced) => NodeState::Up,
            Some(Phase::Stopping) => NodeState::Stopping,
            Some(Phase::Paused) => NodeState::Paused,
            Some(Phase::Failed(failure @ NodeFailure::Assertion(_))) => {
                NodeState::Crashed(failure.to_string())
            }
            Some(Phase::Failed(failure)) => NodeState::Halted(failure.to_string()),
        }
    }

    fn is_launching(&self, _: &str) -> bool {
        false
    }

    fn network(&self) -> &Arc<Network> {
        self.0.network()
    }

    fn dir(&self) -> &Path {
        self.0.dir()
    }
}
