//! Tests that an idempotent producer writes each record once and in order, whatever happens to its requests.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use wire::ApiKey;
use wire::error::ErrorCode;
use wire::sans_io::Nanos;

use super::{numbers, process, produce_script, spec};
use crate::Process;
use crate::event::{ClientEvent, FailureOutcome};
use crate::random::below;
use crate::testing::{FakeCluster, RequestAction, SeenRequest, ms, rng, settings};
use crate::workload::{ProducerSpec, Rate};

/// Creates a producer of `count` messages at 1,000/s, one per batch, so that several requests are in flight.
fn many(count: u64, config: &[(&str, &str)]) -> Process {
    let mut all = vec![("batch.size", "1"), ("linger.ms", "0")];
    all.extend_from_slice(config);
    let rate = Rate { messages: 1000, per: Nanos::from_secs(1) };
    process(ProducerSpec { rate, count: Some(count), config: settings(&all), ..spec(&[]) })
}

/// Returns the ids and epochs that the producer has had.
fn identities(fake: &FakeCluster) -> Vec<(i64, i16)> {
    let identity = |event: &ClientEvent| match event {
        ClientEvent::ProducerIdentity { producer_id, producer_epoch } => {
            Some((*producer_id, *producer_epoch))
        }
        _ => None,
    };
    fake.events.iter().filter_map(|(_, event)| identity(event)).collect()
}

/// Asserts that every message was acknowledged and is in the log once, in order, at the acknowledged offset.
fn assert_all_once(fake: &FakeCluster, count: u64) {
    assert_eq!(numbers(&fake.partitions[0].values()), (0..count).collect::<Vec<_>>());
    assert_eq!(fake.failed(), vec![]);
    let mut acked = fake.acked();
    acked.sort_unstable();
    assert_eq!(acked, (0..count).map(|n| (n, n as i64, 0)).collect::<Vec<_>>());
}

#[test]
fn lost_response_causes_no_duplicate() {
    let mut fake = FakeCluster::new(1, 1);
    fake.rule = produce_script(&[
        RequestAction::ApplyAndDisconnect,
        RequestAction::Respond,
        RequestAction::ApplyAndDisconnect,
        RequestAction::ApplyAndDisconnect,
    ]);
    let mut shop = process(ProducerSpec { count: Some(20), ..spec(&[]) });
    fake.start(&mut shop);
    fake.run(&mut shop, ms(5000));
    assert_all_once(&fake, 20);
    assert_eq!(identities(&fake), [(1000, 0)]);
}

#[test]
fn nothing_is_sent_before_a_producer_id_is_assigned() {
    let mut fake = FakeCluster::new(1, 1);
    let mut asked = 0;
    fake.rule = Box::new(move |seen: &SeenRequest| {
        asked += u32::from(seen.key == ApiKey::InitProducerId);
        match seen.key {
            ApiKey::InitProducerId if asked == 1 => {
                RequestAction::Reject(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS)
            }
            ApiKey::InitProducerId if asked == 2 => RequestAction::Disconnect,
            _ => RequestAction::Respond,
        }
    });
    let mut shop = process(spec(&[]));
    fake.start(&mut shop);
    fake.run(&mut shop, ms(2000));
    let at = |key| fake.seen.iter().filter(|seen| seen.key == key).map(|seen| seen.at).collect::<Vec<_>>();
    let (init, produce) = (at(ApiKey::InitProducerId), at(ApiKey::Produce));
    assert_eq!(init.len(), 3);
    assert!(init[1].since(init[0]) >= Nanos::from_millis(100), "retry.backoff.ms");
    assert!(produce[0] > init[2]);
    assert_all_once(&fake, 10);
}

