//! The shell language: [`parse`] reads text into [`syntax`], and [`script`] runs that against a [`script::Context`].
//!
//! What is implemented behaves as in bash, and everything else is refused. `tests/interop/shell` compares the two.
//! Nothing here depends on a particular command or on the cluster.

pub mod arithmetic;
mod braces;
pub mod escape;
pub mod expand;
pub mod format;
pub mod parse;
mod read;
pub mod script;
pub mod state;
pub mod syntax;

/// Returns the message for something that a real shell or tool would do and this one does not.
pub fn refusal(what: &str) -> String {
    format!("{what} is not supported in this shell")
}
