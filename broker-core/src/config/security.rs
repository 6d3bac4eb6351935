//! The security of each listener: its protocol, its SASL mechanisms and users, and the TLS settings for the driver
//! (`ChannelBuilders`, `JaasContext`).
//!
//! A node's outbound connections use the settings of the listener that they connect to: the inter-broker listener, or
//! the first of `controller.listener.names`.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;

use wire::sans_io::Nanos;
use wire::security::scram::{Credential, Hash};
use wire::security::{Login, Mechanism, Secret, SecurityProtocol, TlsSettings, jaas};
use wire::sorted::SortedMap;

use super::listeners::protocols;
use super::{ConfigError, NodeConfig, conflict, node_key};
use crate::io::Listener;

type Settings = &'static [&'static str];

const MAP: Settings = &["listener.security.protocol.map"];
const JAAS: Settings = &["sasl.jaas.config", "listener.security.protocol.map"];
const MECHANISMS: Settings = &["sasl.enabled.mechanisms", "listener.security.protocol.map"];
const INTER_BROKER: Settings = &["sasl.mechanism.inter.broker.protocol", "sasl.enabled.mechanisms"];
const CONTROLLER: Settings = &["sasl.mechanism.controller.protocol", "sasl.enabled.mechanisms"];

static PLAINTEXT: ListenerSecurity =
    ListenerSecurity { protocol: SecurityProtocol::Plaintext, tls: None, sasl: None };

/// The security settings of a node.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct SecurityConfig {
    /// The listeners that are not PLAINTEXT. A broker also has an entry for the controllers' listener.
    listeners: Vec<(String, Listener, ListenerSecurity)>,
    /// The login at other brokers, if the inter-broker listener uses SASL.
    pub broker_login: Option<Login>,
    /// The login at controllers, if their listener uses SASL.
    pub controller_login: Option<Login>,
    /// The SCRAM users that formatting writes to the bootstrap records. Not a setting: the code that formats sets it.
    pub initial_users: Vec<Credential>,
}

/// The security of one listener.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListenerSecurity {
    pub protocol: SecurityProtocol,
    /// Set for SSL and SASL_SSL.
    pub tls: Option<Arc<TlsSettings>>,
    /// Set for SASL_PLAINTEXT and SASL_SSL, if this node serves the listener.
    pub sasl: Option<Arc<SaslConfig>>,
}

impl ListenerSecurity {
    /// Returns true if every client must prove who it is.
    pub fn authenticates(&self) -> bool {
        let client_auth = self.tls.as_ref().and_then(|tls| tls.get("ssl.client.auth"));
        self.protocol.uses_sasl() || client_auth == Some("required")
    }
}

/// The SASL settings of a listener.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SaslConfig {
    /// The enabled mechanisms in the order in which Kafka lists them, each with its `connections.max.reauth.ms`, if
    /// positive.
    pub mechanisms: Vec<(Mechanism, Option<Nanos>)>,
    /// The passwords for PLAIN, by user.
    pub plain_users: SortedMap<String, Secret>,
    /// `sasl.server.max.receive.size`.
    pub max_frame_bytes: usize,
    /// `connection.failed.authentication.delay.ms`.
    pub failure_delay: Nanos,
    /// The time within which an exchange must succeed: `socket.connection.setup.timeout.max.ms`.
    pub timeout: Nanos,
}

impl SecurityConfig {
    pub fn of(&self, listener: Listener) -> &ListenerSecurity {
        self.listeners
            .iter()
            .find(|(_, kind, _)| *kind == listener)
            .map_or(&PLAINTEXT, |(.., security)| security)
    }

    /// Looks a listener up by its name, in upper case.
    pub fn named(&self, name: &str) -> &ListenerSecurity {
        self.listeners.iter().find(|(known, ..)| known == name).map_or(&PLAINTEXT, |(.., security)| security)
    }

    /// Returns true if the node serves or opens connections with SASL.
    pub fn uses_sasl(&self) -> bool {
        self.listeners.iter().any(|(.., security)| security.protocol.uses_sasl())
    }

    /// Returns true if the node serves or opens connections with TLS.
    pub fn uses_tls(&self) -> bool {
        self.listeners.iter().any(|(.., security)| security.protocol.uses_tls())
    }

