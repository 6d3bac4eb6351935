//! The client kinds `postgres` and `redis`: finds the installed servers, and gives each its command and its first files.
//!
//! Everything runs under the supervisor, so nothing here can reach a server of the real machine.
//!
//! Highwater contains no database client. Each command that prepares or queries a database is a supervised program too.

mod installation;
mod postgres;
mod sql_files;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use guest::protocol::STATE_DIR;
use scenario::Scenario;
use scenario::program::{Redis, Server};
use sim::runner::handle::Handle;
use wire::sorted::SortedMap;
use world::ProgramSpec;
use world::program::ProgramHost;
use world::program::{DirImage, LaunchOptions};

use crate::observer::program_output::Quote;

/// Makes `psql` print only rows, and fail at an error in a script. It also replaces the user's own file.
const PSQLRC: &str = "\\set QUIET on\n\\set ON_ERROR_STOP on\n\\pset tuples_only on\n";

/// The reason why a server cannot run on this machine, with any seed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ServerError {
    #[error(
        "cannot find {executables} in PATH or in the usual places\n  = help: install the server, as with `apt-get \
         install {package}`, or add its directory to PATH"
    )]
    NotInstalled { executables: &'static str, package: &'static str },
    #[error("cannot read {}: {reason}\n  = help: name an SQL file, or a folder with *.sql files", path.display())]
    SqlFile { path: PathBuf, reason: String },
    #[error("{step} failed{output}")]
    Failed { step: String, output: Quote },
    #[error("{step} did not finish within {seconds} s of virtual time{output}")]
    TimedOut { step: String, seconds: u64, output: Quote },
    #[error("cannot prepare the database: {0}")]
    Preparation(String),
    #[error("interrupted")]
    Interrupted,
}

/// A [`ServerError`] with the name of its client.
#[derive(Debug, thiserror::Error)]
#[error("{name}: {error}")]
pub(crate) struct UnusableServer {
    name: String,
    error: ServerError,
}

/// The servers of a scenario, by their names.
#[derive(Clone, Debug, Default)]
pub(crate) struct Servers(SortedMap<String, Prepared>);

#[derive(Clone, Debug)]
struct Prepared {
    command: Vec<String>,
    /// The directory of the server's executables, among which is its client.
    bin: PathBuf,
    /// The data directory of PostgreSQL.
    data: Option<Arc<DirImage>>,
}

impl Servers {
    pub(crate) fn prepare(
        scenario: &Scenario,
        host: Option<&Arc<ProgramHost>>,
        handle: Option<&Arc<Handle>>,
    ) -> Result<Servers, UnusableServer> {
        let mut servers = Servers::default();
        for (client, program) in scenario.programs() {
            let (Some(server), Some(host)) = (&program.server, host) else { continue };
            let prepared = match server {
                Server::Postgres(server) => postgres::prepare(server, program.dir.as_deref(), host, handle),
                Server::Redis(server) => redis(server, host),
            };
            match prepared {
                Ok(prepared) => _ = servers.0.insert(client.name.clone(), prepared),
                // The run ends for the same reason while its nodes start, and then has a report.
                Err(ServerError::Interrupted) => break,
                Err(error) => return Err(UnusableServer { name: client.name.clone(), error }),
            }
        }
        Ok(servers)
    }

    /// Completes the process of a server.
    pub(crate) fn configure(&self, name: &str, spec: &mut ProgramSpec) {
        let server = self.0.get(name).expect("servers are prepared before the run");
        spec.command.clone_from(&server.command);
        spec.options =
            LaunchOptions { is_server: true, files: server.data.clone(), ..LaunchOptions::default() };
    }

    /// Lets a results command use `psql` and `redis-cli`.
    pub(crate) fn provide_clients(&self, spec: &mut ProgramSpec) {
        for server in self.0.values() {
            let variables = spec.environment("", Path::new(STATE_DIR));
            let path = installation::search_path(&variables);
            // A directory that is listed keeps its place, since it may also have another `python3`.
            if !path.split(':').any(|dir| Path::new(dir) == server.bin) {
                spec.env.insert("PATH".to_owned(), format!("{}:{path}", server.bin.display()));
            }
            if server.data.is_some() {
                spec.env.entry("PSQLRC".to_owned()).or_insert(format!("{STATE_DIR}/.psqlrc"));
                spec.options.files = Some(Arc::new(DirImage::of_file(".psqlrc", PSQLRC)));
            }
        }
    }
}

fn redis(server: &Redis, host: &ProgramHost) -> Result<Prepared, ServerError> {
    let (bin, executable) = installation::redis(host)?;
    let port = server.port.to_string();
    let settings = [
        ("port", port.as_str()),
        ("bind", "0.0.0.0"),
        ("protected-mode", "no"),
        ("requirepass", server.password.as_deref().unwrap_or_default()),
        ("dir", STATE_DIR),
        // A write that a kill loses after its acknowledgement would be blamed on the program that made it.
        ("appendonly", "yes"),
        ("appendfsync", "always"),
        ("save", ""),
    ];
    let mut command = vec![bin.join(executable).display().to_string()];
    command.extend(settings.into_iter().flat_map(|(name, value)| [format!("--{name}"), value.to_owned()]));
    Ok(Prepared { command, bin, data: None })
}

/// Returns the numbers in a name, by which version 10 comes after version 9.
fn numbers_in(name: &str) -> Vec<u128> {
    name.split(|c: char| !c.is_ascii_digit()).filter_map(|digits| digits.parse().ok()).collect()
}
