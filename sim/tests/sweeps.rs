//! Keeps `cargo slow-tests` within minutes. A test that sweeps over many files or seeds takes a few of them, and all with
//! `FULL_SWEEPS=1`, as in the nightly.

use std::ops::Range;

/// Returns the everyday size of a sweep, or its full size.
pub fn size<T>(everyday: T, full: T) -> T {
    let is_full = std::env::var_os("FULL_SWEEPS").is_some_and(|value| !value.is_empty() && value != "0");
    if is_full { full } else { everyday }
}

/// Returns the draws that an environment variable selects, as a count or a range such as `17..18`.
pub fn draws(variable: &str, everyday: u64, full: u64) -> Range<u64> {
    let Ok(text) = std::env::var(variable) else { return 0..size(everyday, full) };
    let (first, end) = text.split_once("..").unwrap_or(("0", &text));
    first.parse().unwrap()..end.parse().unwrap()
}

/// Returns the first of every `stride` items, or all items in a full sweep.
pub fn one_in<T>(stride: usize, items: impl IntoIterator<Item = T>) -> Vec<T> {
    let taken: Vec<T> = items.into_iter().step_by(size(stride, 1)).collect();
    assert!(!taken.is_empty(), "the sweep has nothing to check");
    taken
}
