//! The keys of a producer that describe whole records: templates for the key and the headers, and binary formats.

use std::collections::BTreeSet;
use std::sync::Arc;

use client::workload::{EncodeError, Encoder, MESSAGE_HEADER, Placeholder, RecordTemplate, Template};
use world::time::WALL_EPOCH_MS;

use super::http::HttpClient;
use super::{CONFIG, value_templates};
use crate::ClientKind;
use crate::diagnostic::Diagnostic;
use crate::syntax::read;
use crate::syntax::schema::{Field, Schema, opt};
use crate::syntax::tree::Tree;

pub(super) const KEY: Field =
    opt("key", Schema::Text, "A template for each key. Default: the keys that `keys` gives.");
pub(super) const TOMBSTONES: Field = opt(
    "tombstones",
    Schema::Bool,
    "If true, each message has a key and a null value. A program needs no result for such a message. \
     Default: `false`.",
);
pub(super) const HEADERS: Field = opt("headers", CONFIG, "A template for each header, by the header's name.");
pub(super) const FIRST: Field = opt(
    "first",
    Schema::Int(0, i32::MAX as i64),
    "The `{number}` of the first message. If `first` is at least 1, `{number}` can serve as the \
     [id](../services.md#ids) that ties a program's result to this message. If `first` is at least 1000000, \
     Highwater recognises that id anywhere in a result. Default: `0`.",
);
pub(super) const KEY_FORMAT: Field = opt(
    "key_format",
    Schema::Words(&Format::NAMES),
    "How the text of a key becomes bytes. `\"hex\"` and `\"base64\"` decode the text. The other formats \
     work like Kafka's serializers of those names. Default: `\"string\"`.",
);
pub(super) const VALUE_FORMAT: Field = opt(
    "value_format",
    Schema::Words(&Format::NAMES),
    "How the text of a value becomes bytes, as in `key_format`. Default: `\"string\"`.",
);

/// An encoding of a key or a value that needs no schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    String,
    Int,
    Long,
    Double,
    Hex,
    Base64,
}

impl Format {
    const ALL: [Format; 6] =
        [Format::String, Format::Int, Format::Long, Format::Double, Format::Hex, Format::Base64];
    pub const NAMES: [&str; 6] = ["string", "int", "long", "double", "hex", "base64"];

    pub fn name(self) -> &'static str {
        Format::NAMES[self as usize]
    }

    pub fn from_name(name: &str) -> Option<Format> {
        Format::ALL.into_iter().find(|format| format.name() == name)
    }

    /// Returns `None` for plain text.
    pub fn encoder(self) -> Option<Arc<dyn Encoder>> {
        if self == Format::String { None } else { Some(Arc::new(self)) }
    }
}

impl Encoder for Format {
    fn encode(&self, text: &str) -> Result<Vec<u8>, String> {
        let (bytes, expected) = match self {
            Format::String => return Ok(text.into()),
            Format::Int => (text.parse().ok().map(|n: i32| n.to_be_bytes().into()), "an integer of 32 bits"),
            Format::Long => (text.parse().ok().map(|n: i64| n.to_be_bytes().into()), "an integer of 64 bits"),
            Format::Double => (text.parse().ok().map(|n: f64| n.to_be_bytes().into()), "a number"),
            Format::Hex => (decode_hex(text), "pairs of hexadecimal digits"),
            Format::Base64 => (schemas::decode_base64(text), "Base64"),
        };
        bytes.ok_or_else(|| format!("the format {} expects {expected}", self.name()))
    }
}

/// Skips spaces and hyphens, so that `{uuid}` gives its 16 bytes.
fn decode_hex(text: &str) -> Option<Vec<u8>> {
    let digits = text.chars().filter(|c| !matches!(c, ' ' | '-'));
    let digits: Vec<u32> = digits.map(|c| c.to_digit(16)).collect::<Option<_>>()?;
    digits.chunks(2).map(|pair| Some((pair[0] * 16 + pair.get(1)?) as u8)).collect()
}

/// Encodes a sample of a producer's messages: the first ones, each value, the end of each range, and the last one.
pub fn check_encoding(
    template: &RecordTemplate,
    producer: &str,
    count: Option<u64>,
) -> Result<(), EncodeError> {
    const FIRST_MESSAGES: u64 = 101;
    // Large messages are slow to encode, so fewer of them are tried. The run itself finds any other mistake.
    const ENOUGH_BYTES: usize = 128 << 10;
    // A run starts at midnight, which fits more types than any later time.
    const SENT_AT_MS: i64 = WALL_EPOCH_MS + 1;
    if template.key_encoder.is_none() && template.value_encoder.is_none() {
        return Ok(());
    }
    let range_ends =
        template.parts().flat_map(Template::placeholders).filter_map(|placeholder| match placeholder {
            Placeholder::Cycle { low, high } => Some(u64::from(high - low)),
            _ => None,
        });
    let last = count.and_then(|count| count.checked_sub(1));
    let required: BTreeSet<u64> = (0..template.values.len() as u64).chain(range_ends).chain(last).collect();

    let mut encoded_bytes = 0;
    for index in &required | &(0..FIRST_MESSAGES).collect() {
        let is_sent = count.is_none_or(|count| index < count);
        if is_sent && (encoded_bytes < ENOUGH_BYTES || required.contains(&index)) {
            let (key, value) = template.encode(&template.render(producer, index, SENT_AT_MS))?;
            encoded_bytes += key.unwrap_or_default().len() + value.len();
        }
    }
    Ok(())
}