    /// Reads the settings of a configuration that is otherwise complete.
    pub(super) fn parse(
        config: &NodeConfig,
        controller_names: &[String],
    ) -> Result<SecurityConfig, ConfigError> {
        let map = protocols(config.given.get(MAP[0]).map(String::as_str))?;
        let protocol_of = |name: &str| {
            let mapped = map.iter().flatten().rfind(|(known, _)| known.eq_ignore_ascii_case(name));
            SecurityProtocol::from_name(mapped.map_or(name, |(_, protocol)| protocol)).unwrap_or_default()
        };
        let served =
            config.listeners.iter().enumerate().map(|(i, l)| (&*l.name, config.listener_at(i), true));
        let remote = controller_names.first().filter(|_| !config.roles.controller);
        let mut security = SecurityConfig::default();
        for (name, kind, is_served) in served.chain(remote.map(|name| (&**name, Listener::Controller, false)))
        {
            let protocol = protocol_of(name);
            if protocol != SecurityProtocol::Plaintext {
                let settings = ListenerSettings::new(config, name);
                let tls = protocol.uses_tls().then(|| Arc::new(settings.tls(protocol)));
                let sasl =
                    (protocol.uses_sasl() && is_served).then(|| settings.sasl().map(Arc::new)).transpose()?;
                security.listeners.push((
                    name.to_uppercase(),
                    kind,
                    ListenerSecurity { protocol, tls, sasl },
                ));
            }
        }
        if security.listeners.is_empty() {
            return Ok(security);
        }
        security.check_controller_listeners(config, controller_names, map.is_some())?;
        security.broker_login = security.login(config, Listener::Broker, INTER_BROKER)?;
        security.controller_login = security.login(config, Listener::Controller, CONTROLLER)?;
        let uses_scram =
            security.controller_login.as_ref().is_some_and(|it| it.mechanism() != Mechanism::Plain);
        if uses_scram && config.roles.controller && config.quorum.voters.len() > 1 {
            let text = "Controllers cannot authenticate each other with SCRAM, because they need a leader to read the \
                        credentials: set sasl.mechanism.controller.protocol=PLAIN, or use SSL with client certificates";
            return Err(conflict(CONTROLLER, text));
        }
        Ok(security)
    }

    fn check_controller_listeners(
        &self,
        config: &NodeConfig,
        names: &[String],
        has_map: bool,
    ) -> Result<(), ConfigError> {
        // Kafka maps controller listeners to PLAINTEXT by default only while no listener is secured.
        if let Some(name) = names.iter().find(|name| !has_map && SecurityProtocol::from_name(name).is_none())
        {
            return Err(super::check::unmapped_controller_listener(name));
        }
        // A connection does not tell the core which of them has accepted it.
        let mut served = config.listeners.iter().filter(|listener| listener.controller);
        match served.find(|listener| self.named(&listener.name) != self.of(Listener::Controller)) {
            Some(other) => Err(conflict(
                MAP,
                format!(
                    "The controller listener {} must have the same security settings as the others",
                    other.name
                ),
            )),
            None => Ok(()),
        }
    }

    /// Returns the login at other nodes' listeners of this kind. `settings` starts with the name of its mechanism.
    fn login(
        &self,
        config: &NodeConfig,
        kind: Listener,
        settings: Settings,
    ) -> Result<Option<Login>, ConfigError> {
        let found = self.listeners.iter().find(|(_, known, it)| *known == kind && it.protocol.uses_sasl());
        let Some((name, _, listener)) = found else { return Ok(None) };
        let (values, setting) = (ListenerSettings::new(config, name), settings[0]);
        let mechanism = Mechanism::from_name(values.get(setting))
            .map_err(|error| conflict(settings, format!("Invalid value for {setting}: {error}")))?;
        if listener.sasl.as_ref().is_some_and(|sasl| sasl.mechanisms.iter().all(|(it, _)| *it != mechanism)) {
            let peers = if kind == Listener::Broker { "inter-broker" } else { "controller" };
            let text = format!(
                "{setting} must be included in sasl.enabled.mechanisms when SASL is used for {peers} communication"
            );
            return Err(conflict(settings, text));
        }
        values.jaas(mechanism, |entry| entry.login(mechanism)).map(Some)
    }
}

/// The settings as one listener sees them: those with its prefix take precedence.
struct ListenerSettings<'a> {
    config: &'a NodeConfig,
    /// `listener.name.NAME.`
    prefix: String,
}

