//! Output of real nodes, on a thread of its own. A full pipe or a stopped terminal then neither stalls the nodes nor
//! keeps the process from ending.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Sender, channel};
use std::time::Duration;

use super::out;

/// Time that the last lines of a log get to be written before the process ends.
pub const LOG_TIMEOUT: Duration = Duration::from_millis(200);
/// Time that an error message gets.
pub const ERROR_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of log lines that wait to be written.
const MAX_QUEUED_LINES: usize = 10_000;

/// Writes text in the order in which it was given. No method but [`Printer::flush`] waits.
#[derive(Clone)]
pub struct Printer {
    jobs: Sender<Box<dyn FnOnce() + Send>>,
    queued: Arc<AtomicUsize>,
    dropped: Arc<AtomicUsize>,
}

impl Printer {
    pub fn start() -> Result<Printer, String> {
        let (jobs, queue) = channel::<Box<dyn FnOnce() + Send>>();
        let thread = std::thread::Builder::new().name("printer".into());
        thread
            .spawn(move || queue.iter().for_each(|job| job()))
            .map_err(|e| format!("cannot start a thread: {e}"))?;
        Ok(Printer { jobs, queued: Arc::default(), dropped: Arc::default() })
    }

    /// Passes text to `write`, a function of [`out`].
    pub fn print(&self, write: fn(&str), text: String) {
        self.queue(move || write(&text));
    }

    /// Like [`Printer::print`], but drops the line if too many are waiting. Dropped lines are counted in a warning.
    pub fn log(&self, write: fn(&str), line: String) {
        if self.queued.load(Ordering::Relaxed) >= MAX_QUEUED_LINES {
            self.dropped.fetch_add(1, Ordering::Relaxed);
            return;
        }
        self.queued.fetch_add(1, Ordering::Relaxed);
        let (queued, dropped) = (self.queued.clone(), self.dropped.swap(0, Ordering::Relaxed));
        self.queue(move || {
            if dropped > 0 {
                out::eprintln(&format!(
                    "warning: {dropped} lines were dropped, because the output was not read"
                ));
            }
            write(&line);
            queued.fetch_sub(1, Ordering::Relaxed);
        });
    }

    /// Waits until everything is written, or the timeout expires.
    pub fn flush(&self, timeout: Duration) {
        let (written, done) = channel::<()>();
        self.queue(move || drop(written));
        done.recv_timeout(timeout).ok();
    }

    fn queue(&self, job: impl FnOnce() + Send + 'static) {
        // The thread ends only after the last sender.
        self.jobs.send(Box::new(job)).ok();
    }
}
