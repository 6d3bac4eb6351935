//! Decodes requests, and finds the topics and groups that they concern.
//!
//! A request alone does not always say that. Recent versions name a topic by its id (KIP-516), and a Fetch in a session
//! names only the partitions that have changed (KIP-227).

use std::borrow::Cow;
use std::sync::LazyLock;

use broker_core::api::incoming::BROKER_APIS;
use broker_core::raft::METADATA_TOPIC;
use wire::frame::{RequestHeader, decode_response};
use wire::messages::metadata_response::MetadataResponseBroker;
use wire::messages::{AnyRequest, MetadataRequest, MetadataResponse};
use wire::sorted::{SortedMap, SortedSet};
use wire::{ApiKey, Reader, Rope, Uuid};

use crate::ProcId;

/// FindCoordinator's `key_type` of a group.
pub(super) const GROUP_KEY: i8 = 0;

/// The requests of consumers that only Apache Kafka's brokers serve.
const APACHE_ONLY_APIS: &[ApiKey] = &[
    ApiKey::ShareGroupHeartbeat,
    ApiKey::ShareFetch,
    ApiKey::ShareAcknowledge,
    ApiKey::StreamsGroupHeartbeat,
];

/// Returns the APIs that a client can send to a broker.
pub fn client_apis() -> &'static [ApiKey] {
    static ALL: LazyLock<Vec<ApiKey>> = LazyLock::new(|| [BROKER_APIS, APACHE_ONLY_APIS].concat());
    &ALL
}

/// Returns true if a rule can select the requests of this API by topic.
pub fn names_topic(api: ApiKey) -> bool {
    use ApiKey::*;
    matches!(
        api,
        Produce
            | Fetch
            | ListOffsets
            | Metadata
            | OffsetCommit
            | OffsetFetch
            | OffsetDelete
            | OffsetForLeaderEpoch
            | AddPartitionsToTxn
            | TxnOffsetCommit
            | CreateTopics
            | DeleteTopics
            | CreatePartitions
            | DeleteRecords
            | AlterPartition
            | WriteTxnMarkers
    )
}

/// Returns true if a rule can select the requests of this API by group.
pub fn names_group(api: ApiKey) -> bool {
    use ApiKey::*;
    matches!(
        api,
        OffsetCommit
            | OffsetFetch
            | OffsetDelete
            | FindCoordinator
            | JoinGroup
            | SyncGroup
            | Heartbeat
            | LeaveGroup
            | ConsumerGroupHeartbeat
            | AddOffsetsToTxn
            | TxnOffsetCommit
            | DescribeGroups
            | ConsumerGroupDescribe
            | DeleteGroups
    )
}

/// The part of a request that is needed until its response has passed.
#[derive(Clone, Copy, Debug)]
pub(super) struct Header {
    pub api: ApiKey,
    pub version: i16,
    pub correlation_id: i32,
    /// False for a Produce with acks=0.
    pub has_response: bool,
}

impl Header {
    pub(crate) fn is_answered_by(&self, response: &Rope) -> bool {
        Reader::new(response).i32().is_ok_and(|id| id == self.correlation_id)
    }
}

pub(super) struct Request<'a> {
    pub header: Header,
    /// `None` if it cannot be decoded. A broker still responds to an ApiVersions request of an unknown version.
    pub body: Option<AnyRequest<'a>>,
}

