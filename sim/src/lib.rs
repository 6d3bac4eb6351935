//! Runs a scenario in the simulator. The same steps also drive real nodes, which the crate `live` supplies.
//!
//! Start reading at [`runner::run`]. [`build`] makes the world of a scenario, [`runner`] executes its phases, and
//! [`observer`] passes every event to the checkers, the timeline and the film. Users' programs and Apache Kafka plug in
//! as [add-ons](runner::addons).
//!
//! This crate and those in the folders beside it are internal to Highwater, and have no stable API. The crate
//! `highwater` has the library API.

pub mod build;
pub mod observer;
pub mod runner;
pub mod tools;
