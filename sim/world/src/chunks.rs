//! Storage for the bytes of all disks, in chunks that replicas share.
//!
//! A file is a list of extents, each of which is a range of a chunk. Appended bytes are copied into the
//! file's open chunk. Bytes that are already in a chunk (a follower appends what a fetch read from the
//! leader's disk) become references to it, and references to adjacent bytes are merged. Memory use is
//! therefore proportional to the data produced, not to the data replicated. Reads return slices of the
//! chunks.
//!
//! An open chunk is a list of pieces. Once it is full, they are coalesced, so that a read returns a single
//! slice. The old pieces stay registered for a while, for followers that are about to append slices of them.
//! A few large pieces that are already contiguous are left as they are.

use bytes::{Bytes, BytesMut};
use std::collections::VecDeque;
use wire::Rope;

/// Size of a full chunk, in bytes.
pub(crate) const CHUNK: usize = 64 * 1024;

/// Shorter pieces are copied without checking whether they are already in a chunk.
const MIN_SHARED_BYTES: usize = 64;

/// Up to this many contiguous pieces are not worth coalescing.
const MAX_UNCOALESCED_PIECES: usize = 128;

/// Number of coalesced chunks whose old pieces stay registered.
const MAX_RETIRED_CHUNKS: usize = 64;

/// Index of a chunk in the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChunkId(u32);

/// A byte range of a chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Extent {
    pub chunk: ChunkId,
    /// Offset of the first byte in the chunk.
    pub from: u32,
    pub len: u32,
}

#[derive(Clone, Debug, Default)]
struct Chunk {
    /// The frozen pieces, each with its offset in the chunk.
    pieces: Vec<(u32, Bytes)>,
    /// Bytes appended since the last piece was frozen.
    tail: BytesMut,
    tail_from: u32,
    /// Number of extents that refer to the chunk, plus one while a file appends to it.
    refs: u32,
    /// True if the memory for the full chunk was allocated at once.
    is_preallocated: bool,
}

impl Chunk {
    fn len(&self) -> usize {
        self.tail_from as usize + self.tail.len()
    }
}

/// A range of memory that holds bytes of a chunk. The store keeps a reference to it, so its address cannot be
/// reused.
#[derive(Clone, Debug)]
struct Region {
    address: usize,
    chunk: ChunkId,
    from: u32,
    len: u32,
}

const HINTS: usize = 32;

/// All regions, sorted by address. Lookups are frequent and updates are rare.
#[derive(Clone, Debug, Default)]
struct Regions {
    all: Vec<Region>,
    /// Cache of the last lookup result, indexed by a few bits of the address.
    hints: [u32; HINTS],
}

impl Regions {
    /// Returns the index of the last region that starts at or before `address`.
    #[inline(always)]
    fn before(&mut self, address: usize) -> Option<usize> {
        let hint = self.hints[address / CHUNK % HINTS] as usize;
        let holds = self.all.get(hint).is_some_and(|region| region.address <= address)
            && self.all.get(hint + 1).is_none_or(|next| next.address > address);
        if holds { Some(hint) } else { self.search(address) }
    }

    #[inline(never)]
    fn search(&mut self, address: usize) -> Option<usize> {
        self.all.first().filter(|first| first.address <= address)?;
        let at = self.all.partition_point(|region| region.address <= address) - 1;
        self.hints[address / CHUNK % HINTS] = at as u32;
        Some(at)
    }

    fn insert(&mut self, region: Region) {
        match self.before(region.address) {
            Some(at) if self.all[at].address == region.address => self.all[at] = region,
            at => self.all.insert(at.map_or(0, |at| at + 1), region),
        }
    }

    fn remove(&mut self, address: usize) {
        if let Some(at) = self.before(address).filter(|at| self.all[*at].address == address) {
            self.all.remove(at);
        }
    }
}

/// All chunks of a world.
#[derive(Clone, Debug, Default)]
pub struct ChunkStore {
    chunks: Vec<Chunk>,
    free: Vec<u32>,
    regions: Regions,
    /// Old pieces of recently coalesced chunks.
    retired: VecDeque<(ChunkId, Vec<(u32, Bytes)>)>,
    zeros: Option<ChunkId>,
}

