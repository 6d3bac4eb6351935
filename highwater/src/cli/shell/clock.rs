//! `pace`: virtual time that runs like a clock while somebody types. Only how much time passes depends on a real clock;
//! what happens in it does not, and a saved session has it as a wait.

use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Duration;

use reports::plain;
use rustyline::ExternalPrinter;
use shell::Shell;

use super::{columns, held};

/// How often time passes.
const TICK: Duration = Duration::from_millis(100);
/// If the simulator cannot keep up, no more than so many seconds count at once.
const MOST: f64 = 0.25;

/// Runs until it is dropped.
pub struct Clock {
    ends: Option<Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

#[expect(
    clippy::disallowed_methods,
    reason = "somebody types on one thread while time passes on another; each tick is a wait in the session"
)]
/// Starts a clock for a session. What happens is printed above the line that is being typed.
pub fn start(shell: Arc<Mutex<Shell>>, mut printer: impl ExternalPrinter + Send + 'static) -> Clock {
    let (ends, ended) = mpsc::channel();
    let passed = sim::runner::stopwatch();
    let thread = std::thread::spawn(move || {
        let mut told = 0.0;
        loop {
            let last = ended.recv_timeout(TICK) != Err(RecvTimeoutError::Timeout);
            let now = passed();
            let text = held(&shell).tick(((now - told).min(MOST) * 1e9) as u64).text;
            told = now;
            if !text.is_empty() && printer.print(plain::shown(&columns(&text)).into_owned()).is_err() {
                return;
            }
            if last {
                return;
            }
        }
    });
    Clock { ends: Some(ends), thread: Some(thread) }
}

impl Drop for Clock {
    fn drop(&mut self) {
        drop(self.ends.take());
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}
