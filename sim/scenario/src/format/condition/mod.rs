//! Conditions: what `expect` checks at one moment, and an invariant at every moment.
//!
//! [`MEASURABLES`] lists what can be measured. The schema, the reference and the parser follow from that table. The
//! parser pairs each field with a value of the field's own type, in a [`Test`], so the evaluator meets no mismatch.

mod mirror;
mod model;
mod parse;
pub(crate) mod schema;
mod subject;
mod table;
mod text;
mod values;

pub use mirror::MirrorSubject;
pub use model::*;
pub(crate) use parse::{Usage, condition};
pub use table::*;
pub(crate) use values::{check_checker_name, checker_of_run};
