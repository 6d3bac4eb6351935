//! Merges the result files of shards that ran elsewhere, as if the whole sweep had run here.
//!
//! A run that appears in several files (a shard was repeated because its worker was lost) counts once, and
//! must have the same digest in all of them. Two builds make other runs of the same seeds, so their files are
//! refused. Missing runs are reported.

use std::fs::File;
use std::io::BufReader;
use std::path::{Path, PathBuf};

use account::Verdict;
use serde_json::Value;
use user_files::{InputKind, Lines, ReadError};
use xxhash_rust::xxh3::xxh3_64;

use super::plan::Plan;
use super::summary::{LineError, RunSummary};
use super::totals::SweepTotals;

/// Maximum number of runs in one merge, which takes 2 GiB of memory.
const MAX_RUNS: u64 = 1 << 28;

/// The combined contents of the files.
#[derive(Debug, Default)]
pub struct Merged {
    pub totals: SweepTotals,
    /// The number of planned runs that are in no file, and the seed and the case of the first.
    pub missing: Option<(u64, u64, usize)>,
    /// The number of runs that appeared more than once.
    pub repeated: u64,
    /// The build that wrote the lines.
    build: Option<String>,
}

const RUN_AGAIN: &str = "run that part again to rewrite its file";

/// Why files cannot be merged.
#[derive(Debug, thiserror::Error)]
pub enum MergeError {
    #[error(
        "error: a sweep of {runs} runs cannot be merged, expected at most {MAX_RUNS}\n  \
         = help: merge a range of --seeds at a time"
    )]
    TooManyRuns { runs: u64 },
    #[error("error: {}\n  = help: {RUN_AGAIN}", source.in_file(path.display()))]
    Unreadable { path: PathBuf, source: ReadError },
    /// `line` counts from 1.
    #[error("error: {}:{summary}: {source}\n  = help: {}", path.display(), source.help())]
    Line { path: PathBuf, summary: u64, source: BadLine },
}

/// Why one line of a file cannot be merged.
#[derive(Debug, thiserror::Error)]
pub enum BadLine {
    #[error("the last line is incomplete: the file is cut off")]
    Truncated,
    #[error(transparent)]
    Invalid(LineError),
    #[error("this run was made by {build}, and the runs before it by {other}")]
    BuildsDiffer { build: String, other: String },
}

impl BadLine {
    fn help(&self) -> &'static str {
        match self {
            BadLine::Invalid(LineError::OtherScenario) => {
                "give --merge the scenario and the options with which all parts were made; on Apache Kafka, also use the same jars and JDK"
            }
            BadLine::BuildsDiffer { .. } => "run all parts with the same build (highwater --version)",
            BadLine::Truncated | BadLine::Invalid(_) => RUN_AGAIN,
        }
    }
}

/// The name of a build whose lines have no `build`.
const UNNAMED_BUILD: &str = "highwater 0.1.0";

/// Adds up the lines of files. An error names the file, the line and a remedy.
pub fn merge(plan: &Plan, files: &[PathBuf]) -> Result<Merged, MergeError> {
    let mut merged = Merged::default();
    // Eight bytes per run record whether it was seen, and with which result.
    let size = plan.total_runs();
    if size > MAX_RUNS {
        return Err(MergeError::TooManyRuns { runs: size });
    }
    let mut seen = vec![0_u64; size as usize];
    for path in files {
        read(plan, path, |mut summary, line| {
            let known = &mut seen[plan.global_index(summary.seed, summary.case) as usize];
            merged.add(plan, known, &mut summary, line).map(drop)
        })?;
    }
    let missing = seen.iter().filter(|seen| **seen == 0).count() as u64;
    let first = seen.iter().position(|seen| *seen == 0);
    let cases = plan.cases.len() as u64;
    merged.missing =
        first.map(|index| (missing, plan.seeds.at(index as u64 / cases), index % plan.cases.len()));
    Ok(merged)
}

