//! Generates the candidate faults of each kind for one slot, in the order in which they are tried.
//!
//! A candidate consists of scenario steps in JSON, so chaos can only do what a scenario file could. All
//! random numbers are drawn whether or not a candidate is possible: the cluster's state affects which fault
//! happens, but never the random sequence.

use scenario::{ChaosKind, ClientKind};
use serde_json::{Value, json};
use wire::sans_io::Nanos;
use wire::sorted::SortedSet;
use world::rng::SimRng;
use world::{Between, ProcState, World};

use super::keep::{self, FaultImpact, pair};
use super::plan::{Plan, Slot};
use super::{admin, keys, requests};
use crate::runner::ScenarioRunner;

/// Actions that end a fault, in order.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Recovery {
    /// Processes to kill, if they are alive.
    pub down: Vec<String>,
    /// Steps to execute.
    pub steps: Vec<Value>,
    /// Processes to start or resume.
    pub recover: Vec<String>,
}

/// A fault that could be injected now.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Candidate {
    /// Steps that inject the fault.
    pub inject: Vec<Value>,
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

fn power_off(name: &str, unsynced: &str) -> Value {
    json!({ "power_off": name, "unsynced": unsynced })
}

fn format_duration(nanos: Nanos) -> String {
    format!("{}ms", nanos.as_millis())
}

