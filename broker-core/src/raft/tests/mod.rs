//! Tests of whole quorums in one process: seeded fault runs, and scripted cases for each mechanism.

mod cluster;
mod golden;
mod scripted;
mod seeds;
mod voters;
mod wire_format;
