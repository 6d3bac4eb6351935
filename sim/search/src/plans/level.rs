//! Divides the plans with one number of faults into batches, for the threads and the shards of a sweep.
//!
//! A batch is a subtree: the plans with one fault, or with the same first two faults. Every shard finds the states after the
//! first fault, which are few, and so all number the batches alike. From three faults on, a shard that has a batch also finds
//! the states after the second, each of which belongs to the first batch that reaches it. Below those, states are merged only
//! within a batch. So neither the number of threads nor that of shards changes which plans there are.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock};

use super::aim::Aim;
use super::baseline::no_traffic;
use super::branch::Branch;
use super::error::SearchError;
use super::harm::PlanResult;
use super::snapshot::Snapshot;
use super::state_key::{Future, Visited};
use super::tree::Tree;

/// The whole plans that follow a last fault, by the number of faults then in effect, as measured on clusters of three
/// to nine nodes. They only serve the estimate.
const ENDINGS: [f64; 3] = [1.0, 1.2, 2.1];
/// The share of the states after two faults that are new, measured in the same way.
const NEW_STATES: f64 = 0.7;

/// The faults that the plans of a batch share.
const PAIR: usize = 2;

/// Returns true once the work should end.
pub type ShouldStop<'a> = &'a (dyn Fn() -> bool + Sync);

pub struct Batch {
    /// Its position in the level, among those of all shards.
    pub number: u64,
    /// Empty if the last fault has hit nothing.
    pub results: Vec<PlanResult>,
}

/// A branch at a moment, with the faults that can strike there. It has no state if its run has ended while it waited.
#[derive(Clone)]
struct Fork {
    branch: Branch,
    state: Option<Arc<Snapshot>>,
    faults: Vec<Aim>,
}

impl Fork {
    /// Returns a branch for each of the selected faults.
    fn struck(&self, tree: &Tree, selects: impl Fn(&Aim) -> bool) -> Vec<Branch> {
        let Some(state) = &self.state else { return Vec::new() };
        let aims = self.faults.iter().filter(|aim| selects(aim));
        aims.map(|aim| self.branch.with_fault(aim.clone(), state, tree.base())).collect()
    }
}

/// The distinct states after one fault.
pub struct Frontier {
    /// For each first fault. Their branches keep no run, since all those runs together could fill the memory.
    forks: Vec<Vec<Fork>>,
    visited: Visited,
}

impl Frontier {
    pub fn of(tree: &Tree, should_stop: ShouldStop<'_>) -> Result<Frontier, SearchError> {
        const FAULTS: usize = 2;
        let mut frontier = Frontier { forks: Vec::new(), visited: Visited::default() };
        tree.is_new(&mut tree.root(FAULTS), Future::Faults, &mut frontier.visited)?;

        for branch in first_faults(tree, FAULTS)? {
            let mut forks = Vec::new();
            add_forks(tree, branch, FAULTS, &mut frontier.visited, &mut forks, should_stop)?;
            forks.iter_mut().for_each(|fork| fork.branch.shared.clone_from(&tree.root.shared));
            frontier.forks.push(forks);
        }
        Ok(frontier)
    }

    /// Returns roughly how many plans have that many faults, from two on.
    pub fn estimate(&self, faults: u32) -> f64 {
        let forks = || self.forks.iter().flatten();
        let pairs = |fork: &Fork| fork.faults.len() as f64;
        let of_two: f64 =
            forks().map(|fork| pairs(fork) * ENDINGS[(fork.branch.repairs.len() + 1).min(2)]).sum();
        let growth = NEW_STATES * forks().map(pairs).sum::<f64>() / self.forks.len().max(1) as f64;
        of_two * growth.powi(faults as i32 - 2)
    }
}

/// Returns a branch for each first fault at each of its moments.
fn first_faults(tree: &Tree, faults: usize) -> Result<Vec<Branch>, SearchError> {
    let mut all = Vec::new();
    for mut branch in tree.first_moments(faults)? {
        // Otherwise the plan without faults reports why the run has ended.
        if let Some(state) = tree.executor.visit(&mut branch)?.map(Arc::new) {
            let aims = tree.faults(&branch, &state, faults);
            all.extend(aims.into_iter().map(|aim| branch.with_fault(aim, &state, tree.base())));
        }
    }
    Ok(all)
}

/// Returns a whole plan of that many faults, or `None` at a dead end. `draw` returns a number below its argument.
pub(super) fn random_plan(
    tree: &Tree,
    faults: usize,
    draw: &mut dyn FnMut(usize) -> usize,
) -> Result<Option<Branch>, SearchError> {
    let mut choices = first_faults(tree, faults)?;
    while !choices.is_empty() {
        let mut branch = choices.swap_remove(draw(choices.len()));
        if tree.has_missed(&mut branch)? {
            break;
        }
        if branch.faults.len() == faults && branch.repairs.is_empty() {
            return tree.ended(branch).map(Some);
        }

        let mut moments = tree.moments(&mut branch)?;
        let mut moment = moments.swap_remove(draw(moments.len()));
        let Some(state) = tree.executor.visit(&mut moment)?.map(Arc::new) else { return Ok(Some(moment)) };
        choices = tree.repairs(&moment);
        // There are far more faults than repairs, so the kind of the next action is drawn first.
        if branch.faults.len() < faults && (choices.is_empty() || draw(2) == 0) {
            let strike = |aim| moment.with_fault(aim, &state, tree.base());
            choices = tree.faults(&moment, &state, faults).into_iter().map(strike).collect();
        }
    }
    Ok(None)
}

