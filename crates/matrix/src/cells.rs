//! The combinations of settings that are measured.

use std::fmt;

/// One combination.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Settings {
    /// `acks`: all, or only the leader.
    pub acks: Acks,
    /// `min.insync.replicas`
    pub min_isr: u32,
    /// How many replicas each partition has.
    pub replicas: u32,
    /// `unclean.leader.election.enable`
    pub unclean: bool,
    /// Whether each message is on the disk before it is acknowledged (`flush.messages=1`).
    pub flush: bool,
}

/// Who has a message before it is acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Acks {
    /// The leader.
    One,
    /// All replicas in sync.
    All,
}

impl fmt::Display for Acks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(if *self == Acks::One { "1" } else { "all" })
    }
}

/// The values that are combined.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Axes {
    /// `acks`
    pub acks: Vec<Acks>,
    /// `min.insync.replicas`
    pub min_isr: Vec<u32>,
    /// Replication factors.
    pub replicas: Vec<u32>,
    /// `unclean.leader.election.enable`
    pub unclean: Vec<bool>,
    /// Flushing.
    pub flush: Vec<bool>,
}

impl Axes {
    /// Every combination that differs from the others. With `acks=1` nobody asks for `min.insync.replicas`; nothing can be
    /// written if that is above the number of replicas; a single replica has nobody to wait for, and nobody who could be
    /// elected uncleanly.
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
                                cell.acks = *self.acks.iter().max().expect("it came from there");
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
    /// What `--set` takes to put these settings into a scenario whose first topic is written by the client `producer`.
    pub fn overrides(&self, producer: &str) -> Vec<String> {
        // As many messages as nobody sends: the system writes them when it likes, as it does by default.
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
    fn combinations_that_differ() {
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
