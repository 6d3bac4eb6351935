//! `highwater learn`: opens the course, or writes it to one file.
//!
//! A course is a list of chapters, and a chapter is a scenario file. This command chooses the chapters, and tells
//! their author what a class would stumble over. It leaves the rest to `ui` and `page`.

mod chapters;
mod homework;
mod labels;
mod rehearsal;
mod room;
mod undrawn;

use std::path::{Path, PathBuf};

use account::Verdict;
use clap::Args;
use scenario::chapter::Tab;
use scenario::{ScenarioFile, Step, Verb};

pub(super) use self::chapters::covering;
use self::labels::SharedLabels;
use super::forecast::Forecast;
use super::groups::changes::Edits;
use super::groups::seeds::OneSeed;
use super::input::Input;
use super::page::{PageRuns, Recording};
use super::{files, out, page, ui};
use crate::write::{Kind, Output};

/// A browser stores a student's work under the page's address, so the port must never change. This one is clear of
/// Kafka's ports, of those that web frameworks favour, and of the ephemeral range.
const DEFAULT_PORT: u16 = 7092;

/// Options of `highwater learn`.
#[derive(Args, Debug)]
#[command(mut_arg("seed", |arg| arg.help(page::SEED_HELP).requires("html")))]
pub struct LearnArgs {
    /// Scenario files or built-in names, in the order of the course; a lab or an exercise stands for its chapter
    /// [default: the built-in course]
    #[arg(value_name = "CHAPTER")]
    pub chapters: Vec<PathBuf>,
    /// Write the course, with every answer's run, to one file that works offline
    #[arg(long, alias = "out", value_name = "FILE")]
    pub html: Option<PathBuf>,
    /// The WebAssembly simulator for that file, built by page/build-wasm [default: the embedded one, if any]
    #[arg(long, value_name = "FILE", requires = "html")]
    pub simulator: Option<PathBuf>,
    /// Omit the simulator: the file is smaller, but has only the tab Watch
    #[arg(long, requires = "html", conflicts_with = "simulator")]
    pub films_only: bool,
    /// Ask for the student's name before the first Check, and derive each Check's seed and numbers from it. Mark the
    /// files with `grade --personal`
    #[arg(long, conflicts_with = "films_only")]
    pub personal: bool,
    /// Leave the hints of the Checks out of the page
    #[arg(long)]
    pub no_hints: bool,
    /// Use the language and the labels of this file in all chapters
    #[arg(long, value_name = "FILE")]
    pub labels: Option<PathBuf>,
    /// Print the English labels, as a file to translate for --labels
    #[arg(long, exclusive = true)]
    pub print_labels: bool,
    /// The port on 127.0.0.1; 0 is any free one. The browser keeps the work of each port apart
    #[arg(long, default_value_t = DEFAULT_PORT, conflicts_with = "html")]
    pub port: u16,
    #[command(flatten)]
    pub seed: OneSeed,
}

/// Something in a valid chapter that will not reach the student as its author expects.
struct Warning {
    line: Option<usize>,
    text: String,
    help: String,
}

impl Warning {
    fn new(line: Option<usize>, text: impl Into<String>, help: impl Into<String>) -> Warning {
        Warning { line, text: text.into(), help: help.into() }
    }

    fn print(&self, chapter: &ScenarioFile) {
        let line = self.line.map_or(String::new(), |line| format!(":{line}"));
        out::eprintln(&format!(
            "warning: {}{line}: {}\n  = help: {}",
            chapter.path.display(),
            self.text,
            self.help
        ));
    }
}

pub fn learn(args: &LearnArgs) -> Result<u8, String> {
    if args.print_labels {
        out::plain(&labels::english_table());
        return Ok(0);
    }

    let course = load(args)?;
    if let Some(html) = &args.html {
        return write(html, &course, args);
    }

    let listener = ui::listen(
        args.port,
        "if `highwater learn` is running already, open the address that it has printed, or end it with ^C\n  \
         = help: or choose another port with --port, where the browser will not show the work done at this one",
    )?;
    for chapter in course.iter().filter(|chapter| needs_review(chapter)) {
        let recordings = page::record_films(chapter, &PageRuns::default())?;
        review(chapter, &recordings, args.seed)?;
        page::print_failures(&recordings);
    }
    let view = match &args.chapters[..] {
        [name] if chapters::is_challenge(name) => format!("&lab={}&tab=check", course[0].file.name),
        _ => String::new(),
    };
    ui::serve(&course, &Edits::default(), args.seed, listener, &view).map(|()| 0)
}

fn load(args: &LearnArgs) -> Result<Vec<Input>, String> {
    let shared = args.labels.as_deref().map(SharedLabels::load).transpose()?;
    let mut course = ui::load_all("learn", &chapters::choose(&args.chapters))?;

    for Input { file, .. } in &mut course {
        check_has_a_tab(file)?;
        let names =
            file.field("labels").map_or(Ok(()), labels::check).and_then(|()| chapters::check_labs(file));
        names.map_err(|error| file.invalid(error).to_string())?;
        if let Some(shared) = &shared {
            *file = shared.added_to(file)?;
        }
        if args.personal {
            *file = homework::made_personal(file)?;
        }
        if args.no_hints {
            *file = homework::without_hints(file)?;
        }
    }

    // With a shared table, every chapter would repeat this warning.
    let mut warned = Vec::new();
    for Input { file, .. } in &course {
        if let Some(warning) = labels::untranslated(file).filter(|warning| !warned.contains(&warning.text)) {
            warning.print(file);
            warned.push(warning.text);
        }
    }
    Ok(course)
}

