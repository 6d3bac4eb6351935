//! Finds the teacher's tasks and the students' files among the arguments of `grade`.
//!
//! Nothing in the last argument is ever taken for a task, so a student cannot hand in an easier chapter. A pattern
//! such as `class/*.json` puts students' files before the last argument too, so a scenario among those is refused.

use std::collections::BTreeSet;
use std::mem::discriminant;
use std::path::{Path, PathBuf};

use scenario::text::quote_path;
use shell::grade::hand_in::{HandIn, HandInEntry, StudentWork};
use unicode_normalization::UnicodeNormalization;
use user_files::InputKind;

use crate::cli::files::portable_name;
use crate::cli::input::{FileKind, purpose};

/// The entries that archivers and file managers add to a folder, besides hidden files.
const SYSTEM_FILES: [&str; 3] = ["__MACOSX", "Thumbs.db", "desktop.ini"];

#[derive(Default)]
pub struct ClassFiles {
    pub tasks: Vec<TaskSource>,
    pub students: Vec<StudentFile>,
}

pub struct TaskSource {
    /// A file or a built-in name.
    pub path: PathBuf,
    /// The argument in which the file was found, unless the file was named by itself.
    pub folder: Option<PathBuf>,
}

pub struct StudentFile {
    pub path: PathBuf,
    /// The path in the table. Learning platforms put the student's name there.
    pub name: String,
    /// `None` if the file is no student's work.
    pub content: Result<Option<HandIn>, String>,
}

impl ClassFiles {
    /// `csv` is left out, if an earlier run has written it into the students' folder.
    pub fn find(arguments: &[PathBuf], csv: Option<&Path>) -> Result<ClassFiles, String> {
        let (last, earlier) = arguments.split_last().expect("clap requires a path");
        if !last.exists() {
            let help = "the last argument is a student's file, or a folder of such files";
            return Err(format!(
                "error: {}: there is no such file or folder\n  = help: {help}",
                last.display()
            ));
        }

        // A file that is named by itself comes first, so that a teacher may keep a chapter in the students' folder.
        let mut found = ClassFiles::default();
        let mut seen = BTreeSet::new();
        let mut is_new = |path: &PathBuf| seen.insert(identity(path));
        for path in earlier.iter().filter(|path| !path.is_dir() && is_new(path)) {
            let file = StudentFile::read(path, Path::new(""));
            if !file.is_task() {
                found.students.push(file);
            } else if path.exists() && !found.students.is_empty() {
                return Err(among_students(path));
            } else {
                found.tasks.push(TaskSource { path: file.path, folder: None });
            }
        }
        found.refuse_task_beside_students(last)?;

        let students = files_in(last).into_iter().filter(&mut is_new);
        found.students.extend(students.map(|path| StudentFile::read(&path, last)));
        let named_students = found.students.len();
        for folder in earlier.iter().filter(|path| path.is_dir()) {
            let known_tasks = found.tasks.len();
            found.add_folder(folder, files_in(folder).into_iter().filter(&mut is_new))?;
            if let Some(task) = found.tasks.get(known_tasks).filter(|_| found.students.len() > named_students)
            {
                return Err(among_students(&task.path));
            }
        }

        let csv = csv.filter(|path| path.extension().is_some_and(|it| it == "csv")).map(identity);
        found.students.retain(|file| !file.is_foreign() || Some(identity(&file.path)) != csv);
        if found.students.iter().all(StudentFile::is_foreign) {
            return Err(nothing_to_mark(last));
        }
        Ok(found)
    }

    /// Refuses a scenario that lies beside one of several students' files that were named one by one.
    fn refuse_task_beside_students(&self, last: &Path) -> Result<(), String> {
        if self.students.is_empty() {
            return Ok(());
        }

        let students = self.students.iter().map(|file| file.path.as_path()).chain([last]);
        let folders: Vec<&Path> = students.filter(|path| path.is_file()).filter_map(Path::parent).collect();
        let is_beside = |task: &&TaskSource| {
            task.path.is_file() && task.path.parent().is_some_and(|folder| folders.contains(&folder))
        };
        match self.tasks.iter().find(is_beside) {
            Some(task) => Err(among_students(&task.path)),
            None => Ok(()),
        }
    }

