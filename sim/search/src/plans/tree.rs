//! The tree of plans: the moments, faults and repairs that can follow a branch.

use scenario::Duration;
use serde_json::{Value, json};

use super::baseline::Baseline;
use super::branch::{Action, Branch, Moment, Repair};
use super::error::SearchError;
use super::executor::Executor;
use super::fault::Fault;
use super::moments;
use super::options::{FaultKind, MomentKind, SearchOptions};
use super::snapshot::Snapshot;
use super::targets::{self, Targets, Traffic};
use super::timing::{Timing, wait};

/// The plan without faults lasts as long as those of two, so that they are not blamed for what only takes time.
const CONTROL_SETTLINGS: u64 = 4;

pub struct Tree {
    pub executor: Executor,
    pub options: SearchOptions,
    pub root: Branch,
    /// Whether nodes in equal roles are one target.
    pub uses_symmetry: bool,
    /// The kinds of faults that have a target at the root.
    pub possible_kinds: Vec<FaultKind>,
    traffic: Traffic,
    /// The steps after the last repair.
    recovery: Vec<Value>,
}

impl Tree {
    pub fn new(executor: Executor, options: &SearchOptions) -> Result<Tree, SearchError> {
        let Baseline { root, state, traffic, recovery } = Baseline::of(&executor)?;
        let mut tree = Tree {
            options: options.clone(),
            root,
            uses_symmetry: options.prunes && !targets::singles_out_nodes(&executor.base),
            possible_kinds: Vec::new(),
            traffic,
            recovery,
            executor,
        };

        let has_target = |kind: &FaultKind| {
            state.as_ref().is_none_or(|state| !tree.targets(&tree.root, state).faults(&[*kind]).is_empty())
        };
        tree.possible_kinds = options.faults.iter().copied().filter(has_target).collect();
        if tree.possible_kinds.is_empty() {
            let names: Vec<&str> = options.faults.iter().map(|kind| kind.name()).collect();
            return Err(SearchError::NoTarget(names.join(", ")));
        }
        Ok(tree)
    }

    pub fn timing(&self) -> &Timing {
        &self.executor.base.timing
    }

