//! The disk of one host, with separate page cache and durable state.
//!
//! - Writes are in the page cache immediately. The page cache survives a process crash.
//! - A file's bytes are durable once a sync that started after they were written has completed, or once the
//!   kernel has written them back, 5 to 35 s after the file became dirty. A name is durable once its
//!   directory has been synced or written back, or if `replace` created it. Its ancestor directories become
//!   durable with it, as on journaling file systems.
//! - A power loss keeps all durable state and a random part of the rest, independently for each file: a
//!   prefix of a directory's changes, and a prefix of a file's new bytes that is torn at a sector boundary
//!   and may contain unwritten sectors. A truncation may be undone.
//!
//! The bytes are stored in the world's `ChunkStore`.

mod durable;
mod fault;
mod file;
mod journal;
mod port;
mod power;
mod space;
mod stalls;
#[cfg(test)]
mod tests;

use broker_core::disk::DiskError;
use bytes::Bytes;
use std::collections::BTreeMap;
use std::path::{Component, Path};
use wire::sans_io::Nanos;
use wire::sorted::DueSet;
use wire::sorted::SortedMap;

pub use fault::{After, CorruptionTarget, DiskFault, FaultKind};
pub use journal::{FileChange, Files};
pub use port::DiskPort;
pub use power::Unsynced;
pub use stalls::{Stall, Stalls};

use crate::chunks::ChunkStore;
use crate::rng::{SimRng, derive};
use crate::time::{Between, SimTime};
use crate::witness::Witnesses;
use fault::ActiveFault;
use file::File;

/// Behaviour of a healthy disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskSpec {
    /// Duration of a sync.
    pub fsync: Between,
    /// Delay after which the kernel writes back dirty data.
    pub writeback: Between,
    /// Bytes per second that one thread of log recovery reads.
    pub recovery_rate: u64,
}

impl Default for DiskSpec {
    fn default() -> DiskSpec {
        DiskSpec {
            fsync: Between::micros(200, 2_000),
            writeback: Between { low: Nanos::from_secs(5), high: Nanos::from_secs(35) },
            recovery_rate: DEFAULT_RECOVERY_RATE,
        }
    }
}

/// Default of [`DiskSpec::recovery_rate`].
pub const DEFAULT_RECOVERY_RATE: u64 = 100 << 20;

/// A shorter log recovery counts as part of the time that a process takes to start.
const MIN_RECOVERY_TIME: Nanos = Nanos::from_millis(100);

/// Interval at which the kernel retries a write-back that a `LyingSync` fault has blocked.
const WRITEBACK_RETRY: Nanos = Nanos::from_secs(5);

type InodeId = u32;
const ROOT: InodeId = 0;

#[derive(Clone, Debug)]
enum Body {
    File(File),
    Dir(Dir),
    Free,
}

#[derive(Clone, Debug)]
struct Inode {
    /// Number of names, open files and not yet durable directory changes that refer to the inode.
    refs: u32,
    body: Body,
}

/// A change to a directory. The inode that it replaces or removes is kept until the change is durable.
#[derive(Clone, Debug)]
enum Change {
    Linked { name: String, hidden: Option<InodeId> },
    Unlinked { name: String, hidden: InodeId },
    Renamed { from: String, to: String, hidden: Option<InodeId> },
}

impl Change {
    fn hidden(&self) -> Option<InodeId> {
        match self {
            Change::Linked { hidden, .. } | Change::Renamed { hidden, .. } => *hidden,
            Change::Unlinked { hidden, .. } => Some(*hidden),
        }
    }
}

#[derive(Clone, Debug, Default)]
struct Dir {
    entries: BTreeMap<String, InodeId>,
    /// Changes that are not durable yet, in order.
    changes: Vec<(u64, Change)>,
    writeback_at: Option<SimTime>,
}

#[derive(Clone, Debug)]
struct Handle {
    generation: u32,
    inode: Option<InodeId>,
    path: Box<str>,
}

