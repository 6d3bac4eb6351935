//! The digest of a run: a hash of every frame, disk operation, timer and process verb in order, with their
//! bytes.
//!
//! Items are hashed at the node boundary with streaming xxh3. The running hash is checkpointed every 4,096
//! frames, so the first difference between two runs can be found by bisection. The final digest is a blake3
//! hash over all checkpoints, shown as `b3…`. It does not depend on how a frame or an append is split into
//! pieces.
//!
//! With tracing enabled, each [`Item`] is also recorded, so that comparing two traces shows the first event
//! that differs.

mod running_hash;

use bytes::Bytes;
use std::collections::VecDeque;
use std::fmt;
use xxhash_rust::xxh3::Xxh3;

use crate::digest::running_hash::RunningHash;
use crate::time::SimTime;

/// Number of sent frames between two checkpoints.
pub(crate) const FRAMES_PER_CHECKPOINT: u64 = 4_096;

/// The kind of a digested item.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
#[allow(missing_docs, reason = "the names say it")]
pub enum ItemKind {
    FrameSent,
    FrameTaken,
    Connect,
    Accepted,
    Connected,
    ConnectFailed,
    Oversized,
    Sent,
    Close,
    Closed,
    Timer,
    Verb,
    Stdin,
    Stdout,
    Exit,
    DiskOpen,
    DiskClose,
    DiskMkdir,
    DiskList,
    DiskRename,
    DiskRemove,
    DiskLen,
    DiskRead,
    DiskAppend,
    DiskTruncate,
    DiskReplace,
    DiskSync,
    DiskSyncDir,
    DiskSynced,
}

/// One digested item. `a` is its connection, file or ticket, `len` is the number of its bytes, and `hash` is
/// their xxh3.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "described as a whole")]
pub struct Item {
    pub number: u64,
    pub at: SimTime,
    pub kind: ItemKind,
    pub proc: u32,
    pub a: u64,
    pub len: u64,
    pub hash: u64,
}

impl Item {
    /// Formats the item as one line; `name` is the name of its process.
    pub fn line(&self, name: &str) -> String {
        let Item { number, at, kind, a, len, hash, .. } = self;
        format!("#{number} {}ns {name} {kind:?} {a} ({len} bytes, {hash:016x})", at.0)
    }
}

/// The running hash after a number of frames.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Checkpoint {
    /// Number of frames sent.
    pub frames: u64,
    /// Time of the last of these frames.
    pub at: SimTime,
    pub value: u128,
}

/// The final digest of a run and its checkpoints, as stored in a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DigestTrail {
    pub checkpoints: Vec<Checkpoint>,
    /// Digest of the whole run: `b3` and 32 hexadecimal digits.
    pub end: String,
}

/// The interval in which two runs diverge.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Divergence {
    /// Frame count of the last checkpoint on which both runs agree.
    pub same_until_frame: u64,
    /// Time of that checkpoint.
    pub same_until: SimTime,
    /// Frame count of the first checkpoint that differs, or `None` if the runs diverge after their last
    /// common checkpoint.
    pub differs_by_frame: Option<u64>,
}

impl fmt::Display for Divergence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the same until request or response {} ({})", self.same_until_frame, self.same_until)?;
        match self.differs_by_frame {
            Some(frame) => write!(f, ", different by number {frame}"),
            None => f.write_str(", different after it"),
        }
    }
}

impl DigestTrail {
    /// Finds where two runs diverge. Bisection works because all checkpoints after a differing one differ
    /// too.
    pub fn divergence(&self, other: &DigestTrail) -> Option<Divergence> {
        if self == other {
            return None;
        }
        let both = self.checkpoints.len().min(other.checkpoints.len());
        let (mut same, mut differs) = (0, both);
        while same < differs {
            let middle = (same + differs) / 2;
            if self.checkpoints[middle] == other.checkpoints[middle] {
                same = middle + 1;
            } else {
                differs = middle;
            }
        }
        let last_same = same.checked_sub(1).map(|i| self.checkpoints[i]);
        Some(Divergence {
            same_until_frame: last_same.map_or(0, |c| c.frames),
            same_until: last_same.map_or(SimTime::ZERO, |c| c.at),
            differs_by_frame: self.checkpoints[..both].get(same).map(|c| c.frames),
        })
    }
}

