//! Captures the frames of a run for a film: when each was sent and received, and which frame caused it.
//!
//! A process sends frames only after it has handled an input. The frame that it handled last is therefore the
//! cause of its next frames and events. Outputs that follow a timer, a disk completion or a verb have no
//! cause.

use std::collections::VecDeque;

use wire::{ApiKey, Rope};

use super::frame_secrets::{carries_secrets, hide_in_request};
use crate::net::EndRef;
use crate::time::SimTime;

/// A captured frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CapturedFrame {
    /// Time at which the frame left its sender.
    pub sent: SimTime,
    /// Time at which the receiver took the frame, or `None` if it never did.
    pub taken: Option<SimTime>,
    pub from: u32,
    pub to: u32,
    /// API key of the request, or of the request that this responds to; -1 if unknown.
    pub api: i16,
    pub is_response: bool,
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
struct EndState {
    generation: u32,
    /// Index and size of each frame.
    in_flight: VecDeque<(u32, u32)>,
    /// Correlation id and API key of each request that has no response yet.
    pending_requests: VecDeque<(i32, i16)>,
    /// The number of SASL tokens that this end will send without a request header, after SaslHandshake v0.
    bare_tokens: u8,
}

/// The frames of a run, in the order in which they were sent.
#[derive(Clone, Debug, Default)]
pub struct FrameCapture {
    frames: Vec<CapturedFrame>,
    /// The number of frames that must be kept, if not all.
    window: Option<usize>,
    /// The number of frames before `frames`. Indexes count them too.
    dropped: u32,
    /// Indexed by receiving end.
    ends: Vec<EndState>,
    /// Index of the frame that each process handled last.
    handled: Vec<Option<u32>>,
    /// Bytes of each frame, if they are captured.
    contents: Option<Vec<Rope>>,
}

impl FrameCapture {
    /// Creates an empty capture, which also keeps the frames' content if `bytes` is set.
    pub fn new(bytes: bool) -> FrameCapture {
        FrameCapture { contents: bytes.then(Vec::new), ..FrameCapture::default() }
    }

    pub(super) fn of_latest(count: usize) -> FrameCapture {
        FrameCapture { window: Some(count), ..FrameCapture::default() }
    }

    /// Converts the index that an event has for a frame to one into [`FrameCapture::into_frames`], if that has the frame.
    pub fn kept_index(&self, index: u32) -> Option<u32> {
        index.checked_sub(self.dropped)
    }

    /// Returns the frames, and their bytes if those were captured.
    pub fn into_frames(mut self) -> (Vec<CapturedFrame>, Vec<Rope>) {
        for frame in &mut self.frames {
            frame.cause = frame.cause.and_then(|index| index.checked_sub(self.dropped));
        }
        (self.frames, self.contents.unwrap_or_default())
    }

    /// Returns the frame that a process handled last, if its last input was a frame.
    pub(super) fn handled(&self, proc: u32) -> Option<u32> {
        self.handled.get(proc as usize).copied().flatten()
    }

    /// Records that a process handles an input other than a frame.
    pub(super) fn other_input(&mut self, proc: u32) {
        self.set_handled(proc, None);
    }

    /// Records that a process sends a frame to `end`.
    #[cold]
    #[inline(never)]
    pub(super) fn sent(&mut self, at: SimTime, from: u32, (end, to, port): (EndRef, u32, u16), frame: &Rope) {
        let mut head = [0; 12];
        let head_len = frame.len().min(head.len());
        frame.copy_to(0, &mut head[..head_len]);
        let number = |at: usize| i32::from_be_bytes([head[at], head[at + 1], head[at + 2], head[at + 3]]);
        let is_response = !end.is_acceptor();
        let api = if is_response {
            let pending_requests = &mut self.end_state(end).pending_requests;
            let found = pending_requests.iter().position(|(id, _)| *id == number(4));
            found.and_then(|found| pending_requests.drain(..=found).next_back()).map_or(-1, |(_, api)| api)
        } else {
            let api = i16::from_be_bytes([head[4], head[5]]);
            self.end_state(end.peer()).pending_requests.push_back((number(8), api));
            api
        };
        let (bytes, cause, connection) = (frame.len() as u32, self.handled(from), end.connection());
        let captured = CapturedFrame {
            sent: at,
            taken: None,
            from,
            to,
            api,
            is_response,
            bytes,
            cause,
            connection,
            port,
        };
        let content = match self.contents {
            Some(_) if !is_response => self.without_secrets(end.peer(), api, frame),
            _ => frame.clone(),
        };
        let index = self.push(captured, || content);
        self.end_state(end).in_flight.push_back((index, bytes));
    }

