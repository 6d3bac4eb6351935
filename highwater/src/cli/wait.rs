//! Waits for a run, showing progress if it is long. ^C stops the run and keeps its results so far.

use std::io::IsTerminal;
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use indicatif::{ProgressBar, ProgressDrawTarget};
use sim::runner::{handle::Handle, stopwatch};
use sim::sweep::pool;

/// Interval at which ^C is checked.
const LOOK: Duration = Duration::from_millis(50);
/// Progress is shown after this many seconds.
const PATIENCE: f64 = 1.0;

/// Executes a run on another thread and returns its result.
pub fn for_run<T: Send>(handle: &Arc<Handle>, quiet: bool, make: impl FnOnce() -> T + Send) -> T {
    pool::listen();
    let shown = std::io::stderr().is_terminal() && !quiet;
    let target = if shown { ProgressDrawTarget::stderr() } else { ProgressDrawTarget::hidden() };
    let (bar, taken) = (ProgressBar::with_draw_target(None, target), stopwatch());
    let (send, done) = mpsc::channel();
    std::thread::scope(|scope| {
        scope.spawn(move || {
            // The receiver lives until the result has arrived.
            let _ = send.send(make());
        });
        loop {
            match done.recv_timeout(LOOK) {
                Ok(outcome) => {
                    bar.finish_and_clear();
                    return outcome;
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => unreachable!("the run's thread always sends a result, since crashes are returned as errors"),
            }
            if pool::interrupted() {
                handle.stop();
            }
            if taken() > PATIENCE {
                bar.set_style(indicatif::ProgressStyle::with_template("{msg}").expect("the progress template is valid"));
                bar.set_message(format!(
                    "{:.0} virtual seconds so far; ^C stops the run and prints the results so far",
                    handle.seconds()
                ));
            }
        }
    })
}
