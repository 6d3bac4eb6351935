//! Log directories that Apache Kafka 4.3.1 wrote, and the output of `kafka-dump-log` for them. README.md lists them.
//!
//! This crate is internal to Highwater and has no stable API. The crate `highwater` has the library API.

use codecs::StdCodecs;
use wire::{Codecs, Compression};

/// Returns the path and contents of each file in the archive, sorted by path.
pub fn files() -> Vec<(String, Vec<u8>)> {
    let archive = include_bytes!("kafka-4.3.1-disks.tar.zst");
    let tar = StdCodecs.decompress(Compression::Zstd, archive, 8 << 20).expect("the archive is intact");
    let mut files = Vec::new();
    let mut at = 0;
    while at + 512 <= tar.len() && tar[at] != 0 {
        let field = |from: usize, len: usize| {
            let bytes = &tar[at + from..at + from + len];
            let end = bytes.iter().position(|&b| b == 0).unwrap_or(len);
            core::str::from_utf8(&bytes[..end]).expect("tar header fields are ASCII").trim()
        };
        let size = usize::from_str_radix(field(124, 12), 8).expect("the size field is octal");
        if tar[at + 156] == b'0' {
            files.push((String::from(field(0, 100)), tar[at + 512..at + 512 + size].to_vec()));
        }
        at += 512 + size.div_ceil(512) * 512;
    }
    files.sort();
    files
}

/// Returns the contents of one file in the archive.
pub fn file(path: &str) -> Vec<u8> {
    let found = files().into_iter().find(|(name, _)| name == path);
    found.unwrap_or_else(|| panic!("{path} is not in the archive")).1
}
