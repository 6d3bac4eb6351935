//! Counts a broker's allocations per request, by number of records or partitions: `cargo bench -p
//! highwater-broker-core --bench allocations`. Nothing is timed. `tests/allocations.rs` fails if there is an
//! allocation per record.
//!
//! Every allocation in `Node::handle` counts, including events. The output is the median of five requests,
//! which excludes occasional growth by doubling but includes allocations for the response.

extern crate alloc;

#[path = "../tests/counted/mod.rs"]
mod counted;

// The node's test harness imports these from its crate root.
use broker_core::{Principal, config, event, io, node, raft, testing};
use counted::{Allocations, BatchAllocations, Cluster, KINDS, OffsetsAllocations, PARTITIONS};

const RECORDS: [i32; 3] = [1, 100, 10_000];
const OFFSETS: [i32; 3] = [1, 100, PARTITIONS];

/// Counts the allocations of a request with the given number of partitions.
type Count = fn(&mut Cluster, i32) -> OffsetsAllocations;

fn main() {
    let mut cluster = Cluster::new();
    heading("batch of so many records", RECORDS, "record");
    for kind in &KINDS {
        println!("{}", kind.name);
        let paths = RECORDS.map(|n| cluster.batch(kind, n));
        let row = |label: &str, of: fn(&BatchAllocations) -> Allocations| {
            row(label, RECORDS, paths.each_ref().map(of))
        };
        row("  leader: Produce, append, Fetch answered", |path| path.produce);
        row("  follower: append, next Fetch", |path| path.follower);
        row("  leader: commit, Produce answered", |path| path.commit);
        row("  leader: Fetch of a consumer", |path| path.consume);
    }
    println!();
    heading("request of so many partitions", OFFSETS, "partition");
    let paths: [(&str, Count); 4] = [
        ("OffsetCommit", |cluster, n| cluster.offset_commit(n, "")),
        ("OffsetCommit, a text with each offset", |cluster, n| cluster.offset_commit(n, "a text")),
        ("TxnOffsetCommit", Cluster::txn_commit),
        ("OffsetFetch", Cluster::offset_fetch),
    ];
    for (name, path) in paths {
        let paths = OFFSETS.map(|n| path(&mut cluster, n));
        row(&format!("{name}: taken"), OFFSETS, paths.map(|path| path.request));
        if paths[0].commit.count > 0 {
            row(&format!("{name}: committed"), OFFSETS, paths.map(|path| path.commit));
        }
    }
}

fn heading(label: &str, sizes: [i32; 3], unit: &str) {
    let [a, b, c] = sizes;
    println!("{label:<46} {a:>7} {b:>7} {c:>7}  each further {unit}   KiB");
}

/// Prints the allocations for each size, the increase per record or partition, and the bytes for the largest
/// size.
fn row(label: &str, sizes: [i32; 3], allocations: [Allocations; 3]) {
    let [a, b, c] = allocations.map(|allocations| allocations.count);
    let slope = (c as f64 - b as f64) / f64::from(sizes[2] - sizes[1]);
    let kib = allocations[2].bytes as f64 / 1024.0;
    println!("{label:<46} {a:>7} {b:>7} {c:>7} {slope:>20.4} {kib:>9.1}");
}
