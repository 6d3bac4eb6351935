//! Proposes changes that should shorten an outage, and runs the same seed with each until one does.
//!
//! A change is reported only if the outage is at most half as bad with it, the same faults have occurred, and no checker
//! finds anything new.

use reports::{Cause, OutageKind, OutageReport, RemedyReport, RunReport, Verdict};
use scenario::{Client, ClientKind, RollUntil, Scenario, Step, Verb};
use sim::runner::{self, RunError, RunOptions};

use crate::explain::change::set;
use crate::trial::{Budget, Remedy, Trials};

/// The number of runs for all outages together, unless the effort is unlimited.
const MAX_TRIALS: usize = 4;
/// The number of causes for which remedies are tried.
const MAX_GROUPS: usize = 5;
/// The seconds by which an outage may move in another run and still be the same one.
const SLACK: f64 = 5.0;

/// Adds a remedy to the worst outage of each of the worst causes. `unlimited` removes the limit on the number of runs.
pub fn try_remedies(
    scenario: &Scenario,
    options: &RunOptions,
    report: &mut RunReport,
    unlimited: bool,
) -> Result<(), RunError> {
    if report.outages.is_empty() || report.verdict == Verdict::Interrupted {
        return Ok(());
    }
    let scenario = runner::drawn(scenario, options)?;
    let index_of =
        |outage: &OutageReport| report.outages.iter().position(|known| std::ptr::eq(known, outage));
    let groups = reports::outage::grouped(&report.outages);
    let worst: Vec<usize> = groups.iter().take(MAX_GROUPS).filter_map(|group| index_of(group[0])).collect();
    let mut trials =
        Trials::new(options, report, Budget::Runs(if unlimited { usize::MAX } else { MAX_TRIALS }));
    let try_for = |index: &usize| {
        let outage = &report.outages[*index];
        let (Remedy { text, settings, .. }, result) =
            trials.first_effective(candidates(&scenario, outage), |trial| improvement(outage, trial))?;
        Some(RemedyReport { text: format!("{text}, {result}"), settings, helps: Some(true) })
    };
    let remedies: Vec<Option<RemedyReport>> = worst.iter().map(try_for).collect();
    for (index, remedy) in worst.into_iter().zip(remedies) {
        report.outages[index].remedy = remedy;
    }
    Ok(())
}

/// Describes what has become of an outage in another run, if it is at most half as bad.
fn improvement(outage: &OutageReport, after: &RunReport) -> Option<String> {
    let parent = |name: &str| name.rsplit_once('.').map_or(name, |(parent, _)| parent).to_owned();
    let is_same = |other: &&OutageReport| {
        let has_subject = parent(&other.client) == parent(&outage.client)
            || (other.group.is_some() && other.group == outage.group);
        // A consumer may be behind for a reason of its own, which a remedy for its stall does not address.
        let is_related = other.kind != OutageKind::Behind || outage.kind == OutageKind::Behind;
        let is_related = is_related
            && (outage.kind != OutageKind::Reset
                || other.kind == OutageKind::Reset
                || other.kind == OutageKind::Crashed);
        has_subject
            && is_related
            && other.from_seconds <= outage.to_seconds + SLACK
            && outage.from_seconds <= other.to_seconds + SLACK
    };
    let remaining: Vec<&OutageReport> = after.outages.iter().filter(is_same).collect();
    let seconds = remaining.iter().map(|other| other.seconds()).fold(0.0, f64::max);
    let failed: u64 = remaining.iter().map(|other| other.unsuccessful()).sum();
    let is_gone = remaining.is_empty() || (seconds < 0.05 && failed == 0 && outage.kind != OutageKind::Reset);
    match (is_gone, outage.unsuccessful()) {
        (true, 0) if outage.seconds() >= 1.0 => {
            Some(format!("there is no outage, instead of one of {:.1} s", outage.seconds()))
        }
        (true, _) => Some("there is no outage".to_owned()),
        _ if 2.0 * seconds > outage.seconds()
            || 2 * failed > outage.unsuccessful()
            || outage.kind == OutageKind::Reset =>
        {
            None
        }
        (_, 0) => Some(format!("the outage is {seconds:.1} s instead of {:.1} s", outage.seconds())),
        (_, before) => Some(format!(
            "the outage is {seconds:.1} s instead of {:.1} s, and {failed} messages fail instead of {before}",
            outage.seconds()
        )),
    }
}

