//! Turns new events into statements that are true at the end of their part of the run.
//!
//! Every loss, election and change of an ISR gets into exactly one statement. If a later event has undone it, that
//! statement is in the past tense. Of the other events that set a state, such as a process's status, only the last counts.

use std::collections::{BTreeMap, BTreeSet};

use super::events::{Event, Remover, Total};
use super::statement::{Change, Statement, merged};
use crate::run::letters::{Letters, Record};
use crate::run::{Run, Status};
use crate::spans::Micros;

/// A change, and the name that it is about.
type Named = (Change, String);

struct Part<'a> {
    run: &'a Run,
    events: &'a [Event],
    until: Micros,
}

/// Returns the statements, the most important first. `totals` are those that have grown.
pub(super) fn of(
    run: &Run,
    events: &[Event],
    totals: &[(&Total, usize)],
    until: Micros,
    target: Option<&str>,
) -> Vec<Statement<Change>> {
    let part = Part { run, events, until };
    let mut changes = Vec::from_iter(totals.iter().filter_map(|(total, count)| part.total(total, *count)));
    if let Some(letters) = &run.letters {
        changes.extend(events.iter().filter_map(|event| part.letter_change(letters, event)));
    }
    changes.extend(part.elections());
    changes.extend(part.controller_elections());
    changes.extend(part.isr_changes());
    changes.extend(part.last_states().filter_map(|event| part.state_change(event, target)));

    // Followers learn the high watermark after every message, which is worth a sentence only if it is all there is.
    if let Some(letters) = run.letters.as_ref().filter(|_| changes.is_empty()) {
        changes = part.watermark_moves(letters);
    }

    changes.sort();
    merged(changes)
}