impl ChunkStore {
    /// Opens a new chunk for appending. It lives until [`ChunkStore::close`] has been called and no extent
    /// refers to it.
    pub fn open(&mut self) -> ChunkId {
        let chunk = Chunk { refs: 1, ..Chunk::default() };
        match self.free.pop() {
            Some(at) => {
                self.chunks[at as usize] = chunk;
                ChunkId(at)
            }
            None => {
                self.chunks.push(chunk);
                ChunkId(self.chunks.len() as u32 - 1)
            }
        }
    }

    /// Like [`ChunkStore::open`], but preallocates the full chunk.
    pub(crate) fn open_preallocated(&mut self) -> ChunkId {
        let id = self.open();
        let chunk = &mut self.chunks[id.0 as usize];
        (chunk.tail, chunk.is_preallocated) = (BytesMut::with_capacity(CHUNK), true);
        chunk.pieces.reserve(MAX_UNCOALESCED_PIECES);
        id
    }

    /// Returns the free space in a chunk, in bytes.
    pub fn room(&self, chunk: ChunkId) -> usize {
        CHUNK.saturating_sub(self.chunks[chunk.0 as usize].len())
    }

    /// Copies bytes into an open chunk, which must have room for them. The caller must count the reference.
    pub fn pack(&mut self, id: ChunkId, bytes: &[u8]) -> Extent {
        let chunk = &mut self.chunks[id.0 as usize];
        let from = chunk.len();
        assert!(from + bytes.len() <= CHUNK, "no room in the chunk");
        if chunk.tail.capacity() - chunk.tail.len() < bytes.len() {
            self.freeze(id);
            let chunk = &mut self.chunks[id.0 as usize];
            // Double the allocation with the content, so that small files stay small.
            let size = bytes.len().max(from.clamp(256, CHUNK)).min(CHUNK - from);
            chunk.tail = BytesMut::with_capacity(size);
        }
        let chunk = &mut self.chunks[id.0 as usize];
        chunk.tail.extend_from_slice(bytes);
        Extent { chunk: id, from: from as u32, len: bytes.len() as u32 }
    }

    /// Fast path of [`ChunkStore::pack`], for when the allocated memory has more room than these bytes need.
    #[inline]
    pub(crate) fn try_pack_fast(&mut self, id: ChunkId, bytes: &[u8]) -> Option<Extent> {
        let chunk = &mut self.chunks[id.0 as usize];
        if !(1..chunk.tail.capacity() - chunk.tail.len()).contains(&bytes.len()) {
            return None;
        }
        let from = chunk.len() as u32;
        chunk.tail.extend_from_slice(bytes);
        Some(Extent { chunk: id, from, len: bytes.len() as u32 })
    }

    /// Turns the bytes appended since the last piece into a new piece.
    fn freeze(&mut self, id: ChunkId) {
        let chunk = &mut self.chunks[id.0 as usize];
        if chunk.tail.is_empty() {
            return;
        }
        let piece = chunk.tail.split().freeze();
        let from = chunk.tail_from;
        chunk.tail_from += piece.len() as u32;
        let region = Region { address: piece.as_ptr() as usize, chunk: id, from, len: piece.len() as u32 };
        let before = self.regions.before(region.address);
        match before.map(|at| &mut self.regions.all[at]) {
            // The new piece extends the previous region.
            Some(before)
                if before.chunk == id
                    && before.address + before.len as usize == region.address
                    && before.from + before.len == from =>
            {
                before.len += region.len;
            }
            _ => self.regions.insert(region),
        }
        chunk.pieces.push((from, piece));
    }

    /// Closes a chunk for appending and coalesces its pieces.
    pub fn close(&mut self, id: ChunkId) {
        self.freeze(id);
        let chunk = &mut self.chunks[id.0 as usize];
        chunk.tail = BytesMut::new();
        if chunk.refs > 1
            && chunk.pieces.len() > if chunk.is_preallocated { MAX_UNCOALESCED_PIECES } else { 1 }
        {
            let mut coalesced = Vec::with_capacity(chunk.len());
            for (_, piece) in &chunk.pieces {
                coalesced.extend_from_slice(piece);
            }
            let coalesced = Bytes::from(coalesced);
            let address = coalesced.as_ptr() as usize;
            self.regions.insert(Region { address, chunk: id, from: 0, len: coalesced.len() as u32 });
            let old = std::mem::replace(&mut chunk.pieces, vec![(0, coalesced)]);
            self.retired.push_back((id, old));
            if self.retired.len() > MAX_RETIRED_CHUNKS {
                let (_, oldest) = self.retired.pop_front().expect("the length was checked above");
                self.unregister(&oldest);
            }
        }
        self.chunks[id.0 as usize].pieces.shrink_to_fit();
        self.release(id);
    }

