//! The latencies of a client's acknowledged messages.

use std::collections::{BTreeMap, VecDeque};

use hdrhistogram::Histogram;

/// Latencies are recorded from one microsecond to one hour of virtual time, with three significant digits.
const MAX_LATENCY_US: u64 = 3_600_000_000;
/// This many samples are kept whatever their age, for the window of a step that is added during the run.
const MIN_SAMPLES: usize = 1 << 16;

/// A histogram of all latencies, and the recent samples for windows.
#[derive(Clone, Debug)]
pub(crate) struct Latencies {
    histogram: Histogram<u64>,
    recent: VecDeque<Sample>,
    /// The number of samples that have left `recent`, and the time of the last one.
    dropped: usize,
    dropped_until: Option<u64>,
}

/// The latency of messages that were due together and sent in one batch.
#[derive(Clone, Copy, Debug)]
struct Sample {
    at: u64,
    us: u32,
    count: u32,
}

impl Default for Latencies {
    fn default() -> Latencies {
        // Let the histogram grow on demand: most clients record no latencies, and the range of one hour takes
        // 180 KB.
        let histogram = Histogram::new(3).expect("three significant digits are a valid precision");
        Latencies { histogram, recent: VecDeque::new(), dropped: 0, dropped_until: None }
    }
}

impl Latencies {
    /// Records the latency `ns` of `count` messages, and keeps the samples of the last `keep` nanoseconds.
    #[inline]
    pub fn add(&mut self, at: u64, ns: u64, count: u64, keep: u64) {
        while self.recent.len() >= MIN_SAMPLES && self.recent[0].at < at.saturating_sub(keep) {
            self.dropped_until = self.recent.pop_front().map(|sample| sample.at);
            self.dropped += 1;
        }

        let us = (ns / 1_000).clamp(1, MAX_LATENCY_US);
        self.histogram.record_n(us, count).expect("the histogram resizes automatically");
        self.recent.push_back(Sample { at, us: us as u32, count: u32::try_from(count).unwrap_or(u32::MAX) });
    }

    /// Returns a quantile of the whole run in milliseconds, where 1.0 is the maximum.
    pub fn quantile_ms(&self, quantile: f64) -> Option<f64> {
        let us =
            if quantile >= 1.0 { self.histogram.max() } else { self.histogram.value_at_quantile(quantile) };
        (!self.histogram.is_empty()).then_some(us as f64 / 1e3)
    }
}

/// The latencies of a sliding window or of the whole run, in order of size.
///
/// A quantile moves little from one acknowledgement to the next. So a cursor stays at the last answer, and the next
/// answer is found from there.
#[derive(Clone, Debug, Default)]
pub(crate) struct RankedLatencies {
    /// The number of messages with each latency, in microseconds.
    counts: BTreeMap<u32, u64>,
    total: u64,
    cursor: u32,
    /// The number of messages with a latency below `cursor`, and with exactly that latency.
    below: u64,
    at_cursor: u64,
    window: VecDeque<Sample>,
    /// The number of the client's samples that have been read.
    read: Option<usize>,
}

impl RankedLatencies {
    /// Takes the new samples, and drops those before `from`. Returns false if some of the window are no longer kept.
    pub fn update(&mut self, source: &Latencies, from: Option<u64>) -> bool {
        let first_new = match self.read.and_then(|read| read.checked_sub(source.dropped)) {
            Some(index) => index,
            None if from.is_some() && from <= source.dropped_until => return false,
            None => self.restart(source, from),
        };
        self.read = Some(source.dropped + source.recent.len());

        for sample in source.recent.range(first_new..) {
            if from.is_some() {
                self.window.push_back(*sample);
                self.insert(sample.us, sample.count.into());
            } else {
                // This bounds the memory, and gives the same figure as the report.
                self.insert(
                    source.histogram.highest_equivalent(sample.us.into()) as u32,
                    sample.count.into(),
                );
            }
        }
        while let Some(oldest) = self.window.front().copied().filter(|oldest| Some(oldest.at) < from) {
            self.window.pop_front();
            self.remove(oldest.us, oldest.count.into());
        }
        true
    }

    /// Forgets everything. Returns the index of the first recent sample that has yet to be read.
    fn restart(&mut self, source: &Latencies, from: Option<u64>) -> usize {
        *self = RankedLatencies::default();
        if let Some(from) = from {
            return source.recent.partition_point(|sample| sample.at < from);
        }
        for value in source.histogram.iter_recorded() {
            self.insert(value.value_iterated_to() as u32, value.count_at_value());
        }
        source.recent.len()
    }

    fn insert(&mut self, us: u32, count: u64) {
        *self.counts.entry(us).or_default() += count;
        self.total += count;
        self.below += if us < self.cursor { count } else { 0 };
        self.at_cursor += if us == self.cursor { count } else { 0 };
    }

    fn remove(&mut self, us: u32, count: u64) {
        let left = self.counts.get_mut(&us).expect("each sample of the window was inserted");
        *left -= count;
        if *left == 0 {
            self.counts.remove(&us);
        }
        self.total -= count;
        self.below -= if us < self.cursor { count } else { 0 };
        self.at_cursor -= if us == self.cursor { count } else { 0 };
    }

    pub fn total(&self) -> u64 {
        self.total
    }

    /// Returns the latency in microseconds at a rank, where 1 is the lowest.
    pub fn at_rank(&mut self, rank: u64) -> u32 {
        assert!((1..=self.total).contains(&rank), "rank {rank} of {}", self.total);
        while rank <= self.below {
            let (us, count) =
                self.counts.range(..self.cursor).next_back().expect("there are lower latencies");
            self.cursor = *us;
            self.at_cursor = *count;
            self.below -= count;
        }
        while rank > self.below + self.at_cursor {
            let (us, count) =
                self.counts.range(self.cursor + 1..).next().expect("there are higher latencies");
            self.below += self.at_cursor;
            self.cursor = *us;
            self.at_cursor = *count;
        }
        self.cursor
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn ranks_agree_with_sorting(
            samples in prop::collection::vec((0..5u64, 1..40u64, 1..4u64, any::<bool>()), 1..60),
            over in prop::option::of(1..30u64),
        ) {
            let mut source = Latencies::default();
            let mut ranked = RankedLatencies::default();
            let mut all = Vec::new();
            let mut now = 0;
            for (gap, us, count, is_read) in samples {
                now += gap;
                source.add(now, us * 1_000, count, 0);
                all.extend((0..count).map(|_| (now, us as u32)));
                if !is_read {
                    continue;
                }

                let from = over.map(|over| now.saturating_sub(over));
                prop_assert!(ranked.update(&source, from));
                let mut sorted: Vec<u32> = all.iter().filter(|(at, _)| Some(*at) >= from).map(|(_, us)| *us).collect();
                sorted.sort_unstable();
                prop_assert_eq!(ranked.total(), sorted.len() as u64);
                let index = (us * 7) as usize % sorted.len();
                prop_assert_eq!(ranked.at_rank(index as u64 + 1), sorted[index]);
            }
        }
    }

    #[test]
    fn a_window_is_complete_or_refused() {
        let highest = |keep| {
            let mut source = Latencies::default();
            source.add(0, 8_000_000, 1, keep);
            (1..=MIN_SAMPLES as u64).for_each(|at| source.add(at, 1_000, 1, keep));
            let mut ranked = RankedLatencies::default();
            ranked.update(&source, Some(0)).then(|| ranked.at_rank(ranked.total()))
        };
        assert_eq!(highest(MIN_SAMPLES as u64), Some(8_000));
        assert_eq!(highest(MIN_SAMPLES as u64 - 1), None);
    }
}
