//! Splits results into named fields, so that their values can be compared.
//!
//! Headers are left out, since they mostly describe the transport: traces, attempts and offsets.

use std::collections::{BTreeMap, BTreeSet};

use account::ResultContent;
use checkers::history::Message;
use client::WholeRecord;
use scenario::format::ids::parse_json;
use scenario::program::Sink;
use scenario::secrets::Secrets;
use serde_json::Value;
use xxhash_rust::xxh3::xxh3_64;

use super::journal::{SentRecord, quotation};

/// These bound the memory for one result. A longer value is cut, and ends with its hash.
const MAX_FIELDS: usize = 256;
const MAX_VALUE_CHARS: usize = 100;

type Fields = Vec<(String, String)>;

/// What the programs have written, by the fingerprint of the message, the line or the request.
#[derive(Clone, Debug, Default)]
pub struct Contents {
    /// The results that belong to exactly one input. What a batch contains depends on timing.
    results: BTreeMap<u64, ResultContent>,
    pub input_topics: BTreeSet<String>,
    /// Quotations of the messages in `input_topics` that name an input.
    own_inputs: BTreeMap<u64, String>,
}

impl Contents {
    /// Records a result that names these inputs.
    pub fn add(
        &mut self,
        names: &[Message],
        fingerprint: u64,
        secrets: &Secrets,
        split: impl FnOnce() -> Fields,
    ) {
        if names.len() == 1 {
            self.results.entry(fingerprint).or_insert_with(|| {
                let fields = split().into_iter().take(MAX_FIELDS);
                ResultContent(fields.map(|(name, value)| (name, shortened(value, secrets))).collect())
            });
        }
    }

    /// Records a message that a program has sent, in its decoded form.
    pub fn add_message(&mut self, topic: &str, sent: &SentRecord, decoded: &WholeRecord, secrets: &Secrets) {
        self.add(&sent.names, sent.fingerprint, secrets, || of_message(decoded));
        if !sent.names.is_empty() && self.input_topics.contains(topic) {
            self.own_inputs.entry(sent.fingerprint).or_insert_with(|| describe(decoded, secrets));
        }
    }

    /// Returns the contents of an input's results in one place, or none if one of them is not known.
    pub fn of(&self, fingerprints: impl Iterator<Item = u64>) -> Vec<ResultContent> {
        let contents: Option<_> = fingerprints.map(|it| self.results.get(&it).cloned()).collect();
        contents.unwrap_or_default()
    }

    /// Returns a phrase such as `the value "…" and the key "…"` for a message in an input topic.
    pub fn own_input(&self, fingerprint: u64) -> Option<&str> {
        self.own_inputs.get(&fingerprint).map(String::as_str)
    }
}

/// Returns the first of the expected values of a field that none of an input's results in one sink has.
pub fn lacking_value<'a>(
    sink: &Sink,
    field: &str,
    results: &[ResultContent],
    expected: &'a [String],
) -> Option<&'a String> {
    let found = ResultContent::values(results, field);
    // A program may print another kind of line for an input that it has seen before.
    if results.is_empty() || found.is_empty() && *sink == Sink::Stdout {
        return None;
    }
    expected.iter().find(|value| !found.iter().any(|it| is_same_value(it, value)))
}

/// Compares values that may be [`shortened`]. Their hashes decide then, since another run may have hidden other parts, or
/// none.
pub fn is_same_value(one: &str, other: &str) -> bool {
    let hash = |value: &str| cut_hash(value).unwrap_or_else(|| xxh3_64(value.as_bytes()));
    one == other || hash(one) == hash(other)
}

/// Returns the hash with which [`shortened`] has ended a value.
fn cut_hash(value: &str) -> Option<u64> {
    let (_, digits) = value.strip_suffix(')')?.rsplit_once("… (")?;
    u64::from_str_radix(digits, 16).ok().filter(|_| digits.len() == 16)
}

