//! Runs the steps of a branch: from the run that it shares with others, or else from the start.

use std::collections::BTreeMap;
use std::sync::Mutex;

use scenario::{Duration, Scenario, Step};
use serde_json::Value;
use sim::runner::environment::view::SimView;
use sim::runner::{self, Checkpoint, Outcome, RunError, Setup};

use super::base::Base;
use super::branch::Branch;
use super::error::SearchError;
use super::moments;
use super::options::SearchOptions;
use super::snapshot::Snapshot;
use super::timing::SECOND;

pub struct Executor {
    pub base: Base,
    pub clones: bool,
    setup: Setup,
    /// By their JSON. All plans together have a few hundred different steps.
    parsed: Mutex<BTreeMap<String, Step>>,
}

impl Executor {
    pub fn new(base: Base, setup: Setup, search: &SearchOptions) -> Executor {
        let clones = search.clones && Checkpoint::can_continue(&base.scenario, &setup.addons);
        Executor { base, clones, setup, parsed: Mutex::default() }
    }

    pub fn seed(&self) -> u64 {
        self.setup.seed
    }

    /// Returns the state after the steps of a branch, or `None` if the run ends in them.
    pub fn visit(&self, branch: &mut Branch) -> Result<Option<Snapshot>, SearchError> {
        Ok(self.advance(branch)?.map(|checkpoint| checkpoint.inspect(Snapshot::of)))
    }

    /// Lets whole seconds pass after the steps of a branch, until `is_over` accepts the run and the time so far. Returns the
    /// branch at that moment, or `None` if the run ends before it.
    pub fn wait_until(
        &self,
        branch: &mut Branch,
        is_over: impl Fn(&SimView<'_>, Duration) -> bool + Send + 'static,
    ) -> Result<Option<Branch>, SearchError> {
        assert!(self.clones, "only a copy of a run can be continued");
        let waited =
            self.advance(branch)?.and_then(|checkpoint| checkpoint.waited(Duration(SECOND), is_over));
        Ok(waited.map(|(checkpoint, time)| {
            let mut later = branch.at(moments::settled(time));
            later.shared = Some((checkpoint, later.steps.len()));
            later
        }))
    }

    /// Runs a whole plan, with the file's own steps after it and the final checks.
    pub fn finish(&self, branch: &Branch) -> Result<Result<Outcome, RunError>, SearchError> {
        let Base { scenario, gap, .. } = &self.base;
        let renumbered = |step: &Step| Step { index: step.index + branch.steps.len(), ..step.clone() };
        let mut steps = self.remaining_steps(branch)?;
        steps.extend(scenario.steps[*gap..].iter().map(renumbered));

        Ok(match &branch.shared {
            Some((checkpoint, _)) => checkpoint.run_to_end(&steps),
            None => runner::run(&Scenario { steps, ..scenario.clone() }, &self.setup),
        })
    }

    /// Takes the steps of a branch, so that the plans which extend it need not repeat them. Returns the run after them.
    pub fn advance(&self, branch: &mut Branch) -> Result<Option<Checkpoint>, SearchError> {
        let steps = self.remaining_steps(branch)?;
        let reached = match &branch.shared {
            Some((checkpoint, _)) if steps.is_empty() => Some(checkpoint.clone()),
            Some((checkpoint, _)) => checkpoint.extended(&steps),
            None => Checkpoint::after(&self.base.scenario, &self.setup, &steps),
        };

        if let Some(checkpoint) = reached.as_ref().filter(|_| self.clones) {
            branch.shared = Some((checkpoint.clone(), branch.steps.len()));
        }
        Ok(reached)
    }

    /// Returns the steps up to the end of a branch that its shared run has not taken.
    fn remaining_steps(&self, branch: &Branch) -> Result<Vec<Step>, SearchError> {
        let Base { scenario, gap, line, .. } = &self.base;
        let taken = branch.shared.as_ref().map(|(_, taken)| *taken);

        let mut steps = if taken.is_none() { scenario.steps[..*gap].to_vec() } else { Vec::new() };
        for (position, json) in branch.steps.iter().enumerate().skip(taken.unwrap_or(0)) {
            steps.push(Step { index: gap + position, line: *line, ..self.parse(json, branch)? });
        }
        Ok(steps)
    }

    fn parse(&self, json: &Value, branch: &Branch) -> Result<Step, SearchError> {
        let text = json.to_string();
        let mut parsed = self.parsed.lock().expect("parsing a step does not panic");
        if let Some(step) = parsed.get(&text) {
            return Ok(step.clone());
        }

        let aliases =
            branch.steps.iter().filter_map(|step| step["as"].as_str()).filter(|alias| json["as"] != **alias);
        let step = scenario::parse_step(&self.base.scenario, 0, json, &aliases.map(str::to_owned).collect());
        let step = step.map_err(|error| SearchError::Step { step: text.clone(), reason: error.text })?;
        parsed.insert(text, step.clone());
        Ok(step)
    }
}
