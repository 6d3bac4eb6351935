//! The intervals in which links, disks and clocks have faults.
//!
//! They are read from the world's state after each change, so it does not matter which step caused them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use world::{FaultKind, SimTime, World};

use crate::film::format::{Fault, HostFault, Link};

type Name = Arc<str>;

/// The start of an interval, and its end unless it lasts to the end of the run.
type Interval = (SimTime, Option<SimTime>);

/// The intervals in which keys were members of a set.
#[derive(Clone, Debug)]
struct Intervals<K> {
    open: BTreeMap<K, SimTime>,
    closed: Vec<(K, Interval)>,
}

impl<K> Default for Intervals<K> {
    fn default() -> Intervals<K> {
        Intervals { open: BTreeMap::new(), closed: Vec::new() }
    }
}

impl<K: Ord + Clone> Intervals<K> {
    fn update(&mut self, at: SimTime, members: BTreeSet<K>) {
        self.open.retain(|key, since| {
            let stays = members.contains(key);
            if !stays && *since < at {
                self.closed.push((key.clone(), (*since, Some(at))));
            }
            stays
        });
        for key in members {
            self.open.entry(key).or_insert(at);
        }
    }

    fn all(&self) -> impl Iterator<Item = (&K, Interval)> {
        let closed = self.closed.iter().map(|(key, interval)| (key, *interval));
        closed.chain(self.open.iter().map(|(key, since)| (key, (*since, None))))
    }
}

#[derive(Clone, Debug, Default)]
pub(in crate::film) struct Faults {
    /// Kind, sending host and receiving host.
    links: Intervals<(&'static str, Name, Name)>,
    /// Host, kind and fault.
    hosts: Intervals<(Name, &'static str, Fault)>,
}

impl Faults {
    /// Reads the links that have one of the hosts `nodes` at an end. A run may have thousands of clients, and
    /// the links between them would be millions.
    pub(crate) fn update_links(&mut self, world: &World, at: SimTime, nodes: &BTreeSet<u32>) {
        let links = world.links();
        let pairs = nodes.iter().flat_map(|&node| world.hosts().flat_map(move |b| [(node, b), (b, node)]));
        let faulty = pairs.filter_map(|(from, to)| {
            let is_slow = links.spec(from, to) != links.initial(from, to);
            let kind = if links.blocked(from, to) { Some("cut") } else { is_slow.then_some("slow") };
            Some((kind?, world.host_name(from).clone(), world.host_name(to).clone()))
        });
        self.links.update(at, faulty.collect());
    }

    pub(crate) fn update_hosts(&mut self, world: &World, at: SimTime) {
        let faulty = world.hosts().flat_map(|host| {
            let disk = world.disk(host).started_faults().map(|fault| ("disk", disk_fault(&fault.kind)));
            let clock = world.has_clock_fault(host).then_some(("clock", Fault::WrongClock));
            disk.chain(clock).map(move |(kind, fault)| (world.host_name(host).clone(), kind, fault))
        });
        self.hosts.update(at, faulty.collect());
    }

    /// Returns the faults of links in the order of their starts, with the links of one interval grouped.
    pub fn links(&self, micros: impl Fn(SimTime) -> i64) -> Vec<Link> {
        let mut by_interval: BTreeMap<_, BTreeSet<(&str, &str)>> = BTreeMap::new();
        for ((kind, from, to), interval) in self.links.all() {
            by_interval.entry((interval, *kind)).or_default().insert((from, to));
        }
        let mut faults = Vec::new();
        for (((since, until), kind), pairs) in by_interval {
            let (since, until) = (micros(since), until.map(&micros));
            for one_way in [false, true] {
                let of_kind = pairs.iter().filter(|(from, to)| pairs.contains(&(*to, *from)) != one_way);
                for (from, to) in sides(of_kind.copied().collect(), one_way) {
                    let [from, to] = [from, to].map(|side| side.into_iter().map(str::to_owned).collect());
                    faults.push(Link { kind: kind.to_owned(), from, to, one_way, since, until });
                }
            }
        }
        faults
    }

    /// Returns the faults of disks and clocks in the order of their starts.
    pub(crate) fn of_hosts(&self, micros: impl Fn(SimTime) -> i64) -> Vec<HostFault> {
        let faults = self.hosts.all().map(|((process, kind, fault), (since, until))| HostFault {
            process: process.to_string(),
            kind,
            fault: *fault,
            since: micros(since),
            until: until.map(&micros),
        });
        let mut faults: Vec<_> = faults.collect();
        faults.sort_by_key(|fault| fault.since);
        faults
    }
}

/// Covers the pairs with products of two sets of hosts, the smallest first set first. Unless `one_way` is set,
/// the pairs are symmetric and a product covers both directions.
fn sides<'a>(mut pairs: BTreeSet<(&'a str, &'a str)>, one_way: bool) -> Vec<(Vec<&'a str>, Vec<&'a str>)> {
    let mut found = Vec::new();
    loop {
        let mut targets: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        pairs.iter().for_each(|(from, to)| targets.entry(from).or_default().push(to));
        let Some(to) = targets.values().rev().max_by_key(|to| to.len()).cloned() else { return found };
        let from: Vec<&str> = targets.iter().filter(|(_, of)| **of == to).map(|(from, _)| *from).collect();
        for pair in from.iter().flat_map(|a| to.iter().map(move |b| (*a, *b))) {
            pairs.remove(&pair);
            if !one_way {
                pairs.remove(&(pair.1, pair.0));
            }
        }
        found.push((from, to));
    }
}

fn disk_fault(kind: &FaultKind) -> Fault {
    match kind {
        FaultKind::Full => Fault::DiskFull,
        FaultKind::Slow(_) => Fault::SlowDisk,
        FaultKind::LyingSync => Fault::DiskSkipsSyncs,
        FaultKind::Offline => Fault::DiskOffline,
        _ => Fault::DiskErrors,
    }
}
