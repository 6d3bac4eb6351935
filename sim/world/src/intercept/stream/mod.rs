//! One connection between two programs. The program that accepted it has the place of the broker.
//!
//! Its frames are the writes of the two programs, and an empty one is a half-close. They are split into the parts of
//! their protocol, so that a rule acts on the same request however that was written.

mod http;
mod postgres;
mod protocol;
mod sql;
mod sql_error;
mod sql_functions;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;

use bytes::{Bytes, BytesMut};
use wire::Rope;

use super::effect::Effect;
use super::rule::{Action, Api, Hit, Receiver, RetryKey, Rule, Stage};
use super::{CallKind, ConnKey, Context, Expiry, MAX_QUEUED_BYTES, Obstruction, Output, RuleId};
use crate::{ProcId, SimTime};
use protocol::{Meaning, Part, Protocol, Side};

#[derive(Clone, Debug)]
pub(super) struct Stream {
    key: ConnKey,
    client: ProcId,
    server: ProcId,
    protocol: Protocol,
    requests: Direction,
    responses: Direction,
    /// The number of responses that the client has got.
    answered: u64,
    /// The hit that waits for a response, and the exchange of its request.
    claim: Option<(Hit, u64)>,
    state: State,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Relaying,
    /// The client gets this status once it has sent its whole request, and has all earlier responses.
    Rejecting {
        status: u16,
        exchange: u64,
        is_sent: bool,
    },
    /// Nothing more is delivered until this rule ends.
    Silent(RuleId),
    /// Nothing more is delivered, and only the client ends the connection.
    Hung(Obstruction),
    Ended,
}

#[derive(Clone, Debug, Default)]
struct Direction {
    /// The beginning of a message.
    incomplete: BytesMut,
    queue: VecDeque<Queued>,
    /// The bytes that have arrived since the hold began.
    held_bytes: usize,
    /// The rule that stops the queue, and the time until which it does.
    hold: Option<(RuleId, Option<SimTime>)>,
    is_closed: bool,
}

#[derive(Clone, Debug)]
struct Queued {
    bytes: Bytes,
    part: Part,
    begins_write: bool,
}

impl Direction {
    fn push(&mut self, frame: &Rope, protocol: &mut Protocol, side: Side) {
        self.held_bytes = if self.hold.is_some() { self.held_bytes + frame.len() } else { 0 };
        frame.pieces().iter().for_each(|piece| self.incomplete.extend_from_slice(piece));
        let mut begins_write = true;
        while let Some(part) = protocol.next(side, &self.incomplete) {
            let bytes = self.incomplete.split_to(part.len).freeze();
            self.queue.push_back(Queued { bytes, part, begins_write });
            begins_write = false;
        }
        if frame.is_empty() {
            self.flush();
            self.push_plain(Bytes::new());
        }
    }

    /// Queues a message that will never be completed.
    fn flush(&mut self) {
        let rest = self.incomplete.split().freeze();
        if !rest.is_empty() {
            self.push_plain(rest);
        }
    }

    fn push_plain(&mut self, bytes: Bytes) {
        self.queue.push_back(Queued { part: Part::opaque(bytes.len()), bytes, begins_write: false });
    }

    /// Returns the fingerprint of the HTTP request that is first in the queue, once all of it has arrived.
    fn fingerprint(&self) -> Option<blake3::Hash> {
        self.queue.iter().find_map(|it| it.part.fingerprint)
    }

    /// Returns true if the rest of the request that is first in the queue may still arrive, and has room.
    fn awaits_body(&self, exchange: u64) -> bool {
        !self.is_closed
            && self.queue.iter().all(|it| it.part.exchange == exchange && !it.part.is_last)
            && self.queue.iter().map(|it| it.bytes.len()).sum::<usize>() < MAX_QUEUED_BYTES
    }

    fn is_finished(&self) -> bool {
        self.is_closed && self.queue.is_empty()
    }
}

