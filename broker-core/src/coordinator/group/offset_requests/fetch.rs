//! OffsetFetch: returns committed offsets, waiting for pending writes if necessary.

use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;

use wire::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use wire::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartition, OffsetFetchResponsePartitions,
    OffsetFetchResponseTopic, OffsetFetchResponseTopics,
};
use wire::messages::*;
use wire::{ErrorCode, Uuid};

use super::super::offsets::intern_metadata;
use super::super::{DeferredEvent, GroupCoordinator, GroupShard};
use super::map_write_error;
use crate::coordinator::runtime::{BrokerParts, ShardCx};
use crate::metadata::MetadataImage;
use crate::net::RequestToken;

/// Which offsets an OffsetFetch returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stability {
    /// The committed offsets, ignoring open transactions.
    Any,
    /// The newest offsets. The response waits until they are committed.
    Awaited,
    /// The committed offsets, or UNSTABLE_OFFSET_COMMIT where a newer one is pending.
    Now,
}

#[derive(Clone, Debug)]
struct FetchedOffset {
    partition: i32,
    offset: i64,
    leader_epoch: i32,
    metadata: Arc<str>,
    error: ErrorCode,
}

impl FetchedOffset {
    fn none(partition: i32, error: ErrorCode) -> FetchedOffset {
        FetchedOffset { partition, offset: -1, leader_epoch: -1, metadata: intern_metadata(""), error }
    }
}

/// Topics by name or id, with the offsets of their partitions.
type FetchedTopics = Vec<(String, Uuid, Vec<FetchedOffset>)>;

/// Returns a topic's entry with `error` for every partition.
fn topic_error(topic: &OffsetFetchRequestTopics<'_>, error: ErrorCode) -> (String, Uuid, Vec<FetchedOffset>) {
    let offsets = topic.partition_indexes.iter().map(|p| FetchedOffset::none(*p, error)).collect();
    (topic.name.to_string(), topic.topic_id, offsets)
}

/// Response to a single-group OffsetFetch, held until the offsets in it are committed.
///
/// Kafka's coordinator treats a fetch of stable offsets as a write without records. The fetch sees the latest
/// writes, including a transaction marker that is not replicated yet, and its response waits for them.
#[derive(Clone, Debug)]
pub struct PendingFetch {
    token: RequestToken,
    group: String,
    topics: FetchedTopics,
}

impl PendingFetch {
    pub(in crate::coordinator::group) fn complete(
        self,
        cx: &mut ShardCx<'_, '_, DeferredEvent>,
        result: Result<(), ErrorCode>,
    ) {
        let PendingFetch { token, group, mut topics } = self;
        let result = result.map_err(map_write_error);
        let response = match result {
            Err(error) if token.version < 8 => {
                for offset in topics.iter_mut().flat_map(|(_, _, offsets)| offsets) {
                    *offset = FetchedOffset::none(offset.partition, error);
                }
                single_group_response(&topics, error)
            }
            Ok(()) if token.version < 8 => single_group_response(&topics, ErrorCode::NONE),
            result => OffsetFetchResponse {
                groups: alloc::vec![group_response(&group, result.map(|()| &topics))],
                ..OffsetFetchResponse::default()
            },
        };
        cx.respond(token, &response);
    }
}

/// Builds the response for versions below 8, which request one group. Version 1 has no top-level error, so
/// each partition carries it.
fn single_group_response(topics: &FetchedTopics, error: ErrorCode) -> OffsetFetchResponse<'_> {
    let topics = (topics.iter())
        .map(|(name, _, offsets)| OffsetFetchResponseTopic {
            name: Cow::Borrowed(&**name),
            partitions: (offsets.iter())
                .map(|o| OffsetFetchResponsePartition {
                    partition_index: o.partition,
                    committed_offset: o.offset,
                    committed_leader_epoch: o.leader_epoch,
                    metadata: Some(Cow::Borrowed(&*o.metadata)),
                    error_code: o.error.0,
                })
                .collect(),
        })
        .collect();
    OffsetFetchResponse { topics, error_code: error.0, ..OffsetFetchResponse::default() }
}

