//! TLS with rustls, configured by Kafka's `ssl.*` settings (`DefaultSslEngineFactory`, KIP-651).
//!
//! Nodes and clients know only which connections use TLS. This module turns their settings into sessions, which
//! the sockets drive.
//!
//! A node uses the same two stores for incoming and outgoing connections. Without a trust store, outgoing connections
//! trust the authorities that are installed on the machine. On an `SSL` listener the principal is the certificate's
//! subject, as RFC 2253 writes it. On a `SASL_SSL` listener it is always the SASL user, and only
//! `listener.name.NAME.ssl.client.auth` asks for a certificate.
//!
//! Unlike Java, there is no session resumption and no post-quantum key exchange. The regular expressions of
//! `ssl.principal.mapping.rules` cannot have look-around or back references.

mod certificate;
mod error;
mod generate;
mod names;
mod node;
mod policy;
mod principal;
mod session;
mod store;
#[cfg(test)]
mod tests;
mod trust;
mod verify;

use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::pki_types::ServerName;
use rustls::sign::SingleCertAndKey;
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, ClientConnection, ServerConfig, ServerConnection, SupportedProtocolVersion};
use wire::security::TlsSettings;

pub use error::TlsError;
pub(crate) use generate::Certificates;
pub(crate) use node::NodeTls;
pub use principal::PrincipalMapper;
pub(crate) use session::{HandshakeError, Session};
use trust::Trust;
use verify::{ClientVerifier, ServerVerifier};

/// Settings that select parts of Java's TLS implementation, with the values that mean what rustls does.
const JAVA_SETTINGS: [(&str, &[&str]); 5] = [
    ("ssl.provider", &["SunJSSE"]),
    ("ssl.engine.factory.class", &["org.apache.kafka.common.security.ssl.DefaultSslEngineFactory"]),
    ("ssl.secure.random.implementation", &["NativePRNG", "NativePRNGNonBlocking"]),
    ("ssl.keymanager.algorithm", &["SunX509", "PKIX"]),
    ("ssl.trustmanager.algorithm", &["PKIX", "SunX509"]),
];

/// Versions that Java 17 accepts in a list but never uses.
const DISABLED_VERSIONS: [&str; 2] = ["TLSv1", "TLSv1.1"];

/// The TLS configuration of a listener.
#[derive(Clone)]
pub(crate) struct Acceptor {
    config: Arc<ServerConfig>,
    /// `None` if the principal comes from SASL.
    mapper: Option<Arc<PrincipalMapper>>,
}

impl Acceptor {
    /// Reads the listener's stores.
    pub fn new(settings: &TlsSettings, uses_sasl: bool) -> Result<Acceptor, TlsError> {
        let provider = provider(settings)?;
        let key = store::key_store(settings, &provider)?.ok_or(TlsError::NoKeyStore)?;
        let trusted = store::trust_store(settings)?;
        let builder = ServerConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(&versions(settings, true)?)
            .map_err(|_| TlsError::NoCommonSuite)?;
        let is_required = match value(settings, "ssl.client.auth").map(str::to_ascii_lowercase).as_deref() {
            None | Some("none") => None,
            Some("requested") => Some(false),
            Some("required") => Some(true),
            Some(other) => {
                return Err(TlsError::value("ssl.client.auth", other, "none, requested or required"));
            }
        };
        let builder = match is_required {
            None => builder.with_no_client_auth(),
            Some(is_required) => {
                let trust = Trust::new(&trusted.ok_or(TlsError::NoTrustStore)?, &provider)?;
                builder.with_client_cert_verifier(Arc::new(ClientVerifier::new(trust, is_required)))
            }
        };
        let mut config = builder.with_cert_resolver(Arc::new(SingleCertAndKey::from(key)));
        // A resumed session would outlive the certificate of its client.
        config.session_storage = Arc::new(rustls::server::NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        let mapper =
            PrincipalMapper::parse(value(settings, "ssl.principal.mapping.rules").unwrap_or("DEFAULT"))?;
        Ok(Acceptor { config: Arc::new(config), mapper: (!uses_sasl).then(|| Arc::new(mapper)) })
    }

    pub fn accept(&self) -> Session {
        let connection =
            ServerConnection::new(self.config.clone()).expect("the fragment size is the default");
        Session::new(connection.into(), self.mapper.clone())
    }
}

/// The TLS configurations of a process's outbound connections. The stores of each are read once.
#[derive(Default)]
pub(crate) struct Connector(Vec<(Arc<TlsSettings>, Arc<ClientConfig>)>);

impl Connector {
    /// Starts a handshake with a host, whose certificate must have this name.
    pub fn connect(&mut self, settings: &Arc<TlsSettings>, host: &str) -> Result<Session, TlsError> {
        let config = self.load(settings)?;
        let name = ServerName::try_from(host.to_owned()).map_err(|_| TlsError::HostName(host.to_owned()))?;
        let connection = ClientConnection::new(config, name).expect("the fragment size is the default");
        Ok(Session::new(connection.into(), None))
    }

