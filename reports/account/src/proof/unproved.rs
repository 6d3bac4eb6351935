//! Why a report lacks a proof.

use crate::{RunReport, Verdict};

/// The reason why experiments were not made, or did not suffice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Unproved {
    Chaos,
    Programs,
    ApacheKafka,
    RealNodes,
    /// The run has no end that another could be compared with.
    Unrepeatable,
    /// The run is itself an experiment.
    Experiment,
    /// The verdict comes from a check that experiments do not make.
    OtherCheck,
    /// A replica stays out of sync, which has not failed the run.
    OutOfSync,
    Budget,
    Interrupted,
    Inconclusive,
}

impl Unproved {
    /// Returns its name in JSON.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Says what is missing, why, and how to get it.
    pub fn sentence(self) -> String {
        let costly = |reason: &str| {
            format!(
                "No proof was attempted, because {reason}. To test the causes, run it with --verify-remedy."
            )
        };
        let partly = |reason: &str| format!("Not every cause is proved, because {reason}");
        match self {
            Unproved::Chaos => costly("chaos is meant to cause outages"),
            Unproved::Programs => costly("programs are slow to repeat"),
            Unproved::ApacheKafka => costly("Apache Kafka is slow to repeat"),
            Unproved::RealNodes => {
                "No proof was attempted, because real nodes do not repeat a run. To test the causes, run it without --live."
                    .to_owned()
            }
            Unproved::Unrepeatable => {
                "No proof was attempted, because the run does not repeat exactly.".to_owned()
            }
            Unproved::Experiment => {
                "This run is itself a rerun, and gets no proofs. After its first \
                change it checks no expectation, except one that failed in the original."
                    .to_owned()
            }
            Unproved::OtherCheck => {
                "No proof was attempted for the verdict, because reruns do not repeat this check."
                    .to_owned()
            }
            Unproved::OutOfSync => {
                "No proof was attempted for this replica. Expect its isr_size to get a proof.".to_owned()
            }
            Unproved::Budget => {
                "Reruns have a budget, so a cause or a fix may be missing. To lift it, add --verify-remedy.".to_owned()
            }
            Unproved::Interrupted => partly("the reruns were interrupted."),
            Unproved::Inconclusive => partly("some reruns ended early, or depended on chance."),
        }
    }
}

impl RunReport {
    /// Returns true if the run has something whose cause could be proved.
    pub fn has_symptom(&self) -> bool {
        let has_failed = !matches!(self.verdict, Verdict::Pass | Verdict::Interrupted);
        has_failed || !self.violations.is_empty() || !self.outages.is_empty()
    }
}
