//! Settings of quotas: the sampling window, and the rates and replica lists of replication throttles (KIP-73).

/// The topic's setting that lists the replicas which are throttled as leaders.
pub const LEADER_REPLICAS: &str = "leader.replication.throttled.replicas";
/// The topic's setting that lists the replicas which are throttled as followers.
pub const FOLLOWER_REPLICAS: &str = "follower.replication.throttled.replicas";
/// The broker's setting for what it gives as a leader, in bytes a second.
pub const LEADER_RATE: &str = "leader.replication.throttled.rate";
/// The broker's setting for what it takes as a follower, in bytes a second.
pub const FOLLOWER_RATE: &str = "follower.replication.throttled.rate";

/// How many samples there are, and how long each lasts: `quota.window.num` and `quota.window.size.seconds`, or the same
/// of replication and of `alter.log.dirs`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Samples {
    /// So many.
    pub num: u32,
    /// Each covers so many seconds.
    pub seconds: u32,
}

impl Samples {
    pub(crate) fn length_ms(self) -> u64 {
        u64::from(self.seconds) * 1000
    }

    /// From this age on a sample does not count.
    pub(crate) fn expire_ms(self) -> u64 {
        u64::from(self.num) * self.length_ms()
    }
}

/// Whether a list of throttled replicas is `*`, or all its elements are a partition and a broker, or empty.
pub fn is_valid_list<'e>(elements: impl Iterator<Item = &'e str> + Clone) -> bool {
    let number = |digits: &str| !digits.is_empty() && digits.bytes().all(|b| b.is_ascii_digit());
    let replica = |element: &str| element.split_once(':').is_some_and(|(p, b)| number(p) && number(b));
    elements.clone().all(|e| e.trim().is_empty() || replica(e.trim())) || is_every_replica(elements)
}

/// Whether a list of throttled replicas, as it is stored, names this one. What is no replica is passed over: lists were
/// checked when they were set.
pub fn lists(list: &str, partition: i32, broker: i32) -> bool {
    let this = |element: &str| {
        let Some((p, b)) = element.trim().split_once(':') else { return false };
        p.parse() == Ok(partition) && b.parse() == Ok(broker)
    };
    list.split(',').any(this) || is_every_replica(list.split(','))
}

fn is_every_replica<'e>(elements: impl Iterator<Item = &'e str>) -> bool {
    elements.map(str::trim).filter(|e| !e.is_empty()).eq(["*"])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_are_taken_and_refused_as_kafka_does() {
        // What Apache Kafka 4.3.1 said of each when it was set.
        for (list, valid) in [
            ("*", true),
            ("0:1", true),
            ("0:1,1:2", true),
            (" 0:1 , 1:2 ", true),
            ("0:1,,1:2", true),
            ("", true),
            ("  ", true),
            ("0:1,0:1", true),
            ("0:1,", true),
            (",", true),
            ("*,", true),
            (",*", true),
            ("99999999999:1", true),
            ("*,0:1", false),
            ("*,*", false),
            ("0", false),
            ("0:1:2", false),
            ("a:b", false),
            ("-1:2", false),
            ("0:x,1:2", false),
            ("\u{660}:1", false),
        ] {
            assert_eq!(is_valid_list(list.split(',')), valid, "{list:?}");
        }
    }

    #[test]
    fn a_list_names_replicas() {
        for (list, partition, broker, named) in [
            ("", 0, 1, false),
            ("*", 7, 9, true),
            (" * ", 7, 9, true),
            ("0:1,1:2", 0, 1, true),
            ("0:1,1:2", 1, 2, true),
            ("0:1,1:2", 1, 1, false),
            ("0:1, 1:2", 1, 2, true),
            ("10:1", 0, 1, false),
            ("0:11", 0, 1, false),
            ("99999999999:1,,0:1", 0, 1, true),
            ("99999999999:1", 0, 1, false),
        ] {
            assert_eq!(lists(list, partition, broker), named, "{list:?} of {partition}:{broker}");
        }
    }
}
