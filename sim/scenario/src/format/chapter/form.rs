//! A task whose answer is a form, and not steps: a design, a seed or an invariant. The crate `attack` marks it.

use std::ops::RangeInclusive;

use super::items;
use super::start::{ChapterReader, TabStart, apply_changes, with_steps};
use super::task::{check_labels, named_by_label};
use crate::Duration;
use crate::diagnostic::Diagnostic;
use crate::fault_kinds::FaultKind;
use crate::format::advice;
use crate::syntax::read;
use crate::syntax::tree::{Kind, Tree};

/// The key that gives each kind of task its answer, with the other keys that only some kinds can use.
const KINDS: [(&str, &[&str]); 4] = [
    ("goals", &["set", "steps", "invariants", "controls", "max_faults"]),
    ("design", &[]),
    ("find_seed", &["set", "steps", "invariants"]),
    ("write_invariant", &["set", "steps"]),
];

/// The faults that a student's choices can make a cluster survive.
const LOSS_FAULTS: [FaultKind; 7] = [
    FaultKind::Kill,
    FaultKind::Stop,
    FaultKind::Pause,
    FaultKind::PowerOff,
    FaultKind::Wipe,
    FaultKind::Rack,
    FaultKind::Cut,
];
pub(super) const FAULT_WORDS: &[&str] = &["kill", "stop", "pause", "power_off", "wipe", "rack", "cut"];

const DEFAULT_MAX_BROKERS: u32 = 4;
/// The bounds of `highwater sweep --max-outage`, with which a student repeats the search.
const OUTAGE_SECONDS: RangeInclusive<f64> = 2.0..=600.0;

#[derive(Clone, Debug)]
pub enum FormTask {
    /// The student designs a cluster for each requirement, or says that none exists. The list is not empty.
    Design(Vec<Requirement>),
    /// The student runs single seeds, and looks for one that breaks an invariant of the scenario.
    FindSeed(SeededScenario),
    /// The student writes an invariant that some seed of `faulty` breaks, and that all seeds of `repaired` keep.
    WriteInvariant { faulty: SeededScenario, repaired: Box<TabStart> },
}

/// A scenario with the seeds that a task may use.
#[derive(Clone, Debug)]
pub struct SeededScenario {
    pub start: Box<TabStart>,
    pub seeds: RangeInclusive<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Requirement {
    /// The faults through which no acknowledged message may be lost.
    pub no_loss: FaultBudget,
    /// The faults through which writes must go on without a repair.
    pub no_outage: FaultBudget,
    /// For how long writes may stop all the same.
    pub max_outage: Duration,
    pub max_brokers: u32,
}

/// All plans with up to `max_faults` faults of these kinds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FaultBudget {
    /// Sorted, and not empty.
    pub kinds: Vec<FaultKind>,
    pub max_faults: u32,
}

impl FormTask {
    /// Returns the scenarios that the chapter's author has written for this task.
    pub fn starts(&self) -> Vec<&TabStart> {
        match self {
            FormTask::Design(_) => Vec::new(),
            FormTask::FindSeed(given) => vec![&given.start],
            FormTask::WriteInvariant { faulty, repaired } => vec![&faulty.start, repaired],
        }
    }
}

