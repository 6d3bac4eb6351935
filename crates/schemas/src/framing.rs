//! Records with or without Confluent's wire format, in which a zero byte and the schema's id precede the data.

use serde_json::Value;

use crate::{Mismatch, Registry, Schema};

const MAGIC: u8 = 0;

/// Converts JSON to records of a schema.
#[derive(Clone, Debug, PartialEq)]
pub struct Encoder {
    pub schema: Schema,
    /// The schema's id in the registry. Without one, the records are plain.
    pub id: Option<u32>,
}

impl Encoder {
    pub fn encode(&self, json: &[u8]) -> Result<Vec<u8>, Mismatch> {
        let data = self.schema.codec.encode(json, self.id.is_some())?;
        Ok(match self.id {
            Some(id) => [&[MAGIC][..], &id.to_be_bytes(), &data].concat(),
            None => data,
        })
    }
}

/// Converts records to JSON.
#[derive(Clone, Copy, Debug)]
pub struct Decoder<'a> {
    pub registry: &'a Registry,
    /// The schemas that a record without a known id may have, the likeliest first.
    pub plain: &'a [Schema],
}

#[derive(Clone, Debug, PartialEq)]
pub struct Decoded {
    /// Unions have no wrapper, and Protobuf's fields have the names of the `.proto` file.
    pub json: Value,
    /// The contents of unknown fields and of those that are not text, such as a message in a `bytes` field.
    pub binary: Vec<Vec<u8>>,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    #[error("it has no schema")]
    NoSchema,
    #[error("it names the schema with id {0}, which is not registered")]
    UnknownId(u32),
    #[error("it cannot be decoded as {0}")]
    Malformed(String),
}

impl Decoder<'_> {
    pub fn decode(&self, bytes: &[u8]) -> Result<Decoded, DecodeError> {
        let with = |codec: &dyn crate::Codec, bytes: &[u8], is_framed: bool| {
            let mut binary = Vec::new();
            codec.decode(bytes, is_framed, &mut binary).map(|json| Decoded { json, binary })
        };
        let framed = match *bytes {
            [MAGIC, a, b, c, d, ref data @ ..] => {
                let id = u32::from_be_bytes([a, b, c, d]);
                let malformed = || DecodeError::Malformed(format!("the schema with id {id}"));
                let codec = self.registry.codec(id).ok_or(DecodeError::UnknownId(id));
                codec.and_then(|codec| with(codec, data, true).ok_or_else(malformed))
            }
            _ => Err(DecodeError::NoSchema),
        };
        // Plain Avro can begin with a zero too.
        let (Err(_), [first, ..]) = (&framed, self.plain) else { return framed };
        let plain = self.plain.iter().find_map(|schema| with(&*schema.codec, bytes, false));
        plain.ok_or_else(|| DecodeError::Malformed(first.name().to_owned()))
    }
}
