//! Names the steps and the events behind a finding. Each sentence states only what the recording has.

use std::ops::RangeInclusive;
use std::sync::Arc;

use broker_core::event::Event;
use checkers::program::Acknowledgement;
use checkers::program::outside::{Clue, display_name};
use reports::{KeyEventRow, VerbKind};
use sim::observer::narrator;
use wire::sans_io::Nanos;
use wire::sorted::ColdSort;
use world::{ProcEvent, SimTime};

use super::history::{ClusterHistory, Leadership};
use super::recording::{Entry, EntryKind};

/// The number of events in the table of a finding, besides those of its record.
const MAX_ROWS: usize = 12;
/// The time by which the entry of an intercept may follow the frames, since it passes through the session's thread.
const HIT_DELAY: Nanos = Nanos::from_millis(200);

pub(super) struct Causes<'a> {
    history: &'a ClusterHistory,
    steps: Vec<Step<'a>>,
    /// The entries that can explain something. A finding may have many records, and each looks through them.
    events: Vec<&'a Entry>,
}

#[derive(Clone, Copy, PartialEq)]
struct Step<'a> {
    at: SimTime,
    verb: VerbKind,
    text: &'a str,
}

pub(super) fn seconds(at: SimTime) -> f64 {
    at.0 as f64 / 1e9
}

pub(super) fn format_time(at: SimTime) -> String {
    format!("{:.3} s", seconds(at))
}

impl std::fmt::Display for Step<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "step \"{}\" at {}", self.text, format_time(self.at))
    }
}

