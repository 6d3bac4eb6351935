//! Transaction calls: listTransactions, describeTransactions, describeProducers, abortTransaction,
//! forceTerminateTransaction.
//!
//! Listings are merged from all brokers. Requests about a transactional id go to its coordinator, and
//! requests about a partition to its leader (or to an explicitly named broker). Both are looked up again if
//! they have moved.

mod by_leader;

use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;

use wire::ApiKey;
use wire::drive::Now;
use wire::error::ErrorCode;
use wire::messages::describe_transactions_request::DescribeTransactionsRequest;
use wire::messages::find_coordinator_request::FindCoordinatorRequest;
use wire::messages::init_producer_id_request::InitProducerIdRequest;
use wire::messages::list_transactions_request::ListTransactionsRequest;
use wire::messages::metadata_request::MetadataRequest;
use wire::sorted::SortedMap;

use super::{Admin, AdminResult, Answer, CallId, Link, NextRequest, Op, Route, Step};
use crate::error::ClientError;
use crate::event::TopicPartition;
use by_leader::ByLeader;

/// `FindCoordinatorRequest.CoordinatorType.TRANSACTION`.
const TRANSACTION: i8 = 1;

/// Filter for `listTransactions`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionFilter {
    /// Producer ids to match; empty matches all.
    pub producer_ids: Vec<i64>,
    /// Minimum running time in milliseconds; negative matches all.
    pub longer_than_ms: i64,
    /// Regular expression that the transactional id must match.
    pub pattern: Option<String>,
}

impl Default for TransactionFilter {
    fn default() -> TransactionFilter {
        TransactionFilter { producer_ids: Vec::new(), longer_than_ms: -1, pattern: None }
    }
}

/// An entry in the result of `listTransactions`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionListing {
    /// The transactional id.
    pub id: String,
    pub producer_id: i64,
    /// Kafka's name of the transaction state.
    pub state: String,
}

/// An entry in the result of `describeTransactions`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionDescription {
    pub coordinator: i32,
    /// Kafka's name of the transaction state.
    pub state: String,
    pub producer_id: i64,
    pub producer_epoch: i16,
    /// Time after which the coordinator aborts a transaction.
    pub timeout_ms: i32,
    /// Start time of the latest transaction, by the coordinator's clock.
    pub started_ms: Option<i64>,
    /// The partitions that have no marker yet.
    pub partitions: Vec<TopicPartition>,
}

/// An entry in the result of `describeProducers`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProducerInfo {
    pub id: i64,
    pub epoch: i32,
    /// Last sequence number written; -1 if there is none.
    pub last_sequence: i32,
    /// Timestamp of the producer's last batch.
    pub last_timestamp: i64,
    /// Epoch of the coordinator that wrote the producer's last marker.
    pub coordinator_epoch: Option<i32>,
    /// First offset of the producer's open transaction.
    pub transaction_start: Option<i64>,
}

/// Identifies the transaction that `abortTransaction` aborts on a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AbortSpec {
    pub partition: TopicPartition,
    pub producer_id: i64,
    pub producer_epoch: i16,
    /// Coordinator epoch to write into the marker.
    pub coordinator_epoch: i32,
}

impl core::fmt::Display for AbortSpec {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        write!(
            f,
            "AbortTransactionSpec(topicPartition={}, producerId={}, producerEpoch={}, coordinatorEpoch={})",
            self.partition, self.producer_id, self.producer_epoch, self.coordinator_epoch
        )
    }
}

impl Admin {
    /// Lists transactional ids, grouped by coordinator.
    pub fn list_transactions(&mut self, now: Now, filter: TransactionFilter) -> CallId {
        self.begin(now, "listTransactions(api=METADATA)", Route::Any, Box::new(FindBrokers { filter }))
    }

    /// Describes the transaction state of each transactional id.
    pub fn describe_transactions(&mut self, now: Now, ids: &[String]) -> CallId {
        self.of_ids(now, ids, ByCoordinator::Describe)
    }

