//! The beginning of a plan: its steps so far, and the faults that are still in effect.

use std::collections::BTreeMap;
use std::sync::Arc;

use scenario::fault::{Action, FaultKind, GeneratedStep};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sim::runner::Checkpoint;

use super::aim::Aim;
use super::base::Base;
use super::options::MomentKind;
use super::settled::Stop;
use super::snapshot::Snapshot;
use super::subjects::Subject;

/// A whole plan. The names of the fields are those of `sweep --jsonl`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FaultPlan {
    pub faults: u32,
    pub description: String,
    pub steps: Vec<Value>,
    /// The lines of earlier releases have none.
    #[serde(default)]
    pub trail: Vec<Move>,
}

impl FaultPlan {
    pub fn aims(&self) -> impl Iterator<Item = &Aim> {
        self.trail.iter().filter_map(|step| step.fault.as_ref())
    }

    /// Returns the kinds of its faults, sorted.
    pub fn kinds(&self) -> Vec<FaultKind> {
        let mut kinds = Vec::from_iter(self.aims().map(|aim| aim.kind));
        kinds.sort_unstable();
        kinds
    }
}

/// One edge of the tree, in terms that hold in another tree too.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Move {
    pub moment: MomentKind,
    /// Tells the moments of one kind apart.
    pub detail: String,
    pub fault: Option<Aim>,
    /// The indexes of the faults that it repairs.
    pub repairs: Vec<usize>,
}

/// The steps that wait for a moment, from the previous fault or repair on.
#[derive(Clone, Debug, PartialEq)]
pub struct Moment {
    pub kind: MomentKind,
    pub detail: String,
    /// Such as `once the ISR has shrunk`.
    pub phrase: String,
    pub steps: Vec<GeneratedStep>,
    /// The step that ends what the moment holds still, once the fault has struck.
    pub release: Option<Action>,
}

/// The repair of a fault that is in effect.
#[derive(Clone, Debug)]
pub struct Repair {
    /// The index of the fault in its plan.
    pub fault: usize,
    pub action: Action,
    phrase: String,
    /// True until time has passed, if the fault would have hit nothing so far.
    pub is_premature: bool,
}

/// The last thing that a branch has done.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LastAction {
    #[default]
    None,
    Fault,
    /// With its moment.
    Repair(MomentKind),
}

#[derive(Clone, Default)]
pub struct Branch {
    pub steps: Vec<Arc<Value>>,
    /// Each with the state in which it has struck.
    pub faults: Vec<(Arc<Aim>, Arc<Snapshot>)>,
    pub repairs: Vec<Repair>,
    pub last_action: LastAction,
    /// The moment for which the branch has waited since its last action.
    pub moment: Option<Arc<Moment>>,
    /// The subjects that were down in a settled run, each with the number of steps until then.
    pub stops: BTreeMap<Subject, (Arc<Stop>, usize)>,
    /// True if a run counts as settled only when no client waits at all.
    pub is_patient: bool,
    moves: Vec<Arc<(Move, String)>>,
    /// The run after that many of the steps, if it is shared with other branches.
    pub shared: Option<(Checkpoint, usize)>,
}

/// Returns the name that a plan gives to the node or the intercept of its fault with this index.
fn alias(fault: usize) -> String {
    format!("target-{}", fault + 1)
}

impl Branch {
    pub fn then(&self, steps: impl IntoIterator<Item = impl Into<GeneratedStep>>) -> Branch {
        let mut branch = self.clone();
        branch.steps.extend(steps.into_iter().map(|step| Arc::new(step.into().to_json())));
        branch
    }

    pub fn at(&self, moment: Moment) -> Branch {
        let mut branch = self.then(moment.steps.iter().cloned());
        if moment.kind != MomentKind::AtOnce {
            branch.let_time_pass();
        }
        branch.moment = Some(Arc::new(moment));
        branch
    }

