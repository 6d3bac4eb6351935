//! The keys `needs` and `aliases`: which programs start before others, and under which names they are reached.

use std::net::Ipv4Addr;

use wire::sorted::SortedMap;
use world::net::is_localhost;
use world::program::ProgramHost;

use super::names::RESERVED;
use super::program::Program;
use crate::diagnostic::Diagnostic;
use crate::syntax::read;
use crate::syntax::schema::{Field, Schema, opt};
use crate::syntax::tree::Tree;
use crate::{Client, ClientKind, Cluster, Scenario};

pub(crate) const NEEDS: Field = opt(
    "needs",
    Schema::List(&Schema::Text),
    "The programs and servers that must be ready before this program starts. This program also gets the \
     environment variables that they provide, such as `DATABASE_URL`. A needed program is ready when it \
     listens on a port. If it does not listen, it is ready 3 s after its first connection, or when it then \
     exits with code 0.",
);

pub(crate) const ALIASES: Field =
    opt("aliases", Schema::List(&Schema::Text), "Further host names under which programs reach this client.");

impl Client {
    pub fn program(&self) -> Option<&Program> {
        match &self.kind {
            ClientKind::Program(program) => Some(program),
            _ => None,
        }
    }
}

impl Scenario {
    /// Returns the programs that `program` needs, in the order of its list.
    pub fn needed_by<'a>(&'a self, program: &'a Program) -> impl Iterator<Item = (&'a Client, &'a Program)> {
        program.needs.iter().filter_map(|name| self.programs().find(|(client, _)| client.name == *name))
    }

    /// Returns whether a client is a server, or a program that another one needs.
    pub fn is_dependency(&self, client: &Client) -> bool {
        let Some(own) = client.program() else { return false };
        own.server.is_some() || self.programs().any(|(_, program)| program.needs.contains(&client.name))
    }

    /// Returns the dependencies in groups, each of which needs only earlier ones.
    pub fn dependency_layers(&self) -> Vec<Vec<&Client>> {
        let dependencies = self.clients.iter().filter(|client| self.is_dependency(client));
        layers(dependencies.collect()).expect("a scenario with a cycle was refused")
    }

    /// Returns a program's `env` with the variables of those that it needs. `env` wins, and then the first in `needs`.
    pub fn variables_of(&self, program: &Program, host: Option<&ProgramHost>) -> SortedMap<String, String> {
        let mut variables = program.own_variables(host);
        for (name, value) in self.needed_by(program).flat_map(|(_, needed)| &needed.exports) {
            variables.entry(name.clone()).or_insert(value.clone());
        }
        variables
    }
}

/// Sorts clients by their needs. Fails with a client that waits for a cycle.
fn layers(mut waiting: Vec<&Client>) -> Result<Vec<Vec<&Client>>, &Client> {
    let mut layers = Vec::new();
    while let Some(&first) = waiting.first() {
        let can_start = |client: &&Client| {
            let needs = client.program().map_or(&[][..], |program| &program.needs);
            !waiting.iter().any(|other| needs.contains(&other.name))
        };
        let (layer, rest): (Vec<_>, Vec<_>) = waiting.iter().copied().partition(can_start);
        if layer.is_empty() {
            return Err(first);
        }
        layers.push(layer);
        waiting = rest;
    }
    Ok(layers)
}

/// Checks `needs` and `aliases` of all clients.
pub(crate) fn check(root: &Tree, clients: &[Client], clusters: &[Cluster]) -> Result<(), Diagnostic> {
    let programs: Vec<&Client> = clients.iter().filter(|client| client.program().is_some()).collect();
    let list = |client: &Client, key: &str| {
        let kinds = root.field("clients").and_then(|all| all.field(&client.name));
        let list = kinds.and_then(|kinds| kinds.entries().first()?.value.field(key));
        list.map_or(&[][..], Tree::one_or_many)
    };
    for client in &programs {
        list(client, "needs").iter().try_for_each(|name| check_need(name, &programs))?;
        list(client, "aliases").iter().try_for_each(|name| check_alias(name, client, clients, clusters))?;
    }
    layers(programs).map(drop).map_err(|client| {
        let text = format!("{} could never start, because \"needs\" has a cycle", client.name);
        list(client, "needs").first().unwrap_or(root).error(text).help("remove one of the needs")
    })
}

fn check_need(tree: &Tree, programs: &[&Client]) -> Result<(), Diagnostic> {
    let name = read::text(tree)?;
    let Some(needed) = programs.iter().find(|client| client.name == name) else {
        let known: Vec<&str> = programs.iter().map(|client| client.name.as_str()).collect();
        return Err(tree.error(format!("there is no program or server \"{name}\"")).suggest(name, &known));
    };
    if needed.starts_later {
        let text = format!("{name} starts later, so it cannot be ready first");
        return Err(tree.error(text).help("remove its \"start\", or kill it in the first step"));
    }
    Ok(())
}

fn check_alias(
    tree: &Tree,
    owner: &Client,
    clients: &[Client],
    clusters: &[Cluster],
) -> Result<(), Diagnostic> {
    let alias = read::text(tree)?;
    let is_legal = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_');
    if alias.is_empty()
        || alias.len() > 253
        || !alias.chars().all(is_legal)
        || alias.parse::<Ipv4Addr>().is_ok()
    {
        let text = format!("found \"{alias}\", expected a host name such as \"db\"");
        return Err(tree.error(text).help("an alias has no port, and is not an IP address"));
    }
    let mut nodes = clusters.iter().flat_map(|cluster| &cluster.nodes);
    let others = clients.iter().filter(|client| client.name != owner.name);
    let is_taken = nodes.any(|node| node.name == alias || node.address.as_deref() == Some(alias))
        || others.flat_map(Client::processes).any(|process| process == alias);
    if is_taken || is_localhost(alias) || RESERVED.contains(&alias) {
        return Err(tree
            .error(format!("\"{alias}\" already means another host"))
            .help("choose another name"));
    }
    Ok(())
}
