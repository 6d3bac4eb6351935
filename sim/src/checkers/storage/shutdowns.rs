//! Tracks whether each node's last process shut down cleanly, or cannot have written the clean shutdown
//! marker.
//!
//! A node deletes the marker when it opens its log directories, and writes it again at the end of its
//! controlled shutdown. A process that is killed in between leaves no marker. One that is killed after a stop
//! request may already have written it, and is not checked.

use broker_core::event::Event;
use wire::sorted::SortedMap;

use crate::world::ProcEvent;

/// The shutdown state of one node.
#[derive(Clone, Copy, Debug, Default)]
struct Life {
    /// True if the process has opened its log directories.
    open: bool,
    /// True if the process may have written the marker.
    leaving: bool,
    /// True if the controller has registered this process.
    registered: bool,
    /// True if a log directory has failed. Its contents, including any marker, stay unchanged.
    offline: bool,
    /// True if the last process crashed without writing the marker, and the page cache survived.
    unmarked: bool,
    /// True if a process shut down uncleanly and none has registered since.
    unclean: bool,
}

/// The shutdown state of all nodes.
#[derive(Clone, Debug, Default)]
pub struct Shutdowns(SortedMap<i32, Life>);

impl Shutdowns {
    /// Handles an event of a node's process or disk.
    pub fn process(&mut self, node: i32, event: &ProcEvent) {
        let life = self.0.entry(node).or_default();
        match event {
            ProcEvent::Running => {
                *life =
                    Life { open: true, unclean: life.unclean, unmarked: life.unmarked, ..Life::default() };
            }
            ProcEvent::AskedToStop => life.leaving = true,
            ProcEvent::Killed | ProcEvent::Halted { .. } => {
                if life.open {
                    life.unmarked = !life.leaving && !life.offline;
                    life.unclean = !life.leaving;
                }
                life.open = false;
            }
            // The deletion of the marker may not have reached the disk. If the broker has registered since,
            // its broker epoch differs from the one in the marker.
            ProcEvent::PowerLost { .. } => {
                if life.open {
                    life.unmarked = false;
                    life.unclean = !life.leaving && (life.unclean || life.registered);
                }
                life.open = false;
            }
            ProcEvent::Exited { .. } => *life = Life::default(),
            ProcEvent::Wiped => *life = Life { unclean: true, ..Life::default() },
            ProcEvent::Restored { .. } => *life = Life::default(),
            _ => {}
        }
    }

    /// Handles an event of a node.
    pub fn hear(&mut self, node: i32, event: &Event) {
        match event {
            // The node is shutting down but has not written the marker yet.
            Event::ControlledShutdownStarted => self.of(node).leaving = false,
            Event::ControlledShutdownCompleted { .. } => self.of(node).leaving = true,
            Event::LogDirOffline { .. } => self.of(node).offline = true,
            _ => {}
        }
    }

    /// Records that a node has opened its logs. Returns true if there cannot be a clean shutdown marker.
    pub fn started(&mut self, node: i32) -> bool {
        std::mem::take(&mut self.of(node).unmarked)
    }

    /// Records the registration of a node's process. Returns true if an earlier process shut down uncleanly.
    pub fn registered(&mut self, node: i32) -> bool {
        let life = self.of(node);
        life.registered = true;
        std::mem::take(&mut life.unclean)
    }

    fn of(&mut self, node: i32) -> &mut Life {
        self.0.entry(node).or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::Unsynced;

    const LOST: ProcEvent = ProcEvent::PowerLost { unsynced: Unsynced::Lost };

    fn lived(events: &[ProcEvent]) -> Shutdowns {
        let mut shutdowns = Shutdowns::default();
        events.iter().for_each(|event| shutdowns.process(1, event));
        shutdowns
    }

    #[test]
    fn who_is_killed_leaves_no_mark_and_who_exits_does() {
        let mut killed = lived(&[ProcEvent::Running, ProcEvent::Killed, ProcEvent::Running]);
        assert!(killed.started(1) && killed.registered(1));
        assert!(!killed.started(1) && !killed.registered(1), "once");
        let exits = ProcEvent::Exited { code: 0 };
        let mut stopped = lived(&[ProcEvent::Running, ProcEvent::AskedToStop, exits.clone()]);
        assert!(!stopped.started(1) && !stopped.registered(1));
        // The process had not opened its logs yet.
        let mut early = lived(&[ProcEvent::Running, exits, ProcEvent::Killed]);
        assert!(!early.started(1) && !early.registered(1));
    }

    #[test]
    fn who_is_killed_while_it_goes_is_judged_until_its_shutdown_is_over() {
        let goes = [ProcEvent::Running, ProcEvent::AskedToStop];
        let (begun, over) =
            (Event::ControlledShutdownStarted, Event::ControlledShutdownCompleted { granted: true });
        for (told, judged) in [(vec![], false), (vec![begun.clone()], true), (vec![begun, over], false)] {
            let mut shutdowns = lived(&goes);
            told.iter().for_each(|event| shutdowns.hear(1, event));
            shutdowns.process(1, &ProcEvent::Killed);
            assert_eq!((shutdowns.started(1), shutdowns.registered(1)), (judged, judged), "{told:?}");
        }
    }

    #[test]
    fn a_power_loss_may_bring_the_mark_back_but_not_the_epoch() {
        let mut early = lived(&[ProcEvent::Running, LOST]);
        assert!(!early.started(1) && !early.registered(1));
        let mut known = lived(&[ProcEvent::Running]);
        known.registered(1);
        known.process(1, &LOST);
        assert!(!known.started(1) && known.registered(1));
    }

    #[test]
    fn another_disk_is_not_known_but_an_empty_one_bears_no_mark() {
        let died = [ProcEvent::Running, ProcEvent::Killed];
        let mut wiped = lived(&died);
        wiped.process(1, &ProcEvent::Wiped);
        assert!(wiped.registered(1));
        let mut restored = lived(&died);
        restored.process(1, &ProcEvent::Restored { snapshot: "broker-1".to_owned() });
        assert!(!restored.started(1) && !restored.registered(1));
    }

    #[test]
    fn a_directory_that_failed_has_the_mark_that_it_had() {
        let mut shutdowns = lived(&[ProcEvent::Running]);
        shutdowns.hear(1, &Event::LogDirOffline { dir: "a".to_owned(), why: String::new() });
        shutdowns.process(1, &ProcEvent::Killed);
        assert!(!shutdowns.started(1) && shutdowns.registered(1));
    }
}
