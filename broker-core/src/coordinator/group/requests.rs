//! Routes group requests to their shards and sends the responses. Offset requests are in
//! [`super::offset_requests`].
//!
//! Follows Kafka's `KafkaApis` and `GroupCoordinatorService`. Responses that span several shards
//! (DescribeGroups, ListGroups, DeleteGroups) are assembled here.

use alloc::borrow::Cow;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;

use wire::messages::delete_groups_response::DeletableGroupResult;
use wire::messages::describe_groups_response::{DescribedGroup, DescribedGroupMember};
use wire::messages::list_groups_response::ListedGroup;
use wire::messages::*;
use wire::{ApiKey, ErrorCode};

use super::classic::State;
use super::consumer;
use super::membership::Sender;
use super::responses::{respond_heartbeat, respond_join_error, respond_sync};
use super::{DeferredEvent, DeleteGroupResult, GroupCoordinator, GroupShard};
use crate::coordinator::runtime::{BrokerParts, ShardCx};
use crate::ctx::Ctx;
use crate::net::RequestToken;

/// Value of `authorized_operations` when they were not requested.
const NO_OPERATIONS: i32 = i32::MIN;
/// All operations on a group: read, delete, describe, describe configs and alter configs.
const GROUP_OPERATIONS: i32 = 3400;

/// A DeleteGroups request with deletions still in progress.
#[derive(Clone, Debug)]
pub(super) struct PendingDeletion {
    token: RequestToken,
    results: Vec<(Arc<str>, Option<ErrorCode>)>,
}

impl GroupCoordinator {
    /// Returns true if the group coordinator handles this API.
    pub fn handles(key: ApiKey) -> bool {
        use ApiKey::*;
        let offsets = matches!(key, OffsetCommit | OffsetFetch | OffsetDelete | TxnOffsetCommit);
        let members = matches!(key, JoinGroup | SyncGroup | Heartbeat | LeaveGroup);
        let consumer_protocol = matches!(key, ConsumerGroupHeartbeat | ConsumerGroupDescribe);
        offsets || members || consumer_protocol || matches!(key, DescribeGroups | ListGroups | DeleteGroups)
    }

    /// Returns a group's partition if this broker coordinates it. Fails with COORDINATOR_NOT_AVAILABLE while
    /// the offsets topic does not exist.
    pub(super) fn coordinated_partition(&self, ctx: &Ctx<'_>, group: &str) -> Result<i32, ErrorCode> {
        if group.is_empty() {
            return Err(ErrorCode::INVALID_GROUP_ID);
        }
        let partition =
            ctx.coordinators.group_partition(group).ok_or(ErrorCode::COORDINATOR_NOT_AVAILABLE)?;
        self.runtime.epoch(partition).map(|_| partition).ok_or(ErrorCode::NOT_COORDINATOR)
    }

    /// Returns a group's shard for reading.
    pub(super) fn shard_for(&self, ctx: &Ctx<'_>, group: &str) -> Result<&GroupShard, ErrorCode> {
        let partition = self.coordinated_partition(ctx, group)?;
        self.runtime.shard(partition).ok_or(ErrorCode::NOT_COORDINATOR)
    }

    /// Calls the shard that a group belongs to.
    pub(super) fn with_group<R>(
        &mut self,
        parts: &mut BrokerParts<'_, '_>,
        group: &str,
        call: impl FnOnce(&mut GroupShard, &mut ShardCx<'_, '_, DeferredEvent>) -> R,
    ) -> Result<R, ErrorCode> {
        let partition = self.coordinated_partition(parts.ctx, group)?;
        self.runtime.with(parts, partition, call)
    }

    // --- groups

    /// DeleteGroups (42).
    pub fn handle_delete_groups(
        &mut self,
        parts: &mut BrokerParts<'_, '_>,
        token: RequestToken,
        request: &DeleteGroupsRequest<'_>,
    ) {
        let request_id = self.next_request;
        self.next_request += 1;
        let mut deletion = PendingDeletion { token, results: Vec::new() };
        for group in &request.groups_names {
            let name: Arc<str> = Arc::from(&**group);
            let result = match &**group {
                "" => Err(ErrorCode::INVALID_GROUP_ID),
                id => (self.shard_for(parts.ctx, id)).and_then(|shard| shard.check_delete(id)),
            };
            deletion.results.push((name, result.err()));
        }
        let accepted: Vec<Arc<str>> =
            deletion.results.iter().filter(|(_, e)| e.is_none()).map(|(g, _)| g.clone()).collect();
        self.deletions.insert(request_id, deletion);
        for group in accepted {
            let deferred = DeferredEvent::GroupDeleted { request: request_id, group: group.clone() };
            let _ = self.with_group(parts, &group, |shard, cx| shard.delete_group(cx, &group, deferred));
        }
        for partition in self.runtime.active().collect::<Vec<_>>() {
            self.collect_delete_results(parts, partition);
        }
        self.respond_to_finished_deletions(parts);
    }

