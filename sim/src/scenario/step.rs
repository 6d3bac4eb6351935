//! Steps of a scenario. A step has one verb and its accompanying keys.

use wire::sorted::SortedSet;

use super::Scenario;
use super::names::Names;
use super::nearest::suggestion;
use super::read;
use super::shape::{Field, Object, ObjectId, Shape, opt};
use super::tree::{self, Entry, Kind, Tree};
use super::values::texts_of;
use super::verbs::{Form, VERB_KEYS, VERBS, Verb, Written, keys};
use crate::problem::Problem;

#[derive(Clone, Debug, PartialEq)]
pub struct Step {
    /// Zero-based index in the file's list, before the steps of other variants are removed.
    pub index: usize,
    /// Line number in the file.
    pub line: usize,
    pub verb: Verb,
    /// Remark that is shown with the step.
    pub note: Option<String>,
    /// Heading that is shown before the step.
    pub section: Option<String>,
    /// Name of the step in reports.
    pub label: Option<String>,
    /// Alias by which later steps can refer to the node that this step resolved (`as`).
    pub keep_as: Option<String>,
    /// If true, data lost in this step exempts no violation, provided that enough other nodes hold the data.
    pub covered: bool,
}

pub(super) static STEP: Shape = Shape::Object(&Object {
    id: ObjectId::Step,
    name: "a step",
    doc: "A step has exactly one verb (the keys from wait to repeat), and optionally keys that accompany it.",
    fields: &KEYS,
});
static KEYS: [Field; 44] = keys(VERB_KEYS, &COMMON);

/// Keys that every step accepts.
const COMMON: [Field; 7] = [
    opt("note", Shape::Text, "A remark for the class, shown with the step."),
    opt("ask", Shape::Text, "A question for the class. A lesson shows it before the step."),
    opt("section", Shape::Text, "A heading, shown before the step."),
    opt("label", Shape::Text, "A name for this step in reports."),
    opt("as", Shape::Text, "An alias for the node that this step applies to, for use in later steps."),
    opt("only", Shape::List(&Shape::Text), "Run the step only in these variants."),
    opt("not_in", Shape::List(&Shape::Text), "Skip the step in these variants."),
];

pub(super) fn steps(
    trees: &[Tree],
    names: &mut Names<'_>,
    variant: Option<&str>,
) -> Result<Vec<Step>, Problem> {
    let mut steps = Vec::new();
    for (index, tree) in trees.iter().enumerate() {
        let (only, not_in) = (variants_of(tree, "only", names)?, variants_of(tree, "not_in", names)?);
        let step = step(index, tree, names, variant)?;
        let here = |list: &[String]| variant.is_some_and(|v| list.iter().any(|l| l == v));
        if (only.is_empty() || here(&only)) && !here(&not_in) {
            steps.push(step);
        }
    }
    Ok(steps)
}

fn variants_of(tree: &Tree, key: &str, names: &Names<'_>) -> Result<Vec<String>, Problem> {
    for item in tree.field(key).map_or(&[][..], Tree::one_or_many) {
        let name = read::text(item)?;
        if !names.variants.iter().any(|v| v == name) {
            let known: Vec<&str> = names.variants.iter().map(String::as_str).collect();
            let problem = Problem::new(item.span.clone(), format!("there is no variant \"{name}\""));
            return Err(match suggestion(name, &known) {
                Some(help) => problem.help(help),
                None => problem,
            });
        }
    }
    Ok(texts_of(tree.field(key)))
}

pub(super) fn step(
    index: usize,
    tree: &Tree,
    names: &mut Names<'_>,
    variant: Option<&str>,
) -> Result<Step, Problem> {
    let (form, value) = verb_of(tree)?;
    let word = form.word();
    for entry in tree.entries() {
        let goes = || form.beside.iter().copied().chain(COMMON.iter().map(|key| key.name));
        if entry.key != word && !goes().any(|key| key == entry.key) {
            let goes: Vec<&str> = goes().collect();
            return Err(Problem::new(
                entry.key_span.clone(),
                format!("\"{}\" does not go with \"{word}\"", entry.key),
            )
            .help(format!("keys that go with \"{word}\": {}", goes.join(", "))));
        }
    }
    let text = |key: &str| tree.field(key).and_then(Tree::text).map(str::to_owned);
    let verb = (form.read)(&Written { value, step: tree, variant }, names)?;
    let keep_as = text("as");
    if let Some(name) = &keep_as {
        names.kept.insert(name.clone());
    }
    Ok(Step {
        index,
        line: names.line(tree.span.start),
        verb,
        note: text("note"),
        section: text("section"),
        label: text("label"),
        keep_as,
        covered: tree.field("covered").and_then(Tree::boolean).unwrap_or(false),
    })
}

/// Returns the single verb of a step, and its value.
fn verb_of(tree: &Tree) -> Result<(&'static Form, &Tree), Problem> {
    let is_companion = |e: &Entry| e.key == "wait" && matches!(e.value.kind, Kind::Bool(_));
    let mut verbs = tree.entries().iter().filter(|e| !is_companion(e)).filter_map(|entry| {
        let form = VERBS.iter().find(|form| form.word() == entry.key)?;
        Some((*form, entry))
    });
    let start = tree.span.start..tree.span.start + 1;
    match (verbs.next(), verbs.next()) {
        (Some((form, one)), None) => Ok((form, &one.value)),
        (Some((_, one)), Some((_, two))) => Err(Problem::new(
            two.key_span.clone(),
            format!("this step has two verbs, \"{}\" and \"{}\"; expected exactly one", one.key, two.key),
        )
        .help("write two steps: without a wait between them, they happen at the same moment, in order")),
        (None, _) => {
            let verbs: Vec<&str> = VERBS.iter().map(|form| form.word()).collect();
            Err(Problem::new(start, "this step has no verb").help(format!("verbs: {}", verbs.join(", "))))
        }
    }
}

/// Parses a step from JSON in the context of a loaded scenario. Chaos uses this to turn generated faults into
/// steps. `snapshots` names the snapshots taken so far.
pub fn step_of(
    scenario: &Scenario,
    index: usize,
    json: &serde_json::Value,
    snapshots: &SortedSet<String>,
) -> Result<Step, Problem> {
    let text = json.to_string();
    let tree = tree::parse(&text)?;
    STEP.check(&tree)?;
    let mut names = Names::new(&scenario.cluster, &scenario.topics, &scenario.clients, &text, &[]);
    names.snapshots.clone_from(snapshots);
    step(index, &tree, &mut names, None)
}
