//! Counters of a running node: requests, messages, bytes, ISR changes and elections.
//!
//! Each counts what Kafka's metric of that name counts (`ReplicaManager`, `BrokerTopicStats`). Appends and their failures
//! come from the node's events. Requests and fetched bytes are parsed from the frames of accepted connections, each of
//! which has one request in progress at a time.
//!
//! Unlike in Kafka, incoming messages and bytes are counted as they are stored: recompressed, and without duplicates.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use broker_core::config::NodeConfig;
use broker_core::event::Event;
use broker_core::metadata::MetadataImage;
use wire::frame::{RequestHeader, decode_response};
use wire::messages::{FetchRequest, ProduceRequest};
use wire::sans_io::ConnId;
use wire::{ApiKey, ErrorCode, Message, Reader, Rope, Uuid};

use super::Sample;

/// Errors of an append that Kafka expects, and so does not count as failures (`ReplicaManager.appendToLocalLog`).
const EXPECTED_PRODUCE_ERRORS: [ErrorCode; 9] = [
    ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
    ErrorCode::UNKNOWN_TOPIC_ID,
    ErrorCode::NOT_LEADER_OR_FOLLOWER,
    ErrorCode::MESSAGE_TOO_LARGE,
    ErrorCode::RECORD_LIST_TOO_LARGE,
    ErrorCode::CORRUPT_MESSAGE,
    ErrorCode::KAFKA_STORAGE_ERROR,
    ErrorCode::INVALID_TOPIC_EXCEPTION,
    ErrorCode::INVALID_REQUIRED_ACKS,
];

/// The same for a read (`ReplicaManager.readFromLog`).
const EXPECTED_FETCH_ERRORS: [ErrorCode; 9] = [
    ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
    ErrorCode::UNKNOWN_TOPIC_ID,
    ErrorCode::NOT_LEADER_OR_FOLLOWER,
    ErrorCode::UNKNOWN_LEADER_EPOCH,
    ErrorCode::FENCED_LEADER_EPOCH,
    ErrorCode::REPLICA_NOT_AVAILABLE,
    ErrorCode::KAFKA_STORAGE_ERROR,
    ErrorCode::INCONSISTENT_TOPIC_ID,
    ErrorCode::OFFSET_OUT_OF_RANGE,
];

/// `BrokerTopicMetrics` of one topic, or of all topics together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct TopicCounters {
    /// Tells a topic from a later one of the same name. `None` until a request names the topic.
    topic_id: Option<Uuid>,
    messages_in: i64,
    bytes_in: i64,
    bytes_out: i64,
    produce_requests: i64,
    fetch_requests: i64,
    failed_produce_requests: i64,
    failed_fetch_requests: i64,
}

impl TopicCounters {
    fn samples(&self) -> [Sample; 7] {
        [
            ("kafka_server_brokertopicmetrics_messagesin_total", self.messages_in),
            ("kafka_server_brokertopicmetrics_bytesin_total", self.bytes_in),
            ("kafka_server_brokertopicmetrics_bytesout_total", self.bytes_out),
            ("kafka_server_brokertopicmetrics_totalproducerequests_total", self.produce_requests),
            ("kafka_server_brokertopicmetrics_totalfetchrequests_total", self.fetch_requests),
            ("kafka_server_brokertopicmetrics_failedproducerequests_total", self.failed_produce_requests),
            ("kafka_server_brokertopicmetrics_failedfetchrequests_total", self.failed_fetch_requests),
        ]
        .map(|(name, value)| Sample::new(name, value))
    }
}

/// The `BrokerTopicMetrics` of a broker.
#[derive(Debug, Default)]
struct TopicStats {
    all: TopicCounters,
    topics: BTreeMap<Arc<str>, TopicCounters>,
    /// Kafka has these two only for all topics together.
    replication_bytes_in: i64,
    replication_bytes_out: i64,
    /// The metadata offset at which deleted topics were last removed.
    metadata_offset: i64,
}

impl TopicStats {
    fn count(&mut self, topic: &Arc<str>, change: impl Fn(&mut TopicCounters)) {
        change(&mut self.all);
        match self.topics.get_mut(topic) {
            Some(known) => change(known),
            None => change(self.topics.entry(topic.clone()).or_default()),
        }
    }

    /// Counts a request, and records which topic of this name the counters belong to.
    fn count_request(
        &mut self,
        topic: &Arc<str>,
        image: &MetadataImage,
        change: impl Fn(&mut TopicCounters),
    ) {
        self.count(topic, change);
        if let Some(known) = self.topics.get_mut(topic).filter(|known| known.topic_id.is_none()) {
            known.topic_id = image.topics.id_of(topic);
        }
    }

