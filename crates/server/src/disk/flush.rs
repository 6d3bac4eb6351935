//! Background threads that make writes durable.
//!
//! A thread takes all queued requests and executes them as a group: first the contents of replaced files,
//! then their renames, then the directories. The main cost is the file system's journal, which is then
//! written once for the group: 200 replaced files took 1,100 ms one by one and 25 ms together (ext4 on a
//! virtual disk).

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::JoinHandle;

use broker_core::disk::Ticket;
use bytes::Bytes;

use super::synced_lengths::SyncedLengths;

/// Number of files from which the whole file system is synced instead of each file.
const SYNCFS_THRESHOLD: usize = 8;
/// Maximum number of requests per group, which bounds the latency of the first.
const MAX_BATCH: usize = 4096;

/// Whether writes are synced to the storage device.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SyncMode {
    /// The data must survive a power loss of this machine.
    Fsync,
    /// The data is needed only while this process lives, so the page cache suffices.
    None,
}

/// Data to make durable.
#[derive(Debug)]
pub(super) enum Job {
    /// The contents of an open file.
    File(Arc<File>),
    /// The entries of directories.
    Dirs(Vec<PathBuf>),
    /// A complete small file, then its name, then its new parent directories.
    Replace { path: PathBuf, content: Bytes, new_parents: Vec<PathBuf> },
}

/// A flush request; `key` is the path under which the disk tracks it.
#[derive(Debug)]
pub(super) struct Request {
    pub ticket: Ticket,
    pub key: Option<String>,
    pub job: Job,
}

/// Result of a flush request.
#[derive(Debug)]
pub(super) struct FlushResult {
    pub ticket: Ticket,
    pub key: Option<String>,
    pub result: Result<(), Arc<io::Error>>,
}

/// A flush thread. Dropping it acts like the end of a process: requests that have not started are discarded,
/// and nothing is written afterwards.
#[derive(Debug)]
pub(super) struct Flusher {
    requests: Option<Sender<Request>>,
    stopped: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Flusher {
    pub(super) fn spawn(
        name: &str,
        sync_mode: SyncMode,
        synced_lengths: Arc<SyncedLengths>,
        done: Sender<FlushResult>,
        wake: Arc<dyn Fn() + Send + Sync>,
    ) -> io::Result<Flusher> {
        let (requests, waiting) = channel();
        let stopped = Arc::new(AtomicBool::new(false));
        let flag = stopped.clone();
        let work = move || work(sync_mode, &synced_lengths, &waiting, &flag, &done, &*wake);
        let thread = std::thread::Builder::new().name(name.to_owned()).spawn(work)?;
        Ok(Flusher { requests: Some(requests), stopped, thread: Some(thread) })
    }

    pub(super) fn request(&self, request: Request) {
        let requests = self.requests.as_ref().expect("the sender is removed only in drop");
        // The thread exits early only if it panicked, and then nothing may be reported as durable.
        requests.send(request).expect("the flush thread runs until the flusher is dropped");
    }
}

impl Drop for Flusher {
    fn drop(&mut self) {
        self.stopped.store(true, Ordering::Relaxed);
        self.requests = None;
        if let Some(thread) = self.thread.take() {
            // A panic of the thread has already been printed.
            thread.join().ok();
        }
    }
}

fn work(
    sync_mode: SyncMode,
    synced_lengths: &SyncedLengths,
    waiting: &Receiver<Request>,
    stopped: &AtomicBool,
    done: &Sender<FlushResult>,
    wake: &(dyn Fn() + Send + Sync),
) {
    while let Ok(first) = waiting.recv() {
        if stopped.load(Ordering::Relaxed) {
            return;
        }
        let batch: Vec<Request> =
            std::iter::once(first).chain(waiting.try_iter().take(MAX_BATCH - 1)).collect();
        let results = flush(&batch, sync_mode, synced_lengths);
        for (request, result) in batch.into_iter().zip(results) {
            let completion = FlushResult { ticket: request.ticket, key: request.key, result };
            if done.send(completion).is_err() {
                return;
            }
        }
        wake();
    }
}

type Results = Vec<Result<(), Arc<io::Error>>>;

/// Executes a group of requests. A request fails with the error of its first failing step.
fn flush(batch: &[Request], sync_mode: SyncMode, synced_lengths: &SyncedLengths) -> Results {
    let mut results: Results = batch.iter().map(|_| Ok(())).collect();
    let last: BTreeMap<&Path, usize> = replaced(batch).map(|(index, path, _)| (path, index)).collect();
    let is_last = |index: usize, path: &Path| last.get(path) == Some(&index);
    let mut files = Vec::new();
    for (index, request) in batch.iter().enumerate() {
        match &request.job {
            Job::File(file) => files.push((index, file.clone())),
            Job::Replace { path, content, .. } if is_last(index, path) => {
                match write(&temporary(path), content) {
                    Ok(file) => files.push((index, Arc::new(file))),
                    Err(error) => results[index] = Err(Arc::new(error)),
                }
            }
            // A later replacement of the same path supersedes this one before it becomes visible.
            Job::Replace { .. } | Job::Dirs(_) => {}
        }
    }
    // Record the lengths first, since data written during the sync may not be covered by it.
    let before: Vec<_> = files.iter().map(|(index, file)| (*index, file.metadata())).collect();
    if sync_mode == SyncMode::Fsync {
        sync(&files, &mut results);
    }
    for (_, meta) in before.iter().filter(|(index, _)| results[*index].is_ok()) {
        // If the length is unknown, the previous durable length stays.
        meta.iter().for_each(|meta| synced_lengths.on_synced(meta));
    }
    for (index, path, _) in replaced(batch) {
        if is_last(index, path) && results[index].is_ok() {
            results[index] = fs::rename(temporary(path), path).map_err(Arc::new);
        }
    }
    let mut dirs = Vec::new();
    for (index, request) in batch.iter().enumerate().filter(|(index, _)| results[*index].is_ok()) {
        let (parent, new_parents) = match &request.job {
            Job::File(_) => continue,
            Job::Dirs(dirs) => (None, dirs),
            Job::Replace { path, new_parents, .. } => (path.parent(), new_parents),
        };
        dirs.extend(
            parent.into_iter().chain(new_parents.iter().map(PathBuf::as_path)).map(|dir| (index, dir)),
        );
    }
    if sync_mode == SyncMode::Fsync {
        sync_dirs(&dirs, &mut results);
    }
    // A superseded replacement gets the result of the one that superseded it.
    for (index, path, _) in replaced(batch) {
        if !is_last(index, path) {
            results[index] = results[last[path]].clone();
        }
    }
    results
}

fn replaced(batch: &[Request]) -> impl Iterator<Item = (usize, &Path, &Bytes)> {
    batch.iter().enumerate().filter_map(|(index, request)| match &request.job {
        Job::Replace { path, content, .. } => Some((index, path.as_path(), content)),
        _ => None,
    })
}

/// Returns Kafka's name for the temporary file, so that one left by a crash is overwritten by the next.
pub(super) fn temporary(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".tmp");
    PathBuf::from(name)
}

