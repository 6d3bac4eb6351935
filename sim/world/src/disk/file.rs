//! A file's content in the page cache, and the part of it that is durable.

use bytes::Bytes;
use wire::Rope;

use super::fault::CorruptionTarget;
use crate::chunks::{CHUNK, ChunkId, ChunkStore, Extent};
use crate::time::SimTime;

/// The medium writes sectors of this size atomically.
pub(crate) const SECTOR: u64 = 512;

/// A file of at least this size is likely to fill its next chunk too.
const LARGE_FILE_BYTES: u64 = 2 * CHUNK as u64;

/// An extent and the file offset at which it ends.
#[derive(Clone, Copy, Debug)]
struct FileExtent {
    end: u64,
    extent: Extent,
}

/// The content of a file: extents of chunks, in order.
#[derive(Clone, Debug, Default)]
struct Content {
    extents: Vec<FileExtent>,
}

impl Content {
    fn len(&self) -> u64 {
        self.extents.last().map_or(0, |p| p.end)
    }

    #[inline(always)]
    fn push(&mut self, chunks: &mut ChunkStore, extent: Extent) {
        let end = self.len() + u64::from(extent.len);
        if let Some(last) = self.extents.last_mut()
            && last.extent.chunk == extent.chunk
            && last.extent.from + last.extent.len == extent.from
        {
            last.extent.len += extent.len;
            last.end = end;
            return;
        }
        chunks.retain(extent.chunk);
        // Most files of a large cluster never have a second extent.
        if self.extents.capacity() == 0 {
            self.extents.reserve_exact(1);
        }
        self.extents.push(FileExtent { end, extent });
    }

    fn truncate(&mut self, chunks: &mut ChunkStore, len: u64) {
        while let Some(last) = self.extents.last_mut() {
            let start = last.end - u64::from(last.extent.len);
            if last.end <= len {
                return;
            }
            if start < len {
                last.extent.len = (len - start) as u32;
                last.end = len;
                return;
            }
            chunks.release(last.extent.chunk);
            self.extents.pop();
        }
    }

    /// Calls `visit` with each extent of a range, which must be within the file.
    #[inline(always)]
    fn for_each_extent(&self, from: u64, len: u64, mut visit: impl FnMut(Extent)) {
        let (mut at, end) = (from, from + len);
        if len == 0 {
            return;
        }
        let mut i = match self.extents.last() {
            // Most reads are at the end of the file.
            Some(last) if last.end - u64::from(last.extent.len) <= from => self.extents.len() - 1,
            _ => self.extents.partition_point(|p| p.end <= from),
        };
        while at < end {
            let FileExtent { end: until, extent } = self.extents[i];
            let skip = (at - (until - u64::from(extent.len))) as u32;
            let len = (end.min(until) - at) as u32;
            visit(Extent { from: extent.from + skip, len, ..extent });
            at += u64::from(len);
            i += 1;
        }
    }

    fn prefix(&self, chunks: &mut ChunkStore, len: u64) -> Content {
        let mut prefix = Content::default();
        self.for_each_extent(0, len, |extent| prefix.push(chunks, extent));
        prefix
    }

    fn clear(&mut self, chunks: &mut ChunkStore) {
        for entry in self.extents.drain(..) {
            chunks.release(entry.extent.chunk);
        }
    }
}

/// A sync in progress.
#[derive(Clone, Debug)]
struct PendingFlush {
    ticket: u32,
    /// Length of the prefix of the current content that the sync covers.
    covers: u64,
    /// Content of the medium once the sync completes.
    writes: SyncContent,
}

/// The content that a sync writes to the medium.
#[derive(Clone, Debug)]
enum SyncContent {
    /// A prefix of the current content.
    Prefix,
    /// The content from when the sync started; the file has been truncated since.
    BeforeTruncation(Content),
    /// Nothing, because newer content has already reached the medium.
    Superseded,
}

/// The part of a file that survives a power loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Survives {
    /// Only the durable content.
    Durable,
    /// The durable content, all truncations, and this many of the unsynced bytes.
    AndMore(u64),
}

#[derive(Clone, Debug, Default)]
pub struct File {
    content: Content,
    /// Length of the durable prefix of `content`, unless `pre_truncation` is set.
    durable: u64,
    /// The durable content if it is not a prefix of `content`, because a truncation is not durable yet.
    pre_truncation: Option<Content>,
    open_chunk: Option<ChunkId>,
    pending_flushes: Vec<PendingFlush>,
    /// Time at which the kernel writes back the dirty data.
    pub writeback_at: Option<SimTime>,
    /// Offset and mask of each byte in which a bit flip made the medium differ from the page cache.
    flips: Vec<(u64, u8)>,
}

