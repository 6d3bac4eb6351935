//! The one marker, behind `highwater grade`, the shell's `grade` and the ticks of the page.
//!
//! A student supplies a seed and steps, and never a result. The steps are replayed, and the goals are checked meanwhile.
//!
//! - [`Marker`] marks an [`Attempt`] at a task: a chapter's `check`, or a `challenge`.
//! - [`grade()`] marks a session against an exercise, whose expectations are its goals.
//! - [`grade_saved`] takes a saved session, and chooses between the two.
//! - [`quiz`] marks the guesses of a quiz, and [`hand_in`] reads the files of students.

mod counts;
mod exercise;
mod faults;
mod goals;
pub mod hand_in;
mod marker;
mod outputs;
pub mod quiz;
mod replay;
mod result;
mod rules;
mod saved;

pub use exercise::grade;
pub use hand_in::Attempt;
pub use marker::Marker;
pub use result::{Forbidden, GoalResult, Grade, InvariantResult};
pub use saved::{grade_handed_in, grade_saved, has_same_cluster};

/// Returns the path and the text of a built-in chapter or exercise. The front end supplies it, because it has them.
pub type FindTask = fn(&str) -> Option<(String, &'static str)>;
