//! Chooses the size of a generated cluster.
//!
//! Most scenarios are small, because small ones run many fault sequences in little time. About one in four has the size of
//! a production cluster. Code that works in batches or steps has bugs that only show beyond the first batch, so sizes
//! just below, at and just above each such limit are drawn more often than others.

use super::rng::GeneratorRng;

/// The limits of nodes and clients that depend on the number of partitions, each with its weight. A run costs about as
/// much as it has replicas, so high limits are rare.
const LIMITS: [(usize, i64); 7] = [
    // Two steps of loading or closing logs (`replica/storage/`), four of creating them (`replica/backlog.rs`).
    (40, 400),
    // Partitions in one request of kafka-transactions.
    (24, 500),
    // Preferred elections of one imbalance check (`controller/replication.rs`).
    (16, 1_000),
    // Partitions on one page of DescribeTopicPartitions.
    (6, 2_000),
    // Assignments in one AssignReplicasToDirs request (`replica/assignments.rs`).
    (5, 2_250),
    // With three replicas, a broker is the preferred leader of a third: as many as one imbalance check elects.
    (3, 3_000),
    // Records in one batch of the controller (`controller/mod.rs`).
    (1, 10_000),
];
/// The first step of creating logs, the first step of loading them, and the bound from which a broker counts as large.
const LOW_LIMITS: [i64; 3] = [100, 200, LARGE];
/// A broker with more replicas than this counts as large.
pub const LARGE: i64 = 256;
/// The percentages of scenarios with a large broker, and with a size near one of [`LOW_LIMITS`].
const PERCENT_LARGE: usize = 23;
const PERCENT_MEDIUM: usize = 5;
/// The replicas that each coordinator's topic adds to a broker of a three-node cluster, by default.
const INTERNAL_REPLICAS: i64 = 50;

/// The additions to the few small topics and groups that every scenario has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Size {
    /// The average number of replicas on a broker, without internal topics; 0 in a small scenario.
    pub replicas_per_broker: i64,
    /// Additional topics.
    pub topics: i64,
    /// Additional groups, each with one consumer.
    pub groups: usize,
}

impl Size {
    /// Returns whether a broker setting may be drawn. A group commits the offsets of all its partitions in one batch, and
    /// Kafka refuses a batch above `message.max.bytes` with INVALID_COMMIT_OFFSET_SIZE.
    pub fn allows(self, setting: &str) -> bool {
        setting != "message.max.bytes" || self.replicas_per_broker == 0
    }

    /// Draws the size for a cluster with this number of brokers.
    pub fn draw(rng: &mut GeneratorRng, brokers: i64) -> Size {
        let replicas_per_broker = match rng.below(100) {
            class if class < PERCENT_LARGE => large(rng, brokers),
            class if class < PERCENT_LARGE + PERCENT_MEDIUM => {
                let limit = *rng.pick(&LOW_LIMITS);
                near(rng, limit).max(INTERNAL_REPLICAS)
            }
            _ => return Size::default(),
        };
        // Kafka refuses a topic with more than 10,000 partitions.
        let min_topics = 1 + replicas_per_broker / 3_000;
        let topics = if rng.one_in(4) { min_topics } else { rng.between(min_topics, 48) };
        Size { replicas_per_broker, topics, groups: rng.log_uniform(0, 36) as usize }
    }
}

fn large(rng: &mut GeneratorRng, brokers: i64) -> i64 {
    let drawn = if rng.one_in(2) {
        rng.between(LARGE + 1, 450)
    } else {
        let limit = *rng.weighted(&LIMITS);
        near(rng, limit)
    };
    // The work of a run grows with the replicas of all brokers together.
    let max = if brokers <= 3 { i64::MAX } else { (12_000 / brokers / (brokers / 3)).max(LARGE + 1) };
    drawn.min(max)
}

/// Returns a number within two of a limit, or one that gets there with one or both internal topics.
fn near(rng: &mut GeneratorRng, limit: i64) -> i64 {
    limit + rng.between(-2, 2) - INTERNAL_REPLICAS * *rng.weighted(&[(2, 0), (1, 1), (1, 2)])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_sides_of_every_limit_are_drawn_and_a_fifth_is_large() {
        let draw = |seed| Size::draw(&mut GeneratorRng::for_purpose(seed, "size"), 3).replicas_per_broker;
        let sizes: Vec<i64> = (0..50_000).map(draw).collect();
        for limit in LIMITS.map(|(_, limit)| limit).into_iter().chain(LOW_LIMITS) {
            for size in [limit - 1, limit, limit + 1] {
                assert!(sizes.contains(&size), "{size} is never generated");
            }
        }
        let large = sizes.iter().filter(|size| **size > LARGE).count();
        assert!((11_000..12_500).contains(&large), "{large}");
    }
}