    pub fn is_one_fault_in_write(&self) -> bool {
        matches!(&self.moves[..], [only] if matches!(only.0.moment, MomentKind::Appended | MomentKind::Copied))
    }

    /// Returns the kind of moment at which the next action takes place.
    pub fn moment(&self) -> MomentKind {
        self.moment.as_ref().map_or(MomentKind::AtOnce, |moment| moment.kind)
    }

    pub fn aims(&self) -> impl DoubleEndedIterator<Item = &Aim> {
        self.faults.iter().map(|(aim, _)| &**aim)
    }

    pub fn with_fault(&self, aim: Aim, state: &Arc<Snapshot>, base: &Base) -> Branch {
        let index = self.faults.len();
        let process = state.busiest_processes.get(&aim.target).filter(|_| aim.kind == FaultKind::ClientKill);
        let mut injection = aim.inject(&alias(index), process, &base.scenario, &base.timing);
        let [phrase, _] = aim.phrases(false);
        injection.steps[0].section = Some(format!("fault {}: {phrase}", index + 1));

        let release = self.moment.as_ref().and_then(|moment| moment.release.clone());
        let mut branch = self.then(injection.steps).then(release);
        let follows_fault =
            self.last_action == LastAction::Fault && !aim.must_last() && !aim.nodes.is_empty();
        let is_same = follows_fault && self.aims().next_back().is_some_and(|last| last.nodes == aim.nodes);
        let [phrase, _] = aim.phrases(is_same);
        branch.act(LastAction::Fault, phrase, Some(aim.clone()), Vec::new());

        if aim.takes_time() {
            branch.let_time_pass();
        }
        if let Some((action, phrase)) = injection.repair {
            branch.repairs.push(Repair { fault: index, action, phrase, is_premature: aim.must_last() });
        }
        branch.faults.push((Arc::new(aim), state.clone()));
        branch
    }

    /// Takes the steps of these repairs, each of which ends all faults that have the same step.
    pub fn with_repairs(&self, repairs: &[&Repair]) -> Branch {
        let step = |repair: &&Repair| GeneratedStep {
            section: Some(format!("repair: {}", repair.phrase)),
            ..repair.action.clone().into()
        };
        let phrases: Vec<&str> = repairs.iter().map(|repair| repair.phrase.as_str()).collect();

        let release = self.moment.as_ref().and_then(|moment| moment.release.clone());
        let mut branch = self.then(repairs.iter().map(step)).then(release);
        branch.repairs.retain(|pending| repairs.iter().all(|repair| repair.action != pending.action));
        let faults = repairs.iter().map(|repair| repair.fault).collect();
        branch.act(LastAction::Repair(self.moment()), phrases.join(" and "), None, faults);
        branch
    }

    /// Returns the faults that have not been repaired.
    pub fn faults_in_effect(&self) -> impl Iterator<Item = &Aim> {
        self.repairs.iter().map(|repair| &*self.faults[repair.fault].0)
    }

    pub fn plan(&self) -> FaultPlan {
        let clauses = Vec::from_iter(self.moves.iter().map(|it| it.1.as_str()));
        FaultPlan {
            faults: self.faults.len() as u32,
            description: if clauses.is_empty() { "no fault".to_owned() } else { clauses.join("; ") },
            steps: self.steps.iter().map(|step| Value::clone(step)).collect(),
            trail: self.moves.iter().map(|it| it.0.clone()).collect(),
        }
    }

    fn act(&mut self, action: LastAction, phrase: String, fault: Option<Aim>, repairs: Vec<usize>) {
        let kind = self.moment();
        let (detail, clause) = match self.moment.take() {
            Some(moment) => (moment.detail.clone(), format!("{}, {phrase}", moment.phrase)),
            None => (String::new(), phrase),
        };
        self.moves.push(Arc::new((Move { moment: kind, detail, fault, repairs }, clause)));
        self.last_action = action;
    }

    fn let_time_pass(&mut self) {
        for repair in &mut self.repairs {
            repair.is_premature = false;
        }
    }
}
