//! Keeps `cargo slow-tests` within minutes. A test that sweeps over many files or seeds takes a few of them, and all with
//! `FULL_SWEEPS=1`, as in the nightly.

/// Returns the everyday size of a sweep, or its full size.
pub fn size<T>(everyday: T, full: T) -> T {
    let is_full = std::env::var_os("FULL_SWEEPS").is_some_and(|value| !value.is_empty() && value != "0");
    if is_full { full } else { everyday }
}

/// Returns the first of every `stride` items, or all items in a full sweep.
pub fn one_in<T>(stride: usize, items: impl IntoIterator<Item = T>) -> Vec<T> {
    let taken: Vec<T> = items.into_iter().step_by(size(stride, 1)).collect();
    assert!(!taken.is_empty(), "the sweep has nothing to check");
    taken
}
