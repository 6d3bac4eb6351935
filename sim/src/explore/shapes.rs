//! Draws what may stand in a place of a scenario file from the tables by which files are checked.
//!
//! A key's shape says enough for most: a word out of its words, a number within its bounds, an object with some of its
//! keys. So a key that the format gets is drawn from then on. Names mean something else in each place: [`Words`] knows
//! them, and what is out of proportion there.

use serde_json::{Map, Value, json};

use super::dice::Dice;
use crate::scenario::format::SCENARIO;
use crate::scenario::shape::{Field, Object, ObjectId, Shape};

/// What is drawn for a key of an object.
pub enum Word {
    /// This.
    Is(Value),
    /// Nothing: it stays away.
    Away,
    /// Whatever its shape allows.
    Any,
}

/// Knows what names and numbers mean.
pub trait Words {
    /// What may stand there; `so_far` are the object's keys before it.
    fn word(&mut self, object: ObjectId, key: &str, so_far: &Map<String, Value>) -> Word;
    /// Where chance comes from.
    fn dice(&mut self) -> &mut Dice;
}

/// An object with the keys that it needs and some of the others; `None` if something that it needs cannot be drawn.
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

/// A value for a key.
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
        // Nothing says what would mean something there.
        Shape::Text | Shape::Scalar | Shape::Json | Shape::Map(_) => None,
    }
}

/// A duration between so many milliseconds.
pub fn duration(dice: &mut Dice, low: i64, high: i64) -> String {
    format!("{}ms", dice.scale(low, high))
}

/// A range of durations between so many milliseconds.
pub fn durations(dice: &mut Dice, low: i64, high: i64) -> String {
    let (one, two) = (dice.scale(low, high), dice.scale(low, high));
    format!("{}ms..{}ms", one.min(two), one.max(two))
}

/// The object behind a key of an object's table, whatever it is a list, a map or a choice of.
pub fn inside(shape: &'static Shape) -> Option<&'static Object> {
    match shape {
        Shape::Object(object) => Some(object),
        Shape::List(inner) | Shape::Pair(inner) | Shape::Map(inner) => inside(inner),
        Shape::Either(shapes, _) => shapes.iter().find_map(inside),
        _ => None,
    }
}

/// The table of what stands behind a key that the format has.
pub fn table(of: &'static Object, key: &str) -> &'static Object {
    let field = of.fields.iter().find(|field| field.name == key);
    field.and_then(|field| inside(&field.shape)).unwrap_or_else(|| panic!("{} has no object {key}", of.name))
}

/// The table of a whole file.
pub fn scenario() -> &'static Object {
    match SCENARIO {
        Shape::Object(object) => object,
        _ => unreachable!("a scenario is an object"),
    }
}
