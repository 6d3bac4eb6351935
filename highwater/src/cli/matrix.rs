//! `highwater matrix`: what settings of durability cost and save, measured over many seeds.

use std::ops::ControlFlow;
use std::path::PathBuf;
use std::sync::Arc;

use ::matrix::cells::{Acks, Axes};
use ::matrix::{Cell, measure, show};
use clap::{Args, ValueEnum};
use sim::scenario::{ClientKind, Sheet};
use sim::sweep::plan::{self, Plan};
use sim::sweep::pool::{self, Ended};

use super::sweep::{Seeds, budget, seeds};
use super::{INTERRUPTED, UNFINISHED, apply, load, out, refuse};

/// What to do if a scenario has no room for the settings.
const FITS: &str = "\n  = help: its first topic needs \"replication_factor\" and \"config\", its producer \"config\"; copy from one that has them: highwater scenarios durability > my-own.json";

/// Options of `highwater matrix`.
#[derive(Args, Debug)]
pub struct MatrixArgs {
    /// What happens in each run: a scenario whose first topic one producer writes
    #[arg(default_value = "durability")]
    pub scenario: PathBuf,
    /// First and last seed of every combination
    #[arg(long, value_name = "A..B", value_parser = seeds, default_value = "1..100")]
    pub seeds: Seeds,
    /// Values of acks
    #[arg(long, value_enum, value_delimiter = ',', default_values = ["1", "all"])]
    pub acks: Vec<AcksValue>,
    /// Values of min.insync.replicas
    #[arg(long, value_name = "N", value_delimiter = ',', default_values = ["1", "2", "3"], value_parser = clap::value_parser!(u32).range(1..=100))]
    pub min_isr: Vec<u32>,
    /// Replication factors
    #[arg(long, value_name = "N", value_delimiter = ',', default_values = ["1", "3"], value_parser = clap::value_parser!(u32).range(1..=100))]
    pub replicas: Vec<u32>,
    /// Whether a replica that lacks messages may be elected
    #[arg(long, value_enum, value_delimiter = ',', default_values = ["no", "yes"])]
    pub unclean: Vec<YesNo>,
    /// Whether a message is on the disk before it is acknowledged
    #[arg(long, value_enum, value_delimiter = ',', default_values = ["no", "yes"])]
    pub flush: Vec<YesNo>,
    /// How many runs at once; as many as there are cores unless given
    #[arg(long, default_value_t = 0, hide_default_value = true)]
    pub jobs: usize,
    /// Begin no run after so much real time: 30s, 10m, 2h
    #[arg(long, value_name = "TIME", value_parser = budget)]
    pub budget: Option<f64>,
    /// Print one JSON document and nothing else
    #[arg(long, conflicts_with = "markdown")]
    pub json: bool,
    /// Print a table for a page in Markdown
    #[arg(long)]
    pub markdown: bool,
}

/// A value of `--acks`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum AcksValue {
    /// The leader has it
    #[value(name = "1")]
    One,
    /// All replicas in sync have it
    All,
}

/// Yes or no.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum YesNo {
    /// No
    No,
    /// Yes
    Yes,
}

/// Measures every combination, and prints what was measured.
pub fn matrix(args: &MatrixArgs) -> u8 {
    match plan(args).and_then(|(plan, cells, producer)| run(args, plan, cells, producer)) {
        Ok(code) => code,
        Err(why) => refuse(&why),
    }
}

/// The runs, the cells that they belong to, and who writes.
fn plan(args: &MatrixArgs) -> Result<(Plan, Vec<Cell>, String), String> {
    let sheet = load(&args.scenario)?;
    let producer = producer(&sheet)?;
    let yes = |values: &[YesNo]| values.iter().map(|value| *value == YesNo::Yes).collect();
    let acks = |value: &AcksValue| if *value == AcksValue::One { Acks::One } else { Acks::All };
    let axes = Axes {
        acks: args.acks.iter().map(acks).collect(),
        min_isr: args.min_isr.clone(),
        replicas: args.replicas.clone(),
        unclean: yes(&args.unclean),
        flush: yes(&args.flush),
    };
    let (mut cases, mut cells) = (Vec::new(), Vec::new());
    for settings in axes.cells() {
        let overrides = settings.overrides(&producer);
        let apply = |variant: Option<&str>, set: &[String]| apply(&sheet, variant, set, &[]).map(|(s, _)| s);
        cases.extend(plan::cases(&[None], &overrides, &[], "", apply).map_err(|why| format!("{why}{FITS}"))?);
        cells.push(Cell::new(settings));
    }
    if cells.is_empty() {
        let why =
            "error: nothing can be written with any of these: every --min-isr is above every --replicas";
        return Err(format!("{why}\n  = help: give a lower --min-isr, or a higher --replicas"));
    }
    let scenario = args.scenario.display().to_string();
    let plan = Plan { scenario, seeds: args.seeds.ends(), cases, shard: (1, 1), of: sheet.mark(&[]) };
    Ok((plan, cells, producer))
}

/// The only producer of the first topic.
fn producer(sheet: &Sheet) -> Result<String, String> {
    let scenario = sheet.variant(None).map_err(|e| e.to_string())?;
    let first = scenario.topics.first().map(|topic| topic.name.as_str());
    let writes = |kind: &ClientKind| matches!(kind, ClientKind::Producer { topic, .. } if Some(topic.as_str()) == first);
    let mut all = scenario.clients.iter().filter(|client| writes(&client.kind));
    match (all.next(), all.next()) {
        (Some(one), None) => Ok(one.name.clone()),
        _ => Err(format!(
            "error: {}: expected exactly one producer that writes to the first topic\n  = help: copy from one that has it: highwater scenarios durability > my-own.json",
            sheet.path.display()
        )),
    }
}

fn run(args: &MatrixArgs, plan: Plan, mut cells: Vec<Cell>, producer: String) -> Result<u8, String> {
    let plan = Arc::new(plan);
    let work = plan.clone();
    let make = move |number: u64| {
        let (seed, case) = work.at(number);
        measure::measure(&work.cases[case].scenario, &producer, seed).map(|run| (case, seed, run))
    };
    let ended = pool::run(plan.len(), make, args.jobs, args.budget, |(case, seed, run)| {
        cells[case].add(seed, run);
        if out::closed() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    })
    .map_err(|error| error.to_string())?;
    let replay = |case: usize, seed: u64| plan.reproduce(seed, case);
    if args.json {
        out::json(&format!("{}\n", show::json(&plan.scenario, plan.seeds, &cells, replay)));
    } else if args.markdown {
        out::plain(&show::markdown(&cells));
    } else {
        out::plain(&show::terminal(&cells, replay));
    }
    Ok(match ended {
        Ended::Done | Ended::Enough | Ended::Unread => 0,
        Ended::OutOfTime => UNFINISHED,
        Ended::Interrupted => INTERRUPTED,
    })
}
