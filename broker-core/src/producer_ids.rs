//! Producer ids (KIP-98, KIP-730): InitProducerId and the blocks from which ids are allocated.
//!
//! A broker obtains blocks of 1,000 ids from the active controller, which records each in a
//! ProducerIdsRecord, so ids are unique in the cluster. The broker requests a block for the first producer,
//! and the next one when 90 % of a block is used. While it has no ids, producers get
//! COORDINATOR_LOAD_IN_PROGRESS and retry. Unused ids are lost when the process exits. Follows
//! `RPCProducerIdManager`.

use wire::error::ErrorCode;
use wire::messages::{
    AllocateProducerIdsRequest, AllocateProducerIdsResponse, InitProducerIdRequest, InitProducerIdResponse,
};
use wire::sans_io::Instant;
use wire::{Message, Reader};

use crate::ctx::Ctx;
use crate::net::{Call, CallOutcome, ChannelId, RequestToken};

/// The only version of AllocateProducerIds.
const VERSION: i16 = 0;
const NO_PRODUCER_ID: i64 = -1;
const NO_PRODUCER_EPOCH: i16 = -1;

/// A range of ids reserved for this broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Block {
    first: i64,
    size: i64,
    claimed: i64,
}

impl Block {
    const EMPTY: Block = Block { first: 0, size: 0, claimed: 0 };

    fn from_response(response: &AllocateProducerIdsResponse) -> Option<Block> {
        let (first, size) = (response.producer_id_start, i64::from(response.producer_id_len));
        let valid = first >= 0 && size > 0 && first.checked_add(size).is_some();
        valid.then_some(Block { first, size, claimed: 0 })
    }

    fn claim(&mut self) -> Option<i64> {
        if self.claimed == self.size {
            return None;
        }
        let id = self.first + self.claimed;
        self.claimed += 1;
        Some(id)
    }

    /// Returns true, once per block, when the next block should be prefetched.
    fn should_prefetch(&self) -> bool {
        self.claimed == self.size * 9 / 10
    }
}

/// `RPCProducerIdManager`, and the part of InitProducerId that needs no transaction coordinator.
#[derive(Clone, Debug)]
pub struct ProducerIds {
    current: Block,
    next: Option<Block>,
    /// True while the request for the next block has no outcome.
    is_in_flight: bool,
    /// End of the backoff after a rejected request.
    not_before: Instant,
}

impl Default for ProducerIds {
    fn default() -> Self {
        ProducerIds { current: Block::EMPTY, next: None, is_in_flight: false, not_before: Instant(0) }
    }
}

impl ProducerIds {
    /// Handles InitProducerId (22) without a transactional id. `broker_epoch` is this broker's registration
    /// epoch.
    pub fn handle_init_producer_id(&mut self, ctx: &mut Ctx<'_>, broker_epoch: i64, token: RequestToken) {
        let response = match self.generate(ctx, broker_epoch) {
            Ok(producer_id) => {
                InitProducerIdResponse { producer_id, producer_epoch: 0, ..InitProducerIdResponse::default() }
            }
            Err(error) => InitProducerIdResponse {
                error_code: error.0,
                producer_id: NO_PRODUCER_ID,
                producer_epoch: NO_PRODUCER_EPOCH,
                ..InitProducerIdResponse::default()
            },
        };
        ctx.net.respond(ctx.out, token, &response);
    }

    /// Returns a producer id that has never been used.
    pub(crate) fn generate(&mut self, ctx: &mut Ctx<'_>, broker_epoch: i64) -> Result<i64, ErrorCode> {
        let id = match self.current.claim() {
            Some(id) => id,
            None => {
                let Some(block) = self.next.take() else {
                    self.request_next_block(ctx, broker_epoch);
                    return Err(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS);
                };
                self.current = block;
                self.current.claim().expect("a new block is not empty")
            }
        };
        if self.current.should_prefetch() {
            self.request_next_block(ctx, broker_epoch);
        }
        Ok(id)
    }

    /// Requests the next block, unless it is already available, requested, or in backoff.
    fn request_next_block(&mut self, ctx: &mut Ctx<'_>, broker_epoch: i64) {
        if self.next.is_some() || self.is_in_flight || self.not_before > ctx.now.mono {
            return;
        }

        self.is_in_flight = true;
        let request = AllocateProducerIdsRequest { broker_id: ctx.config.node_id, broker_epoch };
        ctx.net.call_controller(ctx.now, ctx.out, &request, VERSION, Call::AllocateProducerIds);
    }

    /// Handles the outcome of a block request. After a failure, the next InitProducerId causes a new request.
    pub fn handle_outcome(&mut self, ctx: &mut Ctx<'_>, outcome: CallOutcome) {
        self.is_in_flight = false;

        if let CallOutcome::Response { body, version } = outcome
            && let Ok(response) = AllocateProducerIdsResponse::decode(&mut Reader::new(&body), version)
            && response.error_code == ErrorCode::NONE.0
        {
            self.next = Block::from_response(&response);
        }
        if self.next.is_none() {
            self.not_before = ctx.now.mono + ctx.net.retry_backoff(ChannelId::Forwarding, 0);
        }
    }
}

/// Validates an InitProducerId request, with or without a transactional id.
pub(crate) fn validate_request(ctx: &Ctx<'_>, request: &InitProducerIdRequest<'_>) -> Result<(), ErrorCode> {
    if (request.producer_id == NO_PRODUCER_ID) != (request.producer_epoch == NO_PRODUCER_EPOCH) {
        return Err(ErrorCode::INVALID_REQUEST);
    }
    match request.transactional_id.as_deref() {
        None => Ok(()),
        Some("") => Err(ErrorCode::INVALID_REQUEST),
        Some(_) => {
            let limit = ctx.config.max_transaction_timeout_ms;
            if !(1..=limit).contains(&request.transaction_timeout_ms) {
                return Err(ErrorCode::INVALID_TRANSACTION_TIMEOUT);
            }
            Ok(())
        }
    }
}
