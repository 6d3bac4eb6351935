//! The settings of Kafka's clients: names, defaults, checks (`ProducerConfig`, `ConsumerConfig`, `AdminClientConfig`
//! of 4.3).
//!
//! A client's settings come as text by name. What Kafka does not know is refused with the nearest name that it does;
//! values are checked as Kafka's `ConfigDef` checks them, in its words. Settings that only concern what a state
//! machine has not (socket buffers, metrics, serializers) are accepted and mean nothing.

mod table;
mod typed;

use alloc::borrow::Cow;
use alloc::string::{String, ToString};

use wire::sorted::SortedMap;

pub use table::{SETTINGS, Setting};
pub use typed::{
    Acks, AdminConfig, CommonConfig, ConsumerConfig, GroupProtocol, Isolation, OffsetReset, ProducerConfig,
};

/// Settings by name, as text.
pub type Settings = SortedMap<String, String>;

/// Whose settings they are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ClientKind {
    /// `ProducerConfig`.
    Producer,
    /// `ConsumerConfig`.
    Consumer,
    /// `AdminClientConfig`.
    Admin,
}

/// Why settings were refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// No client of this kind has a setting of that name.
    #[error("unknown setting {name}{}", hint(nearest))]
    Unknown {
        /// The name.
        name: String,
        /// The nearest name that is known, if any is near.
        nearest: Option<&'static str>,
    },
    /// Kafka knows the setting, these clients do not act on it.
    #[error("the setting {name} is not supported")]
    Unsupported {
        /// The name.
        name: String,
    },
    /// Kafka's ConfigDef refuses the value.
    #[error("Invalid value {value} for configuration {name}: {why}")]
    Invalid {
        /// The name.
        name: String,
        /// The value.
        value: String,
        /// In Kafka's words.
        why: String,
    },
    /// Settings that the protocol of the group rules out.
    #[error("{names} cannot be set when group.protocol={protocol}")]
    NotWithProtocol {
        /// The settings.
        names: String,
        /// The protocol.
        protocol: &'static str,
    },
    /// Settings contradict one another, or what the client is for.
    #[error("{why}")]
    Contradiction {
        /// The one that stands in the way.
        setting: &'static str,
        /// In Kafka's words.
        why: Cow<'static, str>,
    },
}

impl ConfigError {
    pub(crate) fn contradiction(setting: &'static str, why: impl Into<Cow<'static, str>>) -> ConfigError {
        ConfigError::Contradiction { setting, why: why.into() }
    }

    /// The setting that is refused.
    pub fn setting(&self) -> &str {
        match self {
            ConfigError::Unknown { name, .. }
            | ConfigError::Unsupported { name }
            | ConfigError::Invalid { name, .. } => name,
            ConfigError::NotWithProtocol { names, .. } => names.split(',').next().unwrap_or(names),
            ConfigError::Contradiction { setting, .. } => setting,
        }
    }
}

fn hint(nearest: &Option<&'static str>) -> String {
    nearest.map_or(String::new(), |name| alloc::format!("; did you mean {name}?"))
}

/// The setting of that name, if this kind of client has it.
pub fn setting(kind: ClientKind, name: &str) -> Option<&'static Setting> {
    SETTINGS.iter().find(|setting| setting.name == name && setting.belongs_to(kind))
}

/// The names of a kind of client's settings.
pub fn names(kind: ClientKind) -> impl Iterator<Item = &'static str> {
    SETTINGS.iter().filter(move |setting| setting.belongs_to(kind)).map(|setting| setting.name)
}

/// Checks one setting by itself.
pub fn check(kind: ClientKind, name: &str, value: &str) -> Result<(), ConfigError> {
    let Some(setting) = setting(kind, name) else {
        // Connections are plain: there is nobody whom these could concern.
        if name.starts_with("ssl.") || name.starts_with("sasl.") {
            return Err(ConfigError::Unsupported { name: name.to_string() });
        }
        return Err(ConfigError::Unknown {
            name: name.to_string(),
            nearest: wire::nearest::nearest(name, names(kind)),
        });
    };
    setting.check(value)
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::ToString;

    #[test]
    fn unknown_settings_are_refused_with_the_nearest() {
        let error = check(ClientKind::Producer, "linger.m", "5").unwrap_err();
        assert_eq!(error.to_string(), "unknown setting linger.m; did you mean linger.ms?");
        let error = check(ClientKind::Consumer, "acks", "all").unwrap_err();
        assert!(matches!(error, ConfigError::Unknown { nearest: None, .. }), "{error}");
    }

    #[test]
    fn values_are_refused_in_kafkas_words() {
        let cases = [
            ("linger.ms", "soon", "Not a number of type LONG"),
            ("batch.size", "-1", "Value must be at least 0"),
            ("acks", "2", "String must be one of: all, -1, 0, 1"),
            ("compression.zstd.level", "99", "Value must be no more than 22"),
            ("compression.lz4.level", "18", "Value must be no more than 17"),
            ("compression.gzip.level", "0", "Value must be between 1 and 9 or equal to -1"),
            ("enable.idempotence", "yes", "Expected value to be either true or false"),
        ];
        for (name, value, why) in cases {
            let error = check(ClientKind::Producer, name, value).unwrap_err();
            assert_eq!(
                error.to_string(),
                alloc::format!("Invalid value {value} for configuration {name}: {why}")
            );
        }
    }

    #[test]
    fn a_member_is_named_like_a_topic() {
        let check = |id| check(ClientKind::Consumer, "group.instance.id", id).map_err(|e| e.to_string());
        assert_eq!(check("till-1"), Ok(()));
        assert!(check("").unwrap_err().ends_with("String must be non-empty"));
        let slash = "Group instance id is invalid: 'a/b' contains one or more characters other than ASCII \
                     alphanumerics, '.', '_' and '-'";
        assert_eq!(check("a/b").unwrap_err(), slash);
        assert_eq!(check("..").unwrap_err(), "Group instance id is invalid: '..' is not allowed");
        let long = check(&"x".repeat(250)).unwrap_err();
        assert!(long.ends_with("is longer than the max allowed length 249"), "{long}");
    }

    #[test]
    fn every_default_passes_its_own_check() {
        for setting in SETTINGS {
            if let Some(default) = setting.default {
                assert_eq!(setting.check(default).err(), None, "{}", setting.name);
            }
        }
    }

    #[test]
    fn names_are_unique_for_each_kind() {
        for kind in [ClientKind::Producer, ClientKind::Consumer, ClientKind::Admin] {
            let mut all: alloc::vec::Vec<_> = names(kind).collect();
            all.sort_unstable();
            assert!(all.windows(2).all(|pair| pair[0] != pair[1]), "{kind:?}");
        }
    }
}
