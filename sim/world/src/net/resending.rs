//! Retransmission of blocked frames and acknowledgements, until the sender gives up.

use wire::sans_io::{ConnError, Nanos};

use super::{Arrival, EndRef, Net, Stall, State, WINDOW};
use crate::link::{RETRANSMIT_TIMEOUT, RTO_MAX, RTO_MIN};
use crate::queue::{EventQueue, Kind};
use crate::time::SimTime;

/// The time for which Linux retransmits for a closed socket: eight attempts (`tcp_orphan_retries`).
const ORPHAN_TIMEOUT: Nanos = Nanos::from_millis(102_200);

impl Stall {
    /// Returns the time of the next attempt, which is no later than the end of TCP_USER_TIMEOUT.
    fn next_attempt(self, after_backoff: SimTime, user_timeout: Option<Nanos>) -> SimTime {
        user_timeout.map_or(after_backoff, |timeout| after_backoff.min(self.since + timeout))
    }
}

impl Net {
    /// Acknowledges a frame of `len` bytes that a process has taken, which lets its peer send more.
    #[inline(always)]
    pub fn taken(&mut self, queue: &mut EventQueue, now: SimTime, end: EndRef, len: usize) {
        let conn = &mut self.conns[end.conn()];
        if conn.generation != end.generation {
            return;
        }
        let sender = end.peer();
        let (local, remote) = (conn.ends[end.side()].host, conn.ends[sender.side()].host);
        let pipe = &mut conn.pipes[sender.side()];
        let blocked = self.links.drops_packet(local, remote);
        if !blocked && pipe.ack_stall.is_none() {
            pipe.outstanding -= len + 4;
            if pipe.backlog.is_empty() || pipe.drain_armed {
                return;
            }
            pipe.drain_armed = true;
            let at = self.links.packet(now, local, remote);
            return queue.push(at, Kind::Drain, sender.packed, sender.generation);
        }
        self.acknowledge_later(queue, now, sender, len);
    }

    #[cold]
    fn acknowledge_later(&mut self, queue: &mut EventQueue, now: SimTime, sender: EndRef, len: usize) {
        let pipe = &mut self.conns[sender.conn()].pipes[sender.side()];
        pipe.unacknowledged += len + 4;
        if pipe.ack_stall.is_none() {
            pipe.ack_stall = Some(Stall { since: now, timeout: RTO_MIN });
            if !pipe.drain_armed {
                pipe.drain_armed = true;
                queue.push(now + RTO_MIN, Kind::Drain, sender.packed, sender.generation);
            }
        }
    }

    /// Stalls a blocked direction until its retransmission timer fires. If the sender is gone, its data is
    /// dropped instead, unless it lingers.
    pub(super) fn stall(&mut self, queue: &mut EventQueue, now: SimTime, sender: EndRef) {
        let conn = &mut self.conns[sender.conn()];
        let side = sender.side();
        let (sender_gone, receiver_gone) =
            (conn.ends[side].state == State::Gone, conn.ends[1 - side].state == State::Gone);
        let pipe = &mut conn.pipes[side];
        if sender_gone && (!pipe.lingers || receiver_gone) {
            pipe.packets.clear();
            pipe.backlog.clear();
            pipe.backlog_bytes = 0;
            if receiver_gone {
                self.release(sender);
            }
            return;
        }
        pipe.stall = Some(Stall { since: now, timeout: RTO_MIN });
        queue.push(now + RTO_MIN, Kind::Retransmit, sender.packed, sender.generation);
    }

