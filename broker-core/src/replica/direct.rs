//! Fast path for the common forms of Fetch and Produce: requests are parsed in place and responses are
//! written directly, without building message structs.
//!
//! Only the encoding differs ([`wire::fast_path`]); the handling is the same for all requests. Other forms go
//! through [`ReplicaManager::handle_fetch`] and [`ReplicaManager::handle_produce`].

use smallvec::SmallVec;
use wire::direct::{fetch, produce};
use wire::messages::{FetchRequest, ProduceRequest};
use wire::{DecodeError, Message, Reader, Rope};

use super::ReplicaManager;
use super::append::{Answer, Incoming, PartitionAnswer, Terms};
use super::fetch::{FetchOp, Isolation, Read, Way};
use super::session::{SetIx, TopicKey, TopicRef, Wanted};
use crate::ctx::Ctx;
use crate::metadata::MetadataImage;
use crate::net::RequestToken;

impl ReplicaManager {
    /// Handles a Fetch request for a data partition. `r` must be positioned at the body.
    pub fn take_fetch(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        token: RequestToken,
        r: &mut Reader<'_>,
    ) -> Result<(), DecodeError> {
        let body = r.in_one_piece().filter(|_| token.version == fetch::VERSION);
        let Some(request) = body.and_then(fetch::Request::read) else {
            self.handle_fetch(ctx, image, token, &FetchRequest::decode(r, token.version)?);
            return Ok(());
        };
        let Some((at, kind)) = self.begin_fetch(ctx, image, token, &request.head) else { return Ok(()) };
        let set = self.sets.get_mut(at);
        for ask in request.asks() {
            let wanted = Wanted {
                partition: ask.partition,
                current_leader_epoch: ask.current_leader_epoch,
                fetch_offset: ask.fetch_offset,
                last_fetched_epoch: ask.last_fetched_epoch,
                log_start_offset: ask.log_start_offset,
                max_bytes: ask.max_bytes,
            };
            set.want(TopicRef::Id(request.topic_id), wanted, || TopicKey::Id(request.topic_id));
        }
        self.take_rack(at, "", token.version);
        self.serve_set(ctx, image, token, &request.head, (at, kind), Way::Short);
        Ok(())
    }

    /// Handles a Produce request. `r` must be positioned at the body.
    pub fn take_produce(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        token: RequestToken,
        r: &mut Reader<'_>,
    ) -> Result<(), DecodeError> {
        let direct = token.version == produce::VERSION;
        let Some(request) = direct.then(|| produce::Request::read(&mut r.clone())).flatten() else {
            self.handle_produce(ctx, image, token, &ProduceRequest::decode(r, token.version)?);
            return Ok(());
        };
        let topic = TopicRef::Id(request.topic_id);
        let mut incoming: SmallVec<[Incoming<'_>; 4]> = SmallVec::new();
        for part in &request.parts {
            incoming.push(Incoming { topic, index: part.index, records: Some(&part.records) });
        }
        let deadline = ctx.now.mono.plus_millis(request.timeout_ms.max(0) as u64);
        let terms = Terms { token, acks: request.acks, deadline, answer: Answer::Produce };
        self.take_incoming(ctx, image, terms, &incoming, None);
        Ok(())
    }

    /// Encodes a fetch response directly if it contains only offsets and records of a single topic. Moves the
    /// records out of `reads`.
    pub(super) fn fetched_directly(
        &self,
        at: SetIx,
        op: &FetchOp,
        session_id: i32,
        reads: &mut [Read],
    ) -> Option<Rope> {
        if op.token.version != fetch::VERSION {
            return None;
        }
        let Some(first) = reads.first() else {
            return Some(fetch::empty_response(op.token.correlation_id, session_id));
        };
        let set = self.sets.get(at);
        let topic = &set.entry(first.entry).topic;
        let TopicKey::Id(topic_id) = *topic else { return None };
        let is_plain = |read: &Read| {
            read.error.is_none()
                && !read.unknown
                && read.diverging.is_none()
                && read.preferred_read_replica < 0
                && read.aborted.is_empty()
        };
        let is_alike =
            |read: &Read| matches!(set.entry(read.entry).topic, TopicKey::Id(id) if id == topic_id);
        if !reads.iter().all(is_plain) || !reads[1..].iter().all(is_alike) {
            return None;
        }
        let lengths = reads.iter().map(|read| read.records.len());
        let mut writer = fetch::ResponseWriter::new(op.token.correlation_id, session_id, topic_id, lengths)?;
        for read in reads {
            let partition = fetch::Partition {
                index: set.entry(read.entry).wanted.partition,
                high_watermark: read.high_watermark,
                last_stable_offset: read.last_stable_offset,
                log_start_offset: read.log_start_offset,
                records: core::mem::take(&mut read.records),
            };
            writer.partition(partition, op.isolation == Isolation::LastStableOffset);
        }
        Some(writer.finish())
    }
}

/// Encodes a produce response directly if it contains only successful appends to a single topic.
pub(super) fn produced_directly(terms: &Terms, parts: &[PartitionAnswer]) -> Option<Rope> {
    let topic = &parts.first()?.topic;
    let TopicKey::Id(topic_id) = *topic else { return None };
    let is_plain = |part: &PartitionAnswer| {
        part.error.is_none()
            && part.message.is_none()
            && part.record_errors.is_empty()
            && part.topic == *topic
    };
    if terms.token.version != produce::VERSION || !parts.iter().all(is_plain) {
        return None;
    }
    let appended = parts.iter().map(|part| produce::Appended {
        index: part.index,
        base_offset: part.base_offset,
        log_append_time_ms: part.log_append_time,
        log_start_offset: part.log_start_offset,
    });
    produce::response(terms.token.correlation_id, topic_id, appended)
}
