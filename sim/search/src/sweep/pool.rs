//! Executes numbered runs in parallel and delivers their results in order.
//!
//! A worker that is far ahead of the slowest run waits, which bounds the buffer of undelivered results. The
//! outcome of a sweep depends only on the order of its runs, not on the degree of parallelism.

use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Condvar, Mutex, Once};
use std::time::Duration;

use sim::runner::stopwatch;
use wire::sorted::SortedMap;

/// Maximum distance by which a run may be ahead of the oldest undelivered one.
const MAX_AHEAD: u64 = 256;
/// Interval between checks for an interrupt and for the time budget.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The time after a signal in which further ones are ignored. It allows for a loaded machine, and is shorter than a
/// person waits to see whether Ctrl-C has worked.
const SIGNAL_BURST_SECONDS: f64 = 0.5;

/// The reason why a sweep ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StopReason {
    /// All runs were executed.
    Done,
    /// The consumer of the results asked to stop.
    Stopped,
    /// The time budget was spent.
    OutOfTime,
    /// Standard output was closed.
    OutputClosed,
    /// The user pressed Ctrl-C.
    Interrupted,
}

static STOP: AtomicBool = AtomicBool::new(false);

/// Wraps a signal handler so that signals in quick succession count as one. `timeout` sends SIGTERM both to its child
/// and to the child's process group, and wrappers such as `npm run` forward a Ctrl-C that their child has got too.
pub fn once_per_burst(handler: impl FnMut() + Send) -> impl FnMut() + Send {
    once_per_burst_on(stopwatch(), handler)
}

fn once_per_burst_on(seconds: impl Fn() -> f64, mut handler: impl FnMut()) -> impl FnMut() {
    // Only a signal that counts starts a burst, so a key that is held down gets through.
    let mut burst_end = 0.0;
    move || {
        let now = seconds();
        if now >= burst_end {
            burst_end = now + SIGNAL_BURST_SECONDS;
            handler();
        }
    }
}

/// Installs the Ctrl-C handler: the first signal requests a stop, and a later one exits the process.
pub fn install_interrupt_handler() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let on_interrupt = once_per_burst(|| {
            if STOP.swap(true, Ordering::SeqCst) {
                std::process::exit(130);
            }
        });
        // If the process already has a handler, it stays in place and sweeps cannot be interrupted.
        #[cfg(not(target_family = "wasm"))]
        let _ = ctrlc::set_handler(on_interrupt);
        #[cfg(target_family = "wasm")]
        let _ = on_interrupt;
    });
}

/// Returns true if Ctrl-C was pressed.
pub fn interrupted() -> bool {
    STOP.load(Ordering::SeqCst)
}

/// The state that the worker threads share.
#[derive(Default)]
struct Shared {
    next: AtomicU64,
    delivered: Mutex<u64>,
    progress: Condvar,
    stopped: AtomicBool,
}

impl Shared {
    /// Returns the number of the next run, and blocks while it is too far ahead.
    fn next_run(&self, count: u64, window: u64) -> Option<u64> {
        let number = self.next.fetch_add(1, Ordering::SeqCst);
        let mut delivered =
            self.delivered.lock().expect("no thread panics while holding the delivery counter");
        while number >= *delivered + window && !self.stopped.load(Ordering::SeqCst) {
            delivered =
                self.progress.wait(delivered).expect("no thread panics while holding the delivery counter");
        }
        (number < count && !self.stopped.load(Ordering::SeqCst)).then_some(number)
    }

    fn set_delivered(&self, count: u64) {
        *self.delivered.lock().expect("no thread panics while holding the delivery counter") = count;
        self.progress.notify_all();
    }

    fn stop(&self) {
        self.stopped.store(true, Ordering::SeqCst);
        self.progress.notify_all();
    }
}

