//! Records the events that concern a run's findings while its seed is replayed.
//!
//! Runs are deterministic, so nothing needs to be recorded before the findings are known. The first run has
//! no overhead, and the replay keeps only the relevant events.

use std::sync::Arc;

use broker_core::event::{BatchMark, ChangeReason, Event, PartitionState};
use checkers::Subject;
use client::ClientEvent;
use scenario::ClusterId;
use wire::ErrorCode;
use world::{ProcEvent, SimEventKind, SimTime};

/// Selects the events that a recording keeps.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Watch {
    /// The partition, quorum or broker of the finding.
    pub subject: Subject,
    /// An offset in the subject's log.
    pub offset: Option<i64>,
}

/// A recorded event.
#[derive(Clone, Debug, PartialEq)]
pub struct Fact {
    pub at: SimTime,
    /// The name of the node or client.
    pub process: Arc<str>,
    /// The node id; `None` for a client.
    pub node: Option<i32>,
    pub kind: FactKind,
}

/// The payload of a recorded event.
#[derive(Clone, Debug, PartialEq)]
pub enum FactKind {
    /// A batch that contains the watched offset was appended.
    Appended {
        /// False for a follower.
        as_leader: bool,
        mark: BatchMark,
    },
    /// A leader's high watermark passed the watched offset.
    HighWatermarkPassed { from: i64, to: i64 },
    /// A broker became leader.
    BecameLeader {
        epoch: i32,
        /// The leader's log end offset.
        start: i64,
    },
    /// A truncation removed the watched offset.
    Truncated {
        /// The log end offset before the truncation.
        from: i64,
        to: i64,
    },
    /// A log was opened.
    Opened {
        /// The log end offset.
        end: i64,
    },
    /// A log start offset passed the watched offset.
    Deleted {
        /// The log start offset.
        to: i64,
    },
    /// The controller committed a partition state.
    State { after: PartitionState, reason: ChangeReason },
    /// A batch that contains the watched offset was acknowledged.
    Acked {
        /// The number of the message at that offset.
        number: u64,
    },
    /// A batch was sent again.
    Retried {
        /// The error that caused the retry.
        error: ErrorCode,
        /// The numbers of the first and the last message.
        numbers: (u64, u64),
    },
    /// A poll returned the record at the watched offset.
    Read,
    /// An event of a node's process.
    Proc(ProcEvent),
    /// An event of a node's disk.
    Disk(String),
    /// A node won an election of the quorum.
    ElectionWon {
        epoch: i32,
        /// The winner's log end offset.
        start: i64,
    },
    /// A node granted its vote.
    Voted { epoch: i32, candidate: i32 },
    /// A group's coordinator committed an offset for the partition.
    Committed { group: Arc<str>, offset: i64 },
    /// A member was assigned the partition (`true`), or gave it up (`false`).
    Owns(bool),
}

/// The events that concern one finding.
#[derive(Clone, Debug)]
pub struct Recording {
    watch: Watch,
    /// The cluster of the finding.
    pub cluster: ClusterId,
    /// In chronological order.
    pub facts: Vec<Fact>,
}

/// Maximum number of facts in a recording, which is more than an explanation needs. Later facts are dropped.
const MAX_FACTS: usize = 10_000;

impl Recording {
    pub fn new(watch: Watch) -> Recording {
        Recording { watch, cluster: ClusterId::FIRST, facts: Vec::new() }
    }

    pub fn in_cluster(self, cluster: ClusterId) -> Recording {
        Recording { cluster, ..self }
    }

    /// Records an event if it concerns the finding.
    pub fn on_event(&mut self, at: SimTime, process: &Arc<str>, node: Option<i32>, payload: &SimEventKind) {
        if self.facts.len() >= MAX_FACTS {
            return;
        }
        let mut keep = |payload| self.facts.push(Fact { at, process: process.clone(), node, kind: payload });
        match payload {
            SimEventKind::Node(event) => {
                if let Some(fact) = node_fact(&self.watch, event) {
                    keep(fact);
                }
            }
            SimEventKind::Client(event) => {
                if let Some(fact) = client_fact(&self.watch, event) {
                    keep(fact);
                }
            }
            SimEventKind::Proc(event) if node.is_some() => keep(FactKind::Proc(event.clone())),
            SimEventKind::Disk(text) | SimEventKind::BitFlipped { text, .. } if node.is_some() => {
                keep(FactKind::Disk(text.clone()))
            }
            _ => {}
        }
    }
}

