//! Generates the candidate faults of each kind for one slot, in the order in which they are tried.
//!
//! A candidate consists of scenario steps in JSON, so chaos can only do what a scenario file could. All
//! random numbers are drawn whether or not a candidate is possible: the cluster's state affects which fault
//! happens, but never the random sequence.

use serde_json::{Value, json};
use wire::drive::Nanos;
use wire::sorted::SortedSet;

use super::super::ScenarioRunner;
use super::keep::{self, Harm, pair};
use super::plan::{Plan, Slot};
use super::{admin, keys};
use crate::scenario::{ChaosKind, ClientKind};
use crate::world::chance::Chance;
use crate::world::{Between, ProcState, World};

/// Actions that end a fault, in order.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct End {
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
    pub begin: Vec<Value>,
    pub end: End,
    /// Effect on the properties in `keep`.
    pub harm: Harm,
    pub lasts: Nanos,
    /// Resources that the fault occupies. No other fault may use them while it is active.
    pub keys: Vec<String>,
    /// Brokers to restart one by one, starting now.
    pub rolling: Vec<String>,
    /// Follow-up faults with their delays from the start of this one. Each is injected as soon as it is
    /// allowed.
    pub later: Vec<(Nanos, Candidate)>,
}

/// Context for generating candidates.
pub struct Draw<'a> {
    pub player: &'a ScenarioRunner,
    pub world: &'a World,
    pub plan: &'a Plan,
    pub slot: &'a Slot,
    /// Remaining time of the chaos step, which limits the duration of a fault.
    pub left: Nanos,
}

/// Draws a fault duration, from a few milliseconds to longer than the cluster's default timeouts.
fn span(chance: &mut Chance) -> Nanos {
    let ms = |low, high| Between { low: Nanos::from_millis(low), high: Nanos::from_millis(high) };
    let range = match chance.below(4) {
        0 => ms(20, 500),
        1 => ms(500, 3_000),
        2 => ms(3_000, 10_000),
        _ => ms(10_000, 25_000),
    };
    chance.between(range)
}

fn pick<T: Clone>(chance: &mut Chance, of: &[T]) -> T {
    of[chance.below(of.len() as u64) as usize].clone()
}

fn power_off(name: &str, unsynced: &str) -> Value {
    json!({ "power_off": name, "unsynced": unsynced })
}

fn duration(nanos: Nanos) -> String {
    format!("{}ms", nanos.as_millis())
}

