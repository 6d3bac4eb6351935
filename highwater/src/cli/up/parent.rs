//! Detects the end of whoever started this process.

use std::io;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Calls `ended` when the parent process has ended.
pub fn on_exit(ended: impl FnOnce() + Send + 'static) -> io::Result<()> {
    let parent = os::process::Parent::find()?;
    spawn("parent", move || {
        parent.wait();
        ended();
    })
}

/// Discards standard input, and calls `closed` at its end.
pub fn on_stdin_close(closed: impl FnOnce() + Send + 'static) -> io::Result<()> {
    spawn("stdin", move || {
        let discard = || io::copy(&mut io::stdin(), &mut io::sink());
        // Some runtimes hand their children a non-blocking pipe.
        while discard().is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock) {
            std::thread::park_timeout(POLL_INTERVAL);
        }
        closed();
    })
}

/// Starts a thread that nothing waits for.
pub fn spawn(name: &str, run: impl FnOnce() + Send + 'static) -> io::Result<()> {
    std::thread::Builder::new().name(name.to_owned()).spawn(run).map(drop)
}
