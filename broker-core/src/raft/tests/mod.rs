//! Tests of whole quorums in one process: seeded fault runs, and scripted cases for each mechanism.

mod cluster;
mod golden;
mod seeds;
mod stories;
mod voters;
mod wire_form;