    /// Fences the producer of a transactional id, which ends its transaction.
    pub fn force_terminate_transaction(&mut self, now: Now, id: &str) -> CallId {
        self.of_ids(now, &[id.into()], ByCoordinator::Fence)
    }

    fn of_ids(&mut self, now: Now, ids: &[String], wanted: ByCoordinator) -> CallId {
        if ids.is_empty() {
            return self.begin_done(wanted.nothing());
        }
        self.begin_all(now, ids.iter().map(|id| wanted.lookup(id.clone())).collect())
    }

    /// Describes the active producers of each partition, as seen by its leader or by `broker`.
    pub fn describe_producers(
        &mut self,
        now: Now,
        partitions: Vec<TopicPartition>,
        broker: Option<i32>,
    ) -> CallId {
        if partitions.is_empty() {
            return self.begin_done(AdminResult::Producers(SortedMap::new()));
        }
        let wanted = ByLeader::Producers { broker };
        let first = match broker {
            Some(broker) => wanted.fulfil(broker, partitions),
            None => wanted.lookup(partitions),
        };
        self.begin_all(now, vec![first])
    }

    /// Writes an abort marker to a partition with a hanging transaction.
    pub fn abort_transaction(&mut self, now: Now, spec: AbortSpec) -> CallId {
        let partitions = vec![spec.partition.clone()];
        self.begin_all(now, vec![ByLeader::Abort(spec).lookup(partitions)])
    }
}

// --- listing

/// Finds the brokers to send ListTransactions to.
#[derive(Clone)]
struct FindBrokers {
    filter: TransactionFilter,
}

impl Op for FindBrokers {
    fn key(&self) -> ApiKey {
        ApiKey::Metadata
    }

    fn send(&self, link: Link<'_>) {
        link.send(&MetadataRequest { topics: Some(Vec::new()), ..MetadataRequest::default() });
    }

    fn answered(&mut self, answer: &Answer<'_>) -> Step {
        let response = match answer.decode::<MetadataRequest<'_>>() {
            Ok(response) => response,
            Err(step) => return step,
        };
        if response.brokers.is_empty() {
            return Step::Failed(ClientError::from_code(ErrorCode::BROKER_NOT_AVAILABLE, None));
        }
        let list = |broker: i32| NextRequest {
            name: "listTransactions(api=LIST_TRANSACTIONS)".into(),
            route: Route::Node(broker),
            op: Box::new(ListTransactions { broker, filter: self.filter.clone() }),
        };
        let next = response.brokers.iter().map(|broker| list(broker.node_id)).collect();
        Step::Next { known: None, next, after_error: false }
    }

    fn failed(&mut self, error: ClientError) -> AdminResult {
        AdminResult::Transactions(Err(error))
    }
}

#[derive(Clone)]
struct ListTransactions {
    broker: i32,
    filter: TransactionFilter,
}

impl Op for ListTransactions {
    fn key(&self) -> ApiKey {
        ApiKey::ListTransactions
    }

    fn send(&self, link: Link<'_>) {
        let (with_duration, with_pattern) = (link.version >= 1, link.version >= 2);
        link.send(&ListTransactionsRequest {
            state_filters: Vec::new(),
            producer_id_filters: self.filter.producer_ids.clone(),
            duration_filter: if with_duration { self.filter.longer_than_ms } else { -1 },
            transactional_id_pattern: self
                .filter
                .pattern
                .as_deref()
                .filter(|_| with_pattern)
                .map(Cow::Borrowed),
        });
    }

