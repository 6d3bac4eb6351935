//! Records which appends belong to transactions, and how long consumers take to process what they read.

use broker_core::event::Event;
use client::Polled;
use wire::sorted::SortedSet;
use world::SimTime;

use super::table::Table;

/// The tables from which the state of transactions and the progress of slow consumers follow.
#[derive(Clone, Debug, Default)]
pub struct Progress {
    /// The producer ids that a transactional id has had.
    producers: SortedSet<i64>,
    /// Time, process, partition, first and last offset, and producer id.
    pub(super) transactional: Table<6>,
    /// The producer id of each row of the film's markers.
    pub(super) marker_producers: Vec<i64>,
    /// Time, process, partition and first offset of a read, then the microseconds until its processing begins and those
    /// for each record.
    pub(super) processing: Table<6>,
}

impl Progress {
    pub(super) fn on_node_event(&mut self, event: &Event) {
        if let Event::TransactionStateChanged { producer_id, .. } = event {
            self.producers.insert(*producer_id);
        }
    }

    /// `row` has the time, the process and the partition.
    pub(super) fn on_log_event(&mut self, [at, proc, partition]: [i64; 3], event: &Event) {
        match event {
            Event::RecordsAppended { batches, .. } => {
                // A marker has no sequence number.
                for batch in
                    batches.iter().filter(|it| it.sequence >= 0 && self.producers.contains(&it.producer_id))
                {
                    self.transactional.push([
                        at,
                        proc,
                        partition,
                        batch.base_offset,
                        batch.last_offset,
                        batch.producer_id,
                    ]);
                }
            }
            Event::TransactionMarkerAppended { producer_id, .. } => self.marker_producers.push(*producer_id),
            _ => {}
        }
    }

    /// Records a read that begins with the record at `position` of its poll.
    pub(super) fn on_read(
        &mut self,
        [at, proc, partition, first]: [i64; 4],
        position: usize,
        polled: &Polled,
        origin: SimTime,
    ) {
        let each = polled.per_record.0 as i64;
        let begins = polled.processing_from.0 as i64 + each * position as i64;
        // A transactional client reports records once it has processed them.
        if polled.processing_from.0 as i64 + each * polled.records.len() as i64 > at {
            // Rounded as the times of the film are.
            let micros = |time: i64| (time - origin.0 as i64).div_euclid(1_000);
            self.processing.push([
                at,
                proc,
                partition,
                first,
                (micros(begins) - micros(at)).max(0),
                each / 1_000,
            ]);
        }
    }
}