/// Describes a message. Its secrets are hidden before it is cut, or the start of a long one would show. Headers often
/// carry tokens, so only their names are given.
fn describe(message: &WholeRecord, secrets: &Secrets) -> String {
    let quoted = |bytes: &[u8]| quotation(secrets.hide(&String::from_utf8_lossy(bytes)).as_bytes());
    let mut parts = vec![format!("the value \"{}\"", quoted(&message.value))];
    if !message.key.is_empty() {
        parts.push(format!("the key \"{}\"", quoted(&message.key)));
    }
    for (name, _) in &message.headers {
        parts.push(format!("the header \"{}\"", quoted(name.as_bytes())));
    }
    account::condense::list(parts.iter(), ", ")
}

/// Replaces a value that is long or has a secret by its start and its hash, because saved failures keep results. Secrets
/// are hidden before the cut, since the start of one could not be recognised later.
fn shortened(value: String, secrets: &Secrets) -> String {
    if value.chars().nth(MAX_VALUE_CHARS).is_none() && secrets.hide_known(&value) == value.as_str() {
        return value;
    }
    let start: String = secrets.hide(&value).chars().take(MAX_VALUE_CHARS).collect();
    format!("{start}… ({:016x})", xxh3_64(value.as_bytes()))
}

fn of_message(message: &WholeRecord) -> Fields {
    let mut fields = of_value(&message.value);
    let key = as_text(&message.key).filter(|key| !key.is_empty());
    fields.extend(key.map(|key| ("message key".to_owned(), key.to_owned())));
    fields
}

/// The key of a request is its path.
pub fn of_request(request: &WholeRecord) -> Fields {
    let target = String::from_utf8_lossy(&request.key);
    let (path, query) = target.split_once('?').unwrap_or((&target, ""));
    let mut fields = of_value(&request.value);
    fields.push(("URL path".to_owned(), path.to_owned()));
    fields.extend(of_words(query));
    fields
}

pub fn of_row(line: &str) -> Fields {
    of_value(line.as_bytes())
}

/// The plain words of a printed line are prose, which may change with the circumstances.
pub fn of_printed_line(line: &str) -> Fields {
    let mut fields = of_value(line.as_bytes());
    fields.retain(|(name, value)| !name.starts_with("word ") || has_digit(value));
    fields
}

/// Binary data without a schema has no fields.
fn of_value(value: &[u8]) -> Fields {
    let mut fields = Fields::new();
    match (parse_json(value), as_text(value)) {
        (Some(document @ (Value::Object(_) | Value::Array(_))), _) => add_json(&document, "", &mut fields),
        (_, Some(text)) if text.contains(['|', '\t']) => {
            let columns = text.split(['|', '\t']).zip(1..);
            fields
                .extend(columns.map(|(value, number)| (format!("column {number}"), value.trim().to_owned())));
        }
        (_, Some(text)) => fields = of_words(text),
        (_, None) => {}
    }
    fields
}

fn as_text(bytes: &[u8]) -> Option<&str> {
    std::str::from_utf8(bytes).ok().filter(|text| text.chars().all(|c| !c.is_control() || c.is_whitespace()))
}

/// The elements of a list share its name, so their order does not matter.
fn add_json(value: &Value, path: &str, fields: &mut Fields) {
    match value {
        Value::Array(items) => items.iter().for_each(|item| add_json(item, path, fields)),
        Value::Object(members) => {
            for (name, member) in members {
                let dot = if path.is_empty() { "" } else { "." };
                add_json(member, &format!("{path}{dot}{name}"), fields);
            }
        }
        _ => {
            let name = if path.is_empty() { "value" } else { path };
            fields.push((name.to_owned(), value.as_str().map_or_else(|| value.to_string(), str::to_owned)));
        }
    }
}

