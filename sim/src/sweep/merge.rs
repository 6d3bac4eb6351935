//! Reads the lines of parts that were run elsewhere and adds them up, as if they had been run here.
//!
//! A run that stands in several files (a part that was run again because its worker was lost) counts once, and must
//! have the same digest in all of them. If the two are of different builds, that is an error of the input and no lack of
//! determinism. What is missing is named.

use std::io::BufRead;
use std::path::{Path, PathBuf};

use reports::Verdict;
use xxhash_rust::xxh3::xxh3_64;

use super::fold::Fold;
use super::line::{Line, Misfit};
use super::plan::Plan;
use crate::text;

/// So many runs may be merged at once: two gibibytes.
const MOST: u64 = 1 << 28;

/// What the files hold.
#[derive(Debug, Default)]
pub struct Merged {
    /// The sum.
    pub fold: Fold,
    /// How many runs of the plan stand in no file, and the seed of the first.
    pub missing: Option<(u64, u64)>,
    /// How many stood in several files.
    pub repeated: u64,
    /// The builds that wrote the lines, in the order of their first lines.
    pub builds: Vec<String>,
}

/// The bits of a run's entry that hold the index of its build in [`Merged::builds`]. The others are a hash of its result.
const BUILD_BITS: u64 = 0xffff;
/// The name of a build whose lines have no `build`.
const UNNAMED_BUILD: &str = "highwater 0.1.0";

/// Adds up the lines of files. An error names the file, the line and a remedy.
pub fn merge(plan: &Plan, files: &[PathBuf]) -> Result<Merged, String> {
    let mut merged = Merged::default();
    // Eight bytes a run, to tell whether it is there and whether a second one is the same.
    let size = plan.whole();
    if size > MOST {
        let why = format!("error: a sweep of {size} runs cannot be merged, expected at most {MOST}");
        return Err(format!("{why}\n  = help: merge a range of --seeds at a time"));
    }
    let mut seen = vec![0_u64; size as usize];
    for path in files {
        read(plan, path, |line, build| add(plan, &mut merged, &mut seen, line, build))?;
    }
    let missing = seen.iter().filter(|seen| **seen == 0).count() as u64;
    let first = seen.iter().position(|seen| *seen == 0);
    let cases = plan.cases.len() as u64;
    merged.missing = first.map(|place| (missing, plan.seeds.0 + place as u64 / cases));
    Ok(merged)
}

/// Adds a line. It is an error if another build has another result for the same run.
fn add(
    plan: &Plan,
    merged: &mut Merged,
    seen: &mut [u64],
    mut line: Line,
    build: &str,
) -> Result<(), String> {
    let index = merged.builds.iter().position(|known| known == build).unwrap_or_else(|| {
        merged.builds.push(build.to_owned());
        merged.builds.len() - 1
    });
    let index = (index as u64).min(BUILD_BITS);
    let hash = xxh3_64(format!("{} {}", line.verdict.word(), line.digest).as_bytes());
    let hash = hash.max(BUILD_BITS + 1) & !BUILD_BITS;
    let known = &mut seen[plan.place(line.seed, line.case) as usize];
    if *known & !BUILD_BITS == hash {
        merged.repeated += 1;
        return Ok(());
    }
    if *known != 0 {
        if *known & BUILD_BITS != index {
            let other = &merged.builds[(*known & BUILD_BITS) as usize];
            return Err(format!(
                "seed {} is of {build}, and another build, {other}, had another result",
                line.seed
            ));
        }
        merged.repeated += 1;
        line.verdict = Verdict::Nondeterministic;
        line.why = "Two files have this run with different digests.".to_owned();
    }
    *known = hash | index;
    merged.fold.add(plan, &line);
    Ok(())
}

fn read(
    plan: &Plan,
    path: &Path,
    mut each: impl FnMut(Line, &str) -> Result<(), String>,
) -> Result<(), String> {
    let shown = path.display();
    let remedy = "run that part again; its file is written anew";
    let mut reader =
        text::open(path).map_err(|e| format!("error: {shown}{}: {e}\n  = help: {remedy}", e.place()))?;
    let mut bytes = Vec::new();
    for number in 1.. {
        bytes.clear();
        let refuse = |why: &str, help: &str| format!("error: {shown}:{number}: {why}\n  = help: {help}");
        if reader.read_until(b'\n', &mut bytes).map_err(|e| refuse(&e.to_string(), remedy))? == 0 {
            break;
        }
        let text =
            std::str::from_utf8(&bytes).map_err(|e| refuse(&format!("not UTF-8 text: {e}"), remedy))?;
        // Files that were joined or edited have empty lines.
        if text.trim().is_empty() {
            continue;
        }
        let line = Line::parse(text, plan).map_err(|misfit| match misfit {
            Misfit::Damaged(_) if !text.ends_with('\n') => {
                refuse("the line has no end: the file is cut off", remedy)
            }
            Misfit::Damaged(why) => refuse(&why, remedy),
            Misfit::Foreign => refuse(
                "this run is of another scenario, or was made with other --set or --mutant options",
                "give --merge the scenario and the options with which all parts were made",
            ),
        })?;
        let value: serde_json::Value = serde_json::from_str(text).unwrap_or_default();
        each(line, value["build"].as_str().unwrap_or(UNNAMED_BUILD))
            .map_err(|why| refuse(&why, "run all parts with the same build (highwater --version)"))?;
    }
    Ok(())
}
