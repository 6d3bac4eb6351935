//! The error type of a function's Kafka clients.

use std::fmt;

use client::error::ClientError;
use wire::error::ErrorCode;

/// An error of a [`Producer`](super::Producer) or [`Consumer`](super::Consumer), where Kafka's Java client would throw
/// an exception. The client has already retried what it can.
#[derive(Clone, PartialEq, Eq)]
pub struct KafkaError {
    code: Option<ErrorCode>,
    message: String,
}

impl KafkaError {
    /// Returns the name of the error in Kafka's protocol, such as `REBALANCE_IN_PROGRESS` or `PRODUCER_FENCED`. A
    /// timeout of the client is `REQUEST_TIMED_OUT`. It is `None` for a wrong setting or call.
    pub fn code(&self) -> Option<&'static str> {
        self.code.map(ErrorCode::name)
    }

    /// Returns true if Kafka classes the error as retriable, so the same call may succeed later.
    pub fn is_retriable(&self) -> bool {
        self.code.is_some_and(ErrorCode::retriable)
    }

    pub(super) fn usage(message: impl Into<String>) -> KafkaError {
        KafkaError { code: None, message: message.into() }
    }

    // Not a `From` implementation, which would make an internal type part of the API.
    pub(super) fn from_client(error: ClientError) -> KafkaError {
        let chain = || std::iter::successors(Some(&error), |error| error.cause.as_deref());
        // Exceptions that Kafka has no code for carry a placeholder.
        let has_code = |error: &&ClientError| {
            let is_placeholder =
                error.code == ErrorCode::UNKNOWN_SERVER_ERROR && error.class != error.code.exception();
            !is_placeholder && !error.class.starts_with("java.")
        };
        let messages: Vec<&str> = chain().map(|error| error.message.as_str()).collect();
        KafkaError { code: chain().find(has_code).map(|error| error.code), message: messages.join(": ") }
    }

    /// Refuses a name that no topic can have, and that a request may not be able to carry.
    pub(super) fn check_topic(name: &str) -> Result<(), KafkaError> {
        const MAX_BYTES: usize = 249;
        if (1..=MAX_BYTES).contains(&name.len()) {
            return Ok(());
        }
        let message = format!("found a topic name of {} bytes, expected 1 to {MAX_BYTES}", name.len());
        Err(KafkaError { code: Some(ErrorCode::INVALID_TOPIC_EXCEPTION), message })
    }
}

impl fmt::Display for KafkaError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.code() {
            Some(code) => write!(f, "{code}: {}", self.message),
            None => f.write_str(&self.message),
        }
    }
}

impl fmt::Debug for KafkaError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("KafkaError").field("code", &self.code()).field("message", &self.message).finish()
    }
}

impl std::error::Error for KafkaError {}
