//! What comes before step 0: nodes start, topics are made, clients start.

use std::sync::Arc;

use reports::Tone;

use super::build;
use super::expectation::Clock;
use super::play::{Player, Stop};
use super::topic_maker::TopicMaker;
use crate::scenario::{Client, LAB};
use crate::world::{Between, Make, ProcId, ProcSpec, SimTime, Stage, WorkCost, World};

/// How long a cluster may take until all brokers are unfenced and all declared topics have their full ISR.
const START_LIMIT: u64 = 60_000_000_000;

/// The first line of the timeline describes each topic up to this many, and counts them above it.
const MAX_TOPICS_NAMED: usize = 8;

impl Player {
    /// What the cluster promises depends on its features as well.
    pub fn note_features(&mut self, world: &World) {
        let nodes = self.scenario.cluster.nodes.iter();
        let images = nodes.filter_map(|n| Some(world.node(world.proc(&n.name)?)?.image()));
        if let Some(newest) = images.max_by_key(|image| image.offset) {
            self.observer.features(newest);
        }
    }

    /// Starts the nodes, makes the topics, waits for their full ISR, starts the clients.
    pub async fn begin(&mut self, stage: &mut Stage) -> Result<(), Stop> {
        for node in &self.scenario.clone().cluster.nodes {
            let proc = stage.world().proc(&node.name).expect("a node of this scenario");
            self.observer.node(proc, &node.name, node.id);
            self.verb(stage.start(proc).await, "start")?;
        }
        let limit = stage.world().now() + wire::drive::Nanos(START_LIMIT);
        let up =
            self.advance(stage, limit, Clock::Events, |player, world| player.all_brokers_serve(world))?;
        if !up {
            return Err(Stop::Liveness("not all brokers were unfenced within 60 s of the start".to_owned()));
        }
        self.make_topics(stage, limit).await?;
        let origin = stage.world().now();
        self.observer.begin(origin);
        if let Some(reel) = self.observer.camera.reel() {
            stage.world_mut().start_tape(reel.keeps_bytes);
        }
        self.note_features(stage.world());
        self.changed_at = origin;
        let summary = self.summary();
        self.observer.tell(origin, "cluster", summary, Tone::Plain);
        for client in &self.scenario.clone().clients {
            for process in client.processes() {
                self.add_client(stage, client, &process);
                if !client.later {
                    let proc = stage.world().proc(&process).expect("it was just added");
                    self.verb(stage.start(proc).await, "start")?;
                }
            }
        }
        Ok(())
    }

    fn summary(&self) -> String {
        let cluster = &self.scenario.cluster;
        let count = |n: usize, what: &str| format!("{n} {what}{}", if n == 1 { "" } else { "s" });
        let mut text = format!(
            "{}, {}",
            count(cluster.brokers().len(), "broker"),
            count(cluster.controllers().len(), "controller")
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

    fn all_brokers_serve(&self, world: &World) -> bool {
        self.scenario.cluster.nodes.iter().filter(|n| n.broker).all(|n| {
            let node = world.proc(&n.name).and_then(|p| world.node(p));
            node.is_some_and(|n| n.state() == broker_core::node::NodeState::Running)
        })
    }

    async fn make_topics(&mut self, stage: &mut Stage, limit: SimTime) -> Result<(), Stop> {
        if self.scenario.topics.is_empty() {
            return Ok(());
        }
        let to = build::bootstrap(&self.scenario).swap_remove(0);
        let maker = TopicMaker::new(&self.scenario.topics, to);
        let spec = ProcSpec {
            name: "topic-maker".to_owned(),
            host: LAB.to_owned(),
            start: Between::exactly(wire::drive::Nanos::ZERO),
            cost: WorkCost::NONE,
            make: Make::Machine(Arc::new(move |_| Box::new(maker.clone()))),
        };
        let proc = stage.world_mut().add_proc(spec);
        self.verb(stage.start(proc).await, "start")?;
        self.advance(stage, limit, Clock::Events, |_, world| {
            world.machine::<TopicMaker>(proc).is_some_and(|m| m.done.is_some())
        })?;
        let done = stage.world().machine::<TopicMaker>(proc).and_then(|m| m.done.clone());
        match done {
            Some(Ok(())) => {}
            Some(Err(why)) => return Err(Stop::Liveness(why)),
            None => {
                return Err(Stop::Liveness(
                    "the declared topics were not made within 60 s of the start".to_owned(),
                ));
            }
        }
        self.verb(stage.kill(proc).await, "kill")?;
        let full = self.advance(stage, limit, Clock::Events, |player, _| {
            player.scenario.topics.iter().all(|t| {
                let states = player
                    .observer
                    .cluster
                    .partitions
                    .range((t.name.clone(), 0)..(t.name.clone(), t.partitions));
                states.len() == t.partitions as usize
                    && states.into_iter().all(|(_, s)| s.isr.len() == s.replicas.len() && s.leader >= 0)
            })
        })?;
        if full {
            Ok(())
        } else {
            Err(Stop::Liveness(
                "the declared topics did not have their full ISR within 60 s of the start".to_owned(),
            ))
        }
    }

    pub(super) fn add_client(&mut self, stage: &mut Stage, client: &Client, process: &str) -> ProcId {
        let first = (self.observer.made(process), self.observer.transactions(process));
        let make = build::client_make(&self.scenario, client, process, first);
        let world = stage.world_mut();
        let proc = match world.proc(process) {
            // Another incarnation goes on with the next message.
            Some(proc) => {
                world.set_make(proc, make);
                proc
            }
            None => {
                world.add_host(process);
                world.add_proc(ProcSpec::of_client(process, process, make))
            }
        };
        self.observer.client(proc, process, client);
        proc
    }
}
