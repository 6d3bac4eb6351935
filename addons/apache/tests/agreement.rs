//! Runs Highwater's own nodes under chaos behind the observer, and compares what it derives with their true events.
//!
//! The checkers and expectations of these runs see only the derived events and state, as they do on Apache Kafka.
//! `OBSERVER_SEEDS=1..1000` selects other seeds.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::{Arc, Mutex};

use account::{OutageKind, RunReport, Verdict};
use apache::observer::PassiveObserver;
use broker_core::coordinator::GROUP_TOPIC;
use broker_core::event::{ChangeReason, Event, TopicPartition};
use rayon::prelude::*;
use sim::runner::{self, Setup};
use wire::sans_io::Nanos;
use world::disk::Files;
use world::{ClusterObserver, NodeView, Observation, ObservedNodes, SimTime};

#[derive(Clone, Debug)]
struct Seen {
    at: SimTime,
    node: i32,
    event: Event,
}

#[derive(Default)]
struct Events {
    reported: Vec<Seen>,
    derived: Vec<Seen>,
}

#[derive(Clone)]
struct Recorder {
    observer: PassiveObserver,
    events: Arc<Mutex<Events>>,
}

impl ClusterObserver for Recorder {
    fn observe(
        &mut self,
        at: SimTime,
        node: i32,
        observation: Observation<'_>,
        files: Files<'_>,
    ) -> Vec<Event> {
        let seen = |event: &Event| Seen { at, node, event: event.clone() };
        if let Observation::Reported(event) = observation {
            self.events.lock().unwrap().reported.push(seen(event));
            return Vec::new();
        }
        let derived = self.observer.observe(at, node, observation, files);
        self.events.lock().unwrap().derived.extend(derived.iter().map(seen));
        derived
    }

    fn node(&self, id: i32) -> &dyn NodeView {
        self.observer.node(id)
    }

    fn box_clone(&self) -> Box<dyn ClusterObserver> {
        Box::new(self.clone())
    }
}

/// How the derived facts of one kind must relate to the true ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Rule {
    /// The same facts, at the same instants.
    Same,
    /// Every true fact. A node that ends can also commit what it never reports.
    Complete,
    /// Only true facts. A node can end before it shows one.
    Sound,
}

