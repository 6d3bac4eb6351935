//! In-memory disk for tests. It separates the page cache from durable state and supports power loss and
//! injected errors.
//!
//! A write is visible in the page cache immediately, and is durable once a sync that started after it has
//! completed. A directory entry is durable only once its directory has been synced (or the file was created
//! by `replace`), even if the file itself was synced. This is the strictest reading of POSIX, so a missing
//! directory sync is detected. Ancestor directories become durable along with the entry, as on journaling
//! file systems.

mod content;
mod port;
#[cfg(test)]
mod tests;

use alloc::collections::{BTreeMap, VecDeque};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use bytes::Bytes;
use wire::sans_io::Nanos;

use super::{Disk, DiskError, FileId, Ticket};
use content::Content;

/// The operation that an injected fault affects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Op {
    /// `open` of a path.
    Open,
    /// `read`, `read_at` and `list`.
    Read,
    /// `append`.
    Append,
    /// `truncate`.
    Truncate,
    /// `rename`, matched by the source path.
    Rename,
    /// `remove`.
    Remove,
    /// `sync`, `sync_dir` and `replace`. The ticket completes with the error.
    Sync,
}

/// An error injected into operations on matching paths.
#[derive(Clone, Debug)]
pub struct Fault {
    pub op: Op,
    /// Substring that a path must contain to match.
    pub path_contains: String,
    /// Error returned to the caller.
    pub error: DiskError,
    /// Number of remaining operations to fail.
    pub times: u32,
}

/// Effect of a power loss on bytes that were never synced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unsynced {
    /// All unsynced data is lost.
    Lost,
    /// All unsynced data survives, including directory entries.
    Kept,
    /// Each file keeps this fraction, in thousandths, of the bytes appended since its last sync.
    Part(u32),
}

/// Inode number. An inode lives as long as a directory entry or an open file refers to it.
type Inode = u64;

#[derive(Clone, Debug)]
enum Node {
    File { cache: Content, durable: Content },
    Dir { cache: BTreeMap<String, Inode>, durable: BTreeMap<String, Inode> },
}

#[derive(Clone, Debug)]
enum Pending {
    /// Superseded by a later sync that completed first.
    Done,
    File {
        inode: Inode,
        content: Content,
    },
    Dir {
        inode: Inode,
        entries: BTreeMap<String, Inode>,
        ancestors: Vec<(Inode, String, Inode)>,
    },
    Replace {
        dir: Inode,
        name: String,
        inode: Inode,
        ancestors: Vec<(Inode, String, Inode)>,
    },
}

impl Pending {
    fn target(&self) -> Option<Inode> {
        match self {
            Pending::File { inode, .. } | Pending::Dir { inode, .. } => Some(*inode),
            Pending::Replace { dir, .. } => Some(*dir),
            Pending::Done => None,
        }
    }
}

/// In-memory file system of one host.
#[derive(Clone, Debug)]
pub struct MemDisk {
    nodes: BTreeMap<Inode, Node>,
    open: BTreeMap<u64, (Inode, String)>,
    next: u64,
    pending: BTreeMap<Ticket, (Pending, Result<(), DiskError>)>,
    done: VecDeque<(Ticket, Result<(), DiskError>)>,
    manual: bool,
    faults: Vec<Fault>,
    capacity: Option<u64>,
    replace_time: Nanos,
}

const ROOT: Inode = 0;

impl Default for MemDisk {
    fn default() -> MemDisk {
        MemDisk::new()
    }
}

impl MemDisk {
    /// Creates an empty disk whose syncs complete immediately. Collect their tickets with
    /// [`MemDisk::take_synced`].
    pub fn new() -> MemDisk {
        let mut nodes = BTreeMap::new();
        nodes.insert(ROOT, Node::Dir { cache: BTreeMap::new(), durable: BTreeMap::new() });
        MemDisk {
            nodes,
            open: BTreeMap::new(),
            next: 1,
            pending: BTreeMap::new(),
            done: VecDeque::new(),
            manual: false,
            faults: Vec::new(),
            capacity: None,
            replace_time: Nanos::ZERO,
        }
    }

    /// Like [`MemDisk::new`], but syncs complete only through [`MemDisk::complete`] and
    /// [`MemDisk::complete_all`].
    pub fn manual() -> MemDisk {
        MemDisk { manual: true, ..MemDisk::new() }
    }

    /// Sets whether syncs must be completed manually.
    pub fn set_manual(&mut self, manual: bool) {
        self.manual = manual;
    }

    /// Returns the syncs completed since the last call, in order. Pass each to the node as `Input::Synced`.
    pub fn take_synced(&mut self) -> Vec<(Ticket, Result<(), DiskError>)> {
        self.done.drain(..).collect()
    }

    /// Returns the tickets of pending syncs, oldest first.
    pub fn pending(&self) -> Vec<Ticket> {
        self.pending.keys().copied().collect()
    }

