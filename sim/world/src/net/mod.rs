//! TCP connections over the links, as processes observe them.
//!
//! - Delivery is in order for each connection. Only the head of each direction's queue has an entry in the
//!   event queue.
//! - Connection setup takes a round trip, plus the link's connect delay. It fails if the host name cannot be
//!   resolved. A running host refuses connections to ports without a listener. A host that is off or
//!   partitioned does not respond, so the SYN is retransmitted after 1, 2, 4 … s until Linux's timeout of 127
//!   s.
//! - Data that is blocked by a cut, a jam or a powered-off host is retransmitted after 200 ms, 400 ms, … 120
//!   s. It therefore arrives some time after the fault has healed, unless the sender has closed the
//!   connection. The sender gives up after 924 s.
//! - A killed process resets its connections, after the data that it had sent. A host that loses power sends
//!   nothing; once it is back, it responds with a reset to data for connections that it does not know.
//! - Buffers are finite. Once the receiver has [`WINDOW`] bytes that it has not taken, further frames queue
//!   at the sender, which is notified (`Sent`) of the backpressure and of its draining.

mod bandwidth;
mod closing;
mod idle_timeout;
mod resending;
mod sending;
mod setup;
mod socket_options;

pub use bandwidth::BandwidthWait;
pub use idle_timeout::ForgottenConnection;

use std::collections::VecDeque;
use std::sync::Arc;

use broker_core::io::Listener;
use wire::Rope;
use wire::sans_io::{ConnError, ConnId, Nanos};
use wire::sorted::{SortedMap, SortedSet};

use crate::link::Links;
use crate::queue::{EventQueue, Kind, Seq};
use crate::time::SimTime;
use crate::witness::FaultId;

/// Combined size of both kernels' socket buffers, in bytes. Kafka requests 100 KiB on each side
/// (`socket.send.buffer.bytes`, `socket.receive.buffer.bytes`). A larger frame can still be sent if nothing
/// else is in flight.
pub const WINDOW: usize = 200 * 1024;

/// Handle to one end of a connection: the connection's index and the side. It is stale once the slot's
/// generation has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EndRef {
    packed: u32,
    generation: u32,
}

impl EndRef {
    fn conn(self) -> usize {
        (self.packed >> 1) as usize
    }

    fn side(self) -> usize {
        (self.packed & 1) as usize
    }

    /// Returns the other end of the connection.
    pub(crate) fn peer(self) -> EndRef {
        EndRef { packed: self.packed ^ 1, generation: self.generation }
    }

    /// Returns true for the end that accepted the connection.
    pub(crate) fn is_acceptor(self) -> bool {
        self.side() == 1
    }

    /// Returns a unique id for the connection.
    pub(crate) fn connection(self) -> u64 {
        u64::from(self.generation) << 32 | self.conn() as u64
    }

    /// Returns the end's index among all ends, and the generation that distinguishes successive users of that
    /// index.
    pub(crate) fn slot(self) -> (usize, u32) {
        (self.packed as usize, self.generation)
    }
}

/// A network event for a process. `conn` is the process's id for the connection, and `end` is its end of the
/// connection.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "described as a whole")]
pub enum Arrival {
    /// An incoming connection. [`Net::bind`] assigns its connection id.
    Accepted { end: EndRef, listener: Listener, from_host: u32 },
    /// An outgoing connection was established.
    Connected { conn: ConnId },
    /// An outgoing connection could not be established.
    ConnectFailed { conn: ConnId, error: ConnError },
    /// A frame, without its size prefix.
    Frame { conn: ConnId, end: EndRef, frame: Rope },
    /// A size prefix that exceeds the frame limit.
    Oversized { conn: ConnId, announced: i32 },
    /// Backpressure is easing: `bytes_left` bytes are still queued at the sender.
    Sent { conn: ConnId, bytes_left: usize },
    /// A load balancer drops the data on the connection with the process `peer`. Only the timeline shows this.
    Forgotten { peer: u32, idle_timeout: Nanos },
    /// The connection was closed.
    Closed { conn: ConnId, error: ConnError },
}

