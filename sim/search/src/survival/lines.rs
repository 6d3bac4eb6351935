//! The lines of `sweep --max-faults --jsonl`, and the merge of those that shards have written.
//!
//! Each plan has the line of a run, with a [`PlanEntry`] under [`PLAN_KEY`]. The number of plans is not known in advance,
//! so a shard also writes a [`LevelEnd`] after its last plan of each number of faults. The merge claims a depth only if
//! it has that line from every shard, and as many different plans as those lines count.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use account::Verdict;
use account::plain::{counted, thousands};
use checkers::Checker;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use xxhash_rust::xxh3::xxh3_64;

use super::answers::{PlanEntry, Survival, TriedPlan};
use crate::plans::{Damage, Harm, Impact, PlanSearch, Question, Subject, Weight};
use crate::sweep::explanation::title;
use crate::sweep::merge::{self, BadLine, MergeError, Merged};
use crate::sweep::plan::Plan;
use crate::sweep::summary::{LineError, RunSummary};

pub const PLAN_KEY: &str = "plan";
/// The key that only a [`LevelEnd`] has.
const LEVEL_END_KEY: &str = "complete_faults";

/// Says that a shard has tried all its plans of one number of faults. The names of the fields are a public interface.
#[derive(Debug, Serialize, Deserialize)]
pub struct LevelEnd {
    /// A hash of the sweep's cases and seeds.
    of: String,
    complete_faults: u32,
    shard: (u64, u64),
    plans: u64,
}

impl LevelEnd {
    pub fn new(sweep: &Plan, faults: u32, plans: u64) -> LevelEnd {
        LevelEnd { of: fingerprint(sweep), complete_faults: faults, shard: sweep.shard, plans }
    }
}

/// Paths and the order of scenarios are no part of it, since a shard may have run in another folder.
fn fingerprint(sweep: &Plan) -> String {
    let cases = sweep.cases.iter().enumerate();
    let mut cases = Vec::from_iter(cases.map(|(index, case)| (sweep.fingerprint_of(index), case.name())));
    cases.sort_unstable();
    let text = serde_json::json!([cases, sweep.seeds.to_string()]).to_string();
    format!("{:016x}", xxh3_64(text.as_bytes()))
}

/// Returns the search of a seed and a case, which knows the topics that were not simulated.
pub type SearchOf<'a> = &'a dyn Fn(u64, usize) -> Option<Arc<PlanSearch>>;

/// Adds the plans of all files to `survival`. Also returns a sentence on the shortest plans that are missing, if any are.
pub fn merge(
    sweep: &Plan,
    files: &[PathBuf],
    survival: &mut Survival,
    search_of_run: SearchOf<'_>,
) -> Result<(Merged, Option<String>), MergeError> {
    let mut shards = ShardLines::default();
    for path in files {
        merge::read_lines(path, |text| shards.add(sweep, survival, search_of_run, text))?;
    }

    survival.renumber(|tried| shards.seen[&search_of(tried)].range(..place_of(tried)).count() as u64);
    for faults in 0..=survival.max_faults {
        if let Some(gap) = shards.gap(faults) {
            return Ok((shards.merged, Some(gap)));
        }
        survival.complete_faults = Some(faults);
    }
    Ok((shards.merged, None))
}

/// The place of a plan in its search: its level, its batch, and its index in that batch.
type PlanPlace = (u32, u64, u32);

fn place_of(tried: &TriedPlan) -> PlanPlace {
    (tried.entry.level, tried.entry.batch, tried.entry.index_in_batch)
}

fn search_of(tried: &TriedPlan) -> (u64, usize) {
    (tried.summary.seed, tried.summary.case)
}

/// The lines of earlier releases say only which questions a plan has broken.
fn impact_of_questions(tried: &TriedPlan) -> Impact {
    let run = &tried.summary;
    let damage = |question: &Question| {
        let (harm, fails) = match question {
            Question::Loss => (Harm::Loss, run.fails_checker(Checker::LostWrite)),
            Question::Duplicates => (Harm::Duplicate, run.fails_checker(Checker::Duplicate)),
            Question::Invariant(name) => (Harm::Invariant(name.clone()), run.fails_invariant(name)),
            Question::Checks | Question::Outage => (Harm::Check(title(run)), true),
        };
        Damage { harm, weight: if fails { Weight::Forbidden } else { Weight::Allowed }, exemption: None }
    };
    let failure = run.verdict.is_failure().then(|| run.reason.clone());
    Impact { damages: tried.entry.broken.iter().map(damage).collect(), failure, ..Impact::default() }
}

