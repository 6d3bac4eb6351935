//! Why a client gets no response from a broker.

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

use super::{Chain, Diagnosis, before};
use crate::outage::MIN_OUTAGE;
use crate::run::{How, a_request};

/// A client's request or backoff may have begun this long before the wait that is explained.
const EARLIER: Nanos = Nanos::from_secs(2);
/// The time that a node needs for what has queued up during a fault.
const SETTLING: Nanos = Nanos::from_millis(500);
/// The number of metadata records that a healthy broker may lack for a moment.
const USUAL_METADATA_LAG: i64 = 3;

/// The network state of a producer or a consumer.
pub(super) struct Connections<'a> {
    pub proc: ProcId,
    pub metadata: &'a Metadata,
    pub all: Vec<ConnectionView<'a>>,
    /// The last pause before a retry that does not belong to a connection or the metadata.
    pub backoff: Option<Timer>,
    /// The start of the wait.
    pub since: SimTime,
}

impl<'a> Connections<'a> {
    pub fn of_producer(proc: ProcId, producer: &'a Producer, since: SimTime) -> Connections<'a> {
        let all = producer.connections().collect();
        let since = before(since, EARLIER);
        Connections { proc, metadata: producer.metadata(), all, backoff: producer.last_backoff(), since }
    }

    pub fn of_consumer(proc: ProcId, consumer: &'a Consumer, since: SimTime) -> Connections<'a> {
        let all = consumer.connections().collect();
        let since = before(since, EARLIER);
        Connections { proc, metadata: consumer.metadata(), all, backoff: consumer.last_backoff(), since }
    }

    pub fn to(&self, node: i32) -> Option<&ConnectionView<'a>> {
        self.all.iter().find(|connection| connection.node == node)
    }
}

impl Diagnosis<'_> {
    /// Explains an intercept that has acted on a request of the client since `since`.
    pub(super) fn intercepted(&self, proc: ProcId, since: SimTime) -> Option<Chain> {
        let hit = self.past(proc).hit.filter(|hit| hit.at + EARLIER >= since)?;
        let text = format!(
            "{} of {} to {} was intercepted",
            a_request(hit.api.name()),
            self.name(proc),
            self.node_name(hit.broker)
        );
        Some(Chain::new(CauseKind::Intercepted, text).about(self.name(proc)).because(self.step(hit.step)))
    }

    /// Like [`Diagnosis::intercepted`], if the last hit accounts for most of the time since it.
    pub(super) fn held_by_intercept(&self, proc: ProcId, since: SimTime) -> Option<Chain> {
        let hit = self.past(proc).hit?;
        self.accounts_for((hit.at, hit.holds), hit.at).then(|| self.intercepted(proc, since))?
    }

    /// Explains an error that an intercept has just given to the client.
    pub(super) fn injected(&self, proc: ProcId, error: ErrorCode) -> Option<Chain> {
        self.past(proc).hit.filter(|hit| hit.error == Some(error))?;
        self.intercepted(proc, self.now)
    }

    /// Explains a client that pauses because it has exceeded a quota.
    pub(super) fn throttled(&self, client: &Connections<'_>) -> Option<Chain> {
        let is_throttled =
            |it: &&ConnectionView<'_>| it.throttled_until.is_some_and(|until| until > self.now.mono());
        let connection = client.all.iter().find(is_throttled)?;
        let broker = self.node_behind(client.proc, connection).map_or("a broker", |proc| self.name(proc));
        Some(self.quota(client.proc, broker).unwrap_or_else(|| {
            let text = format!("{broker} throttles {}", self.name(client.proc));
            Chain::new(CauseKind::Quota, text).because_of(self.command(ApiKey::AlterClientQuotas))
        }))
    }

