//! Quotas on the serving side of Fetch: the leader replication throttle (KIP-73) and client fetch quotas.
//!
//! A client that exceeds its quota gets an empty response with a throttle time, as if it had not fetched
//! (`KafkaApis.handleFetchRequest`, `FetchContext.getThrottledResponse`).
//!
//! For followers, this follows Kafka's `ReplicaManager.shouldLeaderThrottle` and `BrokerConfigHandler`. While
//! the leader quota is exceeded, a follower outside of the ISR gets no records of a throttled partition, and
//! withheld bytes do not complete its delayed fetch. It fetches again after that request times out. The
//! follower's side is in `fetcher`.

use alloc::vec::Vec;

use wire::drive::Instant;
use wire::messages::FetchResponse;
use wire::messages::fetch_response::FetchableTopicResponse;
use wire::{Message, Writer};

use super::ReplicaManager;
use super::fetch::{FetchKind, FetchOp, Read};
use super::partition::PartitionIx;
use super::session::{Entry, INVALID_SESSION_ID, SetIx};
use crate::config::Dynamic;
use crate::config::quota::{FOLLOWER_RATE, LEADER_RATE};
use crate::ctx::Ctx;
use crate::metadata::MetadataImage;

impl ReplicaManager {
    /// Applies the configured replication rates.
    pub(super) fn set_quotas(&mut self, dynamic: Dynamic<'_>) {
        // Kafka uses the maximum value to mean unlimited.
        let rate = |name: &str| dynamic.broker_quota(name).filter(|rate| *rate < i64::MAX as u64);
        self.quotas.leader.set_rate(rate(LEADER_RATE));
        self.quotas.follower.set_rate(rate(FOLLOWER_RATE));
    }

    /// Returns true if a partition's records must currently be withheld from a follower.
    pub(super) fn leader_throttles(&mut self, ix: PartitionIx, follower: i32, now: Instant) -> bool {
        let partition = self.table.get(ix);
        partition.throttled.leader
            && partition.leading.as_ref().is_some_and(|l| !l.isr.committed.contains(&follower))
            && self.quotas.leader.exceeded(now)
    }

    /// Returns the bytes that an append to a throttled partition adds to a follower's parked request. Returns
    /// `None` while the follower is throttled; afterwards the result includes the bytes withheld earlier.
    #[inline(never)]
    pub(super) fn let_through(
        &mut self,
        now: Instant,
        ix: PartitionIx,
        at: SetIx,
        entry: u32,
        bytes: usize,
    ) -> Option<usize> {
        let Some(follower) = self.sets.get(at).follower else { return Some(bytes) };
        let throttled = self.leader_throttles(ix, follower.id, now);
        let withheld = &mut self.sets.get_mut(at).entry_mut(entry).withheld;
        let all = withheld.saturating_add(bytes);
        *withheld = if throttled { all } else { 0 };
        (!throttled).then_some(all)
    }

    /// Returns true if the topic's leader throttle list includes this broker's replica of the entry's
    /// partition.
    pub(super) fn is_listed(&self, entry: &Entry) -> bool {
        let at = entry.at.or_else(|| self.table.find(entry.topic.as_ref(), entry.wanted.partition));
        at.is_some_and(|ix| self.table.get(ix).throttled.leader)
    }

    /// Charges the reads to the client's quota. Returns the throttle time in milliseconds if they exceed it.
    #[inline(never)]
    pub(super) fn throttle_client(
        &self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        at: SetIx,
        op: FetchOp,
        reads: &[Read],
    ) -> Option<i32> {
        if self.sets.get(at).follower.is_some() {
            return None;
        }
        let bytes = self.response_bytes(image, at, op, reads);
        ctx.net.throttle_fetch(ctx.now.mono, ctx.out, op.token, bytes)
    }

    /// Returns the size that the response would have (`FetchContext.getResponseSize`).
    fn response_bytes(&self, image: &MetadataImage, at: SetIx, op: FetchOp, reads: &[Read]) -> usize {
        let set = self.sets.get(at);
        let all = op.kind != FetchKind::Incremental;
        let told = reads.iter().filter(|read| all || read.must_respond(set.entry(read.entry)));
        let mut told: Vec<Read> = told.cloned().collect();
        size_of(op.token.version, self.topic_responses(image, at, op, &mut told, &mut Vec::new(), None))
    }

    /// Sends an empty response with the throttle time, without creating a session. The requested partitions
    /// stay dirty.
    #[inline(never)]
    pub(super) fn answer_throttled(
        &mut self,
        ctx: &mut Ctx<'_>,
        at: SetIx,
        op: FetchOp,
        throttle_time_ms: i32,
    ) {
        let set = self.sets.get_mut(at);
        let session_id = match op.kind {
            FetchKind::Incremental => set.session_id,
            FetchKind::Sessionless | FetchKind::Full => INVALID_SESSION_ID,
        };
        let response = FetchResponse { session_id, throttle_time_ms, ..FetchResponse::default() };
        ctx.net.respond(ctx.out, op.token, &response);
        set.clean(|_| true);
        if set.session_id == INVALID_SESSION_ID {
            self.drop_set(at);
        }
    }
}

/// The size of a response as Kafka's `FetchResponse.sizeOf` counts it.
pub(super) fn size_of(version: i16, responses: Vec<FetchableTopicResponse<'_>>) -> usize {
    let response = FetchResponse { responses, ..FetchResponse::default() };
    let mut w = Writer::new();
    match response.encode(&mut w, version) {
        Ok(()) => 4 + w.len(),
        Err(error) => panic!("cannot encode a fetch response to measure its size: {error}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::Rope;
    use wire::messages::fetch_response::PartitionData;

    #[test]
    fn a_response_counts_with_its_size_and_its_head() {
        // Kafka 4.3.1: FetchResponse.sizeOf(17, …) of an empty response, and of one partition with 1,000
        // bytes.
        assert_eq!(size_of(17, Vec::new()), 16);
        let records = Some(Rope::from(bytes::Bytes::from(alloc::vec![0; 1_000])));
        let partitions = alloc::vec![PartitionData { records, ..PartitionData::default() }];
        let topic = FetchableTopicResponse { partitions, ..FetchableTopicResponse::default() };
        assert_eq!(size_of(17, alloc::vec![topic]), 1_072);
    }
}
