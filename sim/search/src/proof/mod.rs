//! Proves causes by experiment: runs the same seed without some faults, and sees whether a symptom is still there.
//!
//! For each symptom, `suspects` orders the faults, `series` and `smallest` choose the sets to omit, and `symptom` judges
//! each run. [`Proof`] derives its sentences from the list of these runs. The chain that rules have found for an outage
//! only supplies the first suspect, and is corrected if the experiments contradict it.

mod messages;
pub(crate) mod names;
mod series;
mod smallest;
mod suspects;
pub(crate) mod symptom;

use account::{Cause, OutageReport, Proof};

pub(crate) use series::{Depth, prove};
pub(crate) use symptom::Symptom;

/// Makes the main chain of an outage end at a proved fault, and takes the steps that are cleared out of all chains.
pub(crate) fn adopt(outage: &mut OutageReport, proof: Proof) {
    for root in outage.phases.iter_mut().filter_map(|phase| phase.causes.last_mut()) {
        root.is_proved = proof.faults.iter().any(|fault| fault.is_same_step(root));
    }
    let main =
        outage.main_phase().and_then(|main| outage.phases.iter().position(|it| std::ptr::eq(it, main)));
    let chain = main.map(|main| &mut outage.phases[main].causes);
    if let Some(chain) = chain.filter(|chain| !chain.last().is_some_and(|root| root.is_proved)) {
        if chain.pop_if(|root| root.step.is_some()).is_some() {
            // The rules have followed the wrong fault. Only what the client waited for was observed directly.
            chain.truncate(1);
        }
        chain.extend(proof.last_steps().pop().map(|step| Cause { is_proved: true, ..step.clone() }));
    }

    let seconds = outage.seconds();
    for phase in &mut outage.phases {
        let with_half_of_phase = seconds - phase.total_seconds / 2.0;
        if phase.causes.pop_if(|root| !root.is_proved && proof.clears(root, with_half_of_phase)).is_some() {
            phase.causes.truncate(1);
        }
    }
    outage.proof = Some(proof);
}
