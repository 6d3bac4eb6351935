//! The transaction coordinator (KIP-98, KIP-890): tracks the producer of each transactional id, the
//! partitions of its transaction, and its outcome.
//!
//! [`TransactionCoordinator`] has a shard for each `__transaction_state` partition that this broker leads. It
//! guarantees that a decided transaction is completed in every partition, by this broker or the next leader;
//! that no transaction stays open longer than its `transaction.timeout.ms` plus one check interval; and that
//! a new producer fences the earlier one with the same transactional id.
//!
//! `state` defines the state transitions, `decide` maps requests to them, `shard` writes them and responds,
//! `markers` ends transactions in their partitions, and `describe` lists them.

mod decide;
mod describe;
mod markers;
mod shard;
mod state;
#[cfg(test)]
mod tests;

use alloc::borrow::Cow;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;
use wire::error::ErrorCode;
use wire::messages::add_partitions_to_txn_request::{AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction};
use wire::messages::add_partitions_to_txn_response::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnResult, AddPartitionsToTxnTopicResult,
};
use wire::messages::{
    AddOffsetsToTxnRequest, AddOffsetsToTxnResponse, AddPartitionsToTxnRequest, AddPartitionsToTxnResponse,
    EndTxnRequest, EndTxnResponse, InitProducerIdRequest, InitProducerIdResponse,
};
use wire::sans_io::Instant;
use wire::sorted::{SortedMap, SortedSet};

use super::{GROUP_TOPIC, TRANSACTION_TOPIC};
use crate::ctx::Ctx;
use crate::metadata::MetadataImage;
use crate::net::{CallOutcome, RequestToken, TransactionCall};
use crate::producer_ids::{self, ProducerIds};
use crate::replica::{ReplicaManager, StatePartition};
use decide::EndRequest;
use shard::{AddWaiter, Cx, IdSource, TransactionShard};
use state::{EPOCH_BUMP_VERSION, NO_PRODUCER_EPOCH, NO_PRODUCER_ID, Partition, ProducerIdAndEpoch};

pub use state::TransactionState;

const NO_CLAIM: ProducerIdAndEpoch =
    ProducerIdAndEpoch { producer_id: NO_PRODUCER_ID, epoch: NO_PRODUCER_EPOCH };

/// Result of one transaction of an AddPartitionsToTxn request.
#[derive(Clone, Copy, Debug)]
struct AddResult {
    request: u64,
    index: usize,
    error: ErrorCode,
}

/// An AddPartitionsToTxn request with writes still in progress.
#[derive(Clone, Debug)]
struct AddRequest {
    token: RequestToken,
    /// Each transactional id with its partitions and their results.
    transactions: Vec<(String, Vec<(Partition, ErrorCode)>)>,
    remaining: usize,
}

/// The coordinator of the transactional ids whose partitions this broker leads.
#[derive(Clone, Debug, Default)]
pub struct TransactionCoordinator {
    shards: SortedMap<i32, TransactionShard>,
    /// Partitions that this broker leads but has not loaded yet.
    loading: SortedSet<i32>,
    /// Shards with uncommitted writes.
    waiting: SortedSet<i32>,
    requests: SortedMap<u64, AddRequest>,
    last_request: u64,
    due: Option<Instant>,
    /// The time of the first metadata, at which Kafka starts its coordinator.
    started_at: Option<Instant>,
    stopped: bool,
}

impl TransactionCoordinator {
    // --- leadership

