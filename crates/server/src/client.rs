//! Runs a client or a `kafka-*` command on real sockets, with the loop of `client::io`.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, SyncSender, channel, sync_channel};

pub use client::Process;
pub use client::command::names;
use client::command::{CommandProcess, CommandSpec};
use client::event::ClientEvent;
pub use client::io::Input;
use client::io::{Output, Outputs};
use codecs::StdCodecs;
use mio::Waker;
use rand_core::SeedableRng;
use wire::Codecs;
use wire::drive::{Instant, Now};

use crate::clock::Clock;
use crate::net::{Limits, News};
use crate::network::Network;
use crate::seed;
use crate::wired::Wired;

/// Output of a running client.
#[derive(Clone, Debug)]
pub enum Told {
    /// Text for standard output.
    Stdout(String),
    /// Text for standard error.
    Stderr(String),
    /// Emitted only if events were requested.
    Event(ClientEvent),
}

/// A client state machine that a [`ClientDriver`] can run.
pub trait Machine {
    /// Handles one input, as described in `client::io`.
    fn handle(&mut self, now: Now, input: Input, codecs: &dyn Codecs, out: &mut Outputs);
    /// Returns the time at which the client needs [`Input::Timer`].
    fn deadline(&self) -> Option<Instant>;
    /// Returns true if the client can accept more from [`ClientHandle::feed`] now.
    fn takes_input(&self) -> bool {
        true
    }
}

impl Machine for Process {
    fn handle(&mut self, now: Now, input: Input, codecs: &dyn Codecs, out: &mut Outputs) {
        Process::handle(self, now, input, codecs, out);
    }

    fn deadline(&self) -> Option<Instant> {
        Process::deadline(self)
    }

    fn takes_input(&self) -> bool {
        Process::takes_input(self)
    }
}

/// A message from another thread.
enum Asked {
    Input(Input),
    Kill,
    Pause,
    Resume,
}

/// Maximum number of queued chunks of standard input.
const FED: usize = 8;
/// Exit status of a killed client: 128 + SIGKILL.
const KILLED: i32 = 137;

/// Event loop that runs one client.
pub struct Stage {
    net: Wired,
    clock: Clock,
    asked: Receiver<Asked>,
    /// Messages received while the client was paused.
    later: VecDeque<Asked>,
    fed: Receiver<Input>,
    outside: Outside,
}

/// Handle through which other threads send standard input and signals to a client.
#[derive(Clone)]
pub struct Outside {
    asked: Sender<Asked>,
    feed: SyncSender<Input>,
    waker: Arc<Waker>,
}

impl Outside {
    /// Sends an input. Returns false if the client has exited.
    pub fn tell(&self, input: Input) -> bool {
        self.ask(Asked::Input(input))
    }

    /// Sends standard input or its end, blocking while the queue is full. Returns false if the client has
    /// exited.
    pub fn feed(&self, input: Input) -> bool {
        self.feed.send(input).is_ok() && self.waker.wake().is_ok()
    }

    /// Terminates the client like kill -9.
    pub fn kill(&self) -> bool {
        self.ask(Asked::Kill)
    }

    /// Pauses the client like SIGSTOP, or resumes it.
    pub fn pause(&self, paused: bool) -> bool {
        self.ask(if paused { Asked::Pause } else { Asked::Resume })
    }

    fn ask(&self, asked: Asked) -> bool {
        self.asked.send(asked).is_ok() && self.waker.wake().is_ok()
    }
}

impl Stage {
    /// Creates a driver for a standalone client.
    pub fn new() -> io::Result<Stage> {
        Stage::within("client".into(), Clock::default(), Arc::default())
    }

    /// Creates a driver for a named client in the network of a cluster.
    pub fn within(name: Arc<str>, clock: Clock, network: Arc<Network>) -> io::Result<Stage> {
        // A client accepts responses of any size.
        let limits = Limits { memory: usize::MAX, ..Limits::default() };
        let net = Wired::new(name, network, clock, limits)?;
        let (tell, asked) = channel();
        let (feed, fed) = sync_channel(FED);
        let outside = Outside { asked: tell, feed, waker: net.sockets.waker() };
        Ok(Stage { net, clock, asked, later: VecDeque::new(), fed, outside })
    }

    /// Returns a handle for other threads.
    pub fn outside(&self) -> Outside {
        self.outside.clone()
    }

    /// Runs a client until it exits, and returns its exit status.
    pub fn run(
        mut self,
        mut client: impl Machine,
        events: bool,
        tell: &mut dyn FnMut(Told),
    ) -> io::Result<i32> {
        let mut out = Outputs::new(0);
        out.events_wanted = events;
        let mut next = Some(Input::Start);
        loop {
            if next.is_none() {
                match self.next_asked() {
                    Some(Asked::Kill) => return Ok(KILLED),
                    Some(Asked::Input(input)) => next = Some(input),
                    _ => {}
                }
            }
            if next.is_none() {
                next = self.next();
            }
            // Handle responses before standard input, since they free buffer space.
            if next.is_none() && client.takes_input() {
                next = self.fed.try_recv().ok();
            }
            if let Some(input) = next.take() {
                client.handle(self.clock.now(), input, &StdCodecs, &mut out);
                if let Some(code) = self.carry_out(&mut out, tell) {
                    return Ok(code);
                }
                continue;
            }
            let deadline = client.deadline();
            if deadline.is_some_and(|at| at <= self.clock.mono()) {
                next = Some(Input::Timer);
                continue;
            }
            self.net.wait(deadline.map(|at| self.clock.until(at)), &mut || out.next_conn())?;
        }
    }

