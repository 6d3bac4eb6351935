//! The bandwidth of a host, which all its links share.
//!
//! A host has one queue for what it sends and one for what it receives. As on TCP, a connection has at most a
//! [`WINDOW`] in them, so a larger frame takes several turns. A heartbeat thus waits behind one window of each busy
//! connection, and not behind whole fetch responses.

use wire::sans_io::Nanos;

use super::{EndRef, Net, Packet, Payload, WINDOW};
use crate::time::SimTime;

/// The queues at a host's network interface.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BandwidthWait {
    pub bytes_per_second: u64,
    /// Time for which a frame that the host sends now waits behind others.
    pub sending: Nanos,
    /// The same for a frame to the host.
    pub receiving: Nanos,
}

/// The network interface of a host.
#[derive(Clone, Copy, Debug)]
pub(super) struct Interface {
    bytes_per_second: u64,
    /// The times at which the queues for sending and for receiving are empty.
    free_at: [SimTime; 2],
}

const SENDING: usize = 0;
const RECEIVING: usize = 1;

impl Net {
    /// Limits what a host sends, and what it receives, over all its links together.
    pub fn set_bandwidth(&mut self, host: u32, bytes_per_second: u64) {
        assert!(bytes_per_second > 0, "a bandwidth is positive");
        self.interfaces.insert(host, Interface { bytes_per_second, free_at: [SimTime::ZERO; 2] });
        self.links.has_limits = true;
    }

    pub(crate) fn bandwidth_wait(&self, now: SimTime, host: u32) -> Option<BandwidthWait> {
        let Interface { bytes_per_second, free_at } = *self.interfaces.get(&host)?;
        let [sending, receiving] = free_at.map(|at| at.max(now).since(now));
        (sending.max(receiving) > Nanos::ZERO).then_some(BandwidthWait {
            bytes_per_second,
            sending,
            receiving,
        })
    }

    /// Queues the next window of the packet at `index` in a sender's direction, of which `len` bytes remain. If that is
    /// not all, a [`Payload::Window`] in front of the packet continues later.
    pub(super) fn queue_window(&mut self, now: SimTime, sender: EndRef, index: usize, len: usize) {
        let conn = &mut self.conns[sender.conn()];
        let (from, to) = (conn.ends[sender.side()].host, conn.ends[sender.peer().side()].host);
        let bytes = len.min(WINDOW);
        let passed = [(from, SENDING), (to, RECEIVING)].into_iter().filter(|_| from != to).filter_map(
            |(host, queue)| {
                let Interface { bytes_per_second, free_at } = self.interfaces.get_mut(&host)?;
                free_at[queue] =
                    free_at[queue].max(now) + Nanos(bytes as u64 * 1_000_000_000 / *bytes_per_second);
                Some(free_at[queue])
            },
        );
        let Some(passed) = passed.max() else { return };
        let pipe = &mut conn.pipes[sender.side()];
        let packet = &mut pipe.packets[index];
        packet.at = packet.at.max(passed + self.links.spec(from, to).latency.low);
        pipe.last_arrival = pipe.last_arrival.max(packet.at);
        if len > bytes {
            let window =
                Packet { at: passed, seq: packet.seq, payload: Payload::Window { remaining: len - bytes } };
            pipe.packets.insert(index, window);
        }
    }
}