/// Adds the new states that follow the last action of a branch, with any repairs in between.
fn add_forks(
    tree: &Tree,
    mut branch: Branch,
    faults: usize,
    visited: &mut Visited,
    forks: &mut Vec<Fork>,
    should_stop: ShouldStop<'_>,
) -> Result<(), SearchError> {
    if should_stop() {
        return Err(SearchError::Stopped);
    }
    if tree.has_missed(&mut branch)? {
        return Ok(());
    }

    for mut moment in tree.moments(&mut branch)? {
        if !tree.is_new(&mut moment, Future::Faults, visited)? {
            continue;
        }
        let state = tree.executor.visit(&mut moment)?.map(Arc::new);
        let aims = state.as_ref().map_or(Vec::new(), |state| tree.faults(&moment, state, faults));
        let repaired = if state.is_some() { tree.repairs(&moment) } else { Vec::new() };

        forks.push(Fork { branch: moment, state, faults: aims });
        for branch in repaired {
            add_forks(tree, branch, faults, visited, forks, should_stop)?;
        }
    }
    Ok(())
}

enum Subtree {
    /// The branch has all its faults, or its run has ended while it waited for the last.
    Endings(Branch),
    /// The index of the first fault in the frontier, and the second fault.
    Pair(usize, Aim),
}

/// The forks of one first fault with their runs, which its batches share.
type WarmForks = Arc<OnceLock<Result<Vec<Fork>, SearchError>>>;

/// One shard's part of the plans with one number of faults.
pub struct Level {
    tree: Arc<Tree>,
    case: usize,
    faults: usize,
    shard: (u64, u64),
    subtrees: Vec<Subtree>,
    frontier: Option<Arc<Frontier>>,
    warm: Mutex<BTreeMap<usize, WarmForks>>,
    /// The batch that searches on from each state after two faults.
    owners: OnceLock<Result<BTreeMap<u128, usize>, SearchError>>,
}

impl Level {
    /// From two faults on, a level needs the frontier of its tree.
    pub(super) fn new(
        (tree, frontier): (Arc<Tree>, Option<Arc<Frontier>>),
        case: usize,
        faults: usize,
        shard: (u64, u64),
    ) -> Result<Level, SearchError> {
        assert_eq!(frontier.is_some(), faults > 1);
        let mut subtrees = match faults {
            0 => vec![Subtree::Endings(tree.root(0))],
            1 => first_faults(&tree, 1)?.into_iter().map(Subtree::Endings).collect(),
            _ => Vec::new(),
        };

        for (first, forks) in frontier.iter().flat_map(|it| &it.forks).enumerate() {
            let ended = forks.iter().filter(|fork| fork.state.is_none() && faults == 2);
            subtrees.extend(ended.map(|fork| Subtree::Endings(fork.branch.clone())));

            let mut seconds: Vec<&Aim> = Vec::new();
            for aim in forks.iter().flat_map(|fork| &fork.faults) {
                seconds.extend((!seconds.iter().any(|known| known.is_like(aim))).then_some(aim));
            }
            seconds.sort_by_key(|aim| aim.kind);
            subtrees.extend(seconds.into_iter().map(|aim| Subtree::Pair(first, aim.clone())));
        }
        Ok(Level {
            tree,
            case,
            faults,
            shard,
            subtrees,
            frontier,
            warm: Mutex::default(),
            owners: OnceLock::new(),
        })
    }

    /// Returns the number of this shard's batches.
    pub fn batches(&self) -> u64 {
        let (index, shards) = self.shard;
        (self.subtrees.len() as u64).saturating_sub(index - 1).div_ceil(shards)
    }

    /// Returns roughly how many plans all shards have.
    pub fn estimate(&self) -> f64 {
        let endings = |subtree: &Subtree| match subtree {
            Subtree::Endings(branch) if branch.is_one_fault_in_write() && self.tree.options.shortcuts => 1,
            Subtree::Endings(branch) if branch.repairs.iter().any(|it| !it.is_premature) => {
                self.tree.options.repairs.len()
            }
            _ => 1,
        };
        match &self.frontier {
            Some(frontier) => frontier.estimate(self.faults as u32),
            None => self.subtrees.iter().map(endings).sum::<usize>() as f64,
        }
    }

