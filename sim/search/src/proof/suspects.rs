//! Chooses the steps that experiments omit, and their order. The order saves experiments, and proves nothing.

use std::cmp::Reverse;
use std::sync::Arc;

use account::{CausingStep, KeyEventRow, OutageReport};
use history::run::HARMFUL_DELAY;
use scenario::{ClientKind, Heal, Scenario, Verb, VerbKind};
use sim::runner::experiment::{Ending, ExecutedStep, StepLog};
use world::FaultKind;
use world::intercept::Action;

use crate::step_effects::{is_fault, is_traffic, joins_group};

/// The number of faults up to which each is left out alone.
pub(super) const FEW_FAULTS: usize = 8;

/// The seconds between a step and the start of an outage within which the step has evidently set it off.
const AT_ONCE: f64 = 0.25;

/// What is known about a symptom before any experiment.
#[derive(Default)]
pub(super) struct Clues<'a> {
    /// No later step can be a cause.
    pub until_seconds: f64,
    /// The start of an outage.
    pub onset_seconds: Option<f64>,
    /// The times of the steps that its evidence names, the likeliest first: those of earlier proofs, and those at which the
    /// conditions of its waits began.
    pub onsets: Vec<f64>,
    /// The key events of its explanation, among which are the faults behind a loss.
    pub rows: Vec<&'a KeyEventRow>,
    /// The processes in its explanation.
    pub actors: Vec<&'a str>,
}

/// What a step can do at worst, the gravest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Harm {
    DestroysData,
    Interrupts,
    Delays,
}

/// A step that may be a cause. The order of the fields puts the most likely one first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Suspect {
    /// Its position in [`Clues::onsets`], which the steps in [`Clues::rows`] follow, or `usize::MAX`.
    clue: usize,
    only_delays: bool,
    is_bystander: bool,
    /// True for a step during an outage, which can only have prolonged it.
    is_late: bool,
    harm: Harm,
    index: Reverse<usize>,
    is_one_of_many: bool,
    is_at_onset: bool,
}

impl Suspect {
    /// Returns its index in [`StepLog::steps`].
    pub fn index(&self) -> usize {
        self.index.0
    }

    /// Returns true if the evidence of the run names the step.
    pub fn is_named(&self) -> bool {
        self.clue != usize::MAX
    }

    /// Returns true if no known mechanism leads from the step to the symptom, so that it may matter by chance. Among
    /// many bystanders, one is likely to. Among few, one that matters is rather a voter or a replica that is missed.
    pub fn is_doubtful(&self) -> bool {
        let has_mechanism = self.is_named() || (self.is_at_onset && !self.is_bystander);
        !has_mechanism && (self.only_delays || (self.is_bystander && self.is_one_of_many))
    }
}

/// Returns the most likely cause first.
pub(super) fn ranked(log: &StepLog, clues: &Clues<'_>) -> Vec<Suspect> {
    // A step that fails is not its own cause.
    let count = log.steps.len() - usize::from(log.ending == Ending::FailedStep);
    let is_in_time = |step: &&Arc<ExecutedStep>| !is_after(step, clues.until_seconds);
    let mut suspects = Vec::new();
    for (index, executed) in log.steps[..count].iter().take_while(is_in_time).enumerate() {
        let is_its_row = |row: &&KeyEventRow| {
            row.event == executed.cause.text && executed.place().is_at_time(row.at_seconds)
        };
        let is_row = clues.rows.iter().any(is_its_row);
        let Some(harm) = harm(executed, &log.steps[index..]).or(is_row.then_some(Harm::Delays)) else {
            continue;
        };
        let clue = clues.onsets.iter().position(|onset| executed.place().is_at_time(*onset));
        let clue = clue.or(is_row.then_some(clues.onsets.len()));

        let mut names = executed.targets.iter().flat_map(|(_, names)| names);
        suspects.push(Suspect {
            clue: clue.unwrap_or(usize::MAX),
            only_delays: harm == Harm::Delays,
            is_bystander: !executed.targets.is_empty()
                && !names.any(|it| clues.actors.contains(&it.as_str())),
            is_late: clues.onset_seconds.is_some_and(|onset| is_after(executed, onset + AT_ONCE)),
            harm,
            index: Reverse(index),
            is_one_of_many: false,
            is_at_onset: clues
                .onset_seconds
                .is_some_and(|at| (at - executed.place().at_seconds).abs() < AT_ONCE),
        });
    }

    let are_many = suspects.len() > FEW_FAULTS;
    suspects.iter_mut().for_each(|suspect| suspect.is_one_of_many = are_many);
    suspects.sort_unstable();
    suspects
}

pub(super) fn faults_after(log: &StepLog, seconds: f64) -> Vec<usize> {
    let selects = |step: &ExecutedStep| is_after(step, seconds) && is_fault(step);
    (0..log.steps.len()).filter(|index| selects(&log.steps[*index])).collect()
}

fn is_after(step: &ExecutedStep, seconds: f64) -> bool {
    step.place().at_seconds > seconds + CausingStep::ROUNDING
}

