//! Voter changes in a running quorum, one at a time (KIP-853; `AddVoterHandler`, `RemoveVoterHandler`,
//! `UpdateVoterHandler`).
//!
//! A change is a `VotersRecord`. It takes effect on each replica when it is appended, so it is committed by a
//! majority of the new voters. This is safe under two conditions, which the leader checks before appending.
//! Consecutive sets differ by one voter, so that any two of their majorities intersect. And the leader has
//! committed a record of its own epoch, so that no change of a former leader can reappear.
//!
//! A new voter is queried for its supported kraft.version levels, and must have caught up as an observer so
//! that it does not hold back the high watermark. A removed leader keeps leading, without counting itself,
//! until its removal is committed, and then resigns. (Kafka fails to resign if the request has timed out by
//! then.)
//!
//! A voter sends UpdateRaftVoter if its listeners differ from those in the log. With kraft.version 0 the log
//! has no voters, so it sends one to every new leader: Kafka's leader needs them all before it upgrades
//! kraft.version. An observer with the controller role and `controller.quorum.auto.join.enable` requests to
//! be added, after requesting the removal of any voter with its id on a previous disk.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use wire::batch::control_batch;
use wire::error::ErrorCode;
use wire::messages as m;
use wire::sans_io::Instant;

use super::change_rpc::{self, AddVoter, Listeners, RemoveVoter, SupportedVersions, UpdateVoter};
use super::records::voters_record;
use super::rpc::{LeaderAndEpoch, Request, Response};
use super::state::Role;
use super::voters::{ReplicaKey, VoterNode, VoterSet};
use super::{Effect, Io, Raft};
use crate::ctx::Ctx;
use crate::event::Event;
use crate::net::{RaftCall, RequestToken};

/// The levels of kraft.version that this release supports.
pub(super) const SUPPORTED_KRAFT_VERSIONS: (i16, i16) = (0, 1);

/// An observer that fetched within this time may become a voter.
const CAUGHT_UP_WITHIN_MS: i64 = 3_600_000;

/// A voter change in progress on the leader.
#[derive(Clone, Debug)]
pub(super) struct VoterChange {
    kind: Kind,
    /// The waiting request; `None` after its response was sent.
    token: Option<RequestToken>,
    pub(super) deadline: Instant,
    /// Offset of the change's record; `None` while waiting for the new voter's ApiVersions response.
    offset: Option<i64>,
}

#[derive(Clone, Debug)]
enum Kind {
    Add { voter: ReplicaKey, listeners: Listeners, ack_when_committed: bool },
    Remove,
}

impl VoterChange {
    /// Returns the listeners of node `id` if this change is adding it.
    pub(super) fn pending_listeners(&self, id: i32) -> Option<&Listeners> {
        match &self.kind {
            Kind::Add { voter, listeners, .. } if voter.id == id => Some(listeners),
            _ => None,
        }
    }
}

/// An error code and a message; `None` means the code's default message.
type ChangeError = (ErrorCode, Option<String>);

fn change_error(error: ErrorCode, message: impl Into<String>) -> ChangeError {
    (error, Some(message.into()))
}

/// Request handlers.
impl Raft {
    /// AddRaftVoter (80).
    pub fn handle_add_voter(
        &mut self,
        ctx: &mut Ctx<'_>,
        token: RequestToken,
        request: &m::AddRaftVoterRequest<'_>,
    ) {
        self.handle_request(ctx, token, Ok(change_rpc::read_add_voter(request)));
    }

    /// RemoveRaftVoter (81).
    pub fn handle_remove_voter(
        &mut self,
        ctx: &mut Ctx<'_>,
        token: RequestToken,
        request: &m::RemoveRaftVoterRequest<'_>,
    ) {
        self.handle_request(ctx, token, Ok(change_rpc::read_remove_voter(request)));
    }

    /// UpdateRaftVoter (82).
    pub fn handle_update_voter(
        &mut self,
        ctx: &mut Ctx<'_>,
        token: RequestToken,
        request: &m::UpdateRaftVoterRequest<'_>,
    ) {
        self.handle_request(ctx, token, Ok(change_rpc::read_update_voter(request)));
    }
}

