//! A file's content in the page cache, and the part of it that is durable.

use bytes::Bytes;
use wire::Rope;

use super::super::chunks::{CHUNK, ChunkId, ChunkStore, Extent};
use super::super::time::SimTime;
use super::fault::Rot;

/// The medium writes sectors of this size atomically.
pub const SECTOR: u64 = 512;

/// A file of at least this size is likely to fill its next chunk too.
const LARGE: u64 = 2 * CHUNK as u64;

/// An extent and the file offset at which it ends.
#[derive(Clone, Copy, Debug)]
struct Placed {
    end: u64,
    extent: Extent,
}

/// The content of a file: extents of chunks, in order.
#[derive(Clone, Debug, Default)]
struct Content {
    placed: Vec<Placed>,
}

impl Content {
    fn len(&self) -> u64 {
        self.placed.last().map_or(0, |p| p.end)
    }

    #[inline(always)]
    fn push(&mut self, chunks: &mut ChunkStore, extent: Extent) {
        let end = self.len() + u64::from(extent.len);
        if let Some(last) = self.placed.last_mut()
            && last.extent.chunk == extent.chunk
            && last.extent.from + last.extent.len == extent.from
        {
            last.extent.len += extent.len;
            last.end = end;
            return;
        }
        chunks.retain(extent.chunk);
        // Most files of a large cluster never have a second extent.
        if self.placed.capacity() == 0 {
            self.placed.reserve_exact(1);
        }
        self.placed.push(Placed { end, extent });
    }

    fn truncate(&mut self, chunks: &mut ChunkStore, len: u64) {
        while let Some(last) = self.placed.last_mut() {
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
            self.placed.pop();
        }
    }

    /// Calls `visit` with each extent of a range, which must be within the file.
    #[inline(always)]
    fn each(&self, from: u64, len: u64, mut take: impl FnMut(Extent)) {
        let (mut at, end) = (from, from + len);
        if len == 0 {
            return;
        }
        let mut i = match self.placed.last() {
            // Most reads are at the end of the file.
            Some(last) if last.end - u64::from(last.extent.len) <= from => self.placed.len() - 1,
            _ => self.placed.partition_point(|p| p.end <= from),
        };
        while at < end {
            let Placed { end: until, extent } = self.placed[i];
            let skip = (at - (until - u64::from(extent.len))) as u32;
            let len = (end.min(until) - at) as u32;
            take(Extent { from: extent.from + skip, len, ..extent });
            at += u64::from(len);
            i += 1;
        }
    }

    fn prefix(&self, chunks: &mut ChunkStore, len: u64) -> Content {
        let mut prefix = Content::default();
        self.each(0, len, |extent| prefix.push(chunks, extent));
        prefix
    }

    fn clear(&mut self, chunks: &mut ChunkStore) {
        for placed in self.placed.drain(..) {
            chunks.release(placed.extent.chunk);
        }
    }
}

/// A sync in progress.
#[derive(Clone, Debug)]
struct Flushing {
    ticket: u32,
    /// Length of the prefix of the current content that the sync covers.
    covers: u64,
    /// Content of the medium once the sync completes.
    writes: Writes,
}

/// The content that a sync writes to the medium.
#[derive(Clone, Debug)]
enum Writes {
    /// A prefix of the current content.
    Beginning,
    /// The content from when the sync started; the file has been truncated since.
    BeforeCut(Content),
    /// Nothing, because newer content has already reached the medium.
    Overtaken,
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
    differs: Option<Content>,
    open_chunk: Option<ChunkId>,
    flushing: Vec<Flushing>,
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
    pub fn is_dirty(&self) -> bool {
        self.durable < self.len() || self.differs.is_some()
    }

    /// Appends bytes: by reference if they are already in a chunk, otherwise by copying them into the file's
    /// open chunk.
    #[inline(always)]
    pub fn append(&mut self, chunks: &mut ChunkStore, bytes: &Bytes) {
        if let Some(extent) = chunks.find(bytes) {
            self.content.push(chunks, extent);
            return;
        }
        match self.open_chunk.and_then(|chunk| chunks.pack_if_roomy(chunk, bytes)) {
            Some(extent) => self.content.push(chunks, extent),
            None => self.pack(chunks, bytes),
        }
    }

