//! `EligibleIsr`: no broker joins an ISR while it is fenced or in controlled shutdown.
//!
//! Under KIP-841, such a broker could otherwise be elected or count towards `min.insync.replicas` just before
//! it goes away. The controller rejects it with INELIGIBLE_REPLICA, whatever the leader has observed. A
//! crashed controller may have committed changes without an event, so the set of ineligible brokers is
//! cleared for each new controller.

use crate::{Checker, Observation};
use wire::sorted::SortedSet;

use broker_core::event::{ChangeReason, Event, PartitionState};

/// The brokers that must not join an ISR.
#[derive(Clone, Debug, Default)]
pub struct Ineligible(SortedSet<i32>);

impl Ineligible {
    /// Handles a controller's event about a broker.
    pub fn on_event(&mut self, event: &Event) {
        match event {
            Event::BrokerFenced { broker, .. } | Event::BrokerInControlledShutdown { broker } => {
                self.0.insert(*broker);
            }
            Event::BrokerUnfenced { broker } => {
                self.0.remove(broker);
            }
            Event::ControllerActivated { .. } => self.0.clear(),
            _ => {}
        }
    }

    /// Checks a state that the controller committed.
    pub fn changed(
        &self,
        before: &PartitionState,
        after: &PartitionState,
        reason: ChangeReason,
    ) -> Option<Observation> {
        let joins = |id: &&i32| !before.isr.contains(id) && self.0.contains(id);
        let follows = after.partition_epoch == before.partition_epoch + 1;
        let broker =
            after.isr.iter().find(joins).filter(|_| follows && reason == ChangeReason::AlterPartition)?;
        Some(Observation::new(
            Checker::EligibleIsr,
            format!(
                "broker-{broker} joined the ISR {:?}. It was fenced or in controlled shutdown.",
                after.isr
            ),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::*;
    use super::*;
    use broker_core::event::FenceReason;

    fn isr(partition_epoch: i32, isr: &[i32]) -> Event {
        match state(1, 0, partition_epoch, isr) {
            Event::PartitionChanged { partition, before, after, .. } => {
                Event::PartitionChanged { partition, before, after, reason: ChangeReason::AlterPartition }
            }
            other => other,
        }
    }

    fn fenced() -> Event {
        Event::BrokerFenced { broker: 2, reason: FenceReason::SessionExpired }
    }

    #[test]
    fn fires_on_a_fenced_or_shutting_down_broker() {
        assert_eq!(after(vec![(1, isr(1, &[1])), (9, fenced()), (1, isr(2, &[1, 2]))]), ["EligibleIsr"]);
        let shutting_down = Event::BrokerInControlledShutdown { broker: 2 };
        assert_eq!(after(vec![(1, isr(1, &[1])), (9, shutting_down), (1, isr(2, &[1, 2]))]), ["EligibleIsr"]);
    }

    #[test]
    fn is_silent_after_unfencing_or_a_controller_change() {
        let back = Event::BrokerUnfenced { broker: 2 };
        assert_eq!(after(vec![(1, isr(1, &[1])), (9, fenced()), (9, back), (1, isr(2, &[1, 2]))]), [""; 0]);
        assert_eq!(after(vec![(1, isr(1, &[1, 2])), (9, fenced()), (1, isr(2, &[1, 2]))]), [""; 0]);
        assert_eq!(after(vec![(1, isr(1, &[1])), (9, fenced()), (1, isr(7, &[1, 2]))]), [""; 0]);
    }
}
