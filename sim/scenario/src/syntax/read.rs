//! Converts the values of a file to typed values. The schema check runs first and gives the best messages. A
//! value that still does not fit yields a diagnostic, never a panic.

use super::schema::Schema;
use super::tree::{Kind, Tree};
use crate::diagnostic::Diagnostic;
use crate::units::{self, Duration, DurationRange};

pub(crate) fn scalar_to_string(tree: &Tree) -> String {
    match &tree.kind {
        Kind::Text(t) | Kind::Number(t) => t.clone(),
        Kind::Bool(b) => b.to_string(),
        _ => String::new(),
    }
}

impl Tree {
    /// Returns the value of a required key.
    pub fn required(&self, key: &str) -> Result<&Tree, Diagnostic> {
        let missing = || self.error_at_start(format!("this object needs the key \"{key}\""));
        self.field(key).ok_or_else(missing)
    }

    /// Parses the value of an optional key.
    pub fn optional<'t, T>(
        &'t self,
        key: &str,
        read: impl FnOnce(&'t Tree) -> Result<T, Diagnostic>,
    ) -> Result<Option<T>, Diagnostic> {
        self.field(key).map(read).transpose()
    }
}

pub fn text(tree: &Tree) -> Result<&str, Diagnostic> {
    tree.text().ok_or_else(|| Schema::Text.mismatch(tree))
}

pub fn string(tree: &Tree) -> Result<String, Diagnostic> {
    text(tree).map(str::to_owned)
}

/// Parses a string that is sent in requests. Kafka's protocol allows 32,767 bytes, and clients derive longer
/// names from some strings.
pub(crate) fn protocol_string(tree: &Tree) -> Result<String, Diagnostic> {
    const MAX_BYTES: usize = 32_700;
    let text = scalar_to_string(tree);
    if text.len() <= MAX_BYTES {
        return Ok(text);
    }
    let message = format!("found a string of {} bytes, expected at most {MAX_BYTES}", text.len());
    Err(tree.error(message).help("shorten it: Kafka's protocol limits the length of strings"))
}

/// Parses an integer that fits in `T`.
pub(crate) fn integer<T: TryFrom<i64>>(tree: &Tree) -> Result<T, Diagnostic> {
    let number = tree.integer().and_then(|n| T::try_from(n).ok());
    number.ok_or_else(|| Schema::Int(0, i64::MAX).mismatch(tree))
}

pub fn duration(tree: &Tree) -> Result<Duration, Diagnostic> {
    with_unit(tree, Schema::Duration, units::duration)
}

/// Parses a duration or a range of durations.
pub(crate) fn duration_range(tree: &Tree) -> Result<DurationRange, Diagnostic> {
    with_unit(tree, Schema::DurationRange, units::duration_range)
}

/// Parses a rate, in events per second.
pub(crate) fn rate(tree: &Tree) -> Result<f64, Diagnostic> {
    with_unit(tree, Schema::Rate, units::rate)
}

/// Parses a bandwidth, in bytes per second.
pub(crate) fn bandwidth(tree: &Tree) -> Result<u64, Diagnostic> {
    with_unit(tree, Schema::Bandwidth, units::bandwidth)
}

/// Parses a size in bytes, with or without a unit.
pub(crate) fn size(tree: &Tree) -> Result<u64, Diagnostic> {
    match tree.integer() {
        Some(_) => integer(tree),
        None => with_unit(tree, Schema::Size, units::size),
    }
}

/// Parses a fraction from 0 to 1.
pub(crate) fn share(tree: &Tree) -> Result<f64, Diagnostic> {
    let share = tree.number().and_then(|n| n.parse().ok());
    share.ok_or_else(|| Schema::Share.mismatch(tree))
}

/// Parses the name of one of `all`.
pub fn one_of<T: Copy>(tree: &Tree, all: &[T], name: fn(T) -> &'static str) -> Result<T, Diagnostic> {
    all.iter().copied().find(|value| tree.text() == Some(name(*value))).ok_or_else(|| {
        let names: Vec<&str> = all.iter().map(|value| name(*value)).collect();
        let message = format!("found {}, expected one of {}", tree.describe(), names.join(", "));
        tree.error(message)
    })
}

fn with_unit<T>(tree: &Tree, schema: Schema, read: impl FnOnce(&str) -> Option<T>) -> Result<T, Diagnostic> {
    tree.text().and_then(read).ok_or_else(|| schema.mismatch(tree))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::syntax::tree::parse;

    #[test]
    fn too_long_a_duration_gets_the_maximum_as_help() {
        let read = |text: &str| duration_range(&parse(&format!("{text:?}")).unwrap());
        let has_maximum = |text: &str| format!("{:?}", read(text).unwrap_err()).contains("104d");

        assert!(read("104d").is_ok());
        assert!(["105d", "3000h", "1s..200d"].into_iter().all(has_maximum));
        assert!(!["200", "200days", "5s..1s"].into_iter().any(has_maximum));
    }

    #[test]
    fn mismatched_value_is_reported_with_its_span() {
        let tree = parse(r#"{ "count": 300, "span": "10 s", "size": -1, "name": 7 }"#).unwrap();
        assert_eq!(integer::<u32>(tree.required("count").unwrap()), Ok(300));
        assert_eq!(tree.optional("absent", duration), Ok(None));
        let refused = [
            (integer::<u8>(tree.required("count").unwrap()).err(), "300"),
            (duration(tree.required("span").unwrap()).err(), "\"10 s\""),
            (size(tree.required("size").unwrap()).err(), "-1"),
            (text(tree.required("name").unwrap()).err(), "7"),
        ];
        for (diagnostic, found) in refused {
            let diagnostic = diagnostic.unwrap();
            assert!(diagnostic.text.contains(found) && !diagnostic.span.is_empty(), "{diagnostic:?}");
        }
        assert!(tree.required("absent").unwrap_err().text.contains("\"absent\""));
    }
}
