//! A naive judge of the counts in a run's report.
//!
//! It shares no code with the checkers or the observer. `logs` reads the brokers' files and keeps every record, and
//! `clients` keeps every acknowledgement and poll. `truth` and `states` count them one by one, and say what they cannot decide.
//! `waits` does the same for sends, latencies and outages.
//! The numbers of the JSON report must agree, for each scenario that `generator` draws.
//!
//! `COUNT_DRAWS` is a range of draws such as `17..18`, or their number. A range from 0 also gets half as many draws in
//! which clients wait. The totals are printed with `--nocapture`.

mod clients;
mod generator;
mod logs;
mod regressions;
mod reported;
mod states;
mod truth;
mod waits;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::{Arc, Mutex};

use rayon::prelude::*;
use serde_json::Value;
use sim::runner::script::Script;
use sim::runner::{self, ScenarioRunner, Setup};
use wire::TopicPartition;
use world::{ProcEvent, SimEvent, SimEventKind, SimTime, World};

use clients::Clients;
use generator::{FIRST_WAITING_DRAW, Plan};
use logs::Logs;
use reported::Reported;
use truth::{Doubt, Evidence, Key, Truth};
use waits::Journal;

const DEFAULT_DRAWS: u64 = 128;
const FULL_DRAWS: u64 = 2_000;

/// Each of these must be above 0 for certain in [`MIN_OCCURRENCES`] draws, or the generator has stopped reaching it.
const MUST_OCCUR: [&str; 24] = [
    "ledger.present",
    "ledger.lost",
    "ledger.removed.retention",
    "ledger.removed.compaction",
    "ledger.removed.deletion",
    "ledger.unread.skipped",
    "ledger.unread.expired",
    "ledger.unread.deleted",
    "clients.duplicated",
    "group.reprocessed",
    "mirror.copied",
    "mirror.behind",
    "mirror.duplicated",
    "clients.failed",
    "clients.indefinite",
    "sends of a killed producer",
    "sends behind a blocked one",
    "quantiles of latency",
    "producer.outage.stalled",
    "producer.outage.refused",
    "consumer.outage.stalled",
    "consumer.outage.behind",
    "bounds on longest_outage",
    "missed without a commit",
];

const MIN_OCCURRENCES: usize = 2;

/// The share of all numbers that must have exactly one right value.
const MIN_DECIDED_PERCENT: usize = 85;

/// What the judge has seen of a run.
#[derive(Default)]
struct Witness {
    logs: Logs,
    clients: Clients,
    journal: Journal,
    committed: BTreeMap<String, BTreeMap<TopicPartition, i64>>,
    final_read_at: Option<SimTime>,
}

impl Witness {
    fn on_event(&mut self, world: &World, event: &SimEvent) {
        let Some(proc) = event.proc else { return };
        let name = world.name(proc);
        match &event.kind {
            SimEventKind::Node(event) => self.logs.on_event(world, proc, event),
            SimEventKind::Client(event) => self.clients.on_event(world, &self.logs, name, event),
            SimEventKind::Proc(ProcEvent::Wiped) => self.logs.on_wipe(proc),
            SimEventKind::Proc(ProcEvent::Running) if name.ends_with("final-reader") => {
                self.final_read_at.get_or_insert(event.at);
            }
            SimEventKind::Proc(change) if change.ends_client() => self.clients.on_exit(name, event.at),
            _ => {}
        }
        self.journal.on_event(world, &self.logs, proc, event);
    }

    fn finish(&mut self, world: &World, groups: &[&str]) {
        self.logs.finish(world);
        self.clients.finish(world.now());

        for group in groups {
            let coordinators = world.procs().filter_map(|proc| world.node_view(proc)?.group(group));
            if let Some((_, view)) = coordinators.max_by_key(|(epoch, _)| *epoch) {
                let offsets = view.committed.iter().map(|(partition, offset)| (partition.clone(), *offset));
                self.committed.insert(group.to_string(), offsets.collect());
            }
        }
    }
}

/// Connects a [`Witness`] to a run, and adds no steps.
struct Watch {
    witness: Arc<Mutex<Witness>>,
    groups: Vec<&'static str>,
}

impl Script for Watch {
    fn before_run(&mut self, runner: &mut ScenarioRunner) {
        self.witness.lock().unwrap().clients.producers = runner.scenario.producer_names();
        let witness = self.witness.clone();
        runner.observer.listener =
            Some(Arc::new(move |world, event| witness.lock().unwrap().on_event(world, event)));
    }

    fn add_steps(&mut self, _: &mut ScenarioRunner, world: &World) -> bool {
        self.witness.lock().unwrap().journal.end_steps(world.now());
        false
    }

