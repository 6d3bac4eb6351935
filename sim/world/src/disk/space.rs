//! The sizes of a host's volumes. Each log directory is a volume of its own.
//!
//! A volume holds the files that have a name in it, so removing or truncating a file frees its space at once.

use broker_core::disk::DiskSpace;

use super::fault::is_below;
use super::{Body, InodeId, SimDisk};
use crate::witness::FaultId;

#[derive(Clone, Debug)]
pub(super) struct Volume {
    path: String,
    size: u64,
    /// Lower bound on the free bytes. The files are measured again only when a write exceeds it.
    room: u64,
    /// The fault that has set the size.
    cause: Option<FaultId>,
}

impl SimDisk {
    /// Sets the size of the volume at `path`, in bytes. If it is below what is stored, further writes fail.
    pub(crate) fn set_size(&mut self, path: &str, size: u64) {
        let path = path.trim_matches('/');
        self.volumes.retain(|volume| volume.path != path);
        self.volumes.push(Volume { path: path.to_owned(), size, room: 0, cause: self.witnesses.current });
        // The innermost of nested volumes must match first.
        self.volumes.sort_by_key(|volume| std::cmp::Reverse(volume.path.len()));
    }

    /// Returns the size and the free space of the volume that holds `path`, or `None` if it is unlimited.
    pub fn space(&self, path: &str) -> Option<DiskSpace> {
        let volume = &self.volumes[self.volume_of(path.trim_matches('/'))?];
        Some(DiskSpace { total: volume.size, usable: self.free_bytes(volume) })
    }

    /// Takes `len` bytes of the volume that holds `path`. Returns false if they do not fit.
    #[inline(never)]
    pub(super) fn allocate(&mut self, path: &str, len: u64) -> bool {
        let Some(index) = self.volume_of(path) else { return true };
        if self.volumes[index].room < len {
            self.volumes[index].room = self.free_bytes(&self.volumes[index]);
        }

        let volume = &mut self.volumes[index];
        if volume.room < len {
            self.witnesses.hit(volume.cause);
            return false;
        }
        volume.room -= len;
        true
    }

    /// Makes the next write measure the files, after some have appeared without a write.
    pub(super) fn forget_room(&mut self) {
        self.volumes.iter_mut().for_each(|volume| volume.room = 0);
    }

    fn volume_of(&self, path: &str) -> Option<usize> {
        self.volumes.iter().position(|volume| volume.path.is_empty() || is_below(path, &volume.path))
    }

    fn free_bytes(&self, volume: &Volume) -> u64 {
        let others = self.volumes.iter().filter(|other| other.path != volume.path);
        let mounts: Vec<InodeId> = others.filter_map(|other| self.lookup(&other.path)).collect();
        let stored = self.lookup(&volume.path).map_or(0, |top| self.bytes_below(top, &mounts));
        volume.size.saturating_sub(stored)
    }

    fn bytes_below(&self, inode: InodeId, mounts: &[InodeId]) -> u64 {
        match &self.inodes[inode as usize].body {
            Body::File(file) => file.len(),
            Body::Dir(dir) => {
                let children = dir.entries.values().filter(|child| !mounts.contains(child));
                children.map(|child| self.bytes_below(*child, mounts)).sum()
            }
            Body::Free => unreachable!("a directory entry never refers to a freed inode"),
        }
    }
}
