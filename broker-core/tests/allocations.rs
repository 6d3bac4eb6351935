//! The number of allocations for a Produce or Fetch must not depend on the number of records, and that for an
//! offset commit not on the number of partitions. Allocations are counted per thread with all events enabled;
//! see `counted`.

extern crate alloc;

mod counted;

// The node's test harness imports these from its crate root.
use broker_core::{config, event, io, node, raft, testing};
use counted::{Cluster, KINDS, OffsetsWay, PARTITIONS, Spent};
use wire::Compression;

/// Extra allocations allowed for a request that is five or ten times as large. They come from growth by
/// doubling in compression buffers and per-partition vectors.
const DOUBLING: u64 = 24;
/// Extra bytes allowed when no records are copied.
const BYTES: u64 = 512;

/// Counts the allocations of a request with the given number of partitions.
type Count = fn(&mut Cluster, i32) -> OffsetsWay;

#[test]
fn no_record_costs_an_allocation_on_its_way() {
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
            let more = if plain || step != "produce" { 2 } else { DOUBLING };
            let words = format!("{}, {step}: {few:?} for 2,000, {many:?} for 10,000", kind.name);
            assert!(few.count > 0 && many.count <= few.count + more, "{words}");
            // Record bytes are copied only for compression or decompression.
            assert!(more > 2 || many.bytes <= few.bytes + BYTES, "{words}");
        }
    }
}

#[test]
fn no_partition_of_a_commit_costs_an_allocation() {
    let mut cluster = Cluster::new();
    let ways: [(&str, Count); 3] = [
        ("OffsetCommit", |cluster, n| cluster.offset_commit(n, "")),
        ("TxnOffsetCommit", Cluster::txn_commit),
        ("OffsetFetch", Cluster::offset_fetch),
    ];
    let more = |few: Spent, many: Spent| many.count.saturating_sub(few.count);
    for (name, way) in ways {
        let (few, many) = (way(&mut cluster, PARTITIONS / 10), way(&mut cluster, PARTITIONS));
        let words = format!("{name}: {few:?} for {}, {many:?} for {PARTITIONS}", PARTITIONS / 10);
        assert!(few.request.count > 0 && more(few.request, many.request) <= DOUBLING, "{words}");
        assert!(more(few.commit, many.commit) <= DOUBLING, "{words}");
    }
    // Offset metadata is allocated three times: when it is decoded, read back and stored.
    let few = cluster.offset_commit(PARTITIONS / 10, "from the nightly job").request;
    let many = cluster.offset_commit(PARTITIONS, "from the nightly job").request;
    let partitions = (PARTITIONS - PARTITIONS / 10) as u64;
    assert!(more(few, many) <= 3 * partitions + DOUBLING, "{few:?} {many:?}");
}
