//! Typed client configs, parsed from string settings.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use wire::Compression;
use wire::backoff::Backoff;
use wire::sans_io::Nanos;

use super::{Assignor, ClientKind, ClientSecurity, ConfigError, Settings, check, given_value, setting};
use crate::metadata::MetadataSettings;
use crate::mutant::Mutants;

/// One client's validated settings, with fallback to the defaults.
struct Values<'a> {
    kind: ClientKind,
    given: &'a Settings,
}

impl<'a> Values<'a> {
    fn new(kind: ClientKind, given: &'a Settings) -> Result<Values<'a>, ConfigError> {
        for (name, value) in given {
            check(kind, name, value)?;
        }
        Ok(Values { kind, given })
    }

    fn text(&self, name: &str) -> Option<&'a str> {
        let setting = setting(self.kind, name).expect("the table has every setting that is used");
        given_value(self.given, name).or(setting.default)
    }

    fn long(&self, name: &str) -> i64 {
        self.text(name)
            .and_then(|text| text.parse().ok())
            .expect("numeric settings are validated and have a default")
    }

    fn millis(&self, name: &str) -> Nanos {
        // Kafka's "never" is 2^63-1 ms.
        let ms = self.long(name).max(0) as u64;
        Nanos(ms.saturating_mul(1_000_000))
    }

    fn flag(&self, name: &str) -> bool {
        self.text(name).is_some_and(|text| text.eq_ignore_ascii_case("true"))
    }

    fn backoff(&self, initial: &str, max: &str) -> Backoff {
        Backoff { initial: self.millis(initial), max: self.millis(max) }
    }
}

/// Settings shared by all clients.
#[derive(Clone, Debug)]
pub struct CommonConfig {
    /// `client.id`, if given.
    pub client_id: Option<Arc<str>>,
    /// `request.timeout.ms`.
    pub request_timeout: Nanos,
    /// `retry.backoff.ms`, `retry.backoff.max.ms`.
    pub retry_backoff: Backoff,
    /// `reconnect.backoff.ms`, `reconnect.backoff.max.ms`.
    pub reconnect_backoff: Backoff,
    /// `socket.connection.setup.timeout.ms`, `socket.connection.setup.timeout.max.ms`.
    pub setup_timeout: Backoff,
    /// `connections.max.idle.ms`.
    pub max_idle: Nanos,
    /// `metadata.max.age.ms`.
    pub metadata_max_age: Nanos,
    /// `metadata.recovery.strategy` is `rebootstrap`.
    pub rebootstrap: bool,
    /// `metadata.recovery.rebootstrap.trigger.ms`.
    pub rebootstrap_after: Nanos,
    pub security: ClientSecurity,
    /// Enabled mutants (injected bugs). Not a Kafka setting; empty by default.
    pub mutants: Mutants,
}

impl CommonConfig {
    fn read(values: &Values<'_>) -> Result<CommonConfig, ConfigError> {
        let max_idle = match values.long("connections.max.idle.ms") {
            negative if negative < 0 => Nanos(u64::MAX),
            _ => values.millis("connections.max.idle.ms"),
        };
        Ok(CommonConfig {
            client_id: values.text("client.id").filter(|id| !id.is_empty()).map(Arc::from),
            request_timeout: values.millis("request.timeout.ms"),
            retry_backoff: values.backoff("retry.backoff.ms", "retry.backoff.max.ms"),
            reconnect_backoff: values.backoff("reconnect.backoff.ms", "reconnect.backoff.max.ms"),
            setup_timeout: values
                .backoff("socket.connection.setup.timeout.ms", "socket.connection.setup.timeout.max.ms"),
            max_idle,
            metadata_max_age: values.millis("metadata.max.age.ms"),
            rebootstrap: !values
                .text("metadata.recovery.strategy")
                .is_some_and(|s| s.eq_ignore_ascii_case("none")),
            rebootstrap_after: values.millis("metadata.recovery.rebootstrap.trigger.ms"),
            security: ClientSecurity::read(values.given)?,
            mutants: Mutants::NONE,
        })
    }

    /// Returns the settings for [`crate::net`].
    pub fn net(&self, default_client_id: &str, max_in_flight: usize) -> NetSettings {
        NetSettings {
            client_id: self.client_id.clone().unwrap_or_else(|| default_client_id.into()),
            request_timeout: self.request_timeout,
            reconnect_backoff: self.reconnect_backoff,
            setup_timeout: self.setup_timeout,
            max_idle: self.max_idle,
            max_in_flight,
            rebootstrap: self.rebootstrap,
            security: self.security.clone(),
        }
    }

