//! The shell language: [`parse`] reads text into [`syntax`], and [`script`] runs that against a [`script::Context`].
//!
//! Nothing here depends on a particular command or on the cluster.

pub mod arithmetic;
pub mod escape;
pub mod expand;
pub mod parse;
pub mod script;
pub mod state;
pub mod syntax;
