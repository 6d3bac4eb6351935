//! Reads metadata records from the local disk, for a broker that recovers its logs before it has caught up.

use alloc::string::{String, ToString};
use wire::batch::Batches;
use wire::records::MetadataRecord;
use wire::{Codecs, Reader, Rope};

use super::records::{DECOMPRESSED_LIMIT, RecordsError, decode_record};
use super::{Raft, snapshot};
use crate::ctx::Ctx;
use crate::disk::Disk;

/// Bytes of the log that are read at once.
const READ_BYTES: usize = 1 << 20;

impl Raft {
    /// Reads the records with one of these keys from the latest snapshot and the log after it, committed or not.
    pub(crate) fn read_stored(
        &self,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
        keys: &[i16],
        each: &mut dyn FnMut(MetadataRecord),
    ) -> Result<(), String> {
        let mut offset = self.log.start_offset();
        if let Some(id) = self.log.latest_snapshot() {
            let path = snapshot::SnapshotName::complete(id).path(self.log.dir());
            let bytes = snapshot::read_file(disk, &path).map_err(|e| alloc::format!("{path}: {e}"))?;
            read_records(&bytes, 0, codecs, keys, each).map_err(|e| alloc::format!("{path}: {e}"))?;
            offset = offset.max(id.offset);
        }
        let end = self.log.end_offset();
        while offset < end {
            let piece = self.log.read(disk, offset, end, READ_BYTES).map_err(|e| e.to_string())?;
            let next = read_records(&piece, offset, codecs, keys, each).map_err(|e| e.to_string())?;
            if next <= offset {
                return Err(alloc::format!("no batch at offset {offset}"));
            }
            offset = next;
        }
        Ok(())
    }

    /// Starts to sync the log of an observer, which otherwise leaves it to the page cache. Nothing waits for it.
    pub(crate) fn flush_observer_log(&mut self, ctx: &mut Ctx<'_>) {
        let is_observer = !self.config.can_become_voter && !self.quorum.is_voter();
        if is_observer && !self.failed && !self.log.is_flushed() {
            self.log.flush(ctx.now, ctx.disk);
        }
    }
}

/// Decodes the records from offset `from` on that have one of these keys. Returns the offset after the last batch.
fn read_records(
    batches: &Rope,
    from: i64,
    codecs: &dyn Codecs,
    keys: &[i16],
    each: &mut dyn FnMut(MetadataRecord),
) -> Result<i64, RecordsError> {
    let mut next = from;
    for batch in Batches::new(batches) {
        let batch = batch?;
        next = batch.header.next_offset();
        if batch.header.is_control() {
            continue;
        }
        for record in &batch.records(codecs, DECOMPRESSED_LIMIT)? {
            let record = record?;
            let mut frame = Reader::from_slice(record.value.ok_or(RecordsError::Null(record.offset))?);
            let (_frame_version, key) = (frame.uvarint()?, frame.uvarint()?);
            if record.offset >= from && i16::try_from(key).is_ok_and(|key| keys.contains(&key)) {
                each(decode_record(record.offset, record.value)?);
            }
        }
    }
    Ok(next)
}
