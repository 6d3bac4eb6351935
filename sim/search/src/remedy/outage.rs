//! The changes that address an outage's waits and its cause, in the order in which they are tried.

use account::{Cause, CauseKind, OutageReport, Proof, Setting};
use scenario::{BROKER_PORT, ClusterId, Scenario};

use super::change::StepEdit;
use super::named::{NamedChange, Waiter, members, owner_of, together};
use super::settings::NewValue;
use super::{Change, SAFE_REPLICAS, Scope, applied, finding, remedy, replicas};
use crate::trial::Remedy;

/// The causes that a process avoids if it shuts down in order.
const AVOIDED_BY_STOP: [CauseKind; 5] = [
    CauseKind::LeaderSession,
    CauseKind::FollowerSession,
    CauseKind::MemberSession,
    CauseKind::LogRecovery,
    CauseKind::TransactionTimeout,
];
/// A shorter phase is a client on its way from one wait to the next.
const MIN_PHASE_SECONDS: f64 = 1.0;
const RECOVERY_THREADS: u32 = 8;
/// A slow consumer gets up to this many times its instances.
const MORE_INSTANCES: u32 = 8;
/// A throttled move gets this fraction of the bandwidth, and retained records this fraction of a disk.
const QUARTER: u64 = 4;
/// Kafka's least `segment.bytes`. Retention deletes only whole segments.
const SMALLEST_SEGMENT: u64 = 1 << 20;

/// A change to try on an outage.
pub struct Candidate {
    pub remedy: Remedy,
    /// The setting of a cause, if this is the experiment on that cause.
    pub tests: Option<Setting>,
    /// True if the change raises a limit. If nothing changes, the limit may still be too low.
    pub raises_limit: bool,
}

impl From<Remedy> for Candidate {
    fn from(remedy: Remedy) -> Candidate {
        Candidate { remedy, tests: None, raises_limit: false }
    }
}

/// Returns the changes for the main phase of an outage, then those for all its timers at once, and last those for its other
/// phases.
pub fn candidates(scenario: &Scenario, outage: &OutageReport) -> Vec<Candidate> {
    let own = outage.partitions.first().map(|partition| scenario.split_name(partition).0);
    let waiter = Waiter { process: &outage.client, wait_ms: (outage.seconds() * 1e3) as u64 };
    let proof = outage.proof.as_ref();
    let mut all = for_chain(scenario, outage.causes(), proof, own, waiter);

    let view = scenario.seen_from(own.unwrap_or(scenario.cluster.id));
    all.extend(all_timers(&view, outage, waiter).map(Candidate::from));
    for phase in
        outage.phases_by_weight().into_iter().skip(1).filter(|it| it.total_seconds >= MIN_PHASE_SECONDS)
    {
        let others = for_chain(scenario, &phase.causes, proof, own, waiter);
        all.extend(others.into_iter().map(|candidate| Candidate::from(candidate.remedy)));
    }
    all
}

/// Returns the candidates for a wait and for the step that its proof names, those in the cluster `own` first.
pub(super) fn for_chain(
    scenario: &Scenario,
    causes: &[Cause],
    proof: Option<&Proof>,
    own: Option<ClusterId>,
    waiter: Waiter<'_>,
) -> Vec<Candidate> {
    let mut views: Vec<Scenario> = scenario.clusters().map(|it| scenario.seen_from(it.id)).collect();
    views.sort_by_key(|view| Some(view.cluster.id) != own);

    let root = proof.and_then(|proof| proof.last_steps().pop()?.step.as_ref());
    let edit_root = |edit| remedy(scenario, &[Change::Step { path: root?.path.clone(), edit }]);
    let mut others = Vec::new();
    if causes.iter().any(|cause| AVOIDED_BY_STOP.contains(&cause.kind)) {
        others.extend(edit_root(StepEdit::StopInsteadOfKill));
    }
    others.extend(edit_root(StepEdit::AwaitIsr));

    let mut all = Vec::new();
    for (position, view) in views.iter().enumerate() {
        // A change near the root removes more of the chain.
        for cause in causes.iter().rev() {
            others.extend(without_setting(view, cause, waiter).unwrap_or_default());

            let Some(named) = NamedChange::of(view, cause, waiter) else { continue };
            let Some(remedy) = together(view, &[&named]) else { continue };
            if named.is_from_file && position == 0 {
                let raises_limit = matches!(named.value, NewValue::Larger(_));
                all.push(Candidate { remedy, tests: Some(named.setting), raises_limit });
            } else {
                others.push(remedy);
            }
        }
    }
    all.extend(others.into_iter().map(Candidate::from));
    all
}

/// Shortens the timers of all phases at once. A client that waits for several in turn gains little from one of them.
fn all_timers(scenario: &Scenario, outage: &OutageReport, waiter: Waiter<'_>) -> Option<Remedy> {
    let causes = outage.phases.iter().flat_map(|phase| &phase.causes);
    let named: Vec<NamedChange> =
        causes.filter_map(|cause| NamedChange::of(scenario, cause, waiter)).collect();
    let timers: Vec<&NamedChange> =
        named.iter().filter(|it| matches!(it.value, NewValue::Shorter { .. })).collect();
    together(scenario, &timers)
}

