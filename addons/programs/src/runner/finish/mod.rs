//! The end of a run for programs: the cluster is healed, they catch up, their results are read, and they are stopped.

pub(crate) mod leave_down;
mod programs;
mod requests;
pub(crate) mod results;
pub(crate) mod routes;
