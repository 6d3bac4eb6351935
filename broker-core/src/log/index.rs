//! The offset index and the time index of a segment, in Kafka's file formats.
//!
//! Every `index.interval.bytes` of log, the offset index stores the last offset and the position of a batch,
//! and the time index stores the largest timestamp so far with its offset. Lookups do a binary search on the
//! file. Only the last entry is kept in memory, so opening and cloning a log are cheap. Kafka preallocates
//! the index files of the active segment; here they grow on demand.

use alloc::vec::Vec;
use bytes::Bytes;

use crate::disk::{Disk, DiskError, FileId};

/// The last offset of a batch and its position in the segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct OffsetPosition {
    pub offset: i64,
    pub position: u32,
}

/// A timestamp and its offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct TimeEntry {
    pub timestamp: i64,
    pub offset: i64,
}

/// An entry of an index file. Its offset is stored relative to the segment's base offset.
pub(super) trait Entry<const SIZE: usize>: Copy {
    /// The entry that stands for the start of the segment.
    fn start(base: i64) -> Self;
    fn parse(bytes: &[u8; SIZE], base: i64) -> Self;
    fn offset(self) -> i64;
}

/// A file of fixed-size entries.
#[derive(Clone, Debug)]
pub(super) struct Index<E, const SIZE: usize> {
    file: FileId,
    entries: u32,
    /// True if modified since the last sync started.
    dirty: bool,
    base: i64,
    last: E,
}

impl<E: Entry<SIZE>, const SIZE: usize> Index<E, SIZE> {
    pub fn open(disk: &mut dyn Disk, path: &str, base: i64) -> Result<Self, DiskError> {
        let file = disk.open(path, true)?;
        let entries = (disk.len(file)? / SIZE as u64) as u32;
        let mut index = Index { file, entries, dirty: false, base, last: E::start(base) };
        if disk.len(file)? != u64::from(entries) * SIZE as u64 {
            index.truncate(disk, entries)?;
        } else {
            index.last = index.entry_before(disk, entries)?;
        }
        Ok(index)
    }

    /// The last entry; the segment's start if there is none.
    pub fn last(&self) -> E {
        self.last
    }

    fn entry(&self, disk: &mut dyn Disk, slot: u32) -> Result<E, DiskError> {
        let mut bytes = [0; SIZE];
        disk.read_at(self.file, u64::from(slot) * SIZE as u64, &mut bytes)?;
        Ok(E::parse(&bytes, self.base))
    }

    fn entry_before(&self, disk: &mut dyn Disk, slot: u32) -> Result<E, DiskError> {
        match slot.checked_sub(1) {
            None => Ok(E::start(self.base)),
            Some(slot) => self.entry(disk, slot),
        }
    }

    fn push(&mut self, disk: &mut dyn Disk, entry: E, bytes: [u8; SIZE]) -> Result<(), DiskError> {
        self.dirty = true;
        disk.append(self.file, &[Bytes::from(Vec::from(bytes))])?;
        self.entries += 1;
        self.last = entry;
        Ok(())
    }

    fn truncate(&mut self, disk: &mut dyn Disk, entries: u32) -> Result<(), DiskError> {
        self.dirty = true;
        self.entries = entries;
        disk.truncate(self.file, u64::from(entries) * SIZE as u64)?;
        self.last = self.entry_before(disk, entries)?;
        Ok(())
    }

    /// Returns the number of leading entries for which `below` is true, as `slice::partition_point` does.
    fn partition_point(&self, disk: &mut dyn Disk, below: impl Fn(E) -> bool) -> Result<u32, DiskError> {
        let (mut low, mut high) = (0, self.entries);
        while low < high {
            let middle = low + (high - low) / 2;
            if below(self.entry(disk, middle)?) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        Ok(low)
    }

    /// Drops entries at `offset` and above.
    pub fn truncate_to(&mut self, disk: &mut dyn Disk, offset: i64) -> Result<(), DiskError> {
        let keep = self.partition_point(disk, |entry| entry.offset() < offset)?;
        if keep < self.entries {
            self.truncate(disk, keep)?;
        }
        Ok(())
    }

    pub fn clear(&mut self, disk: &mut dyn Disk) -> Result<(), DiskError> {
        self.truncate(disk, 0)
    }

    pub fn file(&self) -> FileId {
        self.file
    }

    pub fn mark_dirty(&mut self) {
        self.dirty = true;
    }

    /// Returns true if the file needs a sync, and clears the flag.
    pub fn take_dirty(&mut self) -> bool {
        core::mem::take(&mut self.dirty)
    }
}

fn i32_at(bytes: &[u8], at: usize) -> i32 {
    i32::from_be_bytes(bytes[at..at + 4].try_into().expect("the slice has four bytes"))
}

fn i64_at(bytes: &[u8], at: usize) -> i64 {
    i64::from_be_bytes(bytes[at..at + 8].try_into().expect("the slice has eight bytes"))
}

const OFFSET_ENTRY_SIZE: usize = 8;
const TIME_ENTRY_SIZE: usize = 12;

/// `.index`: entries of relative offset (i32) and position (i32), both ascending.
pub(super) type OffsetIndex = Index<OffsetPosition, OFFSET_ENTRY_SIZE>;

impl Entry<OFFSET_ENTRY_SIZE> for OffsetPosition {
    fn start(base: i64) -> Self {
        OffsetPosition { offset: base, position: 0 }
    }