/// Returns the facts in an event, each with its kind and its rule.
fn facts(Seen { at, node, event }: &Seen) -> Vec<((&'static str, Rule), String)> {
    let here = format!("at {at} on node {node}");
    let (rule, texts) = match event {
        Event::RecordsAppended { partition, as_leader, batches, .. } => (
            Rule::Same,
            batches.iter().map(|mark| format!("{here}: {partition} {as_leader} {mark:?}")).collect(),
        ),
        Event::MetadataAppended { batches } => {
            (Rule::Same, batches.iter().map(|mark| format!("{here}: {mark:?}")).collect())
        }
        Event::LogTruncated { partition, from, to, .. } if from != to => {
            (Rule::Same, vec![format!("{here}: {partition} {from} {to}")])
        }
        Event::BecameLeader { partition, epoch, start_offset, .. } => {
            (Rule::Same, vec![format!("{here}: {partition} {epoch} {start_offset}")])
        }
        Event::MetadataTruncated { from, to } if from == to => return Vec::new(),
        Event::TransactionMarkerAppended { .. } | Event::MetadataTruncated { .. } => {
            (Rule::Same, vec![format!("on node {node}: {event:?}")])
        }
        Event::VotersChanged { voters, is_leader: true, .. } => {
            (Rule::Same, vec![format!("{here}: {voters:?}")])
        }
        Event::VotersChanged { voters, .. } => (Rule::Sound, vec![format!("{here}: {voters:?}")]),
        Event::ElectionWon { epoch, start_offset, .. } => {
            (Rule::Sound, vec![format!("{node} {epoch} {start_offset}")])
        }
        Event::BecameFollower { partition, epoch, leader, .. } => {
            (Rule::Sound, vec![format!("{node} {partition} {epoch} {leader}")])
        }
        Event::LogOpened { partition, topic_id, log_end_offset, .. } => {
            (Rule::Sound, vec![format!("{node} {partition} {topic_id:?} {log_end_offset}")])
        }
        Event::LogStartOffsetAdvanced { partition, to, .. } => {
            (Rule::Sound, vec![format!("{partition} {to}")])
        }
        Event::PartitionChanged { .. }
        | Event::BrokerRegistered { .. }
        | Event::BrokerFenced { .. }
        | Event::BrokerUnfenced { .. }
        | Event::BrokerInControlledShutdown { .. }
        | Event::ControllerActivated { .. }
        | Event::TopicCreated { .. }
        | Event::TopicDeleted { .. }
        | Event::ConfigChanged { .. } => (Rule::Complete, vec![format!("{event:?}")]),
        Event::OffsetsCommitted { group, offsets } => (
            Rule::Complete,
            offsets.iter().map(|(partition, offset)| format!("{group} {partition} {offset}")).collect(),
        ),
        Event::TransactionStateChanged { transactional_id, producer_id, producer_epoch, from, to }
            if *from != Some(to) =>
        {
            (Rule::Complete, vec![format!("{transactional_id} {producer_id} {producer_epoch} {to}")])
        }
        Event::GroupAssigned { group, generation, members } if !members.is_empty() => {
            (Rule::Complete, vec![format!("{group} {generation} {members:?}")])
        }
        _ => return Vec::new(),
    };
    texts.into_iter().map(|text| ((event.into(), rule), text)).collect()
}

/// Leaves out assignments that a coordinator has reported while it had uncommitted records. It reports those in its
/// memory, which may never be committed or reach a member.
fn without_provisional(events: &[Seen]) -> impl Iterator<Item = &Seen> {
    let mut uncommitted = BTreeMap::<i32, BTreeMap<&TopicPartition, i64>>::new();
    events.iter().filter(move |Seen { node, event, .. }| {
        let ends = uncommitted.entry(*node).or_default();
        match event {
            Event::RecordsAppended { partition, log_end_offset: end, as_leader: true, .. }
            | Event::BecameLeader { partition, start_offset: end, .. }
                if *partition.topic == *GROUP_TOPIC =>
            {
                ends.insert(partition, *end);
            }
            Event::HighWatermarkAdvanced { partition, to, .. } if ends.get(partition) == Some(to) => {
                _ = ends.remove(partition)
            }
            Event::BecameFollower { partition, .. } => _ = ends.remove(partition),
            Event::GroupAssigned { .. } => return ends.values().all(|end| *end == 0),
            _ => {}
        }
        true
    })
}

/// A log that is truncated within a batch keeps that offset as its end, but its files end before the batch.
fn round_truncations(events: &mut [Seen]) {
    let mut batches = BTreeMap::<(i32, TopicPartition), BTreeMap<i64, i64>>::new();
    for Seen { node, event, .. } in events {
        match event {
            Event::RecordsAppended { partition, batches: marks, .. } => {
                let ranges = marks.iter().map(|mark| (mark.base_offset, mark.last_offset));
                batches.entry((*node, partition.clone())).or_default().extend(ranges);
            }
            Event::LogTruncated { partition, to, .. } => {
                let log = batches.entry((*node, partition.clone())).or_default();
                *to = log
                    .range(..*to)
                    .next_back()
                    .filter(|(_, last)| **last >= *to)
                    .map_or(*to, |(base, _)| *base);
                log.split_off(to);
            }
            _ => {}
        }
    }
}

/// One batch of metadata can remove a replica at its leader's request, and also fence its broker. The records then show
/// only the second reason.
fn blame_lost_brokers(events: &mut [Seen]) {
    let loss = |seen: &Seen| match seen.event {
        Event::BrokerFenced { broker, .. } => Some(((seen.at, broker), ChangeReason::BrokerFenced)),
        Event::BrokerRegistered { broker, .. } => Some(((seen.at, broker), ChangeReason::BrokerRegistered)),
        _ => None,
    };
    let losses: BTreeMap<(SimTime, i32), ChangeReason> = events.iter().rev().filter_map(loss).collect();
    for Seen { at, event, .. } in events {
        if let Event::PartitionChanged {
            before: Some(before),
            after,
            reason: reason @ ChangeReason::AlterPartition,
            ..
        } = event
        {
            let mut removed = before.isr.iter().filter(|id| !after.isr.contains(id));
            *reason = removed.find_map(|id| losses.get(&(*at, *id))).copied().unwrap_or(*reason);
        }
    }
}

fn by_kind<'a>(events: impl Iterator<Item = &'a Seen>) -> BTreeMap<(&'static str, Rule), BTreeSet<String>> {
    let mut kinds = BTreeMap::<_, BTreeSet<String>>::new();
    events.flat_map(facts).for_each(|(kind, text)| _ = kinds.entry(kind).or_default().insert(text));
    kinds
}

