//! Tests of the world, using small state machines as processes.

mod determinism;
mod failures;
mod polling;

use std::any::Any;
use std::sync::Arc;

use broker_core::disk::{Disk, FileId};
use broker_core::event::Event;
use broker_core::io::{Input, Listener, Output, Outputs};
use bytes::{BufMut, Bytes, BytesMut};
use wire::Rope;
use wire::sans_io::{ConnError, ConnId, Endpoint, Instant, Nanos, Now};

use super::process::Machine;
use super::*;
use crate::*;

const SECOND: u64 = 1_000_000_000;

fn at(seconds: u64) -> SimTime {
    SimTime(seconds * SECOND)
}

fn frame(payload: &[u8]) -> Rope {
    let mut bytes = BytesMut::new();
    bytes.put_u32(payload.len() as u32);
    bytes.put_slice(payload);
    Rope::from(bytes.freeze())
}

/// A server that echoes each frame, records it, emits an event for it, and appends it to a file.
#[derive(Clone, Default)]
struct Echo {
    log: Vec<String>,
    frames: Vec<(u64, Bytes)>,
    file: Option<FileId>,
    /// Pauses a connection after this many frames.
    pause_after: Option<usize>,
    resume_at: Option<u64>,
    paused: Option<ConnId>,
    mute: bool,
    assert_on: Option<&'static [u8]>,
    conns: Vec<ConnId>,
}

impl Machine for Echo {
    fn handle(&mut self, now: Now, input: Input, disk: &mut dyn Disk, out: &mut Outputs) {
        match input {
            Input::Accepted { conn, peer, .. } => {
                self.conns.push(conn);
                self.log.push(format!("accepted {peer}"));
            }
            Input::Frame { conn, frame } => {
                assert!(self.assert_on.is_none_or(|odd| frame.to_bytes() != odd), "an odd frame");
                self.frames.push((now.mono.0, frame.to_bytes()));
                if let Some(file) = self.file {
                    disk.append(file, frame.pieces()).unwrap();
                }
                if out.events_wanted {
                    out.items.push(Output::Event(Event::ControllerResigned { epoch: 1 }));
                }
                if !self.mute {
                    out.items.push(Output::Send { conn, frame: super::tests::frame(&frame.to_bytes()) });
                }
                if Some(self.frames.len()) == self.pause_after {
                    self.paused = Some(conn);
                    out.items.push(Output::Pause { conn });
                }
            }
            Input::Timer => {
                self.resume_at = None;
                if let Some(conn) = self.paused.take() {
                    out.items.push(Output::Resume { conn });
                }
            }
            Input::Closed { reason: error, .. } => self.log.push(format!("closed: {error}")),
            Input::Oversized { announced, .. } => self.log.push(format!("oversized {announced}")),
            Input::Shutdown => {
                self.log.push("shutdown".into());
                out.items.push(Output::Stopped);
            }
            Input::Sent { bytes_left, .. } => self.log.push(format!("left {bytes_left}")),
            other => self.log.push(format!("{other:?}")),
        }
    }

    fn deadline(&self) -> Option<Instant> {
        self.paused.and(self.resume_at).map(Instant)
    }

    fn listeners(&self) -> Vec<(u16, Listener)> {
        vec![(9092, Listener::Broker)]
    }

    fn frame_limit(&self) -> i32 {
        1 << 20
    }

    fn box_clone(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }

    fn as_any(&self) -> &dyn Any {
        self
    }
}

/// A client that connects, reconnects after `retry`, and sends a frame of `size` bytes at the interval
/// `every`.
#[derive(Clone)]
struct Talker {
    to: Endpoint,
    every: u64,
    size: usize,
    retry: Option<u64>,
    next_at: u64,
    conn: Option<ConnId>,
    sent: u64,
    left: Vec<usize>,
    /// Send time and echo time of each frame.
    round_trips: Vec<(u64, u64)>,
    log: Vec<(u64, String)>,
    until: u64,
}

