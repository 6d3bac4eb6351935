//! Connections over the links, as processes see TCP.
//!
//! - In order per connection; only the head of a direction's queue has a key in the agenda.
//! - Setting up costs a round trip, and longer where the link says so. A host whose resolver fails finds nobody. A host that runs refuses what no process listens for; a host that is off or cut off is
//!   silent until the time-out that Linux has (127 s), while requests are sent again after 1, 2, 4 … s.
//! - What does not arrive because of a cut, a jam or a host that is off is sent again after 200 ms, 400 ms, … 120 s, and
//!   so arrives some time after the heal, unless the sender has closed. After 924 s the sender gives up.
//! - A dead process resets its connections, in order behind what it had sent. A host that lost its power says nothing;
//!   when it is back, it resets whoever still sends to a connection that it does not know.
//! - Buffers are finite: beyond [`WINDOW`] bytes that the receiver has not taken, frames wait at the sender, who hears of
//!   it (`Sent`), and of their draining.

mod closing;
mod resending;
mod sending;
mod setup;

use std::collections::VecDeque;
use std::sync::Arc;

use broker_core::io::Listener;
use wire::Rope;
use wire::drive::{ConnError, ConnId, Nanos};
use wire::sorted::{SortedMap, SortedSet};

use super::agenda::{Agenda, Kind, Seq};
use super::link::Links;
use super::time::SimTime;

/// What the buffers of both kernels hold together, in bytes: Kafka asks for 100 KiB on each side
/// (`socket.send.buffer.bytes`, `socket.receive.buffer.bytes`). A single larger frame still passes, alone.
pub const WINDOW: usize = 200 * 1024;

/// One end of a connection: its place in the table and which of the two. Stale once its generation has passed.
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

    /// The other end.
    pub(super) fn peer(self) -> EndRef {
        EndRef { packed: self.packed ^ 1, generation: self.generation }
    }

    /// Whether it is the end of the process that was connected to.
    pub(super) fn is_acceptor(self) -> bool {
        self.side() == 1
    }

    /// A number that no other connection has.
    pub(super) fn connection(self) -> u64 {
        u64::from(self.generation) << 32 | self.conn() as u64
    }

    /// Its place among all ends, and which of those that have the place one after the other.
    pub(super) fn place(self) -> (usize, u32) {
        (self.packed as usize, self.generation)
    }
}

/// What a connection brings to a process: `conn` is the id by which the process knows it, `end` its end of it.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "described as a whole")]
pub enum Arrival {
    /// Somebody connected. The process's connection id is bound with [`Net::bind`].
    Accepted { end: EndRef, listener: Listener, from_host: u32 },
    /// A connection that was asked for stands.
    Connected { conn: ConnId },
    /// A connection that was asked for could not be made.
    ConnectFailed { conn: ConnId, why: ConnError },
    /// A frame, without its prefix.
    Frame { conn: ConnId, end: EndRef, frame: Rope },
    /// The announcement of a frame that is too large.
    Oversized { conn: ConnId, announced: i32 },
    /// A jam drains.
    Sent { conn: ConnId, bytes_left: usize },
    /// The connection is gone.
    Closed { conn: ConnId, why: ConnError },
}

/// A frame that reached its process.
#[derive(Debug)]
#[allow(missing_docs, reason = "as in Arrival")]
pub struct Delivery {
    pub proc: u32,
    pub incarnation: u32,
    pub conn: ConnId,
    pub end: EndRef,
    pub frame: Rope,
}

/// How a process leaves its connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Leaving {
    /// It exited: what was sent is still delivered, then the peer sees an orderly close.
    Exit,
    /// It was killed: peers see a reset.
    Killed,
    /// Its host lost power: peers see nothing.
    PowerLost,
}

/// A process that listens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Listening {
    /// Its host.
    pub host: u32,
    /// The port.
    pub port: u16,
    /// Which of its listeners that is.
    pub listener: Listener,
    /// The largest frame that it takes.
    pub frame_limit: i32,
    /// The process.
    pub proc: u32,
    /// Its incarnation.
    pub incarnation: u32,
}

#[derive(Clone, Debug)]
enum Load {
    Hello,
    Frame(Rope),
    Oversized(i32),
    Fin,
    Reset,
}

impl Load {
    fn len(&self) -> usize {
        if let Load::Frame(frame) = self { frame.len() + 4 } else { 0 }
    }
}

#[derive(Clone, Debug)]
struct Packet {
    at: SimTime,
    seq: Seq,
    load: Load,
}

