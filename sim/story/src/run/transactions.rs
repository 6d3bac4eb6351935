//! The transactional records in the leader's log of a partition: open, committed or aborted.

use std::collections::BTreeMap;

use history::film::Fate;
use history::film::format::{Document, FilmError};

use super::log::Log;
use super::{Partition, Run};
use crate::curve::{Count, Curve};
use crate::spans::Micros;

#[derive(Clone, Debug)]
pub struct Transactions {
    /// Numbers of records.
    pub open: Count,
    pub committed: Count,
    pub aborted: Count,
    /// The first offset of the oldest open transaction.
    pub first_open: Count,
    /// False for an old film, which lacks the records that were appended but not acknowledged.
    pub is_complete: bool,
}

#[derive(Clone, Copy, Debug)]
enum Entry {
    Records { first: i64, next: i64, producer: i64 },
    Marker { offset: i64, producer: i64, commit: bool },
    Truncation { to: i64 },
}

/// The result of replaying entries.
#[derive(Default)]
struct Ledger {
    /// The first offset and the number of records of each producer's open transaction.
    open: BTreeMap<i64, (i64, i64)>,
    committed: i64,
    aborted: i64,
}

impl Ledger {
    fn apply(&mut self, entry: Entry) {
        match entry {
            Entry::Records { first, next, producer } => {
                self.open.entry(producer).or_insert((first, 0)).1 += next - first
            }
            Entry::Marker { producer, commit, .. } => {
                let records = self.open.remove(&producer).map_or(0, |(_, records)| records);
                *if commit { &mut self.committed } else { &mut self.aborted } += records;
            }
            Entry::Truncation { .. } => {}
        }
    }
}

/// Returns the curves of one replica, in the order of the fields of [`Transactions`].
fn replay(mut entries: Vec<(Micros, Entry)>, log: &Log) -> [Curve; 4] {
    let truncations =
        log.removals.iter().map(|removal| (removal.at, Entry::Truncation { to: removal.pieces[0].first }));
    entries.extend(truncations);
    entries.sort_by_key(|(at, entry)| match entry {
        Entry::Truncation { .. } => (*at, -1),
        Entry::Records { first: offset, .. } | Entry::Marker { offset, .. } => (*at, *offset),
    });
    let (mut ledger, mut kept) = (Ledger::default(), Vec::new());
    let mut values: [Vec<(Micros, i64)>; 4] = Default::default();
    for (at, entry) in entries {
        if let Entry::Truncation { to } = entry {
            kept.retain(|entry| {
                matches!(entry, Entry::Records { first: offset, .. } | Entry::Marker { offset, .. } if *offset < to)
            });
            ledger = Ledger::default();
            kept.iter().for_each(|entry| ledger.apply(*entry));
        } else {
            kept.push(entry);
            ledger.apply(entry);
        }
        let open = ledger.open.values().map(|(_, records)| records).sum();
        let first = ledger.open.values().map(|(first, _)| *first).min().unwrap_or(0);
        for (values, value) in values.iter_mut().zip([open, ledger.committed, ledger.aborted, first]) {
            values.push((at, value));
        }
    }
    values.map(Curve::of_values)
}

impl Run {
    pub(super) fn read_transactions(&mut self, document: &Document) -> Result<(), FilmError> {
        let ids = self.node_ids();
        let is_complete = document.transactional.is_some();
        let mut entries: BTreeMap<_, Vec<(Micros, Entry)>> = BTreeMap::new();
        let records = ["at", "process", "partition", "first", "last", "producer"];
        for [at, process, partition, first, last, producer] in
            document.rows(&document.transactional, records)?
        {
            let entry = Entry::Records { first, next: last + 1, producer };
            entries.entry((partition, ids[process as usize])).or_default().push((at, entry));
        }
        let producers = document.rows(is_complete.then_some(&document.markers), ["producer"])?;
        let markers = document.rows(&document.markers, ["at", "process", "partition", "offset", "commit"])?;
        let mut written = BTreeMap::new();
        for (index, [at, process, partition, offset, commit]) in markers.into_iter().enumerate() {
            let producer = producers.get(index).map_or(0, |[producer]| *producer);
            let entry = Entry::Marker { offset, producer, commit: commit == 1 };
            let broker = ids[process as usize];
            entries.entry((partition, broker)).or_default().push((at, entry));
            let log =
                self.partitions.get(partition as usize).zip(broker).and_then(|(it, id)| it.logs.get(&id));
            let piece = log.and_then(|log| log.pieces(at).into_iter().rfind(|piece| piece.first <= offset));
            written.extend(piece.map(|piece| ((partition, piece.epoch, offset), (at, broker, entry))));
        }
        // Only leaders report markers. A follower has one once it has appended that offset of that epoch.
        let appends = (!written.is_empty()).then_some(&document.appends);
        for [at, process, partition, first, last, epoch] in
            document.rows(appends, ["at", "process", "partition", "first", "last", "epoch"])?
        {
            let broker = ids[process as usize];
            let within = written.range((partition, epoch, first)..=(partition, epoch, last.max(first)));
            let copies = within.filter(|(_, (time, by, _))| *time <= at && (*time, *by) != (at, broker));
            entries
                .entry((partition, broker))
                .or_default()
                .extend(copies.map(|(_, (.., entry))| (at, *entry)));
        }
        for index in 0..self.partitions.len() {
            let partition = &self.partitions[index];
            let acknowledged = if is_complete { Vec::new() } else { self.acknowledged_records(partition) };
            let mut replicas = BTreeMap::new();
            for (broker, log) in &partition.logs {
                let mut own = entries.remove(&(index as i64, Some(*broker))).unwrap_or_default();
                own.extend(&acknowledged);
                if own.iter().any(|(_, entry)| matches!(entry, Entry::Records { .. })) {
                    replicas.insert(*broker, replay(own, log));
                }
            }
            if replicas.is_empty() {
                continue;
            }
            let curves =
                [0, 1, 2, 3].map(|field| partition.of_leader(0, |id| Some(&replicas.get(&id)?[field])));
            let [open, committed, aborted, first_open] = curves.map(|curve| self.add(curve));
            self.partitions[index].transactions =
                Some(Transactions { open, committed, aborted, first_open, is_complete });
        }
        Ok(())
    }

    /// Returns what an old film tells of a partition's transactional records. Its markers name no producer, so that
    /// requires a single one.
    fn acknowledged_records(&self, partition: &Partition) -> Vec<(Micros, Entry)> {
        let topic = &self.topics[partition.topic];
        let is_transactional = |m: &super::Message| matches!(m.fate, Fate::Committed | Fate::Aborted);
        if topic.producers.len() != 1 || !topic.messages.iter().any(is_transactional) {
            return Vec::new();
        }
        let own = topic.messages.iter().filter(|message| message.partition == Some(partition.index));
        own.filter_map(|message| {
            let first = message.offset?;
            Some((message.acknowledged()?, Entry::Records { first, next: first + 1, producer: 0 }))
        })
        .collect()
    }
}
