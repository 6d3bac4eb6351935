//! The errors that Apache Kafka 4.3.1 can return to a request, and whether it has applied the request by then.
//!
//! The table follows the brokers' code: the lists in the documentation of Kafka's response classes also have errors of
//! older versions. A row asks only what the request says about its sender. An injected error stands for a state of the
//! cluster, such as a small ISR, so the real state does not matter.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use wire::ApiKey::{self, *};
use wire::ErrorCode;
use wire::batch::BatchHeader;
use wire::codecs::Compression;
use wire::messages::{AnyRequest, ProduceRequest};

use super::client_apis;
use super::error_response::all_errors;
use super::request::Request;
use super::rule::Stage;
use Condition::*;

/// What must hold for a request to get an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Condition {
    Since(i16),
    Before(i16),
    AcksAll,
    InvalidAcks,
    Idempotent,
    Transactional,
    NotTransactional,
    Member,
    NewMember,
    Joining,
    NotJoining,
    EmptyGroupId,
    NamesAssignor,
    ByTopicId,
    Zstd,
    StaticMember,
    ClassicProtocol,
    ConsumerProtocol,
    InFetchSession,
    RequiresStable,
}

struct Row {
    apis: &'static [ApiKey],
    conditions: &'static [Condition],
    stage: Stage,
    errors: &'static [ErrorCode],
}

macro_rules! codes {
    ($($name:ident)*) => { &[$(ErrorCode::$name),*] };
}

macro_rules! table {
    ($($($api:ident)|+ [$($condition:expr),*] $stage:ident: $($error:ident)+;)*) => {
        &[$(Row { apis: &[$($api),+], conditions: &[$($condition),*], stage: Stage::$stage, errors: codes!($($error)+) }),*]
    };
}

