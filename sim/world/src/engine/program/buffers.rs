//! Splits the byte streams of a program: its output into lines, and its connections into frames.

use bytes::{Bytes, BytesMut};

/// The length in bytes at which a line is split.
const MAX_LINE_BYTES: usize = 64 * 1024;

/// Collects the bytes of standard output or standard error, and returns them as lines.
#[derive(Debug, Default)]
pub struct LineBuffer {
    line: Vec<u8>,
    keeps_long_lines: bool,
}

impl LineBuffer {
    /// Returns a buffer that splits no line. The supervisor's limit on all output bounds it.
    pub(super) fn unlimited() -> LineBuffer {
        LineBuffer { line: Vec::new(), keeps_long_lines: true }
    }

    /// Returns the lines that `bytes` completes. Each ends with `\n`, and invalid UTF-8 is replaced.
    pub fn push(&mut self, bytes: &[u8]) -> Vec<String> {
        let mut lines = Vec::new();
        for &byte in bytes {
            if byte == b'\n' || self.line.len() == MAX_LINE_BYTES && !self.keeps_long_lines {
                lines.push(self.take_line());
            }
            if byte != b'\n' {
                self.line.push(byte);
            }
        }
        lines
    }

    /// Returns the incomplete last line of a process that has ended.
    pub fn finish(&mut self) -> Option<String> {
        (!self.line.is_empty()).then(|| self.take_line())
    }

    fn take_line(&mut self) -> String {
        self.line.push(b'\n');
        let line = String::from_utf8_lossy(&self.line).into_owned();
        self.line.clear();
        line
    }
}

/// Collects the bytes that a program writes to a node, and returns them as frames.
#[derive(Debug)]
pub struct FrameBuffer {
    pending: BytesMut,
    /// The receiver's maximum frame size, which bounds `pending`.
    limit: i32,
    /// Set after an invalid size prefix. The receiver reads nothing after one.
    broken: bool,
}

#[derive(Debug, PartialEq, Eq)]
pub enum Chunk {
    /// A whole frame, with its size prefix.
    Frame(Bytes),
    /// A size prefix that is negative or above the limit, as the beginning of a TLS handshake is.
    InvalidPrefix(Bytes),
}

impl Chunk {
    /// Returns true for the beginning of a TLS record of the type `handshake`, with any version of TLS.
    pub fn is_tls_handshake(&self) -> bool {
        matches!(self, Chunk::InvalidPrefix(prefix) if matches!(prefix[..], [0x16, 3, 0..=4, _]))
    }
}

impl FrameBuffer {
    pub fn new(limit: i32) -> FrameBuffer {
        FrameBuffer { pending: BytesMut::new(), limit, broken: false }
    }

    /// Returns the chunks that `bytes` completes.
    pub fn push(&mut self, bytes: &[u8]) -> Vec<Chunk> {
        let mut chunks = Vec::new();
        if !self.broken {
            self.pending.extend_from_slice(bytes);
        }
        while let Some(prefix) = self.pending.first_chunk() {
            let size = i32::from_be_bytes(*prefix);
            if !(0..=self.limit).contains(&size) {
                chunks.push(Chunk::InvalidPrefix(Bytes::copy_from_slice(prefix)));
                (self.pending, self.broken) = (BytesMut::new(), true);
            } else if self.pending.len() - 4 >= size as usize {
                chunks.push(Chunk::Frame(self.pending.split_to(4 + size as usize).freeze()));
            } else {
                break;
            }
        }
        chunks
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_line_without_end_is_split() {
        let mut buffer = LineBuffer::default();
        let lines = buffer.push(&vec![b'x'; 2 * MAX_LINE_BYTES + 1]);
        assert_eq!(lines.iter().map(String::len).collect::<Vec<_>>(), [MAX_LINE_BYTES + 1; 2]);
        assert_eq!(buffer.push(b"\n\n\xff"), ["x\n", "\n"]);
        assert_eq!(buffer.finish().as_deref(), Some("\u{fffd}\n"));
        assert_eq!(buffer.finish(), None);
    }

    #[test]
    fn nothing_is_kept_after_an_invalid_prefix() {
        let mut buffer = FrameBuffer::new(100);
        let chunks = buffer.push(b"\0\0\0\x01aGET / HTTP/1.1");
        let (frame, prefix) = (Bytes::from_static(b"\0\0\0\x01a"), Bytes::from_static(b"GET "));
        assert_eq!(chunks, [Chunk::Frame(frame), Chunk::InvalidPrefix(prefix)]);
        assert_eq!(buffer.push(b"\0\0\0\x01a"), []);
        assert!(buffer.pending.is_empty());
    }

    proptest! {
        #[test]
        fn the_size_of_writes_does_not_matter(
            bytes in prop::collection::vec(prop_oneof![6 => Just(0_u8), 2 => 0_u8..12, 1 => any::<u8>()], 0..200),
            size in 1_usize..20,
        ) {
            let (mut frames, mut lines) = (FrameBuffer::new(16), LineBuffer::default());
            let chunks: Vec<Chunk> = bytes.chunks(size).flat_map(|part| frames.push(part)).collect();
            prop_assert_eq!(chunks, FrameBuffer::new(16).push(&bytes));
            prop_assert!(frames.pending.len() < 4 + 16);
            let printed: Vec<String> = bytes.chunks(size).flat_map(|part| lines.push(part)).collect();
            prop_assert_eq!(printed, LineBuffer::default().push(&bytes));
        }
    }
}