/// Returns the repairs and the new traffic that could have set off an outage, in order. `causes` has the faults
/// that experiments have not ruled out.
pub(super) fn triggers(
    scenario: &Scenario,
    log: &StepLog,
    outage: &OutageReport,
    causes: &[usize],
) -> Vec<usize> {
    // Other clients can only be in a producer's way. A consumer has no outage without them, which explains nothing.
    let mut producers = scenario.clients.iter().filter(|it| matches!(it.kind, ClientKind::Producer { .. }));
    let is_of_producer = producers.any(|client| client.processes().contains(&outage.client));
    let is_rival = |name: &String| is_of_producer && *name != outage.client;

    let is_trigger = |executed: &ExecutedStep| match &executed.step.verb {
        Verb::Resume(_) | Verb::Heal(_) | Verb::Release(_) => true,
        Verb::Start(_) => {
            let mut names = executed.targets.iter().flat_map(|(_, names)| names);
            names.all(|name| scenario.cluster_of_node(name).is_some() || is_rival(name))
        }
        Verb::Command(_) => {
            is_of_producer && is_traffic(executed.requests) && !joins_group(executed.requests)
        }
        _ => false,
    };

    // A run is the same up to the step that is left out, so a later one cannot remove half of the outage.
    let middle = outage.from_seconds.midpoint(outage.to_seconds);
    let selects = |step: &ExecutedStep| !is_after(step, middle) && is_trigger(step);

    // Without its repair, even a harmless fault lasts for ever, and may hide the outage behind a worse one.
    let repairs_no_cause = |index: usize| {
        let faults = repaired_faults(log, index);
        !faults.is_empty() && !faults.iter().any(|fault| causes.contains(fault))
    };
    let starts_client = |step: &ExecutedStep| {
        let mut names = step.targets.iter().flat_map(|(_, names)| names);
        matches!(step.step.verb, Verb::Start(_)) && names.any(|name| scenario.cluster_of_node(name).is_none())
    };

    let selected = (0..log.steps.len()).filter(|index| selects(&log.steps[*index]));
    selected.filter(|index| starts_client(&log.steps[*index]) || !repairs_no_cause(*index)).collect()
}

/// Returns the faults that the step at `index` is the first to repair.
fn repaired_faults(log: &StepLog, index: usize) -> Vec<usize> {
    let first_repair =
        |fault: usize| (fault + 1..=index).find(|it| repairs(&log.steps[*it], &log.steps[fault]));
    (0..index)
        .filter(|fault| repairs(&log.steps[index], &log.steps[*fault]) && first_repair(*fault) == Some(index))
        .collect()
}

/// Returns true if a step is of a kind that ends an earlier one, and has a target in common where that matters.
fn repairs(step: &ExecutedStep, earlier: &ExecutedStep) -> bool {
    let is_target = |name: &String| step.targets.iter().any(|(_, names)| names.contains(name));
    let shares_target = earlier.targets.iter().flat_map(|(_, names)| names).any(is_target);
    match (&step.step.verb, &earlier.step.verb) {
        (Verb::Resume(_), Verb::Pause(_))
        | (Verb::Start(_), Verb::Kill(_) | Verb::Stop(..) | Verb::PowerOff(..) | Verb::Disk(_))
        | (Verb::Heal(Heal::Between(_)), Verb::Cut(_)) => shares_target,
        (Verb::Heal(_), Verb::Cut(_))
        | (Verb::Release(_), Verb::Intercept(_))
        | (
            Verb::Heal(Heal::Everything),
            Verb::Link(_) | Verb::Names(_) | Verb::Disk(_) | Verb::Clock(_) | Verb::Intercept(_),
        ) => true,
        _ => false,
    }
}

/// Returns `None` for a step that is no fault.
fn harm(executed: &ExecutedStep, later: &[Arc<ExecutedStep>]) -> Option<Harm> {
    let soon = executed.place().at_seconds + HARMFUL_DELAY.0 as f64 / 1e9;
    let soon_follows = |repair: VerbKind| {
        later.iter().take_while(|it| it.place().at_seconds < soon).any(|it| it.step.verb.kind() == repair)
    };
    Some(match &executed.step.verb {
        _ if !is_fault(executed) => return None,
        Verb::Wipe(_) | Verb::Restore(_) | Verb::PowerOff(..) => Harm::DestroysData,
        Verb::Link(_) | Verb::Clock(_) | Verb::Reset(_) => Harm::Delays,
        Verb::Disk(disk) if matches!(disk.fault, Some(FaultKind::Slow(_))) => Harm::Delays,
        Verb::Intercept(intercept) if matches!(intercept.action, Action::Delay { .. }) => Harm::Delays,
        Verb::Pause(_) if soon_follows(VerbKind::Resume) => Harm::Delays,
        Verb::Cut(_) if soon_follows(VerbKind::Heal) => Harm::Delays,
        _ => Harm::Interrupts,
    })
}