    fn answered(&mut self, answer: &Answer<'_>) -> Step {
        let response = match answer.decode::<ListTransactionsRequest<'_>>() {
            Ok(response) => response,
            Err(step) => return step,
        };
        match ErrorCode(response.error_code) {
            ErrorCode::NONE => {}
            code @ (ErrorCode::COORDINATOR_LOAD_IN_PROGRESS | ErrorCode::COORDINATOR_NOT_AVAILABLE) => {
                return Step::Failed(ClientError::from_code(code, None));
            }
            code => {
                let text = format!(
                    "ListTransactions request sent to broker {} failed with an unexpected exception",
                    self.broker
                );
                return Step::Failed(ClientError::from_code(code, Some(&text)));
            }
        }
        let listing = |told: &wire::messages::list_transactions_response::TransactionState<'_>| {
            let (id, state) = (told.transactional_id.to_string(), told.transaction_state.to_string());
            TransactionListing { id, producer_id: told.producer_id, state }
        };
        let listings = response.transaction_states.iter().map(listing).collect();
        Step::Done(AdminResult::Transactions(Ok(SortedMap::from([(self.broker, listings)]))))
    }

    fn failed(&mut self, error: ClientError) -> AdminResult {
        AdminResult::Transactions(Err(error))
    }
}

// --- one transactional id

/// An operation that the transaction coordinator handles.
#[derive(Clone, Copy)]
enum ByCoordinator {
    Describe,
    Fence,
}

impl ByCoordinator {
    fn name(self, api: &str) -> String {
        let call = match self {
            ByCoordinator::Describe => "describeTransactions",
            ByCoordinator::Fence => "fenceProducer",
        };
        format!("{call}(api={api})")
    }

    fn nothing(self) -> AdminResult {
        match self {
            ByCoordinator::Describe => AdminResult::TransactionDescriptions(SortedMap::new()),
            ByCoordinator::Fence => AdminResult::Done(SortedMap::new()),
        }
    }

    fn lookup(self, id: String) -> NextRequest {
        let op = Box::new(FindCoordinator { id, wanted: self });
        NextRequest { name: self.name("FIND_COORDINATOR"), route: Route::Any, op }
    }

    fn fulfil(self, id: String, coordinator: i32) -> NextRequest {
        let (name, op): (String, Box<dyn Op>) = match self {
            ByCoordinator::Describe => {
                (self.name("DESCRIBE_TRANSACTIONS"), Box::new(Describe { id, coordinator }))
            }
            ByCoordinator::Fence => (self.name("INIT_PRODUCER_ID"), Box::new(Fence { id })),
        };
        NextRequest { name, route: Route::Node(coordinator), op }
    }

    fn failed(self, id: &str, error: ClientError) -> AdminResult {
        match self {
            ByCoordinator::Describe => {
                AdminResult::TransactionDescriptions(SortedMap::from([(id.into(), Err(error))]))
            }
            ByCoordinator::Fence => AdminResult::Done(SortedMap::from([(id.into(), Err(error))])),
        }
    }

    /// Handles an error from the coordinator. `request` is the request's name in the message of Java's
    /// exception.
    fn error(self, id: &str, code: ErrorCode, request: &str) -> Step {
        let why = match code {
            ErrorCode::NOT_COORDINATOR | ErrorCode::COORDINATOR_NOT_AVAILABLE => {
                return Step::Next { known: None, next: vec![self.lookup(id.into())], after_error: true };
            }
            code if code.retriable() => return Step::Failed(ClientError::from_code(code, None)),
            ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED | ErrorCode::CLUSTER_AUTHORIZATION_FAILED => {
                "due to authorization failure"
            }
            ErrorCode::TRANSACTIONAL_ID_NOT_FOUND => "because the ID could not be found",
            _ => "due to unexpected error",
        };
        let text = format!("{request} request for transactionalId `{id}` failed {why}");
        Step::Failed(ClientError::from_code(code, Some(&text)))
    }
}

/// Looks up the coordinator of a transactional id.
#[derive(Clone)]
struct FindCoordinator {
    id: String,
    wanted: ByCoordinator,
}

impl Op for FindCoordinator {
    fn key(&self) -> ApiKey {
        ApiKey::FindCoordinator
    }

    fn send(&self, link: Link<'_>) {
        link.send(&FindCoordinatorRequest {
            key_type: TRANSACTION,
            coordinator_keys: vec![Cow::Owned(self.id.clone())],
            ..FindCoordinatorRequest::default()
        });
    }

