//! Connection setup: SYN retransmission, refusal, and acceptance by the listening process.

use std::collections::VecDeque;

use broker_core::io::Listener;
use wire::sans_io::{ConnError, ConnId, Endpoint, Nanos};

use super::{Arrival, Conn, ConnEnd, EndRef, Net, Payload, State, is_localhost};
use crate::queue::{EventQueue, Kind};
use crate::time::SimTime;

const SYN_RETRIES: u32 = 6;
const SYN_TIMEOUT: Nanos = Nanos::from_secs(1);
const RESOLVE_DELAY: Nanos = Nanos::from_micros(200);

impl Net {
    /// Starts connecting. The result is delivered as an [`Arrival`].
    pub fn connect(
        &mut self,
        queue: &mut EventQueue,
        now: SimTime,
        from @ (_, _, host): (u32, u32, u32),
        id: ConnId,
        to: &Endpoint,
    ) {
        let destination = self.destination(host, to);
        if destination.0.is_none() {
            self.witness_lookup(host, &to.host);
        }
        self.connect_to_host(queue, now, from, id, destination);
    }

    /// Returns the host, if its name resolves, and the port at which a connection from `host` arrives.
    pub fn destination(&self, host: u32, to: &Endpoint) -> (Option<u32>, u16) {
        match self.published.get(&(host, to.port)) {
            Some(&(target, port)) if is_localhost(&to.host) => (Some(target), port),
            _ => (self.resolve(host, &to.host), to.port),
        }
    }

    /// Like [`Net::connect`], for a destination that is already resolved. `None` is a host that does not exist.
    pub(crate) fn connect_to_host(
        &mut self,
        queue: &mut EventQueue,
        now: SimTime,
        (proc, incarnation, host): (u32, u32, u32),
        id: ConnId,
        (target, port): (Option<u32>, u16),
    ) {
        let end = |proc, host, conn| ConnEnd {
            proc,
            incarnation,
            host,
            conn,
            state: State::Opening,
            listener: Listener::Broker,
            frame_limit: i32::MAX,
            paused: false,
            held: VecDeque::new(),
        };
        let ends = [end(proc, host, id), end(u32::MAX, target.unwrap_or(u32::MAX), ConnId(0))];
        let initiator = self.insert(ends, port);
        let conns = &mut self.by_proc[proc as usize];
        // The id was allocated when the process requested the connection. It may have accepted others since,
        // while it was busy.
        let index = conns.binary_search_by_key(&id, |(id, _)| *id).expect_err("a connection id is used once");
        conns.insert(index, (id, initiator.packed));
        match target {
            Some(_) => self.send_syn(queue, now, initiator),
            None => {
                queue.push(now + RESOLVE_DELAY, Kind::SynRefused, initiator.packed, initiator.generation);
            }
        }
    }

    pub(super) fn insert(&mut self, ends: [ConnEnd; 2], port: u16) -> EndRef {
        let conn = Conn {
            generation: 0,
            ends,
            pipes: Default::default(),
            port,
            attempt: 0,
            reset_pending: false,
            forgotten: false,
            between_programs: false,
        };
        let (index, generation) = match self.free.pop() {
            Some(index) => {
                let generation = self.conns[index as usize].generation;
                self.conns[index as usize] = Conn { generation, ..conn };
                (index, generation)
            }
            None => {
                self.conns.push(conn);
                (self.conns.len() as u32 - 1, 0)
            }
        };
        assert!(index < u32::MAX >> 1, "too many connections");
        EndRef { packed: index << 1, generation }
    }

    fn send_syn(&mut self, queue: &mut EventQueue, now: SimTime, initiator: EndRef) {
        let conn = &self.conns[initiator.conn()];
        let (from, to) = (conn.ends[0].host, conn.ends[1].host);
        let retry = Nanos(SYN_TIMEOUT.0 << conn.attempt).min(self.connect_time_left(initiator, conn.attempt));
        let arrives = self.links.transit(now, from, to, 64) + self.links.connect_delay(from, to);
        queue.push(arrives, Kind::Syn, initiator.packed, initiator.generation);
        queue.push(now + retry, Kind::SynRetry, initiator.packed, initiator.generation);
    }

