//! A client's connections, requests, backoffs and metadata.

use account::{CauseKind, Setting};
use client::TopicPartition;
use client::consumer::Consumer;
use client::metadata::Metadata;
use client::net::ConnectionView;
use client::producer::Producer;
use wire::sans_io::Nanos;
use wire::timer::{Timer, TimerSetting};
use wire::{ApiKey, ErrorCode};
use world::{ProcId, SimTime};

use super::{Chain, Inspector, MIN_OUTAGE};
use crate::run::{How, RECENT, a_request};

/// A healthy broker responds within this time, unless it holds a request back on purpose.
const USUAL_RESPONSE: Nanos = Nanos::from_millis(500);

/// The network state of a producer or a consumer.
pub(super) struct Connections<'a> {
    pub proc: ProcId,
    pub metadata: &'a Metadata,
    pub all: Vec<ConnectionView<'a>>,
    /// The last pause before a retry that does not belong to a connection or the metadata.
    pub backoff: Option<Timer>,
    /// The time for which it lets a broker hold a Fetch request.
    fetch_wait: Nanos,
}

impl<'a> Connections<'a> {
    pub fn of_producer(proc: ProcId, producer: &'a Producer) -> Connections<'a> {
        let all = producer.connections().collect();
        let fetch_wait = Nanos::ZERO;
        Connections { proc, metadata: producer.metadata(), all, backoff: producer.last_backoff(), fetch_wait }
    }

    pub fn of_consumer(proc: ProcId, consumer: &'a Consumer) -> Connections<'a> {
        let all = consumer.connections().collect();
        let fetch_wait = Nanos::from_millis(consumer.config().fetch_max_wait_ms as u64);
        Connections { proc, metadata: consumer.metadata(), all, backoff: consumer.last_backoff(), fetch_wait }
    }

    pub fn to(&self, node: i32) -> Option<&ConnectionView<'a>> {
        self.all.iter().find(|connection| connection.node == node)
    }
}

impl Inspector<'_> {
    /// Adds a client's timer to the last link. Jitter and growth keep its length from being the setting's value.
    pub(super) fn client_timer(&self, chain: Chain, client: ProcId, timer: Timer) -> Chain {
        chain.setting(self.client_setting(client, timer.setting.name())).timed(timer)
    }

    /// Returns true if a backoff still runs, and is an outage by itself.
    fn is_long_pause(&self, backoff: &Timer) -> bool {
        backoff.deadline > self.now.mono() && backoff.length() > MIN_OUTAGE
    }

    /// Describes a client by the last to end of these pauses, if that is long.
    pub(super) fn pausing(&self, client: ProcId, pauses: &[Option<Timer>]) -> Option<Chain> {
        let name = self.name(client);
        let pause =
            pauses.iter().flatten().filter(|it| self.is_long_pause(it)).max_by_key(|it| it.deadline)?;
        let chain = Chain::new(CauseKind::Backoff, format!("{name} pauses before its next attempt"));
        Some(self.client_timer(chain.about(name), client, *pause))
    }

    /// Describes an intercept that still holds a request of a client whose wait began at `since`.
    pub(super) fn intercepted(&self, proc: ProcId, since: SimTime) -> Option<Chain> {
        let hit = self
            .past(proc)
            .hit
            .filter(|hit| hit.at + RECENT >= since && self.now.since(hit.at) <= hit.holds)?;
        let name = self.name(proc);
        let text = format!(
            "{} of {name} to {} was intercepted",
            a_request(hit.api.name()),
            self.node_name(hit.broker)
        );
        Some(Chain::new(CauseKind::Intercepted, text).about(name).since(self.history.steps[hit.step].at))
    }

    /// Describes a client that pauses because it has exceeded a quota.
    pub(super) fn throttled(&self, client: &Connections<'_>) -> Option<Chain> {
        let connection = client.all.iter().find(|it| it.throttled_until > Some(self.now.mono()))?;
        let name = self.name(client.proc);
        let broker = self.peer(client.proc, connection);
        let plain = || Chain::new(CauseKind::Quota, format!("{broker} throttles {name}"));
        Some(self.quota(client.proc, &broker).unwrap_or_else(plain))
    }

