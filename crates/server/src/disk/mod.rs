//! Implementation of the core's `Disk` trait with real files.
//!
//! Reads and appends go to the page cache on the node's own thread. Two more threads sync: one for log
//! contents, and one for small files and directory entries, so that a vote does not wait for a gigabyte
//! segment. Replacing a file takes a few milliseconds; its name is visible immediately, and opening it blocks
//! until the replacement is done.

mod files;
mod flush;
mod medium;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs::{self, File};
use std::io::{self, ErrorKind, IoSlice, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};

use broker_core::disk::{Disk, DiskError, FileId, Ticket};
use bytes::Bytes;
use rustix::buffer::spare_capacity;
use rustix::io::Errno;
use wire::Rope;

use files::Files;
pub(crate) use files::at;
pub use flush::Lasts;
use flush::{Done, Flusher, Job, Request};
pub use medium::Medium;

/// Maximum number of buffers per vectored write.
const PIECES: usize = 64;

/// One node's files below a root directory. Dropping it closes them, like the end of a process.
pub struct FileDisk {
    root: PathBuf,
    files: Files,
    next_ticket: u64,
    /// Directories whose own entries may not be durable yet.
    new_dirs: BTreeSet<String>,
    /// File replacements and directory syncs in progress, by path.
    replacing: BTreeMap<String, Ticket>,
    naming: BTreeMap<String, Ticket>,
    contents: Flusher,
    names: Flusher,
    done: Receiver<Done>,
    wake: Arc<dyn Fn() + Send + Sync>,
    medium: Arc<Medium>,
    /// Completions that `take_synced` has not returned yet.
    ended: VecDeque<(Ticket, Result<(), DiskError>)>,
    complaints: Vec<String>,
}

impl FileDisk {
    /// Opens the files below `root`. `wake` is called whenever [`FileDisk::take_synced`] has a new
    /// completion.
    pub fn new(
        root: impl Into<PathBuf>,
        lasts: Lasts,
        medium: Arc<Medium>,
        wake: Arc<dyn Fn() + Send + Sync>,
    ) -> io::Result<FileDisk> {
        let (tell, done) = channel();
        let root = root.into();
        Ok(FileDisk {
            files: Files::new(root.clone()),
            root,
            next_ticket: 0,
            new_dirs: BTreeSet::new(),
            replacing: BTreeMap::new(),
            naming: BTreeMap::new(),
            contents: Flusher::spawn("sync-logs", lasts, medium.clone(), tell.clone(), wake.clone())?,
            names: Flusher::spawn("sync-names", lasts, medium.clone(), tell, wake.clone())?,
            done,
            wake,
            medium,
            ended: VecDeque::new(),
            complaints: Vec::new(),
        })
    }

    /// Takes the next completed request, to be passed to the node as `Input::Synced`.
    pub fn take_synced(&mut self) -> Option<(Ticket, Result<(), DiskError>)> {
        while let Ok(done) = self.done.try_recv() {
            self.note(done);
        }
        self.ended.pop_front()
    }

    /// Blocks until all these requests have completed, for example when formatting a directory.
    pub fn wait_for(&mut self, tickets: &[Ticket]) -> Result<(), DiskError> {
        let mut left: BTreeSet<Ticket> = tickets.iter().copied().collect();
        while !left.is_empty() {
            while let Some((ticket, result)) = self.ended.pop_front() {
                if left.remove(&ticket) {
                    result?;
                }
            }
            if !left.is_empty() {
                self.wait();
            }
        }
        Ok(())
    }

    /// Adds the operating system's most recent message to an error of this disk.
    pub fn explain(&mut self, error: DiskError) -> crate::WriteError {
        crate::WriteError { error, detail: self.take_complaints().pop() }
    }

    /// Takes the operating system's error messages, for users; the core sees only the kind of error.
    pub fn take_complaints(&mut self) -> Vec<String> {
        std::mem::take(&mut self.complaints)
    }

    fn path(&self, path: &str) -> PathBuf {
        at(&self.root, path)
    }

    fn file(&mut self, file: FileId) -> Result<Arc<File>, DiskError> {
        self.files.get(file).map_err(|e| self.failed("open", &e))
    }

    fn failed(&mut self, what: &str, error: &io::Error) -> DiskError {
        let known = kind(error);
        if known == DiskError::Io || known == DiskError::Full {
            self.complaints.push(format!("{what}: {error}"));
        }
        known
    }

    fn ticket(&mut self) -> Ticket {
        self.next_ticket += 1;
        Ticket(self.next_ticket)
    }

