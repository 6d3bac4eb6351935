//! The changes of a cluster at which a search of plans can inject a fault.

use broker_core::event::Event;
use world::{SimEventKind, SimTime};

use super::subscriber::{ClusterChange, Observed, Subscriber};

/// A change that the metadata log has committed, or a new active controller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Milestone {
    Fenced {
        broker: i32,
    },
    Registered {
        broker: i32,
    },
    ControllerElected,
    /// `leader` is -1 if the partition has none.
    Leader {
        partition: (String, i32),
        leader: i32,
    },
    IsrSize {
        partition: (String, i32),
        size: usize,
        has_grown: bool,
    },
}

/// The milestones of a run, in order.
#[derive(Clone, Debug, Default)]
pub struct Milestones(pub Vec<(SimTime, Milestone)>);

impl Subscriber for Milestones {
    fn on_event(&mut self, event: &Observed<'_>) {
        let milestone = match event.sim_event.kind {
            SimEventKind::Node(Event::BrokerFenced { broker, .. }) => Milestone::Fenced { broker },
            SimEventKind::Node(Event::BrokerRegistered { broker, .. }) => Milestone::Registered { broker },
            SimEventKind::Node(Event::ControllerActivated { .. }) => Milestone::ControllerElected,
            _ => return,
        };
        self.0.push((event.sim_event.at, milestone));
    }

    fn on_change(&mut self, change: &ClusterChange<'_>) {
        let (ClusterChange::Committed(_, update) | ClusterChange::Loaded(update)) = change else { return };
        let Some(before) = update.before else { return };
        let now = update.nodes.world.now();

        let leader = update.after.leader;
        if leader != before.leader {
            self.0.push((now, Milestone::Leader { partition: update.key.clone(), leader }));
        }

        let size = update.after.isr.len();
        if size != before.isr.len() {
            let has_grown = size > before.isr.len();
            self.0.push((now, Milestone::IsrSize { partition: update.key.clone(), size, has_grown }));
        }
    }
}
