//! Read-only probes of the resources for which a process waits.

use wire::sans_io::Nanos;

use super::World;
use crate::net::{BandwidthWait, ForgottenConnection};
use crate::{DiskFault, FaultKind, ProcId, SimTime};

/// A request or a replica fetcher that waits for a slow disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiskWait {
    /// The sender of the request, or the fetcher's leader. `None` once the connection is closed.
    pub peer: Option<ProcId>,
    /// The directory, such as `var/lib/kafka/data/orders-1`.
    pub path: String,
    pub until: SimTime,
}

impl World {
    /// Returns what waits for a node's slow disk. Waiting for a sync is the node's own state, and is not included.
    pub fn disk_waits(&self, node: ProcId) -> Vec<DiskWait> {
        let waits = self.procs[node.0 as usize].disk_waits.iter();
        (waits.flat_map(|waits| waits.workers.values()))
            .map(|blocked| DiskWait {
                peer: (self.net.peer_of(node.0, blocked.conn))
                    .and_then(|(_, peer, _)| (peer != u32::MAX).then_some(ProcId(peer))),
                path: blocked.dir.clone(),
                until: blocked.until,
            })
            .collect()
    }

    /// Returns the fault that makes a host's disk slow now.
    pub fn slow_disk(&self, host: u32) -> Option<&DiskFault> {
        self.hosts[host as usize].disk.started_faults().find(|fault| matches!(fault.kind, FaultKind::Slow(_)))
    }

    /// Returns the queues of a host that has a bandwidth, unless they are empty.
    pub fn bandwidth_wait(&self, host: u32) -> Option<BandwidthWait> {
        self.net.bandwidth_wait(self.now, host)
    }

    /// Returns the time until the last frame that is on its way between two processes arrives.
    pub fn frame_delay(&self, a: ProcId, b: ProcId) -> Nanos {
        self.net.last_arrival(a.0, b.0).map_or(Nanos::ZERO, |at| at.max(self.now).since(self.now))
    }

    /// Returns what a host's wall clock shows, in milliseconds.
    pub fn wall_ms(&self, host: u32) -> i64 {
        self.hosts[host as usize].clock.now(self.now).wall_ms
    }

    /// Returns the open connections of a process on which a load balancer drops its data.
    pub fn forgotten_connections(&self, proc: ProcId) -> Vec<ForgottenConnection> {
        self.net.forgotten_connections(proc.0)
    }
}
