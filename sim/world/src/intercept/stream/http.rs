//! Finds the boundaries of HTTP/1 requests and responses (RFC 9112, sections 6 and 7).

use std::collections::VecDeque;

use bytes::Bytes;
use httparse::{EMPTY_HEADER, Header, Status};

use super::protocol::{Meaning, NoPart, Part};
use crate::intercept::Api;

const LINE_BREAK_BYTES: u64 = 2;
const MAX_HEADERS: usize = 256;
/// Servers refuse far shorter heads.
const MAX_HEAD_BYTES: usize = 1 << 20;
/// The limit of common servers.
const MAX_REQUEST_LINE_BYTES: usize = 8 << 10;

#[derive(Clone, Debug, Default)]
pub struct Http {
    requests: Messages,
    responses: Messages,
    /// For each request without a response, whether its method is HEAD.
    is_head: VecDeque<bool>,
    /// Has what has arrived of the current request, for [`Part::fingerprint`].
    hasher: Box<blake3::Hasher>,
}

/// The position in one direction.
#[derive(Clone, Debug, Default)]
struct Messages {
    completed: u64,
    next: Next,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Next {
    #[default]
    Head,
    /// The remaining bytes of a body, at least one.
    Body(u64),
    ChunkSize,
    /// The remaining bytes of a chunk, with its line break.
    Chunk(u64),
    Trailers,
    UntilClose,
}

/// Returns the response of a proxy that does not forward a request.
pub fn rejection(status: u16) -> Bytes {
    format!("HTTP/1.1 {status} Injected Fault\r\nContent-Length: 0\r\nConnection: close\r\n\r\n").into()
}

impl Http {
    pub fn begins(bytes: &[u8]) -> bool {
        let line = bytes.split(|byte| *byte == b'\n').next().unwrap_or_default().trim_ascii_end();
        line.ends_with(b" HTTP/1.1") || line.ends_with(b" HTTP/1.0")
    }

    /// Returns true if the bytes may be the beginning of a request line.
    pub fn may_begin_later(bytes: &[u8]) -> bool {
        bytes.len() < MAX_REQUEST_LINE_BYTES
            && bytes.first().is_some_and(u8::is_ascii_uppercase)
            && !bytes.contains(&b'\n')
    }

    pub fn request(&mut self, bytes: &[u8]) -> Result<Part, NoPart> {
        let position = self.requests.next;
        let mut part = match position {
            Next::Head => self.request_head(bytes)?,
            _ => self.requests.body(bytes)?,
        };

        // A retry may divide the same body into other chunks.
        let content = match position {
            Next::Body(left) => left,
            Next::Chunk(left) => left.saturating_sub(LINE_BREAK_BYTES),
            _ => 0,
        };
        self.hasher.update(&bytes[..content.min(part.len as u64) as usize]);
        part.fingerprint = part.is_last.then(|| self.hasher.finalize());
        Ok(part)
    }

    fn request_head(&mut self, bytes: &[u8]) -> Result<Part, NoPart> {
        let mut headers = [EMPTY_HEADER; MAX_HEADERS];
        let mut request = httparse::Request::new(&mut headers);
        let len = complete(request.parse(bytes), bytes)?;
        if request.method == Some("CONNECT") {
            return Err(NoPart::OtherProtocol);
        }

        self.hasher.reset();
        for field in [
            request.method.map(str::as_bytes),
            header(request.headers, "host"),
            request.path.map(str::as_bytes),
        ] {
            self.hasher.update(field.unwrap_or_default()).update(b"\n");
        }

        self.is_head.push_back(request.method == Some("HEAD"));
        let body = declared_body(request.headers)?.unwrap_or(Next::Head);
        let mut part = self.requests.advance(len, body, Meaning::requests(Api::HttpRequest, 1));
        part.is_last |= header(request.headers, "expect").is_some();
        Ok(part)
    }

    pub fn response(&mut self, bytes: &[u8]) -> Result<Part, NoPart> {
        if self.responses.next != Next::Head {
            return self.responses.body(bytes);
        }
        let mut headers = [EMPTY_HEADER; MAX_HEADERS];
        let mut response = httparse::Response::new(&mut headers);
        let len = complete(response.parse(bytes), bytes)?;
        let body = match response.code {
            Some(101) => return Err(NoPart::OtherProtocol),
            Some(100..200) => return Ok(Part::opaque(len)),
            Some(204 | 304) => Next::Head,
            _ if self.is_head.front() == Some(&true) => Next::Head,
            _ => declared_body(response.headers)?.unwrap_or(Next::UntilClose),
        };
        self.is_head.pop_front();
        Ok(self.responses.advance(len, body, Meaning::Applied))
    }

    pub fn ends_at_close(&self, exchange: u64) -> bool {
        self.responses.completed == exchange && self.responses.next == Next::UntilClose
    }
}

impl Messages {
    fn body(&mut self, bytes: &[u8]) -> Result<Part, NoPart> {
        let available = bytes.len() as u64;
        let (len, next) = match self.next {
            Next::Body(left) if left > available => (bytes.len(), Next::Body(left - available)),
            Next::Body(left) => (left as usize, Next::Head),
            Next::Chunk(left) if left > available => (bytes.len(), Next::Chunk(left - available)),
            Next::Chunk(left) => (left as usize, Next::ChunkSize),
            Next::ChunkSize => match complete(httparse::parse_chunk_size(bytes), bytes)? {
                (len, 0) => (len, Next::Trailers),
                (len, size) => (len, Next::Chunk(size.saturating_add(LINE_BREAK_BYTES))),
            },
            Next::Trailers => {
                let mut trailers = [EMPTY_HEADER; MAX_HEADERS];
                (complete(httparse::parse_headers(bytes, &mut trailers), bytes)?.0, Next::Head)
            }
            Next::UntilClose => (bytes.len(), Next::UntilClose),
            Next::Head => unreachable!("the caller parses heads"),
        };
        Ok(self.advance(len, next, Meaning::None))
    }

    fn advance(&mut self, len: usize, next: Next, meaning: Meaning) -> Part {
        let part =
            Part { exchange: self.completed, meaning, is_last: next == Next::Head, ..Part::opaque(len) };
        self.next = next;
        self.completed += u64::from(part.is_last);
        part
    }
}

fn complete<T, E>(result: Result<Status<T>, E>, bytes: &[u8]) -> Result<T, NoPart> {
    match result {
        Ok(Status::Complete(value)) => Ok(value),
        Ok(Status::Partial) if bytes.len() <= MAX_HEAD_BYTES => Err(NoPart::Incomplete),
        _ => Err(NoPart::OtherProtocol),
    }
}

fn header<'a>(headers: &[Header<'a>], name: &str) -> Option<&'a [u8]> {
    headers.iter().rfind(|header| header.name.eq_ignore_ascii_case(name)).map(|header| header.value)
}

fn declared_body(headers: &[Header<'_>]) -> Result<Option<Next>, NoPart> {
    if header(headers, "transfer-encoding").is_some_and(|it| it.to_ascii_lowercase().ends_with(b"chunked")) {
        return Ok(Some(Next::ChunkSize));
    }
    match header(headers, "content-length").map(|value| String::from_utf8_lossy(value).parse()) {
        None => Ok(None),
        Some(Ok(0)) => Ok(Some(Next::Head)),
        Some(Ok(length)) => Ok(Some(Next::Body(length))),
        Some(Err(_)) => Err(NoPart::OtherProtocol),
    }
}
