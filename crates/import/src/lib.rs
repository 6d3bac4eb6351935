//! Converts the compose and properties files of real Kafka clusters into scenarios.
//!
//! [`import`] does no IO. It works in three steps:
//!
//! 1. The files are read into a `model::Inventory`: servers with their settings, and topics that scripts
//!    create. `yaml` and `properties` parse the two formats, `compose` handles services, `image` the
//!    start scripts of Kafka's images, and `script` the commands that containers run.
//! 2. `quorums` divides the servers into clusters, `cluster` maps each one's servers to nodes, and `settings` decides
//!    which settings they keep.
//! 3. `draft` renders the scenario and validates it with the simulator's parser. A rejected item becomes a
//!    remark with the simulator's reason, so that the result always loads.
//!
//! **Nothing is dropped silently.** Everything that is read appears either in the scenario or in a
//! [`Remark`], and every remark is a comment in the scenario.
//!
//! This crate is internal to Highwater and has no stable API. The crate `highwater` has the library API.

mod cluster;
mod compose;
mod draft;
mod files;
mod image;
mod model;
mod properties;
mod quorums;
mod script;
mod settings;
mod variables;
mod yaml;

pub use compose::{Mount, MountSource, Project, Role, Service};
pub use files::{Files, override_file};
pub use model::{Location, Remark, ServerAlias};

use draft::Draft;
use model::Inventory;
use variables::Variables;

/// Maximum size of an input file, in bytes.
pub const MAX_FILE_SIZE: usize = 1 << 20;
/// Maximum number of servers in one import.
const MAX_SERVERS: usize = 100;

/// An input file, with the name to use in messages.
#[derive(Clone, Copy, Debug)]
pub struct Source<'a> {
    /// For example `docker-compose.yml`; the extension determines the format.
    pub name: &'a str,
    pub text: &'a str,
}

/// What an import needs besides its input files.
#[derive(Clone, Copy)]
pub struct Options<'a> {
    /// The files that compose files refer to.
    pub files: &'a dyn Files,
    /// The profiles to start, as with `docker compose --profile`.
    pub profiles: &'a [String],
}

/// Result of an import.
#[derive(Clone, Debug)]
pub struct Imported {
    /// The text of the scenario, with the remarks as comments.
    pub scenario: String,
    /// Items that were dropped, or that behave differently than a user might expect.
    pub remarks: Vec<Remark>,
    /// Node of each imported server, in file order.
    pub nodes: Vec<ServerAlias>,
    /// The services; `None` for properties files.
    pub project: Option<Project>,
}

/// Reason why the files cannot be imported.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("error: {location}: {message}\n  = help: {help}")]
pub struct ImportError {
    /// The file, with line and column if known.
    pub location: Location,
    /// Description of the problem.
    pub message: String,
    /// Suggested remedy.
    pub help: String,
}

impl ImportError {
    fn new(location: Location, message: impl Into<String>, help: impl Into<String>) -> ImportError {
        ImportError { location, message: message.into(), help: help.into() }
    }
}

/// Format of an input file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Format {
    Compose,
    Properties,
    /// Values for the variables of a compose file.
    Environment,
}

/// Detects the format from the extension, or else from the first line that is neither blank nor a comment.
fn detect_format(source: &Source<'_>) -> Format {
    let name = source.name.to_ascii_lowercase();
    let ends = |endings: &[&str]| endings.iter().any(|ending| name.ends_with(ending));
    if ends(&[".env"]) {
        return Format::Environment;
    }
    if ends(&[".yml", ".yaml"]) {
        return Format::Compose;
    }
    let assigns = |line: &str| line.split_once('=').is_some_and(|(key, _)| !key.contains([':', ' ']));
    let mut lines = source.text.lines().map(str::trim).filter(|line| !line.starts_with('#'));
    let first = lines.find(|line| !line.is_empty()).unwrap_or_default();
    if ends(&[".properties"]) || assigns(first) { Format::Properties } else { Format::Compose }
}

/// Decodes a file for [`Source::text`]. Only a properties file may be ISO-8859-1.
pub fn decode(name: &str, bytes: &[u8]) -> Result<String, wire::text::DecodeError> {
    let text = wire::properties::decode(bytes)?;
    match detect_format(&Source { name, text: &text }) {
        Format::Properties => Ok(text),
        Format::Compose | Format::Environment => wire::text::decode(bytes.to_vec()),
    }
}

/// Builds a scenario from compose files (merged as by `docker compose -f A -f B`), or from the properties
/// files of all servers. A file ending in `.env` supplies values for the variables of compose files.
pub fn import(sources: &[Source<'_>], options: &Options<'_>) -> Result<Imported, ImportError> {
    let mut inventory = Inventory::default();
    let mut variables = Variables::default();
    let (mut composes, mut properties) = (Vec::new(), Vec::new());
    for source in sources {
        if source.text.len() > MAX_FILE_SIZE {
            let message =
                format!("this file has {} bytes, expected at most {MAX_FILE_SIZE}", source.text.len());
            return Err(ImportError::new(
                Location::file(source.name),
                message,
                "pass only compose or properties files",
            ));
        }
        match detect_format(source) {
            Format::Compose => composes.push(*source),
            Format::Properties => properties.push(*source),
            Format::Environment => variables.read(source.text, &Variables::default()),
        }
    }
    if let (Some(_), Some(other)) = (composes.first(), properties.first()) {
        let message = "cannot import a properties file together with a compose file";
        let help = "import the compose file alone, or the properties files of all servers";
        return Err(ImportError::new(Location::file(other.name), message, help));
    }
    for source in &properties {
        properties::servers(source, &mut inventory)?;
    }
    let project = match composes.is_empty() {
        true => None,
        false => Some(compose::read(&composes, options, variables, &mut inventory)?),
    };
    check_server_count(sources, &inventory)?;
    let names: Vec<&str> = sources.iter().map(|source| source.name).collect();
    Draft::new(names.join(", "), inventory)?.finish(project)
}

fn check_server_count(sources: &[Source<'_>], inventory: &Inventory) -> Result<(), ImportError> {
    if inventory.servers.is_empty() {
        let name = sources.first().map_or("nothing", |source| source.name);
        let help = "expected a docker-compose.yml with a Kafka image such as apache/kafka; for an image that you build, import its server.properties";
        return Err(ImportError::new(Location::file(name), "no Kafka server found", help));
    }
    let Some(extra) = inventory.servers.get(MAX_SERVERS) else { return Ok(()) };
    let message = format!("found {} Kafka servers, expected at most {MAX_SERVERS}", inventory.servers.len());
    Err(ImportError::new(extra.location.clone(), message, "import fewer servers"))
}
