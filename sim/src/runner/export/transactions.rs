//! History of transactional copiers. Each transaction is one operation, whose contents are filled in when it
//! ends.

use client::event::TransactionEnd;
use client::{ClientEvent, Made, MessageId, TopicPartition};

use super::{About, Export, Mop, Process, Transaction, Value, add};
use crate::checkers::jepsen::{F, Kind};

impl Export {
    pub(super) fn hear_copier(
        &mut self,
        at: u64,
        process: Process,
        open: &mut Option<Transaction>,
        event: &ClientEvent,
    ) {
        match (event, open.as_mut()) {
            (ClientEvent::TransactionBegan { .. }, None) => {
                self.tell(at, process, Kind::Invoke, F::Txn, About::Mops(Vec::new()));
                *open = Some(Transaction { entry: self.entries.len() - 1, ..Transaction::default() });
            }
            (ClientEvent::TransactionEnded { end, .. }, Some(_)) => {
                let transaction = open.take().expect("the match arm requires an open transaction");
                let (kind, error) = match end {
                    TransactionEnd::Committed => (Kind::Ok, None),
                    TransactionEnd::Aborted => (Kind::Fail, Some("aborted")),
                    TransactionEnd::Indefinite => (Kind::Info, Some("commit-in-doubt")),
                };
                self.end(at, process, transaction, kind, error);
            }
            (ClientEvent::MessagesMade { first, .. }, Some(transaction)) => transaction.next = *first,
            (ClientEvent::Polled(polled), Some(transaction)) => {
                for record in &polled.records {
                    transaction.made.insert(transaction.next, record.message);
                    transaction.next += 1;
                }
                let part = self.part(polled);
                match transaction.polls.last_mut() {
                    Some((poll, Mop::Poll(parts))) if *poll == polled.poll => add(parts, part),
                    _ => {
                        let mut parts = Vec::new();
                        add(&mut parts, part);
                        transaction.polls.push((polled.poll, Mop::Poll(parts)));
                    }
                }
            }
            (ClientEvent::BatchSent { partition, records, .. }, Some(transaction)) => {
                self.copy_sent(transaction, partition, records);
            }
            (ClientEvent::BatchAcked { base_offset, records, .. }, Some(transaction)) => {
                self.copy_acked(transaction, *base_offset, records);
            }
            (
                ClientEvent::PartitionsAssigned { partitions, .. }
                | ClientEvent::PartitionsRevoked { partitions, .. }
                | ClientEvent::PartitionsLost { partitions, .. },
                Some(transaction),
            ) => {
                let keys = partitions.iter().map(|p| self.key(&p.topic, p.partition));
                transaction.rebalanced.extend(keys);
            }
            _ => {}
        }
    }

    fn copy_sent(&mut self, transaction: &mut Transaction, partition: &TopicPartition, records: &[Made]) {
        let key = self.key(&partition.topic, partition.partition);
        for made in records {
            let Some(&message) = transaction.made.get(&made.number) else { continue };
            if message.client == MessageId::FOREIGN || transaction.sends.contains_key(&made.number) {
                continue;
            }
            let copies = self.copies.entry((key, message)).or_insert(0);
            let value = Value { message, copy: *copies };
            *copies += 1;
            transaction.sends.insert(made.number, Mop::Send { key, offset: None, value });
        }
    }

    fn copy_acked(&mut self, transaction: &mut Transaction, base: i64, records: &[Made]) {
        for (i, made) in records.iter().enumerate().filter(|_| base >= 0) {
            if let Some(Mop::Send { key, offset, value }) = transaction.sends.get_mut(&made.number) {
                *offset = Some(base + i as i64);
                self.placed.insert((*key, base + i as i64), *value);
            }
        }
    }

    /// Completes a transaction. Its contents are known only now, so this also fills in the invocation.
    pub(super) fn end(
        &mut self,
        at: u64,
        process: Process,
        transaction: Transaction,
        kind: Kind,
        error: Option<&'static str>,
    ) {
        let polls = transaction.polls.into_iter().map(|(_, poll)| poll);
        let mops: Vec<Mop> = polls.chain(transaction.sends.into_values()).collect();
        let asked = mops.iter().map(|mop| match *mop {
            Mop::Send { key, value, .. } => Mop::Send { key, offset: None, value },
            Mop::Poll(_) => Mop::Poll(Vec::new()),
        });
        self.entries[transaction.entry].about = About::Mops(asked.collect());
        self.complete(at, process, kind, F::Txn, mops, error);
        self.entries.last_mut().expect("an entry was pushed above").rebalanced = transaction.rebalanced;
    }
}