impl Draw<'_> {
    /// Returns the candidates for this slot, in the order in which to try them.
    pub fn candidates(&self) -> Vec<Candidate> {
        let mut rng = self.plan.rng(self.slot);
        let duration = Nanos(random_duration(&mut rng).0.min(self.remaining.0));
        match self.slot.kind {
            ChaosKind::Kill => self.processes(self.nodes(), duration, |name| json!({ "kill": name })),
            ChaosKind::CrashLoop => self.crash_loops(&mut rng),
            ChaosKind::Stop => {
                self.processes(self.nodes(), duration, |name| json!({ "stop": name, "wait": false }))
            }
            ChaosKind::PowerOff => {
                let unsynced = pick(&mut rng, &["by chance", "by chance", "lost", "kept"]);
                self.processes(self.nodes_with_honest_disks(), duration, |name| power_off(name, unsynced))
            }
            ChaosKind::Wipe => self.wipes(&mut rng, duration),
            ChaosKind::StaleDisk => self.stale_disks(&mut rng, duration),
            ChaosKind::Pause => self.pauses(duration),
            ChaosKind::ClientKill => self.processes(self.clients(), duration, |name| json!({ "kill": name })),
            ChaosKind::Cut => self.cuts(&mut rng, duration),
            ChaosKind::Link => self.links(&mut rng, duration),
            ChaosKind::Disk => self.disks(&mut rng, duration),
            ChaosKind::Clock => self.clocks(&mut rng, duration),
            ChaosKind::ClientStop => {
                self.processes(self.clients(), duration, |name| json!({ "stop": name, "wait": false }))
            }
            ChaosKind::Hostile => self.hostile(duration),
            ChaosKind::Admin => admin::candidates(self, &mut rng),
            ChaosKind::Voters => admin::voters(self, duration),
            ChaosKind::BitFlip => self.bit_flips(),
            ChaosKind::LostSync => self.lost_syncs(duration),
            ChaosKind::UncleanElection => vec![admin::unclean_election(self)],
            ChaosKind::RequestDrop
            | ChaosKind::RequestError
            | ChaosKind::RequestDelay
            | ChaosKind::RequestKill => requests::candidates(self, &mut rng, duration),
            ChaosKind::NodeRequestDrop | ChaosKind::NodeRequestDelay => {
                requests::between_nodes(self, &mut rng, duration)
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

    /// Returns a candidate for each running target. `step` terminates or suspends the process.
    fn processes(
        &self,
        targets: Vec<String>,
        duration: Nanos,
        step: impl Fn(&str) -> Value,
    ) -> Vec<Candidate> {
        let targets = self.plan.order(self.slot, &targets).into_iter().filter(|name| self.is_running(name));
        let candidate = |name: String| Candidate {
            inject: vec![step(&name)],
            recovery: Recovery { recover: vec![name.clone()], ..Recovery::default() },
            impact: FaultImpact {
                down: self.id(&name).into_iter().collect(),
                duration: duration.0,
                ..FaultImpact::default()
            },
            duration,
            keys: vec![keys::process(&name)],
            ..Candidate::default()
        };
        targets.map(candidate).collect()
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
        let step = |name: &str| if power { power_off(name, "by chance") } else { json!({ "kill": name }) };
        let mut all = self.processes(targets, down, step);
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
        let step = |name: &str| if power { power_off(name, "by chance") } else { json!({ "kill": name }) };
        let mut all = self.processes(targets, duration, step);
        for candidate in &mut all {
            let name = candidate.recovery.recover[0].clone();
            candidate.inject.push(json!({ "wipe": name }));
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
        let mut all = self.processes(brokers.clone(), duration, |name| json!({ "kill": name }));
        for candidate in &mut all {
            let name = candidate.recovery.recover[0].clone();
            let snapshot_name = format!("chaos-{}-{}", self.runner.chaos_count, self.slot.number);
            let take_snapshot = json!({ "snapshot": { "node": name, "name": snapshot_name } });
            let restore = json!({ "restore": { "node": name, "snapshot": snapshot_name } });
            if !foreign_disk {
                candidate.inject.push(restore);
                let crash = std::mem::take(candidate);
                *candidate = Candidate {
                    inject: vec![take_snapshot],
                    follow_ups: vec![(age, crash)],
                    ..Candidate::default()
                };
                continue;
            }
            let Some(donor) = brokers.iter().find(|other| **other != name) else { continue };
            candidate.inject.insert(0, take_snapshot);
            candidate.inject.push(json!({ "restore": { "node": name, "from": donor } }));
            candidate.inject.push(json!({ "start": name }));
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
            inject: vec![json!({ "start": name })],
            keys: vec![keys::process(&name)],
            recovery: Recovery { down: vec![name], ..Recovery::default() },
            duration,
            ..Candidate::default()
        };
        waiting.map(candidate).collect()
    }

    fn bit_flips(&self) -> Vec<Candidate> {
        let flip = |name: String| Candidate {
            inject: vec![json!({ "disk": { "node": name, "fault": "bit_flip" } })],
            ..Candidate::default()
        };
        self.plan.order(self.slot, &self.nodes()).into_iter().map(flip).collect()
    }

    /// Fakes fsyncs for a while, then cuts the power.
    fn lost_syncs(&self, duration: Nanos) -> Vec<Candidate> {
        let fake_sync = |name: &str| json!({ "disk": { "node": name, "fault": "lying_sync" } });
        let mut all = self.processes(self.nodes(), duration, fake_sync);
        for candidate in &mut all {
            let name = candidate.recovery.recover[0].clone();
            candidate.keys.push(keys::disk(&name));
            candidate.recovery.steps =
                vec![power_off(&name, "lost"), json!({ "disk": { "node": name, "fault": "none" } })];
        }
        all
    }

    /// Pauses a node or a client. A paused leader must not resume before it is fenced and then conclude that
    /// all its followers lag.
    fn pauses(&self, duration: Nanos) -> Vec<Candidate> {
        let mut targets = self.nodes();
        targets.extend(self.clients());
        let lag_limit = keep::lag_limit(self.runner);
        let wakes_too_late = lag_limit < keep::fenced_after(self.runner);
        let mut all = self.processes(targets, duration, |name| json!({ "pause": name }));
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

    /// Draws a shape for a network partition and returns its possible pairs of sides, in the order in which
    /// to try them.
    fn sides(&self, rng: &mut SimRng) -> Vec<(Vec<String>, Vec<String>)> {
        let shape = rng.below(6);
        let half = rng.below(u64::MAX);
        let nodes = self.plan.order(self.slot, &self.nodes());
        let clients = self.plan.order(self.slot, &self.clients());
        let others = |name: &String| nodes.iter().filter(|n| *n != name).cloned().collect::<Vec<_>>();
        let controllers: Vec<String> = {
            let all = self.runner.scenario.cluster.nodes.iter().filter(|n| n.controller);
            all.map(|n| n.name.clone()).collect()
        };
        let mut sides = Vec::new();
        // Two data centres from each other.
        if let Some(other) = self.other_cluster.filter(|_| half.is_multiple_of(5)) {
            sides.push((vec![self.runner.scenario.cluster.name.clone()], vec![other.to_owned()]));
        }
        match shape {
            // One node from all other nodes; clients can still reach it.
            0 | 1 => sides.extend(nodes.iter().map(|n| (vec![n.clone()], others(n)))),
            // Two nodes from each other.
            2 => {
                for (index, a) in nodes.iter().enumerate() {
                    sides.extend(nodes[index + 1..].iter().map(|b| (vec![a.clone()], vec![b.clone()])));
                }
            }
            // A broker from the controllers.
            3 => {
                let brokers = nodes.iter().filter(|n| !controllers.contains(n));
                sides.extend(brokers.map(|n| (vec![n.clone()], controllers.clone())));
            }
            // A client from a broker, or from all.
            4 => {
                let brokers: Vec<String> =
                    nodes.iter().filter(|n| !controllers.contains(n)).cloned().collect();
                let from = if half.is_multiple_of(2) { &brokers[..brokers.len().min(1)] } else { &brokers };
                sides.extend(clients.iter().map(|c| (vec![c.clone()], from.to_vec())));
            }
            // An arbitrary set of nodes from the rest.
            _ => {
                let in_half = |index: usize| half >> (index % 64) & 1 == 1;
                let part = |yes: bool| {
                    let members = nodes.iter().enumerate().filter(|(index, _)| in_half(*index) == yes);
                    members.map(|(_, n)| n.clone()).collect::<Vec<_>>()
                };
                sides.push((part(true), part(false)));
                sides.extend(nodes.iter().map(|n| (vec![n.clone()], others(n))));
            }
        }
        sides.retain(|(a, b)| !a.is_empty() && !b.is_empty());
        sides
    }

    /// Network partitions, jammed links, DNS failures and connection resets.
    fn cuts(&self, rng: &mut SimRng, duration: Nanos) -> Vec<Candidate> {
        let direction = pick(rng, &["both", "both", "forth", "back"]);
        let (variant, reset) = (rng.below(8), rng.below(4) == 0);
        let sides = self.sides(rng);
        let candidate = |(a, b): (Vec<String>, Vec<String>)| {
            let both = json!([a, b]);
            let (begin, end) = match variant {
                0 => (json!({ "reset": { "between": both } }), None),
                1 => (
                    json!({ "names": { "fault": "unknown", "at": a, "of": b } }),
                    Some(json!({ "names": { "fault": "none", "at": a, "of": b } })),
                ),
                variant => (
                    json!({ "cut": { "between": both, "direction": direction, "reset": reset, "jam": variant == 2 } }),
                    Some(json!({ "heal": { "between": both, "direction": direction } })),
                ),
            };
            let duration = if end.is_some() { duration } else { Nanos::ZERO };
            let blocked = match begin["cut"]["direction"].as_str() {
                Some("forth") => self.routes(&a, &b),
                Some("back") => self.routes(&b, &a),
                Some(_) => self.routes(&a, &b).into_iter().chain(self.routes(&b, &a)).collect(),
                None => SortedSet::new(),
            };

            Candidate {
                inject: vec![begin],
                keys: if end.is_some() { keys::links(&a, &b) } else { Vec::new() },
                recovery: Recovery { steps: end.into_iter().collect(), ..Recovery::default() },
                impact: FaultImpact {
                    separated: if variant == 0 { SortedSet::new() } else { self.separated_pairs(&a, &b) },
                    blocked,
                    duration: duration.0,
                    ..FaultImpact::default()
                },
                duration,
                ..Candidate::default()
            }
        };
        sides.into_iter().map(candidate).collect()
    }

    /// Slow, lossy or bandwidth-limited links. A mild fault has no impact. A severe one counts as a partition
    /// that lasts slightly longer, since frames in flight still have to arrive.
    fn links(&self, rng: &mut SimRng, fault_duration: Nanos) -> Vec<Candidate> {
        let mild = rng.below(2) == 0;
        let (low, high) = if mild { (1, 100) } else { (50, 1_500) };
        let latency = rng.between(Between { low: Nanos::from_millis(low), high: Nanos::from_millis(high) });
        let jitter = rng.below(3);
        let loss = (rng.below(if mild { 20 } else { 100 }) as f64) / 1000.0;
        let bandwidth = pick(rng, &[256, 1024, 4096]);
        let narrow = !mild && rng.below(3) == 0;
        let (tail, slow_start) = (rng.below(3) == 0, rng.below(3) == 0);
        let direction = pick(rng, &["both", "both", "forth", "back"]);
        let low = format_duration(Nanos(latency.0 / [1, 2, 20][jitter as usize]));
        let latency = format!("{low}..{}", format_duration(latency));
        let candidate = |(a, b): (Vec<String>, Vec<String>)| {
            let mut link =
                json!({ "from": a, "to": b, "direction": direction, "latency": latency, "loss": loss });
            if narrow {
                link["bandwidth"] = json!(format!("{bandwidth}KiB/s"));
            }
            if tail {
                link["tail"] =
                    json!({ "share": 0.02, "latency": if mild { "20ms..150ms" } else { "200ms..2s" } });
            }
            if slow_start {
                link["connect"] = json!(if mild { "10ms..100ms" } else { "100ms..2s" });
            }
            let separated = if mild { SortedSet::new() } else { self.separated_pairs(&a, &b) };
            Candidate {
                inject: vec![json!({ "link": link })],
                recovery: Recovery {
                    steps: vec![
                        json!({ "link": { "from": a, "to": b, "direction": direction, "default": true } }),
                    ],
                    ..Recovery::default()
                },
                impact: FaultImpact {
                    separated,
                    duration: fault_duration.0 + 3_000_000_000,
                    ..FaultImpact::default()
                },
                duration: fault_duration,
                keys: keys::links(&a, &b),
                ..Candidate::default()
            }
        };
        self.sides(rng).into_iter().map(candidate).collect()
    }

    /// A full, slow or failing disk. The fault affects the whole disk, one of several log directories, or the
    /// files of one partition. A node halts if its only log directory fails; a node that lost one of several
    /// needs a restart to get it back.
    fn disks(&self, rng: &mut SimRng, duration: Nanos) -> Vec<Candidate> {
        let faults =
            ["full", "slow", "slow", "read_error", "write_error", "sync_error", "lying_sync", "offline"];
        let first = rng.below(u64::MAX) as usize % faults.len();
        let stall = pick(rng, &["5ms..50ms", "100ms..1s", "2s..6s"]);
        let (part, which) = (rng.below(4), rng.below(u64::MAX) as usize);
        let mut all = Vec::new();
        for fault in faults[first..].iter().chain(&faults[..first]) {
            let begin = |name: &str| {
                let mut disk = json!({ "node": name, "fault": fault });
                if *fault == "slow" {
                    disk["stall"] = json!(stall);
                }
                match part {
                    0 => self.one_dir(name, which).into_iter().for_each(|dir| disk["dir"] = json!(dir)),
                    1 => {
                        self.one_partition(name, which).into_iter().for_each(|p| disk["partition"] = json!(p))
                    }
                    _ => {}
                }
                json!({ "disk": disk })
            };
            let mut candidates = self.processes(self.nodes(), duration, begin);
            for candidate in &mut candidates {
                let [name] = candidate.recovery.recover.as_slice() else { continue };
                let name = name.clone();
                candidate.keys.push(keys::disk(&name));
                candidate.recovery.steps = vec![json!({ "disk": { "node": name, "fault": "none" } })];
                if matches!(*fault, "slow" | "lying_sync") {
                    let rest: Vec<String> = self.nodes().into_iter().filter(|n| *n != name).collect();
                    candidate.impact.separated = self.separated_pairs(std::slice::from_ref(&name), &rest);
                } else if self.log_dirs(&name).len() > 1 {
                    candidate.recovery.down = vec![name];
                }
            }
            all.extend(candidates);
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
        let size = pick(rng, &["50ms", "1s", "1m", "30m", "1h"]);
        let back = rng.below(2) == 0;
        let ppm = rng.below(2_001) as i64 - 1_000;
        let drifts = rng.below(3) == 0;
        let candidate = |name: String| {
            let (apply, revert) = match (drifts, back) {
                (true, _) => (
                    json!({ "clock": { "node": name, "drift_ppm": ppm } }),
                    json!({ "clock": { "node": name, "default": true } }),
                ),
                (false, back) => {
                    let step = format!("{}{size}", if back { "-" } else { "" });
                    (
                        json!({ "clock": { "node": name, "step": step } }),
                        json!({ "clock": { "node": name, "default": true } }),
                    )
                }
            };
            Candidate {
                inject: vec![apply],
                recovery: Recovery { steps: vec![revert], ..Recovery::default() },
                impact: FaultImpact::default(),
                duration,
                keys: vec![keys::clock(&name)],
                ..Candidate::default()
            }
        };
        let mut targets = self.nodes();
        targets.extend(self.clients());
        self.plan.order(self.slot, &targets).into_iter().map(candidate).collect()
    }
}
