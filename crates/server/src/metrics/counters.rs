//! Counters of a running node: requests, messages, bytes and ISR changes.
//!
//! Messages and ISR changes come from the node's events. Requests and bytes are parsed from the frames of
//! accepted connections, each of which has one request in progress at a time.

use std::collections::BTreeMap;
use std::sync::Arc;

use broker_core::event::Event;
use broker_core::metadata::MetadataImage;
use wire::frame::{RequestHeader, decode_response};
use wire::messages::{FetchRequest, ProduceRequest};
use wire::sans_io::ConnId;
use wire::{ApiKey, ErrorCode, Message, Reader, Rope, Uuid};

use super::Sample;

/// `BrokerTopicMetrics` of one topic, or of all topics together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct TopicCounters {
    messages_in: i64,
    bytes_in: i64,
    bytes_out: i64,
    replication_bytes_out: i64,
    produce_requests: i64,
    fetch_requests: i64,
    failed_produce_requests: i64,
    failed_fetch_requests: i64,
}

impl TopicCounters {
    fn samples(&self) -> [Sample; 8] {
        [
            Sample::new("kafka_server_brokertopicmetrics_messagesin_total", self.messages_in),
            Sample::new("kafka_server_brokertopicmetrics_bytesin_total", self.bytes_in),
            Sample::new("kafka_server_brokertopicmetrics_bytesout_total", self.bytes_out),
            Sample::new(
                "kafka_server_brokertopicmetrics_replicationbytesout_total",
                self.replication_bytes_out,
            ),
            Sample::new("kafka_server_brokertopicmetrics_totalproducerequests_total", self.produce_requests),
            Sample::new("kafka_server_brokertopicmetrics_totalfetchrequests_total", self.fetch_requests),
            Sample::new(
                "kafka_server_brokertopicmetrics_failedproducerequests_total",
                self.failed_produce_requests,
            ),
            Sample::new(
                "kafka_server_brokertopicmetrics_failedfetchrequests_total",
                self.failed_fetch_requests,
            ),
        ]
    }
}

/// A request that awaits its response.
#[derive(Debug)]
enum Pending {
    /// With the size of each partition's records.
    Produce {
        version: i16,
        bytes: Vec<(Arc<str>, i32, i64)>,
    },
    Fetch {
        version: i16,
        follower: bool,
    },
}

/// Counters since the node was started.
#[derive(Debug, Default)]
pub(crate) struct Counters {
    all: TopicCounters,
    topics: BTreeMap<Arc<str>, TopicCounters>,
    /// Keyed by Kafka's request name and version.
    requests: BTreeMap<(&'static str, i16), i64>,
    isr_shrinks: i64,
    isr_expands: i64,
    /// Accepted connections, with their pending requests.
    conns: BTreeMap<ConnId, Option<Pending>>,
}

impl Counters {
    fn count(&mut self, topic: &Arc<str>, change: impl Fn(&mut TopicCounters)) {
        change(&mut self.all);
        match self.topics.get_mut(topic) {
            Some(known) => change(known),
            None => change(self.topics.entry(topic.clone()).or_default()),
        }
    }

    pub(crate) fn on_accepted(&mut self, conn: ConnId) {
        self.conns.insert(conn, None);
    }

    pub(crate) fn on_closed(&mut self, conn: ConnId) {
        self.conns.remove(&conn);
    }

    /// Counts an event of the node.
    pub(crate) fn event(&mut self, event: &Event) {
        match event {
            Event::RecordsAppended { partition, base_offset, log_end_offset, as_leader: true, .. } => {
                let count = log_end_offset - base_offset;
                self.count(&partition.topic, |topic| topic.messages_in += count);
            }
            Event::IsrShrunk { .. } => self.isr_shrinks += 1,
            Event::IsrExpanded { .. } => self.isr_expands += 1,
            _ => {}
        }
    }

    /// Counts a received frame if it is a request, that is, on an accepted connection.
    pub(crate) fn on_frame_received(&mut self, conn: ConnId, frame: &Rope, image: &MetadataImage) {
        if !self.conns.contains_key(&conn) {
            return;
        }
        let mut reader = Reader::new(frame);
        let Ok(header) = RequestHeader::decode(&mut reader) else { return };
        // The node itself handles unknown API keys.
        let Some(key) = header.key() else { return };
        let version = header.api_version;
        *self.requests.entry((key.name(), version)).or_default() += 1;
        let pending = match key {
            ApiKey::Produce => self.on_produce_request(&mut reader, version, image),
            ApiKey::Fetch => {
                let Ok(fetch) = FetchRequest::decode(&mut reader, version) else { return };
                let follower = fetch.replica_id.max(fetch.replica_state.replica_id) >= 0;
                let name = if follower { "FetchFollower" } else { "FetchConsumer" };
                *self.requests.entry((name, version)).or_default() += 1;
                Some(Pending::Fetch { version, follower })
            }
            _ => None,
        };
        self.conns.insert(conn, pending);
    }

