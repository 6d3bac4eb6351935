//! Plays the events of a cluster for tests that have none, such as those of an add-on's verdict.

use broker_core::coordinator::GROUP_TOPIC;
use broker_core::event::{BatchMark, Event, TopicPartition};
use world::SimTime;

use super::Checkers;
use crate::evidence::copies::Election;

impl Checkers {
    /// Lets an unclean election drop the committed offsets of all groups.
    pub fn lose_committed_offsets(&mut self, at: SimTime) {
        let offsets = TopicPartition::new(GROUP_TOPIC, 0);
        let epoch = self.replicas.partition_mut(&offsets).newest().map_or(0, |(epoch, _)| epoch + 1);
        self.set_time(at);

        // Each leader is a new broker, whose log is empty.
        let winner = epoch + 1;
        let allowed_by = self.settings.unclean_election_allowed_by(GROUP_TOPIC, 0);
        let election = Election {
            broker: winner,
            epoch: winner,
            at,
            allowed_by,
            last_known_leader: false,
            stayed_eligible: false,
        };
        self.replicas.partition_mut(&offsets).evidence_mut().copies.elections.push(election);

        let partition = || offsets.clone();
        let lead =
            |epoch| Event::BecameLeader { partition: partition(), epoch, start_offset: 0, high_watermark: 0 };
        let batch = BatchMark {
            base_offset: 0,
            last_offset: 0,
            epoch,
            size: 100,
            crc: 7,
            producer_id: -1,
            producer_epoch: -1,
            sequence: -1,
        };
        let append = Event::RecordsAppended {
            partition: partition(),
            base_offset: 0,
            log_end_offset: 1,
            epoch,
            as_leader: true,
            batches: [batch].into_iter().collect(),
        };
        let commit = Event::HighWatermarkAdvanced { partition: partition(), from: 0, to: 1, as_leader: true };

        for (broker, event) in
            [(epoch, lead(epoch)), (epoch, append), (epoch, commit), (winner, lead(winner))]
        {
            self.replicas.on_event(broker, &event);
        }
    }
}
