//! Proofs: the experiments that ran the same seed without some steps, and what follows from them.
//!
//! Whoever makes the experiments only lists them. [`Proof::conclusion`] derives every claim from that list, and `text`
//! words it, so a report cannot say what no experiment has shown.

mod text;
mod unproved;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use crate::Cause;
pub use unproved::Unproved;

/// Steps by their position among all that the run has executed.
pub type StepSet = BTreeSet<usize>;

/// The experiments on one symptom.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Proof {
    pub symptom: ProvedSymptom,
    /// All faults before the symptom, and any other step that an experiment has left out, by position.
    pub steps: BTreeMap<usize, ProofStep>,
    /// The names of the faults after a finding, a crash or a reset, which could cause it again.
    pub later_faults: Vec<String>,
    /// In the order in which they were made.
    pub experiments: Vec<ExperimentReport>,
    /// The `highwater run` command of the original, if there is one.
    pub run_command: Option<String>,
    /// The steps that the symptom needs, in order of time. [`Proof::concluded`] fills it.
    pub faults: Vec<Cause>,
}

#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub enum ProvedSymptom {
    /// With the finding's subject.
    Finding(String),
    #[default]
    Outage,
    UnmetExpectation,
    BrokenInvariant,
    NoRecovery,
}

/// A step that experiments can leave out.
#[derive(Clone, Debug, PartialEq)]
pub struct ProofStep {
    /// Its name for `--without`.
    pub name: String,
    pub cause: Cause,
    pub kind: ProofStepKind,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProofStepKind {
    Fault,
    /// A `start` with these new settings. Only the settings are left out, and they count as a fault.
    Changes(String),
    /// A repair or new traffic, which a run "without any fault" still has.
    Trigger,
}

/// One run of the same seed.
#[derive(Clone, Debug, PartialEq)]
pub struct ExperimentReport {
    pub without: StepSet,
    /// True if it has left out [`Proof::later_faults`] too.
    pub omits_later_faults: bool,
    /// The step from which it had other latencies, and the number of their draw.
    pub other_latencies: Option<(usize, u64)>,
    pub seen: Seen,
    /// The options of `highwater run` that repeat it, each after a space.
    pub arguments: String,
}

/// What has become of a symptom in an experiment.
#[derive(Clone, Debug, PartialEq)]
pub enum Seen {
    Gone,
    /// These seconds of an outage remain, which are under half of it, or no longer break an invariant.
    Shortened(f64),
    /// No message fails, but the client waits for these seconds of the outage.
    OnlyWait(f64),
    /// These seconds of an outage remain, which are at least half of it, or still break an invariant.
    Outage(f64),
    /// The finding has this many occurrences.
    Finding(u64),
    /// The messages of the finding are spared, and this many others are not.
    OtherMessages(u64),
    /// The run fails in the same place. It has the value that an expectation found, if that is another one.
    Failure(Option<String>),
    /// The run has ended before the symptom could occur.
    EndedEarly,
}

impl Seen {
    /// Returns `None` if the experiment cannot tell.
    pub fn occurs(&self) -> Option<bool> {
        match self {
            Seen::Gone | Seen::Shortened(_) | Seen::OnlyWait(_) | Seen::OtherMessages(_) => Some(false),
            Seen::Outage(_) | Seen::Finding(_) | Seen::Failure(_) => Some(true),
            Seen::EndedEarly => None,
        }
    }
}

/// What the experiments of a proof have shown.
#[derive(Debug, Default)]
pub struct Conclusion<'a> {
    /// The experiments that have prevented the symptom, and have left out nothing in vain. The symptom needs at least
    /// one step of each. They share no step. The one with the latest fault is first, and triggers are last.
    pub needs: Vec<&'a ExperimentReport>,
    /// Further such experiments, which share a step with one of `needs`.
    pub alternatives: Vec<&'a ExperimentReport>,
    /// The steps whose effect other latencies have not confirmed.
    pub by_chance: StepSet,
    /// The faults that may be needed as well, because the symptom has not been seen without them.
    pub untested: StepSet,
}

impl Proof {
    /// Fills [`Proof::faults`]. Returns `None` unless the experiments show a necessary step, or that none is needed.
    pub fn concluded(mut self) -> Option<Proof> {
        let needed: StepSet = self.conclusion().needs.iter().flat_map(|it| &it.without).copied().collect();
        self.faults = needed.iter().map(|step| self.steps[step].cause.clone()).collect();

        let needs_no_fault = self.all_faults().is_empty() || self.occurs_with_only(&StepSet::new()).is_some();
        (!needed.is_empty() || needs_no_fault).then_some(self)
    }

    pub fn conclusion(&self) -> Conclusion<'_> {
        let mut conclusion = Conclusion::default();
        let mut needed = StepSet::new();
        for experiment in self.comparable().filter(|it| self.is_smallest_prevention(it)) {
            match self.contradicted_step(&experiment.without) {
                Some(step) => _ = conclusion.by_chance.insert(step),
                None if needed.is_disjoint(&experiment.without) => {
                    needed.extend(&experiment.without);
                    conclusion.needs.push(experiment);
                }
                None => conclusion.alternatives.push(experiment),
            }
        }
        self.sort_needs(&mut conclusion.needs);