    /// Returns what remains of TCP_USER_TIMEOUT when the SYN with this number is due.
    fn connect_time_left(&self, initiator: EndRef, attempt: u32) -> Nanos {
        let elapsed = (SYN_TIMEOUT.0 << attempt) - SYN_TIMEOUT.0;
        Nanos(self.user_timeout(initiator).map_or(u64::MAX, |timeout| timeout.0.saturating_sub(elapsed)))
    }

    /// Delivers a new connection to the process that was listening when the SYN arrived, if that incarnation
    /// is still listening.
    pub(super) fn on_hello(
        &mut self,
        queue: &mut EventQueue,
        now: SimTime,
        sender: EndRef,
    ) -> Option<(u32, u32, Arrival)> {
        let conn = &mut self.conns[sender.conn()];
        let end = sender.peer();
        let acceptor = &mut conn.ends[end.side()];
        let is_listening = self
            .listening
            .iter()
            .any(|l| (l.proc, l.incarnation, l.port) == (acceptor.proc, acceptor.incarnation, conn.port));
        if !is_listening {
            acceptor.state = State::Gone;
            self.send_reset(queue, now, sender);
            return None;
        }
        let accepted =
            Arrival::Accepted { end, listener: acceptor.listener, from_host: conn.ends[sender.side()].host };
        let acceptor = &self.conns[end.conn()].ends[end.side()];
        Some((acceptor.proc, acceptor.incarnation, accepted))
    }

    pub(super) fn on_syn(
        &mut self,
        queue: &mut EventQueue,
        now: SimTime,
        end: EndRef,
    ) -> Option<(u32, u32, Arrival)> {
        let conn = &mut self.conns[end.conn()];
        let (from, to) = (conn.ends[0].host, conn.ends[1].host);
        if conn.ends[0].state != State::Opening
            || self.links.drops_packet(from, to)
            || !self.host_on[to as usize]
        {
            return None;
        }
        let listening = self.listening.iter().find(|l| (l.host, l.port) == (to, conn.port)).copied();
        let reply_at = self.links.transit(now, to, from, 64);
        if self.links.drops_packet(to, from) {
            return None;
        }
        let kind = match listening {
            None => Kind::SynRefused,
            Some(l) => {
                let acceptor = &mut conn.ends[1];
                (acceptor.proc, acceptor.incarnation) = (l.proc, l.incarnation);
                (acceptor.listener, acceptor.frame_limit) = (l.listener, l.frame_limit);
                Kind::SynAck
            }
        };
        queue.push(reply_at, kind, end.packed, end.generation);
        None
    }

    pub(super) fn on_syn_ack(
        &mut self,
        queue: &mut EventQueue,
        now: SimTime,
        end: EndRef,
    ) -> Option<(u32, u32, Arrival)> {
        let initiator = &mut self.conns[end.conn()].ends[0];
        if initiator.state != State::Opening {
            return None;
        }
        initiator.state = State::Open;
        let (proc, incarnation, conn) = (initiator.proc, initiator.incarnation, initiator.conn);
        self.transmit(queue, now, end, Payload::Hello);
        Some((proc, incarnation, Arrival::Connected { conn }))
    }

    pub(super) fn connect_failed(&mut self, end: EndRef, error: ConnError) -> Option<(u32, u32, Arrival)> {
        let initiator = &self.conns[end.conn()].ends[0];
        if initiator.state != State::Opening {
            return None;
        }
        let (proc, incarnation, conn) = (initiator.proc, initiator.incarnation, initiator.conn);
        self.unlist(end);
        self.release(end);
        Some((proc, incarnation, Arrival::ConnectFailed { conn, error }))
    }

    pub(super) fn retry_syn(
        &mut self,
        queue: &mut EventQueue,
        now: SimTime,
        end: EndRef,
    ) -> Option<(u32, u32, Arrival)> {
        let conn = &self.conns[end.conn()];
        if conn.ends[0].state != State::Opening {
            return None;
        }
        if conn.attempt == SYN_RETRIES || self.connect_time_left(end, conn.attempt + 1) == Nanos::ZERO {
            return self.connect_failed(end, ConnError::TimedOut);
        }
        self.conns[end.conn()].attempt += 1;
        self.send_syn(queue, now, end);
        None
    }
}