/// Returns the first disagreement of each kind, and counts the facts that agree.
fn disagreements(events: &Events, agreed: &mut BTreeMap<&'static str, usize>) -> Vec<String> {
    let (reported, derived) =
        (by_kind(without_provisional(&events.reported)), by_kind(events.derived.iter()));
    let none = BTreeSet::new();
    let mut found = Vec::new();
    for kind @ (name, rule) in BTreeSet::from_iter(reported.keys().chain(derived.keys())) {
        let (reported, derived) = (reported.get(kind).unwrap_or(&none), derived.get(kind).unwrap_or(&none));
        let missed = reported.difference(derived).next().filter(|_| *rule != Rule::Sound);
        let invented = derived.difference(reported).next().filter(|_| *rule != Rule::Complete);
        found.extend(missed.map(|fact| format!("{name} was missed: {fact}")));
        found.extend(invented.map(|fact| format!("{name} was invented: {fact}")));
        *agreed.entry(name).or_default() += reported.intersection(derived).count();
    }
    found.extend(early_high_watermark(events));
    found
}

fn high_watermark_of(seen: &Seen) -> Option<((i32, &TopicPartition), i64)> {
    match &seen.event {
        Event::HighWatermarkAdvanced { partition, to, .. }
        | Event::BecameLeader { partition, high_watermark: to, .. } => Some(((seen.node, partition), *to)),
        _ => None,
    }
}

/// Returns a leader's high watermark that was derived before the leader had reached it.
fn early_high_watermark(events: &Events) -> Option<String> {
    // A node applies metadata a moment after it has received it, unless it ends or is paused just then.
    let (moment, shortest_absence) = (Nanos::from_millis(20), Nanos::from_millis(100));
    let mut reached = BTreeMap::<(i32, &TopicPartition), i64>::new();
    let mut reported = events.reported.iter().peekable();
    for Seen { at, node, event } in &events.derived {
        let Event::HighWatermarkAdvanced { partition, to, as_leader: true, .. } = event else { continue };
        while let Some(seen) = reported.next_if(|seen| seen.at < *at) {
            reached.extend(high_watermark_of(seen));
        }
        // It falls again if the node follows a new leader that has a lower one.
        let soon = reported.clone().take_while(|seen| seen.at <= *at + moment).filter_map(high_watermark_of);
        let soon = soon.filter(|(replica, _)| *replica == (*node, partition)).map(|(_, offset)| offset);
        let known = soon.chain(reached.get(&(*node, partition)).copied()).max();
        let goes_on = || {
            reported
                .clone()
                .take_while(|seen| seen.at <= *at + shortest_absence)
                .any(|seen| seen.node == *node)
        };
        if known.is_none_or(|known| known < *to) && goes_on() {
            return Some(format!(
                "HighWatermarkAdvanced was early: at {at} on node {node}: {partition} {to}, not {known:?}"
            ));
        }
    }
    None
}

