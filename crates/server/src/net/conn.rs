//! One connection: what came in and is not taken yet, what is to go out and is not gone yet.

use std::collections::VecDeque;
use std::io::{self, ErrorKind, IoSlice, Read, Write};
use std::net::IpAddr;

use bytes::{Buf, Bytes, BytesMut};
use mio::net::TcpStream;
use wire::Rope;
use wire::drive::{ConnError, Instant};

/// So many pieces go into one call to the operating system.
const PIECES: usize = 64;

/// What reading came to.
pub(super) enum Got {
    /// There may be more.
    Bytes,
    /// Nothing is there now.
    Nothing,
    /// The stream has ended.
    End(ConnError),
}

/// One connection. It is the operating system's buffers that give and take; this holds what does not fit.
pub(super) struct Conn {
    pub stream: TcpStream,
    /// Asked for, and not made yet.
    pub connecting: bool,
    /// Who connected to this node; absent for connections that it made itself.
    pub from: Option<IpAddr>,
    pub frame_limit: usize,
    pub received: BytesMut,
    pub unsent: VecDeque<Bytes>,
    pub unsent_bytes: usize,
    /// The peer takes less than it is sent, and the node was told.
    pub jammed: bool,
    /// The operating system may have bytes for us: it says so only once.
    pub readable: bool,
    /// The peer has ended the stream, or it is broken: reading goes on until it says so.
    pub ending: bool,
    /// It stands in the queue of those that may have a frame.
    pub queued: bool,
    /// The node takes no frames of it now.
    pub paused: bool,
    /// The node is done with it, or nothing behind an impossible size can be read.
    pub deaf: bool,
    /// The node is done with it: it goes when all is sent, or at this time.
    pub closes_by: Option<Instant>,
    /// When something last went in or out.
    pub moved: Instant,
    /// What it counts for in the memory of all connections.
    pub counted: usize,
}

impl Conn {
    pub(super) fn new(stream: TcpStream, from: Option<IpAddr>, frame_limit: usize, now: Instant) -> Conn {
        Conn {
            stream,
            connecting: from.is_none(),
            from,
            frame_limit,
            received: BytesMut::new(),
            unsent: VecDeque::new(),
            unsent_bytes: 0,
            jammed: false,
            readable: false,
            ending: false,
            queued: false,
            paused: false,
            deaf: false,
            closes_by: None,
            moved: now,
            counted: 0,
        }
    }

    /// Reads once.
    pub(super) fn read(&mut self, scratch: &mut [u8], now: Instant) -> Got {
        loop {
            return match self.stream.read(scratch) {
                Ok(0) => Got::End(ConnError::Closed),
                Ok(n) => {
                    self.received.extend_from_slice(&scratch[..n]);
                    self.moved = now;
                    // A read that does not fill its buffer has taken everything. What comes later is news again.
                    self.readable = n == scratch.len() || self.ending;
                    Got::Bytes
                }
                Err(e) if e.kind() == ErrorKind::Interrupted => continue,
                Err(e) if e.kind() == ErrorKind::WouldBlock => {
                    self.readable = false;
                    Got::Nothing
                }
                Err(e) => Got::End(why(&e)),
            };
        }
    }

    /// Takes a frame to send.
    pub(super) fn send(&mut self, frame: &Rope) {
        self.unsent_bytes += frame.len();
        self.unsent.extend(frame.pieces().iter().filter(|piece| !piece.is_empty()).cloned());
    }

    /// Sends as much as the operating system takes.
    pub(super) fn flush(&mut self, now: Instant) -> io::Result<()> {
        while self.unsent_bytes > 0 && !self.connecting {
            let slices: Vec<IoSlice<'_>> = self.unsent.iter().take(PIECES).map(|p| IoSlice::new(p)).collect();
            match self.stream.write_vectored(&slices) {
                Ok(0) => return Err(ErrorKind::WriteZero.into()),
                Ok(written) => {
                    self.sent(written);
                    self.moved = now;
                }
                Err(e) if e.kind() == ErrorKind::Interrupted => {}
                Err(e) if e.kind() == ErrorKind::WouldBlock => break,
                Err(e) => return Err(e),
            }
        }
        Ok(())
    }

    fn sent(&mut self, mut written: usize) {
        self.unsent_bytes -= written;
        while written > 0 {
            let first = self.unsent.front_mut().expect("what was sent had waited");
            if first.len() > written {
                first.advance(written);
                return;
            }
            written -= first.len();
            self.unsent.pop_front();
        }
    }

    /// What it holds in memory.
    pub(super) fn holds(&self) -> usize {
        self.received.len() + self.unsent_bytes
    }
}

/// An error of the operating system, as the core knows it.
pub(super) fn why(error: &io::Error) -> ConnError {
    match error.kind() {
        ErrorKind::ConnectionRefused => ConnError::Refused,
        ErrorKind::TimedOut | ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable => {
            ConnError::TimedOut
        }
        _ => ConnError::Reset,
    }
}