    /// Updates the set of led partitions from the metadata. New ones are loaded by the next
    /// [`TransactionCoordinator::advance`].
    pub fn on_metadata(&mut self, ctx: &mut Ctx<'_>, replicas: &mut ReplicaManager, image: &MetadataImage) {
        self.started_at.get_or_insert(ctx.now.mono);
        let led: SortedMap<i32, i32> = match image.topics.topic_named(TRANSACTION_TOPIC) {
            None => SortedMap::new(),
            Some(topic) => (topic.partitions.iter())
                .filter(|(_, registration)| registration.leader == ctx.config.node_id)
                .map(|(partition, registration)| (*partition, registration.leader_epoch))
                .collect(),
        };
        let stale = |shard: &&TransactionShard| led.get(&shard.partition) != Some(&shard.epoch);
        let stale: Vec<i32> = self.shards.values().filter(stale).map(|shard| shard.partition).collect();
        for partition in stale {
            self.unload(ctx, replicas, image, partition);
        }
        self.loading = led.into_keys().filter(|partition| !self.shards.contains_key(partition)).collect();
    }

    fn unload(
        &mut self,
        ctx: &mut Ctx<'_>,
        replicas: &mut ReplicaManager,
        image: &MetadataImage,
        partition: i32,
    ) {
        let Some(shard) = self.shards.remove(&partition) else { return };
        self.waiting.remove(&partition);
        let mut added = Vec::new();
        shard.unload(&mut Cx { ctx, image, replicas, added: &mut added });
        self.finish_call(ctx, added);
    }

    /// Loads the partitions that have become writable and completes committed writes. Returns true if
    /// anything happened.
    pub fn advance(
        &mut self,
        ctx: &mut Ctx<'_>,
        replicas: &mut ReplicaManager,
        image: &MetadataImage,
    ) -> bool {
        if self.is_idle() {
            return false;
        }
        let mut added = Vec::new();
        let mut progressed = false;
        for partition in self.loading.clone() {
            let state_partition = StatePartition { topic: TRANSACTION_TOPIC, partition };
            let Some(epoch) = replicas.state_leader_epoch(state_partition) else { continue };
            let mut cx = Cx { ctx, image, replicas, added: &mut added };
            self.loading.remove(&partition);
            let started_at = self.started_at.expect("only metadata makes this broker load a partition");
            if let Ok(shard) = TransactionShard::load(&mut cx, partition, epoch, started_at) {
                self.shards.insert(partition, shard);
                self.waiting.insert(partition);
                progressed = true;
            }
        }
        for partition in self.waiting.clone() {
            let shard = self.shards.get_mut(&partition).expect("every waiting partition has a shard");
            progressed |= shard.advance(&mut Cx { ctx, image, replicas, added: &mut added });
            if !shard.has_pending_writes() {
                self.waiting.remove(&partition);
            }
        }
        if progressed {
            self.finish_call(ctx, added);
        }
        progressed
    }

    /// Returns true if no partition is waiting to be loaded or for a commit.
    pub fn is_idle(&self) -> bool {
        self.loading.is_empty() && self.waiting.is_empty() || self.stopped
    }

    /// Stops all further writes.
    pub fn stop(&mut self) {
        self.stopped = true;
    }

    /// Runs at the end of every call: sends the responses that are complete and recomputes the deadline.
    fn finish_call(&mut self, ctx: &mut Ctx<'_>, added: Vec<AddResult>) {
        for AddResult { request, index, error } in added {
            let Some(open) = self.requests.get_mut(&request) else { continue };
            for (_, result) in &mut open.transactions[index].1 {
                *result = error;
            }
            open.remaining -= 1;
            if open.remaining == 0 {
                let open = self.requests.remove(&request).expect("the request was looked up above");
                respond_add_partitions(ctx, &open);
            }
        }
        for (partition, shard) in &self.shards {
            if shard.has_pending_writes() {
                self.waiting.insert(*partition);
            }
        }
        self.due = self.shards.values().filter_map(TransactionShard::deadline).min();
    }

    /// Returns the shard of a transactional id.
    fn shard_for(&mut self, ctx: &Ctx<'_>, id: &str) -> Result<&mut TransactionShard, ErrorCode> {
        let partition = ctx.coordinators.transaction_partition(id).ok_or(ErrorCode::NOT_COORDINATOR)?;
        if self.loading.contains(&partition) {
            return Err(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS);
        }
        self.shards.get_mut(&partition).ok_or(ErrorCode::NOT_COORDINATOR)
    }

