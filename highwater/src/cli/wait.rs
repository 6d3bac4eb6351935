//! Waits for a run, showing progress if it is long. ^C stops the run and keeps its results so far.

use std::io::IsTerminal;
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use indicatif::{ProgressBar, ProgressDrawTarget};
use search::sweep::pool;
use sim::runner::{handle::Handle, stopwatch};

/// Interval at which ^C is checked.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Progress is shown after this many seconds.
const PROGRESS_DELAY_SECONDS: f64 = 1.0;

/// Executes a run on another thread and returns its result.
pub fn for_run<T: Send>(handle: &Arc<Handle>, quiet: bool, run: impl FnOnce() -> T + Send) -> T {
    pool::install_interrupt_handler();
    let show_progress = std::io::stderr().is_terminal() && !quiet;
    let target = if show_progress { ProgressDrawTarget::stderr() } else { ProgressDrawTarget::hidden() };
    let (bar, elapsed) = (ProgressBar::with_draw_target(None, target), stopwatch());
    let (sender, receiver) = mpsc::channel();
    std::thread::scope(|scope| {
        scope.spawn(move || {
            // The receiver lives until the result has arrived.
            let _ = sender.send(run());
        });
        loop {
            match receiver.recv_timeout(POLL_INTERVAL) {
                Ok(outcome) => {
                    bar.finish_and_clear();
                    return outcome;
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => unreachable!(
                    "the run's thread always sends a result, since crashes are returned as errors"
                ),
            }
            if pool::interrupted() {
                handle.stop();
            }
            if elapsed() > PROGRESS_DELAY_SECONDS {
                bar.set_style(
                    indicatif::ProgressStyle::with_template("{msg}").expect("the progress template is valid"),
                );
                bar.set_message(progress(handle));
            }
        }
    })
}

fn progress(handle: &Handle) -> String {
    let seconds = handle.seconds();
    match handle.trial() {
        0 => format!("{seconds:.0} virtual seconds so far; ^C stops the run and prints the results so far"),
        trial => format!(
            "looking for causes and remedies: trial {trial}, at {seconds:.0} s; ^C prints the verdict"
        ),
    }
}
