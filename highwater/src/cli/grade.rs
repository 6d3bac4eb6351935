//! `highwater grade`: marks a session of the shell by an exercise of the course.

use std::fmt::Write;
use std::path::{Path, PathBuf};

use clap::Args;
use sim::scenario::Scenario;

use super::{load, out, refuse};
use crate::builtin;

/// The scenarios of the course's exercises that are not in its own folder.
const ELSEWHERE: [(u32, &str); 2] = [(2, "keys-and-order"), (4, "kill-broker-1")];

/// Options of `highwater grade`.
#[derive(Args, Debug)]
pub struct GradeArgs {
    /// The exercise: `exercise-4`, the name of a scenario, or a file
    pub exercise: PathBuf,
    /// What `save` has written in the shell
    #[arg(value_name = "SESSION.json")]
    pub session: PathBuf,
    /// The seed; that of the session unless given
    #[arg(long)]
    pub seed: Option<u64>,
}

/// Says what was reached; 0 if that is everything, 1 if not.
pub fn grade(args: &GradeArgs) -> u8 {
    match marked(args) {
        Ok((name, grade)) => {
            out::plain(&page(&name, &grade));
            u8::from(!grade.is_solved())
        }
        Err(why) => refuse(&why),
    }
}

fn marked(args: &GradeArgs) -> Result<(String, shell::Grade), String> {
    let asked = exercise(&args.exercise)?;
    let (exercise, _) = read(&asked)?;
    let (session, seed) = read(&args.session)?;
    let seed = args.seed.or(seed).ok_or_else(|| {
        let file = args.session.display();
        format!("error: {file} does not say its seed\n  = help: add --seed with the seed that the shell has printed")
    })?;
    let grade = shell::grade(&exercise, &session, seed).map_err(|why| format!("error: {why}"))?;
    Ok((asked.file_stem().unwrap_or_default().to_string_lossy().into_owned(), grade))
}

/// A scenario, and the seed that a saved session says it was typed with.
fn read(path: &Path) -> Result<(Scenario, Option<u64>), String> {
    let sheet = load(path)?;
    let document = sheet.document(None, &[]).map_err(|why| why.to_string())?;
    let from = document["from"].as_str().unwrap_or_default();
    let seed = from.strip_prefix("highwater shell --seed ").and_then(|seed| seed.parse().ok());
    Ok((sheet.variant(None).map_err(|why| why.to_string())?, seed))
}

/// The scenario of `exercise-7`; everything else is a name or a file.
fn exercise(asked: &Path) -> Result<PathBuf, String> {
    let text = asked.to_string_lossy();
    let Some(number) = text.strip_prefix("exercise-").and_then(|number| number.parse::<u32>().ok()) else {
        return Ok(asked.to_owned());
    };
    if let Some((_, name)) = ELSEWHERE.iter().find(|(known, _)| *known == number) {
        return Ok(PathBuf::from(name));
    }
    let from = format!("\"from\": \"Course, exercise {number}\"");
    let found = builtin::all().into_iter().find(|(_, _, text)| text.contains(&from));
    found.map(|(_, name, _)| PathBuf::from(name)).ok_or_else(|| {
        format!("error: {text}: there is nothing to mark in it\n  = help: exercises from exercise-1 to exercise-11 can be marked")
    })
}

fn page(name: &str, grade: &shell::Grade) -> String {
    let reached = grade.marks.iter().filter(|mark| mark.at.is_some()).count();
    let mut page = String::new();
    let mut is_next = true;
    for mark in &grade.marks {
        let _ = match mark.at {
            Some(at) => writeln!(page, "reached     {at:>7.1}s  {}", mark.text),
            None => writeln!(page, "not reached           {}", mark.text),
        };
        // What comes after the first that is missing was not even looked for.
        if mark.at.is_none() && std::mem::take(&mut is_next) {
            if !mark.found.is_empty() {
                let _ = writeln!(page, "{:22}found: {}", "", mark.found);
            }
            if let Some(note) = &mark.note {
                let _ = writeln!(page, "{:22}{note}", "");
            }
        }
    }
    if let Some(why) = &grade.failed {
        let _ = writeln!(page, "\nThe session did not end well: {why}");
    }
    let all = grade.marks.len();
    let verdict = if grade.is_solved() { "solved" } else { "not solved yet" };
    let _ = writeln!(page, "\n{name}: {verdict}, {reached} of {all} reached");
    page
}
