//! Chooses the faults and the setting of each seed from what the program has done in earlier runs.
//!
//! The first seeds try each named fault once, which finds the classic bugs. After them, most runs have a few episodes
//! of the search:
//!
//! - It tries each point with each outcome, the least tried first. A point that only recovery reaches comes with the
//!   faults that lead to it, as in lineage-driven fault injection (Alvaro and others, SIGMOD 2015).
//! - It adds faults to episodes after which the program did something new, as a coverage-guided fuzzer does.
//! - It follows a new warning with kills and restarts, which turn a bad habit into a violation.
//!
//! A plan depends only on its seed and on the runs that were observed before it.

mod sites;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use reports::Verdict;
use world::rng::{SimRng, derive};
use xxhash_rust::xxh3::xxh3_64;

use crate::faults::FaultKind;
use crate::faults::episode::Extent::{Seconds, Times};
use crate::faults::episode::{Aim, Episode, Fault, TIMEOUT_SECONDS};
use crate::faults::point::{Outcome, Point};
use crate::runs::{Run, Trial};
use crate::setup::Setup;
use crate::setup::setting::{Setting, pick};
use sites::{Known, Site, Sites, can_go_on};

const EPISODES_PER_RUN: usize = 3;
/// The named faults that can happen while an aimed fault lasts. Each makes the program send other requests than usual.
const OVERLAPPING: [FaultKind; 6] = [
    FaultKind::LeaderChange,
    FaultKind::Restart,
    FaultKind::UnknownHost,
    FaultKind::Rebalance,
    FaultKind::BrokerKill,
    FaultKind::IdleInput,
];
/// The faults after which the next start shows what the program had committed.
const REVEALING: [FaultKind; 3] = [FaultKind::KillAfterCommit, FaultKind::Restart, FaultKind::KillInOutage];

pub struct Planner {
    setup: Setup,
    shard: (u64, u64),
    sites: Sites,
    /// The number of times that each combination was planned.
    tries: BTreeMap<Combination, u64>,
    /// The number of tries by point and kind of fault. Libraries often handle the errors of one API alike.
    tries_of_kind: BTreeMap<(Point, FaultKind, bool), u64>,
    /// The coverage so far: orders of requests, warnings and crashes.
    features: BTreeSet<String>,
    /// The episodes that have shown a new feature.
    corpus: Vec<Discovery>,
    follow_ups: VecDeque<Trial>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Combination {
    point: Point,
    outcome: Outcome,
    /// True if the retries have the outcome too.
    repeats: bool,
}

impl Combination {
    fn of_kind(&self) -> (Point, FaultKind, bool) {
        (self.point.clone(), self.outcome.kind(&self.point), self.repeats)
    }
}

struct Discovery {
    episode: Episode,
    /// The points that the program has reached after it.
    recovery: BTreeSet<Point>,
    uses: u64,
}

/// The place of an episode in its run, which limits its faults.
#[derive(Clone, Copy)]
struct Slot {
    stream: (u64, usize),
    is_first: bool,
    is_last: bool,
    /// True after a mild first episode. Such a run is short enough for a high rate, and a crash in it has no excuse.
    must_be_mild: bool,
}

impl Planner {
    pub fn new(setup: Setup, shard: (u64, u64)) -> Planner {
        let (sites, tries, tries_of_kind, features, corpus, follow_ups) = Default::default();
        Planner { setup, shard, sites, tries, tries_of_kind, features, corpus, follow_ups }
    }

    pub fn observe_reference(&mut self, run: &Run) {
        self.sites.add_reference(run);
        self.features.extend(habits(run));
    }

    /// Returns the points so far, each with the number of its outcomes and whether only faults lead to it.
    pub fn points(&self) -> impl Iterator<Item = (&Point, Vec<Outcome>, bool)> {
        self.sites.iter().filter_map(|(point, known)| {
            let mut outcomes = known.outcomes(point);
            outcomes.retain(|outcome| self.setup.tries(point, *outcome));
            let is_recovery = known.sites.iter().all(|site| !site.cause.is_empty());
            (!outcomes.is_empty()).then_some((point, outcomes, is_recovery))
        })
    }