    // --- requests

    /// InitProducerId (22), with or without a transactional id.
    #[allow(clippy::too_many_arguments, reason = "the node owns the components that the handler needs")]
    pub fn handle_init_producer_id(
        &mut self,
        ctx: &mut Ctx<'_>,
        replicas: &mut ReplicaManager,
        image: &MetadataImage,
        ids: &mut ProducerIds,
        broker_epoch: i64,
        token: RequestToken,
        request: &InitProducerIdRequest<'_>,
    ) {
        if let Err(error) = producer_ids::validate_request(ctx, request) {
            return respond_init(ctx, token, Err(error));
        }
        let Some(id) = request.transactional_id.as_deref() else {
            return ids.handle_init_producer_id(ctx, broker_epoch, token);
        };
        let claim = ProducerIdAndEpoch { producer_id: request.producer_id, epoch: request.producer_epoch };
        let claim = Some(claim).filter(|claim| *claim != NO_CLAIM);
        let timeout_ms = request.transaction_timeout_ms;
        let mut added = Vec::new();
        match self.shard_for(ctx, id) {
            Err(error) => return respond_init(ctx, token, Err(error)),
            Ok(shard) => {
                let mut cx = Cx { ctx, image, replicas, added: &mut added };
                shard.init(&mut cx, &mut IdSource { ids, broker_epoch }, token, id, timeout_ms, claim);
            }
        }
        self.finish_call(ctx, added);
    }

    /// EndTxn (26).
    #[allow(clippy::too_many_arguments, reason = "the node owns the components that the handler needs")]
    pub fn handle_end_txn(
        &mut self,
        ctx: &mut Ctx<'_>,
        replicas: &mut ReplicaManager,
        image: &MetadataImage,
        ids: &mut ProducerIds,
        broker_epoch: i64,
        token: RequestToken,
        request: &EndTxnRequest<'_>,
    ) {
        let id = &*request.transactional_id;
        if id.is_empty() {
            return respond_end(ctx, token, Err(ErrorCode::INVALID_REQUEST));
        }
        let end = EndRequest {
            claim: ProducerIdAndEpoch { producer_id: request.producer_id, epoch: request.producer_epoch },
            commit: request.committed,
            client_version: if token.version > 4 { EPOCH_BUMP_VERSION } else { 0 },
        };
        let mut added = Vec::new();
        match self.shard_for(ctx, id) {
            Err(error) => return respond_end(ctx, token, Err(error)),
            Ok(shard) => {
                let mut cx = Cx { ctx, image, replicas, added: &mut added };
                shard.end(&mut cx, &mut IdSource { ids, broker_epoch }, token, id, end);
            }
        }
        self.finish_call(ctx, added);
    }

    /// AddOffsetsToTxn (25): adds the group's offsets partition to the transaction.
    pub fn handle_add_offsets(
        &mut self,
        ctx: &mut Ctx<'_>,
        replicas: &mut ReplicaManager,
        image: &MetadataImage,
        token: RequestToken,
        request: &AddOffsetsToTxnRequest<'_>,
    ) {
        let id = &*request.transactional_id;
        if id.is_empty() {
            return respond_add_offsets(ctx, token, ErrorCode::INVALID_REQUEST);
        }
        let Some(partition) = ctx.coordinators.group_partition(&request.group_id) else {
            return respond_add_offsets(ctx, token, ErrorCode::COORDINATOR_NOT_AVAILABLE);
        };
        let claim = ProducerIdAndEpoch { producer_id: request.producer_id, epoch: request.producer_epoch };
        let partitions = [(Arc::from(GROUP_TOPIC), partition)];
        let mut added = Vec::new();
        match self.shard_for(ctx, id) {
            Err(error) => return respond_add_offsets(ctx, token, error),
            Ok(shard) => {
                let mut cx = Cx { ctx, image, replicas, added: &mut added };
                shard.add_partitions(&mut cx, id, claim, &partitions, 0, AddWaiter::Offsets(token));
            }
        }
        self.finish_call(ctx, added);
    }