    #[inline(never)]
    fn pack(&mut self, chunks: &mut ChunkStore, mut rest: &[u8]) {
        while !rest.is_empty() {
            let is_large = self.len() >= LARGE;
            let chunk = *self
                .open_chunk
                .get_or_insert_with(|| if is_large { chunks.open_whole() } else { chunks.open() });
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
        if len < self.durable && self.differs.is_none() {
            self.differs = Some(self.content.prefix(chunks, self.durable));
        }
        self.durable = self.durable.min(len);
        for flushing in &mut self.flushing {
            if len < flushing.covers {
                if let Writes::Beginning = flushing.writes {
                    flushing.writes = Writes::BeforeCut(self.content.prefix(chunks, flushing.covers));
                }
                flushing.covers = len;
            }
        }
        self.flips.retain(|(offset, _)| *offset < len);
        self.content.truncate(chunks, len);
    }

    /// Appends a range of the file to `out` without copying. The range must be within the file.
    #[inline(always)]
    pub fn read(&self, chunks: &mut ChunkStore, from: u64, len: u64, out: &mut Rope) {
        match self.content.placed.last() {
            // Fast path for readers that are caught up and read the end of the file.
            Some(&Placed { end, extent })
                if from + len == end && (1..=u64::from(extent.len)).contains(&len) =>
            {
                let len = len as u32;
                chunks.read(Extent { from: extent.from + extent.len - len, len, ..extent }, out);
            }
            _ => self.read_anywhere(chunks, from, len, out),
        }
    }

    #[inline(never)]
    fn read_anywhere(&self, chunks: &mut ChunkStore, from: u64, len: u64, out: &mut Rope) {
        self.content.each(from, len, |extent| chunks.read(extent, out));
    }

    /// Copies a range, which must be within the file.
    pub fn copy(&self, chunks: &ChunkStore, from: u64, out: &mut [u8]) {
        let mut done = 0;
        self.content.each(from, out.len() as u64, |extent| {
            let next = done + extent.len as usize;
            chunks.copy(extent, &mut out[done..next]);
            done = next;
        });
    }

    /// Starts a sync. The current content will be durable when it completes.
    pub fn begin_flush(&mut self, ticket: u32) {
        self.flushing.push(Flushing { ticket, covers: self.len(), writes: Writes::Beginning });
    }

    /// Completes a sync. Its content becomes durable only if `done` is true.
    pub fn end_flush(&mut self, chunks: &mut ChunkStore, ticket: u32, done: bool) {
        let Some(place) = self.flushing.iter().position(|f| f.ticket == ticket) else { return };
        let Flushing { covers, writes, .. } = self.flushing.remove(place);
        match writes {
            Writes::Beginning if done => self.drop_old(chunks),
            Writes::BeforeCut(content) if done => {
                self.drop_old(chunks);
                self.differs = Some(content);
            }
            Writes::BeforeCut(mut content) => content.clear(chunks),
            Writes::Beginning | Writes::Overtaken => {}
        }
        if done {
            self.overtake(chunks, place);
            self.durable = self.durable.max(covers);
        }
    }

    /// Marks the `first` oldest syncs in progress as superseded by newer content on the medium.
    fn overtake(&mut self, chunks: &mut ChunkStore, first: usize) {
        for flushing in &mut self.flushing[..first] {
            if let Writes::BeforeCut(mut content) = std::mem::replace(&mut flushing.writes, Writes::Overtaken)
            {
                content.clear(chunks);
            }
        }
    }

    /// Makes all dirty data durable, as the kernel's write-back does.
    pub fn write_back(&mut self, chunks: &mut ChunkStore) {
        self.writeback_at = None;
        self.overtake(chunks, self.flushing.len());
        self.drop_old(chunks);
        self.durable = self.len();
    }

    fn drop_old(&mut self, chunks: &mut ChunkStore) {
        if let Some(mut old) = self.differs.take() {
            old.clear(chunks);
        }
    }

    /// Flips the bits of `mask` in the byte at `offset`, which must be within the file.
    pub fn flip(&mut self, chunks: &mut ChunkStore, offset: u64, mask: u8, rot: Rot) {
        if rot != Rot::Medium {
            let mut byte = [0];
            self.copy(chunks, offset, &mut byte);
            let flipped = Bytes::from(vec![byte[0] ^ mask]);
            self.overwrite(chunks, offset, 1, |chunks| chunks.adopt(flipped.clone()));
        }
        // A dirty page is later written back with the flipped bit, so it does not differ from the medium.
        let on_medium = offset < self.durable;
        if (rot == Rot::Medium || rot == Rot::Cache) && on_medium {
            self.flips.push((offset, mask));
        }
    }

    /// Reduces the file to the content that reached the medium.
    pub fn after_power_loss(&mut self, chunks: &mut ChunkStore, survives: Survives) {
        match (survives, self.differs.take()) {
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
                self.flip(chunks, offset, mask, Rot::Both);
            }
        }
        self.durable = self.len();
        self.overtake(chunks, self.flushing.len());
        self.flushing.clear();
        self.writeback_at = None;
    }

    /// Returns the number of leading bytes that are also on the medium.
    pub fn durable_len(&self) -> u64 {
        self.durable
    }

    /// Returns the number of bytes that a power loss may destroy.
    pub fn at_risk(&self) -> u64 {
        self.len() - self.durable
    }

    /// Returns true if the medium still holds bytes that were truncated.
    pub fn has_undead_tail(&self) -> bool {
        self.differs.is_some()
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
        self.content.each(from + len, rest, |extent| new.push(chunks, extent));
        self.content.clear(chunks);
        self.content = new;
    }

    /// Releases the file's chunks.
    pub fn free(mut self, chunks: &mut ChunkStore) {
        self.content.clear(chunks);
        self.drop_old(chunks);
        self.overtake(chunks, self.flushing.len());
        if let Some(chunk) = self.open_chunk.take() {
            chunks.close(chunk);
        }
    }
}
