//! Lists what has happened in a run.
//!
//! An event has no time and no name that a later film of the same run could revise, so it is equal in both films.

use std::collections::BTreeMap;

use history::film::format::Kind;

use crate::curve::Curve;
use crate::run::letters::{Letters, MessageId, Record};
use crate::run::{Partition, Run, Status};
use crate::spans::Micros;

/// A `partition` is an index into the run's partitions, and a `record` one into the records of its letters.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Event {
    // Only a run with letters has these.
    Answered(MessageId),
    Lost(MessageId),
    Appended { record: usize },
    Stored { record: usize, broker: i32 },
    WatermarkPassed { record: usize, broker: i32 },
    Flushed { record: usize, broker: i32 },
    Removed { record: usize, broker: i32, by: Remover },
    Read { record: usize, consumer: String, is_repeat: bool },

    Leader { partition: usize, leader: Option<i32> },
    Isr { partition: usize, broker: i32, has_joined: bool },
    SteppedDown { partition: usize, broker: i32 },
    Controller { cluster: String, name: Option<String> },
    Status { process: String, status: Status },
    Session { broker: String, has_expired: bool },

    LeftGroup { group: String, member: String },
    Owns { consumer: String, partitions: Vec<usize> },
    GroupState { group: String, is_rebalancing: bool },
    Coordinator { group: String, broker: Option<String> },
}

/// What has taken a record out of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Remover {
    Truncation,
    PowerLoss,
    Retention,
    Other,
}

/// What happens too often for an event each time. The number is the index of a producer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Total {
    Acknowledged(usize),
    Failed(usize),
    Lost(usize),
    Commits { group: String },
}

type Timeline = Vec<(Micros, Event)>;

/// Returns the events up to a time, in their order.
pub(super) fn until(run: &Run, until: Micros) -> impl Iterator<Item = Event> {
    let mut timeline = Timeline::new();
    if let Some(letters) = &run.letters {
        add_messages(&mut timeline, letters);
        add_readings(&mut timeline, run, letters);
        for (index, record) in letters.records.iter().enumerate() {
            add_record(&mut timeline, run, index, record);
        }
    }
    for partition in run.created_partitions() {
        add_partition(&mut timeline, run, partition);
    }
    add_processes(&mut timeline, run);
    add_facts(&mut timeline, run);

    timeline.retain(|(at, _)| *at <= until);
    timeline.sort_by_key(|(at, _)| *at);
    timeline.into_iter().map(|(_, event)| event)
}

/// Returns the totals at a time.
pub(super) fn totals(run: &Run, until: Micros) -> BTreeMap<Total, usize> {
    let mut totals = BTreeMap::new();
    let has_come = |at: Option<Micros>| at.is_some_and(|at| at <= until);

    let producers = run.topics.iter().flat_map(|it| it.messages.chunk_by(|a, b| a.producer == b.producer));
    for own in producers {
        let producer = own[0].producer;
        let counts = [
            (Total::Acknowledged(producer), own.iter().filter(|it| has_come(it.acknowledged())).count()),
            (Total::Failed(producer), own.iter().filter(|it| has_come(it.failed())).count()),
            (Total::Lost(producer), own.iter().filter(|it| has_come(it.lost)).count()),
        ];
        for (total, count) in counts {
            *totals.entry(total).or_default() += count;
        }
    }

    for (group, offsets) in run.partitions.iter().flat_map(|partition| &partition.committed) {
        // An offset that is deleted becomes 0.
        let commits = offsets.points().iter().filter(|(at, offset)| *at <= until && *offset > 0);
        *totals.entry(Total::Commits { group: group.clone() }).or_default() += commits.count();
    }
    totals
}

fn add_messages(timeline: &mut Timeline, letters: &Letters) {
    for letter in &letters.messages {
        timeline.extend(letter.message.answered.map(|at| (at, Event::Answered(letter.id()))));
        timeline.extend(letter.message.lost.map(|at| (at, Event::Lost(letter.id()))));
    }
}

/// A reading is a repeat if its consumer, or another member of its group, has processed the same message before.
fn add_readings(timeline: &mut Timeline, run: &Run, letters: &Letters) {
    let owner = |process: usize| {
        let name = &run.processes[process].name;
        run.client(name).and_then(|client| client.group.as_ref()).unwrap_or(name)
    };

    for (index, reading) in letters.readings.iter().enumerate() {
        let is_repeat = letters.readings[..index].iter().any(|earlier| {
            earlier.at <= reading.at
                && letters.are_alike(earlier.record, reading.record)
                && owner(earlier.process) == owner(reading.process)
        });
        let consumer = run.processes[reading.process].name.clone();
        timeline.push((reading.at, Event::Read { record: reading.record, consumer, is_repeat }));
    }
}

