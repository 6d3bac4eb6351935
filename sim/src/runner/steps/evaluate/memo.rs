//! What an evaluator remembers from one evaluation of a condition to the next.

use std::collections::BTreeMap;

use scenario::condition::Figure;

use super::group::Lag;
use super::log_scan::LogScan;
use super::{GroupSnapshot, GroupUnavailable};
use crate::observer::latency::RankedLatencies;
use crate::runner::addons::ReactionMemo;

/// A memo starts empty. The `Watch` that owns one clears each part whose input has changed.
#[derive(Clone, Default)]
pub(super) struct Memo {
    pub group: Option<Result<GroupSnapshot, GroupUnavailable>>,
    pub lag: Option<Lag>,
    /// By partition: whether the logs had equal bytes when they last had equal ends.
    pub same_logs: BTreeMap<i32, bool>,
    /// One for each `Quantile`.
    pub latencies: [RankedLatencies; 3],
    /// For each `Quantile`: its last value among the waiting messages, and the time of that.
    pub long_waits: [(f64, u64); 3],
    /// The processes and the group whose outages count.
    pub outage_owners: Option<(Vec<String>, Option<String>)>,
    /// Without a scan, the counts are those of the observer, which are complete at the end of a run.
    pub scan: Option<LogScan>,
    /// It counts the exits since the first evaluation, so it is never cleared.
    pub reactions: ReactionMemo,
    pub ranges: Vec<FigureRange>,
}

/// The lowest and the highest measurement of a figure, each with its first time in nanoseconds.
#[derive(Clone, Debug)]
pub(crate) struct FigureRange {
    pub figure: Figure,
    pub lowest: (f64, u64),
    pub highest: (f64, u64),
}

impl Memo {
    pub fn record(&mut self, figure: &Figure, value: f64, now: u64) {
        match self.ranges.iter_mut().find(|range| range.figure == *figure) {
            Some(range) if value < range.lowest.0 => range.lowest = (value, now),
            Some(range) if value > range.highest.0 => range.highest = (value, now),
            Some(_) => {}
            None => self.ranges.push(FigureRange {
                figure: figure.clone(),
                lowest: (value, now),
                highest: (value, now),
            }),
        }
    }
}
