//! `CleanMarkHoldsOnce`: a broker treats its logs as cleanly closed only if its last process closed them.
//!
//! The clean shutdown marker is valid for one start. It is deleted before any log is opened (KAFKA-10471,
//! `LogManager.java`), so that a later crash leads to recovery. [`Shutdowns`](super::shutdowns::Shutdowns)
//! determines which processes cannot have left a marker.

use crate::{Checker, Observation};

/// Checks a node that has opened its logs. `unmarked` is true if its last process crashed without closing
/// them.
pub fn started(node: i32, clean: bool, unmarked: bool) -> Option<Observation> {
    (clean && unmarked).then(|| {
        Observation::new(Checker::CleanMarkHoldsOnce, format!(
            "broker-{node} found the mark of a clean shutdown when it started, and recovered nothing. Its last process had died without closing its logs."
        ))
    })
}

#[cfg(test)]
mod tests {
    use world::ProcEvent;

    use crate::replicas::fixtures::*;
    use broker_core::event::Event;

    fn started_after(ends: &[ProcEvent], clean: bool) -> Vec<&'static str> {
        let mut replicas = replay(&replicated());
        replicas.on_process_event(2, &ProcEvent::Running);
        ends.iter().for_each(|event| replicas.on_process_event(2, event));
        replicas.on_process_event(2, &ProcEvent::Running);
        replicas.on_event(2, &opened(10, &[(0, 0)]));
        replicas.on_event(2, &Event::Started { clean });
        names(&mut replicas)
    }

    #[test]
    fn fires_on_a_stale_clean_shutdown_marker() {
        assert_eq!(started_after(&[ProcEvent::Killed], true), ["CleanMarkHoldsOnce"]);
    }

    #[test]
    fn is_silent_where_logs_are_recovered_or_were_closed() {
        assert_eq!(started_after(&[ProcEvent::Killed], false), [""; 0]);
        assert_eq!(started_after(&[ProcEvent::AskedToStop, ProcEvent::Exited { code: 0 }], true), [""; 0]);
        assert_eq!(started_after(&[ProcEvent::AskedToStop, ProcEvent::Killed], true), [""; 0]);
    }
}
