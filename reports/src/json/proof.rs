//! The keys `proof` and `unproved` of the document.

use account::proof::{ExperimentReport, StepSet};
use serde::Serialize;

use super::outage::{Cause, cause};

/// See [`account::Proof`].
#[derive(Serialize)]
pub(super) struct Proof<'a> {
    certainty: &'static str,
    faults: Vec<Cause>,
    text: Option<String>,
    /// The symptom needs at least one step of each list.
    needs: Vec<Vec<&'a str>>,
    experiments: Vec<Experiment<'a>>,
}

/// See [`ExperimentReport`].
#[derive(Serialize)]
struct Experiment<'a> {
    without: Vec<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    other_latencies: Option<String>,
    occurs: Option<bool>,
    result: String,
    command: Option<String>,
}

/// See [`account::Unproved`].
#[derive(Serialize)]
pub(super) struct Unproved {
    reason: &'static str,
    text: String,
}

pub(super) fn proof(proof: Option<&account::Proof>) -> Proof<'_> {
    let Some(proof) = proof else {
        return Proof {
            certainty: "likely",
            faults: Vec::new(),
            text: None,
            needs: Vec::new(),
            experiments: Vec::new(),
        };
    };
    Proof {
        certainty: "proved",
        faults: proof.faults.iter().map(cause).collect(),
        text: Some(proof.sentence()),
        needs: proof.conclusion().needs.iter().map(|need| names(proof, &need.without)).collect(),
        experiments: proof.experiments.iter().map(|it| experiment(proof, it)).collect(),
    }
}

fn experiment<'a>(proof: &'a account::Proof, experiment: &ExperimentReport) -> Experiment<'a> {
    let mut without = names(proof, &experiment.without);
    if experiment.omits_later_faults {
        without.extend(proof.later_faults.iter().map(String::as_str));
    }
    Experiment {
        without,
        other_latencies: experiment
            .other_latencies
            .map(|(step, draw)| format!("{}:{draw}", proof.steps[&step].name)),
        occurs: experiment.seen.occurs(),
        result: proof.result(experiment),
        command: proof.command(experiment),
    }
}

fn names<'a>(proof: &'a account::Proof, steps: &StepSet) -> Vec<&'a str> {
    steps.iter().map(|step| proof.steps[step].name.as_str()).collect()
}

pub(super) fn unproved(reason: account::Unproved) -> Unproved {
    Unproved { reason: reason.name(), text: reason.sentence() }
}
