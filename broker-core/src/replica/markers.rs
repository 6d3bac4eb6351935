//! WriteTxnMarkers: a transaction coordinator ends transactions in the partitions that this broker leads.
//!
//! Each marker is appended as a control batch and acknowledged once every in-sync replica has it. A marker
//! with a stale coordinator or producer epoch is rejected. A retried marker is appended again, which has no
//! effect. Follows Kafka's `KafkaApis.handleWriteTxnMarkersRequest`.

use alloc::borrow::Cow;
use alloc::vec::Vec;
use smallvec::SmallVec;
use wire::batch::{BatchOptions, end_txn_marker_batch};
use wire::messages::write_txn_markers_request::WritableTxnMarker;
use wire::messages::write_txn_markers_response::{
    WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
};
use wire::messages::{WriteTxnMarkersRequest, WriteTxnMarkersResponse};
use wire::{ErrorCode, Rope};

use super::ReplicaManager;
use super::append::{AppendEffect, AppendParams, PartitionResult, PartitionResults, ResponseKind, topic_key};
use super::session::{TopicKey, TopicRef};
use crate::ctx::Ctx;
use crate::event::Event;
use crate::log::{LeaderAppendParams, Origin, Verification};
use crate::metadata::{GROUP_TOPIC, MetadataImage};
use crate::net::RequestToken;

/// A marker appended to a partition of `__consumer_offsets`, which commits or aborts the offsets of its
/// transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OffsetsMarker {
    pub partition: i32,
    /// The marker's offset.
    pub offset: i64,
    pub producer_id: i64,
    pub producer_epoch: i16,
    /// True for a commit marker, false for an abort marker.
    pub commit: bool,
}

impl ReplicaManager {
    /// Appends the markers and responds once all of them are committed.
    pub fn handle_write_txn_markers(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        token: RequestToken,
        request: &WriteTxnMarkersRequest<'_>,
    ) {
        let deadline = ctx.now.mono + ctx.config.lifecycle.request_timeout;
        let params = AppendParams { token, acks: -1, deadline, response_kind: ResponseKind::Markers };
        let mut effects: SmallVec<AppendEffect, 4> = SmallVec::new();
        let mut parts = PartitionResults::new();
        for (marker_index, marker) in request.markers.iter().enumerate() {
            for topic in &marker.topics {
                for &index in &topic.partition_indexes {
                    let topic = topic_key(image, TopicRef::Name(&topic.name));
                    let mut part = PartitionResult::new(topic, index, ErrorCode::NONE);
                    part.marker = Some((marker_index as u32, marker.producer_id));
                    if let Err(error) = self.append_marker(ctx, marker, &mut part, &mut effects) {
                        part.error = error;
                    }
                    parts.push(part);
                }
            }
        }
        self.complete_appends(ctx, image, params, parts, effects);
        self.finish_input(ctx, image);
    }

    fn append_marker(
        &mut self,
        ctx: &mut Ctx<'_>,
        marker: &WritableTxnMarker<'_>,
        part: &mut PartitionResult,
        effects: &mut SmallVec<AppendEffect, 4>,
    ) -> Result<(), ErrorCode> {
        let ix = self.table.find(part.topic.as_ref(), part.index);
        let ix = ix.ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?;
        if !self.table.get(ix).may_append() {
            // The new leader epoch is not durable yet. The coordinator will retry.
            return Err(ErrorCode::NOT_LEADER_OR_FOLLOWER);
        }
        let commit = marker.transaction_result;
        let options = BatchOptions {
            producer_id: marker.producer_id,
            producer_epoch: marker.producer_epoch,
            ..BatchOptions::default()
        };
        let epoch = marker.coordinator_epoch;
        let batch = end_txn_marker_batch(ctx.codecs, &options, ctx.now.wall_ms, commit, epoch);
        let batch = Rope::from(batch.expect("a marker batch has a small fixed size"));
        let log_params = |leader_epoch| LeaderAppendParams {
            leader_epoch,
            origin: Origin::Coordinator,
            verification: Verification::Off,
            transaction_version: marker.transaction_version,
        };
        self.append_to_leader(ctx, -1, ix, &batch, log_params, part, effects)?;
        let partition = self.table.get(ix);
        let offset = part.required_offset - 1;
        ctx.out.event(|| Event::TransactionMarkerAppended {
            partition: partition.name(),
            producer_id: marker.producer_id,
            producer_epoch: marker.producer_epoch,
            commit,
            offset,
        });
        if &*partition.topic == GROUP_TOPIC {
            self.offsets_markers.push(OffsetsMarker {
                partition: part.index,
                offset,
                producer_id: marker.producer_id,
                producer_epoch: marker.producer_epoch,
                commit,
            });
        }
        Ok(())
    }

    /// Returns the markers appended to `__consumer_offsets` since the last call, in order.
    pub fn take_offsets_markers(&mut self) -> Vec<OffsetsMarker> {
        core::mem::take(&mut self.offsets_markers)
    }

    /// Sends the response, with partitions in request order.
    pub(super) fn respond_to_markers(
        &mut self,
        ctx: &mut Ctx<'_>,
        params: &AppendParams,
        parts: &PartitionResults,
    ) {
        let mut response = WriteTxnMarkersResponse::default();
        let mut last = None;
        for part in parts {
            if part.marker != last {
                last = part.marker;
                let (_, producer_id) = part.marker.expect("every partition of WriteTxnMarkers has a marker");
                let topics = Vec::new();
                response.markers.push(WritableTxnMarkerResult { producer_id, topics });
            }
            let TopicKey::Name(topic) = &part.topic else {
                unreachable!("WriteTxnMarkers identifies topics by name")
            };
            let topics = &mut response.markers.last_mut().expect("a marker result was pushed above").topics;
            if topics.last().is_none_or(|last| *last.name != **topic) {
                topics.push(WritableTxnMarkerTopicResult {
                    name: Cow::Borrowed(topic),
                    ..WritableTxnMarkerTopicResult::default()
                });
            }
            let partitions =
                &mut topics.last_mut().expect("a topic was pushed above if none matched").partitions;
            partitions.push(WritableTxnMarkerPartitionResult {
                partition_index: part.index,
                error_code: part.error.0,
            });
        }
        ctx.net.respond(ctx.out, params.token, &response);
    }
}
