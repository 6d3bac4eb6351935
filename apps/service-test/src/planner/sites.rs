//! The known points of a program, and the episodes after which it reaches each.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use programs::CensusEntry;
use wire::{ApiKey, ErrorCode};
use world::intercept::Api;

use super::trace::RunTrace;
use crate::faults::ServiceFaultKind;
use crate::faults::episode::Episode;
use crate::faults::fault::ServiceFault;
use crate::faults::outcome::Outcome;
use crate::faults::point::{Point, api_named};
use crate::script::writer::REQUEST_WAIT;
use crate::setup::Setup;

/// The most sites that a point keeps. Earlier ones have simpler causes.
const MAX_SITES: usize = 16;
/// The requests with which a consumer joins reach this far into the time of its work.
const JOINING_SECONDS: f64 = 0.5;
/// The most faults of an episode.
pub const MAX_FAULTS: usize = 4;

#[derive(Debug, Default)]
pub struct Sites(BTreeMap<Point, Known>);

#[derive(Debug, Default)]
pub struct Known {
    errors: BTreeSet<ErrorCode>,
    /// True if the program reaches the point again and again without faults.
    pub is_steady: bool,
    pub sites: Vec<Site>,
}

/// A way to reach a point.
#[derive(Clone, Debug)]
pub struct Site {
    /// The faults after which the program reaches it.
    pub cause: Vec<ServiceFault>,
    pub is_at_start: bool,
    /// The number of calls that were seen after `cause`.
    pub calls: u64,
    /// The longest wait for the first call, in seconds.
    pub wait: f64,
    /// The number of faults that were aimed here and have not fired.
    pub misses: u64,
}

impl Known {
    pub fn outcomes(&self, point: &Point) -> Vec<Outcome> {
        point.outcomes(self.errors.iter().copied())
    }
}

impl Sites {
    pub fn iter(&self) -> impl Iterator<Item = (&Point, &Known)> {
        self.0.iter()
    }

    /// Adds the points of a run without faults: those of the program's start, of its work and of its end.
    pub fn add_reference(&mut self, setup: &Setup, run: &RunTrace) {
        let work = &run.work;
        for (point, calls) in points(setup, run) {
            let known = self.entry(point, &calls);
            let count =
                |times: Range<f64>| calls.seconds.iter().filter(|at| times.contains(at)).count() as u64;
            let site = |cause, is_at_start, calls, wait| Site { cause, is_at_start, calls, wait, misses: 0 };
            let starting = count(0.0..work.start + JOINING_SECONDS);
            let working = count(work.start + JOINING_SECONDS..work.end);
            if working > 0 && setup.options.has_input() {
                known.is_steady = true;
                // The call is sure to come, but the program may still be recovering from the previous episode.
                known.add(site(Vec::new(), false, working, setup.start_wait()));
            } else if starting + working > 0 && !setup.options.warms_up {
                known.add(site(
                    Vec::new(),
                    true,
                    starting + working,
                    setup.start_wait().min(calls.seconds[0] + REQUEST_WAIT),
                ));
            } else if setup.options.has_input() && setup.observed.kinds.contains(&ServiceFaultKind::Restart) {
                known.add(site(
                    vec![setup.named_fault(ServiceFaultKind::Restart, 0)],
                    false,
                    1,
                    work.start + REQUEST_WAIT,
                ));
            }
        }
    }

    /// Adds the points that the program has reached from an episode until the next. Returns those that belong to its
    /// recovery, in the order of their calls.
    pub fn add_episode(
        &mut self,
        setup: &Setup,
        run: &RunTrace,
        episode: &Episode,
        times: &Range<f64>,
    ) -> Vec<Point> {
        let mut recovery = Vec::new();
        let last_point = episode.faults.iter().rev().find_map(ServiceFault::point);
        for (point, calls) in points(setup, run) {
            let within: Vec<f64> = calls.seconds.iter().copied().filter(|at| times.contains(at)).collect();
            let Some(first) = within.first() else { continue };
            let is_aimed_at = last_point == Some(&point);
            let known = self.entry(point.clone(), &calls);
            if !known.is_steady {
                recovery.extend(within.iter().map(|at| (*at, point.clone())));
            }
            // The first call of an aimed fault's own point is the one that it has hit, and the second is the retry.
            let is_reached = if is_aimed_at { within.len() > 1 } else { !known.is_steady };
            if is_reached && can_go_on(episode) {
                let wait = REQUEST_WAIT + first - times.start;
                let calls = if is_aimed_at { 1 } else { within.len() as u64 };
                known.add(Site {
                    cause: episode.faults.clone(),
                    is_at_start: episode.is_at_start,
                    calls,
                    wait,
                    misses: 0,
                });
            }
        }
        recovery.sort_by(|one, other| one.0.total_cmp(&other.0));
        recovery.into_iter().map(|(_, point)| point).collect()
    }

