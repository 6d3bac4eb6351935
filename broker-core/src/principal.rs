//! The identity under which a connection's requests are authorized and metered (`KafkaPrincipal`).

use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use core::fmt;

const ANONYMOUS: &str = "User:ANONYMOUS";

/// A type and a name, such as `User:alice`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Principal(
    /// `None` for the anonymous user, so that plaintext connections allocate nothing.
    Option<Arc<str>>,
);

impl Principal {
    /// The principal of a connection that did not authenticate.
    pub const ANONYMOUS: Principal = Principal(None);

    pub fn new(kind: &str, name: &str) -> Principal {
        let text = format!("{kind}:{name}");
        Principal((text != ANONYMOUS).then(|| text.into()))
    }

    pub fn user(name: &str) -> Principal {
        Principal::new("User", name)
    }

    /// Returns `TYPE:NAME`, the form in which ACLs name a principal.
    #[inline]
    pub fn as_str(&self) -> &str {
        self.0.as_deref().unwrap_or(ANONYMOUS)
    }

    pub fn kind(&self) -> &str {
        self.as_str().split_once(':').map_or("", |(kind, _)| kind)
    }

    pub fn name(&self) -> &str {
        self.as_str().split_once(':').map_or("", |(_, name)| name)
    }
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// The sender of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Requester {
    pub principal: Principal,
    /// The IP address, as Kafka prints it.
    pub host: String,
}
