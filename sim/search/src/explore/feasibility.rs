//! Corrects generated settings with which a large cluster could not make progress.
//!
//! Settings, topics and the network are generated independently. The rules here depend on several of them, and
//! use no randomness, so other scenarios are unchanged.

use super::size::LARGE;
use scenario::{Client, ClientKind, Commit, Scenario};
use serde_json::{Value, json};
use sim::runner::recovery::bounds::{client_setting, node_setting};
use world::link::{RTO_MIN, SEGMENT_BYTES};

/// An upper bound for the size of one partition's record in an offset commit.
const COMMIT_RECORD_BYTES: u64 = 100;
/// The most partitions of a consumer that commits after every poll.
const MAX_PARTITIONS_OF_SYNCHRONOUS_COMMITS: u64 = 512;

/// Corrects the settings in `document`, which `scenario` was parsed from. Returns true if any has changed.
pub fn correct(document: &mut Value, scenario: &Scenario) -> bool {
    let segments_changed = remove_small_segments(document, scenario);
    let fetches_changed = limit_fetch_responses(document, scenario);
    let committers_changed = commit_large_assignments_automatically(document, scenario);
    let commits_changed = slow_down_commits(document, scenario);
    segments_changed || fetches_changed || committers_changed || commits_changed
}

/// Returns the number of partitions in the topics that a consumer subscribes to.
fn subscribed_partitions(scenario: &Scenario, client: &Client) -> u64 {
    let ClientKind::Consumer { topics, .. } = &client.kind else { return 0 };
    let subscribed = scenario.topics.iter().filter(|topic| topics.contains(&topic.name));
    subscribed.map(|topic| topic.partitions as u64).sum()
}

/// `commitSync` writes a record for every assigned partition. After each poll of a thousand partitions, that is many
/// millions of records in a run, which then takes minutes and gigabytes.
fn commit_large_assignments_automatically(document: &mut Value, scenario: &Scenario) -> bool {
    let mut changed = false;
    for client in &scenario.clients {
        let ClientKind::Consumer { commit: Commit::Before | Commit::After, .. } = client.kind else {
            continue;
        };
        let Some(consumer) = document["clients"].get_mut(&client.name).map(|kinds| &mut kinds["consumer"])
        else {
            continue;
        };
        if subscribed_partitions(scenario, client) > MAX_PARTITIONS_OF_SYNCHRONOUS_COMMITS {
            consumer["commit"] = json!("auto");
            consumer["config"]["enable.auto.commit"] = json!(true);
            changed = true;
        }
    }
    changed
}

/// Removes a segment size that an offset commit may exceed. A commit is one batch, and a batch that is larger
/// than a segment is refused, so every commit would fail with INVALID_COMMIT_OFFSET_SIZE.
fn remove_small_segments(document: &mut Value, scenario: &Scenario) -> bool {
    const SETTING: &str = "internal.segment.bytes";
    let partitions: u64 = scenario.topics.iter().map(|topic| topic.partitions as u64).sum();
    // The value is 0 if the setting is absent.
    if !(1..partitions * COMMIT_RECORD_BYTES).contains(&node_setting(scenario, SETTING)) {
        return false;
    }
    let config = document["cluster"]["config"].as_object_mut();
    config.and_then(|config| config.shift_remove(SETTING)).is_some()
}

/// Limits the fetch responses of followers if a full one would time out on the cluster's own network, which
/// healing does not improve. A follower that is far behind would otherwise repeat the same fetch forever.
/// Responses fill up when many partitions are behind, so small clusters keep the setting.
fn limit_fetch_responses(document: &mut Value, scenario: &Scenario) -> bool {
    const SETTING: &str = "replica.fetch.response.max.bytes";
    let replicas: i64 = scenario
        .topics
        .iter()
        .map(|topic| i64::from(topic.partitions) * i64::from(topic.replication_factor))
        .sum();
    let brokers = scenario.cluster.brokers().len() as i64;
    if brokers == 1 || replicas <= LARGE * brokers {
        return false;
    }
    let timeout_ms = node_setting(scenario, "request.timeout.ms");
    let bytes_in_time = timeout_ms as f64 / 1e3 / seconds_per_byte(scenario);
    if node_setting(scenario, SETTING) as f64 <= bytes_in_time {
        return false;
    }
    // Half, because retransmission delays vary widely.
    document["cluster"]["config"][SETTING] = json!((bytes_in_time / 2.0) as u64);
    true
}