    fn on_produce_request(
        &mut self,
        reader: &mut Reader<'_>,
        version: i16,
        image: &MetadataImage,
    ) -> Option<Pending> {
        let request = ProduceRequest::decode(reader, version).ok()?;
        let mut bytes = Vec::new();
        for topic in &request.topic_data {
            let Some(name) = topic_name(image, &topic.name, topic.topic_id) else { continue };
            for partition in &topic.partition_data {
                let size = partition.records.as_ref().map_or(0, Rope::len) as i64;
                bytes.push((name.clone(), partition.index, size));
            }
        }
        for (name, _, size) in &bytes {
            // With acks=0 there is no response, so the bytes are counted now.
            let bytes_in = if request.acks == 0 { *size } else { 0 };
            self.count(name, |topic| {
                topic.produce_requests += 1;
                topic.bytes_in += bytes_in;
            });
        }
        (request.acks != 0).then_some(Pending::Produce { version, bytes })
    }

    /// Counts a sent frame, including its size prefix, if it is the response to a pending request.
    pub(crate) fn on_frame_sent(&mut self, conn: ConnId, frame: &Rope, image: &MetadataImage) {
        let Some(pending) = self.conns.get_mut(&conn).and_then(Option::take) else { return };
        let frame = frame.slice(4, frame.len().saturating_sub(4));
        match pending {
            Pending::Produce { version, bytes } => self.on_produce_response(&frame, version, &bytes, image),
            Pending::Fetch { version, follower } => self.on_fetch_response(&frame, version, follower, image),
        }
    }

    fn on_produce_response(
        &mut self,
        frame: &Rope,
        version: i16,
        bytes: &[(Arc<str>, i32, i64)],
        image: &MetadataImage,
    ) {
        let Ok((_, response)) = decode_response::<ProduceRequest<'_>>(frame, version) else { return };
        for topic in &response.responses {
            let Some(name) = topic_name(image, &topic.name, topic.topic_id) else { continue };
            for partition in &topic.partition_responses {
                let sent = bytes.iter().find(|(topic, at, _)| *topic == name && *at == partition.index);
                let size = sent.map_or(0, |(_, _, size)| *size);
                self.count(&name, |topic| match ErrorCode(partition.error_code) {
                    ErrorCode::NONE => topic.bytes_in += size,
                    _ => topic.failed_produce_requests += 1,
                });
            }
        }
    }

    fn on_fetch_response(&mut self, frame: &Rope, version: i16, follower: bool, image: &MetadataImage) {
        let Ok((_, response)) = decode_response::<FetchRequest<'_>>(frame, version) else { return };
        for topic in &response.responses {
            let Some(name) = topic_name(image, &topic.topic, topic.topic_id) else { continue };
            for partition in &topic.partitions {
                let size = partition.records.as_ref().map_or(0, Rope::len) as i64;
                let failed = i64::from(ErrorCode(partition.error_code) != ErrorCode::NONE);
                self.count(&name, |topic| {
                    topic.fetch_requests += 1;
                    topic.failed_fetch_requests += failed;
                    let out = if follower { &mut topic.replication_bytes_out } else { &mut topic.bytes_out };
                    *out += size;
                });
            }
        }
    }

    pub(crate) fn samples(&self) -> Vec<Sample> {
        let mut samples = self.all.samples().to_vec();
        for (name, topic) in &self.topics {
            samples.extend(topic.samples().map(|sample| sample.with("topic", name)));
        }
        for ((request, version), count) in &self.requests {
            let sample = Sample::new("kafka_network_requestmetrics_requests_total", *count);
            samples.push(sample.with("request", request).with("version", version));
        }
        samples.push(Sample::new("kafka_server_replicamanager_isrshrinks_total", self.isr_shrinks));
        samples.push(Sample::new("kafka_server_replicamanager_isrexpands_total", self.isr_expands));
        samples
    }
}

/// Resolves a topic's name; newer versions carry only its id.
fn topic_name(image: &MetadataImage, name: &str, id: Uuid) -> Option<Arc<str>> {
    let topic = if name.is_empty() { image.topics.topic(id) } else { image.topics.topic_named(name) };
    topic.map(|topic| topic.name.clone())
}