    fn targets<'a>(&'a self, branch: &'a Branch, state: &'a Snapshot) -> Targets<'a> {
        Targets { scenario: &self.executor.base.scenario, traffic: &self.traffic, branch, state }
    }

    /// Returns the branch at each moment after its last action at which a fault or a repair can follow.
    ///
    /// `faults` is the number of faults in the plans that are sought.
    pub fn moments(&self, branch: &Branch, faults: usize) -> Result<Vec<Branch>, SearchError> {
        if branch.last_action == Action::None {
            let writes = self.at_write(branch, None, self.options.first_moments(faults))?;
            return Ok([vec![branch.clone()], writes].concat());
        }

        let mut kinds = self.options.moments.clone();
        if !branch.repairs.is_empty() {
            kinds.extend(&self.options.repairs);
        }
        let mut all = self.at_moments(branch, &kinds)?;

        // After its last milestone, a repaired cluster only stays as it is.
        let has_milestone = all.iter().any(|it| it.moment().is_milestone());
        let sees_recovery = kinds.contains(&MomentKind::Isr) && has_milestone;
        if self.options.prunes && branch.repairs.is_empty() && sees_recovery {
            all.retain(|it| it.moment() != MomentKind::Settled);
        }
        Ok(all)
    }

    fn at_moments(&self, branch: &Branch, kinds: &[MomentKind]) -> Result<Vec<Branch>, SearchError> {
        let mut all = vec![branch.at(moments::at_once())];
        let moment = moments::settled(self.timing());
        let mut settled = branch.at(moment.clone());

        if kinds.iter().any(|kind| kind.is_milestone()) {
            // The failure must be reported, whether or not this moment was asked for.
            let Some(state) = self.executor.visit(&mut settled)? else { return Ok(vec![settled]) };
            let found = moments::of_milestones(&state, kinds, &self.traffic, self.timing());
            all.extend(found.into_iter().map(|moment| branch.at(moment)));
        }

        let writes = self.at_write(&settled, Some(&moment), kinds)?;
        all.push(settled);
        all.extend(writes);
        all.retain(|it| kinds.contains(&it.moment()));
        Ok(all)
    }

    /// Returns the moments within the next write, if one is replicated. `after` is the moment at which the branch is.
    fn at_write(
        &self,
        branch: &Branch,
        after: Option<&Moment>,
        kinds: &[MomentKind],
    ) -> Result<Vec<Branch>, SearchError> {
        let is_wanted = kinds.contains(&MomentKind::Appended) || kinds.contains(&MomentKind::Copied);
        let Some(partition) = self.traffic.partitions.first().filter(|_| is_wanted) else {
            return Ok(Vec::new());
        };

        let mut all: Vec<Branch> = Vec::new();
        for mut moment in moments::of_write(partition, self.timing()) {
            if let Some(after) = after {
                moment.phrase = format!("{}, {}", after.phrase, moment.phrase);
            }
            let mut next = all.last().unwrap_or(branch).at(moment);
            if self.executor.visit(&mut next)?.is_some_and(|state| state.gave_up) {
                break;
            }
            all.push(next);
        }
        all.retain(|it| kinds.contains(&it.moment()));
        Ok(all)
    }

    /// Returns a branch for each fault that can strike at the moment at which `branch` is.
    pub fn faults(&self, branch: &Branch, state: &Snapshot) -> Vec<Branch> {
        if branch.last_action != Action::None && !self.options.moments.contains(&branch.moment()) {
            return Vec::new();
        }

        let targets = self.targets(branch, state);
        let mut faults = targets.faults(&self.options.faults);
        if self.options.prunes && branch.moment() == MomentKind::AtOnce {
            faults.retain(|fault| !self.has_other_order(branch, fault));
        }
        if self.uses_symmetry {
            targets.retain_representatives(&mut faults);
        }
        faults.into_iter().map(|fault| branch.with_fault(targets.aim(fault), self.timing())).collect()
    }

    /// Returns true if another plan has this fault just before the last action, and no time passes between the two.
    fn has_other_order(&self, branch: &Branch, fault: &Fault) -> bool {
        let Some(last) = branch.faults.last() else { return false };
        let kind = fault.kind();
        let shares_node = last.nodes().iter().any(|node| fault.nodes().contains(node));

        let can_swap = match branch.last_action {
            // A repair of the network would end the cut too, and a node that does not run is no target.
            Action::Repair(moment) => {
                let is_tried = self.options.moments.contains(&moment)
                    && self.options.repairs.contains(&MomentKind::AtOnce);
                let pauses_it = |it: &Fault| matches!(it, Fault::Pause(node) if fault.nodes().contains(node));
                is_tried && !kind.must_last() && !branch.faults.iter().any(pauses_it)
            }
            _ => kind < last.kind() && !shares_node && !last.kind().takes_time(),
        };
        can_swap && !kind.takes_time()
    }

    /// Returns a branch for each repair at the moment at which `branch` is, if repairs are tried at that moment.
    pub fn repairs(&self, branch: &Branch) -> Vec<Branch> {
        if self.options.repairs.contains(&branch.moment()) { possible_repairs(branch) } else { Vec::new() }
    }

    /// Returns true if the last fault has waited in vain for a request to hit.
    pub fn has_missed(&self, branch: &mut Branch) -> Result<bool, SearchError> {
        let has_waited = branch.last_action == Action::Fault
            && matches!(branch.faults.last(), Some(Fault::LostResponse(_)));
        Ok(has_waited && self.executor.visit(branch)?.is_some_and(|state| state.gave_up))
    }

    /// A broker that starts without its controllers halts after a while. The last repair starts it again.
    fn with_halted_brokers_started(&self, branch: &Branch) -> Result<Branch, SearchError> {
        let mut branch = branch.clone();
        let is_controller = |name: &String| {
            self.executor.base.scenario.cluster.nodes.iter().any(|node| node.controller && node.name == *name)
        };
        let hides_controllers =
            |fault: &Fault| fault.kind().must_last() || fault.nodes().iter().any(is_controller);
        let may_have_halted = branch.faults.len() > 1 && branch.faults.iter().any(hides_controllers);
        if !may_have_halted || self.executor.base.has_own_faults() {
            return Ok(branch);
        }

        let Some(state) = self.executor.visit(&mut branch)? else { return Ok(branch) };
        let mut targets = branch.faults.iter().flat_map(Fault::nodes);
        let has_halted = targets.any(|node| !state.running.contains(node));
        Ok(branch.then(has_halted.then(|| json!({ "start": "brokers" }))))
    }

    /// Passes each whole plan to `finish` that adds only repairs to `branch`.
    pub fn for_each_ending(
        &self,
        branch: &Branch,
        finish: &mut dyn FnMut(&Branch) -> Result<(), SearchError>,
    ) -> Result<(), SearchError> {
        let settled = || branch.at(moments::settled(self.timing()));
        if branch.repairs.is_empty() {
            return finish(&match branch.last_action {
                Action::Repair(_) => {
                    self.with_halted_brokers_started(branch)?.then(self.recovery.iter().cloned())
                }
                Action::Fault => settled(),
                Action::None => branch.then([wait(Duration(CONTROL_SETTLINGS * self.timing().settling.0))]),
            });
        }

        let mut moments = self.at_moments(branch, &self.options.repairs)?;
        if moments.iter().all(|moment| possible_repairs(moment).is_empty()) {
            moments = vec![settled()];
        }
        for mut moment in moments {
            if moment.repairs.len() > 1 && moment.moment() != MomentKind::AtOnce {
                self.executor.share(&mut moment)?;
            }
            for repaired in possible_repairs(&moment) {
                self.for_each_ending(&repaired, finish)?;
            }
        }
        Ok(())
    }
}

/// Repairs all faults together, and then each one alone.
fn possible_repairs(branch: &Branch) -> Vec<Branch> {
    if matches!(branch.last_action, Action::Repair(_)) && branch.moment() == MomentKind::AtOnce {
        return Vec::new();
    }

    let mut distinct: Vec<&Repair> = Vec::new();
    for repair in &branch.repairs {
        if distinct.iter().all(|other| other.step != repair.step) {
            distinct.push(repair);
        }
    }
    let is_due =
        |repair: &&Repair| branch.repairs.iter().all(|it| it.step != repair.step || !it.is_premature);

    let together = (distinct.len() > 1).then_some(distinct.as_slice());
    let choices = together.into_iter().chain(distinct.chunks(1));
    choices.filter(|choice| choice.iter().all(is_due)).map(|choice| branch.with_repairs(choice)).collect()
}
