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
//! A *point* is an action at which the program can fail: a kind of request to Kafka or to a dependency, or a write to a
//! file or to standard output. An *outcome* is what goes wrong there. *Something new* is a new order of requests, a new
//! warning or a new crash.
//!
//! A plan depends only on its seed and on the runs that were observed before it.

mod aim;
mod cost;
pub mod fallbacks;
pub mod gate;
mod sites;
#[cfg(test)]
mod tests;
pub mod trace;

use std::collections::{BTreeSet, VecDeque};

use world::rng::{SimRng, derive};

use aim::Slot;
use cost::Tries;
use sites::{Sites, can_go_on};

use crate::faults::ServiceFaultKind;
use crate::faults::episode::Episode;
use crate::faults::outcome::Outcome;
use crate::faults::point::Point;
use crate::setup::Setup;
use crate::setup::setting::{Setting, pick};
use trace::{RunTrace, Trial};

const EPISODES_PER_RUN: usize = 3;
/// A JVM spends most of a short run on loading and compiling classes. Other programs gain more from a new setting.
const EPISODES_PER_JVM_RUN: usize = 12;
/// One episode in this many extends an earlier discovery. The others aim at what was tried least.
const EXTEND_ONE_IN: u64 = 4;
/// One extension in this many adds a named fault. The others aim at the discovery's recovery.
const OVERLAP_DISCOVERY_ONE_IN: u64 = 3;
/// One run in four has an idle period or a burst of input.
const LOADS: [Option<ServiceFaultKind>; 8] =
    [Some(ServiceFaultKind::IdleInput), Some(ServiceFaultKind::Backlog), None, None, None, None, None, None];
/// Named faults have further forms. After the first round, every fourth seed has named faults until the second round is
/// over, and then every twelfth.
const SECOND_ROUND_INTERVAL: u64 = 4;
const LATER_ROUND_INTERVAL: u64 = 12;
/// A random factor of 1 to 2 on the uses of a discovery, in tenths, so that equals take turns.
const USES_NOISE: u64 = 10;
/// The faults after which the next start shows what the program had committed.
const REVEALING: [ServiceFaultKind; 3] =
    [ServiceFaultKind::KillAfterCommit, ServiceFaultKind::Restart, ServiceFaultKind::KillInOutage];

pub struct Planner {
    setup: Setup,
    sites: Sites,
    tries: Tries,
    /// The coverage so far: orders of requests, warnings and crashes.
    features: BTreeSet<String>,
    /// The episodes that have shown a new feature.
    corpus: Vec<Discovery>,
    follow_ups: VecDeque<Trial>,
}

struct Discovery {
    episode: Episode,
    /// The points that the program has reached after it.
    recovery: BTreeSet<Point>,
    uses: u64,
}

impl Planner {
    pub fn new(setup: Setup, shard: (u64, u64)) -> Planner {
        Planner {
            setup,
            sites: Sites::default(),
            tries: Tries::new(shard),
            features: BTreeSet::new(),
            corpus: Vec::new(),
            follow_ups: VecDeque::new(),
        }
    }

