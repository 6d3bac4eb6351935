//! A task: what a student must reach, what must hold meanwhile, and which actions are allowed.
//!
//! A file states it as its chapter's `check`, or as a `challenge` on a stop. `shell::grade` marks it.

use strum::{IntoStaticStr, VariantArray, VariantNames};

use super::start::{ChapterReader, TabStart, with_steps};
use super::{items, non_empty};
use crate::diagnostic::Diagnostic;
use crate::format::build::Timing;
use crate::format::condition::checker_of_run;
use crate::format::overrides;
use crate::format::values::strings;
use crate::format::verbs::show::find_key;
use crate::syntax::read;
use crate::syntax::tree::{Entry, Kind, Tree};
use crate::{Command, Condition, Duration, Invariant, Step};

/// The keys of a goal that describe the output of its `command`.
const OUTPUT_KEYS: [&str; 3] = ["prints", "prints_error", "lacks"];

#[derive(Clone, Debug)]
pub struct Task {
    pub start: TabStart,
    /// The actions that the task allows, besides sending messages and letting time pass.
    pub controls: Vec<Control>,
    /// The largest number of faults that the student may cause.
    pub max_faults: Option<u32>,
    /// They hold from the end of the set-up. The name of each is its label.
    pub invariants: Vec<Invariant>,
    /// Not empty. They are reached in this order.
    pub goals: Vec<Goal>,
}

/// A goal is reached when all its parts hold at once. It has at least one.
#[derive(Clone, Debug, Default)]
pub struct Goal {
    pub label: String,
    /// The `note` of the step, if this is a goal of an exercise.
    pub note: Option<String>,
    pub conditions: Vec<Condition>,
    /// Time for which the conditions must keep holding.
    pub holds_for: Option<Duration>,
    /// True if the running counts in the conditions begin at 0 when the previous goal is reached.
    pub is_relative: bool,
    /// The checker that must report a violation.
    pub violation: Option<String>,
    /// A tool that the student must have run, with the output that it must have had.
    pub command: Option<Box<Command>>,
}

/// A kind of action of a student. The schema of `controls` describes each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr, VariantArray, VariantNames)]
#[strum(serialize_all = "kebab-case")]
pub enum Control {
    Kill,
    Stop,
    Power,
    Pause,
    Cut,
    Slow,
    Wipe,
    Hold,
    Acks,
    Key,
    Elect,
    MinIsr,
    Cluster,
    Type,
}

impl Control {
    pub const ALL: &'static [Control] = <Control as VariantArray>::VARIANTS;
    pub(super) const WORDS: &'static [&'static str] = <Control as VariantNames>::VARIANTS;

    /// Returns the control's name in scenario files.
    pub fn word(self) -> &'static str {
        self.into()
    }
}

impl ChapterReader<'_> {
    /// Reads `check`, or else the challenge of the scenario, or else that of the first variant that has one.
    pub(super) fn task(&self, check: Option<&Tree>) -> Result<Option<Task>, Diagnostic> {
        let variants = self.root.field("variants").map_or(&[][..], Tree::entries);
        let in_steps = find_key(items(self.root, "steps"), "challenge");
        let in_variants = || variants.iter().find_map(|it| find_key(items(&it.value, "then"), "challenge"));

        match (check, in_steps.or_else(in_variants)) {
            (None, None) => Ok(None),
            (Some(check), None) => check.optional("goals", |_| self.check(check)),
            (Some(_), Some(challenge)) => Err(challenge
                .error("this chapter has both a \"check\" and a \"challenge\", expected one task")
                .help("remove the challenge, and give the check a goal with its \"violation\"")),
            (None, Some(_)) => {
                let mut runs = [None].into_iter().chain(variants.iter().map(Some));
                runs.find_map(|variant| self.challenge(variant).transpose()).transpose()
            }
        }
    }

    /// Reads the last challenge of a run. The steps up to its stop are the set-up.
    fn challenge(&self, variant: Option<&Entry>) -> Result<Option<Task>, Diagnostic> {
        let mut root = self.root.clone();
        if let Some(variant) = variant {
            overrides::apply_variant(&mut root, &variant.value)?;
        }
        let name = variant.map(|variant| variant.key.as_str());
        let steps = items(&root, "steps");

        let scenario = (self.build)(&root, name, Timing::Checked)?;
        let at_step =
            |step: &Step| Some((step.index, find_key(&steps[step.index..=step.index], "challenge")?));
        let Some((index, challenge)) = scenario.steps.iter().rev().find_map(at_step) else { return Ok(None) };

        let goal = Goal {
            label: strings(find_key(&steps[index..=index], "show")).concat(),
            violation: challenge.optional("violation", read::string)?,
            ..Goal::default()
        };
        Ok(Some(Task {
            start: self.start(&with_steps(&root, steps[..=index].to_vec())?, name)?,
            controls: controls(challenge)?,
            max_faults: None,
            invariants: Vec::new(),
            goals: vec![goal],
        }))
    }

    /// Goals and invariants can use the names that the set-up defines. So they are read as part of one scenario, which
    /// never runs: the set-up, followed by the goals as steps.
    fn check(&self, check: &Tree) -> Result<Task, Diagnostic> {
        let root = self.tree_of_tab(check)?;
        let mut start = self.start(&root, None)?;
        let controls = controls(check)?;
        check_labels(check)?;

        let goals = items(check, "goals");
        if goals.is_empty() {
            let error = check.required("goals")?.error("this task has no goal, so it is solved untouched");
            return Err(error.help("add a goal such as { \"label\": …, \"expect\": { … } }"));
        }
        goals.iter().try_for_each(|goal| check_goal(goal, &controls))?;

        let steps = items(&root, "steps").iter().cloned().chain(goals.iter().flat_map(steps_of_goal));
        let mut whole = with_steps(&root, steps.collect())?;
        let invariants = Kind::List(items(check, "invariants").iter().map(named_by_label).collect());
        whole.set("/invariants", check.span.clone(), Tree { span: check.span.clone(), kind: invariants })?;
        whole.remove("swarm");
        let whole = (self.build)(&whole, None, Timing::Unchecked)?;

        let mut rest = &whole.steps[start.scenario.steps.len()..];
        let mut read_goals = Vec::new();
        for tree in goals {
            let (own, later) = rest.split_at(steps_of_goal(tree).len());
            read_goals.push(goal(tree, own)?);
            rest = later;
        }
        assert!(rest.is_empty(), "each step after the set-up belongs to a goal");

        start.scenario.warnings = whole.warnings;
        let max_faults = check.optional("max_faults", read::integer)?;
        Ok(Task { start, controls, max_faults, invariants: whole.invariants, goals: read_goals })
    }
}

