//! The data plane of a broker: the replicas of its partitions, as leader and as follower.
//!
//! [`ReplicaManager`] owns each partition's log and role, the delayed requests, and the fetchers. It gives
//! the same guarantees as Kafka's `ReplicaManager`, `Partition`, `ReplicaFetcherThread` and the handlers in
//! `KafkaApis`:
//!
//! - Records that consumers read, or that are acknowledged with acks=all, are below the high watermark. Every
//!   member of the maximal ISR has reached the high watermark, and it does not advance while the ISR is below
//!   `min.insync.replicas` (KAFKA-15583).
//! - A follower's log is a prefix of its leader's, which each fetch verifies with leader epochs (KIP-101,
//!   KIP-279, KIP-320, KIP-595).
//! - The ISR changes only through the controller (KIP-497), with broker epochs (KIP-903).
//!
//! The modules by concern:
//!
//! - Requests: `produce`, `fetch`, `offsets`, `delete_records`, `log_dirs` and `producers`; `verify` and
//!   `markers` for transactions; `state_log` for the coordinators' logs.
//! - Leader: `append` appends and waits for commits, `watch` completes delayed fetches, `alter` changes the
//!   ISR by the rules in [`isr`], and `session` caches fetch sessions.
//! - Follower: `fetcher` fetches, `fetcher_state` tracks positions and sessions, and `truncation` removes
//!   records that the leader does not have.
//! - Fast paths: `fast_path` for the common forms of Fetch and Produce, and `caught_up` for fetches that find
//!   no new data.
//! - Other: `changes` applies metadata, `settings` resolves topic configs, `storage` manages log directories,
//!   `cleaning` schedules compaction, `throttle` applies quotas (KIP-73), and `assignments` reports each
//!   replica's directory.
//!
//! The work per produce or fetch request is independent of the broker's total number of partitions.
//!
//! On its way through a broker, only the disk copies a batch. All other code refers to the bytes in a frame or on the
//! disk, unless it must decompress or rewrite the batch. A batch below 1 KiB is copied too, because that is cheaper.

mod alter;
mod append;
mod assignments;
mod authorize;
mod backlog;
mod caught_up;
mod changes;
mod cleaning;
mod delete_records;
mod epoch_syncs;
mod fast_path;
mod fetch;
mod fetch_codec;
mod fetch_response;
mod fetcher;
mod fetcher_state;
mod hints;
mod inspect;
pub mod isr;
mod log_dirs;
mod markers;
mod offsets;
mod partition;
mod produce;
mod producers;
mod purgatory;
mod session;
mod settings;
mod slab;
mod state_log;
mod storage;
mod table;
#[cfg(test)]
mod tests;
mod throttle;
mod truncation;
mod verify;
mod watch;

use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec::Vec;
use wire::sans_io::{Instant, Nanos, Now};
use wire::sorted::DueSet;
use wire::{Codecs, ErrorCode, Uuid};

pub use markers::OffsetsMarker;
pub use state_log::{StateChange, StateLogOffsets, StatePartition, StatePartitionEvent};
pub use storage::LogRecovery;
pub(crate) use storage::{Loader, StoredSettings};
pub use verify::OffsetsVerified;

use alter::AlterPartitions;
use assignments::Assignments;
use changes::{find_topic, not_hosted_error};
use cleaning::LogCleaner;
use fetch::PartitionRead;
use fetcher_state::Fetchers;
use isr::{Brokers, Follower};
use partition::PartitionIx;
use purgatory::{DelayedOp, Purgatory};
use session::{ContextIx, FetchContexts};
use storage::Storage;
use table::ReplicaTable;

use crate::config::{NodeConfig, ReplicaConfig};
use crate::ctx::Ctx;
use crate::disk::Disk;
use crate::event::Event;
use crate::io::Outputs;
use crate::log::{Log, LogDir};
use crate::metadata::MetadataImage;
use crate::quota::replication::ReplicationQuotas;

/// Role of a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplicaRole {
    Leader,
    /// Also used while the partition has no leader.
    Follower,
    /// The replica's log directory is offline.
    Offline,
}

