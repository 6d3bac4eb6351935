//! The dependency graph between operations, as Elle builds it for Kafka, and the search for cycles in it.
//!
//! Nodes are the completions of operations. An edge from A to B means that A must have happened first: A
//! wrote a value that B polled (`wr`), A's value precedes B's in the log (`ww`, optional), or A completed
//! before B was invoked (`realtime`). To avoid a real-time edge for every pair of operations, the graph has
//! extra nodes for moments in time. A successful operation points to the next moment, and a moment points to
//! its successor and to the operations invoked during it. The size of the graph is thus linear in that of the
//! history.

use std::collections::{BTreeMap, VecDeque};

use super::analysis::Analysis;
use super::ops::{Key, Kind};

/// Write-write dependency. Edge kinds are bits of a mask.
pub(crate) const WW: u8 = 1;
/// Write-read dependency: the source wrote a value that the target polled.
pub(crate) const WR: u8 = 2;
/// Real-time dependency: the source completed before the target was invoked.
pub(crate) const REALTIME: u8 = 4;

/// A dependency between two nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Edge {
    /// The node that comes later.
    pub to: u32,
    /// `WW`, `WR` or `REALTIME`.
    pub kind: u8,
    /// The key of the value that causes the dependency.
    pub key: Key,
    /// The value that causes the dependency; for `ww`, the later of the two.
    pub value: i64,
}

/// A step of a cycle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Step {
    /// The operation that comes before.
    pub from: usize,
    pub edge: Edge,
    /// The operation that comes after.
    pub to: usize,
}

pub struct Graph {
    /// The operation of each node; `MOMENT` for a moment in time.
    ops: Vec<usize>,
    edges: Vec<Vec<Edge>>,
}

/// Marks a node that represents a moment in time instead of an operation.
const MOMENT: usize = usize::MAX;

impl Graph {
    /// Builds the graph of a history, with write-write edges if `ww_deps` is set.
    pub fn new(analysis: &Analysis<'_>, ww_deps: bool) -> Graph {
        let mut graph = Graph { ops: Vec::new(), edges: Vec::new() };
        let mut node_of: Vec<u32> = vec![u32::MAX; analysis.history.ops.len()];
        for (at, _) in analysis.completions() {
            node_of[at] = graph.add(at);
        }
        graph.add_data_edges(analysis, &node_of, ww_deps);
        graph.add_realtime_edges(analysis, &node_of);
        graph
    }

    /// Returns true if no operation depends on another.
    pub fn is_empty(&self) -> bool {
        self.edges.iter().all(Vec::is_empty)
    }

    fn add(&mut self, op: usize) -> u32 {
        self.ops.push(op);
        self.edges.push(Vec::new());
        u32::try_from(self.ops.len() - 1).expect("a history that fits in memory has fewer than 2^32 nodes")
    }

    fn link(&mut self, from: u32, edge: Edge) {
        if from != edge.to {
            self.edges[from as usize].push(edge);
        }
    }

    fn add_data_edges(&mut self, analysis: &Analysis<'_>, node_of: &[u32], ww_deps: bool) {
        for (&(key, value), readers) in &analysis.readers {
            let Some(&writer) = analysis.writer.get(&(key, value)) else { continue };
            for &reader in readers {
                self.link(node_of[writer], Edge { to: node_of[reader], kind: WR, key, value });
            }
        }
        for (&key, order) in analysis.orders.iter().filter(|_| ww_deps) {
            for (&value, &index) in order.index_of.iter().filter(|(_, index)| **index > 0) {
                // After a truncation, the direct predecessor of a rewritten value is unknown.
                if order.values[index] != value {
                    continue;
                }
                let writers = (
                    analysis.writer.get(&(key, order.values[index - 1])),
                    analysis.writer.get(&(key, value)),
                );
                if let (Some(&before), Some(&after)) = writers {
                    self.link(node_of[before], Edge { to: node_of[after], kind: WW, key, value });
                }
            }
        }
    }

    fn add_realtime_edges(&mut self, analysis: &Analysis<'_>, node_of: &[u32]) {
        let edge = |to| Edge { to, kind: REALTIME, key: 0, value: 0 };
        let mut moment: Option<u32> = None;
        let mut ended: Vec<u32> = Vec::new();
        for (at, op) in analysis.history.ops.iter().enumerate().filter(|(_, op)| op.is_data()) {
            match op.kind {
                Kind::Ok => ended.push(node_of[at]),
                Kind::Invoke => {
                    if !ended.is_empty() {
                        let next = self.add(MOMENT);
                        moment
                            .into_iter()
                            .chain(ended.drain(..))
                            .for_each(|from| self.link(from, edge(next)));
                        moment = Some(next);
                    }
                    if let Some(moment) = moment {
                        self.link(moment, edge(node_of[op.other]));
                    }
                }
                Kind::Fail | Kind::Info => {}
            }
        }
    }