impl Watch {
    fn is_partition(&self, topic: &str, partition: i32) -> bool {
        matches!(&self.subject, Subject::Partition(t, p) if t == topic && *p == partition)
    }

    fn offset_in(&self, from: i64, to: i64) -> bool {
        self.offset.is_some_and(|offset| (from..to).contains(&offset))
    }
}

fn node_fact(watch: &Watch, event: &Event) -> Option<FactKind> {
    let is_watched = |p: &broker_core::event::TopicPartition| watch.is_partition(&p.topic, p.partition);
    match event {
        Event::RecordsAppended { partition, batches, as_leader, .. } if is_watched(partition) => {
            let mark =
                *batches.iter().find(|mark| watch.offset_in(mark.base_offset, mark.last_offset + 1))?;
            Some(FactKind::Appended { as_leader: *as_leader, mark })
        }
        Event::HighWatermarkAdvanced { partition, from, to, as_leader: true } if is_watched(partition) => {
            watch.offset_in(*from, *to).then_some(FactKind::HighWatermarkPassed { from: *from, to: *to })
        }
        Event::BecameLeader { partition, epoch, start_offset, .. } if is_watched(partition) => {
            Some(FactKind::BecameLeader { epoch: *epoch, start: *start_offset })
        }
        Event::LogTruncated { partition, from, to, .. } if is_watched(partition) => {
            watch.offset_in(*to, *from).then_some(FactKind::Truncated { from: *from, to: *to })
        }
        Event::LogOpened { partition, log_end_offset, .. } if is_watched(partition) => {
            Some(FactKind::Opened { end: *log_end_offset })
        }
        Event::LogStartOffsetAdvanced { partition, from, to, .. } if is_watched(partition) => {
            watch.offset_in(*from, *to).then_some(FactKind::Deleted { to: *to })
        }
        Event::PartitionChanged { partition, after, reason, .. } if is_watched(partition) => {
            Some(FactKind::State { after: PartitionState::clone(after), reason: *reason })
        }
        Event::OffsetsCommitted { group, offsets } => {
            let (_, offset) = offsets.iter().find(|(partition, _)| is_watched(partition))?;
            Some(FactKind::Committed { group: group.clone(), offset: *offset })
        }
        Event::ElectionWon { epoch, start_offset, .. } if watch.subject == Subject::Quorum => {
            Some(FactKind::ElectionWon { epoch: *epoch, start: *start_offset })
        }
        Event::VoteGranted { epoch, candidate, pre_vote: false } if watch.subject == Subject::Quorum => {
            Some(FactKind::Voted { epoch: *epoch, candidate: *candidate })
        }
        Event::MetadataTruncated { from, to } if watch.subject == Subject::Quorum => {
            Some(FactKind::Truncated { from: *from, to: *to })
        }
        _ => None,
    }
}

fn client_fact(watch: &Watch, event: &ClientEvent) -> Option<FactKind> {
    let at = |p: &broker_core::event::TopicPartition| watch.is_partition(&p.topic, p.partition);
    match event {
        ClientEvent::BatchAcked { partition, base_offset, records, .. }
            if watch.is_partition(&partition.topic, partition.partition)
                && watch.offset_in(*base_offset, base_offset + records.len() as i64) =>
        {
            let at = (watch.offset? - base_offset) as usize;
            Some(FactKind::Acked { number: records[at].number })
        }
        ClientEvent::BatchRetried { partition, error, records }
            if watch.is_partition(&partition.topic, partition.partition) =>
        {
            let numbers = (records.first()?.number, records.last()?.number);
            Some(FactKind::Retried { error: *error, numbers })
        }
        ClientEvent::Polled(polled)
            if watch.is_partition(&polled.partition.topic, polled.partition.partition) =>
        {
            let (first, last) = (polled.records.first()?.offset, polled.records.last()?.offset);
            watch.offset_in(first, last + 1).then_some(FactKind::Read)
        }
        ClientEvent::PartitionsAssigned { owned, .. } if owned.iter().any(at) => Some(FactKind::Owns(true)),
        ClientEvent::PartitionsRevoked { partitions, .. }
        | ClientEvent::PartitionsLost { partitions, .. }
            if partitions.iter().any(at) =>
        {
            Some(FactKind::Owns(false))
        }
        _ => None,
    }
}