impl<'a> Causes<'a> {
    pub(super) fn new(history: &'a ClusterHistory, entries: &'a [Arc<Entry>]) -> Causes<'a> {
        let (mut steps, mut events) = (Vec::new(), Vec::new());
        for entry in entries {
            match &entry.kind {
                EntryKind::Step { verb, text } => steps.push(Step { at: entry.at, verb: *verb, text }),
                EntryKind::Process { .. }
                | EntryKind::Hit { .. }
                | EntryKind::Node {
                    event: Event::PartitionChanged { .. } | Event::LogTruncated { .. },
                    ..
                } => {
                    events.push(&**entry);
                }
                _ => {}
            }
        }
        Causes { history, steps, events }
    }

    /// Returns the sentences on how a record was lost, each after a space.
    pub(super) fn of_loss(&self, record: &Acknowledgement) -> String {
        let (successor, standing) = (self.successor(record), self.fault_in_effect(record.at));
        let mut text =
            standing.map_or_else(String::new, |step| format!(" The {step} was in effect at that time."));
        let until = successor.map_or(SimTime(u64::MAX), |leader| leader.at);
        let last_fault = || self.last_step(until, VerbKind::is_fault).filter(|step| Some(*step) != standing);
        match (self.ending(record, until), last_fault()) {
            (Some(step), _) => {
                text += &format!(" The {step} ended the leadership of broker-{}.", record.broker)
            }
            (None, Some(step)) => text += &format!(" The last fault before the loss was the {step}."),
            (None, None) => {}
        }
        if let Some(Leadership { at, broker, epoch, start }) = successor {
            let is_unclean = self.history.partitions[&record.partition].unclean_epochs.contains(&epoch);
            let manner = if is_unclean { " in an unclean election" } else { "" };
            let at = format_time(at);
            text += &format!(
                " broker-{broker} became the leader{manner} at {at}, with a log that ended before offset {start}."
            );
        }
        text
    }

    /// Returns the sentence on why a client sent a batch again, after a space.
    pub(super) fn of_retry(&self, client: &str, between: RangeInclusive<SimTime>) -> String {
        let period = *between.start()..=*between.end() + HIT_DELAY;
        let hit = self.events.iter().find_map(|entry| match &entry.kind {
            EntryKind::Hit { client: of, text } if **of == *client && period.contains(&entry.at) => {
                Some(text)
            }
            _ => None,
        });
        match (hit, self.last_step(*between.end(), VerbKind::is_fault)) {
            (Some(text), _) => format!(" An intercept had fired: {text}."),
            (None, Some(step)) => format!(" The last fault before the retry was the {step}."),
            (None, None) => String::new(),
        }
    }

    /// Returns the table of events for a finding.
    pub(super) fn key_events(&self, clue: &Clue) -> Vec<KeyEventRow> {
        let (mut rows, own) = match clue {
            Clue::None => return Vec::new(),
            Clue::Gone(record) => {
                let from = self.fault_in_effect(record.at).map_or(record.at, |step| step.at);
                let until = self.successor(record).map_or(SimTime(u64::MAX), |leader| leader.at);
                let own = row(
                    record.at,
                    self.history.node_name(record.broker),
                    "confirms the record to the client".to_owned(),
                );
                (
                    self.rows(from..=until, clue),
                    vec![KeyEventRow { offsets: record.offset.to_string(), ..own }],
                )
            }
            Clue::Retried { client, broker, first, again } => {
                let from = self.last_step(*first, VerbKind::is_fault).map_or(*first, |step| step.at);
                let sends = [
                    (first, format!("sends the record to broker-{broker}")),
                    (again, "sends it again".to_owned()),
                ];
                (
                    self.rows(from..=*again + HIT_DELAY, clue),
                    sends.map(|(at, text)| row(*at, &display_name(client), text)).into(),
                )
            }
        };
        rows.cold_sort_by(|one, other| one.at_seconds.total_cmp(&other.at_seconds));
        rows.truncate(MAX_ROWS);
        rows.extend(own);
        rows.cold_sort_by(|one, other| one.at_seconds.total_cmp(&other.at_seconds));
        rows
    }

    fn rows(&self, period: RangeInclusive<SimTime>, clue: &Clue) -> Vec<KeyEventRow> {
        let steps = self
            .steps
            .iter()
            .filter(|step| period.contains(&step.at) && (step.verb.is_fault() || step.verb.is_recovery()));
        let events =
            self.events.iter().filter(|entry| period.contains(&entry.at)).filter_map(|entry| {
                match (&entry.kind, clue) {
                    (EntryKind::Node { node, event }, Clue::Gone(record)) => {
                        let (Event::PartitionChanged { partition, .. }
                        | Event::LogTruncated { partition, .. }) = event
                        else {
                            return None;
                        };
                        let (text, _) =
                            narrator::node_event(event).filter(|_| *partition == record.partition)?;
                        Some(row(entry.at, node, text))
                    }
                    (EntryKind::Hit { client, text }, Clue::Retried { client: of, .. }) if client == of => {
                        Some(row(entry.at, &display_name(client), text.clone()))
                    }
                    _ => None,
                }
            });
        steps.map(|step| row(step.at, "step", step.text.to_owned())).chain(events).collect()
    }

    fn successor(&self, record: &Acknowledgement) -> Option<Leadership> {
        self.history.partitions.get(&record.partition)?.leader_without(record).copied()
    }

    fn last_step(&self, until: SimTime, matches: impl Fn(VerbKind) -> bool) -> Option<Step<'a>> {
        let earlier = &self.steps[..self.steps.partition_point(|step| step.at <= until)];
        earlier.iter().rfind(|step| matches(step.verb)).copied()
    }

    /// Returns the last step that took a node or a link away, if no step of the kind that undoes it has followed.
    fn fault_in_effect(&self, at: SimTime) -> Option<Step<'a>> {
        use VerbKind::*;
        let kinds = [(&[Cut, Link][..], Heal), (&[Pause], Resume), (&[Kill, Stop, PowerOff], Start)];
        let last = kinds.into_iter().filter_map(|(faults, recovery)| {
            self.last_step(at, |verb| faults.contains(&verb) || verb == recovery)
                .filter(|step| step.verb != recovery)
        });
        last.max_by_key(|step| step.at)
    }

    /// Returns the step that took down the broker which had the record.
    fn ending(&self, record: &Acknowledgement, until: SimTime) -> Option<Step<'a>> {
        let name = self.history.node_name(record.broker);
        let (at, verb) =
            self.events.iter().filter(|entry| (record.at..=until).contains(&entry.at)).find_map(|entry| {
                let EntryKind::Process { node, event } = &entry.kind else { return None };
                let verb = match event {
                    ProcEvent::Killed => VerbKind::Kill,
                    ProcEvent::PowerLost { .. } => VerbKind::PowerOff,
                    ProcEvent::AskedToStop => VerbKind::Stop,
                    ProcEvent::Paused => VerbKind::Pause,
                    _ => return None,
                };
                (**node == *name).then_some((entry.at, verb))
            })?;
        self.last_step(at, |other| other == verb)
    }
}

fn row(at: SimTime, actor: &str, event: String) -> KeyEventRow {
    KeyEventRow { at_seconds: seconds(at), actor: actor.to_owned(), event, offsets: String::new() }
}
