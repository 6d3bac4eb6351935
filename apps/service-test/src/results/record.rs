//! The data of one run for a test's report. A shard writes it to its lines, so that a merge gives the same report.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::faults::episode::Episode;
use crate::planner::Planner;
use crate::reference::Reference;
use crate::results::saved::SavedRun;
use crate::runs::Run;
use crate::setup::observed::Expected;

/// The name for warnings about the run itself, which have none in a report.
pub const RUN_WARNING: &str = "run";

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RunRecord {
    pub shard: (u64, u64),
    pub counts: Counts,
    pub faults: Vec<FaultRecord>,
    /// By name and text.
    pub warnings: Vec<(String, String)>,
    pub crashes: Vec<CrashRecord>,
    /// A phrase for each client that achieved nothing.
    pub idle: Vec<String>,
    pub libraries: Vec<String>,
    /// The report of a run that has reached the limit of processor time, and so has no verdict.
    pub unfinished: Option<String>,
    pub saved: Option<SavedRun>,
    /// Set if it has failed only with accepted findings.
    #[serde(default)]
    pub accepted: Option<AcceptedRun>,
    /// The positions of the accepted entries whose faults it has had.
    #[serde(default)]
    pub tried_entries: Vec<usize>,
    /// Set if it has changed since the previous run.
    pub basis: Option<Basis>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct AcceptedRun {
    /// The positions of the entries in their file.
    pub entries: Vec<usize>,
    /// The first line of its report.
    pub reason: String,
    pub faults: String,
}

/// The numbers of inputs, by outcome.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Counts {
    pub inputs: u64,
    pub missing: u64,
    pub repeated: u64,
    pub same_states: u64,
    /// The inputs with a dead letter by topic, and those with a result by place.
    pub dead_letters: BTreeMap<String, u64>,
    pub results: BTreeMap<String, u64>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FaultRecord {
    pub kind: String,
    /// The point and the outcome, if the search has aimed it.
    pub combination: Option<String>,
    pub has_fired: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CrashRecord {
    pub program: String,
    pub exit_code: i32,
    pub signature: String,
    pub error: String,
    pub text: String,
    /// True if the run had no fault that is not retriable, or no fault at all.
    pub is_retriable: bool,
    #[serde(default)]
    pub is_without_faults: bool,
    pub has_fault_signal: bool,
    /// The faults of the run, in words.
    pub faults: String,
}

impl CrashRecord {
    /// Returns true if the run had faults, and all of them were retriable.
    pub fn is_under_retriable_faults(&self) -> bool {
        self.is_retriable && !self.is_without_faults
    }

    /// Returns true unless the exit may be a correct reaction to the faults.
    pub fn is_serious(&self) -> bool {
        self.is_retriable || self.has_fault_signal
    }
}

/// The data of the whole test for its report, from the options, the reference and the planner.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Basis {
    pub promise: String,
    pub count_varies: bool,
    /// The name by which the user knows each place of results.
    pub labels: BTreeMap<String, String>,
    /// Sentences on what the runs without faults have shown, and on what the seeds do not check.
    pub findings: Vec<String>,
    pub limits: Vec<String>,
    /// A number of partitions with which the program has failed without faults.
    pub unsupported_partitions: Option<u32>,
    /// True if it has failed without faults when its results had more partitions than its inputs.
    pub needs_equal_partitions: bool,
    /// The kinds of faults that apply to the program.
    pub kinds: Vec<String>,
    pub named_kinds: u64,
    pub points: BTreeMap<String, PointRecord>,
    /// The first keys of `test` in the JSON document.
    pub json: Value,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct PointRecord {
    pub outcomes: u64,
    /// True if the program reaches it only after a fault.
    pub only_in_recovery: bool,
}

impl RunRecord {
    pub fn new(run: &Run, shard: (u64, u64)) -> RunRecord {
        let report = &run.result.report;
        let is_crash = |text: &&String| run.crashes().any(|crash| crash.text == **text);
        let about_run = report.warnings.iter().filter(|text| !is_crash(text)).map(|text| (RUN_WARNING, text));
        let habits = report.programs.values().flat_map(|program| &program.warnings);
        let warnings = about_run.chain(habits.map(|warning| (warning.name, &warning.text)));
        let is_retriable = run.episodes.iter().all(Episode::is_retriable);
        let crashes = report
            .programs
            .iter()
            .flat_map(|(name, program)| program.crashes.iter().map(move |it| (name, it)));
        let crashes = crashes.map(|(program, crash)| CrashRecord {
            program: program.clone(),
            exit_code: crash.exit_code,
            signature: crash.signature.clone(),
            error: crash.error.clone(),
            text: crash.text.clone(),
            is_retriable,
            is_without_faults: run.episodes.is_empty(),
            has_fault_signal: crash.has_fault_signal,
            faults: run.describe_faults(),
        });
        RunRecord {
            shard,
            counts: Counts::of(run),
            faults: faults(run),
            warnings: warnings.map(|(name, text)| (name.to_owned(), text.clone())).collect(),
            crashes: crashes.collect(),
            idle: report.scope.idle.iter().map(|client| client.summary()).collect(),
            libraries: run.program().map(|program| program.libraries.clone()).unwrap_or_default(),
            unfinished: report.reason.clone().filter(|_| run.is_unfinished()),
            saved: None,
            accepted: None,
            tried_entries: Vec::new(),
            basis: None,
        }
    }
}

fn faults(run: &Run) -> Vec<FaultRecord> {
    let mut records = Vec::new();
    for (episode, outcome) in run.episodes.iter().zip(run.episode_outcomes()) {
        records.extend(episode.faults.iter().zip(outcome.fired).map(|(fault, has_fired)| FaultRecord {
            kind: fault.kind().name().to_owned(),
            combination: fault.point().map(|_| fault.label()),
            has_fired: has_fired && !run.is_unfinished(),
        }));
    }
    records
}

impl Counts {
    fn of(run: &Run) -> Counts {
        // A run that expects nothing cannot say what is missing.
        let is_judged = !matches!(run.setup.observed.expected, Expected::Any);
        let Some(delivery) = run.program().filter(|_| is_judged).and_then(|it| it.delivery.as_ref()) else {
            return Counts::default();
        };
        let with_result = |place: String| {
            let inputs = delivery.outcomes.inputs.iter().filter(|input| input.results.contains_key(&place));
            let count = inputs.count() as u64;
            (place, count)
        };
        Counts {
            inputs: delivery.inputs,
            missing: delivery.missing(),
            repeated: delivery.duplicates,
            same_states: u64::from(delivery.same_state == Some(true)),
            dead_letters: delivery.dead_letters.clone(),
            results: run.setup.places().into_iter().map(with_result).collect(),
        }
    }

    /// Saturates, because the lines of a shard may come from any file.
    pub fn add(&mut self, other: &Counts) {
        let add = |sum: &mut u64, count: u64| *sum = sum.saturating_add(count);
        add(&mut self.inputs, other.inputs);
        add(&mut self.missing, other.missing);
        add(&mut self.repeated, other.repeated);
        add(&mut self.same_states, other.same_states);
        for (sums, counts) in
            [(&mut self.dead_letters, &other.dead_letters), (&mut self.results, &other.results)]
        {
            counts.iter().for_each(|(place, count)| add(sums.entry(place.clone()).or_default(), *count));
        }
    }
}

impl Basis {
    pub fn new(reference: &Reference, planner: &Planner) -> Basis {
        let setup = &reference.setup;
        let reference = Some(reference).filter(|reference| reference.has_runs());
        let mut kinds = setup.named_kinds();
        let mut points = BTreeMap::new();
        let named_kinds = kinds.len() as u64;
        for (point, outcomes, only_in_recovery) in planner.points() {
            kinds.extend(outcomes.iter().map(|outcome| point.kind_of(*outcome)));
            points
                .insert(point.to_string(), PointRecord { outcomes: outcomes.len() as u64, only_in_recovery });
        }
        let kinds = setup.observed.kinds.iter().filter(|kind| kinds.contains(kind));
        Basis {
            promise: setup.promise(),
            count_varies: reference.is_some_and(Reference::count_varies),
            labels: setup.places().into_iter().map(|place| (place.clone(), setup.label(&place))).collect(),
            findings: reference
                .into_iter()
                .flat_map(Reference::findings)
                .chain(setup.describe_pace())
                .collect(),
            limits: reference.map(Reference::limits).unwrap_or_default(),
            needs_equal_partitions: setup.observed.needs_equal_partitions,
            unsupported_partitions: setup.observed.unsupported_partitions,
            kinds: kinds.map(|kind| kind.name().to_owned()).collect(),
            named_kinds,
            points,
            json: json!({
                "from": setup.options.sources().collect::<Vec<_>>(),
                "to": setup.places(),
                "rate": setup.options.has_input().then(|| setup.usual_rate()),
                "within_seconds": setup.within(),
                "reference": reference.map(Reference::to_json),
            }),
        }
    }
}