        let others = &(&self.all_faults() - &needed) - &conclusion.by_chance;
        if !self.comparable().any(|it| it.seen.occurs() == Some(true) && it.without.is_superset(&others)) {
            conclusion.untested = others;
        }
        conclusion
    }

    /// Puts first what says most. The wipe of a disk says more than the start that follows it, and the new settings of
    /// a roll say more than the stops that bring them into effect.
    fn sort_needs(&self, needs: &mut [&ExperimentReport]) {
        needs.sort_by_key(|need| (self.is_trigger(need), Reverse(need.without.last().copied())));

        let last_step = |need: &ExperimentReport| need.without.last().map(|step| &self.steps[step]);
        let label = |step: &ProofStep| step.cause.step.as_ref().map(|place| place.label.clone());
        let Some(lead) = needs.first().and_then(|need| last_step(need)) else { return };
        let is_its_change =
            |step: &ProofStep| matches!(step.kind, ProofStepKind::Changes(_)) && label(step) == label(lead);
        if let Some(position) = needs.iter().position(|need| last_step(need).is_some_and(is_its_change)) {
            needs[..=position].rotate_right(1);
        }
    }

    fn is_trigger(&self, need: &ExperimentReport) -> bool {
        need.without.iter().any(|step| self.steps[step].kind == ProofStepKind::Trigger)
    }

    /// Returns the last necessary fault, or several that can replace each other. A repair or new traffic counts only if
    /// no fault is needed.
    pub fn last_steps(&self) -> Vec<&Cause> {
        let needs = self.conclusion().needs;
        needs.iter().take(1).flat_map(|need| &need.without).map(|step| &self.steps[step].cause).collect()
    }

    /// Returns the command that repeats an experiment.
    pub fn command(&self, experiment: &ExperimentReport) -> Option<String> {
        Some(format!("{}{}", self.run_command.as_ref()?, experiment.arguments))
    }

    /// Returns the experiment on which the first sentence rests.
    pub fn main_experiment(&self) -> Option<&ExperimentReport> {
        let needs = self.conclusion().needs;
        match needs.first() {
            Some(first) if self.needs_later_faults_aside(&needs) => Some(first),
            Some(first) => self.with_later_faults(&first.without),
            None => self.occurs_with_only(&StepSet::new()),
        }
    }

    fn all_faults(&self) -> StepSet {
        let faults = self.steps.iter().filter(|(_, step)| step.kind != ProofStepKind::Trigger);
        faults.map(|(position, _)| *position).collect()
    }

    /// Returns the experiments that differ only in the steps before the symptom.
    fn comparable(&self) -> impl Iterator<Item = &ExperimentReport> {
        let has_later_faults = !self.later_faults.is_empty();
        let all = self.experiments.iter();
        all.filter(move |it| it.other_latencies.is_none() && it.omits_later_faults == has_later_faults)
    }

    /// Returns the experiment in which the symptom occurred without exactly these steps.
    fn occurs_without(&self, steps: &StepSet) -> Option<&ExperimentReport> {
        self.comparable().find(|it| it.without == *steps && it.seen.occurs() == Some(true))
    }

    /// Returns the experiment in which the symptom occurred with these faults and no other.
    fn occurs_with_only(&self, faults: &StepSet) -> Option<&ExperimentReport> {
        self.occurs_without(&(&self.all_faults() - faults))
    }

    fn is_smallest_prevention(&self, experiment: &ExperimentReport) -> bool {
        let steps = &experiment.without;
        let is_needed =
            |step: &usize| steps.len() == 1 || self.occurs_without(&minus(steps, *step)).is_some();
        experiment.seen.occurs() == Some(false) && !steps.is_empty() && steps.iter().all(is_needed)
    }

    /// Returns a step of a set with which other latencies have prevented the symptom, or without which they have not.
    fn contradicted_step(&self, steps: &StepSet) -> Option<usize> {
        self.experiments.iter().find_map(|it| {
            let (step, _) = it.other_latencies.filter(|(step, _)| steps.contains(step))?;
            let contradicts = match it.seen.occurs()? {
                true => it.without == *steps,
                false => it.without == minus(steps, step),
            };
            contradicts.then_some(step)
        })
    }

    /// Returns the experiment that has left out these steps and nothing else.
    fn with_later_faults(&self, steps: &StepSet) -> Option<&ExperimentReport> {
        let is_plain = |it: &&ExperimentReport| it.other_latencies.is_none() && !it.omits_later_faults;
        self.experiments.iter().filter(is_plain).find(|it| it.without == *steps)
    }

    /// Returns true unless each need has been shown with the later faults in place.
    pub(crate) fn needs_later_faults_aside(&self, needs: &[&ExperimentReport]) -> bool {
        let occurs = |need: &ExperimentReport| self.with_later_faults(&need.without)?.seen.occurs();
        needs.iter().any(|need| occurs(need) != Some(false))
    }
}

/// Returns what something has waited for, followed by the last step that its proof has shown to be necessary.
pub(crate) fn with_step(wait: &[Cause], proof: Option<&Proof>) -> Vec<Cause> {
    wait.iter().chain(proof.and_then(|proof| proof.last_steps().pop())).cloned().collect()
}

fn minus(steps: &StepSet, step: usize) -> StepSet {
    steps.iter().copied().filter(|other| *other != step).collect()
}
