//! `highwater learn`: opens the course, or writes it to one file.
//!
//! A course is a list of scenarios with `show` steps, which the page draws as lessons. So this command only chooses
//! the scenarios, and leaves the rest to `ui` and `page`.

use std::path::{Path, PathBuf};

use clap::Args;
use reports::Verdict;
use scenario::{ScenarioFile, Verb};

use super::groups::changes::Edits;
use super::groups::seeds::OneSeed;
use super::input::Input;
use super::page::PageRuns;
use super::{files, film, out, page, ui};
use crate::builtin;

/// The folders of the built-in course, in its order.
const COURSE: [&str; 2] = ["lessons", "challenges"];

/// Options of `highwater learn`.
#[derive(Args, Debug)]
#[command(mut_arg("seed", |arg| arg.help(page::SEED_HELP).requires("html")))]
pub struct LearnArgs {
    /// Scenario files or names of built-in lessons, in the order of the course [default: the built-in course]
    #[arg(value_name = "LESSON")]
    pub lessons: Vec<PathBuf>,
    /// Write the course, with every answer's run, to one file that works offline
    #[arg(long, alias = "out", value_name = "FILE")]
    pub html: Option<PathBuf>,
    /// Add this WebAssembly simulator of page/build-wasm to that file, so that "Break" works in it
    #[arg(long, value_name = "FILE", requires = "html")]
    pub simulator: Option<PathBuf>,
    /// The port on 127.0.0.1; 0 is any free one
    #[arg(long, default_value_t = 0, conflicts_with = "html")]
    pub port: u16,
    #[command(flatten)]
    pub seed: OneSeed,
}

pub fn learn(args: &LearnArgs) -> Result<u8, String> {
    let paths = if args.lessons.is_empty() { built_in_course() } else { args.lessons.clone() };
    let lessons = ui::load_all("learn", &paths)?;
    lessons.iter().try_for_each(|lesson| check_has_stops(&lesson.file))?;

    match &args.html {
        Some(html) => write(html, &paths, &lessons, args),
        None => ui::serve(&lessons, &Edits::default(), args.seed, args.port).map(|()| 0),
    }
}

fn built_in_course() -> Vec<PathBuf> {
    let all = builtin::all();
    let in_folder = |wanted: &'static str| all.iter().filter(move |(folder, ..)| folder == wanted);
    COURSE.into_iter().flat_map(in_folder).map(|(_, name, _)| PathBuf::from(name)).collect()
}

fn check_has_stops(lesson: &ScenarioFile) -> Result<(), String> {
    let scenario = lesson.variant(None).map_err(|error| error.to_string())?;
    if scenario.steps.iter().any(|step| matches!(step.verb, Verb::Show(_))) {
        return Ok(());
    }
    Err(format!(
        "error: {}: this scenario has no \"show\" step, so it is no lesson\n  \
         = help: add {{ \"show\": \"A headline\" }} to its steps, or open it with `highwater ui`",
        lesson.path.display()
    ))
}

/// Returns the exit code. A run that has failed is written too, so that its author can look at it.
fn write(html: &Path, paths: &[PathBuf], lessons: &[Input], args: &LearnArgs) -> Result<u8, String> {
    let reads: Vec<&Path> = paths.iter().chain(&args.simulator).map(PathBuf::as_path).collect();
    files::check(&reads, &[("--html", args.html.as_ref())])?;
    let simulator = args.simulator.as_deref().map(page::read_simulator).transpose()?;

    let runs = PageRuns { seed: args.seed, ..PageRuns::default() };
    let mut recordings = Vec::new();
    for lesson in lessons {
        recordings.extend(page::record_films(lesson, &runs)?);
    }
    let films: Vec<&str> = recordings.iter().map(|recording| recording.film.as_str()).collect();
    let page = ::page::page(&films, simulator.as_deref());

    film::save(html, page.as_bytes())?;
    out::plain(&format!("{}: {} kB. Open it in a browser.\n", html.display(), page.len() / 1000));

    recordings.retain(|recording| recording.verdict != Verdict::Pass);
    page::print_failures(&recordings);
    Ok(recordings.first().map_or(0, |failed| failed.verdict.exit_code()))
}