/// The leader's side.
impl Raft {
    /// Sends ApiVersions to the new voter. Returns a response only if the request fails immediately.
    pub(super) fn process_add_voter(
        &mut self,
        io: &mut Io<'_>,
        token: RequestToken,
        add: AddVoter,
    ) -> Option<Response> {
        match self.start_adding_voter(io, token, add) {
            Ok(()) => None,
            Err((error, message)) => Some(Response::AddVoter(error, message)),
        }
    }

    fn start_adding_voter(
        &mut self,
        io: &mut Io<'_>,
        token: RequestToken,
        add: AddVoter,
    ) -> Result<(), ChangeError> {
        self.check_cluster_and_leader(&add.cluster_id)?;
        self.expire_change(io.now.mono);
        let voter = add.voter.filter(|voter| !voter.directory_id.is_zero()).ok_or_else(|| {
            change_error(ErrorCode::INVALID_REQUEST, "Add voter request didn't include a valid voter")
        })?;
        let wanted = &self.config.listener_name;
        if !add.listeners.iter().any(|(name, _)| name == wanted) {
            let message = format!(
                "Add voter request didn't include the endpoint ({}) for the default listener ListenerName({wanted})",
                format_endpoints(&add.listeners)
            );
            return Err(change_error(ErrorCode::INVALID_REQUEST, message));
        }
        let voters = self.check_change("adding")?;
        if voters.node(voter.id).is_some() {
            let message = format!(
                "The voter id for {} is already part of the set of voters {}.",
                format_key(voter),
                format_keys(voters)
            );
            return Err(change_error(ErrorCode::DUPLICATE_VOTER, message));
        }
        let kind = Kind::Add { voter, listeners: add.listeners, ack_when_committed: add.ack_when_committed };
        let deadline = io.now.mono + self.config.request_timeout;
        self.change = Some(VoterChange { kind, token: Some(token), deadline, offset: None });
        if !self.send(io, voter.id, Request::ApiVersions) {
            self.change = None;
            let message = format!("New voter {} is not ready to receive requests", format_key(voter));
            return Err(change_error(ErrorCode::REQUEST_TIMED_OUT, message));
        }
        Ok(())
    }

    /// Handles the new voter's ApiVersions response.
    pub(super) fn on_api_versions_response(
        &mut self,
        io: &mut Io<'_>,
        peer: i32,
        versions: SupportedVersions,
    ) -> bool {
        let expected = self.change.as_ref().filter(|change| change.offset.is_none());
        let Some(VoterChange { kind: Kind::Add { voter, listeners, ack_when_committed }, .. }) = expected
        else {
            return true;
        };
        let (voter, ack_when_committed) = (*voter, *ack_when_committed);
        if voter.id != peer {
            return true;
        }
        if versions.error.is_error() {
            self.abort_adding_voter(versions.error);
            return false;
        }
        let level = self.quorum.voters.kraft_version();
        let kraft = versions.kraft.filter(|(min, max)| (*min..=*max).contains(&level));
        let Some(supported_kraft_versions) = kraft else {
            let range = versions.kraft.unwrap_or((0, 0));
            // Kafka omits the closing bracket when the node reported a range.
            let close = if versions.kraft.is_some() { "" } else { ")" };
            let message = format!(
                "Aborted add voter operation for {} since the kraft.version range (min: {}, max: {}{close} doesn't \
                 support the finalized version {level}",
                format_key(voter),
                range.0,
                range.1
            );
            self.end_change(ErrorCode::INVALID_REQUEST, Some(message));
            return true;
        };
        let Role::Leader(leader) = &self.quorum.role else { return true };
        if !leader.is_caught_up(voter, io.now.wall_ms - CAUGHT_UP_WITHIN_MS) {
            let message =
                format!("Aborted add voter operation for {} since it is lagging behind", format_key(voter));
            self.end_change(ErrorCode::REQUEST_TIMED_OUT, Some(message));
            return true;
        }
        let node = VoterNode { key: voter, listeners: listeners.clone(), supported_kraft_versions };
        let voters = self.quorum.voters.last().with(node);
        let offset = self.append_voters(io, &voters);
        if let Some(change) = &mut self.change {
            change.offset = Some(offset);
            if !ack_when_committed && let Some(token) = change.token.take() {
                self.outbox.push(Effect::Reply(token, Response::AddVoter(ErrorCode::NONE, None)));
            }
        }
        // The append alone does not commit an addition, even in a quorum of one, and a change is never
        // completed twice.
        self.maybe_complete_voter_change();
        true
    }

