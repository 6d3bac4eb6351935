//! Plans the gate: each named fault once, in a few long runs.
//!
//! A start of the program costs more than most faults do, so a run has several faults in a row. But a restart repairs a
//! program that has stalled:
//!
//! 1. A write is rejected, and the program's worker thread ends.
//! 2. A later fault kills the program.
//! 3. The new process catches up, and the run passes.
//!
//! So the faults that restart the program come first in their run. If a restart follows a fault all the same, because
//! the program has crashed, that fault is [in doubt](Doubt) and is run again.
//!
//! The plan depends on the options and on the places of results. It does not depend on the program's requests or log.

use super::trace::{EpisodeOutcome, Trial};
use crate::faults::FaultKind;
use crate::faults::episode::Episode;
use crate::setup::Setup;
use crate::setup::setting::Setting;

/// The most faults in one run. Further ones would save little, and leave cores idle.
const MAX_CHECKS_PER_RUN: usize = 8;

/// One form of a named fault.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Check {
    pub kind: FaultKind,
    pub form: u64,
    /// The seed of a run that has only this fault. For the first form, the search has the same seed.
    pub seed: u64,
}

/// The reason why a run that has passed does not show that the program survives one of its faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Doubt {
    /// A later restart may have repaired the program.
    Repaired,
    /// The fault has not fired, or the program did not read again before the next one.
    Disturbed,
}

/// Faults that can share a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Family {
    /// Most of the time of these faults is waiting, so they get few inputs.
    Long,
    /// These need several writes or inputs in flight.
    Busy,
    /// A program may exit after these. In a run without them, a crash has no excuse.
    NotRetriable,
}

/// The order of faults in a run: the more likely a restart, the earlier.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Leads,
    Restarts,
    MayRestart,
    Other,
}

impl Check {
    pub fn episode(self) -> Episode {
        Episode::named(self.kind, self.form, (self.seed, 0))
    }

    fn family(self) -> Family {
        use FaultKind::*;
        match self.kind {
            kind if !kind.is_retriable() => Family::NotRetriable,
            LeaderLoss | LostAck | SlowRetry | Rebalance | Backlog | AbortedInput | LateDbCommit => {
                Family::Busy
            }
            _ => Family::Long,
        }
    }

    /// Returns true if it must be the first fault of its run.
    fn must_lead(self, setup: &Setup) -> bool {
        self.kind.begins_at_start(setup, self.form) || self.kind == FaultKind::LongOutage
    }

    fn rank(self, setup: &Setup) -> Rank {
        use FaultKind::*;
        match self.kind {
            _ if self.must_lead(setup) => Rank::Leads,
            kind if kind.restarts_program(setup, self.form) => Rank::Restarts,
            // Many programs exit when they lose their database or their group.
            DependencyKill | DbKillInCommit | LostDbAck | StubError | LostStubResponse | Pause => {
                Rank::MayRestart
            }
            _ => Rank::Other,
        }
    }
}

/// Returns all that the gate tries, in the order of their seeds.
pub fn checks(setup: &Setup) -> Vec<Check> {
    let kinds = setup.named_kinds();
    let mut checks = Vec::new();
    for (&kind, first_seed) in kinds.iter().zip(1..) {
        let check = |form| Check { kind, form, seed: first_seed + form * kinds.len() as u64 };
        checks.extend((0..kind.gate_forms(setup)).map(check));
    }
    checks.sort_by_key(|check| check.seed);
    checks
}

/// Divides checks among runs.
pub fn group(setup: &Setup, checks: &[Check]) -> Vec<Vec<Check>> {
    // A program without input may do all its work at once, so only its first fault would meet it.
    if !setup.options.has_input() {
        return alone(checks);
    }

    let mut sorted = checks.to_vec();
    sorted.sort_by_key(|check| (check.family(), check.rank(setup)));
    let mut runs = Vec::new();
    for family in sorted.chunk_by(|one, next| one.family() == next.family()) {
        let leaders = family.iter().filter(|check| check.must_lead(setup)).count();
        let count = family.len().div_ceil(MAX_CHECKS_PER_RUN).max(leaders);
        // Dealing them out in turn keeps their order in each run, and gives no run two leaders.
        runs.extend((0..count).map(|first| family[first..].iter().step_by(count).copied().collect()));
    }
    runs
}