impl Stream {
    pub fn new(key: ConnKey, client: ProcId, server: ProcId) -> Stream {
        Stream {
            key,
            client,
            server,
            protocol: Protocol::default(),
            requests: Direction::default(),
            responses: Direction::default(),
            answered: 0,
            claim: None,
            state: State::Relaying,
        }
    }

    pub fn on_request(&mut self, frame: &Rope) {
        self.requests.push(frame, &mut self.protocol, Side::Client);
    }

    pub fn on_response(&mut self, frame: &Rope) {
        self.responses.push(frame, &mut self.protocol, Side::Server);
    }

    pub fn on_client_closed(&mut self) {
        self.requests.flush();
        self.requests.is_closed = true;
    }

    pub fn on_server_closed(&mut self) {
        self.responses.flush();
        self.responses.is_closed = true;
    }

    /// Ends the holds and delays that are over.
    pub fn expire(&mut self, expiry: Expiry) {
        for direction in [&mut self.requests, &mut self.responses] {
            direction.hold.take_if(|(rule, until)| expiry.selects(*rule, *until));
        }
        // A statement that was made to fail needs its error, even if the rule is gone.
        self.claim
            .take_if(|(hit, _)| expiry.selects(hit.rule, None) && !matches!(hit.action, Action::SqlState(_)));
        if matches!(self.state, State::Silent(rule) if expiry.selects(rule, None)) {
            self.state = State::Ended;
        }
    }

    /// Delivers all that can be delivered. Returns false if the connection has ended.
    pub fn advance(&mut self, cx: &mut Context<'_>) -> bool {
        while self.forward_response(cx).is_some() {}
        if self.responses.is_finished() {
            self.on_end_of_responses(cx);
        }
        while self.forward_request(cx).is_some() {}
        self.reject(cx);
        let is_silent = matches!(self.state, State::Silent(_) | State::Hung(_));
        if is_silent {
            self.requests.queue.clear();
            self.responses.queue.clear();
        }
        let has_ended = self.state == State::Ended
            || self.requests.is_finished()
            || self.responses.is_finished() && !is_silent
            || self.requests.held_bytes.max(self.responses.held_bytes) > MAX_QUEUED_BYTES;
        if !has_ended {
            return true;
        }
        self.refund_claim(cx);
        if let State::Hung(obstruction) = self.state {
            cx.out.push(Output::ObstructionEnded(obstruction));
        }
        if !self.requests.is_closed {
            cx.out.push(Output::CloseClient { conn: self.key });
        }
        cx.out.push(Output::CloseBroker { conn: self.key });
        false
    }

    /// Passes the next part to the rules, or to the server if they have seen it. Returns `None` if nothing can move.
    fn forward_request(&mut self, cx: &mut Context<'_>) -> Option<()> {
        if self.state != State::Relaying || self.requests.hold.is_some() || self.responses.is_closed {
            return None;
        }
        let next = self.requests.queue.front()?;
        if !next.part.writes.is_empty() {
            return self.offer_sql_write(cx);
        }

        let exchange = next.part.exchange;
        let (api, unseen) = next.part.meaning.split_first_request();
        // A pipelined request waits for a claimed response, so that whether it is applied does not depend on timing.
        let follows_claim = |(hit, claimed): &(Hit, u64)| hit.api != Api::TcpWrite && exchange > *claimed;
        if api.is_some() && self.claim.as_ref().is_some_and(follows_claim) {
            return None;
        }
        // Only its body shows whether a request is a retry.
        let needs_body = |rule: &Rule| {
            rule.filter.follows_retries
                && rule.filter.apis.contains(&Api::HttpRequest)
                && self.has_ends_of(rule)
        };
        if api == Some(Api::HttpRequest)
            && cx.shared.rules.any_active(needs_body)
            && self.requests.awaits_body(exchange)
        {
            return None;
        }

        let next = self.requests.queue.front_mut()?;
        let apis = [api, next.begins_write.then_some(Api::TcpWrite)];
        next.part.meaning = unseen;
        next.begins_write = false;
        match self.find_rule(apis, cx) {
            Some(hit) if hit.action.stage() == Stage::Request => self.apply(hit, exchange, cx),
            Some(hit) => self.claim = Some((hit, exchange)),
            // The rules have yet to see the part's other requests.
            None if unseen != Meaning::None => {}
            None => {
                let next = self.requests.queue.pop_front()?;
                self.send(Side::Server, next.bytes, cx);
            }
        }
        Some(())
    }