    /// Collects a shard's DeleteGroups results and sends the responses that are complete.
    pub(super) fn collect_delete_results(&mut self, parts: &mut BrokerParts<'_, '_>, partition: i32) {
        if self.deletions.is_empty() {
            return;
        }
        let ended =
            self.runtime.with(parts, partition, |shard, _| core::mem::take(&mut shard.delete_results));
        for DeleteGroupResult { request, group, error } in ended.unwrap_or_default() {
            if let Some(deletion) = self.deletions.get_mut(&request) {
                let open =
                    deletion.results.iter_mut().find(|(name, result)| *name == group && result.is_none());
                if let Some((_, result)) = open {
                    *result = Some(error);
                }
            }
        }
        self.respond_to_finished_deletions(parts);
    }

    fn respond_to_finished_deletions(&mut self, parts: &mut BrokerParts<'_, '_>) {
        let done = |deletion: &PendingDeletion| deletion.results.iter().all(|(_, result)| result.is_some());
        let request_ids: Vec<u64> = self.deletions.iter().filter(|(_, d)| done(d)).map(|(n, _)| *n).collect();
        for request_id in request_ids {
            let deletion =
                self.deletions.remove(&request_id).expect("the id was collected from the deletions above");
            let results = (deletion.results.iter())
                .map(|(group, error)| DeletableGroupResult {
                    group_id: Cow::Borrowed(&**group),
                    error_code: error.unwrap_or(ErrorCode::NONE).0,
                    ..DeletableGroupResult::default()
                })
                .collect();
            let response = DeleteGroupsResponse { results, ..DeleteGroupsResponse::default() };
            parts.ctx.net.respond(parts.ctx.out, deletion.token, &response);
        }
    }

    /// ListGroups (16).
    pub fn handle_list_groups(
        &mut self,
        parts: &mut BrokerParts<'_, '_>,
        token: RequestToken,
        request: &ListGroupsRequest<'_>,
    ) {
        let passes = |filter: &[Cow<'_, str>], value: &str| {
            filter.is_empty() || filter.iter().any(|f| f.eq_ignore_ascii_case(value))
        };
        let mut groups: Vec<ListedGroup<'_>> = Vec::new();
        for (_, shard) in self.runtime.shards() {
            for group in shard.classic.iter() {
                if passes(&request.states_filter, group.state.name())
                    && passes(&request.types_filter, "classic")
                {
                    groups.push(ListedGroup {
                        group_id: Cow::Borrowed(&*group.id),
                        protocol_type: Cow::Borrowed(group.protocol_type.as_deref().unwrap_or("")),
                        group_state: Cow::Borrowed(group.state.name()),
                        group_type: Cow::Borrowed("classic"),
                    });
                }
            }
            for group in shard.consumer.iter() {
                let state = group.state();
                if passes(&request.states_filter, state) && passes(&request.types_filter, "consumer") {
                    groups.push(ListedGroup {
                        group_id: Cow::Borrowed(&*group.id),
                        protocol_type: Cow::Borrowed("consumer"),
                        group_state: Cow::Borrowed(state),
                        group_type: Cow::Borrowed("consumer"),
                    });
                }
            }
        }
        let response = ListGroupsResponse { groups, ..ListGroupsResponse::default() };
        parts.ctx.net.respond(parts.ctx.out, token, &response);
    }

    /// DescribeGroups (15).
    pub fn handle_describe_groups(
        &mut self,
        parts: &mut BrokerParts<'_, '_>,
        token: RequestToken,
        request: &DescribeGroupsRequest<'_>,
    ) {
        let mut groups: Vec<_> =
            request.groups.iter().map(|g| self.describe(parts.ctx, token.version, g)).collect();
        for group in groups.iter_mut().filter(|g| request.include_authorized_operations && g.error_code == 0)
        {
            group.authorized_operations = GROUP_OPERATIONS;
        }
        let response = DescribeGroupsResponse { groups, ..DescribeGroupsResponse::default() };
        parts.ctx.net.respond(parts.ctx.out, token, &response);
    }