/// Returns the changes that address the causes of an outage, the most promising first.
fn candidates(scenario: &Scenario, outage: &OutageReport) -> Vec<Remedy> {
    let causes = outage.causes();
    let mut all: Vec<Remedy> = Vec::new();
    let ends_session =
        ["leader_session", "follower_session", "member_session", "log_recovery", "transaction_timeout"];
    if causes.iter().any(|cause| ends_session.contains(&cause.kind)) {
        all.extend(causes.last().and_then(|root| with_stop(scenario, root)));
    }
    all.extend(causes.last().and_then(|root| with_patient_roll(scenario, root)));
    // A change near the root removes more of the chain.
    all.extend(causes.iter().rev().filter_map(|cause| for_cause(scenario, cause)));
    all.extend(causes.iter().filter_map(|cause| with_default(scenario, cause)));
    all.extend(causes.last().and_then(|root| without_step(scenario, root)));
    all
}

fn for_cause(scenario: &Scenario, cause: &Cause) -> Option<Remedy> {
    let (name, value) =
        cause.setting.as_deref().map(|it| it.split_once('=').unwrap_or((it, ""))).unwrap_or_default();
    let (actor, number) = (cause.actor.as_deref().unwrap_or_default(), value.parse::<u64>().ok());
    let times = |factor: u64| number.map(|it| it.saturating_mul(factor).min(i32::MAX as u64).to_string());
    match (cause.kind, name) {
        ("leader_session" | "follower_session" | "old_session", _) => {
            with_node_settings(scenario, &[(name, "3000"), ("broker.heartbeat.interval.ms", "500")])
        }
        ("follower_lag", _) => with_node_settings(scenario, &[(name, "5000")]),
        ("initial_rebalance_delay", _) => with_node_settings(scenario, &[(name, "0")]),
        ("log_recovery", _) => with_node_settings(scenario, &[("num.recovery.threads.per.data.dir", "8")]),
        ("only_replica" | "below_min_isr", _) => with_more_replicas(scenario, actor),
        ("member_session", "session.timeout.ms") => with_group_setting(scenario, actor, name, "10000"),
        ("member_busy", _) => with_group_setting(scenario, actor, "group.protocol", "consumer"),
        ("poll_interval", _) => with_group_setting(scenario, actor, name, &times(10)?),
        ("long_poll", "max.poll.records") => with_group_setting(scenario, actor, name, "1"),
        ("transaction_timeout", _) => {
            with_client_setting(scenario, actor, name, &(number? / 10).max(10_000).to_string())
        }
        ("transaction_timed_out", _) => with_client_setting(scenario, actor, name, "900000"),
        ("no_response", _) => with_client_setting(scenario, actor, name, "5000"),
        ("idle_timeout", _) => {
            let timeout = wire::duration::parse(value)?;
            with_client_setting(
                scenario,
                actor,
                "connections.max.idle.ms",
                &(timeout.as_millis() / 2).to_string(),
            )
        }
        ("request_too_large", _) => with_client_setting(scenario, actor, name, &times(16)?),
        ("too_large", _) => with_topic_setting(scenario, actor, name, &times(16)?),
        ("first_position", "auto.offset.reset") => with_group_setting(scenario, actor, name, "earliest"),
        ("invalid_timestamp" | "old_timestamps", _) => {
            with_topic_setting(scenario, actor, "message.timestamp.type", "LogAppendTime")
        }
        ("retention", _) => with_topic_setting(scenario, actor, name, &times(100)?),
        ("reassignment", _) => with_throttle(scenario),
        ("disk_full", _) => with_size_retention(scenario),
        ("too_slow", _) => with_more_instances(scenario, actor),
        _ => None,
    }
}

/// `text` is a phrase such as "with 3 replicas of topic orders".
fn remedy(text: String, scenario: Scenario) -> Remedy {
    Remedy { settings: vec![text.clone()], text, scenario }
}

fn with_node_settings(scenario: &Scenario, settings: &[(&str, &str)]) -> Option<Remedy> {
    let mut scenario = scenario.clone();
    let mut has_changed = false;
    for cluster in
        std::iter::once(&mut scenario.cluster).chain(scenario.other_clusters.iter_mut().map(|(it, _)| it))
    {
        for (name, value) in settings {
            has_changed |= set(&mut cluster.config, name, value);
            cluster.nodes.iter_mut().for_each(|node| _ = node.config.remove(*name));
        }
    }
    let settings: Vec<String> = settings.iter().map(|(name, value)| format!("{name}={value}")).collect();
    has_changed.then(|| remedy(format!("with {}", settings.join(" and ")), scenario))
}

