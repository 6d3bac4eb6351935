//! Disk faults and their effects on operations.
//!
//! A fault applies to a set of paths (a log directory, a partition's files, or everything) and lasts until it
//! is removed. Its start can be delayed by a time, or by a number of bytes written to those paths. Each kind
//! of fault has its own random stream, so removing one fault leaves the draws of all others unchanged.

use std::fmt;

use broker_core::disk::DiskError;
use wire::drive::Nanos;

use super::super::agenda::{Agenda, Kind};
use super::super::chunks::ChunkStore;
use super::super::time::{Between, SimTime};
use super::{Body, InodeId, ROOT, SimDisk};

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
    /// Every operation, including syncs, takes this much longer.
    Slow(Between),
    /// All operations fail, as if the directory had disappeared.
    Offline,
    /// Flips this many bits, once.
    BitFlip(u32, Rot),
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
                write!(f, "every operation takes {} ms longer", ms(*low))
            }
            FaultKind::Slow(Between { low, high }) => {
                write!(f, "every operation takes {} to {} ms longer", ms(*low), ms(*high))
            }
            FaultKind::Offline => f.write_str("the disk is gone"),
            FaultKind::BitFlip(1, rot) => write!(f, "a bit flips {rot}"),
            FaultKind::BitFlip(bits, rot) => write!(f, "{bits} bits flip {rot}"),
        }
    }
}

/// The copy of the data in which a bit flips.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Rot {
    /// On the medium and in the page cache, as if the page had been read again. Visible immediately.
    #[default]
    Both,
    /// Only on the medium. The page cache hides it until a power loss.
    Medium,
    /// Only in the page cache. A power loss restores the correct bytes if they were durable.
    Cache,
}

impl fmt::Display for Rot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Rot::Both => "on the disk and in the page cache",
            Rot::Medium => "on the disk, below the page cache",
            Rot::Cache => "in the page cache",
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
pub(super) struct Lasting {
    id: u32,
    pub fault: DiskFault,
    begun: bool,
    bytes_left: u64,
}

/// Classification of an operation, for matching it against faults.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Does {
    Read,
    /// Writes this many bytes.
    Write(u64),
    /// Frees space by truncating or removing a file.
    Free,
    Sync,
}

impl FaultKind {
    /// Returns the error that this fault causes for an operation, or `None` if the operation is unaffected.
    fn error(self, does: Does) -> Option<DiskError> {
        match (self, does) {
            (FaultKind::Full, Does::Write(_)) => Some(DiskError::Full),
            (FaultKind::ReadError, Does::Read)
            | (FaultKind::WriteError, Does::Write(_) | Does::Free)
            | (FaultKind::SyncError, Does::Sync)
            | (FaultKind::Offline, _) => Some(DiskError::Io),
            _ => None,
        }
    }
}