/// Read-only view of a replica, for checkers and reports.
#[derive(Clone, Copy, Debug)]
pub struct ReplicaView<'a> {
    pub topic: &'a Arc<str>,
    pub topic_id: Uuid,
    pub partition: i32,
    pub role: ReplicaRole,
    /// Leader known to this replica, or -1 for none.
    pub leader: i32,
    pub leader_epoch: i32,
    pub partition_epoch: i32,
    /// `None` while the replica is offline.
    pub log: Option<&'a Log>,
    /// The committed ISR; empty unless this replica is the leader.
    pub isr: &'a [i32],
    /// The ISR with its pending change; `None` unless this replica is the leader.
    pub isr_state: Option<&'a isr::IsrState>,
    /// `min.insync.replicas`, capped at the replication factor; 0 unless this replica is the leader.
    pub effective_min_isr: usize,
    /// State of the followers; empty unless this replica is the leader.
    pub followers: &'a [Follower],
    /// -1 while the replica is offline.
    pub high_watermark: i64,
    /// Start offset of the leader epoch; `None` unless this replica is the leader.
    pub epoch_start_offset: Option<i64>,
}

/// Next run time of each periodic task.
#[derive(Clone, Copy, Debug)]
struct Schedule {
    shrink: Instant,
    high_watermarks: Instant,
    recovery_points: Instant,
    log_starts: Instant,
    retention: Instant,
    flush: Instant,
    producers: Instant,
    /// The next step of the moves between log directories.
    moves: Instant,
}

impl Schedule {
    fn new(now: Instant, config: &ReplicaConfig) -> Schedule {
        let delayed = now + config.initial_task_delay;
        Schedule {
            shrink: now + half(config.lag_time_max),
            high_watermarks: now + config.high_watermark_checkpoint_interval,
            recovery_points: delayed,
            log_starts: delayed,
            retention: delayed,
            flush: delayed + millis(config.flush_scheduler_interval_ms),
            producers: now + config.producer_expiration_check_interval,
            moves: Instant::NEVER,
        }
    }

    fn next(&self) -> Instant {
        let Schedule {
            shrink,
            high_watermarks,
            recovery_points,
            log_starts,
            retention,
            flush,
            producers,
            moves,
        } = *self;
        let checkpoints = high_watermarks.min(recovery_points).min(log_starts);
        checkpoints.min(shrink).min(retention).min(flush).min(producers).min(moves)
    }
}

/// Converts milliseconds to a duration, saturating at several centuries, which means never.
fn millis(ms: i64) -> Nanos {
    Nanos(u64::try_from(ms).unwrap_or(0).saturating_mul(1_000_000))
}

fn half(span: Nanos) -> Nanos {
    Nanos(span.0 / 2)
}

/// Returns true if a periodic task is due, and schedules its next run relative to `now`, so that missed runs
/// do not accumulate after a pause.
fn take_if_due(next_run: &mut Instant, now: Instant, period: Nanos) -> bool {
    if *next_run > now {
        return false;
    }
    // Kafka's scheduler runs a task with a zero period only once.
    *next_run = if period == Nanos::ZERO { Instant::NEVER } else { now + period };
    true
}

