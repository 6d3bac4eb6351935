//! Marks the Checks whose answer is a form: the simulator attacks a student's design, seed or invariant.
//!
//! The page and `highwater grade` share one [`Attacker`], which remembers its searches. So a class costs one search for
//! each distinct design. A search can take many seconds, and WebAssembly has no second thread to report progress. So a
//! call does only a little work, and returns [`Poll::Pending`] until the caller has repeated it often enough.
//!
//! This crate is internal to Highwater and has no stable API. The crate `highwater` has the library API.

mod design;
mod error;
mod mark;
mod playback;
mod seeds;

pub use design::{
    Acks, Attacker, Breach, BreachKind, Design, DesignAnswer, DesignResult, LevelResult, Poll, Progress,
};
pub use error::AttackError;
pub use mark::Mark;
pub use playback::{Playback, Stop};
pub use seeds::{InvariantSweep, SeedRun, TerminalRecipe, run_seed};
