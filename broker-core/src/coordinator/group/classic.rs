//! State of a classic group: members, generations, and the two phases of a rebalance.
//!
//! Follows Kafka's `ClassicGroup`. This file holds the state and its queries; `membership` handles requests
//! and timers.

use alloc::sync::Arc;
use alloc::vec::Vec;

use bytes::Bytes;
use wire::ErrorCode;
use wire::framing::decode_versioned_or_later;
use wire::records::ConsumerProtocolSubscription;
use wire::sans_io::{Instant, Nanos};
use wire::sorted::{SortedMap, SortedSet};
use wire::timer::{Timer, TimerSetting};

use crate::net::RequestToken;

/// The state of a classic group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
pub enum State {
    /// No members, but there may be offsets.
    Empty,
    /// Waiting for the members to join.
    PreparingRebalance,
    /// All members have joined; waiting for the leader's assignment.
    CompletingRebalance,
    /// Every member has an assignment.
    Stable,
    /// Deleted.
    Dead,
}

impl State {
    /// Returns Kafka's name of the state.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Returns true if this state may be entered from `from` (`ClassicGroupState.validPreviousStates`).
    pub fn may_follow(self, from: State) -> bool {
        match self {
            State::Empty => from == State::PreparingRebalance,
            State::PreparingRebalance => {
                matches!(from, State::Empty | State::CompletingRebalance | State::Stable)
            }
            State::CompletingRebalance => from == State::PreparingRebalance,
            State::Stable => from == State::CompletingRebalance,
            State::Dead => true,
        }
    }
}

/// A JoinGroup or SyncGroup that waits for the end of its phase.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Parked {
    Waiting(RequestToken),
    /// The request has failed, because an earlier write did not commit. As in Kafka, the member counts as waiting until
    /// the phase ends (`isAwaitingJoin`), and its session does not expire meanwhile.
    Failed,
}

impl Parked {
    /// Returns the token of a request that still needs a response.
    pub fn token(self) -> Option<RequestToken> {
        match self {
            Parked::Waiting(token) => Some(token),
            Parked::Failed => None,
        }
    }
}

/// A member of a classic group.
#[derive(Clone, Debug)]
pub struct Member {
    pub id: Arc<str>,
    /// `group.instance.id`.
    pub instance: Option<Arc<str>>,
    pub client_id: Arc<str>,
    /// Client address, with a leading slash as Java formats it.
    pub client_host: Arc<str>,
    pub rebalance_timeout_ms: i32,
    pub session_timeout_ms: i32,
    /// Supported assignors in order of preference, each with its metadata for the leader.
    pub protocols: Vec<(Arc<str>, Bytes)>,
    /// Assignment from the group leader.
    pub assignment: Bytes,
    /// The member's parked JoinGroup request.
    pub joining: Option<Parked>,
    /// The member's parked SyncGroup request.
    pub syncing: Option<Parked>,
    /// True until the member has completed its first rebalance.
    pub is_new: bool,
    /// Session deadline: the member is removed unless it makes contact before then.
    pub session_deadline: Instant,
}

impl Member {
    /// Returns the member's metadata for an assignor, or empty bytes.
    pub fn metadata(&self, protocol: &str) -> Bytes {
        self.protocols
            .iter()
            .find(|(name, _)| **name == *protocol)
            .map_or_else(Bytes::new, |(_, m)| m.clone())
    }

    /// Returns true if the member joined with exactly these protocols.
    pub fn matches(&self, protocols: &[(Arc<str>, Bytes)]) -> bool {
        self.protocols == protocols
    }

    pub fn session(&self) -> Timer {
        let timeout = Nanos::from_millis(self.session_timeout_ms.max(0) as u64);
        Timer::ending(self.session_deadline, timeout, TimerSetting::ClassicSession)
    }

    /// Returns true if the member has a parked JoinGroup or SyncGroup request.
    pub fn is_parked(&self) -> bool {
        self.joining.is_some() || self.syncing.is_some()
    }
}

/// Delay of a group's first rebalance, which waits for more members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InitialDelay {
    /// Time by which the delay may still be extended.
    pub remaining: Nanos,
    /// True if a member has joined since the last extension.
    pub new_member: bool,
}

#[derive(Clone, Debug)]
pub struct ClassicGroup {
    pub id: Arc<str>,
    pub state: State,
    /// Wall-clock time of the last state change, in milliseconds.
    pub state_timestamp_ms: i64,
    /// Incremented by each rebalance.
    pub generation: i32,
    /// `consumer`, `connect`, …
    pub protocol_type: Option<Arc<str>>,
    /// The assignor of this generation.
    pub protocol: Option<Arc<str>>,
    /// The member that computes the assignment.
    pub leader: Option<Arc<str>>,
    pub members: SortedMap<Arc<str>, Member>,
    /// Current member id of each `group.instance.id`.
    pub static_members: SortedMap<Arc<str>, Arc<str>>,
    /// Member ids that were issued but not used yet, with their expiry times.
    pub pending_joins: SortedMap<Arc<str>, Instant>,
    /// Members that have not sent SyncGroup yet.
    pub pending_syncs: SortedSet<Arc<str>>,
    /// Deadline of the current rebalance phase.
    pub phase_deadline: Option<Instant>,
    /// Set while the first rebalance waits for more members.
    pub initial_delay: Option<InitialDelay>,
    /// Lower bound on the group's next deadline.
    pub due: Option<Instant>,
    /// Members in join order. The first one becomes the leader.
    pub join_order: Vec<Arc<str>>,
}

