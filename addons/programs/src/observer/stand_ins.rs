//! Turns the output of stand-ins into the events of clients.
//!
//! A stand-in is a program that does the work of a scenario's producer or consumer. The checkers follow its frames, as
//! for any program. But frames show neither a send that fails inside the library nor the time of a poll. So it prints
//! these lines, and its counts and outages come from the same code as those of a simulated client:
//!
//! | line | meaning |
//! | --- | --- |
//! | `sent NUMBER NANOS` | It calls `send`, this long after the message was due. |
//! | `acked NUMBER PARTITION` | The callback has no error. |
//! | `failed NUMBER PARTITION CODE` | The send has failed. The partition is -1 if none was chosen. |
//! | `assigned TOPIC PARTITION`, `revoked TOPIC PARTITION` | Its assignment has changed. |
//! | `polled TOPIC PARTITION OFFSET EPOCH INDEX` | A poll has returned a record, after `INDEX` others. |
//! | `position TOPIC PARTITION OFFSET` | Its position after a poll. |
//! | `crashed CODE TEXT` | An exception ends the process. |

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use client::config::ProducerConfig;
use client::{
    ClientEvent, MessageId, Polled, PolledRecord, ReportedError, ResetReason, SubmittedMessage, TopicEpoch,
    TopicPartition,
};
use history::messages::{batch_acked, batch_failed};
use scenario::{Client, ClientKind, Scenario};
use wire::ErrorCode;
use wire::sans_io::{Instant, Nanos};
use world::{SimEventKind, SimTime};

/// The stand-ins of a scenario, by the names of their processes.
#[derive(Clone)]
pub(crate) struct StandIns(BTreeMap<String, StandIn>);

#[derive(Clone)]
enum StandIn {
    Producer(ProducerStandIn),
    Consumer(ConsumerStandIn),
}

#[derive(Clone)]
struct ProducerStandIn {
    topic: Arc<str>,
    linger: Nanos,
}

#[derive(Clone, Default)]
struct ConsumerStandIn {
    group: Option<Arc<str>>,
    nanos_per_record: u64,
    polls: u64,
    owned: BTreeSet<TopicPartition>,
    positions: BTreeMap<TopicPartition, i64>,
}

impl StandIns {
    pub(super) fn new(scenario: &Scenario) -> StandIns {
        let clients = scenario.clients.iter().filter(|client| client.kind.is_stand_in());
        StandIns(
            clients
                .flat_map(|it| it.processes().into_iter().map(move |name| (name, StandIn::of(it))))
                .collect(),
        )
    }

    /// Returns the position that a consumer has last reported.
    pub(crate) fn position(&self, process: &str, partition: &TopicPartition) -> Option<i64> {
        let StandIn::Consumer(consumer) = self.0.get(process)? else { return None };
        consumer.positions.get(partition).copied()
    }

    /// Returns the events that follow from an event of a client's process, if that is a stand-in.
    pub(super) fn record(&mut self, at: SimTime, process: &str, kind: &SimEventKind) -> Vec<ClientEvent> {
        match (self.0.get_mut(process), kind) {
            // The JVM can print lines of its own.
            (Some(stand_in), SimEventKind::Stdout(line)) => {
                stand_in.read(at.mono(), line).unwrap_or_default()
            }
            (Some(StandIn::Consumer(consumer)), SimEventKind::Proc(change)) if change.ends_client() => {
                consumer.owned.clear();
                consumer.positions.clear();
                Vec::new()
            }
            _ => Vec::new(),
        }
    }
}

impl StandIn {
    fn of(client: &Client) -> StandIn {
        match client.kind.declared() {
            ClientKind::Producer { topic, .. } => {
                // With invalid settings, the program ends before its first message.
                let linger =
                    ProducerConfig::parse(&client.config).map_or(Nanos::ZERO, |config| config.linger);
                StandIn::Producer(ProducerStandIn { topic: topic.as_str().into(), linger })
            }
            ClientKind::Consumer { group, processing, .. } => StandIn::Consumer(ConsumerStandIn {
                group: group.as_deref().map(Arc::from),
                nanos_per_record: processing.0,
                ..ConsumerStandIn::default()
            }),
            _ => unreachable!("only producers and consumers have stand-ins"),
        }
    }

    /// Returns `None` for a line of another form.
    fn read(&mut self, now: Instant, line: &str) -> Option<Vec<ClientEvent>> {
        let words = Vec::from_iter(line.split_whitespace());
        if let ["crashed", code, text @ ..] = words.as_slice() {
            let error = ReportedError::Code(error_code(code)?);
            let message = text.join(" ");
            return Some(vec![match self {
                StandIn::Producer(_) => ClientEvent::ProducerFailed { error, message, illegal_state: false },
                StandIn::Consumer(_) => ClientEvent::ConsumerFailed { error, message },
            }]);
        }

        match self {
            StandIn::Producer(producer) => Some(vec![producer.read(now, &words)?]),
            StandIn::Consumer(consumer) => consumer.read(now, &words),
        }
    }
}