/// The replicas of a broker.
#[derive(Clone, Debug)]
pub struct ReplicaManager {
    node_id: i32,
    broker_epoch: i64,
    /// False while the metadata may still name the broker's previous process as a leader.
    may_lead: bool,
    settings: ReplicaConfig,
    brokers: Brokers,
    table: ReplicaTable,
    storage: Storage,
    fetch_contexts: FetchContexts,
    /// Fetch contexts whose parked request is ready to complete.
    ready: VecDeque<ContextIx>,
    purgatory: Purgatory,
    quotas: ReplicationQuotas,
    fetchers: Fetchers,
    alter: AlterPartitions,
    assignments: Assignments,
    log_timers: DueSet<(Instant, PartitionIx)>,
    schedule: Schedule,
    /// The earliest time in `schedule`.
    next_periodic_at: Instant,
    cleaner: LogCleaner,
    /// Replicas that went offline. Their waiting requests are failed at the end of the current input.
    offline: Vec<PartitionIx>,
    backlog: backlog::Backlog,
    /// Settings of the most recently used topic. Cleared on every metadata change.
    last_settings: Option<Arc<settings::TopicSettings>>,
    in_controlled_shutdown: bool,
    stopping: bool,
    /// Events not yet taken by the coordinators.
    state_events: Vec<StatePartitionEvent>,
    /// Coordinator partitions that this broker leads in an epoch that is not yet durable.
    state_waiting: Vec<PartitionIx>,
    /// Pool of read buffers. Completing one fetch may complete another, so several can be in use at once.
    scratch_reads: Vec<Vec<PartitionRead>>,
    /// Markers appended to `__consumer_offsets` and not yet taken by the group coordinator.
    offsets_markers: Vec<OffsetsMarker>,
    /// Completed verifications of transactional offset commits, not yet taken by the group coordinator.
    offsets_verifications: Vec<OffsetsVerified>,
}

impl ReplicaManager {
    /// Loads the logs in `dirs`. Other entries of `log.dirs` could not be opened and are offline. If there
    /// are many logs, most are loaded in later calls of [`ReplicaManager::on_timer`], and metadata can be
    /// applied only after that. Logs are recovered with the broker's default settings, and no record is
    /// removed because of a gap.
    pub fn open(
        config: &NodeConfig,
        dirs: Vec<LogDir>,
        now: Now,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
        out: &mut Outputs,
    ) -> ReplicaManager {
        let mut loader = Loader { config, now, disk, codecs, out };
        ReplicaManager::open_with(&dirs, StoredSettings::default(), &mut loader)
    }

    /// Like [`ReplicaManager::open`], but recovers logs with their topics' settings.
    pub(crate) fn open_with(
        dirs: &[LogDir],
        settings: StoredSettings,
        loader: &mut Loader<'_>,
    ) -> ReplicaManager {
        let (config, now) = (loader.config, loader.now);
        let schedule = Schedule::new(now.mono, &config.replica);
        let mut manager = ReplicaManager {
            node_id: config.node_id,
            broker_epoch: -1,
            may_lead: true,
            settings: config.replica.clone(),
            brokers: Brokers::default(),
            table: ReplicaTable::default(),
            storage: Storage::default(),
            fetch_contexts: FetchContexts::new(config.replica.fetch_session_slots.max(0) as usize),
            ready: VecDeque::new(),
            purgatory: Purgatory::default(),
            quotas: ReplicationQuotas::new(config.replica.quota_window, config.replica.log_dirs_quota_window),
            fetchers: Fetchers::default(),
            alter: AlterPartitions::default(),
            assignments: Assignments::default(),
            log_timers: DueSet::default(),
            schedule,
            next_periodic_at: schedule.next(),
            cleaner: LogCleaner::new(now.mono, config),
            offline: Vec::new(),
            backlog: backlog::Backlog::default(),
            last_settings: None,
            in_controlled_shutdown: false,
            stopping: false,
            state_events: Vec::new(),
            state_waiting: Vec::new(),

            scratch_reads: Vec::new(),
            offsets_markers: Vec::new(),
            offsets_verifications: Vec::new(),
        };
        manager.load(dirs, settings, loader);
        manager
    }

    /// Sets the broker epoch after registration. Fetches, ISR changes and the clean-shutdown marker carry it.
    pub fn set_broker_epoch(&mut self, epoch: i64) {
        self.broker_epoch = epoch;
    }

    /// Returns the time at which [`ReplicaManager::on_timer`] must be called next.
    pub fn deadline(&self) -> Option<Instant> {
        self.due().as_deadline()
    }