impl ClassicGroup {
    pub fn new(id: Arc<str>, now_ms: i64) -> ClassicGroup {
        ClassicGroup {
            id,
            state: State::Empty,
            state_timestamp_ms: now_ms,
            generation: 0,
            protocol_type: None,
            protocol: None,
            leader: None,
            members: SortedMap::new(),
            static_members: SortedMap::new(),
            pending_joins: SortedMap::new(),
            pending_syncs: SortedSet::new(),
            phase_deadline: None,
            initial_delay: None,
            due: None,
            join_order: Vec::new(),
        }
    }

    /// Returns true if a rebalance may start.
    pub fn can_rebalance(&self) -> bool {
        matches!(self.state, State::Empty | State::CompletingRebalance | State::Stable)
    }

    /// Returns true if all known and pending members have sent JoinGroup.
    pub fn all_joined(&self) -> bool {
        self.pending_joins.is_empty() && self.members.values().all(|m| m.joining.is_some())
    }

    /// Returns the largest rebalance timeout of all members.
    pub fn rebalance_timeout(&self) -> Nanos {
        let ms = self.members.values().map(|m| m.rebalance_timeout_ms.max(0)).max().unwrap_or(0);
        Nanos::from_millis(ms as u64)
    }

    /// Returns the timer at whose end the rebalance goes on without a member, if it waits for that member.
    pub fn rebalance_timer(&self, member: &Member) -> Option<Timer> {
        let is_awaited = match self.state {
            State::PreparingRebalance => member.joining.is_none() && self.initial_delay.is_none(),
            _ => self.pending_syncs.contains(&member.id),
        };
        let deadline = self.phase_deadline.filter(|_| is_awaited)?;
        Some(Timer::ending(deadline, self.rebalance_timeout(), TimerSetting::MaxPollInterval))
    }

    /// Returns true if a member with these protocols is compatible with the group.
    pub fn supports(&self, protocol_type: &str, protocols: &[(Arc<str>, Bytes)]) -> bool {
        if self.state == State::Empty {
            return !protocol_type.is_empty() && !protocols.is_empty();
        }
        self.protocol_type.as_deref() == Some(protocol_type)
            && protocols.iter().any(|(name, _)| self.all_support(name, None))
    }

    /// Returns true if all members other than `except` support an assignor.
    pub fn all_support(&self, protocol: &str, except: Option<&str>) -> bool {
        (self.members.values())
            .filter(|m| Some(&*m.id) != except)
            .all(|m| m.protocols.iter().any(|(name, _)| **name == *protocol))
    }

    /// Returns the assignor that most members prefer among those that all support.
    pub fn select_protocol(&self) -> Option<Arc<str>> {
        let mut votes: SortedMap<&Arc<str>, usize> = SortedMap::new();
        for member in self.members.values() {
            let vote =
                member.protocols.iter().map(|(name, _)| name).find(|name| self.all_support(name, None));
            *votes.entry(vote?).or_default() += 1;
        }
        let most = votes.values().copied().max()?;
        votes.into_iter().find(|(_, n)| *n == most).map(|(name, _)| name.clone())
    }

    /// Returns the subscribed topics, or `None` if they cannot be determined.
    pub fn subscribed_topics(&self) -> Option<SortedSet<Arc<str>>> {
        if self.protocol_type.as_deref() != Some("consumer") {
            return None;
        }
        if self.members.is_empty() {
            return Some(SortedSet::new());
        }
        let protocol = self.protocol.as_deref()?;
        let mut topics = SortedSet::new();
        for member in self.members.values() {
            let subscription =
                decode_versioned_or_later::<ConsumerProtocolSubscription>(&member.metadata(protocol)).ok()?.0;
            topics.extend(subscription.topics.iter().map(|topic| Arc::from(&**topic)));
        }
        Some(topics)
    }

    /// Returns true if any member subscribes to `topic`.
    pub fn is_subscribed_to(&self, topic: &str) -> bool {
        self.subscribed_topics().is_some_and(|topics| topics.contains(topic))
    }

    /// Checks that a request comes from a member and, if it is static, from its current incarnation.
    pub fn check_member(&self, member: &str, instance: Option<&str>) -> Result<(), ErrorCode> {
        if let Some(instance) = instance {
            return match self.static_members.get(instance) {
                None => Err(ErrorCode::UNKNOWN_MEMBER_ID),
                Some(known) if **known != *member => Err(ErrorCode::FENCED_INSTANCE_ID),
                Some(_) => Ok(()),
            };
        }
        if self.members.contains_key(member) { Ok(()) } else { Err(ErrorCode::UNKNOWN_MEMBER_ID) }
    }

