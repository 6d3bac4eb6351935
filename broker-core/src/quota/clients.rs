//! Enforces client quotas on produced bytes, fetched bytes and partition mutations (`ClientQuotaManager`,
//! `ControllerMutationQuotaManager`).
//!
//! A client that exceeds a quota gets a throttle time in its response, and its connection is muted for that
//! time (KIP-219). Nothing is measured while no quota is set.

use alloc::sync::Arc;
use alloc::vec::Vec;

use wire::ApiKey;
use wire::sans_io::{Instant, Nanos};

use super::limits::{Limits, Tags};
use super::rate::{Bound, Rate, TokenBucket};
use crate::config::NodeConfig;
use crate::config::quota::SampleWindow;
use crate::metadata::ClientQuotasImage;

/// Sensors that are idle for this long are removed.
const SENSOR_EXPIRY: Nanos = Nanos::from_secs(3_600);
/// Minimum interval between scans for idle sensors.
const SWEEP_INTERVAL: Nanos = Nanos::from_secs(30);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Violation {
    pub throttle: Nanos,
    /// Name of the quota in `kafka-configs`.
    pub quota: &'static str,
    /// True if this is the client's first violation of this quota.
    pub first: bool,
}

impl Violation {
    /// Returns the throttle time for the response's `throttle_time_ms` field.
    pub fn throttle_ms(&self) -> i32 {
        self.throttle.as_millis() as i32
    }
}

/// Usage measurement shared by all clients with the same tags.
#[derive(Clone, Debug)]
struct Sensor<M> {
    user: Arc<str>,
    client_id: Arc<str>,
    bound: Option<Bound>,
    stat: M,
    last_used: Instant,
    /// True if a client has been throttled since the current bound was set.
    throttled: bool,
}

impl<M> Sensor<M> {
    fn tags(&self) -> Tags<'_> {
        Tags { user: &self.user, client_id: &self.client_id }
    }

    fn record_violation(&mut self, quota: &'static str, throttle: Nanos) -> Option<Violation> {
        // A throttle time below half a millisecond rounds to zero.
        if throttle == Nanos::ZERO {
            return None;
        }
        let first = !core::mem::replace(&mut self.throttled, true);
        Some(Violation { throttle, quota, first })
    }
}

/// Limits and sensors for one kind of quota.
#[derive(Clone, Debug)]
struct QuotaManager<M> {
    key: &'static str,
    samples: SampleWindow,
    limits: Limits,
    /// Sorted by tags.
    sensors: Vec<Sensor<M>>,
    swept_at: Instant,
}

impl<M> QuotaManager<M> {
    fn new(key: &'static str, samples: SampleWindow) -> QuotaManager<M> {
        let limits = Limits::default();
        QuotaManager { key, samples, limits, sensors: Vec::new(), swept_at: Instant::default() }
    }

    /// Applies the quotas in the metadata, keeping the recorded usage.
    fn update(&mut self, image: &ClientQuotasImage) {
        self.limits = Limits::from_image(image, self.key);
        for sensor in &mut self.sensors {
            let bound = self.limits.limit(sensor.tags());
            sensor.throttled &= sensor.bound == bound;
            sensor.bound = bound;
        }
    }

    fn sensor(&mut self, now: Instant, client: Tags<'_>, new: fn(SampleWindow) -> M) -> &mut Sensor<M> {
        let tags = self.limits.tags(client.user, client.client_id);
        let index = match self.sensors.binary_search_by(|sensor| sensor.tags().cmp(&tags)) {
            Ok(index) => index,
            Err(index) => {
                let index = if self.sweep(now) { self.insertion_index(tags) } else { index };
                let sensor = Sensor {
                    user: tags.user.into(),
                    client_id: tags.client_id.into(),
                    bound: self.limits.limit(tags),
                    stat: new(self.samples),
                    last_used: now,
                    throttled: false,
                };
                self.sensors.insert(index, sensor);
                index
            }
        };
        let sensor = &mut self.sensors[index];
        sensor.last_used = now;
        sensor
    }

