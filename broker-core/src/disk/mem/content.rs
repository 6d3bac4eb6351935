//! File contents, stored as the chunks in which they were written.

use alloc::vec::Vec;

use bytes::Bytes;

use super::super::DiskError;

#[derive(Clone, Debug, Default)]
pub(super) struct Content {
    pieces: Vec<Bytes>,
    /// End offset (exclusive) of each piece.
    ends: Vec<u64>,
}

impl Content {
    pub(super) fn len(&self) -> u64 {
        self.ends.last().copied().unwrap_or(0)
    }

    pub(super) fn push(&mut self, piece: Bytes) {
        if !piece.is_empty() {
            self.ends.push(self.len() + piece.len() as u64);
            self.pieces.push(piece);
        }
    }

    pub(super) fn truncate(&mut self, len: u64) {
        while self.len() > len {
            let end = self.ends.pop().expect("non-empty content has at least one piece");
            let piece = self.pieces.pop().expect("`pieces` and `ends` have the same length");
            let start = end - piece.len() as u64;
            if start < len {
                self.push(piece.slice(..(len - start) as usize));
            }
        }
    }

    /// Calls `visit` for each piece that overlaps the `len` bytes at `offset`.
    pub(super) fn for_each_piece(
        &self,
        offset: u64,
        len: usize,
        mut visit: impl FnMut(&Bytes, usize, usize),
    ) -> Result<(), DiskError> {
        if offset.checked_add(len as u64).is_none_or(|end| end > self.len()) {
            return Err(DiskError::Eof);
        }
        let mut i = self.ends.partition_point(|&end| end <= offset);
        let (mut position, mut remaining) = (offset, len);
        while remaining > 0 {
            let piece = &self.pieces[i];
            let skip = (position - (self.ends[i] - piece.len() as u64)) as usize;
            let n = remaining.min(piece.len() - skip);
            visit(piece, skip, n);
            position += n as u64;
            remaining -= n;
            i += 1;
        }
        Ok(())
    }
}
