//! Mutants: bugs in nodes and clients that a scenario or the command line can enable by name.
//!
//! A scenario lists them in `cluster.mutants`, and `--mutant` adds more. They apply to every node and client
//! of the run except the final reader, which the checkers trust.

#[cfg(feature = "mutants")]
pub mod catalogue;

use std::fmt;

use broker_core::mutant as node;
use client::mutant as client_side;

/// A bug that can be switched on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Mutant {
    Node(node::Mutant),
    Client(client_side::Mutant),
}

impl Mutant {
    /// Returns all mutants: those of nodes, then those of clients.
    pub fn all() -> impl Iterator<Item = Mutant> {
        let nodes = node::Mutant::ALL.iter().copied().map(Mutant::Node);
        nodes.chain(client_side::Mutant::ALL.iter().copied().map(Mutant::Client))
    }

    /// Returns the name that scenarios use.
    pub fn name(self) -> &'static str {
        match self {
            Mutant::Node(mutant) => mutant.name(),
            Mutant::Client(mutant) => mutant.name(),
        }
    }

    /// Describes the bug.
    pub fn description(self) -> &'static str {
        match self {
            Mutant::Node(mutant) => mutant.story(),
            Mutant::Client(mutant) => mutant.story(),
        }
    }

    /// Returns the KIP or issue that documents the bug, and the affected Kafka versions.
    pub fn origin(self) -> &'static str {
        match self {
            Mutant::Node(mutant) => mutant.origin(),
            Mutant::Client(mutant) => mutant.origin(),
        }
    }

    /// Looks up a mutant by name.
    pub fn find(name: &str) -> Result<Mutant, UnknownMutant> {
        if cfg!(not(feature = "mutants")) {
            return Err(UnknownMutant {
                text: format!("the mutant \"{name}\" is not in this build"),
                help: "build with the feature `mutants` of highwater-sim, which is on by default".to_owned(),
            });
        }
        Mutant::all().find(|m| m.name() == name).ok_or_else(|| UnknownMutant {
            text: format!("there is no mutant \"{name}\""),
            help: match wire::nearest::nearest(name, Mutant::all().map(Mutant::name)) {
                Some(near) => format!("did you mean \"{near}\"?"),
                None => "docs/reference/mutants.md lists them".to_owned(),
            },
        })
    }
}

impl fmt::Display for Mutant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The error for a mutant that is unknown or not in this build.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnknownMutant {
    pub text: String,
    /// A suggested remedy.
    pub help: String,
}

/// Returns the node mutants among these, as a set of switches.
#[cfg(feature = "mutants")]
pub fn node_mutants(mutants: &[Mutant]) -> node::Mutants {
    mutants.iter().fold(node::Mutants::NONE, |set, mutant| match mutant {
        Mutant::Node(mutant) => set.with(*mutant),
        Mutant::Client(_) => set,
    })
}

/// Returns the client mutants among these, as a set of switches.
#[cfg(feature = "mutants")]
pub fn client_mutants(mutants: &[Mutant]) -> client_side::Mutants {
    mutants.iter().fold(client_side::Mutants::NONE, |set, mutant| match mutant {
        Mutant::Node(_) => set,
        Mutant::Client(mutant) => set.with(*mutant),
    })
}

/// Returns the empty set, since this build has no mutants.
#[cfg(not(feature = "mutants"))]
pub fn node_mutants(_: &[Mutant]) -> node::Mutants {
    node::Mutants::NONE
}

/// Returns the empty set, since this build has no mutants.
#[cfg(not(feature = "mutants"))]
pub fn client_mutants(_: &[Mutant]) -> client_side::Mutants {
    client_side::Mutants::NONE
}

/// Returns the override that adds `more` to the mutants that a scenario already names.
pub fn add_override(named: &[Mutant], more: &[String]) -> Option<String> {
    if more.is_empty() {
        return None;
    }
    let mut names: Vec<&str> = named.iter().map(|m| m.name()).collect();
    names.extend(more.iter().map(String::as_str).filter(|name| named.iter().all(|m| m.name() != *name)));
    Some(format!("/cluster/mutants={}", serde_json::json!(names)))
}

#[cfg(all(test, feature = "mutants"))]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn find_resolves_names_and_suggests_near_misses() {
        for mutant in Mutant::all() {
            assert_eq!(Mutant::find(mutant.name()), Ok(mutant));
            assert!(mutant.name().chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-'));
            assert!(mutant.description().ends_with('.') && !mutant.origin().is_empty(), "{mutant}");
        }
        let error = Mutant::find("truncate-to-high-watermarks").unwrap_err();
        assert_eq!(error.text, "there is no mutant \"truncate-to-high-watermarks\"");
        assert_eq!(error.help, "did you mean \"truncate-to-high-watermark\"?");
        let distinct: BTreeSet<&str> = Mutant::all().map(Mutant::name).collect();
        assert_eq!(distinct.len(), Mutant::all().count());
    }

    #[test]
    fn only_named_mutants_are_enabled() {
        let named = [Mutant::Node(node::Mutant::TruncateToHighWatermark)];
        let set = node_mutants(&named);
        for mutant in node::Mutant::ALL {
            assert_eq!(set.has(*mutant), *mutant == node::Mutant::TruncateToHighWatermark);
        }
        let more = ["truncate-to-high-watermark".to_owned(), "ack-before-replication".to_owned()];
        assert_eq!(
            add_override(&named, &more).unwrap(),
            r#"/cluster/mutants=["truncate-to-high-watermark","ack-before-replication"]"#
        );
        assert_eq!(add_override(&named, &[]), None);
    }
}
