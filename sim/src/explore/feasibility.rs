//! Corrects generated node settings with which a large cluster could not make progress.
//!
//! Settings, topics and the network are generated independently. The rules here depend on several of them, and
//! use no randomness, so other scenarios are unchanged.

use serde_json::Value;

use super::bounds::node_setting;
use crate::scenario::Scenario;

/// An upper bound for the size of one partition's record in an offset commit.
const COMMIT_RECORD_BYTES: u64 = 100;

/// Corrects the settings in `document`, which `scenario` was parsed from. Returns true if any has changed.
pub fn correct(document: &mut Value, scenario: &Scenario) -> bool {
    remove_small_segments(document, scenario)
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

#[cfg(test)]
mod tests {
    use serde_json::json;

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
}
