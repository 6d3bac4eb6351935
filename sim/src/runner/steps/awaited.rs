//! Finds the state of the cluster for lack of which an expectation does not hold.
//!
//! Something that is merely wrong at the time is not the reason. A replica that is out of sync explains `"isr_size": 3`,
//! but not `"isr_size": 1`. So a state is awaited only if the field would be as expected with it.

use broker_core::event::PartitionState;
use history::wait::Awaited;
use scenario::condition::{FieldCheck, FieldType, Figure, Named, NodeList, PartitionFigure, Test};
use scenario::{Condition, Subject};
use wire::TopicPartition;

use super::evaluate::{self, View};

/// All subsets of the replicas that are out of sync are tried, of at most this many.
const MAX_ABSENT_REPLICAS: usize = 8;

/// Returns the states with which the first unmet field of an expectation would be as expected.
pub(crate) fn awaited_by(condition: &Condition, view: &dyn View) -> Vec<Awaited> {
    match &condition.subject {
        Subject::Partition(topic, number) => {
            Vec::from_iter(of_partition(condition, view, topic, *number).flatten())
        }
        Subject::Topic(topic) => {
            let mut partitions = view.partitions(topic).into_iter();
            Vec::from_iter(
                partitions.find_map(|number| of_partition(condition, view, topic, number)).flatten(),
            )
        }
        Subject::Node(target) => {
            let check =
                condition.checks.iter().find(|check| check.field.value == FieldType::Name(Named::NodeState));
            let accepts = |state: &str| check.is_none_or(|check| check.test.accepts_name(state));
            let names = view.resolve_names(target).unwrap_or_default();
            let nodes = names.iter().zip(view.resolve(target).unwrap_or_default());
            let unmet = nodes.filter(|(name, _)| !accepts(&view.node_state(name)) && accepts("running"));
            unmet.map(|(_, id)| Awaited::Node(id)).collect()
        }
        Subject::Quorum => {
            let needs_leader = |check: &FieldCheck| {
                matches!(check.field.value, FieldType::Leader(_) | FieldType::Number(Figure::QuorumLag))
                    && !evaluate::evaluate(&condition.with_only(check.clone()), view).holds
            };
            let is_awaited = view.quorum().leader.is_none() && condition.checks.iter().any(needs_leader);
            Vec::from_iter(is_awaited.then_some(Awaited::Quorum))
        }
        _ => Vec::new(),
    }
}

/// Returns `None` if the partition is as expected, and otherwise the state that its first unmet field needs, if any.
fn of_partition(condition: &Condition, view: &dyn View, topic: &str, number: i32) -> Option<Option<Awaited>> {
    let at = TopicPartition::new(topic, number);
    let Some(state) = view.partition(topic, number) else { return Some(None) };
    let holds_in =
        |check: &FieldCheck, state: &PartitionState| evaluate::would_hold(check, view, topic, number, state);
    let unmet = condition.checks.iter().find(|field| !holds_in(field, &state))?;

    let absent: Vec<i32> = state.replicas.iter().copied().filter(|id| !state.isr.contains(id)).collect();
    let leads = |id: &i32| holds_in(unmet, &PartitionState { leader: *id, ..state.clone() });
    Some(match unmet.field.value {
        FieldType::Nodes(NodeList::Isr) | FieldType::Number(Figure::Partition(PartitionFigure::IsrSize)) => {
            let with = |ids: &[i32]| PartitionState { isr: [&state.isr, ids].concat(), ..state.clone() };
            smallest_subset(&absent, |ids| holds_in(unmet, &with(ids))).map(|ids| Awaited::InSync(at, ids))
        }
        // A reassignment ends when its new replicas are in sync.
        FieldType::Nodes(NodeList::Replicas) => {
            let Test::Nodes(_, _, targets) = &unmet.test else { return Some(None) };
            let wanted = targets.iter().flat_map(|target| view.resolve(target).unwrap_or_default());
            Some(Awaited::InSync(at, wanted.filter(|id| absent.contains(id)).collect()))
        }
        FieldType::Leader(_) if state.leader < 0 || state.isr.iter().any(leads) => {
            state.replicas.iter().any(leads).then_some(Awaited::Leader(at))
        }
        FieldType::Leader(_) => Some(Awaited::InSync(at, absent.into_iter().filter(leads).collect())),
        FieldType::Number(Figure::Partition(figure)) if figure.is_of_leaders_log() => {
            view.leader_log(topic, number).is_none().then_some(Awaited::Leader(at))
        }
        _ => None,
    })
}

/// Returns a smallest subset of `ids` that `suffices` accepts.
fn smallest_subset(ids: &[i32], suffices: impl Fn(&[i32]) -> bool) -> Option<Vec<i32>> {
    let ids = &ids[..ids.len().min(MAX_ABSENT_REPLICAS)];
    let subset = |mask: u32| -> Vec<i32> {
        (0..ids.len()).filter(|index| mask & (1 << index) != 0).map(|index| ids[index]).collect()
    };
    (1..1 << ids.len()).map(subset).filter(|subset| suffices(subset)).min_by_key(Vec::len)
}