/// Builds one group's entry of a response of version 8 or later.
fn group_response<'a>(
    group: &'a str,
    found: Result<&'a FetchedTopics, ErrorCode>,
) -> OffsetFetchResponseGroup<'a> {
    let group_id = Cow::Borrowed(group);
    let topics = match found {
        Err(error) => {
            let error_code = error.0;
            return OffsetFetchResponseGroup { group_id, error_code, ..Default::default() };
        }
        Ok(topics) => topics,
    };
    let topics = (topics.iter())
        .map(|(name, topic_id, offsets)| OffsetFetchResponseTopics {
            name: Cow::Borrowed(&**name),
            topic_id: *topic_id,
            partitions: (offsets.iter())
                .map(|o| OffsetFetchResponsePartitions {
                    partition_index: o.partition,
                    committed_offset: o.offset,
                    committed_leader_epoch: o.leader_epoch,
                    metadata: Some(Cow::Borrowed(&*o.metadata)),
                    error_code: o.error.0,
                })
                .collect(),
        })
        .collect();
    OffsetFetchResponseGroup { group_id, topics, ..Default::default() }
}

impl GroupShard {
    fn check_fetch(&self, requested: &OffsetFetchRequestGroup<'_>) -> Result<(), ErrorCode> {
        match self.consumer.get(&requested.group_id) {
            Some(known) => known.check_fetch(requested.member_id.as_deref(), requested.member_epoch),
            None => Ok(()),
        }
    }

    fn fetch(
        &self,
        image: &MetadataImage,
        group: &str,
        topics: Option<&[OffsetFetchRequestTopics<'_>]>,
        by_id: bool,
        stability: Stability,
    ) -> FetchedTopics {
        let known = self.classic.get(group).is_some() || self.consumer.get(group).is_some();
        let fetch_partition = |topic: &str, id: Uuid, partition: i32| {
            let unstable = match stability {
                Stability::Any => false,
                Stability::Awaited => self.offsets.is_unstable(group, topic, partition),
                Stability::Now => {
                    self.offsets.is_unstable(group, topic, partition)
                        || self.offsets.has_uncommitted(group, topic, partition)
                }
            };
            if unstable {
                return FetchedOffset::none(partition, ErrorCode::UNSTABLE_OFFSET_COMMIT);
            }
            let found = match stability {
                Stability::Awaited => self.offsets.newest(group, topic, partition),
                Stability::Any | Stability::Now => self.offsets.stable(group, topic, partition),
            };
            match found.filter(|found| known && !found.is_mismatched_topic_id(id)) {
                None => FetchedOffset::none(partition, ErrorCode::NONE),
                Some(found) => FetchedOffset {
                    partition,
                    offset: found.offset,
                    leader_epoch: found.leader_epoch,
                    metadata: found.metadata.clone(),
                    error: ErrorCode::NONE,
                },
            }
        };
        let Some(requested) = topics else {
            let mut all = FetchedTopics::new();
            for (topic, partition) in self.offsets.partitions(group) {
                let id = image.topics.topic_named(&topic).map_or(Uuid::ZERO, |t| t.id);
                if by_id && id.is_zero() {
                    continue;
                }
                let offset = fetch_partition(&topic, Uuid::ZERO, partition);
                match all.last_mut().filter(|(name, _, _)| **name == *topic) {
                    Some((_, _, offsets)) => offsets.push(offset),
                    None => all.push((topic.to_string(), id, alloc::vec![offset])),
                }
            }
            return all;
        };
        let map_topic = |topic: &OffsetFetchRequestTopics<'_>| {
            let name = match by_id {
                true => image.topics.topic(topic.topic_id).map(|t| t.name.to_string()),
                false => Some(topic.name.to_string()),
            };
            let Some(name) = name else { return topic_error(topic, ErrorCode::UNKNOWN_TOPIC_ID) };
            let offsets =
                topic.partition_indexes.iter().map(|p| fetch_partition(&name, topic.topic_id, *p)).collect();
            (name, topic.topic_id, offsets)
        };
        requested.iter().map(map_topic).collect()
    }
}

