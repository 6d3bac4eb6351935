//! Tracks the part of each file that would survive a power loss: its bytes up to the last completed sync.
//!
//! A killed node loses nothing, since its files stay in the page cache, so a simulated power loss has to
//! truncate the files. Their names are kept, as on most file systems.

use std::collections::BTreeMap;
use std::fs::{self, File, Metadata, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use crate::descriptors::retry;

/// Device and inode, which identify a file regardless of its name.
type Inode = (u64, u64);

/// Durable length of each file. A file that no node has opened counts as fully durable.
#[derive(Debug, Default)]
pub struct SyncedLengths(Mutex<BTreeMap<Inode, u64>>);

fn inode(meta: &Metadata) -> Inode {
    (meta.dev(), meta.ino())
}

/// Truncates a file without changing its pages in the cache, which a client's socket may still share after `sendfile`.
/// A truncation within a page would fill the rest of it with zeros.
fn truncate(path: &Path, len: u64) -> io::Result<()> {
    const LARGEST_PAGE: u64 = 2 << 20;
    let file = retry(|| OpenOptions::new().read(true).write(true).open(path))?;
    let (boundary, mut kept) = (len - len % LARGEST_PAGE, vec![0; (len % LARGEST_PAGE) as usize]);
    file.read_exact_at(&mut kept, boundary)?;
    file.set_len(boundary)?;
    file.write_all_at(&kept, boundary)
}

impl SyncedLengths {
    fn with<T>(&self, work: impl FnOnce(&mut BTreeMap<Inode, u64>) -> T) -> T {
        // Every update is a single step, so poisoning is ignored.
        work(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Records the contents found on first open as durable. An empty file may have reused the inode of a
    /// deleted one.
    pub(super) fn on_opened(&self, file: &File) -> io::Result<()> {
        let meta = file.metadata()?;
        self.with(|durable| match meta.len() {
            0 => drop(durable.insert(inode(&meta), 0)),
            len => drop(durable.entry(inode(&meta)).or_insert(len)),
        });
        Ok(())
    }

    /// Records a completed sync. `meta` must be from before the sync started.
    pub(super) fn on_synced(&self, meta: &Metadata) {
        self.with(|durable| durable.insert(inode(meta), meta.len()));
    }

    /// Lowers the durable length after a truncation, so that data written afterwards counts as unsynced.
    pub(super) fn on_truncated(&self, file: &File) -> io::Result<()> {
        let meta = file.metadata()?;
        self.with(|durable| {
            durable.entry(inode(&meta)).and_modify(|len| *len = meta.len().min(*len));
        });
        Ok(())
    }

    /// Truncates all files below a directory to their durable length. No writer may be active.
    pub(crate) fn lose_power(&self, dir: &Path) -> io::Result<()> {
        for entry in retry(|| fs::read_dir(dir))? {
            let entry = entry?;
            let meta = entry.metadata()?;
            if meta.is_dir() {
                self.lose_power(&entry.path())?;
            } else if let Some(durable) = self.with(|durable| durable.get(&inode(&meta)).copied())
                && durable < meta.len()
            {
                truncate(&entry.path(), durable)?;
            }
        }
        Ok(())
    }
}