    fn parse(bytes: &[u8; OFFSET_ENTRY_SIZE], base: i64) -> Self {
        OffsetPosition { offset: base + i64::from(i32_at(bytes, 0)), position: i32_at(bytes, 4) as u32 }
    }

    fn offset(self) -> i64 {
        self.offset
    }
}

impl OffsetIndex {
    pub fn is_full(&self, max_bytes: u32) -> bool {
        self.entries >= max_bytes / OFFSET_ENTRY_SIZE as u32
    }

    /// Appends an entry. Its offset must be above the last entry's.
    pub fn append(&mut self, disk: &mut dyn Disk, offset: i64, position: u32) -> Result<(), DiskError> {
        assert!(
            self.entries == 0 || offset > self.last.offset && position > self.last.position,
            "index entry {offset} at position {position} does not follow {:?}",
            self.last
        );
        let relative =
            i32::try_from(offset - self.base).expect("segments roll before a relative offset overflows i32");
        let mut entry = [0; OFFSET_ENTRY_SIZE];
        entry[..4].copy_from_slice(&relative.to_be_bytes());
        entry[4..].copy_from_slice(&position.to_be_bytes());
        self.push(disk, OffsetPosition { offset, position }, entry)
    }

    /// The greatest entry whose offset is not above `offset`; the segment's start if there is none.
    pub fn lookup(&self, disk: &mut dyn Disk, offset: i64) -> Result<OffsetPosition, DiskError> {
        if self.entries > 0 && self.last.offset <= offset {
            return Ok(self.last);
        }
        let slot = self.partition_point(disk, |entry| entry.offset <= offset)?;
        self.entry_before(disk, slot)
    }

    /// The greatest entry whose position is not above `position`; the segment's start if there is none.
    pub fn lookup_position(&self, disk: &mut dyn Disk, position: u32) -> Result<OffsetPosition, DiskError> {
        if self.entries > 0 && self.last.position <= position {
            return Ok(self.last);
        }
        let slot = self.partition_point(disk, |entry| entry.position <= position)?;
        self.entry_before(disk, slot)
    }
}

/// `.timeindex`: entries of timestamp (i64) and relative offset (i32), both ascending.
pub(super) type TimeIndex = Index<TimeEntry, TIME_ENTRY_SIZE>;

impl Entry<TIME_ENTRY_SIZE> for TimeEntry {
    fn start(base: i64) -> Self {
        TimeEntry { timestamp: -1, offset: base }
    }

    fn parse(bytes: &[u8; TIME_ENTRY_SIZE], base: i64) -> Self {
        TimeEntry { timestamp: i64_at(bytes, 0), offset: base + i64::from(i32_at(bytes, 8)) }
    }

    fn offset(self) -> i64 {
        self.offset
    }
}

impl TimeIndex {
    /// Returns true if only one slot is left, which is reserved for the entry written on roll.
    pub fn is_full(&self, max_bytes: u32) -> bool {
        self.entries + 1 >= max_bytes / TIME_ENTRY_SIZE as u32
    }

    /// Adds an entry if its timestamp is above the last one.
    pub fn maybe_append(&mut self, disk: &mut dyn Disk, entry: TimeEntry) -> Result<(), DiskError> {
        if entry.timestamp <= self.last.timestamp {
            return Ok(());
        }
        assert!(
            self.entries == 0 || entry.offset >= self.last.offset,
            "time index entry {entry:?} does not follow {:?}",
            self.last
        );
        let relative = i32::try_from(entry.offset - self.base)
            .expect("segments roll before a relative offset overflows i32");
        let mut bytes = [0; TIME_ENTRY_SIZE];
        bytes[..8].copy_from_slice(&entry.timestamp.to_be_bytes());
        bytes[8..].copy_from_slice(&relative.to_be_bytes());
        self.push(disk, entry, bytes)
    }

