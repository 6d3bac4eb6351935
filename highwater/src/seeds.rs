//! The seeds of a test that names none. The variables and the note are those of `#[madsim::test]`.

use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::{Error, ErrorKind, source};

const FIRST_SEED: &str = "MADSIM_TEST_SEED";
const SEED_COUNT: &str = "MADSIM_TEST_NUM";

/// Returns the seeds that the variables ask for. There is at least one.
pub(crate) fn from_environment() -> Result<RangeInclusive<u64>, Error> {
    let first = read(FIRST_SEED, 0..=u64::MAX)?.unwrap_or_else(source::random_seed);
    let seeds_left = (u64::MAX - first).saturating_add(1);
    let count = read(SEED_COUNT, 1..=seeds_left)?.unwrap_or(1);
    Ok(first..=first + (count - 1))
}

fn read(variable: &str, allowed: RangeInclusive<u64>) -> Result<Option<u64>, Error> {
    let Some(value) = std::env::var_os(variable) else { return Ok(None) };
    match value.to_string_lossy().parse::<u64>() {
        Ok(number) if allowed.contains(&number) => Ok(Some(number)),
        _ => {
            let expected = format!("an integer from {} to {}", allowed.start(), allowed.end());
            let help = "correct the environment variable, or unset it";
            let message = format!("error: {variable} is {value:?}, expected {expected}\n  = help: {help}");
            Err(Error::new(ErrorKind::Invalid, message))
        }
    }
}

/// The line that repeats a run. It prints itself if a panic drops it before it was shown, so that the seed is also
/// known when a test's own assertion about a report fails.
pub(crate) struct SeedNote {
    seed: u64,
    is_shown: AtomicBool,
}

impl SeedNote {
    pub(crate) fn new(seed: u64) -> SeedNote {
        SeedNote { seed, is_shown: AtomicBool::new(false) }
    }

    /// Returns the line, for the caller to show. Scripts look for madsim's very words.
    pub(crate) fn show(&self) -> String {
        self.is_shown.store(true, Ordering::Relaxed);
        format!("note: run with `{FIRST_SEED}={}` environment variable to reproduce this error", self.seed)
    }
}

impl Drop for SeedNote {
    fn drop(&mut self) {
        if std::thread::panicking() && !self.is_shown.load(Ordering::Relaxed) {
            eprintln!("{}", self.show());
        }
    }
}
