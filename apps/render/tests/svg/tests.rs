//! Checks that pictures of real runs show what happened in them.

use render::svg::{draw, parse_selection, parse_time};
use sim::runner::{self, Setup};

/// Draws a picture of a built-in scenario.
fn picture_of(lab: &str, selection: Option<&str>, at: Option<&str>) -> Result<String, String> {
    let path = format!("{}/../../scenarios/labs/{lab}.json", env!("CARGO_MANIFEST_DIR"));
    let file = scenario::load(path.as_ref()).unwrap();
    let scenario = file.variant(None).unwrap();
    let outcome = runner::run(&scenario, &Setup::of_seed(7).filmed()).unwrap();
    let (selection, at) =
        (selection.map(|text| parse_selection(text).unwrap()), at.map(|text| parse_time(text).unwrap()));
    draw(outcome.film.as_ref().unwrap(), &scenario, &outcome.report, selection.as_ref(), at)
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_killed_leader_leaves_the_isr() {
    let svg = picture_of("kill-broker-1", None, None).unwrap();
    for text in [
        ">Brokers 2 and 3 are in sync. <tspan fill=\"#a83f00\">Broker 1 is out.</tspan>",
        ">No heartbeat came: the controller fenced broker-1, and broker-2 leads.<",
        ">dead, but still in the ISR<",
        ">all acknowledged within ",
        ">purchases-0 · seed 7<",
        ">ISR 2 3<",
    ] {
        assert!(svg.contains(text), "{text} is not in\n{svg}");
    }
    let before = picture_of("kill-broker-1", Some("isr:purchases-1"), Some("5s")).unwrap();
    assert!(
        before.contains(">Brokers 1, 2 and 3 are in sync. <tspan fill=\"#a83f00\"></tspan>")
            && before.contains(">5.00 s<")
    );
    let error = picture_of("kill-broker-1", Some("orders-0"), None).unwrap_err();
    assert!(
        error.contains("no partition orders-0") && error.contains("purchases-0, purchases-1 and purchases-2"),
        "{error}"
    );
    assert!(picture_of("kill-broker-1", None, Some("2h")).unwrap_err().contains("the run ended at 28."));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn lost_messages_are_shown_in_the_logs() {
    let svg = picture_of("unclean-election", None, None).unwrap();
    for text in [">613 acknowledged messages are gone.<", ">613 cut off<", ">epoch 2<", ">offset<"] {
        assert!(svg.contains(text), "{text} is not in\n{svg}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_dead_member_keeps_its_partitions() {
    let svg = picture_of("consumer-group-of-two", None, Some("20s")).unwrap();
    for text in [
        ">Nobody reads partitions 0 and 1.<",
        ">billing.1 has been dead for 5.9 s, and still has them. The group is Stable.<",
        ">nobody reads<",
        ">billing.2<",
        ">group billing · seed 7<",
        ">rebalance<",
    ] {
        assert!(svg.contains(text), "{text} is not in\n{svg}");
    }
    let error = picture_of("consumer-group-of-two", Some("group:audit"), None).unwrap_err();
    assert!(error.contains("no group audit") && error.contains("it had billing"), "{error}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn an_undisturbed_partition_shows_its_producers_and_consumers() {
    let svg = picture_of("rack-reads-from-follower", None, None).unwrap();
    assert!(svg.contains(">near reads from broker-3, a follower. <"), "{svg}");
    let svg = picture_of("sticky-partitioner", None, None).unwrap();
    assert!(svg.contains(">clicks-1 got 80 of 80 messages. <"), "{svg}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn cuts_watermarks_refusals_and_voters_are_drawn() {
    for (lab, selection, at, text) in [
        ("acks-1-loses", "logs:purchases-0", "9s", ">high watermark 500<"),
        ("acks-1-loses", "purchases-0", "7s", ">cut<"),
        ("acks-1-loses", "purchases-0", "7s", ">high watermark<"),
        ("transaction-torn", "transactions:invoices-0", "13s", ">read_committed<"),
        ("transaction-torn", "transactions:invoices-0", "13s", ">committed 51<"),
        ("../chaos/chaos-small", "purchases-0", "8s", ">wrong clock<"),
        ("min-isr", "purchases-0", "20s", ">312 failed<"),
        ("quorum-grows", "quorum:controllers", "1s", ">observer<"),
    ] {
        let svg = picture_of(lab, Some(selection), Some(at)).unwrap();
        assert!(svg.contains(text), "{text} is not in\n{svg}");
    }
}