/// Why [`run`] stopped before it had made all runs.
#[derive(Debug, thiserror::Error)]
pub enum PoolError<E> {
    /// The worker threads cannot be started.
    #[error("error: {0}")]
    Threads(rayon::ThreadPoolBuildError),
    /// A run cannot be made.
    #[error(transparent)]
    Run(E),
}

/// Builds a pool of `jobs` threads, or of one per core if it is 0. The number is capped so as not to exhaust
/// the system's threads.
pub fn threads(jobs: usize) -> Result<rayon::ThreadPool, rayon::ThreadPoolBuildError> {
    const MAX_THREADS: usize = 512;
    rayon::ThreadPoolBuilder::new().num_threads(jobs.min(MAX_THREADS)).build()
}

/// Executes `count` runs on `jobs` threads (0 means one per core) within `budget` seconds. `on_result`
/// receives the results in order; after Ctrl-C it also receives those that finished after a gap. Returns an
/// error if a world cannot be built.
pub fn run<T: Send + 'static, E: Send + 'static>(
    count: u64,
    execute: impl Fn(u64) -> Result<T, E> + Send + Sync + 'static,
    jobs: usize,
    budget: Option<f64>,
    on_result: impl FnMut(T) -> ControlFlow<()>,
) -> Result<StopReason, PoolError<E>> {
    run_in_window(MAX_AHEAD, count, execute, jobs, budget, on_result)
}

/// Like [`run`], but run N starts only after `on_result` has returned for run N - `window`, so that it can depend on it.
pub fn run_in_window<T: Send + 'static, E: Send + 'static>(
    window: u64,
    count: u64,
    execute: impl Fn(u64) -> Result<T, E> + Send + Sync + 'static,
    jobs: usize,
    budget: Option<f64>,
    mut on_result: impl FnMut(T) -> ControlFlow<()>,
) -> Result<StopReason, PoolError<E>> {
    install_interrupt_handler();
    let pool = threads(jobs).map_err(PoolError::Threads)?;
    let (shared, (send, finished)) = (Arc::new(Shared::default()), mpsc::channel());
    let worker_shared = shared.clone();
    // After Ctrl-C the threads are abandoned: their current runs are not awaited.
    pool.spawn_broadcast(move |_| {
        while let Some(number) = worker_shared.next_run(count, window) {
            if send.send((number, execute(number))).is_err() {
                return;
            }
        }
    });
    let elapsed = stopwatch();
    let (mut waiting, mut delivered, mut out_of_time) = (SortedMap::new(), 0, false);
    loop {
        match finished.recv_timeout(POLL_INTERVAL) {
            Ok((number, result)) => drop(waiting.insert(number, result)),
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => {
                for result in waiting.into_values().flatten() {
                    let _ = on_result(result);
                }
                return Ok(if out_of_time && delivered < count {
                    StopReason::OutOfTime
                } else {
                    StopReason::Done
                });
            }
        }
        while let Some(result) = waiting.remove(&delivered) {
            delivered += 1;
            let result = result.inspect_err(|_| shared.stop()).map_err(PoolError::Run)?;
            if on_result(result).is_break() {
                shared.stop();
                return Ok(StopReason::Stopped);
            }
        }
        shared.set_delivered(delivered);
        if interrupted() {
            shared.stop();
            for result in waiting.into_values().flatten() {
                let _ = on_result(result);
            }
            return Ok(StopReason::Interrupted);
        }
        if !out_of_time && budget.is_some_and(|budget| elapsed() >= budget) {
            out_of_time = true;
            shared.stop();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[test]
    fn signals_in_quick_succession_count_as_one() {
        let now = Cell::new(0.0);
        let mut counted = Vec::new();
        let mut on_signal = once_per_burst_on(|| now.get(), || counted.push(now.get()));
        for seconds in [0.0, 0.001, 0.3, 0.6, 0.601, 9.0] {
            now.set(seconds);
            on_signal();
        }
        drop(on_signal);
        assert_eq!(counted, [0.0, 0.6, 9.0]);
    }
}
