//! Conditions, or parts of them, whose result is the same whatever happens.

use super::steps::check_checker_applies;
use super::{Warnings, items};
use crate::checker_names::Checker;
use crate::format::condition::{Condition, FieldCheck, FigureUnit, Subject, Test};
use crate::syntax::tree::Tree;
use crate::{Duration, Expect, Scenario, Step, Verb};

pub(super) fn check(root: &Tree, scenario: &Scenario, steps: &[(&Step, &Tree)], warnings: &mut Warnings<'_>) {
    let mut conditions = Vec::new();
    for (step, tree) in steps {
        if let Verb::Expect(expect) = &step.verb {
            check_timing(expect, tree, warnings);
            conditions.push((&expect.condition, tree.field("expect")));
        }
    }
    for (invariant, tree) in scenario.invariants.iter().zip(items(root, "invariants")) {
        let written = ["always", "never", "sometimes"].into_iter().find_map(|key| tree.field(key));
        conditions.push((&invariant.condition, written));
    }
    let at_end = root.field("finally").map_or(&[][..], |finally| items(finally, "expect"));
    conditions.extend(scenario.finally.expect.iter().zip(at_end.iter().map(Some)));

    for (condition, tree) in conditions {
        check_fields(condition, tree.expect("the condition was read from this tree"), scenario, warnings);
    }
}

fn check_timing(expect: &Expect, step: &Tree, warnings: &mut Warnings<'_>) {
    let takes_time = |span: Option<Duration>| span.is_some_and(|span| span.0 > 0);
    if takes_time(expect.holds_for) {
        return;
    }

    warnings.of_key(Some(step), "for", "no time passes");
    if takes_time(expect.within) && expect.condition.checks.iter().all(FieldCheck::can_only_fail) {
        let reason = "the condition holds at once or never. To check the time that follows, write \"for\"";
        warnings.of_key(Some(step), "within", reason);
    }
    if expect.optional && !takes_time(expect.within) {
        warnings.of_key(Some(step), "expect", "an optional expectation only waits, so it needs \"within\"");
    }
}

fn check_fields(condition: &Condition, tree: &Tree, scenario: &Scenario, warnings: &mut Warnings<'_>) {
    if matches!(condition.subject, Subject::Node(_)) && tree.field("event").is_none() {
        for filter in ["partition", "topic"] {
            warnings.of_key(Some(tree), filter, "beside \"node\", it only selects events");
        }
    }
    for (atom, _) in condition.atoms() {
        if let Test::Violation(name) = atom
            && let Some(checker) = Checker::named(name)
        {
            check_checker_applies(checker, tree, scenario, warnings);
        }
    }

    for check in &condition.checks {
        let reason = match constant_result(&check.test) {
            _ if check.names_no_value() => "it names no value",
            Some(true) => "it accepts every possible value",
            Some(false) => "it accepts no possible value",
            None => continue,
        };
        warnings.of_key(Some(tree), check.field.key, reason);
    }
}

/// Returns the result of a test of one number, if it is the same for all values. A result changes only at a bound, so
/// it suffices to try the values around each.
fn constant_result(test: &Test) -> Option<bool> {
    let atoms = test.atoms();
    let (Test::Number(first, _), _) = atoms.first()? else { return None };

    let mut values = vec![0.0];
    for (atom, _) in &atoms {
        let Test::Number(figure, bounds) = atom else { return None };
        if figure != first {
            return None;
        }
        for bound in bounds.low.into_iter().chain(bounds.high) {
            values.extend(match figure.unit() {
                FigureUnit::Count => [bound.floor() - 1.0, bound.floor(), bound.floor() + 1.0],
                _ => [bound.next_down(), bound, bound.next_up()],
            });
        }
    }

    let result = test.accepts_number(0.0);
    values.into_iter().all(|value| value < 0.0 || test.accepts_number(value) == result).then_some(result)
}
