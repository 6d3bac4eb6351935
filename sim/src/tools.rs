//! The kafka-* tools that need no cluster, because they read local files.

use std::io::Write;

use bytes::Bytes;
use client::command::dump_log::run;
use wire::sorted::SortedMap;

/// Runs `kafka-dump-log` on segments, indexes and snapshots, and returns its standard output and exit code.
/// Errors are written to standard error.
pub fn dump_log(args: &[String]) -> (String, u8) {
    let mut read: SortedMap<String, Option<Bytes>> = SortedMap::new();
    let dumped = run(args, &codecs::StdCodecs, &mut |path| {
        read.entry(path.to_owned()).or_insert_with(|| std::fs::read(path).ok().map(Bytes::from)).clone()
    });
    let _ = std::io::stderr().write_all(dumped.stderr.as_bytes());
    (dumped.stdout, u8::try_from(dumped.exit).unwrap_or(1))
}