    /// Returns the settings for [`crate::metadata`].
    pub fn metadata(&self, allow_auto_create: bool) -> MetadataSettings {
        MetadataSettings {
            max_age: self.metadata_max_age,
            max_idle: None,
            retry_backoff: self.retry_backoff,
            rebootstrap_after: self.rebootstrap_after,
            allow_auto_create,
        }
    }
}

/// Connection settings.
#[derive(Clone, Debug)]
pub struct NetSettings {
    /// `client.id`.
    pub client_id: Arc<str>,
    /// `request.timeout.ms`.
    pub request_timeout: Nanos,
    /// `reconnect.backoff.ms`, `reconnect.backoff.max.ms`.
    pub reconnect_backoff: Backoff,
    /// `socket.connection.setup.timeout.ms`, `socket.connection.setup.timeout.max.ms`.
    pub setup_timeout: Backoff,
    /// `connections.max.idle.ms`.
    pub max_idle: Nanos,
    /// Maximum number of requests in flight per connection.
    pub max_in_flight: usize,
    /// True if `metadata.recovery.strategy` is `rebootstrap`.
    pub rebootstrap: bool,
    pub security: ClientSecurity,
}

/// The acknowledgement that a producer waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Acks {
    /// `0`: none.
    None,
    /// `1`: the leader's append.
    Leader,
    /// `all`, `-1`: the in-sync replicas.
    All,
}

impl Acks {
    /// Parses a value of the setting `acks`.
    pub fn from_name(name: &str) -> Option<Acks> {
        match name {
            "0" => Some(Acks::None),
            "1" => Some(Acks::Leader),
            "all" | "-1" => Some(Acks::All),
            _ => None,
        }
    }

    /// Returns the value of the setting `acks`.
    pub fn name(self) -> &'static str {
        match self {
            Acks::None => "0",
            Acks::Leader => "1",
            Acks::All => "all",
        }
    }

    /// Returns the value used in Produce requests.
    pub fn code(self) -> i16 {
        match self {
            Acks::None => 0,
            Acks::Leader => 1,
            Acks::All => -1,
        }
    }
}

/// A producer's settings.
#[derive(Clone, Debug)]
pub struct ProducerConfig {
    pub common: CommonConfig,
    /// `acks`.
    pub acks: Acks,
    /// `batch.size`, in bytes.
    pub batch_size: usize,
    /// `buffer.memory`, in bytes.
    pub buffer_memory: u64,
    /// `compression.type`.
    pub compression: Compression,
    /// Compression level, if one is configured for the codec.
    pub compression_level: Option<i32>,
    /// `delivery.timeout.ms`.
    pub delivery_timeout: Nanos,
    /// `enable.idempotence`, unless other settings disable it.
    pub idempotence: bool,
    /// `linger.ms`.
    pub linger: Nanos,
    /// `max.block.ms`.
    pub max_block: Nanos,
    /// `max.in.flight.requests.per.connection`.
    pub max_in_flight: usize,
    /// `metadata.max.idle.ms`; `None` if topics are never forgotten.
    pub metadata_max_idle: Option<Nanos>,
    /// `max.request.size`, in bytes.
    pub max_request_size: usize,
    /// `partitioner.adaptive.partitioning.enable`.
    pub adaptive_partitioning: bool,
    /// `partitioner.availability.timeout.ms`; zero disables it.
    pub availability_timeout: Nanos,
    /// `partitioner.ignore.keys`.
    pub ignore_keys: bool,
    /// Whether `partitioner.class` is `RoundRobinPartitioner`.
    pub round_robin: bool,
    /// `retries`.
    pub retries: u32,
    /// `transactional.id`.
    pub transactional_id: Option<String>,
    /// `transaction.timeout.ms`.
    pub transaction_timeout: Nanos,
}

