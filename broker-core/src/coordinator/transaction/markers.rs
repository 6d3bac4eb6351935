//! Delivery of transaction markers to the partitions of a transaction.
//!
//! Markers go to the channel at once, in one request for each leader. A marker whose request has failed, or whose
//! partition has no leader, is routed again until it is written or the partition is deleted. Follows Kafka's
//! `TransactionMarkerChannelManager`.

use alloc::borrow::Cow;
use alloc::sync::Arc;
use alloc::vec::Vec;
use wire::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use wire::messages::{WriteTxnMarkersRequest, WriteTxnMarkersResponse};
use wire::sans_io::{Instant, Nanos};
use wire::sorted::SortedMap;
use wire::{ErrorCode, Message as _, Reader};

use super::state::{Partition, Transaction, TransactionState};
use crate::ctx::Ctx;
use crate::metadata::MetadataImage;
use crate::net::{Call, CallOutcome, Peer, TransactionCall};

/// WriteTxnMarkers version used between brokers.
const VERSION: i16 = 2;
/// Delay before a marker is routed again. Kafka's thread spins instead.
const RETRY_BACKOFF: Nanos = Nanos::from_millis(50);

/// A marker for one partition.
#[derive(Clone, Debug)]
struct Marker {
    id: Arc<str>,
    producer_id: i64,
    producer_epoch: i16,
    commit: bool,
    transaction_version: i8,
    partition: Partition,
}

/// Final result of a marker.
#[derive(Clone, Debug)]
pub(super) struct MarkerResult {
    pub id: Arc<str>,
    pub partition: Partition,
    /// [`ErrorCode::NONE`] if it was written or the partition was deleted. Any other code means that a later
    /// epoch owns the transaction.
    pub error: ErrorCode,
}

/// The pending markers of one coordinator partition.
#[derive(Clone, Debug, Default)]
pub(super) struct Markers {
    /// Markers for the next call of [`Markers::send`].
    by_leader: SortedMap<i32, Vec<Marker>>,
    /// The markers of each request that has no outcome yet.
    in_flight: SortedMap<u64, Vec<Marker>>,
    last_request: u64,
    /// Markers that have no leader or were rejected, retried at `retry_at`.
    retries: Vec<Marker>,
    pub retry_at: Option<Instant>,
}

impl Markers {
    /// Queues the markers of a decided transaction.
    pub fn add(
        &mut self,
        image: &MetadataImage,
        id: &Arc<str>,
        decided: &Transaction,
        now: Instant,
    ) -> Vec<MarkerResult> {
        let markers = decided.partitions.iter().map(|partition| Marker {
            id: id.clone(),
            producer_id: decided.producer_id,
            producer_epoch: decided.producer_epoch,
            commit: decided.state == TransactionState::PrepareCommit,
            transaction_version: decided.client_version as i8,
            partition: partition.clone(),
        });
        let markers: Vec<Marker> = markers.collect();
        self.route(image, markers, now)
    }

    /// Queues markers by leader. Returns those of deleted partitions, which count as written.
    fn route(&mut self, image: &MetadataImage, markers: Vec<Marker>, now: Instant) -> Vec<MarkerResult> {
        let mut deleted = Vec::new();
        for marker in markers {
            let (topic, partition) = &marker.partition;
            let registration = image.topics.topic_named(topic).and_then(|t| t.partitions.get(partition));
            match registration.map(|r| r.leader) {
                None => deleted.push(MarkerResult {
                    id: marker.id,
                    partition: marker.partition,
                    error: ErrorCode::NONE,
                }),
                Some(leader) if image.broker(leader).is_some_and(|broker| !broker.fenced) => {
                    self.by_leader.entry(leader).or_default().push(marker);
                }
                Some(_) => self.schedule_retry(marker, now),
            }
        }
        deleted
    }

    fn schedule_retry(&mut self, marker: Marker, now: Instant) {
        self.retries.push(marker);
        self.retry_at = Some(self.retry_at.unwrap_or(now + RETRY_BACKOFF));
    }

    /// Routes the retries again if their backoff has elapsed.
    pub fn on_timer(&mut self, image: &MetadataImage, now: Instant) -> Vec<MarkerResult> {
        if self.retry_at.is_none_or(|at| at > now) {
            return Vec::new();
        }
        self.retry_at = None;
        let retries = core::mem::take(&mut self.retries);
        self.route(image, retries, now)
    }

