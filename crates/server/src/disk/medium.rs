//! What a loss of power would leave of each file: its bytes up to the last sync that has ended.
//!
//! A killed node loses nothing, since its files stay in the page cache. So whoever wants to see what a loss of power
//! does must cut the files back. Their names stay, as most file systems keep them.

use std::collections::BTreeMap;
use std::fs::{self, File, Metadata, OpenOptions};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

/// A file, whatever its name is: its device and its inode.
type Inode = (u64, u64);

/// How much of each file is durable. A file that no node has opened is durable as it is.
#[derive(Debug, Default)]
pub struct Medium(Mutex<BTreeMap<Inode, u64>>);

fn inode(meta: &Metadata) -> Inode {
    (meta.dev(), meta.ino())
}

impl Medium {
    fn with<T>(&self, work: impl FnOnce(&mut BTreeMap<Inode, u64>) -> T) -> T {
        // Every change is one step.
        work(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// What somebody finds in a file at first was there before. An empty one may have the inode of a file that is gone.
    pub(super) fn opened(&self, file: &File) -> io::Result<()> {
        let meta = file.metadata()?;
        self.with(|durable| match meta.len() {
            0 => drop(durable.insert(inode(&meta), 0)),
            len => drop(durable.entry(inode(&meta)).or_insert(len)),
        });
        Ok(())
    }

    /// A sync has ended. `meta` is from before it began.
    pub(super) fn synced(&self, meta: &Metadata) {
        self.with(|durable| durable.insert(inode(meta), meta.len()));
    }

    /// What is written after this is new, even if it is as long as what was there.
    pub(super) fn truncated(&self, file: &File) -> io::Result<()> {
        let meta = file.metadata()?;
        self.with(|durable| {
            durable.entry(inode(&meta)).and_modify(|len| *len = meta.len().min(*len));
        });
        Ok(())
    }

    /// Takes from all files below a directory what a loss of power takes. Nobody may write to them meanwhile.
    pub(crate) fn lose_power(&self, dir: &Path) -> io::Result<()> {
        for entry in fs::read_dir(dir)? {
            let entry = entry?;
            let meta = entry.metadata()?;
            if meta.is_dir() {
                self.lose_power(&entry.path())?;
            } else if let Some(durable) = self.with(|durable| durable.get(&inode(&meta)).copied())
                && durable < meta.len()
            {
                OpenOptions::new().write(true).open(entry.path())?.set_len(durable)?;
            }
        }
        Ok(())
    }
}
