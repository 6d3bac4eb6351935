//! The lost records that have no name. Each record of a program is looked up here, so they are indexed by their offsets.

use std::collections::BTreeMap;

use super::{Entry, Loss, remove_last};
use crate::history::PartitionIndex;

/// The number of offsets that share an entry of the index.
const BLOCK: i64 = 64;

#[derive(Clone, Debug, Default)]
pub(crate) struct LostRecords {
    /// In the order in which they were lost.
    all: Vec<(PartitionIndex, Loss)>,
    /// The positions in `all` of the losses that touch each block of offsets.
    index: BTreeMap<(PartitionIndex, i64), Vec<usize>>,
}

impl LostRecords {
    pub fn add(&mut self, at: PartitionIndex, loss: Loss) {
        let offsets = &loss.entry.offsets;
        for block in offsets.start.max(0) / BLOCK..=(offsets.end - 1).div_euclid(BLOCK) {
            self.index.entry((at, block)).or_default().push(self.all.len());
        }
        self.all.push((at, loss));
    }

    pub fn remove(&mut self, at: PartitionIndex, entry: &Entry) {
        let mut all = std::mem::take(self).all;
        remove_last(&mut all, |(partition, loss)| *partition == at && loss.entry == *entry);
        all.into_iter().for_each(|(at, loss)| self.add(at, loss));
    }

    pub fn iter(&self) -> impl Iterator<Item = &(PartitionIndex, Loss)> {
        self.all.iter()
    }

    pub fn at_offset(&self, at: PartitionIndex, offset: i64) -> impl Iterator<Item = &Loss> {
        let near = self.index.get(&(at, offset / BLOCK)).into_iter().flatten();
        near.map(|position| &self.all[*position].1).filter(move |loss| loss.entry.offsets.contains(&offset))
    }
}
