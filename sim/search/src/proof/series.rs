//! Chooses the experiments for one symptom, and lists them in its proof. It draws no conclusion of its own.
//!
//! 1. Each fault is left out alone, or only the likeliest if there are many. Those that the run's evidence names are first.
//! 2. All faults that are not known to be needed are left out together. If that prevents the symptom, a smallest such
//!    set is sought among them, and this step is repeated. It finds faults that replace each other, such as wipes of
//!    which any two are fatal.
//! 3. Further experiments test what the sentences could add: whether a fault is enough, whether a repair has set an
//!    outage off, and whether later faults cause a finding again.
//!
//! With [`Depth::Cause`], the series ends as soon as it has a cause.

use account::proof::{ExperimentReport, ProofStep, ProofStepKind, StepSet};
use account::{Proof, RunReport};
use scenario::Scenario;
use sim::runner::experiment::{ExecutedStep, Experiment, Timing};

use super::names::ExperimentRequest;
use super::smallest::{TRIED_ALONE, smallest_set};
use super::suspects::{self, FEW_FAULTS, Suspect};
use super::symptom::Symptom;
use crate::trial::Trials;

/// The number of other timings in which a doubtful suspect must matter too. Chance passes each at most one time in four.
const OTHER_TIMINGS: u64 = 3;

/// How far a proof goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Depth {
    /// It has a step without which the symptom is gone, or shows that no fault is needed.
    Cause,
    /// It also tests all other faults, and what its further sentences say.
    Full,
}

/// The experiments on one symptom.
struct Series<'a, 'b> {
    trials: &'a mut Trials<'b>,
    symptom: Symptom<'a>,
    original: &'a RunReport,
    /// The likeliest first.
    suspects: Vec<Suspect>,
    /// The faults after the symptom. They cannot have caused it, but can cause its like in an experiment.
    later: Vec<usize>,
    proof: Proof,
}

/// Returns `None` if the experiments that the budget allows show nothing. `original` has the symptom, and supplies the
/// clues.
pub(crate) fn prove(
    trials: &mut Trials<'_>,
    symptom: Symptom<'_>,
    original: &RunReport,
    depth: Depth,
) -> Option<Proof> {
    let clues = symptom.clues(original);
    let suspects = suspects::ranked(&trials.log, &clues);
    let later = suspects::faults_after(&trials.log, clues.until_seconds);

    // An audit or a test of the library is repeated by a command that knows no experiments.
    let run_command = original.run_command().map(str::to_owned);
    let mut proof = Proof { symptom: symptom.kind(), run_command, ..Proof::default() };
    // A wait is told from later ones by its time.
    if symptom.counts_at_any_time() {
        proof.later_faults = later.iter().map(|index| trials.log.steps[*index].name.clone()).collect();
    }

    let mut series = Series { trials, symptom, original, suspects, later, proof };
    series.run(depth);
    series.proof.concluded()
}

fn kind_of_fault(executed: &ExecutedStep, scenario: &Scenario) -> ProofStepKind {
    if !executed.reconfigures() {
        return ProofStepKind::Fault;
    }

    let mut changes = Vec::new();
    if let Some(settings) = &executed.step.setting_changes {
        changes.extend(settings.set.iter().map(|(name, value)| format!("{name}={value}")));
        changes.extend(settings.unset.iter().map(|name| format!("no {name}")));
    }
    changes.extend(executed.step.address.iter().map(|address| format!("address {address}")));
    changes.extend(executed.step.kafka_version.iter().map(|version| format!("Apache Kafka {version}")));

    let changes: Vec<_> = changes.iter().map(|change| scenario.secrets.hide(change)).collect();
    ProofStepKind::Changes(changes.join(", "))
}

impl Series<'_, '_> {
    fn run(&mut self, depth: Depth) {
        let faults: Vec<usize> = self.suspects.iter().map(Suspect::index).collect();
        for fault in &faults {
            self.add_step(*fault, kind_of_fault(&self.trials.log.steps[*fault], self.trials.scenario));
        }

        let named = self.suspects.iter().take(FEW_FAULTS).take_while(|it| it.is_named()).count();
        let alone = if faults.len() <= FEW_FAULTS { faults.len() } else { named.max(TRIED_ALONE) };
        self.try_each_alone(&faults[..named]);
        for fault in &faults[named..alone] {
            // With many faults, a cause ends this too. The rest is tried together, which takes fewer experiments.
            if (depth == Depth::Cause || alone < faults.len()) && !self.needs().is_empty() {
                break;
            }
            self.try_each_alone(&[*fault]);
        }
        if depth == Depth::Cause && !self.needs().is_empty() {
            return;
        }

        self.try_the_rest_together(&faults);
        // An expectation may need one fault and be spoilt by another, so that it is also unmet without all of them.
        if matches!(self.symptom, Symptom::Failure(_)) && self.needs().is_empty() {
            self.try_each_alone(&faults);
        }

        if depth == Depth::Cause && !self.needs().is_empty() {
            return;
        }

        self.try_whether_each_is_enough(&faults);
        self.try_triggers();
        for need in self.needs() {
            self.prevents_with(&need, None, false);
        }
    }

