//! A JSON tree that records the source span of every key and value.
//!
//! The accepted extensions of JSON are comments, trailing commas, and control characters in strings. Duplicate keys are
//! rejected.

use std::ops::Range;

use jsonc_parser::ast;
use jsonc_parser::errors::ParseErrorKind;
use wire::sorted::SortedSet;

use super::{control_characters, syntax_hints};
use crate::diagnostic::Diagnostic;

/// A JSON value with its source span.
#[derive(Clone, Debug)]
pub struct Tree {
    /// Byte range in the source text.
    pub span: Range<usize>,
    pub kind: Kind,
}

/// A JSON value.
#[derive(Clone, Debug)]
pub enum Kind {
    Null,
    Bool(bool),
    /// A number, unparsed.
    Number(String),
    Text(String),
    List(Vec<Tree>),
    /// An object, with its entries in source order.
    Map(Vec<Entry>),
}

/// A key-value pair of an object.
#[derive(Clone, Debug)]
pub struct Entry {
    pub key: String,
    pub key_span: Range<usize>,
    pub value: Tree,
}

/// Parses a text. Objects keep the order of their keys; a duplicate key is an error.
pub fn parse(text: &str) -> Result<Tree, Diagnostic> {
    const EMPTY: &str =
        "the file is empty, expected a scenario: { \"title\": …, \"cluster\": …, \"steps\": […] }";
    parse_value(text)?.ok_or_else(|| Diagnostic::new(0..0, EMPTY))
}

/// Like [`parse`], but returns `None` for a text that has only spaces and comments.
pub(crate) fn parse_value(text: &str) -> Result<Option<Tree>, Diagnostic> {
    let options = jsonc_parser::ParseOptions {
        allow_comments: true,
        allow_trailing_commas: true,
        allow_loose_object_property_names: false,
        allow_missing_commas: false,
        allow_single_quoted_strings: false,
        allow_hexadecimal_numbers: false,
        allow_unary_plus_numbers: false,
        allow_non_finite_numbers: false,
        // Silently dropping a backslash would change what a pattern matches.
        allow_extended_string_escapes: false,
        ..Default::default()
    };

    let masked;
    let parsed = match jsonc_parser::parse_to_ast(text, &Default::default(), &options) {
        Err(error) if matches!(error.kind(), ParseErrorKind::String(_)) => {
            masked = control_characters::mask(text);
            jsonc_parser::parse_to_ast(&masked, &Default::default(), &options)
        }
        parsed => parsed,
    };

    let parsed = parsed.map_err(|error| syntax_hints::diagnostic(text, &error))?;
    parsed.value.map(|value| convert(value, text)).transpose()
}

fn convert(value: ast::Value<'_>, source: &str) -> Result<Tree, Diagnostic> {
    use jsonc_parser::common::Ranged;
    let range = value.range();
    let span = range.start..range.end;
    let kind = match value {
        ast::Value::NullKeyword(_) => Kind::Null,
        ast::Value::BooleanLit(b) => Kind::Bool(b.value),
        ast::Value::NumberLit(n) => Kind::Number(n.value.to_owned()),
        ast::Value::StringLit(s) => Kind::Text(
            control_characters::unmask(&source[span.clone()]).unwrap_or_else(|| s.value.into_owned()),
        ),
        ast::Value::Array(a) => {
            Kind::List(a.elements.into_iter().map(|it| convert(it, source)).collect::<Result<_, _>>()?)
        }
        ast::Value::Object(o) => {
            let mut entries: Vec<Entry> = Vec::with_capacity(o.properties.len());
            let mut keys = SortedSet::new();
            for property in o.properties {
                let name = property.name.range();
                let key_span = name.start..name.end;
                let key = control_characters::unmask(&source[key_span.clone()])
                    .unwrap_or_else(|| property.name.into_string());
                if !keys.insert(key.clone()) {
                    return Err(Diagnostic::new(
                        key_span,
                        format!("the key \"{key}\" appears twice in this object"),
                    )
                    .help("remove one of the two"));
                }
                entries.push(Entry { key, key_span, value: convert(property.value, source)? });
            }
            Kind::Map(entries)
        }
    };
    Ok(Tree { span, kind })
}

/// Converts a number for serde_json, without using its parser: that rejects `.5` and `5.`, which are accepted
/// here, and loses the last digit of some other numbers.
fn number(text: &str) -> serde_json::Value {
    let integer = text.parse::<i64>().map(Into::into).or_else(|_| text.parse::<u64>().map(Into::into)).ok();
    let float = || text.parse().ok().and_then(serde_json::Number::from_f64);
    integer.or_else(float).map_or(serde_json::Value::Null, serde_json::Value::Number)
}