    /// Returns the strongly connected components over the edge kinds in `mask` (Tarjan's algorithm, with an
    /// explicit stack).
    pub fn components(&self, mask: u8) -> Components {
        let count = self.ops.len();
        let (mut order, mut low) = (vec![NONE; count], vec![NONE; count]);
        let mut found = Components { component_of: vec![NONE; count], sizes: Vec::new() };
        let (mut next, mut stack) = (0, Vec::new());
        // The path to the current node, with the index of the next edge to visit for each node on it.
        let mut path: Vec<(usize, usize)> = Vec::new();
        for root in 0..count {
            let mut enter = (order[root] == NONE).then_some(root);
            loop {
                if let Some(node) = enter.take() {
                    (order[node], low[node]) = (next, next);
                    next += 1;
                    stack.push(node);
                    path.push((node, 0));
                }
                let Some((node, at)) = path.last_mut() else { break };
                let node = *node;
                if let Some(edge) = self.edges[node].get(*at) {
                    *at += 1;
                    let to = edge.to as usize;
                    if edge.kind & mask == 0 {
                        continue;
                    }
                    if order[to] == NONE {
                        enter = Some(to);
                    } else if found.component_of[to] == NONE {
                        low[node] = low[node].min(order[to]);
                    }
                    continue;
                }
                path.pop();
                if let Some((before, _)) = path.last() {
                    low[*before] = low[*before].min(low[node]);
                }
                if low[node] == order[node] {
                    self.pop_component(node, &mut stack, &mut found);
                }
            }
        }
        found
    }

    /// Pops the nodes down to `root` off the stack; they form one component.
    fn pop_component(&self, root: usize, stack: &mut Vec<usize>, found: &mut Components) {
        let component = found.sizes.len() as u32;
        let mut size = 0;
        while let Some(member) = stack.pop() {
            found.component_of[member] = component;
            size += usize::from(self.ops[member] != MOMENT);
            if member == root {
                break;
            }
        }
        found.sizes.push(size);
    }

    /// Returns, for each component with several operations, up to `limit` internal edges of the kinds in
    /// `through`, in node order.
    pub(crate) fn edges_within(
        &self,
        components: &Components,
        through: u8,
        limit: usize,
    ) -> Vec<Vec<(u32, Edge)>> {
        let mut within: Vec<Vec<(u32, Edge)>> = vec![Vec::new(); components.sizes.len()];
        for node in 0..self.ops.len() as u32 {
            let component = components.component_of[node as usize];
            let known = &mut within[component as usize];
            if components.sizes[component as usize] < 2 || known.len() >= limit {
                continue;
            }
            let stays = |edge: &&Edge| components.component_of[edge.to as usize] == component;
            let edges =
                self.edges[node as usize].iter().filter(|edge| edge.kind & through != 0).filter(stays);
            known.extend(edges.take(limit - known.len()).map(|edge| (node, *edge)));
        }
        within
    }

    /// Returns the operation of a node; `None` for a moment.
    pub fn op(&self, node: u32) -> Option<usize> {
        Some(self.ops[node as usize]).filter(|op| *op != MOMENT)
    }

    /// Returns a short cycle that starts with the edge `first` and stays within its component.
    pub fn cycle(&self, components: &Components, from: u32, first: Edge, mask: u8) -> Option<Vec<Step>> {
        let component = components.component_of[from as usize];
        let mut parents: BTreeMap<u32, (u32, Edge)> = BTreeMap::new();
        // Moments have zero cost: a path through them counts as one step between two operations.
        let mut queue: VecDeque<u32> = VecDeque::from([first.to]);
        while let Some(node) = queue.pop_front() {
            if node == from {
                return Some(self.steps(from, first, &parents));
            }
            for edge in self.edges[node as usize].iter().filter(|edge| edge.kind & mask != 0) {
                let is_new = edge.to != first.to
                    && components.component_of[edge.to as usize] == component
                    && !parents.contains_key(&edge.to);
                if is_new {
                    parents.insert(edge.to, (node, *edge));
                    match self.op(edge.to) {
                        Some(_) => queue.push_back(edge.to),
                        None => queue.push_front(edge.to),
                    }
                }
            }
        }
        None
    }

    /// Returns the path from the target of `first` back to its source, without the moments.
    fn steps(&self, from: u32, first: Edge, parents: &BTreeMap<u32, (u32, Edge)>) -> Vec<Step> {
        let mut nodes = vec![(from, parents.get(&from).map(|(_, edge)| *edge))];
        while let Some((before, _)) = parents.get(&nodes[nodes.len() - 1].0) {
            nodes.push((*before, parents.get(before).map(|(_, edge)| *edge)));
            if *before == first.to {
                break;
            }
        }
        nodes.reverse();
        let mut steps = Vec::new();
        let mut last = self.op(from).expect("a cycle starts at an operation, not at a moment");
        let mut take = |to: u32, edge: Edge| {
            if let Some(op) = self.op(to) {
                steps.push(Step { from: last, edge, to: op });
                last = op;
            }
        };
        take(first.to, first);
        for (node, edge) in nodes.into_iter().skip(1) {
            take(node, edge.expect("every node but the first was reached by an edge"));
        }
        steps
    }
}

/// Marks an unvisited node or an unassigned component.
const NONE: u32 = u32::MAX;

/// The strongly connected components of a graph.
pub struct Components {
    /// The component of each node.
    pub component_of: Vec<u32>,
    /// The number of operations in each component.
    pub sizes: Vec<usize>,
}
