//! The fast path for Fetch and Produce must produce the same events and responses as the general path.

use alloc::format;
use alloc::vec;
use alloc::vec::Vec;
use rand_core::{Rng as _, SeedableRng};
use wire::Rope;
use wire::messages::fetch_request::{FetchPartition, FetchTopic};
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::{FetchRequest, ProduceRequest};
use wire::sans_io::Instant;

use super::cluster::{Cluster, TOPIC_ID, batch};
use crate::Rng;
use crate::event::Event;

/// Picks a random element.
fn one_of<T: Copy>(rng: &mut Rng, all: &[T]) -> T {
    all[rng.next_u32() as usize % all.len()]
}

/// Returns random partitions, which may be empty or include duplicates and an unknown one.
fn partitions(rng: &mut Rng) -> Vec<i32> {
    (0..one_of(rng, &[1, 1, 1, 2, 3, 0])).map(|_| one_of(rng, &[0, 0, 0, 1, 1, 9])).collect()
}

fn produce(rng: &mut Rng, step: i32) -> ProduceRequest<'static> {
    let wanted = partitions(rng);
    let part = |index| {
        let value = format!("{step:width$}", width = one_of(rng, &[1, 100, 500]));
        let records = one_of(rng, &[true, true, true, false]).then(|| batch(&[&value, "and another"]));
        PartitionProduceData { index, records: Some(records.unwrap_or_default()) }
    };
    let partition_data = wanted.into_iter().map(part).collect();
    ProduceRequest {
        acks: one_of(rng, &[-1, -1, 1, 0, 7]),
        timeout_ms: 100,
        topic_data: vec![TopicProduceData {
            topic_id: TOPIC_ID,
            partition_data,
            ..TopicProduceData::default()
        }],
        ..ProduceRequest::default()
    }
}

fn fetch(rng: &mut Rng) -> FetchRequest<'static> {
    let wanted = partitions(rng);
    let partition = |partition| FetchPartition {
        partition,
        current_leader_epoch: one_of(rng, &[-1, -1, 0, 1]),
        fetch_offset: one_of(rng, &[0, 0, 2, 4, 1000]),
        partition_max_bytes: one_of(rng, &[1, 1 << 20]),
        ..FetchPartition::default()
    };
    let partitions = wanted.into_iter().map(partition).collect();
    FetchRequest {
        max_wait_ms: one_of(rng, &[0, 30]),
        min_bytes: 1,
        isolation_level: one_of(rng, &[0, 1]),
        session_epoch: one_of(rng, &[-1, 0]),
        topics: vec![FetchTopic { topic_id: TOPIC_ID, partitions, ..FetchTopic::default() }],
        ..FetchRequest::default()
    }
}

/// The brokers' events, the responses to clients, and the number of frames.
type Trace = (Vec<(Instant, i32, Event)>, Vec<Option<Rope>>, u64);

fn run(seed: u64, force_general_path: bool) -> Trace {
    let mut rng = Rng::seed_from_u64(seed);
    let mut c = Cluster::new(3);
    c.force_general_path = force_general_path;
    c.create_topic(&[1, 2, 3], 2);
    c.add_partition(1, &[1, 3, 2]);
    c.run_ms(20);
    let mut sent = Vec::new();
    for step in 0..60 {
        match step {
            20 => c.kill(3),
            30 => c.start(3),
            45 => c.elect(2, &[2, 1]),
            _ if one_of(&mut rng, &[true, false]) => {
                sent.push(c.send_request(1, 13, &produce(&mut rng, step)))
            }
            _ => sent.push(c.send_request(1, 18, &fetch(&mut rng))),
        }
        c.run_ms(one_of(&mut rng, &[0, 1, 5, 50]));
    }
    c.run_ms(1000);
    let responses = sent.into_iter().map(|sent| c.reply(sent)).collect();
    (c.events, responses, c.frames)
}

#[test]
fn fast_and_general_paths_behave_identically() {
    for seed in 0..20 {
        let (fast, force_general_path) = (run(seed, false), run(seed, true));
        assert!(fast.1.iter().flatten().count() > 20, "seed {seed}: too few requests got a response");
        assert_eq!(fast, force_general_path, "seed {seed}");
    }
}
