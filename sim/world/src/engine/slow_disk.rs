//! What waits for a slow disk.
//!
//! In Kafka, a slow operation blocks one thread: the handler of a request, or a replica fetcher. Everything else goes
//! on, above all the heartbeats. A node here handles each input at once, and the world then blocks the [`Worker`] that
//! would have done the work: its frames are held back, and its connection is not read, until the stall has passed.
//! To the other processes this looks like a slow network, so it cannot break a guarantee.

use std::collections::VecDeque;

use broker_core::io::Output;
use broker_core::net::{ChannelId, Peer};
use wire::Rope;
use wire::sans_io::ConnId;
use wire::sorted::SortedMap;

use super::World;
use super::process::InboxItem;
use super::step::Step;
use crate::ProcId;
use crate::disk::{FaultKind, Stall, Stalls};
use crate::queue::Kind;
use crate::time::SimTime;

/// A thread of Kafka that a disk can block.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Worker {
    /// The handler of an inbound connection's request.
    Handler(ConnId),
    /// The fetcher for a leader. It stays blocked if it reconnects.
    Fetcher(Peer),
}

#[derive(Clone, Debug)]
struct HeldFrame {
    until: SimTime,
    conn: ConnId,
    frame: Rope,
    /// The captured frame that caused it.
    cause: Option<u32>,
}

#[derive(Clone, Debug)]
pub(super) struct Blocked {
    pub until: SimTime,
    /// The directory of the last stall.
    pub dir: String,
    /// The connection that the worker used last.
    pub conn: ConnId,
    frames: VecDeque<HeldFrame>,
    /// True if the node itself has paused the connection, which then stays paused.
    paused_by_node: bool,
}

/// The blocked workers of a node.
#[derive(Clone, Debug, Default)]
pub(super) struct DiskWaits {
    pub workers: SortedMap<Worker, Blocked>,
    /// The time at which the writes in progress in each directory end.
    writes: SortedMap<String, SimTime>,
}

impl World {
    /// Blocks the workers that an input has stalled, and takes the frames of all blocked workers out of the node's
    /// outputs. `input` is the connection of the input, if that was a frame.
    #[cold]
    #[inline(never)]
    pub(super) fn wait_for_disk(&mut self, p: u32, input: Option<ConnId>, stalls: Option<Box<Stalls>>) {
        let mut waits = self.procs[p as usize].disk_waits.take().unwrap_or_default();
        let mut outputs = std::mem::take(&mut self.procs[p as usize].out.items);
        // The work of a timer or a metadata update delays the frames that it has produced.
        let mut waiting: Vec<ConnId> = match input.filter(|conn| self.worker(p, *conn).is_some()) {
            Some(conn) => vec![conn],
            None => outputs.iter().filter_map(destination).collect(),
        };
        waiting.sort_unstable();
        waiting.dedup();
        for stall in stalls.iter().flat_map(|stalls| &stalls.list) {
            let conns = if stall.conn.is_some() { stall.conn.as_slice() } else { &waiting };
            let ends = conns.iter().filter_map(|conn| self.block(&mut waits, p, *conn, stall));
            if let Some(end) = ends.max().filter(|_| stall.is_write) {
                waits.writes.insert(stall.dir.clone(), end);
            }
        }
        outputs.retain_mut(|output| !self.hold_output(&mut waits, p, output));
        let proc = &mut self.procs[p as usize];
        proc.out.items = outputs;
        proc.disk_waits = (!waits.workers.is_empty()).then_some(waits);
    }

    /// Returns the worker that uses a connection. Heartbeats and the other requests between nodes have threads that do
    /// not touch the disk, and the quorum waits for its own syncs.
    fn worker(&self, p: u32, conn: ConnId) -> Option<Worker> {
        let Some(node) = self.procs[p as usize].slot.own_node() else { return Some(Worker::Handler(conn)) };
        match node.outbound_channel(conn) {
            None => Some(Worker::Handler(conn)),
            Some((ChannelId::Fetcher { .. }, peer)) => Some(Worker::Fetcher(peer)),
            Some(_) => None,
        }
    }

