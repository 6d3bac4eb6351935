//! Tries the tabs Type and Check before a class does. No run of the scenario covers them.

use play::{Call, Platform, Simulator};
use scenario::ScenarioFile;
use scenario::chapter::{Prompt, Tab};
use serde_json::{Value, json};
use shell::Shell;

use super::Warning;

/// For how long the rehearsal of a task waits. That is longer than Kafka's default timeouts of sessions and of lag.
const IDLE_MS: u32 = 60_000;
/// The number of lines of a command's output that an error quotes.
const QUOTED_LINES: usize = 12;

/// Types the prompts in order. Fails at the first that does not print what it says, since later ones depend on it.
pub fn type_prompts(chapter: &ScenarioFile, seed: u64) -> Result<(), String> {
    let Some(tab) = &chapter.chapter().typing else { return Ok(()) };
    let path = chapter.path.display();
    let mut shell = Shell::filmed(Some(tab.start.document.clone()), seed)
        .map_err(|error| format!("error: {path}: the set-up of \"type\" fails with seed {seed}: {error}"))?;

    for Prompt { line, typed, prints } in &tab.prompts {
        let output = shell.line(typed.trim_end()).text;
        let found = prints.iter().try_fold(0, |from, pattern| pattern.find(&output, from).ok_or(pattern));
        let Err(missing) = found else { continue };

        let quoted: Vec<String> =
            output.lines().take(QUOTED_LINES).map(|line| format!("  | {line}\n")).collect();
        let error = format!(
            "error: {path}:{line}: with seed {seed}, this command does not print {missing}\n{}  \
             = help: correct \"prints\" or its order, or let time pass first, as in \"sleep 15; …\"",
            quoted.concat()
        );
        return Err(tab.start.scenario.secrets.hide(&error).into_owned());
    }
    Ok(())
}

/// Starts the task as the page does, and lets time pass. Fails if the set-up does.
pub fn leave_task_untouched(chapter: &ScenarioFile, seed: u64) -> Result<Option<Warning>, String> {
    if chapter.start_of(Tab::Check).is_none() {
        return Ok(None);
    }

    let simulator = Simulator::new(String::new(), Platform::Native, Vec::new());
    let mark = |key: &str, value: Value| -> Result<Value, String> {
        let request = json!({ "session": "rehearsal", "wants": "mark", key: value });
        let response = simulator.respond(Call::Play, request.to_string().as_bytes());
        let marks: Value = serde_json::from_str(&response).expect("the simulator responds with JSON");

        let errors = [&marks["refused"]["text"], &marks["crash"], &marks["failed"]];
        if let Some(error) = errors.into_iter().find_map(Value::as_str) {
            let path = chapter.path.display();
            return Err(format!("error: {path}: the set-up of the task fails with seed {seed}: {error}"));
        }
        Ok(marks)
    };

    let at_start =
        mark("start", json!({ "seed": seed, "text": chapter.text, "tab": "check", "name": chapter.name }))?;
    let mut invariants = at_start["invariants"].as_array().into_iter().flatten();
    if let Some(broken) = invariants.find(|invariant| invariant["holds"] == false) {
        let text =
            format!("nobody can solve the task: its invariant {} is broken from the start", broken["label"]);
        return Ok(Some(Warning::new(
            None,
            text,
            "end the set-up with an \"expect\" that waits until it holds",
        )));
    }

    let text = if at_start["solved"] == true {
        "the task is solved before the student does anything"
    } else if mark("inputs", json!([{ "kind": "wait", "ms": IDLE_MS }]))?["solved"] == true {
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