pub fn alone(checks: &[Check]) -> Vec<Vec<Check>> {
    checks.iter().map(|check| vec![*check]).collect()
}

/// Returns the plan of the run with these checks.
pub fn trial(setup: &Setup, checks: &[Check]) -> Trial {
    let is_slow = checks.len() > 1 && checks.iter().all(|check| check.family() != Family::Busy);
    Trial {
        episodes: checks.iter().map(|check| check.episode()).collect(),
        setting: if is_slow { Setting::with_few_inputs(setup) } else { Setting::default() },
    }
}

/// Returns the doubt about each episode of a run that has passed. `starts` has the times at which the program started.
pub fn doubts(outcomes: &[EpisodeOutcome], starts: &[f64]) -> Vec<Option<Doubt>> {
    let doubt = |(index, outcome): (usize, &EpisodeOutcome)| {
        let next = outcomes.get(index + 1);
        let has_missed = outcomes.len() > 1 && outcome.fired.contains(&false);
        if has_missed || next.is_some_and(|next| !next.found_working) {
            return Some(Doubt::Disturbed);
        }

        // A process that has started after the fault has not met it, so the fault has left nothing to repair.
        let next_fault = next?.seconds.start;
        let has_new_process = starts.iter().any(|at| (outcome.faults_end..next_fault).contains(at));
        (!has_new_process && starts.iter().any(|at| *at >= next_fault)).then_some(Doubt::Repaired)
    };
    outcomes.iter().enumerate().map(doubt).collect()
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::setup::tests::setup;

    const OPTIONS: [&str; 5] = [
        "--to b",
        "--from a --to b",
        "--from a --to b --to c --guarantee exactly_once --instances 2",
        "--from a --to b --same-state --warm-up",
        "--from a --with postgres --with redis --results true --stub prices:80 --stub mail:81",
    ];

    #[test]
    fn each_check_is_in_one_valid_run() {
        for options in OPTIONS {
            let setup = setup(options).unwrap();
            let checks = checks(&setup);
            let runs = group(&setup, &checks);

            let mut planned = runs.concat();
            planned.sort_by_key(|check| check.seed);
            assert_eq!(planned, checks, "{options}");
            assert!(setup.named_kinds().iter().all(|kind| checks.iter().any(|check| check.kind == *kind)));

            for run in runs {
                assert!(
                    run.len() <= MAX_CHECKS_PER_RUN && !run[1..].iter().any(|check| check.must_lead(&setup))
                );
                assert!(run.iter().all(|check| check.kind.is_retriable() == run[0].kind.is_retriable()));
                let Trial { episodes, setting } = trial(&setup, &run);
                let text = setup.with_setting(setting).document(&episodes).to_string();
                scenario::parse(Path::new("t.json"), text)
                    .unwrap_or_else(|error| panic!("{options}: {error}"));
            }
        }
    }

    #[test]
    fn each_dependency_and_stub_has_a_long_outage() {
        let checks = checks(&setup(OPTIONS[4]).unwrap());
        assert_eq!(checks.iter().filter(|check| check.kind == FaultKind::LongOutage).count(), 4);
    }

    #[test]
    fn a_fault_is_in_doubt_if_only_a_later_one_has_restarted_the_program() {
        use Doubt::*;
        // The faults last from 10 to 15, from 20 to 25, and from 30 to 35 s.
        let outcome = |start: f64| EpisodeOutcome {
            fired: vec![true],
            seconds: start..start + 10.0,
            faults_end: start + 5.0,
            found_working: true,
        };
        let mut outcomes = [10.0, 20.0, 30.0].map(outcome);
        for (starts, expected) in [
            (&[0.0][..], [None, None, None]),
            (&[0.0, 16.0, 26.0, 36.0], [None, None, None]),
            (&[0.0, 26.0], [Some(Repaired), None, None]),
            (&[0.0, 12.0, 36.0], [Some(Repaired), Some(Repaired), None]),
        ] {
            assert_eq!(doubts(&outcomes, starts), expected, "{starts:?}");
        }

        outcomes[1].found_working = false;
        outcomes[2].fired = vec![false];
        assert_eq!(doubts(&outcomes, &[0.0]), [Some(Disturbed), None, Some(Disturbed)]);
        assert_eq!(doubts(&outcomes[2..], &[0.0]), [None]);
    }
}
