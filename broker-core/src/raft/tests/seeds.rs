//! Seeded fault runs with crashes, power losses, partitions, lost messages and slow disks. After healing, the
//! cluster must converge.

extern crate std;

use rand_core::Rng as _;
use wire::sans_io::Nanos;

use super::cluster::{Chaos, Cluster};
use super::scripted::secs;
use crate::testing::Unsynced;

fn one_of<T: Copy>(cluster: &mut Cluster, choices: &[T]) -> T {
    choices[cluster.rng.next_u32() as usize % choices.len()]
}

/// Injects or heals one random fault.
fn random_fault(cluster: &mut Cluster) {
    let ids: alloc::vec::Vec<i32> = cluster.hosts.keys().copied().collect();
    let id = match cluster.leader() {
        Some(leader) if cluster.rng.next_u32().is_multiple_of(3) => leader,
        _ => one_of(cluster, &ids),
    };
    let runs = cluster.hosts[&id].process.is_some();
    match cluster.rng.next_u32() % 10 {
        0 | 1 if runs => cluster.kill(id),
        2 | 3 if runs => {
            let part = cluster.rng.next_u32() % 1_000;
            let unsynced = one_of(cluster, &[Unsynced::Lost, Unsynced::Kept, Unsynced::Part(part)]);
            cluster.power_off(id, unsynced, true);
        }
        4 if runs => cluster.shut_down(id),
        5 => cluster.isolate(id),
        6 => {
            let other = one_of(cluster, &ids);
            cluster.cut.insert((id, other));
        }
        7 => cluster.cut.clear(),
        8 if id >= 11 => {
            if runs {
                cluster.kill(id);
            }
            cluster.wipe(id);
        }
        _ => cluster.chaos.loss_per_mille = one_of(cluster, &[0, 0, 20, 200]),
    }
    for id in ids {
        let later = Nanos::from_millis(u64::from(cluster.rng.next_u32() % 1_500));
        cluster.start_later(id, later);
    }
}

/// Prints the seed if a run panics.
pub(super) struct SeedGuard(pub(super) u64);

impl Drop for SeedGuard {
    fn drop(&mut self) {
        if std::thread::panicking() {
            std::eprintln!("in the run of seed {}", self.0);
        }
    }
}

fn run(seed: u64, has_pre_vote: bool) {
    let _named = SeedGuard(seed);
    let voters = if seed.is_multiple_of(4) { 5 } else { 3 };
    let mut cluster = Cluster::new(seed, voters, 1 + (seed % 2) as i32);
    cluster.has_pre_vote = has_pre_vote;
    let slow = cluster.rng.next_u64() % 3 * 5_000;
    cluster.chaos = Chaos {
        latency_us: (100, 1 + cluster.rng.next_u64() % 30_000),
        loss_per_mille: 0,
        sync_us: (50, 1_000 + slow),
        slow_disk: None,
        through_wire: seed.is_multiple_of(16),
    };
    if seed.is_multiple_of(3) {
        cluster.adjust = |config| {
            config.max_bytes_between_snapshots = 600;
            config.fetch_snapshot_max_bytes = 250;
        };
    }
    cluster.append_every = Some((20, 100));
    cluster.start_all();
    cluster.run_for(secs(2));
    for _ in 0..8 {
        random_fault(&mut cluster);
        let pause = Nanos::from_millis(u64::from(cluster.rng.next_u32() % 1_200));
        cluster.run_for(pause);
    }
    // Heal all links and hosts. A node that was shut down is restarted, as an operator would do.
    cluster.cut.clear();
    cluster.chaos = Chaos::default();
    for id in cluster.hosts.keys().copied().collect::<alloc::vec::Vec<_>>() {
        if cluster.hosts[&id].process.as_ref().is_some_and(|process| process.raft.shutdown.is_some()) {
            cluster.kill(id);
        }
        cluster.start_later(id, Nanos::ZERO);
    }
    cluster.run_for(secs(1));
    cluster.append_every = None;
    cluster.run_until("convergence after the faults", secs(20), Cluster::has_converged);
    let leader = cluster.leader().unwrap();
    let at = cluster.append(leader).unwrap();
    cluster.run_until("a commit after the faults", secs(5), |c| {
        c.running().all(|(_, process)| process.applied > at.last_offset)
    });
}

/// Set `RAFT_SEEDS=A..B` at build time to run more seeds.
#[test]
fn quorum_is_safe_under_faults_and_live_after_healing() {
    let (from, to) = match option_env!("RAFT_SEEDS").and_then(|range| range.split_once("..")) {
        Some((from, to)) => (from.parse().unwrap(), to.parse().unwrap()),
        None => (0, 150),
    };
    for seed in from..to {
        run(seed, true);
    }
}

#[test]
fn quorum_without_pre_vote_is_safe_and_live_too() {
    for seed in 0..50 {
        run(seed, false);
    }
}

#[test]
fn same_seed_gives_the_same_run() {
    let trace = |seed| {
        let mut cluster = Cluster::new(seed, 3, 1);
        cluster.history.keep_events = true;
        cluster.append_every = Some((20, 100));
        cluster.start_all();
        for _ in 0..10 {
            random_fault(&mut cluster);
            cluster.run_for(Nanos::from_millis(300));
        }
        let snapshot = cluster.describe();
        (cluster.history.messages, cluster.history.events, snapshot)
    };
    assert!(trace(7) == trace(7));
    assert!(trace(7) != trace(8));
}
