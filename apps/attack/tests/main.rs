//! The tests of this crate share one binary.

mod course;
mod designs;
