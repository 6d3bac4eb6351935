//! Fast path for traffic: frames, and the events that accompany every batch.
//!
//! Nearly all steps have no other outputs. Instead of moving each of their events into a `SimEvent`, the
//! world keeps the process's output list as it is until it has been consumed. These events precede all other
//! pending events.

use broker_core::event::Event;
use broker_core::io::Output;
use client::{ClientEvent, Output as ClientOutput};
use wire::Rope;
use wire::sans_io::ConnId;

use super::World;
use super::process::Proc;
use crate::ProcId;
use crate::event::{SimEvent, SimEventKind};
use crate::time::SimTime;

/// The outputs of one step. Their frames have already been sent, and are empty here.
#[derive(Clone, Debug, Default)]
pub struct Traffic {
    /// Process and time of the step, or `None` if no traffic is pending.
    pub source: Option<(ProcId, SimTime)>,
    node: Vec<Output>,
    client: Vec<ClientOutput>,
}

impl Traffic {
    /// Returns the events, if the process is a node.
    pub fn node_events(&self) -> impl Iterator<Item = &Event> {
        self.node
            .iter()
            .filter_map(|output| if let Output::Event(event) = output { Some(event) } else { None })
    }

    /// Returns the events, if the process is a client.
    pub fn client_events(&self) -> impl Iterator<Item = &ClientEvent> {
        self.client
            .iter()
            .filter_map(|output| if let ClientOutput::Event(event) = output { Some(event) } else { None })
    }
}

/// An output of a node or a client.
pub(super) trait TrafficOutput: Sized {
    const IS_OF_CLIENT: bool;

    fn is_traffic(&self) -> bool;
    fn take_frame(&mut self) -> Option<(ConnId, Rope)>;
    fn lists<'a>(proc: &'a mut Proc, traffic: &'a mut Traffic) -> (&'a mut Vec<Self>, &'a mut Vec<Self>);
}

impl TrafficOutput for Output {
    const IS_OF_CLIENT: bool = false;

    fn is_traffic(&self) -> bool {
        matches!(
            self,
            Output::Send { .. }
                | Output::Event(Event::RecordsAppended { .. } | Event::HighWatermarkAdvanced { .. })
        )
    }

    fn take_frame(&mut self) -> Option<(ConnId, Rope)> {
        if let Output::Send { conn, frame } = self { Some((*conn, std::mem::take(frame))) } else { None }
    }

    fn lists<'a>(proc: &'a mut Proc, traffic: &'a mut Traffic) -> (&'a mut Vec<Self>, &'a mut Vec<Self>) {
        (&mut proc.out.items, &mut traffic.node)
    }
}

impl TrafficOutput for ClientOutput {
    const IS_OF_CLIENT: bool = true;

    fn is_traffic(&self) -> bool {
        use ClientEvent::{BatchAcked, BatchSent, MessagesMade, Polled, RecordsBuffered};
        matches!(
            self,
            ClientOutput::Send { .. }
                | ClientOutput::Event(MessagesMade { .. } | BatchSent { .. } | BatchAcked { .. })
                | ClientOutput::Event(Polled(_) | RecordsBuffered { .. })
        )
    }

    fn take_frame(&mut self) -> Option<(ConnId, Rope)> {
        if let ClientOutput::Send { conn, frame } = self {
            Some((*conn, std::mem::take(frame)))
        } else {
            None
        }
    }

    fn lists<'a>(proc: &'a mut Proc, traffic: &'a mut Traffic) -> (&'a mut Vec<Self>, &'a mut Vec<Self>) {
        (&mut proc.client_out.items, &mut traffic.client)
    }
}

impl World {
    /// Applies a process's outputs on the fast path, provided that they are all traffic and no other events
    /// are pending. Returns false if it does not apply.
    #[inline(always)]
    pub(super) fn try_apply_traffic<O: TrafficOutput>(&mut self, p: u32) -> bool {
        if self.has_events() || self.capture.is_some() {
            return false;
        }
        let (outputs, spare) = O::lists(&mut self.procs[p as usize], &mut self.traffic);
        if !outputs.iter().all(O::is_traffic) {
            return false;
        }
        spare.clear();
        let mut outputs = std::mem::replace(outputs, std::mem::take(spare));
        for output in &mut outputs {
            match output.take_frame() {
                Some((conn, frame)) => {
                    if O::IS_OF_CLIENT {
                        self.procs[p as usize].sent_requests.add(&frame);
                    }
                    self.send(p, conn, frame);
                }
                None if self.events_wanted => self.traffic.source = Some((ProcId(p), self.now)),
                None => {}
            }
        }
        *O::lists(&mut self.procs[p as usize], &mut self.traffic).1 = outputs;
        true
    }

    /// Returns the traffic that has not been consumed yet.
    pub fn traffic(&self) -> &Traffic {
        &self.traffic
    }

    /// Returns the events that a busy node will emit when its work is done. Its state includes them already.
    pub fn unreported_events(&self, node: ProcId) -> impl Iterator<Item = &Event> {
        let outputs = self.procs[node.0 as usize].out.items.iter();
        outputs.filter_map(|output| if let Output::Event(event) = output { Some(event) } else { None })
    }

    /// Marks the pending traffic as consumed.
    pub fn clear_traffic(&mut self) {
        self.traffic.source = None;
    }

    /// Converts pending traffic to ordinary events, at the front of the event list.
    pub(super) fn expand_traffic(&mut self) {
        let Some((proc, at)) = self.traffic.source.take() else { return };
        let to_event = |kind| SimEvent { at, proc: Some(proc), frame: None, kind };
        if self.procs[proc.0 as usize].owns_disk() {
            self.events
                .splice(..0, self.traffic.node_events().cloned().map(SimEventKind::Node).map(to_event));
        } else {
            self.events
                .splice(..0, self.traffic.client_events().cloned().map(SimEventKind::Client).map(to_event));
        }
    }
}
