//! Steps of a scenario. A step has one verb and its accompanying keys.

use wire::sorted::SortedSet;

use super::names::{InterceptRoute, Names};
use super::placement;
use super::values::strings;
use super::verbs::{VERB_KEYS, VERBS, Verb, VerbInput, VerbSpec, keys};
use crate::diagnostic::Diagnostic;
use crate::syntax::read;
use crate::syntax::schema::{Field, Object, ObjectId, Schema, opt};
use crate::syntax::tree::{self, Entry, Kind, Tree};
use crate::{Placement, Scenario};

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
    pub alias: Option<String>,
    /// If true, data lost in this step exempts no violation, provided that enough other nodes hold the data.
    pub covered: bool,
    /// The cluster that the key `cluster` names.
    pub placement: Option<Placement>,
    /// `config` and `unset` of a `start` or `roll` step.
    pub setting_changes: Option<Box<crate::SettingChanges>>,
    /// `address` of a `start` step.
    pub address: Option<String>,
    /// `kafka` of a `start` or `roll` step.
    pub kafka_version: Option<String>,
    /// `cluster_id` of a `wipe` step.
    pub cluster_id: Option<String>,
}

impl Step {
    /// Returns true if the step starts nodes with other settings, another address or another release.
    pub fn reconfigures(&self) -> bool {
        self.setting_changes.is_some() || self.address.is_some() || self.kafka_version.is_some()
    }

    /// Returns the step without those changes.
    pub fn without_reconfiguration(&self) -> Step {
        Step { setting_changes: None, address: None, kafka_version: None, ..self.clone() }
    }
}

pub(crate) static STEP: Schema = Schema::Object(&Object {
    id: ObjectId::Step,
    name: "a step",
    doc: "A step has exactly one verb, such as `wait` or `kill`, and the keys that go with that verb. Steps \
          run in order.",
    fields: &KEYS,
});
static KEYS: [Field; 72] = keys(VERB_KEYS, &COMMON);

/// Keys that every step accepts.
pub(crate) const COMMON: [Field; 7] = [
    opt(
        "note",
        Schema::Text,
        "A remark that is shown with the step. For an expectation or a command, it appears once the step \
         has passed.",
    ),
    opt(
        "ask",
        Schema::Text,
        "A question for the [quiz](../guides/teach.md) in the HTML page of a run. The quiz asks it before the \
         step. The step's `note` is the answer.",
    ),
    opt("section", Schema::Text, "A heading, shown before the step."),
    opt("label", Schema::Text, "A name for this step in reports."),
    opt(
        "as",
        Schema::Text,
        "A name for the nodes or clients that this step acts on, or for its intercept. Later steps can use \
         that name. In `cut`, `reset` and `link`, it names the first of the two sets of hosts. In \
         `names` and `expect`, it names nothing.",
    ),
    opt("only", Schema::List(&Schema::Text), "Runs the step only in these variants."),
    opt("not_in", Schema::List(&Schema::Text), "Skips the step in these variants."),
];

pub(crate) fn steps(
    trees: &[Tree],
    names: &mut Names<'_>,
    variant: Option<&str>,
) -> Result<Vec<Step>, Diagnostic> {
    let mut steps = Vec::new();
    for (index, tree) in trees.iter().enumerate() {
        let (only, not_in) = (variants_of(tree, "only", names)?, variants_of(tree, "not_in", names)?);
        let step = step(index, tree, names, variant)?;
        let lists_variant = |list: &[String]| variant.is_some_and(|v| list.iter().any(|l| l == v));
        if (only.is_empty() || lists_variant(&only)) && !lists_variant(&not_in) {
            steps.push(step);
        }
    }
    Ok(steps)
}

fn variants_of(tree: &Tree, key: &str, names: &Names<'_>) -> Result<Vec<String>, Diagnostic> {
    for item in tree.field(key).map_or(&[][..], Tree::one_or_many) {
        let name = read::text(item)?;
        if !names.variants.iter().any(|v| v == name) {
            let known: Vec<&str> = names.variants.iter().map(String::as_str).collect();
            let diagnostic = item.error(format!("there is no variant \"{name}\""));
            return Err(diagnostic.suggest(name, &known));
        }
    }
    Ok(strings(tree.field(key)))
}

pub(crate) fn step(
    index: usize,
    tree: &Tree,
    names: &mut Names<'_>,
    variant: Option<&str>,
) -> Result<Step, Diagnostic> {
    let (spec, value) = verb_of(tree)?;
    let word = spec.word();
    for entry in tree.entries() {
        if entry.key != word && !companion_keys(spec).any(|key| key == entry.key) {
            let text = format!("\"{}\" does not go with \"{word}\"", entry.key);
            return Err(entry.key_error(text).help(companions_help(spec, entry)));
        }
    }
    let text = |key: &str| tree.field(key).and_then(Tree::text).map(str::to_owned);
    let mut verb = (spec.parse)(&VerbInput { value, step: tree, variant }, names)?;
    let placement = placement::of_step(tree, &mut verb, names)?;
    let setting_changes = super::setting_changes::of_step(tree, &verb, names)?;
    let address = super::addresses::of_step(tree, &verb, names)?;
    let kafka_version = super::kafka_versions::of_step(tree, &verb, names)?;
    let alias = text("as");
    if let Some(name) = &alias {
        names.check_not_a_cluster(name, tree.required("as")?)?;
        define_alias(name, &verb, names);
    }
    Ok(Step {
        index,
        line: names.line(tree.span.start),
        verb,
        note: text("note"),
        section: text("section"),
        label: text("label"),
        alias,
        placement,
        setting_changes,
        address,
        kafka_version,
        cluster_id: tree.optional("cluster_id", super::verbs::cluster_id)?,
        covered: tree.field("covered").and_then(Tree::boolean).unwrap_or(false),
    })
}

