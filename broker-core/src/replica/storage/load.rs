//! Loads existing logs at startup: the first batch immediately, and the rest in later timer calls.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use wire::sans_io::{Instant, Now};
use wire::{Codecs, Uuid};

use super::super::ReplicaManager;
use super::{
    DirState, FutureLog, LOGS_PER_STEP, PendingDeletion, ShutdownStage, StoredSettings, SyncOwner,
    UnclaimedLog, emit_log_opened,
};
use crate::config::NodeConfig;
use crate::ctx::Ctx;
use crate::disk::Disk;
use crate::event::{Event, TopicPartition};
use crate::io::Outputs;
use crate::log::{Compaction, LoadState, Log, LogConfig, LogDir, LogError, PartitionDir, PartitionDirKind};

/// Names of partition directories in one log directory that have not been loaded yet.
#[derive(Clone, Debug)]
pub(in crate::replica) struct PendingLoad {
    dir: usize,
    names: Vec<String>,
}

/// Resources needed for loading. A node that is being opened has no [`Ctx`] yet.
pub(crate) struct Loader<'a> {
    pub config: &'a NodeConfig,
    pub now: Now,
    pub disk: &'a mut dyn Disk,
    pub codecs: &'a dyn Codecs,
    pub out: &'a mut Outputs,
}

impl ReplicaManager {
    /// Loads the first logs of the directories that could be opened.
    pub(in crate::replica) fn load(
        &mut self,
        dirs: &[LogDir],
        settings: StoredSettings,
        loader: &mut Loader<'_>,
    ) {
        self.storage.stored_settings = Some(Arc::new(settings));
        let mut budget = LOGS_PER_STEP;
        for path in &loader.config.log_dirs {
            let log_dir = dirs.iter().find(|d| d.path == *path).cloned();
            let id = log_dir.as_ref().and_then(LogDir::directory_id).unwrap_or(Uuid::ZERO);
            let dir_index = self.storage.dirs.len();
            let removed = log_dir.as_ref().and_then(|d| d.marker_removal);
            self.storage.dirs.push(DirState {
                path: path.clone(),
                id,
                log_dir,
                stage: ShutdownStage::Open,
                pending: 0,
                high_watermarks_stale: true,
                cleaner_offsets: Vec::new(),
                load_error: None,
            });
            if let Some(ticket) = removed {
                self.register_sync(dir_index, ticket, SyncOwner::Other);
            }
            if let Err(error) = self.load_dir(dir_index, &mut budget, loader) {
                self.on_load_error(dir_index, &error, loader.out);
            }
        }
        self.schedule_loading(loader.now.mono);
    }

    fn schedule_loading(&mut self, now: Instant) {
        self.storage.step_at = self.is_loading().then_some(now);
        if !self.is_loading() {
            self.storage.stored_settings = None;
        }
    }

    fn load_dir(
        &mut self,
        dir_index: usize,
        budget: &mut usize,
        loader: &mut Loader<'_>,
    ) -> Result<(), LogError> {
        let dir = &self.storage.dirs[dir_index];
        let Some(log_dir) = &dir.log_dir else {
            // The directory was already offline at startup.
            let dir = dir.path.clone();
            let reason = "the directory was unreadable at startup".into();
            loader.out.event(|| Event::LogDirOffline { dir, reason });
            return Ok(());
        };
        for text in log_dir.check_checkpoints()? {
            loader.out.event(|| Event::Warning { text });
        }
        let mut names = log_dir.names(loader.disk)?;
        let later = names.split_off(names.len().min(*budget));
        *budget -= names.len();
        if !later.is_empty() {
            self.storage.unloaded.push_back(PendingLoad { dir: dir_index, names: later });
        }
        self.load_logs(dir_index, &names, loader)
    }

    /// Returns true while logs remain to be loaded or recovered.
    pub fn is_loading(&self) -> bool {
        !self.storage.unloaded.is_empty() || self.storage.recovery.is_some()
    }

    /// Loads the next logs.
    pub(in crate::replica) fn load_next(&mut self, ctx: &mut Ctx<'_>) {
        if self.storage.recovery.take().is_some() {
            return self.schedule_loading(ctx.now.mono);
        }
        let Some(PendingLoad { dir, mut names }) = self.storage.unloaded.pop_front() else { return };
        let later = names.split_off(names.len().min(LOGS_PER_STEP));
        if !later.is_empty() {
            self.storage.unloaded.push_front(PendingLoad { dir, names: later });
        }
        let Ctx { config, now, disk, codecs, out, .. } = ctx;
        let mut loader = Loader { config, now: *now, disk: &mut **disk, codecs: *codecs, out };
        if let Err(error) = self.load_logs(dir, &names, &mut loader) {
            self.on_load_error(dir, &error, loader.out);
        }
        self.schedule_loading(loader.now.mono);
    }

