//! Subscriber implementations for the checkers and for the evidence behind liveness exemptions.

use broker_core::event::Event;
use checkers::suite::{Checkers, Nodes};
use client::ClientEvent;
use world::{ProcEvent, SimEventKind, SimTime};

use super::subscriber::{ClusterChange, Observed, Subscriber};
use super::{ClientRole, Role};
use crate::observer::damage::DamageEvents;
use crate::observer::group_history::GroupHistory;

impl Subscriber for Checkers {
    fn on_event(&mut self, event: &Observed<'_>) {
        match (&event.sim_event.kind, event.process.role) {
            (SimEventKind::Node(node_event), Role::Node(id)) => match event.world {
                Some(_) if event.of_deleted_topic => {}
                Some(world) => {
                    self.on_node_event(Nodes { world, procs: &event.cluster.nodes }, id, node_event)
                }
                None => self.on_real_node_event(id, node_event),
            },
            (SimEventKind::Client(client_event), Role::Reader) => self.on_final_reader_event(client_event),
            (SimEventKind::Client(client_event), Role::Other) => {
                self.on_command_event(event.proc, client_event)
            }
            (SimEventKind::Proc(proc_event), _) => check_process_event(self, event, proc_event),
            (SimEventKind::BitFlipped { path, .. }, Role::Node(id)) => self.bit_flipped(id, path),
            _ => {}
        }
    }

    #[inline(always)]
    fn on_client_event(&mut self, _: SimTime, client: ClientRole, event: &ClientEvent) {
        self.on_client_event(client.identity, event);
    }

    fn on_change(&mut self, change: &ClusterChange<'_>) {
        match change {
            ClusterChange::Committed(at, update) => {
                self.on_partition_change(*at, update.partition, update.before, update.after);
            }
            ClusterChange::Loaded(update) => self.refresh_partition(update.partition, update.after),
            // The checkers detect deletions themselves.
            ClusterChange::TopicDeleted(_) => {}
        }
    }
}

fn check_process_event(judge: &mut Checkers, event: &Observed<'_>, proc_event: &ProcEvent) {
    // While a command that sets offsets runs, the offsets of its group may go back.
    if let Some(reset) = &event.process.offset_reset {
        match proc_event {
            ProcEvent::Started { .. } => judge.groups.on_reset_start(event.proc, reset.group.as_deref()),
            ProcEvent::Halted { .. } => judge.groups.on_reset_end(event.proc),
            _ if proc_event.ends_client() => judge.groups.on_reset_end(event.proc),
            _ => {}
        }
    }
    match event.process.role {
        Role::Node(id) => {
            let process = event.world.zip(event.cluster.nodes.get(&id));
            let faked_sync = process.is_some_and(|(world, proc)| world.has_faked_sync(world.host_of(*proc)));
            judge.on_process_event(id, proc_event, faked_sync);
        }
        Role::Client(client) if proc_event.ends_client() => judge.on_client_exit(client.identity.index),
        _ => {}
    }
}

impl Subscriber for DamageEvents {
    fn on_event(&mut self, event: &Observed<'_>) {
        let Role::Node(id) = event.process.role else { return };
        match &event.sim_event.kind {
            SimEventKind::Proc(ProcEvent::Wiped | ProcEvent::Restored { .. })
            | SimEventKind::BitFlipped { .. } => {
                self.disk_lost(id);
            }
            SimEventKind::Node(Event::TransactionStateChanged { transactional_id, producer_id, .. })
                if event.is_checked() =>
            {
                self.transaction_changed(*producer_id, transactional_id);
            }
            _ => {}
        }
    }

    fn on_change(&mut self, change: &ClusterChange<'_>) {
        if let ClusterChange::Committed(_, update) | ClusterChange::Loaded(update) = change {
            self.partition_changed(update.key, update.before, update.after, update.nodes);
        }
    }
}

impl Subscriber for GroupHistory {
    fn on_event(&mut self, event: &Observed<'_>) {
        self.record(event.world, event.sim_event, &event.process.name, &event.cluster.partitions);
    }

    fn on_change(&mut self, change: &ClusterChange<'_>) {
        if let ClusterChange::TopicDeleted(topic) = change {
            self.topic_deleted(topic);
        }
    }
}
