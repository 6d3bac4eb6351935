//! Makes one episode of the search: it chooses a point and an outcome, the way there, and how long the fault lasts.

use world::rng::SimRng;

use super::Planner;
use super::cost::Combination;
use super::sites::{Known, Site, can_go_on};
use crate::faults::ServiceFaultKind;
use crate::faults::episode::Episode;
use crate::faults::fault::Extent::{self, Seconds, Times};
use crate::faults::fault::{Ending, ServiceFault, TIMEOUT_SECONDS};
use crate::faults::outcome::Outcome;
use crate::faults::point::Point;
use crate::setup::setting::pick;

/// The named faults that can happen while an aimed fault lasts. Each makes the program send other requests than usual.
const OVERLAPPING: [ServiceFaultKind; 6] = [
    ServiceFaultKind::LeaderChange,
    ServiceFaultKind::Restart,
    ServiceFaultKind::UnknownHost,
    ServiceFaultKind::Rebalance,
    ServiceFaultKind::BrokerKill,
    ServiceFaultKind::IdleInput,
];
/// The chance, in quarters, that a named fault overlaps a lasting one. It is higher in a recovery, which is tested less.
const OVERLAP_QUARTERS: u64 = 2;
const OVERLAP_QUARTERS_IN_RECOVERY: u64 = 3;
/// The cause of a recovery often does harm when it strikes again. Only one overlap in this many is another fault.
const OTHER_OVERLAP_ONE_IN: u64 = 3;

/// The delays of a very late response. Timeouts of 10, 30 and 60 s are common.
const TIMEOUTS: [Extent; 4] = [Seconds(12), Seconds(35), Seconds(35), Seconds(65)];
/// The lengths of a fault that also hits the retries. 7 s outlasts an automatic commit, and 40 s a request's timeout.
const REPETITIONS: [Extent; 7] =
    [Times(2), Times(3), Seconds(2), Seconds(7), Seconds(7), Seconds(15), Seconds(40)];

/// One fault in this many hits the very first call. The others let a random number of calls pass.
const FIRST_CALL_ONE_IN: u64 = 3;
/// The bound on that number. A handler makes many calls outside Kafka for one batch, and each is another place in it.
const KAFKA_CALLS: u64 = 3;
const OTHER_CALLS: u64 = 24;

/// A random factor of 1 to 1.5 on the cost of a combination, in percent, so that seeds differ.
const COST_BASE: u64 = 100;
const COST_NOISE: u64 = 50;
/// The cost of a site grows with its wait, plus these seconds for the fault itself.
const EPISODE_SECONDS: u64 = 20;
/// A random factor on the cost of a site, in tenths: up to 3 for the first try, and up to 11 later.
const SITE_BASE: u64 = 10;
const FIRST_SITE_NOISE: u64 = 20;
const LATER_SITE_NOISE: u64 = 100;
/// Each fault that has missed a site adds this many times the site's cost.
const MISS_PENALTY: u64 = 2;

/// The place of an episode in its run, which limits its faults.
#[derive(Clone, Copy)]
pub struct Slot {
    pub stream: (u64, usize),
    pub is_first: bool,
    pub is_last: bool,
    /// True after a mild first episode. Such a run is short enough for a high rate, and a crash in it has no excuse.
    pub must_be_mild: bool,
}

impl Planner {
    /// Returns an episode that ends with the least tried of the combinations that `admits` leaves.
    pub(super) fn aim(
        &mut self,
        slot: Slot,
        rng: &mut SimRng,
        admits: impl Fn(&Point, &Site) -> bool,
    ) -> Option<Episode> {
        let mut candidates = Vec::new();
        for (point, known) in self.sites.iter() {
            for combination in self.combinations(point, known) {
                let is_usable = |site: &&Site| admits(point, site) && slot.admits_aim(site, &combination);
                let sites: Vec<&Site> = known.sites.iter().filter(is_usable).collect();
                if !sites.is_empty() {
                    candidates.push((
                        self.tries.cost(&combination) * (COST_BASE + rng.below(COST_NOISE)),
                        combination,
                        sites,
                    ));
                }
            }
        }
        let (_, combination, sites) = candidates.into_iter().min_by_key(|(cost, ..)| *cost)?;

        let site = choose_site(&sites, self.tries.contains(&combination), rng).clone();
        let aim = self.draw_aim(&combination, &site, slot, rng);
        let lasts = matches!(aim.extent, Seconds(_)) || aim.outcome.kills_broker();
        let faults = site.cause.into_iter().chain([aim]).collect();
        let mut episode = Episode::new(faults, site.is_at_start, slot.stream);
        let quarters = if episode.faults.len() > 1 { OVERLAP_QUARTERS_IN_RECOVERY } else { OVERLAP_QUARTERS };
        if lasts && rng.below(4) < quarters {
            self.overlap(&mut episode, rng);
        }

        self.tries.add(combination);
        Some(episode)
    }