    /// Completes one pending sync.
    pub fn complete(&mut self, ticket: Ticket) {
        let (pending, result) = self.pending.remove(&ticket).expect("the ticket belongs to a pending sync");
        if result.is_ok() {
            // A later sync also covers earlier pending syncs of the same file or directory.
            let mut earlier = Vec::new();
            for (_, (other, result)) in self.pending.range_mut(..ticket) {
                if other.target() == pending.target() && result.is_ok() {
                    earlier.push(core::mem::replace(other, Pending::Done));
                }
            }
            for pending in earlier.into_iter().chain([pending]) {
                self.make_durable(pending);
            }
        }
        self.done.push_back((ticket, result));
    }

    /// Completes all pending syncs in order and returns their tickets.
    pub fn complete_all(&mut self) -> Vec<(Ticket, Result<(), DiskError>)> {
        for ticket in self.pending() {
            self.complete(ticket);
        }
        self.take_synced()
    }

    pub fn inject(&mut self, fault: Fault) {
        self.faults.push(fault);
    }

    /// Removes all injected faults.
    pub fn heal(&mut self) {
        self.faults.clear();
    }

    /// Limits the total size of all files. Appends beyond the limit fail with [`DiskError::Full`].
    pub fn set_capacity(&mut self, bytes: Option<u64>) {
        self.capacity = bytes;
    }

    /// Sets the result of `Disk::replace_time`, as on a slow disk.
    pub fn set_replace_time(&mut self, time: Nanos) {
        self.replace_time = time;
    }

    /// Simulates `kill -9`: open files and tickets are dropped, and the page cache survives.
    pub fn crash(&mut self) {
        self.open.clear();
        self.done.clear();
        // The kernel finishes pending syncs even though the process is gone.
        for (_, (pending, result)) in core::mem::take(&mut self.pending) {
            if result.is_ok() {
                self.make_durable(pending);
            }
        }
    }

    /// Simulates a power loss: durable data survives, and `unsynced` determines what happens to the rest.
    pub fn power_loss(&mut self, unsynced: Unsynced) {
        self.open.clear();
        self.done.clear();
        self.pending.clear();
        for node in self.nodes.values_mut() {
            match node {
                Node::File { cache, durable } => {
                    match unsynced {
                        Unsynced::Lost => *cache = durable.clone(),
                        Unsynced::Kept => {}
                        Unsynced::Part(thousandths) => {
                            let grown = cache.len().saturating_sub(durable.len());
                            if grown == 0 {
                                *cache = durable.clone();
                            } else {
                                cache.truncate(durable.len() + grown * u64::from(thousandths) / 1_000);
                            }
                        }
                    }
                    *durable = cache.clone();
                }
                Node::Dir { cache, durable } => {
                    if unsynced == Unsynced::Lost {
                        *cache = durable.clone();
                    }
                    *durable = cache.clone();
                }
            }
        }
        self.collect_garbage();
    }

    /// Writes a file durably, creating its parent directories. For test setup.
    pub fn put(&mut self, path: &str, content: impl Into<Bytes>) {
        if let Some((dir, _)) = path.rsplit_once('/') {
            self.mkdir(dir).expect("no parent of the path is a regular file");
        }
        let mut data = Content::default();
        data.push(content.into());
        let inode = self.alloc(Node::File { cache: data.clone(), durable: data });
        let (dir, name) = self.parent(path).expect("the parent directory was created above");
        let ancestors = self.ancestors(path);
        self.entries(dir).insert(name.to_string(), inode);
        self.make_names_durable(ancestors);
        self.durable_entries(dir).insert(name.to_string(), inode);
    }

    /// Durably XORs one byte of a file with `mask`, to simulate bit flips on the device.
    pub fn corrupt(&mut self, path: &str, offset: u64, mask: u8) {
        let mut content = self.read_file(path).expect("the file exists").to_vec();
        content[offset as usize] ^= mask;
        self.put(path, content);
    }

    /// Returns the paths of all files, sorted.
    pub fn files(&self) -> Vec<String> {
        let mut found = Vec::new();
        self.walk(ROOT, "", &mut found);
        found
    }

    fn walk(&self, dir: Inode, prefix: &str, found: &mut Vec<String>) {
        let Node::Dir { cache, .. } = &self.nodes[&dir] else { return };
        for (name, inode) in cache {
            let path = if prefix.is_empty() { name.clone() } else { alloc::format!("{prefix}/{name}") };
            match &self.nodes[inode] {
                Node::File { .. } => found.push(path),
                Node::Dir { .. } => self.walk(*inode, &path, found),
            }
        }
    }

    fn alloc(&mut self, node: Node) -> Inode {
        self.next += 1;
        self.nodes.insert(self.next, node);
        self.next
    }

