//! The time that log recovery takes after an unclean shutdown.
//!
//! Logs are recovered when they are loaded, and on a real disk that has taken its time. A simulated disk reads at once
//! and says how long it should have taken. The broker then waits where Kafka's `LogManager.loadLogs` runs: it
//! registers and sends heartbeats, but does not ask to be unfenced.

use alloc::vec;
use wire::sans_io::{Instant, Nanos};

use super::super::ReplicaManager;
use crate::config::Dynamic;
use crate::ctx::Ctx;
use crate::event::Event;
use crate::metadata::MetadataImage;

/// A log recovery in progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogRecovery {
    /// Number of logs with records above their recovery point.
    pub logs: u32,
    /// Size of the segments that are read.
    pub bytes: u64,
    pub until: Instant,
}

impl ReplicaManager {
    /// Returns the recovery for which the broker waits.
    pub fn recovery(&self) -> Option<LogRecovery> {
        self.storage.recovery
    }

    /// Starts to wait for the recovery of the loaded logs. Returns false if there is nothing to wait for.
    pub(crate) fn start_recovery(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage) -> bool {
        let recovered = core::mem::take(&mut self.storage.recovered);
        if recovered.is_empty() {
            return false;
        }
        let dynamic = Dynamic::for_broker(&image.configs, self.node_id);
        let threads = ctx.config.node_number(dynamic, "num.recovery.threads.per.data.dir");
        let threads = usize::try_from(threads).unwrap_or(1).clamp(1, recovered.len());
        let sizes = |dir| recovered.iter().filter(move |(of, _)| *of == dir).map(|(_, bytes)| *bytes);
        let longest = (0..self.dir_count()).map(|dir| busiest_thread(sizes(dir), threads)).max();
        let time = ctx.disk.recovery_time(longest.unwrap_or(0));
        if time == Nanos::ZERO {
            return false;
        }
        let (logs, bytes) = (recovered.len() as u32, recovered.iter().map(|(_, bytes)| bytes).sum());
        let until = ctx.now.mono + time;
        (self.storage.recovery, self.storage.step_at) =
            (Some(LogRecovery { logs, bytes, until }), Some(until));
        ctx.event(|| Event::RecoveryStarted { logs, bytes, duration_ms: time.as_millis() });
        true
    }
}

/// Returns the most bytes that one thread reads, if each log goes to the thread that is free first.
fn busiest_thread(logs: impl Iterator<Item = u64>, threads: usize) -> u64 {
    let mut read = vec![0; threads];
    for bytes in logs {
        *read.iter_mut().min().expect("there is at least one thread") += bytes;
    }
    read.into_iter().max().unwrap_or(0)
}
