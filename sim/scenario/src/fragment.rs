//! Parses steps and topics that arrive on their own, for a cluster that is already running.
//!
//! Such a cluster declares no clients. They are outside programs, which steps name by `client.id`.

use std::ops::Range;

use wire::sorted::SortedSet;

use crate::diagnostic::Diagnostic;
use crate::format::TOPIC;
use crate::format::advice;
use crate::format::build;
use crate::format::names::Names;
use crate::format::step::{STEP, steps};
use crate::syntax::tree::{self, Entry, Kind, Tree};
use crate::{Scenario, Step, Topic, Verb};

/// The maximum number of steps in one fragment, with its repetitions expanded.
const MAX_STEPS: u64 = 10_000;

/// The names that earlier steps have defined, and the clients that have connected.
#[derive(Clone, Debug, Default)]
pub struct Scope {
    pub aliases: SortedSet<String>,
    pub background: SortedSet<String>,
    pub intercepts: SortedSet<String>,
    pub client_ids: SortedSet<String>,
}

/// The position of a mistake in a [`Fragment`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    /// The JSON pointer (RFC 6901) of the value, or `None` if the text is not JSON.
    pub pointer: Option<String>,
    /// Counted from 1.
    pub line: usize,
    /// In characters, counted from 1.
    pub column: usize,
}

impl Place {
    /// Returns the place of a byte offset, without a pointer.
    pub fn in_text(text: &str, offset: usize) -> Place {
        let before = text.get(..offset).unwrap_or(text);
        let line_start = before.rfind('\n').map_or(0, |line_break| line_break + 1);
        let (line, column) = (before.matches('\n').count() + 1, before[line_start..].chars().count() + 1);
        Place { pointer: None, line, column }
    }
}

/// A JSON text that holds a step, a list of steps, a topic, or the options of a check.
#[derive(Debug)]
pub struct Fragment<'a> {
    text: &'a str,
    root: Tree,
}

