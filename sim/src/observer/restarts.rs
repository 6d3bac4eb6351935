//! Decides which processes with the key `restart` are started again, and when.
//!
//! The rules are those of systemd's `Restart=on-failure`. A process stays down if it exits with 0, or was asked to stop.
//! A supervisor cannot restore power. A process that its liveness probe has stopped is always started again.

use scenario::{NodeDef, Scenario};
use wire::sans_io::Nanos;
use wire::sorted::{SortedMap, SortedSet};
use world::{ProcEvent, SimTime};

/// The restarts that are pending.
#[derive(Clone, Debug, Default)]
pub struct Restarts {
    /// The delay of each process that is restarted.
    delays: SortedMap<String, Nanos>,
    /// The processes whose current incarnation was asked to stop.
    stopping: SortedSet<String>,
    /// Those of them that their liveness probe is stopping.
    unhealthy: SortedSet<String>,
    due: SortedMap<String, SimTime>,
}

impl Restarts {
    pub(super) fn new(scenario: &Scenario) -> Restarts {
        let mut restarts = Restarts::default();
        for client in &scenario.clients {
            let Some(delay) = client.restart else { continue };
            restarts.delays.extend(client.processes().into_iter().map(|name| (name, Nanos(delay.0))));
        }
        let delay_of = |node: &NodeDef| Some((node.name.clone(), Nanos(node.restart?.0)));
        restarts.delays.extend(scenario.all_nodes().filter_map(delay_of));
        restarts
    }

    pub(super) fn on_process_event(&mut self, at: SimTime, name: &str, event: &ProcEvent) {
        let Some(delay) = self.delays.get(name) else { return };
        match event {
            ProcEvent::Started { .. } => {
                self.stopping.remove(name);
                self.unhealthy.remove(name);
                self.due.remove(name);
            }
            ProcEvent::AskedToStop => _ = self.stopping.insert(name.to_owned()),
            ProcEvent::Exited { .. } | ProcEvent::Killed if self.unhealthy.contains(name) => {
                self.due.insert(name.to_owned(), at + *delay);
            }
            ProcEvent::Exited { code: 0 } => {}
            ProcEvent::Exited { .. }
            | ProcEvent::Killed
            | ProcEvent::Halted { .. }
            | ProcEvent::OpenFailed { .. }
                if !self.stopping.contains(name) =>
            {
                self.due.insert(name.to_owned(), at + *delay);
            }
            _ => {}
        }
    }

    /// Returns whether a process has the key `restart`.
    pub(crate) fn applies_to(&self, process: &str) -> bool {
        self.delays.contains_key(process)
    }

    /// Returns whether a process is down and will be started again.
    pub(crate) fn is_pending(&self, process: &str) -> bool {
        self.due.contains_key(process)
    }

    /// Returns whether no process has the key `restart`.
    pub(crate) fn is_unused(&self) -> bool {
        self.delays.is_empty()
    }

    pub(crate) fn is_due(&self, process: &str, now: SimTime) -> bool {
        self.due.get(process).is_some_and(|due| *due <= now)
    }

    /// Notes that a liveness probe is about to stop a process.
    pub(crate) fn mark_unhealthy(&mut self, process: &str) {
        assert!(self.applies_to(process), "a program with a probe has a delay for restarts");
        self.unhealthy.insert(process.to_owned());
    }

    pub(crate) fn cancel(&mut self, process: &str) {
        self.unhealthy.remove(process);
        self.due.remove(process);
    }

    pub(crate) fn next_due(&self) -> Option<SimTime> {
        self.due.values().min().copied()
    }
}
