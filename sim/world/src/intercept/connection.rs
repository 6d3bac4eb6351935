//! One connection through the proxy: its requests that have not reached the broker, and the responses that its client
//! is owed, both in order.

use std::collections::VecDeque;

use wire::{ApiKey, ErrorCode, Rope};

use super::effect::Effect;
use super::error_response::{can_fail, error_frame, fail_applied};
use super::possible::{Impossible, further_errors, stage_of};
use super::request::{FetchSession, Header, Request};
use super::rule::{Action, Api, Hit, Receiver, RetryKey, Rule, RuleId, Stage};
use super::{CallKind, ConnKey, Context, Expiry, MAX_QUEUED_BYTES, Obstruction, Output, Shared};
use crate::{ProcId, SimTime};

/// The number of responses behind a held one at which no more requests are forwarded.
const MAX_OWED: usize = 1024;

#[derive(Clone, Debug)]
pub(super) struct Connection {
    key: ConnKey,
    client: ProcId,
    receiver: Receiver,
    pub broker_process: Option<ProcId>,
    held_request: Option<Held>,
    /// The requests that no rule has seen yet.
    queue: VecDeque<Rope>,
    queued_bytes: usize,
    owed: VecDeque<Owed>,
    client_side: ClientSide,
    is_broker_open: bool,
    session: FetchSession,
    /// The member id in the last Heartbeat or SyncGroup.
    classic_member: String,
    /// The kind of the last request, if the client is a node. A node has one request in flight on each connection.
    node_api: Option<Api>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ClientSide {
    Open,
    /// Closed with requests left in the proxy. The broker's side stays open until it has responded to all of them,
    /// because a broker drops the remaining requests of a connection once a write to it has failed.
    Draining,
    Closed,
}

#[derive(Clone, Debug)]
struct Held {
    frame: Rope,
    rule: RuleId,
    /// `None` lasts until the rule ends.
    until: Option<SimTime>,
}

/// The response to one request.
#[derive(Clone, Debug)]
enum Owed {
    /// The broker has yet to send it. `claim` is the rule that will act on it.
    Awaited {
        header: Header,
        claim: Option<(RuleId, Action)>,
    },
    Ready(Rope),
    Held(Held),
    /// The connection is closed in its place.
    Close,
    /// Nothing more is delivered until this rule ends.
    Silence(RuleId),
}

/// The effect of an action on a frame.
enum Fate {
    Passes(Rope),
    Held(Held),
    Lost(Owed),
}

impl Connection {
    pub fn new(key: ConnKey, client: ProcId, receiver: Receiver) -> Connection {
        Connection {
            key,
            client,
            receiver,
            held_request: None,
            queue: VecDeque::new(),
            queued_bytes: 0,
            owed: VecDeque::new(),
            client_side: ClientSide::Open,
            is_broker_open: true,
            broker_process: None,
            session: FetchSession::default(),
            classic_member: String::new(),
            node_api: None,
        }
    }

    pub fn on_request(&mut self, frame: Rope, cx: &mut Context<'_>) {
        if self.client_side != ClientSide::Open || self.is_broken() {
            return;
        }
        if !self.queue.is_empty() && self.queued_bytes + frame.len() > MAX_QUEUED_BYTES {
            cx.out.push(Output::CloseClient { conn: self.key });
            return self.on_client_closed(cx);
        }
        self.queued_bytes += frame.len();
        self.queue.push_back(frame);
    }

    pub fn on_response(&mut self, frame: Rope, cx: &mut Context<'_>) {
        let awaited = self.owed.iter_mut().enumerate().find_map(|(index, owed)| match owed {
            Owed::Awaited { header, claim } if header.is_answered_by(&frame) => {
                Some((index, *header, claim.take()))
            }
            _ => None,
        });
        // The client decides what to make of a response that it has not asked for.
        let Some((index, header, claim)) = awaited else {
            return self.send_to_client(frame, cx);
        };
        if header.api == ApiKey::Metadata {
            cx.shared.topics.learn(self.client, header.version, &frame);
        }
        let fate = match claim {
            Some((rule, action @ Action::ErrorAfterApplying(code))) => {
                match fail_applied(header, &frame, code) {
                    Some(failed) => self.apply(rule, action, header, failed, cx),
                    None => {
                        cx.shared.rules.refund(rule);
                        Fate::Passes(frame)
                    }
                }
            }
            Some((rule, action)) => self.apply(rule, action, header, frame, cx),
            None => Fate::Passes(frame),
        };
        self.owed[index] = match fate {
            Fate::Passes(frame) => Owed::Ready(frame),
            Fate::Held(held) => Owed::Held(held),
            Fate::Lost(end) => end,
        };
    }

