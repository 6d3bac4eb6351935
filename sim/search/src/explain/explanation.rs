//! Explains a finding through the history of its record: the append, replication, acknowledgement, elections
//! and truncation. The result has at most five sentences and a table of the decisive events.

use std::sync::Arc;

use broker_core::event::{BatchMark, PartitionState};
use checkers::{Checker, Detail, Violation};
use reports::KeyEventRow;
use sim::observer::recording::{Fact, FactKind};
use world::{ProcEvent, SimTime, Unsynced};

use super::circumstances::{self, ExplanationKind, explanation_kind};

const MAX_SENTENCES: usize = 5;
const MAX_ROWS: usize = 14;

/// The inputs for explaining one finding.
pub struct Context<'a> {
    pub violation: &'a Violation,
    /// The time at which the violation was detected.
    pub found_at: SimTime,
    /// The time that reports call 0.0 s.
    pub origin: SimTime,
    /// The `acks` setting of the topic's producers, such as `acks=1`; empty if they differ.
    pub acks: String,
    /// All recorded facts.
    pub facts: &'a [Fact],
}

/// The explanation of a finding, as text and as a table.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Explanation {
    /// At most five sentences.
    pub text: String,
    /// In chronological order.
    pub rows: Vec<KeyEventRow>,
}

/// Builds the explanation of a finding.
pub fn build(context: &Context<'_>) -> Explanation {
    let before: Vec<&Fact> = context.facts.iter().filter(|fact| fact.at <= context.found_at).collect();
    let key_events = KeyEvents::find(context, &before);
    let sentences = key_events.as_ref().map_or_else(
        || circumstances::sentences(context, &before),
        |key_events| key_events.sentences(context),
    );
    // The record's history is more informative than the checker's statement that it is missing.
    let replaces_description = explanation_kind(context.violation.checker) == ExplanationKind::RecordOnly;
    let own = match replaces_description
        && key_events.as_ref().is_some_and(|key_events| key_events.ack.is_some())
    {
        true => Vec::new(),
        false => split_sentences(&context.violation.text),
    };
    let room = MAX_SENTENCES.saturating_sub(own.len());
    let text = own.into_iter().chain(sentences.into_iter().take(room)).collect::<Vec<_>>().join(" ");
    Explanation { text, rows: rows(context, &before, key_events.as_ref()) }
}

/// Returns the acknowledgement of a finding's record. Several records can have been acknowledged at its offset.
fn acknowledgement<'a>(violation: &Violation, facts: &[&'a Fact]) -> Option<&'a Fact> {
    let mut acks = facts.iter().copied().filter(|fact| matches!(fact.kind, FactKind::Acked { .. }));
    let Detail::Order { message, .. } = &violation.detail else { return acks.next() };
    let number = u64::from(message.number);
    acks.clone().find(|ack| ack.kind == FactKind::Acked { number }).or_else(|| acks.next())
}

fn split_sentences(text: &str) -> Vec<String> {
    let mut sentences: Vec<String> = text.split_inclusive(". ").map(|s| s.trim().to_owned()).collect();
    sentences.retain(|s| !s.is_empty());
    sentences
}

/// The decisive facts in the history of a record.
struct KeyEvents<'a> {
    /// The leader's append of the record.
    written: &'a Fact,
    mark: BatchMark,
    /// The followers' appends of the record.
    copies: Vec<&'a Fact>,
    ack: Option<&'a Fact>,
    passed: Option<&'a Fact>,
    reads: Vec<&'a Fact>,
    /// A retry of the record's batch, if that is relevant to the checker.
    retried: Option<&'a Fact>,
    /// Failures of the brokers that held the record.
    failures: Vec<&'a Fact>,
    /// The election of a leader that lacked the record.
    election: Option<Election<'a>>,
    /// Truncations and recoveries that removed the record.
    truncations: Vec<&'a Fact>,
    /// The append of another record at the same offset.
    overwrite: Option<&'a Fact>,
}

struct Election<'a> {
    fact: &'a Fact,
    after: &'a PartitionState,
    before: Option<&'a PartitionState>,
    start: i64,
    became_leader: &'a Fact,
}

