//! Detects the protocol of a connection from its first bytes, and splits both directions into parts.

use std::borrow::Cow;
use std::collections::VecDeque;

use super::http::Http;
use super::postgres::Postgres;
use crate::intercept::Api;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    Client,
    Server,
}

/// A message, or a piece of a body.
#[derive(Clone, Debug)]
pub struct Part {
    pub len: usize,
    /// The number of the request, and of its response, counted from 0.
    pub exchange: u64,
    pub meaning: Meaning,
    /// Whether the peer has all that it needs to go on.
    pub is_last: bool,
    /// For each [`Api::SqlWrite`] in a message to PostgreSQL, the position of its statement or portal in the body.
    pub writes: VecDeque<usize>,
    /// In the last part of an HTTP request, a hash of its method, URL and body.
    pub fingerprint: Option<blake3::Hash>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Meaning {
    None,
    /// Without this part, the server does not apply these requests. Only a Query of PostgreSQL can hold several.
    Requests {
        api: Api,
        count: usize,
    },
    /// The server has applied the request.
    Applied,
    /// The server has not applied the request, and will not.
    Failed,
}

impl Meaning {
    pub fn requests(api: Api, count: usize) -> Meaning {
        if count == 0 { Meaning::None } else { Meaning::Requests { api, count } }
    }

    /// Returns the API of the first request, and the meaning that is left without that request.
    pub fn split_first_request(self) -> (Option<Api>, Meaning) {
        match self {
            Meaning::Requests { api, count } => (Some(api), Meaning::requests(api, count - 1)),
            _ => (None, Meaning::None),
        }
    }
}

impl Part {
    /// Returns a part that belongs to no exchange.
    pub fn opaque(len: usize) -> Part {
        Part {
            len,
            exchange: u64::MAX,
            meaning: Meaning::None,
            is_last: false,
            writes: VecDeque::new(),
            fingerprint: None,
        }
    }
}

/// The reason why bytes do not begin with a part.
#[derive(Clone, Copy, Debug)]
pub enum NoPart {
    Incomplete,
    /// They are malformed, or the connection has switched to another protocol, such as TLS.
    OtherProtocol,
}

#[derive(Clone, Debug, Default)]
pub struct Protocol {
    kind: Kind,
    /// The client's first bytes, if they were too few to show the protocol. They have been passed on, because the
    /// client of an unknown protocol may be waiting for a response. The parser still needs them for its first part.
    passed: Vec<u8>,
}

#[derive(Clone, Debug, Default)]
enum Kind {
    #[default]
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
        let passed = if from == Side::Client { &self.passed[..] } else { &[] };
        let whole = if passed.is_empty() { Cow::Borrowed(bytes) } else { [passed, bytes].concat().into() };
        if matches!(self.kind, Kind::Undetected) {
            self.kind = if from == Side::Client { Kind::detect(&whole) } else { Kind::Opaque };
        }

        let result = match (&mut self.kind, from) {
            (Kind::Undetected, _) => {
                self.passed.extend_from_slice(bytes);
                return Some(Part::opaque(bytes.len()));
            }
            (Kind::Postgres(postgres), Side::Client) => postgres.request(&whole),
            (Kind::Postgres(postgres), Side::Server) => postgres.response(&whole),
            (Kind::Http(http), Side::Client) => http.request(&whole),
            (Kind::Http(http), Side::Server) => http.response(&whole),
            (Kind::Opaque, _) => Err(NoPart::OtherProtocol),
        };
        let mut part = match result {
            Ok(part) => part,
            Err(NoPart::Incomplete) => return None,
            Err(NoPart::OtherProtocol) => {
                self.kind = Kind::Opaque;
                Part::opaque(whole.len())
            }
        };

        if from == Side::Client {
            part.len = part.len.saturating_sub(std::mem::take(&mut self.passed).len());
        }
        assert!((1..=bytes.len()).contains(&part.len), "a part is a prefix of the bytes");
        Some(part)
    }

    /// Returns true if the response of this exchange has begun, and is complete when the server closes.
    pub fn ends_at_close(&self, exchange: u64) -> bool {
        matches!(&self.kind, Kind::Http(http) if http.ends_at_close(exchange))
    }
}

impl Kind {
    fn detect(first_bytes: &[u8]) -> Kind {
        if Postgres::may_begin_later(first_bytes) || Http::may_begin_later(first_bytes) {
            Kind::Undetected
        } else if Postgres::begins(first_bytes) {
            Kind::Postgres(Postgres::default())
        } else if Http::begins(first_bytes) {
            Kind::Http(Http::default())
        } else {
            Kind::Opaque
        }
    }
}