    fn entries(&mut self, dir: Inode) -> &mut BTreeMap<String, Inode> {
        match self.nodes.get_mut(&dir) {
            Some(Node::Dir { cache, .. }) => cache,
            _ => panic!("inode {dir} is not a directory"),
        }
    }

    fn durable_entries(&mut self, dir: Inode) -> &mut BTreeMap<String, Inode> {
        match self.nodes.get_mut(&dir) {
            Some(Node::Dir { durable, .. }) => durable,
            _ => panic!("inode {dir} is not a directory"),
        }
    }

    fn lookup(&self, path: &str) -> Option<Inode> {
        let mut inode = ROOT;
        for name in path.split('/').filter(|name| !name.is_empty()) {
            let Node::Dir { cache, .. } = &self.nodes[&inode] else { return None };
            inode = *cache.get(name)?;
        }
        Some(inode)
    }

    /// Splits a path into its parent directory and its last component.
    fn parent<'p>(&self, path: &'p str) -> Result<(Inode, &'p str), DiskError> {
        let (dir, name) = path.rsplit_once('/').unwrap_or(("", path));
        let inode = self.lookup(dir).ok_or(DiskError::NotFound)?;
        match self.nodes[&inode] {
            Node::Dir { .. } => Ok((inode, name)),
            Node::File { .. } => Err(DiskError::NotFound),
        }
    }

    /// Returns the directory entries that lead to `path`, excluding its last component.
    fn ancestors(&self, path: &str) -> Vec<(Inode, String, Inode)> {
        let mut entries = Vec::new();
        let mut inode = ROOT;
        let Some((dirs, _)) = path.rsplit_once('/') else { return entries };
        for name in dirs.split('/') {
            let Node::Dir { cache, .. } = &self.nodes[&inode] else { break };
            let Some(&next) = cache.get(name) else { break };
            entries.push((inode, name.to_string(), next));
            inode = next;
        }
        entries
    }

    fn make_names_durable(&mut self, ancestors: Vec<(Inode, String, Inode)>) {
        for (dir, name, inode) in ancestors {
            // Skip entries that were renamed or removed since. A later directory sync makes that change
            // durable.
            if self.nodes.contains_key(&dir) && self.entries(dir).get(&name) == Some(&inode) {
                self.durable_entries(dir).insert(name, inode);
            }
        }
    }

    fn make_durable(&mut self, pending: Pending) {
        match pending {
            Pending::Done => {}
            Pending::File { inode, content } => {
                if let Some(Node::File { durable, .. }) = self.nodes.get_mut(&inode) {
                    *durable = content;
                }
            }
            Pending::Dir { inode, entries, ancestors } => {
                self.make_names_durable(ancestors);
                if let Some(Node::Dir { durable, .. }) = self.nodes.get_mut(&inode) {
                    *durable = entries;
                }
            }
            Pending::Replace { dir, name, inode, ancestors } => {
                self.make_names_durable(ancestors);
                if let Some(Node::Dir { durable, .. }) = self.nodes.get_mut(&dir) {
                    durable.insert(name, inode);
                }
            }
        }
    }

    fn start_sync(&mut self, pending: Pending, path: &str) -> Ticket {
        self.next += 1;
        let ticket = Ticket(self.next);
        let result = self.check_faults(Op::Sync, path);
        self.pending.insert(ticket, (pending, result));
        if !self.manual {
            self.complete(ticket);
        }
        ticket
    }

    /// Returns the error of the first matching fault, if any, and decrements its count.
    fn check_faults(&mut self, op: Op, path: &str) -> Result<(), DiskError> {
        let hit =
            self.faults.iter_mut().find(|f| f.op == op && f.times > 0 && path.contains(&f.path_contains));
        match hit {
            Some(fault) => {
                fault.times -= 1;
                Err(fault.error)
            }
            None => Ok(()),
        }
    }

    fn file(&self, file: FileId) -> &(Inode, String) {
        self.open.get(&file.0).expect("the file id refers to an open file")
    }

    fn content(&mut self, file: FileId) -> &mut Content {
        let inode = self.file(file).0;
        match self.nodes.get_mut(&inode) {
            Some(Node::File { cache, .. }) => cache,
            _ => panic!("an open file id refers to a directory or a freed inode"),
        }
    }

    /// Frees inodes that no directory entry (durable or cached) and no open file refers to. Useful when
    /// measuring memory.
    pub fn collect_garbage(&mut self) {
        let mut reachable = BTreeMap::new();
        let mut todo: Vec<Inode> = self.open.values().map(|(inode, _)| *inode).collect();
        todo.push(ROOT);
        while let Some(inode) = todo.pop() {
            if reachable.insert(inode, ()).is_none()
                && let Some(Node::Dir { cache, durable }) = self.nodes.get(&inode)
            {
                todo.extend(cache.values().chain(durable.values()));
            }
        }
        self.nodes.retain(|inode, _| reachable.contains_key(inode));
    }
}
