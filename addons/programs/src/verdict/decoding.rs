//! Converts records in Avro or Protobuf to JSON, so that ids, filters and quotations apply to their fields.

use std::borrow::Cow;
use std::collections::BTreeMap;

use client::WholeRecord;
use scenario::format::record_schemas::RecordSchemas;
use scenario::program::Delivery;
use schemas::{
    DecodeError, Decoded, Decoder, KEY_ID_HEADER, Registration, Registry, Schema, VALUE_ID_HEADER,
};
use serde_json::Value;
use world::report::Report;
use world::{ProgramEvent, SimEventKind};

#[derive(Clone, Debug, Default)]
pub struct Decoding {
    schemas: RecordSchemas,
    deliveries: Vec<Delivery>,
}

impl Decoding {
    pub fn new(schemas: RecordSchemas, deliveries: Vec<Delivery>) -> Decoding {
        Decoding { schemas, deliveries }
    }

    /// Repeats a registration of the registry's process, which gives the same id here.
    pub fn on_event(&mut self, event: &SimEventKind) {
        let SimEventKind::Program(ProgramEvent::Report(report)) = event else { return };
        let Report::Registered { subject, definition, .. } = &**report else { return };
        let registry = self.schemas.registry.as_mut().expect("only a registry reports registrations");
        let definition = serde_json::from_str(definition).expect("the registry reports a `Definition`");
        let registration = Registration { subject: subject.to_owned(), definition };
        registry.register(registration).expect("an equal registry has accepted it");
    }

    /// Returns a record with JSON in place of each part that has a schema. Fields that are binary themselves become
    /// headers without a name, in which the names of messages are still found.
    pub fn decode<'a>(&self, topic: &str, record: &'a WholeRecord) -> Cow<'a, WholeRecord> {
        let mut decoded = Cow::Borrowed(record);
        if let Ok(value) = self.decode_value(topic, record) {
            let decoded = decoded.to_mut();
            decoded.value = into_text(value, &mut decoded.headers);
        }
        let key_id = last_header(record, KEY_ID_HEADER);
        if (key_id.is_some() || !self.is_long(topic, &record.key))
            && let Ok(key) = self.decode_part(&self.schemas.plain_keys, topic, key_id, &record.key)
        {
            let decoded = decoded.to_mut();
            decoded.key = into_text(key, &mut decoded.headers);
        }
        decoded
    }

    /// Returns a sentence that says why the fields of a binary result cannot be read.
    pub fn problem(&self, topic: &str, record: &WholeRecord) -> Option<String> {
        let is_text = std::str::from_utf8(&record.value)
            .is_ok_and(|text| text.chars().all(|c| c >= ' ' || c.is_whitespace()));
        match self.decode_value(topic, record).err()? {
            DecodeError::Malformed(schema) => Some(format!("That result cannot be decoded as {schema}")),
            _ if is_text => None,
            DecodeError::UnknownGuid(guid) => Some(format!(
                "That result's header names the schema with GUID {guid}, which is not registered"
            )),
            DecodeError::UnknownId(id @ 1..) => {
                Some(format!("That result seems to name the schema with id {id}, which is not registered"))
            }
            _ => Some(
                "That result is binary: if it is plain Avro or Protobuf, name its type with --result-schema \
                 (\"result_schemas\" in a scenario)"
                    .to_owned(),
            ),
        }
    }

    fn decode_value(&self, topic: &str, record: &WholeRecord) -> Result<Decoded, DecodeError> {
        self.decode_part(
            &self.schemas.plain_values,
            topic,
            last_header(record, VALUE_ID_HEADER),
            &record.value,
        )
    }

    fn decode_part(
        &self,
        plain: &BTreeMap<String, Vec<Schema>>,
        topic: &str,
        id_header: Option<&[u8]>,
        bytes: &[u8],
    ) -> Result<Decoded, DecodeError> {
        // Protobuf would read a tombstone as a message whose id is 0.
        if bytes.is_empty() {
            return Err(DecodeError::NoSchema);
        }
        // Dead letters are usually copies of inputs.
        let of_inputs = || {
            let owners =
                self.deliveries.iter().filter(|it| !plain.is_empty() && it.is_dead_letter_topic(topic));
            let inputs = owners.flat_map(Delivery::input_topics);
            plain.get(inputs.max_by_key(|input| topic.starts_with(input).then_some(input.len()))?)
        };
        let plain = plain.get(topic).or_else(of_inputs).map_or(&[][..], Vec::as_slice);
        Decoder { registry: self.schemas.registry.as_ref().unwrap_or(&Registry::default()), plain }
            .decode_with_header(id_header, bytes)
    }

    /// Returns true for a key of `LongSerializer`, which begins with zeros as Confluent's wire format does.
    fn is_long(&self, topic: &str, key: &[u8]) -> bool {
        let has_subject = |registry: &Registry| !registry.versions(&format!("{topic}-key")).is_empty();
        key.len() == size_of::<i64>()
            && self.schemas.plain_keys.is_empty()
            && !self.schemas.registry.as_ref().is_some_and(has_subject)
    }
}

fn last_header<'a>(record: &'a WholeRecord, name: &str) -> Option<&'a [u8]> {
    record.headers.iter().rfind(|(key, _)| key == name).map(|(_, value)| &value[..])
}

fn into_text(decoded: Decoded, headers: &mut Vec<(String, Vec<u8>)>) -> Vec<u8> {
    headers.extend(decoded.binary.into_iter().map(|bytes| (String::new(), bytes)));
    match decoded.json {
        Value::String(text) => text.into_bytes(),
        json => json.to_string().into_bytes(),
    }
}