/// A frame that has reached its process.
#[derive(Debug)]
#[allow(missing_docs, reason = "as in Arrival")]
pub struct Delivery {
    pub proc: u32,
    pub incarnation: u32,
    pub conn: ConnId,
    pub end: EndRef,
    pub frame: Rope,
}

/// The way in which a process ends, which determines what its peers see.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExitKind {
    /// Normal exit: sent data is still delivered, followed by an orderly close.
    Exit,
    /// Killed: peers see a reset.
    Killed,
    /// Power loss: peers see nothing.
    PowerLost,
}

/// A listening socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Listening {
    pub host: u32,
    pub port: u16,
    pub listener: Listener,
    /// Maximum accepted frame size, in bytes.
    pub frame_limit: i32,
    pub proc: u32,
    pub incarnation: u32,
}

#[derive(Clone, Debug)]
enum Payload {
    Hello,
    Frame(Rope),
    Oversized(i32),
    /// A part of the frame behind it has passed the queues of the hosts, and `remaining` bytes have not.
    Window {
        remaining: usize,
    },
    Fin,
    Reset,
}

impl Payload {
    fn len(&self) -> usize {
        if let Payload::Frame(frame) = self { frame.len() + 4 } else { 0 }
    }
}

#[derive(Clone, Debug)]
struct Packet {
    at: SimTime,
    seq: Seq,
    payload: Payload,
}

#[derive(Clone, Copy, Debug)]
struct Stall {
    since: SimTime,
    timeout: Nanos,
}

/// One direction of a connection.
#[derive(Clone, Debug, Default)]
struct Pipe {
    /// Packets in flight, in order.
    packets: VecDeque<Packet>,
    /// True if the head of `packets` has an entry in the event queue.
    armed: bool,
    last_arrival: SimTime,
    /// Set while the link is blocked and a retransmission is scheduled.
    stall: Option<Stall>,
    /// Bytes that are in flight, or have been received but not taken.
    outstanding: usize,
    /// Bytes that the receiver has taken, but whose acknowledgement was blocked.
    unacknowledged: usize,
    ack_stall: Option<Stall>,
    drain_armed: bool,
    /// Data that did not fit into the window.
    backlog: VecDeque<Payload>,
    backlog_bytes: usize,
    /// Bytes of an incomplete frame. Only senders other than Kafka processes leave any.
    partial: Rope,
    /// True if the receiver has stopped reading after an oversized frame.
    broken: bool,
    /// True if the sender has closed its end, and its host goes on retransmitting.
    lingers: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// Not yet established (initiator), or not yet delivered to its process (acceptor).
    Opening,
    Open,
    Gone,
}

#[derive(Clone, Debug)]
struct ConnEnd {
    proc: u32,
    incarnation: u32,
    host: u32,
    conn: ConnId,
    state: State,
    listener: Listener,
    frame_limit: i32,
    /// True while the process takes no frames; they accumulate in `held`.
    paused: bool,
    held: VecDeque<Payload>,
}

#[derive(Clone, Debug)]
struct Conn {
    generation: u32,
    ends: [ConnEnd; 2],
    pipes: [Pipe; 2],
    port: u16,
    attempt: u32,
    reset_pending: bool,
    /// True if a load balancer has forgotten the connection.
    forgotten: bool,
    /// Programs may have no timeouts, so their ends close exactly as on Linux: data and the FIN are retransmitted after a
    /// close or a kill, and only unread data or SO_LINGER makes a reset.
    between_programs: bool,
}

/// The port on which every broker listens for clients.
pub const BROKER_PORT: u16 = 9092;

/// A host and a port number.
pub type Port = (u32, u16);

/// Returns true if a host name refers to the local host.
pub fn is_localhost(name: &str) -> bool {
    matches!(name, "localhost" | "127.0.0.1" | "::1")
}

