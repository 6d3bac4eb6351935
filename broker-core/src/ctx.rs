//! The context that a node's components use while handling an input.
//!
//! The node builds a [`Ctx`] for each call of `handle` and passes it down by `&mut`; it is never stored. It
//! holds the core's only interfaces to the outside: files, codecs, outputs, connections and the node's RNG.

use wire::Codecs;
use wire::sans_io::Now;

use crate::config::NodeConfig;
use crate::coordinator::CoordinatorTopics;
use crate::disk::Disk;
use crate::event::Event;
use crate::io::Outputs;
use crate::net::Net;

/// Seeded RNG of one incarnation of a node.
pub type Rng = rand_chacha::ChaCha8Rng;

/// Resources available to a node's components while they handle an input.
pub struct Ctx<'a> {
    /// Time of the input being handled.
    pub now: Now,
    pub disk: &'a mut dyn Disk,
    /// CRC-32C and compression.
    pub codecs: &'a dyn Codecs,
    /// Actions for the driver to perform, in order.
    pub out: &'a mut Outputs,
    pub net: &'a mut Net,
    pub rng: &'a mut Rng,
    /// The static configuration.
    pub config: &'a NodeConfig,
    /// Maps groups and transactional ids to partitions of the coordinator topics.
    pub coordinators: CoordinatorTopics,
}

impl Ctx<'_> {
    /// Emits an event. `make` is called only if events are enabled.
    #[inline]
    pub fn event(&mut self, make: impl FnOnce() -> Event) {
        self.out.event(make);
    }
}