#[derive(Clone, Copy, Debug)]
struct Stall {
    since: SimTime,
    timeout: Nanos,
}

/// What one end sends to the other.
#[derive(Clone, Debug, Default)]
struct Pipe {
    /// On its way, in order.
    queue: VecDeque<Packet>,
    /// Whether the head of `queue` has a key in the agenda.
    armed: bool,
    last_arrival: SimTime,
    /// Nothing gets through; a retransmission is in the agenda.
    stall: Option<Stall>,
    /// On its way, or with the receiver but not yet taken, in bytes.
    outstanding: usize,
    /// Taken by the receiver, whose acknowledgement did not get through, in bytes.
    unacknowledged: usize,
    ack_stall: Option<Stall>,
    drain_armed: bool,
    /// What did not fit the window.
    backlog: VecDeque<Load>,
    backlog_bytes: usize,
    /// Bytes that are not yet a whole frame: only senders that are no Kafka processes leave any.
    partial: Rope,
    /// The receiver gave up reading after an oversized frame.
    broken: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// The acceptor, until the connection reaches its process; the initiator, until it stands.
    Opening,
    Open,
    Gone,
}

#[derive(Clone, Debug)]
struct End {
    proc: u32,
    incarnation: u32,
    host: u32,
    conn: ConnId,
    state: State,
    listener: Listener,
    frame_limit: i32,
    /// The process takes no frames now; they are kept in `held`.
    paused: bool,
    held: VecDeque<Load>,
}

#[derive(Clone, Debug)]
struct Conn {
    generation: u32,
    ends: [End; 2],
    pipes: [Pipe; 2],
    port: u16,
    attempt: u32,
    reset_back: bool,
}

/// A host, and a port of it.
pub type Port = (u32, u16);

/// Whether a name means the host on which it is said.
pub fn is_localhost(name: &str) -> bool {
    matches!(name, "localhost" | "127.0.0.1" | "::1")
}

/// Hosts, links and connections.
#[derive(Clone, Debug)]
pub struct Net {
    /// The links.
    pub links: Links,
    hosts: Vec<Arc<str>>,
    host_on: Vec<bool>,
    /// Names that cannot be resolved: (by whom, whose).
    unresolved: SortedSet<(u32, u32)>,
    listening: Vec<Listening>,
    /// Ports of a host's `localhost` that lead to a port of another host.
    published: SortedMap<Port, Port>,
    conns: Vec<Conn>,
    free: Vec<u32>,
    /// For each process: its connections by id, sorted, since ids only grow.
    by_proc: Vec<Vec<(ConnId, u32)>>,
}

impl Net {
    /// No hosts yet.
    pub fn new(links: Links) -> Net {
        Net {
            links,
            hosts: Vec::new(),
            host_on: Vec::new(),
            unresolved: SortedSet::new(),
            listening: Vec::new(),
            published: SortedMap::new(),
            conns: Vec::new(),
            free: Vec::new(),
            by_proc: Vec::new(),
        }
    }

    /// Adds a host that is on.
    pub fn add_host(&mut self, name: &str) {
        self.links.add_host(name);
        self.hosts.push(name.into());
        self.host_on.push(true);
    }

    /// Adds a process.
    pub fn add_proc(&mut self) {
        self.by_proc.push(Vec::new());
    }

    /// Whether a host is on.
    pub fn host_is_on(&self, host: u32) -> bool {
        self.host_on[host as usize]
    }

    /// Turns a host on or off. What its processes leave behind is told by [`Net::process_left`].
    pub fn set_host_on(&mut self, host: u32, on: bool) {
        self.host_on[host as usize] = on;
    }

    /// From now on a host can (or cannot) find another by its name. Connections that stand do not mind.
    pub fn set_resolved(&mut self, at: u32, of: u32, resolved: bool) {
        if resolved {
            self.unresolved.remove(&(at, of));
        } else {
            self.unresolved.insert((at, of));
        }
    }

    /// Every name can be resolved by everybody.
    pub fn resolve_all(&mut self) {
        self.unresolved.clear();
    }

    /// A process listens from now on.
    pub fn listen(&mut self, listening: Listening) {
        self.listening.push(listening);
    }

    /// From now on a port of a host's `localhost` leads elsewhere, unless it is taken.
    pub fn publish(&mut self, at: Port, to: Port) {
        self.published.entry(at).or_insert(to);
    }