#[test]
fn rejected_batch_blocks_later_ones_and_order_is_kept() {
    let mut fake = FakeCluster::new(1, 1);
    const REJECT: RequestAction = RequestAction::Reject(ErrorCode::NOT_ENOUGH_REPLICAS);
    fake.rule = produce_script(&[
        RequestAction::Respond,
        RequestAction::Respond,
        REJECT,
        RequestAction::Respond,
        RequestAction::Respond,
        REJECT,
        REJECT,
    ]);
    let mut shop = many(50, &[]);
    fake.start(&mut shop);
    fake.run(&mut shop, ms(5000));
    assert_all_once(&fake, 50);
    assert_eq!(
        identities(&fake),
        [(1000, 0)],
        "batches after a sequence gap are retried without a new epoch"
    );
    let refused = |(_, event): &&(_, ClientEvent)| {
        matches!(event, ClientEvent::BatchRetried { error: ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER, .. })
    };
    assert!(
        fake.events.iter().filter(refused).count() > 0,
        "later batches were in flight behind the rejected one"
    );
}

#[test]
fn first_batch_of_an_epoch_is_sent_alone() {
    let mut fake = FakeCluster::new(1, 1);
    fake.rule = produce_script(&[RequestAction::Reject(ErrorCode::NOT_ENOUGH_REPLICAS)]);
    let mut shop = many(50, &[]);
    fake.start(&mut shop);
    fake.run(&mut shop, ms(5000));
    assert_all_once(&fake, 50);
}

#[test]
fn log_truncation_bumps_the_epoch_and_renumbers() {
    let mut fake = FakeCluster::new(2, 1);
    let mut shop = many(300, &[]);
    fake.start(&mut shop);
    fake.run(&mut shop, ms(250));
    // An unclean election.
    let kept = fake.partitions[0].end() - 20;
    assert!(kept > 50);
    fake.partitions[0].truncate(kept);
    fake.partitions[0].elect(2);
    fake.run(&mut shop, ms(5000));
    assert_eq!(identities(&fake), [(1000, 0), (1000, 1)]);
    assert_eq!(fake.failed(), vec![]);
    assert_eq!(fake.acked().len(), 300);
    let values = numbers(&fake.partitions[0].values());
    let lost: Vec<u64> = (0..300).filter(|n| !values.contains(n)).collect();
    assert_eq!(lost, (kept as u64..kept as u64 + 20).collect::<Vec<_>>());
    assert!(values.is_sorted_by(|a, b| a < b), "no duplicates and no reordering: {values:?}");
}

#[test]
fn epoch_exhaustion_requests_a_new_producer_id() {
    let mut fake = FakeCluster::new(2, 1);
    fake.first_producer_epoch = i16::MAX;
    let mut shop = many(300, &[]);
    fake.start(&mut shop);
    fake.run(&mut shop, ms(250));
    fake.first_producer_epoch = 0;
    let kept = fake.partitions[0].end() - 20;
    fake.partitions[0].truncate(kept);
    fake.partitions[0].elect(2);
    fake.run(&mut shop, ms(5000));
    assert_eq!(identities(&fake), [(1000, i16::MAX), (1001, 0)]);
    assert_eq!(fake.acked().len(), 300);
    let values = numbers(&fake.partitions[0].values());
    assert!(values.len() == 280 && values.is_sorted_by(|a, b| a < b), "{values:?}");
}

#[test]
fn sequence_gap_after_failed_batch_bumps_the_epoch() {
    // Batch 2 fails permanently; the later ones are out of order under their old sequence numbers.
    let mut fake = FakeCluster::new(1, 1);
    fake.rule = produce_script(&[
        RequestAction::Respond,
        RequestAction::Respond,
        RequestAction::Reject(ErrorCode::INVALID_RECORD),
    ]);
    let mut shop = many(50, &[]);
    fake.start(&mut shop);
    fake.run(&mut shop, ms(5000));
    let failed: Vec<_> =
        fake.failed().into_iter().map(|(n, outcome, error, _)| (n, outcome, error)).collect();
    assert_eq!(failed, [(2, FailureOutcome::Failed, ErrorCode::INVALID_RECORD)]);
    let wanted: Vec<u64> = (0..50).filter(|n| *n != 2).collect();
    assert_eq!(numbers(&fake.partitions[0].values()), wanted);
    assert_eq!(identities(&fake), [(1000, 0), (1000, 1)]);
}

