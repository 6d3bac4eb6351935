//! The user's scenario with a gap among its steps, which each plan fills.

use checkers::Checker;
use scenario::condition::{FieldCheck, FieldType, Figure, Input};
use scenario::{Condition, DeclaredViolation, Duration, Scenario, Step, Verb};
use serde_json::{Value, json};
use sim::runner::environment::capabilities::any_verb;
use sim::runner::{self, Checkpoint, PlannedStep, RunOptions};

use super::branch::FaultPlan;
use super::error::SearchError;
use super::question::Question;
use super::timing::Timing;
use crate::shrink::write;

/// No plan that a search can reach in practice waits this often for the run to settle.
const MAX_SETTLINGS: u64 = 30;

pub struct Base {
    /// Its lines are those of the user's file.
    pub scenario: Scenario,
    document: Value,
    /// The number of steps before the gap.
    pub gap: usize,
    /// The line at which a step of a plan is reported.
    pub line: usize,
    pub timing: Timing,
    /// Sentences on how the scenario differs from the user's.
    pub changes: Vec<String>,
}

impl Base {
    pub fn of(original: &Scenario, options: &RunOptions) -> Result<Base, SearchError> {
        if !original.other_clusters.is_empty() {
            return Err(SearchError::SeveralClusters);
        }
        let scenario = runner::drawn(original, options)?;
        let drawn: Vec<String> =
            scenario.drawn.iter().map(|(pointer, value)| format!("{pointer}={value}")).collect();
        let fixed = original.with_changes(&drawn).map_err(SearchError::Invalid)?;
        let mut document = fixed.document().expect("the scenario has just been built from its file");
        remove(&mut document, "swarm");

        let mut base = Base {
            document,
            gap: scenario.steps.len(),
            line: scenario.steps.last().map_or(1, |step| step.line),
            timing: Timing::of(&scenario),
            changes: Vec::new(),
            scenario,
        };
        base.document["finally"]["restore"] = true.into();
        base.remove_faults();
        base.remove_required_violations();
        base.fix_assignments(options);
        base.timing = Timing::of(&base.scenario);
        base.extend_limit();
        base.reload()?;
        Ok(base)
    }

    /// Removes the chaos, or else all steps from the first fault on.
    fn remove_faults(&mut self) {
        let steps = &self.scenario.steps;
        let has = |step: &Step, test: fn(&Verb) -> bool| any_verb(std::slice::from_ref(step), &test);
        let is_chaos = |step: &Step| has(step, |verb| matches!(verb, Verb::Chaos(_)));
        let chaos = steps.iter().position(is_chaos);
        let fault = steps.iter().position(|step| has(step, |verb| verb.kind().is_fault()));

        self.gap = chaos.or(fault).unwrap_or(steps.len());
        self.line = steps.get(self.gap).map_or(self.line, |step| step.line);
        self.changes.push(match (chaos, fault) {
            (Some(_), _) => format!("The plans take the place of the chaos, at line {}.", self.line),
            (None, Some(_)) => {
                format!(
                    "The plans take the place of the steps from the first fault on, at line {}.",
                    self.line
                )
            }
            (None, None) => "The file has no faults, so the plans follow its last step.".to_owned(),
        });

        for step in steps.iter().filter(|step| is_chaos(step) && matches!(step.verb, Verb::Repeat(_))) {
            self.changes
                .push(format!("No step of the repetition at line {} is taken or checked.", step.line));
        }

        let written = list(&mut self.document["steps"]);
        assert_eq!(written.len(), steps.len(), "the document has the steps of the chosen variant");
        let length = if chaos.is_some() { steps.len() } else { self.gap };
        let both = steps.iter().cloned().zip(std::mem::take(written)).take(length);
        (self.scenario.steps, *written) = both.filter(|(step, _)| !is_chaos(step)).unzip();

        if self.has_own_faults() {
            self.changes.push(
                "The file's other faults stay, and are not counted. Healing ends their cuts too.".to_owned(),
            );
        }
        if chaos.is_none() && fault.is_some() {
            self.remove_final_expectations();
        }
    }

    pub fn has_own_faults(&self) -> bool {
        any_verb(&self.scenario.steps, &|verb| verb.kind().is_fault())
    }

    /// The final expectations describe the steps that are gone.
    fn remove_final_expectations(&mut self) {
        let mut set_aside = Vec::new();
        let mut kept: Vec<(Condition, Value)> = Vec::new();

        let written = list(&mut self.document["finally"]["expect"]);
        for (mut condition, mut json) in self.scenario.finally.expect.drain(..).zip(std::mem::take(written)) {
            for check in condition.checks.iter().filter(|check| !applies_to_any_plan(check)) {
                set_aside.push(condition.with_only(check.clone()).to_string());
                remove(&mut json, check.field.key);
            }
            condition.checks.retain(applies_to_any_plan);
            if !condition.checks.is_empty() {
                kept.push((condition, json));
            }
        }
        (self.scenario.finally.expect, *written) = kept.into_iter().unzip();

        if written.is_empty() {
            remove(&mut self.document["finally"], "expect");
        }
        if !set_aside.is_empty() {
            let all = set_aside.join("; ");
            self.changes
                .push(format!("These final expectations describe those steps, and are not checked: {all}."));
        }
    }

