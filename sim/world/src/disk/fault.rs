//! Disk faults and their effects on operations.
//!
//! A fault applies to a set of paths (a log directory, a partition's files, or everything) and lasts until it
//! is removed. Its start can be delayed by a time, or by a number of bytes written to those paths. Each kind
//! of fault has its own random stream, so removing one fault leaves the draws of all others unchanged.

use std::fmt;

use broker_core::disk::DiskError;
use wire::sans_io::Nanos;

use super::{Body, InodeId, ROOT, SimDisk};
use crate::chunks::ChunkStore;
use crate::queue::{EventQueue, Kind};
use crate::time::{Between, SimTime};
use crate::witness::FaultId;

/// The kind of a disk fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultKind {
    /// Writes fail because no space is left.
    Full,
    ReadError,
    WriteError,
    SyncError,
    /// Syncs report success without making anything durable. The kernel's write-back has no effect either.
    LyingSync,
    /// Writes, syncs, and reads of older data take this much longer.
    Slow(Between),
    /// All operations fail, as if the directory had disappeared.
    Offline,
    /// Flips this many bits, once.
    BitFlip(u32, CorruptionTarget),
}

impl fmt::Display for FaultKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ms = |nanos: Nanos| nanos.0 as f64 / 1e6;
        match self {
            FaultKind::Full => f.write_str("no space is left"),
            FaultKind::ReadError => f.write_str("reads fail"),
            FaultKind::WriteError => f.write_str("writes fail"),
            FaultKind::SyncError => f.write_str("syncs fail"),
            FaultKind::LyingSync => f.write_str("syncs lie: nothing becomes durable"),
            FaultKind::Slow(Between { low, high }) if low == high => {
                write!(f, "writes and syncs take {} ms longer", ms(*low))
            }
            FaultKind::Slow(Between { low, high }) => {
                write!(f, "writes and syncs take {} to {} ms longer", ms(*low), ms(*high))
            }
            FaultKind::Offline => f.write_str("the disk is gone"),
            FaultKind::BitFlip(1, target) => write!(f, "a bit flips {target}"),
            FaultKind::BitFlip(bits, target) => write!(f, "{bits} bits flip {target}"),
        }
    }
}

/// The copy of the data in which a bit flips.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum CorruptionTarget {
    /// On the medium and in the page cache, as if the page had been read again. Visible immediately.
    #[default]
    Both,
    /// Only on the medium. The page cache hides it until a power loss.
    Medium,
    /// Only in the page cache. A power loss restores the correct bytes if they were durable.
    Cache,
}

impl fmt::Display for CorruptionTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            CorruptionTarget::Both => "on the disk and in the page cache",
            CorruptionTarget::Medium => "on the disk, below the page cache",
            CorruptionTarget::Cache => "in the page cache",
        })
    }
}

/// Delay before a fault starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum After {
    /// No delay.
    #[default]
    Now,
    /// After this many more bytes have been written to the fault's paths.
    Bytes(u64),
    /// After this time.
    Time(Nanos),
}

/// A fault that lasts until it is removed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiskFault {
    pub kind: FaultKind,
    /// Affected paths, including everything below them. Empty means the whole disk.
    pub under: Vec<String>,
    pub after: After,
}

impl fmt::Display for DiskFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.kind)?;
        for (at, path) in self.under.iter().enumerate() {
            write!(f, "{} /{path}", if at == 0 { " under" } else { "," })?;
        }
        match self.after {
            After::Now => Ok(()),
            After::Bytes(bytes) => write!(f, ", after {bytes} more bytes"),
            After::Time(time) => write!(f, ", in {} s", time.0 as f64 / 1e9),
        }
    }
}

/// A fault that has been added to a disk. It may not have started yet.
#[derive(Clone, Debug)]
pub(super) struct ActiveFault {
    id: u32,
    pub fault: DiskFault,
    started: bool,
    bytes_left: u64,
    cause: Option<FaultId>,
}

/// Classification of an operation, for matching it against faults.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Operation {
    Read,
    /// Writes this many bytes.
    Write(u64),
    /// Frees space by truncating or removing a file.
    Free,
    Sync,
}

impl FaultKind {
    /// Returns the error that this fault causes for an operation, or `None` if the operation is unaffected.
    fn error(self, operation: Operation) -> Option<DiskError> {
        match (self, operation) {
            (FaultKind::Full, Operation::Write(_)) => Some(DiskError::Full),
            (FaultKind::ReadError, Operation::Read)
            | (FaultKind::WriteError, Operation::Write(_) | Operation::Free)
            | (FaultKind::SyncError, Operation::Sync)
            | (FaultKind::Offline, _) => Some(DiskError::Io),
            _ => None,
        }
    }
}

