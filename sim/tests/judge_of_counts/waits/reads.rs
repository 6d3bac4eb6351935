//! One record for each message that waits for a reader, which is a group or a consumer without a group.
//!
//! Nothing is kept up to date here. Each question is answered by a search of the journal, and a moment is an index into it.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::ops::Range;

use client::ClientEvent;
use client::event::Polled;
use serde_json::Value;
use wire::TopicPartition;
use wire::sans_io::Nanos;
use world::{ProcEvent, SimTime};

use super::journal::{Appended, Entry, Fact, Past};
use super::outage::{LATE, Outage, union};

/// A message is late after this time even if its consumer is busy with others.
const BEHIND: Nanos = Nanos::from_secs(5);

/// The time in which the rebalances of a new group are no outage.
const FIRST_REBALANCES: Nanos = Nanos::from_secs(12);

/// The time that Highwater may take to notice a skip without an event. See the module `history::outage`.
const UNNOTICED_SKIP: Nanos = Nanos::from_millis(250);

#[derive(Clone, Copy)]
struct Wait<'a> {
    message: &'a Appended,
    began: usize,
    ended: usize,
}

pub struct Reader<'a> {
    consumer: &'a Value,
    /// The entries about the logs and about the reader's own processes.
    entries: Vec<&'a Entry>,
    now: SimTime,
}

