//! Chooses the steps that experiments omit, and their order. The order saves experiments, and decides between faults
//! that are each necessary. It proves nothing.

use std::cmp::Reverse;

use reports::CausingStep;
use scenario::Verb;
use sim::runner::experiment::{Ending, ExecutedStep, StepLog};

/// What is known about a symptom before any experiment.
pub(super) struct Clues<'a> {
    /// No later step can be a cause.
    pub until_seconds: f64,
    /// The steps at which its chains of causes end, the main one first.
    pub roots: Vec<&'a CausingStep>,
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

/// Returns indexes in [`StepLog::steps`], the most likely cause first.
pub(super) fn ranked(log: &StepLog, clues: &Clues<'_>) -> Vec<usize> {
    // A step that fails is not its own cause.
    let count = log.steps.len() - usize::from(log.ending == Ending::FailedStep);
    let mut suspects = Vec::new();
    for (index, executed) in log.steps[..count].iter().enumerate() {
        let root = clues.roots.iter().position(|root| is_same_step(root, executed.place()));
        let Some(harm) = harm(executed).or(root.map(|_| Harm::Delays)) else { continue };
        let mut names = executed.targets.iter().flat_map(|(_, names)| names);
        let is_bystander =
            !executed.targets.is_empty() && !names.any(|it| clues.actors.contains(&it.as_str()));
        if executed.place().at_seconds <= clues.until_seconds + ROUNDING {
            suspects.push((
                root.unwrap_or(usize::MAX),
                harm == Harm::Delays,
                is_bystander,
                harm,
                Reverse(index),
            ));
        }
    }
    suspects.sort_unstable();
    suspects.into_iter().map(|(.., Reverse(index))| index).collect()
}

/// The seconds by which two conversions of one instant can differ.
const ROUNDING: f64 = 1e-6;

pub(super) fn is_same_step(one: &CausingStep, other: &CausingStep) -> bool {
    one.label == other.label && (one.at_seconds - other.at_seconds).abs() < ROUNDING
}

/// Returns `None` for a repair, a query or traffic. Omitting a producer would prevent any loss, and explain none.
fn harm(executed: &ExecutedStep) -> Option<Harm> {
    match &executed.step.verb {
        Verb::Wipe(_) | Verb::Restore(_) | Verb::PowerOff(..) => Some(Harm::DestroysData),
        Verb::Link(link) => link.settings.as_ref().map(|_| Harm::Delays),
        Verb::Clock(clock) => clock.step.or(clock.drift_ppm).map(|_| Harm::Delays),
        Verb::Reset(_) => Some(Harm::Delays),
        Verb::Names(fault) => (!fault.resolved).then_some(Harm::Interrupts),
        Verb::Disk(fault) => (fault.fault.is_some() || fault.size.is_some()).then_some(Harm::Interrupts),
        Verb::Command(command) => changes_cluster(&command.words).then_some(Harm::Interrupts),
        verb => (verb.kind().is_fault() || executed.reconfigures()).then_some(Harm::Interrupts),
    }
}

/// Returns true for a `kafka-*` command that changes or removes something that exists.
fn changes_cluster(words: &[String]) -> bool {
    const ACTIONS: [&str; 17] = [
        "kafka-leader-election",
        "kafka-delete-records",
        "--alter",
        "--add",
        "--remove",
        "--delete",
        "--delete-offsets",
        "--execute",
        "--cancel",
        "abort",
        "forceTerminateTransaction",
        "add-controller",
        "remove-controller",
        "unregister",
        "upgrade",
        "downgrade",
        "disable",
    ];
    words.iter().any(|word| ACTIONS.contains(&word.as_str()))
}
