//! Data centres: groups of hosts whose links have their own initial behaviour.

use wire::sorted::SortedMap;

use super::LinkSpec;

/// The data centres of a world.
#[derive(Clone, Debug, Default)]
pub struct Sites {
    /// The site of each host that has one, by name. A host need not exist yet.
    pub hosts: SortedMap<String, usize>,
    /// `links[a][b]` is between a host of site `a` and one of site `b`.
    pub links: Vec<Vec<LinkSpec>>,
}

impl Sites {
    /// Returns the initial behaviour of a link, or `None` if neither host has a site. A host without one is as near
    /// to each site as that site's own hosts are.
    pub(crate) fn link(&self, from: &str, to: &str) -> Option<LinkSpec> {
        let (from, to) = (self.hosts.get(from), self.hosts.get(to));
        Some(self.links[*from.or(to)?][*to.or(from)?])
    }
}
