//! The changes that may prevent a checker's finding.

use account::{Cause, Proof};
use checkers::suite::Finding;
use checkers::{Checker, ExemptionKind};
use scenario::{ClientKind, Scenario};
use wire::sorted::SortedSet;

use super::named::{Waiter, group_of};
use super::{Change, MIN_ISR, SAFE_REPLICAS, Scope, remedy, replicas};
use crate::trial::Remedy;

/// Returns the candidate remedies for a finding, most likely first.
pub fn candidates(scenario: &Scenario, finding: &Finding) -> Vec<Remedy> {
    use ExemptionKind::*;
    let explained =
        |changes: &[Change], text: &str| Some(Remedy { text: text.to_owned(), ..remedy(scenario, changes)? });
    let mut all = Vec::new();
    for mutant in &scenario.cluster.mutants {
        let text = format!("the bug that was switched on is fixed: {mutant} ({})", mutant.origin());
        all.extend(explained(&[Change::WithoutMutant(*mutant)], &text));
    }
    // Without an exemption, the simulated cluster has a bug, which no setting can fix.
    let Some(exemption) = finding.exemption_kind else { return all };
    let topic = finding.violation.subject.topic().unwrap_or_default();
    let rule = |exemption| rule(scenario, topic, exemption);
    let mut rules = Vec::from_iter(rule(exemption));
    match (exemption, finding.violation.checker) {
        (AcksZero | AcksOne, _) => {
            let changes = |kinds: &[ExemptionKind]| {
                kinds.iter().copied().filter_map(rule).flat_map(|(changes, _)| changes).collect()
            };
            rules.push((
                changes(&[AcksOne, WipedDisk]),
                "acks=all waits for every replica in the ISR, and min.insync.replicas=2 requires at least two of them",
            ));
            rules.push((
                changes(&[NotIdempotent]),
                "acks=all waits for every replica in the ISR, and enable.idempotence=true keeps retries in order",
            ));
        }
        (NotIdempotent, Checker::NonmonotonicSend) => {
            let text = "with one request in flight, no batch can overtake a batch that is sent again";
            rules.extend(rule(LastBatchOnly).map(|(changes, _)| (changes, text)));
        }
        _ => {}
    }
    // Another weak setting may be responsible for a loss too. Unreadable records need not be lost, so a more durable
    // setting could help only by changing the timing.
    if exemption.is_data_loss() && exemption != Unreadable {
        rules.extend([AcksOne, UncleanElection, PowerLoss, WipedDisk].into_iter().filter_map(rule));
    }
    all.extend(rules.iter().filter_map(|(changes, text)| explained(changes, text)));
    all
}

/// Returns the further candidates for one of the scenario's own invariants, which has a chain of causes like an outage.
pub(crate) fn for_invariant(
    scenario: &Scenario,
    finding: &Finding,
    causes: &[Cause],
    proof: Option<&Proof>,
) -> Vec<Remedy> {
    let one_more_replica = || {
        let topic = finding.violation.partition()?.topic.to_string();
        let count = SAFE_REPLICAS.max(replicas(scenario, &topic)? + 1);
        remedy(scenario, &[Change::Brokers(count), Change::Reassign { topic, count }])
    };

    // No client waits, and an invariant may allow no time at all, so timers get their least values.
    let waiter = Waiter { process: "", wait_ms: 0 };
    let candidates = super::outage::for_chain(scenario, causes, proof, Some(scenario.cluster.id), waiter);
    let mut all: Vec<Remedy> = candidates.into_iter().map(|candidate| candidate.remedy).collect();
    all.extend(one_more_replica());
    let holds = |remedy: Remedy| Remedy { text: format!("{}, the invariant holds", remedy.text), ..remedy };
    all.into_iter().map(holds).collect()
}