    pub fn observe_reference(&mut self, run: &RunTrace) {
        self.sites.add_reference(&self.setup, run);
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
    pub fn observe(&mut self, run: &RunTrace) {
        let new_habits: Vec<String> =
            habits(run).filter(|habit| self.features.insert(habit.clone())).collect();

        for (episode, outcome) in run.trial.episodes.iter().zip(&run.outcomes) {
            for index in (0..episode.faults.len()).filter(|index| !outcome.fired[*index]) {
                self.sites.add_miss(episode, index);
            }
            if outcome.fired.contains(&false) {
                continue;
            }

            let recovery = self.sites.add_episode(&self.setup, run, episode, &outcome.seconds);
            let known = self.features.len();
            self.features.extend(recovery.windows(2).map(|pair| format!("{} then {}", pair[0], pair[1])));
            if (self.features.len() > known || !new_habits.is_empty()) && can_go_on(episode) {
                let recovery = recovery.into_iter().collect();
                self.corpus.push(Discovery { episode: episode.clone(), recovery, uses: 0 });
            }
        }

        if run.warnings.iter().any(|name| new_habits.contains(name)) {
            self.follow_warning(&run.trial);
        }
    }

    /// Plans the same faults in the same setting, with a kill or a restart after each episode.
    fn follow_warning(&mut self, trial: &Trial) {
        for kind in REVEALING.into_iter().filter(|kind| self.setup.observed.kinds.contains(kind)) {
            let extended = |episode: &Episode| {
                let mut episode = episode.clone();
                episode.faults.extend(can_go_on(&episode).then(|| self.setup.named_fault(kind, 0)));
                episode
            };
            let episodes = trial.episodes.iter().map(extended).collect();
            self.follow_ups.push_back(Trial { episodes, setting: trial.setting });
        }
    }

    pub fn plan(&mut self, seed: u64) -> Trial {
        let named = self.setup.named_kinds().len() as u64;
        if seed.wrapping_sub(1) < named {
            return Trial { episodes: self.setup.named_episodes(seed), setting: Setting::default() };
        }

        let mut rng = derive(seed, "test/search");
        let episodes = if !self.setup.searches() {
            self.setup.named_episodes(seed)
        } else if let Some(turn) = turn_of_named_faults(seed, named) {
            self.setup.named_episodes(turn)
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
        let count = match self.setup.options.jvm.is_used {
            _ if !self.setup.options.has_input() => 1,
            true => EPISODES_PER_JVM_RUN,
            false => EPISODES_PER_RUN,
        };
        let mut episodes: Vec<Episode> = Vec::new();
        for position in 0..count {
            let slot = Slot {
                stream: (seed, position),
                is_first: episodes.is_empty(),
                is_last: position + 1 == count,
                must_be_mild: episodes.first().is_some_and(Episode::is_mild),
            };
            let extended =
                if rng.below(EXTEND_ONE_IN) == 0 { self.extend_discovery(slot, rng) } else { None };
            episodes.extend(extended.or_else(|| self.aim(slot, rng, |_, _| true)));
        }

        if count > EPISODES_PER_RUN {
            // A restart would repair a stall from any earlier episode.
            episodes.sort_by_key(|it| {
                (!it.is_at_start, it.has(ServiceFaultKind::BrokerDown), !it.restarts_program())
            });
        }

        // Idle periods and bursts go before the last episode, which may have to stay the last.
        let load = pick(rng, &LOADS);
        if let Some(kind) = load.filter(|kind| episodes.len() > 1 && self.setup.observed.kinds.contains(kind))
        {
            episodes.insert(episodes.len() - 1, self.setup.named_episode(kind, 0, (seed, count)));
        }
        episodes
    }

    /// Adds a fault to an episode that has shown something new.
    fn extend_discovery(&mut self, slot: Slot, rng: &mut SimRng) -> Option<Episode> {
        let fits = |index: &usize| {
            slot.admits(&self.corpus[*index].episode.faults, self.corpus[*index].episode.is_at_start)
        };
        let candidates = (0..self.corpus.len()).filter(fits);
        let index = candidates
            .min_by_key(|index| (self.corpus[*index].uses + 1) * (USES_NOISE + rng.below(USES_NOISE)))?;
        self.corpus[index].uses += 1;

        let Discovery { episode, recovery, .. } = &self.corpus[index];
        let mut episode = Episode { stream: slot.stream, ..episode.clone() };
        let recovery = recovery.clone();
        if rng.below(OVERLAP_DISCOVERY_ONE_IN) == 0 && self.overlap(&mut episode, rng) {
            return Some(episode);
        }
        self.aim(slot, rng, |point, site| site.cause == episode.faults && recovery.contains(point))
    }
}

/// Returns the number that selects the named faults of a seed after the first round, or `None` if it searches.
fn turn_of_named_faults(seed: u64, named: u64) -> Option<u64> {
    let after_first_round = seed.wrapping_sub(named);
    let (interval, earlier, offset) = match after_first_round.checked_sub(SECOND_ROUND_INTERVAL * named) {
        None | Some(0) => (SECOND_ROUND_INTERVAL, named, after_first_round),
        Some(later) => (LATER_ROUND_INTERVAL, 2 * named, later),
    };
    (named > 0 && offset.is_multiple_of(interval)).then(|| earlier + offset / interval)
}

/// Returns the names of a run's warnings, and the signatures of its crashes.
fn habits(run: &RunTrace) -> impl Iterator<Item = String> {
    run.warnings.iter().chain(&run.crashes).cloned()
}
