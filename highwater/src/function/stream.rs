//! A connection of a function, as a byte stream.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::{fmt, io};

use bytes::{Buf, Bytes, BytesMut};
use client::{Input, Output, Outputs};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use wire::sans_io::{ConnError, ConnId, Endpoint, Instant, Now};

use super::driver::{Handle, Machine, SharedIo};

/// A TCP connection in the simulated network, with Tokio's `AsyncRead` and `AsyncWrite`.
/// [`Context::connect`](super::Context::connect) opens one.
///
/// Faults, intercepts and checkers treat its requests like those of any client. Writes never wait, and a shutdown ends
/// both directions.
pub struct Stream(Handle<State>);

#[derive(Default)]
struct State {
    conn: ConnId,
    is_connected: bool,
    received: BytesMut,
    /// The reason why the connection has ended, or could not be opened.
    end: Option<ConnError>,
}

impl Stream {
    pub(super) async fn connect(io: &SharedIo, to: Endpoint) -> io::Result<Stream> {
        let handle = io.add(|_| State::default());
        handle.update(|state, _, out| {
            state.conn = out.next_conn();
            out.items.push(Output::Connect { conn: state.conn, to, tls: None });
        });
        handle.wait(|state| state.is_connected || state.end.is_some()).await;
        match handle.read(|state| state.end.filter(|_| !state.is_connected)) {
            Some(reason) => Err(io_error(reason)),
            None => Ok(Stream(handle)),
        }
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let is_readable = |state: &State| !state.received.is_empty() || state.end.is_some();
        ready!(self.0.poll_until(context.waker(), Instant::NEVER, is_readable));
        Poll::Ready(self.0.update(|state, _, _| match state.end {
            Some(reason) if state.received.is_empty() && reason != ConnError::Closed => Err(io_error(reason)),
            _ => {
                let count = state.received.len().min(buffer.remaining());
                buffer.put_slice(&state.received[..count]);
                state.received.advance(count);
                Ok(())
            }
        }))
    }
}

impl AsyncWrite for Stream {
    fn poll_write(self: Pin<&mut Self>, _: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Poll::Ready(self.0.update(|state, _, out| match state.end {
            Some(reason) => Err(io_error(reason)),
            None => {
                out.items
                    .push(Output::Send { conn: state.conn, frame: Bytes::copy_from_slice(bytes).into() });
                Ok(bytes.len())
            }
        }))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.0.update(|state, _, out| {
            if state.end.is_none() {
                state.end = Some(ConnError::Closed);
                out.items.push(Output::Close { conn: state.conn });
            }
        });
        Poll::Ready(Ok(()))
    }
}

impl fmt::Debug for Stream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Stream").finish_non_exhaustive()
    }
}

impl Machine for State {
    fn handle(&mut self, _: Now, input: Input, _: &mut Outputs) {
        match input {
            Input::Connected { .. } => self.is_connected = true,
            Input::Frame { frame, .. } => {
                frame.pieces().iter().for_each(|piece| self.received.extend_from_slice(piece))
            }
            Input::ConnectFailed { reason, .. } | Input::Closed { reason, .. } => self.end = Some(reason),
            _ => {}
        }
    }

    fn is_framed(&self) -> bool {
        false
    }
}

fn io_error(reason: ConnError) -> io::Error {
    let kind = match reason {
        ConnError::Refused => io::ErrorKind::ConnectionRefused,
        ConnError::Reset => io::ErrorKind::ConnectionReset,
        ConnError::TimedOut => io::ErrorKind::TimedOut,
        ConnError::UnknownHost => io::ErrorKind::HostUnreachable,
        ConnError::Closed => return io::ErrorKind::BrokenPipe.into(),
    };
    io::Error::new(kind, reason.to_string())
}
