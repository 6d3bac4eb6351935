//! Numbers that change too often for a claim of their own for each value.

use crate::spans::{Micros, Span};

/// A number over time, as pairs of a time and the value from then on. It is 0 before the first pair.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Curve(Vec<(Micros, i64)>);

/// An index into the curves of a run. A claim has one in place of a number that keeps changing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
pub struct Count {
    pub(crate) curve: usize,
}

impl Curve {
    /// Counts the items that have started but not ended. Both may be in any order.
    pub fn between(
        started: impl IntoIterator<Item = Micros>,
        ended: impl IntoIterator<Item = Micros>,
    ) -> Curve {
        Curve::sum(started.into_iter().map(|at| (at, 1)).chain(ended.into_iter().map(|at| (at, -1))))
    }

    /// Adds up changes, which may be in any order.
    pub fn sum(changes: impl IntoIterator<Item = (Micros, i64)>) -> Curve {
        let mut changes: Vec<(Micros, i64)> = changes.into_iter().collect();
        changes.sort_by_key(|(at, _)| *at);
        let mut total: i64 = 0;
        Curve::of_values(changes.into_iter().map(|(at, change)| {
            total = total.saturating_add(change);
            (at, total)
        }))
    }

    /// Builds a curve from values in chronological order. Of several at one time, the last one counts.
    pub(crate) fn of_values(values: impl IntoIterator<Item = (Micros, i64)>) -> Curve {
        let mut curve = Curve::default();
        values.into_iter().for_each(|(at, value)| curve.set(at, value));
        curve
    }

    /// Sets the value from `at` on, which is not before any earlier change.
    pub fn set(&mut self, at: Micros, value: i64) {
        self.0.pop_if(|(last, _)| *last == at);
        if self.last().1 != value {
            self.0.push((at, value));
        }
    }

    /// Evaluates a function at `times`, which must include all at which its value changes.
    pub fn sample(times: impl IntoIterator<Item = Micros>, value: impl Fn(Micros) -> i64) -> Curve {
        let mut times: Vec<Micros> = times.into_iter().collect();
        times.sort();
        times.dedup();
        Curve::of_values(times.into_iter().map(|at| (at, value(at))))
    }

    pub fn points(&self) -> &[(Micros, i64)] {
        &self.0
    }

    pub fn times(&self) -> impl Iterator<Item = Micros> {
        self.0.iter().map(|(at, _)| *at)
    }

    pub fn at(&self, at: Micros) -> i64 {
        let known = self.0.partition_point(|(when, _)| *when <= at);
        if known == 0 { 0 } else { self.0[known - 1].1 }
    }

    /// Returns the time of the first change after `at`.
    pub(crate) fn next_change(&self, at: Micros) -> Option<Micros> {
        self.0.get(self.0.partition_point(|(when, _)| *when <= at)).map(|(when, _)| *when)
    }

    pub fn max(&self) -> i64 {
        self.0.iter().map(|(_, value)| *value).max().unwrap_or(0)
    }

    /// Returns the time of the last change, and the final value.
    pub fn last(&self) -> (Micros, i64) {
        self.0.last().copied().unwrap_or_default()
    }

    /// Returns the points that decide the values in `from..to`.
    pub fn during(&self, from: Micros, to: Micros) -> &[(Micros, i64)] {
        let first = self.0.partition_point(|(at, _)| *at <= from).saturating_sub(1);
        &self.0[first..self.0.partition_point(|(at, _)| *at < to).max(first)]
    }

    /// Returns the first time in `from..to` at which the curve is highest.
    pub(crate) fn peak_time(&self, from: Micros, to: Micros) -> Micros {
        let peak = self.during(from, to).iter().min_by_key(|(_, value)| -value);
        peak.map_or(from, |(at, _)| from.max(*at))
    }

    /// Returns the intervals from a value above `high` to the next that is at most `low`, if they last `shortest`.
    /// The two levels keep a sentence from flickering.
    pub(crate) fn episodes(&self, high: i64, low: i64, shortest: Micros) -> Episodes {
        let (mut found, mut since) = (Vec::new(), None);
        for (at, value) in &self.0 {
            match since {
                None if *value > high => since = Some(*at),
                Some(from) if *value <= low => {
                    found.push(Span { from, to: *at, value: () });
                    since = None;
                }
                _ => {}
            }
        }
        found.extend(since.map(|from| Span { from, to: Micros::MAX, value: () }));
        found.retain(|span| span.to - span.from >= shortest);
        Episodes(found)
    }

    /// Returns the intervals in which the value is above 0.
    pub fn positive(&self) -> Episodes {
        self.episodes(0, 0, 0)
    }
}

/// Intervals in chronological order that do not overlap.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Episodes(pub Vec<Span<()>>);

impl Episodes {
    pub fn at(&self, at: Micros) -> Option<&Span<()>> {
        let started = self.0.partition_point(|span| span.from <= at);
        self.0[..started].last().filter(|span| at < span.to)
    }

    pub fn contains(&self, at: Micros) -> bool {
        self.at(at).is_some()
    }

    pub fn starts(&self) -> impl Iterator<Item = Micros> {
        self.0.iter().map(|span| span.from)
    }

    /// Returns the starts and the ends.
    pub fn bounds(&self) -> impl Iterator<Item = Micros> {
        self.0.iter().flat_map(|span| [span.from, span.to])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_episode_lasts_from_the_high_level_to_the_low_one() {
        let curve = Curve::of_values([(1, 3), (2, 9), (3, 4), (4, 12), (6, 1), (8, 9), (8, 0), (9, 7)]);
        let bounds = |shortest| curve.episodes(5, 1, shortest).bounds().collect::<Vec<_>>();
        assert_eq!(bounds(0), [2, 6, 9, Micros::MAX]);
        assert_eq!(bounds(5), [9, Micros::MAX]);
        assert_eq!((curve.peak_time(0, 9), curve.peak_time(5, 9)), (4, 5));
        assert_eq!(curve.during(5, 8), [(4, 12), (6, 1)]);
    }
}