fn with_topic_setting(scenario: &Scenario, topic: &str, name: &str, value: &str) -> Option<Remedy> {
    let mut scenario = scenario.clone();
    let config = &mut scenario.topics.iter_mut().find(|known| known.name == topic)?.config;
    set(config, name, value).then(|| remedy(format!("with {name}={value} for topic {topic}"), scenario))
}

fn client_of<'a>(scenario: &'a mut Scenario, process: &str) -> Option<&'a mut Client> {
    scenario.clients.iter_mut().find(|client| client.processes().iter().any(|name| name == process))
}

fn with_client_setting(scenario: &Scenario, process: &str, name: &str, value: &str) -> Option<Remedy> {
    let mut scenario = scenario.clone();
    let client = client_of(&mut scenario, process)?;
    let text = format!("with {name}={value} for {}", client.name);
    set(&mut client.config, name, value).then(|| remedy(text, scenario))
}

/// Changes a setting of all clients in the group of a process.
fn with_group_setting(scenario: &Scenario, process: &str, name: &str, value: &str) -> Option<Remedy> {
    let group_of = |client: &Client| match &client.kind {
        ClientKind::Consumer { group, .. } => group.clone(),
        ClientKind::Transactional { group, .. } => Some(group.clone()),
        _ => None,
    };
    let mut scenario = scenario.clone();
    let group = group_of(client_of(&mut scenario, process)?)?;
    let members = scenario.clients.iter_mut().filter(|client| group_of(client).as_ref() == Some(&group));
    let changed = members.filter_map(|client| set(&mut client.config, name, value).then_some(())).count();
    (changed > 0).then(|| remedy(format!("with {name}={value} in group {group}"), scenario))
}

fn with_more_instances(scenario: &Scenario, process: &str) -> Option<Remedy> {
    let partitions = scenario.topics.iter().map(|topic| topic.partitions as u32).max()?;
    let mut scenario = scenario.clone();
    let client = client_of(&mut scenario, process).filter(|client| client.instances < partitions)?;
    client.instances = partitions.min(client.instances * 8);
    let text = format!("with {} instances of {}", client.instances, client.name);
    Some(remedy(text, scenario))
}

/// Gives a topic three replicas, or one more if it has them, as far as there are brokers.
fn with_more_replicas(scenario: &Scenario, topic: &str) -> Option<Remedy> {
    let brokers = scenario.cluster.brokers();
    let more =
        |replicas: usize| Some((replicas + 1).max(3).min(brokers.len())).filter(|more| *more > replicas);
    let internal = match topic {
        broker_core::coordinator::GROUP_TOPIC => Some("offsets.topic.replication.factor"),
        broker_core::coordinator::TRANSACTION_TOPIC => Some("transaction.state.log.replication.factor"),
        _ => None,
    };
    if let Some(setting) = internal {
        let replicas = scenario.cluster.config.get(setting).and_then(|value| value.parse().ok()).unwrap_or(3);
        return with_node_settings(scenario, &[(setting, &more(replicas)?.to_string())]);
    }
    let mut scenario = scenario.clone();
    let declared = scenario.topics.iter_mut().find(|known| known.name == topic)?;
    let assigned = declared.assignment.iter().flatten().map(Vec::len).max();
    let replicas = more(assigned.unwrap_or(declared.replication_factor as usize))?;
    declared.replication_factor = replicas as i16;
    for ids in declared.assignment.iter_mut().flatten() {
        let others: Vec<i32> =
            brokers.iter().copied().filter(|id| !ids.contains(id)).take(replicas - ids.len()).collect();
        ids.extend(others);
    }
    Some(remedy(format!("with {replicas} replicas of topic {topic}"), scenario))
}

