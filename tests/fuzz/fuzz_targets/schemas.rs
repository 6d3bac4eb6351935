//! Fuzzes a schema and a record, which a NUL separates: compiling, registering, encoding and decoding end without a panic.
#![no_main]

use libfuzzer_sys::fuzz_target;
use schemas::{Decoder, Encoder, Registry, Schema, Source};

fuzz_target!(|data: &[u8]| {
    let mut parts = data.splitn(2, |byte| *byte == 0);
    let text = String::from_utf8_lossy(parts.next().unwrap_or_default());
    let record = parts.next().unwrap_or_default();
    for name in ["a.avsc", "a.proto"] {
        let source = Source { name: name.to_owned(), text: text.to_string() };
        let Ok(schema) = Schema::compile(vec![source], None) else { continue };
        let mut registry = Registry::default();
        let id = registry.preload("a", &schema).ok().map(|version| version.id);
        let _ = Decoder { registry: &registry, plain: std::slice::from_ref(&schema) }.decode(record);
        let _ = schema.template();
        let _ = Encoder { schema, id }.encode(record);
    }
});
