//! Searches for each mutant by undirected exploration, and writes the results to `docs/reference/mutants.md`.
//!
//! `cargo run --release -p highwater-sim --example mutants -- [--budget SECONDS] [--jobs N] [--write] [--silence SEEDS]
//! [NAME …]`
//!
//! The scenarios in `scenarios/explore` are swept in turn, starting at seed 1, until the mutant's checker
//! (see `sim/scenario/src/mutants/catalogue.rs`) fires or the budget is used up. With `--silence N`, the scenarios are
//! swept over seeds 1 to N without a mutant, and no checker may fire.
#![cfg(feature = "mutants")]

use std::process::ExitCode;

use scenario::mutants::Mutant;
use search::hunt::{self, Hunt};
use search::sweep::pool;

/// The exit code after Ctrl-C. The results are incomplete then, so none are printed or written.
const INTERRUPTED: u8 = 130;

fn main() -> ExitCode {
    let (mut budget, mut jobs, mut write, mut names) = (60.0, 2, false, Vec::new());
    let mut silence = None;
    let mut args = std::env::args().skip(1);
    while let Some(arg) = args.next() {
        let mut number =
            || args.next().and_then(|n| n.parse::<f64>().ok()).expect("the option is followed by a number");
        match arg.as_str() {
            "--budget" => budget = number(),
            "--jobs" => jobs = number() as usize,
            "--write" => write = true,
            "--silence" => silence = Some(number() as u64),
            _ => names.push(arg),
        }
    }
    if let Some(seeds) = silence {
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        let false_alarms = hunt::false_alarms(&names, seeds, jobs);
        if pool::interrupted() {
            return ExitCode::from(INTERRUPTED);
        }
        false_alarms.iter().for_each(|line| println!("{line}"));
        println!("{} runs reported a violation without a mutant", false_alarms.len());
        return ExitCode::from(u8::from(!false_alarms.is_empty()));
    }
    let selected = Mutant::all().filter(|m| match names.is_empty() {
        true => hunt::unproven(*m).is_none(),
        false => names.iter().any(|n| n == m.name()),
    });
    let mut missed = 0;
    let mut found = Vec::new();
    for mutant in selected {
        let hunt = Hunt { mutant: Some(mutant), budget_seconds: budget, jobs };
        let result = hunt::explore(&hunt);
        if pool::interrupted() {
            return ExitCode::from(INTERRUPTED);
        }
        println!("{}", result.summary());
        missed += usize::from(result.caught.is_none());
        found.push(result);
    }
    if write {
        let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR"))
            .parent()
            .expect("the crate directory is inside the workspace");
        let page = root.join("docs/reference/mutants.md");
        let previous = std::fs::read_to_string(&page).expect("docs/reference/mutants.md can be read");

        // Only the text above the first section is generated.
        let sections = previous.find("\n## ").map_or("", |start| &previous[start..]);
        std::fs::write(&page, hunt::document(&found) + sections)
            .expect("docs/reference/mutants.md can be written");
    }
    println!("{} mutants, {missed} not caught", found.len());
    ExitCode::from(u8::from(missed > 0))
}