/// Hosts, links and connections.
#[derive(Clone, Debug)]
pub struct Net {
    pub links: Links,
    hosts: Vec<Arc<str>>,
    /// The second name of each host that has one.
    addresses: Vec<(u32, String)>,
    host_on: Vec<bool>,
    /// The hosts that have a bandwidth.
    interfaces: SortedMap<u32, bandwidth::Interface>,
    /// Pairs of (resolving host, target host) for which name resolution fails, each with the fault that did it.
    unresolved: SortedMap<(u32, u32), Option<FaultId>>,
    /// Incremented whenever a name may resolve differently.
    names_generation: u64,
    listening: Vec<Listening>,
    /// Ports on a host's `localhost` that are forwarded to a port of another host.
    published: SortedMap<Port, Port>,
    conns: Vec<Conn>,
    free: Vec<u32>,
    /// The ends whose programs have set options.
    sockets: SortedMap<u32, socket_options::SocketState>,
    /// Connections of each process, sorted by id. Ids only increase.
    by_proc: Vec<Vec<(ConnId, u32)>>,
}

impl Net {
    pub fn new(links: Links) -> Net {
        Net {
            links,
            hosts: Vec::new(),
            addresses: Vec::new(),
            host_on: Vec::new(),
            interfaces: SortedMap::new(),
            unresolved: SortedMap::new(),
            names_generation: 0,
            listening: Vec::new(),
            published: SortedMap::new(),
            conns: Vec::new(),
            free: Vec::new(),
            sockets: SortedMap::new(),
            by_proc: Vec::new(),
        }
    }

    /// Adds a host that is powered on.
    pub fn add_host(&mut self, name: &str) {
        self.links.add_host(name);
        self.hosts.push(name.into());
        self.host_on.push(true);
        self.names_generation += 1;
    }

    pub fn add_proc(&mut self) {
        self.by_proc.push(Vec::new());
    }

    /// Powers a host on or off. The connections of its processes are handled separately, by
    /// `Net::process_exited`.
    pub(crate) fn set_host_on(&mut self, host: u32, on: bool) {
        self.host_on[host as usize] = on;
    }

    /// Sets whether host `at` can resolve the name of host `of`. Established connections are not affected.
    pub fn set_resolved(&mut self, at: u32, of: u32, resolved: bool) {
        self.names_generation += 1;
        if resolved {
            self.unresolved.remove(&(at, of));
        } else {
            self.unresolved.entry((at, of)).or_insert(self.links.witnesses.current);
        }
    }

    /// Gives a host a second name. Its previous one no longer resolves, and another host that had this one loses it.
    pub fn set_address(&mut self, host: u32, address: &str) {
        self.addresses.retain(|(owner, known)| *owner != host && known != address);
        self.addresses.push((host, address.to_owned()));
        self.names_generation += 1;
    }

    /// Returns the hosts that have a second name, each with that name.
    pub fn addresses(&self) -> &[(u32, String)] {
        &self.addresses
    }

    /// Ends all name resolution failures.
    pub fn resolve_all(&mut self) {
        self.unresolved.clear();
        self.names_generation += 1;
    }

    /// Returns a counter. While it is unchanged, so are the results of [`Net::resolve`].
    pub(crate) fn names_generation(&self) -> u64 {
        self.names_generation
    }

    /// Adds a listening socket.
    pub fn listen(&mut self, listening: Listening) {
        self.listening.push(listening);
    }

    /// Forwards a port on a host's `localhost`, unless it is already forwarded.
    pub fn publish(&mut self, at: Port, to: Port) {
        self.published.entry(at).or_insert(to);
    }

    /// Removes a process's listening sockets. Its connections stay open.
    pub(crate) fn stop_listening(&mut self, proc: u32) {
        self.listening.retain(|l| l.proc != proc);
    }

    /// Removes one listening socket of a process.
    pub(crate) fn close_port(&mut self, proc: u32, port: u16) {
        self.listening.retain(|l| (l.proc, l.port) != (proc, port));
    }

    /// Returns the hosts that listen on a port, in the order in which they opened it.
    pub(crate) fn listeners_on(&self, port: u16) -> impl Iterator<Item = u32> {
        self.listening.iter().filter(move |l| l.port == port).map(|l| l.host)
    }

    /// Returns the destination of a port that some host forwards.
    pub(crate) fn published_port(&self, port: u16) -> Option<Port> {
        self.published.iter().find(|((_, outside), _)| *outside == port).map(|(_, to)| *to)
    }

    /// Returns the number of connections, in any state.
    pub fn connections(&self) -> usize {
        self.conns.len() - self.free.len()
    }

