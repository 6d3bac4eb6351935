//! The members that have joined and left a group.

use std::sync::Arc;

use world::SimTime;

/// The numbers of present and former members that are kept for a group.
const MAX_MEMBERS: usize = 256;
const MAX_DEPARTURES: usize = 16;

#[derive(Clone, Debug, Default)]
pub(crate) struct GroupHistory {
    /// The last member that joined or left.
    pub change: Option<MemberChange>,
    /// The last members that left, in that order.
    pub departures: Vec<MemberChange>,
    /// The start of the last rebalance.
    pub rebalanced_at: Option<SimTime>,
    /// The members in the order in which they joined.
    pub members: Vec<MemberChange>,
    /// Set once offsets were removed: true if they expired, false if they were deleted.
    pub offsets_expired: Option<bool>,
}

#[derive(Clone, Debug)]
pub(crate) struct MemberChange {
    pub at: SimTime,
    /// The start of the membership. A static member that returns gets a new id without joining, and then this is `at`.
    pub joined: SimTime,
    pub member: Arc<str>,
    pub client_id: Option<Arc<str>>,
    /// The coordinator's reason for a member that left.
    pub reason: Option<Arc<str>>,
}

impl GroupHistory {
    pub(super) fn on_join(&mut self, change: MemberChange) {
        if self.members.len() == MAX_MEMBERS {
            self.members.remove(0);
        }
        if self.members.iter().all(|known| known.member != change.member) {
            self.members.push(change.clone());
        }
        self.change = Some(change);
    }

    pub(super) fn on_leave(&mut self, at: SimTime, member: &Arc<str>, reason: &Arc<str>) {
        let index = self.members.iter().position(|known| known.member == *member);
        let arrival = index.map(|index| self.members.remove(index));
        let joined = arrival.as_ref().map_or(at, |it| it.at);
        let client_id = arrival.and_then(|it| it.client_id);

        let change =
            MemberChange { at, joined, member: member.clone(), client_id, reason: Some(reason.clone()) };
        if self.departures.len() == MAX_DEPARTURES {
            self.departures.remove(0);
        }
        self.departures.push(change.clone());
        self.change = Some(change);
    }
}
