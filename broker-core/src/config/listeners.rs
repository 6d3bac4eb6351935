//! Parsing of the settings that contain endpoints: listeners, voters and bootstrap servers.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt;

use wire::sans_io::Endpoint;

use super::{ConfigError, conflict};

/// A listener: `CONTROLLER://controller-101:9093`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListenerSpec {
    pub name: String,
    /// Bind address, or advertised address.
    pub endpoint: Endpoint,
    /// True if the name is in `controller.listener.names`.
    pub controller: bool,
    /// True if the host was left out, and `endpoint` has `localhost` in its place. Kafka then listens on all addresses,
    /// and advertises the name of the machine.
    pub blank_host: bool,
}

/// An entry of `controller.quorum.voters`: `101@controller-101:9093`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Voter {
    pub id: i32,
    /// Address of the voter's controller listener.
    pub endpoint: Endpoint,
}

impl fmt::Display for Voter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.id, self.endpoint)
    }
}

/// Parses `listeners` or `advertised.listeners`.
pub(super) fn parse(
    text: &str,
    setting: &'static str,
    controller_names: &[String],
) -> Result<Vec<ListenerSpec>, ConfigError> {
    let settings: &'static [&'static str] = match setting {
        "listeners" => &["listeners"],
        _ => &["advertised.listeners"],
    };
    let mut all: Vec<ListenerSpec> = Vec::new();
    for entry in text.split(',').map(str::trim).filter(|e| !e.is_empty()) {
        let invalid = || conflict(settings, format!("Unable to parse {entry} to a broker endpoint"));
        let (name, address) = entry.split_once("://").ok_or_else(invalid)?;
        let endpoint = parse_endpoint(address, "localhost").ok_or_else(invalid)?;
        let name = name.to_uppercase();
        if all.iter().any(|l| l.name == name) {
            return Err(conflict(
                settings,
                format!("Each listener must have a different name, {setting}: {text}"),
            ));
        }
        let controller = controller_names.iter().any(|n| n.eq_ignore_ascii_case(&name));
        all.push(ListenerSpec { name, endpoint, controller, blank_host: address.rfind(':') == Some(0) });
    }
    Ok(all)
}

/// Returns the advertised listeners: those of `advertised.listeners`, or else those of `listeners`. Controller listeners
/// are advertised even if the setting omits them (`KafkaConfig.effectiveAdvertisedControllerListeners`).
pub(super) fn advertised(
    listeners: &[ListenerSpec],
    setting: Option<&str>,
    controller_names: &[String],
    own_voter: Option<&Voter>,
) -> Result<Vec<ListenerSpec>, ConfigError> {
    let mut advertised = parse(setting.unwrap_or(""), "advertised.listeners", controller_names)?;
    for listener in listeners.iter().filter(|l| l.controller || setting.is_none()) {
        if advertised.iter().any(|a| a.name == listener.name) {
            continue;
        }
        let mut listener = listener.clone();
        if listener.controller && (listener.blank_host || &*listener.endpoint.host == "0.0.0.0") {
            let is_first = controller_names[0].eq_ignore_ascii_case(&listener.name);
            let voter = own_voter.filter(|_| is_first).map(|voter| voter.endpoint.clone());
            listener.blank_host = voter.is_none();
            listener.endpoint = voter.unwrap_or_else(|| Endpoint::new("localhost", listener.endpoint.port));
        }
        advertised.push(listener);
    }
    match advertised.iter().find(|a| !listeners.iter().any(|l| l.name == a.name)) {
        Some(unknown) if !unknown.controller => {
            let names = |list: &[ListenerSpec]| {
                let brokers = list.iter().filter(|l| !l.controller).map(|l| l.name.as_str());
                brokers.collect::<Vec<_>>().join(",")
            };
            let text = format!(
                "advertised.listeners listener names must be equal to or a subset of the ones defined in listeners. \
                 Found {}. The valid options based on the current configuration are {}",
                names(&advertised),
                names(listeners)
            );
            Err(conflict(&["advertised.listeners", "listeners"], text))
        }
        _ => Ok(advertised),
    }
}

/// Parses `listener.security.protocol.map` into names and protocols. Returns `None` if it is unset: each of
/// the four protocols is then its own listener name, and controller listeners use PLAINTEXT.
pub(super) fn protocols(map: Option<&str>) -> Result<Option<Vec<(String, String)>>, ConfigError> {
    let Some(map) = map else { return Ok(None) };
    let settings: &[&str] = &["listener.security.protocol.map"];
    let mut all = Vec::new();
    for entry in map.split(',').map(str::trim).filter(|e| !e.is_empty()) {
        let (name, protocol) = entry.rsplit_once(':').ok_or_else(|| {
            conflict(
                settings,
                format!("Error parsing configuration property 'listener.security.protocol.map': {entry}"),
            )
        })?;
        let protocol = protocol.trim().to_uppercase();
        if !["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"].contains(&&*protocol) {
            let text =
                format!("Invalid security protocol `{protocol}` defined in listener.security.protocol.map");
            return Err(conflict(settings, text));
        }
        all.push((name.trim().to_uppercase(), protocol));
    }
    Ok(Some(all))
}

/// Parses `controller.quorum.voters`.
pub(super) fn parse_voters(entries: &[String]) -> Result<Vec<Voter>, ConfigError> {
    let mut voters = Vec::new();
    for entry in entries {
        let invalid = |reason: &str| {
            let text = format!(
                "Invalid value {} for configuration controller.quorum.voters: {reason}",
                entries.join(",")
            );
            conflict(&["controller.quorum.voters"], text)
        };
        let (id, address) = entry.split_once('@').ok_or_else(|| {
            invalid(&format!("No voter id was specified for `{entry}`, use the form id@host:port"))
        })?;
        let id = id
            .trim()
            .parse::<i32>()
            .map_err(|_| invalid(&format!("Failed to parse voter ID as an integer from {id}")))?;
        let endpoint = parse_endpoint(address, "")
            .filter(|e| !e.host.is_empty())
            .ok_or_else(|| invalid(&format!("Failed to parse host name and port from {address}")))?;
        if voters.iter().any(|v: &Voter| v.id == id) {
            return Err(invalid(&format!("voter {id} is given twice")));
        }
        voters.push(Voter { id, endpoint });
    }
    Ok(voters)
}

/// Parses `controller.quorum.bootstrap.servers`.
pub(super) fn parse_servers(entries: &[String]) -> Result<Vec<Endpoint>, ConfigError> {
    let invalid = |entry: &String| {
        let text = format!("Invalid url in controller.quorum.bootstrap.servers: {entry}");
        conflict(&["controller.quorum.bootstrap.servers"], text)
    };
    entries.iter().map(|entry| parse_endpoint(entry, "").ok_or_else(|| invalid(entry))).collect()
}

/// Parses `host:port`. An empty host becomes `default_host`.
fn parse_endpoint(text: &str, default_host: &str) -> Option<Endpoint> {
    let (host, port) = text.trim().rsplit_once(':')?;
    let port = port.parse::<u16>().ok()?;
    let host = host.trim_start_matches('[').trim_end_matches(']');
    let host = if host.is_empty() { default_host } else { host };
    Some(Endpoint::new(host.to_string(), port))
}