impl<'a> Reader<'a> {
    /// Follows all instances of the consumer with this name and declaration.
    pub fn of(name: &str, consumer: &'a Value, past: Past<'a>) -> Reader<'a> {
        let is_relevant = |entry: &&Entry| match entry.fact {
            Fact::Client(_) | Fact::Process(_) | Fact::Blocked | Fact::PassedOver(_) => {
                entry.process.split('.').next() == Some(name)
            }
            _ => true,
        };
        Reader { consumer, entries: past.entries.iter().filter(is_relevant).collect(), now: past.now }
    }

    pub fn outages(&self) -> Vec<Outage> {
        let settled = self.end_of_first_rebalances();
        let outages = self.lives().into_iter().flat_map(|life| {
            let waits = self.late_waits(&life, settled).into_iter().map(|(_, outage)| outage);
            union(waits.collect())
        });
        outages.filter(|outage| outage.messages > 0).collect()
    }

    /// Returns the wait of each late message in one life of the reader, and what it adds to an outage.
    fn late_waits(&self, life: &Range<usize>, settled: usize) -> Vec<(Wait<'a>, Outage)> {
        let waits: Vec<Wait<'a>> =
            (0..life.end).filter_map(|moment| self.wait_of(moment, life, settled)).collect();
        let mut ends = BTreeSet::new();
        let oldest = waits.iter().filter(|wait| ends.insert((wait.ended, wait.message.partition.partition)));
        let stalls: Vec<&Wait<'_>> = oldest.filter(|wait| self.ends_stall(wait, &waits)).collect();

        let mut late = Vec::new();
        for wait in &waits {
            let Appended { partition, offset, .. } = wait.message;
            let is_stalled = stalls.iter().any(|stall| {
                stall.message.partition == *partition && wait.began < stall.ended && stall.ended <= wait.ended
            });
            let from = self.time(wait.began);
            let until = self.time(wait.ended);
            if until - from < if is_stalled { LATE } else { BEHIND } {
                continue;
            }

            // A consumer that is behind has caught up only when it has processed the message's poll.
            let poll = self.poll(wait.ended);
            let processed =
                poll.filter(|_| !is_stalled).map(|poll| processed_at(poll).min(self.time(life.end)));
            let is_counted = self.passed_over(wait.ended).is_none()
                && poll.is_none_or(|poll| poll.records.iter().any(|it| it.offset == *offset));
            let outage = Outage {
                from,
                to: processed.unwrap_or(until),
                late_at: from + LATE,
                longest_wait: until - from,
                messages: u64::from(is_counted),
                behind: u64::from(is_counted && !is_stalled),
                partitions: BTreeSet::from([partition.partition]),
                ..Outage::default()
            };
            late.push((*wait, outage));
        }
        late
    }

    /// Returns the periods in which the reader has a process.
    fn lives(&self) -> Vec<Range<usize>> {
        let mut lives: Vec<Range<usize>> = Vec::new();
        let mut running = BTreeSet::new();
        for (moment, entry) in self.entries.iter().enumerate() {
            match &entry.fact {
                Fact::Process(ProcEvent::Started { .. }) => {
                    running.insert(&entry.process);
                    let current = lives.pop_if(|life| self.time(life.end) >= entry.at);
                    lives.push(current.map_or(moment, |life| life.start)..self.entries.len());
                }
                Fact::Process(change) if change.ends_client() => {
                    let was_running = running.remove(&entry.process);
                    if was_running && running.is_empty() {
                        lives.last_mut().unwrap().end = moment;
                    }
                }
                _ => {}
            }
        }
        lives
    }

    /// Returns the first moment at which the group is no longer new, or something has disturbed it.
    fn end_of_first_rebalances(&self) -> usize {
        if self.consumer["group"].is_null() {
            return 0;
        }

        let deadline = self.time(self.lives()[0].start) + FIRST_REBALANCES;
        let is_settled = |moment: &usize| {
            self.disturbs(*moment) || self.time(*moment) >= deadline || self.hands_over_late_message(*moment)
        };
        (0..=self.entries.len()).find(is_settled).unwrap_or(usize::MAX)
    }

    /// Returns true if a partition of a new group leaves its owner at this moment, while one of its messages is late.
    fn hands_over_late_message(&self, moment: usize) -> bool {
        let Some(
            ClientEvent::PartitionsAssigned { partitions, .. }
            | ClientEvent::PartitionsRevoked { partitions, .. }
            | ClientEvent::PartitionsLost { partitions, .. },
        ) = self.event(moment)
        else {
            return false;
        };

        let so_far = Reader { entries: self.entries[..moment].to_vec(), now: self.time(moment), ..*self };
        so_far.late_waits(&so_far.lives()[0], usize::MAX).iter().any(|(wait, _)| {
            let partition = &wait.message.partition;
            wait.ended == moment
                && partitions.contains(partition)
                && self.owner(partition, moment) != self.owner(partition, moment + 1)
        })
    }

    /// Returns the wait, in one life of the reader, of the message that was appended at a moment.
    fn wait_of(&self, appended: usize, life: &Range<usize>, settled: usize) -> Option<Wait<'a>> {
        let entry: &'a Entry = self.entries[appended];
        let Fact::Appended(message) = &entry.fact else { return None };
        let partition = &message.partition;
        if self.consumer["topics"][0] != *partition.topic
            && self.consumer["partitions"][0] != partition.to_string()
        {
            return None;
        }

        let aborted = self.abort_of(appended, message);
        let is_end = |moment: &usize| Some(*moment) == aborted || self.ends_wait(*moment, message);
        let ended = (appended..life.end).find(is_end).unwrap_or(life.end);
        let ended = self.skip_of(message, appended..ended).unwrap_or(ended);
        let is_unassigned = ended < settled && self.owner(partition, ended).is_none();
        if ended < life.start || is_unassigned {
            return None;
        }

        // The time without an owner does not count, until the first rebalances are over or a step interrupts them.
        let began = appended.max(life.start);
        let restarts = |moment: &usize| match moment.cmp(&settled) {
            Ordering::Less => self.assigns(*moment, partition),
            Ordering::Equal => self.disturbs(*moment) && self.owner(partition, *moment).is_none(),
            Ordering::Greater => false,
        };
        Some(Wait { message, began: (began..=ended).rfind(restarts).unwrap_or(began), ended })
    }

    /// Returns the moment at which the reader passes over a compacted message, unless its wait is about to end anyway.
    fn skip_of(&self, message: &Appended, mut wait: Range<usize>) -> Option<usize> {
        let until = self.time(wait.end);
        let skipped = wait.find(|moment| self.passed_over(*moment) == Some(message))?;
        (until - self.time(skipped) > UNNOTICED_SKIP).then_some(skipped)
    }

    /// Returns the moment at which a message is aborted, if that hides it from the reader.
    fn abort_of(&self, appended: usize, message: &Appended) -> Option<usize> {
        let producer = message.transaction_of?;
        let (moment, commits) = (appended..self.entries.len()).find_map(|moment| {
            let Fact::Marker { commit, partition, producer_id } = &self.entries[moment].fact else {
                return None;
            };
            (*partition == message.partition && *producer_id == producer).then_some((moment, *commit))
        })?;
        (!commits && self.consumer["config"]["isolation.level"] == "read_committed").then_some(moment)
    }

    /// Returns true if the reader gets a message at this moment, or can no longer get it.
    fn ends_wait(&self, moment: usize, message: &Appended) -> bool {
        match &self.entries[moment].fact {
            Fact::Client(ClientEvent::Polled(poll)) => {
                // A deposed leader may have other records at the same offsets.
                let mut later = poll.by_epoch().filter(|(epoch, _)| {
                    epoch.topic_id == message.topic_id && epoch.leader_epoch >= message.epoch
                });
                poll.partition == message.partition
                    && later.any(|(_, records)| records.iter().any(|it| it.offset >= message.offset))
            }
            Fact::Client(ClientEvent::PositionReset { partition, to, .. }) => {
                *partition == message.partition && *to > message.offset
            }
            Fact::NewLeader { partition, epoch, log_end, lost } => {
                let lacks_it = *log_end <= message.offset || lost.contains(&(message.offset, message.epoch));
                *partition == message.partition && *epoch >= message.epoch && lacks_it
            }
            Fact::TopicLost(topic_id) => *topic_id == message.topic_id,
            Fact::TopicDeleted(topic) => **topic == *message.partition.topic,
            _ => false,
        }
    }

    /// Returns true if, at the end of a wait, the reader had got nothing of that partition for a second in which it had
    /// nothing to process.
    fn ends_stall(&self, wait: &Wait<'_>, waits: &[Wait<'_>]) -> bool {
        let partition = &wait.message.partition;
        let neighbours = || waits.iter().filter(|other| other.message.partition == *partition);
        let polls = neighbours().map(|it| it.ended).filter(|it| *it < wait.ended && self.poll(*it).is_some());
        let last_poll = polls.max().unwrap_or(0);

        // Go back for as long as some message has been waiting.
        let mut since = wait.began;
        while since > last_poll
            && let Some(earlier) = neighbours().find(|it| it.began < since && since < it.ended)
        {
            since = earlier.began;
        }

        let gap = since.max(last_poll)..wait.ended;
        self.time(gap.end) - self.time(gap.start) >= LATE
            && gap.map(|moment| self.idle_time(partition, moment).0).sum::<u64>() >= LATE.0
    }

    /// Returns for how long, between a moment and the next one, no owner of a partition was processing messages.
    fn idle_time(&self, partition: &TopicPartition, moment: usize) -> Nanos {
        let busy_until = self.owner(partition, moment + 1).and_then(|owner| {
            let of_owner = (0..=moment).rev().filter(|it| self.entries[*it].process == owner);
            let last_poll = of_owner.take_while(|it| !self.ends_process(*it)).find_map(|it| self.poll(it));
            last_poll.map(processed_at)
        });
        self.time(moment + 1) - self.time(moment).max(busy_until.unwrap_or_default())
    }

    /// Returns the process that owns a partition just before a moment.
    fn owner(&self, partition: &TopicPartition, moment: usize) -> Option<&str> {
        let assigned = (0..moment).rfind(|it| self.assigns(*it, partition))?;
        let owner = self.entries[assigned].process.as_str();

        let mut since = (assigned..moment).filter(|it| self.entries[*it].process == owner);
        let has_left = since.any(|it| match self.event(it) {
            Some(
                ClientEvent::PartitionsRevoked { partitions, .. }
                | ClientEvent::PartitionsLost { partitions, .. },
            ) => partitions.contains(partition),
            _ => self.ends_process(it),
        });
        (!has_left).then_some(owner)
    }

    fn assigns(&self, moment: usize, partition: &TopicPartition) -> bool {
        match self.event(moment) {
            Some(ClientEvent::PartitionsAssigned { partitions, .. }) => partitions.contains(partition),
            _ => {
                matches!(self.change(moment), Some(ProcEvent::Started { .. }))
                    && self.consumer["group"].is_null()
            }
        }
    }

    fn disturbs(&self, moment: usize) -> bool {
        self.ends_process(moment)
            || matches!(self.change(moment), Some(ProcEvent::Paused | ProcEvent::AskedToStop))
    }

    fn ends_process(&self, moment: usize) -> bool {
        self.change(moment).is_some_and(ProcEvent::ends_client)
    }

    fn change(&self, moment: usize) -> Option<&ProcEvent> {
        let Fact::Process(change) = &self.entries.get(moment)?.fact else { return None };
        Some(change)
    }

    fn time(&self, moment: usize) -> SimTime {
        self.entries.get(moment).map_or(self.now, |entry| entry.at)
    }

    fn event(&self, moment: usize) -> Option<&ClientEvent> {
        let Fact::Client(event) = &self.entries.get(moment)?.fact else { return None };
        Some(event)
    }

    fn passed_over(&self, moment: usize) -> Option<&Appended> {
        let Fact::PassedOver(message) = &self.entries.get(moment)?.fact else { return None };
        Some(message)
    }

    fn poll(&self, moment: usize) -> Option<&Polled> {
        let ClientEvent::Polled(poll) = self.event(moment)? else { return None };
        Some(poll)
    }
}

/// Returns the time at which all records of a poll are processed.
pub fn processed_at(poll: &Polled) -> SimTime {
    SimTime(poll.processing_from.0 + poll.per_record.0 * poll.records.len() as u64)
}