    /// Resolves a host name as seen from host `at`.
    pub fn resolve(&self, at: u32, name: &str) -> Option<u32> {
        if is_localhost(name) {
            return Some(at);
        }
        self.host_named(name).filter(|of| !self.unresolved.contains_key(&(at, *of)))
    }

    /// Like [`Net::resolve`], for a lookup that a process makes: records the hit of a fault.
    pub(crate) fn look_up(&mut self, at: u32, name: &str) -> Option<u32> {
        let host = self.resolve(at, name);
        if host.is_none() {
            self.witness_lookup(at, name);
        }
        host
    }

    fn witness_lookup(&mut self, at: u32, name: &str) {
        let fault = self.host_named(name).and_then(|of| *self.unresolved.get(&(at, of))?);
        self.links.witnesses.hit(fault);
    }

    /// Records a hit for each name that a program's hosts file lacks. The world does not see the program's lookups.
    pub(crate) fn witness_missing_names(&mut self, at: u32) {
        for (_, fault) in self.unresolved.iter().filter(|((host, _), _)| *host == at) {
            self.links.witnesses.hit(*fault);
        }
    }

    fn host_named(&self, name: &str) -> Option<u32> {
        let found = self.hosts.iter().position(|known| **known == *name).map(|of| of as u32);
        let by_address = || self.addresses.iter().find(|(_, address)| address == name).map(|(of, _)| *of);
        found.or_else(by_address)
    }

    #[inline]
    fn find(&self, proc: u32, id: ConnId) -> Option<EndRef> {
        let conns = &self.by_proc[proc as usize];
        // Ids are consecutive, so the distance from the last id gives the exact index unless a connection in
        // between has been closed.
        let distance = conns.last()?.0.0.wrapping_sub(id.0);
        let guess = (conns.len() - 1).wrapping_sub(distance as usize);
        let at = match conns.get(guess) {
            Some((found, _)) if *found == id => guess,
            _ => conns.binary_search_by_key(&id, |(id, _)| *id).ok()?,
        };
        let packed = conns[at].1;
        Some(EndRef { packed, generation: self.conns[(packed >> 1) as usize].generation })
    }

    /// Returns the peer's end of a connection, the peer process, and the destination port.
    pub(crate) fn peer_of(&self, proc: u32, id: ConnId) -> Option<(EndRef, u32, u16)> {
        let end = self.find(proc, id)?.peer();
        Some((end, self.proc_at(end), self.conns[end.conn()].port))
    }

    /// Returns the open connections that a process has accepted, each with its own end.
    pub(crate) fn accepted_by(&self, proc: u32) -> Vec<(ConnId, EndRef)> {
        let ends =
            self.by_proc[proc as usize].iter().filter_map(|(id, _)| Some((*id, self.find(proc, *id)?)));
        ends.filter(|(_, end)| end.is_acceptor()).collect()
    }

    /// Returns the largest frame that the peer of an established connection accepts.
    pub(crate) fn frame_limit(&self, proc: u32, id: ConnId) -> Option<i32> {
        let end = self.find(proc, id)?.peer();
        Some(self.conns[end.conn()].ends[end.side()].frame_limit)
    }

    /// Returns the destination port of a connection.
    pub(crate) fn port_of(&self, end: EndRef) -> u16 {
        self.conns[end.conn()].port
    }

    /// Returns the process that owns an end.
    pub(crate) fn proc_at(&self, end: EndRef) -> u32 {
        self.conns[end.conn()].ends[end.side()].proc
    }

    fn unlist(&mut self, end: EndRef) {
        let conn_end = &self.conns[end.conn()].ends[end.side()];
        let conns = &mut self.by_proc[conn_end.proc as usize];
        if let Ok(index) = conns.binary_search_by_key(&conn_end.conn, |(id, _)| *id) {
            conns.remove(index);
        }
    }

    /// Assigns the process's connection id to an accepted connection.
    pub fn bind(&mut self, end: EndRef, id: ConnId) {
        let conn_end = &mut self.conns[end.conn()].ends[end.side()];
        conn_end.conn = id;
        conn_end.state = State::Open;
        let conns = &mut self.by_proc[conn_end.proc as usize];
        let index =
            conns.binary_search_by_key(&id, |(id, _)| *id).expect_err("a connection id is bound only once");
        conns.insert(index, (id, end.packed));
    }

