//! Checks a mirror (MirrorMaker 2) by comparing the logs of two clusters, and measures failovers between them.
//!
//! During a run, a [`Journal`] collects what the mirror reports about a partition, and [`traffic`] what other clients
//! write and read. [`Comparison`] then finds the source record of each record in the target's log. The mirror's reports
//! are only hints for this: a record is a copy if its content is that of the source record.
//!
//! | checker | invariant |
//! | --- | --- |
//! | `mirror-skip` | a record has a copy if a later record of its partition has one |
//! | `mirror-reorder` | copies are in the order of their source records, except where the mirror starts again |
//! | `mirror-duplicate` | a record has one copy. Without exactly-once mode, a restart or a retry exempts a second one |
//! | `mirror-offset-too-high` | a group that continues at a translated offset skips nothing that it had not committed |

mod comparison;
mod figures;
mod invariants;
mod journal;
#[cfg(test)]
mod tests;
pub mod traffic;

pub use comparison::{Comparison, Log, LogRecord};
pub use invariants::{Defect, DefectKey, Passage, Repetition};
pub use journal::{Checkpoint, Journal, Pass, PassStart};
