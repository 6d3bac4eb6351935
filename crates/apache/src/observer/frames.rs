//! What the requests and responses of a node say about it.

use broker_core::event::{Event, FenceReason, TopicPartition};
use broker_core::raft::METADATA_TOPIC;
use wire::messages::{
    AnyRequest, AnyResponse, BrokerHeartbeatRequest, FetchRequest, FetchResponse, ProduceResponse,
};
use wire::sans_io::ConnId;
use wire::{ErrorCode, Rope, Uuid};

use super::Step;
use super::connections::{Asked, Message};
use super::coordinator::Coordinated;
use super::groups::Groups;
use super::node::ObservedNode;

impl ObservedNode {
    pub fn on_received(&mut self, step: &mut Step<'_>, conn: ConnId, frame: &Rope) {
        match self.connections.decode(conn, false, frame) {
            Some(Message::Request { client_id, request }) => _ = self.on_request(step, &client_id, &request),
            Some(Message::Response { response: AnyResponse::Fetch(fetched), .. }) => self.on_fetched(step, &fetched),
            Some(Message::Response { response: AnyResponse::BrokerRegistration(it), .. }) => {
                self.lifecycle.is_registered |= it.error_code == 0;
            }
            Some(Message::Response { response: AnyResponse::BrokerHeartbeat(it), .. }) => {
                self.lifecycle.was_unfenced |= it.error_code == 0 && !it.is_fenced;
            }
            _ => {}
        }
    }

    pub fn on_sent(&mut self, step: &mut Step<'_>, conn: ConnId, frame: &Rope) {
        match self.connections.decode(conn, true, frame) {
            Some(Message::Request { request: AnyRequest::Fetch(fetch), .. }) => self.on_own_fetch(step, &fetch),
            Some(Message::Request { request: AnyRequest::BrokerHeartbeat(it), .. }) => self.on_own_heartbeat(step, &it),
            Some(Message::Request { request: AnyRequest::BrokerRegistration(it), .. }) => {
                self.lifecycle.incarnation_id = Some(it.incarnation_id);
            }
            Some(Message::Request { request: AnyRequest::EndQuorumEpoch(_), .. }) => self.quorum.on_resignation(),
            Some(Message::Response { asked, response }) => self.on_response(step, &asked, &response),
            _ => {}
        }
    }

    /// Returns a partition that a message names by its topic's name or id.
    fn partition(step: &Step<'_>, name: &str, id: Uuid, partition: i32) -> Option<TopicPartition> {
        let topic = match id {
            Uuid::ZERO => name.into(),
            Uuid::METADATA_TOPIC => METADATA_TOPIC.into(),
            _ => step.metadata.topic_name(id)?,
        };
        Some(TopicPartition { topic, partition })
    }

    fn groups_of(&mut self, id: &str) -> Option<&mut Groups> {
        let (replica, _) = self.replica(&self.partition_of_group(id)?)?;
        match &mut replica.coordinator.as_mut()?.state {
            Coordinated::Groups(groups) => Some(groups),
            Coordinated::Transactions(_) => None,
        }
    }

    /// Handles a request that this node has received.
    fn on_request(&mut self, step: &mut Step<'_>, client_id: &str, request: &AnyRequest<'_>) -> Option<()> {
        match request {
            AnyRequest::Fetch(fetch) => self.on_fetch(step, fetch),
            AnyRequest::DeleteRecords(delete) => {
                for (topic, it) in delete.topics.iter().flat_map(|topic| topic.partitions.iter().map(move |it| (topic, it))) {
                    if let Some((replica, _)) = self.replica(&TopicPartition::new(&*topic.name, it.partition_index)) {
                        replica.on_deletion_request(it.offset);
                    }
                }
            }
            AnyRequest::BrokerRegistration(it) => {
                step.metadata.brokers.entry(it.broker_id).or_default().previous_epoch = it.previous_broker_epoch;
            }
            AnyRequest::BrokerHeartbeat(it) => {
                step.metadata.brokers.entry(it.broker_id).or_default().fence = match (it.want_shut_down, it.want_fence) {
                    (true, _) => FenceReason::ShutDown,
                    (false, true) => FenceReason::Requested,
                    (false, false) => FenceReason::SessionExpired,
                };
            }
            AnyRequest::JoinGroup(join) => self.groups_of(&join.group_id)?.on_join(step, client_id, join),
            AnyRequest::Heartbeat(it) => self.groups_of(&it.group_id)?.on_heard(step.now, &it.group_id, &it.member_id, false),
            AnyRequest::ConsumerGroupHeartbeat(it) => {
                self.groups_of(&it.group_id)?.on_heard(step.now, &it.group_id, &it.member_id, it.member_epoch == -1);
            }
            AnyRequest::LeaveGroup(leave) => {
                let groups = self.groups_of(&leave.group_id)?;
                groups.on_leave(step, &leave.group_id, &leave.member_id, None);
                for member in &leave.members {
                    groups.on_leave(step, &leave.group_id, &member.member_id, member.group_instance_id.as_deref());
                }
            }
            AnyRequest::OffsetDelete(it) => self.groups_of(&it.group_id)?.on_deletion_request(&it.group_id),
            AnyRequest::DeleteGroups(delete) => {
                for id in &delete.groups_names {
                    self.groups_of(id).into_iter().for_each(|groups| groups.on_deletion_request(id));
                }
            }
            _ => {}
        }
        Some(())
    }

