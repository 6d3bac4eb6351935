//! Generates the candidate faults of each kind for one slot, in the order in which they are tried.
//!
//! A candidate consists of ordinary scenario steps, so chaos can only do what a scenario file could. All
//! random numbers are drawn whether or not a candidate is possible: the cluster's state affects which fault
//! happens, but never the random sequence.

use scenario::fault::{
    Action, CutShape, Fault, FaultKind, FaultyDisk, GeneratedStep, Hosts, Links, Lookups, Skew,
};
use scenario::{ClientKind, Direction, Duration, DurationRange, LinkSettings, Unsynced};
use wire::sans_io::Nanos;
use wire::sorted::SortedSet;
use world::rng::SimRng;
use world::{Between, CorruptionTarget, FaultKind as DiskFaultKind, ProcState, World};

use super::keep::{self, FaultImpact, pair};
use super::plan::{Plan, Slot};
use super::{admin, keys, requests};
use crate::runner::ScenarioRunner;

const DIRECTIONS: [Direction; 4] = [Direction::Both, Direction::Both, Direction::Forth, Direction::Back];

/// Actions that end a fault, in order.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Recovery {
    /// Processes to kill, if they are alive.
    pub down: Vec<String>,
    /// Steps to execute.
    pub steps: Vec<Action>,
    /// Processes to start or resume.
    pub recover: Vec<String>,
}

/// A fault that could be injected now.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Candidate {
    /// Steps that inject the fault.
    pub inject: Vec<GeneratedStep>,
    pub recovery: Recovery,
    /// Effect on the properties in `keep`.
    pub impact: FaultImpact,
    pub duration: Nanos,
    /// Resources that the fault occupies. No other fault may use them while it is active.
    pub keys: Vec<String>,
    /// Brokers to restart one by one, starting now.
    pub rolling: Vec<String>,
    /// Follow-up faults with their delays from the start of this one. Each is injected as soon as it is
    /// allowed.
    pub follow_ups: Vec<(Nanos, Candidate)>,
}

impl Candidate {
    /// Returns a candidate that injects a fault, and repairs it after `duration`.
    pub fn of(fault: &Fault, duration: Nanos) -> Candidate {
        let recovery = match fault.repair() {
            // The process may be in any state by then, which decides the steps that bring it back.
            Action::Start(Hosts::Named(name)) | Action::Resume(Hosts::Named(name)) => {
                Recovery { recover: vec![name], ..Recovery::default() }
            }
            repair => Recovery { steps: vec![repair], ..Recovery::default() },
        };
        Candidate { inject: fault.steps(), recovery, duration, ..Candidate::default() }
    }

    /// Returns a candidate that has no duration and no repair.
    pub fn once(action: Action) -> Candidate {
        Candidate { inject: vec![action.into()], ..Candidate::default() }
    }
}

/// Context for generating candidates.
pub struct Draw<'a> {
    pub runner: &'a ScenarioRunner,
    pub world: &'a World,
    pub plan: &'a Plan,
    pub slot: &'a Slot,
    /// Remaining time of the chaos step, which limits the duration of a fault.
    pub remaining: Nanos,
    /// Another cluster that gets faults, if there is one. The fault is for the selected cluster.
    pub other_cluster: Option<&'a str>,
}

/// Draws a fault duration, from a few milliseconds to longer than the cluster's default timeouts.
fn random_duration(rng: &mut SimRng) -> Nanos {
    let ms = |low, high| Between { low: Nanos::from_millis(low), high: Nanos::from_millis(high) };
    let range = match rng.below(4) {
        0 => ms(20, 500),
        1 => ms(500, 3_000),
        2 => ms(3_000, 10_000),
        _ => ms(10_000, 25_000),
    };
    rng.between(range)
}

fn pick<T: Clone>(rng: &mut SimRng, items: &[T]) -> T {
    items[rng.below(items.len() as u64) as usize].clone()
}

fn stop(processes: Hosts) -> Fault {
    Fault::Stop { processes, waits: false }
}

fn crash(node: Hosts, loses_power: bool) -> Fault {
    if loses_power { Fault::PowerOff(node, Unsynced::ByChance) } else { Fault::Kill(node) }
}

