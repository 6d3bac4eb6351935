//! `highwater compare`: runs a scenario on Highwater's core and on releases of Apache Kafka, and prints what differs.

use std::fmt::Write;
use std::path::PathBuf;
use std::sync::Arc;

use ::apache::compare::{self, Comparison, Options};
use ::apache::release::Source;
use clap::{ArgGroup, Args};
use scenario::{Scenario, ScenarioFile};
use search::sweep::pool;
use sim::runner::RunOptions;
use sim::runner::handle::Handle;
use world::ObservedNodes;

use super::changes::{SET_HELP, warn_of_overrides};
use super::programs::Permission;
use super::{INTERRUPTED, apache, files, json, load, out, wait};

/// The exit code if anything differs.
const DIFFERS: u8 = 1;

/// Options of `highwater compare`.
#[derive(Args, Debug)]
#[command(group = ArgGroup::new("releases").required(true).multiple(true))]
pub struct CompareArgs {
    /// A scenario file or the name of a built-in scenario
    scenario: PathBuf,
    /// Compare with the Apache Kafka that is installed in DIR; may be repeated
    #[arg(long, value_name = "DIR", group = "releases")]
    kafka_home: Vec<PathBuf>,
    /// Compare with this version of Apache Kafka, which Maven fetches once; may be repeated
    #[arg(long, value_name = "VERSION", group = "releases")]
    kafka: Vec<String>,
    /// The seed of Kafka's runs, and the first of Highwater's
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// The most seeds of Highwater's core in which to look for Kafka's outcome
    #[arg(long, value_name = "N", default_value_t = 200, value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    core_seeds: u64,
    /// Compare this variant of the scenario
    #[arg(long)]
    variant: Option<String>,
    #[arg(long = "set", value_name = "KEY=VALUE", help = SET_HELP)]
    overrides: Vec<String>,
    #[command(flatten)]
    programs: Permission,
    /// Write the scenario as it was compared, with fixed replicas and faults, for `highwater run`
    #[arg(long, value_name = "FILE")]
    save: Option<PathBuf>,
    /// The number of runs at once [default: one for each core]
    #[arg(long, value_name = "N", default_value_t = 0, hide_default_value = true)]
    jobs: usize,
    /// Print only a JSON document
    #[arg(long)]
    json: bool,
}

pub fn compare(args: &CompareArgs) -> Result<u8, String> {
    let file = args.programs.grant(load(&args.scenario)?);
    files::check(&[args.scenario.as_path()], &[("--save", args.save.as_ref())])?;
    warn_of_overrides(&super::apply(&file, args.variant.as_deref(), &args.overrides)?);
    let handle = Arc::new(Handle::default());
    let first_run = RunOptions { handle: Some(handle.clone()), ..RunOptions::of_seed(args.seed) };
    let fix = || compare::fix(&file, args.variant.as_deref(), &args.overrides, &first_run);
    let fixed = wait::for_run(&handle, args.json, fix).map_err(|error| error.to_string())?;
    let homes = args.kafka_home.iter().cloned().map(Source::Home);
    let sources: Vec<Source> = homes.chain(args.kafka.iter().cloned().map(Source::Maven)).collect();
    let mut releases = Vec::new();
    for source in &sources {
        let nodes = match apache::load(source) {
            Ok(release) => release.nodes(),
            Err((INTERRUPTED, _)) => return Ok(INTERRUPTED),
            Err((_, error)) => return Err(error),
        };
        check(&file, &fixed.file, &nodes)?;
        releases.push(nodes);
    }
    if let Some(path) = &args.save {
        super::write::scenario(path, &fixed.file.text)
            .map_err(|error| format!("error: {} cannot be written: {error}", path.display()))?;
    }
    let threads = pool::threads(args.jobs).map_err(|error| format!("error: {error}"))?;
    let options = Options { seed: args.seed, max_seeds: args.core_seeds, handle: handle.clone() };
    let result = wait::for_run(&handle, args.json, || {
        threads.install(|| compare::compare(&fixed, &releases, &options))
    });
    let Some(comparison) = result.map_err(|error| format!("error: {error}"))? else { return Ok(INTERRUPTED) };
    match args.json {
        true => out::json(&json::to_line(&comparison)),
        false => out::plain(&render(&comparison)),
    }
    Ok(if comparison.differences.is_empty() { 0 } else { DIFFERS })
}

/// Checks the fixed scenario. The error points into the user's file, unless it is about a fault that chaos has drawn.
fn check(original: &ScenarioFile, fixed: &ScenarioFile, nodes: &ObservedNodes) -> Result<(), String> {
    let check = |file: &ScenarioFile| {
        let scenario = file.variant(None).map_err(|error| error.to_string())?;
        let scenario = Scenario { observed_nodes: Some(nodes.clone()), ..scenario };
        apache::check(&scenario, file).map_err(|error| error.to_string())
    };
    let Err(in_fixed) = check(fixed) else { return Ok(()) };
    match check(original) {
        Err(in_original) if in_original.lines().next() == in_fixed.lines().next() => Err(in_original),
        _ => Err(format!(
            "{in_fixed}\n  = note: these lines are those of the scenario after its variant, --set and chaos were applied"
        )),
    }
}

fn render(comparison: &Comparison) -> String {
    let Comparison { scenario, seed, core_seeds, core, releases, differences, not_compared } = comparison;
    let name = |version: &str| format!("Kafka {version}");
    let width =
        releases.iter().map(|release| name(&release.version).len()).fold("Highwater".len(), usize::max);
    let mut text = format!("{scenario}, seed {seed}\n");
    let runs = releases.iter().map(|release| (name(&release.version), &release.run));
    for (name, run) in [("Highwater".to_owned(), core)].into_iter().chain(runs) {
        let _ = writeln!(text, "  {name:width$}  {}: {}", run.verdict, run.summary);
    }
    for difference in differences {
        let _ = writeln!(text, "\n{}\n  {:width$}  {}", difference.subject, "Highwater", difference.core);
        for observed in &difference.releases {
            let mark = if observed.differs { '!' } else { ' ' };
            let _ = writeln!(text, "{mark} {:width$}  {}", name(&observed.version), observed.value);
        }
    }
    let _ = writeln!(text, "\nNot compared: {}.", not_compared.join(", "));
    let seeds = if *core_seeds == 1 { "1 seed".to_owned() } else { format!("{core_seeds} seeds") };
    for release in releases {
        let result = match release.differences {
            0 => "SAME".to_owned(),
            1 => "DIFFERS in 1 outcome".to_owned(),
            count => format!("DIFFERS in {count} outcomes"),
        };
        let _ = writeln!(text, "{}: {result} (against {seeds} of Highwater)", name(&release.version));
    }
    text
}
