//! The members that have joined and left a group.

use std::sync::Arc;

use world::SimTime;

/// The numbers of present and former members that are kept for a group.
const MAX_MEMBERS: usize = 256;
const MAX_DEPARTURES: usize = 16;

#[derive(Clone, Debug, Default)]
pub(crate) struct GroupHistory {
    /// In the order in which they joined.
    pub members: Vec<Member>,
    /// The ids of the last members that left, each with the coordinator's reason.
    pub departures: Vec<(Arc<str>, Arc<str>)>,
    /// Set once offsets were removed: true if they expired, false if they were deleted.
    pub offsets_expired: Option<bool>,
}

#[derive(Clone, Debug)]
pub(crate) struct Member {
    pub id: Arc<str>,
    pub client_id: Arc<str>,
    pub joined_at: SimTime,
}

impl GroupHistory {
    pub(super) fn on_join(&mut self, member: Member) {
        if self.members.len() == MAX_MEMBERS {
            self.members.remove(0);
        }
        if self.members.iter().all(|known| known.id != member.id) {
            self.members.push(member);
        }
    }

    pub(super) fn on_leave(&mut self, id: &Arc<str>, reason: &Arc<str>) {
        self.members.retain(|known| known.id != *id);
        if self.departures.len() == MAX_DEPARTURES {
            self.departures.remove(0);
        }
        self.departures.push((id.clone(), reason.clone()));
    }
}
