use client::ClientEvent;
use wire::ErrorCode;

use super::*;
use crate::messages::{batch_acked, batch_failed};
use crate::outage::{Inference, Outages};
use crate::wait::WaitTrail;

const SHOP: ProcId = ProcId(0);

fn ms(millis: u64) -> SimTime {
    SimTime(Nanos::from_millis(millis).0)
}

/// A producer without `linger.ms`. All times are in milliseconds.
struct Shop(Outages);

impl Shop {
    fn new() -> Shop {
        let mut outages = Outages::default();
        outages.watch_messages(SHOP, "shop");
        Shop(outages)
    }

    fn report(&mut self, at: u64, event: &ClientEvent) {
        self.0.on_producer_event(ms(at), SHOP, event, |_, _| {});
    }

    fn send(&mut self, partition: i32, at: u64) -> Arc<[SubmittedMessage]> {
        let first = self.0.detector.writers.of(SHOP).messages.next_number();
        let due = ms(at).mono();
        self.report(
            at,
            &ClientEvent::MessagesMade { topic: "orders".into(), first, count: 1, due, linger: Nanos::ZERO },
        );

        let records: Arc<[_]> = Arc::new([SubmittedMessage { number: first, at: due }]);
        let partition = TopicPartition::new("orders", partition);
        self.report(
            at,
            &ClientEvent::BatchSent { partition, node: 1, attempt: 1, crc: 0, records: records.clone() },
        );
        records
    }

    fn acked(&mut self, partition: i32, due: u64, at: u64) {
        let records = self.send(partition, due);
        self.report(at, &batch_acked(TopicPartition::new("orders", partition), ms(due).mono(), records));
    }

    fn failed(&mut self, partition: i32, due: u64, at: u64) {
        let records = self.send(partition, due);
        self.report(
            at,
            &batch_failed("orders".into(), Some(partition), ErrorCode::REQUEST_TIMED_OUT, false, records),
        );
    }

    /// Returns the start and the end of each outage in seconds, its messages, and whether it has ended.
    fn outages(&self, now: u64) -> Vec<(f64, f64, u64, bool)> {
        let reports = self.0.reports(SimTime::ZERO, ms(now));
        let longest = reports.iter().map(OutageReport::seconds).fold(0.0, f64::max);
        assert_eq!(self.0.longest(ms(now), |_, _| true), longest);
        reports.iter().map(|it| (it.from_seconds, it.to_seconds, it.messages, it.ended)).collect()
    }
}

#[test]
fn a_message_is_late_from_exactly_one_second_on() {
    let mut shop = Shop::new();
    shop.acked(0, 1_000, 2_000);
    shop.acked(0, 1_500, 2_499);
    shop.send(0, 3_000);
    assert_eq!(shop.outages(3_999), [(1.0, 2.0, 1, true)]);
    assert_eq!(shop.outages(4_000), [(1.0, 2.0, 1, true), (3.0, 4.0, 1, false)]);
}

#[test]
fn a_withdrawn_message_waits_no_further_and_counts_once_if_it_returns() {
    let waited = |until, messages| {
        let partition = TopicPartition::new("orders", 0);
        Inference::Waited(PastWait {
            partition,
            period: ms(1_000)..ms(until),
            messages,
            causes: WaitTrail::default(),
        })
    };
    let mut shop = Shop::new();
    let records = shop.send(0, 1_000);
    shop.0.on_inference(ms(3_000), SHOP, &Inference::Withdrawn(records));
    shop.0.on_inference(ms(3_000), SHOP, &waited(3_000, 1));
    assert_eq!(shop.outages(5_000), [(1.0, 3.0, 1, true)]);

    shop.0.on_inference(ms(6_000), SHOP, &waited(6_000, -1));
    shop.acked(0, 1_000, 7_000);
    assert_eq!(shop.outages(9_000), [(1.0, 7.0, 1, true)]);
}

#[test]
fn only_its_own_partition_ends_or_continues_a_failure() {
    let mut shop = Shop::new();
    shop.failed(0, 1_000, 3_000);
    shop.acked(1, 5_000, 7_000);
    assert_eq!(shop.outages(8_000), [(1.0, 3.0, 1, false), (5.0, 7.0, 1, true)]);

    shop.send(1, 8_000);
    shop.send(0, 9_000);
    assert_eq!(shop.outages(10_000), [(1.0, 10.0, 4, false)]);
}

#[test]
fn failures_within_a_second_are_one_outage_despite_acknowledgements() {
    let mut shop = Shop::new();
    for at in [1_000, 2_000, 3_500] {
        shop.failed(0, at, at);
        shop.acked(0, at + 100, at + 110);
    }
    assert_eq!(shop.outages(9_000), [(1.0, 2.0, 2, true), (3.5, 3.5, 1, true)]);
}

#[test]
fn a_wait_continues_a_failure_although_another_one_follows_before_it_is_late() {
    let mut shop = Shop::new();
    shop.failed(0, 1_000, 1_000);
    shop.acked(0, 1_100, 1_110);
    shop.send(0, 1_900);
    shop.failed(0, 2_500, 2_500);
    assert_eq!(shop.outages(4_000), [(1.0, 4.0, 3, false)]);
}

#[test]
fn an_exit_ends_the_waits_and_a_successor_recovers() {
    let mut shop = Shop::new();
    shop.send(0, 1_000);
    shop.send(0, 2_500);
    shop.0.on_producer_exit(ms(3_000), SHOP);
    assert_eq!(shop.outages(8_000), [(1.0, 3.0, 1, false)]);

    shop.acked(0, 9_000, 9_010);
    assert_eq!(shop.outages(10_000), [(1.0, 3.0, 1, true)]);
}

#[test]
fn after_the_last_step_an_outage_goes_on_but_none_begins() {
    for (end_of_steps, expected) in [(1_999, vec![]), (2_000, vec![(1.0, 9.0, 1, false)])] {
        let mut shop = Shop::new();
        shop.send(0, 1_000);
        shop.0.finish_steps(ms(end_of_steps));
        assert_eq!(shop.outages(9_000), expected);
    }
}

#[test]
fn a_failure_after_the_last_step_counts_once_an_outage_grows_over_it() {
    let mut shop = Shop::new();
    shop.failed(0, 1_000, 3_000);
    shop.0.finish_steps(ms(4_000));
    shop.failed(1, 4_000, 4_000);
    assert_eq!(shop.outages(4_000), [(1.0, 3.0, 1, false)]);

    shop.failed(0, 3_500, 5_500);
    assert_eq!(shop.outages(6_000), [(1.0, 5.5, 3, false)]);
}