    /// The greatest entry whose timestamp is not above `timestamp`; -1 at the segment's start if there is none.
    pub fn lookup(&self, disk: &mut dyn Disk, timestamp: i64) -> Result<TimeEntry, DiskError> {
        let slot = self.partition_point(disk, |entry| entry.timestamp <= timestamp)?;
        self.entry_before(disk, slot)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::MemDisk;
    use proptest::prelude::*;

    #[test]
    fn index_bytes_match_kafka_format() {
        let mut disk = MemDisk::new();
        let mut offsets = OffsetIndex::open(&mut disk, "i", 100).unwrap();
        offsets.append(&mut disk, 157, 4_157).unwrap();
        assert_eq!(disk.read_file("i").unwrap()[..], [0, 0, 0, 57, 0, 0, 0x10, 0x3d]);
        let mut times = TimeIndex::open(&mut disk, "t", 100).unwrap();
        times.maybe_append(&mut disk, TimeEntry { timestamp: 0x0102, offset: 157 }).unwrap();
        times.maybe_append(&mut disk, TimeEntry { timestamp: 0x0102, offset: 158 }).unwrap();
        assert_eq!(disk.read_file("t").unwrap()[..], [0, 0, 0, 0, 0, 0, 1, 2, 0, 0, 0, 57]);
    }

    #[test]
    fn is_full_matches_kafka() {
        let mut disk = MemDisk::new();
        let mut offsets = OffsetIndex::open(&mut disk, "i", 0).unwrap();
        let mut times = TimeIndex::open(&mut disk, "t", 0).unwrap();
        let mut full = Vec::new();
        for i in 1..=4 {
            full.push((offsets.is_full(24), times.is_full(36)));
            offsets.append(&mut disk, i, i as u32).unwrap();
            times.maybe_append(&mut disk, TimeEntry { timestamp: i, offset: i }).unwrap();
        }
        assert_eq!(full, [(false, false), (false, false), (false, true), (true, true)]);
    }

    proptest! {
        #[test]
        fn lookups_match_a_linear_search(
            steps in proptest::collection::vec((1i64..20, 1u32..500, 0i64..9), 0..60),
            target in 0i64..700, cut in 0i64..700,
        ) {
            let base = 50;
            let mut disk = MemDisk::new();
            let mut offsets = OffsetIndex::open(&mut disk, "i", base).unwrap();
            let mut times = TimeIndex::open(&mut disk, "t", base).unwrap();
            let (mut list, mut time_list) = (Vec::new(), Vec::new());
            let (mut at, mut position, mut timestamp) = (base, 0, 0);
            for (offset_step, position_step, time_step) in steps {
                (at, position, timestamp) = (at + offset_step, position + position_step, timestamp + time_step);
                offsets.append(&mut disk, at, position).unwrap();
                list.push(OffsetPosition { offset: at, position });
                times.maybe_append(&mut disk, TimeEntry { timestamp, offset: at }).unwrap();
                if time_list.last().is_none_or(|last: &TimeEntry| last.timestamp < timestamp) {
                    time_list.push(TimeEntry { timestamp, offset: at });
                }
            }
            for round in 0..3 {
                let start = OffsetPosition { offset: base, position: 0 };
                let expected = list.iter().rev().find(|e| e.offset <= target).copied().unwrap_or(start);
                prop_assert_eq!(offsets.lookup(&mut disk, target).unwrap(), expected);
                let expected = list.iter().rev().find(|e| i64::from(e.position) <= target).copied().unwrap_or(start);
                prop_assert_eq!(offsets.lookup_position(&mut disk, target as u32).unwrap(), expected);
                prop_assert_eq!(offsets.last(), list.last().copied().unwrap_or(start));
                let none = TimeEntry { timestamp: -1, offset: base };
                let expected = time_list.iter().rev().find(|e| e.timestamp <= target).copied().unwrap_or(none);
                prop_assert_eq!(times.lookup(&mut disk, target).unwrap(), expected);
                prop_assert_eq!(times.last(), time_list.last().copied().unwrap_or(none));
                if round == 0 {
                    offsets.truncate_to(&mut disk, cut).unwrap();
                    times.truncate_to(&mut disk, cut).unwrap();
                    list.retain(|e| e.offset < cut);
                    time_list.retain(|e| e.offset < cut);
                } else {
                    offsets = OffsetIndex::open(&mut disk, "i", base).unwrap();
                    times = TimeIndex::open(&mut disk, "t", base).unwrap();
                }
            }
        }
    }
}
