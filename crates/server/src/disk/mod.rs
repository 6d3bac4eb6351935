//! Real files behind the core's port `Disk`.
//!
//! Reads and appends go to the page cache, on the node's own thread. Two more threads make things durable: one the
//! contents of logs, one small files and names, so that a vote does not wait for a segment of a gigabyte. A replaced file
//! is on its way for some milliseconds. Its name is there at once; whoever wants to read it meanwhile waits for it.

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

/// So many pieces go into one call to the operating system.
const PIECES: usize = 64;

/// The files below one directory, as one node uses them. Dropping it closes them, as the end of a process does.
pub struct FileDisk {
    root: PathBuf,
    files: Files,
    next_ticket: u64,
    /// Directories whose own names may not be durable yet.
    new_dirs: BTreeSet<String>,
    /// Replaced files that are on their way, and directories whose names are being flushed.
    replacing: BTreeMap<String, Ticket>,
    naming: BTreeMap<String, Ticket>,
    contents: Flusher,
    names: Flusher,
    done: Receiver<Done>,
    wake: Arc<dyn Fn() + Send + Sync>,
    medium: Arc<Medium>,
    /// Ends that came while something waited for another one.
    ended: VecDeque<(Ticket, Result<(), DiskError>)>,
    complaints: Vec<String>,
}

impl FileDisk {
    /// The files below `root`. `wake` is called whenever [`FileDisk::take_synced`] has something new.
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

    /// The next request that has ended: it belongs into `Input::Synced`.
    pub fn take_synced(&mut self) -> Option<(Ticket, Result<(), DiskError>)> {
        while let Ok(done) = self.done.try_recv() {
            self.note(done);
        }
        self.ended.pop_front()
    }

    /// Waits until all of these have ended, as a tool does that formats a directory.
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

    /// What the operating system said where the core knows only that it failed: for people.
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
        let done = self.done.recv().expect("its threads run as long as the disk");
        self.note(done);
    }

    /// Waits until no replaced file is on its way to `path`.
    fn settle(&mut self, path: &str) {
        while self.replacing.contains_key(path) {
            self.wait();
        }
    }

    /// The names of replaced files that are on their way into a directory.
    fn arriving(&self, dir: &str) -> Vec<String> {
        let dir = format!("{dir}/");
        let below = self.replacing.range(dir.clone()..).map_while(|(path, _)| path.strip_prefix(&dir));
        below.filter(|name| !name.contains('/')).map(str::to_owned).collect()
    }

    /// Waits until nothing is on its way to `path` or below it: the path is about to be another one.
    fn settle_names(&mut self, path: &str) {
        while is_under_way(&self.replacing, path) || is_under_way(&self.naming, path) {
            self.wait();
        }
    }

    /// The directories that hold the names of new directories on the way to `path`, which itself counts. They are no
    /// longer new: requests are carried out in their order.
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
    // Between a directory and what is in it stand its neighbours whose names go on with a character before the slash.
    requests.contains_key(path)
        || requests.range(format!("{path}/")..).next().is_some_and(|(key, _)| below(key))
}

fn kind(error: &io::Error) -> DiskError {
    match error.kind() {
        // A file is no directory: there is nothing in it.
        ErrorKind::NotFound | ErrorKind::NotADirectory => DiskError::NotFound,
        ErrorKind::AlreadyExists | ErrorKind::IsADirectory | ErrorKind::DirectoryNotEmpty => {
            DiskError::Exists
        }
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => DiskError::Full,
        ErrorKind::UnexpectedEof => DiskError::Eof,
        _ => DiskError::Io,
    }
}

/// Writes all pieces at the end of a file.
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

/// Reads so many bytes, into memory that nobody has cleared before.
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
    // There may be more room than was asked for.
    bytes.truncate(len);
    Ok(bytes)
}

fn names(dir: &Path) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(dir)? {
        // No name of Kafka's is anything but text.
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
        // Who opens thousands of logs, and writes a small file for each, would wait for the medium thousands of times.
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
        // Who has open what was there keeps it.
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
        // A length that comes from a damaged file must not cost memory.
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
        // `set_len` would make a file longer, too.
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
