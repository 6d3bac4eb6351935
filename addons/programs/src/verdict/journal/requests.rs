//! The part of a journal about the HTTP requests that are a service's inputs, as their clients report them.

use std::collections::{BTreeMap, BTreeSet};

use checkers::history::Message;
use scenario::builtin::Report;
use scenario::program::Source;
use world::ProgramEvent;

use super::{Act, Arrival, Journal, Shared, Stamp, quotation};

/// The number of refused addresses that are kept.
const MAX_REFUSED: usize = 4;

#[derive(Clone, Debug, Default)]
pub struct Requests {
    pub all: BTreeMap<Message, HttpRequest>,
    /// The latest time at which a request was sent that was then accepted.
    pub last_accepted: Option<Stamp>,
    /// The number of responses that blame their request.
    pub rejected: u64,
    /// The ports on which the service has listened.
    pub ports: BTreeSet<u16>,
    /// The first addresses to which the service could not connect.
    pub refused: BTreeSet<String>,
}

#[derive(Clone, Debug)]
pub struct HttpRequest {
    /// The run is the one that has accepted the connection.
    pub sent: Act,
    /// The method and the path.
    pub line: String,
    /// False if the delivery's `only` leaves it out.
    pub is_selected: bool,
    /// `None` while it is open, and for ever if its client was killed.
    pub reply: Option<(Stamp, Reply)>,
}

#[derive(Clone, Debug)]
pub enum Reply {
    /// `body` is a quotation.
    Status {
        status: u16,
        body: String,
    },
    Failed(String),
}

impl HttpRequest {
    pub fn status(&self) -> Option<u16> {
        if let Some((_, Reply::Status { status, .. })) = self.reply { Some(status) } else { None }
    }

    pub fn response_body(&self) -> Option<&str> {
        if let Some((_, Reply::Status { body, .. })) = &self.reply { Some(body) } else { None }
    }

    pub fn is_accepted(&self) -> bool {
        matches!(self.status(), Some(200..300))
    }

    /// Returns true if the same request would not be accepted later either.
    pub fn is_rejected(&self) -> bool {
        self.status().is_some_and(|status| (300..500).contains(&status) && !matches!(status, 408 | 429))
    }

    /// Returns the last that its client has seen of it.
    pub fn last_act(&self) -> Act {
        Act { at: self.reply.as_ref().map_or(self.sent.at, |(at, _)| *at), ..self.sent }
    }
}

impl Requests {
    pub fn on_program_event(&mut self, event: &ProgramEvent) {
        match event {
            ProgramEvent::Listening { port } => _ = self.ports.insert(*port),
            ProgramEvent::Refused { address, .. } if self.refused.len() < MAX_REFUSED => {
                self.refused.insert(address.clone());
            }
            _ => {}
        }
    }
}

impl Journal {
    /// Returns the HTTP clients whose requests are the inputs.
    pub fn callers(&self) -> impl Iterator<Item = &str> {
        self.delivery.iter().flat_map(|delivery| &delivery.from).filter_map(|source| match source {
            Source::Requests(client) => Some(client.as_str()),
            Source::Topic(_) => None,
        })
    }

    /// Records what an HTTP client has reported about the request `message`.
    pub fn on_http_report(&mut self, shared: &Shared, message: Message, report: &Report) {
        let quote = |text: &str| quotation(shared.secrets.hide(text).as_bytes());
        let responses = &shared.names.responses;
        let reply = match report {
            Report::Sent { to, request, .. } => {
                let Some(&run) = self.latest.get(to.as_str()) else { return };
                let request = HttpRequest {
                    sent: Act { run, at: shared.now },
                    line: format!("{} {}", request.method, quote(&request.path)),
                    is_selected: !self.input.filters(request.body.as_bytes()),
                    reply: None,
                };
                if request.is_selected {
                    self.input.arrivals.push(Arrival { place: None, message });
                }
                self.requests.all.insert(message, request);
                return;
            }
            // A caller that needs the id in the body cannot take the status for an answer.
            Report::Answered { is_truncated: true, .. }
                if responses.places.contains_key(&message.client) && responses.text(message).is_none() =>
            {
                Reply::Failed("its response broke off".to_owned())
            }
            Report::Answered { status, body, .. } => {
                let words: Vec<&str> = body.split_whitespace().collect();
                Reply::Status { status: *status, body: quote(&words.join(" ")) }
            }
            Report::Failed { reason, .. } => Reply::Failed(reason.clone()),
            _ => return,
        };
        let Some(request) = self.requests.all.get_mut(&message) else { return };
        request.reply = Some((shared.now, reply));
        self.last_activity = shared.now.time;
        self.requests.rejected += u64::from(request.is_rejected());
        if request.is_accepted() {
            self.requests.last_accepted = self.requests.last_accepted.max(Some(request.sent.at));
        }
    }
}
