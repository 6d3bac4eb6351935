//! Metadata (API key 3): broker endpoints and partition leaders.

use alloc::borrow::Cow;
use alloc::vec::Vec;

use wire::Uuid;
use wire::error::ErrorCode;
use wire::messages::metadata_response::{
    MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use wire::messages::{MetadataRequest, MetadataResponse};
use wire::sorted::SortedSet;
use wire::topic_name::{self, is_internal};

use super::{CLUSTER_OPERATIONS, TOPIC_OPERATIONS, View};
use crate::access::NO_OPERATIONS;
use crate::metadata::{BrokerRegistration, PartitionRegistration, TopicImage};

/// A Metadata response, with the topics to auto-create.
pub struct MetadataResult<'a> {
    pub response: MetadataResponse<'a>,
    /// Valid names of requested topics that do not exist. Empty unless the client allows auto-creation.
    pub missing: Vec<Cow<'a, str>>,
}

/// Handles a Metadata request. `random` selects the broker that is reported as the controller.
pub fn handle<'a>(
    view: View<'a>,
    version: i16,
    request: &'a MetadataRequest<'a>,
    random: u32,
) -> MetadataResult<'a> {
    let mut result = MetadataResult {
        response: MetadataResponse {
            cluster_id: Some(view.cluster_id.into()),
            controller_id: view.random_alive_broker(random),
            brokers: brokers(view),
            ..MetadataResponse::default()
        },
        missing: Vec::new(),
    };
    if let Some(invalid) = invalid_request_errors(version, request) {
        result.response.topics = invalid;
        return result;
    }
    // Version 0 has no null array, so an empty list requests all topics.
    let requested = request.topics.as_deref().filter(|t| version > 0 || !t.is_empty());
    result.response.topics = match requested {
        None => view.image.topics.iter_by_name().map(|t| topic(view, version, t)).collect(),
        Some(topics) => {
            let ids: SortedSet<Uuid> = topics.iter().map(|t| t.topic_id).filter(|id| !id.is_zero()).collect();
            if ids.is_empty() {
                topics_by_name(view, version, request, &mut result.missing)
            } else {
                ids.into_iter().map(|id| topic_by_id(view, version, id)).collect()
            }
        }
    };
    if request.include_topic_authorized_operations && version >= 8 {
        for topic in &mut result.response.topics {
            topic.topic_authorized_operations = TOPIC_OPERATIONS;
        }
    }
    if request.include_cluster_authorized_operations && (8..=10).contains(&version) {
        result.response.cluster_authorized_operations = CLUSTER_OPERATIONS;
    }
    result
}

/// Before version 12, topics may only be requested by name. Returns an error for every topic if the request
/// violates this.
pub(crate) fn invalid_request_errors<'a>(
    version: i16,
    request: &MetadataRequest<'a>,
) -> Option<Vec<MetadataResponseTopic<'a>>> {
    let topics = request.topics.as_deref().filter(|_| version < 12)?;
    let is_invalid = |t: &wire::messages::metadata_request::MetadataRequestTopic<'_>| {
        t.name.is_none() || !t.topic_id.is_zero()
    };
    topics.iter().any(is_invalid).then(|| {
        let error = |t: &wire::messages::metadata_request::MetadataRequestTopic<'a>| MetadataResponseTopic {
            error_code: ErrorCode::INVALID_REQUEST.0,
            name: Some(t.name.clone().unwrap_or_default()),
            topic_id: t.topic_id,
            ..MetadataResponseTopic::default()
        };
        topics.iter().map(error).collect()
    })
}

fn topics_by_name<'a>(
    view: View<'a>,
    version: i16,
    request: &'a MetadataRequest<'a>,
    missing: &mut Vec<Cow<'a, str>>,
) -> Vec<MetadataResponseTopic<'a>> {
    let topics = request.topics.as_deref().unwrap_or_default();
    let names: SortedSet<&str> = topics.iter().filter_map(|t| t.name.as_deref()).collect();
    let (existing, absent): (Vec<_>, Vec<_>) =
        names.into_iter().partition(|name| view.image.topics.topic_named(name).is_some());
    let mut found: Vec<MetadataResponseTopic<'a>> = existing
        .into_iter()
        .filter_map(|name| view.image.topics.topic_named(name))
        .map(|t| topic(view, version, t))
        .collect();
    for name in absent {
        let valid = topic_name::is_valid(name);
        let error =
            if valid { ErrorCode::UNKNOWN_TOPIC_OR_PARTITION } else { ErrorCode::INVALID_TOPIC_EXCEPTION };
        if valid && request.allow_auto_topic_creation {
            missing.push(Cow::Borrowed(name));
        }
        found.push(MetadataResponseTopic {
            error_code: error.0,
            name: Some(Cow::Borrowed(name)),
            is_internal: is_internal(name),
            ..MetadataResponseTopic::default()
        });
    }
    found
}