    pub(crate) fn on_client_closed(&mut self, cx: &mut Context<'_>) {
        let has_requests = self.held_request.is_some() || !self.queue.is_empty();
        self.client_side = if has_requests { ClientSide::Draining } else { ClientSide::Closed };
        self.refund_claims(cx);
        for owed in &mut self.owed {
            if matches!(owed, Owed::Silence(_)) {
                *owed = Owed::Close;
            }
        }
        self.owed.retain(|owed| !matches!(owed, Owed::Held(_)));
    }

    pub(crate) fn on_broker_closed(&mut self, _: &mut Context<'_>) {
        self.is_broker_open = false;
    }

    /// Lets go of the frames whose hold or delay is over.
    pub fn expire(&mut self, expiry: Expiry, cx: &mut Context<'_>) {
        if let Some(held) = self.held_request.take_if(|held| expiry.selects(held.rule, held.until)) {
            cx.out.push(Output::ToBroker { conn: self.key, frame: held.frame });
        }
        for owed in &mut self.owed {
            match owed {
                Owed::Held(held) if expiry.selects(held.rule, held.until) => {
                    *owed = Owed::Ready(std::mem::take(&mut held.frame));
                }
                Owed::Silence(rule) if expiry.selects(*rule, None) => *owed = Owed::Close,
                Owed::Awaited { claim, .. } => _ = claim.take_if(|(rule, _)| expiry.selects(*rule, None)),
                _ => {}
            }
        }
    }

    /// Delivers all that can be delivered. Returns false if the connection has ended.
    pub fn advance(&mut self, cx: &mut Context<'_>) -> bool {
        while self.is_broker_open {
            while let Some(Owed::Ready(frame)) = self.owed.front_mut() {
                let frame = std::mem::take(frame);
                self.owed.pop_front();
                self.send_to_client(frame, cx);
            }
            if self.is_blocked() {
                break;
            }
            let Some(frame) = self.queue.pop_front() else { break };
            self.queued_bytes -= frame.len();
            self.forward(frame, cx);
        }
        let is_drained = self.held_request.is_none() && self.queue.is_empty() && self.owed.is_empty();
        let has_ended = !self.is_broker_open
            || matches!(self.owed.front(), Some(Owed::Close))
            || self.client_side == ClientSide::Closed
            || self.client_side == ClientSide::Draining && is_drained;
        if !has_ended {
            return true;
        }
        self.refund_claims(cx);
        if self.client_side == ClientSide::Open {
            cx.out.push(Output::CloseClient { conn: self.key });
        }
        if self.is_broker_open {
            cx.out.push(Output::CloseBroker { conn: self.key });
        }
        false
    }

    /// Returns true if no rule has a frame of this connection, or waits for one.
    pub(crate) fn is_unaffected(&self) -> bool {
        let is_plain = |owed: &Owed| matches!(owed, Owed::Awaited { claim: None, .. });
        self.held_request.is_none() && self.queue.is_empty() && self.owed.iter().all(is_plain)
    }

    /// Returns true if a frame was lost. Nothing is queued behind a loss, so only the last entry can be one.
    fn is_broken(&self) -> bool {
        matches!(self.owed.back(), Some(Owed::Close | Owed::Silence(_)))
    }

    /// Returns true if the next request must wait. One that follows a response which is about to be lost waits too, so
    /// that whether it is applied does not depend on timing.
    fn is_blocked(&self) -> bool {
        let is_doomed = matches!(self.owed.back(),
            Some(Owed::Awaited { claim: Some((_, action)), .. }) if action.loses_frame(self.client, self.receiver));
        let is_congested = self.owed.len() >= MAX_OWED && matches!(self.owed.front(), Some(Owed::Held(_)));
        self.held_request.is_some() || self.is_broken() || is_doomed || is_congested
    }

