//! Turns a program's standard output and standard error into one event for each line.
//!
//! Both are terminals, as in the simulator. On a pipe most runtimes buffer their output, and a kill would lose lines that
//! the program has printed.

use std::io;
use std::process::Command;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use mio::{Events, Poll, Token};
use os::pty::Pty;
use programs::observer::program_health::{MAX_OUTPUT_BYTES, MAX_OUTPUT_LINES};
use world::program::LineBuffer;
use world::{ProcId, SimEventKind};

use crate::inbox::EventSender;
use crate::lock;

/// The most bytes of a stream that one [`Capture::drain`] reads. It is more than a terminal buffers.
const MAX_DRAIN_BYTES: usize = 256 << 10;
/// The interval at which the reading thread checks whether it is still needed.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The output of one incarnation.
pub(crate) struct Capture {
    proc: ProcId,
    events: EventSender,
    /// `None` once the incarnation has ended.
    streams: Mutex<Option<[Stream; 2]>>,
}

struct Stream {
    pty: Pty,
    event: fn(String) -> SimEventKind,
    buffer: LineBuffer,
    lines: u64,
    bytes: u64,
}

impl Capture {
    /// Redirects a command's output, and starts a thread that reads it for as long as the result exists.
    pub(super) fn attach(
        command: &mut Command,
        proc: ProcId,
        events: EventSender,
    ) -> io::Result<Arc<Capture>> {
        let streams = [Stream::open(SimEventKind::Stdout)?, Stream::open(SimEventKind::Stderr)?];
        command.stdout(streams[0].pty.writer()?).stderr(streams[1].pty.writer()?);
        let poll = Poll::new()?;
        for stream in &streams {
            stream.pty.register(poll.registry(), Token(0))?;
        }
        let capture = Arc::new(Capture { proc, events, streams: Mutex::new(Some(streams)) });
        let weak = Arc::downgrade(&capture);
        std::thread::Builder::new().name("program output".into()).spawn(move || read_output(poll, &weak))?;
        Ok(capture)
    }

    /// Emits all lines that the program has printed so far. Returns true if more has arrived meanwhile.
    pub(crate) fn drain(&self) -> bool {
        let mut has_more = false;
        for stream in lock(&self.streams).iter_mut().flatten() {
            has_more |= stream.read(&mut |event| self.events.send(self.proc, event));
        }
        has_more
    }

    /// Emits the rest of the output of a program that has ended, with its incomplete lines. No event follows.
    pub(super) fn finish(&self) {
        let mut streams = lock(&self.streams);
        for mut stream in streams.take().into_iter().flatten() {
            stream.read(&mut |event| self.events.send(self.proc, event));
            if let Some(line) = stream.buffer.finish() {
                self.events.send(self.proc, (stream.event)(line));
            }
        }
    }
}

fn read_output(mut poll: Poll, capture: &Weak<Capture>) {
    let mut events = Events::with_capacity(2);
    while let Some(has_more) = capture.upgrade().map(|capture| capture.drain()) {
        let result = poll.poll(&mut events, Some(if has_more { Duration::ZERO } else { POLL_INTERVAL }));
        if result.is_err_and(|error| error.kind() != io::ErrorKind::Interrupted) {
            std::thread::sleep(POLL_INTERVAL);
        }
    }
}

impl Stream {
    fn open(event: fn(String) -> SimEventKind) -> io::Result<Stream> {
        let pty = Pty::open()
            .map_err(|error| io::Error::other(format!("cannot open a terminal for its output: {error}")))?;
        Ok(Stream { pty, event, buffer: LineBuffer::default(), lines: 0, bytes: 0 })
    }

    /// Returns true if it stopped at [`MAX_DRAIN_BYTES`].
    fn read(&mut self, emit: &mut dyn FnMut(SimEventKind)) -> bool {
        let (mut chunk, mut total) = ([0; 4096], 0);
        // Beyond these limits the runner ends the run. Until it does, the program blocks instead of filling the queue.
        while self.lines <= MAX_OUTPUT_LINES && self.bytes <= MAX_OUTPUT_BYTES {
            if total >= MAX_DRAIN_BYTES {
                return true;
            }
            let length = match self.pty.read(&mut chunk) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Ok(0) | Err(_) => break,
                Ok(length) => length,
            };
            total += length;
            for line in self.buffer.push(&chunk[..length]) {
                (self.lines, self.bytes) = (self.lines + 1, self.bytes + line.len() as u64);
                emit((self.event)(line));
            }
        }
        false
    }
}
