//! Sweeps: scenarios over many seeds, all their variants and a matrix of options, on several cores or machines.
//!
//! [`plan`] enumerates and numbers the runs. [`pool`] executes them in parallel and delivers the results in
//! order. [`summary`] is the result of one run as a line of JSON, and [`totals`] aggregates these without
//! keeping them. [`merge`] reads the results of shards that ran elsewhere. [`explanation`] picks the finding that
//! stands for each kind of failure, [`checks`] decides the verdict, and [`words`] describes the outcome.
//!
//! **The digest of a sweep** is a sum. Each run contributes the BLAKE3 hash of its variant, options, seed and
//! own digest, and the hashes are added as four 64-bit little-endian words with wrapping. The digest is thus
//! independent of the order of the runs and of the number of machines, and the digests of shards add up to
//! that of the whole sweep.

pub mod checks;
pub mod explanation;
pub mod failure_id;
pub mod failures;
pub mod info;
pub mod invariants;
pub mod merge;
pub mod outages;
pub mod plan;
pub mod pool;
pub mod seeds;
pub mod summary;
pub mod totals;
pub mod words;