    fn after_run(&mut self, runner: &ScenarioRunner, world: &World) {
        let mut witness = self.witness.lock().unwrap();
        witness.finish(world, &self.groups);
        witness.journal.finish(runner.observer.origin, world.now());
    }
}

/// Runs a scenario, and returns its JSON report.
fn run(document: &Value, options: &Setup) -> Result<Value, String> {
    let file = scenario::parse(Path::new("draw.json"), document.to_string());
    let scenario = file.and_then(|file| file.variant(None)).map_err(|error| error.to_string())?;
    let outcome = runner::run(&scenario, options).map_err(|error| error.to_string())?;
    Ok(reports::json::document(&outcome.report))
}

fn run_and_judge(plan: &Plan, seed: u64) -> Result<Judgement, String> {
    let witness = Arc::new(Mutex::new(Witness::default()));
    let watch =
        Watch { witness: witness.clone(), groups: plan.groups.iter().map(|group| group.name).collect() };
    let options = Setup { script: Some(Arc::new(Mutex::new(watch))), ..Setup::of_seed(seed) };
    let report = run(&plan.document, &options)?;

    let Witness { logs, clients, journal, committed, final_read_at } = &*witness.lock().unwrap();
    let truth = Truth::of(&Evidence { plan, logs, clients, committed, final_read_at: *final_read_at });
    let mut judgement = Judgement::of(plan, &report, &truth);
    judgement.add_waits(plan, &report, journal, logs);

    // An expectation also measures outages that are still going on. That takes a second run, so only some draws have it.
    if seed >= FIRST_WAITING_DRAW
        && let Some(bounds) = waits::bounds(plan, journal)
    {
        judgement.count("bounds on longest_outage", bounds.len() as u64);
        let mut bounded = plan.document.clone();
        bounded["steps"].as_array_mut().unwrap().extend(bounds);
        let second = run(&bounded, &Setup::of_seed(seed))?;
        if second["why"] != report["why"] {
            judgement.errors.push(("longest_outage".to_owned(), second["why"].to_string()));
        }
    }
    Ok(judgement)
}

/// The result of one draw.
#[derive(Default)]
struct Judgement {
    /// The kind of each wrong number, and a line about it.
    errors: Vec<(String, String)>,
    doubts: BTreeSet<Doubt>,
    /// How many there are for certain of each kind of thing, if any.
    occurred: BTreeMap<String, u64>,
    numbers: usize,
    decided: usize,
}

impl Judgement {
    fn count(&mut self, kind: &str, count: u64) {
        if count > 0 {
            *self.occurred.entry(kind.to_owned()).or_default() += count;
        }
    }

    fn of(plan: &Plan, report: &Value, truth: &Truth) -> Judgement {
        let reported = Reported::of(report);
        let partitions = report["partitions"].as_object().unwrap();
        let has_all_leaders = !partitions.is_empty() && partitions.values().all(|it| it["log_end"].is_i64());
        let mut judgement = Judgement::default();
        let keys: BTreeSet<&Key> = truth.0.keys().chain(reported.0.keys()).collect();
        for key @ (kind, subject) in keys {
            let count = truth.0.get(key).cloned().unwrap_or_default();
            let range = count.certain..=count.certain + count.doubts.len() as u64;
            judgement.numbers += 1;
            judgement.decided += usize::from(count.doubts.is_empty());
            judgement.doubts.extend(&count.doubts);
            if subject != "total" {
                judgement.count(kind, count.certain);
            }
            if kind == "group.missed" && plan.never_commits() {
                judgement.count("missed without a commit", count.certain);
            }

            match reported.number(kind, subject) {
                Some(number) if !range.contains(&number) => {
                    judgement
                        .errors
                        .push((kind.clone(), format!("{subject}: reported {number}, counted {range:?}")));
                }
                Some(_) => {}
                None if has_all_leaders => {
                    judgement
                        .errors
                        .push((kind.clone(), format!("{subject}: not reported, counted {range:?}")));
                }
                None => {
                    judgement.doubts.insert(Doubt::NoLeader);
                }
            }
        }

        // No draw has a mutant, so whatever it loses or repeats must have an exemption.
        let violations = report["violations"].as_array().unwrap().iter();
        let broken =
            Vec::from_iter(violations.filter(|it| it["promised"] == true).map(|it| it["name"].to_string()));
        if !broken.is_empty() {
            judgement.errors.push(("verdict".to_owned(), broken.join(", ")));
        }

        let violations = report["violations"].as_array().unwrap().iter();
        let lost_writes =
            violations.filter(|it| it["name"] == "lost-write").map(|it| it["count"].as_u64().unwrap());
        let in_findings: u64 = lost_writes.sum();
        if let Some(in_ledger) = reported.number("ledger.lost", "total").filter(|lost| *lost != in_findings) {
            let line = format!("{in_ledger} in the ledger, {in_findings} in the findings");
            judgement.errors.push(("two counts of lost".to_owned(), line));
        }

        // Where the judge allows a range, the report must still choose one value.
        for group in &plan.groups {
            let in_ledger =
                reported.number("ledger.missed", &format!("group {} of {}", group.name, group.topic));
            let in_group = reported.number("group.missed", group.name);
            if let Some((in_ledger, in_group)) = in_ledger.zip(in_group).filter(|(one, other)| one != other) {
                let line = format!("{}: {in_ledger} in the ledger, {in_group} in the group", group.name);
                judgement.errors.push(("two counts of missed".to_owned(), line));
            }
        }
        judgement
    }
}

