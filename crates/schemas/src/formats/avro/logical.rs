//! Avro's logical types, in the notation that people use for them.

use prost_reflect::prost_types::Timestamp;
use serde_json::Value;

use super::Type;
use crate::formats::{template, values};

const NANOS_PER_SECOND: i64 = 1_000_000_000;
const NANOS_PER_DAY: i64 = 86_400 * NANOS_PER_SECOND;
/// Decimals are computed in an `i128`, which holds every number of this many digits.
const MAX_DIGITS: usize = 38;

#[derive(Clone, Copy, Debug)]
pub enum Logical {
    Date,
    Time { unit_nanos: i64 },
    Timestamp { unit_nanos: i64 },
    LocalTimestamp { unit_nanos: i64 },
    Decimal { precision: usize, scale: usize },
    Uuid,
}

impl Logical {
    /// Adds the `logicalType` of `json`. The specification says to ignore one that is unknown or invalid.
    pub(super) fn annotate(base: Type, json: &Value) -> Type {
        let number =
            |key: &str| usize::from(json[key].as_u64().and_then(|it| u16::try_from(it).ok()).unwrap_or(0));
        let (precision, scale) = (number("precision"), number("scale"));
        let logical = match (json["logicalType"].as_str().unwrap_or_default(), &base) {
            ("date", Type::Int) => Logical::Date,
            ("time-millis", Type::Int) => Logical::Time { unit_nanos: 1_000_000 },
            ("time-micros", Type::Long) => Logical::Time { unit_nanos: 1000 },
            ("timestamp-millis", Type::Long) => Logical::Timestamp { unit_nanos: 1_000_000 },
            ("timestamp-micros", Type::Long) => Logical::Timestamp { unit_nanos: 1000 },
            ("timestamp-nanos", Type::Long) => Logical::Timestamp { unit_nanos: 1 },
            ("local-timestamp-millis", Type::Long) => Logical::LocalTimestamp { unit_nanos: 1_000_000 },
            ("local-timestamp-micros", Type::Long) => Logical::LocalTimestamp { unit_nanos: 1000 },
            ("local-timestamp-nanos", Type::Long) => Logical::LocalTimestamp { unit_nanos: 1 },
            ("uuid", Type::String | Type::Fixed(16)) => Logical::Uuid,
            ("decimal", Type::Bytes | Type::Fixed(_)) if precision >= scale.max(1) => {
                Logical::Decimal { precision, scale }
            }
            _ => return base,
        };
        Type::Logical(logical, Box::new(base))
    }