/// The data that a sync makes durable.
#[derive(Clone, Debug)]
enum SyncTarget {
    File(InodeId),
    /// The changes to these directories, up to a change number.
    Dirs(Vec<InodeId>, u64),
    Nothing,
}

/// A sync or replace in progress.
#[derive(Clone, Debug)]
struct PendingSync {
    proc: u32,
    incarnation: u32,
    target: SyncTarget,
    result: Result<(), DiskError>,
    /// True if the sync reports success without making anything durable.
    faked: bool,
}

#[derive(Clone, Debug)]
pub struct SimDisk {
    spec: DiskSpec,
    inodes: Vec<Inode>,
    free_inodes: Vec<InodeId>,
    handles: Vec<Handle>,
    free_handles: Vec<u32>,
    syncing: SortedMap<u32, PendingSync>,
    next_ticket: u32,
    next_change: u64,
    /// Scheduled write-backs, earliest first.
    writeback: DueSet<(SimTime, InodeId)>,
    /// Cache of the last directory lookup, since a log's files are opened one after another. Cleared when a
    /// name disappears.
    recent_dir: Option<(String, InodeId)>,
    faults: Vec<ActiveFault>,
    next_fault: u32,
    pub(crate) witnesses: Witnesses,
    /// True if the disk has ever had a `LyingSync` fault.
    has_faked_sync: bool,
    used: u64,
    /// Empty if the size is unlimited.
    volumes: Vec<space::Volume>,
    /// For each file that was written while the disk had a fault, the offset of the first such byte. These bytes are
    /// read from the page cache without a stall.
    cached_from: BTreeMap<InodeId, u64>,
    /// The changes that the observer of a node has not seen yet. `None` without an observer.
    journal: Option<Vec<FileChange>>,
    sync_rng: SimRng,
    writeback_rng: SimRng,
    power_rng: SimRng,
    slow_rng: SimRng,
    flip_rng: SimRng,
}

/// The completion of a sync, to be delivered to a process.
#[derive(Clone, Copy, Debug)]
pub struct Synced {
    /// The process that started the sync.
    pub proc: u32,
    /// The incarnation that started the sync.
    pub incarnation: u32,
    pub result: Result<(), DiskError>,
}

impl SimDisk {
    /// Creates an empty disk. `host` is used in the names of its random streams.
    pub fn new(seed: u64, host: &str, spec: DiskSpec) -> SimDisk {
        SimDisk {
            spec,
            inodes: vec![Inode { refs: 1, body: Body::Dir(Dir::default()) }],
            free_inodes: Vec::new(),
            handles: Vec::new(),
            free_handles: Vec::new(),
            syncing: SortedMap::new(),
            next_ticket: 0,
            next_change: 0,
            writeback: DueSet::default(),
            recent_dir: None,
            faults: Vec::new(),
            next_fault: 0,
            witnesses: Witnesses::default(),
            has_faked_sync: false,
            used: 0,
            volumes: Vec::new(),
            cached_from: BTreeMap::new(),
            journal: None,
            sync_rng: derive(seed, &format!("disk/{host}/sync")),
            writeback_rng: derive(seed, &format!("disk/{host}/writeback")),
            power_rng: derive(seed, &format!("disk/{host}/power")),
            slow_rng: derive(seed, &format!("disk/{host}/slow")),
            flip_rng: derive(seed, &format!("disk/{host}/bit_flip")),
        }
    }

    /// Replaces this disk with an empty, healthy one. The random streams continue.
    pub fn wipe(&mut self, chunks: &mut ChunkStore) {
        for inode in std::mem::take(&mut self.inodes) {
            if let Body::File(file) = inode.body {
                file.free(chunks);
            }
        }
        self.inodes.push(Inode { refs: 1, body: Body::Dir(Dir::default()) });
        self.free_inodes.clear();
        self.invalidate_handles();
        self.syncing.clear();
        self.writeback.clear();
        self.recent_dir = None;
        self.faults.clear();
        self.cached_from.clear();
        self.used = 0;
        self.forget_room();
    }

