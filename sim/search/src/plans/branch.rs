//! The beginning of a plan: its steps so far, and the faults that are still in effect.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sim::runner::Checkpoint;

use super::fault::Fault;
use super::options::{FaultKind, MomentKind};
use super::timing::Timing;

/// A whole plan. The names of the fields are those of `sweep --jsonl`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FaultPlan {
    pub faults: u32,
    pub description: String,
    pub steps: Vec<Value>,
}

/// The steps that wait for a moment, from the previous fault or repair on.
#[derive(Clone, Debug, PartialEq)]
pub struct Moment {
    pub kind: MomentKind,
    /// Such as `once the ISR has shrunk`.
    pub phrase: String,
    pub steps: Vec<Value>,
}

/// A fault, and how a plan refers to its nodes.
pub struct AimedFault {
    pub fault: Fault,
    /// Names, or a role.
    pub target: Value,
    pub subject: String,
}

/// The repair of a fault that is in effect.
#[derive(Clone, Debug)]
pub struct Repair {
    /// The index of the fault in its plan.
    pub fault: usize,
    pub step: Arc<Value>,
    phrase: String,
    /// True until time has passed, if the fault would have hit nothing so far.
    pub is_premature: bool,
}

/// The last thing that a branch has done.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Action {
    #[default]
    None,
    Fault,
    /// With its moment.
    Repair(MomentKind),
}

#[derive(Clone, Debug, Default)]
pub struct Branch {
    pub steps: Vec<Arc<Value>>,
    pub faults: Vec<Fault>,
    pub repairs: Vec<Repair>,
    pub last_action: Action,
    /// The moment for which the branch has waited since its last action.
    moment: Option<(MomentKind, String)>,
    clauses: Vec<String>,
    /// The run after that many of the steps, if it is shared with other branches.
    pub shared: Option<(Checkpoint, usize)>,
}

/// Returns the name that a plan gives to the node or the intercept of its fault with this index.
pub fn alias(fault: usize) -> String {
    format!("target-{}", fault + 1)
}

impl Branch {
    pub fn then(&self, steps: impl IntoIterator<Item = Value>) -> Branch {
        let mut branch = self.clone();
        branch.steps.extend(steps.into_iter().map(Arc::new));
        branch
    }

    pub fn at(&self, moment: Moment) -> Branch {
        let mut branch = self.then(moment.steps);
        branch.moment = Some((moment.kind, moment.phrase));
        if moment.kind != MomentKind::AtOnce {
            branch.let_time_pass();
        }
        branch
    }

    /// Returns the kind of moment at which the next action takes place.
    pub fn moment(&self) -> MomentKind {
        self.moment.as_ref().map_or(MomentKind::AtOnce, |(kind, _)| *kind)
    }

    pub fn with_fault(&self, aimed: AimedFault, timing: &Timing) -> Branch {
        let AimedFault { fault, mut target, subject } = aimed;
        let index = self.faults.len();
        let kind = fault.kind();

        let mut steps = fault.steps(&target);
        steps[0]["section"] = format!("fault {}: {}", index + 1, fault.describe(&subject)).into();

        // By the time of the repair, a role has passed to another node.
        let is_intercept = matches!(kind, FaultKind::RequestDrop | FaultKind::NodeRequestDelay);
        let mut repaired = subject.clone();
        if target.is_object() {
            repaired = format!("the controller of fault {}", index + 1);
        }
        if is_intercept || target.is_object() && kind != FaultKind::Cut {
            target = alias(index).into();
            steps[0]["as"] = target.clone();
        }
        if kind == FaultKind::RequestDrop {
            steps.push(timing.wait_for(json!({ "intercept": target, "hits": 1 })));
        }

        let mut branch = self.then(steps);
        let follows_fault = self.last_action == Action::Fault && kind.stops_nodes();
        let is_same = follows_fault && self.faults.last().is_some_and(|last| last.nodes() == fault.nodes());
        branch.act(Action::Fault, fault.describe(if is_same { "it" } else { &subject }));
        if kind.takes_time() {
            branch.let_time_pass();
        }
        if let Some((step, phrase)) = fault.repair(&target, &repaired) {
            branch.repairs.push(Repair {
                fault: index,
                step: step.into(),
                phrase,
                is_premature: kind.must_last(),
            });
        }
        branch.faults.push(fault);
        branch
    }

    /// Takes the steps of these repairs, each of which ends all faults that have the same step.
    pub fn with_repairs(&self, repairs: &[&Repair]) -> Branch {
        let step = |repair: &&Repair| {
            let mut step = Value::clone(&repair.step);
            step["section"] = format!("repair: {}", repair.phrase).into();
            step
        };
        let phrases: Vec<&str> = repairs.iter().map(|repair| repair.phrase.as_str()).collect();

        let mut branch = self.then(repairs.iter().map(step));
        branch.repairs.retain(|pending| repairs.iter().all(|repair| repair.step != pending.step));
        branch.act(Action::Repair(self.moment()), phrases.join(" and "));
        branch
    }

    /// Returns the faults that have not been repaired.
    pub fn faults_in_effect(&self) -> impl Iterator<Item = &Fault> {
        self.repairs.iter().map(|repair| &self.faults[repair.fault])
    }

    pub fn plan(&self) -> FaultPlan {
        FaultPlan {
            faults: self.faults.len() as u32,
            description: if self.clauses.is_empty() {
                "no fault".to_owned()
            } else {
                self.clauses.join("; ")
            },
            steps: self.steps.iter().map(|step| Value::clone(step)).collect(),
        }
    }

    fn act(&mut self, action: Action, phrase: String) {
        self.clauses.push(match self.moment.take() {
            Some((_, when)) => format!("{when}, {phrase}"),
            None => phrase,
        });
        self.last_action = action;
    }

    fn let_time_pass(&mut self) {
        for repair in &mut self.repairs {
            repair.is_premature = false;
        }
    }
}
