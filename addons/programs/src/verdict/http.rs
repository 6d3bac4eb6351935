//! Passes the reports of HTTP clients and stubs to the journals of services, and decides when the clients may stop.

use std::collections::{BTreeMap, BTreeSet};

use checkers::history::Message;
use client::WholeRecord;
use scenario::Scenario;
use scenario::builtin::{HttpMessage, HttpStub, Report};
use wire::sans_io::Nanos;
use world::{ProgramEvent, SimEventKind, SimTime};

use super::Programs;
use super::journal::{Effects, Journal};
use super::response_ids::Recording;

/// A service that has rejected this many requests and accepted none is given the wrong ones.
const MAX_REJECTED: u64 = 100;
const IDEMPOTENCY_HEADERS: [&str; 2] = ["idempotency-key", "x-idempotency-key"];

/// The HTTP clients and stubs of a scenario, by name.
#[derive(Clone, Debug, Default)]
pub struct Http {
    pub callers: BTreeMap<String, Caller>,
    stubs: BTreeMap<String, Stub>,
    /// The time for which the clients went on after the end of the faults.
    pub recovery: Option<Recovery>,
}

#[derive(Clone, Debug)]
pub struct Caller {
    /// The [`Message::client`] of its requests.
    index: u32,
    pub port: u16,
    /// The number of requests that it has yet to send.
    remaining: u64,
    /// The longest time for which open requests and its rate keep it from sending.
    delay: Nanos,
    is_running: bool,
}

#[derive(Clone, Debug)]
struct Stub {
    config: HttpStub,
    /// The paths and idempotency keys of its results.
    applied: BTreeSet<(String, String)>,
}

#[derive(Clone, Debug)]
pub struct Recovery {
    pub since: SimTime,
    pub until: SimTime,
    /// The services that have accepted nothing in this time, although a client still had requests for them.
    pub stalled: Vec<usize>,
}

impl Programs {
    /// Sets the HTTP clients and stubs. It must be the last step of the construction, whose result it may record.
    pub fn with_http(mut self, scenario: &Scenario) -> Programs {
        let (producers, http) = (scenario.producer_names(), &mut self.shared.http);
        for (client, program) in scenario.programs() {
            if let Some(config) = program.http_client() {
                let index = producers.iter().position(|name| *name == client.name);
                let caller = Caller {
                    index: index.expect("an HTTP client is among the producers") as u32,
                    port: config.url.port,
                    remaining: config.count.unwrap_or(u64::MAX),
                    delay: Nanos(
                        (config.timeout + config.interval).as_nanos().min(scenario.limit.0.into()) as u64
                    ),
                    is_running: false,
                };
                http.callers.insert(client.name.clone(), caller);
            }
            if let Some(config) = program.http_stub() {
                http.stubs
                    .insert(client.name.clone(), Stub { config: config.clone(), applied: BTreeSet::new() });
            }
        }
        for journal in &self.journals {
            let Some(place) = journal.delivery.as_ref().and_then(|it| it.response_id.as_ref()) else {
                continue;
            };
            let places = journal.callers().map(|name| (http.callers[name].index, place.clone()));
            self.shared.names.responses.places.extend(places);
        }
        if !self.shared.names.responses.places.is_empty() {
            let (journals, shared) = (self.journals.clone(), self.shared.clone());
            self.recording = Some(Box::new(Recording { journals, shared, events: Vec::new() }));
        }
        self
    }

    /// Handles an event of any program. Returns the effects if it is a report about HTTP.
    pub(super) fn on_http_event(
        &mut self,
        program: usize,
        process: &str,
        event: &SimEventKind,
    ) -> Option<Effects> {
        match event {
            SimEventKind::Program(ProgramEvent::Report(report)) => return self.on_report(process, report),
            SimEventKind::Program(event) => self.journals[program].requests.on_program_event(event),
            SimEventKind::Proc(event) => {
                self.shared.http.callers.get_mut(process)?.is_running = !event.ends_client()
            }
            _ => {}
        }
        None
    }