impl ProducerConfig {
    /// Validates and parses string settings.
    pub fn parse(given: &Settings) -> Result<ProducerConfig, ConfigError> {
        let values = Values::new(ClientKind::Producer, given)?;
        let acks = values.text("acks").and_then(Acks::from_name).unwrap_or(Acks::All);
        let compression = values
            .text("compression.type")
            .and_then(Compression::from_name)
            .expect("compression.type is validated and has a default");
        let level = match compression {
            Compression::Gzip => {
                Some(values.long("compression.gzip.level") as i32).filter(|&level| level >= 0)
            }
            Compression::Lz4 => Some(values.long("compression.lz4.level") as i32),
            Compression::Zstd => Some(values.long("compression.zstd.level") as i32),
            Compression::None | Compression::Snappy => None,
        };
        let mut config = ProducerConfig {
            common: CommonConfig::read(&values)?,
            acks,
            batch_size: values.long("batch.size") as usize,
            buffer_memory: values.long("buffer.memory") as u64,
            compression,
            // Kafka's default levels equal the codecs' defaults.
            compression_level: level.filter(|_| given.contains_key(&level_name(compression))),
            delivery_timeout: values.millis("delivery.timeout.ms"),
            idempotence: false,
            linger: values.millis("linger.ms"),
            max_block: values.millis("max.block.ms"),
            max_in_flight: values.long("max.in.flight.requests.per.connection") as usize,
            metadata_max_idle: Some(values.millis("metadata.max.idle.ms")),
            max_request_size: values.long("max.request.size") as usize,
            adaptive_partitioning: values.flag("partitioner.adaptive.partitioning.enable"),
            availability_timeout: values.millis("partitioner.availability.timeout.ms"),
            ignore_keys: values.flag("partitioner.ignore.keys"),
            // The table accepts no other class.
            round_robin: values.text("partitioner.class").is_some(),
            retries: values.long("retries") as u32,
            transactional_id: values.text("transactional.id").map(Into::into),
            transaction_timeout: values.millis("transaction.timeout.ms"),
        };
        config.resolve_idempotence(&values, given)?;
        config.resolve_delivery_timeout(given)?;
        Ok(config)
    }

    fn resolve_delivery_timeout(&mut self, given: &Settings) -> Result<(), ConfigError> {
        // Java caps the sum at the largest INT.
        let max_timeout = Nanos::from_millis(i32::MAX as u64);
        self.linger = self.linger.min(max_timeout);
        let min_timeout = Nanos(self.linger.0 + self.common.request_timeout.0).min(max_timeout);
        if self.delivery_timeout < min_timeout {
            if given.contains_key("delivery.timeout.ms") {
                return Err(ConfigError::contradiction(
                    "delivery.timeout.ms",
                    "delivery.timeout.ms should be equal to or larger than linger.ms + request.timeout.ms",
                ));
            }
            self.delivery_timeout = min_timeout;
        }
        Ok(())
    }

    /// Enables idempotence unless other settings rule it out. That conflict is an error if idempotence was
    /// set explicitly, as is allowing more requests in flight than brokers track
    /// (`postProcessAndValidateIdempotenceConfigs`).
    fn resolve_idempotence(&mut self, values: &Values<'_>, given: &Settings) -> Result<(), ConfigError> {
        const MAX_IN_FLIGHT: usize = 5;
        let enabled = values.flag("enable.idempotence");
        let ruled_out = if self.retries == 0 {
            Some(("retries", "Must set retries to non-zero when using the idempotent producer."))
        } else if self.acks != Acks::All {
            Some((
                "acks",
                "Must set acks to all in order to use the idempotent producer. Otherwise we cannot guarantee \
                 idempotence.",
            ))
        } else {
            None
        };
        if let Some((setting, reason)) = ruled_out
            && enabled
            && given.contains_key("enable.idempotence")
        {
            return Err(ConfigError::contradiction(setting, reason));
        }
        if enabled && self.max_in_flight > MAX_IN_FLIGHT {
            let reason = alloc::format!(
                "To use the idempotent producer, max.in.flight.requests.per.connection must be set to at most \
                 {MAX_IN_FLIGHT}. Current value is {}.",
                self.max_in_flight
            );
            return Err(ConfigError::contradiction("max.in.flight.requests.per.connection", reason));
        }
        self.idempotence = enabled && ruled_out.is_none();
        if self.transactional_id.is_some() && !self.idempotence {
            let setting = ruled_out.map_or("enable.idempotence", |(setting, _)| setting);
            let reason = "Cannot set a transactional.id without also enabling idempotence.";
            return Err(ConfigError::contradiction(setting, reason));
        }
        Ok(())
    }
}

fn level_name(compression: Compression) -> String {
    alloc::format!("compression.{}.level", compression.name())
}

/// `isolation.level`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Isolation {
    /// Up to the high watermark.
    ReadUncommitted,
    /// Up to the last stable offset, excluding aborted records.
    ReadCommitted,
}

