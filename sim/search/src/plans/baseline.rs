//! The run without faults, which shows where the traffic goes and when there is something to lose.

use scenario::{ClientKind, Duration, Scenario};
use serde_json::{Value, json};

use super::branch::Branch;
use super::error::SearchError;
use super::executor::Executor;
use super::moments;
use super::snapshot::{PartitionKey, Snapshot, is_internal};
use super::targets::Traffic;
use super::timing::{Timing, wait};

/// The least time for which clients run before the first fault, if the file's own steps have written nothing.
const WARM_UP: Duration = Duration(2_000_000_000);
/// A plan waits for the ISRs of this many topics. The final checks wait for all, but without traffic.
const AWAITED_TOPICS: usize = 3;

#[derive(Default)]
pub struct Baseline {
    /// The steps with which every plan begins.
    pub root: Branch,
    /// The state after those steps. `None` if the run ends without any fault: the plan without faults then says why.
    pub state: Option<Snapshot>,
    pub traffic: Traffic,
    /// The steps after the last repair.
    pub recovery: Vec<Value>,
}

impl Baseline {
    pub fn of(executor: &Executor) -> Result<Baseline, SearchError> {
        let timing = &executor.base.timing;
        let mut root = Branch::default();
        let Some(start) = executor.visit(&mut root)? else { return Ok(Baseline::default()) };

        let mut later = root.at(moments::settled(timing));
        let Some(middle) = executor.visit(&mut later)? else { return Ok(Baseline::default()) };
        let end = executor.visit(&mut later.at(moments::settled(timing)))?;
        if middle.written() == 0 {
            return Err(no_traffic("at all", timing));
        }
        if end.as_ref().is_some_and(|end| end.written() == middle.written()) {
            return Err(no_traffic("by the time that faults are repaired", timing));
        }

        if start.written() == 0 {
            root = root.then([wait(WARM_UP)]);
        }
        let state = warm_up(executor, &mut root, &Traffic::of(&middle))?;
        let traffic = Traffic::of(end.as_ref().unwrap_or(&middle));
        let recovery = recovery_steps(&traffic, &middle, timing);
        Ok(Baseline { root, state, traffic, recovery })
    }
}

pub fn no_traffic(when: &'static str, timing: &Timing) -> SearchError {
    SearchError::NoTraffic { when, interval: timing.settling }
}

/// Extends the root until each busy topic has records, and each group has committed. Returns the state at that time.
fn warm_up(
    executor: &Executor,
    root: &mut Branch,
    traffic: &Traffic,
) -> Result<Option<Snapshot>, SearchError> {
    let Some(mut state) = executor.visit(root)? else { return Ok(None) };

    let is_empty = |(topic, _): &&PartitionKey| state.partitions_of(topic).all(|it| it.log_end == 0);
    let written = |key| json!({ "partition": moments::name(key), "high_watermark": { "at_least": 1 } });
    let committed = |group| json!({ "group": group, "committed": { "at_least": 1 } });
    let mut conditions: Vec<Value> = traffic.busiest_of_each_topic().filter(is_empty).map(written).collect();
    conditions.extend(groups(&executor.base.scenario).map(committed));

    // A wait that is needless or in vain would only make each plan longer.
    for condition in conditions {
        let mut longer = root.then([executor.base.timing.wait_for(condition)]);
        if let Some(later) = executor.visit(&mut longer)?.filter(|it| it.now > state.now && !it.gave_up) {
            *root = longer;
            state = later;
        }
    }
    Ok(Some(state))
}

fn groups(scenario: &Scenario) -> impl Iterator<Item = &String> {
    scenario.clients.iter().filter_map(|client| match &client.kind {
        ClientKind::Consumer { group, .. } => group.as_ref(),
        ClientKind::Transactional { group, .. } => Some(group),
        _ => None,
    })
}

/// Clients stop after the last step, so these steps let the cluster recover under their load.
fn recovery_steps(traffic: &Traffic, healthy: &Snapshot, timing: &Timing) -> Vec<Value> {
    let mut steps = vec![
        timing.wait_for(json!({ "quorum": true, "leader": { "not": "none" } })),
        timing.wait_for(json!({ "node": "brokers", "state": "running" })),
    ];

    let topics = traffic.busiest_of_each_topic().map(|(topic, _)| topic);
    for topic in topics.filter(|topic| !is_internal(topic)).take(AWAITED_TOPICS) {
        if let Some(size) = healthy.partitions_of(topic).map(|it| it.state.isr.len()).min() {
            steps.push(timing.wait_for(json!({ "topic": topic, "isr_size": { "at_least": size } })));
        }
    }
    steps.push(wait(Duration(timing.spreading.0 + timing.grace.0)));
    steps
}