impl<'a> KeyEvents<'a> {
    fn find(context: &Context<'_>, facts: &[&'a Fact]) -> Option<KeyEvents<'a>> {
        if !matches!(
            explanation_kind(context.violation.checker),
            ExplanationKind::RecordOnly | ExplanationKind::Record
        ) {
            return None;
        }
        let offset = context.violation.offset?;
        let ack = acknowledgement(context.violation, facts);
        let until = ack.map_or(context.found_at, |ack| ack.at);
        let is_leader_append =
            |fact: &&&'a Fact| matches!(fact.kind, FactKind::Appended { as_leader: true, .. });
        let written = match facts.iter().filter(is_leader_append).rfind(|fact| fact.at <= until) {
            Some(fact) => *fact,
            None => *facts.iter().find(is_leader_append)?,
        };
        let FactKind::Appended { mark, .. } = written.kind else {
            unreachable!("`written` was selected as an append")
        };
        let is_copy = |fact: &&'a Fact| matches!(&fact.kind, FactKind::Appended { as_leader: false, mark: m } if m.epoch == mark.epoch && m.crc == mark.crc);
        let copies: Vec<&Fact> = facts.iter().copied().filter(is_copy).collect();
        let later = || facts.iter().copied().filter(|fact| fact.at > written.at);
        let election = election(facts, written, offset);
        let held_record = |fact: &Fact| {
            fact.node.is_some()
                && (fact.node == written.node || copies.iter().any(|c| c.node == fact.node && c.at < fact.at))
        };
        let end = election.as_ref().map_or(context.found_at, |election| election.became_leader.at);
        let is_holder_failure = |fact: &&Fact| {
            held_record(fact)
                && fact.at <= end
                && matches!(&fact.kind, FactKind::Proc(event) if is_failure(event))
        };
        let is_truncation = |fact: &&Fact| match fact.kind {
            FactKind::Truncated { .. } => true,
            FactKind::Opened { end } => held_record(fact) && end <= offset,
            _ => false,
        };
        let is_overwrite = |fact: &&Fact| matches!(&fact.kind, FactKind::Appended { as_leader: true, mark: m } if m.crc != mark.crc || m.epoch != mark.epoch);
        let overwrite = later().find(is_overwrite);
        // Before the append and after an overwrite, facts about the offset refer to another record.
        let while_held =
            |fact: &&Fact| fact.at >= written.at && overwrite.is_none_or(|overwrite| fact.at < overwrite.at);
        let retry_matters =
            matches!(context.violation.checker, Checker::Duplicate | Checker::NonmonotonicSend);
        let is_retry = |fact: &&Fact| {
            let number = ack.filter(|ack| ack.process == fact.process).map(|ack| &ack.kind);
            matches!((number, &fact.kind), (Some(FactKind::Acked { number }), FactKind::Retried { numbers: (first, last), .. })
                if (*first..=*last).contains(number))
        };
        Some(KeyEvents {
            retried: facts.iter().copied().filter(|_| retry_matters).rfind(is_retry),
            written,
            mark,
            ack,
            passed: facts
                .iter()
                .copied()
                .filter(while_held)
                .find(|fact| matches!(fact.kind, FactKind::HighWatermarkPassed { .. })),
            reads: facts
                .iter()
                .copied()
                .filter(while_held)
                .filter(|fact| fact.kind == FactKind::Read)
                .collect(),
            failures: later().filter(is_holder_failure).collect(),
            truncations: later().filter(is_truncation).collect(),
            overwrite,
            election,
            copies,
        })
    }

    fn sentences(&self, context: &Context<'_>) -> Vec<String> {
        let mut all = vec![self.describe_append(context)];
        all.extend(self.describe_retry(context));
        all.extend(self.describe_ack(context));
        all.extend(self.describe_failures(context));
        all.extend(self.describe_election(context));
        all.extend(self.describe_loss(context));
        all
    }

    fn describe_append(&self, context: &Context<'_>) -> String {
        let at = context.seconds(self.written.at);
        let offset = context.violation.offset.expect("key events exist only for a violation with an offset");
        let record = match self.ack {
            Some(Fact { process, kind: FactKind::Acked { number }, .. }) => format!("{process}-{number}"),
            _ => "A record".to_owned(),
        };
        let end = self.ack.map_or(context.found_at, |ack| ack.at);
        let copies = names(self.copies.iter().filter(|fact| fact.at <= end).map(|fact| &fact.process));
        let copied = match (copies.is_empty(), self.ack.is_some()) {
            (true, true) => "nobody had copied it when it was acknowledged".to_owned(),
            (true, false) => "nobody copied it".to_owned(),
            (false, _) => format!("{copies} copied it"),
        };
        format!(
            "{record} was appended by {} as the leader of epoch {} at {at:.3} s, at offset {offset} of {}; {copied}.",
            self.written.process, self.mark.epoch, context.violation.subject
        )
    }

    /// Describes the retry that caused a duplicate or a reordering.
    fn describe_retry(&self, context: &Context<'_>) -> Option<String> {
        let retried = self.retried?;
        let FactKind::Retried { error, numbers: (first, last) } = retried.kind else { return None };
        let messages =
            if first == last { format!("message {first}") } else { format!("messages {first} to {last}") };
        Some(format!(
            "{} sent its {messages} again at {} after {error}.",
            retried.process,
            context.format_time(retried.at)
        ))
    }

    fn describe_ack(&self, context: &Context<'_>) -> Option<String> {
        let ack = self.ack?;
        let isr = state_at(context.facts, ack.at).map(|state| ids(&state.isr));
        let isr = isr.map_or(String::new(), |isr| format!(", while the ISR was {isr}"));
        let passed = match self.passed {
            Some(passed) if passed.at <= ack.at => "the high watermark had passed it".to_owned(),
            Some(passed) => format!("the high watermark passed it at {:.3} s", context.seconds(passed.at)),
            None => "the high watermark never passed it".to_owned(),
        };
        let acks = if context.acks.is_empty() { String::new() } else { format!(" ({})", context.acks) };
        let read = match self.reads.first() {
            Some(read) => format!("; {} read it at {:.3} s", read.process, context.seconds(read.at)),
            None => String::new(),
        };
        Some(format!("It was acknowledged at {:.3} s{acks}{isr}; {passed}{read}.", context.seconds(ack.at)))
    }

    fn describe_failures(&self, context: &Context<'_>) -> Option<String> {
        let failures = |fact: &&&Fact| {
            let FactKind::Proc(event) = &fact.kind else {
                unreachable!("failures contain only process events")
            };
            (fact.process.clone(), fact.at, event.clone())
        };
        let mut failures: Vec<(Arc<str>, SimTime, ProcEvent)> =
            self.failures.iter().map(|fact| failures(&fact)).collect();
        // Identical failures at the same instant are described together.
        let (process, at, description) = failures.first()?.clone();
        let together: Vec<Arc<str>> = failures
            .iter()
            .filter(|(_, t, w)| *t == at && *w == description)
            .map(|(process, ..)| process.clone())
            .collect();
        let mut text = match together.len() {
            1 => format!("{process} {} at {:.3} s", predicate(&description, false), context.seconds(at)),
            _ => format!(
                "{} {} at {:.3} s",
                names(together.iter()),
                predicate(&description, true),
                context.seconds(at)
            ),
        };
        failures.retain(|(process, ..)| !together.contains(process));
        for (process, at, description) in failures.iter().take(2) {
            text.push_str(&format!(
                ", {process} {} at {:.3} s",
                predicate(description, false),
                context.seconds(*at)
            ));
        }
        Some(text + ".")
    }

    fn describe_election(&self, context: &Context<'_>) -> Option<String> {
        let Election { fact, after, before, start, became_leader } = self.election.as_ref()?;
        let eligible = before.is_none_or(|b| b.isr.contains(&after.leader) || b.elr.contains(&after.leader));
        let how = match before {
            Some(before) if eligible => format!("it was in the ISR ({})", ids(&before.isr)),
            Some(before) if before.isr.is_empty() => {
                "an unclean election: it was not in the ISR, which was empty".to_owned()
            }
            Some(before) => format!("an unclean election: it was not in the ISR ({})", ids(&before.isr)),
            None => "no earlier state is known".to_owned(),
        };
        Some(format!(
            "{} was elected for epoch {} at {:.3} s with a log that ended at {start}; {how}.",
            became_leader.process,
            after.leader_epoch,
            context.seconds(fact.at)
        ))
    }

    fn describe_loss(&self, context: &Context<'_>) -> Option<String> {
        let mut parts = Vec::new();
        for fact in self.truncations.iter().take(2) {
            let at = context.seconds(fact.at);
            parts.push(match fact.kind {
                FactKind::Truncated { from, to } => {
                    format!("{} truncated its log from {from} to {to} at {at:.3} s", fact.process)
                }
                FactKind::Opened { end } => {
                    format!("{} found its log ending at {end} when it started at {at:.3} s", fact.process)
                }
                _ => unreachable!("truncations contain only truncated and reopened logs"),
            });
        }
        if let Some(overwrite) = self.overwrite {
            let (at, offset) = (
                context.seconds(overwrite.at),
                context.violation.offset.expect("key events exist only for a violation with an offset"),
            );
            let noun = if parts.is_empty() { "Offset" } else { "offset" };
            parts.push(format!("{noun} {offset} has held another record since {at:.3} s"));
        }
        (!parts.is_empty()).then(|| parts.join(", and ") + ".")
    }

    /// Returns true if a fact belongs in the table.
    fn contains(&self, fact: &Fact) -> bool {
        let is = |other: &Fact| std::ptr::eq(other, fact);
        is(self.written)
            || self.ack.is_some_and(is)
            || self.passed.is_some_and(is)
            || self.overwrite.is_some_and(is)
            || self.retried.is_some_and(is)
            || self.reads.first().is_some_and(|f| is(f))
            || self.copies.iter().any(|f| is(f))
            || self.failures.iter().any(|f| is(f))
            || self.truncations.iter().any(|f| is(f))
            || self.election.as_ref().is_some_and(|e| is(e.fact) || is(e.became_leader))
            || fact.at > self.written.at
                && matches!(fact.kind, FactKind::State { .. } | FactKind::Deleted { .. })
    }
}