impl Merged {
    /// Adds a line, or returns false if it repeats an earlier one. `known` is the entry of its run, which is 0 at first.
    pub(crate) fn add(
        &mut self,
        plan: &Plan,
        known: &mut u64,
        summary: &mut RunSummary,
        line: &Value,
    ) -> Result<bool, BadLine> {
        check_build(&mut self.build, line)?;

        let hash = xxh3_64(format!("{} {}", summary.verdict.name(), summary.digest).as_bytes()).max(1);
        if *known == hash {
            self.repeated += 1;
            return Ok(false);
        }
        if *known != 0 {
            self.repeated += 1;
            summary.verdict = Verdict::Nondeterministic;
            summary.failure = None;
            summary.reason = "Two files have this run with different digests.".to_owned();
        }
        *known = hash;
        self.totals.add(plan, summary);
        Ok(true)
    }
}

/// Refuses a line that another build has written than the lines before it. `first` remembers theirs.
pub fn check_build(first: &mut Option<String>, line: &Value) -> Result<(), BadLine> {
    let build = line["build"].as_str().unwrap_or(UNNAMED_BUILD);
    match first.get_or_insert_with(|| build.to_owned()) {
        other if other == build => Ok(()),
        other => Err(BadLine::BuildsDiffer { build: build.to_owned(), other: other.clone() }),
    }
}

/// Returns true if a line of these files is of the scenario with this fingerprint. A pipe is left for the merge to read.
pub fn has_fingerprint(files: &[PathBuf], fingerprint: &str) -> bool {
    let mut is_found = false;
    for path in files.iter().filter(|path| path.is_file()) {
        // The merge itself reports a file that cannot be read.
        let _ = read_lines(path, |line| {
            is_found |= line.contains(fingerprint);
            Ok(())
        });
    }
    is_found
}

/// Returns the fingerprint in these files, if a build other than `own_build` has written them.
pub fn foreign_fingerprint(files: &[PathBuf], own_build: &str) -> Option<String> {
    let mut first: Option<Value> = None;
    let _ = read_lines(files.iter().find(|path| path.is_file())?, |line| {
        first = first.take().or_else(|| serde_json::from_str(line).ok());
        Ok(())
    });
    Some(first.filter(|line| line["build"] != own_build)?["of"].as_str()?.to_owned())
}

/// Passes each run of a file to `on_run`, with its whole line.
pub fn read(
    plan: &Plan,
    path: &Path,
    mut on_run: impl FnMut(RunSummary, &Value) -> Result<(), BadLine>,
) -> Result<(), MergeError> {
    read_lines(path, |text| {
        let summary = RunSummary::parse(text, plan).map_err(BadLine::Invalid)?;
        let value: Value = serde_json::from_str(text).unwrap_or_default();
        on_run(summary, &value)
    })
}

/// Passes each line of a file to `on_line`, and adds the place to its error.
pub(crate) fn read_lines(
    path: &Path,
    mut on_line: impl FnMut(&str) -> Result<(), BadLine>,
) -> Result<(), MergeError> {
    let unreadable = |source| MergeError::Unreadable { path: path.to_owned(), source };
    let file = File::open(path).map_err(|error| unreadable(error.into()))?;
    let mut lines = Lines::new(BufReader::new(file), InputKind::ResultLine);
    for number in 1.. {
        let located = |source| MergeError::Line { path: path.to_owned(), summary: number, source };
        let Some(text) = lines.next_line().map_err(unreadable)? else { break };
        // Concatenated or edited files may have empty lines.
        if text.trim().is_empty() {
            continue;
        }
        on_line(&text).map_err(|error| match error {
            BadLine::Invalid(LineError::OtherScenario) => located(error),
            BadLine::Invalid(_) if !text.ends_with('\n') => located(BadLine::Truncated),
            _ => located(error),
        })?;
    }
    Ok(())
}
