//! Splits a sender's bytes into frames and transmits them within the window.

use wire::Rope;
use wire::sans_io::ConnId;

use super::{Conn, EndRef, Links, Net, Packet, Payload, Pipe, WINDOW};
use crate::queue::{EventQueue, Kind, Seq};
use crate::time::SimTime;

impl Net {
    /// Sends a frame, including its size prefix. If it does not fit into the window, returns the number of
    /// bytes that are queued.
    #[inline(always)]
    pub fn send(
        &mut self,
        queue: &mut EventQueue,
        now: SimTime,
        proc: u32,
        id: ConnId,
        mut frame: Rope,
    ) -> Option<usize> {
        let end = self.find(proc, id)?;
        let conn = &mut self.conns[end.conn()];
        let side = end.side();
        let limit = conn.ends[1 - side].frame_limit;
        let pipe = &mut conn.pipes[side];
        // Fast path: Kafka processes write the size prefix and the whole frame at once.
        if let Some(prefix) = frame.head().first_chunk()
            && pipe.partial.is_empty()
        {
            let size = i32::from_be_bytes(*prefix);
            if size >= 0 && size as usize == frame.len() - 4 && size <= limit && !pipe.broken {
                frame.advance(4);
                if !pipe.has_room(frame.len() + 4) || self.links.has_limits {
                    return self.offer(queue, now, end, Payload::Frame(frame));
                }
                conn.transmit(&mut self.links, queue, now, end, Payload::Frame(frame));
                return None;
            }
        }
        self.send_stream(queue, now, end, frame)
    }

    /// General path for bytes that are not exactly one frame: reassembles frames as a receiver would.
    #[cold]
    #[inline(never)]
    fn send_stream(
        &mut self,
        queue: &mut EventQueue,
        now: SimTime,
        end: EndRef,
        bytes: Rope,
    ) -> Option<usize> {
        let mut queued = None;
        self.conns[end.conn()].pipes[end.side()].partial.append(bytes);
        loop {
            let conn = &mut self.conns[end.conn()];
            let limit = conn.ends[1 - end.side()].frame_limit;
            let pipe = &mut conn.pipes[end.side()];
            if pipe.broken {
                pipe.partial = Rope::new();
                return queued;
            }
            if pipe.partial.len() < 4 {
                return queued;
            }
            let mut prefix = [0; 4];
            pipe.partial.copy_to(0, &mut prefix);
            let size = i32::from_be_bytes(prefix);
            if size < 0 || size > limit {
                pipe.broken = true;
                queued = self.offer(queue, now, end, Payload::Oversized(size)).or(queued);
                continue;
            }
            if pipe.partial.len() - 4 < size as usize {
                return queued;
            }
            let frame = pipe.partial.slice(4, size as usize);
            pipe.partial.advance(4 + size as usize);
            queued = self.offer(queue, now, end, Payload::Frame(frame)).or(queued);
        }
    }

    #[inline(never)]
    fn offer(
        &mut self,
        queue: &mut EventQueue,
        now: SimTime,
        end: EndRef,
        payload: Payload,
    ) -> Option<usize> {
        let pipe = &mut self.conns[end.conn()].pipes[end.side()];
        let len = payload.len();
        if pipe.has_room(len) {
            self.transmit(queue, now, end, payload);
            return None;
        }
        pipe.backlog_bytes += len;
        pipe.backlog.push_back(payload);
        Some(pipe.backlog_bytes)
    }

    pub(super) fn transmit(&mut self, queue: &mut EventQueue, now: SimTime, end: EndRef, payload: Payload) {
        if self.links.has_limits {
            return self.transmit_within_limits(queue, now, end, payload);
        }
        self.conns[end.conn()].transmit(&mut self.links, queue, now, end, payload);
    }

    /// Transmits in a network that has idle timeouts or hosts with a bandwidth.
    #[inline(never)]
    fn transmit_within_limits(
        &mut self,
        queue: &mut EventQueue,
        now: SimTime,
        end: EndRef,
        payload: Payload,
    ) {
        let is_forgotten = !matches!(payload, Payload::Hello) && self.is_forgotten(now, end);
        let (conn, len) = (&mut self.conns[end.conn()], payload.len());
        conn.enqueue(&mut self.links, queue, now, end, payload);
        let pipe = &conn.pipes[end.side()];
        if !is_forgotten {
            let last = pipe.packets.len() - 1;
            self.queue_window(now, end, last, len);
            self.arm(queue, now, end);
        } else if pipe.stall.is_none() {
            self.stall(queue, now, end);
        }
    }

    /// Returns the arrival of the last packet that was sent on an open connection between two processes.
    pub(crate) fn last_arrival(&self, proc: u32, peer: u32) -> Option<SimTime> {
        let ends = self.by_proc.get(proc as usize)?.iter().filter_map(|(id, _)| self.find(proc, *id));
        let conns = ends.filter(|end| self.proc_at(end.peer()) == peer).map(|end| &self.conns[end.conn()]);
        conns.flat_map(|conn| &conn.pipes).map(|pipe| pipe.last_arrival).max()
    }

    pub(super) fn arm(&mut self, queue: &mut EventQueue, now: SimTime, end: EndRef) {
        let pipe = &mut self.conns[end.conn()].pipes[end.side()];
        if pipe.armed || pipe.stall.is_some() {
            return;
        }
        if let Some(head) = pipe.packets.front() {
            pipe.armed = true;
            queue.push_with(head.at.max(now), head.seq, Kind::Arrive, end.packed, end.generation);
        }
    }
}

impl Pipe {
    /// Returns true if `len` more bytes fit into the window.
    #[inline(always)]
    fn has_room(&self, len: usize) -> bool {
        self.backlog.is_empty() && (self.outstanding == 0 || self.outstanding + len <= WINDOW)
    }
}

impl Conn {
    #[inline(always)]
    fn transmit(
        &mut self,
        links: &mut Links,
        queue: &mut EventQueue,
        now: SimTime,
        end: EndRef,
        payload: Payload,
    ) {
        let (at, seq) = self.enqueue(links, queue, now, end, payload);
        let pipe = &mut self.pipes[end.side()];
        if !pipe.armed && pipe.stall.is_none() {
            pipe.armed = true;
            queue.push_with(at, seq, Kind::Arrive, end.packed, end.generation);
        }
    }

    /// Appends a packet to those in flight. Returns the time and the sequence number of its arrival.
    #[inline(always)]
    fn enqueue(
        &mut self,
        links: &mut Links,
        queue: &mut EventQueue,
        now: SimTime,
        end: EndRef,
        payload: Payload,
    ) -> (SimTime, Seq) {
        let side = end.side();
        let (from, to) = (self.ends[side].host, self.ends[1 - side].host);
        let pipe = &mut self.pipes[side];
        let len = payload.len();
        pipe.outstanding += len;
        let at = links.transit(now, from, to, len).max(pipe.last_arrival);
        pipe.last_arrival = at;
        let seq = queue.take_seq();
        pipe.packets.push_back(Packet { at, seq, payload });
        (at, seq)
    }
}