    /// Explains the quota that a client has exceeded, if it ever has.
    fn quota(&self, proc: ProcId, broker: &str) -> Option<Chain> {
        let name = self.name(proc);
        let id = self.client_value(proc, "client.id").filter(|id| !id.is_empty()).unwrap_or(name);
        let quota = *self.history.quotas.get(id)?;
        let chain =
            Chain::new(CauseKind::Quota, format!("{broker} throttles {name}, which exceeds its quota"))
                .about(name);
        let command = self.command_on(ApiKey::AlterClientQuotas, quota);
        Some(chain.setting(Setting::named(quota)).perhaps_because(command))
    }

    /// Returns the node that a connection is meant for.
    pub(super) fn node_behind(&self, client: ProcId, connection: &ConnectionView<'_>) -> Option<ProcId> {
        // A consumer numbers the connection to its coordinator from the top.
        self.node_proc(connection.node)
            .or_else(|| self.node_proc(i32::MAX.checked_sub(connection.node)?))
            .or_else(|| {
                let (host, _) = self.world.destination(self.world.host_of(client), connection.endpoint);
                let is_it = |proc: &ProcId| {
                    Some(self.world.host_of(*proc)) == host || self.name(*proc) == &*connection.endpoint.host
                };
                self.cluster.nodes.values().copied().find(is_it).or_else(|| {
                    let mut nodes = self.scenario.cluster.nodes.iter();
                    self.node_proc(
                        nodes.find(|node| node.address.as_deref() == Some(&*connection.endpoint.host))?.id,
                    )
                })
            })
    }

    /// Returns the name of that node, or else the address.
    pub(super) fn peer(&self, client: ProcId, connection: &ConnectionView<'_>) -> String {
        let node = self.node_behind(client, connection);
        node.map_or_else(|| connection.endpoint.to_string(), |node| self.name(node).to_owned())
    }

    /// Explains a connection on which nothing can get through now.
    pub(super) fn broken(&self, client: ProcId, connection: &ConnectionView<'_>) -> Option<Chain> {
        let Some(node) = self.node_behind(client, connection) else {
            let text = format!("no broker has the address {}", connection.endpoint);
            return Some(
                Chain::new(CauseKind::NoSuchBroker, text)
                    .setting(self.client_setting(client, "bootstrap.servers")),
            );
        };
        (self.not_serving(node))
            .or_else(|| self.cut(client, node))
            .or_else(|| self.forgotten_connection(client, node))
            .or_else(|| self.unresolved(client, node).filter(|_| !connection.is_ready))
            .or_else(|| self.wrong_address(client, node, connection.endpoint))
            .or_else(|| self.half_open(node, connection))
            .or_else(|| self.missing_login(client))
            .or_else(|| {
                let producer = self.world.client(client)?.producer().filter(|_| !connection.is_ready)?;
                self.rejection(client, producer.login_error()?)
            })
    }

    /// Explains a request that a broker had received when its host lost power. Only its timeout ends the wait.
    fn half_open(&self, node: ProcId, connection: &ConnectionView<'_>) -> Option<Chain> {
        let (opened_at, name) = (connection.oldest_request.and(connection.opened_at)?, self.name(node));
        let end =
            self.past(node).end().filter(|end| end.how == How::PowerLost && opened_at < end.from.mono())?;
        let text =
            format!("that connection leads to the previous process of {name}, and nothing has closed it");
        Some(Chain::new(CauseKind::HalfOpen, text).about(name).because(self.interruption(node, end)))
    }

    fn missing_login(&self, proc: ProcId) -> Option<Chain> {
        self.scenario.cluster.security.as_ref()?;
        let process = self.world.client(proc)?;
        let common = process
            .producer()
            .map(|it| &it.config().common)
            .or_else(|| Some(&process.consumer()?.config().common))?;
        common.security.login.is_none().then(|| {
            let text = format!("the brokers require SASL, and {} does not log in", self.name(proc));
            Chain::new(CauseKind::NoLogin, text)
                .setting(Setting::new("security.protocol", common.security.protocol.name()))
        })
    }

