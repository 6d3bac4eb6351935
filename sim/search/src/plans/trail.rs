//! Follows the faults and repairs of one plan in another tree: that of the whole file, of a fix, or of an earlier version.
//!
//! The steps themselves would not do, because their names and their waits belong to the run in which they were found.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::aim::Aim;
use super::branch::{Branch, LastAction, Move};
use super::error::SearchError;
use super::options::{MomentKind, SearchOptions};
use super::snapshot::PartitionKey;
use super::targets::Traffic;
use super::tree::{Tree, distinct_repairs};

/// What takes the place of a plan's nodes, zones and partition in the other tree.
#[derive(Default)]
pub struct Renaming {
    pub names: BTreeMap<String, String>,
    pub partition: Option<PartitionKey>,
}

impl Tree {
    /// Returns the whole plan that makes these moves, or `None` if one of the faults has no target here.
    pub fn follow(
        &self,
        trail: &[Move],
        renaming: &Renaming,
        is_patient: bool,
    ) -> Result<Option<Branch>, SearchError> {
        let mut traffic = Traffic::clone(&self.traffic);
        if let Some(partition) = &renaming.partition {
            traffic.partitions.insert(0, partition.clone());
            traffic.focus = Some([partition.clone()].into());
        }

        let mut branch = self.root(trail.iter().filter(|step| step.fault.is_some()).count());
        branch.is_patient |= is_patient;
        for step in trail {
            branch = self.at_moment_of(step, branch, &traffic)?;
            let Some(wanted) = &step.fault else {
                let mut repairs = distinct_repairs(&branch);
                repairs.retain(|repair| step.repairs.contains(&repair.fault));
                branch = if repairs.is_empty() { branch } else { branch.with_repairs(&repairs) };
                continue;
            };

            // A run that has ended is judged as it is.
            let Some(state) = self.executor.visit(&mut branch)?.map(Arc::new) else {
                return Ok(Some(branch));
            };
            let target = renaming.names.get(&wanted.target).unwrap_or(&wanted.target).clone();
            let wanted = Aim { target, ..wanted.clone() };
            let options = SearchOptions { faults: vec![wanted.kind], ..self.options.clone() };
            let all = self.targets(&branch, &state).faults(&options);
            let alike = all.iter().find(|aim| aim.is_like(&wanted));
            let found = alike.or_else(|| all.iter().find(|aim| aim.name() == wanted.name()));
            let Some(aim) = found else { return Ok(None) };

            branch = branch.with_fault(aim.clone(), &state, self.base());
            if self.has_missed(&mut branch)? {
                return Ok(None);
            }
        }

        // A fault may need a repair here that it did not need there.
        if !branch.repairs.is_empty() {
            let settled = self.settle(&mut branch)?;
            branch = settled.with_repairs(&distinct_repairs(&settled));
        }
        self.ended(branch).map(Some)
    }

    /// If the moment does not come here, the move waits until the run has settled.
    fn at_moment_of(
        &self,
        step: &Move,
        mut branch: Branch,
        traffic: &Traffic,
    ) -> Result<Branch, SearchError> {
        let is_first = branch.last_action == LastAction::None;
        let mut all = match is_first {
            true => self.at_writes(&branch, &[step.moment], traffic)?,
            false => self.at_moments(&mut branch, &[step.moment, MomentKind::AtOnce], traffic)?,
        };
        all.retain(|it| it.moment() == step.moment);

        let exact =
            all.iter().position(|it| it.moment.as_ref().is_some_and(|moment| moment.detail == step.detail));
        match all.into_iter().nth(exact.unwrap_or(0)) {
            Some(moment) => Ok(moment),
            None if is_first => Ok(branch),
            None => self.settle(&mut branch),
        }
    }
}
