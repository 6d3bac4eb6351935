//! Detects the protocol of a connection from its first write, and splits both directions into parts.

use super::http::Http;
use super::postgres::Postgres;
use crate::intercept::Api;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    Client,
    Server,
}

/// A message, or a piece of a body.
#[derive(Clone, Copy, Debug)]
pub struct Part {
    pub len: usize,
    /// The number of the request, and of its response, counted from 0.
    pub exchange: u64,
    pub meaning: Meaning,
    /// Whether the peer has all that it needs to go on.
    pub is_last: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Meaning {
    None,
    /// Without this part, the server does not apply the request.
    Request(Api),
    /// The server has applied the request.
    Applied,
    /// The server has not applied the request, and will not.
    Failed,
}

impl Part {
    /// Returns a part that belongs to no exchange.
    pub fn opaque(len: usize) -> Part {
        Part { len, exchange: u64::MAX, meaning: Meaning::None, is_last: false }
    }
}

/// The reason why bytes do not begin with a part.
#[derive(Clone, Copy, Debug)]
pub enum NoPart {
    Incomplete,
    /// They are malformed, or the connection has switched to another protocol, such as TLS.
    OtherProtocol,
}

#[derive(Clone, Debug)]
pub enum Protocol {
    Undetected,
    Postgres(Postgres),
    Http(Http),
    Opaque,
}

impl Protocol {
    /// Returns the part at the beginning of `bytes`, which the caller must remove. It is never empty.
    pub fn next(&mut self, from: Side, bytes: &[u8]) -> Option<Part> {
        if bytes.is_empty() {
            return None;
        }
        let result = match (&mut *self, from) {
            (Protocol::Undetected, Side::Client) => {
                *self = Protocol::detect(bytes);
                return self.next(from, bytes);
            }
            (Protocol::Postgres(postgres), Side::Client) => postgres.request(bytes),
            (Protocol::Postgres(postgres), Side::Server) => postgres.response(bytes),
            (Protocol::Http(http), Side::Client) => http.request(bytes),
            (Protocol::Http(http), Side::Server) => http.response(bytes),
            (Protocol::Undetected | Protocol::Opaque, _) => Err(NoPart::OtherProtocol),
        };
        match result {
            Ok(part) => {
                assert!((1..=bytes.len()).contains(&part.len), "a part is a prefix of the bytes");
                Some(part)
            }
            Err(NoPart::Incomplete) => None,
            Err(NoPart::OtherProtocol) => {
                *self = Protocol::Opaque;
                Some(Part::opaque(bytes.len()))
            }
        }
    }

    /// It cannot wait for more bytes, because the client of an unknown protocol may itself be waiting.
    fn detect(first_write: &[u8]) -> Protocol {
        if Postgres::begins(first_write) {
            Protocol::Postgres(Postgres::default())
        } else if Http::begins(first_write) {
            Protocol::Http(Http::default())
        } else {
            Protocol::Opaque
        }
    }

    /// Returns true if the response of this exchange has begun, and is complete when the server closes.
    pub fn ends_at_close(&self, exchange: u64) -> bool {
        matches!(self, Protocol::Http(http) if http.ends_at_close(exchange))
    }
}