    pub fn sample(self) -> &'static str {
        match self {
            Logical::Date => "\"2026-01-01\"",
            Logical::Time { .. } => "\"12:00:00\"",
            Logical::Timestamp { .. } => template::TIMESTAMP,
            Logical::LocalTimestamp { .. } => "\"2026-01-01T00:00:00\"",
            Logical::Decimal { precision, scale } if precision == scale => "0.1",
            Logical::Decimal { .. } => "1",
            Logical::Uuid => template::UUID,
        }
    }

    pub fn describe(self) -> String {
        match self {
            Logical::Decimal { precision, scale } => format!(
                "a decimal with at most {} digits before the point and {scale} after it{}",
                precision.min(MAX_DIGITS).saturating_sub(scale),
                if precision > f64::DIGITS as usize { " (in quotes if it has over 15)" } else { "" }
            ),
            Logical::Uuid => format!("a UUID such as {}", self.sample()),
            _ => format!("an integer or a string such as {}", self.sample()),
        }
    }

    /// Converts a value to the JSON of the `base` type, in which each character of a string is one byte.
    pub(super) fn to_base(self, value: &Value, base: &Type) -> Option<Value> {
        let latin1 = |bytes: &[u8]| bytes.iter().copied().map(char::from).collect::<String>().into();
        match (self, value.as_str()) {
            (Logical::Decimal { precision, scale }, _) => {
                Some(latin1(&twos_complement(unscaled(value, precision, scale)?, base)?))
            }
            (Logical::Uuid, text) => {
                let bytes = uuid_bytes(text?)?;
                Some(if matches!(base, Type::String) { value.clone() } else { latin1(&bytes) })
            }
            (_, None) => value.as_i64().map(Value::from),
            (Logical::Date, Some(text)) => since_epoch(text, NANOS_PER_DAY),
            (Logical::Time { unit_nanos }, Some(text)) => {
                since_epoch(&format!("1970-01-01T{text}Z"), unit_nanos)
            }
            (Logical::Timestamp { unit_nanos }, Some(text)) => since_epoch(text, unit_nanos),
            (Logical::LocalTimestamp { unit_nanos }, Some(text)) => {
                since_epoch(&format!("{text}Z"), unit_nanos)
            }
        }
    }

    /// Returns the text of a UUID or a decimal that is stored as bytes.
    pub fn format(self, bytes: &[u8]) -> Option<String> {
        match self {
            Logical::Uuid => {
                Some([0..4, 4..6, 6..8, 8..10, 10..16].map(|part| values::hex(&bytes[part])).join("-"))
            }
            Logical::Decimal { scale, .. } => {
                let (first, rest) = bytes.split_first()?;
                let append = |number: i128, byte: &u8| number.checked_mul(256)?.checked_add((*byte).into());
                let number = rest.iter().try_fold(i128::from(*first as i8), append)?;
                let mut digits = number.unsigned_abs().to_string();
                digits.insert_str(0, &"0".repeat((scale + 1).saturating_sub(digits.len())));
                if scale > 0 {
                    digits.insert(digits.len() - scale, '.');
                }
                Some(if number < 0 { format!("-{digits}") } else { digits })
            }
            _ => None,
        }
    }
}

/// Returns `None` also for a time that is not a whole number of units.
fn since_epoch(text: &str, unit_nanos: i64) -> Option<Value> {
    let time: Timestamp = text.parse().ok()?;
    let nanos = i128::from(time.seconds) * i128::from(NANOS_PER_SECOND) + i128::from(time.nanos);
    let unit = i128::from(unit_nanos);
    i64::try_from(nanos / unit).ok().filter(|_| nanos % unit == 0).map(Value::from)
}

fn uuid_bytes(text: &str) -> Option<[u8; 16]> {
    let has_form = text.split('-').map(str::len).eq([8, 4, 4, 4, 12]) && !text.starts_with('+');
    u128::from_str_radix(&text.replace('-', ""), 16).ok().filter(|_| has_form).map(u128::to_be_bytes)
}

fn unscaled(value: &Value, precision: usize, scale: usize) -> Option<i128> {
    // The JSON parser may have rounded a longer number.
    let is_exact =
        |text: &String| text.replace(['-', '.'], "").trim_matches('0').len() <= f64::DIGITS as usize;
    let text = match value {
        Value::String(text) => text.clone(),
        Value::Number(number) if number.is_f64() => Some(number.as_f64()?.to_string()).filter(is_exact)?,
        Value::Number(number) => number.to_string(),
        _ => return None,
    };
    let (whole, fraction) = text.split_once('.').unwrap_or((&text, ""));
    let fraction = fraction.trim_end_matches('0');
    if fraction.len() > scale || !whole.ends_with(|c: char| c.is_ascii_digit()) {
        return None;
    }
    let number: i128 = format!("{whole}{fraction:0<scale$}").parse().ok()?;
    (number.unsigned_abs().to_string().len() <= precision.min(MAX_DIGITS)).then_some(number)
}

fn twos_complement(number: i128, base: &Type) -> Option<Vec<u8>> {
    let sign_bits = number.leading_zeros().max(number.leading_ones());
    let shortest = &number.to_be_bytes()[(sign_bits as usize - 1) / 8..];
    let size = if let Type::Fixed(size) = base { *size } else { shortest.len() };
    let mut bytes = vec![if number < 0 { 0xff } else { 0 }; size.checked_sub(shortest.len())?];
    bytes.extend(shortest);
    Some(bytes)
}