#[test]
fn failed_batch_without_successor_bumps_the_epoch() {
    // No later response reveals that the first batch is in the log.
    let mut fake = FakeCluster::new(1, 1);
    const TOO_FEW: RequestAction = RequestAction::ApplyWithError(ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND);
    fake.rule = produce_script(&[TOO_FEW, TOO_FEW]);
    let mut shop = many(50, &[("retries", "1")]);
    fake.start(&mut shop);
    fake.run(&mut shop, ms(5000));
    assert_eq!(identities(&fake), [(1000, 0), (1000, 1)]);
    assert_eq!(numbers(&fake.partitions[0].values()), (0..50).collect::<Vec<_>>());
    let failed: Vec<_> = fake.failed().into_iter().map(|(n, outcome, ..)| (n, outcome)).collect();
    assert_eq!(failed, [(0, FailureOutcome::Indefinite)]);
}

#[test]
fn expired_but_appended_batch_keeps_the_epoch() {
    // The batch expires without a response, but the next one is accepted, so there is no gap.
    let mut fake = FakeCluster::new(1, 1);
    fake.rule = produce_script(&[
        RequestAction::Respond,
        RequestAction::ApplyWithError(ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND),
        RequestAction::Respond,
        RequestAction::Respond,
    ]);
    let mut shop = many(50, &[("retries", "1")]);
    fake.start(&mut shop);
    fake.run(&mut shop, ms(5000));
    assert_eq!(identities(&fake), [(1000, 0)]);
    assert_eq!(numbers(&fake.partitions[0].values()), (0..50).collect::<Vec<_>>());
    assert_eq!(fake.acked().len() + fake.failed().len(), 50);
}

#[test]
fn duplicate_sequence_number_is_acknowledged_without_an_offset() {
    let mut fake = FakeCluster::new(1, 1);
    fake.rule = produce_script(&[RequestAction::ApplyWithError(ErrorCode::DUPLICATE_SEQUENCE_NUMBER)]);
    let mut shop = process(ProducerSpec { count: Some(2), ..spec(&[]) });
    fake.start(&mut shop);
    fake.run(&mut shop, ms(2000));
    assert_eq!(fake.acked(), [(0, -1, 0), (1, -1, 0)]);
}

/// As `TransactionManager.canRetry`, which repeats the batch until a response tells where the log starts.
#[test]
fn unknown_producer_id_bumps_the_epoch_only_with_a_log_start_offset() {
    for (reports_log_start, expected) in [(true, &[(1000, 0), (1000, 1)][..]), (false, &[(1000, 0)])] {
        let mut fake = FakeCluster::new(1, 1);
        fake.reports_log_start = reports_log_start;
        fake.rule =
            produce_script(&[RequestAction::Respond, RequestAction::Reject(ErrorCode::UNKNOWN_PRODUCER_ID)]);
        let mut shop = process(ProducerSpec { count: Some(5), ..spec(&[]) });
        fake.start(&mut shop);
        fake.run(&mut shop, ms(2000));
        assert_eq!(identities(&fake), expected);
        assert_all_once(&fake, 5);
    }
}

#[test]
fn idempotent_write_authorization_failure_is_fatal() {
    let mut fake = FakeCluster::new(1, 1);
    fake.rule = Box::new(|seen: &SeenRequest| match seen.key {
        ApiKey::Produce => RequestAction::Reject(ErrorCode::CLUSTER_AUTHORIZATION_FAILED),
        _ => RequestAction::Respond,
    });
    let mut shop = process(spec(&[]));
    fake.start(&mut shop);
    fake.run(&mut shop, ms(3000));
    let failed = fake.failed();
    assert_eq!(failed.iter().map(|failed| failed.0).collect::<Vec<_>>(), (0..10).collect::<Vec<_>>());
    let (_, outcome, error, text) = &failed[9];
    assert_eq!((*outcome, *error), (FailureOutcome::Failed, ErrorCode::UNKNOWN_SERVER_ERROR));
    assert_eq!(text, "Cannot execute transactional method because we are in an error state");
    assert_eq!(fake.partitions[0].end(), 0);
    fake.stop(&mut shop);
    assert_eq!(fake.exit, Some(0));
}