    fn note(&mut self, done: Done) {
        if let Some(key) = &done.key {
            for under_way in [&mut self.replacing, &mut self.naming] {
                if under_way.get(key) == Some(&done.ticket) {
                    under_way.remove(key);
                }
            }
        }
        let result = done.result.map_err(|e| self.failed(done.key.as_deref().unwrap_or("sync"), &e));
        self.ended.push_back((done.ticket, result));
    }

    fn wait(&mut self) {
        let done = self.done.recv().expect("the flush threads run until the disk is dropped");
        self.note(done);
    }

    /// Blocks until no replacement of `path` is in progress.
    fn settle(&mut self, path: &str) {
        while self.replacing.contains_key(path) {
            self.wait();
        }
    }

    /// Returns the names of the files in a directory whose replacement is in progress.
    fn arriving(&self, dir: &str) -> Vec<String> {
        let dir = format!("{dir}/");
        let below = self.replacing.range(dir.clone()..).map_while(|(path, _)| path.strip_prefix(&dir));
        below.filter(|name| !name.contains('/')).map(str::to_owned).collect()
    }

    /// Blocks until no request is in progress at or below `path`, which is about to be renamed or removed.
    fn settle_names(&mut self, path: &str) {
        while is_under_way(&self.replacing, path) || is_under_way(&self.naming, path) {
            self.wait();
        }
    }

    /// Returns the parents of the new directories along `path`, including `path` itself. These no longer
    /// count as new, since requests are executed in order.
    fn above(&mut self, path: &str) -> Vec<PathBuf> {
        let mut above = Vec::new();
        let mut at = Some(path);
        while let Some(dir) = at {
            let parent = dir.rsplit_once('/').map(|(parent, _)| parent);
            if self.new_dirs.remove(dir) {
                above.push(self.path(parent.unwrap_or("")));
            }
            at = parent;
        }
        above
    }
}

fn is_under_way(requests: &BTreeMap<String, Ticket>, path: &str) -> bool {
    let below =
        |key: &str| key.strip_prefix(path).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
    // Siblings whose names continue with a character below `/` sort between a directory and its contents.
    requests.contains_key(path)
        || requests.range(format!("{path}/")..).next().is_some_and(|(key, _)| below(key))
}

fn kind(error: &io::Error) -> DiskError {
    match error.kind() {
        // A path below a regular file does not exist.
        ErrorKind::NotFound | ErrorKind::NotADirectory => DiskError::NotFound,
        ErrorKind::AlreadyExists | ErrorKind::IsADirectory | ErrorKind::DirectoryNotEmpty => {
            DiskError::Exists
        }
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => DiskError::Full,
        ErrorKind::UnexpectedEof => DiskError::Eof,
        _ => DiskError::Io,
    }
}

