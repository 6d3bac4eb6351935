//! History of transactional copiers. Each transaction is one operation, whose contents are filled in when it
//! ends.

use client::event::TransactionEnd;
use client::{ClientEvent, MessageId, SubmittedMessage, TopicPartition};
use jepsen::{F, Kind};

use super::{Export, Mop, Payload, Process, Transaction, Value, merge_into_poll};

impl Export {
    pub(super) fn on_copier_event(
        &mut self,
        at: u64,
        process: Process,
        open: &mut Option<Transaction>,
        event: &ClientEvent,
    ) {
        match (event, open.as_mut()) {
            (ClientEvent::TransactionBegan { .. }, None) => {
                self.push_entry(at, process, Kind::Invoke, F::Txn, Payload::Mops(Vec::new()));
                *open = Some(Transaction { entry: self.entries.len() - 1, ..Transaction::default() });
            }
            (ClientEvent::TransactionEnded { end, .. }, Some(_)) => {
                let transaction = open.take().expect("the match arm requires an open transaction");
                let (kind, error) = match end {
                    TransactionEnd::Committed => (Kind::Ok, None),
                    TransactionEnd::Aborted => (Kind::Fail, Some("aborted")),
                    TransactionEnd::Indefinite => (Kind::Info, Some("commit-in-doubt")),
                };
                self.end_transaction(at, process, transaction, kind, error);
            }
            (ClientEvent::MessagesMade { first, .. }, Some(transaction)) => transaction.next = *first,
            (ClientEvent::Polled(polled), Some(transaction)) => {
                for record in &polled.records {
                    transaction.sources.insert(transaction.next, record.message);
                    transaction.next += 1;
                }
                let part = self.part(polled);
                match transaction.polls.last_mut() {
                    Some((poll, Mop::Poll(parts))) if *poll == polled.poll => merge_into_poll(parts, part),
                    _ => {
                        let mut parts = Vec::new();
                        merge_into_poll(&mut parts, part);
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

    fn copy_sent(
        &mut self,
        transaction: &mut Transaction,
        partition: &TopicPartition,
        records: &[SubmittedMessage],
    ) {
        let key = self.key(&partition.topic, partition.partition);
        for record in records {
            let Some(&message) = transaction.sources.get(&record.number) else { continue };
            if message.client == MessageId::FOREIGN || transaction.sends.contains_key(&record.number) {
                continue;
            }
            let copies = self.copies.entry((key, message)).or_insert(0);
            let value = Value { message, copy: *copies };
            *copies += 1;
            transaction.sends.insert(record.number, Mop::Send { key, offset: None, value });
        }
    }

    fn copy_acked(&mut self, transaction: &mut Transaction, base: i64, records: &[SubmittedMessage]) {
        for (i, record) in records.iter().enumerate().filter(|_| base >= 0) {
            if let Some(Mop::Send { key, offset, value }) = transaction.sends.get_mut(&record.number) {
                *offset = Some(base + i as i64);
                self.copy_at_offset.insert((*key, base + i as i64), *value);
            }
        }
    }

    /// Completes a transaction. Its contents are known only now, so this also fills in the invocation.
    pub(super) fn end_transaction(
        &mut self,
        at: u64,
        process: Process,
        transaction: Transaction,
        kind: Kind,
        error: Option<&'static str>,
    ) {
        let polls = transaction.polls.into_iter().map(|(_, poll)| poll);
        let mops: Vec<Mop> = polls.chain(transaction.sends.into_values()).collect();
        let invocation = mops.iter().map(|mop| match *mop {
            Mop::Send { key, value, .. } => Mop::Send { key, offset: None, value },
            Mop::Poll(_) => Mop::Poll(Vec::new()),
        });
        self.entries[transaction.entry].payload = Payload::Mops(invocation.collect());
        self.complete(at, process, kind, F::Txn, mops, error);
        self.entries.last_mut().expect("an entry was pushed above").rebalanced = transaction.rebalanced;
    }
}