    fn try_each_alone(&mut self, faults: &[usize]) {
        for fault in faults {
            if self.prevents(&[*fault]) == Some(true) {
                self.try_other_timings(&[*fault]);
            }
        }
    }

    fn try_the_rest_together(&mut self, faults: &[usize]) {
        let mut previous = Vec::new();
        loop {
            let untested = self.proof.conclusion().untested;
            let rest: Vec<usize> = faults.iter().copied().filter(|it| untested.contains(it)).collect();
            // A set that cannot be shown to be smallest explains nothing, and would be found again.
            if rest.is_empty() || rest == previous {
                return;
            }
            let Some(set) = smallest_set(&rest, &mut |omitted| self.prevents(omitted)) else { return };
            self.try_other_timings(&set);
            previous = rest;
        }
    }

    /// Omitting any step shifts all later frames, which alone can prevent a race.
    fn try_other_timings(&mut self, set: &[usize]) {
        let doubtful = self.suspects.iter().filter(|it| it.is_doubtful() && set.contains(&it.index()));
        for step in doubtful.map(Suspect::index).collect::<Vec<_>>() {
            let others: Vec<usize> = set.iter().copied().filter(|other| *other != step).collect();
            let is_confirmed = (1..=OTHER_TIMINGS).all(|salt| {
                let timing = Some(Timing { from_step: step, salt });
                self.prevents_with(&others, timing, true) == Some(false)
                    && self.prevents_with(set, timing, true) == Some(true)
            });
            if !is_confirmed {
                return;
            }
        }
    }

    /// Runs each fault alone, if the symptom needs nothing but one of them.
    fn try_whether_each_is_enough(&mut self, faults: &[usize]) {
        let needs = self.needs();
        let [set] = &needs[..] else { return };
        for fault in set.iter().filter(|_| set.len() > 1) {
            let others: Vec<usize> = faults.iter().copied().filter(|other| other != fault).collect();
            if self.prevents(&others) != Some(false) {
                return;
            }
        }
    }

    /// A fault may only have prepared an outage, as a kill does for a broker that floods the network when it returns.
    fn try_triggers(&mut self) {
        let Symptom::Outage(outage, _) = self.symptom else { return };
        let mut causes = self.needs().concat();
        let last_needed = causes.iter().copied().max();
        causes.extend(self.proof.conclusion().untested);

        let triggers = suspects::triggers(self.trials.scenario, &self.trials.log, outage, &causes);
        let is_open = |step: &usize| Some(*step) > last_needed && !self.proof.steps.contains_key(step);
        for step in triggers.into_iter().rev().filter(is_open).take(FEW_FAULTS).collect::<Vec<_>>() {
            self.add_step(step, ProofStepKind::Trigger);
            self.prevents(&[step]);
        }
    }

    fn needs(&self) -> Vec<Vec<usize>> {
        self.proof.conclusion().needs.iter().map(|need| need.without.iter().copied().collect()).collect()
    }

    fn add_step(&mut self, index: usize, kind: ProofStepKind) {
        let executed = &self.trials.log.steps[index];
        self.proof
            .steps
            .insert(index, ProofStep { name: executed.name.clone(), cause: executed.cause.clone(), kind });
    }

    fn prevents(&mut self, omitted: &[usize]) -> Option<bool> {
        self.prevents_with(omitted, None, true)
    }

    /// Makes an experiment, unless the proof has it. Returns `None` if it cannot run, or cannot tell.
    fn prevents_with(
        &mut self,
        omitted: &[usize],
        timing: Option<Timing>,
        sets_later_aside: bool,
    ) -> Option<bool> {
        let without: StepSet = omitted.iter().copied().collect();
        let omits_later_faults = sets_later_aside && !self.proof.later_faults.is_empty();
        let other_latencies = timing.map(|it| (it.from_step, it.salt));
        let is_same = |it: &&ExperimentReport| {
            (&it.without, it.omits_later_faults, it.other_latencies)
                == (&without, omits_later_faults, other_latencies)
        };
        if let Some(known) = self.proof.experiments.iter().find(is_same) {
            return known.seen.occurs().map(|occurs| !occurs);
        }

        let later = self.later.iter().filter(|_| omits_later_faults);
        let omitted: Vec<usize> = without.iter().chain(later).copied().collect();
        assert!(omitted.is_sorted(), "later faults follow all suspects");
        let experiment = Experiment { original: self.trials.log.clone(), omitted, timing };

        let next_fault = self.later.first().filter(|_| !self.symptom.counts_at_any_time());
        let next_fault = next_fault.map(|index| self.trials.log.steps[*index].place().at_seconds);
        let scenario = self.trials.scenario;
        let trial = self.trials.without(&experiment, self.symptom.horizon())?;
        let seen = self.symptom.seen_in(trial, self.original, next_fault, scenario);
        let occurs = seen.occurs();

        let arguments = ExperimentRequest::of(&experiment).arguments();
        self.proof.experiments.push(ExperimentReport {
            without,
            omits_later_faults,
            other_latencies,
            seen,
            arguments,
        });
        occurs.map(|occurs| !occurs)
    }
}
