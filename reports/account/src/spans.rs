//! The leaders and ISRs of a run over time, and when its nodes ran.

use std::collections::BTreeMap;

/// Values with the seconds from which they hold. The first one holds from the start.
type Changes<T> = Vec<(f64, T)>;

/// Has only the partitions whose leader or ISR has changed.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Spans {
    /// By the names that a report gives them.
    partitions: BTreeMap<String, PartitionSpans>,
    nodes: Vec<NodeSpans>,
}

#[derive(Clone, Debug, PartialEq)]
struct PartitionSpans {
    cluster: u8,
    /// The number of partitions that had changed before it.
    rank: usize,
    states: Changes<Leadership>,
}

#[derive(Clone, Debug, PartialEq)]
struct NodeSpans {
    cluster: u8,
    id: i32,
    name: String,
    /// Empty if it has run all the time.
    runs: Changes<bool>,
}

/// The state of a partition, with the ids of its brokers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leadership {
    /// -1 for none.
    pub leader: i32,
    pub isr: Vec<i32>,
    pub replicas: Vec<i32>,
}

/// The history of one replica.
#[derive(Clone, Debug, PartialEq)]
pub struct RibbonRow {
    /// The name of the broker.
    pub name: String,
    /// Each phase with its start, in seconds.
    pub spans: Changes<ReplicaPhase>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplicaPhase {
    Leader,
    InSync,
    /// The broker does not run, but is still in the ISR.
    DownInSync,
    /// The broker runs, but is not in the ISR.
    Out,
    Down,
    /// The broker has no replica.
    Absent,
}

impl Spans {
    pub fn add_node(&mut self, cluster: u8, id: i32, name: &str) {
        self.nodes.push(NodeSpans { cluster, id, name: name.to_owned(), runs: Vec::new() });
    }

    pub fn on_node(&mut self, at: f64, name: &str, runs: bool) {
        let Some(node) = self.nodes.iter_mut().find(|node| node.name == name) else { return };
        if node.runs.is_empty() {
            node.runs.push((0.0, !runs));
        }
        node.runs.push((at, runs));
    }

    pub fn on_partition(&mut self, at: f64, cluster: u8, name: String, [before, after]: [Leadership; 2]) {
        if let Some(known) = self.partitions.get_mut(&name) {
            known.states.push((at, after));
        } else if (before.leader, &before.isr) != (after.leader, &after.isr) {
            let states = vec![(0.0, before), (at, after)];
            self.partitions.insert(name, PartitionSpans { cluster, rank: self.partitions.len(), states });
        }
    }

    /// Returns the first partition whose leader has changed, or else the first whose ISR has.
    pub fn first_changed(&self) -> Option<&str> {
        let keeps_leader =
            |it: &PartitionSpans| it.states.iter().all(|(_, state)| state.leader == it.states[0].1.leader);
        let (name, _) = self.partitions.iter().min_by_key(|(_, it)| (keeps_leader(it), it.rank))?;
        Some(name)
    }

    /// Returns a row for each broker that has had a replica of a partition, if that partition has changed.
    pub fn ribbon(&self, partition: &str) -> Option<Vec<RibbonRow>> {
        let PartitionSpans { cluster, states, .. } = self.partitions.get(partition)?;
        let has_replica = |node: &&NodeSpans| {
            node.cluster == *cluster && states.iter().any(|(_, it)| it.replicas.contains(&node.id))
        };

        let row = |node: &NodeSpans| {
            let mut times =
                Vec::from_iter(states.iter().map(|it| it.0).chain(node.runs.iter().map(|it| it.0)));
            times.sort_by(f64::total_cmp);

            let runs = |at| node.runs.is_empty() || *value_at(&node.runs, at);
            let mut spans = Vec::from_iter(
                times.into_iter().map(|at| (at, phase(node.id, value_at(states, at), runs(at)))),
            );
            spans.dedup_by_key(|(_, phase)| *phase);
            RibbonRow { name: node.name.clone(), spans }
        };
        Some(self.nodes.iter().filter(has_replica).map(row).collect())
    }
}

fn value_at<T>(changes: &Changes<T>, at: f64) -> &T {
    &changes[changes.partition_point(|(from, _)| *from <= at) - 1].1
}

fn phase(id: i32, state: &Leadership, runs: bool) -> ReplicaPhase {
    match (runs, state.isr.contains(&id)) {
        _ if !state.replicas.contains(&id) => ReplicaPhase::Absent,
        (false, true) => ReplicaPhase::DownInSync,
        (false, false) => ReplicaPhase::Down,
        _ if state.leader == id => ReplicaPhase::Leader,
        (true, true) => ReplicaPhase::InSync,
        (true, false) => ReplicaPhase::Out,
    }
}
