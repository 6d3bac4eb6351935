//! Finds the groups whose wait has ended only because their backlog was deleted.
//!
//! 1. A consumer takes longer than `max.poll.interval.ms` for its records, joins again, and repeats them forever.
//! 2. Retention deletes those records.
//! 3. Nothing is unread any more, which looks like a recovery.
//!
//! A group that only waits for a timer can miss records too, but it does not keep rebalancing.

use std::collections::BTreeMap;

use super::pending::{Pending, Reason};
use crate::runner::environment::view::SimView;
use crate::runner::steps::evaluate::View;

/// Without a fault, each member accounts for at most these: it is removed, joins again, and hands over partitions.
const REBALANCES_PER_MEMBER: usize = 3;

/// The generation and the missed records of each group that a slow recovery waits for.
pub(super) struct LateReaders(BTreeMap<String, (i32, u64)>);

impl LateReaders {
    pub fn of(pending: &[Reason], view: &SimView<'_>) -> LateReaders {
        let mut groups = BTreeMap::new();
        for reason in pending {
            if let Pending::Group(group) | Pending::Position(_, Some(group)) = &reason.on
                && !groups.contains_key(group)
            {
                groups.extend(standing(group, view).map(|standing| (group.clone(), standing)));
            }
        }
        LateReaders(groups)
    }

    pub fn overtaken(&self, view: &SimView<'_>) -> Vec<Reason> {
        let reason = |(group, (generation_before, missed_before)): (&String, &(i32, u64))| {
            let (generation, missed) = standing(group, view)?;
            let rebalances = usize::try_from(generation - generation_before).ok()?;
            let members = view.group_view(group)?.members.len().max(1);

            let text =
                format!("group {group} was rebalanced {rebalances} times, until its backlog was deleted");
            (missed > *missed_before && rebalances > REBALANCES_PER_MEMBER * members).then(|| Reason {
                on: Pending::Group(group.clone()),
                backlog: 0,
                text,
            })
        };
        self.0.iter().filter_map(reason).collect()
    }
}

fn standing(group: &str, view: &SimView<'_>) -> Option<(i32, u64)> {
    Some((view.group_view(group)?.generation, view.account(group).missed()))
}
