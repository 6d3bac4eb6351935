//! The number of allocations for a Produce or Fetch must not depend on the number of records, and that for an
//! offset commit not on the number of partitions. Allocations are counted per thread with all events enabled;
//! see `counted`.

extern crate alloc;

mod counted;

// The node's test harness imports these from its crate root.
use broker_core::{Principal, config, event, io, node, raft, testing};
use counted::{Allocations, Cluster, KINDS, OffsetsAllocations, PARTITIONS};
use wire::Compression;

/// Extra allocations allowed for a request that is five or ten times as large. They come from growth by
/// doubling in compression buffers and per-partition vectors.
const EXTRA_ALLOCATIONS: u64 = 24;
/// Extra bytes allowed when no records are copied.
const EXTRA_BYTES: u64 = 512;

/// Counts the allocations of a request with the given number of partitions.
type Count = fn(&mut Cluster, i32) -> OffsetsAllocations;

#[test]
#[ignore = "slow: cargo slow-tests"]
fn allocations_do_not_grow_with_the_number_of_records() {
    let mut cluster = Cluster::new();
    for kind in &KINDS {
        // Even compressed, both exceed 1 KiB. A smaller batch is kept in one piece and needs fewer
        // allocations.
        let (few, many) = (cluster.batch(kind, 2_000), cluster.batch(kind, 10_000));
        let plain = kind.compression == Compression::None && kind.topic != "pressed";
        let steps = [
            ("produce", few.produce, many.produce),
            ("follower", few.follower, many.follower),
            ("commit", few.commit, many.commit),
            ("consume", few.consume, many.consume),
        ];
        for (step, few, many) in steps {
            let more = if plain || step != "produce" { 2 } else { EXTRA_ALLOCATIONS };
            let label = format!("{}, {step}: {few:?} for 2,000, {many:?} for 10,000", kind.name);
            assert!(few.count > 0 && many.count <= few.count + more, "{label}");
            // Record bytes are copied only for compression or decompression.
            assert!(more > 2 || many.bytes <= few.bytes + EXTRA_BYTES, "{label}");
        }
    }
}

#[test]
fn offset_commit_allocations_do_not_grow_with_partitions() {
    let mut cluster = Cluster::new();
    let paths: [(&str, Count); 3] = [
        ("OffsetCommit", |cluster, n| cluster.offset_commit(n, "")),
        ("TxnOffsetCommit", Cluster::txn_commit),
        ("OffsetFetch", Cluster::offset_fetch),
    ];
    let more = |few: Allocations, many: Allocations| many.count.saturating_sub(few.count);
    for (name, path) in paths {
        let (few, many) = (path(&mut cluster, PARTITIONS / 10), path(&mut cluster, PARTITIONS));
        let label = format!("{name}: {few:?} for {}, {many:?} for {PARTITIONS}", PARTITIONS / 10);
        assert!(few.request.count > 0 && more(few.request, many.request) <= EXTRA_ALLOCATIONS, "{label}");
        assert!(more(few.commit, many.commit) <= EXTRA_ALLOCATIONS, "{label}");
    }
    // Offset metadata is allocated three times: when it is decoded, read back and stored.
    let few = cluster.offset_commit(PARTITIONS / 10, "from the nightly job").request;
    let many = cluster.offset_commit(PARTITIONS, "from the nightly job").request;
    let partitions = (PARTITIONS - PARTITIONS / 10) as u64;
    assert!(more(few, many) <= 3 * partitions + EXTRA_ALLOCATIONS, "{few:?} {many:?}");
}
