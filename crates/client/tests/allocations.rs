//! Tests that the allocations of a producer or consumer depend on the number of batches and polls, not of
//! records.

extern crate alloc;

mod counted;

// The crate's scripted test cluster refers to these modules through `crate::`.
use client::{Rng, backoff, event, io};
use counted::{Life, consume, produce};

/// Additional allocations allowed for buffers that double while growing from 100 to 10,000 records.
const DOUBLING: u64 = 48;

/// Counts the allocations of a client that handles the given number of records.
type Count = fn(u64) -> Life;

#[test]
fn no_record_costs_a_client_an_allocation() {
    let ways: [(&str, Count); 2] =
        [("producer", |n| produce(n, "1000000")), ("consumer", |n| consume(n, "10000"))];
    for (name, way) in ways {
        let (few, many) = (way(100), way(10_000));
        assert_eq!((few.parts, many.parts), (1, 1), "{name}");
        assert!(
            many.allocations <= few.allocations + DOUBLING,
            "{name}: {few:?} for 100, {many:?} for 10,000"
        );
    }
}