/// Runs a scenario behind the observer, and keeps both kinds of events.
fn record(text: &str, seed: u64) -> (RunReport, Events) {
    let events = Arc::new(Mutex::new(Events::default()));
    let recorder = Recorder { observer: PassiveObserver::default(), events: events.clone() };
    let setup = behind(recorder, seed);
    let report = runner::run(&parse(text).variant(None).unwrap(), &setup).unwrap().report;
    let events = std::mem::take(&mut *events.lock().unwrap());
    (report, events)
}

/// Returns the problems of a seed, and the numbers of facts that agree.
fn run(text: &str, seed: u64) -> (Vec<String>, BTreeMap<&'static str, usize>) {
    let (report, mut events) = record(text, seed);
    let mut agreed = BTreeMap::new();
    for side in [&mut events.reported, &mut events.derived] {
        round_truncations(side);
        blame_lost_brokers(side);
    }
    let mut problems = disagreements(&events, &mut agreed);
    // A power loss can leave a transaction hanging, which blocks the final read at its first offset.
    let has_hanging_transaction = report.violations.iter().any(|it| it.name == "HangingTransaction");
    if report.verdict != Verdict::Pass && !(report.verdict == Verdict::Undecided && has_hanging_transaction) {
        let broken =
            report.violations.iter().find(|violation| violation.guaranteed).map(|it| &it.explanation);
        problems.push(format!("{} {:?} {broken:?}", report.verdict.name(), report.reason));
    }
    (problems.into_iter().map(|problem| format!("seed {seed}: {problem}")).collect(), agreed)
}

fn seeds() -> std::ops::RangeInclusive<u64> {
    let seeds =
        std::env::var_os("OBSERVER_SEEDS").map_or("1..12".to_owned(), |seeds| seeds.into_string().unwrap());
    let (first, last) = seeds.split_once("..").unwrap();
    first.parse().unwrap()..=last.parse().unwrap()
}

