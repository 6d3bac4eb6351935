//! A misbehaving client that sends malformed and abusive requests.
//!
//! The client sends to the brokers at a fixed rate over a bounded number of connections, and draws the frames
//! from its own random stream. It closes connections at arbitrary moments, ignores responses, and sends
//! bursts of requests. A node must neither crash nor stall because of it: the result must be a Kafka error or
//! a closed connection.

pub mod frames;

use std::any::Any;

use broker_core::disk::Disk;
use broker_core::io::{Input, Listener, Output, Outputs};
use scenario::Attack;
use wire::Rope;
use wire::sans_io::{ConnId, Endpoint, Instant, Nanos, Now};
use wire::sorted::SortedMap;
use world::rng::SimRng;
use world::{Boot, Machine};

use frames::FrameGenerator;

/// Maximum number of open connections.
const MAX_CONNECTIONS: usize = 6;
/// Maximum number of frames that are sent without reading a response.
const MAX_BURST: u64 = 20;

/// Configuration of a hostile client.
#[derive(Clone, Debug)]
pub struct HostileSpec {
    pub targets: Vec<Endpoint>,
    /// Interval between frames.
    pub every: Nanos,
    /// Number of frames to send; `None` means unlimited.
    pub count: Option<u64>,
    /// Attacks to choose from; empty means all.
    pub attacks: Vec<Attack>,
    /// Names of existing topics.
    pub topics: Vec<String>,
}

/// Statistics for tests and reports.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Number of frames sent, by attack.
    pub sent: SortedMap<Attack, u64>,
    pub responses: u64,
    /// Connections closed by brokers.
    pub closed: u64,
    /// Connection attempts that failed.
    pub refused: u64,
}

#[derive(Clone)]
pub struct Hostile {
    spec: HostileSpec,
    frames: FrameGenerator,
    next_at: Instant,
    remaining: u64,
    /// True for connections that are established.
    conns: SortedMap<ConnId, bool>,
    pub counts: Counts,
}

impl Hostile {
    pub fn new(spec: HostileSpec, boot: &Boot<'_>) -> Hostile {
        let frames = FrameGenerator::new(SimRng::from_seed(boot.seed), spec.topics.clone());
        Hostile {
            frames,
            next_at: boot.now.mono,
            remaining: spec.count.unwrap_or(u64::MAX),
            conns: SortedMap::new(),
            counts: Counts::default(),
            spec,
        }
    }

    fn act(&mut self, now: Now, out: &mut Outputs) {
        self.next_at = Instant(now.mono.0 + self.spec.every.0);
        let established: Vec<ConnId> =
            self.conns.iter().filter(|(_, up)| **up).map(|(conn, _)| *conn).collect();
        if self.conns.len() < MAX_CONNECTIONS && (established.is_empty() || self.frames.below(3) == 0) {
            self.connect(out);
        }
        if established.is_empty() {
            return;
        }
        let conn = established[self.frames.below(established.len() as u64) as usize];
        let times = if self.frames.below(10) == 0 { 1 + self.frames.below(MAX_BURST) } else { 1 };
        for _ in 0..times.min(self.remaining) {
            self.attack(conn, out);
        }
        // Sometimes disconnect before the response can arrive.
        if self.frames.below(8) == 0 {
            self.conns.remove(&conn);
            out.items.push(Output::Close { conn, reason: "had enough".to_owned() });
        }
    }

    fn connect(&mut self, out: &mut Outputs) {
        let to = self.spec.targets[self.frames.below(self.spec.targets.len() as u64) as usize].clone();
        let conn = out.next_conn();
        self.conns.insert(conn, false);
        out.items.push(Output::Connect { conn, to });
    }

    fn attack(&mut self, conn: ConnId, out: &mut Outputs) {
        let kinds: &[Attack] = if self.spec.attacks.is_empty() { Attack::ALL } else { &self.spec.attacks };
        let attack = kinds[self.frames.below(kinds.len() as u64) as usize];
        let frame = self.frames.frame(attack);
        self.remaining -= 1;
        *self.counts.sent.entry(attack).or_default() += 1;
        out.items.push(Output::Send { conn, frame: Rope::from(frame.freeze()) });
    }
}

impl Machine for Hostile {
    fn handle(&mut self, now: Now, input: Input, _: &mut dyn Disk, out: &mut Outputs) {
        match input {
            Input::Timer if self.remaining > 0 && now.mono >= self.next_at => self.act(now, out),
            Input::Connected { conn } => {
                if let Some(up) = self.conns.get_mut(&conn) {
                    *up = true;
                }
            }
            Input::ConnectFailed { conn, .. } => {
                self.conns.remove(&conn);
                self.counts.refused += 1;
            }
            Input::Closed { conn, .. } => {
                self.conns.remove(&conn);
                self.counts.closed += 1;
            }
            Input::Frame { .. } => self.counts.responses += 1,
            Input::Shutdown => out.items.push(Output::Stopped),
            _ => {}
        }
    }

    fn deadline(&self) -> Option<Instant> {
        (self.remaining > 0).then_some(self.next_at)
    }

    fn listeners(&self) -> Vec<(u16, Listener)> {
        Vec::new()
    }

    fn box_clone(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }

    fn as_any(&self) -> &dyn Any {
        self
    }
}
