//! `highwater replay`: repeats a recorded run and compares the digests.

use std::path::{Path, PathBuf};

use clap::Args;
use reports::Verdict;

use super::{record::Record, refuse, run::show};
use sim::runner::{self, RunOptions};
use sim::{scenario, text};

/// Options of `highwater replay`.
#[derive(Args, Debug)]
pub struct ReplayArgs {
    /// A record written by `highwater run --record`
    pub record: PathBuf,
    /// Print only a JSON document
    #[arg(long)]
    pub json: bool,
}

/// Help for a record that cannot be read.
const REMEDY: &str = "  = help: record the run again: `highwater run SCENARIO --seed N --record FILE` with the original scenario and seed";

/// Reads a record. An error names the file, the line and the remedy.
pub fn read(path: &Path) -> Result<Record, String> {
    let shown = path.display();
    let text = text::read(path).map_err(|e| format!("error: {shown}{}: {e}\n{REMEDY}", e.place()))?;
    Record::parse(&text).map_err(|why| format!("error: {shown}: {why}\n{REMEDY}"))
}

/// Runs a record again. The exit code is 5 if this build wrote the record and the run differs; otherwise it is that of the
/// run's verdict.
pub fn replay(args: &ReplayArgs) -> u8 {
    let record = match read(&args.record) {
        Ok(record) => record,
        Err(why) => return refuse(&why),
    };
    let build = super::record::build();
    let same_build = build == record.build;
    if !same_build {
        super::out::tell(&format!(
            "Another build wrote this record. Running its scenario and seed with this build.\n  record: {}\n  now:    {build}",
            record.build
        ));
    }
    let scenario = match scenario::parse(record.path.as_ref(), record.text.clone())
        .and_then(|sheet| sheet.with_overrides(record.variant.as_deref(), &record.overrides))
    {
        Ok(scenario) => scenario,
        Err(why) => return refuse(&why.to_string()),
    };
    let options = RunOptions {
        seed: record.seed,
        reproduce: format!("highwater replay {}", text::file_word(&args.record)),
        ..RunOptions::default()
    };
    let mut outcome = match runner::run(&scenario, &options) {
        Ok(outcome) => outcome,
        Err(why) => return refuse(&format!("error: {why}")),
    };
    let differs = outcome.trail != record.trail;
    if differs && same_build {
        let place = match outcome.trail.parting(&record.trail) {
            Some(parting) => format!("The two runs are {parting}."),
            None => String::new(),
        };
        outcome.report.verdict = Verdict::Nondeterministic;
        outcome.report.why = Some(format!("The recorded digest is {}. {place}", record.trail.end));
    }
    show(&outcome.report, args.json);
    if !args.json && !differs {
        super::out::tell("the digest matches the record");
    } else if !args.json && !same_build {
        super::out::tell(&format!(
            "The other build recorded the digest {}.\nThe verdict above applies to this run.",
            record.trail.end
        ));
    }
    outcome.report.verdict.exit_code()
}