    pub(super) fn retransmit(
        &mut self,
        queue: &mut EventQueue,
        now: SimTime,
        sender: EndRef,
    ) -> Option<(u32, u32, Arrival)> {
        let user_timeout = self.user_timeout(sender);
        let idle_timeout = self.conns[sender.conn()].forgotten.then(|| self.idle_timeout(sender)).flatten();
        let conn = &mut self.conns[sender.conn()];
        conn.forgotten = idle_timeout.is_some();
        let side = sender.side();
        let (from, to) = (conn.ends[side].host, conn.ends[1 - side].host);
        let pipe = &mut conn.pipes[side];
        let stall = pipe.stall?;
        pipe.lingers &= now.since(stall.since) < user_timeout.unwrap_or(ORPHAN_TIMEOUT);
        if conn.ends[side].state == State::Gone && !pipe.lingers {
            pipe.stall = None;
            return None;
        }
        if now.since(stall.since) >= user_timeout.unwrap_or(RETRANSMIT_TIMEOUT) {
            return self.fail(sender, ConnError::TimedOut);
        }
        if self.links.blocks_data(from, to) || !self.host_on[to as usize] || conn.forgotten {
            let timeout = Nanos((stall.timeout.0 * 2).min(RTO_MAX.0));
            pipe.stall = Some(Stall { timeout, ..stall });
            queue.push(
                stall.next_attempt(now + timeout, user_timeout),
                Kind::Retransmit,
                sender.packed,
                sender.generation,
            );
            let (local, peer) = (&conn.ends[side], conn.ends[1 - side].proc);
            let first = idle_timeout.filter(|_| stall.timeout == RTO_MIN && !pipe.lingers);
            return first.map(|idle_timeout| {
                (local.proc, local.incarnation, Arrival::Forgotten { peer, idle_timeout })
            });
        }
        pipe.stall = None;
        if let Some(head) = pipe.packets.front_mut() {
            head.at = self.links.packet(now, from, to);
            pipe.last_arrival = pipe.last_arrival.max(head.at);
        }
        self.arm(queue, now, sender);
        None
    }

    /// Handles returning acknowledgements by sending from the backlog, or retries them if they are still
    /// blocked.
    pub(super) fn drain(
        &mut self,
        queue: &mut EventQueue,
        now: SimTime,
        sender: EndRef,
    ) -> Option<(u32, u32, Arrival)> {
        let user_timeout = self.user_timeout(sender);
        let conn = &mut self.conns[sender.conn()];
        let side = sender.side();
        let (local, remote) = (conn.ends[1 - side].host, conn.ends[side].host);
        let pipe = &mut conn.pipes[side];
        pipe.drain_armed = false;
        if let Some(stall) = pipe.ack_stall {
            if self.links.drops_packet(local, remote) {
                pipe.lingers &= now.since(stall.since) < user_timeout.unwrap_or(ORPHAN_TIMEOUT);
                if conn.ends[side].state == State::Gone && !pipe.lingers {
                    return None;
                }
                if now.since(stall.since) >= user_timeout.unwrap_or(RETRANSMIT_TIMEOUT) {
                    return self.fail(sender, ConnError::TimedOut);
                }
                let timeout = Nanos((stall.timeout.0 * 2).min(RTO_MAX.0));
                pipe.ack_stall = Some(Stall { timeout, ..stall });
                pipe.drain_armed = true;
                queue.push(
                    stall.next_attempt(now + timeout, user_timeout),
                    Kind::Drain,
                    sender.packed,
                    sender.generation,
                );
                return None;
            }
            pipe.ack_stall = None;
            pipe.outstanding -= std::mem::take(&mut pipe.unacknowledged);
        }
        let mut moved = false;
        loop {
            let pipe = &mut self.conns[sender.conn()].pipes[side];
            let Some(next) = pipe.backlog.front() else { break };
            let len = next.len();
            if pipe.outstanding > 0 && pipe.outstanding + len > WINDOW {
                break;
            }
            pipe.backlog_bytes -= len;
            let next = pipe.backlog.pop_front().expect("the front of the backlog was checked above");
            self.transmit(queue, now, sender, next);
            moved = true;
        }
        let conn = &self.conns[sender.conn()];
        let sender_end = &conn.ends[side];
        if !moved || sender_end.state != State::Open {
            return None;
        }
        let bytes_left = conn.pipes[side].backlog_bytes;
        Some((sender_end.proc, sender_end.incarnation, Arrival::Sent { conn: sender_end.conn, bytes_left }))
    }
}
