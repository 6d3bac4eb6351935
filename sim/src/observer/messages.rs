//! Feeds the history of messages, and passes what follows from it to the statistics, the film and the EDN history.

use client::ClientEvent;
use history::film::Recorder;
use history::messages::MessageHistory;
use history::outage::Outages;
use scenario::{ClientKind, Scenario};
use world::{ProcEvent, SimEventKind, SimTime};

use super::clients::Clients;
use super::export::Export;
use super::subscriber::{Observed, Subscriber};
use super::{ClientRole, Observer, Role};

pub(super) struct MessageCounter<'a> {
    /// It owns the histories.
    pub outages: &'a mut Outages,
    pub clients: &'a mut Clients,
    pub recorder: &'a mut Recorder,
    pub export: &'a mut Option<Box<Export>>,
}

impl Subscriber for MessageCounter<'_> {
    fn on_event(&mut self, event: &Observed<'_>) {
        match (&event.sim_event.kind, event.process.role) {
            // A command has no statistics.
            (SimEventKind::Client(client_event), Role::Other) => {
                self.outages.on_producer_event(event.sim_event.at, event.proc, client_event, |_, _| {});
            }
            (SimEventKind::Proc(change), Role::Client(_) | Role::Other)
                if change.ends_client() || matches!(change, ProcEvent::Halted { .. }) =>
            {
                self.on_exit(event);
            }
            _ => {}
        }
    }

    #[inline(always)]
    fn on_client_event(&mut self, at: SimTime, client: ClientRole, event: &ClientEvent) {
        self.outages.on_producer_event(
            at,
            client.proc,
            event,
            #[inline(always)]
            |counts, waits| {
                self.clients.update_stats(
                    client,
                    #[inline(always)]
                    |stats| stats.count(at, counts, waits),
                );
            },
        );
    }
}

impl MessageCounter<'_> {
    fn on_exit(&mut self, event: &Observed<'_>) {
        let at = event.sim_event.at;
        let history = self.outages.messages(event.proc);
        let outcomes: Vec<_> = history.into_iter().flat_map(MessageHistory::outcomes_at_exit).collect();
        let counts = self.outages.on_producer_exit(at, event.proc);
        if matches!(event.process.role, Role::Client(client) if self.clients.is_counted_by_addon(client)) {
            return;
        }

        if let Some(builder) = self.recorder.builder() {
            builder.on_producer_exit(at.0, event.proc.0, &outcomes);
        }
        if let Role::Client(client) = event.process.role {
            self.clients.update_stats(client, |stats| stats.count(at, counts, &[]));
            if let Some(export) = self.export {
                export.on_producer_exit(at.0, client.identity.index, &outcomes);
            }
        }
    }
}

impl Observer {
    /// Returns the history of the messages of each process of a client.
    pub fn messages_of(&self, name: &str) -> impl Iterator<Item = &MessageHistory> + Clone + use<'_> {
        self.clients.procs(name).iter().filter_map(|proc| self.outages.messages(*proc))
    }

    /// Asserts that each message of a simulated client is in exactly one state.
    pub(crate) fn check_message_states(&self, scenario: &Scenario) {
        for client in
            scenario.clients.iter().filter(|client| !matches!(client.kind.declared(), ClientKind::Program(_)))
        {
            let Some(stats) = self.stats(&client.name) else { continue };
            let pending: u64 = self.messages_of(&client.name).map(MessageHistory::pending_count).sum();
            let settled = stats.acked + stats.failed + stats.indefinite + stats.aborted_messages;
            assert_eq!(stats.sent, settled + pending, "each message of {} has one state", client.name);
        }
    }
}