    fn insertion_index(&self, tags: Tags<'_>) -> usize {
        self.sensors.partition_point(|sensor| sensor.tags() < tags)
    }

    /// Removes sensors that have been idle for an hour, so that short-lived client ids do not leak memory.
    /// Returns true if the scan ran.
    fn sweep(&mut self, now: Instant) -> bool {
        if now.since(self.swept_at) < SWEEP_INTERVAL {
            return false;
        }
        self.swept_at = now;
        self.sensors.retain(|sensor| now.since(sensor.last_used) < SENSOR_EXPIRY);
        true
    }
}

impl QuotaManager<Rate> {
    fn record(&mut self, now: Instant, client: Tags<'_>, amount: i64) -> Option<Violation> {
        let key = self.key;
        let sensor = self.sensor(now, client, Rate::new);
        sensor.stat.record(amount, now);
        let throttle = sensor.stat.throttle_time(sensor.bound?, now);
        sensor.record_violation(key, throttle)
    }
}

/// The quotas of a node's clients.
#[derive(Clone, Debug)]
pub struct ClientQuotas {
    produce: QuotaManager<Rate>,
    fetch: QuotaManager<Rate>,
    mutation: QuotaManager<TokenBucket>,
    enabled: bool,
}

impl ClientQuotas {
    /// Creates the state with no quotas set.
    pub fn new(config: &NodeConfig) -> ClientQuotas {
        let number = |key| u32::try_from(config.static_number(key)).unwrap_or(1).max(1);
        let samples =
            SampleWindow { num: number("quota.window.num"), seconds: number("quota.window.size.seconds") };
        let mutation_samples = SampleWindow {
            num: number("controller.quota.window.num"),
            seconds: number("controller.quota.window.size.seconds"),
        };
        ClientQuotas {
            produce: QuotaManager::new("producer_byte_rate", samples),
            fetch: QuotaManager::new("consumer_byte_rate", samples),
            mutation: QuotaManager::new("controller_mutation_rate", mutation_samples),
            enabled: false,
        }
    }

    /// Returns true if any enforced quota is set.
    #[inline]
    pub fn enabled(&self) -> bool {
        self.enabled
    }

    /// Applies the quotas in the metadata.
    pub fn update(&mut self, image: &ClientQuotasImage) {
        self.produce.update(image);
        self.fetch.update(image);
        self.mutation.update(image);
        self.enabled = [&self.produce.limits, &self.fetch.limits, &self.mutation.limits]
            .iter()
            .any(|limits| !limits.is_empty());
    }

    /// Records a Produce request of `bytes` bytes.
    pub fn record_produce(&mut self, now: Instant, client: Tags<'_>, bytes: usize) -> Option<Violation> {
        if self.produce.limits.is_empty() {
            return None;
        }
        self.produce.record(now, client, bytes as i64)
    }

    /// Records a fetch response of `bytes` bytes. On a violation the response must be sent empty, and the
    /// bytes are not counted.
    pub fn record_fetch(&mut self, now: Instant, client: Tags<'_>, bytes: usize) -> Option<Violation> {
        if self.fetch.limits.is_empty() {
            return None;
        }
        let violation = self.fetch.record(now, client, bytes as i64);
        if violation.is_some() {
            self.fetch.sensor(now, client, Rate::new).stat.record(-(bytes as i64), now);
        }
        violation
    }

    /// Returns the largest fetch response that a client without recent usage can get. A larger one would be
    /// throttled forever.
    pub fn max_fetch_bytes(&mut self, now: Instant, client: Tags<'_>) -> Option<u64> {
        if self.fetch.limits.is_empty() {
            return None;
        }
        let SampleWindow { num, seconds } = self.fetch.samples;
        let bound = self.fetch.sensor(now, client, Rate::new).bound?;
        Some(bound.times_seconds(u64::from(num - 1) * u64::from(seconds)))
    }