    /// No violation can be required of all plans.
    fn remove_required_violations(&mut self) {
        let declared = &self.scenario.finally.violations;
        if declared.has.is_empty() {
            return;
        }

        let violations = &mut self.document["finally"]["violations"];
        if declared.is_exhaustive {
            // A list also rules out what it does not name.
            let names = Checker::ALL.iter().map(|checker| checker.name());
            let unlisted: Vec<&str> =
                names.filter(|name| declared.has.iter().all(|it| it.name != *name)).collect();
            *violations = json!({ "has": violations.take(), "lacks": unlisted });
        }

        // A step that stays may do that harm in every plan.
        let written = std::mem::take(list(&mut violations["has"]));
        let is_harm = |it: &DeclaredViolation| Checker::named(&it.name).and_then(Checker::harm).is_some();
        let harm = written.into_iter().zip(&declared.has).filter(|(_, it)| is_harm(it));
        list(&mut violations["allow"]).extend(harm.map(|(entry, _)| entry));
        remove(violations, "has");
        self.changes.push("The violations that \"finally\" requires are not required of a plan.".to_owned());
    }

    /// Writes down where this seed places the replicas. The name of a broker then stands for the same role with any seed,
    /// and on Apache Kafka.
    fn fix_assignments(&mut self, options: &RunOptions) {
        if self.scenario.topics.iter().all(|topic| topic.assignment.is_some()) {
            return;
        }
        // The plan without faults reports a cluster that does not start.
        let Some(started) = Checkpoint::after(&self.scenario, options, &[]) else { return };
        let partitions = started.inspect(|view| view.runner.observer.cluster.partitions.clone());

        let owner = match self.document.get("clusters") {
            Some(_) => &mut self.document["clusters"][&self.scenario.cluster.name],
            None => &mut self.document,
        };
        let Some(written) = owner.get_mut("topics") else { return };
        for (topic, json) in self.scenario.topics.iter().zip(list(written)) {
            let own = partitions.range((topic.name.clone(), 0)..=(topic.name.clone(), i32::MAX));
            json["assignment"] = own.map(|(_, state)| json!(state.replicas)).collect();
            for key in ["partitions", "replication_factor", "replicas"] {
                remove(json, key);
            }
        }
    }

    fn extend_limit(&mut self) {
        let longest_plan = MAX_SETTLINGS * self.timing.settling.0;
        let is_given = self.document.get("limit").is_some();

        let time = |planned: &PlannedStep| match &planned.step.verb {
            Verb::Wait(range) => range.high.0,
            Verb::Expect(expect) => expect.within.iter().chain(&expect.holds_for).map(|time| time.0).sum(),
            _ => 0,
        };
        let total = PlannedStep::expand(&self.scenario.steps)
            .iter()
            .map(time)
            .fold(longest_plan, u64::saturating_add);
        if is_given || total > self.scenario.limit.0 {
            let limit = Duration(self.scenario.recovery_limit.0 + longest_plan);
            self.document["limit"] = limit.to_string().into();
        }
    }

    /// Builds the scenario from the document, so that a saved plan is the very run that the search has made.
    fn reload(&mut self) -> Result<(), SearchError> {
        let mut loaded =
            self.scenario.with_text(write::text(&self.document)).map_err(SearchError::Invalid)?;
        for (step, original) in loaded.steps.iter_mut().zip(&self.scenario.steps) {
            step.line = original.line;
        }
        for (invariant, original) in loaded.invariants.iter_mut().zip(&self.scenario.invariants) {
            invariant.line = original.line;
        }
        loaded.secrets = self.scenario.secrets.clone();
        self.scenario = loaded;
        Ok(())
    }

    /// Returns the text of a scenario that has the plan's steps, and fails if one of the questions is broken.
    pub fn with_plan(&self, plan: &FaultPlan, questions: &[Question]) -> String {
        let mut document = self.document.clone();
        document["about"] = format!("A plan of faults: {}.", plan.description).into();
        list(&mut document["steps"]).splice(self.gap..self.gap, plan.steps.iter().cloned());

        // A question is broken even by harm that the scenario allows.
        if let Some(allowed) = document.pointer_mut("/finally/violations/allow") {
            for (question, checker) in
                [(Question::Loss, Checker::LostWrite), (Question::Duplicates, Checker::Duplicate)]
            {
                let name = checker.name();
                let is_named =
                    |entry: &Value| entry == name || entry["name"] == name || entry.get(name).is_some();
                list(allowed).retain(|entry| !(questions.contains(&question) && is_named(entry)));
            }
        }
        write::text(&document)
    }
}

/// Returns true for a final check that rules out damage, or that says that a client gets nothing through.
fn applies_to_any_plan(check: &FieldCheck) -> bool {
    let is_progress = matches!(check.field.value, FieldType::Number(Figure::Client(it)) if it.is_progress());
    let is_idle = is_progress && !check.test.accepts_number(1.0);
    check.can_only_fail() && (is_idle || check.field.inputs.contains(&Input::WholeLogs))
}

/// The format accepts a single item in place of a list.
fn list(value: &mut Value) -> &mut Vec<Value> {
    if !value.is_array() {
        *value = Some(value.take()).into_iter().filter(|item| !item.is_null()).collect();
    }
    value.as_array_mut().expect("the value has been made a list")
}

fn remove(object: &mut Value, key: &str) {
    if let Some(object) = object.as_object_mut() {
        object.shift_remove(key);
    }
}
