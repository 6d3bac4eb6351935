//! The topics that transactional clients copy into each other. A message that has several routes to a topic is there
//! several times without any fault.

use scenario::{ClientKind, Scenario};
use wire::sorted::{SortedMap, SortedSet};

/// The copying groups, by target topic and source topic.
#[derive(Clone, Debug, Default)]
pub struct Topology(SortedMap<(String, String), SortedSet<String>>);

impl Topology {
    /// Returns the copies that a scenario's clients make.
    pub fn from_scenario(scenario: &Scenario) -> Topology {
        let mut topology = Topology::default();
        for client in scenario.local_clients() {
            if let ClientKind::Transactional { from, to, group, .. } = &client.kind {
                topology.add(from, to, group);
            }
        }
        topology
    }

    fn add(&mut self, from: &str, to: &str, group: &str) {
        self.0.entry((to.to_owned(), from.to_owned())).or_default().insert(group.to_owned());
    }

    /// Returns the source topic and the group of each copy into `topic`.
    pub(crate) fn copies_into<'a>(&'a self, topic: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
        let into = self.0.iter().filter(move |((to, _), _)| to == topic);
        into.flat_map(|((_, from), groups)| groups.iter().map(move |group| (from.as_str(), group.as_str())))
    }

    /// Returns `topic`, followed by all topics whose messages reach it.
    pub fn upstream<'a>(&'a self, topic: &'a str) -> Vec<&'a str> {
        let mut topics = vec![topic];
        let mut next = 0;
        while let Some(&to) = topics.get(next) {
            for (from, _) in self.copies_into(to) {
                if !topics.contains(&from) {
                    topics.push(from);
                }
            }
            next += 1;
        }
        topics
    }

    /// Returns the number of routes from `origin` to `topic`. A cycle counts as more than one.
    pub fn routes(&self, origin: &str, topic: &str) -> usize {
        let mut reached = SortedMap::from([(origin, 1usize)]);
        let mut routes = usize::from(origin == topic);
        for _ in 0..=2 * self.0.len() {
            let mut next: SortedMap<&str, usize> = SortedMap::new();
            for ((to, from), groups) in &self.0 {
                let arriving =
                    reached.get(from.as_str()).map_or(0, |count| count.saturating_mul(groups.len()));
                let known = next.entry(to).or_default();
                *known = known.saturating_add(arriving);
            }
            routes = routes.saturating_add(next.get(topic).copied().unwrap_or(0));
            reached = next;
        }
        routes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn routes_are_counted_for_each_origin() {
        let mut topology = Topology::default();
        topology.add("a", "target", "one");
        topology.add("b", "target", "two");
        assert_eq!((topology.routes("a", "target"), topology.routes("b", "target")), (1, 1));
        topology.add("a", "target", "three");
        assert_eq!((topology.routes("a", "target"), topology.routes("b", "target")), (2, 1));
        topology.add("target", "b", "back");
        assert!(topology.routes("b", "b") > 1);
        assert_eq!(topology.upstream("b"), ["b", "target", "a"]);
    }
}
