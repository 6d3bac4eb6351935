//! The changes that address the causes of an outage.

use reports::{Cause, OutageReport};
use scenario::{BROKER_PORT, Client, ClientKind, ClusterId, Scenario, Step, Verb};

use super::change::{StepEdit, step_name};
use super::{Change, MIN_ISR, SAFE_REPLICAS, Scope, finding, remedy, replicas};
use crate::trial::Remedy;

/// Returns the candidate remedies for an outage, the most promising first.
pub fn candidates(scenario: &Scenario, outage: &OutageReport) -> Vec<Remedy> {
    let own = outage.partitions.first().map(|partition| scenario.split_name(partition).0);
    for_chain(scenario, outage.causes(), own, outage.root())
}

/// Returns the remedies for a chain of causes, those in the cluster `own` first. `origin` is the cause that a report
/// names, which need not be the end of the chain.
pub(super) fn for_chain(
    scenario: &Scenario,
    causes: &[Cause],
    own: Option<ClusterId>,
    origin: Option<&Cause>,
) -> Vec<Remedy> {
    let root = causes.last().and_then(|cause| cause.step.as_ref());
    let edit_root = |edit| remedy(scenario, &[Change::Step { path: root?.path.clone(), edit }]);
    let mut all = Vec::new();
    let ends_session =
        ["leader_session", "follower_session", "member_session", "log_recovery", "transaction_timeout"];
    if causes.iter().any(|cause| ends_session.contains(&cause.kind)) {
        all.extend(edit_root(StepEdit::StopInsteadOfKill));
    }
    all.extend(edit_root(StepEdit::AwaitIsr));
    let mut views: Vec<Scenario> = scenario.clusters().map(|it| scenario.seen_from(it.id)).collect();
    views.sort_by_key(|view| Some(view.cluster.id) != own);
    for view in &views {
        // A change near the root removes more of the chain.
        let rules = causes.iter().rev().map(|cause| (cause, for_cause(view, cause)));
        for (cause, changes) in rules.chain(causes.iter().map(|cause| (cause, to_default(view, cause)))) {
            // A step may have set the value, and then only the cause shows it.
            let is_in_effect = |change: &Change| matches!(change, Change::Set { name, value: Some(value), .. } if setting(cause) == (name, value));
            all.extend(changes.filter(|it| !it.iter().any(is_in_effect)).and_then(|it| remedy(view, &it)));
        }
    }
    all.extend(edit_root(StepEdit::KeepSettings));

    // An earlier step may only have made the last one harmful, as the start of a move does the removal of its throttle.
    let steps = origin.and_then(|cause| cause.step.as_ref()).into_iter().chain(root);
    for step in steps.filter(|step| is_decision(&scenario.steps, &step.path)) {
        let text = format!("without {}", step_name(&step.path));
        let removal = remedy(scenario, &[Change::Step { path: step.path.clone(), edit: StepEdit::Remove }]);
        all.extend(removal.map(|it| Remedy { text, ..it }));
    }
    all
}

/// Returns the name and the value of a cause's setting. Each is empty if there is none.
fn setting(cause: &Cause) -> (&str, &str) {
    cause.setting.as_deref().map(|it| it.split_once('=').unwrap_or((it, ""))).unwrap_or_default()
}

/// Returns whether a step is an operator's decision, as opposed to a fault.
fn is_decision(steps: &[Step], path: &[usize]) -> bool {
    steps.iter().filter(|step| Some(&step.index) == path.first()).any(|step| match &step.verb {
        Verb::Repeat(repeat) => is_decision(&repeat.steps, &path[1..]),
        verb => matches!(verb, Verb::Command(_) | Verb::Stop(..)),
    })
}