/// Returns the first election after an append whose winner lacked the record.
fn election<'a>(facts: &[&'a Fact], written: &Fact, offset: i64) -> Option<Election<'a>> {
    let mut before: Option<&PartitionState> = None;
    for fact in facts {
        let FactKind::State { after, .. } = &fact.kind else { continue };
        let elected = before.is_none_or(|b| after.leader_epoch > b.leader_epoch) && after.leader >= 0;
        if elected && fact.at > written.at {
            let became_leader = facts.iter().copied().find(|became_leader| {
                matches!(became_leader.kind, FactKind::BecameLeader { epoch, .. } if epoch == after.leader_epoch)
                    && became_leader.node == Some(after.leader)
            });
            if let Some(became_leader) = became_leader
                && let FactKind::BecameLeader { start, .. } = became_leader.kind
                && start <= offset
            {
                return Some(Election { fact, after, before, start, became_leader });
            }
        }
        before = Some(after);
    }
    None
}

pub(super) fn is_failure(event: &ProcEvent) -> bool {
    matches!(
        event,
        ProcEvent::Killed
            | ProcEvent::Exited { .. }
            | ProcEvent::Halted { .. }
            | ProcEvent::PowerLost { .. }
            | ProcEvent::Paused
            | ProcEvent::Wiped
            | ProcEvent::Restored { .. }
    )
}

