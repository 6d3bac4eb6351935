//! The teacher's tasks: the files that were named, and the built-in scenarios. A name in a student's file is looked up
//! here, and is never used as a path.
//!
//! The *assignment* is the tasks that count: those that were named, or else the course. No student's file changes it.

use std::path::Path;
use std::sync::{Arc, OnceLock};

use attack::Attacker;
use scenario::ScenarioFile;
use serde_json::Value;
use shell::grade::hand_in::StudentWork;
use shell::grade::has_same_cluster;

use super::files::TaskSource;
use crate::builtin;
use crate::cli::input::Input;
use crate::cli::{learn, out};

/// The built-in scenarios that a class works on. Others, such as the benchmarks, can take minutes.
const TEACHING_FOLDERS: [&str; 5] = ["lessons", "challenges", "course", "labs", "anomalies"];
/// Each chapter in this folder has a Check.
const COURSE_FOLDER: &str = "lessons";
/// The exercises that are not labs as well.
const EXERCISE_FOLDER: &str = "course";

pub struct TeacherTasks {
    /// Not empty, and in the teacher's order.
    pub assignment: Vec<AssignedTask>,
    /// True if all tasks are marked for the student's name, also those whose file does not ask for it.
    pub are_personal: bool,
    /// The whole class shares its searches.
    pub attacker: Arc<Attacker>,
    named: Vec<ScenarioFile>,
    built_in: Vec<BuiltInTask>,
}

pub struct AssignedTask {
    pub name: String,
    /// False for a Check and an exercise, which a student must not replace by the quiz of the same scenario.
    may_be_quiz: bool,
    /// The chapter that `learn` hands out for the same name. Its Check answers this task too.
    chapter: Option<String>,
}

struct BuiltInTask {
    name: String,
    text: &'static str,
    parsed: OnceLock<ScenarioFile>,
}

impl TeacherTasks {
    pub fn load(sources: &[TaskSource]) -> Result<TeacherTasks, String> {
        let mut named: Vec<ScenarioFile> = Vec::new();
        for TaskSource { path, .. } in sources {
            let file = load(path)?;
            if let Some(other) = named.iter().find(|other| other.name == file.name) {
                let help =
                    "students' files refer to a task by its name, so give only the one that you handed out";
                return Err(format!(
                    "error: {} and {} have the same name\n  = help: {help}",
                    other.path.display(),
                    path.display()
                ));
            }

            // With `grade class/*` on a single hand-in, a student's edited chapter arrives here as if it were the teacher's.
            if path.is_file() && builtin::find(&file.name).is_some() {
                out::eprintln(&format!(
                    "warning: {} replaces the built-in task of that name\n  = help: if it is a student's file, name the students' folder in place of its files",
                    path.display()
                ));
            }
            named.push(file);
        }

        let teaching =
            builtin::all().into_iter().filter(|(folder, ..)| TEACHING_FOLDERS.contains(&folder.as_str()));
        let built_in =
            teaching.map(|(_, name, text)| BuiltInTask { name, text, parsed: OnceLock::new() }).collect();
        let assignment = if named.is_empty() { course() } else { assignment_of(&named, sources) };
        assert!(!assignment.is_empty(), "without a task, an empty file would get full marks");
        Ok(TeacherTasks { assignment, are_personal: false, attacker: Arc::default(), named, built_in })
    }

    /// A file hides the built-in scenario of the same name.
    pub fn by_name(&self, name: &str) -> Result<&ScenarioFile, String> {
        let built_in = || self.built_in.iter().find(|task| task.name == name).map(BuiltInTask::file);
        let found = self.named.iter().find(|file| file.name == name).or_else(built_in);
        found.ok_or_else(|| {
            "there is no such task; if it is yours, name its file before the students' files".to_owned()
        })
    }

