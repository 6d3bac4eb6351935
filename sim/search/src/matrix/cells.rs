//! The combinations of settings that are measured.

use std::fmt;

/// One combination of durability settings: a cell of the matrix.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Settings {
    pub acks: Acks,
    /// `min.insync.replicas`
    pub min_isr: u32,
    pub replicas: u32,
    /// `unclean.leader.election.enable`
    pub unclean: bool,
    /// True if each message is flushed to disk before it is acknowledged (`flush.messages=1`).
    pub flush: bool,
}

/// The producer's `acks` setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Acks {
    /// Only the leader must have the message.
    One,
    /// All in-sync replicas must have the message.
    All,
}

impl fmt::Display for Acks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(if *self == Acks::One { "1" } else { "all" })
    }
}

/// The values to combine for each field of [`Settings`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Axes {
    pub acks: Vec<Acks>,
    pub min_isr: Vec<u32>,
    pub replicas: Vec<u32>,
    pub unclean: Vec<bool>,
    pub flush: Vec<bool>,
}

impl Axes {
    /// Returns all combinations that behave differently. `min.insync.replicas` has no effect with `acks=1`
    /// and blocks all writes if it exceeds the replication factor. With a single replica, neither `acks` nor
    /// unclean elections make a difference.
    pub fn cells(&self) -> Vec<Settings> {
        let mut cells = Vec::new();
        for &acks in &self.acks {
            for &replicas in &self.replicas {
                for &min_isr in &self.min_isr {
                    for &unclean in &self.unclean {
                        for &flush in &self.flush {
                            let mut cell = Settings { acks, min_isr, replicas, unclean, flush };
                            if acks == Acks::One {
                                cell.min_isr = 1;
                            }
                            if replicas == 1 {
                                cell.unclean = false;
                                cell.acks = *self
                                    .acks
                                    .iter()
                                    .max()
                                    .expect("the loop is iterating over `acks`, so it is not empty");
                            }
                            if cell.min_isr <= replicas && !cells.contains(&cell) {
                                cells.push(cell);
                            }
                        }
                    }
                }
            }
        }
        cells.sort_unstable();
        cells
    }
}

impl Settings {
    /// Returns the `--set` arguments that apply these settings to a scenario's first topic and to the client
    /// `producer`.
    pub fn overrides(&self, producer: &str) -> Vec<String> {
        // Kafka's default, `Long.MAX_VALUE`, leaves flushing to the operating system.
        let flush = if self.flush { "1" } else { "9223372036854775807" };
        let producer = producer.replace('~', "~0").replace('/', "~1");
        vec![
            format!("/clients/{producer}/producer/config/acks={}", self.acks),
            format!("/topics/0/replication_factor={}", self.replicas),
            format!("/topics/0/config/min.insync.replicas={}", self.min_isr),
            format!("/topics/0/config/unclean.leader.election.enable={}", self.unclean),
            format!("/topics/0/config/flush.messages={flush}"),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equivalent_combinations_are_merged() {
        let axes = Axes {
            acks: vec![Acks::One, Acks::All],
            min_isr: vec![1, 2, 3],
            replicas: vec![1, 3],
            unclean: vec![false, true],
            flush: vec![false, true],
        };
        let cells = axes.cells();
        assert_eq!(cells.len(), 18);
        assert!(cells.iter().all(|c| c.min_isr <= c.replicas && (c.replicas > 1 || !c.unclean)));
        assert_eq!(cells.iter().filter(|c| c.acks == Acks::One).count(), 4);
        let never = Axes { min_isr: vec![3], replicas: vec![2], acks: vec![Acks::All], ..axes };
        assert_eq!(never.cells(), []);
    }
}