    fn send_to_client(&self, frame: Rope, cx: &mut Context<'_>) {
        if self.client_side == ClientSide::Open {
            cx.out.push(Output::ToClient { conn: self.key, frame });
            cx.end_obstructions(|it| {
                it.sender == self.client
                    && Receiver::Node(it.receiver) == self.receiver
                    && Some(it.api) == self.node_api
            });
        }
    }

    fn refund_claims(&mut self, cx: &mut Context<'_>) {
        for owed in &mut self.owed {
            if let Owed::Awaited { claim, .. } = owed
                && let Some((rule, _)) = claim.take()
            {
                cx.shared.rules.refund(rule);
            }
        }
    }

    /// Passes the next request to the rules, and then to the broker unless one of them prevents it.
    fn forward(&mut self, frame: Rope, cx: &mut Context<'_>) {
        // The broker decides what to make of a frame that is no request.
        let Some(request) = Request::decode(&frame) else {
            return cx.out.push(Output::ToBroker { conn: self.key, frame });
        };
        self.session.update(&request);
        if let Some(member) = request.classic_member() {
            member.clone_into(&mut self.classic_member);
        }
        if let Some(response) = self.evict_unknown_session(&request, cx) {
            return self.owed.push_back(Owed::Ready(response));
        }
        match self.receiver {
            Receiver::Node(_) if request.fetches_metadata_log() => self.node_api = Some(Api::MetadataFetch),
            Receiver::Node(_) => self.node_api = Some(Api::Kafka(request.header.api)),
            _ => self.count(&request, cx),
        }
        let (header, has_response) = (request.header, request.header.has_response);
        let (mut claim, error) = self.claim(&request, cx);
        let fate = match claim.take_if(|(_, action)| action.stage() == Stage::Request || !has_response) {
            Some((rule, action)) => self.apply(rule, action, header, frame, cx),
            None => Fate::Passes(frame),
        };
        match fate {
            Fate::Passes(frame) => cx.out.push(Output::ToBroker { conn: self.key, frame }),
            Fate::Held(held) => self.held_request = Some(held),
            // With acks=0, Kafka reports an error by closing the connection.
            Fate::Lost(end) => {
                return self.owed.push_back(error.filter(|_| has_response).map_or(end, Owed::Ready));
            }
        }
        if has_response {
            self.owed.push_back(Owed::Awaited { header, claim });
        }
    }

    /// Returns the kind of a request, as rules and hits name it.
    fn api_of(&self, header: Header) -> Api {
        let is_of_metadata = header.api == ApiKey::Fetch && self.node_api == Some(Api::MetadataFetch);
        if is_of_metadata { Api::MetadataFetch } else { Api::Kafka(header.api) }
    }

    /// Adds a request to the census.
    fn count(&self, request: &Request<'_>, cx: &mut Context<'_>) {
        let api = request.header.api;
        let kind = CallKind { client: self.client, api: Api::Kafka(api), receiver: None };
        if let Some(implied) = request.implied_api() {
            cx.shared.count_call(cx.now, CallKind { api: Api::Kafka(implied), ..kind }, Some(request));
        }
        let Some(errors) = cx.shared.count_call(cx.now, kind, Some(request)).filter(|_| can_fail(api)) else {
            return;
        };
        let new = further_errors(request, &self.classic_member, |code| errors.contains(&code));
        errors.extend(new);
    }

    /// Returns the response that makes a client repeat all partitions of its fetch session, if a rule needs them.
    fn evict_unknown_session(&self, request: &Request<'_>, cx: &Context<'_>) -> Option<Rope> {
        let needs_partitions = |Rule { filter, action, .. }: &Rule| {
            filter.apis.contains(&Api::Kafka(ApiKey::Fetch))
                && filter.clients.as_ref().is_none_or(|clients| clients.contains(&self.client))
                && (filter.topic.is_some() || matches!(action, Action::Error(_)))
        };
        let is_unknown =
            cx.shared.has_missed_frames && request.header.api == ApiKey::Fetch && !self.session.is_known();
        (is_unknown && cx.shared.rules.any_active(needs_partitions))
            .then(|| error_frame(request, ErrorCode::FETCH_SESSION_ID_NOT_FOUND, &self.session, None))?
    }