impl Isolation {
    /// Returns the value used in Fetch and ListOffsets requests.
    pub fn code(self) -> i8 {
        match self {
            Isolation::ReadUncommitted => 0,
            Isolation::ReadCommitted => 1,
        }
    }
}

/// `auto.offset.reset`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OffsetReset {
    /// `latest`.
    Latest,
    /// `earliest`.
    Earliest,
    /// `none`: fail with an exception.
    None,
    /// `by_duration:P…`: start at the records from `ms` milliseconds ago.
    ByDuration { ms: i64 },
}

impl OffsetReset {
    /// Parses a value of `auto.offset.reset`.
    pub fn parse(text: &str) -> Option<OffsetReset> {
        match text {
            "latest" => Some(OffsetReset::Latest),
            "earliest" => Some(OffsetReset::Earliest),
            "none" => Some(OffsetReset::None),
            text => {
                let ms = wire::duration::parse_iso_ms(text.strip_prefix("by_duration:")?)?;
                (ms >= 0).then_some(OffsetReset::ByDuration { ms })
            }
        }
    }
}

/// `group.protocol`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupProtocol {
    /// JoinGroup and SyncGroup.
    Classic,
    /// KIP-848.
    Consumer,
}

/// A consumer's settings.
#[derive(Clone, Debug)]
pub struct ConsumerConfig {
    pub common: CommonConfig,
    /// `allow.auto.create.topics`.
    pub allow_auto_create: bool,
    /// `auto.offset.reset`.
    pub reset: OffsetReset,
    /// `check.crcs`.
    pub check_crcs: bool,
    /// `client.rack`.
    pub rack: Option<Arc<str>>,
    /// `default.api.timeout.ms`.
    pub api_timeout: Nanos,
    /// `fetch.max.bytes`.
    pub fetch_max_bytes: i32,
    /// `fetch.max.wait.ms`.
    pub fetch_max_wait_ms: i32,
    /// `fetch.min.bytes`.
    pub fetch_min_bytes: i32,
    /// `isolation.level`.
    pub isolation: Isolation,
    /// `max.partition.fetch.bytes`.
    pub max_partition_bytes: i32,
    /// `max.poll.records`.
    pub max_poll_records: usize,
    /// `max.poll.interval.ms`.
    pub max_poll_interval: Nanos,
    /// `group.id`.
    pub group: Option<Arc<str>>,
    /// `group.instance.id`.
    pub group_instance: Option<Arc<str>>,
    /// `group.remote.assignor`.
    pub remote_assignor: Option<Arc<str>>,
    /// `partition.assignment.strategy`.
    pub assignors: Vec<Assignor>,
    /// `heartbeat.interval.ms`.
    pub heartbeat_interval: Nanos,
    /// `session.timeout.ms`.
    pub session_timeout: Nanos,
    /// `exclude.internal.topics`.
    pub exclude_internal: bool,
    /// `group.protocol`.
    pub group_protocol: GroupProtocol,
    /// `enable.auto.commit`.
    pub auto_commit: bool,
    /// `auto.commit.interval.ms`.
    pub auto_commit_interval: Nanos,
}