    /// Returns true if frames are on their way on a connection that `sender` has opened to `receiver`, and perhaps closed
    /// since. Frames behind a blocked link do not count.
    pub(crate) fn has_frames_for(&self, sender: u32, receiver: u32) -> bool {
        self.conns.iter().any(|Conn { ends: [from, to], pipes: [pipe, _], .. }| {
            let sent = pipe.packets.iter().map(|packet| &packet.payload).chain(&pipe.backlog);
            let mut coming = sent.filter(|_| pipe.stall.is_none()).chain(&to.held);
            from.proc == sender
                && to.proc == receiver
                && to.state != State::Gone
                && coming.any(|payload| matches!(payload, Payload::Frame(_)))
        })
    }

    /// Stops delivering a connection's frames until [`Net::resume`].
    pub fn pause(&mut self, proc: u32, id: ConnId) {
        if let Some(end) = self.find(proc, id) {
            self.conns[end.conn()].ends[end.side()].paused = true;
        }
    }

    pub(crate) fn is_paused(&self, proc: u32, id: ConnId) -> bool {
        self.find(proc, id).is_some_and(|end| self.conns[end.conn()].ends[end.side()].paused)
    }

    /// Returns the frame if it can be delivered. If its connection has been paused in the meantime, holds it
    /// instead.
    #[inline]
    pub fn hold_back(&mut self, end: EndRef, frame: Rope) -> Option<Rope> {
        let conn = &mut self.conns[end.conn()];
        let conn_end = &mut conn.ends[end.side()];
        if conn.generation != end.generation || !conn_end.paused {
            return Some(frame);
        }
        conn_end.held.push_back(Payload::Frame(frame));
        None
    }

    /// Resumes a connection, and delivers in order what arrived while it was paused.
    pub fn resume(&mut self, proc: u32, id: ConnId, mut deliver: impl FnMut(Arrival)) {
        let Some(end) = self.find(proc, id) else { return };
        let conn_end = &mut self.conns[end.conn()].ends[end.side()];
        conn_end.paused = false;
        for payload in std::mem::take(&mut conn_end.held) {
            match payload {
                Payload::Frame(frame) => deliver(Arrival::Frame { conn: id, end, frame }),
                Payload::Oversized(announced) => deliver(Arrival::Oversized { conn: id, announced }),
                Payload::Fin => {
                    self.peer_gone(end);
                    deliver(Arrival::Closed { conn: id, error: ConnError::Closed });
                    return;
                }
                Payload::Hello | Payload::Reset | Payload::Window { .. } => {
                    unreachable!("{payload:?} is never held by a paused connection")
                }
            }
        }
    }

    /// Fast path of [`Net::due`] for a [`Kind::Arrive`] of a frame that can be delivered. Returns `None`,
    /// without any effect, if it does not apply.
    #[inline(always)]
    pub(crate) fn frame_due(
        &mut self,
        queue: &mut EventQueue,
        now: SimTime,
        a: u32,
        b: u32,
    ) -> Option<Delivery> {
        let sender = EndRef { packed: a, generation: b };
        let Conn { generation, ends, pipes, .. } = &mut self.conns[sender.conn()];
        let (from, to, pipe) = (&ends[sender.side()], &ends[sender.peer().side()], &mut pipes[sender.side()]);
        let deliverable = *generation == b && to.state == State::Open && !to.paused;
        if !deliverable || self.links.blocked(from.host, to.host) || !self.host_on[to.host as usize] {
            return None;
        }
        let Payload::Frame(_) = pipe.packets.front()?.payload else { return None };
        let Payload::Frame(frame) = pipe.packets.pop_front()?.payload else {
            unreachable!("the head was matched as a frame above")
        };
        let delivery =
            Delivery { proc: to.proc, incarnation: to.incarnation, conn: to.conn, end: sender.peer(), frame };
        pipe.armed = false;
        if !pipe.packets.is_empty() {
            self.arm(queue, now, sender);
        }
        Some(delivery)
    }