    /// Learns from the run of a seed.
    pub fn observe(&mut self, run: &Run) {
        // The requests after a failure are its symptoms, and add no useful coverage.
        if run.result.report.verdict != Verdict::Pass {
            return;
        }
        let new_habits: Vec<String> =
            habits(run).filter(|habit| self.features.insert(habit.clone())).collect();
        for (episode, outcome) in run.episodes.iter().zip(run.episode_outcomes()) {
            for index in (0..episode.faults.len()).filter(|index| !outcome.fired[*index]) {
                self.sites.add_miss(episode, index);
            }
            if outcome.fired.contains(&false) {
                continue;
            }
            let recovery = self.sites.add_episode(run, episode, &outcome.seconds);
            let known = self.features.len();
            self.features.extend(recovery.windows(2).map(|pair| format!("{} then {}", pair[0], pair[1])));
            if (self.features.len() > known || !new_habits.is_empty()) && can_go_on(episode) {
                let recovery = recovery.into_iter().collect();
                self.corpus.push(Discovery { episode: episode.clone(), recovery, uses: 0 });
            }
        }
        if run.warning_names().any(|name| new_habits.iter().any(|habit| habit == name)) {
            self.follow_warning(run);
        }
    }

    /// Plans the same faults in the same setting, with a kill or a restart after each episode.
    fn follow_warning(&mut self, run: &Run) {
        for kind in REVEALING.into_iter().filter(|kind| self.setup.kinds.contains(kind)) {
            let extended = |episode: &Episode| {
                let mut episode = episode.clone();
                episode.faults.extend(can_go_on(&episode).then_some(Fault::Named(kind, 0)));
                episode
            };
            let episodes = run.episodes.iter().map(extended).collect();
            self.follow_ups.push_back(Trial { episodes, setting: run.setup.setting });
        }
    }

    pub fn plan(&mut self, seed: u64) -> Trial {
        let named = self.setup.named_kinds().len() as u64;
        if seed.wrapping_sub(1) < named {
            return Trial { episodes: self.setup.named_episodes(seed), setting: Setting::default() };
        }
        let mut rng = derive(seed, "test/search");
        let after_first_round = seed.wrapping_sub(named);
        // Named faults have further forms, which take a few rounds.
        let (interval, earlier, offset) = match after_first_round.checked_sub(4 * named) {
            None | Some(0) => (4, named, after_first_round),
            Some(later) => (12, 2 * named, later),
        };
        let episodes = if !self.setup.searches() {
            self.setup.named_episodes(seed)
        } else if named > 0 && offset.is_multiple_of(interval) {
            self.setup.named_episodes(earlier + offset / interval)
        } else if let Some(follow_up) = self.follow_ups.pop_front() {
            return follow_up;
        } else {
            Some(self.search(seed, &mut rng))
                .filter(|found| !found.is_empty())
                .unwrap_or_else(|| self.setup.named_episodes(seed))
        };
        Trial { setting: Setting::draw(&self.setup, &episodes, &mut rng), episodes }
    }

    fn search(&mut self, seed: u64, rng: &mut SimRng) -> Vec<Episode> {
        let count = if self.setup.has_input() { EPISODES_PER_RUN } else { 1 };
        let mut episodes: Vec<Episode> = Vec::new();
        for position in 0..count {
            let slot = Slot {
                stream: (seed, position),
                is_first: episodes.is_empty(),
                is_last: position + 1 == count,
                must_be_mild: episodes.first().is_some_and(Episode::is_mild),
            };
            let extended = if rng.below(4) == 0 { self.extend_discovery(slot, rng) } else { None };
            episodes.extend(extended.or_else(|| self.aim(slot, rng, |_, _| true)));
        }
        // Idle periods and bursts go before the last episode, which may have to stay the last.
        let load = pick(
            rng,
            &[Some(FaultKind::IdleInput), Some(FaultKind::Backlog), None, None, None, None, None, None],
        );
        if let Some(kind) = load.filter(|kind| episodes.len() > 1 && self.setup.kinds.contains(kind)) {
            episodes.insert(episodes.len() - 1, Episode::named(kind, 0, (seed, count)));
        }
        episodes
    }

    /// Adds a fault to an episode that has shown something new.
    fn extend_discovery(&mut self, slot: Slot, rng: &mut SimRng) -> Option<Episode> {
        let fits = |index: &usize| {
            slot.admits(&self.corpus[*index].episode.faults, self.corpus[*index].episode.is_at_start)
        };
        let candidates = (0..self.corpus.len()).filter(fits);
        let index = candidates.min_by_key(|index| (self.corpus[*index].uses + 1) * (10 + rng.below(10)))?;
        self.corpus[index].uses += 1;
        let Discovery { episode, recovery, .. } = &self.corpus[index];
        let (mut episode, recovery) = (Episode { stream: slot.stream, ..episode.clone() }, recovery.clone());
        if rng.below(3) == 0 && self.overlap(&mut episode, rng) {
            return Some(episode);
        }
        self.aim(slot, rng, |point, site| site.cause == episode.faults && recovery.contains(point))
    }

