//! Plans the gate: each of its rows of the table at each target, in a few long runs.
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
//! The plan depends on the options and on the targets that the program uses. It does not depend on its timing or its log.

use std::ops::Range;

use super::trace::{EpisodeOutcome, RunTrace, Trial};
use crate::faults::ServiceFaultKind;
use crate::faults::episode::Episode;
use crate::faults::fault::{Ending, Extent, ServiceFault};
use crate::faults::outcome::Outcome;
use crate::faults::table::{BEFORE_TIMEOUTS, InGate, LASTING_BACKLOG, Row, rows_of};
use crate::faults::target::Target;
use crate::setup::Setup;
use crate::setup::model::Model;
use crate::setup::observed::Expected;
use crate::setup::rhythm::MAX_INTERVAL;
use crate::setup::setting::Setting;

/// The most faults in one run. Further ones would save little, and leave cores idle.
const MAX_CHECKS_PER_RUN: usize = 12;
/// The start of a JVM costs as much as minutes of faults.
const MAX_CHECKS_PER_JVM_RUN: usize = 24;
/// The seeds of runs with several faults.
pub const LONG_SEEDS: Range<u64> = 1001..3001;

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
    /// These take minutes, so no restart after another fault should put them in doubt.
    UntilGivenUp,
    /// See [`ServiceFaultKind::runs_apart`].
    Apart,
}

/// The order of faults in a run: the more likely a restart, the earlier.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Leads,
    Restarts,
    MayRestart,
    Other,
}

fn family(check: &Episode) -> Family {
    use ServiceFaultKind::*;
    match check.faults[0].kind {
        kind if kind.runs_apart() => Family::Apart,
        _ if check.faults.iter().any(|fault| fault.extent == Extent::UntilGivenUp) => Family::UntilGivenUp,
        _ if !check.is_retriable() => Family::NotRetriable,
        _ if check.faults[0].extent == BEFORE_TIMEOUTS => Family::Long,
        LeaderLoss | LostAck | SlowRetry | Rebalance | Backlog | AbortedInput | OffsetGaps | LateDbCommit => {
            Family::Busy
        }
        _ => Family::Long,
    }
}

fn rank(check: &Episode) -> Rank {
    use ServiceFaultKind::*;
    match check.faults[0].kind {
        _ if check.meets_start() => Rank::Leads,
        _ if check.restarts_program() => Rank::Restarts,
        // Many programs exit when they lose their database or their group.
        DependencyKill | DbKillInCommit | LostDbAck | DbError | StubError | LostStubResponse | LongOutage
        | KillInOutage | Pause => Rank::MayRestart,
        _ => Rank::Other,
    }
}

/// Returns the seed of a run that has only this check.
pub fn seed(check: &Episode) -> u64 {
    check.stream.0
}

/// Returns an episode for each of the gate's rows and each target, in the order of their seeds.
pub fn checks(setup: &Setup) -> Vec<Episode> {
    let in_gate = |row: &Row| {
        let count = match row.in_gate {
            InGate::Each => usize::MAX,
            InGate::First => 1,
            InGate::None => 0,
        };
        setup.faults_in(row).into_iter().take(count)
    };

    let kinds = setup.named_kinds();
    let mut checks = Vec::new();
    for (&kind, first_seed) in kinds.iter().zip(1..) {
        let seeds = (first_seed..).step_by(kinds.len()).filter(|seed| !LONG_SEEDS.contains(seed));
        let check = |(fault, seed)| Episode::new(vec![fault], false, (seed, 0));
        checks.extend(rows_of(kind).flat_map(in_gate).zip(seeds).map(check));
    }
    checks.sort_by_key(seed);
    defer_kills(setup, &mut checks);
    checks
}

/// A kill at a held write costs a start and a session, and hides whether the program recovers by itself. It can lose a
/// result only if the program has committed past it. One kill stays, for a program that also keeps its progress in files.
fn defer_kills(setup: &Setup, checks: &mut [Episode]) {
    // After a write has timed out, only a kill keeps later ones from overtaking it.
    if !shows_early_commits(setup) || setup.options.ordered {
        return;
    }
    let holds_write =
        |fault: &&mut ServiceFault| matches!(fault.target, Target::Writes(_)) && fault.ending == Ending::Kill;
    for fault in checks.iter_mut().flat_map(|check| &mut check.faults).filter(holds_write).skip(1) {
        fault.ending = Ending::DeferredKill;
    }
}

/// Returns true if a run can tell whether the program has marked an unfinished input as done.
fn shows_early_commits(setup: &Setup) -> bool {
    let needs_each_result =
        matches!(&setup.observed.expected, Expected::Results(models) if models.iter().all(Model::is_uniform));
    needs_each_result
        && setup.options.dependencies.all.is_empty()
        && setup.options.consumes()
        && setup.groups().len() == 1
}

/// Returns a costlier form of a check that has passed, if the program has shown a sign that it would fail under that.
pub fn escalation(
    setup: &Setup,
    check: &Episode,
    outcome: &EpisodeOutcome,
    run: &RunTrace,
) -> Option<Episode> {
    let mut next = check.clone();
    let fault = &mut next.faults[0];
    if outcome.needs_kill {
        fault.ending = Ending::Kill;
    }
    // A program that can never commit its backlog still makes the results. Only further input shows that it is stuck.
    let has_struggled = !run.crashes.is_empty() || run.warnings.iter().any(|name| name == "poll-interval");
    if fault.kind == ServiceFaultKind::Backlog && has_struggled {
        fault.extent = LASTING_BACKLOG;
    }
    // An instance may exit for as long as another one has its lock. It must work once that one is gone.
    if fault.outcome == Outcome::SecondInstance && !run.crashes.is_empty() {
        fault.outcome = Outcome::Replacement;
    }
    if next == *check && check.faults[0].outcome == Outcome::Backlog {
        next.faults = vec![overflow(setup, outcome, run)?];
    }
    (next != *check).then_some(next)
}

