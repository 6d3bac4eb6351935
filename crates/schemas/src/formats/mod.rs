//! The schema languages.

mod avro;
mod json_schema;
mod protobuf;
mod template;
mod values;

use std::sync::Arc;

use serde_json::Value;

use crate::{Codec, Format, SchemaError, Selection, Source};

pub use avro::needed_sources as needed_avro_sources;
pub use protobuf::imports;

/// Limits the nesting of types and values, so that recursion fits a thread's stack.
const MAX_DEPTH: usize = 100;

pub fn detect(source: &Source) -> Result<Format, SchemaError> {
    // Avro's schemas are often saved as `.json` too.
    let is_record = || serde_json::from_str::<Value>(&source.text).is_ok_and(|json| json["type"] == "record");
    Format::of_file(&source.name)
        .map(|format| if format == Format::Json && is_record() { Format::Avro } else { format })
}

pub fn compile(
    format: Format,
    sources: &[Source],
    selection: Selection<'_>,
) -> Result<Arc<dyn Codec>, SchemaError> {
    Ok(match format {
        Format::Avro => Arc::new(avro::Avro::compile(sources, selection)?),
        Format::Protobuf => Arc::new(protobuf::Protobuf::compile(sources, selection)?),
        Format::Json => Arc::new(json_schema::JsonSchema::compile(sources, selection)?),
    })
}

/// Returns the one of the full `names` that the user means by `wanted`, or without that the only one.
fn select(file: &str, names: Vec<String>, wanted: Option<&str>) -> Result<String, SchemaError> {
    if let Some(exact) = names.iter().find(|name| Some(name.as_str()) == wanted) {
        return Ok(exact.clone());
    }
    let matches = |name: &&String| wanted.is_none_or(|wanted| name.ends_with(&format!(".{wanted}")));
    let found: Vec<String> = names.iter().filter(matches).cloned().collect();
    match (&found[..], wanted) {
        ([only], _) => Ok(only.clone()),
        ([], Some(wanted)) if !names.is_empty() => {
            Err(SchemaError::new(file, format!("it has no type \"{wanted}\", only {}", names.join(", "))))
        }
        ([], _) => Err(SchemaError::new(file, "it defines no record or message")),
        _ => Err(SchemaError::Ambiguous { file: file.to_owned(), names: found }),
    }
}

fn parse_json(source: &Source) -> Result<Value, SchemaError> {
    serde_json::from_str(&source.text)
        .map_err(|error| SchemaError::new(&source.name, format!("it is not JSON: {error}")))
}