    /// Aborts the addition because the new voter did not respond to ApiVersions.
    pub(super) fn on_api_versions_failure(&mut self, io: &Io<'_>, peer: i32) {
        let is_awaiting =
            |change: &VoterChange| change.offset.is_none() && change.pending_listeners(peer).is_some();
        if self.change.as_ref().is_some_and(is_awaiting) && !self.expire_change(io.now.mono) {
            self.abort_adding_voter(ErrorCode::BROKER_NOT_AVAILABLE);
        }
    }

    fn abort_adding_voter(&mut self, error: ErrorCode) {
        let name = error.name();
        let message = format!("Aborted add voter operation for since API_VERSIONS returned an error {name}");
        self.end_change(ErrorCode::REQUEST_TIMED_OUT, Some(message));
    }

    pub(super) fn process_remove_voter(
        &mut self,
        io: &mut Io<'_>,
        token: RequestToken,
        remove: &RemoveVoter,
    ) -> Option<Response> {
        match self.start_removing_voter(io, token, remove) {
            Ok(()) => None,
            Err((error, message)) => Some(Response::RemoveVoter(error, message)),
        }
    }

    fn start_removing_voter(
        &mut self,
        io: &mut Io<'_>,
        token: RequestToken,
        remove: &RemoveVoter,
    ) -> Result<(), ChangeError> {
        self.check_cluster_and_leader(&remove.cluster_id)?;
        self.expire_change(io.now.mono);
        let voter = remove.voter.filter(|voter| !voter.directory_id.is_zero()).ok_or_else(|| {
            change_error(ErrorCode::INVALID_REQUEST, "Remove voter request didn't include a valid voter")
        })?;
        let voters = self.check_change("removing")?;
        let without = voters.without(voter).ok_or_else(|| {
            let message = format!(
                "Cannot remove voter {} from the set of voters {}",
                format_key(voter),
                format_keys(voters)
            );
            change_error(ErrorCode::VOTER_NOT_FOUND, message)
        })?;
        let deadline = io.now.mono + self.config.request_timeout;
        self.change = Some(VoterChange { kind: Kind::Remove, token: Some(token), deadline, offset: None });
        let offset = self.append_voters(io, &without);
        if let Some(change) = &mut self.change {
            change.offset = Some(offset);
        }
        self.maybe_complete_voter_change(); // if only the leader remains, the append has already committed
        Ok(())
    }

    pub(super) fn process_update_voter(&mut self, io: &mut Io<'_>, update: UpdateVoter) -> Response {
        let error = match self.update_voter(io, update) {
            Ok(()) => ErrorCode::NONE,
            Err(error) => error,
        };
        Response::UpdateVoter(self.status(error))
    }

