//! Finds the id of an input in its templates: which placeholder it is, and at which place of the record.

use std::borrow::Cow;
use std::ops::Range;

use client::WholeRecord;
use client::workload::{Placeholder, RecordTemplate, Template};
use serde_json::Value;

use super::program::{Delivery, IdSource, Source};
use crate::diagnostic::Diagnostic;
use crate::syntax::tree::Tree;
use crate::{Client, ClientKind, Scenario};

/// Counters, offsets, years and microseconds stay below this, so a larger id is recognized anywhere in a result.
pub const DISTINCTIVE_NUMBER: u64 = 1_000_000;
/// The most numbers of one producer that are recognized as ids.
pub const MAX_NUMBERS: u64 = 10_000_000;
/// The `first` with which a template is rendered to locate its `{number}`.
const MARKER: u64 = 1_987_000_321;

impl IdSource {
    /// Returns the ids at this place of a record. There are several if a JSON field is an array, or a pattern matches
    /// more than once.
    pub fn pick<'a>(&self, record: &'a WholeRecord) -> Vec<Cow<'a, [u8]>> {
        let mut ids: Vec<Cow<'a, [u8]>> = match self {
            IdSource::Value => vec![record.value[..].into()],
            IdSource::Key => vec![record.key[..].into()],
            IdSource::Header(name) => {
                // The headers of HTTP are reported in lower case.
                let named =
                    record.headers.iter().filter(|(key, _)| key == name || *key == name.to_lowercase());
                named.map(|(_, value)| value[..].into()).collect()
            }
            IdSource::Json(pointer) => {
                let document = parse_json(&record.value);
                let values = match document.as_ref().and_then(|document| document.pointer(pointer)) {
                    Some(Value::Array(values)) => &values[..],
                    None | Some(Value::Null) => &[],
                    Some(value) => std::slice::from_ref(value),
                };
                values.iter().map(|value| json_text(value).into_bytes().into()).collect()
            }
            IdSource::Regex(regex) => {
                let found =
                    regex.captures_iter(&record.value).filter_map(|groups| groups.get(1).or(groups.get(0)));
                found.map(|id| id.as_bytes().into()).collect()
            }
        };
        ids.retain(|id| !id.is_empty());
        ids
    }

    /// Returns the name of the header or of the JSON field.
    pub fn field_name(&self) -> Option<&str> {
        match self {
            IdSource::Header(name) => Some(name),
            IdSource::Json(pointer) => pointer.rsplit('/').find(|name| name.parse::<usize>().is_err()),
            _ => None,
        }
    }
}

/// Parses a value, after the five bytes with which the serializers of a schema registry may begin.
pub fn parse_json(value: &[u8]) -> Option<Value> {
    serde_json::from_slice(if let [0, _, _, _, _, json @ ..] = value { json } else { value }).ok()
}

fn json_text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// A part of a record that may hold an id.
pub struct Part<'a> {
    /// All elements of a JSON array have the index 0.
    pub place: IdSource,
    pub bytes: Cow<'a, [u8]>,
}

/// Splits a record into the fields of its JSON or else its whole value, its key, and its headers.
pub fn parts(record: &WholeRecord) -> Vec<Part<'_>> {
    let mut parts = Vec::new();
    match parse_json(&record.value) {
        Some(document @ (Value::Object(_) | Value::Array(_))) => add_fields(&document, "", &mut parts),
        _ => parts.push(Part { place: IdSource::Value, bytes: record.value[..].into() }),
    }
    parts.push(Part { place: IdSource::Key, bytes: record.key[..].into() });
    for (name, value) in &record.headers {
        parts.push(Part { place: IdSource::Header(name.clone()), bytes: value[..].into() });
    }
    parts
}

fn add_fields(value: &Value, pointer: &str, parts: &mut Vec<Part<'_>>) {
    let part =
        |text: String| Part { place: IdSource::Json(pointer.to_owned()), bytes: text.into_bytes().into() };
    match value {
        Value::Array(items) => items.iter().for_each(|item| add_fields(item, &format!("{pointer}/0"), parts)),
        Value::Object(fields) => {
            for (name, field) in fields {
                // An object may be a map from ids to results. All kinds of id have a digit.
                if name.contains(|c: char| c.is_ascii_digit()) {
                    parts.push(part(name.clone()));
                }
                add_fields(
                    field,
                    &format!("{pointer}/{}", name.replace('~', "~0").replace('/', "~1")),
                    parts,
                );
            }
        }
        _ => parts.push(part(json_text(value))),
    }
}