fn for_cause(scenario: &Scenario, cause: &Cause) -> Option<Vec<Change>> {
    let ((name, value), actor) = (setting(cause), cause.actor.as_deref().unwrap_or_default());
    let number = value.parse::<u64>().ok();
    let times = |factor: u64| number.map(|it| it.saturating_mul(factor).min(i32::MAX as u64));
    let owner = scenario.clients.iter().find(|client| client.processes().iter().any(|name| name == actor));
    let scope_of = |client: &Client| Scope::Client(client.name.clone());
    let (nodes, topic, client) = (Scope::Nodes, Scope::Topic(actor.to_owned()), owner.map(scope_of));
    let in_group = |name: &str, value: &str| {
        let group = group_of(owner?)?;
        let members = scenario.clients.iter().filter(|client| group_of(client) == Some(group));
        Some(members.map(|client| scope_of(client).set(name, value)).collect())
    };
    let (host, partitions) = (&scenario.cluster.host, scenario.topics.iter().map(|it| it.partitions as u32));
    Some(match (cause.kind, name) {
        ("leader_session" | "follower_session" | "old_session", _) => {
            vec![nodes.set(name, 3000), nodes.set("broker.heartbeat.interval.ms", 500)]
        }
        ("no_quorum", _) => vec![Change::Controllers(SAFE_REPLICAS)],
        ("follower_lag", _) => vec![nodes.set(name, 5000)],
        ("initial_rebalance_delay", _) => vec![nodes.set(name, 0)],
        ("log_recovery", _) => vec![nodes.set("num.recovery.threads.per.data.dir", 8)],
        ("no_topic", "auto.create.topics.enable") => vec![nodes.set(name, true)],
        ("recreated", "auto.create.topics.enable") => vec![nodes.set(name, false)],
        // The topic does not exist yet, so the setting still counts.
        ("too_few_brokers", _) => {
            vec![nodes.set(name, number?.min(scenario.cluster.initial_brokers().len() as u64))]
        }
        ("only_replica" | "below_min_isr", _) => {
            let count = SAFE_REPLICAS.max(replicas(scenario, actor)? + 1);
            vec![Change::Reassign { topic: actor.to_owned(), count }]
        }
        ("member_session", "session.timeout.ms") => in_group(name, "10000")?,
        ("member_busy", _) => in_group("group.protocol", "consumer")?,
        ("poll_interval", _) => in_group(name, &times(10)?.to_string())?,
        ("long_poll", "max.poll.records") => in_group(name, "1")?,
        ("first_position", "auto.offset.reset") => in_group(name, "earliest")?,
        ("transaction_timeout", _) => vec![client?.set(name, (number? / 10).max(10_000))],
        ("transaction_timed_out", _) => vec![client?.set(name, 900_000)],
        ("no_response", _) => vec![client?.set(name, 5000)],
        ("idle_timeout", _) => {
            vec![client?.set("connections.max.idle.ms", wire::duration::parse(value)?.as_millis() / 2)]
        }
        ("request_too_large", _) => vec![client?.set(name, times(16)?)],
        ("too_large", _) => vec![topic.set(name, times(16)?)],
        ("retention", _) => vec![topic.set(name, number?.checked_mul(100)?)],
        ("invalid_timestamp" | "old_timestamps", _) => {
            vec![topic.set("message.timestamp.type", "LogAppendTime")]
        }
        ("reassignment", _) => {
            let edit = StepEdit::Throttle(host.bandwidth? / 4);
            scenario.steps.iter().map(|step| edit.of(step)).collect()
        }
        // All replicas together then fill at most half of a disk.
        ("disk_full", _) => vec![
            nodes.set("log.retention.bytes", (host.disk? / 4).checked_div(partitions.sum::<u32>().into())?),
            nodes.set("log.segment.bytes", 1 << 20),
            nodes.set("log.retention.check.interval.ms", 1000),
            nodes.set("log.segment.delete.delay.ms", 0),
        ],
        ("too_slow", _) => {
            let count = partitions.max()?.min(owner?.instances * 8);
            vec![Change::Instances { client: owner?.name.clone(), count }]
        }
        (_, "group.instance.id") => finding::unique_ids(scenario, name),
        // Unlike an instance id, this one cannot be left out.
        (_, "transactional.id")
            if scenario.clients.iter().all(|it| it.instances == 1 || !it.config.contains_key(name)) =>
        {
            finding::unique_ids(scenario, name)
        }
        _ => return None,
    })
}

pub(super) fn group_of(client: &Client) -> Option<&String> {
    match &client.kind {
        ClientKind::Consumer { group, .. } => group.as_ref(),
        ClientKind::Transactional { group, .. } => Some(group),
        _ => None,
    }
}

/// Gives the setting of a cause Apache Kafka's default, wherever the scenario sets it.
fn to_default(scenario: &Scenario, cause: &Cause) -> Option<Vec<Change>> {
    let (name, value) = setting(cause);
    // These defaults would trade the outage for a risk of losing messages. No setting adds a replica to a topic.
    if matches!(name, MIN_ISR | "auto.offset.reset" | "flush.messages") || cause.kind == "only_replica" {
        return None;
    }
    let cluster = &scenario.cluster;
    let nodes =
        cluster.nodes.iter().map(|it| &it.config).chain([&cluster.config]).map(|it| (Scope::Nodes, it));
    let topics = scenario.topics.iter().map(|it| (Scope::Topic(it.name.clone()), &it.config));
    let clients = scenario.local_clients().map(|it| (Scope::Client(it.name.clone()), &it.config));
    let places =
        nodes.chain(topics).chain(clients).filter(|(_, it)| it.get(name).is_some_and(|it| it == value));
    let brokers = cluster.nodes.iter().filter(|it| it.broker).map(|it| format!("{}:{BROKER_PORT}", it.name));
    let change = |scope: Scope| match scope.kafka_default(name) {
        _ if name == "bootstrap.servers" => Some(scope.set(name, Vec::from_iter(brokers.clone()).join(","))),
        Some(default) => Some(scope.set(name, default)),
        // A scenario fills in what a client lacks, such as its login, and Apache Kafka does not.
        None => (scope == Scope::Nodes).then(|| Change::Set { scope, name: name.to_owned(), value: None }),
    };
    places.map(|(scope, _)| change(scope)).collect()
}
