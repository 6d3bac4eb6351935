//! Syntax of the `repeat` verb.

use super::VerbSpec;
use crate::diagnostic::Diagnostic;
use crate::format::names::{Names, TARGET, targets};
use crate::format::step::{STEP, steps};
use crate::syntax::read;
use crate::syntax::schema::{Object, ObjectId, Schema, opt, req};
use crate::syntax::tree::Tree;
use crate::{Step, Target, Verb};

pub(super) static REPEAT: VerbSpec = VerbSpec {
    key: opt(
        "repeat",
        Schema::Object(&REPEAT_SCHEMA),
        "Runs steps several times, or once for each node or client of a list.",
    ),
    extra_keys: &[],
    parse: |verb, names| Ok(Verb::Repeat(repeat(verb.value, names, verb.variant)?)),
};

/// A loop over steps.
#[derive(Clone, Debug, PartialEq)]
pub struct Repeat {
    /// Number of iterations if `each` is empty.
    pub times: u32,
    /// Targets to iterate over.
    pub each: Vec<Target>,
    /// Alias of the current target within the steps.
    pub name: Option<String>,
    pub steps: Vec<Step>,
}

static REPEAT_SCHEMA: Object = Object {
    id: ObjectId::Repeat,
    name: "a repetition",
    doc: "Give either `times`, or `each` and `as`.",
    fields: &[
        opt("times", Schema::Int(1, 100_000), "How many times to run the steps."),
        opt("each", Schema::List(&TARGET), "Runs the steps once for each of these nodes or clients."),
        opt("as", Schema::Text, "The name by which the steps refer to the current item of `each`."),
        req("steps", Schema::List(&STEP), "The steps to repeat."),
    ],
};

fn repeat(tree: &Tree, names: &mut Names<'_>, variant: Option<&str>) -> Result<Repeat, Diagnostic> {
    let each = match tree.field("each") {
        Some(each) => targets(each, names)?,
        None => Vec::new(),
    };
    let times = tree.optional("times", read::integer)?;
    if times.is_some() != each.is_empty() {
        return Err(tree.error_at_start("a repetition needs either times, or each and as"));
    }
    let name = tree.field("as").and_then(Tree::text).map(str::to_owned);
    if each.is_empty() == name.is_some() {
        return Err(
            tree.error_at_start("each and as must be used together: as is the name that the steps use")
        );
    }
    if let Some(name) = &name {
        names.check_not_a_cluster(name, tree.required("as")?)?;
        let is_of_nodes = each.iter().all(|target| names.selects_nodes(target));
        names.define_alias(name, is_of_nodes);
    }
    Ok(Repeat {
        times: times.unwrap_or(1),
        each,
        name,
        steps: steps(tree.required("steps")?.one_or_many(), names, variant)?,
    })
}
