//! Lets an observer follow the files of a disk without changing anything.

use super::{Body, InodeId, ROOT, SimDisk};
use crate::chunks::ChunkStore;

/// A file or directory that was created, written, truncated, renamed or removed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileChange {
    pub path: String,
    /// The length of the prefix that is still as it was.
    pub unchanged: u64,
}

/// The page cache of a disk.
#[derive(Clone, Copy)]
pub struct Files<'a> {
    pub(crate) disk: &'a SimDisk,
    pub(crate) chunks: &'a ChunkStore,
}

impl<'a> Files<'a> {
    /// Returns the sorted names in a directory, or `None` if there is no such directory.
    pub fn list(self, dir: &str) -> Option<impl Iterator<Item = &'a str> + use<'a>> {
        let Body::Dir(dir) = self.body(dir)? else { return None };
        Some(dir.entries.keys().map(String::as_str))
    }

    pub fn len(self, path: &str) -> Option<u64> {
        if let Body::File(file) = self.body(path)? { Some(file.len()) } else { None }
    }

    /// Returns the length of the prefix of a file that a power loss would keep.
    pub fn durable_len(self, path: &str) -> Option<u64> {
        if let Body::File(file) = self.body(path)? { Some(file.len() - file.at_risk()) } else { None }
    }

    /// Returns the bytes of a file from `offset` on.
    pub fn read(self, path: &str, offset: u64) -> Option<Vec<u8>> {
        let len = self.len(path)?.checked_sub(offset)?;
        self.disk.tail(self.chunks, path, len as usize)
    }

    fn body(self, path: &str) -> Option<&'a Body> {
        Some(&self.disk.inodes[self.disk.lookup(path)? as usize].body)
    }
}

impl SimDisk {
    /// Returns the changes since the last call. The first call begins to record them.
    pub(crate) fn take_changes(&mut self) -> Vec<FileChange> {
        self.journal.replace(Vec::new()).unwrap_or_default()
    }

    /// Records that `path` has another content or no longer exists.
    #[inline]
    pub(super) fn record_new_content(&mut self, path: &str) {
        if let Some(journal) = &mut self.journal {
            journal.push(FileChange { path: path.to_owned(), unchanged: 0 });
        }
    }

    /// Records a change of an open file. It may have been renamed since it was opened as `opened_as`.
    #[cold]
    pub(super) fn record_write(&mut self, inode: InodeId, opened_as: &str, unchanged: u64) {
        let is_there = self.lookup(opened_as) == Some(inode);
        let path = if is_there { Some(opened_as.to_owned()) } else { self.path_below(ROOT, inode) };
        if let Some((journal, path)) = self.journal.as_mut().zip(path) {
            journal.push(FileChange { path, unchanged });
        }
    }

    fn path_below(&self, dir: InodeId, wanted: InodeId) -> Option<String> {
        let Body::Dir(dir) = &self.inodes[dir as usize].body else { return None };
        dir.entries.iter().find_map(|(name, inode)| match *inode == wanted {
            true => Some(name.clone()),
            false => Some(format!("{name}/{}", self.path_below(*inode, wanted)?)),
        })
    }
}
