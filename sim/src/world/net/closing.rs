//! Connection teardown: orderly close, reset, and the connections of a process that has exited.

use std::collections::VecDeque;

use wire::drive::{ConnError, ConnId};

use super::super::agenda::{Agenda, Kind};
use super::super::time::SimTime;
use super::{Arrival, EndRef, Leaving, Load, Net, State};

impl Net {
    /// Closes a connection after the data already sent. Data that a cut is holding back is dropped.
    pub fn close(&mut self, agenda: &mut Agenda, now: SimTime, proc: u32, id: ConnId) {
        let Some(end) = self.find(proc, id) else { return };
        self.unlist(end);
        self.leave(agenda, now, end, Leaving::Exit);
    }

    /// Removes the listeners and connection ends of a process that has exited.
    pub fn process_left(&mut self, agenda: &mut Agenda, now: SimTime, proc: u32, how: Leaving) {
        self.stop_listening(proc);
        for (_, packed) in std::mem::take(&mut self.by_proc[proc as usize]) {
            let generation = self.conns[(packed >> 1) as usize].generation;
            self.leave(agenda, now, EndRef { packed, generation }, how);
        }
    }

    fn leave(&mut self, agenda: &mut Agenda, now: SimTime, end: EndRef, how: Leaving) {
        let conn = &mut self.conns[end.conn()];
        let side = end.side();
        let was = conn.ends[side].state;
        conn.ends[side].state = State::Gone;
        conn.ends[side].held.clear();
        let never_stood = was == State::Opening && side == 0;
        if never_stood || conn.ends[1 - side].state == State::Gone {
            self.release(end);
            return;
        }
        let pipe = &mut conn.pipes[side];
        if pipe.stall.is_some() {
            pipe.queue.clear();
        }
        if how != Leaving::Exit || pipe.stall.is_some() {
            pipe.backlog.clear();
            pipe.backlog_bytes = 0;
        }
        if pipe.stall.is_some() {
            return;
        }
        match how {
            Leaving::Exit if !pipe.backlog.is_empty() => pipe.backlog.push_back(Load::Fin),
            Leaving::Exit => self.transmit(agenda, now, end, Load::Fin),
            Leaving::Killed => self.transmit(agenda, now, end, Load::Reset),
            Leaving::PowerLost => {}
        }
    }

    pub(super) fn release(&mut self, end: EndRef) {
        let conn = &mut self.conns[end.conn()];
        assert!(conn.generation == end.generation, "a connection is released once");
        conn.generation += 1;
        conn.pipes = Default::default();
        conn.ends.iter_mut().for_each(|e| e.held = VecDeque::new());
        self.free.push(end.conn() as u32);
    }

    /// Marks an end as closed after it has detected that its peer is gone.
    pub(super) fn lost(&mut self, end: EndRef) {
        self.unlist(end);
        let conn = &mut self.conns[end.conn()];
        conn.ends[end.side()].state = State::Gone;
        if conn.ends[1 - end.side()].state == State::Gone {
            self.release(end);
        }
    }

    /// Sends a reset in response to data for a connection that the host does not know.
    pub(super) fn reset_back(&mut self, agenda: &mut Agenda, now: SimTime, sender: EndRef) {
        let conn = &mut self.conns[sender.conn()];
        if conn.ends[sender.side()].state == State::Gone {
            self.release(sender);
            return;
        }
        let (here, there) = (conn.ends[1 - sender.side()].host, conn.ends[sender.side()].host);
        if conn.reset_back || self.links.cut(here, there) {
            return;
        }
        conn.reset_back = true;
        // The reset must not overtake data that the other end has already sent.
        let at = self.links.packet(now, here, there).max(conn.pipes[1 - sender.side()].last_arrival);
        agenda.push(at, Kind::ResetBack, sender.packed, sender.generation);
    }

    pub(super) fn reset_back_arrives(&mut self, end: EndRef) -> Option<(u32, u32, Arrival)> {
        let conn = &mut self.conns[end.conn()];
        conn.reset_back = false;
        let (here, there) = (conn.ends[1 - end.side()].host, conn.ends[end.side()].host);
        if self.links.cut(here, there) || conn.ends[end.side()].state == State::Gone {
            return None;
        }
        self.broken(end, ConnError::Reset)
    }

    /// Fails an open end, and returns the notification for its process.
    pub(super) fn broken(&mut self, end: EndRef, why: ConnError) -> Option<(u32, u32, Arrival)> {
        let at = &mut self.conns[end.conn()].ends[end.side()];
        at.held.clear();
        let (proc, incarnation, conn) = (at.proc, at.incarnation, at.conn);
        self.lost(end);
        Some((proc, incarnation, Arrival::Closed { conn, why }))
    }

    /// Resets all connections between two hosts. Both ends are notified immediately.
    pub fn reset_between(&mut self, a: u32, b: u32, mut heard: impl FnMut(u32, u32, Arrival)) {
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
                        if let Some((proc, incarnation, arrival)) = self.broken(end, ConnError::Reset) {
                            heard(proc, incarnation, arrival);
                        }
                    }
                    State::Opening if side == 0 => {
                        if let Some((proc, incarnation, arrival)) = self.connect_failed(end, ConnError::Reset)
                        {
                            heard(proc, incarnation, arrival);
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
