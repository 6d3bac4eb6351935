//! How many faults a cluster survives, and what to change: adds up the plans that [`crate::plans`] runs, and reports.
//!
//! `sweep --max-faults` and `audit` both end here. There is one search for each case and seed. The plans of one fault are
//! finished in all searches before those of two begin, so one number says how deep they are complete.
//!
//! 1. [`answers`] keeps one plan for each harm that each kind of fault does to each topic and group. [`lines`] writes and
//!    merges the results of shards.
//! 2. [`findings`] decides which harms count, with [`against`] if there is an earlier version. It groups them by their
//!    `weakness`, and `standing` sets aside what a team has accepted.
//! 3. `proofs` confirms each finding on the whole file, and tries the fixes.
//! 4. [`checks`] decides the verdict. [`report`], [`table`], [`json`] and `audit_json` describe the outcome.

mod accepted;
pub mod against;
pub mod answers;
mod audit_json;
mod changes;
pub mod checks;
mod differences;
mod edits;
pub mod findings;
pub mod json;
pub mod lines;
mod proofs;
mod qualifications;
mod races;
pub mod report;
mod standing;
pub mod table;
mod weakness;
mod words;

pub use accepted::AcceptedEntries;
pub use edits::Origins;
pub use standing::FINDING_NAMES;
pub use words::claims_of;
