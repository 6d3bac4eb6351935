//! Captures the frames of a run for a film: when each was sent and received, and which frame caused it.
//!
//! A process sends frames only after it has handled an input. The frame that it handled last is therefore the
//! cause of its next frames and events. Outputs that follow a timer, a disk completion or a verb have no
//! cause.

use std::collections::VecDeque;

use wire::Rope;

use super::net::EndRef;
use super::time::SimTime;

/// A captured frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Flight {
    /// Time at which the frame left its sender.
    pub sent: SimTime,
    /// Time at which the receiver took the frame, or `None` if it never did.
    pub taken: Option<SimTime>,
    pub from: u32,
    pub to: u32,
    /// API key of the request, or of the request that this responds to; -1 if unknown.
    pub api: i16,
    pub answers: bool,
    /// Size, including the size prefix.
    pub bytes: u32,
    /// Index of the frame that the sender had handled last.
    pub cause: Option<u32>,
    /// Unique id of the connection.
    pub connection: u64,
    /// Destination port of the connection.
    pub port: u16,
}

/// The frames in flight to one end of a connection, and that end's outstanding requests.
#[derive(Clone, Debug, Default)]
struct Way {
    generation: u32,
    flying: VecDeque<u32>,
    /// Correlation id and API key of each request that has no response yet.
    asked: VecDeque<(i32, i16)>,
}

/// The frames of a run, in the order in which they were sent.
#[derive(Clone, Debug, Default)]
pub struct Tape {
    frames: Vec<Flight>,
    /// Indexed by receiving end.
    ways: Vec<Way>,
    /// Index of the frame that each process handled last.
    handled: Vec<Option<u32>>,
    /// Bytes of each frame, if they are captured.
    contents: Option<Vec<Rope>>,
}

impl Tape {
    /// Creates an empty capture, which also keeps the frames' content if `bytes` is set.
    pub fn new(bytes: bool) -> Tape {
        Tape { contents: bytes.then(Vec::new), ..Tape::default() }
    }

    /// Returns the frames, and their bytes if those were captured.
    pub fn into_frames(self) -> (Vec<Flight>, Vec<Rope>) {
        (self.frames, self.contents.unwrap_or_default())
    }

    /// Returns the frame that a process handled last, if its last input was a frame.
    pub(super) fn handled(&self, proc: u32) -> Option<u32> {
        self.handled.get(proc as usize).copied().flatten()
    }

    /// Records that a process handles an input other than a frame.
    pub(super) fn other_input(&mut self, proc: u32) {
        self.now_handles(proc, None);
    }

    /// Records that a process sends a frame to `end`.
    #[cold]
    #[inline(never)]
    pub(super) fn sent(&mut self, at: SimTime, from: u32, (end, to, port): (EndRef, u32, u16), frame: &Rope) {
        let mut head = [0; 12];
        let known = frame.len().min(head.len());
        frame.copy_to(0, &mut head[..known]);
        let number = |at: usize| i32::from_be_bytes([head[at], head[at + 1], head[at + 2], head[at + 3]]);
        let answers = !end.is_acceptor();
        let api = if answers {
            let asked = &mut self.way(end).asked;
            let found = asked.iter().position(|(id, _)| *id == number(4));
            found.and_then(|found| asked.drain(..=found).next_back()).map_or(-1, |(_, api)| api)
        } else {
            let api = i16::from_be_bytes([head[4], head[5]]);
            self.way(end.peer()).asked.push_back((number(8), api));
            api
        };
        let place = self.frames.len() as u32;
        let (bytes, cause, connection) = (frame.len() as u32, self.handled(from), end.connection());
        let flight = Flight { sent: at, taken: None, from, to, api, answers, bytes, cause, connection, port };
        self.keep(flight, || frame.clone());
        self.way(end).flying.push_back(place);
    }

    /// Records that a process takes a frame of `bytes` bytes, excluding the prefix. If the bytes were not
    /// sent as a single frame, only the sender is known.
    #[cold]
    #[inline(never)]
    pub(super) fn taken(&mut self, at: SimTime, proc: u32, end: EndRef, from: u32, bytes: usize) {
        let bytes = bytes as u32 + 4;
        let (frames, way) = (&self.frames, way(&mut self.ways, end));
        let found = way.flying.iter().position(|place| frames[*place as usize].bytes == bytes);
        let place = found.and_then(|found| way.flying.drain(..=found).next_back()).unwrap_or_else(|| {
            let (api, answers, connection) = (-1, !end.is_acceptor(), end.connection());
            let (sent, taken, cause, port) = (at, None, None, 0);
            let flight = Flight { sent, taken, from, to: proc, api, answers, bytes, cause, connection, port };
            self.keep(flight, Rope::new);
            self.frames.len() as u32 - 1
        });
        self.frames[place as usize].taken = Some(at);
        self.now_handles(proc, Some(place));
    }

    fn keep(&mut self, flight: Flight, bytes: impl FnOnce() -> Rope) {
        self.frames.push(flight);
        if let Some(contents) = &mut self.contents {
            contents.push(bytes());
        }
    }

    fn now_handles(&mut self, proc: u32, frame: Option<u32>) {
        let proc = proc as usize;
        if self.handled.len() <= proc {
            self.handled.resize(proc + 1, None);
        }
        self.handled[proc] = frame;
    }

    fn way(&mut self, end: EndRef) -> &mut Way {
        way(&mut self.ways, end)
    }
}

/// Returns the state of one end, and resets it if the connection's slot has been reused.
fn way(ways: &mut Vec<Way>, end: EndRef) -> &mut Way {
    let (place, generation) = end.place();
    if ways.len() <= place {
        ways.resize_with(place + 1, Way::default);
    }
    let way = &mut ways[place];
    if way.generation != generation {
        *way = Way { generation, ..Way::default() };
    }
    way
}
