//! Tries the tabs Type and Check before a class does. No run of the scenario covers them.

use scenario::ScenarioFile;
use scenario::chapter::Prompt;
use serde_json::json;
use shell::Shell;
use shell::grade::{Attempt, Marker};

use super::Warning;

/// For how long the rehearsal of a task waits. That is longer than Kafka's default timeouts of sessions and of lag.
const IDLE_TIME: &str = "60s";
/// The number of lines of a command's output that an error quotes.
const QUOTED_LINES: usize = 12;

/// Types the prompts in order. Fails at the first that does not print what it says, since later ones depend on it.
pub fn type_prompts(chapter: &ScenarioFile, seed: u64) -> Result<(), String> {
    let Some(tab) = &chapter.chapter().typing else { return Ok(()) };
    let path = chapter.path.display();
    let mut shell = Shell::filmed(Some(tab.start.document.clone()), seed)
        .map_err(|error| format!("error: {path}: the set-up of \"type\" fails with seed {seed}: {error}"))?;

    for Prompt { line, typed, prints } in &tab.prompts {
        let output = shell.run_as_block(|shell| shell.line(typed.trim_end())).text;
        let found = prints.iter().try_fold(0, |from, pattern| pattern.find(&output, from).ok_or(pattern));
        // A command that fails silently, as grep does without a match, may be the point of its prompt.
        let has_failed = shell.status() != 0 && !output.trim().is_empty();
        let (problem, help) = match found {
            Err(missing) => (
                format!("does not print {missing}"),
                "correct \"prints\" or its order, or let time pass first, as in \"sleep 15; …\"",
            ),
            Ok(_) if has_failed && prints.is_empty() => {
                ("fails".to_owned(), "correct it; if it is meant to fail, put its error into \"prints\"")
            }
            Ok(_) => continue,
        };

        let quoted: Vec<String> =
            output.lines().take(QUOTED_LINES).map(|line| format!("  | {line}\n")).collect();
        let error = format!(
            "error: {path}:{line}: with seed {seed}, this command {problem}\n{}  = help: {help}",
            quoted.concat()
        );
        return Err(tab.start.scenario.secrets.hide(&error).into_owned());
    }
    Ok(())
}

/// Marks an attempt without steps, and one that only waits. Fails if the set-up does.
pub fn leave_task_untouched(chapter: &ScenarioFile, seed: u64) -> Result<Option<Warning>, String> {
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
