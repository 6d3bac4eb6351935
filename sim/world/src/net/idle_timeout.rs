//! A load balancer, NAT or firewall that forgets idle connections without telling either end.
//!
//! Whatever is sent on a forgotten connection is dropped, and retransmitted like data that a cut blocks.

use wire::sans_io::Nanos;

use super::{EndRef, Net};
use crate::ProcId;
use crate::time::SimTime;

/// A connection that a load balancer has forgotten, and on which data has been dropped since.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ForgottenConnection {
    pub peer: ProcId,
    pub idle_timeout: Nanos,
    /// Time at which the first dropped data was sent.
    pub since: SimTime,
}

/// Idle time after which Linux sends a keepalive (`tcp_keepalive_time`). Kafka enables them on all its sockets.
const KEEPALIVE: Nanos = Nanos::from_secs(7_200);

impl Net {
    /// Returns true if the connection is forgotten at the time at which `sender` sends on it.
    pub(super) fn is_forgotten(&mut self, now: SimTime, sender: EndRef) -> bool {
        let timeout = self.idle_timeout(sender);
        let conn = &mut self.conns[sender.conn()];
        let last_active = conn.pipes[0].last_arrival.max(conn.pipes[1].last_arrival);
        conn.forgotten = timeout.is_some_and(|timeout| conn.forgotten || now >= last_active + timeout);

        if conn.forgotten {
            let [a, b] = conn.ends.each_ref().map(|end| end.host);
            for (from, to) in [(a, b), (b, a)] {
                self.links.witness_change(from, to, |new, old| new.idle_timeout != old.idle_timeout);
            }
        }
        conn.forgotten
    }

    pub(super) fn idle_timeout(&self, end: EndRef) -> Option<Nanos> {
        let [a, b] = self.conns[end.conn()].ends.each_ref().map(|end| end.host);
        let timeouts = [(a, b), (b, a)].map(|(from, to)| self.links.spec(from, to).idle_timeout);
        timeouts.into_iter().flatten().min().filter(|timeout| *timeout <= KEEPALIVE)
    }

    pub(crate) fn forgotten_connections(&self, proc: u32) -> Vec<ForgottenConnection> {
        let forgotten = self.by_proc[proc as usize].iter().filter_map(|(id, _)| {
            let end = self.find(proc, *id)?;
            let conn = &self.conns[end.conn()];
            let since = conn.pipes[end.side()].stall.filter(|_| conn.forgotten)?.since;
            let peer = ProcId(self.proc_at(end.peer()));
            Some(ForgottenConnection { peer, idle_timeout: self.idle_timeout(end)?, since })
        });
        forgotten.collect()
    }
}
