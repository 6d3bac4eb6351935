//! DescribeLogDirs and AlterReplicaLogDirs: the partitions in each log directory, and requests to move them.

use alloc::borrow::Cow;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use wire::ErrorCode;
use wire::messages::alter_replica_log_dirs_response::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult,
};
use wire::messages::describe_log_dirs_response::{
    DescribeLogDirsPartition, DescribeLogDirsResult, DescribeLogDirsTopic,
};
use wire::messages::{
    AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse, DescribeLogDirsRequest, DescribeLogDirsResponse,
};

use super::ReplicaManager;
use super::partition::Partition;
use crate::ctx::Ctx;
use crate::log::Log;
use crate::metadata::MetadataImage;
use crate::net::RequestToken;

impl ReplicaManager {
    /// Handles an AlterReplicaLogDirs request. The response does not wait for the moves.
    pub fn handle_alter_replica_log_dirs(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        token: RequestToken,
        request: &AlterReplicaLogDirsRequest<'_>,
    ) {
        // As in Kafka, the last directory of a partition counts.
        let mut targets: BTreeMap<&str, BTreeMap<i32, &str>> = BTreeMap::new();
        for dir in &request.dirs {
            for topic in &dir.topics {
                targets
                    .entry(&topic.name)
                    .or_default()
                    .extend(topic.partitions.iter().map(|p| (*p, &*dir.path)));
            }
        }
        let mut response = AlterReplicaLogDirsResponse::default();
        for (topic, partitions) in targets {
            let partitions = partitions.into_iter().map(|(partition_index, path)| {
                let result = self.alter_log_dir(ctx, image, (topic, partition_index), path);
                AlterReplicaLogDirPartitionResult {
                    partition_index,
                    error_code: result.map_or_else(|e| e.0, |()| 0),
                }
            });
            response.results.push(AlterReplicaLogDirTopicResult {
                topic_name: topic.into(),
                partitions: partitions.collect(),
            });
        }
        ctx.net.respond(ctx.out, token, &response);
        self.finish_input(ctx, image);
    }

    /// Handles a DescribeLogDirs request. The size of a volume is -1 if the disk does not know it.
    pub fn handle_describe_log_dirs(
        &mut self,
        ctx: &mut Ctx<'_>,
        token: RequestToken,
        request: &DescribeLogDirsRequest<'_>,
    ) {
        let is_requested = |p: &Partition| match &request.topics {
            None => true,
            Some(topics) => topics.iter().any(|t| *t.topic == *p.topic && t.partitions.contains(&p.index)),
        };
        let mut response = DescribeLogDirsResponse::default();
        for (dir, path, online) in self.log_dirs() {
            let mut result = DescribeLogDirsResult {
                log_dir: Cow::Owned(alloc::format!("/{}", path.trim_start_matches('/'))),
                ..DescribeLogDirsResult::default()
            };
            if !online {
                result.error_code = ErrorCode::KAFKA_STORAGE_ERROR.0;
                response.results.push(result);
                continue;
            }
            if let Some(space) = ctx.disk.space(path) {
                (result.total_bytes, result.usable_bytes) = (space.total as i64, space.usable as i64);
            }
            let mut logs: Vec<(&Partition, Option<&Log>)> = Vec::new();
            for (ix, p) in self.table.iter().filter(|(_, p)| p.log.is_some() && is_requested(p)) {
                let future =
                    self.log_move(ix).filter(|active| active.dir == dir).map(|active| &active.future);
                logs.extend((p.dir == dir || future.is_some()).then_some((p, future)));
            }
            logs.sort_by(|(a, _), (b, _)| (&a.topic, a.index).cmp(&(&b.topic, b.index)));
            for (p, future) in logs {
                let described = DescribeLogDirsPartition {
                    partition_index: p.index,
                    partition_size: future.unwrap_or(p.log()).size_bytes() as i64,
                    offset_lag: future.map_or(0, |future| p.log().log_end_offset() - future.log_end_offset()),
                    is_future_key: future.is_some(),
                };
                if result.topics.last().is_none_or(|t| *t.name != *p.topic) {
                    result
                        .topics
                        .push(DescribeLogDirsTopic { name: Cow::Borrowed(&p.topic), ..Default::default() });
                }
                result
                    .topics
                    .last_mut()
                    .expect("a topic was pushed above if none matched")
                    .partitions
                    .push(described);
            }
            response.results.push(result);
        }
        ctx.net.respond(ctx.out, token, &response);
    }
}
