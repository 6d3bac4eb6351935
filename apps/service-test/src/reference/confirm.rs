//! Makes sure that the verdict of a run with faults rests only on inputs that were also run without faults.
//!
//! A run that has failed needs a reference with all of its inputs. A run that has passed is compared with the reference
//! afterwards, and each doubt is settled by the cheapest means:
//!
//! 1. A survey that includes the input may show that a field varies anyway, or that the run is right.
//! 2. If the run still differs, the first run is made again with that input, so that two runs agree on it.
//! 3. Only then is the run repeated, with a scenario that states what was expected. The checkers decide.

use std::collections::BTreeSet;
use std::sync::Arc;

use scenario::Checker;

use super::comparison::{Aspect, DoubtfulInput};
use super::{INPUT_AFTER_FAULT, Reference, steady_counts};
use crate::faults::ServiceFaultKind;
use crate::runs::{Executor, Run, Stop};
use crate::setup::ReferenceRun;
use crate::setup::observed::Expected;
use crate::setup::usual::Usual;

/// The inputs that a survey puts between the usual ones. As a prime, it shifts the cycles of keys and of counters.
const SURVEY_EXTRA_INPUTS: u32 = 23;
/// Added to the seed of the first run, so that no random id of a survey equals one of that run.
const SURVEY_SEED_OFFSET: u64 = 1 << 32;
/// The time beyond `--within` for which a program that does not recover gets input, in seconds, with a margin.
const LAST_ROUNDS: f64 = 30.0;

/// The inputs of a run without faults: this many of each steady feed, and perhaps the backlog.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct InputSet {
    count: u32,
    has_backlog: bool,
}

impl InputSet {
    fn covers(self, other: InputSet) -> bool {
        self.union(other) == self
    }

    fn union(self, other: InputSet) -> InputSet {
        InputSet { count: self.count.max(other.count), has_backlog: self.has_backlog || other.has_backlog }
    }

    fn of(run: &Run) -> InputSet {
        InputSet {
            count: steady_counts(run).max().unwrap_or(0),
            has_backlog: run.has(ServiceFaultKind::Backlog),
        }
    }
}

/// The next step in confirming a run that has passed.
enum Inquiry {
    Survey(InputSet),
    Extend(InputSet),
    Repeat(BTreeSet<Aspect>),
}

impl Reference {
    /// Grows the reference at once for several runs that are about to be confirmed.
    pub fn prepare_for(&mut self, executor: &Executor, runs: &[Run]) -> Result<(), Stop> {
        let passed = || runs.iter().filter(|run| run.has_passed());
        if self.setup.options.same_state {
            let longest = passed().max_by_key(|run| self.count_for_faults(run));
            let unsupported = longest.filter(|run| !self.supports(run));
            return unsupported.map_or(Ok(()), |run| self.extend_for(executor, run));
        }

        loop {
            let surveys = passed().filter_map(|run| match self.inquiry(run) {
                Some(Inquiry::Survey(inputs)) => Some(inputs),
                _ => None,
            });
            let Some(inputs) = surveys.reduce(InputSet::union) else { return Ok(()) };
            self.survey(executor, inputs)?;
        }
    }

    /// Learns from runs without faults until they support a run's verdict, and repeats the run if they contradict it.
    /// Returns a failed run in its shrunk form, which has fewer inputs for the reference to cover.
    pub fn confirm(
        &mut self,
        executor: &Executor,
        mut run: Run,
        shrink: &dyn Fn(Run) -> Run,
    ) -> Result<Run, Stop> {
        loop {
            let confirmed = match run.has_passed() && !self.setup.options.same_state {
                true => self.settle_doubts(executor, &run)?.then(|| run.clone()),
                false => self.cover(executor, &run, shrink)?,
            };
            if let Some(confirmed) = confirmed {
                return Ok(confirmed);
            }
            let setup = self.setup.with_setting(run.setup.setting);
            run = executor.run_alone(setup, run.episodes.clone(), run.seed())?;
        }
    }

    /// Returns true if the verdict of a run stands without further runs.
    pub fn supports(&self, run: &Run) -> bool {
        if self.setup.options.same_state {
            return !run.has_passed() || Some(self.count_for_faults(run)) <= run.setup.observed.count;
        }
        if run.has_passed() {
            return self.inquiry(run).is_none();
        }
        // A scenario states only the values that two runs have agreed on.
        let broken = run.result.report.violations.iter().filter(|violation| violation.guaranteed);
        let checkers: BTreeSet<&str> = broken.map(|violation| violation.name.as_str()).collect();
        checkers == [Checker::WrongResult.name()].into() || self.inputs().covers(InputSet::of(run))
    }

