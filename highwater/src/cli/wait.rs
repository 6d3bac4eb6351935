//! Waits for a run: a long one shows that it lives, and ^C ends it where it is, with what it has.

use std::io::IsTerminal;
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use indicatif::{ProgressBar, ProgressDrawTarget};
use sim::runner::{handle::Handle, stopwatch};
use sim::sweep::pool;

/// How often it is looked whether somebody wants to stop.
const LOOK: Duration = Duration::from_millis(50);
/// A run that takes longer than this, in seconds, shows how far it is.
const PATIENCE: f64 = 1.0;

/// Makes a run, and gives what came of it.
pub fn for_run<T: Send>(handle: &Arc<Handle>, quiet: bool, make: impl FnOnce() -> T + Send) -> T {
    pool::listen();
    let shown = std::io::stderr().is_terminal() && !quiet;
    let target = if shown { ProgressDrawTarget::stderr() } else { ProgressDrawTarget::hidden() };
    let (bar, taken) = (ProgressBar::with_draw_target(None, target), stopwatch());
    let (send, done) = mpsc::channel();
    std::thread::scope(|scope| {
        scope.spawn(move || {
            // Whoever waits is there until it has come.
            let _ = send.send(make());
        });
        loop {
            match done.recv_timeout(LOOK) {
                Ok(outcome) => {
                    bar.finish_and_clear();
                    return outcome;
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => unreachable!("a run gives something, or is a crash"),
            }
            if pool::interrupted() {
                handle.stop();
            }
            if taken() > PATIENCE {
                bar.set_style(indicatif::ProgressStyle::with_template("{msg}").expect("a valid template"));
                bar.set_message(format!(
                    "{:.0} virtual seconds so far; ^C ends the run and prints what it has",
                    handle.seconds()
                ));
            }
        }
    })
}