fn check_has_a_tab(file: &ScenarioFile) -> Result<(), String> {
    let tabs = file.chapter();
    let has_try = file.field("chapter").is_some() && !tabs.omits_try;
    if has_try || tabs.typing.is_some() || tabs.has_check() || has_watch(file) {
        return Ok(());
    }
    Err(format!(
        "error: {}: this scenario has no \"show\" step, so it is no lesson\n  \
         = help: add {{ \"show\": \"A headline\" }} to its steps, or a tab to its \"chapter\", or open it with `highwater ui`",
        file.path.display()
    ))
}

pub(super) fn has_watch(file: &ScenarioFile) -> bool {
    fn is_stop(step: &Step) -> bool {
        matches!(step.verb, Verb::Show(_))
            || step.verb.as_repeat().is_some_and(|it| it.steps.iter().any(is_stop))
    }
    file.variant(None).is_ok_and(|scenario| scenario.steps.iter().any(is_stop))
}

/// A test reviews the built-in chapters, so nobody else has to wait for that.
fn needs_review(chapter: &Input) -> bool {
    chapter.argument.exists()
}

/// Prints the warnings of a chapter, and the errors of its Type and Check. Returns the number of errors.
fn review(chapter: &Input, recordings: &[Recording], seed: OneSeed) -> Result<usize, String> {
    let file = &chapter.file;
    let seed = seed.given.or(chapter.seed()).unwrap_or(page::DEFAULT_SEED);

    let mut warnings = Vec::from_iter(recordings.iter().find_map(|recording| room::warning(&recording.film)));
    if has_watch(file) {
        for answer in [None].into_iter().chain(file.answers().map(Some)) {
            warnings.extend(undrawn::warnings(file, &chapter.scenario(answer, &[])?));
        }
    }

    for start in [Tab::Type, Tab::Check].into_iter().filter_map(|tab| file.start_of(tab)) {
        Forecast::new(true).runs(&start.scenario, seed, 1).admit_serial()?;
        let of_tab = |text: &String| Warning::new(None, text.as_str(), "check the tabs in \"chapter\"");
        warnings.extend(start.scenario.warnings.iter().map(of_tab));
    }
    let mut errors = Vec::new();
    match rehearsal::type_prompts(file, seed) {
        Ok(more) => warnings.extend(more),
        Err(error) => errors.push(error),
    }
    match rehearsal::leave_task_untouched(file, seed) {
        Ok(warning) => warnings.extend(warning),
        Err(error) => errors.push(error),
    }
    match homework::rehearse_choices(file, seed) {
        Ok(more) => warnings.extend(more),
        Err(error) => errors.push(error),
    }

    // The answers share the steps before the question, and so their warnings.
    for (index, warning) in warnings.iter().enumerate() {
        if warnings[..index].iter().all(|earlier| earlier.text != warning.text) {
            warning.print(file);
        }
    }
    errors.iter().for_each(|error| out::eprintln(error));
    Ok(errors.len())
}

/// Returns the exit code. A chapter that has failed is written too, so that its author can look at it.
fn write(html: &Path, course: &[Input], args: &LearnArgs) -> Result<u8, String> {
    let reads = args.chapters.iter().chain(&args.simulator).chain(&args.labels);
    files::check(
        &Vec::from_iter(reads.map(PathBuf::as_path)),
        &[("--html", args.html.as_ref(), Kind::Page)],
    )?;
    let module = args.simulator.as_deref().map(page::read_simulator).transpose()?;
    let simulator = module.as_deref().or(::page::SIMULATOR).filter(|_| !args.films_only);

    let mut recordings: Vec<Recording> = Vec::new();
    let mut has_failed_tab = false;
    for chapter in course {
        let own = page::record_films(chapter, &PageRuns { seed: args.seed, ..PageRuns::default() })?;
        if needs_review(chapter) {
            has_failed_tab |= review(chapter, &own, args.seed)? > 0;
        }
        recordings.extend(own);
    }
    let films: Vec<&str> = recordings.iter().map(|recording| recording.film.as_str()).collect();
    let page = ::page::page(&films, simulator);

    Output::new(html, Kind::Page).write(&page)?;
    out::plain(&format!("{}: {} kB. Open it in a browser.\n", html.display(), page.len() / 1000));
    if simulator.is_none() && !args.films_only {
        page::print_missing_simulator("The file has only the tab Watch, and lacks Try, Type and Check");
    }
    for chapter in course.iter().filter(|chapter| simulator.is_none() && !has_watch(&chapter.file)) {
        out::plain(&format!("{} has no Watch, so the file does not show it.\n", chapter.file.name));
    }

    page::print_failures(&recordings);
    let verdicts = recordings.iter().map(|recording| recording.verdict);
    let of_tabs = if has_failed_tab { Verdict::Expectation } else { Verdict::Pass };
    Ok(Verdict::of(verdicts.chain([of_tabs])).exit_code())
}