    /// Like [`ReplicaManager::deadline`], with [`Instant::NEVER`] instead of `None`.
    #[inline(always)]
    pub fn due(&self) -> Instant {
        if self.stopping || self.storage.step_at.is_some() {
            return self.storage.step_at.unwrap_or(Instant::NEVER);
        }
        let waiting = self.purgatory.timeouts.first().map(|(at, _)| *at);
        let frequent = self
            .next_periodic_at
            .or_sooner(waiting)
            .or_sooner(self.cleaner.next)
            .or_sooner(self.fetchers.deadline());
        let log = self.log_timers.first().map(|(at, _)| *at);
        let rare = [
            log,
            self.alter.retry_at,
            self.assignments.send_at,
            self.storage.deadline(),
            self.backlog.pause.resume_at,
        ];
        if rare.iter().all(Option::is_none) { frequent } else { frequent.or_sooner(Instant::soonest(rare)) }
    }

    pub fn on_timer(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage) {
        if self.storage.step_at.is_some() {
            return self.next_storage_step(ctx);
        }
        if self.stopping {
            return;
        }
        let now = ctx.now.mono;
        while let Some(&(at, waiting)) = self.purgatory.timeouts.first()
            && at <= now
        {
            match waiting {
                DelayedOp::Fetch(context) => self.complete_fetch(ctx, image, context),
                DelayedOp::Produce(op) => {
                    self.purgatory.timeouts.pop_first();
                    self.on_produce_timeout(ctx, image, op);
                }
                DelayedOp::DeleteRecords(op) => {
                    self.purgatory.timeouts.pop_first();
                    self.on_delete_timeout(ctx, op);
                }
                DelayedOp::Verify(op) => {
                    self.purgatory.timeouts.pop_first();
                    self.retry_verification(ctx, image, op);
                }
            }
        }
        self.run_log_timers(ctx);
        self.resume_delayed(ctx);
        if self.alter.retry_at.is_some_and(|at| at <= now) {
            self.alter.retry_at = None;
        }
        self.remove_deleted_logs(ctx);
        if self.backlog.pause.resume_at.is_some_and(|at| at <= now) {
            self.apply_backlog(ctx, image);
        }
        self.run_periodic_tasks(ctx, image);
        self.poll_cleaner(ctx, image);
        self.finish_input(ctx, image);
    }

    fn run_periodic_tasks(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage) {
        let now = ctx.now.mono;
        if take_if_due(&mut self.schedule.shrink, now, half(self.settings.lag_time_max)) {
            self.shrink_isrs(ctx);
        }
        if take_if_due(
            &mut self.schedule.high_watermarks,
            now,
            self.settings.high_watermark_checkpoint_interval,
        ) {
            self.checkpoint_high_watermarks(ctx);
        }
        if take_if_due(
            &mut self.schedule.recovery_points,
            now,
            self.settings.recovery_point_checkpoint_interval,
        ) {
            (0..self.dir_count()).for_each(|dir| self.checkpoint_recovery_points(ctx, dir));
        }
        if take_if_due(&mut self.schedule.log_starts, now, self.settings.log_start_checkpoint_interval) {
            (0..self.dir_count()).for_each(|dir| self.checkpoint_log_starts(ctx, dir));
        }
        if take_if_due(&mut self.schedule.retention, now, self.settings.retention_check_interval) {
            self.enforce_retention(ctx);
        }
        if take_if_due(&mut self.schedule.flush, now, millis(self.settings.flush_scheduler_interval_ms)) {
            self.flush_by_time(ctx);
        }
        if take_if_due(&mut self.schedule.producers, now, self.settings.producer_expiration_check_interval) {
            self.expire_producers(ctx, image);
        }
        if self.schedule.moves <= now {
            self.schedule.moves = self.advance_moves(ctx, image);
        }
        self.next_periodic_at = self.schedule.next();
    }

    /// Runs at the end of every input: sends the responses that became ready, then this broker's own
    /// requests.
    #[inline(always)]
    fn finish_input(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage) {
        if !self.offline.is_empty() {
            self.fail_offline(ctx, image);
        }
        self.complete_ready(ctx, image);
        if !self.stopping {
            self.send_alter_partitions(ctx);
            self.send_assignments(ctx, image);
            self.send_fetches(ctx);
        }
    }