    /// Adds a folder of the teacher's chapters, or of more students.
    fn add_folder(&mut self, folder: &Path, paths: impl Iterator<Item = PathBuf>) -> Result<(), String> {
        let files: Vec<StudentFile> = paths.map(|path| StudentFile::read(&path, Path::new(""))).collect();
        let work = files.iter().find(|file| matches!(file.content, Ok(Some(_))));
        let is_task = |file: &&StudentFile| file.is_task() && !is_shared_cluster(&file.path);
        match (files.iter().find(is_task), work) {
            (Some(task), Some(work)) => {
                return Err(format!(
                    "error: {}: found both a scenario, {}, and a student's file, {}\n  = help: name your chapters one by one, and the students' folder last",
                    folder.display(),
                    task.name,
                    work.name
                ));
            }
            (None, None) => {
                let help = "name the folder of your chapters first, and the students' folder last";
                return Err(format!("error: {}: found no chapter\n  = help: {help}", folder.display()));
            }
            (Some(_), None) => {
                for file in files.iter().filter(is_task) {
                    self.tasks.push(TaskSource { path: file.path.clone(), folder: Some(folder.to_owned()) });
                }
            }
            (None, Some(_)) => self.students.extend(files),
        }
        Ok(())
    }
}

impl StudentFile {
    fn read(path: &Path, folder: &Path) -> StudentFile {
        let inner = path.strip_prefix(folder).ok().filter(|inner| !inner.as_os_str().is_empty());
        StudentFile { path: path.to_owned(), name: portable_name(inner.unwrap_or(path)), content: read(path) }
    }

    fn hand_in(&self) -> Option<&HandIn> {
        self.content.as_ref().ok()?.as_ref()
    }

    pub fn entries(&self) -> &[HandInEntry] {
        self.hand_in().map_or(&[], |hand_in| &hand_in.entries)
    }

    fn is_foreign(&self) -> bool {
        matches!(self.content, Ok(None))
    }

    /// A path that does not exist may be a built-in name.
    fn is_task(&self) -> bool {
        !self.path.exists()
            || self.is_foreign()
                && matches!(FileKind::of_path(&self.path), FileKind::Scenario | FileKind::Record)
    }
}

/// Joins the files of each student, since the page saves each quiz apart from the Checks.
///
/// If two of a student's files have the same task, none are joined: which one counts is the teacher's choice.
pub fn join_by_student(files: Vec<StudentFile>) -> Vec<StudentFile> {
    let student_of = |file: &StudentFile| {
        file.hand_in().map(|hand_in| hand_in.student.to_lowercase()).filter(|name| !name.is_empty())
    };
    let mut groups: Vec<(Option<String>, Vec<StudentFile>)> = Vec::new();
    for file in files {
        let student = student_of(&file);
        match groups.iter().position(|(known, _)| known.is_some() && *known == student) {
            Some(index) => groups[index].1.push(file),
            None => groups.push((student, vec![file])),
        }
    }
    groups.into_iter().flat_map(|(_, group)| join(group)).collect()
}

fn join(mut files: Vec<StudentFile>) -> Vec<StudentFile> {
    let entries: Vec<HandInEntry> = files.iter().flat_map(StudentFile::entries).cloned().collect();
    let is_repeated = |(index, entry): (usize, &HandInEntry)| {
        let kind = discriminant(&entry.work);
        entries[..index].iter().any(|other| other.task == entry.task && discriminant(&other.work) == kind)
    };
    if files.len() == 1 || entries.iter().enumerate().any(is_repeated) {
        return files;
    }

    let name = files.iter().map(|file| file.name.as_str()).collect::<Vec<_>>().join(", ");
    let first = files.swap_remove(0);
    let student = first.hand_in().expect("only hand-ins have a student").student.clone();
    vec![StudentFile { path: first.path, name, content: Ok(Some(HandIn { student, entries })) }]
}