    /// Sends the queued markers to their leaders.
    pub fn send(&mut self, ctx: &mut Ctx<'_>, partition: i32, coordinator_epoch: i32) {
        while let Some((leader, markers)) = self.by_leader.pop_last() {
            self.last_request += 1;
            let call =
                Call::Transaction(TransactionCall { partition, coordinator_epoch, id: self.last_request });
            let request = build_request(&markers, coordinator_epoch);
            ctx.net.call(ctx.now, ctx.out, Peer::Broker(leader), &request, VERSION, call);
            self.in_flight.insert(self.last_request, markers);
        }
    }

    /// Handles a leader's response or its absence. Returns the markers that need no retry.
    pub fn on_response(&mut self, request: u64, outcome: CallOutcome, now: Instant) -> Vec<MarkerResult> {
        let Some(sent) = self.in_flight.remove(&request) else { return Vec::new() };
        let response = match &outcome {
            CallOutcome::Response { body, version } => {
                WriteTxnMarkersResponse::decode(&mut Reader::new(body), *version).ok()
            }
            CallOutcome::TimedOut | CallOutcome::Disconnected => None,
        };
        let mut done = Vec::new();
        for marker in sent {
            let error = match &response {
                None => ErrorCode::NETWORK_EXCEPTION,
                Some(response) => marker_error(response, &marker),
            };
            match error {
                // Final results: the marker counts as written, or a later epoch owns the transaction.
                ErrorCode::NONE
                | ErrorCode::UNSUPPORTED_FOR_MESSAGE_FORMAT
                | ErrorCode::UNSUPPORTED_VERSION => done.push(MarkerResult {
                    id: marker.id,
                    partition: marker.partition,
                    error: ErrorCode::NONE,
                }),
                ErrorCode::INVALID_PRODUCER_EPOCH | ErrorCode::TRANSACTION_COORDINATOR_FENCED => {
                    done.push(MarkerResult { id: marker.id, partition: marker.partition, error });
                }
                _ => self.schedule_retry(marker, now),
            }
        }
        done
    }

    /// Drops a transaction's queued markers.
    pub fn cancel(&mut self, id: &str) {
        self.by_leader.retain(|_, markers| {
            markers.retain(|marker| *marker.id != *id);
            !markers.is_empty()
        });
        self.retries.retain(|marker| *marker.id != *id);
    }
}

/// Builds a request with one marker per transaction, its partitions grouped by topic.
fn build_request(markers: &[Marker], coordinator_epoch: i32) -> WriteTxnMarkersRequest<'_> {
    let mut request = WriteTxnMarkersRequest::default();
    let mut last: Option<&Marker> = None;
    for marker in markers {
        let same = |last: &Marker| {
            last.id == marker.id
                && last.producer_id == marker.producer_id
                && last.producer_epoch == marker.producer_epoch
        };
        if !last.is_some_and(same) {
            request.markers.push(WritableTxnMarker {
                producer_id: marker.producer_id,
                producer_epoch: marker.producer_epoch,
                transaction_result: marker.commit,
                topics: Vec::new(),
                coordinator_epoch,
                transaction_version: marker.transaction_version,
            });
        }
        last = Some(marker);
        let topics =
            &mut request.markers.last_mut().expect("the request has a marker for this transaction").topics;
        let (topic, partition) = &marker.partition;
        if topics.last().is_none_or(|last| *last.name != **topic) {
            topics.push(WritableTxnMarkerTopic { name: Cow::Borrowed(topic), partition_indexes: Vec::new() });
        }
        topics.last_mut().expect("the marker has an entry for this topic").partition_indexes.push(*partition);
    }
    request
}

fn marker_error(response: &WriteTxnMarkersResponse<'_>, marker: &Marker) -> ErrorCode {
    let (topic, partition) = &marker.partition;
    let results = response.markers.iter().filter(|result| result.producer_id == marker.producer_id);
    let mut found = results
        .flat_map(|result| &result.topics)
        .filter(|result| *result.name == **topic)
        .flat_map(|result| &result.partitions)
        .filter(|result| result.partition_index == *partition);
    found.next().map_or(ErrorCode::UNKNOWN_SERVER_ERROR, |result| ErrorCode(result.error_code))
}
