//! The names and addresses that a node has in the files from which its cluster was imported.

/// What a node is called elsewhere: in the compose file or the properties file that the cluster comes from.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Alias {
    /// The node: `broker-1`.
    pub node: String,
    /// Its service, its container and its host; or its properties file.
    pub names: Vec<String>,
    /// Where clients reach it: `localhost:9092`, `kafka1:19092`.
    pub addresses: Vec<String>,
}

impl Alias {
    /// The name of its container, if it has one.
    pub fn container(&self) -> Option<&str> {
        let name = self.names.get(1).or(self.names.first())?;
        (!name.ends_with(".properties")).then_some(name)
    }

    /// Whether a name means it. Compose puts the project before a service's name, and a number behind it.
    pub(super) fn is_called(&self, name: &str) -> bool {
        self.names.iter().any(|known| {
            let known = known.to_lowercase().replace('_', "-");
            name == known || name.strip_suffix("-1").is_some_and(|rest| rest.ends_with(&format!("-{known}")))
        })
    }

    /// Whether clients reach it at this address.
    pub(super) fn is_at(&self, host: &str, port: u16) -> bool {
        self.addresses.iter().filter_map(|address| address.rsplit_once(':')).any(|(known, its)| {
            its.parse() == Ok(port) && (known == host || (is_local(known) && is_local(host)))
        })
    }
}

pub(super) fn is_local(host: &str) -> bool {
    ["localhost", "127.0.0.1", "0.0.0.0", "[::1]", "host.docker.internal", "lab"].contains(&host)
}
