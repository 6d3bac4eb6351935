//! Read-only views of name resolution and of inboxes, which explain what a process waits for.

use wire::sans_io::Endpoint;

use super::World;
use crate::ProcId;

impl World {
    /// Returns the host, if its name resolves, and the port at which a connection from the host `at` would arrive.
    pub fn destination(&self, at: u32, to: &Endpoint) -> (Option<u32>, u16) {
        self.net.destination(at, to)
    }

    /// Returns true if a fault keeps the host `at` from resolving the names of the host `of`.
    pub fn is_unresolved(&self, at: u32, of: u32) -> bool {
        self.net.resolve(at, self.host_name(of)).is_none()
    }

    /// Returns the processes that may not have handled all requests of a client yet.
    pub fn behind_requests_of(&self, client: ProcId) -> impl Iterator<Item = ProcId> {
        let receivers = self.net.receivers_of(client.0).map(|(proc, has_frames)| (ProcId(proc), has_frames));
        receivers
            .filter(|(proc, has_frames)| *has_frames || self.waiting_inputs(*proc) > 0)
            .map(|(proc, _)| proc)
    }

    /// Returns the number of inputs that wait because a process is busy or paused.
    pub fn waiting_inputs(&self, proc: ProcId) -> usize {
        self.procs[proc.0 as usize].inbox.len()
    }
}