    /// Wraps bytes in a chunk of their own, without copying. The caller must count the reference.
    pub fn adopt(&mut self, bytes: Bytes) -> Extent {
        let id = self.open();
        let len = bytes.len() as u32;
        let chunk = &mut self.chunks[id.0 as usize];
        chunk.refs = 0;
        chunk.tail_from = len;
        chunk.pieces = vec![(0, bytes)];
        Extent { chunk: id, from: 0, len }
    }

    /// Returns an extent of zeros, for data that a power loss left unwritten. The caller must count the
    /// reference.
    pub fn zeros(&mut self, len: u32) -> Extent {
        let id = match self.zeros {
            Some(id) => id,
            None => {
                let id = self.adopt(Bytes::from_static(&[0; CHUNK])).chunk;
                self.retain(id);
                self.zeros = Some(id);
                id
            }
        };
        Extent { chunk: id, from: 0, len }
    }

    /// Returns the extent of `bytes`, if they are already part of a chunk.
    #[inline(always)]
    pub fn find(&mut self, bytes: &Bytes) -> Option<Extent> {
        if bytes.len() < MIN_SHARED_BYTES {
            return None;
        }
        let address = bytes.as_ptr() as usize;
        let at = self.regions.before(address)?;
        let region = &self.regions.all[at];
        if address + bytes.len() > region.address + region.len as usize {
            return None;
        }
        let from = region.from + (address - region.address) as u32;
        Some(Extent { chunk: region.chunk, from, len: bytes.len() as u32 })
    }

    /// Increments a chunk's reference count.
    pub fn retain(&mut self, id: ChunkId) {
        self.chunks[id.0 as usize].refs += 1;
    }

    /// Decrements a chunk's reference count, and frees the chunk at zero.
    pub fn release(&mut self, id: ChunkId) {
        let chunk = &mut self.chunks[id.0 as usize];
        assert!(chunk.refs > 0, "a chunk is released once for each reference");
        chunk.refs -= 1;
        if chunk.refs > 0 {
            return;
        }
        let chunk = std::mem::take(chunk);
        self.unregister(&chunk.pieces);
        if let Some(index) = self.retired.iter().position(|(owner, _)| *owner == id) {
            let (_, old) = self.retired.remove(index).expect("the index was found above");
            self.unregister(&old);
        }
        self.free.push(id.0);
    }

    fn unregister(&mut self, pieces: &[(u32, Bytes)]) {
        let mut end = None;
        for (_, piece) in pieces {
            let start = piece.as_ptr() as usize;
            // A piece that continues the previous one shares its region.
            if end != Some(start) {
                self.regions.remove(start);
            }
            end = Some(start + piece.len());
        }
    }

    /// Appends the bytes of an extent to `out` without copying them.
    #[inline(always)]
    pub fn read(&mut self, extent: Extent, out: &mut Rope) {
        let chunk = &self.chunks[extent.chunk.0 as usize];
        if extent.from + extent.len > chunk.tail_from {
            self.freeze(extent.chunk);
        }
        match self.chunks[extent.chunk.0 as usize].pieces.last() {
            Some((from, last)) if *from == extent.from && last.len() == extent.len as usize => {
                out.push(last.clone())
            }
            _ => self.read_pieces(extent, out),
        }
    }

    #[inline(never)]
    fn read_pieces(&self, extent: Extent, out: &mut Rope) {
        let chunk = &self.chunks[extent.chunk.0 as usize];
        let (mut from, end) = (extent.from, extent.from + extent.len);
        let mut at = chunk.pieces.partition_point(|(start, _)| *start <= from) - 1;
        while from < end {
            let (start, piece) = &chunk.pieces[at];
            let until = end.min(start + piece.len() as u32);
            out.push(piece.slice((from - start) as usize..(until - start) as usize));
            from = until;
            at += 1;
        }
    }

