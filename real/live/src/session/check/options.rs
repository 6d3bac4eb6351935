//! The options of a check, and their JSON form.

use std::time::Duration;

use checkers::Checker;
use programs::verdict::outside::{IdSource, OutsideDelivery};
use scenario::diagnostic::Diagnostic;
use scenario::fragment::{Fragment, Place};
use scenario::program::{Guarantee, InputFilter};
use scenario::read;
use scenario::schema::{Object, ObjectId, Schema, opt, req};
use scenario::tree::{Kind, Tree};

use super::CheckError;

const DEFAULT_WITHIN: Duration = Duration::from_secs(5);
/// The findings that a test may accept. Those of a delivery depend on its guarantee instead.
const ALLOWABLE: [Checker; 4] =
    [Checker::LostWrite, Checker::Duplicate, Checker::InconsistentOffsets, Checker::CommittedOffsetMonotonic];

const OPTIONS: Object = Object {
    id: ObjectId::Check,
    name: "a check",
    doc: "What the clients of a real cluster must have done.",
    fields: &[
        opt("delivery", Schema::Json, "A delivery, or a list of them."),
        opt("within", Schema::Duration, "The time for the results that are missing."),
        opt("allow", Schema::Json, "A violation that is only a warning, or a list of them."),
        opt("html", Schema::Bool, "If true, the response has a page."),
    ],
};

const DELIVERY: Object = Object {
    id: ObjectId::Delivery,
    name: "a delivery",
    doc: "A result belongs to the input with the same id.",
    fields: &[
        req("from", Schema::Text, "The topic of the inputs."),
        req("to", Schema::Text, "The topic of the results."),
        opt("guarantee", Schema::Text, "The number of results for each input."),
        opt("ordered", Schema::Bool, "If true, the results for each key are in the order of their inputs."),
        opt("only", Schema::Text, "A regular expression that selects the inputs."),
        opt("id", Schema::Text, "The place of an input's id."),
        opt("result_id", Schema::Text, "The place of a result's id."),
    ],
};

#[derive(Clone, Debug)]
pub struct CheckOptions {
    pub delivery: Vec<OutsideDelivery>,
    /// The time that the clients get to write the results that are missing.
    pub within: Duration,
    /// The findings that are only warnings.
    pub allow: Vec<Checker>,
    /// Whether the outcome has a film.
    pub html: bool,
}

impl Default for CheckOptions {
    fn default() -> CheckOptions {
        CheckOptions { delivery: Vec::new(), within: DEFAULT_WITHIN, allow: Vec::new(), html: false }
    }
}

impl CheckOptions {
    /// Parses a JSON object. A blank text gives the defaults.
    pub fn parse(json: &str) -> Result<CheckOptions, CheckError> {
        if json.trim().is_empty() {
            return Ok(CheckOptions::default());
        }
        let malformed = |Place { pointer, line, column }, Diagnostic { text: message, help, .. }| {
            CheckError::Malformed { message, pointer, line: Some(line), column: Some(column), help }
        };
        let fragment = Fragment::parse(json)
            .map_err(|error| malformed(Place::in_text(json, error.span.start), error))?;
        options(fragment.root()).map_err(|error| malformed(fragment.place(error.span.start), error))
    }
}

fn options(tree: &Tree) -> Result<CheckOptions, Diagnostic> {
    let tree = validated(tree, &OPTIONS)?;
    let list = |key: &str| tree.field(key).into_iter().flat_map(Tree::one_or_many);
    let delivery = list("delivery").map(delivery).collect::<Result<Vec<_>, _>>()?;
    if let Some(within) = tree.field("within").filter(|_| delivery.is_empty()) {
        let message = "\"within\" is the time for a delivery, and there is none";
        return Err(Diagnostic::new(within.span.clone(), message).help("add a \"delivery\", or leave it out"));
    }
    let within = tree.optional("within", read::duration)?;
    let allow = list("allow").map(|name| read::one_of(name, &ALLOWABLE, Checker::name));
    Ok(CheckOptions {
        delivery,
        within: within.map_or(DEFAULT_WITHIN, |within| Duration::from_nanos(within.0)),
        allow: allow.collect::<Result<_, _>>()?,
        html: tree.field("html").and_then(Tree::boolean).unwrap_or(false),
    })
}

