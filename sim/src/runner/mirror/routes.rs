//! Compares each mirrored partition with its copy, and sums the results by topic.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use checkers::Violation;
use checkers::evidence::Exemption;
use checkers::mirror::traffic::{Moves, Pause, Writes};
use checkers::mirror::{Comparison, Defect, Journal, Log};
use checkers::suite::{RouteEnd, RouteEvidence};
use client::TopicPartition;
use reports::{CopyCounts, FailoverReport, GroupFailover, MirrorReport};
use world::{ProcState, SimTime};

use crate::observer::mirrors::{Mirrors, Place, StartedFlow};
use crate::runner::ScenarioRunner;
use crate::runner::environment::ClusterProbe;

/// A partition that a mirror is configured to copy, whether or not it has found it.
pub(super) struct Route<'a> {
    flow: &'a StartedFlow,
    source: Place,
    pub target: Place,
    journal: Option<&'a Journal>,
}

/// Returns the routes of each topic. If several mirrors have the same route, it belongs to the one that started last.
fn routes_by_topic<'a>(runner: &ScenarioRunner, mirrors: &'a Mirrors) -> Vec<Vec<Route<'a>>> {
    let mut topics = BTreeMap::new();
    for flow in &mirrors.flows {
        let all: Vec<_> = runner.observer.state_of(flow.source).partitions.keys().collect();
        for partitions in all.chunk_by(|a, b| a.0 == b.0).filter(|partitions| flow.copies(&partitions[0].0)) {
            let topic: Arc<str> = partitions[0].0.as_str().into();
            let remote: Arc<str> = flow.config().remote_topic(&topic).into();
            let route = |partition: i32| {
                let source = (flow.source, TopicPartition { topic: topic.clone(), partition });
                let target = (flow.target, TopicPartition { topic: remote.clone(), partition });
                let journal = mirrors.journals.get(&(source.clone(), target.clone()));
                Route { flow, source, target, journal }
            };
            let routes: Vec<Route<'a>> = partitions.iter().map(|key| route(key.1)).collect();
            topics.insert((flow.source, flow.target, topic, remote), routes);
        }
    }
    topics.into_values().collect()
}

impl Route<'_> {
    /// Reads both logs, and passes their comparison to `inspect`.
    fn compare<T>(
        &self,
        runner: &ScenarioRunner,
        mirrors: &Mirrors,
        probe: &impl ClusterProbe,
        inspect: impl FnOnce(&Comparison<'_>) -> T,
    ) -> T {
        let (source, target) = (read_log(runner, probe, &self.source), read_log(runner, probe, &self.target));
        let by_clients =
            mirrors.writes.get(&self.target).into_iter().flat_map(|writes| writes.until(SimTime::END));
        let other_routes =
            mirrors.journals.iter().filter(|((from, to), _)| *to == self.target && *from != self.source);
        let foreign: Vec<Range<i64>> =
            by_clients.chain(other_routes.flat_map(|(_, journal)| journal.target_offsets())).collect();
        let (unstarted, reads_committed) = (Journal::default(), self.flow.config().reads_committed());
        inspect(&Comparison::new(
            self.journal.unwrap_or(&unstarted),
            &source,
            &target,
            reads_committed,
            &foreign,
        ))
    }

    /// Returns the violation of each defect, with its exemption.
    pub fn judge(&self, runner: &ScenarioRunner, defects: &[Defect]) -> Vec<(Violation, Option<Exemption>)> {
        fn end<'a>(runner: &'a ScenarioRunner, (cluster, partition): &'a Place) -> RouteEnd<'a> {
            let name = &runner.scenario.cluster_by_id(*cluster).name;
            RouteEnd { cluster: name, partition, checkers: runner.observer.checkers_of(*cluster) }
        }
        let config = self.flow.config();
        let evidence = RouteEvidence {
            source: end(runner, &self.source),
            target: end(runner, &self.target),
            exactly_once: self.journal.is_some_and(Journal::is_exactly_once),
            leader_acks: config.has_leader_acks(),
            positions_topic: config.positions_topic(),
            task_failure: self.flow.task_failure.as_deref(),
        };
        defects.iter().map(|defect| (evidence.violation(defect), evidence.exemption(defect))).collect()
    }
}