/// Appends all pieces to a file.
fn append(mut file: &File, pieces: &[Bytes]) -> io::Result<()> {
    for pieces in pieces.chunks(PIECES) {
        let mut slices: Vec<IoSlice<'_>> = pieces.iter().map(|piece| IoSlice::new(piece)).collect();
        let mut left = &mut slices[..];
        IoSlice::advance_slices(&mut left, 0);
        while !left.is_empty() {
            match file.write_vectored(left) {
                Ok(0) => return Err(ErrorKind::WriteZero.into()),
                Ok(written) => IoSlice::advance_slices(&mut left, written),
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
    }
    Ok(())
}

/// Reads exactly `len` bytes into a buffer without zeroing it first.
fn read(file: &File, offset: u64, len: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(len);
    while bytes.len() < len {
        let at = offset + bytes.len() as u64;
        match rustix::io::pread(file, spare_capacity(&mut bytes), at) {
            Ok(0) => return Err(ErrorKind::UnexpectedEof.into()),
            Ok(_) | Err(Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }
    }
    // The buffer's capacity may exceed `len`.
    bytes.truncate(len);
    Ok(bytes)
}

fn names(dir: &Path) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(dir)? {
        // Kafka's file names are always UTF-8, so others are skipped.
        names.extend(entry?.file_name().into_string());
    }
    names.sort_unstable();
    Ok(names)
}

impl Disk for FileDisk {
    fn open(&mut self, path: &str, create: bool) -> Result<FileId, DiskError> {
        self.settle(path);
        let opened = self.files.open(path, create).map_err(|e| self.failed(path, &e))?;
        let known = self.files.get(opened).and_then(|file| self.medium.opened(&file));
        known.map_err(|e| self.failed(path, &e))?;
        Ok(opened)
    }

    fn close(&mut self, file: FileId) {
        self.files.close(file);
    }

    fn mkdir(&mut self, path: &str) -> Result<(), DiskError> {
        let mut made = String::new();
        for name in path.split('/').filter(|name| !name.is_empty()) {
            if !made.is_empty() {
                made.push('/');
            }
            made.push_str(name);
            match fs::create_dir(self.path(&made)) {
                Ok(()) => {
                    self.new_dirs.insert(made.clone());
                }
                Err(_) if self.path(&made).is_dir() => {}
                Err(error) => return Err(self.failed(&made, &error)),
            }
        }
        Ok(())
    }

    fn list(&mut self, path: &str) -> Result<Vec<String>, DiskError> {
        // Do not wait for replacements: opening thousands of logs, each of which writes a small file, would
        // block thousands of times.
        let mut names = names(&self.path(path)).map_err(|e| self.failed(path, &e))?;
        for name in self.arriving(path) {
            let temporary = flush::temporary(Path::new(&name));
            names.retain(|there| Path::new(there) != temporary);
            if let Err(at) = names.binary_search(&name) {
                names.insert(at, name);
            }
        }
        Ok(names)
    }

    fn rename(&mut self, from: &str, to: &str) -> Result<(), DiskError> {
        self.settle_names(from);
        self.settle_names(to);
        if self.path(to).is_dir() {
            return Err(DiskError::Exists);
        }
        // Keep an open file at the destination usable.
        self.files.pin(to);
        fs::rename(self.path(from), self.path(to)).map_err(|e| self.failed(from, &e))?;
        self.files.renamed(from, to);
        Ok(())
    }

    fn remove(&mut self, path: &str) -> Result<(), DiskError> {
        self.settle_names(path);
        self.files.pin(path);
        let full = self.path(path);
        let removed = fs::symlink_metadata(&full)
            .and_then(|meta| if meta.is_dir() { fs::remove_dir_all(&full) } else { fs::remove_file(&full) });
        removed.map_err(|e| self.failed(path, &e))
    }

    fn len(&mut self, file: FileId) -> Result<u64, DiskError> {
        self.file(file)?.metadata().map(|meta| meta.len()).map_err(|e| self.failed("fstat", &e))
    }

    fn read(&mut self, file: FileId, offset: u64, len: usize, out: &mut Rope) -> Result<(), DiskError> {
        // A length read from a corrupt file must not cause a large allocation.
        if len > 1 << 16 && self.len(file)?.saturating_sub(offset) < len as u64 {
            return Err(DiskError::Eof);
        }
        let file = self.file(file)?;
        let bytes = read(&file, offset, len).map_err(|e| self.failed("read", &e))?;
        out.push(bytes.into());
        Ok(())
    }

    fn read_at(&mut self, file: FileId, offset: u64, out: &mut [u8]) -> Result<(), DiskError> {
        let read = self.file(file)?.read_exact_at(out, offset);
        read.map_err(|e| self.failed("read", &e))
    }

    fn append(&mut self, file: FileId, pieces: &[Bytes]) -> Result<(), DiskError> {
        let file = self.file(file)?;
        append(&file, pieces).map_err(|e| self.failed("append", &e))
    }

    fn truncate(&mut self, file: FileId, len: u64) -> Result<(), DiskError> {
        // `set_len` would also extend the file.
        if self.len(file)? <= len {
            return Ok(());
        }
        let file = self.file(file)?;
        let truncated = file.set_len(len).and_then(|()| self.medium.truncated(&file));
        truncated.map_err(|e| self.failed("truncate", &e))
    }

    fn replace(&mut self, path: &str, content: Bytes) -> Ticket {
        self.files.pin(path);
        let ticket = self.ticket();
        let above = path.rsplit_once('/').map_or(Vec::new(), |(dir, _)| self.above(dir));
        self.replacing.insert(path.to_owned(), ticket);
        let job = Job::Replace { path: self.path(path), content, above };
        self.names.request(Request { ticket, key: Some(path.to_owned()), job });
        ticket
    }

    fn sync(&mut self, file: FileId) -> Ticket {
        let ticket = self.ticket();
        match self.files.get(file) {
            Ok(file) => self.contents.request(Request { ticket, key: None, job: Job::File(file) }),
            Err(error) => {
                let failed = self.failed("sync", &error);
                self.ended.push_back((ticket, Err(failed)));
                (self.wake)();
            }
        }
        ticket
    }

    fn sync_dir(&mut self, path: &str) -> Ticket {
        let ticket = self.ticket();
        let mut dirs = self.above(path);
        dirs.push(self.path(path));
        self.naming.insert(path.to_owned(), ticket);
        self.names.request(Request { ticket, key: Some(path.to_owned()), job: Job::Dirs(dirs) });
        ticket
    }

    fn exists(&mut self, path: &str) -> bool {
        self.replacing.contains_key(path) || self.path(path).exists()
    }
}