/// Returns the index of the first difference between two traces, with each trace's item at that index if it
/// has one.
pub fn first_difference(a: &[Item], b: &[Item]) -> Option<(usize, Option<Item>, Option<Item>)> {
    let same = a.iter().zip(b).take_while(|(a, b)| a == b).count();
    if same == a.len() && same == b.len() {
        return None;
    }
    Some((same, a.get(same).copied(), b.get(same).copied()))
}

/// The running digest.
#[derive(Clone)]
pub struct Digest {
    hash: RunningHash,
    /// Input that has not been hashed yet. Most pieces are small, and cheaper to hash together.
    buffer: Box<[u8; BUFFER_SIZE]>,
    /// Number of bytes in `buffer`.
    buffered: usize,
    items: u64,
    frames: u64,
    checkpoints: Vec<Checkpoint>,
    trace: Option<Vec<Item>>,
    recent: Option<VecDeque<Item>>,
}

impl fmt::Debug for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Digest({} items, {:032x})", self.items, self.value())
    }
}

impl Default for Digest {
    fn default() -> Digest {
        Digest {
            hash: RunningHash::default(),
            buffer: Box::new([0; BUFFER_SIZE]),
            buffered: 0,
            items: 0,
            frames: 0,
            checkpoints: Vec::new(),
            trace: None,
            recent: None,
        }
    }
}

/// Size of the input buffer, in bytes. Each flush has a fixed cost, but the buffer shares the first-level data cache.
const BUFFER_SIZE: usize = 8_192;

/// Size of the header that is hashed before each item's bytes.
const HEADER_SIZE: usize = 32;

/// Pieces of at least this size are hashed directly, without buffering.
const DIRECT_HASH_SIZE: usize = 2_048;

/// Number of recent items that the livelock error shows.
const RECENT_ITEMS: usize = 10;

/// Copies between `N` and `2 * N` bytes. Most requests and headers are that short, and musl's `memcpy` is slow to start.
#[inline(always)]
fn copy_both_ends<const N: usize>(to: &mut [u8], from: &[u8]) {
    let tail = from.len() - N;
    to[..N].copy_from_slice(&from[..N]);
    to[tail..][..N].copy_from_slice(&from[tail..][..N]);
}

impl Digest {
    /// Digests an item without bytes.
    #[inline(always)]
    pub fn item(&mut self, kind: ItemKind, at: SimTime, proc: u32, a: u64, len: u64) {
        self.header(kind, at, proc, a, len);
        if self.is_tracing() {
            self.record(kind, at, proc, a, len, &[]);
        }
    }

    /// Digests an item with its bytes.
    #[inline]
    pub fn bytes(&mut self, kind: ItemKind, at: SimTime, proc: u32, a: u64, pieces: &[Bytes]) {
        let len = pieces.iter().map(|p| p.len() as u64).sum();
        self.bytes_with_len(kind, at, proc, a, len, pieces);
    }

    /// Like [`Digest::bytes`], for callers that already know the total length.
    #[inline(always)]
    pub(crate) fn bytes_with_len(
        &mut self,
        kind: ItemKind,
        at: SimTime,
        proc: u32,
        a: u64,
        len: u64,
        pieces: &[Bytes],
    ) {
        self.header(kind, at, proc, a, len);
        for piece in pieces {
            self.write(piece);
        }
        if self.is_tracing() {
            self.record(kind, at, proc, a, len, pieces);
        }
        if kind == ItemKind::FrameSent {
            self.frames += 1;
            if self.frames.is_multiple_of(FRAMES_PER_CHECKPOINT) {
                self.checkpoint(at);
            }
        }
    }

    #[cold]
    #[inline(never)]
    fn checkpoint(&mut self, at: SimTime) {
        self.checkpoints.push(Checkpoint { frames: self.frames, at, value: self.value() });
    }

    /// Digests an item with a text, such as a path or a verb.
    pub fn text(&mut self, kind: ItemKind, at: SimTime, proc: u32, a: u64, text: &str) {
        self.header(kind, at, proc, a, text.len() as u64);
        self.write(text.as_bytes());
        if self.is_tracing() {
            self.record(kind, at, proc, a, text.len() as u64, &[Bytes::copy_from_slice(text.as_bytes())]);
        }
    }