    fn on_report(&mut self, process: &str, report: &Report) -> Option<Effects> {
        let mut effects = Effects::default();
        let number = match report {
            Report::Received { request, status } => {
                self.on_call(process, request, *status);
                return Some(Effects { received: 1, ..effects });
            }
            Report::Sent { number, .. } | Report::Answered { number, .. } | Report::Failed { number, .. } => {
                number
            }
            _ => return None,
        };
        effects.sent = matches!(report, Report::Sent { .. }).into();
        effects.acked = matches!(report, Report::Answered { status: 200..300, .. }).into();
        let caller = self.shared.http.callers.get_mut(process)?;
        caller.remaining -= effects.sent;
        self.shared.names.count_sent(process, number.saturating_add(1));
        let message = Message { client: caller.index, number: u32::try_from(*number).ok()? };
        if let Report::Answered { status: 200..300, headers, body, .. } = report {
            self.shared.names.responses.learn(message, &as_record("", headers, body));
        }
        for journal in self.journals.iter_mut().filter(|journal| journal.callers().any(|it| it == process)) {
            journal.on_http_report(&self.shared, message, report);
        }
        Some(effects)
    }

    fn on_call(&mut self, name: &str, request: &HttpMessage, status: u16) {
        let Some(stub) = self.shared.http.stubs.get_mut(name) else { return };
        // Only such a key lets a service repeat a call whose response was lost, and still have one result.
        let key = request.headers.iter().find(|(header, _)| IDEMPOTENCY_HEADERS.contains(&header.as_str()));
        let is_repeated =
            key.is_some_and(|(_, key)| !stub.applied.insert((request.path.clone(), key.clone())));
        if stub.config.selects(&request.path) && !is_repeated {
            let record = as_record(&request.path, &request.headers, &request.body);
            self.journals
                .iter_mut()
                .for_each(|it| it.on_stub_request(&mut self.shared, name, &record, status));
        }
    }

    /// Returns how much longer than `finally.within` a service may need to accept a request, if any takes requests.
    pub fn request_delay(&self) -> Option<Nanos> {
        let callers = self.journals.iter().flat_map(Journal::callers);
        callers.filter_map(|name| Some(self.shared.http.callers.get(name)?.delay)).max()
    }

    /// Returns the services that have accepted no request that was sent since `healed`, and may still do so.
    pub fn unrecovered(&self, healed: SimTime) -> impl Iterator<Item = usize> {
        let can_send = |name: &str| {
            self.shared.http.callers.get(name).is_some_and(|it| it.is_running && it.remaining > 0)
        };
        (0..self.journals.len()).filter(move |index| {
            let journal = &self.journals[*index];
            let is_open = match journal.requests.last_accepted {
                Some(sent) => sent.time < healed,
                None => journal.requests.rejected < MAX_REJECTED,
            };
            is_open && journal.callers().any(can_send)
        })
    }

    /// Records that the HTTP clients are about to be stopped.
    pub fn end_recovery(&mut self, since: SimTime, until: SimTime) {
        let stalled = self.unrecovered(since).collect();
        self.shared.http.recovery = Some(Recovery { since, until, stalled });
    }
}

/// Returns a request or a response in the form in which ids are looked for.
fn as_record(path: &str, headers: &[(String, String)], body: &str) -> WholeRecord {
    // These have numbers that are no ids.
    let is_content = |name: &str| !matches!(name, "content-length" | "host" | "user-agent" | "date");
    let headers = headers.iter().filter(|(name, _)| is_content(name));
    WholeRecord {
        offset: 0,
        create_time: None,
        key: path.into(),
        value: body.into(),
        headers: headers.map(|(name, value)| (name.clone(), value.clone().into_bytes())).collect(),
    }
}
