//! Read-only views of name resolution and of inboxes, which explain what a process waits for.

use wire::sans_io::Endpoint;

use super::World;
use crate::{ProcId, ProcState};

impl World {
    /// Returns the host, if its name resolves, and the port at which a connection from the host `at` would arrive.
    pub fn destination(&self, at: u32, to: &Endpoint) -> (Option<u32>, u16) {
        self.net.destination(at, to)
    }

    /// Returns true if a fault keeps the host `at` from resolving the names of the host `of`.
    pub fn is_unresolved(&self, at: u32, of: u32) -> bool {
        self.net.resolve(at, self.host_name(of)).is_none()
    }

    /// Returns true if a node may not have handled all requests of a client yet.
    pub fn may_have_requests_for(&self, client: ProcId, node: ProcId) -> bool {
        self.net.has_frames_for(client.0, node.0)
            || self.state(node) == ProcState::Paused
            || self.node(node).is_some_and(|node| node.has_request_backlog())
    }

    /// Returns the number of inputs that wait because a process is busy or paused.
    pub fn waiting_inputs(&self, proc: ProcId) -> usize {
        self.procs[proc.0 as usize].inbox.len()
    }
}
