//! Keeps one student's task from holding up a class.
//!
//! The marker's own limits count events and traffic. A tool can compute for hours with little of either, for example
//! by making records that are too large to be sent.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

/// Returns the result of `mark`, unless it panics or takes too long. A thread cannot be cancelled, so one that is
/// late runs on until the process exits.
pub fn with_timeout<T: Send + 'static>(
    timeout: Duration,
    mark: impl FnOnce() -> Result<T, String> + Send + 'static,
) -> Result<T, String> {
    let (sender, receiver) = mpsc::channel();
    let thread = std::thread::Builder::new().name("marker".to_owned());
    thread
        .spawn(move || sender.send(mark()).ok())
        .map_err(|error| format!("cannot start a thread: {error}"))?;

    receiver.recv_timeout(timeout).map_err(|error| match error {
        RecvTimeoutError::Timeout => format!("the replay did not end within {} seconds", timeout.as_secs()),
        RecvTimeoutError::Disconnected => {
            "the simulator stopped on an assertion, which is a bug of Highwater".to_owned()
        }
    })?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replay_that_hangs_or_panics_becomes_an_error() {
        let (_sender, silent) = mpsc::channel::<()>();
        let hung = with_timeout(Duration::ZERO, move || Ok(silent.recv()));
        assert!(hung.unwrap_err().contains("did not end"));

        let panicked = with_timeout::<()>(Duration::from_secs(60), || panic!("on purpose"));
        assert!(panicked.unwrap_err().contains("assertion"));
    }
}
