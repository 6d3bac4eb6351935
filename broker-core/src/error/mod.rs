//! An error code with its message, as carried in responses.

pub mod response;

use alloc::borrow::Cow;
use alloc::string::{String, ToString};
use wire::ErrorCode;

/// A controller error: Kafka's error code and, if Kafka has a specific one, its message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApiError {
    pub code: ErrorCode,
    /// `None` where Kafka omits the message and clients show the code's default.
    pub message: Option<String>,
}

impl ApiError {
    pub fn new(code: ErrorCode, message: impl Into<String>) -> ApiError {
        ApiError { code, message: Some(message.into()) }
    }

    pub fn without_message(code: ErrorCode) -> ApiError {
        ApiError { code, message: None }
    }

    /// Returns the message in the form that responses use.
    pub fn response_message(&self) -> Option<Cow<'static, str>> {
        self.message.clone().map(Cow::Owned)
    }

    /// Creates an error with the code's default message.
    pub fn with_default_message(code: ErrorCode) -> ApiError {
        ApiError::new(code, code.message().to_string())
    }
}

/// Returns the error code and message of a result.
pub(crate) fn code_and_message(result: &Result<(), ApiError>) -> (i16, Option<Cow<'static, str>>) {
    match result {
        Ok(()) => (ErrorCode::NONE.0, None),
        Err(error) => (error.code.0, error.response_message()),
    }
}

/// Copies a name from a request so that it outlives the request.
pub(crate) fn owned(name: &str) -> Cow<'static, str> {
    Cow::Owned(name.into())
}