    fn combinations(&self, point: &Point, known: &Known) -> Vec<Combination> {
        let mut combinations = Vec::new();
        for outcome in known.outcomes(point) {
            if self.setup.tries(point, outcome) {
                let variants: &[bool] = if point.may_repeat(outcome) { &[false, true] } else { &[false] };
                combinations.extend(variants.iter().map(|&repeats| Combination {
                    point: point.clone(),
                    outcome,
                    repeats,
                }));
            }
        }
        combinations
    }

    fn draw_aim(&self, combination: &Combination, site: &Site, slot: Slot, rng: &mut SimRng) -> ServiceFault {
        let Combination { point, outcome, repeats } = combination.clone();
        let mut extents = match outcome {
            Outcome::Timeout => TIMEOUTS.to_vec(),
            _ if repeats => REPETITIONS.to_vec(),
            _ => vec![Times(1)],
        };
        extents.retain(|extent| !slot.must_be_mild || !matches!(extent, Seconds(TIMEOUT_SECONDS..)));
        let extent = pick(rng, &extents);

        let spread = if point.api.kafka().is_some() { KAFKA_CALLS } else { OTHER_CALLS };
        let mut skip = if rng.below(FIRST_CALL_ONE_IN) == 0 { 0 } else { rng.below(site.calls.min(spread)) };
        if !self.setup.options.has_input() && point.has_effect() {
            // A program without input that ends at its first write would leave nothing to check.
            skip = skip.max(1);
        }
        ServiceFault { skip: skip as u32, extent, wait: site.wait, ..ServiceFault::at(point, outcome) }
    }

    /// Adds a named fault to the end of an episode. Returns false if none fits.
    pub(super) fn overlap(&self, episode: &mut Episode, rng: &mut SimRng) -> bool {
        let kills_broker = episode.faults.iter().any(|fault| fault.outcome.kills_broker());
        let fits = |kind: &ServiceFaultKind| {
            self.setup.observed.kinds.contains(kind) && !(kills_broker && kind.stops_broker())
        };
        let all: Vec<ServiceFaultKind> = OVERLAPPING.into_iter().filter(fits).collect();
        if all.is_empty() || !can_go_on(episode) {
            return false;
        }

        let mut repetitions = episode.faults.iter().filter_map(|fault| Some((fault, repetition(fault)?)));
        let cause = repetitions.find(|(_, kind)| all.contains(kind));
        let fault = match cause.filter(|_| rng.below(OTHER_OVERLAP_ONE_IN) > 0) {
            Some((fault, kind)) if fault.kind == kind => fault.clone(),
            Some((_, kind)) => self.setup.named_fault(kind, 0),
            None => {
                let mut faults = self.setup.faults_of(pick(rng, &all));
                faults.retain(|fault| !fault.begins_at_start() && fault.ending == Ending::None);
                pick(rng, &faults)
            }
        };
        episode.faults.push(fault);
        true
    }
}

impl Slot {
    pub fn admits(&self, faults: &[ServiceFault], is_at_start: bool) -> bool {
        (self.is_first || !is_at_start) && (!self.must_be_mild || faults.iter().all(ServiceFault::is_mild))
    }

    fn admits_aim(&self, site: &Site, combination: &Combination) -> bool {
        let kind = combination.point.kind_of(combination.outcome);
        // The steps of a named fault rely on knowing which brokers are running.
        let stops_broker = site.cause.iter().any(|fault| fault.kind().stops_broker());
        self.admits(&site.cause, site.is_at_start)
            && (!self.must_be_mild || kind.is_retriable() && !kind.kills_program())
            && (kind != ServiceFaultKind::BrokerDown || self.is_last)
            && !(stops_broker && combination.outcome.kills_broker())
    }
}

/// Returns a kind of fault that can overlap another, and that brings about the same recovery as this one.
fn repetition(fault: &ServiceFault) -> Option<ServiceFaultKind> {
    match fault.kind() {
        kind if OVERLAPPING.contains(&kind) => Some(kind),
        kind if kind.stops_broker() => Some(ServiceFaultKind::LeaderChange),
        kind if kind.kills_program() => Some(ServiceFaultKind::Restart),
        _ => None,
    }
}

/// Prefers sites that are simple, quick and reliable, and more strictly so for the first try.
fn choose_site<'a>(sites: &[&'a Site], is_tried: bool, rng: &mut SimRng) -> &'a Site {
    let noise = if is_tried { LATER_SITE_NOISE } else { FIRST_SITE_NOISE };
    let cost = |site: &&&Site| {
        let seconds = if site.cause.is_empty() { 0 } else { site.wait as u64 };
        let effort = (1 + site.cause.len() as u64) * (EPISODE_SECONDS + seconds);
        effort * (1 + MISS_PENALTY * site.misses) * (SITE_BASE + rng.below(noise))
    };
    sites.iter().min_by_key(cost).expect("a candidate has a site")
}