/// The APIs of producers and consumers. Kafka returns the errors of a `Response` row only after it has applied the
/// request. One that can come before or after, such as NOT_LEADER_OR_FOLLOWER, is injected before.
const TABLE: &[Row] = table! {
    // `ReplicaManager`, `Partition` and `UnifiedLog`.
    Produce | Fetch | ListOffsets | OffsetForLeaderEpoch [] Request:
        NOT_LEADER_OR_FOLLOWER UNKNOWN_TOPIC_OR_PARTITION TOPIC_AUTHORIZATION_FAILED;
    Produce | ListOffsets | OffsetForLeaderEpoch [] Request: KAFKA_STORAGE_ERROR;
    Produce | Fetch [] Request: CORRUPT_MESSAGE;
    Produce | Fetch [Since(13)] Request: UNKNOWN_TOPIC_ID;
    Produce [] Request: MESSAGE_TOO_LARGE RECORD_LIST_TOO_LARGE INVALID_RECORD INVALID_TIMESTAMP INVALID_TOPIC_EXCEPTION;
    Produce [Zstd, Before(7)] Request: UNSUPPORTED_COMPRESSION_TYPE;
    Produce [InvalidAcks] Request: INVALID_REQUIRED_ACKS;
    Produce [AcksAll] Request: NOT_ENOUGH_REPLICAS;
    // `DelayedProduce`, in which only an appended batch waits.
    Produce [AcksAll] Response: NOT_ENOUGH_REPLICAS_AFTER_APPEND REQUEST_TIMED_OUT;
    // `ProducerAppendInfo`. A repeated batch gets its first offset again, and no error.
    Produce [Idempotent] Request: OUT_OF_ORDER_SEQUENCE_NUMBER INVALID_PRODUCER_EPOCH;
    // `AddPartitionsToTxnManager`, which turns PRODUCER_FENCED into INVALID_PRODUCER_EPOCH.
    Produce [Transactional] Request: INVALID_TXN_STATE INVALID_PRODUCER_ID_MAPPING TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    Produce [Transactional, Since(11), Before(12)] Request: TRANSACTION_ABORTABLE;
    Produce [Transactional, Since(12)] Request: CONCURRENT_TRANSACTIONS;

    Fetch [] Request: OFFSET_OUT_OF_RANGE REPLICA_NOT_AVAILABLE;
    Fetch [Since(6)] Request: KAFKA_STORAGE_ERROR;
    Fetch [Since(9)] Request: FENCED_LEADER_EPOCH UNKNOWN_LEADER_EPOCH;
    Fetch [Since(13)] Request: INCONSISTENT_TOPIC_ID;
    Fetch [InFetchSession] Request: FETCH_SESSION_ID_NOT_FOUND INVALID_FETCH_SESSION_EPOCH FETCH_SESSION_TOPIC_ID_ERROR;
    ListOffsets [] Request: REQUEST_TIMED_OUT;
    ListOffsets [Since(4)] Request: FENCED_LEADER_EPOCH UNKNOWN_LEADER_EPOCH;
    ListOffsets [Since(5)] Request: OFFSET_NOT_AVAILABLE;
    ListOffsets [Before(5)] Request: LEADER_NOT_AVAILABLE;
    OffsetForLeaderEpoch [] Request: FENCED_LEADER_EPOCH UNKNOWN_LEADER_EPOCH;
    Metadata [] Request: UNKNOWN_TOPIC_OR_PARTITION INVALID_TOPIC_EXCEPTION TOPIC_AUTHORIZATION_FAILED;
    // `KRaftMetadataCache` gives these to partitions, which only the broker's response has.
    Metadata [] Response: LEADER_NOT_AVAILABLE;
    Metadata [Since(6)] Response: LISTENER_NOT_FOUND;
    Metadata [Since(12), ByTopicId] Request: UNKNOWN_TOPIC_ID;
    // KIP-1102 has this error for proxies in front of brokers.
    Metadata [Since(13)] Request: REBOOTSTRAP_REQUIRED;
    ApiVersions [] Request: UNSUPPORTED_VERSION;
    DeleteRecords [] Request: NOT_LEADER_OR_FOLLOWER UNKNOWN_TOPIC_OR_PARTITION TOPIC_AUTHORIZATION_FAILED
        KAFKA_STORAGE_ERROR OFFSET_OUT_OF_RANGE POLICY_VIOLATION INVALID_TOPIC_EXCEPTION;
    // `DelayedDeleteRecords`.
    DeleteRecords [] Response: REQUEST_TIMED_OUT;

    // `GroupCoordinatorService`. `CoordinatorOperationExceptionHelper` replaces timeouts and the errors of the log.
    FindCoordinator [] Request: COORDINATOR_NOT_AVAILABLE;
    FindCoordinator [NotTransactional] Request: GROUP_AUTHORIZATION_FAILED;
    FindCoordinator [Transactional] Request: TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    JoinGroup | SyncGroup | Heartbeat | LeaveGroup | ConsumerGroupHeartbeat | OffsetCommit | OffsetFetch | TxnOffsetCommit []
        Request: NOT_COORDINATOR COORDINATOR_NOT_AVAILABLE GROUP_AUTHORIZATION_FAILED;
    // A coordinator that is loading answers a Heartbeat without an error.
    JoinGroup | SyncGroup | LeaveGroup | ConsumerGroupHeartbeat | OffsetCommit | OffsetFetch [] Request:
        COORDINATOR_LOAD_IN_PROGRESS;
    JoinGroup | SyncGroup | Heartbeat | LeaveGroup | ConsumerGroupHeartbeat | OffsetCommit [] Request: UNKNOWN_MEMBER_ID;
    JoinGroup | SyncGroup | Heartbeat | LeaveGroup [StaticMember] Request: FENCED_INSTANCE_ID;
    JoinGroup | SyncGroup | Heartbeat | LeaveGroup | TxnOffsetCommit [EmptyGroupId] Request: INVALID_GROUP_ID;
    JoinGroup | SyncGroup | Heartbeat [] Request: REBALANCE_IN_PROGRESS;
    JoinGroup | SyncGroup [] Request: INCONSISTENT_GROUP_PROTOCOL;
    JoinGroup [] Request: INVALID_SESSION_TIMEOUT GROUP_MAX_SIZE_REACHED;
    // The coordinator gives MEMBER_ID_REQUIRED to every such request itself, with an id that no intercept could make up.
    JoinGroup [NewMember, Since(4)] Response: MEMBER_ID_REQUIRED;
    SyncGroup | Heartbeat [] Request: ILLEGAL_GENERATION;
    ConsumerGroupHeartbeat [] Request: GROUP_ID_NOT_FOUND GROUP_MAX_SIZE_REACHED TOPIC_AUTHORIZATION_FAILED;
    ConsumerGroupHeartbeat [NamesAssignor] Request: UNSUPPORTED_ASSIGNOR;
    ConsumerGroupHeartbeat [Since(1)] Request: INVALID_REGULAR_EXPRESSION;
    ConsumerGroupHeartbeat [Member] Request: FENCED_MEMBER_EPOCH;
    ConsumerGroupHeartbeat [StaticMember, Joining] Request: UNRELEASED_INSTANCE_ID;
    ConsumerGroupHeartbeat [StaticMember, NotJoining] Request: FENCED_INSTANCE_ID;

    // `validateOffsetCommit` and `validateOffsetFetch` of `ClassicGroup` and `ConsumerGroup`.
    OffsetCommit | OffsetFetch | TxnOffsetCommit [] Request: TOPIC_AUTHORIZATION_FAILED;
    OffsetCommit | OffsetFetch [Since(10)] Request: UNKNOWN_TOPIC_ID;
    OffsetCommit | TxnOffsetCommit [] Request: OFFSET_METADATA_TOO_LARGE UNKNOWN_TOPIC_OR_PARTITION;
    OffsetCommit [Member, ClassicProtocol] Request: ILLEGAL_GENERATION REBALANCE_IN_PROGRESS;
    OffsetCommit | TxnOffsetCommit [StaticMember, ClassicProtocol] Request: FENCED_INSTANCE_ID;
    OffsetCommit [Member, ConsumerProtocol] Request: STALE_MEMBER_EPOCH;
    OffsetCommit [Member, Since(9)] Request: GROUP_ID_NOT_FOUND;
    OffsetFetch [Member, ConsumerProtocol] Request: STALE_MEMBER_EPOCH UNKNOWN_MEMBER_ID;
    OffsetFetch [RequiresStable] Request: UNSTABLE_OFFSET_COMMIT;
    // `OffsetMetadataManager` turns STALE_MEMBER_EPOCH into ILLEGAL_GENERATION for a transaction.
    TxnOffsetCommit [Member] Request: ILLEGAL_GENERATION UNKNOWN_MEMBER_ID;
    TxnOffsetCommit [] Request: INVALID_PRODUCER_EPOCH INVALID_PRODUCER_ID_MAPPING INVALID_TXN_STATE CONCURRENT_TRANSACTIONS
        TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    TxnOffsetCommit [Since(2)] Request: COORDINATOR_LOAD_IN_PROGRESS;
    TxnOffsetCommit [Since(4), Before(5)] Request: TRANSACTION_ABORTABLE;

    // `TransactionCoordinator`. `KafkaApis` replaces PRODUCER_FENCED for old versions.
    InitProducerId [] Request: COORDINATOR_LOAD_IN_PROGRESS;
    InitProducerId [NotTransactional] Request: CLUSTER_AUTHORIZATION_FAILED;
    InitProducerId [Transactional] Request: NOT_COORDINATOR COORDINATOR_NOT_AVAILABLE CONCURRENT_TRANSACTIONS
        INVALID_TRANSACTION_TIMEOUT TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    InitProducerId [Transactional, Since(4)] Request: PRODUCER_FENCED;
    InitProducerId [Transactional, Before(4)] Request: INVALID_PRODUCER_EPOCH;
    AddPartitionsToTxn | AddOffsetsToTxn | EndTxn [] Request: NOT_COORDINATOR COORDINATOR_NOT_AVAILABLE
        COORDINATOR_LOAD_IN_PROGRESS CONCURRENT_TRANSACTIONS INVALID_PRODUCER_ID_MAPPING TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    AddPartitionsToTxn | AddOffsetsToTxn | EndTxn [Since(2)] Request: PRODUCER_FENCED;
    AddPartitionsToTxn | AddOffsetsToTxn | EndTxn [Before(2)] Request: INVALID_PRODUCER_EPOCH;
    AddPartitionsToTxn [] Request: TOPIC_AUTHORIZATION_FAILED UNKNOWN_TOPIC_OR_PARTITION OPERATION_NOT_ATTEMPTED;
    EndTxn [] Request: INVALID_TXN_STATE;
    AddOffsetsToTxn [] Request: GROUP_AUTHORIZATION_FAILED;
};

