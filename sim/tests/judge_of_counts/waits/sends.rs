//! One record for each message of a plain producer: when it was due, and when and how it ended.
//!
//! The times in the producer's own events are not used. A message's due time follows from the scenario's rate.

use std::collections::BTreeMap;

use client::{ClientEvent, FailureOutcome};
use serde_json::Value;
use wire::ErrorCode;
use wire::sans_io::Nanos;
use world::{ProcEvent, SimTime};

use super::journal::{Fact, Past};
use super::outage::{LATE, Outage, union};

const DEFAULT_LINGER_MS: u64 = 5;

/// A process that is handling a response calls `send` up to this much later, although nothing has blocked.
const BUSY_TIME: Nanos = Nanos::from_micros(100);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SendState {
    #[default]
    Pending,
    Acknowledged,
    Failed,
    Indefinite,
    /// The process has ended first.
    CutShort,
}

#[derive(Default)]
pub struct Message {
    /// The time at which the message's process started.
    process_start: SimTime,
    pub due: SimTime,
    /// True if an earlier `send` was still blocked when the message was due.
    pub was_held_back: bool,
    partition: Option<i32>,
    pub state: SendState,
    /// The time of the outcome, or the present time for a pending message.
    pub until: SimTime,
    /// The error of each attempt, or `None` if it has had no result.
    pub attempts: Vec<Option<ErrorCode>>,
}

pub struct Sends {
    /// By their numbers.
    pub messages: BTreeMap<u64, Message>,
    linger: Nanos,
    per_second: u64,
    process_start: SimTime,
    made_by_process: u64,
    /// True from a pause outside of `send` until the next messages. A paused application does not want to send.
    is_waking: bool,
}

impl Sends {
    /// Follows the producer with this name and declaration.
    pub fn of(name: &str, producer: &Value, past: Past<'_>) -> Sends {
        let mut sends = Sends {
            messages: BTreeMap::new(),
            linger: Nanos::from_millis(producer["config"]["linger.ms"].as_u64().unwrap_or(DEFAULT_LINGER_MS)),
            per_second: producer["rate"].as_str().unwrap().trim_end_matches("/s").parse().unwrap(),
            process_start: SimTime::ZERO,
            made_by_process: 0,
            is_waking: false,
        };

        let mut is_blocked = false;
        for entry in past.entries.iter().filter(|entry| entry.process == name) {
            match &entry.fact {
                Fact::Client(event) => sends.on_event(entry.at, event),
                Fact::Process(ProcEvent::Running) => {
                    sends.process_start = entry.at;
                    sends.made_by_process = 0;
                }
                Fact::Process(ProcEvent::Paused) => sends.is_waking = !is_blocked,
                Fact::Process(change) if change.ends_client() => {
                    sends.end_pending(entry.at, SendState::CutShort)
                }
                _ => {}
            }
            is_blocked = matches!(entry.fact, Fact::Blocked);
        }
        sends.end_pending(past.now, SendState::Pending);
        sends
    }

    fn on_event(&mut self, at: SimTime, event: &ClientEvent) {
        match event {
            ClientEvent::MessagesMade { first, count, .. } => {
                (*first..first + u64::from(*count)).for_each(|number| self.make(at, number));
                self.is_waking = false;
            }
            ClientEvent::BatchSent { partition, records, .. } => {
                for record in records.iter() {
                    let message = self.pending(record.number);
                    message.partition = Some(partition.partition);
                    message.attempts.push(None);
                }
            }
            ClientEvent::BatchRetried { error, records, .. } => {
                for record in records.iter() {
                    *self.pending(record.number).attempts.last_mut().unwrap() = Some(*error);
                }
            }
            ClientEvent::BatchAcked { records, .. } => {
                for record in records.iter() {
                    let message = self.pending(record.number);
                    message.until = at;
                    message.state = SendState::Acknowledged;
                }
            }
            ClientEvent::BatchFailed { partition, fate, records, .. } => {
                for record in records.iter() {
                    let message = self.pending(record.number);
                    message.partition = *partition;
                    message.until = at;
                    message.state = match fate {
                        FailureOutcome::Failed => SendState::Failed,
                        FailureOutcome::Indefinite => SendState::Indefinite,
                    };
                }
            }
            _ => {}
        }
    }

