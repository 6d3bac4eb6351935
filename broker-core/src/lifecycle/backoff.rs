//! Exponential backoff with jitter (`ExponentialBackoff`).

use rand_core::Rng as _;
use wire::sans_io::Nanos;

use crate::Rng;

/// Returns 100 ms, doubled for each failure and capped at `max`, with ±2 % jitter.
pub(super) fn after_failures(failures: u32, max: Nanos, rng: &mut Rng) -> Nanos {
    let initial = Nanos::from_millis(100).0;
    let backoff = initial.saturating_mul(1 << failures.min(30)).min(max.0.max(initial));
    // A factor between 0.98 and 1.02, in millionths.
    let factor = 980_000 + u64::from(rng.next_u32()) % 40_001;
    Nanos((u128::from(backoff) * u128::from(factor) / 1_000_000) as u64)
}
