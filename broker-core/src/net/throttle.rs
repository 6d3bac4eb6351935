//! Throttling of clients that exceed a quota (KIP-219).
//!
//! The response with the throttle time is sent immediately. The connection then stays muted for that time, so
//! a client gains nothing by ignoring it.

use wire::sans_io::{ConnId, Instant};

use super::{Conn, Net, RequestToken};
use crate::event::Event;
use crate::io::Outputs;
use crate::metadata::ClientQuotasImage;
use crate::quota::clients::{MutationQuota, Violation};

impl Net {
    /// Applies changed client quotas.
    pub fn set_client_quotas(&mut self, image: &ClientQuotasImage) {
        self.quotas.update(image);
    }

    /// Returns true if any client quota is set. Only then are client ids recorded and traffic measured.
    #[inline]
    pub fn quotas_enabled(&self) -> bool {
        self.quotas.enabled()
    }

    /// Records the client id and the size (header and body) of the request that is about to be handled.
    pub fn set_client(&mut self, conn: ConnId, client_id: &str, request_bytes: usize) {
        if let Some(inbound) = self.conns.inbound(conn) {
            inbound.set_client(client_id, request_bytes);
        }
    }

    /// Charges a Produce request to its quota. Returns the throttle time for the response, in milliseconds.
    #[inline]
    pub fn throttle_produce(&mut self, now: Instant, out: &mut Outputs, token: RequestToken) -> i32 {
        if !self.quotas.enabled() {
            return 0;
        }
        let Some(Conn::In(inbound)) = self.conns.get_mut(token.conn) else { return 0 };
        let (Some(client), Some(tags)) = (inbound.client(), inbound.quota_tags(false)) else { return 0 };
        let violation = self.quotas.record_produce(now, tags, client.request_bytes);
        self.apply_violation(now, out, token, violation)
    }

    /// Charges a fetch response of `bytes` bytes to the client's quota. If a throttle time in milliseconds is
    /// returned, the response must contain only that time and no data.
    pub fn throttle_fetch(
        &mut self,
        now: Instant,
        out: &mut Outputs,
        token: RequestToken,
        bytes: usize,
    ) -> Option<i32> {
        let Some(Conn::In(inbound)) = self.conns.get_mut(token.conn) else { return None };
        let violation = self.quotas.record_fetch(now, inbound.quota_tags(false)?, bytes);
        Some(self.apply_violation(now, out, token, violation)).filter(|ms| *ms > 0)
    }

    /// Returns the maximum size of a fetch response under the client's quota.
    #[inline]
    pub fn max_fetch_bytes(&mut self, now: Instant, token: RequestToken) -> i32 {
        if !self.quotas.enabled() {
            return i32::MAX;
        }
        let Some(Conn::In(inbound)) = self.conns.get_mut(token.conn) else { return i32::MAX };
        let Some(tags) = inbound.quota_tags(false) else { return i32::MAX };
        let max = self.quotas.max_fetch_bytes(now, tags);
        max.map_or(i32::MAX, |max| i32::try_from(max).unwrap_or(i32::MAX))
    }

    /// Returns the partition mutation quota for a request.
    #[inline]
    pub fn mutation_quota(&mut self, now: Instant, token: RequestToken) -> MutationQuota<'_> {
        if !self.quotas.enabled() {
            return MutationQuota::UNBOUNDED;
        }
        let Some(Conn::In(inbound)) = self.conns.get_mut(token.conn) else { return MutationQuota::UNBOUNDED };
        let Some(tags) = inbound.quota_tags(token.envelope.is_some()) else {
            return MutationQuota::UNBOUNDED;
        };
        self.quotas.mutation_quota(now, tags, token.key, token.version)
    }

    /// Keeps a request's connection muted until `until`. Call this before sending the response.
    pub fn throttle(&mut self, token: RequestToken, until: Instant) {
        if let Some(inbound) = self.conns.inbound(token.conn) {
            inbound.throttle(until);
        }
    }

    /// Emits `ClientThrottled` if this is the client's first violation.
    pub fn emit_violation(&mut self, out: &mut Outputs, token: RequestToken, violation: &Violation) {
        let client = self.conns.inbound(token.conn).and_then(|inbound| inbound.client());
        if let Some(client) = client.filter(|_| violation.first) {
            out.event(|| Event::ClientThrottled {
                client_id: client.id.clone(),
                quota: violation.quota,
                throttle_ms: violation.throttle.as_millis(),
            });
        }
    }

    fn apply_violation(
        &mut self,
        now: Instant,
        out: &mut Outputs,
        token: RequestToken,
        violation: Option<Violation>,
    ) -> i32 {
        let Some(violation) = violation else { return 0 };
        self.emit_violation(out, token, &violation);
        self.throttle(token, now + violation.throttle);
        violation.throttle_ms()
    }

    /// Unmutes connections whose throttle time has elapsed.
    pub(super) fn end_throttles(&mut self, now: Instant) {
        while let Some(&(until, conn)) = self.throttled.first()
            && until <= now
        {
            self.throttled.pop_first();
            // The connection may have been closed in the meantime.
            let Some(inbound) = self.conns.inbound(conn) else { continue };
            if inbound.end_throttle() {
                self.ready.push_back(conn);
            } else if inbound.is_disconnected() {
                self.conns.remove(conn);
            }
        }
    }
}
