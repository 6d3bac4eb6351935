//! A node's open files and their descriptor cache.
//!
//! A node keeps three files open per replica and may have thousands of replicas, but a process gets only a
//! few thousand descriptors. The least recently used descriptors are therefore closed, and reopened by path
//! on demand.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{File, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use broker_core::disk::FileId;

/// Maximum number of descriptors per node.
const MAX_DESCRIPTORS: usize = 1000;
/// A node keeps descriptors for half of its open files, but at least this many: two of a replica's three
/// files are rarely used indexes.
const MIN_DESCRIPTORS: usize = 100;

struct OpenFile {
    path: String,
    descriptor: Option<Arc<File>>,
    /// True if the file was used since the last eviction pass.
    used: bool,
    /// True if the path no longer refers to this file, so that its descriptor cannot be reopened.
    pinned: bool,
}

/// All files that one node has open.
pub(super) struct Files {
    root: PathBuf,
    all: BTreeMap<u64, OpenFile>,
    by_path: BTreeSet<(String, u64)>,
    next: u64,
    descriptors: usize,
    pub(super) max_descriptors: usize,
}

pub(crate) fn resolve_path(root: &Path, path: &str) -> PathBuf {
    root.join(path.trim_start_matches('/'))
}

fn open(root: &Path, path: &str, create: bool) -> io::Result<File> {
    OpenOptions::new().read(true).append(true).create(create).open(resolve_path(root, path))
}

impl Files {
    pub(super) fn new(root: PathBuf) -> Files {
        let (all, by_path) = (BTreeMap::new(), BTreeSet::new());
        Files { root, all, by_path, next: 0, descriptors: 0, max_descriptors: MAX_DESCRIPTORS }
    }

    pub(super) fn open(&mut self, path: &str, create: bool) -> io::Result<FileId> {
        let descriptor = Some(Arc::new(open(&self.root, path, create)?));
        self.next += 1;
        self.by_path.insert((path.to_owned(), self.next));
        self.all.insert(self.next, OpenFile { path: path.to_owned(), descriptor, used: true, pinned: false });
        self.descriptors += 1;
        self.evict(self.next);
        Ok(FileId(self.next))
    }

    pub(super) fn close(&mut self, file: FileId) {
        let closed = self.all.remove(&file.0).expect("only an open file is closed");
        self.by_path.remove(&(closed.path, file.0));
        self.descriptors -= usize::from(closed.descriptor.is_some());
    }

    /// Returns the descriptor of an open file, reopening it if necessary.
    pub(super) fn get(&mut self, file: FileId) -> io::Result<Arc<File>> {
        let known = self.all.get_mut(&file.0).expect("the file id refers to an open file of this node");
        known.used = true;
        if let Some(descriptor) = &known.descriptor {
            return Ok(descriptor.clone());
        }
        let descriptor = Arc::new(open(&self.root, &known.path, false)?);
        known.descriptor = Some(descriptor.clone());
        self.descriptors += 1;
        self.evict(file.0);
        Ok(descriptor)
    }

    /// Closes the least recently used descriptors if there are too many, but never that of `keep`.
    fn evict(&mut self, keep: u64) {
        let max_descriptors = self.max_descriptors.min(MIN_DESCRIPTORS.max(self.all.len() / 2));
        if self.descriptors <= max_descriptors {
            return;
        }
        // Evict several at once, since each pass scans all files.
        let target = max_descriptors - max_descriptors / 4;
        // Second-chance eviction: a recently used file is skipped once.
        for _ in 0..2 {
            for (_, file) in self.all.iter_mut().filter(|(id, file)| **id != keep && !file.pinned) {
                if self.descriptors <= target {
                    return;
                }
                if !std::mem::take(&mut file.used) && file.descriptor.take().is_some() {
                    self.descriptors -= 1;
                }
            }
        }
    }

    /// Returns the open files at or below a path.
    fn below(&self, path: &str) -> Vec<u64> {
        let dir = format!("{path}/");
        let itself = self.by_path.range((path.to_owned(), 0)..=(path.to_owned(), u64::MAX));
        let inside = self.by_path.range((dir.clone(), 0)..).take_while(|(path, _)| path.starts_with(&dir));
        itself.chain(inside).map(|(_, id)| *id).collect()
    }

    /// Updates the paths of open files after a rename.
    pub(super) fn on_renamed(&mut self, from: &str, to: &str) {
        for id in self.below(from) {
            let file = self.all.get_mut(&id).expect("every id in the path index is an open file");
            let new = format!("{to}{}", &file.path[from.len()..]);
            self.by_path.remove(&(std::mem::replace(&mut file.path, new.clone()), id));
            self.by_path.insert((new, id));
        }
    }

    /// Pins the open files at or below a path that is about to be removed or replaced, so that they stay
    /// usable.
    pub(super) fn pin(&mut self, path: &str) {
        for id in self.below(path) {
            // A file that cannot be opened is already gone.
            let is_open = self.get(FileId(id)).is_ok();
            self.all.get_mut(&id).expect("every id in the path index is an open file").pinned = is_open;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::os::unix::fs::FileExt;

    use super::*;

    fn read(files: &mut Files, file: FileId) -> u8 {
        let mut byte = [0];
        files.get(file).unwrap().read_exact_at(&mut byte, 0).unwrap();
        byte[0]
    }

    #[test]
    fn more_files_can_be_open_than_descriptors() {
        let home = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(home.path().join("a")).unwrap();
        let mut files = Files { max_descriptors: 3, ..Files::new(home.path().to_owned()) };
        let all: Vec<FileId> = (0..10).map(|n| files.open(&format!("a/{n}"), true).unwrap()).collect();
        for (n, file) in (0..).zip(&all) {
            files.get(*file).unwrap().write_all(&[n]).unwrap();
            assert!(files.descriptors <= 3);
        }
        std::fs::rename(home.path().join("a"), home.path().join("b")).unwrap();
        files.on_renamed("a", "b");
        files.pin("b/4");
        std::fs::remove_file(home.path().join("b/4")).unwrap();
        for (n, file) in (0..).zip(&all) {
            assert_eq!(read(&mut files, *file), n);
        }
        all.iter().for_each(|file| files.close(*file));
        assert_eq!((files.descriptors, files.by_path.len()), (0, 0));
    }

    #[test]
    fn a_replica_costs_less_than_two_descriptors() {
        let home = tempfile::tempdir().unwrap();
        let mut files = Files::new(home.path().to_owned());
        let replicas = 200;
        for replica in 0..replicas {
            for file in ["log", "index", "timeindex"] {
                files.open(&format!("{replica}.{file}"), true).unwrap();
            }
        }
        let held = files.all.values().filter(|file| file.descriptor.is_some()).count();
        assert_eq!(held, files.descriptors);
        assert!(held < 2 * replicas, "{held}");
    }
}