    /// Passes one writing statement of the next part to the rules. Returns `None` if it must wait.
    fn offer_sql_write(&mut self, cx: &mut Context<'_>) -> Option<()> {
        let next = self.requests.queue.front_mut()?;
        let exchange = next.part.exchange;
        if self.claim.as_ref().is_some_and(|(hit, claimed)| hit.api == Api::SqlWrite && exchange > *claimed) {
            return None;
        }

        let position = next.part.writes.pop_front()?;
        let Some(hit) = self.find_rule([Some(Api::SqlWrite), None], cx) else { return Some(()) };
        if matches!(hit.action, Action::SqlState(_)) {
            let next = self.requests.queue.front_mut()?;
            next.bytes = sql_error::failing_request(&next.bytes, position);
            next.part.writes.clear();
        }

        match hit.action.stage() {
            Stage::Request => self.apply(hit, exchange, cx),
            Stage::Response | Stage::Answered => self.claim = Some((hit, exchange)),
        }
        Some(())
    }

    fn has_ends_of(&self, rule: &Rule) -> bool {
        rule.filter.clients.as_ref().is_none_or(|all| all.contains(&self.client))
            && rule.filter.receivers.as_ref().is_none_or(|all| all.contains(&self.server))
    }

    /// Adds the next part to the census as a call of these APIs, and returns the hit of the rule that claims it.
    fn find_rule(&self, apis: [Option<Api>; 2], cx: &mut Context<'_>) -> Option<Hit> {
        for api in apis.into_iter().flatten() {
            let kind = CallKind { client: self.client, api, receiver: Some(self.server) };
            cx.shared.count_call(cx.now, kind, None);
        }
        if self.claim.is_some() {
            return None;
        }

        let api_of = |rule: &Rule| apis.into_iter().flatten().find(|api| rule.filter.apis.contains(api));
        let matches = |rule: &Rule| {
            let needs_client =
                rule.action.stage() != Stage::Request || matches!(rule.action, Action::Process { .. });
            api_of(rule).is_some() && self.has_ends_of(rule) && !(needs_client && self.requests.is_closed)
        };
        let is_http = apis.contains(&Some(Api::HttpRequest));
        let key = if is_http { self.requests.fingerprint().map(RetryKey::Http) } else { None };

        let mut api = None;
        let (rule, action) = cx.shared.rules.claim(key, matches, |rule| {
            api = api_of(rule);
            Some(rule.action.clone())
        })?;
        Some(Hit { rule, client: self.client, receiver: Receiver::Program(self.server), api: api?, action })
    }

    /// Passes the queued parts of one response to the client, unless a rule acts on it. Returns `None` if nothing can move.
    fn forward_response(&mut self, cx: &mut Context<'_>) -> Option<()> {
        if matches!(self.state, State::Silent(_) | State::Hung(_) | State::Ended)
            || self.responses.hold.is_some()
        {
            return None;
        }
        let first = self.responses.queue.front()?;
        let (exchange, is_write) = (first.part.exchange, first.begins_write);
        let queued = self.responses.queue.iter().map(|it| &it.part);
        let parts: Vec<Part> = queued.take_while(|part| part.exchange == exchange).cloned().collect();
        let outcome = parts.iter().map(|part| part.meaning).find(|meaning| *meaning != Meaning::None);
        let is_complete = parts.iter().any(|part| part.is_last);
        let (is_applied, is_answered, has_failed) = match &self.claim {
            Some((hit, _)) if hit.api == Api::TcpWrite => (is_write, is_write, false),
            // If the exchange ends without the provoked error, an earlier statement has failed by itself.
            Some((Hit { action: Action::SqlState(state), .. }, claimed)) => {
                let mut messages = self.responses.queue.iter_mut().take(parts.len());
                match messages.find(|it| sql_error::is_provoked(&it.bytes)) {
                    Some(error) => {
                        error.bytes = sql_error::error_response(state);
                        (true, false, false)
                    }
                    None => (false, false, is_complete && exchange >= *claimed),
                }
            }
            Some((_, claimed)) if *claimed == exchange => {
                (outcome == Some(Meaning::Applied), is_complete, outcome == Some(Meaning::Failed))
            }
            _ => (false, false, false),
        };
        if has_failed || self.requests.is_closed {
            self.refund_claim(cx);
        }
        if is_applied && self.apply_claim(Stage::Response, cx) {
            return Some(());
        }
        for _ in &parts {
            let next = self.responses.queue.pop_front()?;
            if next.bytes.is_empty() {
                self.on_end_of_responses(cx);
            }
            self.send(Side::Client, next.bytes, cx);
        }
        self.answered += u64::from(is_complete);
        if is_answered {
            self.apply_claim(Stage::Answered, cx);
        }
        Some(())
    }

