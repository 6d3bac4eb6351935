//! Producers whose state a replica has removed after `producer.id.expiration.ms`.
//!
//! That replica accepts the producer's next batch with any epoch and any sequence number (`ProducerAppendInfo`), which
//! `tests/interop/kafka-bugs ExpiredProducer` shows on Apache Kafka.

use std::collections::BTreeMap;

use broker_core::event::{Event, TopicPartition};

use super::clock::{Clock, Moment};

/// The last removal of one producer's state from one replica.
#[derive(Clone, Debug)]
pub struct Expiry {
    pub broker: i32,
    pub producer_id: i64,
    pub moment: Moment,
    pub expiration_ms: u64,
    /// The replica has forgotten the producer's batches below this offset.
    end: i64,
}

/// The expiries of a run by partition, and then by broker and producer id.
#[derive(Clone, Debug, Default)]
pub struct Expiries(BTreeMap<TopicPartition, BTreeMap<(i32, i64), Expiry>>);

impl Expiries {
    pub fn on_event(&mut self, broker: i32, event: &Event, clock: &Clock) {
        match *event {
            Event::ProducerExpired { ref partition, producer_id, log_end_offset: end, expiration_ms } => {
                let expiry = Expiry {
                    broker,
                    producer_id,
                    moment: clock.moment(),
                    expiration_ms: expiration_ms as u64,
                    end,
                };
                self.0.entry(partition.clone()).or_default().insert((broker, producer_id), expiry);
            }
            // The batches that take the place of removed ones are not forgotten.
            Event::LogTruncated { ref partition, to: end, .. }
            | Event::LogOpened { ref partition, log_end_offset: end, .. } => {
                let expiries = self.0.get_mut(partition).into_iter().flat_map(BTreeMap::values_mut);
                for expiry in expiries.filter(|expiry| expiry.broker == broker) {
                    expiry.end = expiry.end.min(end);
                }
            }
            _ => {}
        }
    }

    pub fn topic_deleted(&mut self, topic: &str) {
        self.0.retain(|at, _| *at.topic != *topic);
    }

    pub fn of_partition(&self, at: &TopicPartition) -> impl Iterator<Item = &Expiry> {
        self.0.get(at).into_iter().flat_map(BTreeMap::values)
    }

    /// Returns the expiry in which a broker forgot a producer's batch at `offset`.
    pub fn of_batch(
        &self,
        at: &TopicPartition,
        broker: i32,
        producer_id: i64,
        offset: i64,
    ) -> Option<&Expiry> {
        self.0.get(at)?.get(&(broker, producer_id)).filter(|expiry| offset < expiry.end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expiry_covers_only_earlier_batches_of_its_producer_on_its_replica() {
        let (mut expiries, clock, at) = (Expiries::default(), Clock::default(), TopicPartition::new("t", 0));
        let expired = Event::ProducerExpired {
            partition: at.clone(),
            producer_id: 7,
            log_end_offset: 10,
            expiration_ms: 1,
        };
        expiries.on_event(1, &expired, &clock);
        let covers = |(broker, id, offset)| expiries.of_batch(&at, broker, id, offset).is_some();
        assert_eq!([(1, 7, 9), (1, 7, 10), (2, 7, 9), (1, 8, 9)].map(covers), [true, false, false, false]);

        let shorter = Event::LogOpened {
            partition: at.clone(),
            topic_id: None,
            log_start_offset: 0,
            log_end_offset: 5,
            epochs: Vec::new(),
        };
        expiries.on_event(1, &shorter, &clock);
        assert_eq!([4, 5].map(|offset| expiries.of_batch(&at, 1, 7, offset).is_some()), [true, false]);
    }
}