    /// AddPartitionsToTxn (24). A client sends one transaction; a broker sends several, to verify or to add
    /// partitions.
    pub fn handle_add_partitions(
        &mut self,
        ctx: &mut Ctx<'_>,
        replicas: &mut ReplicaManager,
        image: &MetadataImage,
        token: RequestToken,
        request: &AddPartitionsToTxnRequest<'_>,
    ) {
        let client_transaction = [AddPartitionsToTxnTransaction {
            transactional_id: request.v3_and_below_transactional_id.clone(),
            producer_id: request.v3_and_below_producer_id,
            producer_epoch: request.v3_and_below_producer_epoch,
            verify_only: false,
            topics: if token.version < 4 { request.v3_and_below_topics.clone() } else { Vec::new() },
        }];
        let transactions =
            if token.version < 4 { &client_transaction[..] } else { &request.transactions[..] };
        self.last_request += 1;
        let request_id = self.last_request;
        let parts = transactions
            .iter()
            .map(|t| (t.transactional_id.to_string(), resolve_partitions(image, &t.topics)));
        let open = AddRequest { token, transactions: parts.collect(), remaining: transactions.len() };
        if transactions.is_empty() {
            return respond_add_partitions(ctx, &open);
        }
        self.requests.insert(request_id, open);
        let mut added = Vec::new();
        for (index, transaction) in transactions.iter().enumerate() {
            let mut cx = Cx { ctx, image, replicas, added: &mut added };
            self.add_one(&mut cx, request_id, index, token.version, transaction);
        }
        self.finish_call(ctx, added);
    }

    fn add_one(
        &mut self,
        cx: &mut Cx<'_, '_>,
        request: u64,
        index: usize,
        version: i16,
        transaction: &AddPartitionsToTxnTransaction<'_>,
    ) {
        let id = &*transaction.transactional_id;
        let claim =
            ProducerIdAndEpoch { producer_id: transaction.producer_id, epoch: transaction.producer_epoch };
        let requested = self.requests[&request].transactions[index].1.clone();
        let done = |cx: &mut Cx<'_, '_>, error| cx.added.push(AddResult { request, index, error });
        if requested.iter().any(|(_, error)| error.is_error()) {
            return self.reject_unknown_partitions(cx, request, index);
        }
        if id.is_empty() {
            return done(cx, ErrorCode::INVALID_REQUEST);
        }
        let partitions: Vec<Partition> = requested.into_iter().map(|(partition, _)| partition).collect();
        let shard = match self.shard_for(cx.ctx, id) {
            Err(error) => return done(cx, error),
            Ok(shard) => shard,
        };
        if !transaction.verify_only {
            let reply = AddWaiter::Partitions { request, index };
            let client_version = if version > 3 { EPOCH_BUMP_VERSION } else { 0 };
            return shard.add_partitions(cx, id, claim, &partitions, client_version, reply);
        }
        let results: Vec<ErrorCode> = (partitions.iter())
            .map(|partition| shard.verify(id, claim, partition).err().unwrap_or(ErrorCode::NONE))
            .collect();
        self.complete_immediately(cx.ctx, request, index, results);
    }

    /// Fails all partitions of a transaction because one of them does not exist.
    fn reject_unknown_partitions(&mut self, cx: &mut Cx<'_, '_>, request: u64, index: usize) {
        let parts = &self.requests[&request].transactions[index].1;
        let code = |(_, error): &(Partition, ErrorCode)| match *error {
            ErrorCode::NONE => ErrorCode::OPERATION_NOT_ATTEMPTED,
            error => error,
        };
        let results = parts.iter().map(code).collect();
        self.complete_immediately(cx.ctx, request, index, results);
    }

