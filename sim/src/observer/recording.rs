//! Records the events that concern a run's findings while its seed is replayed, so that the first run pays nothing.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use broker_core::event::{Event, TopicPartition};
use checkers::Subject;
use client::ClientEvent;
use history::RunHistory;
use scenario::ClusterId;
use world::{ProcId, SimEventKind, SimTime};

use super::narrator::ids;

/// More than an explanation needs. Later facts are dropped.
pub const MAX_FACTS: usize = 10_000;

/// Selects the events that a recording keeps.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Watch {
    /// The partition, quorum or broker of the finding.
    pub subject: Subject,
    /// An offset in the subject's log.
    pub offset: Option<i64>,
}

/// A row for the table of a finding.
#[derive(Clone, Debug, PartialEq)]
pub struct Fact {
    pub at: SimTime,
    pub proc: ProcId,
    pub kind: FactKind,
    pub text: String,
    pub offsets: String,
}

/// What an event means for the record at the watched offset.
#[derive(Clone, Debug, PartialEq)]
pub enum FactKind {
    /// `batch` is the leader epoch and the checksum.
    Appended {
        as_leader: bool,
        batch: (i32, u32),
    },
    HighWatermarkPassed,
    /// A log ends before the record. It was opened, or truncated `from` a later offset.
    Lacking {
        from: Option<i64>,
        end: i64,
    },
    /// The controller committed this ISR.
    Isr(String),
    /// With the number of the message.
    Acked(u64),
    Retried(RangeInclusive<u64>),
    Read,
    /// Another change of a log or of its leader.
    Log,
    /// A member has taken the partition.
    Owned,
    Group,
}

/// The events that concern one finding.
#[derive(Clone, Debug)]
pub struct Recording {
    watch: Watch,
    pub cluster: ClusterId,
    /// In chronological order.
    pub facts: Vec<Fact>,
    /// The names of the messages that have one, by producer and number.
    pub names: BTreeMap<(ProcId, u64), Arc<str>>,
    /// Set at the end of the run.
    pub history: RunHistory,
}

impl Recording {
    pub fn new(watch: Watch) -> Recording {
        Recording {
            watch,
            cluster: ClusterId::FIRST,
            facts: Vec::new(),
            names: BTreeMap::new(),
            history: RunHistory::default(),
        }
    }

    pub fn in_cluster(self, cluster: ClusterId) -> Recording {
        Recording { cluster, ..self }
    }

    pub(super) fn on_event(&mut self, at: SimTime, proc: ProcId, event: &SimEventKind) {
        if let SimEventKind::Client(ClientEvent::MessageNamed { number, message }) = event {
            self.names.insert((proc, *number), message.name.clone());
        }
        let row = match event {
            _ if self.facts.len() >= MAX_FACTS => None,
            SimEventKind::Node(event) if self.watch.subject == Subject::Quorum => quorum_row(event),
            SimEventKind::Node(event) => self.watch.node_row(event),
            SimEventKind::Client(event) => self.watch.client_row(event),
            _ => None,
        };
        self.facts.extend(row.map(|(kind, text, offsets)| Fact { at, proc, kind, text, offsets }));
    }
}

type Row = (FactKind, String, String);

impl Watch {
    fn is(&self, at: &TopicPartition) -> bool {
        matches!(&self.subject, Subject::Partition(topic, number) if **topic == *at.topic && *number == at.partition)
    }

    fn is_in(&self, from: i64, to: i64) -> bool {
        self.offset.is_some_and(|offset| (from..to).contains(&offset))
    }

