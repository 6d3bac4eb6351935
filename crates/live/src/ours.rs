//! Highwater's own nodes, in this process.

use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::Sender;

use broker_core::config::NodeConfig;
use broker_core::event::Event;
use broker_core::node::NewCluster;
use server::network::Network;
use server::{Clock, Cluster, GivenNode, NodeFailure, Observer, Phase};
use sim::mutants;
use sim::runner::{build, narrator};
use sim::scenario::{NodeDef, Scenario, node_config};
use sim::world::{Happened, ProcId, SimTime, What};

use crate::nodes::{Nodes, State};

/// A cluster of Highwater's nodes.
pub(crate) struct Ours(Cluster);

impl Ours {
    /// Starts the scenario's nodes, with the configuration that they have in the simulator.
    pub(crate) fn start(
        scenario: &Scenario,
        seed: u64,
        clock: Clock,
        tell: &Sender<Happened>,
    ) -> Result<Ours, String> {
        let voters = build::first_voters(scenario, seed);
        let given = |node: &NodeDef| {
            let mut config = NodeConfig::parse(&node_config(scenario, node))
                .map_err(|why| format!("{}: {why}", node.name))?;
            config.mutants = mutants::of_nodes(&scenario.cluster.mutants);
            let id = build::cluster_id(seed).to_text();
            let cluster = NewCluster { id, voters: voters.clone().filter(|_| node.voter) };
            Ok(GivenNode { name: node.name.clone(), broker: node.broker, config, cluster })
        };
        let nodes = scenario.cluster.nodes.iter().map(given).collect::<Result<Vec<_>, String>>()?;
        let names = nodes.iter().map(|node| node.name.clone()).collect();
        let observer = observer(names, clock, tell.clone());
        Cluster::of(nodes, clock, Some(observer)).map(Ours).map_err(|why| why.to_string())
    }
}

/// Passes on what the timeline and expectations know of; appends and watermarks go on all the time.
fn observer(names: Vec<String>, clock: Clock, tell: Sender<Happened>) -> Observer {
    Arc::new(move |name: &str, event: &Event| {
        let is_told = narrator::node_event(event).is_some()
            || narrator::named(event).is_some()
            || narrator::internal_change(event).is_some();
        let proc = names.iter().position(|known| known == name).filter(|_| is_told);
        if let Some(proc) = proc {
            let what = What::Node(event.clone());
            let at = SimTime(clock.mono().0);
            // At the end nobody listens any more.
            tell.send(Happened { at, proc: Some(ProcId(proc as u32)), frame: None, what }).ok();
        }
    })
}

impl Nodes for Ours {
    fn start(&self, name: &str) -> Result<(), String> {
        self.0.begin(name).map_err(|e| e.to_string())
    }

    fn kill(&self, name: &str) -> Result<(), String> {
        self.0.kill(name).map_err(|e| e.to_string())
    }

    fn stop(&self, name: &str) -> Result<(), String> {
        self.0.stop(name).map_err(|e| e.to_string())
    }

    fn pause(&self, name: &str) -> Result<(), String> {
        self.0.pause(name).map_err(|e| e.to_string())
    }

    fn resume(&self, name: &str) -> Result<(), String> {
        self.0.resume(name).map_err(|e| e.to_string())
    }

    fn state(&self, name: &str) -> State {
        let status = self.0.status().into_iter().find(|node| *node.name == *name);
        match status.map(|node| node.phase) {
            None | Some(Phase::Down) => State::Down,
            Some(Phase::Failed(why @ NodeFailure::Assertion(_))) => State::Crashed(why.to_string()),
            Some(Phase::Failed(why)) => State::Halted(why.to_string()),
            Some(Phase::Paused) => State::Paused,
            Some(_) => State::Up,
        }
    }

    fn has_begun(&self, _: &str) -> bool {
        true
    }

    fn network(&self) -> &Arc<Network> {
        self.0.network()
    }

    fn dir(&self) -> &Path {
        self.0.dir()
    }

    fn speak(&self) -> bool {
        true
    }

    fn about(&self) -> String {
        "real nodes of Highwater".to_owned()
    }
}
