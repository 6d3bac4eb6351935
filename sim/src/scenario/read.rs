//! Converts the values of a file to typed values. The schema check runs first and gives the best messages. A
//! value that still does not fit yields a diagnostic, never a panic.

use super::shape::Shape;
use super::tree::Tree;
use super::units::{self, Duration, DurationRange};
use crate::problem::Problem;

impl Tree {
    /// Returns the value of a required key.
    pub(super) fn need(&self, key: &str) -> Result<&Tree, Problem> {
        let missing =
            || Problem::new(self.span.start..self.span.start + 1, format!("this object needs the key \"{key}\""));
        self.field(key).ok_or_else(missing)
    }

    /// Parses the value of an optional key.
    pub(super) fn maybe<'t, T>(
        &'t self,
        key: &str,
        read: impl FnOnce(&'t Tree) -> Result<T, Problem>,
    ) -> Result<Option<T>, Problem> {
        self.field(key).map(read).transpose()
    }
}

pub(super) fn text(tree: &Tree) -> Result<&str, Problem> {
    tree.text().ok_or_else(|| Shape::Text.refuse(tree))
}

pub(super) fn string(tree: &Tree) -> Result<String, Problem> {
    text(tree).map(str::to_owned)
}

/// Parses a string that is sent in requests. Kafka's protocol allows 32,767 bytes, and clients derive longer
/// names from some strings.
pub(super) fn sendable(tree: &Tree) -> Result<String, Problem> {
    const MOST: usize = 32_700;
    let text = super::values::scalar_of(tree);
    if text.len() <= MOST {
        return Ok(text);
    }
    let why = format!("found a string of {} bytes, expected at most {MOST}", text.len());
    Err(Problem::new(tree.span.clone(), why).help("shorten it: Kafka's protocol limits the length of strings"))
}

/// Parses an integer that fits in `T`.
pub(super) fn whole<T: TryFrom<i64>>(tree: &Tree) -> Result<T, Problem> {
    let number = tree.integer().and_then(|n| T::try_from(n).ok());
    number.ok_or_else(|| Shape::Int(0, i64::MAX).refuse(tree))
}

pub(super) fn duration(tree: &Tree) -> Result<Duration, Problem> {
    with_unit(tree, Shape::Duration, units::duration)
}

/// Parses a duration or a range of durations.
pub(super) fn durations(tree: &Tree) -> Result<DurationRange, Problem> {
    with_unit(tree, Shape::DurationRange, units::duration_range)
}

/// Parses a rate, in events per second.
pub(super) fn rate(tree: &Tree) -> Result<f64, Problem> {
    with_unit(tree, Shape::Rate, units::rate)
}

/// Parses a bandwidth, in bytes per second.
pub(super) fn bandwidth(tree: &Tree) -> Result<u64, Problem> {
    with_unit(tree, Shape::Bandwidth, units::bandwidth)
}

/// Parses a size in bytes, with or without a unit.
pub(super) fn size(tree: &Tree) -> Result<u64, Problem> {
    match tree.integer() {
        Some(_) => whole(tree),
        None => with_unit(tree, Shape::Size, units::size),
    }
}

/// Parses a fraction from 0 to 1.
pub(super) fn share(tree: &Tree) -> Result<f64, Problem> {
    let share = tree.number().and_then(|n| n.parse().ok());
    share.ok_or_else(|| Shape::Share.refuse(tree))
}

fn with_unit<T>(tree: &Tree, shape: Shape, read: impl FnOnce(&str) -> Option<T>) -> Result<T, Problem> {
    tree.text().and_then(read).ok_or_else(|| shape.refuse(tree))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::tree::parse;

    #[test]
    fn what_does_not_fit_is_told_with_its_place() {
        let tree = parse(r#"{ "count": 300, "span": "10 s", "size": -1, "name": 7 }"#).unwrap();
        assert_eq!(whole::<u32>(tree.need("count").unwrap()), Ok(300));
        assert_eq!(tree.maybe("absent", duration), Ok(None));
        let refused = [
            (whole::<u8>(tree.need("count").unwrap()).err(), "300"),
            (duration(tree.need("span").unwrap()).err(), "\"10 s\""),
            (size(tree.need("size").unwrap()).err(), "-1"),
            (text(tree.need("name").unwrap()).err(), "7"),
        ];
        for (problem, found) in refused {
            let problem = problem.unwrap();
            assert!(problem.text.contains(found) && !problem.span.is_empty(), "{problem:?}");
        }
        assert!(tree.need("absent").unwrap_err().text.contains("\"absent\""));
    }
}