fn delivery(tree: &Tree) -> Result<OutsideDelivery, Diagnostic> {
    let tree = validated(tree, &DELIVERY)?;
    let (from, to) = (read::string(tree.required("from")?)?, read::string(tree.required("to")?)?);
    if from == to {
        return Err(Diagnostic::new(tree.span, "\"from\" and \"to\" are the same topic"));
    }
    Ok(OutsideDelivery {
        from,
        to,
        guarantee: Guarantee::of_delivery(&tree)?,
        ordered: tree.field("ordered").and_then(Tree::boolean).unwrap_or(false),
        only: tree.optional("only", InputFilter::read)?,
        id: tree.optional("id", IdSource::read)?,
        result_id: tree.optional("result_id", IdSource::read)?,
    })
}

/// Validates an object. Returns it without the keys that are `null`, which callers send for a default.
fn validated(tree: &Tree, object: &'static Object) -> Result<Tree, Diagnostic> {
    let mut tree = tree.clone();
    if let Kind::Map(entries) = &mut tree.kind {
        let is_known = |key: &str| object.fields.iter().any(|field| field.name == key);
        entries.retain(|entry| !(matches!(entry.value.kind, Kind::Null) && is_known(&entry.key)));
    }
    Schema::Object(object).check(&tree)?;
    Ok(tree)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mistake_is_reported_with_its_place() {
        let cases = [
            ("[]", "", 1, "(an object)"),
            (r#"{"deliveries":[]}"#, "/deliveries", 2, "unknown key"),
            (r#"{"delivery":{"from":"a"}}"#, "/delivery", 13, "needs the key \"to\""),
            (r#"{"delivery":[{"from":"a","to":"a"}]}"#, "/delivery/0", 14, "the same topic"),
            (
                r#"{"delivery":[{"from":"a","to":"b","guarantee":"once"}]}"#,
                "/delivery/0/guarantee",
                47,
                "exactly_once",
            ),
            (
                r#"{"delivery":[{"from":"a","to":"b","only":"("}]}"#,
                "/delivery/0/only",
                42,
                "a regular expression",
            ),
            (
                r#"{"delivery":[{"from":"a","to":"b","id":"order"}]}"#,
                "/delivery/0/id",
                40,
                "the place of an id",
            ),
            (r#"{"delivery":{"from":"a","to":"b"},"within":5}"#, "/within", 44, "a duration"),
            (r#"{"within":"5s"}"#, "/within", 11, "there is none"),
            (r#"{"allow":["no-progress"]}"#, "/allow/0", 11, "lost-write"),
        ];
        for (json, place, at, text) in cases {
            let Err(CheckError::Malformed { message, pointer, line, column, .. }) = CheckOptions::parse(json)
            else {
                panic!("{json} was accepted");
            };
            assert_eq!((pointer.as_deref(), line, column), (Some(place), Some(1), Some(at)), "{json}");
            assert!(message.contains(text), "{json}: {message}");
        }
    }

    #[test]
    fn null_is_the_default_of_a_known_key() {
        let json = r#"{"delivery":{"from":"a","to":"b","id":null},"within":null,"allow":"duplicate"}"#;
        let options = CheckOptions::parse(json).unwrap();
        assert_eq!((options.within, options.allow), (DEFAULT_WITHIN, vec![Checker::Duplicate]));
        assert!(options.delivery[0].id.is_none());
        assert!(CheckOptions::parse(r#"{"withn":null}"#).is_err());
    }
}
