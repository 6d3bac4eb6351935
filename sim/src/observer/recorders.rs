//! Subscribers that only record a run: film, explanations, EDN history, coverage, and output for expectations
//! and the shell.

use client::ClientEvent;
use history::film::{ProcessEvent, Recorder};
use wire::sorted::SortedMap;
use world::{ProcEvent, ProcId, SimEventKind, SimTime};

use super::node_events::names_of_change;
use super::recording::Recording;
use super::subscriber::{ClusterChange, Observed, Subscriber};
use super::{ClientRole, Console, Role};
use crate::observer::coverage::Coverage;
use crate::observer::export::Export;
use crate::observer::restarts::Restarts;
use crate::observer::session_log::SessionLog;

pub type Consoles = SortedMap<ProcId, Console>;

impl Subscriber for Recorder {
    fn on_event(&mut self, event: &Observed<'_>) {
        let Some(reel) = self.builder() else { return };
        let role = event.process.role;
        reel.record_output(&event.process.name, event.proc.0, event.sim_event);
        reel.on_event(ProcessEvent {
            sim_event: event.sim_event,
            proc: event.proc.0,
            node: role.node_id(),
            producer: if let Role::Client(client) = role { client.identity.producer } else { None },
            reader: matches!(role, Role::Reader),
        });
    }

    #[inline(always)]
    fn needs_traffic(&self) -> bool {
        self.is_recording()
    }
}

impl Subscriber for Vec<Recording> {
    fn on_event(&mut self, event: &Observed<'_>) {
        let (sim_event, process) = (event.sim_event, event.process);
        for recording in self.iter_mut().filter(|recording| recording.cluster == process.cluster) {
            recording.on_event(sim_event.at, event.proc, &sim_event.kind);
        }
    }

    #[inline(always)]
    fn needs_traffic(&self) -> bool {
        !self.is_empty()
    }
}

impl Subscriber for SessionLog {
    fn on_event(&mut self, event: &Observed<'_>) {
        if let SimEventKind::Client(client_event) = &event.sim_event.kind {
            self.record(
                event.sim_event.at,
                event.proc,
                matches!(event.process.role, Role::Other),
                client_event,
            );
        }
    }

    #[inline(always)]
    fn needs_traffic(&self) -> bool {
        true
    }
}

impl Subscriber for Export {
    fn on_event(&mut self, event: &Observed<'_>) {
        let at = event.sim_event.at.0;
        match (&event.sim_event.kind, event.process.role) {
            (SimEventKind::Client(client_event), Role::Reader) => self.on_reader_event(at, client_event),
            (SimEventKind::Proc(ProcEvent::Started { .. }), Role::Client(client)) => {
                self.started(at, client.identity.index)
            }
            (SimEventKind::Proc(proc_event), Role::Client(client)) if proc_event.ends_client() => {
                self.exited(at, client.identity.index);
            }
            _ => {}
        }
    }

    #[inline(always)]
    fn on_client_event(&mut self, at: SimTime, client: ClientRole, event: &ClientEvent) {
        self.on_client_event(at.0, client.identity.index, event);
    }
}

impl Subscriber for Coverage {
    fn on_event(&mut self, event: &Observed<'_>) {
        match (&event.sim_event.kind, event.process.role) {
            (SimEventKind::Node(node_event), Role::Node(id)) if event.world.is_some() => {
                self.on_node_event(id, node_event)
            }
            (SimEventKind::Proc(proc_event), Role::Node(_) | Role::Client(_)) => {
                self.on_process_event(&event.process.name, proc_event);
            }
            // Only these events count of commands, mirrors and Highwater's reader, whose polls would pass for a client's.
            (
                SimEventKind::Client(
                    own @ (ClientEvent::RecordsPrinted { .. }
                    | ClientEvent::Mirror(_)
                    | ClientEvent::EndOffset { .. }
                    | ClientEvent::RecordRead { .. }
                    | ClientEvent::EndReached { .. }),
                ),
                _,
            ) => self.record_kind(own.into()),
            _ => {}
        }
    }

    fn on_change(&mut self, change: &ClusterChange<'_>) {
        if let Some((update, before)) = change.unreported() {
            names_of_change(before, update.after).for_each(|name| self.record_kind(name));
        }
    }

    #[inline(always)]
    fn on_client_event(&mut self, _: SimTime, _: ClientRole, event: &ClientEvent) {
        self.on_client_event(event);
    }
}

impl Subscriber for Consoles {
    fn on_event(&mut self, event: &Observed<'_>) {
        match event.original {
            SimEventKind::Stdout(text) => self.entry(event.proc).or_default().stdout.push_str(text),
            SimEventKind::Stderr(text) => self.entry(event.proc).or_default().stderr.push_str(text),
            _ => {}
        }
    }
}

impl Subscriber for Restarts {
    fn on_event(&mut self, event: &Observed<'_>) {
        if let SimEventKind::Proc(change) = &event.sim_event.kind {
            self.on_process_event(event.sim_event.at, &event.process.name, change);
        }
    }
}