impl<'a> Request<'a> {
    /// Returns `None` if the frame has no header of a known API.
    pub fn decode(frame: &'a Rope) -> Option<Request<'a>> {
        let mut reader = Reader::new(frame);
        let header = RequestHeader::decode(&mut reader).ok()?;
        let (api, version, correlation_id) = (header.key()?, header.api_version, header.correlation_id);
        let body = AnyRequest::decode(api, version, &mut reader).ok();
        let has_response = !matches!(&body, Some(AnyRequest::Produce(produce)) if produce.acks == 0);
        Some(Request { header: Header { api, version, correlation_id, has_response }, body })
    }

    /// Returns the API as which the request counts besides its own. A share consumer that only polls sends no
    /// ShareAcknowledge, and puts its acknowledgements into the next ShareFetch.
    pub fn implied_api(&self) -> Option<ApiKey> {
        let Some(AnyRequest::ShareFetch(fetch)) = &self.body else { return None };
        let mut partitions = fetch.topics.iter().flat_map(|topic| &topic.partitions);
        partitions.any(|it| !it.acknowledgement_batches.is_empty()).then_some(ApiKey::ShareAcknowledge)
    }

    pub fn fetches_metadata_log(&self) -> bool {
        let Some(AnyRequest::Fetch(fetch)) = &self.body else { return false };
        fetch.topics.iter().any(|t| t.topic_id == Uuid::METADATA_TOPIC || t.topic == METADATA_TOPIC)
    }

    /// Returns the member id of a request that only the classic group protocol has.
    pub fn classic_member(&self) -> Option<&str> {
        match self.body.as_ref()? {
            AnyRequest::SyncGroup(r) => Some(&r.member_id),
            AnyRequest::Heartbeat(r) => Some(&r.member_id),
            _ => None,
        }
    }

    /// Returns the topics of a Produce, or the group of a commit or a heartbeat.
    pub fn subjects<'s>(&'s self, topics: &'s Topics) -> Vec<&'s str> {
        match &self.body {
            Some(AnyRequest::Produce(r)) => {
                let names = r
                    .topic_data
                    .iter()
                    .map(|t| topics.names.get(&t.topic_id).map_or(&*t.name, String::as_str));
                names.filter(|name| !name.is_empty()).collect()
            }
            Some(AnyRequest::OffsetCommit(r)) => vec![&*r.group_id],
            Some(AnyRequest::TxnOffsetCommit(r)) => vec![&*r.group_id],
            Some(AnyRequest::Heartbeat(r)) => vec![&*r.group_id],
            Some(AnyRequest::ConsumerGroupHeartbeat(r)) => vec![&*r.group_id],
            _ => Vec::new(),
        }
    }

    pub fn has_topic(&self, topic: &str, topics: &Topics, session: &FetchSession) -> bool {
        let is =
            |name: &str, id: Uuid| name == topic || topics.names.get(&id).is_some_and(|name| name == topic);
        let Some(body) = &self.body else { return false };
        match body {
            AnyRequest::Produce(r) => r.topic_data.iter().any(|t| is(&t.name, t.topic_id)),
            AnyRequest::Fetch(_) => session.topics.keys().any(|(name, id)| is(name, *id)),
            AnyRequest::ListOffsets(r) => r.topics.iter().any(|t| t.name == topic),
            AnyRequest::Metadata(r) => {
                r.topics.iter().flatten().any(|t| is(t.name.as_deref().unwrap_or_default(), t.topic_id))
            }
            AnyRequest::OffsetCommit(r) => r.topics.iter().any(|t| is(&t.name, t.topic_id)),
            AnyRequest::OffsetFetch(r) => {
                let mut of_groups = r.groups.iter().flat_map(|group| group.topics.iter().flatten());
                r.topics.iter().flatten().any(|t| t.name == topic)
                    || of_groups.any(|t| is(&t.name, t.topic_id))
            }
            AnyRequest::OffsetDelete(r) => r.topics.iter().any(|t| t.name == topic),
            AnyRequest::OffsetForLeaderEpoch(r) => r.topics.iter().any(|t| t.topic == topic),
            AnyRequest::AddPartitionsToTxn(r) => {
                let batched = r.transactions.iter().flat_map(|transaction| &transaction.topics);
                r.v3_and_below_topics.iter().chain(batched).any(|t| t.name == topic)
            }
            AnyRequest::TxnOffsetCommit(r) => r.topics.iter().any(|t| is(&t.name, t.topic_id)),
            AnyRequest::CreateTopics(r) => r.topics.iter().any(|t| t.name == topic),
            AnyRequest::DeleteTopics(r) => {
                r.topic_names.iter().any(|name| name == topic)
                    || r.topics.iter().any(|t| is(t.name.as_deref().unwrap_or_default(), t.topic_id))
            }
            AnyRequest::CreatePartitions(r) => r.topics.iter().any(|t| t.name == topic),
            AnyRequest::DeleteRecords(r) => r.topics.iter().any(|t| t.name == topic),
            AnyRequest::AlterPartition(r) => r.topics.iter().any(|t| is("", t.topic_id)),
            AnyRequest::WriteTxnMarkers(r) => {
                r.markers.iter().flat_map(|marker| &marker.topics).any(|t| t.name == topic)
            }
            _ => false,
        }
    }

    pub(crate) fn has_group(&self, group: &str) -> bool {
        let among = |ids: &[Cow<'_, str>]| ids.iter().any(|id| id == group);
        let Some(body) = &self.body else { return false };
        match body {
            AnyRequest::OffsetCommit(r) => r.group_id == group,
            AnyRequest::OffsetFetch(r) => r.group_id == group || r.groups.iter().any(|g| g.group_id == group),
            AnyRequest::OffsetDelete(r) => r.group_id == group,
            AnyRequest::FindCoordinator(r) => {
                r.key_type == GROUP_KEY && (r.key == group || among(&r.coordinator_keys))
            }
            AnyRequest::JoinGroup(r) => r.group_id == group,
            AnyRequest::SyncGroup(r) => r.group_id == group,
            AnyRequest::Heartbeat(r) => r.group_id == group,
            AnyRequest::LeaveGroup(r) => r.group_id == group,
            AnyRequest::ConsumerGroupHeartbeat(r) => r.group_id == group,
            AnyRequest::AddOffsetsToTxn(r) => r.group_id == group,
            AnyRequest::TxnOffsetCommit(r) => r.group_id == group,
            AnyRequest::DescribeGroups(r) => among(&r.groups),
            AnyRequest::ConsumerGroupDescribe(r) => among(&r.group_ids),
            AnyRequest::DeleteGroups(r) => among(&r.groups_names),
            _ => false,
        }
    }
}

/// The partitions that the last Fetch of a connection asked for, including those that its session implies.
#[derive(Clone, Debug, Default)]
pub(super) struct FetchSession {
    /// By name and id, of which a request has one.
    pub topics: SortedMap<(String, Uuid), SortedSet<i32>>,
    /// The epoch of the next Fetch, if all requests of the session have passed so far.
    next_epoch: Option<i32>,
}

impl FetchSession {
    /// Returns true if `topics` is complete.
    pub fn is_known(&self) -> bool {
        self.next_epoch.is_some()
    }

    pub fn update(&mut self, request: &Request<'_>) {
        let Some(AnyRequest::Fetch(fetch)) = &request.body else { return };
        if fetch.session_epoch <= 0 {
            self.topics.clear();
            self.next_epoch = Some(1);
        } else {
            let expected = self.next_epoch.filter(|epoch| *epoch == fetch.session_epoch);
            self.next_epoch = expected.map(|epoch| epoch.checked_add(1).unwrap_or(1));
        }
        for topic in &fetch.topics {
            let partitions = self.topics.get_or_default((topic.topic.to_string(), topic.topic_id));
            partitions.extend(topic.partitions.iter().map(|partition| partition.partition));
        }
        for topic in &fetch.forgotten_topics_data {
            if let Some(partitions) = self.topics.get_mut(&(topic.topic.to_string(), topic.topic_id)) {
                partitions.retain(|partition| !topic.partitions.contains(partition));
            }
        }
        self.topics.retain(|_, partitions| !partitions.is_empty());
    }
}

/// Data from Metadata responses. A client cannot use a topic id before one of them has carried it.
#[derive(Clone, Debug, Default)]
pub(super) struct Topics {
    pub names: SortedMap<Uuid, String>,
    /// The last response to each client, without its topics. Clients may know a broker under different addresses.
    clusters: SortedMap<ProcId, MetadataResponse<'static>>,
    /// The same for the clients to which no response has passed.
    default_cluster: Option<MetadataResponse<'static>>,
}

impl Topics {
    pub fn learn(&mut self, client: ProcId, version: i16, frame: &Rope) {
        let Ok((_, response)) = decode_response::<MetadataRequest<'_>>(frame, version) else { return };
        let cluster = self.learn_names(&response);
        self.clusters.insert(client, cluster);
    }

    pub(crate) fn learn_for_all(&mut self, response: &MetadataResponse<'_>) {
        self.default_cluster = Some(self.learn_names(response));
    }

    /// Stores the names of the topics, and returns the rest of the response.
    fn learn_names(&mut self, response: &MetadataResponse<'_>) -> MetadataResponse<'static> {
        for topic in response.topics.iter().filter(|topic| topic.topic_id != Uuid::ZERO) {
            if let Some(name) = &topic.name {
                self.names.insert(topic.topic_id, name.to_string());
            }
        }
        let brokers = response.brokers.iter().map(|broker| MetadataResponseBroker {
            node_id: broker.node_id,
            host: owned(&broker.host),
            port: broker.port,
            rack: broker.rack.as_deref().map(owned),
        });
        MetadataResponse {
            brokers: brokers.collect(),
            cluster_id: response.cluster_id.as_deref().map(owned),
            controller_id: response.controller_id,
            ..MetadataResponse::default()
        }
    }

    pub(crate) fn cluster_seen_by(&self, client: ProcId) -> Option<&MetadataResponse<'static>> {
        self.clusters.get(&client).or(self.default_cluster.as_ref())
    }
}

fn owned(text: &str) -> Cow<'static, str> {
    Cow::Owned(text.to_owned())
}
