//! `LeaderInIsr`: a leader is a member of the ISR.
//!
//! `LeaderInIsr` of hachikuji/kafka-specification (KafkaReplication.tla).

use crate::{Checker, Observation};
use broker_core::event::PartitionState;

/// Checks a state that the controller committed.
pub fn changed(after: &PartitionState) -> Option<Observation> {
    (after.leader >= 0 && !after.isr.contains(&after.leader)).then(|| {
        Observation::new(
            Checker::LeaderInIsr,
            format!("The leader, broker-{}, is not in the ISR {:?}.", after.leader, after.isr),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::*;

    #[test]
    fn fires_on_a_leader_outside_its_isr() {
        assert_eq!(after(vec![(1, state(1, 0, 1, &[2]))]), ["LeaderInIsr"]);
    }

    #[test]
    fn is_silent_on_a_leader_in_the_isr_and_on_no_leader() {
        assert_eq!(after(vec![(1, state(1, 0, 1, &[1])), (1, state(-1, 1, 2, &[1]))]), [""; 0]);
    }
}