/// What the files have said so far.
#[derive(Default)]
struct ShardLines {
    merged: Merged,
    /// For each seed and case, what [`Merged::add`] remembers of each plan.
    seen: BTreeMap<(u64, usize), BTreeMap<PlanPlace, u64>>,
    /// For each number of faults and number of shards, the plans of each shard that has finished.
    finished: BTreeMap<(u32, u64), BTreeMap<u64, u64>>,
}

impl ShardLines {
    fn add(
        &mut self,
        sweep: &Plan,
        survival: &mut Survival,
        search_of_run: SearchOf<'_>,
        text: &str,
    ) -> Result<(), BadLine> {
        let lacks = |key| BadLine::Invalid(LineError::MissingKey(key));
        let line: Value =
            serde_json::from_str(text).map_err(|error| BadLine::Invalid(LineError::NotJson(error)))?;
        if line.get(LEVEL_END_KEY).is_some() {
            return self.add_end(sweep, &LevelEnd::deserialize(&line).map_err(|_| lacks(LEVEL_END_KEY))?);
        }

        let summary = RunSummary::parse(text, sweep).map_err(BadLine::Invalid)?;
        let entry = PlanEntry::deserialize(&line[PLAN_KEY]).ok();
        let entry =
            entry.filter(|entry| entry.plan.faults <= survival.max_faults).ok_or_else(|| lacks(PLAN_KEY))?;
        let mut tried = TriedPlan { entry, summary };

        let known = self.seen.entry(search_of(&tried)).or_default().entry(place_of(&tried)).or_default();
        if self.merged.add(sweep, known, &mut tried.summary, &line)? {
            let has_impacts = line[PLAN_KEY].get("impacts").is_some();
            survival.has_subjects &= has_impacts;
            if tried.summary.verdict == Verdict::Nondeterministic {
                tried.entry.broken = vec![Question::Checks];
            }
            if !has_impacts || tried.summary.verdict == Verdict::Nondeterministic {
                tried.entry.impacts = vec![(Subject::Cluster, impact_of_questions(&tried))];
            }
            let search =
                search_of_run(tried.summary.seed, tried.summary.case).ok_or_else(|| lacks("seed"))?;
            survival.add(tried, &search);
        }
        Ok(())
    }

    fn add_end(&mut self, sweep: &Plan, end: &LevelEnd) -> Result<(), BadLine> {
        let (index, shards) = end.shard;
        if end.of != fingerprint(sweep) {
            return Err(BadLine::Invalid(LineError::OtherScenario));
        }
        if !(1..=shards).contains(&index) {
            return Err(BadLine::Invalid(LineError::MissingKey("shard")));
        }
        self.finished.entry((end.complete_faults, shards)).or_default().insert(index, end.plans);
        Ok(())
    }

    /// Says why the plans with this many faults are not complete, or returns `None` if they are.
    fn gap(&self, faults: u32) -> Option<String> {
        let level = format!("plans of {}", counted(faults.into(), "fault"));

        // The files may come from several ways of splitting the sweep, of which one must be whole.
        let splits = self.finished.range((faults, 0)..=(faults, u64::MAX));
        let fullest = splits.min_by_key(|((_, shards), finished)| shards - finished.len() as u64);
        let Some(((_, shards), finished)) = fullest else {
            return Some(format!("no shard in these files has finished its {level}"));
        };
        if let Some(index) = (1..=*shards).find(|index| !finished.contains_key(index)) {
            return Some(match faults {
                0 => format!("shard {index}/{shards} is missing from these files"),
                _ => format!("shard {index}/{shards} has not finished its {level} in these files"),
            });
        }

        let expected = finished.values().copied().fold(0, u64::saturating_add);
        let found =
            self.seen.values().flat_map(BTreeMap::keys).filter(|place| place.0 == faults).count() as u64;
        (found != expected).then(|| {
            format!(
                "the shards have tried {} {level}, but these files have {}",
                thousands(expected),
                thousands(found)
            )
        })
    }
}