    /// Returns an episode that ends with the least tried of the combinations that `admits` leaves.
    fn aim(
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
                    candidates.push((self.cost(&combination) * (100 + rng.below(50)), combination, sites));
                }
            }
        }
        let (_, combination, sites) = candidates.into_iter().min_by_key(|(cost, ..)| *cost)?;
        let site = choose_site(&sites, self.tries.contains_key(&combination), rng).clone();
        let aim = self.draw_aim(&combination, &site, slot, rng);
        let lasts = matches!(aim.extent, Seconds(_)) || aim.outcome.kills_broker();
        let faults = site.cause.into_iter().chain([Fault::Aimed(aim)]).collect();
        let mut episode = Episode { faults, is_at_start: site.is_at_start, stream: slot.stream };
        if lasts && rng.below(4) < if episode.faults.len() > 1 { 3 } else { 2 } {
            self.overlap(&mut episode, rng);
        }
        *self.tries_of_kind.entry(combination.of_kind()).or_default() += 1;
        *self.tries.entry(combination).or_default() += 1;
        Some(episode)
    }

    fn combinations(&self, point: &Point, known: &Known) -> Vec<Combination> {
        let mut combinations = Vec::new();
        for outcome in known.outcomes(point) {
            if self.setup.tries(point, outcome) {
                let variants: &[bool] = if outcome.can_repeat() { &[false, true] } else { &[false] };
                combinations.extend(variants.iter().map(|&repeats| Combination {
                    point: point.clone(),
                    outcome,
                    repeats,
                }));
            }
        }
        combinations
    }

    /// Returns a number that is low for what should be tried soon.
    fn cost(&self, combination: &Combination) -> u64 {
        let Combination { point, outcome, repeats } = combination;
        let similar_tries = self.tries_of_kind.get(&combination.of_kind()).copied().unwrap_or(0);
        let is_rejection = outcome.kind(point) == FaultKind::RejectedRequest;
        let weight = match outcome {
            // A handler makes several writes, and the kill must land after the right one.
            Outcome::KillBefore | Outcome::KillAfter if point.is_local() => 1,
            Outcome::LostResponse => 4,
            Outcome::LostRequest | Outcome::BrokerDown => 6,
            Outcome::BrokerKillBefore | Outcome::BrokerKillAfter => 8,
            // Libraries usually handle all unexpected errors in one branch, so later tries add little coverage.
            Outcome::Error(_) if is_rejection && similar_tries == 0 => 6,
            Outcome::Error(_) if is_rejection => 12,
            Outcome::Error(_) | Outcome::Unavailable => 4,
            // A process that dies at a request without an effect is in the same state as at any other time.
            Outcome::KillBefore | Outcome::KillAfter | Outcome::Pause if !point.has_effect() => 40,
            Outcome::KillBefore | Outcome::KillAfter | Outcome::Stop | Outcome::Timeout | Outcome::Delay => {
                10
            }
            Outcome::Pause => 16,
        };
        // One failed attempt is what libraries test for themselves.
        let is_routine = outcome.can_repeat() && !repeats;
        // Each shard begins with its own part of the combinations. The hash is of the values, and not of their
        // description, so that rewording a message changes no plan.
        let (index, shards) = self.shard;
        let is_elsewhere = xxh3_64(format!("{point:?} {outcome:?}").as_bytes()) % shards != index - 1;
        let tries = self.tries.get(combination).copied().unwrap_or(0) + u64::from(is_elsewhere);
        let interest = if point.has_effect() { 2 } else { 3 } * if is_routine { 3 } else { 1 };
        weight * interest * (2 + 3 * tries + similar_tries)
    }

    fn draw_aim(&self, combination: &Combination, site: &Site, slot: Slot, rng: &mut SimRng) -> Aim {
        let Combination { point, outcome, repeats } = combination.clone();
        let mut extents = match outcome {
            // Timeouts of 10, 30 and 60 s are common.
            Outcome::Timeout => vec![Seconds(12), Seconds(35), Seconds(35), Seconds(65)],
            _ if repeats => {
                vec![Times(2), Times(3), Seconds(2), Seconds(7), Seconds(7), Seconds(15), Seconds(40)]
            }
            _ => vec![Times(1)],
        };
        extents.retain(|extent| !slot.must_be_mild || !matches!(extent, Seconds(TIMEOUT_SECONDS..)));
        let extent = pick(rng, &extents);
        let spread = if point.api.kafka().is_some() { 3 } else { 24 };
        let mut skip = if rng.below(3) == 0 { 0 } else { rng.below(site.calls.min(spread)) };
        if !self.setup.has_input() && point.has_effect() {
            // A program without input that ends at its first write would leave nothing to check.
            skip = skip.max(1);
        }
        Aim { point, outcome, skip, extent, wait: site.wait }
    }

    /// Adds a named fault to the end of an episode. Returns false if none fits.
    fn overlap(&self, episode: &mut Episode, rng: &mut SimRng) -> bool {
        let kills_broker = episode.faults.iter().filter_map(Fault::aim).any(|aim| aim.outcome.kills_broker());
        let fits =
            |kind: &FaultKind| self.setup.kinds.contains(kind) && !(kills_broker && kind.stops_broker());
        let all: Vec<FaultKind> = OVERLAPPING.into_iter().filter(fits).collect();
        if all.is_empty() || !can_go_on(episode) {
            return false;
        }
        // The cause of a recovery often does harm when it strikes again during that recovery.
        let cause = episode.faults.iter().filter_map(repetition).find(|fault| all.contains(&fault.kind()));
        let fault = cause.filter(|_| rng.below(3) > 0).unwrap_or_else(|| match pick(rng, &all) {
            // Its even forms need the start of a run.
            FaultKind::Rebalance => Fault::Named(FaultKind::Rebalance, 1),
            kind => Fault::Named(kind, rng.below(6)),
        });
        episode.faults.push(fault);
        true
    }
}

