//! Decides which processes with the key `restart` are started again, and when.
//!
//! The rules are those of systemd's `Restart=on-failure`. A process stays down if it exits with 0, or was asked to stop.
//! A supervisor cannot restore power. A process that its liveness probe has stopped is always started again.
//!
//! A program with a delivery backs off: its delay doubles with each crash that follows soon after a start.

use scenario::{NodeDef, Scenario};
use wire::sans_io::Nanos;
use wire::sorted::{SortedMap, SortedSet};
use world::{ProcEvent, SimTime};

/// A process that lives this long ends a series of crashes, as in Docker.
pub const STABLE_LIFETIME: Nanos = Nanos::from_secs(10);
/// A delay does not double beyond this.
const MAX_BACKOFF: Nanos = Nanos::from_secs(30);

/// The restarts that are pending.
#[derive(Clone, Debug, Default)]
pub struct Restarts {
    /// The delay of each process that is restarted.
    delays: SortedMap<String, Nanos>,
    /// The processes whose current incarnation was asked to stop.
    stopping: SortedSet<String>,
    /// Those of them that their liveness probe is stopping.
    unhealthy: SortedSet<String>,
    /// The processes that their liveness probe has ever stopped.
    ever_unhealthy: SortedSet<String>,
    due: SortedMap<String, SimTime>,
    backoffs: SortedMap<String, Backoff>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Backoff {
    started: SimTime,
    /// The delay after the last crash, or zero if the last incarnation has ended in another way.
    last_delay: Nanos,
}

impl Backoff {
    /// Follows the life of a process, and returns the delay of the restart that this event may cause.
    fn delay_after(&mut self, at: SimTime, event: &ProcEvent, first_delay: Nanos) -> Nanos {
        match event {
            ProcEvent::Started { .. } => self.started = at,
            ProcEvent::Exited { code } if *code != 0 => {
                let is_in_series = at.since(self.started) < STABLE_LIFETIME;
                let doubled =
                    if is_in_series { Nanos(self.last_delay.0.saturating_mul(2)) } else { Nanos::ZERO };
                self.last_delay = doubled.min(MAX_BACKOFF).max(first_delay);
                return self.last_delay;
            }
            ProcEvent::Exited { .. } | ProcEvent::Killed | ProcEvent::AskedToStop => {
                self.last_delay = Nanos::ZERO
            }
            _ => {}
        }
        first_delay
    }
}

impl Restarts {
    pub(super) fn new(scenario: &Scenario) -> Restarts {
        let mut restarts = Restarts::default();
        for client in &scenario.clients {
            let Some(delay) = client.restart else { continue };
            restarts.delays.extend(client.processes().into_iter().map(|name| (name, Nanos(delay.0))));
            if client.program().is_some_and(|program| program.delivery.is_some()) {
                restarts
                    .backoffs
                    .extend(client.processes().into_iter().map(|name| (name, Backoff::default())));
            }
        }
        let delay_of = |node: &NodeDef| Some((node.name.clone(), Nanos(node.restart?.0)));
        restarts.delays.extend(scenario.all_nodes().filter_map(delay_of));
        restarts
    }

    pub(super) fn on_process_event(&mut self, at: SimTime, name: &str, event: &ProcEvent) {
        let Some(&first_delay) = self.delays.get(name) else { return };
        let delay =
            self.backoffs.get_mut(name).map_or(first_delay, |it| it.delay_after(at, event, first_delay));
        match event {
            ProcEvent::Started { .. } => {
                self.stopping.remove(name);
                self.unhealthy.remove(name);
                self.due.remove(name);
            }
            ProcEvent::AskedToStop => _ = self.stopping.insert(name.to_owned()),
            ProcEvent::Exited { .. } | ProcEvent::Killed if self.unhealthy.contains(name) => {
                self.due.insert(name.to_owned(), at + delay);
            }
            ProcEvent::Exited { code: 0 } => {}
            ProcEvent::Exited { .. }
            | ProcEvent::Killed
            | ProcEvent::Halted { .. }
            | ProcEvent::OpenFailed { .. }
                if !self.stopping.contains(name) =>
            {
                self.due.insert(name.to_owned(), at + delay);
            }
            _ => {}
        }
    }

    /// Returns whether a process has the key `restart`.
    pub(crate) fn applies_to(&self, process: &str) -> bool {
        self.delays.contains_key(process)
    }

    /// Returns whether a process is down and will be started again.
    pub fn is_pending(&self, process: &str) -> bool {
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
    pub fn mark_unhealthy(&mut self, process: &str) {
        assert!(self.applies_to(process), "a program with a probe has a delay for restarts");
        self.unhealthy.insert(process.to_owned());
        self.ever_unhealthy.insert(process.to_owned());
    }

    pub(crate) fn has_been_unhealthy(&self, process: &str) -> bool {
        self.ever_unhealthy.contains(process)
    }

    pub fn cancel(&mut self, process: &str) {
        self.unhealthy.remove(process);
        self.due.remove(process);
    }

    pub(crate) fn next_due(&self) -> Option<SimTime> {
        self.due.values().min().copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_delay_doubles_only_within_a_series_of_crashes() {
        let mut backoff = Backoff::default();
        let mut delay_after = |life: u64, end: ProcEvent| {
            backoff.started = SimTime::ZERO;
            backoff.delay_after(SimTime::ZERO + Nanos::from_secs(life), &end, Nanos::from_secs(1))
        };
        let crash = || ProcEvent::Exited { code: 1 };

        for seconds in [1, 2, 4, 8, 16, 30, 30] {
            assert_eq!(delay_after(0, crash()), Nanos::from_secs(seconds));
        }
        assert_eq!(delay_after(10, crash()), Nanos::from_secs(1));
        assert_eq!(delay_after(9, crash()), Nanos::from_secs(2));
        assert_eq!(delay_after(0, ProcEvent::Killed), Nanos::from_secs(1));
        assert_eq!(delay_after(0, crash()), Nanos::from_secs(1));
    }
}
