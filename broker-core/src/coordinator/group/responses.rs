//! Responses to members of classic groups, and the events emitted about them.

use alloc::borrow::Cow;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use bytes::Bytes;
use wire::ErrorCode;
use wire::messages::join_group_response::JoinGroupResponseMember;
use wire::messages::leave_group_response::MemberResponse;
use wire::messages::*;
use wire::timer::Timer;

use super::classic::{ClassicGroup, Member, State};
use super::{Cx, DeferredEvent};
use crate::ctx::Ctx;
use crate::event::{Event, GroupAssignment, Peer, TopicPartition};
use crate::net::RequestToken;

const NO_GENERATION: i32 = -1;

pub(super) fn transition_to(cx: &mut Cx<'_, '_>, group: &mut ClassicGroup, to: State) {
    if group.state == to {
        return;
    }
    assert!(to.may_follow(group.state), "{}: {} after {}", group.id, to.name(), group.state.name());
    let (id, from, generation) = (group.id.clone(), group.state.name(), group.generation);
    group.state = to;
    group.state_timestamp_ms = cx.now_ms();
    cx.event(|| Event::GroupStateChanged { group: id, from: Some(from), to: to.name(), generation });
}

pub(super) fn respond_heartbeat(ctx: &mut Ctx<'_>, token: RequestToken, error: ErrorCode) {
    let response = HeartbeatResponse { error_code: error.0, ..HeartbeatResponse::default() };
    ctx.net.respond(ctx.out, token, &response);
}

pub(super) fn emit_expiry(cx: &mut Cx<'_, '_>, member: &Arc<str>, timer: Option<Timer>) {
    if let Some(timer) = timer {
        cx.event(|| Event::TimerExpired { peer: Peer::Member(member.clone()), timer });
    }
}

pub(super) fn emit_member_left(cx: &mut Cx<'_, '_>, group: &ClassicGroup, member: &Member, reason: &str) {
    cx.event(|| Event::GroupMemberLeft {
        group: group.id.clone(),
        member: member.id.clone(),
        reason: Arc::from(reason),
    });
}

/// Decodes a classic consumer's assignment. Assignments of other protocol types are opaque and yield no
/// partitions.
fn decode_assignment(group: &ClassicGroup, assignment: &Bytes) -> Vec<TopicPartition> {
    use wire::records::ConsumerProtocolAssignment;
    if group.protocol_type.as_deref() != Some("consumer") || assignment.is_empty() {
        return Vec::new();
    }
    let decoded = wire::framing::decode_versioned_or_later::<ConsumerProtocolAssignment>(assignment);
    let Ok((assignment, _)) = decoded else { return Vec::new() };
    let topic_partitions = |topic: &wire::records::protocol::consumer_protocol_assignment::TopicPartition| {
        let name: Arc<str> = Arc::from(&*topic.topic);
        let all = topic.partitions.iter();
        all.map(|p| TopicPartition { topic: name.clone(), partition: *p }).collect::<Vec<_>>()
    };
    assignment.assigned_partitions.iter().flat_map(topic_partitions).collect()
}

pub(super) fn emit_assignments(cx: &mut Cx<'_, '_>, group: &ClassicGroup) {
    if group.members.is_empty() {
        return;
    }
    let (generation, members) = (group.generation, || assignments(group));
    cx.event(|| Event::GroupAssigned { group: group.id.clone(), generation, members: members() });
}

/// Returns the partitions assigned to each member.
pub(super) fn assignments(group: &ClassicGroup) -> Vec<GroupAssignment> {
    let member_assignment = |m: &Member| GroupAssignment {
        member: m.id.clone(),
        client_id: m.client_id.clone(),
        partitions: decode_assignment(group, &m.assignment),
    };
    group.members.values().map(member_assignment).collect()
}

pub(super) fn respond_join_error(cx: &mut Cx<'_, '_>, token: RequestToken, member: &str, error: ErrorCode) {
    let response = JoinGroupResponse {
        error_code: error.0,
        generation_id: NO_GENERATION,
        protocol_name: (token.version < 7).then_some(Cow::Borrowed("")),
        member_id: Cow::Borrowed(member),
        ..JoinGroupResponse::default()
    };
    cx.respond(token, &response);
}

