//! Converts a tree that matches the schema into a scenario, and checks what the schema cannot express, such
//! as names and references.

mod clients;
mod cluster;
mod clusters;
mod delivery;
pub(super) mod program;
mod program_expectations;
mod server;
mod topics;
mod totals;

use super::names::Names;
use super::step::steps;
use super::values::strings;
use super::verbs::expect;
use super::{caveats, end, placement};
use crate::diagnostic::Diagnostic;
use crate::syntax::nearest::nearest;
use crate::syntax::read;
use crate::syntax::tree::Tree;
use crate::{Caveat, Implementation, Scenario};
pub(crate) use clusters::short_forms;
pub(crate) use topics::{check_topic_name, topics};

/// Whether the durations of the steps are compared with the time limit and with the windows of rates.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Timing {
    Checked,
    /// For error recovery, which removes steps.
    Unchecked,
}

/// Builds a scenario from a tree that has passed the schema check.
pub(crate) fn scenario(
    root: &Tree,
    name: &str,
    text: &str,
    variant: Option<&str>,
    variants: &[String],
    timing: Timing,
    implementation: Implementation,
) -> Result<Scenario, Diagnostic> {
    let (clusters, topics) = clusters::clusters(root, implementation)?;
    let links = clusters::links(root, &clusters)?;
    let mut clients = clients::clients(root, &clusters)?;
    let schemas = super::record_schemas::resolve(root, &mut clients)?;
    let mut names = Names::new(clusters.iter(), topics.iter().flatten(), &clients, text, variants);
    clients::check_topic_references(root, &mut names)?;
    if clusters.iter().flat_map(|cluster| &cluster.nodes).any(|node| node.address.is_some()) {
        super::addresses::check_nodes(&clusters, short_forms(root).iter().map(|root| &**root), &names)?;
    }
    let trees = root.required("steps")?.one_or_many();
    let steps = steps(trees, &mut names, variant)?;
    placement::record_moves(&steps, trees, &names, &mut clients)?;
    super::security::check_clients(root, &clusters, &clients)?;
    let given_limit = root.optional("limit", read::duration)?;
    let limit = given_limit.unwrap_or(Scenario::DEFAULT_LIMIT);
    super::ids::check(root, &clients, limit)?;
    if timing == Timing::Checked {
        expect::check_rate_windows(&steps, trees, &mut 0)?;
        totals::check(trees, &steps, limit)?;
    }
    let invariants = super::invariants::invariants(root.field("invariants"), &mut names)?;
    let finally = end::finally(root, &clients, &mut names)?;
    program_expectations::check(root, &clients)?;
    let optional_text = |key: &str| root.field(key).and_then(Tree::text).map(str::to_owned);
    let mut other_clusters: Vec<_> = clusters.into_iter().zip(topics).collect();
    let (cluster, topics) = other_clusters.remove(0);
    Ok(Scenario {
        name: name.to_owned(),
        variant: variant.map(str::to_owned),
        title: optional_text("title").unwrap_or_else(|| name.to_owned()),
        about: optional_text("about"),
        from: optional_text("from"),
        differences: differences(root)?,
        defects: caveats::read(root, "defects")?,
        saved_failure: root.field(super::saved_failure::KEY).map(Tree::to_json),
        cluster,
        topics,
        other_clusters,
        links,
        clients,
        schemas,
        steps,
        invariants,
        finally,
        what_if: root.field("what_if").filter(|it| it.boolean() == Some(true)).map(|_| crate::SetAside::ALL),
        source: Default::default(),
        sometimes: root.optional("sometimes", sometimes)?.unwrap_or_default(),
        limit,
        recovery_limit: given_limit.unwrap_or(Scenario::DEFAULT_RECOVERY_LIMIT),
        cpu_limit: root.optional("cpu_limit", read::duration)?,
        warnings: names.warnings,
        override_warnings: Vec::new(),
        is_generated: false,
        swarm: None,
        drawn: Vec::new(),
        secrets: Default::default(),
        functions: Default::default(),
    })
}

/// Returns the differences that the file lists, and those that follow from the versions of its clusters.
fn differences(root: &Tree) -> Result<Vec<Caveat>, Diagnostic> {
    let mut all = caveats::read(root, "differences")?;
    let named = root.field("clusters").map_or(&[][..], Tree::entries).iter().map(|entry| &entry.value);
    for cluster in named.chain(root.field("cluster")) {
        let nearest = cluster::version(cluster)?.and_then(caveats::of_version);
        all.extend(nearest.filter(|caveat| !all.contains(caveat)));
    }
    Ok(all)
}

/// Parses `sometimes`, a list of event names.
fn sometimes(tree: &Tree) -> Result<Vec<String>, Diagnostic> {
    let known = crate::event_names();
    for name in tree.one_or_many() {
        let text = read::text(name)?;
        if !known.contains(&text) {
            let diagnostic = name.error(format!("there is no event \"{text}\""));
            let help = match nearest(text, known.iter().copied()) {
                Some(near) => format!("did you mean \"{near}\"?"),
                None => "docs/reference/format.md lists them under \"Events\"".to_owned(),
            };
            return Err(diagnostic.help(help));
        }
    }
    Ok(strings(Some(tree)))
}
