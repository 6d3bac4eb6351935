//! `highwater grade`: grades a saved shell session against an exercise of the course.

use std::fmt::Write;
use std::path::{Path, PathBuf};

use clap::Args;
use scenario::Scenario;
use shell::Failure;

use super::forecast::Forecast;
use super::input::Input;
use super::out;
use crate::builtin;

/// Exercises whose scenarios are outside the `course` directory.
const EXERCISES_IN_OTHER_DIRS: [(u32, &str); 2] = [(2, "keys-and-order"), (4, "kill-broker-1")];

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
pub fn grade(args: &GradeArgs) -> Result<u8, String> {
    let (name, grade) = load_and_grade(args)?;
    out::plain(&render(&name, &grade));
    Ok(u8::from(!grade.is_solved()))
}

fn load_and_grade(args: &GradeArgs) -> Result<(String, shell::Grade), String> {
    let exercise_path = resolve_exercise(&args.exercise)?;
    let (exercise, _) = read(&Input::plain(&exercise_path)?)?;
    let (session, seed) = read(&Input::plain(&args.session)?)?;
    let seed = args.seed.or(seed).ok_or_else(|| {
        let file = args.session.display();
        format!("error: {file} does not record its seed\n  = help: add --seed with the seed that the shell printed")
    })?;
    Forecast::default().runs(&session, seed, 1).admit_serial()?;
    let grade = shell::grade(&exercise, &session, seed).map_err(|error| format!("error: {error}"))?;
    Ok((exercise_path.file_stem().unwrap_or_default().to_string_lossy().into_owned(), grade))
}

/// Grades the text of a session for the shell's `grade`. It reads no file: the lab host sees only its own.
pub fn grade_in_shell(
    exercise: shell::grade::Exercise<'_>,
    session: &str,
) -> Result<(String, bool), Failure> {
    let path = resolve_exercise(Path::new(exercise.name))?;
    let name = path.file_stem().unwrap_or_default().to_string_lossy();
    let built_in = builtin::all().into_iter().find(|(_, known, _)| *known == name).map(|(.., text)| text);
    let text = exercise.text.or(built_in).ok_or_else(|| {
        format!("error: {}: there is no such exercise\n  = help: name one such as exercise-4", exercise.name)
    })?;
    let parse = |path: &Path, text: &str| {
        let file = scenario::parse(path, text.to_owned()).map_err(|e| Failure::refused(e.to_string()))?;
        read(&Input::of_scenario(path, file).map_err(|error| error.message)?).map_err(Failure::from)
    };
    let ((exercise, _), (session, seed)) = (parse(&path, text)?, parse(Path::new("session.json"), session)?);
    let seed = seed.ok_or("error: this file is not a saved session")?;
    let grade = shell::grade(&exercise, &session, seed).map_err(|error| format!("error: {error}"))?;
    Ok((render(&name, &grade), grade.is_solved()))
}

/// Returns a scenario, and the seed that was stored with it.
fn read(input: &Input) -> Result<(Scenario, Option<u64>), String> {
    let file = input.flattened(None, &[])?;
    super::programs::refuse("grade", &file)?;
    Ok((file.variant(None).map_err(|error| error.to_string())?, input.seed()))
}

/// Resolves `exercise-7` to its scenario. Any other argument is already a name or a file.
fn resolve_exercise(argument: &Path) -> Result<PathBuf, String> {
    let text = argument.to_string_lossy();
    let Some(number) = text.strip_prefix("exercise-").and_then(|number| number.parse::<u32>().ok()) else {
        return Ok(argument.to_owned());
    };
    if let Some((_, name)) = EXERCISES_IN_OTHER_DIRS.iter().find(|(known, _)| *known == number) {
        return Ok(PathBuf::from(name));
    }
    let from = format!("\"from\": \"Course, exercise {number}\"");
    let found = builtin::all().into_iter().find(|(_, _, text)| text.contains(&from));
    found.map(|(_, name, _)| PathBuf::from(name)).ok_or_else(|| {
        format!("error: {text}: there is no such exercise to grade\n  = help: exercise-1 to exercise-11, exercise-13 and exercise-14 can be graded")
    })
}

fn render(name: &str, grade: &shell::Grade) -> String {
    let reached = grade.results.iter().filter(|result| result.at.is_some()).count();
    let mut render = String::new();
    let mut is_next = true;
    for result in &grade.results {
        let _ = match result.at {
            Some(at) => writeln!(render, "reached     {at:>7.1}s  {}", result.text),
            None => writeln!(render, "not reached           {}", result.text),
        };
        // Goals after the first missed one were never checked.
        if result.at.is_none() && std::mem::take(&mut is_next) {
            if !result.found.is_empty() {
                let _ = writeln!(render, "{:22}found: {}", "", result.found);
            }
            if let Some(note) = &result.note {
                let _ = writeln!(render, "{:22}{note}", "");
            }
        }
    }
    if let Some(error) = &grade.failed {
        let _ = writeln!(render, "\nThe session failed: {error}");
    }
    let all = grade.results.len();
    let verdict = if grade.is_solved() { "solved" } else { "not solved yet" };
    let _ = writeln!(render, "\n{name}: {verdict}, {reached} of {all} reached");
    render
}
