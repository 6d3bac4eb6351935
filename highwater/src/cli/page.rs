//! `highwater page`: writes scenarios to a single HTML file that can be shared and opened offline.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

use clap::Args;
use flate2::bufread::MultiGzDecoder;

use super::forecast::Forecast;
use super::groups::changes::{Changes, warn_of_overrides};
use super::groups::nodes::KafkaArgs;
use super::groups::seeds::OneSeed;
use super::input::{FileKind, Input};
use super::replay::Repetition;
use super::{apache, files, film, out};
use crate::write::{Kind, Output};
use account::Verdict;
use scenario::text::quote_path;
use sim::runner::{self, Setup};
use user_files::{InputKind, ReadError};

/// The seed of a page's runs, which is also the page's own default.
pub(super) const DEFAULT_SEED: u64 = 7;
pub(super) const SEED_HELP: &str =
    "The seed [default: that of a record, session or saved failure, or else 7]";

pub(super) const NO_SCENARIO: &str = "error: these options change a scenario, but none is given\n  = help: add a file or a name, such as kill-broker-1";

const DEFAULT_FILE: &str = "highwater.html";

/// The labs that are included by default.
const LABS: [&str; 8] = [
    "kill-broker-1",
    "min-isr",
    "acks-1-loses",
    "unclean-election",
    "power-loss",
    "consumer-group-of-two",
    "transaction-torn",
    "quorum-of-three",
];

/// Options of `highwater page`.
#[derive(Args, Debug)]
pub struct PageArgs {
    /// Scenario files, built-in names, records, or films that `run --film` wrote [default: all labs, or
    /// eight without the simulator]
    pub scenarios: Vec<PathBuf>,
    /// The file to write [default: highwater.html, or highwater-2.html if that is taken]
    #[arg(long, visible_alias = "html", value_name = "FILE")]
    pub out: Option<PathBuf>,
    /// The WebAssembly simulator built by page/build-wasm [default: the embedded one, if any]
    #[arg(long, value_name = "FILE")]
    pub simulator: Option<PathBuf>,
    /// Omit the simulator: the page is smaller and shows the runs, but cannot modify them
    #[arg(long, conflicts_with = "simulator")]
    pub films_only: bool,
    #[command(flatten)]
    pub runs: PageRuns,
}

/// The options that say how the scenarios of a page are run.
#[derive(Args, Debug, Default)]
#[command(mut_arg("seed", |arg| arg.help(SEED_HELP)))]
pub struct PageRuns {
    #[command(flatten)]
    pub changes: Changes,
    #[command(flatten)]
    pub seed: OneSeed,
    #[command(flatten)]
    pub kafka: KafkaArgs,
}

/// Runs the scenarios and writes the page, also of runs that have failed.
pub fn page(args: &PageArgs) -> Result<u8, String> {
    let (page, verdict) = build_page(args)?;
    let path = match &args.out {
        Some(path) => {
            Output::new(path, Kind::Page).write(&page)?;
            path.clone()
        }
        None => Output::new(DEFAULT_FILE, Kind::UnnamedPage).write_numbered(&page)?,
    };

    out::plain(&format!("{}: {} kB. Open it in a browser.\n", path.display(), page.len() / 1000));
    if !args.films_only && args.simulator.is_none() && ::page::SIMULATOR.is_none() {
        print_missing_simulator("The page shows the runs but cannot modify them");
    }
    Ok(verdict.exit_code())
}

/// Prints what a file lacks because this binary has no simulator, and the command that adds one.
pub(super) fn print_missing_simulator(consequence: &str) {
    out::plain(&format!(
        "{consequence},\nbecause this binary was built without the simulator.\n\
         To add it, run this in a clone of Highwater, and write the file again:\n  {}\n",
        ::page::ADD_SIMULATOR
    ));
}

/// Also returns the worst verdict of the runs that were made for the page.
fn build_page(args: &PageArgs) -> Result<(String, Verdict), String> {
    let PageRuns { changes, kafka, .. } = &args.runs;
    let has_changes = !changes.edits.is_empty() || changes.fail_on_loss || kafka.source().is_some();
    if has_changes && args.scenarios.is_empty() {
        return Err(NO_SCENARIO.to_owned());
    }

    let labs = LABS.map(PathBuf::from);
    let scenarios = if args.scenarios.is_empty() { &labs[..] } else { &args.scenarios };
    let reads = scenarios.iter().chain(&args.simulator).map(PathBuf::as_path).collect::<Vec<_>>();
    files::check(&reads, &[("--out", args.out.as_ref(), Kind::Page)])?;
    let module = args.simulator.as_deref().map(read_simulator).transpose()?;
    let simulator = module.as_deref().or(::page::SIMULATOR).filter(|_| !args.films_only);
    // The simulator takes most of the page's 5 MB. It has all labs, and runs the others when they are chosen.
    let scenarios = if args.scenarios.is_empty() && simulator.is_some() { &labs[..1] } else { scenarios };

    let mut films = Vec::new();
    let mut verdicts = Vec::new();
    for path in scenarios {
        match read_film(path) {
            Some(Ok(_)) if has_changes => {
                let help = "give its scenario instead, or leave out the options that change a run";
                return Err(format!(
                    "error: {} is a film, which is not run again\n  = help: {help}",
                    path.display()
                ));
            }
            Some(film) => {
                films.push(film?);
                // A film is only shown. The command that wrote it has given its verdict.
                verdicts.push(Verdict::Pass);
                if args.runs.seed.given.is_some() {
                    let path = path.display();
                    out::eprintln(&format!(
                        "warning: --seed does not apply to {path}, since a film is not run again"
                    ));
                }
            }
            None => {
                let input = kafka
                    .load_input(path, changes.programs, &changes.edits.overrides)
                    .map_err(|error| error.message)?;
                let recordings = record_films(&input, &args.runs)?;
                print_failures(&recordings);
                verdicts.extend(recordings.iter().map(|recording| recording.verdict));
                films.extend(recordings.into_iter().map(|recording| recording.film));
            }
        }
    }
    let films: Vec<&str> = films.iter().map(String::as_str).collect();
    Ok((::page::page(&films, simulator), Verdict::of(verdicts)))
}

