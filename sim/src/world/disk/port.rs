//! A process's access to its host's disk while it handles one input.

use broker_core::disk::{Disk, DiskError, FileId, Ticket};
use bytes::Bytes;
use wire::Rope;
use wire::drive::Nanos;

use super::super::agenda::{Agenda, Kind};
use super::super::chunks::ChunkStore;
use super::super::digest::{Digest, ItemKind};
use super::super::time::{Between, SimTime};
use super::fault::Does;
use super::file::File;
use super::{Body, Change, Dir, Handle, InodeId, Pending, SimDisk, Syncing};

/// Implements `Disk` by borrowing the parts of the world that a disk operation touches.
pub struct DiskPort<'a> {
    pub disk: &'a mut SimDisk,
    /// Storage for the bytes of all disks.
    pub chunks: &'a mut ChunkStore,
    /// Receives the completion events of syncs.
    pub agenda: &'a mut Agenda,
    /// Receives every operation.
    pub digest: &'a mut Digest,
    /// Time of the input that is being handled.
    pub now: SimTime,
    pub host: u32,
    pub proc: u32,
    pub incarnation: u32,
    /// Extra time that the operations have taken so far.
    pub cost: Nanos,
}

impl DiskPort<'_> {
    #[inline(always)]
    fn begin(&mut self, kind: ItemKind, a: u64, len: u64) {
        self.digest.item(kind, self.now, self.proc, a, len);
        self.disk.settle(self.chunks, self.now);
    }

    fn begin_path(&mut self, kind: ItemKind, a: u64, path: &str) {
        self.digest.text(kind, self.now, self.proc, a, path);
        self.disk.settle(self.chunks, self.now);
    }

    /// Applies the faults on `path` to an operation, and adds its extra latency to `cost`.
    fn strike(&mut self, path: &str, does: Does) -> Result<(), DiskError> {
        if self.disk.faults.is_empty() {
            return Ok(());
        }
        let longer = self.disk.strike(self.agenda, self.now, self.host, path, does)?;
        self.cost = Nanos(self.cost.0 + longer.0);
        Ok(())
    }

    /// Applies the faults on `path` to a sync. The extra latency delays the sync, not the process.
    fn strike_sync(&mut self, path: &str) -> Result<Nanos, DiskError> {
        if self.disk.faults.is_empty() {
            return Ok(Nanos::ZERO);
        }
        self.disk.strike(self.agenda, self.now, self.host, path, Does::Sync)
    }

    #[inline]
    fn strike_file(&mut self, file: FileId, does: Does) -> Result<(), DiskError> {
        if self.disk.faults.is_empty() {
            return Ok(());
        }
        self.strike_path_of(file, does)
    }

    #[cold]
    #[inline(never)]
    fn strike_path_of(&mut self, file: FileId, does: Does) -> Result<(), DiskError> {
        let path = self.handle(file).path.clone();
        self.strike(&path, does)
    }

    #[inline(always)]
    fn handle(&self, file: FileId) -> &Handle {
        let handle = &self.disk.handles[file.0 as u32 as usize];
        assert!(handle.generation == (file.0 >> 32) as u32 && handle.inode.is_some(), "{file:?} is not open");
        handle
    }

    #[inline(always)]
    fn inode(&self, file: FileId) -> InodeId {
        self.handle(file).inode.expect("an open file has an inode")
    }

    #[inline]
    fn file(&mut self, inode: InodeId) -> &mut File {
        match &mut self.disk.inodes[inode as usize].body {
            Body::File(file) => file,
            _ => panic!("an open handle refers to a file inode"),
        }
    }

    /// Starts a sync of `path`. `result` is the outcome of applying the faults: an error, or the extra
    /// latency.
    fn start_sync(&mut self, path: &str, pending: Pending, result: Result<Nanos, DiskError>) -> Ticket {
        self.disk.next_ticket += 1;
        let ticket = self.disk.next_ticket;
        for inode in pending.inodes() {
            self.disk.retain(inode);
        }
        if let Pending::File(inode) = pending {
            self.file(inode).begin_flush(ticket);
        }
        let takes = self.disk.sync_chance.between(self.disk.spec.fsync);
        let takes = Nanos(takes.0 + result.map_or(0, |longer| longer.0));
        let lies = !self.disk.faults.is_empty() && self.disk.lies_about(path);
        let result = result.map(|_| ());
        let Between { low, .. } = self.disk.spec.fsync;
        assert!(takes >= low, "a sync takes at least the minimum fsync time");
        let (proc, incarnation) = (self.proc, self.incarnation);
        self.disk.syncing.insert(ticket, Syncing { proc, incarnation, pending, result, lies });
        self.agenda.push(self.now + takes, Kind::SyncDone, self.host, ticket);
        Ticket(u64::from(ticket))
    }

    fn has_room(&self, more: u64) -> bool {
        self.disk.spec.capacity.is_none_or(|capacity| self.disk.used + more <= capacity)
    }

    /// Starts a read. Returns the file and the chunk store if the range is within the file.
    #[inline(always)]
    fn range(&mut self, file: FileId, offset: u64, len: u64) -> Result<(&File, &mut ChunkStore), DiskError> {
        self.begin(ItemKind::DiskRead, offset << 16 | (file.0 & 0xffff), len);
        self.strike_file(file, Does::Read)?;
        let Body::File(file) = &self.disk.inodes[self.inode(file) as usize].body else {
            unreachable!("an open handle refers to a file inode")
        };
        if offset.checked_add(len).is_none_or(|end| end > file.len()) {
            Err(DiskError::Eof)
        } else {
            Ok((file, self.chunks))
        }
    }
}