    /// Notes that the fault at `index` of an episode has not fired.
    pub fn add_miss(&mut self, episode: &Episode, index: usize) {
        let Some(known) = episode.faults[index].point().and_then(|point| self.0.get_mut(point)) else {
            return;
        };
        let is_used = |site: &&mut Site| {
            site.cause == episode.faults[..index] && site.is_at_start == episode.is_at_start
        };
        known.sites.iter_mut().filter(is_used).for_each(|site| site.misses += 1);
    }

    fn entry(&mut self, point: Point, calls: &CensusEntry) -> &mut Known {
        let known = self.0.entry(point).or_default();
        known.errors.extend(&calls.errors);
        known
    }
}

impl Known {
    fn add(&mut self, site: Site) {
        let labels =
            |site: &Site| (site.is_at_start, site.cause.iter().map(ServiceFault::label).collect::<Vec<_>>());
        if self.sites.iter().any(|known| labels(known) == labels(&site)) {
            return;
        }
        if self.sites.len() < MAX_SITES {
            self.sites.push(site);
        } else if let Some(unreliable) = self.sites.iter_mut().find(|known| known.misses > 1) {
            *unreliable = site;
        }
    }
}

/// Returns true if a further fault can be added to an episode.
pub fn can_go_on(episode: &Episode) -> bool {
    use ServiceFaultKind::{
        AbortedInput, Backlog, BrokerDown, KillAtStart, OffsetGaps, SecondInstance, Tombstone,
    };
    // These kinds need the start or the end of a run, or change its clients.
    let is_once_only = |kind| {
        matches!(
            kind,
            KillAtStart | AbortedInput | Backlog | BrokerDown | OffsetGaps | SecondInstance | Tombstone
        )
    };
    episode.faults.len() < MAX_FAULTS && !episode.is_long() && !episode.kinds().any(is_once_only)
}

/// Returns the points of a run with their calls. A point appears once for each instance that has reached it.
fn points(setup: &Setup, run: &RunTrace) -> Vec<(Point, CensusEntry)> {
    let mut points = Vec::new();
    // Apache Kafka also serves requests that no intercept can name, such as those of telemetry.
    for calls in run.calls.iter().filter(|calls| api_named(calls.api.name()).is_some()) {
        // A fault on a whole HTTP request says more than one on some of its bytes.
        let is_http = |other: &CensusEntry| other.api == Api::HttpRequest && other.receiver == calls.receiver;
        if calls.api == Api::TcpWrite && run.calls.iter().any(is_http) {
            continue;
        }
        let point =
            |topic| Point { api: calls.api, from: calls.client.clone(), to: calls.receiver.clone(), topic };
        if !has_points_by_topic(setup, calls) {
            points.push((point(None), calls.clone()));
            continue;
        }
        for (topic, seconds) in &calls.subjects {
            points.push((
                point(Some(topic.clone())),
                CensusEntry { seconds: seconds.clone(), ..calls.clone() },
            ));
        }
    }
    points.retain(|(_, calls)| !calls.seconds.is_empty());
    points
}

/// The only topic of a program needs no name.
fn has_points_by_topic(setup: &Setup, calls: &CensusEntry) -> bool {
    let is_other = |topic: &String| setup.options.has_input() && !setup.is_result_topic(topic);
    calls.api == Api::Kafka(ApiKey::Produce)
        && (setup.result_topics().count() > 1 || calls.subjects.keys().any(is_other))
}
