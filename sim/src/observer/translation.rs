//! Passes events to the [`Follower`](super::follower::Follower) of an add-on, and its translations to the checkers, the
//! statistics and the outages. A run without an add-on pays one branch for each event.

use checkers::suite::Checkers;
use checkers::translation::CheckerInput;
use client::ClientEvent;
use history::outage::{Inference, Outages};
use history::wait::{OutsideView, RunView};
use scenario::ClusterId;
use wire::ErrorCode;
use world::{ProcId, SimEvent, SimTime, World};

use super::follower::{Following, Seen, Sender};
use super::messages::MessageCounter;
use super::subscriber::{Observed, Subscriber};
use super::{ClientRole, Clients, Observer, Role};

/// Takes what one event of a client means.
pub struct Translation<'a> {
    pub checkers: CheckerInput<'a>,
    pub outages: OutageInput<'a>,
    at: SimTime,
    client: ClientRole,
    clients: &'a mut Clients,
    reported: &'a mut Vec<ClientEvent>,
}

/// What one event adds to the statistics of a client.
#[derive(Clone, Copy, Debug, Default)]
pub struct AddedCounts {
    pub sent: u64,
    pub acked: u64,
    pub received: u64,
    pub processed: u64,
    pub committed: u64,
    pub aborted: u64,
    pub error: Option<ErrorCode>,
}

impl Translation<'_> {
    pub fn count(&mut self, counts: AddedCounts) {
        let at = self.at.0;
        self.clients.update_stats(self.client, |stats| {
            stats.sent += counts.sent;
            stats.processed += counts.processed;
            stats.committed += counts.committed;
            stats.aborted += counts.aborted;
            stats.last_error = counts.error.map(Into::into).or(stats.last_error);
            if counts.acked > 0 {
                stats.ack(at, counts.acked);
            }
            if counts.received > 0 {
                stats.read(at, counts.received);
            }
        });
    }

    /// Takes the events of a process that reports its own sends and polls. Its counts and outages then come from the same
    /// code as those of a simulated client.
    pub fn report(&mut self, events: Vec<ClientEvent>) {
        self.reported.extend(events);
    }
}

/// The detection of outages as an add-on gets it: it can only add to what is known.
pub struct OutageInput<'a>(pub(crate) &'a mut Outages);

impl OutageInput<'_> {
    /// Takes what a simulated client would have reported. It does not count for the statistics.
    pub fn on_event(&mut self, at: SimTime, proc: ProcId, event: &ClientEvent) {
        self.0.on_producer_event(at, proc, event, |_, _| {});
        if self.0.wants(event) {
            self.0.on_client_event(at, proc, event);
        }
    }

    pub fn on_inference(&mut self, now: SimTime, proc: ProcId, inference: &Inference) {
        self.0.on_inference(now, proc, inference);
    }

    /// Returns what a client that cannot be inspected is able to reach.
    pub fn outside_view<'a>(
        &'a mut self,
        run: &'a dyn RunView,
        world: &'a World,
        cluster: ClusterId,
    ) -> OutsideView<'a> {
        self.0.outside_view(run, world, cluster)
    }
}

/// The subscriber that stands for the follower.
pub(super) struct FollowerFeed<'a> {
    pub following: &'a mut Option<Box<Following>>,
    pub selected: &'a ClusterId,
    pub clients: &'a mut Clients,
    pub checkers: &'a mut Checkers,
    pub outages: &'a mut Outages,
}

impl Subscriber for FollowerFeed<'_> {
    #[inline(always)]
    fn on_event(&mut self, event: &Observed<'_>) {
        if let Some(following) = self.following {
            translate(following, *self.selected, self.clients, self.checkers, self.outages, event);
        }
    }

    #[inline(always)]
    fn on_client_event(&mut self, _at: SimTime, client: ClientRole, event: &ClientEvent) {
        if let Some(following) = self.following
            && let ClientEvent::MessagesMade { first, count, .. } = event
            && following.cluster == *self.selected
        {
            following.follower.on_messages_made(self.clients.process_name(client), first + u64::from(*count));
        }
    }
}

#[inline(never)]
fn translate(
    following: &mut Following,
    selected: ClusterId,
    clients: &mut Clients,
    checkers: &mut Checkers,
    outages: &mut Outages,
    event: &Observed<'_>,
) {
    let Observed { sim_event, original, world, cluster, .. } = *event;
    let (sender, translation) = match event.process.role {
        Role::Node(_) => (Sender::Node, None),
        Role::Reader | Role::Other => (Sender::Other, None),
        Role::Client(client) => {
            let translation = Translation {
                checkers: CheckerInput::new(checkers),
                outages: OutageInput(outages),
                at: sim_event.at,
                client,
                clients,
                reported: &mut following.reported,
            };
            (Sender::Client(&event.process.name), Some(translation))
        }
    };
    following.follower.on_event(&Seen { sim_event, original, sender, world, selected, cluster }, translation);
}

impl Observer {
    /// Passes on an event of the network, or of a process without a role. No other subscriber gets it.
    pub(super) fn follow_other_event(&mut self, world: Option<&World>, sim_event: &SimEvent) {
        let Some(following) = &mut self.following else { return };
        let seen = Seen {
            sim_event,
            original: &sim_event.kind,
            sender: Sender::Other,
            world,
            selected: self.selected,
            cluster: &self.cluster,
        };
        following.follower.on_event(&seen, None);
    }

    /// Handles the events of [`Translation::report`].
    pub(super) fn take_reported_events(&mut self, at: SimTime, role: ClientRole) {
        let Some(following) = &mut self.following else { return };
        for event in &std::mem::take(&mut following.reported) {
            let Observer { outages, clients, recorder, export, .. } = self;
            MessageCounter { outages, clients, recorder, export }.on_client_event(at, role, event);
            self.clients.counter(&mut self.checkers).on_client_event(at, role, event);
            Subscriber::on_client_event(&mut self.outages, at, role, event);

            // The ledger counts what a group has missed from its positions.
            if matches!(event, ClientEvent::PositionReset { .. }) {
                Subscriber::on_client_event(&mut *self.checkers, at, role, event);
            }
        }
    }
}
