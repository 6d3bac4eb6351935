//! Steps and final checks that do nothing.

use wire::sans_io::Nanos;
use world::intercept::{Action, ProcessFault};

use super::{Warnings, items, settings};
use crate::checker_names::{Checker, Concern};
use crate::syntax::tree::{Kind, Tree};
use crate::{ClientKind, Command, Scenario, Step, Verb};

pub(super) fn check(root: &Tree, scenario: &Scenario, warnings: &mut Warnings<'_>) {
    let mut steps = Vec::new();
    flatten(&scenario.steps, items(root, "steps"), &mut steps);

    for &(step, tree) in &steps {
        let is_empty_repeat = || tree.field("repeat").is_some_and(|repeat| items(repeat, "steps").is_empty());
        let reason = match &step.verb {
            Verb::Wait(range) if range.high.0 == 0 => Some("no time passes"),
            Verb::Repeat(_) if is_empty_repeat() => Some("it has no steps"),
            Verb::Type(typed) if typed.text.is_empty() && !typed.end_of_input => Some("its text is empty"),
            Verb::Snapshot(snapshot) if !is_restored(root, &snapshot.name) => Some("no step restores it"),
            Verb::Intercept(intercept) => match intercept.action {
                Action::Delay { by: Nanos(0), .. }
                | Action::Process { fault: ProcessFault::Pause(Nanos(0)), .. } => {
                    Some("its action takes no time")
                }
                _ => None,
            },
            _ => None,
        };
        if let Some(reason) = reason {
            warnings.add(tree, step.verb.word(), reason);
        }

        settings::check_step(root, scenario, step, tree, warnings);
        if let Verb::Command(command) = &step.verb {
            check_command(command, tree, warnings);
        }
        if matches!(
            step.verb,
            Verb::Wait(_)
                | Verb::Expect(_)
                | Verb::Command(_)
                | Verb::Heal(_)
                | Verb::Names(_)
                | Verb::Chaos(_)
        ) {
            warnings.of_key(
                Some(tree),
                "as",
                format_args!("\"{}\" selects no process to name", step.verb.word()),
            );
        }
    }

    super::conditions::check(root, scenario, &steps, warnings);
    check_variants(items(root, "steps"), warnings);
    check_forbidden_violations(root, scenario, warnings);
}

/// Searches the whole file, since the step that restores a snapshot may belong to another variant.
fn is_restored(tree: &Tree, snapshot: &str) -> bool {
    if let Kind::List(items) = &tree.kind {
        return items.iter().any(|item| is_restored(item, snapshot));
    }

    let restore = tree.field("restore").map_or(&[][..], Tree::entries);
    restore.iter().any(|entry| entry.value.text() == Some(snapshot))
        || tree.entries().iter().any(|entry| is_restored(&entry.value, snapshot))
}

/// Pairs each step, also inside `repeat`, with its object in the file.
fn flatten<'a>(steps: &'a [Step], trees: &'a [Tree], all: &mut Vec<(&'a Step, &'a Tree)>) {
    for step in steps {
        let tree = &trees[step.index];
        all.push((step, tree));
        if let Some((repeat, inner)) = step.verb.as_repeat().zip(tree.field("repeat")) {
            flatten(&repeat.steps, items(inner, "steps"), all);
        }
    }
}

fn check_command(command: &Command, tree: &Tree, warnings: &mut Warnings<'_>) {
    /// A pattern that matches both of these, unlike `/^$/`, says nothing about an output.
    const UNLIKE_OUTPUTS: [&str; 2] = ["", "\u{1}"];

    if command.background.is_some() {
        warnings.of_key(
            Some(tree),
            "timeout",
            "a command in the background runs until it ends or a step stops it",
        );
    }
    if command.lacks.is_empty() {
        warnings.of_key(Some(tree), "lacks", "its list is empty");
    }
    if !command.files.keys().any(|path| command.words.iter().any(|word| word.contains(path.as_str()))) {
        warnings.of_key(Some(tree), "files", "the command line names none of them");
    }
    for (key, patterns) in [("prints", &command.prints), ("prints_error", &command.prints_error)] {
        if patterns.iter().all(|pattern| UNLIKE_OUTPUTS.iter().all(|text| pattern.find(text, 0).is_some())) {
            warnings.of_key(
                Some(tree),
                key,
                "any output satisfies it. Give a text that the command must print",
            );
        }
    }
}

fn check_variants(trees: &[Tree], warnings: &mut Warnings<'_>) {
    for tree in trees {
        let is_excluded = |name: &Tree| items(tree, "not_in").iter().any(|other| other.text() == name.text());
        match items(tree, "only") {
            [] => warnings.of_key(Some(tree), "only", "it names no variant, so the step always runs"),
            only if only.iter().all(is_excluded) => {
                warnings.of_key(
                    Some(tree),
                    "only",
                    "\"not_in\" has the same variants, so the step never runs",
                );
            }
            _ => {}
        }
        if let Some(repeat) = tree.field("repeat") {
            check_variants(items(repeat, "steps"), warnings);
        }
    }
}

fn check_forbidden_violations(root: &Tree, scenario: &Scenario, warnings: &mut Warnings<'_>) {
    let Some(violations) = root.field("finally").and_then(|finally| finally.field("violations")) else {
        return;
    };
    for tree in items(violations, "lacks") {
        if let Some(checker) = tree.field("name").unwrap_or(tree).text().and_then(Checker::named) {
            check_checker_applies(checker, tree, scenario, warnings);
        }
    }
}

pub(super) fn check_checker_applies(
    checker: Checker,
    place: &Tree,
    scenario: &Scenario,
    warnings: &mut Warnings<'_>,
) {
    let has_mirror = scenario.clients.iter().any(|client| matches!(client.kind, ClientKind::Mirror(_)));
    let missing = match checker.concern() {
        Concern::Program if scenario.programs().next().is_none() => "programs",
        Concern::Mirror if !has_mirror => "mirrors",
        Concern::Invariant if scenario.invariants.is_empty() => "\"invariants\"",
        _ => return,
    };
    warnings.add(place, checker.name(), format_args!("it checks {missing}, and the scenario has none"));
}
