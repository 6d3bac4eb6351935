//! The counts that say how a copy differs from its source, and what a failover has cost.

use reports::{CopyCounts, FailoverReads};
use world::SimTime;

use super::comparison::Comparison;
use super::traffic::{Reads, Writes};

impl Comparison<'_> {
    /// Counts the records of the source by the state of their copies.
    pub fn counts(&self, writes: &Writes) -> CopyCounts {
        let records = &self.source.records;
        let first_copies = || {
            let all = records.iter().zip(&self.first_copy);
            all.filter_map(|(record, copy)| Some((record, &self.copies[(*copy)?])))
        };
        let wanted = records.iter().filter(|record| self.is_wanted(record)).count() as u64;
        let behind = self.uncopied().count() as u64;
        let missed = self.journal.backlog.missed();
        CopyCounts {
            copied: wanted - behind,
            behind,
            missing: self.missing_in_log(SimTime::END, writes) + missed,
            missed,
            duplicated: self.duplicated().len() as u64,
            aborted: first_copies().filter(|(record, _)| !record.committed).count() as u64,
            shifted: first_copies().filter(|(record, copy)| record.offset != copy.record.offset).count()
                as u64,
        }
    }

    /// Returns the number of messages that the source had acknowledged by `time`, and that had no copy then.
    pub fn missing_at(&self, time: SimTime, writes: &Writes) -> u64 {
        let missed = writes.until(time).flat_map(|offsets| self.journal.backlog.missed.within(offsets));
        self.missing_in_log(time, writes) + missed.flatten().count() as u64
    }

    fn missing_in_log(&self, time: SimTime, writes: &Writes) -> u64 {
        let records = &self.source.records;
        let mut is_missing = vec![false; records.len()];
        for offsets in writes.until(time) {
            is_missing[self.source.position(offsets.start)..self.source.position(offsets.end)].fill(true);
        }
        let mut first_acknowledged = vec![None; records.len()];
        for (batch, origin, _) in self.journal.acknowledged() {
            if let Some(index) = self.source.index_of(origin) {
                first_acknowledged[index].get_or_insert(batch.at);
            }
        }
        let had_copy = |index: usize| {
            let exists = self.first_copy[index].is_some() || self.has_expired_copy(&records[index]);
            exists && first_acknowledged[index].is_none_or(|at| at <= time)
        };
        (0..records.len()).filter(|i| is_missing[*i] && records[*i].committed && !had_copy(*i)).count() as u64
    }

    /// Counts the records that a group has received on both clusters, and those that it has passed on both.
    pub fn reads(&self, on_source: Option<&Reads>, on_target: Option<&Reads>) -> FailoverReads {
        let none = Reads::default();
        let (on_source, on_target) = (on_source.unwrap_or(&none), on_target.unwrap_or(&none));
        let records = &self.source.records;
        let mut read_on_target = vec![false; records.len()];
        for copy in self.copies.iter().filter(|copy| on_target.has(copy.record.offset)) {
            if let Some(index) = copy.source {
                read_on_target[index] = true;
            }
        }
        // Records from before the group's start on the source were never meant for it.
        let start = on_source.start().unwrap_or(0);
        let reached = on_target.span.as_ref().map_or(0, |span| span.end);
        let mut reads = FailoverReads::default();
        for ((record, first_copy), on_target) in records.iter().zip(&self.first_copy).zip(read_on_target) {
            let is_passed = first_copy.is_some_and(|copy| self.copies[copy].record.offset < reached);
            match (on_source.has(record.offset), on_target) {
                (true, true) => reads.reread += 1,
                (false, false) if is_passed && record.committed && record.offset >= start => {
                    reads.skipped += 1
                }
                _ => {}
            }
        }
        reads
    }
}