/// `KafkaApis.handle` makes an error response of any exception.
const OF_EVERY_API: &[ErrorCode] = codes! { UNKNOWN_SERVER_ERROR INVALID_REQUEST UNSUPPORTED_VERSION };

/// The APIs without a row, mostly those of admin clients, can get these errors of the table, and all that it lacks.
const ALSO_OF_OTHER_APIS: &[ErrorCode] = codes! {
    REQUEST_TIMED_OUT UNKNOWN_TOPIC_OR_PARTITION UNKNOWN_TOPIC_ID INVALID_TOPIC_EXCEPTION POLICY_VIOLATION
    NOT_LEADER_OR_FOLLOWER LEADER_NOT_AVAILABLE REPLICA_NOT_AVAILABLE KAFKA_STORAGE_ERROR
    NOT_COORDINATOR COORDINATOR_NOT_AVAILABLE COORDINATOR_LOAD_IN_PROGRESS INVALID_GROUP_ID GROUP_ID_NOT_FOUND
    TOPIC_AUTHORIZATION_FAILED GROUP_AUTHORIZATION_FAILED CLUSTER_AUTHORIZATION_FAILED TRANSACTIONAL_ID_AUTHORIZATION_FAILED
};

/// Errors that only older brokers return, or that clients make for themselves.
const OF_NO_API: &[ErrorCode] = codes! { DUPLICATE_SEQUENCE_NUMBER UNKNOWN_PRODUCER_ID NETWORK_EXCEPTION };