impl Entry {
    /// Returns a diagnostic that points at the key.
    pub(crate) fn key_error(&self, text: impl Into<String>) -> Diagnostic {
        Diagnostic::new(self.key_span.clone(), text)
    }
}

impl Tree {
    /// Returns a diagnostic that points at this value.
    pub(crate) fn error(&self, text: impl Into<String>) -> Diagnostic {
        Diagnostic::new(self.span.clone(), text)
    }

    /// Returns a diagnostic that points at the opening bracket of this value, which may span many lines.
    pub(crate) fn error_at_start(&self, text: impl Into<String>) -> Diagnostic {
        Diagnostic::new(self.span.start..self.span.start + 1, text)
    }

    /// Describes the value for an error message: `the number 12`, `the string "x"`, `a list`.
    pub fn describe(&self) -> String {
        match &self.kind {
            Kind::Null => "null".to_owned(),
            Kind::Bool(b) => format!("{b}"),
            Kind::Number(n) => format!("the number {n}"),
            Kind::Text(t) => format!("the string {}", crate::diagnostic::quote(t)),
            Kind::List(_) => "a list".to_owned(),
            Kind::Map(_) => "an object".to_owned(),
        }
    }

    /// Returns the value of `key`, if this is an object that has it.
    pub fn field(&self, key: &str) -> Option<&Tree> {
        match &self.kind {
            Kind::Map(entries) => entries.iter().find(|e| e.key == key).map(|e| &e.value),
            _ => None,
        }
    }

    /// Returns the entries of an object; empty for any other value.
    pub fn entries(&self) -> &[Entry] {
        match &self.kind {
            Kind::Map(entries) => entries,
            _ => &[],
        }
    }

    /// Returns the elements of a list, or any other value as a list of one.
    pub fn one_or_many(&self) -> &[Tree] {
        match &self.kind {
            Kind::List(items) => items,
            _ => std::slice::from_ref(self),
        }
    }

    pub fn text(&self) -> Option<&str> {
        match &self.kind {
            Kind::Text(t) => Some(t),
            _ => None,
        }
    }

    pub fn boolean(&self) -> Option<bool> {
        match self.kind {
            Kind::Bool(b) => Some(b),
            _ => None,
        }
    }

    /// Returns the source text of a number.
    pub fn number(&self) -> Option<&str> {
        match &self.kind {
            Kind::Number(n) => Some(n),
            _ => None,
        }
    }

    pub fn integer(&self) -> Option<i64> {
        match &self.kind {
            Kind::Number(n) => n.parse().ok(),
            _ => None,
        }
    }

    /// Converts to a `serde_json` value, dropping the spans.
    pub fn to_json(&self) -> serde_json::Value {
        use serde_json::Value;
        match &self.kind {
            Kind::Null => Value::Null,
            Kind::Bool(b) => Value::Bool(*b),
            Kind::Number(n) => number(n),
            Kind::Text(t) => Value::String(t.clone()),
            Kind::List(items) => Value::Array(items.iter().map(Tree::to_json).collect()),
            Kind::Map(entries) => {
                Value::Object(entries.iter().map(|e| (e.key.clone(), e.value.to_json())).collect())
            }
        }
    }

    /// Resets all spans to the start of the file, for a value that did not come from the file.
    pub(crate) fn clear_spans(&mut self) {
        self.span = 0..0;
        match &mut self.kind {
            Kind::List(items) => items.iter_mut().for_each(Tree::clear_spans),
            Kind::Map(entries) => {
                for entry in entries {
                    entry.key_span = 0..0;
                    entry.value.clear_spans();
                }
            }
            _ => {}
        }
    }

    /// Removes `key` from the child object `object`, if both exist.
    pub(crate) fn remove_entry(&mut self, object: &str, key: &str) {
        if let Some(object) = self.field_mut(object) {
            object.remove(key);
        }
    }

    /// Removes `key`, if this is an object that has it.
    pub(crate) fn remove(&mut self, key: &str) {
        if let Kind::Map(entries) = &mut self.kind {
            entries.retain(|entry| entry.key != key);
        }
    }

    pub(crate) fn field_mut(&mut self, key: &str) -> Option<&mut Tree> {
        let Kind::Map(entries) = &mut self.kind else { return None };
        entries.iter_mut().find(|entry| entry.key == key).map(|entry| &mut entry.value)
    }

