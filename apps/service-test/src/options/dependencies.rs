//! The options `--with`, `--sql` and `--results`: what the program needs, and how its results are read from there.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use world::net::is_localhost;

use super::given::GivenOptions;
use super::names::is_reserved_name;
use super::part::{Draft, Part, Sink};
use super::server_url::ServerUrl;
use crate::faults::ServiceFaultKind;
use crate::faults::episode::Episode;
use crate::faults::outcome::Outcome;

/// The time for which a killed dependency stays down. It outlasts an automatic commit, which comes every 5 s by default.
pub const DOWN_SECONDS: u32 = 6;

/// The host name that most compose files give their database.
const USUAL_ALIAS: &str = "db";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    Postgres,
    Redis,
    Command,
}

#[derive(Clone, Debug)]
pub struct Dependency {
    pub name: String,
    pub kind: Kind,
    /// Its keys in a scenario.
    settings: Value,
}

#[derive(Clone, Debug)]
pub struct Dependencies {
    /// The servers come first.
    pub all: Vec<Dependency>,
    sql: Vec<PathBuf>,
    results: Vec<String>,
}

#[derive(Debug, thiserror::Error)]
pub enum DependencyError {
    #[error("--with {}: {problem}", scenario::secrets::hide_in_executable(found))]
    Invalid { found: String, problem: String },
    #[error("--with: the name \"{0}\" is taken\n  = help: choose another with --with NAME=…")]
    NameTaken(String),
    #[error("--sql needs a database\n  = help: add --with postgres")]
    NoDatabase,
    #[error("--results is empty\n  = help: give a command that prints one line for each result")]
    EmptyResults,
    #[error(
        "{0} cannot be used with --live, where a program could reach a real database instead\n  = help: leave out --live"
    )]
    Live(&'static str),
}

/// Returns whether a value of `--with` names the built-in registry, which belongs to the options for schemas.
pub fn is_schema_registry(with: &str) -> bool {
    with.split("://").next() == Some("schema-registry")
}

impl Dependencies {
    pub fn new(args: &GivenOptions, program: &str) -> Result<Dependencies, DependencyError> {
        let GivenOptions { with, sql, results, .. } = args;
        let mut all: Vec<Dependency> = Vec::new();
        for text in with.iter().filter(|text| !is_schema_registry(text)) {
            let invalid = |problem| DependencyError::Invalid { found: text.clone(), problem };
            let dependency = Dependency::parse(text).map_err(invalid)?;
            let name = &dependency.name;
            if name == program || is_reserved_name(name) || all.iter().any(|other| other.name == *name) {
                return Err(DependencyError::NameTaken(dependency.name));
            }
            all.push(dependency);
        }
        all.sort_by_key(|dependency| dependency.kind);
        if args.live && !(all.is_empty() && results.is_empty()) {
            return Err(DependencyError::Live(if all.is_empty() { "--results" } else { "--with" }));
        }
        if results.iter().any(|command| command.trim().is_empty()) {
            return Err(DependencyError::EmptyResults);
        }
        let has_alias =
            |other: &Dependency| other.name == USUAL_ALIAS || other.settings["aliases"][0] == USUAL_ALIAS;
        let is_alias_free = program != USUAL_ALIAS && !all.iter().any(has_alias);
        match all.first_mut().filter(|first| first.kind == Kind::Postgres) {
            Some(Dependency { settings, .. }) => {
                if !sql.is_empty() {
                    settings["init"] = sql.iter().map(|path| path.to_string_lossy()).collect();
                }
                if is_alias_free && settings.get("aliases").is_none() {
                    settings["aliases"] = json!([USUAL_ALIAS]);
                }
            }
            None if !sql.is_empty() => return Err(DependencyError::NoDatabase),
            None => {}
        }
        Ok(Dependencies { all, sql: sql.clone(), results: results.clone() })
    }