    fn complete_immediately(
        &mut self,
        ctx: &mut Ctx<'_>,
        request: u64,
        index: usize,
        results: Vec<ErrorCode>,
    ) {
        let open = self
            .requests
            .get_mut(&request)
            .expect("the request stays registered until all its transactions are done");
        for ((_, result), code) in open.transactions[index].1.iter_mut().zip(results) {
            *result = code;
        }
        open.remaining -= 1;
        if open.remaining == 0 {
            let open = self.requests.remove(&request).expect("the request was looked up above");
            respond_add_partitions(ctx, &open);
        }
    }

    // --- responses and timers

    /// Handles the outcome of a WriteTxnMarkers request.
    pub fn handle_outcome(
        &mut self,
        ctx: &mut Ctx<'_>,
        replicas: &mut ReplicaManager,
        image: &MetadataImage,
        call: TransactionCall,
        outcome: CallOutcome,
    ) {
        let Some(shard) = self.shards.get_mut(&call.partition) else { return };
        if shard.epoch != call.coordinator_epoch || self.stopped {
            return;
        }
        let mut added = Vec::new();
        shard.handle_outcome(&mut Cx { ctx, image, replicas, added: &mut added }, call, outcome);
        for shard in self.shards.values_mut().filter(|shard| shard.has_failed_completions()) {
            shard.retry_completions(&mut Cx { ctx, image, replicas, added: &mut added });
        }
        self.finish_call(ctx, added);
    }

    /// Returns the next time to call [`TransactionCoordinator::on_timer`].
    pub fn deadline(&self) -> Option<Instant> {
        self.due.filter(|_| !self.stopped)
    }

    /// Handles timeouts, expirations and retries.
    pub fn on_timer(
        &mut self,
        ctx: &mut Ctx<'_>,
        replicas: &mut ReplicaManager,
        image: &MetadataImage,
        ids: &mut ProducerIds,
        broker_epoch: i64,
    ) {
        let mut added = Vec::new();
        for shard in self.shards.values_mut() {
            if shard.deadline().is_some_and(|index| index <= ctx.now.mono) {
                let mut cx = Cx { ctx, image, replicas, added: &mut added };
                shard.on_timer(&mut cx, &mut IdSource { ids, broker_epoch });
            }
        }
        self.finish_call(ctx, added);
    }

    // --- inspection

    /// Every transactional id that this broker coordinates, with its state, for checkers and reports.
    pub fn transactions(&self) -> impl Iterator<Item = (&Arc<str>, TransactionState)> {
        self.shards
            .values()
            .flat_map(|shard| shard.entries.iter().map(|(id, entry)| (id, entry.current.state)))
    }

    /// Returns the partitions in the present transaction of a transactional id.
    pub fn partitions_of(&self, id: &str) -> Vec<wire::TopicPartition> {
        let entry = self.shards.values().find_map(|shard| shard.entries.get(id));
        let partitions = entry.into_iter().flat_map(|entry| entry.current.partitions.iter());
        partitions
            .map(|(topic, partition)| wire::TopicPartition { topic: topic.clone(), partition: *partition })
            .collect()
    }

    /// Returns true if this broker has loaded this `__transaction_state` partition and coordinates it.
    pub fn coordinates(&self, partition: i32) -> bool {
        self.shards.contains_key(&partition)
    }

    /// The producers whose transactions this broker coordinates and has not completed, for checkers.
    pub fn unfinished(&self) -> impl Iterator<Item = i64> + '_ {
        use TransactionState::{CompleteAbort, CompleteCommit, Dead, Empty};
        let entries = self.shards.values().flat_map(|shard| shard.entries.values());
        let open =
            entries.filter(|e| !matches!(e.current.state, Empty | CompleteCommit | CompleteAbort | Dead));
        open.flat_map(|e| [e.current.producer_id, e.current.previous_producer_id])
    }

    /// Checks the invariants that hold between inputs.
    pub fn check_invariants(&self) {
        for shard in self.shards.values() {
            shard.check_invariants();
        }
    }
}

