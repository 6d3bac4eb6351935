//! The times and kinds of the faults of a chaos step, drawn before it starts.
//!
//! - The slot times come from their own random stream. For each slot, every kind draws from its own stream,
//!   and the lowest draw relative to its weight wins, which gives each kind its weighted share. Removing a
//!   kind does not change the draws of the others: they keep their slots and share those that become free.
//! - A fault's parameters come from a stream per kind and slot (`Plan::rng`), and its target from a stream
//!   per kind, slot and target ([`Plan::order`]). No draw depends on earlier ones.
//! - In a swarm, each seed omits some kinds, reweights the others, and has its own fault rate. Runs with a
//!   few kinds of faults find bugs that runs with all of them miss (Groce et al., "Swarm Testing", ISSTA
//!   2012).

use scenario::Chaos;
use scenario::fault::FaultKind;
use wire::sans_io::Nanos;
use world::rng::{SimRng, derive};

use crate::build::nanos_range;

/// A point in time at which a fault is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Slot {
    /// Zero-based index, which also counts the slots that the swarm skips.
    pub number: u32,
    /// Time since the start of the chaos step.
    pub at: Nanos,
    pub kind: FaultKind,
}

/// The part of a chaos step that is drawn in advance.
#[derive(Clone, Debug)]
pub struct Plan {
    seed: u64,
    /// Index of this chaos step among those of the run.
    ordinal: u32,
    /// Sorted by time.
    pub slots: Vec<Slot>,
}

impl Plan {
    /// Draws the plan for the `ordinal`-th chaos step of a run.
    pub fn new(seed: u64, ordinal: u32, chaos: &Chaos) -> Plan {
        let mut plan = Plan { seed, ordinal, slots: Vec::new() };
        let mut kinds: Vec<(FaultKind, u64, SimRng)> = Vec::new();
        for (kind, weight) in plan.weights(chaos) {
            kinds.push((kind, weight, plan.stream(&format!("{}/which", kind.name()))));
        }
        // On average, one slot in `sparsity` is used.
        let sparsity = if chaos.swarm { 1 + plan.stream("swarm/rate").below(3) } else { 1 };
        let (mut times, mut used) = (plan.stream("times"), plan.stream("swarm/used"));
        let mut at = Nanos::ZERO;
        for number in 0.. {
            at = Nanos(at.0 + times.between(nanos_range(chaos.every)).0.max(1));
            if at.0 >= chaos.span.0 {
                break;
            }
            let kind = pick_kind(&mut kinds);
            // Always use the first slot, since a chaos step without faults tests nothing.
            if used.below(sparsity) == 0 || number == 0 {
                plan.slots.push(Slot { number, at, kind });
            }
        }
        plan
    }

    /// Returns the fault kinds with their weights for this seed.
    fn weights(&self, chaos: &Chaos) -> Vec<(FaultKind, u64)> {
        let given = chaos.faults.iter().map(|(kind, weight)| (*kind, u64::from(*weight)));
        if !chaos.swarm {
            return given.collect();
        }
        let mut drawn: Vec<(u64, FaultKind, u64)> = Vec::new();
        for (kind, weight) in given {
            let mut rng = self.stream(&format!("{}/swarm", kind.name()));
            let (rank, factor) = (rng.below(1 << 32), 1 << rng.below(3));
            drawn.push((rank, kind, weight * factor));
        }
        let included: Vec<_> = drawn.iter().filter(|(rank, ..)| *rank < (1 << 32) / 4 * 3).collect();
        match included.is_empty() {
            false => included.into_iter().map(|(_, kind, weight)| (*kind, *weight)).collect(),
            // Keep at least one kind.
            true => {
                let first = drawn.iter().min_by_key(|(rank, ..)| *rank);
                first.map(|(_, kind, weight)| (*kind, *weight)).into_iter().collect()
            }
        }
    }

    fn stream(&self, purpose: &str) -> SimRng {
        derive(self.seed, &format!("chaos/{}/{purpose}", self.ordinal))
    }

    /// Returns the stream from which the fault of `slot` draws its parameters.
    pub fn rng(&self, slot: &Slot) -> SimRng {
        self.stream(&format!("{}/{}", slot.kind.name(), slot.number))
    }

    /// Returns the targets in the order in which the fault of `slot` tries them. Each has its own draw, so
    /// adding or removing a target does not reorder the others.
    pub fn order<T: Ord + Clone + AsRef<str>>(&self, slot: &Slot, targets: &[T]) -> Vec<T> {
        let rank = |target: &T| {
            let purpose = format!("{}/{}/{}", slot.kind.name(), slot.number, target.as_ref());
            self.stream(&purpose).below(u64::MAX)
        };
        let mut all: Vec<(u64, T)> = targets.iter().map(|t| (rank(t), t.clone())).collect();
        all.sort();
        all.into_iter().map(|(_, target)| target).collect()
    }
}

/// Picks the kind with the lowest draw relative to its weight, and the first among equals. Every kind draws,
/// regardless of which one wins.
fn pick_kind(kinds: &mut [(FaultKind, u64, SimRng)]) -> FaultKind {
    let scores = kinds.iter_mut().map(|(kind, weight, rng)| {
        let draw = u128::from(minus_log2(rng.below(u64::MAX)));
        ((draw << 32) / u128::from(*weight), *kind)
    });
    scores.min_by_key(|(score, _)| *score).expect("a chaos step has at least one fault kind").1
}