    #[inline(always)]
    fn header(&mut self, kind: ItemKind, at: SimTime, proc: u32, a: u64, len: u64) {
        self.items += 1;
        let header = self.reserve(HEADER_SIZE);
        header[..8].copy_from_slice(&((u64::from(proc) << 8) | kind as u64).to_le_bytes());
        header[8..16].copy_from_slice(&at.0.to_le_bytes());
        header[16..24].copy_from_slice(&a.to_le_bytes());
        header[24..].copy_from_slice(&len.to_le_bytes());
    }

    #[inline(always)]
    fn write(&mut self, bytes: &[u8]) {
        // Frames with records end with a three-byte piece; copy it without a call to `memcpy`.
        if let Ok(end) = <&[u8; 3]>::try_from(bytes) {
            self.reserve(end.len()).copy_from_slice(end);
        } else if (64..=128).contains(&bytes.len()) {
            copy_both_ends::<64>(self.reserve(bytes.len()), bytes);
        } else if (32..64).contains(&bytes.len()) {
            copy_both_ends::<32>(self.reserve(bytes.len()), bytes);
        } else if (16..32).contains(&bytes.len()) {
            copy_both_ends::<16>(self.reserve(bytes.len()), bytes);
        } else if bytes.len() < DIRECT_HASH_SIZE {
            self.reserve(bytes.len()).copy_from_slice(bytes);
        } else {
            self.hash_large(bytes);
        }
    }

    #[inline(never)]
    fn hash_large(&mut self, bytes: &[u8]) {
        self.flush();
        self.hash.update(bytes);
    }

    /// Reserves the next `len` bytes of the buffer. `len` must be less than `BUFFER_SIZE`.
    #[inline(always)]
    fn reserve(&mut self, len: usize) -> &mut [u8] {
        if self.buffered > BUFFER_SIZE - len {
            self.flush();
            self.buffered = len;
            return &mut self.buffer[..len];
        }
        let from = self.buffered;
        self.buffered += len;
        &mut self.buffer[from..][..len]
    }

    #[inline(never)]
    fn flush(&mut self) {
        self.hash.update(&self.buffer[..self.buffered]);
        self.buffered = 0;
    }

    fn value(&self) -> u128 {
        let mut hash = self.hash.clone();
        hash.update(&self.buffer[..self.buffered]);
        hash.value()
    }

    #[inline]
    fn is_tracing(&self) -> bool {
        self.trace.is_some() || self.recent.is_some()
    }

    #[cold]
    fn record(&mut self, kind: ItemKind, at: SimTime, proc: u32, a: u64, len: u64, pieces: &[Bytes]) {
        let mut hash = Xxh3::new();
        for piece in pieces {
            hash.update(piece);
        }
        let item = Item { number: self.items, at, kind, proc, a, len, hash: hash.digest() };
        if let Some(trace) = &mut self.trace {
            trace.push(item);
        }
        if let Some(recent) = &mut self.recent {
            if recent.len() == RECENT_ITEMS {
                recent.pop_front();
            }
            recent.push_back(item);
        }
    }

    /// Starts recording every item.
    pub fn start_trace(&mut self) {
        self.trace.get_or_insert_default();
    }

    /// Takes the items recorded so far. Tracing continues.
    pub fn take_trace(&mut self) -> Vec<Item> {
        self.trace.as_mut().map(std::mem::take).unwrap_or_default()
    }

    /// Enables or disables keeping the last ten items.
    pub(crate) fn keep_recent(&mut self, on: bool) {
        self.recent = on.then(VecDeque::new);
    }

    pub(crate) fn recent(&self) -> Vec<Item> {
        self.recent.iter().flatten().copied().collect()
    }

    /// Returns the number of digested items.
    pub fn items(&self) -> u64 {
        self.items
    }

