//! Built-in programs: the clients that Highwater's own executable runs beside a user's service.

use serde::{Deserialize, Serialize};
pub use world::program::builtin::{ARGUMENT, CONFIG_FILE};
pub use world::report::{HttpMessage, Report};

pub use super::http::{HttpClient, HttpStub, Url, check_header, check_method};
use super::program::Program;
pub use super::record_schemas::SchemaRegistry;
use crate::ClientKind;

/// The keys of the kinds of client that are built-in programs.
pub const KINDS: &[&str] = &["http_client", "http_stub", "schema_registry"];

/// The configuration of a built-in program.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Builtin {
    HttpClient(HttpClient),
    HttpStub(HttpStub),
    SchemaRegistry(SchemaRegistry),
}

impl Builtin {
    /// Returns the content of [`CONFIG_FILE`].
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("the keys of its maps are strings")
    }

    /// Returns what reports show in place of a command.
    pub fn describe(&self) -> &'static str {
        match self {
            Builtin::HttpClient(_) => "(Highwater's HTTP client)",
            Builtin::HttpStub(_) => "(Highwater's HTTP stub)",
            Builtin::SchemaRegistry(_) => "(Highwater's schema registry)",
        }
    }
}

impl Program {
    pub fn of_builtin(builtin: Builtin) -> Program {
        let command = world::program::builtin::COMMAND.map(str::to_owned).into();
        Program { command, builtin: Some(builtin), ..Program::default() }
    }

    pub fn http_client(&self) -> Option<&HttpClient> {
        if let Some(Builtin::HttpClient(client)) = &self.builtin { Some(client) } else { None }
    }

    pub fn http_stub(&self) -> Option<&HttpStub> {
        if let Some(Builtin::HttpStub(stub)) = &self.builtin { Some(stub) } else { None }
    }
}

impl ClientKind {
    pub fn http_client(&self) -> Option<&HttpClient> {
        if let ClientKind::Program(program) = self { program.http_client() } else { None }
    }

    /// Returns true for the clients that make the messages `NAME-N`: producers and HTTP clients.
    pub fn makes_inputs(&self) -> bool {
        matches!(self, ClientKind::Producer { .. }) || self.http_client().is_some()
    }
}
