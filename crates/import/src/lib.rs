//! Compose and properties files of real Kafka clusters as scenarios: texts in, a scenario's text and remarks out.
//!
//! [`import`] does no IO. It goes in three steps:
//!
//! 1. Files are read into `model::Found`: servers with their settings, topics that a script creates. `yaml` and
//!    `properties` are the two notations, `compose` knows services, `image` the variables of Kafka's images, `script`
//!    the commands that containers run.
//! 2. `cluster` gives every server its place: ids, roles, racks, what all nodes have in common.
//! 3. `draft` writes the scenario and lets the simulator read it. What the simulator refuses becomes a remark with the
//!    simulator's reason, so that the result always loads.
//!
//! **Nothing is dropped in silence.** What is read either stands in the scenario or in a [`Remark`], and every remark is
//! a comment of the scenario.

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

/// Files larger than this are no configuration.
const LARGEST: usize = 1 << 20;

/// A file that was read, with the name that messages use.
#[derive(Clone, Copy, Debug)]
pub struct Source<'a> {
    /// `docker-compose.yml`; its ending says what it holds.
    pub name: &'a str,
    /// Its text.
    pub text: &'a str,
}

/// A scenario made of files.
#[derive(Clone, Debug)]
pub struct Imported {
    /// The text of the scenario, with the remarks as comments.
    pub scenario: String,
    /// What has no counterpart, or another one than people may think.
    pub remarks: Vec<Remark>,
    /// Where each of the servers stands now, in the order of the files.
    pub nodes: Vec<Stand>,
}

/// Why there is no scenario.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("error: {place}: {why}\n  = help: {help}")]
pub struct Refused {
    /// The file, with line and column where there are some.
    pub place: Place,
    /// What stands there.
    pub why: String,
    /// What to do.
    pub help: String,
}

impl Refused {
    fn new(place: Place, why: impl Into<String>, help: impl Into<String>) -> Refused {
        Refused { place, why: why.into(), help: help.into() }
    }
}

/// What a file holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Form {
    Compose,
    Properties,
    /// Values for the variables of a compose file.
    Environment,
}

/// By its ending; by its first telling line if that says nothing.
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

/// The files that a compose file refers to, as it names them: `env_file`, and `file` of `extends`. One that cannot be
/// read names none; [`import`] says why.
pub fn referred(source: &Source<'_>) -> Vec<String> {
    if form(source) == Form::Compose { compose::referred(source) } else { Vec::new() }
}

/// Makes a scenario of a compose file (several are laid over each other, as `docker compose -f A -f B` does), or of the
/// properties files of all servers. A file that ends in `.env` gives values to a compose file's variables.
///
/// Those of `others` that a compose file refers to are read with it, by the names that it has for them.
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
                "name the compose or properties files alone",
            ));
        }
        match form(source) {
            Form::Compose => composes.push(*source),
            Form::Properties => properties.push(*source),
            Form::Environment => variables.read(source.text),
        }
    }
    if let (Some(_), Some(other)) = (composes.first(), properties.first()) {
        let why = "a properties file beside a compose file";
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
        return Err(Refused::new(Place::file(name), "there is no Kafka server in it", help));
    }
    let names: Vec<&str> = sources.iter().map(|source| source.name).collect();
    let draft = cluster::draft(&names.join(", "), found)?;
    draft.finish()
}
