//! Prepares the search of plans for each case and seed of a sweep.

use std::cell::RefCell;
use std::sync::Arc;

use search::plans::{PlanSearch, SearchError, SearchOptions};
use search::survival::answers::Survival;
use search::sweep::plan::Plan;

/// Keeps only the searches of the first seed, and the latest other one. The rest are prepared again when they are needed,
/// so that many seeds take no more memory than two.
pub struct Searches<'a> {
    pub sweep: &'a Plan,
    pub of_first_seed: Vec<Arc<PlanSearch>>,
    options: SearchOptions,
    latest: RefCell<Option<Arc<PlanSearch>>>,
}

/// Why a search cannot begin or go on.
pub struct CaseError {
    pub case: usize,
    pub message: String,
}

impl<'a> Searches<'a> {
    /// Fails with the errors of all cases that cannot be searched.
    pub fn new(sweep: &'a Plan, options: SearchOptions) -> Result<Searches<'a>, Vec<CaseError>> {
        let mut searches = Searches { sweep, of_first_seed: Vec::new(), options, latest: RefCell::default() };
        let seed = sweep.seeds.first();
        let mut errors = Vec::new();
        for case in 0..sweep.cases.len() {
            match searches.prepare(seed, case) {
                Ok(search) => searches.of_first_seed.push(search),
                Err(error) => errors.push(searches.error(seed, case, &error)),
            }
        }
        if errors.is_empty() { Ok(searches) } else { Err(errors) }
    }

    pub fn of(&self, seed: u64, case: usize) -> Result<Arc<PlanSearch>, SearchError> {
        if seed == self.sweep.seeds.first() {
            return Ok(self.of_first_seed[case].clone());
        }
        let known = self.latest.take().filter(|search| (search.seed, search.case) == (seed, case));
        let search = known.map_or_else(|| self.prepare(seed, case), Ok)?;
        self.latest.replace(Some(search.clone()));
        Ok(search)
    }

    fn prepare(&self, seed: u64, case: usize) -> Result<Arc<PlanSearch>, SearchError> {
        PlanSearch::new(
            &self.sweep.cases[case].scenario,
            &self.sweep.cases[case].addons,
            case,
            seed,
            &self.options,
        )
        .map(Arc::new)
    }

    /// Returns the questions of all cases, before any plan has been tried.
    pub fn unanswered(&self, max_faults: u32) -> Survival {
        Survival::new(max_faults, self.of_first_seed.iter().map(Arc::as_ref))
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
