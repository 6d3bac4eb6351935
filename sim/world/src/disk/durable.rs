//! A read-only view of what would survive a power loss.

use super::{Body, Change, Dir, FaultKind, ROOT, SimDisk};
use crate::chunks::ChunkStore;
use crate::time::SimTime;

impl SimDisk {
    /// Returns the name and the durable length of the last segment of a log up to which all bytes are durable.
    pub fn last_durable_segment(&self, log_dir: &str, now: SimTime) -> Option<(&str, u64)> {
        let Body::Dir(root) = &self.inodes[ROOT as usize].body else { return None };
        let mut dir = root;
        for name in log_dir.split('/').filter(|name| !name.is_empty()) {
            let Body::Dir(inner) = self.durable_entry(dir, name, now)? else { return None };
            dir = inner;
        }

        let mut last = None;
        for name in dir.entries.keys().filter(|name| name.ends_with(".log")) {
            let Some(Body::File(file)) = self.durable_entry(dir, name, now) else { break };
            let at_risk = if self.is_written_back(file.writeback_at, now) { 0 } else { file.at_risk() };
            last = Some((name.as_str(), file.len() - at_risk));
            if at_risk > 0 {
                break;
            }
        }
        last
    }

    /// Returns `N` bytes of a file, if it has them.
    pub(crate) fn peek<const N: usize>(&self, chunks: &ChunkStore, path: &str, from: u64) -> Option<[u8; N]> {
        let Body::File(file) = &self.inodes[self.lookup(path)? as usize].body else { return None };
        (from + N as u64 <= file.len()).then(|| {
            let mut bytes = [0; N];
            file.copy(chunks, from, &mut bytes);
            bytes
        })
    }

    fn durable_entry(&self, dir: &Dir, name: &str, now: SimTime) -> Option<&Body> {
        let is_new = dir
            .changes
            .iter()
            .any(|(_, change)| matches!(change, Change::Linked { name: linked, .. } if linked == name));
        let inode =
            dir.entries.get(name).filter(|_| !is_new || self.is_written_back(dir.writeback_at, now))?;
        Some(&self.inodes[*inode as usize].body)
    }

    /// A write-back that is due is carried out only at the disk's next operation, which a power loss is too.
    fn is_written_back(&self, due: Option<SimTime>, now: SimTime) -> bool {
        due.is_some_and(|at| at <= now)
            && !self.started_faults().any(|fault| fault.kind == FaultKind::LyingSync)
    }
}