    /// Adds a stall to the worker of a connection. Returns the time at which it ends.
    fn block(&mut self, waits: &mut DiskWaits, p: u32, conn: ConnId, stall: &Stall) -> Option<SimTime> {
        let worker = self.worker(p, conn)?;
        let start = waits.workers.get(&worker).map_or(self.now, |blocked| blocked.until.max(self.now));
        let until = (start + stall.time).max(waits.writes.get(&stall.dir).copied().unwrap_or_default());
        if until == self.now {
            return None;
        }
        let blocked = waits.workers.entry(worker).or_insert_with(|| {
            let paused_by_node = matches!(worker, Worker::Handler(_)) && self.stop_reading(p, conn);
            Blocked { until, dir: String::new(), conn, frames: VecDeque::new(), paused_by_node }
        });
        (blocked.until, blocked.dir) = (until, stall.dir.clone());
        self.queue.push(until, Kind::StallEnds, p, self.procs[p as usize].incarnation);
        Some(until)
    }

    /// Pauses a connection, including its frames in the inbox. Returns true if it was paused already.
    fn stop_reading(&mut self, p: u32, conn: ConnId) -> bool {
        let was_paused = self.net.is_paused(p, conn);
        self.net.pause(p, conn);
        self.procs[p as usize].inbox.retain(|item| match item {
            InboxItem::Frame { conn: of, end, frame } if *of == conn => {
                self.net.hold_back(*end, frame.clone()).is_some()
            }
            _ => true,
        });
        was_paused
    }

    /// Takes over an output of a blocked worker. Returns false if the output is not affected.
    fn hold_output(&self, waits: &mut DiskWaits, p: u32, output: &mut Output) -> bool {
        let (Output::Send { conn, .. } | Output::Pause { conn } | Output::Resume { conn }) = *output else {
            return false;
        };
        let Some(blocked) = self.worker(p, conn).and_then(|worker| waits.workers.get_mut(&worker)) else {
            return false;
        };
        blocked.conn = conn;
        if let Output::Send { frame, .. } = output {
            let cause = self.capture.as_ref().and_then(|capture| capture.handled(p));
            blocked.frames.push_back(HeldFrame {
                until: blocked.until,
                conn,
                frame: std::mem::take(frame),
                cause,
            });
        } else {
            blocked.paused_by_node = matches!(output, Output::Pause { .. });
        }
        true
    }

    /// Sends the frames whose stall has passed, and lets their workers continue.
    #[cold]
    #[inline(never)]
    pub(super) fn on_stall_end(&mut self, p: u32, incarnation: u32) -> Step {
        let (now, proc) = (self.now, &mut self.procs[p as usize]);
        let is_running = proc.incarnation == incarnation && !proc.paused;
        let Some(mut waits) = proc.disk_waits.take_if(|_| is_running) else { return Step::Internal };
        for (worker, blocked) in &mut waits.workers {
            let due = blocked.frames.partition_point(|held| held.until <= now);
            blocked.frames.drain(..due).for_each(|held| self.send_held(p, held));
            if let Worker::Handler(conn) = worker
                && blocked.until <= now
                && !blocked.paused_by_node
            {
                self.resume_conn(p, *conn);
            }
        }
        waits.workers.retain(|_, blocked| blocked.until > now);
        waits.writes.retain(|_, end| *end > now);
        self.procs[p as usize].disk_waits = (!waits.workers.is_empty()).then_some(waits);
        self.drain_inbox(p);
        Step::Ran(ProcId(p))
    }

    fn send_held(&mut self, p: u32, held: HeldFrame) {
        let current = self.capture.as_ref().and_then(|capture| capture.handled(p));
        self.capture.iter_mut().for_each(|capture| capture.set_handled(p, held.cause));
        self.send(p, held.conn, held.frame);
        self.capture.iter_mut().for_each(|capture| capture.set_handled(p, current));
    }

    /// Ends all stalls on a host once its disk is no longer slow.
    pub(super) fn end_stalls(&mut self, host: u32) {
        if self.hosts[host as usize].disk.faults().any(|fault| matches!(fault.kind, FaultKind::Slow(_))) {
            return;
        }
        for (p, proc) in (0..).zip(&mut self.procs).filter(|(_, proc)| proc.host == host) {
            let Some(waits) = &mut proc.disk_waits else { continue };
            waits.writes.clear();
            for blocked in waits.workers.values_mut() {
                blocked.until = self.now;
                blocked.frames.iter_mut().for_each(|held| held.until = self.now);
            }
            self.queue.push(self.now, Kind::StallEnds, p, proc.incarnation);
        }
    }
}

fn destination(output: &Output) -> Option<ConnId> {
    if let Output::Send { conn, .. } = output { Some(*conn) } else { None }
}
