//! What the clients have been told: each acknowledgement, and each record of a poll.

use std::collections::BTreeMap;

use client::ClientEvent;
use client::event::mirror::MirrorEventKind;
use client::event::{Polled, Receipt, TransactionEnd};
use wire::TopicPartition;
use world::{SimTime, World};

use super::logs::{Logs, RecordId};

/// A message that its producer takes for written.
pub struct Acknowledged {
    pub producer: String,
    pub topic: String,
    pub at: SimTime,
    /// The value of a plain producer's message. Other producers copy values, which may be equal.
    pub value: Option<String>,
    /// The record at the acknowledged offset. `None` with `acks=0`.
    pub record: Option<RecordId>,
}

/// A record that a poll has returned.
pub struct Processing {
    pub process: String,
    pub record: RecordId,
    pub done_at: SimTime,
}

/// The offset at which a consumer goes on reading: that of a reset, or of the first record of a poll.
pub struct Position {
    pub process: String,
    pub partition: TopicPartition,
    pub offset: i64,
    /// The number of records that had been written by then. A later one may reuse a lower offset.
    pub written: usize,
}

#[derive(Default)]
pub struct Clients {
    /// The plain producers, in the order by which polls refer to them.
    pub producers: Vec<String>,
    pub acknowledged: Vec<Acknowledged>,
    /// By producer and number. They count from the commit of their transaction.
    uncommitted: BTreeMap<(String, u64), Acknowledged>,
    /// Without those that the end of their process has interrupted.
    pub processings: Vec<Processing>,
    /// Those that a running consumer had yet to finish, when the run ended early.
    pub unfinished: Vec<Processing>,
    /// The time at which each process first had a position in a partition.
    pub first_positions: BTreeMap<(String, TopicPartition), SimTime>,
    /// In order.
    pub positions: Vec<Position>,
    /// The instance of each client to which a partition was last assigned.
    owners: BTreeMap<(String, TopicPartition), String>,
    /// The highest position that the mirror has ever had on its source, in any topic of that name.
    pub mirror_positions: BTreeMap<TopicPartition, i64>,
}

impl Clients {
    pub fn on_event(&mut self, world: &World, logs: &Logs, process: &str, event: &ClientEvent) {
        match event {
            ClientEvent::BatchAcked { partition, base_offset, receipt, records } => {
                let is_plain = self.producers.iter().any(|name| name == process);
                for (index, message) in (0..).zip(records.iter()) {
                    let acknowledged = Acknowledged {
                        producer: process.to_owned(),
                        topic: partition.topic.to_string(),
                        at: world.now(),
                        value: is_plain.then(|| format!("{process}-{}", message.number)),
                        record: (*base_offset >= 0).then(|| {
                            acknowledged_record(world, logs, partition, base_offset + index, receipt)
                        }),
                    };
                    if receipt.is_transactional {
                        self.uncommitted.insert((process.to_owned(), message.number), acknowledged);
                    } else {
                        self.acknowledged.push(acknowledged);
                    }
                }
            }
            ClientEvent::TransactionEnded { end: TransactionEnd::Committed, messages, .. } => {
                for number in messages {
                    let message = self.uncommitted.remove(&(process.to_owned(), *number));
                    self.acknowledged.push(message.expect("a commit follows all acknowledgements"));
                }
            }
            ClientEvent::PositionReset { partition, to, .. } => {
                self.add_position(logs, process, partition, *to);
                self.first_positions.entry((process.to_owned(), partition.clone())).or_insert(world.now());
            }
            ClientEvent::PartitionsAssigned { partitions, .. } => {
                for partition in partitions.iter() {
                    self.owners.insert((client_of(process), partition.clone()), process.to_owned());
                }
            }
            ClientEvent::Polled(polled) => self.on_poll(logs, process, polled),
            ClientEvent::Mirror(event) => self.on_mirror_event(world, logs, process, &event.kind),
            _ => {}
        }
    }

    pub fn on_exit(&mut self, process: &str, at: SimTime) {
        self.processings.retain(|it| it.process != process || it.done_at <= at);
    }

    pub fn finish(&mut self, now: SimTime) {
        self.unfinished = self.processings.extract_if(.., |it| it.done_at > now).collect();
    }

    fn add_position(&mut self, logs: &Logs, process: &str, partition: &TopicPartition, offset: i64) {
        // An expelled member can poll until it learns of that. The group goes on where the new owner is.
        if self.owners.get(&(client_of(process), partition.clone())).is_some_and(|owner| owner != process) {
            return;
        }

        self.positions.push(Position {
            process: process.to_owned(),
            partition: partition.clone(),
            offset,
            written: logs.records.len(),
        });
    }

    fn on_poll(&mut self, logs: &Logs, process: &str, polled: &Polled) {
        self.add_position(logs, process, &polled.partition, polled.records[0].offset);

        let records =
            polled.by_epoch().flat_map(|(epoch, records)| records.iter().map(move |it| (epoch, it)));
        for (count, (epoch, record)) in (1..).zip(records) {
            let value =
                format!("{}-{}", self.producers[record.message.client as usize], record.message.number);
            self.processings.push(Processing {
                process: process.to_owned(),
                record: logs.polled(&polled.partition, epoch, record.offset, &value),
                done_at: SimTime(polled.processing_from.0 + count * polled.per_record.0),
            });
        }
    }

    fn on_mirror_event(&mut self, world: &World, logs: &Logs, process: &str, event: &MirrorEventKind) {
        match event {
            MirrorEventKind::Copied { source, target, base_offset, receipt, records } => {
                for (offset, message) in (*base_offset..).zip(records.iter()) {
                    self.acknowledged.push(Acknowledged {
                        producer: process.to_owned(),
                        topic: target.topic.to_string(),
                        at: world.now(),
                        value: None,
                        record: Some(acknowledged_record(world, logs, target, offset, receipt)),
                    });
                    self.reach(source, message.number as i64 + 1);
                }
            }
            MirrorEventKind::SourceReset { source, to, .. } => self.reach(source, *to),
            _ => {}
        }
    }

    fn reach(&mut self, source: &TopicPartition, position: i64) {
        let highest = self.mirror_positions.entry(source.clone()).or_default();
        *highest = position.max(*highest);
    }
}

/// Returns `app` for its instance `app.2`.
fn client_of(process: &str) -> String {
    process.split('.').next().unwrap().to_owned()
}

/// Returns the record that the acknowledging broker has at an offset, or had there last.
fn acknowledged_record(
    world: &World,
    logs: &Logs,
    partition: &TopicPartition,
    offset: i64,
    receipt: &Receipt,
) -> RecordId {
    let name = format!("broker-{}", receipt.broker);
    logs.latest_at(partition, offset, |it| it.nodes.iter().any(|node| world.name(*node).ends_with(&name)))
}