fn talker(to: &str, every: Nanos) -> Talker {
    Talker {
        to: Endpoint::new(to, 9092),
        every: every.0,
        size: 100,
        retry: Some(SECOND / 10),
        next_at: 0,
        conn: None,
        sent: 0,
        left: Vec::new(),
        round_trips: Vec::new(),
        log: Vec::new(),
        until: u64::MAX,
    }
}

impl Talker {
    fn lost(&mut self, now: Now, error: ConnError) {
        self.log.push((now.mono.0, error.to_string()));
        self.conn = None;
        self.next_at = self.retry.map_or(u64::MAX, |retry| now.mono.0 + retry);
    }
}

impl Machine for Talker {
    fn handle(&mut self, now: Now, input: Input, _: &mut dyn Disk, out: &mut Outputs) {
        match input {
            Input::Timer => match self.conn {
                None => {
                    let conn = out.next_conn();
                    self.conn = Some(conn);
                    self.next_at = u64::MAX;
                    out.items.push(Output::Connect { conn, to: self.to.clone() });
                }
                Some(conn) => {
                    let mut payload = vec![self.sent as u8; self.size];
                    payload[..8].copy_from_slice(&now.mono.0.to_be_bytes());
                    out.items.push(Output::Send { conn, frame: frame(&payload) });
                    self.sent += 1;
                    self.next_at = now.mono.0 + self.every;
                    if self.next_at > self.until {
                        self.next_at = u64::MAX;
                    }
                }
            },
            Input::Connected { .. } => {
                self.log.push((now.mono.0, "connected".into()));
                self.next_at = now.mono.0;
            }
            Input::ConnectFailed { reason: error, .. } | Input::Closed { reason: error, .. } => {
                self.lost(now, error)
            }
            Input::Frame { frame, .. } => {
                let mut sent = [0; 8];
                frame.copy_to(0, &mut sent);
                self.round_trips.push((u64::from_be_bytes(sent), now.mono.0));
            }
            Input::Sent { bytes_left, .. } => self.left.push(bytes_left),
            Input::Shutdown => out.items.push(Output::Stopped),
            other => panic!("{other:?}"),
        }
    }