/// Returns the changes that remove the cause of an exemption in a topic, and why they do.
fn rule(scenario: &Scenario, name: &str, exemption: ExemptionKind) -> Option<(Vec<Change>, &'static str)> {
    use ExemptionKind::*;
    let (nodes, topic) = (Scope::Nodes, Scope::Topic(name.to_owned()));
    let writes = |kind: &ClientKind| matches!(kind, ClientKind::Producer { topic, .. } if topic == name);
    let reads = |kind: &ClientKind| {
        let ClientKind::Consumer { topics, partitions, .. } = kind else { return false };
        topics.iter().chain(partitions.iter().map(|(topic, _)| topic)).any(|topic| topic == name)
    };
    let clients = |is_selected: &dyn Fn(&ClientKind) -> bool, name: &str, value: &str| -> Vec<Change> {
        let selected = scenario.local_clients().filter(|client| is_selected(&client.kind));
        selected.map(|client| Scope::Client(client.name.clone()).set(name, value)).collect()
    };
    Some(match exemption {
        AcksZero | AcksOne => {
            (clients(&writes, "acks", "all"), "acks=all waits for every replica in the ISR")
        }
        NotIdempotent => (
            [clients(&writes, "acks", "all"), clients(&writes, "enable.idempotence", "true")].concat(),
            "with enable.idempotence=true the leader recognizes a batch that is sent again, and keeps batches in order",
        ),
        LastBatchOnly => (
            clients(&writes, "max.in.flight.requests.per.connection", "1"),
            "with one request in flight, a producer repeats only its last batch, and a restarted broker knows that one",
        ),
        UncleanElection => (
            [nodes, topic].map(|scope| scope.set("unclean.leader.election.enable", false)).into(),
            "with unclean.leader.election.enable=false the partition waits for an eligible leader replica",
        ),
        PowerLoss | WithoutElr if !name.is_empty() => (
            match scenario.topics.iter().any(|declared| declared.name == name) {
                true => vec![topic.set("flush.messages", 1)],
                false => vec![nodes.set("log.flush.interval.messages", 1)],
            },
            "with flush.messages=1 every append is flushed to disk at once",
        ),
        LyingSyncs | FailedDisk | WipedDisk | StaleDisk | FlippedBit
            if replicas(scenario, name) == Some(1) =>
        {
            (
                vec![
                    Change::Reassign { topic: name.to_owned(), count: SAFE_REPLICAS },
                    topic.set(MIN_ISR, 2),
                ],
                "with more replicas, by kafka-reassign-partitions, acknowledged records are on at least two disks",
            )
        }
        LyingSyncs | FailedDisk | WipedDisk | StaleDisk | FlippedBit
            if topic.number(scenario, MIN_ISR)? < 2 =>
        {
            (
                vec![topic.set(MIN_ISR, 2)],
                "with min.insync.replicas=2 acknowledged records are on at least two disks",
            )
        }
        ReadsUncommitted => (
            clients(&reads, "isolation.level", "read_committed"),
            "with isolation.level=read_committed consumers get only committed records",
        ),
        VerificationDisabled => (
            vec![nodes.set("transaction.partition.verification.enable", true)],
            "a leader that asks the coordinator rejects batches of a transaction that has ended",
        ),
        _ if exemption.is_producer_expiry() => (
            vec![nodes.set("producer.id.expiration.ms", 86_400_000)],
            "a leader that remembers producers for a day recognizes a batch that is sent again",
        ),
        SharedInstance => (
            unique_ids(scenario, "group.instance.id"),
            "if no two share a group.instance.id, no process takes the place of another",
        ),
        OffsetsExpired => (
            vec![nodes.set("offsets.retention.minutes", 10_080)],
            "with offsets.retention.minutes=10080 a group that is idle for a week continues where it was",
        ),
        MarkersDeleted => (
            vec![topic.set("delete.retention.ms", 86_400_000)],
            "with delete.retention.ms=86400000 a replica can be away for a day and still learn how transactions ended",
        ),
        _ => return None,
    })
}

/// Gives each client its own value of a setting. The processes of one client cannot have one each, so they get none.
pub(super) fn unique_ids(scenario: &Scenario, name: &str) -> Vec<Change> {
    let (mut known, mut changes) = (SortedSet::new(), Vec::new());
    for client in &scenario.clients {
        // An instance id is unique only within its group.
        let group = group_of(client).filter(|_| name == "group.instance.id");
        if client.config.get(name).is_some_and(|id| client.instances > 1 || !known.insert((group, id))) {
            let value = (client.instances == 1).then(|| client.name.clone());
            changes.push(Change::Set {
                scope: Scope::Client(client.name.clone()),
                name: name.to_owned(),
                value,
            });
        }
    }
    changes
}
