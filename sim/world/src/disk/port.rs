//! A process's access to its host's disk while it handles one input.

use broker_core::disk::{Disk, DiskError, DiskSpace, FileId, Ticket};
use bytes::Bytes;
use wire::Rope;
use wire::sans_io::{ConnId, Nanos};

use super::fault::Operation;
use super::file::File;
use super::{
    Body, Change, Dir, Handle, InodeId, MIN_RECOVERY_TIME, PendingSync, SimDisk, Stalls, SyncTarget,
    split_last_name,
};
use crate::chunks::ChunkStore;
use crate::digest::{Digest, ItemKind};
use crate::queue::{EventQueue, Kind};
use crate::time::{Between, SimTime};

/// Implements `Disk` by borrowing the parts of the world that a disk operation touches.
pub struct DiskPort<'a> {
    pub disk: &'a mut SimDisk,
    /// Storage for the bytes of all disks.
    pub chunks: &'a mut ChunkStore,
    /// Receives the completion events of syncs.
    pub queue: &'a mut EventQueue,
    /// Receives every operation.
    pub digest: &'a mut Digest,
    /// Time of the input that is being handled.
    pub now: SimTime,
    pub host: u32,
    pub proc: u32,
    pub incarnation: u32,
    /// The time that the operations so far have spent on a slow disk.
    pub stalls: Option<Box<Stalls>>,
}

