//! Fuzzes the bytes that a program writes: their lines and frames are bounded, and do not depend on the size of writes.
#![no_main]

use libfuzzer_sys::fuzz_target;
use world::program::{Chunk, FrameBuffer, LineBuffer};

const FRAME_LIMIT: i32 = 64;

fuzz_target!(|data: &[u8]| {
    let Some((size, bytes)) = data.split_first() else { return };
    let writes = || bytes.chunks(usize::from(*size) + 1);
    let (mut frames, mut lines) = (FrameBuffer::new(FRAME_LIMIT), LineBuffer::default());
    let chunks: Vec<Chunk> = writes().flat_map(|write| frames.push(write)).collect();
    assert_eq!(chunks, FrameBuffer::new(FRAME_LIMIT).push(bytes));
    for Chunk::Frame(chunk) | Chunk::InvalidPrefix(chunk) in &chunks {
        assert!(chunk.len() <= 4 + FRAME_LIMIT as usize);
    }
    let printed: Vec<String> = writes().flat_map(|write| lines.push(write)).collect();
    assert_eq!(printed, LineBuffer::default().push(bytes));
    assert!(printed.iter().all(|line| line.find('\n') == Some(line.len() - 1)));
});
