//! The search of one scenario with one seed.

use std::sync::Arc;

use scenario::Scenario;

use super::branch::FaultPlan;
use super::error::SearchError;
use super::executor::Executor;
use super::level::{Level, Walk};
use super::options::SearchOptions;
use super::question::Question;
use super::tree::Tree;

pub struct PlanSearch {
    tree: Arc<Tree>,
    case: usize,
}

impl PlanSearch {
    /// Runs the scenario without faults, to find its traffic. `case` is the index that the results get.
    pub fn new(
        scenario: &Scenario,
        case: usize,
        seed: u64,
        options: &SearchOptions,
    ) -> Result<Arc<PlanSearch>, SearchError> {
        let tree = Tree::new(Executor::new(scenario, seed, options)?, options)?;
        Ok(Arc::new(PlanSearch { tree: Arc::new(tree), case }))
    }

    /// Returns sentences on what is enumerated, and what is not.
    pub fn scope(&self) -> Vec<String> {
        super::scope::sentences(&self.tree)
    }

    pub fn questions(&self) -> Vec<Question> {
        Question::all(&self.tree.executor.base.scenario)
    }

    /// Returns false if each plan runs from the start.
    pub fn can_clone(&self) -> bool {
        self.tree.executor.clones
    }

    /// Counts the batches of a level without running them. Returns `None` if `should_stop` has ended the count.
    pub fn count_batches(
        &self,
        faults: u32,
        should_stop: &dyn Fn() -> bool,
    ) -> Result<Option<u64>, SearchError> {
        let mut walk = Walk::new(&self.tree, faults);
        let mut count = 0;
        while walk.next(&self.tree)?.is_some() {
            if should_stop() {
                return Ok(None);
            }
            count += 1;
        }
        Ok(Some(count))
    }

    /// Returns the plans with that many faults. `shard` is an index from 1, and the number of shards.
    pub fn level(&self, faults: u32, shard: (u64, u64)) -> Level {
        Level::new(self.tree.clone(), self.case, faults, shard)
    }

    /// Returns the text of a scenario that has the plan's steps, and fails if one of the questions is broken.
    pub fn counter_example(&self, plan: &FaultPlan, questions: &[Question]) -> String {
        self.tree.executor.base.with_plan(plan, questions)
    }
}
