//! Runs the scenario of a task with single seeds, and sweeps it with a student's invariant.

use account::{InvariantOutcome, Verdict};
use scenario::Scenario;
use scenario::chapter::{SeededScenario, TabStart};
use search::shrink::write;
use serde::Serialize;
use serde_json::{Value, json};
use sim::runner::{self, Setup};

use crate::AttackError;
use crate::playback::load;

/// The name of a student's invariant that has none.
const OWN_NAME: &str = "my invariant";
/// Far more than one invariant needs, in bytes.
const MAX_INVARIANT_BYTES: usize = 2_000;
const FILE: &str = "scenario.json";

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct SeedRun {
    pub seed: u64,
    pub digest: String,
    /// The first invariant that the run has broken: its name, and what was found.
    pub broken: Option<(String, String)>,
}

/// A scenario file, and the commands that do with it what the page has done.
#[derive(Clone, Debug, Serialize)]
pub struct TerminalRecipe {
    pub file: &'static str,
    pub text: String,
    pub commands: Vec<String>,
}

/// A student's invariant with all seeds of its task.
#[derive(Clone, Debug, Serialize)]
pub struct InvariantSweep {
    /// The faulty scenario with the invariant.
    #[serde(skip)]
    pub document: Value,
    pub faulty: Vec<SeedRun>,
    pub repaired: Vec<SeedRun>,
}

/// Runs one of the seeds of a task.
pub fn run_seed(task: &SeededScenario, seed: u64) -> Result<SeedRun, AttackError> {
    if !task.seeds.contains(&seed) {
        let (first, last) = task.seeds.clone().into_inner();
        return Err(AttackError::Invalid(format!(
            "found the seed {seed}, expected one from {first} to {last}"
        )));
    }
    run(&task.start.scenario, seed)
}

impl InvariantSweep {
    pub fn of(
        faulty: &SeededScenario,
        repaired: &TabStart,
        text: &str,
    ) -> Result<InvariantSweep, AttackError> {
        let invariant = read_invariant(text)?;
        let with_invariant = |start: &TabStart| {
            let mut document = start.document.clone();
            document["invariants"] = json!([invariant]);
            document
        };
        let sweep = |document: &Value| -> Result<Vec<SeedRun>, AttackError> {
            let scenario = load(document)?;
            faulty.seeds.clone().map(|seed| run(&scenario, seed)).collect()
        };

        let document = with_invariant(&faulty.start);
        Ok(InvariantSweep {
            faulty: sweep(&document)?,
            repaired: sweep(&with_invariant(repaired))?,
            document,
        })
    }

    /// Returns the first run of the faulty scenario that breaks the invariant.
    pub fn counter_example(&self) -> Option<&SeedRun> {
        self.faulty.iter().find(|run| run.broken.is_some())
    }

    pub fn holds_after_repair(&self) -> bool {
        self.repaired.iter().all(|run| run.broken.is_none())
    }
}

impl TerminalRecipe {
    pub fn of_seed(task: &SeededScenario, seed: u64) -> TerminalRecipe {
        let mut recipe = TerminalRecipe::of_sweep(task, &task.start.document);
        recipe.commands.insert(0, format!("highwater run {FILE} --seed {seed}"));
        recipe
    }

    pub fn of_sweep(task: &SeededScenario, document: &Value) -> TerminalRecipe {
        let mut document = document.clone();
        // The path of the schema is relative to the chapter, and would be wrong in the student's folder.
        document.as_object_mut().expect("a scenario is an object").shift_remove("$schema");

        let (first, last) = task.seeds.clone().into_inner();
        let commands = vec![format!("highwater sweep {FILE} --seeds {first}..{last}")];
        TerminalRecipe { file: FILE, text: write::text(&document), commands }
    }
}

/// Reads an invariant as a scenario file has it, but with an optional name.
fn read_invariant(text: &str) -> Result<Value, AttackError> {
    let invalid = |problem: &str| {
        let example = r#"{ "always": { "client": "shop", "failed": 0 } }"#;
        AttackError::Invalid(format!("{problem}; write one invariant, such as {example}"))
    };
    if text.len() > MAX_INVARIANT_BYTES {
        return Err(invalid(&format!("found {} bytes, expected at most {MAX_INVARIANT_BYTES}", text.len())));
    }

    let mut invariant = scenario::tree::parse(text).map_err(|error| invalid(&error.text))?.to_json();
    if invariant.get("always").is_none() && invariant.get("never").is_none() {
        return Err(invalid("this has neither \"always\" nor \"never\""));
    }
    if invariant.get("name").is_none() {
        invariant["name"] = OWN_NAME.into();
    }
    Ok(invariant)
}

fn run(scenario: &Scenario, seed: u64) -> Result<SeedRun, AttackError> {
    let report = runner::run(scenario, &Setup::of_seed(seed))?.report;
    if matches!(report.verdict, Verdict::Crash | Verdict::Expectation) {
        let reason = search::sweep::summary::failure_reason(&report);
        return Err(AttackError::Undecided(format!("the task's steps fail with seed {seed}: {reason}")));
    }

    let mut broken = None;
    for invariant in report.invariants {
        match invariant.outcome {
            InvariantOutcome::Broken { found, .. } => broken = broken.or(Some((invariant.name, found))),
            InvariantOutcome::NeverMeasured { reason } | InvariantOutcome::Undecided { reason } => {
                let name = invariant.name;
                return Err(AttackError::Invalid(format!(
                    "\"{name}\" was not checked with seed {seed}: {reason}"
                )));
            }
            InvariantOutcome::Held | InvariantOutcome::Reached { .. } | InvariantOutcome::NotReached => {}
        }
    }
    Ok(SeedRun { seed, digest: report.digest, broken })
}