    /// Extends the reference to the inputs of a run in its shrunk form. Returns that, unless the run must be repeated.
    fn cover(
        &mut self,
        executor: &Executor,
        run: &Run,
        shrink: &dyn Fn(Run) -> Run,
    ) -> Result<Option<Run>, Stop> {
        let smallest = if run.has_failed() { shrink(run.clone()) } else { run.clone() };
        if run.has_failed() && smallest.episodes.is_empty() {
            self.setup.avoid_partitions_of(smallest.setup.setting);
        }

        while !self.has_outdated_scenario(run) && !self.supports(&smallest) {
            self.extend_for(executor, &smallest)?;
        }
        Ok((!self.has_outdated_scenario(run)).then_some(smallest))
    }

    fn has_outdated_scenario(&self, run: &Run) -> bool {
        self.setup.with_setting(run.setup.setting).document(&run.episodes)
            != run.setup.document(&run.episodes)
    }

    /// Returns true if a run that has passed is right, and false if it must be repeated with the current setup.
    fn settle_doubts(&mut self, executor: &Executor, run: &Run) -> Result<bool, Stop> {
        loop {
            match self.inquiry(run) {
                None => return Ok(true),
                Some(Inquiry::Survey(inputs)) => {
                    // Later runs may be longer still. Tripling keeps the number of surveys in a search small.
                    let has_grown = self.surveyed.count > 0 && inputs.count > self.surveyed.count;
                    let count =
                        if has_grown { inputs.count.max(3 * self.surveyed.count) } else { inputs.count };
                    self.survey(executor, InputSet { count, ..inputs })?;
                }
                Some(Inquiry::Extend(inputs)) => self.extend(executor, inputs)?,
                Some(Inquiry::Repeat(aspects)) => {
                    self.suspected.extend(aspects);
                    self.state_usual();
                    return Ok(!self.has_outdated_scenario(run));
                }
            }
        }
    }

    fn inquiry(&self, run: &Run) -> Option<Inquiry> {
        if !matches!(self.setup.observed.expected, Expected::Results(_)) {
            return None;
        }
        let mut doubts = self.comparison.doubts(&run.setup, run.outcomes(), &self.models);
        doubts.retain(|doubt| self.can_settle(run, doubt) && !names_instance(run, &doubt.aspect));

        // The first difference in an aspect is the cheapest to settle, and often settles the rest.
        let mut differing = BTreeSet::new();
        let mut chosen: Vec<&DoubtfulInput> =
            doubts.iter().filter(|doubt| doubt.differs && differing.insert(doubt.aspect.clone())).collect();
        chosen.extend(doubts.iter().filter(|doubt| !differing.contains(&doubt.aspect)));

        let needs = |doubt: &&DoubtfulInput| self.inputs_for(run, doubt);
        let surveyed = chosen.iter().filter(|doubt| self.needs_survey(run, doubt));
        if let Some(inputs) = surveyed.map(needs).reduce(InputSet::union) {
            return Some(Inquiry::Survey(inputs));
        }
        let inputs = chosen.iter().map(needs).reduce(InputSet::union)?;
        Some(if self.inputs().covers(inputs) { Inquiry::Repeat(differing) } else { Inquiry::Extend(inputs) })
    }

    /// Returns false if no further run can tell more about a doubt.
    fn can_settle(&self, run: &Run, doubt: &DoubtfulInput) -> bool {
        let inputs = self.inputs_for(run, doubt);
        let is_surveyed = self.surveyed.covers(inputs);
        match doubt.aspect {
            Aspect::Counts if doubt.differs => true,
            Aspect::Counts => {
                let is_answered = is_surveyed && !self.comparison.survey_lacks_results;
                !is_answered && !self.inputs().covers(inputs)
            }
            Aspect::Route | Aspect::Field(_) if is_surveyed => doubt.differs,
            Aspect::Route | Aspect::Field(_) => !self.has_survey_failed,
        }
    }

    fn needs_survey(&self, run: &Run, doubt: &DoubtfulInput) -> bool {
        // The first run is followed by a second one of its own where it matters for the numbers of results.
        let is_useless =
            doubt.aspect == Aspect::Counts && (doubt.differs || self.comparison.survey_lacks_results);
        !is_useless && !self.has_survey_failed && !self.surveyed.covers(self.inputs_for(run, doubt))
    }

