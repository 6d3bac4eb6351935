//! `grade` inside the shell, also spelled `highwater grade`.

use super::call::{Call, Outcome};
use crate::failure::Failure;
use crate::files::absolute;
use crate::grade::Exercise;
use crate::options::Spec;

/// `grade EXERCISE [SESSION.json]`. Without a file, it grades the session so far.
pub fn grade(call: &mut Call<'_>) -> Result<Outcome, Failure> {
    let is_prefixed = call.name == "highwater";
    let Some(grader) = call.host.grader.filter(|_| !is_prefixed || call.argument() == "grade") else {
        return Err(format!(
            "{}: only `grade` is supported inside the shell; leave it with `exit` first",
            call.name
        )
        .into());
    };
    let args = Spec::new("grade", "").parse(&call.words[1 + usize::from(is_prefixed)..])?;
    let host = &*call.host;
    let on_host =
        |name: &str| host.files.text(&absolute(&call.script.env.cwd, name)).map(|text| text.to_string());
    let (exercise, session) = match args.operands[..] {
        [exercise] => {
            let lab = host.lab.as_ref().ok_or("grade: nothing has happened in this session yet")?;
            (exercise, lab.to_scenario("The session so far").map_err(Failure::refused)?.0)
        }
        [exercise, name] => {
            let text = host.saved_sessions.get(name).map(|text| text.to_string()).or_else(|| on_host(name));
            (exercise, text.ok_or_else(|| format!("grade: {name}: no such file\n  = help: save {name}"))?)
        }
        _ => return Err("grade: expected an exercise, as in: grade exercise-4".into()),
    };
    let text = on_host(exercise);
    let (report, is_solved) = grader(Exercise { name: exercise, text: text.as_deref() }, &session)?;
    call.host.write(&call.io.out, &report);
    Ok(Outcome::Ended(i32::from(!is_solved)))
}