impl Draw<'_> {
    /// Returns the candidates for this slot, in the order in which to try them.
    pub fn candidates(&self) -> Vec<Candidate> {
        let mut chance = self.plan.chance(self.slot);
        let lasts = Nanos(span(&mut chance).0.min(self.left.0));
        match self.slot.kind {
            ChaosKind::Kill => self.processes(self.nodes(), lasts, |name| json!({ "kill": name })),
            ChaosKind::CrashLoop => self.crash_loops(&mut chance),
            ChaosKind::Stop => {
                self.processes(self.nodes(), lasts, |name| json!({ "stop": name, "wait": false }))
            }
            ChaosKind::PowerOff => {
                let unsynced = pick(&mut chance, &["by chance", "by chance", "lost", "kept"]);
                self.processes(self.truthful(), lasts, |name| power_off(name, unsynced))
            }
            ChaosKind::Wipe => self.wipes(&mut chance, lasts),
            ChaosKind::StaleDisk => self.stale_disks(&mut chance, lasts),
            ChaosKind::Pause => self.pauses(lasts),
            ChaosKind::ClientKill => self.processes(self.clients(), lasts, |name| json!({ "kill": name })),
            ChaosKind::Cut => self.cuts(&mut chance, lasts),
            ChaosKind::Link => self.links(&mut chance, lasts),
            ChaosKind::Disk => self.disks(&mut chance, lasts),
            ChaosKind::Clock => self.clocks(&mut chance, lasts),
            ChaosKind::ClientStop => {
                self.processes(self.clients(), lasts, |name| json!({ "stop": name, "wait": false }))
            }
            ChaosKind::Hostile => self.hostile(lasts),
            ChaosKind::Admin => admin::candidates(self, &mut chance),
            ChaosKind::Voters => admin::voters(self, lasts),
            ChaosKind::BitFlip => self.bit_flips(),
            ChaosKind::LostSync => self.lost_syncs(lasts),
            ChaosKind::UncleanElection => vec![admin::unclean_election(self)],
        }
    }

    pub fn nodes(&self) -> Vec<String> {
        self.player.scenario.cluster.nodes.iter().map(|n| n.name.clone()).collect()
    }

    /// Returns the processes of all started clients, except admin clients.
    fn clients(&self) -> Vec<String> {
        let clients = self.player.scenario.clients.iter();
        let works = clients.filter(|c| !matches!(c.kind, ClientKind::Admin { .. }));
        works.flat_map(|c| c.processes()).filter(|name| self.world.proc(name).is_some()).collect()
    }

    pub fn runs(&self, name: &str) -> bool {
        self.world.proc(name).is_some_and(|p| self.world.state(p) == ProcState::Running)
    }

    pub fn id(&self, name: &str) -> Option<i32> {
        self.player.scenario.cluster.nodes.iter().find(|n| n.name == *name).map(|n| n.id)
    }

    /// Returns a candidate for each running target. `step` terminates or suspends the process.
    fn processes(&self, targets: Vec<String>, lasts: Nanos, step: impl Fn(&str) -> Value) -> Vec<Candidate> {
        let targets = self.plan.order(self.slot, &targets).into_iter().filter(|name| self.runs(name));
        let candidate = |name: String| Candidate {
            begin: vec![step(&name)],
            end: End { recover: vec![name.clone()], ..End::default() },
            harm: Harm { down: self.id(&name).into_iter().collect(), lasts: lasts.0, ..Harm::default() },
            lasts,
            keys: vec![keys::process(&name)],
            ..Candidate::default()
        };
        targets.map(candidate).collect()
    }

    /// Returns the nodes whose disks never faked an fsync. On the others, a power loss destroys data that no
    /// guarantee covers.
    fn truthful(&self) -> Vec<String> {
        let lied = |name: &String| self.world.host(name).is_some_and(|host| self.world.has_lied(host));
        self.nodes().into_iter().filter(|name| !lied(name)).collect()
    }

    /// Returns the brokers that are not controllers.
    fn mere_brokers(&self) -> Vec<String> {
        let nodes = self.player.scenario.cluster.nodes.iter();
        nodes.filter(|n| n.broker && !n.controller).map(|n| n.name.clone()).collect()
    }

    /// Crashes a node repeatedly soon after each start, possibly during startup.
    fn crash_loops(&self, chance: &mut Chance) -> Vec<Candidate> {
        let ms = |low, high| Between { low: Nanos::from_millis(low), high: Nanos::from_millis(high) };
        let (times, power) = (2 + chance.below(4), chance.below(2) == 0);
        let down = chance.between(ms(10, 1_000));
        let ups: Vec<Nanos> = (0..times).map(|_| chance.between(ms(50, 4_000))).collect();
        let targets = if power { self.truthful() } else { self.nodes() };
        let step = |name: &str| if power { power_off(name, "by chance") } else { json!({ "kill": name }) };
        let mut all = self.processes(targets, down, step);
        for candidate in &mut all {
            let once = candidate.clone();
            let mut at = 0;
            for up in &ups {
                at += down.0 + up.0;
                candidate.later.push((Nanos(at), once.clone()));
            }
        }
        all
    }

    /// Wipes a node's disk. Controllers qualify only if voters are identified by directory id and rejoin
    /// automatically, since a voter that forgets its vote and its log violates Raft's assumptions.
    fn wipes(&self, chance: &mut Chance, lasts: Nanos) -> Vec<Candidate> {
        let power = chance.below(2) == 0;
        let dynamic =
            keep::furthest_raft(self.player, self.world).is_some_and(|raft| raft.kraft_version() > 0);
        let setting = self.player.scenario.cluster.config.get("controller.quorum.auto.join.enable");
        let rejoins = dynamic && setting.is_some_and(|value| value == "true");
        let targets = if rejoins { self.nodes() } else { self.mere_brokers() };
        let step = |name: &str| if power { power_off(name, "by chance") } else { json!({ "kill": name }) };
        let mut all = self.processes(targets, lasts, step);
        for candidate in &mut all {
            let name = candidate.end.recover[0].clone();
            candidate.begin.push(json!({ "wipe": name }));
        }
        all
    }

    /// Restores an earlier snapshot of a broker's disk, or gives it another broker's disk, which it rejects.
    /// The snapshot is taken while the broker runs, because one taken after a clean shutdown would pass for
    /// complete. Controllers are excluded: a snapshot would bring back old votes.
    fn stale_disks(&self, chance: &mut Chance, lasts: Nanos) -> Vec<Candidate> {
        let others = chance.below(4) == 0;
        let age = chance.between(Between { low: Nanos::from_millis(100), high: Nanos::from_secs(15) });
        let brokers = self.mere_brokers();
        let mut all = self.processes(brokers.clone(), lasts, |name| json!({ "kill": name }));
        for candidate in &mut all {
            let name = candidate.end.recover[0].clone();
            let kept = format!("chaos-{}-{}", self.player.chaos_count, self.slot.number);
            let keeps = json!({ "snapshot": { "node": name, "name": kept } });
            let back = json!({ "restore": { "node": name, "snapshot": kept } });
            if !others {
                candidate.begin.push(back);
                let strikes = std::mem::take(candidate);
                *candidate =
                    Candidate { begin: vec![keeps], later: vec![(age, strikes)], ..Candidate::default() };
                continue;
            }
            let Some(whose) = brokers.iter().find(|other| **other != name) else { continue };
            candidate.begin.insert(0, keeps);
            candidate.begin.push(json!({ "restore": { "node": name, "from": whose } }));
            candidate.begin.push(json!({ "start": name }));
            candidate.end.down = vec![name];
            candidate.end.steps = vec![back];
        }
        all
    }

    /// Starts a hostile client that is not running.
    fn hostile(&self, lasts: Nanos) -> Vec<Candidate> {
        let clients = self.player.scenario.clients.iter();
        let hostile = clients.filter(|c| matches!(c.kind, ClientKind::Hostile { .. }));
        let names: Vec<String> = hostile.flat_map(|c| c.processes()).collect();
        let waits =
            |name: &String| self.world.proc(name).is_none_or(|p| self.world.state(p) == ProcState::Down);
        let waiting = self.plan.order(self.slot, &names).into_iter().filter(waits);
        let candidate = |name: String| Candidate {
            begin: vec![json!({ "start": name })],
            keys: vec![keys::process(&name)],
            end: End { down: vec![name], ..End::default() },
            lasts,
            ..Candidate::default()
        };
        waiting.map(candidate).collect()
    }

    fn bit_flips(&self) -> Vec<Candidate> {
        let flip = |name: String| Candidate {
            begin: vec![json!({ "disk": { "node": name, "fault": "bit_flip" } })],
            ..Candidate::default()
        };
        self.plan.order(self.slot, &self.nodes()).into_iter().map(flip).collect()
    }

    /// Fakes fsyncs for a while, then cuts the power.
    fn lost_syncs(&self, lasts: Nanos) -> Vec<Candidate> {
        let lie = |name: &str| json!({ "disk": { "node": name, "fault": "lying_sync" } });
        let mut all = self.processes(self.nodes(), lasts, lie);
        for candidate in &mut all {
            let name = candidate.end.recover[0].clone();
            candidate.keys.push(keys::disk(&name));
            candidate.end.steps =
                vec![power_off(&name, "lost"), json!({ "disk": { "node": name, "fault": "none" } })];
        }
        all
    }

    /// Pauses a node or a client. A paused leader must not resume before it is fenced and then conclude that
    /// all its followers lag.
    fn pauses(&self, lasts: Nanos) -> Vec<Candidate> {
        let mut targets = self.nodes();
        targets.extend(self.clients());
        let patience = keep::patience(self.player);
        let wakes_too_late = patience < keep::fenced_after(self.player);
        let mut all = self.processes(targets, lasts, |name| json!({ "pause": name }));
        for candidate in all.iter_mut().filter(|c| wakes_too_late && !c.harm.down.is_empty()) {
            candidate.lasts = Nanos(candidate.lasts.0.min(patience));
        }
        all
    }

    /// Returns the pairs of nodes with one in `a` and one in `b`. Clients are ignored.
    fn apart(&self, a: &[String], b: &[String]) -> SortedSet<keep::Pair> {
        let ids = |names: &[String]| names.iter().filter_map(|n| self.id(n)).collect::<Vec<_>>();
        let (a, b) = (ids(a), ids(b));
        a.iter().flat_map(|x| b.iter().map(move |y| pair(*x, *y))).filter(|(x, y)| x != y).collect()
    }

    /// Draws a shape for a network partition and returns its possible pairs of sides, in the order in which
    /// to try them.
    fn sides(&self, chance: &mut Chance) -> Vec<(Vec<String>, Vec<String>)> {
        let shape = chance.below(6);
        let half = chance.below(u64::MAX);
        let nodes = self.plan.order(self.slot, &self.nodes());
        let clients = self.plan.order(self.slot, &self.clients());
        let others = |name: &String| nodes.iter().filter(|n| *n != name).cloned().collect::<Vec<_>>();
        let controllers: Vec<String> = {
            let all = self.player.scenario.cluster.nodes.iter().filter(|n| n.controller);
            all.map(|n| n.name.clone()).collect()
        };
        let mut sides = Vec::new();
        match shape {
            // One node from all other nodes; clients can still reach it.
            0 | 1 => sides.extend(nodes.iter().map(|n| (vec![n.clone()], others(n)))),
            // Two nodes from each other.
            2 => {
                for (at, a) in nodes.iter().enumerate() {
                    sides.extend(nodes[at + 1..].iter().map(|b| (vec![a.clone()], vec![b.clone()])));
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
                let in_half = |at: usize| half >> (at % 64) & 1 == 1;
                let part = |yes: bool| {
                    let of = nodes.iter().enumerate().filter(|(at, _)| in_half(*at) == yes);
                    of.map(|(_, n)| n.clone()).collect::<Vec<_>>()
                };
                sides.push((part(true), part(false)));
                sides.extend(nodes.iter().map(|n| (vec![n.clone()], others(n))));
            }
        }
        sides.retain(|(a, b)| !a.is_empty() && !b.is_empty());
        sides
    }

    /// Network partitions, jammed links, DNS failures and connection resets.
    fn cuts(&self, chance: &mut Chance, lasts: Nanos) -> Vec<Candidate> {
        let direction = pick(chance, &["both", "both", "forth", "back"]);
        let (how, reset) = (chance.below(8), chance.below(4) == 0);
        let sides = self.sides(chance);
        let candidate = |(a, b): (Vec<String>, Vec<String>)| {
            let both = json!([a, b]);
            let (begin, end) = match how {
                0 => (json!({ "reset": { "between": both } }), None),
                1 => (
                    json!({ "names": { "fault": "unknown", "at": a, "of": b } }),
                    Some(json!({ "names": { "fault": "none", "at": a, "of": b } })),
                ),
                how => (
                    json!({ "cut": { "between": both, "direction": direction, "reset": reset, "jam": how == 2 } }),
                    Some(json!({ "heal": { "between": both, "direction": direction } })),
                ),
            };
            let lasts = if end.is_some() { lasts } else { Nanos::ZERO };
            Candidate {
                begin: vec![begin],
                keys: if end.is_some() { keys::links(&a, &b) } else { Vec::new() },
                end: End { steps: end.into_iter().collect(), ..End::default() },
                harm: Harm {
                    apart: if how == 0 { SortedSet::new() } else { self.apart(&a, &b) },
                    lasts: lasts.0,
                    ..Harm::default()
                },
                lasts,
                ..Candidate::default()
            }
        };
        sides.into_iter().map(candidate).collect()
    }

    /// Slow, lossy or bandwidth-limited links. A mild fault has no impact. A severe one counts as a partition
    /// that lasts slightly longer, since frames in flight still have to arrive.
    fn links(&self, chance: &mut Chance, lasts: Nanos) -> Vec<Candidate> {
        let mild = chance.below(2) == 0;
        let (low, high) = if mild { (1, 100) } else { (50, 1_500) };
        let latency =
            chance.between(Between { low: Nanos::from_millis(low), high: Nanos::from_millis(high) });
        let jitter = chance.below(3);
        let loss = (chance.below(if mild { 20 } else { 100 }) as f64) / 1000.0;
        let bandwidth = pick(chance, &[256, 1024, 4096]);
        let narrow = !mild && chance.below(3) == 0;
        let (tail, slow_start) = (chance.below(3) == 0, chance.below(3) == 0);
        let direction = pick(chance, &["both", "both", "forth", "back"]);
        let low = duration(Nanos(latency.0 / [1, 2, 20][jitter as usize]));
        let latency = format!("{low}..{}", duration(latency));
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
            let apart = if mild { SortedSet::new() } else { self.apart(&a, &b) };
            Candidate {
                begin: vec![json!({ "link": link })],
                end: End {
                    steps: vec![
                        json!({ "link": { "from": a, "to": b, "direction": direction, "default": true } }),
                    ],
                    ..End::default()
                },
                harm: Harm { apart, lasts: lasts.0 + 3_000_000_000, ..Harm::default() },
                lasts,
                keys: keys::links(&a, &b),
                ..Candidate::default()
            }
        };
        self.sides(chance).into_iter().map(candidate).collect()
    }

    /// A full, slow or failing disk. The fault affects the whole disk, one of several log directories, or the
    /// files of one partition. A node halts if its only log directory fails; a node that lost one of several
    /// needs a restart to get it back.
    fn disks(&self, chance: &mut Chance, lasts: Nanos) -> Vec<Candidate> {
        let faults =
            ["full", "slow", "slow", "read_error", "write_error", "sync_error", "lying_sync", "offline"];
        let first = chance.below(u64::MAX) as usize % faults.len();
        let stall = pick(chance, &["5ms..50ms", "100ms..1s", "2s..6s"]);
        let (part, which) = (chance.below(4), chance.below(u64::MAX) as usize);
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
            let mut these = self.processes(self.nodes(), lasts, begin);
            for candidate in &mut these {
                let [name] = candidate.end.recover.as_slice() else { continue };
                let name = name.clone();
                candidate.keys.push(keys::disk(&name));
                candidate.end.steps = vec![json!({ "disk": { "node": name, "fault": "none" } })];
                if matches!(*fault, "slow" | "lying_sync") {
                    let rest: Vec<String> = self.nodes().into_iter().filter(|n| *n != name).collect();
                    candidate.harm.apart = self.apart(std::slice::from_ref(&name), &rest);
                } else if self.log_dirs(&name).len() > 1 {
                    candidate.end.down = vec![name];
                }
            }
            all.extend(these);
        }
        all
    }

    fn log_dirs(&self, name: &str) -> Vec<String> {
        let cluster = &self.player.scenario.cluster;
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
        let topics = self.player.scenario.topics.iter();
        let all = topics.flat_map(|t| (0..t.partitions).map(|p| format!("{}-{p}", t.name)));
        let lies = |partition: &String| dirs.iter().any(|dir| disk.has_dir(&format!("{dir}/{partition}")));
        let mut here: Vec<String> = all.filter(lies).collect();
        (!here.is_empty()).then(|| here.swap_remove(which % here.len()))
    }

    fn clocks(&self, chance: &mut Chance, lasts: Nanos) -> Vec<Candidate> {
        let size = pick(chance, &["50ms", "1s", "1m", "30m", "1h"]);
        let back = chance.below(2) == 0;
        let ppm = chance.below(2_001) as i64 - 1_000;
        let drifts = chance.below(3) == 0;
        let candidate = |name: String| {
            let (there, again) = match (drifts, back) {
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
                begin: vec![there],
                end: End { steps: vec![again], ..End::default() },
                harm: Harm::default(),
                lasts,
                keys: vec![keys::clock(&name)],
                ..Candidate::default()
            }
        };
        let mut targets = self.nodes();
        targets.extend(self.clients());
        self.plan.order(self.slot, &targets).into_iter().map(candidate).collect()
    }
}