    /// Describes the quota that a client has exceeded, if it ever has.
    fn quota(&self, proc: ProcId, broker: &str) -> Option<Chain> {
        let name = self.name(proc);
        let id = self.client_value(proc, "client.id").filter(|id| !id.is_empty()).unwrap_or(name);
        let quota = *self.history.quotas.get(id)?;

        let text = format!("{broker} throttles {name}, which exceeds its quota");
        Some(Chain::new(CauseKind::Quota, text).about(name).setting(Setting::named(quota)))
    }

    /// Returns the node that a connection is meant for.
    pub(super) fn node_behind(&self, client: ProcId, connection: &ConnectionView<'_>) -> Option<ProcId> {
        let address = &*connection.endpoint.host;
        let by_host = || {
            let (host, _) = self.world.destination(self.world.host_of(client), connection.endpoint);
            let mut nodes = self.cluster.nodes.values().copied();
            nodes.find(|proc| Some(self.world.host_of(*proc)) == host || self.name(*proc) == address)
        };
        let by_first_address = || {
            let mut nodes = self.scenario.cluster.nodes.iter();
            self.node_proc(nodes.find(|node| node.address.as_deref() == Some(address))?.id)
        };

        // A consumer numbers the connection to its coordinator from the top.
        self.node_proc(connection.node)
            .or_else(|| self.node_proc(i32::MAX.checked_sub(connection.node)?))
            .or_else(by_host)
            .or_else(by_first_address)
    }

    /// Returns the name of that node, or else the address.
    fn peer(&self, client: ProcId, connection: &ConnectionView<'_>) -> String {
        let node = self.node_behind(client, connection);
        node.map_or_else(|| connection.endpoint.to_string(), |node| self.name(node).to_owned())
    }

    /// Describes a connection on which nothing can get through now.
    pub(super) fn broken(&self, client: ProcId, connection: &ConnectionView<'_>) -> Option<Chain> {
        let Some(node) = self.node_behind(client, connection) else {
            let text = format!("no broker has the address {}", connection.endpoint);
            let servers = self.client_setting(client, "bootstrap.servers");
            return Some(Chain::new(CauseKind::NoSuchBroker, text).setting(servers));
        };
        let login_error =
            || self.world.client(client)?.producer().filter(|_| !connection.is_ready)?.login_error();

        (self.not_serving(node))
            .or_else(|| self.cut(client, node))
            .or_else(|| self.forgotten_connection(client, node))
            .or_else(|| self.unresolved(client, node).filter(|_| !connection.is_ready))
            .or_else(|| self.wrong_address(client, node, connection.endpoint))
            .or_else(|| self.half_open(node, connection))
            .or_else(|| self.missing_login(client))
            .or_else(|| self.rejection(client, login_error()?))
    }

    /// Describes a request that a broker had received when its host lost power. Only its timeout ends the wait.
    fn half_open(&self, node: ProcId, connection: &ConnectionView<'_>) -> Option<Chain> {
        let opened_at = connection.oldest_request.and(connection.opened_at)?;
        let end =
            self.past(node).end().filter(|end| end.how == How::PowerLost && opened_at < end.from.mono())?;

        let name = self.name(node);
        let text =
            format!("that connection leads to the previous process of {name}, and nothing has closed it");
        Some(Chain::new(CauseKind::HalfOpen, text).about(name).since(end.from))
    }

    fn missing_login(&self, proc: ProcId) -> Option<Chain> {
        self.scenario.cluster.security.as_ref()?;
        let process = self.world.client(proc)?;
        let of_producer = process.producer().map(|it| &it.config().common);
        let security = &of_producer.or_else(|| Some(&process.consumer()?.config().common))?.security;

        security.login.is_none().then(|| {
            let text = format!("the brokers require SASL, and {} does not log in", self.name(proc));
            Chain::new(CauseKind::NoLogin, text)
                .setting(Setting::new("security.protocol", security.protocol.name()))
        })
    }

