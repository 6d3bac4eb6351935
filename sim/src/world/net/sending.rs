//! Splits a sender's bytes into frames and transmits them within the window.

use wire::Rope;
use wire::drive::ConnId;

use super::super::agenda::{Agenda, Kind};
use super::super::time::SimTime;
use super::{Conn, EndRef, Links, Load, Net, Packet, Pipe, WINDOW};

impl Net {
    /// Sends a frame, including its size prefix. If it does not fit into the window, returns the number of
    /// bytes that are queued.
    #[inline(always)]
    pub fn send(
        &mut self,
        agenda: &mut Agenda,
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
                if !pipe.has_room(frame.len() + 4) {
                    return self.offer(agenda, now, end, Load::Frame(frame));
                }
                conn.transmit(&mut self.links, agenda, now, end, Load::Frame(frame));
                return None;
            }
        }
        self.send_stream(agenda, now, end, frame)
    }

    /// General path for bytes that are not exactly one frame: reassembles frames as a receiver would.
    #[cold]
    #[inline(never)]
    fn send_stream(&mut self, agenda: &mut Agenda, now: SimTime, end: EndRef, bytes: Rope) -> Option<usize> {
        let mut left = None;
        self.conns[end.conn()].pipes[end.side()].partial.append(bytes);
        loop {
            let conn = &mut self.conns[end.conn()];
            let limit = conn.ends[1 - end.side()].frame_limit;
            let pipe = &mut conn.pipes[end.side()];
            if pipe.broken {
                pipe.partial = Rope::new();
                return left;
            }
            if pipe.partial.len() < 4 {
                return left;
            }
            let mut prefix = [0; 4];
            pipe.partial.copy_to(0, &mut prefix);
            let size = i32::from_be_bytes(prefix);
            if size < 0 || size > limit {
                pipe.broken = true;
                left = self.offer(agenda, now, end, Load::Oversized(size)).or(left);
                continue;
            }
            if pipe.partial.len() - 4 < size as usize {
                return left;
            }
            let frame = pipe.partial.slice(4, size as usize);
            pipe.partial.advance(4 + size as usize);
            left = self.offer(agenda, now, end, Load::Frame(frame)).or(left);
        }
    }

    #[inline(never)]
    fn offer(&mut self, agenda: &mut Agenda, now: SimTime, end: EndRef, load: Load) -> Option<usize> {
        let pipe = &mut self.conns[end.conn()].pipes[end.side()];
        let len = load.len();
        if pipe.has_room(len) {
            self.transmit(agenda, now, end, load);
            return None;
        }
        pipe.backlog_bytes += len;
        pipe.backlog.push_back(load);
        Some(pipe.backlog_bytes)
    }

    pub(super) fn transmit(&mut self, agenda: &mut Agenda, now: SimTime, end: EndRef, load: Load) {
        self.conns[end.conn()].transmit(&mut self.links, agenda, now, end, load);
    }

    pub(super) fn arm(&mut self, agenda: &mut Agenda, now: SimTime, end: EndRef) {
        let pipe = &mut self.conns[end.conn()].pipes[end.side()];
        if pipe.armed || pipe.stall.is_some() {
            return;
        }
        if let Some(head) = pipe.queue.front() {
            pipe.armed = true;
            agenda.push_with(head.at.max(now), head.seq, Kind::Arrive, end.packed, end.generation);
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
    fn transmit(&mut self, links: &mut Links, agenda: &mut Agenda, now: SimTime, end: EndRef, load: Load) {
        let side = end.side();
        let (from, to) = (self.ends[side].host, self.ends[1 - side].host);
        let pipe = &mut self.pipes[side];
        let len = load.len();
        pipe.outstanding += len;
        let at = links.transit(now, from, to, len).max(pipe.last_arrival);
        pipe.last_arrival = at;
        let seq = agenda.take_seq();
        pipe.queue.push_back(Packet { at, seq, load });
        if !pipe.armed && pipe.stall.is_none() {
            pipe.armed = true;
            agenda.push_with(at, seq, Kind::Arrive, end.packed, end.generation);
        }
    }
}