    fn update_voter(&mut self, io: &mut Io<'_>, update: UpdateVoter) -> Result<(), ErrorCode> {
        if update.cluster_id.as_ref().is_some_and(|id| *id != self.config.cluster_id) {
            return Err(ErrorCode::INCONSISTENT_CLUSTER_ID);
        }
        if let Some(error) = self.validate_leader_request(update.epoch) {
            return Err(error);
        }
        let node = update.node;
        let (min, max) = node.supported_kraft_versions;
        let has_listener = node.listeners.iter().any(|(name, _)| *name == self.config.listener_name);
        if node.key.id < 0 || node.key.directory_id.is_zero() || !has_listener || min < 0 || max < min {
            return Err(ErrorCode::INVALID_REQUEST);
        }
        self.expire_change(io.now.mono);
        let level = self.quorum.voters.kraft_version();
        let voters = match level {
            0 if self.quorum.high_watermark.is_none() => return Err(ErrorCode::REQUEST_TIMED_OUT),
            0 => self.quorum.voters.last(),
            _ => self.check_change("updating").map_err(|(error, _)| error)?,
        };
        if !(min..=max).contains(&level) {
            return Err(ErrorCode::INVALID_REQUEST);
        }
        if !voters.is_voter(node.key) {
            return Err(ErrorCode::VOTER_NOT_FOUND);
        }
        let key = node.key;
        // With kraft.version 0 Kafka keeps the voter in memory, only for an upgrade of kraft.version. This quorum does
        // not upgrade, so it has nothing to keep.
        if level >= 1 {
            let voters = voters.with(node);
            self.append_voters(io, &voters);
        }
        if let Role::Leader(leader) = &mut self.quorum.role
            && key.id != self.config.node_id
        {
            leader.update_check_quorum(key, io.now.mono);
        }
        Ok(())
    }

    fn check_cluster_and_leader(&self, cluster_id: &Option<String>) -> Result<(), ChangeError> {
        let own = &self.config.cluster_id;
        if let Some(given) = cluster_id.as_ref().filter(|given| *given != own) {
            let message = format!("The given id \"{given}\" doesn't match the cluster id \"{own}\"");
            return Err(change_error(ErrorCode::INCONSISTENT_CLUSTER_ID, message));
        }
        match self.validate_leader_request(self.quorum.epoch()) {
            Some(error) => Err((error, None)),
            None => Ok(()),
        }
    }

    /// Checks that a voter change is allowed now, and returns the current voters.
    fn check_change(&self, action: &str) -> Result<&VoterSet, ChangeError> {
        let timed_out = |message: String| Err(change_error(ErrorCode::REQUEST_TIMED_OUT, message));
        if self.change.is_some() {
            let message = "Request timed out waiting for leader to handle previous voter change request";
            return timed_out(message.to_string());
        }
        let Some(high_watermark) = self.quorum.high_watermark else {
            let message =
                "Request timed out waiting for leader to establish HWM and fence previous voter changes";
            return timed_out(message.to_string());
        };
        let voters = &self.quorum.voters;
        if voters.kraft_version() < 1 {
            let level = voters.kraft_version();
            let message = format!(
                "Cluster doesn't support {action} voter because the kraft.version feature is {level}"
            );
            return Err(change_error(ErrorCode::UNSUPPORTED_VERSION, message));
        }
        match voters.last_offset() {
            Some(offset) if offset < high_watermark => Ok(voters.last()),
            at => {
                let at = at.map_or("Optional.empty".to_string(), |at| format!("Optional[{at}]"));
                timed_out(format!(
                    "Request timed out waiting for voters to commit the latest voter change at {at} with HWM \
                     {high_watermark}"
                ))
            }
        }
    }

    /// Appends a voter set after all earlier appends and returns its offset. It takes effect immediately.
    fn append_voters(&mut self, io: &mut Io<'_>, voters: &VoterSet) -> i64 {
        self.drain_accumulator(io);
        let offset = self.log.end_offset();
        let record = voters_record(voters);
        let batch = control_batch(
            io.codecs,
            offset,
            self.quorum.epoch(),
            io.now.wall_ms,
            core::slice::from_ref(&record),
        );
        let batch = batch.expect("an uncompressed batch within the size limit can be built");
        self.quorum.voters.apply_control_record(offset, &record);
        if let Role::Leader(leader) = &mut self.quorum.role {
            leader.accumulator.on_control_batch_appended(offset + 1);
            leader.set_voters(self.quorum.voters.last(), io.now.mono);
        }
        self.append_to_log(io, offset, &batch.into());
        self.emit_voters_if_changed(io);
        self.flush_leader_log(io);
        offset
    }

