//! The frames of a run, kept for a film: when each was sent and taken, and which one brought about which.
//!
//! What a process sends leaves it only after it has handled an input. So the frame that it handled last is the cause of
//! what it sends and tells next; a timer, a disk or a verb has none.

use std::collections::VecDeque;

use wire::Rope;

use super::net::EndRef;
use super::time::SimTime;

/// A frame that was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Flight {
    /// When it left its sender.
    pub sent: SimTime,
    /// When its receiver took it; absent if that never happened.
    pub taken: Option<SimTime>,
    /// The sending process.
    pub from: u32,
    /// The receiving process.
    pub to: u32,
    /// The key of the request, or of the request that this answers; -1 if the bytes do not say.
    pub api: i16,
    /// Whether it is an answer.
    pub answers: bool,
    /// Its size, prefix included.
    pub bytes: u32,
    /// The place of the frame that the sender had handled.
    pub cause: Option<u32>,
    /// Its connection; no two have the same number.
    pub connection: u64,
    /// The port to which that was made.
    pub port: u16,
}

/// What one end of a connection has not taken yet, and what it has asked and was not answered.
#[derive(Clone, Debug, Default)]
struct Way {
    generation: u32,
    flying: VecDeque<u32>,
    /// Correlation ids and API keys.
    asked: VecDeque<(i32, i16)>,
}

/// The frames of a run, in the order in which they were sent.
#[derive(Clone, Debug, Default)]
pub struct Tape {
    frames: Vec<Flight>,
    /// By receiving end.
    ways: Vec<Way>,
    /// By process: the frame that it has handled last.
    handled: Vec<Option<u32>>,
    /// By frame: its bytes, if they are kept.
    contents: Option<Vec<Rope>>,
}

impl Tape {
    /// An empty one. `bytes`: whether those of the frames are kept.
    pub fn new(bytes: bool) -> Tape {
        Tape { contents: bytes.then(Vec::new), ..Tape::default() }
    }

    /// The frames, and their bytes if they were kept.
    pub fn into_frames(self) -> (Vec<Flight>, Vec<Rope>) {
        (self.frames, self.contents.unwrap_or_default())
    }

    /// The frame that a process has handled last, if that was its last input.
    pub(super) fn handled(&self, proc: u32) -> Option<u32> {
        self.handled.get(proc as usize).copied().flatten()
    }

    /// A process takes an input that is no frame.
    pub(super) fn other_input(&mut self, proc: u32) {
        self.now_handles(proc, None);
    }

    /// A process sends a frame to the other end of a connection.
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

    /// A process takes a frame of so many bytes, prefix not included. Of bytes that were not sent frame by frame, only the
    /// sender is known.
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

/// What is known of one end. A place in the table of connections is used again, and then begins anew.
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
