//! The voters and the leader of each cluster's quorum, and the health of its partitions.

use history::film::format::{Document, Kind};

use super::Run;
use crate::curve::{Count, Curve};
use crate::spans::{self, Micros, Span};

#[derive(Clone, Debug)]
pub struct Quorum {
    /// Empty if the scenario has no `clusters`.
    pub cluster: String,
    /// The names of all nodes with the role.
    pub controllers: Vec<String>,
    /// `None` if an old film does not tell them.
    pub voters: Option<Vec<Span<Vec<String>>>>,
    /// The leader, while it runs.
    pub leaders: Vec<Span<Option<String>>>,
    /// The cluster's partitions, and those of them whose ISR lacks a replica.
    pub partitions: Count,
    pub under_replicated: Count,
}

impl Quorum {
    pub fn leader(&self, at: Micros) -> Option<&str> {
        spans::at(&self.leaders, at).value.as_deref()
    }

    pub fn voters_at(&self, at: Micros) -> Option<&[String]> {
        Some(&spans::at(self.voters.as_ref()?, at).value)
    }
}

impl Run {
    pub fn quorum(&self, cluster: &str) -> Option<&Quorum> {
        self.quorums.iter().find(|quorum| quorum.cluster == cluster)
    }

    pub(super) fn read_quorums(&mut self, document: &Document) {
        let controllers =
            || document.nodes.iter().filter(|node| node.roles.iter().any(|role| role == "controller"));
        for cluster in controllers().map(|node| &node.cluster) {
            if self.quorum(cluster).is_some() {
                continue;
            }
            let controllers: Vec<String> =
                controllers().filter(|node| node.cluster == *cluster).map(|node| node.name.clone()).collect();
            let voters = document.voters.iter().filter(|change| change.cluster == *cluster);
            let names = |ids: &[i32]| ids.iter().map(|id| self.node_name(cluster, *id)).collect();
            let voters: Vec<(Micros, Vec<String>)> =
                voters.map(|change| (change.at, names(&change.voters))).collect();
            let voters = (!voters.is_empty()).then(|| spans::spans(&voters, self.end));
            let leaders = self.quorum_leaders(cluster, &controllers);
            let partitions = self.count_partitions(cluster, |replicas, _| replicas > 0);
            let under_replicated = self.count_partitions(cluster, |replicas, isr| isr < replicas);
            let cluster = cluster.clone();
            self.quorums.push(Quorum { cluster, controllers, voters, leaders, partitions, under_replicated });
        }
    }

    /// A term lasts from an election until the leader ends or resigns, or another controller is elected.
    fn quorum_leaders(&self, cluster: &str, controllers: &[String]) -> Vec<Span<Option<String>>> {
        let mut terms: Vec<(Micros, Option<&str>)> = vec![(0, None)];
        for fact in self.facts.iter().filter(|fact| fact.cluster == cluster) {
            let ends = match &fact.kind {
                Kind::Process { .. } => self.process(&fact.who).exits.contains(&fact.at),
                Kind::Controller { active, .. } => !active,
                Kind::Line { event } => event.as_deref() == Some("LeaderResigned"),
                _ => false,
            };
            if matches!(fact.kind, Kind::Elected { .. }) {
                terms.push((fact.at, Some(&fact.who)));
            } else if ends && terms[terms.len() - 1].1 == Some(&fact.who) {
                terms.push((fact.at, None));
            }
        }
        let terms = spans::spans(&terms, self.end);
        let changes = controllers.iter().flat_map(|name| self.process(name).changes());
        let mut times: Vec<Micros> = changes.chain(terms.iter().map(|term| term.from)).collect();
        times.sort_unstable();
        let leader =
            |at| spans::at(&terms, at).value.filter(|name| self.process(name).runs(at)).map(str::to_owned);
        spans::spans(&times.into_iter().map(|at| (at, leader(at))).collect::<Vec<_>>(), self.end)
    }

    /// Counts partitions by the sizes of their replica set and their ISR.
    fn count_partitions(&mut self, cluster: &str, counts: impl Fn(usize, usize) -> bool) -> Count {
        let mut changes = Vec::new();
        for partition in self.partitions.iter().filter(|partition| partition.cluster == cluster) {
            let mut before = 0;
            for span in &partition.history {
                let now = i64::from(counts(span.value.replicas.len(), span.value.isr.len()));
                changes.push((span.from, now - before));
                before = now;
            }
        }
        self.add(Curve::sum(changes))
    }
}
