//! What extends the time to catch up, and what does not.

use super::{Dialect, Ending, Lab, delivery};

/// Returns whether a program with two inputs catches up, and the seconds that it is waited for.
fn wait(script: &str) -> (bool, u64) {
    let (ending, seconds) = Lab::play(Dialect::Old, delivery(""), 2, script).wait();
    (ending == Ending::CaughtUp, seconds)
}

fn report(script: &str) -> String {
    format!("{:?}", Lab::play(Dialect::Old, delivery(""), 2, script).judge().findings)
}

#[test]
fn a_program_gets_one_start_after_its_deadline() {
    let late = "fetch 0 2; send 0; after 19 exit 1; after 22 start; after 35 fetch 0 2; after 35 send 1";
    assert_eq!(wait(late), (true, 35));
    let crashes = (1..9).map(|n| format!("; after {0} exit 1; after {0} start", 15 * n));
    assert_eq!(wait(&format!("fetch 0 2; send 0{}", String::from_iter(crashes))), (false, 45));
}

#[test]
fn the_number_of_exits_before_the_deadline_does_not_matter() {
    let exits = String::from_iter((1..18).map(|n| format!("; after {n} exit 1; after {n} start")));
    assert_eq!(wait(&format!("fetch 0 2; send 0{exits}; after 19 fetch 0 2; after 19 send 1")), (true, 19));
}

#[test]
fn a_program_in_a_loop_of_crashes_has_not_caught_up() {
    assert_eq!(wait("set crash-loop; fetch 0 2; send 0; send 1"), (false, 20));
}

#[test]
fn more_time_is_suggested_only_for_a_program_that_still_retries() {
    let refused = |at: u32| format!("; after {at} send 1 NOT_ENOUGH_REPLICAS");
    let retries = report(&format!("fetch 0 2; send 0{}{}", refused(12), refused(18)));
    assert!(retries.contains("still retrying") && retries.contains("finally.within"), "{retries}");
    let given_up = report(&format!("fetch 0 2; send 0{}{}", refused(1), refused(2)));
    assert!(given_up.contains("had not caught up") && !given_up.contains("finally.within"), "{given_up}");
}

#[test]
fn an_undecided_transaction_is_awaited_before_the_logs_show_it() {
    let seconds = |script: &str| {
        let lab = Lab::play(Dialect::Old, delivery(""), 2, script);
        let end = lab.programs.transactions_end(world::SimTime::ZERO).unwrap();
        end.start.0 / 1_000_000_000
    };
    assert_eq!(seconds("set transactional; send 0 written; exit 1"), 12);
    assert_eq!(seconds("set transactional; send 0; end commit; exit 0"), 0);
}

#[test]
fn only_the_inputs_of_an_unknown_partition_wait_for_metadata() {
    for (script, seconds) in [
        ("fetch 0 2; send 0; send 1; after 300 metadata 2", 320),
        ("fetch 0 2; send 0; send 1", 619),
        ("metadata 2; fetch 0 2; send 0; send 1", 20),
        ("fetch 0 2; send 0", 20),
        ("fetch 0 1; send 0", 20),
    ] {
        assert_eq!(wait(&format!("set added-partition; {script}")), (false, seconds), "{script}");
    }
}

#[test]
fn a_stall_names_the_broker_that_stayed_down() {
    let text = report("fetch 0 2; send 0; leave-down 2");
    assert!(text.contains("20 s after the cluster had failed over, with broker-2 still down"), "{text}");
}

#[test]
fn a_program_is_stranded_only_if_it_has_tried_no_running_broker() {
    for (script, starts, is_stranded) in [
        ("kill; start unconnected; dial 2; dial 2", 1, true),
        ("kill; start unconnected; dial 2; exit 1; start unconnected", 1, true),
        ("kill; start unconnected; dial 2", 2, false),
        ("kill; start unconnected; dial 2; dial 3", 1, false),
        ("kill; start unconnected; exit 1", 1, false),
        ("dial 2", 1, false),
    ] {
        let lab = Lab::play(Dialect::Old, delivery(""), 2, &format!("leave-down 2; {script}"));
        assert_eq!(lab.programs.stranded(starts).is_some(), is_stranded, "{script}");
    }
}