fn add_record(timeline: &mut Timeline, run: &Run, index: usize, record: &Record) {
    let partition = &run.partitions[record.partition];
    timeline.push((record.appended, Event::Appended { record: index }));

    for (&broker, log) in &partition.logs {
        let arrivals = crossings(&log.end, record.offset).filter(|at| run.has_record(broker, record, *at));
        timeline.extend(arrivals.map(|at| (at, Event::Stored { record: index, broker })));

        let commits =
            crossings(&log.watermark, record.offset).filter(|at| run.has_record(broker, record, *at));
        timeline.extend(commits.map(|at| (at, Event::WatermarkPassed { record: index, broker })));

        let expiry = crossings(&log.start, record.offset).find(|at| run.has_record(broker, record, *at));
        timeline
            .extend(expiry.map(|at| (at, Event::Removed { record: index, broker, by: Remover::Retention })));

        let mut flushes = log.flushed.points().iter().filter(|(_, offset)| *offset > record.offset);
        let flush = flushes.find(|(at, _)| run.has_record(broker, record, *at));
        timeline.extend(flush.map(|(at, _)| (*at, Event::Flushed { record: index, broker })));

        for removal in &log.removals {
            // Retention may have deleted the record long before.
            let before = removal.at - 1;
            let was_there = run.has_record(broker, record, before) && log.start.at(before) <= record.offset;
            if !was_there || !removal.pieces.iter().any(|piece| piece.has(record.offset, record.epoch)) {
                continue;
            }
            let by = match run.removal_cause(partition, broker, removal.at) {
                (true, _) => Remover::Truncation,
                (_, true) => Remover::PowerLoss,
                _ => Remover::Other,
            };
            timeline.push((removal.at, Event::Removed { record: index, broker, by }));
        }
    }
}

/// Returns the times at which a curve rises above an offset.
fn crossings(curve: &Curve, offset: i64) -> impl Iterator<Item = Micros> {
    curve.times().filter(move |at| curve.at(*at) > offset && curve.at(at - 1) <= offset)
}

fn add_partition(timeline: &mut Timeline, run: &Run, of: &Partition) {
    let partition = of.index;
    for commit in &of.commits {
        let before = &commit.before;
        let after = &commit.after;
        if before.leader != after.leader {
            timeline.push((commit.at, Event::Leader { partition, leader: after.leader }));
        }
        for (now, then, has_joined) in [(&before.isr, &after.isr, false), (&after.isr, &before.isr, true)] {
            let brokers = now.iter().filter(|broker| !then.contains(broker));
            timeline.extend(brokers.map(|&broker| (commit.at, Event::Isr { partition, broker, has_joined })));
        }
    }

    for (broker, episodes) in &of.stale_leaders {
        // An episode also ends if the broker stops running, or if the partition loses its new leader.
        let has_learnt = |at: &Micros| {
            let follows = |fact: &usize| {
                let fact = &run.facts[*fact];
                fact.at == *at
                    && matches!(fact.kind, Kind::Follows { .. })
                    && fact.who == run.broker(&of.cluster, *broker).name
            };
            of.replica_facts.iter().any(follows)
        };
        let ends = episodes.0.iter().map(|episode| episode.to).filter(has_learnt);
        timeline.extend(ends.map(|at| (at, Event::SteppedDown { partition, broker: *broker })));
    }
}

fn add_processes(timeline: &mut Timeline, run: &Run) {
    // Commands come and go, and the terminal shows that.
    let is_declared =
        |name: &str| run.nodes.iter().any(|node| node.name == name) || run.client(name).is_some();
    for process in run.processes.iter().filter(|process| is_declared(&process.name)) {
        // The first status is a change only if the first step has caused it.
        let starts_harmed = matches!(process.status[0].value, Status::Dead | Status::Paused);
        for span in &process.status[usize::from(!starts_harmed)..] {
            timeline.push((span.from, Event::Status { process: process.name.clone(), status: span.value }));
        }
    }

    for quorum in &run.quorums {
        for term in quorum.leaders.iter().skip(1) {
            let event = Event::Controller { cluster: quorum.cluster.clone(), name: term.value.clone() };
            timeline.push((term.from, event));
        }
    }
    for group in &run.groups {
        for term in &group.coordinators {
            let event = Event::Coordinator { group: group.name.clone(), broker: term.value.clone() };
            timeline.push((term.from, event));
        }
    }
}

fn add_facts(timeline: &mut Timeline, run: &Run) {
    for fact in &run.facts {
        let session = |broker: &i32, has_expired| Event::Session {
            broker: run.node_name(&fact.cluster, *broker),
            has_expired,
        };
        let event = match &fact.kind {
            Kind::Fenced { broker, silent_since, .. } => session(broker, silent_since.is_some()),
            Kind::Unfenced { broker } => session(broker, false),
            Kind::Left { group, member, .. } => {
                Event::LeftGroup { group: group.clone(), member: member.clone() }
            }
            Kind::Owns { partitions, .. } => {
                Event::Owns { consumer: fact.who.clone(), partitions: partitions.clone() }
            }
            Kind::Group { group, state, .. } => Event::GroupState {
                group: group.clone(),
                is_rebalancing: matches!(&**state, "PreparingRebalance" | "Reconciling"),
            },
            // A consumer that ends owns nothing, although it cannot report that.
            Kind::Process { .. } if run.process(&fact.who).exits.contains(&fact.at) => {
                Event::Owns { consumer: fact.who.clone(), partitions: Vec::new() }
            }
            _ => continue,
        };
        timeline.push((fact.at, event));
    }
}
