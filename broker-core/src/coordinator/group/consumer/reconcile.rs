//! One reconciliation step of a member towards its target assignment, as a pure function.
//!
//! Follows Kafka's `CurrentAssignmentBuilder`. A member first revokes, in its old epoch, the partitions that
//! are not in its target. Then it moves to the target epoch and gets the free partitions. Those that another
//! member has not released yet follow later in the same epoch. A partition therefore never has two owners:
//!
//! 1. the target moves partition 0 from A to B, in epoch 2;
//! 2. B heartbeats: it moves to epoch 2 without partition 0 (*unreleased partitions*);
//! 3. A heartbeats: it must revoke partition 0 (*unrevoked partitions*), and stays in epoch 1;
//! 4. A heartbeats without partition 0: it moves to epoch 2;
//! 5. B heartbeats: partition 0 is free, and B gets it.

use wire::Uuid;
use wire::sorted::{SortedMap, SortedSet};

use super::assignor::Partitions;
use super::state::{Member, MemberState};

/// Partitions by topic, each with the epoch in which the member got it.
pub type Owned = SortedMap<Uuid, SortedMap<i32, i32>>;

/// The target that a member is reconciled with.
pub struct ReconcileTarget<'a> {
    /// The epoch of the target assignment.
    pub epoch: i32,
    /// The member's target assignment.
    pub target: &'a Partitions,
    /// The member's currently subscribed topics.
    pub subscribed: &'a SortedSet<Uuid>,
    /// Partitions that the member reports as owned; `None` if it reports nothing.
    pub reported: Option<&'a Partitions>,
    /// Returns true if no other member owns the partition.
    pub is_free: &'a dyn Fn(Uuid, i32) -> bool,
}

impl Member {
    /// Returns the member after its next step, or unchanged if it must wait. Handles changes of both the
    /// target and the subscription.
    pub fn reconciled(&self, goal: &ReconcileTarget<'_>) -> Member {
        match self.state {
            MemberState::Stable if self.epoch == goal.epoch => self.revoke_unsubscribed(goal),
            MemberState::Unrevoked if owns_revoked(goal.reported, &self.revoking) => {
                self.revoke_unsubscribed(goal)
            }
            MemberState::Stable | MemberState::Unrevoked | MemberState::Unreleased => self.next(goal),
        }
    }

    /// Revokes the partitions of topics that the member no longer subscribes to, without waiting for a new
    /// target.
    fn revoke_unsubscribed(&self, goal: &ReconcileTarget<'_>) -> Member {
        if self.assigned.keys().all(|topic| goal.subscribed.contains(topic)) {
            return self.clone();
        }
        let mut member = self.clone();
        let (assigned, unsubscribed): (Owned, Owned) =
            core::mem::take(&mut member.assigned).into_iter().partition(|(t, _)| goal.subscribed.contains(t));
        member.assigned = assigned;
        let mut revoking = self.revoking.clone();
        for (topic, partitions) in unsubscribed {
            revoking.entry(topic).or_default().extend(partitions);
        }
        if owns_revoked(goal.reported, &revoking) {
            member.state = MemberState::Unrevoked;
            member.revoking = revoking;
        }
        member.moved_to(self.epoch)
    }

    fn next(&self, goal: &ReconcileTarget<'_>) -> Member {
        let empty = SortedSet::new();
        let topic_target = |topic: &Uuid| match goal.subscribed.contains(topic) {
            true => goal.target.get(topic).unwrap_or(&empty),
            false => &empty,
        };
        let (mut assigned, mut revoking) = (Owned::new(), Owned::new());
        for (topic, partitions) in &self.assigned {
            let target = topic_target(topic);
            for (partition, epoch) in partitions {
                let into = if target.contains(partition) { &mut assigned } else { &mut revoking };
                into.entry(*topic).or_default().insert(*partition, *epoch);
            }
        }
        let mut member = self.clone();
        if !revoking.is_empty() && owns_revoked(goal.reported, &revoking) {
            (member.state, member.assigned, member.revoking) = (MemberState::Unrevoked, assigned, revoking);
            return member.moved_to(self.epoch);
        }
        let mut unreleased = false;
        for topic in goal.target.keys() {
            for partition in topic_target(topic) {
                if assigned.get(topic).is_some_and(|partitions| partitions.contains_key(partition)) {
                    continue;
                }
                if (goal.is_free)(*topic, *partition) {
                    assigned.entry(*topic).or_default().insert(*partition, goal.epoch);
                } else {
                    unreleased = true;
                }
            }
        }
        member.state = if unreleased { MemberState::Unreleased } else { MemberState::Stable };
        member.assigned = assigned;
        member.revoking = Owned::new();
        member.moved_to(goal.epoch)
    }

    fn moved_to(mut self, epoch: i32) -> Member {
        self.previous_epoch = self.epoch;
        self.epoch = epoch;
        self
    }
}

/// Returns true if the member still reports a partition that it must revoke. A member that reports nothing is
/// assumed to own them.
fn owns_revoked(reported: Option<&Partitions>, revoking: &Owned) -> bool {
    let Some(reported) = reported else { return true };
    (revoking.iter()).any(|(topic, partitions)| {
        reported.get(topic).is_some_and(|owned| partitions.keys().any(|p| owned.contains(p)))
    })
}