fn topic_by_id(view: View<'_>, version: i16, id: Uuid) -> MetadataResponseTopic<'_> {
    match view.image.topics.topic(id) {
        Some(found) => topic(view, version, found),
        None => MetadataResponseTopic {
            error_code: ErrorCode::UNKNOWN_TOPIC_ID.0,
            name: None,
            topic_id: id,
            ..MetadataResponseTopic::default()
        },
    }
}

fn brokers(view: View<'_>) -> Vec<MetadataResponseBroker<'_>> {
    let name = view.listener;
    let alive = view.image.brokers.values().filter(|b| !b.fenced);
    alive
        .filter_map(|broker| {
            let endpoint = broker.listener(name)?;
            Some(MetadataResponseBroker {
                node_id: broker.id,
                host: (&*endpoint.host).into(),
                port: i32::from(endpoint.port),
                rack: broker.rack.as_deref().map(Cow::Borrowed),
            })
        })
        .collect()
}

fn topic<'a>(view: View<'a>, version: i16, topic: &'a TopicImage) -> MetadataResponseTopic<'a> {
    MetadataResponseTopic {
        error_code: ErrorCode::NONE.0,
        name: Some((&*topic.name).into()),
        topic_id: topic.id,
        is_internal: is_internal(&topic.name),
        partitions: topic.partitions.iter().map(|(&i, p)| partition(view, version, i, p)).collect(),
        topic_authorized_operations: NO_OPERATIONS,
    }
}

fn partition(
    view: View<'_>,
    version: i16,
    index: i32,
    partition: &PartitionRegistration,
) -> MetadataResponsePartition {
    let name = view.listener;
    let alive = |id: i32| view.image.broker(id).is_some_and(|b| !b.fenced && b.listener(name).is_some());
    // Version 0 omits unavailable replicas and reports REPLICA_NOT_AVAILABLE.
    let visible =
        |ids: &[i32]| ids.iter().copied().filter(|&id| version > 0 || alive(id)).collect::<Vec<_>>();
    let (replicas, isr) = (visible(&partition.replicas), visible(&partition.isr));
    let leader = view.image.broker(partition.leader);
    let error = match leader {
        None => ErrorCode::LEADER_NOT_AVAILABLE,
        Some(leader) if leader.listener(name).is_none() && version >= 6 => ErrorCode::LISTENER_NOT_FOUND,
        Some(leader) if leader.listener(name).is_none() => ErrorCode::LEADER_NOT_AVAILABLE,
        Some(_) if replicas.len() < partition.replicas.len() || isr.len() < partition.isr.len() => {
            ErrorCode::REPLICA_NOT_AVAILABLE
        }
        Some(_) => ErrorCode::NONE,
    };
    let reachable = leader.is_some_and(|l| l.listener(name).is_some());
    MetadataResponsePartition {
        error_code: error.0,
        partition_index: index,
        leader_id: if reachable { partition.leader } else { -1 },
        leader_epoch: partition.leader_epoch,
        replica_nodes: replicas,
        isr_nodes: isr,
        offline_replicas: offline_replicas(view, partition),
    }
}

/// Returns the replicas whose broker is unregistered, fenced or lacks the listener, or whose log directory
/// has failed.
pub(super) fn offline_replicas(view: View<'_>, partition: &PartitionRegistration) -> Vec<i32> {
    let name = view.listener;
    let online = |id: i32, broker: &BrokerRegistration| {
        !broker.fenced
            && broker.listener(name).is_some()
            && partition.directory_of(id).is_none_or(|d| broker.has_online_directory(d))
    };
    let offline = |id: &i32| !view.image.broker(*id).is_some_and(|b| online(*id, b));
    partition.replicas.iter().copied().filter(offline).collect()
}