#[test]
fn denied_producer_id_fails_the_messages_and_is_requested_again() {
    let mut fake = FakeCluster::new(1, 1);
    fake.rule = Box::new(|seen: &SeenRequest| match seen.key {
        ApiKey::InitProducerId => RequestAction::Reject(ErrorCode::CLUSTER_AUTHORIZATION_FAILED),
        _ => RequestAction::Respond,
    });
    let mut shop = process(spec(&[]));
    fake.start(&mut shop);
    fake.run(&mut shop, ms(3000));
    let errors: Vec<_> = fake.failed().iter().map(|failed| failed.2).collect();
    assert_eq!(errors, [ErrorCode::CLUSTER_AUTHORIZATION_FAILED; 10]);
    assert!(fake.count(ApiKey::InitProducerId) > 1 && fake.count(ApiKey::Produce) == 0);
}

#[test]
fn broker_without_init_producer_id_is_unsupported() {
    let mut fake = FakeCluster::new(1, 1);
    fake.versions.insert(ApiKey::InitProducerId, (90, 91));
    let mut shop = process(spec(&[]));
    fake.start(&mut shop);
    fake.run(&mut shop, ms(1000));
    assert_eq!(fake.failed().len(), 10);
    assert_eq!(fake.count(ApiKey::Produce), 0);
}

#[test]
fn acks_1_disables_idempotence() {
    let mut fake = FakeCluster::new(1, 1);
    let mut shop = process(spec(&[("acks", "1")]));
    fake.start(&mut shop);
    fake.run(&mut shop, ms(1000));
    assert_eq!(fake.count(ApiKey::InitProducerId), 0);
    assert_eq!(fake.acked().len(), 10);
}

/// Returns a rule that occasionally injects any of the possible request faults.
fn random_faults(seed: u64) -> Box<dyn FnMut(&SeenRequest) -> RequestAction> {
    let mut rng = rng(seed);
    Box::new(move |seen: &SeenRequest| {
        if seen.key != ApiKey::Produce || below(&mut rng, 12) > 0 {
            return RequestAction::Respond;
        }
        match below(&mut rng, 5) {
            0 => RequestAction::Reject(ErrorCode::NOT_ENOUGH_REPLICAS),
            1 => RequestAction::Reject(ErrorCode::INVALID_RECORD),
            2 => RequestAction::ApplyWithError(ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND),
            3 => RequestAction::ApplyAndDisconnect,
            _ => RequestAction::Disconnect,
        }
    })
}

#[test]
fn random_faults_cause_no_duplicates_or_reordering() {
    check_under_random_faults(("batch.size", "1"), ("linger.ms", "0"), usize::MAX);
}

#[test]
fn random_faults_with_split_batches_cause_no_duplicates_or_reordering() {
    check_under_random_faults(("batch.size", "1000"), ("linger.ms", "50"), 300);
}

#[test]
fn appended_batch_that_is_later_split_is_not_duplicated() {
    let mut fake = FakeCluster::new(1, 1);
    fake.rule = produce_script(&[RequestAction::Respond, RequestAction::ApplyAndDisconnect]);
    let rate = Rate { messages: 200, per: Nanos::from_secs(1) };
    let config = [("linger.ms", "50"), ("retry.backoff.ms", "500")];
    let mut shop = process(ProducerSpec { rate, count: Some(200), ..spec(&config) });
    fake.start(&mut shop);
    fake.run(&mut shop, ms(300));
    assert_eq!(fake.partitions[0].log.len(), 2, "the second batch is in the log, and waits for its retry");
    let written = fake.partitions[0].end() as u64;
    fake.partitions[0].max_message_bytes = fake.partitions[0].log[1].len() - 1;
    let unanswered: Vec<_> =
        (fake.acked().len() as u64..written).map(|n| (n, FailureOutcome::Indefinite)).collect();
    fake.run(&mut shop, ms(20_000));
    assert_eq!(numbers(&fake.partitions[0].values()), (0..200).collect::<Vec<_>>());
    let failed: Vec<_> = fake.failed().into_iter().map(|(n, outcome, ..)| (n, outcome)).collect();
    assert_eq!(failed, unanswered);
}

