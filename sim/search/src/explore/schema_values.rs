//! Generates random values for the keys of a scenario file from its schema.
//!
//! For most keys the schema is enough: one of the allowed strings, a number within its bounds, or an object
//! with some of its keys. New keys of the format are thus covered automatically. Names and sensible ranges
//! depend on the context, and come from a [`ValueSource`].

use scenario::format::SCENARIO;
use scenario::schema::{Field, Object, ObjectId, Schema};
use serde_json::{Map, Value, json};

use super::rng::GeneratorRng;

/// The decision for one key of an object.
pub enum Choice {
    /// Use this value.
    Fixed(Value),
    /// Omit the key.
    Omit,
    /// Generate any value that the schema allows.
    Any,
}

/// Supplies the values that depend on the context, such as names.
pub trait ValueSource {
    /// Decides on a key of an object. `earlier_keys` are the object's keys generated so far.
    fn choose(&mut self, object: ObjectId, key: &str, earlier_keys: &Map<String, Value>) -> Choice;
    fn rng(&mut self) -> &mut GeneratorRng;
}

/// Generates an object with its required keys and some optional ones. Returns `None` if a required key cannot
/// be generated.
pub fn object(source: &mut dyn ValueSource, object: &Object) -> Option<Value> {
    let mut drawn = Map::new();
    for field in object.fields {
        let value = match source.choose(object.id, field.name, &drawn) {
            Choice::Fixed(value) => Some(value),
            Choice::Omit => None,
            Choice::Any if field.required || source.rng().one_in(4) => value(source, field),
            Choice::Any => None,
        };
        match value {
            Some(value) => drop(drawn.insert(field.name.to_owned(), value)),
            None if field.required => return None,
            None => {}
        }
    }
    Some(Value::Object(drawn))
}

/// Generates a value for a field.
pub fn value(source: &mut dyn ValueSource, field: &Field) -> Option<Value> {
    from_schema(source, &field.schema)
}

fn from_schema(source: &mut dyn ValueSource, shape: &Schema) -> Option<Value> {
    let rng = source.rng();
    match shape {
        Schema::Bool => Some(json!(rng.one_in(2))),
        Schema::Int(low, high) => Some(json!(rng.log_uniform(*low, (*high).min(low.saturating_add(100))))),
        Schema::Number => Some(json!(rng.log_uniform(0, 100))),
        Schema::Share => Some(json!(rng.log_uniform(1, 50) as f64 / 1e3)),
        Schema::Duration => Some(json!(duration(rng, 10, 10_000))),
        Schema::DurationRange => Some(json!(duration_range(rng, 10, 10_000))),
        Schema::Rate => Some(json!(format!("{}/s", rng.log_uniform(5, 100)))),
        Schema::Size => Some(json!(rng.log_uniform(10, 5_000))),
        Schema::Bandwidth => Some(json!(format!("{}KiB/s", rng.log_uniform(200, 20_000)))),
        Schema::Words(all) => Some(json!(rng.pick(all))),
        Schema::List(inner) => {
            let count = 1 + rng.below(2);
            (0..count).map(|_| from_schema(source, inner)).collect::<Option<Vec<Value>>>().map(Value::Array)
        }
        Schema::Pair(inner) => Some(json!([from_schema(source, inner)?, from_schema(source, inner)?])),
        Schema::Object(inner) => self::object(source, inner),
        Schema::Either(shapes, _) => {
            let order: Vec<usize> = (0..shapes.len()).collect();
            let order = rng.shuffled(&order);
            order.into_iter().find_map(|index| from_schema(source, &shapes[index]))
        }
        // The schema does not say which values would be meaningful.
        Schema::Text | Schema::NameOrId | Schema::Scalar | Schema::Json | Schema::Map(_) => None,
    }
}

/// Generates a duration from `low` to `high` milliseconds.
pub fn duration(rng: &mut GeneratorRng, low: i64, high: i64) -> String {
    format!("{}ms", rng.log_uniform(low, high))
}

/// Generates a range of durations within `low` to `high` milliseconds.
pub(crate) fn duration_range(rng: &mut GeneratorRng, low: i64, high: i64) -> String {
    let (one, two) = (rng.log_uniform(low, high), rng.log_uniform(low, high));
    format!("{}ms..{}ms", one.min(two), one.max(two))
}

/// Returns the object schema inside a schema, looking through lists, maps and alternatives.
pub(crate) fn inner_object(shape: &'static Schema) -> Option<&'static Object> {
    match shape {
        Schema::Object(object) => Some(object),
        Schema::List(inner) | Schema::Pair(inner) | Schema::Map(inner) => inner_object(inner),
        Schema::Either(shapes, _) => shapes.iter().find_map(inner_object),
        _ => None,
    }
}

/// Returns the object schema of a key. Panics if the format has no such key.
pub(crate) fn object_schema(parent: &'static Object, key: &str) -> &'static Object {
    let field = parent.fields.iter().find(|field| field.name == key);
    field
        .and_then(|field| inner_object(&field.schema))
        .unwrap_or_else(|| panic!("{} has no object {key}", parent.name))
}

/// Returns the schema of a whole scenario file.
pub fn scenario() -> &'static Object {
    match SCENARIO {
        Schema::Object(object) => object,
        _ => unreachable!("the schema of a scenario is an object"),
    }
}
