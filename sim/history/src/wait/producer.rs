//! Describes why a producer's messages are not acknowledged.

use account::{CauseKind, Setting};
use client::TopicPartition;
use client::config::Acks;
use client::producer::{BatchWait, Producer};
use scenario::ClientKind;
use world::{ProcId, SimTime};

use super::connection::Connections;
use super::{Chain, Inspector};
use crate::run::FailedBatch;

/// The number of a leader's other partitions that are looked at for what holds up a shared request.
const MAX_OTHER_PARTITIONS: usize = 8;

impl Inspector<'_> {
    /// Describes a producer that has been waiting since a time, for a partition if it has chosen one. `producer` is `None`
    /// if the process has exited.
    pub fn producer_wait(
        &self,
        proc: ProcId,
        producer: Option<&Producer>,
        (since, partition): (SimTime, Option<&TopicPartition>),
    ) -> Chain {
        let failed = self.past(proc).failed_batch.as_ref().filter(|failed| failed.at >= since);
        let of_failure = failed.and_then(FailedBatch::topic_partition);
        let partition = partition.or(of_failure.as_ref());
        let is_of_partition = |it: &&FailedBatch| self.is_recent(it.at) || partition == of_failure.as_ref();

        (producer.and(self.not_running(proc)))
            .or_else(|| self.own_error(proc, failed.filter(|failed| self.is_recent(failed.at))?))
            .or_else(|| self.intercepted(proc, since))
            .or_else(|| self.refusal(proc, failed.filter(is_of_partition)?))
            .or_else(|| match (producer, partition) {
                (Some(producer), _) => self.running_producer_wait(proc, producer, since, partition),
                (None, Some(at)) => Some(self.opaque_wait(proc, at, since)),
                // Without a partition, it has waited for the metadata from any broker.
                (None, None) if self.partition_count(&failed?.topic) == 0 => {
                    Some(self.missing(&failed?.topic, None))
                }
                (None, None) => Chain::latest(self.brokers().filter_map(|it| self.out_of_reach(proc, it))),
            })
            .unwrap_or_else(|| self.last_attempt(proc, since))
    }

    fn running_producer_wait(
        &self,
        proc: ProcId,
        producer: &Producer,
        since: SimTime,
        partition: Option<&TopicPartition>,
    ) -> Option<Chain> {
        let client = Connections::of_producer(proc, producer);
        if let Some(chain) = self.throttled(&client) {
            return Some(chain);
        }
        let Some(at) = partition else { return self.no_metadata(&client) };
        let Some(state) = self.partition_state(at) else {
            return self.isolated(&client).or_else(|| self.unavailable(at));
        };

        let is_acks_all = producer.acks_for(at) == Acks::All;
        let of_partition = if is_acks_all { self.not_committing(at) } else { self.unavailable(at) };
        // No election helps a producer that cannot learn of the only broker that could win it.
        let is_unknown = |id: &i32| producer.metadata().broker(*id).is_none() && self.could_lead(*id);
        let isolation = state.replicas.iter().any(is_unknown).then(|| self.isolated(&client)).flatten();

        Chain::later(isolation.or(of_partition), || self.batch_wait(&client, producer, at))
            .or_else(|| {
                self.no_transaction_coordinator(&client, producer.config().transactional_id.as_deref()?)
            })
            .or_else(|| producer.lacks_producer_id().then(|| self.no_producer_id(&client)))
            .or_else(|| self.repeated_refusal(proc, at))
            .or_else(|| is_acks_all.then(|| self.behind_other_partition(at))?)
            .or_else(|| self.slowed(proc, at))
            .or_else(|| is_acks_all.then(|| self.slow_followers(at))?)
            .or_else(|| self.short_timeout(proc, since))
    }

    /// Describes the oldest batch of a partition by what its producer waits for.
    fn batch_wait(
        &self,
        client: &Connections<'_>,
        producer: &Producer,
        at: &TopicPartition,
    ) -> Option<Chain> {
        let backoff = match producer.batch_wait(at) {
            // Even a producer that knows the new leader retries only when its request to the old one has failed.
            Some(BatchWait::Response(broker)) => {
                let connection = client.to(broker)?;
                let proc = self.node_proc(broker)?;
                let former = self.former_leader(at, proc, "leader");
                return match former.filter(|_| self.broken(client.proc, connection).is_none()) {
                    Some(reason) => Some(self.connection_wait(client.proc, connection)?.because(reason)),
                    None => self.stuck_request(client, producer, at, broker),
                };
            }
            Some(BatchWait::Backoff(timer)) => Some(timer),
            None => None,
        };

        let topic = client.metadata.topic_by_name(&at.topic);
        let target = topic.and_then(|topic| client.metadata.leader(topic, at.partition));
        self.pausing(client.proc, &[backoff, client.backoff]).or_else(|| self.misdirected(client, at, target))
    }

    /// Describes a Produce request without a response. If the path is clear, the broker may be holding it for something.
    fn stuck_request(
        &self,
        client: &Connections<'_>,
        producer: &Producer,
        at: &TopicPartition,
        broker: i32,
    ) -> Option<Chain> {
        let waiting = self.waiting_on(client, client.to(broker)?)?;
        if waiting.has_reason() {
            return Some(waiting);
        }

        let verification = || self.unverified(client, producer.config().transactional_id.as_deref()?);
        let held = (self.behind_other_partition(at))
            .or_else(verification)
            .or_else(|| self.slowed(client.proc, at))
            .or_else(|| self.slow_followers(at));
        held.or(Some(waiting))
    }

    /// Describes a `send` that blocks because the producer does not know the partitions of its topic.
    fn no_metadata(&self, client: &Connections<'_>) -> Option<Chain> {
        let topic = &client.metadata.topics().first()?.name;
        let partition = match self.client_of(client.proc).map(|client| &client.kind) {
            Some(ClientKind::Producer { partition, .. }) => *partition,
            _ => None,
        };
        let is_missing = self.partition_count(topic) <= partition.unwrap_or(0);
        let reason = (self.isolated(client))
            .or_else(|| is_missing.then(|| self.missing(topic, partition)))
            .or_else(|| self.uninformed(client));

        let name = self.name(client.proc);
        let text = format!("{name} waits for the metadata of topic {}", self.qualify(topic));
        Some(Chain::new(CauseKind::NoMetadata, text).about(name).because(reason))
    }

    /// Describes an idempotent producer that has no id. Brokers get blocks of ids from the controller.
    pub(super) fn no_producer_id(&self, client: &Connections<'_>) -> Chain {
        let name = self.name(client.proc);
        let no_controller = self.running_brokers().find_map(|broker| self.no_controller_for(broker));
        let chain = Chain::new(CauseKind::NoProducerId, format!("{name} waits for a producer id"));
        chain.about(name).because(no_controller.or_else(|| self.uninformed(client)))
    }

    /// Describes a partition that is healthy, but shares its requests with one that is not. A broker responds to a request
    /// when all of its partitions are done, and handles one request of a connection at a time.
    fn behind_other_partition(&self, at: &TopicPartition) -> Option<Chain> {
        let replicas = self.world.node(self.leader_of(at)?)?.replicas()?;
        let is_held = |it: &TopicPartition| {
            replicas.awaited_follower(&it.topic, it.partition, self.now.mono()).is_some()
        };
        let others = self.partitions_of(&at.topic).filter(|it| it != at).filter(is_held);
        others.take(MAX_OTHER_PARTITIONS).find_map(|it| self.not_committing(&it))
    }

    /// Describes a producer whose last request has timed out, although nothing is in its way now.
    fn short_timeout(&self, proc: ProcId, since: SimTime) -> Option<Chain> {
        let timer = self.past(proc).last_timeout.filter(|it| it.started >= since.mono())?;
        let name = self.name(proc);
        let chain =
            Chain::new(CauseKind::ShortTimeout, format!("{name} gives up before the broker has responded"));
        self.is_recent(SimTime(timer.deadline.0)).then(|| self.client_timer(chain.about(name), proc, timer))
    }

    /// Describes a retriable error with which a healthy leader keeps refusing batches.
    fn repeated_refusal(&self, proc: ProcId, at: &TopicPartition) -> Option<Chain> {
        let error = self.past(proc).error_behind(Some(at), &(self.now..=self.now))?;
        self.refusal(
            proc,
            &FailedBatch { at: self.now, topic: at.topic.clone(), partition: Some(at.partition), error },
        )
    }

    /// Describes messages that wait while their producer gets acknowledgements for those before them.
    pub fn sending_backlog(&self, proc: ProcId) -> Option<Chain> {
        let producer = self.world.client(proc)?.producer()?;
        let name = self.name(proc);

        producer.connections().any(|connection| connection.is_full).then(|| {
            let limit =
                Setting::new("max.in.flight.requests.per.connection", producer.config().max_in_flight);
            let text =
                format!("{name} has more to send than fits into the requests that it may have in flight");
            Chain::new(CauseKind::RequestPace, text).about(name).setting(limit)
        })
    }
}
