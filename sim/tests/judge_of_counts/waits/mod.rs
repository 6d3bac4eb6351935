//! Judges who has waited, and for how long: the states of sent messages, latencies, outages and `longest_outage`.
//!
//! `journal` keeps the events of a run. From them, `sends` and `reads` make one record for each message, and `outage`
//! merges the waits of the late messages. The definitions are those of docs/output.md, and of the module comments
//! in sim/history/src/outage.

mod journal;
mod outage;
mod reads;
mod sends;
mod skips;

use std::collections::BTreeSet;

use serde_json::{Value, json};
use wire::ErrorCode;
use wire::sans_io::Nanos;

use super::Judgement;
use super::generator::{INPUT, Plan};
use super::logs::Logs;
use super::truth::Doubt;
pub use journal::Journal;
use journal::Past;
use outage::{Outage, TOLERANCE_SECONDS, seconds};
use reads::Reader;
use sends::{Message, SendState, Sends};

pub const NOT_JUDGED: &str = "the sends and outages of transactional clients, mirrors, tools and programs; outages of the \
    kinds reset, uncommitted and crashed; an outage's `ended`, error and causes; rates above 200 messages a second";

/// The report's histogram keeps three significant digits, and a due time may be off by the time that a process is busy.
const LATENCY_PRECISION: f64 = 0.001;
const LATENCY_TOLERANCE_MS: f64 = 0.11;

/// A plain producer or consumer of a scenario.
struct Client<'a> {
    name: &'a str,
    /// `producer` or `consumer`.
    role: &'static str,
    declaration: &'a Value,
}

impl Client<'_> {
    fn outages(&self, past: Past<'_>) -> Vec<Outage> {
        match self.role {
            "producer" => Sends::of(self.name, self.declaration, past).outages(),
            _ => Reader::of(self.name, self.declaration, past).outages(),
        }
    }

    /// Returns true if an outage of the report is this client's, and consists of waits.
    fn has(&self, outage: &Value) -> bool {
        let is_own = match self.declaration["group"].as_str() {
            Some(group) => outage["group"].as_str().is_some_and(|it| it.ends_with(group)),
            None => outage["client"] == self.name,
        };
        is_own && matches!(outage["kind"].as_str(), Some("stalled" | "behind" | "refused"))
    }
}

fn clients(plan: &Plan) -> Vec<Client<'_>> {
    let mut clients = Vec::new();
    for (name, client) in plan.document["clients"].as_object().unwrap() {
        for role in ["producer", "consumer"] {
            clients.extend(client.get(role).map(|declaration| Client { name, role, declaration }));
        }
    }
    clients
}

/// Returns the expectations on `longest_outage` that must hold after the last step, if the run has reached it.
pub fn bounds(plan: &Plan, journal: &Journal) -> Option<Vec<Value>> {
    let past = journal.steps()?;
    let duration = |seconds: f64| format!("{:.0}ms", seconds * 1e3);

    let mut steps = Vec::new();
    for client in clients(plan) {
        let lengths = client.outages(past).into_iter().map(|it| it.to - it.from);
        let longest = seconds(lengths.max().unwrap_or_default());
        let mut expect = |bound: &str, seconds: f64| {
            steps.push(json!({ "expect": { "client": client.name, "longest_outage": { bound: duration(seconds) } } }));
        };
        if longest > 2.0 * TOLERANCE_SECONDS {
            expect("at_least", longest - TOLERANCE_SECONDS);
        }
        // A consumer may have a longer outage of a kind that is not judged.
        if client.role == "producer" {
            expect("at_most", longest + TOLERANCE_SECONDS);
        }
    }
    Some(steps)
}

impl Judgement {
    pub(super) fn add_waits(&mut self, plan: &Plan, report: &Value, journal: &Journal, logs: &Logs) {
        for client in clients(plan) {
            if client.role == "producer" {
                let sends = Sends::of(client.name, client.declaration, journal.whole_run());
                let reported = &report["clients"][client.name];
                self.add_states(client.name, &sends, reported, logs);
                self.add_latencies(client.name, &sends.latencies(), &reported["latency_ms"]);
            }
            self.add_outages(&client, report, journal);
        }
    }