impl ConsumerConfig {
    /// Validates and parses string settings.
    pub fn parse(given: &Settings) -> Result<ConsumerConfig, ConfigError> {
        let values = Values::new(ClientKind::Consumer, given)?;
        let protocol = match values.text("group.protocol") {
            Some(text) if text.eq_ignore_ascii_case("consumer") => GroupProtocol::Consumer,
            _ => GroupProtocol::Classic,
        };
        let isolation = match values.text("isolation.level") {
            Some("read_committed") => Isolation::ReadCommitted,
            _ => Isolation::ReadUncommitted,
        };
        ConsumerConfig::check_protocol(protocol, given)?;
        let group: Option<Arc<str>> = values.text("group.id").map(Arc::from);
        if group.is_none() && given.contains_key("enable.auto.commit") && values.flag("enable.auto.commit") {
            return Err(ConfigError::contradiction(
                "enable.auto.commit",
                "enable.auto.commit cannot be set to true when default group id (null) is used.",
            ));
        }
        if group.as_deref() == Some("") {
            let reason = "The configured group.id should not be an empty string or whitespace.";
            return Err(ConfigError::contradiction("group.id", reason));
        }
        let heartbeat_interval = values.millis("heartbeat.interval.ms");
        let session_timeout = values.millis("session.timeout.ms");
        if group.is_some() && protocol == GroupProtocol::Classic && heartbeat_interval >= session_timeout {
            let session_is_explicit = given.contains_key("session.timeout.ms");
            let setting = if session_is_explicit { "session.timeout.ms" } else { "heartbeat.interval.ms" };
            let reason = "Heartbeat must be set lower than the session timeout";
            return Err(ConfigError::contradiction(setting, reason));
        }
        let set = |name: &str| values.text(name).filter(|text| !text.is_empty()).map(Arc::from);
        Ok(ConsumerConfig {
            common: CommonConfig::read(&values)?,
            group_instance: set("group.instance.id"),
            remote_assignor: set("group.remote.assignor"),
            assignors: ConsumerConfig::assignors(&values)?,
            heartbeat_interval,
            session_timeout,
            exclude_internal: values.flag("exclude.internal.topics"),
            allow_auto_create: values.flag("allow.auto.create.topics"),
            reset: values
                .text("auto.offset.reset")
                .and_then(OffsetReset::parse)
                .expect("auto.offset.reset is validated and has a default"),
            check_crcs: values.flag("check.crcs"),
            rack: values.text("client.rack").filter(|rack| !rack.is_empty()).map(Arc::from),
            api_timeout: values.millis("default.api.timeout.ms"),
            fetch_max_bytes: values.long("fetch.max.bytes") as i32,
            fetch_max_wait_ms: values.long("fetch.max.wait.ms") as i32,
            fetch_min_bytes: values.long("fetch.min.bytes") as i32,
            isolation,
            max_partition_bytes: values.long("max.partition.fetch.bytes") as i32,
            max_poll_records: values.long("max.poll.records") as usize,
            max_poll_interval: values.millis("max.poll.interval.ms"),
            auto_commit: group.is_some() && values.flag("enable.auto.commit"),
            group,
            group_protocol: protocol,
            auto_commit_interval: values.millis("auto.commit.interval.ms"),
        })
    }

    /// Rejects settings that do not apply to the chosen group protocol (KIP-848).
    fn check_protocol(protocol: GroupProtocol, given: &Settings) -> Result<(), ConfigError> {
        let (unsupported, protocol): (&[&str], _) = match protocol {
            GroupProtocol::Classic => (&["group.remote.assignor"], "CLASSIC"),
            GroupProtocol::Consumer => (
                &["partition.assignment.strategy", "heartbeat.interval.ms", "session.timeout.ms"],
                "CONSUMER",
            ),
        };
        let is_set = |name: &&&str| given.get(**name).is_some_and(|value| !value.trim().is_empty());
        let names: Vec<&str> = unsupported.iter().filter(is_set).copied().collect();
        if names.is_empty() {
            return Ok(());
        }
        Err(ConfigError::NotWithProtocol { names: names.join(", "), protocol })
    }

    fn assignors(values: &Values<'_>) -> Result<Vec<Assignor>, ConfigError> {
        const NAME: &str = "partition.assignment.strategy";
        let mut assignors = Vec::new();
        for class in
            values.text(NAME).unwrap_or("").split(',').map(str::trim).filter(|class| !class.is_empty())
        {
            let reason = || alloc::format!("Class {class} could not be found.");
            let invalid =
                || ConfigError::Invalid { name: NAME.into(), value: class.into(), reason: reason() };
            let assignor = Assignor::from_class_name(class).ok_or_else(invalid)?;
            if !assignors.contains(&assignor) {
                assignors.push(assignor);
            }
        }
        Ok(assignors)
    }
}

/// An admin client's settings.
#[derive(Clone, Debug)]
pub struct AdminConfig {
    pub common: CommonConfig,
    /// `default.api.timeout.ms`.
    pub api_timeout: Nanos,
    /// `retries`.
    pub retries: u32,
}