impl DiskPort<'_> {
    #[inline(always)]
    fn start_op(&mut self, kind: ItemKind, a: u64, len: u64) {
        self.digest.item(kind, self.now, self.proc, a, len);
        self.disk.poll_writeback(self.chunks, self.now);
    }

    fn start_path_op(&mut self, kind: ItemKind, a: u64, path: &str) {
        self.digest.text(kind, self.now, self.proc, a, path);
        self.disk.poll_writeback(self.chunks, self.now);
    }

    /// Applies the faults on `path` to an operation, and records its extra latency.
    fn apply_faults(&mut self, path: &str, operation: Operation) -> Result<(), DiskError> {
        if self.disk.faults.is_empty() {
            return Ok(());
        }
        let extra_latency = self.disk.apply_faults(self.queue, self.now, self.host, path, operation)?;
        if extra_latency > Nanos::ZERO {
            let is_write = operation != Operation::Read;
            self.stalls.get_or_insert_default().add(split_last_name(path).0, extra_latency, is_write);
        }
        Ok(())
    }

    /// Applies the faults on `path` to a sync. The extra latency delays the sync, not the process.
    fn apply_sync_faults(&mut self, path: &str) -> Result<Nanos, DiskError> {
        if self.disk.faults.is_empty() {
            return Ok(Nanos::ZERO);
        }
        self.disk.apply_faults(self.queue, self.now, self.host, path, Operation::Sync)
    }

    #[inline]
    fn apply_file_faults(&mut self, file: FileId, operation: Operation) -> Result<(), DiskError> {
        if self.disk.faults.is_empty() {
            return Ok(());
        }
        self.apply_file_faults_slow(file, operation)
    }

    #[cold]
    #[inline(never)]
    fn apply_file_faults_slow(&mut self, file: FileId, operation: Operation) -> Result<(), DiskError> {
        let (path, inode) = (self.handle(file).path.clone(), self.inode(file));
        if matches!(operation, Operation::Write(_)) {
            let end = self.file(inode).len();
            self.disk.cached_from.entry(inode).and_modify(|from| *from = end.min(*from)).or_insert(end);
        }
        self.apply_faults(&path, operation)
    }

    #[cold]
    #[inline(never)]
    fn apply_read_faults(&mut self, file: FileId, offset: u64) -> Result<(), DiskError> {
        if self.disk.cached_from.get(&self.inode(file)).is_none_or(|from| offset < *from) {
            return self.apply_file_faults_slow(file, Operation::Read);
        }
        let path = self.handle(file).path.clone();
        self.disk.apply_faults(self.queue, self.now, self.host, &path, Operation::Read).map(drop)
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
    fn start_sync(&mut self, path: &str, target: SyncTarget, result: Result<Nanos, DiskError>) -> Ticket {
        self.disk.next_ticket += 1;
        let ticket = self.disk.next_ticket;
        for inode in target.inodes() {
            self.disk.retain(inode);
        }
        if let SyncTarget::File(inode) = target {
            self.file(inode).start_flush(ticket);
        }
        let duration = self.disk.sync_rng.between(self.disk.spec.fsync);
        let duration = Nanos(duration.0 + result.map_or(0, |extra_latency| extra_latency.0));
        let faked = !self.disk.faults.is_empty() && self.disk.fakes_sync(path);
        let result = result.map(|_| ());
        let Between { low, .. } = self.disk.spec.fsync;
        assert!(duration >= low, "a sync takes at least the minimum fsync time");
        let (proc, incarnation) = (self.proc, self.incarnation);
        self.disk.syncing.insert(ticket, PendingSync { proc, incarnation, target, result, faked });
        self.queue.push(self.now + duration, Kind::SyncDone, self.host, ticket);
        Ticket(u64::from(ticket))
    }

    #[cold]
    #[inline(never)]
    fn allocate(&mut self, file: FileId, len: u64) -> bool {
        let path = self.handle(file).path.clone();
        self.disk.allocate(&path, len)
    }

    /// Records that a file is about to change from `offset` on, or from its end if that is earlier.
    #[cold]
    #[inline(never)]
    fn record_write(&mut self, file: FileId, offset: u64) {
        let (path, inode) = (self.handle(file).path.clone(), self.inode(file));
        let unchanged = self.file(inode).len().min(offset);
        self.disk.record_write(inode, &path, unchanged);
    }

    /// Starts a read. Returns the file and the chunk store if the range is within the file.
    #[inline(always)]
    fn range(&mut self, file: FileId, offset: u64, len: u64) -> Result<(&File, &mut ChunkStore), DiskError> {
        self.start_op(ItemKind::DiskRead, offset << 16 | (file.0 & 0xffff), len);
        if !self.disk.faults.is_empty() {
            self.apply_read_faults(file, offset)?;
        }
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

impl SyncTarget {
    pub(super) fn inodes(&self) -> Vec<InodeId> {
        match self {
            SyncTarget::File(inode) => vec![*inode],
            SyncTarget::Dirs(dirs, _) => dirs.clone(),
            SyncTarget::Nothing => Vec::new(),
        }
    }
}

impl Disk for DiskPort<'_> {
    fn open(&mut self, path: &str, create: bool) -> Result<FileId, DiskError> {
        self.start_path_op(ItemKind::DiskOpen, u64::from(create), path);
        self.apply_faults(path, Operation::Read)?;
        let (dir, name) = self.disk.parent(path)?;
        let inode = match self.disk.dir(dir).entries.get(name).copied() {
            Some(inode) if self.disk.is_dir(inode) => return Err(DiskError::Exists),
            Some(inode) => inode,
            None if create => {
                self.apply_faults(path, Operation::Write(0))?;
                let inode = self.disk.alloc(Body::File(File::default()));
                self.disk.link(self.now, dir, name, inode);
                self.disk.record_new_content(path);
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
        self.start_op(ItemKind::DiskClose, file.0, 0);
        let inode = self.inode(file);
        let at = file.0 as u32;
        let handle = &mut self.disk.handles[at as usize];
        handle.inode = None;
        handle.generation += 1;
        self.disk.free_handles.push(at);
        self.disk.release(self.chunks, inode);
    }

    fn mkdir(&mut self, path: &str) -> Result<(), DiskError> {
        self.start_path_op(ItemKind::DiskMkdir, 0, path);
        if !self.disk.faults.is_empty() {
            let exists = self.disk.lookup(path).is_some_and(|dir| self.disk.is_dir(dir));
            self.apply_faults(path, if exists { Operation::Read } else { Operation::Write(0) })?;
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
        self.start_path_op(ItemKind::DiskList, 0, path);
        self.apply_faults(path, Operation::Read)?;
        let inode = self.disk.lookup_dir(path)?;
        Ok(self.disk.dir(inode).entries.keys().cloned().collect())
    }

    fn rename(&mut self, from: &str, to: &str) -> Result<(), DiskError> {
        self.start_path_op(ItemKind::DiskRename, 0, from);
        self.digest.text(ItemKind::DiskRename, self.now, self.proc, 1, to);
        self.apply_faults(from, Operation::Write(0))?;
        let (from_dir, from_name) = self.disk.parent(from)?;
        let (to_dir, to_name) = self.disk.parent(to)?;
        let inode = *self.disk.dir(from_dir).entries.get(from_name).ok_or(DiskError::NotFound)?;
        if (from_dir, from_name) == (to_dir, to_name) {
            return Ok(());
        }
        let replaced = self.disk.dir(to_dir).entries.get(to_name).copied();
        if replaced.is_some_and(|replaced| self.disk.is_dir(replaced) || self.disk.is_dir(inode)) {
            return Err(DiskError::Exists);
        }
        self.disk.recent_dir = None;
        self.disk.record_new_content(from);
        self.disk.record_new_content(to);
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
        self.start_path_op(ItemKind::DiskRemove, 0, path);
        self.apply_faults(path, Operation::Free)?;
        let (dir, name) = self.disk.parent(path)?;
        let hidden = self.disk.dir(dir).entries.remove(name).ok_or(DiskError::NotFound)?;
        self.disk.change(self.now, dir, Change::Unlinked { name: name.to_owned(), hidden });
        self.disk.record_new_content(path);
        Ok(())
    }

    fn len(&mut self, file: FileId) -> Result<u64, DiskError> {
        self.start_op(ItemKind::DiskLen, file.0, 0);
        self.apply_file_faults(file, Operation::Read)?;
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
        self.digest.bytes_with_len(ItemKind::DiskAppend, self.now, self.proc, file.0, len, pieces);
        self.disk.poll_writeback(self.chunks, self.now);
        self.apply_file_faults(file, Operation::Write(len))?;
        if !self.disk.volumes.is_empty() && !self.allocate(file, len) {
            return Err(DiskError::Full);
        }
        if self.disk.journal.is_some() {
            self.record_write(file, u64::MAX);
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
            self.disk.schedule_writeback(self.now, inode);
        }
        Ok(())
    }

    fn truncate(&mut self, file: FileId, len: u64) -> Result<(), DiskError> {
        self.start_op(ItemKind::DiskTruncate, file.0, len);
        self.apply_file_faults(file, Operation::Free)?;
        if self.disk.journal.is_some() {
            self.record_write(file, len);
        }
        let inode = self.inode(file);
        let Body::File(file) = &mut self.disk.inodes[inode as usize].body else {
            unreachable!("an open handle refers to a file inode")
        };
        let before = file.len();
        file.truncate(self.chunks, len);
        self.disk.used -= before - file.len();
        self.disk.schedule_writeback(self.now, inode);
        Ok(())
    }

    fn replace(&mut self, path: &str, content: Bytes) -> Ticket {
        self.start_path_op(ItemKind::DiskReplace, content.len() as u64, path);
        self.digest.bytes(ItemKind::DiskReplace, self.now, self.proc, 0, std::slice::from_ref(&content));
        let len = content.len() as u64;
        let mut allowed =
            self.apply_faults(path, Operation::Write(len)).and_then(|()| self.apply_sync_faults(path));
        if !self.disk.allocate(path, len) {
            allowed = allowed.and(Err(DiskError::Full));
        }
        let resolved = allowed.and_then(|extra_latency| Ok((extra_latency, self.disk.parent(path)?)));
        match resolved {
            Err(error) => self.start_sync(path, SyncTarget::Nothing, Err(error)),
            Ok((extra_latency, (dir, name))) => {
                // The bytes reach the medium before the name does, so the name never refers to partial
                // content.
                let file = File::with(self.chunks, content);
                let inode = self.disk.alloc(Body::File(file));
                self.disk.used += len;
                self.disk.link(self.now, dir, name, inode);
                self.disk.record_new_content(path);
                let up_to = self.disk.next_change;
                self.start_sync(path, SyncTarget::Dirs(self.disk.ancestors(path), up_to), Ok(extra_latency))
            }
        }
    }

    fn sync(&mut self, file: FileId) -> Ticket {
        self.start_op(ItemKind::DiskSync, file.0, 0);
        // The path is needed only to match faults.
        let path = if self.disk.faults.is_empty() { "".into() } else { self.handle(file).path.clone() };
        let result = self.apply_sync_faults(&path);
        let inode = self.inode(file);
        self.start_sync(&path, SyncTarget::File(inode), result)
    }

    fn sync_dir(&mut self, path: &str) -> Ticket {
        self.start_path_op(ItemKind::DiskSyncDir, 0, path);
        let result = self.apply_sync_faults(path);
        let mut dirs = self.disk.ancestors(path);
        match self.disk.lookup(path) {
            Some(dir) if self.disk.is_dir(dir) => {
                if dir != super::ROOT {
                    dirs.push(dir);
                }
                let up_to = self.disk.next_change;
                self.start_sync(path, SyncTarget::Dirs(dirs, up_to), result)
            }
            _ => self.start_sync(path, SyncTarget::Nothing, Err(DiskError::NotFound)),
        }
    }

    fn exists(&mut self, path: &str) -> bool {
        self.start_path_op(ItemKind::DiskLen, 0, path);
        !self.disk.is_offline(path) && self.disk.lookup(path).is_some()
    }

    fn space(&mut self, path: &str) -> Option<DiskSpace> {
        self.disk.space(path)
    }

    fn work_for(&mut self, conn: ConnId) {
        if !self.disk.faults.is_empty() {
            self.stalls.get_or_insert_default().serving = Some(conn);
        }
    }

    fn await_writes(&mut self, dir: &str) {
        if !self.disk.faults.is_empty() {
            self.stalls.get_or_insert_default().add(dir, Nanos::ZERO, false);
        }
    }

    fn replace_time(&mut self, dir: &str) -> Nanos {
        // Kafka writes a temporary file, syncs it, renames it and syncs the directory (`CheckpointFile.write`).
        let write = self.disk.mean_stall(dir).0;
        let sync = self.disk.spec.fsync.mean().0 + write;
        Nanos(sync.saturating_mul(2).saturating_add(write))
    }

    fn recovery_time(&mut self, bytes: u64) -> Nanos {
        let nanos = u128::from(bytes) * 1_000_000_000 / u128::from(self.disk.spec.recovery_rate.max(1));
        // A century is as good as never, and leaves room in the clock.
        let time = Nanos(nanos.min(1 << 61) as u64);
        if time < MIN_RECOVERY_TIME { Nanos::ZERO } else { time }
    }
}
