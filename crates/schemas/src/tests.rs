//! tests/interop/services/test_schemas.py also compares the encodings with those of other libraries.

use proptest::prelude::*;
use serde_json::json;

use super::*;

const ORDER_AVSC: &str = r#"{"type":"record","name":"Order","namespace":"shop","fields":[
    {"name":"id","type":"long"},
    {"name":"note","type":["null","string"]},
    {"name":"state","type":{"type":"enum","name":"State","symbols":["NEW","PAID"]},"default":"PAID"},
    {"name":"lines","default":[],"type":{"type":"array","items":
        {"type":"record","name":"Line","fields":[{"name":"count","type":"int"}]}}},
    {"name":"next","type":["null","Order"],"default":null}]}"#;

const ORDER_PROTO: &str = r#"syntax = "proto3"; package shop;
    import "google/protobuf/timestamp.proto"; import "validate/validate.proto";
    message Line { int32 count = 1 [(validate.rules).int32 = {gt: 0}]; message Part { bool ok = 1; } }
    message Order {
        int64 order_id = 1; string note = 2; repeated Line lines = 3; map<string, int32> tags = 4;
        oneof payment { string card = 5; bool cash = 6; }
        google.protobuf.Timestamp at = 7; repeated sint32 steps = 8; Order next = 9;
    }"#;

fn compile(name: &str, text: &str, message: Option<&str>) -> Result<Schema, SchemaError> {
    Schema::compile(vec![Source { name: name.to_owned(), text: text.to_owned() }], message)
}

fn avro(text: &str) -> Schema {
    compile("a.avsc", text, None).unwrap()
}

fn proto(text: &str) -> Schema {
    compile("a.proto", text, None).unwrap()
}

fn encode(schema: &Schema, json: &str) -> Result<Vec<u8>, Mismatch> {
    Encoder { schema: schema.clone(), id: None }.encode(json.as_bytes())
}

fn decode(schema: &Schema, bytes: &[u8]) -> Option<Value> {
    schema.codec.decode(bytes, false, &mut Vec::new())
}

