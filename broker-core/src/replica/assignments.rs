//! Reports the log directory of each replica to the controller (KIP-858), which needs it to know which
//! replicas a directory failure affects. Follows Kafka's `AssignmentsManager`.

use alloc::vec::Vec;
use wire::messages::assign_replicas_to_dirs_request::{DirectoryData, PartitionData, TopicData};
use wire::messages::{AssignReplicasToDirsRequest, AssignReplicasToDirsResponse};
use wire::sans_io::{Instant, Nanos};
use wire::sorted::SortedMap;
use wire::{ErrorCode, Message, Reader, Uuid};

use super::ReplicaManager;
use super::partition::PartitionIx;
use crate::ctx::Ctx;
use crate::metadata::{MetadataImage, PartitionRegistration, TopicIdPartition};
use crate::net::{AlterPartitionCall, Call, CallOutcome, ChannelId};

const VERSION: i16 = 0;
/// Maximum number of assignments per request.
const MAX_ASSIGNMENTS: usize = 2_250;
/// Delay for batching assignments.
const DISPATCH_DELAY: Nanos = Nanos::from_millis(100);

/// Assignments that the controller has not yet confirmed.
#[derive(Clone, Debug, Default)]
pub(super) struct Assignments {
    pending: SortedMap<TopicIdPartition, Uuid>,
    in_flight: Option<Vec<(TopicIdPartition, Uuid)>>,
    failures: u32,
    pub send_at: Option<Instant>,
}

impl ReplicaManager {
    /// Queues an assignment if the replica's directory differs from the one in the metadata.
    pub(super) fn check_assignment(
        &mut self,
        ctx: &Ctx<'_>,
        ix: PartitionIx,
        registration: &PartitionRegistration,
    ) {
        let partition = self.table.get(ix);
        let id = TopicIdPartition { topic_id: partition.topic_id, partition: partition.index };
        let dir =
            self.log_move(ix).filter(|active| active.reported).map_or(partition.dir, |active| active.dir);
        if registration.directory_of(self.node_id) == Some(self.directory_id(dir)) {
            self.assignments.pending.remove(&id);
        } else {
            self.report_directory(ctx, ix, dir);
        }
    }

    /// Queues the assignment of a replica to a directory, if that has an id.
    pub(super) fn report_directory(&mut self, ctx: &Ctx<'_>, ix: PartitionIx, dir: usize) {
        let (partition, directory) = (self.table.get(ix), self.directory_id(dir));
        if directory.is_zero() {
            return;
        }
        let id = TopicIdPartition { topic_id: partition.topic_id, partition: partition.index };
        self.assignments.pending.insert(id, directory);
        if self.assignments.in_flight.is_none() && self.assignments.send_at.is_none() {
            self.assignments.send_at = Some(ctx.now.mono + DISPATCH_DELAY);
        }
    }

    /// Sends the pending assignments if they are due.
    #[inline]
    pub(super) fn send_assignments(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage) {
        if self.assignments.send_at.is_none_or(|at| at > ctx.now.mono) {
            return;
        }
        self.send_pending_assignments(ctx, image);
    }

    #[cold]
    #[inline(never)]
    fn send_pending_assignments(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage) {
        self.assignments.send_at = None;
        // Skip replicas that have left this broker in the meantime.
        let is_local =
            |id: &TopicIdPartition| image.partition(*id).is_some_and(|r| r.replicas.contains(&self.node_id));
        self.assignments.pending.retain(|id, _| is_local(id));
        if self.assignments.pending.is_empty() {
            return;
        }
        let sent: Vec<(TopicIdPartition, Uuid)> =
            self.assignments.pending.iter().take(MAX_ASSIGNMENTS).map(|(id, dir)| (*id, *dir)).collect();
        let mut request = AssignReplicasToDirsRequest {
            broker_id: self.node_id,
            // After a quick restart the metadata has the epoch of the previous process. If the disk is new, the
            // controller does not know the directory, and takes the replica out of the ISR.
            broker_epoch: match ctx.config.release.assigns_with_metadata_epoch {
                true => image.broker(self.node_id).map_or(-1, |broker| broker.epoch),
                false => self.broker_epoch,
            },
            ..AssignReplicasToDirsRequest::default()
        };
        for (id, dir) in &sent {
            let index = match request.directories.iter().position(|d| d.id == *dir) {
                Some(index) => index,
                None => {
                    request.directories.push(DirectoryData { id: *dir, topics: Vec::new() });
                    request.directories.len() - 1
                }
            };
            let topics = &mut request.directories[index].topics;
            if topics.last().is_none_or(|t| t.topic_id != id.topic_id) {
                topics.push(TopicData { topic_id: id.topic_id, partitions: Vec::new() });
            }
            let topic = topics.last_mut().expect("a topic was pushed above if none matched");
            topic.partitions.push(PartitionData { partition_index: id.partition });
        }
        self.assignments.in_flight = Some(sent);
        let call = Call::AlterPartition(AlterPartitionCall::AssignReplicasToDirs);
        ctx.net.call_controller(ctx.now, ctx.out, &request, VERSION, call);
    }

    fn schedule_assignments_retry(&mut self, ctx: &mut Ctx<'_>) {
        let pause = ctx.net.retry_backoff(ChannelId::DirectoryAssignments, self.assignments.failures);
        self.assignments.failures = self.assignments.failures.saturating_add(1);
        self.assignments.send_at = Some(ctx.now.mono + pause);
    }

    /// Handles the outcome of an AssignReplicasToDirs request.
    pub(super) fn on_assignments_response(&mut self, ctx: &mut Ctx<'_>, outcome: CallOutcome) {
        let sent = self.assignments.in_flight.take().expect("an outcome implies a request in flight");
        let Some(response) = decode(outcome) else { return self.schedule_assignments_retry(ctx) };
        self.assignments.failures = 0;
        for (id, dir) in sent {
            let result = (response.directories.iter().filter(|d| d.id == dir))
                .flat_map(|d| d.topics.iter().filter(|t| t.topic_id == id.topic_id))
                .flat_map(|t| t.partitions.iter().filter(|p| p.partition_index == id.partition))
                .next();
            let done = result.is_some_and(|p| {
                // Do not retry a replica that the controller does not know.
                matches!(
                    ErrorCode(p.error_code),
                    ErrorCode::NONE
                        | ErrorCode::UNKNOWN_TOPIC_ID
                        | ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
                        | ErrorCode::NOT_LEADER_OR_FOLLOWER
                )
            });
            if done && self.assignments.pending.get(&id) == Some(&dir) {
                self.assignments.pending.remove(&id);
            }
        }
        if !self.assignments.pending.is_empty() {
            self.assignments.send_at = Some(ctx.now.mono + DISPATCH_DELAY);
        }
    }
}

fn decode(outcome: CallOutcome) -> Option<AssignReplicasToDirsResponse> {
    let CallOutcome::Response { body, version } = outcome else { return None };
    let mut reader = Reader::new(&body);
    let response = AssignReplicasToDirsResponse::decode(&mut reader, version).ok()?;
    (response.error_code == 0).then_some(response)
}
