//! The phase before the first step: nodes start, topics are created, clients start.
//!
//! Time 0 is the moment at which every declared topic has its full ISR. The add-on then starts the dependencies, such as
//! databases, and the other clients start when those are ready.

mod replica_logs;
pub(super) mod topic_maker;

use account::Tone;
use scenario::{Client, ClusterId};
use wire::sans_io::Nanos;
use world::{ProcId, ProcSpec, ProcState, World};

use super::addons::{AddonError, Phase};
use super::environment::capabilities;
use super::environment::{ClusterProbe, ConditionInputs, Environment, ProcessAction};
use super::steps::intercepts::selects_node_requests_by_topic;
use super::{RunFailure, ScenarioRunner};
use crate::build;

/// The first line of the timeline describes each topic up to this many, and counts them above it.
const MAX_TOPICS_NAMED: usize = 8;

impl ScenarioRunner {
    /// Starts the nodes, creates the topics, waits until they are served, and starts the clients.
    pub async fn begin<E: Environment>(&mut self, env: &mut E) -> Result<(), RunFailure> {
        let scenario = self.scenario.clone();
        self.addons.check_allowed(&scenario).map_err(RunFailure::expectation)?;
        if let Some(support) = self.addons.nodes.as_ref().and_then(|nodes| nodes.support()) {
            capabilities::check(&scenario, &support).map_err(RunFailure::expectation)?;
        }
        capabilities::check(&scenario, env).map_err(RunFailure::expectation)?;
        if let Some(stage) = env.simulator().filter(|_| selects_node_requests_by_topic(&scenario)) {
            stage.world_mut().track_follower_sessions();
        }
        for id in self.cluster_ids() {
            self.select(id);
            self.start_nodes(env).await?;
        }
        for id in self.cluster_ids() {
            self.select(id);
            self.await_cluster(env).await?;
        }
        self.select(ClusterId::FIRST);
        let origin = env.now();
        self.observer.start(origin);
        if let Some(stage) = env.simulator() {
            self.begin_film(stage.world_mut());
        }
        let needs_intercepts = self.expects_intercepts || super::uses_intercepts(&scenario);
        if let Some(stage) = env.simulator().filter(|_| needs_intercepts) {
            stage.world_mut().enable_intercepts();
        }
        self.changed_at = origin;
        self.for_each_cluster(|runner| {
            runner.update_features(env);
            let summary = runner.scenario.cluster.label(&runner.cluster_summary());
            runner.observer.add_entry_of_kind(
                account::EntryKind::Layout,
                origin,
                "cluster",
                summary,
                Tone::Plain,
            );
        });
        self.begin_invariants(env);
        self.start_clients(env).await
    }

    async fn start_clients<E: Environment>(&mut self, env: &mut E) -> Result<(), RunFailure> {
        self.run_addon(env, Phase::Start).await?;

        let scenario = self.scenario.clone();
        for client in scenario.clients.iter().filter(|client| !scenario.is_dependency(client)) {
            for process in client.processes() {
                let proc = self.prepare_client(env, client, &process);
                if !client.starts_later {
                    start(env, proc).await?;
                }
            }
        }
        Ok(())
    }

    async fn start_nodes<E: Environment>(&mut self, env: &mut E) -> Result<(), RunFailure> {
        for node in &self.scenario.clone().cluster.nodes {
            let proc = env.probe().process(&node.name).expect("an environment has a process for each node");
            self.observer.register_node(proc, &node.name, node.id);
            // An environment may have to start its nodes in order to allocate their ports.
            if env.probe().process_state(proc) == ProcState::Down && !node.starts_later {
                start(env, proc).await?;
            }
        }
        Ok(())
    }

    /// Waits for the brokers, creates the declared topics and waits for their full ISR and their logs.
    async fn await_cluster<E: Environment>(&mut self, env: &mut E) -> Result<(), RunFailure> {
        let (deadline, inputs) = (env.now() + Nanos(E::STARTUP_TIMEOUT.0), ConditionInputs::metadata());
        let scenario = self.scenario.clone();
        let timeout = |problem: &str| {
            let problem = scenario.cluster.label(problem);
            let seconds = E::STARTUP_TIMEOUT.0 / 1_000_000_000;
            Err(RunFailure::Liveness(format!("{problem} within {seconds} s of the start")))
        };
        let ready = env.advance(self, deadline, &inputs, |runner, probe| {
            let has_failed = || probe.world().is_some_and(|world| runner.failed_start(world).is_some());
            probe.brokers_ready(&runner.scenario) || probe.startup_failure().is_some() || has_failed()
        })?;
        let of_addon = || self.failed_start(env.probe().world()?).map(RunFailure::liveness);
        if let Some(failure) = env.probe().startup_failure().or_else(of_addon) {
            return Err(failure);
        }
        if !ready {
            return timeout("not all brokers were unfenced");
        }
        if self.scenario.topics.is_empty() && self.scenario.cluster.declared_acls().is_none() {
            return Ok(());
        }
        env.create_topics(self, deadline).await?;
        if !env.advance(self, deadline, &inputs, |runner, _| runner.topics_have_full_isr())? {
            return timeout("the declared topics did not have their full ISR");
        }
        self.await_replica_logs(env)
    }