/// Formats a process event as the predicate of a sentence.
pub(super) fn predicate(event: &ProcEvent, plural: bool) -> String {
    let to_be = if plural { "were" } else { "was" };
    match event {
        ProcEvent::Killed | ProcEvent::Paused | ProcEvent::Wiped => format!("{to_be} {event}"),
        ProcEvent::PowerLost { unsynced: Unsynced::Lost } => {
            "lost power and all that was not synced".to_owned()
        }
        other => other.to_string(),
    }
}

fn state_at(facts: &[Fact], at: SimTime) -> Option<&PartitionState> {
    facts.iter().rev().filter(|fact| fact.at <= at).find_map(|fact| match &fact.kind {
        FactKind::State { after, .. } => Some(after),
        _ => None,
    })
}

/// `broker-1, broker-2 and broker-3`
fn names<'a>(all: impl Iterator<Item = &'a Arc<str>>) -> String {
    let mut distinct: Vec<&str> = Vec::new();
    for name in all {
        if !distinct.contains(&&**name) {
            distinct.push(name);
        }
    }
    join_with_and(&distinct)
}

fn join_with_and(all: &[&str]) -> String {
    match all {
        [] => String::new(),
        [one] => (*one).to_owned(),
        [first @ .., last] => format!("{} and {last}", first.join(", ")),
    }
}

pub(super) fn ids(all: &[i32]) -> String {
    let all: Vec<String> = all.iter().map(i32::to_string).collect();
    if all.is_empty() { "empty".to_owned() } else { all.join(",") }
}

