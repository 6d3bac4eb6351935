//! Reduces the requests and responses of a share group's consumer (KIP-932).
//!
//! ShareAcknowledge is treated as a ShareFetch that asks for no records, since both carry acknowledgements.

use std::ops::RangeInclusive;
use std::sync::Arc;

use checkers::handling::AcknowledgeType;
use wire::messages::{
    ShareAcknowledgeRequest, ShareAcknowledgeResponse, ShareFetchRequest, ShareFetchResponse,
};
use wire::{ErrorCode, TopicPartition};

use super::frames::{Decoder, FetchedPartition};

#[derive(Clone, Debug)]
pub struct ShareRequest {
    pub group: Arc<str>,
    /// In a share session, only the partitions that are new or have acknowledgements.
    pub partitions: Vec<(TopicPartition, Vec<AcknowledgedRange>)>,
}

#[derive(Clone, Debug)]
pub struct AcknowledgedRange {
    /// Not empty, and not negative.
    pub offsets: RangeInclusive<i64>,
    /// One code for all offsets, or one for each.
    codes: Vec<i8>,
}

#[derive(Clone, Debug)]
pub struct ShareResponse {
    error: ErrorCode,
    acknowledge_errors: Vec<(TopicPartition, ErrorCode)>,
    pub lock_timeout_ms: i32,
    pub partitions: Vec<AcquiredPartition>,
}

#[derive(Clone, Debug)]
pub struct AcquiredPartition {
    /// Has whole batches, of whose records a client passes on only the acquired ones.
    pub data: FetchedPartition,
    /// The offsets that are now locked for the member, with their delivery counts.
    pub acquired: Vec<(RangeInclusive<i64>, i16)>,
}

impl AcknowledgedRange {
    fn new(first: i64, last: i64, codes: &[i8]) -> Option<AcknowledgedRange> {
        Some(AcknowledgedRange { offsets: valid_range(first, last)?, codes: codes.to_vec() })
    }

    /// Returns the type for one of the offsets, or `None` if it only renews the lock.
    pub fn type_of(&self, offset: i64) -> Option<AcknowledgeType> {
        use AcknowledgeType::*;
        const BY_CODE: [AcknowledgeType; 4] = [Gap, Accept, Release, Reject];

        let position = if self.codes.len() == 1 { 0 } else { offset - self.offsets.start() };
        let code = *self.codes.get(usize::try_from(position).ok()?)?;
        BY_CODE.get(usize::try_from(code).ok()?).copied()
    }
}

impl ShareResponse {
    /// Returns the outcome of the acknowledgements in a partition, or `None` if the response does not have it.
    pub fn acknowledge_error(&self, partition: &TopicPartition) -> Option<ErrorCode> {
        if self.error.is_error() {
            return Some(self.error);
        }
        self.acknowledge_errors.iter().find(|(at, _)| at == partition).map(|(_, error)| *error)
    }
}

impl AcquiredPartition {
    /// Returns `None` unless the offset was acquired.
    pub fn delivery_count(&self, offset: i64) -> Option<i16> {
        self.acquired.iter().find(|(offsets, _)| offsets.contains(&offset)).map(|(_, count)| *count)
    }
}

/// Reduces either request. Their types differ, and their fields have the same names.
macro_rules! share_request {
    ($decoder:expr, $request:expr) => {{
        let mut partitions = Vec::new();
        for topic in &$request.topics {
            for data in &topic.partitions {
                let ranges = data.acknowledgement_batches.iter().filter_map(|batch| {
                    AcknowledgedRange::new(batch.first_offset, batch.last_offset, &batch.acknowledge_types)
                });
                let partition = $decoder.partition("", topic.topic_id, data.partition_index);
                partitions.extend(partition.map(|partition| (partition, ranges.collect())));
            }
        }
        ShareRequest { group: $request.group_id.as_deref().unwrap_or_default().into(), partitions }
    }};
}

impl Decoder {
    pub(super) fn share_fetch(&self, request: &ShareFetchRequest<'_>) -> ShareRequest {
        share_request!(self, request)
    }

    pub(super) fn share_acknowledge(&self, request: &ShareAcknowledgeRequest<'_>) -> ShareRequest {
        share_request!(self, request)
    }

    pub(super) fn share_fetched(&self, response: &ShareFetchResponse<'_>) -> ShareResponse {
        let mut acknowledge_errors = Vec::new();
        let mut partitions = Vec::new();
        for topic in &response.responses {
            for data in &topic.partitions {
                let Some(partition) = self.partition("", topic.topic_id, data.partition_index) else {
                    continue;
                };
                acknowledge_errors.push((partition.clone(), data.acknowledge_error_code.into()));

                let acquired = data.acquired_records.iter().filter_map(|range| {
                    Some((valid_range(range.first_offset, range.last_offset)?, range.delivery_count))
                });
                let data = FetchedPartition {
                    partition,
                    error: data.error_code.into(),
                    log_start: -1,
                    aborted: Vec::new(),
                    batches: data.records.clone().unwrap_or_default(),
                };
                partitions.push(AcquiredPartition { data, acquired: acquired.collect() });
            }
        }

        let lock_timeout_ms = response.acquisition_lock_timeout_ms;
        ShareResponse { error: response.error_code.into(), acknowledge_errors, lock_timeout_ms, partitions }
    }

    pub(super) fn share_acknowledged(&self, response: &ShareAcknowledgeResponse<'_>) -> ShareResponse {
        let errors = response.responses.iter().flat_map(|topic| {
            topic.partitions.iter().filter_map(|data| {
                Some((self.partition("", topic.topic_id, data.partition_index)?, data.error_code.into()))
            })
        });
        ShareResponse {
            error: response.error_code.into(),
            acknowledge_errors: errors.collect(),
            lock_timeout_ms: response.acquisition_lock_timeout_ms,
            partitions: Vec::new(),
        }
    }
}

/// Returns `None` unless a log can have these offsets, and one after them.
fn valid_range(first: i64, last: i64) -> Option<RangeInclusive<i64>> {
    (0 <= first && first <= last && last < i64::MAX).then_some(first..=last)
}
