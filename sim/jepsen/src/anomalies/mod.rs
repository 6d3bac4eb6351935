//! Finds the anomalies of Jepsen's Kafka workload in a history of operations.
//!
//! A [`History`] holds the clients' requests and responses, from a file written by this simulator, by Jepsen
//! or by another tool. The anomalies and their names ([`NAMES`]) are those of the checker in
//! `jepsen.tests.kafka`, including Elle's cycles. Like that checker, this one knows only what clients saw, so
//! events in the cluster never exempt an anomaly.
//!
//! [`check`] builds an [`Analysis`] (the writer and readers of each value, and the order that the offsets
//! imply) and passes it to one function for each kind of anomaly. Offsets, values and keys are 64-bit
//! numbers; time and memory depend only on the number of operations, not on their magnitude.

mod aborted_read;
mod analysis;
mod cycles;
mod duplicate;
mod graph;
mod inconsistent_offsets;
mod inner_polls;
mod inner_sends;
mod lost_write;
mod ops;
mod polls;
mod precommitted_read;
mod sends;
mod unseen;

use std::collections::BTreeSet;

use wire::sorted::SortedMap;

pub use analysis::Analysis;
pub use ops::{F, History, Key, KeyName, Kind, Mop, Op};
pub use scenario::HISTORY_ANOMALIES as NAMES;

/// The way in which all consumers of a history get their partitions (Jepsen's `:sub-via`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SubVia {
    /// Manual assignment: partitions are never revoked.
    Assign,
    /// Group subscription: a rebalance may revoke a partition between two polls.
    Subscribe,
}

/// Options for checking a history.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// `:sub-via`. If `None`, each process's last `:assign` or `:subscribe` decides.
    pub sub_via: Option<SubVia>,
    /// `:ww-deps`: whether offsets also order writes. If `None`, the history is checked both without and with
    /// these edges.
    pub ww_deps: Option<bool>,
    /// Anomalies that are allowed in addition to the default ones.
    pub allow: BTreeSet<String>,
    /// Disallows the anomalies that are allowed by default.
    pub strict: bool,
}

/// One case of an anomaly.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Case {
    /// A human-readable description.
    pub text: String,
    /// The operations involved, as indexes into [`History::ops`].
    pub ops: Vec<usize>,
    /// True if the case was found in the polls of a subscribed consumer.
    subscribed: bool,
}

impl Case {
    fn new(text: String, ops: Vec<usize>) -> Case {
        Case { text, ops, subscribed: false }
    }
}

/// An anomaly that was found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FoundAnomaly {
    /// One of [`NAMES`].
    pub name: &'static str,
    /// The reason why the anomaly is allowed; `None` if it is not.
    pub allowed: Option<&'static str>,
    /// All cases of the anomaly, in history order.
    pub cases: Vec<Case>,
}

/// The result of checking a history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verdict {
    /// Sorted by name, with the disallowed anomalies first.
    pub found: Vec<FoundAnomaly>,
    /// Polls of values that no operation sent, as (operation, key, value). A history that has any cannot be
    /// checked completely.
    pub unknown: Vec<(usize, Key, i64)>,
}

impl Verdict {
    /// Returns true if all anomalies that were found are allowed.
    pub fn is_valid(&self) -> bool {
        self.found.iter().all(|found| found.allowed.is_some())
    }
}

/// Checks a history for anomalies.
pub fn check(history: &History, options: &Options) -> Verdict {
    let analysis = Analysis::new(history);
    let mut cases: SortedMap<&'static str, Vec<Case>> = SortedMap::new();
    let mut add = |name, new: Vec<Case>| cases.entry(name).or_default().extend(new);
    add("inconsistent-offsets", inconsistent_offsets::find(&analysis));
    add("duplicate", duplicate::find(&analysis));
    add("lost-write", lost_write::find(&analysis));
    add("unseen", unseen::find(&analysis));
    add("G1a", aborted_read::find(&analysis));
    add("precommitted-read", precommitted_read::find(&analysis));
    let (skips, backward) = polls::find(&analysis);
    add("poll-skip", skips);
    add("nonmonotonic-poll", backward);
    let (skips, backward) = inner_polls::find(&analysis);
    add("int-poll-skip", skips);
    add("int-nonmonotonic-poll", backward);
    add("nonmonotonic-send", sends::find(&analysis));
    let (skips, backward) = inner_sends::find(&analysis);
    add("int-send-skip", skips);
    add("int-nonmonotonic-send", backward);

    let mut found = Vec::new();
    for (name, cases) in cases {
        let (subscribed, assigned): (Vec<Case>, Vec<Case>) = match options.sub_via {
            Some(SubVia::Subscribe) => (cases, Vec::new()),
            Some(SubVia::Assign) => (Vec::new(), cases),
            None => cases.into_iter().partition(|case| case.subscribed),
        };
        add_anomaly(&mut found, options, name, allowed(name, false), assigned);
        add_anomaly(&mut found, options, name, allowed(name, true), subscribed);
    }
    if options.ww_deps != Some(true) {
        for (name, cases) in cycles::find(&analysis, false) {
            add_anomaly(&mut found, options, name, allowed(name, false), cases);
        }
    }
    if options.ww_deps != Some(false) {
        for (name, cases) in cycles::find(&analysis, true) {
            // Cycles that exist without write-write edges were reported above.
            let known = options.ww_deps.is_none() && found.iter().any(|f: &FoundAnomaly| f.name == name);
            if !known {
                add_anomaly(
                    &mut found,
                    options,
                    name,
                    allowed(name, false).or(allowed_with_writes(name)),
                    cases,
                );
            }
        }
    }
    found.sort_by_key(|found| (found.allowed.is_some(), found.name));
    Verdict { found, unknown: analysis.unknown }
}

fn add_anomaly(
    found: &mut Vec<FoundAnomaly>,
    options: &Options,
    name: &'static str,
    allowed: Option<&'static str>,
    mut cases: Vec<Case>,
) {
    if cases.is_empty() {
        return;
    }
    let allowed = match options {
        _ if options.allow.contains(name) => Some("it was allowed on request"),
        _ if options.strict => None,
        _ => allowed,
    };
    cases.sort_by(|a, b| a.ops.cmp(&b.ops));
    found.push(FoundAnomaly { name, allowed, cases });
}

/// Returns the reason why Kafka allows an anomaly, if it does.
fn allowed(name: &str, subscribed: bool) -> Option<&'static str> {
    match name {
        "int-send-skip" => Some("records of several transactions are mixed in a partition"),
        "G0" | "G0-realtime" => Some("transactions do not isolate writes from each other"),
        "poll-skip" | "nonmonotonic-poll" if subscribed => {
            Some("a group may have moved the partition between the two polls")
        }
        _ => None,
    }
}

/// Returns the reason why a cycle that includes write-write edges is allowed, if it is.
fn allowed_with_writes(name: &str) -> Option<&'static str> {
    matches!(name, "G1c" | "G1c-realtime").then_some("transactions do not isolate writes from each other")
}
