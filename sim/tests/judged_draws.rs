//! Chooses the draws that a judge examines.

use std::ops::Range;

/// Returns the draws that an environment variable selects, as a count or a range such as `17..18`.
pub fn selected(variable: &str, everyday: u64, full: u64) -> Range<u64> {
    let Some(value) = std::env::var_os(variable) else { return 0..crate::sweeps::size(everyday, full) };
    let text = value.to_str().unwrap();
    let (first, end) = text.split_once("..").unwrap_or(("0", text));
    first.parse().unwrap()..end.parse().unwrap()
}
