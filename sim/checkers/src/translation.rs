//! The events into which an add-on translates frames, and by which the checkers judge its clients like any other.

use std::ops::Range;
use std::sync::Arc;

use client::ClientEvent;
use wire::TopicPartition;
use world::{ProcId, SimTime};

use crate::groups::Call;
use crate::history::{Content, Message, Witness};
use crate::ledger::Ack;
use crate::suite::{Checkers, ClientInfo, TransactionalFetch};

#[derive(Clone, Debug)]
pub enum Translated {
    /// What a simulated client would report.
    Client {
        /// The key of the event's transaction, which is unique among all programs.
        transaction: Option<usize>,
        /// False if a batch was acknowledged without an offset, or with that of another batch.
        has_own_offset: bool,
        event: ClientEvent,
    },
    /// A batch was sent, whose records quote the messages `names`.
    Sent {
        topic: Arc<str>,
        is_transactional: bool,
        names: Vec<Message>,
    },
    /// A retry of an idempotent producer got OUT_OF_ORDER_SEQUENCE_NUMBER.
    Refused {
        partition: TopicPartition,
        producer_id: i64,
        first_sent: SimTime,
    },
    /// A transaction has the epoch of the one that `began` then, whose EndTxn got no response.
    FollowsUnansweredEnd {
        transaction: usize,
        began: SimTime,
    },
    /// The records of an acknowledged batch.
    Placed {
        partition: TopicPartition,
        ack: Ack,
        contents: Vec<Content>,
    },
    /// The records of a fetched batch.
    Fetched {
        partition: TopicPartition,
        broker: i32,
        transactional: Option<TransactionalFetch>,
        records: Vec<(i64, Content)>,
    },
    CommitSent {
        group: Arc<str>,
        offsets: Vec<(TopicPartition, i64)>,
    },
    Committed {
        call: Call,
        group: Arc<str>,
        offsets: Vec<(TopicPartition, i64)>,
    },
    /// The response to an OffsetFetch request.
    Returned {
        call: Call,
        group: Arc<str>,
        offsets: Vec<(TopicPartition, i64)>,
    },
}

/// Returns the index under which the checkers know a transaction. A program may have many open at once, so each is a
/// client to itself. These indexes count down from `usize::MAX`, which is that of the writes outside transactions,
/// and so never meet those of simulated clients.
fn client_index(transaction: Option<usize>) -> usize {
    usize::MAX - transaction.map_or(0, |key| key + 1)
}

impl Translated {
    pub fn of_transaction(key: usize, event: ClientEvent) -> Translated {
        Translated::Client { transaction: Some(key), has_own_offset: true, event }
    }

    /// Passes an event of the process `name` to the checkers.
    pub fn report(self, checkers: &mut Checkers, proc: ProcId, name: &Arc<str>, at: SimTime) {
        // A recording can have millions of records. The checks that keep something for each written one serve only to
        // tell whether Kafka allows a loss, which the check of a recording does not ask.
        let keeps_writes = !checkers.is_recording();

        checkers.set_time(at);
        match self {
            Translated::Client { transaction, has_own_offset, event } => {
                let index = client_index(transaction);
                let transactional = transaction.is_some() && has_own_offset && keeps_writes;
                let client =
                    ClientInfo { proc, index, producer: None, transactional, reads_committed: false };
                checkers.on_client_event(client, &event);
            }
            Translated::Sent { topic, is_transactional, names } => {
                checkers.on_unnamed_batch(topic, is_transactional, names);
            }
            Translated::Refused { partition, producer_id, first_sent } => {
                checkers.on_retry_refused(&partition, producer_id, first_sent);
            }
            Translated::FollowsUnansweredEnd { transaction, began } => {
                checkers.on_unanswered_end(client_index(Some(transaction)), began);
            }
            Translated::Placed { partition, ack, contents } if keeps_writes => {
                checkers.on_contents_acked(&partition, ack, name.clone(), &contents);
            }
            Translated::Placed { .. } => {}
            Translated::Fetched { partition, broker, transactional, records } => {
                let witness = Arc::new(Witness { client: name.clone(), broker, at, acks: None });
                checkers.on_contents_fetched(&partition, &witness, transactional, &records);
            }
            Translated::CommitSent { group, offsets } => {
                checkers.groups.returned.on_commit_sent(&group, &offsets)
            }
            Translated::Committed { call, group, offsets } => {
                checkers.groups.returned.on_committed(&call, &group, &offsets);
            }
            Translated::Returned { call, group, offsets } => {
                checkers.groups.returned.on_returned(&call, &group, &offsets);
            }
        }
    }
}

/// The checkers as an add-on gets them. It can tell them what its clients have done, and cannot change a finding.
pub struct CheckerInput<'a>(&'a mut Checkers);

impl<'a> CheckerInput<'a> {
    pub fn new(checkers: &'a mut Checkers) -> CheckerInput<'a> {
        CheckerInput(checkers)
    }

    pub fn checkers(&self) -> &Checkers {
        self.0
    }

    /// Takes an event of the process `name`.
    pub fn on_event(&mut self, event: Translated, proc: ProcId, name: &Arc<str>, at: SimTime) {
        event.report(self.0, proc, name, at);
    }

    /// Takes the offsets that a client has fetched for a group.
    pub fn on_read(&mut self, group: &Arc<str>, partition: &TopicPartition, offsets: Range<i64>) {
        self.0.read_by_other(group, partition, offsets);
    }

    /// Takes the records that the final read has found in a partition.
    pub fn on_final_contents(
        &mut self,
        partition: &TopicPartition,
        records: impl Iterator<Item = (i64, Content)>,
    ) {
        self.0.on_final_contents(partition, records);
    }
}