    fn remove_deleted(&mut self, image: &MetadataImage) {
        if std::mem::replace(&mut self.metadata_offset, image.offset) != image.offset {
            self.topics.retain(|name, topic| {
                image.topics.id_of(name).is_some_and(|id| topic.topic_id.is_none_or(|known| known == id))
            });
        }
    }
}

/// The fetches of one connection.
#[derive(Debug, Default)]
struct Fetches {
    /// The partitions of the fetch session. An incremental request lists only changes, but Kafka counts them all. Clients
    /// begin a new session with each connection.
    session: BTreeMap<Arc<str>, BTreeSet<i32>>,
    pending: Option<PendingFetch>,
}

#[derive(Debug)]
struct PendingFetch {
    version: i16,
    follower: bool,
}

impl Fetches {
    fn update_session(&mut self, request: &FetchRequest<'_>, image: &MetadataImage) {
        if request.session_epoch <= 0 {
            self.session.clear();
        }
        for topic in &request.topics {
            let Some(name) = topic_name(image, &topic.topic, topic.topic_id) else { continue };
            let Some(known) = image.topics.topic_named(&name) else { continue };
            let requested = topic.partitions.iter().map(|p| p.partition);
            self.session
                .entry(name)
                .or_default()
                .extend(requested.filter(|p| known.partitions.get(p).is_some()));
        }
        for topic in &request.forgotten_topics_data {
            let Some(name) = topic_name(image, &topic.topic, topic.topic_id) else { continue };
            let Some(partitions) = self.session.get_mut(&name) else { continue };
            for forgotten in &topic.partitions {
                partitions.remove(forgotten);
            }
        }
        self.session.retain(|name, partitions| !partitions.is_empty() && image.topics.id_of(name).is_some());
    }
}

/// Counters since the node was started.
#[derive(Debug, Default)]
pub(crate) struct Counters {
    stats: TopicStats,
    /// Keyed by Kafka's request name and version.
    requests: BTreeMap<(&'static str, i16), i64>,
    isr_shrinks: i64,
    isr_expands: i64,
    unclean_elections: i64,
    /// Accepted connections.
    conns: BTreeMap<ConnId, Fetches>,
}

impl Counters {
    pub(crate) fn on_accepted(&mut self, conn: ConnId) {
        self.conns.insert(conn, Fetches::default());
    }

    pub(crate) fn on_closed(&mut self, conn: ConnId) {
        self.conns.remove(&conn);
    }

    /// Counts an event of the node.
    pub(crate) fn event(&mut self, event: &Event) {
        match event {
            Event::RecordsAppended { partition, base_offset, log_end_offset, as_leader, batches, .. } => {
                let bytes: i64 = batches.iter().map(|batch| i64::from(batch.size)).sum();
                if !as_leader {
                    self.stats.replication_bytes_in += bytes;
                    return;
                }
                // Coordinators append without a Produce request, and Kafka counts their appends as such.
                let is_internal = is_internal(&partition.topic);
                self.stats.count(&partition.topic, |topic| {
                    topic.messages_in += log_end_offset - base_offset;
                    topic.bytes_in += bytes;
                    topic.produce_requests += i64::from(is_internal);
                });
            }
            Event::TransactionMarkerAppended { partition, .. } if !is_internal(&partition.topic) => {
                self.stats.count(&partition.topic, |topic| topic.produce_requests += 1);
            }
            Event::ProduceRefused { partition, error } if !EXPECTED_PRODUCE_ERRORS.contains(error) => {
                self.stats.count(&partition.topic, |topic| topic.failed_produce_requests += 1);
            }
            Event::IsrShrunk { .. } => self.isr_shrinks += 1,
            Event::IsrExpanded { .. } => self.isr_expands += 1,
            Event::PartitionChanged { before: Some(before), after, .. } => {
                let was_eligible = before.isr.contains(&after.leader) || before.elr.contains(&after.leader);
                self.unclean_elections += i64::from(after.leader >= 0 && !was_eligible);
            }
            _ => {}
        }
    }