impl<'a> Fragment<'a> {
    pub fn parse(text: &'a str) -> Result<Fragment<'a>, Diagnostic> {
        let root = tree::parse_value(text)?;
        Ok(Fragment {
            text,
            root: root.ok_or_else(|| Diagnostic::new(0..0, "found nothing, expected a JSON object"))?,
        })
    }

    pub fn root(&self) -> &Tree {
        &self.root
    }

    /// Validates all steps. The `index` of each, also within a `repeat`, is its byte offset in the text.
    pub fn steps(&self, scenario: &Scenario, scope: Scope) -> Result<Vec<Step>, Diagnostic> {
        let trees = self.root.one_or_many();
        trees.iter().try_for_each(|tree| advice::check(&STEP, tree))?;
        let mut names = Names::new(scenario.clusters(), [].iter(), &[], self.text, &[]);
        (names.aliases, names.background) = (scope.aliases, scope.background);
        (names.intercepts, names.outside_clients) = (scope.intercepts, Some(scope.client_ids));
        let mut steps = steps(trees, &mut names, None)?;
        if index_by_offset(&mut steps, trees)? > MAX_STEPS {
            let start = self.root.span.start;
            let text = format!("these are more than {MAX_STEPS} steps, with their repetitions");
            return Err(Diagnostic::new(start..start + 1, text).help("send them in several parts"));
        }
        Ok(steps)
    }

    /// Validates a topic. Its settings may be called `configs`, as in Kafka's admin API.
    pub fn topic(&self, scenario: &Scenario) -> Result<Topic, Diagnostic> {
        let mut topic = self.root.clone();
        if let (None, Kind::Map(entries)) = (self.root.field("config"), &mut topic.kind) {
            entries
                .iter_mut()
                .filter(|entry| entry.key == "configs")
                .for_each(|entry| entry.key = "config".into());
        }
        advice::check(&TOPIC, &topic)?;
        let span = topic.span.clone();
        let entry = Entry { key: "topics".to_owned(), key_span: span.clone(), value: topic };
        Ok(build::topics(&Tree { span, kind: Kind::Map(vec![entry]) }, &scenario.cluster)?.remove(0))
    }

    /// Returns the span of the first `key` in a step of [`steps`](Self::steps), or else the start of the step.
    pub fn span_of_key(&self, step: &Step, key: &str) -> Range<usize> {
        fn find(tree: &Tree, from: usize, key: &str) -> Option<Range<usize>> {
            let in_entry = |entry: &Entry| match entry.key == key && entry.key_span.start >= from {
                true => Some(entry.key_span.clone()),
                false => find(&entry.value, from, key),
            };
            match &tree.kind {
                Kind::List(items) => items.iter().find_map(|item| find(item, from, key)),
                _ => tree.entries().iter().find_map(in_entry),
            }
        }
        find(&self.root, step.index, key).unwrap_or(step.index..step.index + 1)
    }

    /// Returns the place of the innermost value, or key, that contains a byte offset.
    pub fn place(&self, offset: usize) -> Place {
        let (mut tree, mut pointer) = (&self.root, String::new());
        loop {
            let child = match &tree.kind {
                Kind::List(items) => {
                    let found = items.iter().enumerate().find(|(_, item)| item.span.contains(&offset));
                    found.map(|(index, item)| (index.to_string(), item))
                }
                _ => {
                    let mut entries = tree.entries().iter();
                    let found = entries.find(|e| (e.key_span.start..e.value.span.end).contains(&offset));
                    found.map(|entry| (entry.key.replace('~', "~0").replace('/', "~1"), &entry.value))
                }
            };
            let Some((token, child)) = child else {
                return Place { pointer: Some(pointer), ..Place::in_text(self.text, offset) };
            };
            (tree, pointer) = (child, format!("{pointer}/{token}"));
        }
    }
}

/// Replaces the index of each step by its byte offset. Returns the number of steps and of rounds that they expand to.
fn index_by_offset(steps: &mut [Step], trees: &[Tree]) -> Result<u64, Diagnostic> {
    let mut total: u64 = 0;
    for step in steps {
        let tree = &trees[step.index];
        step.index = tree.span.start;
        total = total.saturating_add(match &mut step.verb {
            Verb::Repeat(repeat) => {
                let inner = tree.required("repeat")?.required("steps")?.one_or_many();
                let rounds = u64::from(repeat.times).max(repeat.each.len() as u64);
                index_by_offset(&mut repeat.steps, inner)?.max(1).saturating_mul(rounds)
            }
            _ => 1,
        });
    }
    Ok(total)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::Target;

    fn scenario() -> Scenario {
        let text = r#"{ "title": "t", "cluster": { "brokers": 2 }, "steps": [] }"#;
        crate::parse(Path::new("t.json"), text.to_owned()).unwrap().variant(None).unwrap()
    }

    /// Returns the place of the mistake in some steps, as `pointer line:column`.
    fn mistake(text: &str) -> String {
        let fragment = Fragment::parse(text).unwrap();
        let place = fragment.place(fragment.steps(&scenario(), Scope::default()).unwrap_err().span.start);
        format!("{} {}:{}", place.pointer.unwrap(), place.line, place.column)
    }

    #[test]
    fn mistakes_have_a_pointer_a_line_and_a_column() {
        for (text, place) in [
            (r#"{"kil":"broker-1"}"#, "/kil 1:2"),
            (r#"{"note":"é"}"#, " 1:1"),
            ("[{\"wait\":\"1s\"},\n {\"note\":\"é\",\"kill\":[\"broker-1\",\"x\"]}]", "/1/kill/1 2:33"),
            (r#"{"cut":{"between":[["broker-1"],["broker-7"]]}}"#, "/cut/between/1/0 1:34"),
            (r#"{"cut":{"between":["a",["b","lab"]]}}"#, "/cut/between/1 1:24"),
            (r#"{"expect":{"group":"g","committed":{"a/b":1}}}"#, "/expect/committed/a~1b 1:37"),
            (r#"{"release":"nothing"}"#, "/release 1:12"),
            (r#"{"repeat":{"times":101,"steps":[{"repeat":{"times":100,"steps":[]}}]}}"#, " 1:1"),
        ] {
            assert_eq!(mistake(text), place, "{text}");
        }
    }

    #[test]
    fn place_of_a_mistake_in_damaged_steps_points_at_a_value() {
        let valid =
            r#"[{"cut":{"between":[["é/~"],"rest"]}},{"repeat":{"times":2,"steps":[{"kill":"broker-1"}]}}]"#;
        let (scenario, mut rng) = (scenario(), world::rng::derive(1, "fragments"));
        for _ in 0..2_000 {
            let mut chars: Vec<char> = valid.chars().collect();
            let [from, to] = [(); 2].map(|()| rng.below(chars.len() as u64) as usize);
            chars[to] = chars[from];
            let text: String = chars.into_iter().collect();
            let Ok(fragment) = Fragment::parse(&text) else { continue };
            let Err(mistake) = fragment.steps(&scenario, Scope::default()) else { continue };
            let pointer = fragment.place(mistake.span.start).pointer.unwrap();
            assert!(fragment.root.to_json().pointer(&pointer).is_some(), "{pointer} in {text}");
        }
    }

    #[test]
    fn any_client_id_can_be_a_side() {
        let text = r#"{"cut":{"between":[["a b","7","","client:broker-1","client:client:x"],["broker-1"]]}}"#;
        let steps = Fragment::parse(text).unwrap().steps(&scenario(), Scope::default()).unwrap();
        let Verb::Cut(cut) = &steps[0].verb else { panic!("{steps:?}") };
        assert_eq!(
            cut.a,
            ["a b", "7", "", "broker-1", "client:x"].map(|id| Target::OutsideClient(id.to_owned()))
        );
        assert_eq!(cut.b, [Target::Name("broker-1".to_owned())]);
    }

    #[test]
    fn topic_is_validated_as_in_a_file() {
        let topic = |text: &str| Fragment::parse(text).unwrap().topic(&scenario());
        assert_eq!(
            topic(r#"{"name":"t","configs":{"retention.ms":5}}"#).unwrap().config["retention.ms"],
            "5"
        );
        assert!(topic(r#"{"name":"t","replication_factor":3}"#).unwrap_err().text.contains("higher than"));
        assert!(topic(r#"{"name":"t","config":{},"configs":{}}"#).is_err());
        assert!(topic("[]").is_err());
    }
}
