//! `highwater matrix`: measures the cost and benefit of durability settings over many seeds.

mod show;

use std::ops::ControlFlow;
use std::path::PathBuf;
use std::sync::Arc;

use account::Verdict;
use clap::{Args, ValueEnum};
use scenario::{ClientKind, Scenario, ScenarioFile};
use search::matrix::cells::{Acks, Axes};
use search::matrix::{Cell, measure};
use search::sweep::info::SweepInfo;
use search::sweep::plan::{self, Plan};
use search::sweep::pool::{self, StopReason};

use super::forecast::Forecast;
use super::groups::changes::{Edits, note_unchecked_invariants, warn_of_overrides};
use super::groups::nodes::KafkaArgs;
use super::groups::reports::HEADING as REPORTS;
use super::groups::seeds::ManySeeds;
use super::programs::Permission;
use super::{apache, out};

/// The settings that the matrix varies, each with the option for its values.
const AXES: [(&str, &str); 5] = [
    ("acks", "--acks"),
    ("min.insync.replicas", "--min-isr"),
    ("replication_factor", "--replicas"),
    ("unclean.leader.election.enable", "--unclean"),
    ("flush.messages", "--flush"),
];

/// Help for a scenario that lacks the keys that the settings override.
const MISSING_KEYS_HELP: &str = "\n  = help: its first topic needs \"replication_factor\"; start from this example: highwater scenarios durability > my-own.json";

/// Options of `highwater matrix`.
#[derive(Args, Debug)]
#[command(mut_arg("budget", |arg| arg.help("Start no new run after this much real time, such as 30s, 10m or 2h (exits with 7 if runs remain)")))]
pub struct MatrixArgs {
    /// The scenario to run; exactly one producer must write to its first topic
    #[arg(default_value = "durability")]
    pub scenario: PathBuf,
    /// Values of acks
    #[arg(long, value_enum, value_delimiter = ',', default_values = ["1", "all"])]
    pub acks: Vec<AcksValue>,
    /// Values of min.insync.replicas, each from 1 to 100
    #[arg(long, value_name = "N", value_delimiter = ',', default_values = ["1", "2", "3"], value_parser = clap::value_parser!(u32).range(1..=100))]
    pub min_isr: Vec<u32>,
    /// Replication factors, each from 1 to 100
    #[arg(long, value_name = "N", value_delimiter = ',', default_values = ["1", "3"], value_parser = clap::value_parser!(u32).range(1..=100))]
    pub replicas: Vec<u32>,
    /// Whether unclean leader elections are enabled (unclean.leader.election.enable)
    #[arg(long, value_enum, value_delimiter = ',', default_values = ["no", "yes"])]
    pub unclean: Vec<YesNo>,
    /// Whether each message is flushed to disk before it is acknowledged (flush.messages=1)
    #[arg(long, value_enum, value_delimiter = ',', default_values = ["no", "yes"])]
    pub flush: Vec<YesNo>,
    #[command(flatten)]
    pub edits: Edits,
    #[command(flatten)]
    pub seeds: ManySeeds,
    #[command(flatten)]
    pub kafka: KafkaArgs,
    /// Print only a JSON document
    #[arg(long, conflicts_with = "markdown", help_heading = REPORTS)]
    pub json: bool,
    /// Print a Markdown table
    #[arg(long, help_heading = REPORTS)]
    pub markdown: bool,
}

/// A value of `--acks`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum AcksValue {
    /// Wait for the leader
    #[value(name = "1")]
    One,
    /// Wait for all in-sync replicas
    All,
}

/// A value of `--unclean` or `--flush`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum YesNo {
    /// No
    #[value(alias = "false")]
    No,
    /// Yes
    #[value(alias = "true")]
    Yes,
}

/// Measures every combination and prints the results.
pub fn matrix(args: &MatrixArgs) -> Result<u8, String> {
    let (plan, cells, producer) = plan(args)?;
    run(args, plan, cells, producer)
}