    /// Returns the quota for a request that creates or deletes partitions.
    pub fn mutation_quota(
        &mut self,
        now: Instant,
        client: Tags<'_>,
        key: ApiKey,
        version: i16,
    ) -> MutationQuota<'_> {
        let strict_since = match key {
            ApiKey::CreateTopics => 6,
            ApiKey::DeleteTopics => 5,
            ApiKey::CreatePartitions => 3,
            _ => return MutationQuota::UNBOUNDED,
        };
        if self.mutation.limits.is_empty() {
            return MutationQuota::UNBOUNDED;
        }
        let sensor = self.mutation.sensor(now, client, TokenBucket::new);
        MutationQuota { sensor: Some(sensor), strict: version >= strict_since, now, violation: None }
    }
}

/// Applies `controller_mutation_rate` to the partitions that one request creates or deletes (KIP-599).
pub struct MutationQuota<'a> {
    sensor: Option<&'a mut Sensor<TokenBucket>>,
    /// If true, mutations are rejected once the quota is exhausted. Otherwise they are applied and the client
    /// is throttled.
    strict: bool,
    now: Instant,
    violation: Option<Violation>,
}

/// THROTTLING_QUOTA_EXCEEDED.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuotaExceeded;

impl MutationQuota<'_> {
    /// No quota.
    pub const UNBOUNDED: MutationQuota<'static> =
        MutationQuota { sensor: None, strict: false, now: Instant(0), violation: None };

    /// Records the creation or deletion of `partitions` partitions.
    pub fn record(&mut self, partitions: usize) -> Result<(), QuotaExceeded> {
        let Some(sensor) = &mut self.sensor else { return Ok(()) };
        let Some(bound) = sensor.bound else { return Ok(()) };
        let rejected = self.strict && sensor.stat.exceeded(bound, self.now);
        if !rejected {
            sensor.stat.record(partitions as i64, bound, self.now);
        }
        if rejected || !self.strict {
            let throttle = sensor.stat.throttle_time(bound, self.now);
            if let Some(violation) = sensor.record_violation("controller_mutation_rate", throttle) {
                let first = violation.first || self.violation.is_some_and(|before| before.first);
                self.violation = Some(Violation { first, ..violation });
            }
        }
        if rejected { Err(QuotaExceeded) } else { Ok(()) }
    }

    /// Returns the violation to report in the response.
    pub fn violation(&self) -> Option<Violation> {
        self.violation
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::ToString;
    use alloc::vec;

    fn quotas(set: &[(&str, &str, u32)]) -> ClientQuotas {
        let given = [
            ("process.roles", "controller"),
            ("node.id", "101"),
            ("listeners", "CONTROLLER://controller-101:9093"),
            ("controller.listener.names", "CONTROLLER"),
            ("controller.quorum.voters", "101@controller-101:9093"),
        ];
        let given = given.map(|(k, v)| (k.to_string(), v.to_string())).into();
        let mut quotas = ClientQuotas::new(&NodeConfig::parse(&given).unwrap());
        quotas.update(&image(set));
        quotas
    }

    /// Builds an image from client ids and their quotas.
    fn image(set: &[(&str, &str, u32)]) -> ClientQuotasImage {
        let mut image = ClientQuotasImage::default();
        for &(client_id, key, value) in set {
            let entity = vec![(Arc::from("client-id"), Some(Arc::from(client_id)))];
            let value = f64::from(value).to_bits();
            image.entities.entry(entity).or_default().insert(key.into(), value);
        }
        image
    }

    fn at(ms: u64) -> Instant {
        Instant::default().plus_millis(ms)
    }

    fn client(client_id: &str) -> Tags<'_> {
        Tags { user: "ANONYMOUS", client_id }
    }

    #[test]
    fn producer_is_throttled_until_its_rate_drops() {
        let mut quotas = quotas(&[("p", "producer_byte_rate", 1_000)]);
        assert!(quotas.enabled());
        assert_eq!(quotas.record_produce(at(0), client("p"), 10_000), None);
        let violation = quotas.record_produce(at(0), client("p"), 2_000).expect("over the quota");
        assert_eq!((violation.throttle_ms(), violation.first), (2_000, true));
        assert_eq!(violation.quota, "producer_byte_rate");
        let again = quotas.record_produce(at(500), client("p"), 0).expect("still over the quota");
        assert_eq!((again.throttle_ms(), again.first), (1_500, false));
        assert_eq!(quotas.record_produce(at(0), client("q"), 1_000_000), None, "others have no quota");
    }

    #[test]
    fn throttled_fetch_is_not_counted() {
        let mut quotas = quotas(&[("c", "consumer_byte_rate", 100)]);
        assert_eq!(quotas.max_fetch_bytes(at(0), client("c")), Some(1_000));
        assert_eq!(quotas.max_fetch_bytes(at(0), client("d")), None);
        assert_eq!(quotas.record_fetch(at(0), client("c"), 900), None);
        assert_eq!(quotas.record_fetch(at(0), client("c"), 200).map(|v| v.throttle_ms()), Some(1_000));
        assert_eq!(
            quotas.record_fetch(at(0), client("c"), 100),
            None,
            "the 200 bytes of the throttled fetch are not counted"
        );
    }

    #[test]
    fn quota_change_applies_immediately_and_keeps_usage() {
        let mut quotas = quotas(&[("p", "producer_byte_rate", 1_000)]);
        assert_eq!(quotas.record_produce(at(0), client("p"), 10_000), None);
        quotas.update(&image(&[("p", "producer_byte_rate", 500)]));
        assert_eq!(quotas.record_produce(at(0), client("p"), 0).map(|v| v.throttle_ms()), Some(10_000));
        quotas.update(&image(&[]));
        assert!(!quotas.enabled());
        assert_eq!(quotas.record_produce(at(0), client("p"), 1_000_000), None);
    }

    #[test]
    fn only_strict_mutation_quota_rejects_when_exhausted() {
        let create = |quotas: &mut ClientQuotas, ms, version, partitions| {
            let mut quota = quotas.mutation_quota(at(ms), client("a"), ApiKey::CreateTopics, version);
            let done = quota.record(partitions).is_ok();
            (done, quota.violation().map_or(0, |v| v.throttle_ms()))
        };
        // The bucket starts with eleven seconds' worth of tokens.
        let mut strict = quotas(&[("a", "controller_mutation_rate", 2)]);
        assert_eq!(
            create(&mut strict, 0, 6, 30),
            (true, 0),
            "the quota was not exhausted when the request arrived"
        );
        assert_eq!(create(&mut strict, 0, 6, 1), (false, 4_000));
        assert_eq!(create(&mut strict, 3_999, 6, 1), (false, 1));
        assert_eq!(create(&mut strict, 4_000, 6, 1), (true, 0));
        let mut permissive = quotas(&[("a", "controller_mutation_rate", 2)]);
        assert_eq!(create(&mut permissive, 0, 5, 30), (true, 4_000));
        assert_eq!(create(&mut permissive, 0, 5, 2), (true, 5_000));
    }

    #[test]
    fn idle_sensors_expire_after_an_hour() {
        let mut quotas = quotas(&[("p", "producer_byte_rate", 1_000)]);
        for (i, client_id) in ["a", "b", "p"].into_iter().enumerate() {
            quotas.record_produce(at(i as u64), client(client_id), 1);
        }
        assert_eq!(quotas.produce.sensors.len(), 3);
        quotas.record_produce(at(3_600_001), client("c"), 1);
        let left: Vec<&str> = quotas.produce.sensors.iter().map(|s| &*s.client_id).collect();
        assert_eq!(left, ["c", "p"]);
    }
}
