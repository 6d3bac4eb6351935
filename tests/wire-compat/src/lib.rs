//! Differential tests of `wire` against other implementations of Kafka's protocol: see `tests` and `benches`.
//!
//! This crate is internal to Highwater and has no stable API. The crate `highwater` has the library API.
