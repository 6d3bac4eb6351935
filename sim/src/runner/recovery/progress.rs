//! Tells a slow recovery from one that has stalled.

use std::collections::BTreeMap;

use super::pending::{Pending, Reason};

/// The smallest backlog so far of each thing that the cluster has waited for; `None` once that wait has ended.
///
/// Only a new best counts as progress, so every recovery ends. Otherwise this one would not:
///
/// 1. A consumer reads 500 records, and takes longer than `max.poll.interval.ms` to process them.
/// 2. Its commit fails, it joins again, and its position goes back.
/// 3. It reads the same 500 records, which looks like progress since step 2.
#[derive(Default)]
pub(super) struct RecoveryProgress(BTreeMap<Pending, Option<i64>>);

impl RecoveryProgress {
    /// Records what is pending now. Returns true if a wait has begun or ended for the first time, or if a backlog is
    /// smaller than ever.
    pub fn advances_to(&mut self, pending: &[Reason]) -> bool {
        // Several consumers without a group can wait for the same partition.
        let mut backlogs: BTreeMap<&Pending, i64> = BTreeMap::new();
        for reason in pending {
            assert!(reason.backlog >= 0, "a backlog cannot shrink forever");
            *backlogs.entry(&reason.on).or_default() += reason.backlog;
        }

        let before = self.0.clone();
        for (on, smallest) in &mut self.0 {
            *smallest = backlogs.remove(on).min(*smallest);
        }
        self.0.extend(backlogs.into_iter().map(|(on, backlog)| (on.clone(), Some(backlog))));
        self.0 != before
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_new_best_is_progress() {
        let reason = |on, backlog| Reason { on, backlog, text: String::new() };
        let behind = |backlog| reason(Pending::Position(("orders".to_owned(), 0), None), backlog);
        let rebalance = || reason(Pending::Group("billing".to_owned()), 0);

        let mut progress = RecoveryProgress::default();
        for (pending, expected) in [
            (vec![behind(900)], true),
            (vec![behind(900)], false),
            (vec![behind(400)], true),
            (vec![behind(900), rebalance()], true),
            (vec![behind(400)], true),
            (vec![behind(900), rebalance()], false),
            (vec![behind(400)], false),
            (vec![behind(399)], true),
        ] {
            assert_eq!(progress.advances_to(&pending), expected, "{pending:?}");
        }
    }
}
