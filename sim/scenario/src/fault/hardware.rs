//! Generated faults of a host's disk and clock.

use serde_json::{Value, json};
use world::{Between, CorruptionTarget, FaultKind as DiskFaultKind};

use super::Hosts;
use super::step::without_nulls;
use crate::format::verbs::disk_fault_word;
use crate::{Duration, DurationRange};

/// A fault of a node's disk, or of a part of it.
#[derive(Clone, Debug, PartialEq)]
pub struct FaultyDisk {
    pub node: Hosts,
    pub kind: DiskFaultKind,
    /// Restricts the fault to this log directory.
    pub dir: Option<String>,
    /// Restricts the fault to the files of a partition, such as `orders-0`.
    pub partition: Option<String>,
}

/// The error of a wall clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Skew {
    Ahead(Duration),
    Behind(Duration),
    /// The microseconds that the clock gains each second.
    DriftPpm(i64),
}

impl FaultyDisk {
    pub fn whole(node: impl Into<Hosts>, kind: DiskFaultKind) -> FaultyDisk {
        FaultyDisk { node: node.into(), kind, dir: None, partition: None }
    }

    pub(super) fn to_json(&self) -> Value {
        let mut disk = json!({ "node": self.node, "fault": disk_fault_word(self.kind) });
        match self.kind {
            DiskFaultKind::Slow(Between { low, high }) => {
                let stall = DurationRange { low: Duration(low.0), high: Duration(high.0) };
                disk["stall"] = stall.to_string().into();
            }
            DiskFaultKind::BitFlip(bits, target) => {
                disk["bits"] = json!((bits != 1).then_some(bits));
                disk["where"] = match target {
                    CorruptionTarget::Medium => "disk".into(),
                    CorruptionTarget::Cache => "cache".into(),
                    CorruptionTarget::Both => Value::Null,
                };
            }
            _ => {}
        }

        disk["dir"] = json!(self.dir);
        disk["partition"] = json!(self.partition);
        without_nulls(disk)
    }
}

impl Skew {
    pub(super) fn to_json(self, host: &Hosts) -> Value {
        match self {
            Skew::Ahead(time) => json!({ "node": host, "step": time.to_string() }),
            Skew::Behind(time) => json!({ "node": host, "step": format!("-{time}") }),
            Skew::DriftPpm(ppm) => json!({ "node": host, "drift_ppm": ppm }),
        }
    }
}