    /// A saved session does not name its task, but has kept the task's cluster and its `about`.
    pub fn of_session(&self, session: &Value) -> Result<&ScenarioFile, String> {
        let is_origin = |file: &&ScenarioFile| {
            let of_task = file.chapter().task.as_ref().map(|task| task.start.document.clone());
            let start = of_task.or_else(|| file.document(None, &[]).ok());
            start.is_some_and(|start| start["about"] == session["about"] && has_same_cluster(&start, session))
        };
        let candidates: Vec<&ScenarioFile> = match &self.named[..] {
            [] => self.built_in.iter().map(BuiltInTask::file).filter(is_origin).collect(),
            [only] => vec![only],
            several => several.iter().filter(is_origin).collect(),
        };

        match candidates[..] {
            [only] => Ok(only),
            _ => Err(
                "this saved session does not name its task; name that one task before the students' files"
                    .to_owned(),
            ),
        }
    }
}

impl AssignedTask {
    /// Returns true if a student's work on the scenario `name` is an answer to this task.
    pub fn is_answered_by(&self, name: &str, work: &StudentWork) -> bool {
        match work {
            StudentWork::Quiz(_) => self.name == name && self.may_be_quiz,
            StudentWork::Session(_) | StudentWork::Form(_) => self.name == name,
            StudentWork::Attempt(_) => self.name == name || self.chapter.as_deref() == Some(name),
        }
    }
}

impl BuiltInTask {
    fn file(&self) -> &ScenarioFile {
        self.parsed.get_or_init(|| {
            let path = format!("{}.json", self.name);
            scenario::parse(Path::new(&path), self.text.to_owned()).expect("the built-in scenarios are valid")
        })
    }
}

fn course() -> Vec<AssignedTask> {
    let chapters = builtin::all().into_iter().filter(|(folder, ..)| folder == COURSE_FOLDER);
    chapters.map(|(_, name, _)| AssignedTask { name, may_be_quiz: false, chapter: None }).collect()
}

/// Returns the tasks of the files that the teacher has named. `sources` says how each was given.
fn assignment_of(files: &[ScenarioFile], sources: &[TaskSource]) -> Vec<AssignedTask> {
    assert_eq!(files.len(), sources.len());
    let has_check = |file: &ScenarioFile| file.chapter().has_check();
    let is_chapter = |file: &ScenarioFile| file.field("chapter").is_some() || learn::has_watch(file);
    let is_course = files.iter().any(has_check);

    let mut assignment = Vec::new();
    for (file, TaskSource { path, folder }) in files.iter().zip(sources) {
        // A course may have chapters that students only watch, and its folder may have labs.
        let is_beside_check = folder.is_some()
            && files.iter().zip(sources).any(|(other, source)| source.folder == *folder && has_check(other));
        if !has_check(file) && (is_beside_check || is_course && is_chapter(file)) {
            out::eprintln(&format!("warning: {} has no Check, so it is not assigned", path.display()));
            continue;
        }

        // A teacher who names a lab and also its chapter wants both the quiz and the Check.
        let chapter = learn::covering(path)
            .map(|chapter| chapter.display().to_string())
            .filter(|chapter| files.iter().all(|other| other.name != *chapter));
        let may_be_quiz = !has_check(file) && !is_exercise(file, path);
        assignment.push(AssignedTask { name: file.name.clone(), may_be_quiz, chapter });
    }
    assignment
}

/// Two exercises share their scenario with a lab, and are exercises only if they are named by their number.
fn is_exercise(file: &ScenarioFile, argument: &Path) -> bool {
    let number = argument.to_str().and_then(|name| builtin::exercise_number(name.trim_end_matches(".json")));
    number.is_some()
        || builtin::all().iter().any(|(folder, name, _)| folder == EXERCISE_FOLDER && *name == file.name)
}

/// Loads a file, a built-in scenario, or an exercise by its number.
pub fn load(argument: &Path) -> Result<ScenarioFile, String> {
    without_programs(&Input::plain(argument)?)
}

pub fn without_programs(input: &Input) -> Result<ScenarioFile, String> {
    let file = input.flattened(None, &[])?;
    crate::cli::programs::refuse("grade", &file)?;
    Ok(file)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_chapter_of_the_course_has_a_check() {
        let tasks = TeacherTasks::load(&[]).unwrap();
        for AssignedTask { name, .. } in &tasks.assignment {
            assert!(tasks.by_name(name).unwrap().chapter().has_check(), "{name}");
        }
    }
}