    fn on_end_of_responses(&mut self, cx: &mut Context<'_>) {
        if self.claim.as_ref().is_some_and(|(_, exchange)| self.protocol.ends_at_close(*exchange)) {
            self.apply_claim(Stage::Answered, cx);
        }
    }

    /// Returns true if a rule has waited for this stage.
    fn apply_claim(&mut self, stage: Stage, cx: &mut Context<'_>) -> bool {
        let Some((hit, exchange)) = self.claim.take_if(|(hit, _)| hit.action.stage() == stage) else {
            return false;
        };
        self.apply(hit, exchange, cx);
        true
    }

    fn refund_claim(&mut self, cx: &mut Context<'_>) {
        if let Some((hit, _)) = self.claim.take() {
            cx.shared.rules.refund(hit.rule);
        }
    }

    fn apply(&mut self, hit: Hit, exchange: u64, cx: &mut Context<'_>) {
        let (rule, stage) = (hit.rule, hit.action.stage());
        let after_loss = match hit.action {
            Action::Status(status) => State::Rejecting { status, exchange, is_sent: false },
            Action::Drop { close: false, .. } => State::Silent(rule),
            Action::Hang(_) => {
                State::Hung(Obstruction { rule, sender: self.client, receiver: self.server, api: hit.api })
            }
            _ => State::Ended,
        };
        match cx.apply(hit, Some(self.server), true) {
            Effect::Passes => {}
            Effect::Held { until } if stage == Stage::Request => self.requests.hold = Some((rule, until)),
            Effect::Held { until } => self.responses.hold = Some((rule, until)),
            Effect::Lost | Effect::Silenced => self.state = after_loss,
        }
    }

    /// Discards a rejected request. A client that was still writing it would see a broken pipe instead of the status.
    fn reject(&mut self, cx: &mut Context<'_>) {
        let State::Rejecting { status, exchange, ref mut is_sent } = self.state else { return };
        *is_sent |= self.requests.queue.drain(..).any(|it| it.part.is_last);
        if *is_sent && self.answered >= exchange {
            self.send(Side::Client, http::rejection(status), cx);
            self.state = State::Ended;
        }
    }

    /// Joins the parts that move together, so that a write on which no rule acts stays one write.
    fn send(&self, to: Side, bytes: Bytes, cx: &mut Context<'_>) {
        match (to, cx.out.last_mut()) {
            (Side::Client, _) if self.requests.is_closed => {}
            (Side::Server, Some(Output::ToBroker { conn, frame }))
            | (Side::Client, Some(Output::ToClient { conn, frame }))
                if *conn == self.key && !bytes.is_empty() =>
            {
                frame.push(bytes);
            }
            (Side::Server, _) => cx.out.push(Output::ToBroker { conn: self.key, frame: bytes.into() }),
            (Side::Client, _) => cx.out.push(Output::ToClient { conn: self.key, frame: bytes.into() }),
        }
    }
}