impl Part<'_> {
    fn total(&self, total: &Total, count: usize) -> Option<Named> {
        let (change, producer) = match *total {
            Total::Commits { ref group } => return Some((Change::Committed, group.clone())),
            _ if self.run.letters.is_some() => return None,
            Total::Acknowledged(producer) => (Change::AcknowledgedTotal { total: count }, producer),
            Total::Failed(producer) => (Change::FailedTotal { total: count }, producer),
            Total::Lost(producer) => (Change::LostTotal { total: count }, producer),
        };
        Some((change, self.run.processes[producer].name.clone()))
    }

    fn letter_change(&self, letters: &Letters, event: &Event) -> Option<Named> {
        let about = |record: &usize, change| Some((change, letters.records[*record].name.clone()));
        match event {
            Event::Lost(id) => Some((Change::Lost, letters.message(*id)?.name.clone())),
            Event::Answered(id) if self.events.contains(&Event::Lost(*id)) => None,
            Event::Answered(id) => {
                let letter = letters.message(*id)?;
                let producer = self.run.processes[letter.message.producer].name.clone();
                let change = match (letter.message.acknowledged(), letter.message.offset) {
                    (None, _) => Change::Failed { producer },
                    (Some(_), None) => Change::Unconfirmed { producer },
                    (Some(_), Some(_)) => Change::Acknowledged,
                };
                Some((change, letter.name.clone()))
            }

            Event::Appended { record } if self.is_duplicate(letters, *record) => {
                about(record, Change::Duplicate)
            }
            Event::Stored { record, broker } => {
                about(record, self.storing(&letters.records[*record], *broker)?)
            }
            Event::Flushed { record, broker } => {
                about(record, self.flush(&letters.records[*record], *broker)?)
            }
            Event::Removed { record, broker, by } => {
                about(record, self.removal(&letters.records[*record], *broker, *by)?)
            }
            Event::Read { record, consumer, is_repeat: true } => {
                about(record, Change::ReadAgain { consumer: consumer.clone() })
            }
            Event::Read { record, consumer, .. } => {
                about(record, Change::Read { consumer: consumer.clone() })
            }
            _ => None,
        }
    }

    /// Returns true if a log has a record, and also an earlier one of the same message.
    fn is_duplicate(&self, letters: &Letters, record: usize) -> bool {
        let has =
            |broker: i32, record: usize| self.run.has_record(broker, &letters.records[record], self.until);
        let brokers = &self.run.partitions[letters.records[record].partition].brokers;
        let mut earlier = (0..record).filter(|other| {
            letters.are_alike(*other, record)
                && letters.records[*other].partition == letters.records[record].partition
        });
        earlier.any(|other| brokers.iter().any(|broker| has(*broker, record) && has(*broker, other)))
    }

    /// The result of a message makes its way through the logs no news.
    fn storing(&self, record: &Record, id: i32) -> Option<Change> {
        let is_answered =
            record.message.is_some_and(|message| self.events.contains(&Event::Answered(message)));
        let is_news = !is_answered && self.run.has_record(id, record, self.until);
        is_news.then(|| Change::Stored { broker: self.broker_name(record.partition, id) })
    }

    fn flush(&self, record: &Record, broker: i32) -> Option<Change> {
        let partition = &self.run.partitions[record.partition];
        let is_on_disk = |broker: &i32| {
            self.run.has_record(*broker, record, self.until)
                && partition.log(*broker).flushed.at(self.until) > record.offset
        };
        if !is_on_disk(&broker) {
            return None;
        }

        if partition.at(self.until).replicas.iter().all(is_on_disk) {
            return Some(Change::OnDisk);
        }
        let brokers = partition.logs.keys().filter(|broker| is_on_disk(broker));
        Some(Change::OnDiskAt {
            brokers: brokers.map(|id| self.broker_name(record.partition, *id)).collect(),
        })
    }

    fn removal(&self, record: &Record, id: i32, by: Remover) -> Option<Change> {
        let broker = self.broker_name(record.partition, id);
        match by {
            Remover::PowerLoss => Some(Change::NotOnDisk { broker }),
            Remover::Retention => Some(Change::Gone { broker }),
            // The broker has fetched it again.
            _ if self.run.has_record(id, record, self.until) => None,
            Remover::Truncation => Some(Change::Truncated { broker }),
            Remover::Other => Some(Change::Gone { broker }),
        }
    }

    fn watermark_moves(&self, letters: &Letters) -> Vec<Named> {
        let mut brokers: BTreeMap<usize, BTreeSet<String>> = BTreeMap::new();
        for event in self.events {
            let Event::WatermarkPassed { record: index, broker } = *event else { continue };
            let record = &letters.records[index];
            if self.run.partitions[record.partition].log(broker).watermark.at(self.until) > record.offset {
                brokers.entry(index).or_default().insert(self.broker_name(record.partition, broker));
            }
        }

        let named = |(record, brokers): (usize, BTreeSet<String>)| {
            (
                Change::KnownCommitted { brokers: Vec::from_iter(brokers) },
                letters.records[record].name.clone(),
            )
        };
        brokers.into_iter().map(named).collect()
    }

    fn elections(&self) -> Vec<Named> {
        let mut leaders: BTreeMap<usize, Vec<Option<String>>> = BTreeMap::new();
        for event in self.events {
            if let Event::Leader { partition, leader } = *event {
                leaders.entry(partition).or_default().push(leader.map(|id| self.broker_name(partition, id)));
            }
        }

        let mut changes = Vec::new();
        for (index, mut leaders) in leaders {
            let partition = &self.run.partitions[index];
            let name = || partition.name.clone();
            let now = partition.at(self.until);

            // The last leader is the present one, unless the topic has been deleted since.
            let present = now.leader.map(|id| self.broker_name(index, id));
            if let Some(leader) = leaders.pop_if(|last| *last == present && !now.replicas.is_empty()) {
                changes.push((leader.map_or(Change::NoLeader, |broker| Change::Leader { broker }), name()));
            }
            changes.extend(counted(leaders).map(|(broker, times)| (Change::Led { broker, times }, name())));
        }
        changes
    }

    fn controller_elections(&self) -> Vec<Named> {
        let mut leaders: BTreeMap<&str, Vec<Option<String>>> = BTreeMap::new();
        for event in self.events {
            if let Event::Controller { cluster, name } = event {
                leaders.entry(cluster).or_default().push(name.clone());
            }
        }

        let mut changes = Vec::new();
        for mut leaders in leaders.into_values() {
            changes.push(match leaders.pop().expect("a cluster is listed with its first change") {
                Some(name) => (Change::Controller, name),
                None => (Change::NoController, String::new()),
            });
            changes.extend(counted(leaders).map(|(name, times)| (Change::WasController { times }, name)));
        }
        changes
    }

    /// A replica leaves and joins by turns. Each such pair is a time out of the ISR or in it, and an odd change remains.
    fn isr_changes(&self) -> Vec<Named> {
        #[derive(PartialEq, Eq, PartialOrd, Ord)]
        enum Way {
            Lasting,
            Undone { times: usize },
        }

        let mut replicas: BTreeMap<(usize, i32), Vec<bool>> = BTreeMap::new();
        for event in self.events {
            if let Event::Isr { partition, broker, has_joined } = *event {
                replicas.entry((partition, broker)).or_default().push(has_joined);
            }
        }

        let mut brokers: BTreeMap<(&str, i32, bool, Way), Vec<String>> = BTreeMap::new();
        for ((index, broker), turns) in replicas {
            let partition = &self.run.partitions[index];
            let mut add = |has_joined: bool, way: Way| {
                let key = (partition.cluster.as_str(), broker, has_joined, way);
                brokers.entry(key).or_default().push(partition.name.clone());
            };
            if turns.len() >= 2 {
                add(turns[0], Way::Undone { times: turns.len() / 2 });
            }
            if turns.len() % 2 == 1 {
                add(turns[turns.len() - 1], Way::Lasting);
            }
        }

        let named =
            |((cluster, broker, has_joined, way), partitions): ((&str, i32, bool, Way), Vec<String>)| {
                let own = self.run.created_partitions().filter(|partition| {
                    partition.cluster == cluster && partition.at(self.until).replicas.contains(&broker)
                });
                let are_all = own.map(|partition| &partition.name).eq(&partitions);
                let change = match (way, has_joined) {
                    (Way::Undone { times }, false) => Change::WasOutOfIsr { partitions, times },
                    (Way::Undone { times }, true) => Change::WasInIsr { partitions, times },
                    (Way::Lasting, false) if are_all => Change::LeftIsr,
                    (Way::Lasting, true) if are_all => Change::JoinedIsr,
                    (Way::Lasting, false) => Change::LeftIsrOf { partitions },
                    (Way::Lasting, true) => Change::JoinedIsrOf { partitions },
                };
                (change, self.run.node_name(cluster, broker))
            };
        brokers.into_iter().map(named).collect()
    }

    /// Returns the events without those that a later one about the same state has made obsolete.
    fn last_states(&self) -> impl Iterator<Item = &Event> {
        let is_same_state = |one: &Event, other: &Event| match (one, other) {
            (Event::Status { process: a, .. }, Event::Status { process: b, .. })
            | (Event::Session { broker: a, .. }, Event::Session { broker: b, .. })
            | (Event::Owns { consumer: a, .. }, Event::Owns { consumer: b, .. })
            | (Event::GroupState { group: a, .. }, Event::GroupState { group: b, .. })
            | (Event::Coordinator { group: a, .. }, Event::Coordinator { group: b, .. }) => a == b,
            _ => false,
        };
        self.events.iter().enumerate().filter_map(move |(index, event)| {
            let later = &self.events[index + 1..];
            let sets_state = is_same_state(event, event);
            let is_obsolete = sets_state && later.iter().any(|other| is_same_state(event, other));
            (!is_obsolete).then_some(event)
        })
    }

    fn state_change(&self, event: &Event, target: Option<&str>) -> Option<Named> {
        let (change, name) = match event {
            Event::Status { process, .. } if target.is_some_and(|it| self.is_part_of(process, it)) => {
                return None;
            }
            Event::Status { process, status: Status::Dead } => (Change::Dead, process),
            Event::Status { process, status: Status::Stopped } => (Change::Stopped, process),
            Event::Status { process, status: Status::Paused } => (Change::Paused, process),
            Event::Status { process, status: Status::Running } => (Change::Running, process),
            Event::Session { broker, has_expired: true } => (Change::Fenced, broker),
            Event::SteppedDown { partition, broker } => {
                let leads_again = self.run.partitions[*partition].at(self.until).leader == Some(*broker);
                return (!leads_again).then(|| (Change::SteppedDown, self.broker_name(*partition, *broker)));
            }

            Event::LeftGroup { group, member } => (Change::LeftGroup { group: group.clone() }, member),
            Event::Owns { consumer, partitions } if !partitions.is_empty() => {
                let names =
                    partitions.iter().filter_map(|index| Some(self.run.partitions.get(*index)?.name.clone()));
                let mut partitions = Vec::from_iter(names);
                partitions.sort();
                let runs = self.run.process(consumer).runs(self.until);
                return runs.then(|| (Change::Assigned { partitions }, consumer.clone()));
            }
            Event::GroupState { group, is_rebalancing: true } => (Change::Rebalance, group),
            Event::Coordinator { group, broker: Some(broker) } => {
                (Change::Coordinator { broker: broker.clone() }, group)
            }
            _ => return None,
        };
        Some((change, name.clone()))
    }

    fn is_part_of(&self, process: &str, target: &str) -> bool {
        let node = self.run.nodes.iter().find(|node| node.name == process);
        let rack = node.and_then(|node| node.rack.as_deref());
        process == target || rack.is_some() && rack == target.strip_prefix("rack:")
    }

    fn broker_name(&self, partition: usize, broker: i32) -> String {
        self.run.node_name(&self.run.partitions[partition].cluster, broker)
    }
}

/// Returns each leader with the number of its terms.
fn counted(leaders: Vec<Option<String>>) -> impl Iterator<Item = (String, usize)> {
    let mut terms = BTreeMap::new();
    for leader in leaders.into_iter().flatten() {
        *terms.entry(leader).or_default() += 1;
    }
    terms.into_iter()
}
