//! The folder in which a team keeps saved failures for its gate.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use super::SavedFailure;
use super::episodes::SavedEpisode;
use crate::faults::ServiceFaultKind;
use crate::planner::trace::Trial;
use crate::runs::{Executor, Run};
use crate::setup::Setup;
use crate::setup::targets::NEEDS_WRITES;

/// A file of the folder.
#[derive(Clone, Debug)]
pub struct StoredFailure {
    pub path: PathBuf,
    pub record: SavedFailure,
    /// The kinds of faults in each episode.
    kinds: Vec<Vec<ServiceFaultKind>>,
}

/// A saved failure whose faults the gate aims at today's program, with today's options and reference.
#[derive(Clone, Debug)]
pub struct KeptFailure {
    pub path: PathBuf,
    pub record: SavedFailure,
    pub trial: Trial,
    /// For each fault, whether it has fired in the recorded run.
    fired: Vec<bool>,
}

/// Reads the scenarios of a folder, which need not exist, in the order of their names. An error is a complete message.
pub fn read(folder: &Path) -> Result<Vec<StoredFailure>, String> {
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
    paths.into_iter().map(StoredFailure::read).collect()
}

impl StoredFailure {
    fn read(path: PathBuf) -> Result<StoredFailure, String> {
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

        let kinds: Result<Vec<_>, String> = record.episodes.iter().map(SavedEpisode::kinds).collect();
        let kinds = kinds.map_err(refuse)?;
        record.setting.check().map_err(refuse)?;
        Ok(StoredFailure { path, record, kinds })
    }

    /// Returns a kind of its faults that `--faults` or `--skip` leaves out. Fails if a fault no longer applies.
    pub fn left_out_kind(&self, setup: &Setup) -> Result<Option<ServiceFaultKind>, String> {
        let chosen = &setup.options.chosen;
        let is_left_out =
            |kind: &ServiceFaultKind| setup.skips(*kind) || !chosen.is_empty() && !chosen.contains(kind);
        if let Some(kind) = self.kinds.concat().into_iter().find(is_left_out) {
            return Ok(Some(kind));
        }

        // The first fault of an episode can lead to writes that the program does not make otherwise.
        let lack = |(position, kind): (usize, &ServiceFaultKind)| {
            let option =
                kind.missing_option(setup).filter(|option| position == 0 || *option != NEEDS_WRITES)?;
            Some((kind.name(), option))
        };
        match self.kinds.iter().flat_map(|kinds| kinds.iter().enumerate()).find_map(lack) {
            Some((kind, option)) => Err(format!(
                "error: {}: its fault {kind} needs {option}\n  = help: add that to the options, or delete the file",
                self.path.display()
            )),
            None => Ok(None),
        }
    }

    /// Aims its faults at today's program. Fails if they name something that today's options lack.
    pub fn aim(&self, setup: &Setup, executor: &Executor) -> Result<KeptFailure, String> {
        let refuse = |error: String| {
            format!("error: {}: its faults do not fit this test: {error}", self.path.display())
        };
        let mut trial = Trial { episodes: Vec::new(), setting: self.record.setting };
        let mut fired = Vec::new();
        for saved in &self.record.episodes {
            let (episode, has_fired) = saved.episode(setup).map_err(refuse)?;
            trial.episodes.push(episode);
            fired.extend(has_fired);
        }

        let document = setup.with_setting(trial.setting).document(&trial.episodes);
        let path = setup.options.file_name(self.record.seed);
        executor.load(&path, &document).map_err(|error| refuse(error.to_string()))?;
        Ok(KeptFailure { path: self.path.clone(), record: self.record.clone(), trial, fired })
    }
}

impl KeptFailure {
    /// Returns a fault that has fired in the recorded run, and not in this one.
    pub fn missed_fault(&self, run: &Run) -> Option<String> {
        let outcomes = run.episode_outcomes();
        let faults = run.episodes.iter().flat_map(|episode| &episode.faults);
        let fired_then = self.fired.iter();
        let fired_now = outcomes.iter().flat_map(|outcome| &outcome.fired);
        let missed = faults.zip(fired_then.zip(fired_now)).find(|(_, (then, now))| **then && !**now);
        missed.map(|(fault, _)| format!("The fault \"{}\"", fault.label()))
    }
}