/// Reads a partition from the disk of its leader, which need not run. Without a leader, it is the longest log of a replica.
fn read_log(runner: &ScenarioRunner, probe: &impl ClusterProbe, (cluster, partition): &Place) -> Log {
    let key = (partition.topic.to_string(), partition.partition);
    let Some(state) = runner.observer.state_of(*cluster).partitions.get(&key) else { return Log::default() };
    let (start, intact_from) = runner.observer.checkers_of(*cluster).removed_offsets(partition);
    let brokers = if state.leader >= 0 { std::slice::from_ref(&state.leader) } else { &state.replicas };
    let nodes =
        runner.scenario.cluster_by_id(*cluster).nodes.iter().filter(|node| brokers.contains(&node.id));
    let logs = nodes.filter_map(|node| probe.stored_log(&node.name, partition, start));
    let Some(log) = logs.max_by_key(|log| log.last_batch_end()) else { return Log::default() };
    let end = log.complete.then(|| log.last_batch_end().unwrap_or(0).max(intact_from));
    let dropped = runner.observer.checkers_of(*cluster).dropped_offsets(partition);
    Log { records: log.hashed_records(), intact_from, end, dropped }
}

/// Returns whether a running mirror has yet to copy records of a partition that it knows, and both leaders are running.
pub(super) fn may_catch_up(runner: &ScenarioRunner, probe: &impl ClusterProbe) -> bool {
    let Some(mirrors) = &runner.observer.mirrors else { return false };
    let is_running = |process| probe.is_alive(process) && probe.process_state(process) != ProcState::Paused;
    let has_brokers =
        |cluster| runner.observer.state_of(cluster).nodes.values().any(|node| is_running(*node));
    routes_by_topic(runner, mirrors).iter().flatten().any(|route| {
        let behind = |comparison: &Comparison<'_>| comparison.counts(&Writes::default()).behind;
        route.journal.is_some()
            && is_running(route.flow.process)
            && has_brokers(route.source.0)
            && has_brokers(route.target.0)
            && route.compare(runner, mirrors, probe, behind) > 0
    })
}

/// Returns the figures of all topics, and passes the comparison of each partition to `inspect`.
pub(super) fn reports(
    runner: &ScenarioRunner,
    mirrors: &Mirrors,
    probe: &impl ClusterProbe,
    mut inspect: impl FnMut(&Route<'_>, &Comparison<'_>),
) -> Vec<MirrorReport> {
    let no_writes = Writes::default();
    let mut reports = Vec::new();
    for routes in routes_by_topic(runner, mirrors) {
        let (mut counts, mut failover) = (CopyCounts::default(), failover(runner, mirrors, &routes));
        for route in &routes {
            let writes = mirrors.writes.get(&route.source).unwrap_or(&no_writes);
            route.compare(runner, mirrors, probe, |comparison| {
                counts += comparison.counts(writes);
                if let Some((at, failover)) = &mut failover {
                    failover.missing += comparison.missing_at(*at, writes);
                    for (name, group) in &mut failover.groups {
                        let reads =
                            |place| mirrors.reads.get(name.as_str()).and_then(|reads| reads.get(place));
                        group.reads += comparison.reads(reads(&route.source), reads(&route.target));
                    }
                }
                inspect(route, comparison);
            });
        }
        let Route { source, target, .. } = &routes[0];
        let name = |cluster| runner.scenario.cluster_by_id(cluster).name.clone();
        reports.push(MirrorReport {
            source: name(source.0),
            target: name(target.0),
            topic: source.1.topic.to_string(),
            remote_topic: target.1.topic.to_string(),
            counts,
            failover: failover.map(|(_, failover)| failover),
        });
    }
    reports
}

/// Returns the time and the pauses of a topic's failover, if clients have moved. The counts are left at 0.
fn failover(
    runner: &ScenarioRunner,
    mirrors: &Mirrors,
    routes: &[Route<'_>],
) -> Option<(SimTime, FailoverReport)> {
    let Route { source, target, .. } = routes.first()?;
    let pause = |moves: Option<&Moves>| moves?.pause(source.0.index(), target.0.index());
    let write_pause = pause(mirrors.write_moves.get(&source.1.topic));
    let mut times: Vec<SimTime> = write_pause.iter().map(|pause| pause.until).collect();
    let mut groups = BTreeMap::new();
    for (name, reads) in &mirrors.reads {
        let since = |end: for<'r> fn(&'r Route<'_>) -> &'r Place| {
            routes.iter().filter_map(|route| reads.get(end(route))?.since).min()
        };
        // A group that began on the target has moved in the other direction, if at all.
        let Some((_, arrived)) =
            since(|r| &r.source).zip(since(|r| &r.target)).filter(|(left, arrived)| left < arrived)
        else {
            continue;
        };
        times.push(arrived);
        let pause_seconds = pause(mirrors.read_moves.get(name)).map(Pause::seconds);
        groups.insert(name.to_string(), GroupFailover { pause_seconds, ..GroupFailover::default() });
    }
    let at = times.into_iter().min()?;
    let (at_seconds, write_pause_seconds) = (runner.observer.seconds(at), write_pause.map(Pause::seconds));
    Some((at, FailoverReport { at_seconds, missing: 0, write_pause_seconds, groups }))
}
