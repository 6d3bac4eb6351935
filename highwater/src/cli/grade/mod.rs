//! `highwater grade`: marks the files of a class in a table, or one saved session goal by goal.

mod files;
mod marks;
mod personal;
mod table;
mod tasks;
mod timeout;

use std::path::{Path, PathBuf};

use account::Verdict;
use clap::Args;
use rayon::prelude::*;

use super::forecast::Forecast;
use super::input::Input;
use super::out;
use crate::write::{Kind, Output};
use files::ClassFiles;
use marks::MarkedFile;
use tasks::TeacherTasks;

/// Options of `highwater grade`.
#[derive(Args, Debug)]
pub struct GradeArgs {
    /// The students' files, or a folder of them. Before them, name the tasks that you have assigned: chapters, a folder
    /// of chapters, labs, or an exercise such as `exercise-4`. If you name none, the whole course is assigned
    #[arg(required = true, value_name = "PATH")]
    pub paths: Vec<PathBuf>,
    /// Write the marks as CSV, with a row for each student; `-` prints them in place of the table
    #[arg(long, value_name = "FILE")]
    pub csv: Option<PathBuf>,
    /// The seed of a single saved session [default: the seed of the session]
    #[arg(long, conflicts_with = "csv")]
    pub seed: Option<u64>,
    /// Mark every task with the seed and the choices of the name in the file, whatever else the file says. Use it for a
    /// course that you have handed out with `learn --personal`
    #[arg(long, conflicts_with = "seed")]
    pub personal: bool,
}

/// Returns 0 if every assigned task is solved in every file, and 1 otherwise.
pub fn grade(args: &GradeArgs) -> Result<u8, String> {
    let is_for_class = args.csv.is_some() || args.personal;
    match &args.paths[..] {
        [task, session] if args.seed.is_some() || !is_for_class && files::is_single_session(task, session) => {
            grade_session(task, session, args.seed)
        }
        _ if args.seed.is_some() => {
            Err("error: --seed applies to one exercise and one saved session\n  = help: remove --seed: each student's file has its own".to_owned())
        }
        _ => grade_class(args),
    }
}

/// Prints which goals were reached.
fn grade_session(task: &Path, path: &Path, seed: Option<u64>) -> Result<u8, String> {
    let task = tasks::load(task)?;
    let input = Input::plain(path)?;
    let session = tasks::without_programs(&input)?;
    let seed = seed.or(input.seed()).ok_or_else(|| {
        let file = path.display();
        format!("error: {file} does not record its seed\n  = help: add --seed with the seed that the shell printed")
    })?;
    Forecast::default().runs(&input.scenario(None, &[])?, seed, 1).admit_serial()?;

    let grade =
        shell::grade::grade_saved(&task, &session, seed).map_err(|error| format!("error: {error}"))?;
    out::plain(&grade.report(&task.name));
    Ok(verdict(grade.is_solved()).exit_code())
}

fn grade_class(args: &GradeArgs) -> Result<u8, String> {
    let csv = args.csv.as_ref();
    let ClassFiles { tasks, students } = ClassFiles::find(&args.paths, csv.map(PathBuf::as_path))?;
    let task_paths = tasks.iter().map(|task| task.path.as_path());
    let inputs: Vec<&Path> = task_paths.chain(students.iter().map(|file| file.path.as_path())).collect();
    super::files::check(&inputs, &[("--csv", csv, Kind::Marks)])?;
    let mut tasks = TeacherTasks::load(&tasks)?;
    tasks.are_personal = args.personal;

    let file_count = students.len();
    let students = files::join_by_student(students);
    // These threads wait for the searches of designs, which run in the global pool.
    let pool = search::sweep::pool::threads(0).map_err(|error| format!("error: {error}"))?;
    let mut marked: Vec<MarkedFile> =
        pool.install(|| students.par_iter().map(|file| marks::mark_file(file, &tasks)).collect());
    marks::note_duplicates(&mut marked, &students);
    personal::note_mixed_class(&mut marked, &students, &tasks);
    marked.sort_by_cached_key(|file| (file.student.is_empty(), file.student.to_lowercase()));

    match csv {
        Some(path) if path == Path::new("-") => out::transcript(&table::csv(&marked, &tasks.assignment)),
        Some(path) => {
            out::plain(&table::text(&marked, file_count));
            Output::new(path, Kind::Marks).write(table::csv(&marked, &tasks.assignment))?;
        }
        None => out::plain(&table::text(&marked, file_count)),
    }
    Ok(Verdict::of(marked.iter().map(|file| verdict(file.is_solved()))).exit_code())
}

fn verdict(is_solved: bool) -> Verdict {
    if is_solved { Verdict::Pass } else { Verdict::Expectation }
}