    fn invalidate_handles(&mut self) {
        for (at, handle) in self.handles.iter_mut().enumerate() {
            if handle.inode.take().is_some() {
                handle.generation += 1;
                self.free_handles.push(at as u32);
            }
        }
    }

    /// Closes the open files of a process that has exited. Syncs in progress still complete.
    pub(crate) fn close_all_files(&mut self, chunks: &mut ChunkStore) {
        for at in 0..self.handles.len() {
            if let Some(inode) = self.handles[at].inode.take() {
                self.handles[at].generation += 1;
                self.free_handles.push(at as u32);
                self.release(chunks, inode);
            }
        }
    }

    /// Returns the total size of all files, in bytes.
    pub fn used(&self) -> u64 {
        self.used
    }

    /// Completes a sync. Returns `None` if a power loss has discarded it.
    pub(crate) fn sync_done(&mut self, chunks: &mut ChunkStore, now: SimTime, ticket: u32) -> Option<Synced> {
        self.poll_writeback(chunks, now);
        let PendingSync { proc, incarnation, target, result, faked } = self.syncing.remove(&ticket)?;
        let durable = result.is_ok() && !faked;
        match target {
            SyncTarget::File(inode) => {
                if let Body::File(file) = &mut self.inodes[inode as usize].body {
                    file.finish_flush(chunks, ticket, durable);
                    self.cancel_writeback_if_clean(inode);
                }
                self.release(chunks, inode);
            }
            SyncTarget::Dirs(dirs, up_to) => {
                for dir in dirs {
                    if durable {
                        self.commit_changes(chunks, dir, up_to);
                    }
                    self.release(chunks, dir);
                }
            }
            SyncTarget::Nothing => {}
        }
        Some(Synced { proc, incarnation, result })
    }

    /// Performs the write-backs that are due.
    #[inline(always)]
    fn poll_writeback(&mut self, chunks: &mut ChunkStore, now: SimTime) {
        if self.writeback.first().is_some_and(|(at, _)| *at <= now) {
            self.write_back_due(chunks, now);
        }
    }

    #[cold]
    fn write_back_due(&mut self, chunks: &mut ChunkStore, now: SimTime) {
        while self.writeback.first().is_some_and(|(at, _)| *at <= now) {
            let (at, inode) = self.writeback.pop_first().expect("the loop condition found a due write-back");
            if self.blocks_writeback(inode) {
                self.reschedule_writeback(inode, at + WRITEBACK_RETRY);
                continue;
            }
            match &mut self.inodes[inode as usize].body {
                Body::File(file) => file.write_back(chunks),
                Body::Dir(dir) => {
                    dir.writeback_at = None;
                    self.commit_changes(chunks, inode, u64::MAX);
                }
                Body::Free => unreachable!("a freed inode is not written back"),
            }
        }
    }

    /// Reschedules an inode's write-back.
    fn reschedule_writeback(&mut self, inode: InodeId, at: SimTime) {
        match &mut self.inodes[inode as usize].body {
            Body::File(file) => file.writeback_at = Some(at),
            Body::Dir(dir) => dir.writeback_at = Some(at),
            Body::Free => unreachable!("a freed inode is not written back"),
        }
        self.writeback.insert((at, inode));
    }

    /// Schedules a write-back for an inode that has become dirty.
    #[inline]
    fn schedule_writeback(&mut self, now: SimTime, inode: InodeId) {
        let writeback_at = match &mut self.inodes[inode as usize].body {
            Body::File(file) => &mut file.writeback_at,
            Body::Dir(dir) => &mut dir.writeback_at,
            Body::Free => unreachable!("a freed inode is not written"),
        };
        if writeback_at.is_none() {
            let at = now + self.writeback_rng.between(self.spec.writeback);
            *writeback_at = Some(at);
            self.writeback.insert((at, inode));
        }
    }

