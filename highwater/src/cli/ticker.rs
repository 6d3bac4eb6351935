//! Progress for a log, in which nobody sees a progress bar.

use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::time::Duration;

use indicatif::ProgressBar;

use super::out;

/// Often enough to show that a CI job is alive, and rarely enough for its log.
pub const PRINT_INTERVAL: Duration = Duration::from_secs(30);

/// Prints something now and then, until it is dropped.
pub struct Ticker {
    _stop: Sender<()>,
}

impl Ticker {
    /// Prints the state of a hidden bar. `describe` gets the bar's position and its length.
    pub fn start(bar: ProgressBar, describe: impl Fn(u64, u64) -> String + Send + 'static) -> Ticker {
        Ticker::every(PRINT_INTERVAL, move || {
            let state = describe(bar.position(), bar.length().unwrap_or(0));
            out::eprintln(&format!("after {} s: {state}", bar.elapsed().as_secs()));
        })
    }

    pub fn every(interval: Duration, mut tick: impl FnMut() + Send + 'static) -> Ticker {
        let (sender, receiver) = mpsc::channel();
        #[expect(clippy::disallowed_methods, reason = "the thread only prints, and no run depends on it")]
        std::thread::spawn(move || {
            while receiver.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
                tick();
            }
        });
        Ticker { _stop: sender }
    }
}
