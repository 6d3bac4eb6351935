//! Executes numbered runs in parallel and delivers their results in order.
//!
//! A worker that is far ahead of the slowest run waits, which bounds the buffer of undelivered results. The
//! outcome of a sweep depends only on the order of its runs, not on the degree of parallelism.

use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Condvar, Mutex, Once};
use std::time::Duration;

use wire::sorted::SortedMap;

use crate::runner::stopwatch;

/// Maximum distance by which a run may be ahead of the oldest undelivered one.
const AHEAD: u64 = 256;
/// Interval between checks for an interrupt and for the time budget.
const LOOK: Duration = Duration::from_millis(50);

/// The reason why a sweep ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ended {
    /// All runs were executed.
    Done,
    /// The consumer of the results asked to stop.
    Enough,
    /// The time budget was spent.
    OutOfTime,
    /// Standard output was closed.
    Unread,
    /// The user pressed Ctrl-C.
    Interrupted,
}

static STOP: AtomicBool = AtomicBool::new(false);

/// Installs the Ctrl-C handler: the first signal requests a stop, and a second one exits the process.
pub fn listen() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let heard = || {
            if STOP.swap(true, Ordering::SeqCst) {
                std::process::exit(130);
            }
        };
        // If the process already has a handler, it stays in place and sweeps cannot be interrupted.
        #[cfg(not(target_family = "wasm"))]
        let _ = ctrlc::set_handler(heard);
        #[cfg(target_family = "wasm")]
        let _ = heard;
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
    handed: Mutex<u64>,
    moved: Condvar,
    enough: AtomicBool,
}

impl Shared {
    /// Returns the number of the next run, and blocks while it is too far ahead.
    fn take(&self, all: u64) -> Option<u64> {
        let number = self.next.fetch_add(1, Ordering::SeqCst);
        let mut handed = self.handed.lock().expect("no thread panics while holding the delivery counter");
        while number >= *handed + AHEAD && !self.enough.load(Ordering::SeqCst) {
            handed = self.moved.wait(handed).expect("no thread panics while holding the delivery counter");
        }
        (number < all && !self.enough.load(Ordering::SeqCst)).then_some(number)
    }

    fn handed(&self, count: u64) {
        *self.handed.lock().expect("no thread panics while holding the delivery counter") = count;
        self.moved.notify_all();
    }

    fn enough(&self) {
        self.enough.store(true, Ordering::SeqCst);
        self.moved.notify_all();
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
    const MOST: usize = 512;
    rayon::ThreadPoolBuilder::new().num_threads(jobs.min(MOST)).build()
}

/// Executes `count` runs on `jobs` threads (0 means one per core) within `budget` seconds. `on_result`
/// receives the results in order; after Ctrl-C it also receives those that finished after a gap. Returns an
/// error if a world cannot be built.
pub fn run<T: Send + 'static, E: Send + 'static>(
    count: u64,
    make: impl Fn(u64) -> Result<T, E> + Send + Sync + 'static,
    jobs: usize,
    budget: Option<f64>,
    mut each: impl FnMut(T) -> ControlFlow<()>,
) -> Result<Ended, PoolError<E>> {
    listen();
    let pool = threads(jobs).map_err(PoolError::Threads)?;
    let (shared, (send, finished)) = (Arc::new(Shared::default()), mpsc::channel());
    let theirs = shared.clone();
    // After Ctrl-C the threads are abandoned: their current runs are not awaited.
    pool.spawn_broadcast(move |_| {
        while let Some(number) = theirs.take(count) {
            if send.send((number, make(number))).is_err() {
                return;
            }
        }
    });
    let taken = stopwatch();
    let (mut waiting, mut handed, mut late) = (SortedMap::new(), 0, false);
    loop {
        match finished.recv_timeout(LOOK) {
            Ok((number, line)) => drop(waiting.insert(number, line)),
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => {
                for line in waiting.into_values().flatten() {
                    let _ = each(line);
                }
                return Ok(if late && handed < count { Ended::OutOfTime } else { Ended::Done });
            }
        }
        while let Some(line) = waiting.remove(&handed) {
            handed += 1;
            let line = line.inspect_err(|_| shared.enough()).map_err(PoolError::Run)?;
            if each(line).is_break() {
                shared.enough();
                return Ok(Ended::Enough);
            }
        }
        shared.handed(handed);
        if interrupted() {
            shared.enough();
            for line in waiting.into_values().flatten() {
                let _ = each(line);
            }
            return Ok(Ended::Interrupted);
        }
        if !late && budget.is_some_and(|budget| taken() >= budget) {
            late = true;
            shared.enough();
        }
    }
}
