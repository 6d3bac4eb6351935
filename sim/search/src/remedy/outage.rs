//! The changes that address the causes of an outage.

use reports::{Cause, CauseKind, OutageReport};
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
    let ends_session = [
        CauseKind::LeaderSession,
        CauseKind::FollowerSession,
        CauseKind::MemberSession,
        CauseKind::LogRecovery,
        CauseKind::TransactionTimeout,
    ];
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
    cause
        .setting
        .as_ref()
        .map(|it| (it.name.as_str(), it.value.as_deref().unwrap_or_default()))
        .unwrap_or_default()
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
        (CauseKind::LeaderSession | CauseKind::FollowerSession | CauseKind::OldSession, _) => {
            vec![nodes.set(name, 3000), nodes.set("broker.heartbeat.interval.ms", 500)]
        }
        (CauseKind::NoQuorum, _) => vec![Change::Controllers(SAFE_REPLICAS)],
        (CauseKind::FollowerLag, _) => vec![nodes.set(name, 5000)],
        (CauseKind::InitialRebalanceDelay, _) => vec![nodes.set(name, 0)],
        (CauseKind::LogRecovery, _) => vec![nodes.set("num.recovery.threads.per.data.dir", 8)],
        (CauseKind::NoTopic, "auto.create.topics.enable") => vec![nodes.set(name, true)],
        (CauseKind::Recreated, "auto.create.topics.enable") => vec![nodes.set(name, false)],
        // The topic does not exist yet, so the setting still counts.
        (CauseKind::TooFewBrokers, _) => {
            vec![nodes.set(name, number?.min(scenario.cluster.initial_brokers().len() as u64))]
        }
        (CauseKind::OnlyReplica | CauseKind::BelowMinIsr, _) => {
            let count = SAFE_REPLICAS.max(replicas(scenario, actor)? + 1);
            vec![Change::Reassign { topic: actor.to_owned(), count }]
        }
        (CauseKind::MemberSession, "session.timeout.ms") => in_group(name, "10000")?,
        (CauseKind::MemberBusy, _) => in_group("group.protocol", "consumer")?,
        (CauseKind::PollInterval, _) => in_group(name, &times(10)?.to_string())?,
        (CauseKind::LongPoll, "max.poll.records") => in_group(name, "1")?,
        (CauseKind::FirstPosition, "auto.offset.reset") => in_group(name, "earliest")?,
        (CauseKind::TransactionTimeout, _) => vec![client?.set(name, (number? / 10).max(10_000))],
        (CauseKind::TransactionTimedOut, _) => vec![client?.set(name, 900_000)],
        (CauseKind::NoResponse, _) => vec![client?.set(name, 5000)],
        (CauseKind::IdleTimeout, _) => {
            vec![client?.set("connections.max.idle.ms", wire::duration::parse(value)?.as_millis() / 2)]
        }
        (CauseKind::RequestTooLarge, _) => vec![client?.set(name, times(16)?)],
        (CauseKind::TooLarge, _) => vec![topic.set(name, times(16)?)],
        (CauseKind::Retention, _) => vec![topic.set(name, number?.checked_mul(100)?)],
        (CauseKind::InvalidTimestamp | CauseKind::OldTimestamps, _) => {
            vec![topic.set("message.timestamp.type", "LogAppendTime")]
        }
        (CauseKind::Reassignment, _) => {
            let edit = StepEdit::Throttle(host.bandwidth? / 4);
            scenario.steps.iter().map(|step| edit.of(step)).collect()
        }
        // All replicas together then fill at most half of a disk.
        (CauseKind::DiskFull, _) => vec![
            nodes.set("log.retention.bytes", (host.disk? / 4).checked_div(partitions.sum::<u32>().into())?),
            nodes.set("log.segment.bytes", 1 << 20),
            nodes.set("log.retention.check.interval.ms", 1000),
            nodes.set("log.segment.delete.delay.ms", 0),
        ],
        (CauseKind::TooSlow, _) => {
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
    if matches!(name, MIN_ISR | "auto.offset.reset" | "flush.messages")
        || cause.kind == CauseKind::OnlyReplica
    {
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