/// Returns true if `path` is at or below one of `under`, or if `under` is empty.
fn is_under(path: &str, under: &[String]) -> bool {
    let below = |top: &String| {
        path.strip_prefix(top.as_str()).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    under.is_empty() || under.iter().any(below)
}

impl SimDisk {
    /// Adds a fault and returns its id. A delayed fault gets an event in the queue for when it starts.
    pub fn add_fault(&mut self, agenda: &mut Agenda, now: SimTime, host: u32, fault: DiskFault) -> u32 {
        self.next_fault += 1;
        let id = self.next_fault;
        self.has_lied |= fault.kind == FaultKind::LyingSync;
        let bytes_left = if let After::Bytes(bytes) = fault.after { bytes } else { 0 };
        if let After::Time(time) = fault.after {
            agenda.push(now + time, Kind::FaultBegins, host, id);
        }
        let begun = matches!(fault.after, After::Now | After::Bytes(0));
        self.faults.push(Lasting { id, fault, begun, bytes_left });
        id
    }

    /// Returns true if this disk has ever had a `LyingSync` fault.
    pub fn has_lied(&self) -> bool {
        self.has_lied
    }

    /// Starts a delayed fault whose time or byte count has been reached. Returns `None` if it has been
    /// removed.
    pub fn fault_begins(&mut self, id: u32) -> Option<DiskFault> {
        let lasting = self.faults.iter_mut().find(|f| f.id == id)?;
        lasting.begun = true;
        Some(DiskFault { after: After::Now, ..lasting.fault.clone() })
    }

    /// Returns the fault with this id, if it has started.
    pub fn begun(&self, id: u32) -> Option<DiskFault> {
        self.faults.iter().find(|f| f.id == id && f.begun).map(|f| f.fault.clone())
    }

    pub fn end_fault(&mut self, id: u32) {
        self.faults.retain(|f| f.id != id);
    }

    /// Removes the faults that are confined to the paths `under`, or all faults if `under` is empty.
    pub fn end_faults(&mut self, under: &[String]) {
        let ends = |path: &String| is_under(path, under);
        self.faults.retain(|f| {
            let here = !f.fault.under.is_empty() && f.fault.under.iter().all(ends);
            !(under.is_empty() || here)
        });
    }

    /// Returns all faults, including those that have not started yet.
    pub fn faults(&self) -> impl Iterator<Item = &DiskFault> {
        self.faults.iter().map(|f| &f.fault)
    }

    /// Applies the faults on `path` to an operation. Returns its extra latency or its error.
    pub(super) fn strike(
        &mut self,
        agenda: &mut Agenda,
        now: SimTime,
        host: u32,
        path: &str,
        does: Does,
    ) -> Result<Nanos, DiskError> {
        let mut longer = 0;
        let SimDisk { faults, slow_chance, .. } = self;
        for lasting in faults {
            let fault = &lasting.fault;
            if !is_under(path, &fault.under) {
                continue;
            }
            if !lasting.begun {
                let (Does::Write(bytes), After::Bytes(_)) = (does, fault.after) else { continue };
                if bytes < lasting.bytes_left {
                    lasting.bytes_left -= bytes;
                    continue;
                }
                lasting.begun = true;
                agenda.push(now, Kind::FaultBegins, host, lasting.id);
            }
            if let FaultKind::Slow(stall) = fault.kind {
                longer += slow_chance.between(stall).0;
            } else if let Some(error) = fault.kind.error(does) {
                return Err(error);
            }
        }
        Ok(Nanos(longer))
    }

    /// Returns true if `path` is on an offline disk.
    pub(super) fn is_gone(&self, path: &str) -> bool {
        let gone =
            |f: &Lasting| f.begun && f.fault.kind == FaultKind::Offline && is_under(path, &f.fault.under);
        self.faults.iter().any(gone)
    }

    /// Returns true if syncs of `path` are faked.
    pub(super) fn lies_about(&self, path: &str) -> bool {
        let lies =
            |f: &Lasting| f.begun && f.fault.kind == FaultKind::LyingSync && is_under(path, &f.fault.under);
        self.faults.iter().any(lies)
    }

    /// Returns true if an inode's dirty data cannot reach the medium because its syncs are faked.
    pub(super) fn keeps_from_medium(&self, inode: InodeId) -> bool {
        let lying = |f: &&Lasting| f.begun && f.fault.kind == FaultKind::LyingSync;
        self.faults
            .iter()
            .filter(lying)
            .any(|f| f.fault.under.is_empty() || f.fault.under.iter().any(|top| self.lies_below(top, inode)))
    }

    fn lies_below(&self, top: &str, inode: InodeId) -> bool {
        let Some(top) = self.lookup(top) else { return false };
        let mut found = top == inode;
        self.walk_inodes(top, &mut |id| found |= id == inode);
        found
    }

    fn walk_inodes(&self, dir: InodeId, see: &mut impl FnMut(InodeId)) {
        let Body::Dir(body) = &self.inodes[dir as usize].body else { return };
        for inode in body.entries.values() {
            see(*inode);
            self.walk_inodes(*inode, see);
        }
    }

    /// Picks a file, byte offset and bit below `under`, uniformly over all bytes. Returns `None` if there are
    /// no bytes.
    pub fn draw_bit(&mut self, under: &[String], rot: Rot) -> Option<(String, u64, u8)> {
        let mut files: Vec<(String, u64)> = Vec::new();
        self.walk(ROOT, "", &mut |path, body| {
            if let Body::File(file) = body
                && is_under(path, under)
            {
                // Bytes that never reached the medium cannot be corrupted there.
                let len = if rot == Rot::Medium { file.durable_len() } else { file.len() };
                files.push((path.to_owned(), len));
            }
        });
        let bytes: u64 = files.iter().map(|(_, len)| len).sum();
        if bytes == 0 {
            return None;
        }
        let mut at = self.flip_chance.below(bytes);
        let bit = self.flip_chance.below(8) as u8;
        for (path, len) in files {
            if at < len {
                return Some((path, at, bit));
            }
            at -= len;
        }
        unreachable!("the drawn offset is less than the total size of the files")
    }

    /// Flips one bit of a file. Other replicas that share the chunk are not affected.
    pub fn flip_bit(
        &mut self,
        chunks: &mut ChunkStore,
        path: &str,
        offset: u64,
        bit: u8,
        rot: Rot,
    ) -> Result<(), DiskError> {
        let inode = self.lookup(path).ok_or(DiskError::NotFound)?;
        let Body::File(file) = &mut self.inodes[inode as usize].body else { return Err(DiskError::NotFound) };
        if offset >= file.len() {
            return Err(DiskError::Eof);
        }
        file.flip(chunks, offset, 1 << (bit & 7), rot);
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