/// Lengthens the interval of automatic commits if they alone would fill half of a link between brokers. A consumer
/// commits all its partitions each time, also when it is idle, so followers of the offsets topic would never catch up.
fn slow_down_commits(document: &mut Value, scenario: &Scenario) -> bool {
    const SETTING: &str = "auto.commit.interval.ms";
    let commit_bytes = |client: &Client| subscribed_partitions(scenario, client) * COMMIT_RECORD_BYTES;
    let committers = || scenario.clients.iter().filter(|client| commit_bytes(client) > 0);
    let bytes_per_second =
        |client: &Client| commit_bytes(client) as f64 * 1e3 / client_setting(client, SETTING).max(1) as f64;
    let factor = 2.0 * committers().map(bytes_per_second).sum::<f64>() * seconds_per_byte(scenario);
    if factor <= 1.0 || scenario.cluster.brokers().len() == 1 {
        return false;
    }
    for client in committers() {
        let interval = (client_setting(client, SETTING).max(1) as f64 * factor).ceil() as u64;
        document["clients"][&client.name]["consumer"]["config"][SETTING] = json!(interval);
    }
    true
}

/// Returns the average time that a byte adds to a long message; 0 on a network without loss or a bandwidth limit.
fn seconds_per_byte(scenario: &Scenario) -> f64 {
    let network = &scenario.cluster.network;
    let loss = network.loss.unwrap_or(0.0);
    let round_trip = network.latency.map_or(0.0, |latency| 2.0 * latency.high.0 as f64 / 1e9);
    // A segment's first loss costs a round trip, its second twice the minimum timeout, and so on with doubling.
    let timeouts = loss * loss * 2.0 * (RTO_MIN.0 as f64 / 1e9) / (1.0 - 2.0 * loss);
    let sending = network.bandwidth.map_or(0.0, |bandwidth| 1.0 / bandwidth as f64);
    sending + (loss * round_trip + timeouts) / SEGMENT_BYTES as f64
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::explore::prune_invalid::prune;

    /// Returns the corrected node settings of a cluster with one topic.
    fn corrected(cluster: Value, partitions: i32) -> Value {
        let topics = json!([{ "name": "a", "partitions": partitions, "replication_factor": 3 }]);
        let file =
            json!({ "title": "Test", "cluster": cluster, "topics": topics, "steps": [{ "wait": "1s" }] });
        let (mut document, scenario) = prune(file.clone()).unwrap();
        assert_eq!(document, file);
        let changed = correct(&mut document, &scenario);
        assert_eq!(changed, document != file);
        document["cluster"]["config"].clone()
    }

    #[test]
    fn a_segment_holds_a_commit_of_all_partitions() {
        let cluster =
            json!({ "brokers": 3, "controllers": 1, "config": { "internal.segment.bytes": 66_116 } });
        assert_eq!(corrected(cluster.clone(), 2_142), json!({}));
        assert_eq!(corrected(cluster.clone(), 600), cluster["config"]);
    }

    #[test]
    fn automatic_commits_leave_half_of_a_link_free() {
        let interval = |partitions: i32| {
            let config = json!({ "auto.commit.interval.ms": 500 });
            let (mut document, scenario) = prune(json!({
                "title": "Test",
                "cluster": { "brokers": 2, "network": { "bandwidth": "1000KiB/s" } },
                "topics": [{ "name": "a", "partitions": partitions, "replication_factor": 1 }],
                "clients": { "c": { "consumer": { "topics": ["a"], "group": "g", "config": config } } },
                "steps": [{ "wait": "1s" }],
            }))
            .unwrap();
            correct(&mut document, &scenario);
            document["clients"]["c"]["consumer"]["config"]["auto.commit.interval.ms"].as_u64()
        };
        assert_eq!(interval(2_500), Some(500));
        assert_eq!(interval(5_000), Some(977));
    }

    #[test]
    fn a_consumer_of_many_partitions_does_not_commit_after_every_poll() {
        let commit = |partitions: i32| {
            let consumer = json!({ "topics": ["a"], "group": "g", "commit": "after", "config": { "enable.auto.commit": false } });
            let (mut document, scenario) = prune(json!({
                "title": "Test",
                "cluster": { "brokers": 1 },
                "topics": [{ "name": "a", "partitions": partitions, "replication_factor": 1 }],
                "clients": { "c": { "consumer": consumer } },
                "steps": [{ "wait": "1s" }],
            }))
            .unwrap();
            correct(&mut document, &scenario);
            prune(document).unwrap().0["clients"]["c"]["consumer"]["commit"].clone()
        };
        assert_eq!([commit(512), commit(513)], ["after", "auto"]);
    }

    #[test]
    fn a_full_fetch_response_arrives_before_its_timeout() {
        let limit = |loss: f64, partitions: i32| {
            let network = json!({ "latency": "100us..277us", "bandwidth": "10595KiB/s", "loss": loss });
            let config = json!({ "request.timeout.ms": 3_750 });
            let cluster = json!({ "brokers": 3, "controllers": 1, "config": config, "network": network });
            corrected(cluster, partitions)["replica.fetch.response.max.bytes"].as_u64()
        };
        assert_eq!(limit(0.05, 444).map(|bytes| bytes / 100_000), Some(21));
        assert_eq!(limit(0.01, 444), None);
        assert_eq!(limit(0.05, 6), None);
    }
}
