//! `RetentionProceeds`: a broker deletes the oldest segment of a log once `retention.ms` or `retention.bytes` says so.

use broker_core::config::{Dynamic, NodeConfig};
use broker_core::log::{LogConfig, PartitionDirKind, parse_dir_name};
use checkers::{Checker, Observation, Subject};
use history::run::How;
use wire::TopicPartition;
use wire::sans_io::Nanos;
use world::disk::Files;
use world::{FaultKind, LogView, SimTime, World};

use super::{InspectedNode, Inspection, UndoneWork, WORKING_TIME, age, batches, segments};
use crate::runner::ScenarioRunner;

pub(super) fn inspect(
    runner: &ScenarioRunner,
    world: &World,
    broker: &InspectedNode<'_>,
    inspection: &mut Inspection,
) {
    let Some(config) = world.node_config(broker.proc) else { return };
    let patience = Nanos(config.replica.retention_check_interval.0.saturating_add(WORKING_TIME.0));
    if undisturbed_time(runner, world, broker, config).is_none_or(|time| time < patience) {
        return;
    }
    inspection.checkers.push(Checker::RetentionProceeds);

    let files = world.page_cache(world.host_of(broker.proc));
    let image = broker.view.image();
    for topic in image.topics.iter() {
        let mut settings = config.log_config(Dynamic::for_topic(&image.configs, config.node_id, &topic.name));
        // This spares most runs the reading of their segments.
        if settings.retention_ms > world.now().since(SimTime::ZERO).as_millis().cast_signed() {
            settings.retention_ms = -1;
        }
        // The cleaner and tiered storage delete on schedules of their own.
        let is_tiered = image.configs.topic_value(&topic.name, "remote.storage.enable").is_some();
        let has_limit = settings.retention_ms >= 0 || settings.retention_bytes >= 0;
        if !settings.delete || !has_limit || settings.compact || is_tiered {
            continue;
        }

        for &index in topic.partitions.keys() {
            let Some(log) = broker.view.log(&topic.name, index) else { continue };
            let partition = TopicPartition { topic: topic.name.clone(), partition: index };
            let deleted_at = runner.observer.node_lives.deletions.get(&(broker.proc, partition.clone()));
            if deleted_at.is_some_and(|at| world.now().since(*at) < patience) {
                continue;
            }
            let Some((due_ms, limit)) = expiry(files, &log, &settings) else { continue };
            let delay = age(world, broker.proc, due_ms);
            if delay < patience || is_moving(files, config, &partition) {
                continue;
            }

            let text = format!(
                "{} still has the oldest segment of {partition}, which has been beyond {limit} for {} s.",
                broker.def.name,
                delay.as_millis() / 1_000
            );
            let violation = Observation::at(Checker::RetentionProceeds, log.start, text)
                .on(Subject::Partition(topic.name.to_string(), index));
            inspection.undone.push(UndoneWork { proc: broker.proc, violation, patience, is_overdue: true });
        }
    }
}

/// Returns the time for which a broker has had to apply retention, and has been able to.
fn undisturbed_time(
    runner: &ScenarioRunner,
    world: &World,
    broker: &InspectedNode<'_>,
    config: &NodeConfig,
) -> Option<Nanos> {
    let uptime = world.now().since(broker.start.unfenced_at?);
    let scheduled = Nanos(uptime.0.checked_sub(config.replica.initial_task_delay.0)?);
    if broker.view.has_offline_log_dir() || world.has_clock_fault(world.host_of(broker.proc)) {
        return None;
    }

    // The broker goes by the timestamps in its memory, which damaged segments no longer show.
    let history = &runner.observer.outages.history;
    if history.faults_of(broker.proc).any(|fault| matches!(fault.how, How::Disk(FaultKind::BitFlip(..)))) {
        return None;
    }

    let calm = runner.calm_time(world, history.faults_of(broker.proc))?;
    Some(calm.min(scheduled))
}

/// Returns the timestamp from which the oldest segment of a log is due for deletion, and the setting that says so.
fn expiry(files: Files<'_>, log: &LogView<'_>, settings: &LogConfig) -> Option<(i64, &'static str)> {
    let all = segments(files, log.dir);
    let ((_, oldest), later) = all.split_first()?;
    if log.high_watermark < later.first().map_or(log.end, |(base, _)| *base) {
        return None;
    }
    // Without timestamps, Kafka goes by the time of the file.
    let last_write = |path: &str| {
        batches(files, path).iter().map(|batch| batch.header.max_timestamp).max().filter(|ms| *ms >= 0)
    };

    let written = (settings.retention_ms >= 0).then(|| last_write(oldest)).flatten();
    let by_time = written.map(|ms| (ms.saturating_add(settings.retention_ms), "retention.ms"));

    // The oldest segment is due once the later ones alone have reached the limit.
    let by_size = u64::try_from(settings.retention_bytes).ok().and_then(|limit| {
        let mut size = 0;
        let (_, filling) = later.iter().find(|(_, path)| {
            size += files.len(path).unwrap_or(0);
            size >= limit
        })?;
        Some((last_write(filling)?, "retention.bytes"))
    });
    by_time.into_iter().chain(by_size).min()
}

/// Kafka suspends retention while it copies a replica to another directory.
fn is_moving(files: Files<'_>, config: &NodeConfig, partition: &TopicPartition) -> bool {
    let future = (&*partition.topic, partition.partition, PartitionDirKind::Future);
    let mut names = config.log_dirs.iter().filter_map(|dir| files.list(dir)).flatten();
    names.any(|name| parse_dir_name(name).as_ref() == Some(&future))
}