    /// Fails the requests that wait for replicas that went offline.
    #[cold]
    #[inline(never)]
    fn fail_offline(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage) {
        while let Some(ix) = self.offline.pop() {
            self.notify_state_lost(ix);
            self.fail_produces(ctx, image, ix, ErrorCode::KAFKA_STORAGE_ERROR);
            self.fail_deletes(ctx, ix, ErrorCode::KAFKA_STORAGE_ERROR);
            self.notify_changed(ix, true);
        }
    }

    // --- the high watermark

    /// Advances a leader's high watermark as far as possible and notifies fetches and coordinators. Returns
    /// true if it moved.
    fn move_high_watermark(&mut self, ctx: &mut Ctx<'_>, ix: PartitionIx) -> bool {
        let partition = self.table.get_mut(ix);
        let moved = partition.advance_high_watermark(ctx.now.mono, &self.brokers, self.settings.lag_time_max);
        let Some((from, to)) = moved else { return false };
        let partition = self.table.get(ix);
        ctx.out.event(|| Event::HighWatermarkAdvanced {
            partition: partition.name(),
            from,
            to,
            as_leader: true,
        });
        self.notify_high_watermark(ctx, ix);
        self.notify_state_committed(ix);
        true
    }

    /// Advances the high watermark and acknowledges the appends that this commits.
    fn advance_high_watermark(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage, ix: PartitionIx) {
        if self.move_high_watermark(ctx, ix) {
            self.complete_produces(ctx, image, ix);
        }
    }

    // --- inspection

    /// All replicas, for checkers and reports.
    pub fn partitions(&self) -> impl Iterator<Item = ReplicaView<'_>> {
        self.table.iter().map(|(_, p)| self.replica_view(p))
    }

    /// This broker's replica of one partition.
    pub fn partition(&self, topic: &str, partition: i32) -> Option<ReplicaView<'_>> {
        let ix = self.table.find(session::TopicRef::Name(topic), partition)?;
        Some(self.replica_view(self.table.get(ix)))
    }

    fn replica_view<'a>(&'a self, p: &'a partition::Partition) -> ReplicaView<'a> {
        let leader_state = p.leader_state.as_ref();
        let view = p.view(&self.brokers, self.settings.lag_time_max);
        ReplicaView {
            topic: &p.topic,
            topic_id: p.topic_id,
            partition: p.index,
            role: match (&p.log, leader_state) {
                (None, _) => ReplicaRole::Offline,
                (Some(_), Some(_)) => ReplicaRole::Leader,
                (Some(_), None) => ReplicaRole::Follower,
            },
            leader: p.leader,
            leader_epoch: p.leader_epoch,
            partition_epoch: p.partition_epoch,
            log: p.log.as_ref(),
            isr: leader_state.map_or(&[], |l| &l.isr.committed),
            isr_state: leader_state.map(|l| &l.isr),
            effective_min_isr: view.map_or(0, |view| view.effective_min_isr()),
            followers: leader_state.map_or(&[], |l| &l.followers),
            high_watermark: p.log.as_ref().map_or(-1, Log::high_watermark),
            epoch_start_offset: leader_state.map(|l| l.epoch_start_offset),
        }
    }

    /// Returns the number of cached incremental fetch sessions.
    pub fn fetch_sessions(&self) -> usize {
        self.fetch_contexts.sessions()
    }

    /// Checks all invariants that must hold between inputs. Visits every partition, so it is meant for the
    /// end of a run, restarts and occasional checks.
    pub fn check_invariants(&self) {
        assert!(
            self.ready.is_empty() && self.offline.is_empty(),
            "ready fetches and offline replicas must be drained after each input"
        );
        self.fetchers.check_invariants();
        for (ix, partition) in self.table.iter() {
            partition.check_invariants(self.node_id);
            for (context, entry) in &partition.watchers {
                assert_eq!(
                    self.fetch_contexts.get(*context).entry(*entry).partition_ix,
                    Some(ix),
                    "a watching entry must refer back to its partition"
                );
            }
        }
    }
}