fn check_under_random_faults(size: (&str, &str), linger: (&str, &str), largest: usize) {
    const COUNT: usize = 600;
    for seed in 0..60 {
        let mut fake = FakeCluster::new(3, 2);
        fake.partitions.iter_mut().for_each(|partition| partition.max_message_bytes = largest);
        let mut rng = rng(1000 + seed);
        fake.rule = random_faults(seed);
        let config = [
            size,
            linger,
            ("delivery.timeout.ms", "4000"),
            ("request.timeout.ms", "1000"),
            ("retry.backoff.ms", "20"),
        ];
        let rate = Rate { messages: 200, per: Nanos::from_secs(1) };
        let count = Some(COUNT as u64);
        let mut shop = process(ProducerSpec { rate, count, keys: 8, partition: None, ..spec(&config) });
        fake.start(&mut shop);
        for turn in 1..12 {
            fake.run(&mut shop, ms(turn * 300));
            let (partition, broker) = (below(&mut rng, 2) as usize, 1 + below(&mut rng, 3) as i32);
            match below(&mut rng, 4) {
                0 => fake.partitions[partition].elect(broker),
                1 => fake.unresponsive = vec![broker],
                _ => fake.unresponsive.clear(),
            }
        }
        fake.unresponsive.clear();
        fake.rule = Box::new(|_| RequestAction::Respond);
        fake.run(&mut shop, ms(60_000));
        let (acked, failed) = (fake.acked(), fake.failed());
        assert_eq!(acked.len() + failed.len(), COUNT, "seed {seed}");
        assert!(acked.len() > COUNT / 10, "seed {seed}: {}", acked.len());
        let logs: [Vec<u64>; 2] = [0, 1].map(|p: usize| numbers(&fake.partitions[p].values()));
        for values in &logs {
            assert!(values.is_sorted_by(|a, b| a < b), "seed {seed}: duplicated or reordered: {values:?}");
        }
        for (number, offset, partition) in acked {
            assert!(offset < 0 || logs[partition as usize][offset as usize] == number, "seed {seed}");
        }
        for (number, outcome, error, _) in failed {
            let there = logs.iter().any(|values| values.binary_search(&number).is_ok());
            assert!(
                !there || outcome == FailureOutcome::Indefinite,
                "seed {seed}: {number} failed with {error}"
            );
            // A partition sees the epochs in order, so none is fenced by its own successor.
            assert_ne!(error, ErrorCode::INVALID_PRODUCER_EPOCH, "seed {seed}: {number}");
        }
    }
}

#[test]
fn batches_do_not_expire_while_the_producer_waits_for_its_id() {
    let mut fake = FakeCluster::new(1, 1);
    fake.rule = Box::new(|seen: &SeenRequest| match seen.key {
        ApiKey::InitProducerId if seen.at < ms(10_000) => {
            RequestAction::Reject(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS)
        }
        _ => RequestAction::Respond,
    });
    let mut shop = many(3, &[("request.timeout.ms", "1000"), ("delivery.timeout.ms", "2000")]);
    fake.start(&mut shop);
    fake.run(&mut shop, ms(9_900));
    assert_eq!(fake.failed(), vec![]);

    // As in Java, the sender drains the first batch before it looks for expired ones.
    fake.run(&mut shop, ms(11_000));
    let outcomes: Vec<_> = fake.failed().iter().map(|failed| (failed.0, failed.1)).collect();
    assert_eq!(
        outcomes,
        [(0, FailureOutcome::Indefinite), (1, FailureOutcome::Failed), (2, FailureOutcome::Failed)]
    );
    assert_eq!(numbers(&fake.partitions[0].values()), [0]);
}