impl File {
    /// Creates a file whose entire content is durable as soon as its name is.
    pub fn with(chunks: &mut ChunkStore, content: Bytes) -> File {
        let mut file = File::default();
        if !content.is_empty() {
            let extent = chunks.adopt(content);
            file.content.push(chunks, extent);
        }
        file.durable = file.content.len();
        file
    }

    pub fn len(&self) -> u64 {
        self.content.len()
    }

    /// Returns true if any change is not durable yet.
    pub(crate) fn is_dirty(&self) -> bool {
        self.durable < self.len() || self.pre_truncation.is_some()
    }

    /// Appends bytes: by reference if they are already in a chunk, otherwise by copying them into the file's
    /// open chunk.
    #[inline(always)]
    pub fn append(&mut self, chunks: &mut ChunkStore, bytes: &Bytes) {
        if let Some(extent) = chunks.find(bytes) {
            self.content.push(chunks, extent);
            return;
        }
        match self.open_chunk.and_then(|chunk| chunks.try_pack_fast(chunk, bytes)) {
            Some(extent) => self.content.push(chunks, extent),
            None => self.pack(chunks, bytes),
        }
    }

    #[inline(never)]
    fn pack(&mut self, chunks: &mut ChunkStore, mut rest: &[u8]) {
        while !rest.is_empty() {
            let is_large = self.len() >= LARGE_FILE_BYTES;
            let chunk = *self
                .open_chunk
                .get_or_insert_with(|| if is_large { chunks.open_preallocated() } else { chunks.open() });
            let take = chunks.room(chunk).min(rest.len());
            if take > 0 {
                let extent = chunks.pack(chunk, &rest[..take]);
                self.content.push(chunks, extent);
                rest = &rest[take..];
            }
            if chunks.room(chunk) == 0 {
                chunks.close(chunk);
                self.open_chunk = None;
            }
        }
    }

    /// Truncates the file to `len` bytes. Does nothing if the file is not longer than that.
    pub fn truncate(&mut self, chunks: &mut ChunkStore, len: u64) {
        if len >= self.len() {
            return;
        }
        if len < self.durable && self.pre_truncation.is_none() {
            self.pre_truncation = Some(self.content.prefix(chunks, self.durable));
        }
        self.durable = self.durable.min(len);
        for flush in &mut self.pending_flushes {
            if len < flush.covers {
                if let SyncContent::Prefix = flush.writes {
                    flush.writes = SyncContent::BeforeTruncation(self.content.prefix(chunks, flush.covers));
                }
                flush.covers = len;
            }
        }
        self.flips.retain(|(offset, _)| *offset < len);
        self.content.truncate(chunks, len);
    }

    /// Appends a range of the file to `out` without copying. The range must be within the file.
    #[inline(always)]
    pub fn read(&self, chunks: &mut ChunkStore, from: u64, len: u64, out: &mut Rope) {
        match self.content.extents.last() {
            // Fast path for readers that are caught up and read the end of the file.
            Some(&FileExtent { end, extent })
                if from + len == end && (1..=u64::from(extent.len)).contains(&len) =>
            {
                let len = len as u32;
                chunks.read(Extent { from: extent.from + extent.len - len, len, ..extent }, out);
            }
            _ => self.read_general(chunks, from, len, out),
        }
    }

    #[inline(never)]
    fn read_general(&self, chunks: &mut ChunkStore, from: u64, len: u64, out: &mut Rope) {
        self.content.for_each_extent(from, len, |extent| chunks.read(extent, out));
    }

    /// Copies a range, which must be within the file.
    pub fn copy(&self, chunks: &ChunkStore, from: u64, out: &mut [u8]) {
        let mut done = 0;
        self.content.for_each_extent(from, out.len() as u64, |extent| {
            let next = done + extent.len as usize;
            chunks.copy(extent, &mut out[done..next]);
            done = next;
        });
    }

    /// Starts a sync. The current content will be durable when it completes.
    pub(crate) fn start_flush(&mut self, ticket: u32) {
        self.pending_flushes.push(PendingFlush { ticket, covers: self.len(), writes: SyncContent::Prefix });
    }