/// Brings the name in a step's `as` into scope.
fn define_alias(name: &str, verb: &Verb, names: &mut Names<'_>) {
    let are_nodes = |targets: &[crate::Target]| targets.iter().all(|target| names.selects_nodes(target));
    let is_of_nodes = match verb {
        Verb::Intercept(intercept) => {
            names.intercepts.insert(name.to_owned());
            let route =
                InterceptRoute { api: intercept.apis[0], is_between_nodes: intercept.is_between_nodes };
            names.intercept_routes.insert(name.to_owned(), route);
            return;
        }
        Verb::Kill(targets)
        | Verb::Stop(targets, _)
        | Verb::Pause(targets)
        | Verb::Resume(targets)
        | Verb::Start(targets) => are_nodes(targets),
        Verb::Roll(roll) => are_nodes(&roll.targets),
        Verb::Cut(cut) | Verb::Reset(cut) => are_nodes(&cut.a),
        Verb::Link(link) => are_nodes(&link.from),
        Verb::Clock(clock) => names.selects_nodes(&clock.node),
        Verb::PowerOff(..) | Verb::Wipe(_) | Verb::Snapshot(_) | Verb::Restore(_) | Verb::Disk(_) => true,
        _ => false,
    };

    names.define_alias(name, is_of_nodes);
}

/// Returns the keys that a step with this verb can have besides it.
pub(super) fn companion_keys(verb: &VerbSpec) -> impl Iterator<Item = &'static str> + use<> {
    verb.extra_keys.iter().copied().chain(COMMON.iter().map(|key| key.name))
}

/// Returns the help for an entry that does not go with the verb of its step.
pub(super) fn companions_help(verb: &VerbSpec, entry: &Entry) -> String {
    let keys: Vec<&str> = companion_keys(verb).collect();
    let list = format!("keys that go with \"{}\": {}", verb.word(), keys.join(", "));
    match entry.value.text().filter(|_| is_duration(&entry.value)) {
        Some(time) => {
            format!(
                "{list}\nsteps run in order: to let time pass between two, add {{ \"wait\": \"{time}\" }}"
            )
        }
        None => list,
    }
}

pub(super) fn is_duration(value: &Tree) -> bool {
    Schema::DurationRange.check(value).is_ok()
}

pub(crate) fn verb_words() -> impl Iterator<Item = &'static str> {
    VERBS.iter().map(|spec| spec.word())
}

/// Returns the single verb of a step, and its value.
fn verb_of(tree: &Tree) -> Result<(&'static VerbSpec, &Tree), Diagnostic> {
    let is_companion = |e: &Entry| e.key == "wait" && matches!(e.value.kind, Kind::Bool(_));
    let mut verbs = tree.entries().iter().filter(|e| !is_companion(e)).filter_map(|entry| {
        let spec = VERBS.iter().find(|spec| spec.word() == entry.key)?;
        Some((*spec, entry))
    });
    let start = tree.span.start..tree.span.start + 1;
    match (verbs.next(), verbs.next()) {
        (Some((spec, first)), None) => Ok((spec, &first.value)),
        (Some((_, first)), Some((_, second))) => Err(second
            .key_error(format!(
                "this step has two verbs, \"{}\" and \"{}\"; expected exactly one",
                first.key, second.key
            ))
            .help("write two steps: without a wait between them, they happen at the same moment, in order")),
        (None, _) => {
            let verbs: Vec<&str> = verb_words().collect();
            Err(Diagnostic::new(start, "this step has no verb").help(format!("verbs: {}", verbs.join(", "))))
        }
    }
}

/// Parses a step from JSON in the context of a loaded scenario. Chaos uses this to turn generated faults into
/// steps. `defined` names the snapshots, the intercepts and the aliases of its earlier steps.
pub fn parse_step(
    scenario: &Scenario,
    index: usize,
    json: &serde_json::Value,
    defined: &SortedSet<String>,
) -> Result<Step, Diagnostic> {
    let text = json.to_string();
    let tree = tree::parse(&text)?;
    super::advice::check(&STEP, &tree)?;
    let topics = scenario.clusters().flat_map(|cluster| scenario.topics_of(cluster.id));
    let mut names = Names::new(scenario.clusters(), topics, &scenario.clients, &text, &[]);
    names.snapshots.clone_from(defined);
    names.intercepts.clone_from(defined);
    names.aliases.clone_from(defined);
    step(index, &tree, &mut names, None)
}

/// Removes the steps of other variants, and the `only` and `not_in` keys.
pub(crate) fn retain_variant_steps(steps: &mut serde_json::Value, variant: Option<&str>) {
    let Some(list) = steps.as_array_mut() else { return };
    list.retain_mut(|step| {
        let Some(step) = step.as_object_mut() else { return true };
        let names = |value: Option<serde_json::Value>| {
            let value = value.filter(|v| v.as_array().is_none_or(|list| !list.is_empty()))?;
            let named = |v: &serde_json::Value| v.as_str().is_some_and(|v| Some(v) == variant);
            Some(value.as_array().map_or_else(|| named(&value), |list| list.iter().any(named)))
        };
        let only = names(step.shift_remove("only"));
        let not_in = names(step.shift_remove("not_in"));
        if let Some(inner) = step.get_mut("repeat").and_then(|repeat| repeat.get_mut("steps")) {
            retain_variant_steps(inner, variant);
        }
        only.unwrap_or(true) && !not_in.unwrap_or(false)
    });
}
