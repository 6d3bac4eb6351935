//! The run without faults, which shows where the traffic goes and when there is something to lose.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use scenario::fault::{Action, Until};
use scenario::{Client, ClientKind, Commit, Duration};

use super::branch::Branch;
use super::error::SearchError;
use super::executor::Executor;
use super::probes::{group_of, output_of};
use super::settings::is_internal;
use super::snapshot::{self, PartitionKey, Snapshot};
use super::subjects::{Subject, Subjects};
use super::targets::Traffic;
use super::timing::{SECOND, Timing};
use crate::remedy::{replicas, replication_setting};

/// The least time for which clients run before the first fault, if the file's own steps have written nothing.
const WARM_UP: Duration = Duration(2 * SECOND);
/// The time in which probes reach all partitions.
const PROBING_TIME: Duration = Duration(10 * SECOND);
/// A plan waits for the ISRs of this many topics. The final checks wait for all, but without traffic.
const AWAITED_TOPICS: usize = 3;

#[derive(Default)]
pub struct Baseline {
    /// The steps with which every plan begins.
    pub root: Branch,
    /// The state after those steps. `None` if the run ends without any fault: the plan without faults then says why.
    pub state: Option<Arc<Snapshot>>,
    pub traffic: Traffic,
    /// The steps after the last repair.
    pub recovery: Vec<Action>,
    /// The subjects that do not even work without a fault, with the reason.
    pub broken: BTreeMap<Subject, String>,
    /// The topics to which nobody writes.
    pub idle: BTreeSet<Subject>,
}

impl Baseline {
    /// With `needs_traffic`, refuses a file whose own clients stop writing.
    pub fn of(
        executor: &Executor,
        subjects: &Subjects,
        needs_traffic: bool,
    ) -> Result<Baseline, SearchError> {
        let base = &executor.base;
        let timing = &base.timing;
        let mut root = Branch::default();
        let Some(start) = executor.visit(&mut root)? else { return Ok(Baseline::default()) };

        let own = Vec::from_iter(
            base.scenario.clients.iter().filter(|it| !subjects.probes.clients.contains(&it.name)),
        );
        let wait = || [Action::Wait(if own.is_empty() { PROBING_TIME } else { timing.calm })];
        let mut later = root.then(wait());
        let Some(middle) = executor.visit(&mut later)? else { return Ok(Baseline::default()) };

        // The probes' messages must not hide that the file's own clients have stopped.
        let outputs = BTreeSet::from_iter(own.iter().filter_map(|client| output_of(&client.kind)));
        let written = |state: &Snapshot| state.written(|topic| base.is_rigid() || outputs.contains(topic));
        let may_stop = |client: &&Client| matches!(client.kind, ClientKind::Producer { count: Some(_), .. });
        let mut end = None;
        if needs_traffic && (base.is_rigid() || !outputs.is_empty()) {
            if written(&middle) == 0 {
                return Err(no_traffic("at all", timing));
            }
            if base.is_rigid() || base.has_own_faults() || own.iter().any(may_stop) {
                end = executor.visit(&mut later.then(wait()))?;
            }
            if end.as_ref().is_some_and(|end| written(end) == written(&middle)) {
                return Err(no_traffic("by the time that faults are repaired", timing));
            }
        }

        let end = end.as_ref().unwrap_or(&middle);
        let broken = broken_subjects(executor, subjects, end);
        if start.written(|_| true) == 0 {
            root = root.then([Action::Wait(WARM_UP)]);
        }
        let state = warm_up(executor, &mut root, &Traffic::of(&middle), broken.is_empty())?.map(Arc::new);

        let is_idle = |subject: &&Subject| match subject {
            Subject::Topic(name) => !broken.contains_key(subject) && end.written(|topic| topic == name) == 0,
            _ => false,
        };
        let idle = subjects.needs.keys().filter(is_idle).cloned().collect();
        let traffic = Traffic::of(end);
        let recovery = recovery_steps(&traffic, &middle, timing);
        Ok(Baseline { root, state, traffic, recovery, broken, idle })
    }
}

pub fn no_traffic(when: &'static str, timing: &Timing) -> SearchError {
    SearchError::NoTraffic { when, interval: timing.calm }
}

/// Returns the subjects whose internal topic Kafka cannot create, and the topics that have taken no write of their probe.
fn broken_subjects(executor: &Executor, subjects: &Subjects, state: &Snapshot) -> BTreeMap<Subject, String> {
    let scenario = &executor.base.scenario;
    let reason = |subject: &Subject, topic: &String| match replication_setting(topic) {
        Some(setting) => {
            let needed =
                replicas(scenario, topic).filter(|it| *it > scenario.cluster.initial_brokers().len())?;
            let is_missing = state.partitions_of(topic).next().is_none();
            is_missing.then(|| format!("{topic} cannot be created, because {setting} is {needed}"))
        }
        None => {
            let is_probed = subjects.processes_of(subject).any(|it| subjects.probes.clients.contains(it));
            let has_committed = state.partitions_of(topic).any(|it| it.high_watermark > 0);
            (is_probed && !has_committed).then(|| format!("no write to {topic} is acknowledged"))
        }
    };
    let of_subject = |(subject, needs): (&Subject, &super::subjects::Needs)| {
        Some((subject.clone(), needs.own.iter().rev().find_map(|topic| reason(subject, topic))?))
    };
    subjects.needs.iter().filter_map(of_subject).collect()
}

/// Extends the root until each busy topic has records, and each group has committed. Returns the state at that time.
fn warm_up(
    executor: &Executor,
    root: &mut Branch,
    traffic: &Traffic,
    groups_work: bool,
) -> Result<Option<Snapshot>, SearchError> {
    let Some(mut state) = executor.visit(root)? else { return Ok(None) };

    let is_empty = |(topic, _): &&PartitionKey| state.partitions_of(topic).all(|it| it.log_end() == 0);
    let written = |key| Until::Written { partition: snapshot::name(key) };
    let commits = |client: &&Client| {
        groups_work
            && !client.starts_later
            && !matches!(client.kind, ClientKind::Consumer { commit: Commit::None, .. })
    };
    let groups =
        executor.base.scenario.clients.iter().filter(commits).filter_map(|client| group_of(&client.kind));
    let mut states: Vec<Until> = traffic.busiest_of_each_topic().filter(is_empty).map(written).collect();
    states.extend(groups.map(|group| Until::Committed { group: group.clone() }));

    // A wait that is needless or in vain would only make each plan longer.
    for awaited in states {
        let mut longer = root.then([Action::Await(awaited, executor.base.timing.calm)]);
        if let Some(later) = executor.visit(&mut longer)?.filter(|it| it.now > state.now && !it.gave_up) {
            *root = longer;
            state = later;
        }
    }
    Ok(Some(state))
}

/// Clients stop after the last step, so these steps let the cluster recover under their load.
fn recovery_steps(traffic: &Traffic, healthy: &Snapshot, timing: &Timing) -> Vec<Action> {
    let mut states = vec![Until::ActiveController, Until::Running("brokers".into())];
    let topics = traffic.busiest_of_each_topic().map(|(topic, _)| topic);
    for topic in topics.filter(|topic| !is_internal(topic)).take(AWAITED_TOPICS) {
        let size = healthy.partitions_of(topic).map(|it| it.state.isr.len()).min();
        states.extend(size.map(|size| Until::TopicIsrAtLeast { topic: topic.clone(), size }));
    }

    let rest = Action::Wait(Duration(timing.spreading.0 + timing.grace.0));
    states.into_iter().map(|state| timing.wait_for(state)).chain([rest]).collect()
}
