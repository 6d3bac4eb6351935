//! Adds the operations that the frames of programs show, at the end of a run.
//!
//! Each send, transaction and fetch is a process of its own. Frames do not show which of them one thread performed, and a
//! library may discard what it has fetched, so only the order within one operation is a claim that can be checked.

use std::collections::BTreeMap;

use client::MessageId;
use history::operations::{Operations, Outcome, RecordId, SendOperation};
use jepsen::{F, Kind};
use wire::sorted::SortedMap;

use super::{Export, Mop, Payload, Process, Value};

/// The operations of one process of a program, as indexes into [`Operations`].
#[derive(Default)]
struct Indexes {
    /// The sends of each transaction, or a single one.
    writes: Vec<Vec<usize>>,
    polls: Vec<usize>,
}

impl Export {
    /// Merges the operations into the history. `end` completes those that have no outcome.
    pub(super) fn add_programs(&mut self, operations: &Operations, end: u64) {
        let ids = self.number_records(&operations.sends);
        self.identify_polled_records(&operations.sends, &ids);
        let mut by_process: SortedMap<&str, Indexes> = SortedMap::new();
        let mut transactions = BTreeMap::new();
        for (index, send) in operations.sends.iter().enumerate() {
            let writes = &mut by_process.entry(&send.process).or_default().writes;
            let position =
                send.transaction.map_or(writes.len(), |id| *transactions.entry(id).or_insert(writes.len()));
            writes.resize_with(writes.len().max(position + 1), Vec::new);
            writes[position].push(index);
        }
        for (index, poll) in operations.polls.iter().enumerate() {
            by_process.entry(&poll.process).or_default().polls.push(index);
        }
        for (name, Indexes { writes, polls }) in by_process {
            let first = self.processes;
            for write in writes {
                let sends: Vec<_> =
                    write.iter().map(|index| (&operations.sends[*index], ids[*index])).collect();
                self.add_write(&sends, end);
            }
            polls.into_iter().for_each(|index| self.add_poll(operations, index, &ids));
            self.program_processes.push((name.to_owned(), (first..self.processes).collect()));
        }
        self.entries.sort_by_key(|entry| entry.at);
    }

    /// Makes each process of a program a producer, and numbers its records.
    fn number_records(&mut self, sends: &[SendOperation]) -> Vec<MessageId> {
        let mut next: SortedMap<&str, MessageId> = SortedMap::new();
        let mut ids = Vec::new();
        for send in sends {
            let id = next.entry(&send.process).or_insert_with(|| {
                self.producers.push(send.process.to_string());
                MessageId { client: self.producers.len() as u32 - 1, number: 0 }
            });
            ids.push(*id);
            id.number += 1;
        }
        ids
    }

    /// Replaces what simulated consumers and the final reader took the records of programs for.
    fn identify_polled_records(&mut self, sends: &[SendOperation], ids: &[MessageId]) {
        let mut at_offset: BTreeMap<(usize, i64), Vec<usize>> = BTreeMap::new();
        for (index, send) in sends.iter().enumerate() {
            let key = self.key(&send.partition.topic, send.partition.partition);
            for offset in send.found_at.iter().chain(&send.offset) {
                at_offset.entry((key, *offset)).or_default().push(index);
            }
        }
        let mut read_keys = Vec::new();
        for entry in &mut self.entries {
            let (Payload::Mops(mops), is_final) =
                (&mut entry.payload, Some(&entry.process) == self.readers.get(&self.selected))
            else {
                continue;
            };
            let parts =
                mops.iter_mut().filter_map(|mop| if let Mop::Poll(parts) = mop { Some(parts) } else { None });
            for (key, records) in parts.flatten() {
                read_keys.extend(is_final.then_some(*key));
                let (is_shared, before) = (self.written.contains(&self.keys[*key].0), records.len());
                records.retain_mut(|(offset, message)| {
                    let is_simulated = is_shared && message.client != MessageId::FOREIGN;
                    let may_be_it = |send: &SendOperation| {
                        let has_name = send
                            .names
                            .iter()
                            .any(|name| (name.client, name.number) == (message.client, message.number));
                        let was_there =
                            if is_final { send.found_at.contains(offset) } else { send.sent.0 <= entry.at };
                        was_there && (has_name || !is_simulated)
                    };
                    let mut candidates = at_offset.get(&(*key, *offset)).into_iter().flatten();
                    let sent = candidates.rfind(|index| may_be_it(&sends[**index]));
                    *message = sent.map_or(*message, |index| ids[*index]);
                    sent.is_some() || is_simulated
                });
                self.foreign += (before - records.len()) as u64;
            }
        }
        for entry in
            self.entries.iter_mut().filter(|entry| Some(&entry.process) == self.readers.get(&self.selected))
        {
            if let Payload::Keys(keys) = &mut entry.payload {
                keys.extend(&read_keys);
                keys.sort_unstable();
                keys.dedup();
            }
        }
    }

    /// Adds one send, or the sends of one transaction.
    fn add_write(&mut self, sends: &[(&SendOperation, MessageId)], end: u64) {
        let (first, process) = (sends[0].0, self.next_process());
        let all = |outcome| sends.iter().all(|(send, _)| send.outcome == outcome);
        let kind = match (all(Outcome::Acknowledged), all(Outcome::Failed)) {
            (true, _) => Kind::Ok,
            (_, true) => Kind::Fail,
            _ => Kind::Info,
        };
        let mut mops = |has_offsets: bool| {
            let mop = |(send, message): &(&SendOperation, MessageId)| Mop::Send {
                key: self.key(&send.partition.topic, send.partition.partition),
                offset: send.offset.filter(|_| has_offsets),
                value: Value { message: *message, copy: 0 },
            };
            sends.iter().map(mop).collect::<Vec<_>>()
        };
        let (invoked, completed) = (mops(false), mops(kind == Kind::Ok));
        let f = if first.transaction.is_some() { F::Txn } else { F::Send };
        let error = sends.iter().find_map(|(send, _)| send.error).filter(|_| kind != Kind::Ok);
        self.push_entry(first.sent.0, process, Kind::Invoke, f, Payload::Mops(invoked));
        let at = first.completed.map_or(end, |at| at.0).max(first.sent.0);
        self.complete(at, process, kind, f, completed, error.map(wire::ErrorCode::name));
    }

    fn add_poll(&mut self, operations: &Operations, index: usize, ids: &[MessageId]) {
        let poll = &operations.polls[index];
        let is_shared = self.written.contains(&self.qualify(&poll.partition.topic));
        let records = poll.records.iter().filter_map(|(offset, id)| match id {
            RecordId::Sent(index) => Some((*offset, ids[*index])),
            RecordId::Message(name) if is_shared => {
                Some((*offset, MessageId { client: name.client, number: name.number }))
            }
            RecordId::Message(_) | RecordId::Foreign => None,
        });
        let records: Vec<_> = records.collect();
        self.foreign += (poll.records.len() - records.len()) as u64;
        let (key, process) = (self.key(&poll.partition.topic, poll.partition.partition), self.next_process());
        self.push_entry(
            poll.sent.0,
            process,
            Kind::Invoke,
            F::Poll,
            Payload::Mops(vec![Mop::Poll(Vec::new())]),
        );
        self.complete(
            poll.received.0,
            process,
            Kind::Ok,
            F::Poll,
            vec![Mop::Poll(vec![(key, records)])],
            None,
        );
    }

    fn next_process(&mut self) -> Process {
        self.processes += 1;
        self.processes - 1
    }
}
