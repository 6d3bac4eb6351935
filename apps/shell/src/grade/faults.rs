//! Counts a student's faults, for a task's `max_faults`.
//!
//! A fault is a change from working to broken. The counter compares the world before and after each step, so the way
//! in which the steps are written does not matter.
//!
//! Steps between which the simulation does not run form one *instant*, and are counted together. This is why the
//! shell's `heal broker-1` is free while broker-2 is cut off too:
//!
//! 1. The shell heals all links of broker-1, among them the one to broker-2.
//! 2. In the same instant, it cuts broker-2 off again.
//! 3. The link between them was broken when the instant began, and no frame could use it since. Nothing has changed.

use wire::sorted::SortedSet;
use world::intercept::RuleId;
use world::{LinkSpec, ProcId, ProcState, SimTime, World};

/// Two hosts. They are the sender and the receiver, if the direction matters.
type HostPair = [u32; 2];

/// Something in the world that is broken.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Damage {
    /// The process is down, paused or shutting down.
    Process(ProcId),
    /// The disk of the process has no log.
    Disk(ProcId),
    Link(HostPair, LinkDamage),
    /// An intercept holds the requests of a process.
    Hold(RuleId, ProcId),
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum LinkDamage {
    Cut,
    /// Other settings are another fault. Otherwise a link that is barely slow could be turned on and off for free.
    Slow(LinkSpec),
    /// The number of times that its connections were reset.
    Resets(u32),
}

#[derive(Clone, Default)]
pub(super) struct FaultCounter {
    /// The time of the current instant, and the number of events before it. A wait of zero also lets processes run.
    instant: Option<(SimTime, u64)>,
    /// What was broken when the instant began.
    old: Vec<Damage>,
    /// What the steps of the instant have broken, even if they have also repaired it.
    new: Vec<Damage>,
    /// The faults of earlier instants.
    earlier: u32,
}

impl FaultCounter {
    pub fn total(&self) -> u32 {
        self.earlier + count_faults(&self.new)
    }

    pub fn before_step(&mut self, world: &World) {
        let instant = Some((world.now(), world.counts().events));
        if instant != self.instant {
            *self = FaultCounter { instant, old: all_damage(world), new: Vec::new(), earlier: self.total() };
        }
    }

    /// `subjects` are the nodes and clients on which the step has acted.
    pub fn after_step(&mut self, world: &World, subjects: &[String]) {
        assert!(self.instant.is_some(), "before_step comes first");
        let is_subject = |proc: ProcId| subjects.iter().any(|name| **name == **world.name(proc));

        for damage in all_damage(world) {
            let is_caused = match damage {
                // While a step takes time, another process may end by itself, such as a producer that is done.
                Damage::Process(proc) | Damage::Disk(proc) => is_subject(proc),
                Damage::Link(hosts, LinkDamage::Resets(_)) => !self.is_reset_free(world, hosts),
                Damage::Link(..) | Damage::Hold(..) => true,
            };
            if self.old.contains(&damage) || self.new.contains(&damage) {
                continue;
            }
            if is_caused {
                self.new.push(damage);
            } else {
                self.old.push(damage);
            }
        }
    }

    /// Returns true if the connections between two hosts were broken anyway: their link was cut, or it was slow and has
    /// just been repaired. That repair resets them, to drop the frames that are still delayed.
    fn is_reset_free(&self, world: &World, [a, b]: HostPair) -> bool {
        self.old.iter().any(|damage| match *damage {
            Damage::Link(hosts, _) if hosts != [a, b] && hosts != [b, a] => false,
            Damage::Link(_, LinkDamage::Cut) => true,
            Damage::Link([from, to], LinkDamage::Slow(_)) => {
                world.links().spec(from, to) == world.links().initial(from, to)
            }
            _ => false,
        })
    }
}

/// Returns true if a link or an intercept may be holding a request back.
pub(super) fn may_delay_requests(world: &World) -> bool {
    let delays = |damage: &Damage| {
        matches!(damage, Damage::Link(_, LinkDamage::Cut | LinkDamage::Slow(_)) | Damage::Hold(..))
    };
    all_damage(world).iter().any(delays)
}

fn all_damage(world: &World) -> Vec<Damage> {
    let mut all = Vec::new();
    for proc in world.procs() {
        if !matches!(world.state(proc), ProcState::Starting | ProcState::Running) {
            all.push(Damage::Process(proc));
        }
        if world.is_kafka_node(proc) && !world.has_log(world.host_of(proc)) {
            all.push(Damage::Disk(proc));
        }
    }

    let links = world.links();
    for from in world.hosts() {
        for to in world.hosts().filter(|to| *to != from) {
            let spec = links.spec(from, to);
            let resets = links.resets(from, to);
            let kinds = [
                links.blocked(from, to).then_some(LinkDamage::Cut),
                (spec != links.initial(from, to)).then_some(LinkDamage::Slow(spec)),
                (resets > 0).then_some(LinkDamage::Resets(resets)),
            ];
            all.extend(kinds.into_iter().flatten().map(|kind| Damage::Link([from, to], kind)));
        }
    }

    all.extend(world.held_senders().into_iter().map(|(rule, sender)| Damage::Hold(rule, sender)));
    all
}

/// Returns the number of faults behind the damage of one instant.
fn count_faults(damage: &[Damage]) -> u32 {
    let mut processes = SortedSet::new();
    let mut links = SortedSet::new();
    let mut holds = 0;
    for damage in damage {
        match *damage {
            // To wipe the disk of a running node, a student must kill the node. That is one fault.
            Damage::Process(proc) | Damage::Disk(proc) => {
                processes.insert(proc);
            }
            Damage::Link([a, b], _) => {
                links.insert([a.min(b), a.max(b)]);
            }
            Damage::Hold(..) => holds += 1,
        }
    }

    let links: Vec<HostPair> = links.into_iter().collect();
    (processes.len() + fewest_hosts_covering(&links) + holds) as u32
}

/// Returns the fewest hosts such that each link has one of them at an end: the size of a minimum vertex cover. So it is
/// one fault to cut a host off from any number of others, and two faults to cut two hosts off.
fn fewest_hosts_covering(links: &[HostPair]) -> usize {
    let Some(&[host, _]) = links.first() else { return 0 };
    let of_host = links.iter().filter(|link| link.contains(&host));
    let peers: Vec<u32> = of_host.flatten().copied().filter(|end| *end != host).collect();
    assert!(!peers.is_empty(), "a link connects two different hosts");

    // A cover has either this host or all of its peers.
    let fewest_with = |chosen: &[u32]| {
        let mut rest = links.to_vec();
        rest.retain(|link| !link.iter().any(|end| chosen.contains(end)));
        chosen.len() + fewest_hosts_covering(&rest)
    };
    fewest_with(&[host]).min(fewest_with(&peers))
}
