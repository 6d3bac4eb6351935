//! Builds a client of the kind `postgres` or `redis`.

use wire::sorted::SortedMap;

use super::program::{os_string, with_command};
use crate::diagnostic::Diagnostic;
use crate::format::program::Program;
use crate::format::server::{Postgres, Redis, Server};
use crate::syntax::read;
use crate::syntax::tree::Tree;

/// PostgreSQL truncates longer names.
const MAX_NAME_BYTES: usize = 63;

pub(super) fn postgres(name: &str, tree: &Tree) -> Result<Program, Diagnostic> {
    let default = || Postgres::DEFAULT_NAME.to_owned();
    let user = tree.optional("user", identifier)?.unwrap_or_else(default);
    let init = tree.field("init").map_or(&[][..], Tree::one_or_many);
    let postgres = Postgres {
        port: tree.optional("port", read::integer)?.unwrap_or(5432),
        password: tree.optional("password", os_string)?.unwrap_or_else(default),
        database: tree.optional("database", identifier)?.unwrap_or_else(|| user.clone()),
        parameters: tree.optional("parameters", os_string)?,
        init: init.iter().map(os_string).collect::<Result<_, _>>()?,
        settings: tree.optional("settings", settings)?.unwrap_or_default(),
        user,
    };
    program(name, tree, Server::Postgres(postgres))
}

pub(super) fn redis(name: &str, tree: &Tree) -> Result<Program, Diagnostic> {
    let redis = Redis {
        port: tree.optional("port", read::integer)?.unwrap_or(6379),
        password: tree.optional("password", os_string)?.filter(|password| !password.is_empty()),
        database: tree.optional("database", read::integer)?.unwrap_or(0),
    };
    program(name, tree, Server::Redis(redis))
}

fn program(name: &str, tree: &Tree, server: Server) -> Result<Program, Diagnostic> {
    let program = with_command(tree, vec![server.executable().to_owned()])?;
    Ok(Program { exports: server.variables(name), server: Some(server), ..program })
}

fn identifier(tree: &Tree) -> Result<String, Diagnostic> {
    let name = os_string(tree)?;
    if name.is_empty() || name.len() > MAX_NAME_BYTES {
        let text =
            format!("found a name of {} bytes, and PostgreSQL takes 1 to {MAX_NAME_BYTES}", name.len());
        return Err(tree.error(text));
    }
    Ok(name)
}

fn settings(tree: &Tree) -> Result<SortedMap<String, String>, Diagnostic> {
    let mut settings = SortedMap::new();
    for entry in tree.entries() {
        let name = entry.key.to_lowercase().replace('-', "_");
        if name == "port" || Postgres::FIXED_SETTINGS.iter().any(|(fixed, _)| *fixed == name) {
            return Err(entry.key_error(format!("Highwater sets {name} itself")).help("remove this setting"));
        }
        settings.insert(name, os_string(&entry.value)?);
    }
    Ok(settings)
}