/// Returns −log₂(`n` / 2⁶⁴) with 32 fractional bits, which is exponentially distributed if `n` is uniform.
/// Uses integer arithmetic to give the same result on every platform.
fn minus_log2(n: u64) -> u64 {
    let n = n | 1;
    let zeros = u64::from(n.leading_zeros());
    let (mut x, mut fraction) = (u128::from(n << zeros), 0);
    for _ in 0..32 {
        // x represents x / 2⁶³, in 1..2; squaring it doubles its logarithm.
        x = (x * x) >> 63;
        fraction <<= 1;
        if x >= 1 << 64 {
            fraction |= 1;
            x >>= 1;
        }
    }
    (64 << 32) - ((63 - zeros) << 32 | fraction)
}

#[cfg(test)]
mod tests {
    use scenario::{Duration, DurationRange, Keep};

    use super::*;

    fn chaos(faults: &[(FaultKind, u32)], swarm: bool) -> Chaos {
        Chaos {
            span: Duration(3_600_000_000_000),
            every: DurationRange { low: Duration(2_000_000_000), high: Duration(10_000_000_000) },
            faults: faults.to_vec(),
            keep: Keep::default(),
            swarm,
        }
    }

    #[test]
    fn minus_log2_is_accurate() {
        for n in [1, 3, (1 << 20) + 1, (1 << 40) + 1, u64::MAX / 3, u64::MAX] {
            let want = 64.0 - (n as f64).log2();
            let got = minus_log2(n) as f64 / 2f64.powi(32);
            assert!((want - got).abs() < 1e-6, "{n}: {got}, expected {want}");
        }
    }

    #[test]
    fn kinds_are_picked_in_proportion_to_their_weights() {
        let plan = Plan::new(7, 0, &chaos(&[(FaultKind::Kill, 3), (FaultKind::Cut, 1)], false));
        let kills = plan.slots.iter().filter(|s| s.kind == FaultKind::Kill).count();
        let share = kills as f64 / plan.slots.len() as f64;
        assert!(plan.slots.len() > 500 && (0.7..0.8).contains(&share), "{share} of {}", plan.slots.len());
        assert!(plan.slots.windows(2).all(|w| (2..=10).contains(&((w[1].at.0 - w[0].at.0) / 1_000_000_000))));
    }

    /// Removing a kind leaves the slots of the other kinds, and their draws, unchanged.
    #[test]
    fn removing_a_kind_keeps_the_slots_of_the_others() {
        let all: Vec<(FaultKind, u32)> = FaultKind::IN_CHAOS.iter().copied().map(|kind| (kind, 2)).collect();
        for swarm in [false, true] {
            for seed in 0..3 {
                let whole = Plan::new(seed, 0, &chaos(&all, swarm));
                for &out in FaultKind::IN_CHAOS {
                    let rest: Vec<_> = all.iter().copied().filter(|(kind, _)| *kind != out).collect();
                    let less = Plan::new(seed, 0, &chaos(&rest, swarm));
                    for slot in whole.slots.iter().filter(|slot| slot.kind != out).step_by(7) {
                        assert!(less.slots.contains(slot), "without {}: {slot:?}", out.name());
                        let mut draws = [&whole, &less].map(|plan| plan.rng(slot));
                        let draws = draws.each_mut().map(|c| [c.below(1000), c.below(1000)]);
                        assert_eq!(draws[0], draws[1]);
                        let names = ["broker-1", "broker-2", "broker-3", "controller-101"];
                        assert_eq!(whole.order(slot, &names), less.order(slot, &names));
                    }
                }
            }
        }
    }

    #[test]
    fn removing_a_target_keeps_the_order_of_the_others() {
        let plan = Plan::new(7, 0, &chaos(&[(FaultKind::Kill, 1)], false));
        let names = ["broker-1", "broker-2", "broker-3", "broker-4"];
        let mut firsts = wire::sorted::SortedSet::new();
        for slot in &plan.slots[..50] {
            let mut all = plan.order(slot, &names);
            firsts.insert(all[0]);
            all.retain(|name| *name != "broker-2");
            assert_eq!(all, plan.order(slot, &["broker-1", "broker-3", "broker-4"]));
        }
        assert_eq!(firsts.len(), 4, "every target comes first in some slot");
    }

    #[test]
    fn seeds_of_a_swarm_differ_in_kinds_and_rates() {
        let all: Vec<(FaultKind, u32)> = FaultKind::IN_CHAOS.iter().copied().map(|kind| (kind, 1)).collect();
        let (mut subsets, mut rates) = (wire::sorted::SortedSet::new(), Vec::new());
        for seed in 0..50 {
            let plan = Plan::new(seed, 0, &chaos(&all, true));
            let kinds: wire::sorted::SortedSet<_> = plan.slots.iter().map(|s| s.kind).collect();
            subsets.insert(kinds);
            rates.push(plan.slots.len());
        }
        assert!(subsets.len() > 30, "{}", subsets.len());
        assert!(rates.iter().max() > rates.iter().min().map(|few| few * 2).as_ref(), "{rates:?}");
    }
}
