//! Connection teardown: orderly close, reset, and the connections of a process that has exited.

use std::collections::VecDeque;

use wire::sans_io::{ConnError, ConnId};

use super::{Arrival, EndRef, ExitKind, Net, Payload, State};
use crate::queue::{EventQueue, Kind};
use crate::time::SimTime;

impl Net {
    /// Closes a connection after the data already sent. Data that a cut is holding back is dropped, except between
    /// programs.
    pub fn close(&mut self, queue: &mut EventQueue, now: SimTime, proc: u32, id: ConnId) {
        let Some(end) = self.find(proc, id) else { return };
        self.unlist(end);
        self.close_end(queue, now, end, ExitKind::Exit);
    }

    /// Removes the listeners and connection ends of a process that has exited.
    pub(crate) fn process_exited(
        &mut self,
        queue: &mut EventQueue,
        now: SimTime,
        proc: u32,
        exit_kind: ExitKind,
    ) {
        self.stop_listening(proc);
        for (_, packed) in std::mem::take(&mut self.by_proc[proc as usize]) {
            let generation = self.conns[(packed >> 1) as usize].generation;
            self.close_end(queue, now, EndRef { packed, generation }, exit_kind);
        }
    }

    fn close_end(&mut self, queue: &mut EventQueue, now: SimTime, end: EndRef, exit_kind: ExitKind) {
        let exit_kind = self.as_seen_by_peer(end, exit_kind);
        let conn = &mut self.conns[end.conn()];
        let side = end.side();
        let previous = conn.ends[side].state;
        conn.ends[side].state = State::Gone;
        conn.ends[side].held.clear();
        let never_established = previous == State::Opening && side == 0;
        if never_established || conn.ends[1 - side].state == State::Gone {
            self.release(end);
            return;
        }
        let pipe = &mut conn.pipes[side];
        pipe.lingers = conn.between_programs && exit_kind == ExitKind::Exit;
        let is_lost = pipe.stall.is_some() && !pipe.lingers;
        if is_lost {
            pipe.packets.clear();
        }
        if exit_kind != ExitKind::Exit || is_lost {
            pipe.backlog.clear();
            pipe.backlog_bytes = 0;
        }
        if is_lost {
            return;
        }
        match exit_kind {
            ExitKind::Exit if !pipe.backlog.is_empty() => pipe.backlog.push_back(Payload::Fin),
            ExitKind::Exit => self.transmit(queue, now, end, Payload::Fin),
            ExitKind::Killed => self.transmit(queue, now, end, Payload::Reset),
            ExitKind::PowerLost => {}
        }
    }

    /// Between programs, the state of the socket decides between an orderly close and a reset.
    fn as_seen_by_peer(&self, end: EndRef, exit_kind: ExitKind) -> ExitKind {
        let conn = &self.conns[end.conn()];
        if !conn.between_programs || exit_kind == ExitKind::PowerLost {
            return exit_kind;
        }
        let resets = conn.ends[end.side()].paused || self.options(end).resets_on_close;
        if resets { ExitKind::Killed } else { ExitKind::Exit }
    }

    pub(super) fn release(&mut self, end: EndRef) {
        self.sockets.remove(&end.packed);
        self.sockets.remove(&end.peer().packed);
        let conn = &mut self.conns[end.conn()];
        assert!(conn.generation == end.generation, "a connection is released once");
        conn.generation += 1;
        conn.pipes = Default::default();
        conn.ends.iter_mut().for_each(|e| e.held = VecDeque::new());
        self.free.push(end.conn() as u32);
    }

    /// Marks an end as closed after it has detected that its peer is gone.
    pub(super) fn peer_gone(&mut self, end: EndRef) {
        self.unlist(end);
        let conn = &mut self.conns[end.conn()];
        conn.ends[end.side()].state = State::Gone;
        if conn.ends[1 - end.side()].state == State::Gone {
            self.release(end);
        }
    }

    /// Sends a reset in response to data for a connection that the host does not know.
    pub(super) fn send_reset(&mut self, queue: &mut EventQueue, now: SimTime, sender: EndRef) {
        let conn = &mut self.conns[sender.conn()];
        if conn.ends[sender.side()].state == State::Gone {
            self.release(sender);
            return;
        }
        let (local, remote) = (conn.ends[1 - sender.side()].host, conn.ends[sender.side()].host);
        if conn.reset_pending || self.links.drops_packet(local, remote) {
            return;
        }
        conn.reset_pending = true;
        // The reset must not overtake data that the other end has already sent.
        let at = self.links.packet(now, local, remote).max(conn.pipes[1 - sender.side()].last_arrival);
        queue.push(at, Kind::ResetBack, sender.packed, sender.generation);
    }

    pub(super) fn on_reset(&mut self, end: EndRef) -> Option<(u32, u32, Arrival)> {
        let conn = &mut self.conns[end.conn()];
        conn.reset_pending = false;
        let (local, remote) = (conn.ends[1 - end.side()].host, conn.ends[end.side()].host);
        if self.links.drops_packet(local, remote) || conn.ends[end.side()].state == State::Gone {
            return None;
        }
        self.fail(end, ConnError::Reset)
    }

    /// Fails an open end, and returns the notification for its process.
    pub(super) fn fail(&mut self, end: EndRef, error: ConnError) -> Option<(u32, u32, Arrival)> {
        let at = &mut self.conns[end.conn()].ends[end.side()];
        at.held.clear();
        let (proc, incarnation, conn) = (at.proc, at.incarnation, at.conn);
        self.peer_gone(end);
        Some((proc, incarnation, Arrival::Closed { conn, error }))
    }

    /// Resets all connections between two hosts. Both ends are notified immediately.
    pub(crate) fn reset_between(&mut self, a: u32, b: u32, mut notify: impl FnMut(u32, u32, Arrival)) {
        for at in 0..self.conns.len() as u32 {
            let generation = self.conns[at as usize].generation;
            let hosts = [0, 1].map(|side| self.conns[at as usize].ends[side].host);
            if (hosts != [a, b] && hosts != [b, a]) || self.free.contains(&at) {
                continue;
            }
            for side in 0..2 {
                let end = EndRef { packed: at << 1 | side, generation };
                if self.conns[at as usize].generation != generation {
                    break;
                }
                match self.conns[at as usize].ends[end.side()].state {
                    State::Open => {
                        if let Some((proc, incarnation, arrival)) = self.fail(end, ConnError::Reset) {
                            notify(proc, incarnation, arrival);
                        }
                    }
                    State::Opening if side == 0 => {
                        if let Some((proc, incarnation, arrival)) = self.connect_failed(end, ConnError::Reset)
                        {
                            notify(proc, incarnation, arrival);
                        }
                    }
                    State::Opening => {
                        self.conns[at as usize].ends[1].state = State::Gone;
                        if self.conns[at as usize].ends[0].state == State::Gone {
                            self.release(end);
                        }
                    }
                    State::Gone => {}
                }
            }
        }
    }
}