    /// Completes a sync. Its content becomes durable only if `done` is true.
    pub(crate) fn finish_flush(&mut self, chunks: &mut ChunkStore, ticket: u32, done: bool) {
        let Some(index) = self.pending_flushes.iter().position(|f| f.ticket == ticket) else { return };
        let PendingFlush { covers, writes, .. } = self.pending_flushes.remove(index);
        match writes {
            SyncContent::Prefix if done => self.drop_pre_truncation(chunks),
            SyncContent::BeforeTruncation(content) if done => {
                self.drop_pre_truncation(chunks);
                self.pre_truncation = Some(content);
            }
            SyncContent::BeforeTruncation(mut content) => content.clear(chunks),
            SyncContent::Prefix | SyncContent::Superseded => {}
        }
        if done {
            self.supersede(chunks, index);
            self.durable = self.durable.max(covers);
        }
    }

    /// Marks the `first` oldest syncs in progress as superseded by newer content on the medium.
    fn supersede(&mut self, chunks: &mut ChunkStore, first: usize) {
        for flush in &mut self.pending_flushes[..first] {
            if let SyncContent::BeforeTruncation(mut content) =
                std::mem::replace(&mut flush.writes, SyncContent::Superseded)
            {
                content.clear(chunks);
            }
        }
    }

    /// Makes all dirty data durable, as the kernel's write-back does.
    pub(crate) fn write_back(&mut self, chunks: &mut ChunkStore) {
        self.writeback_at = None;
        self.supersede(chunks, self.pending_flushes.len());
        self.drop_pre_truncation(chunks);
        self.durable = self.len();
    }

    fn drop_pre_truncation(&mut self, chunks: &mut ChunkStore) {
        if let Some(mut old) = self.pre_truncation.take() {
            old.clear(chunks);
        }
    }

    /// Flips the bits of `mask` in the byte at `offset`, which must be within the file.
    pub fn flip(&mut self, chunks: &mut ChunkStore, offset: u64, mask: u8, target: CorruptionTarget) {
        if target != CorruptionTarget::Medium {
            let mut byte = [0];
            self.copy(chunks, offset, &mut byte);
            let flipped = Bytes::from(vec![byte[0] ^ mask]);
            self.overwrite(chunks, offset, 1, |chunks| chunks.adopt(flipped.clone()));
        }
        // A dirty page is later written back with the flipped bit, so it does not differ from the medium.
        let on_medium = offset < self.durable;
        if (target == CorruptionTarget::Medium || target == CorruptionTarget::Cache) && on_medium {
            self.flips.push((offset, mask));
        }
    }

    /// Reduces the file to the content that reached the medium.
    pub(crate) fn after_power_loss(&mut self, chunks: &mut ChunkStore, survives: Survives) {
        match (survives, self.pre_truncation.take()) {
            (Survives::Durable, Some(old)) => {
                self.content.clear(chunks);
                self.content = old;
            }
            (Survives::Durable, None) => self.content.truncate(chunks, self.durable),
            (Survives::AndMore(more), old) => {
                if let Some(mut old) = old {
                    old.clear(chunks);
                }
                self.content.truncate(chunks, self.durable + more);
            }
        }
        for (offset, mask) in std::mem::take(&mut self.flips) {
            if offset < self.len() {
                self.flip(chunks, offset, mask, CorruptionTarget::Both);
            }
        }
        self.durable = self.len();
        self.supersede(chunks, self.pending_flushes.len());
        self.pending_flushes.clear();
        self.writeback_at = None;
    }

    /// Returns the number of leading bytes that are also on the medium.
    pub(crate) fn durable_len(&self) -> u64 {
        self.durable
    }

    /// Returns the number of bytes that a power loss may destroy.
    pub fn at_risk(&self) -> u64 {
        self.len() - self.durable
    }

    /// Returns true if the medium still holds bytes that were truncated.
    pub(crate) fn has_unsynced_truncation(&self) -> bool {
        self.pre_truncation.is_some()
    }

    /// Overwrites a range within the file, both in the page cache and on the medium.
    pub fn overwrite(
        &mut self,
        chunks: &mut ChunkStore,
        from: u64,
        len: u64,
        with: impl Fn(&mut ChunkStore) -> Extent,
    ) {
        let mut new = self.content.prefix(chunks, from);
        let mut left = len;
        while left > 0 {
            let mut extent = with(chunks);
            extent.len = (u64::from(extent.len).min(left)) as u32;
            left -= u64::from(extent.len);
            new.push(chunks, extent);
        }
        let rest = self.len() - from - len;
        self.content.for_each_extent(from + len, rest, |extent| new.push(chunks, extent));
        self.content.clear(chunks);
        self.content = new;
    }

    /// Releases the file's chunks.
    pub fn free(mut self, chunks: &mut ChunkStore) {
        self.content.clear(chunks);
        self.drop_pre_truncation(chunks);
        self.supersede(chunks, self.pending_flushes.len());
        if let Some(chunk) = self.open_chunk.take() {
            chunks.close(chunk);
        }
    }
}