    /// Copies the bytes of an extent.
    pub fn copy(&self, extent: Extent, out: &mut [u8]) {
        assert_eq!(out.len(), extent.len as usize);
        let chunk = &self.chunks[extent.chunk.0 as usize];
        let (mut from, end) = (extent.from, extent.from + extent.len);
        let mut done = 0;
        let mut at = chunk.pieces.partition_point(|(start, _)| *start <= from).saturating_sub(1);
        while from < end {
            let (start, bytes) = match chunk.pieces.get(at) {
                Some((start, piece)) if from < chunk.tail_from => (*start, &piece[..]),
                _ => (chunk.tail_from, &chunk.tail[..]),
            };
            let until = end.min(start + bytes.len() as u32);
            let part = &bytes[(from - start) as usize..(until - start) as usize];
            out[done..done + part.len()].copy_from_slice(part);
            done += part.len();
            from = until;
            at += 1;
        }
    }

    /// Returns the number of bytes held in chunks, for memory accounting.
    pub(crate) fn bytes_held(&self) -> usize {
        self.chunks.iter().map(Chunk::len).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rope_of(store: &mut ChunkStore, extent: Extent) -> Rope {
        let mut rope = Rope::new();
        store.read(extent, &mut rope);
        rope
    }

    #[test]
    fn packed_bytes_are_found_again_and_read_without_a_copy() {
        let mut store = ChunkStore::default();
        let id = store.open();
        let mut extents = Vec::new();
        for i in 0..100u8 {
            let extent = store.pack(id, &[i; 300]);
            store.retain(id);
            let read = rope_of(&mut store, extent);
            assert_eq!(read.to_bytes(), vec![i; 300]);
            assert_eq!(store.find(&read.to_bytes()), Some(extent));
            extents.push((extent, read));
        }
        let all = Extent { chunk: id, from: 0, len: 30_000 };
        assert!(rope_of(&mut store, all).pieces().len() > 1);
        store.close(id);
        assert_eq!(rope_of(&mut store, all).pieces().len(), 1);
        for (extent, old_slice) in &extents {
            assert_eq!(
                store.find(&old_slice.to_bytes()),
                Some(*extent),
                "slices from before the close are still found"
            );
            let new_slice = rope_of(&mut store, *extent);
            assert_eq!(store.find(&new_slice.to_bytes()), Some(*extent));
            assert_eq!(new_slice, *old_slice);
        }
        assert_eq!(store.find(&Bytes::from(vec![0; 300])), None);
        for (extent, _) in extents {
            store.release(extent.chunk);
        }
        assert!(store.regions.all.is_empty() && store.retired.is_empty());
        assert_eq!((store.bytes_held(), store.free.len()), (0, 1));
    }

    #[test]
    fn copies_see_the_unfrozen_tail() {
        let mut store = ChunkStore::default();
        let id = store.open();
        let coalesced: Vec<u8> = (0..5_000u32).map(|i| (i / 7) as u8).collect();
        for part in coalesced.chunks(700) {
            store.pack(id, part);
            if part[0] % 2 == 0 {
                rope_of(&mut store, Extent { chunk: id, from: 0, len: 10 });
            }
        }
        for (from, len) in [(0, 5_000), (699, 2), (4_999, 1), (1_234, 3_000)] {
            let mut out = vec![0; len];
            store.copy(Extent { chunk: id, from: from as u32, len: len as u32 }, &mut out);
            assert_eq!(out, coalesced[from..from + len]);
        }
    }

    #[test]
    fn cloned_store_is_independent() {
        let mut store = ChunkStore::default();
        let id = store.open();
        store.pack(id, &[1; 100]);
        let mut twin = store.clone();
        store.pack(id, &[2; 100]);
        twin.pack(id, &[3; 100]);
        let second = Extent { chunk: id, from: 100, len: 100 };
        assert_eq!(rope_of(&mut store, second).to_bytes(), vec![2; 100]);
        assert_eq!(rope_of(&mut twin, second).to_bytes(), vec![3; 100]);
    }
}
