//! Prepares the search of plans for each case and seed of a sweep.

use std::sync::Arc;

use search::plans::{PlanSearch, SearchError, SearchOptions};
use search::survival::answers::{CaseAnswers, Survival};
use search::sweep::plan::Plan;

/// Keeps only the searches of the first seed. The others are prepared again when they are needed, so that many seeds
/// take no more memory than one.
pub struct Searches<'a> {
    pub sweep: &'a Plan,
    options: SearchOptions,
    of_first_seed: Vec<Arc<PlanSearch>>,
}

/// Why a search cannot begin or go on.
pub struct CaseError {
    pub case: usize,
    pub message: String,
}

impl<'a> Searches<'a> {
    /// Fails with the errors of all cases that cannot be searched.
    pub fn new(sweep: &'a Plan, options: SearchOptions) -> Result<Searches<'a>, Vec<CaseError>> {
        let mut searches = Searches { sweep, options, of_first_seed: Vec::new() };
        let mut errors = Vec::new();
        for case in 0..sweep.cases.len() {
            match searches.prepare(sweep.seeds.first(), case) {
                Ok(search) => searches.of_first_seed.push(search),
                Err(error) => errors.push(error),
            }
        }
        if errors.is_empty() { Ok(searches) } else { Err(errors) }
    }

    pub fn of(&self, seed: u64, case: usize) -> Result<Arc<PlanSearch>, CaseError> {
        if seed == self.sweep.seeds.first() {
            Ok(self.of_first_seed[case].clone())
        } else {
            self.prepare(seed, case)
        }
    }

    fn prepare(&self, seed: u64, case: usize) -> Result<Arc<PlanSearch>, CaseError> {
        PlanSearch::new(&self.sweep.cases[case].scenario, case, seed, &self.options)
            .map_err(|error| self.error(seed, case, &error))
    }

    /// Returns the questions of all cases, before any plan has been tried.
    pub fn unanswered(&self, max_faults: u32) -> Survival {
        let cases =
            self.of_first_seed.iter().map(|search| CaseAnswers::new(search.questions(), search.scope()));
        Survival { max_faults, complete_faults: None, cases: cases.collect() }
    }

    /// Adds the case and the seed to an error, if the sweep has several.
    pub fn error(&self, seed: u64, case: usize, error: &SearchError) -> CaseError {
        let message = match self.sweep.total_runs() {
            1 => error.to_string(),
            _ => format!("{error}\n  = note: this is seed {seed} of {}", self.sweep.cases[case].full_name()),
        };
        CaseError { case, message }
    }
}
