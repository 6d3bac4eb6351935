//! Syntax of the `repeat` verb.

use super::Form;
use crate::problem::Problem;
use crate::scenario::names::{Names, WHO, whom};
use crate::scenario::shape::{Object, ObjectId, Shape, opt, req};
use crate::scenario::step::{STEP, steps};
use crate::scenario::tree::Tree;
use crate::scenario::{Step, Verb, Who, read};

pub(super) static REPEAT: Form = Form {
    key: opt("repeat", Shape::Object(&REPEATED), "Run steps several times, or once for each item of a list."),
    beside: &[],
    read: |verb, names| Ok(Verb::Repeat(repeat(verb.value, names, verb.variant)?)),
};

/// A loop over steps.
#[derive(Clone, Debug, PartialEq)]
pub struct Repeat {
    /// Number of iterations if `each` is empty.
    pub times: u32,
    /// Targets to iterate over.
    pub each: Vec<Who>,
    /// Alias of the current target within the steps.
    pub name: Option<String>,
    pub steps: Vec<Step>,
}

static REPEATED: Object = Object {
    id: ObjectId::Repeat,
    name: "a repetition",
    doc: "A repetition has either times, or each and as.",
    fields: &[
        opt("times", Shape::Int(1, 100_000), "How many times to run the steps."),
        opt("each", Shape::List(&WHO), "Run the steps once for each of these."),
        opt("as", Shape::Text, "The name that the steps use for the current item of each."),
        req("steps", Shape::List(&STEP), "The steps to repeat."),
    ],
};

fn repeat(tree: &Tree, names: &mut Names<'_>, variant: Option<&str>) -> Result<Repeat, Problem> {
    let each = match tree.field("each") {
        Some(each) => whom(each, names)?,
        None => Vec::new(),
    };
    let times = tree.maybe("times", read::whole)?;
    if times.is_some() != each.is_empty() {
        return Err(Problem::new(
            tree.span.start..tree.span.start + 1,
            "a repetition needs either times, or each and as",
        ));
    }
    let name = tree.field("as").and_then(Tree::text).map(str::to_owned);
    if each.is_empty() == name.is_some() {
        return Err(Problem::new(
            tree.span.start..tree.span.start + 1,
            "each and as must be used together: as is the name that the steps use",
        ));
    }
    if let Some(name) = &name {
        names.kept.insert(name.clone());
    }
    Ok(Repeat {
        times: times.unwrap_or(1),
        each,
        name,
        steps: steps(tree.need("steps")?.one_or_many(), names, variant)?,
    })
}