/// Removes the setting of a cause from wherever the scenario sets it.
fn with_default(scenario: &Scenario, cause: &Cause) -> Option<Remedy> {
    let (name, value) = cause.setting.as_ref()?.split_once('=')?;
    // The defaults of these would trade the outage for a risk of losing messages.
    if matches!(name, "min.insync.replicas" | "auto.offset.reset" | "flush.messages") {
        return None;
    }
    let mut scenario = scenario.clone();
    let Scenario { cluster, topics, clients, .. } = &mut scenario;
    let of_nodes = cluster.nodes.iter_mut().map(|node| &mut node.config).chain([&mut cluster.config]);
    let configs = of_nodes
        .chain(topics.iter_mut().map(|it| &mut it.config))
        .chain(clients.iter_mut().map(|it| &mut it.config));
    let removed = configs
        .filter(|config| config.get(name).is_some_and(|it| it == value))
        .filter_map(|it| it.remove(name))
        .count();
    (removed > 0).then(|| remedy(format!("with the default of {name}"), scenario))
}

/// Returns the list that has the step of a cause, and its position there.
fn find_step<'a>(scenario: &'a mut Scenario, cause: &Cause) -> Option<(&'a mut Vec<Step>, usize)> {
    let mut indexes = cause.step.as_ref()?.path.iter().copied();
    let (mut steps, mut index) = (&mut scenario.steps, indexes.next()?);
    loop {
        let position = steps.iter().position(|step| step.index == index)?;
        let Some(inner) = indexes.next() else { return Some((steps, position)) };
        let Verb::Repeat(repeat) = &mut steps[position].verb else { return None };
        (steps, index) = (&mut repeat.steps, inner);
    }
}

fn with_stop(scenario: &Scenario, root: &Cause) -> Option<Remedy> {
    let mut scenario = scenario.clone();
    let (steps, position) = find_step(&mut scenario, root)?;
    let verb = &mut steps[position].verb;
    match verb {
        Verb::Kill(targets) => *verb = Verb::Stop(std::mem::take(targets), true),
        Verb::Roll(roll) if roll.kills => roll.kills = false,
        _ => return None,
    }
    Some(remedy(format!("with stop instead of kill in {}", root.step.as_ref()?.label), scenario))
}

fn with_patient_roll(scenario: &Scenario, root: &Cause) -> Option<Remedy> {
    let mut scenario = scenario.clone();
    let (steps, position) = find_step(&mut scenario, root)?;
    let Verb::Roll(roll) = &mut steps[position].verb else { return None };
    let was_hasty = std::mem::replace(&mut roll.until, RollUntil::InSync) != RollUntil::InSync;
    was_hasty.then(|| remedy("with a roll that waits for the ISR".to_owned(), scenario))
}

/// Limits the reassignments of a scenario to a quarter of the hosts' bandwidth.
fn with_throttle(scenario: &Scenario) -> Option<Remedy> {
    let (rate, mut scenario) = (scenario.cluster.host.bandwidth? / 4, scenario.clone());
    let commands = scenario.steps.iter_mut().filter_map(|step| match &mut step.verb {
        Verb::Command(command) => Some(&mut command.words),
        _ => None,
    });
    let has = |words: &[String], option: &str| words.iter().any(|word| word == option);
    let mut reassignments =
        commands.filter(|words| has(words, "kafka-reassign-partitions") && has(words, "--execute"));
    reassignments
        .find(|words| !has(words, "--throttle"))?
        .extend(["--throttle".to_owned(), rate.to_string()]);
    Some(remedy(format!("with --throttle {rate} for the reassignment"), scenario))
}

/// Limits the size of every partition, so that all replicas together fill at most half of a disk.
fn with_size_retention(scenario: &Scenario) -> Option<Remedy> {
    let partitions: u64 = scenario.topics.iter().map(|topic| topic.partitions as u64).sum();
    let bytes = (scenario.cluster.host.disk? / 4).checked_div(partitions)?.to_string();
    let settings = [
        ("log.retention.bytes", &*bytes),
        ("log.segment.bytes", "1048576"),
        ("log.retention.check.interval.ms", "1000"),
        ("log.segment.delete.delay.ms", "0"),
    ];
    with_node_settings(scenario, &settings)
}

/// Removes a step that is an operator's decision, as opposed to a fault.
fn without_step(scenario: &Scenario, root: &Cause) -> Option<Remedy> {
    let mut scenario = scenario.clone();
    let (steps, position) = find_step(&mut scenario, root)?;
    let text = match &mut steps[position] {
        Step { verb: Verb::Command(_) | Verb::Stop(..), .. } => {
            steps.remove(position);
            "without"
        }
        Step { setting_changes: changes @ Some(_), .. } => {
            *changes = None;
            "without the new settings of"
        }
        _ => return None,
    };
    Some(remedy(format!("{text} {}", root.step.as_ref()?.label), scenario))
}
