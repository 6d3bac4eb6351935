//! Compares `kafka-topics --describe` in `kill-broker-1`, field by field, with the output of Apache Kafka
//! 4.3.1: before the kill, after the failover, and after the broker's return. Only the topic id is masked,
//! since the lab determines the assignment, leaders and ISR.

use std::path::Path;

use sim::runner::{self, Setup};

const HEADER: &str = "Topic: purchases\tTopicId: ID\tPartitionCount: 3\tReplicationFactor: 3\tConfigs: min.insync.replicas=2\n";

/// The initial ISR is in assignment order.
const BEFORE: &str = "\
\tTopic: purchases\tPartition: 0\tLeader: 1\tReplicas: 1,2,3\tIsr: 1,2,3\tElr: \tLastKnownElr: \n\
\tTopic: purchases\tPartition: 1\tLeader: 2\tReplicas: 2,3,1\tIsr: 2,3,1\tElr: \tLastKnownElr: \n\
\tTopic: purchases\tPartition: 2\tLeader: 3\tReplicas: 3,1,2\tIsr: 3,1,2\tElr: \tLastKnownElr: \n";

/// broker-1 is removed, and the others keep their order.
const AFTER: &str = "\
\tTopic: purchases\tPartition: 0\tLeader: 2\tReplicas: 1,2,3\tIsr: 2,3\tElr: \tLastKnownElr: \n\
\tTopic: purchases\tPartition: 1\tLeader: 2\tReplicas: 2,3,1\tIsr: 2,3\tElr: \tLastKnownElr: \n\
\tTopic: purchases\tPartition: 2\tLeader: 3\tReplicas: 3,1,2\tIsr: 3,2\tElr: \tLastKnownElr: \n";

/// An ISR that a leader has requested is sorted. Leadership does not move back immediately.
const RETURNED: &str = "\
\tTopic: purchases\tPartition: 0\tLeader: 2\tReplicas: 1,2,3\tIsr: 1,2,3\tElr: \tLastKnownElr: \n\
\tTopic: purchases\tPartition: 1\tLeader: 2\tReplicas: 2,3,1\tIsr: 1,2,3\tElr: \tLastKnownElr: \n\
\tTopic: purchases\tPartition: 2\tLeader: 3\tReplicas: 3,1,2\tIsr: 1,2,3\tElr: \tLastKnownElr: \n";

/// Masks the topic id if it is valid: 22 characters of Kafka's base64 alphabet.
fn masked(text: &str) -> (String, String) {
    let (before, rest) = text.split_once("TopicId: ").unwrap_or_else(|| panic!("no topic id in\n{text}"));
    let (id, after) = rest.split_once('\t').unwrap_or_else(|| panic!("no tab after the id in\n{text}"));
    let is_id = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-';
    assert!(id.len() == 22 && id.chars().all(is_id), "{id:?} is not a topic id");
    (id.to_owned(), format!("{before}TopicId: ID\t{after}"))
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn describe_output_matches_kafka() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios/labs/kill-broker-1.json");
    let scenario = scenario::load(&path).unwrap_or_else(|e| panic!("{e}")).variant(None).unwrap();
    for seed in [1, 7] {
        let options = Setup::of_seed(seed);
        let report = runner::run(&scenario, &options).unwrap().report;
        let outputs: Vec<_> = report.steps.iter().filter_map(|step| step.output.as_ref()).collect();
        assert_eq!(outputs.len(), 3, "seed {seed}: three commands");
        let mut ids = Vec::new();
        for (when, output, partitions) in [
            ("before the kill", outputs[0], BEFORE),
            ("after the failover", outputs[1], AFTER),
            ("after the return", outputs[2], RETURNED),
        ] {
            let (id, ours) = masked(&output.stdout);
            let kafkas = format!("{HEADER}{partitions}");
            for (our, kafka) in ours.lines().zip(kafkas.lines()) {
                assert_eq!(our, kafka, "seed {seed}, {when}");
            }
            assert_eq!(ours, kafkas, "seed {seed}, {when}");
            assert_eq!((output.exit, output.stderr.as_str()), (Some(0), ""), "seed {seed}, {when}");
            ids.push(id);
        }
        assert!(ids.iter().all(|id| *id == ids[0]), "seed {seed}: {ids:?}");
    }
}