    /// Handles a network event that is due. Returns the process, incarnation and notification to deliver, if
    /// any.
    #[inline]
    pub fn due(
        &mut self,
        queue: &mut EventQueue,
        now: SimTime,
        kind: Kind,
        a: u32,
        b: u32,
    ) -> Option<(u32, u32, Arrival)> {
        let end = EndRef { packed: a, generation: b };
        if self.conns[end.conn()].generation != b {
            return None;
        }
        match kind {
            Kind::Arrive => self.arrive(queue, now, end),
            Kind::Syn => self.on_syn(queue, now, end),
            Kind::SynAck => self.on_syn_ack(queue, now, end),
            Kind::SynRefused => {
                let known = self.conns[end.conn()].ends[1].host != u32::MAX;
                self.connect_failed(end, if known { ConnError::Refused } else { ConnError::UnknownHost })
            }
            Kind::SynRetry => self.retry_syn(queue, now, end),
            Kind::Retransmit => self.retransmit(queue, now, end),
            Kind::Drain => self.drain(queue, now, end),
            Kind::KeepAlive => self.on_keep_alive(queue, now, end),
            Kind::ResetBack => self.on_reset(end),
            Kind::Wake
            | Kind::Timer
            | Kind::Boot
            | Kind::SyncDone
            | Kind::FaultStarts
            | Kind::Alarm
            | Kind::StallEnds
            | Kind::Intercept => {
                unreachable!("{kind:?} is not about a connection")
            }
        }
    }

    #[inline]
    fn arrive(
        &mut self,
        queue: &mut EventQueue,
        now: SimTime,
        sender: EndRef,
    ) -> Option<(u32, u32, Arrival)> {
        let conn = &mut self.conns[sender.conn()];
        let side = sender.side();
        let (from, to) = (conn.ends[side].host, conn.ends[1 - side].host);
        conn.pipes[side].armed = false;
        if self.links.blocks_data(from, to) || !self.host_on[to as usize] {
            self.stall(queue, now, sender);
            return None;
        }
        let packet = conn.pipes[side].packets.pop_front().expect("an armed direction has a packet in flight");
        let arrival = self.received(queue, now, sender, packet.payload);
        if self.conns[sender.conn()].generation == sender.generation {
            self.arm(queue, now, sender);
        }
        arrival
    }

    #[inline]
    fn received(
        &mut self,
        queue: &mut EventQueue,
        now: SimTime,
        sender: EndRef,
        payload: Payload,
    ) -> Option<(u32, u32, Arrival)> {
        let conn = &mut self.conns[sender.conn()];
        let end = sender.peer();
        let conn_end = &mut conn.ends[end.side()];
        let (proc, incarnation, id) = (conn_end.proc, conn_end.incarnation, conn_end.conn);
        let arrival = match (payload, conn_end.state) {
            (Payload::Window { remaining }, _) => {
                self.queue_window(now, sender, 0, remaining);
                return None;
            }
            (Payload::Fin | Payload::Reset, State::Gone) => {
                self.release(sender);
                return None;
            }
            (_, State::Gone) => {
                self.send_reset(queue, now, sender);
                return None;
            }
            (Payload::Hello, _) => return self.on_hello(queue, now, sender),
            (Payload::Reset, _) => {
                self.peer_gone(end);
                Arrival::Closed { conn: id, error: ConnError::Reset }
            }
            (payload, _) if conn_end.paused => {
                conn_end.held.push_back(payload);
                return None;
            }
            (Payload::Frame(frame), _) => Arrival::Frame { conn: id, end, frame },
            (Payload::Oversized(announced), _) => Arrival::Oversized { conn: id, announced },
            (Payload::Fin, _) => {
                self.peer_gone(end);
                Arrival::Closed { conn: id, error: ConnError::Closed }
            }
        };
        Some((proc, incarnation, arrival))
    }

    /// Returns the pairs of hosts that have a connection, with the lower host first.
    pub fn connected(&self) -> SortedSet<(u32, u32)> {
        let hosts = self.conns.iter().map(|conn| [0, 1].map(|side| conn.ends[side].host));
        hosts.map(|[a, b]| (a.min(b), a.max(b))).collect()
    }
}
