//! Converts anomalies of the client history and of transactions into violations with a description.

use super::Checkers;
use crate::history::{Anomaly, Message, PartitionIndex};
use crate::ledger::Loss;
use crate::transactions::TransactionAnomaly;
use crate::{Checker, Detail, ExemptionKind, Observation, Violation};

/// Describes a transaction that will never end.
pub(super) fn hanging((topic, partition): &(String, i32), producer: i64, since: i64) -> Violation {
    let text = format!(
        "A transaction of producer {producer} has been open in {topic}-{partition} since offset {since}. No coordinator will end it, so consumers that read only committed records wait for ever."
    );
    Observation::at(Checker::HangingTransaction, since, text)
        .with(Detail::OpenTransaction(producer))
        .on_partition(topic, *partition)
}

impl Checkers {
    /// Describes a transaction anomaly. It is exempt if a `read_uncommitted` consumer read the record.
    pub(super) fn transaction_violation(&self, finding: &TransactionAnomaly) -> Violation {
        let TransactionAnomaly {
            checker,
            at,
            offset,
            transaction: (transactional_id, number),
            uncommitted,
            outcome,
        } = finding;
        let reader = if *uncommitted {
            "with isolation.level=read_uncommitted"
        } else {
            "with isolation.level=read_committed"
        };
        let predicate = match checker {
            Checker::AbortedRead => format!("was aborted. A consumer {reader} read"),
            Checker::PrecommittedRead => {
                "was neither committed nor aborted yet when its own program read".to_owned()
            }
            Checker::ReadCommitted => {
                format!("was neither committed nor aborted yet when a consumer {reader} read")
            }
            _ => "is there only in part. The final read of all committed records found some of it, but not"
                .to_owned(),
        };
        let (topic, partition) = self.history.name(*at);
        let text = format!(
            "Transaction {number} of {transactional_id} {predicate} offset {offset} of {topic}-{partition}."
        );
        let detail = Detail::Transaction(Box::new(outcome.clone()));
        let violation = Observation::at(*checker, *offset, text).with(detail).on_partition(&topic, partition);
        if *uncommitted { violation.allowed_by(ExemptionKind::ReadsUncommitted) } else { violation }
    }

    /// Describes the first record of a loss.
    pub(super) fn lost_write(&self, at: PartitionIndex, loss: &Loss) -> Violation {
        let (topic, partition) = self.history.topic_and_number(at);
        let writer = &self.ledger.writers[&loss.entry.writer];
        let record = match &loss.detail {
            Detail::Message(message) => self.message(*message),
            Detail::Transaction(outcome) => format!("A record of a committed transaction of {}", outcome.id),
            _ => format!("A record of {}", writer.process),
        };
        let offset = Some(loss.entry.offsets.start).filter(|offset| *offset >= 0);
        let text = match offset {
            Some(offset) => format!(
                "{record} was acknowledged at offset {offset} of {topic}-{partition}, and {}.",
                loss.sign
            ),
            None => format!("{record} was sent to {topic}-{partition}, and {}.", loss.sign),
        };
        let observation =
            Observation { checker: Checker::LostWrite, offset, detail: loss.detail.clone(), text };
        observation.on_partition(topic, partition)
    }

    /// Returns the names of the lost messages that have one, in the order in which each producer sent them.
    pub fn lost_names(&self) -> Vec<String> {
        // Most runs have no names, and some lose very many messages.
        if self.history.named.is_empty() {
            return Vec::new();
        }
        let mut lost = self.ledger.lost_messages().to_vec();
        lost.sort_unstable();
        lost.iter().filter_map(|message| Some(self.history.named.get(message)?.name.to_string())).collect()
    }

    fn message(&self, message: Message) -> String {
        if let Some(named) = self.history.named.get(&message) {
            return named.name.to_string();
        }
        let name =
            self.settings.producers.get(message.client as usize).map_or("?", |producer| &producer.name);
        format!("{name}-{}", message.number)
    }

    pub(super) fn history_violation(&self, anomaly: &Anomaly) -> Violation {
        let name = |(topic, partition): &(String, i32)| format!("{topic}-{partition}");
        let (checker, at, offset, text) = match anomaly {
            Anomaly::InconsistentOffset { partition, offset, first, second } => {
                let (first, second) = (self.message(*first), self.message(*second));
                let text = format!(
                    "Clients were told that offset {offset} of {} holds {first}, and later that it holds {second}.",
                    name(partition)
                );
                (Checker::InconsistentOffsets, partition, offset, text)
            }
            Anomaly::Duplicate { partition, offset, message } => {
                let text = format!(
                    "{} is in the log more than once, again at offset {offset} of {}.",
                    self.message(*message),
                    name(partition)
                );
                (Checker::Duplicate, partition, offset, text)
            }
            Anomaly::Unseen { partition, offset, message } => {
                let text = format!(
                    "{} was acknowledged at offset {offset} of {}. At the end, the partition could not be read up to there.",
                    self.message(*message),
                    name(partition)
                );
                (Checker::Unseen, partition, offset, text)
            }
        };
        // With `acks=0`, no offset is known.
        let observation = if *offset < 0 {
            Observation::new(checker, text)
        } else {
            Observation::at(checker, *offset, text)
        };
        let detail = match anomaly {
            Anomaly::InconsistentOffset { first, second, .. } => Detail::TwoMessages(*first, *second),
            Anomaly::Duplicate { message, .. } | Anomaly::Unseen { message, .. } => Detail::Message(*message),
        };
        observation.with(detail).on_partition(&at.0, at.1)
    }
}