    /// A process listens no more. Its connections stay.
    pub fn stop_listening(&mut self, proc: u32) {
        self.listening.retain(|l| l.proc != proc);
    }

    /// How many connections exist, in any state.
    pub fn connections(&self) -> usize {
        self.conns.len() - self.free.len()
    }

    /// The host that a name means to somebody on `at`, if it can be resolved there now.
    pub fn resolve(&self, at: u32, name: &str) -> Option<u32> {
        if is_localhost(name) {
            return Some(at);
        }
        let found = self.hosts.iter().position(|known| **known == *name);
        found.map(|of| of as u32).filter(|of| !self.unresolved.contains(&(at, *of)))
    }

    #[inline]
    fn find(&self, proc: u32, id: ConnId) -> Option<EndRef> {
        let conns = &self.by_proc[proc as usize];
        // Ids are counted up, so a connection lies at most as far before the last one as their ids are apart, and
        // exactly there unless one between them has ended.
        let behind = conns.last()?.0.0.wrapping_sub(id.0);
        let guess = (conns.len() - 1).wrapping_sub(behind as usize);
        let at = match conns.get(guess) {
            Some((there, _)) if *there == id => guess,
            _ => conns.binary_search_by_key(&id, |(id, _)| *id).ok()?,
        };
        let packed = conns[at].1;
        Some(EndRef { packed, generation: self.conns[(packed >> 1) as usize].generation })
    }

    /// The other end of a process's connection, whose it is, and the port that was connected to.
    pub(super) fn across(&self, proc: u32, id: ConnId) -> Option<(EndRef, u32, u16)> {
        let end = self.find(proc, id)?.peer();
        Some((end, self.proc_at(end), self.conns[end.conn()].port))
    }

    /// Whose end it is.
    pub(super) fn proc_at(&self, end: EndRef) -> u32 {
        self.conns[end.conn()].ends[end.side()].proc
    }

    fn unlist(&mut self, end: EndRef) {
        let at = &self.conns[end.conn()].ends[end.side()];
        let conns = &mut self.by_proc[at.proc as usize];
        if let Ok(place) = conns.binary_search_by_key(&at.conn, |(id, _)| *id) {
            conns.remove(place);
        }
    }

    /// Gives an accepted connection the id by which its process knows it.
    pub fn bind(&mut self, end: EndRef, id: ConnId) {
        let at = &mut self.conns[end.conn()].ends[end.side()];
        at.conn = id;
        at.state = State::Open;
        let conns = &mut self.by_proc[at.proc as usize];
        let place = conns.binary_search_by_key(&id, |(id, _)| *id).expect_err("connection ids are new");
        conns.insert(place, (id, end.packed));
    }

    /// The process takes no frames of this connection until [`Net::resume`].
    pub fn pause(&mut self, proc: u32, id: ConnId) {
        if let Some(end) = self.find(proc, id) {
            self.conns[end.conn()].ends[end.side()].paused = true;
        }
    }

    /// A frame that reached a process, if it may take it; one whose connection was paused meanwhile is kept here.
    #[inline]
    pub fn hold_back(&mut self, end: EndRef, frame: Rope) -> Option<Rope> {
        let conn = &mut self.conns[end.conn()];
        let at = &mut conn.ends[end.side()];
        if conn.generation != end.generation || !at.paused {
            return Some(frame);
        }
        at.held.push_back(Load::Frame(frame));
        None
    }

    /// Gives back what arrived while the connection was paused, in order.
    pub fn resume(&mut self, proc: u32, id: ConnId, mut arrived: impl FnMut(Arrival)) {
        let Some(end) = self.find(proc, id) else { return };
        let at = &mut self.conns[end.conn()].ends[end.side()];
        at.paused = false;
        for load in std::mem::take(&mut at.held) {
            match load {
                Load::Frame(frame) => arrived(Arrival::Frame { conn: id, end, frame }),
                Load::Oversized(announced) => arrived(Arrival::Oversized { conn: id, announced }),
                Load::Fin => {
                    self.lost(end);
                    arrived(Arrival::Closed { conn: id, why: ConnError::Closed });
                    return;
                }
                Load::Hello | Load::Reset => unreachable!("never held"),
            }
        }
    }

