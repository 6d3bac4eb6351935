//! `grade` inside the shell, also spelled `highwater grade`.

use std::path::Path;

use scenario::ScenarioFile;

use super::call::{Call, Outcome};
use crate::failure::Failure;
use crate::files::absolute;
use crate::grade::grade_saved;
use crate::grade::hand_in::session_seed;
use crate::options::Spec;

const USAGE: &str = "grade: expected an exercise, as in: grade exercise-4";

/// `grade [TASK [SESSION.json]]`. The defaults are the task that the session has started with, and the session so far.
pub fn grade(call: &mut Call<'_>) -> Result<Outcome, Failure> {
    let is_prefixed = call.name == "highwater";
    if call.host.find_task.is_none() || is_prefixed && call.argument() != "grade" {
        return Err(format!(
            "{}: only `grade` is supported inside the shell; leave it with `exit` first",
            call.name
        )
        .into());
    }
    let args = Spec::new("grade", "").parse(&call.words[1 + usize::from(is_prefixed)..])?;
    if args.operands.len() > 2 {
        return Err(USAGE.into());
    }

    let task = task(call, args.operands.first().copied())?;
    let session = session(call, args.operands.get(1).copied())?;
    let seed = session.field("from").and_then(|from| session_seed(from.text()?));
    let seed = seed.ok_or("error: this file is not a saved session")?;
    let grade = grade_saved(&task, &session, seed).map_err(|error| format!("error: {error}"))?;

    call.host.write(&call.io.out, &grade.report(&task.name));
    Ok(Outcome::Ended(i32::from(!grade.is_solved())))
}

fn task(call: &Call<'_>, name: Option<&str>) -> Result<ScenarioFile, Failure> {
    if let Some(own) = call.host.chapter.as_deref().filter(|own| name.is_none_or(|name| name == own.name)) {
        return Ok(own.clone());
    }
    let name = name.ok_or(USAGE)?;
    if let Some(text) = on_host(call, name) {
        return parse(name, text);
    }

    let stem = Path::new(name).file_stem().unwrap_or_default().to_string_lossy();
    let (path, text) = call.host.find_task.and_then(|find| find(&stem)).ok_or_else(|| {
        format!("error: {name}: there is no such exercise\n  = help: name one such as exercise-4")
    })?;
    parse(&path, text.to_owned())
}

fn session(call: &Call<'_>, name: Option<&str>) -> Result<ScenarioFile, Failure> {
    let text = match name {
        None => {
            let lab = call.host.lab.as_ref().ok_or("grade: nothing has happened in this session yet")?;
            lab.to_scenario("The session so far").map_err(Failure::refused)?.0
        }
        Some(name) => {
            let saved = call.host.saved_sessions.get(name).map(|text| text.to_string());
            let text = saved.or_else(|| on_host(call, name));
            text.ok_or_else(|| format!("grade: {name}: no such file\n  = help: save {name}"))?
        }
    };
    parse("session.json", text)
}

fn on_host(call: &Call<'_>, name: &str) -> Option<String> {
    call.host.files.text(&absolute(&call.script.env.cwd, name)).map(|text| text.to_string())
}

fn parse(path: &str, text: String) -> Result<ScenarioFile, Failure> {
    let file = scenario::parse(Path::new(path), text).map_err(|error| Failure::refused(error.to_string()))?;
    let scenario = file.variant(None).map_err(|error| Failure::refused(error.to_string()))?;
    scenario
        .check_programs_allowed(None)
        .map_err(|refusal| format!("error: {refusal}\n  = help: grade runs no programs"))?;
    Ok(file)
}