fn controls(task: &Tree) -> Result<Vec<Control>, Diagnostic> {
    let Some(list) = task.field("controls") else {
        return Ok(Control::ALL.iter().copied().filter(|control| *control != Control::Cluster).collect());
    };

    let mut controls = Vec::new();
    for tree in list.one_or_many() {
        let control = read::one_of(tree, Control::ALL, Control::word)?;
        if control == Control::Cluster {
            let error = tree.error("a task is marked on its own cluster, so a student cannot choose another");
            return Err(error.help("remove \"cluster\": it is a control of \"try\""));
        }
        controls.push(control);
    }
    Ok(controls)
}

/// The student and the table of marks tell the conditions apart by their labels.
pub(super) fn check_labels(check: &Tree) -> Result<(), Diagnostic> {
    let mut labels = Vec::new();
    for condition in items(check, "invariants").iter().chain(items(check, "goals")) {
        let tree = condition.required("label")?;
        let label = non_empty(tree)?;
        if labels.contains(&label) {
            return Err(tree.error("this task has the same label twice").help("give each its own \"label\""));
        }
        labels.push(label);
    }
    Ok(())
}

fn check_goal(goal: &Tree, controls: &[Control]) -> Result<(), Diagnostic> {
    let has_conditions = !items(goal, "expect").is_empty();
    if let Some(duration) = goal.field("for").filter(|_| !has_conditions) {
        return Err(duration.error("\"for\" applies only to \"expect\"").help("remove \"for\""));
    }

    let output = OUTPUT_KEYS.iter().find_map(|key| items(goal, key).first());
    match (goal.field("command"), output) {
        (Some(command), _) if !controls.contains(&Control::Type) => Err(command
            .error("this goal needs a command, and the task does not let the student type")
            .help("add \"type\" to \"controls\"")),
        (Some(command), None) => Err(command
            .error("this goal does not say what the command must print")
            .help("add \"prints\", \"prints_error\" or \"lacks\"")),
        (None, Some(output)) => {
            Err(output.error("this goal has no command that could print this").help("add \"command\""))
        }
        (None, None) if !has_conditions && goal.field("violation").is_none() => Err(goal
            .error_at_start("this goal has no condition")
            .help("add \"expect\", \"violation\" or \"command\"")),
        _ => Ok(()),
    }
}

/// Returns an `expect` step for each condition of a goal, and a `command` step if it has a command.
fn steps_of_goal(goal: &Tree) -> Vec<Tree> {
    let step = |entries: Vec<Entry>| Tree { span: goal.span.clone(), kind: Kind::Map(entries) };
    let expect = |condition: &Tree| {
        step(vec![Entry {
            key: "expect".to_owned(),
            key_span: condition.span.clone(),
            value: condition.clone(),
        }])
    };
    let mut steps: Vec<Tree> = items(goal, "expect").iter().map(expect).collect();

    if goal.field("command").is_some() {
        let is_of_command =
            |entry: &&Entry| entry.key == "command" || OUTPUT_KEYS.contains(&entry.key.as_str());
        steps.push(step(goal.entries().iter().filter(is_of_command).cloned().collect()));
    }
    steps
}

/// `steps` are those of [`steps_of_goal`].
fn goal(tree: &Tree, steps: &[Step]) -> Result<Goal, Diagnostic> {
    let expectations = steps.iter().filter_map(|step| step.verb.as_expect());
    let conditions: Vec<Condition> = expectations.map(|it| it.condition.clone()).collect();

    let relative = tree.field("relative").filter(|value| value.boolean() == Some(true));
    let has_count = conditions.iter().flat_map(|it| &it.checks).any(|check| check.field.is_running_count());
    if let Some(relative) = relative.filter(|_| !has_count) {
        let error = relative.error("this goal has no running count, so \"relative\" changes nothing");
        return Err(error.help("expect a count such as \"acked\" or \"received\", or remove \"relative\""));
    }

    Ok(Goal {
        label: read::string(tree.required("label")?)?,
        note: None,
        conditions,
        holds_for: tree.optional("for", read::duration)?,
        is_relative: relative.is_some(),
        violation: tree.optional("violation", checker_of_run)?.map(|checker| checker.name().to_owned()),
        command: steps.iter().find_map(|step| step.verb.as_command()).cloned().map(Box::new),
    })
}

/// Converts an invariant of a task into one of a scenario.
pub(super) fn named_by_label(invariant: &Tree) -> Tree {
    let mut entries = invariant.entries().to_vec();
    for entry in entries.iter_mut().filter(|entry| entry.key == "label") {
        "name".clone_into(&mut entry.key);
    }
    Tree { span: invariant.span.clone(), kind: Kind::Map(entries) }
}
