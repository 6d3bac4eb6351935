//! Evidence for exemptions: what must have happened to a record before a finding about it is not a broken guarantee.
//!
//! Neither a setting nor a fault is enough for an exemption. An exemption names the events that affected the
//! exact record, offset or vote of the finding, and the report prints them. The modules here collect those
//! events; `sim/checkers/src/suite/exemptions/` matches findings against them. Mutants get no exemption of
//! their own.
//!
//! Evidence is added by faults, elections and retries, never by the passing of time. Evidence about records is removed
//! when retention deletes them.
//!
//! An [`Exemption`] carries the sentences that the report prints, so the decision and its explanation cannot disagree.
//!
//! Only a program's final state, such as its database, cannot be traced to single records. So a wrong final state is
//! allowed after certain losses, which `docs/reference/checkers.md` lists.

pub mod clock;
pub(crate) mod copies;
pub(crate) mod deletions;
pub(crate) mod drops;
pub(crate) mod expiries;
pub(crate) mod min_isr_changes;
pub(crate) mod out_of_isr;
pub(crate) mod readded;
pub mod real_nodes;
pub(crate) mod resends;
pub mod settings;
pub mod terms;
pub(crate) mod topology;
pub mod voters;

use crate::ExemptionKind;

/// The reason why a finding is not a broken guarantee.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exemption {
    pub kind: ExemptionKind,
    /// The events that show this cause for the record of the finding, as sentences.
    pub evidence: String,
}

impl ExemptionKind {
    /// Returns an exemption of this kind.
    pub fn because(self, evidence: String) -> Exemption {
        Exemption { kind: self, evidence }
    }
}

impl Exemption {
    /// Appends a sentence that links the cause to the finding.
    pub fn and(mut self, sentence: &str) -> Exemption {
        self.evidence.push(' ');
        self.evidence.push_str(sentence);
        self
    }
}