    fn deadline(&self) -> Option<Instant> {
        (self.next_at != u64::MAX).then_some(Instant(self.next_at))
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

fn machine(
    name: &str,
    start: Between,
    cost: WorkCost,
    machine: impl Machine + Sync + Clone + 'static,
) -> ProcSpec {
    let make: MachineFactory = Arc::new(move |boot| {
        let _ = boot.seed;
        machine.box_clone()
    });
    ProcSpec { name: name.into(), host: name.into(), start, cost, factory: ProcessFactory::Machine(make) }
}

const AT_ONCE: Between = Between::exactly(Nanos::ZERO);

/// Builds a world with a server `s` and a client `c` that sends to it every 10 ms.
fn pair(seed: u64, echo: Echo, mut client_machine: Talker) -> (World, ProcId, ProcId) {
    let mut world = World::new(WorldSpec { seed, ..WorldSpec::default() });
    client_machine.to = Endpoint::new("s", 9092);
    let s = world.add_proc(machine("s", NODE_START_TIME, WorkCost::NODE, echo));
    let c = world.add_proc(machine("c", AT_ONCE, WorkCost::NONE, client_machine));
    (world, s, c)
}

fn every_10ms() -> Talker {
    talker("s", Nanos::from_millis(10))
}

fn echo(sim: &Simulation, s: ProcId) -> &Echo {
    sim.world().machine(s).expect("the server runs")
}

fn client(sim: &Simulation, c: ProcId) -> &Talker {
    sim.world().machine(c).expect("the client runs")
}

fn messages(log: &[(u64, String)]) -> Vec<&str> {
    log.iter().map(|(_, word)| word.as_str()).collect()
}

#[test]
fn connections_are_refused_until_the_server_listens() {
    let (world, s, c) = pair(7, Echo::default(), every_10ms());
    let (world, ()) = run(world, async move |sim| {
        sim.start(s).await.unwrap();
        sim.start(c).await.unwrap();
        assert_eq!(sim.world().state(s), ProcState::Starting);
        sim.run_until(at(2)).unwrap();
        let client = client(sim, c);
        let refused = messages(&client.log).iter().filter(|w| **w == "connection refused").count();
        assert!(
            (3..=6).contains(&refused),
            "startup takes 300 to 600 ms, with a retry every 100 ms: {:?}",
            client.log
        );
        assert_eq!(client.log.last().unwrap().1, "connected");
        let started = client.log.last().unwrap().0;
        assert!((SECOND * 3 / 10..SECOND * 8 / 10).contains(&started));
        for (sent, back) in &client.round_trips {
            let took = back - sent;
            // Two latencies of 200 to 600 µs, 10 µs of work, and 2 × 100 bytes at 1 µs per KiB.
            assert!((410_000..=1_211_000).contains(&took), "{took}");
        }
        assert!(client.round_trips.len() as u64 + 1 >= client.sent && client.sent > 100);
        assert_eq!(echo(sim, s).log, ["accepted 10.0.0.2"]);
        assert!(sim.step().unwrap().is_some());
    })
    .unwrap();
    assert!(world.counts().frames > 200);
    assert_eq!(world.connections(), 1);
}

#[test]
fn connecting_to_a_powered_off_host_times_out() {
    let (world, s, c) = pair(7, Echo::default(), every_10ms());
    run(world, async move |sim| {
        sim.start(s).await.unwrap();
        sim.run_until(at(1)).unwrap();
        let host = sim.world().host("s").unwrap();
        sim.power_off(host, Unsynced::ByChance).await.unwrap();
        assert_eq!(sim.world().state(s), ProcState::Down);
        sim.start(c).await.unwrap();
        sim.run_until(at(127)).unwrap();
        assert!(client(sim, c).log.is_empty());
        sim.run_until(at(129)).unwrap();
        assert_eq!(client(sim, c).log, [(128 * SECOND, "connection timed out".to_owned())]);
        assert!(sim.power_off(host, Unsynced::ByChance).await.is_err());
    })
    .unwrap();
    let (mut world, _, _) = pair(7, Echo::default(), every_10ms());
    let mut lost = every_10ms();
    (lost.to, lost.retry) = (Endpoint::new("nowhere", 9092), None);
    let l = world.add_proc(machine("lost", AT_ONCE, WorkCost::NONE, lost));
    run(world, async move |sim| {
        sim.start(l).await.unwrap();
        sim.run_until(at(1)).unwrap();
        assert_eq!(messages(&client(sim, l).log), ["unknown host"]);
    })
    .unwrap();
}

#[test]
fn frames_blocked_by_a_cut_arrive_after_the_heal() {
    for direction in [Direction::Both, Direction::Forth, Direction::Back] {
        let (world, s, c) = pair(7, Echo::default(), every_10ms());
        run(world, async move |sim| {
            sim.start(s).await.unwrap();
            sim.start(c).await.unwrap();
            sim.run_until(at(2)).unwrap();
            let (hc, hs) = ([sim.world().host("c").unwrap()], [sim.world().host("s").unwrap()]);
            sim.world_mut().cut(&hc, &hs, direction, false);
            sim.run_until(at(3)).unwrap();
            let (received, answered) = (echo(sim, s).frames.len(), client(sim, c).round_trips.len());
            sim.run_until(at(12)).unwrap();
            let reached = echo(sim, s).frames.len() > received;
            assert_eq!(reached, direction == Direction::Back, "a one-way cut blocks only its own direction");
            assert_eq!(client(sim, c).round_trips.len(), answered);
            sim.world_mut().heal(&hc, &hs, direction);
            sim.run_until(at(40)).unwrap();
            let (client, echo) = (client(sim, c), echo(sim, s));
            assert_eq!(messages(&client.log).last(), Some(&"connected"), "nothing was reset");
            assert!(client.sent > 3_700);
            assert!(
                client.round_trips.len() as u64 >= client.sent - 2,
                "all but the latest frames were echoed"
            );
            assert!(
                echo.frames.windows(2).all(|w| w[0].0 <= w[1].0 && w[0].1[..8] < w[1].1[..8]),
                "frames arrive in order"
            );
        })
        .unwrap();
    }
}

#[test]
fn a_cut_with_reset_breaks_connections_and_new_ones_hang() {
    let (world, s, c) = pair(7, Echo::default(), every_10ms());
    run(world, async move |sim| {
        sim.start(s).await.unwrap();
        sim.start(c).await.unwrap();
        sim.run_until(at(2)).unwrap();
        let (hc, hs) = ([sim.world().host("c").unwrap()], [sim.world().host("s").unwrap()]);
        let log = client(sim, c).log.len();
        sim.world_mut().cut(&hc, &hs, Direction::Both, true);
        assert_eq!(messages(&client(sim, c).log[log..]), ["connection reset by peer"]);
        assert_eq!(echo(sim, s).log.last().unwrap(), "closed: connection reset by peer");
        sim.run_until(at(10)).unwrap();
        assert_eq!(client(sim, c).log.len(), log + 1, "the new connection hangs");
        sim.world_mut().heal_everything();
        sim.run_until(at(18)).unwrap();
        assert_eq!(
            messages(&client(sim, c).log).last(),
            Some(&"connected"),
            "the connection attempt was retransmitted"
        );
    })
    .unwrap();
}

#[test]
fn jam_accepts_connections_but_delivers_nothing() {
    let (world, s, c) = pair(7, Echo::default(), every_10ms());
    run(world, async move |sim| {
        sim.start(s).await.unwrap();
        sim.run_until(at(1)).unwrap();
        let (hc, hs) = ([sim.world().host("c").unwrap()], [sim.world().host("s").unwrap()]);
        sim.world_mut().jam(&hc, &hs, Direction::Forth);
        sim.start(c).await.unwrap();
        sim.run_until(at(5)).unwrap();
        assert_eq!(messages(&client(sim, c).log), ["connected"]);
        assert!(echo(sim, s).log.is_empty() && echo(sim, s).frames.is_empty());
        sim.world_mut().heal(&hc, &hs, Direction::Forth);
        sim.run_until(at(15)).unwrap();
        assert!(client(sim, c).round_trips.len() > 1_000);
    })
    .unwrap();
}

#[test]
fn killed_process_resets_connections_but_power_loss_does_not() {
    let (world, s, c) = pair(7, Echo::default(), every_10ms());
    run(world, async move |sim| {
        sim.start(s).await.unwrap();
        sim.start(c).await.unwrap();
        sim.run_until(at(2)).unwrap();
        sim.kill(s).await.unwrap();
        assert_eq!(sim.world().state(s), ProcState::Down);
        assert!(sim.world().machine::<Echo>(s).is_none());
        assert!(sim.kill(s).await.is_err(), "killing a stopped process is rejected");
        sim.run_until(SimTime(2 * SECOND + SECOND / 20)).unwrap();
        assert_eq!(messages(&client(sim, c).log).last(), Some(&"connection reset by peer"));
        sim.start(s).await.unwrap();
        assert!(sim.start(s).await.is_err(), "starting a running process is rejected");
        assert_eq!(sim.world().incarnation(s), 2);
        sim.run_until(at(4)).unwrap();
        assert_eq!(messages(&client(sim, c).log).last(), Some(&"connected"));

        // A host without power sends nothing. Once it is back, it resets the connections that it does not
        // know.
        let log = client(sim, c).log.len();
        sim.power_off(sim.world().host("s").unwrap(), Unsynced::ByChance).await.unwrap();
        sim.run_until(at(10)).unwrap();
        assert_eq!(client(sim, c).log.len(), log);
        sim.start(s).await.unwrap();
        sim.run_until(at(30)).unwrap();
        let mut events = messages(&client(sim, c).log[log..]);
        events.dedup();
        assert_eq!(events, ["connection reset by peer", "connection refused", "connected"]);

        // A server that exits closes its connections cleanly, after the data that it had sent.
        let log = client(sim, c).log.len();
        sim.stop(s).await.unwrap();
        sim.run_until(SimTime(30 * SECOND + SECOND / 20)).unwrap();
        assert_eq!(sim.world().state(s), ProcState::Down);
        assert_eq!(sim.world().exit_code(s), Some(0));
        assert_eq!(messages(&client(sim, c).log[log..]), ["connection closed by peer"]);
    })
    .unwrap();
}

#[test]
fn death_during_a_cut_is_detected_by_the_next_frame() {
    let (world, s, c) = pair(7, Echo::default(), every_10ms());
    run(world, async move |sim| {
        sim.start(s).await.unwrap();
        sim.start(c).await.unwrap();
        sim.run_until(at(2)).unwrap();
        let (hc, hs) = ([sim.world().host("c").unwrap()], [sim.world().host("s").unwrap()]);
        sim.world_mut().cut(&hc, &hs, Direction::Both, false);
        sim.run_until(at(3)).unwrap();
        sim.kill(s).await.unwrap();
        sim.run_until(at(4)).unwrap();
        assert_eq!(messages(&client(sim, c).log).last(), Some(&"connected"));
        sim.world_mut().heal_cuts();
        sim.run_until(at(8)).unwrap();
        assert_eq!(messages(&client(sim, c).log).last(), Some(&"connection refused"));
        assert!(messages(&client(sim, c).log).contains(&"connection reset by peer"));
        assert!(sim.world().connections() <= 1, "only the current connection attempt remains");
    })
    .unwrap();
}

#[test]
fn sender_is_notified_of_backpressure_and_draining() {
    let mut client_machine = talker("s", Nanos::from_millis(1));
    (client_machine.size, client_machine.until) = (10_000, 2 * SECOND);
    let paused = Echo { pause_after: Some(5), resume_at: Some(3 * SECOND), mute: true, ..Echo::default() };
    let (world, s, c) = pair(7, paused, client_machine);
    run(world, async move |sim| {
        sim.start(s).await.unwrap();
        sim.start(c).await.unwrap();
        sim.run_until(at(2)).unwrap();
        assert_eq!(echo(sim, s).frames.len(), 5, "the connection is paused");
        let (sent, left) = (client(sim, c).sent, client(sim, c).left.clone());
        let fits = crate::net::WINDOW as u64 / 10_004;
        assert_eq!(left.len() as u64, sent - 5 - fits, "each frame that does not fit reports backpressure");
        assert!(left.windows(2).all(|w| w[0] < w[1]));
        sim.run_until(at(4)).unwrap();
        assert_eq!(echo(sim, s).frames.len() as u64, client(sim, c).sent);
        let drained = &client(sim, c).left[left.len()..];
        assert_eq!(drained.last(), Some(&0));
        assert!(drained.windows(2).all(|w| w[0] > w[1]));
    })
    .unwrap();
}

#[test]
fn paused_process_takes_no_input_until_resumed() {
    let (world, s, c) = pair(7, Echo::default(), every_10ms());
    run(world, async move |sim| {
        sim.start(s).await.unwrap();
        sim.start(c).await.unwrap();
        sim.run_until(at(2)).unwrap();
        sim.pause(s).await.unwrap();
        assert_eq!(sim.world().state(s), ProcState::Paused);
        let taken = echo(sim, s).frames.len();
        sim.run_until(at(5)).unwrap();
        assert_eq!(echo(sim, s).frames.len(), taken);
        assert!(sim.pause(s).await.is_err());
        sim.resume(s).await.unwrap();
        assert!(sim.resume(s).await.is_err());
        sim.run_until(at(6)).unwrap();
        assert!(echo(sim, s).frames.len() as u64 + 1 >= client(sim, c).sent);
        assert_eq!(messages(&client(sim, c).log).last(), Some(&"connected"));
        // A process that is paused while it starts does not run until it is resumed.
        sim.kill(s).await.unwrap();
        sim.start(s).await.unwrap();
        sim.pause(s).await.unwrap();
        sim.run_until(at(8)).unwrap();
        assert!(sim.world().machine::<Echo>(s).is_none());
        sim.resume(s).await.unwrap();
        sim.run_until(at(9)).unwrap();
        assert!(!echo(sim, s).frames.is_empty());
        // SIGKILL ends a stopped process, too.
        sim.pause(s).await.unwrap();
        sim.kill(s).await.unwrap();
        assert_eq!(sim.world().state(s), ProcState::Down);
    })
    .unwrap();
}

#[test]
fn work_takes_time() {
    let mut client_machine = talker("s", Nanos::from_millis(100));
    client_machine.size = 1 << 16;
    let (world, s, c) = pair(7, Echo { mute: true, ..Echo::default() }, client_machine);
    run(world, async move |sim| {
        sim.start(s).await.unwrap();
        sim.start(c).await.unwrap();
        sim.run_until(at(2)).unwrap();
        let mut busy = 0;
        while sim.world().now() < at(3) {
            let frames = echo(sim, s).frames.len();
            sim.step().unwrap();
            if echo(sim, s).frames.len() > frames {
                let ready = sim.world().procs[s.0 as usize].busy_until.unwrap();
                busy += 1;
                let size = client(sim, c).size as u64;
                assert_eq!(ready.since(sim.world().now()).0, 10_000 + size * 1_000 / 1024);
            }
        }
        assert_eq!(busy, 10);
    })
    .unwrap();
}

#[test]
fn partial_frames_are_reassembled_and_oversized_ones_rejected() {
    #[derive(Clone)]
    struct RawSender(u32, Option<ConnId>);
    impl Machine for RawSender {
        fn handle(&mut self, _: Now, input: Input, _: &mut dyn Disk, out: &mut Outputs) {
            match input {
                Input::Timer => {
                    self.0 += 1;
                    let conn = out.next_conn();
                    out.items.push(Output::Connect { conn, to: Endpoint::new("s", 9092) });
                }
                Input::Connected { conn } => {
                    self.1 = Some(conn);
                    let mut stream = frame(b"one");
                    stream.append(frame(b"two"));
                    stream.append(frame(b"three").slice(0, 6));
                    for bytes in [stream, frame(b"three").slice(6, 3)] {
                        out.items.push(Output::Send { conn, frame: bytes });
                    }
                    let huge = Bytes::from_static(&[0x00, 0x20, 0, 0, 1, 2, 3]);
                    out.items.push(Output::Send { conn, frame: Rope::from(huge) });
                    out.items.push(Output::Send { conn, frame: frame(b"never read") });
                }
                _ => {}
            }
        }
        fn deadline(&self) -> Option<Instant> {
            (self.0 == 0).then_some(Instant(SECOND))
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
    let (mut world, s, _) = pair(7, Echo { mute: true, ..Echo::default() }, every_10ms());
    let o = world.add_proc(machine("odd", AT_ONCE, WorkCost::NONE, RawSender(0, None)));
    run(world, async move |sim| {
        sim.start(s).await.unwrap();
        sim.start(o).await.unwrap();
        sim.run_until(at(2)).unwrap();
        let frames: Vec<&[u8]> = echo(sim, s).frames.iter().map(|(_, f)| &f[..]).collect();
        assert_eq!(frames, [&b"one"[..], b"two", b"three"]);
        assert_eq!(echo(sim, s).log[1..], ["oversized 2097152"]);
    })
    .unwrap();
}

/// A sequence with every kind of fault, for the digest tests.
async fn mixed_faults(
    sim: &mut Simulation,
    s: ProcId,
    c: ProcId,
    cloned_at: Option<u64>,
) -> (DigestTrail, Option<World>) {
    let mut clone = None;
    let mut pass = async |sim: &mut Simulation, until: u64| {
        sim.run_until(at(until)).unwrap();
        if cloned_at == Some(until) {
            clone = Some(sim.world().clone());
        }
    };
    sim.start(s).await.unwrap();
    sim.start(c).await.unwrap();
    pass(sim, 2).await;
    let (hc, hs) = ([sim.world().host("c").unwrap()], [sim.world().host("s").unwrap()]);
    sim.world_mut().cut(&hc, &hs, Direction::Back, false);
    pass(sim, 4).await;
    sim.pause(s).await.unwrap();
    pass(sim, 5).await;
    finish(sim, s, c).await;
    (sim.world().digest(), clone)
}

/// The rest of that sequence, from its fifth second on.
async fn finish(sim: &mut Simulation, s: ProcId, c: ProcId) {
    sim.resume(s).await.unwrap();
    sim.world_mut().heal_everything();
    sim.run_until(at(7)).unwrap();
    sim.power_off(sim.world().host("s").unwrap(), Unsynced::ByChance).await.unwrap();
    sim.run_until(at(8)).unwrap();
    sim.start(s).await.unwrap();
    sim.run_until(at(20)).unwrap();
    sim.kill(c).await.unwrap();
    sim.start(c).await.unwrap();
    sim.run_until(at(60)).unwrap();
}

#[test]
fn alarms_fire_after_earlier_events_of_the_same_instant() {
    let mut world = World::new(WorldSpec::default());
    let first = world.alarm(at(1));
    let second = world.alarm(at(1));
    assert_eq!(world.step(), Ok(Some(Step::Alarm(first))));
    assert_eq!(world.step(), Ok(Some(Step::Alarm(second))));
    assert_eq!((world.now(), world.step()), (at(1), Ok(None)));
}

#[test]
fn events_are_emitted_in_order() {
    let (world, s, c) = pair(7, Echo::default(), every_10ms());
    run(world, async move |sim| {
        sim.start(s).await.unwrap();
        sim.run_until(at(1)).unwrap();
        sim.kill(s).await.unwrap();
        let events: Vec<String> = sim
            .world_mut()
            .take_events()
            .into_iter()
            .map(|h| match h.kind {
                SimEventKind::Proc(event) => format!("{} {event}", h.proc.unwrap().0),
                other => format!("{other:?}"),
            })
            .collect();
        assert_eq!(events, ["0 started", "0 running", "0 killed"]);
        sim.world_mut().set_events_wanted(false);
        sim.start(c).await.unwrap();
        assert!(sim.world_mut().take_events().is_empty());
    })
    .unwrap();
}

#[test]
fn dying_process_emits_its_last_events_but_sends_no_frames() {
    for power in [false, true] {
        let (world, s, c) = pair(7, Echo::default(), every_10ms());
        run(world, async move |sim| {
            sim.start(s).await.unwrap();
            sim.start(c).await.unwrap();
            sim.run_until(at(2)).unwrap();
            sim.world_mut().take_events();
            let received = echo(sim, s).frames.len();
            while echo(sim, s).frames.len() == received {
                sim.step().unwrap();
            }
            assert!(sim.world_mut().take_events().is_empty(), "the process is still handling the frame");
            match power {
                true => {
                    let host = sim.world().host("s").unwrap();
                    sim.power_off(host, Unsynced::ByChance).await.unwrap();
                }
                false => sim.kill(s).await.unwrap(),
            }
            let events = sim.world_mut().take_events();
            let events: Vec<bool> = events.iter().map(|h| matches!(h.kind, SimEventKind::Node(_))).collect();
            assert_eq!(events, [true, false], "the node's last event precedes its exit");
            let answered = client(sim, c).round_trips.len();
            sim.run_until(at(3)).unwrap();
            assert_eq!(client(sim, c).round_trips.len(), answered);
        })
        .unwrap();
    }
}