/// Returns the conditions and the stage of an error, or `None` if no request of the API can get it.
fn lookup(api: ApiKey, code: ErrorCode) -> Option<(&'static [Condition], Stage)> {
    let rows = || TABLE.iter().filter(|row| row.apis.contains(&api));
    if let Some(row) = rows().find(|row| row.errors.contains(&code)) {
        return Some((row.conditions, row.stage));
    }
    let is_listed = OF_NO_API.contains(&code) || TABLE.iter().any(|row| row.errors.contains(&code));
    let fits_other_api = rows().next().is_none() && (!is_listed || ALSO_OF_OTHER_APIS.contains(&code));
    (fits_other_api || OF_EVERY_API.contains(&code)).then_some((&[], Stage::Request))
}

/// Returns true if Kafka can return the error to some request of the API.
pub fn can_return(api: ApiKey, code: ErrorCode) -> bool {
    lookup(api, code).is_some()
}

/// Returns the errors that Kafka can return to a request of a client, except those that are `known`.
pub(super) fn further_errors(
    request: &Request<'_>,
    classic_member: &str,
    known: impl Fn(ErrorCode) -> bool,
) -> Vec<ErrorCode> {
    type Errors = Vec<(ErrorCode, &'static [Condition])>;
    // The census asks this for every request, and a search of the table for each of Kafka's errors would be slow.
    static BY_API: LazyLock<BTreeMap<ApiKey, Errors>> = LazyLock::new(|| {
        let errors = |api| all_errors().filter_map(|code| Some((code, lookup(api, code)?.0))).collect();
        client_apis().iter().map(|api| (*api, errors(*api))).collect()
    });

    let candidates = BY_API.get(&request.header.api).into_iter().flatten();
    candidates
        .filter(|(code, conditions)| {
            !known(*code) && conditions.iter().all(|it| it.holds(request, classic_member))
        })
        .map(|(code, _)| *code)
        .collect()
}

/// The reason why a request cannot get an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Impossible {
    api: ApiKey,
    code: ErrorCode,
    /// `None` if no request of the API can.
    unmet: Option<Condition>,
}

