//! `highwater page`: writes scenarios to a single HTML file that can be shared and opened offline.

use std::path::{Path, PathBuf};

use clap::Args;

use super::{files, film, load, out};
use reports::Verdict;
use scenario::ScenarioFile;
use scenario::text::{quote_argument, quote_path};
use sim::runner::{self, RunOptions};
use wire::{Codecs, Compression};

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
    /// Scenario files, names of built-in scenarios, or films that `run --film` wrote [default: all labs, or
    /// eight without the simulator]
    pub scenarios: Vec<PathBuf>,
    /// The file to write
    #[arg(long, value_name = "FILE", default_value = "highwater.html")]
    pub out: PathBuf,
    /// The seed of all runs
    #[arg(long, default_value_t = 7)]
    pub seed: u64,
    /// The WebAssembly simulator built by page/build-wasm [default: the embedded one, if any]
    #[arg(long, value_name = "FILE")]
    pub simulator: Option<PathBuf>,
    /// Omit the simulator: the page is smaller and shows the runs, but cannot modify them
    #[arg(long, conflicts_with = "simulator")]
    pub films_only: bool,
    #[command(flatten)]
    pub programs: super::programs::Permission,
}

/// Runs the scenarios and writes the page.
pub fn page(args: &PageArgs) -> Result<u8, String> {
    let page = build_page(args)?;
    film::save(&args.out, page.as_bytes())?;
    out::plain(&format!("{}: {} kB. Open it in a browser.\n", args.out.display(), page.len() / 1000));
    if !args.films_only && args.simulator.is_none() && ::page::SIMULATOR.is_none() {
        out::plain(
            "The page shows the runs but cannot modify them, because this binary was built without the simulator. \
                     Build it with page/build-wasm and pass it with --simulator, or use `highwater ui`, which needs neither.\n",
        );
    }
    Ok(0)
}

fn build_page(args: &PageArgs) -> Result<String, String> {
    let labs = LABS.map(PathBuf::from);
    let scenarios = if args.scenarios.is_empty() { &labs[..] } else { &args.scenarios };
    let reads = scenarios.iter().chain(&args.simulator).map(PathBuf::as_path).collect::<Vec<_>>();
    files::check(&reads, &[("--out", Some(&args.out))])?;
    let module = args.simulator.as_deref().map(read_simulator).transpose()?;
    let simulator = module.as_deref().or(::page::SIMULATOR).filter(|_| !args.films_only);
    // The simulator takes most of the page's 5 MB. It has all labs, and runs the others when they are chosen.
    let scenarios = if args.scenarios.is_empty() && simulator.is_some() { &labs[..1] } else { scenarios };

    let mut films = Vec::new();
    for path in scenarios {
        match read_film(path) {
            Some(film) => films.push(film?),
            None => {
                let recordings = record_films(path, &args.programs.grant(load(path)?), args.seed)?;
                films.extend(recordings.into_iter().map(|recording| recording.film));
            }
        }
    }
    let films: Vec<&str> = films.iter().map(String::as_str).collect();
    Ok(::page::page(&films, simulator))
}

pub(super) fn read_simulator(path: &Path) -> Result<Vec<u8>, String> {
    std::fs::read(path).map_err(|error| {
        format!("error: --simulator {}: {error}\n  = help: build it with page/build-wasm", path.display())
    })
}

/// Returns the film in a file, with its sentences even if an earlier build wrote it. `None` if the file is no film.
fn read_film(path: &Path) -> Option<Result<String, String>> {
    const GZIP: &[u8] = b"\x1f\x8b";
    const MAX_BYTES: usize = 1 << 30;
    let fail = |error: &dyn std::fmt::Display| format!("error: {}: {error}", path.display());
    // A pipe can be read only once, and is left to the loader of scenarios.
    let mut bytes = std::fs::read(Some(path).filter(|path| path.is_file())?).ok()?;
    if bytes.starts_with(GZIP) {
        match codecs::StdCodecs.decompress(Compression::Gzip, &bytes, MAX_BYTES) {
            Ok(plain) => bytes = plain,
            Err(error) => return Some(Err(fail(&error))),
        }
    }
    let text = String::from_utf8(bytes).ok()?;
    let is_film = text.trim_start().strip_prefix('{')?.trim_start().starts_with("\"film\"");
    is_film.then(|| story::add_to(text).map_err(|error| fail(&error)))
}

pub(super) struct Recording {
    pub film: String,
    pub verdict: Verdict,
    /// The command that repeats the run.
    pub reproduce: String,
}

/// Returns the film of a scenario. That of a lesson is followed by the film of each answer.
pub(super) fn record_films(path: &Path, file: &ScenarioFile, seed: u64) -> Result<Vec<Recording>, String> {
    let variants = std::iter::once(None).chain(file.answers().map(Some));
    variants.map(|variant| record_film(path, file, variant, seed)).collect()
}

/// Runs a scenario and returns its film, including explanations of any violations.
fn record_film(
    path: &Path,
    file: &ScenarioFile,
    variant: Option<&str>,
    seed: u64,
) -> Result<Recording, String> {
    let scenario = file.variant(variant).map_err(|error| error.to_string())?;
    let variant = variant.map_or(String::new(), |name| format!(" --variant {}", quote_argument(name)));
    let reproduce =
        format!("highwater run {} --seed {seed}{variant}{}", quote_path(path), scenario.allow_flag());

    let options = RunOptions { film: true, reproduce, ..RunOptions::of_seed(seed) };
    let run_error = |error: runner::RunError| format!("error: {}: {error}", path.display());
    let mut outcome = runner::run(&scenario, &options).map_err(run_error)?;
    search::investigate(&scenario, &options, &mut outcome, search::Effort::Causes).map_err(run_error)?;

    let film = film::text(&scenario, &file.text, &[], &outcome)?;
    Ok(Recording { film, verdict: outcome.report.verdict, reproduce: options.reproduce })
}
