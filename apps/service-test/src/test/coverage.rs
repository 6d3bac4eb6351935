//! Keeps account of the gate's faults: which have a target, which have missed it, and what a PASS therefore leaves out.

use std::collections::BTreeSet;

use programs::CensusEntry;

use crate::faults::episode::Episode;
use crate::faults::target::Target;
use crate::planner::fallbacks::Fallbacks;
use crate::planner::gate;
use crate::results::Results;
use crate::runs::Run;
use crate::setup::Setup;
use crate::setup::targets::{MAX_FURTHER_TARGETS, calls_at};

/// A program without input has made this many requests of a kind before a fault can be expected to hit one.
const REQUESTS_WITHOUT_INPUT: usize = 3;
/// A fault that waits until the program works can come this late.
const FIRST_INPUTS_SECONDS: f64 = 3.0;

pub struct Coverage {
    checks: Vec<Episode>,
    /// The checks whose requests the program does not make without faults.
    without_traffic: Vec<Episode>,
    /// The calls of the runs without faults, except those with which the program starts and ends.
    at_work: Vec<CensusEntry>,
    pub fallbacks: Fallbacks,
    /// The checks that have missed in every attempt, each with whether it should have hit.
    missed: Vec<(Episode, bool)>,
}

impl Coverage {
    pub fn new(setup: &Setup, reference: &[Run]) -> Coverage {
        let (mut checks, without_traffic): (Vec<_>, Vec<_>) =
            gate::checks(setup).into_iter().partition(|check| gate::has_traffic(setup, check));
        if checks.is_empty() {
            // The verdict needs a run, which then says that no fault has fired.
            checks = setup.named_episodes(1);
        }

        if let Some(first) = reference.first() {
            let end_of_start = first.work().start + FIRST_INPUTS_SECONDS;
            checks
                .iter_mut()
                .for_each(|check| check.is_at_start = is_used_only_before(setup, check, end_of_start));
        }

        let at_work = |run: &Run| {
            let work = run.work();
            calls_at(run.own_calls(), |at| work.contains(&at))
        };
        Coverage {
            checks,
            without_traffic,
            at_work: reference.iter().flat_map(at_work).collect(),
            fallbacks: Fallbacks::new(reference.iter().flat_map(Run::own_calls).cloned().collect()),
            missed: Vec::new(),
        }
    }

    pub fn checks(&self) -> &[Episode] {
        &self.checks
    }

    /// Takes a check that has missed in a run of its own. Returns its next aim, if it has one.
    pub fn after_miss(&mut self, check: &Episode, run: &Run) -> Option<Episode> {
        let should_hit = self.should_hit(check, run);
        let next = gate::aim_again(check).filter(|_| should_hit || check.is_nested);
        if next.is_none() {
            self.missed.push((check.clone(), should_hit));
        }
        next
    }

    fn should_hit(&self, check: &Episode, run: &Run) -> bool {
        let setup = &run.setup;
        let [fault] = &check.faults[..] else { return false };
        let chances = |calls: &[CensusEntry]| setup.chances(fault, calls).len();
        let in_this_run = chances(&run.trace().calls);

        match fault.target.topic() {
            _ if !setup.options.has_input() => in_this_run >= REQUESTS_WITHOUT_INPUT,
            _ if fault.target == Target::Served => true,
            // A service may write its results long after its input.
            Some(topic) if setup.is_result_topic(topic) => chances(&setup.observed.calls) > 0,
            // Another topic can have a new name in each run, or a producer of its own with `acks=0`.
            Some(_) if in_this_run == 0 || fault.outcome.needs_response() => false,
            // The user has spared the first inputs, which may have filled a cache.
            _ if setup.options.warms_up && fault.target.receiver().is_some() => false,
            _ => chances(&self.at_work) > 0,
        }
    }

    /// Adds what the verdict has to say about targets.
    pub fn report(self, setup: &Setup, results: &mut Results) {
        let name = &setup.options.name;
        let (fallbacks, surplus) = self.fallbacks.targets();
        let mut note = |introduction: &str, phrases: BTreeSet<String>| {
            if !phrases.is_empty() {
                results.coverage.push(format!("{introduction}: {}.", Vec::from_iter(phrases).join("; ")));
            }
        };
        note(
            "Faults also aimed at these, which came only with another fault",
            fallbacks.iter().map(|it| it.describe()).collect(),
        );

        let is_tried = |target: &&Target| {
            fallbacks.contains(target) || self.checks.iter().any(|check| check.faults[0].target == **target)
        };
        let unused =
            self.without_traffic.iter().map(|check| &check.faults[0].target).filter(|it| !is_tried(it));
        note(
            &format!("No fault aimed at these, which {name} did not send while it worked"),
            unused.map(Target::describe).collect(),
        );

        let topics =
            setup.further_topics().into_iter().skip(MAX_FURTHER_TARGETS).map(|it| Target::Writes(Some(it)));
        let groups = setup.groups().into_iter().skip(MAX_FURTHER_TARGETS).map(|it| Target::Commits(Some(it)));
        let surplus = topics.chain(groups).chain(surplus.into_iter().cloned());
        note(
            "There are too many targets, so no fault aimed at these",
            surplus.map(|it| it.describe()).collect(),
        );

        let (required, rare): (Vec<_>, Vec<_>) =
            self.missed.into_iter().partition(|(_, should_hit)| *should_hit);
        let rare = rare.iter().filter_map(|(check, _)| Some(check.faults.last()?.target.describe()));
        note("Some faults waited in vain for these", rare.collect());
        results.missed = required.into_iter().map(|(check, _)| check).collect();
    }
}

/// Returns true for a stub or a dependency that only the first inputs have needed, as behind a cache.
fn is_used_only_before(setup: &Setup, check: &Episode, seconds: f64) -> bool {
    let fault = &check.faults[0];
    let last_use = setup.chances(fault, &setup.observed.calls).into_iter().reduce(f64::max);
    fault.target.receiver().is_some() && last_use.is_some_and(|at| at < seconds)
}
