//! Replication throttles (KIP-73): how fast replicas may be copied that are not in sync.
//!
//! Follows Kafka's `ReplicationQuotaManager`, `TopicConfigHandler.parseThrottledPartitions` and
//! `ThrottledReplicaListValidator`. A broker has one quota for what it gives as a leader and one for what it takes as a
//! follower, with the rates of `leader.replication.throttled.rate` and `follower.replication.throttled.rate`. Which
//! replicas are throttled, a topic's two lists say. What throttled replicas copy is recorded whether they are in sync or
//! not, so that all of it together keeps to the rate; but only those that are not in sync are made to wait, so that a
//! throttle never takes a replica out of the ISR.

use wire::drive::Instant;

use super::rate::{Bound, Rate};
use crate::config::quota::Samples;

/// As what a replica is throttled.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Throttled {
    /// It gives no more than the leader's quota allows.
    pub leader: bool,
    /// It takes no more than the follower's quota allows.
    pub follower: bool,
}

/// One of the two quotas of a broker.
#[derive(Clone, Debug)]
pub struct ReplicationQuota {
    /// Absent while no rate is set.
    bound: Option<Bound>,
    rate: Rate,
    used: bool,
}

impl ReplicationQuota {
    /// Without a rate.
    pub fn new(window: Samples) -> ReplicationQuota {
        ReplicationQuota { bound: None, rate: Rate::simple(window), used: false }
    }

    /// Sets the rate in bytes a second, or takes it away. What was recorded stays.
    pub fn set_rate(&mut self, rate: Option<u64>) {
        self.bound = rate.map(Bound::per_second);
        self.used |= rate.is_some();
    }

    /// A replica is throttled by it.
    pub fn begin_use(&mut self) {
        self.used = true;
    }

    /// Whether there was ever a rate or a replica for it: before that, nothing needs to be recorded.
    pub fn is_used(&self) -> bool {
        self.used
    }

    /// Records what was copied, also beyond the rate.
    pub fn record(&mut self, bytes: usize, now: Instant) {
        self.rate.record(i64::try_from(bytes).unwrap_or(i64::MAX), now);
    }

    /// Whether more was copied than the rate allows.
    pub fn exceeded(&mut self, now: Instant) -> bool {
        self.bound.is_some_and(|bound| self.rate.exceeds(bound, now))
    }
}

/// Both quotas of a broker.
#[derive(Clone, Debug)]
pub struct ReplicationQuotas {
    /// For what it gives as a leader.
    pub leader: ReplicationQuota,
    /// For what it takes as a follower.
    pub follower: ReplicationQuota,
}

impl ReplicationQuotas {
    /// Without rates.
    pub fn new(window: Samples) -> ReplicationQuotas {
        ReplicationQuotas { leader: ReplicationQuota::new(window), follower: ReplicationQuota::new(window) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quota_is_exceeded_only_above_its_rate_and_forgets() {
        let at = |ms| Instant::default().plus_millis(ms);
        let mut quota = ReplicationQuota::new(Samples { num: 11, seconds: 1 });
        quota.record(1_000_000, at(0));
        assert!(!quota.exceeded(at(0)), "no rate is set");
        quota.set_rate(Some(500_000));
        assert!(quota.exceeded(at(0)), "what was copied before counts");
        assert!(quota.exceeded(at(1_999)));
        assert!(!quota.exceeded(at(2_000)), "one million in two seconds is no more than the rate");
        quota.record(1_000_000, at(2_000));
        assert!(quota.exceeded(at(3_999)));
        assert!(!quota.exceeded(at(4_000)));
        quota.set_rate(Some(0));
        assert!(quota.exceeded(at(4_000)));
        assert!(!quota.exceeded(at(20_000)), "all samples are too old");
        quota.set_rate(None);
        quota.record(usize::MAX, at(20_000));
        assert!(!quota.exceeded(at(20_000)));
    }
}
