//! The start of a tab: the file's cluster and clients, with the tab's `set` and `steps`.

use super::items;
use crate::Scenario;
use crate::diagnostic::Diagnostic;
use crate::format::build::Timing;
use crate::format::step::retain_variant_steps;
use crate::format::verbs::show::find_key;
use crate::format::{SCENARIO, advice, overrides, saved_failure};
use crate::syntax::tree::{Kind, Tree};

/// The keys that describe the file's own run, and so do not hold for a student's.
const OF_WATCH: [&str; 8] =
    ["steps", "variants", "invariants", "finally", "sometimes", "what_if", "chapter", saved_failure::KEY];

/// A scenario whose steps are a set-up. The student continues after its last step.
#[derive(Clone, Debug)]
pub struct TabStart {
    pub scenario: Scenario,
    /// The same scenario as a file, without `chapter`, `variants`, `invariants` and `finally`.
    pub document: serde_json::Value,
}

/// Builds a tree as a variant of the file.
type BuildFn<'a> = &'a dyn Fn(&Tree, Option<&str>, Timing) -> Result<Scenario, Diagnostic>;

/// Reads the tabs of a file whose scenario and variants are valid. The trees that it derives keep their spans, so an
/// error in a tab has its place in the file.
pub(crate) struct ChapterReader<'a> {
    pub root: &'a Tree,
    pub text: &'a str,
    pub build: BuildFn<'a>,
}

impl ChapterReader<'_> {
    /// Returns the file with the `set` and the `steps` of a tab.
    pub(super) fn tree_of_tab(&self, tab: &Tree) -> Result<Tree, Diagnostic> {
        let steps = items(tab, "steps");
        if let Some(stop) = find_key(steps, "show") {
            let error =
                stop.error("these steps run before the student sees the tab, so they can show nothing");
            return Err(error.help("move this step to the scenario's own \"steps\", which Watch shows"));
        }

        let mut root = with_steps(self.root, steps.to_vec())?;
        tab.optional("set", |changes| apply_changes(&mut root, changes))?;
        advice::check(&SCENARIO, &root)?;
        Ok(root)
    }

    pub(super) fn start(&self, root: &Tree, variant: Option<&str>) -> Result<TabStart, Diagnostic> {
        let scenario = (self.build)(root, variant, Timing::Checked)?;

        let mut document = root.to_json();
        document["title"] = scenario.title.as_str().into();
        retain_variant_steps(&mut document["steps"], variant);
        Ok(TabStart { scenario, document })
    }

    pub(super) fn line_of(&self, tree: &Tree) -> usize {
        1 + self.text.bytes().take(tree.span.start).filter(|byte| *byte == b'\n').count()
    }
}

/// Returns a scenario with other steps, and without anything that refers to its own.
pub(super) fn with_steps(scenario: &Tree, steps: Vec<Tree>) -> Result<Tree, Diagnostic> {
    let mut root = scenario.clone();
    for key in OF_WATCH {
        root.remove(key);
    }
    if let Some(Tree { kind: Kind::Map(draws), .. }) = root.field_mut("swarm") {
        draws.retain(|draw| !points_into_watch(&draw.key));
    }

    let span = scenario.required("steps")?.span.clone();
    root.set("/steps", span.clone(), Tree { span, kind: Kind::List(steps) })?;
    Ok(root)
}

/// Applies an object whose keys are JSON pointers.
pub(super) fn apply_changes(root: &mut Tree, changes: &Tree) -> Result<(), Diagnostic> {
    for change in changes.entries() {
        if points_into_watch(&change.key) {
            let error = change.key_error(format!("\"{}\" is no part of the start of a tab", change.key));
            return Err(error.help("a tab can change the cluster, the topics and the clients"));
        }
        overrides::set(root, &change.key, change.key_span.clone(), change.value.clone())?;
        root.remove_entry("swarm", &change.key);
    }
    Ok(())
}

fn points_into_watch(pointer: &str) -> bool {
    pointer.split('/').nth(1).is_some_and(|key| OF_WATCH.contains(&key))
}