pub(super) fn read_simulator(path: &Path) -> Result<Vec<u8>, String> {
    user_files::read_bytes(path, InputKind::Simulator).map_err(|error| {
        format!("error: --simulator {}: {error}\n  = help: build it with page/build-wasm", path.display())
    })
}

/// Returns the film in a file, with its sentences even if an earlier build wrote it. `None` if the file is no film.
fn read_film(path: &Path) -> Option<Result<String, String>> {
    // A pipe has no kind, and is left to the loader of scenarios.
    (FileKind::of_path(path) == FileKind::Film).then(|| {
        let text = film_text(path).map_err(|error| format!("error: {}", error.in_file(path.display())))?;
        story::add_to(text).map_err(|error| format!("error: {}: {error}", path.display()))
    })
}

fn film_text(path: &Path) -> Result<String, ReadError> {
    const GZIP: &[u8] = b"\x1f\x8b";
    let open = || File::open(path).map(BufReader::new);
    if !open()?.fill_buf()?.starts_with(GZIP) {
        return user_files::read(path, InputKind::Film);
    }

    // A small file can expand beyond the limit. Measuring it first takes no memory.
    let limit = InputKind::Film.limit() as u64;
    if io::copy(&mut MultiGzDecoder::new(open()?).take(limit + 1), &mut io::sink())? > limit {
        return Err(ReadError::TooLarge(InputKind::Film));
    }
    Ok(user_files::decode(user_files::read_stream(MultiGzDecoder::new(open()?), InputKind::Film)?)?)
}

pub(super) struct Recording {
    pub film: String,
    pub verdict: Verdict,
    /// The command that repeats the run.
    pub reproduce: String,
}

/// Prints the verdict and the command of each run that has failed.
pub(super) fn print_failures(recordings: &[Recording]) {
    for failed in recordings.iter().filter(|recording| recording.verdict != Verdict::Pass) {
        out::plain(&format!("{}  {}\n", failed.verdict.label(), failed.reproduce));
    }
}

/// Returns the film of a scenario. That of a lesson is followed by the film of each answer, unless a variant is chosen.
pub(super) fn record_films(input: &Input, runs: &PageRuns) -> Result<Vec<Recording>, String> {
    let mut recordings = vec![record_film(input, &runs.changes, runs)?];
    if input.variant(runs.changes.edits.variant.as_deref()).is_none() {
        for answer in input.file.answers() {
            let mut changes = runs.changes.clone();
            changes.edits.variant = Some(answer.to_owned());
            recordings.push(record_film(input, &changes, runs)?);
        }
    }
    Ok(recordings)
}

/// Runs a scenario and returns its film, including explanations of any violations.
fn record_film(input: &Input, changes: &Changes, runs: &PageRuns) -> Result<Recording, String> {
    let Input { argument: path, file, addons, .. } = input;
    let (scenario, overrides) = changes.apply_to(input)?;
    apache::check(&scenario, addons, file).map_err(|error| error.message)?;
    if !changes.edits.overrides.is_empty() {
        warn_of_overrides(&scenario);
    }

    let seed = runs.seed.given.or(input.seed()).unwrap_or(DEFAULT_SEED);
    Forecast::new(true).on(addons).runs(&scenario, seed, 1).admit_serial()?;
    let arguments = changes.arguments(&scenario) + &runs.kafka.arguments();
    let reproduce = format!("highwater run {} --seed {seed}{arguments}", quote_path(path));

    let options = Setup { reproduce, ..Setup::new(seed, addons).filmed() };
    let run_error = |error: runner::RunError| format!("error: {}: {error}", path.display());
    let mut outcome = runner::run(&scenario, &options).map_err(run_error)?;
    Repetition::of(input, &scenario, &overrides, seed).judge(
        input,
        &scenario,
        &runs.kafka.arguments(),
        &mut outcome,
    );
    search::investigate(&scenario, &options, &mut outcome, search::Effort::Budgeted).map_err(run_error)?;

    let film = film::text(&scenario, &file.text, &overrides, &outcome)?;
    Ok(Recording { film, verdict: outcome.report.verdict, reproduce: options.reproduce })
}