    /// Describes a client that can get metadata from no broker.
    pub(super) fn isolated(&self, client: &Connections<'_>) -> Option<Chain> {
        let reasons: Option<Vec<Chain>> = client.all.iter().map(|it| self.broken(client.proc, it)).collect();
        let reason = Chain::latest(reasons?)?;

        let name = self.name(client.proc);
        let (kind, brokers) = match client.metadata.is_bootstrap() {
            true => (CauseKind::NoBootstrap, format!("its {} bootstrap servers", client.all.len())),
            false => (CauseKind::NoBroker, "the brokers that it knows".to_owned()),
        };
        Some(Chain::new(kind, format!("{name} reaches none of {brokers}")).about(name).because(reason))
    }

    /// Describes a client whose request for metadata or for a coordinator gets no useful response.
    pub(super) fn uninformed(&self, client: &Connections<'_>) -> Option<Chain> {
        let asked = client.all.iter().filter(|it| it.timeout.is_some());
        let ready = client.all.iter().filter(|it| it.is_ready);
        (self.isolated(client))
            .or_else(|| asked.into_iter().find_map(|it| self.waiting_on(client, it)))
            .or_else(|| {
                ready.into_iter().find_map(|it| self.outdated_answers(self.node_behind(client.proc, it)?))
            })
    }

    /// Describes a broker that lacks metadata which would change its answers to clients.
    fn outdated_answers(&self, broker: ProcId) -> Option<Chain> {
        let latest = self.image()?;
        let own = self.world.node(broker)?.image();
        if own.offset == latest.offset || self.not_serving(broker).is_some() {
            return None;
        }
        let reason = self.stale_metadata(broker)?;

        // Clients see nothing of other records, such as those of a controller's election.
        let name = self.name(broker);
        (own.brokers != latest.brokers || own.topics != latest.topics || own.security != latest.security)
            .then(|| {
                let text = format!("{name} answers with outdated metadata");
                Chain::new(CauseKind::StaleMetadata, text).about(name).because(reason)
            })
    }

    /// Describes the wait for a connection or a response, if something is in its way or it is overdue.
    pub(super) fn waiting_on(
        &self,
        client: &Connections<'_>,
        connection: &ConnectionView<'_>,
    ) -> Option<Chain> {
        let slow = || self.delayed_frame(client.proc, self.node_behind(client.proc, connection)?);
        let reason = self.broken(client.proc, connection).or_else(slow);

        let held =
            if connection.oldest_request == Some(ApiKey::Fetch) { client.fetch_wait } else { Nanos::ZERO };
        let is_overdue =
            connection.timeout.is_some_and(|it| it.started + held + USUAL_RESPONSE < self.now.mono())
                || connection.backoff.is_some_and(|it| self.is_long_pause(&it));
        (reason.is_some() || is_overdue)
            .then(|| Some(self.connection_wait(client.proc, connection)?.because(reason)))?
    }

    /// Describes what a client waits for on a connection, with its timer.
    pub(super) fn connection_wait(&self, client: ProcId, connection: &ConnectionView<'_>) -> Option<Chain> {
        let name = self.name(client);
        let peer = self.peer(client, connection);
        let chain = match connection.oldest_request {
            Some(api) => Chain::new(
                CauseKind::NoResponse,
                format!("{name} waits for {peer} to respond to its {api} request"),
            ),
            None if connection.is_ready => return None,
            None => Chain::new(CauseKind::NoConnection, format!("{name} has no connection to {peer}")),
        };

        let chain = chain.about(name).naming([peer]);
        Some(match connection.timeout.or(connection.backoff.filter(|it| self.is_long_pause(it))) {
            Some(timer) => self.client_timer(chain, client, timer),
            None => chain,
        })
    }

    /// Describes why a client's requests for a partition, which it sends to the broker `target`, get nowhere.
    pub(super) fn misdirected(
        &self,
        client: &Connections<'_>,
        at: &TopicPartition,
        target: Option<i32>,
    ) -> Option<Chain> {
        let leader = self.partition_state(at)?.leader;
        let connection = target.and_then(|node| client.to(node));
        let waiting = connection.and_then(|connection| self.waiting_on(client, connection));
        let topic = client.metadata.topic_by_name(&at.topic);
        let known = topic.and_then(|topic| client.metadata.partition(topic, at.partition)?.leader);
        if known == Some(leader) {
            let address = || self.wrong_address(client.proc, self.node_proc(target?)?, connection?.endpoint);
            return waiting.or_else(address).or_else(|| self.epoch_mismatch(client, at));
        }

        // A request that times out makes the client ask for metadata, and so does its next attempt to connect.
        let is_asking =
            connection.is_some_and(|it| it.timeout.is_some() || !it.is_ready) && waiting.is_some();
        let former = || self.former_leader(at, self.node_proc(known?)?, "leader");
        let reason = (self.isolated(client))
            .or_else(|| (!is_asking).then(|| Some(self.next_refresh(client)?.because(former())))?)
            .or(waiting)
            .or_else(former)
            .or_else(|| self.uninformed(client));

        let name = self.name(client.proc);
        let text = format!(
            "{name} does not know yet that {} leads {}",
            self.node_name(leader),
            self.partition_name(at)
        );
        Some(Chain::new(CauseKind::StaleClient, text).about(name).because(reason))
    }

