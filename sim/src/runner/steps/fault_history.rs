//! Records which links, disks and clocks a step has changed, so that the causes of an outage can end at that step.

use history::outage::LinkFaultKind;
use scenario::{Step, Target, Verb};
use world::{ProcId, World};

use super::network_faults::REST;
use crate::runner::ScenarioRunner;

impl ScenarioRunner {
    /// Called before a step takes effect.
    pub(crate) fn before_fault(&mut self, world: &World, step: &Step) {
        // The step may remove the cause of a failure that has just happened.
        self.sample_outages_if_due(world);
        if matches!(step.verb, Verb::Disk(_) | Verb::Clock(_) | Verb::Heal(_)) {
            self.observer.outages.history.note_host_faults(world);
        }
    }

    /// Called after a step has taken effect, so its targets resolve.
    pub(crate) fn after_fault(&mut self, world: &World, step: &Step) {
        let everybody = [Target::Name(REST.to_owned())];
        let hosts = |targets: &[Target]| {
            let sides = self.resolve_sides(world, if targets.is_empty() { &everybody } else { targets }, &[]);
            sides.map(|(hosts, _)| hosts)
        };
        let link = match &step.verb {
            Verb::Cut(cut) => Some((LinkFaultKind::Cut, self.resolve_sides(world, &cut.a, &cut.b))),
            Verb::Reset(cut) => Some((LinkFaultKind::Reset, self.resolve_sides(world, &cut.a, &cut.b))),
            Verb::Link(link) if link.settings.is_some() => {
                Some((LinkFaultKind::Changed, self.resolve_sides(world, &link.from, &link.to)))
            }
            Verb::Names(fault) if !fault.resolved => {
                Some((LinkFaultKind::Unresolved, hosts(&fault.at).and_then(|at| Ok((at, hosts(&fault.of)?)))))
            }
            Verb::Heal(_) | Verb::Link(_) | Verb::Names(_) => None,
            Verb::Disk(fault) => {
                let (procs, history) =
                    (self.procs_of(world, &fault.node), &mut self.observer.outages.history);
                if fault.size.is_some() {
                    procs.iter().for_each(|proc| history.add_disk_size(*proc));
                }
                if let Some(kind) = fault.fault {
                    procs.into_iter().for_each(|proc| history.add_disk_fault(proc, kind));
                }
                return;
            }
            Verb::Clock(clock) => {
                let (procs, history) =
                    (self.procs_of(world, &clock.node), &mut self.observer.outages.history);
                return procs.into_iter().for_each(|proc| history.add_clock_change(proc));
            }
            _ => return,
        };
        let history = &mut self.observer.outages.history;
        if let Some((kind, Ok((a, b)))) = link {
            history.add_link_fault(kind, [a, b]);
        }
        history.update_link_faults(world);
    }

    fn procs_of(&self, world: &World, target: &Target) -> Vec<ProcId> {
        self.resolve(world, target).unwrap_or_default().iter().filter_map(|name| world.proc(name)).collect()
    }
}