pub(super) fn respond_joined(
    cx: &mut Cx<'_, '_>,
    group: &ClassicGroup,
    token: RequestToken,
    member: &str,
    leader: &str,
    skip_assignment: bool,
) {
    let protocol = group.protocol.as_deref().unwrap_or("");
    let members = if member == leader {
        (group.members.values())
            .map(|m| JoinGroupResponseMember {
                member_id: Cow::Borrowed(&*m.id),
                group_instance_id: m.instance.as_deref().map(Cow::Borrowed),
                metadata: Cow::Owned(m.metadata(protocol).to_vec()),
            })
            .collect()
    } else {
        Vec::new()
    };
    let response = JoinGroupResponse {
        generation_id: group.generation,
        protocol_type: group.protocol_type.as_deref().map(Cow::Borrowed),
        protocol_name: Some(Cow::Borrowed(protocol)),
        leader: Cow::Borrowed(leader),
        skip_assignment,
        member_id: Cow::Borrowed(member),
        members,
        ..JoinGroupResponse::default()
    };
    cx.respond(token, &response);
}

pub(super) fn respond_sync(
    cx: &mut Cx<'_, '_>,
    token: RequestToken,
    group: Option<&ClassicGroup>,
    result: Result<&Bytes, ErrorCode>,
) {
    let response = match result {
        Err(error) => SyncGroupResponse { error_code: error.0, ..SyncGroupResponse::default() },
        Ok(assignment) => SyncGroupResponse {
            protocol_type: group.and_then(|g| g.protocol_type.as_deref()).map(Cow::Borrowed),
            protocol_name: group.and_then(|g| g.protocol.as_deref()).map(Cow::Borrowed),
            assignment: Cow::Borrowed(assignment),
            ..SyncGroupResponse::default()
        },
    };
    cx.respond(token, &response);
}

/// The response to a LeaveGroup, which waits for its own records and all earlier ones to be committed.
#[derive(Clone, Debug)]
pub struct PendingLeave {
    pub(super) token: RequestToken,
    /// The id, the instance id and the result of each member.
    pub(super) members: Vec<(String, Option<String>, ErrorCode)>,
}

impl PendingLeave {
    /// Responds once the writes so far are committed (`CoordinatorRuntime.waitForPendingWrites`). The old coordinator
    /// responds at once.
    pub(super) fn respond_after_commit(self, cx: &mut Cx<'_, '_>) {
        if cx.ctx.config.release.has_coordinator_runtime {
            cx.after_commit(DeferredEvent::Left(self));
        } else {
            self.complete(cx, Ok(()));
        }
    }

    pub(super) fn complete(self, cx: &mut Cx<'_, '_>, result: Result<(), ErrorCode>) {
        let mut response = LeaveGroupResponse::default();
        if let Err(error) = result {
            response.error_code = error.0;
        } else if self.token.version < 3 {
            response.error_code = self.members.first().map_or(ErrorCode::NONE, |(_, _, error)| *error).0;
        } else {
            response.members = (self.members.iter())
                .map(|(member, instance, error)| MemberResponse {
                    member_id: Cow::Borrowed(member),
                    group_instance_id: instance.as_deref().map(Cow::Borrowed),
                    error_code: error.0,
                })
                .collect();
        }
        cx.respond(self.token, &response);
    }
}

/// Responds to LeaveGroup for a group that does not exist: every member is unknown.
pub(super) fn respond_leave_unknown_group(
    cx: &mut Cx<'_, '_>,
    token: RequestToken,
    request: &LeaveGroupRequest<'_>,
) {
    let unknown = ErrorCode::UNKNOWN_MEMBER_ID.0;
    if token.version < 3 {
        return cx
            .respond(token, &LeaveGroupResponse { error_code: unknown, ..LeaveGroupResponse::default() });
    }
    let members = (request.members.iter())
        .map(|m| MemberResponse {
            member_id: m.member_id.clone(),
            group_instance_id: m.group_instance_id.clone(),
            error_code: unknown,
        })
        .collect();
    cx.respond(token, &LeaveGroupResponse { members, ..LeaveGroupResponse::default() });
}