    /// Returns each sender of commits with each database. The databases are the servers, or if there are none the commands.
    pub fn commit_routes<'a>(&'a self, program: &'a str) -> Vec<(&'a str, &'a Dependency)> {
        let (databases, workers) =
            match self.all.partition_point(|dependency| dependency.kind != Kind::Command) {
                0 => (&self.all[..], &[][..]),
                servers => self.all.split_at(servers),
            };
        // A worker, such as the relay of an outbox, has transactions of its own.
        let senders = [program].into_iter().chain(workers.iter().map(|worker| worker.name.as_str()));
        senders.flat_map(|from| databases.iter().map(move |to| (from, to))).collect()
    }

    /// Returns a caveat for a failed run that has killed a command, whose durability Highwater does not configure.
    pub fn advice(&self, episodes: &[Episode]) -> Option<String> {
        let commands = self.all.iter().filter(|dependency| dependency.kind == Kind::Command);
        let names: Vec<&str> = commands.map(|command| command.name.as_str()).collect();
        let has = |kind: ServiceFaultKind| episodes.iter().any(|episode| episode.has(kind));
        let was_killed = has(ServiceFaultKind::DependencyKill)
            || episodes
                .iter()
                .flat_map(|episode| &episode.faults)
                .any(|fault| fault.outcome == Outcome::Down)
            || has(ServiceFaultKind::DbKillInCommit) && names.len() == self.all.len();
        (was_killed && !names.is_empty()).then(|| {
            format!(
                "If {} forgets acknowledged writes when it is killed, that may be the cause: make it keep them in \
                 $HIGHWATER_DIR, or add --skip dependency-kill,db-kill-in-commit.",
                names.join(" or ")
            )
        })
    }
}

impl Dependency {
    fn parse(text: &str) -> Result<Dependency, String> {
        let is_name = |name: &str| {
            name.starts_with(|c: char| c.is_ascii_alphabetic())
                && name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_'))
        };
        let named = text.split_once('=').filter(|(name, _)| is_name(name));
        let (name, what) = named.map_or((None, text), |(name, what)| (Some(name), what));
        let (scheme, rest) = what.split_once("://").unwrap_or((what, ""));
        let (kind, name) = match (scheme, name) {
            ("postgres" | "postgresql" | "jdbc:postgresql", _) => {
                (Kind::Postgres, name.unwrap_or("postgres"))
            }
            ("redis", _) => (Kind::Redis, name.unwrap_or("redis")),
            (_, Some(name)) if !what.trim().is_empty() => (Kind::Command, name),
            _ => {
                return Err("expected postgres, redis, schema-registry, a URL such as postgres://app@db/shop, or \
                            NAME=COMMAND\n  = help: any other server needs its command, as in --with 'mongo=mongod \
                            --dbpath $HIGHWATER_DIR'"
                    .to_owned());
            }
        };
        let mut settings = match kind {
            Kind::Command => json!({ "command": shell(what) }),
            _ => server_settings(kind, name, ServerUrl::parse(rest)?)?,
        };
        settings["restart"] = format!("{DOWN_SECONDS}s").into();
        Ok(Dependency { name: name.to_owned(), kind, settings })
    }
}

fn server_settings(kind: Kind, name: &str, url: ServerUrl) -> Result<Value, String> {
    let alias = url.host.filter(|host| host != name && !is_localhost(host) && host != "0.0.0.0");
    let mut keys = vec![
        ("aliases", alias.map(|alias| json!([alias]))),
        ("port", url.port.map(Value::from)),
        ("password", url.password.map(Value::from)),
    ];
    if kind == Kind::Postgres {
        let texts = [("user", url.user), ("database", url.path), ("parameters", url.query)];
        keys.extend(texts.map(|(key, text)| (key, text.map(Value::from))));
    } else {
        let form = "expected redis://:PASSWORD@HOST:PORT/NUMBER, without a user or a query";
        if url.query.is_some() || url.user.is_some_and(|user| user != "default") {
            return Err(form.to_owned());
        }
        let number = url.path.map(|path| path.parse::<u8>()).transpose().map_err(|_| form)?;
        keys.push(("database", number.map(Value::from)));
    }
    Ok(keys.into_iter().filter_map(|(key, value)| Some((key, value?))).collect())
}

pub(super) fn shell(command: &str) -> Vec<String> {
    ["sh", "-c", command].map(str::to_owned).into()
}

impl Part for Dependencies {
    fn sinks(&self) -> Vec<Sink> {
        self.results.iter().map(|command| Sink::Command(shell(command))).collect()
    }

    fn files(&self) -> Vec<&Path> {
        self.sql.iter().map(PathBuf::as_path).collect()
    }

    fn edit(&self, draft: &mut Draft) {
        for Dependency { name, kind, settings } in &self.all {
            let mut settings = settings.clone();
            let key = match kind {
                Kind::Postgres => "postgres",
                Kind::Redis => "redis",
                Kind::Command => "program",
            };
            // So far, the program needs the schema registry and the earlier dependencies.
            if let Some(needs) = draft.program().get("needs").filter(|_| *kind == Kind::Command) {
                settings["needs"] = needs.clone();
            }
            if *kind == Kind::Command && !draft.options.env.is_empty() {
                settings["env"] = draft.options.env.clone().into();
            }
            draft.add_client(name, json!({ key: settings }));
            draft.need(name);
        }
    }
}