/// Requires that all seeds of a scenario agree. Returns the number of facts of each kind.
fn agreed_facts(text: &str) -> BTreeMap<&'static str, usize> {
    let results: Vec<_> = seeds().into_par_iter().map(|seed| run(text, seed)).collect();
    let mut agreed = BTreeMap::<&str, usize>::new();
    results
        .iter()
        .flat_map(|(_, counts)| counts)
        .for_each(|(kind, count)| *agreed.entry(kind).or_default() += count);
    println!("facts that agree: {agreed:?}");
    let problems: Vec<&str> = results.iter().flat_map(|(problems, _)| problems).map(String::as_str).collect();
    assert!(problems.is_empty(), "{} problems:\n{}", problems.len(), problems.join("\n"));
    agreed
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn derived_events_agree_while_voters_change() {
    let agreed = agreed_facts(include_str!("../../../tests/interop/apache/hunt/quorum.json"));
    assert!(agreed["VotersChanged"] >= 10 * seeds().count(), "{agreed:?}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn derived_events_agree_with_the_true_ones() {
    let agreed = agreed_facts(include_str!("chaos.json"));
    for kind in
        ["RecordsAppended", "LogTruncated", "PartitionChanged", "OffsetsCommitted", "TransactionStateChanged"]
    {
        assert!(agreed[kind] > 0, "{kind}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn changes_of_partitions_agree_when_one_log_directory_fails() {
    let scenario = r#"{
        "cluster": { "brokers": 3, "controllers": 1, "config": { "log.dirs": "/disks/a,/disks/b" } },
        "topics": [{ "name": "orders", "assignment": [[1, 2, 3], [1, 2, 3]] }],
        "clients": { "shop": { "producer": { "topic": "orders", "rate": "50/s", "keys": 20 } } },
        "steps": [
            { "wait": "5s" },
            { "disk": { "node": "broker-1", "fault": "write_error", "dir": "/disks/b" } },
            { "wait": "10s" }
        ]
    }"#;
    let (mut problems, agreed) = run(scenario, 1);

    // The observer does not know the roles of offline replicas. Disk faults are refused for Kafka's nodes.
    problems.retain(|problem| problem.contains("PartitionChanged"));
    assert_eq!(problems, [""; 0]);
    assert!(agreed["PartitionChanged"] > 0);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn derived_events_agree_in_rare_cases() {
    let cases = [
        (56, "an empty log restarts inside a batch"),
        (409, "one batch takes a directory offline and fences another broker"),
        (530, "the last heartbeat of a broker that shuts down goes to a standby controller"),
        (597, "the cleaner runs before the broker has a role"),
        (708, "a log is truncated to an offset that compaction has removed"),
        (738, "retention runs in a process that never gets a role"),
        (825, "one batch takes a directory offline and fences its broker"),
        (933, "retention runs while a fetch fails"),
    ];
    cases
        .into_par_iter()
        .for_each(|(seed, case)| assert_eq!(run(include_str!("chaos.json"), seed).0, [""; 0], "{case}"));
}

#[test]
fn the_record_that_creates_a_classic_group_removes_no_member() {
    // The slow follower delays the commit of that record until the members have joined.
    let scenario = r#"{
        "cluster": { "brokers": 2, "controllers": 1, "config": { "offsets.topic.num.partitions": 1 } },
        "topics": [{ "name": "orders" }],
        "clients": { "billing": { "consumer": { "topics": ["orders"], "group": "bills", "instances": 2, "start": "later" } } },
        "steps": [
            { "link": { "from": "brokers", "to": "brokers", "latency": "200ms" } },
            { "start": "billing" },
            { "expect": { "group": "bills", "state": "Stable", "members": 2 }, "within": "30s" }
        ]
    }"#;
    let (_, events) = record(scenario, 1);

    let changes_of_members = |events: &[Seen]| {
        Vec::from_iter(events.iter().filter_map(|seen| match &seen.event {
            Event::GroupMemberJoined { member, .. } => Some(format!("{member} joins")),
            Event::GroupMemberLeft { member, .. } => Some(format!("{member} leaves")),
            _ => None,
        }))
    };
    assert_eq!(changes_of_members(&events.reported).len(), 4);
    assert_eq!(changes_of_members(&events.derived), changes_of_members(&events.reported));
}

fn parse(text: &str) -> scenario::ScenarioFile {
    scenario::parse(Path::new("chaos.json"), text.to_owned()).unwrap()
}

/// Returns the setup of a run in which Highwater's nodes are seen only through a copy of `observer`.
fn behind(observer: impl ClusterObserver + Sync + 'static, seed: u64) -> Setup {
    let new_observer = Arc::new(move || observer.box_clone());
    let nodes = ObservedNodes { distribution: None, later_distributions: Vec::new(), new_observer };

    let mut setup = Setup::of_seed(seed);
    setup.addons.nodes = Some(apache::nodes::addon(nodes));
    setup
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_group_that_starts_at_the_end_has_an_outage_behind_the_observer() {
    let file = parse(include_str!("../../../scenarios/labs/new-group-starts-at-the-end.json"));
    let report =
        runner::run(&file.variant(None).unwrap(), &behind(PassiveObserver::default(), 1)).unwrap().report;

    let resets = report.outages.iter().filter(|outage| outage.kind == OutageKind::Reset);
    assert_eq!(resets.map(|outage| outage.failed).sum::<u64>(), 100);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn chaos_keeps_its_promises_with_what_the_observer_shows() {
    /// This seed draws a one-way cut, through which a leader could still shrink its ISR.
    const ONE_WAY_CUT: u64 = 505;

    let file = parse(include_str!("chaos.json"));
    let chaos = r#"{ "for": "25s", "every": "200ms..1s", "swarm": false, "keep": { "quorum": true, "min_isr": true } }"#;
    let overrides = [
        format!("/steps/1/chaos={chaos}"),
        // `keep` needs a session that outlasts a controller's failover, as Kafka's default does (docs/faults.md).
        "broker.session.timeout.ms=9000".to_owned(),
        // A transaction that begins while its coordinator's clock is an hour ahead times out an hour late.
        "/limit=2h".to_owned(),
    ];
    let scenario = file.with_overrides(None, &overrides).unwrap();

    let run = |seed| {
        let mut options = behind(PassiveObserver::default(), seed);
        options.limits.faults = Some(apache::nodes::SUPPORT);
        let report = runner::run(&scenario, &options).unwrap().report;
        assert_eq!(report.verdict, Verdict::Pass, "seed {seed}: {:?}", report.reason);
        let steps = format!("{:?}", report.schedule);
        assert!(!steps.contains("disk"), "seed {seed}: {steps}");

        let breach = report.warnings.iter().find(|text| text.contains("should have kept"));
        (breach.map(|text| format!("seed {seed}: {text}")), steps.matches("covered").count())
    };
    let (breaches, covered_losses): (Vec<_>, Vec<usize>) =
        seeds().into_par_iter().chain([ONE_WAY_CUT]).map(run).unzip();

    assert_eq!(Vec::from_iter(breaches.iter().flatten()), [""; 0]);
    assert!(covered_losses.iter().sum::<usize>() >= 10, "{covered_losses:?}");
}

const DELETED: &str = "group billing: its offsets of orders-0 were deleted";
const EXPIRED: &str = "group billing: its offsets of orders-0 expired (offsets.retention.minutes)";

/// The slow link delays the commit of the tombstones until the new topic exists.
const CREATE_AGAIN: &str = r#"
    { "link": { "from": "broker-1", "to": ["broker-2", "broker-3"], "latency": "300ms" } },
    { "command": "kafka-topics --bootstrap-server broker-1:9092 --delete --topic orders" },
    { "command": "kafka-topics --bootstrap-server broker-1:9092 --create --topic orders" },
    { "wait": "5s" }"#;

/// Returns the timeline's lines on removed offsets, after these steps have followed a group's last commit.
fn removals_of_offsets(steps: &str) -> Vec<String> {
    let file = parse(&format!(
        r#"{{
            "cluster": {{ "brokers": 3, "config": {{
                "offsets.retention.minutes": 1, "offsets.retention.check.interval.ms": 1000
            }} }},
            "topics": [{{ "name": "orders", "replication_factor": 3 }}],
            "clients": {{
                "shop": {{ "producer": {{ "topic": "orders", "count": 5 }} }},
                "reader": {{ "consumer": {{
                    "topics": ["orders"], "group": "billing", "config": {{ "auto.offset.reset": "earliest" }}
                }} }}
            }},
            "steps": [{{ "wait": "10s" }}, {{ "stop": "reader" }}, {{ "wait": "1s" }}, {steps}]
        }}"#
    ));
    let report =
        runner::run(&file.variant(None).unwrap(), &behind(PassiveObserver::default(), 1)).unwrap().report;

    let lines = report.timeline.iter().map(|entry| entry.text.to_string());
    lines.filter(|text| text.contains("its offsets")).collect()
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn offsets_of_a_topic_that_is_created_again_are_deleted_and_do_not_expire() {
    assert_eq!(removals_of_offsets(CREATE_AGAIN), [DELETED]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn offsets_of_an_idle_group_expire() {
    assert_eq!(removals_of_offsets(r#"{ "wait": "70s" }"#), [EXPIRED]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn offsets_of_the_new_topic_expire() {
    let read_again = r#"{ "start": "reader" }, { "wait": "20s" }, { "stop": "reader" }, { "wait": "70s" }"#;
    assert_eq!(removals_of_offsets(&format!("{CREATE_AGAIN}, {read_again}")), [DELETED, EXPIRED]);
}