fn resolve_partitions(
    image: &MetadataImage,
    topics: &[AddPartitionsToTxnTopic<'_>],
) -> Vec<(Partition, ErrorCode)> {
    let mut partitions = Vec::new();
    for topic in topics {
        let known = image.topics.topic_named(&topic.name);
        let name: Arc<str> = known.map_or_else(|| Arc::from(&*topic.name), |known| known.name.clone());
        for partition in &topic.partitions {
            let exists = known.is_some_and(|known| known.partitions.contains_key(partition));
            let error = if exists { ErrorCode::NONE } else { ErrorCode::UNKNOWN_TOPIC_OR_PARTITION };
            partitions.push(((name.clone(), *partition), error));
        }
    }
    partitions
}

// --- responses

/// Maps PRODUCER_FENCED to INVALID_PRODUCER_EPOCH for request versions that predate it.
fn downgrade_fenced_error(version: i16, min_version: i16, error: ErrorCode) -> ErrorCode {
    match error {
        ErrorCode::PRODUCER_FENCED if version < min_version => ErrorCode::INVALID_PRODUCER_EPOCH,
        error => error,
    }
}

fn respond_init(ctx: &mut Ctx<'_>, token: RequestToken, result: Result<ProducerIdAndEpoch, ErrorCode>) {
    let error = result.err().map_or(ErrorCode::NONE, |error| downgrade_fenced_error(token.version, 4, error));
    let claim = result.unwrap_or(NO_CLAIM);
    let response = InitProducerIdResponse {
        error_code: error.0,
        producer_id: claim.producer_id,
        producer_epoch: claim.epoch,
        ..InitProducerIdResponse::default()
    };
    ctx.net.respond(ctx.out, token, &response);
}

fn respond_end(ctx: &mut Ctx<'_>, token: RequestToken, result: Result<ProducerIdAndEpoch, ErrorCode>) {
    let error = result.err().map_or(ErrorCode::NONE, |error| downgrade_fenced_error(token.version, 2, error));
    let mut response = EndTxnResponse { error_code: error.0, ..EndTxnResponse::default() };
    if token.version >= 5 {
        let claim = result.unwrap_or(NO_CLAIM);
        (response.producer_id, response.producer_epoch) = (claim.producer_id, claim.epoch);
    }
    ctx.net.respond(ctx.out, token, &response);
}

fn respond_add_offsets(ctx: &mut Ctx<'_>, token: RequestToken, error: ErrorCode) {
    let error_code = downgrade_fenced_error(token.version, 2, error).0;
    ctx.net.respond(ctx.out, token, &AddOffsetsToTxnResponse { throttle_time_ms: 0, error_code });
}

fn respond_add_partitions(ctx: &mut Ctx<'_>, request: &AddRequest) {
    let version = request.token.version;
    let topic_results = |parts: &'_ [(Partition, ErrorCode)]| {
        let mut topics: Vec<AddPartitionsToTxnTopicResult<'static>> = Vec::new();
        for ((topic, partition), error) in parts {
            let result = AddPartitionsToTxnPartitionResult {
                partition_index: *partition,
                partition_error_code: downgrade_fenced_error(version, 2, *error).0,
            };
            match topics.iter_mut().find(|known| *known.name == **topic) {
                Some(known) => known.results_by_partition.push(result),
                None => topics.push(AddPartitionsToTxnTopicResult {
                    name: Cow::Owned(topic.to_string()),
                    results_by_partition: alloc::vec![result],
                }),
            }
        }
        topics
    };
    let mut response = AddPartitionsToTxnResponse::default();
    for (id, parts) in &request.transactions {
        if version < 4 {
            response.results_by_topic_v3_and_below = topic_results(parts);
        } else {
            response.results_by_transaction.push(AddPartitionsToTxnResult {
                transactional_id: Cow::Borrowed(id),
                topic_results: topic_results(parts),
            });
        }
    }
    ctx.net.respond(ctx.out, request.token, &response);
}
