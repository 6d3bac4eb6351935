//! Evaluates conditions against the state of a run.
//!
//! A check holds, fails, or has nothing to measure. The last satisfies no condition, and no negation of one. So no
//! measurement may use 0 for "unknown".
//!
//! [`evaluate`] does this once, and describes what it has found. A `Watch` keeps the result up to date as the run goes
//! on, and writes no text. Both use the one `Evaluator`, which has a file for each kind of subject.

mod client;
mod evaluator;
mod group;
mod log_scan;
mod memo;
mod mirror;
mod node;
mod partition;
mod view;
mod watch;

use broker_core::event::PartitionState;
use scenario::condition::{Bounds, FieldCheck, FieldType};
use scenario::{Condition, Subject};

use evaluator::Evaluator;
pub(crate) use evaluator::{Member, Truth};
use memo::Memo;
pub use view::{GroupSnapshot, GroupState, GroupUnavailable, LeaderOffsets, QuorumView, View};
pub(crate) use watch::{Purpose, Watch, inputs_of};

/// The result of evaluating a condition once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Evaluation {
    pub holds: bool,
    /// The actual values, or the reason why they are unknown, for the report.
    pub found: String,
}

/// Evaluates a condition against the current state.
pub fn evaluate(condition: &Condition, view: &dyn View) -> Evaluation {
    describe(Evaluator::new(condition, view, &mut Memo::default()))
}

/// Returns the value of a condition's only field, which must be a count of a client, a group or an intercept. It is `None`
/// while there is nothing to measure.
pub fn measure_count(condition: &Condition, view: &dyn View) -> Option<f64> {
    let [FieldCheck { field, .. }] = &condition.checks[..] else { panic!("a count is one field") };
    let FieldType::Number(figure) = field.value else { panic!("{field} is no count") };

    let mut memo = Memo::default();
    Evaluator::new(condition, view, &mut memo).number(
        figure,
        Bounds { low: None, high: None },
        &Member::Whole,
    )
}

/// Describes the first member for which the condition does not hold, or else all members.
fn describe(mut evaluator: Evaluator<'_>) -> Evaluation {
    let subject = &evaluator.condition.subject;
    let mut all = Vec::new();
    for member in evaluator.members() {
        let (truth, text) = evaluator.describe(&member);
        let holds = truth == Truth::Holds;
        // The text of an unmet expectation already names its subject.
        let found = match (subject, &member) {
            (_, Member::Partition((topic, index))) if holds || matches!(subject, Subject::Topic(_)) => {
                format!("{topic}-{index}: {text}")
            }
            (Subject::Group(name), _) if holds => format!("group {name}: {text}"),
            _ => text,
        };
        if !holds {
            return Evaluation { holds, found };
        }
        all.push(found);
    }

    assert!(!all.is_empty(), "a condition holds only if something was measured");
    let separator = if matches!(subject, Subject::Topic(_)) { "; " } else { ", " };
    Evaluation { holds: true, found: all.join(separator) }
}

/// Returns whether a check would hold for a partition if that were in `state`.
pub(super) fn would_hold(
    check: &FieldCheck,
    view: &dyn View,
    topic: &str,
    index: i32,
    state: &PartitionState,
) -> bool {
    let subject = Subject::Partition(topic.to_owned(), index);
    let condition = Condition { subject, cluster: None, checks: vec![check.clone()] };

    let mut memo = Memo::default();
    let mut evaluator = Evaluator::new(&condition, view, &mut memo);
    evaluator.assumed_state = Some(state);
    evaluator.truth(&Member::Partition((topic.to_owned(), index))) == Truth::Holds
}

fn join<T: ToString>(items: impl Iterator<Item = T>) -> String {
    items.map(|item| item.to_string()).collect::<Vec<_>>().join(", ")
}
