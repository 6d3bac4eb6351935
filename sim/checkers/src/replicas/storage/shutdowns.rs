//! Tracks whether each node's last process shut down cleanly, or cannot have written the clean shutdown
//! marker.
//!
//! A node deletes the marker when it opens its log directories, and writes it again at the end of its
//! controlled shutdown. A process that is killed in between leaves no marker. One that is killed after a stop
//! request may already have written it, and is not checked.

use broker_core::event::Event;
use wire::sorted::SortedMap;
use world::ProcEvent;

/// The shutdown state of one node.
#[derive(Clone, Copy, Debug, Default)]
struct NodeState {
    /// True if the process has opened its log directories.
    open: bool,
    /// True if the process may have written the marker.
    may_be_marked: bool,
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
pub struct Shutdowns(SortedMap<i32, NodeState>);

impl Shutdowns {
    /// Handles an event of a node's process or disk.
    pub fn on_process_event(&mut self, node: i32, event: &ProcEvent) {
        let state = self.0.entry(node).or_default();
        match event {
            ProcEvent::Running => {
                *state = NodeState {
                    open: true,
                    unclean: state.unclean,
                    unmarked: state.unmarked,
                    ..NodeState::default()
                };
            }
            ProcEvent::AskedToStop => state.may_be_marked = true,
            ProcEvent::Killed | ProcEvent::Halted { .. } => {
                if state.open {
                    state.unmarked = !state.may_be_marked && !state.offline;
                    state.unclean = !state.may_be_marked;
                }
                state.open = false;
            }
            // The deletion of the marker may not have reached the disk. If the broker has registered since,
            // its broker epoch differs from the one in the marker.
            ProcEvent::PowerLost { .. } => {
                if state.open {
                    state.unmarked = false;
                    state.unclean = !state.may_be_marked && (state.unclean || state.registered);
                }
                state.open = false;
            }
            ProcEvent::Exited { .. } => *state = NodeState::default(),
            ProcEvent::Wiped => *state = NodeState { unclean: true, ..NodeState::default() },
            ProcEvent::Restored { .. } => *state = NodeState::default(),
            _ => {}
        }
    }

    /// Handles an event of a node.
    pub fn on_event(&mut self, node: i32, event: &Event) {
        match event {
            // The node is shutting down but has not written the marker yet.
            Event::ControlledShutdownStarted => self.state_mut(node).may_be_marked = false,
            Event::ControlledShutdownCompleted { .. } => self.state_mut(node).may_be_marked = true,
            Event::LogDirOffline { .. } => self.state_mut(node).offline = true,
            _ => {}
        }
    }

    /// Records that a node has opened its logs. Returns true if there cannot be a clean shutdown marker.
    pub fn started(&mut self, node: i32) -> bool {
        std::mem::take(&mut self.state_mut(node).unmarked)
    }

    /// Records the registration of a node's process. Returns true if an earlier process shut down uncleanly.
    pub fn registered(&mut self, node: i32) -> bool {
        let state = self.state_mut(node);
        state.registered = true;
        std::mem::take(&mut state.unclean)
    }

    fn state_mut(&mut self, node: i32) -> &mut NodeState {
        self.0.entry(node).or_default()
    }
}

#[cfg(test)]
mod tests {
    use world::Unsynced;

    use super::*;

    const LOST: ProcEvent = ProcEvent::PowerLost { unsynced: Unsynced::Lost };

    fn after_events(events: &[ProcEvent]) -> Shutdowns {
        let mut shutdowns = Shutdowns::default();
        events.iter().for_each(|event| shutdowns.on_process_event(1, event));
        shutdowns
    }

    #[test]
    fn kill_leaves_no_marker_but_exit_does() {
        let mut killed = after_events(&[ProcEvent::Running, ProcEvent::Killed, ProcEvent::Running]);
        assert!(killed.started(1) && killed.registered(1));
        assert!(!killed.started(1) && !killed.registered(1), "the kill is reported only once");
        let exits = ProcEvent::Exited { code: 0 };
        let mut stopped = after_events(&[ProcEvent::Running, ProcEvent::AskedToStop, exits.clone()]);
        assert!(!stopped.started(1) && !stopped.registered(1));
        // The process had not opened its logs yet.
        let mut early = after_events(&[ProcEvent::Running, exits, ProcEvent::Killed]);
        assert!(!early.started(1) && !early.registered(1));
    }

    #[test]
    fn kill_during_controlled_shutdown_leaves_no_marker_until_it_completes() {
        let stopping = [ProcEvent::Running, ProcEvent::AskedToStop];
        let (shutdown_started, over) =
            (Event::ControlledShutdownStarted, Event::ControlledShutdownCompleted { granted: true });
        for (node_event, checked) in
            [(vec![], false), (vec![shutdown_started.clone()], true), (vec![shutdown_started, over], false)]
        {
            let mut shutdowns = after_events(&stopping);
            node_event.iter().for_each(|event| shutdowns.on_event(1, event));
            shutdowns.on_process_event(1, &ProcEvent::Killed);
            assert_eq!((shutdowns.started(1), shutdowns.registered(1)), (checked, checked), "{node_event:?}");
        }
    }

    #[test]
    fn power_loss_may_restore_the_marker_but_not_the_broker_epoch() {
        let mut early = after_events(&[ProcEvent::Running, LOST]);
        assert!(!early.started(1) && !early.registered(1));
        let mut known = after_events(&[ProcEvent::Running]);
        known.registered(1);
        known.on_process_event(1, &LOST);
        assert!(!known.started(1) && known.registered(1));
    }

    #[test]
    fn restored_disk_is_unknown_and_wiped_disk_has_no_marker() {
        let died = [ProcEvent::Running, ProcEvent::Killed];
        let mut wiped = after_events(&died);
        wiped.on_process_event(1, &ProcEvent::Wiped);
        assert!(wiped.registered(1));
        let mut restored = after_events(&died);
        restored.on_process_event(1, &ProcEvent::Restored { snapshot: "broker-1".to_owned() });
        assert!(!restored.started(1) && !restored.registered(1));
    }

    #[test]
    fn failed_directory_keeps_its_marker() {
        let mut shutdowns = after_events(&[ProcEvent::Running]);
        shutdowns.on_event(1, &Event::LogDirOffline { dir: "a".to_owned(), reason: String::new() });
        shutdowns.on_process_event(1, &ProcEvent::Killed);
        assert!(!shutdowns.started(1) && shutdowns.registered(1));
    }
}
