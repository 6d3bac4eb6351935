//! Controls a real cluster from other processes, with HTTP and JSON on loopback. `docs/fixtures.md` shows how.
//!
//! - [`api`] serves a [`Session`](live::session::Session) to the holders of its [`Token`].
//! - [`monitoring`] serves `/metrics` and `/health` on a port of their own.
//! - [`registry`] lets the other processes of a user find a cluster and its token.
//! - [`site`] serves the page in front of an API.
//! - [`simulator`] serves the page of `highwater ui` with the same checks.
//! - [`Client`] sends the requests of `highwater ctl`.
//!
//! This crate is internal to Highwater and has no stable API. The crate `highwater` has the library API.

mod access;
pub mod api;
mod client;
pub mod commands;
mod http;
pub mod monitoring;
pub mod registry;
pub mod simulator;
pub mod site;

pub use access::Token;
pub use client::{Client, ClientError, Rejection};
pub use http::{Server, bind};
