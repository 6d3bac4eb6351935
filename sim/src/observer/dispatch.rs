//! Takes events from the world, and passes them to the subscribers and to the state of the cluster.

use std::borrow::Cow;

use account::{CHECKER, Tone};
use broker_core::event::Event;
use checkers::Checker;
use checkers::suite::Nodes;
use world::{ProcId, SimEvent, SimEventKind, SimTime, World};

use super::subscriber::{Observed, Subscriber, for_each_subscriber};
use super::{EventListener, Observer, ProcessInfo, Role};

impl Observer {
    /// Dispatches the world's pending events. Returns true if there was one besides traffic.
    pub fn observe(&mut self, world: &mut World) -> bool {
        if !self.parked.is_empty() {
            return self.observe_clusters(world);
        }
        let any = self.dispatch_pending(world);
        self.advance_to(world.now());
        any
    }

    /// Handles an event from real nodes, whose internal state cannot be inspected.
    pub fn on_live_event(&mut self, sim_event: &SimEvent) {
        self.checkers.set_real_nodes();
        self.dispatch(None, sim_event);
        self.advance_to(sim_event.at);
    }

    fn dispatch_pending(&mut self, world: &mut World) -> bool {
        // Most steps of the world produce no event.
        let any = world.has_events();
        if let Some((proc, at)) = world.traffic().source
            && self.dispatch_traffic(world, proc, at)
        {
            world.clear_traffic();
        }
        if world.has_events() {
            self.dispatch_events(world);
        }
        self.end_world_step(world);
        any
    }

    #[inline(always)]
    pub(super) fn end_world_step(&mut self, world: &World) {
        if self.checkers.compare_isrs(Nodes { world, procs: &self.cluster.nodes }) {
            self.collect_findings(world.now());
        }
        if let Some(builder) = self.recorder.builder() {
            builder.clear_current_event();
        }
    }

    /// The fast path: checks and counts traffic in place. Returns false if it has to be dispatched as ordinary events.
    #[inline(always)]
    pub(super) fn dispatch_traffic(&mut self, world: &World, proc: ProcId, at: SimTime) -> bool {
        for_each_subscriber!(self, |subscriber| if subscriber.needs_traffic() {
            return false;
        });
        self.checkers.set_time(at);
        match self.roles.get(proc.0 as usize) {
            // Appends and high watermarks matter only to coverage, the waits of readers and the invariants of replicas.
            Some(&Some(ProcessInfo { role: Role::Node(id), .. })) => {
                if self.changes.is_read() {
                    world.traffic().node_events().for_each(|event| self.changes.on_node_event(event));
                }
                for event in world.traffic().node_events() {
                    self.coverage.record_kind(event.into());
                    if let Event::RecordsAppended { partition, batches, as_leader: true, .. } = event
                        && !self.checkers.is_stale_event(id, event)
                    {
                        self.outages.on_append(at, self.selected, partition, batches);
                    }
                    if self.checkers.on_replication_event(
                        Nodes { world, procs: &self.cluster.nodes },
                        id,
                        event,
                    ) {
                        self.collect_findings(at);
                    }
                }
            }
            Some(&Some(ProcessInfo { role: Role::Client(client), .. })) => {
                for event in world.traffic().client_events() {
                    for_each_subscriber!(self, |subscriber| subscriber.on_client_event(at, client, event));
                }
                self.collect_findings(at);
            }
            _ => return false,
        }
        if let Some(listener) = &self.listener {
            report_traffic(listener, world, proc, at);
        }
        true
    }

    #[inline(never)]
    fn dispatch_events(&mut self, world: &mut World) {
        let mut events = std::mem::take(&mut self.event_buffer);
        world.swap_events(&mut events);
        for event in &events {
            self.dispatch(Some(world), event);
        }
        self.event_buffer = events;
    }

    /// Returns a printed line without its passwords, if it has any. Subscribers shorten and escape what they quote,
    /// after which a password could not be recognised.
    fn hide_in_output(&self, event: &SimEvent) -> Option<SimEvent> {
        let changed = |text: Cow<'_, str>| if let Cow::Owned(text) = text { Some(text) } else { None };
        let kind = match &event.kind {
            // This stream has the results of a program, in which only the known passwords are hidden.
            SimEventKind::Stdout(text) => SimEventKind::Stdout(changed(self.secrets.hide_known(text))?),
            SimEventKind::Stderr(text) => SimEventKind::Stderr(changed(self.secrets.hide(text))?),
            _ => return None,
        };
        Some(SimEvent { kind, ..*event })
    }

