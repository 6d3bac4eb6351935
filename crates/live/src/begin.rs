//! What comes before step 0: nodes serve, topics are made, clients start.

use client::admin::{AdminResult, Each, NewPartitions, NewTopic, TopicOptions};
use reports::Tone;
use sim::runner::build;
use sim::runner::play::Stop;
use sim::scenario::{Topic, TopicRequest, topic_requests};

use crate::ask::{PATIENTLY, ask};
use crate::nodes::State;
use crate::play::Live;
use crate::survey::Wanted;

/// How long a cluster may take until all brokers serve, and again until all topics have their full ISR. Java takes its
/// time on a busy machine.
const START_LIMIT: u64 = 180_000_000_000;

impl Live {
    /// Waits for the nodes, makes the topics, waits for their full ISR, starts the clients.
    pub(crate) fn begin(&mut self) -> Result<(), Stop> {
        let brokers = self.scenario.cluster.brokers();
        let serve = |live: &mut Live| {
            live.survey(&Wanted::default());
            let known = live.facts.brokers.as_ref();
            known.is_some_and(|known| brokers.iter().all(|id| known.contains(id))) || live.halted().is_some()
        };
        let up = self.watch(START_LIMIT, serve)?;
        if let Some(why) = self.halted() {
            return Err(Stop::Liveness(why));
        }
        if !up {
            return Err(Stop::Liveness("not all brokers were unfenced within 3 minutes".to_owned()));
        }
        self.make_topics()?;
        let origin = self.hear();
        self.player.observer.begin(origin);
        self.player.observer.tell(origin, "cluster", self.nodes.about(), Tone::Plain);
        for client in &self.scenario.clone().clients {
            for process in client.processes().iter().filter(|_| !client.later) {
                self.start_client(client, process)?;
            }
        }
        Ok(())
    }

    /// A node that ended by itself, and why.
    fn halted(&self) -> Option<String> {
        self.scenario.cluster.nodes.iter().find_map(|node| match self.nodes.state(&node.name) {
            State::Halted(why) | State::Crashed(why) => Some(format!("{} ended: {why}", node.name)),
            _ => None,
        })
    }

    fn make_topics(&mut self) -> Result<(), Stop> {
        let mut requests = topic_requests(&self.scenario.topics).into_iter();
        let mut made = Ok(());
        let asked = ask(
            self.nodes.network(),
            self.clock,
            build::bootstrap(&self.scenario),
            PATIENTLY,
            &mut |answer, admin, now| {
                made = match answer {
                    Some(AdminResult::Created(topics)) => first_error(&topics),
                    Some(AdminResult::Done(topics)) => first_error(&topics),
                    _ => Ok(()),
                };
                let options = TopicOptions::default();
                match requests.next().filter(|_| made.is_ok()) {
                    Some(TopicRequest::CreateTopics(topics)) => {
                        admin.create_topics(now, topics.iter().map(new_topic).collect(), false, options);
                    }
                    Some(TopicRequest::CreatePartitions { topic, count, assignment }) => {
                        admin.create_partitions(
                            now,
                            [(topic, NewPartitions { count, assignment })].into(),
                            options,
                        );
                    }
                    None => {}
                }
            },
        );
        asked.and(made).map_err(Stop::Liveness)?;
        let full = |live: &mut Live| {
            live.survey(&Wanted::default());
            live.scenario.topics.iter().all(|topic| {
                (0..topic.partitions).all(|partition| {
                    let state = live.player.observer.cluster.partitions.get(&(topic.name.clone(), partition));
                    state.is_some_and(|s| s.isr.len() == s.replicas.len() && s.leader >= 0)
                })
            })
        };
        match self.watch(START_LIMIT, full)? {
            true => Ok(()),
            false => Err(Stop::Liveness(
                "the declared topics did not have their full ISR within 3 minutes".to_owned(),
            )),
        }
    }
}

fn first_error<T>(topics: &Each<String, T>) -> Result<(), String> {
    let failed = topics.iter().find_map(|(name, result)| Some((name, result.as_ref().err()?)));
    failed.map_or(Ok(()), |(name, why)| Err(format!("topic {name}: {why}")))
}

fn new_topic(topic: &Topic) -> NewTopic {
    let placed = topic.assignment.is_some();
    NewTopic {
        name: topic.name.clone(),
        partitions: (!placed).then_some(topic.partitions),
        replication_factor: (!placed).then_some(topic.replication_factor),
        assignment: topic.assignment.clone().unwrap_or_default(),
        configs: topic.config.clone(),
    }
}
