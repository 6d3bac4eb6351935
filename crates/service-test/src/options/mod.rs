//! The options of a test.

pub mod connection;
pub mod dependencies;
pub mod given;
pub mod http;
pub mod input;
pub mod jvm;
pub mod part;
pub mod schemas;
pub mod server_url;
