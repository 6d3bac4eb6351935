//! The sockets of one node or client, on its own thread.
//!
//! A node is a single state machine that handles one input at a time, so its own thread polls its sockets
//! (`mio`). A task per connection (`tokio`) would pass every frame to another thread and back.
//!
//! The resources that peers can consume are bounded: the number of connections, the size of frames, and the
//! total of buffered bytes ([`Limits::memory`]). Connections are served round-robin, one frame each.

mod conn;
mod names;
mod ports;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use broker_core::io::Listener;
use mio::event::Event;
use mio::net::TcpStream;
use mio::{Events, Interest, Poll, Token, Waker};
use wire::Rope;
use wire::drive::{ConnError, ConnId, Endpoint, Instant, Nanos};

use crate::clock::Clock;
use crate::framing::take_frame;
use conn::{Conn, Got, why};
use names::Resolver;
pub use names::{known, resolves};
use ports::Port;
pub use ports::{Bound, bind};

const WAKER: Token = Token(usize::MAX);
/// Listener tokens count down from here, and connection tokens up from 1.
const PORTS: usize = usize::MAX - 1;
/// Time that a closed connection gets to deliver its unsent data.
const LINGER: Nanos = Nanos::from_secs(5);
/// Connections that buffer at most this many bytes are never evicted for memory.
const SMALL: usize = 64 << 10;

/// Limits on the resources that peers can consume.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// `max.connections`.
    pub connections: usize,
    /// `max.connections.per.ip`.
    pub per_address: usize,
    /// Maximum number of bytes buffered by all connections, in both directions. Beyond it, the connection
    /// that has been inactive for longest is closed.
    pub memory: usize,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits { connections: usize::MAX, per_address: usize::MAX, memory: 256 << 20 }
    }
}

/// An event on the sockets.
#[derive(Clone, Debug)]
pub enum News {
    /// An inbound connection was accepted.
    Accepted { conn: ConnId, listener: Listener, peer: IpAddr },
    /// An outbound connection was established.
    Connected(ConnId),
    /// An outbound connection could not be established.
    ConnectFailed(ConnId, ConnError),
    /// A complete frame was received.
    Frame(ConnId, Rope),
    /// The peer announced a frame of this size, which exceeds the limit.
    Oversized(ConnId, i32),
    /// Backpressure: this many bytes are still queued; 0 means drained.
    Sent(ConnId, usize),
    /// A connection was closed.
    Closed(ConnId, ConnError),
    /// A warning for the operator.
    Note(String),
}

/// Readiness of a connection, as reported by the operating system.
struct Woken {
    readable: bool,
    ending: bool,
    writable: bool,
}

/// All sockets of a node or a client.
pub struct Sockets {
    poll: Poll,
    events: Events,
    waker: Arc<Waker>,
    clock: Clock,
    limits: Limits,
    ports: Vec<Port>,
    conns: BTreeMap<ConnId, Conn>,
    /// Number of accepted connections per peer address.
    addresses: BTreeMap<IpAddr, usize>,
    accepted: usize,
    /// Time at which to retry after `accept` has failed.
    retry_at: Option<Instant>,
    /// Connections whose host is being looked up.
    resolving: BTreeSet<ConnId>,
    /// Connections that may have a frame, in round-robin order.
    ready: VecDeque<ConnId>,
    /// Connections with newly queued data.
    to_flush: Vec<ConnId>,
    /// Number of closed connections that are still sending.
    lingering: usize,
    news: VecDeque<News>,
    resolver: Resolver,
    /// Bytes buffered by all connections.
    held: usize,
    scratch: Vec<u8>,
}

impl Sockets {
    pub fn new(clock: Clock, limits: Limits) -> io::Result<Sockets> {
        let poll = Poll::new()?;
        let waker = Arc::new(Waker::new(poll.registry(), WAKER)?);
        Ok(Sockets {
            poll,
            events: Events::with_capacity(1024),
            resolver: Resolver::new(waker.clone()),
            waker,
            clock,
            limits,
            ports: Vec::new(),
            conns: BTreeMap::new(),
            addresses: BTreeMap::new(),
            accepted: 0,
            retry_at: None,
            resolving: BTreeSet::new(),
            ready: VecDeque::new(),
            to_flush: Vec::new(),
            lingering: 0,
            news: VecDeque::new(),
            held: 0,
            scratch: vec![0; 128 << 10],
        })
    }

    /// Returns a waker that interrupts [`Sockets::wait`] from another thread.
    pub fn waker(&self) -> Arc<Waker> {
        self.waker.clone()
    }