/// Returns the words of a field's name in lower case: `order` and `id` for `orderID`, `OrderId` and `order_id`.
pub fn words_of(name: &str) -> Vec<String> {
    let mut spaced = String::new();
    for c in name.chars() {
        if c.is_uppercase() && spaced.ends_with(char::is_lowercase) {
            spaced.push(' ');
        }
        spaced.push(if c.is_alphanumeric() { c } else { ' ' });
    }
    spaced.split_whitespace().map(str::to_lowercase).collect()
}

/// Returns true for a name such as `id`, `orderId` or `invoice_no`.
pub fn is_id_name(name: &str) -> bool {
    const ENDINGS: [&str; 9] = ["id", "ids", "uuid", "guid", "number", "no", "nr", "ref", "reference"];
    words_of(name).last().is_some_and(|last| ENDINGS.contains(&last.as_str()))
}

/// A placeholder that identifies the inputs of one template.
#[derive(Clone, Debug, PartialEq)]
pub struct InputId {
    /// `{message}`, `{uuid}` or `{number}`.
    pub placeholder: Placeholder,
    pub place: IdSource,
    /// The text before and after the placeholder, within the same word: `ORD-` for `ORD-{number}`.
    pub prefix: String,
    pub suffix: String,
}

impl InputId {
    /// Returns the ids of each value template, the likeliest first. One at a `named` place is the only one.
    pub fn find(template: &RecordTemplate, named: &[&IdSource]) -> Vec<Vec<InputId>> {
        let template = RecordTemplate { first: MARKER, ..template.clone() };
        (0..template.values.len().max(1) as u64)
            .map(|turn| InputId::in_turn(&template, turn, named))
            .collect()
    }

    fn in_turn(template: &RecordTemplate, turn: u64, named: &[&IdSource]) -> Vec<InputId> {
        const PRODUCER: &str = "highwater";
        let (text, variables) = (template.render(PRODUCER, turn, 0), template.variables(PRODUCER, turn, 0));
        let record = WholeRecord {
            offset: 0,
            create_time: None,
            key: text.key.unwrap_or_default().into(),
            value: text.value.into(),
            headers: text.headers.into_iter().map(|(name, value)| (name, value.into())).collect(),
        };
        let markers = [Placeholder::Message, Placeholder::Uuid, Placeholder::Number]
            .map(|placeholder| (variables.text_of(&placeholder), placeholder));
        let id_in = |place: &IdSource, bytes: &[u8]| {
            markers.iter().find_map(|(marker, placeholder)| {
                let (before, after) = std::str::from_utf8(bytes).ok()?.split_once(marker)?;
                let ends_word = |c: char| !c.is_ascii_alphanumeric() && c != '-' && c != '_';
                Some(InputId {
                    placeholder: placeholder.clone(),
                    place: place.clone(),
                    prefix: before.rsplit(ends_word).next()?.to_owned(),
                    suffix: after.split(ends_word).next()?.to_owned(),
                })
            })
        };
        if let Some(id) = named.iter().find_map(|place| id_in(place, place.pick(&record).first()?)) {
            return vec![id];
        }
        let mut ids: Vec<InputId> =
            parts(&record).iter().filter_map(|it| id_in(&it.place, &it.bytes)).collect();
        let has = |placeholder: Placeholder| ids.iter().any(|id| id.placeholder == placeholder);
        let (has_name, has_uuid) = (has(Placeholder::Message), has(Placeholder::Uuid));
        // Beside another id, a number is more often an amount.
        ids.retain(|id| !id.is_number() || !has_name && (!has_uuid || id.is_evident()));
        ids.sort_by_key(|id| (!id.has_id_name(), id.place != IdSource::Key));
        ids
    }

    pub fn is_number(&self) -> bool {
        self.placeholder == Placeholder::Number
    }

    /// Returns true if its place shows that it is meant as an id.
    pub fn is_evident(&self) -> bool {
        self.has_id_name() || self.place == IdSource::Key
    }

    fn has_id_name(&self) -> bool {
        self.place.field_name().is_some_and(is_id_name)
    }
}

/// The ids of the inputs of one process.
#[derive(Clone, Debug)]
pub struct ProducerIds {
    pub name: String,
    /// Its topic, or the name of an HTTP client.
    pub source: String,
    pub template: RecordTemplate,
    /// The result of [`InputId::find`]. It is empty if only their names identify the inputs.
    pub ids: Vec<Vec<InputId>>,
    /// The numbers that can be its ids within the scenario's time limit.
    pub numbers: Range<u64>,
}

impl Scenario {
    /// Returns the ids of all producers, in the order of [`Scenario::producer_names`].
    pub fn producer_ids(&self) -> Vec<ProducerIds> {
        let producers = self.clients.iter().filter(|client| client.kind.makes_inputs());
        producers.flat_map(|client| ids_of(client, &self.clients, self.limit)).collect()
    }
}

