//! Tests the planner on the traces of an imagined consumer, without any program.

use programs::CensusEntry;
use wire::{ApiKey, ErrorCode};
use world::intercept::Api;

use super::trace::EpisodeOutcome;
use super::*;
use crate::faults::fault::ServiceFault;
use crate::setup::tests::setup;

fn calls(api: ApiKey, seconds: &[f64], errors: &[ErrorCode]) -> CensusEntry {
    let client = "billing".to_owned();
    CensusEntry {
        client,
        api: Api::Kafka(api),
        receiver: None,
        seconds: seconds.to_vec(),
        errors: errors.to_vec(),
        subjects: Default::default(),
        has_response: true,
    }
}

/// The consumer joins, and then fetches, writes and commits until 10 s.
fn planner_of(options: &str, shard: (u64, u64)) -> Planner {
    let steady = [5.0, 6.0, 7.0, 8.0];
    let calls = vec![
        calls(ApiKey::JoinGroup, &[0.1], &[ErrorCode::NOT_COORDINATOR]),
        calls(ApiKey::Fetch, &steady, &[ErrorCode::NOT_LEADER_OR_FOLLOWER, ErrorCode::OFFSET_OUT_OF_RANGE]),
        calls(ApiKey::Produce, &steady, &[ErrorCode::REQUEST_TIMED_OUT, ErrorCode::MESSAGE_TOO_LARGE]),
        calls(ApiKey::OffsetCommit, &steady, &[ErrorCode::ILLEGAL_GENERATION]),
    ];
    let mut planner = Planner::new(setup(options).unwrap(), shard);
    planner.observe_reference(&RunTrace { calls, work: 4.0..10.0, ..RunTrace::default() });
    planner
}

fn planner(options: &str) -> Planner {
    planner_of(options, (1, 1))
}

fn plans(planner: &mut Planner, seeds: std::ops::RangeInclusive<u64>) -> Vec<Trial> {
    seeds.map(|seed| planner.plan(seed)).collect()
}

fn aims(trials: &[Trial]) -> impl Iterator<Item = (&Point, Outcome)> {
    trials
        .iter()
        .flat_map(|trial| &trial.episodes)
        .flat_map(|episode| &episode.faults)
        .filter_map(|it| Some((it.point()?, it.outcome)))
}

/// Returns the trace of a run whose one named fault has fired at 10 s.
fn trace_after(kind: ServiceFaultKind, calls: Vec<CensusEntry>) -> RunTrace {
    RunTrace {
        trial: Trial {
            episodes: vec![setup("--from a --to b").unwrap().named_episode(kind, 0, (1, 0))],
            ..Trial::default()
        },
        outcomes: vec![EpisodeOutcome {
            fired: vec![true],
            seconds: 10.0..30.0,
            faults_end: 15.0,
            found_working: true,
            needs_kill: false,
        }],
        calls,
        ..RunTrace::default()
    }
}

#[test]
fn the_first_seeds_try_each_named_fault_alone() {
    let mut planner = planner("--from a --to b");
    for (kind, seed) in planner.setup.named_kinds().into_iter().zip(1..) {
        let trial = planner.plan(seed);
        assert_eq!(Vec::from_iter(trial.episodes.iter().flat_map(Episode::kinds)), [kind]);
        assert_eq!(trial.setting, Setting::default());
    }
}

#[test]
fn the_same_runs_give_the_same_plans() {
    assert_eq!(
        plans(&mut planner("--from a --to b"), 1..=60),
        plans(&mut planner("--from a --to b"), 1..=60)
    );
}

#[test]
fn every_outcome_of_every_point_is_tried_and_no_unfair_error() {
    let mut planner = planner("--from a --to b");
    let trials = plans(&mut planner, 1..=1000);
    let tried: BTreeSet<_> = aims(&trials).map(|(point, outcome)| (point.clone(), outcome)).collect();

    // Each of four points has eleven outcomes, and one error that a correct request can get. A broker can stay down only
    // in the last episode, so JoinGroup lacks that outcome until a run has shown it after a fault.
    assert_eq!(tried.len(), 4 * 12 - 1);
    for unfair in [ErrorCode::OFFSET_OUT_OF_RANGE, ErrorCode::MESSAGE_TOO_LARGE] {
        assert!(!tried.iter().any(|(_, outcome)| *outcome == Outcome::Error(unfair)));
    }
}