    /// Returns the inputs that must be run without faults to settle a doubt.
    fn inputs_for(&self, run: &Run, doubt: &DoubtfulInput) -> InputSet {
        let mut count = doubt.number + 1;
        if doubt.aspect == Aspect::Route && doubt.differs {
            count += ((run.setup.time_to_catch_up(&run.episodes) + LAST_ROUNDS) * run.setup.input_rate())
                .ceil() as u32;
        }
        match self.comparison.is_steady(&doubt.producer) {
            true => InputSet { count, has_backlog: false },
            false => InputSet { count: 0, has_backlog: true },
        }
    }

    fn inputs(&self) -> InputSet {
        InputSet { count: self.count, has_backlog: self.has_backlog }
    }

    /// Makes a survey with these inputs, and with all that were run before.
    fn survey(&mut self, executor: &Executor, needed: InputSet) -> Result<(), Stop> {
        let mut inputs = needed.union(self.inputs()).union(self.surveyed);
        // The further inputs push out results that would stay in a buffer, and let the first run grow a little.
        inputs.count += inputs.count / 4;
        let reference = ReferenceRun {
            has_backlog: self.setup.options.consumes(),
            is_reordered: true,
            awaits: &[],
            survey: Some(if inputs.has_backlog { self.setup.backlog_count() } else { SURVEY_EXTRA_INPUTS }),
        };
        let mut setup = self.setup.without_faults(Some(reference), Some(inputs.count));
        setup.observed.expected = Expected::Any;

        self.runs += 1;
        let run = executor.run_alone(setup, Vec::new(), self.seed.wrapping_add(SURVEY_SEED_OFFSET))?;
        // Its clocks were wrong, so a failure says nothing about the program.
        self.has_survey_failed = !run.has_passed();
        if run.has_passed() {
            self.surveyed = inputs;
            self.comparison.set_survey(&self.setup, run.outcomes());
            self.state_usual();
        }
        Ok(())
    }

    /// Updates what later scenarios require of routes and fields.
    pub(super) fn state_usual(&mut self) {
        let mut usual = Usual::default();
        // Ids in responses are known only once the requests have stopped, so no further ones can be sent.
        if self.setup.options.http.response_id.is_none() {
            usual.places = self.comparison.used_places();
        }
        if self.suspected.contains(&Aspect::Route) {
            usual.routes = self.comparison.agreed_routes();
        }
        for field in self.comparison.fields() {
            if self.suspected.contains(&Aspect::Field(field.clone())) {
                usual.fields.insert(field.clone(), self.comparison.agreed_values(field));
            }
        }
        self.setup.observed.usual = Arc::new(usual);
    }

    /// Makes the reference again with enough inputs for a run.
    fn extend_for(&mut self, executor: &Executor, run: &Run) -> Result<(), Stop> {
        self.seed = run.seed();
        if self.setup.options.same_state {
            self.count = self.count_for_faults(run).max(self.count + self.count / 2);
            return self.learn_state(executor);
        }
        self.extend(executor, InputSet::of(run))
    }

    fn extend(&mut self, executor: &Executor, needed: InputSet) -> Result<(), Stop> {
        if needed.count > self.count {
            // The margin is for shrinking, and doubling keeps the number of extensions in a search small.
            self.count = (needed.count + needed.count / 8).max(2 * self.count);
        }
        self.has_backlog |= needed.has_backlog;
        self.patiently(executor, |reference| {
            let first = reference.first_run(executor, Some(reference.count))?;
            reference.learn_results(executor, first)
        })
    }

    /// Returns the number of inputs that lasts until all faults of a run have begun.
    fn count_for_faults(&self, run: &Run) -> u32 {
        self.setup.inputs_in(run.last_fault_seconds() + INPUT_AFTER_FAULT)
    }
}

/// Returns true for a field with the host's name, which is `billing` in the reference and `billing.1` beside a second instance.
fn names_instance(run: &Run, aspect: &Aspect) -> bool {
    let Aspect::Field(field) = aspect else { return false };
    if !run.has(ServiceFaultKind::SecondInstance) {
        return false;
    }

    let host = format!("{}.1", run.setup.options.name);
    let results = run.outcomes().inputs.iter().filter_map(|input| input.contents.get(&field.place)).flatten();
    results
        .flat_map(|result| result.0.iter())
        .any(|(name, value)| *name == field.name && value.contains(&host))
}
