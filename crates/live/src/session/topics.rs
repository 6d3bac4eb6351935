//! Creates topics with admin requests, and waits until clients can use them.

use std::sync::Arc;

use broker_core::metadata::{PartitionRegistration, TopicImage};
use scenario::{NodeDef, Topic};
use sim::runner::environment::{ClusterProbe, ConditionInputs, Environment};
use wire::sans_io::{Endpoint, Nanos};
use world::ProcState;

use super::engine::Engine;
use super::environment::{SessionEnvironment, Turn};
use super::error::{StepError, StepErrorKind, parse_json};
use crate::admin::AdminSession;

/// The admin client gives up before the step does, since its error says more.
const ADMIN_SETTINGS: &[(&str, &str)] =
    &[("default.api.timeout.ms", "25000"), ("request.timeout.ms", "25000")];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum IfExists {
    Fail,
    /// A topic with as many partitions and replicas is left as it is.
    Keep,
}

pub(super) fn parse(engine: &Engine, json: &str) -> Result<Topic, StepError> {
    let fragment = parse_json(json)?;
    let topic = fragment.topic(&engine.scenario);
    topic.map_err(|mistake| StepError::diagnosed(StepErrorKind::Malformed, &fragment, mistake))
}

pub(super) fn create(engine: &Engine, topics: &[Topic], if_exists: IfExists) -> Result<(), StepError> {
    let mut turn = Turn::take(engine);
    let nodes = &engine.scenario.cluster.nodes;
    // The admin client would wait for its whole timeout if it chose a paused broker.
    await_state(&mut turn, "a paused broker was not fenced", |env| {
        let is_paused =
            |name| env.process(name).is_some_and(|proc| env.process_state(proc) == ProcState::Paused);
        !nodes.iter().any(|node| env.snapshot.is_unfenced(node.id) && is_paused(&node.name))
    })?;
    let mut missing = Vec::new();
    for topic in topics {
        match turn.env.snapshot.image.topics.topic_named(&topic.name) {
            Some(existing) => check_existing(topic, existing, if_exists)?,
            None => missing.push(topic.clone()),
        }
    }
    if !missing.is_empty() {
        send_requests(&mut turn, missing)?;
    }
    await_state(&mut turn, "the topic exists, but its replicas were not in sync", |env| {
        topics.iter().all(|topic| is_ready(env, topic))
    })
}

fn check_existing(topic: &Topic, existing: &TopicImage, if_exists: IfExists) -> Result<(), StepError> {
    let (name, partitions) = (&topic.name, existing.partitions.len());
    let replicas = existing.partitions.values().next().map_or(0, |partition| partition.replicas.len());
    if if_exists == IfExists::Fail {
        return Err(StepError::failed(format!("the topic {name} exists already")));
    }
    if (partitions, replicas) != (topic.partitions as usize, topic.replication_factor as usize) {
        return Err(StepError::failed(format!(
            "the topic {name} exists already with {partitions} partitions and {replicas} replicas, not {} and {}",
            topic.partitions, topic.replication_factor
        )));
    }
    Ok(())
}

/// Runs the admin client on a thread of its own, so that a shutdown need not wait for it.
fn send_requests(turn: &mut Turn<'_>, topics: Vec<Topic>) -> Result<(), StepError> {
    let Turn { runner, env } = turn;
    let engine = env.engine;
    if env.snapshot.quorum().is_none() {
        return Err(StepError::failed("no controller is running"));
    }
    let serving = engine.nodes().filter(|(node, _)| is_serving(env, node));
    let bootstrap = serving.map(|(_, port)| Endpoint::new("localhost", port)).collect();
    // The copy has no faults, so a cut of the lab host does not apply.
    let network = Arc::new(engine.cluster.network().without(&[]));
    let admin = AdminSession {
        network,
        clock: engine.clock,
        bootstrap,
        settings: ADMIN_SETTINGS,
        security: engine.cluster.security().own_client_settings(),
    };
    let builder = std::thread::Builder::new().name("topic-maker".to_owned());
    let thread = builder.spawn(move || admin.create_topics(&topics));
    let thread = thread.map_err(|error| StepError::failed(format!("cannot start a thread: {error}")))?;
    runner.run_until(env, u64::MAX, |_, _| thread.is_finished())?;
    thread
        .join()
        .map_err(|_| StepError::failed("the admin client stopped on an assertion"))?
        .map_err(StepError::failed)
}

fn await_state(
    Turn { runner, env }: &mut Turn<'_>,
    problem: &str,
    holds: impl Fn(&SessionEnvironment<'_>) -> bool,
) -> Result<(), StepError> {
    let (timeout, inputs) = (
        SessionEnvironment::STARTUP_TIMEOUT,
        ConditionInputs { offsets: true, ..ConditionInputs::metadata() },
    );
    let deadline = env.engine.now() + Nanos(timeout.0);
    match env.advance(runner, deadline, &inputs, |_, env| holds(env))? {
        true => Ok(()),
        false => Err(StepError::failed(format!("{problem} within {timeout}"))),
    }
}

fn is_serving(env: &SessionEnvironment<'_>, node: &NodeDef) -> bool {
    env.is_running(node) && env.snapshot.is_unfenced(node.id)
}

/// Returns whether all serving brokers know a topic, and its partitions have leaders and their serving replicas in sync.
fn is_ready(env: &SessionEnvironment<'_>, topic: &Topic) -> bool {
    let (snapshot, name) = (&env.snapshot, topic.name.as_str());
    let nodes = env.engine.scenario.cluster.nodes.iter();
    let serving: Vec<i32> = nodes.filter(|node| is_serving(env, node)).map(|node| node.id).collect();
    let is_known_to = |broker: &i32| {
        let known = snapshot.nodes.get(broker).and_then(|node| node.image.topics.topic_named(name));
        known.is_some_and(|known| known.partitions.len() >= topic.partitions as usize)
    };
    let is_in_sync = |(index, partition): (&i32, &PartitionRegistration)| {
        let mut replicas = partition.replicas.iter().filter(|replica| serving.contains(replica));
        snapshot.leader(name, *index).is_some()
            && replicas.all(|id| partition.isr.contains(id) && snapshot.replica(*id, name, *index).is_some())
    };
    serving.iter().all(is_known_to)
        && snapshot
            .image
            .topics
            .topic_named(name)
            .is_some_and(|topic| topic.partitions.iter().all(is_in_sync))
}
