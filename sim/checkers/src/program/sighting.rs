//! The anomalies that frames show, with the facts by which `suite/exemptions` judges them.

use world::SimTime;

#[derive(Clone, Copy, Debug)]
pub enum Sighting<'a> {
    /// A retry is in the log beside an earlier attempt, or behind a record that was sent later.
    Retry {
        writer: &'a str,
        /// `None` without idempotence.
        producer_id: Option<i64>,
        first_sent: SimTime,
        last_sent: SimTime,
    },
    /// An offset has held two records.
    ReusedOffset {
        offset: i64,
        /// Either may be the one that is gone, and both are the same if that is known. `None` is a record that was
        /// fetched, and so was committed.
        records: [Option<AckedRecord<'a>>; 2],
    },
    /// A Fetch response had a record of an aborted transaction.
    AbortedRead { offset: i64 },
}

/// A record that a broker has acknowledged to a program.
#[derive(Clone, Copy, Debug)]
pub struct AckedRecord<'a> {
    pub offset: i64,
    pub writer: &'a str,
    pub acks: i16,
    /// The time of the response, which tells the record from others with this offset.
    pub acknowledged: SimTime,
}
