//! Lists what the frames of programs show as operations, for a history file, a film or statistics.

use std::collections::BTreeMap;

use account::ClientReport;
use history::operations::{Operations, Outcome, PollOperation, RecordId, SendOperation};
use wire::ErrorCode;

use super::case::Case;
use super::journal::{Answer, Attempt, Read};
use super::log::{Fate, SendId, acked_offset};

pub(super) fn list(cases: &[Case<'_>]) -> Operations {
    let mut operations = Operations::default();
    // The send at each offset by its content, and the last send with each content for those without an offset.
    let mut placed = BTreeMap::new();
    let mut unplaced = BTreeMap::new();
    for case in cases {
        for sends in case.records() {
            let send = case.send_operation(&sends);
            let index = operations.sends.len();
            for id in sends {
                let attempt = case.attempt(id);
                let record = case.record(id);
                let offset = acked_offset(id, attempt).or(case.found_at(id));
                match offset {
                    Some(offset) => placed.insert((&attempt.partition, offset, record.fingerprint), index),
                    None => {
                        unplaced.insert((&attempt.partition, record.create_time, record.fingerprint), index)
                    }
                };
            }
            operations.sends.push(send);
        }
    }
    for case in cases {
        for Read { exchange, partition, records, .. } in &case.journal.reads.all {
            let records = records.iter().map(|record| {
                let sent = (placed.get(&(partition, record.offset, record.fingerprint)))
                    .or_else(|| unplaced.get(&(partition, record.create_time, record.fingerprint)));
                let id = sent.map(|index| RecordId::Sent(*index)).or(record.name.map(RecordId::Message));
                (record.offset, id.unwrap_or(RecordId::Foreign))
            });
            operations.polls.push(PollOperation {
                process: case.journal.runs[exchange.answered.run].process.clone(),
                partition: partition.clone(),
                sent: exchange.sent.time,
                received: exchange.answered.at.time,
                records: records.collect(),
            });
        }
    }
    operations
}

impl Case<'_> {
    /// Counts the program's operations without listing them. The ledger has the acknowledged and the lost ones.
    pub(super) fn statistics(&self) -> ClientReport {
        let (mut client, mut latencies) = (ClientReport::default(), Vec::new());
        for sends in self.records() {
            let send = self.send_operation(&sends);
            client.sent += 1;
            match send.outcome {
                Outcome::Acknowledged => {}
                Outcome::Failed => client.failed += 1,
                Outcome::Indefinite => client.indefinite += 1,
            }
            let acked =
                send.completed.filter(|_| send.outcome == Outcome::Acknowledged && send.offset.is_some());
            latencies.extend(acked.map(|at| at.since(send.sent).0));
            if let Some(error) = send.error {
                client.last_error = Some(error.name().to_owned());
            }
        }
        latencies.sort_unstable();
        let percentiles =
            |last: usize| [50, 99, 100].map(|percent| latencies[last * percent / 100] as f64 / 1e6);
        client.latency_ms = latencies.len().checked_sub(1).map(percentiles);
        client.received = self.journal.reads.all.iter().map(|read| read.records.len() as u64).sum();
        client
    }

    fn found_at(&self, id: SendId) -> Option<i64> {
        if let Fate::Found(offset) = self.placement.fate(id) { Some(offset) } else { None }
    }

    fn send_operation(&self, sends: &[SendId]) -> SendOperation {
        let (first, id) = (self.attempt(sends[0]), sends[sends.len() - 1]);
        let (last, attempts) = (self.attempt(id), sends.iter().map(|id| self.attempt(*id)));
        let (outcome, completed) = match (last.transaction, last.answer) {
            (Some(index), _) => {
                let transaction = &self.journal.output.transactions[index];
                let outcome = match transaction.outcome {
                    Some(true) if last.answer.is_acked() => Outcome::Acknowledged,
                    Some(false) => Outcome::Failed,
                    _ => Outcome::Indefinite,
                };
                (outcome, transaction.decided)
            }
            (None, Answer::Acked { at, .. }) => (Outcome::Acknowledged, Some(at)),
            (None, Answer::None) if last.acks == 0 => (Outcome::Acknowledged, Some(last.act.at)),
            (None, Answer::None) => (Outcome::Indefinite, last.abandoned),
            (None, Answer::Error { at, .. }) if attempts.clone().all(was_refused) => {
                (Outcome::Failed, Some(at))
            }
            (None, Answer::Error { at, .. }) => (Outcome::Indefinite, Some(at)),
        };
        let error = attempts.rev().find_map(|attempt| match attempt.answer {
            Answer::Error { error, .. } => Some(error),
            _ => None,
        });
        let found_at: Vec<i64> = sends.iter().filter_map(|id| self.found_at(*id)).collect();
        let offset = acked_offset(id, last);
        SendOperation {
            process: self.journal.runs[first.act.run].process.clone(),
            partition: first.partition.clone(),
            sent: first.act.at.time,
            completed: completed.map(|at| at.time),
            outcome,
            error,
            offset,
            is_lost: found_at.is_empty() && offset.is_some() && self.gone(&[id]).is_some(),
            found_at,
            transaction: first.transaction.map(|index| (self.index, index)),
            names: self.record(id).names.to_vec(),
        }
    }
}

/// Returns whether a broker gives the error of an attempt only before it appends the batch.
fn was_refused(attempt: &Attempt) -> bool {
    let Answer::Error { error, .. } = attempt.answer else { return false };
    [
        ErrorCode::NOT_ENOUGH_REPLICAS,
        ErrorCode::MESSAGE_TOO_LARGE,
        ErrorCode::RECORD_LIST_TOO_LARGE,
        ErrorCode::INVALID_RECORD,
        ErrorCode::INVALID_TIMESTAMP,
        ErrorCode::CORRUPT_MESSAGE,
        ErrorCode::TOPIC_AUTHORIZATION_FAILED,
    ]
    .contains(&error)
}