    /// Waits for socket events or until the timeout. New connections get their ids from `ids`.
    pub fn wait(&mut self, longest: Option<Duration>, ids: &mut dyn FnMut() -> ConnId) -> io::Result<()> {
        let busy = !self.news.is_empty() || !self.ready.is_empty() || self.has_visitors();
        let sweep = (self.lingering > 0 || self.retry_at.is_some()).then_some(Duration::from_millis(500));
        let timeout = if busy { Some(Duration::ZERO) } else { longest.into_iter().chain(sweep).min() };
        match self.poll.poll(&mut self.events, timeout) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => return Ok(()),
            result => result?,
        }
        let woken = |e: &Event| {
            let ending = e.is_read_closed() || e.is_error();
            let woken = Woken {
                readable: e.is_readable() || ending,
                ending,
                writable: e.is_writable() || e.is_error(),
            };
            (e.token(), woken)
        };
        let events: Vec<(Token, Woken)> = self.events.iter().map(woken).collect();
        for (token, woken) in events {
            match token {
                WAKER => {}
                Token(at) if at > PORTS / 2 => self.ports[PORTS - at].waiting = true,
                Token(id) => self.woken(ConnId(id as u64), woken),
            }
        }
        while let Some((conn, address)) = self.resolver.next() {
            // The node may have closed the connection meanwhile.
            if self.resolving.remove(&conn) {
                self.connect_to(conn, address.ok_or(ConnError::UnknownHost));
            }
        }
        self.sweep();
        self.accept(ids);
        Ok(())
    }

    /// Returns the next event; `None` means that the caller should wait.
    pub fn next(&mut self) -> Option<News> {
        loop {
            if let Some(news) = self.news.pop_front() {
                return Some(news);
            }
            let id = self.ready.pop_front()?;
            if let Some(news) = self.turn(id) {
                return Some(news);
            }
        }
    }

    /// Takes one frame from a connection, or reads from it once.
    fn turn(&mut self, id: ConnId) -> Option<News> {
        let now = self.clock.mono();
        let conn = self.conns.get_mut(&id)?;
        conn.queued = false;
        if conn.paused || conn.deaf {
            return None;
        }
        let news = match take_frame(&mut conn.received, conn.frame_limit) {
            Ok(Some(frame)) => Some(News::Frame(id, Rope::from(frame))),
            Err(announced) => {
                conn.deaf = true;
                return Some(News::Oversized(id, announced));
            }
            Ok(None) if !conn.readable => return None,
            Ok(None) => match conn.read(&mut self.scratch, now) {
                Got::Bytes => None,
                Got::Nothing => return None,
                Got::End(why) => {
                    self.note_unfinished(id, "the peer disconnected");
                    self.drop_conn(id);
                    return Some(News::Closed(id, why));
                }
            },
        };
        conn.queued = true;
        self.ready.push_back(id);
        self.recount(id);
        news
    }

    /// Starts to connect; the result arrives as an event.
    pub fn connect(&mut self, conn: ConnId, to: &Endpoint) {
        match known(to) {
            Some(address) => self.connect_to(conn, Ok(address)),
            None => {
                self.resolving.insert(conn);
                self.resolver.begin(conn, to.clone());
            }
        }
    }

    fn connect_to(&mut self, id: ConnId, address: Result<SocketAddr, ConnError>) {
        let stream = address.and_then(|address| {
            let mut stream = TcpStream::connect(address).map_err(|e| why(&e))?;
            let interest = Interest::READABLE | Interest::WRITABLE;
            let registered = self.poll.registry().register(&mut stream, Token(id.0 as usize), interest);
            registered.map(|()| stream).map_err(|e| why(&e))
        });
        match stream {
            Ok(stream) => {
                self.conns.insert(id, Conn::new(stream, None, i32::MAX as usize, self.clock.mono()));
            }
            Err(why) => self.news.push_back(News::ConnectFailed(id, why)),
        }
    }

    /// Queues a frame for the next [`Sockets::flush`].
    pub fn send(&mut self, id: ConnId, frame: &Rope) {
        // The connection may have ended before the node received that event.
        let Some(conn) = self.conns.get_mut(&id).filter(|conn| conn.closes_by.is_none()) else { return };
        conn.send(frame);
        self.to_flush.push(id);
    }

    /// Writes the queued frames to the sockets.
    pub fn flush(&mut self) {
        while let Some(id) = self.to_flush.pop() {
            self.flush_conn(id);
        }
    }

    fn flush_conn(&mut self, id: ConnId) {
        let Some(conn) = self.conns.get_mut(&id) else { return };
        if let Err(error) = conn.flush(self.clock.mono()) {
            let told = conn.closes_by.is_some();
            self.drop_conn(id);
            if !told {
                self.news.push_back(News::Closed(id, why(&error)));
            }
            return;
        }
        let left = conn.unsent_bytes;
        if conn.closes_by.is_some() {
            if left == 0 {
                self.drop_conn(id);
            }
        } else if !conn.connecting && (left > 0 || conn.jammed) {
            conn.jammed = left > 0;
            self.news.push_back(News::Sent(id, left));
        }
        self.recount(id);
    }

    /// Pauses or resumes the delivery of a connection's frames.
    pub fn pause(&mut self, id: ConnId, paused: bool) {
        if let Some(conn) = self.conns.get_mut(&id) {
            conn.paused = paused;
            self.give_turn(id);
        }
    }

    /// Closes a connection once its queued data is sent; `reason` is for the warning about an incomplete
    /// request. No further events follow.
    pub fn close(&mut self, id: ConnId, why: &str) {
        let now = self.clock.mono();
        self.resolving.remove(&id);
        self.note_unfinished(id, why);
        let Some(conn) = self.conns.get_mut(&id) else { return };
        if conn.closes_by.is_none() {
            (conn.deaf, conn.closes_by) = (true, Some(now + LINGER));
            self.lingering += 1;
        }
        if conn.connecting {
            self.drop_conn(id);
        } else {
            self.flush_conn(id);
        }
    }

    /// Warns if the peer has sent only part of a request.
    fn note_unfinished(&mut self, id: ConnId, why: &str) {
        let Some(conn) = self.conns.get(&id).filter(|conn| !conn.deaf) else { return };
        if let (Some(peer), came @ 1..) = (conn.from, conn.received.len()) {
            let text = format!("closed the connection from {peer}: {why}, after {came} bytes of a request");
            self.news.push_back(News::Note(text));
        }
    }

    fn give_turn(&mut self, id: ConnId) {
        if let Some(conn) = self.conns.get_mut(&id)
            && !conn.queued
        {
            conn.queued = true;
            self.ready.push_back(id);
        }
    }

    fn woken(&mut self, id: ConnId, Woken { readable, ending, writable }: Woken) {
        let Some(conn) = self.conns.get_mut(&id) else { return };
        if conn.connecting {
            match (conn.stream.take_error(), conn.stream.peer_addr()) {
                (Ok(None), Ok(_)) => {
                    conn.connecting = false;
                    // Disable Nagle's algorithm for small requests; the socket also works if this fails.
                    conn.stream.set_nodelay(true).ok();
                    self.news.push_back(News::Connected(id));
                }
                (Ok(Some(error)) | Err(error), _) => {
                    self.drop_conn(id);
                    self.news.push_back(News::ConnectFailed(id, why(&error)));
                    return;
                }
                // Still connecting.
                (Ok(None), Err(_)) => return,
            }
        }
        if readable && let Some(conn) = self.conns.get_mut(&id) {
            conn.readable = true;
            conn.ending |= ending;
            self.give_turn(id);
        }
        if writable && self.conns.get(&id).is_some_and(|conn| conn.unsent_bytes > 0) {
            self.flush_conn(id);
        }
    }

    fn drop_conn(&mut self, id: ConnId) {
        let Some(conn) = self.conns.remove(&id) else { return };
        self.held -= conn.counted;
        self.lingering -= usize::from(conn.closes_by.is_some());
        if let Some(from) = conn.from
            && let Some(count) = self.addresses.get_mut(&from)
        {
            *count -= 1;
            self.accepted -= 1;
            if *count == 0 {
                self.addresses.remove(&from);
            }
        }
    }

    /// Updates a connection's memory charge. While the total exceeds the limit, closes the large connection
    /// that has been inactive for longest.
    fn recount(&mut self, id: ConnId) {
        let Some(conn) = self.conns.get_mut(&id) else { return };
        let holds = conn.holds();
        self.held = self.held - conn.counted + holds;
        conn.counted = holds;
        while self.held > self.limits.memory {
            let large = self.conns.iter().filter(|(_, conn)| conn.counted > SMALL);
            let Some((&stale, conn)) = large.min_by_key(|(_, conn)| conn.moved) else { return };
            let (unread, peer) = (conn.unsent_bytes, conn.from);
            let (counted, told) = (conn.counted, conn.closes_by.is_some());
            self.drop_conn(stale);
            if !told {
                let peer = peer.map_or_else(|| "a peer".to_owned(), |peer| peer.to_string());
                let what = if unread > 0 { "did not read its responses" } else { "did not finish its request" };
                let why = format!("closed the connection from {peer}: it {what}, and {counted} bytes were buffered");
                self.news.push_back(News::Note(why));
                self.news.push_back(News::Closed(stale, ConnError::TimedOut));
            }
        }
    }

    /// Drops closed connections whose linger time has expired.
    fn sweep(&mut self) {
        if self.lingering == 0 {
            return;
        }
        let now = self.clock.mono();
        let late = |conn: &Conn| conn.closes_by.is_some_and(|by| by <= now);
        let over: Vec<ConnId> = self.conns.iter().filter(|(_, c)| late(c)).map(|(id, _)| *id).collect();
        for id in over {
            self.drop_conn(id);
        }
    }
}