/// Returns true for the arguments `EXERCISE SESSION`: no folder, no hand-in and no quiz.
pub fn is_single_session(task: &Path, session: &Path) -> bool {
    let is_for_table = |path: &Path| match read(path) {
        Ok(Some(hand_in)) => {
            !hand_in.entries.iter().any(|entry| matches!(entry.work, StudentWork::Session(_)))
        }
        _ => matches!(FileKind::of_path(path), FileKind::Folder | FileKind::HandIn),
    };
    !is_for_table(task) && !is_for_table(session)
}

fn read(path: &Path) -> Result<Option<HandIn>, String> {
    let unreadable = |error: std::io::Error| format!("the file cannot be read: {error}");
    let metadata = path.metadata().map_err(unreadable)?;
    // Reading a pipe could block.
    if !metadata.is_file() {
        return Err("this is no regular file, and no folder that can be listed".to_owned());
    }

    let bytes = user_files::read_bytes(path, InputKind::HandIn).map_err(|error| error.to_string())?;
    // Unicode has two ways to write Å, and a name must give the same tasks with either.
    let normalized = |hand_in: HandIn| HandIn { student: hand_in.student.nfc().collect(), ..hand_in };
    match user_files::decode(&bytes) {
        Ok(text) => Ok(HandIn::read(&text)?.map(normalized)),
        // Students also upload documents and pictures.
        Err(_) if matches!(HandIn::read(&user_files::decode_lossy(&bytes)), Ok(None)) => Ok(None),
        Err(error) => Err(error.to_string()),
    }
}

/// Returns true for a file that only describes a cluster, for the `cluster_from` of other files.
fn is_shared_cluster(path: &Path) -> bool {
    let Ok(bytes) = user_files::read_bytes(path, InputKind::Scenario) else { return false };
    let text = user_files::decode_lossy(&bytes);
    let Ok(root) = scenario::tree::parse(&text) else { return false };
    let has = |key: &str| root.field(key).is_some();
    (has("cluster") || has("clusters")) && !has("steps") && !has("chapter")
}

/// Returns the files below a folder, sorted, or else the path itself. Links to folders are not followed.
fn files_in(path: &Path) -> Vec<PathBuf> {
    let Ok(entries) = path.read_dir() else { return vec![path.to_owned()] };
    let mut files = Vec::new();
    for entry in entries.flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.starts_with('.') || SYSTEM_FILES.contains(&name.as_str()) {
            continue;
        }
        match entry.file_type() {
            Ok(kind) if kind.is_dir() => files.extend(files_in(&entry.path())),
            _ => files.push(entry.path()),
        }
    }
    files.sort();
    files
}

fn identity(path: &Path) -> PathBuf {
    path.canonicalize().unwrap_or_else(|_| path.to_owned())
}

fn among_students(scenario: &Path) -> String {
    format!(
        "error: {}: found a scenario among the students' files\n  = help: name the students' folder in place of its files. If the scenario is your task, name it before that folder",
        scenario.display()
    )
}

fn nothing_to_mark(path: &Path) -> String {
    let help = match FileKind::of_path(path) {
        FileKind::Scenario => {
            format!("name the students' folder after it: highwater grade {} FOLDER", quote_path(path))
        }
        FileKind::Folder | FileKind::Unknown | FileKind::OtherJson => {
            "students save their file with \"Hand in\" in the course. Unpack any archive first".to_owned()
        }
        _ => purpose(path).unwrap_or_default(),
    };
    format!("error: {}: found no student's work\n  = help: {help}", path.display())
}
