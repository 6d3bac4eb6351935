//! What the frames of a program show about the waits of its messages. A translator makes client events of these facts.

use std::sync::Arc;

use client::{ClientEvent, TopicEpoch};
use wire::sans_io::{ConnId, Nanos};
use wire::{ApiKey, ErrorCode, TopicPartition};

use super::{Attempt, Reads};
use crate::verdict::frames::FetchedPartition;

/// A healthy cluster answers much sooner than this.
const SLOW_RESPONSE: Nanos = Nanos::from_millis(500);

#[derive(Clone, Debug)]
pub enum Traffic {
    Sent(SentBatch),
    /// A Produce response has arrived, with this error for a partition.
    Answered {
        request: RequestId,
        partition: TopicPartition,
        error: ErrorCode,
    },
    /// The open requests of a connection get no response.
    Closed(ConnId),
    /// Something that producers wait for was slow, throttled or refused.
    HeldUp,
    /// A Metadata request has asked for these topics.
    Named(Vec<Arc<str>>),
    /// A consumer asks to join a group, and subscribes to these topics.
    Joining {
        group: Arc<str>,
        topics: Vec<Arc<str>>,
    },
    /// One consumer in the process has got its whole assignment.
    Assigned {
        group: Arc<str>,
        partitions: Vec<TopicPartition>,
    },
    /// The response to a heartbeat or a commit has told a consumer whether it must join its group again.
    Membership {
        group: Arc<str>,
        must_rejoin: bool,
    },
    /// A consumer has left its group on purpose, and the process goes on.
    Left(Arc<str>),
    Fetching(SentFetch),
    Fetched {
        conn: ConnId,
        refused: Vec<TopicPartition>,
        /// `RecordsBuffered` for each partition that has records.
        received: Vec<ClientEvent>,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RequestId {
    pub conn: ConnId,
    pub correlation_id: i32,
}

/// One batch in a Produce request, which may be a retry.
#[derive(Clone, Debug)]
pub struct SentBatch {
    /// `None` with `acks=0`.
    pub request: Option<RequestId>,
    pub partition: TopicPartition,
    pub messages: Vec<SentMessage>,
}

#[derive(Clone, Copy, Debug)]
pub struct SentMessage {
    /// The same in each retry, in whatever batch.
    pub identity: u64,
    /// In milliseconds since 1970.
    pub create_time: Option<i64>,
    /// Whether a record that the program has fetched has the same timestamp.
    pub has_time_of_input: bool,
}

#[derive(Clone, Debug)]
pub struct SentFetch {
    pub conn: ConnId,
    pub broker: i32,
    pub read_committed: bool,
    pub offsets: Vec<(TopicPartition, i64)>,
    /// Set if the request continues a fetch session, and so also asks for all earlier partitions except these.
    pub forgotten: Option<Vec<TopicPartition>>,
}

impl Traffic {
    pub(super) fn sent(request: RequestId, attempt: &Attempt, reads: &Reads) -> Traffic {
        let messages = attempt.records.iter().map(|record| {
            let kept_time = record.create_time.filter(|_| !attempt.restamps);
            SentMessage {
                identity: record.fingerprint ^ kept_time.unwrap_or(0).cast_unsigned(),
                create_time: record.create_time,
                has_time_of_input: record.create_time.is_some_and(|time| reads.create_times.contains(&time)),
            }
        });
        Traffic::Sent(SentBatch {
            request: (attempt.acks != 0).then_some(request),
            partition: attempt.partition.clone(),
            messages: messages.collect(),
        })
    }

    pub(super) fn fetched(conn: ConnId, partitions: &[FetchedPartition]) -> Traffic {
        let refused =
            partitions.iter().filter(|data| data.error.is_error()).map(|data| data.partition.clone());
        let received = partitions.iter().filter_map(|data| {
            let offsets = data.offsets()?;
            let partition = data.partition.clone();
            Some(ClientEvent::RecordsBuffered { partition, epoch: TopicEpoch::UNKNOWN, offsets })
        });
        Traffic::Fetched { conn, refused: refused.collect(), received: received.collect() }
    }

    /// Returns what the error of a heartbeat or a commit says about the consumer's membership, if anything.
    pub(super) fn membership(group: &Arc<str>, error: ErrorCode) -> Option<Traffic> {
        let must_rejoin = matches!(
            error,
            ErrorCode::REBALANCE_IN_PROGRESS | ErrorCode::UNKNOWN_MEMBER_ID | ErrorCode::ILLEGAL_GENERATION
        );
        (must_rejoin || !error.is_error()).then(|| Traffic::Membership { group: group.clone(), must_rejoin })
    }

    /// Returns `HeldUp` if a request that was open for this long may have kept messages in the client.
    pub(super) fn after_wait(api: ApiKey, waited: Nanos) -> Option<Traffic> {
        use ApiKey::{AddPartitionsToTxn, ApiVersions, FindCoordinator, InitProducerId, Metadata, Produce};
        let is_awaited = matches!(
            api,
            Produce | Metadata | ApiVersions | FindCoordinator | InitProducerId | AddPartitionsToTxn
        );
        (is_awaited && waited >= SLOW_RESPONSE).then_some(Traffic::HeldUp)
    }
}
