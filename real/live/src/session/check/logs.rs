//! Reads the records of a replica from its segment files, while its broker runs or after it has ended.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::ops::Range;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use codecs::StdCodecs;
use programs::verdict::outside::{SentBatches, StoredBatch};
use wire::Rope;
use wire::batch::{Batch, ControlRecord, LOG_OVERHEAD};

/// The limit for the decompressed size of a batch.
const MAX_BATCH_BYTES: usize = 256 << 20;
/// The number of times that a log is read if retention or compaction keeps replacing its files.
const MAX_ATTEMPTS: usize = 20;

#[derive(Debug, Default)]
pub(super) struct ReplicaLog {
    /// The offsets of the segments that were read.
    pub offsets: Range<i64>,
    /// The leader epoch of each run of batches.
    pub epochs: Vec<(Range<i64>, i32)>,
    /// The batches outside transactions, and those of committed ones.
    pub committed: Vec<StoredBatch>,
    /// The batches of each producer's open transaction.
    pub open: BTreeMap<i64, Vec<StoredBatch>>,
}

impl ReplicaLog {
    /// Reads a partition's directory, from the segment that has the offset `from`. `sent` is that of
    /// [`StoredBatch::new`].
    pub(super) fn read(dir: &Path, from: i64, sent: Option<&SentBatches<'_>>) -> io::Result<ReplicaLog> {
        for _ in 0..MAX_ATTEMPTS {
            let (files, mut log) = (segment_files(dir)?, ReplicaLog::default());
            let first = files.partition_point(|(base_offset, _)| *base_offset <= from).saturating_sub(1);
            log.offsets = files.get(first).map_or(0..0, |(base_offset, _)| *base_offset..*base_offset);
            let result =
                files[first..].iter().try_for_each(|(_, file)| log.add_segment(File::open(file)?, sent));
            // The cleaner removes the old segments before it gives the new one its name.
            let is_unchanged = segment_files(dir)?.starts_with(&files) && !has_swap_file(dir)?;
            match result {
                Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
                Ok(()) if is_unchanged => return Ok(log),
                _ => std::thread::sleep(super::POLL_INTERVAL),
            }
        }
        Err(io::Error::other("its segments keep changing"))
    }

    /// Returns the epoch of the last batch and the log end offset. Of two logs, the one with the higher pair is newer.
    pub(super) fn position(&self) -> (i32, i64) {
        (self.epochs.last().map_or(-1, |(_, epoch)| *epoch), self.offsets.end)
    }

    /// Adds the batches up to the first one that is only partly written.
    fn add_segment(&mut self, file: File, sent: Option<&SentBatches<'_>>) -> io::Result<()> {
        let length = file.metadata()?.len();
        let mut segment = io::BufReader::new(file).take(length);
        while let Some(batch) = read_batch(&mut segment)? {
            let header = batch.header;
            if header.next_offset() <= self.offsets.end {
                continue;
            }
            self.offsets.end = header.next_offset();
            match self.epochs.last_mut() {
                Some((offsets, epoch)) if *epoch == header.partition_leader_epoch => {
                    offsets.end = header.next_offset()
                }
                _ => self
                    .epochs
                    .push((header.base_offset..header.next_offset(), header.partition_leader_epoch)),
            }
            self.add_batch(&batch, sent).map_err(io::Error::other)?;
        }
        Ok(())
    }

    fn add_batch(
        &mut self,
        batch: &Batch,
        sent: Option<&SentBatches<'_>>,
    ) -> Result<(), wire::batch::BatchError> {
        let (header, records) = (batch.header, batch.records(&StdCodecs, MAX_BATCH_BYTES)?);
        if header.is_control() {
            for record in records.iter() {
                let transaction = self.open.remove(&header.producer_id).unwrap_or_default();
                let is_abort = matches!(ControlRecord::from_record(&record?)?, ControlRecord::Abort(_));
                self.committed.extend(transaction.into_iter().filter(|_| !is_abort));
            }
        } else if records.iter().next().is_some() {
            let stored = StoredBatch::new(batch, &records, sent)?;
            match header.is_transactional() {
                true => self.open.entry(header.producer_id).or_default().push(stored),
                false => self.committed.push(stored),
            }
        }
        Ok(())
    }
}

/// Returns the next batch of a segment, or `None` if the rest is no complete batch.
fn read_batch(segment: &mut io::Take<impl Read>) -> io::Result<Option<Batch>> {
    let mut bytes = Vec::new();
    segment.take(LOG_OVERHEAD as u64).read_to_end(&mut bytes)?;
    let length = bytes.last_chunk().map(|length| u64::from(u32::from_be_bytes(*length)));
    let Some(length) = length.filter(|length| *length <= segment.limit()) else { return Ok(None) };
    bytes.reserve_exact(length as usize);
    segment.take(length).read_to_end(&mut bytes)?;
    Ok(Batch::parse(&Rope::from(Bytes::from(bytes))).ok())
}

/// Returns the base offset and the path of each segment, in order.
fn segment_files(dir: &Path) -> io::Result<Vec<(i64, PathBuf)>> {
    let mut files = Vec::new();
    for file in std::fs::read_dir(dir)? {
        let path = file?.path();
        let base_offset = path.file_name().and_then(|name| name.to_str()?.strip_suffix(".log")?.parse().ok());
        files.extend(base_offset.map(|base_offset: i64| (base_offset, path)));
    }
    files.sort();
    Ok(files)
}

fn has_swap_file(dir: &Path) -> io::Result<bool> {
    Ok(std::fs::read_dir(dir)?
        .flatten()
        .any(|file| file.file_name().to_string_lossy().ends_with(".log.swap")))
}