impl Context<'_> {
    /// `5.000 s`
    pub(super) fn format_time(&self, at: SimTime) -> String {
        format!("{:.3} s", self.seconds(at))
    }

    fn seconds(&self, at: SimTime) -> f64 {
        (at.0 as f64 - self.origin.0 as f64) / 1e9
    }
}

/// Builds the table: the key events, or the latest events if there is no record.
fn rows(context: &Context<'_>, facts: &[&Fact], key_events: Option<&KeyEvents<'_>>) -> Vec<KeyEventRow> {
    let is_shown = |fact: &&&Fact| match key_events {
        Some(key_events) => key_events.contains(fact),
        None => {
            fact.at >= context.origin
                || matches!(fact.kind, FactKind::ElectionWon { .. } | FactKind::Voted { .. })
        }
    };
    let mut rows: Vec<KeyEventRow> =
        facts.iter().filter(is_shown).map(|fact| row(context, fact, key_events)).collect();
    rows.dedup();
    if rows.len() > MAX_ROWS {
        // Keep the first rows, which show the write, and the last ones, which show the loss.
        let head = if key_events.is_some() { MAX_ROWS / 2 } else { 0 };
        rows.drain(head..rows.len() - (MAX_ROWS - head));
    }
    rows.push(KeyEventRow {
        at_seconds: context.seconds(context.found_at),
        actor: reports::CHECKER.to_owned(),
        event: format!("finds {}", context.violation.checker),
        offsets: context.violation.offset.map_or(String::new(), |offset| offset.to_string()),
    });
    rows
}

fn row(context: &Context<'_>, fact: &Fact, key_events: Option<&KeyEvents<'_>>) -> KeyEventRow {
    let range = |from: i64, to: i64| if from == to { from.to_string() } else { format!("{from}-{to}") };
    let (event, offsets) = match &fact.kind {
        FactKind::Appended { as_leader, mark } => {
            let action = if *as_leader { "appends as leader" } else { "copies" };
            let other = key_events.is_some_and(|key_events| {
                mark.crc != key_events.mark.crc || mark.epoch != key_events.mark.epoch
            });
            let other = if other { ", another batch" } else { "" };
            (format!("{action}, epoch {}{other}", mark.epoch), range(mark.base_offset, mark.last_offset))
        }
        FactKind::HighWatermarkPassed { from, to } => {
            ("the high watermark moves".to_owned(), format!("{from}->{to}"))
        }
        FactKind::BecameLeader { epoch, start } => (format!("leads epoch {epoch}"), format!("end {start}")),
        FactKind::Truncated { from, to } => ("truncates its log".to_owned(), format!("{from}->{to}")),
        FactKind::Opened { end } => ("opens its log".to_owned(), format!("end {end}")),
        FactKind::Deleted { to } => ("deletes the head of its log".to_owned(), format!("start {to}")),
        FactKind::State { after, .. } => {
            let leader = if after.leader < 0 { "none".to_owned() } else { after.leader.to_string() };
            let elr = if after.elr.is_empty() { String::new() } else { format!(", ELR {}", ids(&after.elr)) };
            let isr = ids(&after.isr);
            (format!("leader {leader}, epoch {}, ISR {isr}{elr}", after.leader_epoch), String::new())
        }
        FactKind::Acked { .. } => {
            ("is acknowledged".to_owned(), context.violation.offset.unwrap_or(-1).to_string())
        }
        FactKind::Retried { error, numbers: (first, last) } => {
            (format!("tries {} again after {error}", range(*first as i64, *last as i64)), String::new())
        }
        FactKind::Read => ("reads it".to_owned(), context.violation.offset.unwrap_or(-1).to_string()),
        FactKind::Proc(event) => (event.to_string(), String::new()),
        FactKind::Disk(text) => (text.clone(), String::new()),
        FactKind::ElectionWon { epoch, start } => (format!("wins epoch {epoch}"), format!("end {start}")),
        FactKind::Voted { epoch, candidate } => {
            (format!("votes for {candidate} in epoch {epoch}"), String::new())
        }
        FactKind::Owns(true) => ("owns the partition".to_owned(), String::new()),
        FactKind::Owns(false) => ("gives the partition up".to_owned(), String::new()),
        FactKind::Committed { group, offset } => (format!("offset of group {group}"), offset.to_string()),
    };
    KeyEventRow { at_seconds: context.seconds(fact.at), actor: fact.process.to_string(), event, offsets }
}