impl<'a> ListenerSettings<'a> {
    fn new(config: &'a NodeConfig, name: &str) -> ListenerSettings<'a> {
        ListenerSettings { config, prefix: format!("listener.name.{}.", name.to_lowercase()) }
    }

    fn get(&self, name: &str) -> &'a str {
        let given = &self.config.given;
        let value = given.get(&format!("{}{name}", self.prefix)).or_else(|| given.get(name));
        value.map(|value| value.trim()).or_else(|| node_key(name)?.default).unwrap_or_default()
    }

    fn name_for(&self, mechanism: Mechanism, name: &str) -> String {
        format!("{}{}.{name}", self.prefix, mechanism.name().to_lowercase())
    }

    fn tls(&self, protocol: SecurityProtocol) -> TlsSettings {
        let given = || self.config.given.iter().map(|(name, value)| (name.as_str(), value.trim()));
        // KIP-684: with SASL, only the listener's own setting can ask for client certificates.
        let general = given().filter(|(name, _)| *name != "ssl.client.auth" || !protocol.uses_sasl());
        let own = given().filter_map(|(name, value)| Some((name.strip_prefix(&self.prefix)?, value)));
        let all = general.chain(own).filter(|(name, _)| name.starts_with("ssl."));
        all.map(|(name, value)| (name.to_string(), value.to_string())).collect()
    }

    fn sasl(&self) -> Result<SaslConfig, ConfigError> {
        let number = |text: &str| text.trim().parse::<u64>().unwrap_or(0);
        let (mut mechanisms, mut plain_users) = (Vec::new(), SortedMap::new());
        for name in self.get(MECHANISMS[0]).split(',').map(str::trim).filter(|name| !name.is_empty()) {
            let mechanism = Mechanism::from_name(name).map_err(|error| {
                conflict(MECHANISMS, format!("Invalid value for {}: {error}", MECHANISMS[0]))
            })?;
            let entry = self.jaas(mechanism, |entry| entry.check_module(mechanism).map(|()| entry))?;
            for (user, password) in entry.users().filter(|_| mechanism == Mechanism::Plain) {
                plain_users.insert(user.to_string(), password.clone());
            }
            let own = self.config.given.get(&self.name_for(mechanism, "connections.max.reauth.ms"));
            let lifetime = number(own.map_or(self.get("connections.max.reauth.ms"), String::as_str));
            if mechanisms.iter().all(|(known, _)| *known != mechanism) {
                mechanisms.push((mechanism, (lifetime > 0).then(|| Nanos::from_millis(lifetime))));
            }
        }
        if mechanisms.is_empty() {
            return Err(conflict(MECHANISMS, "No SASL mechanisms are enabled"));
        }
        // Kafka keeps them in a hash set, where the other two share the first bucket.
        mechanisms.sort_by_key(|(mechanism, _)| *mechanism == Mechanism::Scram(Hash::Sha256));
        Ok(SaslConfig {
            mechanisms,
            plain_users,
            max_frame_bytes: number(self.get("sasl.server.max.receive.size")) as usize,
            failure_delay: Nanos::from_millis(number(self.get("connection.failed.authentication.delay.ms"))),
            timeout: self.config.connection_setup_timeout_max,
        })
    }

    /// Parses the JAAS entry of a mechanism and passes it to `read`.
    fn jaas<T>(
        &self,
        mechanism: Mechanism,
        read: impl FnOnce(jaas::Entry) -> Result<T, jaas::JaasError>,
    ) -> Result<T, ConfigError> {
        let name = self.name_for(mechanism, "sasl.jaas.config");
        let Some(text) = self.config.given.get(&name) else {
            let text = format!(
                "Could not find a 'KafkaServer' entry in the JAAS configuration. JAAS files are not read: set \
                 {name}={} required ...;",
                mechanism.login_module()
            );
            return Err(conflict(JAAS, text));
        };
        jaas::parse(text)
            .and_then(read)
            .map_err(|error| conflict(JAAS, format!("Invalid value for {name}: {error}")))
    }
}

/// Returns true if a setting, with any prefix removed, is read for each listener.
pub(super) fn is_listener_setting(name: &str) -> bool {
    name.starts_with("ssl.")
        || name.starts_with("sasl.mechanism.")
        || matches!(
            name,
            "sasl.enabled.mechanisms"
                | "sasl.jaas.config"
                | "sasl.server.max.receive.size"
                | "connections.max.reauth.ms"
                | "connection.failed.authentication.delay.ms"
        )
}
