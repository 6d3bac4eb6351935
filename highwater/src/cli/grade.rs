//! `highwater grade`: grades a saved shell session against an exercise of the course.

use std::fmt::Write;
use std::path::{Path, PathBuf};

use clap::Args;
use sim::scenario::Scenario;

use super::{load, out, refuse};
use crate::builtin;

/// Exercises whose scenarios are outside the `course` directory.
const ELSEWHERE: [(u32, &str); 2] = [(2, "keys-and-order"), (4, "kill-broker-1")];

/// Options of `highwater grade`.
#[derive(Args, Debug)]
pub struct GradeArgs {
    /// The exercise: `exercise-4`, the name of a built-in scenario, or a file
    pub exercise: PathBuf,
    /// A session written by the shell's `save` command
    #[arg(value_name = "SESSION.json")]
    pub session: PathBuf,
    /// The seed [default: the seed of the session]
    #[arg(long)]
    pub seed: Option<u64>,
}

/// Prints which goals were reached. Returns 0 if all were, and 1 otherwise.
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
        format!("error: {file} does not record its seed\n  = help: add --seed with the seed that the shell printed")
    })?;
    let grade = shell::grade(&exercise, &session, seed).map_err(|why| format!("error: {why}"))?;
    Ok((asked.file_stem().unwrap_or_default().to_string_lossy().into_owned(), grade))
}

/// Loads a scenario and, if it is a saved session, the seed that it was recorded with.
fn read(path: &Path) -> Result<(Scenario, Option<u64>), String> {
    let sheet = load(path)?;
    let document = sheet.document(None, &[]).map_err(|why| why.to_string())?;
    let from = document["from"].as_str().unwrap_or_default();
    let seed = from.strip_prefix("highwater shell --seed ").and_then(|seed| seed.parse().ok());
    Ok((sheet.variant(None).map_err(|why| why.to_string())?, seed))
}

/// Resolves `exercise-7` to its scenario. Any other argument is already a name or a file.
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
        format!("error: {text}: there is no such exercise to grade\n  = help: exercise-1 to exercise-11 can be graded")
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
        // Goals after the first missed one were never checked.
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
        let _ = writeln!(page, "\nThe session failed: {why}");
    }
    let all = grade.marks.len();
    let verdict = if grade.is_solved() { "solved" } else { "not solved yet" };
    let _ = writeln!(page, "\n{name}: {verdict}, {reached} of {all} reached");
    page
}