    /// Returns a request that `sender` sends, with its passwords overwritten.
    fn without_secrets(&mut self, sender: EndRef, api: i16, frame: &Rope) -> Rope {
        let bare_tokens = &mut self.end_state(sender).bare_tokens;
        if *bare_tokens > 0 {
            *bare_tokens -= 1;
            let mut bytes = frame.to_bytes().to_vec();
            bytes.iter_mut().skip(4).for_each(|byte| *byte = b'*');
            return bytes::Bytes::from(bytes).into();
        }
        if api == ApiKey::SaslHandshake as i16 {
            let bytes = frame.to_bytes();
            if bytes.get(6..8) == Some(&[0, 0]) {
                *bare_tokens = if bytes.ends_with(b"PLAIN") { 1 } else { 2 };
            }
        }
        if carries_secrets(api) { hide_in_request(frame) } else { frame.clone() }
    }

    /// Records that a process takes a frame of `bytes` bytes, excluding the prefix. If the bytes were not
    /// sent as a single frame, only the sender is known.
    #[cold]
    #[inline(never)]
    pub(super) fn taken(&mut self, at: SimTime, proc: u32, end: EndRef, from: u32, bytes: usize) {
        let bytes = bytes as u32 + 4;
        let state = self.end_state(end);
        let found = state.in_flight.iter().position(|(_, size)| *size == bytes);
        let known =
            found.and_then(|found| state.in_flight.drain(..=found).next_back()).map(|(index, _)| index);
        let index = known.unwrap_or_else(|| {
            let captured = CapturedFrame {
                sent: at,
                taken: None,
                from,
                to: proc,
                api: -1,
                is_response: !end.is_acceptor(),
                bytes,
                cause: None,
                connection: end.connection(),
                port: 0,
            };
            self.push(captured, Rope::new)
        });
        if let Some(kept) = self.kept_index(index) {
            self.frames[kept as usize].taken = Some(at);
        }
        self.set_handled(proc, Some(index));
    }

    /// Adds a frame, and returns its index.
    fn push(&mut self, captured: CapturedFrame, bytes: impl FnOnce() -> Rope) -> u32 {
        if let Some(window) = self.window.filter(|window| self.frames.len() == 2 * window) {
            self.frames.drain(..window);
            self.dropped += window as u32;
        }

        self.frames.push(captured);
        if let Some(contents) = &mut self.contents {
            contents.push(bytes());
        }
        self.dropped + self.frames.len() as u32 - 1
    }

    pub(super) fn set_handled(&mut self, proc: u32, frame: Option<u32>) {
        let proc = proc as usize;
        if self.handled.len() <= proc {
            self.handled.resize(proc + 1, None);
        }
        self.handled[proc] = frame;
    }

    fn end_state(&mut self, end: EndRef) -> &mut EndState {
        end_state(&mut self.ends, end)
    }
}

/// Returns the state of one end, and resets it if the connection's slot has been reused.
fn end_state(states: &mut Vec<EndState>, end: EndRef) -> &mut EndState {
    let (index, generation) = end.slot();
    if states.len() <= index {
        states.resize_with(index + 1, EndState::default);
    }
    let end_state = &mut states[index];
    if end_state.generation != generation {
        *end_state = EndState { generation, ..EndState::default() };
    }
    end_state
}
