//! The TLS of one node, and its changes at run time (KIP-226).

use std::sync::Arc;

use broker_core::config::{Dynamic, NodeConfig};
use broker_core::io::Listener;
use wire::security::TlsSettings;

use super::{Acceptor, Connector, TlsError};
use crate::NodeFailure;
use crate::net::{ListenerTls, Sockets};

/// The TLS of a node's listeners and outbound connections.
#[derive(Default)]
pub(crate) struct NodeTls {
    listeners: Vec<SecuredListener>,
    pub connector: Connector,
}

struct SecuredListener {
    name: String,
    listener: Listener,
    /// The settings that were last tried, with the dynamic ones.
    settings: Arc<TlsSettings>,
    tls: ListenerTls,
}

fn failure(listener: &str, error: TlsError) -> NodeFailure {
    NodeFailure::Tls { listener: listener.to_owned(), error: Box::new(error) }
}

impl NodeTls {
    /// Reads all stores, so that a mistake stops the node at its start.
    pub fn load(config: &NodeConfig) -> Result<NodeTls, NodeFailure> {
        let mut all = NodeTls::default();
        for (index, spec) in config.listeners.iter().enumerate() {
            let (name, security) = (spec.name.to_string(), config.security.named(&spec.name));
            let Some(settings) = security.tls.clone() else { continue };
            let acceptor = Acceptor::new(&settings, security.protocol.uses_sasl());
            let acceptor = acceptor.map_err(|error| failure(&name, error))?;
            let tls = ListenerTls { acceptor, timeout: config.connection_setup_timeout_max };
            all.listeners.push(SecuredListener { name, listener: config.listener_at(index), settings, tls });
        }
        for (listener, name) in
            [(Listener::Broker, "between brokers"), (Listener::Controller, "of the controllers")]
        {
            if let Some(settings) = &config.security.of(listener).tls {
                all.connector.load(settings).map_err(|error| failure(name, error))?;
            }
        }
        Ok(all)
    }

    pub fn secure(&self, sockets: &mut Sockets) {
        self.listeners.iter().for_each(|secured| sockets.require_tls(secured.listener, &secured.tls));
    }

    /// Applies the node's dynamic `listener.name.NAME.ssl.*` settings to new connections. A listener whose new settings
    /// cannot be used keeps its old ones, and its error is returned once.
    pub fn update(
        &mut self,
        config: &NodeConfig,
        dynamic: Dynamic<'_>,
        sockets: &mut Sockets,
    ) -> Vec<NodeFailure> {
        let mut failures = Vec::new();
        for secured in &mut self.listeners {
            let security = config.security.named(&secured.name);
            let Some(of_file) = &security.tls else { continue };
            let prefix = format!("listener.name.{}.", secured.name.to_lowercase());
            let changed = dynamic.broker.into_iter().flat_map(|all| all.iter());
            let changed = changed.filter_map(|(name, value)| Some((name.strip_prefix(&prefix)?, &**value)));
            let all = of_file.iter().chain(changed.filter(|(name, _)| name.starts_with("ssl.")));
            let settings: TlsSettings =
                all.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
            if settings == *secured.settings {
                continue;
            }
            secured.settings = Arc::new(settings);
            let acceptor =
                Acceptor::new(&secured.settings, security.protocol.uses_sasl()).and_then(|acceptor| {
                    if matches!(secured.listener, Listener::Broker | Listener::Controller) {
                        self.connector.replace(of_file, &secured.settings)?;
                    }
                    Ok(acceptor)
                });
            match acceptor {
                Ok(acceptor) => {
                    secured.tls.acceptor = acceptor;
                    sockets.require_tls(secured.listener, &secured.tls);
                }
                Err(error) => failures.push(failure(&secured.name, error)),
            }
        }
        failures
    }
}