impl Slot {
    fn admits(&self, faults: &[Fault], is_at_start: bool) -> bool {
        (self.is_first || !is_at_start) && (!self.must_be_mild || faults.iter().all(Fault::is_mild))
    }

    fn admits_aim(&self, site: &Site, combination: &Combination) -> bool {
        let kind = combination.outcome.kind(&combination.point);
        // The steps of a named fault rely on knowing which brokers are running.
        let stops_broker = site.cause.iter().any(|fault| fault.kind().stops_broker());
        self.admits(&site.cause, site.is_at_start)
            && (!self.must_be_mild || kind.is_retriable() && !kind.kills_program())
            && (kind != FaultKind::BrokerDown || self.is_last)
            && !(stops_broker && combination.outcome.kills_broker())
    }
}

/// Returns a fault that can overlap another, and that brings about the same recovery as this one.
fn repetition(fault: &Fault) -> Option<Fault> {
    match fault.kind() {
        kind if OVERLAPPING.contains(&kind) => Some(fault.clone()),
        kind if kind.stops_broker() => Some(Fault::Named(FaultKind::LeaderChange, 0)),
        kind if kind.kills_program() => Some(Fault::Named(FaultKind::Restart, 0)),
        _ => None,
    }
}

/// Prefers sites that are simple, quick and reliable, and more strictly so for the first try.
fn choose_site<'a>(sites: &[&'a Site], is_tried: bool, rng: &mut SimRng) -> &'a Site {
    let noise = if is_tried { 100 } else { 20 };
    let cost = |site: &&&Site| {
        let seconds = if site.cause.is_empty() { 0 } else { site.wait as u64 };
        let effort = (1 + site.cause.len() as u64) * (20 + seconds);
        effort * (1 + 2 * site.misses) * (10 + rng.below(noise))
    };
    sites.iter().min_by_key(cost).expect("a candidate has a site")
}

/// Returns the names of a run's warnings, and the signatures of its crashes.
fn habits(run: &Run) -> impl Iterator<Item = String> {
    run.warning_names().map(str::to_owned).chain(run.crashes().map(|crash| crash.signature.clone()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::setup::tests::setup;

    #[test]
    fn the_cause_of_a_recovery_is_the_most_frequent_overlap() {
        let planner = Planner::new(setup("--from a --to b").unwrap(), (1, 1));
        let cases = [
            (FaultKind::RollingRestart, FaultKind::LeaderChange),
            (FaultKind::KillAfterCommit, FaultKind::Restart),
            (FaultKind::UnknownHost, FaultKind::UnknownHost),
        ];
        for (cause, expected) in cases {
            let is_expected = |seed: &u64| {
                let mut episode = Episode::named(cause, 0, (*seed, 0));
                assert!(planner.overlap(&mut episode, &mut derive(*seed, "test")));
                episode.faults[1].kind() == expected
            };
            assert!((51..100).contains(&(0..100).filter(is_expected).count()), "{cause:?}");
        }
    }
}