    /// Explains a client that can get metadata from no broker.
    pub(super) fn isolated(&self, client: &Connections<'_>) -> Option<Chain> {
        let reasons: Vec<Chain> =
            client.all.iter().map(|it| self.broken(client.proc, it)).collect::<Option<_>>()?;
        let name = self.name(client.proc);
        let chain = match client.metadata.is_bootstrap() {
            true => Chain::new(
                CauseKind::NoBootstrap,
                format!("{name} reaches none of its {} bootstrap servers", client.all.len()),
            ),
            false => {
                Chain::new(CauseKind::NoBroker, format!("{name} reaches none of the brokers that it knows"))
            }
        };
        Some(chain.about(name).because(Chain::gravest(reasons)?))
    }

    /// Explains a client whose request for metadata or for a coordinator gets no useful response.
    pub(super) fn uninformed(&self, client: &Connections<'_>) -> Option<Chain> {
        self.isolated(client).or_else(|| {
            // After its timeout, the client asks another broker.
            let stuck = client
                .all
                .iter()
                .filter_map(|it| Some(self.waiting_on(client, it)?.timed(it.timeout?, self.now)));
            let known =
                client.all.iter().filter(|it| it.is_ready).filter_map(|it| self.node_behind(client.proc, it));
            let stale = known
                .filter(|broker| self.not_serving(*broker).is_none())
                .filter_map(|broker| self.outdated_answers(broker));

            // Any one broker would do, so the fault that began the wait is the best suspect.
            let first = stuck.min_by_key(|chain| (!chain.is_grave(), chain.step_order()));
            first.or_else(|| Chain::gravest(stale)).or_else(|| self.recovering(client))
        })
    }

    /// Explains a broker that lacks metadata which would change its answers to clients.
    fn outdated_answers(&self, broker: ProcId) -> Option<Chain> {
        let latest = self.image()?;
        let own = self.world.node(broker)?.image();
        let reason = match latest.offset - own.offset {
            0 => return None,
            1..=USUAL_METADATA_LAG => self.no_controller_for(broker)?,
            _ => self.stale_metadata(broker)?,
        };

        // Clients see nothing of other records, such as those of a controller's election.
        if own.brokers == latest.brokers && own.topics == latest.topics && own.security == latest.security {
            return None;
        }
        let text = format!("{} answers with outdated metadata", self.name(broker));
        Some(Chain::new(CauseKind::StaleMetadata, text).about(self.name(broker)).because(reason))
    }

    /// Explains a client that waits for a connection or a response that a fault keeps from it, or has kept from it.
    pub(super) fn waiting_on(
        &self,
        client: &Connections<'_>,
        connection: &ConnectionView<'_>,
    ) -> Option<Chain> {
        let reason = self.broken(client.proc, connection).or_else(|| {
            let node = self.node_behind(client.proc, connection)?;
            // A fault that had ended before a request was sent does not hold it up.
            let timer = connection.timeout.or(connection.backoff.filter(|it| self.is_long_pause(it)));
            let since = timer.map_or(client.since, |it| before(SimTime(it.started.0), SETTLING));
            let past = self.disturbed_since(client.proc, node, since).or_else(|| {
                // A broker refuses connections until it has registered, which can be long after its start.
                let is_refused = !connection.is_ready && connection.timeout.is_none() && timer.is_some();
                self.interrupted_since(node, self.aftermath()).filter(|_| is_refused)
            });
            let slow = || match connection.is_ready {
                true => self.delayed_frame(client.proc, node),
                false => connection.timeout.and(self.slow_network(client.proc, node)),
            };
            past.clone().filter(Chain::is_grave).or_else(slow).or(past)
        })?;
        Some(self.connection_wait(client.proc, connection)?.because(reason))
    }

