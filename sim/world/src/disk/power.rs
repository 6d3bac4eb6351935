//! The effect of a power loss on a disk.

use super::file::{SECTOR, Survives};
use super::{Body, Change, InodeId, SimDisk};
use crate::chunks::ChunkStore;
use crate::time::SimTime;

/// The fate of bytes and names that are not durable at a power loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Unsynced {
    /// A random part of them has reached the medium.
    #[default]
    ByChance,
    /// All of them are lost.
    Lost,
    /// All of them have reached the medium.
    Kept,
}

impl SimDisk {
    /// Simulates a power loss: discards open files and syncs in progress, and resets the page cache to the
    /// medium's content.
    pub fn power_loss(&mut self, chunks: &mut ChunkStore, now: SimTime, unsynced: Unsynced) {
        self.poll_writeback(chunks, now);
        self.close_all_files(chunks);
        let tickets: Vec<u32> = self.syncing.keys().copied().collect();
        for ticket in tickets {
            let syncing = self.syncing.remove(&ticket).expect("the ticket was collected from this map above");
            for inode in syncing.target.inodes() {
                self.release(chunks, inode);
            }
        }
        for id in 0..self.inodes.len() as InodeId {
            self.lose_names(chunks, id, unsynced);
        }
        for id in 0..self.inodes.len() as InodeId {
            self.lose_bytes(chunks, id, unsynced);
        }
        self.writeback.clear();
        self.recent_dir = None;
        self.cached_from.clear();
        self.forget_room();
    }

    /// Undoes the changes to a directory that did not reach the medium. Changes reach it in order, so those
    /// are a suffix.
    fn lose_names(&mut self, chunks: &mut ChunkStore, id: InodeId, unsynced: Unsynced) {
        let Body::Dir(dir) = &mut self.inodes[id as usize].body else { return };
        dir.writeback_at = None;
        let count = dir.changes.len();
        let kept = match unsynced {
            Unsynced::Kept => count,
            Unsynced::Lost => 0,
            Unsynced::ByChance if count == 0 => 0,
            Unsynced::ByChance => self.power_rng.below(count as u64 + 1) as usize,
        };
        let changes = std::mem::take(&mut dir.changes);
        for (number, (_, change)) in changes.into_iter().enumerate().rev() {
            if number < kept {
                if let Some(hidden) = change.hidden() {
                    self.release(chunks, hidden);
                }
            } else {
                self.undo(chunks, id, change);
            }
        }
    }

    fn undo(&mut self, chunks: &mut ChunkStore, id: InodeId, change: Change) {
        let entries = &mut self.dir(id).entries;
        match change {
            Change::Linked { name, hidden } => {
                let linked = entries.remove(&name).expect("changes are undone last to first");
                if let Some(hidden) = hidden {
                    entries.insert(name, hidden);
                }
                self.release(chunks, linked);
            }
            Change::Unlinked { name, hidden } => {
                let replaced = entries.insert(name, hidden);
                assert!(replaced.is_none(), "changes are undone last to first");
            }
            Change::Renamed { from, to, hidden } => {
                let renamed = entries.remove(&to).expect("changes are undone last to first");
                if let Some(hidden) = hidden {
                    entries.insert(to, hidden);
                }
                entries.insert(from, renamed);
            }
        }
    }

    fn lose_bytes(&mut self, chunks: &mut ChunkStore, id: InodeId, unsynced: Unsynced) {
        let Body::File(file) = &mut self.inodes[id as usize].body else { return };
        let before = file.len();
        let (start, at_risk) = (before - file.at_risk(), file.at_risk());
        let dirty = file.is_dirty();
        let rng = &mut self.power_rng;
        let survives = match unsynced {
            Unsynced::Kept => Survives::AndMore(at_risk),
            Unsynced::Lost => Survives::Durable,
            Unsynced::ByChance if !dirty => Survives::Durable,
            Unsynced::ByChance if file.has_unsynced_truncation() && rng.below(2) == 0 => Survives::Durable,
            Unsynced::ByChance => Survives::AndMore(match rng.below(4) {
                0 => 0,
                1 => at_risk,
                _ => {
                    // The medium writes whole sectors, so the surviving data ends at a sector boundary or at
                    // the end of the file.
                    let first = start / SECTOR;
                    let sectors = (start + at_risk).div_ceil(SECTOR) - first;
                    let end = (first + rng.below(sectors + 1)) * SECTOR;
                    end.clamp(start, start + at_risk) - start
                }
            }),
        };
        file.after_power_loss(chunks, survives);
        if let (Unsynced::ByChance, Survives::AndMore(kept)) = (unsynced, survives)
            && kept > 0
            && rng.below(4) == 0
        {
            self.leave_holes(chunks, id, start, kept);
        }
        let Body::File(file) = &self.inodes[id as usize].body else {
            unreachable!("the inode was matched as a file above")
        };
        self.used = self.used + file.len() - before;
    }

    /// Zeroes a few of the surviving sectors, as if the file's length had reached the medium before their
    /// data.
    fn leave_holes(&mut self, chunks: &mut ChunkStore, id: InodeId, start: u64, kept: u64) {
        let Body::File(file) = &mut self.inodes[id as usize].body else { return };
        let (first, last) = (start / SECTOR, (start + kept - 1) / SECTOR);
        for _ in 0..=self.power_rng.below(3) {
            let sector = first + self.power_rng.below(last - first + 1);
            let from = (sector * SECTOR).max(start);
            let until = ((sector + 1) * SECTOR).min(start + kept);
            file.overwrite(chunks, from, until - from, |chunks| chunks.zeros((until - from) as u32));
        }
    }
}
