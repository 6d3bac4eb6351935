//! Saves a failed or crashed run as a self-contained scenario file, with its programs' output.

use std::collections::BTreeMap;
use std::path::PathBuf;

use account::{RunReport, Verdict};
use search::sweep::summary::failure_reason;
use serde::{Deserialize, Serialize};

use crate::faults::ServiceFaultKind;
use crate::faults::episode::Episode;
use crate::results::advice::advice;
use crate::runs::{Executor, Run};
use crate::{findings, saved_failure};

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SavedRun {
    pub seed: u64,
    /// The texts of its crashes, by their signatures.
    pub crashes: BTreeMap<String, String>,
    /// The checker or the verdict.
    pub name: String,
    pub reason: String,
    pub advice: Vec<String>,
    /// `None` for a run of the reference.
    pub faults: Option<String>,
    /// The targets and outcomes of its named faults.
    #[serde(default)]
    pub details: Vec<String>,
    /// Empty for the default setting.
    pub setting: String,
    /// True if its scenario passes, but cannot serve as the reference.
    pub is_rejected: bool,
    /// The description of a library's bug with the same symptoms.
    #[serde(default)]
    pub library_bug: Option<String>,
    /// The entries that would accept its findings.
    #[serde(default)]
    pub entries: Vec<String>,
    /// The saved failure that it repeats.
    #[serde(default)]
    pub kept_as: Option<PathBuf>,
    /// True if it fails in another way than that saved failure.
    #[serde(default)]
    pub differs_from_kept: bool,
    pub scenario: String,
    pub output: String,
    /// The lines that show the threads and stacks of a program that has stalled.
    #[serde(default)]
    pub stall: Vec<String>,
    /// `None` if it was read from the lines of a shard.
    #[serde(skip)]
    pub report: Option<RunReport>,
}

impl SavedRun {
    pub fn new(run: &Run, executor: &Executor) -> SavedRun {
        let report = &run.result.report;
        let deciding = report.violations.iter().find(|violation| violation.guaranteed);
        let about_program = deciding.filter(|violation| report.programs.contains_key(&violation.subject));
        let reason = match about_program.filter(|_| report.verdict != Verdict::Expectation) {
            Some(violation) => violation.explanation.clone(),
            None => failure_reason(report),
        };
        let (output, stall) = executor.output(run).unwrap_or_default();
        let named = run.episodes.iter().filter(|episode| episode.kinds().any(ServiceFaultKind::is_named));
        SavedRun {
            seed: run.seed(),
            crashes: run.crashes().map(|crash| (crash.signature.clone(), crash.text.clone())).collect(),
            name: deciding
                .map_or_else(|| report.verdict.label().to_lowercase(), |finding| finding.name.clone()),
            reason,
            advice: advice(run),
            faults: run.setup.reference.is_none().then(|| run.describe_faults()),
            details: named.map(Episode::details).collect(),
            setting: run.setup.setting.describe().join(", "),
            is_rejected: run.is_rejected,
            library_bug: findings::library_bug(run).map(str::to_owned),
            entries: findings::entries_for(run),
            kept_as: run.kept_as.clone(),
            differs_from_kept: run.differs_from_kept,
            scenario: search::shrink::write::text(&saved_failure::document(run, executor)),
            output,
            stall,
            report: Some(report.clone()),
        }
    }

    /// Names a failure, and the faults that remain after shrinking.
    pub fn title(&self) -> String {
        format!("{} (faults: {})", self.name, self.faults.as_deref().unwrap_or("none"))
    }
}