    /// Runs the batch at a position in the shard.
    pub fn run(&self, position: u64, should_stop: ShouldStop<'_>) -> Result<Batch, SearchError> {
        let (index, shards) = self.shard;
        let number = position * shards + index - 1;
        let mut walk = Walk {
            level: self,
            visited: self.frontier.as_ref().map_or_else(Visited::default, |it| it.visited.clone()),
            results: Vec::new(),
            should_stop,
        };

        match &self.subtrees[number as usize] {
            Subtree::Endings(branch) if branch.faults.len() < self.faults => {
                walk.results.push(self.judge(branch)?)
            }
            Subtree::Endings(branch) => walk.descend(branch.clone())?,
            Subtree::Pair(first, second) => {
                if self.faults > PAIR && self.tree.looks_into_runs() {
                    let owners = self
                        .owners
                        .get_or_init(|| self.find_owners(should_stop))
                        .as_ref()
                        .map_err(Clone::clone)?;
                    let of_others = owners.iter().filter(|(_, owner)| **owner != number as usize);
                    of_others.for_each(|(key, _)| _ = walk.visited.is_new(*key, PAIR));
                }
                let warm = self.warm_forks(*first);
                for fork in warm.get_or_init(|| self.warm_up(*first)).as_ref().map_err(Clone::clone)? {
                    walk.strike(fork, |aim| aim.is_like(second))?;
                }
            }
        }
        Ok(Batch { number, results: walk.results })
    }

    fn find_owners(&self, should_stop: ShouldStop<'_>) -> Result<BTreeMap<u128, usize>, SearchError> {
        let mut visited = self.frontier.as_ref().expect("a pair is in a frontier").visited.clone();
        let mut owners = BTreeMap::new();
        for (number, subtree) in self.subtrees.iter().enumerate() {
            let Subtree::Pair(first, second) = subtree else { continue };
            let warm = self.warm_forks(*first);
            for fork in warm.get_or_init(|| self.warm_up(*first)).as_ref().map_err(Clone::clone)? {
                for branch in fork.struck(&self.tree, |aim| aim.is_like(second)) {
                    add_forks(&self.tree, branch, self.faults, &mut visited, &mut Vec::new(), should_stop)?;
                }
            }
            visited.keys_after(PAIR).for_each(|key| _ = owners.entry(key).or_insert(number));
        }
        Ok(owners)
    }

    /// Batches begin in their order, so only the latest first faults are still needed.
    fn warm_forks(&self, first: usize) -> WarmForks {
        let mut warm = self.warm.lock().expect("changing a map does not panic");
        warm.retain(|known, _| known + 1 >= first);
        warm.entry(first).or_default().clone()
    }

    fn warm_up(&self, first: usize) -> Result<Vec<Fork>, SearchError> {
        let mut forks = self.frontier.as_ref().expect("a pair is in a frontier").forks[first].clone();
        for index in (0..forks.len()).filter(|_| self.tree.executor.clones) {
            let (earlier, [fork, ..]) = forks.split_at_mut(index) else {
                unreachable!("the index is in the list")
            };
            let before = earlier.iter().filter(|it| fork.branch.steps.starts_with(&it.branch.steps));
            let nearest = before.filter_map(|it| it.branch.shared.clone()).max_by_key(|(_, taken)| *taken);
            fork.branch.shared = nearest.or(fork.branch.shared.take());
            self.tree.executor.advance(&mut fork.branch)?;
        }
        Ok(forks)
    }

    fn judge(&self, branch: &Branch) -> Result<PlanResult, SearchError> {
        let (result, _) = PlanResult::of(&self.tree, branch, self.case)?;

        // Logs can grow by messages that the ledger does not follow.
        let is_untested = result.summary.counts.is_some_and(|counts| counts.acknowledged == 0);
        if branch.faults.is_empty() && result.impacts.values().all(|it| it.damages.is_empty()) && is_untested
        {
            return Err(no_traffic("and acknowledged", self.tree.timing()));
        }
        Ok(result)
    }
}

/// The depth-first walk of one batch.
struct Walk<'a> {
    level: &'a Level,
    visited: Visited,
    results: Vec<PlanResult>,
    should_stop: ShouldStop<'a>,
}

impl Walk<'_> {
    fn strike(&mut self, fork: &Fork, selects: impl Fn(&Aim) -> bool) -> Result<(), SearchError> {
        fork.struck(&self.level.tree, selects).into_iter().try_for_each(|branch| self.descend(branch))
    }

    /// Runs all plans that follow a branch whose last action is a fault.
    fn descend(&mut self, mut branch: Branch) -> Result<(), SearchError> {
        let Level { tree, faults, .. } = self.level;
        if branch.faults.len() == *faults {
            // A single fault is short, and its result is kept.
            if *faults > 1 && (self.should_stop)() {
                return Err(SearchError::Stopped);
            }
            if tree.has_missed(&mut branch)? {
                return Ok(());
            }
            let mut finish = |plan: &Branch| self.level.judge(plan).map(|result| self.results.push(result));
            return tree.for_each_ending(branch, &mut self.visited, &mut finish);
        }

        let mut forks = Vec::new();
        add_forks(tree, branch, *faults, &mut self.visited, &mut forks, self.should_stop)?;
        for fork in forks {
            // An earlier level has reported a run that ends sooner.
            if fork.state.is_none() && fork.branch.faults.len() + 1 == *faults {
                self.results.push(self.level.judge(&fork.branch)?);
            }
            self.strike(&fork, |_| true)?;
        }
        Ok(())
    }
}