    /// Sets the value at a JSON pointer (RFC 6901). The parent must exist; a missing key of an object is
    /// added.
    pub fn set(&mut self, pointer: &str, pointer_span: Range<usize>, value: Tree) -> Result<(), Diagnostic> {
        let error = |text: String| Diagnostic::new(pointer_span.clone(), text);
        let Some(path) = pointer.strip_prefix('/') else {
            return Err(error(format!(
                "\"{pointer}\" is not a path: expected one such as /topics/0/config/retention.ms"
            )));
        };
        let mut node = self;
        let parts: Vec<String> = path.split('/').map(|p| p.replace("~1", "/").replace("~0", "~")).collect();
        for (i, part) in parts.iter().enumerate() {
            let last = i + 1 == parts.len();
            let parent = node.describe();
            node = match &mut node.kind {
                Kind::List(items) => {
                    let len = items.len();
                    part.parse::<usize>().ok().and_then(|n| items.get_mut(n)).ok_or_else(|| {
                        error(format!(
                            "\"{pointer}\" does not exist: there is no element \"{part}\" in a list of {len}"
                        ))
                    })?
                }
                Kind::Map(entries) => match entries.iter().position(|e| &e.key == part) {
                    Some(n) => &mut entries[n].value,
                    None if last => {
                        entries.push(Entry { key: part.clone(), key_span: pointer_span, value });
                        return Ok(());
                    }
                    None => {
                        return Err(error(format!(
                            "\"{pointer}\" does not exist: there is no key \"{part}\""
                        )));
                    }
                },
                _ => {
                    return Err(error(format!(
                        "\"{pointer}\" cannot exist: \"{part}\" would be inside {parent}"
                    )));
                }
            };
        }
        *node = value;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn pasted_text_and_bad_escapes_get_hints() {
        for (text, span, message, help) in [
            ("{ “title”: 1 }", 2..5, "found the quotation mark “, expected \"", "straight"),
            ("{ \"title”: \"x\" }", 14..15, "not JSON: ", "the quotation mark ” before it"),
            ("```json\n{}\n```", 0..3, "marks code", "remove this line"),
            (r#"{ "wait": 1.5s }"#, 10..14, "1.5s is not a number", r#""1.5s""#),
            (r#"{ "wait”: "5s" }"#, 13..14, "not JSON: ", "the quotation mark ” before it"),
            ("[.5s]", 1..4, ".5s is not a number", r#"".5s""#),
            ("[0x1F]", 1..5, "hexadecimal", "one JSON object"),
            ("[\"a,\n1]\n", 1..8, "unterminated string", "one JSON object"),
            ("{ 'title': 1 }", 2..3, "single-quoted", "one JSON object"),
            (r#"["/a:\d+/"]"#, 5..7, r"\d is not an escape", r"\\d"),
            (r#"["C:\kafka"]"#, 4..6, r"\k is not an escape", r"\\k"),
            (r#"["it\'s"]"#, 4..6, r"\' is not an escape", "without a backslash"),
            (r#"["\ud83d"]"#, 2..4, "not a character", "itself"),
            (r#"["\u00g0"]"#, 2..4, "not a character", "itself"),
        ] {
            let diagnostic = parse(text).unwrap_err();
            assert!(diagnostic.text.contains(message), "{text}: {diagnostic}");
            assert!(diagnostic.help.as_ref().unwrap().contains(help), "{text}: {:?}", diagnostic.help);
            assert_eq!(diagnostic.span, span, "{text}");
        }
        let number = parse("[.5, 5., -7, 12345678901234567890]").unwrap().to_json();
        assert_eq!(number.to_string(), "[0.5,5.0,-7,12345678901234567890]");
    }

    #[test]
    fn a_string_may_have_tabs_and_line_breaks() {
        let text =
            "// 3\" disks\r\n{ \"a\tb\": /* \" */ [\"é \\\"//\r\n\t\\n\", \"c d\"], // \"\n\t\"e\": 1 }";
        let tree = parse(text).unwrap();

        assert_eq!(tree.to_json(), serde_json::json!({ "a\tb": ["é \"//\r\n\t\n", "c d"], "e": 1 }));
        assert_eq!(&text[tree.field("e").unwrap().span.clone()], "1");
    }

    proptest! {
        #[test]
        fn control_characters_need_no_escape(text in "[\\x00-\\x20a/*é]{0,20}") {
            prop_assert_eq!(parse(&format!("[\"{text}\"]")).unwrap().to_json(), serde_json::json!([text]));
        }

        #[test]
        fn arbitrary_input_does_not_panic(text in r#"[ \[\]{}:,"'\\0-9a-fnutrx.+/*\-“é😀\n]{0,40}"#) {
            match parse(&text) {
                Ok(tree) => prop_assert!(text.get(tree.span).is_some()),
                Err(diagnostic) => {
                    prop_assert!(text.get(diagnostic.span.clone()).is_some(), "{diagnostic:?}");
                    diagnostic.render("a.json", &text, false);
                }
            }
        }

        #[test]
        fn serialized_document_round_trips(text in "\\PC{0,20}", number in any::<i64>(), share in 0.0..1.0) {
            let document = serde_json::json!({ "a": [text, { text.clone(): number }], "b": share });
            prop_assert_eq!(parse(&document.to_string()).unwrap().to_json(), document);
        }
    }
}
