//! The identity of a process, which all parts of the world share.

/// Identifies a process in a world.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ProcId(pub u32);