    fn describe<'s>(&'s self, ctx: &Ctx<'_>, version: i16, id: &'s str) -> DescribedGroup<'s> {
        let mut described = DescribedGroup {
            group_id: Cow::Borrowed(id),
            authorized_operations: NO_OPERATIONS,
            error_message: (version >= 6).then_some(Cow::Borrowed("")),
            ..DescribedGroup::default()
        };
        let (group, is_consumer_group) = match self.shard_for(ctx, id) {
            Err(error) => {
                described.error_code = error.0;
                return described;
            }
            Ok(shard) => (shard.classic.get(id), shard.consumer.get(id).is_some()),
        };
        let Some(group) = group.filter(|_| !is_consumer_group) else {
            described.group_state = Cow::Borrowed(State::Dead.name());
            if version >= 6 {
                let problem = if is_consumer_group { "is not a classic group." } else { "not found." };
                described.error_code = ErrorCode::GROUP_ID_NOT_FOUND.0;
                described.error_message = Some(Cow::Owned(format!("Group {id} {problem}")));
            }
            return described;
        };
        described.error_message = None;
        described.group_state = Cow::Borrowed(group.state.name());
        described.protocol_type = Cow::Borrowed(group.protocol_type.as_deref().unwrap_or(""));
        let stable = group.state == State::Stable;
        let protocol = group.protocol.as_deref().filter(|_| stable).unwrap_or("");
        described.protocol_data = Cow::Borrowed(protocol);
        described.members = (group.members.values())
            .map(|m| DescribedGroupMember {
                member_id: Cow::Borrowed(&*m.id),
                group_instance_id: m.instance.as_deref().map(Cow::Borrowed),
                client_id: Cow::Borrowed(&*m.client_id),
                client_host: Cow::Borrowed(&*m.client_host),
                member_metadata: Cow::Owned(if stable { m.metadata(protocol).to_vec() } else { Vec::new() }),
                member_assignment: Cow::Owned(if stable { m.assignment.to_vec() } else { Vec::new() }),
            })
            .collect();
        described
    }

    // --- consumer protocol

    /// ConsumerGroupHeartbeat (68).
    pub fn handle_consumer_group_heartbeat(
        &mut self,
        parts: &mut BrokerParts<'_, '_>,
        sender: Sender<'_>,
        request: &ConsumerGroupHeartbeatRequest<'_>,
    ) {
        let result = match parts.ctx.config.enables_consumer_protocol(&parts.image.features) {
            false => Err(ErrorCode::UNSUPPORTED_VERSION),
            true if request.group_id.is_empty() => Err(ErrorCode::INVALID_REQUEST),
            true => self.coordinated_partition(parts.ctx, &request.group_id),
        };
        let result = result.and_then(|partition| {
            (self.runtime).with(parts, partition, |shard, cx| shard.consumer_heartbeat(cx, sender, request))
        });
        if let Err(error) = result {
            let message = "GroupId can't be empty.";
            let response = ConsumerGroupHeartbeatResponse {
                error_code: error.0,
                error_message: (error == ErrorCode::INVALID_REQUEST).then_some(Cow::Borrowed(message)),
                ..ConsumerGroupHeartbeatResponse::default()
            };
            parts.ctx.net.respond(parts.ctx.out, sender.token, &response);
        }
    }

    /// ConsumerGroupDescribe (69).
    pub fn handle_consumer_group_describe(
        &mut self,
        parts: &mut BrokerParts<'_, '_>,
        token: RequestToken,
        request: &ConsumerGroupDescribeRequest<'_>,
    ) {
        use wire::messages::consumer_group_describe_response::DescribedGroup;
        let enabled = parts.ctx.config.enables_consumer_protocol(&parts.image.features);
        let error_entry = |id: &str, error: ErrorCode, message: Option<String>| DescribedGroup {
            error_code: error.0,
            error_message: message.map(Cow::Owned),
            group_id: Cow::Owned(id.to_string()),
            authorized_operations: NO_OPERATIONS,
            ..DescribedGroup::default()
        };
        let describe_group = |id: &Cow<'_, str>| {
            if !enabled {
                return error_entry(id, ErrorCode::UNSUPPORTED_VERSION, None);
            }
            let shard = match self.shard_for(parts.ctx, id) {
                Ok(shard) => shard,
                Err(error) => return error_entry(id, error, None),
            };
            if let Some(group) = shard.consumer.get(id) {
                let mut described = consumer::describe(parts.ctx.config, parts.image, group);
                described.authorized_operations =
                    if request.include_authorized_operations { GROUP_OPERATIONS } else { NO_OPERATIONS };
                return described;
            }
            let problem =
                if shard.classic.get(id).is_some() { "is not a consumer group." } else { "not found." };
            error_entry(id, ErrorCode::GROUP_ID_NOT_FOUND, Some(format!("Group {id} {problem}")))
        };
        let groups = request.group_ids.iter().map(describe_group).collect();
        let response = ConsumerGroupDescribeResponse { groups, ..ConsumerGroupDescribeResponse::default() };
        parts.ctx.net.respond(parts.ctx.out, token, &response);
    }

    // --- membership

    /// JoinGroup (11).
    pub fn handle_join_group(
        &mut self,
        parts: &mut BrokerParts<'_, '_>,
        sender: Sender<'_>,
        request: &JoinGroupRequest<'_>,
    ) {
        let result = self.with_group(parts, &request.group_id, |shard, cx| {
            if shard.join_is_classic(cx, sender, request) {
                shard.classic.join(cx, sender, request);
            }
        });
        if let Err(error) = result {
            let mut writes = Vec::new();
            let mut cx = ShardCx::without_shard(parts, &mut writes);
            respond_join_error(&mut cx, sender.token, &request.member_id, error);
        }
    }

    /// SyncGroup (14).
    pub fn handle_sync_group(
        &mut self,
        parts: &mut BrokerParts<'_, '_>,
        token: RequestToken,
        request: &SyncGroupRequest<'_>,
    ) {
        let result = match &*request.group_id {
            // Since version 5 the protocol must be named.
            _ if token.version >= 5
                && (request.protocol_type.is_none() || request.protocol_name.is_none()) =>
            {
                Err(ErrorCode::INCONSISTENT_GROUP_PROTOCOL)
            }
            group => self.with_group(parts, group, |shard, cx| {
                if shard.sync_is_classic(cx, token, request) {
                    shard.classic.sync(cx, token, request);
                }
            }),
        };
        if let Err(error) = result {
            let mut writes = Vec::new();
            let mut cx = ShardCx::without_shard(parts, &mut writes);
            respond_sync(&mut cx, token, None, Err(error));
        }
    }

    /// Heartbeat (12).
    pub fn handle_heartbeat(
        &mut self,
        parts: &mut BrokerParts<'_, '_>,
        token: RequestToken,
        request: &HeartbeatRequest<'_>,
    ) {
        let result = self.with_group(parts, &request.group_id, |shard, cx| {
            let handled = shard.consumer_classic_heartbeat(cx, request);
            let error = handled.unwrap_or_else(|| shard.classic.heartbeat(cx, request));
            let is_accepted = matches!(error, ErrorCode::NONE | ErrorCode::REBALANCE_IN_PROGRESS);
            if is_accepted && cx.ctx.config.release.has_coordinator_runtime {
                cx.after_commit(DeferredEvent::Heartbeat { token, error });
            } else {
                respond_heartbeat(cx.ctx, token, error);
            }
        });
        match result {
            Ok(()) => {}
            // A coordinator that is still loading reports success, so that members stay in the group.
            Err(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS) => {
                respond_heartbeat(parts.ctx, token, ErrorCode::NONE)
            }
            Err(error) => respond_heartbeat(parts.ctx, token, error),
        }
    }

    /// LeaveGroup (13).
    pub fn handle_leave_group(
        &mut self,
        parts: &mut BrokerParts<'_, '_>,
        token: RequestToken,
        request: &LeaveGroupRequest<'_>,
    ) {
        let result = self.with_group(parts, &request.group_id, |shard, cx| {
            if shard.leave_is_classic(cx, token, request) {
                shard.classic.leave(cx, token, request);
            }
        });
        if let Err(error) = result {
            let response = LeaveGroupResponse { error_code: error.0, ..LeaveGroupResponse::default() };
            parts.ctx.net.respond(parts.ctx.out, token, &response);
        }
    }
}