/// Returns the runs, the cells that they belong to, and the name of the producer.
fn plan(args: &MatrixArgs) -> Result<(Plan, Vec<Cell>, String), String> {
    let input = args
        .kafka
        .load_input(&args.scenario, Permission::default(), &args.edits.overrides)
        .map_err(|error| error.message)?;
    let file = &input.file;
    super::programs::refuse("matrix", file)?;
    let (edited, _) = args.edits.apply_to(&input)?;
    apache::check(&edited, &input.addons, file).map_err(|error| error.message)?;
    let producer = producer(&edited, file)?;
    warn_of_overrides(&edited);
    note_unchecked_invariants("matrix", &edited);

    let to_bools = |values: &[YesNo]| values.iter().map(|value| *value == YesNo::Yes).collect();
    let acks = |value: &AcksValue| if *value == AcksValue::One { Acks::One } else { Acks::All };
    let axes = Axes {
        acks: args.acks.iter().map(acks).collect(),
        min_isr: args.min_isr.clone(),
        replicas: args.replicas.clone(),
        unclean: to_bools(&args.unclean),
        flush: to_bools(&args.flush),
    };

    let variants = [args.edits.variant.clone()];
    let arguments = args.edits.mutant_arguments() + &args.kafka.arguments();
    let mut cases = Vec::new();
    let mut cells = Vec::new();
    for settings in axes.cells() {
        let of_cell = settings.overrides(&producer);
        check_not_varied(&args.edits.overrides, &of_cell)?;
        let edits =
            Edits { overrides: [args.edits.overrides.clone(), of_cell].concat(), ..args.edits.clone() };

        // An invariant without a measurement would fail its run, and so take that run out of the figures.
        let apply = |_: Option<&str>, _: &[String]| {
            edits.apply_to(&input).map(|(scenario, _)| Scenario { invariants: Vec::new(), ..scenario })
        };
        cases.extend(
            plan::cases(&input.addons, &variants, &edits.overrides, &[], &arguments, apply)
                .map_err(|error| format!("{error}{MISSING_KEYS_HELP}"))?,
        );
        cells.push(Cell::new(settings));
    }
    if cells.is_empty() {
        let error = "error: no combination allows writes: every --min-isr is greater than every --replicas";
        return Err(format!("{error}\n  = help: use a lower --min-isr or a higher --replicas"));
    }
    let scenario = args.scenario.display().to_string();
    let plan = Plan {
        scenario,
        seeds: args.seeds.or_default(),
        cases,
        shard: (1, 1),
        fingerprint: file.fingerprint(&[], input.addons.observed_nodes()),
        skipped: Vec::new(),
    };
    Ok((plan, cells, producer))
}

/// Refuses a `--set` that the overrides of a cell would replace.
fn check_not_varied(given: &[String], of_cell: &[String]) -> Result<(), String> {
    for (key, _) in given.iter().filter_map(|change| change.split_once('=')) {
        let key = key.trim();
        let is_pointer_of_cell = of_cell.iter().any(|change| change.starts_with(&format!("{key}=")));
        let axis = AXES.iter().find(|(name, _)| key == *name || is_pointer_of_cell && key.ends_with(name));
        if let Some((_, option)) = axis {
            return Err(format!(
                "error: --set {key}: the matrix varies this setting\n  = help: choose its values with {option}"
            ));
        }
    }
    Ok(())
}

/// Returns the name of the only producer that writes to the first topic.
fn producer(scenario: &Scenario, file: &ScenarioFile) -> Result<String, String> {
    let first = scenario.topics.first().map(|topic| topic.name.as_str());
    let writes = |kind: &ClientKind| matches!(kind, ClientKind::Producer { topic, .. } if Some(topic.as_str()) == first);
    let mut all = scenario.clients.iter().filter(|client| writes(&client.kind));
    match (all.next(), all.next()) {
        (Some(one), None) => Ok(one.name.clone()),
        _ => Err(format!(
            "error: {}: expected exactly one producer that writes to the first topic\n  = help: start from this example: highwater scenarios durability > my-own.json",
            file.path.display()
        )),
    }
}

fn run(args: &MatrixArgs, plan: Plan, mut cells: Vec<Cell>, producer: String) -> Result<u8, String> {
    let jobs = Forecast::of_plan(&plan).admit(args.seeds.threads(), args.seeds.budget)?;
    let plan = Arc::new(plan);
    let work = plan.clone();
    let run_one = move |number: u64| measure::measure(&work, number, &producer);
    let mut made = 0;
    let ended = pool::run(plan.len(), run_one, jobs, args.seeds.budget, |(run, measurement)| {
        made += 1;
        cells[run.case].add(run.seed, measurement);
        if out::closed() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    })
    .map_err(|error| error.to_string())?;
    let ended = if ended == StopReason::Stopped { StopReason::OutputClosed } else { ended };

    let replay = |case: usize, seed: u64| plan.reproduce(seed, case);
    if args.json {
        out::json(&format!("{}\n", show::json(&plan.scenario, &plan.seeds, &cells, replay)));
    } else if args.markdown {
        out::plain(&show::markdown(&cells));
    } else {
        out::plain(&show::terminal(&cells, replay));
    }

    // A loss is what the matrix measures, so it fails nothing. A run that is left out of the figures makes them unsure.
    let of_cell = |cell: &Cell| if cell.unfinished.is_some() { Verdict::Undecided } else { Verdict::Pass };
    let info = SweepInfo { planned: plan.len(), ended, search: false, wall_seconds: 0.0 };
    let missing = info.unfinished(made, &format!("{made} of {} runs were made", plan.len()));
    missing.iter().flat_map(|check| &check.remarks).for_each(|gap| out::eprintln(&gap.message));
    Ok(Verdict::of(cells.iter().map(of_cell).chain(missing.map(|check| check.verdict))).exit_code())
}
