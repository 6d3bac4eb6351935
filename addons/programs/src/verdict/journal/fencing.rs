//! Finds instances of one program that fence each other, because they share an id that only one may have at a time.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{Act, Run, RunId};
use crate::verdict::frames::Request;

/// The number of ids that are followed. A program may make a new one for each transaction.
const MAX_IDS: usize = 1024;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ExclusiveId {
    Transactional(Arc<str>),
    GroupInstance { group: Arc<str>, instance: Arc<str> },
}

/// An id that one instance has claimed while another was using it.
#[derive(Clone, Debug)]
pub struct SharedId {
    pub id: ExclusiveId,
    pub claim: Act,
    pub other: RunId,
}

#[derive(Clone, Debug, Default)]
pub struct Fencing {
    claims: BTreeMap<ExclusiveId, Claim>,
    pub first_shared: Option<SharedId>,
}

/// The last InitProducerId or join with an id.
#[derive(Clone, Copy, Debug)]
struct Claim {
    act: Act,
    had_partitions: bool,
    /// The last run that has used the id after it had lost it.
    fenced: Option<RunId>,
}

impl Fencing {
    pub(super) fn on_request(&mut self, runs: &[Run], act: Act, request: &Request) {
        match request {
            Request::InitTransactions { transactional_id, .. } => {
                self.claim(runs, act, ExclusiveId::Transactional(transactional_id.as_str().into()));
            }
            Request::Produce { transactional_id: Some(id), .. } => self.on_transaction(runs, act, id),
            Request::Join { group, instance_id: Some(instance), .. } if !instance.is_empty() => {
                let id = ExclusiveId::GroupInstance { group: group.clone(), instance: instance.clone() };
                let holder = self.claims.get(&id).map(|claim| claim.act.run);
                let is_working = |run: RunId| runs[run].end.is_none() && runs[run].asked_to_stop.is_none();
                if let Some(other) = holder.filter(|run| *run != act.run && is_working(*run)) {
                    self.first_shared.get_or_insert(SharedId { id: id.clone(), claim: act, other });
                }
                self.claim(runs, act, id);
            }
            _ => {}
        }
    }

    fn claim(&mut self, runs: &[Run], act: Act, id: ExclusiveId) {
        let earlier = self.claims.remove(&id);
        if self.claims.len() < MAX_IDS {
            let had_partitions = runs[act.run].last_assignment.is_some();
            let fenced = earlier.and_then(|claim| claim.fenced);
            self.claims.insert(id, Claim { act, had_partitions, fenced });
        }
    }

    /// Records a request with a `transactional.id`. One fenced instance does not prove a mistake:
    ///
    /// 1. A program has an id for each input partition.
    /// 2. A partition moves from A to B, and B claims its id.
    /// 3. A tries to finish its transaction and is fenced, which is the purpose of the id.
    ///
    /// So the id counts as shared only if B had no partitions when it claimed the id, or if B is fenced in turn.
    pub(super) fn on_transaction(&mut self, runs: &[Run], act: Act, id: &str) {
        let id = ExclusiveId::Transactional(id.into());
        let is_other_instance = |run: RunId| runs[run].process != runs[act.run].process;
        let Some(claim) = self.claims.get_mut(&id).filter(|claim| is_other_instance(claim.act.run)) else {
            return;
        };

        let is_mutual = claim.fenced.is_some_and(is_other_instance);
        claim.fenced = Some(act.run);
        if is_mutual || !claim.had_partitions {
            self.first_shared.get_or_insert(SharedId { id, claim: claim.act, other: act.run });
        }
    }
}
