//! The context that a node's components use while handling an input.
//!
//! The node builds a [`Ctx`] for each call of `handle` and passes it down by `&mut`; it is never stored. It
//! holds the core's only interfaces to the outside: files, codecs, outputs, connections and the node's RNG.

use wire::Codecs;
use wire::sans_io::Now;

use crate::access::Access;
use crate::config::NodeConfig;
use crate::disk::Disk;
use crate::event::Event;
use crate::io::Outputs;
use crate::metadata::{CoordinatorTopics, MetadataImage};
use crate::net::{Net, RequestToken};
use crate::{Principal, Requester, Rng};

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

    /// Returns the rights of a request's sender, or `None` if the node has no authorizer, so that everything is
    /// allowed.
    pub(crate) fn access(&self, image: &MetadataImage, token: RequestToken) -> Option<Access> {
        let config = self.config.authorizer.clone()?;
        // A request whose connection has gone must not get the rights of any real principal.
        let nobody = || Requester { principal: Principal::new("", ""), host: Default::default() };
        let requester = self.net.requester(token).cloned().unwrap_or_else(nobody);
        Some(Access::new(config, image.security.acls.clone(), requester))
    }
}
