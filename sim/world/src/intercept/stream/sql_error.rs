//! Fails a statement to PostgreSQL with a chosen error.
//!
//! A made-up response would leave the transaction alive. So the request is changed to use a portal that does not exist.
//! The server then does all that it does at a deadlock: it aborts the transaction or savepoint, frees its locks, and skips
//! the rest of the Query or pipeline. Only its ErrorResponse has to be replaced.

use bytes::Bytes;

use crate::intercept::SqlState;

/// The server's error quotes this name in every language.
const MISSING_PORTAL: &str = "highwater_injected_fault";
/// The length of a message follows its type, and includes itself.
const LENGTH_BYTES: usize = 4;

/// Returns a Query or an Execute that fails at this position of its body.
pub fn failing_request(message: &[u8], position: usize) -> Bytes {
    let inserted = match message[0] {
        // Unlike a syntax error, this lets the earlier statements run, such as a BEGIN.
        b'Q' => format!("CLOSE {MISSING_PORTAL};"),
        b'E' => MISSING_PORTAL.to_owned(),
        other => unreachable!("a message of the type {other} executes no statement"),
    };
    let (before, after) = message[1 + LENGTH_BYTES..].split_at(position);
    encode(message[0], &[before, inserted.as_bytes(), after].concat())
}

/// Returns true for the ErrorResponse that a [`failing_request`] causes.
pub fn is_provoked(message: &[u8]) -> bool {
    message.starts_with(b"E")
        && message.windows(MISSING_PORTAL.len()).any(|it| it == MISSING_PORTAL.as_bytes())
}

pub fn error_response(state: &SqlState) -> Bytes {
    encode(b'E', format!("SERROR\0VERROR\0C{}\0M{}\0\0", state.code, state.message).as_bytes())
}

fn encode(kind: u8, body: &[u8]) -> Bytes {
    let length = (LENGTH_BYTES + body.len()) as u32;
    [&[kind][..], &length.to_be_bytes()[..], body].concat().into()
}
