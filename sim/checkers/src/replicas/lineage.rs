//! The tree of a partition's leader epochs: each one continues the log that its leader had.
//!
//! Retention and compaction remove the records by which two logs are compared, and with them whole epochs. By
//! `LogMatching`, the epoch of a log's last record still determines all that came before it.

use wire::sorted::SortedMap;

#[derive(Clone, Debug, Default)]
pub struct Lineage(SortedMap<i32, Origin>);

#[derive(Clone, Copy, Debug)]
struct Origin {
    start: i64,
    /// The epoch of the record before `start`.
    parent: Option<i32>,
}

impl Lineage {
    pub(super) fn add(&mut self, epoch: i32, start: i64, parent: Option<i32>) {
        // A leader that restarts may continue its own epoch.
        if parent < Some(epoch) {
            self.0.insert(epoch, Origin { start, parent });
        }
    }

    /// Returns the offset from which logs that end in these epochs are known to differ, or `i64::MAX`.
    pub(super) fn fork(&self, one: i32, other: i32) -> i64 {
        let (mut older, mut newer) = (one.min(other), one.max(other));
        let mut fork = i64::MAX;
        while older != newer
            && let Some(origin) = self.0.get(&newer)
        {
            fork = fork.min(origin.start);
            let Some(parent) = origin.parent else { break };
            (older, newer) = (older.min(parent), older.max(parent));
        }
        fork
    }

    /// Returns the epochs of a log that ends in `last`, with their start offsets, as far back as they are known.
    pub(super) fn epochs(&self, last: Option<i32>) -> Vec<(i32, i64)> {
        let mut epochs = Vec::<(i32, i64)>::new();
        let mut next = last;
        while let Some((epoch, origin)) = next.and_then(|epoch| Some((epoch, self.0.get(&epoch)?))) {
            if epochs.last().is_none_or(|(_, later_start)| origin.start < *later_start) {
                epochs.push((epoch, origin.start));
            }
            next = origin.parent;
        }

        epochs.reverse();
        epochs
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logs_differ_from_the_first_epoch_that_only_one_has() {
        let mut lineage = Lineage::default();
        for (epoch, start, parent) in
            [(0, 0, None), (1, 10, Some(0)), (2, 15, Some(0)), (3, 30, Some(1)), (4, 0, None)]
        {
            lineage.add(epoch, start, parent);
        }
        assert_eq!([0, 1, 2, 3, 4].map(|epoch| lineage.fork(3, epoch)), [10, 30, 10, i64::MAX, 0]);
        assert_eq!(lineage.epochs(Some(3)), [(0, 0), (1, 10), (3, 30)]);
        assert_eq!(lineage.epochs(Some(2)), [(0, 0), (2, 15)]);
    }
}