    /// Completes the pending change if the high watermark has passed it, and notes whether the leader itself
    /// was removed.
    pub(super) fn maybe_complete_voter_change(&mut self) {
        let Some(high_watermark) = self.quorum.high_watermark else { return };
        let committed = |offset: i64| offset < high_watermark;
        if self.change.as_ref().is_some_and(|change| change.offset.is_some_and(committed)) {
            self.end_change(ErrorCode::NONE, None);
        }
        let removed = !self.quorum.is_voter() && self.quorum.voters.last_offset().is_some_and(committed);
        if let Role::Leader(leader) = &mut self.quorum.role {
            leader.is_removed = removed;
        }
    }

    /// Returns true if this replica is the leader and its removal from the voters is committed.
    pub(super) fn is_removed_leader(&self) -> bool {
        matches!(&self.quorum.role, Role::Leader(leader) if leader.is_removed)
    }

    /// Fails the pending change if it has timed out, although it may still commit. Returns true if it did.
    pub(super) fn expire_change(&mut self, now: Instant) -> bool {
        let due = self.change.as_ref().is_some_and(|change| now >= change.deadline);
        if due {
            self.end_change(ErrorCode::REQUEST_TIMED_OUT, None);
        }
        due
    }

    /// Ends the pending change and responds to its request.
    pub(super) fn end_change(&mut self, error: ErrorCode, message: Option<String>) {
        let Some(change) = self.change.take() else { return };
        let Some(token) = change.token else { return };
        let response = match change.kind {
            Kind::Add { .. } => Response::AddVoter(error, message),
            Kind::Remove => Response::RemoveVoter(error, message),
        };
        self.outbox.push(Effect::Reply(token, response));
    }

    /// Emits an event if the voter set has changed since the last one.
    pub(super) fn emit_voters_if_changed(&mut self, io: &mut Io<'_>) {
        let offset = self.quorum.voters.last_offset();
        if self.emitted_voters_offset == offset {
            return;
        }
        self.emitted_voters_offset = offset;
        let (voters, is_leader) = (self.quorum.voters.last(), self.quorum.is_leader());
        io.out.event(|| Event::VotersChanged {
            offset: offset.unwrap_or(-1),
            voters: voters.ids().collect(),
            is_leader,
        });
    }
}

/// The follower's side: voter changes that it requests for itself.
impl Raft {
    /// Returns true if this replica needs the leader to update its entry or add it as a voter.
    pub(super) fn needs_voter_change(&self) -> bool {
        match (self.quorum.voters.kraft_version(), self.quorum.is_voter()) {
            (0, true) => matches!(self.quorum.role, Role::Follower { has_updated_leader: false, .. }),
            (0, false) => false,
            (_, true) => self.is_voter_entry_outdated(),
            (_, false) => self.config.auto_join && self.config.can_become_voter,
        }
    }

    /// Returns true if this voter's listeners or supported versions differ from those in the log.
    pub(super) fn is_voter_entry_outdated(&self) -> bool {
        let listeners = &self.config.listeners;
        self.quorum.voters.last().is_entry_outdated(self.quorum.local, listeners, SUPPORTED_KRAFT_VERSIONS)
    }

    fn voter_change_request(&self) -> Request {
        let (local, voters) = (self.quorum.local, self.quorum.voters.last());
        let cluster_id = Some(self.config.cluster_id.clone());
        if voters.is_voter(local) {
            let (epoch, node) = (self.quorum.epoch(), self.local_node());
            return Request::UpdateVoter(UpdateVoter { cluster_id, epoch, node });
        }
        match voters.node(local.id) {
            Some(old) => Request::RemoveVoter(RemoveVoter { cluster_id, voter: Some(old.key) }),
            None => Request::AddVoter(AddVoter {
                cluster_id,
                voter: Some(local),
                listeners: self.config.listeners.clone(),
                ack_when_committed: false,
            }),
        }
    }

    /// Returns this replica's entry for a voter set.
    pub(super) fn local_node(&self) -> VoterNode {
        VoterNode {
            key: self.quorum.local,
            listeners: self.config.listeners.clone(),
            supported_kraft_versions: SUPPORTED_KRAFT_VERSIONS,
        }
    }

