//! Splits the declared topics into admin requests that Kafka's controller accepts.
//!
//! The controller writes the records of one CreateTopics or CreatePartitions request as one batch of the metadata log.
//! It rejects a request of more than 10,000 records (`QuorumController.MAX_RECORDS_PER_USER_OP`) or 8 MiB
//! (`KafkaRaftClient.MAX_BATCH_SIZE_BYTES`). An operator therefore creates many topics in several requests, and
//! creates a very large topic with fewer partitions and then adds the others.

use std::ops::Range;

use crate::Topic;

/// Maximum number of records that the controller writes for one request.
pub(crate) const MAX_RECORDS: usize = 10_000;
/// Maximum size of a metadata log batch, without its header.
const MAX_BYTES: usize = (8 << 20) - 61;
/// An upper bound of a record's size without its names, values and replicas.
const RECORD_BYTES: usize = 64;
/// A replica in a PartitionRecord: its id among the replicas and in the ISR, and its log directory.
const REPLICA_BYTES: usize = 4 + 4 + 16;

/// One admin request.
#[derive(Clone, Debug, PartialEq)]
pub enum TopicRequest {
    /// CreateTopics. A topic that is too large for one request has only its first partitions here.
    CreateTopics(Vec<Topic>),
    /// CreatePartitions for one topic.
    CreatePartitions {
        topic: String,
        /// The number of partitions after the request.
        count: i32,
        /// The replicas of the new partitions, if the scenario assigns them.
        assignment: Option<Vec<Vec<i32>>>,
    },
}

/// Returns the requests that create `topics`. Each must be sent only after the response to the previous one.
pub fn topic_requests(topics: &[Topic]) -> Vec<TopicRequest> {
    let mut requests = Vec::new();
    let mut used = BatchSize::default();
    for topic in topics {
        let total = topic.partitions as usize;
        let header = BatchSize::of_header(topic);
        let first = total.min(header.room_for_partitions(topic).max(1));
        let assignment = |range: Range<usize>| topic.assignment.as_ref().map(|all| all[range].to_vec());
        let created = Topic { partitions: first as i32, assignment: assignment(0..first), ..topic.clone() };
        let size = header.plus(BatchSize::of_partitions(topic, first));
        match requests.last_mut() {
            Some(TopicRequest::CreateTopics(batch)) if used.plus(size).fits() => {
                batch.push(created);
                used = used.plus(size);
            }
            _ => {
                requests.push(TopicRequest::CreateTopics(vec![created]));
                used = size;
            }
        }
        let step = BatchSize::default().room_for_partitions(topic);
        for from in (first..total).step_by(step) {
            let to = total.min(from + step);
            let (topic, assignment) = (topic.name.clone(), assignment(from..to));
            requests.push(TopicRequest::CreatePartitions { topic, count: to as i32, assignment });
        }
    }
    requests
}

/// The records of a batch, and an upper bound of its size.
#[derive(Clone, Copy, Default)]
struct BatchSize {
    records: usize,
    bytes: usize,
}

impl BatchSize {
    /// The TopicRecord, a ConfigRecord for each setting, and the ClearElrRecord that `min.insync.replicas` causes.
    fn of_header(topic: &Topic) -> BatchSize {
        let records = 1 + topic.config.len() + usize::from(topic.config.contains_key("min.insync.replicas"));
        let settings: usize = topic.config.iter().map(|(name, value)| name.len() + value.len()).sum();
        BatchSize { records, bytes: records * (RECORD_BYTES + topic.name.len()) + settings }
    }

    fn of_partitions(topic: &Topic, count: usize) -> BatchSize {
        BatchSize {
            records: count,
            bytes: count * (RECORD_BYTES + REPLICA_BYTES * topic.replication_factor as usize),
        }
    }

    fn plus(self, other: BatchSize) -> BatchSize {
        BatchSize { records: self.records + other.records, bytes: self.bytes + other.bytes }
    }

    fn fits(self) -> bool {
        self.records <= MAX_RECORDS && self.bytes <= MAX_BYTES
    }

    fn room_for_partitions(self, topic: &Topic) -> usize {
        let by_bytes = MAX_BYTES.saturating_sub(self.bytes) / BatchSize::of_partitions(topic, 1).bytes;
        by_bytes.min(MAX_RECORDS.saturating_sub(self.records))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn topic(name: &str, partitions: i32) -> Topic {
        Topic { name: name.into(), partitions, replication_factor: 1, assignment: None, config: [].into() }
    }

    /// Formats the requests: `a:3 b:2` creates two topics, and `a+5` raises the partition count of one.
    fn plan(topics: &[Topic]) -> Vec<String> {
        let text = |request| match request {
            TopicRequest::CreateTopics(topics) => {
                topics.iter().map(|t| format!("{}:{}", t.name, t.partitions)).collect::<Vec<_>>().join(" ")
            }
            TopicRequest::CreatePartitions { topic, count, .. } => format!("{topic}+{count}"),
        };
        topic_requests(topics).into_iter().map(text).collect()
    }

    #[test]
    fn topics_share_a_request_up_to_ten_thousand_records() {
        assert_eq!(plan(&[]), [""; 0]);
        assert_eq!(plan(&[topic("a", 4999), topic("b", 4999)]), ["a:4999 b:4999"]);
        assert_eq!(plan(&[topic("a", 4999), topic("b", 5000), topic("c", 1)]), ["a:4999", "b:5000 c:1"]);
    }

    #[test]
    fn a_large_topic_is_created_and_then_extended() {
        assert_eq!(plan(&[topic("a", 9999)]), ["a:9999"]);
        assert_eq!(plan(&[topic("a", 10_000)]), ["a:9999", "a+10000"]);
        assert_eq!(plan(&[topic("a", 20_000), topic("b", 1)]), ["a:9999", "a+19999", "a+20000", "b:1"]);
    }

    #[test]
    fn settings_are_records_too() {
        let config = [("min.insync.replicas", "1"), ("retention.ms", "1")];
        let config = config.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        assert_eq!(plan(&[Topic { config, ..topic("a", 9997) }]), ["a:9996", "a+9997"]);
    }

    #[test]
    fn many_replicas_reach_the_byte_limit_first() {
        assert_eq!(plan(&[Topic { replication_factor: 50, ..topic("a", 9000) }]), ["a:6636", "a+9000"]);
    }

    #[test]
    fn an_assignment_is_split_with_its_partitions() {
        let assignment: Vec<Vec<i32>> = (0..10_001).map(|partition| vec![partition]).collect();
        let requests =
            topic_requests(&[Topic { assignment: Some(assignment.clone()), ..topic("a", 10_001) }]);
        let [TopicRequest::CreateTopics(first), TopicRequest::CreatePartitions { assignment: rest, .. }] =
            &requests[..]
        else {
            panic!("expected two requests, found {}", requests.len());
        };
        assert_eq!([first[0].assignment.clone().unwrap(), rest.clone().unwrap()].concat(), assignment);
    }
}