/// Checks that keys do not depend on the time. The checkers derive them from the names of messages.
pub fn check_key(key: &Template) -> Result<(), String> {
    if key.depends_on_time() {
        return Err("a key cannot have {now} or {now_ms}; use {number} or {uuid} for unique keys".to_owned());
    }
    Ok(())
}

pub fn check_header_name(name: &str) -> Result<(), String> {
    match name {
        "" => Err("found a header without a name".to_owned()),
        MESSAGE_HEADER => Err(format!("Highwater sets the header {MESSAGE_HEADER} itself; remove it")),
        _ => Ok(()),
    }
}

/// Parses the templates of a producer, if it has any.
pub(super) fn parse(name: &str, producer: &Tree) -> Result<Option<RecordTemplate>, Diagnostic> {
    let keys =
        ["value", "key", "headers", "first", "key_format", "value_format", "key_schema", "value_schema"];
    let tombstones = producer.field("tombstones").and_then(Tree::boolean).unwrap_or(false);
    let given = keys.into_iter().find(|key| producer.field(key).is_some());
    let Some(given) = given.or(tombstones.then_some("tombstones")) else { return Ok(None) };
    if let Some(size) = producer.field("size") {
        return Err(size
            .error(format!("a producer with \"{given}\" cannot have a size"))
            .help("remove \"size\": a value is exactly the text of its template"));
    }
    let encoder = |tree: &Tree| read::one_of(tree, &Format::ALL, Format::name).map(Format::encoder);
    let template = RecordTemplate {
        key: producer.optional("key", key)?,
        headers: producer.optional("headers", headers)?.unwrap_or_default(),
        values: producer.optional("value", value_templates::parse)?.unwrap_or_default(),
        tombstones,
        keys: producer.optional("keys", read::integer)?.unwrap_or(0),
        first: producer.optional("first", read::integer)?.unwrap_or(0),
        key_encoder: producer.optional("key_format", encoder)?.flatten(),
        value_encoder: producer.optional("value_format", encoder)?.flatten(),
    };
    check_unused(&template, producer)?;
    check_encoding(&template, name, producer.optional("count", read::integer)?)
        .map_err(|error| producer.field(error.part).unwrap_or(producer).error(error.to_string()))?;
    Ok(Some(template))
}

fn key(tree: &Tree) -> Result<Template, Diagnostic> {
    let key = Template::new(read::text(tree)?);
    check_key(&key).map_err(|problem| tree.error(problem))?;
    Ok(key)
}

fn headers(tree: &Tree) -> Result<Vec<(String, Template)>, Diagnostic> {
    let mut headers = Vec::new();
    for entry in tree.entries() {
        check_header_name(&entry.key).map_err(|problem| entry.key_error(problem))?;
        headers.push((entry.key.clone(), Template::new(&read::scalar_to_string(&entry.value))));
    }
    Ok(headers)
}

/// Refuses the settings that would have no effect.
fn check_unused(template: &RecordTemplate, producer: &Tree) -> Result<(), Diagnostic> {
    let has_number = template.parts().any(|part| part.has(&Placeholder::Number));
    let uses_keys = template.key.as_ref().map(|key| key.has(&Placeholder::Key));
    let lacks_key = uses_keys.is_none() && template.keys == 0;
    let rules = [
        ("first", !has_number, "\"first\" has no effect, since no template has {number}"),
        ("keys", uses_keys == Some(false), "\"keys\" has no effect, since \"key\" lacks {key}"),
        ("key", uses_keys == Some(true) && template.keys == 0, "{key} in a key needs \"keys\""),
        ("key_format", lacks_key, "\"key_format\" needs a \"key\""),
        ("tombstones", template.tombstones && lacks_key, "tombstones need \"key\" or \"keys\""),
        ("value", template.tombstones, "a tombstone has no value; remove \"value\""),
        ("value_format", template.tombstones, "a tombstone has no value; remove \"value_format\""),
        ("value_schema", template.tombstones, "a tombstone has no value; remove \"value_schema\""),
    ];
    for (key, is_broken, problem) in rules {
        if let Some(tree) = producer.field(key).filter(|_| is_broken) {
            return Err(tree.error(problem));
        }
    }
    Ok(())
}

impl HttpClient {
    /// Returns the templates of the headers and the bodies.
    pub fn template(&self) -> RecordTemplate {
        RecordTemplate {
            headers: self.headers.iter().map(|(name, value)| (name.clone(), Template::new(value))).collect(),
            values: self.bodies.iter().map(|body| Template::new(body)).collect(),
            keys: self.keys,
            first: self.first,
            ..RecordTemplate::default()
        }
    }
}

impl ClientKind {
    /// Returns the templates of a producer whose keys are not `k0`, `k1`, ….
    pub fn key_template(&self) -> Option<&RecordTemplate> {
        let ClientKind::Producer { template, .. } = self else { return None };
        template.as_ref().filter(|template| template.key.is_some())
    }
}