    /// Counts a received frame if it is a request, that is, on an accepted connection.
    pub(crate) fn on_frame_received(&mut self, conn: ConnId, frame: &Rope, image: &MetadataImage) {
        self.stats.remove_deleted(image);
        let Some(fetches) = self.conns.get_mut(&conn) else { return };
        let mut reader = Reader::new(frame);
        let Ok(header) = RequestHeader::decode(&mut reader) else { return };
        // The node itself handles unknown API keys.
        let Some(key) = header.key() else { return };
        let version = header.api_version;
        *self.requests.entry((key.name(), version)).or_default() += 1;
        match key {
            ApiKey::Produce => {
                let Ok(request) = ProduceRequest::decode(&mut reader, version) else { return };
                for topic in &request.topic_data {
                    let Some(name) = topic_name(image, &topic.name, topic.topic_id) else { continue };
                    let partitions = topic.partition_data.len() as i64;
                    self.stats.count_request(&name, image, |topic| topic.produce_requests += partitions);
                }
            }
            ApiKey::Fetch => {
                let Ok(request) = FetchRequest::decode(&mut reader, version) else { return };
                let follower = request.replica_id.max(request.replica_state.replica_id) >= 0;
                let name = if follower { "FetchFollower" } else { "FetchConsumer" };
                *self.requests.entry((name, version)).or_default() += 1;
                fetches.update_session(&request, image);
                for (name, partitions) in &fetches.session {
                    self.stats
                        .count_request(name, image, |topic| topic.fetch_requests += partitions.len() as i64);
                }
                fetches.pending = Some(PendingFetch { version, follower });
            }
            _ => {}
        }
    }

    /// Counts a sent frame, including its size prefix, if it is the response to a fetch.
    pub(crate) fn on_frame_sent(&mut self, conn: ConnId, frame: &Rope, image: &MetadataImage) {
        let Some(fetch) = self.conns.get_mut(&conn).and_then(|fetches| fetches.pending.take()) else {
            return;
        };
        let frame = frame.slice(4, frame.len().saturating_sub(4));
        let Ok((_, response)) = decode_response::<FetchRequest<'_>>(&frame, fetch.version) else { return };
        for topic in &response.responses {
            let Some(name) = topic_name(image, &topic.topic, topic.topic_id) else { continue };
            for partition in &topic.partitions {
                let size = partition.records.as_ref().map_or(0, Rope::len) as i64;
                let error = ErrorCode(partition.error_code);
                if error != ErrorCode::NONE && !EXPECTED_FETCH_ERRORS.contains(&error) {
                    self.stats.count(&name, |topic| topic.failed_fetch_requests += 1);
                } else if fetch.follower {
                    self.stats.replication_bytes_out += size;
                } else {
                    self.stats.count(&name, |topic| topic.bytes_out += size);
                }
            }
        }
    }

    /// Returns the counters of the node's roles.
    pub(crate) fn samples(&self, config: &NodeConfig, image: &MetadataImage) -> Vec<Sample> {
        let mut samples = Vec::new();
        for ((request, version), count) in &self.requests {
            let sample = Sample::new("kafka_network_requestmetrics_requests_total", *count);
            samples.push(sample.with("request", request).with("version", version));
        }
        if config.roles.controller {
            let name = "kafka_controller_controllerstats_uncleanleaderelections_total";
            samples.push(Sample::new(name, self.unclean_elections));
        }
        if !config.roles.broker {
            return samples;
        }
        let totals = [
            ("kafka_server_brokertopicmetrics_replicationbytesin_total", self.stats.replication_bytes_in),
            ("kafka_server_brokertopicmetrics_replicationbytesout_total", self.stats.replication_bytes_out),
            ("kafka_server_replicamanager_isrshrinks_total", self.isr_shrinks),
            ("kafka_server_replicamanager_isrexpands_total", self.isr_expands),
        ];
        samples.extend(totals.map(|(name, value)| Sample::new(name, value)));
        samples.extend(self.stats.all.samples());
        for (name, counters) in &self.stats.topics {
            // A topic's metrics go with its last replica on this broker (`ReplicaManager.maybeRemoveTopicMetrics`).
            let topic = image.topics.topic_named(name);
            let is_hosted = topic.is_some_and(|topic| {
                topic.partitions.values().any(|partition| partition.replicas.contains(&config.node_id))
            });
            if is_hosted && counters.topic_id.is_none_or(|id| Some(id) == image.topics.id_of(name)) {
                samples.extend(counters.samples().map(|sample| sample.with("topic", name)));
            }
        }
        samples
    }
}

fn is_internal(topic: &str) -> bool {
    matches!(topic, "__consumer_offsets" | "__transaction_state")
}

/// Resolves a topic's name; newer versions carry only its id.
fn topic_name(image: &MetadataImage, name: &str, id: Uuid) -> Option<Arc<str>> {
    let topic = if name.is_empty() { image.topics.topic(id) } else { image.topics.topic_named(name) };
    topic.map(|topic| topic.name.clone())
}

#[cfg(test)]
mod tests;
