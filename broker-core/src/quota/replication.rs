//! Replication throttles (KIP-73), which limit the copy rate of out-of-sync replicas.
//!
//! Follows Kafka's `ReplicationQuotaManager`, `TopicConfigHandler.parseThrottledPartitions` and
//! `ThrottledReplicaListValidator`. A broker has one quota for bytes sent as a leader
//! (`leader.replication.throttled.rate`) and one for bytes fetched as a follower
//! (`follower.replication.throttled.rate`). Two lists per topic select the throttled replicas. Traffic of all
//! listed replicas counts towards the rate, but only out-of-sync replicas are delayed, so a throttle never
//! removes a replica from the ISR.

use wire::sans_io::{Instant, Nanos};

use super::rate::{Bound, Rate};
use crate::config::quota::SampleWindow;

/// The roles in which a replica is throttled.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Throttled {
    /// Subject to the leader quota.
    pub leader: bool,
    /// Subject to the follower quota.
    pub follower: bool,
}

/// One of the quotas of a broker.
#[derive(Clone, Debug)]
pub struct ReplicationQuota {
    /// `None` while no rate is set.
    bound: Option<Bound>,
    rate: Rate,
    used: bool,
    /// While the quota is not used: the end of the current sample.
    sample_end: Instant,
    sample_length: Nanos,
}

impl ReplicationQuota {
    /// Creates an unlimited quota.
    pub fn new(window: SampleWindow) -> ReplicationQuota {
        ReplicationQuota {
            bound: None,
            rate: Rate::simple(window),
            used: false,
            sample_end: Instant::default(),
            sample_length: Nanos::from_millis(window.length_ms()),
        }
    }

    /// Sets or clears the rate, in bytes per second. Recorded usage is kept.
    pub fn set_rate(&mut self, rate: Option<u64>) {
        self.bound = rate.map(Bound::per_second);
        self.used |= rate.is_some();
    }

    /// Records that a replica is subject to this quota.
    pub fn mark_used(&mut self) {
        self.used = true;
    }

    /// Returns true once a rate or a throttled replica has been configured. Until then, traffic need not be
    /// recorded.
    pub fn is_used(&self) -> bool {
        self.used
    }

    /// Records replicated bytes, even if they exceed the rate.
    pub fn record(&mut self, bytes: usize, now: Instant) {
        self.rate.record(i64::try_from(bytes).unwrap_or(i64::MAX), now);
    }

    /// Returns true if [`ReplicationQuota::start_sample`] is due.
    #[inline]
    pub fn needs_sample(&self, now: Instant) -> bool {
        now >= self.sample_end
    }

    /// Starts a sample while the quota is not used.
    ///
    /// Kafka's leader records every response to a follower, even if nothing is throttled. So a new throttle finds a
    /// full window of nearly empty samples, and at first lets the bytes of that whole window pass.
    pub fn start_sample(&mut self, now: Instant) {
        self.rate.record(0, now);
        self.sample_end = now + self.sample_length;
    }

    /// Returns true if the measured rate exceeds the bound.
    pub fn exceeded(&mut self, now: Instant) -> bool {
        self.bound.is_some_and(|bound| self.rate.exceeds(bound, now))
    }
}

/// The quotas of a broker.
#[derive(Clone, Debug)]
pub struct ReplicationQuotas {
    pub leader: ReplicationQuota,
    pub follower: ReplicationQuota,
    /// For copying between log directories.
    pub log_dirs: ReplicationQuota,
}

impl ReplicationQuotas {
    /// Creates unlimited quotas.
    pub fn new(window: SampleWindow, log_dirs_window: SampleWindow) -> ReplicationQuotas {
        let [leader, follower, log_dirs] = [window, window, log_dirs_window].map(ReplicationQuota::new);
        ReplicationQuotas { leader, follower, log_dirs }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_throttle_measures_over_the_earlier_responses_too() {
        let at = |ms| Instant::default().plus_millis(ms);
        let mut quota = ReplicationQuota::new(SampleWindow { num: 11, seconds: 1 });
        for now in (0..=20_000).step_by(500).map(at) {
            if quota.needs_sample(now) {
                quota.start_sample(now);
            }
        }

        quota.set_rate(Some(1_000));
        quota.record(10_000, at(20_000));
        assert!(!quota.exceeded(at(20_000)));
        quota.record(2_000, at(20_000));
        assert!(quota.exceeded(at(20_000)));
    }

    #[test]
    fn quota_is_exceeded_only_above_its_rate_and_recovers() {
        let at = |ms| Instant::default().plus_millis(ms);
        let mut quota = ReplicationQuota::new(SampleWindow { num: 11, seconds: 1 });
        quota.record(1_000_000, at(0));
        assert!(!quota.exceeded(at(0)), "no rate is set");
        quota.set_rate(Some(500_000));
        assert!(quota.exceeded(at(0)), "bytes recorded before the rate was set count");
        assert!(quota.exceeded(at(1_999)));
        assert!(!quota.exceeded(at(2_000)), "one million bytes in two seconds does not exceed the rate");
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
