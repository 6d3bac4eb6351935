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

mod cluster;
mod compose;
mod draft;
mod image;
mod model;
mod properties;
mod script;
mod variables;
mod yaml;

pub use model::{Place, Remark, Stand};

use model::Found;
use variables::Variables;

/// Maximum size of an input file, in bytes.
const LARGEST: usize = 1 << 20;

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
    pub nodes: Vec<Stand>,
}

/// Reason why the files cannot be imported.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("error: {place}: {why}\n  = help: {help}")]
pub struct Refused {
    /// The file, with line and column if known.
    pub place: Place,
    /// Description of the problem.
    pub why: String,
    /// Suggested remedy.
    pub help: String,
}

impl Refused {
    fn new(place: Place, why: impl Into<String>, help: impl Into<String>) -> Refused {
        Refused { place, why: why.into(), help: help.into() }
    }
}

/// Format of an input file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Form {
    Compose,
    Properties,
    /// Values for the variables of a compose file.
    Environment,
}

/// Detects the format from the extension, or else from the first line that is neither blank nor a comment.
fn form(source: &Source<'_>) -> Form {
    let name = source.name.to_ascii_lowercase();
    let ends = |endings: &[&str]| endings.iter().any(|ending| name.ends_with(ending));
    if ends(&[".env"]) {
        return Form::Environment;
    }
    if ends(&[".yml", ".yaml"]) {
        return Form::Compose;
    }
    let assigns = |line: &str| line.split_once('=').is_some_and(|(key, _)| !key.contains([':', ' ']));
    let mut lines = source.text.lines().map(str::trim).filter(|line| !line.starts_with('#'));
    let first = lines.find(|line| !line.is_empty()).unwrap_or_default();
    if ends(&[".properties"]) || assigns(first) { Form::Properties } else { Form::Compose }
}

/// Decodes a file for [`Source::text`]. Only a properties file may be ISO-8859-1.
pub fn decode(name: &str, bytes: &[u8]) -> Result<String, wire::text::NoText> {
    let text = wire::properties::decode(bytes)?;
    match form(&Source { name, text: &text }) {
        Form::Properties => Ok(text),
        Form::Compose | Form::Environment => wire::text::decode(bytes.to_vec()),
    }
}

/// Returns the files that a compose file refers to, as written in `env_file` and in the `file` of `extends`.
/// Returns none for an invalid file; [`import`] reports the error.
pub fn referred(source: &Source<'_>) -> Vec<String> {
    if form(source) == Form::Compose { compose::referred(source) } else { Vec::new() }
}

/// Builds a scenario from compose files (merged as by `docker compose -f A -f B`), or from the properties
/// files of all servers. A file ending in `.env` supplies values for the variables of compose files.
///
/// `others` holds the files that a compose file may refer to, under the names that it uses for them.
pub fn import(sources: &[Source<'_>], others: &[Source<'_>]) -> Result<Imported, Refused> {
    let mut found = Found::default();
    let mut variables = Variables::default();
    let (mut composes, mut properties) = (Vec::new(), Vec::new());
    for source in sources {
        if source.text.len() > LARGEST {
            let why = format!("this file has {} bytes, expected at most {LARGEST}", source.text.len());
            return Err(Refused::new(
                Place::file(source.name),
                why,
                "pass only compose or properties files",
            ));
        }
        match form(source) {
            Form::Compose => composes.push(*source),
            Form::Properties => properties.push(*source),
            Form::Environment => variables.read(source.text),
        }
    }
    if let (Some(_), Some(other)) = (composes.first(), properties.first()) {
        let why = "cannot import a properties file together with a compose file";
        let help = "import the compose file alone, or the properties files of all servers";
        return Err(Refused::new(Place::file(other.name), why, help));
    }
    for source in &properties {
        properties::servers(source, &mut found)?;
    }
    if !composes.is_empty() {
        compose::services(&composes, others, &variables, &mut found)?;
    }
    if found.servers.is_empty() {
        let name = sources.first().map_or("nothing", |source| source.name);
        let help = "expected a docker-compose.yml with a Kafka image such as apache/kafka, or server.properties files";
        return Err(Refused::new(Place::file(name), "no Kafka server found", help));
    }
    let names: Vec<&str> = sources.iter().map(|source| source.name).collect();
    let draft = cluster::draft(&names.join(", "), found)?;
    draft.finish()
}