    fn add_states(&mut self, name: &str, sends: &Sends, reported: &Value, logs: &Logs) {
        let written: BTreeSet<&str> = logs.of_topic(INPUT).map(|(_, record)| record.value.as_str()).collect();
        let mut states = Vec::new();
        for (number, message) in &sends.messages {
            states.push(state_of(message, written.contains(format!("{name}-{number}").as_str())));
            self.count("sends of a killed producer", u64::from(message.state == SendState::CutShort));
            self.count("sends behind a blocked one", u64::from(message.was_held_back));
        }

        let count = |state: Option<SendState>| states.iter().filter(|it| **it == state).count() as u64;
        let undecided = count(None);
        self.doubts.extend((undecided > 0).then_some(Doubt::RejectedAttempt));
        let number = |key: &str| reported[key].as_u64().unwrap_or(0);
        for (key, certain, slack) in [
            ("sent", states.len() as u64, 0),
            ("acked", count(Some(SendState::Acknowledged)), 0),
            ("failed", count(Some(SendState::Failed)), undecided),
            ("indefinite", count(Some(SendState::Indefinite)), undecided),
        ] {
            let kind = format!("clients.{key}");
            let range = certain..=certain + slack;
            self.count(&kind, certain);
            if !range.contains(&number(key)) {
                self.errors.push((kind, format!("{name}: reported {}, counted {range:?}", number(key))));
            }
        }

        let sum = number("acked") + number("failed") + number("indefinite") + count(Some(SendState::Pending));
        if sum != number("sent") {
            self.errors
                .push(("sum of the states".to_owned(), format!("{name}: {sum} of {} sent", number("sent"))));
        }
    }

    fn add_latencies(&mut self, name: &str, latencies: &[Nanos], reported: &Value) {
        for (key, percent) in [("p50", 50), ("p99", 99), ("max", 100)] {
            let rank = (latencies.len() * percent).div_ceil(100);
            let right_ms = latencies[..rank].last().map(|latency| seconds(*latency) * 1e3);
            let agrees = match (reported[key].as_f64(), right_ms) {
                (Some(found), Some(right)) => {
                    (found - right).abs() <= right * LATENCY_PRECISION + LATENCY_TOLERANCE_MS
                }
                (found, right) => found == right,
            };

            self.count("quantiles of latency", u64::from(right_ms.is_some()));
            if !agrees {
                let line = format!("{name}: reported {}, counted {right_ms:?}", reported[key]);
                self.errors.push((format!("latency.{key}"), line));
            }
        }
    }

    fn add_outages(&mut self, client: &Client<'_>, report: &Value, journal: &Journal) {
        let Client { name, role, .. } = client;
        let origin = journal.origin;
        let mut reported: Vec<&Value> =
            report["outages"].as_array().unwrap().iter().filter(|it| client.has(it)).collect();

        // After the last step an outage can go on, but none begins.
        let mut outages = client.outages(journal.whole_run());
        if let Some(steps) = journal.steps() {
            // The runner's own stop fails a blocked `send` in the very instant in which the steps end.
            let had_begun = |outage: &Outage| client.outages(steps).iter().any(|it| it.to >= outage.from);
            outages.retain(|it| {
                it.late_at < steps.now || it.late_at == steps.now && (*role == "consumer" || had_begun(it))
            });
        }

        for outage in outages {
            self.count(&format!("{role}.outage.{}", outage.kind()), 1);
            self.count(&format!("{role}.outage.messages"), outage.messages);
            self.doubts.extend(outage.has_unknown_partition.then_some(Doubt::NoPartition));

            let place = format!(
                "{name} from {:.3} to {:.3} s",
                seconds(outage.from - origin),
                seconds(outage.to - origin)
            );
            let Some(index) = reported.iter().position(|it| outage.overlaps(it, origin)) else {
                self.errors.push((format!("{role}.outage is missing"), format!("{place}: {outage:?}")));
                continue;
            };
            let found = reported.remove(index);
            for (key, right) in outage.differences(found, origin) {
                let line = format!("{place}: reported {}, counted {right}", found[key]);
                self.errors.push((format!("{role}.outage.{key}"), line));
            }
        }

        for outage in reported {
            self.errors.push((format!("{role}.outage is surplus"), outage["summary"].to_string()));
        }
    }
}

/// Returns the state in which the report must count a message, or `None` if both failed and indefinite are right.
fn state_of(message: &Message, is_written: bool) -> Option<SendState> {
    let is_unanswered = |error: &Option<ErrorCode>| {
        matches!(*error, None | Some(ErrorCode::REQUEST_TIMED_OUT | ErrorCode::NETWORK_EXCEPTION))
    };
    let is_refused = |error: &Option<ErrorCode>| *error == Some(ErrorCode::NOT_ENOUGH_REPLICAS);
    match message.state {
        SendState::Pending | SendState::Acknowledged => Some(message.state),
        // Whatever the producer believes, a message that a disk has had has not failed, and one that never left has.
        _ if is_written => Some(SendState::Indefinite),
        _ if message.attempts.iter().all(is_refused) => Some(SendState::Failed),
        SendState::Failed | SendState::Indefinite => Some(message.state),
        SendState::CutShort => message.attempts.iter().any(is_unanswered).then_some(SendState::Indefinite),
    }
}