/// Returns the stage at which Kafka can answer a request with an error. `classic_member` is the member id in the last
/// Heartbeat or SyncGroup of the request's connection.
pub(super) fn stage_of(
    code: ErrorCode,
    request: &Request<'_>,
    classic_member: &str,
) -> Result<Stage, Impossible> {
    let api = request.header.api;
    let (conditions, stage) = lookup(api, code).ok_or(Impossible { api, code, unmet: None })?;
    match conditions.iter().copied().find(|condition| !condition.holds(request, classic_member)) {
        None => Ok(stage),
        unmet => Err(Impossible { api, code, unmet }),
    }
}

impl Condition {
    fn holds(self, request: &Request<'_>, classic_member: &str) -> bool {
        let Some(body) = &request.body else { return false };
        let version = request.header.version;
        // The consumer protocol needs version 9 of OffsetCommit and OffsetFetch.
        let is_too_old = version < 9 && request.header.api != TxnOffsetCommit;
        let is_classic = |id: &str| is_too_old || id == classic_member || is_of_classic_group(id);
        match (self, body) {
            (Since(first), _) => version >= first,
            (Before(end), _) => version < end,
            (AcksAll, AnyRequest::Produce(r)) => r.acks == -1,
            (InvalidAcks, AnyRequest::Produce(r)) => !(-1..=1).contains(&r.acks),
            (Idempotent, AnyRequest::Produce(r)) => has_batch(r, |it| it.has_producer_id()),
            (Zstd, AnyRequest::Produce(r)) => {
                has_batch(r, |it| matches!(it.compression(), Ok(Compression::Zstd)))
            }
            (Joining, AnyRequest::ConsumerGroupHeartbeat(r)) => r.member_epoch == 0,
            (NotJoining, AnyRequest::ConsumerGroupHeartbeat(r)) => r.member_epoch != 0,
            (NamesAssignor, AnyRequest::ConsumerGroupHeartbeat(r)) => r.server_assignor.is_some(),
            (ByTopicId, AnyRequest::Metadata(r)) => {
                r.topics.iter().flatten().any(|it| it.topic_id != wire::Uuid::ZERO)
            }
            (EmptyGroupId, _) => request.has_group(""),
            (Transactional, _) => is_transactional(body),
            (NotTransactional, _) => !is_transactional(body),
            (Member, _) => member_id(body).is_some(),
            (NewMember, AnyRequest::JoinGroup(r)) => r.member_id.is_empty() && !is_static(body),
            (StaticMember, _) => is_static(body),
            (ClassicProtocol, _) => member_id(body).is_none_or(is_classic),
            (ConsumerProtocol, _) => !member_id(body).is_none_or(is_classic),
            (InFetchSession, AnyRequest::Fetch(r)) => r.session_epoch > 0,
            (RequiresStable, AnyRequest::OffsetFetch(r)) => r.require_stable,
            _ => unreachable!("the table has {self:?} for {}, which has no such field", body.key()),
        }
    }
}

