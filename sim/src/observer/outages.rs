//! Passes events to the detection of outages.

use client::ClientEvent;
use client::mirror::MirrorEventKind;
use history::outage::Outages;
use world::{SimEventKind, SimTime};

use super::subscriber::{Observed, Subscriber};
use super::{ClientRole, Role};

impl Subscriber for Outages {
    fn on_event(&mut self, event: &Observed<'_>) {
        let (at, proc, process) = (event.sim_event.at, event.proc, event.process);
        // Real nodes and their clients cannot be inspected.
        let Some(world) = event.world else { return };
        if let SimEventKind::Proc(_) = event.sim_event.kind {
            let node = process.role.node_id().map(|id| (process.cluster, id));
            self.history.add_process(proc, &process.name, world.host_of(proc), node);
            if let Some(config) = world.node_config(proc).filter(|_| world.node_view(proc).is_some()) {
                self.history.set_session_timeout(proc, config.controller.session_timeout);
            }
        }
        if let SimEventKind::Node(node_event) = &event.sim_event.kind
            && !event.of_deleted_topic
        {
            self.on_log_event(world, at, proc, process.cluster, node_event);
        }
        match (&event.sim_event.kind, process.role) {
            (SimEventKind::Client(client_event), Role::Other) if self.wants(client_event) => {
                Outages::on_client_event(self, at, proc, client_event);
            }
            (SimEventKind::Client(ClientEvent::Mirror(mirror)), _) => {
                if let MirrorEventKind::TaskFailed { task, error, message } = &mirror.kind {
                    self.on_task_failure(at, proc, *error, format!("{task} has failed: {message}"));
                }
            }
            (SimEventKind::Client(_), _) => {}
            (kind @ SimEventKind::Proc(change), Role::Client(_) | Role::Other) => {
                self.on_lifecycle(at, (proc, &process.name, process.cluster), change);
                Outages::on_event(self, at, proc, process.cluster, kind);
            }
            (kind, _) => Outages::on_event(self, at, proc, process.cluster, kind),
        }
    }

    #[inline(always)]
    fn on_client_event(&mut self, at: SimTime, client: ClientRole, event: &ClientEvent) {
        self.on_client_traffic(at, client.proc, event);
        if self.wants(event) {
            Outages::on_client_event(self, at, client.proc, event);
        }
    }
}