impl Pending {
    pub(super) fn inodes(&self) -> Vec<InodeId> {
        match self {
            Pending::File(inode) => vec![*inode],
            Pending::Dirs(dirs, _) => dirs.clone(),
            Pending::Nothing => Vec::new(),
        }
    }
}

impl Disk for DiskPort<'_> {
    fn open(&mut self, path: &str, create: bool) -> Result<FileId, DiskError> {
        self.begin_path(ItemKind::DiskOpen, u64::from(create), path);
        self.strike(path, Does::Read)?;
        let (dir, name) = self.disk.parent(path)?;
        let inode = match self.disk.dir(dir).entries.get(name).copied() {
            Some(inode) if self.disk.is_dir(inode) => return Err(DiskError::Exists),
            Some(inode) => inode,
            None if create => {
                self.strike(path, Does::Write(0))?;
                let inode = self.disk.alloc(Body::File(File::default()));
                self.disk.link(self.now, dir, name, inode);
                inode
            }
            None => return Err(DiskError::NotFound),
        };
        self.disk.retain(inode);
        let at = match self.disk.free_handles.pop() {
            Some(at) => at as usize,
            None => {
                self.disk.handles.push(Handle { generation: 0, inode: None, path: "".into() });
                self.disk.handles.len() - 1
            }
        };
        let handle = &mut self.disk.handles[at];
        (handle.inode, handle.path) = (Some(inode), path.into());
        Ok(FileId(u64::from(handle.generation) << 32 | at as u64))
    }

    fn close(&mut self, file: FileId) {
        self.begin(ItemKind::DiskClose, file.0, 0);
        let inode = self.inode(file);
        let at = file.0 as u32;
        let handle = &mut self.disk.handles[at as usize];
        handle.inode = None;
        handle.generation += 1;
        self.disk.free_handles.push(at);
        self.disk.release(self.chunks, inode);
    }

    fn mkdir(&mut self, path: &str) -> Result<(), DiskError> {
        self.begin_path(ItemKind::DiskMkdir, 0, path);
        if !self.disk.faults.is_empty() {
            let there = self.disk.lookup(path).is_some_and(|dir| self.disk.is_dir(dir));
            self.strike(path, if there { Does::Read } else { Does::Write(0) })?;
        }
        let mut at = super::ROOT;
        for name in path.split('/').filter(|name| !name.is_empty()) {
            at = match self.disk.dir(at).entries.get(name).copied() {
                Some(next) if self.disk.is_dir(next) => next,
                Some(_) => return Err(DiskError::Exists),
                None => {
                    let next = self.disk.alloc(Body::Dir(Dir::default()));
                    self.disk.link(self.now, at, name, next);
                    next
                }
            };
        }
        self.disk.recent_dir = Some((path.to_owned(), at));
        Ok(())
    }

    fn list(&mut self, path: &str) -> Result<Vec<String>, DiskError> {
        self.begin_path(ItemKind::DiskList, 0, path);
        self.strike(path, Does::Read)?;
        let inode = self.disk.lookup_dir(path)?;
        Ok(self.disk.dir(inode).entries.keys().cloned().collect())
    }

    fn rename(&mut self, from: &str, to: &str) -> Result<(), DiskError> {
        self.begin_path(ItemKind::DiskRename, 0, from);
        self.digest.text(ItemKind::DiskRename, self.now, self.proc, 1, to);
        self.strike(from, Does::Write(0))?;
        let (from_dir, from_name) = self.disk.parent(from)?;
        let (to_dir, to_name) = self.disk.parent(to)?;
        let inode = *self.disk.dir(from_dir).entries.get(from_name).ok_or(DiskError::NotFound)?;
        if (from_dir, from_name) == (to_dir, to_name) {
            return Ok(());
        }
        let over = self.disk.dir(to_dir).entries.get(to_name).copied();
        if over.is_some_and(|over| self.disk.is_dir(over) || self.disk.is_dir(inode)) {
            return Err(DiskError::Exists);
        }
        self.disk.recent_dir = None;
        self.disk.dir(from_dir).entries.remove(from_name);
        if from_dir == to_dir {
            let hidden = self.disk.dir(to_dir).entries.insert(to_name.to_owned(), inode);
            let (from, to) = (from_name.to_owned(), to_name.to_owned());
            self.disk.change(self.now, to_dir, Change::Renamed { from, to, hidden });
        } else {
            // A rename across directories: the unlink change keeps the old name's reference, and the new name
            // takes its own.
            self.disk.retain(inode);
            self.disk.link(self.now, to_dir, to_name, inode);
            let change = Change::Unlinked { name: from_name.to_owned(), hidden: inode };
            self.disk.change(self.now, from_dir, change);
        }
        Ok(())
    }

    fn remove(&mut self, path: &str) -> Result<(), DiskError> {
        self.begin_path(ItemKind::DiskRemove, 0, path);
        self.strike(path, Does::Free)?;
        let (dir, name) = self.disk.parent(path)?;
        let hidden = self.disk.dir(dir).entries.remove(name).ok_or(DiskError::NotFound)?;
        self.disk.change(self.now, dir, Change::Unlinked { name: name.to_owned(), hidden });
        Ok(())
    }

    fn len(&mut self, file: FileId) -> Result<u64, DiskError> {
        self.begin(ItemKind::DiskLen, file.0, 0);
        self.strike_file(file, Does::Read)?;
        let inode = self.inode(file);
        Ok(self.file(inode).len())
    }

    fn read(&mut self, file: FileId, offset: u64, len: usize, out: &mut Rope) -> Result<(), DiskError> {
        let (file, chunks) = self.range(file, offset, len as u64)?;
        file.read(chunks, offset, len as u64, out);
        Ok(())
    }

    fn read_at(&mut self, file: FileId, offset: u64, out: &mut [u8]) -> Result<(), DiskError> {
        let (file, chunks) = self.range(file, offset, out.len() as u64)?;
        file.copy(chunks, offset, out);
        Ok(())
    }

    fn append(&mut self, file: FileId, pieces: &[Bytes]) -> Result<(), DiskError> {
        let len = match pieces {
            [one] => one.len() as u64,
            _ => pieces.iter().map(|p| p.len() as u64).sum(),
        };
        self.digest.counted_bytes(ItemKind::DiskAppend, self.now, self.proc, file.0, len, pieces);
        self.disk.settle(self.chunks, self.now);
        self.strike_file(file, Does::Write(len))?;
        if !self.has_room(len) {
            return Err(DiskError::Full);
        }
        let inode = self.inode(file);
        let Body::File(file) = &mut self.disk.inodes[inode as usize].body else {
            unreachable!("an open handle refers to a file inode")
        };
        for piece in pieces {
            file.append(self.chunks, piece);
        }
        self.disk.used += len;
        if file.writeback_at.is_none() {
            self.disk.dirtied(self.now, inode);
        }
        Ok(())
    }

    fn truncate(&mut self, file: FileId, len: u64) -> Result<(), DiskError> {
        self.begin(ItemKind::DiskTruncate, file.0, len);
        self.strike_file(file, Does::Free)?;
        let inode = self.inode(file);
        let Body::File(file) = &mut self.disk.inodes[inode as usize].body else {
            unreachable!("an open handle refers to a file inode")
        };
        let before = file.len();
        file.truncate(self.chunks, len);
        self.disk.used -= before - file.len();
        self.disk.dirtied(self.now, inode);
        Ok(())
    }

    fn replace(&mut self, path: &str, content: Bytes) -> Ticket {
        self.begin_path(ItemKind::DiskReplace, content.len() as u64, path);
        self.digest.bytes(ItemKind::DiskReplace, self.now, self.proc, 0, std::slice::from_ref(&content));
        let len = content.len() as u64;
        let mut may = self.strike(path, Does::Write(len)).and_then(|()| self.strike_sync(path));
        if !self.has_room(len) {
            may = may.and(Err(DiskError::Full));
        }
        let place = may.and_then(|longer| Ok((longer, self.disk.parent(path)?)));
        match place {
            Err(error) => self.start_sync(path, Pending::Nothing, Err(error)),
            Ok((longer, (dir, name))) => {
                // The bytes reach the medium before the name does, so the name never refers to partial
                // content.
                let file = File::with(self.chunks, content);
                let inode = self.disk.alloc(Body::File(file));
                self.disk.used += len;
                self.disk.link(self.now, dir, name, inode);
                let up_to = self.disk.next_change;
                self.start_sync(path, Pending::Dirs(self.disk.dirs_above(path), up_to), Ok(longer))
            }
        }
    }

    fn sync(&mut self, file: FileId) -> Ticket {
        self.begin(ItemKind::DiskSync, file.0, 0);
        // The path is needed only to match faults.
        let path = if self.disk.faults.is_empty() { "".into() } else { self.handle(file).path.clone() };
        let result = self.strike_sync(&path);
        let inode = self.inode(file);
        self.start_sync(&path, Pending::File(inode), result)
    }

    fn sync_dir(&mut self, path: &str) -> Ticket {
        self.begin_path(ItemKind::DiskSyncDir, 0, path);
        let result = self.strike_sync(path);
        let mut dirs = self.disk.dirs_above(path);
        match self.disk.lookup(path) {
            Some(dir) if self.disk.is_dir(dir) => {
                if dir != super::ROOT {
                    dirs.push(dir);
                }
                let up_to = self.disk.next_change;
                self.start_sync(path, Pending::Dirs(dirs, up_to), result)
            }
            _ => self.start_sync(path, Pending::Nothing, Err(DiskError::NotFound)),
        }
    }

    fn exists(&mut self, path: &str) -> bool {
        self.begin_path(ItemKind::DiskLen, 0, path);
        !self.disk.is_gone(path) && self.disk.lookup(path).is_some()
    }
}
