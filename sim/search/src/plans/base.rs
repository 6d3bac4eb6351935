//! The user's scenario with a gap among its steps, which each plan fills.

use checkers::Checker;
use scenario::condition::{FieldCheck, FieldType, Figure, Input};
use scenario::{ClientKind, Condition, DeclaredViolation, Duration, Scenario, Step, Verb};
use serde_json::{Value, json};
use sim::runner::PlannedStep;
use sim::runner::environment::capabilities::any_verb;

use super::error::SearchError;
use super::timing::Timing;
use crate::shrink::write;

/// No plan that a search can reach in practice waits this often for the run to settle.
const MAX_SETTLINGS: u64 = 30;

#[derive(Clone)]
pub struct Base {
    /// Its lines are those of the user's file.
    pub scenario: Scenario,
    pub document: Value,
    /// The number of steps before the gap.
    pub gap: usize,
    /// The line at which a step of a plan is reported.
    pub line: usize,
    pub timing: Timing,
    /// Sentences on how the scenario differs from the user's.
    pub changes: Vec<String>,
}

impl Base {
    /// `document` is the JSON of `scenario`.
    pub fn of(scenario: Scenario, document: Value) -> Base {
        let mut base = Base {
            document,
            gap: scenario.steps.len(),
            line: scenario.steps.last().map_or(1, |step| step.line),
            timing: Timing::of(&scenario),
            changes: Vec::new(),
            scenario,
        };
        base.remove_faults();
        base.remove_required_violations();
        base
    }

    /// Returns the base of a document that differs from this one's only in nodes, topics and clients.
    pub fn with_document(&self, document: Value) -> Result<Base, SearchError> {
        let mut base = Base {
            scenario: load(&self.scenario, &document)?,
            document,
            changes: self.changes.clone(),
            ..*self
        };
        base.timing = Timing::of(&base.scenario);
        // A saved plan must be the very run that the search has made, so the limit is in the document too.
        if base.extend_limit() {
            base.scenario = load(&self.scenario, &base.document)?;
        }
        Ok(base)
    }

    /// Returns true if the file may use topics in ways that only a run shows. A search then adds and removes nothing.
    pub fn is_rigid(&self) -> bool {
        let is_plain = |kind: &ClientKind| {
            matches!(
                kind,
                ClientKind::Producer { .. } | ClientKind::Consumer { .. } | ClientKind::Transactional { .. }
            )
        };
        let scenario = &self.scenario;
        scenario.has_named_clusters()
            || !scenario.clients.iter().all(|client| is_plain(&client.kind))
            || scenario.any_command(&|_| true)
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
        let replaced = chaos.map(|_| "the chaos").or(fault.map(|_| "the steps from the first fault on"));
        self.changes
            .extend(replaced.map(|it| format!("The plans take the place of {it}, at line {}.", self.line)));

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

    /// Returns true if the limit has changed.
    fn extend_limit(&mut self) -> bool {
        let longest_plan = MAX_SETTLINGS * self.timing.settling.0;
        let is_given = self.document.get("limit").is_some();

        let time = |planned: &PlannedStep| match &planned.step.verb {
            Verb::Wait(range) => range.high.0,
            Verb::Expect(expect) => expect.within.iter().chain(&expect.holds_for).map(|time| time.0).sum(),
            _ => 0,
        };
        let steps = PlannedStep::expand(&self.scenario.steps);
        let total = steps.iter().map(time).fold(longest_plan, u64::saturating_add);
        let is_short = is_given || total > self.scenario.limit.0;
        if is_short {
            let limit = Duration(self.scenario.recovery_limit.0 + longest_plan);
            self.document["limit"] = limit.to_string().into();
        }
        is_short
    }

    /// Returns the document with the steps of a plan.
    pub fn with_plan(&self, description: &str, steps: &[Value]) -> Value {
        let mut document = self.document.clone();
        document["about"] = format!("A plan of faults: {description}.").into();
        list(&mut document["steps"]).splice(self.gap..self.gap, steps.iter().cloned());
        document
    }
}

/// Builds the scenario of a document that was made from `original`, whose lines and secrets it keeps.
pub fn load(original: &Scenario, document: &Value) -> Result<Scenario, SearchError> {
    let mut loaded = original.with_text(write::text(document)).map_err(SearchError::Invalid)?;
    for (step, original) in loaded.steps.iter_mut().zip(&original.steps) {
        step.line = original.line;
    }
    for invariant in &mut loaded.invariants {
        let known = original.invariants.iter().find(|it| it.name == invariant.name);
        invariant.line = known.map_or(invariant.line, |it| it.line);
    }
    loaded.name.clone_from(&original.name);
    loaded.secrets = original.secrets.clone();
    Ok(loaded)
}

/// Returns true for a final check that rules out damage, or that says that a client gets nothing through.
fn applies_to_any_plan(check: &FieldCheck) -> bool {
    let is_progress = matches!(check.field.value, FieldType::Number(Figure::Client(it)) if it.is_progress());
    let is_idle = is_progress && !check.test.accepts_number(1.0);
    check.can_only_fail() && (is_idle || check.field.inputs.contains(&Input::WholeLogs))
}

/// The format accepts a single item in place of a list.
pub fn list(value: &mut Value) -> &mut Vec<Value> {
    if !value.is_array() {
        *value = Some(value.take()).into_iter().filter(|item| !item.is_null()).collect();
    }
    value.as_array_mut().expect("the value has been made a list")
}

pub fn remove(object: &mut Value, key: &str) {
    if let Some(object) = object.as_object_mut() {
        object.shift_remove(key);
    }
}