/// Names `price=42` by its label, a number by the words around it, as in `after # retries`, and the rest by position.
fn of_words(text: &str) -> Fields {
    let words: Vec<&str> = text.split([' ', '\n', ',', ';', '&']).filter(|word| !word.is_empty()).collect();
    let label_at = |index: Option<usize>| {
        let word = words.get(index?)?.trim_matches(|c: char| c.is_ascii_punctuation());
        (!word.is_empty() && word.chars().all(|c| c.is_alphabetic() || c == '_')).then_some(word)
    };
    let field = |(index, word): (usize, &&str)| {
        if let Some((label, value)) = word.split_once('=').filter(|(label, _)| !has_digit(label)) {
            return (label.to_owned(), value.to_owned());
        }
        let name = match (label_at(index.checked_sub(1)), label_at(Some(index + 1))) {
            (Some(before), Some(after)) if has_digit(word) => format!("{before} # {after}"),
            (Some(before), None) if has_digit(word) => format!("{before} #"),
            // An id at the start is followed by a word such as "paid", which is a value and no label.
            _ => format!("word {}", index + 1),
        };
        (name, (*word).to_owned())
    };
    words.iter().enumerate().map(field).collect()
}

fn has_digit(text: &str) -> bool {
    text.contains(|c: char| c.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn shown(fields: Fields) -> String {
        Vec::from_iter(fields.iter().map(|(name, value)| format!("{name}: {value}"))).join("; ")
    }

    #[test]
    fn json_rows_and_text_have_named_fields() {
        for (value, expected) in [
            (r#"{"a":{"b":1.5},"items":[{"n":"x"},{"n":null}]}"#, "a.b: 1.5; items.n: x; items.n: null"),
            ("shop-1|in stock|", "column 1: shop-1; column 2: in stock; column 3: "),
            ("shop-1,paid", "word 1: shop-1; word 2: paid"),
            ("price=42&id=shop-1", "price: 42; id: shop-1"),
            ("\u{1}shop-1", ""),
        ] {
            assert_eq!(shown(of_row(value)), expected);
        }
        let line = "billed shop-1 after 0 retries";
        assert_eq!(shown(of_printed_line(line)), "billed # after: shop-1; after # retries: 0");
    }

    #[test]
    fn no_part_of_a_long_secret_is_kept() {
        let token = "s3cret".repeat(30);
        let secrets = Secrets::of(&[&format!(r#"{{"program": {{"env": {{"API_TOKEN": "{token}"}}}}}}"#)]);
        let value = format!("Bearer {token}");
        let record = WholeRecord {
            offset: 0,
            create_time: None,
            key: vec![],
            value: value.clone().into(),
            headers: vec![],
        };

        for text in [shortened(value, &secrets), describe(&record, &secrets)] {
            assert!(text.contains("Bearer") && !text.contains("s3cret"), "{text}");
        }
    }

    #[test]
    fn hiding_does_not_change_whether_long_values_are_the_same() {
        let secrets = Secrets::of(&[r#"{"program": {"env": {"REGION": "eu-west-1"}}}"#]);
        let value = format!("eu-west-1 {}", "x".repeat(MAX_VALUE_CHARS));
        let hidden = shortened(value.clone(), &secrets);

        assert!(hidden.starts_with("[hidden]"), "{hidden}");
        assert!(is_same_value(&hidden, &shortened(value.clone(), &Secrets::default())));
        assert!(!is_same_value(&hidden, &shortened(value + "y", &secrets)));
    }

    #[test]
    fn a_short_value_with_a_secret_is_hidden_and_still_compared() {
        let secrets = Secrets::of(&[r#"{"program": {"env": {"REGION": "eu-west-1"}}}"#]);
        let hidden = shortened("in eu-west-1".to_owned(), &secrets);

        assert!(hidden.starts_with("in [hidden]… ("), "{hidden}");
        assert!(is_same_value(&hidden, "in eu-west-1") && !is_same_value(&hidden, "in eu-west-2"));
    }

    proptest! {
        #[test]
        fn long_values_stay_short_and_different(start in "\\PC{0,200}", one in "[a-c]", other in "[d-f]") {
            let [one, other] = [one, other].map(|end| shortened(format!("{start}{end}"), &Secrets::default()));
            prop_assert!(one != other && one.chars().count() <= MAX_VALUE_CHARS + 20);
        }

        #[test]
        fn each_word_of_a_text_is_one_field(words in prop::collection::vec("[a-cé0-9=#(.]{1,5}", 0..9)) {
            prop_assert_eq!(of_words(&words.join(" ")).len(), words.len());
        }
    }
}
