//! Records the events that concern a run's findings while its seed is replayed.
//!
//! Runs are deterministic, so nothing needs to be recorded before the findings are known. The first run has
//! no overhead, and the replay keeps only the relevant events.

use std::sync::Arc;

use broker_core::event::{BatchMark, ChangeReason, Event, PartitionState};
use client::ClientEvent;

use crate::checkers::Subject;
use crate::world::{ProcEvent, SimTime, What};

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
    pub who: Arc<str>,
    /// The node id; `None` for a client.
    pub node: Option<i32>,
    pub what: Told,
}

/// The payload of a recorded event.
#[derive(Clone, Debug, PartialEq)]
pub enum Told {
    /// A batch that contains the watched offset was appended.
    Appended {
        /// False for a follower.
        as_leader: bool,
        mark: BatchMark,
    },
    /// A leader's high watermark passed the watched offset.
    Passed {
        from: i64,
        to: i64,
    },
    /// A broker became leader.
    Leads {
        epoch: i32,
        /// The leader's log end offset.
        start: i64,
    },
    /// A truncation removed the watched offset.
    Cut {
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
    State {
        after: PartitionState,
        reason: ChangeReason,
    },
    /// A batch that contains the watched offset was acknowledged.
    Acked {
        /// The number of the message at that offset.
        number: u64,
    },
    /// A batch was sent again.
    Retried {
        /// The error that caused the retry.
        error: &'static str,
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
    Won {
        epoch: i32,
        /// The winner's log end offset.
        start: i64,
    },
    /// A node granted its vote.
    Voted {
        epoch: i32,
        candidate: i32,
    },
    /// A group's coordinator committed an offset for the partition.
    Committed {
        group: Arc<str>,
        offset: i64,
    },
    /// A member was assigned the partition (`true`), or gave it up (`false`).
    Owns(bool),
}

/// The events that concern one finding.
#[derive(Clone, Debug)]
pub struct Recording {
    watch: Watch,
    /// In chronological order.
    pub facts: Vec<Fact>,
}

/// Maximum number of facts in a recording, which is more than an explanation needs. Later facts are dropped.
const KEPT: usize = 10_000;

impl Recording {
    pub fn of(watch: Watch) -> Recording {
        Recording { watch, facts: Vec::new() }
    }

    /// Records an event if it concerns the finding.
    pub fn hear(&mut self, at: SimTime, who: &Arc<str>, node: Option<i32>, what: &What) {
        if self.facts.len() >= KEPT {
            return;
        }
        let mut keep = |what| self.facts.push(Fact { at, who: who.clone(), node, what });
        match what {
            What::Node(event) => {
                if let Some(told) = of_node(&self.watch, event) {
                    keep(told);
                }
            }
            What::Client(event) => {
                if let Some(told) = of_client(&self.watch, event) {
                    keep(told);
                }
            }
            What::Proc(event) if node.is_some() => keep(Told::Proc(event.clone())),
            What::Disk(text) | What::BitFlipped { text, .. } if node.is_some() => {
                keep(Told::Disk(text.clone()))
            }
            _ => {}
        }
    }
}

impl Watch {
    fn is(&self, topic: &str, partition: i32) -> bool {
        matches!(&self.subject, Subject::Partition(t, p) if t == topic && *p == partition)
    }

    fn holds(&self, from: i64, to: i64) -> bool {
        self.offset.is_some_and(|offset| (from..to).contains(&offset))
    }
}

fn of_node(watch: &Watch, event: &Event) -> Option<Told> {
    let at = |p: &broker_core::event::TopicPartition| watch.is(&p.topic, p.partition);
    match event {
        Event::RecordsAppended { partition, batches, as_leader, .. } if at(partition) => {
            let mark = *batches.iter().find(|mark| watch.holds(mark.base_offset, mark.last_offset + 1))?;
            Some(Told::Appended { as_leader: *as_leader, mark })
        }
        Event::HighWatermarkAdvanced { partition, from, to, as_leader: true } if at(partition) => {
            watch.holds(*from, *to).then_some(Told::Passed { from: *from, to: *to })
        }
        Event::BecameLeader { partition, epoch, start_offset, .. } if at(partition) => {
            Some(Told::Leads { epoch: *epoch, start: *start_offset })
        }
        Event::LogTruncated { partition, from, to, .. } if at(partition) => {
            watch.holds(*to, *from).then_some(Told::Cut { from: *from, to: *to })
        }
        Event::LogOpened { partition, log_end_offset, .. } if at(partition) => {
            Some(Told::Opened { end: *log_end_offset })
        }
        Event::LogStartOffsetAdvanced { partition, from, to, .. } if at(partition) => {
            watch.holds(*from, *to).then_some(Told::Deleted { to: *to })
        }
        Event::PartitionChanged { partition, after, reason, .. } if at(partition) => {
            Some(Told::State { after: PartitionState::clone(after), reason: *reason })
        }
        Event::OffsetsCommitted { group, offsets } => {
            let (_, offset) = offsets.iter().find(|(partition, _)| at(partition))?;
            Some(Told::Committed { group: group.clone(), offset: *offset })
        }
        Event::ElectionWon { epoch, start_offset, .. } if watch.subject == Subject::Quorum => {
            Some(Told::Won { epoch: *epoch, start: *start_offset })
        }
        Event::VoteGranted { epoch, candidate, pre_vote: false } if watch.subject == Subject::Quorum => {
            Some(Told::Voted { epoch: *epoch, candidate: *candidate })
        }
        Event::MetadataTruncated { from, to } if watch.subject == Subject::Quorum => {
            Some(Told::Cut { from: *from, to: *to })
        }
        _ => None,
    }
}

fn of_client(watch: &Watch, event: &ClientEvent) -> Option<Told> {
    let at = |p: &broker_core::event::TopicPartition| watch.is(&p.topic, p.partition);
    match event {
        ClientEvent::BatchAcked { partition, base_offset, records }
            if watch.is(&partition.topic, partition.partition)
                && watch.holds(*base_offset, base_offset + records.len() as i64) =>
        {
            let at = (watch.offset? - base_offset) as usize;
            Some(Told::Acked { number: records[at].number })
        }
        ClientEvent::BatchRetried { partition, error, records }
            if watch.is(&partition.topic, partition.partition) =>
        {
            let numbers = (records.first()?.number, records.last()?.number);
            Some(Told::Retried { error, numbers })
        }
        ClientEvent::Polled(polled) if watch.is(&polled.partition.topic, polled.partition.partition) => {
            let (first, last) = (polled.records.first()?.offset, polled.records.last()?.offset);
            watch.holds(first, last + 1).then_some(Told::Read)
        }
        ClientEvent::PartitionsAssigned { owned, .. } if owned.iter().any(at) => Some(Told::Owns(true)),
        ClientEvent::PartitionsRevoked { partitions, .. }
        | ClientEvent::PartitionsLost { partitions, .. }
            if partitions.iter().any(at) =>
        {
            Some(Told::Owns(false))
        }
        _ => None,
    }
}
