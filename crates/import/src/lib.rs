//! Converts the compose and properties files of real Kafka clusters into scenarios.
//!
//! [`import`] does no IO. It works in three steps:
//!
//! 1. The files are read into a `model::Inventory`: servers with their settings, and topics that scripts
//!    create. `yaml` and `properties` parse the two formats, `compose` handles services, `image` the
//!    variables of Kafka's images, and `script` the commands that containers run.
//! 2. `cluster` maps the servers to nodes: ids, roles, racks and shared settings.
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
mod image;
mod model;
mod properties;
mod script;
mod variables;
mod yaml;

pub use model::{Location, Remark, ServerAlias};

use model::Inventory;
use variables::Variables;

/// Maximum size of an input file, in bytes.
const MAX_FILE_SIZE: usize = 1 << 20;

/// An input file, with the name to use in messages.
#[derive(Clone, Copy, Debug)]
pub struct Source<'a> {
    /// For example `docker-compose.yml`; the extension determines the format.
    pub name: &'a str,
    pub text: &'a str,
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

/// Returns the files that a compose file refers to, as written in `env_file` and in the `file` of `extends`.
/// Returns none for an invalid file; [`import`] reports the error.
pub fn referenced_files(source: &Source<'_>) -> Vec<String> {
    if detect_format(source) == Format::Compose { compose::referenced_files(source) } else { Vec::new() }
}

/// Builds a scenario from compose files (merged as by `docker compose -f A -f B`), or from the properties
/// files of all servers. A file ending in `.env` supplies values for the variables of compose files.
///
/// `others` holds the files that a compose file may refer to, under the names that it uses for them.
pub fn import(sources: &[Source<'_>], others: &[Source<'_>]) -> Result<Imported, ImportError> {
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
            Format::Environment => variables.read(source.text),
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
    if !composes.is_empty() {
        compose::services(&composes, others, &variables, &mut inventory)?;
    }
    if inventory.servers.is_empty() {
        let name = sources.first().map_or("nothing", |source| source.name);
        let help = "expected a docker-compose.yml with a Kafka image such as apache/kafka, or server.properties files";
        return Err(ImportError::new(Location::file(name), "no Kafka server found", help));
    }
    let names: Vec<&str> = sources.iter().map(|source| source.name).collect();
    let draft = cluster::draft(&names.join(", "), inventory)?;
    draft.finish()
}
