//! Takes events from the world, and passes them to the subscribers and to the state of the cluster.

use broker_core::event::Event;
use reports::{CHECKER, Tone};

use super::subscriber::{Observed, Subscriber, for_each_subscriber};
use super::{Known, Observer, Role};
use crate::checkers::judge::Nodes;
use crate::world::{Happened, ProcId, SimTime, What, World};

impl Observer {
    /// Dispatches the world's pending events. Returns true if there was one besides traffic.
    pub fn observe(&mut self, world: &mut World) -> bool {
        let any = self.dispatch_pending(world);
        self.pass_to(world.now());
        any
    }

    /// Handles an event from real nodes, whose internal state cannot be inspected.
    pub fn hear_outside(&mut self, happened: &Happened) {
        self.judge.on_real_nodes();
        self.dispatch(None, happened);
        self.pass_to(happened.at);
    }

    fn dispatch_pending(&mut self, world: &mut World) -> bool {
        // Most steps of the world produce no event.
        let any = world.has_happened();
        if let Some((proc, at)) = world.traffic().of
            && self.dispatch_traffic(world, proc, at)
        {
            world.forget_traffic();
        }
        if world.has_happened() {
            self.dispatch_events(world);
        }
        if self.judge.compare_isrs(Nodes { world, procs: &self.cluster.nodes }) {
            self.settle(world.now());
        }
        if let Some(reel) = self.camera.reel() {
            reel.silence();
        }
        any
    }

    /// The fast path: checks and counts traffic in place. Returns false if it has to be dispatched as ordinary events.
    #[inline(always)]
    fn dispatch_traffic(&mut self, world: &World, proc: ProcId, at: SimTime) -> bool {
        for_each_subscriber!(self, |subscriber| if subscriber.needs_traffic() {
            return false;
        });
        self.judge.set_time(at);
        match self.roles.get(proc.0 as usize) {
            // Appends and high watermarks matter only to coverage and to the invariants of replicas.
            Some(&Some(Known { role: Role::Node(id), .. })) => {
                for event in world.traffic().of_node() {
                    self.coverage.kind(event.into());
                    if self.judge.replication(Nodes { world, procs: &self.cluster.nodes }, id, event) {
                        self.settle(at);
                    }
                }
            }
            Some(&Some(Known { role: Role::Client(client), .. })) => {
                for event in world.traffic().of_client() {
                    for_each_subscriber!(self, |subscriber| subscriber.on_client_event(at, client, event));
                }
                self.settle(at);
            }
            _ => return false,
        }
        true
    }

    #[inline(never)]
    fn dispatch_events(&mut self, world: &mut World) {
        let mut happened = std::mem::take(&mut self.happened);
        world.swap_happened(&mut happened);
        for one in &happened {
            self.dispatch(Some(world), one);
        }
        self.happened = happened;
    }

    #[inline(never)]
    fn dispatch(&mut self, world: Option<&World>, happened: &Happened) {
        let at = happened.at;
        self.judge.set_time(at);
        let known = happened.proc.and_then(|proc| Some((proc, self.roles.get(proc.0 as usize)?.clone()?)));
        // Events of the network have no process; the step that causes them writes their timeline entry.
        let Some((proc, process)) = known else { return };
        let of_deleted_topic = match (&happened.what, process.role, world) {
            (What::Node(event), Role::Node(id), Some(_)) => self.apply_deletions(id, event),
            (What::Node(Event::LogStartOffsetAdvanced { partition, from, to, expired: true }), _, None) => {
                self.on_records_expired(partition, *from, *to);
                false
            }
            _ => false,
        };

        let first_entry = self.timeline.entries.len();
        let cluster = &self.cluster;
        let observed = Observed { happened, proc, process: &process, world, cluster, of_deleted_topic };
        for_each_subscriber!(self, |subscriber| subscriber.on_event(&observed));
        self.film_entries(at, first_entry);

        match (&happened.what, process.role, world) {
            (What::Node(event), Role::Node(_), Some(world)) => {
                if !of_deleted_topic {
                    self.apply_metadata(at, world, proc, event);
                }
                self.settle(at);
            }
            (What::Client(event), Role::Client(client), _) => {
                for_each_subscriber!(self, |subscriber| subscriber.on_client_event(at, client, event));
                self.settle(at);
            }
            _ => {}
        }
    }

    /// Adds the timeline entries from index `first` on to the film, if one is made.
    pub(super) fn film_entries(&mut self, at: SimTime, first: usize) {
        let Some(reel) = self.camera.reel() else { return };
        for (index, entry) in self.timeline.entries.iter().enumerate().skip(first) {
            reel.line(at, entry.tone, index);
        }
    }

    /// Turns the checkers' new violations into findings, and adds them to the timeline.
    #[inline]
    pub(super) fn settle(&mut self, at: SimTime) {
        if self.judge.is_broken() {
            let known = self.judge.settle(at);
            self.tell_findings(at, known);
        }
    }

    /// Adds a timeline entry for each finding from index `from` on.
    #[cold]
    #[inline(never)]
    pub(super) fn tell_findings(&mut self, at: SimTime, from: usize) {
        for finding in &self.judge.findings[from..] {
            let entry = self.timeline.push(at, CHECKER, finding.headline(), Tone::Bad);
            if let Some((reel, index)) = self.camera.reel().zip(entry) {
                reel.violation(at, index);
            }
        }
    }
}
