//! Producer fields of a batch and, for a marker, the outcome of its transaction.

use wire::Rope;
use wire::batch::{BatchHeader, ControlRecord, RecordIter};

/// The producer-related fields of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::log) struct ProducerBatch {
    pub id: i64,
    pub epoch: i16,
    pub first_sequence: i32,
    pub last_sequence: i32,
    pub timestamp: i64,
    pub transactional: bool,
    pub control: bool,
    /// Content of a control batch; `None` if compaction has emptied it.
    pub marker: Option<Marker>,
}

/// A commit or abort marker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::log) struct Marker {
    pub commit: bool,
    pub coordinator_epoch: i32,
}

impl Marker {
    /// Parses a control batch. Its records are never compressed.
    fn read(header: &BatchHeader, batch: &Rope) -> Option<Marker> {
        let start = wire::batch::HEADER_LEN;
        let records = batch.slice(start, batch.len() - start).to_bytes();
        let record = RecordIter::new(header, &records).next()?.ok()?;
        let (commit, marker) = match ControlRecord::from_record(&record).ok()? {
            ControlRecord::Commit(marker) => (true, marker),
            ControlRecord::Abort(marker) => (false, marker),
            _ => return None,
        };
        Some(Marker { commit, coordinator_epoch: marker.coordinator_epoch })
    }
}

impl ProducerBatch {
    /// Parses a complete batch, including its marker. Returns `None` if it has no producer id.
    pub fn read(header: &BatchHeader, batch: &Rope) -> Option<ProducerBatch> {
        let mut producer = ProducerBatch::from_header(header)?;
        if producer.control {
            producer.marker = Marker::read(header, batch);
        }
        Some(producer)
    }

    /// Reads only the header, leaving `marker` unset. Returns `None` if the batch has no producer id.
    pub fn from_header(header: &BatchHeader) -> Option<ProducerBatch> {
        header.has_producer_id().then(|| ProducerBatch {
            id: header.producer_id,
            epoch: header.producer_epoch,
            first_sequence: header.base_sequence,
            last_sequence: header.last_sequence(),
            timestamp: header.max_timestamp,
            transactional: header.is_transactional(),
            control: header.is_control(),
            marker: None,
        })
    }
}
