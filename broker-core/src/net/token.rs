//! Handles of inbound requests that await a response.

use wire::ApiKey;
use wire::sans_io::ConnId;

use crate::io::Listener;

/// Handle of a request that awaits its response. Responding unmutes the connection for its next request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RequestToken {
    pub conn: ConnId,
    pub listener: Listener,
    pub key: ApiKey,
    /// API version of the request and the response.
    pub version: i16,
    /// Echoed in the response.
    pub correlation_id: i32,
    /// Set if a broker forwarded the request in an Envelope. The response is then wrapped in one too.
    pub envelope: Option<EnvelopeToken>,
}

/// The Envelope in which a request came (KIP-590).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EnvelopeToken {
    /// The version of the Envelope request.
    pub version: i16,
    /// Echoed in the Envelope response.
    pub correlation_id: i32,
}
