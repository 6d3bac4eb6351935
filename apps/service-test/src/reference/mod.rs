//! The runs without faults, which check the user's [`contract`] and may tighten it.
//!
//! 1. A short run comes first, and sets the rate and the waits. If each input has one result in time, that is all.
//! 2. Fan-out and a final state count only if a second run, with the inputs in another order, agrees.
//! 3. A seed usually has more inputs than the reference. If it fails, the reference is made again with all of its
//!    inputs. If it passes, its results, their fields and its last routes are compared with the reference afterwards.
//! 4. If the first run is too short to show a commit or a write, a longer one finds out how long faults must wait.
//!
//! So no seed fails for an input that was not also run without faults.

mod comparison;
mod confirm;
mod contract;
mod describe;
mod pacing;
mod pattern;
mod rules;
mod speed;

use std::collections::BTreeSet;
use std::sync::Arc;

use account::Outcomes;
use scenario::secrets::Secrets;
use wire::ApiKey;
use world::intercept::Api;

use crate::runs::{Executor, Run, Stop};
use crate::script::writer::{COMMITS, WRITES};
use crate::setup::model::{self, Fate, Model, Sample};
use crate::setup::observed::Expected;
use crate::setup::{ReferenceRun, Setup};
use comparison::{Aspect, Comparison};
use confirm::InputSet;
pub use describe::advice_on_field;

/// With `--same-state`, the time for which input must go on after a fault has begun, in seconds.
const INPUT_AFTER_FAULT: f64 = 3.0;
/// With `--same-state`, the time by which the input outlasts that of the first run, in seconds.
const STATE_EXTRA_INPUT: f64 = 12.0;

/// What the runs without faults have shown.
pub struct Reference {
    /// The options, completed with the expected results.
    pub setup: Setup,
    seed: u64,
    runs: u64,
    /// The inputs that were run: this many of each steady feed, and perhaps the backlog.
    count: u32,
    has_backlog: bool,
    outcomes: Outcomes,
    /// One for each source. Empty with `--same-state`.
    models: Arc<[Model]>,
    /// True if more input did not change the final state.
    is_state_constant: bool,
    comparison: Comparison,
    /// The inputs of the last survey that has passed.
    surveyed: InputSet,
    has_survey_failed: bool,
    /// True once a run with a long wait was made.
    has_waited_longer: bool,
    /// The aspects in which some run has differed. Later scenarios state them for each input.
    suspected: BTreeSet<Aspect>,
    /// `outcomes` and `comparison` have the real results, so whatever quotes them must hide these.
    secrets: Secrets,
}

impl Reference {
    /// Returns a reference that has made no run. That of a program without input stays so.
    pub fn new(setup: Setup, seed: u64) -> Reference {
        Reference {
            setup,
            seed,
            runs: 0,
            count: 0,
            has_backlog: false,
            outcomes: Outcomes::default(),
            models: Arc::default(),
            is_state_constant: false,
            comparison: Comparison::default(),
            surveyed: InputSet::default(),
            has_survey_failed: false,
            has_waited_longer: false,
            suspected: BTreeSet::new(),
            secrets: Secrets::default(),
        }
    }

    /// Also returns the runs that show the points of the program.
    pub fn establish(setup: &Setup, executor: &Executor, seed: u64) -> Result<(Reference, Vec<Run>), Stop> {
        let mut reference = Reference::new(setup.clone(), seed);
        let first = reference.patiently(executor, |reference| reference.learn_expected(executor))?;
        let runs = reference.learn_rhythm(executor, first)?;
        reference.setup.observed.calls = runs.iter().flat_map(Run::calls_with_input).collect();
        let kinds = reference.setup.chosen_kinds();
        reference.setup.observed.kinds = kinds.map_err(|error| Stop::Error(format!("error: {error}")))?;
        Ok((reference, runs))
    }

    /// Learns the results or the state that other runs must have, and returns the first run.
    fn learn_expected(&mut self, executor: &Executor) -> Result<Run, Stop> {
        let first = self.first_run(executor, None)?;
        self.count = steady_counts(&first).min().unwrap_or(0);
        if self.setup.options.same_state {
            self.count += self.setup.inputs_in(STATE_EXTRA_INPUT);
            self.learn_state(executor)?;
            self.is_state_constant = first.outcomes().state == self.outcomes.state;
        } else {
            self.learn_results(executor, first.clone())?;
        }
        Ok(first)
    }