    #[inline(never)]
    pub(super) fn dispatch(&mut self, world: Option<&World>, sim_event: &SimEvent) {
        if let Some((listener, world)) = self.listener.as_ref().zip(world) {
            listener(world, sim_event);
        }

        let at = sim_event.at;
        self.checkers.set_time(at);
        if let Some((builder, world)) = self.recorder.builder().zip(world) {
            builder.inspect(world, sim_event);
        }
        let known = sim_event.proc.and_then(|proc| Some((proc, self.roles.get(proc.0 as usize)?.clone()?)));
        // Events of the network have no process; the step that causes them writes their timeline entry.
        let Some((proc, process)) = known else { return self.follow_other_event(world, sim_event) };
        let of_deleted_topic = match (&sim_event.kind, process.role, world) {
            (SimEventKind::Node(event), _, Some(_)) if self.cluster.is_superseded(proc, event) => return,
            (SimEventKind::Node(event), Role::Node(id), Some(_)) => self.apply_deletions(at, id, event),
            (
                SimEventKind::Node(Event::LogStartOffsetAdvanced { partition, to, expired: true, .. }),
                _,
                None,
            ) => {
                self.on_records_expired(partition, *to);
                false
            }
            _ => false,
        };

        let first_entry = self.timeline.entries.len();
        let cluster = &self.cluster;
        let hidden = self.hide_in_output(sim_event);
        let (original, sim_event) = (&sim_event.kind, hidden.as_ref().unwrap_or(sim_event));
        let observed =
            Observed { sim_event, original, proc, process: &process, world, cluster, of_deleted_topic };
        for_each_subscriber!(self, |subscriber| subscriber.on_event(&observed));
        if let SimEventKind::Intercept(hit) = &sim_event.kind
            && let Some(text) = self.intercepts.count(hit, &process.name, process.cluster)
        {
            self.timeline.push(at, &process.name, text, Tone::Bad);
        }
        self.film_entries(at, first_entry);

        match (&sim_event.kind, process.role, world) {
            (SimEventKind::Node(event), Role::Node(_), Some(world)) => {
                if !of_deleted_topic {
                    self.apply_metadata(at, world, proc, event);
                    if let Event::LogCleaningBegan { partition, up_to: end }
                    | Event::LogCleaned { partition, first_dirty: end, .. } = event
                    {
                        self.read_cleaned_keys(world, &process.name, partition, *end);
                    }
                }
                self.collect_findings(at);
            }
            (SimEventKind::Client(client::ClientEvent::Mirror(event)), ..) => {
                self.on_mirror_event(world, at, proc, &process.name, event);
            }
            (SimEventKind::NotInjected(rule, reason), ..) => {
                self.intercepts.on_not_injected(*rule, &process.name, *reason)
            }
            (SimEventKind::Unauthorized(text), Role::Node(id), _) => {
                let first_new = self.checkers.findings.len();
                self.checkers.on_unauthorized(at, id, text);
                self.add_finding_entries(at, first_new);
            }
            (SimEventKind::Client(event), Role::Client(client), _) => {
                for_each_subscriber!(self, |subscriber| subscriber.on_client_event(at, client, event));
                self.collect_findings(at);
            }
            (SimEventKind::Client(_), Role::Other, _) => self.collect_findings(at),
            (_, Role::Client(client), _) => self.take_reported_events(at, client),
            _ => {}
        }
    }

    /// Adds the timeline entries from index `first` on to the film, if one is made.
    pub(super) fn film_entries(&mut self, at: SimTime, first: usize) {
        let Some(reel) = self.recorder.builder() else { return };
        for (index, entry) in self.timeline.entries.iter().enumerate().skip(first) {
            reel.line(at, entry.tone, index);
        }
    }

    /// Turns the checkers' new violations into findings, and adds them to the timeline.
    #[inline]
    pub(super) fn collect_findings(&mut self, at: SimTime) {
        if self.checkers.has_violations() {
            let first_new = self.checkers.collect_findings(at);
            self.add_finding_entries(at, first_new);
        }
    }

    /// Adds a timeline entry for each finding from index `from` on, and for each one that has been taken back.
    #[cold]
    #[inline(never)]
    pub(super) fn add_finding_entries(&mut self, at: SimTime, from: usize) {
        self.changes.mark(scenario::condition::Input::WholeLogs);
        for index in 0..from {
            let key = (self.selected, index);
            if self.checkers.findings[index].count == 0 && !self.withdrawn_findings.contains(&key) {
                self.withdrawn_findings.push(key);
                let text =
                    format!("{} is taken back: its records have returned", self.finding_headline(index));
                self.add_entry(at, CHECKER, text, Tone::Good);
            }
        }

        for index in from..self.checkers.findings.len() {
            self.finding_order.push((self.selected, index));
            let text = self.finding_headline(index);
            let entry = self.timeline.push(at, CHECKER, text, Tone::Bad);
            if let Some((reel, index)) = self.recorder.builder().zip(entry) {
                reel.violation(at, index);
            }
        }
    }

    fn finding_headline(&self, index: usize) -> String {
        let finding = &self.checkers.findings[index];
        let headline = match finding.violation.checker {
            // The name of an invariant can quote its condition.
            Checker::Invariant => self.secrets.hide_known(&finding.headline()).into_owned(),
            _ => finding.headline(),
        };
        match self.cluster_names[self.selected.index()].as_str() {
            "" => headline,
            cluster => format!("{cluster}: {headline}"),
        }
    }
}

/// Passes the pending traffic to a listener as ordinary events.
#[cold]
#[inline(never)]
fn report_traffic(listener: &EventListener, world: &World, proc: ProcId, at: SimTime) {
    let report = |kind| listener(world, &SimEvent { at, proc: Some(proc), frame: None, kind });
    // The list of the other kind of process still has the events of an earlier step.
    if world.node_view(proc).is_some() {
        world.traffic().node_events().cloned().map(SimEventKind::Node).for_each(report);
    } else {
        world.traffic().client_events().cloned().map(SimEventKind::Client).for_each(report);
    }
}
