//! Connects the tap to a session: records the frames of outside clients, and applies intercepts to them.
//!
//! The filter also chooses the tap's mode, so that frames are diverted only while an intercept can affect one, and
//! observed only while the recording is on or producers are counted.

use std::collections::BTreeMap;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Weak};

use server::Cluster;
use server::tap::{Filter, Input, Mode, Observation, Output, Tap};
use wire::messages::MetadataResponse;
use wire::sans_io::Instant;
use world::intercept::{self, Control, Interceptor};
use world::{ProcId, SimEventKind, SimTime};

use super::check::Recording;
use super::producers::Producers;
use crate::processes::EventSender;
use crate::traffic::{interceptor_input, proxy_output};

/// The host that stands for all outside clients which no fault of links has named.
pub(super) const OTHER_CLIENTS: u32 = 1 << 30;
/// The host and the process of the tap's client 0. Those of nodes and commands are far below it.
const FIRST_CLIENT: u32 = OTHER_CLIENTS + 1;

/// Returns the number of an outside client as a host and as a process.
pub(super) fn client_number(cluster: &Cluster, client_id: &str) -> u32 {
    FIRST_CLIENT + cluster.tap().client_number(client_id)
}

pub(super) fn client_id(cluster: &Cluster, number: u32) -> Arc<str> {
    cluster.tap().client_name(number - FIRST_CLIENT).expect("the tap has given out this number")
}

/// Changes the rules of the filter.
pub(super) struct Rules {
    changes: Sender<(Control, MetadataResponse<'static>)>,
    tap: Arc<Tap>,
}

impl Rules {
    /// Applies a change before it returns. `metadata` is what clients may have learnt while no frames were diverted.
    pub(super) fn change(&self, control: Control, metadata: MetadataResponse<'static>) {
        self.changes.send((control, metadata)).expect("the tap keeps its filter");
        self.tap.wake();
    }
}

pub(super) fn attach(
    cluster: &Cluster,
    recording: Arc<Recording>,
    producers: Option<Arc<Producers>>,
    events: EventSender,
) -> Rules {
    let (tap, (sender, changes)) = (cluster.tap().clone(), channel());
    let mut filter = SessionFilter {
        tap: Arc::downgrade(&tap),
        mode: Mode::Off,
        recording,
        producers,
        events,
        interceptor: Interceptor::default(),
        changes,
        client_ids: BTreeMap::new(),
    };
    let mode = filter.passive_mode();
    filter.mode = mode;
    tap.attach(Box::new(filter), mode);
    Rules { changes: sender, tap }
}

struct SessionFilter {
    tap: Weak<Tap>,
    mode: Mode,
    recording: Arc<Recording>,
    producers: Option<Arc<Producers>>,
    events: EventSender,
    interceptor: Interceptor,
    changes: Receiver<(Control, MetadataResponse<'static>)>,
    /// A cache of the tap's names, by its numbers.
    client_ids: BTreeMap<u32, Arc<str>>,
}

impl SessionFilter {
    fn passive_mode(&self) -> Mode {
        if self.recording.is_on() || self.producers.is_some() { Mode::Observe } else { Mode::Off }
    }

    fn set_mode(&mut self, mode: Mode) {
        if std::mem::replace(&mut self.mode, mode) != mode
            && let Some(tap) = self.tap.upgrade()
        {
            tap.set_mode(mode);
        }
    }

    fn intercept(&mut self, now: Instant, input: intercept::Input, out: &mut Vec<Output>) {
        let mut outputs = Vec::new();
        self.interceptor.handle(SimTime(now.0), input, &mut outputs);
        for output in outputs {
            match output {
                intercept::Output::Hit(hit) => {
                    self.events.send(hit.client, SimEventKind::Intercept(Box::new(hit)))
                }
                // Rules that send signals are refused.
                output => out.extend(proxy_output(output)),
            }
        }
        self.set_mode(if self.interceptor.is_idle() { self.passive_mode() } else { Mode::Divert });
    }
}

impl Filter for SessionFilter {
    fn observe(&mut self, client: u32, event: Observation) {
        if self.passive_mode() == Mode::Off {
            if self.mode == Mode::Observe {
                self.set_mode(Mode::Off);
            }
            return;
        }
        let name = || self.tap.upgrade().and_then(|tap| tap.client_name(client)).unwrap_or_default();
        let client_id = self.client_ids.entry(client).or_insert_with(name);
        if let Some(producers) = &self.producers {
            producers.observe(client_id, &event);
        }
        self.recording.on_traffic(client_id, event);
    }

    fn handle(&mut self, now: Instant, input: Input, out: &mut Vec<Output>) {
        self.intercept(now, interceptor_input(input, |client| ProcId(FIRST_CLIENT + client)), out);
    }

    fn poll(&mut self, now: Instant, out: &mut Vec<Output>) -> Option<Instant> {
        while let Ok((control, metadata)) = self.changes.try_recv() {
            self.interceptor.catch_up(&metadata);
            self.intercept(now, intercept::Input::Control(control), out);
        }
        if self.interceptor.deadline()?.0 <= now.0 {
            self.intercept(now, intercept::Input::Timer, out);
        }
        self.interceptor.deadline().map(|at| Instant(at.0))
    }
}