fn error_code(word: &str) -> Option<ErrorCode> {
    word.parse::<i16>().ok().map(ErrorCode::from)
}

impl ProducerStandIn {
    fn read(&self, now: Instant, words: &[&str]) -> Option<ClientEvent> {
        let topic = self.topic.clone();
        let number = words.get(1)?.parse().ok()?;
        let records: Arc<[SubmittedMessage]> = Arc::new([SubmittedMessage { number, at: now }]);

        Some(match words {
            ["sent", _, late] => {
                let due = Instant(now.0.saturating_sub(late.parse().ok()?));
                ClientEvent::MessagesMade { topic, first: number, count: 1, due, linger: self.linger }
            }
            // Only the checkers need the offset and the receipt, and they take both from the frames.
            ["acked", _, partition] => {
                batch_acked(TopicPartition { topic, partition: partition.parse().ok()? }, now, records)
            }
            ["failed", _, partition, code] => {
                let partition = Some(partition.parse::<i32>().ok()?).filter(|index| *index >= 0);
                // An application does not learn whether an attempt has reached the broker.
                batch_failed(topic, partition, error_code(code)?, partition.is_some(), records)
            }
            _ => return None,
        })
    }
}

impl ConsumerStandIn {
    fn read(&mut self, now: Instant, words: &[&str]) -> Option<Vec<ClientEvent>> {
        let [verb, topic, index, rest @ ..] = words else { return None };
        let partition = TopicPartition::new(*topic, index.parse().ok()?);

        Some(match (*verb, rest) {
            ("assigned", []) => {
                self.owned.insert(partition.clone());
                vec![ClientEvent::PartitionsAssigned {
                    group: self.group.clone()?,
                    partitions: vec![partition],
                    owned: self.owned.iter().cloned().collect(),
                    outdated: Vec::new(),
                }]
            }
            ("revoked", []) => {
                self.owned.remove(&partition);
                self.positions.remove(&partition);
                vec![ClientEvent::PartitionsRevoked {
                    group: self.group.clone()?,
                    partitions: vec![partition],
                }]
            }
            ("position", [offset]) => Vec::from_iter(self.move_to(partition, offset.parse().ok()?)),
            ("polled", [offset, epoch, index]) => {
                let offset: i64 = offset.parse().ok()?;
                let index: u64 = index.parse().ok()?;
                let epoch = TopicEpoch { leader_epoch: epoch.parse().ok()?, ..TopicEpoch::UNKNOWN };

                // One poll can both find a position and return records.
                let mut events = Vec::from_iter(self.move_to(partition.clone(), offset));
                self.positions.insert(partition.clone(), offset + 1);
                self.polls += u64::from(index == 0);
                events.push(ClientEvent::Polled(Polled {
                    partition,
                    poll: self.polls,
                    records: vec![PolledRecord {
                        offset,
                        message: MessageId { client: MessageId::FOREIGN, number: 0 },
                    }],
                    epochs: [(0, epoch)].into_iter().collect(),
                    foreign: vec![Default::default()],
                    processing_from: now + Nanos(index.saturating_mul(self.nanos_per_record)),
                    per_record: Nanos(self.nanos_per_record),
                }));
                events
            }
            _ => return None,
        })
    }

    /// Returns an event unless the consumer has come to this offset by reading. Its reason cannot be seen.
    fn move_to(&mut self, partition: TopicPartition, to: i64) -> Option<ClientEvent> {
        let from = self.positions.insert(partition.clone(), to);
        (from != Some(to)).then_some(ClientEvent::PositionReset {
            partition,
            from,
            to,
            reason: ResetReason::Start,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_behind_a_blocked_send_was_due_earlier() {
        let mut producer = StandIn::Producer(ProducerStandIn { topic: "t".into(), linger: Nanos::ZERO });
        let mut read = |line| producer.read(Instant(900), line).unwrap_or_default();

        assert!(matches!(
            read("sent 7 200\n")[..],
            [ClientEvent::MessagesMade { first: 7, due: Instant(700), .. }]
        ));
        assert!(matches!(
            read("failed 7 -1 7\n")[..],
            [ClientEvent::BatchFailed { partition: None, error: ErrorCode::REQUEST_TIMED_OUT, .. }]
        ));
        assert!(read("[0.01s][warning] of the JVM\n").is_empty());
    }

    #[test]
    fn only_a_position_that_reading_has_not_reached_is_an_event() {
        let mut consumer = StandIn::Consumer(ConsumerStandIn { nanos_per_record: 10, ..Default::default() });
        let mut read = |line| consumer.read(Instant(100), line).unwrap();

        assert!(matches!(read("polled t 0 5 1 0")[..], [ClientEvent::PositionReset { to: 5, .. }, _]));
        assert!(matches!(
            read("polled t 0 6 1 1")[..],
            [ClientEvent::Polled(Polled { processing_from: Instant(110), .. })]
        ));
        assert!(read("position t 0 7").is_empty());
        assert!(matches!(
            read("position t 0 2")[..],
            [ClientEvent::PositionReset { from: Some(7), to: 2, .. }]
        ));
    }
}
