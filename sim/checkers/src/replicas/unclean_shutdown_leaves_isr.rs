//! `UncleanShutdownLeavesIsr`: once a broker has registered after an unclean shutdown, it is in no ISR and no
//! ELR.
//!
//! Under KIP-966 it may have lost unflushed records
//! (`ReplicationControlManager.handleUncleanBrokerShutdown`). A partition whose last ISR member it was stays
//! without a leader until an eligible replica is available. Without eligible leader replicas, Kafka always
//! keeps the last member of an ISR, and removes the broker only from the other ISRs.

use broker_core::event::PartitionState;

use crate::{Checker, Observation};

/// Checks a partition after a broker registered following an unclean shutdown. `elr` is true if eligible
/// leader replicas are enabled.
pub fn registered(broker: i32, state: &PartitionState, elr: bool) -> Option<Observation> {
    let PartitionState { isr, elr: eligible, .. } = state;
    let in_isr = isr.contains(&broker) && (elr || isr.len() > 1);
    let membership = if in_isr {
        format!("in the ISR {isr:?}")
    } else if eligible.contains(&broker) {
        format!("among the eligible leader replicas {eligible:?}")
    } else {
        return None;
    };
    Some(Observation::new(
        Checker::UncleanShutdownLeavesIsr,
        format!(
            "broker-{broker} was registered again and is still {membership}. Its last process had died without a controlled shutdown."
        ),
    ))
}

#[cfg(test)]
mod tests {
    use world::ProcEvent;

    use super::super::fixtures::*;
    use broker_core::event::Event;

    fn restart_after(exit: ProcEvent, elr: bool, left: Event) -> Vec<&'static str> {
        let mut replicas = replay(&replicated());
        replicas.set_elr_enabled(elr);
        replicas.on_process_event(2, &ProcEvent::Running);
        replicas.on_process_event(2, &exit);
        replicas.on_process_event(2, &ProcEvent::Running);
        replicas.on_current_process_registered(2);
        replicas.on_event(9, &left);
        replicas.compare(|_, _| None);
        names(&mut replicas)
    }

    #[test]
    fn fires_on_a_broker_still_in_the_isr_or_elr() {
        assert_eq!(
            restart_after(ProcEvent::Killed, true, state(1, 0, 1, &[1, 2])),
            ["UncleanShutdownLeavesIsr"]
        );
        assert_eq!(
            restart_after(ProcEvent::Killed, false, state(1, 0, 1, &[1, 2])),
            ["UncleanShutdownLeavesIsr"]
        );
        assert_eq!(
            restart_after(ProcEvent::Killed, true, state(-1, 0, 1, &[2])),
            ["UncleanShutdownLeavesIsr"]
        );
        assert_eq!(
            restart_after(ProcEvent::Killed, true, with_elr(1, 0, 1, &[1], &[2])),
            ["UncleanShutdownLeavesIsr"]
        );
    }

    #[test]
    fn is_silent_on_a_removed_broker_or_a_clean_shutdown() {
        assert_eq!(restart_after(ProcEvent::Killed, true, state(1, 1, 1, &[1])), [""; 0]);
        let stopped = ProcEvent::Exited { code: 0 };
        assert_eq!(restart_after(stopped, true, with_elr(1, 0, 1, &[1], &[2])), [""; 0]);
    }

    #[test]
    fn is_silent_on_the_last_isr_member_without_elr() {
        assert_eq!(restart_after(ProcEvent::Killed, false, state(-1, 0, 1, &[2])), [""; 0]);
    }
}