    fn node_row(&self, event: &Event) -> Option<Row> {
        use FactKind::*;
        Some(match *event {
            Event::PartitionChanged { ref partition, ref after, .. } if self.is(partition) => {
                let (leader, isr) =
                    (ids((after.leader >= 0).then_some(after.leader).as_slice()), ids(&after.isr));
                let elr =
                    if after.elr.is_empty() { String::new() } else { format!(", ELR {}", ids(&after.elr)) };
                let text = format!("leader {leader}, epoch {}, ISR {isr}{elr}", after.leader_epoch);
                (Isr(isr), text, String::new())
            }
            Event::OffsetsCommitted { ref group, ref offsets } => {
                let (_, offset) = offsets.iter().find(|(partition, _)| self.is(partition))?;
                (Group, format!("offset of group {group}"), offset.to_string())
            }
            _ if !self.is(event.replica()?) => return None,
            Event::RecordsAppended { ref batches, as_leader, .. } => {
                let mark = batches.iter().find(|it| self.is_in(it.base_offset, it.last_offset + 1))?;
                let action = if as_leader { "appends as leader" } else { "copies" };
                let kind = Appended { as_leader, batch: (mark.epoch, mark.crc) };
                (kind, format!("{action}, epoch {}", mark.epoch), range(mark.base_offset, mark.last_offset))
            }
            Event::HighWatermarkAdvanced { from, to, as_leader: true, .. } if self.is_in(from, to) => {
                (HighWatermarkPassed, "the high watermark moves".to_owned(), format!("{from}->{to}"))
            }
            Event::BecameLeader { epoch, start_offset, .. } => {
                (Log, format!("leads epoch {epoch}"), format!("end {start_offset}"))
            }
            Event::LogTruncated { from, to, .. } if self.is_in(to, from) => (
                Lacking { from: Some(from), end: to },
                "truncates its log".to_owned(),
                format!("{from}->{to}"),
            ),
            Event::LogOpened { log_end_offset: end, .. } if !self.is_in(0, end) => {
                (Lacking { from: None, end }, "opens its log".to_owned(), format!("end {end}"))
            }
            Event::LogStartOffsetAdvanced { from, to, .. } if self.is_in(from, to) => {
                (Log, "deletes the head of its log".to_owned(), format!("start {to}"))
            }
            _ => return None,
        })
    }

    fn client_row(&self, event: &ClientEvent) -> Option<Row> {
        use ClientEvent::*;
        let has = |partitions: &[TopicPartition]| partitions.iter().any(|it| self.is(it));
        Some(match event {
            BatchAcked { partition, base_offset, records, .. } if self.is(partition) => {
                let record = records.get(usize::try_from(self.offset? - base_offset).ok()?)?;
                (FactKind::Acked(record.number), "is acknowledged".to_owned(), self.offset?.to_string())
            }
            BatchRetried { partition, error, records, .. } if self.is(partition) => {
                let (first, last) = (records.first()?.number, records.last()?.number);
                let text = format!("tries {} again after {error}", range(first as i64, last as i64));
                (FactKind::Retried(first..=last), text, String::new())
            }
            Polled(polled) if self.is(&polled.partition) => {
                let record = polled.records.iter().find(|it| Some(it.offset) == self.offset)?;
                (FactKind::Read, "reads it".to_owned(), record.offset.to_string())
            }
            PartitionsAssigned { owned, .. } if has(owned) => {
                (FactKind::Owned, "owns the partition".to_owned(), String::new())
            }
            PartitionsRevoked { partitions, .. } | PartitionsLost { partitions, .. } if has(partitions) => {
                (FactKind::Group, "gives the partition up".to_owned(), String::new())
            }
            _ => return None,
        })
    }
}

fn quorum_row(event: &Event) -> Option<Row> {
    let (text, offsets) = match event {
        Event::ElectionWon { epoch, start_offset, .. } => {
            (format!("wins epoch {epoch}"), format!("end {start_offset}"))
        }
        Event::VoteGranted { epoch, candidate, pre_vote: false } => {
            (format!("votes for {candidate} in epoch {epoch}"), String::new())
        }
        Event::MetadataTruncated { from, to } => ("truncates its log".to_owned(), format!("{from}->{to}")),
        _ => return None,
    };
    Some((FactKind::Log, text, offsets))
}

fn range(first: i64, last: i64) -> String {
    if first == last { first.to_string() } else { format!("{first}-{last}") }
}