/// Returns the remedies for a cause that no other value of its own setting removes.
fn without_setting(scenario: &Scenario, cause: &Cause, waiter: Waiter<'_>) -> Option<Vec<Remedy>> {
    let owner = owner_of(scenario, cause, waiter);
    let client = owner.map(|owner| Scope::Client(owner.name.clone()));
    let in_any_step =
        |edit: StepEdit| -> Vec<Change> { scenario.steps.iter().map(|step| edit.of(step)).collect() };

    let changes = match cause.kind {
        CauseKind::OnlyReplica | CauseKind::BelowMinIsr => {
            return other_replicas(scenario, cause.actor.as_ref()?);
        }
        CauseKind::DiskFull => return Some(vec![retention_within_disk(scenario)?]),
        CauseKind::NoQuorum => vec![Change::Controllers(SAFE_REPLICAS)],
        CauseKind::TooFewBrokers => vec![Change::Brokers(cause.setting.as_ref()?.number()?)],
        CauseKind::LogRecovery => {
            vec![Scope::Nodes.set("num.recovery.threads.per.data.dir", RECOVERY_THREADS)]
        }
        CauseKind::FollowerRead => vec![Scope::Nodes.unset("replica.selector.class")],
        CauseKind::WrongAddress => vec![Scope::Nodes.unset("advertised.listeners")],
        CauseKind::Reassignment => {
            in_any_step(StepEdit::Throttle(scenario.cluster.host.bandwidth? / QUARTER))
        }
        CauseKind::ClusterId => in_any_step(StepEdit::KeepClusterId),
        CauseKind::InvalidTimestamp | CauseKind::OldTimestamps => {
            vec![Scope::Topic(cause.actor.clone()?).set("message.timestamp.type", "LogAppendTime")]
        }
        CauseKind::IdleTimeout => {
            let timeout = wire::duration::parse(cause.setting.as_ref()?.value.as_ref()?)?;
            vec![client?.set("connections.max.idle.ms", timeout.as_millis() / 2)]
        }
        CauseKind::NoSuchBroker | CauseKind::NoBootstrap | CauseKind::OldAddress
            if owner?.config.contains_key("bootstrap.servers") =>
        {
            let brokers = scenario.cluster.nodes.iter().filter(|node| node.broker);
            let names: Vec<String> = brokers.map(|node| format!("{}:{BROKER_PORT}", node.name)).collect();
            vec![client?.set("bootstrap.servers", names.join(","))]
        }
        CauseKind::MemberBusy => {
            members(scenario, owner?).iter().map(|member| member.set("group.protocol", "consumer")).collect()
        }
        CauseKind::TooSlow => {
            let partitions = scenario.topics.iter().map(|topic| topic.partitions as u32).max()?;
            let count = partitions.min(owner?.instances * MORE_INSTANCES);
            vec![Change::Instances { client: owner?.name.clone(), count }]
        }
        CauseKind::FatalRecord => vec![Change::SkipFatalRecords { client: owner?.name.clone() }],
        CauseKind::SameInstanceId => finding::unique_ids(scenario, "group.instance.id"),
        // Unlike an instance id, this one cannot be left out.
        CauseKind::SameTransactionalId
            if scenario
                .clients
                .iter()
                .all(|it| it.instances == 1 || !it.config.contains_key("transactional.id")) =>
        {
            finding::unique_ids(scenario, "transactional.id")
        }
        _ => return None,
    };
    Some(vec![remedy(scenario, &changes)?])
}

/// Spreads the replicas of a topic over the racks, which takes no more disks, or else adds replicas.
fn other_replicas(scenario: &Scenario, topic: &str) -> Option<Vec<Remedy>> {
    let old = replicas(scenario, topic)?;
    let reassign = |count| remedy(scenario, &[Change::Reassign { topic: topic.to_owned(), count }]);
    Some([old, SAFE_REPLICAS.max(old + 1)].into_iter().filter_map(reassign).collect())
}

/// Limits every partition so that all of them fit on one disk, and makes retention act at once.
fn retention_within_disk(scenario: &Scenario) -> Option<Remedy> {
    const PROMPT_MS: u64 = 1000;
    let partitions: u64 = scenario.topics.iter().map(|topic| topic.partitions as u64).sum();
    let share = (scenario.cluster.host.disk? / QUARTER).checked_div(partitions)?;

    let mut changes = Vec::new();
    for topic in &scenario.topics {
        let scope = Scope::Topic(topic.name.clone());
        let limits = [
            ("retention.bytes", share),
            ("segment.bytes", SMALLEST_SEGMENT),
            ("file.delete.delay.ms", PROMPT_MS),
        ];
        changes.extend(limits.into_iter().filter_map(|(name, limit)| scope.at_most(scenario, name, limit)));
    }
    changes.extend(Scope::Nodes.at_most(scenario, "log.retention.check.interval.ms", PROMPT_MS));
    applied(scenario, &changes, vec!["records are deleted sooner, so a consumer that lags can miss them"])
}