    /// Cancels an inode's write-back if it has become clean.
    fn cancel_writeback_if_clean(&mut self, inode: InodeId) {
        let (dirty, writeback_at) = match &mut self.inodes[inode as usize].body {
            Body::File(file) => (file.is_dirty(), &mut file.writeback_at),
            Body::Dir(dir) => (!dir.changes.is_empty(), &mut dir.writeback_at),
            Body::Free => return,
        };
        if !dirty && let Some(at) = writeback_at.take() {
            self.writeback.remove(&(at, inode));
        }
    }

    fn commit_changes(&mut self, chunks: &mut ChunkStore, dir: InodeId, up_to: u64) {
        let Body::Dir(body) = &mut self.inodes[dir as usize].body else { return };
        let durable = body.changes.partition_point(|(number, _)| *number <= up_to);
        let hidden: Vec<InodeId> =
            body.changes.drain(..durable).filter_map(|(_, change)| change.hidden()).collect();
        for inode in hidden {
            self.release(chunks, inode);
        }
        self.cancel_writeback_if_clean(dir);
    }

    fn alloc(&mut self, body: Body) -> InodeId {
        let inode = Inode { refs: 1, body };
        match self.free_inodes.pop() {
            Some(at) => {
                self.inodes[at as usize] = inode;
                at
            }
            None => {
                self.inodes.push(inode);
                self.inodes.len() as InodeId - 1
            }
        }
    }

    fn retain(&mut self, inode: InodeId) {
        self.inodes[inode as usize].refs += 1;
    }

    fn release(&mut self, chunks: &mut ChunkStore, id: InodeId) {
        let inode = &mut self.inodes[id as usize];
        assert!(inode.refs > 0, "an inode is released once for each reference");
        inode.refs -= 1;
        if inode.refs > 0 {
            return;
        }
        match std::mem::replace(&mut inode.body, Body::Free) {
            Body::File(file) => {
                self.used -= file.len();
                if let Some(at) = file.writeback_at {
                    self.writeback.remove(&(at, id));
                }
                file.free(chunks);
            }
            Body::Dir(dir) => {
                if let Some(at) = dir.writeback_at {
                    self.writeback.remove(&(at, id));
                }
                let hidden = dir.changes.iter().filter_map(|(_, change)| change.hidden());
                for child in dir.entries.values().copied().chain(hidden) {
                    self.release(chunks, child);
                }
            }
            Body::Free => unreachable!("an inode that has references is not free"),
        }
        self.free_inodes.push(id);
    }

    fn dir(&mut self, id: InodeId) -> &mut Dir {
        match &mut self.inodes[id as usize].body {
            Body::Dir(dir) => dir,
            _ => panic!("inode {id} is not a directory"),
        }
    }

    fn is_dir(&self, id: InodeId) -> bool {
        matches!(self.inodes[id as usize].body, Body::Dir(_))
    }

    fn lookup(&self, path: &str) -> Option<InodeId> {
        let below_recent = self.recent_dir.as_ref().and_then(|(recent, inode)| {
            let rest = path.strip_prefix(recent.as_str())?;
            (rest.is_empty() || rest.starts_with('/')).then_some((*inode, rest))
        });
        let (mut at, path) = below_recent.unwrap_or((ROOT, path));
        for name in path.split('/').filter(|name| !name.is_empty()) {
            let Body::Dir(dir) = &self.inodes[at as usize].body else { return None };
            at = *dir.entries.get(name)?;
        }
        Some(at)
    }

