//! The reactions that end a wait.

use scenario::program::{Delivery, Source};
use world::SimTime;

use super::lab::{Dialect, Lab};
use super::places::{ANY, BOTH, FILTER, ROWS, STUB, TOPIC, TWO, VALUES, delivery};
use crate::verdict::ReactionWatch;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Seen {
    Working,
    Finished,
    EarlyCommit,
    EarlyCommitInASecond,
}
use Seen::*;

/// Checks a watch that has followed each act, and one that begins after the last.
fn check(dialect: Dialect, delivery: Delivery, script: &str, expected: Seen) {
    let mut lab = Lab::play(dialect, delivery, 2, "wait 0");
    let mut follower = ReactionWatch::new(&lab.programs, "billing").unwrap();
    for act in script.split(';') {
        lab.play_on(act);
        follower.has_finished(&lab.programs);
    }

    let programs = &lab.programs;
    let now = programs.shared.now.time;
    for mut watch in [follower, ReactionWatch::new(programs, "billing").unwrap()] {
        let seen = if watch.early_commit(programs, now).is_some() {
            EarlyCommit
        } else if watch.early_commit(programs, SimTime(now.0 + 1_000_000_000)).is_some() {
            EarlyCommitInASecond
        } else if watch.has_finished(programs) {
            Finished
        } else {
            Working
        };
        assert_eq!(seen, expected, "{script}");
    }
}

#[test]
fn inputs_from_a_topic() {
    for (keys, script, expected) in [
        (TOPIC, "send 0; commit 1; send 1 lost", Working),
        (TOPIC, "send 0; send 1", Finished),
        (TOPIC, "send 0; send 1 lost; commit 2", EarlyCommit),
        (TOPIC, "send 0; send 1 NOT_ENOUGH_REPLICAS; commit 2", EarlyCommit),
        (TOPIC, "send 0; send 1 lost; commit 2 REBALANCE_IN_PROGRESS", Working),
        (TOPIC, "send 0; send 1 lost; commit 2; send 1", Finished),
        (TOPIC, "send 0; commit 2", EarlyCommitInASecond),
        (TOPIC, "send 0; send 1 lost; to orders.DLT; send 1; commit 2", Finished),
        (TOPIC, "send 0; to orders.DLT; send 1 lost; commit 2", EarlyCommit),
        (TOPIC, "send 0; send 1 lost; to retry; consume; send 1; commit 2", Working),
        (TOPIC, "set transactional; send 0; send 1; offsets 2", Working),
        (TOPIC, "set transactional; send 0; send 1; offsets 2; end commit", Finished),
        (TWO, "send shop-0/a; send shop-0/b lost; commit 1", EarlyCommit),
        (STUB, "call shop-0 503; commit 1", EarlyCommit),
        (STUB, "call shop-0 503; call shop-0 200; call shop-1 200", Finished),
        (FILTER, "send 0", Finished),
        (ANY, "send 0", Working),
        (ANY, "send 0; commit 2", Finished),
        (ANY, "send 1", Finished),
        (ANY, "send 0 lost; send 1", Working),
        (ROWS, "commit 2", Working),
        (VALUES, "send two; commit 2", Working),
        (BOTH, "send 0; send 1; commit 2", Working),
        (BOTH, "send 0 lost; commit 1", EarlyCommit),
    ] {
        check(Dialect::Old, delivery(keys).unwrap(), &format!("fetch 0 2; {script}"), expected);
    }
}

#[test]
fn inputs_from_a_share_group() {
    for (script, expected) in [("ack 0 ll acked", Working), ("ack 1 a acked", EarlyCommit)] {
        let script = format!("acquire 0 2 1; send 1 lost; {script}");
        check(Dialect::New, delivery(TOPIC).unwrap(), &script, expected);
    }
}

#[test]
fn inputs_from_http() {
    for (script, expected) in [
        ("send 0", Working),
        ("send 0; answer 0 201", Finished),
        ("send 0 lost; answer 0 503", Finished),
        ("send 0 lost; answer 0 202", EarlyCommit),
    ] {
        let service =
            Delivery { from: vec![Source::Requests("shop".to_owned())], ..delivery(TOPIC).unwrap() };
        check(Dialect::Old, service, &format!("request 0; {script}"), expected);
    }
}

#[test]
fn ends_count_from_the_start_of_the_watch() {
    for (before, after, ends) in [
        ("exit 1; start", "wait 1", 0),
        ("exit 1", "start", 1),
        ("kill; start; 2:start", "exit 1; start; 2:kill", 2),
    ] {
        let mut lab = Lab::play(Dialect::Old, delivery(TOPIC).unwrap(), 2, before);
        let watch = ReactionWatch::new(&lab.programs, "billing").unwrap();
        lab.play_on(after);
        assert_eq!(watch.ends(&lab.programs), ends, "{before}; {after}");
    }
}