    /// [`Net::due`] for a [`Kind::Arrive`], if it is a frame and nothing is in its way. `None`: nothing was done.
    #[inline(always)]
    pub fn frame_due(&mut self, agenda: &mut Agenda, now: SimTime, a: u32, b: u32) -> Option<Delivery> {
        let sender = EndRef { packed: a, generation: b };
        let Conn { generation, ends, pipes, .. } = &mut self.conns[sender.conn()];
        let (from, to, pipe) = (&ends[sender.side()], &ends[sender.peer().side()], &mut pipes[sender.side()]);
        let is_taken = *generation == b && to.state == State::Open && !to.paused;
        if !is_taken || self.links.blocked(from.host, to.host) || !self.host_on[to.host as usize] {
            return None;
        }
        let Load::Frame(_) = pipe.queue.front()?.load else { return None };
        let Load::Frame(frame) = pipe.queue.pop_front()?.load else { unreachable!("just seen") };
        let delivery =
            Delivery { proc: to.proc, incarnation: to.incarnation, conn: to.conn, end: sender.peer(), frame };
        pipe.armed = false;
        if !pipe.queue.is_empty() {
            self.arm(agenda, now, sender);
        }
        Some(delivery)
    }

    /// Something that this module put into the agenda is due. `Some`: a process hears of it.
    #[inline]
    pub fn due(
        &mut self,
        agenda: &mut Agenda,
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
            Kind::Arrive => self.arrive(agenda, now, end),
            Kind::Syn => self.syn_arrives(agenda, now, end),
            Kind::SynAck => self.syn_ack_arrives(agenda, now, end),
            Kind::SynRefused => {
                let known = self.conns[end.conn()].ends[1].host != u32::MAX;
                self.connect_failed(end, if known { ConnError::Refused } else { ConnError::UnknownHost })
            }
            Kind::SynRetry => self.retry_syn(agenda, now, end),
            Kind::Retransmit => self.retransmit(agenda, now, end),
            Kind::Drain => self.drain(agenda, now, end),
            Kind::ResetBack => self.reset_back_arrives(end),
            Kind::Wake | Kind::Timer | Kind::Boot | Kind::SyncDone | Kind::FaultBegins | Kind::Alarm => {
                unreachable!("{kind:?} is not about a connection")
            }
        }
    }

    #[inline]
    fn arrive(&mut self, agenda: &mut Agenda, now: SimTime, sender: EndRef) -> Option<(u32, u32, Arrival)> {
        let conn = &mut self.conns[sender.conn()];
        let side = sender.side();
        let (from, to) = (conn.ends[side].host, conn.ends[1 - side].host);
        conn.pipes[side].armed = false;
        if self.links.blocked(from, to) || !self.host_on[to as usize] {
            self.stall(agenda, now, sender);
            return None;
        }
        let packet = conn.pipes[side].queue.pop_front().expect("an armed direction has a head");
        let arrival = self.received(agenda, now, sender, packet.load);
        if self.conns[sender.conn()].generation == sender.generation {
            self.arm(agenda, now, sender);
        }
        arrival
    }

    #[inline]
    fn received(
        &mut self,
        agenda: &mut Agenda,
        now: SimTime,
        sender: EndRef,
        load: Load,
    ) -> Option<(u32, u32, Arrival)> {
        let conn = &mut self.conns[sender.conn()];
        let end = sender.peer();
        let at = &mut conn.ends[end.side()];
        let (proc, incarnation, id) = (at.proc, at.incarnation, at.conn);
        let arrival = match (load, at.state) {
            (Load::Fin | Load::Reset, State::Gone) => {
                self.release(sender);
                return None;
            }
            (_, State::Gone) => {
                self.reset_back(agenda, now, sender);
                return None;
            }
            (Load::Hello, _) => return self.hello(agenda, now, sender),
            (Load::Reset, _) => {
                self.lost(end);
                Arrival::Closed { conn: id, why: ConnError::Reset }
            }
            (load, _) if at.paused => {
                at.held.push_back(load);
                return None;
            }
            (Load::Frame(frame), _) => Arrival::Frame { conn: id, end, frame },
            (Load::Oversized(announced), _) => Arrival::Oversized { conn: id, announced },
            (Load::Fin, _) => {
                self.lost(end);
                Arrival::Closed { conn: id, why: ConnError::Closed }
            }
        };
        Some((proc, incarnation, arrival))
    }

    /// The pairs of hosts between which there is a connection, the lower host first.
    pub fn connected(&self) -> SortedSet<(u32, u32)> {
        let hosts = self.conns.iter().map(|conn| [0, 1].map(|side| conn.ends[side].host));
        hosts.map(|[a, b]| (a.min(b), a.max(b))).collect()
    }
}