impl Draw<'_> {
    /// Returns the candidates for this slot, in the order in which to try them.
    pub fn candidates(&self) -> Vec<Candidate> {
        let mut rng = self.plan.rng(self.slot);
        let duration = Nanos(random_duration(&mut rng).0.min(self.remaining.0));
        match self.slot.kind {
            FaultKind::Kill => self.processes(self.nodes(), duration, Fault::Kill),
            FaultKind::CrashLoop => self.crash_loops(&mut rng),
            FaultKind::Stop => self.processes(self.nodes(), duration, stop),
            FaultKind::PowerOff => {
                let unsynced =
                    pick(&mut rng, &[Unsynced::ByChance, Unsynced::ByChance, Unsynced::Lost, Unsynced::Kept]);
                self.processes(self.nodes_with_honest_disks(), duration, |node| {
                    Fault::PowerOff(node, unsynced)
                })
            }
            FaultKind::Wipe => self.wipes(&mut rng, duration),
            FaultKind::StaleDisk => self.stale_disks(&mut rng, duration),
            FaultKind::Pause => self.pauses(duration),
            FaultKind::ClientKill => self.processes(self.clients(), duration, Fault::Kill),
            FaultKind::Cut => self.cuts(&mut rng, duration),
            FaultKind::Link => self.links(&mut rng, duration),
            FaultKind::Disk => self.disks(&mut rng, duration),
            FaultKind::Clock => self.clocks(&mut rng, duration),
            FaultKind::ClientStop => self.processes(self.clients(), duration, stop),
            FaultKind::Hostile => self.hostile(duration),
            FaultKind::Admin => admin::candidates(self, &mut rng),
            FaultKind::Voters => admin::voters(self, duration),
            FaultKind::BitFlip => self.bit_flips(),
            FaultKind::LostSync => self.lost_syncs(duration),
            FaultKind::UncleanElection => vec![admin::unclean_election(self)],
            FaultKind::RequestDrop
            | FaultKind::RequestError
            | FaultKind::RequestDelay
            | FaultKind::RequestKill => requests::candidates(self, &mut rng, duration),
            FaultKind::NodeRequestDrop | FaultKind::NodeRequestDelay => {
                requests::between_nodes(self, &mut rng, duration)
            }
            FaultKind::Rack
            | FaultKind::ReplacePods
            | FaultKind::ControllerWipe
            | FaultKind::RollingRestart => {
                unreachable!("a chaos step has only the kinds in `FaultKind::IN_CHAOS`")
            }
        }
    }

    pub fn nodes(&self) -> Vec<String> {
        self.runner.scenario.cluster.nodes.iter().map(|n| n.name.clone()).collect()
    }

    /// Returns the processes of all started clients, except admin clients.
    fn clients(&self) -> Vec<String> {
        let clients = self.runner.scenario.local_clients();
        let workloads = clients.filter(|c| !matches!(c.kind, ClientKind::Admin { .. }));
        workloads.flat_map(|c| c.processes()).filter(|name| self.world.proc(name).is_some()).collect()
    }

    pub fn is_running(&self, name: &str) -> bool {
        self.world.proc(name).is_some_and(|p| self.world.state(p) == ProcState::Running)
    }

    pub fn id(&self, name: &str) -> Option<i32> {
        self.runner.scenario.cluster.nodes.iter().find(|n| n.name == *name).map(|n| n.id)
    }

    /// Returns a candidate for each running target, which counts as down while the fault lasts.
    fn processes(
        &self,
        targets: Vec<String>,
        duration: Nanos,
        fault: impl Fn(Hosts) -> Fault,
    ) -> Vec<Candidate> {
        let candidate = |name: String| self.on_process(&name, &fault(Hosts::from(&name)), duration);
        self.running(&targets).map(candidate).collect()
    }

    /// Returns the targets that are running, in the order in which to try them.
    fn running(&self, targets: &[String]) -> impl Iterator<Item = String> {
        self.plan.order(self.slot, targets).into_iter().filter(|name| self.is_running(name))
    }

    fn on_process(&self, name: &str, fault: &Fault, duration: Nanos) -> Candidate {
        let down = self.id(name).into_iter().collect();
        Candidate {
            impact: FaultImpact { down, duration: duration.0, ..FaultImpact::default() },
            keys: vec![keys::process(name)],
            ..Candidate::of(fault, duration)
        }
    }

    /// The node is brought back after the repair, since the fault may halt it.
    fn on_disk(&self, name: &str, disk: FaultyDisk, duration: Nanos) -> Candidate {
        let mut candidate = self.on_process(name, &Fault::Disk(disk), duration);
        candidate.keys.push(keys::disk(name));
        candidate.recovery.recover.push(name.to_owned());
        candidate
    }

    /// Returns the nodes whose disks never faked an fsync. On the others, a power loss destroys data that no
    /// guarantee covers.
    fn nodes_with_honest_disks(&self) -> Vec<String> {
        let faked_sync =
            |name: &String| self.world.host(name).is_some_and(|host| self.world.has_faked_sync(host));
        self.nodes().into_iter().filter(|name| !faked_sync(name)).collect()
    }

    /// Returns the brokers that are not controllers.
    fn broker_only_nodes(&self) -> Vec<String> {
        let nodes = self.runner.scenario.cluster.nodes.iter();
        nodes.filter(|n| n.broker && !n.controller).map(|n| n.name.clone()).collect()
    }

    /// Crashes a node repeatedly soon after each start, possibly during startup.
    fn crash_loops(&self, rng: &mut SimRng) -> Vec<Candidate> {
        let ms = |low, high| Between { low: Nanos::from_millis(low), high: Nanos::from_millis(high) };
        let (times, power) = (2 + rng.below(4), rng.below(2) == 0);
        let down = rng.between(ms(10, 1_000));
        let uptimes: Vec<Nanos> = (0..times).map(|_| rng.between(ms(50, 4_000))).collect();
        let targets = if power { self.nodes_with_honest_disks() } else { self.nodes() };
        let mut all = self.processes(targets, down, |node| crash(node, power));
        for candidate in &mut all {
            let once = candidate.clone();
            let mut at = 0;
            for up in &uptimes {
                at += down.0 + up.0;
                candidate.follow_ups.push((Nanos(at), once.clone()));
            }
        }
        all
    }

    /// Wipes a node's disk. Controllers qualify only if voters are identified by directory id and rejoin
    /// automatically, since a voter that forgets its vote and its log violates Raft's assumptions.
    fn wipes(&self, rng: &mut SimRng, duration: Nanos) -> Vec<Candidate> {
        let power = rng.below(2) == 0;
        let dynamic = keep::latest_raft(self.runner, self.world).is_some_and(|raft| raft.is_dynamic);
        let setting = self.runner.scenario.cluster.config.get("controller.quorum.auto.join.enable");
        let rejoins = dynamic && setting.is_some_and(|value| value == "true");
        let targets = if rejoins { self.nodes() } else { self.broker_only_nodes() };
        let mut all = self.processes(targets, duration, |node| crash(node, power));
        for candidate in &mut all {
            let name = candidate.recovery.recover[0].clone();
            candidate.inject.push(Action::Wipe(name.into()).into());
        }
        all
    }

    /// Restores an earlier snapshot of a broker's disk, or gives it another broker's disk, which it rejects.
    /// The snapshot is taken while the broker runs, because one taken after a clean shutdown would pass for
    /// complete. Controllers are excluded: a snapshot would bring back old votes.
    fn stale_disks(&self, rng: &mut SimRng, duration: Nanos) -> Vec<Candidate> {
        let foreign_disk = rng.below(4) == 0;
        let age = rng.between(Between { low: Nanos::from_millis(100), high: Nanos::from_secs(15) });
        let brokers = self.broker_only_nodes();
        let mut all = self.processes(brokers.clone(), duration, Fault::Kill);
        for candidate in &mut all {
            let name = candidate.recovery.recover[0].clone();
            let snapshot_name = format!("chaos-{}-{}", self.runner.chaos_count, self.slot.number);
            let node = Hosts::from(&name);
            let take_snapshot = Action::Snapshot { node: node.clone(), name: snapshot_name.clone() };
            let restore = Action::Restore { node: node.clone(), snapshot: snapshot_name };
            if !foreign_disk {
                candidate.inject.push(restore.into());
                let crash = std::mem::take(candidate);
                *candidate = Candidate { follow_ups: vec![(age, crash)], ..Candidate::once(take_snapshot) };
                continue;
            }
            let Some(donor) = brokers.iter().find(|other| **other != name) else { continue };
            candidate.inject.insert(0, take_snapshot.into());
            candidate.inject.push(Action::CopyDisk { node: node.clone(), from: donor.into() }.into());
            candidate.inject.push(Action::Start(node).into());
            candidate.recovery.down = vec![name];
            candidate.recovery.steps = vec![restore];
        }
        all
    }

    /// Starts a hostile client that is not running.
    fn hostile(&self, duration: Nanos) -> Vec<Candidate> {
        let clients = self.runner.scenario.local_clients();
        let hostile = clients.filter(|c| matches!(c.kind, ClientKind::Hostile { .. }));
        let names: Vec<String> = hostile.flat_map(|c| c.processes()).collect();
        let is_down =
            |name: &String| self.world.proc(name).is_none_or(|p| self.world.state(p) == ProcState::Down);
        let waiting = self.plan.order(self.slot, &names).into_iter().filter(is_down);
        let candidate = |name: String| Candidate {
            inject: vec![Action::Start(Hosts::from(&name)).into()],
            keys: vec![keys::process(&name)],
            recovery: Recovery { down: vec![name], ..Recovery::default() },
            duration,
            ..Candidate::default()
        };
        waiting.map(candidate).collect()
    }

    fn bit_flips(&self) -> Vec<Candidate> {
        let kind = DiskFaultKind::BitFlip(1, CorruptionTarget::Both);
        let flip = |name: String| Candidate::once(Action::Disk(FaultyDisk::whole(name, kind)));
        self.plan.order(self.slot, &self.nodes()).into_iter().map(flip).collect()
    }

    /// Fakes fsyncs for a while, then cuts the power.
    fn lost_syncs(&self, duration: Nanos) -> Vec<Candidate> {
        let candidate = |name: String| {
            let mut candidate =
                self.on_disk(&name, FaultyDisk::whole(&name, DiskFaultKind::LyingSync), duration);
            candidate.recovery.steps.insert(0, Action::PowerOff(name.into(), Unsynced::Lost));
            candidate
        };
        self.running(&self.nodes()).map(candidate).collect()
    }

    /// Pauses a node or a client. A paused leader must not resume before it is fenced and then conclude that
    /// all its followers lag.
    fn pauses(&self, duration: Nanos) -> Vec<Candidate> {
        let mut targets = self.nodes();
        targets.extend(self.clients());
        let lag_limit = keep::lag_limit(self.runner);
        let wakes_too_late = lag_limit < keep::fenced_after(self.runner);
        let mut all = self.processes(targets, duration, Fault::Pause);
        for candidate in all.iter_mut().filter(|c| wakes_too_late && !c.impact.down.is_empty()) {
            candidate.duration = Nanos(candidate.duration.0.min(lag_limit));
        }
        all
    }

    /// Returns the pairs of nodes with one in `a` and one in `b`. Clients are ignored.
    pub fn separated_pairs(&self, a: &[String], b: &[String]) -> SortedSet<keep::Pair> {
        self.routes(a, b).iter().map(|(x, y)| pair(*x, *y)).collect()
    }

    /// Returns the routes from each node in `from` to each other node in `to`. Clients are ignored.
    fn routes(&self, from: &[String], to: &[String]) -> SortedSet<keep::Route> {
        let ids = |names: &[String]| names.iter().filter_map(|n| self.id(n)).collect::<Vec<_>>();
        let senders = ids(from);
        let receivers = ids(to);
        senders.iter().flat_map(|x| receivers.iter().map(move |y| (*x, *y))).filter(|(x, y)| x != y).collect()
    }

    /// Draws shapes for a network partition and returns their possible pairs of sides, in the order in which
    /// to try them.
    fn sides(&self, rng: &mut SimRng) -> Vec<(Vec<String>, Vec<String>)> {
        let shape = rng.below(6);
        let bits = rng.below(u64::MAX);
        let within_cluster: &[CutShape] = match shape {
            0 | 1 => &[CutShape::FromNodes],
            2 => &[CutShape::BetweenTwoNodes],
            3 => &[CutShape::FromControllers],
            4 if bits.is_multiple_of(2) => &[CutShape::FromOneBroker],
            4 => &[CutShape::FromBrokers],
            _ => &[CutShape::Split, CutShape::FromNodes],
        };

        let between_clusters = bits.is_multiple_of(5).then_some(CutShape::BetweenClusters);
        let shapes = between_clusters.into_iter().chain(within_cluster.iter().copied());
        let sides = shapes.flat_map(|shape| self.sides_of(shape, bits));
        sides.filter(|(a, b)| !a.is_empty() && !b.is_empty()).collect()
    }

    /// Returns the cuts of one shape. `bits` selects the nodes of a split.
    fn sides_of(&self, shape: CutShape, bits: u64) -> Vec<(Vec<String>, Vec<String>)> {
        let cluster = &self.runner.scenario.cluster;
        let nodes = self.plan.order(self.slot, &self.nodes());
        let clients = self.plan.order(self.slot, &self.clients());
        let controllers: Vec<String> =
            cluster.nodes.iter().filter(|n| n.controller).map(|n| n.name.clone()).collect();
        let brokers: Vec<String> = nodes.iter().filter(|n| !controllers.contains(n)).cloned().collect();
        let each_from = |hosts: &[String], side: &[String]| -> Vec<_> {
            let others = |host: &String| side.iter().filter(|other| *other != host).cloned().collect();
            hosts.iter().map(|host| (vec![host.clone()], others(host))).collect()
        };

        match shape {
            CutShape::FromNodes => each_from(&nodes, &nodes),
            CutShape::FromControllers => each_from(&brokers, &controllers),
            CutShape::FromBrokers => each_from(&clients, &brokers),
            CutShape::FromOneBroker => each_from(&clients, &brokers[..brokers.len().min(1)]),
            CutShape::BetweenTwoNodes => {
                let mut sides = Vec::new();
                for (index, a) in nodes.iter().enumerate() {
                    sides.extend(nodes[index + 1..].iter().map(|b| (vec![a.clone()], vec![b.clone()])));
                }
                sides
            }
            CutShape::Split => {
                let part = |bit: u64| {
                    let members =
                        nodes.iter().enumerate().filter(|(index, _)| bits >> (index % 64) & 1 == bit);
                    members.map(|(_, n)| n.clone()).collect()
                };
                vec![(part(1), part(0))]
            }
            CutShape::BetweenClusters => {
                vec![(vec![cluster.name.clone()], Vec::from_iter(self.other_cluster.map(str::to_owned)))]
            }
        }
    }

    /// Network partitions, jammed links, DNS failures and connection resets.
    fn cuts(&self, rng: &mut SimRng, duration: Nanos) -> Vec<Candidate> {
        let direction = pick(rng, &DIRECTIONS);
        let (variant, resets) = (rng.below(8), rng.below(4) == 0);
        let candidate = |(a, b): (Vec<String>, Vec<String>)| {
            let sides = [Hosts::list(&a), Hosts::list(&b)];
            let (fault, blocked) = match variant {
                0 => return Candidate::once(Action::Reset(sides)),
                1 => {
                    let [at, of] = sides.map(Some);
                    (Fault::UnknownHost(Lookups { at, of }), SortedSet::new())
                }
                _ => {
                    let blocked = match direction {
                        Direction::Forth => self.routes(&a, &b),
                        Direction::Back => self.routes(&b, &a),
                        Direction::Both => {
                            self.routes(&a, &b).into_iter().chain(self.routes(&b, &a)).collect()
                        }
                    };
                    (
                        Fault::CutLinks { links: Links { sides, direction }, resets, jams: variant == 2 },
                        blocked,
                    )
                }
            };

            Candidate {
                keys: keys::links(&a, &b),
                impact: FaultImpact {
                    separated: self.separated_pairs(&a, &b),
                    blocked,
                    duration: duration.0,
                    ..FaultImpact::default()
                },
                ..Candidate::of(&fault, duration)
            }
        };
        self.sides(rng).into_iter().map(candidate).collect()
    }

    /// Slow, lossy or bandwidth-limited links. A mild fault has no impact. A severe one counts as a partition
    /// that lasts slightly longer, since frames in flight still have to arrive.
    fn links(&self, rng: &mut SimRng, fault_duration: Nanos) -> Vec<Candidate> {
        let mild = rng.below(2) == 0;
        let (low, high) = if mild { (1, 100) } else { (50, 1_500) };
        let latency = rng.between(Between { low: Nanos::from_millis(low), high: Nanos::from_millis(high) });
        let jitter = rng.below(3);
        let loss = (rng.below(if mild { 20 } else { 100 }) as f64) / 1000.0;
        let bandwidth_kib = pick(rng, &[256, 1024, 4096]);
        let narrow = !mild && rng.below(3) == 0;
        let (tail, slow_start) = (rng.below(3) == 0, rng.below(3) == 0);
        let direction = pick(rng, &DIRECTIONS);

        let ms = DurationRange::millis;
        let shortest = Nanos(latency.0 / [1, 2, 20][jitter as usize]);
        let settings = LinkSettings {
            latency: Some(ms(shortest.as_millis(), latency.as_millis())),
            loss: Some(loss),
            bandwidth: narrow.then_some(bandwidth_kib * 1024),
            tail: tail.then_some((0.02, if mild { ms(20, 150) } else { ms(200, 2_000) })),
            connect: slow_start.then_some(if mild { ms(10, 100) } else { ms(100, 2_000) }),
            idle_timeout: None,
        };

        let candidate = |(a, b): (Vec<String>, Vec<String>)| {
            let links = Links { sides: [Hosts::list(&a), Hosts::list(&b)], direction };
            let separated = if mild { SortedSet::new() } else { self.separated_pairs(&a, &b) };
            Candidate {
                impact: FaultImpact {
                    separated,
                    duration: fault_duration.0 + 3_000_000_000,
                    ..FaultImpact::default()
                },
                keys: keys::links(&a, &b),
                ..Candidate::of(&Fault::Link(links, settings.clone()), fault_duration)
            }
        };
        self.sides(rng).into_iter().map(candidate).collect()
    }

    /// A full, slow or failing disk. The fault affects the whole disk, one of several log directories, or the
    /// files of one partition. A node halts if its only log directory fails; a node that lost one of several
    /// needs a restart to get it back.
    fn disks(&self, rng: &mut SimRng, duration: Nanos) -> Vec<Candidate> {
        use DiskFaultKind::*;
        let first = rng.below(u64::MAX) as usize;
        let (low_ms, high_ms) = pick(rng, &[(5, 50), (100, 1_000), (2_000, 6_000)]);
        let (part, which) = (rng.below(4), rng.below(u64::MAX) as usize);

        let slow = Slow(Between { low: Nanos::from_millis(low_ms), high: Nanos::from_millis(high_ms) });
        let kinds = [Full, slow, slow, ReadError, WriteError, SyncError, LyingSync, Offline];
        let (last_kinds, first_kinds) = kinds.split_at(first % kinds.len());

        let mut all = Vec::new();
        for &kind in first_kinds.iter().chain(last_kinds) {
            for name in self.running(&self.nodes()) {
                let mut disk = FaultyDisk::whole(&name, kind);
                match part {
                    0 => disk.dir = self.one_dir(&name, which),
                    1 => disk.partition = self.one_partition(&name, which),
                    _ => {}
                }

                let mut candidate = self.on_disk(&name, disk, duration);
                if matches!(kind, Slow(_) | LyingSync) {
                    let rest: Vec<String> = self.nodes().into_iter().filter(|n| *n != name).collect();
                    candidate.impact.separated = self.separated_pairs(std::slice::from_ref(&name), &rest);
                } else if self.log_dirs(&name).len() > 1 {
                    candidate.recovery.down = vec![name];
                }
                all.push(candidate);
            }
        }
        all
    }

    fn log_dirs(&self, name: &str) -> Vec<String> {
        let cluster = &self.runner.scenario.cluster;
        cluster.nodes.iter().find(|n| n.name == name).map(|n| cluster.log_dirs(n)).unwrap_or_default()
    }

    /// Picks one of a node's log directories, if it has several.
    fn one_dir(&self, name: &str, which: usize) -> Option<String> {
        let mut dirs = self.log_dirs(name);
        (dirs.len() > 1).then(|| dirs.swap_remove(which % dirs.len()))
    }

    /// Picks one of the client partitions that are stored on a node.
    fn one_partition(&self, name: &str, which: usize) -> Option<String> {
        let (disk, dirs) = (self.world.disk(self.world.host(name)?), self.log_dirs(name));
        let topics = self.runner.scenario.topics.iter();
        let all = topics.flat_map(|t| (0..t.partitions).map(|p| format!("{}-{p}", t.name)));
        let is_stored =
            |partition: &String| dirs.iter().any(|dir| disk.has_dir(&format!("{dir}/{partition}")));
        let mut here: Vec<String> = all.filter(is_stored).collect();
        (!here.is_empty()).then(|| here.swap_remove(which % here.len()))
    }

    fn clocks(&self, rng: &mut SimRng, duration: Nanos) -> Vec<Candidate> {
        let size = Duration::from_millis(pick(rng, &[50, 1_000, 60_000, 1_800_000, 3_600_000]));
        let back = rng.below(2) == 0;
        let ppm = rng.below(2_001) as i64 - 1_000;
        let drifts = rng.below(3) == 0;
        let skew = match (drifts, back) {
            (true, _) => Skew::DriftPpm(ppm),
            (false, true) => Skew::Behind(size),
            (false, false) => Skew::Ahead(size),
        };

        let candidate = |name: String| Candidate {
            keys: vec![keys::clock(&name)],
            ..Candidate::of(&Fault::Clock(name.into(), skew), duration)
        };
        let mut targets = self.nodes();
        targets.extend(self.clients());
        self.plan.order(self.slot, &targets).into_iter().map(candidate).collect()
    }
}