    /// Describes what a client waits for on a connection. Its timer counts if the next attempt can fare better.
    pub(super) fn connection_wait(&self, client: ProcId, connection: &ConnectionView<'_>) -> Option<Chain> {
        let name = self.name(client);
        let peer = self.peer(client, connection);
        let chain = match (connection.oldest_request, connection.is_ready) {
            (Some(api), _) => Chain::new(
                CauseKind::NoResponse,
                format!("{name} waits for {peer} to respond to its {api} request"),
            ),
            (None, false) => {
                Chain::new(CauseKind::NoConnection, format!("{name} has no connection to {peer}"))
            }
            (None, true) => return None,
        };
        let chain = chain.about(name);

        let is_for_any_broker =
            matches!(connection.oldest_request, Some(ApiKey::Metadata | ApiKey::FindCoordinator));
        let stays_in_charge =
            |node: ProcId| self.not_serving(node).or_else(|| self.no_controller_for(node)).is_none();
        let is_futile =
            |node: ProcId| self.cut(client, node).is_some() && stays_in_charge(node) && !is_for_any_broker;
        let timeout =
            connection.timeout.filter(|_| !self.node_behind(client, connection).is_some_and(is_futile));
        let backoff = connection
            .backoff
            .filter(|it| self.is_long_pause(it) && self.broken(client, connection).is_none());

        let is_unfenced = |node: ProcId| Some(!self.image()?.broker(self.past(node).node?.1)?.fenced);
        let keeps_its_role = self.node_behind(client, connection).and_then(is_unfenced) == Some(true);
        let retries_there = timeout.is_some()
            && keeps_its_role
            && !is_for_any_broker
            && self.broken(client, connection).is_some();
        Some(match timeout.or(backoff) {
            Some(timer) => self.client_timer(chain, client, timer).futile_if(retries_there),
            None => chain,
        })
    }

    /// Explains why a client's requests for a partition, which it sends to the broker `target`, get nowhere.
    pub(super) fn misdirected(
        &self,
        client: &Connections<'_>,
        at: &TopicPartition,
        target: Option<i32>,
    ) -> Option<Chain> {
        let state = self.partition_state(at)?;
        let connection = target.and_then(|node| client.to(node));
        let waiting = connection.and_then(|connection| self.waiting_on(client, connection));
        let topic = client.metadata.topic_by_name(&at.topic);
        let cached = topic.and_then(|topic| client.metadata.partition(topic, at.partition));
        let known = cached.and_then(|partition| partition.leader);
        if known == Some(state.leader) {
            let address = || self.wrong_address(client.proc, self.node_proc(target?)?, connection?.endpoint);
            return waiting.or_else(address).or_else(|| self.epoch_mismatch(client, at));
        }
        let (name, partition) = (self.name(client.proc), self.partition_name(at));
        let text =
            format!("{name} does not know yet that {} leads {partition}", self.node_name(state.leader));
        let is_ahead = cached.is_some_and(|partition| partition.leader_epoch > state.leader_epoch);
        let former = || self.former_leader(at, self.node_proc(known?)?, "leader");
        // A request that times out makes the client ask for metadata, and so does its next attempt to connect.
        let is_asking =
            connection.is_some_and(|it| it.timeout.is_some() || !it.is_ready) && waiting.is_some();
        let refresh = || self.next_refresh(client, || former().or_else(|| self.past_fault(client, at)));
        let reason = (self.isolated(client))
            .or_else(|| (!is_asking).then(refresh)?)
            .or(waiting)
            .or_else(former)
            .or_else(|| self.uninformed(client))
            .or_else(|| is_ahead.then(|| self.lost_metadata().or_else(|| self.recreated(&at.topic)))?)
            .or_else(|| self.backing_off(client, at));
        Some(Chain::new(CauseKind::StaleClient, text).about(name).because_of(reason))
    }

    /// Explains a client that knows the leader, but is refused because they disagree on its epoch or the topic's id.
    fn epoch_mismatch(&self, client: &Connections<'_>, at: &TopicPartition) -> Option<Chain> {
        let (name, leader, error) =
            (self.name(client.proc), self.leader_of(at)?, self.recent_refusal(client.proc)?.error);
        let reason = match error {
            ErrorCode::UNKNOWN_LEADER_EPOCH => self.stale_metadata(leader).or_else(|| self.lost_metadata()),
            ErrorCode::FENCED_LEADER_EPOCH => self.uninformed(client),
            ErrorCode::UNKNOWN_TOPIC_ID | ErrorCode::INCONSISTENT_TOPIC_ID => {
                self.uninformed(client).or_else(|| self.recreated(&at.topic))
            }
            _ => None,
        };
        let text = format!("{} refuses the requests of {name} with {error}", self.name(leader));
        Some(Chain::new(CauseKind::MetadataMismatch, text).about(name).because(reason?))
    }