    /// Describes a client that knows the leader, but is refused because they disagree on its epoch or the topic's id.
    fn epoch_mismatch(&self, client: &Connections<'_>, at: &TopicPartition) -> Option<Chain> {
        let leader = self.leader_of(at)?;
        let error = self.recent_refusal(client.proc)?;
        let reason = match error {
            ErrorCode::UNKNOWN_LEADER_EPOCH => self.stale_metadata(leader).or_else(|| self.lost_metadata()),
            ErrorCode::FENCED_LEADER_EPOCH => self.uninformed(client),
            ErrorCode::UNKNOWN_TOPIC_ID | ErrorCode::INCONSISTENT_TOPIC_ID => self.recreated(&at.topic),
            _ => None,
        }?;

        let name = self.name(client.proc);
        let text = format!("{} refuses the requests of {name} with {error}", self.name(leader));
        Some(Chain::new(CauseKind::MetadataMismatch, text).about(name).because(reason))
    }

    /// Describes a client that sends no request for metadata: it pauses, or has had no error which would make it ask.
    fn next_refresh(&self, client: &Connections<'_>) -> Option<Chain> {
        let timer = client.metadata.refresh_timer()?;
        if timer.setting != TimerSetting::MetadataMaxAge {
            return self.pausing(client.proc, &[Some(timer)]);
        }

        let chain = Chain::new(CauseKind::MetadataAge, "nothing has made it ask for metadata again");
        Some(self.client_timer(chain.about(self.name(client.proc)), client.proc, timer))
    }

    /// Describes a client that is slow although nothing is broken.
    pub(super) fn slowed(&self, client: ProcId, at: &TopicPartition) -> Option<Chain> {
        let leader = self.leader_of(at)?;
        (self.slow_leader(at, leader))
            .or_else(|| self.slow_network(client, leader))
            .or_else(|| self.quota(client, self.name(leader)))
    }

    /// Describes a client that nothing else holds up: by its last error since `since`, or else by its last request.
    pub(super) fn last_attempt(&self, proc: ProcId, since: SimTime) -> Chain {
        let name = self.name(proc);
        if let Some(seen) = self.past(proc).last_error.filter(|seen| seen.at >= since) {
            let text = format!(
                "{name} is retrying after {} has failed with {}",
                a_request(seen.api.name()),
                seen.error
            );
            return Chain::new(CauseKind::Retrying, text).about(name);
        }

        let Some(process) = self.world.client(proc) else { return Chain::unknown() };
        let mut connections = Vec::from_iter(process.producer().into_iter().flat_map(Producer::connections));
        connections.extend(process.consumer().into_iter().flat_map(Consumer::connections));
        // Heartbeats go on whatever the client waits for.
        let is_heartbeat = |api| matches!(api, ApiKey::Heartbeat | ApiKey::ConsumerGroupHeartbeat);
        let ended = connections.iter().filter_map(|it| Some((it.last_request?, it)));
        let Some((request, connection)) = ended.max_by_key(|(it, _)| (!is_heartbeat(it.api), it.at)) else {
            return Chain::unknown();
        };

        let outcome = if request.is_answered { "was answered" } else { "ended without a response" };
        let peer = self.peer(proc, connection);
        let time = self.run.checkers_of(self.scenario.cluster.id).format_time(SimTime(request.at.0));
        Chain::new(
            CauseKind::Unknown,
            format!("the last {} request of {name} to {peer} {outcome} at {time}", request.api),
        )
    }
}