/// Returns true if `path` is at or below one of `under`, or if `under` is empty.
fn is_under(path: &str, under: &[String]) -> bool {
    under.is_empty() || under.iter().any(|top| is_below(path, top))
}

/// Returns true if `path` is at or below `top`.
pub(super) fn is_below(path: &str, top: &str) -> bool {
    path.strip_prefix(top).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

impl SimDisk {
    /// Adds a fault and returns its id. A delayed fault gets an event in the queue for when it starts.
    pub fn add_fault(&mut self, queue: &mut EventQueue, now: SimTime, host: u32, fault: DiskFault) -> u32 {
        self.next_fault += 1;
        let id = self.next_fault;
        self.has_faked_sync |= fault.kind == FaultKind::LyingSync;
        let bytes_left = if let After::Bytes(bytes) = fault.after { bytes } else { 0 };
        if let After::Time(time) = fault.after {
            queue.push(now + time, Kind::FaultStarts, host, id);
        }
        let started = matches!(fault.after, After::Now | After::Bytes(0));
        self.faults.push(ActiveFault { id, fault, started, bytes_left, cause: self.witnesses.current });
        id
    }

    /// Returns true if this disk has ever had a `LyingSync` fault.
    pub fn has_faked_sync(&self) -> bool {
        self.has_faked_sync
    }

    /// Starts a delayed fault whose time or byte count has been reached. Returns `None` if it has been
    /// removed.
    pub(crate) fn start_fault(&mut self, id: u32) -> Option<DiskFault> {
        let active = self.faults.iter_mut().find(|f| f.id == id)?;
        active.started = true;
        Some(DiskFault { after: After::Now, ..active.fault.clone() })
    }

    /// Returns the fault with this id, if it has started.
    pub(crate) fn started_fault(&self, id: u32) -> Option<DiskFault> {
        self.faults.iter().find(|f| f.id == id && f.started).map(|f| f.fault.clone())
    }

    /// Removes a fault, and returns the id under which its hits are recorded.
    pub(crate) fn remove_fault(&mut self, id: u32) -> Option<FaultId> {
        let index = self.faults.iter().position(|f| f.id == id)?;
        self.faults.remove(index).cause
    }

    /// Removes the faults that are confined to the paths `under`, or all faults if `under` is empty.
    pub(crate) fn remove_faults(&mut self, under: &[String]) {
        let ends = |path: &String| is_under(path, under);
        self.faults.retain(|f| {
            let is_confined = !f.fault.under.is_empty() && f.fault.under.iter().all(ends);
            !(under.is_empty() || is_confined)
        });
        if self.faults.is_empty() {
            self.cached_from.clear();
        }
    }

    /// Returns all faults, including those that have not started yet.
    pub fn faults(&self) -> impl Iterator<Item = &DiskFault> {
        self.faults.iter().map(|f| &f.fault)
    }

    /// Returns the faults whose delay has passed.
    pub fn started_faults(&self) -> impl Iterator<Item = &DiskFault> {
        self.faults.iter().filter(|f| f.started).map(|f| &f.fault)
    }

    /// Applies the faults on `path` to an operation. Returns its extra latency or its error.
    pub(super) fn apply_faults(
        &mut self,
        queue: &mut EventQueue,
        now: SimTime,
        host: u32,
        path: &str,
        operation: Operation,
    ) -> Result<Nanos, DiskError> {
        let mut extra_latency = 0;
        let SimDisk { faults, slow_rng, witnesses, .. } = self;
        for active in faults {
            let fault = &active.fault;
            if !is_under(path, &fault.under) {
                continue;
            }
            if !active.started {
                let (Operation::Write(bytes), After::Bytes(_)) = (operation, fault.after) else { continue };
                if bytes < active.bytes_left {
                    active.bytes_left -= bytes;
                    continue;
                }
                active.started = true;
                queue.push(now, Kind::FaultStarts, host, active.id);
            }
            if let FaultKind::Slow(stall) = fault.kind {
                extra_latency += slow_rng.between(stall).0;
                witnesses.hit(active.cause.take_if(|_| stall.high > Nanos::ZERO));
            } else if let Some(error) = fault.kind.error(operation) {
                witnesses.hit(active.cause.take());
                return Err(error);
            }
        }
        Ok(Nanos(extra_latency))
    }

    /// Returns the mean of the time that slow faults add to an operation on `path`.
    pub(super) fn mean_stall(&self, path: &str) -> Nanos {
        let stalls = self.started_faults().filter_map(|fault| match fault.kind {
            FaultKind::Slow(stall) if is_under(path, &fault.under) => Some(stall.mean().0),
            _ => None,
        });
        Nanos(stalls.sum())
    }

    /// Returns true if `path` is on an offline disk.
    pub(super) fn is_offline(&mut self, path: &str) -> bool {
        self.meets_fault(FaultKind::Offline, |_, under| is_under(path, under))
    }

    /// Returns true if syncs of `path` are faked.
    pub(super) fn fakes_sync(&mut self, path: &str) -> bool {
        self.meets_fault(FaultKind::LyingSync, |_, under| is_under(path, under))
    }

    /// Returns true if an inode's dirty data cannot reach the medium because its syncs are faked.
    pub(super) fn blocks_writeback(&mut self, inode: InodeId) -> bool {
        self.meets_fault(FaultKind::LyingSync, |disk, under| {
            under.is_empty() || under.iter().any(|top| disk.contains_inode(top, inode))
        })
    }

    /// Returns true if a fault of this kind has started on paths that `covers` accepts, and records its hit.
    fn meets_fault(&mut self, kind: FaultKind, covers: impl Fn(&SimDisk, &[String]) -> bool) -> bool {
        let applies = |f: &&ActiveFault| f.started && f.fault.kind == kind && covers(self, &f.fault.under);
        let Some(active) = self.faults.iter().find(applies) else { return false };

        self.witnesses.hit(active.cause);
        true
    }

    fn contains_inode(&self, top: &str, inode: InodeId) -> bool {
        let Some(top) = self.lookup(top) else { return false };
        let mut found = top == inode;
        self.walk_inodes(top, &mut |id| found |= id == inode);
        found
    }

    fn walk_inodes(&self, dir: InodeId, visit: &mut impl FnMut(InodeId)) {
        let Body::Dir(body) = &self.inodes[dir as usize].body else { return };
        for inode in body.entries.values() {
            visit(*inode);
            self.walk_inodes(*inode, visit);
        }
    }

    /// Picks a file, byte offset and bit below `under`, uniformly over all bytes. Returns `None` if there are
    /// no bytes.
    pub(crate) fn draw_bit(
        &mut self,
        under: &[String],
        target: CorruptionTarget,
    ) -> Option<(String, u64, u8)> {
        let mut files: Vec<(String, u64)> = Vec::new();
        self.walk(ROOT, "", &mut |path, body| {
            if let Body::File(file) = body
                && is_under(path, under)
            {
                // Bytes that never reached the medium cannot be corrupted there.
                let len = if target == CorruptionTarget::Medium { file.durable_len() } else { file.len() };
                files.push((path.to_owned(), len));
            }
        });
        let bytes: u64 = files.iter().map(|(_, len)| len).sum();
        if bytes == 0 {
            return None;
        }
        let mut at = self.flip_rng.below(bytes);
        let bit = self.flip_rng.below(8) as u8;
        for (path, len) in files {
            if at < len {
                return Some((path, at, bit));
            }
            at -= len;
        }
        unreachable!("the drawn offset is less than the total size of the files")
    }

    /// Flips one bit of a file. Other replicas that share the chunk are not affected.
    pub(crate) fn flip_bit(
        &mut self,
        chunks: &mut ChunkStore,
        path: &str,
        offset: u64,
        bit: u8,
        target: CorruptionTarget,
    ) -> Result<(), DiskError> {
        let inode = self.lookup(path).ok_or(DiskError::NotFound)?;
        let Body::File(file) = &mut self.inodes[inode as usize].body else { return Err(DiskError::NotFound) };
        if offset >= file.len() {
            return Err(DiskError::Eof);
        }
        file.flip(chunks, offset, 1 << (bit & 7), target);
        Ok(())
    }

    /// Returns true if `path` is a directory.
    pub fn has_dir(&self, path: &str) -> bool {
        self.lookup(path).is_some_and(|inode| self.is_dir(inode))
    }

    /// Returns the sorted paths of all directories called `name`. Used to locate a partition.
    pub fn dirs_named(&self, name: &str) -> Vec<String> {
        let mut found = Vec::new();
        self.walk(ROOT, "", &mut |path, body| {
            let last = path.rsplit_once('/').map_or(path, |(_, last)| last);
            if matches!(body, Body::Dir(_)) && last == name {
                found.push(path.to_owned());
            }
        });
        found
    }
}