#[test]
fn what_the_options_leave_out_is_never_planned() {
    let trials = plans(&mut planner("--from a --to b --skip lost-ack --skip-at Fetch"), 1..=300);
    let is_left_out = |&(point, outcome): &(&Point, Outcome)| {
        point.api == Api::Kafka(ApiKey::Fetch) || outcome == Outcome::LostResponse
    };
    assert!(aims(&trials).count() > 300);
    assert_eq!(aims(&trials).find(is_left_out), None);
}

#[test]
fn faults_that_need_the_start_or_the_end_of_a_run_get_it() {
    for options in ["--from a --to b", "--from a --to b -- java"] {
        for trial in plans(&mut planner(options), 1..=300) {
            let count = trial.episodes.len();
            assert!(!trial.episodes[1..].iter().any(|episode| episode.is_at_start));
            assert!(
                !trial.episodes[..count - 1].iter().any(|episode| episode.has(ServiceFaultKind::BrokerDown))
            );
        }
    }
}

#[test]
fn a_request_of_a_recovery_is_reached_through_the_fault_that_caused_it() {
    let mut planner = planner("--from a --to b");
    let recovery = calls(ApiKey::OffsetForLeaderEpoch, &[12.0], &[]);
    planner.observe(&trace_after(ServiceFaultKind::LeaderChange, vec![recovery]));

    let trials = plans(&mut planner, 1..=200);
    let aims_there = |episode: &&Episode| {
        episode
            .faults
            .iter()
            .filter_map(ServiceFault::point)
            .any(|point| point.api == Api::Kafka(ApiKey::OffsetForLeaderEpoch))
    };
    let episodes = trials.iter().flat_map(|trial| &trial.episodes).filter(aims_there);
    let causes: BTreeSet<ServiceFaultKind> = episodes.map(|episode| episode.faults[0].kind()).collect();
    assert_eq!(causes, [ServiceFaultKind::LeaderChange].into());
}

#[test]
fn a_new_warning_is_followed_once_by_kills_and_a_restart() {
    let mut planner = planner("--from a --to b");
    let warnings = vec!["commit-before-result".to_owned()];
    let trace = RunTrace { warnings, ..trace_after(ServiceFaultKind::LostAck, Vec::new()) };
    planner.observe(&trace);
    planner.observe(&trace);

    let kinds = |trial: &Trial| Vec::from_iter(trial.episodes[0].kinds());
    let follow_ups: Vec<_> = planner.follow_ups.iter().map(kinds).collect();
    assert_eq!(follow_ups, REVEALING.map(|kind| vec![ServiceFaultKind::LostAck, kind]));
}

#[test]
fn shards_begin_with_different_combinations() {
    let first_of = |shard| {
        let trials = plans(&mut planner_of("--from a --to b", (shard, 2)), 101..=102);
        BTreeSet::from_iter(aims(&trials).map(|(point, outcome)| (point.clone(), outcome)))
    };
    assert!(first_of(1).intersection(&first_of(2)).count() < first_of(1).len() / 2);
}

#[test]
fn the_cause_of_a_recovery_is_the_most_frequent_overlap() {
    let planner = planner("--from a --to b");
    let cases = [
        (ServiceFaultKind::RollingRestart, ServiceFaultKind::LeaderChange),
        (ServiceFaultKind::KillAfterCommit, ServiceFaultKind::Restart),
        (ServiceFaultKind::UnknownHost, ServiceFaultKind::UnknownHost),
    ];
    for (cause, expected) in cases {
        let is_expected = |seed: &u64| {
            let mut episode = planner.setup.named_episode(cause, 0, (*seed, 0));
            assert!(planner.overlap(&mut episode, &mut derive(*seed, "test")));
            episode.faults[1].kind() == expected
        };
        assert!((51..100).contains(&(0..100).filter(is_expected).count()), "{cause:?}");
    }
}
