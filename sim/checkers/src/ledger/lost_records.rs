//! The lost records that have no name. Each record of a program is looked up here, so they are indexed by their offsets.

use std::collections::BTreeMap;

use super::{Entry, Loss};
use crate::history::PartitionIndex;

/// The number of offsets that share an entry of the index.
const BLOCK: i64 = 64;

#[derive(Clone, Debug, Default)]
pub(crate) struct LostRecords {
    /// In the order in which they were lost. A loss that was withdrawn leaves a gap.
    all: Vec<Option<(PartitionIndex, Loss)>>,
    /// The positions in `all` of the losses that touch each block of offsets.
    index: BTreeMap<(PartitionIndex, i64), Vec<usize>>,
}

impl LostRecords {
    pub fn add(&mut self, at: PartitionIndex, loss: Loss) {
        let offsets = &loss.entry.offsets;
        for block in offsets.start.max(0) / BLOCK..=(offsets.end - 1).div_euclid(BLOCK) {
            self.index.entry((at, block)).or_default().push(self.all.len());
        }
        self.all.push(Some((at, loss)));
    }

    /// Removes the last loss of an entry with offsets.
    pub fn remove(&mut self, at: PartitionIndex, entry: &Entry) {
        let is_it =
            |position: &usize| self.all[*position].as_ref().is_some_and(|(_, loss)| loss.entry == *entry);
        let found = self.near(at, entry.offsets.start).rfind(is_it);
        if let Some(position) = found {
            self.all[position] = None;
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = &(PartitionIndex, Loss)> {
        self.all.iter().flatten()
    }

    pub fn at_offset(&self, at: PartitionIndex, offset: i64) -> impl Iterator<Item = &Loss> {
        let near = self.near(at, offset).filter_map(|position| self.all[position].as_ref());
        near.map(|(_, loss)| loss).filter(move |loss| loss.entry.offsets.contains(&offset))
    }

    fn near(&self, at: PartitionIndex, offset: i64) -> impl DoubleEndedIterator<Item = usize> {
        self.index.get(&(at, offset / BLOCK)).into_iter().flatten().copied()
    }
}
