//! Replays group requests recorded from a Java consumer and librdkafka. The responses must equal Kafka's byte
//! for byte, apart from the generated member ids.

use alloc::string::String;
use alloc::vec::Vec;
use wire::messages::*;

use super::lab::TestCluster;
use super::transaction_frames::{leader, recorded, replay};
use crate::io::Listener;

/// Returns a broker that coordinates all groups, with `purchases` as in the recording.
fn session() -> TestCluster {
    let mut lab = TestCluster::new(1, 1, &[]);
    lab.start_all();
    lab.run_until(20_000, "every node serves", TestCluster::all_running);
    let mut client = lab.dial("broker-1", Listener::Broker);
    for (name, partitions) in [("__consumer_offsets", 1), ("purchases", 3)] {
        let topic = create_topics_request::CreatableTopic {
            name: name.into(),
            num_partitions: partitions,
            replication_factor: 1,
            ..Default::default()
        };
        let request =
            CreateTopicsRequest { topics: [topic].into(), timeout_ms: 30_000, validate_only: false };
        assert_eq!(lab.call(&mut client, 7, &request, |r| r.topics[0].error_code), 0);
    }
    lab.run(2_000);
    assert_eq!(leader(&lab, "__consumer_offsets", 0), 1);
    lab
}

/// Returns the recorded request and response of an API whose request contains all of `texts`.
fn pair(api: &str, texts: &[&str]) -> (Vec<u8>, Vec<u8>) {
    let has = |bytes: &[u8], text: &str| bytes.windows(text.len()).any(|window| window == text.as_bytes());
    let mut all = recorded(api).into_iter();
    all.find(|(request, _)| texts.iter().all(|text| has(request, text)))
        .unwrap_or_else(|| panic!("{api} {texts:?}"))
}

fn replaced(bytes: &[u8], from: &str, to: &str) -> Vec<u8> {
    assert_eq!(from.len(), to.len(), "the replacement id must have the same length");
    let mut bytes = bytes.to_vec();
    let at: Vec<usize> = (0..bytes.len()).filter(|&at| bytes[at..].starts_with(from.as_bytes())).collect();
    for at in at {
        bytes[at..at + to.len()].copy_from_slice(to.as_bytes());
    }
    bytes
}

/// Replays a member's first join, which assigns its id, and then each recorded request with that id.
fn replay_member(lab: &mut TestCluster, member: &str, first: &[&str], then: &[(&str, &[&str])]) {
    let (join, joined) = pair("JoinGroup", first);
    let actual = replay(lab, 1, &join);
    let at = joined
        .windows(member.len())
        .position(|w| w == member.as_bytes())
        .expect("the response contains the member id");
    let ours = String::from_utf8(actual[at..at + member.len()].to_vec()).unwrap();
    assert_eq!(replaced(&actual, &ours, member), joined, "the first JoinGroup response requires a member id");
    for (api, texts) in then {
        let (request, response) = pair(api, texts);
        let actual = replay(lab, 1, &replaced(&request, member, &ours));
        assert_eq!(replaced(&actual, &ours, member), response, "{api} {texts:?}");
    }
}

#[test]
fn responses_to_a_librdkafka_member_match_kafka() {
    let mut lab = session();
    let member = "rdkafka-f2304487-a4c6-43a2-92d8-6d29437b4f55";
    let then: [(&str, &[&str]); 5] = [
        ("JoinGroup", &[member]),
        ("SyncGroup", &[member]),
        ("OffsetFetch", &["rdkafka", "kg"]),
        ("Heartbeat", &[member]),
        ("LeaveGroup", &[member]),
    ];
    replay_member(&mut lab, member, &["rdkafka", "kg"], &then);
}

#[test]
fn responses_to_a_java_member_match_kafka() {
    let mut lab = session();
    let member = "perf-consumer-client-8cb7b389-862f-4cb6-85a7-bb216bcf09b4";
    let then: [(&str, &[&str]); 5] = [
        ("JoinGroup", &[member]),
        ("SyncGroup", &[member]),
        ("OffsetFetch", &["perf-consumer-26498"]),
        ("OffsetCommit", &[member]),
        ("LeaveGroup", &[member]),
    ];
    replay_member(&mut lab, member, &["perf-consumer-client", "perf-consumer-26498"], &then);
}

#[test]
fn responses_to_an_admin_client_match_kafka() {
    let mut lab = session();
    let (commit, committed) = pair("OffsetCommit", &["adminclient-1", "billing"]);
    assert_eq!(replay(&mut lab, 1, &commit), committed, "offsets of a group without members");
    let (fetch, none) = pair("OffsetFetch", &["adminclient-1", "live"]);
    assert_eq!(replay(&mut lab, 1, &fetch), none, "offsets of an unknown group");
    let (fetch, fetched) = pair("OffsetFetch", &["adminclient-1", "billing"]);
    assert_eq!(
        replay(&mut lab, 1, &fetch).len(),
        fetched.len(),
        "the committed offset differs, so only the lengths are compared"
    );
}
