//! The fields that an expectation can constrain, and their properties.

use std::fmt;

/// A value of a subject that an expectation constrains. `fields.rs` documents each one for the manual.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum ExpectField {
    Leader,
    Isr,
    IsrSize,
    Elr,
    Replicas,
    LeaderEpoch,
    LogEnd,
    HighWatermark,
    SameLog,
    Sent,
    Acked,
    Failed,
    Indefinite,
    Received,
    Lost,
    Duplicated,
    Processed,
    Committed,
    Aborted,
    AckedRate,
    ReceivedRate,
    Latency,
    LastError,
    LongestOutage,
    Printed,
    Starts,
    State,
    Members,
    Assigned,
    Lag,
    Rebalances,
    Reprocessed,
    Missed,
    Epoch,
    Voters,
    Event,
    Partition,
    Hits,
    Copied,
    Behind,
    Missing,
    Shifted,
    MissingAtFailover,
    Reread,
    Skipped,
    WritePause,
    ReadPause,
}

impl ExpectField {
    /// Returns the key in a scenario file.
    pub fn key(self) -> &'static str {
        self.into()
    }

    /// Returns true if evaluating the field reads whole logs, which is expensive.
    pub fn needs_logs(self) -> bool {
        matches!(self, Self::Lost | Self::Duplicated | Self::Missed)
    }

    /// Returns true if, for a partition, the field depends only on its state in the metadata log.
    pub fn is_metadata(self) -> bool {
        matches!(
            self,
            Self::Leader | Self::LeaderEpoch | Self::Replicas | Self::Isr | Self::IsrSize | Self::Elr
        )
    }

    /// Returns true if the field is measured in messages per second.
    pub fn is_rate(self) -> bool {
        matches!(self, Self::AckedRate | Self::ReceivedRate)
    }

    /// Returns true if the field is the length of a pause, in milliseconds.
    pub fn is_pause(self) -> bool {
        matches!(self, Self::WritePause | Self::ReadPause | Self::LongestOutage)
    }

    /// Returns true if the field is measured over a window of time, and so changes without an event.
    pub fn is_windowed(self) -> bool {
        self.is_rate() || matches!(self, Self::Latency | Self::LongestOutage)
    }

    /// Returns true if the field changes when a consumer finishes processing a record, which is not an event.
    pub fn counts_processing(self) -> bool {
        matches!(self, Self::Processed | Self::Reprocessed | Self::Missed)
    }
}

/// Writes the field as reports name it: `ISR size`, `leader epoch`.
impl fmt::Display for ExpectField {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Isr => f.write_str("ISR"),
            Self::Elr => f.write_str("ELR"),
            Self::IsrSize => f.write_str("ISR size"),
            other => f.write_str(&other.key().replace('_', " ")),
        }
    }
}

/// A quantile of the latency from send to acknowledgement. Reports list them in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum Quantile {
    /// The highest latency.
    Max,
    /// The median.
    P50,
    /// The 99th percentile.
    P99,
}

impl Quantile {
    pub(super) const ALL: [Quantile; 3] = [Self::Max, Self::P50, Self::P99];

    /// Returns the key in a scenario file.
    pub fn key(self) -> &'static str {
        self.into()
    }

    /// Returns the share of all latencies that are at most this quantile, from 0 to 1.
    pub fn fraction(self) -> f64 {
        match self {
            Self::Max => 1.0,
            Self::P50 => 0.5,
            Self::P99 => 0.99,
        }
    }
}
