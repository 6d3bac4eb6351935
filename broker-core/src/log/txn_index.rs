//! The transaction index of a segment, which lists the transactions whose abort marker is in that segment.
//!
//! A `.txnindex` file has 34-byte entries ordered by marker offset: version, producer id, first offset, last
//! offset (the marker's), and the last stable offset after the abort. The file is created with its first
//! entry. Fetch responses to `read_committed` consumers include the entries that overlap the fetched range.
//! Follows Kafka's `TransactionIndex`.

use alloc::vec::Vec;
use bytes::Bytes;
use wire::framing::{decode_versioned, encode_versioned};
use wire::records::AbortedTxn;

use super::LogError;
use super::segment::{disk_error_at, path};
use crate::disk::{Disk, DiskError, FileId, Ticket};

const ENTRY_SIZE: usize = 34;
const VERSION: i16 = 0;

/// The aborted transactions of one segment. There are few, so they are also kept in memory.
#[derive(Clone, Debug, Default)]
pub(super) struct TxnIndex {
    file: Option<FileId>,
    /// Ascending by last offset.
    entries: Vec<AbortedTxn>,
    dirty: bool,
}

impl TxnIndex {
    /// Reads the index of a segment, if it has one. Truncates it at the first inconsistent entry; recovery
    /// rebuilds it.
    pub fn open(disk: &mut dyn Disk, dir: &str, base: i64) -> Result<TxnIndex, LogError> {
        let path = path(dir, base, "txnindex");
        let bytes = match disk.read_file(&path) {
            Ok(bytes) => bytes,
            Err(DiskError::NotFound) => return Ok(TxnIndex::default()),
            Err(error) => return Err(disk_error_at(&path)(error)),
        };
        let file = disk.open(&path, false).map_err(disk_error_at(&path))?;
        let mut index = TxnIndex { file: Some(file), entries: Vec::new(), dirty: false };
        for entry in bytes.as_chunks::<ENTRY_SIZE>().0 {
            match decode_versioned::<AbortedTxn>(entry) {
                Ok((txn, _)) if index.may_follow(&txn, base) => index.entries.push(txn),
                _ => break,
            }
        }
        if index.entries.len() * ENTRY_SIZE != bytes.len() {
            index.truncate_entries(disk, index.entries.len()).map_err(disk_error_at(&path))?;
        }
        Ok(index)
    }

    /// Writes the index of a cleaned segment. Creates no file if there are no entries.
    pub fn write(disk: &mut dyn Disk, path: &str, entries: Vec<AbortedTxn>) -> Result<TxnIndex, DiskError> {
        if entries.is_empty() {
            return Ok(TxnIndex::default());
        }
        let encode = |txn| encode_versioned(txn, VERSION).expect("an index entry has only fixed-size fields");
        let bytes: Vec<u8> = entries.iter().flat_map(encode).collect();
        let file = disk.open(path, true)?;
        disk.append(file, &[Bytes::from(bytes)])?;
        Ok(TxnIndex { file: Some(file), entries, dirty: true })
    }

    fn may_follow(&self, txn: &AbortedTxn, base: i64) -> bool {
        txn.last_offset >= self.entries.last().map_or(base, |last| last.last_offset.saturating_add(1))
    }

    /// Appends a transaction whose marker follows all others. Creates the file if needed.
    pub fn append(
        &mut self,
        disk: &mut dyn Disk,
        dir: &str,
        base: i64,
        txn: AbortedTxn,
    ) -> Result<(), DiskError> {
        assert!(self.may_follow(&txn, base), "{dir}: aborted transactions must be appended in marker order");
        let file = match self.file {
            Some(file) => file,
            None => *self.file.insert(disk.open(&path(dir, base, "txnindex"), true)?),
        };
        let entry = encode_versioned(&txn, VERSION).expect("an index entry has only fixed-size fields");
        self.dirty = true;
        disk.append(file, &[Bytes::from(entry)])?;
        self.entries.push(txn);
        Ok(())
    }

    /// Removes transactions whose marker is at or above `offset`.
    pub fn truncate_to(&mut self, disk: &mut dyn Disk, offset: i64) -> Result<(), DiskError> {
        let keep = self.entries.partition_point(|txn| txn.last_offset < offset);
        if keep < self.entries.len() { self.truncate_entries(disk, keep) } else { Ok(()) }
    }

    pub fn clear(&mut self, disk: &mut dyn Disk) -> Result<(), DiskError> {
        if self.file.is_some() { self.truncate_entries(disk, 0) } else { Ok(()) }
    }

    fn truncate_entries(&mut self, disk: &mut dyn Disk, keep: usize) -> Result<(), DiskError> {
        self.entries.truncate(keep);
        self.dirty = true;
        let file = self.file.expect("only an index with a file is truncated");
        disk.truncate(file, (keep * ENTRY_SIZE) as u64)
    }

    /// Returns all entries, ordered by marker offset.
    pub fn entries(&self) -> &[AbortedTxn] {
        &self.entries
    }

    /// Adds the transactions that overlap `from..up_to` to `found`. Returns true if no later entry, in this
    /// or a later segment, can overlap that range.
    pub fn collect(&self, from: i64, up_to: i64, found: &mut Vec<AbortedTxn>) -> bool {
        let first = self.entries.partition_point(|txn| txn.last_offset < from);
        for txn in &self.entries[first..] {
            if txn.first_offset < up_to {
                found.push(txn.clone());
            }
            if txn.last_stable_offset >= up_to {
                return true;
            }
        }
        false
    }

    pub fn mark_dirty(&mut self) {
        self.dirty = self.file.is_some();
    }

    pub fn sync(&mut self, disk: &mut dyn Disk, issue: &mut impl FnMut(Ticket)) {
        if core::mem::take(&mut self.dirty)
            && let Some(file) = self.file
        {
            issue(disk.sync(file));
        }
    }

    pub fn close(&self, disk: &mut dyn Disk) {
        if let Some(file) = self.file {
            disk.close(file);
        }
    }
}