    /// Returns the rule that acts on a request, and the response if its action is an error.
    fn claim(&self, request: &Request<'_>, cx: &mut Context<'_>) -> (Option<(RuleId, Action)>, Option<Rope>) {
        let Shared { rules, topics, not_injected, .. } = &mut *cx.shared;
        let response = |code| error_frame(request, code, &self.session, topics.cluster_seen_by(self.client));
        let has_place = |code: &ErrorCode| response(*code).is_some();
        let matches = |rule: &Rule| {
            let filter = &rule.filter;
            let is_selected = |api| filter.apis.contains(&api);
            let is_receiver = |id: &i32| Receiver::Broker(*id) == self.receiver;
            (is_selected(self.api_of(request.header))
                || request.implied_api().map(Api::Kafka).is_some_and(is_selected))
                && filter.is_between_nodes == matches!(self.receiver, Receiver::Node(_))
                && filter.clients.as_ref().is_none_or(|clients| clients.contains(&self.client))
                && filter.brokers.as_ref().is_none_or(|brokers| brokers.iter().any(is_receiver))
                && filter
                    .receivers
                    .as_ref()
                    .is_none_or(|all| self.broker_process.is_some_and(|p| all.contains(&p)))
                && filter.topic.as_ref().is_none_or(|topic| request.has_topic(topic, topics, &self.session))
                && filter.group.as_ref().is_none_or(|group| request.has_group(group))
                && match &rule.action {
                    Action::Error(codes) => codes.iter().any(has_place),
                    action => self.can_apply(action, request),
                }
        };
        let key = RetryKey::Kafka(self.receiver, self.broker_process);
        let claim = rules.claim(Some(key), matches, |rule| {
            let Action::Error(codes) = &rule.action else { return Some(rule.action.clone()) };
            let action = self.first_possible(codes.iter().copied().filter(has_place), request)?;
            if let Err(reason) = action
                && !not_injected.contains(&rule.id)
            {
                not_injected.push(rule.id);
                cx.out.push(Output::NotInjected { rule: rule.id, client: self.client, reason });
            }
            action.ok().filter(|action| self.can_apply(action, request))
        });
        let error = match &claim {
            Some((_, Action::Error(codes))) => response(codes[0]),
            _ => None,
        };
        (claim, error)
    }

    /// Returns the action for the first error that Kafka can return to a request, or why it cannot return the first one.
    fn first_possible(
        &self,
        codes: impl Iterator<Item = ErrorCode>,
        request: &Request<'_>,
    ) -> Option<Result<Action, Impossible>> {
        let actions = codes.map(|code| match stage_of(code, request, &self.classic_member)? {
            Stage::Request => Ok(Action::Error(vec![code])),
            Stage::Response | Stage::Answered => Ok(Action::ErrorAfterApplying(code)),
        });
        actions.min_by_key(Result::is_err)
    }

    fn can_apply(&self, action: &Action, request: &Request<'_>) -> bool {
        let is_open = self.client_side == ClientSide::Open;
        match (action, action.stage()) {
            // The sender of a late request may have been replaced by another incarnation.
            (Action::Process { .. }, _) => is_open,
            (_, Stage::Request) => true,
            (_, Stage::Response | Stage::Answered) => is_open && request.header.has_response,
        }
    }

    /// Applies an action to a request or a response. A request without a response is also treated as its response, and
    /// then always passes: the broker applies it.
    fn apply(&self, rule: RuleId, action: Action, header: Header, frame: Rope, cx: &mut Context<'_>) -> Fate {
        let api = self.api_of(header);
        if let Receiver::Node(receiver) = self.receiver {
            cx.begin_obstruction(Obstruction { rule, sender: self.client, receiver, api });
        }

        let hit = Hit { rule, client: self.client, receiver: self.receiver, api, action };
        match cx.apply(hit, self.broker_process, header.has_response) {
            Effect::Passes => Fate::Passes(frame),
            Effect::Held { until } => Fate::Held(Held { frame, rule, until }),
            Effect::Silenced if self.client_side == ClientSide::Open => Fate::Lost(Owed::Silence(rule)),
            Effect::Silenced | Effect::Lost => Fate::Lost(Owed::Close),
        }
    }
}
