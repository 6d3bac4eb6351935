//! Tries the tabs Type and Check before a class does. No run of the scenario covers them.

use attack::{AttackError, run_seed};
use scenario::ScenarioFile;
use scenario::chapter::Prompt;
use scenario::chapter::{FormTask, SeededScenario};
use serde_json::json;
use shell::grade::{Attempt, Marker};
use shell::{CommandFailure, PromptMiss, Shell};

use super::Warning;

/// For how long the rehearsal of a task waits. That is longer than Kafka's default timeouts of sessions and of lag.
const IDLE_TIME: &str = "60s";
/// The number of lines of a command's output that an error quotes.
const QUOTED_LINES: usize = 12;
const IF_MEANT_TO_FAIL: &str = "correct it; if it is meant to fail, put its error into \"prints\"";

/// Types the prompts in order, and judges each as the page does. Fails at the first that does not print what it says,
/// since later ones depend on it.
pub fn type_prompts(chapter: &ScenarioFile, seed: u64) -> Result<Vec<Warning>, String> {
    let Some(tab) = &chapter.chapter().typing else { return Ok(Vec::new()) };
    let path = chapter.path.display();
    let mut shell = Shell::filmed(Some(tab.start.document.clone()), seed)
        .map_err(|error| format!("error: {path}: the set-up of \"type\" fails with seed {seed}: {error}"))?;

    let mut warnings = Vec::new();
    for Prompt { line, typed, prints } in &tab.prompts {
        let (_, entered) = shell.enter(typed.trim_end());
        let (problem, help) = match entered.check(prints) {
            Ok(()) => continue,
            Err(PromptMiss::Lacks(missing)) => (
                format!("does not print {missing}"),
                "correct \"prints\" or its order, or let time pass first, as in \"sleep 15; …\"",
            ),
            Err(PromptMiss::Fails(CommandFailure::Status)) => ("fails".to_owned(), IF_MEANT_TO_FAIL),
            // The exit status is 0, so the later prompts may well work.
            Err(PromptMiss::Fails(CommandFailure::PrintedError)) => {
                let text =
                    format!("with seed {seed}, this command prints an error, so its prompt gets no tick");
                warnings.push(Warning::new(Some(*line), text, IF_MEANT_TO_FAIL));
                continue;
            }
        };

        let quoted: Vec<String> =
            entered.printed.lines().take(QUOTED_LINES).map(|line| format!("  | {line}\n")).collect();
        let error = format!(
            "error: {path}:{line}: with seed {seed}, this command {problem}\n{}  = help: {help}",
            quoted.concat()
        );
        return Err(tab.start.scenario.secrets.hide(&error).into_owned());
    }
    Ok(warnings)
}

/// Marks an attempt without steps, and one that only waits. Fails if the set-up does.
pub fn leave_task_untouched(chapter: &ScenarioFile, seed: u64) -> Result<Option<Warning>, String> {
    if let Some(form) = &chapter.chapter().form {
        return try_seeds(form).map_err(|error| format!("error: {}: {error}", chapter.path.display()));
    }
    let Some(task) = &chapter.chapter().task else { return Ok(None) };
    let mut marker =
        Marker::new(task, seed).map_err(|error| format!("error: {}: {error}", chapter.path.display()))?;

    let untouched = marker.mark(&Attempt::default());
    if let Some(broken) = untouched.invariants.iter().find(|invariant| !invariant.holds) {
        let text = format!("nobody can solve the task: \"{}\" is broken from the start", broken.label);
        let help = "end the set-up with an \"expect\" that waits until this invariant holds";
        return Ok(Some(Warning::new(None, text, help)));
    }

    let waiting = Attempt { steps: vec![json!({ "wait": IDLE_TIME })], ..Attempt::default() };
    let text = if untouched.is_solved() {
        "the task is solved before the student does anything"
    } else if marker.mark(&waiting).is_solved() {
        "the task is solved by waiting alone"
    } else {
        return Ok(None);
    };
    Ok(Some(Warning::new(
        None,
        text,
        "add a goal that needs an action, or break something in the task's \"steps\"",
    )))
}

/// Runs the teacher's steps with each seed of the task. A design task has no steps that could fail.
fn try_seeds(form: &FormTask) -> Result<Option<Warning>, AttackError> {
    let (FormTask::FindSeed(given) | FormTask::WriteInvariant { faulty: given, .. }) = form else {
        return Ok(None);
    };
    let runs = given.seeds.clone().map(|seed| run_seed(given, seed)).collect::<Result<Vec<_>, _>>()?;
    if let FormTask::WriteInvariant { repaired, .. } = form {
        let repaired = SeededScenario { start: repaired.clone(), seeds: given.seeds.clone() };
        let of_repair = |error| AttackError::Invalid(format!("after the \"repair\", {error}"));
        given.seeds.clone().try_for_each(|seed| run_seed(&repaired, seed).map(drop).map_err(of_repair))?;
    }

    let broken = runs.iter().filter(|run| run.broken.is_some()).count();
    let is_unsolvable = matches!(form, FormTask::FindSeed(_)) && (broken == 0 || broken == runs.len());
    let text = format!("nobody can solve the task: {broken} of its {} seeds break an invariant", runs.len());
    let help = "give it more \"seeds\", or let the seed draw a moment, as in { \"wait\": \"0ms..100ms\" }";
    Ok(is_unsolvable.then(|| Warning::new(None, text, help)))
}
