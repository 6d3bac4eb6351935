//! Plays the events of a cluster for tests that have none.

use broker_core::coordinator::GROUP_TOPIC;
use broker_core::event::{Event, TopicPartition};
use world::SimTime;

use super::Checkers;
use crate::evidence::copies::Election;
use crate::replicas::fixtures::{append, lead, watermark};

impl Checkers {
    /// Lets an unclean election drop the committed offsets of all groups.
    pub(crate) fn lose_committed_offsets(&mut self, at: SimTime) {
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

        let events = [
            (epoch, lead(epoch, 0, 0)),
            (epoch, append(0, 0, epoch, 7)),
            (epoch, watermark(1)),
            (winner, lead(winner, 0, 0)),
        ];
        for (broker, mut event) in events {
            if let Event::BecameLeader { partition, .. }
            | Event::RecordsAppended { partition, .. }
            | Event::HighWatermarkAdvanced { partition, .. } = &mut event
            {
                *partition = offsets.clone();
            }
            self.replicas.on_event(broker, &event);
        }
    }
}