    /// Takes a directory offline, along with all logs found in it.
    fn on_load_error(&mut self, dir_index: usize, error: &LogError, out: &mut Outputs) {
        let DirState { path, id, log_dir, load_error, .. } = &mut self.storage.dirs[dir_index];
        *load_error = Some(error.clone());
        *log_dir = None;
        self.storage.failed.push(*id);
        self.storage.unloaded.retain(|found| found.dir != dir_index);
        self.storage.unclaimed.retain(|_, loaded| loaded.dir != dir_index);
        out.event(|| Event::LogDirOffline { dir: path.clone(), reason: alloc::format!("{error}") });
    }

    fn load_logs(
        &mut self,
        dir_index: usize,
        names: &[String],
        loader: &mut Loader<'_>,
    ) -> Result<(), LogError> {
        // A failed sync may have taken the directory offline since it was listed.
        let Some(log_dir) = self.storage.dirs[dir_index].log_dir.clone() else { return Ok(()) };
        let settings =
            self.storage.stored_settings.clone().expect("stored settings are kept until loading finishes");
        // The names are sorted, so the partitions of a topic follow each other.
        let mut last: Option<(String, LogConfig)> = None;
        for found in log_dir.partitions(names, loader.disk)? {
            let possible = settings.may_be_compacted(&found);
            let compaction = Compaction { possible, ..log_dir.compaction(&found.topic, found.partition) };
            match found.kind {
                PartitionDirKind::Current => {
                    last.take_if(|(topic, _)| *topic != found.topic);
                    let (_, config) = last.get_or_insert_with(|| {
                        (found.topic.clone(), settings.log_config(loader.config, &found.topic))
                    });
                    self.load_log(dir_index, &log_dir, found, config.clone(), compaction, loader)?;
                }
                PartitionDirKind::Deleted => {
                    let delay = settings.default_log_config(loader.config).file_delete_delay_ms;
                    let due = loader.now.mono.plus_millis(delay.max(0) as u64);
                    self.schedule_deletion(dir_index, due, PendingDeletion::Path(found.path));
                }
                PartitionDirKind::Future => {
                    // A broker that stops before it has caught up marks the directory clean without opening this log.
                    let state =
                        LoadState { clean: false, ..log_dir.load_state(&found.topic, found.partition) };
                    self.storage.futures.push(FutureLog { dir: dir_index, found, state, compaction });
                }
                PartitionDirKind::Stray => {}
            }
        }
        Ok(())
    }

    fn load_log(
        &mut self,
        dir_index: usize,
        log_dir: &LogDir,
        found: PartitionDir,
        config: LogConfig,
        compaction: Compaction,
        loader: &mut Loader<'_>,
    ) -> Result<(), LogError> {
        let state = log_dir.load_state(&found.topic, found.partition);
        let (mut log, recovered) =
            Log::open_with(&found.path, config, state, compaction, loader.now, loader.disk, loader.codecs)?;
        log.set_cleaned_to(log_dir.cleaner_offset(&found.topic, found.partition));
        for ticket in log.take_tickets() {
            self.register_sync(dir_index, ticket, SyncOwner::Other);
        }
        let topic: Arc<str> = Arc::from(&*found.topic);
        if recovered.bytes_recovered > 0 {
            self.storage.recovered.push((dir_index, recovered.bytes_recovered));
        }
        if recovered.bytes_truncated > 0 {
            loader.out.event(|| Event::LogRecovered {
                partition: TopicPartition { topic: topic.clone(), partition: found.partition },
                bytes_truncated: recovered.bytes_truncated,
                log_end_offset: log.log_end_offset(),
            });
        }
        emit_log_opened(loader.out, &topic, found.topic_id, found.partition, &log);
        let loaded = UnclaimedLog { log, topic_id: found.topic_id, dir: dir_index };
        let mut key = (topic, found.partition, 0);
        while self.storage.unclaimed.contains_key(&key) {
            key.2 += 1;
        }
        self.storage.unclaimed.insert(key, loaded);
        Ok(())
    }
}