    /// Resolves a path to its parent directory and its last component.
    fn parent<'p>(&mut self, path: &'p str) -> Result<(InodeId, &'p str), DiskError> {
        let (dir, name) = split_last_name(path);
        Ok((self.lookup_dir(dir)?, name))
    }

    fn lookup_dir(&mut self, path: &str) -> Result<InodeId, DiskError> {
        if let Some((recent, inode)) = &self.recent_dir
            && recent == path
        {
            return Ok(*inode);
        }
        let inode = self.lookup(path).filter(|inode| self.is_dir(*inode)).ok_or(DiskError::NotFound)?;
        self.recent_dir = Some((path.to_owned(), inode));
        Ok(inode)
    }

    /// Returns the ancestor directories of a path, starting at the root.
    fn ancestors(&self, path: &str) -> Vec<InodeId> {
        let mut dirs = Vec::with_capacity(8);
        dirs.push(ROOT);
        for name in split_last_name(path).0.split('/').filter(|name| !name.is_empty()) {
            let Body::Dir(dir) = &self.inodes[dirs[dirs.len() - 1] as usize].body else { break };
            let Some(&next) = dir.entries.get(name) else { break };
            dirs.push(next);
        }
        dirs
    }

    fn change(&mut self, now: SimTime, dir: InodeId, change: Change) {
        self.next_change += 1;
        let number = self.next_change;
        self.dir(dir).changes.push((number, change));
        self.schedule_writeback(now, dir);
    }

    /// Links an inode under a name. The name takes over the caller's reference.
    fn link(&mut self, now: SimTime, dir: InodeId, name: &str, inode: InodeId) {
        let hidden = self.dir(dir).entries.insert(name.to_owned(), inode);
        self.change(now, dir, Change::Linked { name: name.to_owned(), hidden });
    }

    // --- inspecting the page cache, for checkers and reports

    /// Returns the paths of all files, sorted.
    pub fn files(&self) -> Vec<String> {
        let mut found = Vec::new();
        self.walk(ROOT, "", &mut |path, body| {
            if matches!(body, Body::File(_)) {
                found.push(path.to_owned());
            }
        });
        found
    }

    /// Returns the paths of the outermost directories that contain a file of this name.
    pub(crate) fn dirs_containing(&self, file: &str) -> Vec<String> {
        let (mut found, mut open) = (Vec::new(), vec![(ROOT, String::new())]);
        while let Some((inode, path)) = open.pop() {
            let Body::Dir(dir) = &self.inodes[inode as usize].body else { continue };
            if dir.entries.contains_key(file) {
                found.push(path);
            } else {
                open.extend(dir.entries.iter().map(|(name, inode)| (*inode, format!("{path}/{name}"))));
            }
        }
        found
    }

    /// Concatenates the files of a directory whose names end with `suffix`, in the order of their names.
    pub fn concatenated(&self, chunks: &ChunkStore, dir: &str, suffix: &str) -> Vec<u8> {
        let mut bytes = Vec::new();
        let Some(Body::Dir(dir)) = self.lookup(dir).map(|inode| &self.inodes[inode as usize].body) else {
            return bytes;
        };
        for (_, inode) in dir.entries.iter().filter(|(name, _)| name.ends_with(suffix)) {
            if let Body::File(file) = &self.inodes[*inode as usize].body {
                bytes.extend(content_of(file, chunks));
            }
        }
        bytes
    }

    /// Returns the entire content of a file.
    pub fn content(&self, chunks: &ChunkStore, path: &str) -> Option<Vec<u8>> {
        let Body::File(file) = &self.inodes[self.lookup(path)? as usize].body else { return None };
        Some(content_of(file, chunks))
    }

    /// Returns the last `len` bytes of a file, or all of a shorter one.
    pub fn tail(&self, chunks: &ChunkStore, path: &str, len: usize) -> Option<Vec<u8>> {
        let Body::File(file) = &self.inodes[self.lookup(path)? as usize].body else { return None };
        let mut bytes = vec![0; len.min(file.len() as usize)];
        file.copy(chunks, file.len() - bytes.len() as u64, &mut bytes);
        Some(bytes)
    }

    fn walk(&self, dir: InodeId, prefix: &str, visit: &mut impl FnMut(&str, &Body)) {
        let Body::Dir(body) = &self.inodes[dir as usize].body else { return };
        for (name, inode) in &body.entries {
            let path = if prefix.is_empty() { name.clone() } else { format!("{prefix}/{name}") };
            let body = &self.inodes[*inode as usize].body;
            visit(&path, body);
            if matches!(body, Body::Dir(_)) {
                self.walk(*inode, &path, visit);
            }
        }
    }

    /// Writes all files and directories to the real directory `below`.
    pub fn export(&self, chunks: &ChunkStore, below: &Path) -> std::io::Result<()> {
        std::fs::create_dir_all(below)?;
        let mut result = Ok(());
        self.walk(ROOT, "", &mut |path, body| {
            if result.is_err() {
                return;
            }
            // A scenario chooses `log.dirs`, which may have `..` or the name of a drive.
            let stays_below = |part| matches!(part, Component::Normal(_) | Component::CurDir);
            result = match body {
                _ if !Path::new(path).components().all(stays_below) => Err(std::io::Error::other(format!(
                    "the log directory {path} would be outside it; change log.dirs"
                ))),
                Body::Dir(_) => std::fs::create_dir_all(below.join(path)),
                Body::File(file) => std::fs::write(below.join(path), content_of(file, chunks)),
                Body::Free => unreachable!("a directory entry never refers to a freed inode"),
            };
        });
        result
    }

    /// Durably writes a whole file and creates its directories. Used to format a disk before the simulation
    /// starts.
    pub fn put(&mut self, chunks: &mut ChunkStore, path: &str, content: Bytes) -> Result<(), DiskError> {
        let (dirs, name) = path.rsplit_once('/').unwrap_or(("", path));
        let at = self.put_dir(dirs)?;
        self.used += content.len() as u64;
        self.forget_room();
        let file = File::with(chunks, content);
        let inode = self.alloc(Body::File(file));
        if let Some(old) = self.dir(at).entries.insert(name.to_owned(), inode) {
            self.release(chunks, old);
        }
        Ok(())
    }

    /// Durably creates a directory and its ancestors.
    fn put_dir(&mut self, path: &str) -> Result<InodeId, DiskError> {
        let mut at = ROOT;
        for name in path.split('/').filter(|name| !name.is_empty()) {
            at = match self.dir(at).entries.get(name).copied() {
                Some(next) if self.is_dir(next) => next,
                Some(_) => return Err(DiskError::Exists),
                None => {
                    let next = self.alloc(Body::Dir(Dir::default()));
                    self.dir(at).entries.insert(name.to_owned(), next);
                    next
                }
            };
        }
        Ok(at)
    }

    /// Takes a snapshot of all files and directories.
    pub fn image(&self, chunks: &ChunkStore) -> DiskImage {
        let mut image = DiskImage::default();
        self.walk(ROOT, "", &mut |path, body| match body {
            Body::Dir(_) => image.dirs.push(path.to_owned()),
            Body::File(file) => image.files.push((path.to_owned(), content_of(file, chunks).into())),
            Body::Free => unreachable!("a directory entry never refers to a freed inode"),
        });
        image
    }

    /// Replaces this disk with a healthy one that durably holds the content of `image`.
    pub fn restore(&mut self, chunks: &mut ChunkStore, image: &DiskImage) -> Result<(), DiskError> {
        self.wipe(chunks);
        for dir in &image.dirs {
            self.put_dir(dir)?;
        }
        for (path, content) in &image.files {
            self.put(chunks, path, content.clone())?;
        }
        Ok(())
    }
}

/// A snapshot of a disk's content.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DiskImage {
    dirs: Vec<String>,
    files: Vec<(String, Bytes)>,
}

/// Splits a path into its directory and its last name. Paths are short, so a loop is faster than `rsplit_once`.
fn split_last_name(path: &str) -> (&str, &str) {
    path.bytes().rposition(|byte| byte == b'/').map_or(("", path), |at| (&path[..at], &path[at + 1..]))
}

fn content_of(file: &File, chunks: &ChunkStore) -> Vec<u8> {
    let mut content = vec![0; file.len() as usize];
    file.copy(chunks, 0, &mut content);
    content
}