    /// Checks whether this member may commit offsets in this generation.
    pub fn check_commit(
        &self,
        member: &str,
        instance: Option<&str>,
        generation: i32,
        transactional: bool,
    ) -> Result<(), ErrorCode> {
        if self.state == State::Dead {
            return Err(ErrorCode::COORDINATOR_NOT_AVAILABLE);
        }
        // A client that does not use group management may commit while the group is empty.
        if generation < 0 && self.state == State::Empty {
            return Ok(());
        }
        if generation >= 0 || !member.is_empty() || instance.is_some() {
            self.check_member(member, instance)?;
            if generation != self.generation {
                return Err(ErrorCode::ILLEGAL_GENERATION);
            }
        } else if !transactional && self.state != State::Empty {
            return Err(ErrorCode::UNKNOWN_MEMBER_ID);
        }
        // In the second phase members do not know their assignment yet, so only transactional commits are
        // allowed.
        if !transactional && self.state == State::CompletingRebalance {
            return Err(ErrorCode::REBALANCE_IN_PROGRESS);
        }
        Ok(())
    }

    /// Adds a member. The first one determines the group's protocol type.
    pub fn add(&mut self, member: Member, protocol_type: &str) {
        if self.members.is_empty() {
            self.protocol_type = Some(Arc::from(protocol_type));
        }
        if self.leader.is_none() {
            self.leader = Some(member.id.clone());
        }
        self.pending_joins.remove(&member.id);
        if let Some(instance) = &member.instance {
            self.static_members.insert(instance.clone(), member.id.clone());
        }
        self.join_order.push(member.id.clone());
        self.members.insert(member.id.clone(), member);
    }

    /// Removes a member, and picks a new leader if necessary.
    pub fn remove(&mut self, id: &str) -> Option<Member> {
        let member = self.members.remove(id)?;
        self.pending_syncs.remove(id);
        self.join_order.retain(|arrived| **arrived != *id);
        if let Some(instance) = &member.instance
            && self.static_members.get(instance).is_some_and(|known| **known == *id)
        {
            self.static_members.remove(instance);
        }
        if self.leader.as_deref() == Some(id) {
            self.leader = self.join_order.first().cloned();
        }
        Some(member)
    }

    /// Replaces the leader with a member that has rejoined, if the leader has not. Returns true if the leader
    /// has rejoined or was replaced.
    pub fn elect_joined_leader(&mut self) -> bool {
        let joined = |id: &Arc<str>| self.members.get(id).is_some_and(|m| m.joining.is_some());
        if self.leader.as_ref().is_some_and(joined) {
            return true;
        }
        match self.join_order.iter().find(|id| joined(id)).cloned() {
            Some(id) => {
                self.leader = Some(id);
                true
            }
            None => false,
        }
    }

    /// Moves the group's deadline to `at` if that is earlier.
    pub fn arm(&mut self, at: Instant) {
        self.due = Some(self.due.map_or(at, |due| due.min(at)));
    }

    /// Computes the exact next deadline.
    pub fn next_due(&self) -> Option<Instant> {
        let sessions =
            self.members.values().filter(|m| !m.is_parked() || m.is_new).map(|m| m.session_deadline);
        sessions.chain(self.pending_joins.values().copied()).chain(self.phase_deadline).min()
    }

    /// Restarts a member's session timeout.
    pub fn renew_session(&mut self, member: &str, now: Instant) {
        if let Some(member) = self.members.get_mut(member) {
            member.session_deadline = now + Nanos::from_millis(member.session_timeout_ms.max(0) as u64);
            let until = member.session_deadline;
            self.arm(until);
        }
    }

    /// Panics if the group's state is inconsistent, which only a bug can cause, never a client.
    pub fn check_invariants(&self) {
        let (id, state) = (&self.id, self.state);
        let is_member = |member: &Arc<str>| self.members.contains_key(member);
        assert!(self.leader.as_ref().is_none_or(is_member), "{id}: the leader must be a member");
        assert!(self.pending_syncs.iter().all(is_member), "{id}: pending syncs must be members");
        assert!(self.join_order.iter().all(is_member), "{id}: the join order must list only members");
        assert!(self.static_members.values().all(is_member), "{id}: every instance id must map to a member");
        assert!(
            state != State::Empty || self.members.is_empty(),
            "{id}: an Empty group must have no members"
        );
        for member in self.members.values() {
            let (joins, syncs) = (member.joining.is_some(), member.syncing.is_some());
            assert!(!joins || state == State::PreparingRebalance, "{id}: {} joins in {state:?}", member.id);
            assert!(!syncs || state == State::CompletingRebalance, "{id}: {} syncs in {state:?}", member.id);
        }
    }
}
