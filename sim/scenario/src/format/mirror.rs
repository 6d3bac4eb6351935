//! The client kind `mirror`: MirrorMaker 2, configured by its own properties.

use std::ops::Range;

use client::mirror::MirrorConfig;
use wire::sorted::{SortedMap, SortedSet};

use super::client_keys::{COMMON, RESTART};
use super::{placement, security};
use crate::diagnostic::Diagnostic;
use crate::syntax::read;
use crate::syntax::schema::{Object, ObjectId, Schema, opt};
use crate::syntax::tree::{Kind, Tree};
use crate::{BROKER_PORT, Cluster, ClusterId, Scenario, UserLogin};

const PROTOCOL: &str = "security.protocol";

pub(crate) const MIRROR: Schema = Schema::Object(&Object {
    id: ObjectId::Mirror,
    name: "a mirror",
    doc: "A [mirror](../clusters.md#the-mirror) copies topics between clusters, as MirrorMaker 2 does. Give it \
          either `properties` or `file`. The properties can leave out `bootstrap.servers` for a cluster \
          that they call by its name in the scenario.",
    fields: &[
        COMMON[1],
        RESTART,
        placement::LOCATION,
        security::USER,
        security::PASSWORD,
        opt(
            "properties",
            Schema::Either(
                &[Schema::Map(&Schema::Scalar), Schema::List(&Schema::Text)],
                "an object of properties, or the lines of a properties file",
            ),
            "The properties of MirrorMaker 2, as an object or as the lines of a properties file.",
        ),
        opt("file", Schema::Text, "A file with these properties, in or below the scenario's folder."),
    ],
});

/// A mirror of a scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MirrorSpec {
    /// Valid properties, with the bootstrap servers of each alias.
    pub properties: SortedMap<String, String>,
    /// Each alias with its cluster.
    pub aliases: Vec<(String, ClusterId)>,
}

impl MirrorSpec {
    /// Returns the clusters that the mirror uses, each once.
    pub fn clusters(&self) -> Vec<ClusterId> {
        let unique: SortedSet<ClusterId> = self.aliases.iter().map(|(_, id)| *id).collect();
        unique.into_iter().collect()
    }

    /// Returns the configuration, with a login for each secured cluster whose protocol the properties do not set.
    pub fn config(&self, scenario: &Scenario, login: Option<&UserLogin>) -> MirrorConfig {
        let mut properties = self.properties.clone();
        for (alias, id) in &self.aliases {
            if ![PROTOCOL.to_owned(), format!("{alias}.{PROTOCOL}")]
                .iter()
                .any(|key| self.properties.contains_key(key))
            {
                let settings = scenario.cluster_by_id(*id).login_settings(login);
                properties.extend(settings.into_iter().map(|(key, value)| (format!("{alias}.{key}"), value)));
            }
        }
        for (key, servers) in properties.iter_mut() {
            if key.ends_with(".bootstrap.servers") {
                *servers = scenario.expand_bootstrap(servers);
            }
        }
        MirrorConfig::parse(&properties).expect("the properties were validated when the scenario was loaded")
    }
}

/// A property with its place in the scenario file.
struct Property {
    key: String,
    value: String,
    span: Range<usize>,
}

pub(crate) fn parse(tree: &Tree, clusters: &[Cluster]) -> Result<MirrorSpec, Diagnostic> {
    let start = tree.span.start..tree.span.start + 1;
    if clusters.len() < 2 {
        return Err(
            Diagnostic::new(start, "a mirror needs two clusters").help("declare them in \"clusters\"")
        );
    }
    let given = properties(tree)?;
    let span_of =
        |key: &str| given.iter().rfind(|property| property.key == key).map(|property| property.span.clone());
    let mut properties: SortedMap<String, String> = SortedMap::new();
    for property in &given {
        properties.insert(property.key.clone(), property.value.clone());
    }
    let aliases = properties.get("clusters").cloned().unwrap_or_default();
    let mut used = Vec::new();
    for alias in aliases.split(',').map(str::trim).filter(|alias| !alias.is_empty()) {
        let key = format!("{alias}.bootstrap.servers");
        let servers = properties.entry(key.clone()).or_insert_with(|| format!("{alias}:{BROKER_PORT}"));
        let Some(cluster) =
            clusters.iter().find(|cluster| servers.split(',').any(|at| cluster.has_address(at)))
        else {
            let names: Vec<&str> = clusters.iter().map(|cluster| cluster.name.as_str()).collect();
            let span = span_of(&key).or_else(|| span_of("clusters")).unwrap_or(start);
            return Err(Diagnostic::new(
                span,
                format!("the alias \"{alias}\" leads to no cluster of the scenario"),
            )
            .help(format!(
                "use the names {}, or set \"{key}\": \"{}:{BROKER_PORT}\"",
                names.join(", "),
                names[0]
            )));
        };
        used.push((alias.to_owned(), cluster.id));
    }
    for property in given.iter().filter(|property| property.key.ends_with(PROTOCOL)) {
        let problem = match (property.value.trim().to_uppercase().ends_with("SSL"), tree.field("user")) {
            (true, _) => "a scenario cannot use TLS, expected SASL_PLAINTEXT or PLAINTEXT",
            (false, Some(_)) => "\"user\" determines the protocol: remove one of the two",
            (false, None) => continue,
        };
        return Err(Diagnostic::new(property.span.clone(), problem));
    }
    let config = MirrorConfig::parse(&properties).map_err(|error| {
        Diagnostic::new(span_of(error.property()).unwrap_or(start.clone()), error.to_string())
    })?;
    if !config.flows.iter().any(|flow| flow.enabled) {
        let example = format!("{}->{}", clusters[0].name, clusters[1].name);
        return Err(Diagnostic::new(start, "this mirror copies nothing: no direction is enabled")
            .help(format!("add a property such as \"{example}.enabled\": true")));
    }
    Ok(MirrorSpec { properties, aliases: used })
}

fn properties(mirror: &Tree) -> Result<Vec<Property>, Diagnostic> {
    let tree = match (mirror.field("properties"), mirror.field("file")) {
        (Some(tree), None) => tree,
        (None, Some(file)) => {
            let problem =
                "a file of properties can only be named in a scenario that is itself read from a file";
            return Err(file.error(problem).help("write them in \"properties\""));
        }
        _ => {
            let start = mirror.span.start..mirror.span.start + 1;
            return Err(Diagnostic::new(start, "a mirror needs either \"properties\" or \"file\""));
        }
    };
    let Kind::List(lines) = &tree.kind else {
        let property = |entry: &crate::syntax::tree::Entry| {
            let span = entry.key_span.start..entry.value.span.end;
            Ok(Property { key: entry.key.clone(), value: read::protocol_string(&entry.value)?, span })
        };
        return tree.entries().iter().map(property).collect();
    };
    let text = lines.iter().map(read::string).collect::<Result<Vec<_>, _>>()?.join("\n");
    let parsed = wire::properties::parse(&text).map_err(|error| tree.error(error.to_string()))?;
    let property = |property: wire::properties::Property| {
        let span = lines.get(property.line - 1).unwrap_or(tree).span.clone();
        Property { key: property.key, value: property.value, span }
    };
    Ok(parsed.into_iter().map(property).collect())
}