    /// Describes a node of an add-on that has ended before the cluster was ready.
    pub(super) fn failed_start(&self, world: &World) -> Option<AddonError> {
        self.addons.nodes.as_ref()?.failed_start(world)
    }

    fn topics_have_full_isr(&self) -> bool {
        self.scenario.topics.iter().all(|topic| {
            let keys = (topic.name.clone(), 0)..(topic.name.clone(), topic.partitions);
            let mut states = self.observer.cluster.partitions.range(keys);
            states.len() == topic.partitions as usize
                && states.all(|(_, state)| state.isr.len() == state.replicas.len() && state.leader >= 0)
        })
    }

    /// Passes the cluster's feature levels to the checkers, since guarantees depend on them. Only simulated nodes expose
    /// their metadata image.
    pub(super) fn update_features<E: Environment>(&mut self, env: &mut E) {
        let Some(world) = env.simulator().map(|stage| stage.world()) else { return };
        let nodes = self.scenario.cluster.nodes.iter();
        let images = nodes.filter_map(|node| Some(world.node_view(world.proc(&node.name)?)?.image()));
        if let Some(newest) = images.max_by_key(|image| image.offset) {
            self.observer.features(newest);
        }
    }

    fn cluster_summary(&self) -> String {
        let cluster = &self.scenario.cluster;
        let count = |n: usize, noun: &str| format!("{n} {noun}{}", if n == 1 { "" } else { "s" });
        let mut text = format!(
            "{}, {}",
            count(cluster.initial_brokers().len(), "broker"),
            count(
                cluster.nodes.iter().filter(|node| node.controller && !node.starts_later).count(),
                "controller"
            )
        );
        let topics = &self.scenario.topics;
        if topics.len() > MAX_TOPICS_NAMED {
            let partitions: usize = topics.iter().map(|topic| topic.partitions as usize).sum();
            return format!("{text}; {} topics with {partitions} partitions", topics.len());
        }
        for topic in topics {
            text.push_str(&format!(
                "; {}: {}, replication factor {}",
                topic.name,
                count(topic.partitions as usize, "partition"),
                topic.replication_factor
            ));
        }
        text
    }

    /// Prepares the next incarnation of a client's process, which continues with the next message and transaction.
    pub(super) fn prepare_client<E: Environment>(
        &mut self,
        env: &mut E,
        client: &Client,
        process: &str,
    ) -> ProcId {
        if !self.scenario.has_named_clusters() {
            return self.prepare_local_client(env, client, process);
        }
        self.in_cluster(self.cluster_of_process(client, process), |runner| {
            // A consumer can have other topics in this cluster.
            let scenario = runner.scenario.clone();
            let client = scenario.clients.iter().find(|known| known.name == client.name).unwrap_or(client);
            runner.prepare_local_client(env, client, process)
        })
    }

    fn prepare_local_client<E: Environment>(
        &mut self,
        env: &mut E,
        client: &Client,
        process: &str,
    ) -> ProcId {
        let factory = if client.program().is_some() {
            let addon = self.client_addon().expect("a caller that allows programs supplies their add-on");
            addon.factory(self, client, process)
        } else {
            let first = (self.observer.messages_created(process), self.observer.transactions(process));
            build::process_factory(&self.scenario, client, process, first)
        };
        let proc = match env.probe().process(process) {
            Some(proc) => {
                env.set_factory(proc, factory);
                proc
            }
            None => env.add_process(ProcSpec::with_factory(process, process, factory)),
        };
        self.observer.client(proc, process, client);
        proc
    }
}

pub(super) async fn start<E: Environment>(env: &mut E, proc: ProcId) -> Result<(), RunFailure> {
    env.control(proc, ProcessAction::Start).await.map_err(|error| RunFailure::in_verb("start", error))
}
