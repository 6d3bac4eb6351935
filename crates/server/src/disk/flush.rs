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

use super::medium::Medium;

/// Number of files from which the whole file system is synced instead of each file.
const MANY: usize = 8;
/// Maximum number of requests per group, which bounds the latency of the first.
const BATCH: usize = 4096;

/// Whether writes are synced to the storage device.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lasts {
    /// The data must survive a power loss of this machine.
    ForEver,
    /// The data is needed only while this process lives, so the page cache suffices.
    WithUs,
}

/// Data to make durable.
#[derive(Debug)]
pub(super) enum Job {
    /// The contents of an open file.
    File(Arc<File>),
    /// The entries of directories.
    Dirs(Vec<PathBuf>),
    /// A complete small file, then its name, then its new parent directories.
    Replace { path: PathBuf, content: Bytes, above: Vec<PathBuf> },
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
pub(super) struct Done {
    pub ticket: Ticket,
    pub key: Option<String>,
    pub result: Result<(), Arc<io::Error>>,
}

/// A flush thread. Dropping it acts like the end of a process: requests that have not started are discarded,
/// and nothing is written afterwards.
#[derive(Debug)]
pub(super) struct Flusher {
    requests: Option<Sender<Request>>,
    ended: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Flusher {
    pub(super) fn spawn(
        name: &str,
        lasts: Lasts,
        medium: Arc<Medium>,
        done: Sender<Done>,
        wake: Arc<dyn Fn() + Send + Sync>,
    ) -> io::Result<Flusher> {
        let (requests, waiting) = channel();
        let ended = Arc::new(AtomicBool::new(false));
        let flag = ended.clone();
        let work = move || work(lasts, &medium, &waiting, &flag, &done, &*wake);
        let thread = std::thread::Builder::new().name(name.to_owned()).spawn(work)?;
        Ok(Flusher { requests: Some(requests), ended, thread: Some(thread) })
    }

    pub(super) fn request(&self, request: Request) {
        let requests = self.requests.as_ref().expect("the sender is removed only in drop");
        // The thread exits early only if it panicked, and then nothing may be reported as durable.
        requests.send(request).expect("the flush thread runs until the flusher is dropped");
    }
}

impl Drop for Flusher {
    fn drop(&mut self) {
        self.ended.store(true, Ordering::Relaxed);
        self.requests = None;
        if let Some(thread) = self.thread.take() {
            // A panic of the thread has already been printed.
            thread.join().ok();
        }
    }
}

fn work(
    lasts: Lasts,
    medium: &Medium,
    waiting: &Receiver<Request>,
    ended: &AtomicBool,
    done: &Sender<Done>,
    wake: &(dyn Fn() + Send + Sync),
) {
    while let Ok(first) = waiting.recv() {
        if ended.load(Ordering::Relaxed) {
            return;
        }
        let batch: Vec<Request> = std::iter::once(first).chain(waiting.try_iter().take(BATCH - 1)).collect();
        let results = flush(&batch, lasts, medium);
        for (request, result) in batch.into_iter().zip(results) {
            let told = Done { ticket: request.ticket, key: request.key, result };
            if done.send(told).is_err() {
                return;
            }
        }
        wake();
    }
}

type Results = Vec<Result<(), Arc<io::Error>>>;

/// Executes a group of requests. A request fails with the error of its first failing step.
fn flush(batch: &[Request], lasts: Lasts, medium: &Medium) -> Results {
    let mut results: Results = batch.iter().map(|_| Ok(())).collect();
    let last: BTreeMap<&Path, usize> = replaced(batch).map(|(at, path, _)| (path, at)).collect();
    let is_last = |at: usize, path: &Path| last.get(path) == Some(&at);
    let mut files = Vec::new();
    for (at, request) in batch.iter().enumerate() {
        match &request.job {
            Job::File(file) => files.push((at, file.clone())),
            Job::Replace { path, content, .. } if is_last(at, path) => match write(&temporary(path), content)
            {
                Ok(file) => files.push((at, Arc::new(file))),
                Err(error) => results[at] = Err(Arc::new(error)),
            },
            // A later replacement of the same path supersedes this one before it becomes visible.
            Job::Replace { .. } | Job::Dirs(_) => {}
        }
    }
    // Record the lengths first, since data written during the sync may not be covered by it.
    let before: Vec<_> = files.iter().map(|(at, file)| (*at, file.metadata())).collect();
    if lasts == Lasts::ForEver {
        sync(&files, &mut results);
    }
    for (_, meta) in before.iter().filter(|(at, _)| results[*at].is_ok()) {
        // If the length is unknown, the previous durable length stays.
        meta.iter().for_each(|meta| medium.synced(meta));
    }
    for (at, path, _) in replaced(batch) {
        if is_last(at, path) && results[at].is_ok() {
            results[at] = fs::rename(temporary(path), path).map_err(Arc::new);
        }
    }
    let mut dirs = Vec::new();
    for (at, request) in batch.iter().enumerate().filter(|(at, _)| results[*at].is_ok()) {
        let (parent, above) = match &request.job {
            Job::File(_) => continue,
            Job::Dirs(dirs) => (None, dirs),
            Job::Replace { path, above, .. } => (path.parent(), above),
        };
        dirs.extend(parent.into_iter().chain(above.iter().map(PathBuf::as_path)).map(|dir| (at, dir)));
    }
    if lasts == Lasts::ForEver {
        sync_dirs(&dirs, &mut results);
    }
    // A superseded replacement gets the result of the one that superseded it.
    for (at, path, _) in replaced(batch) {
        if !is_last(at, path) {
            results[at] = results[last[path]].clone();
        }
    }
    results
}

fn replaced(batch: &[Request]) -> impl Iterator<Item = (usize, &Path, &Bytes)> {
    batch.iter().enumerate().filter_map(|(at, request)| match &request.job {
        Job::Replace { path, content, .. } => Some((at, path.as_path(), content)),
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
    for &(at, dir) in dirs {
        match opened.entry(dir).or_insert_with(|| File::open(dir).map(Arc::new).map_err(Arc::new)) {
            Ok(file) => files.push((at, file.clone())),
            Err(error) => results[at] = Err(error.clone()),
        }
    }
    sync(&files, results);
}

/// Open files, keyed by address, with the indexes of the requests for each.
type Askers<'a> = BTreeMap<*const File, (&'a Arc<File>, Vec<usize>)>;

/// Syncs each file once for all its requests; many files of one file system are synced together.
fn sync(files: &[(usize, Arc<File>)], results: &mut Results) {
    let mut systems: BTreeMap<u64, Askers<'_>> = BTreeMap::new();
    for (at, file) in files {
        match file.metadata() {
            Ok(meta) => {
                let files = systems.entry(meta.dev()).or_default();
                files.entry(Arc::as_ptr(file)).or_insert_with(|| (file, Vec::new())).1.push(*at);
            }
            Err(error) => results[*at] = Err(Arc::new(error)),
        }
    }
    for files in systems.into_values() {
        let together =
            if files.len() >= MANY { sync_system(files.values().next().expect("the length check above implies at least one file").0) } else { None };
        for (file, askers) in files.into_values() {
            let result = match &together {
                Some(result) => result.clone(),
                None => file.sync_all().map_err(Arc::new),
            };
            if let Err(error) = result {
                for at in askers {
                    results[at] = Err(error.clone());
                }
            }
        }
    }
}

/// Syncs the whole file system of a file, if the operating system supports that.
#[cfg(target_os = "linux")]
fn sync_system(file: &File) -> Option<Result<(), Arc<io::Error>>> {
    Some(rustix::fs::syncfs(file).map_err(|e| Arc::new(e.into())))
}

#[cfg(not(target_os = "linux"))]
fn sync_system(_: &File) -> Option<Result<(), Arc<io::Error>>> {
    None
}