fn deliveries(clients: &[Client]) -> impl Iterator<Item = (&Client, &Delivery)> {
    clients.iter().filter_map(|client| Some((client, client.program()?.delivery.as_ref()?)))
}

/// Returns whether a producer's messages can be a delivery's inputs. Those that another client forwards can be anyone's.
fn feeds(producer: &Client, delivery: &Delivery, clients: &[Client]) -> bool {
    let writes = |client: &Client, source: &Source| match (source, &client.kind) {
        (Source::Topic(from), ClientKind::Producer { topic, .. }) => from == topic,
        (Source::Requests(name), _) => *name == client.name,
        _ => false,
    };
    delivery
        .from
        .iter()
        .any(|source| writes(producer, source) || !clients.iter().any(|other| writes(other, source)))
}

fn ids_of(client: &Client, clients: &[Client], limit: crate::Duration) -> Vec<ProducerIds> {
    let (template, rate, count) = match (&client.kind, client.kind.http_client()) {
        (ClientKind::Producer { template, rate, count, .. }, _) => {
            (template.clone().unwrap_or_default(), *rate, *count)
        }
        (_, Some(http)) => {
            let template = RecordTemplate { key: Some(Template::new(&http.url.path)), ..http.template() };
            (template, 1.0 / http.interval.as_secs_f64(), http.count)
        }
        _ => return Vec::new(),
    };
    let fed = || deliveries(clients).map(|(_, delivery)| delivery).filter(|it| feeds(client, it, clients));
    let named: Vec<&IdSource> = fed().flat_map(|delivery| &delivery.id).collect();
    let is_asked_for = !named.is_empty() || fed().any(|delivery| delivery.result_id.is_some());
    let has_uuid = template.parts().any(|part| part.has(&Placeholder::Uuid));
    let counts_numbers = is_asked_for || template.first > 0;
    let has_ids = (counts_numbers || has_uuid) && !template.tombstones;
    let mut ids = if has_ids { InputId::find(&template, &named) } else { Vec::new() };
    ids.iter_mut().for_each(|ids| ids.retain(|id| counts_numbers || !id.is_number()));
    let most = ((rate * limit.0 as f64 / 1e9 + 1.0) as u64).min(count.unwrap_or(u64::MAX)).min(MAX_NUMBERS);
    let length = if ids.iter().flatten().any(InputId::is_number) { most } else { 0 };
    let numbers = template.first..template.first + length;
    let source = if let ClientKind::Producer { topic, .. } = &client.kind { topic } else { &client.name };
    let of_process = |name| ProducerIds {
        name,
        source: source.clone(),
        template: template.clone(),
        ids: ids.clone(),
        numbers: numbers.clone(),
    };
    client.processes().into_iter().map(of_process).collect()
}

/// Checks that each delivery's `id` is a place at which inputs have one, and that no two inputs can have the same.
pub(super) fn check(root: &Tree, clients: &[Client], limit: crate::Duration) -> Result<(), Diagnostic> {
    for (program, delivery) in deliveries(clients) {
        let kinds = root.required("clients")?.required(&program.name)?;
        let tree = kinds.entries()[0].value.required("delivery")?;
        let producers = clients.iter().filter(|client| feeds(client, delivery, clients));
        let producers: Vec<ProducerIds> =
            producers.flat_map(|client| ids_of(client, clients, limit)).collect();
        if let Some(place) = &delivery.id
            && !producers.iter().flat_map(|it| it.ids.iter().flatten()).any(|id| id.place == *place)
        {
            return Err(tree
                .required("id")?
                .error("no input has an id at this place")
                .help("name a place at which the producer's templates have {number}, {uuid} or {message}"));
        }
    }
    let all = Vec::from_iter(deliveries(clients));
    let is_read = |client: &&Client| all.iter().any(|(_, delivery)| feeds(client, delivery, clients));
    let mut taken: Vec<(String, Range<u64>)> = Vec::new();
    for client in clients.iter().filter(is_read) {
        for ProducerIds { name, numbers, .. } in ids_of(client, clients, limit) {
            let overlaps = |other: &Range<u64>| other.start.max(numbers.start) < other.end.min(numbers.end);
            if let Some((other, _)) = taken.iter().find(|(_, other)| overlaps(other)) {
                return Err(root
                    .required("clients")?
                    .required(&client.name)?
                    .error(format!("{other} and {name} can send the same {{number}} as an id"))
                    .help("give each one instance and a \"first\" far from the other's, or use {uuid}"));
            }
            taken.push((name, numbers));
        }
    }
    Ok(())
}