#[test]
fn avro_accepts_natural_json() {
    let decimal = r#"{"type":"bytes","logicalType":"decimal","precision":4,"scale":2}"#;
    let cases: &[(&str, &str, Option<&[u8]>)] = &[
        (ORDER_AVSC, r#"{"id":-2}"#, Some(&[3, 0, 2, 0, 0])),
        (r#"["null","int","long"]"#, "1", Some(&[2, 2])),
        (r#"["null","int","long"]"#, r#"{"long":1}"#, Some(&[4, 2])),
        (r#"["int",{"type":"map","values":"string"}]"#, r#"{"int":""}"#, Some(b"\x02\x02\x06int\0\0")),
        (r#""string""#, "k1", Some(b"\x04k1")),
        (r#""int""#, "2147483647", Some(&[0xfe, 0xff, 0xff, 0xff, 0x0f])),
        (r#""int""#, "2147483648", None),
        (r#"{"type":"int","logicalType":"date"}"#, r#""1969-12-31""#, Some(&[1])),
        (r#"{"type":"int","logicalType":"time-millis"}"#, r#""00:00:00.0015""#, None),
        (decimal, "1.27", Some(&[2, 0x7f])),
        (decimal, "1.28", Some(&[4, 0, 0x80])),
        (decimal, r#""-1.280""#, Some(&[2, 0x80])),
        (decimal, "0", Some(&[2, 0])),
        (decimal, "100", None),
        (decimal, "0.001", None),
    ];
    for (schema, json, bytes) in cases {
        assert_eq!(encode(&avro(schema), json).ok().as_deref(), *bytes, "{json} as {schema}");
    }
    assert_eq!(decode(&avro(decimal), &[2, 0xfb]), Some(json!("-0.05")));
}

#[test]
fn protobuf_keeps_the_order_of_maps_and_ids_of_zero() {
    let schema = proto(ORDER_PROTO);
    let bytes =
        encode(&schema, r#"{"steps":[-1,1],"cash":false,"orderId":"0","tags":{"b":1,"a":0}}"#).unwrap();
    assert_eq!(bytes, b"\x22\x05\x0a\x01b\x10\x01\x22\x05\x0a\x01a\x10\0\x30\0\x42\x02\x01\x02");
    assert_eq!(decode(&schema, &bytes).unwrap()["order_id"], 0);
}

#[test]
fn a_mismatch_names_the_field() {
    let (avro, proto) = (avro(ORDER_AVSC), proto(ORDER_PROTO));
    for (schema, json, start) in [
        (&avro, "{}", "field id: it is missing and has no default"),
        (&avro, r#"{"id":1,"note":2}"#, "field note: found 2, expected null or a string"),
        (&avro, r#"{"id":1,"state":"OLD"}"#, "field state: found \"OLD\", expected one of NEW, PAID"),
        (
            &avro,
            r#"{"id":1,"next":{"id":2,"lines":[{"count":1.5}]}}"#,
            "field next.lines[0].count: found 1.5",
        ),
        (&avro, r#"{"ID":1}"#, "field ID: shop.Order has no such field"),
        (
            &proto,
            r#"{"lines":[{},{"count":"x"}]}"#,
            "field lines[1].count: found \"x\", expected a number of the type int32",
        ),
        (&proto, r#"{"card":"","cash":true}"#, "field cash: it cannot be set together with card"),
        (&proto, r#"{"at":"noon"}"#, "field at: found \"noon\", expected a time"),
        (&proto, "{", "it is not JSON"),
    ] {
        let error = encode(schema, json).unwrap_err().to_string();
        assert!(error.starts_with(start), "{error}");
    }
}

#[test]
fn an_invalid_schema_is_refused_with_its_place() {
    for (name, text, start) in [
        (
            "a.avsc",
            r#"{"type":"record","name":"A","fields":[{"name":"b","type":"B"}]}"#,
            "a.avsc, field b: the type",
        ),
        ("a.proto", "message A {\n int32 = 1; }", "a.proto:2: "),
        ("a.proto", "import 'b.proto';\nmessage A { optional B b = 1; }", "a.proto:2: "),
        ("a.proto", "import 'a.proto';", "a.proto: it imports itself"),
        ("a.proto", "edition = '2023';", "a.proto:1: editions"),
        ("a.proto", "message A {} message B {}", "a.proto has several types: A, B"),
        ("a.proto", &"message A { // }\n".repeat(10_000), "a.proto: its braces"),
    ] {
        let error = compile(name, text, None).unwrap_err().to_string();
        assert!(error.starts_with(start), "{error}");
    }
    proto(&("message A {".repeat(32) + &"}".repeat(32)));
}

#[test]
fn endless_values_are_refused() {
    let endless = avro(r#"{"type":"record","name":"A","fields":[{"name":"a","type":"A","default":{}}]}"#);
    assert!(encode(&endless, "{}").is_err());
    assert_eq!((decode(&endless, b""), endless.template()), (None, None));
    assert_eq!(decode(&avro(r#"{"type":"array","items":"null"}"#), b"\xfe\xff\xff\xff\xff\x7f\0"), None);
}

#[test]
fn a_derived_template_fits() {
    for schema in [avro(ORDER_AVSC), proto(ORDER_PROTO)] {
        let json = schema.template().unwrap().replace("{number}", "1").replace("{1..9}", "7");
        let record = decode(&schema, &encode(&schema, &json).unwrap()).unwrap();
        assert_eq!((&record["note"], &record["lines"]), (&json!("{message}"), &json!([{ "count": 7 }])));
    }
}

#[test]
fn the_wire_format_selects_a_nested_message_of_a_registered_file() {
    let schema = compile("a.proto", ORDER_PROTO, Some("Part")).unwrap();
    let mut registry = Registry::default();
    let version = registry.preload("parts-value", &schema).unwrap();
    let bytes = Encoder { schema, id: Some(version.id) }.encode(br#"{"ok":true}"#).unwrap();
    assert_eq!(bytes, [0, 0, 0, 0, 1, 4, 0, 0, 8, 1]);
    let decoder = Decoder { registry: &registry, plain: &[] };
    assert_eq!(decoder.decode(&bytes).unwrap().json, json!({ "ok": true }));
    assert_eq!(decoder.decode(&[0, 0, 0, 0, 2, 0]), Err(DecodeError::UnknownId(2)));
    let serialized =
        Definition { text: registry.serialized(1).unwrap(), ..registry.definition(1).unwrap().clone() };
    assert_eq!(registry.look_up("parts-value", &serialized), Ok(Some(version)));
}

#[test]
fn imports_are_found_only_within_the_allowed_folder() {
    let temporary = tempfile::tempdir().unwrap();
    let root = temporary.path().canonicalize().unwrap();
    let shop = root.join("shop");
    std::fs::create_dir(&shop).unwrap();
    for (name, text) in [
        ("b.proto", "message B {}"),
        ("shop/a.proto", "import 'b.proto'; message A { optional B b = 1; }"),
        ("shop/a.avsc", r#"{"type":"array","items":"shop.Line"}"#),
        ("shop/broken.avsc", "{"),
        ("shop/order.avsc", ORDER_AVSC),
    ] {
        std::fs::write(root.join(name), text).unwrap();
    }
    let load = |name: &str, within| {
        Schema::compile(read_sources(&shop.join(name), SearchPath { folders: &[], within })?, None)
    };
    assert!(matches!(load("a.proto", Some(&shop)), Err(SchemaError::Incomplete { .. })));
    assert!(matches!(load("../b.proto", Some(&shop)), Err(SchemaError::Invalid { .. })));
    let mut registry = Registry::default();
    for name in ["a.proto", "a.avsc"] {
        let schema = load(name, Some(&root)).unwrap();
        assert_eq!(schema.sources().len(), 2);
        registry.preload(name, &schema).unwrap();
    }
    assert_eq!(registry.subjects().collect::<Vec<_>>(), ["a.avsc", "a.proto", "b.proto"]);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, ..Default::default() })]

    #[test]
    fn values_survive_encoding(id: i64, note: String, counts: Vec<i32>) {
        let lines: Value = counts.iter().map(|count| json!({ "count": count })).collect();
        for (schema, key) in [(avro(ORDER_AVSC), "id"), (proto(ORDER_PROTO), "order_id")] {
            let sent = json!({ key: id, "note": note, "lines": lines });
            let read = decode(&schema, &encode(&schema, &sent.to_string()).unwrap()).unwrap();
            prop_assert!([key, "note", "lines"].iter().all(|key| read[key] == sent[key]));
        }
    }

    #[test]
    fn a_damaged_schema_is_refused_or_usable(at in 0..400_usize, cut in 0..12_usize, bytes: Vec<u8>) {
        for (name, text) in [("a.avsc", ORDER_AVSC), ("a.proto", ORDER_PROTO)] {
            let Ok(schema) = compile(name, &[&text[..at], &text[at + cut..]].concat(), None) else { continue };
            decode(&schema, &bytes);
            prop_assert!(Registry::default().preload("a", &schema).is_ok());
        }
    }
}