    fn answered(&mut self, answer: &Answer<'_>) -> Step {
        let response = match answer.decode::<FindCoordinatorRequest<'_>>() {
            Ok(response) => response,
            Err(step) => return step,
        };
        let Some(found) = response.coordinators.iter().find(|found| found.key == self.id) else {
            return Step::Failed(ClientError::from_code(ErrorCode::COORDINATOR_NOT_AVAILABLE, None));
        };
        if found.error_code != 0 {
            let message = found.error_message.as_deref().filter(|text| !text.is_empty());
            return Step::Failed(ClientError::from_code(ErrorCode(found.error_code), message));
        }
        let next = vec![self.wanted.fulfil(self.id.clone(), found.node_id)];
        Step::Next { known: None, next, after_error: false }
    }

    fn failed(&mut self, error: ClientError) -> AdminResult {
        self.wanted.failed(&self.id, error)
    }
}

#[derive(Clone)]
struct Describe {
    id: String,
    coordinator: i32,
}

impl Op for Describe {
    fn key(&self) -> ApiKey {
        ApiKey::DescribeTransactions
    }

    fn send(&self, link: Link<'_>) {
        let transactional_ids = vec![Cow::Borrowed(&*self.id)];
        link.send(&DescribeTransactionsRequest { transactional_ids });
    }

    fn answered(&mut self, answer: &Answer<'_>) -> Step {
        let response = match answer.decode::<DescribeTransactionsRequest<'_>>() {
            Ok(response) => response,
            Err(step) => return step,
        };
        let Some(told) = response.transaction_states.iter().find(|told| told.transactional_id == self.id)
        else {
            return Step::Failed(ClientError::kafka("The coordinator answered another transactional id"));
        };
        if told.error_code != 0 {
            let code = ErrorCode(told.error_code);
            return ByCoordinator::Describe.error(&self.id, code, "DescribeTransactions");
        }
        let partitions = told.topics.iter().flat_map(|topic| {
            topic.partitions.iter().map(|&number| TopicPartition::new(topic.topic.as_ref(), number))
        });
        let description = TransactionDescription {
            coordinator: self.coordinator,
            state: told.transaction_state.to_string(),
            producer_id: told.producer_id,
            producer_epoch: told.producer_epoch,
            timeout_ms: told.transaction_timeout_ms,
            started_ms: (told.transaction_start_time_ms >= 0).then_some(told.transaction_start_time_ms),
            partitions: partitions.collect(),
        };
        let each = SortedMap::from([(self.id.clone(), Ok(description))]);
        Step::Done(AdminResult::TransactionDescriptions(each))
    }

    fn failed(&mut self, error: ClientError) -> AdminResult {
        ByCoordinator::Describe.failed(&self.id, error)
    }
}

/// Fences the current producer by initializing a new one with the same transactional id.
#[derive(Clone)]
struct Fence {
    id: String,
}

impl Op for Fence {
    fn key(&self) -> ApiKey {
        ApiKey::InitProducerId
    }

    fn send(&self, link: Link<'_>) {
        let transaction_timeout_ms = link.timeout_ms();
        link.send(&InitProducerIdRequest {
            transactional_id: Some(Cow::Borrowed(&*self.id)),
            transaction_timeout_ms,
            producer_id: -1,
            producer_epoch: -1,
            ..InitProducerIdRequest::default()
        });
    }

    fn answered(&mut self, answer: &Answer<'_>) -> Step {
        let response = match answer.decode::<InitProducerIdRequest<'_>>() {
            Ok(response) => response,
            Err(step) => return step,
        };
        match ErrorCode(response.error_code) {
            ErrorCode::NONE => Step::Done(AdminResult::Done(SortedMap::from([(self.id.clone(), Ok(()))]))),
            code => ByCoordinator::Fence.error(&self.id, code, "InitProducerId"),
        }
    }

    fn failed(&mut self, error: ClientError) -> AdminResult {
        ByCoordinator::Fence.failed(&self.id, error)
    }
}
