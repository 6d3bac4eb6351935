//! Answers whether a fault has hit something. Each disk keeps its own hits, and the links keep all others.

use super::World;
use super::process::{Proc, ProcessFactory};
use crate::time::SimTime;
use crate::witness::{FaultId, Witnesses};

impl World {
    /// Attributes the following verbs to a fault, or to none.
    pub fn attribute_to(&mut self, fault: Option<FaultId>) {
        self.witnesses().current = fault;
    }

    /// Returns true if a pause, or a fault of the network or of a disk, has hit something so far.
    pub fn has_hit(&self, fault: FaultId) -> bool {
        self.net.links.witnesses.has_hit(fault)
            || self.hosts.iter().any(|host| host.disk.witnesses.has_hit(fault))
            || self.procs.iter().any(|proc| proc.delaying_pause(self.now) == Some(fault))
    }

    pub(super) fn witnesses(&mut self) -> &mut Witnesses {
        &mut self.net.links.witnesses
    }

    /// Attributes the next change of a host's disk to the current fault.
    pub(super) fn attribute_disk(&mut self, host: u32) {
        self.hosts[host as usize].disk.witnesses.current = self.witnesses().current;
    }

    /// Records the hit of a pause that is about to end, if it has one.
    pub(super) fn witness_pause(&mut self, p: u32) {
        let fault = self.procs[p as usize].delaying_pause(self.now);
        self.witnesses().hit(fault);
    }
}

impl Proc {
    /// Returns the fault that has paused this process, if some work has had to wait for that.
    fn delaying_pause(&self, now: SimTime) -> Option<FaultId> {
        let (fault, since) = self.paused_by.filter(|_| self.paused)?;
        let has_work = !self.inbox.is_empty() || self.timer_pending || self.missed_wake || self.missed_boot;
        // The timers of a user's function are not the world's.
        let may_have_work = matches!(self.spec.factory, ProcessFactory::Program(_));

        (now > since && (has_work || may_have_work)).then_some(fault)
    }
}