/// Returns a backlog in an outage, if the program has worked off a backlog with far fewer writes than inputs. It then
/// queues its results, and that queue may have a limit.
fn overflow(setup: &Setup, backlog: &EpisodeOutcome, run: &RunTrace) -> Option<ServiceFault> {
    let fault =
        setup.faults_of(ServiceFaultKind::Backlog).into_iter().find(|fault| fault.target.is_request())?;
    let writes = setup.chances(&fault, &run.calls).into_iter().filter(|at| backlog.seconds.contains(at));
    (writes.count() < setup.backlog_count() as usize / 2).then_some(fault)
}

/// Returns false if the runs without faults have shown that the program makes no request which a check could hit.
pub fn has_traffic(setup: &Setup, check: &Episode) -> bool {
    let can_hit = |fault: &ServiceFault| {
        !fault.target.is_own_request() || !setup.chances(fault, &setup.observed.calls).is_empty()
    };
    let fault = &check.faults[0];
    !setup.options.has_input()
        || can_hit(fault) && (fault.ending != Ending::Rebalance || can_hit(&setup.rebalance()))
}

/// Returns another aim for a check that has missed in a run of its own, unless that was the last.
pub fn aim_again(check: &Episode) -> Option<Episode> {
    let mut next = check.clone();
    let fault = next.faults.last_mut().expect("an episode has a fault");
    // A group can have another name in each run.
    let wider = ServiceFault { target: fault.target.without_group(), skip: 0, ..fault.clone() };
    if wider != *fault {
        *fault = wider;
    } else if check.is_nested {
        // The program may use the target only once the cause is over.
        next.is_nested = false;
    } else if check.faults.len() == 1 {
        // Only the first inputs may lead to the request, as with a cache, or it may be rare.
        fault.wait = MAX_INTERVAL;
        next.is_at_start = true;
    }
    (next != *check).then_some(next)
}

/// Divides checks among runs.
pub fn group(setup: &Setup, checks: &[Episode]) -> Vec<Vec<Episode>> {
    // A program without input may do all its work at once, so only its first fault would meet it. In a test of the
    // final state, every run would need as much input as the longest one.
    if !setup.options.has_input() || setup.options.same_state {
        return alone(checks);
    }

    let mut sorted = checks.to_vec();
    sorted.sort_by_key(|check| (family(check), rank(check)));
    let mut runs = Vec::new();
    for members in sorted.chunk_by(|one, next| family(one) == family(next)) {
        let most = match family(&members[0]) {
            Family::Apart => 1,
            _ if setup.options.jvm.is_used => MAX_CHECKS_PER_JVM_RUN,
            Family::UntilGivenUp => 1,
            _ => MAX_CHECKS_PER_RUN,
        };
        let leaders = members.iter().filter(|check| check.meets_start()).count();
        let count = members.len().div_ceil(most).max(leaders);
        // Dealing them out in turn keeps their order in each run, and gives no run two leaders.
        runs.extend((0..count).map(|first| members[first..].iter().step_by(count).cloned().collect()));
    }
    runs
}

pub fn alone(checks: &[Episode]) -> Vec<Vec<Episode>> {
    checks.iter().map(|check| vec![check.clone()]).collect()
}

/// Returns the plan of the run with these checks.
pub fn trial(setup: &Setup, checks: &[Episode]) -> Trial {
    let has = |wanted: Family| checks.iter().any(|check| family(check) == wanted);
    let is_slow = has(Family::Apart) || checks.len() > 1 && !has(Family::Busy);
    Trial {
        episodes: checks.to_vec(),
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
            planned.sort_by_key(seed);
            assert_eq!(planned, checks, "{options}");
            assert!(
                setup
                    .chosen_kinds()
                    .unwrap()
                    .iter()
                    .filter(|kind| kind.is_named())
                    .all(|kind| checks.iter().any(|check| check.has(*kind)))
            );

            for run in runs {
                assert!(run.len() <= MAX_CHECKS_PER_RUN && !run[1..].iter().any(|check| check.meets_start()));
                assert!(run.iter().all(|check| check.is_retriable() == run[0].is_retriable()));
                let Trial { episodes, setting } = trial(&setup, &run);
                let text = setup.with_setting(setting).document(&episodes).to_string();
                scenario::parse(Path::new("t.json"), text)
                    .unwrap_or_else(|error| panic!("{options}: {error}"));
            }
        }
    }

    #[test]
    fn the_gate_aims_the_faults_of_nodes_at_a_broker_and_at_the_controller() {
        let details = Vec::from_iter(checks(&setup(OPTIONS[1]).unwrap()).iter().map(Episode::details));
        for node in ["the broker that gets a write to b", "the controller"] {
            for event in ["is killed", "is restarted", "is cut off from the other nodes"] {
                assert!(
                    details.iter().any(|it| it.starts_with(&format!("{node} {event}"))),
                    "{node} {event}"
                );
            }
        }
    }

    #[test]
    fn each_dependency_and_stub_has_a_long_outage() {
        let checks = checks(&setup(OPTIONS[4]).unwrap());
        let outages = checks.iter().filter(|check| check.has(ServiceFaultKind::LongOutage));
        let targets =
            std::collections::BTreeSet::from_iter(outages.map(|check| check.faults[0].target.describe()));
        assert_eq!(
            Vec::from_iter(targets),
            ["a call to mail-stub", "a call to prices-stub", "postgres", "redis"]
        );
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
            needs_kill: false,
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