/// Looks at the first batch of each partition.
fn has_batch(request: &ProduceRequest<'_>, selects: fn(&BatchHeader) -> bool) -> bool {
    let partitions = request.topic_data.iter().flat_map(|topic| &topic.partition_data);
    partitions.filter_map(|partition| partition.records.as_ref()).any(|records| {
        let header = records.slice(0, records.len().min(wire::batch::HEADER_LEN)).to_bytes();
        BatchHeader::parse(&header).is_ok_and(|header| selects(&header))
    })
}

fn is_transactional(request: &AnyRequest<'_>) -> bool {
    match request {
        AnyRequest::Produce(r) => r.transactional_id.is_some(),
        AnyRequest::InitProducerId(r) => r.transactional_id.is_some(),
        AnyRequest::FindCoordinator(r) => r.key_type != super::request::GROUP_KEY,
        _ => false,
    }
}

/// Returns the id of a sender that has joined its group.
fn member_id<'a>(request: &'a AnyRequest<'_>) -> Option<&'a str> {
    match request {
        AnyRequest::OffsetCommit(r) if r.generation_id_or_member_epoch >= 0 => Some(&r.member_id),
        AnyRequest::TxnOffsetCommit(r) if r.generation_id_or_member_epoch >= 0 => Some(&r.member_id),
        AnyRequest::ConsumerGroupHeartbeat(r) if r.member_epoch > 0 => Some(&r.member_id),
        AnyRequest::OffsetFetch(r) => {
            r.groups.iter().find(|group| group.member_epoch >= 0)?.member_id.as_deref()
        }
        _ => None,
    }
}

fn is_static(request: &AnyRequest<'_>) -> bool {
    match request {
        AnyRequest::JoinGroup(r) => r.group_instance_id.is_some(),
        AnyRequest::SyncGroup(r) => r.group_instance_id.is_some(),
        AnyRequest::Heartbeat(r) => r.group_instance_id.is_some(),
        AnyRequest::LeaveGroup(r) => r.members.iter().any(|member| member.group_instance_id.is_some()),
        AnyRequest::ConsumerGroupHeartbeat(r) => r.instance_id.is_some(),
        AnyRequest::OffsetCommit(r) => r.group_instance_id.is_some(),
        AnyRequest::TxnOffsetCommit(r) => r.group_instance_id.is_some(),
        _ => false,
    }
}

/// Returns true for an id of `ClassicGroup.generateMemberId`: a name, a dash and a UUID. A commit does not name its
/// protocol, and can be the first request that passes on its connection.
fn is_of_classic_group(member_id: &str) -> bool {
    let mut lengths = member_id.rsplit('-').map(str::len);
    lengths.by_ref().take(5).eq([12, 4, 4, 4, 8]) && lengths.next().is_some()
}

impl std::fmt::Display for Impossible {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Impossible { api, code, unmet } = *self;
        let Some(unmet) = unmet else { return write!(f, "Kafka never answers {api} with {code}") };
        write!(f, "Kafka answers {api} with {code} only ")?;
        f.write_str(match unmet {
            Since(first) => return write!(f, "from version {first} of the request on"),
            Before(end) => return write!(f, "before version {end} of the request"),
            AcksAll => "with acks=all",
            InvalidAcks => "if acks is not 0, 1 or all",
            Idempotent => "for an idempotent producer",
            Transactional => "for a transactional id",
            NotTransactional => "without a transactional id",
            Member => "if the request names a member that has joined the group",
            NewMember => "for a consumer that has no member id and no group.instance.id",
            Joining => "when a member joins",
            NotJoining => "after a member has joined",
            EmptyGroupId => "for an empty group.id",
            NamesAssignor => "with a group.remote.assignor",
            ByTopicId => "if the request names a topic by its id",
            Zstd => "with compression.type=zstd",
            StaticMember => "with a group.instance.id",
            ClassicProtocol => "with group.protocol=classic",
            ConsumerProtocol => "with group.protocol=consumer",
            InFetchSession => "within a fetch session",
            RequiresStable => "if the request asks for stable offsets",
        })
    }
}
