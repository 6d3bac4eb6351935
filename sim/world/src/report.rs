//! What Highwater's built-in programs report to the world. Each report is a line of JSON on their standard output.

use serde::{Deserialize, Serialize};

/// An event of a built-in program.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Report {
    /// An HTTP client has connected to the process `to`, and sends a request. It never uses a number twice.
    Sent { number: u64, to: String, request: HttpMessage },
    /// `is_truncated` means that the connection was lost, or the time was over, before the end of the body.
    Answered { number: u64, status: u16, headers: Vec<(String, String)>, body: String, is_truncated: bool },
    /// A request got no response, so the service may or may not have handled it.
    Failed { number: u64, reason: String },
    /// A stub has read a request, and responds with `status`.
    Received { request: HttpMessage, status: u16 },
    /// A server has closed a connection on which the client did not use HTTP/1.
    BadRequest { is_tls: bool },
    /// The schema registry has added a version to a subject. `definition` is a `schemas::Definition` in JSON.
    Registered { subject: String, is_new_version: bool, definition: String },
    /// The schema registry has responded with an error. `request` is the method and the path.
    Refused { request: String, reason: String },
}

impl Report {
    /// Returns what went wrong, as a predicate of the built-in program. It is the same for similar reports.
    pub fn problem(&self) -> Option<String> {
        Some(match self {
            Report::Answered { status: status @ 300.., .. } => format!("got the status {status}"),
            Report::Failed { reason, .. } => format!("gave up a request: {reason}"),
            Report::BadRequest { is_tls: true } => {
                "received a TLS handshake, but has no TLS; give your service its URL with http://".to_owned()
            }
            Report::BadRequest { is_tls: false } => {
                "received something other than HTTP/1.1; it supports neither HTTP/2 nor gRPC".to_owned()
            }
            Report::Registered { subject, is_new_version: true, .. } => {
                format!("accepted another version of {subject} without checking its compatibility")
            }
            Report::Refused { request, reason } => format!("refused {request}: {reason}"),
            _ => return None,
        })
    }
}

/// An HTTP request. Invalid UTF-8 is replaced.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HttpMessage {
    pub method: String,
    /// Includes the query, and is not percent-encoded.
    pub path: String,
    pub headers: Vec<(String, String)>,
    pub body: String,
}
