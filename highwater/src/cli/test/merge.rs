//! `highwater test --merge`: adds up the lines of shards, each of which has been a search of its own.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use search::sweep::merge::{self, BadLine};
use search::sweep::plan::Plan;
use search::sweep::summary::{LineError, RunSummary};

use crate::cli::input::{self, Expected};
use crate::cli::sweep::MERGE_KEY;
use service_test::results::record::RunRecord;

/// Returns the runs of all files in the order of their seeds. An error is a complete message.
pub fn read(plan: &Plan, promise: &str, files: &[PathBuf]) -> Result<Vec<(RunSummary, RunRecord)>, String> {
    let mut runs: BTreeMap<u64, (RunSummary, RunRecord)> = BTreeMap::new();
    let (mut shards, mut build, mut conflict) = (BTreeSet::new(), None, None);
    for path in files {
        let result = merge::read(plan, path, |line, json| {
            let mut record: RunRecord = serde_json::from_value(json[MERGE_KEY].clone())
                .map_err(|_| BadLine::Invalid(LineError::MissingKey(MERGE_KEY)))?;
            // Lines of 80572587 can have a failure that did not count then.
            let advisory = &json[MERGE_KEY]["advisory"];
            if let Some((fault, reason)) = advisory["fault"].as_str().zip(advisory["reason"].as_str()) {
                record.warnings.push((fault.to_owned(), reason.to_owned()));
            }
            shards.insert(record.shard);
            merge::check_build(&mut build, json)?;
            // A run without faults has a line only if it has failed, and its seed may be that of another shard.
            let is_reference =
                |record: &RunRecord| record.saved.as_ref().is_some_and(|it| it.faults.is_none());
            match runs.get(&line.seed) {
                Some((_, first)) if is_reference(first) => {}
                Some((known, _)) if !is_reference(&record) => {
                    conflict = conflict.or((known.digest != line.digest).then_some(line.seed));
                }
                _ => drop(runs.insert(line.seed, (line, record))),
            }
            Ok(())
        });
        result.map_err(|error| {
            input::refusal(path, Expected::SweepLines).unwrap_or_else(|| error.to_string())
        })?;
    }
    if let Some(other) =
        runs.values().filter_map(|(_, it)| it.basis.as_ref()).find(|it| it.promise != promise)
    {
        return Err(format!(
            "error: these files are of a test of \"{}\", but the options describe \"{promise}\"\n  = help: give the \
             options that the shards had, and name each sink",
            account::plain::sanitize_line(&other.promise)
        ));
    }
    check_shards(&shards, plan)?;
    match conflict {
        Some(seed) => Err(format!(
            "error: seed {seed} has different digests in two files\n  = help: run all shards with the same build, \
             program and folder, and merge one file for each"
        )),
        None => Ok(runs.into_values().collect()),
    }
}

fn check_shards(shards: &BTreeSet<(u64, u64)>, plan: &Plan) -> Result<(), String> {
    let Some(&(_, count)) = shards.first() else {
        return Err(
            "error: these files have no runs\n  = help: write them with --shard I/N --jsonl FILE".to_owned()
        );
    };
    if let Some((index, other)) = shards.iter().find(|(_, other)| *other != count) {
        return Err(format!(
            "error: these files have shard {index}/{other} and one of {count} shards\n  = help: merge the shards of one test"
        ));
    }
    // With fewer seeds than shards, the last ones have nothing to run.
    match (1..=count.min(plan.total_runs())).find(|index| !shards.contains(&(*index, count))) {
        Some(index) => Err(format!(
            "error: shard {index}/{count} is missing from these files\n  = help: run it (--shard {index}/{count}) and merge again"
        )),
        None => Ok(()),
    }
}
