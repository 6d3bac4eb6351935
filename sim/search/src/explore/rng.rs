//! Random number generation for scenarios, with a separate stream for each purpose.

use scenario::Duration;
use world::rng::{SimRng, derive};

/// A seeded random stream with the distributions that the generator needs.
#[derive(Clone, Debug)]
pub struct GeneratorRng(SimRng);

impl GeneratorRng {
    /// Returns a seed's stream for one purpose. Draws from one stream do not affect the others.
    pub(crate) fn for_purpose(seed: u64, purpose: &str) -> GeneratorRng {
        GeneratorRng(derive(seed, &format!("explore/{purpose}")))
    }

    /// Returns a number in `0..bound`. `bound` must not be 0.
    pub fn below(&mut self, bound: usize) -> usize {
        self.0.below(bound as u64) as usize
    }

    /// Returns true with probability `1 / cases`.
    pub(crate) fn one_in(&mut self, cases: usize) -> bool {
        self.below(cases) == 0
    }

    /// Returns a random element of a non-empty slice.
    pub(crate) fn pick<'a, T>(&mut self, all: &'a [T]) -> &'a T {
        &all[self.below(all.len())]
    }

    /// Returns a random element by weight. At least one weight must be non-zero.
    pub(crate) fn weighted<'a, T>(&mut self, all: &'a [(usize, T)]) -> &'a T {
        let mut left = self.below(all.iter().map(|(weight, _)| weight).sum());
        for (weight, item) in all {
            if left < *weight {
                return item;
            }
            left -= weight;
        }
        unreachable!("the random number is below the sum of the weights")
    }

    /// Returns a uniformly distributed number in `low..=high`.
    pub fn between(&mut self, low: i64, high: i64) -> i64 {
        low + self.0.below(high.abs_diff(low).saturating_add(1)) as i64
    }

    /// Returns a number in `low..=high`, with each order of magnitude equally likely.
    pub(crate) fn log_uniform(&mut self, low: i64, high: i64) -> i64 {
        if low <= 0 {
            return if high <= 0 || self.one_in(4) { low } else { self.log_uniform(1, high) };
        }
        let doublings = (high / low).max(1).ilog2() as usize;
        let from = low << self.below(doublings + 1);
        (from + self.0.below(from as u64) as i64).min(high)
    }

    /// Returns a duration of whole milliseconds, distributed like [`GeneratorRng::log_uniform`].
    pub(crate) fn duration(&mut self, low_ms: i64, high_ms: i64) -> Duration {
        Duration::from_millis(self.log_uniform(low_ms, high_ms) as u64)
    }

    /// Returns a shuffled copy of a slice.
    pub(crate) fn shuffled<T: Clone>(&mut self, all: &[T]) -> Vec<T> {
        let mut all = all.to_vec();
        for end in (1..all.len()).rev() {
            all.swap(end, self.below(end + 1));
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_stay_within_their_bounds_and_reach_them() {
        let mut rng = GeneratorRng::for_purpose(1, "test");
        let drawn: Vec<i64> = (0..4_000).map(|_| rng.log_uniform(3, 1_000)).collect();
        assert!(drawn.iter().all(|n| (3..=1_000).contains(n)));
        assert!(drawn.contains(&3) && drawn.iter().any(|n| *n > 900));
        assert!(
            drawn.iter().filter(|n| **n < 30).count() > 1_000,
            "small values are as likely as large ones"
        );
        assert!((0..100).all(|_| (-1..=2).contains(&rng.log_uniform(-1, 2))));
        assert_eq!((rng.log_uniform(5, 5), rng.between(7, 7)), (5, 7));
        let mut seen = [0; 3];
        (0..300).for_each(|_| seen[*rng.weighted(&[(1, 0), (0, 1), (3, 2)])] += 1);
        assert!(seen[1] == 0 && seen[0] > 30 && seen[2] > 150, "{seen:?}");
    }
}