impl GroupCoordinator {
    /// OffsetFetch (9).
    pub fn handle_offset_fetch(
        &mut self,
        parts: &mut BrokerParts<'_, '_>,
        token: RequestToken,
        request: &OffsetFetchRequest<'_>,
    ) {
        if token.version < 8 {
            return self.fetch_single_group(parts, token, request);
        }
        if let ([group], true) = (&request.groups[..], request.require_stable) {
            let found = self.fetch_stable(parts, token, group);
            let Err(error) = found else { return };
            let groups = alloc::vec![group_response(&group.group_id, Err(error))];
            let response = OffsetFetchResponse { groups, ..OffsetFetchResponse::default() };
            return parts.ctx.net.respond(parts.ctx.out, token, &response);
        }
        // A multi-group fetch does not wait for writes. Pending offsets are reported as unstable, and the
        // client retries.
        let stability = if request.require_stable { Stability::Now } else { Stability::Any };
        let found: Vec<Result<FetchedTopics, ErrorCode>> = (request.groups.iter())
            .map(|group| {
                let shard = self.shard_for(parts.ctx, &group.group_id)?;
                shard.check_fetch(group)?;
                let (topics, by_id) = (group.topics.as_deref(), token.version >= 10);
                Ok(shard.fetch(parts.image, &group.group_id, topics, by_id, stability))
            })
            .collect();
        let results = request.groups.iter().zip(&found);
        let groups =
            results.map(|(group, found)| group_response(&group.group_id, found.as_ref().map_err(|e| *e)));
        let response = OffsetFetchResponse { groups: groups.collect(), ..OffsetFetchResponse::default() };
        parts.ctx.net.respond(parts.ctx.out, token, &response);
    }

    /// Responds once the fetched offsets are committed.
    fn fetch_stable(
        &mut self,
        parts: &mut BrokerParts<'_, '_>,
        token: RequestToken,
        group: &OffsetFetchRequestGroup<'_>,
    ) -> Result<(), ErrorCode> {
        let partition = self.coordinated_partition(parts.ctx, &group.group_id)?;
        self.runtime.with(parts, partition, |shard, cx| {
            shard.check_fetch(group)?;
            let (id, by_id) = (&*group.group_id, token.version >= 10);
            let topics = shard.fetch(cx.image, id, group.topics.as_deref(), by_id, Stability::Awaited);
            let group = id.to_string();
            cx.after_commit(DeferredEvent::Fetched(Box::new(PendingFetch { token, group, topics })));
            Ok(())
        })?
    }

    fn fetch_single_group(
        &mut self,
        parts: &mut BrokerParts<'_, '_>,
        token: RequestToken,
        request: &OffsetFetchRequest<'_>,
    ) {
        let topics: Option<Vec<OffsetFetchRequestTopics<'_>>> = request.topics.as_ref().map(|topics| {
            let map_topic = |t: &wire::messages::offset_fetch_request::OffsetFetchRequestTopic<'_>| {
                OffsetFetchRequestTopics {
                    name: Cow::Owned(t.name.to_string()),
                    topic_id: Uuid::ZERO,
                    partition_indexes: t.partition_indexes.clone(),
                }
            };
            topics.iter().map(map_topic).collect()
        });
        let group = OffsetFetchRequestGroup {
            group_id: Cow::Borrowed(&*request.group_id),
            topics,
            ..OffsetFetchRequestGroup::default()
        };
        let found = match request.require_stable {
            true => match self.fetch_stable(parts, token, &group) {
                Ok(()) => return,
                Err(error) => Err(error),
            },
            false => self.shard_for(parts.ctx, &group.group_id).map(|shard| {
                shard.fetch(parts.image, &group.group_id, group.topics.as_deref(), false, Stability::Any)
            }),
        };
        let (found, error) = match found {
            Ok(found) => (found, ErrorCode::NONE),
            Err(error) => {
                let requested = group.topics.iter().flatten();
                (requested.map(|topic| topic_error(topic, error)).collect(), error)
            }
        };
        parts.ctx.net.respond(parts.ctx.out, token, &single_group_response(&found, error));
    }
}