    /// Returns the checkpoints, and the digest that the run would have if it ended now.
    pub fn trail(&self) -> DigestTrail {
        let mut end = blake3::Hasher::new();
        for checkpoint in &self.checkpoints {
            end.update(&checkpoint.frames.to_le_bytes());
            end.update(&checkpoint.at.0.to_le_bytes());
            end.update(&checkpoint.value.to_le_bytes());
        }
        end.update(&self.items.to_le_bytes());
        end.update(&self.frames.to_le_bytes());
        end.update(&self.value().to_le_bytes());
        let end = end.finalize().to_hex();
        DigestTrail { checkpoints: self.checkpoints.clone(), end: format!("b3{}", &end[..32]) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frames(count: u64, odd_one: Option<u64>) -> Digest {
        let mut digest = Digest::default();
        for i in 0..count {
            let text = if Some(i) == odd_one { "odd" } else { "frame" };
            digest.bytes(ItemKind::FrameSent, SimTime(i), 1, 2, &[Bytes::from(text)]);
        }
        digest
    }

    #[test]
    fn pieces_of_every_length_are_copied_whole() {
        let bytes: Vec<u8> = (1..=200).collect();
        for len in 0..=bytes.len() {
            let mut digest = Digest::default();
            digest.write(&bytes[..len]);
            assert_eq!(digest.buffer[..digest.buffered], bytes[..len]);
        }
    }

    #[test]
    fn digest_does_not_depend_on_how_bytes_are_split() {
        let whole: Vec<u8> = (0..3_000u32).map(|i| i as u8).collect();
        let digest = |cuts: &[usize]| {
            let mut digest = Digest::default();
            let mut pieces = Vec::new();
            let mut from = 0;
            for &cut in cuts.iter().chain([&whole.len()]) {
                pieces.push(Bytes::copy_from_slice(&whole[from..cut]));
                from = cut;
            }
            digest.bytes(ItemKind::FrameSent, SimTime(1), 1, 1, &pieces);
            digest.trail().end
        };
        let expected = digest(&[]);
        assert!(expected.starts_with("b3") && expected.len() == 34);
        for cuts in [&[1][..], &[240, 256, 257], &[1_000, 1_000, 2_999]] {
            assert_eq!(digest(cuts), expected);
        }
    }

    #[test]
    fn every_header_field_affects_the_digest() {
        let of = |kind, at, proc, a, len| {
            let mut digest = Digest::default();
            digest.item(kind, SimTime(at), proc, a, len);
            digest.trail().end
        };
        let base = of(ItemKind::Timer, 1, 2, 3, 4);
        for other in [
            of(ItemKind::Closed, 1, 2, 3, 4),
            of(ItemKind::Timer, 9, 2, 3, 4),
            of(ItemKind::Timer, 1, 9, 3, 4),
            of(ItemKind::Timer, 1, 2, 9, 4),
            of(ItemKind::Timer, 1, 2, 3, 9),
        ] {
            assert_ne!(base, other);
        }
    }

    #[test]
    fn divergence_is_found_between_checkpoints() {
        let n = 5 * FRAMES_PER_CHECKPOINT;
        let run = frames(n, None).trail();
        assert_eq!(run.checkpoints.len(), 5);
        assert_eq!(run.divergence(&frames(n, None).trail()), None);
        for odd in [0, 1, FRAMES_PER_CHECKPOINT - 1, FRAMES_PER_CHECKPOINT, n - 1] {
            let divergence = run.divergence(&frames(n, Some(odd)).trail()).unwrap();
            let interval = odd / FRAMES_PER_CHECKPOINT;
            assert_eq!(divergence.same_until_frame, interval * FRAMES_PER_CHECKPOINT);
            assert_eq!(divergence.differs_by_frame, Some((interval + 1) * FRAMES_PER_CHECKPOINT));
        }
        let shorter = run.divergence(&frames(n - 1, None).trail()).unwrap();
        assert_eq!((shorter.same_until_frame, shorter.differs_by_frame), (4 * FRAMES_PER_CHECKPOINT, None));
    }

    #[test]
    fn trace_names_the_first_difference() {
        let trace = |odd| {
            let mut digest = Digest::default();
            digest.start_trace();
            for i in 0..10 {
                digest.bytes(ItemKind::FrameSent, SimTime(i), 1, i, &[Bytes::from(vec![u8::from(i == odd)])]);
            }
            digest.take_trace()
        };
        assert_eq!(first_difference(&trace(99), &trace(99)), None);
        let (index, a, b) = first_difference(&trace(99), &trace(7)).unwrap();
        assert_eq!((index, a.unwrap().a, b.unwrap().a), (7, 7, 7));
    }
}
