//! Shows the requests and responses of nodes to a checker, which cannot change them.
//!
//! Most frames are of no interest, so each node has a filter that spares the checker nearly all of them.

use broker_core::disk::Disk;
use broker_core::io::{Input, Output, Outputs};
use broker_core::node::Node;
use wire::Rope;
use wire::sans_io::{ConnId, Now};

use super::World;
use crate::{ProcId, SimEvent, SimEventKind, SimTime};

/// Number of ignored connections that a filter remembers. One that it has forgotten is only shown again.
const IGNORED_SLOTS: usize = 64;

/// A checker of what nodes receive and send.
pub trait Inspector: Send {
    /// Called before a node handles a frame.
    fn on_frame(&mut self, proc: ProcId, node: &Node, conn: ConnId, frame: &Rope, filter: &mut InputFilter);

    /// Called after each input while [`InputFilter::wants_outputs`] is set. Returns the descriptions of violations.
    fn on_outputs(
        &mut self,
        proc: ProcId,
        node: &Node,
        outputs: &[Output],
        filter: &mut InputFilter,
    ) -> Vec<String>;

    fn box_clone(&self) -> Box<dyn Inspector>;
}

impl Clone for Box<dyn Inspector> {
    fn clone(&self) -> Box<dyn Inspector> {
        self.box_clone()
    }
}

/// Selects the inputs of one node that the inspector sees.
#[derive(Clone, Debug)]
pub struct InputFilter {
    pub wants_outputs: bool,
    ignored: [ConnId; IGNORED_SLOTS],
}

impl InputFilter {
    /// Hides the further frames of a connection.
    pub fn ignore(&mut self, conn: ConnId) {
        self.ignored[conn.0 as usize % IGNORED_SLOTS] = conn;
    }

    #[inline(always)]
    fn shows<'i>(&self, input: &'i Input) -> Option<(ConnId, &'i Rope)> {
        let Input::Frame { conn, frame } = input else { return None };
        (self.ignored[conn.0 as usize % IGNORED_SLOTS] != *conn).then_some((*conn, frame))
    }

    #[inline(always)]
    pub(super) fn wants(&self, input: &Input) -> bool {
        self.wants_outputs || self.shows(input).is_some()
    }
}

impl World {
    /// Shows a node's requests and responses to the world's inspector, which `create` makes if there is none yet.
    pub fn inspect(&mut self, proc: ProcId, create: impl FnOnce() -> Box<dyn Inspector>) {
        self.inspector.get_or_insert_with(create);
        let filter = InputFilter { wants_outputs: true, ignored: [ConnId(u64::MAX); IGNORED_SLOTS] };
        self.procs[proc.0 as usize].input_filter = Some(Box::new(filter));
    }
}

/// A node under inspection.
pub(super) struct Inspected<'a> {
    pub inspector: &'a mut dyn Inspector,
    pub filter: &'a mut InputFilter,
    pub proc: ProcId,
    pub node: &'a mut Node,
    pub at: SimTime,
    pub events: &'a mut Vec<SimEvent>,
}

impl Inspected<'_> {
    /// Lets the node handle an input, and emits an event for each violation.
    #[inline(never)]
    pub fn handle(self, now: Now, input: Input, disk: &mut dyn Disk, out: &mut Outputs) {
        let Inspected { inspector, filter, proc, node, at, events } = self;
        if let Some((conn, frame)) = filter.shows(&input) {
            inspector.on_frame(proc, node, conn, frame, filter);
        }
        let first = out.items.len();
        node.handle(now, input, disk, out);
        if filter.wants_outputs {
            for text in inspector.on_outputs(proc, node, &out.items[first..], filter) {
                events.push(SimEvent {
                    at,
                    proc: Some(proc),
                    frame: None,
                    kind: SimEventKind::Unauthorized(text),
                });
            }
        }
    }
}