    /// Returns the next message from another thread. While the client is paused, blocks until it is killed or
    /// resumed.
    fn next_asked(&mut self) -> Option<Asked> {
        if self.later.is_empty() {
            match self.asked.try_recv().ok()? {
                Asked::Pause => {}
                asked => return Some(asked),
            }
            loop {
                match self.asked.recv().ok()? {
                    Asked::Pause => {}
                    Asked::Resume => break,
                    Asked::Kill => return Some(Asked::Kill),
                    input => self.later.push_back(input),
                }
            }
        }
        self.later.pop_front()
    }

    fn next(&mut self) -> Option<Input> {
        loop {
            return Some(match self.net.next()? {
                News::Connected(conn) => Input::Connected { conn },
                News::ConnectFailed(conn, why) => Input::ConnectFailed { conn, why },
                News::Frame(conn, frame) => Input::Frame { conn, frame },
                News::Closed(conn, why) => Input::Closed { conn, why },
                News::Oversized(conn, _) => {
                    // A peer that sends such a size is not a broker.
                    self.net.close(conn, "it announced an invalid frame size");
                    Input::Closed { conn, why: wire::drive::ConnError::Reset }
                }
                News::Sent(..) | News::Note(_) | News::Accepted { .. } => continue,
            });
        }
    }

    /// Executes the client's outputs. Returns the exit status if it has exited.
    fn carry_out(&mut self, out: &mut Outputs, tell: &mut dyn FnMut(Told)) -> Option<i32> {
        let mut ended = None;
        for output in out.items.drain(..) {
            match output {
                Output::Send { conn, frame } => self.net.send(conn, frame),
                Output::Connect { conn, to } => self.net.connect(conn, to),
                Output::Close { conn } => self.net.close(conn, ""),
                Output::Stdout(text) => tell(Told::Stdout(text)),
                Output::Stderr(text) => tell(Told::Stderr(text)),
                Output::Event(event) => tell(Told::Event(event)),
                Output::Exit { code } => ended = Some(code),
            }
        }
        self.net.sockets.flush();
        ended
    }
}

/// Builds a `kafka-*` command, loading the files that its arguments name.
pub fn command(words: Vec<String>) -> Process {
    let mut spec = CommandSpec { words, ..CommandSpec::default() };
    for word in &spec.words {
        // `--command-config client.properties`, and also `--command-config=client.properties`.
        for path in [Some(word.as_str()), word.split_once('=').map(|(_, value)| value)].into_iter().flatten()
        {
            if let Ok(bytes) = std::fs::read(path) {
                spec.files.insert(path.to_owned(), bytes.into());
            }
        }
    }
    spec.resolve(crate::net::resolves);
    Process::Command(Box::new(CommandProcess::new(spec, client::Rng::from_seed(seed()))))
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use wire::drive::Nanos;

    use super::*;

    /// A client that accepts no standard input at first, and later all of it.
    struct Late {
        begins_at: Option<Instant>,
        /// Number of chunks fed so far.
        fed: Arc<AtomicUsize>,
        taken: usize,
    }

    impl Machine for Late {
        fn handle(&mut self, now: Now, input: Input, _: &dyn Codecs, out: &mut Outputs) {
            match input {
                Input::Start => self.begins_at = Some(now.mono + Nanos::from_millis(300)),
                Input::Timer => {
                    self.begins_at = None;
                    assert!(self.fed.load(Ordering::SeqCst) <= FED, "more than that waits in memory");
                }
                Input::Stdin { .. } => self.taken += 1,
                Input::StdinClosed => out.items.push(Output::Exit { code: self.taken as i32 }),
                _ => {}
            }
        }

        fn deadline(&self) -> Option<Instant> {
            self.begins_at
        }

        fn takes_input(&self) -> bool {
            self.begins_at.is_none()
        }
    }

    #[test]
    fn standard_input_waits_outside_until_there_is_use_for_it() {
        let stage = Stage::new().unwrap();
        let (outside, fed) = (stage.outside(), Arc::new(AtomicUsize::new(0)));
        let client = Late { begins_at: None, fed: fed.clone(), taken: 0 };
        let feeder = std::thread::spawn(move || {
            for _ in 0..100 {
                assert!(outside.feed(Input::Stdin { bytes: "a line\n".into() }));
                fed.fetch_add(1, Ordering::SeqCst);
            }
            outside.feed(Input::StdinClosed)
        });
        assert_eq!(stage.run(client, false, &mut |_| {}).unwrap(), 100);
        assert!(feeder.join().unwrap());
    }

    #[test]
    fn a_console_producer_reads_no_further_than_it_sends() {
        let words = ["kafka-console-producer", "--bootstrap-server", "localhost:9092", "--topic", "t"];
        let mut client = command(words.map(str::to_owned).into());
        // Its outputs are not executed, so it never receives the topic's metadata.
        let (now, mut out) = (Clock::default().now(), Outputs::new(0));
        client.handle(now, Input::Start, &StdCodecs, &mut out);
        assert!(client.takes_input());
        client.handle(now, Input::Stdin { bytes: "one\ntwo\n".into() }, &StdCodecs, &mut out);
        assert!(!client.takes_input(), "the second line waits for the first");
    }
}
