//! The options of a check, and their JSON form.

use std::ops::Range;
use std::time::Duration;

use checkers::Checker;
use checkers::program::outside::{IdSource, OutsideDelivery};
use scenario::nearest::suggestion;
use scenario::program::{Guarantee, InputFilter};
use scenario::tree::{self, Kind, Tree};
use scenario::units;

use super::CheckError;

const DEFAULT_WITHIN: Duration = Duration::from_secs(5);
/// The findings that a test may accept. Those of a delivery depend on its guarantee instead.
const ALLOWABLE: [Checker; 4] =
    [Checker::LostWrite, Checker::Duplicate, Checker::InconsistentOffsets, Checker::CommittedOffsetMonotonic];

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

/// A value of the document, with its place.
struct Field<'a> {
    source: &'a str,
    pointer: String,
    tree: &'a Tree,
}

impl CheckOptions {
    /// Parses a JSON object. A blank text gives the defaults.
    pub fn parse(json: &str) -> Result<CheckOptions, CheckError> {
        if json.trim().is_empty() {
            return Ok(CheckOptions::default());
        }
        let tree =
            tree::parse(json).map_err(|error| malformed(json, &error.span, None, error.text, error.help))?;
        let root = Field { source: json, pointer: String::new(), tree: &tree };
        root.check_keys(&["delivery", "within", "allow", "html"])?;
        let list = |key: &str| root.child(key).map_or_else(Vec::new, |field| field.items());
        let delivery = list("delivery").iter().map(Field::delivery).collect::<Result<Vec<_>, _>>()?;
        if let Some(within) = root.child("within").filter(|_| delivery.is_empty()) {
            let message = "\"within\" is the time for a delivery, and there is none".to_owned();
            return Err(within.error(message, Some("add a \"delivery\", or leave it out".to_owned())));
        }
        let allowed = |name: &Field<'_>| name.one_of(&ALLOWABLE, Checker::name);
        Ok(CheckOptions {
            delivery,
            within: root.optional("within", Field::duration)?.unwrap_or(DEFAULT_WITHIN),
            allow: list("allow").iter().map(allowed).collect::<Result<_, _>>()?,
            html: root.optional("html", Field::boolean)?.unwrap_or(false),
        })
    }
}

impl<'a> Field<'a> {
    fn delivery(&self) -> Result<OutsideDelivery, CheckError> {
        self.check_keys(&["from", "to", "guarantee", "ordered", "only", "id", "result_id"])?;
        let topic = |key: &str| {
            let missing = || self.error(format!("a delivery needs the topic \"{key}\""), None);
            self.child(key).ok_or_else(missing)?.text().map(str::to_owned)
        };
        let (from, to) = (topic("from")?, topic("to")?);
        if from == to {
            return Err(self.error("\"from\" and \"to\" are the same topic".to_owned(), None));
        }
        let guarantee = self.optional("guarantee", |field| field.one_of(&Guarantee::ALL, Guarantee::name))?;
        Ok(OutsideDelivery {
            from,
            to,
            guarantee: guarantee.unwrap_or(Guarantee::AtLeastOnce),
            ordered: self.optional("ordered", Field::boolean)?.unwrap_or(false),
            only: self.optional("only", |field| field.parsed("a regular expression", InputFilter::new))?,
            id: self.optional("id", |field| field.parsed("the place of an id", str::parse::<IdSource>))?,
            result_id: self
                .optional("result_id", |field| field.parsed("the place of an id", str::parse::<IdSource>))?,
        })
    }

    fn check_keys(&self, known: &[&str]) -> Result<(), CheckError> {
        let Kind::Map(entries) = &self.tree.kind else { return Err(self.expected("an object", None)) };
        let Some(unknown) = entries.iter().find(|entry| !known.contains(&&*entry.key)) else { return Ok(()) };
        let pointer = format!("{}/{}", self.pointer, unknown.key.replace('~', "~0").replace('/', "~1"));
        let (message, help) = (format!("unknown key {:?}", unknown.key), suggestion(&unknown.key, known));
        Err(malformed(self.source, &unknown.key_span, Some(pointer), message, help))
    }

    /// Returns the value of a key, unless it is absent or `null`.
    fn child(&self, key: &str) -> Option<Field<'a>> {
        let tree = self.tree.field(key).filter(|tree| !matches!(tree.kind, Kind::Null))?;
        Some(Field { source: self.source, pointer: format!("{}/{key}", self.pointer), tree })
    }

    fn optional<T>(
        &self,
        key: &str,
        read: impl Fn(&Field<'a>) -> Result<T, CheckError>,
    ) -> Result<Option<T>, CheckError> {
        self.child(key).as_ref().map(read).transpose()
    }

    /// Returns the items of a list, or else the value itself.
    fn items(&self) -> Vec<Field<'a>> {
        let is_list = matches!(self.tree.kind, Kind::List(_));
        let pointer =
            |index: usize| if is_list { format!("{}/{index}", self.pointer) } else { self.pointer.clone() };
        let items = self.tree.one_or_many().iter().enumerate();
        items.map(|(index, tree)| Field { source: self.source, pointer: pointer(index), tree }).collect()
    }

    fn text(&self) -> Result<&'a str, CheckError> {
        self.tree.text().ok_or_else(|| self.expected("a string", None))
    }

    fn boolean(&self) -> Result<bool, CheckError> {
        self.tree.boolean().ok_or_else(|| self.expected("true or false", None))
    }

    fn duration(&self) -> Result<Duration, CheckError> {
        let duration = self.tree.text().and_then(units::duration);
        duration
            .map(|duration| Duration::from_nanos(duration.0))
            .ok_or_else(|| self.expected("a duration such as \"5s\"", None))
    }

    fn one_of<T: Copy>(&self, all: &[T], name: fn(T) -> &'static str) -> Result<T, CheckError> {
        let (text, names) = (self.text()?, all.iter().map(|value| name(*value)).collect::<Vec<_>>());
        let found = all.iter().copied().find(|value| name(*value) == text);
        found.ok_or_else(|| self.expected(&format!("one of {}", names.join(", ")), None))
    }

    fn parsed<T, E: ToString>(
        &self,
        what: &str,
        parse: impl Fn(&str) -> Result<T, E>,
    ) -> Result<T, CheckError> {
        parse(self.text()?).map_err(|error| self.expected(what, Some(error.to_string())))
    }

    fn expected(&self, what: &str, help: Option<String>) -> CheckError {
        self.error(format!("found {}, expected {what}", self.tree.describe()), help)
    }

    fn error(&self, message: String, help: Option<String>) -> CheckError {
        malformed(self.source, &self.tree.span, Some(self.pointer.clone()), message, help)
    }
}

fn malformed(
    source: &str,
    span: &Range<usize>,
    pointer: Option<String>,
    message: String,
    help: Option<String>,
) -> CheckError {
    let before = source.get(..span.start).unwrap_or(source);
    let (line, column) =
        (before.split('\n').count(), before.chars().rev().take_while(|c| *c != '\n').count() + 1);
    CheckError::Malformed { message, pointer, line: Some(line), column: Some(column), help }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mistake_is_reported_with_its_place() {
        let cases = [
            ("[]", "", 1, "expected an object"),
            (r#"{"deliveries":[]}"#, "/deliveries", 2, "unknown key"),
            (r#"{"delivery":{"from":"a"}}"#, "/delivery", 13, "needs the topic \"to\""),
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
}