    pub fn has_runs(&self) -> bool {
        self.runs > 0
    }

    fn learn_rhythm(&mut self, executor: &Executor, first: Run) -> Result<Vec<Run>, Stop> {
        let has_called = |apis: &[Api]| first.own_calls().any(|calls| apis.contains(&calls.api));
        // A consumer that has a group reads its offsets, even if it has yet to commit any.
        let commits = self.setup.options.consumes()
            && has_called(&[ApiKey::OffsetFetch, ApiKey::ShareFetch].map(Api::Kafka));
        let expected: [(&'static [Api], bool); 2] = [(&COMMITS, commits), (&WRITES, has_called(&WRITES))];
        self.setup.observed.rhythm.learn(first.own_calls(), first.work());
        let mut runs = vec![first];
        for (awaits, is_expected) in expected {
            if is_expected && !self.setup.observed.rhythm.has_any(awaits) {
                let reference =
                    Some(ReferenceRun { has_backlog: false, is_reordered: false, awaits, survey: None });
                let mut setup = self.setup.without_faults(reference, None);
                setup.observed.expected = Expected::Any;
                self.runs += 1;
                let run = executor.run_alone(setup, Vec::new(), self.seed)?.passed()?;
                self.setup.observed.rhythm.learn(run.own_calls(), run.work());
                runs.push(run);
            }
        }
        Ok(runs)
    }

    /// Runs the program without faults and without expectations.
    fn observe(&mut self, executor: &Executor, count: Option<u32>, is_reordered: bool) -> Result<Run, Stop> {
        let reference =
            Some(ReferenceRun { has_backlog: self.has_backlog, is_reordered, awaits: &[], survey: None });
        // A single instance shows whether several results are fan-out, or the same work done by each instance.
        let instances =
            if is_reordered && self.may_repeat_in_each_instance() { 1 } else { self.setup.instances };
        let mut setup = Setup { instances, ..self.setup.without_faults(reference, count) };
        setup.observed.expected = Expected::Any;
        self.runs += 1;
        executor.run_alone(setup, Vec::new(), self.seed.wrapping_add(is_reordered.into()))
    }

    /// Returns true if all instances fetch the same inputs, and the guarantee forbids that each makes their results.
    fn may_repeat_in_each_instance(&self) -> bool {
        let is_read_by_all =
            self.outcomes.inputs.iter().all(|input| input.readers == self.setup.instances as usize);
        self.setup.options.forbids_duplicates() && is_read_by_all && !self.fan_out_places().is_empty()
    }

    /// Returns the places in which some input had several results.
    fn fan_out_places(&self) -> Vec<String> {
        let mut places = self.setup.places();
        places.retain(|place| self.outcomes.inputs.iter().any(|input| input.results.get(place) > Some(&1)));
        places
    }

    /// Fails if the program does not work, or if the options do not describe it.
    fn first_run(&mut self, executor: &Executor, count: Option<u32>) -> Result<Run, Stop> {
        let observe = |reference: &mut Reference| match count {
            None => reference.paced_run(executor),
            Some(_) => reference.observe(executor, count, false),
        };

        let mut run = observe(self)?;
        // Only a run shows the name of a share group, and in that run the group has skipped the first inputs.
        let has_new_group = !self.setup.has_share_group() && !run.outcomes().share_groups.is_empty();
        if has_new_group && self.setup.options.consumes() {
            self.setup.observed.share_groups.clone_from(&run.outcomes().share_groups);
            run = observe(self)?;
        }

        self.outcomes = run.outcomes().clone();
        self.secrets = run.secrets.clone();
        if let Some(reason) = contract::undeclared_dead_letters(&run) {
            return Err(Stop::failed(run.reject(reason)));
        }
        let run = run.passed()?;
        match contract::unused_sink(&run) {
            Some(reason) => Err(Stop::failed(run.reject(reason))),
            None => Ok(run),
        }
    }

    fn learn_results(&mut self, executor: &Executor, first: Run) -> Result<(), Stop> {
        self.require_results(executor, &first)?;

        let samples = self.samples(&first);
        let mut second = None;
        if samples.iter().flat_map(Sample::values).any(Fate::needs_confirmation) {
            // The further inputs push out results that the first run has left in a buffer.
            let count = self.count + self.count / 4 + self.setup.inputs_in(2.0);
            let run = self.observe(executor, Some(count), true)?.passed()?;
            if let Some(reason) = contract::undeclared_dead_letters(&run) {
                return Err(Stop::failed(run.reject(reason)));
            }
            self.require_results(executor, &run)?;
            second = Some(run);
        }

        let others =
            second.as_ref().map_or_else(|| vec![Sample::new(); samples.len()], |run| self.samples(run));
        self.models = samples.iter().zip(&others).map(|(one, other)| Model::new(one, other)).collect();
        self.setup.observed.expected = Expected::Results(self.models.clone());
        self.setup.observed.distinct = self.fan_out_places();
        for input in std::iter::once(&first).chain(&second).flat_map(|run| &run.outcomes().inputs) {
            self.setup.observed.distinct.retain(|place| !input.equal_results.contains(place));
        }
        self.comparison.set_first(&self.setup, first.outcomes());
        self.state_usual();

        // The results beyond the least number may be repetitions.
        if self.setup.options.forbids_duplicates() && self.count_varies() {
            for run in std::iter::once(&first).chain(&second) {
                self.judge(executor, run, self.setup.observed.expected.clone())?.passed()?;
            }
        }
        Ok(())
    }

    fn samples(&self, run: &Run) -> Vec<Sample> {
        let places = self.setup.places();
        self.setup.options.sources().map(|source| model::sample(run.outcomes(), source, &places)).collect()
    }

    /// Fails if an input of a run without faults has no result.
    fn require_results(&mut self, executor: &Executor, run: &Run) -> Result<(), Stop> {
        let lacks_result =
            |samples: &[Sample]| samples.iter().flat_map(Sample::values).any(|it| *it == Fate::NoResult);
        let samples = self.samples(run);
        if !lacks_result(&samples) {
            return Ok(());
        }

        // The models allow the several results that other inputs may have.
        let models = samples.iter().map(|sample| Model::new(sample, &Sample::new())).collect();
        let mut judged = self.judge(executor, run, Expected::Results(models))?;
        judged.help = contract::undeclared_filter(&judged);

        // At most once lets a fault lose an input, but not the program by itself.
        if judged.has_passed() && self.setup.options.allows_loss() && lacks_result(&self.samples(&judged)) {
            let reason =
                "an input has no result, and the guarantee allows that only after a fault".to_owned();
            return Err(Stop::failed(judged.reject(reason)));
        }
        judged.passed().map(drop)
    }

    /// Repeats a run with the expected results, so that the checkers decide on what it lacks and explain it.
    fn judge(&mut self, executor: &Executor, run: &Run, expected: Expected) -> Result<Run, Stop> {
        let mut setup = self.setup.without_faults(run.setup.reference, run.setup.observed.count);
        setup.observed.expected = expected;
        self.runs += 1;
        executor.run_alone(setup, Vec::new(), run.seed())
    }

    fn learn_state(&mut self, executor: &Executor) -> Result<(), Stop> {
        let first = self.first_run(executor, Some(self.count))?;
        if let Some(reason) = describe::unusable_state(&first) {
            return Err(Stop::failed(first.reject(reason)));
        }
        let second = self.observe(executor, Some(self.count), true)?.passed()?;
        let state = &self.outcomes.state;
        if let Some(reason) = describe::state_difference(state, &second) {
            return Err(Stop::failed(second.reject(reason)));
        }
        self.setup.observed.expected = Expected::State(Arc::new(state.clone()));
        self.setup.observed.count = Some(self.count);
        Ok(())
    }
}

/// Returns the number of inputs of each steady feed that has any.
fn steady_counts(run: &Run) -> impl Iterator<Item = u32> {
    run.setup.feeds(false).into_iter().filter_map(|feed| {
        let inputs = run.outcomes().inputs.iter().filter(|input| input.producer == feed.name);
        inputs.map(|input| input.number + 1).max()
    })
}