impl AdminConfig {
    /// Validates and parses string settings.
    pub fn parse(given: &Settings) -> Result<AdminConfig, ConfigError> {
        let values = Values::new(ClientKind::Admin, given)?;
        let mut config = AdminConfig {
            common: CommonConfig::read(&values)?,
            api_timeout: values.millis("default.api.timeout.ms"),
            retries: values.long("retries") as u32,
        };
        if config.api_timeout < config.common.request_timeout {
            if given.contains_key("default.api.timeout.ms") && given.contains_key("request.timeout.ms") {
                return Err(ConfigError::contradiction(
                    "default.api.timeout.ms",
                    "The specified value of default.api.timeout.ms must be no smaller than the value of \
                     request.timeout.ms.",
                ));
            }
            // Adjust the timeout that was not set explicitly.
            if given.contains_key("default.api.timeout.ms") {
                config.common.request_timeout = config.api_timeout;
            } else {
                config.api_timeout = config.common.request_timeout;
            }
        }
        Ok(config)
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::*;

    fn settings(pairs: &[(&str, &str)]) -> Settings {
        pairs.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect()
    }

    #[test]
    fn a_reconnect_backoff_without_a_maximum_is_constant() {
        let initial = "reconnect.backoff.ms";
        let max = "reconnect.backoff.max.ms";
        for (given, expected) in [
            (&[][..], Backoff::from_millis(50, 1000)),
            (&[(initial, "200")], Backoff::from_millis(200, 200)),
            (&[(initial, "5000")], Backoff::from_millis(5000, 5000)),
            (&[(max, "3000")], Backoff::from_millis(50, 3000)),
            (&[(initial, "200"), (max, "1000")], Backoff::from_millis(200, 1000)),
        ] {
            let config = ProducerConfig::parse(&settings(given)).unwrap();
            assert_eq!(config.common.reconnect_backoff, expected, "{given:?}");
        }
    }

    #[test]
    fn by_duration_values_are_parsed() {
        let cases = [
            ("by_duration:PT1H", Some(3_600_000)),
            ("by_duration:P1DT2H3M4.5S", Some(93_784_500)),
            ("by_duration:P2D", Some(172_800_000)),
            ("by_duration:PT", None),
            ("by_duration:P", None),
            ("by_duration:PT-1H", None),
            ("by_duration:1h", None),
        ];
        for (text, ms) in cases {
            assert_eq!(OffsetReset::parse(text), ms.map(|ms| OffsetReset::ByDuration { ms }), "{text}");
        }
    }

    #[test]
    fn delivery_timeout_must_cover_linger_and_request_timeout() {
        let given = settings(&[("delivery.timeout.ms", "1000"), ("linger.ms", "0")]);
        assert_eq!(ProducerConfig::parse(&given).unwrap_err().setting(), "delivery.timeout.ms");
        let given = settings(&[("request.timeout.ms", "200000")]);
        let config = ProducerConfig::parse(&given).unwrap();
        assert_eq!(config.delivery_timeout, Nanos::from_millis(200_005));
    }

    /// Expected results come from Kafka 4.3.1's `ProducerConfig`.
    #[test]
    fn idempotence_conflicts_are_resolved_as_in_kafka() {
        let parse = |pairs: &[(&str, &str)]| {
            let config = ProducerConfig::parse(&settings(pairs));
            config.map(|config| config.idempotence).map_err(|error| error.setting().to_string())
        };
        let refused = |setting: &str| Err(setting.to_string());
        let in_flight = "max.in.flight.requests.per.connection";
        assert_eq!(parse(&[]), Ok(true));
        assert_eq!(parse(&[("acks", "1")]), Ok(false));
        assert_eq!(parse(&[("retries", "0")]), Ok(false));
        assert_eq!(parse(&[("acks", "1"), ("enable.idempotence", "true")]), refused("acks"));
        assert_eq!(parse(&[("retries", "0"), ("enable.idempotence", "true")]), refused("retries"));
        assert_eq!(parse(&[(in_flight, "10")]), refused(in_flight));
        assert_eq!(
            parse(&[(in_flight, "10"), ("acks", "1")]),
            refused(in_flight),
            "rejected even though acks=1 disables idempotence"
        );
        assert_eq!(parse(&[(in_flight, "10"), ("enable.idempotence", "false")]), Ok(false));
        assert_eq!(parse(&[("transactional.id", "x"), ("acks", "1")]), refused("acks"));
        let off = [("transactional.id", "x"), ("enable.idempotence", "false")];
        assert_eq!(parse(&off), refused("enable.idempotence"));
    }

    #[test]
    fn heartbeat_interval_is_only_checked_with_a_group() {
        let slow = ("heartbeat.interval.ms", "45000");
        assert!(ConsumerConfig::parse(&settings(&[slow])).is_ok());
        let error = ConsumerConfig::parse(&settings(&[slow, ("group.id", "g")])).unwrap_err();
        assert_eq!(error.setting(), "heartbeat.interval.ms");
        let blank = ConsumerConfig::parse(&settings(&[("group.id", " ")])).unwrap_err();
        assert_eq!(blank.setting(), "group.id");
    }
}
