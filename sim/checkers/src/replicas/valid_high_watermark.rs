//! `ValidHighWatermark`: a high watermark is within its log, and a leader's never decreases within an epoch.
//!
//! This is `ValidHighWatermark` of hachikuji/kafka-specification (KafkaReplication.tla). A follower's high
//! watermark may decrease, and so may a partition's after an election, because a new leader starts with the
//! value that it had as a follower.

use crate::{Checker, Observation};

/// Checks a broker that moved its high watermark from `before` to `to`.
pub fn moved(node: i32, before: i64, to: i64, log_end: i64, as_leader: bool) -> Option<Observation> {
    if to > log_end {
        return Some(Observation::new(
            Checker::ValidHighWatermark,
            format!("The high watermark {to} of broker-{node} is beyond its log end offset {log_end}."),
        ));
    }
    (as_leader && to < before).then(|| {
        Observation::at(
            Checker::ValidHighWatermark,
            to,
            format!("The high watermark of the leader broker-{node} went back from {before} to {to}."),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::*;

    #[test]
    fn fires_on_a_high_watermark_beyond_the_log_end_or_decreasing() {
        assert_eq!(after(vec![(1, watermark(11))]), ["ValidHighWatermark"]);
        assert_eq!(after(vec![(1, watermark(9))]), ["ValidHighWatermark"]);
    }

    #[test]
    fn is_silent_on_a_decrease_on_a_follower_or_after_an_election() {
        let events = vec![
            (2, follower_watermark(10)),
            (2, follower_watermark(7)),
            (1, state(2, 1, 1, &[2])),
            (2, lead(1, 10, 7)),
            (2, watermark(10)),
        ];
        assert_eq!(after(events), [""; 0]);
    }
}
