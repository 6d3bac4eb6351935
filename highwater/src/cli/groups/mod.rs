//! The options that the simulating commands share, so that each has one name and one syntax everywhere.
//!
//! A command flattens each group that makes sense for it, and [`absent`] says why it lacks the others. A group's heading
//! also covers the fields that follow it, so a command declares its own options first, or after the group that they extend.

pub mod absent;
pub mod changes;
pub mod nodes;
pub mod reports;
pub mod seeds;