fn write(path: &Path, content: &[u8]) -> io::Result<File> {
    let mut file = File::create(path)?;
    file.write_all(content)?;
    Ok(file)
}

/// Opens each directory once and syncs it for all requests that need it.
fn sync_dirs(dirs: &[(usize, &Path)], results: &mut Results) {
    let mut opened: BTreeMap<&Path, Result<Arc<File>, Arc<io::Error>>> = BTreeMap::new();
    let mut files = Vec::new();
    for &(index, dir) in dirs {
        match opened.entry(dir).or_insert_with(|| File::open(dir).map(Arc::new).map_err(Arc::new)) {
            Ok(file) => files.push((index, file.clone())),
            Err(error) => results[index] = Err(error.clone()),
        }
    }
    sync(&files, results);
}

/// Open files, keyed by address, with the indexes of the requests for each.
type RequestsByFile<'a> = BTreeMap<*const File, (&'a Arc<File>, Vec<usize>)>;

/// Syncs each file once for all its requests; many files of one file system are synced together.
fn sync(files: &[(usize, Arc<File>)], results: &mut Results) {
    let mut systems: BTreeMap<u64, RequestsByFile<'_>> = BTreeMap::new();
    for (index, file) in files {
        match file.metadata() {
            Ok(meta) => {
                let files = systems.entry(meta.dev()).or_default();
                files.entry(Arc::as_ptr(file)).or_insert_with(|| (file, Vec::new())).1.push(*index);
            }
            Err(error) => results[*index] = Err(Arc::new(error)),
        }
    }
    for files in systems.into_values() {
        let together = if files.len() >= SYNCFS_THRESHOLD {
            sync_file_system(
                files.values().next().expect("the length check above implies at least one file").0,
            )
        } else {
            None
        };
        for (file, requesters) in files.into_values() {
            let result = match &together {
                Some(result) => result.clone(),
                None => file.sync_all().map_err(Arc::new),
            };
            if let Err(error) = result {
                for index in requesters {
                    results[index] = Err(error.clone());
                }
            }
        }
    }
}

/// Syncs the whole file system of a file, if the operating system supports that.
#[cfg(target_os = "linux")]
fn sync_file_system(file: &File) -> Option<Result<(), Arc<io::Error>>> {
    Some(rustix::fs::syncfs(file).map_err(|e| Arc::new(e.into())))
}

#[cfg(not(target_os = "linux"))]
fn sync_file_system(_: &File) -> Option<Result<(), Arc<io::Error>>> {
    None
}
