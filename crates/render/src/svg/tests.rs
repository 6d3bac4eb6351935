//! Checks that pictures of real runs show what happened in them.

use sim::runner::{self, RunOptions};

use super::*;

/// Draws a picture of a built-in scenario.
fn picture_of(lab: &str, of_what: Option<&str>, at: Option<&str>) -> Result<String, String> {
    let path = format!("{}/../../scenarios/labs/{lab}.json", env!("CARGO_MANIFEST_DIR"));
    let sheet = sim::scenario::load(path.as_ref()).unwrap();
    let scenario = sheet.variant(None).unwrap();
    let outcome = runner::run(&scenario, &RunOptions { film: true, ..RunOptions::of_seed(7) }).unwrap();
    let (of_what, at) = (of_what.map(|text| of(text).unwrap()), at.map(|text| moment(text).unwrap()));
    draw(outcome.film.as_ref().unwrap(), &scenario, &outcome.report, of_what.as_ref(), at)
}

#[test]
fn a_killed_leader_leaves_the_isr() {
    let svg = picture_of("kill-broker-1", None, None).unwrap();
    for text in [
        ">In sync: 2 and 3. <tspan fill=\"#a83f00\">1 is out.</tspan>",
        ">No heartbeat came: the controller fences broker-1, and broker-2 leads.<",
        ">dead, but still in the ISR<",
        ">all acknowledged within ",
        ">purchases-0 · seed 7<",
        ">ISR 2 3<",
    ] {
        assert!(svg.contains(text), "{text} is not in\n{svg}");
    }
    let before = picture_of("kill-broker-1", Some("isr:purchases-1"), Some("5s")).unwrap();
    assert!(
        before.contains(">In sync: 1, 2 and 3. <tspan fill=\"#a83f00\"></tspan>")
            && before.contains(">5.00 s<")
    );
    let why = picture_of("kill-broker-1", Some("orders-0"), None).unwrap_err();
    assert!(
        why.contains("no partition orders-0") && why.contains("purchases-0, purchases-1 and purchases-2"),
        "{why}"
    );
    assert!(picture_of("kill-broker-1", None, Some("2h")).unwrap_err().contains("the run ended at 28."));
}

#[test]
fn lost_messages_are_seen_in_the_logs() {
    let svg = picture_of("unclean-election", None, None).unwrap();
    for text in [">378 acknowledged messages are gone.<", ">378 cut off<", ">epoch 2<", ">offset<"] {
        assert!(svg.contains(text), "{text} is not in\n{svg}");
    }
}

#[test]
fn a_dead_member_keeps_its_partitions() {
    let svg = picture_of("consumer-group-of-two", None, None).unwrap();
    for text in [
        ">Nobody reads partitions 0 and 1.<",
        ">billing.1 has been dead for 8.0 s, and still has them.<",
        ">nobody reads<",
        ">billing.2<",
        ">group billing · seed 7<",
        ">all read within ",
    ] {
        assert!(svg.contains(text), "{text} is not in\n{svg}");
    }
    let why = picture_of("consumer-group-of-two", Some("group:audit"), None).unwrap_err();
    assert!(why.contains("no group audit") && why.contains("it had billing"), "{why}");
}

#[test]
fn a_calm_partition_says_who_reads_and_writes() {
    let svg = picture_of("rack-reads-from-follower", None, None).unwrap();
    assert!(svg.contains("the leader has. near reads from broker-3, a follower.<"), "{svg}");
    let svg = picture_of("sticky-partitioner", None, None).unwrap();
    assert!(svg.contains("the leader has. clicks-1 got all 80 messages.<"), "{svg}");
}

#[test]
fn pictures_and_moments_have_names() {
    assert_eq!(of("a-b-0"), Ok(Of::Partition(Kind::Isr, "a-b-0".to_owned())));
    assert_eq!(of("logs:a-0"), Ok(Of::Partition(Kind::Logs, "a-0".to_owned())));
    assert_eq!(of("group:a:b"), Ok(Of::Group("a:b".to_owned())));
    for wrong in ["group:", "", "orders", "-0", "orders-x", "orders--1x", "quorum:orders-0"] {
        assert!(of(wrong).is_err(), "{wrong}");
    }
    assert_eq!(moment("19.3s"), Ok(19_300_000));
    assert!(moment("19").is_err());
}