    /// Handles a response that this node has sent.
    fn on_response(&mut self, step: &mut Step<'_>, asked: &Asked, response: &AnyResponse<'_>) {
        match (response, asked) {
            (AnyResponse::Fetch(fetched), _) => self.on_fetch_served(step, fetched),
            (AnyResponse::Produce(produced), _) => self.on_produced(step, produced, *asked == Asked::AllAcks),
            (AnyResponse::DeleteRecords(deleted), _) => {
                for (topic, it) in deleted.topics.iter().flat_map(|topic| topic.partitions.iter().map(move |it| (topic, it))) {
                    if let Some((replica, _)) = self.replica(&TopicPartition::new(&*topic.name, it.partition_index)) {
                        replica.advance_start(step, it.low_watermark, false);
                    }
                }
            }
            (AnyResponse::JoinGroup(joined), Asked::Group(id)) if joined.error_code == 0 => {
                self.groups_of(id).into_iter().for_each(|groups| groups.on_joined(step, id, joined));
            }
            (AnyResponse::Heartbeat(it), Asked::Group(id)) if ErrorCode(it.error_code) == ErrorCode::REBALANCE_IN_PROGRESS => {
                self.groups_of(id).into_iter().for_each(|groups| groups.on_rebalance_shown(step, id));
            }
            _ => {}
        }
    }

    fn on_fetch(&mut self, step: &mut Step<'_>, fetch: &FetchRequest<'_>) {
        // The field has moved in version 15.
        let follower @ 0.. = fetch.replica_id.max(fetch.replica_state.replica_id) else { return };
        for (topic, it) in fetch.topics.iter().flat_map(|topic| topic.partitions.iter().map(move |it| (topic, it))) {
            let Some(partition) = Self::partition(step, &topic.topic, topic.topic_id, it.partition) else { continue };
            if *partition.topic == *METADATA_TOPIC {
                self.in_quorum(step, |quorum, step| quorum.on_fetch(step, follower, it));
            } else if let Some((replica, broker)) = self.replica(&partition) {
                replica.on_fetch(step, broker, follower, it);
            }
        }
    }

    fn on_own_fetch(&mut self, step: &mut Step<'_>, fetch: &FetchRequest<'_>) {
        for (topic, it) in fetch.topics.iter().flat_map(|topic| topic.partitions.iter().map(move |it| (topic, it))) {
            let partition = Self::partition(step, &topic.topic, topic.topic_id, it.partition);
            if let Some((replica, broker)) = partition.and_then(|partition| self.replica(&partition)) {
                replica.follow(step, broker, it.current_leader_epoch);
            }
        }
    }

    /// Returns the partition, the high watermark and the log start offset of each part of a response that has them.
    fn offsets_in(step: &Step<'_>, response: &FetchResponse<'_>) -> Vec<(TopicPartition, i64, i64)> {
        let parts = response.responses.iter().flat_map(|topic| topic.partitions.iter().map(move |it| (topic, it)));
        // A replica that has to truncate, or to load a snapshot, does not have the records below the high watermark.
        let valid = parts.filter(|(_, it)| it.error_code == 0 && it.diverging_epoch.epoch < 0 && it.snapshot_id.end_offset < 0);
        let offsets = valid.filter_map(|(topic, it)| {
            let partition = Self::partition(step, &topic.topic, topic.topic_id, it.partition_index)?;
            Some((partition, it.high_watermark, it.log_start_offset))
        });
        offsets.collect()
    }

    fn on_fetched(&mut self, step: &mut Step<'_>, response: &FetchResponse<'_>) {
        for (partition, high_watermark, log_start) in Self::offsets_in(step, response) {
            if *partition.topic == *METADATA_TOPIC {
                self.in_quorum(step, |quorum, step| quorum.on_fetched(step, high_watermark));
            } else if let Some((replica, broker)) = self.replica(&partition) {
                replica.on_fetched(step, broker, high_watermark, log_start);
            }
        }
    }

    fn on_fetch_served(&mut self, step: &mut Step<'_>, response: &FetchResponse<'_>) {
        for (partition, high_watermark, log_start) in Self::offsets_in(step, response) {
            if let Some((replica, broker)) = self.replica(&partition) {
                replica.on_shown(step, broker, high_watermark);
                replica.advance_start(step, log_start, false);
            }
        }
    }

    fn on_produced(&mut self, step: &mut Step<'_>, response: &ProduceResponse<'_>, has_all_acks: bool) {
        for (topic, it) in response.responses.iter().flat_map(|topic| topic.partition_responses.iter().map(move |it| (topic, it))) {
            let Some(partition) = Self::partition(step, &topic.name, topic.topic_id, it.index) else { continue };
            if it.error_code != 0 {
                step.events.push(Event::ProduceRefused { partition, error: ErrorCode(it.error_code) });
            } else if let Some((replica, broker)) = self.replica(&partition).filter(|_| has_all_acks) {
                let end = replica.log.batch_at(it.base_offset).map_or(0, |mark| mark.last_offset + 1);
                replica.on_shown(step, broker, end);
            }
        }
    }

    fn on_own_heartbeat(&mut self, step: &mut Step<'_>, heartbeat: &BrokerHeartbeatRequest) {
        if heartbeat.want_shut_down && !std::mem::replace(&mut self.lifecycle.is_shutting_down, true) {
            step.events.push(Event::ControlledShutdownStarted);
        }
        if heartbeat.want_fence {
            return;
        }
        self.lifecycle.has_loaded = true;
        // A broker reports an offset just before it applies the records, so only the previous report is certain.
        let applied = self.lifecycle.reported_offset.replace(heartbeat.current_metadata_offset);
        let applied = step.metadata.before(applied.map_or(0, |offset| offset + 1));
        self.for_each_replica(|replica, broker| replica.catch_up(step, broker, &applied));
    }
}
