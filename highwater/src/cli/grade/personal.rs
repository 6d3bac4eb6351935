//! Personal tasks, whose seed and choices follow from the student's name.
//!
//! A student can edit every part of a file. So an entry can make its task personal, but never the opposite.

use scenario::ScenarioFile;
use scenario::chapter::seed_of_student;
use shell::grade::hand_in::{HandInEntry, StudentWork};

use super::files::StudentFile;
use super::marks::MarkedFile;
use super::tasks::TeacherTasks;

/// The task against which an entry is marked.
pub struct OwnTask {
    pub file: ScenarioFile,
    /// Says that the entry was made for another name, or for none. Such an entry solves nothing, even if it fits.
    pub objection: Option<String>,
}

impl OwnTask {
    /// Fails if the task is personal, and there is no name.
    pub fn of(
        file: &ScenarioFile,
        entry: &HandInEntry,
        student: &str,
        tasks: &TeacherTasks,
    ) -> Result<OwnTask, String> {
        if !is_personal(file, entry, tasks) {
            return Ok(OwnTask { file: file.clone(), objection: None });
        }
        if student.is_empty() {
            return Err("the task is personal, and the file has no name; \"Hand in\" saves one".to_owned());
        }

        let seed = seed_of_student(student);
        let objection = (entry.seed != seed)
            .then(|| format!("made with seed {}, which is not that of this name", entry.seed));
        let file = file.for_student(student).map_err(|error| error.to_string())?;
        Ok(OwnTask { file, objection })
    }
}

fn is_personal(file: &ScenarioFile, entry: &HandInEntry, tasks: &TeacherTasks) -> bool {
    tasks.are_personal || file.chapter().is_personal || entry.is_personal
}

/// Notes the files with a Check that was marked with the common choices, if some entry of the class says that it is
/// personal. The teacher has then probably forgotten `--personal`.
pub fn note_mixed_class(marked: &mut [MarkedFile], files: &[StudentFile], tasks: &TeacherTasks) {
    assert_eq!(marked.len(), files.len());
    if !files.iter().flat_map(StudentFile::entries).any(|entry| entry.is_personal) {
        return;
    }

    let is_common = |entry: &HandInEntry| {
        let file = match &entry.work {
            StudentWork::Quiz(_) => return false,
            StudentWork::Session(session) => tasks.of_session(session),
            _ => tasks.by_name(&entry.task),
        };
        file.is_ok_and(|file| !is_personal(file, entry, tasks))
    };
    for (marked, _) in marked.iter_mut().zip(files).filter(|(_, file)| file.entries().iter().any(is_common)) {
        let note =
            "not all of this work is personal, as other work is; --personal marks all of it for its name";
        marked.notes.push(note.to_owned());
    }
}