/// Judges a draw, whose number is also its seed. Prints it if it is rejected.
fn judge(number: u64) -> Judgement {
    let plan = generator::draw(number);
    let judgement = match run_and_judge(&plan, number) {
        Ok(judgement) => judgement,
        Err(error) => Judgement { errors: vec![("no report".to_owned(), error)], ..Judgement::default() },
    };

    if !judgement.errors.is_empty() {
        let lines: Vec<String> =
            judgement.errors.iter().map(|(kind, line)| format!("  {kind}, {line}")).collect();
        let repeat = format!("`highwater run draw.json --seed {number} --json` repeats it with this file:");
        eprintln!("draw {number} is rejected:\n{}\n{repeat}\n{}", lines.join("\n"), plan.document);
    }
    judgement
}

fn numbers() -> Vec<u64> {
    let selected = crate::judged_draws::selected("COUNT_DRAWS", DEFAULT_DRAWS, FULL_DRAWS);
    let waiting = if selected.start == 0 { selected.end / 2 } else { 0 };
    selected.chain(FIRST_WAITING_DRAW..FIRST_WAITING_DRAW + waiting).collect()
}

/// Returns in how many of the sets each item is.
fn tally<T: Ord>(sets: impl Iterator<Item = BTreeSet<T>>) -> BTreeMap<T, usize> {
    let mut counts = BTreeMap::new();
    sets.flatten().for_each(|item| *counts.entry(item).or_default() += 1);
    counts
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn reports_agree_with_the_judge() {
    let judgements: Vec<Judgement> = numbers().into_par_iter().map(judge).collect();

    let rejected: Vec<u64> = numbers()
        .into_iter()
        .zip(&judgements)
        .filter(|(_, it)| !it.errors.is_empty())
        .map(|(number, _)| number)
        .collect();
    let errors = tally(judgements.iter().map(|it| it.errors.iter().map(|(kind, _)| kind).collect()));
    let doubts = tally(judgements.iter().map(|it| it.doubts.clone()));
    let occurred = tally(judgements.iter().map(|it| it.occurred.keys().cloned().collect::<BTreeSet<_>>()));
    let with_doubt = judgements.iter().filter(|it| !it.doubts.is_empty()).count();
    let all: usize = judgements.iter().map(|it| it.numbers).sum();
    let decided: usize = judgements.iter().map(|it| it.decided).sum();
    eprintln!(
        "{} draws, with {all} numbers, of which {decided} have exactly one right value",
        judgements.len()
    );
    eprintln!("{} draws are rejected: {errors:#?}", rejected.len());
    eprintln!("{with_doubt} draws have an undecided number: {doubts:#?}");
    for (kind, draws) in &occurred {
        let total: u64 = judgements.iter().filter_map(|it| it.occurred.get(kind)).sum();
        eprintln!("judged {kind}: {total} in {draws} draws");
    }
    eprintln!("not judged: {}", waits::NOT_JUDGED);

    // A short range of draws serves to repeat a rejection, and need not reach everything.
    if numbers().contains(&0) && numbers().contains(&(DEFAULT_DRAWS - 1)) {
        let is_rare = |kind: &&str| occurred.get(*kind).is_none_or(|draws| *draws < MIN_OCCURRENCES);
        let rare: Vec<&str> = MUST_OCCUR.into_iter().filter(is_rare).collect();
        assert!(rare.is_empty(), "too few draws have {rare:?}");
        assert!(decided * 100 >= all * MIN_DECIDED_PERCENT, "too few numbers are decided");
    }
    assert!(rejected.is_empty(), "these draws are rejected: {rejected:?}");
}