impl ChapterReader<'_> {
    /// Returns `None` for a check with goals.
    pub(super) fn form_task(&self, check: &Tree) -> Result<Option<FormTask>, Diagnostic> {
        check_kind(check)?;

        if let Some(design) = check.field("design") {
            let requirements =
                items(check, "design").iter().map(requirement).collect::<Result<Vec<_>, _>>()?;
            if requirements.is_empty() {
                let error = design.error("this task has no requirement, so it is solved untouched");
                return Err(error.help("add one with \"no_loss\" and \"no_outage\""));
            }
            return Ok(Some(FormTask::Design(requirements)));
        }
        if let Some(settings) = check.field("find_seed") {
            return self.find_seed(check, settings).map(Some);
        }
        check.optional("write_invariant", |settings| self.write_invariant(check, settings))
    }

    fn find_seed(&self, check: &Tree, settings: &Tree) -> Result<FormTask, Diagnostic> {
        check_labels(check)?;
        let invariants = Vec::from_iter(items(check, "invariants").iter().map(named_by_label));
        if invariants.is_empty() {
            let error = settings.error_at_start("this task has no invariant that a seed could break");
            return Err(error.help("add \"invariants\" to the check"));
        }

        let mut root = self.tree_of_form(check)?;
        let span = check.span.clone();
        root.set("/invariants", span.clone(), Tree { span, kind: Kind::List(invariants) })?;
        Ok(FormTask::FindSeed(self.seeded(&root, settings)?))
    }

    fn write_invariant(&self, check: &Tree, settings: &Tree) -> Result<FormTask, Diagnostic> {
        let mut root = self.tree_of_form(check)?;
        let faulty = self.seeded(&root, settings)?;

        let repair = settings.required("repair")?;
        if repair.entries().is_empty() {
            let error = repair.error("this repair changes nothing, so no invariant could solve the task");
            return Err(error.help("give the JSON pointer and the value of a safer setting"));
        }
        apply_changes(&mut root, repair)?;
        advice::check(&crate::format::SCENARIO, &root)?;
        Ok(FormTask::WriteInvariant { faulty, repaired: Box::new(self.start(&root, None)?) })
    }

    /// The student watches these steps, so unlike a set-up they may have stops.
    fn tree_of_form(&self, check: &Tree) -> Result<Tree, Diagnostic> {
        let mut root = with_steps(self.root, items(check, "steps").to_vec())?;
        check.optional("set", |changes| apply_changes(&mut root, changes))?;
        advice::check(&crate::format::SCENARIO, &root)?;
        Ok(root)
    }

    fn seeded(&self, root: &Tree, settings: &Tree) -> Result<SeededScenario, Diagnostic> {
        let first: u64 = settings.optional("first_seed", read::integer)?.unwrap_or(1);
        let count: u64 = read::integer(settings.required("seeds")?)?;
        Ok(SeededScenario { start: Box::new(self.start(root, None)?), seeds: first..=first + count - 1 })
    }
}

/// Checks that a task is of one kind, and has no key that this kind would ignore.
fn check_kind(check: &Tree) -> Result<(), Diagnostic> {
    let Some((kind, usable)) = KINDS.iter().find(|(key, _)| check.field(key).is_some()) else {
        let error = check.error_at_start("this task has no goal, so it is solved untouched");
        return Err(error.help("add \"goals\", \"design\", \"find_seed\" or \"write_invariant\""));
    };

    let is_of_some_kind = |key: &str| KINDS.iter().any(|(kind, keys)| *kind == key || keys.contains(&key));
    let is_ignored = |key: &str| is_of_some_kind(key) && key != *kind && !usable.contains(&key);
    match check.entries().iter().find(|entry| is_ignored(&entry.key)) {
        Some(entry) => Err(entry
            .key_error(format!("a task with \"{kind}\" has no use for \"{}\"", entry.key))
            .help("remove one of the two")),
        None => Ok(()),
    }
}

fn requirement(tree: &Tree) -> Result<Requirement, Diagnostic> {
    let no_outage = tree.required("no_outage")?;
    if let Some(cut) =
        items(no_outage, "faults").iter().find(|kind| kind.text() == Some(FaultKind::Cut.name()))
    {
        let error = cut.error("a leader that is cut off from its followers stalls, whatever the design");
        return Err(error.help("name \"cut\" only in \"no_loss\""));
    }

    let bound = no_outage.required("max_outage")?;
    let max_outage = read::duration(bound)?;
    if !OUTAGE_SECONDS.contains(&max_outage.as_secs_f64()) {
        return Err(bound.error(format!("found {max_outage}, expected a duration from 2s to 10m")));
    }

    Ok(Requirement {
        no_loss: fault_budget(tree.required("no_loss")?)?,
        no_outage: fault_budget(no_outage)?,
        max_outage,
        max_brokers: tree.optional("max_brokers", read::integer)?.unwrap_or(DEFAULT_MAX_BROKERS),
    })
}

fn fault_budget(tree: &Tree) -> Result<FaultBudget, Diagnostic> {
    let words = items(tree, "faults").iter();
    let mut kinds =
        words.map(|word| read::one_of(word, &LOSS_FAULTS, FaultKind::name)).collect::<Result<Vec<_>, _>>()?;
    kinds.sort();
    kinds.dedup();
    if kinds.is_empty() {
        let error = tree.required("faults")?.error("found an empty list, expected kinds of faults");
        return Err(error.help("add one, such as \"kill\""));
    }
    Ok(FaultBudget { kinds, max_faults: read::integer(tree.required("max_faults")?)? })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_schema_has_the_kinds_that_are_read() {
        assert_eq!(LOSS_FAULTS.map(FaultKind::name), FAULT_WORDS);
    }
}