    /// Returns the configuration for these settings.
    pub fn load(&mut self, settings: &Arc<TlsSettings>) -> Result<Arc<ClientConfig>, TlsError> {
        if let Some((_, config)) = self.0.iter().find(|(known, _)| known == settings) {
            return Ok(config.clone());
        }
        let config = Arc::new(client_config(settings)?);
        self.0.push((settings.clone(), config.clone()));
        Ok(config)
    }
}

fn client_config(settings: &TlsSettings) -> Result<ClientConfig, TlsError> {
    const IDENTIFICATION: &str = "ssl.endpoint.identification.algorithm";
    let provider = provider(settings)?;
    let checks_name = match settings.get(IDENTIFICATION).map_or("https", str::trim) {
        "" => false,
        name if name.eq_ignore_ascii_case("https") => true,
        other => return Err(TlsError::value(IDENTIFICATION, other, "https, or nothing to skip the check")),
    };
    let key = store::key_store(settings, &provider)?;
    let trusted = store::trust_store(settings)?.map_or_else(store::system_trust_store, Ok)?;
    let verifier = ServerVerifier { trust: Trust::new(&trusted, &provider)?, checks_name };
    let builder = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&versions(settings, false)?)
        .map_err(|_| TlsError::NoCommonSuite)?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    Ok(match key {
        Some(key) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(key))),
        None => builder.with_no_client_auth(),
    })
}

/// Returns a setting's value, unless it is blank.
fn value<'a>(settings: &'a TlsSettings, name: &str) -> Option<&'a str> {
    settings.get(name).map(str::trim).filter(|value| !value.is_empty())
}

fn list(text: &str) -> impl Iterator<Item = &str> {
    text.split(',').map(str::trim).filter(|item| !item.is_empty())
}

/// Returns the algorithms, with the cipher suites of `ssl.cipher.suites`.
fn provider(settings: &TlsSettings) -> Result<Arc<CryptoProvider>, TlsError> {
    for (setting, neutral) in JAVA_SETTINGS {
        if let Some(value) = value(settings, setting).filter(|value| !neutral.contains(value)) {
            return Err(TlsError::JavaOnly { setting, value: value.to_owned() });
        }
    }
    #[expect(
        deprecated,
        reason = "ring has no post-quantum key exchange, but aws-lc takes far longer to compile"
    )]
    let mut provider = rustls::crypto::ring::default_provider();
    if let Some(chosen) = value(settings, "ssl.cipher.suites") {
        // Java uses the names of IANA, which do not show the version.
        let name =
            |suite: &rustls::SupportedCipherSuite| format!("{:?}", suite.suite()).replace("TLS13_", "TLS_");
        let known: Vec<String> = provider.cipher_suites.iter().map(name).collect();
        let find = |chosen: &str| match known.iter().position(|name| name == chosen) {
            Some(index) => Ok(provider.cipher_suites[index]),
            None => {
                Err(TlsError::value("ssl.cipher.suites", chosen, &format!("some of {}", known.join(", "))))
            }
        };
        provider.cipher_suites = list(chosen).map(find).collect::<Result<_, _>>()?;
    }
    Ok(Arc::new(provider))
}

/// Returns the enabled versions. As in Java, `ssl.protocol` is an upper limit only for a client.
fn versions(
    settings: &TlsSettings,
    is_server: bool,
) -> Result<Vec<&'static SupportedProtocolVersion>, TlsError> {
    const ENABLED: &str = "ssl.enabled.protocols";
    const EXPECTED: &str = "TLSv1.2 or TLSv1.3";
    let allows_newest = match value(settings, "ssl.protocol") {
        None | Some("TLSv1.3" | "TLS") => true,
        Some("TLSv1.2") => is_server,
        Some(other) => return Err(TlsError::value("ssl.protocol", other, EXPECTED)),
    };
    let enabled = value(settings, ENABLED).unwrap_or("TLSv1.2,TLSv1.3");
    let mut versions = Vec::new();
    for name in list(enabled).filter(|name| !DISABLED_VERSIONS.contains(name)) {
        match name {
            "TLSv1.2" => versions.push(&TLS12),
            "TLSv1.3" => versions.extend(allows_newest.then_some(&TLS13)),
            other => return Err(TlsError::value(ENABLED, other, EXPECTED)),
        }
    }
    match versions.is_empty() {
        true => Err(TlsError::value(ENABLED, enabled, "TLSv1.2, or TLSv1.3 if ssl.protocol allows it")),
        false => Ok(versions),
    }
}
