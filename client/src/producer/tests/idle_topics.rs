//! Tests of `metadata.max.idle.ms`.

use super::*;

const CONFIG: [(&str, &str); 3] =
    [("metadata.max.idle.ms", "5000"), ("metadata.max.age.ms", "1000"), ("max.block.ms", "2000")];

/// Starts a producer of two messages, and runs it until just before the second one.
fn before_second_message(pause_ms: u64, config: &[(&str, &str)]) -> (FakeCluster, Process) {
    let mut fake = FakeCluster::new(1, 1);
    let rate = Rate { messages: 1, per: Nanos::from_millis(pause_ms) };
    let mut shop = process(ProducerSpec { rate, count: Some(2), ..spec(config) });
    fake.start(&mut shop);
    fake.run(&mut shop, ms(pause_ms - 1));
    assert_eq!(fake.acked().len(), 1);
    (fake, shop)
}

#[test]
fn send_blocks_only_after_a_refresh_has_found_the_topic_idle() {
    let blocked = "Topic t not present in metadata after 2000 ms.";
    for (pause_ms, max_age, blocks) in
        [(8_000, "1000", true), (4_000, "1000", false), (8_000, "60000", false)]
    {
        let config = [CONFIG[0], ("metadata.max.age.ms", max_age), CONFIG[2]];
        let (mut fake, mut shop) = before_second_message(pause_ms, &config);
        fake.unresponsive.push(1);
        fake.run(&mut shop, ms(pause_ms + 3_000));
        let has_blocked = fake.failed().iter().any(|failed| failed.3 == blocked);
        assert_eq!(has_blocked, blocks, "a pause of {pause_ms} ms, refreshes every {max_age} ms");
    }
}

#[test]
fn forgotten_topic_is_requested_at_once_by_the_next_send() {
    let (mut fake, mut shop) = before_second_message(8_500, &CONFIG);
    let requests = fake.count(ApiKey::Metadata);
    fake.run(&mut shop, ms(8_520));
    assert_eq!(fake.count(ApiKey::Metadata), requests + 1);
    assert_eq!(fake.acked().len(), 2);
}

#[test]
fn queued_batch_brings_its_forgotten_topic_back() {
    let mut fake = FakeCluster::new(1, 1);
    fake.rule = Box::new(|seen| match seen.key {
        ApiKey::Produce if seen.at < ms(20_000) => RequestAction::Reject(ErrorCode::NOT_ENOUGH_REPLICAS),
        _ => RequestAction::Respond,
    });
    let mut shop = process(ProducerSpec { count: Some(1), ..spec(&CONFIG) });
    fake.start(&mut shop);
    fake.run(&mut shop, ms(22_000));
    assert_eq!(fake.acked(), vec![(0, 0, 0)]);
}
