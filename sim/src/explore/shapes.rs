//! Generates random values for the keys of a scenario file from its schema.
//!
//! For most keys the schema is enough: one of the allowed strings, a number within its bounds, or an object
//! with some of its keys. New keys of the format are thus covered automatically. Names and sensible ranges
//! depend on the context, and come from a [`ValueSource`].

use serde_json::{Map, Value, json};

use super::dice::Dice;
use crate::scenario::format::SCENARIO;
use crate::scenario::shape::{Field, Object, ObjectId, Shape};

/// The decision for one key of an object.
pub enum Word {
    /// Use this value.
    Is(Value),
    /// Omit the key.
    Away,
    /// Generate any value that the schema allows.
    Any,
}

/// Supplies the values that depend on the context, such as names.
pub trait Words {
    /// Decides on a key of an object. `earlier_keys` are the object's keys generated so far.
    fn word(&mut self, object: ObjectId, key: &str, so_far: &Map<String, Value>) -> Word;
    fn dice(&mut self) -> &mut Dice;
}

/// Generates an object with its required keys and some optional ones. Returns `None` if a required key cannot
/// be generated.
pub fn object(words: &mut dyn Words, object: &Object) -> Option<Value> {
    let mut drawn = Map::new();
    for field in object.fields {
        let value = match words.word(object.id, field.name, &drawn) {
            Word::Is(value) => Some(value),
            Word::Away => None,
            Word::Any if field.required || words.dice().one_in(4) => value(words, field),
            Word::Any => None,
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
pub fn value(words: &mut dyn Words, field: &Field) -> Option<Value> {
    of(words, &field.shape)
}

fn of(words: &mut dyn Words, shape: &Shape) -> Option<Value> {
    let dice = words.dice();
    match shape {
        Shape::Bool => Some(json!(dice.one_in(2))),
        Shape::Int(low, high) => Some(json!(dice.scale(*low, (*high).min(low.saturating_add(100))))),
        Shape::Number => Some(json!(dice.scale(0, 100))),
        Shape::Share => Some(json!(dice.scale(1, 50) as f64 / 1e3)),
        Shape::Duration => Some(json!(duration(dice, 10, 10_000))),
        Shape::DurationRange => Some(json!(durations(dice, 10, 10_000))),
        Shape::Rate => Some(json!(format!("{}/s", dice.scale(5, 100)))),
        Shape::Size => Some(json!(dice.scale(10, 5_000))),
        Shape::Bandwidth => Some(json!(format!("{}KiB/s", dice.scale(200, 20_000)))),
        Shape::Words(all) => Some(json!(dice.pick(all))),
        Shape::List(inner) => {
            let count = 1 + dice.below(2);
            (0..count).map(|_| of(words, inner)).collect::<Option<Vec<Value>>>().map(Value::Array)
        }
        Shape::Pair(inner) => Some(json!([of(words, inner)?, of(words, inner)?])),
        Shape::Object(inner) => self::object(words, inner),
        Shape::Either(shapes, _) => {
            let order: Vec<usize> = (0..shapes.len()).collect();
            let order = dice.shuffled(&order);
            order.into_iter().find_map(|one| of(words, &shapes[one]))
        }
        // The schema does not say which values would be meaningful.
        Shape::Text | Shape::Scalar | Shape::Json | Shape::Map(_) => None,
    }
}

/// Generates a duration from `low` to `high` milliseconds.
pub fn duration(dice: &mut Dice, low: i64, high: i64) -> String {
    format!("{}ms", dice.scale(low, high))
}

/// Generates a range of durations within `low` to `high` milliseconds.
pub fn durations(dice: &mut Dice, low: i64, high: i64) -> String {
    let (one, two) = (dice.scale(low, high), dice.scale(low, high));
    format!("{}ms..{}ms", one.min(two), one.max(two))
}

/// Returns the object schema inside a schema, looking through lists, maps and alternatives.
pub fn inside(shape: &'static Shape) -> Option<&'static Object> {
    match shape {
        Shape::Object(object) => Some(object),
        Shape::List(inner) | Shape::Pair(inner) | Shape::Map(inner) => inside(inner),
        Shape::Either(shapes, _) => shapes.iter().find_map(inside),
        _ => None,
    }
}

/// Returns the object schema of a key. Panics if the format has no such key.
pub fn table(of: &'static Object, key: &str) -> &'static Object {
    let field = of.fields.iter().find(|field| field.name == key);
    field.and_then(|field| inside(&field.shape)).unwrap_or_else(|| panic!("{} has no object {key}", of.name))
}

/// Returns the schema of a whole scenario file.
pub fn scenario() -> &'static Object {
    match SCENARIO {
        Shape::Object(object) => object,
        _ => unreachable!("the schema of a scenario is an object"),
    }
}