    /// Sends a voter change request to the leader if one is due. Returns true if one is due, in which case
    /// the replica does not fetch.
    pub(super) fn maybe_request_voter_change(&mut self, io: &mut Io<'_>) -> bool {
        let Role::Follower { leader, change_request_at, .. } = &self.quorum.role else { return false };
        let (leader, due) = (*leader, io.now.mono >= *change_request_at);
        if !due || !self.needs_voter_change() {
            return false;
        }
        if self.requests.is_ready(leader, io.now.mono) && self.send(io, leader, self.voter_change_request()) {
            self.reset_change_request_timer(io);
        }
        true
    }

    fn reset_change_request_timer(&mut self, io: &Io<'_>) {
        let next = io.now.mono + self.config.fetch_timeout;
        if let Role::Follower { change_request_at, .. } = &mut self.quorum.role {
            *change_request_at = next;
        }
    }

    /// Handles the response to AddRaftVoter or RemoveRaftVoter.
    pub(super) fn on_voter_change_response(
        &mut self,
        io: &mut Io<'_>,
        call: RaftCall,
        error: ErrorCode,
    ) -> bool {
        let expected = [
            ErrorCode::NONE,
            ErrorCode::REQUEST_TIMED_OUT,
            ErrorCode::DUPLICATE_VOTER,
            ErrorCode::VOTER_NOT_FOUND,
        ];
        if expected.contains(&error) {
            self.reset_change_request_timer(io);
            return true;
        }
        self.warn(io, || {
            format!("{} in the answer of replica {} to {:?}", error.name(), call.peer, call.api)
        });
        false
    }

    /// Handles the response to UpdateRaftVoter.
    pub(super) fn on_update_voter_response(&mut self, io: &mut Io<'_>, status: LeaderAndEpoch) -> bool {
        if let Some(success) = self.handle_common_leader_response(io, status) {
            return success;
        }
        // Older leaders respond with UNSUPPORTED_VERSION under kraft.version 0.
        if ![ErrorCode::NONE, ErrorCode::UNSUPPORTED_VERSION].contains(&status.error) {
            return false;
        }
        if let Role::Follower { has_updated_leader, .. } = &mut self.quorum.role {
            *has_updated_leader = true;
        }
        self.reset_fetch_timeout(io);
        true
    }
}

/// Formats a key as Kafka does.
fn format_key(key: ReplicaKey) -> String {
    let directory =
        if key.directory_id.is_zero() { "<undefined>".to_string() } else { key.directory_id.to_text() };
    format!("ReplicaKey(id={}, directoryId={directory})", key.id)
}

/// Formats the keys of a set as Kafka does, in the order of a Java `HashSet`.
fn format_keys(voters: &VoterSet) -> String {
    let capacity = (voters.len() * 4 / 3 + 1).next_power_of_two().max(16) as u32;
    let bucket = |key: &ReplicaKey| {
        let hash = java_hash(*key);
        (hash ^ (hash >> 16)) & (capacity - 1)
    };
    let mut keys: Vec<_> = voters.nodes().iter().map(|node| node.key).collect();
    keys.sort_by_key(bucket);
    format!("[{}]", keys.into_iter().map(format_key).collect::<Vec<_>>().join(", "))
}

/// `Objects.hash(id, Optional.of(directoryId))`.
fn java_hash(key: ReplicaKey) -> u32 {
    let number = u128::from_be_bytes(key.directory_id.0);
    let folded = (number >> 64) as u64 ^ number as u64;
    let directory = (folded >> 32) as u32 ^ folded as u32;
    let first = 31u32.wrapping_add(key.id as u32);
    first.wrapping_mul(31).wrapping_add(directory)
}

fn format_endpoints(listeners: &Listeners) -> String {
    let one = |(name, at): &(alloc::sync::Arc<str>, wire::sans_io::Endpoint)| {
        format!("ListenerName({name})={}/<unresolved>:{}", at.host, at.port)
    };
    format!("Endpoints(endpoints={{{}}})", listeners.iter().map(one).collect::<Vec<_>>().join(", "))
}
