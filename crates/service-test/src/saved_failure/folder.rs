//! The folder in which a team keeps saved failures for its gate.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use super::SavedFailure;
use crate::faults::FaultKind;
use crate::faults::episode::Episode;
use crate::planner::trace::Trial;
use crate::runs::{Executor, Run};
use crate::setup::Setup;

/// A saved failure whose faults the gate aims at today's program, with today's options and reference.
#[derive(Clone, Debug)]
pub struct KeptFailure {
    pub path: PathBuf,
    pub record: SavedFailure,
    pub trial: Trial,
}

/// Reads the scenarios of a folder, which need not exist, in the order of their names. An error is a complete message.
pub fn read(folder: &Path, program: &str) -> Result<Vec<KeptFailure>, String> {
    let unreadable = |error: std::io::Error| format!("error: {} cannot be read: {error}", folder.display());
    let entries = match std::fs::read_dir(folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.map_err(unreadable)?,
    };

    let mut paths = Vec::new();
    for entry in entries {
        let path = entry.map_err(unreadable)?.path();
        let is_hidden = path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."));
        if path.is_dir() && !is_hidden {
            let help = format!("move its saved failures to {}", folder.display());
            return Err(format!(
                "error: {} is a folder, which the gate would not run\n  = help: {help}",
                path.display()
            ));
        }
        // Logs and notes may lie beside the scenarios.
        if !is_hidden && path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("json")) {
            paths.push(path);
        }
    }
    paths.sort();
    paths.into_iter().map(|path| KeptFailure::read(path, program)).collect()
}

impl KeptFailure {
    fn read(path: PathBuf, program: &str) -> Result<KeptFailure, String> {
        let scenario =
            scenario::load(&path).and_then(|file| file.variant(None)).map_err(|error| error.to_string())?;
        let refuse = |problem: String| {
            let help = "the gate runs only failures as `highwater test` has saved them. Find the failure again, or keep \
                        this file elsewhere and run it with `highwater sweep`";
            format!("error: {}: {problem}\n  = help: {help}", path.display())
        };
        if !scenario.invariants.is_empty() {
            return Err(refuse("it has \"invariants\", which the gate would not check".to_owned()));
        }
        let record = SavedFailure::of(&scenario).map_err(refuse)?;
        let record = record.ok_or_else(|| refuse("it has no key \"saved_failure\"".to_owned()))?;

        let episodes: Result<Vec<Episode>, String> =
            record.episodes.iter().map(|it| it.episode(program)).collect();
        record.setting.check().map_err(refuse)?;
        let trial = Trial { episodes: episodes.map_err(refuse)?, setting: record.setting };
        Ok(KeptFailure { path, record, trial })
    }

    /// Returns a kind of its faults that `--faults` or `--skip` leaves out. Fails if a fault no longer applies.
    pub fn left_out_kind(&self, setup: &Setup) -> Result<Option<FaultKind>, String> {
        let kinds: Vec<FaultKind> = self.trial.episodes.iter().flat_map(Episode::kinds).collect();
        let chosen = &setup.options.chosen;
        let is_left_out =
            |kind: &FaultKind| setup.skips(*kind) || !chosen.is_empty() && !chosen.contains(kind);
        if let Some(kind) = kinds.iter().copied().find(is_left_out) {
            return Ok(Some(kind));
        }

        match kinds.iter().find_map(|kind| Some((kind.name(), kind.missing_option(setup)?))) {
            Some((kind, option)) => Err(format!(
                "error: {}: its fault {kind} needs {option}\n  = help: add that to the options, or delete the file",
                self.path.display()
            )),
            None => Ok(None),
        }
    }

    /// Fails if its faults name something that today's options lack, such as a dependency.
    pub fn check(&self, setup: &Setup, executor: &Executor) -> Result<(), String> {
        let document = setup.with_setting(self.trial.setting).document(&self.trial.episodes);
        let refuse =
            |error| format!("error: {}: its faults do not fit this test: {error}", self.path.display());
        executor.load(&setup.options.file_name(self.record.seed), &document).map(drop).map_err(refuse)
    }

    /// Returns a fault that has fired in the recorded run, and not in this one.
    pub fn missed_fault(&self, run: &Run) -> Option<String> {
        let outcomes = run.episode_outcomes();
        let faults = run.episodes.iter().flat_map(|episode| &episode.faults);
        let fired_then = self.record.episodes.iter().flat_map(|episode| &episode.fired);
        let fired_now = outcomes.iter().flat_map(|outcome| &outcome.fired);
        let missed = faults.zip(fired_then.zip(fired_now)).find(|(_, (then, now))| **then && !**now);
        missed.map(|(fault, _)| format!("The fault \"{}\"", fault.label()))
    }
}