    fn make(&mut self, at: SimTime, number: u64) {
        let scheduled =
            self.process_start + Nanos(Nanos::from_secs(self.made_by_process).0 / self.per_second);
        assert!(scheduled <= at, "message {number} is ahead of the rate");
        self.made_by_process += 1;

        // After a pause, the message that has blocked may itself be behind the schedule.
        let previous_due = self.messages.range(..number).next_back().map_or(SimTime::ZERO, |(_, it)| it.due);
        let message = self.messages.entry(number).or_default();
        message.process_start = self.process_start;
        message.was_held_back = !self.is_waking && at - scheduled > BUSY_TIME;
        message.due = if message.was_held_back { scheduled.max(previous_due) } else { at };
    }

    fn pending(&mut self, number: u64) -> &mut Message {
        let message = self.messages.entry(number).or_default();
        assert_eq!(message.state, SendState::Pending, "message {number} goes on after its outcome");
        message
    }

    fn end_pending(&mut self, at: SimTime, state: SendState) {
        for message in self.messages.values_mut().filter(|it| it.state == SendState::Pending) {
            message.until = at;
            message.state = state;
        }
    }

    /// Returns the latencies of the acknowledged messages, the lowest first.
    pub fn latencies(&self) -> Vec<Nanos> {
        let acknowledged = self.messages.values().filter(|it| it.state == SendState::Acknowledged);
        let mut latencies: Vec<Nanos> = acknowledged.map(|it| it.until - it.due).collect();
        latencies.sort();
        latencies
    }

    pub fn outages(&self) -> Vec<Outage> {
        let is_late = |it: &&Message| it.has_error() || it.until - self.waits_from(it) >= LATE;
        let late: Vec<&Message> = self.messages.values().filter(is_late).collect();
        let mut waits: Vec<Outage> = late.iter().map(|message| self.wait_of(message)).collect();

        // A late message continues the outage of an earlier failure, if its partition has not recovered in between.
        for failure in late.iter().filter(|it| it.has_error()) {
            let acknowledgements = self.messages.values().filter(|it| {
                it.state == SendState::Acknowledged
                    && it.until >= failure.until
                    && it.shares_partition(failure)
            });
            let recovery = acknowledgements.map(|it| it.until).min().unwrap_or(SimTime::END);
            let open = failure.until..=recovery.max(failure.until + LATE);

            for (message, wait) in late.iter().zip(&mut waits) {
                if message.shares_partition(failure) && open.contains(&self.waits_from(message)) {
                    wait.from = wait.from.min(failure.until);
                }
            }
        }
        union(waits)
    }

    fn waits_from(&self, message: &Message) -> SimTime {
        (message.due + self.linger).min(message.until)
    }

    fn wait_of(&self, message: &Message) -> Outage {
        let from = self.waits_from(message);
        Outage {
            from,
            to: message.until,
            late_at: message.until.min(from + LATE),
            longest_wait: message.until - from,
            messages: 1,
            failed: u64::from(message.state == SendState::Failed),
            indefinite: u64::from(message.state == SendState::Indefinite),
            behind: 0,
            partitions: message.partition.into_iter().collect(),
            has_unknown_partition: message.partition.is_none(),
        }
    }
}

impl Message {
    fn has_error(&self) -> bool {
        matches!(self.state, SendState::Failed | SendState::Indefinite)
    }

    /// Returns true if one process has sent both messages to one partition. A message without a partition counts for
    /// its whole topic.
    fn shares_partition(&self, other: &Message) -> bool {
        self.process_start == other.process_start
            && self.partition.zip(other.partition).is_none_or(|(one, other)| one == other)
    }
}