#[cfg(test)]
mod tests {
    use checkers::Subject;

    use super::*;
    use broker_core::event::ChangeReason;

    fn fact(seconds: u64, process: &str, node: Option<i32>, kind: FactKind) -> Fact {
        Fact { at: SimTime(seconds * 1_000_000_000), process: process.into(), node, kind }
    }

    fn append(as_leader: bool, epoch: i32, crc: u32) -> FactKind {
        let (producer_id, producer_epoch, sequence) = (-1, -1, -1);
        let (base_offset, last_offset, size) = (40, 49, 100);
        let mark =
            BatchMark { base_offset, last_offset, epoch, size, crc, producer_id, producer_epoch, sequence };
        FactKind::Appended { as_leader, mark }
    }

    fn state(leader: i32, leader_epoch: i32, isr: &[i32]) -> FactKind {
        let after = PartitionState {
            leader,
            leader_epoch,
            partition_epoch: leader_epoch,
            replicas: vec![1, 2],
            isr: isr.to_vec(),
            elr: vec![],
            last_known_elr: vec![],
        };
        FactKind::State { after, reason: ChangeReason::BrokerFenced }
    }

    #[test]
    fn explains_a_record_that_only_the_leader_had() {
        let facts = [
            fact(0, "controller-101", Some(101), state(1, 0, &[1, 2])),
            fact(5, "broker-1", Some(1), append(true, 0, 7)),
            fact(6, "shop", None, FactKind::Acked { number: 41 }),
            fact(7, "broker-1", Some(1), FactKind::Proc(ProcEvent::Killed)),
            fact(8, "controller-101", Some(101), state(2, 1, &[2])),
            fact(8, "broker-2", Some(2), FactKind::BecameLeader { epoch: 1, start: 30 }),
            fact(9, "broker-2", Some(2), append(true, 1, 8)),
            fact(12, "broker-1", Some(1), FactKind::Truncated { from: 50, to: 30 }),
        ];
        let text = "shop-41 was acknowledged at offset 41 of t-0. Nobody found it.".to_owned();
        let explanation = build(&Context {
            violation: &checkers::Observation::at(Checker::LostWrite, 41, text).on_partition("t", 0),
            found_at: SimTime(20_000_000_000),
            origin: SimTime(0),
            acks: "acks=1".to_owned(),
            facts: &facts,
        });
        assert_eq!(
            explanation.text,
            "shop-41 was appended by broker-1 as the leader of epoch 0 at 5.000 s, at offset 41 of t-0; nobody had copied it when it was acknowledged. \
             It was acknowledged at 6.000 s (acks=1), while the ISR was 1,2; the high watermark never passed it. \
             broker-1 was killed at 7.000 s. \
             broker-2 was elected for epoch 1 at 8.000 s with a log that ended at 30; it was in the ISR (1,2). \
             broker-1 truncated its log from 50 to 30 at 12.000 s, and offset 41 has held another record since 9.000 s."
        );
        let events: Vec<&str> = explanation.rows.iter().map(|row| row.event.as_str()).collect();
        assert_eq!(
            events,
            [
                "appends as leader, epoch 0",
                "is acknowledged",
                "killed",
                "leader 2, epoch 1, ISR 2",
                "leads epoch 1",
                "appends as leader, epoch 1, another batch",
                "truncates its log",
                "finds lost-write"
            ]
        );
    }

    #[test]
    fn finding_without_a_record_keeps_the_checkers_description() {
        let facts = [fact(3, "controller-101", Some(101), FactKind::ElectionWon { epoch: 2, start: 9 })];
        let text = "Both node 101 and node 102 are the leader of epoch 2.".to_owned();
        let explanation = build(&Context {
            violation: &checkers::Observation::new(Checker::ElectionSafety, text).on(Subject::Quorum),
            found_at: SimTime(4_000_000_000),
            origin: SimTime(0),
            acks: String::new(),
            facts: &facts,
        });
        assert_eq!(
            explanation.text,
            "Both node 101 and node 102 are the leader of epoch 2. \
             controller-101 won epoch 2 at 3.000 s with a log that ended at 9."
        );
        assert_eq!(explanation.rows[0].event, "wins epoch 2");
    }
}