    /// Explains a client that sends no request for metadata: it pauses, or has had no error which would make it ask.
    fn next_refresh(
        &self,
        client: &Connections<'_>,
        trigger: impl FnOnce() -> Option<Chain>,
    ) -> Option<Chain> {
        let timer = client.metadata.refresh_timer()?;
        if timer.setting != TimerSetting::MetadataMaxAge {
            return self.pausing(client.proc, [Some(timer)], trigger);
        }

        let text = "nothing has made it ask for metadata again".to_owned();
        let chain = Chain::new(CauseKind::MetadataAge, text).about(self.name(client.proc));
        Some(self.client_timer(chain, client.proc, timer).perhaps_because(trigger()))
    }

    /// Explains a client that has not tried again since the replicas of a partition were disturbed.
    pub(super) fn backing_off(&self, client: &Connections<'_>, at: &TopicPartition) -> Option<Chain> {
        let late_from = client.since + EARLIER + MIN_OUTAGE;
        let fault = self.past_fault(client, at).filter(|it| it.step_time() <= Some(late_from))?;
        Some(self.retry_pause(client).because(fault))
    }

    /// Returns the gravest fault of a client or of a partition's replicas since the wait began.
    pub(super) fn past_fault(&self, client: &Connections<'_>, at: &TopicPartition) -> Option<Chain> {
        let leader = self.partition_state(at)?.leader;
        let deposed = self.elections(at).iter().filter(|it| it.at >= client.since).map(|it| it.previous);
        let leaders = deposed.chain([leader]).filter_map(|id| self.node_proc(id));
        let fault_of = |node| {
            let absence = self.world.node(node).and_then(|it| self.not_eligible(it.config().node_id));
            let past = self.disturbed_since(client.proc, node, client.since);
            past.clone().filter(Chain::is_grave).or(absence).or(past)
        };
        // A client that has been asked to stop goes on sending, so that has not held it up.
        let is_closing = self.past(client.proc).end().is_some_and(|end| end.until.is_none());
        let own = self.interrupted_since(client.proc, client.since).filter(|_| !is_closing);
        // Its requests went to the leaders, so a follower is a suspect only if they have had no grave fault.
        let direct = Chain::gravest(leaders.filter_map(fault_of).chain(own.clone())).filter(Chain::is_grave);
        direct.or_else(|| Chain::gravest(self.replicas_of(at).filter_map(fault_of).chain(own)))
    }

    /// Explains a client that has not tried again since the brokers that it knows were disturbed.
    fn recovering(&self, client: &Connections<'_>) -> Option<Chain> {
        let nodes = client.all.iter().filter_map(|connection| self.node_behind(client.proc, connection));
        let reason =
            Chain::gravest(nodes.filter_map(|node| self.disturbed_since(client.proc, node, client.since)))?;
        Some(self.retry_pause(client).because(reason))
    }

    fn retry_pause(&self, client: &Connections<'_>) -> Chain {
        let name = self.name(client.proc);
        Chain::new(
            CauseKind::Retrying,
            format!("{name} is still retrying, and working off what has piled up"),
        )
        .about(name)
    }

    /// Explains a client that is slow although nothing is broken now.
    pub(super) fn slowed(&self, client: &Connections<'_>, at: &TopicPartition) -> Option<Chain> {
        let leader = self.leader_of(at)?;
        (self.slow_leader(at, leader))
            .or_else(|| self.slow_network(client.proc, leader))
            .or_else(|| self.quota(client.proc, self.name(leader)))
    }
}
