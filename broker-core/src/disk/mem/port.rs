//! The `Disk` implementation of `MemDisk`, where injected faults take effect.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use bytes::Bytes;
use wire::Rope;
use wire::sans_io::Nanos;

use super::super::{Disk, DiskError, FileId, Ticket};
use super::content::Content;
use super::{MemDisk, Node, Op, Pending, ROOT};

impl Disk for MemDisk {
    fn open(&mut self, path: &str, create: bool) -> Result<FileId, DiskError> {
        self.check_faults(Op::Open, path)?;
        let (dir, name) = self.parent(path)?;
        let inode = match self.entries(dir).get(name).copied() {
            Some(inode) => match self.nodes[&inode] {
                Node::File { .. } => inode,
                Node::Dir { .. } => return Err(DiskError::Exists),
            },
            None if create => {
                let inode = self.alloc(Node::File { cache: Content::default(), durable: Content::default() });
                self.entries(dir).insert(name.to_string(), inode);
                inode
            }
            None => return Err(DiskError::NotFound),
        };
        self.next += 1;
        self.open.insert(self.next, (inode, path.to_string()));
        Ok(FileId(self.next))
    }

    fn close(&mut self, file: FileId) {
        let removed = self.open.remove(&file.0);
        assert!(removed.is_some(), "closed a file that is not open");
    }

    fn mkdir(&mut self, path: &str) -> Result<(), DiskError> {
        let mut at = ROOT;
        for name in path.split('/').filter(|name| !name.is_empty()) {
            at = match self.entries(at).get(name).copied() {
                Some(inode) => match self.nodes[&inode] {
                    Node::Dir { .. } => inode,
                    Node::File { .. } => return Err(DiskError::Exists),
                },
                None => {
                    let inode = self.alloc(Node::Dir { cache: BTreeMap::new(), durable: BTreeMap::new() });
                    self.entries(at).insert(name.to_string(), inode);
                    inode
                }
            };
        }
        Ok(())
    }

    fn list(&mut self, path: &str) -> Result<Vec<String>, DiskError> {
        self.check_faults(Op::Read, path)?;
        let inode = self.lookup(path).ok_or(DiskError::NotFound)?;
        match &self.nodes[&inode] {
            Node::Dir { cache, .. } => Ok(cache.keys().cloned().collect()),
            Node::File { .. } => Err(DiskError::NotFound),
        }
    }

    fn rename(&mut self, from: &str, to: &str) -> Result<(), DiskError> {
        self.check_faults(Op::Rename, from)?;
        let (from_dir, from_name) = self.parent(from)?;
        let (to_dir, to_name) = self.parent(to)?;
        let inode = *self.entries(from_dir).get(from_name).ok_or(DiskError::NotFound)?;
        if let Some(existing) = self.entries(to_dir).get(to_name).copied()
            && existing != inode
            && (matches!(self.nodes[&existing], Node::Dir { .. })
                || matches!(self.nodes[&inode], Node::Dir { .. }))
        {
            return Err(DiskError::Exists);
        }
        self.entries(from_dir).remove(from_name);
        self.entries(to_dir).insert(to_name.to_string(), inode);
        Ok(())
    }

    fn remove(&mut self, path: &str) -> Result<(), DiskError> {
        self.check_faults(Op::Remove, path)?;
        let (dir, name) = self.parent(path)?;
        self.entries(dir).remove(name).ok_or(DiskError::NotFound)?;
        Ok(())
    }

    fn len(&mut self, file: FileId) -> Result<u64, DiskError> {
        Ok(self.content(file).len())
    }

    fn read(&mut self, file: FileId, offset: u64, len: usize, out: &mut Rope) -> Result<(), DiskError> {
        if !self.faults.is_empty() {
            let path = self.file(file).1.clone();
            self.check_faults(Op::Read, &path)?;
        }
        self.content(file).for_each_piece(offset, len, |piece, skip, n| out.push(piece.slice(skip..skip + n)))
    }

    fn read_at(&mut self, file: FileId, offset: u64, out: &mut [u8]) -> Result<(), DiskError> {
        if !self.faults.is_empty() {
            let path = self.file(file).1.clone();
            self.check_faults(Op::Read, &path)?;
        }
        let mut done = 0;
        self.content(file).for_each_piece(offset, out.len(), |piece, skip, n| {
            out[done..done + n].copy_from_slice(&piece[skip..skip + n]);
            done += n;
        })
    }

    fn append(&mut self, file: FileId, pieces: &[Bytes]) -> Result<(), DiskError> {
        if !self.faults.is_empty() {
            let path = self.file(file).1.clone();
            self.check_faults(Op::Append, &path)?;
        }
        if let Some(capacity) = self.capacity {
            let used: u64 = self
                .nodes
                .values()
                .map(|node| match node {
                    Node::File { cache, .. } => cache.len(),
                    Node::Dir { .. } => 0,
                })
                .sum();
            let added: u64 = pieces.iter().map(|p| p.len() as u64).sum();
            if used + added > capacity {
                return Err(DiskError::Full);
            }
        }
        let content = self.content(file);
        for piece in pieces {
            content.push(piece.clone());
        }
        Ok(())
    }

    fn truncate(&mut self, file: FileId, len: u64) -> Result<(), DiskError> {
        let path = self.file(file).1.clone();
        self.check_faults(Op::Truncate, &path)?;
        self.content(file).truncate(len);
        Ok(())
    }

    fn replace(&mut self, path: &str, content: Bytes) -> Ticket {
        let mut data = Content::default();
        data.push(content);
        let (dir, name) = self.parent(path).expect("replace: the directory exists");
        // The temporary file is synced before the rename, so if the new name survives, the full content does
        // too.
        let inode = self.alloc(Node::File { cache: data.clone(), durable: data });
        self.entries(dir).insert(name.to_string(), inode);
        let ancestors = self.ancestors(path);
        self.start_sync(Pending::Replace { dir, name: name.to_string(), inode, ancestors }, path)
    }

    fn sync(&mut self, file: FileId) -> Ticket {
        let content = self.content(file).clone();
        let (inode, path) = self.file(file).clone();
        self.start_sync(Pending::File { inode, content }, &path)
    }

    fn sync_dir(&mut self, path: &str) -> Ticket {
        let inode = self.lookup(path).expect("sync_dir: the directory exists");
        let entries = self.entries(inode).clone();
        let mut ancestors = self.ancestors(path);
        if let Ok((dir, name)) = self.parent(path)
            && inode != ROOT
        {
            ancestors.push((dir, name.to_string(), inode));
        }
        self.start_sync(Pending::Dir { inode, entries, ancestors }, path)
    }

    fn exists(&mut self, path: &str) -> bool {
        self.lookup(path).is_some()
    }

    fn replace_time(&mut self, _dir: &str) -> Nanos {
        self.replace_time
    }
}
